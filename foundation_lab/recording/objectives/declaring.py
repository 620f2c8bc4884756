"""Turns the limits that a user writes into the objectives that a run stores."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping
from datetime import timedelta
from typing import Any, Final, TypeAlias

import msgspec

from foundation_lab.recording.objectives import names, parts
from foundation_lab.recording.objectives.directions import on_reversed_limits
from foundation_lab.recording.objectives.selections import EACH, selected_name
from foundation_lab.units.model_time import TimeUnit, from_seconds, has_unit, to_seconds
from foundation_lab.units.quantities import as_seconds, from_percentage, per_second

Limits: TypeAlias = "Mapping[str, float | str | timedelta]"
"""Limits by metric, with or without a unit, as in ``{"p99": "200ms", "error_rate": "1%"}``."""

OF_JOURNEYS: Final = "journeys."

EXAMPLES: Final[dict[names.Unit | None, str]] = {
    "share": "a fraction such as 0.99 or 99%",
    "time": "a duration such as 0.2 or 200ms",
    "rate": "requests per second, such as 50",
    "number": "a number such as 10",
    None: "a number such as 0.99, or a duration such as 200ms",
}


class Objective(msgspec.Struct, frozen=True, omit_defaults=True):
    """A limit on one metric of a run. Recordings store these fields.

    Attributes:
        client: The stream or resource, or an empty string for all of the main work. It may select
            by attribute, as in ``jobs{tenant=gold}``.
        metric: The key, with the prefix ``journeys.`` if it is end to end.
        at_least: The lower limit.
        at_most: The upper limit.
        start: The start of the period that counts, in virtual seconds.
        until: The end of that period.
        has_units: Whether its numbers are known to be in seconds, and not on the model's clock.
        is_applied: Whether it was added to a finished recording, so the model does not declare it.
    """

    client: str
    metric: str
    at_least: float | None = None
    at_most: float | None = None
    start: float | None = None
    until: float | None = None
    has_units: bool = False
    is_applied: bool = False

    @classmethod
    def of_scenario(cls, entry: Mapping[str, Any]) -> Objective:
        """Return an entry of a scenario's `objectives` section."""
        at_least, at_most, start, until = map(entry.get, ("at_least", "at_most", "from", "until"))
        where = {**entry.get("where", {}), **dict.fromkeys(entry.get("each", ()), EACH)}
        client = selected_name(entry["client"], tuple(where.items()))
        return cls(client, entry["metric"], at_least, at_most, start, until)

    @classmethod
    def named(cls, name: str, **fields: Any) -> Objective:
        """Return an objective on a metric that is named as in the limits of a gate."""
        whose, key = names.split(name)
        if whose.startswith(OF_JOURNEYS) and names.is_of_work(key):
            return cls(whose.removeprefix(OF_JOURNEYS), OF_JOURNEYS + key, **fields)
        return cls(whose, key, **fields)

    @property
    def key(self) -> str:
        """The metric without its prefix."""
        return self.metric.removeprefix(OF_JOURNEYS)

    @property
    def name(self) -> str:
        """The metric as a gate names it, such as ``journeys.web.p99``."""
        return self.metric.removesuffix(self.key) + names.join(self.client, self.key)

    @property
    def has_period(self) -> bool:
        """Whether only a part of the run counts."""
        return self.start is not None or self.until is not None

    def in_seconds(self, time_unit: TimeUnit | None) -> Objective:
        """Return the objective for a model that declares the unit of its plain numbers."""
        if self.has_units or time_unit is None:
            return self
        units: dict[str, names.Unit | None] = {"start": "time", "until": "time"}
        units |= dict.fromkeys(("at_least", "at_most"), names.unit_of(self.key))
        converted: dict[str, Any] = {
            field: limit_in_seconds(value, unit, time_unit)
            for field, unit in units.items()
            if (value := getattr(self, field)) is not None
        }
        return msgspec.structs.replace(self, **converted, has_units=True)


def declare(
    at_most: Limits | None,
    at_least: Limits | None,
    start: float | None,
    until: float | None,
    *,
    time_unit: TimeUnit | None = None,
) -> tuple[Objective, ...]:
    """Return an objective for each limit.

    The period is in seconds. A limit that is a plain number is in `time_unit`, if there is one.

    Raises:
        UnknownName: A metric is not in the vocabulary.
        ValueError: A limit does not suit its metric, there is none, or the period is empty.
    """
    given = list(entries_of(at_most, at_least))
    if not given:
        raise ValueError("No objectives were passed. Pass limits such as at_most={'p99': '2s'}.")
    if start is not None and until is not None and until <= start:
        raise ValueError(
            f"The period from start={start:g} to until={until:g} is empty. Both are measured from "
            "the start of the run."
        )
    objectives = []
    for side, name, limit in given:
        names.require_known(name)
        unit = names.unit_of(names.split(name)[1])
        value = valid_limit(side, name, limit, at_least or ())
        value = value if has_unit(limit) else limit_in_seconds(value, unit, time_unit)
        has_units = has_unit(limit) or time_unit is not None
        period = {"start": start, "until": until}
        objectives.append(Objective.named(name, **{side: value}, **period, has_units=has_units))
    return tuple(objectives)


def valid_limit(side: str, name: str, limit: object, at_least: Collection[str]) -> float:
    """Return the value of a limit that a user wrote for a built-in metric.

    Stored limits are not checked again, since a stored 1.0 may have been written as ``100%``.

    Args:
        side: ``at_most`` or ``at_least``.
        name: The metric, with any prefix.
        limit: The limit as it was written.
        at_least: The metrics with a lower limit, which turns an upper one into a range.

    Raises:
        ValueError: The limit does not suit the metric, or a total outage would meet it by mistake.
    """
    key = names.split(name)[1]
    unit = names.unit_of(key)
    value = limit_value(limit, unit)
    if value is None or value < 0:
        raise invalid_limit(name, limit, unit)
    is_of_success = key == "success" or key.startswith(names.SUCCESS_WITHIN)
    if side == "at_most" and is_of_success and name in on_reversed_limits([name], at_least):
        raise ValueError(
            f"An upper limit on {name} is met even if all work fails. Use at_least, or both "
            "at_least and at_most for a range."
        )
    is_too_high = unit == "share" and value > 1
    allows_all_errors = side == "at_most" and key == "error_rate" and value == 1
    if (is_too_high or allows_all_errors) and "%" not in str(limit):
        raise ValueError(
            f"{limit!r} is not a valid limit for {name}, because it means {100 * value:,g}%. "
            f"Did you mean {value / 100:g} or '{value:g}%'?"
        )
    if is_too_high:
        raise invalid_limit(name, limit, unit)
    return value


def entries_of(at_most: Limits | None, at_least: Limits | None) -> Iterator[tuple[str, str, Any]]:
    """Yield the argument, the metric and the value of each limit."""
    for side, limits in (("at_most", at_most), ("at_least", at_least)):
        if not isinstance(limits, Mapping | None):
            raise TypeError(
                f"{side} must map metric names to limits, as in {{'p99': '500ms'}}, got {limits!r}"
            )
        for name, limit in (limits or {}).items():
            parts.require_selectable(name)
            yield side, names.canonical(name), limit


def limit_value(limit: object, unit: names.Unit | None) -> float | None:
    """Return a limit as a finite number, or ``None`` if it does not suit the unit.

    >>> limit_value("1%", "share"), limit_value("30/min", "rate"), limit_value("2s", "share")
    (0.01, 0.5, None)
    """
    if unit == "share":
        limit = from_percentage(limit)
    elif unit == "rate":
        limit = per_second(limit)
    value = as_seconds(limit)
    if value is None or not math.isfinite(value):
        return None
    return value if unit in {"time", None} or not has_unit(limit) else None


def limit_in_seconds(value: float, unit: names.Unit | None, time_unit: TimeUnit | None) -> float:
    """Convert a limit that was written as a plain number for a model with a time unit.

    >>> [limit_in_seconds(30, unit, "minutes") for unit in ("time", "rate", "number")]
    [1800, 0.5, 30]
    """
    if time_unit is None or unit not in {"time", "rate"}:
        return value
    return to_seconds(value, time_unit) if unit == "time" else from_seconds(value, time_unit)


def invalid_limit(name: str, limit: object, unit: names.Unit | None) -> ValueError:
    """Return the error for a value that cannot be a limit for a metric."""
    return ValueError(f"{limit!r} is not a valid limit for {name}. Use {EXAMPLES[unit]}.")
