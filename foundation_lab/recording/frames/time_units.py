"""Converts the recording of a SimPy model to seconds, once its time unit is declared.

Nothing that reads a recording converts times again. It only asks whether the unit is known, with
`has_unknown_unit`. `foundation_lab.units.model_time` states the rules for users.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol, TypeVar

import numpy as np
import polars as pl
from msgspec.structs import replace

from foundation_lab.telemetry.context import ABANDONED_FOR
from foundation_lab.telemetry.events.simpy import (
    PREFIX,
    ProcessChanged,
    ResourceChanged,
    events_of_components,
    known_unit,
)
from foundation_lab.telemetry.store_facts import STAY_FIELDS
from foundation_lab.units.model_time import SECONDS_IN, TimeUnit, is_scaled, to_seconds
from foundation_lab.units.values import Formatter

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.events import AnyRun, Events
    from foundation_lab.recording.manifest.schema import Facts, TableFacts
    from foundation_lab.recording.storage.parts import Part

DURATIONS: Final = ("duration", "wait", "hold", ABANDONED_FOR)
"""The fields that analyses read as durations. A model's other fields stay as they are."""

CLOCK_UNIT: Final = "simpy_clock_unit"
"""The column that tells analyses that a frame of SimPy events is in seconds, even when filtered."""

_RECOGNISED: Final = {ResourceChanged.event_name, ProcessChanged.event_name}
"""The events whose frames analyses recognise as those of a SimPy model, by their columns."""

_Rows = TypeVar("_Rows", pl.DataFrame, pl.LazyFrame)


class _Run(Protocol):
    """A recording, or aggregates."""

    @property
    def counts(self) -> dict[str, int]: ...

    @property
    def facts(self) -> Facts: ...


def unit_of_clock(run: _Run) -> TimeUnit | None:
    """Return the unit in which a run's model counted, or ``None`` if it is unknown."""
    return known_unit(run.counts, run.facts.time_unit)


def formatter_of(run: Events) -> Formatter:
    """Return the formatter for the values and times of a run."""
    return Formatter(run.clock, has_unknown_unit(run))


def has_unknown_unit(run: _Run) -> bool:
    """Return whether a run's times are a SimPy model's own numbers, and not seconds."""
    return unit_of_clock(run) is None


def marked_as_seconds(rows: _Rows, event: str, facts: Facts) -> _Rows:
    """Return an event's frame, with `CLOCK_UNIT` if it would pass for a model's own numbers."""
    is_converted = facts.time_unit is not None and event in _RECOGNISED
    return rows.with_columns(pl.lit("s").alias(CLOCK_UNIT)) if is_converted else rows


def has_own_clock(run: _Run) -> bool:
    """Return whether a unit can be declared for a run: it has no services, which use seconds."""
    built_in = events_of_components(run.counts)
    return run.facts.is_simulated and all(name.startswith(PREFIX) for name in built_in)


def with_time_unit(run: AnyRun, unit: TimeUnit | None) -> AnyRun:
    """Return a recording in seconds. One that is in seconds already is returned as it is."""
    if unit is None or run.facts.time_unit is not None or not has_own_clock(run):
        return run
    parts = [_InSeconds(part, unit, run) if is_scaled(unit) else part for part in run._parts]
    facts = _facts_in_seconds(run.facts, unit)
    return type(run)(parts, facts, versions=run._versions, keep_alive=run)


def require_time_unit(run: _Run, unit: TimeUnit | None, model: str) -> None:
    """Raise `ValueError` if a model counts in another unit than the one that was passed for it."""
    if unit is not None and (own := unit_of_clock(run)) not in {None, unit}:
        reason = "declares" if run.facts.time_unit else "is not a plain SimPy model, so it uses"
        raise ValueError(f"Cannot apply time_unit={unit!r}, because {model} {reason} {own}.")


class _InSeconds:
    """A `Part` whose times are converted as they are read, so that they are stored only once."""

    def __init__(self, part: Part, unit: TimeUnit, owner: Events) -> None:
        self._part, self._unit, self._owner = part, unit, owner
        self._fields = {name: _durations_in(part, name) for name in part.tables}
        self.tables: dict[str, TableFacts] = {
            name: replace(
                table,
                units={
                    field: "s" if unit == "{time}" else unit for field, unit in table.units.items()
                },
            )
            for name, table in part.tables.items()
        }

    def spine(self) -> pl.LazyFrame:
        converted = [name for name, fields in self._fields.items() if "duration" in fields]
        duration = pl.col("duration")
        is_converted = pl.col("event").is_in(converted)
        return self._converted(self._part.spine(), ["time"]).with_columns(
            pl.when(is_converted).then(self._scaled(duration)).otherwise(duration)
        )

    def schema(self, name: str) -> pl.Schema:
        return pl.Schema(self._part.schema(name) | dict.fromkeys(self._fields[name], pl.Float64()))

    def table(self, name: str) -> pl.LazyFrame:
        return self._converted(self._part.table(name), self._fields[name])

    def frame(self, name: str, columns: Sequence[str] | None = None) -> pl.LazyFrame:
        times = ["time", *self._fields[name]]
        wanted = [each for each in times if columns is None or each in columns]
        return self._converted(self._part.frame(name, columns), wanted)

    def _converted(self, rows: pl.LazyFrame, columns: Sequence[str]) -> pl.LazyFrame:
        # The query may outlive the recording, and must keep the files of a spilled run until then.
        return self._owner._query([rows]).with_columns(map(self._scaled, map(pl.col, columns)))

    def _scaled(self, column: pl.Expr) -> pl.Expr:
        return to_seconds(column.cast(pl.Float64), self._unit)


def _durations_in(part: Part, event: str) -> list[str]:
    """Return the fields that are measured on the model's clock, and state no unit of their own."""
    schema, units = part.schema(event), part.tables[event].units
    numeric = (name for name in DURATIONS if name in schema and schema[name].is_numeric())
    return [name for name in numeric if units.get(name) not in SECONDS_IN]


def _facts_in_seconds(facts: Facts, unit: TimeUnit) -> Facts:
    def converted(packed: bytes, width: int, times: slice) -> bytes:
        rows = np.frombuffer(packed).reshape(-1, width).copy()
        rows[:, times] = to_seconds(rows[:, times], unit)
        return rows.tobytes()

    # `StoreFacts` and `EntityFacts` describe where the times are among these packed numbers.
    stores = tuple(
        replace(store, stays=converted(store.stays, len(STAY_FIELDS), slice(3)))
        for store in facts.stores
    )
    if (entities := facts.entities) is not None:
        sleeps = converted(entities.sleeps, 5, slice(1, 3))
        wins = entities.won_by_timers and {
            name: times and converted(times, 1, slice(1))
            for name, times in entities.won_by_timers.items()
        }
        entities = replace(entities, sleeps=sleeps, won_by_timers=wins)
    followed = tuple(
        replace(
            each,
            items={state: converted(pairs, 2, slice(2)) for state, pairs in each.items.items()},
            seconds=to_seconds(each.seconds, unit),
            standstill=None if each.standstill is None else to_seconds(each.standstill, unit),
        )
        for each in facts.followed
    )
    return replace(
        facts,
        followed=followed,
        time_unit=unit,
        since=to_seconds(facts.since, unit),
        until=to_seconds(facts.until, unit),
        warm_up=None if facts.warm_up is None else to_seconds(facts.warm_up, unit),
        objectives=tuple(objective.in_seconds(unit) for objective in facts.objectives),
        stores=stores,
        entities=entities,
    )
