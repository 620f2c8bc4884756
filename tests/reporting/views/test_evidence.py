"""The work and the times that a report rests on."""

import polars as pl
import pytest

from foundation_lab import Simulation
from foundation_lab.reporting.findings import evidence
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer, reasons
from foundation_lab.telemetry import events as e
from tests.analytics import kinds
from tests.reporting.pages import render
from tests.reporting.worlds import play


@pytest.mark.parametrize(
    ("periods", "usual"),
    [
        ([], [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]),
        ([(2, 7)], [0, 1, 8, 9]),
        ([(6, 8), (1, 2), (0.5, 3.5)], [0, 4, 5, 9]),
    ],
)
def test_usual_times_lie_outside_all_periods_and_their_edges(periods, usual):
    known = Evidence(play([], until=10))
    known.search.passing_periods = periods
    work = pl.DataFrame({"time": range(10), "outcome": "ok", "duration": 0.1})
    assert known.search._at_usual_times(work)["time"].to_list() == usual


def test_latencies_are_of_work_that_has_ended_and_has_a_unit_of_time():
    assert Evidence(play([(1, e.request.Finished("web", "ok", None, 0.5))], until=2)).has_latencies
    assert not Evidence(play([(1, e.request.Started("web"))], until=2)).has_latencies
    assert not Evidence(play([], until=2)).has_latencies
    assert not Evidence(kinds.simpy_model()).has_latencies


def test_calls_without_a_client_are_the_requests():
    known = Evidence(play([(1, e.backend.Served("db", "ok", 0.0, 0.5, 0.5))], until=2))
    assert known.requests.select("service", "duration").rows() == [("db", 0.5)]


@pytest.mark.parametrize(("least", "weight"), [(20, 1), (10, 2)])
def test_report_names_even_the_mildest_sample(monkeypatch, least, weight):
    sim = Simulation()
    for number in range(20):
        sim.run(until=number + 1)
        with sim.telemetry.context(correlation_id=str(number)):
            sim.telemetry.emit(e.request.Finished("web", "ok", None, 0.5))
    for name, value in {"MOST_EVENTS": 0, "SAMPLED_EVENTS": 1, "LEAST_SAMPLE": least}.items():
        monkeypatch.setattr(evidence, name, value)
    known = Evidence(sim.recording)
    assert known.weight == weight
    assert ("Sample" in dict(reasons(known))) == (weight == 2)
    assert ("Estimated from one request in 2." in render(sim.recording)) == (weight == 2)


def test_fault_in_a_run_without_work_is_no_trouble():
    run = play([(1, e.fault.Injected("db", "f1", "outage", {}))], until=2)
    assert not answer(Evidence(run)).is_trouble
