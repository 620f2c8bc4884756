"""The view that says which change helped."""

import re
from xml.etree import ElementTree as ET

import pytest

from foundation_lab import Simulation
from foundation_lab.errors import UnknownName
from foundation_lab.telemetry import events as e
from tests.experiments.failing import with_failing_runs
from tests.experiments.models import shop, sweep_here


def outage(seed, ends=60, latency=1.0):
    """One request per second for a minute; they fail from 20 + seed seconds until `ends`."""
    sim = Simulation(seed=seed)
    for second in range(60):
        sim.run(until=second + 0.5)
        outcome = "error" if 20 + seed <= second < ends else "ok"
        sim.telemetry.emit(e.request.Finished("web", outcome, None, latency))
    sim.run(until=60)
    return sim


def text(view):
    return "".join(ET.fromstring(view.svg()).itertext())


def test_view_names_the_settings_that_end_the_failure():
    shown = text(sweep_here(outage, {"ends": [60, 30, 70]}, seeds=[1, 4, 10]).view(client="web"))
    assert "ends=30100 % (better)" in shown
    assert "35 to 50 %" in shown
    assert "(worse)" not in shown


@pytest.mark.parametrize(("ends", "verdict"), [(0, "better"), (60, "lower")])
def test_latency_is_not_called_better_if_most_requests_fail(ends, verdict):
    shown = text(sweep_here(outage, {"ends": [ends], "latency": [1.0, 0.5]}, seeds=1).view())
    assert f"500 ms ({verdict})" in shown
    assert "One seed" in shown


@with_failing_runs
def test_view_of_a_function_shows_its_values_and_failed_runs():
    results = sweep_here(lambda seed, x: {"<i>": seed + 8 / x}, {"x": [2, 1, 0]}, seeds=3)
    assert "<i> fell from 9 at x=1 to 5 at x=2" in text(results.view())
    assert "3 runs failed: ZeroDivisionError" in text(results.view())
    with pytest.raises(UnknownName):
        results.view(client="web")


def drawn_heights(path):
    """Return the height of an area in percent, in each of its 60 windows."""
    heights = [0.0] * 60
    for x, y in re.findall(r"H(\d+)V([\d.]+)", path):
        heights[int(x) :] = [100 - float(y)] * (60 - int(x))
    return heights


def test_chart_shows_the_highest_median_and_lowest_rate_of_the_seeds():
    svg = sweep_here(outage, {"ends": [50]}, seeds=[0, 5, 20]).view().svg()
    paths = re.findall(r'<path class="ok" d="([^"]+)"', svg)
    expected = [[100] * start + [0] * (50 - start) + [100] * 10 for start in (40, 25, 20)]
    assert [drawn_heights(path) for path in paths] == expected
    assert "0 to 1 per second; paler: only with some seeds" in svg
    assert "fault on" not in svg


def test_page_names_the_changes_of_variants_and_shows_the_figures_of_single_runs(tmp_path):
    faults = "faults: [{kind: outage, service: db, start: 1, duration: 1}]"
    vary = [{"variant": None}, {"variant": "failing", "horizon": 2}]
    results = sweep_here(shop(tmp_path, faults), vary, seeds=1, keep="events")
    view, (p99,) = results.view(), results.metrics("p99")
    assert "horizon=2.0, error_rate=0.5" in text(view)
    assert "success in the last tenth" in text(view)
    assert all(p99.text(value) in text(view) for value in results.frame["p99"])
    assert re.findall(r'viewBox="0 0 (\d+) 100"', view.svg()) == ["60", "120"]
    assert "left:25%;width:25%" in view.svg()
    assert "fault on" in text(view)


def test_table_marks_every_difference():
    shown = text(sweep_here(lambda seed, x: x, {"x": range(9)}, seeds=2).view())
    assert shown.count("(higher)") == 8
    assert "significant at the 95 % level" in shown


def test_page_counts_runs_without_a_value():
    results = sweep_here(lambda seed, x: {"wait": x}, {"x": [1, None]}, seeds=3)
    assert "no values to compare." in text(results.view())
    assert text(results.view()).count("3 runs without a value") == 2  # in the plot and in the row


def test_page_of_a_client_leaves_out_the_requests_of_others():
    def model(seed, ends):
        sim = outage(seed, ends)
        sim.telemetry.emit(e.request.Finished("app", "ok", None, 1.0))
        return sim

    results = sweep_here(model, {"ends": [60, 0]}, seeds=1)
    assert "(better)" in text(results.view(client="web"))
    assert "No setting differs" in text(results.view(client="app"))
    charts = [results.view(client=name).svg() for name in ("web", None)]
    assert [re.findall(r"0 to (\d) per second", svg)[0] for svg in charts] == ["1", "2"]
    assert "more than 5 percentage points (shares) or 20 % (other" in text(results.view())


def test_plot_has_the_metric_that_differs_although_it_is_the_last():
    def ward(seed, beds):
        return dict.fromkeys(["a", "b", "c", "d"], seed) | {"stay": 100 / beds + seed}

    assert "stay" in sweep_here(ward, {"beds": [1, 2]}, seeds=3).view().title
