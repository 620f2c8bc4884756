"""The value of a counter or gauge after each event, for `wait_for_metric_threshold`.

`recording.metrics` computes the same values, but only at regular ticks, and with NumPy and polars,
which the light installation lacks. The tests compare the two.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Self

from foundation_lab.errors import EventsNotKept, warn_without_failing
from foundation_lab.recording.storage.columns import canonical_json
from foundation_lab.recording.storage.numbers import number_in
from foundation_lab.telemetry.application import EMITTING
from foundation_lab.telemetry.metrics.metric import (
    Counter,
    Gauge,
    Histogram,
    Metric,
    decoded,
    label_value,
    recorded_forms,
)
from foundation_lab.telemetry.pattern import OwnName, stored_names
from foundation_lab.telemetry.unmatched import Selection, why_unmatched
from foundation_lab.testing.expecting.listener import free_id
from foundation_lab.testing.past_events import past_records
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record


def observed_metrics(sim: Simulation) -> dict[str, Metric]:
    """Return the observed metrics of events by name, with the count and sum of each histogram."""
    samples = sim.run_observers._samples
    if samples is None:
        return {}
    from foundation_lab.recording.metrics.live import ProbeTrack  # noqa: PLC0415  (numpy is heavy)

    tracks = samples.tracks.values()
    metrics = [track.metric for track in tracks if not isinstance(track, ProbeTrack)]
    totals = [
        kind(f"{each.name}{suffix}", each.event, value=each.value, by=each.by, where=each.where)
        for each in metrics
        if isinstance(each, Histogram)
        for kind, suffix in ((HistogramCount, "_count"), (HistogramSum, "_sum"))
    ]
    return {metric.name: metric for metric in (*metrics, *totals)}


class HistogramCount(Metric):
    """The number of events that have a value."""


class HistogramSum(Metric):
    """The sum of the values, which may be negative, unlike those of a counter."""


class MetricWatch:
    """Follows a metric through the past events and, while the block lasts, new ones.

    Raises:
        TypeError: The metric is a distribution, or has a condition that cannot be applied.
    """

    def __init__(
        self, sim: Simulation, metric: Metric, is_reached: Callable[[float], bool]
    ) -> None:
        _require_single_value(metric)
        self._sim = sim
        self._metric = metric
        self._is_reached = is_reached
        self._conditions = _conditions(metric)
        # As in the samples, only a total without labels has a value before its first event.
        starts_at_zero = not metric.by and not isinstance(metric, Gauge)
        self._series: dict[tuple[str | None, ...], float] = {(): 0.0} if starts_at_zero else {}
        self._crossing: float | None = None
        self._negative: float | None = None
        self._ignored = 0
        self._handler = ""

    def __enter__(self) -> Self:
        telemetry = self._sim.telemetry
        self._handler = free_id(telemetry, "wait")
        with EMITTING:
            for record in self._past():
                self._add(record)
            self._crossing = None  # a peak before the wait is not the present state
            telemetry.attach(
                self._handler,
                OwnName(self._metric.event),
                self._add,
                where=lambda record: self._reads(record.name),
                order=-sys.maxsize,  # before handlers that emit, so that events arrive in order
            )
        return self

    def __exit__(self, *_error: object) -> None:
        if any(one.id == self._handler for one in self._sim.telemetry.handlers()):
            self._sim.telemetry.detach(self._handler)

    def reached(self) -> tuple[float] | None:
        """Return the value that reached the threshold, in a tuple because 0 would be false."""
        value = self._value()
        if value is not None and self._is_reached(value):
            return (value,)
        return None if self._crossing is None else (self._crossing,)

    def result(self, found: tuple[float]) -> float:
        """Return the value from `reached`, and warn if the metric's event or field is misspelt."""
        for mistake in self._mistakes():
            warn_without_failing(mistake)
        return found[0]

    def seen(self) -> list[str]:
        """Return the current value, and why events were missed, for a failure message."""
        value = self._value()
        lines = ["it has no value yet" if value is None else f"the current value is {value:g}"]
        if self._ignored:
            lines.append(f"events with other labels or without a numeric value: {self._ignored}")
        return lines + self._mistakes()

    def _reads(self, name: str) -> bool:
        return bool(stored_names(self._metric.event, [name]))

    def _past(self) -> list[Record]:
        if self._sim.keep == "events":
            return past_records(self._sim, self._reads)
        emitted, _ = self._sim.recorder.emitted_fields()
        if any(map(self._reads, emitted)):
            raise EventsNotKept(
                f"Metric {self._metric.name!r} needs earlier events, but the simulation keeps "
                "aggregates only. Create it with keep='events'."
            )
        return []

    def _add(self, record: Record) -> None:
        """Apply an event. Errors are left to `_value`, since a handler's would be recorded."""
        metric, fields = self._metric, record.fields
        amount = 1.0 if metric.value is None else _number(fields.get(metric.value))
        matches = all(_label(fields.get(field)) in allowed for field, allowed in self._conditions)
        if amount is None or not matches:
            self._ignored += 1
            return
        if amount < 0 and isinstance(metric, Counter):
            self._negative = amount
        labels = tuple(_label(fields.get(field)) for field in metric.by)
        before = self._series.get(labels, 0.0)
        if isinstance(metric, Gauge):
            after = amount
        else:
            after = before + (1 if isinstance(metric, HistogramCount) else amount)
        self._series[labels] = after
        # One step can emit several events, so a peak may be over before the wait next looks.
        if self._is_reached(after) and not self._is_reached(before):
            self._crossing = after

    def _value(self) -> float | None:
        metric, series = self._metric, self._series.copy()  # another thread may be emitting
        if self._negative is not None:
            raise ValueError(
                f"Counter {metric.name!r} received {self._negative:g}, but a counter cannot "
                "decrease. Use a Gauge instead."
            )
        if len(series) > 1:
            first = zip(metric.labels, next(iter(series)), strict=True)
            example = ", ".join(f"{label}={text or ''!r}" for label, text in first)
            raise ValueError(
                f"{metric} has {len(series)} series, so its value is ambiguous. Select one by "
                f"calling a Counter or Gauge, as in metric({example}), or declare it without by=."
            )
        return next(iter(series.values()), None)

    def _mistakes(self) -> list[str]:
        metric = self._metric
        fields = (*sorted(metric.fields), *filter(None, [metric.value]))
        selection = Selection(f"Metric {metric.name!r}", metric.event, fields, is_pattern=False)
        with EMITTING:
            emitted = self._sim.recorder.emitted_fields()
            reason = why_unmatched(selection, *emitted, in_model=bool(self._sim.components))
        return [] if reason is None else [f"{selection.reader} {reason}"]


def _require_single_value(metric: Metric) -> None:
    if isinstance(metric, Counter | Gauge | HistogramCount | HistogramSum):
        return
    totals = f", or observe it and pass '{metric.name}_count' or '{metric.name}_sum'"
    raise TypeError(
        f"{type(metric).__name__} {metric.name!r} is a distribution, not a single value. Use a "
        f"Gauge for the latest {metric.value!r}{totals if isinstance(metric, Histogram) else ''}."
    )


def _conditions(metric: Metric) -> list[tuple[str, set[str | None]]]:
    """Return fields with their allowed labels, from the selected series and from ``where=``."""
    field_of = dict(zip(metric.labels, metric.by, strict=True))
    conditions = [(field_of[label], {text or None}) for label, text in metric.selected.items()]
    for field, wanted in metric.where.items():
        if isinstance(wanted, Mapping) or callable(wanted):
            raise TypeError(
                f"Metric {metric.name!r} cannot apply the condition {wanted!r} on {field!r}. In "
                "where=, pass a value, a list or a range."
            )
        is_several = isinstance(wanted, Iterable) and not isinstance(wanted, str)
        values = wanted if is_several else [wanted]
        allowed = {label_value(form) for value in values for form in recorded_forms(value)}
        conditions.append((field, allowed))
    return conditions


def _number(value: Any) -> float | None:
    """Return a field as a number; a past `Decimal` or `timedelta` arrives as recorded text."""
    number = number_in(canonical_json(value)) if isinstance(value, str) else as_seconds(value)
    return None if number is None or math.isnan(number) else float(number)


def _label(value: Any) -> str | None:
    """Return a field as the label that its recorded form has."""
    if not isinstance(value, str | int | float | None):
        try:
            value = decoded(canonical_json(value))
        except (TypeError, ValueError):  # it cannot be recorded either
            return None
    is_fraction = isinstance(value, float) and not value.is_integer()
    return None if is_fraction or isinstance(value, list | dict) else label_value(value)
