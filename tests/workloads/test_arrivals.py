import math
from itertools import islice, takewhile
from typing import Any

import pytest
from scipy import stats

from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.randomness.streams import Streams
from foundation_lab.workloads.arrivals import (
    Arrivals,
    VaryingRate,
    constant_rate,
    counts_per_interval,
    piecewise,
    poisson,
    timestamps,
)
from foundation_lab.workloads.workload import Workload

SEED = 37
SURPRISE = 1e-4
"""Samples with a smaller p-value count as wrong."""


def times(
    arrivals: Arrivals, until: float, name: str = "arrivals", start: float = 0.0
) -> list[float]:
    drawn = arrivals.times(Streams(SEED)(name), start)
    found = list(takewhile(lambda time: time < until, drawn))
    assert found == sorted(found)
    return found


def test_a_constant_rate_has_equal_gaps_without_drift() -> None:
    found = times(constant_rate(10), 1000.05, start=5.0)
    assert found[0] == 5.1
    assert found[-1] == 5 + 9950 / 10
    assert len(found) == 9950


def test_a_poisson_process_has_its_rate_and_exponential_gaps() -> None:
    rate, horizon = 5.0, 2000.0
    found = times(poisson(rate), horizon)
    assert len(found) == pytest.approx(rate * horizon, abs=4 * math.sqrt(rate * horizon))
    gaps = [b - a for a, b in zip([0.0, *found], found, strict=False)]
    assert stats.kstest(gaps, "expon", args=(0, 1 / rate)).pvalue > SURPRISE


def test_poisson_counts_in_equal_windows_have_the_poisson_variance() -> None:
    windows = 1000
    counts = [0] * windows
    for time in times(poisson(4.0), windows):
        counts[int(time)] += 1
    dispersion = sum((count - 4.0) ** 2 / 4.0 for count in counts)
    assert SURPRISE < stats.chi2.sf(dispersion, windows) < 1 - SURPRISE


def test_varying_rate_is_exact_on_both_sides_of_jumps() -> None:
    table = [(0.0, 10.0), (10.0, 0.0), (20.0, 40.0), (30.0, 1.0), (40.0, 25.0)]
    cycles, edge = 40, 1.0
    seen: dict[tuple[float, str], int] = {}
    for cycle in range(cycles):
        found = times(piecewise(table, end=50.0), 50.0, f"cycle {cycle}")
        for begin, _ in table:
            for part, low in (("first", begin), ("last", begin + 10 - edge)):
                count = sum(low <= time < low + edge for time in found)
                seen[begin, part] = seen.get((begin, part), 0) + count
    for begin, rate in table:
        for part in ("first", "last"):
            expected = rate * edge * cycles
            if rate == 0:
                assert seen[begin, part] == 0
            else:
                assert stats.chi2.sf((seen[begin, part] - expected) ** 2 / expected, 1) > SURPRISE


def test_linear_rate_changes_evenly_between_two_rows() -> None:
    found = times(piecewise([(0, 0), (100, 40)], between="linear", end=100), 200)
    assert len(found) == pytest.approx(2000, abs=4 * math.sqrt(2000))
    first_half = sum(time < 50 for time in found)
    assert first_half == pytest.approx(500, abs=4 * math.sqrt(500))
    assert max(found) < 100


@pytest.mark.parametrize("between", ["step", "linear"])
@pytest.mark.timeout(20)
def test_arrivals_end_where_a_table_ends_with_rate_0(between: Any) -> None:
    arrivals = piecewise([(0, 50), (10, 0)], between=between)
    found = list(islice(arrivals.times(Streams(SEED)("end"), 0.0), 10_000))
    assert 100 < len(found) < 700
    assert max(found) < 10


def test_nothing_arrives_before_the_first_row_of_a_table() -> None:
    assert min(times(piecewise([(5, 100)], end=10), 10)) >= 5


def test_rate_above_its_maximum_is_an_error() -> None:
    with pytest.raises(ValueError, match=r"between 0 and max_rate=1\.0"):
        times(VaryingRate(lambda _time: 2.0, 1.0), 10)


def test_counts_are_exact_and_uniform_in_their_interval() -> None:
    counts = [3, 0, 500, 1]
    found = times(counts_per_interval(counts, 10.0), 100, start=2.0)
    assert [sum(2 + 10 * k <= t < 12 + 10 * k for t in found) for k in range(4)] == counts
    inside = [time - 22 for time in found if 22 <= time < 32]
    assert stats.kstest(inside, "uniform", args=(0, 10)).pvalue > SURPRISE


def test_intervals_may_have_different_lengths() -> None:
    found = times(counts_per_interval([200, 300], [10, 5]), 100)
    assert (sum(time < 10 for time in found), len(found), max(found) < 15) == (200, 500, True)
    apart = times(counts_per_interval([200, 300], [10, 5], starts=[0, 20]), 100)
    assert [time for time in apart if time < 10] == found[:200]
    assert 20 <= apart[200] <= apart[-1] < 25


def test_fraction_of_an_arrival_is_a_probability() -> None:
    found = times(counts_per_interval([0.25] * 4000, 1.0), 4000)
    assert len(found) == pytest.approx(1000, abs=4 * math.sqrt(4000 * 0.25 * 0.75))


def test_timestamps_are_kept_unchanged() -> None:
    assert times(timestamps([3.5, 1.25, 1.25]), 100, start=1.0) == [2.25, 2.25, 4.5]


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: poisson(0), "rate=0 is invalid. Expected a finite number > 0"),
        (lambda: constant_rate(math.inf), "rate=inf"),
        (lambda: piecewise([]), "at least one row"),
        (lambda: piecewise([(1, 1), (0, 1)]), "strictly increasing"),
        (lambda: piecewise([(0, 0)]), "rates are all 0"),
        (lambda: piecewise([(0, -1)]), "rates must be finite"),
        (lambda: timestamps([-1]), r"Arrival times must be finite.* -1"),
        (lambda: counts_per_interval([1], 0), "interval=0"),
        (lambda: counts_per_interval([1], [0]), r"interval=\(0,\)"),
        (lambda: counts_per_interval([1, 2], [1]), r"1 intervals for 2 counts.* one"),
        (
            lambda: counts_per_interval([1, 2], [10, 1], starts=[0, 5]),
            r"5 s overlaps the 10.* 0",
        ),
        (lambda: counts_per_interval([-1], 1), r"counts must be finite.* -1"),
        (lambda: counts_per_interval([1, 2], 1, starts=[0]), "1 starts for 2 counts"),
        (
            lambda: counts_per_interval([1, 2], 10, starts=[0, 5]),
            r"5 s overlaps the 10.* 0",
        ),
    ],
    ids=range(14),
)
def test_invalid_arrivals_are_refused(make: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        make()


def test_each_arrival_starts_a_request_with_its_own_correlation_id() -> None:
    sim = Simulation(seed=SEED)
    Workload(sim, "web", timestamps([0, 1.1, 3.3]), lambda: sim.timeout(1))
    sim.run_to_completion()
    frame = sim.recording.wide("request")
    assert frame["time"].to_list() == [0, 1, 1.1, 2.1, 3.3, 4.3]
    assert frame["correlation_id"].n_unique() == 3
    assert frame["outcome"].drop_nulls().to_list() == ["ok"] * 3


def test_counts_that_repeat_begin_again_after_the_last_interval() -> None:
    found = times(counts_per_interval([3, 0, 1], 10, repeats=True), 60)
    assert [int(each // 10) for each in found] == [0, 0, 0, 2, 3, 3, 3, 5]
    with pytest.raises(ValueError, match="omit repeats"):
        counts_per_interval([0, 1e-12], 10, repeats=True)
