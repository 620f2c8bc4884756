"""Keeps an emitter's context right when its spans close out of order.

A generator has no context of its own, so its open span also applies to its consumer. Loop bodies,
context managers and fixtures rely on that, and a bare ``next()`` cannot be told apart from them.
The newest span therefore applies until something shows that the consumer has moved on:

    with span("request"):
        rows = read()       # a generator with a span of its own
        next(rows)
    with span("next"):      # `request` has ended, and has taken the generator's span with it
        rows.close()        # so this restores nothing
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from foundation_lab.telemetry.context import StandIn, with_fields
from foundation_lab.telemetry.generators import is_suspended, when_dropped

if TYPE_CHECKING:
    from collections.abc import Mapping
    from types import FrameType

    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.context import Context, Emitter


class Block:
    """The period in which a span, or `Telemetry.context`, supplies an emitter's context.

    Creating a block pushes it on the emitter's stack. To end it, call `unwind` and then `leave`.
    `application.caller` extends this to stacks that tasks inherit through a context variable.

    Attributes:
        parent_id: The enclosing span. It changes if that is another generator's, and ends first.
        abandoned_at: When the consumer's other spans went on without this one, if known.
    """

    abandoned_at: float | None = None

    def __init__(
        self,
        bus: Telemetry,
        emitter: Emitter,
        before: Context,
        context: Context,
        fields: Mapping[str, Any],
        *,
        generator: FrameType | None,
    ) -> None:
        self._bus, self._emitter, self._fields = bus, emitter, fields
        self._before, self._context = before, context
        self.parent_id = before.span_id
        self._generator = generator
        self._watches = generator and when_dropped(generator, self._drop)
        self._push()

    def unwind(self, *, is_abandoned: bool) -> Emitter:
        """Remove the blocks left open inside this one, and return the emitter of its end event.

        `is_abandoned` means that a generator is being closed early.
        """
        stack = self._stack()
        if stack and stack[-1] is self:
            return self._emitter
        if self in stack and not is_abandoned and self._is_at_home():
            place = stack.index(self) + 1
            # A generator that ends inside its consumer's newer blocks must leave those alone.
            if self._generator is None or all(each._is_suspended for each in stack[place:]):
                self._store(stack[place]._before, stack[:place])
                self._leave_behind(stack[place:])
        return StandIn(self._emitter, self._context)

    def leave(self) -> None:
        """End the period."""
        self._watches = None
        self._remove()
        self._generator = None

    @property
    def _is_suspended(self) -> bool:
        return self._generator is not None and is_suspended(self._generator)

    def _remove(self) -> None:
        """Take the block off the stack, and its ids out of the newer blocks."""
        stack = self._stack()
        if stack and stack[-1] is self:
            self._store(self._before, stack[:-1])
        elif self in stack:
            place, context = stack.index(self), self._before
            for newer in stack[place + 1 :]:
                parent_id = newer.parent_id
                context = newer._move_into(context)
                # One generator, such as a SimPy process, may overlap its own spans on purpose.
                if self._generator is not None and newer._generator is self._generator:
                    newer.parent_id = parent_id
            self._store(context, stack[:place] + stack[place + 1 :])

    def _move_into(self, outer: Context) -> Context:
        """Replace the context around the block, and return the one inside it."""
        has_a_span = self._context.span_id != self._before.span_id
        span_id = self._context.span_id if has_a_span else outer.span_id
        self._before, self.parent_id = outer, outer.span_id
        self._context = replace(with_fields(outer, self._fields), span_id=span_id)
        return self._context

    def _catch_up(self, current: Context) -> None:
        """Allow for a generator that was collected while the span's start was being recorded."""
        if current.span_id != self.parent_id:
            self._move_into(current)

    def _push(self) -> None:
        self._catch_up(self._emitter.context)
        self._store(self._context, (*self._stack(), self))

    def _drop(self) -> None:
        """Handle an async generator that was abandoned, but has not been closed yet."""
        self._remove()

    def _leave_behind(self, blocks: tuple[Any, ...]) -> None:
        """Note that the emitter goes on without these open blocks."""

    def _is_at_home(self) -> bool:
        """Return whether the calling process, thread or task is the one that opened the block."""
        return self._emitter is self._bus.running

    def _stack(self) -> tuple[Block, ...]:
        return self._bus._blocks.get(id(self._emitter), ())

    def _store(self, context: Context, stack: tuple[Any, ...]) -> None:
        self._emitter.context = context
        if stack:
            self._bus._blocks[id(self._emitter)] = stack
        else:
            self._bus._blocks.pop(id(self._emitter), None)
