from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.errors import BackendError, CircuitOpen, ServiceDown, TimedOut
from foundation_lab.services import CircuitBreaker, CountWindow, Health, State, TimeWindow
from foundation_lab.simulation.engine import Simulation
from tests.services.circuit_breaker.breakers import calls, changes, fail, later, taking

if TYPE_CHECKING:
    from collections.abc import Generator


def bug() -> None:
    message = "a bug"
    raise ValueError(message)


@pytest.mark.parametrize("threshold", [1, 2, 5])
def test_breaker_opens_at_the_threshold_of_consecutive_failures(threshold: int) -> None:
    sim = Simulation(seed=1)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=threshold)
    calls(sim, breaker, *[fail] * (threshold - 1))
    assert breaker.status == State.CLOSED
    calls(sim, breaker, fail)
    assert breaker.status == State.OPEN
    assert changes(sim) == [(0.0, "closed", "open")]
    sim.check_invariants()


def test_success_resets_the_count_of_consecutive_failures() -> None:
    sim = Simulation(seed=2)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=3)
    calls(sim, breaker, fail, fail, lambda: 1, fail, fail)
    assert breaker.status == State.CLOSED


def test_call_returns_the_result_of_a_function_event_or_generator() -> None:
    sim = Simulation(seed=3)
    breaker = CircuitBreaker(sim, "payments")
    results: list[Any] = []

    def caller() -> Generator[Any, Any, None]:
        results.append((yield from breaker.call(lambda: 1)))
        results.append((yield from breaker.call(lambda: sim.timeout(1, "event"))))
        results.append((yield from breaker.call(taking(sim, 1, lambda: "generator"))))

    sim.process(caller())
    sim.run()
    assert results == [1, "event", "generator"]
    durations = sim.recording.frame(CircuitBreaker.CallSuccess)["duration"].to_list()
    assert durations == [0.0, 1.0, 1.0]


def test_open_breaker_rejects_calls_and_reports_retry_after() -> None:
    sim = Simulation(seed=4)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, reset_timeout=30)
    calls(sim, breaker, fail)
    sim.run(until=10)
    assert breaker.retry_after == 20
    assert calls(sim, breaker, lambda: 1) == ["CircuitOpen"]
    rejected = sim.recording.frame(CircuitBreaker.CallRejected)
    assert rejected.select("time", "state", "retry_after").rows() == [(10.0, "open", 20.0)]


@pytest.mark.parametrize(("opened", "timeout"), [(0.0, 30.0), (0.1, 0.2), (1e6 / 3, 1 / 7)])
def test_breaker_becomes_half_open_at_the_reset_timeout_without_a_call(
    opened: float, timeout: float
) -> None:
    sim = Simulation(seed=5)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, reset_timeout=timeout)
    later(sim, opened, breaker, fail)
    sim.run()
    assert changes(sim) == [
        (opened, "closed", "open"),
        (opened + timeout, "open", "half_open"),
    ]
    assert sim.now == opened + timeout


def test_call_exactly_at_the_reset_timeout_is_a_probe() -> None:
    sim = Simulation(seed=6)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, reset_timeout=30)
    early = later(sim, 30, breaker, lambda: 1)  # its timer was created before the breaker's
    later(sim, 0, breaker, fail)
    sim.run()
    assert early.value == "ok"
    assert changes(sim) == [
        (0.0, "closed", "open"),
        (30.0, "open", "half_open"),
        (30.0, "half_open", "closed"),
    ]
    opened = sim.recording.frame(CircuitBreaker.StateChange)
    assert opened["cause"][1] == opened["sequence"][0]


def test_half_open_breaker_rejects_calls_above_the_probe_limit() -> None:
    sim = Simulation(seed=7)
    breaker = CircuitBreaker(
        sim, "payments", failure_threshold=1, reset_timeout=10, half_open_calls=2
    )
    later(sim, 0, breaker, fail)
    probes = [later(sim, 10, breaker, taking(sim, 1)) for _ in range(4)]
    sim.run()
    assert [probe.value for probe in probes] == ["ok", "ok", "CircuitOpen", "CircuitOpen"]
    rejected = sim.recording.frame(CircuitBreaker.CallRejected)
    assert rejected.select("state", "retry_after").rows() == [("half_open", None)] * 2
    assert changes(sim)[-1] == (11.0, "half_open", "closed")
    sim.check_invariants()


def test_failed_probe_reopens_the_breaker_for_the_full_reset_timeout() -> None:
    sim = Simulation(seed=8)
    breaker = CircuitBreaker(
        sim, "payments", failure_threshold=1, reset_timeout=10, half_open_calls=3
    )
    later(sim, 0, breaker, fail)
    later(sim, 10, breaker, lambda: 1)
    later(sim, 12, breaker, fail)
    sim.run()
    assert changes(sim) == [
        (0.0, "closed", "open"),
        (10.0, "open", "half_open"),
        (12.0, "half_open", "open"),
        (22.0, "open", "half_open"),
    ]


def test_late_result_of_a_probe_does_not_count_in_the_next_half_open_state() -> None:
    sim = Simulation(seed=9)
    breaker = CircuitBreaker(
        sim, "payments", failure_threshold=1, reset_timeout=10, half_open_calls=2
    )
    later(sim, 0, breaker, fail)
    later(sim, 11, breaker, taking(sim, 20))  # ends at 31, in the second half-open state
    later(sim, 12, breaker, fail)
    later(sim, 25, breaker, lambda: 1)  # the first of two probes
    sim.run(until=40)
    assert breaker.status == State.HALF_OPEN
    sim.check_invariants()


def test_results_of_calls_begun_before_a_trip_do_not_change_the_state() -> None:
    sim = Simulation(seed=10)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=2, reset_timeout=10)
    for seconds in (14, 15):
        later(sim, 0, breaker, taking(sim, seconds, fail))
    later(sim, 1, breaker, fail)
    later(sim, 2, breaker, fail)
    later(sim, 12, breaker, lambda: 1)
    sim.run()
    assert [to for _, _, to in changes(sim)] == ["open", "half_open", "closed"]
    assert breaker.status == State.CLOSED
    assert sim.recording.frame(CircuitBreaker.CallFailure).height == 4
    sim.check_invariants()


def test_ignored_error_returns_the_probe_permit() -> None:
    sim = Simulation(seed=11)
    breaker = CircuitBreaker(
        sim, "payments", failure_threshold=1, reset_timeout=10, ignore=(TimedOut,)
    )

    def overdue() -> None:
        raise TimedOut

    later(sim, 0, breaker, fail)
    first = later(sim, 11, breaker, overdue)
    second = later(sim, 12, breaker, lambda: 1)
    sim.run()
    assert (first.value, second.value) == ("TimedOut", "ok")
    assert breaker.status == State.CLOSED
    ignored = sim.recording.frame(CircuitBreaker.CallIgnored)
    assert ignored["error"].to_list() == ["TimedOut"]


def test_interrupted_probe_returns_its_permit() -> None:
    sim = Simulation(seed=12)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, reset_timeout=10)
    later(sim, 0, breaker, fail)
    probe = later(sim, 10, breaker, taking(sim, 50))
    sim.run(until=15)
    probe.interrupt()
    sim.run(until=16)
    assert probe.value == "Interrupt"
    assert breaker.status == State.HALF_OPEN
    assert calls(sim, breaker, lambda: 1) == ["ok"]
    assert breaker.status == State.CLOSED
    sim.run()
    assert sim.now == 16
    sim.check_invariants()


@pytest.mark.parametrize("failure_on", [Exception, lambda _error: True])
def test_interrupt_is_never_counted_as_a_failure(failure_on: Any) -> None:
    sim = Simulation(seed=13)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, failure_on=failure_on)
    caller = later(sim, 0, breaker, taking(sim, 50))
    sim.run(until=5)
    caller.interrupt()
    sim.run()
    assert breaker.status == State.CLOSED
    assert sim.recording.frame(CircuitBreaker.CallIgnored)["error"].to_list() == ["Interrupt"]


def test_bug_propagates_and_is_not_counted() -> None:
    sim = Simulation(seed=14)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1)
    with pytest.raises(ValueError, match="a bug"):
        calls(sim, breaker, bug)
    assert breaker.status == State.CLOSED
    assert breaker.in_flight == 0
    sim.check_invariants()


def test_predicate_selects_the_errors_that_count() -> None:
    sim = Simulation(seed=15)
    breaker = CircuitBreaker(
        sim, "payments", failure_threshold=1, failure_on=lambda error: "disk" in str(error)
    )

    def disk() -> None:
        message = "disk full"
        raise BackendError(message)

    calls(sim, breaker, fail)
    assert breaker.status == State.CLOSED
    calls(sim, breaker, disk)
    assert breaker.status == State.OPEN


@pytest.mark.parametrize(("seconds", "ended"), [(1.0, "ok"), (2.0, "TimedOut"), (3.0, "TimedOut")])
def test_call_that_reaches_its_timeout_fails(seconds: float, ended: str) -> None:
    sim = Simulation(seed=16)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, call_timeout=2)
    assert calls(sim, breaker, taking(sim, seconds)) == [ended]
    assert sim.now == min(seconds, 2)
    sim.run(until=10)
    timeouts = sim.recording.frame(CircuitBreaker.CallTimeout)
    assert timeouts.select("time", "timeout").rows() == [(2.0, 2.0)] * (ended != "ok")
    failures = sim.recording.frame(CircuitBreaker.CallFailure)
    assert failures.select("error", "duration").rows() == [("TimedOut", 2.0)] * (ended != "ok")


def test_call_can_override_the_timeout() -> None:
    sim = Simulation(seed=17)
    breaker = CircuitBreaker(sim, "payments", call_timeout=2)
    ended: list[float] = []

    def caller() -> Generator[Any, Any, None]:
        yield from breaker.call(taking(sim, 3), timeout=4)
        ended.append(sim.now)

    sim.process(caller())
    sim.run()
    assert ended == [3]
    assert sim.now == 3
    assert sim.recording.frame(CircuitBreaker.CallStart)["timeout"].to_list() == [4.0]


def test_timeout_of_an_inner_breaker_counts_as_a_failure_of_the_outer_one() -> None:
    sim = Simulation(seed=18)
    outer = CircuitBreaker(sim, "outer", call_timeout=5)
    inner = CircuitBreaker(sim, "inner", call_timeout=2)
    assert calls(sim, outer, lambda: inner.call(taking(sim, 9))) == ["TimedOut"]
    assert sim.recording.frame(CircuitBreaker.CallTimeout)["service_id"].to_list() == ["inner"]
    failed = sim.recording.frame(CircuitBreaker.CallFailure)["service_id"].to_list()
    assert failed == ["inner", "outer"]


def test_time_window_opens_at_60_percent_once_the_minimum_of_calls_is_reached() -> None:
    sim = Simulation(seed=19)
    window = TimeWindow(20, failure_rate=0.5, minimum_calls=5)
    breaker = CircuitBreaker(sim, "payments", counting=window)
    calls(sim, breaker, fail, fail, fail, lambda: 1)
    assert breaker.status == State.CLOSED
    calls(sim, breaker, lambda: 1)  # this success completes the minimum: 3 of 5 calls failed
    assert breaker.status == State.OPEN
    reasons = sim.recording.frame(CircuitBreaker.StateChange)["reason"].to_list()
    assert reasons == ["3 of 5 calls failed"]


def test_count_window_does_not_open_before_it_is_full() -> None:
    sim = Simulation(seed=20)
    breaker = CircuitBreaker(sim, "payments", counting=CountWindow(10, failure_rate=0.8))
    calls(sim, breaker, *[lambda: 1] * 2, *[fail] * 7)
    assert breaker.status == State.CLOSED
    calls(sim, breaker, fail)
    assert breaker.status == State.OPEN


def test_trip_opens_the_breaker_and_restarts_the_reset_timeout() -> None:
    sim = Simulation(seed=21)
    breaker = CircuitBreaker(sim, "payments", reset_timeout=10)
    breaker.trip("drill")
    sim.run(until=5)
    breaker.trip()
    sim.run()
    assert changes(sim) == [(0.0, "closed", "open"), (15.0, "open", "half_open")]
    assert sim.recording.frame(CircuitBreaker.StateChange)["reason"][0] == "drill"
    sim.check_invariants()


def test_reset_closes_the_breaker_clears_the_counts_and_emits_an_event() -> None:
    sim = Simulation(seed=22)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=2)
    calls(sim, breaker, fail)
    breaker.reset()
    calls(sim, breaker, fail)
    assert breaker.status == State.CLOSED
    calls(sim, breaker, fail)
    breaker.reset()
    assert breaker.status == State.CLOSED
    assert sim.recording.frame(CircuitBreaker.Reset)["from"].to_list() == ["closed", "open"]
    sim.run()
    assert sim.now == 0  # reset has cancelled the timer
    sim.check_invariants()


def test_stopped_breaker_rejects_calls_and_keeps_its_state() -> None:
    sim = Simulation(seed=23)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, reset_timeout=10)
    calls(sim, breaker, fail)
    breaker.stop()
    assert breaker.status == "down"
    assert calls(sim, breaker, lambda: 1) == ["ServiceDown"]
    for move in (breaker.trip, breaker.reset):
        with pytest.raises(ServiceDown, match="circuit_breaker 'payments' is down"):
            move()
    sim.run(until=60)
    assert changes(sim) == [(0.0, "closed", "open")]
    sim.check_invariants()


def test_restarted_breaker_is_closed_and_ignores_results_of_earlier_calls() -> None:
    sim = Simulation(seed=24)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1)
    late = later(sim, 0, breaker, taking(sim, 10, fail))
    sim.run(until=5)
    breaker.trip()
    breaker.kill()
    breaker.restart()
    sim.run(until=late)
    assert breaker.status == State.CLOSED
    assert [to for _, _, to in changes(sim)] == ["open", "closed"]
    sim.check_invariants()


def test_health_follows_the_state() -> None:
    sim = Simulation(seed=25)
    breaker = CircuitBreaker(
        sim, "payments", failure_threshold=1, reset_timeout=10, health_interval=4
    )
    later(sim, 5, breaker, fail)
    sim.run(until=17)
    breaker.stop()
    assert breaker.check_health() is Health.UNHEALTHY
    frame = sim.recording.frame(CircuitBreaker.HealthCheck)
    assert frame.select("time", "healthy", "state").rows() == [
        (4.0, True, "closed"),
        (8.0, False, "open"),
        (12.0, False, "open"),
        (16.0, False, "half_open"),
        (17.0, False, "down"),
    ]
    statuses = sim.recording.frame(CircuitBreaker.ServiceHealth)["status"].to_list()
    assert statuses == ["healthy", "unhealthy", "unhealthy", "degraded", "unhealthy"]


def test_state_changes_before_its_event_is_emitted() -> None:
    sim = Simulation(seed=26)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1)
    seen: list[str] = []
    sim.telemetry.attach(
        "watch", CircuitBreaker.StateChange, lambda _record: seen.append(breaker.status)
    )
    calls(sim, breaker, fail)
    sim.run()
    assert seen == ["open", "half_open"]


def test_exception_in_a_handler_leaves_no_call_in_flight() -> None:
    sim = Simulation(seed=27)
    breaker = CircuitBreaker(sim, "payments")

    def refuse(_record: object) -> None:
        message = "refused by a handler"
        raise ValueError(message)

    sim.telemetry.attach("strict", CircuitBreaker.CallStart, refuse, on_error="raise")
    with pytest.raises(ValueError, match="refused by a handler"):
        calls(sim, breaker, lambda: 1)
    assert breaker.in_flight == 0


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"failure_threshold": 0}, "failure_threshold=0 is invalid. Expected an integer >= 1"),
        ({"reset_timeout": 0}, "reset_timeout=0 is invalid. Expected a finite number > 0"),
        ({"half_open_calls": 1.5}, "half_open_calls=1.5"),
        ({"call_timeout": -1}, "call_timeout=-1"),
        ({"health_interval": 0}, "health_interval=0"),
    ],
)
def test_invalid_argument_is_rejected_and_registers_no_component(
    arguments: dict[str, Any], message: str
) -> None:
    sim = Simulation(seed=28)
    with pytest.raises(ValueError, match=message):
        CircuitBreaker(sim, "payments", **arguments)
    assert not sim.components
    assert len(sim.recording) == 0


def test_failure_on_must_be_exception_types_or_a_predicate() -> None:
    wrong: Any = "ServiceError"
    with pytest.raises(TypeError, match=r"failure_on='ServiceError'.* exception type"):
        CircuitBreaker(Simulation(seed=29), "payments", failure_on=wrong)


def test_handler_can_reset_a_breaker_that_has_just_opened() -> None:
    sim = Simulation(seed=30)
    breaker = CircuitBreaker(sim, "payments", failure_threshold=1, reset_timeout=10)
    sim.telemetry.attach(
        "operator",
        CircuitBreaker.StateChange,
        lambda _record: breaker.reset(),
        where={"to": "open"},
        on_error="raise",
    )
    calls(sim, breaker, fail)
    sim.run()
    assert breaker.status == State.CLOSED
    assert [to for _, _, to in changes(sim)] == ["open", "closed"]
    sim.check_invariants()


def test_reset_in_a_handler_also_clears_the_failure_just_reported() -> None:
    sim = Simulation(seed=61)
    breaker = CircuitBreaker(sim, "db", failure_threshold=1)
    sim.telemetry.attach(
        "operator", CircuitBreaker.CallFailure, lambda _record: breaker.reset(), on_error="raise"
    )
    assert calls(sim, breaker, fail) == ["BackendError"]
    assert breaker.state is State.CLOSED
    sim.check_invariants()


def test_circuit_open_error_reports_the_seconds_until_half_open() -> None:
    sim = Simulation(seed=62)
    breaker = CircuitBreaker(sim, "db", reset_timeout=15)
    breaker.trip()
    sim.run(until=2.7)

    def caller() -> Generator[Any, Any, float | None]:
        with pytest.raises(CircuitOpen, match=r"'db' is open; half-open in 12\.3 s$") as refusal:
            yield from breaker.call(fail)
        return refusal.value.retry_after

    assert sim.run(sim.process(caller())) == pytest.approx(12.3)


def test_circuit_open_error_has_no_retry_after_if_all_probes_are_in_use() -> None:
    sim = Simulation(seed=63)
    breaker = CircuitBreaker(sim, "db", reset_timeout=1)
    breaker.trip()
    later(sim, 1, breaker, taking(sim, 5))
    sim.run(until=2)

    def caller() -> Generator[Any, Any, float | None]:
        with pytest.raises(CircuitOpen, match=r"'db' is half_open$") as refusal:
            yield from breaker.call(fail)
        return refusal.value.retry_after

    assert sim.run(sim.process(caller())) is None
