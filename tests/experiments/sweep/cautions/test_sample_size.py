import numpy as np
import pytest
from msgspec.structs import replace

from foundation_lab.analytics.run_metrics.load import MeanLoad
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.verdicts.limits import limits_of
from foundation_lab.recording.aggregates.sketch import Sample
from tests.experiments.made_up import results_of
from tests.experiments.sweep.display.by_hand import costs, over_n, served


def runs(slow, seeds, size=2000):
    """Return runs of which the first `slow` hold the whole upper tail."""
    values = (np.linspace(1, 9 if seed < slow else 2, size) for seed in range(seeds))
    return [Outcome(samples={"value": Sample.of(own)}) for own in values]


@pytest.mark.parametrize(
    ("slow", "seeds", "size", "cautions"),
    [
        (3, 5, 2000, 1),
        (4, 5, 2000, 0),
        (4, 20, 2000, 1),
        (5, 20, 2000, 0),
        (1, 2, 2000, 1),
        (1, 1, 2000, 0),
        (2, 4, 1000, 0),  # short runs of a quiet queue look like this
    ],
)
def test_tail_from_few_seeds_gets_a_caution(slow, seeds, size, cautions):
    assert len(results_of(runs(slow, seeds, size), chosen=["p99"]).cautions) == cautions


@pytest.mark.parametrize(("size", "cautions"), [(200, 0), (1000, 1)])
def test_unsettled_runs_get_the_caution_unless_chance_explains_the_clusters(size, cautions):
    own = [replace(run, load=MeanLoad({}, {}), is_too_short=True) for run in runs(2, 3, size)]
    assert len(results_of(own, chosen=["p99"]).cautions) == 1 + cautions


@pytest.mark.parametrize("size", [99, 100])
def test_requested_percentile_has_an_interval_or_a_caution(size):
    results = results_of(runs(0, 5, size), chosen=["p99"])
    assert bool(results.cautions) == (results.summary()["low"][0] is None) == (size == 99)


@pytest.mark.parametrize(("seeds", "cautions"), [(1, 0), (2, 1), (4, 1), (5, 0)])
def test_ranking_from_few_seeds_gets_a_caution(seeds, cautions):
    results = costs(list(range(seeds)), list(range(9, 9 + seeds)))
    assert len(results.best("cost", direction="min").cautions) == cautions
    assert not results.cautions


@pytest.mark.parametrize(
    ("limits", "cost", "tail", "cautions"),
    [
        ({"cost": 5}, 9, 1, 0),  # the verdicts lead
        ({"cost": 5, "p99": 99}, 9, 1, 1),
        ({"cost": 99}, 1, 1, 0),
        ({}, 9, 1, 0),  # the cost leads
        ({}, 1, 1, 1),
        ({"cost": 99}, 1, 50, 1),  # the tail leads
    ],
)
def test_clustered_tail_matters_only_to_a_limit_or_the_headline(limits, cost, tail, cautions):
    def setting(cost, tail):
        values = (tail * np.linspace(1, 2.2 if seed < 3 else 2, 2000) for seed in range(5))
        return [
            replace(
                served(p99=own[-20], cost=cost + seed / 99), samples={"latency": Sample.of(own)}
            )
            for seed, own in enumerate(values)
        ]

    results = over_n(setting(1, 1), setting(cost, tail))
    results.limits = limits_of(limits, None)
    assert len(results.cautions) == cautions
