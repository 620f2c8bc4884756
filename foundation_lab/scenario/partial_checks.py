"""Checks the references of a scenario file that has invalid values, so that one list has all.

The model checks references only if all values are valid. Here, names are looked up in the plain
data, and the valid parts are checked against each other without the invalid ones.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from pydantic import ValidationError

from foundation_lab.faults.targets import directions
from foundation_lab.recording.objectives.names import is_of_resources
from foundation_lab.scenario.checks.references import Problem
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.services import KINDS
from foundation_lab.scenario.yaml.data_paths import entries_of, texts_at, value_at
from foundation_lab.scenario.yaml.diagnostics import Data, DataPath, unknown
from foundation_lab.telemetry.context import DEFAULT_NODE

REFERENCES = {
    "workloads.*.call.*": "service",
    "workloads.*.steps.*.call.*": "service",
    "workloads.*.pages.*.call.*": "service",
    "nodes.*.*": "service",
    "services.*.budget": "budget",
    "faults.*.service": "service or agent",
    "faults.*.services.*": "service or agent",
    "faults.*.to": "service",
    "faults.*.node": "node",
    "faults.*.workload": "workload",
    "alerts.*.notifiers.*": "notifier",
    "alerts.*.escalate_to": "notifier",
    "routes.*.notifiers.*": "notifier",
}
"""The kind of name at each path; the sections of services declare their further references."""


def further_problems(data: Data, error: ValidationError) -> list[Problem]:
    """Return the wrong references that the validation of a scenario did not get to."""
    invalid = {each["loc"][:2] for each in error.errors()}
    if () in invalid:  # the references were checked
        return []
    return [*_unknown_names(data), *_of_valid_parts(data, invalid)]


def _unknown_names(data: Any) -> Iterator[Problem]:
    # A section that is malformed, or missing beside a misspelt key, defines unknown names.
    absent: Data = {} if data.keys() <= Scenario.model_fields.keys() else None
    known = {
        kind: list(section)
        for kind in ("service", "workload", "budget", "node", "notifier")
        if isinstance(section := data.get(f"{kind}s", absent), dict)
    }
    known.get("node", []).insert(0, DEFAULT_NODE)
    if not known.get("notifier"):  # the run may provide them
        known.pop("notifier", None)
    members = [name for _, name in texts_at(data, ("agents", "members", "*"))]
    if "service" in known and (members or not data.get("agents")):
        known["service or agent"] = [*known["service"], *members]
    for pattern, kind in _patterns(data):
        for path, name in texts_at(data, pattern):
            # An endpoint is checked later, when its service is valid.
            is_endpoint = name.startswith(tuple(f"{each}." for each in known.get("service", ())))
            if (
                kind in known
                and not is_endpoint
                and name not in known[kind]
                and not directions(name)
            ):
                word = kind if members else kind.removesuffix(" or agent")
                yield path, unknown(word, name, known[kind])


def _patterns(data: Data) -> Iterator[tuple[DataPath, str]]:
    for pattern, kind in REFERENCES.items():
        yield tuple(pattern.split(".")), kind
    for path, metric in texts_at(data, ("objectives", "*", "metric")):
        client = (*path[:-1], "client")
        if is_of_resources(metric):
            yield client, "service"
        elif not any(_may_be_other_stream(data, name) for _, name in texts_at(data, client)):
            yield client, "workload"
    for path, tag in texts_at(data, ("services", "*", "kind")):
        kind = "service or agent" if tag == "supervisor" else "service"
        for key in KINDS[tag].references if tag in KINDS else ():
            place = (*path[:-1], key)
            is_list = isinstance(value_at(data, place), list)
            for inner in [("*",), ("*", "service")] if is_list else [()]:
                yield (*place, *inner), kind


def _may_be_other_stream(data: Any, name: str) -> bool:
    """Return whether a name may be that of a queue, a protocol or journeys."""
    return name in entries_of(data.get("services")) or "agents" in data or name.endswith(")")


def _of_valid_parts(data: Any, invalid: set[DataPath]) -> Iterator[Problem]:
    """Yield the contradictions between valid parts, such as a call that ends at a breaker."""
    rest: dict[str, Any] = {"name": "rest", "description": "rest", "seed": 0, "horizon": 1}
    for key in ("services", "workloads", "nodes", "faults"):
        entries = {} if (key,) in invalid else entries_of(data.get(key))
        rest[key] = {step: each for step, each in entries.items() if (key, step) not in invalid}
    numbers, rest["faults"] = list(rest["faults"]), list(rest["faults"].values())
    try:
        Scenario.model_validate_json(json.dumps(rest), strict=True)
    except ValidationError as error:
        for path, message in error.errors()[0].get("ctx", {}).get("problems", ()):
            if not message.startswith(("Unknown ", "No service on ")):  # it may be left out
                step = numbers[path[1]] if path[0] == "faults" else path[1]
                yield (path[0], step, *path[2:]), message
