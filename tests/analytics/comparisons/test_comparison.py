"""Where in time the blocks of a comparison lie, and in which unit."""

from dataclasses import replace

import numpy as np
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.analytics.comparisons.populations import populations_of
from foundation_lab.telemetry.events.request import Finished
from tests.analytics import kinds
from tests.reporting.worlds import play


def requests(start, count=400):
    """Return requests of 100 s that become sparser, so that later blocks are longer."""
    return pl.DataFrame({"time": start + 100 * np.linspace(0, 1, count) ** 2, "duration": 0.1})


def times(change, side):
    return change.blocks.filter(side=side)["time"].to_numpy()


@pytest.mark.parametrize("start", [10, 1.7e9])
def test_blocks_of_overlapping_sides_lie_at_their_middles_and_dates_count_from_the_first(start):
    (change,) = lab.compare(requests(start), requests(start + 1), measures="latency").overall
    count = len(times(change, "before"))
    middles = 100 * ((np.arange(count) + 0.5) / count) ** 2 + (10 if start == 10 else 0)
    assert times(change, "before") == pytest.approx(middles, abs=0.01)
    assert times(change, "after") == pytest.approx(middles + 1, abs=0.01)


def test_sides_that_follow_each_other_share_no_clock():
    (change,) = lab.compare(requests(0), requests(200), measures="latency").overall
    assert (change.blocks["time"].count(), change.in_model_time) == (0, False)


def test_changes_of_a_simpy_model_are_in_its_own_unit():
    changes = lab.compare(kinds.simpy_model(), kinds.simpy_model(), measures="latency")
    assert [(each.in_model_time, each.noun) for each in changes.overall] == [(True, "resource use")]


def test_the_curve_of_the_rate_of_two_runs_has_equal_windows():
    def run(count):
        times = 1 + 100 * np.linspace(0, 1, count) ** 1.1
        return play(
            [(each, Finished("web", "ok", None, 0.1)) for each in times.tolist()], until=102
        )

    found = lab.compare(run(200), run(600), measures="traffic")
    (change,), (panel,) = found.findings, found._overview.panels
    assert (change.measure, change.before) == ("rate", pytest.approx(200 / 102))
    assert panel.course["time"].diff()[1:-1].n_unique() == 1


@pytest.mark.parametrize("later_by", [0, 100])
def test_swapped_sides_are_those_of_the_swapped_arguments(later_by):
    failing = pl.DataFrame(
        {
            "time": range(30),
            "duration": 1.0,
            "outcome": ["ok", "error"] * 15,
            "route": ["/a", "/b", "/b"] * 10,
        }
    )
    slow = failing.tail(25).with_columns(
        pl.col("time") + later_by, duration=2.0, outcome=pl.lit("ok")
    )
    sides, expected = populations_of(failing, slow, "route"), populations_of(slow, failing, "route")
    swapped = sides.swapped()
    assert (sides.calmer, swapped.calmer) == (1, 0)
    for name in ("side", "duration", "failed", "times", "shared_times"):
        np.testing.assert_equal(getattr(swapped, name), getattr(expected, name))
    assert replace(sides, sample_rates=(1, 0.5)).swapped().sample_rates == (0.5, 1)
    assert swapped.labels.equals(expected.labels)
    assert swapped.strata.equals(expected.strata)
    assert populations_of(failing.drop("outcome"), slow.drop("outcome"), None).swapped().calmer == 1


def test_a_cure_has_the_inverse_interval_of_its_harm_and_its_own_counts():
    def run(count, seconds):
        durations = seconds * np.random.default_rng(count).uniform(0.8, 1.2, count)
        ends = [Finished("web", "ok", None, each) for each in durations.tolist()]
        return play(zip(np.linspace(1, 100, count).tolist(), ends, strict=True), until=101)

    fast, slow = run(200, 0.1), run(220, 0.3)
    (harm,) = lab.compare(fast, slow, measures="latency").overall
    cured = lab.compare(slow, fast, measures="latency")
    (cure,) = cured.overall
    assert (cure.before, cure.after) == pytest.approx((0.3, 0.1), rel=0.05)
    assert (cure.low, cure.high) == pytest.approx((1 / harm.high, 1 / harm.low))
    assert (cured.requests, cure.requests, harm.requests) == ((220, 200), 200, 220)
