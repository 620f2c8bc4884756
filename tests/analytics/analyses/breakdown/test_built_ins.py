"""Every built-in service and protocol, in a small model whose waits are known.

A model returns the call of the client `web`, then the waiting and the service time of its slowest
request by stage. Requests start at 10 s.
"""

import inspect
from contextlib import nullcontext, suppress

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import agents, lab, services
from foundation_lab.agents import protocols
from foundation_lab.analytics.analyses.breakdown import doubts
from foundation_lab.analytics.analyses.breakdown.nodes import BUILT_IN_PROTOCOLS
from tests.analytics.analyses.breakdown.phases import split, unseparated
from tests.recording.work.journeys.models import consumed, fail_after, requesting

MODELS = {}
COVERED = set()


def model(*classes, requests=1):
    """Enter a model of some classes, with a number of requests that start together."""

    def enter(build):
        MODELS[build.__name__] = build, requests
        COVERED.update(classes)
        return build

    return enter


def database(sim, seconds=2, concurrency=9, name="db", **options):
    return fl.Backend(sim, name, service_time=seconds, concurrency=concurrency, **options)


def during(sim, target, fault, start=0, end=15):
    fl.inject(sim, target, fault, when=fl.Window(start=start, duration=end - start))


def retrying(sim, call, **options):
    retry = fl.Retry(sim, "retry", backoff=fl.fixed_backoff(1), **options)
    return lambda: retry.call(call)


def three_at_once(sim, call):
    return lambda: sim.all_of([sim.process(call()) for _ in range(3)])


# -- Servers ---------------------------------------------------------------------------------------


@model(fl.Backend, requests=2)
def backend(sim):
    return database(sim, concurrency=1).request, {"db": 2}, {"db": 2}


@model(fl.ProcessorSharing, requests=4)
def processor_sharing(sim):
    return fl.ProcessorSharing(sim, "db", service_time=3, cores=2).request, {"db": 3}, {"db": 3}


@model(requests=3)
def processor_sharing_behind_a_queue(sim):
    db = fl.ProcessorSharing(sim, "db", service_time=3, concurrency=2)
    return db.request, {"db": 6}, {"db": 3}


@model()
def processor_sharing_for_a_part_of_the_time(sim):
    db = fl.ProcessorSharing(sim, "db", service_time=4)
    sim.call_at(11, lambda: sim.process(db.request(size=0.25)) and None)
    return db.request, {"db": 1}, {"db": 4}


def event_loop_of(sim):
    return fl.EventLoop(sim, "node", steps=[fl.Cpu(1), fl.Io(0.5), fl.Cpu(1)])


@model(fl.EventLoop, requests=2)
def event_loop(sim):
    return event_loop_of(sim).request, {"node": 1.5}, {"node": 2.5}


@model()
def event_loop_in_a_fan_out(sim):
    return three_at_once(sim, event_loop_of(sim).request), {"node": 3.5}, {"node": 2.5}


def server_of(sim, **options):
    return fl.Server(sim, "api", **options).endpoint(lambda call: call.work(2), "get")


@model(fl.Server, requests=2)
def server(sim):
    return server_of(sim), {"api": 2}, {"api": 2}


@model()
def asynchronous_server_in_a_fan_out(sim):
    return three_at_once(sim, server_of(sim, asynchronous=True)), {"api": 4}, {"api": 2}


@model(requests=3)
def server_with_shared_cores(sim):
    return server_of(sim, workers=3, cores=1), {"api": 4}, {"api": 2}


@model(requests=2)
def server_with_a_global_lock(sim):
    return server_of(sim, workers=2, serial=1), {"api": 2}, {"api": 2}


@model(fl.LoadBalancer, fl.OutlierDetector, requests=3)
def load_balancer(sim):
    hosts = [database(sim, concurrency=1, name=name) for name in "ab"]
    return fl.LoadBalancer(sim, "lb", hosts).request, {"lb": 2}, {"lb": 2}


@model(fl.ReplicaSet, fl.Autoscaler, requests=2)
def replicas_that_are_still_starting(sim):
    replicas = fl.ReplicaSet(sim, "api", lambda name: database(sim, 2, 1, name), start_time=50)
    replicas.scale(2)
    return replicas.request, {"api": 2}, {"api": 2}


@model(fl.Supervisor)
def supervisor(sim):
    db = database(sim)
    fl.Supervisor(sim, "root", [db], restart_delay=2.5)
    sim.call_at(9, db.kill)
    return retrying(sim, db.request), {"retry": 2}, {"db": 2}


@model(fl.HealthMonitor)
def health_monitor(sim):
    fl.HealthMonitor(sim, "monitor")
    return database(sim).request, {}, {"db": 2}


# -- Limits ----------------------------------------------------------------------------------------


def behind(sim, limit):
    db = database(sim)
    return lambda: limit.call(db.request), {"limit": 2}, {"db": 2}


@model(fl.Bulkhead, requests=2)
def bulkhead(sim):
    return behind(sim, fl.Bulkhead(sim, "limit", max_concurrent=1, max_wait=None))


@model()
def bulkhead_in_a_fan_out(sim):
    return three_at_once(sim, bulkhead(sim)[0]), {"limit": 4}, {"db": 2}


@model(fl.LoadShedder, requests=2)
def load_shedder(sim):
    return behind(sim, fl.LoadShedder(sim, "limit", max_concurrent=1))


@model(fl.AdaptiveLimiter, requests=2)
def adaptive_limiter(sim):
    return behind(sim, fl.AdaptiveLimiter(sim, "limit", lambda: fl.VegasLimit(1), max_wait=9))


@model(fl.ConnectionManager, requests=2)
def pool(sim):
    return behind(sim, fl.ConnectionManager(sim, "limit", size=1))


@model()
def pool_that_connects(sim):
    return behind(sim, fl.ConnectionManager(sim, "limit", size=1, min_idle=0, connect_time=2))


@model(fl.ResourceManager, requests=2)
def lease(sim):
    manager = fl.ResourceManager(sim, "lab", {"licence": 1})

    def job():
        with (yield from manager.acquire("licence")):
            yield 2

    return job, {"lab.licence": 2}, {"web": 2}


@model(fl.RateLimiter)
def rate_limiter_in_a_fan_out(sim):
    limit = fl.RateLimiter(sim, "limit", lambda: fl.TokenBucket(rate=0.5, capacity=1))
    db = database(sim)
    return three_at_once(sim, lambda: limit.call(db.request, max_wait=60)), {"limit": 4}, {"db": 2}


@model(fl.ClientRateLimiter)
def client_rate_limiter(sim):
    limit, db = fl.ClientRateLimiter(sim, "sdk"), database(sim)

    def throttled():
        raise fl.RateLimited("slow down", 1)

    def call():
        with suppress(fl.RateLimited):
            yield from limit.call(throttled)
        yield from limit.call(lambda: None)
        yield from limit.call(db.request)

    return call, {"sdk": 2}, {"db": 2}  # the lowest rate is 0.5/s


@model(requests=2)
def simpy_resource(sim):
    till = simpy.Resource(sim)

    def pay():
        with till.request() as turn:
            yield turn
            yield 2

    return pay, {"till": 2}, {"web": 2}


# -- Policies --------------------------------------------------------------------------------------


@model(fl.Retry, fl.Timeout, fl.CircuitBreaker, fl.Fallback)
def policies_around_a_delay(sim):
    stages = fl.pipeline(
        fl.Fallback(sim, "fallback", value=0),
        fl.Retry(sim, "retry", backoff=fl.fixed_backoff(3)),
        fl.CircuitBreaker(sim, "breaker"),
        fl.Timeout(sim, "timeout", 9),
    )
    return (
        lambda: stages.call(lambda: fail_after(sim, 1) if sim.now < 11 else sim.sleep(2)),
        {"retry": 3},
        {"timeout": 3},
    )


def hedging(sim, *hosts, **options):
    hedge, left = fl.Hedge(sim, "hedge", delay=2, **options), list(hosts)
    return lambda: hedge.call(lambda: left.pop(0).request())


@model(fl.Hedge)
def hedge(sim):
    return hedging(sim, database(sim, 9, name="slow"), database(sim, 3)), {"hedge": 2}, {"db": 3}


@model()
def hedge_whose_first_attempt_wins(sim):
    return hedging(sim, database(sim, 3), database(sim, 9, name="slow")), {}, {"db": 3}


@model()
def hedge_after_a_failure(sim):
    broken, slow = database(sim, 1, name="broken", error_rate=1), database(sim, 9, name="slow")
    call = hedging(sim, broken, slow, database(sim, 3), max_attempts=3)
    return call, {"hedge": 2}, {"broken": 1, "db": 3}


def cached(sim, load, **options):
    cache = fl.Cache(sim, "cache", ttl=99, **options)
    return lambda: cache.call(load)


@model(fl.Cache)
def shared_load(sim):
    read = cached(sim, database(sim, 5).request)
    sim.call_at(9, lambda: sim.process(read()) and None)
    return read, {"cache": 4}, {}


@model(requests=2)
def separate_loads(sim):
    return cached(sim, lambda: sim.sleep(5), single_flight=False), {}, {"cache": 5}


@model()
def load_that_is_taken_over(sim):
    read, limit = cached(sim, lambda: sim.sleep(5)), fl.Timeout(sim, "limit", 3)
    fl.Workload(sim, "impatient", fl.timestamps([9]), lambda: limit.call(read))
    return read, {"cache": 2}, {"cache": 5}


@model(services.async_operation)
def async_operation(sim):
    db = database(sim, concurrency=1)
    sim.call_at(9, lambda: sim.process(db.request()) and None)
    return lambda: services.async_operation.start(sim, "export", db.request), {"db": 1}, {"db": 2}


@model()
def polling_with_a_plain_delay(sim):
    db = database(sim, 2.5)

    def poll():
        operation = services.async_operation.start(sim, "export", db.request)
        while operation.is_alive:
            yield 1

    return poll, {}, {"db": 2.5, "web": 0.5}


@model(fl.NetworkLink)
def network_link(sim):
    link, db = fl.NetworkLink(sim, "wan", latency=0.5), database(sim)
    return lambda: link.call(db.request), {}, {"wan": 1, "db": 2}


@model()
def lost_packet(sim):
    link, db = fl.NetworkLink(sim, "wan", latency=0.5, loss=1, detect_after=3), database(sim)
    sim.call_at(11, lambda: setattr(link, "loss", 0))
    return retrying(sim, lambda: link.call(db.request)), {"wan": 3, "retry": 1}, {"wan": 1, "db": 2}


# -- Faults ----------------------------------------------------------------------------------------


def struck(fault, *, target=database, start=0, **options):
    def build(sim):
        service = target(sim)
        during(sim, getattr(service, "__self__", service), fault, start=start)
        return retrying(sim, getattr(service, "request", service), **options)

    return build


@model()
def hang(sim):
    return struck(fl.Hang())(sim), {"db": 5}, {"db": 2}


@model()
def hang_of_a_server(sim):
    return struck(fl.Hang(), target=server_of)(sim), {"api": 5}, {"api": 2}


@model()
def hang_until_a_timeout(sim):
    return struck(fl.Hang(release=False), attempt_timeout=7)(sim), {"db": 7, "retry": 1}, {"db": 2}


@model()
def pause_during_the_work(sim):
    return struck(fl.Pause(), start=11)(sim), {"db": 4}, {"db": 2}


@model()
def pause_of_a_server(sim):
    return struck(fl.Pause(), target=server_of, start=11)(sim), {"api": 4}, {"api": 2}


@model()
def lost_request(sim):
    return struck(fl.LostRequest(), attempt_timeout=7)(sim), {"db": 7, "retry": 1}, {"db": 2}


@model()
def lost_response_of_a_server(sim):
    call = struck(fl.LostResponse(detect_after=3), target=server_of)(sim)
    return call, {"api": 3, "retry": 1}, {"api": 4}


@model()
def latency_and_slow_down(sim):
    db = database(sim)
    during(sim, db, fl.Latency(delay=1))
    during(sim, db, fl.SlowDown(factor=2))
    return db.request, {}, {"db": 5}


class Printer(fl.CustomService):
    def request(self):
        yield from self.work(2)


@model(fl.CustomService, fl.Service)
def hang_of_a_custom_service(sim):
    call = struck(fl.Hang(), target=lambda sim: Printer(sim, "printer"))(sim)
    return call, {"printer": 5}, {"printer": 2}


class Spooler(fl.CustomService):
    def main(self):
        while True:
            job, *_ = yield from self.wait_for_jobs()
            yield from self.work(2, jobs=[job])
            job.finish()


@model()
def declared_jobs_in_a_fan_out(sim):
    return three_at_once(sim, Spooler(sim, "spooler").request), {"spooler": 4}, {"spooler": 2}


@model()
def batch_whose_worker_queues_at_a_backend(sim):
    class Writer(fl.CustomService):
        def main(self):
            while True:
                batch = yield from self.wait_for_jobs(3)
                yield from self.work(0.5, jobs=batch)
                yield from db.request()
                for job in batch:
                    job.finish()
                yield from db.request()

    db, writer = database(sim, concurrency=1), Writer(sim, "writer")

    def call():
        sim.process(db.request())
        yield three_at_once(sim, writer.request)()

    return call, {"db": 1.5}, {"writer": 2.5}


@model()
def quorum_that_cancels_the_rest(sim):
    replicas = [database(sim, seconds, name=f"db{seconds}").request for seconds in (1, 9, 2)]
    return lambda: sim.quorum(2, replicas, cancel=True), {}, {"db2": 2}


# -- Queues ----------------------------------------------------------------------------------------


@model(fl.Queue, fl.Consumer, fl.Broker, requests=2)
def delayed_message(sim):
    jobs = consumed(sim, "jobs", 2)
    return lambda: jobs.publish(1, delay=3), {"jobs": 5}, {"jobs": 2}


@model(requests=4)
def blocked_publisher(sim):
    jobs = consumed(sim, "jobs", 2, capacity=1, overflow="block")
    return lambda: jobs.publish(1), {"jobs": 6}, {"jobs": 2}


@model()
def paused_queue(sim):
    jobs = consumed(sim, "jobs", 2)
    jobs.pause()
    sim.call_at(15, jobs.resume)
    return lambda: jobs.publish(1), {"jobs": 5}, {"jobs": 2}


@model()
def visibility_timeout(sim):
    jobs = fl.Queue(sim, "jobs", visibility_timeout=5)
    fl.Consumer(
        sim, "worker", jobs, lambda m: sim.sleep(6 if m.deliveries == 1 else 2), concurrency=2
    )
    return lambda: jobs.publish(1), {"jobs": 5}, {"jobs": 2}


@model()
def redelivery_backoff(sim):
    def handle(message):
        return fail_after(sim, 1) if message.deliveries == 1 else sim.sleep(2)

    jobs = consumed(sim, "jobs", handle, retry_delay=5)
    return lambda: jobs.publish(1), {"jobs": 5}, {"jobs": 3}


@model(requests=3)
def prefetch(sim):
    jobs = fl.Queue(sim, "jobs")
    fl.Consumer(sim, "worker", jobs, lambda message: sim.sleep(2), prefetch=3)
    return lambda: jobs.publish(1), {"jobs": 4}, {"jobs": 2}


# -- Agents ----------------------------------------------------------------------------------------


def team(sim, handle=None, *, names="ab", **options):
    """Return a leader and its registry. The agent `b` is busy from 11 s to 14 s."""
    registry = agents.AgentRegistry(sim, network=agents.Network(sim, latency=1))

    def behave(agent, message):
        return sim.sleep(3) if message.type == "chore" else handle(agent, message)

    leader, *_ = [
        registry.register(name, behaviour=behave, think_time=2, **options)
        for name in ("leader", *names)
    ]
    sim.call_at(10, lambda: leader.send("b", "chore"))
    return leader, registry


def coordinated(sim, protocol):
    _, registry = team(sim)
    chair = agents.Coordinator(sim, registry, wait_for_agents=True)
    return lambda: chair.coordinate(["a", "b"], protocol, timeout=50).wait(), registry.network


@model(agents.Coordinator, agents.Assignment, agents.AgentRegistry, agents.Network, agents.Agent)
def assignment(sim):
    return coordinated(sim, agents.Assignment("dig"))[0], {"b": 3}, {"assignment": 4}


@model(agents.MajorityVote)
def vote_with_a_lost_ballot(sim):
    vote = agents.MajorityVote("Go?", ["yes"], resend_interval=9)
    call, network = coordinated(sim, vote)
    during(sim, network.link("a", "coordinator"), fl.LostRequest())
    return call, {"b": 3, "majority_vote": 2}, {"majority_vote": 6}


@model(agents.ContractNet)
def contract_net(sim):
    net = agents.ContractNet(["a", "b"], lambda *_: 1, deadline=9)
    leader, _ = team(sim, net.handle)
    return lambda: net.announce(leader, "dig").wait(), {"b": 3}, {"contract_net": 2}


@model()
def contract_net_until_its_deadline(sim):
    net = agents.ContractNet(["a", "b"], lambda *_: 1, deadline=4)
    leader, _ = team(sim, net.handle)
    return lambda: net.announce(leader, "dig").wait(), {"contract_net": 4}, {}


@model(agents.Auction)
def auction(sim):
    sale = agents.Auction(lambda *_: 1, deadline=9)
    leader, _ = team(sim, sale.handle)
    return lambda: sale.offer(leader, "vase").wait(), {"auction": 9}, {}


@model(agents.TwoPhaseCommit)
def two_phase_commit(sim):
    commit = agents.TwoPhaseCommit(["a", "b"], timeout=9)
    leader, _ = team(sim, commit.handle)
    return lambda: commit.begin(leader, "t").wait(), {"b": 3}, {"two_phase_commit": 2}


@model(agents.Gossip)
def gossip(sim):
    rumours = agents.Gossip(fanout=2, rounds=1, interval=0.5)
    leader, _ = team(sim, rumours.handle)
    return lambda: rumours.tell(leader, "news").wait(), {"gossip": 0.5, "b": 2.5}, {"gossip": 1}


@model(agents.FencedLease)
def lease_of_another_agent(sim):
    leases = agents.FencedLease(duration=8)
    leader, registry = team(sim, leases.grant)
    registry.find("a").disk.update(holder="b", expires=14)
    return lambda: leases.acquire(leader, "a"), {"fenced_lease": 2}, {"fenced_lease": 4}


@model(agents.Mailbox)
def mailbox(sim):
    async def serve(box):
        async for message in box:
            await sim.timeout(2)
            box.reply(message)

    network = agents.Network(sim, latency=1)
    network.mailbox("clerk", main=serve)
    desk = network.mailbox("desk")

    async def ask():
        await desk.request("clerk")

    fl.Workload(sim, "others", fl.timestamps([9]), ask)
    return ask, {"clerk": 1}, {"clerk": 3, "web": 1}


@model()
def paused_agent(sim):
    def handle(agent, message):
        yield from agent.think()
        agent.reply(message)

    leader, registry = team(sim, handle)
    during(sim, registry.find("a"), fl.Pause(), start=12)
    return lambda: leader.request("a"), {"a": 3}, {"a": 3, "web": 1}


@model(agents.SignalBus)
def signal_bus(sim):
    bus, db = agents.SignalBus(sim, latency=0.5), database(sim, concurrency=1)
    for name in "ab":
        bus.subscribe(name, "order", lambda signal: db.request())
    return lambda: bus.publish("order").processed, {"db": 2}, {"web": 0.5, "db": 2}


@model(agents.ModelServer)
def model_server(sim):
    pytest.importorskip("openai")
    answers = [agents.ModelError(429, retry_after=30), "Hi"]
    server = agents.ModelServer(sim, answers, first_token=1, token_time=0)

    async def chat():
        await server.client().responses.create(model="small", input="Hi")

    return chat, {"model": 30}, {"web": 2}


IN_NO_JOURNEY = {agents.Election, agents.FailureDetector}
"""Their sessions start from timers, and no event says that a request waits for them."""


@pytest.mark.parametrize("name", MODELS)
def test_the_split_equals_the_known_times(name):
    build, requests = MODELS[name]
    with lab.record() if name == "simpy_resource" else nullcontext():
        sim = fl.Simulation()
        call, *expected = build(sim)
        requesting(sim, call, at=[10] * requests)
        sim.run(until=100)
    assert list(split(sim.recording)) == expected
    assert not unseparated(sim.recording)


def test_every_built_in_service_and_protocol_has_a_model():
    public = (getattr(module, name) for module in (services, agents) for name in module.__all__)
    classes = [each for each in public if inspect.isclass(each)]
    components = {each for each in classes if hasattr(each, "violations")}
    rules = {
        each
        for each in classes
        if each.__module__.startswith(protocols.__name__)
        if each.__module__ != protocols.Poll.__module__
        if any(hasattr(each, method) for method in ("handle", "answer", "acquire"))
    }
    assert {fl.Cache, agents.Network, agents.Gossip} <= components | rules
    assert not (components | rules) - COVERED - IN_NO_JOURNEY
    assert {each.__module__.rpartition(".")[2] for each in rules} == set(BUILT_IN_PROTOCOLS)


@pytest.mark.parametrize("size", [1, 2])
def test_a_worker_that_fills_batches_is_unseparated(size):
    sim = fl.Simulation()
    jobs = fl.Queue(sim, "jobs")

    def worker():
        while True:
            batch = []
            while len(batch) < size:
                batch.append((yield from jobs.receive()))
            yield 2
            for delivery in batch:
                delivery.ack()

    for _ in range(3 - size):
        sim.process(worker(), daemon=True)
    requesting(sim, lambda: jobs.publish(1), at=[0, 3 * (size - 1)])
    sim.run(until=100)
    assert unseparated(sim.recording) == ({"jobs": doubts.BATCH} if size > 1 else {})
