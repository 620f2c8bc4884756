# lab: allow-sleep-in-file every sleep is on the virtual clock
"""Crashes and faults do to a user's service what they do to a backend, however it is written."""

import asyncio

import pytest

from foundation_lab import (
    Backend,
    Crash,
    CustomService,
    ErrorRate,
    Event,
    Hang,
    Health,
    Label,
    Latency,
    LostRequest,
    LostResponse,
    Outage,
    Partition,
    Pause,
    Retry,
    Seconds,
    Service,
    ServiceDown,
    Simulation,
    SlowDown,
    Timeout,
    Workload,
    inject,
    poisson,
    timestamps,
)
from foundation_lab.faults import Impairments
from foundation_lab.services.load_balancer.hosts import Host
from foundation_lab.telemetry import OptionalLabel


class Pressed(Event, frozen=True):
    event_name = "workshop.press.pressed"

    service_id: Label
    outcome: Label
    error: OptionalLabel
    duration: Seconds


class OneAtATime:
    def __init__(self, sim, name):
        super().__init__(sim, name)
        self.worker = sim.Resource()

    def request(self):
        with self.worker.request() as turn:
            yield turn
            yield 1


class WithMethod(OneAtATime, CustomService):
    pass


class WithCoroutine(CustomService):
    def __init__(self, sim, name):
        super().__init__(sim, name)
        self.lock = asyncio.Lock()

    async def request(self):
        async with self.lock:
            await asyncio.sleep(1)


class WithLoop(CustomService):
    def main(self):
        while True:
            job, *_ = yield from self.wait_for_jobs()
            if (yield from self.work(1)) == 0:
                job.finish()


class WithoutEvents(OneAtATime, Service):
    pass


class WithEvents(WithoutEvents):
    def request(self):
        with self.ending_with(Pressed):
            self.require_up()
            yield from super().request()


STYLES = [WithMethod, WithCoroutine, WithLoop, WithoutEvents, WithEvents]
DURING = {"start": 10.5, "duration": 20}
FAULTS = [
    Crash(**DURING),
    Outage(**DURING),
    Latency(delay=2, jitter=1, **DURING),
    ErrorRate(rate=0.5, **DURING),
    Hang(start=0, duration=20),
    LostRequest(probability=0.5, detect_after=3, **DURING),
    LostResponse(probability=0.5, detect_after=3, **DURING),
    Partition(detect_after=3, **DURING),
]


def backend(sim, name):
    return Backend(sim, name, service_time=1)


def run(make, faults=(), times=None):
    sim = Simulation(seed=3)
    press = make(sim, "press")
    Workload(sim, "jobs", poisson(1.2) if times is None else timestamps(times), press.request)
    inject(sim, press, faults)
    sim.run(until=60)
    sim.check_invariants()
    return sim.recording


def ends(recording):
    rows = recording.requests.sort("start").select("time", "error").rows()
    return [(round(time, 9), error) for time, error in rows]


@pytest.mark.parametrize("fault", FAULTS, ids=lambda fault: fault.kind)
@pytest.mark.parametrize("style", STYLES)
def test_fault_has_the_same_effect_as_on_a_backend(style, fault):
    own, built_in = run(style, fault), run(backend, fault)
    assert ends(own) == ends(built_in) != ends(run(backend))
    if not isinstance(fault, Hang):  # at a backend, only the request with the slot hangs
        assert own.frame("fault.struck").height == built_in.frame("fault.struck").height


@pytest.mark.parametrize("fault", FAULTS[:4], ids=lambda fault: fault.kind)
def test_events_of_the_service_agree_with_its_callers(fault):
    recording = run(WithMethod, fault)
    columns = ["time", "duration", "outcome", "error"]
    assert recording.calls.filter(service="press")[columns].equals(recording.requests[columns])
    recording = run(WithEvents, fault)
    assert list(recording.frame(Pressed)["error"]) == list(recording.requests["error"])


def test_slow_down_acts_on_work():
    fault = SlowDown(factor=2, **DURING)
    assert ends(run(WithLoop, fault)) == ends(run(backend, fault))


@pytest.mark.parametrize(
    ("style", "fault", "advice"),
    [
        (WithMethod, SlowDown(factor=2), r"self\.work\(seconds\)"),
        (WithEvents, SlowDown(factor=2), "derive WithEvents from CustomService"),
        (WithLoop, Pause(), r"with loop supports only .* to a Backend"),
    ],
)
def test_unsupported_fault_is_refused_with_the_way_to_support_it(style, fault, advice):
    with pytest.raises(ValueError, match=advice):
        run(style, fault)


@pytest.mark.parametrize("style", STYLES)
def test_restarts_at_the_instant_of_a_crash_save_no_call(style):
    def restarting(sim, name):
        press = style(sim, name)
        sim.call_at(0.5, lambda: [(press.kill(), press.restart()) for _ in range(2)])
        return press

    assert ends(run(restarting, times=[0, 2, 2])) == [(0.5, "ServiceDown"), (3, None), (4, None)]


@pytest.mark.parametrize("style", STYLES)
def test_outage_fails_health_checks(style):
    sim = Simulation()
    press = style(sim, "press")
    host = Host("press", press)
    inject(sim, press, Outage())
    sim.run(until=1)
    assert (press.status, press.health(), host.available) == ("down", Health.UNHEALTHY, False)


@pytest.mark.parametrize("base", [CustomService, Service])
def test_crashed_service_does_not_retry_the_call_that_it_was_making(base):
    class Proxy(base):
        def request(self):
            db, limit = backend(self.sim, "db"), Timeout(self.sim, "db", 9)
            yield from Retry(self.sim, "db").call(lambda: limit.call(db.request))

    recording = run(Proxy, Crash(start=0.5), [0])
    assert ends(recording) == [(0.5, "ServiceDown")]
    assert list(recording.calls.filter(kind="backend")["outcome"]) == ["cancelled"]


def test_loop_that_crashed_takes_no_item_from_a_store():
    class WithStore(CustomService):
        def main(self):
            self.store = getattr(self, "store", None) or self.sim.Store()
            while True:
                (yield self.store.get()).succeed()

        def request(self):
            self.store.put(done := self.sim.event())
            yield done

    assert ends(run(WithStore, Crash(start=1, down_for=1), [3])) == [(3, None)]


def test_service_that_handles_crashes_itself_is_left_alone():
    class Careful(Service):
        def on_exit(self, reason):
            self.done.fail(ConnectionError())

        def request(self):
            self.done = self.sim.event()
            yield self.done if self.up else 1

    recording = run(Careful, Crash(start=1), [0, 2])
    assert ends(recording) == [(1, "ConnectionError"), (3, None)]
    assert "foundation.fault.struck" not in recording.counts


def test_late_failure_of_a_dropped_call_does_not_end_the_run():
    class Late(Service):
        def request(self):
            done = self.sim.event()
            self.sim.call_in(2, lambda: done.fail(ServiceDown("late")))
            yield done

    assert ends(run(Late, Crash(start=1), [0])) == [(1, "ServiceDown")]


def test_coroutine_with_own_events_does_not_succeed_across_a_crash():
    class Awaited(Service):
        async def request(self):
            with self.ending_with(Pressed):
                await asyncio.sleep(3)

    assert ends(run(Awaited, Crash(start=1, down_for=1), [0, 4])) == [(3, "ServiceDown"), (7, None)]


def test_service_that_applies_faults_itself_gets_them_once():
    class Impaired(Service):
        def __init__(self, sim, name):
            self.impairments = Impairments([Latency])
            super().__init__(sim, name)

        def fault_changed(self):
            pass

        def request(self):
            yield from self.impairments.arrive()

    assert ends(run(Impaired, Latency(delay=2), [1])) == [(3, None)]
