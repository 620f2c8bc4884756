import numpy as np
import pytest
from bs4 import BeautifulSoup

from foundation_lab import lab
from foundation_lab.charts.drawing.marks import Band, Line, Points
from foundation_lab.reporting.plotting import plot
from tests.experiments.sweep.reruns.models import analysed, listed, outages


def marks(chart, kind, panel=0):
    return [mark for mark in chart.marks if isinstance(mark, kind) and mark.panel == panel]


def test_trend_is_drawn_on_the_mean_of_the_seeds_with_its_band():
    chart = plot(lab.trends(listed(lambda seed, times: 1 + seed + times / 100, seeds=3)))
    mean, (band,) = marks(chart, Line)[0], marks(chart, Band)
    assert mean.y == pytest.approx(2 + np.arange(5, 400, 10) / 100, rel=0.1)
    assert ((band.low < mean.y) & (mean.y < band.high)).all()


def test_tail_percentile_has_its_intervals():
    found = analysed("percentiles")
    points = marks(plot(found), Points)[-1]
    highest = found.frame.sort("p99").row(-1, named=True)
    assert points.x_intervals.low[0] == pytest.approx(1000 * highest["p99_low"])
    assert any("outage=1.0" in name for name in points.y)


def test_filtered_series_keep_their_bands_and_settings():
    rows = analysed("time_series").filter(series="failures of orders")
    chart = plot(rows)
    line, band = marks(chart, Line)[1], marks(chart, Band)[-1]
    own = rows.filter(outage=1.0)
    assert line.name == "outage=1.0"
    assert line.y == pytest.approx(100 * own["value"].to_numpy(), nan_ok=True)
    assert band.high[-1] == pytest.approx(100 * own["high"][-1])


def test_period_is_shaded_only_in_the_panels_of_its_stream():
    found = analysed("anomalies")
    chart = plot(found)
    shaded = {chart.panels[box.panel].heading: (box.start.x, box.end.x) for box in chart.guides}
    assert set(shaded.values()) == {found.frame["start", "end"].row(0)}
    assert all("orders" in heading for heading in shaded)


def test_both_sides_of_a_change_have_a_band():
    before, after = marks(plot(analysed("compare")), Band)
    assert max(after.low) > max(before.high) == 0  # the error rate


def test_answers_are_sections_of_a_report(tmp_path):
    found = [analysed(name) for name in ("anomalies", "compare")]
    sections = {"Across seeds": [*found, lab.plot(found[0])]}
    page = lab.report(outages(), tmp_path / "report.html", sections=sections).read_text("utf-8")
    text = BeautifulSoup(page, "html.parser").text
    assert "to 100 % between" in text
    assert found[1].headline.rpartition("`")[2] in text
