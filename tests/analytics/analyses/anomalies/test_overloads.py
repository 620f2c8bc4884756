"""An overload or incident leads the result, rather than a scrap of it or a cold start."""

import pytest

from foundation_lab import (
    Backend,
    Cache,
    ErrorRate,
    Simulation,
    SlowDown,
    Timeout,
    Window,
    Workload,
    exponential,
    inject,
    lab,
    lognormal,
    poisson,
    ramp,
)
from foundation_lab.units.formatting import share_text


def depot(seed=1, load=0.3, spells=()):
    sim = Simulation(seed)
    crane = Backend(sim, "crane", service_time=exponential(load / 6), concurrency=1)
    Workload(sim, "trucks", poisson(6), crane.request)
    for rate, start, duration in spells:
        inject(sim, crane, ErrorRate(rate=rate), when=Window(start=start, duration=duration))
    return sim


@pytest.mark.parametrize(("duration", "leading_row"), [(70, 1), (25, 0)])
def test_far_more_failures_take_the_headline_but_keep_their_row(duration, leading_row):
    result = lab.anomalies(lab.run(depot(spells=[(1, 30, 9), (0.6, 100, duration)]), until=400))
    assert result.frame["start"].to_list() == pytest.approx([30, 100], abs=5)
    assert share_text(result.frame["value"][leading_row]) in result.headline


@pytest.mark.parametrize("load", [0.3, 0.9])
@pytest.mark.parametrize("seed", range(1, 7))
def test_a_separate_outage_keeps_its_row_however_busy_the_queue_is(load, seed):
    model = depot(seed, load, spells=[(1, 30, 9), (0.6, 130, 75)])
    rows = lab.anomalies(lab.run(model, until=400)).frame.filter(metric="error_rate")
    assert rows["start"].to_list() == pytest.approx([30, 130], abs=10)


@pytest.mark.parametrize("load", [0.3, 0.9])
@pytest.mark.parametrize("seed", range(1, 7))
def test_failures_between_two_outages_do_not_make_them_one_overload(load, seed):
    model = depot(seed, load, spells=[(1, 30, 12), (0.3, 80, 10), (0.6, 130, 95)])
    assert lab.anomalies(lab.run(model, until=400)).frame["start"][0] == pytest.approx(30, abs=10)


@pytest.mark.parametrize(
    ("fault", "start", "duration"), [(SlowDown(factor=3), 180, 220), (ErrorRate(rate=0.3), 235, 20)]
)
@pytest.mark.parametrize("seed", [1, 2, 3])
def test_separate_outages_keep_their_rows_at_a_steady_latency(seed, fault, start, duration):
    sim = Simulation(seed)
    pump = Backend(sim, "pump", service_time=lognormal(0.05, 0.3), concurrency=50)
    Workload(sim, "boats", poisson(8), pump.request)
    inject(sim, pump, fault, when=Window(start=start, duration=duration))
    inject(sim, pump, ErrorRate(rate=1), when=Window(start=200, duration=9))
    inject(sim, pump, ErrorRate(rate=0.6), when=Window(start=280, duration=75))
    rows = lab.anomalies(lab.run(sim, until=400)).frame
    assert rows["start"].to_list() == pytest.approx([200, 280, start], abs=5)


def ferry(seed=1):
    """The load passes the capacity at 436 s, and from then on most cars wait close to the limit."""
    sim = Simulation(seed)
    gate = Backend(sim, "gate", service_time=exponential(0.1), concurrency=1)
    patience = Timeout(sim, "patience", 1.5)
    Workload(sim, "cars", ramp(2, 13, 600), lambda: patience.call(gate.request))
    return sim


@pytest.mark.parametrize("seed", [58, 31])  # the scrap precedes the overload, or follows it
def test_an_overload_takes_the_first_row_from_a_scrap_of_itself(seed):
    result = lab.anomalies(lab.run(ferry, until=600, seed=seed))
    overload, scrap = result.frame.head(2).rows(named=True)
    assert overload["end"] - overload["start"] > 80
    assert scrap["end"] - scrap["start"] < 20
    assert scrap["value"] > overload["value"]
    assert share_text(overload["value"]) in result.headline


def test_a_brief_pause_in_its_failures_does_not_end_an_overload():
    sim = Simulation(17)
    db = Backend(sim, "db", service_time=lognormal(0.05, 0.6), concurrency=1)
    limit = Timeout(sim, "d", 1)
    Workload(sim, "p", ramp(5, 20, 600), lambda: limit.call(db.request))
    rows = lab.anomalies(lab.run(sim, until=600)).frame
    assert rows["start"].head(2).to_list() == pytest.approx([530, 513], abs=2)


@pytest.mark.parametrize(("load", "is_overloaded"), [(0.3, False), (1.6, True)])
def test_the_headline_of_a_sweep_names_an_overload(load, is_overloaded):
    results = lab.sweep(depot, overrides={"load": load}, seeds=3, until=80, workers=0)
    for text in (lab.anomalies(results).headline, lab.trends(results).headline):
        assert ("backlog" in text) is is_overloaded


def library(seed=1, titles=20, size=None):
    """Loans go through a cache that starts empty, and returns do not."""
    sim = Simulation(seed)
    desk, shelf, chute = (
        Backend(sim, name, service_time=lognormal(time, 0.2), concurrency=50)
        for name, time in (("desk", 0.002), ("shelf", 0.2), ("chute", 0.05))
    )
    cache, choices = Cache(sim, "cart", ttl=1000, max_size=size), sim.stream("titles")

    def loan():
        yield from desk.request()
        yield from cache.call(shelf.request, key=choices.randrange(titles))

    Workload(sim, "loans", poisson(15), loan)
    Workload(sim, "returns", poisson(5), chute.request)
    for service in (shelf, chute):
        inject(sim, service, SlowDown(factor=4), when=Window(start=40, duration=25))
    return sim


def test_a_median_between_hits_and_misses_does_not_prolong_an_incident():
    run = lab.run(library, until=120, seed=4, overrides={"titles": 100, "size": 52})
    rows = lab.anomalies(run, stream="loans").frame
    assert (rows["start"][0], rows["end"].max()) == pytest.approx((40, 65), abs=4)


def test_a_longer_incident_takes_the_headline_from_a_cold_start():
    for data in (lab.run(library, until=100), lab.sweep(library, seeds=3, until=100, workers=0)):
        result = lab.anomalies(data)
        assert result.frame["stream"].to_list() == ["loans", "returns"]
        assert result.frame["start"].to_list() == pytest.approx([0, 40], abs=1)
        assert result.headline.startswith("`returns`")


def busy_queue(seed=1):
    sim = Simulation(seed)
    db = Backend(sim, "db", concurrency=1, service_time=exponential(0.1))
    Workload(sim, "web", poisson(8), db.request)
    inject(sim, db, SlowDown(factor=3), when=Window(start=40, duration=15))
    return sim


def test_the_drift_of_a_busy_queue_is_not_taken_for_a_mix_of_hits_and_misses():
    found = lab.anomalies(lab.run(busy_queue, until=120, seed=5))
    assert found.outcome == "found"
    assert found.frame["start"].item() == pytest.approx(40, abs=1.5)
