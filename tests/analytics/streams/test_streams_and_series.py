"""Analyses take any set of series, and say when their intervals rest on one run."""

import numpy as np
import polars as pl
import pytest
from scipy.signal import lfilter

from foundation_lab import analytics, lab
from foundation_lab.analytics.results.captions import about_of
from foundation_lab.reporting.plotting import plot
from tests.analytics import kinds

ONE_RUN = "Single run"
TIMES = np.arange(600.0)
NOISE = np.random.default_rng(1).normal(size=600)
WIDE = pl.DataFrame({"time": TIMES, "memory": 100 + 2 * TIMES + NOISE, "cpu": 5 + NOISE[::-1]})


def series(values):
    return pl.DataFrame({"time": TIMES[: len(values)], "duration": values})


@pytest.mark.parametrize(
    "given",
    [WIDE, WIDE.to_pandas(), analytics.time_series(WIDE)],
    ids=["polars", "pandas", "table"],
)
def test_each_series_gets_a_row(given):
    slopes, medians = lab.trends(given).frame, lab.percentiles(given, q=0.5).frame
    assert list(slopes["series"]) == list(medians["series"]) == ["memory", "cpu"]
    assert list(slopes["shape"]) == ["gradual", "flat"]
    assert slopes["slope"][0] == pytest.approx(2, rel=0.01)
    assert list(medians["p50"]) == pytest.approx([WIDE["memory"].median(), WIDE["cpu"].median()])


def test_plots_give_each_series_an_axis_of_its_own():
    chart = plot(lab.percentiles(WIDE, q=0.5))
    drawn = {chart.panels[mark.panel].heading: (mark.panel, mark.x[0]) for mark in chart.marks}
    assert drawn == {"memory": (0, WIDE["memory"].median()), "cpu": (1, WIDE["cpu"].median())}
    assert [panel.heading.split()[0] for panel in plot(lab.trends(WIDE)).panels] == [
        "memory",
        "cpu",
    ]


def test_recording_of_metrics_gives_a_row_for_each_metric():
    found = lab.trends(kinds.metrics()).frame.sort("series")
    assert [name.split()[0] for name in found["series"]] == ["cpu", "queue"]
    assert found["shape"].to_list() == ["flat", "gradual"]
    assert lab.percentiles(kinds.metrics()).frame["series"].equals(found["series"])


def test_long_frame_names_its_series():
    long = WIDE.unpivot(index="time")
    assert lab.trends(long).headline.startswith("`memory` gradually rose")
    assert lab.percentiles(long).frame["series"].to_list() == ["memory", "cpu"]


def test_intervals_of_correlated_values_say_that_they_rest_on_one_run():
    correlated = analytics.steady_state(series(20 + lfilter([1], [1, -0.6], NOISE)))
    assert ONE_RUN in str(correlated)
    assert "lab.sweep(model, seeds=10)" in correlated._repr_html_()
    assert plot(correlated).notes[0].startswith(ONE_RUN.lower())
    assert "lab.sweep" not in plot(correlated).notes[0]
    assert not about_of(analytics.steady_state(series(20 + NOISE))).cautions


def test_collapse_early_in_a_run_is_a_step():
    found = lab.trends(series(np.where(TIMES < 60, 0.1 + NOISE / 100, 2.0)))
    assert found.outcome == "found"
    assert "in a step" in str(found)


def test_incident_that_ends_is_temporary():
    found = lab.trends(series(np.where(abs(TIMES - 300) < 50, 9.0, 1.0)))
    assert found.outcome == "found"
    assert found.frame["shape", "baseline", "value"].row(0) == ("temporary", 1, 9)


def test_noise_around_zero_is_not_undecided():
    values = np.random.default_rng(2).normal(size=(10, 100))
    assert "undecided" not in {
        lab.trends(series(row).rename({"duration": "drift"})).outcome for row in values
    }
