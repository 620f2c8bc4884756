"""Marks, which separate the past events of a simulation from later ones."""

from __future__ import annotations

import msgspec

from foundation_lab.simulation.engine import Simulation
from foundation_lab.units.quantities import plain


class ServiceAtMark(msgspec.Struct, frozen=True):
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
    services: dict[tuple[str, str], ServiceAtMark]
    sim: Simulation


def mark(sim: Simulation) -> Mark:
    """Return a bookmark for the simulation's current time and state.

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
            key: ServiceAtMark(one.up, str(one.health()), one.restart_count)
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
            message = (
                f"This mark belongs to a different simulation, {since.sim.name!r}. Create one for "
                "this simulation with mark(sim)."
            )
            raise ValueError(message)
        return since.sequence
    upcoming = sim.telemetry.sequence
    if not isinstance(since := plain(since), int) or not 0 <= since <= upcoming:
        message = (
            f"since must be a mark(sim) or a sequence number from 0 to {upcoming}, got {since!r}"
        )
        raise ValueError(message)
    return since
