"""A sweep as a plot and as a verdict, and the place of the user's own measures in both."""

from itertools import cycle

import pytest

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.charts.drawing.marks import Line, Points
from foundation_lab.charts.palette import BLUE, translucent
from foundation_lab.charts.shapes.scale import calls_for_logarithms
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.sweep.display import chart_selection
from foundation_lab.experiments.sweep.display.parameters import parameters_of
from foundation_lab.experiments.sweep.display.plot import (
    Options,
    on_horizontal_axis,
)
from foundation_lab.prose import plain
from tests.experiments.failing import with_failing_runs
from tests.experiments.sweep.display.by_hand import (
    costs,
    measured,
    over_n,
    results_of,
    served,
    settings_in,
)


def sweep(model, vary=None, seeds=3, **options):
    return lab.sweep(model, vary, seeds=seeds, workers=0, progress=False, **options)


def store(seed, slots=1):
    sim = Simulation(seed=seed)
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(0.05))
    Workload(sim, "web", poisson(15), db.request)
    sim.run(until=3)
    return sim


def rounds(seed, n):
    return {"rounds": n + seed / 100}


def verdict(results):
    return plain(results.view().headline)


def test_plot_has_a_title_and_named_axes_with_units():
    def pauses(seed, pause_ms):
        return {"fresh_share": pause_ms / 10 + seed / 100}

    figure = lab.plot(sweep(pauses, {"pause_ms": [0, 1, 5]}))
    title = figure.layout.title
    assert title.text == "fresh_share rose from 1 % at pause_ms=0 to 51 % at pause_ms=5"
    assert title.subtitle.text.startswith("pauses: fresh_share by pause_ms")
    assert figure.layout.xaxis.title.text == "pause (ms)"
    assert figure.layout.yaxis.title.text == "fresh_share (%)"
    assert figure.data[-1].y == pytest.approx([1, 11, 51], abs=0.1)


@pytest.mark.parametrize(("sizes", "is_log"), [([4, 16, 64, 256], True), ([1, 20, 40, 60], False)])
def test_axes_are_logarithmic_if_the_values_lie_more_evenly_that_way(sizes, is_log):
    results = sweep(rounds, {"n": sizes})
    layout = results.plot().layout
    assert (layout.xaxis.type == "log", layout.yaxis.type == "log") == (is_log, is_log)
    chosen = results.plot(log_x=not is_log, labels={"n": "nodes"}).layout.xaxis
    assert (chosen.type == "log", chosen.title.text) == (not is_log, "nodes")


def test_panels_of_latencies_share_a_unit():
    def one_in_ten_is_slow(seed, rate):
        sim = Simulation(seed=seed)
        db = Backend(sim, "db", service_time=0.01, concurrency=100)
        sizes = cycle([500] + [1] * 9)
        Workload(sim, "web", poisson(rate), lambda: db.request(size=next(sizes)))
        return sim

    figure = sweep(one_in_ten_is_slow, {"rate": [5, 6]}, seeds=1, until=20).plot(
        "p50", "p99", x="rate"
    )
    titles = [figure.layout[axis].title.text for axis in ("yaxis", "yaxis2")]
    assert titles == ["p50 latency (ms)", "p99 latency (ms)"]
    assert figure.data[-1].y == pytest.approx([5000, 5000], rel=0.01)


def test_many_single_runs_do_not_hide_the_means():
    (line,) = sweep(rounds, {"n": [1, 2]}, seeds=51).plot(x="n").data
    assert line.y == pytest.approx([1.25, 2.25])


def test_verdict_names_the_turn_of_a_curve():
    results = sweep(lambda seed, n: {"cost": (n - 3) ** 2 + 1 + seed}, {"n": [1, 2, 3, 4, 6]})
    assert verdict(results).startswith("cost fell from 6 at n=1 to 2 at n=3, then rose to 11")


def test_own_measure_comes_first_and_a_constant_metric_gets_no_panel():
    def measure(run):
        return {"waited": run.frame("backend.served")["wait"].mean()}

    results = sweep(store, {"slots": [1, 2, 4]}, measure=measure)
    assert settings_in(results).headings[1] == "waited"
    figure = results.plot()
    assert figure.layout.title.subtitle.text.startswith(
        "store: waited, mean latency and p99 latency by slots"
    )
    assert "success rate always 100" in figure.svg()


@with_failing_runs
def test_verdict_and_plot_begin_with_the_runs_that_failed():
    results = sweep(lambda seed, a, b: a / seed + b, {"a": [1, 2], "b": [1, 2]})
    assert verdict(results).startswith("The sweep is incomplete: 8 of 12")
    assert results.plot().layout.title.text.startswith("Only 8 of 12 runs")


def test_measured_name_replaces_ours_everywhere_with_a_warning():
    ours = sweep(store)
    with pytest.warns(
        UserWarning, match=r"'p99' replaces the built-in one, which is now 'builtin\.p99'"
    ):
        results = sweep(store, measure=lambda run: {"p99": 98.0, "success": 0.0})
    assert results.frame["p99"][0] == results.summary("p99")["estimate"][0] == 98
    assert results.summary("builtin.p99")["estimate"][0] == ours.summary("p99")["estimate"][0]
    (mean,) = results.metrics("mean")
    assert mean.success_name(results.runs[0].finished) == "builtin.success"


def test_measured_list_named_latency_leaves_the_percentiles_of_requests_alone():
    results = sweep(store, measure=lambda run: {"latency": [7.0, 7.0]})
    ours = sweep(store).summary("p99")["estimate"][0]
    assert results.summary("p99", "latency.p99")["estimate"].to_list() == [ours, 7]
    assert results.percentile(0.5, of="latency")["estimate"][0] == 7


# -- Figures that are written by hand --------------------------------------------------------------


def chart_of(results, *names, **options):
    """Return the curves over the first parameter, also where a forest plot is the default."""
    parameters = parameters_of(results.runs)
    x = on_horizontal_axis(parameters, None, len(results.runs)).name or None
    return chart_selection.chart_of(results, names, Options(**{"x": x} | options))


def over(name, values):
    """Return the chart of a cost that is 1, 2, … for some values of a parameter."""
    outcomes = [[measured(cost=place + 1)] for place in range(len(values))]
    return chart_of(results_of([{name: each} for each in values], outcomes))


def test_single_runs_lie_small_and_pale_behind_their_estimates_in_each_panel():
    runs = [[measured(a=n + seed, b=-n - seed) for seed in range(3)] for n in (10, 20)]
    chart = chart_of(over_n(*runs))
    assert [(type(each), each.panel, each.in_legend) for each in chart.marks] == [
        *((kind, panel, False) for panel in (0, 1) for kind in (Points, Line))
    ]
    single, estimates = chart.marks[:2]
    assert (list(single.x), list(single.y)) == ([1, 1, 1, 2, 2, 2], [10, 11, 12, 20, 21, 22])
    assert single.texts == ["seed 0", "seed 1", "seed 2"] * 2
    assert [(each.colour, each.marker.size) for each in (single, estimates)] == [
        (translucent(BLUE, 0.3), 4),
        (BLUE, 9),
    ]
    assert (list(estimates.x), list(estimates.y)) == ([1, 2], [11, 21])
    half = 4.303 / 3**0.5  # Student's t with two degrees of freedom
    assert estimates.y_intervals.low == pytest.approx([11 - half, 21 - half], abs=0.01)
    assert estimates.y_intervals.high == pytest.approx([11 + half, 21 + half], abs=0.01)
    assert list(chart.notes) == [
        "estimates from 3 seeds, with 95 % intervals",
        "small points are single runs",
    ]


def test_notes_count_the_seeds_and_the_runs_without_a_value():
    assert list(chart_of(costs(1, 2)).notes) == ["one run per setting, so there are no intervals"]
    chart = chart_of(over_n([measured(a=1), measured(a=None)], [measured(a=2), Outcome("Broken")]))
    assert (chart.title, list(chart.notes), chart.panels[0].heading) == (
        "Only 3 of 4 runs · shop: a by n",
        ["1 run failed", "estimates from 1 to 2 seeds, with 95 % intervals"],
        "1 run without a value",
    )
    assert "with 80 % intervals" in chart_of(costs([1, 2], [3, 4]), confidence=0.8).notes[0]


def test_chart_without_a_complete_run_says_why():
    chart = chart_of(over_n(Outcome("Broken")))
    assert (chart.title, list(chart.marks)) == ("Only 0 of 1 run · shop: results", [])
    assert "Broken" in chart.guides[0].text


@pytest.mark.parametrize(
    ("settings", "seeds", "are_drawn"),
    [(2, 2, True), (2, 50, True), (2, 51, False), (10, 50, True), (11, 50, False)],
)
def test_too_many_single_runs_give_way_to_their_range(settings, seeds, are_drawn):
    chart = chart_of(costs(*([n + seed % 2 for seed in range(seeds)] for n in range(settings))))
    assert len(chart.marks) == 1 + are_drawn
    assert chart.panels[0].heading == ("" if are_drawn else f"single runs: 0 to {settings}")
    assert ("small points are single runs" in chart.notes) == are_drawn


@pytest.mark.parametrize(("seeds", "are_drawn"), [(16, True), (24, False)])
def test_an_outlier_is_left_out_if_it_would_flatten_the_estimates(seeds, are_drawn):
    # One outlier gives an interval of about 4.2 / seeds of its size: 27 % and 17 %.
    chart = chart_of(costs([1000] + [0] * (seeds - 1)))
    assert len(chart.marks) == 1 + are_drawn


def test_flags_are_shares_without_single_runs():
    chart = chart_of(costs([True, False], [True, True]))
    (line,) = chart.marks
    assert (list(line.y), chart.panels[0].y.title, chart.panels[0].heading) == (
        [50, 100],
        "cost (%)",
        "",
    )


def test_an_interval_that_reaches_zero_ends_below_all_others_on_a_logarithmic_axis():
    chart = chart_of(costs([0.1, 0.7], [0.5, 0.5], [0, 8]), log_y=True)
    assert chart.marks[-1].y_intervals.low == pytest.approx([0.05, 0.5, 0.05])
    assert (chart.panels[0].y.scale, len(chart.marks)) == ("log", 2)
    assert chart_of(costs([0.1, 0.7], [1, 1])).marks[-1].y_intervals.low[0] < 0


def test_only_a_flat_line_has_its_axis_from_zero():
    assert [chart_of(costs(5, last)).panels[0].y.from_zero for last in (5, 6)] == [True, False]


@pytest.mark.parametrize(
    ("values", "expected"),
    [([1, 4, 15], True), ([1, 4, 14], False), ([0.1, 1, 10], True), ([1, 100], False)],
)
def test_a_logarithmic_axis_needs_three_values_over_a_wide_range(values, expected):
    assert calls_for_logarithms(values) == expected


@pytest.mark.parametrize(
    ("name", "values", "title", "positions"),
    [
        ("pause", ["500ms", "20ms"], "pause (ms)", [20, 500]),
        ("pause", ["0s", "2s"], "pause (s)", [0, 2]),
        ("size_bytes", [1, 2], "size (bytes)", [1, 2]),
        ("calls_per_s", [1, 2], "calls_per_s", [1, 2]),
        ("ms", [1, 2], "ms", [1, 2]),
    ],
)
def test_numbers_are_joined_in_their_order_and_unit(name, values, title, positions):
    chart = over(name, values)
    (line,) = chart.marks
    assert (chart.panels[0].x.title, type(line)) == (title, Line)
    assert list(line.x) == list(chart.panels[0].x.ticks) == pytest.approx(positions)


@pytest.mark.parametrize(
    "values", [["b", "a"], ["1.10", "1.9"], [True, False], [1, None], [1, float("inf")]]
)
def test_other_values_are_categories_without_a_line(values):
    chart = over("plan", values)
    (points,) = chart.marks
    assert (chart.panels[0].x.scale, type(points), list(points.y)) == ("category", Points, [1, 2])


@pytest.mark.parametrize(("second", "has_ticks"), [(10_700, True), (10_400, False)])
def test_values_have_their_own_ticks_if_the_labels_do_not_touch(second, has_ticks):
    assert bool(over("n", [10_000, second, 20_000]).panels[0].x.ticks) == has_ticks


def test_zero_has_no_tick_on_a_logarithmic_axis():
    for first, has_ticks in ((0, False), (0.5, True)):
        results = results_of([{"n": first}, {"n": 2}], [[measured(a=1)]] * 2)
        assert bool(chart_of(results, log_x=True).panels[0].x.ticks) == has_ticks


def grid(plans):
    settings = [{"plan": f"p{plan}", "n": n} for plan in range(plans) for n in (1, 2)]
    return results_of(settings, [[measured(cost=place)] for place in range(len(settings))])


def test_a_number_takes_the_horizontal_axis_and_other_parameters_make_the_curves():
    first, second = chart_of(grid(2)).marks
    assert [(each.name, list(each.y)) for each in (first, second)] == [
        ("plan=p0", [0, 1]),
        ("plan=p1", [2, 3]),
    ]
    assert first.colour != second.colour
    assert first.marker.symbol != second.marker.symbol
    assert [(each.name, each.x) for each in chart_of(grid(2), x="plan").marks] == [
        ("n=1", ["p0", "p1"]),
        ("n=2", ["p0", "p1"]),
    ]


@pytest.mark.parametrize(("plans", "has_legend"), [(2, True), (20, True), (21, False)])
def test_many_curves_are_named_in_their_tooltips_only(plans, has_legend):
    chart = chart_of(grid(plans))
    assert {each.in_legend for each in chart.marks} == {has_legend}
    assert ("21 curves, named in their tooltips" in chart.notes) != has_legend


def test_a_single_setting_is_the_baseline():
    chart = chart_of(results_of([{}], [[measured(cost=1)]]))
    assert (chart.title, chart.marks[0].x) == ("shop: cost", ["baseline"])


@pytest.mark.parametrize("options", [{"x": "m"}, {"labels": {"m": "nodes"}}])
def test_an_option_with_an_unknown_name_is_refused(options):
    with pytest.raises(UnknownName, match="'m'"):
        chart_of(costs(1, 2), **options)


def test_a_constant_metric_keeps_its_panel_if_it_is_named_alone_or_measured_once():
    def titles(results, *names):
        return [each.y.title for each in chart_of(results, *names).panels]

    changing = over_n(served(mean=0), served(mean=0.2))
    assert titles(changing) == ["mean latency (ms)"]
    assert titles(changing, "success", "mean") == ["success rate (%)", "mean latency (ms)"]
    assert len(titles(over_n(served(), served()))) == len(titles(over_n(served()))) == 3
    assert titles(over_n(served(mean=0, p99=2), served(mean=0, p99=3)), "mean", "p99") == [
        "mean latency (s)",
        "p99 latency (s)",
    ]


def test_a_page_plots_the_first_four_measures_and_variants_as_rows():
    page = over_n(*(measured(a=n, b=n, c=n, d=n, e=n) for n in (1, 2, 3))).view()
    assert (page._title, page._chart().title) == ("shop: sweep of n", "shop: a, b, c and d by n")
    assert "b, c and d by n" in page._repr_html_()
    assert over_n(served(own=1), served(own=2)).view()._chart().title == "shop: own by n"
    both = over_n(served(own=1), served(mean=1, own=2)).view()  # the verdict speaks of both
    assert both._chart().title == "shop: own and mean latency by n"
    variants = results_of([{"variant": None}, {"variant": "x"}], [[measured(a=1)]] * 2).view()
    assert variants._title == "shop: which change helped?"
    assert variants._chart().panels[0].y.tick_labels == ["baseline", "x"]
    assert over_n(measured(a=1)).view()._title == "shop: sweep"


def test_latencies_take_the_unit_of_the_shortest_that_has_a_value():
    def titles(mean):
        chart = chart_of(over_n(served(mean=mean, p99=2), served(mean=mean, p99=3)), "mean", "p99")
        return [each.y.title.rpartition(" ")[2] for each in chart.panels]

    assert (titles(0.2), titles(None)) == (["(ms)"] * 2, ["(s)"] * 2)


def test_confidence_of_a_plot_reaches_its_intervals():
    results = costs([1, 2], [3, 4])
    assert "with 95 % intervals" in results.plot().svg()
    assert "with 50 % intervals" in results.plot(confidence=0.5).svg()


def test_flags_and_percentiles_of_own_lists_are_own_measures():
    results = sweep(lambda seed: {"won": seed > 0, "waits": [1.0, seed]}, seeds=2)
    assert all(each.is_measured for each in results.metrics("won", "waits", "waits.p50"))


def test_page_compares_with_the_chosen_baseline():
    assert plain(costs(1, 2).view(baseline=1).headline).startswith("With n=1, cost fell from 2")


def test_measured_list_with_the_name_of_a_client_is_explained():
    with pytest.warns(UserWarning, match="'web' has the same name as a client"):
        results = sweep(store, seeds=1, measure=lambda run: {"web": [7.0]})
    assert results.summary("web")["estimate"][0] == 7


def test_metric_with_the_same_value_in_two_runs_is_noted_with_that_value():
    chart = chart_of(over_n(served(0.5, mean=0.1), served(0.5, mean=0.2)))
    assert list(chart.notes)[-2:] == ["success rate always 50 %", "p99 latency always 500 ms"]


def test_small_single_runs_count_for_the_room_on_a_logarithmic_axis():
    def is_drawn(outlier):
        return len(chart_of(costs([outlier] + [5, 15] * 10), log_y=True).marks) == 2

    assert [is_drawn(each) for each in (9, 0.5, 0)] == [True, False, True]


def test_interval_with_no_place_on_a_logarithmic_axis_does_not_break_the_picture():
    assert "<svg" in costs([-2, -2], [0, 0]).plot(log_y=True).svg()


def test_line_keeps_every_setting_however_many_there_are():
    assert len(chart_of(costs(*range(2_100))).marks[0].x) == 2_100


@pytest.mark.parametrize(("rounding", "is_change"), [(0.9e-9, False), (1.5e-9, True)])
def test_only_a_relative_difference_of_rounding_is_no_change(rounding, is_change):
    (metric,) = costs(1.0).metrics("cost")
    assert (metric.change(1000.0, 1000 * (1 + rounding)) > 0) == is_change


def test_grid_is_compared_with_the_setting_that_the_scenario_has_anyway():
    results = costs(1, 2, 4)
    assert str(results.view()) == str(results.view(baseline=0))
    results.runs[2].is_unchanged = True
    assert str(results.view()) == str(results.view(baseline=2)) != str(results.view(baseline=0))


@pytest.mark.parametrize(("count", "has_legend", "has_note"), [(1, 0, 0), (20, 1, 0), (21, 0, 1)])
def test_legend_lists_from_two_to_twenty_curves(count, has_legend, has_note):
    settings = [{"n": n, "kind": f"k{kind}"} for kind in range(count) for n in (1, 2)]
    chart = chart_of(results_of(settings, [[measured(cost=1)]] * len(settings)), x="n")
    assert {each.in_legend for each in chart.marks} == {has_legend}
    assert ("21 curves, named in their tooltips" in chart.notes) == has_note


def test_tooltips_have_the_unit_of_their_axis():
    chart = chart_of(over_n(served(mean=0.1), served(mean=0.2)), "mean", "success")
    assert [mark.unit for mark in chart.marks] == ["ms", "%"]
