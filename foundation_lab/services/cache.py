"""Cache with a time to live, which loads each missing key once for all concurrent callers."""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final

import msgspec
import simpy

from foundation_lab.errors import DeadlinePassed, ServiceDown
from foundation_lab.services.service import Service
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.service_calls import relay
from foundation_lab.simulation.kernel.waiting import DescribedWait
from foundation_lab.simulation.node_clock import clock_here
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.telemetry import events
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import (
    PositiveSeconds,
    ShareBelowOne,
    Whole,
    converts_arguments,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Hashable

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.node_clock import NodeClock, ReadableClock


_NOT_OF_THE_LOAD: Final = (simpy.Interrupt, DeadlinePassed)
"""Exceptions that cancel the loading caller, and are not failures of the load itself."""


class _NoKey(str):
    """The empty key of a call that passed none. An explicit ``key=""`` is the same entry."""

    __slots__ = ()


_NO_KEY: Final = _NoKey()


@dataclass(eq=False, slots=True)
class CacheEntry:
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
    """A read-through cache with a TTL, LRU eviction and request coalescing.

    On a miss, the first caller loads the value in its own process and caches it when the load
    completes. Callers that request the same key in the meantime share its result or error. If the
    loading caller is interrupted or hits an outer timeout, the longest-waiting caller takes over
    and loads the key with its own function.

    - Expired keys are removed on their next access, and count towards ``len(cache)`` until then.
    - Both hits and `put` mark a key as recently used.
    - Unexpected exceptions (bugs), interrupts and outer timeouts are never cached. The values
      ``None``, 0 and "" are cached.
    - With `jitter`, the TTL is ``ttl * (1 - jitter * u)``, where u is drawn uniformly from [0, 1)
      using the random stream ``cache.<name>.jitter``.

    `call` and `invalidate` correspond to ``Do`` and ``Forget`` in Go's ``singleflight``. Negative
    caching follows RFC 2308.

    Args:
        sim: The simulation.
        name: Name of the cache, recorded as `service_id` in its events.
        ttl: Time to live (TTL) in seconds. A value expires as soon as it reaches this age.
        max_size: Maximum number of keys. Beyond it, the least recently used key is evicted.
            Unlimited by default.
        negative_ttl: TTL in seconds for failed loads, during which the cached error is raised
            again. By default, errors are not cached.
        single_flight: Whether concurrent calls for the same key share a single load.
        jitter: Maximum fraction by which each TTL is randomly shortened, so that keys stored
            together do not expire together.
        clock: Clock used to measure the age of entries. Defaults to that of the cache's node.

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
    _traits = ("slows",)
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
        self._clock: ReadableClock = clock or clock_here(sim) or sim
        self._entries: OrderedDict[Hashable, CacheEntry] = OrderedDict()
        self._loads: dict[Hashable, list[PendingLoad]] = {}
        self._stream = sim.stream(f"cache.{name}.jitter")
        self._hits = sim.telemetry.emitting(events.cache.Hit)
        self._misses = sim.telemetry.emitting(events.cache.Miss)
        self._has_loaded = sim.telemetry.emitting(events.cache.Loaded)
        self._puts = sim.telemetry.emitting(events.cache.Put)
        self._evicts = sim.telemetry.emitting(events.cache.Evicted)
        self._use = sim.end_of_run_checks.plausibility.use_of_cache(name)
        super().__init__(sim, name)

    @property
    def clock(self) -> ReadableClock:
        """The clock that the cache reads; it can be set before the first call."""
        return self._clock

    @clock.setter
    def clock(self, clock: NodeClock) -> None:
        self._clock = clock

    @relay
    @stating_call("began")
    def call(  # noqa: C901, PLR0912, PLR0915  (another generator would slow down each miss)
        self, fn: Callable[[], Any], *, key: Hashable = _NO_KEY
    ) -> Generator[Any, Any, Any]:
        """Return the cached value of `key`, or load it with `fn` (``yield from``).

        Args:
            fn: Loads the value: returns a generator, a SimPy event, or a plain value.
            key: Key of the value. If a cache has hits but is never given a key, the run gets a
                caution. Pass any constant if the cache is meant to hold one value.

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
        if key is not _NO_KEY:
            self._use.has_keys = True
        entry = self._entries.get(key)
        if entry is not None:
            now = self._clock.now
            if not reached(entry.expires, now):
                self._use.has_hits = True
                self._entries.move_to_end(key)
                age = max(0.0, now - entry.since)  # a clock can be set back
                if entry.error is None:
                    self._hits(self.name, str(key), age, False, None)  # noqa: FBT003  (a field)
                    return entry.value
                self._hits(self.name, str(key), age, True, error_name(entry.error))  # noqa: FBT003
                return entry.answer()
            self._evict(key, "expired")
        sim = self.sim
        process = sim.active_process
        if process.__class__ is not Process:
            process = sim.running_process(f"a load of cache {self.name!r}")
        loads = self._loads.get(key)
        if loads is None:
            loads = self._loads[key] = []
        joined = bool(self.single_flight and loads)
        if joined and loads[0].leader is process:
            raise RuntimeError(
                f"The loader for {key!r} requested the same key from cache {self.name!r}, which "
                "would deadlock. Load the value from another source."
            )
        began, outcome, error = sim.now, "ok", None
        try:
            if joined:
                load = loads[0]
                leads, value = yield from self._join(load, key, process)
                if not leads:
                    return value
            else:
                load = PendingLoad(process)
                loads.append(load)
            try:
                if not joined:
                    self._misses(self.name, str(key), joined)
                value = yield from invoke(fn)
            except BaseException as raised:
                self._fail(load, key, raised)
                raise
            if self._finish(load, key):
                self._keep(key, value, None, self.ttl)
            if load.waiters:
                load.settle(value, None)
        except BaseException as raised:
            outcome, error = sim.outcome_of(raised), error_name(raised)
            raise
        finally:
            self._has_loaded(self.name, outcome, error, sim.now - began)
        return value

    def put(self, key: Hashable, value: Any) -> None:
        """Store a value, which a load in progress will not overwrite.

        Calls that wait for that load still get its result.

        Raises:
            ServiceDown: The cache is down.
        """
        self.require_up()
        self._use.has_keys = True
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

    def peek(self, key: Hashable) -> CacheEntry | None:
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

    @relay
    def _join(
        self, load: PendingLoad, key: Hashable, process: Process
    ) -> Generator[Any, Any, tuple[bool, Any]]:
        """Wait for a shared load; return whether to take it over, and its result if not."""
        waiter = self.sim.wait(f"the load of {key!r} by cache {self.name!r}")
        load.waiters[waiter] = None
        try:
            self._misses(self.name, str(key), True)  # noqa: FBT003  (the field `joined`)
            leads, value = yield waiter
        except BaseException:
            if not waiter.triggered:
                del load.waiters[waiter]
            elif waiter.ok and waiter.value is BECOME_LEADER:
                self._give_up(load, key)
            raise
        if leads:
            load.leader = process
        return leads, value

    def _fail(self, load: PendingLoad, key: Hashable, error: BaseException) -> None:
        """Tell all that wait for a load of the exception that has ended it."""
        if not isinstance(error, Exception) or isinstance(error, _NOT_OF_THE_LOAD):
            self._give_up(load, key)
            return
        kept = self._finish(load, key) and isinstance(error, self.sim.failures)
        if kept and self.negative_ttl is not None:
            self._keep(key, None, error, self.negative_ttl)
        load.settle(None, error)

    def _give_up(self, load: PendingLoad, key: Hashable) -> None:
        """Pass a load on to the next waiting caller, or end it if there is none."""
        if not load.hand_over():
            self._finish(load, key)

    def _finish(self, load: PendingLoad, key: Hashable) -> bool:
        """Remove a load from those in progress; return whether its result is to be stored."""
        loads = self._loads.get(key)
        if loads is None or load not in loads:
            return False
        loads.remove(load)
        if not loads:
            del self._loads[key]
        return True

    def _keep(self, key: Hashable, value: Any, error: Exception | None, ttl: float) -> None:
        now, entries = self._clock.now, self._entries
        if self.jitter:
            ttl *= 1 - self.jitter * self._stream.random()
        entries[key] = CacheEntry(value, error, now, now + ttl)
        entries.move_to_end(key)
        while self.max_size is not None and len(entries) > self.max_size:
            self._evict(next(iter(entries)), "least_used")
        self._puts(self.name, str(key), ttl, len(entries), error is not None)

    def _evict(self, key: Hashable, reason: str) -> bool:
        entry = self._entries.pop(key, None)
        if entry is None:
            return False
        self._evicts(self.name, str(key), reason, max(0.0, self._clock.now - entry.since))
        return True


# -- Shared loads ----------------------------------------------------------------------------------


BECOME_LEADER: Final = (True, None)
"""Sent to the caller that takes over a load; the others receive ``(False, result)``."""


class PendingLoad(msgspec.Struct, eq=False):
    """A load in progress: the process that loads, and the callers that wait for it, in order."""

    leader: Process | None  # None until the next leader resumes
    waiters: dict[DescribedWait, None] = {}

    def hand_over(self) -> bool:
        """Make the caller that has waited longest load the key; return whether there is one."""
        self.leader = None
        if not self.waiters:
            return False
        first = next(iter(self.waiters))
        del self.waiters[first]
        first.succeed(BECOME_LEADER)
        return True

    def settle(self, value: Any, error: Exception | None) -> None:
        """Pass the result or the error to all waiting callers."""
        waiters, self.waiters = self.waiters, {}
        for waiter in waiters:
            if error is None:
                waiter.succeed((False, value))
            else:
                waiter.fail(error).defused = True
