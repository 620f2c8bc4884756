"""Says why some open work is stuck or unknown, and what would decide it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.prose import Note, of_stream
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.cache.remembered import remembered
from foundation_lab.recording.frames.time_units import has_own_clock
from foundation_lab.recording.manifest.followed_work import Estimate
from foundation_lab.recording.work.final_states import has_stored_verdicts
from foundation_lab.recording.work.from_aggregates import JOBS
from foundation_lab.recording.work.kinds import kind_named
from foundation_lab.recording.work.suspects import only_if_clear, suspects_in
from foundation_lab.units.formatting import first_few, plural, printable

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.followed_work import FollowedWork

NEEDS_FUNCTION: Final = "that needs the model function, as in `lab.run(model, until=...)`"
"""Why a simulation that the user holds is not drained."""


def estimates_in(run: Events | Aggregates) -> tuple[Estimate, ...]:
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
    unusually old or queued.'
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
        text += "." if is_all else f", {unknown:,} of them unusually old or queued."
    return printable(f"{text} That work could not be followed: {reason}." if reason else text)


def advice_on(run: Events | Aggregates, *, shows_any: bool = True) -> list[Note]:
    """Return the causes and remedies without their counts, for a result that has its own.

    One that `shows_any` stuck or unknown work also gets those of the work that was followed.
    """
    estimates = estimates_in(run)
    notes = [
        _on_followed(each)
        for each in run.facts.followed
        if shows_any and not any(estimate.is_about(each.kind, each.group) for estimate in estimates)
    ]
    if estimates and estimates[0].reason is not None:
        text = f"The work in flight could not be followed: {estimates[0].reason}."
        has_bounds = any(estimate.overdue for estimate in estimates)
        notes.append(
            Note(printable(text if has_bounds else f"Some figures may be too good. {text}"))
        )
    return [note for note in notes if note]


def _on_followed(followed: FollowedWork) -> Note:
    kind = kind_named(followed.kind)
    noun = "job" if followed.kind == JOBS.kind else kind.noun
    subject = printable(of_stream(followed.group, noun) if followed.group else noun)
    if followed.waits_for:
        return Note(f"The oldest stuck {subject} waits for {printable(followed.waits_for)}.")
    if followed.is_advancing is None:
        return Note("")
    state = "were still advancing" if followed.is_advancing else "made no progress under load"
    return Note(
        f"The {plural(subject)} of unknown outcome {state} when last followed",
        "a longer run would decide them, or a declared limit such as a timeout.",
    )


def _guessed(run: Events | Aggregates) -> Iterator[Estimate]:
    reason = NEEDS_FUNCTION if run.facts.status == "complete" else "it did not reach its end"
    for suspect in suspects_in(run):
        if run.facts.is_simulated and not has_own_clock(run):
            yield suspect.estimate(reason)
        elif (clear := only_if_clear(suspect)).is_suspect:  # an application or a plain SimPy model
            yield clear.estimate(None)


def _in_flight(estimate: Estimate) -> str:
    kind = kind_named(estimate.kind)
    stream = f"`{estimate.group}` " if estimate.group else ""
    return f"{estimate.in_flight:,} {stream}{kind.noun if estimate.in_flight == 1 else kind.plural}"
