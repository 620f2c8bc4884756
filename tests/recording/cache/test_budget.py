"""The cache keeps to its budget of bytes, and computes what it has dropped with equal results."""

import sys
import tracemalloc
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.recording.cache import remembered as cache
from foundation_lab.recording.cache.remembered import if_remembered, remembered
from foundation_lab.recording.cache.sizes import bytes_of
from tests.recording.mixed_models import MODELS, results_of

MB = 1_000_000


@pytest.fixture
def set_budget(monkeypatch):
    monkeypatch.setattr(cache, "_CACHE", cache._Cache())  # without the runs of other tests

    def set_to(size, per_event=0):
        monkeypatch.setattr(cache, "BUDGET", size)
        monkeypatch.setattr(cache, "BYTES_PER_EVENT", per_event)

    return set_to


def short_run():
    return lab.run("first_run", until=1)


def megabyte():
    return np.zeros(MB, np.uint8)


def kept(run, keys):
    return [key for key in keys if if_remembered(run, key) is not None]


def test_the_least_recently_used_values_of_all_runs_are_dropped(set_budget):
    first, second = short_run(), short_run()
    set_budget(3.5 * MB)
    for run, key in ((first, "a"), (first, "b"), (second, "c"), (first, "a"), (second, "d")):
        remembered(run, key, megabyte)
    assert (kept(first, "ab"), kept(second, "cd")) == (["a"], ["c", "d"])


def test_a_loop_over_tiny_values_is_bounded(set_budget):
    run = short_run()
    set_budget(MB // 10)
    for key in range(1000):
        remembered(run, key, lambda: True)
    assert 100 < len(kept(run, range(1000))) < 250


def test_the_budget_grows_with_the_largest_run(set_budget):
    large, small = lab.run("first_run", until=10), short_run()
    set_budget(MB // 10, per_event=2.5 * MB / len(large))
    remembered(large, "tiny", int)
    for key in "abc":
        remembered(small, key, megabyte)
    assert kept(small, "abc") == ["b", "c"]


def test_a_value_that_grows_is_measured_again(set_budget):
    class Lazy:
        table = cached_property(lambda _self: megabyte())

    run = short_run()
    set_budget(1.5 * MB)
    remembered(run, "older", megabyte)
    assert len(remembered(run, "lazy", Lazy).table) == MB
    assert kept(run, ["older", "lazy"]) == ["older", "lazy"]
    assert kept(run, ["older"]) == []


def test_a_value_larger_than_the_budget_is_still_returned(set_budget):
    run = short_run()
    set_budget(MB // 2)
    remembered(run, "small", int)
    assert len(remembered(run, "large", megabyte)) == MB
    assert kept(run, ["small", "large"]) == ["small"]


@pytest.mark.parametrize(
    "make",
    [
        lambda: {str(number): (float(number), [np.zeros(100)]) for number in range(5000)},
        lambda: [np.zeros(MB)] * 3,
    ],
    ids=["many objects", "one array three times"],
)
def test_a_size_is_close_to_what_was_allocated(make):
    tracemalloc.start()
    value = make()
    allocated, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert bytes_of(value) == pytest.approx(allocated, rel=0.25)


def test_a_frame_counts_with_its_columns():
    frame = pl.DataFrame({"time": np.zeros(1000), "id": [f"{n:032}" for n in range(1000)]})
    assert bytes_of((frame,)) == pytest.approx(1000 * (8 + 16 + 32), rel=0.05)


@pytest.mark.parametrize("name", MODELS)
def test_dropping_values_changes_no_result(name, set_budget):
    expected = results_of(MODELS[name]())
    set_budget(MB // 50)
    run = MODELS[name]()
    assert results_of(run) == expected
    assert run.calls.height
    assert if_remembered(run, "calls") is None


def test_threads_get_the_right_values_while_others_drop_them(set_budget):
    shared = short_run()
    set_budget(20_000)

    def work(thread):
        runs = [shared, *(shared.between(0, 0.5) for _ in range(3))]
        for key in range(1500):
            run = runs[key % len(runs)]
            assert remembered(run, key % 60, lambda key=key: [key % 60] * 50)[0] == key % 60
        return thread, shared.calls.height

    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        with ThreadPoolExecutor(4) as pool:
            found = list(pool.map(work, range(4)))
    finally:
        sys.setswitchinterval(interval)
    assert found == [(thread, short_run().calls.height) for thread in range(4)]
