"""The filters of `explore`: the requests with one route, one service or one value of an attribute.

A page cannot hold all requests, so Python counts those of each filter beforehand. Each filter also
has its condition as Python code; a change must keep that the code selects the same requests.
"""

from __future__ import annotations

from itertools import chain, zip_longest
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.calls.table import SCHEMA, first_with_same_id
from foundation_lab.recording.in_code import Code
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.storage.row_numbers import codes_of
from foundation_lab.recording.texts.redaction import is_shown
from foundation_lab.recording.traces.attribute_names import without_copies
from foundation_lab.recording.traces.attributes import attribute_texts, with_routes
from foundation_lab.recording.traces.trees import or_null, rows_of
from foundation_lab.telemetry.masking import shown_value

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.recording.recording import Recording

MOST_FILTERS: Final = 40
"""Each takes up to 3 kB of the page."""

_MOST_FOR_ALL_KINDS: Final = 500_000
"""With more requests, attributes would take too much memory, and called services too long."""

_LEAST_WEIGHT: Final = 0.005
_LEAST_REQUESTS: Final = 3
"""A value of an attribute needs this share and this many requests; ids and sizes have less."""

_LONGEST_VALUE: Final = 300
"""The characters of a value. Longer ones are queries or bodies, and do not group requests."""

_NAMED: Final = 3
"""The attributes without a filter that a note names."""

_OWN_COLUMNS: Final = ("route", "service")
_CALLED: Final = "with a call of"


class Filter(NamedTuple):
    """Some of the requests.

    Attributes:
        group: The column, or another heading in the list of filters.
        value: The value that the requests share.
        condition: Python code that selects them from a frame `rows`.
        chosen: Whether each request belongs to them.
    """

    group: str
    value: str
    condition: str
    chosen: Numbers


class Filters(NamedTuple):
    """The filters of a view.

    Attributes:
        source: A line of Python that returns all requests, with the columns of the conditions.
        offered: The filters; those of one group follow each other.
        note: A sentence on what has no filter, if anything.
    """

    source: str = ""
    offered: tuple[Filter, ...] = ()
    note: str = ""


class _Candidate(NamedTuple):
    """A value of a column; without a column, a service that is called."""

    column: str | None
    value: Any


def filters_of(recording: Recording, requests: pl.DataFrame, code: Code) -> Filters:
    """Return filters for `analytics.requests` of a recording's calls.

    Routes, services, called services and each attribute take turns. Each offers first the value
    with the largest share of all time, of all requests or of all failures. Their Python refers
    to the recording by `code`.
    """
    is_small = len(requests) <= _MOST_FOR_ALL_KINDS
    # Most simulations have no attributes, and need no pass over all their events.
    if is_small and (recording.facts.files or len(attribute_texts(recording))):
        rows = without_copies(recording.with_attributes(requests), recording.facts)
    else:
        calls = with_routes(recording)
        places = rows_of(requests["sequence"].to_numpy(), calls["sequence"].to_numpy())
        rows = requests.with_columns(calls["route"].gather(or_null(places)))

    grouping = [name for name in rows.columns if _can_group(rows[name])]
    columns = [name for name in grouping if is_shown(name, recording.facts)]
    weights = _weights(rows)
    ranked = [_of_column(rows[name], weights) for name in columns]
    notes = []
    if hidden := [
        name for name in grouping if name not in columns and _of_column(rows[name], weights)
    ]:
        named = ", ".join(hidden[:_NAMED]) + (" and others" if hidden[_NAMED:] else "")
        notes.append(
            f"There is no filter for {named}, whose values may be private. To enable one, import "
            "with keep_fields."
        )
    if is_small:
        ranked.insert(0, _of_callees(recording, rows, weights))
    else:
        notes.append(
            f"Above {_MOST_FOR_ALL_KINDS:,} requests, only routes and receivers have filters."
        )
    candidates = [each for each in chain.from_iterable(zip_longest(*ranked)) if each is not None]
    if len(candidates) > MOST_FILTERS:
        notes.append(
            f"Filters are shown for the top {MOST_FILTERS} of {len(candidates):,} values. For the "
            "others, edit the Python snippet."
        )

    groups = list(dict.fromkeys([*_OWN_COLUMNS, None, *columns]))
    kept = sorted(candidates[:MOST_FILTERS], key=lambda each: groups.index(each.column))
    run = code.expression
    offered = tuple(_filter(each, rows, recording, run) for each in kept)
    source = f"{code.imports}{run}.with_attributes()"
    if not recording._requests["sequence"].equals(requests["sequence"]):
        imports = f"{code.imports}from foundation_lab import analytics; "
        source = f"{imports}{run}.with_attributes(analytics.requests({run}.calls))"
    return Filters(source, offered, " ".join(notes))


def _can_group(column: pl.Series) -> bool:
    is_attribute = column.name not in SCHEMA
    is_measured = column.dtype.is_float()
    return column.name in _OWN_COLUMNS or (is_attribute and not is_measured)


def _weights(rows: pl.DataFrame) -> pl.DataFrame:
    """Return the whole numbers whose sums rank values; sums of floats depend on their order."""
    return rows.select(
        microseconds=(pl.col("duration") * 1e6).cast(pl.Int64, strict=False).fill_null(0),
        failures=HAS_FAILED.cast(pl.Int64),
    ).with_columns(requests=pl.lit(1, pl.Int64))


def _ranked(valued: pl.DataFrame, weights: pl.DataFrame) -> pl.DataFrame:
    """Return each `value` that only some requests have, by its largest share of a weight."""
    totals = weights.sum().row(0, named=True)
    shares = (pl.col(name) / max(total, 1) for name, total in totals.items())
    return (
        valued.drop_nulls("value")
        .group_by("value")
        .sum()
        .filter(pl.col("requests") < totals["requests"])
        .filter(pl.col("value").cast(pl.String).str.len_chars() <= _LONGEST_VALUE)
        .with_columns(weight=pl.max_horizontal(shares))
        .sort("weight", "value", descending=[True, False])
    )


def _of_column(column: pl.Series, weights: pl.DataFrame) -> list[_Candidate]:
    ranked = _ranked(weights.with_columns(value=column), weights)
    if column.name not in _OWN_COLUMNS:
        ranked = ranked.filter(
            pl.col("weight") >= _LEAST_WEIGHT, pl.col("requests") >= _LEAST_REQUESTS
        )
    values = (each for each in ranked["value"] if shown_value(column.name, each) == each)
    return [_Candidate(column.name, value) for value in values]  # a condition quotes its value


def _of_callees(
    recording: Recording, rows: pl.DataFrame, weights: pl.DataFrame
) -> list[_Candidate]:
    """Return the services that are called within requests."""
    inner = recording.calls.select("sequence", "correlation_id", "service", "parent").drop_nulls()
    requests = first_with_same_id(recording, inner, rows)
    services, names = codes_of(inner["service"].filter(requests.is_not_null()))
    # One number for each request and service that it calls. Sorting is faster than hashing texts.
    pairs = np.sort(requests.drop_nulls().cast(pl.Int64).to_numpy() * len(names) + services)
    places, services = np.divmod(pairs[np.diff(pairs, prepend=-1) > 0], len(names))
    # Requests that share an id share their calls, so the first has the weights of all.
    firsts = first_with_same_id(recording, rows, rows).fill_null(len(rows)).to_numpy()
    sums = np.zeros((weights.width, len(rows) + 1), np.int64)
    for total, column in zip(sums, weights, strict=True):
        np.add.at(total, firsts, column.to_numpy())
    totals = np.zeros((weights.width, len(names)), np.int64)
    for total, own in zip(totals, sums, strict=True):
        np.add.at(total, services, own[places])
    by_service = pl.DataFrame(dict(zip(weights.columns, totals, strict=True)))
    by_service = by_service.with_columns(value=pl.Series(names, dtype=pl.String))
    ranked = _ranked(by_service, weights)
    entries = set(rows["service"].unique())
    return [_Candidate(None, value) for value in ranked["value"] if value not in entries]


def _filter(candidate: _Candidate, rows: pl.DataFrame, recording: Recording, run: str) -> Filter:
    column, value = candidate
    if column is None:
        calls = recording.calls.select("sequence", "correlation_id", "service")
        chosen = first_with_same_id(recording, rows, calls.filter(service=value)).is_not_null()
        code = f"{run}.calls.filter(service={value!r})['correlation_id'].implode()"
        condition = f"rows['correlation_id'].is_in({code})"
    else:
        chosen = rows[column] == value
        condition = f"rows[{column!r}] == {value!r}"
    group = _CALLED if column is None else column
    return Filter(group, str(value), condition, chosen.fill_null(value=False).to_numpy())
