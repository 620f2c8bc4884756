"""The slots of a provider of language models: how many calls it works on at once.

Calls wait for a slot within their spans, as in `visits`. The models of one provider may share its
slots or have their own, and the likelier of the two is taken. If neither shows, the callers may
still have limited themselves with a semaphore, which has the same effect.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.learning.groups import group_by
from foundation_lab.learning.limits.ceilings import Numbers
from foundation_lab.learning.limits.contention import slow_each_other
from foundation_lab.learning.limits.holds import find_senders
from foundation_lab.learning.limits.instances import find_instances
from foundation_lab.learning.limits.visits import Visits, maximise
from foundation_lab.learning.limits.workers import (
    EVIDENCE,
    InferredWorkers,
    Queueing,
    find_queueing_behind_callers,
)
from foundation_lab.recording.traces.requests import Request

_OVERTAKING_PENALTY: Final = math.log(1 / 50)
"""The log-likelihood that is added for each call which overtakes others in the supposed queue.

Overtaking does not rule a limit out, because a span may hide a repeated attempt: in real
recordings, 0 to 6 % of the waiting calls overtook. Without this penalty, a busy provider that has
no limit would get one.
"""


class Slots(NamedTuple):
    """The slots of one model, or those that several share.

    Attributes:
        models: The services that stand for the models.
        queueing: The number of slots, and the waits for them.
        peak: The most calls that were in progress at once.
        is_contended: Whether calls that had a slot were slower among many others.
        evidence: The logarithm of the likelihood ratio of this limit to none.
    """

    models: list[str]
    queueing: Queueing
    peak: int
    is_contended: bool = False
    evidence: float = 0.0


def find_slots(requests: list[Request], models: list[str], *, can_count: bool) -> list[Slots]:
    """Return the slots of a provider's models, given all requests in order of their start."""
    own = [each for each in requests if each.service in models]
    # A refused call never had a slot.
    calls = [each for each in own if each.outcome != "rejected"] or own
    if not can_count:
        return [
            Slots(models, Queueing(InferredWorkers(None, 1, "unknown"), {}, {}), Visits(calls).peak)
        ]

    shared = _search_within_spans(calls, models)
    by_model = group_by(calls, lambda each: each.service)
    if len(models) > 1 and len(by_model) == len(models):
        separate = [_search_within_spans(by_model[name], [name]) for name in models]
        if sum(each.evidence for each in separate) > shared.evidence:
            return separate
    if not shared.evidence:
        senders = find_senders(requests, set(models))
        if senders and (found := find_queueing_behind_callers(find_instances(calls), senders)):
            return [shared._replace(queueing=found)]
    return [shared]


def _search_within_spans(calls: list[Request], models: list[str]) -> Slots:
    """Return the most likely number of slots, or no limit if the evidence for one is weak."""
    visits = Visits(calls)
    of_times = visits.likelihood()

    def likelihood(slots: int) -> float:
        overtaking = int((visits.signs < visits.begins(slots)).sum())
        return of_times(slots) + _OVERTAKING_PENALTY * overtaking

    number = maximise(likelihood, 1, visits.peak)
    evidence = likelihood(number) - likelihood(visits.peak)
    if evidence < EVIDENCE:
        workers = InferredWorkers(None, visits.least(), "unknown")
        is_contended = _is_contended(visits, visits.starts, visits.peak)
        return Slots(models, Queueing(workers, {}, {}), visits.peak, is_contended)

    begins = visits.begins(number)
    begins = np.where(begins < visits.signs, begins, visits.starts)  # overtaking is not waiting
    is_contended = _is_contended(visits, begins, number)
    workers = InferredWorkers(number, number, "estimated" if is_contended else "observed")
    queueing = Queueing(workers, dict(zip(calls, begins.tolist(), strict=True)), {})
    return Slots(models, queueing, visits.peak, is_contended, evidence)


def _is_contended(visits: Visits, begins: Numbers, slots: int) -> bool:
    """Return whether calls that had a slot were slowed down by earlier or by later ones.

    A queue may be mistaken for the effect of earlier calls, but never for that of later ones.
    """
    times = visits.ends - begins
    earlier = np.minimum(visits.present, slots - 1)
    arrived = np.searchsorted(visits.starts, visits.starts + np.median(visits.durations))
    arrivals_after_start = (arrived - np.arange(len(times)) - 1).clip(0)
    later = np.log1p(arrivals_after_start)
    return any(slow_each_other(each, times, visits.endpoints) for each in (earlier, later))
