"""A request's attributes follow its work, and agree with those that the recording derives."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import (
    Backend,
    ClosedLoop,
    Consumer,
    Hedge,
    PacedUsers,
    Queue,
    Ranked,
    Retry,
    Sessions,
    Simulation,
    Slots,
    Ticket,
    Timeout,
    TraceReplay,
    Workload,
    constant_rate,
    lab,
    request,
)
from foundation_lab.agents import Agent, AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.errors import BackendError
from foundation_lab.recording.work.attributes import attributes_of
from foundation_lab.services import async_operation

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

TENANTS = {"tenant": {"a": 1, "b": 1}}


def probe(sim: Simulation) -> None:
    """Record the tenant that the running code works for."""
    sim.telemetry.emit(
        "tenant.seen", seen=sim.telemetry.running.context.attributes.get("tenant", "none")
    )


def assert_agreement(sim: Simulation) -> None:
    sim.run(until=20)
    probes = sim.recording.frame("tenant.seen")
    derived = attributes_of(sim.recording, probes, ["tenant"])["tenant"]
    assert set(probes["seen"]) == {"a", "b"}
    assert probes["seen"].to_list() == derived.to_list()


CLIENTS: dict[str, Callable[..., object]] = {
    "open": lambda sim, call, **more: Workload(sim, "web", constant_rate(1), call, **more),
    "paced": lambda sim, call, **more: PacedUsers(sim, "web", 2, constant_rate(1), call, **more),
    "closed": lambda sim, call, **more: ClosedLoop(
        sim, "web", users=2, call=call, think_time=1, **more
    ),
    "sessions": lambda sim, call, **more: Sessions(
        sim, "web", constant_rate(1), [("home", call), ("cart", call)], **more
    ),
    "replay": lambda sim, call, **more: TraceReplay(
        sim, "web", [(n,) for n in range(20)], lambda _: call(), time=0, **more
    ),
}


@pytest.mark.parametrize("kind", CLIENTS)
def test_every_workload_gives_its_attributes(kind: str) -> None:
    sim = Simulation(seed=1)
    CLIENTS[kind](sim, lambda: probe(sim), attributes=TENANTS)
    assert_agreement(sim)


def slow_failure(sim: Simulation) -> Generator[Any, Any, None]:
    probe(sim)
    yield 1.5
    raise BackendError


def in_a_span(sim: Simulation) -> Callable[[], Any]:
    def call() -> None:
        with sim.telemetry.span("step"), sim.telemetry.context(node="other"):
            probe(sim)

    return call


def in_a_task(sim: Simulation) -> Callable[[], Any]:
    async def inner() -> None:
        probe(sim)

    async def call() -> None:
        await asyncio.create_task(inner())

    return call


def through_queues(sim: Simulation) -> Callable[[], Any]:
    """Republish each message, redeliver it, make it a dead letter, and redrive that."""
    letters, first = Queue(sim, "letters"), Queue(sim, "first")
    second = Queue(sim, "second", max_deliveries=2, dead_letters=letters)
    Consumer(sim, "relay", first, second.publish)
    Consumer(sim, "worker", second, lambda _: slow_failure(sim), concurrency=9)
    sim.call_at(10, lambda: letters.redrive() and None)
    return lambda: first.publish(None)


def to_an_agent(sim: Simulation) -> Callable[[], Any]:
    registry = AgentRegistry(sim, network=Network(sim, latency=0.1))

    def handle(agent: Agent, _: object) -> None:
        probe(sim)
        agent.after(1.5, lambda: probe(sim))

    sender = registry.register("sender")
    registry.register("receiver", behaviour=handle)
    return lambda: sender.send("receiver", "job") and None


def in_a_session(sim: Simulation) -> Callable[[], Any]:
    registry = AgentRegistry(sim, network=Network(sim, latency=0.1))
    coordinator = Coordinator(sim, registry)
    registry.register("voter")

    def ballot(_: Agent) -> str:
        probe(sim)
        return "yes"

    def vote() -> None:
        protocol = MajorityVote("now?", ["yes", "no"], ballot=ballot)
        coordinator.coordinate(["voter"], protocol, timeout=5)

    return vote


def wrapped(service: Any) -> Callable[[], Any]:
    return lambda: service.call(lambda: slow_failure(service.sim))


WAYS = {
    "span": in_a_span,
    "process": lambda sim: lambda: sim.process(slow_failure(sim)),
    "task": in_a_task,
    "background": lambda sim: lambda: async_operation.start(sim, "job", lambda: probe(sim)),
    "retry": lambda sim: wrapped(Retry(sim, "retry")),
    "hedge": lambda sim: wrapped(Hedge(sim, "hedge", delay=0.5)),
    "inner request": lambda sim: lambda: request(sim, "inner", lambda: probe(sim)),
    "queues": through_queues,
    "agent": to_an_agent,
    "session": in_a_session,
}


@pytest.mark.parametrize("way", WAYS)
def test_attributes_follow_the_work(way: str) -> None:
    sim = Simulation(seed=1)
    Workload(sim, "web", constant_rate(1), WAYS[way](sim), attributes=TENANTS)
    assert_agreement(sim)


def test_request_states_the_attributes_of_its_own_work_only() -> None:
    sim = Simulation(seed=1)

    def outer() -> Generator[Any, Any, None]:
        yield from request(sim, "inner", lambda: probe(sim), attributes={"tenant": "b"})
        probe(sim)

    sim.process(request(sim, "cron", outer, attributes={"tenant": "a"}))
    assert_agreement(sim)
    assert sim.recording.frame("tenant.seen")["seen"].to_list() == ["b", "a"]


def test_discipline_and_handler_of_the_user_read_the_attributes() -> None:
    seen = []

    class Noting(Ranked):
        def rank(self, ticket: Ticket) -> float:
            seen.append(dict(ticket.attributes))
            return 0

    sim = Simulation(seed=1)
    db, slots = (
        Backend(sim, "db", service_time=9, discipline=Noting()),
        Slots(sim, 1, discipline=Noting()),
    )
    jobs = Queue(sim, "jobs")
    sim.process(db.request()), slots.claim()
    for call in (db.request, slots.acquire, lambda: jobs.publish(None)):
        sim.process(request(sim, "web", call, attributes={"tenant": "a"}))
    Consumer(sim, "worker", jobs, lambda message: seen.append(dict(message.attributes)))
    sim.run(until=1)
    assert seen == [{"tenant": "a"}] * 3
    with pytest.raises(TypeError):
        jobs.offer(None).attributes["tenant"] = "b"  # type: ignore[index]


def renamed(sim: Simulation, name: Callable[[], str]) -> Generator[Any, Any, None]:
    with sim.telemetry.span("order", correlation_id=name()):
        probe(sim)
        yield 1.5


@pytest.mark.parametrize("way", ["directly", "timed out", "consumer", "publisher"])
def test_attributes_outlast_a_new_correlation_id(way: str) -> None:
    sim = Simulation(seed=1)
    jobs, timeout = Queue(sim, "jobs"), Timeout(sim, "timeout", 1)

    def work(_: object = None) -> Generator[Any, Any, None]:
        return renamed(sim, sim.telemetry.new_id)

    def publish() -> Generator[Any, Any, None]:
        with sim.telemetry.context(correlation_id=sim.telemetry.new_id()):
            yield from jobs.publish(None)

    calls = {"directly": work, "timed out": lambda: timeout.call(work), "publisher": publish}
    handler = work if way == "consumer" else lambda _: probe(sim)
    Consumer(sim, "worker", jobs, handler, concurrency=9)
    call = calls.get(way, lambda: jobs.publish(None))
    Workload(sim, "web", constant_rate(0.3), call, attributes=TENANTS)
    assert_agreement(sim)
    if way == "publisher":
        messages = lab.percentiles(sim.recording, stream="jobs", by="tenant").frame
        assert set(messages["tenant"]) == {"a", "b"}


@pytest.mark.parametrize("way", ["shared id", "background"])
def test_work_for_no_single_request_has_no_attributes(way: str) -> None:
    sim = Simulation(seed=1)

    def call() -> Generator[Any, Any, None]:
        if way == "shared id":
            yield from renamed(sim, lambda: "shared")
        else:
            sim.process(renamed(sim, sim.telemetry.new_id))

    Workload(sim, "web", constant_rate(0.3), call, attributes=TENANTS)
    sim.run(until=20)
    probes = sim.recording.frame("tenant.seen")
    assert set(attributes_of(sim.recording, probes, ["tenant"])["tenant"]) == {None}
