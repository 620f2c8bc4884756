"""What the built-in protocols state about their sessions."""

from functools import partial

import networkx as nx
import pytest

from foundation_lab import Crash, Simulation, inject, uniform
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, ModelServer, Network
from foundation_lab.agents.protocols import (
    Auction,
    ContractNet,
    Elected,
    Election,
    FailureDetector,
    FencedLease,
    Gossip,
    Informed,
    Suspected,
    TwoPhaseCommit,
)
from foundation_lab.recording.sessions.table import sessions_of
from tests.recording.sessions.teams import NAMES, team


def ends(sim):
    return sim.recording.sessions.select("result", "error").rows()


@pytest.mark.parametrize("seed", range(6))
def test_a_rumour_states_how_many_agents_it_has_reached(seed):
    sim = Simulation(seed=seed)
    network = Network(sim, latency=uniform(0, 3), loss=0.2, duplication=0.3)
    registry, gossip = AgentRegistry(sim, network=network), Gossip(rounds=3)
    agents = [registry.register(f"n{number}", behaviour=gossip.handle) for number in range(8)]
    if seed % 2:
        inject(sim, agents[1], Crash(start=3.5, down_for=2))
    gossip.tell(agents[0], "news")
    sim.run()
    informed = len(sim.recording.frame(Informed))
    died = (f"reached {informed} of 8", "died_out")
    assert ends(sim) == [("all informed", None) if informed == 8 else died]


@pytest.mark.parametrize(
    ("graph", "members", "expected"),
    [
        (None, None, ("reached 2 of 3", "died_out")),
        (None, ["a", "b"], ("all informed", None)),
        (nx.Graph([("a", "b")]), None, ("all informed", None)),
    ],
)
def test_a_rumour_need_not_reach_agents_outside_of_its_members_or_its_graph(
    graph, members, expected
):
    sim = Simulation(seed=1)
    registry = AgentRegistry(sim, network=Network(sim, graph=graph))
    gossip = Gossip(fanout=2, members=members)
    gossip.tell(registry.register("a", behaviour=gossip.handle), "news")
    registry.register("b", behaviour=gossip.handle)
    registry.register("bystander")
    sim.run()
    assert ends(sim) == [expected]


@pytest.mark.parametrize("pre_vote", [False, True])
def test_the_completed_terms_are_those_with_a_leader(pre_vote):
    election = Election(NAMES, timeout=uniform(0.1, 0.13), pre_vote=pre_vote)
    sim, _, agents = team(loss=0.3, behaviour=election.handle, on_start=election.start)
    inject(sim, agents[0], Crash(start=1, down_for=1))
    sim.run(until=6)
    leaders = sim.recording.frame(Elected).select("term", "agent_id").rows()
    completed = sim.recording.sessions.filter(outcome="ok").select("session_id", "result").rows()
    assert completed == [(f"election-{term}", leader) for term, leader in leaders]
    assert 0 < len(completed) < len(sim.recording.sessions)
    assert (sim.recording.open_sessions["age"] < 0.5).all()


def test_an_election_draws_its_timeout_from_a_distribution():
    election = Election(NAMES, timeout=uniform(2, 3), pre_vote=False)
    sim, _, _ = team(latency=0.001, behaviour=election.handle, on_start=election.start)
    sim.run(until=4)
    (start,) = sim.recording.sessions.filter(outcome="ok")["start"]
    assert 2 < start < 3
    with pytest.raises(ValueError, match="timeout"):
        Election(NAMES, timeout=0)


def test_an_auction_fails_when_its_seller_crashes():
    auction = Auction(lambda agent, item: 9, deadline=2)
    sim, _, (seller, *_) = team(behaviour=auction.handle)
    auction.offer(seller, "vase")
    inject(sim, seller, Crash(start=1))
    sim.run()
    assert ends(sim) == [(None, "agent_lost")]


def test_a_transaction_stays_open_until_its_coordinator_returns():
    commit = TwoPhaseCommit(NAMES[1:])
    sim, _, (coordinator, *_) = team(behaviour=commit.handle, on_start=commit.start)
    commit.begin(coordinator, "t")
    inject(sim, coordinator, Crash(start=0.03, down_for=10))
    sim.run(until=9)
    assert sim.recording.open_sessions["session_id"].to_list() == ["two_phase_commit-t"]
    sim.run(until=20)
    assert ends(sim) == [(None, "aborted")]


def test_the_result_of_a_lease_request_is_its_token():
    lease = FencedLease()
    sim, _, agents = team(behaviour=lease.grant)
    for agent in agents[:2]:
        agent.after(0, lambda agent=agent: lease.acquire(agent, "emil"))
    sim.run()
    assert ends(sim) == [("1", None), ("2", None)]


def test_each_suspicion_is_a_failed_heartbeat_check():
    detector = FailureDetector(NAMES)
    sim, _, _ = team(loss=0.5, behaviour=detector.handle, on_start=detector.start)
    sim.run(until=20)
    failed = sim.recording.sessions.filter(error="suspected")
    assert failed["time"].to_list() == sim.recording.frame(Suspected)["time"].to_list() != []
    silent = sim.recording.frame(Suspected)["peer"].to_list()
    named = sessions_of(sim.recording).ended.filter(error="suspected")["agents"]
    assert named.to_list() == [[peer] for peer in silent]
    started = sim.recording.frame("mabeam.coordination.peer_started")
    assert set(started["agents"].list.len()) == {1}


def test_a_ballot_can_wait_for_a_language_model():
    sim, registry, _ = team(latency=0)
    model = ModelServer(sim, lambda messages: "no", first_token=3)

    async def ballot(agent):
        return (await model.client().responses.create(model="small", input="Buy?")).output_text

    vote = MajorityVote("buy?", ["yes", "no"], ballot=ballot)
    session = Coordinator(sim, registry).coordinate(NAMES, vote, timeout=10)
    sim.run()
    assert session.result == "no"
    assert sim.recording.sessions["duration"][0] >= 3


def stated(sim):
    """Return how each session has ended, with its messages; all messages must have a session."""
    columns = ("result", "error", "detail", "messages")
    sent = sim.recording.frame("mabeam.coordination.message_sent")
    assert "" not in sent.filter(~sent["type"].is_in(["heartbeat", "newer_term"]))["session_id"]
    return sessions_of(sim.recording).all.select(columns).rows()


def invited(sim):
    return sim.recording.frame("mabeam.coordination.peer_started")["agents"].to_list()


def test_a_tender_is_won_by_the_lowest_bid_and_a_repeated_one_replaces_the_first():
    rules = ContractNet(["bela", "chen"], lambda agent, task: {"chen": 1}.get(agent.name, 2))
    sim, _, (manager, *_) = team(behaviour=rules.handle)
    rules.announce(manager, "dig")
    rules.announce(manager, "dig")
    sim.run()
    assert stated(sim) == [
        (None, "cancelled", "the task was announced again", 2),
        ("chen", None, None, 9),
    ]
    rules.announce(manager, "dig")  # it is awarded already
    assert invited(sim) == [["bela", "chen"]] * 2


def test_two_managers_have_their_own_tenders_for_one_task():
    rules = ContractNet(["bela", "chen"], lambda agent, task: 1)
    sim, _, (ada, bela, *_) = team(behaviour=rules.handle)
    for manager in (ada, bela):
        rules.announce(manager, "dig")
    sim.run()
    assert ends(sim) == [("bela", None)] * 2


def test_an_auction_states_its_buyer_or_how_far_the_bids_fell_short():
    rules = Auction(
        lambda agent, item: {"vase": 9, "lamp": 1}[item] + (agent.name == "dora"), reserve=5
    )
    sim, _, (seller, *_) = team(behaviour=rules.handle)
    for item in ("vase", "lamp"):
        rules.offer(seller, item)
    sim.run()
    assert stated(sim) == [
        ("dora", None, None, 12),
        (None, "reserve_missed", "the highest bid was 2, and the reserve is 5", 12),
    ]
    assert invited(sim) == [NAMES[1:]] * 2


def test_a_transaction_states_why_it_aborted():
    def outcome(vote=lambda agent, name: True, crash=None):
        rules = TwoPhaseCommit(["bela", "chen"], vote=vote)
        sim, _, agents = team(behaviour=rules.handle, on_start=rules.start)
        if crash is not None:
            inject(sim, agents[crash], Crash(start=0.01, down_for=5))
        rules.begin(agents[0], "t")
        sim.run(until=20)
        assert invited(sim) == [["bela", "chen"]]
        return stated(sim)[0][:3]

    assert outcome() == ("commit", None, None)
    assert outcome(lambda agent, name: agent.name != "chen") == (None, "aborted", "chen voted no")
    assert outcome(crash=1) == (None, "aborted", "1 of 2 votes did not arrive in time")
    assert outcome(crash=0) == (None, "aborted", "the coordinator had crashed before its decision")


def election(timeouts, *, until, crash=None, pre_vote=True, **options):
    """Return a run in which only the agents with these timeouts stand for election."""
    rules = Election(NAMES, timeout=lambda agent: timeouts.get(agent.name, 99), pre_vote=pre_vote)
    sim, _, agents = team(behaviour=rules.handle, on_start=rules.start, **options)
    if crash is not None:
        inject(sim, agents[0], Crash(start=crash))
    sim.run(until=until)
    return sim


def test_a_term_begins_with_its_votes_and_has_no_heartbeats():
    sim = election({"ada": 1}, until=1.5)
    (term,) = sim.recording.sessions.select("result", "start", "messages").rows()
    assert (term, invited(sim)) == (("ada", pytest.approx(1.04), 8), [NAMES[1:]])


def test_a_failed_term_states_the_votes_of_its_best_candidate():
    assert stated(election({"ada": 1}, until=2.5, pre_vote=False, loss=1)) == [
        (None, "no_leader", "the best candidate had 1 of the 3 votes it needed", 4),
        (None, None, None, 4),
    ]
    assert sessions_of(election({"ada": 1}, until=3.5, loss=1).recording).all.select(
        "start", "error", "detail", "messages"
    ).rows() == [
        (2, "no_quorum", "the best candidate had 1 of the 3 pre-votes it needed", 4),
        (3, None, None, 4),
    ]


def test_a_term_lasts_until_its_last_candidate_is_gone():
    options = {"until": 1.9, "crash": 1.5, "pre_vote": False, "loss": 1}
    assert ends(election({"ada": 1}, **options)) == [(None, "no_leader")]
    assert ends(election({"ada": 1, "bela": 1.2}, **options)) == []


def test_a_rumour_states_its_progress_and_outlives_its_origin():
    gossip = Gossip(rounds=2, members=["ada", "bela"])
    sim, registry, (ada, *_) = team(behaviour=gossip.handle, latency=0.5)
    registry.network.rewire(nx.Graph([("ada", "bela")]))
    gossip.tell(ada, "news")
    inject(sim, ada, Crash(start=1.2))
    sim.run(until=2)
    progress = sim.recording.frame("mabeam.coordination.peer_progressed")
    assert progress.select("time", "reached", "goal").rows() == [(0, 1, 2), (1.5, 2, 2)]
    assert sim.recording.sessions.select("result", "time").rows() == [("all informed", 1.5)]


def test_a_rumour_dies_out_after_its_last_round():
    def end(**options):
        gossip = Gossip(**options)
        sim, _, (ada, *_) = team(behaviour=gossip.handle, loss=1)
        gossip.tell(ada, "news")
        sim.run()
        return sim.recording.sessions.select("result", "error", "time", "messages").row(0)

    assert end() == ("reached 1 of 5", "died_out", 10, 10)
    assert end(rounds=2, members=["ada"]) == ("all informed", None, 2, 2)


def test_a_lease_is_requested_again_until_it_is_free_or_nobody_answers():
    def requests(loss):
        lease = FencedLease(duration=4)
        sim, _, agents = team(behaviour=lease.grant, latency=0, loss=loss)
        for agent in agents[:2]:
            agent.after(0, partial(lease.acquire, agent, "emil"))
        sim.run()
        assert invited(sim) == [["emil"]] * 2
        return sim.recording.sessions.select("time", "messages", "error").rows()

    assert requests(loss=0) == [(0, 2, None), (4, 10, None)]
    assert requests(loss=1) == [(40, 10, "timeout")] * 2


def test_answers_to_repeated_pre_votes_belong_to_the_term():
    rules = Election(NAMES, timeout=lambda agent: 1 if agent.name == "ada" else 99)
    sim, _, agents = team(behaviour=rules.handle, on_start=rules.start)
    inject(sim, agents[2:], Crash(start=0.5))
    sim.run(until=3.5)
    assert sessions_of(sim.recording).ended.select("detail", "messages").rows() == [
        ("the best candidate had 2 of the 3 pre-votes it needed", 5)
    ]


def test_a_rumour_is_complete_when_the_last_agent_learns_it_even_if_that_one_came_later():
    gossip, sim = Gossip(), Simulation(seed=1)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.25))
    gossip.tell(registry.register("ada", behaviour=gossip.handle), "rain")
    registry.register("bela", behaviour=gossip.handle)
    sim.run()
    assert sim.recording.sessions.select("result", "time").rows() == [("all informed", 1.25)]


def test_by_default_a_rumour_goes_to_one_neighbour_each_second_for_ten_rounds():
    sim, _, (ada, *_) = team(loss=1)
    Gossip().tell(ada, "rain")
    sim.run()
    assert sim.recording.frame(Network.MessageSent)["time"].to_list() == list(range(1, 11))
    assert sim.recording.sessions.select("error", "time").rows() == [("died_out", 10)]
