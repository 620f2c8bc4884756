"""Work that had not ended when its run did, and sessions that ended twice.

Latencies describe only work that ended, so they look best when most of it hangs. These functions
need only counts, and so treat runs with events and with aggregates alike.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.experiments.resources import overload_cautions
from foundation_lab.formatting import share_text
from foundation_lab.recording.work.kinds import MESSAGES, OVERDUE
from foundation_lab.telemetry.events.coordination import PeerEndedAgain

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.experiments.outcome import Outcome
    from foundation_lab.summary.requests import Client

_SPARE_WORK: Final = 10
"""The pieces of work that may be open at the end of a healthy run, however light its load, because
several may have arrived together just before the end."""

_NOTABLE_SHARE: Final = 0.1
"""A run gets a caution if more than this share of its work is open, and meets no limit if as much
is overdue. The value is a convention; it is enough to hide all work beyond the true p90."""

_MAJORITY: Final = 0.5
"""A run meets no limit if more than this share of its work is open, because its figures then
describe only a minority."""

_MOST_LISTED: Final = 5
"""The settings that a caution lists, so that it stays one readable sentence."""


class Backlog(NamedTuple):
    """The numbers of pieces of work that began, that had not ended, and that were long overdue."""

    started: int
    open: int
    overdue: int

    def exceeds(self, share: float) -> bool:
        """Return whether more than a share is open, and more than the last few arrivals."""
        return self.open > share * self.started and self.open >= min(_SPARE_WORK, self.started)

    @property
    def is_mostly_open(self) -> bool:
        """Whether the work that ended is a minority."""
        return self.exceeds(_MAJORITY)


def overdue_in_aggregates(work: Client, pauses: Sequence[float]) -> int:
    """Estimate `Work.overdue`, given the seconds for which each emitter had begun no new work."""
    if not work.finished:
        return work.in_flight
    if work.latency.max is None:
        return 0
    active = sum(pause <= OVERDUE * work.latency.max for pause in pauses)
    return _beyond_littles_law(work, spare=active) if active else work.in_flight


def too_few_ended(whose: str, outcome: Outcome) -> bool:
    """Return whether the success and the latencies of a run leave out too much of its work.

    Args:
        whose: A client or a consumer; empty for all requests, or else for the main work.
        outcome: The run.
    """
    backlogs = _backlogs(outcome)
    if whose or outcome.work:
        chosen = [backlogs[whose]] if whose in backlogs else []
    else:
        chosen = [backlogs[client.name] for client in outcome.clients]
    total = _total(chosen)
    return total.is_mostly_open or total.overdue > _NOTABLE_SHARE * total.started


def cautions_of(settings: Mapping[str, Sequence[Outcome]]) -> list[str]:
    """Return what the figures of some runs leave out, given the runs of each setting by label."""
    figures = {label: [each.figures for each in runs] for label, runs in settings.items()}
    return [*ended_twice(settings), *_on_open_work(settings), *overload_cautions(figures)]


def ended_twice(settings: Mapping[str, Sequence[Outcome]]) -> list[str]:
    """Return a sentence if sessions ended twice, which no figure shows; see `cautions_of`."""
    counts = {
        label: f"{count} of {len(runs)} runs"
        for label, runs in settings.items()
        if (count := sum(PeerEndedAgain.event_name in each.events for each in runs))
    }
    if not counts:
        return []
    where = _listed(counts, settings)
    return [f"Sessions ended twice, in different ways, in {where}; only the first end counts."]


def _on_open_work(settings: Mapping[str, Sequence[Outcome]]) -> Iterator[str]:
    """Yield a caution for the main work, and for each client and consumer, that left much open."""
    backlogs = {label: [_backlogs(each) for each in runs] for label, runs in settings.items()}
    outcomes = [each for runs in settings.values() for each in runs]
    main = next((each.work for each in outcomes if each.work), None)
    subjects = {"": f"the {main.plural}"} if main else {}
    repeats_jobs = main == MESSAGES
    for noun, names in (
        ("requests", [client.name for each in outcomes for client in each.clients]),
        ("jobs", [jobs.name for each in outcomes for jobs in each.consumers if not repeats_jobs]),
    ):
        subjects |= {name: f"the {noun} of {name}" for name in names}

    for whose, subject in subjects.items():
        shares = {}
        for label, runs in backlogs.items():
            own = [each[whose] for each in runs if whose in each]
            if any(each.overdue or each.exceeds(_NOTABLE_SHARE) for each in own):
                total = _total(own)
                shares[label] = share_text(total.open / total.started)
        if shares:
            effect = (
                "The success rate and the latencies leave them out."
                if whose
                else "The latencies leave them out, and those long overdue count as failures."
            )
            yield f"Of {subject}, {_listed(shares, settings)} never ended. {effect}"


def _backlogs(outcome: Outcome) -> dict[str, Backlog]:
    """Return the backlog of each client and consumer, and under an empty name of the main work."""
    found = {
        each.name: Backlog(each.started, each.in_flight, _beyond_littles_law(each, _SPARE_WORK))
        for each in (*outcome.clients, *outcome.consumers)
    }
    return found if outcome.backlog is None else {"": outcome.backlog, **found}


def _beyond_littles_law(work: Client, spare: int) -> int:
    """Return how much more work is open than its rate and its longest duration explain.

    By Little's law, the amount of work under way is the rate of its starts times its duration.
    Another `spare` pieces may have begun together just before the end.
    """
    if not work.throughput or work.latency.max is None:
        return 0
    starts_per_second = work.throughput * work.started / work.finished
    under_way = math.ceil(starts_per_second * OVERDUE * work.latency.max)
    return max(work.in_flight - under_way - spare, 0)


def _total(backlogs: Sequence[Backlog]) -> Backlog:
    return Backlog(
        started=sum(each.started for each in backlogs),
        open=sum(each.open for each in backlogs),
        overdue=sum(each.overdue for each in backlogs),
    )


def _listed(texts: Mapping[str, str], settings: Mapping[str, object]) -> str:
    """Return the first texts, each with the label of its setting unless that says nothing."""
    named = [
        f"{text} ({label})" if len(settings) > 1 or "=" in label else text
        for label, text in texts.items()
    ]
    return ", ".join(named[:_MOST_LISTED]) + (", ..." if named[_MOST_LISTED:] else "")
