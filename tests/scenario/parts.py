"""Builds a scenario from the sections that a test gives."""

from __future__ import annotations

import json
from typing import Any

from foundation_lab.scenario.model import Scenario

BACKEND: dict[str, Any] = {"kind": "backend", "service_time": 0.1}

ARRIVALS: list[dict[str, Any]] = [
    {"kind": "poisson", "rate": 1},
    {"kind": "constant", "rate": 1},
    {"kind": "piecewise", "table": [[0, 0], [5, 2]]},
    {"kind": "piecewise", "table": [[0, 2], [5, 0]], "between": "linear"},
    {"kind": "timestamps", "seconds": [5, 1, 1]},
    {"kind": "timestamps", "seconds": []},
    {"kind": "counts", "counts": [1, 0, 2.5], "interval": 0.1},
    {"kind": "counts", "counts": [1, 2, 3], "interval": 0.1, "starts": [0.1, 0.2, 0.3]},
]


def scenario(**parts: Any) -> Scenario:
    services = {"db": BACKEND, **parts.pop("services", {})}
    workloads = {"web": {"arrivals": {"kind": "constant", "rate": 2}, "call": ["db"]}}
    data = {"name": "built", "description": "?", "seed": 3, "horizon": 10}
    data |= {"services": services, "workloads": workloads, **parts}
    return Scenario.model_validate_json(json.dumps(data))
