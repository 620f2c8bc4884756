"""Read series from tables, as CloudWatch, Grafana and Locust export them.

Each column of numbers is a metric, and each column of text a label.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.contents import name_of
from foundation_lab.formats.samples.parts import SampleSource
from foundation_lab.formats.tabular.call_tables import (
    has_number,
    instants_of,
    texts_of,
    without_gaps,
)
from foundation_lab.recording.manifest.schema import SUMMARY_ROWS
from foundation_lab.recording.metrics.prometheus_names import label_name
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.tables.headings import DATES, words
from foundation_lab.tables.roles.columns import TIMES, choose, find, letters, percentile_columns
from foundation_lab.tables.roles.dialects import TABLE
from foundation_lab.tables.roles.time_columns import (
    TIME_HEADINGS,
    dated_heading,
    time_heading,
    unlisted_time,
)

if TYPE_CHECKING:
    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.options import Options
    from foundation_lab.tables.table import Table

_NAMES = ("__name__", "metric", "metric_name", "series")
_VALUES = ("value", "metric_value")
_RUNS = ("run", "runnumber", "runno", "replication", "rep", "seed")
_EVENTS = ("event", "activity", "event_name", "event_type", "concept:name")
_NO_VALUE = r"(?i)^(?:n/a|#n/a|na|nan|null|none|undefined|no data|--)$"
_INFINITE = r"(?i)^[+-]?inf(?:inity)?$"
_NUMBER = r"^([+-]?[.,]?\d[\d.,'\u2019\s]*?(?:[eE][+-]?\d+)?)\s*((?:[KM] )?[%°\p{L}][\p{L}/]*)?$"
_PREFIX = r"^(?:([KMGT]i|[kKMGT])([Bb](?:/s)?)|(K|M|Mil|Bil)(?: (.*))?)$"
"""A unit with a prefix as Grafana writes it, such as ``MiB``, ``K req/s`` or ``Mil``."""
_FACTORS: Final = {"k": 1e3, "Mil": 1e6, "Bil": 1e9} | {
    prefix + binary: base**power
    for power, prefix in enumerate("KMGT", 1)
    for binary, base in (("", 1e3), ("i", 1024.0))
}
_NO_NUMBER = r"^(?:\d+\.){3}\d{1,2}$|^\dxx$"
_PAIR = r"^\s*(\d[\d.,]*\s?[%\p{L}]+)\s*/\s*(\d[\d.,]*\s?[%\p{L}]+)\s*$"
"""Two values with units, as in the ``13.9MiB / 20MiB`` of ``docker stats``."""
_DURATION = re.compile(r"(?:took|rt|dur|time)?(?:[mun]s|millis)|took|rt|dur")
_SELECTOR = re.compile(r"([^{]*)\{(.*=.*)\}\s*")


def holds_series(table: Table) -> bool:
    """Return whether a table has times, and neither durations nor other columns of calls."""
    found = choose(table.headings, TABLE, {})
    if sum(role in found for role in TIMES) == 2:
        return False
    if not find(table.headings, TIME_HEADINGS):
        if "duration" not in found and _has_dated_values(table):
            return True
        if found.keys() & {*TIMES} or unlisted_time(table) is None:
            return False
    of_calls = found.keys() & {"outcome", "operation", "correlation_id"}
    lengths = any(_DURATION.fullmatch(letters(each)) for each in table.headings)
    return not (of_calls or lengths) or find(table.headings, _VALUES) is not None


def read_metric_table(table: Table, options: Options, contents: Contents) -> None:
    """Read the series in a table.

    Raises:
        InvalidFile: There is no column of times or of numbers, or a value is ambiguous.
    """
    # Only headings with labels show that a table has the series of Prometheus.
    has_selectors = any(map(_SELECTOR.fullmatch, table.headings))
    source = SampleSource(table.path, "table" if has_selectors else "export")
    counts = Counter(each for each in table.headings if each.strip())
    repeated = {each for each, n in counts.items() if n > 1 and not find([each], TIME_HEADINGS)}
    headings = [  # series from different queries may have the same title
        f'{each}{{column="{number}"}}' if each in repeated else each
        for number, each in enumerate(table.headings, 1)
    ]
    table = _with_pairs_apart(replace(table, headings=headings))
    time = options.headings.get("time") or _time_of(table, options)
    table = without_gaps(table, {"time": time}, contents)
    if table.frame.is_empty():
        return
    times, dated = instants_of(table, time, "time")
    others = [h for h in table.headings if h.strip() and letters(h) not in {letters(time), *DATES}]
    texts = {heading: _texts(table, heading) for heading in others}
    value, naming = find(others, _VALUES), find(others, _NAMES)
    numeric = [
        heading
        for heading in others
        if heading == value or (_is_numeric(texts[heading]) and not (value and _is_code(heading)))
    ]
    ids = [] if options.holds else _find_ids(texts, [each for each in numeric if each != value])
    numeric = [heading for heading in numeric if heading not in ids]
    if ids and not numeric:
        raise InvalidFile(
            f"{table.path}: this looks like an event log, because its only numeric columns are ids "
            f"({', '.join(ids)}). For calls, use one row per call with its start and end. For "
            "metrics, use read_series or import --series."
        )
    if not numeric:
        message = "no column contains call durations or metric values. Available columns"
        raise InvalidFile(f"{table.path}: {message}: {', '.join(table.headings)}")
    labels = [each for each in others if each not in numeric and texts[each].count()]
    how = f"time={time}, values: {', '.join(numeric)}; labels: {', '.join(labels) or 'none'}"
    contents.note(table.path, f"table of metrics; columns: {how}")
    if percentile_columns(table.headings):
        contents.note(table.path, SUMMARY_ROWS)
    keys = {f"label {n}": texts[heading] for n, heading in enumerate(labels)}
    default = options.name or name_of(table.path)
    for heading in numeric:
        rows = pl.DataFrame(
            {"time": times, "value": _values(table, texts[heading], contents), **keys}
        )
        if not has_selectors and rows["value"].forward_fill().count() > rows["value"].count():
            table.note("an empty cell does not make a series stale: rules see the value before it")
        rows = _without_repetitions(table, rows, contents)
        for part in rows.partition_by(*keys) if keys else [rows] if len(rows) else []:
            own = dict(zip(labels, part.row(0)[2:], strict=True))
            title = (own.pop(naming or "", None) or default) if heading == value else heading
            name, more = _series_of(title, default)
            contents.add_series(
                name,
                {label_name(key.strip()): each for key, each in own.items()} | more,
                part["time"].to_list(),
                part["value"].to_list(),
                source=source,
                dated=dated,
                alias="value" if heading == value and title == default else None,
            )
    contents.note(table.path, *table.notes)


def _has_dated_values(table: Table) -> bool:
    return find(table.headings, _VALUES) is not None and dated_heading(table) is not None


def _time_of(table: Table, options: Options) -> str:
    """Return the heading of the times, which is the one that `holds_series` has relied on."""
    is_evident = options.holds or find(table.headings, TIME_HEADINGS) or _has_dated_values(table)
    return (None if is_evident else unlisted_time(table)) or time_heading(table)


def _with_pairs_apart(table: Table) -> Table:
    """Return a table with two columns for each one that holds pairs of values."""
    headings, columns = [], []
    for heading, column in zip(table.headings, table.frame, strict=True):
        pairs = column.str.contains(_PAIR).sum() if column.dtype == pl.String else 0
        if pairs and 2 * pairs > has_number(column).sum():
            halves = column.str.splitn("/", 2).struct.unnest()
            headings += _names_of_pair(heading.strip())
            columns += [
                each.str.strip_chars().alias(f"{column.name} {each.name}") for each in halves
            ]
        else:
            headings.append(heading)
            columns.append(column)
    return replace(table, frame=pl.DataFrame(columns), headings=headings)


def _names_of_pair(heading: str) -> list[str]:
    """Return a heading for each value of a pair.

    >>> _names_of_pair("NetIO"), _names_of_pair("MEM USAGE / LIMIT")
    (['Net in', 'Net out'], ['MEM USAGE', 'MEM USAGE LIMIT'])
    """
    if traffic := re.fullmatch(r"(?i)(.*?)[ _]?I[/_]?O", heading):
        return [f"{traffic[1]} in", f"{traffic[1]} out"]
    first, _, second = map(str.strip, heading.partition("/"))
    usual = "limit" if "mem" in heading.lower() else "2"
    return [first, f"{first} {second or usual}"]


def _texts(table: Table, heading: str) -> pl.Series:
    column = table.column(heading, "value")
    if column.dtype.is_numeric() or column.dtype == pl.Duration:
        return column
    texts = texts_of(table, heading, "value").alias(heading)
    return texts.set(texts.str.contains(_NO_VALUE), None)


def _is_code(heading: str) -> bool:
    return letters(heading) in {"le", "quantile", "code", "status", "statuscode", "id", "port"}


def _find_ids(columns: dict[str, pl.Series], numeric: list[str]) -> list[str]:
    """Return the columns of numbers that identify something, such as a run or a patient."""
    ids = [each for each in numeric if words(each)[-1:] == ["id"] or letters(each) in _RUNS]
    event = find(list(columns), _EVENTS)
    if event is None or event in numeric or columns[event].has_nulls():
        return ids
    # In a log of events, an entity has several rows, but most events happen to it only once.
    for heading in (each for each in numeric if each not in ids):
        column = columns[heading]
        steps = pl.DataFrame({each: columns[each] for each in (heading, event, *ids)})
        is_whole = column.cast(pl.String).str.contains(r"^\d+(?:\.0)?$").all()
        if is_whole and 2 * column.n_unique() <= len(column) < 2 * steps.n_unique():
            ids.append(heading)
    return [heading for heading in numeric if heading in ids]


def _is_numeric(column: pl.Series) -> bool:
    if column.dtype != pl.String:
        return True
    numbers = column.str.contains(f"{_NUMBER}|{_INFINITE}") & ~column.str.contains(_NO_NUMBER)
    return 2 * numbers.sum() > column.count()


def _values(table: Table, column: pl.Series, contents: Contents) -> pl.Series:
    """Return a column as numbers with nulls for gaps. Grafana may write a unit into each cell."""
    heading, known = column.name, has_number(column)
    values = pl.repeat(None, len(column), dtype=pl.Float64, eager=True)
    if column.dtype == pl.String:
        is_infinite = column.str.contains(_INFINITE).fill_null(value=False)
        values.scatter(is_infinite.arg_true(), column.filter(is_infinite).cast(pl.Float64))
        wrong = ~known & ~is_infinite & column.is_not_null()
        contents.skip_rows(
            table, wrong, lambda row: f"{column[row]!r} in {heading!r} is not a number"
        )
    if not known.any():
        return values
    present, cells = table.where(known), column.filter(known)
    units = cells.str.extract(_NUMBER, 2).fill_null("") if cells.dtype == pl.String else None
    numbers = None
    if units is not None and (units != "").any():
        numbers = None if units.str.contains("[A-Z]").any() else present.durations(heading, "value")
        if numbers is None:
            numbers = _in_base_unit(present, cells, units)
        else:
            table.note(f"{heading!r} is in seconds")
    numbers = present.numbers(heading, "value") if numbers is None else numbers
    return values.scatter(known.arg_true(), numbers)


def _in_base_unit(table: Table, cells: pl.Series, units: pl.Series) -> pl.Series:
    """Return cells such as ``900 MiB`` and ``1.1 GiB`` in their unit without a prefix."""
    bases = units.str.replace(_PREFIX, "${2}${4}")
    problem = "has a different unit from the first value. Export the data without formatting."
    table.refuse_value(cells, bases != bases[0], problem)
    table.note(f"{cells.name!r} is in {bases[0] or 'plain numbers'}")
    prefixes = units.str.replace(_PREFIX, "${1}${3}").set(bases == units, "")
    bare = replace(table, frame=cells.str.extract(_NUMBER).to_frame(), headings=[cells.name])
    return bare.numbers(cells.name, "value") * prefixes.replace_strict(_FACTORS, default=1.0)


def _without_repetitions(table: Table, rows: pl.DataFrame, contents: Contents) -> pl.DataFrame:
    """Return the rows with a value; of several for one series and time, the last."""
    present = pl.col("value").is_not_null()
    earlier = rows.select(present & ~pl.struct(pl.exclude("value"), present).is_last_distinct())
    reason = (
        "a later row has the same timestamp; if the rows are calls, specify their duration column "
        "with duration="
    )
    contents.skip_rows(table, earlier.to_series(), lambda _: reason, records=0)
    return rows.filter(present & ~earlier.to_series())


def _series_of(title: str, default: str) -> tuple[str, dict[str, str]]:
    """Return the name and the labels in the title of a series, in a form that rules can use.

    >>> _series_of('up{job="shop"}', ""), _series_of("Requests/s", ""), _series_of("99.9%", "")
    (('up', {'job': 'shop'}), ('Requests_s', {}), ('p99_9', {}))
    """
    labels = {}
    if selector := _SELECTOR.fullmatch(title):
        pairs = re.findall(r'([\w.]+)=(?:"((?:[^"\\]|\\.)*)"|([^,]*))', selector[2])
        labels = {label_name(key): quoted or bare.strip() for key, quoted, bare in pairs}
        title = labels.pop("__name__", selector[1]) or default
    if "/" in title and (shown := without_secrets(title)) != title:
        labels["url"], title = title, shown  # labels lose their secrets, but stay distinct
    title = re.sub(r"^([\d.]+)%$", r"p\1", title.strip())
    name = re.sub(r"[^\w:]+", "_", title).strip("_") or "value"
    return f"_{name}" if name[0].isdecimal() else name, labels
