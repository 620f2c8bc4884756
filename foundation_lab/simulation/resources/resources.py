"""SimPy's shared resources on the engine's events, with the same interface and order of events.

`Resource(sim, capacity=1)` and `sim.Resource(capacity=1)` are the same. As in SimPy, a release is
an event, and the next request is served only when that event is processed: the order is visible
among the events of one instant.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import simpy
from simpy.core import BoundClass
from simpy.events import PENDING
from simpy.resources import base, container, resource, store

from foundation_lab._interface.positional import missing_simulation
from foundation_lab.simulation.kernel.events import GONE, Event

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import TracebackType

    from foundation_lab.simulation.environment import Environment


class _Put(base.Put[Any], Event):
    """Begins as SimPy's puts do, in fewer calls."""

    def __init__(self, resource: Any) -> None:
        self.env = env = resource._env
        self._value = PENDING
        self._waiter = [resource._trigger_get]
        self.resource, self.proc = resource, env.active_process
        resource.put_queue.append(self)
        resource._trigger_put(None)


class _Get(base.Get[Any], Event):
    """Begins as SimPy's gets do, in fewer calls."""

    def __init__(self, resource: Any) -> None:
        self.env = env = resource._env
        self._value = PENDING
        self._waiter = [resource._trigger_put]
        self.resource, self.proc = resource, env.active_process
        resource.get_queue.append(self)
        resource._trigger_get(None)


class Request(resource.Request, _Put):
    """A request for a slot; a context manager that releases the slot.

    Args:
        resource: The resource.

    Attributes:
        resource: The resource.
        proc: The process that made the request.
        usage_since: Virtual time of the grant, in seconds.
    """

    resource: Resource
    given_back = False

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        """Withdraw the request, or release the slot."""
        lender = self.resource
        if self._value is PENDING:
            self.cancel()
        if kind is GeneratorExit:
            return  # a generator that is closed releases nothing
        if not lender._is_plain:
            before, self.given_back = self.given_back, False  # the block may release it itself
            lender.release(self)
            self.given_back = before
            return
        users = lender.users
        if self in users:  # it is not there if it was withdrawn
            users.remove(self)
        done = lender._return
        if done._waiter is not GONE:
            done = lender._another_return()
        done._waiter = lender._serve if lender.put_queue else None
        self.env._ready.append(done)


class _QuickRequest(Request):
    """The class of requests made by `Resource.request`, which skips the constructor for speed."""

    __init__ = object.__init__


_QuickRequest.__name__ = _QuickRequest.__qualname__ = "Request"


class PriorityRequest(resource.PriorityRequest, Request):
    """A request with a priority; the smallest is served first."""


class Release(resource.Release, _Get):
    """The release of a slot, which happens immediately."""

    def __init__(self, resource: Resource, request: Request) -> None:
        if getattr(request, "given_back", False):
            raise RuntimeError(f"{request} was released twice")
        request.given_back = request in resource.users
        super().__init__(resource, request)


class _Return(Event):
    """A release that no process waits for; the resource reuses the event."""

    def __init__(self, env: Environment) -> None:
        super().__init__(env)
        self._value = None
        self._waiter = GONE


_REPLACEABLE = frozenset({"release", "_do_put", "_do_get", "_trigger_put", "_trigger_get"})
"""Methods that the fast path bypasses; replacing one of them disables it."""


class Resource(resource.Resource):
    """A limited number of slots and a queue of requests.

    This class is optimised; subclasses, and instances with replaced methods, use SimPy's original
    implementation instead. As in SimPy, a request outside of a ``with`` block stays in the queue
    after an interrupt.

    Args:
        env: The simulation.
        capacity: Number of slots.

    Examples:
        >>> from foundation_lab import Resource, Simulation
        >>> counter = Resource(env := Simulation(), 1)
        >>> def customer():
        ...     with counter.request() as request:
        ...         yield request
        ...         yield env.timeout(3)
        >>> _ = env.run(env.process(customer()) & env.process(customer()))
        >>> env.now
        6.0
    """

    _env: Environment
    _is_plain = False

    def __init__(self, env: Environment, capacity: int = 1) -> None:
        _check_arguments(self, env, capacity)
        super().__init__(env, capacity)
        self._serve = self._trigger_put
        self._return = _Return(env)
        self._is_plain = type(self) is Resource
        env.know(self)

    def __init_subclass__(cls) -> None:
        """Make subclasses use SimPy's implementation, except for what they override."""
        super().__init_subclass__()
        plain: Any = cls
        if plain.request is Resource.request:
            plain.request = BoundClass(Request)
        if plain._trigger_put is Resource._trigger_put:
            plain._trigger_put = resource.Resource._trigger_put

    def __setattr__(self, name: str, value: Any) -> None:
        if name in _REPLACEABLE:  # as in SimPy's guide to monitoring
            super().__setattr__("_is_plain", False)
        super().__setattr__(name, value)

    def request(self) -> Request:
        """Request a slot, and return the event of the grant."""
        env = self._env
        request: Any = _QuickRequest()
        request.env = env
        request.resource = self
        request.proc = env.active_process
        request._waiter = None
        users = self.users
        if len(users) < self._capacity and not self.put_queue:
            users.append(request)
            request.usage_since = env.now
            request._value = None
            env._ready.append(request)
        else:
            request._value = PENDING
            self.put_queue.append(request)
            if len(users) < self._capacity:
                self._serve(None)
            if self._return._waiter is None:
                self._return._waiter = self._serve
        return request  # type: ignore[no-any-return]

    def release(self, request: Any) -> Release:
        """Release a slot.

        Raises:
            RuntimeError: The slot was already released by a call of this method.
        """
        return Release(self, request)

    def _trigger_put(self, _release: object) -> None:
        """Grant a free slot to the first request in the queue."""
        queue = self.put_queue
        if queue and len(self.users) < self._capacity:
            request = type(queue).pop(queue, 0)  # a watch learns of the grant from `users`
            self.users.append(request)
            request.usage_since = self._env.now
            request._value = None
            self._env._ready.append(request)

    def _another_return(self) -> _Return:
        """Return a new release event; the current one may still have to serve the queue."""
        self._return._waiter = self._serve
        self._return = _Return(self._env)
        return self._return


class PriorityResource(Resource, resource.PriorityResource):
    """A resource that serves requests with a smaller priority first.

    Examples:
        >>> from foundation_lab import PriorityResource, Simulation
        >>> desk = PriorityResource(Simulation(), 1)
        >>> served, usual, urgent = (desk.request(priority) for priority in (5, 5, 1))
        >>> desk.queue == [urgent, usual]
        True
    """

    def request(self, priority: int = 0, preempt: bool = True) -> PriorityRequest:  # noqa: FBT001, FBT002  (SimPy's)
        """Request a slot, and return the event of the grant."""
        return PriorityRequest(self, priority, preempt)


class PreemptiveResource(PriorityResource, resource.PreemptiveResource):
    """A resource that takes slots away from users with a larger priority.

    Examples:
        >>> from foundation_lab import PreemptiveResource, Simulation
        >>> machine = PreemptiveResource(sim := Simulation(), 1)
        >>> def job(priority):
        ...     yield machine.request(priority)
        ...     yield 10
        >>> _ = sim.process(job(5)), sim.process(job(1))
        >>> sim.run()  # doctest: +ELLIPSIS
        Traceback (most recent call last):
        simpy.exceptions.Interrupt: ...Preempted...
    """


class StorePut(store.StorePut, _Put):
    """A request to put an item into a store."""


class StoreGet(store.StoreGet, _Get):
    """A request for an item of a store."""


class FilterStoreGet(store.FilterStoreGet, _Get):
    """A request for an item that passes a filter."""


class Store(store.Store):
    """A first-in, first-out store of items.

    Args:
        env: The simulation.
        capacity: Maximum number of items.

    Examples:
        >>> from foundation_lab import Simulation, Store
        >>> shelf = Store(sim := Simulation())
        >>> _ = shelf.put("pear"), shelf.put("apple")
        >>> sim.run(shelf.get())
        'pear'
    """

    def __init__(self, env: simpy.Environment, capacity: float = math.inf) -> None:
        _check_arguments(self, env, capacity)
        super().__init__(env, capacity)

    def put(self, item: Any) -> StorePut:  # type: ignore[override]
        """Return an event that happens once the item is in the store."""
        return StorePut(self, item)

    def get(self) -> Any:
        """Return an event that happens once an item is available; its value is the item."""
        return StoreGet(self)


class PriorityStore(Store, store.PriorityStore):
    """A store that returns its smallest item first; see `simpy.PriorityItem`.

    Examples:
        >>> from foundation_lab import PriorityStore, Simulation
        >>> jobs = PriorityStore(sim := Simulation())
        >>> _ = jobs.put((2, "backup")), jobs.put((1, "page"))
        >>> sim.run(jobs.get())
        (1, 'page')
    """


class FilterStore(Store, store.FilterStore):
    """A store whose items can be requested by a filter.

    Examples:
        >>> from foundation_lab import FilterStore, Simulation
        >>> disks = FilterStore(sim := Simulation())
        >>> _ = disks.put(100), disks.put(500)
        >>> sim.run(disks.get(lambda size: size > 200))
        500
    """

    def get(self, filter: Callable[[Any], bool] = lambda _item: True) -> FilterStoreGet:  # noqa: A002  (SimPy's)
        """Return an event that happens once an item passes the filter; its value is the item."""
        return FilterStoreGet(self, filter)


class ContainerPut(container.ContainerPut, _Put):
    """A request to put an amount into a container."""


class ContainerGet(container.ContainerGet, _Get):
    """A request for an amount from a container."""


class Container(container.Container):
    """A container for an amount.

    Args:
        env: The simulation.
        capacity: Maximum amount.
        init: Initial amount.

    Examples:
        >>> from foundation_lab import Container, Simulation
        >>> tank = Container(Simulation(), capacity=100, init=40)
        >>> tank.get(30).triggered, tank.get(30).triggered, tank.level
        (True, False, 10)
    """

    def __init__(self, env: simpy.Environment, capacity: float = math.inf, init: float = 0) -> None:
        _check_arguments(self, env, capacity)
        super().__init__(env, capacity, init)

    def put(self, amount: float) -> ContainerPut:  # type: ignore[override]
        """Return an event that happens once the amount is in the container."""
        return ContainerPut(self, amount)

    def get(self, amount: float) -> ContainerGet:  # type: ignore[override]
        """Return an event that happens once the amount was taken out."""
        return ContainerGet(self, amount)


def _check_arguments(resource: object, env: object, capacity: object) -> None:
    """Reject a missing simulation or a name, for which SimPy's errors are late or obscure."""
    if isinstance(env, (int, float, str)):
        raise missing_simulation(type(resource).__name__, env, ["capacity"])
    if isinstance(capacity, str):
        raise TypeError(
            f"capacity must be a number, got {capacity!r}. As in SimPy, resources do not accept "
            f"a name, so use {type(resource).__name__}(sim, capacity=...)."
        )
