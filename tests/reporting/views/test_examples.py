"""Which requests become examples, and where their time went."""

import polars as pl
import pytest

from foundation_lab import Backend, Simulation, analytics, request, services
from foundation_lab.analytics.waterfalls.requests import (
    Example,
    _place,
    _retries,
    _within,
    examples,
)
from foundation_lab.recording.calls.roles import kinds_with_role, leaf_kinds
from foundation_lab.reporting.views.examples import ExampleRanking
from foundation_lab.reporting.views.windows import ViewWindows
from foundation_lab.units.clock import WallClock
from tests.learning.random_systems import imported
from tests.reporting.views.recordings import burst, call


def picked(rows, most):
    """Return the durations that are chosen among rows of start, duration and error."""
    frame = pl.DataFrame(rows, schema=["time", "duration", "error"], orient="row")
    frame = frame.with_columns(pl.col("time") + pl.col("duration").fill_null(0))
    outcome = pl.when(pl.col("error") == "").then(pl.lit("ok")).otherwise(pl.lit("error"))
    ranking = ExampleRanking(
        frame.with_columns(outcome=outcome), ViewWindows((0, 9), WallClock(), 9)
    )
    return frame["duration"][ranking.of_all()[:most]].to_list()


@pytest.mark.parametrize("most", [3, 9, 13, 16, 99])
def test_examples_are_chosen_by_priority(most):
    slow = [(0, 100 + n, "") for n in range(10)]
    others = [(1, 20, ""), (1, 21, ""), (2, 22, ""), (3, 23, "")]
    failures = [(1, 1, "A"), (2, 2, "A"), (3, 3, "A"), (3, 4, "A"), (1, 0, "B"), (1, None, "")]
    by_priority = [*range(109, 101, -1), 23, 22, 21, 4, 0, 2, 101, 100, 20, 3, 1, None]
    assert picked([*slow, *others, *failures], most) == by_priority[:most]


def test_only_eight_kinds_of_errors_come_before_the_other_slow_requests():
    rows = [*((0, 100 + n, "") for n in range(9)), *((0, 20 - n, f"E{n}") for n in range(9))]
    assert picked(rows, 17)[8:] == [*range(20, 12, -1), 100]


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ([], ""),
        (
            [call(1, 0, 1), call(2, 1, 4, "api"), call(3, 4, 5), call(4, 5, 6, "x")],
            "3 s in api, 2 s in db",
        ),
        ([call(1, 0, 10), call(2, 10, 11, "api")], "10 s in db"),
        ([call(1, 0, 10), call(2, 10, 11.1, "api")], "10 s in db, 1.1 s in api"),
        ([call(1, 2, 7, queued_until=5)], "3 s in the queue of db, 2 s in db"),
        ([call(1, 2, 7, queued_until=99)], "5 s in the queue of db"),
        ([call(1, 2, 7, queued_until=1)], "5 s in db"),
        ([call(1, 2, 7, admissions=[("gate", 1)])], "4 s in db, 1 s in the queue of gate"),
    ],
)
def test_time_went_to_the_two_longest_places(path, text):
    assert Example({}, [], path, []).spent == text


def attempt(number, start, kind="retry"):
    return {"kind": kind, "attempt": number, "start": start, "parent": 1}


@pytest.mark.parametrize(
    ("step", "inner", "callees", "place"),
    [
        ({"kind": "connection"}, [], {}, "waiting for a connection of x"),
        ({"kind": "timeout", "outcome": "timeout"}, [], {}, "until x timed out"),
        ({"kind": "timeout", "outcome": "timeout"}, [], {"x": "db"}, "without an answer from db"),
        ({"kind": "timeout", "outcome": "timeout"}, [attempt(1, 0)], {}, "in x"),
        ({"kind": "timeout"}, [], {}, "in x"),
        ({"kind": "backend", "outcome": "timeout"}, [], {}, "in x"),
        ({"kind": "client"}, [attempt(2, 5)], {}, "between retries"),
        ({"kind": "client"}, [attempt(1, 5), attempt(None, 5), attempt(2, 7)], {}, "in x"),
        ({"kind": "client"}, [attempt(2, 5, "hedge")], {}, "in x"),
    ],
)
def test_step_is_named_after_what_it_waited_for(step, inner, callees, place):
    wrappers = kinds_with_role(None, "client", "wrapper")
    step = call(1, 3, 5, "x", **step)
    assert _place(step, {1: inner}, _retries(inner), callees, wrappers) == place


@pytest.mark.parametrize(
    ("kind", "end", "wait", "counts"),
    [
        ("client", 5, 2, True),
        ("client", 5 + 1e-12, 2 + 1e-11, True),
        ("client", 5.001, 1, False),
        ("client", 4, 1.001, False),
        ("backend", 5, 2, False),
        ("connection", 5, 2, False),
    ],
)
def test_wait_at_a_limiter_belongs_to_the_step_that_contains_it(kind, end, wait, counts):
    admission = {"time": end, "wait": wait, "service_id": "gate"}
    leaves = leaf_kinds(None, "server", "gate")
    assert _within(call(1, 3, 5, kind=kind), [admission], leaves) == [("gate", wait)] * counts


def examples_of(recording):
    return examples(recording, analytics.requests(recording.calls))


def test_examples_have_their_trees_and_their_waits_the_slowest_first():
    found = examples_of(burst())
    assert [each.request["duration"] for each in found] == [6, 4, 2]
    tree = [(each["service"], each["queued_until"]) for each in found[0].calls]
    assert tree[1:] == [("api", 7), ("db", 9)]
    assert found[0].causes[0]["event"] == "foundation.request.started"
    assert found[0].causes[-1]["sequence"] == found[0].request["sequence"]


def test_long_chain_of_causes_keeps_the_last_40_events():
    sim = Simulation(seed=7)
    db = Backend(sim, "db", service_time=1)

    def many_calls():
        for _ in range(50):
            yield from db.request()

    sim.process(request(sim, "web", many_calls))
    sim.run()
    (found,) = examples_of(sim.recording)
    assert (len(found.causes), found.causes[-1]["time"], len(found.calls)) == (40, 50, 51)


@pytest.mark.parametrize(
    ("others", "place"), [("a", "without an answer from a"), ("ab", "until limit timed out")]
)
def test_missing_callee_is_named_only_if_there_is_no_other(others, place):
    sim = Simulation(seed=7)
    limit = services.Timeout(sim, "limit", seconds=5)
    for name in others:
        backend = Backend(sim, name, service_time=1)
        sim.process(request(sim, "web", lambda each=backend: limit.call(each.request)))
    sim.process(request(sim, "web", lambda: limit.call(lambda: sim.timeout(99))))
    sim.run(until=10)
    assert examples_of(sim.recording)[0].spent == f"5 s {place}"


@pytest.mark.parametrize(("start", "shown"), [(1, 1), (-0.05, 0), (4.05, 4)])
def test_server_with_a_wrong_clock_is_moved_into_its_client(start, shown):
    spans = {
        "correlation_id": ["t", "t"],
        "sequence": [1, 2],
        "parent": [None, 1],
        "service": ["web", "db"],
        "kind": ["client", "server"],
        "start": [100.0, 100 + start],
        "time": [110.0, 106 + start],
    }
    (found,) = examples_of(imported(pl.DataFrame(spans)))
    client, server = found.calls
    assert server["start"] - client["start"] == pytest.approx(shown, abs=1e-6)
    assert (found.spent, found.causes) == ("6 s in db, 4 s in web", [])


def test_short_wait_at_a_limiter_is_named():
    sim = Simulation(seed=7)
    db = Backend(sim, "db", concurrency=9, service_time=0.002)
    gate = services.Bulkhead(sim, "gate", max_concurrent=1, max_wait=None)
    for _ in range(3):
        sim.process(request(sim, "web", lambda: gate.call(db.request)))
    sim.run()
    assert examples_of(sim.recording)[0].spent == "4 ms in the queue of gate, 2 ms in db"


def test_request_without_a_duration_is_the_quickest():
    assert picked([(0, None, ""), (0, 0.001, "")], 1) == [0.001]
