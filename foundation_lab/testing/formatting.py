"""Times, records and expected values as text for messages."""

from __future__ import annotations

import inspect
import linecache
import re
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from itertools import islice, takewhile, zip_longest
from operator import eq
from typing import TYPE_CHECKING, Any

from foundation_lab.telemetry.masking import shown_text, shown_value
from foundation_lab.testing.configuration import current

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import CodeType, FunctionType

    from foundation_lab.telemetry.record import Record

LONGEST = 60
"""Maximum number of characters shown of the body of a lambda."""

LONGEST_VALUE = 200
"""Maximum number of characters shown of a value, except with ``pytest -vv``."""

MOST_DIFFERENCES = 5
"""Maximum number of differences shown between two large values, except with ``pytest -vv``."""


def seconds(time: float) -> str:
    """Return a virtual time with up to nine digits."""
    return f"{time:.9g}"


def place(record: Record) -> str:
    """Return the sequence number and the time of a record."""
    return f"#{record.sequence} t={seconds(record.time)}"


def describe_record(record: Record) -> str:
    """Return a record as one line: sequence number, time, name, fields, process."""
    fields = (f"{name}={describe_got(value, name)}" for name, value in record.fields.items())
    return f"{place(record)} {record.name}({', '.join(fields)}) by {record.process}"


def record_lines(records: Iterable[Record]) -> list[str]:
    """Return an indented line for each record."""
    return [f"  {describe_record(record)}" for record in records]


def describe_got(value: object, name: str = "") -> str:
    """Return the `repr` of the value with a name, without secrets, and shortened if it is long."""
    text = shown_text(repr(shown_value(name, value)))
    if name and type(value) is float:  # recordings store a field such as ``attempt=1`` as 1.0
        text = text.removesuffix(".0")
    if len(text) <= LONGEST_VALUE or current().verbose:
        return text
    return f"{text[:LONGEST_VALUE]}… ({len(text):,} characters)"


def describe_differences(name: str, wanted: object, got: object) -> list[str]:
    """Return a line on each part in which two values differ, if they are too long to read.

    Examples:
        >>> stock = dict.fromkeys(range(50), "full")
        >>> describe_differences("stock", stock, stock | {42: "empty"})
        ["stock[42]: expected 'full', got 'empty'"]
    """
    try:
        if max(len(repr(wanted)), len(repr(got))) <= LONGEST:
            return []
        parts = _parts(name, shown_value(name, wanted), shown_value(name, got))
        lines = list(parts if current().verbose else islice(parts, MOST_DIFFERENCES + 1))
    except Exception:  # noqa: BLE001  (values such as arrays cannot be compared in this way)
        return []
    if len(lines) > MOST_DIFFERENCES and not current().verbose:
        lines[-1] = "... and more; use pytest -vv to show all"
    return lines


def _parts(name: str, wanted: Any, got: Any) -> Iterator[str]:
    """Yield the differences within two collections or texts; nothing for other values."""
    if isinstance(wanted, Mapping) and isinstance(got, Mapping):
        for key in {**wanted, **got}:
            yield from _part(f"{name}[{key!r}]", wanted.get(key, _NOTHING), got.get(key, _NOTHING))
    elif isinstance(wanted, list | tuple) and isinstance(got, list | tuple):
        if len(wanted) != len(got):
            yield f"{name}: expected {len(wanted)} items, got {len(got)}"
        pairs = zip_longest(wanted, got, fillvalue=_NOTHING)
        lines = (line for n, pair in enumerate(pairs) for line in _part(f"{name}[{n}]", *pair))
        # After a missing item, all later ones differ, too.
        yield from lines if len(wanted) == len(got) else islice(lines, 1)
    elif isinstance(wanted, set | frozenset) and isinstance(got, set | frozenset):
        yield from sorted(f"{name}: {describe_got(item)} is missing" for item in wanted - got)
        yield from sorted(f"{name}: {describe_got(item)} is unexpected" for item in got - wanted)
    elif isinstance(wanted, str | bytes) and type(got) is type(wanted) and wanted != got:
        equal = sum(takewhile(bool, map(eq, wanted, got)))
        start = max(0, equal - LONGEST // 3)
        end = start + LONGEST
        yield f"{name}[{start}:{end}]: expected {wanted[start:end]!r}, got {got[start:end]!r}"
    elif type(wanted) is type(got):
        for field in _field_names(wanted):
            yield from _part(f"{name}.{field}", getattr(wanted, field), getattr(got, field))


def _part(name: str, wanted: object, got: object) -> Iterator[str]:
    if wanted is _NOTHING:
        yield f"{name}: unexpected item {describe_got(got)}"
    elif got is _NOTHING:
        yield f"{name}: expected {describe_got(wanted)}, but it is missing"
    elif wanted != got:
        is_long = max(len(repr(wanted)), len(repr(got))) > LONGEST
        wanted, got = shown_value(name, wanted), shown_value(name, got)
        inner = list(_parts(name, wanted, got)) if is_long else []
        yield from inner or [f"{name}: expected {describe_got(wanted)}, got {describe_got(got)}"]


_NOTHING = object()


def _field_names(value: object) -> Iterable[str]:
    """Return the fields of a dataclass, or of a class of msgspec, attrs or pydantic."""
    if is_dataclass(value):
        return [field.name for field in fields(value)]
    kind = type(value)
    return tuple(getattr(kind, "model_fields", ())) or getattr(kind, "__match_args__", ())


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
    body = source_of_lambda(function.__code__)
    if not body:
        return "<lambda>"
    arguments = str(inspect.signature(function)).strip("()")
    short = body if len(body) <= LONGEST else f"{body[:LONGEST]}…"
    return f"lambda {arguments}: {short}" if arguments else f"lambda: {short}"


def source_of_lambda(code: CodeType) -> str:
    """Return the body of a lambda on one line, or an empty text if its source is unknown."""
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
