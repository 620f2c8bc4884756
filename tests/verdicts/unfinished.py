"""Checks that all analyses describe a run's unfinished work alike, and call no backlog flat."""

from __future__ import annotations

import numpy as np

from foundation_lab import lab
from foundation_lab.analytics.explore.wording.unfinished import NOT_COUNTED, STUCK
from foundation_lab.analytics.metrics.end_to_end import explored_streams, journey_streams


def cautions_on(result, *statements: str) -> list[str]:
    """Return the cautions that begin with one of the statements."""
    return [text for text in result.cautions if text.lower().startswith(statements)]


def check_unfinished(case, run=None) -> None:
    """Check one run of a case, by default the faulty one."""
    recording = (run or case.faulty).recording
    if not (streams := explored_streams(recording)):
        return
    percentiles, trends = lab.percentiles(recording), lab.trends(recording)
    others = [trends, lab.percentiles(recording, q=0.5)]
    if case.is_thorough:
        others += [lab.anomalies(recording), lab.correlations(recording)]
        others += [lab.breakdown(recording)] if journey_streams(recording) else []
    expected = cautions_on(percentiles, NOT_COUNTED, STUCK)
    for result in others:
        found = cautions_on(result, NOT_COUNTED, STUCK)
        case.expect("all analyses agree on unfinished work", found == expected, found, expected)
    grouped = cautions_on(lab.percentiles(recording, by="outcome"), NOT_COUNTED)
    is_same = grouped == cautions_on(percentiles, NOT_COUNTED)
    case.expect("grouping hides no unfinished work", is_same, grouped, expected)

    for stream in streams:
        if _clearly_piles_up(stream.pieces, recording.horizon):
            outcomes = set(trends.frame.filter(stream=stream.name)["outcome"])
            case.expect("a growing backlog is not flat", outcomes != {"not found"}, stream, trends)
            is_noted = expected or stream.pieces.late is not None
            case.expect("a growing backlog gets a caution, or is drained", is_noted, percentiles)
    if not any(stream.pieces.is_open.any() for stream in streams):
        case.expect("finished work gets no caution", not expected, expected)


def _clearly_piles_up(work, horizon) -> bool:
    """Return whether a fifth of the work is left, and twice as much as ever in the first half."""
    times = np.linspace(horizon[0], np.mean(horizon), 50)
    early = max(np.sum((work.start <= time) & (work.end > time)) for time in times)
    return work.is_open.sum() >= max(50, len(work) / 5, 2 * early)
