"""Journeys of random systems equal the systems' own stopwatches, and their steps add up."""

import os
from functools import cache

import polars as pl
import pytest

from foundation_lab.analytics.analyses.breakdown.steps import steps_of_each
from foundation_lab.recording.work.kinds import work_named
from tests.recording.work.journeys.systems import System

FIRST, LAST = map(int, os.environ.get("RANDOM_JOURNEYS", "0:12").split(":"))

pytestmark = [pytest.mark.parametrize("seed", range(FIRST, LAST)), pytest.mark.grid]


@cache
def run_of(seed):
    system = System(seed)
    return system.watches, system.sim.recording


def test_durations_and_outcomes_equal_the_stopwatches(seed):
    watches, run = run_of(seed)
    ended = sorted((w for w in watches if not w.open_parts), key=lambda w: (w.start, w.end))
    journeys = run.work("journeys").sort("start", "time")
    assert len(ended) > 10
    assert journeys["client"].to_list() == [watch.client for watch in ended]
    assert journeys["duration"].to_list() == pytest.approx([w.end - w.start for w in ended])
    assert (journeys["outcome"] != "ok").to_list() == [watch.has_failed for watch in ended]
    in_flight = work_named(run, "journeys").unfinished["start"].to_list()
    assert in_flight == [watch.start for watch in watches if watch.open_parts]


def test_steps_cover_each_journey_exactly_once(seed):
    _, run = run_of(seed)
    journeys = run.work("journeys")
    path = next(steps_of_each(run, [journeys])).sort("journey", "start", "time")
    gaps = path.select((pl.col("start") - pl.col("time").shift()).over("journey").abs())
    assert (gaps.to_series().max() or 0) < 1e-6
    totals = path.group_by("journey").agg((pl.col("time") - pl.col("start")).sum())
    found = dict(totals.iter_rows())
    expected = pytest.approx(journeys["duration"].to_list(), abs=1e-6)
    assert [found.get(number, 0) for number in range(len(journeys))] == expected
