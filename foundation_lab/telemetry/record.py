"""Records: events together with their time, emitter and cause; invariants of pairs of them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from foundation_lab.errors import UnknownName
from foundation_lab.quantities import plain
from foundation_lab.telemetry.event import (
    Event,
    catalogue,
    check_field_name,
    field_values,
    fields_of,
)
from foundation_lab.telemetry.pattern import EventName, resolve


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
        """Return a field of the event.

        Raises:
            UnknownName: The event has no such field; the message lists the nearest.
        """
        fields = self.fields
        if field not in fields:
            raise UnknownName.among(f"field of {self.name}", field, fields)
        return fields[field]

    def get(self, field: str, default: Any = None) -> Any:
        """Return a field of the event, or `default` if it has no such field."""
        return self.fields.get(field, default)


# -- Events emitted by name ------------------------------------------------------------------------


def split_fields(
    measurements: Any, metadata: Any, fields: Mapping[str, Any]
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the measurements and the labels among the arguments of `emit`."""
    numbers: dict[str, Any] = {}
    labels: dict[str, Any] = {}
    for name, group, into in (
        ("measurements", measurements, numbers),
        ("metadata", metadata, labels),
    ):
        if group is None:
            continue
        try:
            into.update(group)
        except (TypeError, ValueError):  # a field of this name, as in metadata="none"
            into.clear()
            fields = {name: group, **fields}
    for name, given in fields.items():
        value = plain(given) if hasattr(given, "dtype") else given
        is_number = isinstance(value, int | float) and not isinstance(value, bool)
        (numbers if is_number else labels)[name] = value
    return numbers, labels


def named_event(
    name: EventName,
    measurements: Mapping[str, float] | None,
    metadata: Mapping[str, Any] | None,
) -> Event | AdHoc:
    """Return an event of the given name and fields; see `Telemetry.emit` for the errors."""
    full = resolve(name)
    numbers, labels = dict(measurements or {}), dict(metadata or {})
    cls = catalogue.get(full)
    for key in numbers.keys() & labels.keys():
        raise ValueError(f"field {key!r} of {full} is both a measurement and a label; give it once")
    if cls is None:
        for key in (*numbers, *labels):
            check_field_name(full, key)
        for key, number in numbers.items():
            if number is not None and not hasattr(number, "__float__"):
                raise TypeError(
                    f"measurement {key!r} of {full} is {number!r}; give a number, or a label: "
                    f"metadata={{{key!r}: ...}}"
                )
        return AdHoc(full, numbers, labels)
    given = {**numbers, **labels}
    attributes = {field.name: field.attribute for field in fields_of(cls)}
    for key in given:
        if key not in attributes:
            raise UnknownName.among(f"field of {full}", key, attributes)
    try:
        return cls(**{attributes[key]: value for key, value in given.items()})
    except TypeError as error:  # a required field is missing
        raise TypeError(f"{full}: {error}; its fields are {', '.join(attributes)}") from None


class Invariant(msgspec.Struct, frozen=True):
    """A rule about pairs of events of one class.

    `foundation_lab.testing.monitor` and `judge` check it as one of their properties.

    ```python
    ONE_PRICE = Invariant(
        "a product has one price", Priced, lambda first, then: first["price"] != then["price"]
    )
    ```

    Attributes:
        name: The rule in words.
        event: The class of the events.
        is_broken: Called with an earlier and a later event; returns whether they break the rule.
    """

    name: str
    event: type[Event]
    is_broken: Callable[[Record, Record], Any]

    def __str__(self) -> str:
        return self.name
