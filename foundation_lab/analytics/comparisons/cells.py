"""Sums over the requests that have the same labels and lie in the same block of time.

The search needs only these sums, and there are usually far fewer cells than requests.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.comparisons.criteria import Measure
from foundation_lab.analytics.comparisons.populations import AFTER, BEFORE, Populations
from foundation_lab.analytics.streams.marking import USUAL, Thresholds
from foundation_lab.recording.storage.row_numbers import codes_among
from foundation_lab.recording.texts.secrets import column_without_secrets

BLOCKS: Final = 12
"""The blocks of each side. More would be too short for a slow spell, fewer would show no spread."""

FEWEST: Final = 10
"""A slice needs so many requests on each side."""

MAX_VALUES: Final = 200
"""Only the most frequent values of a column are tried as slices."""

SLOW: Final = 1.5
"""A request is in the tail if it takes this many times the earlier p95 of its route."""

_FOR_P95: Final = 100
"""A route with fewer earlier durations has no known p95, and so no tail."""

_SHORTEST: Final = 0.01
"""Durations count as at least this share of their route's median; else a few would dominate."""

NO_VALUE: Final = "(none)"

_LARGEST_KEY: Final = 2**62
_COUNTABLE: Final = 4
"""Keys are numbered by counting if their range is at most so many times their number."""


class SliceColumn(NamedTuple):
    """A column by which cells are sliced.

    Attributes:
        values: Its frequent values, without secrets.
        codes: For each cell, the position of its value; `len(values)` for a rare value.
        is_new: For each value, whether it was too rare before to be compared with itself.
        is_renamed: Whether most later requests have new values.
        lost_share: How far the share moved of the requests that lack it because they failed.
    """

    values: list[str]
    codes: np.ndarray
    is_new: np.ndarray
    is_renamed: bool
    lost_share: float = 0.0


@dataclass(frozen=True)
class Cells:
    """The cells of two sides.

    Attributes:
        of_request: The cell of each request.
        block: The block of each cell: below `BLOCKS` for the side before, else for the side after.
        columns: The columns that have more than one value.
        is_timed: Whether each request has a duration that can be held against earlier ones.
        sums: For each measure, the terms of `significance` for each cell.
    """

    of_request: np.ndarray
    block: np.ndarray
    columns: dict[str, SliceColumn]
    is_timed: np.ndarray
    sums: dict[Measure, np.ndarray]


def cells_of(sides: Populations, thresholds: Thresholds = USUAL) -> Cells:
    """Return the cells of two sides, with sums for the measures that both sides have data for."""
    counts = np.bincount(sides.side)
    block = np.concatenate(
        [side * BLOCKS + np.arange(count) * BLOCKS // count for side, count in enumerate(counts)]
    )
    columns = {each.name: _column(each, sides) for each in sides.labels.iter_columns()}
    varied = {name: column for name, column in columns.items() if column is not None}
    first, cell = _numbered([block, *(column.codes for column in varied.values())])
    terms = _terms(sides, thresholds)
    return Cells(
        of_request=cell,
        block=block[first],
        columns={name: each._replace(codes=each.codes[first]) for name, each in varied.items()},
        is_timed=terms["latency"][0] if "latency" in terms else np.zeros(len(cell), dtype=bool),
        sums={
            measure: np.array([np.bincount(cell, term) for term in own])
            for measure, own in terms.items()
        },
    )


# -- Private ---------------------------------------------------------------------------------------


def _only_failures_lack(labels: pl.Series, sides: Populations) -> bool:
    """Return whether a missing label is a result of failing, and so explains nothing.

    A request that is refused on its way reaches no route, and a dead letter has no consumer. The
    data look the same if a missing label causes the failure, so a user who names it gets its slice.
    """
    if sides.failed is None or labels.null_count() < FEWEST:
        return False
    return bool(sides.failed[labels.is_null().to_numpy()].all())


def _column(labels: pl.Series, sides: Populations) -> SliceColumn | None:
    """Return a column with a code for each request; ``None`` if it separates none of a side."""
    if labels.eq_missing(labels.first()).all():  # as most are, which saves hashing each row
        return None
    side, lost_share = sides.side, 0.0
    if not sides.are_named and _only_failures_lack(labels, sides):
        if labels.drop_nulls().n_unique() <= 1:
            return None
        lost_share = np.ptp(np.bincount(side, labels.is_null().to_numpy()) / np.bincount(side))
    else:
        labels = labels.fill_null(NO_VALUE)
    labels = labels.alias("value")
    counts = labels.drop_nulls().value_counts().filter(pl.col("count") >= FEWEST)
    values = counts.sort("count", "value", descending=[True, False])["value"][:MAX_VALUES]
    if values.is_empty():
        return None
    codes = codes_among(labels, values, len(values))
    by_side = np.bincount(2 * codes + side, minlength=2 * len(values) + 2).reshape(-1, 2)
    if np.count_nonzero(by_side, axis=0).max() == 1:
        return None
    is_new = by_side[:-1, BEFORE] < FEWEST
    later = by_side[:-1, AFTER]
    shown = column_without_secrets(values).to_list()
    return SliceColumn(
        shown, codes, is_new, bool(later[is_new].sum() > later.sum() / 2), lost_share
    )


def _numbered(codes: list[np.ndarray]) -> tuple[np.ndarray, np.ndarray]:
    """Number the combinations of codes; return a row of each, and the number of each row."""
    key = np.zeros(len(codes[0]), dtype=np.int64)
    for each in codes:
        size = int(each.max()) + 1
        if (int(key.max()) + 1) * size > _LARGEST_KEY:
            key = _ranks(key)
        key = key * size + each
    numbers = _ranks(key)
    rows = np.empty(numbers.max() + 1, dtype=np.int64)
    rows[numbers] = np.arange(len(numbers))
    return rows, numbers


def _ranks(values: np.ndarray) -> np.ndarray:
    """Return the position of each value among the distinct ones."""
    if values.max() < _COUNTABLE * len(values):  # counting is much faster than sorting
        occurs = np.zeros(values.max() + 1, dtype=bool)
        occurs[values] = True
        ranks: np.ndarray = (np.cumsum(occurs) - 1)[values]
        return ranks
    return (pl.Series(values).rank("dense").cast(pl.Int64) - 1).to_numpy()


def _terms(sides: Populations, thresholds: Thresholds) -> dict[Measure, tuple[np.ndarray, ...]]:
    """Return the terms of each measure. Each request is held against its own route before."""
    everything = np.ones(len(sides.side))
    strata = sides.strata.get_columns()
    stratum = _strata(strata, len(everything))
    terms: dict[Measure, tuple[np.ndarray, ...]] = {"traffic": (everything,)}
    is_shared = everything > 0 if sides.is_shared is None else sides.is_shared
    if sides.failed is not None:
        failed = sides.failed & is_shared
        is_rated = is_shared if sides.is_rated is None else is_shared & sides.is_rated
        known = [column for column in strata if not _only_failures_lack(column, sides)]
        own = stratum if len(known) == len(strata) else _strata(known, len(everything))
        terms["errors"] = _of_events(failed, everything * is_rated, own, sides.side)
    excess, slow_from = _against_usual_durations(sides, stratum, thresholds)
    is_timed = np.isfinite(excess) & is_shared
    if is_timed[sides.side == AFTER].any():
        excess = np.where(is_timed, excess, 0.0)
        terms["latency"] = (is_timed, excess, excess**2)
    if (has_tail := is_timed & np.isfinite(slow_from))[sides.side == AFTER].any():
        is_slow = (sides.duration > slow_from) & is_shared
        terms["tail"] = _of_events(is_slow, has_tail, stratum, sides.side)
    return terms


def _strata(columns: list[pl.Series], size: int) -> np.ndarray:
    return _numbered([*map(_codes, columns)])[1] if columns else np.zeros(size, dtype=np.int64)


def _codes(column: pl.Series) -> np.ndarray:
    labels = column.cast(pl.String).fill_null(NO_VALUE)
    return labels.cast(pl.Enum(labels.unique().sort())).to_physical().to_numpy()


def _against_usual_durations(
    sides: Populations, stratum: np.ndarray, thresholds: Thresholds
) -> tuple[np.ndarray, np.ndarray]:
    """Return the logarithm of each duration over its route's usual one, and where its tail is."""
    is_positive = sides.duration > 0
    resolution = sides.duration[is_positive].min() if is_positive.any() else 1.0
    is_earlier = (sides.side == BEFORE) & np.isfinite(sides.duration)
    duration = pl.col("duration")
    limit = SLOW * pl.max_horizontal(duration.quantile(0.95), resolution)
    if thresholds.harm > USUAL.harm:  # a slowdown that does not count must not return as outliers
        limit = pl.max_horizontal(limit, (1 + thresholds.harm) * duration.quantile(0.99))
    usual = (
        pl.DataFrame({"stratum": stratum[is_earlier], "duration": sides.duration[is_earlier]})
        .group_by("stratum")
        .agg(duration.median(), slow=pl.when(pl.len() >= _FOR_P95).then(limit))
    )
    median, slow = np.full((2, stratum.max() + 1), np.nan)
    median[usual["stratum"].to_numpy()] = usual["duration"].to_numpy()
    slow[usual["stratum"].to_numpy()] = usual["slow"].to_numpy()
    shortest = np.maximum(resolution / 2, _SHORTEST * median)  # a logged 0 has no logarithm
    logarithm = np.log(np.maximum(sides.duration, shortest[stratum]))
    totals = np.bincount(stratum[is_earlier], logarithm[is_earlier], len(slow))
    with np.errstate(invalid="ignore"):  # a new route has no usual duration
        mean = totals / np.bincount(stratum[is_earlier], minlength=len(slow))
    return logarithm - mean[stratum], slow[stratum]


def _of_events(
    happened: np.ndarray, counts: np.ndarray, stratum: np.ndarray, side: np.ndarray
) -> tuple[np.ndarray, ...]:
    """Return trials, events, and the chance of an event that each request's route had before."""
    earlier = counts * (side == BEFORE)
    trials, events = np.bincount(stratum, earlier), np.bincount(stratum, earlier * happened)
    overall = (events.sum() + 0.5) / (trials.sum() + 1)  # Jeffreys' prior, so it is never 0
    chance = (events + FEWEST * overall) / (trials + FEWEST)  # a rare route is like all others
    return counts, happened, counts * chance[stratum]
