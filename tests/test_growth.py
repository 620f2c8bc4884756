"""No step is quadratic in the spans of one trace, or in the services. Work is counted in calls."""

import cProfile

import polars as pl
import pytest

from foundation_lab import analytics, lab
from foundation_lab.analytics.calls.recordings import as_recording
from foundation_lab.analytics.relations import correlation_matrix
from foundation_lab.reporting import views
from foundation_lab.reporting.of_recordings.waterfall import waterfall
from foundation_lab.reporting.report import render

NUMBER = pl.int_range(pl.len())


def spans(count, **columns):
    """Return the calls of one trace, in which number 0 contains all others, one after another."""
    usual = {
        "sequence": NUMBER,
        "parent": pl.when(NUMBER > 0).then(pl.lit(0, pl.Int64)),
        "start": NUMBER / 100,
        "time": pl.when(NUMBER > 0).then(NUMBER / 100 + 0.008).otherwise(count / 100),
        "kind": pl.lit("server"),
        "service": pl.lit("batch"),
        "outcome": pl.lit("ok"),
        "correlation_id": pl.lit("job"),
    }
    rows = pl.DataFrame({"sequence": range(count)}).with_columns(**usual | columns)
    return rows.with_columns(duration=pl.col("time") - pl.col("start"))


def deep(count):
    return spans(count, parent=NUMBER.shift(), time=(2 * count - NUMBER) / 100)


def parallel(count):
    return spans(count, time=pl.when(NUMBER > 0).then(count - NUMBER / 100).otherwise(count))


def many_services(count):
    return spans(count, service=pl.format("s{}", NUMBER))


@pytest.mark.parametrize(
    ("step", "shape"),
    [
        (views.explore, spans),
        (views.explore, many_services),
        (waterfall, spans),
        (waterfall, deep),
        (lab.learn, parallel),
        pytest.param(render, spans, marks=pytest.mark.trials),
        pytest.param(render, many_services, marks=pytest.mark.trials),
    ],
)
def test_work_is_proportional_to_the_spans(step, shape):
    def calls(count):
        recording = as_recording(shape(count))
        with cProfile.Profile() as profile:
            step(recording)
        return sum(entry.callcount for entry in profile.getstats())

    calls(20)  # the first run in a process also imports
    small, middle, large = map(calls, (250, 500, 750))
    # Quadratic work would add five thirds of the first difference.
    assert large - middle < 1.2 * (middle - small) + 0.05 * small


def test_critical_path_follows_a_trace_that_is_deeper_than_the_stack():
    path = analytics.critical_path(deep(3000))
    assert path["sequence"].to_list() == [*range(3000), *reversed(range(2999))]
    assert path["duration"].sum() == pytest.approx(60)


def test_each_of_many_aligned_services_keeps_its_own_counts():
    counts = analytics.align(many_services(450), window=1, time="start")
    assert counts.columns == ["time", *(f"s{n}" for n in range(450))]
    assert [column.arg_max() for column in counts.drop("time")] == [n // 100 for n in range(450)]


def test_of_too_many_services_those_with_the_most_rows_are_correlated(monkeypatch):
    monkeypatch.setattr(correlation_matrix, "MOST_GROUPS", 2)
    rows = pl.DataFrame({"time": range(60), "service": list("abbccc") * 10})
    with pytest.warns(UserWarning, match="has 3 values, .* of the 2 with the most rows"):
        pairs = analytics.correlations(rows, by="service", window=1)
    assert pairs.select("first", "second").rows() == [("b", "c")]
