"""A pause stops all code of an agent, as SIGSTOP does."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import math
import random
from functools import partial
from inspect import iscoroutine

import pytest
import simpy
from msgspec.structs import replace

from foundation_lab import (
    Crash,
    Exploration,
    Pause,
    Simulation,
    TimedOut,
    Window,
    inject,
    lab,
    request,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network, SignalBus
from foundation_lab.errors import DeadlockError
from foundation_lab.recording.difference import EARLIER_PAUSES
from foundation_lab.telemetry import events
from tests.agents.paused import Scene

# -- Ways to wait for about a second ---------------------------------------------------------------


def on_a_store(scene):
    store = scene.sim.Store()
    scene.later(1, lambda: store.put("item"))
    assert (yield store.get()) == "item"


def on_a_resource(scene):
    desk = scene.sim.Resource()
    first = desk.request()
    scene.later(1, lambda: desk.release(first))
    with desk.request() as turn:
        yield turn


def on_a_failure(scene):
    event = scene.sim.event()
    scene.later(1, lambda: event.fail(KeyError()) and None)
    with pytest.raises(KeyError):
        yield event


def on_an_interrupt(scene):
    scene.later(1, scene.sim.active_process.interrupt)
    with pytest.raises(simpy.Interrupt):
        yield scene.sim.event()


def on_a_deadline(scene):
    with pytest.raises(TimedOut), scene.sim.deadline(1):
        yield 2


def on_a_limited_wait(scene):
    with pytest.raises(TimedOut):
        yield from scene.sim.with_timeout(scene.sim.timeout(2), 1)


def on_timers(scene):
    sim, done = scene.sim, scene.sim.event()

    def finish():
        yield from scene.sleep(0.25)
        done.succeed()

    def first():
        scene.step()
        sim.call_at(sim.now + 0.5, finish)

    sim.call_in(0.25, first)
    yield done


def on_an_alarm(scene):
    done = scene.sim.event()
    scene.ada.after(1, lambda: scene.step() or done.succeed())
    yield done


async def on_tasks(scene):
    await asyncio.gather(scene.nap(0.5), asyncio.create_task(scene.nap(1)))


async def on_wait_for(scene):
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(asyncio.Event().wait(), 1)


async def on_asyncio_timeout(scene):
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(1):
            await asyncio.Queue().get()


async def on_an_asyncio_queue(scene):
    queue = asyncio.Queue()
    scene.later(1, lambda: queue.put_nowait("item"))
    assert await queue.get() == "item"


async def on_callbacks(scene):
    loop, done = asyncio.get_running_loop(), asyncio.Event()
    loop.call_later(1, lambda: scene.step() or loop.call_soon(lambda: scene.step() or done.set()))
    await done.wait()


async def on_do(scene):
    await scene.sim.do(scene.sleep(0.5))
    await scene.sim.do(scene.db.request())


def waiting(what):
    def way(scene):
        yield what(scene)

    return way


def children(scene):
    return [scene.sim.process(scene.sleep(seconds)) for seconds in (0.5, 1)]


WAYS = {
    "float": waiting(lambda scene: 1.0),
    "int": waiting(lambda scene: 1),
    "timeout": waiting(lambda scene: scene.sim.timeout(1)),
    "any_of": waiting(lambda scene: scene.sim.any_of(children(scene))),
    "all_of": waiting(lambda scene: scene.sim.all_of(children(scene))),
    "quorum": lambda scene: scene.sim.quorum(2, [scene.sleep(1), scene.nap(1), scene.sleep(2)]),
    "think": lambda scene: scene.ada.think(),
    "request": lambda scene: scene.ada.request("echo", timeout=0.125, tries=9),
    "service": lambda scene: scene.db.request(),
    **{name: way for name, way in globals().items() if name.startswith("on_")},
}


def in_a_loop(scene, way, place):
    """Return the options of an agent that waits in one way again and again, in some place."""

    def loop(*_):
        for _ in range(6):
            work = way(scene)
            yield from scene.sim.call(work) if iscoroutine(work) else work
            scene.step()
        scene.has_finished = True

    if place == "behaviour":
        scene.sim.call_in(0, lambda: scene.echo.send("ada", "go"))
        return {"behaviour": lambda _, message: loop() if message.type == "go" else None}
    if place == "after":
        return {"on_start": lambda ada: ada.after(0.25, loop)}
    return {place: loop}


@pytest.mark.parametrize("way", WAYS)
def test_no_step_of_an_agent_falls_inside_a_pause(way):
    rng = random.Random(way)
    for place in ("main", "on_start", "behaviour", "after") * 3:
        # Most of these times coincide with the ends of waits, and some pauses overlap.
        starts = [rng.randrange(24) / 4 + rng.choice([0, 0, 0.1]) for _ in range(3)]
        pauses = [(start, start + rng.randrange(1, 12) / 4) for start in starts]
        scene = Scene(*pauses, sim=rng.choice([Simulation, Simulation, Exploration])(seed=1))
        steps = scene.run(think_time=1, **in_a_loop(scene, WAYS[way], place))
        inside = [time for time in steps for start, end in pauses if start <= time < end - 1e-9]
        assert (inside, scene.has_finished) == ([], True), (place, pauses)


@pytest.mark.parametrize("way", sorted(WAYS.keys() - {"think", "request", "on_timers", "on_do"}))
def test_wait_that_expires_in_a_pause_ends_at_the_resumption(way):
    scene = Scene((0.25, 5))
    assert scene.run(**in_a_loop(scene, WAYS[way], "main"))[0] == 5
    assert scene.sim.recording.frame(events.fault.Struck).height == 1


# -- The resumption --------------------------------------------------------------------------------


def test_expired_waits_keep_their_order_and_precede_waiting_messages():
    scene = Scene((0.25, 6))

    def main(ada):
        scene.sim.task(scene.nap(4, "task"))
        scene.sim.call_in(3, partial(scene.step, "timer"))
        ada.after(2, partial(scene.step, "alarm"))
        scene.sim.process(scene.sleep(6, "due at the end"))
        scene.sim.process(scene.sleep(7, "due later"))
        yield from scene.sleep(5, "sleep")

    scene.later(0.5, lambda: scene.echo.send("ada"))
    steps = scene.run(main=main, behaviour=lambda *_: scene.step("message"))
    held = ["alarm", "timer", "task", "sleep", "message", "due at the end"]
    assert steps == [*((6, what) for what in held), (7, "due later")]


@pytest.mark.parametrize(
    ("pauses", "end"),
    [([(1, 2)], 4), ([(1, 9)], 11), ([(3, 5)], 5), ([(1, 4), (2, 5), (6, 7)], 8), ([(4, 5)], 3)],
)
def test_thinking_is_prolonged(pauses, end):
    def main(ada):
        yield from ada.think()
        scene.step()

    scene = Scene(*pauses)
    assert scene.run(main=main, think_time=3) == [end]
    assert (events.fault.Struck.event_name in scene.sim.recording.counts) == (end > 3)


def test_deadline_does_not_fire_if_its_block_had_ended_first():
    def main(_):
        with scene.sim.deadline(2):
            yield 1
        yield from scene.sleep(1)

    scene = Scene((0.5, 5))
    assert scene.run(main=main) == [6]


def test_item_that_follows_a_timeout_in_a_pause_is_not_lost():
    def main(_):
        scene.step((yield from scene.sim.with_timeout(store.get(), 1)))
        yield from scene.sleep(1, "undisturbed")

    scene = Scene((0.5, 5))
    store = scene.sim.Store()
    scene.later(2, lambda: store.put("item"))
    assert scene.run(main=main) == [(5, "item"), (6, "undisturbed")]


def test_work_that_is_given_to_a_paused_agent_waits():
    scene = Scene((1, 5))
    ada, bus = scene.start(), SignalBus(scene.sim)
    bus.subscribe(ada, "news", lambda _: scene.step("signal"))
    scene.later(2, lambda: ada.after(0, partial(scene.step, "alarm")))
    scene.later(3, lambda: bus.publish("news") and None)
    assert scene.run() == [(5, "alarm"), (5, "signal")]


def test_sent_messages_arrive():
    scene = Scene((0.0625, 5))
    scene.echo.behaviour = lambda *_: scene.step()
    assert scene.run(main=lambda ada: ada.send("echo")) == [0.125]


# -- The life cycle --------------------------------------------------------------------------------


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_crash_or_stop_ends_a_paused_agent_at_once(end):
    def work(*_):
        scene.sim.call_in(1, partial(scene.step, "timer"))
        scene.sim.task(task())
        turn = desk.request()
        try:
            yield turn
            yield from scene.sleep(1, "too late")
        finally:
            desk.release(turn)
            scene.step("process ended")

    async def task():
        asyncio.get_running_loop().call_later(1, scene.step, "callback")
        try:
            await scene.nap(1, "too late")
        finally:
            scene.step("task ended")

    scene = Scene((0.5, 5))
    desk, ada = scene.sim.Resource(), scene.start(behaviour=work)
    scene.echo.send("ada")
    scene.sim.call_in(3, getattr(ada, end))
    assert scene.run() == [(3, "process ended"), (3, "task ended")]
    assert (desk.count, ada.alive) == (0, False)


@pytest.mark.parametrize("startup_time", [0, 0.5])
def test_pause_outlasts_a_restart(startup_time):
    scene = Scene((1, 5))
    ada = scene.start(on_start=lambda ada: scene.step(ada.incarnation), startup_time=startup_time)
    inject(scene.sim, ada, Crash(down_for=1), when=Window(start=2, duration=1))
    assert scene.run() == [(startup_time, 1), (5, 2)]
    assert ada.state == "idle"


def test_pause_holds_an_agent_that_is_stopping():
    scene = Scene((1, 5))
    ada = scene.start(behaviour=lambda *_: scene.sleep(2))
    scene.echo.send("ada")
    scene.sim.call_in(0.5, ada.stop)
    assert (scene.run(), ada.state) == ([5], "stopped")


@pytest.mark.parametrize("how", ["pause", "suspend"])
@pytest.mark.parametrize("is_wrapped", [False, True])
def test_agent_can_pause_itself_and_set_a_timer_to_resume(how, is_wrapped):
    def main(ada):
        scene.sim.call_in(2, partial(scene.step, "timer"))
        scene.sim.call_in(5, (lambda: ada.resume("up")) if is_wrapped else ada.resume)
        getattr(ada, how)()
        yield from scene.sleep(1, "sleep")

    scene = Scene()
    assert scene.run(main=main) == [(5, "sleep"), (5, "timer")]


@pytest.mark.parametrize(("resumed", "end"), [(3, 5), (7, 7)])
def test_agent_runs_when_neither_the_model_nor_a_fault_pauses_it(resumed, end):
    scene = Scene((1, 5))
    ada = scene.start(main=lambda _: scene.sleep(2))
    scene.sim.call_in(0.5, ada.pause)
    scene.sim.call_in(resumed, ada.resume)
    assert (scene.run(), ada.state) == ([end], "idle")


@pytest.mark.parametrize("is_wrapped", [False, True])
def test_fault_holds_a_timer_that_resumes_something_else(is_wrapped):
    class Job:
        def resume(self):
            scene.step()

    def main(_):
        scene.sim.call_in(2, (lambda: job.resume()) if is_wrapped else job.resume)  # noqa: PLW0108

    scene, job = Scene((1, 5)), Job()
    assert scene.run(main=main) == [5]


def test_timer_that_a_fault_held_still_ends_the_agents_own_pause():
    def wake():
        scene.step("wake")
        scene.ada.resume()

    def main(ada):
        scene.sim.call_in(2, partial(scene.step, "timer"))
        scene.sim.call_in(3, wake)
        ada.pause()
        yield from scene.sleep(1.5, "sleep")

    scene = Scene((1, 5))
    assert scene.run(main=main) == [(5, "wake"), (5, "sleep"), (5, "timer")]


def test_deadlock_names_the_agent_that_was_never_resumed():
    def main(ada):
        scene.sim.process(scene.sleep(1))
        scene.sim.task(scene.nap(1))
        ada.pause()

    scene = Scene()
    scene.start(main=main)
    with pytest.raises(DeadlockError):
        scene.sim.run_to_completion()
    assert [each.waiting_for for each in scene.sim.blocked()] == ["agent 'ada' to resume"] * 2
    scene.ada.resume()
    assert scene.run() == [1, 1]


# -- Sessions and verdicts -------------------------------------------------------------------------


def test_end_of_a_session_interrupts_a_paused_handler_at_the_resumption():
    def ballot(*_):
        try:
            yield from scene.sleep(1, "voted")
        finally:
            scene.step("ended")

    scene = Scene((0.5, 5))
    ada = scene.start()
    protocol = MajorityVote("ready?", ["yes", "no"], ballot=ballot)
    vote = Coordinator(scene.sim, scene.registry).session(["ada"], protocol, timeout=3)
    vote.start()
    assert scene.run() == [(5, "ended")]
    assert (vote.duration, ada.state, ada.waiting) == (3, "idle", 0)


@pytest.mark.parametrize("is_coroutine", [False, True])
@pytest.mark.parametrize("duration", [20, math.inf])
def test_work_is_stuck_only_if_the_pause_never_ends(duration, is_coroutine):
    run = lab.run(
        asking,
        until=2,
        overrides={"is_coroutine": is_coroutine},
        inject=[Pause(service="ada", start=0.5, duration=duration)],
    )
    assert (run.frame("objectives")["verdict"].item() == "missed") == math.isinf(duration)


def asking(seed=1, *, is_coroutine=False):
    def answer(ada, message):
        yield asyncio.sleep(1) if is_coroutine else 1
        ada.reply(message)

    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim))
    registry.register("ada", behaviour=answer)
    client = registry.register("client")
    sim.process(request(sim, "web", lambda: client.request("ada")))
    sim.add_objectives(at_most={"web.stuck": 0})
    return sim


def test_rerun_of_an_earlier_recording_names_the_changed_pauses(tmp_path):
    pause = Pause(service="ada", start=0.5, duration=1)
    new = lab.run(asking, until=3, inject=[pause])
    old = lab.run(asking, until=3, inject=[pause], overrides={"is_coroutine": True}, seed=2)
    old.facts = replace(new.facts, revision=4)  # other events than those of a rerun
    old.save(tmp_path / "run")
    with pytest.warns(UserWarning, match=EARLIER_PAUSES):
        loaded = lab.load(tmp_path / "run", asking)
    assert EARLIER_PAUSES in lab.reproduce(loaded).note  # and no warning of an edit


@pytest.mark.parametrize(("start", "sent"), [(1, [2, 7, 10]), (3, [7, 10, 13])])
def test_request_that_outside_code_makes_through_an_agent_waits_for_it(start, sent):
    sim = Simulation()
    registry = AgentRegistry(sim, network=Network(sim, latency=0.1))
    desk = registry.register("desk")
    registry.register("deaf", behaviour=lambda *_: None)
    inject(sim, desk, Pause(), when=Window(start=2.5, duration=4.5))

    def outside():
        yield start + 1
        with pytest.raises(TimedOut):
            yield from desk.request("deaf", timeout=3, tries=3)

    sim.process(outside())
    sim.run(until=20)
    assert sim.recording.frame(events.coordination.MessageSent)["time"].to_list() == sent
    assert sim.recording.frame(events.fault.Struck).height == 1
