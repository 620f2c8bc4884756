"""Event handlers: their patterns, call order and error policies."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Literal

import msgspec

from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.context import NO_CAUSE
from foundation_lab.telemetry.event import catalogue, fields_of
from foundation_lab.telemetry.events.telemetry import HandlerFailure
from foundation_lab.telemetry.pattern import EventName, dotted, matcher, resolve
from foundation_lab.telemetry.record import Record

if TYPE_CHECKING:
    from collections.abc import Iterable


Policy = Literal["detach", "keep", "raise"] | int
"""What happens when a handler raises; a number is the count of failures that detaches it."""


class Attached(msgspec.Struct):
    """A handler that is attached to the bus.

    `wanted` holds the field values to match if `where` was given as a mapping; `failures` counts
    the exceptions that the handler raised.
    """

    id: str
    pattern: str
    handler: Callable[[Record], object]
    where: Callable[[Record], bool] | None
    order: int
    on_error: Policy
    matches: Callable[[str], bool]
    wanted: Mapping[str, Any] | None = None
    failures: int = 0


class Handlers:
    """The handlers of a bus; `report` gets each failure, after its error policy was applied."""

    def __init__(self, report: Callable[[HandlerFailure], object]) -> None:
        self._report = report
        self._handling = NO_CAUSE
        self._attached: dict[str, Attached] = {}
        self._routes: dict[str, tuple[Attached, ...]] = {}

    def attach(
        self,
        handler_id: str,
        pattern: EventName,
        handler: Callable[[Record], object],
        *,
        where: Callable[[Record], bool] | Mapping[str, Any] | None = None,
        order: int = 0,
        on_error: Policy = "detach",
    ) -> str:
        """Call `handler` with the record of every matching event.

        Args:
            handler_id: A unique id.
            pattern: An event class, a name, a prefix, or a pattern with ``*`` and ``**``.
            handler: Called synchronously with a `Record`, after the event is recorded.
            where: A filter: a predicate on the record, or a mapping of field values. A mapping is
                much cheaper, because it is compared before an event object is created.
            order: Handlers with a lower order are called first; equal ones in order of attachment.
            on_error: What happens when the handler raises: ``detach`` it, ``keep`` it, detach it
                after this number of failures, or ``raise`` the exception in the emitter. Except
                with ``raise``, the bus emits ``foundation.telemetry.handler.failure``, and other
                handlers and the simulation continue normally.

        Returns:
            The id.

        Raises:
            ValueError: The id is in use, or `on_error` is invalid.
            TypeError: The handler is not callable.
            UnknownName: The pattern cannot match any event, or `where` has a field that the event
                named by the pattern lacks.
        """
        if handler_id in self._attached:
            message = f"a handler with id {handler_id!r} is attached already; detach it first"
            raise ValueError(message)
        if not callable(handler):
            message = f"handler {handler_id!r} is {handler!r}; give a function of one record"
            raise TypeError(message)
        if on_error not in ("detach", "keep", "raise") and not _is_positive(on_error):
            message = f"on_error={on_error!r}; use 'detach', 'keep', 'raise' or a number from 1"
            raise ValueError(message)
        self._attached[handler_id] = Attached(
            id=handler_id,
            pattern=dotted(pattern),
            handler=handler,
            where=_predicate(pattern, where),
            order=order,
            on_error=on_error,
            matches=matcher(pattern),
            wanted=None if where is None or callable(where) else dict(where),
        )
        self._routes = {}
        self._changed()
        return handler_id

    def attach_many(
        self,
        handler_id: str,
        patterns: Iterable[EventName],
        handler: Callable[[Record], object],
        *,
        where: Callable[[Record], bool] | Mapping[str, Any] | None = None,
        order: int = 0,
        on_error: Policy = "detach",
    ) -> str:
        """Attach one handler to several patterns; it gets each record once, even if several match.

        Arguments, return value and errors are those of `attach`.
        """
        wanted = list(patterns)
        if not wanted:
            message = f"handler {handler_id!r} is given no pattern to listen to"
            raise ValueError(message)
        tests = [matcher(pattern) for pattern in wanted]
        self.attach(handler_id, "**", handler, where=where, order=order, on_error=on_error)
        attached = self._attached[handler_id]
        attached.pattern = ", ".join(dotted(pattern) for pattern in wanted)
        attached.matches = lambda name: any(test(name) for test in tests)
        self._routes = {}
        self._changed()
        return handler_id

    def detach(self, handler_id: str) -> None:
        """Remove a handler.

        Raises:
            UnknownName: No handler has this id.
        """
        if handler_id not in self._attached:
            raise UnknownName.among("handler", handler_id, self._attached)
        del self._attached[handler_id]
        self._routes = {}
        self._changed()

    def detach_all(self, pattern: EventName | None = None) -> int:
        """Remove all handlers, or those with exactly this pattern; return their number."""
        wanted = None if pattern is None else dotted(pattern)
        gone = [h.id for h in self._attached.values() if wanted is None or h.pattern == wanted]
        for handler_id in gone:
            self.detach(handler_id)
        return len(gone)

    def handlers(self, name: EventName | None = None) -> list[Attached]:
        """Return the handlers in call order, or only those that match the event `name`."""
        ordered = sorted(self._attached.values(), key=lambda attached: attached.order)
        if name is None:
            return ordered
        full = resolve(name)
        return [attached for attached in ordered if attached.matches(full)]

    def deliver(self, record: Record) -> None:
        """Call the matching handlers with an existing record, for instance one that is replayed."""
        before = self.handle(record.sequence)
        try:
            for attached in self._route(record.name):
                self._call(attached, record)
        finally:
            self.handle(before)

    def handle(self, sequence: int) -> int:
        """Set the event that causes all events emitted from now on; return the previous one.

        Args:
            sequence: The event that is being handled, or `NO_CAUSE` to let events have the cause
                that their emitter holds. Callers restore the previous value when they have
                finished.
        """
        before = self._handling
        if before != sequence:
            self._handling = sequence
            self._handles()
        return before

    # -- Private -------------------------------------------------------------------------------

    def _changed(self) -> None:
        """Hook: a handler was attached or detached."""

    def _handles(self) -> None:
        """Hook: the event that is being handled changed."""

    def _route(self, name: str) -> tuple[Attached, ...]:
        route = self._routes.get(name)
        if route is None:
            route = self._routes[name] = tuple(self.handlers(name))
        return route

    def _call(self, attached: Attached, record: Record) -> None:
        try:
            if attached.where is None or attached.where(record):
                attached.handler(record)
        except Exception as error:  # must not affect the emitter unless the policy says so
            if attached.on_error == "raise":
                raise
            self._failed(attached, record, error)

    def _failed(self, attached: Attached, record: Record, error: Exception) -> None:
        attached.failures += 1
        gone = attached.on_error == "detach" or (
            isinstance(attached.on_error, int) and attached.failures >= attached.on_error
        )
        if gone and self._attached.get(attached.id) is attached:
            self.detach(attached.id)
        if isinstance(record.event, HandlerFailure):
            return
        self._report(
            HandlerFailure(
                attached.id,
                record.name,
                f"{type(error).__name__}: {error}",
                attached.failures,
                gone,
            )
        )


def _predicate(
    pattern: EventName,
    where: Callable[[Record], bool] | Mapping[str, Any] | None,
) -> Callable[[Record], bool] | None:
    if where is None or callable(where):
        return where
    wanted = dict(where)
    missing = object()
    event = catalogue.get(dotted(pattern))
    if event is not None:
        known = [field.name for field in fields_of(event)]
        for name in wanted:
            if name not in known:
                raise UnknownName.among(f"field of {event.event_name}", name, known)

    def holds(record: Record) -> bool:
        fields = record.fields
        return all(fields.get(key, missing) == value for key, value in wanted.items())

    return holds


def _is_positive(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value > 0
