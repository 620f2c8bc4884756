"""A user's wrapper is the origin of the errors that it raises, however it is written."""

import json
import subprocess
import sys
from contextlib import suppress
from typing import ClassVar

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.fault_effects.reactions import reactions_of
from foundation_lab.telemetry import CallKind, Count, Event, Label, OptionalLabel, Seconds

CALLS = CallKind("guard", role="wrapper")


class Started(Event, frozen=True):
    event_name: ClassVar[str] = "roles.guard.started"
    call_part: ClassVar = CALLS.start()

    service_id: Label
    attempt: Count = 1


class Finished(Event, frozen=True):
    event_name: ClassVar[str] = "roles.guard.finished"
    call_part: ClassVar = CALLS.end(own_errors=("QueueFull",))

    service_id: Label
    outcome: Label
    error: OptionalLabel
    duration: Seconds


def check_quota():
    raise fl.BackendError("no quota")


def check_slowly():
    yield 1
    check_quota()


def invalid():
    yield 1
    raise fl.BackendError("invalid")


class Guard(fl.Service):
    """Handles a call with one of its private methods."""

    kind: ClassVar[str] = "guard"
    way = "_invoked"

    def call(self, fn):
        with self.ending_with(Finished):
            self.sim.telemetry.emit(Started(self.name))
            self.require_up()
            return (yield from getattr(self, self.way)(fn))

    def _invoked(self, fn):
        return (yield from fl.invoke(fn))

    def _direct(self, fn):
        return (yield from fn())

    def _in_a_process(self, fn):
        return (yield self.sim.process(fn()))

    def _raised_again_later(self, fn):
        try:
            yield from fl.invoke(fn)
        except fl.ServiceError:
            yield 1
            raise

    def _with_a_deadline(self, fn):
        with self.sim.deadline(1.5, fl.TimedOut("too slow")):
            yield from fl.invoke(fn)

    def _raising(self, fn):
        yield 1
        raise fl.BackendError(f"{fn} is not allowed")

    def _with_a_check(self, fn):
        check_quota()
        yield from fl.invoke(fn)

    def _with_a_slow_check(self, fn):
        yield from check_slowly()
        yield from fl.invoke(fn)

    def _with_an_invoked_check(self, fn):
        yield from fl.invoke(lambda: self._raising(fn))

    def _translating(self, fn):
        try:
            yield from fl.invoke(fn)
        except fl.BackendError as error:
            raise fl.ServiceError("bad gateway") from error

    def _slow(self, fn):
        yield 9
        yield from fl.invoke(fn)


def emitting(sim, fn):
    """Record a call as a wrapper does, without `ending_with`."""
    began, error = sim.now, None
    sim.telemetry.emit(Started("edge"))
    try:
        yield from fl.invoke(fn)
    except fl.ServiceError as raised:
        error = raised
        raise
    finally:
        name = error and type(error).__name__
        sim.telemetry.emit(Finished("edge", sim.outcome_of(error), name, sim.now - began))


class Emitting(fl.Service):
    def call(self, fn):
        return (yield from emitting(self.sim, fn or self._refuse))

    def _refuse(self):
        raise fl.BackendError("nothing to call")


class Silent(fl.Service):
    def call(self, fn):
        return (yield from fl.invoke(fn))


def run_of(sim, *calls, at=None):
    """Return a run in which a server `api` makes each call for one request."""
    pending = list(calls)
    api = fl.Server(sim, "api", workers=9).endpoint(lambda _: pending.pop(0)(), "get")
    fl.Workload(sim, "web", fl.timestamps(at or [0] * len(calls)), api)
    sim.run(until=50)
    return sim.recording


def origins(run):
    return run.requests.sort("start", "sequence")["root_service"].to_list()


def guard(sim, way="_invoked"):
    service = Guard(sim, "edge")
    service.way = way
    return service


PASSING = ["_invoked", "_direct", "_in_a_process", "_raised_again_later", "_with_a_deadline"]
RAISING = [
    "_raising",
    "_with_a_check",
    "_with_a_slow_check",
    "_with_an_invoked_check",
    "_translating",
]


@pytest.mark.parametrize("way", PASSING + RAISING)
def test_an_error_belongs_to_the_code_that_raised_it(way):
    sim = fl.Simulation()
    edge = guard(sim, way)
    assert origins(run_of(sim, lambda: edge.call(invalid))) == ["api" if way in PASSING else "edge"]


@pytest.mark.parametrize(
    ("way", "expected"), [("_invoked", "limit"), ("_slow", "edge"), ("_with_a_deadline", "edge")]
)
def test_a_timeout_without_a_slow_server(way, expected):
    sim = fl.Simulation()
    edge, limit = guard(sim, way), fl.Timeout(sim, "limit", 2)
    run = run_of(sim, lambda: limit.call(lambda: edge.call(lambda: sim.sleep(5))))
    assert origins(run) == [expected]


@pytest.mark.parametrize("way", ["_with_a_deadline", "_raised_again_later"])
def test_a_timeout_with_a_slow_server(way):
    sim = fl.Simulation()
    edge, limit = guard(sim, way), fl.Timeout(sim, "limit", 2)
    db = fl.Backend(sim, "db", service_time=5)
    assert origins(run_of(sim, lambda: edge.call(lambda: limit.call(db.request)))) == ["db"]


@pytest.mark.parametrize(
    "fault",
    [fl.ErrorRate(rate=1), fl.Outage(), fl.Crash(start=0.5), fl.LostResponse(detect_after=1)],
    ids=repr,
)
def test_an_injected_fault_is_its_own_failure(fault):
    sim = fl.Simulation()
    edge, db = guard(sim), fl.Backend(sim, "db", service_time=1)
    fl.inject(sim, edge, fault)
    assert origins(run_of(sim, lambda: edge.call(db.request))) == ["edge"]


def test_a_service_that_emits_its_end_itself_is_observed():
    sim = fl.Simulation()
    edge = Emitting(sim, "edge")
    run = run_of(sim, lambda: edge.call(invalid), lambda: edge.call(None), at=[0, 5])
    assert origins(run) == ["api", "edge"]


@pytest.mark.parametrize(
    ("error", "expected"), [(fl.BackendError, "api"), (fl.QueueFull, "edge"), (fl.Rejected, "edge")]
)
def test_a_wrapper_that_is_no_service_is_judged_by_its_declaration(error, expected):
    def fail():
        raise error("failed")

    sim = fl.Simulation()
    assert origins(run_of(sim, lambda: emitting(sim, fail))) == [expected]


def test_a_wrapper_without_events_does_not_clear_the_service_behind_it():
    sim = fl.Simulation()
    outer, edge = Silent(sim, "outer"), guard(sim, "_raising")
    assert origins(run_of(sim, lambda: outer.call(lambda: edge.call(invalid)))) == ["edge"]


def test_numbered_attempts_count_as_retries():
    class Twice(fl.Service):
        def call(self, fn):
            for attempt in (1, 2):
                with suppress(fl.BackendError), self.ending_with(Finished):
                    self.sim.telemetry.emit(Started(self.name, attempt))
                    yield from fl.invoke(fn)

    sim = fl.Simulation()
    edge = Twice(sim, "edge")
    assert reactions_of(run_of(sim, lambda: edge.call(invalid)))["retries"].rows() == [(1, "edge")]


def test_own_errors_must_be_a_tuple_of_names():
    for names in ("TimedOut", (fl.TimedOut,)):
        with pytest.raises(TypeError):
            CALLS.end(own_errors=names)


# -- Saved runs ------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def mixed():
    """Pairs of calls that end at one instant with one error, of which the first is passed on."""
    sim = fl.Simulation()
    edge = guard(sim)

    def call(way):
        edge.way = way
        return edge.call(invalid)

    pair = [lambda: call("_invoked"), lambda: call("_raising")]
    return run_of(sim, *pair, *pair, at=[0, 0, 5, 5])


READER = """
import json, sys
from foundation_lab import lab
from foundation_lab.telemetry import catalogue
assert "roles.guard.finished" not in catalogue
print(json.dumps([lab.load(path).requests["root_service"].to_list() for path in sys.argv[1:]]))
"""


def test_a_run_and_its_period_keep_their_origins_without_the_classes(mixed, tmp_path):
    paths = [mixed.save(tmp_path / "run"), mixed.between(4, 9).save(tmp_path / "period")]
    done = subprocess.run([sys.executable, "-c", READER, *paths], capture_output=True, check=True)
    assert origins(mixed) == ["api", "edge"] * 2
    assert json.loads(done.stdout) == [["api", "edge"] * 2, ["api", "edge"]]


def test_a_run_that_did_not_observe_origins_keeps_its_answers(mixed, tmp_path):
    path = mixed.save(tmp_path / "run") / "manifest.json"
    manifest = json.loads(path.read_text(encoding="utf-8"))
    assert manifest["format_version"] == 7
    del manifest["facts"]["own_failures"]
    path.write_text(json.dumps(manifest | {"format_version": 1}), encoding="utf-8")
    older = lab.load(path.parent)
    assert (origins(older), older.digest) == (["edge"] * 4, mixed.digest)
