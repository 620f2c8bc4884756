"""Every result of `lab` has the same members, and its frame holds the displayed numbers."""

import inspect
import re

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.alerting import AlertRule
from foundation_lab.documents.result import Result
from tests.experiments.explain.models import charged_twice
from tests.experiments.fault_sweep.models import till
from tests.lab.inputs import QUIET, depot_run, depot_sweep

SHORT = {"until": 3, **QUIET}
RESULTS = {
    "Analysis": lambda: lab.percentiles(depot_run()),
    "AlertHistory": lambda: lab.backtest(depot_run(), [AlertRule("Always", "vector(1)")]),
    "Changes": lambda: lab.compare(depot_run(), depot_run(1)),
    "Impact": lambda: lab.impact(depot_run()),
    "Overview": lambda: lab.overview(depot_run()),
    "Results": depot_sweep,
    "Best": lambda: depot_sweep().best("p99"),
    "Verdicts": lambda: lab.gate("first_run", seeds=2, at_most={"p99": 2}, **SHORT),
    "FaultSweep": lambda: lab.fault_sweep("first_run", seeds=1, durations=[1], **SHORT),
    "FaultSchedules": lambda: lab.fault_sweep(
        till, until=12, schedules=20, overrides={"bug": True}, workers=0
    ),
    "Explanation": lambda: lab.explain(charged_twice()),
    "Found": lambda: lab.find(
        "first_run", "services.db.concurrency", [4], "p99", at_most=9, max_runs=40, **SHORT
    ),
}

# Do not add a new result here. Derive it from `Result`, and add it to `RESULTS`.
DATA = {"Aggregates", "Any", "DataFrame", "Figure", "Path", "Recording", "Simulation"}
DATA |= {"Iterator", "Recipients", "Runs"}
OF_REPLAYS = {"Replayed", "Reproduction"}
OF_ADD_ONS = {"Checked", "Collected", "Investigation", "Model"}


def test_every_type_that_lab_exports_or_returns_is_tested_here():
    types = set()
    for name in lab.__all__:
        value = getattr(lab, name)
        returned = name if inspect.isclass(value) else inspect.signature(value).return_annotation
        types.update(re.findall(r"\b[A-Z]\w+", str(returned)))
    assert types - DATA - OF_REPLAYS - OF_ADD_ONS == set(RESULTS)


@pytest.mark.parametrize("name", RESULTS)
def test_a_result_has_all_members(name, tmp_path):
    result = RESULTS[name]()
    assert type(result).__name__ == name
    assert isinstance(result, Result)
    assert result.headline in str(result)
    assert isinstance(result.cautions, list | tuple)
    assert len(result.frame)
    assert result.to_pandas().equals(result.frame.to_pandas())
    figure = result.plot(title="Depot")
    assert figure.data
    assert figure.layout.title.text == "Depot"
    assert figure.to_json() == lab.plot(result, title="Depot").to_json()
    assert "Depot" in result.report(tmp_path / "result.md", title="Depot").read_text("utf-8")


@pytest.mark.parametrize("name", ["Verdicts", "Found"])
def test_a_program_can_keep_its_own_frame_on_a_result(name):
    result, own = RESULTS[name](), pl.DataFrame({"build": [7]})
    result.frame = own
    assert result.frame is own


def test_a_run_has_a_summary_a_plot_and_a_report(tmp_path):
    run = depot_run()
    assert run.summary().equals(lab.percentiles(run).frame)
    assert run.plot("web", title="Web").to_json() == lab.plot(run, "web", title="Web").to_json()
    assert "Monday" in run.report(tmp_path / "run.md", title="Monday").read_text("utf-8")


def test_the_frame_of_a_comparison_has_the_metrics_of_both_runs():
    runs = {"before": depot_run(), "after": depot_run(1)}
    frame = lab.compare(runs).frame
    assert frame.equals(lab.compare(*runs.values()).frame)
    assert frame.columns == ["stream", "metric", "before", "after", "significant"]
    for side, run in runs.items():
        expected = lab.percentiles(run, stream="web", window=60).frame.row(0, named=True)
        found = dict(frame.filter(stream="web")["metric", side].rows())
        assert list(found) == ["error_rate", "p50", "mean", "p99", "throughput"]
        assert found == pytest.approx({metric: expected[metric] for metric in found})
    assert frame.filter(stream="web", metric="p50")["significant"].item()
    assert not frame.filter(stream="majority_vote")["significant"].any()


def test_a_period_that_changed_has_its_own_rows():
    blip = {"kind": "outage", "service": "db", "start": 100, "duration": 1}
    run = lab.run("library_outage", overrides={"faults": [blip]})
    frame = lab.compare(lab.replay(run, overrides={"faults": []}), run).frame
    assert frame["stream", "metric"].is_unique().all()
    medians = frame.filter(pl.col("stream").str.starts_with("readers"), metric="p50")
    overall, during = medians["after"]
    assert during > 3 * overall


def test_the_comparison_of_a_sweep_begins_with_the_setting():
    assert set(lab.compare(depot_sweep()).frame.to_series()) == {"slots=1"}


def test_the_comparison_of_dataframes_has_its_findings_and_totals():
    before = pl.DataFrame({"shop": ["a", "b"] * 100, "duration": [1.0, 2.0] * 100, "outcome": "ok"})
    assert lab.compare(before, before.with_columns(pl.col("duration") * 2)).frame.rows() == [
        ("all requests", "p50", 1.5, 3, True),
        ("all requests", "error_rate", 0, 0, False),
    ]
    after = before.with_columns(duration=pl.Series([1.0, 6.0] * 100))
    assert lab.compare(before, after).frame.row(0) == ("shop = b", "p50", 2, 6, True)
    assert lab.compare(before, after, measures="errors").frame["metric"].to_list() == ["error_rate"]
    assert lab.compare(before, after, by=[]).columns == ()
    with pytest.raises(ValueError, match="confidence"):
        lab.compare(before, after, confidence=2)


def test_a_comparison_needs_at_least_two_runs():
    with pytest.raises(ValueError, match="got 1"):
        lab.compare({"a": depot_run()})


def fragile(seed):
    return {"cost": 12 / (3 - seed)}


@pytest.mark.filterwarnings("ignore")
def test_a_run_that_crashed_is_a_miss_in_the_frame_of_a_gate():
    frame = lab.gate(fragile, seeds=[1, 2, 3], at_most={"cost": 7}, **QUIET).frame
    assert frame.columns == ["objective", "seed", "value", "met"]
    assert frame.drop("objective").rows() == [(1, 6, True), (2, 12, False), (3, None, False)]
    frame = lab.gate(fragile, seeds=[3], at_most={"cost": 7}, **QUIET).frame
    assert frame.rows() == [(None, 3, None, False)]


def test_plotting_a_figure_is_refused_by_its_type():
    figure = lab.plot(lab.run("first_run", until=1))
    with pytest.raises(TypeError, match="of type Figure"):
        lab.plot(figure)
