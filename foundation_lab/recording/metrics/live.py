"""Samples of metrics, collected while a simulation runs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from foundation_lab.recording.metrics.new_rows import NewRows, source_of
from foundation_lab.recording.metrics.recorded import feed, first_tick, own_field
from foundation_lab.recording.metrics.rows import Wanted
from foundation_lab.recording.metrics.samples import Samples
from foundation_lab.recording.metrics.sampling import GaugeTrack
from foundation_lab.telemetry.metrics.defaults import find_default
from foundation_lab.telemetry.metrics.metric import Counter, Gauge
from foundation_lab.units.instants import tick_number

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.metrics.sampling import MetricTrack
    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.telemetry.event import Field
    from foundation_lab.telemetry.metrics.metric import Metric
    from foundation_lab.telemetry.promql.expression import Expression
    from foundation_lab.telemetry.unmatched import FieldsOf


class LiveSamples(Samples):
    """Reads the rows that a recorder gained since the last tick; see `Samples`.

    `history` returns a recording of the events so far, and is ``None`` if the recorder keeps none.
    With it, a metric that is declared during the run includes the earlier events. Unless
    `may_raise` is set, a counter that is given a negative value only warns.

    Attributes:
        expressions: The expressions of watched rules, which `warn_of_problems` checks.
    """

    def __init__(
        self,
        recorder: Recorder,
        history: Callable[[], Events] | None,
        every: float,
        keep: int | None,
        *,
        may_raise: bool = True,
    ) -> None:
        super().__init__(every, keep, in_model=may_raise)
        self.expressions: list[Expression] = []
        self._recorder = recorder
        self._history = history
        self._may_raise = may_raise
        self._has_ended = False
        self._shape = (0, 0)
        self._rows = NewRows(recorder)
        self._read = recorder.rows
        self._first = first_tick(history(), every) if history and recorder.rows else None

    def advance(self, tick: int) -> None:
        """Calculate the samples up to a tick, at the end of its instant."""
        self._feed()
        self._relabel_defaults()
        if self._first is None:
            if self._rows.first_time is None:
                return
            self._first = tick_number(self._rows.first_time, self.every)
            for track in self.tracks.values():
                track.tick = self._first
        if tick >= self._first:
            for track in self.tracks.values():
                track.advance(tick)
            self.last = tick

    def warn_of_problems(self) -> None:
        """Warn about the metrics that have missed events."""
        if not self._may_raise:  # an application may end before its first sample
            self._has_ended = True
            self._update()
            self._feed()
        for track in self.tracks.values():
            if track not in self._defaults and not isinstance(track, ProbeTrack):
                self._warn(track, is_final=True)
        for expression in self.expressions:
            self.warn_about(expression)

    def probe(self, name: str, read: Callable[[], float]) -> None:
        """Sample a figure that no event reports, such as memory, under a name."""
        track = ProbeTrack(Gauge(name, "runtime.figure", value="value"), self.every, self._keep)
        track.read = read
        self.tracks[Gauge, name] = track

    def _read_metric(self, given: Metric | str) -> tuple[Metric, MetricTrack[Any]]:
        metric, track = super()._read_metric(given)
        if self._has_ended and self.last is None:
            self._report(
                f"{type(metric).__name__} {metric.name!r} has no samples, because the application "
                f"ended too soon. Set every= to less than {self.every:g} s in observe()."
            )
        return metric, track

    def _feed(self) -> None:
        self._read = self._recorder.rows
        rows = self._rows.take()
        for track in self.tracks.values():
            for each in rows.get(source_of(track.metric.event), ()):
                track.feed(each)

    def _update(self) -> None:
        """Add the events that followed at the instant of the last tick."""
        if self.last is not None and self._recorder.rows > self._read:
            self._feed()
            for track in self.tracks.values():
                track.advance(self.last)

    def _relabel_defaults(self) -> None:
        """Recompute the default metrics whose custom events have appeared or gained a label.

        A rule on ``cache_hit_total{region="eu"}`` declares its metric before any event has shown
        that there is a `region`.
        """
        if self._history is None or not self._defaults:
            return
        tables = self._recorder.tables.values()
        columns = sum(1 + len(table.columns) for table in tables if table.cls is None)
        stored = self._tables()[0] if columns else ()
        if (columns, len(stored)) == self._shape:
            return
        self._shape, others = (columns, len(stored)), self._others()
        for key, track in list(self.tracks.items()):
            name = track.metric.names[0]
            if track in self._defaults and find_default(name, others, stored) != track.metric:
                del self.tracks[key]
                self._defaults.remove(track)
                self._known.clear()
                self._track(name)

    def _run(self) -> object:
        return self._recorder

    def _tables(self) -> tuple[Collection[str], FieldsOf]:
        return self._recorder.emitted_fields()

    def _add(self, track: MetricTrack[Any]) -> None:
        track.skips_negatives = isinstance(track.metric, Counter) and not self._may_raise
        self._feed()  # the other metrics: from here on, all events so far have been read
        if self._history is not None and self._recorder.rows:
            feed(track, self._history())
        if self._first is not None:
            track.tick = self._first
            if self.last is not None:
                track.advance(self.last)
        metric = track.metric
        wanted = self._rows.wanted.setdefault(source_of(metric.event), Wanted(set(), set()))
        wanted.texts.update(metric.fields)
        if metric.value is not None:
            wanted.numbers.add(metric.value)

    def _others(self) -> dict[str, Sequence[Field]]:
        return {
            table.name: [
                own_field(name, _TYPES.get(column.kind, tuple), table.units.get(name))
                for name, column in table.columns.items()
            ]
            for table in self._recorder.tables.values()
            if table.cls is None
        }


class ProbeTrack(GaugeTrack):
    """A figure that is read at each tick."""

    read: Callable[[], float]

    def advance(self, last: int) -> None:
        """Read the figure at a tick."""
        if last < self.tick:
            return
        self.tick, self.series = last + 1, {(): 0}
        (exposed,) = self.exposed.values()
        exposed.levels.put(last, np.array([[float(self.read())]]))


_TYPES = {"str": str, "bool": bool, "int": int, "uint": int, "float": float}
