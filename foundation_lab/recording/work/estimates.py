"""The caution that unfinished work should have been followed, but could not be."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.remembered import remembered
from foundation_lab.recording.time_units import has_own_clock
from foundation_lab.recording.work.kinds import kind_named
from foundation_lab.recording.work.suspects import suspects_in
from foundation_lab.units.formatting import first_few, printable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.followed_work import Estimate

NEEDS_FUNCTION: Final = "that needs the model function, as in `lab.run(model, until=...)`"
"""Why a simulation that the user holds is not drained."""


def estimates_in(run: Events | Aggregates) -> tuple[Estimate, ...]:
    """Return a simulated run's estimates, even if it was taken directly from the simulation."""
    facts = run.facts
    if facts.estimates or facts.is_drained or facts.followed or facts.files:
        return facts.estimates
    if isinstance(run, Aggregates):  # aggregates may still grow
        return _guessed(run)
    return remembered(run, _guessed, lambda: _guessed(run))


def _guessed(run: Events | Aggregates) -> tuple[Estimate, ...]:
    reason = None if has_own_clock(run) else NEEDS_FUNCTION
    estimates = (suspect.estimate(reason) for suspect in suspects_in(run))
    return tuple(estimate for estimate in estimates if estimate.overdue)


def caution_on(estimates: Sequence[Estimate], in_runs: str = "") -> str:
    """Return the caveat for one run's estimates, or an empty string if it has none.

    For an experiment, pass the estimates of the first affected run, and set `in_runs` to a phrase
    such as ``in 2 of 5 runs``.

    >>> from foundation_lab.recording.followed_work import Estimate
    >>> caution_on([Estimate("requests", "web", 40, 12)])
    'Some figures only have bounds: the run ended with 40 `web` requests in flight, 12 of them
    overdue or in a backlog.'
    """
    if not estimates:
        return ""
    work = first_few([_in_flight(estimate) for estimate in estimates], 3)
    unknown, reason = sum(estimate.overdue for estimate in estimates), estimates[0].reason
    scope = f" {in_runs}: the first" if in_runs else ": the run"
    text = f"Some figures may be too good{scope} ended with {work} in flight."
    if unknown:
        text = (
            f"Some figures only have bounds{scope} ended with {work} in flight, "
            f"{unknown:,} of them overdue or in a backlog."
        )
    return printable(f"{text} The run was not drained: {reason}." if reason else text)


def remedy_for(estimates: Sequence[Estimate]) -> str:
    """Return `caution_on` without its counts, for an analysis that has its own."""
    if not estimates or estimates[0].reason is None:
        return ""
    text = f"The run was not drained: {estimates[0].reason}."
    has_bounds = any(estimate.overdue for estimate in estimates)
    return printable(text if has_bounds else f"Some figures may be too good. {text}")


def _in_flight(estimate: Estimate) -> str:
    kind = kind_named(estimate.kind)
    stream = f"`{estimate.group}` " if estimate.group else ""
    return f"{estimate.in_flight:,} {stream}{kind.noun if estimate.in_flight == 1 else kind.plural}"
