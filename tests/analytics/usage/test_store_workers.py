"""The utilisation of the workers that take from a store, compared with their own stopwatch."""

import random
import re

import numpy as np
import pytest
import simpy

from foundation_lab import analytics, lab
from foundation_lab.analytics.display import about_of
from foundation_lab.recording.recording import Recording

END = 600


class Shop:
    """Parts arrive at a rack. `work` is a timeout that the stopwatch sees."""

    def __init__(self, gap=2):
        self.env, self.periods, self.draw = simpy.Environment(), [], random.Random(1)
        self.rack, self.belt = simpy.Store(self.env), simpy.Store(self.env, capacity=1)
        self.crane = simpy.Resource(self.env)
        self.env.process(self.source(self.rack, gap))

    def source(self, store, gap):
        while True:
            yield self.env.timeout(self.draw.expovariate(1 / gap))
            store.put(object())

    def work(self, mean=3):
        needed = self.draw.uniform(0.5, 1.5) * mean
        self.periods.append((self.env.now, self.env.now + needed))
        return self.env.timeout(needed)

    def busy(self, first=0, last=END):
        return np.diff(np.clip(self.periods, first, last)).sum() / (last - first)


def recorded(worker, workers=2, gap=2, others=(), **options):
    with lab.record(seed=1, **options) as runs:
        shop = Shop(gap)
        for function in [worker] * workers + list(others):
            shop.env.process(function(shop))
        shop.env.run(until=END)
    return shop, runs[0]


def utilisation(run, store="rack", **options):
    rows = analytics.resource_usage(run, **options)
    return rows.filter(rows["resource"].str.ends_with(store))["utilisation"].to_list()


def press(shop):
    while True:
        yield shop.rack.get()
        yield shop.work()


def late_starter(shop):
    yield shop.env.timeout(50)
    yield from press(shop)


def full_batches(shop):
    while True:
        for _ in range(3):
            yield shop.rack.get()
        yield shop.work()


def draining_batches(shop):
    while True:
        yield shop.rack.get()
        while shop.rack.items:
            yield shop.rack.get()
        yield shop.work()


def timed_batches(shop):
    while True:
        yield shop.rack.get()
        deadline = shop.env.timeout(2)
        for _ in range(3):
            with shop.rack.get() as get:
                if get not in (yield get | deadline):
                    break
        yield shop.work()


def patient(shop):
    while True:
        with shop.rack.get() as get:
            if get in (yield get | shop.env.timeout(1)):
                yield shop.work()


def blocked(shop):
    while True:
        part = yield shop.rack.get()
        yield shop.work(1)
        yield shop.belt.put(part)


def returning(shop):
    while True:
        yield from _carry(shop)
        yield shop.work(1)


def _carry(shop):
    part = yield shop.rack.get()
    yield shop.work(1)
    yield shop.belt.put(part)


def careless(shop):
    while True:
        part = yield shop.rack.get()
        yield shop.work(1)
        shop.belt.put(part)


def with_crane(shop):
    while True:
        yield shop.rack.get()
        with shop.crane.request() as turn:
            yield turn
            yield shop.work(1.5)


def in_steps(shop):
    def step():
        yield shop.work()

    while True:
        yield shop.rack.get()
        yield shop.env.process(step())


def packer(shop):
    while True:
        yield shop.belt.get()
        yield shop.env.timeout(2.5)


@pytest.mark.parametrize(
    "worker",
    [press, late_starter, full_batches, draining_batches, timed_batches, patient, blocked,
     returning, careless, with_crane, in_steps],
)  # fmt: skip
@pytest.mark.parametrize("workers", [1, 3])
def test_utilisation_agrees_with_the_stopwatch(worker, workers):
    shop, run = recorded(worker, workers, gap=2 if workers > 1 else 3.5, others=[packer])
    assert utilisation(run) == pytest.approx([shop.busy() / workers])
    windows = [shop.busy(start, start + 100) / workers for start in range(0, END, 100)]
    assert utilisation(run, window=100) == pytest.approx(windows)


@pytest.mark.parametrize(("workers", "gap"), [(20, 100), (1, 0.5)])
def test_idle_and_overloaded_workers(workers, gap):
    shop, run = recorded(press, workers, gap)
    assert utilisation(run) == pytest.approx([shop.busy() / workers])


def test_warm_up_period_and_saved_recording(tmp_path):
    shop, run = recorded(press, warm_up=200)
    run.save(tmp_path / "run")
    for each in (run, Recording.load(tmp_path / "run")):
        assert utilisation(each) == pytest.approx([shop.busy(200) / 2])
    assert utilisation(run.between(300, 400)) == pytest.approx([shop.busy(300, 400) / 2])


def test_worker_counts_only_while_its_process_exists():
    def hire(shop):
        yield shop.env.timeout(END / 2)
        shop.env.process(press(shop))

    shop, run = recorded(press, 1, others=[hire])
    assert utilisation(run) == pytest.approx([shop.busy() / 1.5])


def test_worker_of_two_queues_has_one_utilisation():
    def assembler(shop):
        shop.env.process(shop.source(shop.belt, 2))
        while True:
            yield shop.rack.get() & shop.belt.get()
            yield shop.work(1)

    shop, run = recorded(assembler, 1)
    assert utilisation(run) + utilisation(run, "belt") == pytest.approx([shop.busy()] * 2)


def test_worker_that_ends_with_its_list_of_jobs_was_always_busy():
    def clerk(shop):
        for _ in range(30):
            shop.rack.put(object())
        while shop.rack.items:
            yield shop.rack.get()
            yield shop.work()

    assert utilisation(recorded(clerk, 1, gap=1e9)[1]) == [1]


def poller(shop):
    while True:
        if shop.rack.items:
            yield shop.rack.get()
            yield shop.work()
        else:
            yield shop.env.timeout(1)


def popper(shop):
    while True:
        yield shop.env.timeout(1)
        while len(shop.rack.items):
            shop.rack.items.pop(0)
            yield shop.work()


def napper(shop):
    while True:
        with shop.rack.get() as get:
            has_part = get in (yield get | shop.env.timeout(0.5))
        yield shop.work() if has_part else shop.env.timeout(2)


def collector(shop):
    while True:
        yield shop.env.timeout(20)
        while shop.rack.items:
            yield shop.rack.get()


def early_collector(shop):
    while True:
        shop.rack.put(object())
        while shop.rack.items:
            yield shop.rack.get()
        yield shop.env.timeout(20)


def dispatcher(shop):
    def job():
        yield shop.work()

    while True:
        yield shop.rack.get()
        shop.env.process(job())


def prefetcher(shop):
    get = shop.rack.get()
    while True:
        yield get
        get = shop.rack.get()
        yield shop.work()


def gated(shop):
    while True:
        yield shop.rack.get()
        yield shop.work(1)
        gate = shop.env.event()
        shop.env.timeout(1).callbacks.append(lambda _, gate=gate: gate.succeed())
        yield gate


@pytest.mark.parametrize(
    "worker", [poller, popper, napper, collector, early_collector, dispatcher, prefetcher, gated]
)
def test_utilisation_is_null_if_idle_time_may_look_like_work(worker):
    _, run = recorded(worker)
    assert utilisation(run) == [None]
    assert set(utilisation(run, window=100)) == {None}


def test_text_names_the_workers_and_the_frame_names_the_store():
    _, run = recorded(blocked, others=[packer])
    usage = analytics.resource_usage(run)
    assert usage.filter(is_bottleneck=True)["resource"].item().endswith("belt")
    for text in (about_of(usage).caption, run._repr_html_()):
        assert re.search(r"bottleneck is the worker that takes from \S*belt \(packer", text)


def presses(seed, log=None):
    def press():
        while True:
            yield shop.rack.get()
            yield shop.work()

    shop = Shop()
    for _ in range(2):
        shop.env.process(press())
    if log is not None:
        log(shop)
    return shop.env


def test_a_sweep_has_the_utilisation_only_on_request():
    shops = []
    presses(1, shops.append).run(until=END)
    results = lab.sweep(presses, [{}], seeds=1, until=END, workers=0)
    (name,) = {each.rpartition(".")[0] for each in results.summary()["metric"] if "rack" in each}
    assert f"{name}.utilisation" not in results.frame.columns
    estimate = results.summary(f"{name}.utilisation")["estimate"].item()
    assert estimate == pytest.approx(shops[0].busy() / 2)


def test_the_breakdown_names_a_queue_by_its_workers():
    assert "`press`" in lab.breakdown(lab.run(presses, until=END)).headline
