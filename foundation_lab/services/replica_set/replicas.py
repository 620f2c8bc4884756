"""The replicas of a replica set, their states, and the steps of scaling and rolling deploys."""

from __future__ import annotations

import math
from dataclasses import KW_ONLY, dataclass, field
from enum import StrEnum
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.services.supervisor.restart_policy import SHUTDOWN
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import Membership

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.distributions.distribution import Distribution
    from foundation_lab.services.backend.responder import Responder
    from foundation_lab.services.load_balancer.load_balancer import LoadBalancer
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.event import Event


class ReplicaState(StrEnum):
    """The state of a replica."""

    PENDING = "pending"
    """Started, but not ready to accept requests."""
    READY = "ready"
    """Accepts requests."""
    DRAINING = "draining"
    """Accepts no new requests and finishes those it has."""
    STOPPED = "stopped"
    """Stopped and removed from the replica set."""


@dataclass(eq=False, slots=True)
class Replica:
    """A replica: a backend and its state.

    Attributes:
        name: The name of the replica and its backend.
        generation: Number of the deploy that started the replica; 1 before the first deploy.
        number: Sequence number in the replica set, from 1.
        state: The state.
        backend: The backend; ``None`` until the replica is ready for the first time.
        started_at: Virtual time of the last start or restart, in seconds.
        timer: Ends the present state: after the start time or the grace period.
    """

    name: str
    generation: int
    number: int
    started_at: float
    state: ReplicaState = field(default=ReplicaState.PENDING, init=False)
    backend: Responder | None = field(default=None, init=False)
    timer: Timer | None = field(default=None, init=False)

    def __repr__(self) -> str:
        """Return one line: name, generation, state."""
        return f"<Replica {self.name!r} generation={self.generation} {self.state.value}>"


class Replicas:
    """All replicas that are not stopped, in the order of their first start."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._numbered = 0
        self._replicas_by_name: dict[str, Replica] = {}

    def new(self, generation: int, now: float) -> Replica:
        """Add and return a new, pending replica; names are never reused."""
        self._numbered += 1
        name = f"{self._name}-{self._numbered}"
        replica = self._replicas_by_name[name] = Replica(name, generation, self._numbered, now)
        return replica

    def forget(self, replica: Replica) -> None:
        """Remove a stopped replica."""
        del self._replicas_by_name[replica.name]

    def all(self) -> list[Replica]:
        """Return all replicas."""
        return list(self._replicas_by_name.values())

    def in_state(self, state: ReplicaState) -> list[Replica]:
        """Return the replicas in the given state."""
        return [replica for replica in self._replicas_by_name.values() if replica.state is state]

    def counts(self, generation: int) -> tuple[ReplicaCounts, ReplicaCounts]:
        """Return the numbers of replicas of older generations and of the given one."""
        ready, pending = (
            [replica.generation == generation for replica in self.in_state(state)]
            for state in (ReplicaState.READY, ReplicaState.PENDING)
        )
        new = ReplicaCounts(sum(ready), sum(pending))
        return ReplicaCounts(len(ready) - new.ready, len(pending) - new.pending), new

    def to_stop(self, count: int, generation: int, *, old: bool) -> list[Replica]:
        """Return up to `count` replicas to stop first: of the current generation, or `old` ones.

        As in Kubernetes, replicas that are not ready come first, then the newest.
        """
        candidates = [
            replica
            for replica in self._replicas_by_name.values()
            if (replica.generation < generation) == old
            and replica.state in {ReplicaState.PENDING, ReplicaState.READY}
        ]
        candidates.sort(key=lambda replica: (replica.state is ReplicaState.READY, -replica.number))
        return candidates[:count]


# -- Steps of a rollout ----------------------------------------------------------------------------
#
# The rules are those of a Kubernetes Deployment with the strategy RollingUpdate (kubernetes,
# pkg/controller/deployment/rolling.go): there are at most `desired` + `max_surge` replicas, not
# counting draining ones, and no step reduces the ready ones below `desired` - `max_unavailable`.


class ReplicaCounts(NamedTuple):
    """Numbers of replicas of one generation, or of all older ones, without draining replicas."""

    ready: int = 0
    pending: int = 0

    @property
    def all(self) -> int:
        """Number of ready and pending replicas."""
        return self.ready + self.pending


class ScalingStep(NamedTuple):
    """Numbers of replicas to start, and of old and new replicas to stop."""

    start: int = 0
    stop_old: int = 0
    stop_new: int = 0


def next_step(
    desired: int, old: ReplicaCounts, new: ReplicaCounts, *, max_surge: int, max_unavailable: int
) -> ScalingStep:
    """Return how many replicas to start and stop now.

    New replicas are started within the limit of `max_surge`. Old replicas that are not ready are
    stopped first, then ready ones within the limit of `max_unavailable`. Without old replicas, the
    step scales the new ones to `desired`.

    Examples:
        >>> next_step(3, ReplicaCounts(ready=3), ReplicaCounts(), max_surge=1, max_unavailable=0)
        ScalingStep(start=1, stop_old=0, stop_new=0)
        >>> one, three = ReplicaCounts(ready=1), ReplicaCounts(ready=3)
        >>> next_step(3, three, one, max_surge=1, max_unavailable=0)
        ScalingStep(start=0, stop_old=1, stop_new=0)
        >>> next_step(3, ReplicaCounts(ready=3), ReplicaCounts(), max_surge=0, max_unavailable=2)
        ScalingStep(start=0, stop_old=2, stop_new=0)
    """
    most = desired + (max_surge if old.all else 0)
    room = most - old.all - new.all
    start = max(0, min(room, desired - new.all))
    least = desired - max_unavailable
    # replicas started in this step are not ready either, and count towards `max_unavailable`
    spare = old.all + new.all + start - least - (new.pending + start)
    unready = min(old.pending, max(0, spare))
    ready = min(old.ready, max(0, old.ready + new.ready - least), max(0, spare - unready))
    stop_old = unready + ready
    # the limit is exceeded only after `desired` was reduced: stop new replicas that are not ready
    excess = min(new.pending, old.all - stop_old + new.all - most)
    return ScalingStep(start, stop_old, max(0, new.all - desired, excess))


def share_of(name: str, value: float, replicas: int, *, up: bool) -> int:
    """Return a number of replicas given as a whole number or as a fraction of all replicas.

    Args:
        name: The argument's name, for the error message.
        value: A whole number from 0, or a fraction from 0 to 1 as a float.
        replicas: Number of all replicas.
        up: Whether a fraction is rounded up, as Kubernetes does with `max_surge`, or down.

    Raises:
        ValueError: `value` is neither.

    Examples:
        >>> [share_of("max_surge", value, 10, up=True) for value in (1, 0.25)]
        [1, 3]
    """
    if isinstance(value, int) and not isinstance(value, bool) and value >= 0:
        return value
    if not isinstance(value, float) or not 0 <= value <= 1:
        raise ValueError(
            f"{name}={value!r} is invalid. Expected an integer >= 0 or a fraction such as 0.25."
        )
    exact = value * replicas
    return math.ceil(exact - 1e-9) if up else math.floor(exact + 1e-9)


# -- Fleet -----------------------------------------------------------------------------------------
#
# The fleet starts replicas, makes them ready, drains them and stops them. A step that changes
# several replicas changes all of them before it emits any event: `flush` comes last. Backends are
# stopped during `flush`, because stopping a backend emits an event immediately.


PENDING, READY, DRAINING, STOPPED = ReplicaState


@dataclass(eq=False)
class Fleet:
    """Starts and stops the replicas of a `ReplicaSet`, which describes the options.

    Attributes:
        replicas: The replicas that are not stopped; initially empty.
        balancer: The load balancer, whose hosts are the ready replicas.
        may_restart: Returns whether crashed replicas are restarted.
        changed: Called when a replica becomes ready or crashes, to take the next steps and emit the
            pending events.
        on_new_backend: Functions that receive each new backend, before it gets a request.
    """

    sim: Simulation
    name: str
    replicas: Replicas
    balancer: LoadBalancer
    make: Callable[[str], Responder]
    _: KW_ONLY
    node: str
    start_time: Distribution
    grace_period: float
    may_restart: Callable[[], bool]
    changed: Callable[[], object]

    def __post_init__(self) -> None:
        self._start_times = self.sim.stream(f"replica_set.{self.name}.start_time")
        self._outbox = self.balancer.outbox  # shared, to keep the events of both in order
        self.flush = self._outbox.flush
        self.memberships: dict[str, Membership] = {}  # also of the replicas that are stopped
        self.on_new_backend: list[Callable[[Responder], object]] = []

    def note(self, event: Event) -> None:
        """Add an event, which `flush` emits at the end of the step."""
        self._outbox.append(partial(self.sim.telemetry.emit, event))

    def begin(self, number: int, generation: int) -> None:
        """Start the initial replicas, which are ready at once, and emit their events one by one."""
        for replica in [self.replicas.new(generation, self.sim.now) for _ in range(number)]:
            self._note_start(replica, "begin")
            self.flush()
            self._finish_start(replica)
            self.flush()

    def start(self, generation: int, reason: str) -> None:
        """Start a replica, which is ready after its start time."""
        replica = self.replicas.new(generation, self.sim.now)
        self._note_start(replica, reason)
        self._schedule_start(replica)

    def let_go(self, replica: Replica) -> None:
        """Drain a ready replica and then stop it; stop a pending one at once."""
        if replica.state is PENDING:
            self.stop(replica, "never ready")
            return
        replica.state = DRAINING
        active = self.balancer.active(replica.name)
        empty = self.balancer.remove_deferred(replica.name)
        draining = events.replica.Draining
        self.note(draining(self.name, replica.name, replica.generation, active))
        empty.callbacks.append(lambda _: self._drained(replica, "drained"))
        over = self.sim.now + self.grace_period
        # last: a request that ends at the same instant as the grace period still succeeds
        replica.timer = Timer(
            self.sim, over, lambda: self._drained(replica, "grace period over"), last=True
        )

    def stop(self, replica: Replica, reason: str) -> None:
        """Stop a replica immediately; its remaining requests fail."""
        if replica.timer is not None:
            replica.timer.cancel()
            replica.timer = None
        if replica.state is READY:
            self.balancer.remove_deferred(replica.name)
        replica.state = STOPPED
        self.replicas.forget(replica)
        if replica.backend is not None:
            self.memberships[replica.name] = Membership(self.name, float(self.sim.now))
            self._outbox.append(partial(replica.backend.stop, SHUTDOWN))
        stopped = events.replica.Stopped
        self.note(stopped(self.name, replica.name, replica.generation, reason))

    # -- private -------------------------------------------------------------------------------

    def _note_start(self, replica: Replica, reason: str) -> None:
        started = events.replica.Started
        self.note(started(self.name, replica.name, replica.generation, reason))

    def _schedule_start(self, replica: Replica) -> None:
        delay = self.start_time.sample(self._start_times)
        replica.timer = self.sim.call_in(delay, partial(self._start_time_over, replica))

    def _start_time_over(self, replica: Replica) -> None:
        replica.timer = None
        self._finish_start(replica)
        self.changed()

    def _finish_start(self, replica: Replica) -> None:
        """Start the backend and add it to the load balancer.

        Starting the backend emits an event, whose handlers may stop the replica or crash the
        backend. Therefore both are checked again afterwards.
        """
        backend = replica.backend
        if replica.state is not PENDING:
            return
        if backend is None:
            backend = replica.backend = self._make_backend(replica.name)
            self.memberships[replica.name] = Membership(self.name)
            backend.when_it_exits(partial(self._exited, replica))
            for function in self.on_new_backend:
                function(backend)
        elif not backend.up:
            backend.restart()
        if replica.state is not PENDING:
            self.memberships[replica.name] = Membership(self.name, float(self.sim.now))
            backend.stop(SHUTDOWN)
            return
        if not backend.up and self.may_restart():  # crashed during its start
            self._schedule_start(replica)
            return
        replica.state = READY
        self.balancer.add_deferred(replica.name, backend)
        took = self.sim.now - replica.started_at
        ready, count = events.replica.Ready, len(self.replicas.in_state(READY))
        self.note(ready(self.name, replica.name, replica.generation, took, count))

    def _make_backend(self, name: str) -> Responder:
        with self.sim.telemetry.context(node=self.node):  # not that of an autoscaler or a timer
            backend = self.make(name)
        if backend.name != name:
            raise ValueError(
                f"make({name!r}) returned {backend!r}, which has a different name. "
                "Create the backend with the name passed to make()."
            )
        return backend

    def _exited(self, replica: Replica, reason: str) -> None:
        if replica.state is DRAINING:
            self.stop(replica, "crashed")
            self.flush()
        elif replica.state is READY and self.may_restart():
            replica.state, replica.started_at = PENDING, self.sim.now
            self.balancer.remove_deferred(replica.name)
            self._note_start(replica, f"restart: {reason}")
            self._schedule_start(replica)
            self.changed()

    def _drained(self, replica: Replica, reason: str) -> None:
        if replica.state is DRAINING:
            self.stop(replica, reason)
            self.flush()
