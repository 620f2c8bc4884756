"""Content of the charts. Seed 7; `checkout_under_outage` uses seed 11."""

import re
from operator import itemgetter
from typing import Any

import numpy as np
import pytest

from foundation_lab import lab
from foundation_lab.charts.drawing.incidents import MAX_BANDS
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.plotly.writing import escaped
from foundation_lab.charts.shapes.thinning import MAX_POINTS
from foundation_lab.faults import Latency, Once, Outage, Periodic, Poisson, inject
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import charts
from foundation_lab.services import Backend, ConnectionManager
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events as e
from tests.reporting.drawn import CHARTS
from tests.reporting.worlds import Script, checkout_under_outage, play


@pytest.fixture(scope="module")
def shop() -> Recording:
    return checkout_under_outage()


@pytest.fixture(scope="module")
def with_all() -> Recording:
    return checkout_under_outage(has_levels=True)


def traces(figure: Any) -> dict[str, Any]:
    return {trace.name: trace for trace in figure.data}


@pytest.mark.parametrize("name", CHARTS)
def test_chart_without_data_shows_a_message(name: str) -> None:
    figure = CHARTS[name](Simulation(seed=7).recording)
    assert not figure.data
    assert "this recording" in figure.layout.annotations[0].text


@pytest.mark.parametrize("name", CHARTS)
def test_every_chart_supports_wall_clock_time(with_all: Recording, name: str) -> None:
    figure = CHARTS[name](with_all, wall_clock=True)
    assert figure.layout.xaxis.type == "date"
    assert figure.layout.xaxis.range[0].startswith("2026-01-31T12:00")
    assert figure.layout.xaxis.range[1].startswith("2026-01-31T13:00")


def test_wall_clock_time_needs_a_start() -> None:
    recording = play([(1.0, e.request.Finished("web", "ok", None, 0.5))], until=2.0)
    with pytest.raises(ValueError, match=r"Use Simulation\(start=...\)"):
        charts.throughput(recording, wall_clock=True)


@pytest.mark.parametrize("name", CHARTS)
def test_number_of_points_is_limited(with_all: Recording, name: str) -> None:
    sizes = [max(len(trace.x), len(trace.y)) for trace in CHARTS[name](with_all).data]
    assert max(sizes) <= 2_000
    assert sum(sizes) <= 20_000


@pytest.mark.parametrize("name", [name for name in CHARTS if name != "incidents"])
def test_every_chart_over_time_shows_faults_and_alerts(with_all: Recording, name: str) -> None:
    figure = CHARTS[name](with_all, wall_clock=False)
    bands = [(shape.x0, shape.x1) for shape in figure.select_shapes({"type": "rect"})]
    assert bands == [(900, 1500), (2400, 2760), (3300, 3600)]
    assert list(traces(figure)["alert fires"].x) == pytest.approx([990, 2500, 3400])
    assert list(traces(figure)["alert resolved"].x) == [1620, 2820]


def test_throughput_adds_up_to_all_finished_requests() -> None:
    script: Script = [
        (1.0, e.request.Finished("web", "ok", None, 0.1)),
        (9.0, e.request.Finished("web", "error", "Odd", 0.1)),
        (20.0, e.request.Finished("web", "ok", None, 0.1)),
    ]
    sim = Simulation(seed=7)
    for time, event in script:
        sim.call_at(time, lambda event=event: sim.telemetry.emit(event))  # type: ignore[misc]
    sim.run()
    figure = charts.throughput(sim.recording, window=10.0)
    assert sim.recording.facts.until == 20.0
    assert list(traces(figure)["ok"].y) == pytest.approx([0.1, 0.1])
    assert list(traces(figure)["error"].y) == pytest.approx([0.1, 0.0])
    assert list(traces(figure)["ok"].width) == [10.0, 10.0]


def test_throughput_chart_has_one_colour_per_outcome(shop: Recording) -> None:
    figure = charts.throughput(shop)
    bars = [trace for trace in figure.data if trace.type == "bar"]
    assert [bar.name for bar in bars] == ["ok", "error", "timeout", "rejected"]
    assert len({bar.marker.color for bar in bars}) == 4
    total = sum(float(np.sum(bar.y)) for bar in bars) * 50.0
    assert total == pytest.approx(4231, abs=1)


def test_too_narrow_window_is_rejected_with_the_minimum(
    shop: Recording,
) -> None:
    with pytest.raises(ValueError, match=r"window=0\.5 .* Use at least 5"):
        charts.throughput(shop, window=0.5)
    with pytest.raises(ValueError, match=r"window=0 "):
        charts.throughput(shop, window=0)


def test_breaker_chart_has_a_row_per_breaker_and_a_bar_per_state() -> None:
    c = e.circuit_breaker
    script: Script = [
        (0.0, e.service.Started("pay", "circuit_breaker", "pid")),
        (0.0, e.service.Started("stock", "circuit_breaker", "pid")),
        (10.0, c.StateChange("pay", "closed", "open", "3 failures")),
        (40.0, c.StateChange("pay", "open", "half_open", "waited")),
    ]
    figure = charts.breakers(play(script, until=60.0))
    assert figure.layout.yaxis.ticktext == ("stock", "pay")
    bars = traces(figure)
    assert list(bars["closed"].base) == [0.0, 0.0]
    assert list(bars["closed"].y) == [1, 0]
    assert list(bars["closed"].x) == [10.0, 60.0]
    assert (list(bars["open"].base), list(bars["open"].x)) == ([10.0], [30.0])
    assert list(bars["half-open"].text) == ["pay half-open, from 40 s, for 20 s"]


def test_breaker_chart_shows_the_breakers_with_most_changes() -> None:
    script: Script = [
        (0.0, e.service.Started(f"b{n}", "circuit_breaker", "pid")) for n in range(40)
    ]
    script.append((1.0, e.circuit_breaker.StateChange("b39", "closed", "open", "odd")))
    figure = charts.breakers(play(script, until=10.0))
    assert len(figure.layout.yaxis.ticktext) == 30
    assert figure.layout.yaxis.ticktext[0] == "b39"
    assert "the 30 busiest of 40 rows" in figure.layout.title.subtitle.text


def test_breaker_chart_shows_the_longest_states() -> None:
    c = e.circuit_breaker
    script: Script = []
    for n in range(2_500):
        script.append((2.0 * n, c.StateChange("pay", "closed", "open", "odd")))
        lasting = 1.5 if n % 2 else 0.5
        script.append((2.0 * n + lasting, c.StateChange("pay", "open", "closed", "odd")))
    figure = charts.breakers(play(script, until=5_000.0))
    opened = traces(figure)["open"]
    assert len(opened.x) == MAX_POINTS
    assert np.sum(opened.x) == pytest.approx(1_250 * 1.5 + 750 * 0.5)
    assert "the longest 2,000 of 2,500 (open)" in figure.layout.title.subtitle.text


def test_pool_chart_shows_connections_in_use_and_capacity() -> None:
    c = e.connection
    script: Script = [
        (0.0, c.PoolCreated("db", 1, 1)),
        (2.0, c.ConnectionAcquired("db", "db-1", 0.0)),
        (6.0, c.ConnectionReleased("db", "db-1", 4.0)),
        (6.0, c.ConnectionAcquired("db", "db-1", 3.0)),
    ]
    figure = CHARTS["pools"](play(script, until=10.0))
    shown = traces(figure)
    assert list(shown["in use"].x) == [0.0, 2.0, 6.0, 6.0, 10.0]
    assert list(shown["in use"].y) == [0.0, 1.0, 0.0, 1.0, 1.0]
    assert list(shown["capacity"].y) == [2, 2]
    assert list(shown["waiting"].x) == [3.0, 6.0, 10.0]
    assert list(shown["waiting"].y) == [1.0, 0.0, 0.0]


def test_pool_chart_follows_a_resized_pool() -> None:
    sim = Simulation(seed=7)
    pool = ConnectionManager(sim, "db", size=2)
    sim.call_at(4, lambda: pool.resize(5))
    sim.run(until=10)
    capacity = traces(CHARTS["pools"](sim.recording))["capacity"]
    assert (list(capacity.x), list(capacity.y)) == ([0, 4, 10], [2, 5, 5])


def test_subtitle_mentions_downsampling(shop: Recording) -> None:
    figure = CHARTS["pools"](shop)
    in_use = next(trace for trace in figure.data if trace.name == "in use")
    assert len(in_use.x) == 1_673
    assert max(in_use.y) == 10
    assert "downsampled to 2,000 points per line" in figure.layout.title.subtitle.text


def test_small_event_families_share_a_line() -> None:
    sim = Simulation(seed=7)
    for n in range(12):
        for _ in range(12 - n):
            sim.telemetry.emit(f"shop{n}.order.placed")
    names = [trace.name for trace in charts.event_rates(sim.recording).data]
    assert names == [*(f"shop{n}.order" for n in range(9)), "3 others"]


def many_faults(number: int, *, every: float, length: float, same: bool) -> Recording:
    script: Script = [(0.0, e.request.Finished("web", "ok", None, 0.1))]
    for n in range(number):
        plan = "outage:db:0" if same else f"f{n}"
        fault = e.fault.Injected("db", f"f{n}", "outage", {}, plan)
        script.append((n * every, fault))
        script.append((n * every + length, e.fault.Cleared("db", f"f{n}", "outage", length)))
    return play(sorted(script, key=itemgetter(0)), until=number * every)


def test_many_faults_have_few_bands_and_one_name() -> None:
    figure = charts.throughput(many_faults(1_000, every=1, length=0.1, same=False))
    assert len(figure.layout.shapes) <= MAX_BANDS
    assert sum("1,000 times" in each.text for each in figure.layout.annotations) == 1


def test_merged_fault_bands_cover_all_occurrences() -> None:
    apart = charts.throughput(many_faults(100, every=1, length=0.5, same=True))
    assert len(apart.layout.shapes) == 100
    close = charts.throughput(many_faults(2_000, every=1, length=0.5, same=True))
    (band,) = close.select_shapes({"type": "rect"})
    end = close.layout.xaxis.range[1]
    assert (band.x0, band.x1) == (0, end)


def test_occurrences_of_a_fault_share_a_row() -> None:
    sim = Simulation(seed=7)
    db = Backend(sim, "db", service_time=0.01)
    inject(sim, db, Latency(delay=0.1), when=Periodic(every=10, duration=15))
    inject(sim, db, Latency(delay=0.2), when=Once(at=40))
    inject(sim, db, Outage(), when=Poisson(rate=0.2, duration=1))
    sim.run(until=60)
    figure = charts.incidents(sim.recording)
    names = figure.layout.yaxis.ticktext
    assert sorted(names) == ["added latency of db (10)", "added latency of db (40)", "outage of db"]


def test_all_text_for_plotly_is_escaped() -> None:
    figures = [
        CHARTS[name](checkout_under_outage(odd="<u>&<i>")).to_plotly_json() for name in CHARTS
    ]

    def strings(node: Any) -> list[str]:
        if isinstance(node, str):
            return [node]
        if isinstance(node, dict):
            return [s for key, value in node.items() for s in strings(value) if key != "template"]
        if isinstance(node, list | tuple):
            return [s for value in node for s in strings(value)]
        return []

    shown = [s for figure in figures for s in strings(figure)]
    risky = [s for s in shown if "<" in re.sub("</?(extra|b|br)>", "", s)]
    assert risky == []
    assert any("&lt;u&gt;&amp;" in s for s in shown)


def test_long_names_are_truncated_before_escaping() -> None:
    assert escaped(shortened("<" * 50, 40)) == "&lt;" * 26 + "…" + "&lt;" * 13
    assert escaped("a & b") == "a &amp; b"


def test_time_axis_counts_seconds_as_sentences_do() -> None:
    for until in (0.5, 900.0, 20_000.0):
        timeline = Timeline.of(play([], until=until))
        assert (timeline.axis.title, timeline.axis.range) == ("virtual time (s)", (0, until))


def test_faults_and_alerts_are_named_above_the_plot_without_overlap() -> None:
    changes = ["faults[0].start=5", "faults[1].start=39", "alerts[0].for=0"]
    recording = lab.run("failing_database", until=40, overrides=changes)
    figure = charts.throughput(recording, window="2s")
    names = {re.search("<b>(.*)</b>", note.text)[1]: note for note in figure.layout.annotations}
    assert set(names) == {"db outage", "db slowdown", "errors_high", "breaker_open"}
    assert {(note.y, note.yanchor) for note in names.values()} == {(1, "bottom")}
    assert names["db outage"].yshift != names["errors_high"].yshift
    assert names["db slowdown"].xanchor == "right"
    assert "windows of 2 s" in figure.layout.title.subtitle.text


def test_marks_of_simultaneous_alerts_do_not_cover_each_other() -> None:
    rule = "{kind: pattern, name: %s, event: fault.injected, quiet_period: 9}"
    changes = ["faults[0].start=1", f"alerts=[{rule % 'one'}, {rule % 'two'}]"]
    figure = charts.throughput(lab.run("failing_database", until=2, overrides=changes))
    assert len(set(traces(figure)["alert fires"].y)) == 2
