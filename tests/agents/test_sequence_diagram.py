"""Rows, folds, lifelines and filters of sequence diagrams."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import json
from itertools import product

import pytest

from foundation_lab import Crash, Simulation, inject, lab
from foundation_lab.agents import Network
from foundation_lab.analytics import known_messages, messages
from foundation_lab.reporting import charts
from foundation_lab.reporting.sequence_diagram import mermaid, sequence_diagram
from foundation_lab.units.formatting import duration_text
from tests.food_delivery import food_delivery


@pytest.fixture(scope="module")
def recording():
    """Ada answers 20 tasks of a second; Bela crashes during her task, and gets it again."""
    sim = Simulation(seed=1)
    network = Network(sim)

    async def work(mailbox):
        async for message in mailbox:
            await asyncio.sleep(1)
            mailbox.reply(message, "done")

    async def plan(mailbox):
        for number in range(20):
            await mailbox.request("ada", f"task {number}")
        with sim.telemetry.context(correlation_id="c0ffee"):
            await mailbox.request("bela", "check", timeout=5, tries=2)

    network.mailbox("ada", main=work)
    inject(sim, network.mailbox("bela", main=work), Crash(start=20.5, down_for=2))
    sim.run_async(plan(network.mailbox("planner")))
    return sim.recording


def texts(figure):
    return [each.text for each in figure.layout.annotations]


def test_repetitions_are_folded_and_crashes_stand_between_the_messages(recording):
    figure = sequence_diagram(recording)
    assert texts(figure)[3:] == [
        "request: task 0",
        "reply: done",
        "↻ 2 messages above: 19 more times, until 20 s",
        "request: check (receiver_failed)",
        "crashed",
        "restarted",
        "request: check",
        "reply: done",
    ]
    bars = {trace.name: (trace.x[:2], trace.y[:2]) for trace in figure.data}
    assert bars["work"] == ((1, 1), (1, 2))
    assert bars["down"] == ((2, 2), (4.8, 6))
    assert "Note over p2: crashed" in mermaid(recording, fold=True)


def test_each_message_has_its_row_and_the_names_are_repeated(recording):
    figure = sequence_diagram(messages(recording), fold=False)
    assert len({each.y for each in figure.layout.annotations if ": " in each.text}) == 43
    assert texts(figure).count("planner") == 3


@pytest.mark.parametrize(
    ("filters", "times"),
    [
        ({"agent": "bela"}, [20, 25, 26]),
        ({"agent": ["ada"], "start": "19s", "end": 20}, [19, 19]),
        ({"request": "c0ffee"}, [20, 25, 26]),
        ({"request": "net-42"}, [25, 26]),
    ],
)
def test_frame_and_diagram_have_the_same_filters(recording, filters, times):
    assert messages(recording, **filters)["sent"].to_list() == times
    shown = texts(sequence_diagram(recording, **filters))
    assert sum(": " in text for text in shown) == len(times)
    assert ("crashed" in shown) == (20 in times)


@pytest.mark.parametrize("name", ["agent", "request"])
def test_unknown_name_in_a_filter_is_refused(recording, name):
    with pytest.raises(ValueError, match=f"No messages found for {name}='zoe'"):
        sequence_diagram(recording, **{name: "zoe"})


def test_printed_frame_shows_body_and_outcome(recording):
    assert {"from", "to", "body", "outcome"} <= set(str(messages(recording)).split())


def test_known_messages_are_found_by_the_id_of_an_answer(recording):
    assert known_messages(recording, "ada", "net-4")["body"].to_list() == ["task 0", "task 1"]
    with pytest.raises(ValueError, match="message_id"):
        known_messages(recording, "ada", "net-0")


def tender(begins_after):
    sessions = food_delivery().sessions
    return sessions.filter(sessions["start"] > begins_after).sort("start").row(0, named=True)


@pytest.mark.parametrize(("start", "outages"), [(0, []), (80, ["crashed"]), (105, [])])
def test_diagram_of_a_session_has_its_messages_its_result_and_only_its_outages(start, outages):
    run, session = food_delivery(), tender(start)
    figure = charts.sequence_diagram(run, request=session["session_id"])
    shown = texts(figure)
    assert [text for text in shown if text in {"crashed", "restarted"}] == outages
    assert f"result: {session['result']}" in shown
    assert sum(": " in text for text in shown) == session["messages"] + 1
    assert (
        figure.layout.title.text == f"A tender completed after {duration_text(session['duration'])}"
    )
    assert ("crashed" in mermaid(run, request=session["correlation_id"])) == bool(outages)


def test_bids_are_rounded_and_their_tooltips_are_not():
    run, request = food_delivery(), tender(0)["session_id"]
    body = messages(run, request=request).filter(kind="propose")["body"][0]
    figure = charts.sequence_diagram(run, request=request)
    first = next(text for text in figure.layout.annotations if text.text.startswith("propose"))
    assert first.text.endswith(f",{json.loads(body)[1]:.4g}]")
    assert body in first.hovertext


def test_without_a_filter_one_session_is_shown_with_the_way_to_others():
    layout = charts.sequence_diagram(food_delivery()).layout
    assert layout.height < 800
    assert layout.title.text.startswith("A tender ")
    assert layout.title.subtitle.text.endswith("select others with request=, agent= or start=")


def test_without_a_filter_or_sessions_the_first_screen_is_shown():
    sim = Simulation(seed=1)
    network = Network(sim)
    network.mailbox("ada")
    for letters in product("abcdefg", repeat=2):
        network.send("ada", "ada", "".join(letters))
    note = sequence_diagram(sim.recording).layout.title.subtitle.text
    assert note.startswith("the first 36 of 49 messages; select others")
    assert sequence_diagram(sim.recording, start=0).layout.title.subtitle.text == "49 messages"


def test_plot_draws_a_session_as_its_diagram_and_a_request_as_its_waterfall():
    run, session = food_delivery(), tender(0)
    diagram = lab.plot(run, request=session["session_id"])
    assert texts(diagram) == texts(sequence_diagram(run, request=session["session_id"]))
    assert lab.plot(run, request=session["session_id"], title="Mine").layout.title.text == "Mine"
    waterfall = lab.plot(run, request=session["correlation_id"])
    assert waterfall.to_json() == charts.waterfall(run, session["correlation_id"]).to_json()


def test_a_picture_of_many_messages_has_all_heads_of_arrows(recording):
    figure = sequence_diagram(messages(recording), fold=False)
    assert figure.svg().count('transform="scale(1.1)"') == 43
