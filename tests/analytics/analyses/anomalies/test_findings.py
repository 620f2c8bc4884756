"""The metric that reports an anomaly, its baseline, and its curve."""

from types import SimpleNamespace

import numpy as np
import pytest
from scipy import stats

from foundation_lab.analytics.analyses.anomalies import analysis as anomalies
from foundation_lab.analytics.analyses.anomalies.findings import (
    ERROR_RATE,
    PlotWindows,
    measure_outside,
)
from foundation_lab.analytics.toolkit.subjects import Label
from foundation_lab.stream_metrics.items import Items
from foundation_lab.stream_metrics.study import Replicate
from tests.analytics.analyses.anomalies.by_hand import RUN, TIMES, anomaly, during, findings

WORK = Items.finished(TIMES, TIMES, during(0, 0))


@pytest.mark.parametrize(
    ("others", "metric"),
    [({"p99": 2.9}, "p50"), ({"p99": 3.1}, "p99"), ({"mean": 3.9}, "p50"), ({"mean": 4.1}, "mean")],
)
def test_the_median_is_reported_unless_another_metric_moved_much_further(others, metric):
    found = anomaly(p50=2, **others)
    assert (found.metric, found.levels) == (metric, (1, others.get(metric, 2)))


def test_a_small_error_rate_is_no_large_change():
    small, large = (anomaly(kind=ERROR_RATE, error_rate=rate) for rate in (0.04, 0.06))
    assert (small.is_large, large.is_large, large.extra_failures) == (False, True, 6)


def test_the_baseline_excludes_overlapping_intervals_once():
    found = measure_outside(
        Replicate({"": WORK}, (0, 599)), [(400, 599), (100, 300), (150, 200), (250, 350)]
    )
    assert (found.count, found.throughput) == (150, 0.5)  # one ends every 2 s
    assert found.mean == pytest.approx(np.r_[:100, 350:400].mean())


def test_the_edges_of_an_anomaly_replace_the_nearest_regular_ones():
    edges = PlotWindows.of(Replicate({"": WORK}, RUN), [anomaly(140, 360)], 6).edges
    assert edges.tolist() == [0, 140, 200, 300, 360, 500, 600]


def curve(seeds, metric):
    subject = anomalies.Tested(SimpleNamespace(name=""), Label(("web",), "request"), seeds)
    return anomalies.curve_of(subject, metric)


@pytest.mark.parametrize(
    ("values", "floor"), [((0.25, 0.75), 0), ((-1, 2), -np.inf), ((50, 51), 0)]
)
def test_the_band_is_negative_only_if_a_seed_is(values, floor):
    found = curve([findings(latency=value) for value in values], "p50")
    low, high = stats.ttest_1samp(values, 0).confidence_interval()
    assert (found.times.tolist(), found.values[0]) == ([150, 450], np.mean(values))
    assert [side[0] for side in found.band] == pytest.approx([max(low, floor), high])


def test_the_band_of_an_error_rate_is_a_fraction():
    found = curve([findings(), findings(failed=True)], ERROR_RATE)
    assert [side[0] for side in found.band] == [0, 1]
    assert curve([findings()], ERROR_RATE).band is None
