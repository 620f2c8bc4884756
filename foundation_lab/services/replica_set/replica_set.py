"""The replica set: a number of identical backends behind a load balancer.

Scaling follows the ReplicaSet of Kubernetes, and rolling deploys follow its Deployment. After each
change, the set compares the desired with the actual number of replicas, and `next_step` determines
how many to start or stop. The `Fleet` starts and stops them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.services.load_balancer.load_balancer import LoadBalancer
from foundation_lab.services.replica_set.replicas import (
    DRAINING,
    PENDING,
    READY,
    Fleet,
    Replicas,
    next_step,
    share_of,
)
from foundation_lab.services.service import Health, Service
from foundation_lab.services.supervisor.restart_policy import SHUTDOWN
from foundation_lab.simulation.arguments import a_function
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import (
    MOST_REPLICAS,
    Duration,
    ReplicaCountOrZero,
    Seconds,
    converts_arguments,
    many,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    import simpy

    from foundation_lab.services.backend.responder import Responder
    from foundation_lab.services.load_balancer.algorithm import Key
    from foundation_lab.services.replica_set.replicas import Replica
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.resource_facts import Membership


class ReplicaSet(Service):
    """A replica set, which keeps a desired number of backend replicas running.

    The initial replicas are ready immediately. Replicas are named ``name-1``, ``name-2``, … and
    names are never reused.

    A replica added after the start gets its backend only when the replica becomes ready. A request
    that finishes exactly when `grace_period` expires succeeds.

    The set follows Kubernetes' ReplicaSet and Deployment (``rolling.go``). ``minReadySeconds`` is
    always 0, and there is no rollback. A running pod can fail its readiness probe, whereas a
    replica is unready only while it starts.

    Args:
        sim: The simulation.
        name: Name of the set, recorded as `service_id` in its events.
        make: Factory that takes a name and returns a new backend or event loop.
        replicas: Desired number of replicas.
        balancer: Load balancer for the replicas, which must not have any hosts yet. Defaults to a
            round-robin balancer named after the set.
        start_time: Seconds that a new replica takes to become ready, as a number or a distribution.
        grace_period: Seconds that a replica has to drain its requests before it is stopped. Any
            remaining requests then fail with `ServiceDown`.
        restart: Whether a crashed replica is restarted. If true, the balancer does not use the
            replica until it is ready again. If false, the replica remains a host until the
            balancer's own checks exclude it.

    Examples:
        >>> from foundation_lab import Backend, ReplicaSet, Simulation
        >>> sim = Simulation(seed=1)
        >>> def make(name):
        ...     return Backend(sim, name, service_time=1)
        >>> web = ReplicaSet(sim, "web", make, start_time=20)
        >>> web.scale(3)
        >>> web.ready, web.pending
        (1, 2)
        >>> sim.run(until=21)
        >>> [backend.name for backend in web.backends()]
        ['web-1', 'web-2', 'web-3']
    """

    kind: ClassVar[str] = "replica_set"
    Scaled = events.replica.Scaled
    ReplicaStarted = events.replica.Started
    ReplicaReady = events.replica.Ready
    ReplicaDraining = events.replica.Draining
    ReplicaStopped = events.replica.Stopped
    DeployStarted = events.replica.DeployStarted
    DeployFinished = events.replica.DeployFinished

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        make: Callable[[str], Responder],
        *,
        replicas: ReplicaCountOrZero = 1,
        balancer: LoadBalancer | None = None,
        start_time: Duration = 0.0,
        grace_period: Seconds = 30.0,
        restart: bool = True,
    ) -> None:
        if replicas:
            a_function("make", make, "Pass a function that takes a name and returns a new backend.")
        self.desired = replicas
        self.start_time = as_distribution(start_time, "start_time")
        self.grace_period = grace_period
        self.restart_replicas = restart
        self.generation = 1
        self._replicas = Replicas(name)
        self._deploy: _Deploy | None = None
        self._surge, self._unavailable = 0, 0
        self._begun = False
        if balancer is not None and balancer.hosts:
            raise ValueError(
                f"balancer={balancer!r} already has hosts. Pass an empty load balancer."
            )
        super().__init__(sim, name)
        self.balancer = LoadBalancer(sim, name) if balancer is None else balancer
        self._fleet = Fleet(
            sim,
            name,
            self._replicas,
            self.balancer,
            make,
            node=self.node,
            start_time=self.start_time,
            grace_period=grace_period,
            may_restart=lambda: self.up and self.restart_replicas,
            changed=self._reconcile,
        )
        self._begun = True
        self._fleet.begin(replicas, self.generation)

    def endpoint(self, name: str) -> Callable[..., Generator[Any, Any, Any]]:
        """Return a function that requests an endpoint of the replicas; see `LoadBalancer`."""
        return self.balancer.endpoint(name)

    def request(self, key: Key | None = None, **facts: Any) -> Generator[Any, Any, Any]:
        """Send a request to a replica (``yield from``); see `LoadBalancer.request`.

        Raises:
            NoHost: No replica is ready.
            ServiceDown: The balancer or the replica is down, or went down during the request.
        """
        return self.balancer.request(key, **facts)

    # -- scaling and deploys -------------------------------------------------------------------

    @converts_arguments
    def scale(self, replicas: int, reason: str = "scaled by hand") -> None:
        """Change the desired number of replicas.

        Surplus replicas are stopped: first those that are not ready, then the newest.

        Args:
            replicas: The desired number.
            reason: The reason given in the event.

        Raises:
            ValueError: `replicas` is not a whole number from 0 to `MOST_REPLICAS`.
            ServiceDown: The set is down.
        """
        many("replicas", replicas, 0, MOST_REPLICAS)
        self.require_up()
        before, self.desired = self.desired, replicas
        if replicas != before:
            self._fleet.note(events.replica.Scaled(self.name, before, replicas, reason))
        self._reconcile()

    @converts_arguments
    def rolling_deploy(
        self,
        make: Callable[[str], Responder] | None = None,
        *,
        max_unavailable: float = 1,
        max_surge: float = 1,
    ) -> simpy.Event:
        """Replace all replicas by a new generation, a few at a time.

        Old replicas that are not ready are replaced first. Replicas that `scale` adds during the
        deploy belong to the new generation.

        Args:
            make: Function that returns a new backend or event loop with the given name; by default
                the previous one.
            max_unavailable: Maximum number of desired replicas that are not ready: a whole number,
                or a float as a fraction of the desired number, rounded down. This limit is at least
                1 if `max_surge` amounts to 0 replicas.
            max_surge: Maximum number of replicas above the desired number, not counting draining
                ones: a whole number, or a float as a fraction, rounded up.

        Returns:
            An event that is triggered with the value true when no old replica is left and the new
            ones are ready. Its value is false if this deploy ends early because another deploy
            starts or the replica set goes down.

        Raises:
            ValueError: Both limits are 0, so that no replica could be replaced; or a limit is
                neither a whole number nor a fraction.
            ServiceDown: The set is down.
        """
        surge = share_of("max_surge", max_surge, self.desired, up=True)
        unavailable = share_of("max_unavailable", max_unavailable, self.desired, up=False)
        if not max_surge and not max_unavailable:
            message = (
                "max_unavailable and max_surge cannot both be 0. Set one of them to 1 or more."
            )
            raise ValueError(message)
        self.require_up()
        self._finish_deploy("superseded")
        self._surge = surge
        # If both shares amount to 0 replicas, no replica could ever be replaced.
        self._unavailable = unavailable if surge or unavailable else 1
        if make is not None:
            self._fleet.make = make
        self.generation += 1
        done = self.sim.wait(f"generation {self.generation} of replica set {self.name!r}")
        self._deploy = _Deploy(done, self.sim.now)
        self._fleet.note(events.replica.DeployStarted(self.name, self.generation, self.desired))
        self._reconcile()
        return done

    # -- state ---------------------------------------------------------------------------------

    @property
    def replicas(self) -> list[Replica]:
        """All replicas that are not stopped, in the order of their first start."""
        return self._replicas.all()

    @property
    def ready(self) -> int:
        """Number of replicas that accept requests."""
        return len(self._replicas.in_state(READY))

    @property
    def pending(self) -> int:
        """Number of replicas started, but not ready yet."""
        return len(self._replicas.in_state(PENDING))

    @property
    def draining(self) -> int:
        """Number of replicas that accept no requests and finish those they have."""
        return len(self._replicas.in_state(DRAINING))

    @property
    def deploying(self) -> bool:
        """Whether a rolling deploy is in progress."""
        return self._deploy is not None

    def backends(self) -> list[Responder]:
        """Return the backends of the ready replicas, in the order of `replicas`."""
        return [r.backend for r in self._replicas.in_state(READY) if r.backend is not None]

    def utilisation(self) -> float:
        """Return the fraction of the ready replicas' concurrency in use; 0 if none is ready."""
        places = sum(backend.concurrency for backend in self.backends())
        return sum(backend.serving for backend in self.backends()) / places if places else 0.0

    def queue_length(self) -> float:
        """Return the mean number of queued requests per ready replica; 0 if none is ready."""
        backends = self.backends()
        return sum(each.waiting for each in backends) / len(backends) if backends else 0.0

    # -- a service -----------------------------------------------------------------------------

    def health(self) -> Health:
        """Return unhealthy if down or no replica is ready, degraded if fewer are than desired."""
        if not self.up or (self.desired and not self.ready):
            return Health.UNHEALTHY
        return Health.HEALTHY if self.ready >= self.desired else Health.DEGRADED

    def metrics(self) -> dict[str, float]:
        """Return the numbers that a health check reports."""
        return {
            "desired": self.desired,
            "ready": self.ready,
            "pending": self.pending,
            "draining": self.draining,
        }

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        if not self._begun:  # the constructor has not created the replicas yet
            return []
        broken, present = [], self.ready + self.pending
        most = self.desired + (self._surge if self.deploying else 0)
        if present > most:
            broken.append(f"{present} replicas, {most} may be")
        if self.up and not self.deploying and present < self.desired:
            broken.append(f"{present} replicas, {self.desired} should be")
        ready, hosts = {r.name for r in self._replicas.in_state(READY)}, set(self.balancer.hosts)
        if ready != hosts:
            broken.append(f"ready are {sorted(ready)}, the balancer has {sorted(hosts)}")
        return broken

    def on_exit(self, reason: str) -> None:  # noqa: ARG002  (replicas stop with `SHUTDOWN`)
        """Stop all replicas at once, without a grace period for their requests."""
        self._finish_deploy("cancelled")
        for replica in self.replicas:
            self._fleet.stop(replica, SHUTDOWN)
        self._fleet.flush()

    def on_restart(self) -> None:
        """Start the desired number of replicas; each is ready after its start time."""
        self._reconcile()

    # -- private -------------------------------------------------------------------------------

    def _memberships(self) -> dict[str, Membership]:
        return self._fleet.memberships

    def _reconcile(self) -> None:
        """Start and stop replicas until no step is left, and emit the pending events."""
        fleet, replicas = self._fleet, self._replicas
        while self.up:
            old, new = replicas.counts(self.generation)
            step = next_step(
                self.desired,
                old,
                new,
                max_surge=self._surge,
                max_unavailable=self._unavailable,
            )
            for _ in range(step.start):
                fleet.start(self.generation, "deploy" if old.all else "scale")
            for replica in replicas.to_stop(step.stop_old, self.generation, old=True):
                fleet.let_go(replica)
            for replica in replicas.to_stop(step.stop_new, self.generation, old=False):
                fleet.let_go(replica)
            if not any(step):
                if not old.all and new.ready >= self.desired:
                    self._finish_deploy("complete")
                break
        fleet.flush()

    def _finish_deploy(self, reason: str) -> None:
        deploy, self._deploy = self._deploy, None
        if deploy is None:
            return
        took = self.sim.now - deploy.began
        finished = events.replica.DeployFinished
        self._fleet.note(finished(self.name, self.generation, reason, took))
        deploy.done.succeed(reason == "complete")


class _Deploy(NamedTuple):
    """A rolling deploy in progress."""

    done: simpy.Event
    began: float
