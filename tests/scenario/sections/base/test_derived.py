"""Sections of a scenario file that are derived from constructors."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

import pytest
from pydantic import ValidationError

from foundation_lab.scenario.sections.base.derived import value_section

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.units.quantities import Positive, Whole


def ramp(
    first: Positive, *, steps: Whole = 3, cap: Positive = math.inf, probe: Callable[[], int] = int
) -> tuple[float, int, float, Callable[[], int]]:
    """Return the arguments.

    Args:
        first: The first step
            in seconds.
        steps: How many steps; ``1`` is a jump.
    """
    if steps > first:
        message = f"steps={steps} is above first={first:g}; give fewer"
        raise ValueError(message)
    return first, steps, cap, probe


RAMP = value_section("ramp", ramp)


def test_schema_has_the_names_defaults_and_limits_of_the_arguments() -> None:
    schema = RAMP.model_json_schema()
    assert list(schema["properties"]) == ["kind", "first", "steps", "cap"]
    assert schema["required"] == ["kind", "first"]
    assert schema["properties"]["first"]["exclusiveMinimum"] == 0
    assert schema["properties"]["first"]["description"] == "The first step in seconds."
    assert schema["properties"]["steps"]["description"] == "How many steps; `1` is a jump."
    assert schema["properties"]["cap"]["default"] is None


def test_missing_keys_use_the_defaults_of_the_constructor() -> None:
    assert RAMP(kind="ramp", first=5.0).build() == (5.0, 3, math.inf, int)
    assert RAMP(kind="ramp", first=5.0, steps=2, cap=9.0).build() == (5.0, 2, 9.0, int)


def test_validation_error_contains_the_message_of_the_constructor() -> None:
    with pytest.raises(ValidationError, match="steps=4 is above first=2; give fewer"):
        RAMP(kind="ramp", first=2.0, steps=4)


def test_unresolvable_annotation_raises_name_error() -> None:
    def odd(size: Sise) -> None:  # noqa: F821
        """Do nothing."""

    with pytest.raises(NameError, match="Sise"):
        value_section("odd", odd)
