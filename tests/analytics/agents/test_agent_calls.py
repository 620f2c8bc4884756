"""The service map draws an agent's calls from that agent. Seed 1."""

import pytest

from foundation_lab import (
    Backend,
    Consumer,
    Hedge,
    Queue,
    Retry,
    Simulation,
    Timeout,
    Workload,
    analytics,
    constant_rate,
    lab,
)
from foundation_lab.agents import AgentRegistry, Network, PeerSession
from foundation_lab.analytics.results.captions import about_of
from foundation_lab.reporting import views


def team(wrap=lambda _sim, call: call, *, size=1, in_session=True):
    """Three requests each ask all workers, which call `db` twice, and then call `log`."""
    sim = Simulation(seed=1)
    db, log = (Backend(sim, name, concurrency=50, service_time=0.01) for name in ("db", "log"))
    query = wrap(sim, db.request)

    def work(agent, message):
        yield from query()
        yield from query()
        agent.reply(message, "done")

    agents = AgentRegistry(sim, network=Network(sim, latency=0.01))
    boss = agents.register("boss")
    names = [agents.register(f"w{number}", behaviour=work).name for number in range(size)]

    def request():
        session = PeerSession(boss, "job") if in_session else None
        for name in names:
            yield from boss.request(name, "go", timeout=1, session=session)
        if session:
            session.complete("done")
        yield sim.process(log.request(), name="audit")

    Workload(sim, "web", constant_rate(1), request)
    return lab.run(sim, until=3.9)


def arrows(run):
    pairs = about_of(analytics.service_map(run)).parts["pairs"]
    return {(caller, callee): n for caller, callee, n in pairs["caller", "service", "count"].rows()}


@pytest.mark.parametrize("protocol", ["job", "messaging"])
def test_agents_stand_between_their_protocol_and_the_services_that_they_call(protocol):
    drawn = arrows(team(size=2, in_session=protocol == "job"))
    del drawn["client:web", f"protocol:{protocol}"]
    assert drawn == {
        (None, "client:web"): 3,
        ("client:web", "backend:log"): 3,
        (f"protocol:{protocol}", "agent:w0"): 3,
        (f"protocol:{protocol}", "agent:w1"): 3,
        ("agent:w0", "backend:db"): 6,
        ("agent:w1", "backend:db"): 6,
    }


@pytest.mark.parametrize(
    ("service", "options"),
    [(Retry, {"attempt_timeout": 1}), (Timeout, {"seconds": 1}), (Hedge, {"delay": 1})],
)
def test_only_the_outermost_call_is_the_agents(service, options):
    def wrap(sim, call):
        wrapper = service(sim, "guard", **options)
        return lambda: wrapper.call(call)

    drawn, guard = arrows(team(wrap)), f"{service.__name__.lower()}:guard"
    assert drawn["agent:w0", guard] == drawn[guard, "backend:db"] == 6


def test_parallel_calls_are_the_agents():
    run = team(lambda sim, call: lambda: sim.quorum(2, [call, call]))
    assert arrows(run)["agent:w0", "backend:db"] == 12


def test_calls_in_a_process_that_the_agent_starts_are_the_agents():
    def wrap(sim, call):
        def query():
            yield sim.process(call(), name="lookup")

        return query

    assert arrows(team(wrap))["agent:w0", "backend:db"] == 6


def test_consumer_keeps_its_calls_even_with_the_name_of_an_agent():
    def wrap(sim, call):
        queue = Queue(sim, "jobs")
        Consumer(sim, "boss", queue, lambda _message: call())
        return lambda: queue.publish("job")

    drawn = arrows(team(wrap))
    assert drawn["agent:w0", "queue:jobs"] == drawn["consumer:boss", "backend:db"] == 6
    assert drawn["queue:jobs", "consumer:boss"] == 6


def test_many_agents_share_a_node():
    assert arrows(team(size=9))["agent:w0 +8", "backend:db"] == 54


def test_playback_has_the_agent_and_the_frame_keeps_its_rows():
    run = team()
    assert ">w0<" in views.playback(run).body
    assert set(analytics.service_map(run)["caller"]) == {None, "client:web"}
