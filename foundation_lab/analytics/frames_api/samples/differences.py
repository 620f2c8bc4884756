"""Comparison of two runs, or of two periods: the difference of a percentile with its interval."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import astuple, dataclass, replace
from functools import partial
from typing import Any

import numpy as np
import polars as pl

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.arguments import require_confidence
from foundation_lab.analytics.display import About, Described, about_of, as_sentence, described
from foundation_lab.analytics.frames import (
    as_polars,
    has_time,
    holds_seconds,
    sorted_by_time,
    time_name,
    values_of,
)
from foundation_lab.analytics.frames_api.samples.pairs import Sample, paired
from foundation_lab.analytics.outcomes import (
    Outcome,
    is_large_change,
    next_step,
    rests_on_one_run,
    undecided,
)
from foundation_lab.analytics.stats.autocorrelation import inflation_of_share, is_correlated
from foundation_lab.analytics.stats.floats import Numbers, magnitude
from foundation_lab.analytics.stats.intervals import (
    clustered_interval,
    mean_error,
    mean_error_of_series,
)
from foundation_lab.analytics.stats.quantiles import measured
from foundation_lab.analytics.subjects import (
    in_model_time,
    messages_instead,
    require_calls,
    rows_text,
    warn_of_rows,
)
from foundation_lab.formatting import value_text
from foundation_lab.presentation.prose import Note, statement_of
from foundation_lab.recording.inputs import opens_two_paths

_MIN_VALUES = 10  # a convention: fewer values say little about any quantile
_NEGLIGIBLE = 1e-15  # weight of a value that is too far from the quantile to count


@dataclass(frozen=True, slots=True)
class QuantileDifference(Described):
    """Result of `quantile_difference`.

    Attributes:
        first: The quantile of the first values.
        second: The quantile of the second values.
        difference: `second` - `first`.
        low: Lower end of the confidence interval of the difference.
        high: Upper end of the interval.
        superiority: Probability that a random value of the second frame is larger than a random
            value of the first; a tie counts as half. It is 0.5 if neither tends to be larger.
    """

    first: float
    second: float
    difference: float
    low: float
    high: float
    superiority: float

    @property
    def is_significant(self) -> bool:
        """Whether the interval excludes 0."""
        return self.low > 0 or self.high < 0

    def _repr_html_(self) -> str:
        about = about_of(self) or About(title="Change of the quantile")
        first, second, difference, low, high = (
            value_text(each, is_seconds=about.is_seconds) for each in astuple(self)[:5]
        )
        verdict = "is significant" if self.is_significant else "may be chance"
        sentence = (
            f"{about.title}: from {first} to {second}. The difference of {difference} "
            f"({low} to {high}) {verdict}."
        )
        return as_sentence(sentence, about)


@explains_keywords
@opens_two_paths
def quantile_difference(
    first: Any,
    second: Any,
    column: str = "duration",
    q: float = 0.99,
    *,
    confidence: float = 0.95,
) -> QuantileDifference:
    """Return by how much a quantile differs between two frames, with a confidence interval.

    The interval uses the exact bootstrap standard error (Maritz and Jarrett, "A Note on Estimating
    the Variance of the Sample Median", Journal of the American Statistical Association 73, 1978),
    so it needs no random numbers. If both frames have a column `time`, `start` or `timestamp`, the
    interval allows for autocorrelation, such as that of latencies while a queue is long. Otherwise
    it assumes independent values. The interval is wide and asymmetric if the values beyond the
    quantile come from a few periods with long queues. A run and its replay are compared in pairs,
    as in `compare_samples`.

    Args:
        first: Rows of the first run; a frame of polars or pandas.
        second: Rows of the second run.
        column: Numeric column to compare; null, NaN and infinite values are ignored.
        q: The quantile, between 0 and 1.
        confidence: Confidence level of the interval.

    Returns:
        A `QuantileDifference`, in the unit of `column`.

    Raises:
        ValueError: A column is unknown or not numeric, a frame has fewer than 10 values or too few
            for this quantile, or `q` or `confidence` is not between 0 and 1.

    Examples:
        >>> import polars as pl
        >>> before = pl.DataFrame({"duration": [float(n) for n in range(1000)]})
        >>> after = before.with_columns(pl.col("duration") + 100)
        >>> found = quantile_difference(before, after, q=0.5)
        >>> found.difference, found.is_significant, round(found.superiority, 3)
        (100.0, True, 0.595)
    """
    if not 0 < q < 1:
        raise ValueError(
            f"q={q!r} is invalid. Expected a number > 0 and < 1, such as 0.99 for the 99th "
            "percentile."
        )
    confidence = require_confidence(confidence)
    first, second = (messages_instead(each, column=column) for each in (first, second))
    is_series = all(has_time(values_of(frame, column)[0]) for frame in (first, second))
    before, after = (
        _sample(argument, frame, column, _needed(q))
        for argument, frame in (("first", first), ("second", second))
    )
    old, new = statistic(before.values, q), statistic(after.values, q)
    comparison = Comparison(before, after, is_series=is_series)
    low, high = comparison.interval(q, confidence)
    superiority = _superiority(before.values, after.values)
    found = QuantileDifference(old, new, new - old, low, high, superiority)
    rows, column, _ = values_of(first, column)
    about = About(
        "quantile_difference",
        f"Change of p{100 * q:g} of {column}",
        f"from {rows_text(rows)} to {rows_text(as_polars(second)[0])}",
        column=column,
        is_seconds=holds_seconds(rows, first, column),
        in_model_time=in_model_time(first, rows),
        notes=warn_of_rows(first) or warn_of_rows(second),
        outcome=outcome_of(old, new, low, high, before),
    )
    unproven = []
    if about.outcome is Outcome.UNDECIDED:
        unproven.append(change_text(f"p{100 * q:g}", old, new, is_seconds=about.is_seconds))
    return described(found, weighed(about, [comparison], unproven, first))


@explains_keywords
@opens_two_paths
def effect_size(first: Any, second: Any, column: str = "duration") -> float:
    """Return by how much the values of one frame tend to exceed those of another (Cliff's delta).

    Source: Cliff, "Dominance statistics: Ordinal analyses to answer ordinal questions",
    Psychological Bulletin 114 (1993).

    Args:
        first: Rows of the first run; a frame of polars or pandas.
        second: Rows of the second run.
        column: Numeric column to compare; null, NaN and infinite values are ignored.

    Returns:
        1 if all of the second values are larger than all of the first, -1 if all are smaller, and 0
        if neither tends to be larger.

    Raises:
        ValueError: The column is unknown or not numeric, or a frame has no values.

    Examples:
        >>> import polars as pl
        >>> before = pl.DataFrame({"duration": [1.0, 2.0, 3.0]})
        >>> effect_size(before, before.with_columns(pl.col("duration") + 10))
        1.0
    """
    first, second = (messages_instead(each, column=column) for each in (first, second))
    before, after = _sample("first", first, column, 1), _sample("second", second, column, 1)
    if not warn_of_rows(first):
        warn_of_rows(second)
    return cliffs_delta(before.values, after.values)


def cliffs_delta(before: Numbers, after: Numbers) -> float:
    """Return the effect size of two series of values in any order."""
    return 2 * _superiority(before, after) - 1


def is_enough(values: Numbers, q: float | None) -> bool:
    """Return whether there are enough values for the interval of a quantile, or of the mean."""
    return len(values) >= (_MIN_VALUES if q is None else _needed(q))


def statistic(values: Numbers, q: float | None) -> float:
    """Return a quantile, or the mean."""
    return float(values.mean() if q is None else np.quantile(values, q))


class Comparison:
    """Two samples whose means and quantiles are compared.

    Args:
        first: The values of the first run.
        second: Those of the second.
        is_series: Whether they are in time order, so that intervals allow for autocorrelation.

    Attributes:
        pairs: Their sections if they share their random numbers, and else ``None``.
    """

    def __init__(self, first: Sample, second: Sample, *, is_series: bool) -> None:
        self._runs, self._is_series = (first.values, second.values), is_series
        self.pairs = paired(first, second) if is_series else None

    @property
    def is_correlated(self) -> bool:
        """Whether successive values of either run are clearly alike."""
        return self._is_series and any(map(is_correlated, self._runs))

    def interval(self, q: float | None, confidence: float) -> tuple[float, float]:
        """Return the confidence interval of the difference of two quantiles, or of the means.

        For means, it is Welch's interval. For quantiles, the distances to the ends of their own
        intervals are added like standard errors (method of variance estimates recovery).
        """
        before, after = self._runs
        difference = statistic(after, q) - statistic(before, q)
        if q is None:
            below = above = _welch_radius(before, after, confidence, is_series=self._is_series)
        else:
            old, new = (
                _margins(run, q, confidence, is_series=self._is_series) for run in self._runs
            )
            below, above = math.hypot(new[0], old[1]), math.hypot(new[1], old[0])
        low, high = difference - below, difference + above
        if self.pairs is None:
            return low, high
        # A short fault changes only one section, so pairs do not always know more.
        of_pairs = self.pairs.interval(partial(statistic, q=q), confidence)
        return max(low, of_pairs[0]), min(high, of_pairs[1])


def sample_of(rows: pl.DataFrame, column: str, time: str = "time") -> Sample:
    """Return the finite values of a column, in time order if there is a time column."""
    rows = sorted_by_time(rows, time)
    values = measured(rows, column)
    is_known = values.is_finite().fill_null(value=False)
    is_work = column == "duration" and has_time(rows, time)
    starts = rows.get_column(
        "start" if "start" in rows.columns else time_name(rows, time), default=None
    )
    if starts is None or not (starts.dtype.is_numeric() or starts.dtype.is_temporal()):
        return Sample(values.filter(is_known).to_numpy())
    moments = starts.filter(is_known).to_physical().cast(pl.Float64)
    return Sample(values.filter(is_known).to_numpy(), moments.to_numpy(), is_work)


def weighed(
    about: About, comparisons: Sequence[Comparison], unproven: Sequence[str], source: object
) -> About:
    """Return an `About` with the cautions and the notes of some comparisons.

    Args:
        about: What the result is about.
        comparisons: Those of all its groups.
        unproven: The large differences that are not significant, in words.
        source: The first run as it was given.
    """
    cautions = [undecided(", and ".join(unproven), source)] if unproven else []
    if any(comparison.is_correlated for comparison in comparisons):
        cautions.append(rests_on_one_run(source))
    notes = []
    if of_pairs := [one.pairs.signs for one in comparisons if one.pairs is not None]:
        signs = np.concatenate(of_pairs)
        notes.append(
            "the runs use common random numbers, so they are compared in pairs: of "
            f"{len(signs):,} values, {(signs > 0).sum():,} rose and {(signs < 0).sum():,} fell"
        )
    # Only `what_changed` compares sweeps.
    step = f"{next_step(source)} with `analytics.what_changed`"
    advice = [Note(statement_of(caution), step) for caution in cautions]
    return replace(about, cautions=(*about.cautions, *advice), notes=(*notes, *about.notes))


def change_text(name: str, first: float, second: float, *, is_seconds: bool) -> str:
    """Return a difference in words, such as "the mean went from 19 ms to 3.6 s"."""
    old, new = (value_text(figure, is_seconds=is_seconds) for figure in (first, second))
    return f"the {name} went from {old} to {new}"


def outcome_of(first: float, second: float, low: float, high: float, sample: Sample) -> Outcome:
    """Return the outcome of a difference with this interval, given the first run's values.

    Values of both signs have no natural 0, so twice their level means nothing.
    """
    is_large = is_large_change(first, second) and not sample.values.min() < 0 < sample.values.max()
    return Outcome.of(is_significant=low > 0 or high < 0, is_large=is_large)


# -- private ---------------------------------------------------------------------------------------


def _welch_radius(before: Numbers, after: Numbers, confidence: float, *, is_series: bool) -> float:
    from scipy.special import stdtrit  # noqa: PLC0415 - scipy is slow to import

    sides = [
        mean_error_of_series(run, confidence) if is_series else mean_error(run)
        for run in (before, after)
    ]
    total = math.hypot(*(error for error, _ in sides))
    if total == 0:
        return 0.0
    degrees = 1 / sum((error / total) ** 4 / own for error, own in sides)
    return float(stdtrit(degrees, (1 + confidence) / 2)) * total


def _margins(
    values: Numbers, q: float, confidence: float, *, is_series: bool
) -> tuple[float, float]:
    """Return the distances from a quantile to the lower and the upper end of its interval."""
    from scipy.special import betainc, ndtri  # noqa: PLC0415 - scipy is slow to import

    ordered = np.sort(values)
    if is_series and (ends := clustered_interval(values, ordered, q, confidence)):
        middle = statistic(values, q)
        return middle - ends[0], ends[1] - middle
    count = len(values)
    rank = min(max(round(q * count + 0.5), 1), count)
    reach = 10 * math.isqrt(min(rank, count - rank + 1)) + 50  # beyond it, weights are negligible
    places = np.arange(max(rank - reach, 0), min(rank + reach, count) + 1)
    weights = np.diff(betainc(rank, count - rank + 1, places / count))
    counts = weights > _NEGLIGIBLE
    near, weights = ordered[places[:-1][counts]] - ordered[rank - 1], weights[counts]
    unit = magnitude(near)
    variance = float(weights @ ((near - weights @ near) / unit) ** 2)
    if is_series:
        variance *= inflation_of_share(values > ordered[rank - 1])
    room = float(ndtri((1 + confidence) / 2)) * unit * math.sqrt(variance)
    return room, room


def _sample(argument: str, frame: Any, column: str, needed: int) -> Sample:
    require_calls(frame)
    rows, column, _ = values_of(frame, column)
    sample = sample_of(rows, column)
    if len(sample.values) < needed:
        raise ValueError(
            f"The {argument} sample has {len(sample.values)} values in {column!r}, but this "
            f"comparison needs at least {needed}. Use a longer run or a quantile closer to 0.5."
        )
    return sample


def _needed(q: float) -> int:
    return max(_MIN_VALUES, round(2 / min(q, 1 - q))) if 0 < q < 1 else _MIN_VALUES


def _superiority(before: Numbers, after: Numbers) -> float:
    """Return the chance that a value of `after` exceeds one of `before`, in any order."""
    before = np.sort(before)
    below = np.searchsorted(before, after, side="left")
    equal = np.searchsorted(before, after, side="right") - below
    return float((below + equal / 2).mean() / len(before))
