"""The overview of a sweep pools the seeds of each setting."""

import numpy as np
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.toolkit import replicates
from tests.analytics.overview.models import rows_of

SEEDS = [1, 2, 3]


def shop(seed=1, slots=1, start=8):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=fl.exponential(0.05), concurrency=slots)
    fl.Workload(sim, "web", fl.poisson(10), db.request)
    fl.inject(sim, db, fl.Outage(), when=fl.Window(start=start or seed, duration=2))
    return sim


def sweep(**options):
    return lab.sweep(shop, {"slots": [1, 4]}, seeds=SEEDS, until=20, workers=0, **options)


@pytest.fixture(scope="module")
def found():
    return lab.overview(sweep(at_most={"web.p99": 0.3}), window=5)


@pytest.fixture(scope="module")
def seeds():
    runs = {seed: lab.run(shop, seed=seed, until=20, overrides={"slots": 4}) for seed in SEEDS}
    return lab.overview(runs, window=5)


def test_streams_are_those_of_percentiles(found):
    columns = ["count", "error_rate", "throughput", "p50", "p99"]
    assert found.frame["run"].to_list() == ["slots=1", "slots=4"]
    assert found.frame[columns].equals(lab.percentiles(sweep()).frame.sort("slots")[columns])


def test_counts_are_sums_and_resources_are_means(found, seeds):
    counts = ["count", "failed", "in_flight"]
    assert found.frame[counts].row(1) == seeds.frame[counts].sum().row(0)
    assert found.resources["utilisation"][1] == pytest.approx(seeds.resources["utilisation"].mean())
    assert rows_of(found, "Peaks and failures")[1]["failures"].startswith(
        f"{seeds.frame['failed'].sum()} "
    )
    requests = [int(row["requests"]) for row in rows_of(seeds, "Resources")]
    assert int(rows_of(found, "Resources")[1]["requests"]) == sum(requests)


@pytest.mark.parametrize("metric", ["arrivals", "throughput", "in_flight", "utilisation"])
def test_rates_and_levels_are_means_in_each_window(found, seeds, metric):
    means = seeds.series.filter(metric=metric).group_by("start").agg(pl.mean("value")).sort("start")
    own = found.series.filter(metric=metric, run="slots=4")
    assert own["value"].to_list() == pytest.approx(means["value"].to_list())


def test_headline_has_the_verdicts_of_the_sweep(found):
    table = sweep(at_most={"web.p99": 0.3}).objective_table()
    assert table.filter(metric="web.p99")["verdict"].to_list() == ["missed", "met"]
    assert "slots=4" in found.headline.split(". ")[0]


def test_only_faults_that_all_seeds_share_are_drawn(found):
    varying = lab.overview(sweep(overrides={"start": 0}))
    assert (len(found._runs.lanes), len(varying._runs.lanes)) == (1, 0)
    assert any("between seeds" in caution for caution in varying.cautions)


def test_very_large_sweep_has_nearly_the_same_figures(found, monkeypatch):
    monkeypatch.setattr(replicates, "MOST_ITEMS", 10)
    sketched = lab.overview(sweep(), window=5).series["value"]
    assert not sketched.equals(found.series["value"])
    assert np.allclose(sketched, found.series["value"], rtol=0.02)


def test_seeds_of_different_lengths_count_while_they_last():
    def batch(seed):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.5)
        fl.Workload(sim, "web", fl.timestamps(range(4 * seed)), db.request)
        return sim.run(until=4 * seed) or sim

    found = lab.overview(lab.sweep(batch, seeds=[1, 2], workers=0), window=4)
    assert found.series.filter(metric="throughput")["value"].to_list() == [1, 1]
    assert found.series.filter(metric="utilisation")["value"].to_list() == [0.5, 0.5]
