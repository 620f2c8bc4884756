"""The changes of one resource, store or container as events.

Each of SimPy's resources keeps its requests in lists. These are replaced by lists whose `append`,
`pop` and `remove` are methods of a watch, which also covers subclasses, priorities and preemption.
Those methods run several times for each request, so they repeat a few lines to save calls.
"""

from __future__ import annotations

import sys
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

import simpy
from simpy.events import PENDING

from foundation_lab.simulation.queues import resources

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.simpy_models.run import Run

Since = tuple[int, float, "str | None", str]
"""The number of a request, the time at which its wait or hold began, its process and its action."""

_RARE_CHANGES: Final = ("insert", "extend", "clear", "__delitem__", "__setitem__", "__iadd__")
"""The methods of a list that SimPy does not call, but a model may."""


class Watch:
    """Emits the changes of a store or container; `SlotWatch` does so for a resource.

    Attributes:
        kind: ``resource``, ``store``, ``container``, or ``other`` for a class of the model.
        name: The name in the recording, once it is known.
        emit: Emits a `ResourceChanged` from its fields.
    """

    def __init__(self, run: Run, resource: Any, kind: str) -> None:
        self.resource, self.kind = resource, kind
        self.name: str | None = None
        self.created = float(run.env._now)
        self.emit: Callable[..., object] = partial(run.emit_before_name, self)
        self._env, self._sim, self._numbers = run.env, run.sim, run.request_numbers
        self._living = run.living
        self._waiting: dict[Any, Since] = {}
        self._lists: dict[str, Any] = {}
        self._queues: dict[str, Any] = {}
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
        self._replace_queue("put_queue", "put")
        self._replace_queue("get_queue", "get")

    def _replace(self, name: str) -> Any:
        """Give the resource a list whose methods can be replaced, and return it."""
        given = getattr(self.resource, name)
        base: Any = type(given)
        cls = _watched(base)
        own = cls() if base is list else given
        own.__class__ = cls  # a queue of another class keeps its attributes
        own.watch, self._lists[name] = self, own
        setattr(self.resource, name, own)
        return own

    def _replace_queue(self, name: str, action: str) -> Any:
        queue = self._queues[action] = self._replace(name)
        plain_pop, plain_remove, waiting = queue.pop, queue.remove, self._waiting

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            if request in waiting:
                self._popped(request)
            return request

        def remove(request: Any) -> None:
            plain_remove(request)
            self._left(request)

        queue.append, queue.pop, queue.remove = self._appender(action, queue.append), pop, remove
        return queue

    def _appender(self, action: str, plain_append: Callable[[Any], None]) -> Callable[[Any], None]:
        """Return a function that appends a request to a queue, and emits that."""
        waiting, numbers, resource = self._waiting, self._numbers, self.resource
        env, sim, level, living = self._env, self._sim, self.level, self._living

        def append(request: Any) -> None:
            plain_append(request)
            if request in waiting:  # a custom `append` has called `insert`
                return
            now = sim._now = env._now
            number, process = next(numbers), request.proc
            owner = living[process][0] if process in living else getattr(process, "name", None)
            waiting[request] = number, now, owner, action
            self.emit(
                self.name, "requested", action, owner, number, 0.0,
                level(), len(waiting), resource._capacity,
            )  # fmt: skip

        return append

    def _left(self, request: Any) -> None:
        since = self._waiting.pop(request, None)
        if since is not None:
            self._changed("granted" if request.triggered else "withdrawn", since)

    def _popped(self, request: Any) -> None:
        self._left(request)

    def _changed(self, change: str, since: Since) -> None:
        number, began, owner, action = since
        now = self._sim._now = self._env._now
        self.emit(
            self.name, change, action, owner, number, now - began,
            self.level(), len(self._waiting), self.resource._capacity,
        )  # fmt: skip


class SlotWatch(Watch):
    """Emits the changes of a resource, whose requests hold a slot after their wait."""

    def compare(self) -> None:
        """Emit what a rare method has changed in the queue or among the users."""
        users = self._lists["users"]
        for request in [each for each in self._holding if each not in users]:
            self._changed("released", self._holding.pop(request))
        super().compare()

    def _replace_lists(self) -> None:
        self._holding: dict[Any, Since] = {}
        users = self._replace("users")
        self.level = users.__len__  # type: ignore[method-assign]  # saves a call
        queue = self.resource.queue = self._replace_queue("put_queue", "request")
        self._requested, plain_pop = self._appender("request", _keep), users.pop

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            self.compare()
            return request

        users.pop, users.remove = pop, self._releaser(users.remove)
        if isinstance(self.resource, resources.Resource):
            users.append = self._append_user  # its fast path bypasses the queue
        else:
            queue.pop = self._granter(partial(type(queue).pop, queue))

    def _append_user(self, request: Any) -> None:
        if request not in self._waiting:
            self._requested(request)
        list.append(self._lists["users"], request)
        self._grant(request)

    def _grant(self, request: Any) -> None:
        since = self._waiting.pop(request)
        self._holding[request] = since[0], self._env._now, *since[2:]
        self._changed("granted", since)

    def _left(self, request: Any) -> None:
        if request in self._waiting and request.triggered:
            self._grant(request)
        else:
            super()._left(request)

    def _popped(self, request: Any) -> None:
        # `foundation_lab.Resource` takes a request from the queue before it grants the slot.
        if sys._getframe(2).f_code.co_name != "_trigger_put":
            self._left(request)

    def _granter(self, plain_pop: Callable[[int], Any]) -> Callable[[int], Any]:
        """Return a `pop` for the queue, from which SimPy takes a request after its grant."""
        waiting, holding, resource = self._waiting, self._holding, self.resource
        env, sim, users = self._env, self._sim, self._lists["users"]

        def pop(index: int = -1) -> Any:
            request = plain_pop(index)
            if request._value is PENDING or request not in waiting:
                self._left(request)
                return request
            number, began, owner, action = waiting.pop(request)
            now = sim._now = env._now
            holding[request] = number, now, owner, action
            self.emit(
                self.name, "granted", action, owner, number, now - began,
                len(users), len(waiting), resource._capacity,
            )  # fmt: skip
            return request

        return pop

    def _releaser(self, plain_remove: Callable[[Any], None]) -> Callable[[Any], None]:
        """Return a function that removes a request from the users, and emits that."""
        waiting, holding, resource = self._waiting, self._holding, self.resource
        env, sim, users = self._env, self._sim, self._lists["users"]
        preempts = isinstance(resource, simpy.PreemptiveResource)

        def remove(request: Any) -> None:
            plain_remove(request)
            if request not in holding:  # the model has added it itself
                return
            number, began, owner, action = holding.pop(request)
            is_preempted = preempts and sys._getframe(1).f_code.co_name == "_do_put"
            now = sim._now = env._now
            self.emit(
                self.name, "preempted" if is_preempted else "released", action, owner, number,
                now - began, len(users), len(waiting), resource._capacity,
            )  # fmt: skip

        return remove


def _keep(_request: Any) -> None:
    """Change no list: the request is in its place already."""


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
        return list, (list(self),)

    rare = {name: comparing(getattr(base, name)) for name in _RARE_CHANGES if hasattr(base, name)}
    return type(base.__name__, (base,), {**rare, "__reduce_ex__": as_plain_copy})
