"""Recognises callers that wait for a background process, without having handed it a job."""

from __future__ import annotations

from typing import Final

import simpy
from simpy.events import Condition
from simpy.resources.container import ContainerGet
from simpy.resources.store import StoreGet

from foundation_lab.simulation.kernel.events import Event
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.waiting import FutureEnd

_PLAIN_EVENTS: Final = (Event, simpy.Event)
"""The classes of ``sim.event()``. Built-in services, delays and requests use subclasses."""


def may_wait_for(caller: Process, worker: Process) -> bool:
    """Return whether a caller waits for something that a background process may have to provide.

    That is a plain event or a get. It is not a delay, a resource, a built-in service, or the end of
    the worker, which then merely runs a step of the call.
    """
    awaited, seen = [caller._target], set()
    while awaited:
        event = awaited.pop()
        if event is worker or id(event) in seen:
            continue
        seen.add(id(event))
        if isinstance(event, Process):
            awaited.append(event._target)
        elif isinstance(event, Condition):
            awaited += event._events
        elif isinstance(event, FutureEnd):
            # What a coroutine awaits is hidden, but each of its own steps has a `caller`.
            if worker.caller is None:
                return True
        elif type(event) in _PLAIN_EVENTS or isinstance(event, StoreGet | ContainerGet):
            return True
    return False
