"""The reactions that amplify the effect of a fault: further attempts, and open breakers."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.telemetry.events import circuit_breaker, hedge, queue, retry

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.event import Event

_IS_FURTHER: Final = pl.col("attempt") > 1

_ADDED_LOAD: Final[dict[type[Event], tuple[pl.Expr, str]]] = {
    retry.AttemptStart: (_IS_FURTHER, "retries"),
    hedge.Started: (_IS_FURTHER, "hedged calls"),
    queue.Redelivered: (pl.col("deliveries") > 0, "redeliveries"),
}
"""The events that add load, with the condition on their fields and the word for them."""

_LEAST_DEVIATIONS: Final = 3
"""The standard deviations by which one count must exceed another. This is the usual three-sigma
rule: of two large Poisson counts with equal means, the first does so about once in 700 times."""


def amplifiers(run: Recording, twin: Recording, start: float, end: float) -> tuple[str, ...]:
    """Return clauses on what happened far more often in a period of the run than in its twin."""
    return _compared(_Period(run, start, end), _Period(twin, start, end), "without the fault")


def amplifiers_during(run: Recording, start: float, end: float) -> tuple[str, ...]:
    """Return such clauses without a twin, by comparing with an equally long time just before."""
    earlier = start - (end - start)
    if earlier < run.horizon[0]:
        return ()
    before = _Period(run, earlier, math.nextafter(start, 0))
    return _compared(_Period(run, start, end), before, "in as long a time before")


def is_clearly_more(count: int, usual: int) -> bool:
    """Return whether a count is higher than another by more than chance explains."""
    deviation = math.sqrt(count + usual)  # the variance of a Poisson count equals its mean
    return count - usual > _LEAST_DEVIATIONS * deviation


class _Period(NamedTuple):
    recording: Recording
    start: float
    end: float

    def counts(self, event: type[Event], condition: pl.Expr) -> dict[str, int]:
        """Return the number of some events, by the name of the service."""
        if event.event_name not in self.recording.counts:
            return {}
        is_inside = pl.col("time").is_between(self.start, self.end)
        rows = self.recording.frame(event).filter(condition, is_inside)
        return dict(rows.group_by("service_id", maintain_order=True).len().iter_rows())


def _compared(period: _Period, reference: _Period, of_reference: str) -> tuple[str, ...]:
    """Return clauses on the events that were clearly more frequent than in a reference period."""
    clauses = []
    for event, (condition, word) in _ADDED_LOAD.items():
        found = period.counts(event, condition)
        more, usual = sum(found.values()), sum(reference.counts(event, condition).values())
        if is_clearly_more(more, usual):
            source = f" by {next(iter(found))!r}" if len(found) == 1 else ""
            otherwise = f" ({usual:,} {of_reference})" if usual else ""
            clauses.append(f"{more:,} {word}{source} added to the load{otherwise}")
    opens = circuit_breaker.StateChange, pl.col("to") == "open"
    if opened := [name for name in period.counts(*opens) if name not in reference.counts(*opens)]:
        clauses.append(f"the circuit breaker {opened[0]!r} opened and refused calls")
    return tuple(clauses)
