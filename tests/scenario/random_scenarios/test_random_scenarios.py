"""Every accepted scenario runs to its end, and every refusal names a remedy that works.

``RANDOM_SCENARIOS=1000:6000 pytest tests/scenario/random_scenarios`` tries these seeds. A failure
prints the scenario as JSON, which is a valid scenario file.
"""

from __future__ import annotations

import json
import os
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.build import build
from foundation_lab.scenario.checks.volume import refuse_excessive_load
from foundation_lab.scenario.checks.warnings import scenario_warnings
from foundation_lab.scenario.load import scenario_of
from foundation_lab.scenario.sections import fault_kinds, services, workloads
from foundation_lab.scenario.yaml.document import read_yaml
from tests.scenario.random_scenarios.generator import random_scenario
from tests.scenario.random_scenarios.remedies import follow_remedy, limit_multiplying_faults
from tests.sizes import scaled

if TYPE_CHECKING:
    from foundation_lab.scenario.model import Scenario

SEEDS = range(*map(int, os.environ.get("RANDOM_SCENARIOS", f"0:{scaled(100)}").split(":")))
MAX_REPORTS = 150
"""Progress reports, one per 4096 steps, after which one of these small runs counts as endless."""


def accepted(data: dict[str, Any]) -> Scenario:
    """Return the scenario after following the remedy of each refusal."""
    problem = None
    for _ in range(40):
        try:
            scenario = scenario_of(read_yaml(json.dumps(data)))
            refuse_excessive_load(scenario)
        except InvalidFile as error:
            problem = error.problems[0]
            follow_remedy(data, getattr(problem, "path", ""), str(problem))
        else:
            if not limit_multiplying_faults(data, scenario_warnings(scenario)):
                return scenario
    raise AssertionError(f"the remedy does not work: {problem}")


def check_run(scenario: Scenario) -> None:
    assert not any(" nan " in warning for warning in scenario_warnings(scenario))
    sim = build(scenario, keep="aggregates")
    reports = iter(range(MAX_REPORTS))

    def progress(now: float) -> None:
        assert next(reports, None) is not None, f"the run has only reached {now} s"

    for part in (0.25, 0.5, 1):
        sim.run(until=part * scenario.horizon, progress=progress)
        sim.check_invariants()
    assert sim.now == pytest.approx(scenario.horizon)
    if scenario.alerts:  # `build` leaves them out
        assert lab.reproduce(lab.run(scenario)).identical


@pytest.mark.parametrize("seed", SEEDS)
def test_random_scenario_runs_to_its_end_after_its_remedies(seed: int) -> None:
    data = random_scenario(seed)
    try:
        check_run(accepted(data))
    except Exception as error:
        error.add_note(json.dumps(data))
        raise


def test_generator_covers_every_kind_of_service_workload_and_fault() -> None:
    text = json.dumps([random_scenario(seed) for seed in range(300)])
    kinds = [*services.KINDS, *workloads.KINDS, *fault_kinds.KINDS]
    assert [kind for kind in kinds if f'"kind": "{kind}"' not in text] == []
