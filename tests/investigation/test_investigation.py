"""An investigation names the service with the fault; `benchmarks/investigation.py` measures it."""

from __future__ import annotations

import importlib.util
from pathlib import Path

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    ConnectionManager,
    Simulation,
    SlowDown,
    Window,
    Workload,
    exponential,
    formats,
    inject,
    lab,
    poisson,
)
from foundation_lab.analytics import self_times
from foundation_lab.lab import investigate

PROGRAM = Path(__file__).parents[2] / "benchmarks" / "investigation.py"


@pytest.fixture(scope="module")
def benchmark():
    spec = importlib.util.spec_from_file_location("investigation_benchmark", PROGRAM)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.mark.parametrize("family", ["retry storm", "breaker flapping", "slow dependency"])
def test_investigation_names_the_service_with_the_fault(benchmark, family):
    recording, culprit = benchmark.run(family, 3000)
    found = investigate(recording)
    assert found.service == found.services["service"][0] == culprit
    injected = recording.frame("fault.injected")["time"][0]
    assert found.start == pytest.approx(injected, abs=15)
    assert "fault.injected" in found.events["event"]
    subject = "its calls together" if family == "retry storm" else "it"
    assert f"The cause is probably {culprit}: {subject} " in repr(found)
    assert culprit in found._repr_html_()
    assert found.requests["is_changed"].any()


def test_healthy_run_has_no_finding(benchmark):
    found = investigate(benchmark.run("slow dependency", 3000, healthy=True)[0])
    assert (found.start, found.service) == (None, None)
    assert found.sentences[0] == "The behaviour did not change."


def test_service_of_an_imported_access_log_is_named(tmp_path):
    rows = [
        f"{n / 10},{service},{50 + n % 7 + (400 if service == 'stock' and n > 900 else 0)}"
        for n in range(1200)
        for service in ("shop", "stock")
    ]
    log = tmp_path / "access.csv"
    log.write_text("\n".join(["time,service,ms", *rows]))
    found = investigate(formats.read_calls(log, time="time", service="service", duration="ms"))
    assert found.service == "stock"
    assert found.start == pytest.approx(90, abs=5)


def test_each_period_of_an_access_log_has_its_service(tmp_path):
    faults = {"shop": range(300, 400), "stock": range(900, 1100)}
    rows = [
        f"{n / 10},{service},{50 + n % 7 + (400 if n in fault else 0)}"
        for n in range(1200)
        for service, fault in faults.items()
    ]
    log = tmp_path / "access.csv"
    log.write_text("\n".join(["time,service,ms", *rows]))
    found = investigate(formats.read_calls(log, time="time", service="service", duration="ms"))
    assert found.periods["service"].to_list() == ["stock", "shop"]
    assert found.periods["start"].to_list() == pytest.approx([90, 30], abs=5)
    assert "explained by shop" in repr(found)


def test_further_period_of_a_log_is_not_blamed_on_its_only_service(tmp_path):
    slow = [*range(300, 400), *range(900, 1100)]
    rows = [f"{n / 10},{50 + n % 7 + (400 if n in slow else 0)}" for n in range(1200)]
    log = tmp_path / "access.csv"
    log.write_text("\n".join(["time,ms", *rows]))
    found = investigate(formats.read_calls(log, time="time", duration="ms"))
    (further,) = (line for line in found.sentences if line.startswith("Also"))
    assert "requests were slower: p50 453 ms instead of 53 ms" in further


def test_only_service_of_a_log_is_a_cause_only_in_a_given_period():
    time = np.arange(1200) / 10
    outcome = np.where((time >= 60) & (time < 80), "error", "ok")
    calls = pl.DataFrame({"time": time, "outcome": outcome, "service": "proxy"})
    found = investigate(calls)
    assert (found.start, found.service, found.evidence) == (60, None, None)
    assert found.sentences[1] == "The recording shows only one service, so the cause is unknown."
    given = investigate(calls, start=60, end=80)
    assert "The cause is in proxy or behind it: it failed in " in str(given)


@pytest.mark.parametrize("seed", range(5))
def test_failures_in_a_log_without_durations_are_one_whole_period(seed):
    time = np.arange(18_000) / 5
    chance = np.where((time >= 1500) & (time < 1800), 0.08, 0.002)
    has_failed = np.random.default_rng(seed).random(len(time)) < chance
    requests = pl.DataFrame({"time": time, "outcome": np.where(has_failed, "error", "ok")})
    found = investigate(requests)
    assert found.periods["start", "end"].rows() == [pytest.approx((1500, 1800), abs=30)]
    assert found.before.errors > 0.0005


def test_recording_without_calls_has_no_finding():
    assert investigate(Simulation().recording).start is None


def test_pauses_of_a_retry_are_no_evidence_against_the_client():
    recording = lab.run("thundering_herd")
    assert investigate(recording).service == "api"
    last_retries = investigate(recording, start=16, end=17.5)
    assert (last_retries.service, last_retries.evidence) == (None, None)


def pooled(cause):
    """Return a run whose pool is short of connections from 40 s to 60 s."""
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=exponential(mean=0.1), concurrency=20)
    pool = ConnectionManager(sim, "pool", size=4, checkout_timeout=1.0)

    def hold():
        yield sim.timeout(20)

    def batch():
        yield sim.timeout(40)
        yield from pool.call(hold)

    Workload(sim, "web", poisson(rate=15), lambda: pool.call(db.request))
    if cause == "db":
        inject(sim, db, SlowDown(factor=4), when=Window(start=40, duration=20))
    else:
        for _ in range(3):
            sim.process(batch())
    sim.run(until=100)
    return sim.recording


@pytest.mark.parametrize("cause", ["db", "pool"])
def test_pool_has_its_own_row_and_is_named_only_if_nothing_behind_it_is_worse(cause):
    recording = pooled(cause)
    found = investigate(recording)
    assert found.service == cause
    during = self_times(recording.calls).filter(pl.col("time").is_between(found.start, found.end))
    expected = dict(during.group_by("service").agg(pl.col("self_time").mean()).rows())
    assert dict(found.services.select("service", "self_time").rows()) == pytest.approx(expected)
    assert ("longest self time (without its calls of others) is pool" in repr(found)) == (
        cause == "db"
    )


@pytest.mark.parametrize(("until", "status"), [(30, "too few"), (100, "changed")])
def test_run_with_overdue_work_says_so_first(until, status):
    sim = Simulation(seed=1)

    def request():
        yield sim.timeout(0.1 if sim.now < until / 2 else 1e6)

    Workload(sim, "users", poisson(10), request)
    run = lab.run(sim, until=until)
    found = investigate(run)
    assert found.sentences[0].startswith("Work may be stuck: ")
    assert found.status == status
    assert investigate(run, start=until / 8, end=until / 3).status != "changed"
    assert "did not change" not in str(found)
