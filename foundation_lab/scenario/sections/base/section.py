"""Base class of the sections of a scenario file, and the types of their values.

Unknown keys and numbers out of range are rejected. All durations are in virtual seconds.
"""

from __future__ import annotations

import ast
import inspect
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import timedelta
from functools import cache
from itertools import pairwise
from textwrap import dedent
from typing import Annotated, Any, TypeVar

from pydantic import (
    BaseModel,
    ConfigDict,
    Field,
    GetCoreSchemaHandler,
    GetJsonSchemaHandler,
    SerializerFunctionWrapHandler,
    model_serializer,
)
from pydantic.json_schema import JsonSchemaValue
from pydantic_core import CoreSchema, PydanticCustomError
from pydantic_core.core_schema import no_info_before_validator_function

from foundation_lab.scenario.yaml.names import NAME, TARGET
from foundation_lab.units.quantities import (
    MOST_OBJECTS,
    MOST_REPLICAS,
    PERCENTAGE,
    RATE,
    as_seconds,
    from_percentage,
    per_second,
)

COORDINATOR = "coordinator"
"""The network address of the coordinator, which no agent may have."""

Name = Annotated[str, Field(pattern=NAME, max_length=80)]
Target = Annotated[str, Field(pattern=TARGET, max_length=170)]
Positive = Annotated[float, Field(gt=0, allow_inf_nan=False)]
NotNegative = Annotated[float, Field(ge=0, allow_inf_nan=False)]
Finite = Annotated[float, Field(allow_inf_nan=False)]
Whole = Annotated[int, Field(ge=1, le=10**9)]
WholeOrZero = Annotated[int, Field(ge=0, le=10**9)]
Many = Annotated[int, Field(ge=1, le=MOST_OBJECTS)]
ManyOrZero = Annotated[int, Field(ge=0, le=MOST_OBJECTS)]
ReplicaCount = Annotated[int, Field(ge=1, le=MOST_REPLICAS)]
ReplicaCountOrZero = Annotated[int, Field(ge=0, le=MOST_REPLICAS)]
AboveOne = Annotated[float, Field(gt=1, allow_inf_nan=False)]
FromOne = Annotated[float, Field(ge=1, allow_inf_nan=False)]
T = TypeVar("T")
NonEmpty = Annotated[list[T], Field(min_length=1)]


@dataclass(frozen=True)
class _WithUnit:
    """Lets a number be written as text with a unit, such as ``200ms``.

    Attributes:
        read: Returns the number for such a text, and any other value unchanged.
        pattern: What the JSON Schema requires of the text.
    """

    read: Callable[[Any], Any]
    pattern: str

    def __get_pydantic_core_schema__(
        self, source: Any, handler: GetCoreSchemaHandler
    ) -> CoreSchema:
        return no_info_before_validator_function(self.read, handler(source))

    def __get_pydantic_json_schema__(
        self, schema: CoreSchema, handler: GetJsonSchemaHandler
    ) -> JsonSchemaValue:
        return {**handler(schema), "type": ["number", "string"], "pattern": self.pattern}


WITH_UNIT = r"^[-+]?[0-9.].*[a-z]$"
TIME_OF_DAY = r"^([01][0-9]|2[0-3])(:[0-5][0-9]){1,2}$"
LENGTH_OF_TIME = "^[-+]?[0-9.].*[a-z:]"
_LIMIT = f"{LENGTH_OF_TIME}|{PERCENTAGE}"


def _seconds(value: Any) -> Any:
    if not isinstance(value, str | timedelta):
        return value
    seconds = as_seconds(value)
    if seconds is None or (isinstance(value, str) and not re.match(WITH_UNIT, value)):
        raise PydanticCustomError("seconds_type", "Input should be a number of seconds")
    return seconds


_IN_SECONDS = _WithUnit(_seconds, LENGTH_OF_TIME)
Seconds = Annotated[NotNegative, _IN_SECONDS]
PositiveSeconds = Annotated[Positive, _IN_SECONDS]
SignedSeconds = Annotated[Finite, _IN_SECONDS]
_IN_PERCENT = _WithUnit(from_percentage, PERCENTAGE)
Share = Annotated[float, Field(ge=0, le=1), _IN_PERCENT]
PositiveShare = Annotated[float, Field(gt=0, le=1), _IN_PERCENT]
ShareBelowOne = Annotated[float, Field(ge=0, lt=1), _IN_PERCENT]
Between0And1 = Annotated[float, Field(gt=0, lt=1), _IN_PERCENT]
Ratio = Annotated[NotNegative, _IN_PERCENT]
PositiveRatio = Annotated[Positive, _IN_PERCENT]
_AS_RATE = _WithUnit(per_second, RATE)
PerSecond = Annotated[NotNegative, _AS_RATE]
PositivePerSecond = Annotated[Positive, _AS_RATE]
Limit = Annotated[NotNegative, _WithUnit(_seconds, _LIMIT)]
"""A length of time; its section converts shares and rates first, since it knows the metric."""


class Section(BaseModel):
    """Base class of the sections of a scenario: strict types, no unknown keys, immutable."""

    # Build validators on first use (`defer_build`), and parse docstrings only for the JSON Schema:
    # doing either for all sections would take longer than loading a file.
    model_config = ConfigDict(extra="forbid", strict=True, frozen=True, defer_build=True)

    @classmethod
    def __get_pydantic_json_schema__(
        cls, core_schema: CoreSchema, handler: GetJsonSchemaHandler, /
    ) -> JsonSchemaValue:
        """Return the JSON Schema, with the docstring of each attribute as its description."""
        schema = handler(core_schema)
        properties = handler.resolve_ref_schema(schema).get("properties", {})
        for name, field in cls.model_fields.items():
            described = properties.get(field.alias or name)
            bases = (base for base in cls.__mro__ if issubclass(base, Section))
            text = next(filter(None, (base.texts().get(name) for base in bases)), None)
            if described is not None and text is not None:
                described["description"] = text
        return schema

    @classmethod
    def texts(cls) -> dict[str, str]:
        """Return the descriptions of the keys that this class itself declares, by key."""
        return _texts_of(cls)


@cache
def _texts_of(cls: type) -> dict[str, str]:
    """Return the attribute docstrings of a class by name; none if its source is not available."""
    try:
        (definition,) = ast.parse(dedent(inspect.getsource(cls))).body
    except OSError:
        return {}
    return {
        attribute.target.id: " ".join(text.value.value.split())
        for attribute, text in pairwise(getattr(definition, "body", ()))
        if isinstance(attribute, ast.AnnAssign)
        and isinstance(attribute.target, ast.Name)
        and isinstance(text, ast.Expr)
        and isinstance(text.value, ast.Constant)
        and isinstance(text.value.value, str)
    }


def omitted_by_default(*keys: str) -> Any:
    """Return a serialiser for a section, which leaves out these keys unless they are changed.

    Saved runs and sweeps are identified by the dump of their scenario. A key that is added to a
    section must therefore not appear in the dumps of files that do not use it.
    """

    def dump(self: BaseModel, serialize: SerializerFunctionWrapHandler) -> Any:
        fields = type(self).model_fields
        unused = [key for key in keys if getattr(self, key) == fields[key].default]
        return {key: value for key, value in serialize(self).items() if key not in unused}

    return model_serializer(mode="wrap")(dump)


def filled_in(
    data: Any, presets: Mapping[str, Mapping[str, Any]], alternatives: Mapping[str, tuple[str, ...]]
) -> Any:
    """Return the keys of a service, with those that are missing filled in from its preset.

    Args:
        data: The keys in the file. Invalid data is returned unchanged, for pydantic to reject.
        presets: The presets by name.
        alternatives: For each key of a preset, the keys that override it if `data` has one of them.

    Examples:
        >>> presets = {"fast": {"size": 5, "window": "time"}}
        >>> filled_in({"preset": "fast", "size": 9}, presets, {"window": ("limit",)})
        {'size': 9, 'window': 'time', 'preset': 'fast'}
        >>> filled_in({"preset": "fast", "limit": 3}, presets, {"window": ("limit",)})
        {'size': 5, 'preset': 'fast', 'limit': 3}
    """
    named = data.get("preset") if isinstance(data, dict) else None
    if not isinstance(named, str) or named not in presets:
        return data
    wanted = {
        key: value
        for key, value in presets[named].items()
        if not any(alternative in data for alternative in alternatives.get(key, ()))
    }
    return {**wanted, **data}
