"""Events of SimPy models; they are emitted only within `foundation_lab.lab.record`.

A SimPy model does not state its unit of time, so times and durations are the model's own numbers.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, ClassVar, Final

from foundation_lab.telemetry.event import (
    NAMESPACE,
    Count,
    Event,
    Label,
    Measurement,
    OptionalLabel,
    Ratio,
)

PREFIX: Final = "foundation.simpy."
"""The beginning of the names of these events."""

UNKNOWN_FIGURES: Final = "figures of"
"""The beginning of a recording's notes on resources whose changes were ``lost``."""

ModelTime = Annotated[float, Measurement("{time}")]


class ResourceChanged(Event, frozen=True):
    """A resource, store or container of a SimPy model changed; `change` says how.

    Most changes concern a request. `action` is then ``request``, ``put`` or ``get``, `owner` is the
    process that asked, and `request` numbers the requests of the run from 1. If the request was
    ``requested``, ``granted`` or ``withdrawn``, `duration` is its wait so far. If it was
    ``released`` or ``preempted``, `duration` is how long it held its slot.

    Three changes correct an earlier one. ``returned`` undoes a withdrawal of the same instant,
    because the request only moved within its queue, or its process asked again. ``merged`` undoes a
    new request, because it only replaces one that its process withdraws. ``declined`` turns a grant
    into a withdrawal, because the process left at the same instant, before it learned of the grant.

    The first change of a resource is ``created``; `duration` is then its age, and `action` its
    kind. ``adjusted`` means that the model changed a capacity, a level or the items. ``lost`` means
    that earlier changes were missed: those of the level if `action` is ``level``, and also those of
    requests if it is ``all``.

    `level` (the slots in use, the items or the amount), `waiting` and `capacity` are the values
    after the change.
    """

    event_name: ClassVar[str] = "foundation.simpy.resource"

    resource: Label
    change: Label
    action: Label
    owner: OptionalLabel
    request: Count
    duration: ModelTime
    level: Ratio
    waiting: Count
    capacity: Ratio


class ProcessChanged(Event, frozen=True):
    """A process of a SimPy model started, ended or failed.

    `name` is that of its generator function, `number` counts the processes of the run from 1, and
    `duration` is its lifetime so far.
    """

    event_name: ClassVar[str] = "foundation.simpy.process"

    name: Label
    change: Label
    number: Count
    duration: ModelTime


class PriorityGiven(Event, frozen=True):
    """The request with the number `request` has a priority; smaller is more urgent."""

    event_name: ClassVar[str] = "foundation.simpy.priority"
    added_in_revision: ClassVar[int] = 3

    request: Count
    priority: Ratio


class ProcessWaited(Event, frozen=True):
    """A process ended its wait for a plain event (not a timeout, process, request, get or put)."""

    event_name: ClassVar[str] = "foundation.simpy.wait"
    added_in_revision: ClassVar[int] = 3

    name: Label
    duration: ModelTime


def is_simpy_model(event_names: Iterable[str]) -> bool:
    """Return whether a run with these events is a SimPy model, whose unit of time is unknown.

    A run that also has services or workloads of this package counts in seconds.
    """
    own = [name for name in event_names if name.startswith(f"{NAMESPACE}.")]
    return bool(own) and all(name.startswith(PREFIX) for name in own)
