"""Tables of the keys of scenario files, derived from their models."""

from __future__ import annotations

import json
from collections import Counter
from typing import TYPE_CHECKING, Any, get_args, get_origin

from pydantic_core import PydanticUndefined

from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.agents import PROTOCOLS
from foundation_lab.scenario.sections.base.distributions import Duration
from foundation_lab.scenario.sections.base.section import LENGTH_OF_TIME
from foundation_lab.scenario.sections.faults import LastingSection
from foundation_lab.scenario.sections.objectives import ObjectiveSpec
from foundation_lab.scenario.sections.recorded_traffic.section import DATE
from foundation_lab.scenario.sections.services import KINDS
from foundation_lab.scenario.sections.services.backend import AnyDiscipline, StepSpec, WarmUpSpec
from foundation_lab.scenario.sections.services.health import WatchSpec
from foundation_lab.scenario.sections.services.limits import AnyConcurrencyLimit, AnyRateLimit
from foundation_lab.scenario.sections.services.load_balancer import (
    AnyAlgorithm,
    OutlierSpec,
    ScalingPolicySpec,
    ScalingRulesSpec,
)
from foundation_lab.scenario.sections.services.policies import (
    AnyBackoff,
    AnyJitter,
    AnyWindow,
    BudgetSpec,
)
from foundation_lab.scenario.sections.services.service import CallPosition
from foundation_lab.scenario.sections.services.steps import Alternative, EndpointStep, RecordedSpec
from foundation_lab.scenario.sections.services.supervisor import ChildSpec
from foundation_lab.scenario.sections.workloads import OpenSpec, WorkloadSpec
from foundation_lab.scenario.yaml.names import NAME

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.scenario.sections.base.section import Section


def members(union: Any) -> list[type[Section]]:
    """Return the models of a union, in order."""
    if isinstance(union, type) and hasattr(union, "model_fields"):
        return [union]
    inner = [member for each in get_args(union) if each is not None for member in members(each)]
    return [] if get_origin(union) is list else inner


PARTS: dict[str, list[type[Section]]] = {
    "scenario": [Scenario],
    "workload": members(WorkloadSpec),
    "arrival": members(OpenSpec.model_fields["arrivals"].annotation),
    "schedule": members(LastingSection.model_fields["when"].annotation),
    "duration": members(Duration),
    "backoff": members(AnyBackoff),
    "discipline": members(AnyDiscipline),
    "warm up": [WarmUpSpec],
    "step": [StepSpec],
    "endpoint step": [EndpointStep],
    "recorded request": [RecordedSpec],
    "alternative": [Alternative],
    "window": members(AnyWindow),
    "jitter": members(AnyJitter),
    "budget": members(BudgetSpec),
    "rate limit": members(AnyRateLimit),
    "concurrency limit": members(AnyConcurrencyLimit),
    "algorithm": members(AnyAlgorithm),
    "outliers": [OutlierSpec],
    "scaling rules": [ScalingRulesSpec],
    "scaling policy": [ScalingPolicySpec],
    "child": [ChildSpec],
    "watch": [WatchSpec],
    "objective": [ObjectiveSpec],
    "protocol": list(PROTOCOLS.values()),
}
"""Parts of a scenario file that have a table, with their models."""

NAMED = {frozenset(each.__name__ for each in models): name for name, models in PARTS.items()}
"""Names of the parts by the set of their models' class names."""

TAGS = {
    model.__name__: f"`{get_args(model.model_fields['kind'].annotation)[0]}`"
    for model in [*KINDS.values(), *(each for models in PARTS.values() for each in models)]
    if "kind" in model.model_fields
}
"""The `kind` in scenario files, in Markdown, by the class name of its model."""

Row = tuple[str, str, str, str]
REQUIRED = "**required**"

VALUES = {
    (ObjectiveSpec, "at_least"): "number ≥ 0",
    (ObjectiveSpec, "at_most"): "number ≥ 0",
    (Scenario, "start"): "date and time",
    (Scenario, "alerts"): "list of (mapping or file name)",
}
"""The values of the keys for which the JSON Schema alone would give a wrong description."""

POSITIONS = {
    CallPosition.END: "These services handle requests, so they come last in a `call` list:",
    CallPosition.WRAPPER: "These services wrap the ones that follow them in a `call` list:",
    CallPosition.OUTSIDE: "These services are not used in a `call` list:",
}

INDEX = """# Scenario file reference

These pages list every key that you can use in a scenario file, with its type and default. For an
introduction to the format, see [Scenario files](../../scenarios.md).

The tables use the following conventions:

- A default of "—" means `null`, which is the same as omitting the key.
- A value in *seconds* can also be written with a unit, such as `200ms` or `1h30m`.
- A *duration* is either a number of seconds or a [distribution](duration.md).
- A *mapping* is a nested section with its own keys. In a *mapping to* numbers, for example, you
  choose the keys and each value is a number: `{db: 4, cache: 2}`.
- A *simulated failure* is a `ServiceError`, a `ConnectionError` or a `TimeoutError`. Any other
  exception is treated as a bug in the model.
"""


def pages() -> dict[str, str]:
    """Return the Markdown of each page of keys, and of their index, by its path."""
    parts = [f"- [{name}]({_file(name)})" for name in PARTS]
    index = [INDEX, "## Services"]
    for position, introduction in POSITIONS.items():
        index += [f"\n{introduction}\n", "| Kind | Description |\n|---|---|"]
        index += [
            f"| [`{kind}`]({_file(kind)}) | {first_line(section)} |"
            for kind, section in sorted(KINDS.items())
            if section.call_position is position
        ]
    index += ["\n## Other sections\n", *parts, ""]
    tables = {f"keys/{_file(name)}": page(name) for name in [*KINDS, *PARTS]}
    return {"keys/README.md": "\n".join(index), **tables}


def page(name: str) -> str:
    """Return the page of a kind of service or of a part, with a table for each of its kinds."""
    models = PARTS[name] if name in PARTS else [KINDS[name]]
    keys = {model: list(rows(model)) for model in models}
    shared = _shared_rows(keys)
    sections = [f"# Keys: {name}\n\n[All keys](README.md)\n"]
    for model in models:
        if len(models) > 1:
            sections.append(f"## kind: {TAGS[model.__name__]}\n")
        sections.append(f"{first_line(model)}\n")
        if own := [row for row in keys[model] if row not in shared]:
            sections.append(_table(own))
        if common := [row[0] for row in keys[model] if row in shared]:
            sections.append(f"[Shared keys](#shared-keys): {', '.join(common)}.\n")
    if shared:
        sections += ["## Shared keys\n", _table(shared)]
    return "\n".join(sections)


def _shared_rows(keys: dict[type[Section], list[Row]]) -> list[Row]:
    """Return the rows of optional keys that several kinds have; of each key the most frequent."""
    counts = Counter(row for rows_of_kind in keys.values() for row in rows_of_kind)
    shared: dict[str, Row] = {}
    for row, count in counts.most_common():
        if count > 1 and REQUIRED not in row:
            shared.setdefault(row[0], row)
    return [shared[key] for key in sorted(shared)]


def _table(table_rows: list[Row]) -> str:
    head = "| Key | Type | Default | Description |\n|---|---|---|---|\n"
    return head + "".join(f"| {' | '.join(row)} |\n" for row in table_rows)


def rows(model: type[Section]) -> Iterator[Row]:
    """Yield the cells of one table row per key of a model: key, value, default and meaning."""
    schema = model.model_json_schema()
    schema = schema["$defs"][model.__name__] if "$ref" in schema else schema
    keys = [key for key in model.model_fields if key != "kind"]
    for key in keys:
        field = model.model_fields[key]
        about = schema["properties"][written := field.alias or key]
        without = REQUIRED if field.is_required() else default(field)
        meaning = " ".join(about["description"].split())
        yield f"`{written}`", VALUES.get((model, key)) or value(about), without, meaning


def first_line(model: type[Section]) -> str:
    """Return the first line of a model's docstring."""
    return (model.__doc__ or "").partition("\n")[0]


def default(field: Any) -> str:
    """Return the default of a key in the syntax of scenario files."""
    given = field.get_default(call_default_factory=True)
    if given is None or given is PydanticUndefined:
        return "—"
    if hasattr(given, "model_dump"):
        inner = given.model_dump(exclude_unset=True)
        return f"`{{{', '.join(f'{key}: {it}' for key, it in inner.items())}}}`"
    return (
        f"`{given:.10g}`" if isinstance(given, float) else f"`{json.dumps(given).strip(chr(34))}`"
    )


def value(about: dict[str, Any]) -> str:  # noqa: PLR0911  (one for each type)
    """Return a description of the values that a key accepts, from its JSON Schema.

    Null is omitted if it is the default, because leaving the key out has the same effect.
    """
    alternatives = about.get("anyOf")
    if alternatives:
        parts = {_part(each) for each in alternatives}
        if "endpoint step" in parts:
            return f"[endpoint steps]({_file('endpoint step')})"
        words = [
            value(each)
            for each in alternatives
            if not (each.get("type") == "null" and about.get("default", "") is None)
            and not (each.get("pattern") == LENGTH_OF_TIME and "duration" in parts)
            and not ("enum" in each and parts & {"discipline", "algorithm"})
        ]
        return " or ".join(dict.fromkeys(words))
    part = _part(about)
    if part:
        return f"[{part}]({_file(part)})" if part in PARTS else part
    if "enum" in about:
        is_error = "ServiceError" in about["enum"]
        return "[error](../../scenarios.md#values)" if is_error else _words(about["enum"])
    if about["type"] == "array":
        row = [value(each) for each in about.get("prefixItems", ())]
        return f"[{', '.join(row)}]" if row else f"list of {_entry(about['items'])}"
    if about["type"] == "object":
        entries = [*about.get("patternProperties", {}).values(), about.get("additionalProperties")]
        return f"mapping to {_entry(entries[0])}"
    return _scalar(about)


def _entry(about: dict[str, Any]) -> str:
    """Return the value of an entry of a list or mapping, with any alternatives in parentheses."""
    words = value(about)
    return f"({words})" if "anyOf" in about and " or " in words else words


def _file(name: str) -> str:
    return f"{name.replace(' ', '_')}.md"


def _part(about: dict[str, Any]) -> str:
    """Return the name of the part that a schema refers to, or the kinds of its models."""
    refs = [each.get("$ref", "") for each in about.get("oneOf", [about] * ("$ref" in about))]
    names = frozenset(ref.rpartition("/")[2] for ref in refs)
    if not names:
        return ""
    if names in NAMED:
        return NAMED[names]
    if names <= TAGS.keys() and len(names) < len(KINDS):
        return "mapping of the kind " + " or ".join(TAGS[ref.rpartition("/")[2]] for ref in refs)
    return "mapping"


def _words(words: list[str]) -> str:
    return ", ".join(f"`{word}`" for word in words)


def _scalar(about: dict[str, Any]) -> str:
    kinds = {"number": "number", "integer": "whole number", "boolean": "true or false"}
    kinds |= {"string": "text", "null": "null"}
    by_pattern = {LENGTH_OF_TIME: "seconds", NAME: "name", DATE: "date and time"}
    least, above = about.get("minimum"), about.get("exclusiveMinimum")
    most, below = about.get("maximum"), about.get("exclusiveMaximum")
    limits = [
        f"≥ {least:g}" if least is not None and abs(least) < 10**9 else "",
        f"> {above:g}" if above is not None else "",
        f"≤ {most:,.10g}" if most is not None and most < 10**9 else "",
        f"< {below:g}" if below is not None else "",
    ]
    takes_units = isinstance(about["type"], list)
    kind = kinds["number" if takes_units else about["type"]]
    kind = by_pattern.get(about.get("pattern", ""), kind)
    return " ".join([kind, " and ".join(limit for limit in limits if limit)]).strip()
