"""Keeps the context of a simulated process right when its spans close out of order.

    def process():
        with span("request"):
            rows = read()       # a generator with a span of its own
            next(rows)
        with span("next"):
            rows.close()        # must not bring back the context of `request`

`application.caller` does the same for threads and tasks, whose context is a context variable.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

from msgspec.structs import replace

from foundation_lab.telemetry.context import StandIn
from foundation_lab.telemetry.generators import has_yielded

if TYPE_CHECKING:
    from collections.abc import Mapping
    from types import FrameType

    from foundation_lab.telemetry.context import Context, Emitter


class Block(Protocol):
    """The period in which an open span supplies the context."""

    def ender(self) -> Emitter:
        """Return the emitter for the span's end event, whoever is closing it."""

    def leave(self, *, is_abandoned: bool) -> None:
        """End the period. `is_abandoned` means that a generator is being closed early."""


class Nesting(Protocol):
    """Tracks the open spans of emitters."""

    def context_of(self, emitter: Emitter, /) -> Context:
        """Return the context of the calling code, without the spans of suspended generators."""

    def enclosing_span(self) -> str | None:
        """Return the id for `ENCLOSING_SPAN`, if it is tracked."""

    def enter(
        self,
        emitter: Emitter,
        context: Context,
        fields: Mapping[str, Any],
        generator: FrameType | None,
        /,
    ) -> Block:
        """Apply the context of a span with these fields, which a generator may be holding open."""


class ProcessNesting:
    """The `Nesting` of emitters that store their own context.

    Attributes:
        blocks: The open blocks by the id of their emitter, the newest last.
    """

    def __init__(self) -> None:
        self.blocks: dict[int, list[_ProcessBlock]] = {}

    def context_of(self, emitter: Emitter) -> Context:
        """Return the emitter's context, without the ids that a suspended generator has set."""
        context, blocks = emitter.context, self.blocks.get(id(emitter), ())
        for block in blocks:
            if block.context is context and block.is_suspended:
                break
        else:
            return context
        active = [each.context for each in blocks if not each.is_suspended]
        attached = [each.before for each in blocks if not each.is_detached]
        source = active[-1] if active else next(iter(attached), context)
        return replace(context, node=source.node, correlation_id=source.correlation_id)

    def enclosing_span(self) -> None:
        """Return ``None``, since a process's parent span is always the newest one."""

    def enter(
        self,
        emitter: Emitter,
        context: Context,
        _fields: Mapping[str, Any],
        generator: FrameType | None,
    ) -> Block:
        """Give the emitter a span's context."""
        block = _ProcessBlock(self, emitter, context, generator)
        emitter.context = context
        return block


class _ProcessBlock:
    def __init__(
        self,
        nesting: ProcessNesting,
        emitter: Emitter,
        context: Context,
        generator: FrameType | None,
    ) -> None:
        self.context, self.before = context, emitter.context
        self.is_detached = False  # whether an outer span has ended, and restored its context
        self._nesting, self._emitter, self._generator = nesting, emitter, generator
        self._open = nesting.blocks.setdefault(id(emitter), [])
        self._open.append(self)

    @property
    def is_suspended(self) -> bool:
        return self._generator is not None and has_yielded(self._generator)

    def ender(self) -> Emitter:
        is_in_order = not (self.is_detached or self._later())
        return self._emitter if is_in_order else StandIn(self._emitter, self.context)

    def leave(self, *, is_abandoned: bool) -> None:
        if self not in self._open:
            return
        later = self._later()
        self._open.remove(self)
        if not self._open:
            self._nesting.blocks.pop(id(self._emitter), None)
        was_in_a_generator, self._generator = self._generator is not None, None
        if self.is_detached:
            return
        is_consumed = was_in_a_generator and any(each._is_running for each in later)
        if later and (is_abandoned or is_consumed):  # the later spans are the consumer's
            later[0].before = self.before
            return
        self._emitter.context = self.before
        for each in later:
            each.is_detached = True

    @property
    def _is_running(self) -> bool:
        return self._generator is None or self._generator.f_back is not None

    def _later(self) -> list[_ProcessBlock]:
        blocks = self._open
        if self not in blocks or blocks[-1] is self:
            return []
        return [each for each in blocks[blocks.index(self) + 1 :] if not each.is_detached]
