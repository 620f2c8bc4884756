"""The tree that an application's spans form, and the critical paths through it.

Each instant of a span belongs to one child, or is the span's *self time* if no child is running:

    page       |--------------------------|
    cache        |--|
    db           |--------|                       concurrent with `cache`, and ends last
    render                  |------|
    audit                            |--------|   outlives `page`, which thus did not wait
    path       ..dddddddddd.rrrrrrrr.......

A child's share is divided among its own children in the same way. In a SimPy model, a span also
waits for resources, so `span_steps` follows its process instead.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from functools import cache
from math import inf
from operator import itemgetter
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.simpy_processes.steps import STEP_SCHEMA
from foundation_lab.recording.work.declared.span_table import span_table
from foundation_lab.telemetry.context import ABANDONED_FOR
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events

_Share = tuple[int, float, float]
"""The row of a span, and the start and end of an interval that belongs to it."""


@once_per_recording
def span_tree(recording: Events) -> SpanTree | None:
    """Return the spans of an application, or ``None`` for any other recording.

    A period shares the tree of its run. A saved period has none, since it lacks later children.
    """
    run = whole_run(recording)
    if run is not recording:
        return span_tree(run)
    is_complete = run.facts.is_of_application and run.facts.whole_run is None
    return SpanTree(span_table(run)) if is_complete else None


class SpanTree:
    """The rows of a `span_table`, each below the span that may have waited for it.

    Attributes:
        roots: The names whose spans mostly have no parent, apart from recursive calls.
        callers: For each name, the other names that wait for it, directly or indirectly.
        with_children: The names that wait for another name.
        background: For each name, the names of the spans within it that outlived their parents.
    """

    def __init__(self, spans: pl.DataFrame) -> None:
        self._names: list[str] = spans["name"].to_list()
        # As in `Recording.work`, so that the steps of a span add up to exactly its duration.
        starts = (spans["time"] - spans["duration"]).fill_null(spans["start"])
        self._starts: list[float] = starts.to_list()
        self._ends: list[float] = spans["time"].fill_null(inf).to_list()
        # An abandoned generator holds nobody up, however late it is closed.
        left = enumerate(spans["time"] - spans[ABANDONED_FOR])
        self._abandoned: dict[int, float] = {row: time for row, time in left if time is not None}
        self._is_ok: list[bool] = spans["is_ok"].fill_null(value=False).to_list()
        self._children: dict[int, list[int]] = defaultdict(list)
        self._outermost: dict[str, int] = {}  # rows by id, without recursive calls
        self.callers: dict[str, set[str]] = {name: set() for name in self._names}
        self.background: dict[str, set[str]] = {name: set() for name in self.callers}
        self._link(spans)
        self.with_children = {name for names in self.callers.values() for name in names}
        self.roots = self._root_names(spans)

    def without_recursion(self, work: pl.DataFrame) -> pl.DataFrame:
        """Return the finished spans that are not part of another span with the same name."""
        is_kept = [span_id in self._outermost for span_id in work["span_id"]]
        return work.filter(pl.Series(is_kept, dtype=pl.Boolean))

    def steps(self, work: pl.DataFrame) -> pl.DataFrame:
        """Return the critical path of each span in a result of `without_recursion`."""
        found = [
            (journey, self._names[span], False, start, end)
            for journey, span_id in enumerate(work["span_id"])
            for span, start, end in self._path(self._outermost[span_id])
        ]
        return pl.DataFrame(found, STEP_SCHEMA, orient="row")

    def all_steps(self, work: pl.DataFrame) -> pl.DataFrame:
        """Return the `steps`, and also the self times of the branches off the critical path."""
        found = []
        for journey, span_id in enumerate(work["span_id"]):
            root = self._outermost[span_id]
            pending = [(root, self._ends[root])]
            while pending:
                span, limit = pending.pop()
                limit = min(limit, self._ends[span])
                children = self._children.get(span, ())
                pending += [(child, min(limit, self._awaited_until(child))) for child in children]
                shares = self._shares(span) if children else [(span, self._starts[span], limit)]
                found += [
                    (journey, self._names[span], False, start, min(end, limit))
                    for owner, start, end in shares
                    if owner == span and start < min(end, limit)
                ]
        return pl.DataFrame(found, STEP_SCHEMA, orient="row")

    def _link(self, spans: pl.DataFrame) -> None:
        """Attach each span to its parent, which always has an earlier row."""
        ids, sequences = spans["span_id"].to_list(), spans["sequence"].to_list()
        extended = cache(lambda names, name: names | {name})  # most spans share their ancestry
        lineages: list[frozenset[str]] = []
        for span, (name, parent) in enumerate(zip(self._names, spans["parent"], strict=True)):
            above: frozenset[str] = frozenset()
            if parent is not None and self._outlives(span, parent, sequences):
                for caller in lineages[parent]:
                    self.background[caller].add(name)
            elif parent is not None:
                above = lineages[parent]
                self._children[parent].append(span)
                self.callers[name] |= above - {name}
            lineages.append(extended(above, name))
            if name not in above and sequences[span] is not None:
                self._outermost[ids[span]] = span

    def _outlives(self, span: int, parent: int, sequences: list[int]) -> bool:
        """Return whether a parent went on without a span. One that failed may have timed out."""
        if span in self._abandoned and reached(self._abandoned[span], now=self._ends[parent]):
            return False
        if self._is_ok[parent]:
            return self._ends[span] == inf or sequences[span] > sequences[parent]
        return self._starts[span] >= self._ends[parent]

    def _awaited_until(self, span: int) -> float:
        return self._abandoned.get(span, self._ends[span])

    def _root_names(self, spans: pl.DataFrame) -> list[str]:
        parents = spans["parent"].to_list()
        totals = Counter(self._names[span] for span in self._outermost.values())
        # A span that never ends, such as one around a server's main loop, is no request.
        at_top = Counter(
            self._names[span]
            for span in self._outermost.values()
            if parents[span] is None or self._names[parents[span]] not in totals
        )
        return [name for name in at_top if 2 * at_top[name] >= totals[name]] or list(at_top)

    def _path(self, root: int) -> Iterator[_Share]:
        """Yield the self times on a critical path. Spans may nest deeper than Python's stack."""
        known: dict[int, list[_Share]] = {}
        pending = [(root, self._starts[root], self._ends[root])]
        while pending:
            span, start, end = pending.pop()
            if span not in self._children:
                yield span, start, end
                continue
            if span not in known:
                known[span] = [each for each in self._shares(span) if each[1] < each[2]][::-1]
            shares = known[span]
            for index in range(bisect_right(shares, start, key=itemgetter(2)), len(shares)):
                owner, since, until = shares[index]
                if since >= end:
                    break
                share = owner, max(since, start), min(until, end)
                if owner == span:
                    yield share
                else:
                    pending.append(share)

    def _shares(self, span: int) -> Iterator[_Share]:
        """Divide a span between itself and its children, from its end backwards.

        A child was held up by the sibling that ended last before it started. A sibling that was
        still running then cannot have held it up, and only fills the gaps in that chain.
        """
        starts, first, last = self._starts, self._starts[span], self._ends[span]
        # Of children that end together, as in a hedged call, the successful one was waited for.
        by_end = sorted(
            (min(self._awaited_until(child), last), self._is_ok[child], -starts[child], child)
            for child in self._children[span]
        )
        now, overlapping, overlap_start = last, span, inf
        for end, _, _, child in [*reversed(by_end), (first, True, first, span)]:
            if end <= now:
                middle = min(max(overlap_start, end), now)
                yield overlapping, middle, now
                yield span, end, middle
                now = max(starts[child], first)
                yield child, now, end
            elif starts[child] < overlap_start:
                overlapping, overlap_start = child, starts[child]
