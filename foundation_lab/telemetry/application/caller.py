"""The emitter for application code, whose context belongs to the calling thread or task.

The context is stored in a context variable, so it follows a request into new tasks and into the
threads of `asyncio.to_thread` and anyio. This works the same way in real and in virtual time.

The variable lists the open spans, because the newest one need not apply to the calling code::

    async with span("chat"):
        async for token in tokens():    # opens span("stream"), and yields inside it
            break
        async with span("save"):        # a child of `chat`, although `stream` is still open
            ...

Conversely, a generator's span applies to its body even if another task resumes or closes it.
"""

from __future__ import annotations

import sys
from contextvars import ContextVar
from types import GeneratorType, MappingProxyType
from typing import TYPE_CHECKING, Any, Final, Self
from weakref import ref

from msgspec.structs import replace

from foundation_lab.telemetry.context import StandIn, with_fields
from foundation_lab.telemetry.generators import is_calling, is_idle, starts_tasks
from foundation_lab.telemetry.real_threads import stack_of, this_thread

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping
    from types import FrameType

    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.context import Context, Emitter

CONTEXTS: Final[ContextVar[Mapping[Telemetry, tuple[_Block, ...]]]] = ContextVar(
    "foundation_lab.contexts", default=MappingProxyType({})
)
"""For each bus, the spans that the calling code has opened or inherited, the newest last."""


class Caller(StandIn):
    """A proxy for an emitter, and its `Nesting`. The emitter's context applies outside any span."""

    __slots__ = ("_bus",)

    def __init__(self, bus: Telemetry, emitter: Emitter) -> None:
        super().__init__(emitter)
        self._bus = bus

    @property
    def context(self) -> Context:
        """The context of the calling code."""
        blocks = CONTEXTS.get().get(self._bus)
        if self._bus._in_generators or (blocks and not blocks[-1].is_open):
            return self._current()[0]
        return blocks[-1].context if blocks else self._emitter.context  # the usual case

    @context.setter
    def context(self, context: Context) -> None:
        self.enter(self, context, {}, None)

    def context_of(self, _emitter: Emitter) -> Context:
        """Return `context`."""
        return self.context

    def enclosing_span(self) -> str | None:
        """Return the id of the newest open span, if a generator may keep it from applying."""
        blocks = reversed(self._blocks()) if self._bus._in_generators else ()
        return next((each.context.span_id for each in blocks if each.is_open), None)

    def enter(
        self,
        _emitter: Emitter,
        context: Context,
        fields: Mapping[str, Any],
        generator: FrameType | None,
    ) -> _Block:
        """Apply a span's context to the calling code, and to the tasks that it starts."""
        block = _Block(self, context, fields, generator)
        if generator is not None:
            self._bus._in_generators.setdefault(generator, []).append(block)
        self._store((*self._blocks(), block))
        return block

    @property
    def _nesting(self) -> Self:
        return self

    def _current(self) -> tuple[Context, frozenset[str | None]]:
        """Return the context, and the ids of the generators' spans that are part of it."""
        held = self._bus._in_generators
        stack = list(stack_of(this_thread())) if held else []
        newest = None
        for block in reversed(self._blocks()):
            if block.applies(stack):
                newest = block
                break
        context, within = (newest.context, newest.within) if newest else (None, frozenset())
        for frame in reversed(stack):
            for resumed in held.get(frame, ()):
                if (span_id := resumed.context.span_id) not in within:
                    outer = with_fields(context or resumed.context, resumed.fields)
                    context, within = replace(outer, span_id=span_id), within | {span_id}
        return context or self._emitter.context, within

    def _blocks(self) -> tuple[_Block, ...]:
        return CONTEXTS.get().get(self._bus, ())

    def _store(self, blocks: Iterable[_Block]) -> None:
        """Keep only the blocks that may yet apply, so that a long chain of tasks has only a few."""
        needed: list[_Block] = []
        for block in blocks:
            if block.is_open:
                needed.append(block)
            elif block.applies(()):  # inherited, so it hides the earlier ones for good
                needed = [block]
        contexts = {**CONTEXTS.get(), self._bus: tuple(needed)}
        if not needed:
            del contexts[self._bus]
        CONTEXTS.set(contexts)


class _Block:
    """A span in `CONTEXTS`. After it has closed, it still applies to the tasks that it started."""

    def __init__(
        self,
        caller: Caller,
        context: Context,
        fields: Mapping[str, Any],
        generator: FrameType | None,
    ) -> None:
        self.context, self.fields = context, fields
        self.is_open = True
        self.within = caller._current()[1] if caller._bus._in_generators else frozenset()
        if generator is not None:
            self.within |= {context.span_id}
        self._caller, self._generator = caller, generator
        self._opener = _thread_and_task()
        self._starts_tasks = generator is not None and starts_tasks(generator)
        self._is_abandoned = self._was_closed_elsewhere = False

    def applies(self, stack: Collection[FrameType]) -> bool:
        """Return whether the calling code, which has this block in its context, is inside it."""
        generator = self._generator
        if generator is None and not (self._is_abandoned or self._was_closed_elsewhere):
            return True
        if self._opener == _thread_and_task():
            return generator is not None and is_calling(generator, stack)
        # The caller has inherited the block, either from the generator or from its consumer.
        # Nothing records which, so we assume the one that is at work and may be waiting for it.
        has_stopped = self._is_abandoned if generator is None else is_idle(generator)
        return self._starts_tasks or not has_stopped

    def ender(self) -> Emitter:
        """Return the emitter for the span's end event."""
        return StandIn(self._caller, self.context)

    def leave(self, *, is_abandoned: bool) -> None:
        """Remove the block from the calling context, which need not be the one that opened it."""
        generator, blocks = self._generator, self._caller._blocks()
        self._is_abandoned = is_abandoned and generator is not None
        self._was_closed_elsewhere = self not in blocks or self._opener != _thread_and_task()
        self.is_open, self._generator = False, None
        if generator is not None:
            held = self._caller._bus._in_generators
            held[generator].remove(self)
            if not held[generator]:
                del held[generator]
        if self in blocks:
            # Spans that were left open inside it must not reach the next request. Those of a
            # generator's consumer are also newer, but stay.
            place = blocks.index(self)
            newer = () if generator is None else blocks[place + 1 :]
            of_consumer = [each for each in newer if self.context.span_id not in each.within]
            self._caller._store((*blocks[:place], *of_consumer))


def _thread_and_task() -> object:
    try:
        task = sys.modules["asyncio"].current_task()
    except (KeyError, AttributeError, RuntimeError):  # not imported yet, or no loop is running
        task = None
    return this_thread(), task and ref(task)


def outside_generators(bus: Telemetry, emitter: Emitter) -> Emitter:
    """Return an emitter without the context that a suspended generator has left in its process."""
    if isinstance(emitter, Caller):
        return emitter
    context = bus._nesting.context_of(emitter)
    return emitter if context is emitter.context else StandIn(emitter, context)


def caller_in(simulation: Telemetry) -> Emitter:
    """Return the emitter for the running application code on a simulation's bus."""
    running = simulation.running
    # SimPy processes share their context variables, so each keeps its own context.
    is_a_process = isinstance(getattr(running, "_generator", None), GeneratorType)
    return running if is_a_process else Caller(simulation, running)
