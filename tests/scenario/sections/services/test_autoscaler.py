"""Autoscalers of consumers in a scenario file."""

from __future__ import annotations

from pathlib import Path

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.model import Scenario

FILE = Path(__file__).parents[4] / "scenarios" / "scale_from_zero.yaml"
PODS = "services.pods={kind: replica_set, backend: {kind: backend, service_time: 1}}"


def with_replica_set(keys: str = "") -> Scenario:
    scaler = f"services.hpa={{kind: autoscaler, replicas: pods, target: 1, {keys}}}"
    return load_scenario(FILE, overrides=[PODS, scaler])


def test_dump_for_a_replica_set_has_no_keys_for_consumers() -> None:
    assert with_replica_set().model_dump()["services"]["hpa"] == {
        "kind": "autoscaler", "replicas": "pods", "target": 1, "metric": "utilisation",
        "minimum": 1, "maximum": 10, "sync_period": 15, "samples": 15, "tolerance": 0.1,
        "scale_up": None, "scale_down": None,
    }  # fmt: skip


def test_dump_for_a_consumer_loads_again() -> None:
    scenario = load_scenario(FILE)
    assert scenario.services["scaler"].metric == "backlog"
    again = Scenario.model_validate_json(scenario.model_dump_json())
    assert again.services["scaler"].model_dump() == scenario.services["scaler"].model_dump()


@pytest.mark.parametrize(
    "keys", ["start_time: 0", "polling_interval: 5", "cooldown: 0", "minimum: 0", "metric: backlog"]
)
def test_keys_for_consumers_are_refused_for_a_replica_set(keys: str) -> None:
    with pytest.raises(
        InvalidFile, match=f"only to a consumer.* Remove {keys.split(':', maxsplit=1)[0]}"
    ):
        with_replica_set(keys)


@pytest.mark.parametrize("metric", ["utilisation", "queue_length"])
def test_metrics_of_replica_sets_are_refused_for_a_consumer(metric: str) -> None:
    with pytest.raises(InvalidFile, match=f"{metric} does not apply to the consumer 'workers'"):
        load_scenario(FILE, overrides=[f"services.scaler.metric={metric}"])


@pytest.mark.parametrize(("least", "is_met"), [(0.46, True), (0.48, False)])
def test_objective_limits_the_utilisation_of_the_workers_that_existed(
    least: float, *, is_met: bool
) -> None:
    result = lab.gate(FILE, at_least={"jobs.utilisation": least}, seeds=2, workers=1)
    assert bool(result) is is_met


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_sweep_measures_the_utilisation_of_the_workers_that_existed(keep: str) -> None:
    results = lab.sweep(FILE, seeds=1, keep=keep, workers=1)
    worker_seconds = 1 * 15 + 4 * 15 + 8 * 15 + 10 * 65
    observed = results.summary("jobs.utilisation")["estimate"][0]
    assert observed == pytest.approx(400 / worker_seconds)


def test_grace_period_is_dumped_only_if_it_is_set() -> None:
    assert "grace_period" not in load_scenario(FILE).services["workers"].model_dump()
    scenario = load_scenario(FILE, overrides=["services.workers.grace_period=30s"])
    assert scenario.services["workers"].model_dump()["grace_period"] == 30
