"""A request waits for the session of any protocol in the same way."""

import asyncio
from functools import partial

import pytest
import simpy

from foundation_lab import (
    Backend,
    Retry,
    Server,
    ServiceDown,
    Simulation,
    TimedOut,
    Timeout,
    Workload,
    agents,
    analytics,
    constant_rate,
    request,
)
from foundation_lab.agents import (
    AgentLost,
    AgentRegistry,
    Assignment,
    Auction,
    ContractNet,
    Coordinator,
    Election,
    FailureDetector,
    Gossip,
    MajorityVote,
    Network,
    NoMajority,
    PeerSession,
    SessionFailed,
    SessionTimedOut,
    TwoPhaseCommit,
    protocols,
)
from foundation_lab.errors import DeadlockError

PRICES = {"b": 5, "c": 3}


def team(sim, latency=0.25, **options):
    """Return the registry of the agents a, b and c."""
    registry = AgentRegistry(sim, network=Network(sim, latency=latency))
    for name in "abc":
        registry.register(name, **options)
    return registry


def tender(sim, bid=lambda agent, _task: PRICES[agent.name]):
    net = ContractNet(PRICES, bid)
    hub = team(sim, behaviour=net.handle).find("a")
    return lambda task="task": net.announce(hub, task), hub


def auction(sim, reserve=0):
    sale = Auction(lambda agent, _item: PRICES[agent.name], reserve=reserve)
    seller = team(sim, behaviour=sale.handle).find("a")
    return lambda: sale.offer(seller, "vase"), seller


def commit(sim, **options):
    protocol = TwoPhaseCommit(PRICES, **options)
    first = team(sim, behaviour=protocol.handle, on_start=protocol.start).find("a")
    return lambda: protocol.begin(first, "transfer"), first


def rumour(sim):
    gossip = Gossip(fanout=2, rounds=1)
    first = team(sim, behaviour=gossip.handle).find("a")
    return lambda: gossip.tell(first, "rain"), first


def vote(sim, ballot=lambda _agent: "yes", timeout=5):
    coordinator = Coordinator(sim, team(sim))
    protocol = MajorityVote("go?", ["yes", "no", "later"], ballot=ballot)
    return lambda: coordinator.coordinate(list("abc"), protocol, timeout=timeout), coordinator


def new_assignment(sim):
    coordinator = Coordinator(sim, team(sim))
    return lambda: coordinator.session(list("abc"), Assignment("dig"), timeout=5), coordinator


def election(sim, member="a"):
    timeouts = {"a": 3, "b": 2, "c": 3}
    raft = Election(list("abc"), timeout=lambda agent: timeouts[agent.name], heartbeat=0.5)
    agent = team(sim, behaviour=raft.handle, on_start=raft.start).find(member)
    return lambda: raft.leader(agent), agent


def heartbeat(sim):
    detector = FailureDetector(list("abc"))
    watcher = team(sim, behaviour=detector.handle, on_start=detector.start).find("a")
    sim.run(until=0.1)
    return lambda: PeerSession.find(watcher, "failure_detector", "a-b"), watcher


def own_protocol(sim):
    def accept(agent, message):
        message.session.complete({"by": agent.name})

    first = team(sim, behaviour=accept).find("a")

    def start():
        session = PeerSession(first, "handover")
        first.send("b", session=session)
        return session

    return start, first


def ending(sim, wait):
    """Return a list that gets the result or the failure of a wait, and its time."""
    ended = []

    def waiter():
        try:
            ended.append((yield from wait()))
        except (*sim.failures, simpy.Interrupt) as error:
            ended.append(error)
        ended.append(sim.now)

    sim.process(waiter(), name="waiter")
    return ended


def in_coroutine(sim, start):
    async def wait():
        return await start()

    return sim.call(wait())


WAYS = {
    "yield from": lambda _sim, start: start(),
    "wait": lambda _sim, start: start().wait(),
    "await": in_coroutine,
    "sim.do": lambda sim, start: in_coroutine(sim, lambda: sim.do(start())),
}
RESULTS = {
    "contract net": (tender, "c", 0.5),
    "auction": (auction, "b", 1.0),
    "commit": (commit, "commit", 0.5),
    "gossip": (rumour, "all informed", 1.25),
    "vote": (vote, "yes", 0.5),
    "session that is not started": (new_assignment, "success", 0.5),
    "follower": (election, "b", 3.25),
    "leader": (partial(election, member="b"), "b", 3.0),
    "failure detector": (heartbeat, "alive", 0.25),
    "own protocol": (own_protocol, {"by": "b"}, 0.25),
}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("protocol", RESULTS)
def test_waiter_gets_the_result_at_the_end_of_the_session(protocol, way):
    build, result, time = RESULTS[protocol]
    sim = Simulation(seed=1)
    start, _ = build(sim)
    ended = ending(sim, lambda: WAYS[way](sim, start))
    sim.run(until=5)
    assert ended == [result, time]


@pytest.mark.parametrize("protocol", RESULTS)
def test_session_that_has_ended_gives_its_result_at_once(protocol):
    build, result, _ = RESULTS[protocol]
    sim = Simulation(seed=1)
    session = build(sim)[0]()
    early = ending(sim, session.wait)
    sim.run(until=4)
    late = ending(sim, session.wait)
    sim.run(until=5)
    assert late == [early[0], 4] == [result, 4]


@pytest.mark.parametrize("build", [tender, auction, commit, rumour, election])
def test_repeated_start_gives_the_result_of_the_first(build):
    sim = Simulation(seed=1)
    start, _ = build(sim)
    first = ending(sim, start)
    sim.run(until=4)
    second = ending(sim, start)
    sim.run(until=5)
    assert second == [first[0], 4]


DISSENT = {"a": "yes", "b": "no", "c": "later"}
FAILURES = [
    (partial(tender, bid=lambda *_: None), SessionFailed, "all_refused", 0.5),
    (partial(auction, reserve=6), SessionFailed, "reserve_missed", 1.0),
    (partial(commit, vote=lambda *_: False), SessionFailed, "aborted", 0.5),
    (partial(vote, ballot=lambda agent: DISSENT[agent.name]), NoMajority, "no_majority", 0.5),
    (partial(vote, timeout=0.1), SessionTimedOut, "timeout", 0.1),
]


@pytest.mark.parametrize("way", ["yield from", "await"])
@pytest.mark.parametrize(("build", "kind", "reason", "time"), FAILURES)
def test_failed_session_raises_with_its_recorded_reason(build, kind, reason, time, way):
    sim = Simulation(seed=1)
    start, _ = build(sim)
    ended = ending(sim, lambda: WAYS[way](sim, start))
    sim.run(until=5)
    assert (type(ended[0]), ended[0].reason, ended[1]) == (kind, reason, time)
    assert sim.recording.sessions["error"].to_list() == [reason]


def test_failure_names_the_session_and_what_happened():
    sim = Simulation(seed=1)
    ended = ending(sim, auction(sim, reserve=6)[0])
    sim.run()
    assert str(ended[0]) == (
        "session 'auction-vase' failed with reserve_missed: the highest bid was 5, and the reserve "
        "is 6"
    )


def test_timeout_of_a_peer_session_is_a_timeout_of_the_request():
    sim = Simulation(seed=1)
    first = team(sim).find("a")
    sim.process(request(sim, "client", PeerSession(first, "silence", timeout=2).wait))
    sim.run()
    assert sim.recording.requests.select("outcome", "duration").rows() == [("timeout", 2)]


@pytest.mark.parametrize("build", [tender, auction, election])
def test_crash_of_the_initiator_fails_the_wait(build):
    sim = Simulation(seed=1)
    start, initiator = build(sim)
    ended = ending(sim, start)
    sim.call_at(0.1, initiator.kill)
    sim.run(until=5)
    assert (type(ended[0]), ended[1]) == (AgentLost, 0.1)
    refused = ending(sim, start)
    sim.run(until=6)
    assert (type(refused[0]), refused[1]) == (ServiceDown, 5)


def test_wait_for_a_transaction_lasts_until_its_coordinator_is_back():
    sim = Simulation(seed=1)
    start, coordinator = commit(sim)
    ended = ending(sim, start)
    sim.call_at(0.3, coordinator.kill)
    sim.call_at(3, coordinator.restart)
    sim.run(until=9)
    assert (ended[0].reason, ended[1]) == ("aborted", 3.5)


def test_member_that_has_crashed_durably_learns_of_the_next_leader():
    sim = Simulation(seed=1)
    start, member = election(sim)
    ending(sim, start)
    sim.call_at(0.1, partial(member.kill, durable=True))
    sim.call_at(0.2, member.restart)
    sim.run(until=1)
    ended = ending(sim, start)
    sim.run(until=5)
    assert ended == ["b", 3.25]


def test_cancelled_session_is_a_failure_of_those_who_wait_for_it():
    sim = Simulation(seed=1)
    session = vote(sim)[0]()
    ended = ending(sim, session.wait)
    sim.call_at(0.1, session.process.interrupt)
    sim.run()
    assert (type(ended[0]), ended[0].reason, ended[1]) == (SessionFailed, "cancelled", 0.1)


def test_time_limit_of_the_process_that_runs_a_session_does_not_escape_to_a_waiter():
    sim = Simulation(seed=1)
    session = new_assignment(sim)[0]()
    ending(sim, lambda: Timeout(sim, "limit", 0.1).call(session.run))
    ended = ending(sim, session.wait)
    sim.run()
    assert (type(ended[0]), ended[1]) == (SessionFailed, 0.1)


@pytest.mark.parametrize("build", [tender, vote])
@pytest.mark.parametrize("way", ["timeout", "service", "asyncio"])
def test_session_goes_on_when_its_waiter_gives_up(build, way):
    sim = Simulation(seed=1)
    session = build(sim)[0]()
    waits = {
        "timeout": lambda: session.wait(timeout="100ms"),
        "service": lambda: Timeout(sim, "limit", 0.1).call(session.wait),
        "asyncio": lambda: in_coroutine(sim, lambda: asyncio.wait_for(session, 0.1)),
    }
    impatient, patient = ending(sim, waits[way]), ending(sim, session.wait)
    sim.run()
    assert isinstance(impatient[0], TimeoutError if way == "asyncio" else TimedOut)
    assert (impatient[1], patient) == (0.1, [session.result, 0.5])
    assert sim.recording.sessions["outcome"].to_list() == ["ok"]


def test_end_at_the_instant_of_the_timeout_is_in_time_and_an_unused_timeout_does_not_last():
    for timeout in (0.5, 60):
        sim = Simulation(seed=1)
        ended = ending(sim, partial(tender(sim)[0]().wait, timeout))
        sim.run()
        assert (ended, sim.now) == (["c", 0.5], 1.0)


def test_interrupted_waiter_is_not_woken_by_the_later_end():
    sim = Simulation(seed=1)
    start, _ = tender(sim)

    def waiter():
        with pytest.raises(simpy.Interrupt):
            yield from start()
        yield 2.0
        return sim.now

    process = sim.process(waiter())
    sim.call_at(0.25, process.interrupt)
    sim.run()
    assert (process.value, sim.recording.sessions["result"].to_list()) == (2.25, ["c"])


def test_retry_starts_a_failed_session_again():
    sim = Simulation(seed=1)
    start, _ = tender(sim, bid=lambda agent, _task: PRICES[agent.name] if sim.now > 0.5 else None)
    ended = ending(sim, lambda: Retry(sim, "again").call(lambda: start().wait()))
    sim.run()
    assert ended[0] == "c"
    assert sim.recording.sessions["error"].to_list() == ["all_refused", None]


def test_quorum_waits_for_sessions():
    sim = Simulation(seed=1)
    start, _ = tender(sim)
    ended = ending(sim, lambda: sim.quorum(2, [start("one"), start("two")]))
    sim.run()
    assert ended == [["c", "c"], 0.5]


def test_deadlock_names_the_session():
    sim = Simulation(seed=1)
    ending(sim, PeerSession(team(sim).find("a"), "silence").wait)
    with pytest.raises(DeadlockError, match="waiter waits for the end of session 'silence-1'"):
        sim.run_to_completion()


@pytest.mark.parametrize("way", ["yield from", "await"])
@pytest.mark.parametrize("build", [tender, vote])
def test_requests_that_wait_for_one_session_keep_their_own_traces(build, way):
    sim = Simulation(seed=1)
    start, _ = build(sim)
    sessions = []
    api, db = Server(sim, "api", workers=2), Backend(sim, "db", service_time=1, concurrency=2)

    @api.endpoint
    def order(_call):
        if not sessions:
            sessions.append(start())
        yield from WAYS[way](sim, lambda: sessions[0])
        yield from db.request()

    for client in ("first", "second"):
        sim.process(request(sim, client, order))
    sim.run()
    calls = sim.recording.calls
    for client in ("first", "second"):
        own = calls.filter(client=client).sort("sequence")
        assert own.select("service", "duration").rows() == [("db", 1), ("api", 1.5), (client, 1.5)]
        assert own["parent"].to_list() == [*own["sequence"][1:], None]
        assert own["correlation_id"].n_unique() == 1


def test_messages_of_a_peer_session_belong_to_the_request_that_started_it():
    sim = Simulation(seed=1)
    start, _ = tender(sim)
    sim.process(request(sim, "client", lambda: start().wait()))
    sim.run()
    (own,) = sim.recording.requests["correlation_id"]
    assert set(analytics.messages(sim.recording)["correlation_id"]) == {own}


@pytest.mark.parametrize("is_coroutine", [False, True])
def test_manager_that_waits_in_its_own_handler_is_told_where_to_wait(is_coroutine):
    sim = Simulation(seed=1)
    net = ContractNet(PRICES, lambda agent, _task: PRICES[agent.name])
    winners = []

    def in_generator(agent):
        winners.append((yield from net.announce(agent, agent.name)))

    async def in_task(agent):
        winners.append(await net.announce(agent, agent.name))

    registry, wait = team(sim, behaviour=net.handle), in_task if is_coroutine else in_generator
    registry.register("beside", behaviour=net.handle, main=wait)
    sim.run()
    assert winners == ["c"]
    registry.register("inside", behaviour=net.handle, on_start=wait)
    with pytest.raises(
        RuntimeError, match=r"'inside' cannot wait .* agent\.after\(0, \.\.\.\) or as"
    ):
        sim.run()


@pytest.mark.parametrize("place", ["workload", "behaviour", "on_start", "timer", "endpoint"])
@pytest.mark.parametrize("build", [tender, auction, commit, rumour])
def test_function_that_returns_a_session_runs_like_one_that_returns_nothing(build, place):
    def digest(is_returned):
        sim = Simulation(seed=1)
        start, first = build(sim)

        def call(*_):
            session = start()
            return session if is_returned else None

        registry = AgentRegistry(sim, "others", network=first.network)
        if place == "workload":
            Workload(sim, "client", constant_rate(1), call)
        elif place == "behaviour":
            registry.register("d", behaviour=lambda _, it: call() if it.type == "go" else None)
            first.send("d", "go")
        elif place == "on_start":
            registry.register("d", on_start=call)
        elif place == "timer":
            first.after(1, call)
        else:
            sim.process(Server(sim, "api").endpoint(call)())
        sim.run(until=5)
        assert len(sim.recording.sessions) == 1
        return sim.recording.digest

    assert digest(is_returned=True) == digest(is_returned=False)


def test_all_protocols_events_and_invariants_are_imported_from_agents():
    assert set(protocols.__all__) <= set(agents.__all__)
