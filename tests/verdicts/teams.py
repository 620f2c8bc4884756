"""Three agents that use one of the protocols again and again."""

from contextlib import suppress
from functools import partial
from itertools import count

from foundation_lab import (
    Once,
    Partition,
    Pause,
    Periodic,
    TimedOut,
    Window,
    Workload,
    inject,
    poisson,
    uniform,
)
from foundation_lab.agents import AgentRegistry, Coordinator, Network, protocols

MEMBERS = ["ada", "bela", "chen"]
INTERVAL = 2


def add_team(sim, protocol, faults):
    """Add the agents and their faults, which are written as in a scenario."""
    registry = AgentRegistry(sim, network=Network(sim, latency=uniform(0.01, 0.03)))
    agents = (PROTOCOLS | {"approval": _approval})[protocol](sim, registry)
    for fault in faults:
        times = dict(fault["when"])
        schedule = {"window": Window, "periodic": Periodic, "once": Once}[times.pop("kind")]
        kind = {"partition": Partition, "pause": Pause}[fault["kind"]]
        for name in fault["services"]:
            inject(sim, agents[MEMBERS.index(name)], kind(), when=schedule(**times))


def _register(registry, **options):
    return [registry.register(name, **options) for name in MEMBERS]


def _coordinated(protocol, sim, registry):
    agents = _register(registry)
    Coordinator(sim, registry).repeat(MEMBERS, protocol, interval=INTERVAL, timeout=1)
    return agents


def _approval(sim, registry):
    """Add a client whose requests each read the database, and then ask the agents for a vote."""
    agents = _register(registry)
    coordinator, vote = Coordinator(sim, registry), protocols.MajorityVote("Refund?", ["yes"])
    (db,) = (part for part in sim.components.values() if part.name == "db")

    def refund():
        yield from db.request()
        yield from coordinator.session(MEMBERS, vote, timeout=1).run()

    Workload(sim, "refunds", poisson(0.15), refund)
    return agents


def _led_by_the_first(registry, begin, **options):
    def lead(agent):
        for number in count():
            yield INTERVAL
            begin(agent, f"subject{number}")

    leader = registry.register(MEMBERS[0], main=lead, **options)
    return [leader, *(registry.register(name, **options) for name in MEMBERS[1:])]


def _auction(sim, registry):
    rules = protocols.Auction(lambda agent, item: 5)
    return _led_by_the_first(registry, rules.offer, behaviour=rules.handle)


def _tender(sim, registry):
    rules = protocols.ContractNet(MEMBERS[1:], lambda agent, task: 5)
    return _led_by_the_first(registry, rules.announce, behaviour=rules.handle)


def _transaction(sim, registry):
    rules = protocols.TwoPhaseCommit(MEMBERS[1:])
    return _led_by_the_first(registry, rules.begin, behaviour=rules.handle, on_start=rules.start)


def _gossip(sim, registry):
    rules = protocols.Gossip(fanout=2, rounds=1, members=MEMBERS)
    return _led_by_the_first(registry, rules.tell, behaviour=rules.handle)


def _election(sim, registry):
    rules = protocols.Election(MEMBERS, timeout=uniform(3, 6), heartbeat=1)
    return _register(registry, behaviour=rules.handle, on_start=rules.start)


def _detector(sim, registry):
    rules = protocols.FailureDetector(MEMBERS, interval=3, timeout=5)
    return _register(registry, behaviour=rules.handle, on_start=rules.start)


def _lease(sim, registry):
    rules = protocols.FencedLease(duration=0.5)

    def write(agent):
        while True:
            yield INTERVAL
            with suppress(TimedOut):
                yield from rules.acquire(agent, MEMBERS[0])

    grantor = registry.register(MEMBERS[0], behaviour=rules.grant)
    return [grantor, *(registry.register(name, main=write) for name in MEMBERS[1:])]


PROTOCOLS = {
    "assignment": partial(_coordinated, protocols.Assignment("restock")),
    "auction": _auction,
    "contract_net": _tender,
    "election": _election,
    "failure_detector": _detector,
    "fenced_lease": _lease,
    "gossip": _gossip,
    "majority_vote": partial(_coordinated, protocols.MajorityVote("Restock?", ["yes"])),
    "two_phase_commit": _transaction,
}
"""For each module of `protocols`, a function that registers the agents and returns them."""
