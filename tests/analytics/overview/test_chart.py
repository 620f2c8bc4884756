"""The timeline draws the series, limits and faults, and leaves out no stream."""

from copy import copy
from itertools import pairwise
from typing import NamedTuple

import msgspec
import numpy as np
import polars as pl
import pytest
import simpy
from bs4 import BeautifulSoup

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.analytics.overview.chart import overlays, resources_chart
from foundation_lab.analytics.overview.component_rows import MOST_ROWS
from foundation_lab.analytics.overview.stream_charts import MOST_OVERLAYS
from foundation_lab.analytics.run_names import names_in
from foundation_lab.charts.drawing.chart import ChartPanel
from foundation_lab.charts.drawing.marks import Label, Line, Points, Rule
from foundation_lab.charts.palette import GREY, RED
from foundation_lab.recording.manifest.schema import Defect
from tests.analytics.overview.models import (
    depot_run,
    kiosk_run,
    of_durations,
    tenants,
    values,
)


class Row(NamedTuple):
    panel: ChartPanel
    marks: list
    guides: list

    @property
    def lines(self):
        return {each.name: each for each in self.marks if isinstance(each, Line)}

    @property
    def captions(self):
        return [caption.text for caption in self.panel.captions]

    def of(self, kind):
        return [each for each in (*self.marks, *self.guides) if isinstance(each, kind)]


def rows(shown):
    """Return the rows of a chart by their headings. That of a strip follows a name."""
    chart, found, name = shown if hasattr(shown, "panels") else shown._chart(), {}, ""
    for number, panel in enumerate(chart.panels):
        name = panel.captions[0].name if panel.form == "strip" else name
        own = (
            [one for one in every if one.panel == number] for every in (chart.marks, chart.guides)
        )
        found[f"{name} {panel.heading}" if panel.is_strip else panel.heading] = Row(panel, *own)
    return found


def lanes(overview):
    return {f"{lane.what} {lane.note}": lane.spans for lane in overview._chart().lanes}


def heights(line, times):
    """Return the values of steps at some times, in the units of the frames."""
    factor = {"%": 100, "ms": 1000}.get(line.unit, 1)
    drawn = np.asarray(line.y)[np.searchsorted(line.x, times, "right") - 1] / factor
    return [None if np.isnan(each) else each for each in drawn]


def shop(slow=(), count=2, factor=1, seed=1):
    """Clients with a backend each. Those of the `slow` ones take `factor` times as long."""
    sim = fl.Simulation(seed)
    for n in range(count):
        mean = 0.02 * (factor if n in slow else 1)
        db = fl.Backend(sim, f"db{n}", concurrency=1, service_time=fl.exponential(mean=mean))
        fl.Workload(sim, f"web{n}", fl.poisson(rate=5), db.request)
    return sim


def shop_run(**settings):
    return lab.run(shop(**settings), until=6)


def test_the_streams_share_a_chart_for_each_metric_above_the_resources():
    found = lab.overview(depot_run())
    charts = ["Error rate", "p99 latency", "p50 latency", "Load", "Mean in flight"]
    assert list(rows(found))[:6] == [*charts, "Resources"]
    assert all(set(rows(found)[name].lines) == set(found.frame["stream"]) for name in charts)


@pytest.mark.parametrize(
    ("row", "line", "name", "metric"),
    [
        ("Load", "orders", "orders", "arrivals"),
        ("Error rate", "orders", "orders", "error_rate"),
        ("p99 latency", "parcels", "parcels", "p99"),
        ("p50 latency", "orders", "orders", "p50"),
        ("Mean in flight", "orders", "orders", "in_flight"),
        ("db busy", "db busy", "db", "utilisation"),
    ],
)
def test_each_line_is_its_series_and_fits_its_axis(row, line, name, metric):
    found = lab.overview(depot_run())
    shown = rows(found)[row]
    for offset in (0, 0.999):
        drawn = heights(shown.lines[line], np.arange(60) + offset)
        assert drawn == pytest.approx(values(found, name, metric))
    low, high = shown.panel.y.range
    assert low <= np.nanmin(shown.lines[line].y) <= np.nanmax(shown.lines[line].y) <= high


def test_a_name_has_its_colour_in_every_chart_and_a_journey_is_dashed():
    names, shown = names_in(depot_run()), rows(lab.overview(depot_run()))
    for heading in ("Error rate", "p99 latency", "Load"):
        for name, line in shown[heading].lines.items():
            assert (line.colour, line.dash == "dash") == (names.colour(name), "(end" in name)
    assert shown["db busy"].lines["db busy"].colour == names.colour("db") != GREY


def test_a_line_is_labelled_with_its_peak_and_lines_at_zero_share_a_label():
    found = lab.overview(depot_run())
    errors = rows(found)["Error rate"]
    peak = max(filter(None, values(found, "orders", "error_rate")))
    healthy = found.frame.filter(failed=0).height
    assert f"orders peak {100 * peak:.3g} %" in errors.captions
    assert f"{healthy} others 0 %" in errors.captions
    (highest,) = errors.of(Label)
    assert highest.at.y == max(np.nanmax(line.y) for line in errors.lines.values())


def test_a_constant_is_a_number():
    shown = rows(lab.overview(shop_run()))
    assert (shown["Error rate"].panel.remark, shown["Error rate"].marks) == ("0 % throughout", [])
    assert "db0 capacity" not in shown
    assert shown["db0 busy"].captions[0] == "db0 capacity 1"


def test_a_level_with_a_gap_is_no_constant():
    assert rows(lab.overview(kiosk_run()))["p99 latency"].lines
    assert rows(lab.overview(kiosk_run(), start=10, end=14))["p99 latency"].panel.is_text


def test_resources_share_their_scales_and_waiting_is_hatched():
    shown = rows(lab.overview(shop_run(slow=[1], factor=8)))
    assert shown["db0 wait"].panel.y.range == shown["db1 wait"].panel.y.range
    hatched = [shown[f"db1 {word}"].marks[0].is_hatched for word in ("busy", "queue", "wait")]
    assert hatched == [False, True, True]


@pytest.mark.parametrize(("factor", "scale"), [(2, "linear"), (60, "log")])
def test_latency_is_logarithmic_if_a_stream_would_lie_on_the_axis(factor, scale):
    tail = rows(lab.overview(shop_run(slow=[1], factor=factor)))["p99 latency"].panel
    assert (tail.y.scale, tail.remark) == (scale, "log scale" * (scale == "log"))


def test_ticks_are_at_the_values_that_they_state():
    y = rows(lab.overview(of_durations([0.3, 2.9], until=10), window=1))["p99 latency"].panel.y
    assert list(zip(y.ticks, y.tick_labels, strict=True))[:3] == [
        (0, "0"),
        (0.5, "500 ms"),
        (1, "1 s"),
    ]


def test_a_limit_is_a_line_in_its_chart_unless_it_would_flatten_the_data():
    def limits(**objectives):
        shown = rows(lab.overview(kiosk_run(**objectives)))
        return {name: rule.start.y for name, row in shown.items() for rule in row.of(Rule)}

    found = limits(at_most={"web.p95": 1.5}, at_least={"web.success": 0.75})
    assert found == {"Error rate": 25, "p99 latency": 1.5}
    assert limits(at_most={"web.p95": 1.6}) == {"Error rate": 5}  # on lost work
    assert limits(at_least={"till.utilisation": 0.5}) == {"till busy": 50}
    latency = rows(lab.overview(kiosk_run(at_most={"web.p95": 1.6})))["p99 latency"]
    assert latency.panel.remark == "p95 ≤ 1.6 s"


def test_overlapping_faults_have_a_lane_each():
    assert lanes(lab.overview(depot_run())) == {
        "db errors 20–35 s": ((20, 35),),
        "printer slowdown 30–55 s": ((30, 55),),
    }


def test_a_fault_is_clipped_to_the_interval_and_is_absent_outside_it():
    assert lanes(lab.overview(kiosk_run(), start=12)) == {"till outage 10–14 s": ((12, 14),)}
    calm = lab.overview(kiosk_run(), start=15)
    assert not lanes(calm)
    assert "outage" not in str(calm)


def test_a_fault_that_outlasts_the_run_is_given_no_end():
    assert list(lanes(lab.overview(kiosk_run(until=12)))) == ["till outage from 10 s"]


@pytest.mark.parametrize("target", ["backend", "agent"])
def test_a_crash_lasts_until_its_target_is_back(target):
    sim = tenants()
    agent = AgentRegistry(sim, network=Network(sim)).register("x") if target == "agent" else None
    fl.inject(sim, agent or fl.Backend(sim, "x", service_time=1), fl.Crash(), when=fl.Once(at=3))
    assert lanes(lab.overview(lab.run(sim, until=10))) == {"x crash from 3 s": ((3, 10),)}


def test_a_fault_of_only_one_run_names_that_run():
    found = lab.overview({"calm": lab.run(tenants, until=20), "rough": kiosk_run()})
    assert list(lanes(found)) == ["till outage 10–14 s in rough"]


def test_a_recurring_fault_has_one_lane_with_its_times_or_their_count():
    def lane(starts):
        sim = fl.Simulation(1)
        db = fl.Backend(sim, "db", service_time=0.1)
        fl.Workload(sim, "web", fl.constant_rate(1), db.request)
        for start in starts:
            fl.inject(sim, db, fl.Outage(), when=fl.Window(start=start, duration=1))
        ((name, spans),) = lanes(lab.overview(lab.run(sim, until=20))).items()
        return name, len(spans)

    assert lane([2, 5, 8]) == ("db outage 2–3 s, 5–6 s, 8–9 s", 3)
    assert lane([2, 5, 8, 11]) == ("db outage 4 times in 2–12 s", 4)


def test_a_warm_up_is_marked_and_has_no_lines():
    found = lab.overview(lab.run(lambda seed: shop(seed=seed), until=6, warm_up=2))
    assert lanes(found) == {"warm-up 0–2 s": ((0, 2),)}
    load = rows(found)["Load"]
    assert (load.panel.x.range, load.lines["web0"].x[0]) == ((0, 6), 2)


def test_a_violation_is_a_red_mark_at_its_time():
    run = copy(shop_run())
    defect = Defect("violation", "The rule 'unique' was violated.", time=3.5)
    run.facts = msgspec.structs.replace(run.facts, defects=(defect,))
    (lane,) = lab.overview(run)._chart().lanes
    assert (lane.what, lane.spans, lane.colour) == ("× unique violated", ((3.5, 3.5),), RED)


def test_a_line_that_another_would_hide_is_wider():
    sim = fl.Simulation(1)
    for name in ("under", "over"):
        fl.Workload(sim, name, fl.constant_rate(1), lambda: sim.sleep(1 + sim.now / 10))
    under, over = rows(lab.overview(lab.run(sim, until=9), window=1))["p50 latency"].lines.values()
    assert under.width > over.width + 2


def test_a_peak_that_unfinished_work_may_exceed_is_a_bound():
    found = lab.overview(of_durations([1, 2, 1, 50, 50, 50], until=8), window=2)
    tail = rows(found)["p99 latency"]
    assert tail.captions == [f"web peak at least {np.nanmax(found.series['value_at_least']):g} s"]
    assert not tail.of(Label)


def test_two_runs_overlay_what_differs_with_the_first_as_a_grey_area():
    runs = {"before": shop_run(), "after": shop_run(slow=[1], factor=4)}
    shown = rows(lab.overview(runs))
    first = next(iter(shown))
    before, after = shown[first].lines.values()
    assert (first, before.name, after.name) == ("web1 p99 latency", "before", "after")
    assert (before.colour, before.is_filled) == (GREY, True)
    assert after.colour == names_in(*runs.values()).colour("web1")
    assert (list(shown["Load"].lines), list(shown["web0 p99 latency"].lines)) == (
        ["web0", "web1"],
        ["web0"],
    )
    assert " → " in shown["db1 busy"].captions[1]


def test_a_stream_of_only_one_run_says_so_and_is_not_called_the_same():
    shown = rows(lab.overview({"before": shop_run(count=1), "after": shop_run()}))
    assert shown["web1 load"].panel.remark == "only in after"
    assert "web1 error rate" not in shown
    assert "web0 error rate" in shown


def test_many_differences_keep_the_largest_and_count_the_others():
    after = lab.run(shop(count=8, slow=[5], factor=9, seed=2), until=6)
    shown = rows(lab.overview({"before": shop_run(count=8), "after": after}))
    assert next(iter(shown)) == "web5 p99 latency"
    assert list(shown)[MOST_OVERLAYS] == f"{8 * 4 - MOST_OVERLAYS} more charts"


def test_many_runs_are_all_drawn_and_no_colour_is_used_twice():
    runs = {f"×{n}": shop_run(count=1, slow=[0], factor=n) for n in range(1, 10)}
    tail = rows(lab.overview(runs))["web0 p99 latency"]
    assert set(tail.lines) == set(runs)
    colours = [caption.colour for caption in tail.panel.captions if caption.colour != GREY]
    assert len(colours) == len(set(colours) - {RED}) == 5
    assert any(caption.name == "3 others" for caption in tail.panel.captions)


def test_a_comparison_can_ask_for_some_changes_or_for_the_resources():
    runs = lab.overview({"before": shop_run(), "after": shop_run(slow=[1], factor=4)})._runs
    chart = overlays(runs, [("web1", "mean"), ("web1", "p99"), ("web0", "throughput")])
    assert list(rows(chart)) == ["web1 p99 latency", "web0 throughput"]
    assert not any(panel.form == "chart" for panel in resources_chart(runs).panels)


def test_work_without_outcomes_has_no_chart_for_its_error_rate():
    def model(seed=1):
        env = simpy.Environment()

        def visit():
            yield env.timeout(2)

        for _ in range(3):
            env.process(visit())
        return env

    headings = list(rows(lab.overview(lab.run(model, until=5))))
    assert headings == ["p99 duration", "p50 duration", "Load", "Mean in flight"]


def test_windows_with_unfinished_work_are_marked():
    tail = rows(lab.overview(of_durations([*[5] * 10], until=10.5), window=2))["p99 latency"]
    assert list(tail.of(Points)[0].x) == [7, 9]
    assert not rows(lab.overview(kiosk_run()))["p99 latency"].of(Points)


def slowest_of(overview, stream):
    tail = rows(overview)["p99 latency"].lines[stream]
    return list(dict.fromkeys(filter(None, tail.requests)))


def test_a_latency_window_leads_to_its_slowest_success():
    run = depot_run()
    found = lab.overview(run, window=10)
    ids = [request.id for request in slowest_of(found, "orders")]
    successes = run.requests.filter(client="orders", outcome="ok").sort("duration")
    assert ids == [
        successes.filter(successes["start"].is_between(start, end, "left"))["correlation_id"][-1]
        for start, end in pairwise(range(0, 61, 10))
    ]
    for shown in (found.plot().to_json(), found._repr_html_()):
        assert all(each in shown for each in ids)


@pytest.mark.parametrize("stream", ["orders", "parcels", "orders (end to end)", "majority_vote"])
@pytest.mark.parametrize("call", ["lab.overview(night)", "lab.overview(night.between(0, 40))"])
def test_the_code_of_a_window_runs_as_pasted(stream, call):
    notebook = {"lab": lab, "night": depot_run()}
    exec(f"found = {call}", notebook)
    *imports, expression = slowest_of(notebook["found"], stream)[1].code.split("; ")
    exec("\n".join([*imports, f"figure = {expression}"]), notebook)
    assert notebook["figure"].data


def test_a_dataframe_has_the_ids_of_its_slowest_requests():
    columns = {"time": [1.0, 2.0, 9.0], "duration": [0.1, 0.5, 0.2], "correlation_id": [*"abc"]}
    found = lab.overview(pl.DataFrame(columns).with_columns(outcome=pl.lit("ok")), window=5)
    assert [each.id for each in slowest_of(found, found.frame["stream"][0])] == ["b", "c"]


def test_of_many_streams_the_slowest_has_a_colour_and_all_lead_to_their_requests():
    run = shop_run(count=12, slow=[7], factor=9)
    found = lab.overview(run, window=3)
    tail = rows(found)["p99 latency"]
    assert [caption.name for caption in tail.panel.captions] == ["web7", "11 others"]
    assert list(tail.lines)[-1] == "web7"  # in front
    for name, line in tail.lines.items():
        assert heights(line, [0, 3]) == pytest.approx(values(found, name, "p99"))
    ids = [request.id for request in slowest_of(found, "web3")]
    own = run.requests.filter(run.requests["correlation_id"].is_in(ids))
    assert own.select("client", own["start"] // 3).rows() == [("web3", 0), ("web3", 1)]


def test_a_tooltip_lists_the_coloured_stream_first_and_only_the_highest_of_very_many():
    found = lab.overview(shop_run(count=30, slow=[7], factor=9), window=6)
    headings = [panel.heading for panel in found._chart().panels if not panel.is_text]
    data = found._graphic().data
    (track,) = data["tracks"][headings.index("Load")]
    lines = {name: text for name, at in track["lines"] if (text := data["lists"][at][0])}
    assert (next(iter(lines)), len(lines), lines[""]) == ("web7", 22, "and 9 lower")
    loads = {name: values(found, name, "arrivals")[0] for name in found.frame["stream"]}
    del loads["web7"]
    listed = [load for name, load in loads.items() if name in lines]
    assert min(listed) >= max(load for name, load in loads.items() if name not in lines)


def test_of_many_resources_only_the_longest_waits_have_a_strip():
    shown = rows(lab.overview(lab.run(shop(count=MOST_ROWS + 3, slow=[25], factor=30), until=2)))
    strips = [name for name, row in shown.items() if row.panel.is_strip]
    assert (strips[0], len(strips)) == ("db25 busy", MOST_ROWS)
    assert list(shown)[-1] == "3 more resources"


@pytest.mark.parametrize("count", [4, 20])
def test_long_names_that_differ_only_at_the_end_stay_distinct(count):
    sim = fl.Simulation(1)
    for number in range(count):
        name = f"{'customer_facing_mobile_application_' * 4}{number:02}"
        fl.Workload(sim, name, fl.constant_rate(1), lambda: sim.sleep(0.1))
    labels = rows(lab.overview(lab.run(sim, until=3)))["Load"].lines
    assert sorted(label[-2:] for label in labels) == [f"{number:02}" for number in range(count)]


def test_a_run_that_starts_late_or_ends_early_stays_in_its_windows():
    whole = shop_run(count=1)
    found = lab.overview({"part": whole.between(2, 3), "whole": whole}, window=1)
    part = rows(found)["web0 load"].lines["part"]
    assert (min(part.x), max(part.x)) == (2, 3)


def test_the_figure_has_one_linked_time_axis_in_the_unit_of_the_run():
    def visit():
        for _ in range(5):
            with desk.request() as turn:
                yield turn
                yield env.timeout(2)

    with lab.record(time_unit="min") as runs:
        env = simpy.Environment()
        desk = simpy.Resource(env)
        env.process(visit())
        env.run()
    figure = lab.plot(lab.overview(runs[0]), title="Night")
    assert {tuple(axis.range) for axis in figure.select_xaxes()} == {(0, 10)}
    assert len({axis.matches for axis in figure.select_xaxes()} - {None}) <= 1
    assert figure.layout.title.text == "Night"


def test_the_figure_its_picture_and_the_page_have_the_same_words():
    found = lab.overview(depot_run())
    figure = found.plot()
    drawn = [
        " ".join(each.text for each in figure.layout.annotations),
        figure.svg(),
        found._graphic().body,
    ]
    texts = [
        BeautifulSoup(each.replace("<br>", " "), "html.parser").get_text(" ") for each in drawn
    ]
    expected = [*lanes(found), *(text for row in rows(found).values() for text in row.captions)]
    for text in texts:
        assert [each for each in expected if each not in " ".join(text.split())] == []


def test_panels_of_the_figure_do_not_overlap():
    for upper, lower in pairwise(lab.overview(depot_run())._chart().panels):
        assert 0 <= lower.upward[0] < lower.upward[1] < upper.upward[0] < upper.upward[1] <= 1
