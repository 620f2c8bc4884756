"""The mean of a simulation in its steady state: without the warm-up, with its precision."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple, overload

import numpy as np
import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.inputs.arguments import (
    group_columns,
    require_confidence,
    require_count,
    require_positive,
)
from foundation_lab.analytics.inputs.frames import (
    Frame,
    Rows,
    Timed,
    as_floats,
    parts,
)
from foundation_lab.analytics.inputs.rows import unmixed
from foundation_lab.analytics.inputs.runs import Sweep
from foundation_lab.analytics.inputs.selection import selects
from foundation_lab.analytics.stats.autocorrelation import (
    CLEARLY_CORRELATED,
    correlation_time,
    inflation_of_mean,
)
from foundation_lab.analytics.stats.decision import next_step, rests_on_one_run
from foundation_lab.analytics.stats.floats import RELATIVE_ROUNDING, magnitude
from foundation_lab.analytics.stats.intervals import is_too_short, mean_error, mean_interval
from foundation_lab.analytics.stats.quantiles import NumberList
from foundation_lab.analytics.stats.ranks import ranked
from foundation_lab.analytics.streams.latency_rows import rows_with, values_over_time
from foundation_lab.documents.blocks import Block, Paragraph
from foundation_lab.documents.html import for_notebook
from foundation_lab.prose import Note, statement_of
from foundation_lab.recording.events import Events
from foundation_lab.recording.inputs.opening import opens_paths
from foundation_lab.units.clock import Moment

if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import TypeAlias

    import pandas as pd
    from numpy.typing import NDArray

    Values: TypeAlias = NumberList | pl.Series | pd.Series[Any] | Events


# -- Batch means: intervals from one long run with autocorrelated values ---------------------------


class ConfidenceInterval(NamedTuple):
    """A mean and its confidence interval, in the unit of the values."""

    mean: float
    low: float
    high: float

    def _blocks(self) -> list[Block]:
        mean, low, high = (f"{each:.4g}" for each in self)
        return [Paragraph([f"the mean is {mean}, with a confidence interval from {low} to {high}"])]

    def _repr_html_(self) -> str:
        return for_notebook(self._blocks())


@explains_keywords
def batch_means(values: Values, batches: int = 20) -> list[float]:
    """Return the means of consecutive batches of equal length.

    Neighbouring values, such as waits in a queue, are correlated; the means of long batches are
    nearly independent. If the batches do not divide the series evenly, the first values are
    dropped, since a run is furthest from its steady state at the beginning.

    Source: Law, "Simulation Modeling and Analysis", on the method of batch means; 10 to 30 batches
    are usual.

    Args:
        values: The series in time order, without null or NaN; or a recording, for its latencies.
        batches: Number of batches, 2 or more.

    Returns:
        One mean per batch, in time order.

    Raises:
        ValueError: There are fewer values than batches, a value is null, NaN or infinite, or
            `batches` is below 2.

    Examples:
        >>> batch_means([9.0, 1.0, 3.0, 5.0, 7.0], batches=2)
        [2.0, 6.0]
    """
    batches = require_count("batches", batches, least=2)
    series = finite("values", values)
    size = len(series) // batches
    if size == 0:
        raise ValueError(
            f"Cannot split {len(series)} values into batches={batches!r}. Pass more values, or "
            "use fewer batches."
        )
    kept = series[len(series) - size * batches :]
    return [float(mean) for mean in kept.reshape(batches, size).mean(axis=1)]


@explains_keywords
def confidence_interval(
    means: NumberList | pl.Series | pd.Series[Any], confidence: float = 0.95
) -> ConfidenceInterval:
    """Return the mean of independent values, such as batch means, with its Student t interval.

    Source: Student, "The Probable Error of a Mean", Biometrika 6 (1908).

    Args:
        means: Two or more independent, nearly normal values of one distribution.
        confidence: Confidence level, between 0 and 1.

    Returns:
        A `ConfidenceInterval`: mean +- t s / sqrt(n), with n - 1 degrees of freedom.

    Raises:
        ValueError: There are fewer than 2 values, one is null, NaN or infinite, or `confidence` is
            out of range.

    Examples:
        For 2 values and a confidence of 0.5, t is 1 and s / sqrt(2) is half their difference.

        >>> interval = confidence_interval([1.0, 3.0], confidence=0.5)
        >>> interval.mean, round(interval.low, 9), round(interval.high, 9)
        (2.0, 1.0, 3.0)
    """
    from scipy.special import stdtrit  # noqa: PLC0415 - scipy is slow to import

    confidence = require_confidence(confidence)
    values = finite("means", as_floats("means", means))
    if len(values) < 2:
        raise ValueError(f"A confidence interval requires at least 2 means, got {len(values)}.")
    mean = float(np.mean(values))
    error, degrees = mean_error(values)
    half_width = float(stdtrit(degrees, (1 + confidence) / 2)) * error
    return ConfidenceInterval(mean, mean - half_width, mean + half_width)


def finite(argument: str, values: Values) -> NDArray[np.float64]:
    """Return values as an array; of a recording, the latencies of its requests.

    Raises:
        ValueError: A value is null, NaN or infinite.
    """
    if isinstance(values, Events):
        latencies, _ = values_over_time(Timed.of(unmixed(values), column="duration"), (), values)
        values = latencies.sort("time", maintain_order=True)["value"]
    array = as_floats(argument, values)
    if not np.isfinite(array).all():
        raise ValueError(
            f"{argument} must not contain null, NaN or infinity. Drop those entries first."
        )
    return array


# -- Effective sample size and run length ----------------------------------------------------------


@explains_keywords
def effective_sample_size(values: Values) -> float:
    """Return how many independent values would give the mean the same precision.

    Successive waits in a queue resemble each other, so a thousand of them may determine their mean
    no better than ten independent ones.

    Source: Geyer, "Practical Markov Chain Monte Carlo", Statistical Science 7 (1992), for the sum
    of the autocorrelations (initial monotone sequence).

    Args:
        values: The series in time order, without null or NaN; or a recording, for its latencies.

    Returns:
        The number of values divided by 1 + 2 (r1 + r2 + ...), where rk is the autocorrelation at
        lag k. The result exceeds the number of values if neighbours lie on opposite sides of the
        mean.

    Raises:
        ValueError: A value is null, NaN or infinite.

    Examples:
        >>> round(effective_sample_size([1.0, 1.0, 1.0, 1.0, 5.0, 5.0, 5.0, 5.0]), 3)
        3.2
    """
    series = finite("values", values)
    return len(series) / correlation_time(series)


@explains_keywords
def run_length(
    values: Values,
    precision: float = 0.05,
    confidence: float = 0.95,
) -> int:
    """Return how many values a run needs so that its mean has a wanted precision.

    Args:
        values: A pilot run in time order without its warm-up, and without null or NaN.
        precision: Half the width of the wanted confidence interval, as a share of the mean.
        confidence: Confidence level of that interval.

    Returns:
        The number of values, without those of the warm-up.

    Raises:
        ValueError: There are fewer than 2 values, their mean is 0, a value is null, NaN or
            infinite, or `precision` or `confidence` is out of range.

    Examples:
        >>> run_length([9.0, 11.0, 11.0, 9.0] * 100, precision=0.01)
        384
    """
    from scipy.special import ndtri  # noqa: PLC0415 - scipy is slow to import

    precision = require_positive("precision", precision)
    confidence = require_confidence(confidence)
    series = finite("values", values)
    if len(series) < 2:
        raise ValueError(f"The pilot run must have at least 2 values, got {len(series)}.")
    series = series / magnitude(series)
    mean = float(series.mean())
    if mean == 0:
        raise ValueError("Relative precision is undefined, because the values have a mean of 0.")
    wanted = precision * abs(mean) / float(ndtri((1 + confidence) / 2))
    return max(1, math.ceil(correlation_time(series) * float(series.var(ddof=1)) / wanted**2))


# -- Warm-up ---------------------------------------------------------------------------------------


@overload
def warm_up(values: Values, batch: int = 5) -> int: ...
@overload
def warm_up(values: Sweep, batch: int = 5) -> pl.DataFrame: ...
@explains_keywords
@opens_paths
def warm_up(values: Values | Sweep, batch: int = 5) -> int | pl.DataFrame:
    """Find the warm-up period of a run or a sweep, which should be left out of its metrics.

    A run that begins with empty queues is not yet in its steady state. The rule is MSER-5: split
    the values into batches, and drop initial batches so that the mean of the rest has the smallest
    standard error. The batches are treated as independent.

    For a sweep, the rule is applied to each stream's mean latency over time, averaged across seeds.
    The runs are repeated from time 0, whatever the sweep's own `warm_up`. Pass the result to
    `lab.plot` to see the curves and their cut-offs.

    Source: White, Cobb and Spratt, "A comparison of five steady-state truncation heuristics for
    simulation", Proceedings of the Winter Simulation Conference (2000).

    Args:
        values: The series in time order, without null or NaN; or a recording, for its latencies.
            Also accepts the results of `lab.sweep`.
        batch: Number of values whose mean counts as one. A sweep's runs are divided into
            500 / `batch` time windows, and at least 10.

    Returns:
        The number of values to leave out, which is a multiple of `batch` and at most half of them.
        If it is half of them, the run is too short to find the warm-up.

        For a sweep, a dataframe with one row per setting and `stream`. Its `verdict` is
        ``settled``, ``not settled`` or ``undecided``, and `warm_up` is the time to pass to
        `lab.sweep`, or null unless the curve settled. For lists without times, it counts values.
        A settled curve is level to within noise or 5%. ``not settled`` means that the seeds agree
        on a continuing change, so look for overload, faults or varying load. ``undecided`` calls
        for more seeds or longer runs. An injected fault is never taken for a warm-up.

    Raises:
        ValueError: A value is null, NaN or infinite, or `batch` is below 1.

    Examples:
        >>> warm_up([0.0, 1.0, 3.0, 4.0, 5.0] + [6.0, 7.0, 6.0, 5.0, 6.0] * 8)
        5
    """
    batch = require_count("batch", batch, least=1)
    if isinstance(values, Sweep):
        return values._warm_up(batch)
    series = finite("values", values)
    count = len(series) // batch
    if count < 2:
        return 0
    means = series[: count * batch].reshape(count, batch).mean(1)
    # Every candidate includes the second half, so huge values before it cost the sums no digits.
    means = means - np.median(means[count // 2 :])
    rest = means[count // 2 :]
    unit = magnitude(rest if rest.any() else means)
    means = means.clip(-_HUGE * unit, _HUGE * unit) / unit
    left = np.arange(count, 0, -1)
    sums, squares = means[::-1].cumsum()[::-1], (means**2)[::-1].cumsum()[::-1]
    candidates = ((squares - sums**2 / left) / left**2)[: count // 2 + 1]
    largest = float(np.abs(series[len(series) // 2 :]).max())
    rounding = min(RELATIVE_ROUNDING * largest / unit, _HUGE) ** 2
    is_minimal = candidates <= candidates.min() * (1 + _TIE) + rounding / count
    return int(np.argmax(is_minimal)) * batch


_HUGE = 1e100  # its square is still a float
_TIE = 1e-12  # candidates within this share of the best are equal, and the earliest is chosen


# -- All of them in one call -----------------------------------------------------------------------

_SCHEMA = {
    "time": pl.Float64,
    "dropped": pl.Int64,
    "count": pl.Int64,
    "mean": pl.Float64,
    "low": pl.Float64,
    "high": pl.Float64,
    "effective": pl.Float64,
    "needed": pl.Int64,
    "is_too_short": pl.Boolean,
}


@selects(rows=("outcome", "start", "end"), own=("client",))
def steady_state(
    frame: Rows[Frame],
    column: str = "duration",
    by: str | Sequence[str] = (),
    *,
    precision: float = 0.05,
    confidence: float = 0.95,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Estimate a column's steady-state mean, its confidence interval and the required run length.

    This combines three steps: `warm_up` finds the initial values to discard,
    `effective_sample_size` widens the interval to account for autocorrelation, and `run_length`
    estimates how long the run must be. Values are discarded only if the beginning clearly differs
    from the rest. For skewed data, the interval extends further towards the long tail, but a few
    dozen such values still make it too narrow.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order.
        column: The numeric column. Null, NaN and infinite values are ignored. The `duration` of
            work is its latency: that of the successes, by start time, unless you select or group by
            the outcome.
        by: Columns to group by. By default, all rows form one group.
        precision: The target half-width of the confidence interval, as a fraction of the mean.
        confidence: The confidence level of the intervals.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per non-empty group, in order of first appearance, with the `by` columns and:

        - `time`: the start of the steady state
        - `dropped`, `count`: the number of values before and after that time
        - `mean`, `low`, `high`: the mean and its confidence interval, which needs at least 2 values
        - `effective`: the effective sample size
        - `needed`: the number of values required after the warm-up to reach `precision`
        - `is_too_short`: whether the run is short relative to its correlation time. If so, the
          interval is less reliable and `needed` may be far too low.

    Raises:
        ValueError: If a column is missing or not numeric, `precision` or `confidence` is out of
            range, or a `by` column clashes with a result column.

    Examples:
        >>> import polars as pl
        >>> waits = [0.0, 1.0, 3.0, 4.0, 5.0] + [6.0, 7.0, 6.0, 5.0, 6.0] * 8
        >>> run = pl.DataFrame({"time": range(45), "wait": waits})
        >>> steady_state(run, "wait").select("time", "dropped", "count", "mean").row(0)
        (5.0, 5, 40, 6.0)
    """
    del outcome, start, end  # applied by the decorator
    precision = require_positive("precision", precision)
    confidence = require_confidence(confidence)
    source = rows_with(frame, column, by, client, time)
    timed = Timed.of(source, time, column)
    groups = group_columns(timed.rows, by, reserved=[*_SCHEMA, "value"], given=source)
    timed = timed.used_by("steady_state", "Mean of {} after the warm-up", groups)
    rows, timed = values_over_time(timed, groups, frame, client)
    rows = rows.sort("time", maintain_order=True)
    found = [
        (*key, *_judged(part, precision, confidence))
        for key, part in parts(rows, timed.rows, groups)
    ]
    schema: dict[str, Any] = {name: rows.schema[name] for name in groups} | _SCHEMA
    means = pl.DataFrame(found, schema=schema, orient="row")
    if means["is_too_short"].any():
        timed = timed.noting(
            "where is_too_short is true, the values have not settled; use a longer run"
        )
    if (means["count"] > CLEARLY_CORRELATED * means["effective"]).any():
        caution = Note(
            statement_of(rests_on_one_run(frame)), f"{next_step(frame)} with `lab.percentiles`"
        )
        timed = replace(timed, about=replace(timed.about, cautions=(caution,)))
    return timed.summary(means, "time")


def _judged(part: pl.DataFrame, precision: float, confidence: float) -> tuple[Any, ...]:
    values = part["value"].to_numpy()
    dropped = warm_up(values)
    if dropped and not _is_transient(values[:dropped], values[dropped:]):
        dropped = 0
    steady = values[dropped:]
    count, mean = len(steady), float(np.mean(steady))
    low = high = needed = None
    is_short = is_too_short(steady)
    if count > 1:
        low, high = mean_interval(steady, confidence)
        if is_short and dropped and not _begins_outside(values, steady, float(np.ptp(steady))):
            whole = mean_interval(values, confidence)  # the warm-up may be one more fluctuation
            low, high = min(low, whole[0]), max(high, whole[1])
        if is_short and values.min() >= 0:  # as for waits
            low = max(low, 0.0)
        needed = run_length(steady, precision, confidence) if mean else None
    if needed is not None and needed >= 2**63:  # the mean is 0 except for rounding
        needed = None
    effective = effective_sample_size(steady)
    return part["time"][dropped], dropped, count, mean, low, high, effective, needed, is_short


_FIRST_VALUES = 5  # the beginning of a run is its first batch in MSER-5
_STANDARD_ERRORS = 3  # the usual three-sigma rule, for the difference of two mean ranks


def _begins_outside(
    first: NDArray[np.float64], rest: NDArray[np.float64], margin: float = 0.0
) -> bool:
    return not rest.min() - margin <= first[:_FIRST_VALUES].mean() <= rest.max() + margin


def _is_transient(first: NDArray[np.float64], rest: NDArray[np.float64]) -> bool:
    """Return whether a run begins outside its later range, or at clearly different ranks.

    MSER-5 also drops a beginning that has large values by chance. The rest then has too low a mean
    and too small a variance.
    """
    if _begins_outside(first, rest):
        return True
    ranks = ranked(np.concatenate([first, rest]))
    before, after = ranks[: len(first)], ranks[len(first) :]
    alike = inflation_of_mean(after)
    error = ranks.std() * math.sqrt(alike * (1 / len(first) + 1 / len(rest)))
    return bool(abs(before.mean() - after.mean()) > _STANDARD_ERRORS * error)
