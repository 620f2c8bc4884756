"""A wait for a metric of objectives is refused at once, unless something may report that name."""

import pytest

from foundation_lab import Backend, Gauge, Simulation, Timeout, Workload, poisson, testing
from foundation_lab.errors import UnknownName


class Reporting(Backend):
    def metrics(self):
        return {"p99": 3.0} if self.sim.now >= 2 else {}


def shop(kind=Backend):
    sim = Simulation(seed=1)
    Workload(sim, "web", poisson(5), kind(sim, "db", service_time=0.5).request)
    return sim


@pytest.mark.parametrize(
    "name", ["web.p99", "web.p99.9", "web.error_rate", "db.utilisation", "p95"]
)
def test_a_statistic_is_refused_before_any_time_passes(name):
    sim = shop()
    with pytest.raises(UnknownName, match=name):
        testing.wait_for_metric_threshold(sim, name, 1)
    assert sim.now == 0


def test_a_service_may_report_the_name_later():
    assert testing.wait_for_metric_threshold(shop(Reporting), "db.p99", 1) == 3


def test_an_observed_metric_may_have_the_name():
    sim = shop()
    sim.observe(Gauge("p99", "request.finished", value="duration"))
    assert testing.wait_for_metric_threshold(sim, "p99", 1) >= 1


@pytest.mark.parametrize("event", ["crate.packed", "journeys.web"])
def test_an_event_may_have_the_field(event):
    sim = shop()
    sim.call_in(2, lambda: sim.telemetry.emit(event, {"count": 4, "duration": 1}))
    assert testing.wait_for_metric_threshold(sim, f"{event}.count", 1) == 4


def test_a_built_in_metric_with_the_name_of_a_statistic_works():
    sim = shop()
    Timeout(sim, "limit", 1)
    assert testing.wait_for_metric_threshold(sim, "limit.in_flight", 0) == 0


@pytest.mark.parametrize("name", ["checkout.p99", "journeys.web.mean"])
def test_a_wait_that_gets_no_such_report_points_to_a_gate(name):
    with pytest.raises(AssertionError, match=r"lab\.gate"):
        testing.wait_for_metric_threshold(shop(), name, 1)
