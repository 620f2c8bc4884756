"""A call that a paused agent has already made goes on at its service."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
from contextvars import ContextVar

import pytest
import simpy

from foundation_lab import (
    Backend,
    Cache,
    CircuitBreaker,
    CustomService,
    Hedge,
    LoadBalancer,
    NetworkLink,
    ProcessorSharing,
    Queue,
    Retry,
    Server,
    Service,
    ServiceError,
    Timeout,
)
from tests.agents.paused import Scene

PAUSE = (0.25, 9)


class Printer(CustomService):
    def request(self):
        yield self.sim.process(self.sim.sleep(0.5))
        yield from self.work(0.5)
        return "page"

    async def scan(self):
        await asyncio.sleep(1)
        return "scan"


class Plain(Service):
    def query(self):
        yield 1
        self.sim.telemetry.emit("plain.answered")
        return "row"


class Twice(CustomService):
    def call(self, fn):
        yield from fn()
        return (yield from fn())


def server_with(handler):
    def build(scene):
        api = Server(scene.sim, "api", workers=2)
        return api.endpoint(lambda call: handler(scene, call), "get")

    return build


def parallel(scene, call):
    yield from call.work(0.5)
    return (yield from call.parallel(scene.db.request, lambda: call.work(0.5)))


def with_a_time_limit(scene, _call):
    try:
        yield from Timeout(scene.sim, "inner", seconds=0.5).call(scene.db.request)
    except ServiceError:
        yield from Retry(scene.sim, "again").call(scene.db.request)
    return "second try"


def with_helpers(scene, _call):
    sim, done = scene.sim, scene.sim.event()

    def helper():
        with sim.telemetry.context(node="helper"):
            yield 0.5
            sim.call_in(0.5, lambda: done.succeed("helped"))

    sim.process(helper())
    return (yield done)


async def with_tasks(scene, _call):
    await asyncio.gather(asyncio.sleep(0.5), scene.sim.do(scene.db.request()))
    return "gathered"


def queued(scene):
    one = Backend(scene.sim, "one", service_time=1)
    scene.sim.process(one.request())
    return one.request


def crashing(scene):
    scene.sim.call_in(0.5, scene.db.kill)
    return scene.db.request


def full_queue(scene):
    jobs = Queue(scene.sim, "jobs", capacity=1, overflow="block")
    jobs.offer("first")

    def take():
        yield 1
        (yield from jobs.receive()).ack()

    def publish():
        return (yield from jobs.publish("second")).body

    scene.sim.process(take())
    return publish


def preempted(scene):
    desk = scene.sim.PreemptiveResource()

    def handler(_scene, call):
        with desk.request(priority=call.priority) as turn:
            try:
                yield turn
                yield from call.work(1)
            except simpy.Interrupt:
                return "preempted"

    def urgent():
        yield 0.5
        yield from get(priority=-1)

    get = server_with(handler)(scene)
    scene.sim.process(urgent())
    return get


def cached(scene):
    cache = Cache(scene.sim, "cache", ttl=60)
    return lambda: cache.call(scene.db.request, key="key")


def linked(scene):
    link = NetworkLink(scene.sim, "link", latency=0.5)
    return lambda: link.call(scene.db.request)


CALLS = {
    "backend": lambda scene: scene.db.request,
    "queued": queued,
    "failing": lambda scene: Backend(scene.sim, "bad", service_time=1, error_rate=1).request,
    "crashing": crashing,
    "served": lambda scene: Backend(scene.sim, "old", service_time=1, abandoned="served").request,
    "parallel": server_with(parallel),
    "time limit": server_with(with_a_time_limit),
    "helpers": server_with(with_helpers),
    "tasks": server_with(with_tasks),
    "shared": lambda scene: ProcessorSharing(scene.sim, "cpu", service_time=1).request,
    "balanced": lambda scene: LoadBalancer(scene.sim, "balancer", [scene.db]).request,
    "preempted": preempted,
    "queue": full_queue,
    "cache": cached,
    "link": linked,
    "custom": lambda scene: Printer(scene.sim, "printer").request,
    "plain": lambda scene: Plain(scene.sim, "plain").query,
}


def outcome_of(scene, call):
    try:
        scene.step(repr((yield from call())))
    except ServiceError as error:
        scene.step(type(error).__name__)


def events_of_services(scene):
    recording = scene.sim.recording
    names = [name for name in recording.counts if ".fault." not in name and ".mabeam." not in name]
    return {name: recording.frame(name).drop("sequence", "cause").rows() for name in names}


@pytest.mark.parametrize("style", ["generator", "coroutine"])
@pytest.mark.parametrize("service", CALLS)
def test_call_ends_on_time_and_its_outcome_waits(service, style):
    def run(*pauses):
        scene = Scene(*pauses)
        work = outcome_of(scene, CALLS[service](scene))
        scene.run(main=lambda _: work if style == "generator" else scene.sim.do(work))
        return scene

    usual, paused = run(), run(PAUSE)
    [(end, outcome)] = usual.steps
    assert PAUSE[0] < end < PAUSE[1]
    assert paused.steps == [(PAUSE[1], outcome)]
    assert events_of_services(paused) == events_of_services(usual)


def test_coroutine_of_a_service_goes_on():
    async def main(_):
        scene.step(await printer.scan())

    scene = Scene(PAUSE)
    printer = Printer(scene.sim, "printer")
    assert scene.run(main=main) == [(9, "scan")]
    assert scene.sim.recording.calls["duration"].to_list() == [1]


def test_call_that_outlasts_the_pause_is_not_delayed():
    scene = Scene((0.25, 0.75))
    call = server_with(parallel)(scene)
    assert scene.run(main=lambda _: outcome_of(scene, call)) == [(1.5, "[None, None]")]


def test_service_sees_the_context_variables_of_the_task():
    user = ContextVar("user")

    def handler(_scene, call):
        yield from call.work(1)
        return user.get()

    async def main(_):
        user.set("ada")
        await scene.sim.do(outcome_of(scene, get))

    scene = Scene(PAUSE)
    get = server_with(handler)(scene)
    assert scene.run(main=main) == [(9, "'ada'")]


@pytest.mark.parametrize(
    ("wrapper", "starts"),
    [
        (lambda sim: Retry(sim, "retry", max_attempts=2), [0, pytest.approx(9.5, abs=0.5)]),
        (lambda sim: Hedge(sim, "hedge", delay=0.5), [0, 9]),
        (lambda sim: Twice(sim, "twice"), [0]),
        (lambda sim: CircuitBreaker(sim, "breaker"), [0]),
    ],
    ids=["retry", "hedge", "own", "breaker"],
)
def test_wrappers_stand_still_with_their_caller(wrapper, starts):
    def attempt():
        attempts.append(scene.sim.now)
        return bad.request()

    scene, attempts = Scene(PAUSE), []
    bad = Backend(scene.sim, "bad", service_time=1, concurrency=2, error_rate=1)
    policy = wrapper(scene.sim)
    scene.run(main=lambda _: outcome_of(scene, lambda: policy.call(attempt)))
    assert attempts == starts
    assert scene.sim.recording.frame(Backend.Served)["time"][0] == 1
    assert scene.sim.recording.calls.filter(service=policy.name)["duration"][0] >= 9


@pytest.mark.parametrize(("limit", "outcome"), [(0.5, "TimedOut"), (2, "None")])
def test_timeout_of_the_agent_and_result_keep_their_order(limit, outcome):
    scene = Scene(PAUSE)
    timeout = Timeout(scene.sim, "limit", seconds=limit)
    scene.run(main=lambda _: outcome_of(scene, lambda: timeout.call(scene.db.request)))
    assert scene.steps == [(9, outcome)]
    assert scene.sim.recording.frame(Backend.Served)["time"].to_list() == [1]


def test_interrupt_does_not_cancel_the_call_before_the_resumption():
    def main(_):
        scene.later(0.5, scene.sim.active_process.interrupt)
        scene.sim.active_process.defused = True
        yield from slow.request()

    scene = Scene(PAUSE)
    slow = Backend(scene.sim, "slow", service_time=20)
    scene.run(main=main)
    assert scene.sim.recording.frame(Backend.Abandoned)["time"].to_list() == [9]


def test_loader_of_a_cache_is_code_of_the_agent():
    def load():
        yield from scene.db.request()
        scene.step()

    scene = Scene(PAUSE)
    cache = Cache(scene.sim, "cache", ttl=60)
    assert scene.run(main=lambda _: cache.call(load, key="key")) == [9]


@pytest.mark.parametrize("crash", [0.5, 2])
def test_crash_in_a_pause_frees_the_slot_once(crash):
    scene = Scene(PAUSE)
    ada = scene.start(main=lambda _: outcome_of(scene, scene.db.request))
    scene.sim.call_in(crash, ada.kill)
    assert (scene.run(), scene.db.serving) == ([], 0)
    assert scene.sim.recording.calls["duration"].to_list() == [min(crash, 1)]
