"""Measures: how the fields of a service's summary are computed from its events.

```python
class Retry(ServiceSummary, frozen=True):
    calls: int = of(r.AttemptStart, (pl.col("attempt") == 1).sum())
    attempts: int = count(r.AttemptStart)
    attempts_per_call: float | None = ratio("attempts", "calls")
```

Only the columns that measures name are read, and only of events that occurred.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, TypeVar, cast

import msgspec
import polars as pl

from foundation_lab.analytics.results.description import Description
from foundation_lab.analytics.streams.latency import Latency, latencies
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.counts_over_time import EmitterCounts
from foundation_lab.telemetry.event import subject_of

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event


T = TypeVar("T", bound="ServiceSummary")

Others = dict[str, dict[str, Any]]
"""Fields that `ServiceSummary.others` computes, by name of the service."""

FAMILIES: Final = {
    "adaptive_limiter": "adaptive_limit",
    "client_rate_limiter": "client_rate",
    "connection_manager": "connection",
    "health_monitor": "health",
    "load_shedder": "load_shed",
    "replica_set": "replica",
    "resource_manager": "resource",
}
"""The event families of those kinds of service whose family has another name."""


class ServiceSummary(msgspec.Struct, frozen=True):
    """The summary of one service: what it contains, and how reports show it."""

    table: ClassVar[str]
    """The name of its table in `Recording.frame`, and of its field in `reporting.Summary`."""
    about: ClassVar[Description]
    by: ClassVar[str | None] = None
    """The field of events that names the entry; by default the one that names the service."""

    name: str
    """The name of the service."""

    @classmethod
    def others(cls, recording: Events, names: list[str]) -> Others:  # noqa: ARG003
        """Return the fields declared with `other`, by name of the service.

        `names` are the services that emitted events of their family. Further ones may be added.
        """
        return {}


@once_per_run
def tally_of(recording: Events) -> EmitterCounts:
    """Return the number of events by service."""
    return EmitterCounts(recording)


def summaries(recording: Events, cls: type[T]) -> tuple[T, ...]:
    """Return the summary of each service of a kind, in order of the first event."""
    return cast("tuple[T, ...]", _summaries(recording, cls))


@cache  # msgspec evaluates all annotations each time
def _measures_of(cls: type[ServiceSummary]) -> dict[str, _Measure]:
    factories = {field.name: field.default_factory for field in msgspec.structs.fields(cls)}
    return {name: each for name, each in factories.items() if isinstance(each, _Measure)}


@once_per_run
def _summaries(recording: Events, cls: type[ServiceSummary]) -> tuple[ServiceSummary, ...]:
    kind, tally = cls.about.kind, tally_of(recording)
    measures = _measures_of(cls)
    rows = _Rows(recording, tally, tuple(measures.values()), cls.by)
    rows.names += tally.subjects(FAMILIES.get(kind, kind)) if cls.by is None else rows.named()
    rows.others = cls.others(recording, rows.names)
    rows.names = list(dict.fromkeys((*rows.others, *rows.names)))
    if not rows.names:
        return ()
    for field, measure in measures.items():
        found = measure.compute(rows, field)
        rows.fields[field] = [found.get(name, measure.default) for name in rows.names]
    return tuple(
        cls(name, *values) for name, *values in zip(rows.names, *rows.fields.values(), strict=True)
    )


# -- Measures --------------------------------------------------------------------------------------


def count(*events: type[Event]) -> Any:
    """Return a measure: the number of events."""
    return _measure(
        lambda rows, _: {name: rows.tally.count(name, *events) for name in rows.names}, 0
    )


def of(event: type[Event], value: pl.Expr, default: Any = 0) -> Any:
    """Return a measure: an aggregate of the events of one class, `default` if there are none."""
    return _measure(
        lambda rows, _: rows.grouped(event, value), default, {event: value.meta.root_names()}
    )


def latency(event: type[Event], column: str = "duration") -> Any:
    """Return a measure: the statistics of a duration."""

    def compute(rows: _Rows, _: str) -> dict[str, Latency]:
        frame = rows.frame(event)
        return {} if frame is None else latencies(frame, rows.subject(event), column)

    return _measure(compute, Latency(), {event: [column]})


def counts(column: str, *events: type[Event]) -> Any:
    """Return a measure: the number of events by value of a column, in order of appearance."""

    def compute(rows: _Rows, _: str) -> dict[str, dict[str, int]]:
        found: dict[str, dict[str, int]] = {}
        frames = [frame for event in events if (frame := rows.frame(event)) is not None]
        if frames:
            names = rows.subject(events[0])
            together = pl.concat(frame.select("sequence", names, column) for frame in frames)
            groups = together.sort("sequence").group_by(names, column, maintain_order=True)
            for name, value, number in groups.len().iter_rows():
                found.setdefault(name, {})[value] = number
        return found

    return _measure(compute, {}, {event: ["sequence", column] for event in events})


def shares(column: str, event: type[Event]) -> Any:
    """Return a measure: the fraction of events by value of a column, in order of appearance."""
    counted: _Measure = counts(column, event).default_factory

    def compute(rows: _Rows, field: str) -> dict[str, dict[str, float]]:
        by_name = counted.compute(rows, field)
        totals = {name: sum(found.values()) for name, found in by_name.items()}
        return {
            name: {value: number / totals[name] for value, number in found.items()}
            for name, found in by_name.items()
        }

    return _measure(compute, {}, counted.columns)


def derived(function: Callable[..., Any], *fields: str) -> Any:
    """Return a measure: a function of fields declared before."""

    def compute(rows: _Rows, _: str) -> dict[str, Any]:
        values = zip(*(rows.fields[field] for field in fields), strict=True)
        return {name: function(*own) for name, own in zip(rows.names, values, strict=True)}

    return _measure(compute, None)


def ratio(part: str, *whole: str) -> Any:
    """Return a measure: a field divided by the sum of others; ``None`` if that is 0 or unknown."""

    def divided(value: float | None, *total: float | None) -> float | None:
        divisor = sum(each or 0 for each in total)
        return value / divisor if value is not None and divisor else None

    return derived(divided, part, *whole)


def other(default: Any) -> Any:
    """Return a measure: a field that `ServiceSummary.others` computes."""
    return _measure(
        lambda rows, field: {
            name: fields[field] for name, fields in rows.others.items() if field in fields
        },
        default,
    )


class _Measure(NamedTuple):
    """The declaration of a field.

    Attributes:
        compute: Returns the values by name of the service, given the rows and the field's name.
        default: The value of other services.
        columns: The columns to read of each event.
    """

    compute: Callable[[_Rows, str], Mapping[str, Any]]
    default: Any
    columns: Mapping[type[Event], list[str]]

    def __call__(self) -> Any:
        """Refuse to create a summary without this field."""
        raise TypeError("A summary field is missing. All fields are required.")


def _measure(
    compute: Callable[[_Rows, str], Mapping[str, Any]],
    default: Any,
    columns: Mapping[type[Event], list[str]] | None = None,
) -> Any:
    measure: Any = _Measure(compute, default, columns or {})
    return msgspec.field(default_factory=measure)


class _Rows:
    """What measures are computed from.

    Attributes:
        recording: The recording.
        tally: Its number of events by service.
        names: The services.
        others: The result of `ServiceSummary.others`.
        fields: The values of the fields so far, in the order of `names`.
    """

    def __init__(
        self,
        recording: Events,
        tally: EmitterCounts,
        measures: tuple[_Measure, ...],
        by: str | None,
    ) -> None:
        self.recording = recording
        self.tally = tally
        self.names: list[str] = []
        self.others: Others = {}
        self.fields: dict[str, list[Any]] = {}
        self._by = by
        self._measures = measures
        self._frames: dict[type[Event], pl.DataFrame] = {}

    def subject(self, event: type[Event]) -> str:
        """Return the column that names the service."""
        return self._by or subject_of(event) or "service"

    def frame(self, event: type[Event]) -> pl.DataFrame | None:
        """Return the columns that measures read of an event; ``None`` if it did not occur."""
        if event.event_name not in self.recording.counts:
            return None
        if event not in self._frames:
            read = (each for measure in self._measures for each in measure.columns.get(event, ()))
            columns = list(dict.fromkeys((self.subject(event), *read)))
            self._frames[event] = self.recording.frame(event, columns)
        return self._frames[event]

    def grouped(self, event: type[Event], value: pl.Expr) -> dict[str, Any]:
        """Return an aggregate of an event by service."""
        frame = self.frame(event)
        if frame is None:
            return {}
        groups = frame.group_by(self.subject(event), maintain_order=True)
        return dict(groups.agg(value.alias("value")).iter_rows())

    def named(self) -> list[str]:
        """Return the names in the field `by`, in order of the first event."""
        first: dict[str, int] = {}
        for event in dict.fromkeys(each for measure in self._measures for each in measure.columns):
            for name, sequence in self.grouped(event, pl.col("sequence").min()).items():
                first[name] = min(sequence, first.get(name, sequence))
        return sorted(first, key=first.__getitem__)
