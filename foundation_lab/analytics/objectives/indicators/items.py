"""Sorts work into good and bad, so that an error budget can be traced to single items.

With ``success_within_2s``, a request that succeeded in 1 s is good. One that took 3 s is bad, and
so is one that failed at once, or that has been in flight for 3 s when the run ends. One that has
been in flight for 1 s could still go either way, and is not counted.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.analytics.objectives.indicators.subjects import (
    Unmeasurable,
    resource_of,
    stream_of,
)
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.recording.objectives import names
from foundation_lab.stream_metrics.items import ROUNDING, State
from foundation_lab.stream_metrics.periods import is_inside, started_in
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WITHDRAWN

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.declaring import Objective
    from foundation_lab.stream_metrics.periods import Period


class Graded(NamedTuple):
    """The work that an objective counts, as parallel arrays."""

    start: np.ndarray
    end: np.ndarray
    is_bad: np.ndarray

    @property
    def good_share(self) -> float | None:
        """The fraction that is good, if there is any work."""
        return int(np.sum(~self.is_bad)) / len(self.is_bad) if len(self.is_bad) else None

    def where(self, chosen: np.ndarray) -> Graded:
        """Return the items that a mask or an array of positions selects."""
        return Graded(self.start[chosen], self.end[chosen], self.is_bad[chosen])


def period_of(run: Events, objective: Objective) -> Period:
    """Return the part of a run that an objective covers. An open side is infinite."""
    start = objective.start if objective.has_period else run.facts.warm_up
    until = math.inf if objective.until is None else objective.until
    return -math.inf if start is None else start, until


def graded_work(run: Events, objective: Objective, until: float = math.inf) -> Graded:
    """Return the work behind a success rate, an error rate or a share within a deadline.

    With `until`, the work is judged as it stood at that earlier end of the run.
    """
    if names.is_of_resources(objective.key):
        return _waits(run, objective, until)
    work, group = stream_of(run, objective)
    items = items_of(work)
    items = items.between(run.horizon[0], until) if until < run.horizon[1] else items
    items = items if group is None else items.of_group(group)
    items = started_in(items, run.horizon, *period_of(run, objective))
    is_bad = items.is_failed | items.is_lost | (items.duration > deadline_of(run, objective))
    is_good = items.is_in(State.OK, State.LATE_OK)
    return Graded(items.start, items.end, is_bad).where(is_good | is_bad)


def _waits(run: Events, objective: Objective, until: float) -> Graded:
    """Return the requests that arrived at a resource. One that gave up or was rejected is bad."""
    start, end, phase = _arrivals(run, objective)
    is_over, end = end <= until, np.minimum(end, until)
    is_bad = (is_over & (phase == WITHDRAWN)) | (end - start > deadline_of(run, objective))
    return Graded(start, end, is_bad).where(is_bad | (is_over & (phase == GRANTED)))


def waits_so_far(run: Events, objective: Objective) -> np.ndarray:
    """Return the waits at a resource, with the current age of the requests that still wait."""
    start, end, phase = _arrivals(run, objective)
    return np.asarray((end - start)[phase != WITHDRAWN])


def _arrivals(run: Events, objective: Objective) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Return the start, the end and the phase of each wait in an objective's period."""
    usage, index = resource_of(run, objective)
    history, place = usage.by_role.history, usage.by_role.places[index]
    resource, spans = history.resources[place], history.spans
    if resource.is_shared or resource.lost == "all" or not resource.is_complete:
        raise Unmeasurable(f"the individual waits at {resource.name!r} were not recorded")
    is_wait = (spans.resource == place) & (spans.phase < HOLDING) & ~spans.is_put
    has_arrived = (spans.asked >= usage.first - ROUNDING) & (spans.asked <= usage.last + ROUNDING)
    is_counted = is_inside(spans.asked, run.horizon, *period_of(run, objective))
    waits = spans.take(is_wait & has_arrived & is_counted)
    whole_run = run if usage.recording is None else usage.recording
    return waits.asked, np.minimum(waits.end, whole_run.horizon[1]), waits.phase


def deadline_of(run: Events, objective: Objective) -> float:
    """Return the seconds that good work may take, allowing for rounding."""
    deadline = names.deadline_of(objective.key)
    return math.inf if deadline is None else deadline.in_seconds(run.facts.time_unit) + ROUNDING
