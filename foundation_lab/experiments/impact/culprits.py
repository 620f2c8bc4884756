"""Finds which of the faults in a joint row harmed its stream, from the rerun without each.

Faults share an episode while *any* stream has not recovered. So a `store` pause, whose queue is
still draining, shares one with a later `db` outage, although `web` only ever calls `db`. The rerun
without the pause has the same `web` failures, and the rerun without the outage has none.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from foundation_lab.analytics.fault_effects.degradation import TOLERANCE
from foundation_lab.analytics.fault_effects.episodes import overlapping
from foundation_lab.analytics.fault_effects.fault_table import (
    group_of,
    metrics_in,
    narrowed,
)
from foundation_lab.experiments.impact.ranking import leading_metric

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.analytics.fault_effects.episodes import FaultEpisode, Occurrence, WorkEffect
    from foundation_lab.analytics.fault_effects.fault_table import FaultRow


class Culprits:
    """Attributes joint rows, given their episodes and what each fault `added` to the others."""

    def __init__(
        self,
        episodes: Sequence[FaultEpisode],
        added: Iterable[tuple[FaultEpisode, Sequence[FaultRow]]],
    ) -> None:
        self._episodes = {episode.faults: episode for episode in episodes}
        self._effects: dict[frozenset[Occurrence], dict[tuple[str, str | None], WorkEffect]] = {}
        for one, rows in added:
            effects = [*(row.effect for row in rows), *one.of_pairs, *one.end_to_end]
            # The first effect on each stream counts.
            self._effects[frozenset(one.faults)] = {
                (each.pair.kind.name, group_of(each.pair.whole)): each for each in reversed(effects)
            }

    def row_for(self, row: FaultRow) -> FaultRow:
        """Return a row with only the faults that harm its stream, and with their interval."""
        if not row.is_harmed or len(self._effects) <= 1:
            return row
        on_stream = {
            faults.intersection(row.faults): effects.get((row.kind.name, row.group))
            for faults, effects in self._effects.items()
            if not faults.isdisjoint(row.faults)
        }
        culprits = {faults: one for faults, one in on_stream.items() if one and one.harmed}
        others = {faults: one for faults, one in on_stream.items() if faults not in culprits}

        # A fault that adds nothing may still be harmful: of two simultaneous outages, neither adds
        # to the other. Unless the culprits explain the harm, such faults remain suspects.
        suspects = []
        is_explained = sum(_share_of(row, one) for one in culprits.values()) >= 1 - TOLERANCE
        if not culprits or (len(others) > 1 and not is_explained):
            suspects = [
                faults
                for faults, one in others.items()
                if one is None or one.pair.differs or _is_masked(faults, on_stream)
            ]
        named = frozenset().union(*culprits, *suspects) or row.faults
        own = narrowed(row, self._episodes[row.faults], [one for one in row.faults if one in named])
        return replace(own, is_isolated=bool(culprits) and not suspects)


def _is_masked(faults: frozenset[Occurrence], every: Iterable[frozenset[Occurrence]]) -> bool:
    """Return whether a fault never occurred without others, which could stand in for it."""
    groups = overlapping(fault for other in every if other != faults for fault in other)
    spans = [(group[0].start, max(fault.end for fault in group)) for group in groups]
    return all(any(a <= one.start and one.end <= b for a, b in spans) for one in faults)


def _share_of(row: FaultRow, culprit: WorkEffect) -> float:
    """Return the fraction of a row's main change that disappears without one fault."""
    if not row.degraded:
        return 0.0
    pair, metric = culprit.pair.whole, leading_metric(row)
    without = metrics_in(pair.before, pair.horizons[1], row.start, row.end, [metric])
    none, others, every = (
        float(getattr(side, metric)) for side in (row.baseline, without, row.metrics)
    )
    return (every - others) / (every - none)
