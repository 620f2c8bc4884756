"""Finds the failures after a fault that ordinary queueing explains.

A database at 63 % load behind a 2 s timeout is idle again one second after an outage. A minute
later, a few long calls happen to queue up, and eight requests time out in a row. The run without
the fault has other random draws by then, so it has such clusters at other times, or none. Counted
as eight independent failures, this one would look like lasting harm.

A cluster is put down to chance only if all of this holds:

1. Service was usual before it. A retry storm or a metastable failure has no such stretch.
2. `lab.anomalies` would take it for a random overflow: the failures met a queue, although calls
   arrived and were served as in the run without the fault.
3. Clusters are not clearly more frequent than in that run, as they are if capacity has been lost.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.analytics.analyses.anomalies.backlogs import are_random_overflows
from foundation_lab.analytics.analyses.anomalies.stream_anomalies import calls_of
from foundation_lab.analytics.analyses.anomalies.unusual_periods import Calls
from foundation_lab.analytics.fault_effects.degradation import FEW
from foundation_lab.analytics.fault_effects.reactions import is_clearly_more
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from foundation_lab.analytics.fault_effects.comparison import Pair
    from foundation_lab.stream_metrics.items import Items, Numbers


def without_chance_failures(pair: Pair, since: float) -> Pair:
    """Return a pair without the work that began during chance clusters after some time.

    It is removed from both runs, which leaves their arrivals comparable.
    """
    reference, later = pair.whole.before, pair.after.begun_in(since, np.inf)
    if not (later.failures and reference.successes):
        return pair
    calm = _first_calm(later, float(np.median(reference.elapsed[reference.is_ok])))
    own, usual = later.begun_in(calm, np.inf), pair.before.begun_in(calm, np.inf)
    clusters = _clusters(own)
    if not clusters or is_clearly_more(len(clusters), len(_clusters(usual))):
        return pair

    # Up to the calm, the run without the fault stands in, and shows what is usual.
    earlier = reference.begun_in(-np.inf, calm)
    calls = Calls.joined([calls_of(earlier), calls_of(own)])
    periods = [len(earlier) + each for each in clusters]
    are_random = are_random_overflows(calls, periods, calls.start < calm)
    spans = [
        own.start[each[[0, -1]]] for each, yes in zip(clusters, are_random, strict=True) if yes
    ]
    if not spans:
        return pair
    edges = (np.array(spans) + np.array([-ROUNDING, ROUNDING])).ravel()
    before, after = (run[edges.searchsorted(run.start) % 2 == 0] for run in pair.runs)
    return replace(pair, before=before, after=after, part_of=pair.whole)


def _first_calm(work: Items, usual_latency: float) -> float:
    """Return the start of the first fast success that `FEW` successes in a row begin with."""
    others = np.append(np.flatnonzero(~work.is_ok), len(work))
    places = np.arange(len(work))
    in_a_row = others[others.searchsorted(places)] - places
    is_calm = (in_a_row >= FEW) & (work.elapsed <= usual_latency + ROUNDING)
    return float(work.start[is_calm].min(initial=np.inf))


def _clusters(work: Items) -> list[Numbers]:
    """Return the positions from the first to the last failure of each cluster."""
    failed = np.flatnonzero(work.is_failed)
    parts = np.split(failed, np.flatnonzero(np.diff(failed) > FEW) + 1)
    return [np.arange(part[0], part[-1] + 1) for part in parts if len(part)]
