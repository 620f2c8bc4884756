"""What a report says about each fault of a run.

If the run can be repeated, each fault is measured against a twin. Otherwise, the report compares
the periods before, during and after the fault.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import Work
from foundation_lab.reporting.impact.effect import Effect
from foundation_lab.reporting.impact.excess import rows_of
from foundation_lab.reporting.impact.faults import InjectedFault, faults_by_time
from foundation_lab.reporting.impact.measuring import effects_on
from foundation_lab.reporting.impact.periods import compared_periods, figures_during
from foundation_lab.reporting.impact.sentences import sentence
from foundation_lab.reporting.impact.twins import model_for_twins

MOST_REPEATED_EVENTS: Final = 1_000_000
"""A report repeats a run only if its events times its faults are at most this many. Simulating so
many events takes a few seconds, which a user will wait for a report."""


class Account(NamedTuple):
    """What is known about one fault.

    Attributes:
        sentence: What it did.
        is_trouble: Whether it did harm; without a twin, that cannot be ruled out.
        spans: The periods in which it or its effect was on.
        harm: The work that failed or never ended, and the seconds of waiting, to rank faults by.
    """

    sentence: str
    is_trouble: bool
    spans: Sequence[tuple[float, float]]
    harm: tuple[float, float] = (0, 0)


class Faults(NamedTuple):
    """The accounts of all faults in order of time; `obstacle` says why the run was not repeated."""

    accounts: Sequence[Account] = ()
    obstacle: str | None = None


def faults_of(
    run: Recording, work: Work | None, ended: pl.DataFrame | None, *, may_call_function: bool
) -> Faults:
    """Return what each fault did to the main work; `ended` has the rows of it that have ended."""
    faults, clock = faults_by_time(run), run.clock
    if not faults:
        return Faults()
    if work is None:
        unseen = "was injected, but the run has no work on which an effect could show"
        texts = [f"The{each.text(clock).removeprefix('the')} {unseen}." for each in faults]
        pairs = zip(texts, faults, strict=True)
        return Faults([Account(text, is_trouble=False, spans=each.spans) for text, each in pairs])

    if len(run) * len(faults) > MOST_REPEATED_EVENTS:
        obstacle = "repeating it without each fault would take long"
    elif run.facts.function is not None and not may_call_function:
        obstacle = "only lab.impact and lab.report repeat a model function"
    else:
        effects, obstacle = _measured(run, work)
        if effects:
            return Faults([_of_effect(each, effects, run) for each in effects])
    rows = rows_of(work, run.horizon[1], ended)
    return Faults([_of_periods(each, faults, rows, work) for each in faults], obstacle)


def _measured(run: Recording, work: Work) -> tuple[list[Effect], str]:
    """Return the effects of all faults, or else none and the reason."""
    try:
        model_for_twins(run)
    except InvalidRecording:
        return [], "its model cannot be run again"
    effects = []
    try:
        for effect in effects_on(run, work):
            if not effect.is_deterministic:
                return [], "a repeat of its model differs even before the fault"
            effects.append(effect)
    except Exception as error:  # noqa: BLE001  (the user's model may raise anything)
        return [], f"its repeat without a fault failed with {type(error).__name__}"
    return effects, ""


def _of_effect(effect: Effect, every: Sequence[Effect], run: Recording) -> Account:
    """Return the account of a fault that was measured against a twin."""
    shown = effect.shown
    figures, usual = shown.figures
    lost = figures.failed + figures.unfinished - usual.failed - usual.unfinished
    harm = (lost, shown.extra_wait) if shown.excess.is_harm else (0, 0)
    # Between the occurrences of a fault, work may still suffer from the last one.
    spans = [(effect.fault.start, shown.last)]
    return Account(sentence(effect, every, run.clock), shown.excess.is_harm, spans, harm)


def _of_periods(
    fault: InjectedFault, every: Sequence[InjectedFault], rows: pl.DataFrame, work: Work
) -> Account:
    """Return the account of a fault from the periods of the run itself."""
    during = figures_during(rows, fault)
    text = compared_periods(rows, work, fault, every)
    harm = (during.failed + during.unfinished, during.p95 or 0)
    return Account(text, is_trouble=True, spans=fault.spans, harm=harm)
