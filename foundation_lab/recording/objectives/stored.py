"""The objectives in the facts of a run, and how they reach its reruns."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from msgspec.structs import replace

from foundation_lab.recording.objectives.declaring import Objective

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.recording.manifest.schema import Facts


def objectives_in(facts: Facts) -> list[Objective]:
    """Return the objectives of a run's scenario, and then those that were added in Python."""
    of_scenario = (facts.scenario or {}).get("objectives", ())
    return [*map(Objective.of_scenario, of_scenario), *facts.objectives]


def scenario_for_today(stored: str) -> str:
    """Return the JSON of a stored scenario without `dated_by`, which versions up to 0.10.0 had."""
    if "dated_by" not in stored:
        return stored
    scenario = msgspec.json.decode(stored)
    for objective in scenario.get("objectives") or ():
        objective.pop("dated_by", None)
    return msgspec.json.encode(scenario).decode()


def applied_to(facts: Facts) -> tuple[Objective, ...]:
    """Return the objectives that a rerun must inherit, because its model does not declare them."""
    return tuple(objective for objective in facts.objectives if objective.is_applied)


def with_applied(facts: Facts, objectives: Iterable[Objective]) -> Facts:
    """Return facts with further objectives. Running a notebook cell twice adds each only once."""

    def terms(objective: Objective) -> Objective:
        return replace(objective, has_units=False, is_applied=False)

    objectives = (each.in_seconds(facts.time_unit) for each in objectives)
    known = set(map(terms, objectives_in(facts)))
    added = [replace(each, is_applied=True) for each in objectives if terms(each) not in known]
    return replace(facts, objectives=(*facts.objectives, *added)) if added else facts


def as_declared(facts: Facts) -> Facts:
    """Return the facts of a model function's result, which will have its objectives every time."""
    objectives = tuple(replace(each, is_applied=False) for each in facts.objectives)
    return replace(facts, objectives=objectives)
