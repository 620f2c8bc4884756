"""An overload leads the result, rather than a few seconds of it or a few of its seeds."""

import pytest

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    Window,
    Workload,
    analytics,
    exponential,
    inject,
    lab,
    poisson,
)


def depot(seed=1, load=0.3, spells=()):
    sim = Simulation(seed)
    crane = Backend(sim, "crane", service_time=exponential(load / 6), concurrency=1)
    Workload(sim, "trucks", poisson(6), crane.request)
    for rate, start, duration in spells:
        inject(sim, crane, ErrorRate(rate=rate), when=Window(start=start, duration=duration))
    return sim


@pytest.mark.parametrize(("duration", "start"), [(70, 100), (25, 30)])
def test_the_most_failures_lead_only_if_they_are_far_more(duration, start):
    run = lab.run(depot(spells=[(1, 30, 9), (0.6, 100, duration)]), until=400)
    assert lab.anomalies(run).frame["start"][0] == pytest.approx(start, abs=5)


@pytest.mark.parametrize(("load", "is_overloaded"), [(0.3, False), (1.6, True)])
def test_the_headline_of_a_sweep_names_an_overload(load, is_overloaded):
    results = lab.sweep(depot, overrides={"load": load}, seeds=3, until=80, workers=0)
    older = analytics.conclusion(analytics.anomalies(results)).caption
    for text in (lab.anomalies(results).headline, lab.trends(results).headline, older):
        assert ("backlog" in text) is is_overloaded
