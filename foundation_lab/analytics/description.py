"""How reports show an entry of a summary, such as a service: as a row of a table or a sentence."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cache
from itertools import compress
from types import NoneType
from typing import (
    Annotated,
    Any,
    Final,
    Literal,
    NamedTuple,
    get_args,
    get_origin,
    get_type_hints as hints_of,
)

from foundation_lab.documents import table
from foundation_lab.units.formatting import duration_text, moment_text, number_text, share_text
from foundation_lab.units.values import Formatter, OpenFigure, range_text

Kind = Literal["text", "count", "number", "seconds", "time", "share"]
"""The type of a value: text, integer, number, duration or point in time in virtual seconds, or
fraction from 0 to 1."""

Seconds = Annotated[float, "seconds"]
Time = Annotated[float, "time"]
Share = Annotated[float, "share"]

_KINDS: Final[dict[Any, Kind]] = {int: "count", float: "number"}


class Description(NamedTuple):
    """How reports show one type of entry.

    Columns and sentences name the fields of the entry; `wait.mean` is a field of a field. The types
    of the fields determine how values are formatted.

    Attributes:
        title: The heading of the table.
        columns: The columns, separated by commas. A heading that differs from the field precedes
            it: ``down for = down_seconds``.
        sentence: The figures, separated by commas, with fields in braces. Figures in brackets are
            omitted if their first field is 0. ``{opened:times}`` is "once" or "3 times".
        state: The state of a service, unless that is just up or down; fields likewise.
        kind: The kind of service.
        note: An explanation below the heading of the table.
    """

    title: str
    columns: str
    sentence: str = ""
    state: str = ""
    kind: str = ""
    note: str = ""


class Column(NamedTuple):
    """The name and type of a column."""

    name: str
    kind: Kind


class Bounded(float):
    """A cell whose figure is known only within `bounds`. As a number, it is NaN."""

    bounds: tuple[float, float]

    @classmethod
    def within(cls, bounds: tuple[float, float]) -> Bounded:
        """Return the cell for a lower and an upper bound."""
        cell = cls(math.nan)
        cell.bounds = bounds
        return cell


class Table(NamedTuple):
    """A table.

    Attributes:
        name: The name of the sheet in a workbook, and of the anchor in a report.
        title: The heading.
        columns: The columns.
        rows: The rows, with values of type str, int, float or ``None``.
        note: An explanation for the reader.
    """

    name: str
    title: str
    columns: tuple[Column, ...]
    rows: tuple[tuple[Any, ...], ...]
    note: str = ""

    @property
    def empty_columns(self) -> set[str]:
        """The headings of the columns that hold only zeros and missing values."""
        return {
            column.name
            for place, column in enumerate(self.columns)
            if not any(row[place] for row in self.rows)
        }

    def without(self, headings: Collection[str]) -> Table:
        """Return the table without the columns that have these headings."""
        is_kept = [column.name not in headings for column in self.columns]
        rows = tuple(tuple(compress(row, is_kept)) for row in self.rows)
        return self._replace(columns=tuple(compress(self.columns, is_kept)), rows=rows)


def table_of_entries(
    name: str, entry_type: Any, entries: Sequence[Any], about: Description | None = None
) -> Table:
    """Return entries of a summary as a table, by default as their type describes it."""
    about = about or entry_type.about
    columns = columns_of(entry_type, about.columns)
    rows = tuple(tuple(get(entry) for _, get in columns) for entry in entries)
    return Table(name, about.title, tuple(column for column, _ in columns), rows, about.note)


def tabulate(
    entry_type: Any, entries: Sequence[Any], write: Formatter, about: Description | None = None
) -> table.Table:
    """Return entries as a table, by default as their type describes it."""
    about = about or entry_type.about
    units = {"seconds": "s", "number": ""}
    columns = []
    for (name, kind), get in columns_of(entry_type, about.columns):
        values = [
            OpenFigure.between(*each.bounds) if isinstance(each, Bounded) else each
            for each in map(get, entries)
        ]
        unit = "1/s" if name == "throughput" else units.get(kind, kind)
        columns.append(table.Column(name, values, unit))
    return table.Table(columns, write, notes=[about.note] if about.note else [])


def empty_columns(shown: table.Table) -> set[str]:
    """Return the names of the columns that hold only zeros and missing values."""
    return {
        column.name
        for column in shown.columns
        if not any(value or isinstance(value, OpenFigure) for value in column.values)
    }


def columns_of(entry: type, columns: str) -> list[tuple[Column, Callable[[Any], Any]]]:
    """Return the columns of `Description.columns`, each with a function for its values."""
    found = []
    for text in columns.split(","):
        heading, _, path = (each.strip() for each in text.rpartition("="))
        name = heading or path.replace("_", " ").replace(".", " ")
        found.append((Column(name, _kind(entry, path)), _getter(path)))
    return found


def figures(entry: Any, sentence: str) -> list[str]:
    """Return the figures of `Description.sentence` for an entry.

    >>> from foundation_lab.analytics.run_tables.services.limits import Limiter
    >>> figures(Limiter("edge", 7, 0, 0.0), "{allowed} allowed, [{denied} denied], {denied_share}")
    ['7 allowed', '0 %']
    """
    found = []
    for figure in filter(None, sentence.split(", ")):
        fields = [_getter(path)(entry) for path, _ in _FIELD.findall(figure)]
        if figure.startswith("[") and not fields[0]:
            continue
        found.append(_FIELD.sub(lambda field: _text(entry, *field.groups()), figure.strip("[]")))
    return found


def cell_text(value: Any, kind: Kind) -> str:
    """Return a value as formatted text.

    Examples:
        >>> cell_text(0.25, "seconds"), cell_text(0.25, "share"), cell_text(None, "text")
        ('250 ms', '25 %', '—')
    """
    if isinstance(value, Bounded):
        return range_text(*value.bounds, lambda bound: cell_text(bound, kind))
    return "—" if value is None else _TEXTS[kind](value)


def times(count: int) -> str:
    """Return "once" or the number of times."""
    return "once" if count == 1 else f"{count:,} times"


def shares_text(shares: Mapping[str, float], most: int = 8) -> str | None:
    """Return shares by name as text, at most the `most` largest.

    >>> shares_text({"a": 0.5, "b": 0.25, "c": 0.25}, most=2)
    'a: 50 %, b: 25 %, 1 more'
    """
    largest = sorted(shares.items(), key=lambda item: -item[1])[:most]
    shown = [f"{name}: {share_text(share)}" for name, share in largest]
    left = [f"{len(shares) - most} more"] if len(shares) > most else []
    return ", ".join([*shown, *left]) or None


_FIELD: Final = re.compile(r"\{([\w.]+)(:times)?\}")

_TEXTS: dict[Kind, Callable[[Any], str]] = {
    "text": str,
    "count": number_text,
    "number": number_text,
    "seconds": duration_text,
    "time": moment_text,
    "share": share_text,
}


def _text(entry: Any, path: str, form: str | None) -> str:
    value = _getter(path)(entry)
    return times(value) if form else cell_text(value, _kind(entry.__class__, path))


def _getter(path: str) -> Callable[[Any], Any]:
    """Return a function for the value of a field; tables show mappings as text."""
    names = path.split(".")

    def get(entry: Any) -> Any:
        value = entry
        for name in names:
            value = value.get(name, 0.0) if isinstance(value, dict) else getattr(value, name)
        if isinstance(value, dict):
            return ", ".join(f"{name}: {count:,}" for name, count in value.items()) or None
        bounds = getattr(entry, "bounds", None)  # those of a stream, by metric
        if value is None and isinstance(bounds, dict) and names[-1] in bounds:
            return Bounded.within(bounds[names[-1]])
        return value

    return get


@cache
def _kind(entry: type, path: str) -> Kind:
    """Return the type of a field or property from its annotation."""
    hint: Any = entry
    for name in path.split("."):
        hint = get_args(hint)[1] if get_origin(hint) is dict else _hints(hint)[name]
        if NoneType in get_args(hint):  # it is optional
            hint = get_args(hint)[0]
    if get_origin(hint) is Annotated:
        kind: Kind = get_args(hint)[1]
        return kind
    return _KINDS.get(hint, "text")


@cache
def _hints(entry: type) -> dict[str, Any]:
    properties = {
        name: hints_of(member.fget)["return"]
        for name, member in vars(entry).items()
        if isinstance(member, property)
    }
    return properties | hints_of(entry, include_extras=True)
