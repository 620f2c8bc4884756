"""Times, records and expected values as text for messages."""

from __future__ import annotations

import inspect
import linecache
import re
from typing import TYPE_CHECKING

from foundation_lab.testing.configuration import current

if TYPE_CHECKING:
    from collections.abc import Iterable
    from types import CodeType, FunctionType

    from foundation_lab.telemetry.record import Record

LONGEST = 60
"""Maximum number of characters shown of the body of a lambda."""

LONGEST_VALUE = 200
"""Maximum number of characters shown of a value, except with ``pytest -vv``."""


def seconds(time: float) -> str:
    """Return a virtual time with up to nine digits."""
    return f"{time:.9g}"


def place(record: Record) -> str:
    """Return the sequence number and the time of a record."""
    return f"#{record.sequence} t={seconds(record.time)}"


def describe_record(record: Record) -> str:
    """Return a record as one line: sequence number, time, name, fields, process."""
    fields = ", ".join(f"{name}={describe_got(value)}" for name, value in record.fields.items())
    return f"{place(record)} {record.name}({fields}) by {record.process}"


def record_lines(records: Iterable[Record]) -> list[str]:
    """Return an indented line for each record."""
    return [f"  {describe_record(record)}" for record in records]


def describe_got(value: object) -> str:
    """Return the `repr` of a value, shortened if it is long."""
    text = repr(value)
    if len(text) <= LONGEST_VALUE or current().verbose:
        return text
    return f"{text[:LONGEST_VALUE]}… ({len(text):,} characters)"


def describe_wanted(value: object) -> str:
    """Return an expected value as a test would write it."""
    if value is ...:
        return "..."
    if isinstance(value, re.Pattern):
        return f"re.compile({value.pattern!r})"
    if getattr(value, "__name__", None) == "<lambda>":
        return _lambda(value)  # type: ignore[arg-type]
    if isinstance(value, type) or (callable(value) and hasattr(value, "__name__")):
        return str(value.__name__)
    return str(value) if getattr(value, "spells_itself", False) else describe_got(value)


def _lambda(function: FunctionType) -> str:
    body = _body(function.__code__)
    if not body:
        return "<lambda>"
    arguments = str(inspect.signature(function)).strip("()")
    short = body if len(body) <= LONGEST else f"{body[:LONGEST]}…"
    return f"lambda {arguments}: {short}" if arguments else f"lambda: {short}"


def _body(code: CodeType) -> str:
    spans = [
        (line, start, last, end)
        for line, last, start, end in code.co_positions()
        if line and last and start is not None and end  # the first and last steps have no position
    ]
    if not spans or code.co_filename == "<string>":  # from `eval` or `python -c`
        return ""
    line, start = min(span[:2] for span in spans)
    last, end = max(span[2:] for span in spans)
    # Columns are counted in bytes.
    lines = [linecache.getline(code.co_filename, n).encode() for n in range(line, last + 1)]
    lines[-1] = lines[-1][:end]
    lines[0] = lines[0][start:]
    return " ".join(b"".join(lines).decode(errors="replace").split())
