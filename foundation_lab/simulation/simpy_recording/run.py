"""The recording of one environment."""

from __future__ import annotations

import math
import warnings
from array import array
from functools import partial
from itertools import count
from numbers import Real
from typing import TYPE_CHECKING, Any, Final

import msgspec
import simpy
from simpy.events import Condition

from foundation_lab.errors import DoubtfulResult, warn_without_failing
from foundation_lab.simulation.checks.model_call import current_call
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.watching.names import CreationSite, ResourceNames
from foundation_lab.simulation.resources.watching.watch import (
    ContainerWatch,
    SlotWatch,
    StoreWatch,
    other_references,
)
from foundation_lab.simulation.simpy_recording.assigned_items import AssignedItems
from foundation_lab.simulation.simpy_recording.model_bus import ModelBus
from foundation_lab.simulation.simpy_recording.plain_events import EventCallbacks
from foundation_lab.simulation.simpy_recording.races import Races
from foundation_lab.simulation.simpy_recording.stores import ItemStays
from foundation_lab.telemetry.application.listeners import receiver
from foundation_lab.telemetry.entity_facts import EntityFacts
from foundation_lab.telemetry.events.simpy import (
    UNKNOWN_FIGURES,
    PriorityGiven,
    ProcessChanged,
    ProcessWaited,
    ResourceChanged,
)
from foundation_lab.telemetry.masking import message_of
from foundation_lab.units.model_time import warn_if_warm_up_is_idle

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording
    from foundation_lab.units.model_time import TimeUnit

_WATCHES: Final[dict[str, type[ContainerWatch]]] = {"resource": SlotWatch, "store": StoreWatch}

_LONGEST_LINEAGE: Final = 12
"""Enough for a dozen stages. Without a limit, a lineage would grow with the run in a model whose
every arrival starts the next one."""

_REPLACED_LIST: Final = (
    "the model replaced the list of users or a queue; change the list in place, as in "
    "queue[:] = ..., or set the class attribute PutQueue to a subclass of list"
)
_OWN_GRANTS: Final = (
    "the model added users that were not in the queue; take slots with request(), and "
    "remove a request from the queue only after its grant"
)
_NEW_ITEMS: Final = (
    "the model replaced the list of items during the run, so the level is unknown; change the "
    "list in place, as in store.items[:] = ..."
)


class NotRecorded(DoubtfulResult, RuntimeWarning):
    """A part of a SimPy model, or an event of an application, is missing from its recording."""


class RecordedRun:
    """Records the resources and processes of one environment.

    A resource is named at its first use, because no variable holds it while it is constructed.
    Uses during the setup of the model, such as filling a store, are held back until it runs.

    Attributes:
        env: The environment of the model.
        sim: The simulation that records: the environment itself, if it is one.
        request_numbers: The numbers of further requests.
        requesters: See `Facts.requesters`.
        living: The name, number, start and callbacks of each process that has not ended.
        ends: By the number of a process, the time at which it ended; infinite if it has not.
        sleeps: See `EntityFacts`.
        races: The races of its processes against timers.
        in_own_unit: The latest recording, before its times were converted to seconds.
    """

    def __init__(
        self,
        env: Any,
        name: str,
        seed: int,
        warm_up: float | None,
        row_limit: int | None,
        *,
        time_unit: TimeUnit | None,
    ) -> None:
        self.env = env
        self._time_unit = time_unit
        self._start = float(env._now)
        is_simulation = isinstance(env, Simulation)
        self.sim: Simulation = (
            env
            if is_simulation
            else Simulation(seed, name=name, initial_time=self._start, row_limit=row_limit)
        )
        self.sim.only_records = not is_simulation
        if warm_up is not None:  # rates must not count the time before the start
            warn_if_warm_up_is_idle(warm_up, self.sim.clock_began_at)
            warm_up = max(warm_up, self.sim.clock_began_at)
        self.sim.warm_up = warm_up
        self.sim.end_of_run_checks.plausibility.watch(env)
        self.request_numbers = count(1)
        self.sim.facts_of_simpy_model = self._facts
        self.requesters = array("I")
        self._starters, self._awaited, self._joined = array("i"), array("i"), array("i")
        self._askers, self._unattended, self._span_ends = array("i"), array("i"), array("i")
        self.sleeps = array("d")
        self.ends = array("d", [math.inf])
        self._handovers = array("i")
        self._names = ResourceNames()
        self._first_functions: dict[str, str] = {}
        self._watches: dict[int, ContainerWatch] = {}
        self._unnamed: dict[ContainerWatch, CreationSite] = {}
        self._held_back: list[tuple[ContainerWatch, tuple[Any, ...]]] = []
        self._first_states: dict[ContainerWatch, tuple[float, float]] = {}
        self._assigned = AssignedItems(env, self.name_resources)
        self._lost: set[tuple[ContainerWatch, str]] = set()
        self.living: dict[Any, tuple[str, int, float, list[Any]]] = {}
        self.races = Races(self)
        self._emit_process: Callable[..., object] = self.sim.telemetry.emitting(ProcessChanged)
        self._emit_wait: Callable[..., object] = self.sim.telemetry.emitting(ProcessWaited)
        self._emit_priority: Callable[..., object] = self.sim.telemetry.emitting(PriorityGiven)
        self._woken: dict[Any, float] = {}
        self._ended = self._process_ended
        self._has_begun = False
        self.in_own_unit: Recording | None = None
        self._final: Recording | None = None
        self._bus: ModelBus | None = None
        self._outer_receiver = receiver()
        if is_simulation:
            env.telemetry.span_ended = self.span_ended

    # -- Resources -----------------------------------------------------------------------------

    def watch(self, resource: Any, kind: str) -> None:
        """Record a new resource from now on."""
        watch = _WATCHES.get(kind, ContainerWatch)(self, resource, kind)
        if isinstance(watch, StoreWatch):
            watch.ledger = ItemStays(self, resource)
        self._watches[id(resource)] = watch
        self._unnamed[watch] = CreationSite(resource, kind)

    def assign(self, resource: Any, name: str, value: Any) -> None:
        """Set the capacity, level or items of a resource on behalf of the model."""
        watch = self._watches.get(id(resource))
        self.adjust(watch, partial(vars(resource).update, {name: value}))
        if isinstance(watch, StoreWatch):
            watch.ledger.compare()
            if watch.has_foreign_items:
                self._assigned.add(watch)

    def adjust(self, watch: ContainerWatch | None, change: Callable[[], Any]) -> Any:
        """Make a change to a resource on behalf of the model, and return its result."""
        if watch in self._unnamed and float(self.env._now) != watch.created:
            self.name_resources()
        result = change()
        if watch is not None and (watch.name is not None or watch in self._first_states):
            watch.adjusted()
        return result

    def emit_before_name(self, watch: ContainerWatch, _name: None, *fields: Any) -> None:
        """Emit a change of a resource that has no name yet."""
        self._first_states.setdefault(watch, watch.state)
        self._held_back.append((watch, fields))
        is_setup = not self._has_begun and self.env._active_proc is None
        if not is_setup or float(self.env._now) != self._start:
            self.name_resources(len(self._held_back) - 1)

    def name_resources(self, from_setup: int | None = None) -> None:
        """Name the new resources, and emit their creation and the changes that were held back.

        Args:
            from_setup: How many of these changes are from the setup; all by default.
        """
        unnamed, self._unnamed = self._unnamed, {}
        changes, self._held_back = self._held_back, []
        if not unnamed:
            return
        emit = self.sim.telemetry.emitting(ResourceChanged)
        now = self._now()
        self.sim._now = self._start if changes[:from_setup] and self.sim is not self.env else now
        for watch, name in zip(unnamed, self._names.of(list(unnamed.values())), strict=True):
            watch.name, watch.emit = name, emit
            watch.follow_new_queue()
            level, capacity = self._first_states.pop(watch, watch.state)
            age = max(float(self.sim._now) - watch.created, 0.0)
            emit(name, "created", watch.kind, None, 0, age, level, 0, capacity)
        for place, (watch, fields) in enumerate(changes):
            if place == from_setup:
                self.sim._now = now
            watch.emit(watch.name, *fields)
        self.sim._now = now

    def released(self, request: int, process: Any) -> None:
        """Note the process that ends a hold, and those between it and the one that began it."""
        releaser = self.number_of(process)
        if request and releaser and releaser != (requester := self.requesters[request - 1]):
            lineage = self.lineage_of(process)
            between = lineage[: lineage.index(requester)] if requester in lineage else []
            for carrier in dict.fromkeys([releaser, *between]):
                self._handovers.extend((request, carrier))

    def priority_given(self, request: int, priority: object) -> None:
        """Record the priority of a request, if it is a number."""
        if isinstance(priority, Real):
            self._emit_priority(request, float(priority))

    # -- Processes -----------------------------------------------------------------------------

    def process_started(self, process: Any, name: str, function: str) -> None:
        """Record a new process.

        Args:
            process: The process.
            name: Its name, such as ``run``.
            function: The qualified name of its generator function. It gives the name, such as
                ``Truck.run``, if another function has the short one already.
        """
        if self._first_functions.setdefault(name, function) != function:
            name = ".".join(function.replace(".<locals>", "").split(".")[-2:])
        now = self.env._now
        if self._held_back and now != self._start:
            self.name_resources()
        living, starter = self.living, self.env._active_proc
        number, callbacks = len(self.ends), process.callbacks
        living[process] = name, number, now, callbacks
        self._starters.append(living[starter][1] if starter in living else 0)
        self.ends.append(math.inf)
        self.sim._now = now
        self._emit_process(name, "started", number, 0.0)
        callbacks.append(self._ended)
        if self._bus is not None:
            self._bus.process_started(process)

    def own_number(self, process: Any) -> int:
        """Return the number of a process; 0 if it is not recorded."""
        return self.living[process][1] if process in self.living else 0

    def lineage_of(self, process: Any) -> list[int]:
        """Return the numbers of a process, of the one that started it, and so on."""
        numbers, number = list[int](), self.own_number(process)
        while number and len(numbers) < _LONGEST_LINEAGE:
            numbers.append(number)
            number = self._starters[number - 1]
        return numbers

    def number_of(self, process: Any) -> int:
        """Return the number of the process on whose behalf one acts; 0 if it is not recorded."""
        if process not in self.living:
            return 0
        _, number, _, callbacks = self.living[process]
        return self.principal_of(process) if len(callbacks) > 1 else number

    def requested_by_awaited(self, request: int, process: Any) -> int:
        """Note a request of a process that something waits for, and return its principal."""
        _, number, _, callbacks = self.living[process]
        waiter = getattr(callbacks[1], "__self__", None)
        caller = self.living.get(waiter) if isinstance(waiter, simpy.Process) else None
        if caller and caller[1] == self._starters[number - 1] and len(caller[3]) == 1:
            principal = caller[1]  # the usual case: a call by a process that nothing waits for
            self._awaited.append(number)
        else:
            principal = self.principal_of(process)
            if self._is_awaited(number, callbacks):
                self._awaited.append(number)
        if principal != number:
            self._askers.fromlist([request, number])
        return principal

    def principal_of(self, process: Any) -> int:
        """Return the number of the outermost process that waits for a process as for a call."""
        seen = {process}
        while (caller := self._waiter_of(process)) is not None and caller not in seen:
            seen.add(process := caller)
        return self.living[process][1]

    def _waiter_of(self, event: Any) -> Any:
        """Return the process that waits for an event, or for the first of it and a timeout."""
        for callback in event.callbacks or ():
            waiter = getattr(callback, "__self__", None)
            if isinstance(waiter, simpy.Event) and waiter in self.living:
                return waiter
            if isinstance(waiter, Condition) and all(
                each is event or isinstance(each, simpy.Timeout) for each in waiter._events
            ):
                return self._waiter_of(waiter)
        return None

    def _is_awaited(self, number: int, callbacks: list[Any] | None) -> bool:
        """Return whether the starter of a process is behind some callbacks, or their conditions."""
        for callback in reversed(callbacks or ()):
            waiter = getattr(callback, "__self__", None)
            if isinstance(waiter, simpy.Process):
                known = self.living.get(waiter)
                if known and known[1] == self._starters[number - 1]:
                    return True
            elif isinstance(waiter, Condition) and waiter.callbacks is not callbacks:  # noqa: SIM102
                if self._is_awaited(number, waiter.callbacks):
                    return True
        return False

    def wait_ended(self, number: int, request: Any) -> None:
        """Note a request that is granted or withdrawn, if no process waits for it."""
        if _is_part_of(request, getattr(request.proc, "_target", None)):
            return
        waiters = (getattr(callback, "__self__", None) for callback in request.callbacks or ())
        if not any(isinstance(waiter, simpy.Event) for waiter in waiters):
            self._unattended.append(number)

    def process_waited(self, process: Any, began: float) -> None:
        """Record that a plain event has ended a wait; simultaneous waits count once."""
        now = self.env._now
        began = max(began, self._woken.get(process, began))
        if now > began and process in self.living:
            if self._held_back:
                self.name_resources()
            self._woken[process] = self.sim._now = now
            self._emit_wait(self.living[process][0], now - began)

    def _process_ended(self, process: Any) -> None:
        if self._woken:
            self._woken.pop(process, None)
        if self._held_back:
            self.name_resources()
        if self._bus is not None:
            self._bus.process_ended(process)
        name, number, began, callbacks = self.living.pop(process)
        if len(callbacks) > 1 and self._is_awaited(number, callbacks):
            self._joined.append(number)
        now = self.ends[number] = self.sim._now = self.env._now
        self._emit_process(name, "ended" if process._ok else "failed", number, now - began)

    # -- The model's own events ----------------------------------------------------------------

    def bus(self) -> ModelBus | None:
        """Return the bus for an event that is emitted while this environment is running.

        A `Simulation` receives such events itself. That includes one which the model is running
        inside one of its processes.
        """
        inner = receiver()
        if inner is self._outer_receiver:
            inner = None
        if self.sim is self.env or (inner and inner._clock.run_observers.is_running):
            return None
        if self._bus is None:
            self._bus = self.sim.end_of_run_checks.plausibility.bus = ModelBus(self)
            if (call := current_call()) is not None:  # only spans can be followed beyond the run
                call.last_plain_run = self
        return self._bus

    def catch_up(self) -> None:
        """Prepare to record an event at the model's current time."""
        if self._held_back:
            self.name_resources()
        self.sim._now = self._now()

    def span_ended(self, sequence: int) -> None:
        """Note that the active process has run the span that ended with this event."""
        if number := self.own_number(self.env._active_proc):
            self._span_ends.extend((sequence, number))

    # -- The run -------------------------------------------------------------------------------

    def begin(self) -> None:
        """End the setup of the model."""
        self._has_begun, self._outer_receiver = True, receiver()
        if self.sim is not self.env:  # the model has handled the exception of an earlier `run`
            self.sim.failure, self.sim.stopped = None, False
        self.name_resources()
        self._assigned.compare()

    def recording(self) -> Recording:
        """Return the recording so far, or the final one."""
        if self._final is not None:
            return self._final
        self.name_resources()
        self._assigned.compare()
        self.sim._now = self._now()
        for watches, what, _ in self._losses():
            for watch in watches:
                if (watch, what) not in self._lost:
                    self._lost.add((watch, what))
                    watch.lost(what)
        if self._bus is not None:
            self.sim.recorder.flush()  # so that the facts count every lost value
        recording = self.in_own_unit = self.sim.recording
        if self.sim is not self.env:
            has_run = self._has_begun or self.env.now != self._start
            recording.facts = msgspec.structs.replace(recording.facts, has_run=has_run)
        return self.in_seconds(recording)

    def in_seconds(self, recording: Recording) -> Recording:
        """Convert a recording of `sim` from the model's time unit, if it has declared one."""
        from foundation_lab.recording.frames.time_units import with_time_unit  # noqa: PLC0415  (polars is heavy)

        return with_time_unit(recording, self._time_unit)

    def fail(self, error: BaseException) -> None:
        """Mark the recording as partial, because an exception ended the model."""
        if isinstance(error, KeyboardInterrupt):
            self.sim.stopped = self.sim.end_of_run_checks.is_interrupted = True
        elif not isinstance(error, SystemExit):
            self.sim.failure = f"{type(error).__name__}: {message_of(error)}"

    def finish(self) -> None:
        """Stop recording; the model may continue."""
        if self._final is not None:
            return
        self._end_open_waits()
        self.name_resources()
        self._assigned.compare()
        self.sim.facts_of_simpy_model = self._facts().copy  # later changes are not recorded
        self._final = self.recording()
        self._assigned.close()
        self._emit_process = self._emit_wait = self._emit_priority = _ignore
        for watch in self._watches.values():
            watch.emit = _ignore
        notes = tuple(
            f"{UNKNOWN_FIGURES} {', '.join(str(each.name) for each in watches[:3])} "
            f"are unknown: {reason}"
            for watches, _, reason in self._losses()
            if watches
        )
        if notes:
            self._final.facts = msgspec.structs.replace(self._final.facts, notes=notes)
        for note in notes:
            warnings.warn(note, NotRecorded, stacklevel=1)
        self.sim.telemetry.span_ended = None
        if self._bus is not None:
            self._bus.seal()
        self.warn_of_losses()

    def warn_of_losses(self) -> None:
        """Warn about the model's own events and values that were lost since the last call."""
        for message in () if self._bus is None else self._bus.losses.new_warnings():
            warn_without_failing(message, NotRecorded)

    def _facts(self) -> dict[str, Any]:
        """Return the fields of `Facts` that say what the events of the model do not."""
        incomplete = {watch for watches, _, _ in self._losses() for watch in watches}
        stores = [
            (watch.name, watch.ledger)
            for watch in self._watches.values()
            if isinstance(watch, StoreWatch) and watch.name and watch not in incomplete
        ]
        awaited_now = (
            number
            for _, number, _, callbacks in self.living.values()
            if self._is_awaited(number, callbacks)
        )
        return {
            "requesters": self.requesters.tobytes(),
            "stores": tuple(ledger.facts(name) for name, ledger in stores),
            "handovers": self._handovers.tobytes(),
            "entities": EntityFacts(
                starters=self._starters.tobytes(),
                awaited=self._awaited.tobytes(),
                joined=(self._joined + array("i", awaited_now)).tobytes(),
                askers=self._askers.tobytes(),
                unattended=self._unattended.tobytes(),
                sleeps=self.sleeps.tobytes(),
                span_ends=self._span_ends.tobytes(),
                is_plain=self._bus is not None,
                won_by_timers=self.races.facts(),
            ),
        }

    def _end_open_waits(self) -> None:
        """Record the waits for plain events that are still going on.

        An event that the model has not kept can never occur; its process has merely stopped.
        """
        if self.sim is self.env or not math.isfinite(self.env._now):
            return
        for process in self.living:
            waiters = getattr(process._target, "callbacks", None)
            if not isinstance(waiters, EventCallbacks):
                continue
            if other_references(vars(process), "_target"):
                waiters.end_waits(self)
            else:
                waiters.wait_for_ever(self)

    def _losses(self) -> list[tuple[list[ContainerWatch], str, str]]:
        """Return the resources whose changes were missed, what was missed, and why."""
        watches = self._watches.values()
        with_lists = [each for each in watches if not each.has_lost_a_list]
        return [
            ([each for each in watches if each.has_lost_a_list], "all", _REPLACED_LIST),
            ([each for each in with_lists if each.has_missed_a_grant], "all", _OWN_GRANTS),
            ([each for each in with_lists if each in self._assigned.missed], "level", _NEW_ITEMS),
        ]

    def _now(self) -> float:
        """Return the time; that of the last event, if the model ran to an infinite timeout."""
        now: float = self.env._now
        return now if math.isfinite(now) else self.sim._now


def _is_part_of(event: Any, target: Any) -> bool:
    """Return whether an event is the one that a process waits for, or in its condition."""
    return event is target or (
        isinstance(target, Condition) and any(_is_part_of(event, each) for each in target._events)
    )


def _ignore(*_fields: object) -> None:
    """Emit nothing: the block has ended."""
