"""Withdraws the guesses in the outcomes of SimPy models that earlier versions have stored.

Up to version 0.10.0, the journeys, the failures and the roles of stores were inferred. An outcome
has no events from which to measure them again, so such figures become unknown. The file keeps them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from foundation_lab.analytics.objectives.judge import Reading
from foundation_lab.experiments.metrics import MET
from foundation_lab.experiments.requested import REQUESTED
from foundation_lab.recording.objectives import names
from foundation_lab.telemetry.events.simpy import has_simpy_events

if TYPE_CHECKING:
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.experiments.outcome import Outcome

_REASON: Final = "an earlier version guessed this; run the model again"
_OF_ROLES: Final = ("utilisation", "mean_hold", "pool_size")


def without_guesses(outcome: Outcome) -> Outcome:
    """Return an outcome whose guessed figures have no value, so that they meet no limit."""
    if outcome.is_observed or not has_simpy_events(outcome.events):
        return outcome
    journeys = () if outcome.clients else outcome.journeys  # those of clients were never guessed
    declared = {"", *outcome.measured, *outcome.streams, *outcome.protocols}
    declared -= {work.name for work in journeys}

    def is_guess(metric: str) -> bool:
        whose, key = names.split(metric)
        if metric in outcome.measured:
            return False
        is_store = f"{whose}.mean_put_wait" in outcome.figures
        return whose not in declared if names.is_of_work(key) else is_store and key in _OF_ROLES

    def judged(verdict: Verdict) -> Verdict:
        if is_guess(verdict.name):
            return replace(verdict, observed=None, met=False, undecided=_REASON)
        return verdict

    verdicts = tuple(map(judged, outcome.verdicts))
    figures = {name: None if is_guess(name) else value for name, value in outcome.figures.items()}
    if verdicts != outcome.verdicts:
        figures[MET] = False
    guessed = {name for name in outcome.readings if is_guess(name)}
    samples = {REQUESTED + name for name in guessed}
    samples |= {f"{work.name}.latency" for work in journeys}
    return replace(
        outcome,
        figures=figures,
        usage={name: None if is_guess(name) else value for name, value in outcome.usage.items()},
        readings=outcome.readings | dict.fromkeys(guessed, Reading(None, obstacle=_REASON)),
        samples={name: each for name, each in outcome.samples.items() if name not in samples},
        verdicts=verdicts,
        journeys=() if journeys else outcome.journeys,
        doubts={name: each for name, each in outcome.doubts.items() if name in declared},
    )
