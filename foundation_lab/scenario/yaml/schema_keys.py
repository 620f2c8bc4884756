"""Looks up in a JSON Schema which keys and tags are valid at a path of a document."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.scenario.yaml.data_paths import value_at

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.scenario.yaml.diagnostics import Data, DataPath


def known_keys(schema: dict[str, Any], path: DataPath, data: Data) -> dict[str, Any]:
    """Return the valid keys of the mapping at a path, with their schemas."""
    return {
        name: inner
        for node in _schemas_at(schema, path, data)
        for name, inner in node.get("properties", {}).items()
    }


def known_tags(schema: dict[str, Any], path: DataPath, data: Data) -> tuple[str, ...]:
    """Return the valid tags of the union at a path."""
    unions = (node.get("discriminator", {}) for node in _schemas_at(schema, path, data))
    return tuple(tag for union in unions for tag in union.get("mapping", {}))


def keys_by_kind(schema: dict[str, Any], path: DataPath, data: Data) -> list[tuple[str, set[str]]]:
    """Return each tag of the union at a path, with the keys of its member."""
    unions = (node.get("discriminator", {}) for node in _schemas_at(schema, path, data))
    members = {tag: name for union in unions for tag, name in union.get("mapping", {}).items()}
    return [
        (tag, set(_definition(schema, name).get("properties", ())))
        for tag, name in members.items()
        if isinstance(name, str)
    ]


def _schemas_at(schema: dict[str, Any], path: DataPath, data: Data) -> list[dict[str, Any]]:
    """Return all schemas that may apply to the value at a path: unions and their members."""
    nodes = list(_members(schema, schema, data))
    for depth, step in enumerate(path, start=1):
        here = value_at(data, path[:depth])
        nodes = [
            member
            for node in nodes
            for inner in _inner(node, step)
            for member in _members(inner, schema, here)
        ]
    return nodes


def _members(node: dict[str, Any], schema: dict[str, Any], value: Data) -> Iterator[dict[str, Any]]:
    yield node
    tagged = _tagged(node.get("discriminator", {}), schema, value)
    if tagged is not None:
        members = [{"$ref": tagged}]
    else:
        members = [*node.get("anyOf", ()), *node.get("oneOf", ()), *node.get("allOf", ())]
    if "$ref" in node:
        members.append(_definition(schema, node["$ref"]))
    for member in members:
        yield from _members(member, schema, value)


def _tagged(union: dict[str, Any], schema: dict[str, Any], value: Data) -> str | None:
    """Return the reference to the union member with the tag of a value, or with the default tag."""
    if not union or not isinstance(value, dict):
        return None
    key, mapping = union["propertyName"], union["mapping"]
    if key in value:
        return mapping.get(value[key]) if isinstance(value[key], str) else None
    defaults = (
        name
        for name in mapping.values()
        if "default" in _definition(schema, name)["properties"][key]
    )
    shared = {
        name: len(_definition(schema, name)["properties"].keys() & value) for name in defaults
    }
    return max(shared, key=shared.__getitem__, default=None)


def _definition(schema: dict[str, Any], name: str) -> dict[str, Any]:
    found: dict[str, Any] = schema["$defs"][name.rpartition("/")[2]]
    return found


def _inner(node: dict[str, Any], step: str | int) -> Iterator[dict[str, Any]]:
    if isinstance(step, str):
        named = node.get("properties", {})
        older = {each["older_name"]: each for each in named.values() if "older_name" in each}
        others = [*node.get("patternProperties", {}).values(), node.get("additionalProperties")]
        inner = (older | named).get(step, others[0])
    else:
        entries = node.get("prefixItems", [])
        inner = entries[step] if step < len(entries) else node.get("items")
    if isinstance(inner, dict):
        yield inner
