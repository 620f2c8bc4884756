"""Emit events from application code, which has no reference to a simulation.

The running simulation receives the event. Without one, `emit` returns at once, unless
`forward_events` has asked for OpenTelemetry.
"""

from __future__ import annotations

import logging
import os
from _thread import RLock
from contextlib import contextmanager
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import MissingExtra
from foundation_lab.quantities import plain
from foundation_lab.telemetry.event import Event, field_values
from foundation_lab.telemetry.pattern import as_own_name, dotted
from foundation_lab.telemetry.record import split_fields

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.pattern import EventName

NO_SIMULATION: Final = -1
"""The return value of `emit` when no simulation is running."""

SCOPE: Final = "foundation_lab"
"""The name of the logger of OpenTelemetry that forwarded events come from."""

_receivers: list[Telemetry] = []
_loggers: list[Any] = []  # OpenTelemetry's logger, while events are forwarded

EMITTING: Final[Any] = RLock()
"""Held while an event is emitted or the recorder is read, because real threads emit at any time."""

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=EMITTING._at_fork_reinit)


def emit(
    event: Event | EventName,
    /,
    measurements: Mapping[str, float] | None = None,
    metadata: Mapping[str, Any] | None = None,
    cause: int | None = None,
    **fields: Any,
) -> int:
    """Emit an event to the running simulation, if there is one; see also `forward_events`.

    The arguments are those of ``sim.telemetry.emit``, which also works before and after a run.
    But here any name is welcome: ``cache.hit`` is the built-in event only if it has that event's
    fields, and otherwise an event of your own.

    Args:
        event: An event, or the name of an event of your own, such as ``shop.order.paid``.
        measurements: Numeric fields.
        metadata: Label fields.
        cause: The sequence number of the event that caused this one.
        fields: Further fields: numbers become measurements, other values labels.

    Returns:
        The sequence number; -1 if no simulation receives the event.

    Raises:
        UnknownName: The name begins with ``foundation.``, but there is no such event.

    Examples:
        >>> from foundation_lab import Simulation, telemetry
        >>> async def pay():
        ...     telemetry.emit("shop.order.paid", amount=9.5, customer="ann")
        >>> sim = Simulation()
        >>> sim.run_async(pay())
        >>> sim.recording.frame("shop.order.paid", ["amount", "customer"]).rows()
        [(9.5, 'ann')]
    """
    if not (_receivers or _loggers):
        return NO_SIMULATION
    numbers, labels = split_fields(measurements, metadata, fields)
    if (bus := receiver()) is not None:
        named = event if isinstance(event, Event) else as_own_name(event)
        with EMITTING:
            if bus.catch_up is not None:
                bus.catch_up()
            return bus.emit(named, numbers or None, labels or None, cause)
    for logger in _loggers:
        _forward(logger, event, {**numbers, **labels, "cause": cause})
    return NO_SIMULATION


def forward_events(*, enabled: bool = True, logger_provider: Any = None) -> None:
    """From now on, let `emit` pass events to OpenTelemetry whenever no simulation is running.

    Each event becomes a log record with its name as `event_name` and its fields as attributes, so
    the fields leave the process. `formats.read` and `lab.collect` turn such records into events of
    the same name again. Names and fields are not checked, so that a typo cannot fail a request.

    Args:
        enabled: ``False`` ends the forwarding.
        logger_provider: OpenTelemetry's `LoggerProvider`; by default the global one, which drops
            the records unless the SDK is set up, as ``opentelemetry-instrument`` does.

    Raises:
        MissingExtra: OpenTelemetry's API is not installed.
    """
    _loggers.clear()
    if enabled:
        _loggers.append(_logs_api().get_logger(SCOPE, logger_provider=logger_provider))


def _logs_api() -> Any:
    for name in ("opentelemetry.logs", "opentelemetry._logs"):  # the second before version 1.46
        try:
            return import_module(name)
        except ImportError:
            continue
    raise MissingExtra.of("opentelemetry-api", "opentelemetry")


def _forward(logger: Any, event: Event | EventName, fields: dict[str, Any]) -> None:
    if isinstance(event, Event):
        name, fields = event.event_name, field_values(event)
    else:
        name = dotted(event)
    attributes = {key: _attribute(value) for key, value in fields.items() if value is not None}
    logger.emit(event_name=name, attributes=attributes)


def _attribute(given: Any) -> Any:
    """Return a value of a type that OpenTelemetry can encode."""
    value = plain(given) if hasattr(given, "dtype") else given
    if isinstance(value, dict):
        return {str(key): _attribute(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_attribute(each) for each in value]
    if isinstance(value, int) and value.bit_length() >= 64:
        return float(value)
    return value if value is None or isinstance(value, str | int | float) else str(value)


def receiver() -> Telemetry | None:
    """Return the bus that receives the application's events, if there is one."""
    return next(iter(_receivers[-1:]), None)


@contextmanager
def receiving(telemetry: Telemetry) -> Iterator[None]:
    """Let a simulation's telemetry receive application events within the block."""
    _receivers.append(telemetry)
    try:
        yield
    finally:
        innermost = max(n for n, each in enumerate(_receivers) if each is telemetry)
        del _receivers[innermost]


class LogEvents(logging.Handler):
    """A logging handler that emits a ``log.record`` event for each log record.

    Its labels are `logger`, `level`, `message` and, for a logged exception, its type as `error`.
    Add it to a logger: ``logging.getLogger("shop").addHandler(LogEvents())``.

    Examples:
        >>> import logging
        >>> from foundation_lab import Simulation, telemetry
        >>> sim, log = Simulation(), logging.Logger("shop")
        >>> log.addHandler(telemetry.LogEvents())
        >>> _ = sim.call_in(5, lambda: log.warning("low stock"))
        >>> sim.run()
        >>> sim.recording.frame("log.record", ["time", "message"]).rows()
        [(5.0, 'low stock')]
    """

    def emit(self, record: logging.LogRecord) -> None:
        """Emit the event of a log record."""
        if not _receivers:
            return
        labels = {
            "logger": record.name,
            "level": record.levelname,
            "message": record.getMessage(),
        }
        if record.exc_info and record.exc_info[0] is not None:
            labels["error"] = record.exc_info[0].__name__
        emit("log.record", None, labels)


class SpanEvents:
    """An OpenTelemetry span processor that emits an ``otel.span`` event for each finished span.

    Its measurement is `duration` in seconds; its labels are `span`, `status` (``unset``, ``ok`` or
    ``error``) and `attributes`. Add it to a tracer provider:
    ``provider.add_span_processor(SpanEvents())``.
    """

    def on_start(self, span: Any, parent_context: Any = None) -> None:
        """Do nothing: spans are emitted when they end."""

    def _on_ending(self, span: Any) -> None:
        """Do nothing; OpenTelemetry calls this right before `on_end`."""

    def on_end(self, span: Any) -> None:
        """Emit the event of a finished span."""
        if not _receivers:
            return
        labels = {
            "span": span.name,
            "status": span.status.status_code.name.lower(),
            "attributes": dict(span.attributes or {}),
        }
        emit("otel.span", {"duration": (span.end_time - span.start_time) / 1e9}, labels)

    def shutdown(self) -> None:
        """Do nothing: there is nothing to release."""

    def force_flush(self, timeout_millis: int = 30_000) -> bool:  # noqa: ARG002  (OpenTelemetry's)
        """Return ``True``: events are emitted at once."""
        return True
