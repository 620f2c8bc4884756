"""A small model with a fault and objectives, and each kind of result of it."""

from functools import cache

from foundation_lab import Backend, Outage, Simulation, Window, Workload, inject, lab, poisson
from tests.reporting.pages import sheets

SHORT = {"until": 12, "workers": 0, "progress": False}


def kiosk(seed=1, delay=0.1, stock=1):
    """Every successful request takes exactly `delay`."""
    sim = Simulation(seed=seed)
    till = Backend(sim, "till", concurrency=50, service_time=delay)
    Workload(sim, "web", poisson(10), till.request)
    inject(sim, till, Outage(), when=Window(start=5, duration=1))
    sim.add_objectives(at_most={"web.p95": "250ms", "web.error_rate": "50%"})
    return sim


@cache
def run(delay=0.1):
    return lab.run(kiosk, until=20, overrides={"delay": delay})


_MAKERS = {
    "Analysis": lambda: lab.percentiles(run()),
    "Changes": lambda: lab.compare(run(), run(0.4)),
    "Impact": lambda: lab.impact(run()),
    "Results": lambda: lab.sweep(kiosk, {"delay": [0.1, 0.2]}, seeds=2, **SHORT),
    "Best": lambda: result("Results").best("mean"),
    "Verdicts": lambda: lab.gate(kiosk, seeds=2, at_least={"throughput": 1}, **SHORT),
    "Found": lambda: lab.find(kiosk, "delay", [0.1], "mean", at_most=9, max_runs=40, **SHORT),
}
KINDS = list(_MAKERS)


@cache
def result(kind):
    return _MAKERS[kind]()


def records(path):
    """Return the rows of each table in a workbook as dicts."""
    return {
        name: [dict(zip(headings, row, strict=True)) for row in rows]
        for name, (headings, *rows) in sheets(path).items()
    }
