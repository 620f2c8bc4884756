"""Recognises the callers of a custom service that wait where nothing records it."""

from __future__ import annotations

from typing import Final

import simpy
from simpy.events import Condition
from simpy.resources.container import ContainerGet
from simpy.resources.store import StoreGet

from foundation_lab.services.custom.stacks import is_user_code, services_in
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.events import Event
from foundation_lab.simulation.kernel.frames import frames_of
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.waiting import FutureEnd
from foundation_lab.simulation.resources.slots import Slots, Waiter
from foundation_lab.telemetry.real_threads import module_of

_PLAIN_EVENTS: Final = (Event, simpy.Event)
"""The classes of ``sim.event()``. Built-in services, delays and requests use subclasses."""


def is_in_own_queue(caller: Process, service: object) -> bool:
    """Return whether the code of a service makes a caller wait for a plain event or `Slots`."""
    target = lowlevel.awaited_by(caller)
    awaited = target._events if isinstance(target, Condition) else [target]
    if not any(type(each) in _PLAIN_EVENTS or isinstance(each, Waiter) for each in awaited):
        return False
    frames = [each for each in frames_of(caller) if module_of(each) != Slots.__module__]
    if not frames or not is_user_code(frames[-1]):
        return False  # it waits in a built-in service
    return next(iter(services_in(reversed(frames))), service) is service


def may_wait_for(caller: Process, worker: Process) -> bool:
    """Return whether a caller waits for something that a background process may have to provide.

    That is a plain event or a get. It is not a delay, a resource, a built-in service, or the end of
    the worker, which then merely runs a step of the call.
    """
    awaited, seen = [lowlevel.awaited_by(caller)], set()
    while awaited:
        event = awaited.pop()
        if event is worker or id(event) in seen:
            continue
        seen.add(id(event))
        if isinstance(event, Process):
            awaited.append(lowlevel.awaited_by(event))
        elif isinstance(event, Condition):
            awaited += event._events
        elif isinstance(event, FutureEnd):
            # What a coroutine awaits is hidden, but each of its own steps has a `caller`.
            if worker.caller is None:
                return True
        elif type(event) in _PLAIN_EVENTS or isinstance(event, StoreGet | ContainerGet):
            return True
    return False
