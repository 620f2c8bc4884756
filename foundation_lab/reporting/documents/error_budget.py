"""The error budgets of a run as a sheet of numbers."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.presentation.prose import plain
from foundation_lab.reporting.impact.wording import fault_name
from foundation_lab.reporting.tables import Column, Table
from foundation_lab.summary.slos.error_budget import budget_of
from foundation_lab.summary.slos.table import splits_of

if TYPE_CHECKING:
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.summary.summary import Summary

_COLUMNS: Final = (
    Column("objective", "text"),
    Column("cause", "text"),
    Column("start", "time"),
    Column("error budget", "share"),
    Column("bad events", "share"),
    Column("budget used", "share"),
)


def budget_sheets(evidence: Evidence, summary: Summary) -> list[Table]:
    """Return a sheet with the total of each error budget and each fault's part, if there is one."""
    if not summary.objectives:
        return []
    faults, rows = evidence.faults, []
    splits = splits_of(evidence.recording, faults.findings, faults.counterfactual)
    for verdict in summary.objectives:
        if (budget := budget_of(verdict)) is None:
            continue
        causes: list[tuple[str, float | None, float]] = [("total", None, budget.bad)]
        if split := splits.get(verdict):
            causes += [
                (plain(fault_name(charge.faults)), charge.faults[0].start, charge.share)
                for charge in split.charges
            ]
        for cause, start, bad in causes:
            used = bad / budget.allowed if budget.allowed > 0 else None
            rows.append((verdict.objective, cause, start, budget.allowed, bad, used))
    return [Table("error budget", "Error budget", _COLUMNS, tuple(rows))] if rows else []
