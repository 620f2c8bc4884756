"""Samples collected during a run equal those of its recording, and leave the run unchanged."""

from random import Random
from typing import Any

import pytest

from foundation_lab import Simulation
from foundation_lab.recording.retention import Keep
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from foundation_lab.simulation.run_to_end import complete
from foundation_lab.telemetry import events
from foundation_lab.telemetry.metrics import Counter
from tests.recording.metrics.models import LAST, LATENCY, METRICS, REQUESTS, SEED, shop


@pytest.mark.parametrize(
    ("name", "row_limit"),
    [("first_run", None), ("first_run", 1000), ("failing_database", None), ("agents_vote", 30)],
)
def test_live_samples_equal_recorded_ones(name: str, row_limit: int | None) -> None:
    scenario = load_scenario(name, until=6)
    plain, observed = build(scenario), build(scenario, row_limit=row_limit)
    complete(plain, 6)
    service = observed.observe(*METRICS, every=1)
    complete(observed, 6)
    recording = observed.recording
    assert recording.digest == plain.recording.digest
    assert bool(observed.recorder.parts) == (row_limit is not None)
    for metric in METRICS:
        assert service.series(metric).equals(recording.series(metric, every=1)), metric


def test_live_samples_need_no_recorded_events() -> None:
    kept, counted = shop(), shop(keep="aggregates")
    service = counted.observe(*METRICS, every=2)
    kept.run(until=15)
    counted.run(until=15)
    assert counted.aggregates.digest == kept.aggregates.digest
    for metric in METRICS:
        assert service.series(metric).equals(kept.recording.series(metric, every=2)), metric


def test_metric_declared_during_the_run_includes_earlier_events() -> None:
    sim = shop(row_limit=300)
    sim.run(until=5)
    service = sim.observe(REQUESTS, every=2)
    sim.run(until=9)
    service.observe(LATENCY)
    sim.run(until=13)
    for metric in (REQUESTS, LATENCY):
        assert service.series(metric).equals(sim.recording.series(metric, every=2))


def steps(sim: Simulation, name: str, delay: float, count: int) -> Any:
    for _ in range(count):
        yield sim.timeout(delay)
        sim.telemetry.emit("shop.step", {}, {"name": name})


@pytest.mark.parametrize("every", [0.1, 0.3, 0.6, 0.15, 1.0])
def test_ticks_do_not_reorder_events_whose_times_differ_by_rounding(every: float) -> None:
    def run(*, observed: bool) -> Simulation:
        sim = Simulation(SEED)
        if observed:
            sim.observe(every=every)
        for name, delay in (("c", 0.3), ("a", 0.1), ("b", 0.2), ("d", 0.6)):
            sim.process(steps(sim, name, delay, int(12 / delay)))
        sim.run()
        return sim

    plain, observed = run(observed=False), run(observed=True)
    assert observed.recording.digest == plain.recording.digest
    assert observed.now == plain.now


def test_ticks_end_with_the_last_event_and_continue_in_the_next_run() -> None:
    sim = Simulation(SEED)
    count = Counter("steps_total", "shop.step", by=["name"])
    service = sim.observe(count, every=2)
    times: list[float] = []
    service.on_tick(times.append)
    sim.process(steps(sim, "a", 1, 5))
    sim.run()
    assert (sim.now, times) == (5, [0, 2, 4])
    sim.process(steps(sim, "a", 1, 5))
    sim.run()
    assert (sim.now, times) == (10, [0, 2, 4, 6, 8])
    assert service.series(count)["value"].to_list() == [2, 4, 6, 8]
    assert service.series(count).equals(sim.recording.series(count, every=2))


def test_ticks_continue_when_a_coroutine_runs_after_the_last_event() -> None:
    sim = Simulation(SEED)
    times: list[float] = []
    sim.observe(every=2).on_tick(times.append)
    sim.process(steps(sim, "a", 1, 5))
    sim.run()
    sim.run_async(sim.do(steps(sim, "a", 1, 5)))
    assert (sim.now, times) == (10, [0, 2, 4, 6, 8])


def test_event_emitted_at_the_instant_of_a_tick_belongs_to_it() -> None:
    sim = Simulation(SEED)
    count = Counter("ticks_total", "shop.tick")
    service = sim.observe(count, every=1)
    service.on_tick(lambda time: sim.telemetry.emit("shop.tick", {"time_of_tick": time}))
    sim.run(until=3.5)
    assert service.series(count).equals(sim.recording.series(count, every=1))
    assert service.series(count)["value"].to_list()[:-1] == [1, 2, 3]


def test_old_samples_are_dropped_by_age_and_by_count() -> None:
    whole, by_age, by_count = shop(), shop(), shop()
    everything = whole.observe(*METRICS, every=0.25)
    aged = by_age.observe(*METRICS, every=0.25, keep_for=1)
    counted = by_count.observe(*METRICS, every=0.25, keep_for=30, keep_samples=3)
    for sim in (whole, by_age, by_count):
        sim.run(until=12.1)
    for metric in METRICS:
        assert aged.series(metric).equals(everything.series(metric, start=11))
        assert counted.series(metric).equals(everything.series(metric, start=11.5))


def test_samples_are_read_by_name_labels_and_time_during_the_run() -> None:
    sim = shop()
    service = sim.observe(REQUESTS, LAST, every=1)
    found: list[Any] = []
    service.on_tick(
        lambda time: found.append((time, service.select("requests_total", time - 2, time)))
    )
    sim.run(until=10.5)
    time, series = found[-1]
    (web,) = (each for each in series if dict(each.labels) == {"client": "web", "outcome": "ok"})
    assert (time, list(web.times)) == (10, [8, 9, 10])
    frame = service.series(REQUESTS(client="web", outcome="ok"), start=8, end=10)
    assert frame["value"].to_list() == list(web.values)
    assert service.series("requests_total").equals(service.series(REQUESTS))
    assert len(service.select("request_started_total", 10, 10)) == 2


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_numbers_flags_and_missing_texts_are_labels(keep: Keep) -> None:
    sim = Simulation(SEED, keep=keep)
    by_attempt = Counter("ignored_total", "retry.ignored_error", by=["attempt"])
    by_flag = Counter("hits_total", "cache.hit", by=["negative"], where={"key": ["a", "b"]})
    errors = Counter("errors_total", "request.finished", by=["error"])
    service = sim.observe(by_attempt, by_flag, errors, every=1)
    for number, key in enumerate("abcab"):
        sim.telemetry.emit(events.retry.IgnoredError("payments", number % 2, "ValueError"))
        sim.telemetry.emit(events.cache.Hit("cache", key, 1.0, negative=number == 1))
        sim.telemetry.emit(events.request.Finished("web", "ok", "" if number else None, 1.0))
        sim.telemetry.emit("shop.paid", {"amount": number}, {"card": True, "code": 7})
    sim.run(until=0.5)
    assert service.series(by_attempt).rows() == [(0, "0", 3), (0, "1", 2)]
    assert service.series(by_flag).rows() == [(0, "false", 3), (0, "true", 1)]
    assert service.series(errors).rows() == [(0, None, 5)]
    if keep == "events":
        assert [each.labels for each in service.select("shop_paid_total", 0, 0)] == [
            {"card": "true", "code": "7"}
        ]
        for metric in (by_attempt, by_flag, errors):
            assert service.series(metric).equals(sim.recording.series(metric, every=1))


def test_label_values_may_appear_at_any_tick() -> None:
    sim, rng = Simulation(1), Random(1)
    metric = Counter("steps_total", "shop.step", by=["name", "zone"])
    service = sim.observe(metric, every=1)

    def work() -> Any:
        for number in range(60):
            yield sim.timeout(0.25)
            name = rng.choice((None, *range(1 + number // 10)))
            labels = {"name": None if name is None else f"n{name}", "zone": rng.choice("ab")}
            sim.telemetry.emit("shop.step", {}, labels)

    sim.process(work())
    sim.run()
    live = service.series(metric)
    assert live["name"].n_unique() == 6
    assert live.equals(sim.recording.series(metric, every=1))


def test_second_interval_is_refused() -> None:
    sim = Simulation(SEED)
    service = sim.observe(every=5)
    assert sim.observe(REQUESTS) is service
    with pytest.raises(ValueError, match="already sampled every 5 s"):
        sim.observe(every=1)
    for every in (0, -1, float("nan")):
        with pytest.raises(ValueError, match=r"every must be a positive"):
            Simulation(SEED).observe(every=every)
    with pytest.raises(ValueError, match=r"2 samples .* got 1"):
        Simulation(SEED).observe(keep_samples=1)
