"""Expected events: a name or pattern, matchers of field values, and a predicate."""

from __future__ import annotations

import keyword
from collections.abc import Callable, Mapping
from typing import Any, ClassVar
from uuid import UUID

import msgspec

from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.application import receiver
from foundation_lab.telemetry.context import CONTEXT_FIELDS
from foundation_lab.telemetry.event import NAMESPACE, RESERVED_FIELDS, Event, catalogue, fields_of
from foundation_lab.telemetry.near_names import family_of
from foundation_lab.telemetry.pattern import (
    EventName,
    OwnName,
    as_own_name,
    declared_class,
    dotted,
    matcher,
)
from foundation_lab.telemetry.record import Record, stamped_fields
from foundation_lab.testing.formatting import describe_got, describe_record, describe_wanted
from foundation_lab.testing.matching import agrees, holds
from foundation_lab.testing.time_limits import limit_in


class Absent(msgspec.Struct, frozen=True):
    """Placeholder for the value of a field that an event does not have."""

    def __repr__(self) -> str:
        return "<absent>"


ABSENT = Absent()


class Bind(msgspec.Struct, frozen=True):
    """A matcher that binds the field's value to a name; made by `bind`."""

    spells_itself: ClassVar[bool] = True

    name: str
    inner: Any

    def __str__(self) -> str:
        more = "" if self.inner is _ANYTHING else f", {describe_wanted(self.inner)}"
        return f"bind({self.name!r}{more})"


class Bound(msgspec.Struct, frozen=True):
    """In a mismatch: the earlier value of a bound name, which differs from the present one."""

    spells_itself: ClassVar[bool] = True

    name: str
    value: Any

    def __str__(self) -> str:
        return f"{describe_got(self.value)} from bind({self.name!r})"


def bind(name: str, matcher: Any = ...) -> Bind:
    """Return a matcher that captures a field's value, and requires it wherever `name` recurs.

    Args:
        name: The key under which the value appears in the expectation's `bound`.
        matcher: A condition on the value. By default, anything except ``None`` matches.

    Raises:
        TypeError: If `name` is not a string.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import assert_event, bind
        >>> sim = Simulation()
        >>> with assert_event(sim, "shop.placed", order=bind("n", str)) as placed:
        ...     _ = sim.telemetry.emit("shop.placed", metadata={"order": "a"})
        >>> placed.bound
        {'n': 'a'}
    """
    if not isinstance(name, str):
        raise TypeError(f"bind() expects a name, as in bind('service'), got {name!r}")
    return Bind(name, _ANYTHING if matcher is ... else matcher)


def mismatch(
    record_fields: Mapping[str, Any],
    wanted: Mapping[str, Any],
    bound: Mapping[str, Any] | None = None,
) -> dict[str, tuple[Any, Any]]:
    """Return the fields that differ from their expected values.

    An expected value can be any of these, tried in this order:

    - an object that is ``==`` to the field: a plain value, ``pytest.approx(...)``, ``mock.ANY``, a
      matcher of another library; lists equal tuples of the same values, nested ones too;
    - ``...``: the field exists and is not ``None``;
    - a type: the field is an instance; ``float`` accepts integers, ``int`` accepts 3.0 (which is
      how recordings store 3) but no booleans;
    - a compiled regular expression that matches the whole string;
    - a predicate that returns a truthy result for the field's value; coroutine functions and
      generators are rejected;
    - ``bind("x")``: matches any value except ``None`` and stores it as ``x``; every other
      ``bind("x")``, including those in later steps of a sequence, requires an equal value.
      ``bind("x", matcher)`` accepts only values that satisfy the matcher.

    A missing field never matches. In a recording, if an event has no class, its fields that are
    ``None`` count as missing. A matcher that raises an exception fails the test, not the code that
    emitted the event.

    Args:
        record_fields: The event's field values, by name.
        wanted: The expected values.
        bound: Values that `bind` has already captured, by name.

    Returns:
        A pair (expected, actual) for each field that differs; `ABSENT` marks a missing field.

    Examples:
        >>> from foundation_lab.testing import mismatch
        >>> mismatch({"attempt": 2, "error": "TimedOut"}, {"attempt": 3, "error": ...})
        {'attempt': (3, 2)}
    """
    return differences(record_fields, wanted, dict(bound or {}))


def differences(
    fields: Mapping[str, Any], wanted: Mapping[str, Any], bound: dict[str, Any]
) -> dict[str, tuple[Any, Any]]:
    """Return the fields that differ from their expected values; add new bindings to `bound`."""
    found: dict[str, tuple[Any, Any]] = {}
    for name, value in wanted.items():
        got = fields.get(name, ABSENT)
        if isinstance(value, Bind):
            if value.name in bound and got is not ABSENT:
                if bound[value.name] != got:
                    found[name] = (Bound(value.name, bound[value.name]), got)
                    continue
            elif got is ABSENT or got is None:
                found[name] = (value, got)
                continue
            if value.inner is _ANYTHING or _fits(name, value.inner, got):
                bound[value.name] = got
                continue
        elif _fits(name, value, got):
            continue
        found[name] = (value, got)
    return found


def _fits(name: str, wanted: Any, got: Any) -> bool:
    if got is ABSENT:
        return False
    try:
        return agrees(wanted, got)
    except Exception as error:
        error.add_note(
            f"Raised by {describe_wanted(wanted)} while matching {name}={describe_got(got, name)}"
        )
        raise


_ANYTHING = object()
"""The default matcher of `bind`."""


class Wanted(msgspec.Struct, frozen=True):
    """An expected event; made by `wanted_event`.

    Attributes:
        pattern: The name or pattern in dotted form; the full name if it is in the catalogue.
        fields: The expected field values by public name.
        where: A predicate on the whole record, if any.
        matches_name: Returns whether an event name matches.
        spelt: The name as it was given, for the event bus.
        doubt: The error to raise unless an application emits the event; see `wanted_later`.
        keywords: The fields that were passed as keyword arguments, and may be meant as options.
    """

    pattern: str
    fields: dict[str, Any]
    where: Callable[[Record], object] | None
    matches_name: Callable[[str], bool]
    spelt: EventName
    doubt: str | None = None
    keywords: tuple[str, ...] = ()

    def difference(
        self, record: Record, bound: Mapping[str, Any] | None = None
    ) -> dict[str, tuple[Any, Any]]:
        """Return (expected, actual) for each field of a record that differs.

        A matcher that raises counts as a mismatch, so that its error does not replace the failure
        message. `bound` has the values that `bind` has already given names to.
        """
        fields, names = stamped_fields(record), dict(bound or {})
        found: dict[str, tuple[Any, Any]] = {}
        for name, value in self.fields.items():
            try:
                found |= differences(fields, {name: value}, names)
            except Exception:  # noqa: BLE001  (see above)
                found[name] = (value, fields.get(name, ABSENT))
        return found

    def matches(self, record: Record) -> bool:
        """Return whether a record matches."""
        return self.match(record, {}) is not None

    def match(self, record: Record, bound: dict[str, Any]) -> dict[str, Any] | None:
        """Return `bound` with the values that a record binds if it matches, else ``None``.

        The given dictionary is not modified.
        """
        if not self.matches_name(record.name):
            return None
        try:
            if self.fields:
                found = dict(bound)
                if differences(stamped_fields(record), self.fields, found):
                    return None
                bound = found
            if self.where is not None and not holds(self.where(record)):
                return None
        except Exception as error:
            error.add_note(f"While matching {self}\nagainst {describe_record(record)}")
            raise
        return bound

    @property
    def name(self) -> str:
        """The name for messages. An application's event keeps the name that the test gives it."""
        return str(self.spelt) if isinstance(self.spelt, OwnName) else self.pattern

    @property
    def bindings(self) -> dict[str, str]:
        """The field that each name is bound to."""
        return {each.name: field for field, each in self.fields.items() if isinstance(each, Bind)}

    @property
    def conditions(self) -> dict[str, Any]:
        """The expected field values, without the bindings around them."""
        inner = {k: v.inner if isinstance(v, Bind) else v for k, v in self.fields.items()}
        return {name: value for name, value in inner.items() if value is not _ANYTHING}

    @property
    def plain(self) -> dict[str, Any] | None:
        """The expected numbers and strings, which the event bus itself can compare.

        ``None`` if there are none. Columns that the bus fills are left out.
        """
        if isinstance(self.spelt, OwnName):  # the bus would hold them against a built-in event
            return None
        found = {
            name: value
            for name, value in self.fields.items()
            if isinstance(value, (str, int, float)) and name not in RESERVED_FIELDS
        }
        return found or None

    def __str__(self) -> str:
        parts = [f"{name}={describe_wanted(value)}" for name, value in self.fields.items()]
        if self.where is not None:
            parts.append(f"where={describe_wanted(self.where)}")
        return f"{self.name}({', '.join(parts)})"


def wanted_event(
    name: EventName,
    fields: Mapping[str, Any] | None = None,
    where: Callable[[Record], object] | None = None,
    sim: Any = None,
    *,
    keywords: Mapping[str, Any] = {},
) -> Wanted:
    """Return an expected event; its name and the names of its fields are checked.

    Arguments are those of `assert_event`; `sim` is by default the one that receives the
    application's events. If that is the subject, a name like a built-in one may be its own.

    Raises:
        UnknownName: No event in the catalogue has this name or field; the message lists the nearest
            names.
        TypeError: `where` is not callable.
    """
    if where is not None and not callable(where):
        raise TypeError(
            f"where must be callable, got {where!r}. To match fields, pass them as keyword "
            "arguments or as a mapping."
        )
    if may_be_own(name, sim):
        name = as_own_name(name)
    text, matches_name = str(dotted(name)), matcher(name)
    exact = catalogue.get(text)
    pattern = text if exact is None else exact.event_name
    classes = [cls for cls in catalogue.classes() if matches_name(cls.event_name)]
    names = _public_names(classes)
    closed = exact is not None or (not text.startswith("*") and _all_of_namespace(classes))
    wanted = {}
    for key, value in {**(fields or {}), **keywords}.items():
        if closed and key not in names and not isinstance(name, OwnName):
            if (limit := limit_in(key, value)) is not None and key != "within":
                raise UnknownName(
                    f"unknown field of {pattern} {key!r}; for a time limit, pass within={limit!r}"
                )
            raise UnknownName.among(f"field of {pattern}", key, sorted({*names.values()}))
        is_stored_as_text = key in CONTEXT_FIELDS and isinstance(value, int | UUID)
        wanted[names.get(key, _without_underscore(key))] = (
            str(value) if is_stored_as_text else value
        )
    return Wanted(pattern, wanted, where, matches_name, name, keywords=tuple(keywords))


def wanted_later(
    name: EventName,
    fields: Mapping[str, Any] | None = None,
    where: Callable[[Record], object] | None = None,
    *,
    keywords: Mapping[str, Any] = {},
) -> Wanted:
    """Return `wanted_event` for a property, which does not know yet whose events it will check."""
    try:
        return wanted_event(name, fields, where, keywords=keywords)
    except UnknownName as error:
        if declared_class(name) is not None:
            raise
        doubt = str(error)
    own = wanted_event(as_own_name(name), fields, where, keywords=keywords)
    return msgspec.structs.replace(own, doubt=doubt)


def may_be_own(name: EventName, sim: Any) -> bool:
    """Return whether an application, and not a simulated component, would emit such an event."""
    from foundation_lab.testing.vacuity.subject import CheckedRun, families_of_components  # noqa: PLC0415  (imports all services)

    if sim is None:
        sim = getattr(receiver(), "_clock", None)
    components = getattr(sim, "components", None)
    if components is None or isinstance(name, type):
        return False
    declared = catalogue.get(dotted(name))
    if declared is not None and not declared.event_name.startswith(f"{NAMESPACE}."):
        return False  # the user's class says which fields there are
    if not components:
        return True
    # Beside a model, only an event that its components cannot emit is not taken for a mistake.
    family = dotted(name).split(".")[0] if declared is None else family_of(declared.event_name)
    is_short = not dotted(name).startswith(f"{NAMESPACE}.")
    if is_short and dotted(name) in sim.recorder.tables:
        return True  # the application has emitted it already
    is_of_a_kind = is_short and family in families_of_components()
    return is_of_a_kind and not any(part.can_emit(str(family)) for part in CheckedRun(sim).parts)


def _public_names(classes: list[type[Event]]) -> dict[str, str]:
    names = {name: name for name in RESERVED_FIELDS}
    for cls in classes:
        for field in fields_of(cls):
            names[field.name] = names[field.attribute] = field.name
    return names


def _all_of_namespace(classes: list[type[Event]]) -> bool:
    return bool(classes) and all(cls.event_name.startswith(f"{NAMESPACE}.") for cls in classes)


def _without_underscore(name: str) -> str:
    """Return ``from`` for ``from_``, because Python keywords cannot be keyword arguments."""
    plain = name.removesuffix("_")
    return plain if keyword.iskeyword(plain) else name
