"""A scenario of one backend and one workload, which tests change with overrides."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import scenario_of
from foundation_lab.scenario.yaml.document import read_yaml

if TYPE_CHECKING:
    from foundation_lab.scenario.model import Scenario

SMALL = """
name: small
description: What happens?
seed: 1
horizon: 10
services:
  db: {kind: backend, service_time: 0.02, concurrency: 4}
workloads:
  web: {arrivals: {kind: constant, rate: 50}, call: [db]}
"""


def small(*changes: str) -> Scenario:
    return scenario_of(read_yaml(SMALL), changes)


def problems(*changes: str) -> Any:
    with pytest.raises(InvalidFile) as caught:
        small(*changes)
    return caught.value.problems
