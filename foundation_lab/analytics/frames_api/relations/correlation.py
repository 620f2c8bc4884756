"""Cross-correlation: two series compared at several time lags."""

from __future__ import annotations

import math
from collections.abc import Mapping
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, cast

import numpy as np
import polars as pl

from foundation_lab._interface.keywords import either
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.arguments import (
    require_columns,
    require_count,
    require_not_negative,
    window_length,
)
from foundation_lab.analytics.display import as_sentence
from foundation_lab.analytics.frames import Frame, Rows, Timed, as_polars
from foundation_lab.analytics.named_series.windows import tumbled
from foundation_lab.analytics.runs import RUN, Runs, for_each_run
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.stats.pearson import EQUAL_STRENGTH, pearson
from foundation_lab.analytics.stats.ranks import ranked
from foundation_lab.clock import Moment
from foundation_lab.formatting import duration_text
from foundation_lab.quantities import seconds
from foundation_lab.recording.dataframes import column_name

if TYPE_CHECKING:
    from numpy.typing import NDArray

_ROUNDING = 1e-9  # relative to the window: float division may put 0.3 / 0.1 just below 3


class BestLag(NamedTuple):
    """The lag (seconds) of the strongest correlation, the correlation and its number of pairs."""

    lag: float
    correlation: float
    pairs: int

    def _repr_html_(self) -> str:
        order = f"{'follows' if self.lag > 0 else 'leads'} by {duration_text(abs(self.lag))}"
        when = f"when the second series {order}" if self.lag else "without a lag"
        return as_sentence(
            f"The correlation is strongest {when}: {self.correlation:.2f}, of {self.pairs:,} pairs."
        )


@selects()
def lag_correlation(
    frame: Rows[Frame] | Runs[Frame],
    first: str,
    second: str,
    *,
    window: float | str | timedelta | None = None,
    max_lag: float | str | timedelta,
    min_pairs: int = 10,
    time: str = "time",
    width: float | str | timedelta | None = None,
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute the cross-correlation of two columns at every lag from -`max_lag` to `max_lag`.

    **A positive lag means that `second` follows `first`**: at lag L, `first` at time t is paired
    with `second` at time t + L. Both columns are first averaged over tumbling windows, so they may
    be sampled irregularly, and empty windows are ignored. Note that two series that both trend or
    are both periodic correlate at many lags.

    `spearman` is the Pearson correlation of the ranks, with ties assigned their mean rank. The
    method follows Box, Jenkins and Reinsel, "Time Series Analysis", except that each lag uses the
    mean and standard deviation of its own pairs.

    Args:
        frame: A polars or pandas dataframe with two numeric columns, such as the result of `align`.
            Pass a dict of runs to analyse each one, with its key in a leading `run` column.
        first: The column that may lead.
        second: The column that may follow.
        window: The window length and the step between lags, in seconds or as a string such as
            ``"5m"``.
        max_lag: The largest lag, in the same form.
        min_pairs: The minimum number of pairs. Lags with fewer have a null correlation, because a
            few points easily correlate by chance.
        time: The time column, containing seconds, datetimes, durations or date strings.
        width: An older alias of `window`.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per lag in ascending order, with `lag` (seconds), `pearson`, `spearman` and `pairs`
        (Int64). The coefficients range from -1 to 1, and are null if a column is constant or has
        too few pairs.

    Raises:
        ValueError: If a column is missing or not numeric, `window` is not positive, `max_lag` is
            negative or not shorter than the series, or `min_pairs` is less than 3.

    Examples:
        >>> import polars as pl
        >>> times = [0.0, 1.0, 2.0, 3.0, 4.0]
        >>> load = pl.DataFrame({"time": times, "api": [0, 5, 0, 1, 0], "db": [3, 0, 5, 0, 1]})
        >>> found = lag_correlation(load, "api", "db", window=1.0, max_lag=1.0, min_pairs=3)
        >>> best = best_lag(found)
        >>> best.lag, round(best.correlation, 6), best.pairs
        (1.0, 1.0, 4)
    """
    del client, outcome, start, end  # applied by the decorator
    window = either(window=window, width=width)
    if isinstance(frame, Mapping):
        of_runs = for_each_run(
            lag_correlation,
            frame,
            first,
            second,
            window=window,
            max_lag=max_lag,
            min_pairs=min_pairs,
            time=time,
        )
        return cast("Frame", of_runs)
    length, max_lag = window_length(window), seconds(max_lag, "max_lag")
    first, second = column_name(first), column_name(second)
    timed = Timed.of(frame, time).with_numbers(frame, "first", first)
    rows = timed.with_numbers(frame, "second", second).rows
    require_not_negative("max_lag", max_lag)
    min_pairs = require_count("min_pairs", min_pairs, least=3)
    start = timed.start_of_windows(length)
    leader, follower = (_means(rows, name, length, start) for name in (first, second))
    steps = math.floor(max_lag / length + _ROUNDING)
    if steps >= len(leader):
        raise ValueError(
            f"max_lag={max_lag!r} must be shorter than the series ({len(leader) * length} seconds)."
        )
    lags = [
        (step * length, *_correlations(*_shifted(leader, follower, step), min_pairs))
        for step in range(-steps, steps + 1)
    ]
    schema = {"lag": pl.Float64, "pearson": pl.Float64, "spearman": pl.Float64, "pairs": pl.Int64}
    timed = timed.used_by("lag_correlation", f"Correlation of {first} and {second}", window=length)
    timed = timed.noting(f"at a positive lag, {second} follows {first}")
    return timed.converted(pl.DataFrame(lags, schema=schema, orient="row"), seconds=["lag"])


@explains_keywords
def best_lag(correlations: Any, method: Literal["pearson", "spearman"] = "pearson") -> BestLag:
    """Return the lag with the strongest correlation, positive or negative.

    Args:
        correlations: The result of `lag_correlation`.
        method: Column to compare.

    Returns:
        A `BestLag`. Of equally strong lags, the one nearest to 0; of L and -L, the negative one.

    Raises:
        ValueError: The column is unknown, or every correlation is null.

    Examples:
        >>> import polars as pl
        >>> lags = {"lag": [-1.0, 0.0, 1.0], "pearson": [0.2, -0.9, 0.5], "pairs": [20, 21, 20]}
        >>> best_lag(pl.DataFrame(lags))
        BestLag(lag=0.0, correlation=-0.9, pairs=21)
    """
    lags, _ = as_polars(correlations)
    if not {"lag", "pairs"} <= set(lags.columns):
        raise ValueError(
            "Expected a dataframe with 'lag' and 'pairs' columns. Pass the result of "
            "lag_correlation, or use correlations to find the best lag for each pair."
        )
    if RUN in lags.columns and lags[RUN].n_unique() > 1:
        raise ValueError(
            "The dataframe contains correlations from several runs. Filter by run first."
        )
    require_columns(lags, "method", [method])
    known = lags.filter(pl.col(method).cast(pl.Float64).is_not_nan())
    if known.is_empty():
        raise ValueError(
            f"The correlation for method={method!r} is undefined at every lag. Use longer series, "
            "and check that neither is constant."
        )
    size = pl.col(method).abs()
    strongest = known.filter(size >= size.max() - EQUAL_STRENGTH).sort(pl.col("lag").abs(), "lag")
    return BestLag(*strongest.select("lag", method, "pairs").row(0))


def _means(
    frame: pl.DataFrame, column: str, width: float, start: float | None
) -> NDArray[np.float64]:
    time = frame["time"].cast(pl.Float64)
    if start is None:
        start = 0.0 if time.is_empty() else float(time.to_numpy().min())
    return tumbled(frame, width, column, (), start=start, end=None)["mean"].to_numpy()


def _shifted(
    leader: NDArray[np.float64], follower: NDArray[np.float64], step: int
) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Return the finite pairs of a value of `leader` and the value of `follower` `step` later."""
    size = len(leader)
    now = leader[max(0, -step) : size - max(0, step)]
    later = follower[max(0, step) : size - max(0, -step)]
    both = np.isfinite(now) & np.isfinite(later)
    return now[both], later[both]


def _correlations(
    now: NDArray[np.float64], later: NDArray[np.float64], min_pairs: int
) -> tuple[float | None, float | None, int]:
    pairs = len(now)
    linear = float(pearson(now, later)) if pairs >= min_pairs else math.nan
    if math.isnan(linear):
        return None, None, pairs
    return linear, float(pearson(ranked(now), ranked(later))), pairs
