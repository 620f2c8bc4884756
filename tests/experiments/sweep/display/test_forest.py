"""The forest plot of alternatives, and the cell that begins with the same verdict."""

import pytest
from bs4 import BeautifulSoup

from foundation_lab import Backend, Simulation, Workload, constant_rate, lab
from foundation_lab.charts.drawing.marks import Line
from foundation_lab.experiments.sweep.display.chart_selection import chart_of
from foundation_lab.experiments.sweep.display.plot import Options
from tests.experiments.sweep.display.by_hand import (
    costs,
    measured,
    results_of,
    rows_in,
    served,
    settings_in,
)

NOISE = (-0.001, 0, 0.001, 0.002)


def plans(**figures):
    """Return results with four seeds for each plan, from its success rate, mean and p99."""
    outcomes = [
        [served(*(value + noise * (place + 1) for value in values)) for noise in NOISE]
        for place, values in enumerate(figures.values())
    ]
    return results_of([{"plan": name} for name in figures], outcomes)


def drawn(results, *names, **options):
    return chart_of(results, names, Options(**options))


def rows(chart, panel):
    """Return the verdict, the position and the text of each setting's estimate."""
    names = chart.panels[0].y.tick_labels
    return {
        names[row]: (mark.name, pytest.approx(x, abs=0.01), text)
        for mark in chart.marks
        if mark.panel == panel and mark.name
        for x, row, text in zip(mark.x, mark.y, mark.labels, strict=True)
    }


def test_alternatives_are_rows_and_the_metric_that_changed_most_comes_first():
    chart = drawn(plans(old=(0.95, 0.1, 0.5), alike=(0.95, 0.1, 0.5), new=(0.95, 0.1, 0.9)))
    assert chart.finding == "With plan=new, p99 latency rose from 500 ms to 902 ms"
    assert [panel.heading for panel in chart.panels] == ["p99 latency (ms)"]
    assert rows(chart, 0) == {
        "plan=old": ("baseline", 500.5, "500 ms"),
        "plan=alike": ("no clear difference", 501, "501 ms"),
        "plan=new": ("worse", 901.5, "902 ms"),
    }
    assert chart.notes[-1] == "no clear difference in success rate and mean latency"
    assert chart.height < 350
    bottom, top = chart.panels[0].y.range
    assert min(bottom - 2, 0 - top) > 1 / 3, "an edge would cut the first or the last row"


def test_a_difference_that_only_fails_the_correction_is_tentative():
    runs = [
        [
            measured(a=n * extra, b=0.0 + n * (extra - 3), c=n * (3 - extra))
            for extra in (1, 2, 3, 5)
        ]
        for n in (0, 1)
    ]
    chart = drawn(results_of([{"on": True}, {"on": False}], runs))
    assert [rows(chart, panel)["on=false"][0] for panel in (0, 1)] == [
        "possibly higher",
        "no clear difference",
    ]


def test_rows_have_the_intervals_of_the_summary_and_their_single_runs():
    results = plans(old=(0.8, 0.1, 0.5), new=(0.95, 0.1, 0.5))
    runs, old, new = drawn(results, "success", confidence=0.8).marks
    summary = results.summary("success", confidence=0.8)
    for end in ("low", "high"):
        ends = [getattr(mark.x_intervals, end)[0] for mark in (old, new)]
        assert ends == pytest.approx(100 * summary[end])
    assert runs.x == pytest.approx(100 * results.frame["success"])
    assert [round(row) for row in runs.y] == [0] * 4 + [1] * 4


def test_named_metrics_all_get_a_panel_and_the_panels_do_not_overlap():
    outcomes = [[measured(a=n, b=n, c=n, d=n)] for n in (1, 2)]
    results = results_of([{"on": True}, {"on": False}], outcomes)
    assert drawn(results).notes[-1] == "also different: d"
    chart = drawn(results, *"dcba", labels={"d": "delay", "on": "cache"}).retitled("Mine")
    first, second, third, fourth = chart.panels
    assert (chart.title, chart.finding, first.heading) == ("Mine", "", "delay")
    assert first.y.tick_labels == ["cache=true", "cache=false"]
    assert first.across[1] < second.across[0] < second.across[1] < third.across[0]
    assert (fourth.across, fourth.upward[1] < first.upward[0]) == (first.across, True)
    assert all(panel.x.range == pytest.approx((0.85, 2.15)) for panel in chart.panels)


@pytest.mark.parametrize(
    ("values", "options", "is_curve"),
    [
        ((1, 2), {}, False),
        ((1, 2, 4), {}, True),
        ((1, 2), {"x": "n"}, True),
        ((1, 2), {"log_y": True}, True),
    ],
)
def test_a_range_of_numbers_or_an_option_for_an_axis_gives_curves(values, options, is_curve):
    chart = drawn(costs(*values), **options)
    assert [type(mark) is Line for mark in chart.marks] == ([True] if is_curve else [False] * 2)


def test_cell_has_verdict_chart_and_table_in_this_order_and_folds_the_others():
    results = plans(old=(0.95, 0.1, 0.5), new=(0.95, 0.1, 0.9))
    cell = BeautifulSoup(results._repr_html_(), "html.parser")
    assert cell.div.find_all("div")[1].text == results.headline.replace("`", "")
    assert [each.name for each in cell.select("img, table")] == ["img", "table", "table"]
    assert len(cell.select("details table")) == 1


@pytest.mark.parametrize(
    ("more", "difference"), [(2.73e-6, "about 0"), (0.02, "+20 ms [20, 20] ▲ 2 %")]
)
def test_a_sure_difference_that_nobody_would_notice_is_no_news(more, difference):
    outcomes = [
        [served(p99=1 + noise + extra * (1 + noise / 10)) for noise in NOISE] for extra in (0, more)
    ]
    results = results_of([{"on": True}, {"on": False}], outcomes)
    assert results.summary("p99")["p_value"][1] < 0.001
    rows = rows_in(BeautifulSoup(results._repr_html_(), "html.parser"))
    assert any(difference in row for row in rows)
    assert ("(worse)" in str(results)) == (more == 0.02)


def test_table_of_a_page_keeps_the_metrics_that_differ_if_not_all_fit():
    outcomes = [[measured(**dict.fromkeys("abcdef", 1), g=n)] for n in (1, 2)]
    view = results_of([{"variant": None}, {"variant": "x"}], outcomes).view()
    assert settings_in(view).headings == ["setting", *"gabc"]


def test_the_client_that_changed_is_named_instead_of_all_requests():
    def shop(seed, is_slow):
        sim = Simulation(seed=seed)
        for client, seconds in (("menus", 0.1), ("orders", 0.8 if is_slow else 0.2)):
            backend = Backend(sim, f"{client}_db", service_time=seconds)
            Workload(sim, client, constant_rate(1), backend.request)
        sim.run(until=10)
        return sim

    results = lab.sweep(shop, {"is_slow": [False, True]}, seeds=1, workers=0, progress=False)
    chart = drawn(results)
    assert [panel.heading for panel in chart.panels] == [
        "mean latency of orders (ms)",
        "p99 latency of orders (ms)",
    ]
    assert rows(chart, 0)["is_slow=true"] == ("worse", 800, "800 ms")
    assert "`orders` mean latency rose from 200 ms to 800 ms" in results.view().headline
