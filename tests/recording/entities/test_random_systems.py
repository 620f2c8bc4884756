"""Journeys, items and steps agree with the stopwatches of random systems."""

import math
from collections import Counter

import polars as pl
import pytest
from foundation_lab.recording.entities.items import store_items
from foundation_lab.recording.entities.journeys import journeys

from foundation_lab.recording.entities.processes import processes
from foundation_lab.recording.entities.steps import steps
from tests.recording.entities.systems import System


def ends(frame, column="time"):
    return frame[column].fill_null(math.inf).to_list()


def assert_covered(recording, rows):
    """Assert that the steps of each row follow each other from its start to its end."""
    found = steps(recording, rows)
    reached = rows["start"].to_list()
    for journey, start, end in found.select("journey", "start", "time").iter_rows():
        assert reached[journey] == start < end
        reached[journey] = end
    assert reached == rows["time"].to_list()
    return found


def check(seed):
    system = System(seed)
    recording, since = system.recording, system.warm_up or 0
    jobs = [job for job in system.jobs if job.start >= since]
    found = journeys(recording).sort("start")
    assert found["start"].to_list() == [job.start for job in jobs]
    assert ends(found) == [job.end for job in jobs]
    assert found.select("outcome", "error").rows() == [job.outcome or (None, None) for job in jobs]
    assert ends(found, "response_time") == pytest.approx([j.first_end - j.start for j in jobs])

    items = store_items(recording)
    rows = zip(items["resource"], items["start"], ends(items), strict=True)
    assert sorted(map(list, rows)) == sorted(item for item in system.items if item[1] >= since)

    waits = assert_covered(recording, found.drop_nulls("time")).filter("is_waiting")
    ended = [job for job in jobs if job.outcome]
    totals = [Counter() for _ in ended]
    for journey, stage, _, start, end, _ in waits.iter_rows():
        totals[journey][stage] += end - start
    for job, total in zip(ended, totals, strict=True):
        assert total == pytest.approx(+job.waits)
    assert_covered(recording, items.drop_nulls("time"))
    assert_covered(recording, processes(recording).filter(pl.col("time").is_not_null()))


@pytest.mark.parametrize("seed", range(60))
@pytest.mark.grid
def test_journeys_equal_the_stopwatches_of_the_model(seed):
    check(seed)
