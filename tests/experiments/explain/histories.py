"""A server whose clients record a `testing.History`."""

from functools import cache, partial

from foundation_lab import Crash, Simulation, TimedOut, testing
from foundation_lab.agents import AgentRegistry, Network
from tests.experiments.explain.models import quiet_run

CRASH = Crash(service="server", start=1.5, duration=0.1)


def service(seed=1, specification="register", plans=(), secret=None, budget=10_000):
    """Clients call a server, which keeps its objects in `ram`, at the times in their `plans`."""
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))
    history = testing.History(sim, specification, budget=budget)
    step = getattr(testing.specifications, specification)

    def serve(server, message):
        key, argument = message.body
        server.ram[key], result = step(server.ram.get(key), message.type, argument)
        server.reply(message, None if result is testing.specifications.ANY else result)

    def call(plan, client):
        for time, key, name, argument in plan:
            yield time - sim.now
            value = secret or argument if argument else None
            try:
                with history.op(key, name, value) as op:
                    reply = yield from client.request(
                        "server", (key, value), type=name, timeout=0.2
                    )
                    if name not in {"put", "enqueue"}:
                        op.result = reply.body
            except TimedOut:
                pass

    registry.register("server", behaviour=serve)
    for name, plan in dict(plans).items():
        registry.register(name, main=partial(call, plan))
    return sim


def run_of(specification, *faults, secret=None, **plans):
    overrides = {"specification": specification, "plans": plans, "secret": secret}
    return quiet_run(service, *faults, overrides=overrides, until=3)


@cache
def lost_write():
    ann = [(0.5, "b", "put", "other"), (1, "a", "put", "x")]
    return run_of("register", CRASH, ann=ann, bo=[(2, "a", "get", None)])
