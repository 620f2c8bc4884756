"""Watches the SimPy resources that services and workloads use outside `lab.record`.

Before a simulation runs, the attributes and functions of its new components are searched for
resources. Their usage is written to a `UsageLog`, because emitting events would change the digest
of the run.
"""

from __future__ import annotations

import gc
from collections import Counter, deque
from collections.abc import Callable, Iterator
from functools import partial
from itertools import chain, count, islice
from types import FunctionType, MethodType
from typing import TYPE_CHECKING, Any, Final, cast
from weakref import ref

import simpy
from simpy.events import PENDING

from foundation_lab._user_code.bytecode import enclosed_by
from foundation_lab._user_code.own_code import PRODUCT
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.resources.resources import Resource
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.simulation.resources.watching.names import (
    MOST_ITEMS,
    MOST_OBJECTS,
    attributes_of,
    is_of_model,
)
from foundation_lab.simulation.resources.watching.watch import SlotWatch, other_references
from foundation_lab.telemetry.resource_facts import (
    CUSTOM_SERVICE,
    GRANTED,
    HOLDING,
    UNOBSERVED,
    WITHDRAWN,
    ResourceFacts,
)

if TYPE_CHECKING:
    from foundation_lab.simulation.component import Component
    from foundation_lab.simulation.engine import Simulation


_SEARCH_DEPTH: Final = 6
"""Deep enough for the chain: endpoints of a server, endpoint, handler, object, list, resource."""

_PLAIN: Final = frozenset({str, bytes, int, float, bool, type(None)})

_Attributes = Callable[[str, object], list[tuple[str, Any]]]


class LoggedResources:
    """The resources that were found for one simulation."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._searched = 0
        self._names: Counter[str] = Counter()
        self._logs: list[_ResourceLog] = []

    def search(self) -> None:
        """Log the resources of the components that were added since the last search."""
        components = self._sim.components
        if self._searched == len(components) or self._sim.scenario is not None:
            return
        new = [
            each
            for each in islice(components.values(), self._searched, None)
            if each.kind != "agent"
        ]
        self._searched = len(components)
        if not any(_resources_of(new, _unnamed_attributes)):
            return
        for name, resource in _resources_of(new, _named_attributes):
            if vars(resource).get("_env") is self._sim and _can_be_watched(resource):
                self._names[name] += 1
                number = "" if self._names[name] == 1 else f" #{self._names[name]}"
                self._logs.append(_ResourceLog(self._sim, resource, name + number))

    def facts(self, of_components: tuple[ResourceFacts, ...]) -> tuple[ResourceFacts, ...]:
        """Return the use of all resources so far, and whether the search has missed any."""
        sim, found = self._sim, (*of_components, *(each.facts() for each in self._logs))
        watched = sum(ref(each._watch.resource) in sim.resources for each in self._logs)
        # The waits at a main loop's own resources are part of those that its service declares.
        loops = {f"{each.name}.main" for each in found if each.kind == CUSTOM_SERVICE}
        known = sum(number for name, number in sim.resources_ever.items() if name not in loops)
        is_recorded = sim.facts_of_simpy_model is not dict  # `lab.record` watches them all
        if sim.components and known > watched and not is_recorded:
            return (*found, ResourceFacts(UNOBSERVED, ""))
        return found


class _ResourceLog:
    """Turns the changes of one resource into spans.

    It has the attributes and methods of a `Run` that `SlotWatch` uses, and stands in for one.
    """

    def __init__(self, sim: Simulation, resource: simpy.Resource, name: str) -> None:
        self.env = self.sim = sim
        self.request_numbers = count(1)
        self.living: dict[Any, Any] = {}
        self.requesters: deque[int] = deque(maxlen=0)
        self._usage = UsageLog(sim, "simpy", name, resource.capacity, has_events=False)
        # These map a request's number to the start of its wait or hold, and to an event of it.
        self._waiting: dict[int, tuple[float, int]] = {}
        self._holding: dict[int, tuple[float, int]] = {}
        self._watch = _LoggingWatch(self, resource)

    def emit_before_name(self, _watch: SlotWatch, _name: None, change: str, *fields: Any) -> None:
        """Note a change, given as the fields of `ResourceChanged`."""
        _, _, request, *_, capacity = fields
        now = self.sim.now
        self._usage.resize(capacity)
        if change in {"requested", "returned"}:
            self._waiting[request] = now, self.sim.telemetry.running.cause
        elif request in self._holding:
            since, event = self._holding.pop(request)
            # A process may emit its first event during the hold. Another one ends a preempted hold.
            self._usage.add(HOLDING, since, now, None if change == "released" else event)
        elif request in self._waiting:
            since, event = self._waiting.pop(request)
            if change == "granted":
                self._holding[request] = now, event
            if change != "merged":
                self._usage.add(GRANTED if change == "granted" else WITHDRAWN, since, now, event)

    def released(self, request: int, process: object) -> None:
        """Ignore which process ends a hold; the events of its request identify it."""

    def wait_ended(self, number: int, request: object) -> None:
        """Ignore whether a process still waited; only `lab.record` follows processes."""

    def priority_given(self, request: int, priority: object) -> None:
        """Ignore a priority; only `lab.record` gives figures for each."""

    def facts(self) -> ResourceFacts:
        """Return the use so far."""
        facts = self._usage.facts(
            waiting=[since for since, _ in self._waiting.values()],
            holding=[since for since, _ in self._holding.values()],
        )
        is_lost = self._watch.has_lost_a_list or self._watch.has_missed_a_grant
        return facts.without_spans() if is_lost else facts


class _LoggingWatch(SlotWatch):
    """Writes the usual changes directly into a log: a request, its grant and its release.

    All other changes take the way of events, through `_ResourceLog.emit_before_name`. As in the
    base class, a few lines are repeated to save calls.
    """

    def __init__(self, log: _ResourceLog, resource: simpy.Resource) -> None:
        self._log = log
        super().__init__(cast("Any", log), resource, "resource")

    def _watch_queue(self, name: str, action: str) -> None:
        super()._watch_queue(name, action)
        if isinstance(self.resource, Resource):
            self._lists["users"].append = self._granting(list.append)

    def _appender(self, action: str, plain_append: Callable[[Any], None]) -> Callable[[Any], None]:
        waiting, withdrawn, numbers = self._waiting, self._withdrawn, self._numbers
        sim, sized, usage, logged = self._sim, self._sized, self._log._usage, self._log._waiting

        def append(request: Any) -> None:
            plain_append(request)
            if request in waiting or (withdrawn and self._returns(request, action)):
                return
            if sized._capacity != usage._capacity:
                usage.resize(sized._capacity)
            number, now, process = next(numbers), sim.now, sim.active_process
            emitter = process if type(process) is Process else sim.telemetry.running
            waiting[request] = number, now, None, action
            logged[number] = now, emitter.cause

        return append

    def _granting(self, plain_append: Callable[[Any, Any], None]) -> Callable[[Any], None]:
        """Return a function that appends a request to the users, and logs its grant."""
        waiting, holding, withdrawn = self._waiting, self._holding, self._withdrawn
        logged_waits, logged_holds = self._log._waiting, self._log._holding
        sim, sized, usage, users = self._sim, self._sized, self._log._usage, self._lists["users"]
        add_wait, numbers = usage.adding(GRANTED), self._numbers

        def grant(request: Any) -> None:
            now = sim.now
            if withdrawn and request not in waiting:  # it may continue an earlier wait
                self._requested(request)
            if request in waiting:
                number, asked, _, _ = waiting.pop(request)
                since, event = logged_waits.pop(number)
            else:
                number, asked, since, process = next(numbers), now, now, sim.active_process
                event = (process if type(process) is Process else sim.telemetry.running).cause
            plain_append(users, request)
            if sized._capacity != usage._capacity:
                usage.resize(sized._capacity)
            holding[request] = number, now, None, "request", asked
            logged_holds[number] = now, event
            add_wait(since, now, event)

        return grant

    def _granter(self, plain_pop: Callable[[int], Any]) -> Callable[[int], Any]:
        waiting, grant = self._waiting, self._granting(lambda _users, _request: None)

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            if request._value is not PENDING and request in waiting:
                grant(request)  # SimPy has added it to the users
            else:
                self._left(request)
            return request

        return pop

    def _releaser(self, plain_remove: Callable[[Any], None]) -> Callable[[Any], None]:
        remove_by_events = super()._releaser(plain_remove)
        if isinstance(self.resource, simpy.PreemptiveResource):  # it looks for its caller
            return remove_by_events
        holding, logged, usage = self._holding, self._log._holding, self._log._usage
        sim, sized, add_hold = self._sim, self._sized, usage.adding(HOLDING)

        def remove(request: Any) -> None:
            hold, now, process = holding.get(request), sim.now, sim.active_process
            # A grant of this instant may have come too late for its process.
            if hold is None or hold[1] == now or type(process) is not Process:
                remove_by_events(request)
                return
            plain_remove(request)
            del holding[request], logged[hold[0]]
            if sized._capacity != usage._capacity:
                usage.resize(sized._capacity)
            add_hold(hold[1], now, process.cause)

        return remove


def _can_be_watched(resource: Any) -> bool:
    """Return whether a resource is unused and unwatched, and nothing else refers to its lists."""
    lists = vars(resource)
    if type(resource.users) is not list or resource.users or resource.put_queue:
        return False
    aliases = resource.queue is resource.put_queue
    return not other_references(lists, "users") and other_references(lists, "put_queue") == aliases


def _resources_of(
    components: list[Component], attributes: _Attributes
) -> Iterator[tuple[str, Any]]:
    """Yield the resources that components can reach, each with a name; the nearest first."""
    seen = {id(each) for each in components}
    level = [part for each in components for part in attributes(each.name, each)]
    for _ in range(_SEARCH_DEPTH):
        deeper: list[tuple[str, Any]] = []
        for name, thing in level:
            if type(thing) in _PLAIN or id(thing) in seen:
                continue
            seen.add(id(thing))
            if issubclass(type(thing), simpy.Resource):
                yield name, thing
            elif len(deeper) < MOST_OBJECTS:
                deeper += _referents(name, thing, attributes)
        level = deeper


def _referents(name: str, thing: Any, attributes: _Attributes) -> list[tuple[str, Any]]:
    """Return what an object refers to, without running code of the model."""
    cls = type(thing)
    if cls is FunctionType:
        return list(_variables(thing))
    if cls is MethodType:
        return [(type(thing.__self__).__name__, thing.__self__), (name, thing.__func__)]
    if cls is partial:
        return [(name, each) for each in (thing.func, *thing.args)] + list(thing.keywords.items())
    if cls in (list, tuple, dict):
        items = islice(thing.items() if cls is dict else enumerate(thing), MOST_ITEMS)
        return [(f"{name}[{key}]", item) for key, item in items if type(key) in _PLAIN]
    is_foreign = str(cls.__module__).partition(".")[0] in {PRODUCT, "simpy", "builtins"}
    return [] if is_foreign else attributes(name, thing)


def _named_attributes(name: str, thing: object) -> list[tuple[str, Any]]:
    return [
        (f"{name}.{key.lstrip('_')}", value)
        for key, value in attributes_of(thing)
        if type(value) not in _PLAIN
    ]


def _unnamed_attributes(name: str, thing: object) -> list[tuple[str, Any]]:
    """Return the attributes of an object without reading its ``__dict__``.

    Before Python 3.13, reading it slows down every later access, which costs a fifth of a run.
    """
    held = [each for each in gc.get_referents(thing) if each is not type(thing)]
    stored = [islice(each.values(), MOST_ITEMS) for each in held if type(each) is dict]
    return [(name, value) for value in chain(held, *stored)]


def _variables(function: FunctionType) -> Iterator[tuple[str, Any]]:
    """Yield the variables of enclosing scopes that a function uses."""
    code = function.__code__
    yield from enclosed_by(function).items()
    if is_of_model(code):
        known = function.__globals__
        yield from ((name, known[name]) for name in code.co_names if name in known)
