"""Cache with a time to live, which loads each missing key once for all concurrent callers."""

from __future__ import annotations

from collections import OrderedDict, deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final

import simpy

from foundation_lab.errors import DeadlinePassed, ServiceDown
from foundation_lab.instants import reached
from foundation_lab.quantities import (
    PositiveSeconds,
    ShareBelowOne,
    Whole,
    converts_arguments,
)
from foundation_lab.services.service import Service
from foundation_lab.simulation.invocation import error_name, invoke
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Hashable

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.kernel.waiting import Wait
    from foundation_lab.simulation.node_clock import Clock, NodeClock


_NOT_OF_THE_LOAD: Final = (simpy.Interrupt, DeadlinePassed)
"""Exceptions that cancel the loading caller, and are not failures of the load itself."""


@dataclass(eq=False, slots=True)
class Entry:
    """A cached value or error, with the times of its storage and expiry in seconds."""

    value: Any
    error: Exception | None
    since: float
    expires: float

    def answer(self) -> Any:
        """Return the value, or raise the error."""
        if self.error is not None:
            raise self.error.with_traceback(None)
        return self.value


class Cache(Service):
    """Caches loaded values by key.

    A missing key is loaded in the process of the first caller, and cached when the load ends.
    Callers that request the key in the meantime get the same result or error. If the loading caller
    is interrupted or reaches an outer time limit, the caller that has waited longest loads the key
    with its own function.

    - An expired key is removed at its next use, and counts in ``len(cache)`` until then.
    - Hits and `put` count as uses of a key.
    - Unexpected exceptions (bugs), interrupts and timeouts from an outer time limit are never
      cached. The values ``None``, 0 and "" are cached.
    - With `jitter`, a time to live is ``ttl * (1 - jitter * u)``; u is uniform in [0, 1), from the
      stream ``cache.<name>.jitter``.

    `call` corresponds to ``Do`` of Go's ``singleflight``, and `invalidate` to ``Forget``. The
    caching of errors follows RFC 2308.

    Args:
        sim: The simulation.
        name: Name of the cache, `service_id` in its events.
        ttl: Time to live of a value in seconds; at exactly that age it has expired.
        max_size: Maximum number of keys; when it is exceeded, the least recently used key is
            evicted. Unlimited by default.
        negative_ttl: Seconds for which the error of a failed load is cached and raised again. By
            default, errors are not cached.
        single_flight: Whether concurrent callers of a key share one load.
        jitter: Largest fraction by which a time to live is shortened at random, so that keys that
            were stored together do not expire together.
        clock: Clock that determines the age of entries; by default that of the simulation.

    Examples:
        >>> from foundation_lab import Backend, Cache, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> cache, db = Cache(sim, "prices", ttl=10), Backend(sim, "db", service_time=1)
        >>> arrivals = timestamps([0, 0.5, 5, 11])
        >>> shop = Workload(sim, "shop", arrivals, lambda: cache.call(db.request, key="tea"))
        >>> sim.run()
        >>> sim.recording.frame(Cache.Miss).select("time", "joined").rows()  # expired at 1 + 10
        [(0.0, False), (0.5, True), (11.0, False)]
    """

    kind: ClassVar[str] = "cache"
    Hit = events.cache.Hit
    Miss = events.cache.Miss
    Loaded = events.cache.Loaded
    Put = events.cache.Put
    Evicted = events.cache.Evicted
    Refused = events.cache.Refused

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        ttl: PositiveSeconds,
        max_size: Whole | None = None,
        negative_ttl: PositiveSeconds | None = None,
        single_flight: bool = True,
        jitter: ShareBelowOne = 0.0,
        clock: NodeClock | None = None,
    ) -> None:
        self.ttl = ttl
        self.max_size = max_size
        self.negative_ttl = negative_ttl
        self.single_flight = single_flight
        self.jitter = jitter
        self._clock: Clock = sim if clock is None else clock
        self._entries: OrderedDict[Hashable, Entry] = OrderedDict()
        self._loads: dict[Hashable, list[Load]] = {}
        self._stream = sim.stream(f"cache.{name}.jitter")
        super().__init__(sim, name)

    @property
    def clock(self) -> Clock:
        """The clock that the cache reads; it can be set before the first call."""
        return self._clock

    @clock.setter
    def clock(self, clock: NodeClock) -> None:
        self._clock = clock

    def call(self, fn: Callable[[], Any], *, key: Hashable = "") -> Generator[Any, Any, Any]:
        """Return the cached value of `key`, or load it with `fn` (``yield from``).

        Args:
            fn: Loads the value: returns a generator, a SimPy event, or a plain value.
            key: Key of the value.

        Returns:
            The value.

        Raises:
            ServiceDown: The cache is down, or went down while the call waited for a shared load.
            RuntimeError: The function that loads a key requests the same key.
            Exception: The load failed: that of this call, a shared one, or an earlier one whose
                error is cached.
        """
        if not self.up:
            self._emit(events.cache.Refused(self.name))
            self.require_up()
        entry = self._look_up(key)
        if entry is not None:
            error = None if entry.error is None else error_name(entry.error)
            age, negative = self._age(entry), error is not None
            self._emit(events.cache.Hit(self.name, str(key), age, negative, error))
            return entry.answer()
        process = self.sim.running_process(f"a load of cache {self.name!r}")
        loads = self._loads.get(key)
        load = loads[0] if self.single_flight and loads is not None else None
        joined = load is not None
        if load is not None and load.leader is process:
            raise RuntimeError(
                f"the load of {key!r} requests the same key from cache {self.name!r} and would "
                "wait for itself; load the value from another source"
            )
        with self.ending_with(events.cache.Loaded):
            if load is not None:
                leads, value = yield from self._join(load, key, process)
                if not leads:
                    return value
            else:
                load = Load(process)
                self._loads.setdefault(key, []).append(load)
            return (yield from self._lead(load, key, fn, joined=joined))

    def put(self, key: Hashable, value: Any) -> None:
        """Store a value, which a load in progress will not overwrite.

        Calls that wait for that load still get its result.

        Raises:
            ServiceDown: The cache is down.
        """
        self.require_up()
        self._loads.pop(key, None)
        self._keep(key, value, None, self.ttl)

    def invalidate(self, key: Hashable) -> bool:
        """Remove a key, and return whether it was stored.

        A load in progress still returns its result to its callers, but does not store it; later
        callers load the key again.
        """
        self._loads.pop(key, None)
        return self._evict(key, "invalidated")

    def flush(self) -> int:
        """Remove all keys, and return their number.

        An eviction is emitted for each key. Loads in progress still return their results to their
        callers, but do not store them.
        """
        self._loads.clear()
        keys = list(self._entries)
        for key in keys:
            self._evict(key, "flushed")
        return len(keys)

    def peek(self, key: Hashable) -> Entry | None:
        """Return the entry of a key unless it has expired; this does not count as a use."""
        entry = self._entries.get(key)
        return None if entry is None or reached(entry.expires, self._clock.now) else entry

    def __len__(self) -> int:
        """Return the number of stored keys, including expired ones that are not removed yet."""
        return len(self._entries)

    def __bool__(self) -> bool:
        """Return true, even if the cache is empty."""
        return True

    @property
    def loading(self) -> int:
        """Number of loads in progress whose results will be stored."""
        return sum(map(len, self._loads.values()))

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {"size": len(self), "loading": self.loading}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = []
        if self.max_size is not None and len(self) > self.max_size:
            broken.append(f"{len(self)} keys exceed max_size={self.max_size}")
        for key, loads in self._loads.items():
            if self.single_flight and len(loads) != 1:
                broken.append(f"key {key!r} is loaded {len(loads)} times at once")
            if any(load.leader is not None and not load.leader.is_alive for load in loads):
                broken.append(f"the load of key {key!r} belongs to a process that has ended")
        return broken

    def on_exit(self, reason: str) -> None:
        """Discard all entries, and raise `ServiceDown` in the callers that wait for a shared load.

        Loads in progress continue, but their results are not stored. If `keeps_state` is true, the
        entries stay and continue to age.
        """
        if not self.keeps_state:
            self._entries.clear()
        loads, self._loads = self._loads, {}
        for load in (load for each in loads.values() for load in each):
            load.settle(None, ServiceDown(f"cache {self.name!r} went down ({reason})"))

    # -- private -------------------------------------------------------------------------------

    def _look_up(self, key: Hashable) -> Entry | None:
        """Return the entry of a key unless it has expired, and mark it as recently used."""
        entry = self._entries.get(key)
        if entry is None:
            return None
        if reached(entry.expires, self._clock.now):
            self._evict(key, "expired")
            return None
        self._entries.move_to_end(key)
        return entry

    def _join(
        self, load: Load, key: Hashable, process: Process
    ) -> Generator[Any, Any, tuple[bool, Any]]:
        """Wait for a shared load; return whether to take it over, and its result if not."""
        waiter = self.sim.wait(f"the load of {key!r} by cache {self.name!r}")
        load.waiters.append(waiter)
        try:
            self._missed(key, joined=True)
            leads, value = yield waiter
        except BaseException:
            if not waiter.triggered:
                load.waiters.remove(waiter)
            elif waiter.ok and waiter.value is BECOME_LEADER:
                self._give_up(load, key)
            raise
        if leads:
            load.leader = process
        return leads, value

    def _lead(
        self, load: Load, key: Hashable, fn: Callable[[], Any], *, joined: bool
    ) -> Generator[Any, Any, Any]:
        """Load a key for this caller and all that wait for it."""
        try:
            if not joined:
                self._missed(key, joined=False)
            value = yield from invoke(fn)
        except BaseException as error:
            if not isinstance(error, Exception) or isinstance(error, _NOT_OF_THE_LOAD):
                self._give_up(load, key)
                raise
            kept = self._finish(load, key) and isinstance(error, self.sim.failures)
            if kept and self.negative_ttl is not None:
                self._keep(key, None, error, self.negative_ttl)
            load.settle(None, error)
            raise
        if self._finish(load, key):
            self._keep(key, value, None, self.ttl)
        load.settle(value, None)
        return value

    def _give_up(self, load: Load, key: Hashable) -> None:
        """Pass a load on to the next waiting caller, or end it if there is none."""
        if not load.hand_over():
            self._finish(load, key)

    def _finish(self, load: Load, key: Hashable) -> bool:
        """Remove a load from those in progress; return whether its result is to be stored."""
        loads = self._loads.get(key, [])
        if load not in loads:
            return False
        loads.remove(load)
        if not loads:
            del self._loads[key]
        return True

    def _keep(self, key: Hashable, value: Any, error: Exception | None, ttl: float) -> None:
        now = self._clock.now
        if self.jitter:
            ttl *= 1 - self.jitter * self._stream.random()
        self._entries[key] = Entry(value, error, now, now + ttl)
        self._entries.move_to_end(key)
        while self.max_size is not None and len(self._entries) > self.max_size:
            self._evict(next(iter(self._entries)), "least_used")
        size, negative = len(self._entries), error is not None
        self._emit(events.cache.Put(self.name, str(key), ttl, size, negative))

    def _evict(self, key: Hashable, reason: str) -> bool:
        entry = self._entries.pop(key, None)
        if entry is not None:
            age = self._age(entry)
            self._emit(events.cache.Evicted(self.name, str(key), reason, age))
        return entry is not None

    def _age(self, entry: Entry) -> float:
        """Return the age of an entry in seconds, 0 if the clock was set back before its storage."""
        return max(0.0, self._clock.now - entry.since)

    def _missed(self, key: Hashable, *, joined: bool) -> None:
        self._emit(events.cache.Miss(self.name, str(key), joined))


# -- Shared loads ----------------------------------------------------------------------------------


BECOME_LEADER: Final = (True, None)
"""Sent to the caller that takes over a load; the others receive ``(False, result)``."""


class Load:
    """A load in progress: the process that loads, and the callers that wait for it."""

    def __init__(self, leader: Process) -> None:
        self.leader: Process | None = leader  # None until the next leader resumes
        self.waiters: deque[Wait] = deque()

    def hand_over(self) -> bool:
        """Make the caller that has waited longest load the key; return whether there is one."""
        self.leader = None
        if not self.waiters:
            return False
        self.waiters.popleft().succeed(BECOME_LEADER)
        return True

    def settle(self, value: Any, error: Exception | None) -> None:
        """Pass the result or the error to all waiting callers."""
        waiters, self.waiters = self.waiters, deque()
        for waiter in waiters:
            if error is None:
                waiter.succeed((False, value))
            else:
                waiter.fail(error).defused = True
