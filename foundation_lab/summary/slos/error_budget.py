"""How much of an objective's error budget a run used, and which faults used it.

An objective of 99 % on 10,000 requests has a budget of 100 bad ones. If 250 were bad, the run used
250 % of it. Suppose that 210 of those were in flight between the start of an outage and the
recovery, when 10 would have been bad anyway. The outage then used 200 %, and other causes 50 %.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.analytics.metrics.ledger import ROUNDING
from foundation_lab.recording.objectives import names
from foundation_lab.summary.indicators.items import Items, items_among, items_of
from foundation_lab.summary.indicators.subjects import stream_of

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.replays.episodes import Episode, Occurrence
    from foundation_lab.recording.objectives.declaring import Objective
    from foundation_lab.recording.recording import Recording
    from foundation_lab.summary.faults import Counterfactual
    from foundation_lab.summary.objectives import Verdict


class Charge(NamedTuple):
    """The fraction of all work that was bad because of some faults, which acted together."""

    faults: tuple[Occurrence, ...]
    share: float


class Split(NamedTuple):
    """The charges of a run's faults, and whether a rerun without them supplied the baseline."""

    charges: list[Charge]
    is_from_rerun: bool


class Budget(NamedTuple):
    """The fraction of the work that may be bad, and the fraction that was."""

    allowed: float
    bad: float


def budget_of(verdict: Verdict) -> Budget | None:
    """Return the error budget of an objective that limits the share of bad work."""
    key, observed = names.split(verdict.name)[1], verdict.observed
    if observed is None:
        return None
    if key == "error_rate" and verdict.at_most is not None:
        return Budget(verdict.at_most, observed)
    if (key == "success" or names.deadline_of(key)) and verdict.at_least is not None:
        return Budget(1 - verdict.at_least, 1 - observed)
    return None


def split_by_fault(
    run: Recording,
    objective: Objective,
    budget: Budget,
    episodes: Sequence[Episode],
    counterfactual: Counterfactual | None,
) -> Split | None:
    """Return what each fault used, or ``None`` if no work shows how the run does without them."""
    items = items_of(run, objective)
    rerun = counterfactual and _items_of_rerun(counterfactual, run, objective)
    calm = _divide(items, [_Window(list(each.faults), each.end) for each in episodes])[-1]
    if rerun is None and items.is_bad.any() and not len(calm.is_bad):
        return None
    usual_rate = _bad_rate(calm)
    windows = [
        window
        for episode in episodes
        for window in _windows(episode, items, usual_rate + budget.allowed)
    ]
    *affected, calm = _divide(items, windows)
    baselines = [calm] * len(windows) if rerun is None else _divide(rerun, windows)[:-1]

    faults: dict[frozenset[str], list[Occurrence]] = defaultdict(list)
    excess: dict[frozenset[str], float] = defaultdict(float)
    for window, during, baseline in zip(windows, affected, baselines, strict=True):
        plans = frozenset(fault.plan for fault in window.faults)  # a recurring fault is one row
        faults[plans] += window.faults
        excess[plans] += (_bad_rate(during) - _bad_rate(baseline)) * len(during.is_bad)
    total = max(len(items.is_bad), 1)
    charges = [Charge(tuple(faults[plans]), max(excess[plans], 0) / total) for plans in faults]
    return Split(sorted(charges, key=lambda charge: -charge.share), rerun is not None)


@dataclass
class _Window:
    """Faults whose effects cannot be told apart, and the time until which they had any."""

    faults: list[Occurrence]
    end: float

    @property
    def start(self) -> float:
        return min(fault.start for fault in self.faults)


def _windows(episode: Episode, items: Items, tolerated_rate: float) -> list[_Window]:
    """Divide an episode wherever this work had recovered before the next fault began.

    An episode lasts until *all* streams have recovered, so a queue that never catches up would
    merge two outages that are quite separate for a client. The work counts as recovered if it was
    within its budget in the second half of the gap between two faults.
    """
    first, *others = sorted(episode.faults, key=lambda fault: fault.start)
    windows, last_end = [_Window([first], episode.end)], first.end
    for fault in others:
        gap = items.where((items.end >= (last_end + fault.start) / 2) & (items.end < fault.start))
        if len(gap.is_bad) and _bad_rate(gap) <= tolerated_rate:
            windows[-1].end = (last_end + fault.start) / 2
            windows.append(_Window([], episode.end))
        windows[-1].faults.append(fault)
        last_end = max(last_end, fault.end)
    windows[-1].end = max(episode.end, last_end)
    return windows


def _divide(items: Items, windows: Sequence[_Window]) -> list[Items]:
    """Return the items that were in flight in each window, each only once, and then the rest."""
    parts = []
    for window in windows:
        is_inside = (items.end >= window.start - ROUNDING) & (items.start <= window.end)
        parts.append(items.where(is_inside))
        items = items.where(~is_inside)
    return [*parts, items]


def _bad_rate(items: Items) -> float:
    return float(np.mean(items.is_bad)) if len(items.is_bad) else 0.0


def _items_of_rerun(rerun: Counterfactual, run: Recording, objective: Objective) -> Items | None:
    if names.is_of_resources(objective.key):  # a counterfactual does not keep the waits
        return None
    work, group = stream_of(run, objective)
    kept = (rerun.derived.ledger.pieces if rerun.derived else {}) | rerun.ledger.pieces
    pieces = kept.get(work.kind.name)
    return None if pieces is None else items_among(pieces, group, run, objective)
