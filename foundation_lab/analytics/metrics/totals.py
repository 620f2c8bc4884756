"""Whole-run metrics for one kind of work, pooled over the streams that `lab.percentiles` lists."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from foundation_lab.analytics.metrics.definitions import Metrics, measure, started_in
from foundation_lab.analytics.metrics.end_to_end import until_done
from foundation_lab.analytics.metrics.ledger import pieces_of
from foundation_lab.analytics.metrics.streams import streams_of
from foundation_lab.analytics.usage.reading import period_of
from foundation_lab.recording.work.kinds import OF_SIMPY_MODELS

if TYPE_CHECKING:
    from foundation_lab.recording.work.kinds import Kind, Work


class Total(NamedTuple):
    """The pooled metrics of one kind of work.

    Attributes:
        kind: What was measured. Work at a SimPy store or resource is measured `until_done`.
        streams: The number of clients, queues or protocols that were pooled.
        metrics: Their metrics over the whole run, after any warm-up.
        seconds: The length of that period.
        drained: The number of latencies that were measured in the drain phase.
    """

    kind: Kind
    streams: int
    metrics: Metrics
    seconds: float
    drained: int


def measure_total(work: Work) -> Total:
    """Return the metrics of all streams of one kind together."""
    run = work.recording
    if work.kind in OF_SIMPY_MODELS:
        extended = (until_done(one) for one in streams_of(run) if one.kind == work.kind)
        work = next((one.work for one in extended if one.kind != work.kind), work)
    start, end = period_of(run)
    pieces = started_in(pieces_of(work), (run.horizon[0], end), start, math.inf)
    streams = int(np.count_nonzero(np.bincount(pieces.group)))
    drained = int(np.sum(pieces.is_open & pieces.has_latency))
    return Total(work.kind, streams, measure(pieces, (start, end)), end - start, drained)
