"""Chooses the row and the metric for the headline of the fault table.

A row that explains a missed objective comes first. Otherwise, the rows are ranked as the changes of
a comparison are, by `analytics.comparisons.ranking`. The table itself is ordered by relative
change, so a cache hit that takes 40 times as long may precede 24 lost messages.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, Move
from foundation_lab.analytics.comparisons.ranking import (
    Concern,
    before_their_queues,
    concern_of,
    most_work_affected,
)
from foundation_lab.analytics.fault_effects.fault_table import displayed_for
from foundation_lab.analytics.objectives.error_budget import budget_of, overspending
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.analytics.streams.end_to_end import is_derived
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import OF_JOURNEYS
from foundation_lab.recording.objectives.selections import split_selection
from foundation_lab.recording.work.kinds import end_to_end_name, work_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.fault_effects.fault_table import FaultRow
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.recording import Recording


def leading_row(run: Recording, rows: Sequence[FaultRow]) -> FaultRow:
    """Return the most important row. Among similar ones, the order of the table decides."""
    return displayed_for(_gravest(run, rows), rows)


def _gravest(run: Recording, rows: Sequence[FaultRow]) -> FaultRow:
    # A mere drop in arrivals usually follows from another row.
    harms = [
        row
        for row in rows
        if row.is_harmed and row.compared_with != "other faults" and not row.may_be_chance
        if row is rows[0] or row.effect.harmed != ("rate",)
    ]
    if not harms:
        return rows[0]
    verdicts = [each for each in objectives(run) if each.verdict == "missed"]

    def concern(row: FaultRow) -> tuple[bool, bool, float, bool]:
        own = (each for each in verdicts if _is_measured_by(run, row, each))
        missed = [overspending(each) for each in own if _accounts_for(row, each)]
        is_loss = any(concern_of(move) is Concern.LOSS for move in _moves_of(row))
        return bool(missed), is_loss, max(missed, default=0), row.is_trouble

    gravest = max(map(concern, harms))
    rivals = [row for row in harms if concern(row) == gravest]
    # That a flood delays the publisher that causes it is less of a finding than its neighbours.
    targets = {fault.target for row in rivals for fault in row.faults}
    neighbours = {name for name in rows[0].publishers if split_selection(name)[0] not in targets}
    if any(row.is_of_publisher and row.group in neighbours for row in rivals):
        rivals = [row for row in rivals if not row.is_of_publisher or row.group in neighbours]
    rivals = _of_other_tenants(rivals, targets)
    publishers = set(map(end_to_end_name, neighbours))
    moves = {move: row for row in rivals for move in _moves_of(row)}
    if not moves:
        return rivals[0]
    return moves[most_work_affected(before_their_queues(list(moves), publishers))]


def leading_metric(row: FaultRow) -> str:
    """Return the error rate if work was lost, or else the metric that degraded most."""
    if "error_rate" in row.degraded and concern_of(_move(row, "error_rate")) is Concern.LOSS:
        return "error_rate"
    # Any delay is a huge multiple of a latency of 0.
    return min(
        row.degraded, key=lambda name: name != "error_rate" and not getattr(row.baseline, name)
    )


def _of_other_tenants(rows: list[FaultRow], targets: set[str]) -> list[FaultRow]:
    """Leave out the parts whose attributes the flooding clients have, if any others remain."""
    parts = [split_selection(row.group or "") for row in rows]
    flooding = {where for stream, where in parts if where and stream in targets}
    return [row for row, (_, own) in zip(rows, parts, strict=True) if own not in flooding] or rows


def _moves_of(row: FaultRow) -> list[Move]:
    return [_move(row, metric) for metric in row.degraded or ["in_flight"] * _is_lasting(row)]


def _move(row: FaultRow, metric: str) -> Move:
    """Return one metric of a row as the change of a comparison."""
    before, after = row.baseline.values, row.metrics.values
    values = {name: (float(before[name]), float(after[name])) for name in after}
    period, overloads = (row.start, row.end), (False, _is_lasting(row))
    own = ChangeRow(row.stream, row.kind.noun, values, period=period, overloads=overloads)
    return Move(own, metric, is_lost_work=metric == "throughput" and _is_lasting(row))


def _is_lasting(row: FaultRow) -> bool:
    return row.is_trouble and row.outcome == "not recovered"


def _usual_error_rate(row: FaultRow) -> float:
    return row.baseline.failed / max(row.baseline.count, 1)


def _is_measured_by(run: Recording, row: FaultRow, verdict: Verdict) -> bool:
    if verdict.metric.startswith(OF_JOURNEYS) != is_derived(row.kind):
        return False
    if verdict.client:
        return verdict.client == row.group
    return is_derived(row.kind) or any(row.kind == main.kind for main in work_of(run)[:1])


def _accounts_for(row: FaultRow, verdict: Verdict) -> bool:
    """Return whether a row degraded as a missed objective did, from a baseline that meets it."""
    key = names.split(verdict.name)[1]
    if budget := budget_of(verdict):
        degraded = [m for m in row.degraded if m == "error_rate" or "within" in key]
        return bool(degraded) and _usual_error_rate(row) <= budget.allowed
    without, with_faults = (getattr(side, key, None) for side in (row.baseline, row.metrics))
    if without is None or with_faults is None:
        return False
    if verdict.at_most is not None and without <= verdict.at_most < with_faults:
        return True
    return verdict.at_least is not None and bool(without >= verdict.at_least > with_faults)
