"""Leaks: resources that are still in use at the end of a test.

A slot, connection, token or span is *lost* if its holder has ended, and *held* if its holder may
still return it. Living processes and tasks and attached handlers count as held too.
"""

from __future__ import annotations

from collections import Counter, deque
from typing import TYPE_CHECKING, Any, Literal, get_args

import simpy

from foundation_lab.simulation.component import Held
from foundation_lab.simulation.kernel.frames import frames_of
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.waiting import innermost_line
from foundation_lab.simulation.resources.slots import Slots

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.simulation.engine import Simulation

Level = Literal["allow", "lost", "forbid"]
"""What counts as a leak: nothing, lost resources, or held ones too."""

LEVELS: tuple[Level, ...] = get_args(Level)


class LeakError(AssertionError):
    """A resource was not returned; the message names each one and its holder."""


def check_leaks(sim: Simulation, level: Level = "forbid") -> None:
    """Check a simulation for leaked resources.

    A slot, permit, connection, token or span is *lost* if its holder has ended. A slot whose
    request was passed on belongs to its new owner. The slots of SimPy's own resources are checked,
    too.

    Args:
        sim: The simulation.
        level: What to check. ``lost`` requires that no resource is lost. ``forbid`` requires that
            no resource is in use, only daemons are still running, and no event handler is attached.
            ``allow`` checks nothing.

    Raises:
        LeakError: If anything has leaked.
        ValueError: If `level` is unknown.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import check_leaks
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> process = sim.process(db.request())
        >>> sim.run(until=1)
        >>> check_leaks(sim, "lost")  # the slot is in use, but its holder lives
        >>> sim.run()
        >>> check_leaks(sim, "forbid")
    """
    if level not in LEVELS:
        raise ValueError(f"Unknown leaks level {level!r}. Available: {', '.join(LEVELS)}.")
    if level == "allow":
        return
    found = lost(sim) if level == "lost" else held(sim)
    if found:
        what = "can no longer be released" if level == "lost" else "were not released"
        lines = "\n".join(f"  {line}" for line in found)
        allow = '@pytest.mark.lab(leaks="allow")'
        raise LeakError(
            f"The run ended at t={sim.now:.9g} with resources that {what}:\n{lines}\nIf this is "
            f"intended, mark the test with {allow}."
        )


def lost(sim: Simulation) -> list[str]:
    """Return the resources whose holders have ended, in words.

    A slot of a resource is not lost if its request was passed on to a living process.
    """
    return [
        describe_resource(sim, thing)
        for thing in resources_in_use(sim)
        if not can_be_returned(thing)
    ]


def held(sim: Simulation) -> list[str]:
    """Return all resources in use, living processes and tasks, and attached handlers, in words."""
    return [
        *(describe_resource(sim, thing) for thing in resources_in_use(sim)),
        *(f"the {kind} {entry}" for kind, entry in living(sim)),
        *(f"handler {one.id!r} is attached ({one.pattern})" for one in sim.telemetry.handlers()),
    ]


# -- Resources in use ------------------------------------------------------------------------------


class NoHolder(str):
    """Placeholder for a holder that cannot be found among the living processes."""

    __slots__ = ()


def resources_in_use(sim: Simulation) -> Iterator[tuple[str, Any]]:
    """Yield each resource in use with its holder: a process, the main program, or `NoHolder`."""
    inside = callers(sim)
    for component in sim.components.values():
        known = list(inside.get(id(component), ()))
        for what, holder in getattr(component, "held", list[Held])():
            found = holder or (known.pop(0) if known else NoHolder("no living process"))
            yield what, found
    for weak in list(sim.resources):
        resource = weak()
        if isinstance(resource, simpy.Resource):
            what = f"a slot of a {type(resource).__name__} (capacity {resource.capacity})"
            for request in resource.users:
                owner = request.proc or sim.telemetry.main
                yield what, (has_ended(owner) and new_owner(sim, request)) or owner
    for span in sim.telemetry.open_spans:
        yield f"span {span.name!r} is open", span.emitter


def callers(sim: Simulation) -> dict[int, list[Process]]:
    """Return for each component, by its id, the living processes that are calling it.

    They are found in the frames of the processes' generators. A process with several calls is
    listed again at the end for each further one. Requests that are queued for a slot do not count.
    """
    found: dict[int, list[Process]] = {}
    again: dict[int, list[Process]] = {}
    for process in sim.living():
        chain = list(owners(process))
        if chain and isinstance(chain[-1], Slots):
            del chain[-2:]
        for owner, times in Counter(map(id, chain)).items():
            found.setdefault(owner, []).append(process)
            again.setdefault(owner, []).extend([process] * (times - 1))
    return {owner: found[owner] + again[owner] for owner in found}


def owners(process: Process) -> Iterator[Any]:
    """Yield the objects whose methods a process is executing, outermost first."""
    for frame in frames_of(process):
        if "self" in frame.f_locals:
            yield frame.f_locals["self"]


def living(sim: Simulation) -> Iterator[tuple[str, str]]:
    """Yield the processes and tasks that have not ended, except daemons."""
    tasks = Counter(map(str, sim.blocked_tasks()))
    for entry in sim.blocked():
        kind = "task" if tasks[str(entry)] > 0 else "process"
        tasks[str(entry)] -= 1
        yield kind, str(entry)


def can_be_returned(thing: tuple[str, Any]) -> bool:
    """Return whether a resource may still be returned."""
    _, holder = thing
    if isinstance(holder, NoHolder):
        return False
    return not has_ended(holder)


def has_ended(holder: object) -> bool:
    """Return whether a holder is a process or a task that has ended."""
    return not getattr(holder, "is_alive", True)


def new_owner(sim: Simulation, request: Any) -> Process | None:
    """Return the living process that holds the request of one that has ended."""
    for process in sim.living():
        for value in (value for frame in frames_of(process) for value in frame.f_locals.values()):
            if value is request or any(part is request for part in parts(value)):
                return process
    return None


def parts(value: Any) -> Iterable[Any]:
    """Return the items of a collection or a store, or the attributes of another object."""
    if isinstance(value, simpy.Store):
        return value.items
    if isinstance(value, dict):
        return value.values()
    if isinstance(value, list | tuple | set | deque):
        return value
    return () if isinstance(value, simpy.Event) else getattr(value, "__dict__", {}).values()


def describe_resource(sim: Simulation, thing: tuple[str, Any]) -> str:
    """Return one line on a resource and its holder."""
    what, holder = thing
    if isinstance(holder, NoHolder):
        return f"{what}: held by {holder}"
    name = getattr(holder, "name", sim.telemetry.main.name)
    if not can_be_returned(thing):
        return f"{what}: held by {name}, which has ended"
    where = f", at {innermost_line(holder)}" if isinstance(holder, Process) else ""
    return f"{what}: held by {name}{where}"
