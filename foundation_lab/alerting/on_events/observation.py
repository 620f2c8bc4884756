"""Events as alert rules see them: the same from a running simulation and from a recording.

A filter selects events by their fields. It maps field names to conditions, all of which must be
met:

```python
{"outcome": "error"}                         # equal
{"outcome": ["error", "timeout"]}            # one of
{"outcome": {"not": "ok"}}                   # not equal; with a list: none of
{"duration": {">": 0.5, "<=": 2}}            # numeric comparison: > >= < <=
{"error": None}                              # the field is missing or null
```

A field that holds a list passes if one of its elements does. ``True`` does not equal 1. A missing
value passes every "not" (except of ``None``) and no numeric comparison. Besides an event's own
fields, filters may use `STAMP_FIELDS`, which the bus adds to each event.

As in a metric, values also match if they give the same label, such as 502 and ``"502"``.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from contextlib import suppress
from enum import Enum
from typing import TYPE_CHECKING, Any, NamedTuple
from uuid import UUID

from foundation_lab.errors import UnknownName
from foundation_lab.recording.storage.columns import canonical_json
from foundation_lab.recording.storage.numbers import number_in, plain_duration
from foundation_lab.telemetry.event import NAMESPACE, catalogue, field_values, fields_of, subject_of
from foundation_lab.telemetry.metrics.metric import decoded, label_value, recorded_forms
from foundation_lab.telemetry.pattern import dotted, matcher, name_matcher
from foundation_lab.telemetry.record import AdHoc
from foundation_lab.units.instants import equal
from foundation_lab.units.quantities import as_number

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.alerting.on_events.rules import Rule
    from foundation_lab.telemetry.pattern import EventName
    from foundation_lab.telemetry.record import Record


STAMP_FIELDS = ("event", "node", "process", "correlation_id", "service")
"""Fields that every event has. `service` is the service that emitted the event, if known; an
event's own field of that name takes precedence."""

COMPARISONS: dict[str, Callable[[float, float], bool]] = {
    ">": lambda value, limit: value > limit and not equal(value, limit),
    ">=": lambda value, limit: value >= limit or equal(value, limit),
    "<": lambda value, limit: value < limit and not equal(value, limit),
    "<=": lambda value, limit: value <= limit or equal(value, limit),
}

Test = Callable[[Any], bool]


def predicate(where: Mapping[str, Any]) -> Callable[[Mapping[str, Any]], bool]:
    """Return a function that checks whether the fields of an event pass a filter.

    Raises:
        ValueError: The filter is invalid.
    """
    tests = tuple(tests_of(where).items())

    def passes(fields: Mapping[str, Any]) -> bool:
        return all(test(fields.get(field)) for field, test in tests)

    return passes


def tests_of(where: Mapping[str, Any]) -> dict[str, Test]:
    """Return a filter's test for each field, by the field's name.

    Raises:
        ValueError: The filter is invalid.
    """
    if not isinstance(where, Mapping) or not all(isinstance(field, str) for field in where):
        message = f"A filter must be a mapping such as {{'outcome': 'error'}}, got {where!r}."
        raise ValueError(message)
    return {field: _test(field, condition) for field, condition in where.items()}


def plain(where: Mapping[str, Any]) -> dict[str, Any]:
    """Return a deep copy of a filter, made of dictionaries, lists and plain values."""
    return {field: _copy(condition) for field, condition in where.items()}


def _copy(condition: Any) -> Any:
    if isinstance(condition, Mapping):
        return plain(condition)
    if isinstance(condition, list | tuple | range):
        return [_plain_value(form) for value in condition for form in recorded_forms(value)]
    forms = recorded_forms(condition)
    return forms if len(forms) > 1 else _plain_value(condition)


def _plain_value(value: Any) -> Any:
    if isinstance(value, str | int | float):
        return value
    if isinstance(value, Enum | UUID):
        return str(value)
    number = as_number(value)
    return value if number is None else number


def _test(field: str, condition: Any) -> Test:
    if not isinstance(condition, Mapping):
        return _one_of(field, condition)
    if not condition:
        message = f"The filter on {field!r} is empty. Use a value, a list or {{'not': value}}."
        raise ValueError(message)
    tests = [_operator(field, operator, operand) for operator, operand in condition.items()]
    return tests[0] if len(tests) == 1 else lambda value: all(test(value) for test in tests)


def _operator(field: str, operator: object, operand: Any) -> Test:
    if operator == "not":
        unwanted = _one_of(field, operand)
        return lambda value: not unwanted(value)
    compare = COMPARISONS.get(operator) if isinstance(operator, str) else None
    if compare is None:
        raise ValueError(
            f"Unknown operator {operator!r} in the filter on {field!r}. Use 'not', '>', '>=', '<' "
            "or '<='."
        )
    if not is_number(operand):
        raise ValueError(f"The filter on {field!r} must compare against a number, got {operand!r}.")
    return lambda value: (number := measured(value)) is not None and compare(number, operand)


def measured(value: Any) -> float | None:
    """Return the number in a field, which may be a recorded `Decimal` or `timedelta`."""
    if isinstance(value, str):
        return number_in(value) if value.startswith('"') else None
    return value if is_number(value) else None


def is_number(value: object) -> bool:
    """Return whether a value is a number; booleans are not."""
    number = value if isinstance(value, int | float) else as_number(value)
    return number is not None and not isinstance(number, bool)


def _one_of(field: str, condition: Any) -> Test:
    condition = _copy(condition)
    wanted = condition if isinstance(condition, list) else [condition]
    for value in wanted:
        if not (value is None or isinstance(value, str | int | float)):
            raise ValueError(
                f"Invalid value {value!r} in the filter on {field!r}. Use a string, a number, a "
                "boolean, null, or a list of these."
            )
    labels = set(map(label_value, wanted)) - {None}

    def holds(value: Any) -> bool:
        if isinstance(value, list | tuple):
            return any(holds(element) for element in value)
        if isinstance(value, str) and value.startswith('"'):  # an object, recorded as JSON
            with suppress(ValueError):
                if labels & {label_value(decoded(value)), label_value(number_in(value))}:
                    return True
        return label_value(value) in labels or any(_same(value, each) for each in wanted)

    return holds


def _same(value: Any, wanted: Any) -> bool:
    return bool(value == wanted) and isinstance(value, bool) == isinstance(wanted, bool)


# -- Observations ----------------------------------------------------------------------------------


class Observation(NamedTuple):
    """An event as alert rules see it.

    Attributes:
        sequence: The event's sequence number.
        time: Virtual seconds.
        name: The full event name.
        fields: The event's own fields and `STAMP_FIELDS`. As in a recording, mappings are JSON text
            and NaN is ``None``.
    """

    sequence: int
    time: float
    name: str
    fields: Mapping[str, Any]


def observe(record: Record) -> Observation:
    """Return the observation of a record from the bus."""
    event = record.event
    if isinstance(event, AdHoc):
        subject = None
        numbers = {k: v if v is None else known(float(v)) for k, v in event.measurements.items()}
        own = {**numbers, **{key: _simple(value) for key, value in event.metadata.items()}}
    else:
        subject = subject_of(type(event))
        own = {key: _storable(value) for key, value in field_values(event).items()}
    service = None if subject is None else getattr(event, subject)
    stamps = (record.name, record.node, record.process, record.correlation_id, service)
    fields = {**dict(zip(STAMP_FIELDS, stamps, strict=True)), **own}
    return Observation(record.sequence, record.time, record.name, fields)


def known(value: Any) -> Any:
    """Return the value, or ``None`` for NaN, which a recording stores as null."""
    return None if isinstance(value, float) and math.isnan(value) else value


def key_of(fields: Mapping[str, Any], by: Sequence[str]) -> str:
    r"""Return the label of the group that an event belongs to; empty without `by`.

    Values are joined by commas; a comma within a value is escaped as ``\,``. A missing value is an
    empty text.

    >>> key_of({"service_id": "db", "attempt": 2.0}, ["service_id", "attempt"])
    'db,2'
    """
    if len(by) == 1:
        return _text(fields.get(by[0]))
    texts = (_text(fields.get(field)) for field in by)
    return ",".join(text.replace("\\", "\\\\").replace(",", "\\,") for text in texts)


def _storable(value: Any) -> Any:
    return canonical_json(value) if isinstance(value, dict) else known(value)


def _simple(value: Any) -> Any:
    value = plain_duration(value)
    if value is None or isinstance(value, bool | int | float | str):
        return known(value)
    return canonical_json(value)


def _text(value: Any) -> str:
    if value is None:
        return ""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    return "+".join(value) if isinstance(value, list | tuple) else str(value)


# -- Events that match a rule ----------------------------------------------------------------------


ALERT_EVENTS = f"{NAMESPACE}.alert."
"""The prefix of the names of events that alerts emit."""


def hearing(rule: Rule) -> Callable[[str], bool]:
    """Return a function that checks whether a rule uses events of a given name."""
    reached = [reaches(pattern) for pattern in rule.patterns]
    return lambda name: any(reach(name) for reach in reached)


def reaches(pattern: EventName) -> Callable[[str], bool]:
    """Return a function that checks whether a rule's pattern matches an event name.

    Events of alerts match only patterns that name them explicitly.
    """
    matches = name_matcher(pattern)
    if _asks_for_alerts(pattern):
        return matches
    return lambda name: matches(name) and not name.startswith(ALERT_EVENTS)


def is_about_alerts(rule: Rule) -> bool:
    """Return whether a rule's patterns name events of alerts."""
    return any(map(_asks_for_alerts, rule.patterns))


def check_fields(event: EventName, names: Iterable[str], *, numeric: bool = False) -> None:
    """Check that the events of a pattern have the given fields.

    Patterns that may match events without a class, emitted by user code, are not checked.

    Raises:
        UnknownName: No matching event has the field; the message lists the nearest names.
        ValueError: `numeric` is set and the field is not numeric.
    """
    text = dotted(event)
    matches = matcher(event)
    found = [cls for cls in catalogue.classes() if matches(cls.event_name)]
    closed = all(cls.event_name.startswith(f"{NAMESPACE}.") for cls in found)
    if not found or text.startswith("*") or not (closed or text in catalogue):
        return
    declared = {each.name: each for cls in found for each in fields_of(cls)}
    for name in names:
        if name not in declared and (numeric or name not in STAMP_FIELDS):
            raise UnknownName.among(f"field of {text}", name, [*declared, *STAMP_FIELDS])
        if numeric and declared[name].type not in (int, float):
            raise ValueError(
                f"Field {name!r} of {text} must be numeric, but its type is "
                f"{declared[name].type_name}."
            )


def _asks_for_alerts(pattern: EventName) -> bool:
    words = dotted(pattern).removeprefix(f"{NAMESPACE}.").split(".")
    return words[0] == "alert"
