"""The verdicts of a run as entries of the settings × objectives table."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.frame import frame_of
from foundation_lab.analytics.objectives.slos.error_budget import budget_of
from foundation_lab.analytics.objectives.slos.table import period_of, subject_of
from foundation_lab.analytics.objectives.table import Check, ObjectiveTable, Setting, Target, Unit
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.recording.objectives import names
from foundation_lab.units.clock import Clock

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.recording import Recording

_UNITS: Final[dict[names.Unit | None, Unit]] = {"time": "seconds", "share": "share", "rate": "rate"}


def objective_table(run: Recording) -> pl.DataFrame:
    """Implement `Recording.objective_table`."""
    return frame_of(ObjectiveTable([Setting(run.facts.name, [checks_of(run)])]))


def checks_of(run: Recording) -> list[Check]:
    """Return the verdict of a run on each of its objectives."""
    return [check_of(verdict, run.clock) for verdict in objectives(run)]


def check_of(verdict: Verdict, clock: Clock | None = None) -> Check:
    """Return a verdict with the words, the unit and the error budget of its objective."""
    unit = _UNITS.get(names.unit_of(names.split(verdict.name)[1]), "number")
    target = Target(
        verdict.objective,
        verdict.name,
        verdict.at_least,
        verdict.at_most,
        verdict.start,
        verdict.until,
        subject_of(verdict),
        period_of(verdict, clock or Clock()),
        "number" if verdict.in_model_time is True and unit != "share" else unit,
    )
    budget = budget_of(verdict)
    used = budget.bad / budget.allowed if budget and budget.allowed > 0 else None
    bounds = verdict.observed_text if verdict.bounds and not verdict.undecided else None
    return Check(target, verdict.met, verdict.observed, verdict.undecided, used, bounds)
