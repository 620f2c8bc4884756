"""OpenTelemetry's log records as rows, whatever their encoding was.

A record with an event name such as ``shop.order.paid`` also becomes an event of that name, whose
fields are the record's attributes. Records of `telemetry.emit` become only such events.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec
import polars as pl

from foundation_lab.formats.attributes import json_without_secrets
from foundation_lab.formats.schema import CALL, LOG, ROWS, SAMPLE
from foundation_lab.telemetry.application import SCOPE
from foundation_lab.telemetry.event import NAMESPACE, is_dotted
from foundation_lab.units.clock import LATEST

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.spans import SpanProcess

_COLUMNS: Final = (
    "event", "end", "service", "correlation_id", "logger", "level", "message", "error",
    "attributes",
)  # fmt: skip

_IN_FRAME: Final = 50_000
"""The number of rows that are kept as Python objects."""

_MOST_NAMES: Final = 500
"""Each name of an event gets a table; a file with more names has ids in them."""

_LONGEST_NAME: Final = 200
"""The bytes of an event's name, which becomes the name of a file."""

_NAME: Final = "event.name"
"""The attribute in which older versions have the name of an event."""

_LEVELS: Final = ("TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL")
"""The names of severities; each has four numbers."""


class LogRecord(NamedTuple):
    """A log record with plain values; its time is in nanoseconds since 1970."""

    time: int
    trace: str
    severity_text: str | None
    severity_number: int | str | None
    event_name: str | None
    body: Any
    attributes: dict[str, Any]


class LogRecords:
    """Adds the log records of a file to the contents; `finish` ends it."""

    def __init__(self, path: Path, contents: Contents) -> None:
        self._path, self._contents = path, contents
        self._rows: list[tuple[Any, ...]] = []
        self._names: set[str] = set()

    def add(self, record: LogRecord, service: str, process: SpanProcess, logger: str) -> None:
        """Add a record.

        Raises:
            ValueError: It has no time.
        """
        if not 0 < record.time <= LATEST:
            raise ValueError("the log record has no timestamp")
        name = record.event_name or record.attributes.get(_NAME)
        stamps = (record.time, service, record.trace or None)
        is_event = isinstance(name, str) and self._accepts(name)
        if is_event:
            fields = {key: value for key, value in record.attributes.items() if key != _NAME}
            self._rows.append((name, *stamps, None, None, None, None, self._kept(fields)))
        if not (is_event and logger == SCOPE):
            attributes = {**process.attributes, **record.attributes}
            if record.event_name:
                attributes[_NAME] = record.event_name
            level = record.severity_text or _level(record.severity_number)
            body = name if record.body is None else record.body
            message = body if body is None or isinstance(body, str) else _json(body)
            kind = record.attributes.get("exception.type") or record.attributes.get("error.type")
            error = None if kind is None else str(kind)
            own = (logger or None, level, message, error, self._kept(attributes))
            self._rows.append((LOG, *stamps, *own))
        if len(self._rows) >= _IN_FRAME:
            self.finish()

    def finish(self) -> None:
        """Pass the remaining rows to the contents."""
        rows = pl.DataFrame(self._rows, {name: ROWS[name] for name in _COLUMNS}, orient="row")
        rows = rows.with_columns(json_without_secrets(rows["attributes"]))
        self._contents.add(rows, dated=True, nested=True)
        self._rows = []

    def _accepts(self, name: str) -> bool:
        """Return whether records with this name become events; the package's own names do not."""
        if name in self._names:
            return True
        is_taken = name in (CALL, LOG, SAMPLE) or name.startswith(f"{NAMESPACE}.")
        if is_taken or not is_dotted(name) or len(name.encode()) > _LONGEST_NAME:
            return False
        if len(self._names) >= _MOST_NAMES:
            surplus = f"events that are only log records, as there are over {_MOST_NAMES} names"
            self._contents.count(self._path, surplus, 1)
            return False
        self._names.add(name)
        return True

    def _kept(self, attributes: dict[str, Any]) -> str | None:
        kept = self._contents.attributes.of_mapping(attributes)
        return _json(kept) if kept else None


def _json(value: object) -> str:
    return msgspec.json.encode(value).decode()


def _level(severity: int | str | None) -> str | None:
    text = str(severity or 0)
    if not text.isdecimal():
        return text.removeprefix("SEVERITY_NUMBER_")
    return _LEVELS[(int(text) - 1) // 4] if 0 < int(text) <= 4 * len(_LEVELS) else None
