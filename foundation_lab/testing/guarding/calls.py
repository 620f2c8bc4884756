"""Finds the calls of services that a test made, but never started.

A call such as ``db.request()`` only makes a generator, which does nothing until a process runs it.
Python warns of a coroutine that was never awaited, but not of such a generator. So the fixture
`sim` wraps these methods of each component; other simulations do not pay for that. Unlike the
ending of a run, it also sees the calls that a test makes between runs, or stores and forgets.
"""

from __future__ import annotations

import sys
import warnings
from functools import cache, wraps
from inspect import getattr_static, isgeneratorfunction
from itertools import islice
from types import CodeType, FunctionType, MethodType
from typing import Any, NamedTuple

from foundation_lab.services import Server
from foundation_lab.simulation.component import Component
from foundation_lab.simulation.ending.call_watch import is_unstarted
from foundation_lab.simulation.engine import Simulation
from foundation_lab.testing.guarding.activity import unstarted
from foundation_lab.testing.guarding.vacuous import VacuousWait


class Place(NamedTuple):
    """A line of code that calls a method of a component."""

    code: CodeType
    line: int
    method: str


class CallLedger:
    """The calls of a simulation's components, from places whose calls have not started so far.

    Code may well prepare a call and then decide against it, so a place is in doubt only if none of
    its calls started. Its later calls then need not be kept alive.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._open: dict[int, tuple[Place, Any]] = {}
        self._sound: set[Place] = set()

    def follow(self, component: Component) -> None:
        """Note the calls of a component from now on."""
        attributes = getattr(component, "__dict__", None)
        for name in _call_methods(type(component)) if attributes is not None else ():
            vars(component).setdefault(name, MethodType(self._noting(component, name), component))
        if isinstance(component, Server):
            vars(component).setdefault("endpoint", self._following_endpoints(component))

    def settle(self, call: object) -> None:
        """Take a call as started, because it was handed over to be run."""
        if id(call) in self._open:
            place, _ = self._open.pop(id(call))
            self._sound.add(place)

    def warn_of_unstarted(self, test: str) -> None:
        """Warn of calls that were dropped, and of a test's processes if the simulation never ran.

        Args:
            test: The name of the test's function.
        """
        waiting = unstarted(self._sim)
        started = [call for _, call in self._open.values() if not is_unstarted(call)]
        own = [each for each in waiting if f"{test}.<locals>." in each.__qualname__]
        for work in [] if self._sim._runs else waiting:
            if id(work) in self._open or work in own:
                message = (
                    f"the test started {work.__qualname__.rpartition('<locals>.')[2]}(), but never "
                    "ran the simulation, so it did nothing; call sim.run() or clock.advance(...)"
                )
                warnings.warn(message, VacuousWait, stacklevel=2)
                break
        for call in started + waiting:
            self.settle(call)
        for place in dict.fromkeys(place for place, _ in self._open.values()):
            if place not in self._sound:
                _warn_at(place)

    def _noting(self, component: Component, name: str) -> Any:
        cls = type(component)

        @wraps(getattr(cls, name))
        def call(self_: Any, /, *args: Any, **kwargs: Any) -> Any:
            method = getattr(cls, name)  # the test may have patched it since
            bound = MethodType(method, self_) if isinstance(method, FunctionType) else method
            result = bound(*args, **kwargs)
            caller = sys._getframe(1)
            self._note(Place(caller.f_code, caller.f_lineno, f"{self_.name}.{name}"), result)
            return result

        return call

    def _following_endpoints(self, server: Server) -> Any:
        """Return the method `endpoint` of a server, whose functions note their calls."""

        @wraps(server.endpoint)
        def endpoint(*args: Any, **kwargs: Any) -> Any:
            request: Any = type(server).endpoint(server, *args, **kwargs)

            @wraps(request)
            def call(*args: Any, **kwargs: Any) -> Any:
                result, caller = request(*args, **kwargs), sys._getframe(1)
                self._note(Place(caller.f_code, caller.f_lineno, request.name), result)
                return result

            return call

        return endpoint

    def _note(self, place: Place, call: object) -> None:
        for _, earlier in list(islice(reversed(self._open.values()), _LOOKED_AT)):
            if not is_unstarted(earlier):
                self.settle(earlier)
        if place not in self._sound and is_unstarted(call):
            self._open[id(call)] = (place, call)


_LOOKED_AT = 8
"""Number of the latest calls that each new call examines; nested calls start within a few."""


def _warn_at(place: Place) -> None:
    message = (
        f"{place.method}() was called, but the call never started, so it did nothing. Give it to "
        "sim.process(...), write 'yield from' before it in a process, or return it from the "
        "function that a service calls; to drop it on purpose, call its close()"
    )
    warnings.warn_explicit(message, VacuousWait, place.code.co_filename, place.line)


@cache
def _call_methods(cls: type) -> list[str]:
    """Return the public methods of a class that return a generator."""
    methods = {name: getattr_static(cls, name) for name in dir(cls) if not name.startswith("_")}
    return [
        name
        for name, method in methods.items()
        if isinstance(method, FunctionType)
        and (isgeneratorfunction(method) or _returns_a_generator(method))
    ]


def _returns_a_generator(method: FunctionType) -> bool:
    if not method.__module__.startswith("foundation_lab."):
        return False
    returned = str(method.__annotations__.get("return"))
    return returned.startswith("Generator[") and returned.endswith("]")
