"""Forwards the application's events to OpenTelemetry."""

from __future__ import annotations

from importlib import import_module
from time import perf_counter  # noqa: TID251  (a real application runs on the wall clock)
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import MissingExtra
from foundation_lab.telemetry.application.listeners import REAL_TIME_BUSES, recorders
from foundation_lab.telemetry.application.real_time_bus import RealTimeBus
from foundation_lab.telemetry.bus import DISABLED
from foundation_lab.telemetry.context import DEFAULT_NODE
from foundation_lab.telemetry.event import Event, field_values
from foundation_lab.telemetry.masking import message_of
from foundation_lab.telemetry.pattern import dotted
from foundation_lab.units.quantities import plain

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.context import Emitter
    from foundation_lab.telemetry.pattern import EventName

SCOPE: Final = "foundation_lab"
"""The name of the OpenTelemetry logger that forwarded events come from."""


def forward_events(*, enabled: bool = True, logger_provider: Any = None) -> None:
    """Forward events from `emit` and `span` to OpenTelemetry, except while a simulation is running.

    Each event becomes a log record with its name as `event_name` and its fields as attributes, so
    the fields leave the process. `formats.read` and `lab.collect` convert such records back to
    events with the same name. Names and fields are not validated, so a typo cannot fail a request.

    Args:
        enabled: Pass ``False`` to stop forwarding.
        logger_provider: An OpenTelemetry `LoggerProvider`. Defaults to the global one, which drops
            the records unless the SDK has been set up, for example by ``opentelemetry-instrument``.

    Raises:
        MissingExtra: The OpenTelemetry API is not installed.
    """
    REAL_TIME_BUSES[:] = recorders()
    if enabled:
        logger = _logs_api().get_logger(SCOPE, logger_provider=logger_provider)
        REAL_TIME_BUSES.insert(0, _Forwarder(logger))


class _Forwarder(RealTimeBus):
    """Passes events to an OpenTelemetry logger, without validation or locking."""

    def __init__(self, logger: Any) -> None:
        super().__init__(perf_counter, None)
        self._logger = logger

    def accepts(self, simulation: Telemetry | None) -> bool:
        return simulation is None

    def emit_as(
        self,
        emitter: Emitter,
        name: Event | EventName,
        measurements: Mapping[str, float],
        metadata: Mapping[str, Any],
        cause: int | None = None,
    ) -> int:
        context = emitter.context
        node = None if context.node == DEFAULT_NODE else context.node
        fields: dict[str, Any] = {"correlation_id": context.correlation_id, "node": node}
        fields |= {**measurements, **metadata, "cause": cause}
        if isinstance(name, Event):
            fields |= field_values(name)
            name = name.event_name
        attributes = {key: _attribute(value) for key, value in fields.items() if value is not None}
        self._logger.emit(event_name=dotted(name), attributes=attributes)
        return DISABLED


def _logs_api() -> Any:
    for name in ("opentelemetry.logs", "opentelemetry._logs"):  # private before version 1.46
        try:
            return import_module(name)
        except ImportError:
            continue
    raise MissingExtra.of("opentelemetry-api", "opentelemetry")


def _attribute(given: Any) -> Any:
    """Return a value of a type that OpenTelemetry can encode."""
    value = plain(given) if hasattr(given, "dtype") else given
    if isinstance(value, BaseException):
        return message_of(value)
    if isinstance(value, dict):
        return {str(key): _attribute(each) for key, each in value.items()}
    if isinstance(value, list | tuple):
        return [_attribute(each) for each in value]
    if isinstance(value, int) and value.bit_length() >= 64:  # too large for a signed 64-bit int
        return str(value)
    return value if value is None or isinstance(value, str | int | float) else str(value)
