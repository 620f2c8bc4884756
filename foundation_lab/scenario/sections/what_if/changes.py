"""Writes out the section `what_if` as faults, time limits and other recorded requests.

The result is a scenario without that section, so checks, runs and recordings need not know it. A
setting that could not change the run is refused. The result remembers the sections as they were, so
that a later what-if can replace an earlier one.
"""

from __future__ import annotations

import json
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

import msgspec
from pydantic import ValidationError

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.recorded import requests_in
from foundation_lab.scenario.sections.services import kinds_with
from foundation_lab.scenario.sections.services.server import endpoint_calls, with_endpoints
from foundation_lab.scenario.sections.services.steps import CallSite
from foundation_lab.scenario.sections.what_if.recorded_calls import (
    is_part_of,
    with_hit_ratio,
    with_max_calls,
)
from foundation_lab.scenario.sections.what_if.section import Before
from foundation_lab.scenario.yaml.diagnostics import Place, Problem, unknown

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.scenario.model import Scenario
    from foundation_lab.scenario.sections.what_if.recorded_calls import Endpoints
    from foundation_lab.scenario.yaml.diagnostics import DataPath


def with_what_ifs(
    scenario: Scenario, place_of: Callable[[DataPath], Place] | None = None
) -> Scenario:
    """Return a scenario, whose tables have been read, with its section `what_if` written out.

    Raises:
        InvalidFile: A setting names no service, or cannot act; `place_of` gives its position.
    """
    what_if = scenario.what_if
    if what_if is None:
        return scenario
    changes: list[tuple[DataPath, Callable[..., None], tuple[Any, ...]]] = []
    if what_if.load != 1:
        changes.append((("load",), _Draft.multiply_load, (what_if.load,)))
    for key, change in _BY_SERVICE.items():
        changes += [((key, each[0]), change, each) for each in getattr(what_if, key).items()]

    asked = _data_of(scenario)
    scenario = scenario.model_copy(update={"what_if": None})
    for keys, change, arguments in changes:
        draft = _Draft(scenario)
        try:
            change(draft, *arguments)
            scenario = scenario.model_validate_json(json.dumps(draft.data))
        except ValueError as error:
            path = ("what_if", *keys)
            place = Place(scenario.name) if place_of is None else place_of(path)
            raise InvalidFile(Problem.at(place, _reason(error), path=path)) from None
    written_out = _data_of(scenario)
    return remembering(
        {key: old for key, old in asked.items() if old != written_out[key]}, scenario
    )


def before_what_ifs(scenario: Scenario) -> dict[str, Any] | None:
    """Return the sections that `with_what_ifs` has changed, as they were; ``None`` without any."""
    return scenario._before_what_if.sections


def is_what_if(fault: object, scenario: Scenario) -> bool:
    """Return whether one of a scenario's faults stands for a what-if, such as twice the load."""
    written = (before_what_ifs(scenario) or {}).get("faults", scenario.faults)
    return any(each is fault for each in scenario.faults[len(written) :])


def remembering(sections: dict[str, Any] | None, scenario: Scenario) -> Scenario:
    """Give a new copy of a scenario the `before_what_ifs` of the original, and return it."""
    scenario._before_what_if = Before(sections)
    return scenario


def as_asked(scenario: Scenario) -> Scenario:
    """Return the scenario from which `with_what_ifs` made this one, or else this one."""
    sections = before_what_ifs(scenario)
    if sections is None:
        return scenario
    with suppress(ValidationError, InvalidFile):
        asked = scenario.model_validate_json(json.dumps(_data_of(scenario) | sections))
        if _data_of(with_what_ifs(asked)) == _data_of(scenario):  # it may have been edited since
            return asked
    return scenario


def _data_of(scenario: Scenario) -> dict[str, Any]:
    return scenario.model_dump(mode="json", by_alias=True)


def _reason(error: ValueError) -> str:
    if not isinstance(error, ValidationError):
        return str(error)
    problems = error.errors()[0].get("ctx", {}).get("problems")
    return str(problems[0][1] if problems else error.errors()[0]["msg"])


class _Draft:
    """The data of a scenario, in which one change is made. Each raises `ValueError` if it fails."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self.data = _data_of(scenario)

    def multiply_load(self, factor: float) -> None:
        if not self._scenario.workloads:
            raise ValueError("The scenario has no workloads. Add one.")
        for name in self._scenario.workloads:
            self._add_fault("load_step", factor, workload=name)

    def slow_down(self, name: str, factor: float) -> None:
        if name not in self._scenario.services:
            raise ValueError(unknown("service", name, self._scenario.services))
        if factor != 1:
            self._add_fault("slow_down", factor, service=name)

    def limit_time(self, name: str, seconds: float | None) -> None:
        self._require_target(name)
        sites = [each for each in self._call_sites() if is_part_of(name, each.names[-1])]
        if not sites:
            message = (
                f"No workload, endpoint or consumer calls {name!r}. Specify a service or endpoint "
                "at the end of a call."
            )
            raise ValueError(message)
        if seconds is None:
            return
        services = self.data["services"]
        limit = f"{name.replace('.', '_')}_time_limit"
        while limit in services:
            limit += "_"
        services[limit] = {"kind": "timeout", "seconds": seconds}

        for site in sites:
            names = list(site.names)
            if (place := self._find_limit(names)) is None:
                names.insert(-1, limit)
            else:
                services[limit] = services[names[place]] | {"seconds": seconds}
                names[place] = limit
            *above, key = site.path
            parent: Any = self.data
            for step in above:
                parent = parent[step]
            is_bare_name = key != "call"
            parent[key] = {"call": names} if is_bare_name else names

    def set_hit_ratio(self, name: str, ratio: float) -> None:
        if getattr(self._scenario.services.get(name), "kind", None) == "cache":
            message = (
                f"Cannot set the hit ratio of {name!r}, because it depends on the request keys. "
                "Change its ttl instead."
            )
            raise ValueError(message)
        self._edit_requests(name, "chance", lambda each: with_hit_ratio(each, name, ratio))

    def limit_calls(self, name: str, most: int) -> None:
        self._edit_requests(name, "repeat", lambda each: with_max_calls(each, name, most))

    def _add_fault(self, kind: str, factor: float, **target: str) -> None:
        self.data["faults"].append({"kind": kind, **target, "factor": factor, "start": 0})

    def _require_target(self, name: str) -> None:
        targets = with_endpoints(self._scenario.services)
        if name not in targets:
            raise ValueError(unknown("service or endpoint", name, targets))

    def _call_sites(self) -> Iterator[CallSite]:
        for name, workload in self._scenario.workloads.items():
            for path, call in workload.calls():
                yield CallSite(("workloads", name, *path), call)
        for name, service in self._scenario.services.items():
            if service.tag() == "consumer":
                yield CallSite(("services", name, "call"), service.call)
            for _, site in endpoint_calls(service):
                yield site._replace(path=("services", name, *site.path))

    def _find_limit(self, names: list[str]) -> int | None:
        """Return the place of the time limit that each attempt of a call has, if there is one."""
        for place in reversed(range(len(names) - 1)):
            kind = self.data["services"][names[place]]["kind"]
            if kind == "timeout":
                return place
            if kind in kinds_with("repeats"):
                break
        return None

    def _edit_requests(self, name: str, key: str, edit: Callable[[Endpoints], Endpoints]) -> None:
        """Edit the recorded requests; `key` is what does the same in steps that are written out."""
        self._require_target(name)
        sections = {}
        for service, keys in self.data["services"].items():
            server = keys["backend"] if keys["kind"] == "replica_set" else keys
            for endpoint, steps in server.get("endpoints", {}).items():
                for step in steps if isinstance(steps, list) else [steps]:
                    if isinstance(step, dict) and step["recorded"] is not None:
                        sections[f"{service}.{endpoint}"] = step["recorded"]
        if not sections:
            raise ValueError(
                "This change requires a learned model with recorded requests. Run 'learn' with "
                f"--form exact, or edit `{key}` in the callers' steps."
            )
        endpoints = {target: requests_in(each["requests"]) for target, each in sections.items()}
        for target, requests in edit(endpoints).items():
            sections[target]["requests"] = msgspec.json.encode(requests).decode()


_BY_SERVICE: Final[dict[str, Callable[..., None]]] = {
    "slower": _Draft.slow_down,
    "time_limit": _Draft.limit_time,
    "hit_ratio": _Draft.set_hit_ratio,
    "max_calls": _Draft.limit_calls,
}
