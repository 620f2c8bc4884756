"""The estimated number of requests of a scenario, and its limit."""

from __future__ import annotations

from typing import Any

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.checks.volume import refuse_excessive_load, volumes
from foundation_lab.scenario.load import scenario_warnings
from foundation_lab.scenario.model import Scenario

HORIZON = 100.0
PERIODIC = {"kind": "backend", "service_time": 0.01, "health_interval": 0.5}
SPIKES = {"kind": "spikes", "rate": 1, "peaks": [(10, 0.01, 5000)]}


def scenario(horizon: float = HORIZON, **parts: Any) -> Scenario:
    services = {"db": {"kind": "backend", "service_time": 0.5, "concurrency": 4}}
    plain = {"name": "a", "description": "b", "seed": 1, "horizon": horizon, "services": services}
    return Scenario.model_validate({**plain, **parts})


def web(kind: str = "open", **keys: Any) -> dict[str, Any]:
    return {"web": {"kind": kind, "call": ["db"], **keys}}


def open_(kind: str, **keys: Any) -> dict[str, Any]:
    return web(arrivals={"kind": kind, **keys})


@pytest.mark.parametrize(
    ("workloads", "expected"),
    [
        pytest.param(open_("poisson", rate=3), 300, id="a constant rate"),
        pytest.param(open_("ramp", start_rate=0, end_rate=4, duration=HORIZON), 200, id="a ramp"),
        pytest.param(web(arrivals=SPIKES), 150, id="a spike"),
        pytest.param(open_("on_off", rate=8, on=1.0, off=3.0), 200, id="bursts"),
        pytest.param(open_("bootstrap", gaps=[0.5, 1.5]), 100, id="gaps"),
        pytest.param(open_("timestamps", seconds=[1, 2, 200]), 2, id="times"),
        pytest.param(open_("counts", counts=[5, 7], interval=100), 5, id="counts"),
        pytest.param(web("closed_loop", users=3, think_time=1.0), 200, id="users who wait"),
        pytest.param(web("closed_loop", users=999, think_time=0.1), 800, id="a busy backend"),
        pytest.param(
            web("trace_replay", rows=[(0, None), (5, None)], repeat=None, period=10),
            20,
            id="a trace",
        ),
    ],
)
def test_number_of_requests_is_estimated_for_every_workload(
    workloads: Any, expected: float
) -> None:
    (volume,) = volumes(scenario(workloads=workloads))
    assert volume.part == "workloads.web"
    assert volume.number == pytest.approx(expected)


def test_estimate_agrees_with_the_simulation() -> None:
    chosen = scenario(workloads=web("closed_loop", users=3, think_time=1.0))
    (volume,) = volumes(chosen)
    assert lab.run(chosen).counts["foundation.request.started"] == pytest.approx(
        volume.number, 0.02
    )


def test_estimate_includes_periodic_health_checks() -> None:
    (volume,) = volumes(scenario(services={"db": PERIODIC}))
    assert str(volume) == "services.db.health_interval: about 2e+02 checks"


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param({"workloads": open_("poisson", rate=1e12)}, id="a high rate"),
        pytest.param({"workloads": open_("poisson", rate=1), "horizon": 1e18}, id="a far horizon"),
        pytest.param({"services": {"db": PERIODIC}, "horizon": 1e18}, id="heartbeats"),
    ],
)
def test_run_with_too_many_requests_is_rejected_unless_max_requests_allows_it(changes: Any) -> None:
    with pytest.raises(InvalidFile, match=r"about 1e\+|about 2e\+") as caught:
        lab.run(scenario(**changes))
    assert "1e+09 per run. Lower the rate or the horizon, or raise max_requests" in str(
        caught.value
    )
    refuse_excessive_load(scenario(**changes, max_requests=1e20))


def test_long_run_causes_a_warning() -> None:
    long = scenario(workloads=open_("poisson", rate=1e6))
    assert next(scenario_warnings(long)) == "workloads.web: about 1e+08 requests in 100 s"
    assert not list(scenario_warnings(scenario(workloads=open_("poisson", rate=7))))


def step(factor: float, **when: Any) -> dict[str, Any]:
    return {"kind": "load_step", "workload": "web", "factor": factor, "when": when}


EACH_REQUEST = {"kind": "on_event", "event": "request.started"}


@pytest.mark.parametrize(
    "workloads", [open_("constant", rate=2), web("closed_loop", users=2, think_time=1.0)]
)
@pytest.mark.parametrize(
    "steps",
    [
        [step(0, kind="once", at=50)],
        [step(3, kind="window", start=10, duration=40), step(2, kind="once", at=30)],
        [step(2, kind="periodic", every=20, times=3)],
        [step(4, kind="periodic", every=20, duration=10, until=70)],
        [step(2, kind="poisson", rate=10, times=2)],
        [step(2, **EACH_REQUEST, times=3)],
        [step(1.1, **EACH_REQUEST, times=None, duration=0.1)],
        [step(0.5, kind="on_event", event="service.stopped")],
    ],
)
def test_estimate_with_load_steps_agrees_with_the_simulation(workloads: Any, steps: Any) -> None:
    services = {"db": {"kind": "backend", "service_time": 0}}
    chosen = scenario(services=services, workloads=workloads, faults=steps)
    simulated = lab.aggregate(chosen).counts["foundation.request.started"]
    assert next(volumes(chosen)).number == pytest.approx(simulated, 0.1)


@pytest.mark.parametrize("when", [{"kind": "periodic", "every": 0.01}, EACH_REQUEST])
def test_load_steps_that_multiply_without_end_are_refused(when: Any) -> None:
    workloads = open_("poisson", rate=10)
    with pytest.raises(
        InvalidFile, match=r"requests \(including load steps\) .* Reduce the factor, count"
    ):
        lab.run(scenario(workloads=workloads, faults=[step(3, **when, times=None)]))
    refuse_excessive_load(scenario(workloads=workloads, faults=[step(3, **when, times=2)]))


def test_estimate_follows_the_links_between_pages() -> None:
    arrivals = {"kind": "constant", "rate": 1}
    users = {"kind": "sessions", "arrivals": arrivals, "think_time": 1.0}
    users |= {"pages": {"a": {"call": ["db"]}}, "links": {"a": {"a": 0.75}}}
    (volume,) = volumes(scenario(workloads={"web": users}))
    assert volume.number == pytest.approx(HORIZON / (1 - 0.75))


# -- Tiny pauses and periods -----------------------------------------------------------------------

TINY = 1e-12
DB = {"kind": "backend", "service_time": 0.01}
OUTAGE = {"kind": "outage", "service": "db", "start": 10, "duration": 20}


def with_queue(queue, db=DB, faults=()):
    services = {
        "db": db,
        "jobs": {"kind": "queue", **queue},
        "worker": {"kind": "consumer", "queue": "jobs", "call": ["db"]},
    }
    workloads = web(arrivals={"kind": "poisson", "rate": 3}, call=["jobs"])
    return scenario(services=services, workloads=workloads, faults=list(faults))


def with_service(**keys):
    return scenario(services={"db": DB, "it": keys}, workloads=open_("poisson", rate=1))


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: with_queue({"retry_delay": TINY}), "jobs.retry_delay: about 1e.14 deliveries"),
        (
            lambda: with_queue({"retry_delay": {"kind": "linear", "base": TINY, "cap": TINY}}),
            "Increase retry_delay or lower max_deliveries",
        ),
        (
            lambda: with_queue({}, db=DB | {"service_time": 1e-9, "error_rate": 1}),
            "jobs.retry_delay: about 1e.11",
        ),
        (
            lambda: with_service(kind="retry", max_attempts=10**9, max_delay=TINY),
            "it.backoff: about 1e.14 attempts",
        ),
        (lambda: with_service(kind="hedge", max_attempts=10**9, delay=TINY), "it.delay: about"),
        (
            lambda: with_service(kind="load_balancer", hosts=["db"], outliers={"interval": TINY}),
            "it.outliers.interval: about 1e.14 periods",
        ),
        (
            lambda: scenario(
                workloads=web("closed_loop", users=2, think_time=TINY), faults=[OUTAGE]
            ),
            "web.think_time: about 4e.13 requests that fail immediately",
        ),
    ],
)
def test_tiny_pause_that_makes_a_run_endless_is_refused(make, message):
    with pytest.raises(InvalidFile, match=message):
        refuse_excessive_load(make())


def test_deliveries_during_an_outage_count_for_all_messages_that_pile_up():
    found = volumes(with_queue({"retry_delay": 1e-5}, faults=[OUTAGE]))
    # On average 30 of the 60 messages of the 20 s are there.
    assert [each.number for each in found] == pytest.approx([300, 30 * 20 / 1e-5])


@pytest.mark.parametrize(
    "queue",
    [
        {},
        {"retry_delay": 0.001},
        {"retry_delay": TINY, "max_deliveries": 5},
        {"retry_delay": {"kind": "exponential", "base": TINY, "cap": 1}},
    ],
)
def test_deliveries_that_end_soon_enough_have_no_volume(queue):
    assert [each.part for each in volumes(with_queue(queue, faults=[OUTAGE]))] == ["workloads.web"]


def with_consumer(retry_delay, call, first):
    services = {
        "db": DB,
        "first": first,
        "jobs": {"kind": "queue", "retry_delay": retry_delay},
        "worker": {"kind": "consumer", "queue": "jobs", "call": call},
    }
    workloads = web(arrivals={"kind": "poisson", "rate": 3}, call=["jobs"])
    is_server = first["kind"] == "server"
    return scenario(services=services, workloads=workloads, faults=[OUTAGE] if is_server else [])


def server(*steps):
    return {"kind": "server", "workers": 1, "endpoints": {"get": [*steps, {"call": ["db"]}]}}


@pytest.mark.parametrize(
    ("retry_delay", "call", "endless", "finite"),
    [
        (0, ["first", "db"], *({"kind": "timeout", "seconds": each} for each in (1e-8, 0.005))),
        (2e-7, ["first", "db"], {"kind": "circuit_breaker"}, {"kind": "retry"}),
        (2e-7, ["first.get"], server(), server(0.001)),
    ],
)
def test_consumer_whose_call_can_fail_in_almost_no_time_is_refused(
    retry_delay, call, endless, finite
):
    with pytest.raises(InvalidFile, match="Increase retry_delay"):
        refuse_excessive_load(with_consumer(retry_delay, call, endless))
    for harmless in (with_consumer(retry_delay, call, finite), with_consumer(0.01, call, endless)):
        assert [each.what for each in volumes(harmless)] == ["requests"]
