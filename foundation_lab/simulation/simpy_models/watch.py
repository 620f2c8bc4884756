"""The changes of one resource, store or container as events.

Each of SimPy's resources keeps its requests in lists. These are replaced by lists that report what
enters and leaves them, which also covers subclasses, priorities and preemption.
"""

from __future__ import annotations

import sys
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

import simpy

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.simpy_models.run import Run

Since = tuple[int, float, "str | None"]
"""The number of a request, the time at which its wait or hold began, and its process."""

_RARE_CHANGES: Final = ("insert", "extend", "clear", "__delitem__", "__setitem__", "__iadd__")
"""The methods of a list that SimPy does not call, but a model may."""


class Watch:
    """Emits the changes of a store or container; `SlotWatch` does so for a resource.

    The methods run several times for each request, so they repeat a few lines to save calls.

    Attributes:
        kind: ``resource``, ``store``, ``container``, or ``other`` for a class of the model.
        name: The name in the recording, once it is known.
        emit: Emits a `ResourceChanged` from its fields after the name.
    """

    def __init__(self, run: Run, resource: Any, kind: str) -> None:
        self.run, self.resource, self.kind = run, resource, kind
        self.name: str | None = None
        self.created = float(run.env._now)
        self.emit: Callable[..., object] = partial(run.emit_before_name, self)
        self._env, self._sim, self._numbers = run.env, run.sim, run.request_numbers
        self._waiting: dict[Any, Since] = {}
        self._lists: dict[str, Any] = {}
        self._replace_lists()

    def level(self) -> float:
        """Return the slots in use, the items or the amount."""
        if self.kind == "store":
            return len(self.resource.items)
        return float(self.resource._level) if self.kind == "container" else 0.0

    @property
    def has_lost_a_list(self) -> bool:
        """Whether the model has replaced a list, so that later changes were missed."""
        return any(getattr(self.resource, name) is not own for name, own in self._lists.items())

    def adjusted(self) -> None:
        """Emit that the model has assigned a capacity, a level or items."""
        self._changed("adjusted", self.kind, (0, float(self._env._now), None))

    # -- Called by the lists ---------------------------------------------------------------------

    def entered(self, request: Any, action: str) -> None:
        """Emit that a request joined a queue."""
        waiting = self._waiting
        if request in waiting:  # a custom `append` has called `insert`
            return
        now = self._sim._now = float(self._env._now)
        process = request.proc
        number, owner = next(self._numbers), None if process is None else process.name
        waiting[request] = number, now, owner
        capacity = self.resource._capacity
        self.emit("requested", action, owner, number, 0.0, self.level(), len(waiting), capacity)

    def left(self, request: Any, action: str) -> None:
        """Emit that a request left a queue."""
        since = self._waiting.pop(request, None)
        if since is not None:
            self._changed("granted" if request.triggered else "withdrawn", action, since)

    def compare(self) -> None:
        """Emit what a rare method has changed in the queues."""
        queues = [own for name, own in self._lists.items() if name != "users"]
        queued = {request: queue.action for queue in queues for request in queue}
        for request in [each for each in self._waiting if each not in queued]:
            is_put = isinstance(request, simpy.resources.base.Put)
            self.left(request, queues[0 if is_put else -1].action)
        for request, action in queued.items():
            if not request.triggered:
                self.entered(request, action)

    # -- Private -------------------------------------------------------------------------------

    def _replace_lists(self) -> None:
        self._replace("put_queue", "put", _reporting_queue)
        self._replace("get_queue", "get", _reporting_queue)

    def _replace(self, name: str, action: str, reporter: Callable[[Any], type]) -> Any:
        given = getattr(self.resource, name)
        cls = reporter(type(given))
        own = cls() if type(given) is list else given
        own.__class__ = cls  # a queue of another class keeps its attributes
        own.watch, own.action = self, action
        self._lists[name] = own
        setattr(self.resource, name, own)
        return own

    def _changed(self, change: str, action: str, since: Since) -> None:
        number, began, owner = since
        now = self._sim._now = float(self._env._now)
        level, capacity = self.level(), self.resource._capacity
        self.emit(change, action, owner, number, now - began, level, len(self._waiting), capacity)


class SlotWatch(Watch):
    """Emits the changes of a resource, whose requests hold a slot after their wait."""

    def _replace_lists(self) -> None:
        self._holding: dict[Any, Since] = {}
        self._preempts = isinstance(self.resource, simpy.PreemptiveResource)
        self.resource.queue = self._replace("put_queue", "request", _reporting_queue)
        self._replace("users", "request", _reporting_users)
        self.level = self._holding.__len__  # type: ignore[method-assign]  # saves a call

    def left(self, request: Any, action: str) -> None:
        """Emit that a request left the queue, unless it is about to get a slot."""
        if request in self._waiting and sys._getframe(2).f_code.co_name != "_trigger_put":
            super().left(request, action)

    def granted(self, request: Any) -> None:
        """Emit that a request got a slot."""
        waiting, holding = self._waiting, self._holding
        if request not in waiting:  # `foundation_lab.Resource` skips an empty queue
            self.entered(request, "request")
        number, began, owner = waiting.pop(request)
        now = self._sim._now = float(self._env._now)
        holding[request] = number, now, owner
        level, capacity = len(holding), self.resource._capacity
        self.emit("granted", "request", owner, number, now - began, level, len(waiting), capacity)

    def released(self, request: Any) -> None:
        """Emit that a request lost its slot."""
        holding = self._holding
        if request not in holding:
            return
        number, began, owner = holding.pop(request)
        is_preempted = self._preempts and sys._getframe(2).f_code.co_name == "_do_put"
        change = "preempted" if is_preempted else "released"
        now = self._sim._now = float(self._env._now)
        waiting, capacity = len(self._waiting), self.resource._capacity
        self.emit(change, "request", owner, number, now - began, len(holding), waiting, capacity)

    def compare(self) -> None:
        """Emit what a rare method has changed in the queue or among the users."""
        users = self._lists["users"]
        for request in [each for each in self._holding if each not in users]:
            self.released(request)
        for request in [each for each in users if each not in self._holding]:
            self.granted(request)
        super().compare()


@cache
def _reporting_queue(base: Any) -> type:
    """Return a subclass of a queue that reports its changes."""
    base_append, base_pop, base_remove = base.append, base.pop, base.remove

    def append(self: Any, request: Any) -> None:
        base_append(self, request)
        self.watch.entered(request, self.action)

    def pop(self: Any, *index: int) -> Any:
        request = base_pop(self, *index)
        if request in self.watch._waiting:
            self.watch.left(request, self.action)
        return request

    def remove(self: Any, request: Any) -> None:
        base_remove(self, request)
        self.watch.left(request, self.action)

    return _subclass(base, append, pop, remove)


@cache
def _reporting_users(base: Any) -> type:
    """Return a subclass of the list of users that reports its changes."""
    base_append, base_pop, base_remove = base.append, base.pop, base.remove

    def append(self: Any, request: Any) -> None:
        base_append(self, request)
        self.watch.granted(request)

    def pop(self: Any, *index: int) -> Any:
        request = base_pop(self, *index)
        self.watch.released(request)
        return request

    def remove(self: Any, request: Any) -> None:
        base_remove(self, request)
        self.watch.released(request)

    return _subclass(base, append, pop, remove)


def _subclass(base: Any, *methods: Callable[..., Any]) -> type:
    def comparing(change: Callable[..., Any]) -> Callable[..., Any]:
        def method(self: Any, *arguments: Any) -> Any:
            result = change(self, *arguments)
            self.watch.compare()
            return result

        return method

    def as_plain_copy(self: Any, _protocol: int) -> tuple[Any, ...]:
        return list, (list(self),)

    members = {
        name: comparing(getattr(base, name)) for name in _RARE_CHANGES if hasattr(base, name)
    }
    members |= {method.__name__: method for method in methods}
    return type(base.__name__, (base,), {**members, "__reduce_ex__": as_plain_copy})
