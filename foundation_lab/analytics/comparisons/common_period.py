"""The work of two runs within the period that both of them cover.

That period begins after any warm-up. If Ctrl-C ended one run at 20 of 60 s, it ends at 20 s, or the
other run would seem worse for an outage at 40 s that both have. Both are then taken as they stood
at 20 s, because only one of them can show what became of the work in flight.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING

from foundation_lab.analytics.comparisons.replicates import RunTallies, Work
from foundation_lab.analytics.streams.end_to_end import derived_work
from foundation_lab.analytics.streams.ledger import items_of, ledger_of, parts_of
from foundation_lab.analytics.streams.unfinished import unfinished_in
from foundation_lab.analytics.utilisation.reading import period_of
from foundation_lab.recording.missing_data.cautions import ends_early
from foundation_lab.recording.work.attributes import PREFIX, attribute_names
from foundation_lab.recording.work.kinds import OBSERVED, work_named
from foundation_lab.stream_metrics.items import State
from foundation_lab.stream_metrics.periods import started_in

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.analytics.fault_effects.comparison import Pair
    from foundation_lab.analytics.streams.end_to_end import DerivedWork
    from foundation_lab.analytics.streams.ledger import Ledger
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.selections import Selection
    from foundation_lab.stream_metrics.items import Items
    from foundation_lab.stream_metrics.periods import Period


def common_period(before: Events, after: Events) -> Period:
    """Return the period to compare. It has no end unless a run was cut short."""
    starts, ends = zip(period_of(before), period_of(after), strict=True)
    if ends_early(before.facts) or ends_early(after.facts):
        return min(max(starts), *ends), min(ends)
    # A run that ends within the other's warm-up would have no work left.
    return max(starts) if max(starts) < min(ends) else min(starts), math.inf


class Covered:
    """The work of one run within its `common_period` with another.

    Attributes:
        period: Its part of the common period.
        ledger, derived: The work that started in the period, for the tests of `fault_effects`.
    """

    def __init__(self, run: Events, other: Events, period: Period) -> None:
        self._run, (self._start, end) = run, period
        self._is_cut = math.isfinite(end)
        self._horizon = run.horizon[0], end if self._is_cut else run.horizon[1]
        self.period: Period = self._start, self._horizon[1]
        ledger, derived = ledger_of(run), derived_work(run, beside=other)
        every = derived.ledger.items | ledger.items
        self._items = {name: self._at_end(work) for name, work in every.items()}
        self.ledger: Ledger = self._selected(ledger)
        self.derived: DerivedWork = derived._replace(ledger=self._selected(derived.ledger))

    def selections(self, pair: Pair, names: Sequence[str]) -> list[Selection]:
        """Return the combinations of some attributes that its side of a pair has."""
        if pair.kind.name not in self._items or not self._has_attributes(names):
            return []
        parts = parts_of(work_named(self._run, pair.kind.name), names).items()
        return [where for where, items in parts if pair.group in {None, *items.groups}]

    def part(self, pair: Pair) -> Items:
        """Return its side of a pair that has attributes, as it would be in `ledger`."""
        return started_in(self._of_stream(pair), self._horizon, *self.period)

    def work(self, pair: Pair) -> Work:
        """Return its side of a pair, for measuring any period."""
        can_fail = pair.kind not in OBSERVED
        return Work.of(self._items_of(pair), self._horizon, self.period, can_fail=can_fail)

    def profile(self, pair: Pair) -> RunTallies:
        """Return its side of a pair, for the test over sections."""
        can_fail = pair.kind not in OBSERVED
        return RunTallies.of(self._items_of(pair), self._horizon, self.period, can_fail=can_fail)

    def _items_of(self, pair: Pair) -> Items:
        """Include the work of the warm-up, which counts towards throughput if it ends later."""
        work = self._of_stream(pair)
        if self._is_cut:
            left = unfinished_in(work, self._horizon)
            if left.fills_tail(left.cut_off):
                return work.with_state(work.is_open, State.DRAINING)
        return work

    def _of_stream(self, pair: Pair) -> Items:
        name = pair.kind.name
        if name not in self._items or not self._has_attributes(dict(pair.where)):
            return pair.before[:0]
        work = self._items[name]
        if pair.where:
            work = self._at_end(items_of(replace(work_named(self._run, name), where=pair.where)))
        return work if pair.group is None else work.of_group(pair.group)

    def _has_attributes(self, names: Iterable[str]) -> bool:
        return all(name.removeprefix(PREFIX) in attribute_names(self._run) for name in names)

    def _at_end(self, work: Items) -> Items:
        if not self._is_cut:
            return work
        seen = work.between(*self._horizon)
        return replace(seen.with_state(seen.is_open, State.IN_FLIGHT), final=None)

    def _selected(self, ledger: Ledger) -> Ledger:
        if not self._is_cut and self._start <= self._horizon[0]:
            return ledger
        items = {
            name: started_in(self._items[name], self._horizon, *self.period)
            for name in ledger.items
        }
        return ledger._replace(items=items, horizon=self.period)
