"""The first sentence of a report on imported traces."""

import re
from copy import copy
from dataclasses import replace

import pytest

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson
from foundation_lab.faults import Once, SlowDown, inject
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer, reasons
from foundation_lab.services import ReplicaSet
from tests.reporting.worlds import imported, imported_incident


def sentence(recording):
    return answer(Evidence(recording)).card.headline


@pytest.fixture(scope="module")
def investigated():
    known = Evidence(imported_incident())
    assert known.search.found.service == "db"
    return known


@pytest.fixture
def known(investigated):
    """The evidence on the incident; a test may replace its findings."""
    known = copy(investigated)
    known.search = copy(investigated.search)
    return known


def test_answer_says_when_what_and_which_service(known):
    card = answer(known).card
    outage = r"From 09:00:[34]\d to 09:01:0\d UTC, [\d.]+ % of the requests failed"
    assert re.match(outage, card.headline)
    assert card.details[0].startswith("The cause is probably db: ")
    assert [card.headline, *card.details, *card.findings] == known.search.found.sentences


@pytest.mark.parametrize("until", [240, 400])  # before and after the new replicas had usual times
def test_replicas_that_are_all_slow_are_named_by_their_set(until):
    assert lab.investigate(lab.run("slow_start", until=until)).service == "app"


def test_one_slow_replica_is_named_itself():
    sim, time = Simulation(seed=7), exponential(0.1)
    app = ReplicaSet(sim, "app", lambda name: Backend(sim, name, service_time=time), replicas=4)
    Workload(sim, "web", poisson(12), app.request)
    inject(sim, app.backends()[1], SlowDown(factor=8), when=Once(at=60, duration=20))
    sim.run(until=150)
    assert lab.investigate(sim.recording).service == "app-2"


def test_evidence_names_the_errors_and_says_if_there_was_no_recovery(known):
    stuck = imported(lab.run("supervisor_gives_up", until=90))
    over, lasting = dict(reasons(known)), dict(reasons(Evidence(stuck)))
    assert re.fullmatch(r"CircuitOpen \(\d+\), \w+ \(\d+\)\.", over["Errors"])
    assert "Recovery" not in over
    assert lasting["Recovery"] == "The system did not recover before the end of the recording."


def test_weak_evidence_names_no_cause(known):
    known.search.found = replace(known.search.found, evidence="weak")
    assert answer(known).card.details[0] == "The evidence is too weak to name the cause."


def test_figures_of_a_route_stand_once(known):
    known.search.found = replace(known.search.found, affected=("only route = a: latency ×3",))
    assert str([answer(known).card.findings, reasons(known)]).count("latency ×3") == 1


@pytest.mark.parametrize(
    ("until", "start"),
    [
        (30, "No period stands out: 100 %"),
        (10, "No period stands out: 100 %"),
        (1, "Too few requests"),
    ],
)
def test_healthy_run_has_an_answer_too(until, start):
    assert sentence(imported(lab.run("first_run", until=until))).startswith(start)
