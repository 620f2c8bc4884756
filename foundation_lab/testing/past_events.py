"""The past events of a simulation, which are read without dataframes where that is possible."""

from __future__ import annotations

from array import array
from collections import Counter
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from msgspec.structs import replace

from foundation_lab.recording.replay import records
from foundation_lab.recording.storage.plain_rows import PlainRows
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.application import EMITTING
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.telemetry.record import Record


def forget_the_past(sim: Simulation) -> None:
    """Hide the events and the time so far, which are those of earlier tests on a shared clock."""
    _FIRST[sim], _BEGAN[sim] = sim.telemetry.sequence, sim.now


def first_sequence(sim: Simulation) -> int:
    """Return the sequence number of the first event that is not hidden."""
    return _FIRST.get(sim, 0)


def now_in_test(sim: Simulation) -> float:
    """Return the virtual seconds since the test began."""
    return _in_test(sim, float(sim.now))


def timed_in_test(sim: Simulation, record: Record) -> Record:
    """Return a record whose time counts from the beginning of the test."""
    return replace(record, time=_in_test(sim, record.time)) if _BEGAN.get(sim) else record


def _in_test(sim: Simulation, time: float) -> float:
    began = _BEGAN.get(sim)
    return round(time - began, 9) if began else time  # 2.3 - 0.3 is not quite 2


_FIRST: WeakKeyDictionary[Simulation, int] = WeakKeyDictionary()
_BEGAN: WeakKeyDictionary[Simulation, float] = WeakKeyDictionary()


def past_records(
    sim: Simulation,
    matches_name: Callable[[str], bool],
    *,
    since: int = 0,
    before: int | None = None,
    most: int | None = None,
) -> list[Record]:
    """Return the recorded events whose names match; other arguments are those of `records`."""
    since = max(since, first_sequence(sim))
    with EMITTING:
        if rows := plain_rows(sim):
            found = rows.records(filter(matches_name, rows.counts), since, before, most)
        else:
            names = map(StoredName, filter(matches_name, sim.recording.counts))
            found = list(records(sim.recording, names, since=since, before=before, most=most))
    return [timed_in_test(sim, record) for record in found] if _BEGAN.get(sim) else found


def latest_records(sim: Simulation, most: int) -> list[Record]:
    """Return the last `most` events of a simulation."""
    since = max(0, sim.recorder.rows - most)
    return past_records(sim, counts_since(sim, since).__contains__, since=since)


def counts_since(sim: Simulation, since: int) -> Counter[str]:
    """Return the number of events by name from a sequence number on, in order of appearance."""
    since = max(since, first_sequence(sim))
    with EMITTING:
        if rows := plain_rows(sim):
            return rows.counts_since(since)
        return Counter(sim.recording.lazy().slice(since).select("event").collect()["event"])


def causes(sim: Simulation) -> dict[int, int | None]:
    """Return the cause of each event by its sequence number."""
    with EMITTING:
        if plain_rows(sim) is None:
            return dict(sim.recording.events.select("sequence", "cause").iter_rows())
        column = sim.recorder.distance
        distances = enumerate(array(column.typecode, bytes(column.read())))
        return {event: event - far if far <= event else None for event, far in distances}


def plain_rows(sim: Simulation) -> PlainRows | None:
    """Return the events of a simulation if all are in memory, where they need no dataframe."""
    if sim.keep != "events":
        return None
    sim.recorder.flush()  # may write rows to disk
    return None if sim.recorder.parts else PlainRows(sim.recorder)
