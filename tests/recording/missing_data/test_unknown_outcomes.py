"""An unknown outcome is null, so that no reader states an error rate, while latencies count."""

import json

import pandas as pd
import polars as pl
import pytest

from foundation_lab import analytics, formats, lab, reporting

ROWS, MEDIAN = 210, 0.053


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    path = tmp_path_factory.mktemp("log") / "latencies.csv"
    rows = (f"2026-03-02T12:{n // 60:02}:{n % 60:02}Z,{50 + n % 7}\n" for n in range(ROWS))
    path.write_text("timestamp,latency_ms\n" + "".join(rows), encoding="utf-8")
    return lab.read(path)


def selected(run):
    return run.requests.select("time", "start", "duration", "outcome")


def partly_known(run):
    return selected(run).with_columns(outcome=pl.when(pl.col("time") < 150).then(pl.lit("ok")))


def as_of_0_11(run):
    return run.requests.with_columns(outcome=pl.lit("ok"), is_outcome_known=False)


def written(frame, path):
    frame.write_csv(path) if path.suffix == ".csv" else frame.write_parquet(path)
    return path


FORMS = {
    "whole": lambda run, _: run.requests,
    "selected": lambda run, _: selected(run),
    "lazy": lambda run, _: run.lazy_calls().filter(pl.col("duration") > 0),
    "pandas": lambda run, _: run.to_pandas("requests")[["start", "duration", "outcome"]],
    "csv": lambda run, folder: written(selected(run), folder / "a.csv"),
    "csv in pandas": lambda run, folder: pd.read_csv(written(selected(run), folder / "a.csv")),
    "parquet": lambda run, folder: written(run.requests, folder / "a.parquet"),
    "saved": lambda run, folder: run.save(folder / "run"),
    "old frame": lambda run, _: as_of_0_11(run),
    "old csv": lambda run, folder: written(as_of_0_11(run), folder / "a.csv"),
}


def test_no_frame_of_a_log_without_statuses_has_a_success(run):
    frames = run.requests, run.calls, run.work(), run.frame("request.finished")
    for frame in (*frames, run.between(10, 20).requests, analytics.requests(run)):
        assert frame["outcome"].null_count() == len(frame) > 0
    assert run.requests.columns == lab.run("first_run", until=1).requests.columns


@pytest.mark.parametrize("form", FORMS)
def test_error_rate_is_unknown_but_latency_counts(run, form, tmp_path):
    data = FORMS[form](run, tmp_path)
    row = lab.percentiles(data).frame.row(0, named=True)
    assert (row["count"], row.get("error_rate")) == (ROWS, None)
    assert row["p50"] == pytest.approx(MEDIAN)
    assert "error_rate" not in lab.trends(data).frame["metric"]
    assert not lab.gate(data, at_most={"error_rate": "1%"})
    assert lab.gate(data, at_most={"p99": "60ms"})
    assert not lab.gate(data, at_most={"p99": "40ms"})


def test_only_the_group_with_unknown_outcomes_lacks_an_error_rate(run):
    rows = partly_known(run).with_columns(is_old=pl.col("time") < 150)
    rates = lab.percentiles(rows, by="is_old").frame["is_old", "error_rate"]
    assert sorted(rates.rows(), key=str) == [(False, None), (True, 0)]


def test_import_keeps_the_known_outcomes(run):
    counts = lab.read(partly_known(run)).requests["outcome"].value_counts()
    assert dict(counts.rows()) == {"ok": 150, None: ROWS - 150}


@pytest.mark.parametrize("form", ["selected", "old frame"])
def test_comparison_finds_no_change_of_errors(run, form):
    failing = selected(run).with_columns(
        outcome=pl.when(pl.col("time") < 100).then(pl.lit("ok")).otherwise(pl.lit("error"))
    )
    assert not lab.compare(FORMS[form](run, None), failing).regressions
    assert lab.compare(failing.with_columns(outcome=pl.lit("ok")), failing).regressions


def test_comparison_leaves_known_failures_out_of_latency(run):
    is_slow = pl.col("time") > 50
    failing = selected(run).with_columns(
        outcome=pl.when(is_slow).then(pl.lit("timeout")).otherwise(pl.lit("ok")),
        duration=pl.when(is_slow).then(30).otherwise("duration"),
    )
    frame = lab.compare(selected(run), failing).frame
    assert frame.filter(metric="p50")["after"].item() == pytest.approx(MEDIAN)
    assert frame.filter(metric="error_rate")["before"].to_list() == [None]


def test_declared_failures_decide_every_outcome(run):
    for imported in run, lab.read(partly_known(run)):
        declared = imported.with_failures(pl.col("duration") > 0.0555)
        assert dict(declared.requests["outcome"].value_counts().rows()) == {"ok": 180, "error": 30}


def test_exports_state_no_success(run, tmp_path):
    for write in formats.write_otlp, formats.write_chrome:
        write(run, tmp_path / f"{write.__name__}.json")
        again = lab.read(tmp_path / f"{write.__name__}.json")
        assert again.requests["outcome"].null_count() == ROWS
    line = json.loads((tmp_path / "write_otlp.json").read_text(encoding="utf-8"))
    spans = line["resourceSpans"][0]["scopeSpans"][0]["spans"]
    assert {span["status"]["code"] for span in spans} == {0}
    table = next(reporting.export(run, tmp_path / "csv", "csv").rglob("*request.finished.csv"))
    assert pl.read_csv(table)["outcome"].null_count() == ROWS
