"""Components, the named parts of a simulation with invariants, their faults, and who uses them.

The owner of a lease or a slot is a process or a task. When it ends, the resources that it holds are
reclaimed, with two exceptions. If a caller waits for its result, the caller becomes the owner of
all of them. Otherwise, the resources that it returns pass to the process or task that started the
task or waits for the process.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, TypeAlias

from simpy.events import Condition

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.process import Process

_FEW_FAULTS: Final = 20


class Held(NamedTuple):
    """A slot, connection or other resource of a component that is in use.

    Attributes:
        what: Description of the resource.
        holder: The process or task that uses it; ``None`` if unknown.
    """

    what: str
    holder: Owner | None


class Component(Protocol):
    """Interface of the parts of a simulation: a name, a kind, a state and invariants."""

    @property
    def name(self) -> str:
        """Name of the component."""

    @property
    def kind(self) -> str:
        """Kind of the component: ``backend``, ``circuit_breaker``, ..."""

    @property
    def status(self) -> str:
        """Current state, in a word or two."""

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""


class FaultLedger:
    """The faults of one simulation: their ids and the active injections.

    Attributes:
        active: The active injections, in the order in which they began.
        leaves_own_out: Whether the caller passed ``faults=False``; see `faults.outside`.
        from_outside: The caller's changes, for the facts of the run.
    """

    def __init__(self) -> None:
        self.active: dict[str, Any] = {}
        self.leaves_own_out = False
        self.from_outside: StoredFaults | None = None
        self._taken: dict[str, bool] = {}
        self._numbers: dict[str, int] = {}
        self._planned_with: dict[str, tuple[str, ...]] = {}
        self._left_out: str | None = None
        self._leaves_all_out = False
        self._admits_new = True
        self._most_active = math.inf
        self._kept: Collection[tuple[str, int]] | None = None
        self._due: Counter[str] = Counter()

    def plan_id(self, kind: str, name: str, when: str) -> str:
        """Return a new unique id for a planned fault."""
        fault_id = self._free(f"{kind}:{name}:{when}")
        self._taken[fault_id] = False
        return fault_id

    def occurrence_id(self, plan: str) -> str:
        """Return the id of the next occurrence of a planned fault; the first has the plan's id."""
        if self._taken[plan]:
            plan = self._free(plan)
        self._taken[plan] = True
        return plan

    def join(self, plans: Sequence[str]) -> None:
        """Note that these plans are one fault on several targets."""
        self._planned_with |= dict.fromkeys(plans, tuple(plans))

    def leave_out(self, plan: str) -> None:
        """Keep a fault from beginning on any of its targets; all ids and streams stay the same."""
        self._left_out = plan

    def leave_all_out(self) -> None:
        """Keep every fault from beginning, also those that are planned later."""
        self._leaves_all_out = True

    def keep_only(self, occurrences: Collection[tuple[str, int]]) -> None:
        """Let only some occurrences begin, each given by its plan and its number from 1."""
        self._kept = occurrences

    def admit_no_new(self) -> None:
        """Keep the faults that have not occurred yet from beginning; the others may recur.

        Those that never end do not pile up without limit, as each makes every step slower.
        """
        self._admits_new, self._most_active = False, 2 * len(self.active) + _FEW_FAULTS

    def may_begin(self, plan: str) -> bool:
        """Count an occurrence of a plan that is due, and return whether it begins."""
        self._due[plan] += 1
        if self._kept is not None and (plan, self._due[plan]) not in self._kept:
            return False
        may_recur = self._taken[plan] and len(self.active) < self._most_active
        return not self.is_left_out(plan) and (self._admits_new or may_recur)

    def is_left_out(self, plan: str) -> bool:
        """Return whether a plan does not begin."""
        return self._leaves_all_out or plan in self.left_out

    @property
    def left_out(self) -> tuple[str, ...]:
        """The plans of the fault that was given to `leave_out`."""
        return () if self._left_out is None else self.planned_with(self._left_out)

    def planned_with(self, plan: str) -> tuple[str, ...]:
        """Return the plans of one fault on all its targets, given any of them."""
        return self._planned_with.get(plan, (plan,))

    def _free(self, plain: str) -> str:
        number = self._numbers.get(plain, 1)
        while (fault_id := plain if number == 1 else f"{plain}#{number}") in self._taken:
            number += 1
        self._numbers[plain] = number
        return fault_id


if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from foundation_lab.recording.manifest.schema import StoredFaults
    from foundation_lab.simulation.coroutines import TaskEmitter

    Owner: TypeAlias = Process | TaskEmitter
else:
    Owner = Process  # `inspect.signature` evaluates types, and the tasks' module imports this one


# -- Owners of leases and slots --------------------------------------------------------------------


def new_owner_of(owner: Owner, thing: object) -> Owner | None:
    """Return the new owner of a thing held by `owner` at its end; ``None`` if it is reclaimed."""
    new_owner: Owner | None = owner
    while new_owner is not None and not new_owner.is_alive:
        new_owner = (
            _new_owner_after_process(new_owner, thing)
            if isinstance(new_owner, Process)
            else new_owner.new_owner(thing)
        )
    return new_owner


def returns(result: object, thing: object) -> bool:
    """Return whether a result is the thing, contains it, or has it as an attribute.

    Collections are searched, also as attributes, but not the attributes of attributes: one of these
    objects may be the service that granted the lease, which refers to all its leases.
    """
    return _contains(result, thing) or any(_contains(part, thing) for part in _attributes(result))


# -- private -----------------------------------------------------------------------------------


def _contains(result: object, thing: object, levels: int = 3) -> bool:
    if result is thing:
        return True
    if isinstance(result, Mapping):
        result = result.values()
    elif not isinstance(result, list | tuple | set | frozenset | deque):
        return False
    return levels > 0 and any(_contains(part, thing, levels - 1) for part in result)


def _attributes(result: object) -> Iterator[object]:
    yield from getattr(result, "__dict__", {}).values()
    for base in type(result).__mro__:
        names = base.__dict__.get("__slots__", ())
        for name in (names,) if isinstance(names, str) else names:
            yield getattr(result, name, None)


def _new_owner_after_process(process: Process, thing: object) -> Owner | None:
    if not process.ok:
        return None
    if process.caller is not None:
        return process.caller or None
    return _receiver(process) if returns(process.value, thing) else None


def _receiver(process: Process) -> Owner | None:
    """Return the process or task that waits for the end of a process."""
    sim = process.env
    loop = sim.coroutine_runner.loop
    tasks = [] if loop is None else loop.pending_tasks()
    waits = {other: lowlevel.awaited_by(other) for other in sim.living()}
    waits |= {
        task.emitter: getattr(task._fut_waiter, "event", None)
        for task in tasks
        if hasattr(task, "emitter")
    }
    return next((owner for owner, event in waits.items() if _waits(event, process)), None)


def _waits(target: object, process: Process) -> bool:
    return target is process or (isinstance(target, Condition) and process in target._events)
