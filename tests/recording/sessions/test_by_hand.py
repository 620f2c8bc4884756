"""The sessions in a few events that are written by hand."""

from itertools import count

import polars as pl
import pytest

from foundation_lab import Simulation
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.sessions import legacy as guessed
from foundation_lab.recording.sessions.table import (
    SCHEMA,
    are_sessions,
    ended_sessions,
    sessions_of,
)
from foundation_lab.telemetry.events import coordination

SOLD, ELECTED = "foundation.auction.sold", "foundation.election.elected"
ENDED, INFORMED = "foundation.two_phase_commit.ended", "foundation.gossip.informed"

EMPTY = Simulation(seed=1).recording


class Events:
    """Stands for a recording of revision 3; events are added in the order of their times."""

    facts = Facts(revision=3)

    def __init__(self, end=100):
        self.horizon, self.counts, self._sequences = (0, end), {}, count()

    def add(self, event, time, **fields):
        row = {"sequence": next(self._sequences), "time": float(time), **fields}
        self.counts.setdefault(getattr(event, "event_name", event), []).append(row)

    def send(self, time, route, kind, body=None, session_id=""):
        """Add a message with a route such as ``ada>bela``, and return its id."""
        ends = dict(zip(("from", "to"), route.split(">"), strict=True))
        fields = {"message_id": f"{route} {time}", "type": kind, "session_id": session_id}
        self.add(coordination.MessageSent, time, body=body, **ends, **fields)
        return fields["message_id"]

    def arrive(self, time, message_id):
        self.add(coordination.MessageReceived, time, message_id=message_id)

    def drop(self, time, message_id, reason):
        self.add(coordination.MessageDropped, time, message_id=message_id, reason=reason)

    def start(self, time, session_id, agents=()):
        fields = {"session_id": session_id, "protocol": "majority_vote", "agents": list(agents)}
        self.add(coordination.Started, time, **fields)

    def frame(self, event, columns=None):
        rows = self.counts.get(getattr(event, "event_name", event), [])
        frame = pl.DataFrame(rows, None if isinstance(event, str) else EMPTY.frame(event).schema)
        return frame.select(columns or pl.all())


def rows(events, *columns):
    return ended_sessions(events).select(columns).rows()


def test_failures_alone_are_sessions_in_the_order_of_their_ends():
    events = Events()
    for name in ("head-office-vote-1", "b", "c", "running"):
        events.start(1, name)
    errors = {"c": "cancelled", "b": "no_quorum", "head-office-vote-1": "timeout", "old": "timeout"}
    for name, error in errors.items():
        events.add(coordination.Failed, 3, session_id=name, error=error, duration=2.5)
    assert rows(events, "outcome", "error", "protocol", "start", "service", "messages") == [
        ("cancelled", "cancelled", "majority_vote", 1, None, 0),
        ("error", "no_quorum", "majority_vote", 1, None, 0),
        ("timeout", "timeout", "majority_vote", 1, "head-office", 0),
        ("timeout", "timeout", "(unknown)", 0.5, None, 0),
    ]
    assert set(ended_sessions(events)["duration"]) == {2.5}


def test_answers_are_the_messages_of_others_that_reach_the_leader_in_time():
    events = Events()
    events.start(1, "s", ["bela", "absent"])

    def send(time, route, kind="ballot"):
        return events.send(time, route, kind, session_id="s")

    events.arrive(1.5, send(1, "ada>bela"))
    events.arrive(1.5, send(1.5, "ada>ada"))
    events.arrive(2, twice := send(1.5, "bela>ada"))
    events.arrive(2.5, twice)
    events.arrive(2.5, send(2.5, "rival>ada", "vote?"))
    events.drop(2.5, send(2.5, "lost>ada"), "loss")
    events.drop(2.5, send(2.5, "cut>ada"), "partition")
    events.arrive(3, send(2.5, "chen>ada"))
    events.add(coordination.Completed, 3, session_id="s", result="yes", duration=2.0)
    events.arrive(3, late := send(3, "dora>ada"))
    events.drop(3, late, "session_over")
    events.arrive(3.5, send(3, "emil>ada"))
    events.send(4, "ada>bela", "hello")

    found = sessions_of(events)
    assert sorted(found.answers(found.ended)["from", "wait"].rows()) == [("bela", 1), ("chen", 2)]
    assert found.ended["service", "messages", "lost", "late", "agents"].rows() == [
        ("ada", 9, 2, 1, ["bela", "absent"])
    ]


@pytest.mark.parametrize(
    ("needed", "active", "end", "gave_up"),
    [(4, 1, 15, False), (4, 1, 15.5, True), (1, 3, 16, False), (1, 3, 16.5, True)],
)
def test_session_gives_up_after_more_silence_than_it_or_any_other_needed(
    needed, active, end, gave_up
):
    events = Events(end)
    events.start(0, "slow vote")
    events.send(0, "ada>bela", "offer", "vase")
    events.add(SOLD, needed, item="vase", buyer="bela")
    events.add(coordination.Completed, 9, session_id="slow vote", result="yes", duration=9.0)
    events.send(10, "ada>bela", "offer", "lamp")
    events.arrive(10 + active, events.send(10.5, "bela>ada", "bid", '["lamp", 3]'))
    assert rows(events, "session_id", "error", "duration", "time", "sequence") == [
        ("auction-vase", None, needed, needed, 2),
        ("slow vote", None, 9, 9, 3),
        *[("auction-lamp", "no_result", None, 10 + active, 5)] * gave_up,
    ]


def test_new_offer_ends_the_auction_before_it_at_once():
    events = Events(end=3)
    for route in ("ada>bela", "ada>chen", "ada>bela"):
        message_id = events.send(0, route, "offer", "x" * 60 + "cut")
    events.send(0.5, "dora>emil", "offer", "x" * 60 + "cut")
    events.send(1, "dora>emil", "offer", "x" * 60, session_id="of the user")
    events.arrive(2, message_id)
    events.add(SOLD, 3, item="x" * 60 + "cut short", buyer="emil")
    found = sessions_of(events).ended
    assert set(found["session_id"]) == {"auction-" + "x" * 60}
    assert found["service", "outcome", "result", "messages", "agents"].rows() == [
        ("ada", "error", None, 3, ["bela", "chen"]),
        ("dora", "ok", "emil", 1, ["emil"]),
    ]


def test_second_candidate_of_a_term_opens_no_election_and_the_first_result_ends_it():
    events = Events()
    events.send(1, "ada>bela", "vote?", "[7, 0]")
    events.send(2, "bela>ada", "vote?", "[7, 0]")
    events.send(2, "ada>bela", "vote", "7")
    events.send(2, "ada>bela", "chat", "7")
    events.add(ELECTED, 3, term=7, agent_id="bela")
    events.add(ELECTED, 4, term=7, agent_id="ada")
    assert rows(events, "session_id", "service", "result", "duration", "messages") == [
        ("election-7", "ada", "bela", 2, 3)
    ]


@pytest.mark.parametrize(
    ("decision", "expected"),
    [("commit", ("ok", "commit", None)), ("abort", ("error", None, "aborted"))],
)
def test_transaction_ends_with_the_decision_of_its_coordinator(decision, expected):
    events = Events()
    events.send(1, "ada>bela", "prepare", "t")
    for time, name in ((2, "bela"), (4, "ada")):
        events.add(ENDED, time, transaction="t", agent_id=name, outcome=decision)
    assert rows(events, "outcome", "result", "error", "duration") == [(*expected, 3)]


def test_rumour_lasts_from_the_first_agent_that_knows_it_to_the_last():
    events = Events()
    events.add(INFORMED, 1, rumour="rain", agent_id="ada")
    events.send(2, "ada>bela", "rumour", "rain")
    for time, name in ((3, "bela"), (4, "bela"), (6, "chen")):
        events.add(INFORMED, time, rumour="rain", agent_id=name)
    events.add(INFORMED, 7, rumour="snow", agent_id="chen")
    assert rows(events, "service", "result", "error", "start", "time", "sequence") == [
        ("ada", "all informed", None, 1, 6, 4),
        ("chen", None, "no_result", 7, 7, 5),
    ]


@pytest.mark.parametrize("column", ["session_id", "protocol", "outcome", "sequence"])
def test_frame_without_a_main_column_has_no_sessions(column):
    assert are_sessions(pl.DataFrame(schema=SCHEMA))
    assert not are_sessions(pl.DataFrame(schema=SCHEMA).drop(column))


def test_messages_without_recorded_bodies_keep_their_sessions():
    events = Events()
    events.add(SOLD, 1, item="vase", buyer="bela")
    sent = pl.DataFrame({"type": ["offer"], "session_id": ""})
    assert guessed.with_session_ids(sent, guessed.shapes_in(events)).equals(sent)
