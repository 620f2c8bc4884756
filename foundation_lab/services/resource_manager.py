"""Resource manager: limited tokens of any kind, such as licences or file handles."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab.errors import ResourceExhausted, ServiceDown, TimedOut, UnknownName
from foundation_lab.services.lease import Lease
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.arguments import length, with_method
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.component import Held
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import HOLDING, ResourceFacts
from foundation_lab.units.quantities import Seconds, converts_arguments, whole

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Mapping

    from foundation_lab.simulation.engine import Simulation


class Token(Lease, eq=False):
    """A token in use; as a context manager, it releases itself at the end of the block.

    Attributes:
        resource: Name of the resource.
    """

    resource: str = ""

    @property
    def token_id(self) -> str:
        """Id of the token, which its manager never uses again."""
        return self.name


class ResourceManager(Service):
    """A manager of named resources, each with a limited number of tokens.

    A token belongs to the process or task that acquired it, under the same rules as a
    `ConnectionManager` connection. Calling `acquire` outside a process or task is an error.
    Releasing a token manually inside its ``with`` block is not an error. Token names are never
    reused: ``licence-1``, ``licence-2``, …

    When the manager goes down, waiting callers get `ServiceDown`. Callers that hold a token are not
    interrupted. After a restart, all tokens are free, and releasing a token from before the restart
    has no effect.

    Like Erlang pools such as poolboy, the manager reclaims a token when its owner exits.

    Args:
        sim: The simulation.
        name: Name of the resource manager.
        limits: Number of tokens for each resource, by resource name.

    Raises:
        ValueError: A limit is not an integer of at least 1.
        TypeError: `limits` is not a mapping.

    Examples:
        >>> from foundation_lab import ResourceManager, Simulation
        >>> sim = Simulation(seed=1)
        >>> manager = ResourceManager(sim, "lab", {"licence": 1})
        >>> def job():
        ...     with (yield from manager.acquire("licence")):
        ...         yield 2
        >>> jobs = [sim.process(job()) for _ in range(3)]
        >>> sim.run()
        >>> sim.recording.frame(ResourceManager.Acquired)["time"].to_list()
        [0.0, 2.0, 4.0]
    """

    kind: ClassVar[str] = "resource_manager"
    _traits = ("holds",)
    Acquired = events.resource.Acquired
    Released = events.resource.Released
    Exhausted = events.resource.Exhausted
    Refused = events.resource.Refused

    @converts_arguments
    def __init__(self, sim: Simulation, name: str, limits: Mapping[str, int]) -> None:
        with_method(
            "limits",
            limits,
            "items",
            'Pass a dict that maps each resource to its capacity, such as {"licence": 5}.',
        )
        self._limits = {
            resource: whole(f"resource manager {name!r}: limits[{resource!r}]", limit)
            for resource, limit in limits.items()
        }
        self._usage = {
            resource: UsageLog(sim, "tokens", f"{name}.{resource}", limit)
            for resource, limit in self._limits.items()
        }
        self._lent = 0
        self.sim = sim
        self._open()
        super().__init__(sim, name)

    def acquire(
        self, resource: str, *, wait: bool = True, timeout: Seconds | None = None
    ) -> Generator[Any, Any, Token]:
        """Acquire a token of a resource for the running process (``yield from``).

        Args:
            resource: Name of the resource.
            wait: Whether to wait if no token is free.
            timeout: Maximum wait in seconds, which may be 0; unlimited by default.

        Returns:
            The token; release it with ``token.release()`` or a ``with`` block.

        Raises:
            ResourceExhausted: No token is free, and `wait` is false.
            TimedOut: No token became free in time.
            ServiceDown: The manager is down, or went down during the wait.
            UnknownName: There is no such resource.
            ValueError: `timeout` is negative or not finite, or was given although `wait` is false.
        """
        token = yield from self._acquire(resource, wait=wait, timeout=timeout)
        token.watch_owner()
        return token

    def release(self, token: Token) -> None:
        """Release a token; the next request in the queue gets it.

        Raises:
            RuntimeError: The token was already released.
        """
        if token.released:
            raise RuntimeError(f"Token {token.token_id!r} was released twice.")
        token.released = True
        self._out.pop(token, None)
        token.stop_watching()
        if token.slots is self._slots.get(token.resource):
            token.slots.release()
            duration = self.sim.now - token.since
            self._emit(
                events.resource.Released(token.resource, token.token_id, duration, self.name)
            )

    def reclaim(self, token: Token) -> None:
        """Release a token whose owner has ended without doing so."""
        if not token.released:
            self.release(token)

    def call(
        self,
        resource: str,
        fn: Callable[[], Any],
        *,
        wait: bool = True,
        timeout: Seconds | None = None,
    ) -> Generator[Any, Any, Any]:
        """Call `fn` while holding a token (``yield from``).

        Arguments and exceptions are those of `acquire`; `timeout` limits only the wait for the
        token.
        """
        token = yield from self._acquire(resource, wait=wait, timeout=timeout)
        try:
            return (yield from invoke(fn))
        finally:
            self.release(token)

    def used(self, resource: str) -> int:
        """Return the number of tokens of a resource that are in use."""
        return self._of(resource).used

    def free(self, resource: str) -> int:
        """Return the number of free tokens of a resource."""
        return self._of(resource).free

    def health(self) -> Health:
        """Return unhealthy if the manager is down, degraded while requests wait for a token."""
        if not self.up:
            return Health.UNHEALTHY
        short = any(slots.waiting for slots in self._slots.values())
        return Health.DEGRADED if short else Health.HEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {f"{name}.used": slots.used for name, slots in self._slots.items()}

    def held(self) -> list[Held]:
        """Return the tokens in use."""
        return [Held(f"token {one.token_id!r} of {self.name!r}", one.owner) for one in self._out]

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return [
            f"resource {name!r}: {violation}"
            for name, slots in self._slots.items()
            for violation in slots.violations()
        ]

    def on_exit(self, reason: str) -> None:
        """Raise `ServiceDown` for all waiting requests."""
        for slots in self._slots.values():
            slots.fail_all(lambda: ServiceDown(f"resource manager {self.name!r}: {reason}"))

    def on_restart(self) -> None:
        """Make all tokens available again; tokens from before the restart no longer count."""
        for token in self._out:
            self._usage[token.resource].add(HOLDING, token.since, self.sim.now)
        self._open()

    def _resource_facts(self) -> list[ResourceFacts]:
        holding: dict[str, list[float]] = {resource: [] for resource in self._limits}
        for token in self._out:
            holding[token.resource].append(token.since)
        return [
            usage.facts(waiting=self._slots[resource].arrivals(), holding=holding[resource])
            for resource, usage in self._usage.items()
        ]

    def _acquire(
        self, resource: str, *, wait: bool = True, timeout: float | None = None
    ) -> Generator[Any, Any, Token]:
        if timeout is not None:
            timeout = length("timeout", timeout, zero=True)
            if not wait:
                raise ValueError(
                    f"timeout={timeout!r} cannot be used with wait=False. Remove one of them."
                )
        slots = self._of(resource)
        owner = self.sim.running_process(f"a token of resource {resource!r}")
        arrival = self.sim.now
        with self.ending_with(partial(events.resource.Refused, resource), only_failure=True):
            self.require_up()
            if wait:
                yield from slots.acquire(
                    timeout,
                    lambda: TimedOut(
                        f"no token of resource {resource!r} became free within {timeout:g} s"
                    ),
                    lambda: self._exhausted(resource, slots),
                )
            elif not slots.try_acquire():
                self._exhausted(resource, slots)
                message = f"all {slots.capacity} tokens of resource {resource!r} are in use"
                raise ResourceExhausted(message)
        self._lent += 1
        token = Token(
            self, owner, slots, self.sim.now, f"{resource}-{self._lent}", resource=resource
        )
        self._out[token] = None
        waited = self.sim.now - arrival
        self._emit(events.resource.Acquired(resource, token.token_id, waited, self.name))
        return token

    def _exhausted(self, resource: str, slots: Slots) -> None:
        self._emit(events.resource.Exhausted(resource, slots.capacity, slots.waiting, self.name))

    def _open(self) -> None:
        self._out: dict[Token, None] = {}
        self._slots = {
            resource: Slots(self.sim, limit, f"a token of resource {resource!r}")
            for resource, limit in self._limits.items()
        }

    def _of(self, resource: str) -> Slots:
        if resource not in self._slots:
            raise UnknownName.among("resource", resource, self._slots)
        return self._slots[resource]
