"""Spans in generators, which apply to their consumers and may close out of order."""

# lab: allow-sleep-in-file the applications run on the virtual clock

import asyncio
import gc
from contextlib import ExitStack, aclosing, contextmanager, suppress
from contextvars import Context, copy_context

import pytest
import simpy

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.telemetry import emit, span
from foundation_lab.telemetry.application.caller import CONTEXTS
from tests.lab.application.traced import call, recorded


def rows(name="rows"):
    with span(name, correlation_id=name):
        yield from range(3)


async def tokens(seconds=1):
    async with span("stream", correlation_id="stream"):
        try:
            for number in range(3):
                await asyncio.gather(call("fetch", seconds))
                yield number
        finally:
            emit("stream.cleanup")


async def relayed(seconds=1):
    async for token in tokens(seconds):
        yield token


def ids(run):
    """Return the correlation ids by the first word of the event names."""
    found = {}
    for event, correlation_id in run.events.select("event", "correlation_id").rows():
        found.setdefault(event.partition(".")[0], set()).add(correlation_id)
    found.pop("foundation", None)
    return found


def stages(run):
    frame = lab.breakdown(run, stream="chat").frame
    return {stage: round(time, 6) for stage, time in frame["stage", "typical"].rows() if time}


def collect(held):
    cycle = [held.pop()]
    cycle.append(cycle)
    del cycle
    gc.collect(1)


ENDINGS = {
    "closed": lambda held: held.pop().close(),
    "drained": lambda held: list(held.pop()),
    "elsewhere": lambda held: Context().run(list, held.pop()),
    "in a copy": lambda held: copy_context().run(held.pop().close),
    "collected": collect,
}


def run_in(host, program):
    def process():
        program()
        yield from ()

    with lab.record() as runs:
        if host is None:
            program()
        else:
            env = host()
            env.run(env.process(process()))
    return runs[0]


hosts = pytest.mark.parametrize("host", [None, Simulation, simpy.Environment])


def messages(count=2):
    for number in range(count):
        with span("message", correlation_id=number):
            yield number


@contextmanager
def delegating():
    yield from messages(1)


def in_stack_order():
    for _ in messages():
        with span("db"):
            pass
    with delegating(), span("db"):
        pass
    by_hand = messages()
    next(by_hand)
    with span("db"):
        pass
    by_hand.close()
    emit("idle")


@hosts
def test_consumer_is_inside_the_span_of_its_generator(host):
    run = run_in(host, in_stack_order)
    calls = run.frame("db.start")
    assert calls["correlation_id"].to_list() == ["0", "1", "0", "0"]
    assert calls["parent_span_id"].to_list() == run.frame("message.start")["span_id"].to_list()
    assert ids(run)["idle"] == {None}


def test_spans_in_stack_order_keep_their_released_digest():
    async def main():
        in_stack_order()
        async with span("chat"):
            await asyncio.gather(
                *[asyncio.create_task(call("send", 1, 9)) async for _ in relayed()]
            )
            async with aclosing(tokens()) as stream:
                await anext(stream)
                await call("save", 1)

    sim = Simulation(seed=1)
    sim.run_async(main())
    assert sim.recording.digest[:16] == "2dbe153aba294856"


@hosts
@pytest.mark.parametrize("is_late", [False, True])
@pytest.mark.parametrize("ending", ENDINGS)
def test_late_close_restores_no_stale_context(ending, is_late, host):
    def requests():
        with span("first", correlation_id="first"):
            held = [rows()]
            next(held[0])
            with span("save"):
                if not is_late:
                    ENDINGS[ending](held)
                    emit("first.saving")
            if not is_late:
                emit("first.done")
        with span("second", correlation_id="second"):
            if is_late:
                ENDINGS[ending](held)
            emit("second.done")
        emit("idle")

    own = {name: {name} for name in ("first", "second", "rows")}
    save = {"rows"} if is_late else {"rows", "first"}  # it starts like the body of a loop
    assert ids(run_in(host, requests)) == own | {"save": save, "idle": {None}}


@hosts
def test_generator_left_open_in_a_loop_body_ends_with_its_item(host):
    def consume():
        held = []
        for _ in messages():
            held.append(rows())
            next(held[-1])

    assert "parent_span_id" not in run_in(host, consume).frame("message.start")


@pytest.mark.parametrize("is_simulated", [False, True])
def test_generator_that_is_collected_while_a_span_starts(is_simulated):
    with lab.record() as runs:
        bus = Simulation().telemetry if is_simulated else runs.telemetry

        def reading():
            with bus.context(node="disk"), bus.span("my.rows", correlation_id="rows"):
                yield

        before, held = bus.running.context, [reading()]
        next(held[0])
        bus.attach("collector", "my.save.start", lambda _: held.clear())
        with bus.span("my.save"):
            assert bus.running.context.correlation_id is None
        assert bus.running.context == before


def test_interleaved_generators_leave_nothing_behind():
    before = dict(CONTEXTS.get())
    with lab.record() as runs, span("merge", correlation_id="merge"):
        list(zip(rows("left"), rows("right"), strict=False))
        emit("merge.done")
    assert ids(runs[0]) == {name: {name} for name in ("merge", "left", "right")}
    assert CONTEXTS.get() == before


@pytest.mark.parametrize("source", [tokens, relayed])
@pytest.mark.parametrize("in_task", [False, True])
@pytest.mark.parametrize("is_virtual", [False, True])
def test_break_ends_the_context_of_a_stream_at_once(source, in_task, is_virtual):
    async def later(go):
        await go.wait()
        emit("stream.task")

    async def main():
        go = asyncio.Event()
        async with span("chat", correlation_id="chat"):
            async for _ in source(0):
                task = asyncio.create_task(later(go))
                break
            if in_task:
                await asyncio.gather(call("save", 0))
            else:
                with span("save"):
                    pass
        for _ in range(6):
            await asyncio.sleep(0)
        go.set()
        await task
        emit("idle")
        assert not CONTEXTS.get()

    run = recorded(main) if is_virtual else run_in(None, lambda: asyncio.run(main()))
    of_stream = {"stream": {"stream"}, "fetch": {"stream"}}
    assert ids(run) == of_stream | {"chat": {"chat"}, "save": {"chat"}, "idle": {None}}
    chat = run.frame("chat.start")["span_id"].item()
    assert run.frame("save.start")["parent_span_id"].item() == chat


@pytest.mark.parametrize("ending", ["at once", "dropped", "in save", "after save", "after chat"])
def test_abandoned_stream_hides_no_later_span(ending):
    async def main():
        async with span("chat", correlation_id="chat"):
            audit = asyncio.create_task(call("audit", 9))
            held = [tokens()]
            await anext(held[0])
            if ending == "at once":
                await held.pop().aclose()
            elif ending == "dropped":
                held.clear()
            with span("save"):
                await asyncio.sleep(2)
                if ending == "in save":
                    await asyncio.create_task(held.pop().aclose())
                await asyncio.sleep(3)
            if ending == "after save":
                await asyncio.create_task(held.pop().aclose())
            await asyncio.gather(call("mail", 2))
        await audit
        for stream in held:
            await stream.aclose()
        emit("idle")

    run = recorded(main)
    assert stages(run) == {"fetch": 1, "save": 5, "mail": 2}
    found = ids(run)
    assert (found["chat"], found["idle"]) == ({"chat"}, {None})
    assert run.work("stream")["correlation_id"].item() == "stream"
    assert found["mail"] == {"stream" if ending == "after chat" else "chat"}
    assert set(run.work("stream").columns) == set(run.work("save").columns)


@pytest.mark.parametrize("is_of_the_bus", [False, True])
def test_break_in_a_simulated_task(is_of_the_bus):
    sim = Simulation()
    timed = sim.telemetry.span if is_of_the_bus else span

    async def stream():
        with timed("stream.read", correlation_id="stream"):
            yield

    async def main():
        with timed("chat.turn", correlation_id="chat"):
            async for _ in stream():
                break
            with timed("save.row"):
                await asyncio.sleep(1)
        emit("idle")

    sim.run_async(main())
    of_chat = {"chat": {"chat"}, "save": {"chat"}}
    assert ids(sim.recording) == of_chat | {"stream": {"stream"}, "idle": {None}}


@pytest.mark.parametrize("saving", [0, 5, 20])
def test_slow_cleanup_of_a_stream_delays_nobody(saving):
    async def lingering():
        with span("stream"):
            try:
                yield await asyncio.sleep(1)
            finally:
                await asyncio.sleep(9)

    async def main():
        with span("chat"):
            async for _ in lingering():
                break
            if saving:
                await call("save", saving)
        await asyncio.sleep(10)

    assert stages(recorded(main)) == {"stream": 1} | ({"save": saving} if saving else {})


def test_stream_abandoned_in_the_background_stays_there():
    async def audit():
        async for token in tokens():
            if token:
                break
        with span("log"):
            pass

    async def main():
        with span("chat"):
            task = asyncio.create_task(audit())
            await call("save", 1)
            await asyncio.sleep(0.5)
        await task

    assert stages(recorded(main)) == {"save": 1, "chat": 0.5}


def test_work_between_items_keeps_its_share():
    async def main():
        async with span("chat"):
            async for _ in tokens():
                await call("send", 2)

    assert stages(recorded(main)) == {"fetch": 3, "send": 6}


def test_stream_that_another_task_drains_leaves_its_opener_alone():
    async def drain(stream):
        return [token async for token in stream]

    async def main():
        async with span("chat", correlation_id="chat"), aclosing(tokens()) as stream:
            await anext(stream)
            await asyncio.create_task(drain(stream))
            emit("chat.done")

    assert ids(recorded(main)) == {"chat": {"chat"}, "stream": {"stream"}, "fetch": {"stream"}}


def test_generator_passes_its_id_to_its_tasks_and_to_nested_generators():
    async def retrying():
        with suppress(TimeoutError):
            async with asyncio.timeout(1):
                await asyncio.sleep(9)
        yield emit("retry")

    async def prefetching():
        with span("stream", correlation_id="stream"):
            async for _ in retrying():
                yield asyncio.create_task(call("fetch", 1))

    async def main():
        async for task in prefetching():
            await task

    assert ids(recorded(main)) == {name: {"stream"} for name in ("stream", "retry", "fetch")}


@pytest.fixture
def in_a_fixture():
    with lab.record() as runs, span("test", correlation_id="test"):
        yield runs


def test_generator_that_is_a_context_manager_passes_its_id_on(in_a_fixture):
    @contextmanager
    def request():
        with span("request", correlation_id="request"):
            yield

    with ExitStack() as blocks:
        blocks.enter_context(request())
        emit("request.inside")
    with in_a_fixture.telemetry.context(correlation_id="other"):
        emit("other")
    emit("test.inside")
    assert ids(in_a_fixture[0]) == {name: {name} for name in ("test", "request", "other")}


@pytest.mark.parametrize("environment", [simpy.Environment, Simulation])
def test_overlapping_spans_of_one_process_keep_their_parent(environment):
    def part(env):
        with ExitStack() as first_station:
            first_station.enter_context(span("drill"))
            yield env.timeout(1)
            with span("paint"):
                first_station.close()
                yield env.timeout(1)

    with lab.record() as runs:
        env = environment()
        env.process(part(env))
        env.run()
    (parent,) = runs[0].frame("drill.start")["span_id"]
    for event in ("paint.start", "paint.stop"):
        assert runs[0].frame(event)["parent_span_id"].to_list() == [parent]


def test_a_field_of_the_user_is_not_mistaken_for_the_abandonment():
    with lab.record() as runs, telemetry.span("cart.remind", abandoned_for=3600):
        pass
    assert runs[0].work()["abandoned_for"].to_list() == [3600]
