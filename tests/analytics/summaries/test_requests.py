"""The figures of clients, in a whole run and in a period."""

import math

import msgspec
import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import formats, lab
from foundation_lab.analytics.streams.account import Account, Client
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.work.kinds import REQUESTS, Work
from foundation_lab.reporting import summarise
from foundation_lab.stream_metrics.measure import measure_tally
from foundation_lab.telemetry.events.request import Finished
from tests.reporting.worlds import play

STORED = {
    "name": "web",
    "started": 100,
    "finished": 80,
    "in_flight": 20,
    "ok": 60,
    "error": 20,
    "timeout": 0,
    "rejected": 0,
    "cancelled": 0,
    "success": 0.75,
    "throughput": 8,
    "latency": {"count": 60, "mean": 1, "p50": 1, "p95": 2, "p99": 3, "max": 4},
}
"""A client as sweeps of version 0.10.0 and earlier stored it."""


def total(run):
    return summarise(run).requests


@pytest.mark.parametrize(
    ("more", "count", "failed", "success"),
    [
        ({}, 80, 20, 0.75),
        ({"overdue": 10, "late": 10, "doubtful": 0}, 100, 30, 0.7),
        ({"success": None}, 80, None, None),
        ({"too_long": 20}, 100, 20, None),
    ],
)
def test_a_stored_client_gets_the_figures_of_its_counts(more, count, failed, success):
    client = msgspec.convert(STORED | more, Client)
    assert (client.count, client.failed, client.success) == (count, failed, success)
    assert (client.throughput, client.latency.p99) == (6, 3)
    assert msgspec.convert(msgspec.to_builtins(client), Client) == client


def test_stored_work_that_took_too_long_gives_bounds():
    bounds = msgspec.convert(STORED | {"too_long": 20}, Client).bounds
    assert (bounds["error_rate"], bounds["p99"]) == ((0.2, 0.4), (3, math.inf))


@pytest.mark.parametrize("load", [0.5, 5])
def test_a_client_and_its_sketch_give_the_same_figures_again(load):
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=fl.exponential(load / 10), error_rate=0.1)
    fl.Workload(sim, "web", fl.poisson(10), db.request)
    account = Account(Work(REQUESTS, lab.run(sim, until=30)), start=5)
    client = account.total
    again = measure_tally(client.tally(Sample.of(account.successful())))
    assert bool(client.bounds) == (load > 1)
    if client.bounds:
        assert client.figure("failed") is None
    else:
        assert again.mean == pytest.approx(client.latency.mean, rel=1e-12)
    for name in again.values:
        expected = client.bounds.get(name, (client.figure(name),) * 2)
        assert again.bounds(name) == pytest.approx(expected, rel=0.01)


def test_a_log_does_not_know_what_is_in_flight():
    log = formats.read_calls(pl.DataFrame({"time": [1, 2], "duration": 1}), unit="s")
    assert log.frame("clients")["in_flight"].item() is None


def test_the_latency_of_all_clients_is_that_of_their_successes():
    ends = [(5, Finished("web", "ok", None, 1)), (6, Finished("app", "error", "Broken", 4))]
    assert total(play(ends, until=10)).latency.max == 1


@pytest.mark.parametrize(
    ("start", "end", "expected"),
    [
        (25, None, (5, 5, 20)),
        (10, 25, (15, 5, 20)),
        (10, 20.25, (11, 1, None)),
        (20, 20.5, (1, 1, 20)),
    ],
)
def test_a_period_has_the_overdue_work_that_began_in_it(start, end, expected):
    sim = fl.Simulation(1)
    fl.Workload(
        sim, "web", fl.timestamps(range(30)), lambda: sim.sleep(0.5 if sim.now < 20 else 99)
    )
    sim.run(until=40)
    (web,) = Account(Work(REQUESTS, sim.recording), start, end).groups
    assert (web.started, web.stuck + web.unknown, web.standstill) == expected


def test_all_clients_together_have_the_open_work_of_each():
    sim = fl.Simulation(1)
    for name, start in {"web": 1, "app": 4}.items():
        fl.Workload(sim, name, fl.timestamps([start]), lambda: sim.sleep(99))
    sim.run(until=10)
    both = total(sim.recording)
    assert (
        both.name,
        both.finished,
        both.stuck + both.unknown,
        both.mean_age,
        both.standstill,
    ) == (
        "all",
        0,
        2,
        7.5,
        4,
    )


def test_a_stored_part_of_a_run_without_its_earlier_work_has_no_throughput(tmp_path):
    part = lab.load(lab.run("first_run", until=3).between(1, 2).save(tmp_path / "part"))
    whole_run = msgspec.structs.replace(part.facts.whole_run, earlier={})
    part.facts = msgspec.structs.replace(part.facts, whole_run=whole_run)
    requests = total(part)
    assert (requests.throughput, requests.in_flight) == (None, None)
    assert 0 < requests.ok <= requests.finished <= requests.count


def test_a_period_has_the_outcomes_that_ended_in_it_and_clients_keep_their_order():
    ends = [
        (time, Finished(client, "timeout", "TimedOut", 1))
        for time, client in [(2, "web"), (5.5, "web"), (7, "app")]
    ]
    account = Account(Work(REQUESTS, play(ends, until=10)), start=5)
    found = [(each.name, each.started, each.timeout) for each in account.groups]
    assert found == [("web", 0, 1), ("app", 1, 1)]
