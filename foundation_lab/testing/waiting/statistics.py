"""Explains that a wait cannot follow the metrics of objectives, such as ``web.p99``.

They summarise a finished run, whereas a wait needs a value after every step.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab._user_code.own_code import is_built_in
from foundation_lab.errors import UnknownName
from foundation_lab.recording.objectives.names import split, unit_of
from foundation_lab.services.service import Service
from foundation_lab.testing.waiting.service_waits import metrics_of

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


def refuse_statistic(sim: Simulation, name: str) -> None:
    """Refuse the name of a statistic, unless something may yet report a value under it.

    An application may do so at any time, in an event or a health check. So may a service with a
    `metrics` method of its own. Unlike ``web``, even ``journeys.web`` is a valid name for an event.

    Raises:
        UnknownName: The wait could only time out.
    """
    advice = advice_on_statistic(name)
    if advice is None or name in metrics_of(sim, name):
        return
    whose = split(name)[0]
    owners = [component for (_, own_name), component in sim.components.items() if whose == own_name]
    reporters = (getattr(owner, "metrics", Service.metrics) for owner in owners)
    if (owners or not whose) and all(map(is_built_in, reporters)):
        raise UnknownName(advice)


def advice_on_statistic(name: str) -> str | None:
    """Return what to do instead of waiting for a name, if objectives accept its key."""
    if unit_of(split(name)[1]) is None:
        return None
    return (
        f"{name!r} summarises a whole run, so a wait cannot follow it. Run the simulation and use "
        f"lab.gate(sim.recording, at_most={{{name!r}: ...}}), or wait for a single event, as in "
        "assert_event('request.finished', duration=lambda seconds: seconds > 1)."
    )
