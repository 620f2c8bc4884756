"""How strong the clue of one metric is, and its words; the samples are written by hand."""

import math

import polars as pl
import pytest

from foundation_lab.investigation.clues import HINT, NOTABLE, below
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.sources.metrics import _clue, _described, _figures
from foundation_lab.recording.manifest.schema import Facts


def clue(metric, usual, during):
    """Return the clue of a gauge of db with one sample for each second."""
    values = [float(each) for each in (*usual, *during)]
    samples = pl.DataFrame({"time": range(len(values)), "value": values, "metric": metric})
    period = Period(len(usual), len(values), normal=((0, len(usual)),))
    series = _described(metric, "value", {"service": "db"}, ["service"], Facts())
    rows = _figures(samples.with_columns(series=0), period).to_dicts()
    return _clue(series, rows[0]) if rows else None


@pytest.mark.parametrize(
    ("metric", "level", "strength"),
    [
        ("errors", 107, None),
        ("errors", 110, None),
        ("errors", 170, 3),
        ("errors", 30, None),
        ("latency", 170, 3),
        ("queue", 170, 3),
        ("cpu", 170, 4.5),
        ("disk_free", 30, 3),
        ("success", 98.6, 3),
        ("visitors", 2650, below(HINT, 4)),
        ("errors", 1e9, math.log2(1001)),
    ],
)
def test_strength_counts_the_doublings_of_the_distance_in_the_harmful_direction(
    metric, level, strength
):
    found = clue(metric, [100] * 10, [level] * 3)
    assert (found and found.strength) == pytest.approx(strength)


def test_limit_says_nothing_and_an_unknown_metric_may_also_fall():
    assert clue("memory_limit", [100] * 10, [900] * 3).strength == 0
    assert clue("visitors", [100] * 10, [30] * 3).text == "visitors of db reached 30 instead of 100"


@pytest.mark.parametrize(("metric", "distance"), [("errors", 20), ("queue", 4)])
def test_series_that_was_always_zero_has_a_fixed_distance(metric, distance):
    assert clue(metric, [0] * 10, [1] * 3).strength == pytest.approx(math.log2(1 + distance))


def test_few_samples_weaken_a_clue():
    def strength(usual, during):
        found = clue("errors", [100] * usual, [730] * during)
        return found and found.strength

    assert [strength(5, during) for during in (2, 3, 9)] == pytest.approx([4, 6, 6])
    assert [strength(usual, 3) for usual in (2, 3, 4)] == [None, *[below(HINT, 6)] * 2]


@pytest.mark.parametrize(
    ("during", "verb"),
    [
        ([170, 100, 100, 100, 100], "reached"),
        ([170, 170, 100, 100, 100], "was"),
        ([170, 170, 170, *[100] * 6], "was"),
        ([170, 170, *[100] * 7], "reached"),
        ([170, 100, 100], "reached"),
    ],
)
def test_level_must_be_held_for_a_quarter_of_the_period(during, verb):
    found = clue("errors", [100] * 20, during)
    assert found.text == f"errors of db {verb} 170 instead of 100"
    assert (found.strength >= NOTABLE, found.propagates) == (verb == "was", True)


def test_usual_range_leaves_out_a_rare_spike():
    usual = [500, 200, *[90, 100, 110] * 16, 100, 100, 100]
    assert clue("cpu", usual, [900] * 3).text.endswith("instead of 100 (usually 90 to 200)")


@pytest.mark.parametrize(
    ("recent", "was_unusual"),
    [([100, 900], False), ([500, 500], False), ([501, 501], True), ([100, 900, 900], True)],
)
def test_series_was_unusual_if_its_last_two_samples_had_half_of_the_rise(recent, was_unusual):
    found = clue("errors", [*[100] * 10, *recent], [900] * 3)
    assert ("already unusual" in found.text, found.strength == 0) == (was_unusual, was_unusual)
