import copy
import gc
import weakref
from concurrent.futures import Executor, Future

import numpy as np
import pytest

from foundation_lab import analytics, lab
from foundation_lab.errors import EventsNotKept, InvalidRecording, ModelFailed
from foundation_lab.experiments.harness.executors.pool import Workers
from foundation_lab.experiments.sweep.reruns import repeat
from tests.experiments.harness.models import queue, sweep_here
from tests.experiments.sweep.reruns.models import listed, shop


def test_scenario_that_kept_no_events_is_analysed_also_from_its_folder(tmp_path):
    results = sweep_here("first_run", seeds=3, until=1, out=tmp_path)
    found = lab.percentiles(results, q=0.9).frame
    sketched = results.percentile(0.9)["estimate", "low"].row(0)
    assert found.select("p90", "p90_low").row(0) == pytest.approx(sketched, rel=0.01)
    loaded = lab.load(tmp_path)
    assert lab.percentiles(loaded, q=0.9).frame.equals(found)


def test_saved_function_names_what_it_lacks_and_keeps_its_warm_up(tmp_path):
    results = sweep_here(shop, seeds=2, until=2, warm_up=1, out=tmp_path)
    with pytest.raises(InvalidRecording, match=r"lab.load\(folder, model=shop\)"):
        lab.percentiles(lab.load(tmp_path))
    loaded = lab.load(tmp_path, model=shop)
    loaded.workers = results.workers
    starts = [results.recording(row).requests["start"] for row in (0, 1)]
    assert lab.percentiles(loaded).frame["count"].sum() == sum((own >= 1).sum() for own in starts)


class Inline(Executor):
    """Makes each run at once, but from the bytes that another process would get."""

    calls, is_open = 0, True

    def submit(self, function, *arguments):
        if not self.is_open:
            raise RuntimeError("cannot schedule new futures after shutdown")
        self.calls += 1
        future = Future()
        future.set_result(function(*arguments))
        return future


def test_executor_of_the_sweep_is_used_until_it_is_closed():
    executor = Inline()
    results = lab.sweep(shop, seeds=2, until=1, executor=executor, progress=False)
    executor.calls = 0
    expected = lab.percentiles(sweep_here(shop, seeds=2, until=1)).frame
    assert lab.percentiles(results).frame.equals(expected)
    assert executor.calls >= 2
    assert copy.deepcopy(results).workers.executor is None
    executor.is_open = False
    assert results.workers.available().executor is None


@pytest.mark.trials
def test_worker_process_gives_the_same_answer():
    results = sweep_here(shop, seeds=2, until=2)
    expected = analytics.time_series(results)
    results.workers = Workers(1, has_bar=False)
    assert analytics.time_series(results).equals(expected)


def test_only_one_recording_is_alive_at_a_time():
    alive = weakref.WeakSet()

    def count(run):
        analytics.time_series(run)
        alive.add(run)
        gc.collect()
        return len(alive)

    assert repeat(sweep_here(shop, seeds=3, until=0.5), count).every == [1, 1, 1]


@pytest.mark.parametrize("returns_lists", [False, True])
def test_model_that_has_changed_is_refused_if_its_runs_were_not_kept(returns_lists, monkeypatch):
    monkeypatch.setenv("FOUNDATION_LAB_KEEP_RUNS", "off")
    work = [0.02]

    @lab.repeatable
    def model(seed):
        return [work[0], seed] if returns_lists else lab.run(shop(seed, work[0]), until=0.5)

    results = sweep_here(model, seeds=2)
    work[0] = 0.03
    with pytest.raises(InvalidRecording, match="the model has changed since"):
        lab.percentiles(results)


@pytest.mark.parametrize(
    ("model", "remedy"), [(queue, "keep='events'"), (lambda seed: seed, "Return the simulation")]
)
def test_model_without_events_names_a_remedy(model, remedy):
    with pytest.raises(EventsNotKept, match=remedy):
        lab.trends(sweep_here(model, seeds=2))


def test_failed_runs_are_stated():
    with pytest.warns(ModelFailed):
        results = listed(lambda seed, _: 1 / (seed != 2), count=20, seeds=4)
    found = lab.percentiles(results)
    assert found.frame["count"].to_list() == [60]
    assert "1 of 4 runs failed, so the results are based on the other 3" in str(found)
    with pytest.warns(ModelFailed):
        results = listed(lambda *_: 1 / 0, seeds=2)
    with pytest.raises(ValueError, match=r"no completed runs to analyse.*ZeroDivisionError"):
        lab.percentiles(results)


def test_run_that_cannot_be_analysed_is_stated_and_a_wrong_column_is_an_error():
    results = sweep_here(lambda seed: {"wait" if seed else "delay": np.arange(9) + seed}, seeds=3)
    assert "1 of 3 runs could not be analysed" in str(lab.percentiles(results, column="wait"))
    with pytest.raises(ValueError, match="Did you mean 'delay'"):
        lab.percentiles(results, column="delays")
    with pytest.raises(ValueError, match="'time' is not a column"):
        lab.trends(results)


def test_one_seed_gets_a_caution():
    assert "One seed may not be representative" in str(lab.trends(listed(seeds=1)))


def test_measure_that_is_a_table_names_the_other_way():
    with pytest.warns(ModelFailed, match="pass the sweep's results to the analysis"):
        sweep_here(shop, seeds=1, until=1, measure=analytics.time_series)
