"""Anomalies and findings that are written by hand, so that nothing has to be searched."""

import numpy as np

from foundation_lab.analytics.analyses.anomalies.findings import (
    RISE,
    Anomaly,
    Findings,
    PlotWindows,
)
from foundation_lab.analytics.analyses.anomalies.profiles import Profile
from foundation_lab.stream_metrics.items import Items
from foundation_lab.stream_metrics.measure import Metrics
from foundation_lab.stream_metrics.study import Replicate

RUN = (0, 600)
TIMES = np.arange(600.0)
USUAL = dict.fromkeys(["failed", "stuck", "error_rate", "in_flight"], 0) | {"count": 100}
USUAL |= dict.fromkeys(["throughput", "p50", "mean", "p95", "p99"], 1)


def anomaly(start=100, end=110, kind=RISE, **metrics):
    """Return an anomaly in which some metrics differ from `USUAL`."""
    return Anomaly(kind, start, end, [Metrics(USUAL | metrics, {})], [Metrics(USUAL, {})])


def findings(*anomalies, latency=1.0, failed=False, drift=0.0):
    """Return the findings of a run with one request per second."""
    work = Items.finished(TIMES, np.full(600, latency), np.full(600, failed))
    signals = {"error_rate": 1.0 * work.is_failed, "p50": np.log(np.abs(work.elapsed))}
    timeline = PlotWindows.of(Replicate({"": work}, RUN), [], 2)
    profile, usual = Profile.of(work, RUN, TIMES, signals), Metrics(USUAL, {})
    return Findings(
        anomalies, usual, is_testable=True, drift=drift, timeline=timeline, profile=profile
    )


def during(start, end):
    return (start <= TIMES) & (end > TIMES)
