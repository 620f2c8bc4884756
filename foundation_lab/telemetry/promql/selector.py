"""Selectors: conditions on labels, the series of a metric, and their samples in a window."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from foundation_lab.telemetry.promql.expression import (
    Call,
    Expression,
    Number,
    operand_text,
)
from foundation_lab.telemetry.promql.notation import (
    METRIC_NAME,
    Duration,
    duration_text,
    label_text,
    number_text,
    quoted,
    seconds,
)
from foundation_lab.telemetry.promql.regex import pattern


@dataclass(frozen=True, slots=True)
class Matcher:
    """Compares one label with a value.

    Attributes:
        name: The name of the label; a missing label is an empty text.
        operator: ``=``, ``!=``, ``=~`` (the whole value matches a regular expression) or ``!~``.
        value: The value or regular expression.

    Raises:
        ValueError: The operator is none of these, or the regular expression is invalid.
    """

    name: str
    operator: str
    value: str

    def __post_init__(self) -> None:
        """Validate the operator and the regular expression."""
        if self.operator not in ("=", "!=", "=~", "!~"):
            message = (
                f"{self.name}: {self.operator!r} is not a valid match operator. Use =, !=, =~ or "
                "!~."
            )
            raise ValueError(message)
        if "~" in self.operator:
            pattern(self.value)

    def accepts(self, value: str, *, dotall: bool = False) -> bool:
        """Return whether a label value meets the condition; `dotall` as in `pattern`."""
        if "~" in self.operator:
            found = pattern(self.value, dotall=dotall).fullmatch(value) is not None
        else:
            found = value == self.value
        return found == (self.operator[0] == "=")

    def matches(self, labels: Mapping[str, str]) -> bool:
        """Return whether labels meet the condition."""
        return self.accepts(labels.get(self.name, ""))

    def __str__(self) -> str:
        return f"{label_text(self.name)}{self.operator}{quoted(self.value)}"


LOOKBACK: Final = 300.0
"""Seconds for which the last sample of a series is valid without a newer one."""

WHOLE_PAST: Final = 1e9
"""A `reach` that includes all earlier samples."""


def selector(name: str, labels: Mapping[str, str | tuple[str, str]] | None = None) -> Selector:
    """Return an expression that selects the series of a metric.

    Args:
        name: The name of the metric.
        labels: The label values to select. For a comparison other than ``=``, pass the operator
            and the text: ``{"path": ("=~", "/api/.*")}``.

    Raises:
        ValueError: An operator is none of ``=``, ``!=``, ``=~`` and ``!~``, or a regular expression
            is invalid.

    Examples:
        >>> print(selector("requests_total", {"outcome": ("!=", "ok")}).increase("5m").sum() > 10)
        sum(increase(requests_total{outcome!="ok"}[5m])) > 10
    """
    matchers = []
    for label, wanted in (labels or {}).items():
        operator, text = ("=", wanted) if isinstance(wanted, str) else wanted
        matchers.append(Matcher(label, operator, text))
    return Selector(name, tuple(matchers))


@dataclass(frozen=True)
class Selector(Expression):
    """The series of a metric.

    Attributes:
        name: The name of the metric; empty for all metrics that meet the conditions.
        matchers: Conditions on labels; all must be met.
        offset: Seconds to look back.
        at: The modifier ``@``: a time in seconds, ``start`` or ``end``.
    """

    name: str
    matchers: tuple[Matcher, ...] = ()
    offset: float = 0.0
    at: float | str | None = None

    def before(self, offset: Duration) -> Selector:
        """Return the same series a while ago (``offset``)."""
        return replace(self, offset=seconds(offset))

    def over(self, window: Duration) -> Window:
        """Return the samples of a trailing window."""
        return Window(self, seconds(window))

    def rate(self, window: Duration) -> Call:
        """Return the increase of counters per second."""
        return Call("rate", (self.over(window),))

    def increase(self, window: Duration) -> Call:
        """Return the increase of counters."""
        return Call("increase", (self.over(window),))

    def irate(self, window: Duration) -> Call:
        """Return the increase per second between the last two samples."""
        return Call("irate", (self.over(window),))

    def delta(self, window: Duration) -> Call:
        """Return the difference of gauges between the ends of the window."""
        return Call("delta", (self.over(window),))

    def deriv(self, window: Duration) -> Call:
        """Return the slope of gauges per second, by least squares."""
        return Call("deriv", (self.over(window),))

    def changes(self, window: Duration) -> Call:
        """Return how often the value changed."""
        return Call("changes", (self.over(window),))

    def avg_over_time(self, window: Duration) -> Call:
        """Return the mean of the samples."""
        return Call("avg_over_time", (self.over(window),))

    def min_over_time(self, window: Duration) -> Call:
        """Return the minimum of the samples."""
        return Call("min_over_time", (self.over(window),))

    def max_over_time(self, window: Duration) -> Call:
        """Return the maximum of the samples."""
        return Call("max_over_time", (self.over(window),))

    def sum_over_time(self, window: Duration) -> Call:
        """Return the sum of the samples."""
        return Call("sum_over_time", (self.over(window),))

    def count_over_time(self, window: Duration) -> Call:
        """Return the number of samples."""
        return Call("count_over_time", (self.over(window),))

    def last_over_time(self, window: Duration) -> Call:
        """Return the last sample."""
        return Call("last_over_time", (self.over(window),))

    def stddev_over_time(self, window: Duration) -> Call:
        """Return the standard deviation of the samples."""
        return Call("stddev_over_time", (self.over(window),))

    def quantile_over_time(self, quantile: float, window: Duration) -> Call:
        """Return a quantile of the samples, from 0 to 1."""
        return Call("quantile_over_time", (Number(quantile), self.over(window)))

    def absent_over_time(self, window: Duration) -> Call:
        """Return 1 while the window has no sample."""
        return Call("absent_over_time", (self.over(window),))

    def __str__(self) -> str:
        return f"{self._series}{_modifiers(self)}"

    @property
    def _series(self) -> str:
        conditions = list(map(str, self.matchers))
        if not self.name or METRIC_NAME.fullmatch(self.name):
            return self.name + (f"{{{','.join(conditions)}}}" if conditions else "")
        return f"{{{','.join([f'__name__={quoted(self.name)}', *conditions])}}}"


@dataclass(frozen=True)
class Window(Expression):
    """The samples of series in a trailing window of `length` seconds."""

    series: Selector
    length: float

    def __post_init__(self) -> None:
        if self.length <= 0:
            raise ValueError(f"{self}: the window must be longer than 0 s")

    @property
    def parts(self) -> tuple[Expression, ...]:
        """The series."""
        return (self.series,)

    def __str__(self) -> str:
        series = self.series
        return f"{series._series}[{duration_text(self.length)}]{_modifiers(series)}"


@dataclass(frozen=True)
class Subquery(Expression):
    """The results of an expression in a trailing window, as if they were samples of series.

    Attributes:
        series: The expression.
        length: The length of the window in seconds.
        step: The seconds between two results, which are at its multiples; ``None`` for the default
            interval of rules.
        offset: Seconds to look back.
        at: The modifier ``@``: a time in seconds, ``start`` or ``end``.
    """

    series: Expression
    length: float
    step: float | None = None
    offset: float = 0.0
    at: float | str | None = None

    @property
    def parts(self) -> tuple[Expression, ...]:
        """The expression."""
        return (self.series,)

    def __str__(self) -> str:
        step = "" if self.step is None else duration_text(self.step)
        return (
            f"{operand_text(self.series, 7)}[{duration_text(self.length)}:{step}]{_modifiers(self)}"
        )


def reach(expression: Expression) -> float:
    """Return how many seconds before a tick the samples begin that an expression reads."""
    match expression:
        case Selector(at=float()) | Subquery(at=float()) | Window(series=Selector(at=float())):
            return WHOLE_PAST
        case Selector():
            return expression.offset + LOOKBACK
        case Window():
            return expression.length + expression.series.offset
        case Subquery():
            return expression.length + expression.offset + reach(expression.series)
    return max(map(reach, expression.parts), default=0.0)


def _modifiers(series: Selector | Subquery) -> str:
    text = f" offset {duration_text(series.offset)}" if series.offset else ""
    if series.at is None:
        return text
    return f"{text} @ {f'{series.at}()' if isinstance(series.at, str) else number_text(series.at)}"
