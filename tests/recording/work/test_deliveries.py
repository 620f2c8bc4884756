"""A message's wait ends when its handler starts, wherever it is shown."""

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.waterfalls.queued import message_legs
from foundation_lab.reporting import summarise


def laundry(seed=1, prefetch=6, concurrency=1, log=None, keep="events"):
    """Shirts are prefetched, and socks are not. `log` gets when each shirt arrived and began."""
    sim = fl.Simulation(seed, keep=keep)
    shirts, socks = (fl.Queue(sim, name, visibility_timeout=None) for name in ("shirts", "socks"))

    def iron(message):
        if log is not None:
            log.append((message.published_at, sim.now))
        yield sim.stream("iron").uniform(1, 3) * concurrency

    fl.Consumer(sim, "ironer", shirts, iron, prefetch=prefetch, concurrency=concurrency)
    fl.Consumer(sim, "folder", socks, lambda _: sim.sleep(1))
    fl.Workload(sim, "hotel", fl.poisson(0.55), lambda: shirts.publish("shirt"))
    fl.Workload(sim, "gym", fl.poisson(0.5), lambda: socks.publish("sock"))
    return sim


@pytest.fixture(scope="module", params=[1, 3])
def logged(request):
    log = []
    run = lab.run(laundry(log=log, concurrency=request.param), until=300)
    published, began = np.array(log).T
    return run, published, began - published


def observed(run, name, **period):
    return summarise(run.with_objectives(at_most={name: 0.5}, **period)).objectives[0].observed


def test_all_tables_have_the_waits_that_the_handler_saw(logged):
    run, _, waits = logged
    expected = pytest.approx((waits.mean(), np.quantile(waits, 0.95), waits.max()))
    usage = analytics.resource_usage(run).filter(resource="shirts")
    assert usage["mean_wait", "p95_wait", "max_wait"].row(0) == expected
    assert run.queues.filter(queue="shirts")["wait_mean", "wait_p95", "wait_max"].row(0) == expected
    done = run.work("messages").filter(service="shirts").sort("start")["wait"].to_list()
    assert done[:100] == pytest.approx(waits[:100])
    series = lab.percentiles(run, series="queue.delivered.wait", by="service_id").frame
    series = series.filter(series["series"].str.contains("shirts"))
    assert series["p50"][-1] == pytest.approx(np.median(waits))


def test_a_period_has_the_waits_of_its_own_messages(logged):
    run, published, waits = logged
    own = waits[(published >= 100) & (published < 150)]
    part = lab.percentiles(run.between(100, 150), stream="shirts", column="wait")
    assert part.frame["p50"].item() == pytest.approx(np.median(own))
    share = observed(run, "shirts.started_within_10s", start=100, until=150)
    assert share == pytest.approx(np.mean(own <= 10))


@pytest.mark.parametrize("concurrency", [1, 3])
def test_prefetching_changes_no_figure_of_a_single_consumer(concurrency):
    runs = [lab.run(laundry(1, prefetch, concurrency), until=300) for prefetch in (None, 50)]
    for options in {}, {"start": 100, "end": 200}, {"window": 60}:
        plain, prefetched = (analytics.resource_usage(run, **options) for run in runs)
        for column in plain.columns:
            if column != "mean_hold" or not options:
                assert prefetched[column].to_list() == pytest.approx(plain[column].to_list()), (
                    column
                )


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_a_sweep_has_the_same_mean_wait(keep):
    name = "shirts.mean_wait"
    results = lab.sweep(
        laundry,
        {"prefetch": [1, 50], "keep": [keep]},
        seeds=[1],
        until=300,
        metrics=name,
        workers=0,
    )
    plain, prefetched = results.frame[name]
    assert prefetched == pytest.approx(plain)


def burst(*, until=30, crash=None, shrink=None):
    """Three parcels arrive together at 1 s, and each takes 4 s."""
    sim = fl.Simulation(1)
    parcels = fl.Queue(sim, "parcels")
    packer = fl.Consumer(sim, "packer", parcels, lambda _: sim.sleep(4), prefetch=3)
    sim.call_at(1, lambda: [parcels.offer(number) for number in range(3)])
    if crash is not None:
        fl.inject(sim, packer, fl.Crash(), when=fl.Window(start=crash, duration=2))
    if shrink is not None:
        sim.call_at(shrink, lambda: packer.resize(0))
        sim.call_at(7, lambda: packer.resize(1))
    sim.run(until=until)
    return sim.recording


@pytest.mark.parametrize(
    ("arguments", "of_handlers", "of_messages"),
    [
        ({}, [0, 4, 8], [0, 4, 8]),
        ({"until": 7}, [0, 4], [0]),
        ({"crash": 3}, [0, 2, 8, 12], [2, 8, 12]),
        ({"shrink": 3}, [0, 6, 10], [0, 6, 10]),
    ],
)
def test_a_message_that_reaches_no_handler_goes_on_waiting(arguments, of_handlers, of_messages):
    run = burst(**arguments)
    assert run.work("messages")["wait"].to_list() == of_messages
    expected = pytest.approx((np.mean(of_handlers), max(of_handlers)))
    assert run.queues["wait_mean", "wait_max"].row(0) == expected
    assert analytics.resource_usage(run)["mean_wait", "max_wait"].row(0) == expected


def test_a_wait_in_one_buffer_is_not_charged_to_another_consumer():
    sim = fl.Simulation(1)
    parcels = fl.Queue(sim, "parcels")
    fl.Consumer(sim, "slow", parcels, lambda _: sim.sleep(9), prefetch=2)
    fl.Consumer(sim, "fast", parcels, lambda _: sim.sleep(1), concurrency=2)
    sim.call_at(1, lambda: [parcels.offer(number) for number in range(4)])
    sim.run(until=5)
    assert sim.recording.work("messages")["consumer", "wait"].rows() == [("fast", 0)] * 2


def test_a_journey_shows_the_time_in_a_buffer_as_waiting():
    run = burst()
    origin = run.work("journeys")["origin"][-1]
    legs = [(leg.start, leg.end) for leg in message_legs(run, [origin])[0][origin]]
    assert legs[-2:] == [(1, 9), (9, 13)]


def test_a_message_that_is_still_in_a_buffer_can_miss_a_limit():
    run = burst(until=7)
    assert observed(run, "parcels.started_within_5s") == pytest.approx(2 / 3)
    assert not summarise(run.with_objectives(at_most={"parcels.max_wait": 5})).objectives[0].met


def test_a_saved_period_does_not_pass_off_the_time_in_the_queue_as_the_wait(tmp_path):
    burst().between(0, 20).save(tmp_path / "part")
    part = lab.read(tmp_path / "part")
    assert part.work("messages")["wait"].to_list() == [None] * 3
    assert part.queues["wait_mean"].to_list() == [None]
