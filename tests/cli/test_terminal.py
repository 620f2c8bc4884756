import json
import re
from typing import Any

import pytest

from foundation_lab.documents import text as as_text
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.run_report.request import Medium, ReportRequest
from foundation_lab.reporting.run_report.tables import in_terminal
from foundation_lab.scenario.build import build
from foundation_lab.scenario.model import Scenario
from foundation_lab.services import Backend, CircuitBreaker, Retry
from foundation_lab.simulation.engine import Simulation
from tests.verdicts.case import command


def text_of(sim: Simulation) -> str:
    """Return the tables of a run as a terminal shows them."""
    return as_text.render(
        list(in_terminal(ReportRequest(Evidence(sim.recording), Medium.TERMINAL))), 100
    )


def line_of(text: str, service: str) -> str:
    """Return the line that starts with the name of a service."""
    return next(line for line in text.splitlines() if line.strip().startswith(service))


@pytest.mark.parametrize(
    ("keep", "headline"),
    [("events", "`db` outage (120–150 s) caused 417 "), ("aggregates", "417 of 2,977 requests")],
)
def test_run_prints_its_headline_first_and_fits_100_columns(keep, headline, tmp_path) -> None:
    done = command("run", "library_outage", "--keep", keep, "--no-report", "--out", tmp_path / "r")
    *lines, _path = done.stdout.splitlines()

    assert lines[0].startswith("`library_outage` · seed")
    assert lines[1].startswith(headline)
    assert [line for line in lines if len(line) > 100 or line.endswith(" ")] == []
    squeezed = [re.sub(r"% +0 ", "% ", line) for line in lines]  # nothing is in flight
    totals = ["readers", "2,977", "14", "%", "8.53/s", "58.1", "ms", "238", "ms", "330", "ms"]
    assert totals in [line.split()[: len(totals)] for line in squeezed]


def test_crashed_service_is_shown_as_down() -> None:
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=1.0)
    Retry(sim, "again")
    sim.call_at(1.0, lambda: db.kill("crashed"))
    sim.run()
    assert "down" in line_of(text_of(sim), "db")
    assert "up" in line_of(text_of(sim), "again")


def test_circuit_breaker_is_shown_in_its_final_state() -> None:
    sim = Simulation(seed=1)
    breaker = CircuitBreaker(sim, "payments", reset_timeout=30.0)
    breaker.trip()
    sim.run()
    assert breaker.status == "half_open"
    assert "half-open" in line_of(text_of(sim).partition("Circuit breakers")[2], "payments")


@pytest.fixture(scope="module")
def busy() -> str:
    """The summary of one minute with one service of each kind that a summary describes."""
    services: dict[str, Any] = {
        "alpha": {
            "kind": "backend",
            "service_time": 0.1,
            "discipline": {"kind": "lifo", "longest": 1},
        },
        "loop": {"kind": "event_loop", "steps": [{"cpu": 0.01}, {"io": 0.05}]},
        "front": {"kind": "load_balancer", "hosts": ["alpha", "loop"]},
        "shedder": {"kind": "load_shedder", "max_concurrent": 3, "max_waiting": 2},
        "learner": {"kind": "adaptive_limiter"},
        "jobs": {"kind": "queue", "max_deliveries": 1},
        "worker": {"kind": "consumer", "queue": "jobs", "call": ["broken"]},
        "broken": {"kind": "backend", "service_time": 0.2, "error_rate": 0.5},
        "many": {"kind": "replica_set", "backend": {"kind": "backend", "service_time": 0.1}},
        "scaler": {"kind": "autoscaler", "replicas": "many", "target": 0.5},
        "hedge": {"kind": "hedge", "delay": 0.1},
        "limit": {"kind": "timeout", "seconds": 0.15, "abandon": "ghost"},
        "narrow": {"kind": "bulkhead", "max_concurrent": 2, "max_wait": 0.1},
        "instead": {"kind": "fallback"},
        "front_cache": {"kind": "cache", "ttl": 5},
        "keeper": {"kind": "supervisor", "children": ["alpha"], "intensity": 0},
    }
    calls = {"web": ["learner", "shedder", "front"], "shop": ["jobs"], "app": ["many"]}
    calls["guarded"] = ["instead", "limit", "narrow", "hedge", "many"]
    calls["cached"] = ["front_cache", "many"]
    data = {
        "name": "busy",
        "description": "?",
        "seed": 2,
        "horizon": 60,
        "services": services,
        "workloads": {
            client: {"arrivals": {"kind": "poisson", "rate": 30}, "call": call}
            for client, call in calls.items()
        },
        "faults": [{"kind": "crash", "service": "alpha", "at": 30}],
    }
    sim = build(Scenario.model_validate_json(json.dumps(data)))
    sim.run(until=60)
    return text_of(sim)


@pytest.mark.parametrize(
    ("title", "service", "headings"),
    [
        ("Backends", "alpha", ["served", "utilisation"]),
        ("Event loops", "loop", ["served", "mean busy"]),
        ("Load balancers", "front", ["picked", "hosts"]),
        ("Load shedding", "shedder", ["admitted", "rejected"]),
        ("Adaptive limits", "learner", ["permitted", "mean", "last"]),
        ("Message queues", "jobs", ["depth", "published", "acknowledged", "dropped"]),
        ("Hedges", "hedge", ["calls", "hedged share", "won by hedge"]),
        ("Timeouts", "limit", ["calls", "timed out share", "orphaned calls"]),
        ("Bulkheads", "narrow", ["admitted", "rejected share", "peak in use"]),
        ("Fallbacks", "instead", ["calls", "used share"]),
        ("Caches", "front_cache", ["hits", "misses", "hit ratio", "evicted"]),
        ("Autoscalers", "scaler", ["min replicas", "max replicas", "last"]),
        ("Supervisors", "keeper", ["exits", "gave up"]),
    ],
)
def test_services_are_shown_with_their_main_figures(busy, title, service, headings) -> None:
    table = busy.partition(f"\n\n{title}\n")[2].partition("\n\n")[0]
    assert line_of(table, service)
    assert [each for each in headings if each not in table.splitlines()[0]] == []
    assert max(map(len, table.splitlines())) <= 100
