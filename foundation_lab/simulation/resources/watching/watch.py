"""The changes of one resource, store or container as events.

Each of SimPy's resources keeps its requests in lists. These are replaced by lists whose `append`,
`pop` and `remove` are methods of a watch, which also covers subclasses, priorities and preemption.
Those methods run several times for each request, so they repeat a few lines to save calls.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import cache, partial
from inspect import isfunction
from typing import TYPE_CHECKING, Any, Final

import simpy
from simpy.events import PENDING

from foundation_lab.simulation.resources import resources

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.simpy_recording.run import RecordedRun
    from foundation_lab.simulation.simpy_recording.stores import ItemStays

Since = tuple[int, float, "str | None", str]
"""The number of a request, the time at which its wait or hold began, its process and its action."""

_RARE_CHANGES: Final = ("insert", "extend", "clear", "__delitem__", "__setitem__", "__iadd__")
"""The methods of a list that SimPy does not call, but a model may."""

_STEPS_OF_SIMPY: Final = frozenset({"_do_put", "_do_get"})
"""The methods in which a store changes its items for a put or a get."""


class ContainerWatch:
    """Emits the changes of a container; its subclasses do so for a store and for a resource.

    Attributes:
        kind: ``resource``, ``store``, ``container``, or ``other`` for a class of the model.
        name: The name in the recording, once it is known.
        emit: Emits a `ResourceChanged` from its fields.
        has_missed_a_grant: Whether the model has given a slot away without a request in the queue.
    """

    def __init__(self, run: RecordedRun, resource: Any, kind: str) -> None:
        self.resource, self.kind = resource, kind
        self.name: str | None = None
        self.created = float(run.env._now)
        self.emit: Callable[..., object] = partial(run.emit_before_name, self)
        self._env, self._sim, self._numbers = run.env, run.sim, run.request_numbers
        self.has_missed_a_grant = False
        self._run, self._living = run, run.living
        has_own_capacity = kind == "resource" and _overrides_capacity(type(resource))
        self._sized: Any = _OwnCapacity(resource) if has_own_capacity else resource
        self._waiting: dict[Any, Since] = {}
        self._withdrawn: dict[Any, dict[Any, Since]] = {}  # in this instant; see `_withdraw`
        self._withdrawn_at = self.created
        self._lists: dict[str, Any] = {}
        self._queues: dict[str, Any] = {}
        self._replace_lists()

    def level(self) -> float:
        """Return the slots in use, the items or the amount."""
        return float(self.resource._level) if self.kind == "container" else 0.0

    @property
    def state(self) -> tuple[float, float]:
        """The level and the capacity."""
        return self.level(), self._sized._capacity

    @property
    def has_lost_a_list(self) -> bool:
        """Whether the model has replaced a list, so that later changes were missed."""
        return any(getattr(self.resource, name) is not own for name, own in self._lists.items())

    def follow_new_queue(self) -> None:
        """Watch an empty queue that the model has assigned.

        A plain list has to be replaced, which is safe only in the instant of the creation.
        """
        is_new = float(self._env._now) == self.created
        for name, action in (("put_queue", "put"), ("get_queue", "get")):
            can_replace = is_new and self.can_replace(name)
            given = getattr(self.resource, name)
            is_assigned = self._lists.get(name, given) is not given
            if is_assigned and not given and (can_replace or type(given) is not list):
                self._watch_queue(name, action)

    def can_replace(self, name: str) -> bool:
        """Return whether an attribute is a plain list to which only the resource refers."""
        attributes = vars(self.resource)
        if type(attributes.get(name)) is not list:
            return False
        has_alias = self.kind == "resource" and attributes.get("queue") is attributes[name]
        return other_references(attributes, name) == has_alias

    def lost(self, what: str) -> None:
        """Emit that changes of the ``level``, or of ``all`` figures, were missed."""
        level, capacity = self.state
        self.emit(self.name, "lost", what, None, 0, 0.0, level, len(self._waiting), capacity)

    def adjusted(self) -> None:
        """Emit that the model has changed a capacity, a level or items."""
        self._changed("adjusted", (0, self._env._now, None, self.kind))

    def compare(self) -> None:
        """Emit what a rare method has changed in the queues."""
        queued = {request: action for action, queue in self._queues.items() for request in queue}
        for request in [each for each in self._waiting if each not in queued]:
            self._left(request)
        for request, action in queued.items():
            if not request.triggered:
                self._appender(action, _keep)(request)

    def _replace_lists(self) -> None:
        self._watch_queue("put_queue", "put")
        self._watch_queue("get_queue", "get")

    def _watch_queue(self, name: str, action: str) -> None:
        queue = self._replace_queue(name, action)
        plain_pop, waiting, sized = partial(type(queue).pop, queue), self._waiting, self._sized
        env, sim, level = self._env, self._sim, self.level

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            if request._value is PENDING:
                self._left(request)
            elif request in waiting:
                number, began, owner, action = waiting.pop(request)
                now = sim._now = env._now
                if now != began and getattr(request.proc, "_target", None) is not request:
                    self._run.wait_ended(number, request)
                self.emit(
                    self.name, "granted", action, owner, number, now - began,
                    level(), len(waiting), sized._capacity,
                )  # fmt: skip
            return request

        queue.pop = pop

    def _replace(self, name: str) -> Any:
        """Give the resource a list whose methods can be replaced, and return it."""
        given = getattr(self.resource, name)
        base: Any = type(given)
        cls: Any = _watched(base)
        own = cls.__new__(cls)
        # The class of a `deque` is fixed: the model keeps its queue, which counts as lost.
        with suppress(TypeError):
            if base is not list:
                given.__class__, own = cls, given  # it keeps its attributes
            setattr(self.resource, name, own)
        own.watch, self._lists[name] = self, own
        return own

    def _replace_queue(self, name: str, action: str) -> Any:
        queue = self._queues[action] = self._replace(name)
        plain_remove = queue.remove

        def remove(request: Any) -> None:
            plain_remove(request)
            self._left(request)

        queue.append, queue.remove = self._appender(action, queue.append), remove
        return queue

    def _appender(self, action: str, plain_append: Callable[[Any], None]) -> Callable[[Any], None]:
        """Return a function that appends a request to a queue, and emits that."""
        waiting, numbers, sized = self._waiting, self._numbers, self._sized
        env, sim, level, living = self._env, self._sim, self.level, self._living
        withdrawn, requesters = self._withdrawn, self._run.requesters

        def append(request: Any) -> None:
            plain_append(request)
            if request in waiting:  # a custom `append` has called `insert`
                return
            now = sim._now = env._now
            if withdrawn and self._returns(request, action):
                return
            number, process = next(numbers), request.proc
            owner: str | None
            if process in living:
                owner, requester, _, callbacks = living[process]
                if len(callbacks) > 1:  # beside the recorder's
                    requester = self._run.requested_by_awaited(number, process)
            else:
                owner, requester = getattr(process, "name", None), 0
            requesters.append(requester)
            waiting[request] = number, now, owner, action
            self.emit(
                self.name, "requested", action, owner, number, 0.0,
                level(), len(waiting), sized._capacity,
            )  # fmt: skip
            if hasattr(request, "priority"):
                self._run.priority_given(number, request.priority)

        return append

    def _returns(self, request: Any, action: str) -> bool:
        """Continue a wait that was given up in this instant; return whether there is one.

        The request has moved within its queue, or its process asks again, as to raise its priority.
        """
        if self._withdrawn_at != self._env._now:
            self._withdrawn.clear()
        own = self._withdrawn.get((request.proc, action), {})
        earlier = self._withdrawn.get(request) or own
        if not earlier:
            return False
        self._waiting[request] = earlier.pop(request if request in earlier else next(iter(earlier)))
        self._changed("returned", self._waiting[request])
        return True

    def _left(self, request: Any) -> None:
        since = self._waiting.pop(request, None)
        if since is None:
            return
        if request.triggered:
            self._changed("granted", since)
        elif not self._is_replaced(request, since):
            self._withdraw(request, since, "withdrawn")

    def _is_replaced(self, request: Any, since: Since) -> bool:
        """Pass a wait on to the request that its process has just made; return whether it did."""
        now, process = self._env._now, self._env._active_proc
        if not self._waiting or process is None or request.proc is not process:
            return False
        latest, its_own = next(reversed(self._waiting.items()))
        is_same_wish = latest.proc is process and its_own[3] == since[3]
        if not (is_same_wish and since[1] < its_own[1] == now):
            return False
        self._waiting[latest] = since
        self._changed("merged", its_own)
        return True

    def _withdraw(self, request: Any, since: Since, change: str) -> None:
        """Emit the end of a wait, which may still be continued in this instant."""
        if self._withdrawn_at != self._env._now:
            self._withdrawn_at = self._env._now
            self._withdrawn.clear()
        # A process may make requests for others; its own are those that it withdraws or waits for.
        process = request.proc
        is_own = process is not None and (
            process is self._env._active_proc or process.target is request
        )
        self._run.wait_ended(since[0], request)
        key = (process, since[3]) if is_own else request
        self._withdrawn.setdefault(key, {})[request] = since
        self._changed(change, since)

    def _changed(self, change: str, since: Since) -> None:
        number, began, owner, action = since
        now = self._sim._now = self._env._now
        self.emit(
            self.name, change, action, owner, number, now - began,
            self.level(), len(self._waiting), self._sized._capacity,
        )  # fmt: skip


class StoreWatch(ContainerWatch):
    """Emits the changes of a store, also those that the model makes to its list of items.

    Attributes:
        last_level: The length of the list of items at the last event.
        ledger: The stays of the items.
    """

    ledger: ItemStays
    last_level = 0
    _items: _Items | None = None
    _watches_get = False

    def level(self) -> float:
        """Return the number of items, for an event."""
        level = self.last_level = len(self.resource.items)
        return level + len(self.ledger.aside) if self.ledger.aside else level

    @property
    def has_foreign_items(self) -> bool:
        """Whether the items are in a collection of the model, which reports no changes."""
        return self.resource.items is not self._items

    def replace_items(self) -> None:
        """Give the store a copy of its items that reports changes."""
        self._items = vars(self.resource)["items"] = _Items(self.resource.items)
        self._items.watch = self

    def edit(self, method: Callable[..., Any], items: list[Any], *arguments: Any) -> Any:
        """Call a method of the list of items on behalf of the model, and return its result."""
        if method in (list.pop, list.remove) and self._is_moving_an_item():
            result = method(items, *arguments)
            self.ledger.set_aside(result if method is list.pop else arguments[0])
            self._watch_get()
            return result
        result = self._run.adjust(self, partial(method, items, *arguments))
        self.ledger.edited(method.__name__, arguments, result)
        return result

    def _is_moving_an_item(self) -> bool:
        """Return whether an item that now leaves the list of items stays in the store.

        A subclass that serves its gets without SimPy may have a process of its own that moves the
        items to a second list, as when they become ready after a delay. In other stores, such a
        process rather discards items.
        """
        cls, process = type(self.resource), self._env._active_proc
        if cls._trigger_get is simpy.Store._trigger_get or not isfunction(cls.get):
            return False
        frame = getattr(getattr(process, "_generator", None), "gi_frame", None)
        return frame is not None and frame.f_locals.get("self") is self.resource

    def _watch_get(self) -> None:
        """Notice from now on that the store's `get` hands out an item that was set aside."""
        if self._watches_get:
            return
        self._watches_get, plain_get = True, self.resource.get

        def get(*arguments: Any, **options: Any) -> Any:
            listed = len(self.resource.items)
            item = plain_get(*arguments, **options)
            if item is not None and self.ledger.aside and len(self.resource.items) >= listed:
                self._run.adjust(self, partial(self.ledger.handed_out, item))
            return item

        self.resource.get = get

    def _watch_queue(self, name: str, action: str) -> None:
        queue = self._replace_queue(name, action)
        plain_pop, watched_append = partial(type(queue).pop, queue), queue.append
        env, sim, store, waiting = self._env, self._sim, self.resource, self._waiting
        requesters = self._run.requesters

        def append_get(request: Any) -> None:
            watched_append(request)
            self.ledger.asked(requesters[waiting[request][0] - 1])

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            if request._value is PENDING:
                self._left(request)
            elif request in waiting:
                number, began, owner, _ = waiting.pop(request)
                now = sim._now = env._now
                if now != began and getattr(request.proc, "_target", None) is not request:
                    self._run.wait_ended(number, request)
                ledger, level = self.ledger, len(store.items)
                self.last_level = level
                self.emit(
                    self.name, "granted", action, owner, number, now - began,
                    level + len(ledger.aside), len(waiting), store._capacity,
                )  # fmt: skip
                ledger.granted(request, number, action)
            return request

        queue.pop = pop
        if action == "get":
            queue.append = append_get

    def _replace_lists(self) -> None:
        super()._replace_lists()
        if type(self.resource.items) is list:
            self.replace_items()


class SlotWatch(ContainerWatch):
    """Emits the changes of a resource, whose requests hold a slot after their wait."""

    def compare(self) -> None:
        """Emit what a rare method has changed in the queue or among the users."""
        users = self._lists["users"]
        for request in [each for each in self._holding if each not in users]:
            self._changed("released", self._holding.pop(request)[:4])
        super().compare()

    def _replace_lists(self) -> None:
        # A `Since` of the hold, followed by the time at which the wait began.
        self._holding: dict[Any, tuple[int, float, str | None, str, float]] = {}
        users = self._replace("users")
        self.level = users.__len__  # type: ignore[method-assign]  # saves a call
        self._requested, plain_pop = self._appender("request", _keep), users.pop

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            self.compare()
            return request

        users.pop, users.remove = pop, self._releaser(users.remove)
        self._watch_queue("put_queue", "request")

    def _watch_queue(self, name: str, _action: str) -> None:
        is_alias = self.resource.queue is self.resource.put_queue
        queue = self._replace_queue(name, "request")
        if is_alias:
            self.resource.queue = self.resource.put_queue
        plain_pop = partial(type(queue).pop, queue)

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            # A grant is noticed when the request joins the users.
            if sys._getframe(1).f_code.co_name != "_trigger_put":
                self._left(request)
            return request

        if isinstance(self.resource, resources.Resource):
            self._lists["users"].append = self._append_user  # its fast path bypasses the queue
            queue.pop = pop
        else:
            queue.pop = self._granter(plain_pop)

    def _append_user(self, request: Any) -> None:
        if request not in self._waiting:
            self._requested(request)
        list.append(self._lists["users"], request)
        self._grant(request)

    def _grant(self, request: Any) -> None:
        since = self._waiting.pop(request)
        if since[1] != self._env._now:
            self._run.wait_ended(since[0], request)
        self._holding[request] = since[0], self._env._now, *since[2:], since[1]
        self._changed("granted", since)

    def _left(self, request: Any) -> None:
        if request in self._waiting and request.triggered:
            self._grant(request)
        else:
            super()._left(request)

    def _is_replaced(self, request: Any, since: Since) -> bool:
        """Also pass a wait on to a new request that was granted at once."""
        now, process = self._env._now, self._env._active_proc
        latest = next(reversed(self._holding), None)
        is_own = latest is not None and latest.proc is request.proc is process is not None
        if not (is_own and since[1] < self._holding[latest][4] == now):
            return super()._is_replaced(request, since)
        self._changed("merged", self._holding[latest][:4])
        self._waiting[latest] = since
        self._grant(latest)
        return True

    def _granter(self, plain_pop: Callable[[int], Any]) -> Callable[[int], Any]:
        """Return a `pop` for the queue, from which SimPy takes a request after its grant."""
        waiting, holding, sized = self._waiting, self._holding, self._sized
        env, sim, users = self._env, self._sim, self._lists["users"]

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            if request._value is PENDING or request not in waiting:
                self._left(request)
                return request
            number, began, owner, action = waiting.pop(request)
            now = sim._now = env._now
            holding[request] = number, now, owner, action, began
            if now != began and getattr(request.proc, "_target", None) is not request:
                self._run.wait_ended(number, request)
            self.emit(
                self.name, "granted", action, owner, number, now - began,
                len(users), len(waiting), sized._capacity,
            )  # fmt: skip
            return request

        return pop

    def _releaser(self, plain_remove: Callable[[Any], None]) -> Callable[[Any], None]:
        """Return a function that removes a request from the users, and emits that."""
        waiting, holding, sized = self._waiting, self._holding, self._sized
        env, sim, users = self._env, self._sim, self._lists["users"]
        preempts = isinstance(self.resource, simpy.PreemptiveResource)

        def remove(request: Any) -> None:
            plain_remove(request)
            if request not in holding:  # the model has added it itself
                self.has_missed_a_grant = True
                return
            number, began, owner, action, asked = holding.pop(request)
            is_preempted = preempts and sys._getframe(1).f_code.co_name == "_do_put"
            now = sim._now = env._now
            if asked < began == now and request.callbacks is not None and not is_preempted:
                # Its patience ended in the instant of the grant, which it never saw.
                self._withdraw(request, (number, asked, owner, action), "declined")
                return
            if env._active_proc is not request.proc and not is_preempted:
                self._run.released(number, env._active_proc)
            self.emit(
                self.name, "preempted" if is_preempted else "released", action, owner, number,
                now - began, len(users), len(waiting), sized._capacity,
            )  # fmt: skip

        return remove


class _OwnCapacity:
    """Gives the `capacity` of a subclass, which SimPy obeys, as the faster `_capacity`."""

    def __init__(self, resource: Any) -> None:
        self._resource = resource

    @property
    def _capacity(self) -> Any:
        return self._resource.capacity


def other_references(attributes: dict[str, Any], name: str) -> int:
    """Return how many references there are to the value of an attribute, apart from that one."""
    alone: dict[str, Any] = {name: []}
    return sys.getrefcount(attributes[name]) - sys.getrefcount(alone[name])


def _overrides_capacity(cls: Any) -> bool:
    return cls.capacity is not simpy.Resource.capacity


class _Items(list[Any]):
    """The items of a store. Changes other than those of a put or a get go through its watch."""

    watch: StoreWatch | None = None  # a copy has none

    def __reduce_ex__(self, _protocol: object) -> tuple[Any, ...]:
        return list, (), None, iter(self)


def _adjusting(change: Callable[..., Any]) -> Callable[..., Any]:
    def method(items: _Items, *arguments: Any) -> Any:
        watch = items.watch
        # A subclass may call such a step itself, without a request in its queue, and then no event
        # follows.
        is_of_simpy = sys._getframe(1).f_code.co_name in _STEPS_OF_SIMPY
        if watch is None or (is_of_simpy and watch._waiting):
            return change(items, *arguments)
        return watch.edit(change, items, *arguments)

    return method


for _name in ("append", "pop", "remove", *_RARE_CHANGES):
    setattr(_Items, _name, _adjusting(getattr(list, _name)))


def _keep(_request: Any) -> None:
    """Change no list: the request is in its place already."""


def _list_of_class(cls: Any, requests: list[Any]) -> Any:
    """Return a copy of a queue, such as a `SortedQueue`, without calling its constructor."""
    queue = cls.__new__(cls)
    list.extend(queue, requests)
    return queue


@cache
def _watched(base: Any) -> type:
    """Return a subclass of a list that reports the changes of its rare methods."""

    def comparing(change: Callable[..., Any]) -> Callable[..., Any]:
        def method(self: Any, *arguments: Any) -> Any:
            result = change(self, *arguments)
            self.watch.compare()
            return result

        return method

    def as_plain_copy(self: Any, _protocol: int) -> tuple[Any, ...]:
        hooks = {"watch", "append", "pop", "remove"}
        state = {name: value for name, value in vars(self).items() if name not in hooks}
        if base is list:
            return list, (), None, iter(self)
        return _list_of_class, (base, list(self)), state

    rare = {name: comparing(getattr(base, name)) for name in _RARE_CHANGES if hasattr(base, name)}
    copying = {"__reduce_ex__": as_plain_copy} if issubclass(base, list) else {}
    return type(base.__name__, (base,), rare | copying)
