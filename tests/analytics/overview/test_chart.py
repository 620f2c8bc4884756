"""The grid draws the series, limits and faults, and leaves out no stream."""

from itertools import pairwise
from typing import NamedTuple

import numpy as np
import polars as pl
import pytest
import simpy
from bs4 import BeautifulSoup

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.analytics.overview.chart import MOST_ROWS
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.marks import Band, Heat, Line, Points
from tests.analytics.overview.models import (
    depot_run,
    kiosk_run,
    of_durations,
    tenants,
    values,
)


class Cell(NamedTuple):
    title: str
    y: Axis
    marks: list


def rows(overview):
    chart, found = overview._chart(), {}
    for number, panel in enumerate(chart.panels):
        own = [mark for mark in chart.marks if mark.panel == number]
        found.setdefault(panel.row.replace("\xa0", " "), []).append(
            Cell(panel.heading, panel.y, own)
        )
    return found


def heights(line, times):
    """Return the values of steps at some times, in the units of the frames."""
    factor = {"%": 100, "ms": 1000}.get(line.unit, 1)
    return known(np.asarray(line.y)[np.searchsorted(line.x, times, "right") - 1] / factor)


def marks(cell, kind, name=None):
    return [each for each in cell.marks if isinstance(each, kind) and name in {None, each.name}]


def known(numbers):
    return [None if np.isnan(each) else each for each in numbers]


def test_rows_are_the_faults_the_streams_and_the_resources_in_a_fixed_order():
    found = lab.overview(depot_run())
    assert list(rows(found)) == [
        "db errors (20–35 s)",
        "printer slowdown (30–55 s)",
        *found.frame["stream"],
        *(f"{name} (resource)" for name in found.resources["resource"]),
    ]


def test_each_line_is_its_series_and_fits_its_axis():
    found = lab.overview(depot_run())
    for name, row, columns in (
        ("orders", "orders", [["arrivals"], ["error_rate"], ["p99", "p50"], ["in_flight"]]),
        (
            "db",
            "db (resource)",
            [["utilisation"], ["mean_wait"], ["mean_queue"], ["mean_capacity"]],
        ),
    ):
        for cell, metrics in zip(rows(found)[row], columns, strict=True):
            lines = [each for each in marks(cell, Line) if each.name != "limit"]
            for line, metric in zip(lines, metrics, strict=True):
                for offset in (0, 0.999):
                    drawn = heights(line, np.arange(60) + offset)
                    assert drawn == pytest.approx(values(found, name, metric))
                assert (
                    cell.y.range[0] < 0 <= np.nanmax(line.y) <= cell.y.ticks[-1] < cell.y.range[1]
                )


def test_a_limit_is_a_line_in_its_panel_unless_it_would_flatten_the_data():
    def limits(**objectives):
        cells = rows(lab.overview(kiosk_run(**objectives)))["web"]
        return [[(*each.x, each.y[0]) for each in marks(cell, Line, "limit")] for cell in cells]

    found = limits(at_most={"web.p95": 1.5}, at_least={"web.success": 0.75})
    assert found == [[], [(0, 20, 25)], [(0, 20, 1.5)], []]
    assert limits(at_most={"web.p95": 1.6}) == [[], [(0, 20, 5)], [], []]  # on lost work
    latency = rows(lab.overview(kiosk_run(at_most={"web.p95": 1.6})))["web"][2]
    assert latency.title.endswith("p95 ≤ 1.6 s")


def test_overlapping_faults_have_a_lane_each_and_shade_all_panels():
    first, second, *others = rows(lab.overview(depot_run())).values()

    def shaded(cell):
        return [tuple(np.unique(band.x)) for band in marks(cell, Band)]

    assert (shaded(first[0]), shaded(second[0])) == ([(20, 35)], [(30, 55)])
    assert all(shaded(cell) == [(20, 35), (30, 55)] for cells in others for cell in cells)


def test_a_fault_is_clipped_to_the_interval_and_is_absent_outside_it():
    (band,) = marks(rows(lab.overview(kiosk_run(), start=12))["web"][0], Band)
    assert (min(band.x), max(band.x)) == (12, 14)
    calm = lab.overview(kiosk_run(), start=15)
    assert list(rows(calm)) == ["web", "till (resource)"]
    assert "fault" not in str(calm).lower()


def test_a_fault_that_outlasts_the_run_is_given_no_end():
    assert next(iter(rows(lab.overview(kiosk_run(until=12))))) == "till outage (from 10 s)"


@pytest.mark.parametrize("target", ["backend", "agent"])
def test_a_crash_lasts_until_its_target_is_back(target):
    sim = tenants()
    agent = AgentRegistry(sim, network=Network(sim)).register("x") if target == "agent" else None
    fl.inject(sim, agent or fl.Backend(sim, "x", service_time=1), fl.Crash(), when=fl.Once(at=3))
    (name, cells), *_ = rows(lab.overview(lab.run(sim, until=10))).items()
    assert (name, max(cells[0].marks[0].x)) == ("x crash (from 3 s)", 10)


def test_a_fault_of_only_one_run_names_that_run():
    found = lab.overview({"calm": lab.run(tenants, until=20), "rough": kiosk_run()})
    assert next(iter(rows(found))) == "till outage (10–14 s) in rough"


def test_the_baseline_shows_around_an_identical_run():
    load = rows(lab.overview({"a": kiosk_run(), "b": kiosk_run()}))["web"][0]
    first, second = marks(load, Line)
    assert (first.name, second.name) == ("a", "b")
    assert first.width > 2 * second.width
    assert first.colour != second.colour


def test_a_panel_without_values_has_no_scale():
    load, _, latency, _ = rows(lab.overview(kiosk_run(), start=10, end=14))["web"]
    assert (load.y.is_labelled, latency.y.is_labelled) == (True, False)


def test_work_without_outcomes_has_no_panel_for_its_error_rate():
    def model(seed=1):
        env = simpy.Environment()

        def visit():
            yield env.timeout(2)

        for _ in range(3):
            env.process(visit())
        return env

    (cells,) = rows(lab.overview(lab.run(model, until=5))).values()
    assert [cell.title for cell in cells] == ["load", "p99 and p50", "mean in flight"]


def test_windows_with_unfinished_work_are_marked():
    found = lab.overview(of_durations([*[5] * 10], until=10.5), window=2)
    (unfinished,) = marks(rows(found)["web"][2], Points)
    assert list(unfinished.x) == [7, 9]
    assert not marks(rows(lab.overview(kiosk_run()))["web"][2], Points)


def slowest_of(overview, stream):
    tail, _ = (each for each in marks(rows(overview)[stream][2], Line) if each.name != "limit")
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


def test_a_heat_map_leads_to_the_slowest_requests_too():
    run = lab.run(tenants, until=2, overrides={"count": 20})
    (heat,) = marks(rows(lab.overview(run, window=1))["20 streams"][2], Heat)
    ids = [request.id for request in heat.requests[3]]
    own = run.requests.filter(run.requests["correlation_id"].is_in(ids))
    assert own.select("client", own["start"].floor()).rows() == [("t03", 0), ("t03", 1)]


def test_only_the_numerous_kinds_become_heat_maps_and_these_have_the_faults():
    sim = tenants(count=20)
    db = fl.Backend(sim, "x", service_time=1)
    fl.inject(sim, db, fl.Outage(), when=fl.Window(start=1, duration=0.5))
    found = rows(lab.overview(lab.run(sim, until=2)))
    assert list(found) == ["20 streams", "db (resource)", "x (resource)"]
    assert found["20 streams"][0].y.tick_labels[1] == "t00"
    for cell in found["20 streams"]:
        (band,) = marks(cell, Band)
        assert (min(band.x), max(band.x)) == (1, 1.5)
        assert 0 < min(band.high) < max(band.high) < 1 == marks(cell, Heat)[0].y[0]


@pytest.mark.parametrize("count", [10, 20])
def test_long_names_that_differ_only_at_the_end_stay_distinct(count):
    sim = fl.Simulation(1)
    for number in range(count):
        name = f"{'customer_facing_mobile_application_' * 4}{number:02}"
        fl.Workload(sim, name, fl.constant_rate(1), lambda: sim.sleep(0.1))
    found = rows(lab.overview(lab.run(sim, until=3)))
    labels = found["20 streams"][0].y.tick_labels if count == 20 else found
    assert [label[-2:] for label in labels] == [f"{number:02}" for number in range(count)]


@pytest.mark.parametrize("count", [MOST_ROWS - 1, MOST_ROWS, 100])
def test_many_rows_become_heat_maps_that_leave_nothing_out(count):
    found = lab.overview(lab.run(tenants, until=2, overrides={"count": count}), window=1)
    first = next(iter(rows(found).values()))
    names = found.frame["stream"].to_list()
    if count < MOST_ROWS:
        assert list(rows(found))[:-1] == names
        return
    assert list(first[0].y.tick_labels) == names
    for cell, metric in zip(
        first, ["arrivals", "error_rate", "p99", "p50", "in_flight"], strict=True
    ):
        (heat,) = marks(cell, Heat)
        assert [known(row) for row in heat.cells] == [values(found, name, metric) for name in names]
        assert (heat.lowest, list(heat.x)) == (0, [0, 1, 2])
        assert heat.highest >= np.nanmax(heat.cells)


def test_a_run_that_starts_late_or_ends_early_stays_in_its_windows():
    whole = lab.run(tenants, until=4, overrides={"count": 20})
    found = lab.overview({"part": whole.between(2, 3), "whole": whole}, window=1)
    (heat,) = marks(rows(found)["20 streams"][2], Heat)
    assert [each is not None for each in known(heat.cells[0])] == [False, False, True, False]
    assert [each is not None for each in heat.requests[0]] == [False, False, True, False]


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
    first, *others = figure.select_xaxes()
    assert (tuple(first.range), {axis.matches for axis in others}) == ((0, 10), {"x"})
    assert max(figure.data[0].x) == 10
    assert figure.layout.title.text == "Night"


def test_the_picture_of_the_figure_has_times_below_all_panels_but_the_lanes():
    picture = BeautifulSoup(lab.overview(kiosk_run()).plot().svg(), "html.parser")
    counts = [len(axis.select("text")) for axis in picture.select(".x-axis")]
    assert [count > 2 for count in counts] == [False] * 4 + [True] * 8


def test_panels_of_the_figure_do_not_overlap():
    panels = lab.overview(depot_run())._chart().panels
    for place, one in enumerate(panels):
        assert 0 <= one.across[0] < one.across[1] <= 1
        assert 0 <= one.upward[0] < one.upward[1] <= 1
        for other in panels[place + 1 :]:
            assert one.across[1] < other.across[0] or other.upward[1] < one.upward[0]


def test_a_recurring_fault_has_one_lane_with_its_times_or_their_count():
    def lane(starts):
        sim = fl.Simulation(1)
        db = fl.Backend(sim, "db", service_time=0.1)
        fl.Workload(sim, "web", fl.constant_rate(1), db.request)
        for start in starts:
            fl.inject(sim, db, fl.Outage(), when=fl.Window(start=start, duration=1))
        (name, cells), *_ = rows(lab.overview(lab.run(sim, until=20))).items()
        return name, len(np.unique(cells[0].marks[0].x)) // 2

    assert lane([2, 5, 8]) == ("db outage (2–3 s, 5–6 s, 8–9 s)", 3)
    assert lane([2, 5, 8, 11]) == ("db outage (4 times in 2–12 s)", 4)


def test_a_lower_limit_is_a_line_too():
    found = lab.overview(kiosk_run(at_least={"till.utilisation": 0.5}))
    (line,) = marks(rows(found)["till (resource)"][0], Line, "limit")
    assert list(line.y) == [50, 50]


def test_ticks_are_at_the_values_that_they_state():
    found = rows(lab.overview(of_durations([100], until=200)))
    latency, utilisation = (
        found["web"][2].y,
        rows(lab.overview(kiosk_run()))["till (resource)"][0].y,
    )
    assert (latency.ticks, latency.tick_labels[1]) == ([0, 50, 100], "50 s")
    assert (utilisation.ticks, utilisation.tick_labels) == ([0, 50, 100], ["0", "50 %", "100 %"])


def test_the_figure_names_each_row_and_panel_and_its_time_axis():
    found = lab.overview(kiosk_run(until=9))
    layout = found.plot().layout
    expected = [
        text for name, cells in rows(found).items() for text in (name, *(c.title for c in cells))
    ]
    assert sorted(each.text for each in layout.annotations) == sorted(expected)
    assert (layout.title.text, layout.xaxis8.title.text) == ("Overview", "virtual time (s)")
    assert layout.xaxis8.nticks > 2
