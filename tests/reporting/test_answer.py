"""The first sentence of a report, and the sample that it rests on in long runs."""

import re
from dataclasses import replace

import pytest

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson
from foundation_lab.faults import Once, SlowDown, inject
from foundation_lab.recording.excerpt import excerpt
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import summarise
from foundation_lab.reporting.answer import answer, reasons
from foundation_lab.reporting.report import render
from foundation_lab.reporting.views import evidence
from foundation_lab.reporting.views.evidence import Evidence
from foundation_lab.services import ReplicaSet
from foundation_lab.telemetry import events as e
from tests.reporting.worlds import incident, play

OUTAGE = r"From 09:00:[34]\d to 09:01:0\d UTC, [\d.]+ % of the requests failed.*is probably db\."


def sentence(recording):
    return answer(Evidence(recording), summarise(recording)).sentence


def test_answer_says_when_what_and_which_service():
    assert re.fullmatch(OUTAGE, sentence(incident()))


@pytest.mark.parametrize("until", [240, 400])  # before and after the new replicas had usual times
def test_replicas_that_are_all_slow_are_named_by_their_set(until):
    assert sentence(lab.run("slow_start", until=until)).endswith("the cause is probably app.")


def test_one_slow_replica_is_named_itself():
    sim, time = Simulation(seed=7), exponential(0.1)
    app = ReplicaSet(sim, "app", lambda name: Backend(sim, name, service_time=time), replicas=4)
    Workload(sim, "web", poisson(12), app.request)
    inject(sim, app.backends()[1], SlowDown(factor=8), when=Once(at=60, duration=20))
    sim.run(until=150)
    assert "the cause is probably app-2." in sentence(sim.recording)


def test_evidence_names_the_errors_and_says_if_there_was_no_recovery():
    stuck = lab.run("supervisor_gives_up", until=90)
    over, lasting = (dict(reasons(Evidence(r), summarise(r))) for r in (incident(), stuck))
    assert re.fullmatch(r"CircuitOpen \(\d+\), \w+ \(\d+\)\.", over["Errors"])
    assert "Recovery" not in over
    assert lasting["Recovery"] == "The system did not recover before the end of the recording."


def test_route_of_the_only_service_ends_the_answer_with_its_figures():
    known, summary = Evidence(incident()), summarise(incident())
    only, affected = known.found.services.head(1), ("only route = a: latency ×3",)
    known.found = replace(known.found, services=only, affected=affected)
    assert answer(known, summary).sentence.endswith("; only route = a: latency ×3.")


def test_only_service_has_no_runner_up():
    known, summary = Evidence(incident()), summarise(incident())
    assert "Runner-up" in dict(reasons(known, summary))
    known.found = replace(known.found, services=known.found.services.head(1))
    assert "Runner-up" not in dict(reasons(known, summary))


def test_weak_evidence_names_no_service():
    known, summary = Evidence(incident()), summarise(incident())
    known.found = replace(known.found, evidence="weak")
    assert answer(known, summary).sentence.endswith("; the cause is unclear.")
    assert dict(reasons(known, summary))["Evidence"] == "No service stands out enough to be named."


@pytest.mark.parametrize(
    ("evidence", "ending", "clue"),
    [
        ("strong", "; it affected only route = a: b; the cause is probably db.", True),
        ("weak", "; only route = a: b: latency ×3; the cause is unclear.", False),
    ],
)
def test_figures_of_a_route_stand_once(evidence, ending, clue):
    known, summary = Evidence(incident()), summarise(incident())
    affected = ("only route = a: b: latency ×3",)
    known.found = replace(known.found, evidence=evidence, affected=affected)
    assert answer(known, summary).sentence.endswith(ending)
    assert ("latency ×3" in dict(reasons(known, summary)).get("Clues", "")) == clue


@pytest.mark.parametrize(
    ("until", "start"), [(10, "Nothing unusual: 100 %"), (1, "Too few requests")]
)
def test_healthy_run_has_an_answer_too(until, start):
    assert sentence(lab.run("first_run", until=until)).startswith(start)


def test_failures_from_start_to_end_are_not_called_usual():
    script = [(n + 1.0, e.request.Finished("web", "error", "Broken", 0.1)) for n in range(400)]
    expected = "100 % of 400 requests failed, from 1 s to 400 s, most often with Broken."
    assert sentence(play(script, until=401.0)) == expected


def test_requests_that_hang_are_not_called_usual():
    script = [(float(n), e.request.Started("web")) for n in range(20)]
    assert sentence(play(script, until=30.0)) == "20 of 20 requests never ended."


def test_missed_objective_is_not_called_usual():
    change = "objectives=[{client: shop, metric: p50, at_most: 0.001}]"
    assert sentence(lab.run("first_run", until=10, overrides=[change])).startswith(
        "Objective missed"
    )


def test_excerpt_has_the_same_calls_and_parents_as_the_recording():
    def described(calls):
        parents = calls.select(parent="sequence", caller="service", since="start")
        joined = calls.join(parents, on="parent", how="left", maintain_order="left")
        return joined.drop("sequence", "parent")

    calls = incident().calls
    ids = calls.filter(kind="client")["correlation_id"][::7]
    expected = calls.filter(calls["correlation_id"].is_in(ids.implode()))
    assert described(excerpt(incident(), ids).calls).equals(described(expected))


def test_long_run_is_explained_without_computing_all_its_calls(monkeypatch):
    slowest = Evidence(incident()).examples[0].spent
    for name, value in {"MOST_EVENTS": 0, "SAMPLED_EVENTS": 1, "LEAST_SAMPLE": 500}.items():
        monkeypatch.setattr(evidence, name, value)
    long = Recording(incident()._parts, incident().facts)
    known = Evidence(long)
    assert re.fullmatch(OUTAGE, answer(known, summarise(long)).sentence)
    assert known.examples[0].spent == slowest
    assert "come from one request in 3." in render(long, evidence=known)
    assert long._calls is None
