"""What a type checker must accept, know and reject beyond the manual's examples; it is not run."""

from datetime import timedelta
from typing import assert_type

import polars as pl

from foundation_lab import Backend, Recording, Simulation, Timeout, Window, analytics, lab, testing


def lengths_of_time_take_every_form(sim: Simulation):
    db = Backend(sim, "db", service_time="50ms")
    timeout = Timeout(sim, "timeout", timedelta(seconds=2))
    Window(start="2m", duration="30s")
    sim.timeout("1s")
    sim.process(timeout.call(db.request, seconds="1s"))
    with testing.refute_event(sim, "circuit_breaker.state_change", within="2m"):
        sim.run(until="5m")
    return timeout.seconds / 2


def results_have_their_types():
    run = lab.run("first_run", until="5m")
    assert_type(run, Recording)
    assert_type(run.requests, pl.DataFrame)
    assert_type(analytics.percentiles(run, by="service").filter(service="db"), pl.DataFrame)
    assert_type(analytics.trend(run), analytics.Trend)
    assert_type(analytics.what_changed(run, run), analytics.Changes)
    assert_type(lab.investigate(run), lab.Investigation)
    assert_type(lab.impact(run), lab.Impact)
    assert_type(lab.sweep("first_run", seeds=2), lab.Results)


def mistakes_are_rejected(sim: Simulation, run: Recording):
    Backend(sim, "db", service_time=1, capacity=2)  # pyright: ignore[reportCallIssue]
    Backend(sim, "db", service_time=1, concurrency="2")  # pyright: ignore[reportArgumentType]
    analytics.percentiles(run, group="service")  # pyright: ignore[reportCallIssue]
    analytics.percentiles(run).groupby("service")  # pyright: ignore[reportAttributeAccessIssue]
