"""Reads the attributes, resources, links and exceptions of spans from the rows of a table.

A table stores them either as objects in its cells, or with a column for each key. Each row becomes
a `Span`, so that the same rules apply to it as to the spans of every other format.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.formats.attributes import json_texts
from foundation_lab.formats.outcomes import OF_SPANS, add_exception
from foundation_lab.formats.spans import AT_ONCE, Span, SpanProcess, details_of
from foundation_lab.recording.texts.redaction import is_named
from foundation_lab.recording.traces.attribute_names import key_in
from foundation_lab.tables.objects import read_mapping, read_object
from foundation_lab.tables.roles.columns import find

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from foundation_lab.formats.attributes import AttributeFilter
    from foundation_lab.formats.contents import Contents
    from foundation_lab.tables.table import Table

OBJECTS: Final = {
    "attributes": ("span_attributes", "attributes", "tags"),
    "resource": ("resource.attributes", "serviceTags"),
    "links": ("links.span_id", "links", "references"),
    "events": ("events.attributes", "events"),
}
"""The column headings under which each part of a span may be stored."""

_SINGLE_KEY: Final = re.compile(r"(?i)(?:span|(resource))?[._]?attributes\.(.+)")
"""The heading of one attribute, as `pandas.json_normalize` names it."""


class Details(NamedTuple):
    """What the spans of a table have besides their ids, names and times.

    Attributes:
        columns: See `details_of`.
        of_outcomes: The `attributes` that decide an outcome, as JSON, and the `status_message`.
        headings: The columns whose cells hold whole objects.
    """

    columns: pl.DataFrame
    of_outcomes: pl.DataFrame
    headings: list[str]


def read_details(
    table: Table, found: Mapping[str, str], further: pl.DataFrame, contents: Contents
) -> Details | None:
    """Return the details of a table's spans, or ``None`` if it has none.

    Args:
        table: The spans.
        found: The headings by role.
        further: The columns without a role; some may be single attributes.
        contents: Selects the attributes, and receives the cells that cannot be read.
    """
    named = {part: found.get(part) or find(table.headings, each) for part, each in OBJECTS.items()}
    cells = {part: table.column(heading, part) for part, heading in named.items() if heading}
    cells = {part: each for part, each in cells.items() if part in found or _holds_objects(each)}
    in_cells = tuple(f"{each.name}." for each in cells.values())
    single = {
        each.name: each
        for each in further
        if _SINGLE_KEY.fullmatch(each.name) and not each.name.startswith(in_cells)
    }
    if not (cells or single):
        return None
    reader = _Reader({part: each.name for part, each in cells.items()}, contents.attributes)
    headings = list(reader.headings.values())
    if "status_message" in found:
        cells["message"] = table.column(found["status_message"], "status_message").cast(pl.String)

    columns, of_outcomes = [], []
    for block in pl.DataFrame(cells | single).iter_slices(AT_ONCE):
        spans = [reader.read(row) for row in block.iter_rows(named=True)]
        of_outcomes.append(_of_outcomes(spans))  # before unwanted attributes are removed
        columns.append(details_of(spans, contents.attributes, reader.dropped))
    problem = "the span's attributes, links or events were dropped, because their cell is malformed"
    contents.skip_rows(table, pl.Series(reader.are_damaged), lambda _: problem)
    return Details(pl.concat(columns, how="diagonal"), pl.concat(of_outcomes), headings)


def other_columns(further: pl.DataFrame, details: Details, choice: AttributeFilter) -> pl.DataFrame:
    """Return the further columns without whole objects and without unwanted attributes."""

    def is_wanted(heading: str) -> bool:
        if is_named(heading, choice.keep):
            return True
        if key := key_in(heading):
            return not choice.drops(heading) and choice.allows(key, further[heading])
        return heading not in details.headings

    return pl.DataFrame([each for each in further if is_wanted(each.name)])


class _Reader:
    """Turns rows into spans that have only attributes, a resource, links and a message."""

    def __init__(self, headings: dict[str, str], choice: AttributeFilter) -> None:
        self.headings, self._choice = headings, choice
        self.are_damaged: list[bool] = []
        self.dropped: set[str] = set()
        self._processes: dict[str, SpanProcess] = {}

    def read(self, row: dict[str, Any]) -> Span:
        objects = {part: read_object(row[part]) for part in self.headings}
        unread = (str(row[part]) for part, each in objects.items() if each is None)
        self.are_damaged.append(any(text.startswith(("{", "[")) for text in unread))

        attributes, resource = (self._mapping(objects, part) for part in ("attributes", "resource"))
        for heading, value in row.items():
            if value not in (None, "") and (key := _SINGLE_KEY.fullmatch(heading)):
                (resource if key[1] else attributes)[key[2]] = _plain(value)
                self._drop_if_unwanted(heading, key[2])
        message = (row.get("message") or "").strip()
        for event in _items(objects.get("events")):
            message = add_exception(attributes, message, _fields_of(event))

        span = Span("", "", 0, 0, "", "", "", message=message, attributes=attributes)
        span.links = [_linked_id(each) for each in _items(objects.get("links"))]
        if (text := repr(resource)) not in self._processes:
            self._processes[text] = SpanProcess.of(resource)
        span.process = self._processes[text]
        return span

    def _mapping(self, objects: dict[str, Any], part: str) -> dict[str, Any]:
        values = read_mapping(objects.get(part))
        for key in values:
            self._drop_if_unwanted(f"{self.headings[part]}.{key}", key)
        return values

    def _drop_if_unwanted(self, heading: str, key: str) -> None:
        """Leave out an attribute if the user drops it by its heading."""
        if self._choice.drops(heading) and not is_named(key, self._choice.keep):
            self.dropped.add(key)


def _holds_objects(column: pl.Series) -> bool:
    if column.dtype == pl.String:
        return column.str.contains(r"^\s*[\[{]").any()
    return column.dtype.is_nested() or column.dtype == pl.Object


def _items(value: object) -> Iterator[Any]:
    return filter(None, value if isinstance(value, list) else [value])


def _plain(value: object) -> object:
    """Return a cell as an attribute; pandas writes whole numbers as 500.0 if some are missing."""
    if whole := re.fullmatch(r"(\d{1,15})\.0", str(value)):
        return int(whole[1])
    return read_object(value) or value


def _fields_of(event: object) -> dict[str, Any]:
    """Return the attributes of an event, which some tools store without its name and time."""
    own = read_mapping(event)
    return read_mapping(own.get("attributes") or own.get("Attributes") or own.get("fields") or own)


def _linked_id(link: object) -> str:
    """Return the id of the span that a link names, or an empty text."""
    if isinstance(link, dict):
        fields = read_mapping(link.get("context") or link)
        is_parent = fields.get("refType") == "CHILD_OF"
        link = "" if is_parent else fields.get(find(list(fields), ["span_id"]) or "", "")
    return link.hex() if isinstance(link, bytes) else str(link)


def _of_outcomes(spans: list[Span]) -> pl.DataFrame:
    """Return the attributes and the status message that determine the outcome of each span."""
    deciding = [
        {key: span.attributes[key] for key in OF_SPANS if key in span.attributes} for span in spans
    ]
    messages = [span.message for span in spans]
    return pl.DataFrame({"attributes": json_texts(deciding), "status_message": messages})
