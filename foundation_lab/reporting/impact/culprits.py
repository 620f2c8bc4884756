"""Finds which of several overlapping faults did the harm that a row of the fault table shows."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from foundation_lab.analytics.metrics.definitions import measure
from foundation_lab.analytics.replays.degradation import TOLERANCE
from foundation_lab.reporting.impact.ranking import leading_metric

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.replays.fault_table import FaultRow


def without_bystanders(row: FaultRow, rows: Sequence[FaultRow]) -> FaultRow:
    """Narrow a row to the faults that harm its stream on top of the others, according to `rows`.

    A fault may add nothing and still be harmful: of two simultaneous outages, neither adds to the
    other. So the rest are left out only if the culprits account for nearly all of the harm.
    """
    culprits = [
        own
        for own in rows
        if own.compared_with == "other faults" and own.is_harmed and own.stream == row.stream
        if not set(own.faults).isdisjoint(row.faults)
    ]
    faults = tuple(each for each in row.faults if any(each in own.faults for own in culprits))
    if faults == row.faults or not sum(_share_of(row, own) for own in culprits) >= 1 - TOLERANCE:
        return row
    # A bystander may have begun long before, which dilutes the metrics of the joint row.
    own, *others = culprits
    is_complete = not others and own.faults == faults and own.outcome == row.outcome
    return own if is_complete else replace(row, faults=faults)


def _share_of(row: FaultRow, culprit: FaultRow) -> float:
    """Return the fraction of a row's main change that disappears without one fault."""
    if not row.degraded:
        return 0.0
    pair = culprit.effect.pair.whole
    without = measure(pair.before, pair.horizons[1], row.start, row.end)
    none, others, every = (
        float(getattr(side, leading_metric(row))) for side in (row.baseline, without, row.metrics)
    )
    return (every - others) / (every - none)
