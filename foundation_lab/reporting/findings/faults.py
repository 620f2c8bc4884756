"""Collects the data that a report needs about the faults in its run."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from foundation_lab.analytics.fault_effects.counterfactual import (
    Counterfactual,
    EpisodeFinding,
    FaultEffects,
)
from foundation_lab.analytics.fault_effects.episodes import FaultEpisode, period_of
from foundation_lab.analytics.fault_effects.fault_table import FaultRow, fault_rows
from foundation_lab.analytics.objectives.error_budget import Split
from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.experiments.explain.problem import problems_in
from foundation_lab.experiments.impact.api import impact_for_report
from foundation_lab.experiments.impact.counterfactuals import counterfactual_for_report
from foundation_lab.experiments.impact.result import Impact
from foundation_lab.experiments.impact.violations import Violation, violations_of, with_violations
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry.events import fault

MOST_REPEATED_EVENTS: Final = 1_000_000
"""A report repeats a run only if it has at most this many events. Simulating so many takes a few
seconds, which a user will wait for a report."""

MOST_REPEATED_WORK: Final = 50_000
"""Nor does it repeat a run with more requests or messages, whose own past is a good baseline."""

MOST_SEPARATE_FAULTS: Final = 8
"""Each fault costs a call of the model and an analysis, however few events the run has."""

_ALL_REPEATS: Final = 3
"""All repeats together may have this many times the events that a single one may have."""

_TOO_LONG: Final = "that would take long"


@dataclass(frozen=True)
class Faults:
    """What a report knows of its run's faults: their `impact`, or what happened during each.

    Attributes:
        findings: The episodes in order of time.
        impact: The result of `lab.impact`, unless there is an `obstacle` to its reruns.
        obstacle: A clause that says what it is.
        counterfactual: The rerun without any fault. It may exist despite an obstacle to the others.
    """

    findings: Sequence[EpisodeFinding] = ()
    impact: Impact | None = None
    obstacle: str | None = None
    counterfactual: Counterfactual | None = None

    @cached_property
    def rows(self) -> list[FaultRow]:
        """The fault table as it is displayed."""
        if self.impact is not None:
            return self.impact._shown_rows
        rows = fault_rows([finding.episode for finding in self.findings], "before")
        return with_violations(rows, self.violations)

    @cached_property
    def violations(self) -> tuple[Violation, ...]:
        """The rules that the run violates, and a rerun without some faults keeps."""
        if self.impact is not None:
            return self.impact._violations
        if self.counterfactual is None:
            return ()
        faults = [each for finding in self.findings for each in finding.episode.faults]
        return violations_of(faults, self.counterfactual)

    @property
    def harms(self) -> list[FaultRow]:
        """The rows of the streams in trouble."""
        return [row for row in self.rows if row.is_trouble and row.compared_with != "other faults"]

    @cached_property
    def splits(self) -> Mapping[Verdict, Split]:
        """The split of each error budget, if reruns show it."""
        return {} if self.impact is None else self.impact._splits


def spare_reruns(run: Recording, faults: Faults) -> int:
    """Return how many more times a report may rerun the model, after it has measured `faults`."""
    if len(run) > MOST_REPEATED_EVENTS or faults.obstacle == _TOO_LONG:
        return 0
    used = int(bool(faults.findings))
    if faults.impact is not None and faults.counterfactual is not None:
        separate = faults.counterfactual.separate_faults
        used += separate if separate > 1 else 0
    return max(_most_reruns(run, MOST_REPEATED_EVENTS) - used, 0)


def _most_reruns(run: Recording, most_events: int) -> int:
    return min(MOST_SEPARATE_FAULTS + 1, _ALL_REPEATS * most_events // max(len(run), 1))


def faults_of(run: Recording, *, may_call_function: bool, most_events: int | None = None) -> Faults:
    """Return what the faults did. This repeats a short run without any, and without each."""
    if fault.Injected.event_name not in run.counts:
        return Faults()
    measured = FaultEffects(run)
    without_any: Counterfactual | str
    most_events = MOST_REPEATED_EVENTS if most_events is None else most_events
    work = max(map(len, measured.ledger.items.values()), default=0)
    if len(run) > most_events or work > MOST_REPEATED_WORK:
        without_any = _TOO_LONG
    elif run.facts.function is not None and not may_call_function:
        without_any = "only lab.impact and lab.report repeat a model function"
    else:
        without_any = counterfactual_for_report(run)

    if not measured.ledger.kinds and (isinstance(without_any, str) or not without_any.ledger.kinds):
        episode = FaultEpisode(
            tuple(measured.faults), period_of(measured.faults, run.horizon[1]), ()
        )
        rerun = None if isinstance(without_any, str) else without_any
        return Faults([EpisodeFinding(episode, [], has_struck=False)], counterfactual=rerun)
    if not isinstance(without_any, str) and not measured.begins_like(without_any):
        without_any = "a rerun differs even before the first fault"
    if isinstance(without_any, str):
        return Faults(measured.without_counterfactual(), obstacle=without_any)

    count = without_any.separate_faults
    impact: Impact | str = f"one rerun for each of its {count:,} faults would take long"
    # One rerun is saved for the explanation of a problem.
    if count + 1 + bool(problems_in(run.facts)) <= _most_reruns(run, most_events):
        impact = impact_for_report(run, count)
    if isinstance(impact, str):
        return Faults(measured.without_counterfactual(), None, impact, without_any)
    return Faults(impact.episodes, impact, None, without_any)
