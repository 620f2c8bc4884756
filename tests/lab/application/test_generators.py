"""Spans in generators, which close out of order."""

# lab: allow-sleep-in-file the applications run on the virtual clock

import asyncio
import gc
from contextlib import ExitStack, aclosing, contextmanager, suppress
from contextvars import Context

import pytest
import simpy

from foundation_lab import Simulation, lab
from foundation_lab.telemetry import emit, span
from foundation_lab.telemetry.application.caller import CONTEXTS
from tests.lab.application.traced import call, recorded


def rows(name="rows"):
    with span(name, correlation_id=name):
        for number in range(3):
            emit(f"{name}.read")
            yield number


async def tokens():
    async with span("stream", correlation_id="stream"):
        for number in range(3):
            await asyncio.gather(call("fetch", 1))
            yield number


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
    "collected": collect,
}


@pytest.mark.parametrize("host", [None, Simulation, simpy.Environment])
@pytest.mark.parametrize("is_late", [False, True])
@pytest.mark.parametrize("ending", ENDINGS)
def test_generator_keeps_its_correlation_id_to_itself(ending, is_late, host):
    def requests():
        with span("first", correlation_id="first"):
            held = [rows()]
            next(held[0])
            emit("first.item")
            with span("save"):
                if not is_late:
                    ENDINGS[ending](held)
                emit("save.done")
            emit("first.done")
        with span("second", correlation_id="second"):
            if is_late:
                ENDINGS[ending](held)
            emit("second.done")
        emit("idle")
        yield from ()

    with lab.record() as runs:
        if host is None:
            list(requests())
        else:
            env = host()
            env.run(env.process(requests()))
    own = {name: {name} for name in ("first", "second", "rows")}
    if host and ending in {"drained", "elsewhere"}:  # in a process, the newest span applies
        own["rows"].add("second" if is_late else "first")
    assert ids(runs[0]) == own | {"save": {"first"}, "idle": {None}}


def test_interleaved_generators_are_siblings():
    before = dict(CONTEXTS.get())
    with lab.record() as runs, span("merge", correlation_id="merge"):
        for _ in zip(rows("left"), rows("right"), strict=False):
            emit("merge.pair")
        emit("merge.done")
    assert ids(runs[0]) == {name: {name} for name in ("merge", "left", "right")}
    merge = runs[0].frame("merge.start")["span_id"].item()
    assert runs[0].frame("right.start")["parent_span_id"].item() == merge
    assert CONTEXTS.get() == before


@pytest.mark.parametrize("in_task", [False, True])
@pytest.mark.parametrize("ending", ["at once", "dropped", "after save", "after chat"])
def test_abandoned_stream_hides_no_later_span(ending, in_task):
    async def main():
        async with span("chat", correlation_id="chat"):
            audit = asyncio.create_task(call("audit", 60))
            held = [tokens()]
            await anext(held[0])
            if ending == "at once":
                await held.pop().aclose()
            elif ending == "dropped":
                held.clear()
            await (asyncio.gather(call("save", 5)) if in_task else call("save", 5))
            if ending == "after save":
                await asyncio.create_task(held.pop().aclose())
            await call("mail", 2)
        await audit
        for stream in held:
            await stream.aclose()
        emit("idle")

    run = recorded(main)
    assert stages(run) == {"fetch": 1, "save": 5, "mail": 2}
    of_chat = {name: {"chat"} for name in ("chat", "audit", "save", "mail")}
    assert ids(run) == of_chat | {"stream": {"stream"}, "fetch": {"stream"}, "idle": {None}}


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
            await asyncio.wait([rest := asyncio.create_task(drain(stream))], timeout=0.5)
            emit("chat.waiting")
            await rest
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


def test_work_of_a_consumer_has_the_usual_columns():
    def pages():
        with span("read"):
            yield 1

    with lab.record() as runs:
        for _ in pages():
            with span("print"):
                pass
    assert runs[0].work("print").columns == runs[0].work("read").columns
