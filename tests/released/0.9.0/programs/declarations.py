"""A declared time unit, declared failures, route names, and scenarios without a file."""

import polars as pl
from pytest import approx

from foundation_lab import Backend, Simulation, lab, normal, telemetry

repairs = lab.run("model.py:repairs", until="1h", time_unit="minutes")
assert (repairs.facts.time_unit, repairs.facts.until) == ("minutes", 3600)
assert lab.percentiles(repairs).frame["stream", "count", "p50"].row(0) == ("downtime", 2, 180)

with lab.record() as runs:
    for status in (200, 404, 503, 200):
        telemetry.emit("GET /orders/{id}", duration=0.1, status=status)
declared = runs.application.with_failures(pl.col("status") >= 500)
assert lab.percentiles(declared).frame["stream", "error_rate"].rows() == [("GET /orders/{id}", 0.25)]
assert lab.gate(declared, at_most={"error_rate": "30%"})
assert not lab.gate(declared, at_most={"error_rate": "20%"})

scenario = {
    "name": "inline",
    "description": "One client and one backend.",
    "seed": 1,
    "horizon": 5,
    "services": {"db": {"kind": "backend", "service_time": "50ms"}},
    "workloads": {"web": {"arrivals": {"kind": "poisson", "rate": 1}, "call": ["db"]}},
}
assert lab.run(scenario).requests["duration"].min() == approx(0.05)
assert "first_run" in lab.scenarios()["name"]
assert lab.build("keys/keys.yaml").now == 0
Backend(Simulation(1), "db", service_time=normal(mean=0.05, sigma=0.01))
