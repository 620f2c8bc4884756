"""Traces the slow periods of an application to the inner spans that caused them.

`lab.anomalies` and `lab.trends` detect the periods, but list a slow call together with every span
around it. Comparing the critical paths inside and outside a period shows which one added the time.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.analyses.breakdown.wording import on_largest_spans
from foundation_lab.analytics.analyses.correlations.inner_spans import self_times, span_names
from foundation_lab.analytics.toolkit import Formatter, code
from foundation_lab.analytics.utilisation.blocking import NEGLIGIBLE
from foundation_lab.recording.work.custom_events import own_work_of
from foundation_lab.recording.work.declared.span_tree import span_tree
from foundation_lab.recording.work.kinds import work_named, work_of
from foundation_lab.units.formatting import duration_text, joined

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.toolkit import Analysis
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.work.declared.span_tree import SpanTree

_MOST_LISTED: Final = 3
"""The slowdowns that are kept, and the inner spans of each."""

_MOST_TRACED: Final = 20
"""Only the largest anomalies and trends are traced, since each is compared with every caller."""


class Slowdown(NamedTuple):
    """A period in which some `inner` spans raised the mean latency of an `outer` one.

    `added` is their part of the increase, and `spans` counts the outer spans in the period.
    """

    inner: tuple[str, ...]
    outer: str
    start: float
    end: float
    baseline: float
    value: float
    added: float
    spans: int


def has_inner_spans(run: Events) -> bool:
    """Return whether a recording is of an application whose spans wait for other spans."""
    tree = span_tree(run)
    if tree is None:
        return False
    own = {work.kind.name for work in work_of(run) if len(work.ended)}
    return not own.isdisjoint(tree.with_children)


def slowdowns(run: Events, anomalies: Analysis, trends: Analysis) -> list[Slowdown]:
    """Return the slowdowns that delayed the outermost spans most. No inner span is repeated."""
    tree = span_tree(run)
    if tree is None:
        return []
    return _merged(list(_traced(run, tree, _slow_periods(run, anomalies.frame, trends.frame))))


def on_slowdowns(run: Events, found: Sequence[Slowdown]) -> list[str]:
    """Return a clause for each slowdown."""
    return [_clause(each, Formatter(run.clock)) for each in found]


def on_largest_stages(run: Events, breakdown: Analysis) -> Iterator[str]:
    """Yield a clause on where each of the slowest streams spends its time.

    A span's own time may be a wait for its children's pool, so the next stage is then added.
    """
    span_of = span_names(run)
    for rows in breakdown.frame.partition_by("stream")[:_MOST_LISTED]:
        stream = rows["stream"][0]
        ranked = rows.sort("slowest", descending=True, maintain_order=True)
        largest = ranked.head(2 if ranked["stage"][0] == span_of[stream] else 1)
        shares = dict(largest["stage", "slowest_share"].rows())
        yield on_largest_spans(stream, duration_text(float(rows["slowest"].sum())), shares)


def _clause(slowdown: Slowdown, write: Formatter) -> str:
    inner, outer = joined([*map(code, slowdown.inner)], " and "), code(slowdown.outer)
    change = (
        f"from a mean of {duration_text(slowdown.baseline)} to {duration_text(slowdown.value)} "
        f"({write.span(slowdown.start, slowdown.end)})"
    )
    if 2 * slowdown.added > slowdown.value - slowdown.baseline:
        return f"{inner} slowed down {outer} {change}"
    return f"{outer} slowed down {change}; {inner} added {duration_text(slowdown.added)} of that"


def _slow_periods(run: Events, *frames: pl.DataFrame) -> Iterator[tuple[str, float, float]]:
    """Yield each span with a period in which it degraded. Anomalies have the more exact times."""
    has_risen = (pl.col("outcome") == "found") & (pl.col("value") > pl.col("baseline"))
    anomalies, trends = (frame.filter(has_risen).head(_MOST_TRACED) for frame in frames)
    span_of = span_names(run)
    for stream, start, end in anomalies["stream", "start", "end"].iter_rows():
        yield span_of[stream], start, end
    for stream, start, end, shape in trends["stream", "start", "end", "shape"].iter_rows():
        if stream not in anomalies["stream"]:
            yield span_of[stream], (start + end) / 2 if shape == "gradual" else start, end


def _traced(
    run: Events, tree: SpanTree, periods: Iterator[tuple[str, float, float]]
) -> Iterator[Slowdown]:
    """Yield a slowdown for each slow period and each outermost span that it notably delayed."""
    times_of = cache(lambda name: self_times(tree, work_named(run, name).listed))
    # A single span around the whole program has no baseline, so its children take its place.
    repeated = {name for name in own_work_of(run) if run.counts.get(f"{name}.start", 0) > 1}
    tops = [name for name, callers in tree.callers.items() if repeated.isdisjoint(callers)]
    roots = repeated & {*tree.roots, *tops}
    for span, start, end in periods:
        if span not in tree.callers:
            continue
        if (own := _compared(*times_of(span), start, end)) is None:
            continue
        inner = max(own.added, key=own.added.__getitem__)
        if own.added[inner] < NEGLIGIBLE * own.baseline:
            continue  # only its error rate rose
        for outer in sorted(roots & tree.callers[inner]):
            change = _compared(*times_of(outer), start, end)
            if change is None:
                continue
            added = change.added.get(inner, 0)
            if min(added, change.value - change.baseline) > NEGLIGIBLE * change.baseline:
                means = change.baseline, change.value
                yield Slowdown((inner,), outer, start, end, *means, added, change.spans)


class _Change(NamedTuple):
    """The mean latency outside and inside a period, and each stage's part of the difference."""

    baseline: float
    value: float
    added: dict[str, float]
    spans: int


def _compared(spans: pl.DataFrame, steps: pl.DataFrame, start: float, end: float) -> _Change | None:
    is_inside = pl.col("start").is_between(start, end)
    count = len(spans.filter(is_inside))
    if steps.is_empty() or count in {0, len(spans)}:
        return None

    def inside(time: str) -> pl.Expr:
        return pl.col(time).filter(is_inside).sum() / count

    def outside(time: str) -> pl.Expr:
        return pl.col(time).filter(~is_inside).sum() / (len(spans) - count)

    means = steps.group_by("stage", maintain_order=True).agg(
        baseline=outside("self_time"),
        value=inside("self_time"),
        limit=inside("total") - outside("total"),  # see `inner_spans`
    )
    added = {stage: min(value - base, limit) for stage, base, value, limit in means.iter_rows()}
    return _Change(float(means["baseline"].sum()), float(means["value"].sum()), added, count)


def _merged(found: list[Slowdown]) -> list[Slowdown]:
    """Join the spans that delayed a caller together, such as a query and the wait for its pool."""
    kept: list[Slowdown] = []
    for new in sorted(found, key=lambda each: -each.added * each.spans):
        if any(new.inner[0] in old.inner for old in kept):
            continue
        for place, old in enumerate(kept):
            if old.outer == new.outer and new.start < old.end and old.start < new.end:
                if len(old.inner) < _MOST_LISTED:
                    added = old.added + new.added * new.spans / old.spans
                    kept[place] = old._replace(inner=old.inner + new.inner, added=added)
                break
        else:
            kept.append(new)
    return kept[:_MOST_LISTED]
