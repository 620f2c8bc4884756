from __future__ import annotations

import cProfile
from collections import Counter
from itertools import product
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import given, settings, strategies as st

from foundation_lab.agents import (
    AgentRegistry,
    Coordinator,
    MajorityVote,
    Network,
    Session,
    majority,
)
from foundation_lab.agents.protocols import ONE_VOTE, Poll
from foundation_lab.agents.protocols.majority_vote import Decision, _outcome
from foundation_lab.distributions.distribution import Distribution, exponential
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing import judge

if TYPE_CHECKING:
    from collections.abc import Generator

CHOICES = ("red", "green", "blue")


@st.composite
def open_votes(draw: st.DrawFn) -> tuple[dict[str, str], int, int, int]:
    electorate = draw(st.integers(1, 6))
    cast = draw(st.lists(st.sampled_from(CHOICES), max_size=electorate))
    absent = draw(st.integers(0, electorate - len(cast)))
    quorum = draw(st.integers(majority(electorate), electorate))
    return {f"a{k}": choice for k, choice in enumerate(cast)}, electorate, quorum, absent


def winner(votes: list[str], quorum: int) -> str | None:
    return next((c for c, n in Counter(votes).items() if n >= quorum), None)


def decide(votes: dict[str, str], electorate: int, quorum: int, *, absent: int) -> Decision | None:
    leader, most = next(iter(Counter(votes.values()).most_common()), (None, 0))
    return _outcome(leader, most, electorate - len(votes) - absent, electorate, quorum)


@given(open_votes())
def test_vote_is_decided_when_no_further_votes_can_change_it(
    case: tuple[dict[str, str], int, int, int],
) -> None:
    votes, electorate, quorum, absent = case
    remaining = electorate - len(votes) - absent
    outcomes = {
        winner([*votes.values(), *more], quorum)
        for left in range(remaining + 1)
        for more in product(CHOICES, repeat=left)
    }
    decision = decide(votes, electorate, quorum, absent=absent)
    assert (decision is not None) == (len(outcomes) == 1)
    if decision is not None:
        assert {decision.choice} == outcomes
        assert decision.votes == max(Counter(votes.values()).values(), default=0)


@given(open_votes(), st.sampled_from(CHOICES))
def test_later_votes_do_not_change_a_decision(
    case: tuple[dict[str, str], int, int, int], late: str
) -> None:
    votes, electorate, quorum, absent = case
    decision = decide(votes, electorate, quorum, absent=absent)
    if decision is not None and len(votes) + absent < electorate:
        later = decide({**votes, "late": late}, electorate, quorum, absent=absent)
        assert later is not None
        assert later.choice == decision.choice


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"choices": []}, "unique strings"),
        ({"choices": "yes"}, "unique strings"),
        ({"choices": ["yes", "yes"]}, "unique strings"),
        ({"choices": ["yes", "no_majority"]}, "'no_majority', which is reserved"),
        ({"choices": ["yes"], "weights": [1, 2]}, "Expected 1 non-negative"),
        ({"choices": ["yes"], "weights": [0]}, "at least one of them positive"),
        ({"choices": ["yes"], "resend_interval": 0}, "resend_interval=0"),
    ],
    ids=str,
)
def test_invalid_arguments_raise(arguments: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        MajorityVote("q", **arguments)


# -- Sessions over a network -------------------------------------------------------------------


def hold(
    seed: int,
    opinions: dict[str, str | None],
    *,
    think: dict[str, float | Distribution] | None = None,
    timeout: float = 10.0,
    quorum: int | None = None,
    resend_interval: float | None = None,
    **network: Any,
) -> tuple[Simulation, Coordinator, Session]:
    sim = Simulation(seed=seed)
    registry = AgentRegistry(sim, network=Network(sim, **network))
    for agent_id in opinions:
        registry.register(agent_id, think_time=(think or {}).get(agent_id, 0.0))
    coordinator = Coordinator(sim, registry)
    vote = MajorityVote(
        "which?",
        CHOICES,
        quorum=quorum,
        ballot=lambda agent: opinions[agent.agent_id],
        resend_interval=resend_interval,
    )
    return sim, coordinator, coordinator.coordinate(opinions, vote, timeout=timeout)


def test_choice_with_more_than_half_of_the_votes_wins() -> None:
    sim, _, session = hold(1, {"a": "red", "b": "blue", "c": "red"}, latency=0.1)
    sim.run()
    assert (session.status, session.result) == ("completed", "red")
    [decision] = sim.recording.frame(MajorityVote.Decision).rows(named=True)
    assert (decision["choice"], decision["votes"], decision["electorate"]) == ("red", 2, 3)
    votes = sim.recording.frame(MajorityVote.Vote).select("agent_id", "choice").rows()
    assert votes == [("a", "red"), ("b", "blue"), ("c", "red")]


def test_decision_does_not_wait_for_the_slowest_vote() -> None:
    think: dict[str, float | Distribution] = {"a": 1.0, "b": 2.0, "c": 9.0}
    sim, coordinator, session = hold(2, dict.fromkeys("abc", "red"), think=think)
    sim.run()
    assert (session.result, session.duration) == ("red", 2.0)
    assert sim.recording.frame(MajorityVote.Vote)["agent_id"].to_list() == ["a", "b"]
    assert sim.now == 2.0
    assert {a.state.value for a in coordinator.registry} == {"idle"}


def test_vote_in_transit_at_the_decision_is_dropped() -> None:
    think: dict[str, float | Distribution] = {"c": 0.5}
    sim, _, session = hold(3, dict.fromkeys("abc", "red"), think=think, latency=1.0)
    sim.run()
    assert session.duration == 2.0
    assert sim.recording.frame(Network.MessageDropped)["reason"].to_list() == ["session_over"]


def test_vote_fails_as_soon_as_a_tie_is_certain() -> None:
    think: dict[str, float | Distribution] = {"a": 1.0, "b": 2.0, "c": 3.0, "d": 4.0}
    opinions: dict[str, str | None] = {"a": "red", "b": "blue", "c": "blue", "d": "red"}
    sim, _, session = hold(4, opinions, think=think)
    sim.run()
    assert (session.status, session.error, session.duration) == ("failed", "no_majority", 4.0)
    [decision] = sim.recording.frame(MajorityVote.Decision).rows(named=True)
    assert (decision["choice"], decision["votes"]) == ("no_majority", 2)


def test_vote_fails_as_soon_as_no_choice_can_win() -> None:
    think: dict[str, float | Distribution] = {"a": 1.0, "b": 2.0, "c": 3.0}
    opinions: dict[str, str | None] = {"a": "red", "b": "blue", "c": "red"}
    sim, _, session = hold(5, opinions, think=think, quorum=3)
    sim.run()
    assert (session.error, session.duration) == ("no_majority", 2.0)


def test_abstentions_keep_the_vote_open_until_the_timeout() -> None:
    sim, _, session = hold(6, {"a": "red", "b": None, "c": None}, timeout=4.0)
    sim.run()
    assert (session.error, session.duration) == ("timeout", 4.0)


def test_vote_with_lost_requests_ends_at_its_timeout() -> None:
    sim, coordinator, session = hold(7, dict.fromkeys("abc", "red"), loss=1.0, timeout=4.0)
    sim.run()
    assert (session.error, session.duration, sim.now) == ("timeout", 4.0, 4.0)
    assert {a.state.value for a in coordinator.registry} == {"idle"}


def test_resending_replaces_lost_messages() -> None:
    sim, _, session = hold(
        8, dict.fromkeys("abcde", "red"), loss=0.5, latency=0.1, resend_interval=1.0, timeout=99.0
    )
    sim.run()
    assert session.result == "red"
    assert session.duration is not None
    assert session.duration > 1.0
    sent = sim.recording.frame(Network.MessageSent)
    assert set(sent.filter(sent["from"] == "coordinator")["time"].round(9)) > {0.0, 1.0}


def test_only_the_first_vote_of_an_agent_counts() -> None:
    sim, _, session = hold(
        9,
        {"a": "red", "b": "red", "c": "blue", "d": "blue", "e": "red"},
        think={"e": 20.0},
        latency=3.0,
        resend_interval=2.0,
        timeout=99.0,
    )
    sim.run(until=16)
    received = sim.recording.frame(Network.MessageReceived)
    assert received.filter(received["from"] == "a").height > 1
    assert sorted(sim.recording.frame(MajorityVote.Vote)["agent_id"]) == ["a", "b", "c", "d"]
    sim.run()
    assert session.result == "red"


class CountsEveryMessage(MajorityVote):
    """A vote whose coordinator does not recognise repeated messages."""

    def run(self, session: Session) -> Generator[Any, Any, str]:
        Poll(session, "vote_request", "vote", self.question, resend_interval=None).ask()
        for _ in range(majority(len(session.participants))):
            item: Any = yield from session.next()
            session.sim.telemetry.emit(self.Vote(session.session_id, item.sender, item.body))
        return str(item.body)


@pytest.mark.parametrize(("rules", "violated"), [(MajorityVote, False), (CountsEveryMessage, True)])
def test_a_repeated_message_is_not_a_second_vote(
    rules: type[MajorityVote], *, violated: bool
) -> None:
    sim = Simulation(seed=11)
    registry = AgentRegistry(sim, network=Network(sim, duplication=1.0))
    for name in "abc":
        registry.register(name)
    vote = rules("q", CHOICES, ballot=lambda _agent: "red")
    Coordinator(sim, registry).coordinate("abc", vote, timeout=5.0)
    sim.run()
    assert bool(judge(sim.recording, ONE_VOTE).violated) is violated


def test_repeated_vote_of_an_agent_is_the_same() -> None:
    sim = Simulation(seed=10)
    registry = AgentRegistry(sim, network=Network(sim, latency=3.0))
    asked = Counter[str]()

    def ballot(agent: Any) -> str:
        asked[agent.agent_id] += 1
        return "red"

    registry.register("a")
    vote = MajorityVote("q", CHOICES, ballot=ballot, resend_interval=1.0)
    session = Coordinator(sim, registry).coordinate(["a"], vote, timeout=20.0)
    sim.run()
    assert session.result == "red"
    assert asked == {"a": 1}


def test_partition_blocks_votes_until_it_heals() -> None:
    sim, coordinator, session = hold(
        11, dict.fromkeys("abc", "red"), latency=0.1, resend_interval=1.0
    )
    coordinator.network.partition([["coordinator", "a"], ["b", "c"]])
    sim.call_at(3.5, coordinator.network.heal)
    sim.run()
    assert session.result == "red"
    assert session.duration == pytest.approx(4.2)
    reasons = Counter(sim.recording.frame(Network.MessageDropped)["reason"])
    assert reasons == {"partition": 8, "session_over": 1}  # the third vote came with the second


def test_killed_agent_stays_in_the_electorate() -> None:
    think: dict[str, float | Distribution] = {"b": 5.0, "c": 5.0}
    opinions: dict[str, str | None] = dict.fromkeys("abc", "red")
    sim, coordinator, session = hold(12, opinions, think=think)
    sim.call_at(1.0, coordinator.registry.get("b").kill)
    sim.run()
    assert (session.result, session.duration) == ("red", 5.0)
    sim, coordinator, session = hold(12, opinions, think=think)
    sim.call_at(1.0, coordinator.registry.get("b").kill)
    sim.call_at(2.0, coordinator.registry.get("c").kill)
    sim.run()
    assert (session.error, session.duration) == ("no_majority", 2.0)
    assert list(session.lost) == ["b", "c"]


def test_vote_counts_after_its_agent_was_killed() -> None:
    think: dict[str, float | Distribution] = {"b": 5.0, "c": 9.0}
    sim, coordinator, session = hold(13, dict.fromkeys("abc", "red"), think=think)
    sim.call_at(1.0, coordinator.registry.get("a").kill)
    sim.run()
    assert (session.result, session.duration) == ("red", 5.0)


def test_invalid_quorum_propagates() -> None:
    sim, _, session = hold(14, dict.fromkeys("abc", "red"), quorum=1)
    assert session.process is not None
    with pytest.raises(ValueError, match=r"quorum=1.* 3"):
        sim.run(until=session.process)


def test_invalid_ballot_propagates() -> None:
    sim, _, _ = hold(15, {"a": "purple"})
    with pytest.raises(ValueError, match=r"'a'.* 'purple'\. The ballot.* one of red, green"):
        sim.run()


def test_random_votes_follow_their_weights() -> None:
    sim = Simulation(seed=16)
    registry = AgentRegistry(sim, network=Network(sim))
    registry.register("a")
    coordinator = Coordinator(sim, registry)
    vote = MajorityVote("q", ["yes", "no"], weights=[3, 1])
    coordinator.repeat(["a"], vote, interval=1.0, timeout=0.5, times=400)
    sim.run()
    counts = Counter(sim.recording.frame(MajorityVote.Vote)["choice"])
    assert counts["yes"] + counts["no"] == 400
    assert 270 <= counts["yes"] <= 330  # 300, give or take 3.5 standard deviations


@settings(max_examples=30, deadline=None)
@given(seed=st.integers(0, 2**32), loss=st.floats(0, 0.9), agents=st.integers(1, 7))
def test_every_vote_ends_in_time_without_violations(seed: int, loss: float, agents: int) -> None:
    sim = Simulation(seed=seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=exponential(0.2), loss=loss))
    ids = [f"a{k}" for k in range(agents)]
    for agent_id in ids:
        registry.register(agent_id, think_time=exponential(0.5))
    coordinator = Coordinator(sim, registry)
    vote = MajorityVote("q", ["yes", "no"], resend_interval=0.7)
    session = coordinator.coordinate(ids, vote, timeout=5.0)
    sim.telemetry.attach("laws", "**", lambda _r: sim.check_invariants(), on_error="raise")
    sim.run()
    sim.check_invariants()
    assert session.duration is not None
    assert session.duration <= 5.0
    assert (session.error == "timeout") == (session.duration == 5.0)
    decisions = sim.recording.frame(MajorityVote.Decision).height
    assert decisions == (session.error != "timeout")
    if session.result is not None:
        counts = Counter(sim.recording.frame(MajorityVote.Vote)["choice"])
        assert counts[session.result] == majority(agents)


@pytest.mark.usefixtures("no_garbage_collection")
def test_work_of_a_vote_is_proportional_to_its_messages() -> None:
    class Choice(str):
        """Makes each counting of a vote a call that the profiler sees."""

        __slots__ = ()

        def __hash__(self) -> int:
            return super().__hash__()

    def calls(size: int) -> int:
        sim = Simulation(seed=1)
        registry = AgentRegistry(sim, network=Network(sim))
        agents = [registry.register(str(number)) for number in range(size)]
        for agent in agents[::4]:
            agent.kill()
        names, vote = [agent.name for agent in agents], MajorityVote("q", [Choice("yes")])
        session = Coordinator(sim, registry).coordinate(names, vote, timeout=5.0)
        with cProfile.Profile() as profile:
            sim.run()
        assert session.result == "yes"
        return sum(entry.callcount for entry in profile.getstats())

    calls(100)  # the first run in a process also fills caches
    assert calls(800) < 8.5 * calls(100)
