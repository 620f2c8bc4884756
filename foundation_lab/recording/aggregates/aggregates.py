"""The `Aggregates` class, with event counts and measurement distributions in bounded memory."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.errors import UnknownName
from foundation_lab.output.ownership import AGGREGATES
from foundation_lab.output.reservation import expanded, reserved
from foundation_lab.recording import reprs
from foundation_lab.recording.aggregates import summaries
from foundation_lab.recording.aggregates.followed import condensed
from foundation_lab.recording.aggregates.moments import Moments
from foundation_lab.recording.aggregates.sketch import Sketch
from foundation_lab.recording.aggregates.tally import FLAGS, Batch, BatchTally, Texts
from foundation_lab.recording.manifest.schema import STAMPS
from foundation_lab.recording.storage.parquet_folder import versions
from foundation_lab.recording.storage.row_numbers import codes_of
from foundation_lab.telemetry.event import SUBJECT_FIELDS, catalogue, fields_of
from foundation_lab.telemetry.events.request import Finished
from foundation_lab.telemetry.pattern import StoredName, resolve, stored_names

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from foundation_lab.output.reservation import Output
    from foundation_lab.recording.aggregates.summaries import EventSummary, Measured, ServiceSummary
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.schema import Facts, TableFacts
    from foundation_lab.telemetry.event import Event
    from foundation_lab.telemetry.pattern import EventName


QUANTILES = {"p50": 0.5, "p90": 0.9, "p95": 0.95, "p99": 0.99, "p999": 0.999}
"""The quantiles in `Aggregates.frame`."""


class Aggregates:
    """Summary statistics for a run, kept in bounded memory instead of its individual events.

    You get them from `lab.aggregate` or `Simulation.aggregates`. They are identical whether or not
    the run also keeps its events, and however often you read them during the run.

    Events are grouped by name and by service (the ``service`` column of a recording, or ``None``).
    Each group has:

    - The number of events, and the times of the first and last.
    - For each measurement (a field with a unit), the count, sum, mean, standard deviation, minimum
      and maximum, which are exact up to a single rounding, and quantiles accurate to 0.8%.
    - For each label (a string or boolean field), the number of occurrences of each value.

    They cannot tell which items failed, so sweeps get no latency for model calls, background jobs
    or your own events if any did. Their gates only warn of failed spans and refused messages.

    Args:
        events: The summary of each event, sorted by name.
        facts: Metadata about the run, such as its name and seed.
        versions: Package versions that the run used. Defaults to the installed versions.
        successful: Durations of successful requests, by client.
        times: Sum of the times of the events that start or end work, by name and service.

    Examples:
        >>> from foundation_lab import Simulation
        >>> sim = Simulation(seed=1, keep="aggregates")
        >>> for amount in (1.0, 2.0, 6.0):
        ...     _ = sim.telemetry.emit("shop.order.placed", {"amount": amount}, {"pays": "cash"})
        >>> sim.aggregates.counts
        {'shop.order.placed': 3}
        >>> sim.aggregates.frame().select("field", "sum", "mean", "min", "p50", "max").row(0)
        ('amount', 9.0, 3.0, 1.0, 2.0, 6.0)
        >>> sim.aggregates.labels().row(0)
        ('shop.order.placed', None, 'pays', 'cash', 3)

    Notes:
        Memory use depends on the number of event names and fields, not on the number of events.
        Each event name tracks up to 10,000 services, and each label up to 32 values per group. Any
        more are counted as ``(other)``. Each measurement takes about 1 kB per group, plus 16 bytes
        per histogram bucket, of which there are typically 100 and at most 4,096 (see
        `foundation_lab.recording.aggregates.sketch`). NaN values are ignored, and integers above
        2**53 are rounded.
    """

    def __init__(
        self,
        events: dict[str, EventSummary],
        facts: Facts,
        versions: dict[str, str] | None = None,
        successful: dict[str, Measured] | None = None,
        times: dict[str, dict[str, float]] | None = None,
    ) -> None:
        self.facts = facts
        self._events = events
        self._successful = successful or {}
        self._times = times or {}
        self._versions = versions
        self._digest: str | None = None

    @classmethod
    def of(cls, recording: Events) -> Aggregates:
        """Return the aggregates of a recording."""
        facts = condensed(recording.facts.for_aggregates())
        return cls.counted(recount(recording), facts, recording.versions)

    @classmethod
    def counted(
        cls, tally: BatchTally, facts: Facts, versions: dict[str, str] | None = None
    ) -> Aggregates:
        """Return the current content of a tally; later counts do not change it."""
        return cls(
            summaries.summarise(tally),
            facts,
            versions,
            summaries.successful_of(tally),
            summaries.times_of(tally),
        )

    # -- Frames --------------------------------------------------------------------------------

    def frame(self) -> pl.DataFrame:
        """Return measurement statistics, with one row per event, service and field.

        Returns:
            A dataframe with `event`, `service`, `field`, `unit`, `count` (of values), `nulls`
            (events without a value), and the statistics `sum`, `mean`, `std`, `min`, `p50`, `p90`,
            `p95`, `p99`, `p999` and `max` in the field's unit. `std` is the sample standard
            deviation (n - 1), and is null for fewer than two values. If there are no values, `sum`
            is 0 and the other statistics are null.
        """
        rows = [
            (name, each.service, field, event.units[field], *_numbers(each, measured))
            for name, event in self._events.items()
            for each in event.services
            for field, measured in each.measurements.items()
        ]
        return pl.DataFrame(rows, schema=_FRAME, orient="row")

    def occurrences(self) -> pl.DataFrame:
        """Return event counts, with one row per event and service.

        Returns:
            A dataframe with `event`, `service`, `count`, and `first` and `last` in virtual seconds.
        """
        rows = [
            (name, each.service, each.count, each.first, each.last)
            for name, event in self._events.items()
            for each in event.services
        ]
        return pl.DataFrame(rows, schema=_OCCURRENCES, orient="row")

    def labels(self) -> pl.DataFrame:
        """Return how often each label value occurred, most frequent first.

        Returns:
            A dataframe with `event`, `service`, `field`, `value` and `count`. Booleans appear as
            ``true`` or ``false``, nulls are not counted, and values after the first 32 in a group
            are combined as ``(other)``.
        """
        rows = [
            (name, each.service, field, value, count)
            for name, event in self._events.items()
            for each in event.services
            for field, counts in sorted(each.labels.items())
            for value, count in sorted(counts.items(), key=lambda item: (-item[1], item[0]))
        ]
        return pl.DataFrame(rows, schema=_LABELS, orient="row")

    def quantile(
        self, event: EventName, field: str, q: float, service: str | None = None
    ) -> float | None:
        """Return a quantile of a measurement, accurate to 0.8%.

        Args:
            event: An event class or name.
            field: Name of the measurement.
            q: Quantile, from 0 (minimum) to 1 (maximum). It is interpolated at position (n - 1) q
                of the n sorted values, as in `lab.percentiles`.
            service: Service to include. Defaults to all.

        Returns:
            The quantile in the field's unit, or ``None`` if there are no values.

        Raises:
            UnknownName: If the event, measurement or service does not exist.
            ValueError: If `q` is not between 0 and 1.
        """
        if not 0 <= q <= 1:
            raise ValueError(
                f"q must be between 0 and 1, got {q!r}. For the 99th percentile, pass 0.99."
            )
        return _quantile(*merged(self._measured(event, field, service)), q)

    def latency(self, client: str | None = None) -> dict[str, float | None]:
        """Return latency statistics for the successful requests of one client, or of all clients.

        Returns:
            A dict with `count`, and `mean`, `p50`, `p90`, `p95`, `p99`, `p999` and `max` in
            seconds. The latencies are ``None`` if no request succeeded, or for an old file (format
            1) that does not separate successes from failures.
        """
        return latency_of_merged(*self.successful(client))

    def successful(self, client: str | None = None) -> tuple[Sketch, Moments]:
        """Return the durations behind `latency`, which can be merged with those of other runs."""
        every = (str(each.service) for each in self.groups(Finished.event_name))
        clients = list(every) if client is None else [client]
        known = all(name in self._successful for name in clients)
        return merged([self._successful[name] for name in clients] if known else [])

    def groups(self, event: str) -> list[ServiceSummary]:
        """Return the per-service summaries for a full event name, in order of first appearance."""
        found = self._events.get(event)
        return sorted(found.services, key=lambda each: each.first) if found else []

    # -- Facts ---------------------------------------------------------------------------------

    def __len__(self) -> int:
        return sum(self.counts.values())

    @property
    def counts(self) -> dict[str, int]:
        """The number of events by name, sorted by name."""
        return {name: event.count for name, event in self._events.items()}

    @property
    def versions(self) -> dict[str, str]:
        """The versions of Python and of the packages that the run used."""
        return versions() if self._versions is None else self._versions

    @property
    def digest(self) -> str:
        """A SHA-256 hash of the aggregates. Identical runs have the same digest.

        It differs from the digest of the run's recording, and excludes events with wall-clock data.
        """
        if self._digest is None:
            self._digest = summaries.digest_of(self._events)
        return self._digest

    # -- Files ---------------------------------------------------------------------------------

    def save(self, path: str | Path, *, force: bool = False) -> Path:
        """Save the aggregates to a JSON file. See `Recording.save` for arguments and exceptions."""
        with reserved(path, AGGREGATES, force=force) as output:
            return self.write(output)

    def write(self, output: Output) -> Path:
        """Write the aggregates to a file reserved for them; see `save`."""
        version = summaries.FOLLOWED_FORMAT if self.facts.followed else summaries.FORMAT_VERSION
        content = summaries.Summaries(
            version,
            self.digest,
            self.facts,
            self.versions,
            self._events,
            self._successful,
            summaries.checksum(self._successful),
            self._times,
            summaries.checksum(self._times),
        )
        return summaries.write(content, output)

    @staticmethod
    def load(path: str | Path) -> Aggregates:
        """Load aggregates from a file that was written by `save`.

        Raises:
            InvalidRecording: If the file is missing, truncated, modified or from a newer version.
        """
        content = summaries.read(expanded(path))
        return Aggregates(
            content.events, content.facts, content.versions, content.successful, content.times
        )

    # -- Display -------------------------------------------------------------------------------

    def __repr__(self) -> str:
        return reprs.line("Aggregates", self.facts, self.counts)

    def _repr_html_(self) -> str:
        rows = ((name, (event.count, len(event.services))) for name, event in self._events.items())
        return reprs.page("Aggregates", self.facts, self.counts, ("count", "services"), rows)

    # -- Private -------------------------------------------------------------------------------

    def _units(self, event: str) -> dict[str, str]:
        """Return the unit of each measurement of the events with a full name."""
        return self._events[event].units if event in self._events else {}

    def _measured(self, event: EventName, field: str, service: str | None) -> list[Measured]:
        """Return a measurement of one service, or of each."""
        names = stored_names(event, self._events) or [resolve(event)]
        having = [name for name in names if field in self._units(name)]
        if service is not None:
            having = [
                n for n in having if any(e.service == service for e in self._events[n].services)
            ]
        return [each for name in having or names for each in self._of_table(name, field, service)]

    def _of_table(self, name: str, field: str, service: str | None) -> list[Measured]:
        found = self._events.get(name)
        if found is None:
            cls = catalogue.get(name)
            if cls is None:
                raise UnknownName.among("event", name, [*catalogue, *self._events])
            units = [each.name for each in fields_of(cls) if each.unit is not None]
        else:
            units = list(found.units)
        if field not in units:
            raise UnknownName.among(f"measurement of {name}", field, units)
        services = {} if found is None else {each.service: each for each in found.services}
        if service is None:
            return [each.measurements[field] for each in services.values()]
        if service not in services:
            raise UnknownName.among(f"service of {name}", service, filter(None, services))
        return [services[service].measurements[field]]


_TEXT, _COUNT, _NUMBER = pl.String(), pl.Int64(), pl.Float64()
_GROUP = {"event": _TEXT, "service": _TEXT}
_OCCURRENCES = _GROUP | {"count": _COUNT, "first": _NUMBER, "last": _NUMBER}
_LABELS = _GROUP | {"field": _TEXT, "value": _TEXT, "count": _COUNT}
_FRAME = (
    _GROUP
    | {"field": _TEXT, "unit": _TEXT, "count": _COUNT, "nulls": _COUNT}
    | dict.fromkeys(("sum", "mean", "std", "min", *QUANTILES, "max"), _NUMBER)
)


def _numbers(service: ServiceSummary, measured: Measured) -> tuple[float | None, ...]:
    moments, sketch = measured.moments, measured.sketch
    return (
        moments.count,
        service.count - moments.count,
        moments.sum,
        moments.mean,
        moments.std,
        moments.low if moments.count else None,
        *(_quantile(sketch, moments, q) for q in QUANTILES.values()),
        moments.high if moments.count else None,
    )


def merged(parts: list[Measured]) -> tuple[Sketch, Moments]:
    """Return the values of several measurements as one."""
    moments = Moments()
    for each in parts:
        moments = moments.merged(each.moments)
    return Sketch.merged(each.sketch for each in parts), moments


def latency_of_merged(sketch: Sketch, moments: Moments) -> dict[str, float | None]:
    """Return the statistics of durations, in the form of `Aggregates.latency`."""
    quantiles = {n: _quantile(sketch, moments, q) for n, q in {**QUANTILES, "max": 1}.items()}
    return {"count": moments.count, "mean": moments.mean, **quantiles}


def _quantile(sketch: Sketch, moments: Moments, q: float) -> float | None:
    """Return a quantile, limited to the exact minimum and maximum."""
    if not moments.count:
        return None
    if q in (0, 1):
        return moments.high if q else moments.low
    return min(max(sketch.quantile(q), moments.low), moments.high)


# -- Aggregate a recording -------------------------------------------------------------------------
#
# The results equal those of counting the events during the run.


AT_ONCE: Final = 2**18
"""The number of events counted at once."""


def recount(recording: Events) -> BatchTally:
    """Return the tally of a recording."""
    tally = BatchTally()
    spine = pl.concat(recording.batches(columns=["event", "service"]))
    for name, facts in recording.tables.items():
        frame = recording.frame(StoredName(name))
        services = spine["service"].filter(spine["event"] == name)
        subject = _subject(name, frame) if services.count() else None
        for begin in range(0, frame.height, AT_ONCE):
            rows, their = frame.slice(begin, AT_ONCE), services.slice(begin, AT_ONCE)
            tally.add([_batch(name, facts, rows, their, subject)])
    return tally


def partial_aggregates(
    recording: Events, fields: Mapping[type[Event], Sequence[str]]
) -> Aggregates:
    """Aggregate only some fields of some built-in service events."""
    tally, tables, subject = BatchTally(), recording.tables, "service_id"
    for event, wanted in fields.items():
        if (name := event.event_name) not in tables:
            continue
        frame = recording.frame(event, ["time", subject, *wanted])
        for rows in frame.iter_slices(AT_ONCE):
            tally.add([_batch(name, tables[name], rows, rows[subject], subject)])
    return Aggregates.counted(tally, recording.facts)


def _batch(
    name: str, facts: TableFacts, frame: pl.DataFrame, services: pl.Series, subject: str | None
) -> Batch:
    """Return rows of an event's frame, without fields that are neither numbers nor labels."""
    numbers, labels = {}, {}
    for field in (column for column in frame.columns if column not in STAMPS):
        values = frame[field]
        if field in facts.units:
            if values.dtype.is_numeric() or values.dtype == pl.Boolean:
                numbers[field] = values.cast(pl.Float64).to_numpy()  # nulls become NaN
        elif values.dtype == pl.Boolean:
            labels[field] = Texts(_codes(values), FLAGS)
        elif values.dtype == pl.String and field != subject and field not in facts.json:
            labels[field] = _texts(values)
    times = frame["time"].to_numpy()
    return Batch(name, facts.deterministic, times, _texts(services), numbers, facts.units, labels)


def _subject(name: str, frame: pl.DataFrame) -> str | None:
    """Return the field that fills the column ``service``, if any."""
    cls = catalogue.get(name)
    fields = (
        dict(zip(frame.columns, frame.columns, strict=True))
        if cls is None
        else {each.attribute: each.name for each in fields_of(cls)}
    )
    return next((fields[attribute] for attribute in SUBJECT_FIELDS if attribute in fields), None)


def _texts(values: pl.Series) -> Texts:
    codes, texts = codes_of(values)
    known = [text for text in texts if text is not None]
    return Texts(np.where(codes < len(known), codes, -1), known)


def _codes(values: pl.Series) -> Any:
    return values.cast(pl.Int64).fill_null(-1).to_numpy()
