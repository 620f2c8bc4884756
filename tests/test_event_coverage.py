"""Every event in the catalogue is emitted by the component that its family is named after."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from foundation_lab.agents.protocols import (
    auction,
    contract_net,
    election,
    failure_detector,
    fenced_lease,
    gossip,
    two_phase_commit,
)
from foundation_lab.services import (
    AdaptiveLimiter,
    Autoscaler,
    Backend,
    Broker,
    Bulkhead,
    Cache,
    CircuitBreaker,
    ClientRateLimiter,
    ConnectionManager,
    Consumer,
    EventLoop,
    Fallback,
    HealthMonitor,
    Hedge,
    LoadBalancer,
    LoadShedder,
    NetworkLink,
    OutlierDetector,
    Queue,
    RateLimiter,
    ReplicaSet,
    ResourceManager,
    Retry,
    Server,
    Service,
    Supervisor,
    Timeout,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events, fields_of
from foundation_lab.telemetry.event import Event, catalogue
from tests.event_scenes import (
    SCENES,
    last_word,
)

if TYPE_CHECKING:
    from types import ModuleType


ELSEWHERE = {
    auction: "agents/protocols/test_auction.py",
    contract_net: "agents/protocols/test_contract_net.py",
    gossip: "agents/protocols/test_gossip.py",
    election: "agents/protocols/test_election.py",
    failure_detector: "agents/protocols/test_failure_detector.py",
    fenced_lease: "agents/protocols/test_fenced_lease.py",
    two_phase_commit: "agents/protocols/test_two_phase_commit.py",
    events.simpy: "simulation/simpy_models/test_watch.py",
    events.agent: "agents/test_taxonomy.py",
    events.alert: "alerting/test_live.py",
    events.coordination: "agents/test_taxonomy.py",
    events.model: "agents/model_server/test_server.py",
    events.signal: "agents/test_taxonomy.py",
}
"""Event families that are tested in the folders of their emitters, with the test modules."""

EMITTERS: dict[type[Service], ModuleType] = {
    Autoscaler: events.autoscaler,
    AdaptiveLimiter: events.adaptive_limit,
    Backend: events.backend,
    Broker: events.service,  # its queues have events
    Bulkhead: events.bulkhead,
    Cache: events.cache,
    CircuitBreaker: events.circuit_breaker,
    ClientRateLimiter: events.client_rate,
    ConnectionManager: events.connection,
    EventLoop: events.event_loop,
    Server: events.server,
    LoadShedder: events.load_shed,
    Consumer: events.service,  # its queue has events
    HealthMonitor: events.health,
    OutlierDetector: events.outlier_detector,
    Queue: events.queue,
    Fallback: events.fallback,
    Hedge: events.hedge,
    LoadBalancer: events.load_balancer,
    NetworkLink: events.network_link,
    RateLimiter: events.rate_limiter,
    ReplicaSet: events.replica,
    ResourceManager: events.resource,
    Retry: events.retry,
    Service: events.service,
    Supervisor: events.supervisor,
    Timeout: events.timeout,
}


def shipped() -> list[type[Event]]:
    """Return the event classes of the package, without those that other tests define."""
    return [cls for cls in catalogue.classes() if cls.event_name.startswith("foundation.")]


def classes_of(family: ModuleType) -> set[type[Event]]:
    return {cls for cls in shipped() if cls.__module__ == family.__name__}


@pytest.mark.parametrize("family", SCENES, ids=last_word)
def test_every_event_of_a_family_is_emitted(family: ModuleType) -> None:
    sim = Simulation(seed=1)
    SCENES[family](sim)
    sim.run(until=60)
    sim.check_invariants()
    wanted = {cls.event_name for cls in classes_of(family)}
    assert wanted
    assert wanted <= set(sim.recording.counts)
    for cls in classes_of(family):
        for field in fields_of(cls):
            emitted = set(sim.recording.frame(cls)[field.name]) if field.values else set()
            assert emitted <= set(field.values), f"{cls.event_name} does not declare a {field.name}"


def test_every_event_family_has_a_coverage_test() -> None:
    families = {cls.__module__ for cls in shipped()}
    assert families == {family.__name__ for family in (*SCENES, *ELSEWHERE)}
    for page in ELSEWHERE.values():
        assert (Path(__file__).parent / page).exists()


@pytest.mark.parametrize("emitter", EMITTERS, ids=last_word)
def test_service_has_its_event_classes_as_attributes(
    emitter: type[Service],
) -> None:
    offered = {
        value
        for value in (getattr(emitter, name) for name in dir(emitter))
        if isinstance(value, type) and issubclass(value, Event)
    }
    assert offered == classes_of(EMITTERS[emitter]) | classes_of(events.service)


def most_special(cls: type[Service]) -> set[type[Service]]:
    own = [sub for sub in cls.__subclasses__() if sub.__module__.startswith("foundation_lab.")]
    return {cls} if not own else set().union(*map(most_special, own))


def test_every_service_has_an_event_family() -> None:
    """A subclass of another service, such as `ProcessorSharing`, has the events of its base."""
    known = EMITTERS.keys() - {Service}
    assert [cls for cls in most_special(Service) if known.isdisjoint(cls.__mro__)] == []
