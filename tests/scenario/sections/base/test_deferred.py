from __future__ import annotations

import subprocess
import sys
from typing import Annotated, Literal

import pytest
from pydantic import Field, ValidationError, create_model

from foundation_lab.scenario.sections.base.deferred import by_kind
from foundation_lab.scenario.sections.base.section import Section


class Point(Section):
    kind: Literal["point"]
    at: tuple[float, float]


class Circle(Section):
    kind: Literal["circle"]
    radius: float = Field(1.0, gt=0)


EAGER, DEFERRED = (
    create_model("Drawing", __base__=Section, shapes=(list[shape], ...))
    for shape in (Annotated[Point | Circle, Field(discriminator="kind")], by_kind((Point, Circle)))
)


def test_values_dumps_and_schema_are_those_of_a_plain_union() -> None:
    text = '{"shapes": [{"kind": "point", "at": [1, 2]}, {"kind": "circle"}]}'
    eager, deferred = EAGER.model_validate_json(text), DEFERRED.model_validate_json(text)
    assert deferred.shapes == eager.shapes
    assert deferred.model_dump(exclude_unset=True) == eager.model_dump(exclude_unset=True)
    assert deferred.model_dump_json() == eager.model_dump_json()
    assert DEFERRED.model_validate(deferred.model_dump()) == DEFERRED(shapes=eager.shapes)
    assert DEFERRED.model_json_schema() == EAGER.model_json_schema()


def test_errors_are_those_of_a_plain_union() -> None:
    text = '{"shapes": [{"kind": "point"}, {"kind": "circle", "radius": 0}, {"kind": "x"}, {}, 3]}'
    found = []
    for model in (EAGER, DEFERRED):
        with pytest.raises(ValidationError) as caught:
            model.model_validate_json(text)
        found.append(caught.value.errors())
    assert found[0] == found[1]


def test_a_scenario_builds_no_validators_for_kinds_that_it_does_not_name() -> None:
    program = """
import sys
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.sections.services import KINDS
build(load_scenario("first_run"))
print(*(kind for kind, section in KINDS.items() if section.__pydantic_complete__))
print("foundation_lab.agents" in sys.modules)
"""
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert done.stdout == "backend circuit_breaker retry connection_manager\nFalse\n"
