"""The error budgets of a run as numbers, for frames and workbooks."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.description import Column, Table
from foundation_lab.analytics.objectives.slos.error_budget import budget_of
from foundation_lab.analytics.objectives.slos.table import notes_on_splits
from foundation_lab.analytics.run_tables.summary import lazy_summary
from foundation_lab.prose import plain, sentences

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.objectives.slos.error_budget import Split
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.recording import Recording

_COLUMNS: Final = (
    Column("objective", "text"),
    Column("cause", "text"),
    Column("start", "time"),
    Column("allowed share", "share"),
    Column("bad share", "share"),
    Column("budget used", "share"),
)


def budget_table(run: Recording, splits: Mapping[Verdict, Split] = {}) -> Table:
    """Return a row for the total of each error budget, followed by the rows of its split."""
    rows = []
    for verdict in lazy_summary(run).objectives:
        if (budget := budget_of(verdict)) is None:
            continue
        causes: list[tuple[str, float | None, float]] = [("total", None, budget.bad)]
        if split := splits.get(verdict):
            causes += [(plain(one.name), one.faults[0].start, one.share) for one in split.charges]
            causes += [(name, None, share) for name, share in split.rest.items()]
        for cause, start, bad in causes:
            used = bad / budget.allowed if budget.allowed > 0 else None
            rows.append((verdict.objective, cause, start, budget.allowed, bad, used))
    title = "Error budget used by each fault" if splits else "Error budget"
    return Table("error budget", title, _COLUMNS, tuple(rows), sentences(notes_on_splits(splits)))
