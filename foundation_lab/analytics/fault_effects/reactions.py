"""How a system reacted to faults: with further attempts, open breakers and fallbacks."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import Final, NamedTuple

import polars as pl

from foundation_lab.analytics.fault_effects import reaction_outcomes as outcomes
from foundation_lab.recording.calls.roles import starts_of_attempts
from foundation_lab.recording.events import Events
from foundation_lab.telemetry.event import Event
from foundation_lab.telemetry.events import circuit_breaker, fallback, queue
from foundation_lab.telemetry.pattern import StoredName

OPENINGS: Final = "openings"
FALLBACKS: Final = "fallbacks"

_ATTEMPTS: Final = {False: "retries", True: "hedged calls"}
"""The word for further attempts, by whether they overlap."""

_IS_FURTHER: Final = pl.col("attempt") > 1

_REACTIONS: Final[dict[str, tuple[type[Event], pl.Expr]]] = {
    "redeliveries": (queue.Redelivered, pl.col("deliveries") > 0),
    OPENINGS: (circuit_breaker.StateChange, pl.col("to") == "open"),
    FALLBACKS: (fallback.Used, pl.lit(value=True)),
}
"""By the word for each other reaction: its event, and the condition on its fields."""

_LEAST_DEVIATIONS: Final = 3
"""The standard deviations by which one count must exceed another. This is the usual three-sigma
rule: of two large Poisson counts with equal means, the first does so about once in 700 times."""


class Reaction(NamedTuple):
    """A reaction, the services that showed it, and its number with and without some faults.

    `effective` counts the attempts that reached a server, or the calls for which a fallback had an
    answer. It is ``None`` if the events do not tell.
    """

    word: str
    services: tuple[str, ...]
    times: int
    usual: int
    effective: int | None = None


def reactions_of(run: Events) -> dict[str, pl.DataFrame]:
    """Return `time` and `service_id` of each reaction in a run, by its word."""
    found = defaultdict(list)
    for word, event, condition in _recorded_reactions(run):
        rows = run.frame(StoredName(event), ["time", "service_id", *condition.meta.root_names()])
        found[word].append(rows.filter(condition).select("time", "service_id"))
    return {word: pl.concat(frames) for word, frames in found.items()}


def added_reactions(
    usual: dict[str, pl.DataFrame], found: dict[str, pl.DataFrame], start: float, end: float
) -> list[Reaction]:
    """Return the reactions of a period that were clearly more frequent than usual."""
    added, is_inside = [], pl.col("time").is_between(start, end)
    for word, rows in found.items():
        counts, usual_counts = (
            Counter(each.filter(is_inside)["service_id"])
            for each in (rows, usual.get(word, rows.clear()))
        )
        # A service that reacts no more often than usual has nothing to do with the faults.
        services = tuple(name for name in counts if counts[name] > usual_counts[name])
        times, otherwise = (sum(each[name] for name in services) for each in (counts, usual_counts))
        is_new = word in {OPENINGS, FALLBACKS} and times > 0 and not otherwise
        if is_new or is_clearly_more(times, otherwise):
            added.append(Reaction(word, services, times, otherwise))
    return added


def with_effect(run: Events, reaction: Reaction, start: float, end: float) -> Reaction:
    """Return a reaction of a period with its count of `Reaction.effective`."""
    is_counted = pl.col("time").is_between(start, end) & pl.col("service_id").is_in(
        reaction.services
    )
    if reaction.word == FALLBACKS:
        return reaction._replace(
            effective=outcomes.answered_by_fallbacks(run, fallback.Used, is_counted)
        )
    if reaction.word not in _ATTEMPTS.values():
        return reaction
    events = [
        StoredName(event) for word, event, _ in _recorded_reactions(run) if word == reaction.word
    ]
    starts = pl.concat(
        (run.frame(event).filter(is_counted, _IS_FURTHER) for event in events),
        how="diagonal_relaxed",
    )
    return reaction._replace(effective=outcomes.reached_servers(run, starts))


def is_clearly_more(count: int, usual: int) -> bool:
    """Return whether a count is higher than another by more than chance explains."""
    deviation = math.sqrt(count + usual)  # the variance of a Poisson count equals its mean
    return count - usual > _LEAST_DEVIATIONS * deviation


def _recorded_reactions(run: Events) -> Iterator[tuple[str, str, pl.Expr]]:
    """Yield the word, the event and the condition of each reaction that a run may have."""
    attempts = starts_of_attempts(run)
    for event in sorted(attempts, key=lambda event: attempts[event].overlapping):
        yield _ATTEMPTS[attempts[event].overlapping], event, _IS_FURTHER
    for word, (cls, condition) in _REACTIONS.items():
        if cls.event_name in run.counts:
            yield word, cls.event_name, condition
