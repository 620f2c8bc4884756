"""Utilisation and the verdicts on unfinished work follow a consumer's changing capacity."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest

from foundation_lab import Autoscaler, Consumer, Queue, Simulation, analytics, lab
from foundation_lab.analytics.utilisation.totals import rows_of_totals
from foundation_lab.recording.work.kinds import work_named


def resized(seed: int = 1, changes: Any = (), messages: int = 4) -> Simulation:
    """Return a consumer that starts at zero, and messages of 10 s each."""
    sim = Simulation(seed=seed)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, lambda _: sim.sleep(10), concurrency=0)
    for number in range(messages):
        queue.offer(number)
    for time, change in changes:
        is_size = isinstance(change, int)
        sim.call_at(
            time, partial(consumer.resize, change) if is_size else getattr(consumer, change)
        )
    return sim


@pytest.mark.parametrize(
    ("changes", "utilisation", "capacity"),
    [
        ([], None, 0),
        ([(10, 2), (50, 0)], 40 / 80, 0),
        ([(10, 2), (50, 0), (90, 1)], 40 / 90, 1),
        ([(10, 4), (15, 0)], 1, 0),  # the slots last until their handlers end
        ([(10, 4), (15, 1)], 40 / 120, 1),
        ([(10, 2), (40, "kill"), (60, "restart"), (70, 0)], 40 / 120, 0),
        ([(10, 2), (40, "kill"), (50, 0), (60, "restart"), (90, 1)], 40 / 90, 1),
        ([(10, 2), (40, 0), (50, "kill"), (60, "restart"), (90, 1)], 40 / 70, 1),
    ],
)
def test_utilisation_counts_the_slots_that_existed(
    changes: Any, utilisation: float | None, capacity: int
) -> None:
    sim = resized(changes=changes)
    sim.run(until=100)
    from_events = analytics.resource_usage(sim.recording).row(0, named=True)
    for row in (from_events, *rows_of_totals(sim.recording)):
        assert row["utilisation"] == pytest.approx(utilisation)
        assert str(row["capacity"]) == str(float(capacity))


def test_windows_without_slots_have_no_utilisation() -> None:
    run = lab.run(resized, until=80, overrides={"changes": [(20, 1), (40, 4), (60, 0)]})
    assert analytics.resource_usage(run, window=20)["utilisation"].to_list() == [
        None,
        1,
        0.25,
        None,
    ]
    assert lab.overview(run).resources["utilisation"].to_list() == [0.4]


def test_consumers_at_zero_are_the_bottleneck_of_waiting_messages() -> None:
    run = lab.run(resized, until=100, overrides={"changes": [(80, 8)]})
    assert analytics.resource_usage(run)["is_bottleneck"].to_list() == [True]


def twice_busy(seed: int = 1, idle: str = "scaled") -> Simulation:
    """Return quick work, and from 91 s on some that waits until 140 s or for ever."""
    sim = Simulation(seed=seed)
    queue = Queue(sim, "jobs")
    consumer = Consumer(sim, "worker", queue, lambda _: sim.sleep(0.1))
    if idle == "scaled":
        Autoscaler(sim, "keda", consumer, target=5, minimum=0, cooldown=30, start_time=20)
    elif idle == "abandoned":
        sim.call_at(60, partial(consumer.resize, 0))
    else:
        sim.call_at(10.5, partial(consumer.resize, 0))  # too early to explain the later wait
        sim.call_at(10.6, partial(consumer.resize, 1))
        sim.call_at(60, queue.pause)
        sim.call_at(140, queue.resume)
    for time in (*range(30), *range(91, 111)):
        sim.call_at(time, partial(queue.offer, time))
    return sim


@pytest.mark.parametrize("until", [119, 139, 140.05])
@pytest.mark.parametrize(
    ("idle", "standstill", "stuck"), [("scaled", None, 0), ("abandoned", 91, 20), ("paused", 91, 0)]
)
def test_wait_for_a_scale_up_at_the_end_is_no_stall(until, idle, standstill, stuck):
    run = lab.run(twice_busy, until=until, overrides={"idle": idle})
    assert work_named(run, "messages").standstill == standstill
    assert lab.overview(run).frame.filter(stream="jobs")["failed"].to_list() == [stuck]


@pytest.mark.parametrize("prefetch", [None, 4, 10])
def test_messages_that_a_resize_returns_count_once_with_their_whole_wait(prefetch):
    def burst(seed=1):
        sim = Simulation(seed)
        jobs = Queue(sim, "jobs", visibility_timeout=None)

        def handle(_):
            sim.telemetry.emit("job.began")
            yield 1

        worker = Consumer(sim, "worker", jobs, handle, concurrency=2, prefetch=prefetch)
        for number in range(10):
            jobs.offer(number)
        sim.call_at(1.5, lambda: worker.resize(1))
        return sim

    run = lab.run(burst, until=20)
    truth = run.frame("job.began")["time"].mean()
    assert analytics.resource_usage(run)["requests", "mean_wait"].row(0) == pytest.approx(
        (10, truth)
    )
    (totals,) = rows_of_totals(run)
    assert (totals["requests"], totals["mean_wait"]) == pytest.approx((10, truth))
