"""Default metrics: those that every event has without a declaration.

For ``request.finished`` these are the counter ``request_finished_total`` with the event's labels,
and for its measurement the histogram ``request_finished_duration_seconds``. Rules find the last
value of a measurement under the same name, without ``_bucket``, ``_sum`` or ``_count``.

Labels that identify a single item, such as a message, are left out: each would be a series.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.telemetry.event import NAMESPACE, SUBJECT_FIELDS, catalogue, fields_of
from foundation_lab.telemetry.metrics.metric import (
    COLUMNS,
    Counter,
    Gauge,
    Histogram,
    is_label,
    label_name,
)
from foundation_lab.telemetry.pattern import stored_names

if TYPE_CHECKING:
    from collections.abc import Container, Iterator, Mapping, Sequence

    from foundation_lab.telemetry.event import Field
    from foundation_lab.telemetry.metrics.metric import Metric

    Events = Mapping[str, Sequence[Field]]
    """The fields of events without a class, by event name."""

UNITS: Final = {"1": "", "s": "_seconds", "By": "_bytes", "Hz": "_hertz", "1/s": "_per_second"}
"""The end of a metric's name for each unit."""

ITEMS: Final = ("key", "pid", "token")
"""Names of labels that identify a single item, beside those that end with ``_id``."""

_ROW: Final = ("call.finished", "parent", int)
"""The row number of an imported call's parent, which identifies a single item, too."""


def default_metrics(event: str, fields: Sequence[Field] | None = None) -> Iterator[Metric]:
    """Yield the default metrics of an event: a counter, and two for each measurement.

    A metric's name begins with the event's name, with underscores for dots; `foundation-lab events`
    lists these names. Ids of single items, such as `message_id`, are not labels, because each id
    would create a series of its own.

    Args:
        event: The full name of the event.
        fields: The fields of an event without a class.

    Examples:
        >>> [str(metric) for metric in default_metrics("foundation.request.finished")]
        ['request_finished_total', 'request_finished_duration_seconds', 'request_finished_duration_seconds']
    """  # noqa: E501  (a list is one line)
    if fields is None:
        fields = fields_of(catalogue[event])
    base = base_name(event)
    groups = (each for each in fields if is_group(each) and (event, each.name, each.type) != _ROW)
    by = list({label_name(each.name): each.name for each in groups}.values())
    yield Counter(f"{base}_total", event, by=by)
    for each in fields:
        if each.unit is not None:
            ending = UNITS.get(each.unit, f"_{label_name(each.unit).strip('_').lower()}")
            name = f"{base}_{label_name(each.name)}{ending}"
            yield Histogram(name, event, value=each.name, by=by)
            yield Gauge(name, event, value=each.name, by=by)


def find_default(
    name: str, others: Events | None = None, stored: Container[str] = ()
) -> Metric | None:
    """Return the default metric whose series rules find under a name, or ``None``.

    The name includes the suffix, as ``request_finished_duration_seconds_bucket`` does.
    """
    candidates = all_defaults(others or {}, name, stored)
    return next((each for each in candidates if name in each.names), None)


def all_defaults(
    others: Events, name: str | None = None, stored: Container[str] = ()
) -> Iterator[Metric]:
    """Yield the default metrics of all events, or of those that can have a metric called `name`.

    If an application reuses a built-in name, the metrics have the fields of both events.
    ``cache.hit`` and ``cache_hit`` have the same metric names, so `stored` events come first.
    """
    events = [*catalogue, *(each for each in others if each not in catalogue)]
    named = [each for each in events if name is None or name.startswith(f"{base_name(each)}_")]
    for event in sorted(named, key=lambda each: not stored_names(each, stored)):
        declared = fields_of(catalogue[event]) if event in catalogue else ()
        custom = [field for table in stored_names(event, others) for field in others[table]]
        yield from default_metrics(event, [*declared, *custom])


def is_group(field: Field) -> bool:
    """Return whether a default metric has a field as a label."""
    if field.unit is not None or not is_label(field) or field.name in COLUMNS:
        return False
    return field.name in SUBJECT_FIELDS or not (field.name in ITEMS or field.name.endswith("_id"))


def base_name(event: str) -> str:
    """Return the beginning of the names of an event's metrics.

    >>> base_name("foundation.request.finished"), base_name("shop.order.placed")
    ('request_finished', 'shop_order_placed')
    """
    name = label_name(event.removeprefix(f"{NAMESPACE}."))
    return f"_{name}" if name[:1].isdigit() else name
