"""The trouble and the explained session of a report on agents."""

from functools import partial

import pytest

from foundation_lab import Crash, inject
from foundation_lab.agents import PeerSession
from foundation_lab.analytics.agents.idle_agents import stalls
from foundation_lab.analytics.summaries.tokens import failed_calls
from foundation_lab.reporting.findings.agents import reasons, trouble
from foundation_lab.telemetry import events as e
from tests.analytics.summaries.reading import columns_of, rows_of
from tests.recording.sessions.teams import team
from tests.reporting.worlds import play


def sessions(*ends, until=10, **options):
    """Return a run with a session for each end: its time or ``None``, and its error."""
    sim, _, (ada, *_) = team(**options)
    for time, error in ends:
        session = PeerSession(ada, "probe")
        if time is not None:
            sim.call_at(time, partial(session.fail, error) if error else session.complete)
    sim.run(until=until)
    return sim


def of(function, sim):
    return function(sim.recording)


def test_the_oldest_open_session_is_explained():
    assert of(reasons, sessions((None, None), (None, None))) == [
        (
            "An open session",
            (
                "The session 'probe-1', begun at 0 s, was still open at the end, after 10 s. No "
                "message was lost, and no agent was down."
            ),
        )
    ]
    assert of(trouble, sessions((None, None), until=0.1)) != []


def test_failures_are_counted_before_one_with_the_most_frequent_error_is_explained():
    sim = sessions((1, "rare"), (2, "outbid"), (3, "outbid"), (4, "outbid"), (5, "late"))
    assert of(trouble, sim) == [
        (
            "5 of 5 sessions of agents failed from 1 s to 5 s (3 sessions of `probe` failed with "
            "outbid, 1 session of `probe` failed with rare)"
        )
    ]
    assert of(reasons, sim) == [
        ("Failed sessions", "3 failed with outbid, 1 failed with rare, 1 failed with late."),
        (
            "A failed session",
            (
                "The session 'probe-3' failed with outbid at 3 s, after 3 s. No message was lost, "
                "and no agent was down."
            ),
        ),
    ]


def test_the_first_disputed_session_is_explained_before_any_failure():
    sim, _, (ada, *_) = team()
    PeerSession(ada, "probe").fail("outbid")
    for session in (PeerSession(ada, "probe"), PeerSession(ada, "probe")):
        session.complete("x")
        session.complete("y")
        session.fail("lost")
    assert of(reasons, sim) == [
        ("Failed sessions", "1 failed with outbid."),
        (
            "A disputed session",
            (
                "The session 'probe-2' completed at 0 s, after 0 s. Its result was 'x', but it "
                "was ended again with the result 'y' at 0 s, with the error 'lost' at 0 s. No "
                "message was lost, and no agent was down."
            ),
        ),
    ]


def test_lost_messages_are_trouble_only_without_sessions():
    sim, _, (ada, bela, *_) = team(loss=1)
    ada.send("bela", "hello")
    inject(sim, bela, Crash(start=1))
    sim.run(until=2)
    assert of(trouble, sim) == [
        "agents lost 1 of 1 message in the whole run (1 in the network)",
        "1 agent crashed and stayed down",
    ]
    PeerSession(ada, "probe").fail("outbid")
    assert of(trouble, sim) == [
        (
            "1 of 1 session of agents failed in the whole run (1 session of `probe` failed with "
            "outbid)"
        ),
        "1 agent crashed and stayed down",
    ]


# -- Agents that stall -----------------------------------------------------------------------------


def inbox(arrivals, handled=(), state="busy", name="ada"):
    """Return the events of messages that arrive, and of the first ones with (end, duration)."""

    def route(number):
        return "", f"{name}{number}", "zoe", name, "note"

    return [
        (0, e.agent.StateChange(name, "registered", state, "test")),
        *((at, e.coordination.MessageReceived(*route(n), 0.0)) for n, at in enumerate(arrivals)),
        *(
            (at, e.coordination.MessageHandled(*route(n), took, 0))
            for n, (at, took) in enumerate(handled)
        ),
    ]


@pytest.mark.parametrize(
    ("script", "is_stalled"),
    [
        (inbox([89, 95]), True),
        (inbox([91, 95]), False),
        (inbox([1]), False),
        (inbox([1], state="starting"), True),
        (inbox([0, 1, 2], [(95, 1.0)]), False),
        (inbox([0, 1, 2], [(95, 1.0)], "starting"), True),
        (inbox([0, 1, 2], [(50, 24.0)]), True),
        (inbox([0, 1, 2], [(50, 26.0)]), False),
    ],
)
def test_messages_must_wait_long_for_the_run_and_for_the_agent(script, is_stalled):
    assert bool(stalls(play(script, until=100))) == is_stalled


def test_stalled_agents_are_grouped_by_their_state_and_the_first_are_named():
    states = dict.fromkeys("abc", "paused") | {"d": "idle"}
    script = [each for name, state in states.items() for each in inbox([1, 2], (), state, name)]
    assert stalls(play(script, until=100)) == [
        "3 agents (a, b, c) stayed paused, which left 6 messages unhandled",
        "1 agent (d) stopped taking messages, which left 2 messages unhandled",
    ]


@pytest.mark.parametrize(
    ("since", "invited", "is_named"), [(89, 89, True), (91, 95, False), (50, 49, False)]
)
def test_agent_that_was_invited_during_a_long_start_is_named(since, invited, is_named):
    script = [
        (since, e.agent.StateChange("ada", "registered", "starting", "test")),
        (invited, e.coordination.Started("s", "vote", ("ada",))),
    ]
    assert bool(stalls(play(script, until=100))) == is_named


# -- Language models -------------------------------------------------------------------------------


def call(agent="ada", outcome="ok", reason="stop", tokens=0, cost=0.0):
    return 1, e.model.Call("llm", agent, "small", outcome, reason, tokens, 1, cost, 1.0)


def test_only_a_rate_limit_counts_as_a_refusal():
    def text(*ends):
        return failed_calls(play([call(), *(call("ada", *each) for each in ends)], until=2))

    assert text() is failed_calls(play([], until=1)) is None
    assert text(("rejected", "503"), ("error", "500")) == "2 of 3 calls to language models failed"
    assert (
        text(("rejected", "quota"), ("error", "RateLimitError"), ("ok", "429"))
        == "2 of 4 calls to language models failed (the provider refused 2 with HTTP 429)"
    )


def test_table_of_tokens_begins_with_the_largest_user_and_has_costs_if_there_are_any():
    def table(cost):
        script = [call(tokens=1), call("bela", "rejected"), call("bela", tokens=9, cost=cost)]
        run = play(script, until=2)
        return list(columns_of(run, "tokens")), rows_of(run, "tokens")

    assert table(0.5) == (
        [
            "agent",
            "model",
            "calls",
            "failed",
            "rate limited (429)",
            "input tokens",
            "output tokens",
            "tokens",
            "cost (USD)",
        ],
        (("bela", "small", 2, 1, 1, 9, 2, 11, 0.5), ("ada", "small", 1, 0, 0, 1, 1, 2, 0)),
    )
    assert "cost (USD)" not in table(0.0)[0]
    assert rows_of(play([], until=1), "tokens") == ()


def test_an_overdue_session_is_explained_although_a_slow_protocol_has_an_older_one():
    sim, _, (ada, *_) = team()
    sim.call_at(9, PeerSession(ada, "slow").complete)
    PeerSession(ada, "slow")
    PeerSession(ada, "quick")
    sim.run(until=10)
    assert "'quick-1'" in of(reasons, sim)[0][1]


def test_the_last_state_of_an_agent_counts():
    paused = (3, e.agent.StateChange("ada", "busy", "paused", "test"))
    assert "stayed paused" in stalls(play([*inbox([1, 2]), paused], until=100))[0]


def test_a_mailbox_stalls_too_although_it_has_no_state():
    assert "stopped taking messages" in stalls(play(inbox([1, 2])[1:], until=100))[0]
