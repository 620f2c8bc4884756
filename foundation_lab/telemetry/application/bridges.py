"""Turns log records and OpenTelemetry spans into events, which are never forwarded."""

from __future__ import annotations

import logging
from typing import Any

from foundation_lab.telemetry.application.emitting import publish
from foundation_lab.telemetry.application.listeners import SIMULATIONS, recorders
from foundation_lab.telemetry.masking import without_passwords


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

    def handle(self, record: logging.LogRecord) -> bool:
        """Filter and emit a log record, without taking the handler's lock.

        A telemetry handler that logs would take that lock and the bus's in the opposite order.
        """
        accepted: object = self.filter(record)  # from Python 3.12, possibly another record
        if accepted:
            self.emit(accepted if isinstance(accepted, logging.LogRecord) else record)
        return bool(accepted)

    def emit(self, record: logging.LogRecord) -> None:
        """Emit the event of a log record."""
        if not (SIMULATIONS or recorders()):
            return
        labels = {
            "logger": record.name,
            "level": record.levelname,
            "message": without_passwords(record.getMessage()),  # it often quotes an exception
        }
        if record.exc_info and record.exc_info[0] is not None:
            labels["error"] = record.exc_info[0].__name__
        publish("log.record", {}, labels, None, recorders())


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
        if not (SIMULATIONS or recorders()):
            return
        labels = {
            "span": span.name,
            "status": span.status.status_code.name.lower(),
            "attributes": {
                name: without_passwords(value) if isinstance(value, str) else value
                for name, value in (span.attributes or {}).items()
            },
        }
        duration = (span.end_time - span.start_time) / 1e9
        publish("otel.span", {"duration": duration}, labels, None, recorders())

    def shutdown(self) -> None:
        """Do nothing: there is nothing to release."""

    def force_flush(self, timeout_millis: int = 30_000) -> bool:  # noqa: ARG002  (OpenTelemetry's)
        """Return ``True``, since events are emitted immediately."""
        return True
