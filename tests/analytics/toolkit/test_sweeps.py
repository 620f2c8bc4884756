"""Intervals and cautions for sweeps whose runs are written by hand."""

from unittest.mock import Mock

import numpy as np
import pytest

from foundation_lab import lab
from foundation_lab.analytics.analyses.correlations.wording import on_doubt
from foundation_lab.experiments.sweep import surveys
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.sketch import Sample
from tests.experiments.harness.models import sweep_here

TIMES = np.arange(200.0)


def noise(seed):
    return np.random.default_rng(seed).uniform(1, 2, len(TIMES))


def test_the_highest_percentile_has_a_confidence_interval():
    results = sweep_here(lambda seed: {"time": TIMES, "duration": noise(seed)}, seeds=range(5))
    frame = lab.percentiles(results, q=[0.5, 0.9]).frame
    expected = intervals.percentile([Sample.of(noise(seed)) for seed in range(5)], 0.9, 0.95)
    assert frame["count", "p90_low", "p90_high"].row(0) == (1000, expected.low, expected.high)
    assert frame["p90"].item() == pytest.approx(np.quantile(list(map(noise, range(5))), 0.9))
    assert "p50_low" not in frame.columns


@pytest.mark.parametrize(("spreads", "outcome"), [((0.1, 1), "undecided"), ((0.5,) * 5, "found")])
def test_only_an_undecided_correlation_has_a_caution(spreads, outcome):
    def model(seed):
        return {"time": TIMES, "a": TIMES, "b": TIMES + 200 * spreads[seed] * noise(seed)}

    results = sweep_here(model, seeds=range(len(spreads)))
    found = lab.correlations(results)
    assert found.outcome == outcome
    has_caution = on_doubt(is_sweep=True).statement in " ".join(found.cautions).lower()
    assert has_caution is (outcome == "undecided")


def test_an_analysis_with_bound_arguments_reruns_a_sweep_once_for_each(monkeypatch):
    reruns = Mock(wraps=surveys.repeat)
    monkeypatch.setattr(surveys, "repeat", reruns)
    results = lab.sweep("first_run", seeds=2, until=1, workers=0)
    for stream in (None, "shop", None, "shop"):
        lab.breakdown(results, stream=stream)
    assert reruns.call_count == 2
