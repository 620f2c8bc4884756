"""A fault is drawn on the lifelines that it struck, for as long as it lasted."""

import html
from functools import partial

import pytest

from foundation_lab import (
    ClockSkew,
    Crash,
    Latency,
    NodeClock,
    Partition,
    Pause,
    Simulation,
    lab,
    telemetry,
    testing,
)
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.reporting import charts
from foundation_lab.reporting.sequence_diagram import mermaid
from tests.experiments.explain.models import charged_twice, payments, quiet_run

LONG_NAMES = [f"storage_replica_europe_west_{number}_primary" for number in range(1, 18)]


def relay(seed=1, idle=("idle",), loss=0.0):
    """`a` sends to `b` every second, and the fourth message breaks the rule."""
    sim = Simulation(seed)
    network = Network(sim, latency=0.1)
    registry = AgentRegistry(sim, network=network)

    def send(agent):
        for number in range(1, 5):
            yield 1
            if loss:
                network.loss = loss * (number == 2)
            agent.send("b", f"m{number}", number)

    def take(agent, message):
        telemetry.emit("got", number=message.body)

    registry.register("a", main=send)
    for name in ("b", *idle):
        registry.register(name, behaviour=take)
    NodeClock(sim, "b")
    rule = telemetry.Invariant("no fourth", "got", lambda _, later: later["number"] == 4)
    testing.monitor(sim, rule).attach()
    return sim


class Diagram:
    """What a figure shows, by the names of lifelines and the times of rows."""

    def __init__(self, figure):
        self.figure, self.layout = figure, figure.layout
        self.labels = {html.unescape(each.text): each for each in self.layout.annotations}
        top = min(each.y for each in self.layout.annotations)
        self.names = {e.x: e.hovertext for e in self.layout.annotations if e.y == top}

    def times(self, top, bottom):
        rows = zip(self.layout.yaxis.tickvals, self.layout.yaxis.ticktext, strict=True)
        return [float(text.removesuffix(" s")) for y, text in rows if top <= y <= bottom]

    def bars(self, name):
        (trace,) = (each for each in self.figure.data if each.name == name)
        ends = zip(trace.x[::3], trace.y[::3], trace.y[1::3], strict=True)
        return {self.names[x]: self.times(top, bottom) for x, top, bottom in ends}

    def sides(self):
        found = {}
        for box in (each for each in self.layout.shapes if each.type == "rect"):
            inside = {name for x, name in self.names.items() if box.x0 < x < box.x1}
            found.setdefault(box.fillcolor, set()).update(inside)
        return list(found.values())

    def lifeline_of(self, text):
        return self.names[self.labels[text].x]


def drawn(*faults, model=relay, **filters):
    return Diagram(charts.sequence_diagram(quiet_run(model, *faults), **filters))


@pytest.mark.parametrize(("duration", "rows"), [(1.5, [1.5, 2]), (0.2, [1.5]), (9, [1.5, 2, 3, 4])])
def test_a_pause_spans_the_rows_until_its_end(duration, rows):
    diagram = drawn(Pause(service="b", start=1.5, duration=duration), start=0)
    assert diagram.bars("paused") == {"b": rows}


def test_an_agent_that_a_fault_struck_has_a_lifeline_with_the_label():
    diagram = drawn(Pause(service="idle", start=0.5, duration=0.1))
    assert list(diagram.bars("paused")) == ["idle"]
    assert diagram.lifeline_of("idle: pause for 100 ms") == "idle"


def test_a_diagram_of_messages_leaves_out_the_faults_of_other_agents_and_times():
    faults = Pause(service="idle", start=2.5), Pause(service="b", start=0.1, duration=0.1)
    assert not any("pause" in text for text in drawn(*faults, start=0).labels)


def test_a_partition_shows_its_sides():
    diagram = drawn(Partition(groups=[["a", "idle"], ["b"]], start=1.5, duration=1))
    assert diagram.sides() == [{"b"}, {"a", "idle"}]
    assert diagram.lifeline_of("a, idle | b: partition for 1 s") == "b"


def test_faults_of_a_link_a_clock_and_the_network_have_their_places():
    faults = (
        Latency(service="a -> b", delay=0.2, start=0.9, duration=0.2),
        ClockSkew(service="b", offset=-2, start=3.5, duration=0.1),
    )
    diagram = drawn(*faults, model=partial(relay, loss=0.01), start=0)
    assert diagram.lifeline_of("a -> b: latency +200 ms for 200 ms") == "a"
    assert diagram.lifeline_of("b: clock skew -2 s for 100 ms") == "b"
    assert diagram.bars("fault") == {"a": [0.9, 1], "b": [3.5]}
    assert diagram.sides() == [{"a", "b"}]


def test_a_crash_is_one_span_and_the_violation_a_line():
    diagram = Diagram(lab.explain(charged_twice()).plot())
    (line,) = (each for each in diagram.layout.shapes if each.type == "line")

    assert list(diagram.bars("down")) == ["bank"]
    assert sum("crash" in text for text in diagram.labels) == 1
    assert diagram.times(line.y0, line.y1) == [3.55]
    assert "“charged once”" in diagram.layout.title.text


@pytest.mark.parametrize(
    "fault",
    [
        Pause(service="a", start=4.05, duration=1),
        Latency(service="b", delay=0.5, start=3.9, duration=0.2),
    ],
)
def test_a_message_is_not_drawn_as_sent_during_a_pause_or_after_its_delay(fault):
    history = lab.explain(quiet_run(relay, fault)).history
    assert history.filter(event="sends").select("time", "agent").rows() == [(4, "a")]


def test_mermaid_has_a_note_on_the_paused_agent():
    run = quiet_run(relay, Pause(service="b", start=1.5, duration=1))
    assert "Note over p1: b#58; pause for 1 s" in mermaid(run)


def test_many_long_names_are_shortened_distinctly_and_remain_available():
    first, second, *others = LONG_NAMES
    split = Partition(groups=[[first, second], ["a", "b", *others]], start=0.5, duration=0.1)
    crash = Crash(service=others[0], start=0.7, duration=0.1)
    diagram = drawn(split, crash, model=partial(relay, idle=LONG_NAMES))

    assert {first, second, others[0]} <= set(diagram.names.values())
    assert len(diagram.names) <= 8
    assert {
        "…west_1…",
        "…west_2…",
        "…west_1…, …west_2… | a and 16 more: partition for 100 ms",
    } <= set(diagram.labels)


def test_headlines_count_several_partitions():
    def model(seed=1):
        sim = payments(seed)
        for name in LONG_NAMES:
            sim.components["agent_registry", "agents"].register(name, behaviour=print)
        return sim

    faults = [
        Partition(groups=[["bank"], ["shop", *LONG_NAMES[n:]]], start=start, duration=0.1)
        for n, start in enumerate((3.055, 3.555))
    ]
    run = quiet_run(model, *faults, Crash(service="bank", start=3.7, duration=0.1))

    for headline in (lab.explain(run).headline, lab.impact(run).headline):
        assert "2 partitions" in headline
        assert "storage_replica" not in headline
