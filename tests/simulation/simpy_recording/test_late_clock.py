"""A clock that does not start at zero gives the same figures as one that does."""

import warnings
from functools import partial

import pytest

from foundation_lab import Backend, Simulation, Workload, lab, poisson
from tests.simulation.simpy_recording.clinic import clinic

late = partial(clinic, opens=480)


def shop(seed=1, opens=0, keep="events"):
    sim = Simulation(seed, initial_time=opens, keep=keep)
    Workload(sim, "web", poisson(20), Backend(sim, "db", service_time=0.01).request)
    return sim


def recorded(warm_up, **options):
    with lab.record(warm_up=warm_up, **options) as runs:
        late().run(until=780)
    return runs[0]


def throughput_of_run(warm_up, **options):
    return recorded(warm_up, **options).summary().filter(stream="visit")["throughput"].item()


def throughput_of_sweep(warm_up, **options):
    results = lab.sweep(late, until=780, warm_up=warm_up, seeds=[1, 2], workers=0, **options)
    return results.frame["visit.goodput"][0]


@pytest.mark.parametrize("options", [{}, {"time_unit": "minutes"}])
@pytest.mark.parametrize("throughput", [throughput_of_run, throughput_of_sweep])
@pytest.mark.parametrize(("warm_up", "warns"), [(200, True), (0.5, True), (0, False), (480, False)])
def test_a_warm_up_before_the_start_changes_no_rate(throughput, options, warm_up, warns):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        found = throughput(warm_up, **options)
    assert sum(f"warm_up={480 + warm_up}" in str(each.message) for each in caught) == warns
    expected = lab.run(clinic, until=300, **options).summary().filter(stream="visit")["throughput"]
    assert found == pytest.approx(expected.item())


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize("opens", [480, -30])
def test_throughput_of_a_simulation(opens, keep):
    def throughput(opens):
        model = partial(shop, opens=opens, keep=keep)
        return lab.sweep(model, until=opens + 10, seeds=1, workers=0).frame["throughput"][0]

    assert throughput(opens) == pytest.approx(throughput(0))


def test_the_length_is_shown_instead_of_the_end():
    gate = lab.gate(late, until=780, warm_up=550, seeds=1, at_most={"visit.mean": 99}, workers=0)
    for text in (repr(recorded(None)), repr(lab.aggregate(late, until=780)), str(gate)):
        assert "300 units" in text.replace("time units", "units")
        assert "780" not in text
    assert "first 70 time units" in str(gate)


def test_an_end_before_the_start_is_refused():
    with pytest.raises(ValueError, match="starts at t=480"):
        lab.run(late, until=300)
    with pytest.raises(TypeError, match="until="):
        lab.run(late)


def test_a_subclass_may_keep_an_initial_time_of_its_own():
    class Office(Simulation):
        def __init__(self):
            super().__init__(initial_time=8)
            self._initial_time = "08:00"

    sim = Office()
    sim.run(until=9)
    assert sim.recording.facts.since == 8
