"""A second incident is either part of the fitted line or named in a caution."""

import numpy as np
import pytest

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    SlowDown,
    Window,
    Workload,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics.analyses.trends.analysis import examine
from foundation_lab.analytics.analyses.trends.findings import find_trends
from foundation_lab.analytics.explore.query import Query
from foundation_lab.analytics.explore.source import Source


def kiosk(*faults, seed=1, rate=12, slots=40, service=0.02):
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(service))
    Workload(sim, "web", poisson(rate), db.request)
    for fault, start, duration in faults:
        inject(sim, db, fault, when=Window(start=start, duration=duration))
    return lab.run(sim, until=200)


def first_finding(run):
    return find_trends([[history] for history in examine(Source.of(run, Query())).values()]).rows[0]


@pytest.mark.parametrize(
    ("first", "second", "start", "duration", "value"),
    [
        (ErrorRate(rate=1), ErrorRate(rate=0.3), 140, 20, 0.3),
        (ErrorRate(rate=1), ErrorRate(rate=0.3), 0, 15, 0.3),
        (ErrorRate(rate=1), ErrorRate(rate=0.3), 90, 30, 0.3),
        (SlowDown(factor=30), SlowDown(factor=4), 140, 10, 4 * 0.02 * np.log(2)),
    ],
)
def test_an_incident_outside_the_fit_is_named(first, second, start, duration, value):
    run = kiosk((first, 60, 30), (second, start, duration))
    assert first_finding(run).episodes == [
        (start, start + duration, pytest.approx(value, rel=0.25))
    ]
    assert any(f"{start}–{start + duration} s" in text for text in lab.trends(run).cautions)


def test_each_peak_is_drawn_at_its_own_height():
    found = first_finding(kiosk((ErrorRate(rate=1), 40, 20), (ErrorRate(rate=0.7), 140, 20)))
    drawn = np.interp([50, 100, 150], found.windows.middles, found.fitted)
    assert drawn == pytest.approx([1, 0, 0.7], abs=0.06)
    assert not found.episodes


@pytest.mark.parametrize("seed", [2, 7, 16, 18])
def test_a_busy_queue_has_no_further_incident(seed):
    rate = (3, 5, 7)[seed % 3]
    found = first_finding(
        kiosk((SlowDown(factor=3), 40, 20), seed=seed, rate=rate, slots=1, service=0.1)
    )
    assert found.fitted is not None
    assert not found.episodes
