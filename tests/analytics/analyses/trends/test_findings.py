"""The verdict on a shape with a given p-value, and the metrics of several seeds."""

from functools import cache

import numpy as np
import pytest
from scipy import stats

from foundation_lab.analytics.analyses.trends.findings import find_trends
from foundation_lab.analytics.analyses.trends.history import (
    Topic,
    TrendSubject,
    histories_of,
    pooled,
)
from foundation_lab.analytics.analyses.trends.templates import Shape
from foundation_lab.units.values import SECONDS
from tests.analytics.analyses.trends.work import as_work

TIMES = np.arange(400.0)


@cache
def step(level=1.0, *, every=1, is_ok=True):
    work = as_work(TIMES, level * (1 + (TIMES >= 200)), np.full(400, is_ok))
    return histories_of([TrendSubject(Topic("web", "latency", SECONDS), work[::every])], (0, 400))[
        0
    ]


@pytest.mark.parametrize("streams", [1, 3])
@pytest.mark.parametrize(
    ("p_value", "change", "outcome"),
    [
        (0.049, {}, "found"),
        (0.051, {}, "undecided"),
        (0.39, {}, "undecided"),
        (0.41, {}, "not found"),
        (0.051, {"value": 1.9}, "not found"),
        (0.051, {"baseline": -1}, "not found"),
        (0.0009, {"shape": Shape.TEMPORARY, "peaks": 1}, "found"),
        (0.0011, {"shape": Shape.TEMPORARY, "peaks": 1}, "not found"),
        (0.049, {"shape": Shape.TEMPORARY, "peaks": 2}, "found"),
    ],
)
def test_the_verdict_follows_from_the_corrected_p_value(streams, p_value, change, outcome):
    track = step().tracks["p50"]
    fit = track.change.fit._replace(score=stats.chi2.isf(p_value / streams, 1))
    track = track._replace(change=track.change._replace(fit=fit, **change), ending=None)
    assert find_trends([[step()._replace(tracks={"p50": track})]] * streams).outcome == outcome


def test_metrics_pool_the_work_of_all_seeds():
    seeds = [step(), step(9.0, every=2), step(every=2, is_ok=False)]
    found = [pooled(seeds, metric, (20, 40)) for metric in ("p50", "p99", "error_rate")]
    assert found == pytest.approx([2, 18, 0.25], rel=0.01)


@pytest.mark.parametrize(("levels", "floor"), [((0.25, 0.75), 0), ((-1.0, 3.0), -np.inf)])
def test_the_band_is_negative_only_if_a_seed_is(levels, floor):
    found = find_trends([[step(level) for level in levels]]).rows[0]
    low, high = stats.ttest_1samp(levels, 0).confidence_interval(0.9)
    assert [side[0] for side in found.band(0.9)] == pytest.approx([max(low, floor), high])
