"""Figures of random models equal their own logs, and doubling the bottleneck helps most."""

import os
from functools import cache
from statistics import fmean

import pytest

from foundation_lab import analytics
from tests.simulation.simpy_recording.lines import END, ROLES, Line, recorded

FIRST, LAST = map(int, os.environ.get("RANDOM_LINES", "0:10").split(":"))

pytestmark = [pytest.mark.grid, pytest.mark.parametrize("seed", range(FIRST, LAST))]


@cache
def usage_of(seed):
    line, recording = recorded(seed)
    usage = analytics.resource_usage(recording)
    return line, recording, {row["resource"]: row for row in usage.to_dicts()}


def test_roles_waits_backlogs_and_utilisations_equal_the_log(seed):
    line, _, usage = usage_of(seed)
    for station in line.stations:
        row, visits = usage[station.name], line.log[station.name]
        served = [visit for visit in visits if visit.served is not None]
        wait, left = fmean(each.served - each.asked for each in served), len(visits) - len(served)
        assert row["role"] == ROLES[station.kind]
        busy = sum((END if each.left is None else each.left) - each.served for each in served)
        if station.kind == "queue":
            assert row["utilisation"] is None
            assert (row["items"], row["items_left"]) == (len(visits), left)
            assert row["mean_item_wait"] == pytest.approx(wait)
        else:
            assert row["utilisation"] == pytest.approx(busy / station.size / END)
            assert (row["requests"], row["still_waiting"]) == (len(visits), left)
            assert row["mean_wait"] == pytest.approx(wait)


def test_rows_of_work_equal_the_log(seed):
    line, recording, _ = usage_of(seed)
    for station in line.stations:
        is_queue = station.kind == "queue"
        rows = recording.work("queued_items" if is_queue else "resource_uses")
        ends = [
            (each.asked, each.served if is_queue else each.left) for each in line.log[station.name]
        ]
        own = rows.filter(resource=station.name).select("start", "time")
        assert sorted(own.rows()) == sorted(pair for pair in ends if pair[1] is not None)


def test_doubling_the_bottleneck_helps_most(seed):
    line, _, usage = usage_of(seed)
    (named,) = (name for name, row in usage.items() if row["is_bottleneck"])
    gains = {each.name: line.mean_stay - Line(seed, each.name).mean_stay for each in line.stations}
    # The gains of two stations may be equal but for chance.
    assert gains[named] >= 0.9 * max(gains.values()), (named, gains)
