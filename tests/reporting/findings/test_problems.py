"""The problems of runs whose requests stall or fail at known times."""

import pytest

from foundation_lab import Backend, Outage, Simulation, Window, Workload, constant_rate, inject, lab
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.problems import problems_of
from foundation_lab.telemetry import events as e
from tests.reporting.worlds import play


def problems_in(run):
    return problems_of(Evidence(run))


@pytest.mark.parametrize(
    ("stops", "group"),
    [({"web": 20}, "web"), ({"web": 20, "app": 20}, None), ({"web": 999, "app": 20}, "app")],
)
def test_streams_that_all_stall_are_one_problem(stops, group):
    sim = Simulation(1)
    for name, stop in stops.items():

        def request(stop=stop):
            yield sim.timeout(0.25) if sim.now < stop else sim.event()

        Workload(sim, name, constant_rate(1), request)
    (stall,) = (one for one in problems_in(lab.run(sim, until=60)) if one.symptom == "stalled")
    assert (stall.group, stall.seconds) == (group, pytest.approx(20, abs=1))


@pytest.mark.parametrize(
    ("failed", "total", "others", "is_reported"),
    [(9, 18, 2000, False), (9, 17, 2000, True), (10, 50, 2000, True), (9, 18, 10, True)],
)
def test_a_few_failures_of_a_small_stream_are_no_problem(failed, total, others, is_reported):
    ends = [e.request.Finished("app", "error", "Refused", 0.25)] * failed
    ends += [e.request.Finished("app", "ok", None, 0.25)] * (total - failed)
    ends += [e.request.Finished("web", "ok", None, 0.25)] * others
    found = problems_in(play(list(enumerate(ends, 1)), until=len(ends) + 1))
    rows = [(one.symptom, one.group, one.affected, one.total) for one in found]
    assert rows == [("failed", "app", failed, total)] * is_reported


def test_an_overload_without_the_faults_is_counted_in_the_rerun():
    def model(seed, *, has_fault=True):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=0.75, concurrency=1)
        Workload(sim, "web", constant_rate(2), db.request)
        if has_fault:
            inject(sim, db, Outage(), when=Window(start=20, duration=5))
        return sim

    run, usual = lab.run(model, until=60), lab.run(model(1, has_fault=False), until=60)
    (backlog,) = (one for one in problems_in(run) if one.symptom == "backlog")
    assert (backlog.scope, backlog.total - backlog.affected) == ("rerun", len(usual.requests))


@pytest.mark.parametrize("count", [9, 10])
@pytest.mark.parametrize(("duration", "symptom"), [(70, "late"), (None, "too long")])
def test_ten_requests_that_outlast_the_run_are_a_problem(count, duration, symptom):
    def model(seed):
        sim = Simulation(seed)

        def request():
            is_slow = 10 <= sim.now < 10 + count
            while is_slow and duration is None:
                yield 5
            yield duration if is_slow else 0.25

        Workload(sim, "web", constant_rate(1), request)
        return sim

    found = [(one.symptom, one.affected) for one in problems_in(lab.run(model, until=60))]
    assert found == [(symptom, 10)] * (count == 10)


def test_failures_beside_a_backlog_are_a_part_of_the_count_in_the_tables():
    sim = Simulation(1)
    db = Backend(sim, "db", service_time=0.2, concurrency=1, error_rate=0.2)
    Workload(sim, "web", constant_rate(10), db.request)
    run = lab.run(sim, until=60)
    (row,) = lab.percentiles(run).frame.to_dicts()
    (failed,) = (problem for problem in problems_in(run) if problem.symptom == "failed")
    assert row["error_rate"] is None
    assert failed.total == row["count"]
    assert failed.affected / failed.total == pytest.approx(row["error_rate_at_least"])
    assert failed.is_open
