"""Samples of metrics by name, labels and time."""

from __future__ import annotations

from abc import ABC, abstractmethod
from array import array
from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.errors import UnknownName, warn_without_failing
from foundation_lab.recording.metrics.named_labels import named_labels
from foundation_lab.recording.metrics.sampling import track_of
from foundation_lab.telemetry.metrics.defaults import all_defaults, base_name, find_default
from foundation_lab.telemetry.metrics.metric import label_name
from foundation_lab.telemetry.metrics.series import Latest, Series
from foundation_lab.telemetry.pattern import stored_names
from foundation_lab.telemetry.shared_names import EventReader, filtered_fields
from foundation_lab.telemetry.unmatched import Selection, why_absent, why_unmatched
from foundation_lab.units.instants import tick_number, window_number

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping, Sequence

    from foundation_lab.recording.metrics.grouping import Ints, Labels
    from foundation_lab.recording.metrics.sampling import Block, Exposed, MetricTrack
    from foundation_lab.telemetry.event import Field
    from foundation_lab.telemetry.metrics.metric import Metric
    from foundation_lab.telemetry.promql.expression import Expression
    from foundation_lab.telemetry.unmatched import FieldsOf

_NONE = np.empty(0)


class _Known(NamedTuple):
    """Where `Samples.latest` finds the series of a name, and their labels."""

    track: MetricTrack[Any]
    size: int
    exposed: Exposed
    rows: Ints
    labels: tuple[dict[str, str], ...]


class Samples(ABC):
    """Samples of metrics at the multiples of an interval.

    Default metrics are calculated when they are first read.

    Args:
        every: The interval in seconds.
        keep: The number of samples to keep of each series, from 2; ``None`` keeps all.
        in_model: Whether the events are a simulation's rather than an application's.

    Attributes:
        last: The tick of the last samples; ``None`` before the first ones.
    """

    def __init__(self, every: float, keep: int | None = None, *, in_model: bool = True) -> None:
        if not 0 < every < float("inf"):
            raise ValueError(f"every must be a positive, finite number of seconds, got {every!r}")
        if keep is not None and keep < 2:
            message = f"At least 2 samples per series must be kept to compute a rate, got {keep}"
            raise ValueError(message)
        self.every = float(every)
        self.last: int | None = None
        self.tracks: dict[tuple[type[Metric], str], MetricTrack[Any]] = {}
        self._keep = keep
        self._in_model = in_model
        self._known: dict[str, _Known] = {}
        self._defaults: set[MetricTrack[Any]] = set()
        self._reported: set[str] = set()

    def declare(self, metric: Metric) -> MetricTrack[Any]:
        """Add a metric, unless it is known.

        Raises:
            ValueError: Another metric has one of its names.
        """
        whole = replace(metric, selected={})
        known = self.tracks.get((type(metric), metric.name))
        if known is not None and known.metric == whole:
            return known
        for track in self.tracks.values():
            if track.exposed.keys() & set(whole.names):
                raise ValueError(
                    f"Metric {metric.name!r} is declared twice, as {track.metric!r} and as "
                    f"{whole!r}. Rename one of them."
                )
        track = track_of(whole, self.every, self._keep)
        self._add(track)
        self.tracks[type(metric), metric.name] = track
        return track

    def frame(
        self, metric: Metric | str, start: float | None = None, end: float | None = None
    ) -> pl.DataFrame:
        """Return the samples of a metric.

        Args:
            metric: The metric, or the name of a declared or default one.
            start: The time of the first sample in seconds; by default the first that is kept.
            end: The time of the last sample, included.

        Returns:
            time (s), one column for each label, and value, in order of time and labels. A histogram
            also has ``le``, the upper bound, and its values are cumulative counts. A summary has
            ``quantile``.

        Raises:
            UnknownName: There is no metric of this name; the message lists the nearest.
        """
        metric, track = self._read_metric(metric)
        exposed = next(iter(track.exposed.values()))
        rows = sorted(_rows(track, exposed, metric.selected), key=lambda row: _order(row[1]))
        begin, block = _between(track, exposed, *self._ticks(start, end))
        cells = block[[row for row, _, _ in rows]].T
        ticks, places = np.nonzero(~np.isnan(cells))
        columns = {"time": pl.Series((begin + ticks) * self.every, dtype=pl.Float64)}
        for number, label in enumerate(metric.labels):
            texts = pl.Series([labels[number] for _, labels, _ in rows], dtype=pl.String)
            columns[label] = texts.gather(pl.Series(places, dtype=pl.UInt32))
        if exposed.label is not None:
            texts = pl.Series([part for _, _, part in rows], dtype=pl.String)
            columns[exposed.label] = texts.gather(pl.Series(places, dtype=pl.UInt32))
        return pl.DataFrame({**columns, "value": pl.Series(cells[ticks, places], dtype=pl.Float64)})

    def select(self, name: str, start: float, end: float) -> list[Series]:
        """Return the series that rules find under a name, with samples in ``[start, end]``.

        An unknown name matches no series, as in Prometheus. Missing labels are omitted.
        """
        track = self._track(name)
        if track is None:
            return []
        self._update()
        if track not in self._defaults:
            self._warn(track)
        exposed = track.exposed[name]
        begin, block = _between(track, exposed, *self._ticks(start, end))
        times = _floats(np.arange(begin, begin + block.shape[1]) * self.every)
        found = []
        for row, labels, part in _rows(track, exposed, {}):
            values = block[row]
            missing = int(np.isnan(values).sum())  # a series has samples from its beginning on
            if missing < len(values):
                texts = _texts(track, exposed, labels, part)
                found.append(Series(name, texts, times[missing:], _floats(values[missing:])))
        return found

    def latest(self, name: str) -> Latest | None:
        """Return the newest sample of each series that rules find under a name.

        A running simulation needs these samples at each tick (sampling time), and this method is
        faster than `select`. Returns ``None`` if a series began after the last tick, or if there
        has been no tick.
        """
        if self.last is None:
            return None
        self._update()
        time = self.last * self.every
        known = self._known.get(name)
        if known is None or len(known.track.series) != known.size:
            track = self._track(name) if known is None else known.track
            if track is None or not track.series:
                return Latest(time, (), _NONE)
            exposed = track.exposed[name]
            found = list(_rows(track, exposed, {}))
            rows = np.array([row for row, _, _ in found])
            labels = tuple(_texts(track, exposed, own, part) for _, own, part in found)
            known = self._known[name] = _Known(track, len(track.series), exposed, rows, labels)
        _, block = _between(known.track, known.exposed, self.last, self.last + 1)
        values = block[known.rows, 0]
        if np.isnan(values).any():
            return None
        return Latest(time, known.labels, values)

    @property
    def names(self) -> list[str]:
        """The names under which rules can find series: of declared and of default metrics."""
        metrics = [*all_defaults(self._others()), *(each.metric for each in self.tracks.values())]
        return sorted({name for metric in metrics for name in metric.names})

    def unknown(self, name: str) -> str | None:
        """Return a hint if rules cannot find series under a name, because no event has them."""
        if self._track(name) is not None:
            return None
        return str(UnknownName.among("metric", name, self.names))

    def warn_about(self, expression: Expression) -> None:
        """Warn if the default metrics in an expression leave out custom events or their fields."""
        others = self._others()
        for name, labels in named_labels(expression).items() if others else ():
            track = self._track(name)
            if track is None:
                continue
            self._warn_if_shared(track)
            if track not in self._defaults:
                continue
            event = track.metric.event
            tables = stored_names(event, others)
            fields = {label_name(field.name) for table in tables for field in others[table]}
            for label in sorted(
                (labels & fields) - {*track.metric.labels, track.exposed[name].label}
            ):
                self._report(
                    f"{name} has no label {label!r}, so PromQL treats it as empty. Numbers, "
                    f"objects and item ids are not labels. Emit a string, as in {label}=str(...), "
                    "or use a ThresholdRule with where= or by=."
                )
            for other in others:
                if other not in tables and base_name(other) == base_name(event):
                    self._report(
                        f"{name} reads {event!r} events and ignores {other!r} events, which have "
                        "the same name in PromQL. Rename one of them."
                    )

    # -- Private -------------------------------------------------------------------------------

    @abstractmethod
    def _add(self, track: MetricTrack[Any]) -> None:
        """Feed a new track with the events so far."""

    def _update(self) -> None:  # noqa: B027  (recorded samples do not change)
        """Process new events before samples are read."""

    @abstractmethod
    def _others(self) -> Mapping[str, Sequence[Field]]:
        """Return the fields of the events without a class, by event name."""

    @abstractmethod
    def _tables(self) -> tuple[Collection[str], FieldsOf]:
        """Return the names of the stored tables, and a function that gives the fields of each."""

    @abstractmethod
    def _run(self) -> object:
        """Return the recording, or the recorder of a run in progress."""

    def _read_metric(self, given: Metric | str) -> tuple[Metric, MetricTrack[Any]]:
        """Return a metric and its updated track, and warn if it has missed events."""
        metric = self._named(given) if isinstance(given, str) else given
        is_default = isinstance(given, str) and (type(metric), metric.name) not in self.tracks
        track = self.declare(metric)
        if is_default:
            self._defaults.add(track)
        self._update()
        self._warn(track)
        return metric, track

    def _warn(self, track: MetricTrack[Any], *, is_final: bool = False) -> None:
        """Warn once about each reason why a metric has missed events.

        Unless the run has ended (`is_final`), an event that is absent may still occur.
        """
        metric = track.metric
        selection = self._selection(track)
        stored, fields_of = self._tables()
        self._warn_if_shared(track)
        mismatch = why_unmatched(selection, stored, fields_of, in_model=self._in_model and is_final)
        if mismatch is None and is_final:
            mismatch = why_absent(metric.event, stored) or self._why_valueless(track)
        for reason in filter(None, (mismatch, *sorted(track.problems))):
            self._report(f"{selection.reader} {reason}")
        for mistake in track.wanted.mistakes(stored) if is_final else ():
            self._report(mistake)

    def _warn_if_shared(self, track: MetricTrack[Any]) -> None:
        metric = track.metric
        fields = (*filtered_fields(metric.where), *filter(None, [metric.value]))
        reader = EventReader(self._selection(track).reader, metric.event, fields)
        reader.check(self._run(), *self._tables(), in_model=self._in_model)

    def _why_valueless(self, track: MetricTrack[Any]) -> str | None:
        metric = track.metric
        is_unexplained = track.has_events and not track.has_values and not track.problems
        if is_unexplained and stored_names(metric.event, self._others()):
            return f"has no values, because {metric.value!r} was always None or NaN. Emit a number."
        return None

    def _selection(self, track: MetricTrack[Any]) -> Selection:
        metric = track.metric
        # A default metric has the labels of the built-in event, which a namesake need not have.
        labels = () if track in self._defaults else sorted(metric.fields)
        fields = (*labels, *filter(None, [metric.value]))
        reader = f"{type(metric).__name__} {metric.name!r}"
        return Selection(reader, metric.event, fields, is_pattern=False)

    def _report(self, message: str) -> None:
        if message not in self._reported:
            self._reported.add(message)
            warn_without_failing(message)

    def _track(self, name: str) -> MetricTrack[Any] | None:
        """Return the track with the series that rules find under a name; ``None`` if unknown."""
        track = next((each for each in self.tracks.values() if name in each.exposed), None)
        if track is None:
            metric = find_default(name, self._others(), self._tables()[0])
            if metric is not None:
                track = self.declare(metric)
                self._defaults.add(track)
        return track

    def _ticks(self, start: float | None, end: float | None) -> tuple[int, int]:
        """Return the first tick of a period, and the tick after the last one."""
        last = -1 if self.last is None else self.last
        return (
            -(2**62) if start is None else tick_number(start, self.every),
            1 + (last if end is None else min(last, window_number(end, self.every))),
        )

    def _named(self, name: str) -> Metric:
        """Return a declared metric or a default one; of two defaults, the histogram."""
        others = self._others()
        known = list(all_defaults(others, name, self._tables()[0]))
        found = [metric for metric in known if metric.name == name]
        declared: list[Metric] = [track.metric for track in self.tracks.values()]
        for metric in (*(each for each in declared if each not in found), *found):
            if metric.name == name:
                return metric
        names = {metric.name for metric in (*declared, *known)}
        raise UnknownName.among("metric", name, names or [m.name for m in all_defaults(others)])


def _between(track: MetricTrack[Any], exposed: Exposed, begin: int, end: int) -> tuple[int, Block]:
    """Return `Levels.between`, with rows of NaN for the series that began after the last tick."""
    first, block = exposed.levels.between(begin, end)
    if (missing := len(track.series) * exposed.rows - len(block)) > 0:
        block = np.vstack([block, np.full((missing, block.shape[1]), np.nan)])
    return first, block


def _rows(
    track: MetricTrack[Any], exposed: Exposed, selected: Mapping[str, str]
) -> Iterator[tuple[int, Labels, str]]:
    """Yield the row, the labels and the part of each series that has the selected labels."""
    names = track.metric.labels
    for labels, number in track.series.items():
        if all(labels[names.index(name)] == (value or None) for name, value in selected.items()):
            for place, part in enumerate(exposed.parts):
                yield exposed.row(number) + place, labels, part


def _texts(track: MetricTrack[Any], exposed: Exposed, labels: Labels, part: str) -> dict[str, str]:
    """Return the labels of a series by name; missing ones are left out."""
    named = zip(track.metric.labels, labels, strict=True)
    texts = {label: text for label, text in named if text is not None}
    return texts if exposed.label is None else {**texts, exposed.label: part}


def _order(labels: Labels) -> tuple[str, ...]:
    return tuple(text or "" for text in labels)


def _floats(values: Any) -> array[float]:
    return array("d", values.tobytes())
