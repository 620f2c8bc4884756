"""Of a large import, only the period that a histogram shows is loaded."""

import numpy as np
import polars as pl
import pytest

from foundation_lab import formats, lab
from foundation_lab.investigation import survey
from foundation_lab.learning import model
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.findings import evidence
from tests.reporting.pages import read_table, render

TRACES, PER_SECOND = 12_000, 2
INCIDENT = (4_000, 4_200)


def shop(*incidents, **arguments):
    """Return traces of a shop that calls a database, which is five times as slow in incidents."""
    random = np.random.default_rng(1)
    start = np.arange(TRACES) / PER_SECOND
    is_slow = sum(((first <= start) & (start < last) for first, last in incidents), 0 * start)
    query = random.lognormal(-4, 0.3, TRACES) * (1 + 4 * is_slow)
    rows = pl.DataFrame(
        {"trace_id": [f"t{n}" for n in range(TRACES)], "start": start, "took": query}
    ).with_columns(status=200)
    calls = pl.concat(
        [
            rows.with_columns(pl.col("took") + 0.01, service=pl.lit("shop")),
            rows.with_columns(pl.col("start") + 0.005, service=pl.lit("db")),
        ]
    )
    return formats.read_calls(calls, start="start", duration="took", unit="s", **arguments)


@pytest.fixture(autouse=True)
def small_limits(monkeypatch):
    monkeypatch.setattr(survey, "LARGE", 10_000)
    monkeypatch.setattr(survey, "LOADED", 2_500)
    monkeypatch.setattr(evidence, "SAMPLED_CALLS", 2_000)
    whole = Recording.calls.fget

    def calls(recording):
        assert len(recording) <= survey.LARGE, "all calls were loaded"
        return whole(recording)

    monkeypatch.setattr(Recording, "calls", property(calls))


def test_the_incident_is_found_and_the_result_says_what_was_loaded():
    found = lab.investigate(shop(INCIDENT, (1_000, 1_100)))
    assert (found.service, found.evidence) == ("db", "strong")
    assert (found.start, found.end) == pytest.approx(INCIDENT, abs=3)
    assert found.periods["start"].to_list() == pytest.approx([4_000, 1_000], abs=30)
    assert "All 24,000 calls were searched" in repr(found)
    assert "a sample of 1 trace in 2" in repr(found)


def test_only_the_incident_that_was_loaded_is_judged():
    second = lab.investigate(shop(INCIDENT, (1_000, 1_100))).incidents.row(1, named=True)
    assert (second["service"], second["cause_confidence"]) == ("db", "low")
    assert second["requests"] == pytest.approx(200, abs=20)


def test_a_given_period_is_loaded_instead():
    found = lab.investigate(shop(INCIDENT, (1_000, 1_100)), start=1_000, end=1_100)
    assert (found.service, found.during.total) == ("db", pytest.approx(200, abs=2))


def test_a_healthy_recording_has_no_period():
    found = lab.investigate(shop())
    assert (found.status, len(found.periods)) == ("unchanged", 0)


def test_the_report_names_the_cause_and_counts_all_requests():
    page = render(shop(INCIDENT))
    assert "The cause is probably db" in page
    assert read_table(page, "totals")[0]["count"] == f"{TRACES:,}"


def test_the_report_loads_neither_times_nor_errors_of_all_inner_calls(monkeypatch):
    loaded, frame = set(), Recording.frame

    def spy(recording, event, columns=None):
        if event == "call.finished" and len(recording) > survey.LARGE:
            loaded.update(columns or ["all"])
        return frame(recording, event, columns)

    calls = pl.DataFrame({"trace_id": pl.int_range(TRACES, eager=True)}).with_columns(
        start=pl.col("trace_id") / 2, outcome=pl.lit("error"), error=pl.lit("HTTP 500")
    )
    outer = calls.with_columns(service=pl.lit("shop"), duration=0.2)
    inner = calls.with_columns(pl.col("start") + 0.05, service=pl.lit("db"), duration=0.1)
    recording = formats.read_calls(pl.concat([outer, inner]), start="start", unit="s")
    monkeypatch.setattr(Recording, "frame", spy)
    assert "HTTP 500" in render(recording)
    assert loaded == {"duration", "outcome"}


def test_a_report_whose_requests_do_not_fit_is_that_of_a_sample(monkeypatch):
    monkeypatch.setattr(evidence, "free_bytes", lambda: 4e6)
    page = render(shop(INCIDENT))
    assert "This is a sample of 1 trace in 9." in page
    count = int(read_table(page, "totals")[0]["count"].replace(",", ""))
    assert count == pytest.approx(TRACES / 9, rel=0.2)


def test_learn_takes_a_time_without_an_incident(monkeypatch):
    monkeypatch.setattr(model, "MAX_SPANS", 4_000)
    recording = shop((0, 300), (1_200, 4_800))
    start, end = survey.SeriesSurvey(recording).busiest_normal_time(4_000)
    assert start >= 4_800
    assert end - start == pytest.approx(1_000, abs=60)
    learned = lab.learn(recording)
    assert "those of the busiest time without an incident" in str(learned)
    assert lab.run(learned, until=100).frame("request.finished")["duration"].median() < 0.04
