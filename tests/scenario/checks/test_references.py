"""References between the sections of a scenario."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
from pydantic import ValidationError

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.yaml.document import read_yaml
from tests.scenario.shop import SHOP, line_of, shop, wrong

if TYPE_CHECKING:
    from pathlib import Path

CASES = [
    pytest.param(
        "[gate, breaker, again, pool, db]",
        "[gate, braker, again, pool, db]",
        "workloads.web.call[1]",
        "Unknown service 'braker'. Did you mean 'breaker'?",
        id="an unknown service in a call",
    ),
    pytest.param(
        "[gate, breaker, again, pool, db]",
        "[gate, breaker, again, pool]",
        "workloads.web.call[3]",
        "end at 'pool', which is a connection_manager",
        id="a call without a backend",
    ),
    pytest.param(
        "[gate, breaker, again, pool, db]",
        "[keeper, db]",
        "workloads.web.call[0]",
        "through 'keeper', which is a supervisor",
        id="a call through a supervisor",
    ),
    pytest.param(
        "attempt_timeout: 1",
        "budget: sdk",
        "services.again.budget",
        "Unknown budget 'sdk'. Available: none",
        id="an unknown budget",
    ),
    pytest.param(
        "{kind: outage, service: db,",
        "{kind: outage, service: dbb,",
        "faults[0].service",
        "Unknown service or agent 'dbb'. Did you mean 'db'?",
        id="a fault of nothing",
    ),
    pytest.param(
        "{kind: slow_down, service: db,",
        "{kind: slow_down, service: pool,",
        "faults[1].service",
        "slow_down cannot be applied to 'pool', which is a connection_manager. Use latency",
        id="a fault of the wrong kind of service",
    ),
    pytest.param(
        "children: [pool]",
        "children: [pol]",
        "services.keeper.children[0]",
        "Unknown service or agent 'pol'. Did you mean 'pool'?",
        id="an unknown child",
    ),
    pytest.param(
        "children: [pool]",
        "children: [pool, pool]",
        "services.keeper.children[1]",
        "'pool' is already supervised by 'keeper'",
        id="a child twice",
    ),
    pytest.param(
        "children: [pool]",
        "children: [ada, pool, {service: ada}]",
        "services.keeper.children[2].service",
        "'ada' is already supervised by 'keeper'",
        id="an agent as a child twice",
    ),
    pytest.param(
        "children: [pool]",
        "children: [pool, keeper]",
        "services.keeper.children[1]",
        "'keeper' refers back to 'keeper'",
        id="a supervisor of itself",
    ),
    pytest.param(
        "{client: web,",
        "{client: wev,",
        "objectives[0].client",
        "Unknown workload 'wev'. Did you mean 'web'?",
        id="an objective of nobody",
    ),
    pytest.param(
        "[ada, bela, chen]",
        "[ada, bela, ada]",
        "agents.members[2]",
        "Member 'ada' is listed twice",
        id="an agent twice",
    ),
    pytest.param(
        "[ada, bela, chen]",
        "[ada, coordinator]",
        "agents.members[1]",
        "'coordinator' is already used",
        id="an agent at the coordinator's address",
    ),
    pytest.param(
        "question: now?,",
        "question: now?, quorum: 1,",
        "agents.sessions.protocol.quorum",
        "quorum must be between 2 and 3 for 3 members, got 1.",
        id="a quorum that two choices could reach",
    ),
]


@pytest.mark.parametrize(("old", "new", "path", "message"), CASES)
def test_invalid_reference_is_reported_with_its_path_and_line(
    tmp_path: Path, old: str, new: str, path: str, message: str
) -> None:
    (found,) = wrong(tmp_path, (old, new))
    assert found.path == path
    assert message in found.message
    assert found.line == line_of(tmp_path / "shop.yaml", new)
    assert found.column > 0


@pytest.mark.parametrize(("old", "new", "path", "message"), CASES)
def test_scenario_created_in_python_is_rejected_with_the_same_message(
    old: str, new: str, path: str, message: str
) -> None:
    data: Any = read_yaml(SHOP.replace(old, new)).data
    with pytest.raises(ValidationError) as caught:
        Scenario.model_validate(data | {"workloads": data["workloads"]})
    (error,) = caught.value.errors()
    assert error["type"] == "references"
    assert error["msg"].startswith(f"{path}: ")
    assert message in error["msg"]


def test_invalid_reference_in_an_override_is_reported_with_the_override(tmp_path: Path) -> None:
    path = shop(tmp_path)
    with pytest.raises(InvalidFile, match=r"Unknown service or agent 'bd'") as caught:
        load_scenario(path, overrides=["faults[0].service=bd"])
    assert str(caught.value).startswith("--set faults[0].service=bd: faults[0].service: ")


def test_cycle_of_supervisors_is_rejected(tmp_path: Path) -> None:
    circle = "  above: {kind: supervisor, children: [keeper]}\n\nworkloads:\n"
    (found,) = wrong(
        tmp_path, ("children: [pool]", "children: [pool, above]"), ("\nworkloads:\n", circle)
    )
    assert found.path == "services.above.children[0]"
    assert "'keeper' refers back to 'above'" in found.message


def test_unknown_shared_budget_is_rejected_with_a_suggestion(
    tmp_path: Path,
) -> None:
    budgets = "budgets: {together: {kind: quota}, other: {kind: window}}\nworkloads:\n"
    hedge = "  late: {kind: hedge, delay: 1, budget: togther}\n  keeper:\n"
    (found,) = wrong(tmp_path, ("workloads:\n", budgets), ("  keeper:\n", hedge))
    assert found.path == "services.late.budget"
    assert found.message == "Unknown budget 'togther'. Did you mean 'together'?"
    assert found.line == line_of(tmp_path / "shop.yaml", "togther")


def test_error_lists_all_names_if_none_is_similar(tmp_path: Path) -> None:
    (found,) = wrong(tmp_path, ("{client: web,", "{client: xyz,"))
    assert found.message == "Unknown workload 'xyz'. Available: web, majority_vote"


PARTS = [
    ("{kind: fallback, ask: pool}", "ask", "A fallback must call a backend, but 'pool' is a"),
    ("{kind: load_balancer, hosts: [db, gate]}", "hosts[1]", "serve requests, but 'gate'"),
    ("{kind: autoscaler, replicas: db, target: 1}", "replicas", "a replica_set, but 'db'"),
    ("{kind: load_balancer, hosts: [x]}", "hosts[0]", "'x' refers back to 'x'"),
]


@pytest.mark.parametrize(("spec", "place", "message"), PARTS)
def test_reference_to_the_wrong_kind_of_service_is_rejected(
    tmp_path: Path, spec: str, place: str, message: str
) -> None:
    (found,) = wrong(tmp_path, ("  keeper:\n", f"  x: {spec}\n  keeper:\n"))
    assert found.path == f"services.x.{place}"
    assert message in found.message


CONTRADICTIONS = [
    ("{kind: load_balancer, hosts: [db, db]}", "The host 'db' is listed twice"),
    (
        "{kind: load_balancer, hosts: [db], weights: {db: 2}}",
        "round_robin does not support weights",
    ),
    (
        "{kind: load_balancer, hosts: [db], algorithm: weighted, weights: {bd: 2}}",
        "'bd' has a weight but is not listed in 'hosts'. Available: db",
    ),
    (
        "{kind: load_balancer, hosts: [db], slow_start: 1}",
        "round_robin does not support slow_start",
    ),
    (
        "{kind: load_balancer, hosts: [db], outliers: {max_ejection_time: 1}}",
        "at least base_ejection_time (30), got 1",
    ),
    (
        "{kind: autoscaler, replicas: x, target: 1, minimum: 3, maximum: 2}",
        "maximum (2) is less than minimum (3)",
    ),
]


@pytest.mark.parametrize(("spec", "message"), CONTRADICTIONS)
def test_contradictory_values_are_rejected(tmp_path: Path, spec: str, message: str) -> None:
    (found,) = wrong(tmp_path, ("  keeper:\n", f"  x: {spec}\n  keeper:\n"))
    assert message in found.message
