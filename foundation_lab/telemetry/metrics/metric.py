"""Declarations of metrics: which field of which event, and by which labels.

A declaration is frozen data. The same one is collected during a run, calculated from a recording,
drawn in a report and read by alert rules.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field, replace
from functools import cached_property
from typing import Any, ClassVar, Final, Self

from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.event import Event, Field, catalogue, fields_of
from foundation_lab.telemetry.pattern import declared_class, full_name
from foundation_lab.telemetry.promql.expression import Call, Names, Operators
from foundation_lab.telemetry.promql.notation import METRIC_NAME, Duration
from foundation_lab.telemetry.promql.selector import Selector, Window, selector
from foundation_lab.units.quantities import plain, seconds


class Operand(Operators):
    """Base class of metrics: in an expression, a metric stands for the series that it selects.

    Attributes:
        name: The name of the metric.
        selected: The label values of the selected series.
    """

    name: str
    selected: Mapping[str, str]

    @property
    def operand(self) -> Selector:
        """The selected series as an expression, which has all functions of PromQL."""
        return selector(self.name, self.selected)

    def over(self, window: Duration) -> Window:
        """Return the samples of a trailing window."""
        return self.operand.over(window)

    def rate(self, window: Duration) -> Call:
        """Return the increase of a counter per second."""
        return self.operand.rate(window)

    def increase(self, window: Duration) -> Call:
        """Return the increase of a counter."""
        return self.operand.increase(window)


SECONDS: Final = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
"""The default bounds of a histogram of durations; those of Prometheus' client libraries."""

AMOUNTS: Final = (1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0, 200.0, 500.0, 1000.0, 2000.0, 5000.0)
"""The default bounds of all other histograms."""

COLUMNS: Final = ("time", "value", "le", "quantile")
"""The columns of a frame of samples beside its labels."""


@dataclass(frozen=True)
class Metric(Operand):
    """Base class of all metrics.

    Samples lie at the multiples of ``every`` seconds, and include the events at exactly that time.
    A series begins with its first event; a metric without labels begins at time 0.

    Args:
        name: The name in queries and rules: letters, digits and underscores.
        event: The event's class or name.
        value: The numeric field to collect. A `Decimal` works too, and a `timedelta` is in seconds.
            So do numeric strings, and Booleans as 0 or 1. Other values, and negative ones for a
            counter, are skipped with a warning. In a simulation, a negative one raises instead.
        by: The fields that become labels: texts, flags and whole numbers. Each combination of their
            values is a series of its own. An object that is recorded as text, such as a UUID, also
            works. A fraction, list or mapping gives a null label and a warning.
        where: Only events with these field values count; a list allows several values.
            So does a `range`. Values are compared as labels, so 502 equals ``"502"``. For a plain
            `Enum`, pass the member rather than its value.

    Attributes:
        selected: The label values of the selected series; calling a metric sets them.

    Raises:
        UnknownName: The event or a field does not exist; the message lists the nearest names.
            An application may emit any fields under a name, so only an event class is checked here.
            Other mistakes are reported when the metric is computed.
        ValueError: The name is invalid, or a field has the wrong type for its use.
    """

    name: str
    event: str
    _: KW_ONLY
    value: str | None = None
    by: Sequence[str] = ()
    where: Mapping[str, Any] = field(default_factory=dict)
    selected: Mapping[str, str] = field(default_factory=dict)

    needs_value: ClassVar[bool] = True
    suffixes: ClassVar[tuple[str, ...]] = ("",)
    """The endings of the names under which rules find the series."""

    def __post_init__(self) -> None:
        if not METRIC_NAME.fullmatch(self.name):
            raise ValueError(
                f"{self.name!r} is not a valid metric name. Use letters, digits and underscores, "
                "as in 'requests_total'."
            )
        by = (self.by,) if isinstance(self.by, str) else tuple(self.by)
        for name, value in (
            ("event", full_name(self.event)),
            ("by", by),
            ("where", dict(self.where)),
            ("selected", dict(self.selected)),
        ):
            object.__setattr__(self, name, value)
        labels = [label_name(each) for each in by]
        for label in labels:
            if label in COLUMNS or labels.count(label) > 1:
                raise ValueError(
                    f"{self._title}: the label {label!r} in by={list(by)!r} conflicts with "
                    "another column. Remove it."
                )
        if self.needs_value and self.value is None:
            raise ValueError(
                f"{self._title} requires value=. Set it to {_wanted_value(self.event)}."
            )
        if (cls := declared_class(self.event)) is not None:
            self._check_fields(cls)

    def __hash__(self) -> int:
        return hash((type(self), self.name))

    def __call__(self, **labels: str | int) -> Self:
        """Return the same metric with only the series that have these label values.

        Raises:
            UnknownName: The metric has no such label.

        Examples:
            >>> requests = Counter("requests_total", "request.finished", by=["client", "outcome"])
            >>> str(requests(outcome="error"))
            'requests_total{outcome="error"}'
        """
        for label in labels:
            if label not in self.labels:
                raise UnknownName.among(f"label of {self.name}", label, self.labels)
        texts = {label: label_value(value) or "" for label, value in labels.items()}
        return replace(self, selected={**self.selected, **texts})

    def __str__(self) -> str:
        """Return the metric as a selector of PromQL."""
        return str(selector(self.name, self.selected))

    @cached_property
    def labels(self) -> tuple[str, ...]:
        """The names of the labels, in the order of `by`."""
        return tuple(label_name(each) for each in self.by)

    @property
    def fields(self) -> frozenset[str]:
        """The fields of the event that the metric reads as labels or conditions."""
        return frozenset({*self.by, *self.where})

    @property
    def names(self) -> tuple[str, ...]:
        """The names under which rules find the series."""
        return tuple(f"{self.name}{suffix}" for suffix in self.suffixes)

    @property
    def _title(self) -> str:
        return f"{type(self).__name__.lower()} {self.name!r}"

    def _check_fields(self, cls: type[Event]) -> None:
        known = {each.name: each for each in fields_of(cls)}
        measurements = [name for name, each in known.items() if each.unit is not None]
        for name in self.fields:
            if name not in known:
                raise UnknownName.among(f"field of {self.event}", name, known)
            if not is_label(known[name]):
                raise ValueError(
                    f"{self._title}: field {name!r} of {self.event} has type "
                    f"{known[name].type_name}. Only string, boolean and integer fields can be "
                    "used in labels and conditions."
                )
        if self.value is not None and self.value not in measurements:
            raise UnknownName.among(f"measurement of {self.event}", self.value, measurements)


class Counter(Metric):
    """The number of events so far, or the sum of a measurement.

    Args: see `Metric`. Without `value`, events are counted.

    Examples:
        >>> Counter("requests_total", "request.finished", by=["client", "outcome"]).labels
        ('client', 'outcome')
    """

    needs_value: ClassVar[bool] = False


class Gauge(Metric):
    """The last value of a measurement, which holds until the next one.

    Args: see `Metric`.

    Examples:
        >>> Gauge("active_connections", "connection.pool_health", by=["pool_id"])
        Traceback (most recent call last):
        ValueError: gauge 'active_connections' requires value=. Set it to a measurement of foundation.connection.pool_health (available: active, idle, waiting).
    """  # noqa: E501  (the error is one line)


@dataclass(frozen=True)
class Histogram(Metric):
    """The distribution of a measurement.

    Rules see the same series as in Prometheus: ``NAME_bucket`` (cumulative counts, with the upper
    bound in the label ``le``), ``NAME_sum`` and ``NAME_count``.

    Args:
        buckets: The upper bounds in ascending order, without infinity. The default covers 5 ms to
            10 s for values in seconds, and 1 to 5000 for other units. For the other arguments, see
            `Metric`.

    Examples:
        >>> from foundation_lab import Histogram, lab
        >>> latency = Histogram("latency", "request.finished", value="duration", buckets=[0.1])
        >>> lab.run("first_run", until=1.5).series(latency, every=1).rows()[-2:]
        [(1.0, '0.1', 53.0), (1.0, '+Inf', 54.0)]
    """

    _: KW_ONLY
    buckets: Sequence[float] = ()

    suffixes: ClassVar[tuple[str, ...]] = ("_bucket", "_sum", "_count")

    @property
    def operand(self) -> Selector:
        """The cumulative counts by upper bound, in the label ``le``."""
        return selector(f"{self.name}_bucket", self.selected)

    def quantile(self, q: float, window: Duration, by: Names = ()) -> Call:
        """Return a quantile of the values in a trailing window, for alert rules.

        It is interpolated between the bounds of `buckets`, as in Prometheus.

        Examples:
            >>> latency = Histogram("latency_seconds", "request.finished", value="duration")
            >>> print(latency.quantile(0.99, "5m") > 1)
            histogram_quantile(0.99, sum by (le) (rate(latency_seconds_bucket[5m]))) > 1
        """
        labels = ("le", by) if isinstance(by, str) else ("le", *by)
        return self.rate(window).sum(by=labels).histogram_quantile(q)

    def __post_init__(self) -> None:
        super().__post_init__()
        cls = catalogue.get(self.event)
        units = {} if cls is None else {each.name: each.unit for each in fields_of(cls)}
        default = SECONDS if units.get(str(self.value), "s") == "s" else AMOUNTS
        bounds = tuple(map(float, self.buckets)) or default
        if list(bounds) != sorted({*bounds} - {float("inf")}):
            message = (
                f"{self._title}: buckets={list(self.buckets)!r} is invalid. Expected finite "
                "bounds in increasing order."
            )
            raise ValueError(message)
        object.__setattr__(self, "buckets", bounds)

    __hash__ = Metric.__hash__


@dataclass(frozen=True)
class Summary(Metric):
    """Quantiles of the values in the time before each sample, with a relative error below 0.8 %.

    Rules read them under the metric's name, with the label ``quantile``.

    Args:
        quantiles: From 0 to 1; each is a series of its own.
        window: The length of that time in seconds. For all others see `Metric`.

    Examples:
        >>> from foundation_lab import lab
        >>> from foundation_lab.telemetry.metrics import Summary
        >>> median = Summary("wait", "request.finished", value="duration", quantiles=[0.5])
        >>> lab.run("first_run", until=1.5).series(median, every=1)["value"].round(3).item()
        0.012
    """

    _: KW_ONLY
    quantiles: Sequence[float] = (0.5, 0.9, 0.99)
    window: float = 600.0

    def __post_init__(self) -> None:
        super().__post_init__()
        object.__setattr__(self, "quantiles", tuple(self.quantiles))
        if not self.quantiles or not all(0 <= q <= 1 for q in self.quantiles):
            raise ValueError(
                f"{self._title}: quantiles={self.quantiles!r} is invalid. Expected numbers "
                "between 0 and 1, such as 0.99 for p99."
            )
        object.__setattr__(self, "window", seconds(self.window, "window"))
        if not self.window > 0:
            message = (
                f"{self._title}: window={self.window!r} is invalid. Expected a number of seconds "
                "> 0."
            )
            raise ValueError(message)

    __hash__ = Metric.__hash__


def is_label(field: Field) -> bool:
    """Return whether a field can be a label: a text, a flag or a whole number."""
    return field.type in {str, bool, int}


def label_value(value: Any) -> str | None:
    """Return a value as the text of a label, or ``None`` for a missing or empty one.

    >>> label_value(502.0), label_value(True), label_value("")
    ('502', 'true', None)
    """
    if value is None:
        return None
    if isinstance(value, str):
        return str.__str__(value) or None  # an enumeration is recorded by its value
    if hasattr(value, "dtype"):
        value = plain(value)
    if isinstance(value, bool):
        return str(value).lower()
    is_whole = isinstance(value, int) or (isinstance(value, float) and value.is_integer())
    return str(int(value) if is_whole else value)


def recorded_forms(value: Any) -> list[Any]:
    """Return the values that a condition selects. Older NumPy flags are emitted as 0 or 1."""
    is_flag = getattr(value, "shape", None) == () and str(value.dtype) == "bool"
    return [bool(value), plain(value)] if is_flag else [value]


def decoded(text: str) -> Any:
    """Return a value that was recorded as JSON, where a NumPy flag is the string ``"True"``."""
    return text == '"True"' if text in {'"True"', '"False"'} else json.loads(text)


def label_name(field: str) -> str:
    """Return the name of a field as a label; labels have no dots.

    >>> label_name("http.status")
    'http_status'
    """
    return re.sub(r"[^a-zA-Z0-9_]", "_", field)


def _wanted_value(event: str) -> str:
    cls = catalogue.get(event)
    if cls is None:
        return f"the name of a numeric field of {event}"
    measurements = ", ".join(each.name for each in fields_of(cls) if each.unit is not None)
    return f"a measurement of {event} (available: {measurements or 'none'})"
