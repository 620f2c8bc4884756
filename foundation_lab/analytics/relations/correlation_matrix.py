"""Correlation of all pairs of series, each at its best lag."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, cast

import numpy as np
import polars as pl

from foundation_lab._suggestions import explains_keywords
from foundation_lab.analytics.arguments import (
    group_columns,
    positive_seconds,
    require_not_negative,
)
from foundation_lab.analytics.calls.call_trees import TREE
from foundation_lab.analytics.floats import DURATION_DIGITS, Numbers, usual_step
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.relations.correlation import EQUAL_STRENGTH, pearson
from foundation_lab.analytics.relations.correlation_significance import (
    Pairs,
    deviations,
    p_values,
)
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.series.windows import (
    align,
    every_window,
    numbered,
    red_metrics,
    round_window,
)
from foundation_lab.analytics.subjects import are_samples, measures_of, require_calls, unmixed
from foundation_lab.errors import warn
from foundation_lab.formatting import count_text
from foundation_lab.quantities import seconds
from foundation_lab.recording import dataframes
from foundation_lab.recording.call_roles import has_role
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.sessions.table import are_sessions
from foundation_lab.recording.work.kinds import kind_of_rows

SIGNIFICANT = 0.05
"""The p-value below which two series are said to move together."""

MOST_GROUPS = 500
"""The number of groups that are compared. They form 124,750 pairs, which take some seconds."""

_MOST_LAGS = 60
"""The lags that are tried in each direction by default. Each one makes the test stricter."""

_VALUES_PER_LAG = 4
"""The default lags also reach at most a quarter of the series, so that most values have a pair."""

_NAMED = 4  # columns that fit into a title
_MIN_VALUES = 10  # pairs: a few points correlate by chance
_IMPRECISE = 1e-5  # share of all squares below which a difference of sums has lost too many digits
_SCHEMA = {
    "first": pl.String,
    "second": pl.String,
    "lag": pl.Float64,
    "correlation": pl.Float64,
    "pairs": pl.Int64,
    "p_value": pl.Float64,
}


@explains_keywords
def correlations(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str | Sequence[str] | None = None,
    by: str | Sequence[str] | None = None,
    window: float | str | None = None,
    *,
    max_lag: float | str | None = None,
    time: str = "time",
) -> Frame:
    """Return the strongest correlation of each pair of series, and the lag at which it occurs.

    There is one series for each value of `by`, such as each service, or else one for each numeric
    column of the frame. Each series is first averaged over time windows, starting with the window
    that contains the first row. Windows without a value are ignored.

    Of a recording or its calls, the series are the mean durations of the services; those of a
    single service are its rate, its error ratio and the mean duration of its successful calls. The
    same holds for model calls, the uses of resources and own events, where a resource is a service.
    Clients, and wrappers such as retries, repeat the durations of what they call. They are left out
    if two other services remain, unless both `by` and `window` are given.

    The p-value is that of Pearson's correlation, using the effective sample size to account for
    autocorrelation (Bartlett, Journal of the Royal Statistical Society 98, 1935). It is multiplied
    by the number of lags and the number of series pairs tried (Bonferroni), because even two random
    series correlate strongly at some lag. A p-value below 0.05 indicates that the two series move
    together. For skewed values and rare events, the p-value comes from an approximate permutation
    test.

    Args:
        frame: Rows in any order; a frame of polars or pandas.
            A dict of runs gives the result of each, with its key in a first column `run`.
        column: With `by`, the numeric column to average. If it is omitted, rows are counted in the
            given `window`; without one, `value` or `duration` is averaged. Without `by`, the
            columns to compare; if omitted, all with numbers or durations, except identifiers.
        by: Columns whose values name the series. Of more than 500 series, those with the most rows
            are compared, with a warning.
        window: Length of a window and step between lags, in seconds or as text: ``"5m"``. The
            default is that of `tumbling`, or for columns the usual distance between two rows.
        max_lag: Largest lag, likewise; by default 60 windows, and at most a quarter of the series.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        One row per pair, the most significant first: `first`, `second`, `lag` (seconds, positive if
        the second series follows the first), `correlation` (-1 to 1), `pairs` (of windows that were
        compared) and `p_value`. The last four are null if a series is constant or too short.

    Raises:
        ValueError: A column is unknown or not numeric, `window` is not above 0, or
            `max_lag` is negative.

    Examples:
        >>> import polars as pl
        >>> queue = [0, 5, 0, 1, 0, 7, 2, 0, 3, 0, 0, 6, 1, 4, 0, 2] * 4
        >>> load = pl.DataFrame({"time": range(64), "web": queue, "db": [0, 0, *queue[:-2]]})
        >>> correlations(load, max_lag=5).select("first", "second", "lag", "pairs").rows()
        [('web', 'db', 2.0, 62)]
    """
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(correlations, frame, column, by, window, max_lag=max_lag, time=time)
        return cast("Frame", of_runs)
    require_calls(frame)
    if by is not None and not (column is None or isinstance(column, str)):
        raise ValueError(f"column={column!r}: with `by`, give one column")
    if by is None:
        timed, series, length = _without_groups(frame, column, window, time)
    else:
        source = unmixed(frame, by) if window is None else frame
        timed, series, length = _of_groups(
            source, column, by, window, time, keeps_all=window is not None
        )
    columns = [values.cast(pl.Float64).to_numpy() for values in series]
    values = np.array(columns).reshape(series.width, series.height)
    values = np.where(np.isfinite(values), values, np.nan)
    if timed.about.is_seconds:
        values = np.array([_level_constant(row) for row in values]).reshape(values.shape)
    if max_lag is None:
        steps = min(_MOST_LAGS, values.shape[1] // _VALUES_PER_LAG)
    else:
        max_lag = seconds(max_lag, "max_lag")
        require_not_negative("max_lag", max_lag)
        steps = min(math.floor(max_lag / length + 1e-9), max(values.shape[1] - 1, 0))
    found = _strongest(series.columns, values, steps).with_columns(pl.col("lag") * length)
    by_strength = ["p_value", pl.col("correlation").abs()]
    found = found.sort(by_strength, descending=[False, True], nulls_last=True, maintain_order=True)
    return timed.noting(_finding(found)).converted(found, seconds=["lag"])


def _level_constant(durations: Numbers) -> Numbers:
    """Return the durations, rounded if they differ by nothing else than rounding."""
    rounded = durations.round(DURATION_DIGITS)
    return rounded if len(set(rounded[np.isfinite(rounded)])) == 1 else durations


def _finding(pairs: pl.DataFrame) -> str:
    """Return the strongest of the significant correlations in words, or why there is none."""
    if pairs.is_empty():
        return "there are fewer than two series to compare"
    if not pairs["correlation"].count():
        return f"no two series vary and have {_MIN_VALUES} windows in common"
    significant = pairs.filter(pl.col("p_value") < SIGNIFICANT)
    if significant.is_empty():
        return "no pair moves together more than by chance"
    best = significant.sort(pl.col("correlation").abs(), maintain_order=True).row(-1, named=True)
    return (
        f"significant: {len(significant):,} of {count_text(len(pairs), 'pair')}; the strongest is "
        f"{best['first']} with {best['second']} ({best['correlation']:.2f})"
    )


# -- series ----------------------------------------------------------------------------------------


def _without_groups(
    frame: Rows[Frame], column: str | Sequence[str] | None, window: float | str | None, time: str
) -> tuple[Timed[Frame], pl.DataFrame, float]:
    """Return the input, a column for each series with a row for each window, and their length."""
    timed = Timed.of(frame, time)
    if column is None and are_samples(timed.rows):
        return _of_groups(frame, "value", ["metric", "labels"], window, time)
    if column is not None:
        labels = [column] if isinstance(column, (str, int)) else column
        names = [dataframes.column_name(label) for label in labels]
    else:
        keys = {timed.name, *dataframes.index_columns(frame)}
        names = [name for name in measures_of(timed.rows) if name not in keys]
    are_calls = {*TREE, "outcome", "duration"} <= set(timed.rows.columns)
    is_other_work = column is None and kind_of_rows(timed.rows) and not are_sessions(timed.rows)
    if is_other_work or (are_calls and names == ["duration"]):
        if timed.rows["service"].n_unique() > 1:
            return _of_groups(unmixed(frame, "service"), "duration", "service", window, time)
        return _of_one_service(unmixed(frame), window, time)
    series, length = _averaged(timed.with_numbers(frame, "column", *names), names, window)
    title = f"Correlations of {', '.join(names) if 0 < len(names) <= _NAMED else 'the columns'}"
    return timed.used_by("correlations", title, window=length), series, length


def _of_groups(
    frame: Rows[Frame],
    column: Any,
    groups: str | Sequence[str],
    window: float | str | None,
    time: str,
    *,
    keeps_all: bool = False,
) -> tuple[Timed[Frame], pl.DataFrame, float]:
    """Return what `_without_groups` returns, with a series for each group."""
    timed = Timed.of(frame, time, column or dataframes.series_name(frame))
    if not timed.column and window is None:
        usual = [name for name in ("value", "duration") if name in timed.rows.columns]
        timed = Timed.of(frame, time, usual[0]) if usual else timed
    groups = group_columns(timed.rows, groups)
    if not groups:
        raise ValueError("by is empty; name a column, or leave it out")
    by = groups[0]
    notes: list[str] = []
    if groups == ["service"] and timed.column == "duration":
        timed, notes = _set_aside_relays(timed, keeps_all=keeps_all)
    rows = timed.rows.with_columns(_name_of_group(groups)) if groups[1:] else timed.rows
    rows = _keep_largest_groups(rows, by)
    length = round_window(rows, by) if window is None else seconds(window, "window")
    rows = rows.with_columns(pl.col("time") - (timed.start_of_windows(length) or 0))
    needed = dict.fromkeys(filter(None, ["time", by, timed.column]))
    windows = align(rows.select(*needed), length, timed.column or None, by)
    numbers, _ = numbered(rows.drop_nulls(by)["time"].cast(pl.Float64), length)
    series = windows.filter(pl.int_range(pl.len()) >= pl.lit(numbers).min()).drop("time")
    if not timed.column and isinstance(frame, Recording):
        warn(
            "these are correlations of the numbers of calls, which all follow the load; for those "
            "of their durations, give column='duration'"
        )
    title = "Correlations of mean {}" if timed.column else "Correlations of counts"
    timed = timed.used_by("correlations", title, groups, window=length)
    return timed.noting(*notes), series, length


def _name_of_group(groups: Sequence[str]) -> pl.Expr:
    """Return the values of several columns as one text; a metric without labels is just a name."""
    values = [pl.col(name).cast(pl.String).replace("{}", None) for name in groups]
    return pl.concat_str(values, separator=" ", ignore_nulls=True).alias(groups[0])


def _set_aside_relays(timed: Timed[Frame], *, keeps_all: bool) -> tuple[Timed[Frame], list[str]]:
    """Return the calls without the services that only pass calls on, and a note that names them."""
    calls = timed.rows
    if not {"kind", "sequence", "parent"} <= set(calls.columns) or not calls["parent"].count():
        return timed, []
    passes_on = (has_role("client") | has_role("wrapper")).all()
    parents = calls["parent"].drop_nulls().cast(calls.schema["sequence"], strict=False)
    has_callees = pl.col("sequence").is_in(parents.implode()).any()
    by_service = calls.drop_nulls("service").group_by("service", maintain_order=True)
    services = by_service.agg(is_relay=passes_on & has_callees)
    relays = services.filter("is_relay")["service"]
    if relays.is_empty():
        return timed, []
    names = ", ".join(relays.head(_NAMED)) + ", ..." * (len(relays) > _NAMED)
    reason = "clients and wrappers repeat the durations of what they call"
    if keeps_all or len(services) - len(relays) < 2:
        return timed, [f"{reason}: {names}"]
    others = calls.filter(~pl.col("service").is_in(relays.implode()))
    return timed.of_rows(others), [f"left out: {names}, because {reason}"]


def _keep_largest_groups(rows: pl.DataFrame, by: str) -> pl.DataFrame:
    sizes = rows.select(group=by).drop_nulls().group_by("group", maintain_order=True).len()
    if len(sizes) <= MOST_GROUPS:
        return rows
    warn(
        f"by={by!r} has {len(sizes):,} values, too many to compare in pairs; these are the "
        f"correlations of the {MOST_GROUPS} with the most rows. To choose others, filter the rows"
    )
    largest = sizes.sort("len", descending=True, maintain_order=True).head(MOST_GROUPS)
    return rows.filter(pl.col(by).is_in(largest["group"].implode()))


def _of_one_service(
    calls: Rows[Frame], window: float | str | None, time: str
) -> tuple[Timed[Frame], pl.DataFrame, float]:
    """Return what `_without_groups` returns, for the load, the errors and the durations."""
    timed = Timed.of(calls, time, "duration")
    length = round_window(timed.rows) if window is None else positive_seconds("window", window)
    time_in_windows = pl.col("time") - (timed.start_of_windows(length) or 0)
    windows = red_metrics(timed.rows.select(time_in_windows, "duration", "outcome"), window=length)
    # The calls may cover the first and the last window only in part.
    whole = windows.filter(pl.col("count").cum_sum() > 0)[1:-1]
    series = whole.select("rate", "error_ratio", duration="mean")
    title = "Correlations of rate, errors and mean duration"
    return timed.used_by("correlations", title, window=length), series, length


def _averaged(
    timed: Timed[Frame], names: Sequence[str], window: float | str | None
) -> tuple[pl.DataFrame, float]:
    """Return the mean of each column in each window, and the length of a window."""
    rows = timed.rows
    times = rows["time"].cast(pl.Float64)
    length = usual_step(times) if window is None else positive_seconds("window", window)
    start = None if window is None else timed.start_of_windows(length)
    windows, _ = numbered(times, length, start)
    means = (
        rows.select(windows, *(pl.col(name).cast(pl.Float64).fill_nan(None) for name in names))
        .group_by("window")
        .mean()
    )
    grid = every_window(means["window"])
    return grid.join(means, on="window", how="left", maintain_order="left").drop("window"), length


# -- correlation -----------------------------------------------------------------------------------


def _strongest(names: list[str], values: Numbers, steps: int) -> pl.DataFrame:
    """Return the rows of `correlations` for the rows of a matrix, with the lags in columns."""
    if len(values) < 2 or not values.size:
        return pl.DataFrame(schema=_SCHEMA)
    by_first = _best_lags(values, steps)
    lags, strengths, counts = (np.concatenate(each) for each in zip(*by_first, strict=True))
    first, second = np.triu_indices(len(values), 1)
    tried = (2 * steps + 1) * len(lags)
    chances = p_values(values, Pairs(first, second, lags), strengths, counts, tried)
    labels = pl.Series(names)
    columns = labels[first], labels[second], lags, strengths, counts, chances
    return pl.DataFrame(dict(zip(_SCHEMA, columns, strict=True)), _SCHEMA).fill_nan(None)


def _best_lags(values: Numbers, steps: int) -> Iterator[tuple[Numbers, Numbers, Numbers]]:
    """Yield for each series the best lag, correlation and number of pairs with each later one."""
    count, length = values.shape
    known = np.isfinite(values)
    centred = np.array([deviations(row) for row in values])
    limits = _IMPRECISE * (centred**2).sum(1, keepdims=True)
    size = _fast_size(length + steps)
    lags = np.arange(-steps, steps + 1)
    spectra = [np.fft.rfft(part, size) for part in (known.astype(float), centred, centred**2)]

    def summed(first: int, of_first: int, of_second: int) -> Numbers:
        """Return the sums of products of one series with each later one, at every lag."""
        product = spectra[of_first][first].conj() * spectra[of_second][first + 1 :]
        return np.asarray(np.fft.irfft(product, size)[:, lags])

    is_complete = bool(known.all())
    edges = _edges(centred, lags) if is_complete else None
    for first in range(count - 1):
        if edges is None:
            pairs = np.rint(summed(first, 0, 0))
            one, other = summed(first, 1, 0), summed(first, 0, 1)
            one_squares, other_squares = summed(first, 2, 0), summed(first, 0, 2)
        else:
            pairs = np.broadcast_to(length - np.abs(lags), (count - first - 1, len(lags)))
            one, one_squares = (each[first] for each in edges[0])
            other, other_squares = (each[first + 1 :] for each in edges[1])
        few = np.maximum(pairs, 1)
        both = summed(first, 1, 1) - one * other / few
        spreads = [one_squares - one**2 / few, other_squares - other**2 / few]
        is_enough = (pairs >= _MIN_VALUES) & (limits[first] * limits[first + 1 :] > 0)
        is_known = is_enough & (spreads[0] > limits[first]) & (spreads[1] > limits[first + 1 :])
        scale = np.sqrt(np.where(is_known, spreads[0] * spreads[1], 1.0))
        strength = np.where(is_known, np.clip(both / scale, -1, 1), np.nan)
        # At these lags, a huge value has no partner, but has taken the digits of the sums.
        rows, at = np.nonzero(is_enough & ~is_known)
        imprecise = Pairs(np.full(len(rows), first), first + 1 + rows, lags[at])
        for block, now, later in imprecise.aligned(values):
            strength[rows[block], at[block]] = pearson(now, later)
        order = np.argsort(np.abs(lags), kind="stable")
        sizes = np.nan_to_num(np.abs(strength[:, order]), nan=-1.0)
        best = order[(sizes >= sizes.max(1, keepdims=True) - EQUAL_STRENGTH).argmax(1)]
        rows = np.arange(len(best))
        yield lags[best], strength[rows, best], pairs[rows, best].astype(np.int64)


def _fast_size(least: int) -> int:
    """Return a size with small prime factors, at most a quarter larger, for a Fourier transform."""
    return min(odd << ((least - 1) // odd).bit_length() for odd in (1, 3, 5, 15))


def _edges(centred: Numbers, lags: Numbers) -> list[list[Numbers]]:
    """Return the sums of values and squares over the part that each lag compares.

    The first list is for the series that leads at positive lags, the second for the other.
    """
    length = centred.shape[1]
    sums = []
    for part in (centred, centred**2):
        total = np.concatenate([np.zeros((len(part), 1)), part.cumsum(1)], axis=1)
        sums.append(
            [total[:, length - each.clip(0)] - total[:, (-each).clip(0)] for each in (lags, -lags)]
        )
    return [[sums[0][side], sums[1][side]] for side in (0, 1)]
