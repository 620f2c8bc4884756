"""Every input becomes a study whose metrics are those of its runs."""

import gc
import weakref

import numpy as np
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import lab
from foundation_lab.analytics.analyses.anomalies.analysis import examine
from foundation_lab.analytics.toolkit import replicates
from foundation_lab.analytics.toolkit.dispatch import study_of
from foundation_lab.analytics.toolkit.query import Query
from foundation_lab.analytics.toolkit.source import Source
from foundation_lab.analytics.toolkit.windows import Windows
from foundation_lab.stream_metrics.measure import measure

SEEDS = [7, 3]


@pytest.fixture(scope="module")
def runs():
    return {seed: lab.run("first_run", seed=seed, until=10) for seed in SEEDS}


def sweep():
    return lab.sweep("first_run", seeds=SEEDS, until=10, workers=0)


def test_period_has_the_successes_that_ended_in_it(runs):
    study, _ = study_of("percentiles", runs[3], Query(start=4, end=6))
    rows = runs[3].requests.filter(outcome="ok")
    figures = measure(study).rows[0]
    assert figures.throughput == rows["time"].is_between(4, 6).sum() / 2
    assert figures.count == runs[3].requests["start"].is_between(4, 6).sum()


def test_sweep_pools_the_exact_latencies_of_its_seeds(runs):
    study, survey = study_of("percentiles", sweep(), Query())
    latencies = np.concatenate([run.requests["duration"] for run in runs.values()])
    assert [(run.setting, run.seed) for run in study.runs] == [
        (survey.variants[0], seed) for seed in SEEDS
    ]
    assert measure(study)["p99"].item() == pytest.approx(np.quantile(latencies, 0.99))


def test_large_sweep_keeps_exact_counts_and_sketched_latencies(monkeypatch):
    query, periods = Query(start=1, windows=Windows(4, 4)), [(1, 5), (9, 13), (13, 17), (0, 99)]
    exact, _ = study_of("percentiles", sweep(), query)
    monkeypatch.setattr(replicates, "MOST_ITEMS", 10)
    small, _ = study_of("percentiles", sweep(), query)
    assert all(run.tallied for run in small.runs)
    assert not any(run.tallied for run in exact.runs)
    expected, found = (measure(study, periods=periods) for study in (exact, small))
    for name in ("count", "throughput", "mean", "max"):
        assert found[name] == pytest.approx(expected[name], nan_ok=True)
    assert found["p50"] == pytest.approx(expected["p50"], rel=0.01, nan_ok=True)


@pytest.mark.parametrize("options", [{}, {"window": 4, "start": 1}])
def test_percentiles_of_a_large_sweep_are_close_to_the_exact_ones(monkeypatch, options):
    exact = lab.percentiles(sweep(), **options).frame
    monkeypatch.setattr(replicates, "MOST_ITEMS", 10)
    assert_frame_equal(lab.percentiles(sweep(), **options).frame, exact, rel_tol=0.02)
    assert lab.histogram(sweep()).frame["count"].sum() == lab.percentiles(sweep()).frame["count"][0]


def test_sweep_keeps_the_work_of_only_its_latest_query():
    results = sweep()
    first = weakref.ref(study_of("percentiles", results, Query())[1].variants[0].replicates[0])
    assert first() is not None
    study_of("percentiles", results, Query(start=1))
    gc.collect()
    assert first() is None


def test_runs_of_different_lengths_keep_their_own_windows(runs):
    frame = lab.percentiles({"long": runs[3], "late": runs[3].between(3, 8)}, window=4).frame
    assert frame.filter(run="long")["end"].to_list() == [4, 8, 10]
    assert frame.filter(run="late")["end"].to_list() == [7, 8]


def test_throughput_does_not_depend_on_the_column():
    starts = np.arange(21.0)
    columns = {"start": starts, "time": starts + 0.5, "duration": 0.5, "wait": 30.0}
    rows = pl.DataFrame(columns).with_columns(outcome=pl.lit("ok"))
    found = lab.percentiles(rows, column="wait", end=10).frame
    assert found.select("throughput", "p50").row(0) == (1, 30)


def test_search_plots_the_throughput_of_work_from_before_its_period():
    starts = np.arange(0, 100, 0.1)
    rows = pl.DataFrame({"start": starts, "time": starts + 20, "duration": 20.0, "outcome": "ok"})
    (found,) = examine(Source.of(rows, Query(start=30, end=70))).subjects.values()
    assert found.timeline.metrics["throughput"] == pytest.approx(10, rel=0.1)
