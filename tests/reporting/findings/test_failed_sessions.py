"""If every session of a protocol fails, or agents do nothing, the first sentence says so."""

import inspect
import re
from functools import partial

import pytest

from foundation_lab import Crash, Pause, inject
from foundation_lab.agents import Coordinator, PeerSession, protocols
from foundation_lab.agents.protocols import (
    Assignment,
    Auction,
    ContractNet,
    Election,
    FailureDetector,
    FencedLease,
    Gossip,
    MajorityVote,
    TwoPhaseCommit,
)
from foundation_lab.reporting.findings.agents import trouble
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer
from foundation_lab.scenario.build import build as build_scenario
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.agents import PROTOCOLS
from tests.plain_arguments import plain_arguments
from tests.recording.sessions.teams import NAMES, team


def opening(sim, *, is_trouble=True):
    found = answer(Evidence(sim.recording))
    assert found.is_trouble == is_trouble
    return " ".join([found.card.headline, *found.card.details, *found.card.findings])


def coordinated(protocol, **options):
    sim, registry, _ = team(**options)
    Coordinator(sim, registry).repeat(NAMES, protocol, interval=5, timeout=2, times=3)
    return sim


def begun_three_times(begin, **options):
    sim, _, agents = team(**options)
    for number in range(3):
        sim.call_at(1 + 5 * number, partial(begin, agents[0], f"subject{number}"))
    return sim


def vote():
    ballot = MajorityVote("who?", NAMES, ballot=lambda agent: agent.name)
    return coordinated(ballot)


def assignment():
    return coordinated(Assignment("dig"), think_time=3)


def auction(bid):
    rules = Auction(lambda agent, item: bid, reserve=5)
    return begun_three_times(rules.offer, behaviour=rules.handle)


def tender(**options):
    rules = ContractNet(NAMES[1:], lambda agent, task: None)
    return begun_three_times(rules.announce, behaviour=rules.handle, **options)


def transaction():
    rules = TwoPhaseCommit(NAMES[1:], vote=lambda agent, name: agent.name != "chen")
    return begun_three_times(rules.begin, behaviour=rules.handle, on_start=rules.start)


def rumour():
    rules = Gossip(rounds=1)
    return begun_three_times(rules.tell, behaviour=rules.handle, loss=1)


def election(*, pre_vote, loss):
    rules = Election(NAMES, timeout=4, pre_vote=pre_vote)
    return team(behaviour=rules.handle, on_start=rules.start, loss=loss)[0]


def lease():
    rules = FencedLease(duration=0.1)
    sim, _, agents = team(behaviour=rules.grant, loss=1)
    for agent in agents[:3]:
        agent.after(0, partial(rules.acquire, agent, "emil"))
    return sim


def detector():
    rules = FailureDetector(NAMES)
    return team(behaviour=rules.handle, on_start=rules.start, loss=1)[0]


def own():
    return begun_three_times(lambda agent, slot: PeerSession(agent, "paxos", slot).fail("outbid"))


FAILURES = [
    (MajorityVote, vote, "3 votes found no majority"),
    (Assignment, assignment, "3 sessions of `assignment` timed out"),
    (Auction, partial(auction, 1), "3 auctions missed the reserve"),
    (Auction, partial(auction, None), "3 auctions had no bid by the deadline"),
    (ContractNet, tender, "3 tenders got only refusals"),
    (ContractNet, partial(tender, loss=1), "3 tenders had no bid by the deadline"),
    (TwoPhaseCommit, transaction, "3 transactions aborted"),
    (Gossip, rumour, "3 rumours died out"),
    (Election, partial(election, pre_vote=False, loss=0), "3 elections ended without a leader"),
    (Election, partial(election, pre_vote=True, loss=1), "2 elections found no quorum"),
    (FencedLease, lease, "3 lease requests timed out"),
    (FailureDetector, detector, "20 heartbeat checks ended in a suspicion"),
    (PeerSession, own, "3 sessions of `paxos` failed with outbid"),
]


@pytest.mark.parametrize(
    ("build", "reason"), [each[1:] for each in FAILURES], ids=[each[2] for each in FAILURES]
)
def test_the_first_sentence_says_that_every_session_failed_and_why(build, reason):
    sim = build()
    sim.run(until=19)
    count = reason.split()[0]
    assert sim.recording.sessions["error"].count() == len(sim.recording.sessions) == int(count)
    ends = sim.recording.sessions["time"]
    first, last = (sim.recording.clock.text(time) for time in (ends.min(), ends.max()))
    when = f"at {first}" if first == last else f"from {first} to {last}"
    assert f"{count} of {count} sessions of agents failed {when} ({reason})" in opening(sim)


def test_every_protocol_is_made_to_fail():
    classes = [each for each in vars(protocols).values() if inspect.isclass(each)]
    rules = {each for each in classes if {"handle", "answer", "grant"} & vars(each).keys()}
    tested = {protocol for protocol, _, _ in FAILURES}
    coordinated_ones = {section.origins[0] for section in PROTOCOLS.values()}
    advice = f"add a run in which all its sessions fail to FAILURES in {__file__}"
    assert rules - tested - coordinated_ones == {protocols.CoordinationProtocol}, advice


@pytest.mark.parametrize("kind", sorted(PROTOCOLS.keys() - {"majority_vote"}))
def test_sessions_of_a_protocol_in_a_scenario_file_fail_if_all_messages_are_lost(kind):
    advice = f"add it to FAILURES in {__file__}, and leave it out of this test"
    keys = plain_arguments(PROTOCOLS[kind].origins[0], after=0, otherwise=advice)
    sessions = {"protocol": {"kind": kind, **keys}, "interval": 5, "timeout": 2, "times": 3}
    agents = {"members": NAMES, "network": {"loss": 1.0}, "sessions": sessions}
    data = {"name": "lost", "description": "?", "seed": 1, "horizon": 19, "agents": agents}
    sim = build_scenario(Scenario.model_validate(data))
    sim.run(until=19)
    assert sim.recording.sessions["protocol"].to_list() == [kind] * 3
    assert "3 of 3 sessions of agents failed" in opening(sim)


# -- Sessions that do not end once -----------------------------------------------------------------


def test_sessions_that_never_end_are_reported_with_their_progress():
    sim = begun_three_times(lambda agent, name: PeerSession(agent, "census", name).progress(2, 5))
    sim.run(until=21)
    expected = "3 sessions of agents were still open at the end, 'census-subject0' for 20 s"
    assert f"{expected} (it had reached 2 of 5)" in opening(sim)


def test_a_session_that_the_end_of_the_run_cuts_off_is_no_trouble():
    rules = Auction(lambda agent, item: 9, deadline=1)
    sim = begun_three_times(rules.offer, behaviour=rules.handle)
    sim.run(until=11.5)
    assert trouble(sim.recording) == []
    assert opening(sim, is_trouble=False) == "`auction` p99 peaked at 1 s. No auctions failed."


def test_a_session_with_two_results_is_trouble():
    sim, _, agents = team()
    session = PeerSession(agents[0], "paxos")
    sim.call_at(1, partial(session.complete, "x"))
    sim.call_at(2, partial(session.complete, "y"))
    sim.run()
    assert "1 session ended twice, in different ways" in opening(sim)


# -- Agents that do nothing ------------------------------------------------------------------------


def beat(agent):
    while True:
        agent.broadcast("beat")
        yield 1.0


def forever(agent, message=None):
    while True:
        yield 1.0


def test_a_loop_in_on_start_is_named_as_the_reason_why_messages_wait():
    sim, _, _ = team(on_start=beat)
    sim.run(until=9.5)
    sentence = opening(sim)
    assert "5 agents (ada, bela, chen, …) never finished starting" in sentence
    assert "left 200 messages unhandled" in sentence
    assert "main=" in sentence


def test_a_loop_in_on_start_is_named_as_the_reason_why_votes_fail():
    sim = coordinated(MajorityVote("buy?", ["yes", "no"]), on_start=forever)
    sim.run(until=19)
    assert re.search(r"5 agents .* never finished starting: on_start", opening(sim))


def test_a_handler_that_never_returns_is_named():
    sim, _, _ = team(main=beat, behaviour=forever)
    sim.run(until=9.5)
    assert "stayed busy in one handler" in opening(sim)


def test_an_agent_that_stays_paused_is_named():
    sim, _, agents = team(main=beat)
    inject(sim, agents[1], Pause(start=2.5, duration=100))
    sim.run(until=9.5)
    assert re.search(r"1 agent \(bela\) stayed \w+, which left 28 messages", opening(sim))


@pytest.mark.parametrize(
    "options", [{"main": beat}, {"on_start": forever}, {"main": beat, "startup_time": 3}]
)
def test_agents_that_keep_nobody_waiting_are_no_trouble(options):
    sim, _, _ = team(behaviour=lambda agent, message: None, **options)
    sim.run(until=9.02)
    assert trouble(sim.recording) == []


def test_messages_that_a_crash_dropped_are_not_called_waiting():
    sim, _, agents = team(main=beat, behaviour=lambda agent, message: agent.think(), think_time=0.2)
    inject(sim, agents[1], Crash(start=2.1))
    sim.run(until=9.9)
    assert "unhandled" not in opening(sim)


def test_agents_that_never_send_a_message_are_noticed():
    sim, _, _ = team()
    sim.run(until=5)
    assert opening(sim, is_trouble=False) == "No message was sent, although the run has 5 agents."
