"""Wherever data is expected, the path of a saved run or a log works too."""

import shutil

import pytest

from foundation_lab import analytics, lab, testing
from foundation_lab.errors import InvalidRecording
from foundation_lab.reporting import charts
from tests.lab.inputs import QUIET, depot_run, request_log


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    root = tmp_path_factory.mktemp("data")
    depot_run().save(root / "runs" / "monday")
    (root / "logs").mkdir()
    request_log().to_csv(root / "logs" / "shop[1].csv", index=False)
    return root


@pytest.mark.parametrize(
    "function",
    [
        lab.percentiles,
        lab.histogram,
        lab.trends,
        lab.correlations,
        lab.anomalies,
        lab.breakdown,
        lab.plot,
        analytics.resource_usage,
        analytics.time_series,
        analytics.messages,
        analytics.service_map,
        charts.queue_depth,
    ],
)
def test_the_folder_of_a_run_stands_for_the_run(function, folder):
    path = folder / "runs" / "monday"
    assert str(function(path)) == str(function(lab.load(path)))


@pytest.mark.parametrize("name", ["logs/shop[1].csv", "logs", "logs/*.csv", "**/*.csv"])
def test_a_file_a_folder_or_a_pattern_is_imported(name, folder):
    frame = lab.percentiles(data=str(folder / name)).frame
    assert dict(frame["stream", "error_rate"].rows()) == {"list": 0, "pay": 0.5}


def test_paths_work_in_dicts_comparisons_and_reports(folder, tmp_path):
    logs = folder / "logs"
    assert lab.percentiles({"a": logs, "b": lab.read(logs)}).frame["count"].sum() == 160
    assert lab.compare(logs, logs).requests == (80, 80)
    assert analytics.heat_map(logs).equals(analytics.heat_map(lab.read(logs)))
    assert "12.5" in lab.report(logs, tmp_path / "logs.md").read_text("utf-8")


@pytest.mark.parametrize("name", ["endpoint", "url", "span_name"])
def test_the_route_of_a_log_never_stands_in_for_another_column(name, tmp_path):
    log = request_log().rename(columns={"service": "endpoint"}).assign(url=["/a", "/b"] * 40)
    log.to_csv(tmp_path / "log.csv", index=False)
    with pytest.raises(ValueError, match="by='route'"):
        lab.percentiles(tmp_path / "log.csv", by=name)
    frame = lab.percentiles(tmp_path / "log.csv", by="route").frame
    assert dict(frame["route", "count"].rows()) == {"list": 60, "pay": 20}


@pytest.mark.filterwarnings("ignore")
def test_a_log_without_statuses_has_no_error_rate_to_compare():
    log = request_log()
    frame = lab.compare(log, log.drop(columns="status")).frame
    assert frame.filter(stream="all requests", metric="error_rate").row(0)[2:] == (
        0.125,
        None,
        False,
    )
    assert frame.filter(metric="p50")["after"].null_count() == 0


def test_the_dataframe_of_a_log_is_compared_like_its_file(folder):
    log, path = request_log(), folder / "logs"
    assert lab.compare(log, log).frame.equals(lab.compare(path, path).frame)


def test_properties_are_judged_on_a_saved_run(folder):
    with pytest.raises(AssertionError, match=r"fault\.injected"):
        testing.judge(folder / "runs" / "monday", testing.never("fault.injected")).check()


def test_the_folder_of_a_sweep_stands_for_its_results(tmp_path):
    results = lab.sweep("first_run", seeds=2, until=2, out=tmp_path / "sweep", **QUIET)
    expected = lab.percentiles(results, window=1).frame
    assert lab.percentiles(tmp_path / "sweep", window=1).frame.equals(expected)


def test_the_tables_of_a_recording_are_never_imported_as_logs(folder, tmp_path):
    damaged = shutil.copytree(folder / "runs" / "monday", tmp_path / "damaged")
    (damaged / "manifest.json").unlink()
    for path in (damaged, folder / "runs"):
        with pytest.raises(InvalidRecording, match=r"manifest\.json"):
            lab.percentiles(path)


@pytest.mark.parametrize(
    ("name", "remedy"),
    [("notes.txt", "lab.read"), ("shop.yaml", "run it first"), ("absent", "no such")],
)
def test_other_paths_are_refused(name, remedy, tmp_path):
    for written in ("notes.txt", "shop.yaml"):
        (tmp_path / written).write_text("Buy milk.", encoding="utf-8")
    with pytest.raises(InvalidRecording, match=remedy):
        lab.plot(tmp_path / name)


@pytest.mark.parametrize(
    "text", ["name: shop\nkey: hush", '{"key": "hush"}', {"key": "hush", "seed": 1}]
)
def test_a_scenario_is_not_quoted_as_a_path(text):
    with pytest.raises((InvalidRecording, TypeError)) as refusal:
        lab.percentiles(text)
    assert "hush" not in str(refusal.value)
