"""Limits by counting, on queues that are computed here. Times are in milliseconds."""

import numpy as np
import pytest

from foundation_lab.learning.limits.ceilings import (
    find_ceiling_at_entry,
    find_ceiling_behind_senders,
    is_closed_loop,
)
from tests.learning.by_hand import MS, first_come_first_served, random_queue


def columns(rows):
    return (np.array(rows).T * MS).astype(int)


def behind_senders(sent, starts, ends):
    return find_ceiling_behind_senders(sent, starts, ends, np.zeros(len(sent)))


def noise(count, mean, seed=5):
    return (np.random.default_rng(seed).exponential(mean, count) * MS).astype(int)


def pairs(count):
    """One worker; in each round, the second request waits for 90."""
    arrivals = [1000 * n + each for n in range(count) for each in (0, 10)]
    return columns(first_come_first_served(arrivals, [100] * len(arrivals), 1))


@pytest.mark.parametrize("workers", [1, 6])
def test_limit_and_waits_are_found_in_spite_of_noise(workers):
    arrivals, begins, ends = columns(random_queue(workers, 0.6, 800))
    found = behind_senders(arrivals - noise(800, 2), begins + MS, ends)
    assert (found.number, found.turnaround) == (workers, pytest.approx(MS, rel=0.05))
    assert found.waits.sum() == pytest.approx((begins - arrivals).sum(), rel=0.05)


@pytest.mark.parametrize(("longest", "turnaround"), [(21, 3), (500, 5.9)])
def test_turnaround_is_the_mean_gap_in_which_a_pause_counts_only_in_part(longest, turnaround):
    sent, starts, ends = pairs(10)
    gaps = np.array([0, 1] * 9 + [0, longest]) * MS
    assert behind_senders(sent, starts + gaps, ends + gaps).turnaround == turnaround * MS


@pytest.mark.parametrize(("count", "is_found"), [(8, True), (7, False)])
def test_eight_requests_must_have_found_the_state_full(count, is_found):
    assert (behind_senders(*pairs(count)) is not None) == is_found


@pytest.mark.parametrize("seed", range(5))
def test_peak_without_waits_is_not_a_limit(seed):
    arrivals, begins, ends = columns(random_queue(99, 0.03, 2000, seed=seed))
    assert behind_senders(arrivals - noise(2000, 20), begins, ends) is None
    assert find_ceiling_at_entry(begins, ends) is None


def test_limit_that_is_inherited_from_the_sender_is_not_found_again():
    _, begins, ends = columns(random_queue(3, 0.8, 1000))
    middles = (begins + ends) // 2
    assert behind_senders(begins, middles, ends) is None


@pytest.mark.parametrize(
    ("overlap", "late", "is_found"), [(5, 30, True), (50, 3, True), (50, 4, False)]
)
def test_spans_may_overlap_briefly_or_rarely(overlap, late, is_found):
    sent, starts, ends = pairs(30)
    ends[: 2 * late : 2] += overlap * MS
    assert (behind_senders(sent, starts, ends) is not None) == is_found


@pytest.mark.parametrize(("idle", "is_found"), [(50, True), (51, False)])
def test_slot_that_stays_free_for_long_is_not_what_requests_wait_for(idle, is_found):
    sent, starts, ends = pairs(30)
    delay = np.tile([0, idle * MS], 30)
    assert (behind_senders(sent, starts + delay, ends + delay) is not None) == is_found


def test_each_group_has_its_own_time_from_sending_to_the_start():
    sent, starts, ends = pairs(30)
    groups = np.repeat([0, 1], 30)
    found = find_ceiling_behind_senders(sent - groups * 400 * MS, starts, ends, groups)
    assert (found.waits / MS).tolist() == [0, 90] * 30


def test_entry_shows_its_limit_and_turnaround_without_senders():
    _, begins, ends = columns(random_queue(4, 0.6, 1000))
    found = find_ceiling_at_entry(begins + noise(1000, 0.5), ends)
    assert (found.number, found.turnaround / MS) == (4, pytest.approx(0.35, abs=0.15))


@pytest.mark.parametrize(("thinking", "is_told"), [(0.1, True), (100, False)])
def test_users_of_a_load_test_are_not_a_limit(thinking, is_told):
    times = noise(4 * 300, 100).reshape(4, -1)
    ends = (times + noise(4 * 300, thinking, seed=6).reshape(4, -1)).cumsum(axis=1)
    starts, ends = (ends - times).ravel(), ends.ravel()
    assert (find_ceiling_at_entry(starts, ends), is_closed_loop(starts, ends)) == (None, is_told)
