"""Sorts work into good and bad, for objectives that are shares (service-level indicators).

With ``success_within_2s``, a request that succeeded in 1 s is good. One that took 3 s is bad, and
so is one that failed at once, or that has been in flight for 3 s when the run ends. One that has
been in flight for 1 s could still go either way, and is not counted.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.analytics.metrics.definitions import OF_OBJECTIVES, Interval, Rules
from foundation_lab.analytics.metrics.ledger import ROUNDING, pieces_of
from foundation_lab.analytics.usage.statistics import waits_while_holding
from foundation_lab.recording.objectives import names
from foundation_lab.summary.indicators.subjects import Unmeasurable, resource_of, stream_of
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WITHDRAWN

if TYPE_CHECKING:
    from foundation_lab.recording.objectives.declaring import Objective
    from foundation_lab.recording.recording import Recording


class Items(NamedTuple):
    """The work that an objective counts, as parallel arrays."""

    start: np.ndarray
    end: np.ndarray
    is_bad: np.ndarray

    @property
    def good_share(self) -> float | None:
        """The fraction that is good, if there is any work."""
        return int(np.sum(~self.is_bad)) / len(self.is_bad) if len(self.is_bad) else None

    def where(self, chosen: np.ndarray) -> Items:
        """Return the items that a mask or an array of positions selects."""
        return Items(self.start[chosen], self.end[chosen], self.is_bad[chosen])


def rules_of(objective: Objective) -> Rules:
    """Return how an objective counts work. A resource counts its requests when they arrive."""
    dated_by = "start" if names.is_of_resources(objective.key) else objective.dated_by
    return OF_OBJECTIVES if dated_by is None else OF_OBJECTIVES._replace(dated_by=dated_by)


def interval_of(run: Recording, objective: Objective) -> Interval:
    """Return the part of a run that an objective covers."""
    if objective.has_period:
        return Interval(run.horizon, objective.start, objective.until)
    return Interval(run.horizon, run.facts.warm_up, follows_warm_up=True)


def items_of(run: Recording, objective: Objective, until: float = math.inf) -> Items:
    """Return the work behind a success rate, an error rate or a share within a deadline.

    With `until`, the work is judged as it stood at that earlier end of the run.
    """
    if names.is_of_resources(objective.key):
        return _waits(run, objective, until)
    work, group = stream_of(run, objective)
    pieces = pieces_of(work)
    pieces = pieces.between(run.horizon[0], until) if until < run.horizon[1] else pieces
    pieces = pieces if group is None else pieces.of_group(group)
    is_bad = pieces.is_failed | pieces.is_overdue | (pieces.wait > _deadline(run, objective))
    untimed = 0 if pieces.is_timed is None else int(np.sum(pieces.is_ok & ~pieces.is_timed))
    if untimed and names.deadline_of(objective.key):
        raise Unmeasurable(f"the duration is missing for {untimed:,} of the successes")
    period, rules = interval_of(run, objective), rules_of(objective)
    is_inside = period.holds(rules, pieces.start, pieces.end, is_open=pieces.is_open)
    is_good = pieces.is_ok
    if not names.deadline_of(objective.key) and (is_bad & is_inside).any():
        is_good = is_good | pieces.succeeds_later  # as in the success rate
    elif pieces.late is not None and (pieces.is_overdue & is_inside).any():
        # The failures of the drain phase count, so its other outcomes do too.
        is_good = is_good | (pieces.late <= _deadline(run, objective))
        is_bad |= pieces.late > _deadline(run, objective)
    return Items(pieces.start, pieces.end, is_bad).where((is_good | is_bad) & is_inside)


def _waits(run: Recording, objective: Objective, until: float) -> Items:
    """Return the requests that arrived at a resource. One that gave up or was rejected is bad."""
    start, end, phase = _arrivals(run, objective)
    is_over, end = end <= until, np.minimum(end, until)
    is_bad = (is_over & (phase == WITHDRAWN)) | (end - start > _deadline(run, objective))
    return Items(start, end, is_bad).where(is_bad | (is_over & (phase == GRANTED)))


def waits_so_far(run: Recording, objective: Objective) -> np.ndarray:
    """Return the waits at a resource, with the current age of the requests that still wait."""
    start, end, phase = _arrivals(run, objective)
    return np.asarray((end - start)[phase != WITHDRAWN])


def _arrivals(run: Recording, objective: Objective) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the start, the end and the phase of each wait in an objective's period."""
    usage, index = resource_of(run, objective)
    history, place = usage.by_role.history, usage.by_role.places[index]
    resource, spans = history.resources[place], history.spans
    if waits_while_holding(history)[place] or resource.lost == "all" or not resource.is_complete:
        raise Unmeasurable(f"the individual waits at {resource.name!r} were not recorded")
    is_wait = (spans.resource == place) & (spans.phase < HOLDING) & ~spans.is_put
    has_arrived = (spans.asked >= usage.first - ROUNDING) & (spans.asked <= usage.last + ROUNDING)
    is_inside = interval_of(run, objective).holds(rules_of(objective), spans.asked, spans.end)
    waits = spans.take(is_wait & has_arrived & is_inside)
    whole_run = run if usage.recording is None else usage.recording
    return waits.start, np.minimum(waits.end, whole_run.horizon[1]), waits.phase


def _deadline(run: Recording, objective: Objective) -> float:
    deadline = names.deadline_of(objective.key)
    return math.inf if deadline is None else deadline.in_seconds(run.facts.time_unit) + ROUNDING
