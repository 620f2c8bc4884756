"""Which pauses between arrivals are gaps, and which calls waited through them."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics.analyses.anomalies.gaps import (
    ArrivalGap,
    burst_after,
    find_gaps,
    waits_through,
)


def gaps(*pauses, count=1):
    """Return the gaps among arrivals with these seconds between them, `count` at a time."""
    times = np.cumsum([0.0, *pauses])
    return list(find_gaps(times, times, np.full(len(times), count), 3))


def calm(seconds):
    return [1] * seconds


def test_gap_lacks_the_arrivals_of_the_rate_before_it():
    assert gaps(*calm(20), 40, *calm(20)) == [ArrivalGap(20, 60, missing=42, factor=40)]


@pytest.mark.parametrize(("length", "found"), [(23.9, 0), (24, 1)])
def test_gap_must_lack_thirty_arrivals(length, found):
    assert len(gaps(*calm(4), length, *calm(20))) == found


@pytest.mark.parametrize(
    ("before", "after", "found"), [(4, 5, 1), (5, 4, 1), (4, 4, 0), (3, 20, 0), (20, 3, 0)]
)
def test_gap_needs_traffic_on_both_sides_and_ten_pauses_in_all(before, after, found):
    assert len(gaps(*calm(before), 40, *calm(after))) == found


def test_single_arrival_does_not_end_a_gap_and_a_pause_at_either_end_is_none():
    assert [each[:2] for each in gaps(*calm(20), 40, 30, *calm(20))] == [(20, 90)]
    assert gaps(*calm(20), 40) == gaps(40, *calm(20)) == []


@pytest.mark.parametrize(("length", "found"), [(3, 0), (3.25, 1)])
def test_gap_is_more_than_the_factor_times_the_usual_pause(length, found):
    assert len(gaps(*calm(20), length, *calm(20), count=50)) == found


@pytest.mark.parametrize("order", [1, -1], ids=["before", "after"])
@pytest.mark.parametrize(
    ("other", "between", "length", "is_gap"),
    [
        (10, 20, 30, True),
        (11, 20, 30, False),
        (11, 99, 30, False),
        (11, 100, 30, True),
        (40, 199, 100, False),
        (40, 201, 100, True),
    ],
)
def test_gap_is_compared_with_a_hundred_pauses_or_twice_its_length_on_each_side(
    order, other, between, length, is_gap
):
    pauses = [*calm(9), other, *calm(between), length, *calm(9)][::order]
    assert (length in [each.end - each.start for each in gaps(*pauses, count=9)]) == is_gap


def test_arrivals_at_one_instant_show_no_usual_pause():
    assert gaps(*[0] * 20, 40, *[0] * 20) == []


@pytest.mark.parametrize(
    ("began", "ended", "expected"),
    [
        (60, 120, True),
        (110, 180, True),
        (59, 140, False),
        (111, 140, False),
        (100, 119, False),
        (100, 181, False),
    ],
)
def test_call_waits_through_a_gap_if_it_begins_and_ends_about_with_it(began, ended, expected):
    assert pl.select(waits_through(100, 140, pl.lit(began), pl.lit(ended))).item() == expected


@pytest.mark.parametrize(
    ("missing", "extra", "within", "is_burst"),
    [
        (100, 50, 2.5, True),
        (100, 49, 2.5, False),
        (100, 50, 10, True),
        (100, 90, 11, False),
        (16, 8, 2.5, True),
        (15, 7.5, 2.5, False),
        (16, 8, 3, False),
    ],
)
def test_a_burst_soon_brings_half_of_the_missing_arrivals_and_is_no_chance(
    missing, extra, within, is_burst
):
    def count_between(start, end):
        return missing * (end - start) / 10 + extra * (start <= 10 + within <= end)

    assert (burst_after(ArrivalGap(0, 10, missing, 5), count_between) is not None) == is_burst


def test_a_pause_behind_the_burst_does_not_hide_the_gap():
    times = np.cumsum([0.0, *calm(20), 40, 4, *calm(20)])
    found = find_gaps(times, times, np.where(times == 60, 40, 1), 3)
    assert [each[:2] for each in found] == [(20, 60)]


def test_a_gap_is_found_long_after_a_larger_one():
    assert [each.length for each in gaps(*calm(20), 90, *calm(300), 40, *calm(20))] == [90, 40]
