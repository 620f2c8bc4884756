"""Annotations that build the validator of a section only when a file contains that section.

Pydantic builds one validator for a model and all that it can contain. For a scenario, that takes
longer than a short run. Errors, dumps and the JSON Schema are the same as without the annotations.
"""

from __future__ import annotations

from functools import cached_property, partial, reduce
from operator import or_
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Annotated, Any, get_args
from weakref import WeakKeyDictionary

from pydantic import BaseModel, TypeAdapter
from pydantic_core import core_schema, to_json

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from pydantic import GetCoreSchemaHandler, GetJsonSchemaHandler, ValidationInfo
    from pydantic.json_schema import JsonSchemaValue


def by_kind(sections: Iterable[type[BaseModel]]) -> Any:
    """Return the union of sections, discriminated by their key `kind`."""
    return Annotated[reduce(or_, sections), _ByKind()]


def on_first_use(name: str) -> Any:
    """Return a stand-in for a type in this package, such as ``sections.sweep:SweepSpec``."""
    return Annotated[Any, _OnFirstUse(partial(resolve_name, f"foundation_lab.scenario.{name}"))]


class Deferred:
    """The annotation of one section: ``Annotated[AgentsSpec, Deferred()]``."""

    def __get_pydantic_core_schema__(
        self, source: type[BaseModel], handler: GetCoreSchemaHandler
    ) -> core_schema.CoreSchema:
        """Return a schema that passes the value on to the section's own validator."""
        return core_schema.with_info_plain_validator_function(
            partial(_validated, source), metadata={"section": source}, serialization=_BY_VALUE
        )

    def __get_pydantic_json_schema__(
        self, schema: core_schema.CoreSchema, handler: GetJsonSchemaHandler
    ) -> JsonSchemaValue:
        """Return a reference to the section, and define it if this is the first one."""
        section = schema["metadata"]["section"]
        section.model_rebuild()
        own = section.__pydantic_core_schema__
        inner = own["schema"] if own["type"] == "definitions" else own
        reference = core_schema.definition_reference_schema(inner.get("ref") or inner["schema_ref"])
        defined = _DEFINED.setdefault(handler.generate_json_schema, set())  # type: ignore[attr-defined]
        if section not in defined:  # a section may contain itself
            defined.add(section)
            handler(core_schema.definitions_schema(own, []))
        return handler(reference)


class _OnFirstUse:
    def __init__(self, section_type: Callable[[], Any]) -> None:
        self._section_type = section_type

    def __get_pydantic_core_schema__(
        self, source: Any, handler: GetCoreSchemaHandler
    ) -> core_schema.CoreSchema:
        return core_schema.with_info_plain_validator_function(
            self._validated, serialization=_BY_VALUE
        )

    def __get_pydantic_json_schema__(
        self, schema: core_schema.CoreSchema, handler: GetJsonSchemaHandler
    ) -> JsonSchemaValue:
        return handler.generate_json_schema.generate_inner(self._adapter.core_schema)  # type: ignore[attr-defined, no-any-return]

    @cached_property
    def _adapter(self) -> TypeAdapter[Any]:
        real = self._section_type()
        return TypeAdapter(Annotated[real, _DEFERRED] if isinstance(real, type) else real)

    def _validated(self, value: Any, info: ValidationInfo) -> Any:
        if info.mode == "json":
            return self._adapter.validate_json(to_json(value))
        return self._adapter.validate_python(value)


class _ByKind:
    def __get_pydantic_core_schema__(
        self, source: Any, handler: GetCoreSchemaHandler
    ) -> core_schema.CoreSchema:
        choices = {
            kind: handler.generate_schema(Annotated[section, _DEFERRED])
            for section in get_args(source)
            for kind in get_args(section.model_fields["kind"].annotation)
        }
        return core_schema.tagged_union_schema(
            choices, "kind", from_attributes=True, serialization=_BY_VALUE
        )


_DEFERRED = Deferred()
_BY_VALUE = core_schema.simple_ser_schema("any")
_DEFINED: WeakKeyDictionary[object, set[type]] = WeakKeyDictionary()
"""The sections that each generator of a JSON Schema has begun to define."""


def _validated(section: type[BaseModel], value: Any, info: ValidationInfo) -> BaseModel:
    if info.mode == "json" and not isinstance(value, BaseModel):
        return section.model_validate_json(to_json(value))
    return section.model_validate(value)
