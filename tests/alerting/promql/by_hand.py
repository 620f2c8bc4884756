"""Series that are written by hand, and the values of an expression on them."""

from foundation_lab.alerting.backtest import query
from foundation_lab.telemetry.metrics.series import Series
from foundation_lab.telemetry.promql.expression import Expression
from tests.alerting.promql.drawn import Source


def series(name: str, *values: float | None, **labels: str) -> Series:
    """Return samples each 15 s; ``None`` is a missing one."""
    there = [(15.0 * tick, value) for tick, value in enumerate(values) if value is not None]
    return Series(name, labels, [time for time, _ in there], [value for _, value in there])


def at(time: float, expression: Expression | str, *given: Series, version: int = 3) -> list[float]:
    frame = query(expression, Source(list(given)), start=time, until=time, prometheus=version)
    return frame["value"].to_list()
