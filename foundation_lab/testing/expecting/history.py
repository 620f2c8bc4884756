"""Past events of a simulation, and marks that separate them from later ones."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

import msgspec

from foundation_lab.quantities import plain
from foundation_lab.recording.replay import records
from foundation_lab.recording.storage.plain_rows import PlainRows
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.application import EMITTING

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.telemetry.record import Record


def forget_the_past(sim: Simulation) -> None:
    """Hide the events so far, because they are those of earlier tests on a shared clock."""
    _FIRST[sim] = sim.telemetry.sequence


def first_sequence(sim: Simulation) -> int:
    """Return the sequence number of the first event that is not hidden."""
    return _FIRST.get(sim, 0)


_FIRST: WeakKeyDictionary[Simulation, int] = WeakKeyDictionary()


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
            return rows.records(filter(matches_name, rows.counts), since, before, most)
        names = filter(matches_name, sim.recording.counts)
        return list(records(sim.recording, names, since=since, before=before, most=most))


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


def plain_rows(sim: Simulation) -> PlainRows | None:
    """Return the events of a simulation if all are in memory, where they need no dataframe."""
    if sim.keep != "events":
        return None
    sim.recorder.flush()  # may write rows to disk
    return None if sim.recorder.parts else PlainRows(sim.recorder)


# -- Marks -----------------------------------------------------------------------------------------


class Seen(msgspec.Struct, frozen=True):
    """The state of a service at a mark; `health` is by its state, not by its last health check."""

    up: bool
    health: str
    restart_count: int


class Mark(msgspec.Struct, frozen=True):
    """A point in the run of a simulation; made by `mark`.

    Attributes:
        sequence: The sequence number of the next event.
        time: The virtual time in seconds.
        services: The state of each service, by kind and name.
        sim: The simulation.
    """

    sequence: int
    time: float
    services: dict[tuple[str, str], Seen]
    sim: Simulation


def mark(sim: Simulation) -> Mark:
    """Return the present point in the run of a simulation.

    Take a mark before an action, and pass it as ``since=`` to a later wait. The wait then ignores
    events before the mark, and can warn if its condition already held before the action.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import mark
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> sim.run(until=3.0)
        >>> mark(sim).time
        3.0
    """
    from foundation_lab.services.service import Service  # noqa: PLC0415  (heavy)

    return Mark(
        sim.telemetry.sequence,
        float(sim.now),
        {
            key: Seen(one.up, str(one.health()), one.restart_count)
            for key, one in sim.components.items()
            if isinstance(one, Service)
        },
        sim,
    )


def sequence_at(sim: Simulation, since: Mark | int) -> int:
    """Return the sequence number of the first event since a mark; return a number unchanged.

    Raises:
        ValueError: The mark belongs to another simulation, or the number is beyond the next event.
    """
    if isinstance(since, Mark):
        if since.sim is not sim:
            message = f"the mark is one of another simulation, {since.sim.name!r}; give mark(sim)"
            raise ValueError(message)
        return since.sequence
    upcoming = sim.telemetry.sequence
    if not isinstance(since := plain(since), int) or not 0 <= since <= upcoming:
        message = f"since={since!r}; give mark(sim), or a sequence number from 0 to {upcoming}"
        raise ValueError(message)
    return since
