"""The shipped scenarios: each runs and behaves as described in its file."""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.reporting import summarise
from foundation_lab.scenario.yaml.document import read_yaml
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

FOLDER = Path(__file__).parents[2] / "scenarios"
SHIPPED = sorted(FOLDER.glob("*.yaml"))


@cache
def recorded(name: str, *overrides: str, until: float | None = None) -> Recording:
    return lab.run(FOLDER / f"{name}.yaml", overrides=overrides, until=until)


def finished(recording: Recording, after: float = 0.0, before: float = 1e9) -> pl.DataFrame:
    frame = recording.frame(events.request.Finished)
    return frame.filter(pl.col("time").is_between(after, before, closed="left"))


def success(recording: Recording, after: float, before: float) -> float:
    return float((finished(recording, after, before)["outcome"] == "ok").to_numpy().mean())


@pytest.mark.parametrize("path", SHIPPED, ids=lambda path: path.stem)
def test_scenario_has_the_name_of_its_file_and_a_description(path: Path) -> None:
    data = read_yaml(path).data
    assert data["name"] == path.stem
    assert {"description", "seed", "horizon"} <= data.keys()
    assert len(str(data["description"])) > 100


@pytest.mark.parametrize("path", SHIPPED, ids=lambda path: path.stem)
def test_scenario_completes_and_is_reproducible(path: Path) -> None:
    horizon = {"load_balancer_day": 3600.0, "agents_vote": 300.0}.get(path.stem, 20.0)
    recording = lab.run(path, until=horizon)
    assert recording.facts.status == "complete"
    assert recording.facts.until == horizon
    assert lab.reproduce(recording).identical


def test_first_run_has_only_backend_errors() -> None:
    recording = recorded("first_run", until=120.0)
    assert recording.frame(events.circuit_breaker.StateChange).is_empty()
    errors = recording.frame(events.retry.AttemptFailure)["error"].unique().to_list()
    assert errors == ["BackendError"]
    assert success(recording, 0, 120) > 0.999
    # M/M/4: 50 requests per second with a mean service time of 20 ms keep one slot busy on average.
    (db,) = summarise(recording).backends
    assert db.mean_busy == pytest.approx(1.0, abs=0.05)


def test_breaker_opens_during_the_outage_and_closes_after_recovery() -> None:
    changes = recorded("failing_database").frame(events.circuit_breaker.StateChange)
    opened = changes.filter(to="open")["time"]
    closed = changes.filter(to="closed")["time"]
    assert len(closed) == 1
    assert 300 < opened[0] < 320
    assert opened[-1] < 420 < closed[0] < 450
    assert changes["to"][-1] == "closed"


def test_open_breaker_rejects_requests_without_delay() -> None:
    recording = recorded("failing_database")
    rejected = finished(recording, 320, 420).filter(error="CircuitOpen")
    assert rejected["duration"].max() == 0
    assert rejected.height > 0.9 * finished(recording, 320, 420).height
    assert success(recording, 0, 300) > 0.999
    assert success(recording, 480, 900) > 0.999


def test_failing_database_alerts_fire_and_resolve() -> None:
    recording = recorded("failing_database")
    fired = dict(recording.frame(events.alert.Firing).select("rule", "time").iter_rows())
    resolved = dict(recording.frame(events.alert.Resolved).select("rule", "time").iter_rows())
    assert fired.keys() == resolved.keys() == {"breaker_open", "errors_high"}
    assert all(300 < time < 330 for time in fired.values())
    assert all(420 < time < 480 for time in resolved.values())
    assert recording.frame(events.alert.Escalated)["rule"].to_list() == ["errors_high"]


def test_failing_database_objectives_are_met() -> None:
    verdicts = summarise(recorded("failing_database")).objectives
    assert [verdict.metric for verdict in verdicts] == ["success", "p99"]
    assert all(verdict.met for verdict in verdicts)


def test_checkouts_time_out_only_while_the_database_is_slow() -> None:
    recording = recorded("pool_exhaustion")
    failed = recording.frame(events.connection.ConnectionFailed)
    timeouts = failed.filter(error="CheckoutTimeout")["time"].to_list()
    assert len(timeouts) > 1000
    assert min(timeouts) > 200
    assert max(timeouts) < 261
    assert success(recording, 0, 200) == 1
    assert success(recording, 270, 400) == 1


def test_supervisor_restarts_the_crashed_pool() -> None:
    recording = recorded("pool_exhaustion")
    restarted = recording.frame(events.service.Restarted)
    assert restarted.select("time", "service").rows() == [(402.0, "db_pool")]
    lost = recording.frame(events.connection.ConnectionFailed).filter(
        pl.col("error") != "CheckoutTimeout"
    )
    assert lost["time"].is_between(400, 402).all()
    assert success(recording, 403, 600) == 1


def test_pool_has_six_active_connections_on_average() -> None:
    (pool,) = summarise(recorded("pool_exhaustion", until=200.0)).pools
    assert pool.mean_active == pytest.approx(6.0, rel=0.05)


def test_resending_lets_nearly_all_votes_reach_a_majority() -> None:
    recording = recorded("agents_vote")
    sessions = recording.frame(events.coordination.Started).height
    decided = recording.frame(events.coordination.Completed)
    assert sessions == 180
    assert decided.height >= 0.98 * sessions
    assert recording.frame(events.coordination.Decision)["choice"].is_in(["yes", "no"]).all()
    silent = recorded("agents_vote", "agents.sessions.protocol.resend_interval=null")
    failed = silent.frame(events.coordination.Failed)
    assert failed.height > 0.1 * sessions


def test_message_loss_increases_the_duration_of_votes() -> None:
    usual, lossy = (
        recorded("agents_vote", f"agents.network.loss={loss}").frame(events.coordination.Completed)
        for loss in (0.05, 0.3)
    )
    assert lossy["duration"].to_numpy().mean() > 1.2 * usual["duration"].to_numpy().mean()


def test_retry_storm_persists_after_its_trigger() -> None:
    storm = recorded("retry_storm", until=120.0)
    assert success(storm, 0, 60) == 1
    assert success(storm, 100, 120) < 0.1
    abandoned = storm.frame(events.backend.Abandoned).filter(pl.col("time") > 100)
    assert abandoned["stage"].unique().to_list() == ["serving"]


@pytest.mark.parametrize(
    ("override", "recovers"),
    [
        ("services.client_retry.max_attempts=1", True),
        ("services.client_retry.max_attempts=2", True),
        ("services.client_retry.budget={kind: window}", True),
        ("services.client_retry.budget={kind: throttle}", True),
        ("services.client_retry.budget={kind: quota}", True),
        ("services.db.queue_limit=15", True),
        ("services.client_retry.attempt_timeout=3", False),
        ("services.client_retry.backoff={kind: exponential, base: 0.5}", False),
    ],
)
@pytest.mark.grid
def test_retry_storm_ends_only_with_effective_overrides(override: str, recovers: bool) -> None:  # noqa: FBT001
    recording = recorded("retry_storm", override, until=120.0)
    assert (success(recording, 90, 120) > 0.999) == recovers
    assert recovers or success(recording, 90, 120) < 0.1


def test_arrivals_per_interval_match_the_traffic_file() -> None:
    counted = pl.read_csv(FOLDER / "traffic" / "load_balancer_day.csv")["value"].to_list()
    started = recorded("load_balancer_day").frame(events.request.Started)
    bins = started.group_by((pl.col("time") // 300).cast(pl.Int64).alias("bin")).len()
    arrived = dict(bins.iter_rows())
    assert len(counted) == 288
    assert [arrived.get(number, 0) for number in range(288)] == counted


def test_load_balancer_day_has_an_outage_at_noon() -> None:
    recording = recorded("load_balancer_day")
    assert success(recording, 0, 43200) > 0.999
    assert success(recording, 43300, 45000) == 0
    assert success(recording, 45100, 86400) > 0.999


def test_a_shorter_reset_timeout_lets_the_library_recover_sooner() -> None:
    usual, shorter = (
        lab.impact(recorded("library_outage", *change, until=180.0)).frame["recovered"].item()
        for change in ([], ["services.guard.reset_timeout=2"])
    )
    assert 150 <= shorter < 153
    assert usual > 160
