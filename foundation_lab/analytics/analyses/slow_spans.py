"""Traces the slow periods of an application to the inner spans that caused them.

`lab.anomalies` and `lab.trends` detect the periods, but list a slow call together with every span
around it. Comparing the critical paths inside and outside a period shows which one added the time.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakKeyDictionary

import polars as pl

from foundation_lab.analytics.analyses import api
from foundation_lab.analytics.analyses.breakdown.wording import on_largest_spans
from foundation_lab.analytics.analyses.correlations.inner_spans import self_times, span_names
from foundation_lab.analytics.usage.blocking import NEGLIGIBLE
from foundation_lab.experiments.anomalies import anomalies as find_anomalies
from foundation_lab.prose import code
from foundation_lab.recording.work.custom_events import own_work_of
from foundation_lab.recording.work.declared.span_tree import span_tree
from foundation_lab.reporting.findings.wording import LISTED
from foundation_lab.units.formatting import duration_text, joined
from foundation_lab.units.values import Formatter

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.work.declared.span_tree import SpanTree
    from foundation_lab.reporting.findings.evidence import Evidence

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


def slowdowns(evidence: Evidence) -> list[Slowdown]:
    """Return the slowdowns that delayed the outermost spans most. No inner span is repeated."""
    if evidence not in _FOUND:
        tree = span_tree(evidence.recording) if evidence.has_inner_spans else None
        _FOUND[evidence] = [] if tree is None else _merged(list(_traced(evidence, tree)))
    return _FOUND[evidence]


def span_lines(evidence: Evidence) -> list[str]:
    """Return a clause for each slowdown, or else for where the slowest spans spend their time."""
    write = Formatter(evidence.recording.clock)
    return [_clause(each, write) for each in slowdowns(evidence)] or [
        on_largest_spans(stream, duration_text(mean), shares)
        for stream, mean, shares in _largest_stages(evidence)
    ]


_FOUND: Final[WeakKeyDictionary[Evidence, list[Slowdown]]] = WeakKeyDictionary()


def _clause(slowdown: Slowdown, write: Formatter) -> str:
    inner, outer = joined([*map(code, slowdown.inner)], " and "), code(slowdown.outer)
    change = (
        f"from a mean of {duration_text(slowdown.baseline)} to {duration_text(slowdown.value)} "
        f"({write.span(slowdown.start, slowdown.end)})"
    )
    if 2 * slowdown.added > slowdown.value - slowdown.baseline:
        return f"{inner} slowed down {outer} {change}"
    return f"{outer} slowed down {change}; {inner} added {duration_text(slowdown.added)} of that"


def _largest_stages(evidence: Evidence) -> Iterator[tuple[str, float, dict[str, float]]]:
    """Yield the slowest streams, each with its mean and the share of its largest stage.

    A span's own time may be a wait for its children's pool, so the next stage is then added.
    """
    if not evidence.has_inner_spans or evidence.breakdown is None:
        return
    span_of = span_names(evidence.recording)
    for rows in evidence.breakdown.frame.partition_by("stream")[:LISTED]:
        stream, ranked = (
            rows["stream"][0],
            rows.sort("slowest", descending=True, maintain_order=True),
        )
        largest = ranked.head(2 if ranked["stage"][0] == span_of[stream] else 1)
        yield stream, float(rows["slowest"].sum()), dict(largest["stage", "slowest_share"].rows())


def _slow_periods(evidence: Evidence) -> Iterator[tuple[str, float, float]]:
    """Yield each span with a period in which it degraded. Anomalies have the more exact times."""
    has_risen = (pl.col("outcome") == "found") & (pl.col("value") > pl.col("baseline"))
    anomalies, trends = (
        evidence.analysis(analyse).frame.filter(has_risen).head(_MOST_TRACED)
        for analyse in (find_anomalies, api.trends)
    )
    span_of = span_names(evidence.recording)
    for stream, start, end in anomalies["stream", "start", "end"].iter_rows():
        yield span_of[stream], start, end
    for stream, start, end, shape in trends["stream", "start", "end", "shape"].iter_rows():
        if stream not in anomalies["stream"]:
            yield span_of[stream], (start + end) / 2 if shape == "gradual" else start, end


def _traced(evidence: Evidence, tree: SpanTree) -> Iterator[Slowdown]:
    """Yield a slowdown for each slow period and each outermost span that it notably delayed."""
    run, counts = evidence.recording, evidence.recording.counts
    times_of = cache(lambda name: self_times(tree, run.work(name)))
    # A single span around the whole program has no baseline, so its children take its place.
    repeated = {name for name in own_work_of(run) if counts.get(f"{name}.start", 0) > 1}
    tops = [name for name, callers in tree.callers.items() if repeated.isdisjoint(callers)]
    roots = repeated & {*tree.roots, *tops}
    for span, start, end in _slow_periods(evidence):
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
                if len(old.inner) < LISTED:
                    added = old.added + new.added * new.spans / old.spans
                    kept[place] = old._replace(inner=old.inner + new.inner, added=added)
                break
        else:
            kept.append(new)
    return kept[:LISTED]
