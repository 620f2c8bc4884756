"""Fault injection, which schedules faults on services, nodes and other targets."""

from __future__ import annotations

import math
from collections.abc import Iterable
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import SchedulingError
from foundation_lab.faults.environment_faults import ClockSkew, Crash, RollingDeploy
from foundation_lab.faults.fault import Fault, Injection
from foundation_lab.faults.request_faults import Partition
from foundation_lab.faults.schedules import Once, Poisson, When, first_chance
from foundation_lab.faults.service_faults import CapacityLoss
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.simulation.node_clock import NodeClock, clock_readers
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import Seconds, checks_itself, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.faults.fault import Wrong
    from foundation_lab.simulation.engine import Simulation


class Node(msgspec.Struct, frozen=True):
    """A fault target that covers every service on a node that supports the fault.

    A service's `node` comes from the context in which it was created:
    ``with sim.telemetry.context(node="a"): Backend(...)``.

    Examples:
        >>> from foundation_lab import Backend, Node, Once, Outage, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> with sim.telemetry.context(node="a"):
        ...     db, web = Backend(sim, "db", service_time=1), Backend(sim, "web", service_time=1)
        >>> inject(sim, Node("a"), Outage(), when=Once(at=60))
        ['outage:db:60', 'outage:web:60']
    """

    name: str


class Group(msgspec.Struct, frozen=True):
    """Several services that are the target of one fault."""

    name: str
    members: tuple[Any, ...]
    kind: str = "group"


@explains_keywords
def inject(
    sim: Simulation,
    target: Any,
    faults: Fault | Iterable[Fault],
    *,
    when: When | None = None,
) -> list[str]:
    """Inject faults, such as latency, errors or an outage, into part of a model.

    Each occurrence of a fault emits ``fault.injected`` when it starts and ``fault.cleared`` when it
    ends. Every affected request also emits ``fault.struck`` from its own process.

    Args:
        sim: The simulation.
        target: A service, workload, clock, agent, mailbox or network link, a list of these, or a
            `Node` to target the services on that node. A `Partition` with groups needs a network.
            A fault that cannot act on a whole replica set strikes each replica, even a later one.
        faults: A fault, such as ``Latency(delay=0.5)``, or a list of faults.
        when: A schedule, such as ``Window(start=60, duration=30)``. By default, each fault uses its
            own `start` and `duration`.

    Returns:
        One id for each combination of fault and target. Later occurrences of a recurring fault get
        a suffix such as ``#2``, but their events all carry the returned id in the `plan` field.

    Raises:
        ValueError: If the target does not support a fault, a fault names a different service, or a
            parameter is invalid. In that case, none of the faults is scheduled.
        TypeError: If `faults` contains something other than a fault, a target is passed by name, or
            `when` is not a schedule.
        SchedulingError: If a fault would start in the past.

    Examples:
        >>> from foundation_lab import Backend, Latency, Simulation, Window, Workload, constant_rate
        >>> from foundation_lab import inject
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> inject(sim, db, Latency(delay=0.5), when=Window(start=15, duration=10))
        ['latency:db:15']
        >>> web = Workload(sim, "web", constant_rate(0.1), db.request)
        >>> sim.run(until=35)
        >>> sim.recording.frame("request.finished").select("time", "duration").rows()
        [(11.0, 1.0), (21.5, 1.5), (31.0, 1.0)]

    Notes:
        Faults act on a backend request in a fixed order. First, random draws decide the added
        latency and whether the request or its response is lost. After that latency, the backend
        accepts or rejects the request. Once it has a slot, the request waits out any pause or hang,
        and is then served, slowed by the faults active at that time. Finally, errors are drawn, the
        slot is released, and the response may be lost.

        Fault ids have the form ``kind:target:when``, such as ``latency:db:60``,
        ``outage:db:poisson`` or ``pause:db:on circuit_breaker.state_change``. Duplicates get the
        suffixes ``#2``, ``#3`` and so on. Each fault uses the random stream ``fault.<id>`` for
        requests and ``fault.<id>.when`` for its schedule, so its timing does not depend on traffic.

        Faults at the same instant start and end in the order in which they were scheduled. Times of
        day in a schedule use the UTC offset of the simulation's `start` for the whole run.

        ``Outage(service="db", start=5, duration=2)`` without `when` means the same as
        ``Outage()`` with ``when=Window(start=5, duration=2)``.

    See Also:
        `lab.impact` measures the effect of each injected fault.
    """
    return schedule_faults(sim, target, faults, when, is_left_out=sim.faults.leaves_own_out)


def schedule_faults(
    sim: Simulation,
    target: Any,
    faults: Fault | Iterable[Fault],
    when: When | None = None,
    *,
    is_left_out: bool = False,
) -> list[str]:
    """Implement `inject`. Faults that are left out are only checked, and reserve no ids."""
    if when is not None and not isinstance(when, When):
        raise TypeError(
            f"when={when!r} is invalid. "
            "Pass a schedule, such as Once(at=60) or Window(start=60, duration=30). "
            "For several schedules, call inject() once for each."
        )
    faults = list(_faults(faults))
    planned = [
        [
            (each, fault, when.in_seconds(sim) if when is not None else _own_schedule(fault, each))
            for each in _targets(sim, target, fault)
        ]
        for fault in faults
    ]
    for each, fault, its_time in chain(*planned):
        _check(sim, fault, each, its_time, beside=when is not None)
    if is_left_out:
        return [f"{fault.kind}:{each.name}:{time.label}" for each, fault, time in chain(*planned)]
    ids = []
    for fault, of_one_fault in zip(faults, planned, strict=True):
        plans = [_Plan(sim, *each) for each in of_one_fault]
        sim.faults.join([plan.id for plan in plans])
        ids += [plan.id for plan in plans]
        for replica_set in _replica_sets(sim, target, fault):
            replicas = replica_set.backends()
            plan = next((each for each in plans if each.target in replicas), plans[0])
            replica_set._fleet.on_new_backend.append(partial(plan.extend_to, replica_set))
    return ids


@converts_arguments
@checks_itself("at")
def crash(sim: Simulation, target: Any, *, at: Seconds) -> str:
    """Schedule the crash of a service, without a restart; see `Crash` for more options.

    Emits ``fault.injected`` and, once the service is down, ``fault.cleared``.

    Args:
        sim: The simulation.
        target: The service. Only a supervisor restarts it.
        at: The virtual time of the crash, in seconds.

    Returns:
        The id of the fault.

    Examples:
        >>> from foundation_lab import Service, Simulation, Supervisor, crash
        >>> sim = Simulation(seed=1)
        >>> db = Service(sim, "db")
        >>> root = Supervisor(sim, "root", [db], restart_delay=5)
        >>> fault_id = crash(sim, db, at=60)
        >>> sim.run()
        >>> sim.recording.frame("service.restarted")["time"].to_list()
        [65.0]
    """
    return inject(sim, target, Crash(), when=Once(at=at))[0]


def has_effect(fault: Fault, target: object) -> bool:
    """Return false for a partial capacity loss on a server, or its section, without a limit."""
    is_partial_loss = isinstance(fault, CapacityLoss) and fault.share != 1
    return not (is_partial_loss and getattr(target, "workers", 1) is None)


def replicas_for(fault: Fault, target: Any) -> list[Any]:
    """Return the replicas that a fault strikes in place of their set; none for other targets."""
    replicas = target.backends() if _acts_on_replicas(fault, target) else []
    return [] if any(misfit(fault, each) for each in replicas) else replicas


def _acts_on_replicas(fault: Fault, target: Any) -> bool:
    return getattr(target, "kind", None) == "replica_set" and misfit(fault, target) is not None


def _replica_sets(sim: Simulation, target: Any, fault: Fault) -> list[Any]:
    """Return the sets among the targets whose later replicas the fault must strike too."""
    if isinstance(target, Node):
        target = _services_on(sim, target)
    members = target if isinstance(target, list | tuple) else [target]
    return [each for each in members if _acts_on_replicas(fault, each)]


def _services_on(sim: Simulation, node: Node) -> list[Any]:
    return [each for each in sim.components.values() if getattr(each, "node", None) == node.name]


class _Plan:
    """Schedules a fault on one target, and on the replicas that start later.

    Later replicas share the plan's id. A rerun without the fault may start other replicas, so it
    could not leave out plans of their own.
    """

    def __init__(self, sim: Simulation, target: Any, fault: Fault, when: When) -> None:
        warn_if_foreign(sim, *(target.members if isinstance(target, Group) else [target]))
        self.id = sim.faults.plan_id(fault.kind, target.name, when.label)
        self.target = target
        self._sim, self._fault, self._when = sim, fault, when
        self._stream = sim.stream(f"fault.{self.id}")
        self._later: list[tuple[Any, Any]] = []  # each replica with its set
        sim.end_of_run_checks.plausibility.fault_planned(
            fault.kind, target.name, first_chance(when)
        )
        # A separate stream keeps the schedule independent of the number of affected requests.
        when.schedule(sim, sim.stream(f"fault.{self.id}.when"), f"fault.{self.id}", self._begin)

    def extend_to(self, replica_set: Any, replica: Any) -> None:
        """Strike a new replica from now on: at random times of its own, or with the target."""
        if misfit(self._fault, replica):
            return
        sim = self._sim
        if isinstance(self._when, Poisson):
            name = f"fault.{self.id}.{replica.name}.when"
            begin = partial(self._begin_alone, replica_set, replica)
            self._when.schedule(sim, sim.stream(name), name, begin)
            return
        self._later.append((replica_set, replica))
        for each in list(sim.faults.active.values()):
            if each.plan == self.id and each.target is self.target:
                self._strike_later(replica, each.began[0] + each.length - sim.now)

    def _begin(self, seconds: float, cause: int | None = None) -> None:
        sim, target, fault = self._sim, self.target, self._fault
        sim.end_of_run_checks.plausibility.fault_due(
            target.name, has_effect=has_effect(fault, target)
        )
        if sim.faults.may_begin(self.id):
            later = self._later = [each for each in self._later if _is_member(*each)]
            replicas = [replica for _, replica in later]  # handlers may start more
            Injection(sim, target, fault, self.id, stream=self._stream, planned=seconds).begin(
                cause
            )
            for replica in replicas:
                self._strike_later(replica, seconds, cause)

    def _begin_alone(
        self, replica_set: Any, replica: Any, seconds: float, cause: int | None = None
    ) -> None:
        if _is_member(replica_set, replica) and self._sim.faults.may_begin(self.id):
            self._strike_later(replica, seconds, cause)

    def _strike_later(self, replica: Any, seconds: float, cause: int | None = None) -> None:
        sim = self._sim
        stream = sim.stream(f"fault.{self.id}.{replica.name}")
        Injection(sim, replica, self._fault, self.id, stream=stream, planned=seconds).begin(cause)


def _is_member(replica_set: Any, backend: Any) -> bool:
    return any(each.backend is backend for each in replica_set.replicas)


def _faults(given: Any) -> Iterator[Fault]:
    is_name = isinstance(given, str) and given != ""
    for fault in given if isinstance(given, Iterable) and not is_name else [given]:
        if not isinstance(fault, Fault):
            message = (
                f"{fault!r} is not a fault instance. Pass the target and then a fault or a list of "
                "faults, as in inject(sim, db, Outage())."
            )
            raise TypeError(message)
        yield fault


def _own_schedule(fault: Fault, target: Any) -> When:
    if not fault.duration > 0:  # without `when=` the duration is the fault's own
        raise _error(fault, target, ("duration", fault.duration, "Expected a duration > 0."))
    return Once(at=fault.start, duration=fault.duration)


def groups_of(fault: Fault) -> Sequence[Sequence[str]] | None:
    """Return the groups into which a fault splits a network, if it does."""
    return fault.groups if isinstance(fault, Partition) else None


def _targets(sim: Simulation, target: Any, fault: Fault) -> list[Any]:
    if (groups := groups_of(fault)) is not None:
        if not hasattr(target, "_split"):
            raise ValueError(
                "A partition with groups= splits a whole network. Inject it into the Network, or "
                "omit groups=."
            )
        return [target._split(groups)]
    if isinstance(target, Node):
        if isinstance(fault, ClockSkew) and clock_readers(sim, target.name):
            return [NodeClock.of(sim, target.name)]
        found = [each for each in _services_on(sim, target) if misfit(fault, each) is None]
        if not found:
            raise ValueError(
                f"No service on node {target.name!r} supports {fault.kind} faults. To place a "
                "service on this node, create it inside 'with "
                f"sim.telemetry.context(node={target.name!r}):'."
            )
        return found
    if not isinstance(target, list | tuple):
        return replicas_for(fault, target) or [_named(target)]
    if not target:
        raise ValueError(
            f"Cannot inject {fault.kind}: target={target!r} is empty. Pass at least one service."
        )
    members = [_named(each) for each in target]
    if fault.collective:
        name = fault.service or "+".join(each.name for each in members)
        return [Group(name, tuple(members))]
    return [each for member in members for each in replicas_for(fault, member) or [member]]


def _named(target: Any) -> Any:
    if not hasattr(target, "name"):
        raise TypeError(
            f"target={target!r} is invalid. "
            "Pass the component itself, such as a service, workload or clock."
        )
    return target


def _check(sim: Simulation, fault: Fault, target: Any, when: When, *, beside: bool) -> None:
    if fault.service and fault.service != target.name:
        raise ValueError(
            f"Cannot inject {fault.kind} into {target.name!r}: the fault has "
            f"service={fault.service!r}. Omit that argument, or pass service={target.name!r}."
        )
    if problem := misfit(fault, target):
        raise ValueError(f"Cannot inject {fault.kind} into {target.name!r}: {problem}")
    for wrong in (
        *_contradictions(fault, target, when, beside=beside),
        *when.wrong(sim.now),
        *fault.wrong(),
        *fault.wrong_on(target),
    ):
        raise _error(fault, target, wrong)
    if not reached(sim.now, when.earliest):
        raise SchedulingError(
            f"Cannot inject {fault.kind} into {target.name!r} at {when.earliest:g} s: the "
            f"simulation is already at {sim.now:g} s. Use a later start time."
        )


def _contradictions(fault: Fault, target: Any, when: When, *, beside: bool) -> Iterator[Wrong]:
    if beside and fault.start != 0:
        yield (
            "start",
            fault.start,
            "When passing when=, set the start time on the schedule instead.",
        )
    if beside and fault.duration != math.inf:
        yield (
            "duration",
            fault.duration,
            "When passing when=, set the duration on the schedule instead.",
        )
    if isinstance(fault, RollingDeploy) and isinstance(target, Group) != (
        fault.down_for is not None
    ):
        yield (
            "down_for",
            fault.down_for,
            "It is required for a list of services, and not allowed for other targets.",
        )
    if fault.has_own_length and when.duration != math.inf:
        yield (
            "duration",
            when.duration,
            (
                "This fault determines its own duration. "
                "Use a schedule without one, such as Once(at=...)."
            ),
        )


def misfit(fault: Fault, target: Any) -> str | None:
    """Return why a target does not support a fault; ``None`` if it does."""
    kind = getattr(target, "kind", type(target).__name__).replace("_", " ")
    missing = [name for name in fault.needs if not hasattr(target, name)]
    if isinstance(target, Group):
        missing = [] if all(hasattr(each, "restart") for each in target.members) else ["restart"]
    elif fault.collective and not hasattr(target, "rolling_deploy"):
        missing = ["rolling_deploy"]
    if "impairments" not in fault.needs:
        if not missing:
            return None
        methods = " and ".join(f"{name}()" for name in missing)
        suitable = fault.suitable_target or f"a target that implements {methods}"
        return f"this {kind} does not support this fault. Inject it into {suitable}."
    takes = () if missing else target.impairments.takes
    if isinstance(fault, takes):
        return None
    possible = [each.kind for each in takes]
    if all(hasattr(target, name) for name in Crash.needs):
        possible.append(Crash.kind)
    if not possible:
        return f"this {kind} does not support this fault. Inject it into a service instead."
    advice = target._how_to_support(fault) if hasattr(target, "_how_to_support") else ""
    return f"this {kind} supports only these faults: {', '.join(possible)}.{advice}"


def _error(fault: Fault, target: Any, wrong: Wrong) -> ValueError:
    name, value, remedy = wrong
    return ValueError(
        f"Cannot inject {fault.kind} into {target.name!r}: {name}={value!r} is invalid. {remedy}"
    )
