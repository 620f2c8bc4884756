"""Finds the work that a process is in the middle of, which no event records until it has ended.

A generator that serves a call keeps the time of its arrival in a local variable, for the event at
its end. Naming that variable therefore states the call, and costs nothing while the model runs::

    @stating_call("arrived")
    def request(self):
        arrived = self.sim.now
        ...

The calls of a user's service pass through such a generator of ours.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias, TypeVar

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import ABANDONED, Process
from foundation_lab.telemetry.events import request

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from types import CodeType

    from foundation_lab.simulation.engine import Simulation

_Function = TypeVar("_Function", bound="Callable[..., Any]")

CALLS: Final = "calls"


class OpenItem(NamedTuple):
    """A request, message, span or call that has not ended.

    Attributes:
        kind: The name of its kind of work, or `CALLS`.
        group: Its client, queue or service; empty for a span.
        start: The time at which it started.
    """

    kind: str
    group: str
    start: float


Reader: TypeAlias = "Callable[[Mapping[str, Any]], OpenItem | None]"
"""Returns the item that a suspended generator works on, given its local variables."""

_READERS: Final[dict[CodeType, Reader]] = {}


def stating(read: Reader) -> Callable[[_Function], _Function]:
    """Return a decorator that declares the work of a generator function, without wrapping it."""

    def register(function: _Function) -> _Function:
        _READERS[function.__code__] = read
        return function

    return register


def stating_call(*starts: str) -> Callable[[_Function], _Function]:
    """Declare a service's method as a call, which began at the first of `starts` that is set."""
    return stating(partial(_call_in, starts))


def items_of(process: Any) -> Iterator[OpenItem]:
    """Yield the work that a process is inside, the outermost first."""
    generator = lowlevel.generator_of(process)
    while getattr(generator, "gi_suspended", False):
        if (read := _READERS.get(generator.gi_code)) and (
            item := read(generator.gi_frame.f_locals)
        ):
            yield item
        generator = generator.gi_yieldfrom


def outermost_calls(sim: Simulation) -> dict[Process, OpenItem]:
    """Return the open calls that stand for requests, because the model has no clients."""
    started = sim.recorder.tables.get(request.Started.event_name)
    if started is not None and started.has_occurred:
        return {}
    calls = {}
    for process in sim.living():
        if call := next((item for item in items_of(process) if item.kind == CALLS), None):
            calls[process] = call
    return {process: call for process, call in calls.items() if not _is_inner(process, calls)}


def arrivals_of_calls(sim: Simulation) -> dict[str, tuple[float, ...]]:
    """Return `Facts.open_calls`."""
    arrivals = defaultdict(list)
    for call in outermost_calls(sim).values():
        arrivals[call.group].append(call.start)
    return {service: tuple(times) for service, times in arrivals.items()}


def callers_of(process: Any) -> Iterator[Any]:
    """Yield the `Process.caller` of a process, then the caller of that, and so on."""
    while type(process) is Process and process.caller is not None:
        yield (process := process.caller)


def _is_inner(process: Process, calls: Mapping[Process, OpenItem]) -> bool:
    return any(caller is ABANDONED or caller in calls for caller in callers_of(process))


def _call_in(starts: tuple[str, ...], variables: Mapping[str, Any]) -> OpenItem | None:
    start = next((variables[name] for name in starts if name in variables), None)
    return None if start is None else OpenItem(CALLS, variables["self"].name, float(start))
