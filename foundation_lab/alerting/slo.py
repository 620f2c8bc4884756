"""Service level objectives: alerts on the burn rate of the error budget, and the budget itself.

The error budget is the share of events that may fail, 0.1 % for an objective of 99.9 %. At a burn
rate of 1 it is used up at the end of its period.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.alerting.backtest import query
from foundation_lab.alerting.on_series.rules import AlertRule, RuleGroup
from foundation_lab.alerting.promql import PROMETHEUS
from foundation_lab.alerting.sources import Queryable, series_and_end
from foundation_lab.telemetry.metrics.metric import Metric
from foundation_lab.telemetry.promql.expression import Number
from foundation_lab.telemetry.promql.selector import Selector, selector

if TYPE_CHECKING:
    from collections.abc import Sequence

    import polars as pl

    from foundation_lab.telemetry.promql.expression import Expression
    from foundation_lab.telemetry.promql.notation import Duration

Counted: TypeAlias = "Selector | Metric"
"""A counter: its series, or its declaration."""


class BurnRate(NamedTuple):
    """An alert on a burn rate that lasts for two windows.

    Attributes:
        long: The window that shows that the burn is significant.
        short: The window that ends the alert soon after the burn.
        rate: The burn rate.
        severity: The severity of the alert.
    """

    long: str
    short: str
    rate: float
    severity: str


BURN_RATES: Final = (
    BurnRate("1h", "5m", 14.4, "critical"),
    BurnRate("6h", "30m", 6.0, "critical"),
    BurnRate("1d", "2h", 3.0, "warning"),
    BurnRate("3d", "6h", 1.0, "warning"),
)
"""The rates and windows for a period of 30 days, from chapter 5 of Google's "The Site Reliability
Workbook"."""


def slo(
    name: str,
    *,
    good: Counted,
    total: Counted,
    objective: float,
    by: Sequence[str] = (),
    min_failures: float = 10,
    burn_rates: Sequence[BurnRate] = BURN_RATES,
) -> RuleGroup:
    """Return alert rules for a service level objective, one for each burn rate.

    An alert fires if the error budget burns too fast over both a long and a short window. By
    default, an alert is ``critical`` at a burn rate of 14.4 (long window 1 h, short window 5 min)
    or 6 (long 6 h, short 30 min). It is a ``warning`` at a burn rate of 3 (long 1 d, short 2 h) or
    1 (long 3 d, short 6 h).

    Args:
        name: The name of the objective; the rules have it as the label ``slo``.
        good: The counter of good events.
        total: The counter of all events.
        objective: The share of good events, such as 0.999.
        by: Labels for whose values the objective holds separately.
        min_failures: The number of failures in the long window below which no alert fires. With
            little traffic, a single failure would exceed any burn rate.
        burn_rates: The burn rates and windows.

    Raises:
        ValueError: `objective` is not between 0 and 1.

    Examples:
        >>> from foundation_lab.alerting import selector, slo
        >>> good, total = selector("requests_total", {"outcome": "ok"}), selector("requests_total")
        >>> [rule.name for rule in slo("shop", good=good, total=total, objective=0.999).rules]
        ['shop_burn_rate_1h', 'shop_burn_rate_6h', 'shop_burn_rate_1d', 'shop_burn_rate_3d']
    """
    budget = _budget(objective)
    rules = []
    for burn in burn_rates:
        limit = round(burn.rate * budget, 12)
        condition = _failing(good, total, burn.long, by) > limit
        condition &= _failing(good, total, burn.short, by) > limit
        condition &= _failures(good, total, burn.long, by) >= min_failures
        summary = (
            f"{name} uses up its error budget {burn.rate:g} times too fast: "
            f"{{{{ $value | humanizePercentage }}}} failed within {burn.long}"
        )
        rules.append(
            AlertRule(
                f"{name}_burn_rate_{burn.long}",
                condition,
                labels={"severity": burn.severity, "slo": name},
                annotations={"summary": summary},
            )
        )
    return RuleGroup(f"slo_{name}", rules)


def error_budget(
    source: Queryable,
    *,
    good: Counted,
    total: Counted,
    objective: float,
    until: float | None = None,
    period: Duration = "30d",
    every: float = 3600.0,
    prometheus: int = PROMETHEUS,
) -> pl.DataFrame:
    """Return how much of the error budget is left over time.

    Args:
        source: A recording or other series, as in `query`.
        good: The counter of good events.
        total: The counter of all events.
        objective: The share of good events, such as 0.999.
        until: The time of the last value in seconds. By default, the last row is at the end of the
            recording.
        period: The trailing period to which the objective applies.
        every: The seconds between two values.
        prometheus: As in `query`.

    Returns:
        A frame with the columns `time` (seconds), `total`, `failed` and `left`. `total` and
        `failed` count the events in the period, estimated from the samples. `left` is the remaining
        share of the budget: 1 if nothing failed, negative if the objective is missed. There is no
        row before the first events.

    Raises:
        ValueError: `objective` is not between 0 and 1.

    Examples:
        >>> from foundation_lab.alerting import error_budget, selector
        >>> from foundation_lab.telemetry.metrics import Series
        >>> counts = [Series("ok", {}, [1, 3600], [0, 199]), Series("all", {}, [1, 3600], [0, 200])]
        >>> good, total = selector("ok"), selector("all")
        >>> budget = error_budget(counts, good=good, total=total, objective=0.99, until=3600)
        >>> round(budget["left"][-1], 2)
        0.5
    """
    import polars as pl  # noqa: PLC0415  (slow to import)

    budget = _budget(objective)
    series, end = series_and_end(source, until)

    def values(expression: Expression) -> pl.DataFrame:
        read = partial(query, expression, series, until=end, every=every, prometheus=prometheus)
        if until is not None:
            return read()
        # Most runs are shorter than the default step of an hour, and would have no row.
        return pl.concat([read(), read(start=end)]).unique("time", maintain_order=True)

    events = values(_increase(total, period, ()))
    failed = values(_failures(good, total, period, ()))
    both = events.rename({"value": "total"}).join(failed.rename({"value": "failed"}), on="time")
    left = 1 - pl.col("failed") / (pl.col("total") * budget)
    return both.filter(pl.col("total") > 0).select("time", "total", "failed", left=left)


def _budget(objective: float) -> float:
    if not 0 < objective < 1:
        raise ValueError(
            f"objective must be a fraction between 0 and 1, such as 0.999, got {objective!r}."
        )
    return 1 - objective


def _increase(counter: Counted, window: Duration, by: Sequence[str]) -> Expression:
    if isinstance(counter, Metric):
        counter = selector(counter.name, counter.selected)
    return counter.increase(window).sum(by=tuple(by))


def _good(good: Counted, total: Counted, window: Duration, by: Sequence[str]) -> Expression:
    """Return the number of good events; 0 if there was none yet, and thus no series."""
    return _increase(good, window, by) | (_increase(total, window, by) * Number(0))


def _failures(good: Counted, total: Counted, window: Duration, by: Sequence[str]) -> Expression:
    return _increase(total, window, by) - _good(good, total, window, by)


def _failing(good: Counted, total: Counted, window: Duration, by: Sequence[str]) -> Expression:
    """Return the share of events that failed."""
    return 1 - _good(good, total, window, by) / _increase(total, window, by)
