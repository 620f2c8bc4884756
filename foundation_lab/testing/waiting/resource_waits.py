"""Waits for tokens, connections, metrics and agents; see `foundation_lab.testing.waiting.waits`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, Protocol

from foundation_lab.errors import nearest
from foundation_lab.services.connection_pool.connection_manager import ConnectionManager
from foundation_lab.services.resource_manager import ResourceManager
from foundation_lab.services.service import Service
from foundation_lab.telemetry import events
from foundation_lab.telemetry.metrics.metric import Metric
from foundation_lab.testing.configuration import DEFAULT_WITHIN
from foundation_lab.testing.formatting import describe_record, describe_wanted
from foundation_lab.testing.past_events import past_records
from foundation_lab.testing.vacuity.activity import services_in, unstarted_users
from foundation_lab.testing.waiting.metric_values import MetricWatch, observed_metrics
from foundation_lab.testing.waiting.reported_states import (
    MetricReports,
    PoolReports,
    ResourceReports,
)
from foundation_lab.testing.waiting.service_waits import metrics_of, of_class, what_is_there
from foundation_lab.testing.waiting.statistics import advice_on_statistic, refuse_statistic
from foundation_lab.testing.waiting.waits import MatchingEvents, Wait, time_limit, until
from foundation_lab.units.quantities import Seconds

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.agents import PeerSession
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.event import Event
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.history import Mark


def wait_for_resource_cleanup(
    sim: Simulation,
    resource: str,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until all tokens of a resource have been returned to every resource manager that has it.

    Returns ``True``. If no resource manager has such a resource, the application must have emitted
    ``resource.released`` as often as ``resource.acquired``, and at least once, with the name in
    `resource`. The `block` should not itself wait for the tokens. Other arguments and errors are
    those of `wait_for`.

    Examples:
        >>> from foundation_lab import ResourceManager, Simulation
        >>> from foundation_lab.testing import wait_for_resource_cleanup
        >>> sim = Simulation()
        >>> licences = ResourceManager(sim, "licences", {"cad": 2})
        >>> process = sim.process(licences.call("cad", lambda: sim.timeout(3.0)))
        >>> sim.run(until=1)
        >>> wait_for_resource_cleanup(sim, "cad"), sim.now
        (True, 3.0)
    """
    within = time_limit(within, timeout)
    reports = ResourceReports(sim, resource)

    def out() -> dict[str, float]:
        reported = reports.in_use()
        return managed() or ({} if reported is None else {"the application": max(0, reported)})

    def managed() -> dict[str, float]:
        return {
            manager.name: manager.metrics()[f"{resource}.used"]
            for manager in of_class(sim, ResourceManager)
            if f"{resource}.used" in manager.metrics()
        }

    def cleaned_up() -> bool:
        used = out()
        return bool(used) and not any(used.values())

    def seen() -> list[str]:
        lines = [f"{name} still has {used:g} tokens in use" for name, used in out().items()]
        return lines or [f"no resource manager has {resource!r}", *reports.seen()]

    def holders() -> list[str]:
        managers = [each for each in of_class(sim, ResourceManager) if each.name in out()]
        return unstarted_users(sim, managers, resource=resource)

    what = f"all tokens of {resource!r} to be returned"
    wait = Wait(
        cleaned_up, within, what, seen, during=None if managed() else reports, unstarted=holders
    )
    return until(sim, "wait_for_resource_cleanup", wait, since=since, block=block)


def wait_for_connection_pool_ready(
    sim: Simulation,
    pool_id: str,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until a pool is up, has a free connection and has no queued requests.

    Returns the pool. An application's pool is identified by `pool_id`, and the result is then the
    latest of its events ``connection.pool_created`` (with `size`), ``.pool_health`` (with `idle`),
    ``.connection_acquired`` and ``.connection_released``. Other arguments and errors are those of
    `wait_for`.

    Examples:
        >>> from foundation_lab import ConnectionManager, Simulation
        >>> from foundation_lab.testing import wait_for_connection_pool_ready
        >>> sim = Simulation()
        >>> pool = ConnectionManager(sim, "db", size=1)
        >>> process = sim.process(pool.call(lambda: sim.timeout(3.0)))
        >>> sim.run(until=1)
        >>> wait_for_connection_pool_ready(sim, "db") is pool, sim.now
        (True, 3.0)
    """
    within = time_limit(within, timeout)

    def ready() -> ConnectionManager | None:
        pool = sim.components.get((ConnectionManager.kind, pool_id))
        if not isinstance(pool, ConnectionManager) or not pool.up or pool.waiting:
            return None
        # pool.active does not count a connection that was granted at this instant; pool.free does.
        return pool if pool.free > 0 else None

    def borrowers() -> list[str]:
        pool = ready()
        users = [] if pool is None else unstarted_users(sim, [pool])
        return users if pool is not None and len(users) >= pool.free else []

    reports, simulated = (
        PoolReports(sim, pool_id),
        what_is_there(sim, pool_id, ConnectionManager.kind),
    )
    wait = Wait(
        lambda: ready() or reports.ready(),
        within,
        f"pool {pool_id!r} to be ready",
        lambda: [*([] if reports.records else simulated()), *reports.seen()],
        during=reports,
        unstarted=borrowers,
    )
    return until(sim, "wait_for_connection_pool_ready", wait, since=since, block=block)


def wait_for_metric_threshold(
    sim: Simulation,
    metric: Metric | str | Callable[[], float],
    threshold: float,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    comparison: Literal[">=", "<="] = ">=",
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until a metric rises to a threshold, or falls to it with ``comparison="<="``.

    `metric` is one of:

    - a `Counter` or `Gauge`, or the name of one that `sim` observes, including ``NAME_count`` and
      ``NAME_sum`` of a histogram. It is computed from the start of the run, at every event.
    - a metric of a service's health check as ``<service>.<metric>``, for instance ``db.waiting``.
      An application reports it in the `metrics` dict of ``service.health_check``.
    - a field of an event as ``<event>.<field>``.
    - a function that returns a number.

    Returns the latest value or, if a gauge crossed the threshold only momentarily, the value that
    crossed it. The wait times out if there is no such metric. Other arguments and errors are those
    of `wait_for`.

    Raises:
        TypeError: If the metric is a distribution or a PromQL expression.
        ValueError: If the metric has several series. Select one, as in ``requests(outcome="ok")``.
        UnknownName: If it is a statistic of a simulated stream, such as ``web.p99``.
        EventsNotKept: If the simulation keeps only aggregates and has discarded the events.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import wait_for_metric_threshold
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> processes = [sim.process(db.request()) for _ in range(3)]
        >>> wait_for_metric_threshold(sim, "db.waiting", 2)
        2
    """
    within = time_limit(within, timeout)
    if comparison not in (">=", "<="):
        raise ValueError(f"comparison must be '>=' or '<=', got {comparison!r}")

    def is_reached(value: float) -> bool:
        return value >= threshold if comparison == ">=" else value <= threshold

    if isinstance(metric, str):
        metric = observed_metrics(sim).get(metric, metric)
    if isinstance(metric, str):
        refuse_statistic(sim, metric)
    goal = f"{comparison} {threshold:g}"
    if isinstance(metric, Metric):
        watch = MetricWatch(sim, metric, is_reached)
        what = f"{metric} {goal}"
        wait = Wait(watch.reached, within, what, watch.seen, give=watch.result, during=watch)
    elif isinstance(metric, str) or callable(metric):
        wait = _polled_metric(sim, metric, is_reached, within, goal, rises=comparison == ">=")
    else:
        raise TypeError(
            f"Cannot wait for {metric}. Pass a Counter, a Gauge, a metric name or a function that "
            "returns a number."
        )
    return until(sim, "wait_for_metric_threshold", wait, since=since, block=block)


def _polled_metric(
    sim: Simulation,
    metric: str | Callable[[], float],
    is_reached: Callable[[float], bool],
    within: float,
    goal: str,
    *,
    rises: bool,
) -> Wait:
    """Return the wait for a service's metric, an event's field or a function."""
    reports = MetricReports(sim, metric if isinstance(metric, str) else "")

    def value() -> float | None:
        if isinstance(metric, str):
            return metrics_of(sim, metric).get(metric, reports.value())
        return metric()

    def reached() -> tuple[float] | None:
        now = value()
        if now is None or not is_reached(now):
            return None
        return (now,)  # a tuple, because the value 0 would be false

    def seen() -> list[str]:
        now = value()
        if now is not None:
            return [f"the current value is {now:g}"]
        known = [*metrics_of(sim), *observed_metrics(sim)]
        hint = ", ".join(nearest(str(metric), known) or sorted(known)[:5]) or "none"
        return [
            (
                "no metric has this name. Pass a Counter or Gauge, a name from sim.observe(), or "
                f"<service>.<metric>. Available: {hint}"
            ),
            *filter(None, [advice_on_statistic(str(metric))]),
        ]

    def callers() -> list[str]:
        if rises:  # a threshold that was reached stays reached, as an event does
            return []
        if not isinstance(metric, str):
            return unstarted_users(sim, services_in(metric))
        services = of_class(sim, Service)
        return unstarted_users(sim, (s for s in services if metric.startswith(f"{s.name}.")))

    name = metric if isinstance(metric, str) else describe_wanted(metric)
    what = f"{name} {goal}"
    during = reports if isinstance(metric, str) and metric not in metrics_of(sim) else None
    return Wait(
        reached, within, what, seen, give=lambda found: found[0], during=during, unstarted=callers
    )


# -- Agents and coordination sessions --------------------------------------------------------------


class AwaitedSession(Protocol):
    """A coordination session, as far as a wait needs it."""

    @property
    def session_id(self) -> str:
        """The session's id."""


def wait_for_agent_registration(
    sim: Simulation,
    agent_id: str,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until the registry's events show that an agent is registered.

    Returns the record of the registration, which may predate the wait if the agent is still
    registered. An application emits ``agent.registered`` and ``agent.unregistered`` with an
    `agent_id`. Events before `since` do not count; other arguments and errors are those of
    `wait_for`.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.telemetry import events
        >>> from foundation_lab.testing import wait_for_agent_registration
        >>> sim = Simulation()
        >>> timer = sim.call_in(2.0, lambda: sim.telemetry.emit(events.agent.Registered("ann", ())))
        >>> wait_for_agent_registration(sim, "ann").time
        2.0
    """
    within = time_limit(within, timeout)
    kinds = _with_and_without_prefix("agent.registered", "agent.unregistered")
    collected = MatchingEvents(sim, kinds, since, agent_id=agent_id)

    def registered() -> Record | None:
        last = collected.records[-1] if collected.records else None
        return last if last and last.name.endswith(".registered") else None

    def seen() -> list[str]:
        last = [f"last event: {describe_record(record)}" for record in collected.records[-1:]]
        return last or _others(sim, events.agent.Registered, "agent_id")

    wait = Wait(registered, within, f"agent {agent_id!r} to be registered", seen, during=collected)
    return until(sim, "wait_for_agent_registration", wait, block=block)


def wait_for_coordination_completion(
    sim: Simulation,
    session_id: str | AwaitedSession | PeerSession,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until a coordination session has completed. Pass the session or its id.

    Returns the record of ``coordination.completed``, whose `event` has the session's result. On
    ``coordination.failed``, the wait raises `AssertionError` immediately. An application emits
    these events with a `session_id`. Events before `since` do not count; other arguments and errors
    are those of `wait_for`.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.telemetry import events
        >>> from foundation_lab.testing import wait_for_coordination_completion
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit(events.coordination.Completed("vote", "yes", 1.0))
        >>> wait_for_coordination_completion(sim, "vote").event.result
        'yes'
    """
    within = time_limit(within, timeout)
    if not isinstance(session_id, str):
        session_id = session_id.session_id
    endings = ("completed", "peer_completed", "failed", "peer_failed")
    kinds = _with_and_without_prefix(*(f"coordination.{ending}" for ending in endings))
    collected = MatchingEvents(sim, kinds, since, session_id=session_id)
    what = f"session {session_id!r} to complete"

    def failed(record: Record) -> tuple[str, list[str]] | None:
        if record.name.endswith("failed"):
            return f"waited for {what}, but it failed", [describe_record(record)]
        return None

    wait = Wait(
        predicate=lambda: collected.records[0] if collected.records else None,
        within=within,
        what=what,
        seen=lambda: _others(sim, events.coordination.Started, "session_id"),
        refuse=failed,
        during=collected,
    )
    return until(sim, "wait_for_coordination_completion", wait, block=block)


def _with_and_without_prefix(*names: str) -> list[str]:
    """Return the names of built-in events of agents, and the shorter ones of an application."""
    return [*(f"mabeam.{name}" for name in names), *names]


def _others(sim: Simulation, kind: type[Event], field: str) -> list[str]:
    """Return a line on the names in other events of a kind, in case the name was misspelt."""
    past = past_records(sim, kind.event_name.__eq__)
    names = list(dict.fromkeys(record[field] for record in past))
    shown = ", ".join(map(repr, names[:5])) + (", ..." if len(names) > 5 else "")
    return [f"{field} in {kind.event_name} events: {shown or 'none'}"]
