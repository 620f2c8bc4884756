"""Faults that affect single requests: latency, hangs, resets, losses."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.analytics import affected
from foundation_lab.distributions.distribution import exponential
from foundation_lab.faults import (
    ErrorRate,
    Fault,
    Hang,
    Latency,
    LostRequest,
    LostResponse,
    Outage,
    Partition,
    Pause,
    Periodic,
    Reset,
    SlowDown,
    Window,
    inject,
)
from foundation_lab.services import Backend, Timeout
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from foundation_lab.workloads.arrivals import poisson
from foundation_lab.workloads.workload import Workload
from tests.faults.faulty import ask, customer, endings, struck

if TYPE_CHECKING:
    import polars as pl

SEED = 71


def backend(sim: Simulation, **kwargs: Any) -> Backend:
    return Backend(sim, "db", **{"service_time": 1.0, **kwargs})


def served(sim: Simulation) -> list[tuple[float, str, float, float]]:
    frame = sim.recording.frame(Backend.Served)
    return frame.select("time", "outcome", "wait", "service_time").rows()


def test_latency_delays_requests_before_they_take_a_slot() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, Latency(delay=2), when=Window(start=1, duration=3))
    callers = [ask(sim, db.request, at) for at in (0.5, 1, 2, 4)]
    sim.run(until=2.5)
    assert (db.serving, db.waiting) == (0, 0)
    sim.run()
    # the delay of the third ends at 4, when the fourth, without delay, is already in the queue
    assert endings(callers) == [("ok", 1.5), ("ok", 4), ("ok", 6), ("ok", 5)]
    assert [who for _, who, _ in struck(sim)] == ["request at 1", "request at 2"]
    sim.check_invariants()


def test_jitter_is_uniform_and_the_delay_never_negative() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=1000, service_time=0)
    inject(sim, db, Latency(delay=1, jitter=3))
    callers = [ask(sim, db.request) for _ in range(800)]
    sim.run()
    times = [time for _, time in endings(callers)]
    assert min(times) == 0
    assert 3.95 < max(times) <= 4
    assert sum(time == 0 for time in times) / 800 == pytest.approx(1 / 3, abs=0.05)


def test_several_latencies_add_up() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, [Latency(delay=1), Latency(delay=0.5, probability=0), Latency(delay=0.25)])
    caller = ask(sim, db.request)
    sim.run()
    assert caller.value == ("ok", 2.25)
    assert [fault_id for _, _, fault_id in struck(sim)] == ["latency:db:0", "latency:db:0#3"]


def test_hanging_request_keeps_its_slot_and_is_served_after_the_fault() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, Hang(), when=Window(start=1, duration=5))
    callers = [ask(sim, db.request, at) for at in (0.5, 1.2, 2)]
    sim.run(until=4)
    assert (db.serving, db.waiting) == (1, 1)
    sim.run()
    # requests in service before the fault are not affected; the third starts after the second
    assert endings(callers) == [("ok", 1.5), ("ok", 7), ("ok", 8)]
    assert [who for _, who, _ in struck(sim)] == ["request at 1.2"]
    sim.check_invariants()


def test_hang_without_release_ends_only_with_the_callers_timeout() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    patience = Timeout(sim, "api", 8)
    inject(sim, db, Hang(release=False), when=Window(start=0, duration=1))
    callers = [ask(sim, lambda: patience.call(db.request), at) for at in (0.5, 2)]
    sim.run()
    assert endings(callers) == [("TimedOut", 8.5), ("ok", 9.5)]
    sim.check_invariants()


def test_a_hang_ends_with_a_crash() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, Hang(release=False))
    caller = ask(sim, db.request)
    sim.call_at(3, db.kill)
    sim.run_to_completion()
    assert caller.value == ("ServiceDown", 3)
    assert db.serving == 0


def test_reset_loses_the_work_and_frees_the_slot() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, Reset(after=0.25), when=Window(start=0, duration=0.5))
    callers = [ask(sim, db.request) for _ in range(3)]
    sim.run()
    # the reset of the second would be at the end of the fault, which is too late
    assert endings(callers) == [("ConnectionReset", 0.25), ("ok", 1.25), ("ok", 2.25)]
    assert [row[:2] for row in served(sim)] == [(0.25, "error"), (1.25, "ok"), (2.25, "ok")]
    assert struck(sim) == [(0.25, "request at 0", "connection_reset:db:0")]
    sim.check_invariants()


def test_reset_time_is_uniform_over_the_service_by_default() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=400)
    inject(sim, db, Reset(probability=0.5))
    callers = [ask(sim, db.request) for _ in range(400)]
    sim.run()
    resets = [time for outcome, time in endings(callers) if outcome != "ok"]
    assert len(resets) / 400 == pytest.approx(0.5, abs=0.08)
    assert sum(resets) / len(resets) == pytest.approx(0.5, abs=0.06)
    assert max(resets) < 1


def test_only_the_earliest_reset_takes_effect() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, [Reset(after=2), Reset(after=0.5), Reset(after=0.75)])
    caller = ask(sim, db.request)
    sim.run()
    assert caller.value == ("ConnectionReset", 0.5)
    assert [fault_id for _, _, fault_id in struck(sim)] == ["connection_reset:db:0#2"]


def test_request_with_a_lost_response_is_served_and_frees_its_slot() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    patience = Timeout(sim, "api", 5)
    inject(sim, db, LostResponse(), when=Window(start=0, duration=1.5))
    callers = [ask(sim, lambda: patience.call(db.request), at) for at in (0, 0, 2)]
    sim.run()
    assert endings(callers) == [("TimedOut", 5), ("ok", 2), ("ok", 3)]
    assert [row[:2] for row in served(sim)] == [(1, "ok"), (2, "ok"), (3, "ok")]
    assert struck(sim) == [(1, "request at 0", "lost_response:db:0")]
    sim.check_invariants()


@pytest.mark.parametrize(
    ("fault", "end", "work"),
    [
        (LostRequest(detect_after=3), ("ConnectionLost", 3), 0),
        (LostResponse(detect_after=3), ("ConnectionLost", 4), 1),
        (Partition(detect_after=3), ("ConnectionLost", 3), 0),
    ],
    ids=lambda value: getattr(value, "kind", None),
)
def test_detected_loss_raises_connection_lost(
    fault: Fault, end: tuple[str, float], work: int
) -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, [fault])
    caller = ask(sim, db.request)
    sim.run()
    assert caller.value == end
    assert len(served(sim)) == work


def test_lost_request_takes_no_slot_and_describes_its_wait() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, LostRequest())
    caller = ask(sim, db.request)
    sim.run()
    assert not caller.triggered
    assert (db.serving, db.waiting) == (0, 0)
    assert "an answer from backend 'db': the request was lost" in str(sim.blocked()[0])


def test_partition_loses_answers_to_earlier_requests() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    patience = Timeout(sim, "api", 5)
    inject(sim, db, Partition(), when=Window(start=0.5, duration=1))
    callers = [ask(sim, lambda: patience.call(db.request), at) for at in (0, 0.7, 1.5)]
    sim.run()
    assert endings(callers) == [("TimedOut", 5), ("TimedOut", 5.7), ("ok", 2.5)]
    assert [row[:2] for row in served(sim)] == [(1, "ok"), (2.5, "ok")]


def test_error_rate_and_slow_down_emit_struck_events() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    ids = inject(sim, db, [ErrorRate(rate=1), SlowDown(factor=2)])
    caller = ask(sim, db.request)
    sim.run()
    assert caller.value == ("BackendError", 2)
    assert struck(sim) == [(0, "request at 0", ids[1]), (2, "request at 0", ids[0])]


def test_outage_emits_struck_events_for_dropped_and_refused_requests() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, Outage(start=1, duration=2))
    callers = [ask(sim, db.request, at) for at in (0.5, 0.75, 2, 3)]
    sim.run()
    assert [end[0] for end in endings(callers)] == [*["ServiceDown"] * 3, "ok"]
    assert [row[:2] for row in struck(sim)] == [
        (1, "request at 0.5"),
        (1, "request at 0.75"),
        (2, "request at 2"),
    ]


# -- events of a fault -----------------------------------------------------------------------------


def test_events_of_affected_requests_are_found_by_fault_id() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    (fault_id,) = inject(sim, db, Latency(delay=0.5), when=Periodic(every=10, duration=1))
    for at in (1, 10.5, 15, 20.5):
        customer(sim, db.request, at)
    sim.run(until=30)
    recording = sim.recording
    hit = recording.frame(events.fault.Struck)
    assert (
        hit["fault_id"].to_list()
        == [fault_id, f"{fault_id}#2"]
        == ["latency:db:10", "latency:db:10#2"]
    )
    found = affected(recording.events, hit, fault_id)
    assert found["event"].to_list() == [
        "foundation.request.started",
        "foundation.fault.struck",
        "foundation.backend.held_up",
        "foundation.backend.served",
        "foundation.request.finished",
    ]
    assert set(found["correlation_id"]) == {"request at 10.5"}
    both = affected(recording.frame("request.finished"), hit, hit["fault_id"])
    assert both["duration"].to_list() == [1.5, 1.5]
    plans = recording.frame(events.fault.Injected)["plan"].to_list()
    assert plans == [fault_id] * len(plans)


# -- random streams --------------------------------------------------------------------------------

REQUEST_FAULTS: list[Fault] = [
    Latency(delay=exponential(0.3), jitter=0.1, probability=0.5),
    ErrorRate(rate=0.5),
    Hang(probability=0.2),
    Reset(probability=0.5),
    LostRequest(probability=0.5, detect_after=1),
    LostResponse(probability=0.5, detect_after=1),
    Outage(),
    Pause(),
]


def day(faults: list[Fault]) -> tuple[str, dict[str, pl.DataFrame]]:
    sim = Simulation(seed=SEED)
    db, other = (
        Backend(sim, name, service_time=exponential(0.3), concurrency=2, error_rate=0.2)
        for name in ("db", "other")
    )
    Workload(sim, "shop", poisson(2.0), db.request)
    Workload(sim, "bank", poisson(2.0), other.request)
    inject(sim, db, faults, when=Window(start=10, duration=20))
    sim.run(until=60)
    sim.check_invariants()
    recording = sim.recording
    frames = {name: recording.frame(name) for name in ("backend.served", "request.started")}
    return recording.digest, frames


@pytest.mark.parametrize("fault", REQUEST_FAULTS, ids=lambda fault: fault.kind)
def test_removing_a_fault_does_not_change_other_random_streams(fault: Fault) -> None:
    with_it, frames = day([fault])
    without, usual = day([])
    assert with_it != without
    for name in ("time", "correlation_id", "client"):  # arrivals are unchanged
        assert frames["request.started"][name].equals(usual["request.started"][name])
    stamps = ("sequence", "cause")
    others, as_usual = (
        each["backend.served"].filter(service_id="other").drop(stamps) for each in (frames, usual)
    )
    assert others.equals(as_usual)


def test_run_with_every_fault_is_reproducible() -> None:
    assert day(REQUEST_FAULTS)[0] == day(REQUEST_FAULTS)[0]


@pytest.mark.parametrize("fault", REQUEST_FAULTS, ids=lambda fault: fault.kind)
def test_probability_of_zero_affects_no_request(fault: Fault) -> None:
    if not hasattr(fault, "probability"):
        return
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=9)
    values = {name: getattr(fault, name) for name in fault.__struct_fields__}
    inject(sim, db, [type(fault)(**{**values, "probability": 0.0})])
    callers = [ask(sim, db.request) for _ in range(9)]
    sim.run()
    assert endings(callers) == [("ok", 1)] * 9
    assert struck(sim) == []
