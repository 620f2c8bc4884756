"""Estimates by how much the clock of each call is ahead of that of its request.

A call starts after its caller and, if it is awaited, ends before it. It also starts after the calls
that it follows. Each of these facts limits the offset between the clocks of two hosts. The offsets
are those nearest to 0 that keep all limits (a simple temporal network).

Clocks also drift, and hosts without names count as one. So a server's span that still lies just
outside the successful span of its client, and is not longer, is moved inside it.

Logs name no parents, so `formats.assembly.clock_skew` must allow for skew to find them at all.
"""

from __future__ import annotations

from typing import Final

import numpy as np
import polars as pl

from foundation_lab.recording.traces.span_order import NANO, TICK
from foundation_lab.recording.traces.trees import NO_ROW, Numbers, Trees, find_parents

_MOST_DRIFT: Final = 0.1
"""Clocks that NTP keeps differ by fewer seconds. A span further off ran after the answer."""

_EXCEPTIONS: Final = 0.01
"""The share of calls that may break a limit, as after a step of a clock."""

_STANDARD_ERRORS: Final = 3
"""A caller waits for a call if it lasts longer whenever the call does. This correlation must be
this many standard errors above 0, which is the usual three-sigma rule."""

_MAX_CALLERS: Final = 300
"""The spans of each host from which the order of its calls is judged. The order is the same in most
of them, so more would only cost time."""

_MAX_CALLS: Final = 12
"""The first calls of each such span that are examined. They are compared in pairs, so the cost
grows with the square of this number."""

_FEWEST_PAIRS: Final = 10
"""Two calls that were seen together less often than this may follow each other by chance."""

_CLOSER: Final = 2
"""A call waits for another if its start follows the other's end this many times as closely as it
follows the other's start. The value is a convention."""

_LEAST, _MOST = pl.col("least"), pl.col("most")
_IS_REMOTE: Final = pl.col("clock") != pl.col("outer_clock")


def remove_skew(calls: pl.DataFrame, trees: Trees | None = None) -> pl.DataFrame:
    """Return calls with their `skew` in seconds, which is subtracted from `start` and `time`.

    The calls of one `service` and `instance` share a clock. A call that `is_orphan` gets the usual
    skew of its clock. Frames may lack `instance`, `route` and `is_orphan`.
    """
    if not calls["parent"].count():
        return calls.with_columns(skew=0.0)
    trees = Trees(find_parents(calls)) if trees is None else trees
    spans = calls.select(
        pl.col("start", "time").cast(pl.Float64),
        pl.col("kind", "outcome").cast(pl.String),
        clock=_number_groups(calls, "service", "instance"),
        site=_number_groups(calls, "service", "route"),
    )
    links = _link_spans(spans, trees.parents)

    offset = pl.lit(pl.Series(_estimate_offsets(links)))
    drift = (_LEAST - offset).clip(lower_bound=0) + (_MOST - offset).clip(upper_bound=0)
    must_fit = pl.col("is_answer") & (_LEAST <= _MOST) & (drift.abs() <= _MOST_DRIFT)
    skews = np.zeros(len(calls))
    skews[links["row"]] = links.select(offset + pl.when(must_fit).then(drift).otherwise(0))[:, 0]
    for level in trees.levels[1:]:
        skews[level] += skews[trees.parents[level]]

    if "is_orphan" in calls.columns and calls["is_orphan"].any():
        roots = trees.roots()
        rows = spans.select("clock", skew=skews, is_cut_off=calls["is_orphan"].gather(roots))
        usual = pl.col("skew").filter(~pl.col("is_cut_off")).median().over("clock")
        skews += rows.select(pl.when("is_cut_off").then(usual).fill_null(0)).to_numpy()[roots, 0]
    return calls.with_columns(pl.col("start", "time") - pl.Series(skews), skew=skews)


def _number_groups(calls: pl.DataFrame, *names: str) -> pl.Series:
    """Return for each row the first row that is equal in those of the columns that exist."""
    keys = [each for each in names if each in calls.columns]
    return calls.select(keys).with_row_index().select(pl.first("index").over(keys)).to_series()


def _link_spans(spans: pl.DataFrame, parents: Numbers) -> pl.DataFrame:
    """Return the spans that have a parent, each with the `least` and the `most` skew that fit."""
    rows = np.flatnonzero(parents != NO_ROW)
    outer = spans[parents[rows]].select(pl.all().name.prefix("outer_"))
    links = spans[rows].with_columns(outer, row=rows, parent=parents[rows])
    kind, outer_kind = pl.col("kind"), pl.col("outer_kind")
    # A consumer that polls may have begun its span before the message was sent.
    after_sending = pl.when(kind == "consumer").then("time").otherwise("start")
    may_be_awaited = kind.ne_missing("consumer") & outer_kind.ne_missing("producer")
    late = pl.col("time") - pl.col("outer_time")
    return links.with_columns(
        most=after_sending - pl.col("outer_start"),
        least=pl.when(may_be_awaited, pl.col("outer_outcome").fill_null("ok") == "ok").then(late),
        is_answer=(kind == "server") & (outer_kind == "client"),
        pair=_number_groups(links, "outer_clock", "clock"),
    )


def _estimate_offsets(links: pl.DataFrame) -> Numbers:
    """Return by how much the clock of each span is usually ahead of that of its parent."""
    limits = _limit_offsets(links.filter(_IS_REMOTE))
    least, most = np.zeros((2, len(links)))  # by the number of the pair of clocks
    least[limits["pair"]], most[limits["pair"]] = limits["least"], limits["most"]
    # Within a tick, a span may stick out only because its start was rounded.
    least[(least > 0) & (least < TICK * NANO)] = 0
    most[(most < 0) & (most > -TICK * NANO)] = 0
    alone = np.clip(0, least, most)

    # Each round passes the limits on to one more call, as in the method of Bellman and Ford.
    first, second, overlaps = (each.to_numpy() for each in _find_orders(links))
    for _ in range(_MAX_CALLS):
        np.maximum.at(least, first, least[second] + overlaps)
    offsets = np.clip(0, least, most)
    for _ in range(_MAX_CALLS):
        np.minimum.at(offsets, second, offsets[first] - overlaps)

    hosts = links["outer_clock"].to_numpy()
    is_contradicted = np.isin(hosts, hosts[offsets < least - NANO])
    return np.asarray(np.where(is_contradicted, alone, offsets)[links["pair"]])


def _limit_offsets(links: pl.DataFrame) -> pl.DataFrame:
    """Return for each pair of clocks the `least` and the `most` offset with which calls fit."""
    least, most = _LEAST.quantile(1 - _EXCEPTIONS, "linear"), _MOST.quantile(_EXCEPTIONS, "linear")
    # The end of a caller follows the end of a call that it waits for, and else only its start.
    duration = pl.col("time") - pl.col("start")
    after_start = duration - _LEAST
    is_correlated = (
        pl.corr(duration, after_start).fill_nan(0) * _LEAST.count().sqrt() > _STANDARD_ERRORS
    )
    is_awaited = (least <= 0) | (is_correlated & (_LEAST.std() < after_start.std()))
    # If no offset fits nearly all calls, as with coarse clocks, the usual call must fit.
    varies = is_awaited & (least > most)
    usual_least = pl.min_horizontal(_LEAST.median(), _MOST.median())
    return links.group_by("pair").agg(
        least=pl.when(varies).then(usual_least).when(is_awaited).then(least).fill_null(-np.inf),
        most=pl.when(varies).then(_MOST.median()).otherwise(most).fill_null(np.inf),
    )


def _find_orders(links: pl.DataFrame) -> pl.DataFrame:
    """Return the `pair` of two calls of which the next waits for the first, and their overlap.

    The start of such a call follows the end of the other much more closely than its start.
    """
    parent = pl.col("parent")
    calls_others = parent.is_in(parent.filter(_IS_REMOTE).implode())
    caller = parent.rank("dense")
    judged = (
        links.filter(calls_others, parent.is_duplicated(), pl.col("start").is_not_null())
        .filter((caller % (1 + caller.max() // _MAX_CALLERS) == 0).over("outer_clock"))
        .select(parent, "pair", "outer_site", "site", "start", "time")
        .sort("start", maintain_order=True)
        .filter(pl.int_range(pl.len()).over(parent) < _MAX_CALLS)
        .with_columns(repeat=pl.int_range(pl.len()).over(parent, "site"))
    )
    overlap, lead = (pl.col(name) - pl.col("start_next") for name in ("time", "start"))
    after_end, after_start = ((each - each.median()).abs().mean() for each in (overlap, lead))
    # Calls that overlap only now and then say nothing about the clocks.
    largest = overlap.quantile(1 - _EXCEPTIONS, "linear")
    to_remove = pl.when(overlap.median() > 0).then(largest).otherwise(largest.clip(upper_bound=0))
    follows = (pl.len() >= _FEWEST_PAIRS) & (_CLOSER * after_end < after_start)
    return (
        judged.join(judged, on=["parent", "outer_site"], suffix="_next")
        .filter(pl.col("pair") != pl.col("pair_next"))
        .group_by("pair", "pair_next", "outer_site", "site", "site_next", "repeat", "repeat_next")
        .agg(overlap=to_remove, follows=follows)
        .filter("follows")
        .select("pair", "pair_next", "overlap")
    )
