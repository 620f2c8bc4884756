"""Shows a struct of figures, such as those of a service, as a row of a table."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import cache
from types import NoneType
from typing import (
    Annotated,
    Any,
    Final,
    NamedTuple,
    get_args,
    get_origin,
    get_type_hints as hints_of,
)

from foundation_lab.documents.table import Column, Table
from foundation_lab.units.formatting import share_text
from foundation_lab.units.values import (
    COUNT,
    NUMBER,
    PER_SECOND,
    SECONDS,
    SHARE,
    TEXT,
    TIME,
    Formatter,
    OpenFigure,
)

Seconds = Annotated[float, SECONDS]
Time = Annotated[float, TIME]
Share = Annotated[float, SHARE]
Rate = Annotated[float, PER_SECOND]

_UNITS: Final[dict[Any, str]] = {int: COUNT, float: NUMBER}


class Description(NamedTuple):
    """How reports show one type of entry.

    Columns name the fields of the entry; `wait.mean` is a field of a field. The types of the
    fields determine how values are formatted.

    Attributes:
        title: The heading of the table.
        columns: The columns, separated by commas. A heading that differs from the field precedes
            it: ``downtime = down_seconds``.
        kind: The kind of service.
        note: An explanation below the heading of the table.
    """

    title: str
    columns: str
    kind: str = ""
    note: str = ""


def tabulate(
    entry_type: Any, entries: Sequence[Any], write: Formatter, about: Description | None = None
) -> Table:
    """Return entries as a table, by default as their type describes it."""
    about = about or entry_type.about
    columns = []
    for text in about.columns.split(","):
        heading, _, path = (each.strip() for each in text.rpartition("="))
        name = heading or path.replace("_", " ").replace(".", " ")
        values = [_value(entry, path) for entry in entries]
        columns.append(Column(name, values, _unit(entry_type, path)))
    return Table(columns, write, notes=[about.note] if about.note else [])


def empty_columns(table: Table) -> set[str]:
    """Return the names of the columns that hold only zeros and missing values."""
    return {
        column.name
        for column in table.columns
        if not any(value or isinstance(value, OpenFigure) for value in column.values)
    }


def shares_text(shares: Mapping[str, float], most: int = 8) -> str | None:
    """Return shares by name as text, at most the `most` largest.

    >>> shares_text({"a": 0.5, "b": 0.25, "c": 0.25}, most=2)
    'a: 50 %, b: 25 %, 1 more'
    """
    largest = sorted(shares.items(), key=lambda item: -item[1])[:most]
    shown = [f"{name}: {share_text(share)}" for name, share in largest]
    left = [f"{len(shares) - most} more"] if len(shares) > most else []
    return ", ".join([*shown, *left]) or None


def _value(entry: Any, path: str) -> Any:
    """Return the value of a field. A mapping becomes text."""
    value, names = entry, path.split(".")
    for name in names:
        value = value.get(name, 0.0) if isinstance(value, dict) else getattr(value, name)
    if isinstance(value, dict):
        return ", ".join(f"{name}: {count:,}" for name, count in value.items()) or None
    bounds = getattr(entry, "bounds", None)  # those of a stream, by metric
    if value is None and isinstance(bounds, dict) and names[-1] in bounds:
        return OpenFigure.between(*bounds[names[-1]])
    return value


@cache
def _unit(entry: type, path: str) -> str:
    """Return the unit of a field or property from its annotation."""
    hint: Any = entry
    for name in path.split("."):
        hint = get_args(hint)[1] if get_origin(hint) is dict else _hints(hint)[name]
        if NoneType in get_args(hint):  # it is optional
            hint = get_args(hint)[0]
    if get_origin(hint) is Annotated:
        return str(get_args(hint)[1])
    return _UNITS.get(hint, TEXT)


@cache
def _hints(entry: type) -> dict[str, Any]:
    properties = {
        name: hints_of(member.fget)["return"]
        for name, member in vars(entry).items()
        if isinstance(member, property)
    }
    return properties | hints_of(entry, include_extras=True)
