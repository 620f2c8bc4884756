"""Finds the methods of a service that take calls, and wraps those of a user's class."""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping
from functools import partial, wraps
from inspect import getattr_static, iscoroutinefunction, isfunction, isgeneratorfunction, unwrap
from typing import Any, Final

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.service_calls import entrance

Method = Callable[..., Any]

USUAL_CALLS: Final = ("request", "call")
"""The names of the methods through which the built-in services are called."""


def methods_of(cls: type) -> dict[str, Method]:
    """Return the plain methods of a class by name, including the inherited ones."""
    members = {name: getattr_static(cls, name, None) for name in dir(cls)}
    return {name: member for name, member in members.items() if isfunction(member)}


def waits(method: Method) -> bool:
    """Return whether a method is a generator or a coroutine."""
    return isgeneratorfunction(method) or iscoroutinefunction(method)


def mentions(method: Method, attribute: str) -> bool:
    """Return whether the code of a method names an attribute."""
    code = getattr(unwrap(method), "__code__", method.__code__)
    return any(attribute in each.co_names for each in with_inner_code(code))


def declare_entrances(cls: type) -> None:
    """Declare that the public generators of a service run there, and not in their caller.

    A call that is given a function, as that of a pool is, runs its caller's code, and is excepted.
    """
    for base in cls.__mro__:
        for name, member in vars(base).items():
            if isfunction(member) and not name.startswith("_"):
                method = unwrap(member)
                if isgeneratorfunction(method):
                    code = method.__code__
                    parameters = code.co_varnames[1 : code.co_argcount + code.co_kwonlyargcount]
                    entrance(method, partial(_has_no_function, parameters))


def _has_no_function(parameters: tuple[str, ...], variables: Mapping[str, Any]) -> bool:
    return not any(callable(variables.get(name)) for name in parameters)


def guarded(name: str, method: Method) -> Method:
    """Return a method whose calls pass through the `OpenCalls` of their service."""
    if getattr(method, "is_guarded", False):
        return method
    checks_up = mentions(method, "up")

    def call(self: Any, /, *args: Any, **kwargs: Any) -> Generator[Any, Any, Any]:
        work = partial(method, self, *args, **kwargs)
        calls = self._call_guard
        if calls is not None:
            process = calls.sim.active_process
            if process.__class__ is Process and process not in calls.open:
                return (yield from calls.serve(process, name, work, checks_up))
        return (yield from invoke(work))  # the process is already inside the service

    async def awaited_call(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        return await self.sim.do(call(self, *args, **kwargs))

    wrapper: Any = awaited_call if iscoroutinefunction(method) else call
    wrapper.is_guarded = True
    return wraps(method)(wrapper)
