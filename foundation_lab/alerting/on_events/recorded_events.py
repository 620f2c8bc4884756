"""The events of a recording that rules on events read."""

from __future__ import annotations

from heapq import merge
from typing import TYPE_CHECKING, Any

from foundation_lab.alerting.on_events.observation import (
    Observation,
    hearing,
    known,
    reaches,
    tests_of,
)
from foundation_lab.alerting.on_events.rules import (
    PatternRule,
    ThresholdRule,
    readers_of,
    selections_of,
    texts_of,
)
from foundation_lab.telemetry.event import fields_of, subject_of
from foundation_lab.telemetry.pattern import StoredName, class_of_table
from foundation_lab.telemetry.unmatched import Doubts

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    import polars as pl

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.pattern import EventName


def observations(
    recording: Events, rules: Sequence[ThresholdRule | PatternRule]
) -> Iterator[Observation]:
    """Return the events of a recording that pass the filter of at least one rule, in order.

    Only the fields that the rules use are filled.
    """
    doubts = Doubts(
        (each for rule in rules for each in selections_of(rule)),
        (each for rule in rules for each in readers_of(rule)),
    )
    doubts.texts += (each for rule in rules for each in texts_of(rule) if each.missing)
    for texts in doubts.texts:
        for name in filter(texts.selects, recording.counts):
            table = _table(recording, name, set(texts.missing))
            for field in texts.missing.keys() & table.columns:
                for value in table[field].unique(maintain_order=True):
                    texts.see(field, value)
    in_model = not recording.facts.is_of_application
    doubts.check_recorded(recording, recording.counts, recording.schema, in_model=in_model)
    tests = [(rule, hearing(rule)) for rule in rules]
    wanted = [(name, [rule for rule, hears in tests if hears(name)]) for name in recording.counts]
    tables = [_rows(recording, name, concerned) for name, concerned in wanted if concerned]
    return merge(*tables)


def _rows(
    recording: Events, name: str, rules: Sequence[ThresholdRule | PatternRule]
) -> Iterator[Observation]:
    frame = _table(recording, name, {field for rule in rules for field in _fields(rule)})
    fields = [column for column in frame.columns if column not in ("sequence", "time")]
    rows = _passing(frame, [where for rule in rules for where in _filters(rule, name)])
    for sequence, time, *values in rows.select("sequence", "time", *fields).iter_rows():
        row = dict(zip(fields, map(known, values), strict=True))
        row["event"] = name
        yield Observation(sequence, time, name, row)


def _table(recording: Events, name: str, fields: set[str]) -> pl.DataFrame:
    import polars as pl  # noqa: PLC0415  (slow to import, and a running simulation has no need)

    table = recording.lazy_frame(StoredName(name))
    columns = table.collect_schema().names()
    if "service" in fields and "service" not in columns:
        cls = class_of_table(name)
        subject = None if cls is None else subject_of(cls)
        named = [] if cls is None else [f.name for f in fields_of(cls) if f.attribute == subject]
        service = pl.col(named[0]) if named and named[0] in columns else pl.lit(None, pl.String)
        table, columns = table.with_columns(service=service), [*columns, "service"]
    chosen = [column for column in columns if column in fields]
    return table.select("sequence", "time", *chosen).collect()


def _passing(frame: pl.DataFrame, filters: Iterable[Mapping[str, Any]]) -> pl.DataFrame:
    """Return the rows that pass at least one filter; each distinct value is tested once."""
    import polars as pl  # noqa: PLC0415  (slow to import, and a running simulation has no need)

    passed = pl.repeat(value=False, n=frame.height, eager=True)
    for where in filters:
        both = pl.repeat(value=True, n=frame.height, eager=True)
        for field, test in tests_of(where).items():
            if field in frame.columns and not isinstance(frame.schema[field], pl.List):
                values = frame[field]
                distinct = values.unique()
                good = [test(known(value)) for value in distinct]
                accepted = distinct.filter(pl.Series(good, dtype=pl.Boolean))
                both &= values.is_in(accepted.implode(), nulls_equal=True)
        passed |= both
    return frame.filter(passed)


def _fields(rule: ThresholdRule | PatternRule) -> list[str]:
    # "rule" is needed to leave out the alerts of rules about alerts.
    named = [*rule.where, *rule.by, "rule"]
    if isinstance(rule, ThresholdRule):
        measured = [] if rule.measurement is None else [rule.measurement]
        return [*named, *rule.matching, *measured]
    return [*named, *rule.resolve_where]


def _filters(rule: ThresholdRule | PatternRule, name: str) -> list[Mapping[str, Any]]:
    named: list[tuple[EventName, Mapping[str, Any]]] = [(rule.event, rule.where)]
    if isinstance(rule, PatternRule) and rule.resolve_on is not None:
        named.append((rule.resolve_on, rule.resolve_where))
    return [where for pattern, where in named if reaches(pattern)(name)]
