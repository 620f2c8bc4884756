"""A caption names what an engineer would point at, and a remedy that it gives works."""

import polars as pl
import pytest

from foundation_lab import analytics, formats, lab
from tests.analytics import kinds
from tests.captions import caption_of


def caption(result):
    return caption_of(result)


@pytest.mark.parametrize("analysis", [analytics.heat_map, analytics.steady_state])
def test_the_remedy_for_imported_metrics_works(analysis):
    samples = kinds.metrics().frame("metric.sample")
    result = analysis(samples, by=["metric", "labels"])
    assert set(result["metric"]) == {"cpu", "queue"}


def test_imported_metrics_are_correlated_with_each_other():
    table = pl.DataFrame({"time": range(60)}).with_columns(cpu=pl.col("time") ** 2 % 17)
    recording = formats.read_series(table.with_columns(idle=100 - pl.col("cpu")))
    pairs = lab.correlations(recording.frame("metric.sample")).frame
    assert pairs.select("series", "related", "r").rows() == [("cpu", "idle", pytest.approx(-1))]


def test_a_missing_route_leads_to_the_frame_that_has_it():
    with pytest.raises(ValueError, match=r"recording.with_attributes\(\)"):
        analytics.steady_state(kinds.access_log(), by="route")
    assert len(analytics.steady_state(kinds.access_log().with_attributes(), by="route")) == 1


def test_messages_are_counted_as_lost_or_late_as_in_the_report():
    lost, late = kinds.agents().sessions.select("lost", "late").sum().row(0)
    assert f"{lost} lost, {late} late" in caption(analytics.messages(kinds.agents()))


def test_an_investigation_without_requests_names_the_sessions():
    assert "give recording.work()" in str(lab.investigate(kinds.agents()))


def test_causes_of_a_row_name_the_column_to_give():
    recording = kinds.agents()
    with pytest.raises(TypeError, match="session_id"):
        analytics.causes(recording, recording.sessions.head(1))


def test_a_rise_of_failures_that_may_be_chance_is_not_hidden_by_another_finding():
    number = pl.int_range(600, eager=True)
    outage = number.is_between(200, 259)

    def side(duration, failed):
        outcome = pl.when(failed).then(pl.lit("error")).otherwise(pl.lit("ok"))
        return pl.select(time=number, duration=duration + number % 7 / 1000, outcome=outcome)

    changes = lab.compare(side(0.1, outage), side(0.3, outage | (number % 6 == 0)))
    assert [each.measure for each in changes.findings] == ["latency"]
    assert "error rate rose from 10 % to 25 %" in repr(changes).splitlines()[2]
