"""The view that says which change helped."""

import pytest
from bs4 import BeautifulSoup

from foundation_lab import Simulation, lab
from foundation_lab.charts.drawing.marks import Band, Box, Steps
from foundation_lab.experiments.sweep.display.time_series import successes_over_time
from foundation_lab.telemetry import events as e
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import shop, sweep_here
from tests.experiments.sweep.display.by_hand import costs, rows_in
from tests.reporting.pages import sheets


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
    return BeautifulSoup(view._repr_html_(), "html.parser").text


def test_view_names_the_settings_that_end_the_failure():
    shown = text(sweep_here(outage, {"ends": [60, 30, 70]}, seeds=[1, 4, 10]).view())
    assert "ends=3091.7 % ▲ 50 points100 % ▲ 100 points" in shown
    assert "35 to 50 %" in shown
    assert "% ▼" not in shown


@pytest.mark.parametrize(("ends", "verdict"), [(0, "better"), (60, "lower")])
def test_latency_is_not_called_better_if_most_requests_fail(ends, verdict):
    shown = str(sweep_here(outage, {"ends": [ends], "latency": [1.0, 0.5]}, seeds=1).view())
    assert f"500 ms ({verdict})" in shown
    assert "One seed" in shown


@with_failing_runs
def test_view_of_a_function_shows_its_values_and_failed_runs():
    results = sweep_here(lambda seed, x: {"<i>": seed + 8 / x}, {"x": [2, 1, 0]}, seeds=3)
    assert "<i> fell from 9 at x=1 to 5 at x=2" in text(results.view())
    assert "ZeroDivisionError" in text(results.view())


def test_chart_shows_the_highest_median_and_lowest_rate_of_the_seeds():
    chart = successes_over_time(sweep_here(outage, {"ends": [50]}, seeds=[0, 5, 20]))
    (band,), (line,) = ([one for one in chart.marks if type(one) is kind] for kind in (Band, Steps))
    expected = [[1] * start + [0] * (50 - start) + [1] * 10 for start in (40, 25, 20)]
    for drawn, rates in zip((band.high[::2], line.y[:60], band.low[::2]), expected, strict=True):
        assert list(drawn) == pytest.approx(rates)
    assert list(line.x[:61]) == pytest.approx(range(61))


def test_page_names_the_changes_of_variants_and_shows_the_figures_of_single_runs(tmp_path):
    faults = "faults: [{kind: outage, service: db, start: 1, duration: 1}]"
    vary = [{"variant": None}, {"variant": "failing", "horizon": 2}]
    results = sweep_here(shop(tmp_path, faults), vary, seeds=1, keep="events")
    view, (p99,) = results.view(), results.metrics("p99")
    assert "horizon=2.0, error_rate=0.5" in text(view)
    assert "success rate at the end (last tenth)" in text(view)
    assert all(p99.text(value) in text(view) for value in results.frame["p99"])
    boxes = (one for one in successes_over_time(results).guides if isinstance(one, Box))
    assert [(one.name, one.start.x, one.end.x) for one in boxes] == [("outage", 1, 2)] * 2


def test_table_marks_every_difference():
    shown = str(sweep_here(lambda seed, x: x, {"x": range(9)}, seeds=2).view())
    assert shown.count("(higher)") == 8
    assert "significant differences" in shown


def test_page_counts_runs_without_a_value():
    results = sweep_here(lambda seed, x: {"wait": x}, {"x": [1, None]}, seeds=3)
    assert "no values to compare." in text(results.view())
    assert "ome runs have no value for wait" in text(results.view())


def test_page_of_a_clients_metric_leaves_out_the_requests_of_others():
    def model(seed, ends):
        sim = outage(seed, ends)
        sim.telemetry.emit(e.request.Finished("app", "ok", None, 1.0))
        return sim

    results = sweep_here(model, {"ends": [60, 0]}, seeds=1)
    assert "(better)" in str(results.view("web.success"))
    assert "No setting differs" in text(results.view("app.success"))
    assert max(successes_over_time(results).marks[-1].y) == pytest.approx(2)


def test_plot_has_the_metric_that_differs_although_it_is_the_last():
    def ward(seed, beds):
        return dict.fromkeys(["a", "b", "c", "d"], seed) | {"stay": 100 / beds + seed}

    assert "stay" in sweep_here(ward, {"beds": [1, 2]}, seeds=3).view()._chart().title


def test_workbook_has_the_objectives_and_the_numbers_of_the_frames(tmp_path):
    results = sweep_here(outage, {"ends": [60, 30]}, seeds=3, at_least={"success": 0.5})
    book = sheets(lab.report(results, tmp_path / "r.xlsx"))
    assert {"objectives", "sweep", "settings", "runs"} <= set(book)
    headings, *rows = book["settings"]
    summary = results.summary()
    assert set(summary.columns) <= set(headings)
    for name in ("estimate", "low", "high", "lowest", "highest"):
        at, expected = headings.index(name), list(summary[name].drop_nulls())
        assert [row[at] for row in rows if row[at] != ""] == pytest.approx(expected)


def test_report_shows_every_setting_of_each_metric(tmp_path):
    page = costs([1, 3], [5, 9]).report(tmp_path / "r.html").read_text(encoding="utf-8")
    assert rows_in(BeautifulSoup(page, "html.parser").select_one("#metrics")) == [
        ["cost", "n=1", "2 [-10.7, 14.7]", "", "1 to 3"],
        ["", "n=2", "7 [-18.4, 32.4]", "+5 [-7.71, +17.7]", "5 to 9"],
    ]


def test_interrupted_sweep_states_the_seeds_that_ran():
    results = costs([1, 2, 3], [4, 5])
    results.interrupted = True
    for runs in results.runs:
        runs.seeds = list(range(300))
    figure, best = results.plot(), results.best("cost", direction="min")
    for shown in (results.cautions[0], best.cautions[0]):
        assert "after 2 to 3 seeds" in shown
    for each in (figure, best.plot()):
        assert "estimates from 2 to 3 seeds" in each.layout.title.subtitle.text.replace("<br>", " ")
    assert "objective" not in results.cautions[0]


def test_more_seeds_are_counted_from_those_that_ran():
    results = costs([1, 2, 3], [1.5, 1.9, 3.6])
    for runs in results.runs:
        runs.seeds = list(range(300))
    best = results.best("cost", direction="min")
    assert f"seeds={3 + best.more_seeds}`" in str(best)
