"""When unfinished work distorts the metrics of a stream."""

import numpy as np
import pytest

from foundation_lab.analytics.streams.unfinished import Unfinished, unfinished_in
from tests.stream_metrics.by_hand import items_from

RUN = (0, 100)
STARTS = np.arange(1000) / 10


def work_of(durations, starts=STARTS):
    ages = RUN[1] - starts
    return items_from(starts, np.minimum(durations, ages), in_flight=durations > ages)


@pytest.mark.parametrize(
    ("durations", "expected"),
    [
        pytest.param(20, False, id="long service"),
        pytest.param(STARTS / 4, True, id="overload"),
        pytest.param(np.minimum(STARTS / 5, 10), True, id="ends close to an early peak"),
        pytest.param(np.minimum(STARTS, 10), False, id="settled"),
        pytest.param(26 - STARTS % 26, False, id="batches"),
        pytest.param(200, True, id="nothing finishes"),
    ],
)
def test_all_of_a_growing_backlog_is_cut_off(durations, expected):
    work = work_of(durations)
    found = unfinished_in(work, RUN)
    assert (found.is_growing, found.cut_off) == (expected, expected * work.is_open.sum())


@pytest.mark.parametrize(("slowdown", "expected"), [(1, False), (1.3, True)])
def test_rising_traffic_alone_is_no_backlog(slowdown, expected):
    starts = 10 * np.sqrt(STARTS)
    durations = np.resize([5, 10, 15], 1000) * np.where(starts < 50, 1, slowdown)
    assert unfinished_in(work_of(durations, starts), RUN).is_growing == expected


def test_an_interval_has_its_own_part_of_the_backlog():
    work = work_of(STARTS + 0.01)
    assert unfinished_in(work, RUN, end=40) == Unfinished(400)
    assert unfinished_in(work, RUN, end=52) == Unfinished(500, 20, is_growing=True, in_flight=20)
    assert unfinished_in(work, RUN, start=90) == Unfinished(0, 100, is_growing=True, in_flight=100)


def test_an_outage_before_the_interval_hides_no_backlog():
    work = work_of(np.where(STARTS < 40, 40 - STARTS, (STARTS - 40) / 6))
    assert unfinished_in(work, RUN, start=45).is_growing


@pytest.mark.parametrize(
    ("total", "count", "expected"),
    [
        (19, 1, (True, False)),
        (20, 1, (False, True)),
        (199, 2, (True, False)),
        (200, 2, (False, False)),
    ],
)
def test_one_slow_item_is_only_a_straggler(total, count, expected):
    work = Unfinished(total, count)
    assert (work.fills_tail(count), work.has_straggler) == expected


def test_most_seeds_decide_whether_a_backlog_grows():
    growing, calm = Unfinished(10, 3, 2, 1, is_growing=True, in_flight=5), Unfinished(10)
    assert Unfinished.pooled([growing, growing, calm]) == Unfinished(
        30, 6, 4, 2, is_growing=True, runs=3, in_flight=10
    )
    assert not Unfinished.pooled([growing, calm]).is_growing
