"""The streams whose unfinished work could not be followed, and the caution that says why."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from foundation_lab.measures.items import UNKNOWN
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.followed_work import Estimate
from foundation_lab.recording.remembered import remembered
from foundation_lab.recording.time_units import has_own_clock
from foundation_lab.recording.work.final_states import has_stored_verdicts
from foundation_lab.recording.work.kinds import MESSAGES, Work, kind_named
from foundation_lab.recording.work.rows import delays
from foundation_lab.recording.work.suspects import suspects_in
from foundation_lab.telemetry.events import queue
from foundation_lab.units.formatting import first_few, printable

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.events import Events

NEEDS_FUNCTION: Final = "that needs the model function, as in `lab.run(model, until=...)`"
"""Why a simulation that the user holds is not drained."""

_IS_DELAYED: Final = "queues with delays never are; to follow one, publish without `delay=`"


def estimates_in(run: Events | Aggregates) -> tuple[Estimate, ...]:
    """Return the streams of a run that were not followed, with the reason for each."""
    if isinstance(run, Aggregates):
        return unfollowed_suspects(run)
    return remembered(run, estimates_in, lambda: (*unfollowed_suspects(run), *_delayed_queues(run)))


def unfollowed_suspects(run: Events | Aggregates) -> tuple[Estimate, ...]:
    """Return `Facts.estimates`, even if the run was taken directly from the simulation."""
    if has_stored_verdicts(run.facts) or run.facts.files:
        return run.facts.estimates
    if isinstance(run, Aggregates):  # aggregates may still grow
        return tuple(_guessed(run))
    return remembered(run, _guessed, lambda: tuple(_guessed(run)))


def caution_on(estimates: Sequence[Estimate], in_runs: str = "") -> str:
    """Return the caveat for one run's estimates, or an empty string if it has none.

    For an experiment, pass the estimates of the first affected run, and set `in_runs` to a phrase
    such as ``in 2 of 5 runs``.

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
        text = f"Some figures only have bounds{scope} ended with {work} in flight"
        is_all = unknown == sum(estimate.in_flight for estimate in estimates)
        text += "." if is_all else f", {unknown:,} of them overdue or in a backlog."
    return printable(f"{text} The run was not drained: {reason}." if reason else text)


def remedy_for(estimates: Sequence[Estimate]) -> str:
    """Return `caution_on` without its counts, for an analysis that has its own."""
    if not estimates or estimates[0].reason is None:
        return ""
    text = f"The run was not drained: {estimates[0].reason}."
    has_bounds = any(estimate.overdue for estimate in estimates)
    return printable(text if has_bounds else f"Some figures may be too good. {text}")


def _guessed(run: Events | Aggregates) -> Iterator[Estimate]:
    reason = NEEDS_FUNCTION if run.facts.status == "complete" else "it did not reach its end"
    for suspect in suspects_in(run):
        if run.facts.is_simulated and not has_own_clock(run):
            yield suspect.estimate(reason)
        elif suspect.guess.has_backlog:  # applications and plain SimPy models are never drained
            yield suspect.estimate(None)
        elif suspect.guess.overdue:
            yield replace(suspect.estimate(None), overdue=suspect.guess.overdue)


def _delayed_queues(run: Events) -> Iterator[Estimate]:
    """Yield the queues that have unknown work, but are no suspects as some of it is not due."""
    is_whole_simulation = run.facts.is_simulated and run.facts.whole_run is None
    if not is_whole_simulation or queue.Published.event_name not in run.counts:
        return
    work = Work(MESSAGES, run)
    if work.unfinished.is_empty():
        return
    rows = work.final_states
    is_early = rows["start"] + delays(run, work.unfinished) > run.facts.until
    for group in rows["group"].filter(is_early).unique(maintain_order=True):
        states = rows.filter(group=group)["state"]
        if unknown := int(states.is_in(UNKNOWN).sum()):
            yield Estimate(MESSAGES.name, group, len(states), unknown, _IS_DELAYED)


def _in_flight(estimate: Estimate) -> str:
    kind = kind_named(estimate.kind)
    stream = f"`{estimate.group}` " if estimate.group else ""
    return f"{estimate.in_flight:,} {stream}{kind.noun if estimate.in_flight == 1 else kind.plural}"
