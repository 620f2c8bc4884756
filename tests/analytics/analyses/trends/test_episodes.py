"""A second incident is either part of the fitted line or named in a caution."""

import numpy as np
import pytest

from foundation_lab import (
    Backend,
    Cache,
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
from foundation_lab.analytics.toolkit.query import Query
from foundation_lab.analytics.toolkit.source import Source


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


@pytest.mark.parametrize("seed", [2, 3])
def test_peaks_that_differ_only_by_noise_are_drawn_alike(seed):
    faults = [(SlowDown(factor=3), start, 18) for start in (25, 85, 145)]
    found = first_finding(kiosk(*faults, seed=seed, rate=8, service=0.1))
    peaks = [np.nanmax(part) for part in np.array_split(found.fitted, 3)]
    assert min(peaks) > 0.85 * max(peaks)


@pytest.mark.parametrize("seed", [2, 7, 16, 18])
def test_a_busy_queue_has_no_further_incident(seed):
    rate = (3, 5, 7)[seed % 3]
    found = first_finding(
        kiosk((SlowDown(factor=3), 40, 20), seed=seed, rate=rate, slots=1, service=0.1)
    )
    assert found.fitted is not None
    assert not found.episodes


def cached(seed):
    """About half of the `web` requests are cache hits, and `jobs` slow down for good at 100 s."""
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=40, service_time=exponential(0.08))
    disk = Backend(sim, "disk", concurrency=40, service_time=0.1)
    cache, keys = Cache(sim, "cache", ttl=20), sim.stream("keys")
    Workload(sim, "web", poisson(8), lambda: cache.call(db.request, key=keys.randrange(160)))
    Workload(sim, "jobs", poisson(2), disk.request)
    inject(sim, disk, SlowDown(factor=3), when=Window(start=100, duration=100))
    return sim


@pytest.fixture(scope="module")
def of_cache():
    return lab.trends(lab.sweep(cached, seeds=3, until=120, workers=0))


def test_a_median_at_the_edge_of_the_cache_hits_is_no_incident(of_cache):
    assert not of_cache.cautions


def test_harm_leads_the_headline_although_a_larger_gain_is_the_first_row(of_cache):
    assert of_cache.frame["stream"].to_list() == ["web", "jobs"]
    assert of_cache.headline.startswith("`jobs`")


@pytest.mark.parametrize(("web_is_slowed", "is_named"), [(True, True), (False, False)])
def test_a_sparse_stream_that_shares_an_incident_is_named(web_is_slowed, is_named):
    sim = Simulation(2)
    db = Backend(sim, "db", concurrency=40, service_time=exponential(0.02))
    other = Backend(sim, "other", concurrency=40, service_time=exponential(0.02))
    Workload(sim, "web", poisson(12), (db if web_is_slowed else other).request)
    Workload(sim, "desk", poisson(0.5), db.request)
    inject(sim, db, SlowDown(factor=5), when=Window(start=40, duration=20))
    inject(sim, other, SlowDown(factor=5), when=Window(start=90, duration=20))
    result = lab.trends(lab.run(sim, until=120))
    assert result.frame.select("stream", "outcome").rows() == [
        ("web", "found"),
        ("desk", "not found"),
    ]
    assert any("`desk`" in text and "also" in text for text in result.cautions) == is_named
