"""The functions of `foundation_lab.lab`."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import threading
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

import polars as pl
import pytest
import simpy

from foundation_lab import lab
from foundation_lab.alerting import InMemoryNotifier, watch
from foundation_lab.errors import (
    EventsNotKept,
    InvalidFile,
    InvalidRecording,
    RunInterrupted,
    SimulationFailed,
    UnknownName,
)
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.model import Scenario
from foundation_lab.services import Backend
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from tests.scenario.shop import quiet_shop, shop

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from simpy.events import Event

    from foundation_lab.telemetry.record import Record

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def path(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return quiet_shop(tmp_path_factory.mktemp("lab"))


@pytest.fixture
def busy(tmp_path: Path) -> Path:
    """A scenario with so many steps that its run reports progress several times."""
    return shop(tmp_path)


@pytest.fixture(scope="module")
def recording(path: Path) -> Recording:
    return lab.run(path)


def once_after(time: float) -> Callable[[Any], None]:
    """Return a function that raises SIGINT once, when called with a later time or record."""
    waiting = [time]

    def interrupt(what: Any) -> None:
        if waiting and getattr(what, "time", what) > waiting[0]:
            waiting.clear()
            signal.raise_signal(signal.SIGINT)

    return interrupt


# Run


def test_run_is_complete_at_the_horizon(recording: Recording) -> None:
    facts = recording.facts
    assert (facts.name, facts.seed, facts.until, facts.status) == ("shop", 7, 60, "complete")
    assert facts.start == "2026-03-02T09:00:00+00:00"
    assert facts.scenario is not None


def test_example_scenario_uses_every_part_of_the_format(recording: Recording) -> None:
    families = {name.split(".")[1] for name in recording.counts}
    assert families == {
        "alert",
        "backend",
        "circuit_breaker",
        "connection",
        "fault",
        "mabeam",
        "rate_limiter",
        "request",
        "retry",
        "service",
        "supervisor",
    }


def test_seed_horizon_and_overrides_change_the_run(path: Path) -> None:
    changed = lab.run(path, seed=9, until=2, overrides=["name=other"])
    assert (changed.facts.name, changed.facts.seed, changed.facts.until) == ("other", 9, 2)
    assert changed.events.filter(pl.col("time") > 2).is_empty()


def test_scenario_in_python_and_in_a_file_give_the_same_run(path: Path) -> None:
    scenario = load_scenario(path)
    assert lab.run(scenario, until=3).digest == lab.run(path, until=3).digest
    assert lab.run(scenario, until=3, seed=8).digest == lab.run(path, until=3, seed=8).digest
    assert scenario.seed == 7


@pytest.mark.parametrize("overrides", [{"seed": 1}, "seed=1", ["seed=1"]])
def test_overrides_in_any_form_change_a_file_and_a_scenario(path: Path, overrides) -> None:
    expected = lab.run(path, seed=1, until=1).digest
    assert lab.run(path, overrides=overrides, until=1).digest == expected
    assert lab.run(load_scenario(path), overrides=overrides, until=1).digest == expected


def test_text_in_a_dict_of_overrides_stays_text(path: Path) -> None:
    assert lab.run(path, overrides={"name": "true"}, until=1).facts.name == "true"


def test_sweep_takes_a_dict_of_overrides() -> None:
    swept = lab.sweep("first_run", seeds=1, until=1, overrides={"name": "other"}, workers=0)
    assert swept.name == "other"


def test_run_of_a_recording_or_its_folder_repeats_it(path: Path, tmp_path: Path) -> None:
    first = lab.run(path, seed=3, until=4, notifiers=[InMemoryNotifier("pager")])
    first.save(tmp_path / "run")
    again = lab.run(first)
    assert (again.digest, again.facts.notifiers) == (first.digest, ("pager",))
    assert lab.run(tmp_path / "run").digest == first.digest
    assert lab.reproduce(str(tmp_path / "run")).identical


def test_run_of_a_recording_with_a_change_equals_that_of_its_file() -> None:
    change = {"services.db.concurrency": 1}
    first = lab.run("first_run", seed=3, until=2)
    changed = lab.run(first, overrides=change)
    assert changed.digest == lab.run("first_run", seed=3, until=2, overrides=change).digest
    assert changed.digest != first.digest


def test_run_of_a_recording_ends_where_that_ended(path: Path) -> None:
    first = lab.run(build(load_scenario(path)), until=2)
    assert lab.run(first).facts.until == 2
    assert lab.run(first, overrides={"horizon": 1}).facts.until == 1


def test_simulation_runs_once_until_the_given_time() -> None:
    sim = Simulation()
    sim.process(Backend(sim, "db", service_time=1).request())
    recording = lab.run(sim, until="1m")
    assert (recording.facts.until, recording.calls["duration"].to_list()) == (60, [1])
    with pytest.raises(ValueError, match="Build a new one for each run"):
        lab.run(sim, until="2m")


@pytest.mark.parametrize(
    ("call", "remedy"),
    [
        (lambda: lab.run(Simulation()), "until='5m'"),
        (lambda: lab.run(Simulation(), until=1, seed=2), "function that builds the simulation"),
        (lambda: lab.run(Simulation), "has not run"),
        (lambda: lab.run(simpy.Environment(), until=1), "lab.record"),
        (lambda: lab.run(lab.run(Simulation(seed=4), until=1)), "with seed 4"),
        (lambda: lab.aggregate(Simulation(), until=1), "sim.aggregates"),
        (lambda: lab.reproduce(Simulation()), "a recording or its folder"),
    ],
)
def test_what_cannot_be_run_is_refused_with_a_remedy(call, remedy) -> None:
    with pytest.raises((TypeError, ValueError, InvalidRecording), match=remedy):
        call()


def test_invalid_seed_or_horizon_raises(path: Path) -> None:
    with pytest.raises(InvalidFile, match="greater than 0"):
        lab.run(path, until=0)
    with pytest.raises(ValueError, match="greater than 0"):
        lab.run(load_scenario(path), until=0)


def test_digest_depends_on_the_seed(path: Path) -> None:
    first = lab.run(path, until=5)
    assert lab.run(path, until=5).digest == first.digest
    assert lab.run(path, until=5, row_limit=500).digest == first.digest
    assert lab.run(path, until=5, seed=8).digest != first.digest


def test_digest_is_independent_of_the_hash_seed(path: Path, recording: Recording) -> None:
    program = "import sys\nfrom foundation_lab import lab\nprint(lab.run(sys.argv[1]).digest)\n"
    other_seed = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    printed = subprocess.check_output(
        [sys.executable, "-c", program, str(path)],
        cwd=ROOT,
        env={**os.environ, "PYTHONHASHSEED": other_seed},
        text=True,
    )
    assert printed == recording.digest + "\n"


def test_progress_function_receives_the_virtual_time(busy: Path) -> None:
    times: list[float] = []
    lab.run(busy, progress=times.append)
    assert len(times) > 1
    assert times == sorted(times)
    assert times[-1] <= 60


def test_escalation_to_a_notifier_that_the_run_lacks_is_undelivered(tmp_path: Path) -> None:
    path = quiet_shop(
        tmp_path,
        (
            "    name: errors\n",
            "    name: errors\n    escalate_to: boss\n    escalate_after: 0.001\n",
        ),
    )
    escalated = lab.run(path, until=25).frame(events.alert.Escalated)
    assert set(escalated["notifier"]) == {"boss"}
    with_bob = lab.run(path, until=25, notifiers=[InMemoryNotifier("bob")])
    notified = with_bob.frame(events.alert.Notified)
    assert set(notified.select("notifier", "delivered").rows()) == {("bob", True), ("boss", False)}


def test_notifiers_receive_the_alerts_of_the_scenario(path: Path) -> None:
    memory = InMemoryNotifier("memory")
    recorded = lab.run(path, notifiers=[memory])
    told = [(each.rule, each.state) for each in memory.notifications]
    notified = recorded.frame(events.alert.Notified)
    assert told == notified.select("rule", "state").rows()
    assert {"errors", "opened"} == {rule for rule, _ in told}


# Failures


def failing(sim: Simulation) -> Generator[Event, Any, None]:
    sim.telemetry.emit("shop.order.placed", {"amount": 1.0})
    yield sim.timeout(2)
    raise ZeroDivisionError("no customers")


def test_failing_model_keeps_its_recording() -> None:
    sim = Simulation(seed=3, name="broken")
    sim.process(failing(sim))
    with pytest.raises(SimulationFailed, match=r"at t=2 s: ZeroDivisionError: no") as caught:
        lab.finish(sim, 10)
    recorded = caught.value.recording
    assert isinstance(caught.value.__cause__, ZeroDivisionError)
    assert recorded.facts.status == "failed"
    assert recorded.facts.error == "ZeroDivisionError: no customers"
    assert recorded.facts.until == 2
    assert recorded.counts == {"shop.order.placed": 1}


def test_sealed_recording_ignores_later_events() -> None:
    sim = Simulation(seed=3)
    recorded = lab.finish(sim, 10)
    sim.telemetry.emit("shop.order.placed", {"amount": 1.0})
    assert len(recorded) == len(sim.recording) == 0


# Interrupts


def test_first_ctrl_c_ends_the_run_and_keeps_the_recording(busy: Path) -> None:
    before = signal.getsignal(signal.SIGINT)
    with pytest.warns(RunInterrupted):
        recorded = lab.run(busy, progress=once_after(20))
    assert recorded.facts.status == "interrupted"
    assert 20 < recorded.facts.until < 60
    assert recorded.events.filter(pl.col("time") > recorded.facts.until).is_empty()
    assert signal.getsignal(signal.SIGINT) is before


def test_second_ctrl_c_interrupts_immediately(busy: Path) -> None:
    def twice(now: float) -> None:
        signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)

    with pytest.raises(KeyboardInterrupt):
        lab.run(busy, progress=twice)


def test_run_outside_of_the_main_thread_handles_no_signals(path: Path) -> None:
    recorded: list[Recording] = []
    thread = threading.Thread(target=lambda: recorded.append(lab.run(path, until=1)))
    thread.start()
    thread.join()
    assert recorded[0].facts.status == "complete"


def test_interrupted_run_can_be_saved_and_reproduced(busy: Path, tmp_path: Path) -> None:
    with pytest.warns(RunInterrupted):
        recorded = lab.run(busy, progress=once_after(20))
    loaded = Recording.load(recorded.save(tmp_path / "run"))
    assert loaded.facts.status == "interrupted"
    again = lab.reproduce(loaded)
    assert again.identical
    assert len(again.recording) >= len(loaded)


@pytest.mark.parametrize("name", ["request.started", "fault.injected", "service.restarted"])
def test_run_interrupted_within_an_instant_can_be_reproduced(tmp_path: Path, name: str) -> None:
    scenario = load_scenario(quiet_shop(tmp_path)).model_copy(update={"alerts": []})
    sim = build(scenario)
    sim.telemetry.attach("interrupt", name, once_after(10), on_error="raise")
    with pytest.warns(RunInterrupted):
        recorded = lab.finish(sim, 60)
    assert recorded.facts.status == "interrupted"
    assert recorded.events["event"][-1] != "foundation.request.finished"
    assert lab.reproduce(recorded).identical


# Reproduce


def test_reproduced_run_has_the_same_events(recording: Recording, tmp_path: Path) -> None:
    again = lab.reproduce(recording)
    assert again.identical
    assert again.difference is None
    assert again.recording.digest == recording.digest
    loaded = Recording.load(recording.save(tmp_path / "run"))
    assert lab.reproduce(loaded).identical


def test_run_with_another_horizon_is_reproduced_up_to_it(path: Path) -> None:
    assert lab.reproduce(lab.run(path, until=7.5, seed=4)).identical


def test_explicit_nulls_are_reproduced(tmp_path: Path) -> None:
    path = quiet_shop(
        tmp_path,
        ("checkout_timeout: 0.2", "checkout_timeout: null"),
        ("    attempt_timeout: 1\n", ""),
    )
    recorded = lab.run(
        path, overrides=["faults=[{kind: slow_down, service: db, start: 1, factor: 99}]"]
    )
    assert lab.reproduce(recorded).identical


def test_failed_run_is_reproduced_with_its_failure(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    request = Backend.request

    def broken(backend: Backend) -> Generator[Event, Any, None]:
        yield from request(backend)
        if backend.sim.now > 3:
            raise ZeroDivisionError

    monkeypatch.setattr(Backend, "request", broken)
    with pytest.raises(SimulationFailed) as caught:
        lab.run(path)
    again = lab.reproduce(caught.value.recording)
    assert again.identical
    assert again.recording.facts.error == caught.value.recording.facts.error
    monkeypatch.setattr(Backend, "request", request)
    assert lab.reproduce(caught.value.recording).difference is not None


def test_changed_scenario_shows_the_first_difference(recording: Recording, tmp_path: Path) -> None:
    manifest = recording.save(tmp_path / "run") / "manifest.json"
    content = json.loads(manifest.read_text())
    content["facts"]["scenario"]["faults"][1]["start"] = 31
    manifest.write_text(json.dumps(content))
    again = lab.reproduce(Recording.load(tmp_path / "run"))
    assert not again.identical
    difference = again.difference
    assert difference is not None
    assert difference.left is not None
    assert difference.left["event"] == "foundation.fault.injected"
    assert difference.left["time"] == 30
    assert "differs" in str(difference)


def test_invalid_recorded_scenario_raises(recording: Recording, tmp_path: Path) -> None:
    manifest = recording.save(tmp_path / "run") / "manifest.json"
    content = json.loads(manifest.read_text())
    content["facts"]["scenario"]["workloads"]["web"]["arrivals"]["rate"] = -1
    manifest.write_text(json.dumps(content))
    with pytest.raises(InvalidRecording, match=r"(?s)invalid scenario.*rate"):
        lab.reproduce(Recording.load(tmp_path / "run"))


def test_reproducing_a_model_in_python_raises() -> None:
    recorded = lab.finish(Simulation(seed=3, name="mine"), 10)
    with pytest.raises(InvalidRecording, match=r"'mine' has no scenario .* written in Python"):
        lab.reproduce(recorded)


# Replay


def orders(sim: Simulation) -> Generator[Event, Any, None]:
    emit = sim.telemetry.emit
    emit("shop.order.placed", {"amount": 12.5, "items": 3}, {"customer": "ada", "gift": True})
    yield sim.timeout(1)
    with sim.telemetry.context(correlation_id="order-2", node="till"):
        emit("shop.order.placed", {"amount": 1}, {"customer": "", "gift": False, "visit": 7})
    yield sim.timeout(1)
    emit("shop.order.lost")


@cache
def live(path: Path) -> tuple[Recording, list[Record]]:
    """Run the shop with additional orders; return the records that a handler received."""
    scenario = load_scenario(path)
    sim = build(scenario)
    sim.process(orders(sim), name="orders")
    seen: list[Record] = []
    started = len(sim.recording)
    sim.telemetry.attach("all", "**", seen.append, on_error="raise")
    with watch(sim, [spec.rule() for spec in scenario.alerts], notifiers=[InMemoryNotifier()]) as w:
        recorded = lab.finish(sim, 60, before_seal=w.finish)
    # Alert events are emitted while the event that caused them is still being dispatched.
    seen.sort(key=lambda record: record.sequence)
    assert [record.sequence for record in seen] == list(range(started, len(recorded)))
    return recorded, seen


@pytest.mark.parametrize("saved", [False, True], ids=["in memory", "saved"])
def test_replayed_records_equal_the_live_ones(path: Path, tmp_path: Path, *, saved: bool) -> None:
    recorded, seen = live(path)
    if saved:
        recorded = Recording.load(recorded.save(tmp_path / "run"))
    played: list[Record] = []
    outcome = lab.replay(recorded, handlers={"all": ("**", played.append)})
    assert outcome.delivered == len(recorded) == len(played)
    played = played[len(recorded) - len(seen) :]
    for was, now in zip(seen, played, strict=True):
        stamps = ("sequence", "time", "name", "node", "process", "correlation_id", "cause")
        assert [getattr(now, stamp) for stamp in stamps] == [
            getattr(was, stamp) for stamp in stamps
        ]
        assert type(now.event) is type(was.event)
        assert now.fields == was.fields
    assert played == seen
    kinds = {type(value) for record in played for value in record.fields.values()}
    assert kinds == {str, float, int, bool, tuple, dict, type(None)}


def test_replay_restores_lists_and_mappings_of_events_without_class() -> None:
    sim = Simulation(seed=3)
    sim.telemetry.emit(
        "shop.order.placed", None, {"items": ["tea", "jam"], "box": {"w": 1}, "x": None}
    )
    played: list[Record] = []
    lab.replay(lab.finish(sim, 1), handlers={"all": ("shop", played.append)})
    assert played[0].fields == {"items": ["tea", "jam"], "box": {"w": 1}}


def test_replay_delivers_only_events_with_handlers(recording: Recording) -> None:
    seen: list[Record] = []
    outcome = lab.replay(recording, handlers={"retries": (events.retry.Backoff, seen.append)})
    assert outcome.delivered == len(seen) == recording.counts["foundation.retry.backoff"]
    assert {record.name for record in seen} == {"foundation.retry.backoff"}
    with pytest.warns(UserWarning, match="without any rules or handlers.*lab.reproduce"):
        assert lab.replay(recording).delivered == 0


def test_exception_of_a_handler_in_replay_propagates(recording: Recording) -> None:
    with pytest.raises(ZeroDivisionError):
        lab.replay(recording, handlers={"bad": ("fault", lambda _: 1 / 0)})


def test_unknown_pattern_in_replay_raises(recording: Recording) -> None:
    with pytest.raises(UnknownName, match=r"circuit_breaker"):
        lab.replay(recording, handlers={"bad": ("circut_breaker", print)})


def test_alerts_in_replay_equal_the_live_ones(recording: Recording) -> None:
    scenario = Scenario.model_validate_json(json.dumps(recording.facts.scenario))
    rules = [spec.rule() for spec in scenario.alerts]
    episodes = lab.replay(recording, rules=rules).alerts.episodes
    fired = recording.frame(events.alert.Firing).select("rule", "key", "time").rows()
    resolved = recording.frame(events.alert.Resolved).select("rule", "key", "time").rows()
    happened = [row for row in episodes.iter_rows(named=True) if row["firing_at"] is not None]
    assert {rule for rule, _, _ in fired} == {"errors", "opened"}
    assert sorted(fired) == sorted((e["rule"], e["key"], e["firing_at"]) for e in happened)
    assert sorted(resolved) == sorted(
        (e["rule"], e["key"], e["resolved_at"]) for e in happened if e["resolved_at"] is not None
    )


def test_run_with_custom_notifiers_can_be_reproduced(path: Path) -> None:
    notifiers = [InMemoryNotifier("pager"), InMemoryNotifier("mail")]
    recorded = lab.run(path, until=25, notifiers=notifiers)
    assert set(recorded.frame(events.alert.Notified)["notifier"]) == {"pager", "mail"}
    assert recorded.facts.notifiers == ("pager", "mail")
    assert lab.reproduce(recorded).identical


def test_interrupted_model_leaves_a_sealed_recording() -> None:
    sim = Simulation(seed=1)

    def breaks_off() -> Generator[Any, Any, None]:
        yield sim.timeout(0.5)
        raise KeyboardInterrupt

    sim.process(breaks_off())
    with pytest.raises(KeyboardInterrupt):
        lab.finish(sim, 1.0)
    assert sim.recording.facts.status == "interrupted"
    assert not sim.telemetry.enabled


def test_finish_raises_without_running_if_no_events_are_kept() -> None:
    sim = Simulation(1, keep="aggregates")
    sim.timeout(5)
    with pytest.raises(EventsNotKept, match=r"sim\.aggregates"):
        lab.finish(sim, 10)
    assert sim.now == 0


def test_aggregate_equals_the_aggregates_of_the_recording(tmp_path: Path) -> None:
    path = quiet_shop(tmp_path)
    counted = lab.aggregate(path, seed=99, until=25)
    kept = Aggregates.of(lab.run(path, seed=99, until=25))
    assert counted.digest == kept.digest
    assert counted.counts["foundation.alert.firing"] > 0  # rules are evaluated during the run
    assert (counted.facts.until, counted.facts.status) == (25, "complete")


def test_run_raises_for_a_scenario_that_keeps_aggregates(tmp_path: Path) -> None:
    path = quiet_shop(
        tmp_path, ("horizon: 60", "horizon: 1.0e+12\nkeep: aggregates")
    )  # would never finish
    with pytest.raises(EventsNotKept, match=r"'shop' keeps aggregates only.* lab\.aggregate"):
        lab.run(path)
    assert len(lab.run(path, until=1, overrides=["keep=events"])) > 0
    assert len(lab.aggregate(path, until=1)) > 0


def test_failed_run_carries_its_aggregates(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(self: Backend) -> Any:
        yield self.sim.timeout(0.5)
        raise ZeroDivisionError

    monkeypatch.setattr(Backend, "request", broken)
    with pytest.raises(SimulationFailed, match="ZeroDivisionError") as caught:
        lab.aggregate(quiet_shop(tmp_path))
    assert caught.value.recording is None
    assert caught.value.aggregates.facts.status == "failed"
    assert caught.value.aggregates.counts["foundation.request.started"] > 0


def test_invalid_event_value_fails_the_run_and_keeps_its_recording() -> None:
    sim = Simulation(1)

    def careless() -> Any:
        sim.telemetry.emit(events.retry.Backoff("a", 1, "soon", "fixed"))  # type: ignore[arg-type]
        yield 1.0

    sim.process(careless())
    with pytest.raises(SimulationFailed, match="expects float values, got 'soon'") as caught:
        lab.finish(sim, 10)
    assert len(caught.value.recording) == 1


def test_completion_lists_only_the_names_of_the_module() -> None:
    assert {"run", "replay", "Reproduction"} <= set(dir(lab))
    assert not {"msgspec", "TYPE_CHECKING", "_chosen"} & set(dir(lab))


def test_difference_comes_with_the_versions_that_changed_since_the_run(path: Path) -> None:
    recorded = lab.run(path, until=1)
    assert lab.reproduce(recorded).note is None
    assert recorded.facts.scenario is not None
    recorded.facts.scenario["seed"] += 1
    recorded._versions = {**recorded.versions, "simpy": "0.1"}
    note = lab.reproduce(recorded).note
    assert note == f"versions changed since the run: simpy 0.1 to {simpy.__version__}"
