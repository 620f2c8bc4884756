"""The error budgets of a run as numbers, for frames and workbooks."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.slos.error_budget import budget_of
from foundation_lab.analytics.objectives.slos.table import notes_on_splits
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.documents.table import Table
from foundation_lab.prose import plain
from foundation_lab.recording.objectives import names
from foundation_lab.recording.time_units import formatter_of
from foundation_lab.units.values import SHARE, TEXT, TIME

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.objectives.slos.error_budget import Split
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.recording import Recording

_UNITS: Final = {
    "objective": TEXT,
    "cause": TEXT,
    "start": TIME,
    **dict.fromkeys(("allowed share", "bad share", "budget used"), SHARE),
}


def limits_table(run: Recording) -> Table:
    """Return the observed value and the limits of each objective."""
    verdicts = objectives(run)
    rows = [
        (each.objective, each.observed, each.verdict, each.at_least, each.at_most, each.undecided)
        for each in verdicts
    ]
    kinds = {"time": "s", "share": SHARE, "rate": "1/s"}
    own = [kinds.get(names.unit_of(names.split(each.name)[1]) or "", "") for each in verdicts]
    units = {"objective": TEXT, "observed": own, "verdict": TEXT, "at least": own, "at most": own}
    return Table.of(units | {"undecided": TEXT}, rows, write=formatter_of(run))


def budget_table(run: Recording, splits: Mapping[Verdict, Split] = {}) -> Table:
    """Return a row for the total of each error budget, followed by the rows of its split."""
    rows = []
    for verdict in objectives(run):
        if (budget := budget_of(verdict)) is None:
            continue
        causes: list[tuple[str, float | None, float]] = [("total", None, budget.bad)]
        if split := splits.get(verdict):
            causes += [(plain(one.name), one.faults[0].start, one.share) for one in split.charges]
            causes += [(name, None, share) for name, share in split.rest.items()]
        for cause, start, bad in causes:
            used = bad / budget.allowed if budget.allowed > 0 else None
            rows.append((verdict.objective, cause, start, budget.allowed, bad, used))
    return Table.of(
        _UNITS,
        rows,
        write=formatter_of(run),
        name="error budget",
        notes=list(notes_on_splits(splits)),
    )
