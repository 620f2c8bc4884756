"""The emitter for application code, whose context belongs to the calling thread or task.

The context is stored in a context variable, so it follows a request into new tasks and into the
threads of `asyncio.to_thread` and anyio. This works the same way in real and in virtual time.

A task can change only its own copy of the variable. A span that ends is therefore also marked as
stale, and its opener removes it when it next reads its context. This covers a generator that is
closed by another task, or by the garbage collector in the middle of an update.
"""

from __future__ import annotations

from contextvars import ContextVar, Token
from types import GeneratorType, MappingProxyType
from typing import TYPE_CHECKING, Final

import msgspec

from foundation_lab.telemetry.context import Context, StandIn
from foundation_lab.telemetry.nesting import Block
from foundation_lab.telemetry.real_threads import stack_of, this_thread

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.context import Emitter


class _State(msgspec.Struct, frozen=True):
    """The spans of one thread or task on one bus.

    Attributes:
        context: The context that a span has set, if any.
        stack: The blocks that were opened or inherited, the newest last.
        dropped: The blocks of abandoned async generators, which the event loop has yet to close.
    """

    context: Context | None = None
    stack: tuple[_CallerBlock, ...] = ()
    dropped: tuple[_CallerBlock, ...] = ()


_NO_SPANS: Final = _State()

CONTEXTS: Final[ContextVar[Mapping[Telemetry, _State]]] = ContextVar(
    "foundation_lab.contexts", default=MappingProxyType({})
)
"""For each bus, the spans of the calling code."""

_HOME: Final[ContextVar[None]] = ContextVar("foundation_lab.home")
"""Identifies a thread or task, because a token is valid only where it was created."""


class _CallerBlock(Block):
    """A block in `CONTEXTS`. After it has closed, it still applies to the tasks started in it."""

    _emitter: Caller
    _home: Token[None]
    _is_open = True
    _is_stale_for_all = False
    is_stale = False

    def unwind(self, *, is_abandoned: bool) -> Emitter:
        if dropped := self._emitter._refreshed().dropped:
            self._leave_behind(dropped)
        return super().unwind(is_abandoned=is_abandoned)

    def leave(self) -> None:
        self._is_open = False
        self._release()
        super().leave()

    def remove_stale(self) -> None:
        """Remove a stale block, unless the calling task was started in it."""
        if self._is_at_home() or (self._is_stale_for_all and self._stack()[-1:] == (self,)):
            self._remove()

    def resume_dropped(self) -> None:
        """Apply a dropped block to its generator's cleanup code, and forget it once it ends."""
        if self._is_open and self._generator not in set(stack_of(this_thread())):
            return
        state = self._emitter._state()
        others = tuple(each for each in state.dropped if each is not self)
        self._emitter._store(state.context, state.stack, others)
        if self._is_open:
            self._before, self._home = state.context or self._before, _HOME.set(None)
            self.is_stale = False
            self._store(self._context, (*state.stack, self))

    def _push(self) -> None:
        self._home, state = _HOME.set(None), self._emitter._refreshed()
        self._catch_up(state.context or self._emitter._emitter.context)
        if state.dropped:
            self._leave_behind(state.dropped)
        # Without the blocks that have ended, a long chain of tasks inherits only a few.
        needed = [each for each in state.stack if each._is_open or each._is_at_home()]
        self._emitter._store(self._context, (*needed, self), state.dropped)

    def _drop(self) -> None:
        self._release()
        if self in self._stack():
            self._remove()
            state = self._emitter._state()
            self._emitter._store(state.context, state.stack, (self, *state.dropped))

    def _release(self) -> None:
        if not self.is_stale:
            # An opener that has yet to notice passes the block on to every task that it starts.
            self._is_stale_for_all = self._generator is not None and not self._is_at_home()
            self.is_stale = True

    def _move_into(self, outer: Context) -> Context:
        return super()._move_into(outer) if self._is_at_home() else self._context

    def _leave_behind(self, blocks: tuple[_CallerBlock, ...]) -> None:
        for each in blocks:
            each._release()
            if each._generator is not None and each.abandoned_at is None:
                each.abandoned_at = self._bus.now

    def _is_at_home(self) -> bool:
        try:
            _HOME.reset(self._home)
        except (ValueError, RuntimeError):  # the latter if its own thread has just used it
            return False
        self._home = _HOME.set(None)
        return True

    def _stack(self) -> tuple[Block, ...]:
        return CONTEXTS.get().get(self._bus, _NO_SPANS).stack

    def _store(self, context: Context, stack: tuple[_CallerBlock, ...]) -> None:
        self._emitter._store(context, stack, self._emitter._state().dropped)


class Caller(StandIn):
    """A proxy for an emitter. The emitter's own context applies outside any span."""

    __slots__ = ("_bus",)

    _block_type = _CallerBlock

    def __init__(self, bus: Telemetry, emitter: Emitter) -> None:
        super().__init__(emitter)
        self._bus = bus

    @property
    def context(self) -> Context:
        """The context of the calling thread or task."""
        return self._refreshed().context or self._emitter.context

    @context.setter
    def context(self, context: Context) -> None:
        state = self._state()
        self._store(context, state.stack, state.dropped)

    def _state(self) -> _State:
        return CONTEXTS.get().get(self._bus, _NO_SPANS)

    def _refreshed(self) -> _State:
        """Return the state, after catching up with what other tasks have done to its blocks."""
        state = CONTEXTS.get().get(self._bus, _NO_SPANS)
        if state is _NO_SPANS:
            return state
        for block in state.stack[::-1]:
            if block.is_stale:
                block.remove_stale()
                state = self._state()
        for block in state.dropped:
            block.resume_dropped()
            state = self._state()
        return state

    def _store(
        self,
        context: Context | None,
        stack: tuple[_CallerBlock, ...],
        dropped: tuple[_CallerBlock, ...],
    ) -> None:
        own = None if context is self._emitter.context else context
        contexts = {**CONTEXTS.get(), self._bus: _State(own, stack, dropped)}
        if not (own or stack or dropped):
            del contexts[self._bus]
        CONTEXTS.set(contexts)


def caller_in(simulation: Telemetry) -> Emitter:
    """Return the emitter for the running application code on a simulation's bus."""
    running = simulation.running
    # SimPy processes share their context variables, so each keeps its own context.
    is_a_process = isinstance(getattr(running, "_generator", None), GeneratorType)
    return running if is_a_process else Caller(simulation, running)
