"""Records: events together with their time, emitter and cause; invariants of pairs of them."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

import msgspec

from foundation_lab.errors import UnknownName
from foundation_lab.telemetry.event import (
    NAMESPACE,
    RESERVED_FIELDS,
    Event,
    Field,
    attributes_of,
    catalogue,
    check_field_name,
    field_values,
    fields_of,
)
from foundation_lab.telemetry.pattern import EventName, OwnName, resolve
from foundation_lab.units.quantities import plain

_COMMON_ATTRIBUTES: Final = {name: name for name in RESERVED_FIELDS} | {"event": "name"}
"""The attribute of `Record` for each column that the event bus fills."""

_RESERVED: Final = frozenset(RESERVED_FIELDS)
_NUMBERS: Final = (int, float)
_MISSING: Final = object()


class AdHoc(msgspec.Struct, frozen=True, gc=False):
    """An event without a class, emitted by name with arbitrary fields."""

    event_name: str
    measurements: dict[str, float]
    metadata: dict[str, Any]


class Record(msgspec.Struct, frozen=True):
    """An event as handlers receive it.

    Attributes:
        sequence: The event's position in the total order, from 0.
        time: Virtual seconds.
        name: The dotted event name.
        event: The event itself.
        node: The simulated node of the emitter.
        process: The name of the emitting process or task; ``main`` outside of any.
        correlation_id: The request or session that the event belongs to, if any.
        cause: The sequence number of the event that caused this one, if any.
    """

    sequence: int
    time: float
    name: str
    event: Event | AdHoc
    node: str
    process: str
    correlation_id: str | None
    cause: int | None

    @property
    def fields(self) -> dict[str, Any]:
        """The event's own fields by public name (``from``, not ``from_``)."""
        if isinstance(self.event, AdHoc):
            return {**self.event.measurements, **self.event.metadata}
        return field_values(self.event)

    def __getitem__(self, field: str) -> Any:
        """Return one of the event's own fields, or one that all events have, such as ``time``.

        Raises:
            UnknownName: The event has no such field; the message lists the nearest.
        """
        value = self.get(field, _MISSING)
        if value is _MISSING:
            raise UnknownName.among(f"field of {self.name}", field, stamped_fields(self))
        return value

    def get(self, field: str, default: Any = None) -> Any:
        """Return a field as ``record[field]`` does, or `default` if the event has no such field."""
        if field in _COMMON_ATTRIBUTES:
            return getattr(self, _COMMON_ATTRIBUTES[field])
        event = self.event
        if isinstance(event, AdHoc):
            return event.metadata.get(field, event.measurements.get(field, default))
        attribute = attributes_of(type(event)).get(field)
        return default if attribute is None else getattr(event, attribute)


def stamped_fields(record: Record) -> dict[str, Any]:
    """Return an event's own fields and the columns that the event bus fills."""
    common = {name: getattr(record, attribute) for name, attribute in _COMMON_ATTRIBUTES.items()}
    return common | record.fields


# -- Events emitted by name ------------------------------------------------------------------------


def split_fields(
    measurements: Any, metadata: Any, fields: Mapping[str, Any]
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the measurements and the labels among the arguments of `emit`."""
    numbers: dict[str, Any] = {}
    labels: dict[str, Any] = {}
    if measurements is not None:
        fields = _take_group("measurements", measurements, numbers, fields)
    if metadata is not None:
        fields = _take_group("metadata", metadata, labels, fields)
    sort_fields(fields, numbers, labels)
    return numbers, labels


def _take_group(
    name: str, group: Any, into: dict[str, Any], fields: Mapping[str, Any]
) -> Mapping[str, Any]:
    """Copy a mapping, or else return `fields` with it as a field, as in ``metadata="none"``."""
    try:
        into.update(group)
    except (TypeError, ValueError):
        into.clear()
        return {name: group, **fields}
    return fields


def sort_fields(fields: Mapping[str, Any], numbers: dict[str, Any], labels: dict[str, Any]) -> None:
    """Add the fields that are numbers to `numbers`, and the others to `labels`."""
    for name, given in fields.items():
        try:
            value = plain(given) if hasattr(given, "dtype") else given
            is_number = isinstance(value, _NUMBERS) and value.__class__ is not bool
        except Exception:  # noqa: BLE001  (such as an unbound proxy, which the recorder reports)
            value, is_number = given, False
        (numbers if is_number else labels)[name] = value


def named_event(
    name: EventName,
    measurements: Mapping[str, float] | None,
    metadata: Mapping[str, Any] | None,
) -> Event | AdHoc:
    """Return an event of the given name and fields; see `Telemetry.emit` for the errors."""
    numbers, labels = dict(measurements or {}), dict(metadata or {})
    if isinstance(name, OwnName) and not _means_a_class(name, numbers, labels):
        full, cls = name.short, None
    else:
        full = resolve(name)
        cls = catalogue.get(full)
    for key in numbers:
        if key in labels:
            raise ValueError(
                f"Field {key!r} of {full} was passed as both a measurement and a label. Pass it "
                "only once."
            )
    if cls is None:
        _check_own_fields(full, numbers, labels)
        return AdHoc(full, numbers, labels)
    given = {**numbers, **labels}
    attributes = attributes_of(cls)
    for key in given:
        if key not in attributes:
            raise UnknownName.among(f"field of {full}", key, attributes)
    try:
        return cls(**{attributes[key]: value for key, value in given.items()})
    except TypeError as error:  # a required field is missing
        raise TypeError(f"{full}: {error}. Valid fields: {', '.join(attributes)}.") from None


def _check_own_fields(name: str, numbers: dict[str, Any], labels: dict[str, Any]) -> None:
    if not _are_column_names((*numbers, *labels)):
        for key in filter(_RESERVED.__contains__, (*numbers, *labels)):
            check_field_name(name, key)
        raise ValueError(
            f"The fields {[*numbers, *labels]!a} of {name} include an invalid name. Use strings "
            "such as 'order_id'."
        )
    for key, number in numbers.items():
        if number is not None and not hasattr(number, "__float__"):
            raise TypeError(
                f"Measurement {key!r} of {name} must be a number, got {number!r}. To record it as "
                f"a label, pass metadata={{{key!r}: ...}}."
            )


@lru_cache(maxsize=1024)
def _are_column_names(fields: tuple[str, ...]) -> bool:
    try:
        "".join(fields).encode()
    except (TypeError, UnicodeError):
        return False
    if not _RESERVED.isdisjoint(fields):
        return False
    # polars takes these for patterns that select other columns.
    return not any(each == "*" or (each[:1], each[-1:]) == ("^", "$") for each in fields)


def _means_a_class(name: OwnName, numbers: dict[str, Any], labels: dict[str, Any]) -> bool:
    """Return whether a name is that of a user's class, or of a built-in one whose fields fit."""
    cls = catalogue.get(name)
    if cls is None or not cls.event_name.startswith(f"{NAMESPACE}."):
        return cls is not None
    given = numbers | labels
    declared = {field.name: field for field in fields_of(cls)}
    required = {field.encode_name for field in msgspec.structs.fields(cls) if field.required}
    return required <= given.keys() <= declared.keys() and all(
        _has_the_type(value, declared[key]) for key, value in given.items()
    )


def _has_the_type(value: object, field: Field) -> bool:
    if value is None:
        return True
    if field.type in {int, float}:
        return hasattr(value, "__float__")
    return field.type is not str or isinstance(value, str)


class Invariant(msgspec.Struct, frozen=True):
    """A rule about pairs of events of one name.

    `foundation_lab.testing.monitor` and `judge` check it as one of their properties. Without `by`
    and `consecutive`, they compare all pairs, so twice the events take four times as long.

    ```python
    ONE_PRICE = Invariant(
        "a product has one price",
        "shop.priced",
        lambda first, then: first["price"] != then["price"],
        by="product",
        consecutive=True,
    )
    ```

    For mutual exclusion, use `testing.never_after` with ``until=`` instead.

    Attributes:
        name: The rule in words.
        event: The class or the name of the events.
        is_broken: Called with an earlier and a later event; returns whether they break the rule.
        by: A field or several; only events with equal values in them are compared.
        consecutive: Whether each event is compared only with the last one before it that agrees in
            `by`. That is enough if a value must stay the same or grow, or if events must be some
            time apart.
    """

    name: str
    event: EventName
    is_broken: Callable[[Record, Record], Any]
    by: str | Sequence[str] = ()
    consecutive: bool = False

    def __str__(self) -> str:
        return self.name
