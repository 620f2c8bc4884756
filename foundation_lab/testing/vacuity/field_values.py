"""Finds out that no event can have the expected value in a field.

A declaration decides where there is one: the field's type, its closed set of values, or the names
of the components. Otherwise, only a likely typo is reported, and never a value that was recorded.
"""

from __future__ import annotations

import math
import re
from contextlib import suppress
from datetime import date, timedelta
from numbers import Real
from typing import TYPE_CHECKING, Any, Final, get_origin

from foundation_lab.errors import ServiceError, SessionFailed
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.telemetry.event import Field, catalogue, fields_of
from foundation_lab.telemetry.near_names import family_of
from foundation_lab.telemetry.spelling import choices, is_misspelt, is_misspelt_value
from foundation_lab.testing.formatting import describe_got, describe_wanted
from foundation_lab.testing.matching import agrees
from foundation_lab.testing.vacuity.predicates import (
    compared_texts,
    returns_nothing,
    uses_only_its_argument,
)
from foundation_lab.testing.vacuity.subject import (
    INTRODUCTIONS,
    families_of_components,
    subclasses,
)

if TYPE_CHECKING:
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.subject import CheckedRun

_OF_THE_BUS: Final = {
    name: Field(name, name, kind, optional=True, unit=None)
    for kind, names in (
        (int, ("sequence", "cause")),
        (float, ("time",)),
        (str, ("event", "node", "process", "correlation_id")),
    )
    for name in names
}

_SAMPLES: Final[dict[Any, Any]] = {str: "", int: 0, float: 0.0, bool: False, tuple: (), dict: {}}
"""A value of each type that a field can have."""

_PLAIN: Final = (str, bytes, Real, list, tuple, set, frozenset, range, dict, timedelta, date)
"""The types of expected values that are not matchers."""

_OF_SERVICES: Final = frozenset({"service_id", "service", "pool_id", "child", "monitor", "client"})
"""The fields of this package's events that name a component."""

_OF_AGENTS: Final = ("agent_id", "from", "to", "session_id")
"""The fields of the events of coordination that name an agent or a session."""

_ROUNDING: Final = 1e-12
"""Floats that differ by less than this share are the same number, computed in another order."""


def why_no_match(wanted: Wanted, subject: CheckedRun) -> str | None:
    """Return why no event can have the expected fields, or ``None`` if one can."""
    for predicate in filter(returns_nothing, [wanted.where, *wanted.conditions.values()]):
        return (
            f"{describe_wanted(predicate)} returns nothing, so no event can match. Add a 'return' "
            "statement."
        )
    expected = wanted.conditions.items()
    compared = [pair for name, value in expected for pair in compared_texts(value, name)]
    for name, value in (*compared, *compared_texts(wanted.where), *expected):
        if reason := _Expected(wanted, name, value, subject).why_impossible():
            return reason
    return None


class _Expected:
    """The expected value of one field."""

    def __init__(self, wanted: Wanted, name: str, value: Any, subject: CheckedRun) -> None:
        self._wanted, self._name, self._value, self._subject = wanted, name, value, subject
        is_own = subject.has_emitted_its_own(wanted)
        self._declared = [] if is_own else list(filter(wanted.matches_name, catalogue))
        self._fields = {
            event: field
            for event in self._declared
            for field in (*fields_of(catalogue[event]), *_OF_THE_BUS.values())
            if field.name == name
        }

    def why_impossible(self) -> str | None:
        """Return why the field cannot have the value, or ``None`` if it can."""
        reasons = [self._against(event, field) for event, field in self._fields.items()]
        is_closed = bool(reasons) and all(field.values for field in self._fields.values())
        if is_closed and not all(reasons):
            return None
        # A declared whole number can be neither misspelt nor rounded, so there is nothing to read.
        is_whole = type(self._value) is int and all(f.type is int for f in self._fields.values())
        emitted = list(filter(self._wanted.matches_name, self._subject.event_names))
        if is_whole and reasons and not all(reasons) and self._fields.keys() >= set(emitted):
            return None
        seen = self._subject.values(emitted, self._name)
        if _is_plain(self._value) and any(agrees(self._value, each) for each in seen):
            return None
        if reasons and all(reasons):
            return reasons[0]
        if not seen and not reasons:
            return self._misspelt_field(emitted)
        subject = self._subject
        names = [*(part.name for part in subject.parts), *subject.addresses, *subject.resources]
        return None if isinstance(self._value, str) and self._value in names else self._unlike(seen)

    # -- Against declarations --------------------------------------------------------------------

    def _against(self, event: str, field: Field) -> str | None:
        sample = _SAMPLES.get(get_origin(field.type) or field.type)
        if self._value is None:
            return None if field.optional else f"{self._name} is never None"
        is_fraction = field.type is int and isinstance(self._value, float) and self._value % 1 > 0
        if is_fraction or (sample is not None and not _has_the_type(self._value, sample)):
            return self._wrong_type(field.type_name)
        if field.values:
            return self._outside(field)
        if isinstance(self._value, float) and math.isnan(self._value):
            return "NaN never compares equal to any value"
        return self._unknown(event)

    def _unknown(self, event: str) -> str | None:
        """Return a reason if the value names an exception or a component that does not exist."""
        is_of_a_protocol = catalogue[event].__module__.startswith("foundation_lab.agents.")
        family = "agent" if is_of_a_protocol else family_of(event)
        if not isinstance(self._value, str) or family is None:
            return None
        if self._name in {"error", "final_error"} and family != "telemetry":
            return self._unknown_error(family)
        if event in INTRODUCTIONS:
            return None
        subject = self._subject
        listed = {
            ("service", "kind"): ("service kind", [part.kind for part in subject.parts]),
            ("resource", "resource"): ("resource", subject.resources),
            ("server", "endpoint"): ("endpoint", subject.endpoints),
        }
        if (family, self._name) in listed:
            return self._none_of(*listed[family, self._name])
        return self._unknown_name(family)

    def _none_of(self, what: str, known: list[str]) -> str | None:
        if not known or self._value in known:
            return None
        hint = choices(self._value, list(dict.fromkeys(known)))
        return f"this run has no {what} {self._value!r}; {hint}"

    def _wrong_type(self, type_name: str) -> str:
        value = self._value
        reason = f"{self._name} is of type {type_name}, so {describe_wanted(value)} can never match"
        if isinstance(value, list | tuple | set | frozenset | range):
            return f"{reason}. To match any of several values, use lambda value: value in {value!r}"
        name = value.__name__ if isinstance(value, type) else getattr(value, "name", None)
        is_named = isinstance(name, str) and type_name.startswith("str")
        return f"{reason}. Pass the name instead: {name!r}" if is_named else reason

    def _outside(self, field: Field) -> str | None:
        """Return a reason if the value fits none of the field's declared values."""
        values = list(field.values)
        if field.values == OUTCOMES:  # the user's errors may define further ones
            values = list(dict.fromkeys(values + [cls.outcome for cls in subclasses(ServiceError)]))
        is_function = callable(self._value) and not isinstance(self._value, type)
        if is_function and not uses_only_its_argument(self._value):
            return None
        with suppress(Exception):  # a matcher of the user may fail for values that it never meets
            if not any(agrees(self._value, each) for each in values + [None] * field.optional):
                given = describe_wanted(self._value)
                return f"{self._name} is never {given}; {choices(self._value, values)}"
        return None

    def _unknown_error(self, family: str) -> str | None:
        if self._subject.is_imported:
            return None
        if any(cls.__name__ == self._value for cls in subclasses(BaseException)):
            return None
        if family == "coordination":
            reasons = [cls.reason for cls in subclasses(SessionFailed)] + ["cancelled"]
            return self._none_of("session error", reasons)
        hint = choices(self._value, [cls.__name__ for cls in subclasses(ServiceError)])
        return (
            f"{self._name} must be an exception class name, but no class is named "
            f"{self._value!r}; {hint}"
        )

    def _unknown_name(self, family: str) -> str | None:
        """Return a reason if the value names no service or agent that emits a family's events."""
        subject, value = self._subject, self._value
        if family == "agent":
            is_name = self._name in {"agent_id", "peer", "buyer", "contractor", "writer"}
        elif family == "coordination":
            is_name = self._name in _OF_AGENTS
        else:  # a fault may strike a link between agents, which is no component
            is_name = self._name in _OF_SERVICES and not (family == "fault" and subject.addresses)
        if not is_name or value in subject.addresses or not subject.keeps_events:
            return None
        namesakes = [part for part in subject.parts if part.name == value]
        is_emitter = self._name in {"service_id", "pool_id", "client"}
        is_emitter = is_emitter and family in families_of_components()
        if namesakes and is_emitter and not any(part.can_emit(family) for part in namesakes):
            return f"{value!r} is a {namesakes[0].kind}, which emits no {family} events"
        # Replicas are named after their set, and may or may not be started.
        may_come = any(value.startswith(f"{part.name}-") for part in subject.parts)
        if namesakes or may_come:
            return None
        known = [part.name for part in subject.parts] + subject.addresses
        for field in (*sorted(_OF_SERVICES), *_OF_AGENTS):
            known += subject.values(self._with_names(field), field)
        known = [name for name in dict.fromkeys(known) if name is not None]
        if value in known or not known:
            return None
        return f"nothing in this run is named {value!r}; {choices(value, known)}"

    def _with_names(self, field: str) -> list[str]:
        """Return the recorded events of this package in which a field holds a name."""
        names = [name for name in self._subject.event_names if family_of(name) is not None]
        if field in {"from", "to"}:
            names = [name for name in names if family_of(name) == "coordination"]
        return [name for name in names if any(f.name == field for f in fields_of(catalogue[name]))]

    # -- Against recorded events -----------------------------------------------------------------

    def _misspelt_field(self, emitted: list[str]) -> str | None:
        known = [field.name for event in self._declared for field in fields_of(catalogue[event])]
        known += self._subject.fields(emitted)
        alike = next((each for each in known if is_misspelt(self._name, each)), None)
        if alike is None or alike == self._name:
            return None
        return f"these events have no field {self._name!r}; did you mean {alike!r}?"

    def _unlike(self, seen: list[Any]) -> str | None:
        """Return a reason if the value is a near miss of a recorded one, or has another type."""
        value, seen = self._value, [each for each in seen if each is not None]
        # An event without a class may have been emitted with an object; the recording has its text.
        is_comparable = isinstance(value, str | Real) or not all(isinstance(e, str) for e in seen)
        is_comparable = is_comparable or _is_list_of_choices(value, seen)
        if not seen or value is None or not is_comparable:
            return None
        if not self._fields and not any(_has_the_type(value, each) for each in seen):
            return self._wrong_type(type(seen[0]).__name__)
        if isinstance(value, str) and (f'"{value}"' in seen or f'["{value}"]' in seen):  # as JSON
            is_seen_as_text = not self._subject.is_live and f'"{value}"' in seen
            return None if is_seen_as_text else f"{self._name} was an object, not a text."
        for each in seen:
            if isinstance(value, str) and isinstance(each, str) and is_misspelt_value(value, each):
                return f"{self._name} was never {value!r}; did you mean {describe_got(each)}?"
            if isinstance(value, Real) and isinstance(each, float) and _is_rounded(value, each):
                return f"{self._name} was {each!r}, not {value!r}. Use pytest.approx({value!r})."
        return None


def _is_plain(value: Any) -> bool:
    """Return whether an expected value is compared as it is, and is not a matcher."""
    if callable(value) or value is ... or isinstance(value, re.Pattern):
        return False
    defines_equality = any("__eq__" in vars(cls) for cls in type(value).__mro__[:-1])
    return isinstance(value, _PLAIN) or not defines_equality


def _has_the_type(value: Any, sample: Any) -> bool:
    """Return whether an expected value can fit values of the type of a sample."""
    if isinstance(value, type):
        is_number = isinstance(sample, Real) and not isinstance(sample, bool)
        return agrees(value, sample) or (is_number and value in {int, float})
    if isinstance(value, re.Pattern):
        return isinstance(sample, str)
    if not _is_plain(value):
        return True
    kinds = (str, Real, list | tuple, dict)
    return all(isinstance(value, kind) for kind in kinds if isinstance(sample, kind))


def _is_list_of_choices(value: Any, seen: list[Any]) -> bool:
    return isinstance(value, list | tuple | set | frozenset) and any(each in seen for each in value)


def _is_rounded(value: Any, other: float) -> bool:
    """Return whether two numbers differ only by rounding; long whole numbers may be ids."""
    return not other.is_integer() and math.isclose(value, other, rel_tol=_ROUNDING)
