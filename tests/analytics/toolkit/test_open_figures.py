"""A figure that unknown outcomes leave open is shown as bounds, and is null in its column."""

import pickle

import numpy as np
import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.analytics.analyses.trends import history
from foundation_lab.analytics.analyses.trends.analysis import examine
from foundation_lab.analytics.analyses.trends.templates import WINDOWS
from foundation_lab.analytics.toolkit.dispatch import survey_of
from foundation_lab.analytics.toolkit.query import Query

pytestmark = pytest.mark.filterwarnings("ignore:Some figures only have bounds")


def shop(seed=1, hangs_at=40):
    """`web` hangs for good, while `app` stays healthy and is slower."""
    sim = fl.Simulation(seed)

    def call():
        yield sim.timeout(0.1) if sim.now < hangs_at else sim.event()

    fl.Workload(sim, "web", fl.constant_rate(5), call)
    fl.Workload(sim, "app", fl.constant_rate(5), lambda: sim.sleep(0.15))
    return sim


@pytest.fixture(scope="module")
def run():
    return lab.run(shop(), until=60)  # without the model function, its work cannot be followed


def test_percentiles_lead_with_an_open_tail_and_show_its_bounds(run):
    found = lab.percentiles(run)
    web, app = found.frame.to_dicts()
    assert (web["stream"], web["error_rate"], web["error_rate_at_least"]) == ("web", None, 0)
    assert web["error_rate_at_most"] == pytest.approx(1 / 3, abs=0.01)
    assert (app["error_rate"], app["error_rate_at_most"]) == (0, None)
    assert (web["p99"], web["p99_at_least"], web["p99_at_most"]) == (None, 0.1, None)
    assert "at least 100 ms" in str(found)
    assert "highest" not in found.headline
    assert web["p50"] == pytest.approx(0.1)
    assert "p50_at_least" not in found.frame.columns


def test_certain_figures_have_no_further_columns(run):
    assert lab.percentiles(run, end=30).frame.columns[-1] == "p99"
    assert lab.overview(run, end=30).series.columns[-1] == "value"


def test_only_the_windows_with_open_work_have_bounds(run):
    windows = lab.percentiles(run, stream="web", window=20).frame
    assert windows["error_rate"].to_list() == [0, 0, None]
    assert windows["error_rate_at_most"].to_list() == [None, None, 1]
    series = lab.overview(run, window=20).series.filter(name="web", metric="error_rate")
    assert series["value", "value_at_most"].rows() == [(0, None), (0, None), (None, 1)]


@pytest.mark.parametrize("search", [lab.trends, lab.anomalies])
def test_searches_find_a_hang_and_give_its_bounds(run, search):
    found = search(run, stream="web")
    row = found.frame.filter(metric="error_rate").row(0, named=True)
    assert (row["outcome"], row["start"]) == ("found", pytest.approx(40, abs=2))
    assert (row["value"], row["value_at_least"]) == (None, 0)
    assert row["value_at_most"] > 0.9


@pytest.mark.parametrize("analysis", [lab.percentiles, lab.overview, lab.trends, lab.anomalies])
def test_bounds_survive_a_pickle_a_plot_and_a_workbook(run, analysis, tmp_path):
    found = analysis(run)
    assert str(pickle.loads(pickle.dumps(found))) == str(found)
    assert found.plot().data
    assert lab.report(run, tmp_path / "report.xlsx", sections=[found]).exists()


def test_plot_of_percentiles_draws_the_lower_bound(run):
    (tail,) = (trace for trace in lab.percentiles(run).plot().data if trace.name == "p99")
    assert np.sort(tail.x) == pytest.approx([100, 150])


def test_lines_over_time_stop_where_outcomes_are_unknown(run):
    curves = lab.percentiles(run, stream="web", window=20)._plot.curves
    (errors,) = (curve for curve in curves if curve.metric == "error_rate")
    assert np.isnan(errors.values).tolist() == [False, False, True]
    figure = lab.overview(run, stream="web", window=20).plot()
    (tail,) = figure.select_traces({"name": "web"}, row=2)  # below the error rate
    assert np.array(tail.x)[~np.isnan(np.array(tail.y, dtype=float))].max() == 40


def test_sweep_has_bounds_instead_of_a_confidence_interval():
    def swamped(seed):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=fl.exponential(8), error_rate=0.1)
        fl.Workload(sim, "web", fl.poisson(10), db.request)
        return sim

    results = lab.sweep(swamped, seeds=3, until=40, workers=0)
    row = lab.percentiles(results).frame.row(0, named=True)
    assert (row["p99"], row["p99_low"]) == (None, None)
    assert row["p99_at_least"] > 80
    assert lab.overview(results).frame["p99_at_least"].item() == row["p99_at_least"]
    seeds = [run[label] for run in trend_summaries(results) for label in run]
    low, high = history.pooled(seeds, "error_rate", (0, WINDOWS)).bounds
    assert (low, high) == pytest.approx((row["error_rate_at_least"], row["error_rate_at_most"]))


def trend_summaries(results):
    return survey_of("trends", results, Query(), examine).variants[0].replicates
