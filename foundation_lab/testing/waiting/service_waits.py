"""Waits for services; see `foundation_lab.testing.waiting.waits`.

If no simulated service has the name, they follow the events of the application, and return the
deciding record; see `reported_states`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

import msgspec

from foundation_lab.errors import UnknownName, nearest
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from foundation_lab.telemetry.record import Record
from foundation_lab.testing.configuration import DEFAULT_WITHIN
from foundation_lab.testing.expecting.expected_event import wanted_event
from foundation_lab.testing.expecting.history import Mark, ServiceAtMark, sequence_at
from foundation_lab.testing.past_events import past_records
from foundation_lab.testing.vacuity.activity import unstarted_users
from foundation_lab.testing.waiting.reported_states import ServiceReports
from foundation_lab.testing.waiting.waits import (
    MatchingEvents,
    Wait,
    nothing_since,
    time_limit,
    until,
)
from foundation_lab.units.quantities import Seconds


def wait_for_service_ready(
    sim: Simulation,
    name: str,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    kind: str | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until a service exists and is up. It may be created during the wait.

    Like all service waits, this returns the service. If several services share the name, pass a
    `kind` such as ``backend``, or the wait raises `ValueError`. If `since` is a mark, the wait
    warns if the service was already in the expected state then and has not restarted. Other
    arguments and errors are those of `wait_for`.

    One of your application's services counts as up from its ``service.started`` or
    ``service.restarted`` event until ``service.stopped``. Each event names it in the `service`
    field. Its health is the `status` of its last ``service.health_check``. For such a service, the
    waits return the record of that event, and ignore the events before `since`.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import wait_for_service_ready
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> db.kill()
        >>> timer = sim.call_in(4.0, db.restart)
        >>> wait_for_service_ready(sim, "db") is db, sim.now
        (True, 4.0)
    """
    within = time_limit(within, timeout)
    wait = _state(sim, name, kind, since, within, what="ready", good=lambda up, _: up)
    wait = _or_as_reported(wait, ServiceReports(sim, _name(name), since), ServiceReports.start)
    return until(sim, "wait_for_service_ready", wait, block=block)


def wait_for_service_health(
    sim: Simulation,
    name: str,
    expected: Health | str,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    kind: str | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until a service has a health status, judged by its state, not its last health check.

    `expected` is ``healthy``, ``degraded``, ``unhealthy`` or ``unknown``; another value raises a
    `ValueError`. Other arguments, the result and errors are those of `wait_for_service_ready`.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import wait_for_service_health
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> timer = sim.call_in(4.0, db.kill)
        >>> wait_for_service_health(sim, "db", "unhealthy") is db, sim.now
        (True, 4.0)
    """
    within = time_limit(within, timeout)
    health = _health(expected)
    wait = _state(sim, name, kind, since, within, what=health, good=lambda _, now: now is health)
    wait = _or_as_reported(
        wait, ServiceReports(sim, _name(name), since), _check_with(lambda now: now is health)
    )
    return until(sim, "wait_for_service_health", wait, block=block)


def wait_for_health_improvement(
    sim: Simulation,
    name: str,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    than: Health | str | None = None,
    kind: str | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until a service's health improves.

    From worst to best, the statuses are unhealthy or unknown, degraded, and healthy. `than` is the
    baseline status. It defaults to the first of these that exists: the health at the mark `since`,
    the result of the last recorded health check, or the health just before the `block` runs. Other
    arguments, the result and errors are those of `wait_for_service_ready`.

    Raises:
        ValueError: If the baseline is already healthy, or the service does not exist.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import wait_for_health_improvement
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> db.kill()
        >>> timer = sim.call_in(4.0, db.restart)
        >>> wait_for_health_improvement(sim, "db") is db, sim.now
        (True, 4.0)
    """
    within = time_limit(within, timeout)
    if _is_of_the_application(sim, name, kind):
        wait = _reported_improvement(sim, name, within, than, since)
        return until(sim, "wait_for_health_improvement", wait, block=block)
    service = require_service(sim, name, kind)
    if than is None and since is not None and (seen := _seen(since, service)) is not None:
        than = seen.health
    before = last_health(sim, service) if than is None else _health(than)
    _require_room_to_improve(name, before)

    def is_better(_up: object, now: Health) -> bool:
        return _RANK[now] > _RANK[before]

    wait = _state(
        sim, name, service.kind, since, within, what=f"better than {before}", good=is_better
    )
    return until(sim, "wait_for_health_improvement", wait, block=block)


def wait_for_process_restart(
    sim: Simulation,
    name: str,
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    above: int = 0,
    since: Mark | int | None = None,
    kind: str | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait until a service has been restarted and is up.

    By default any restart in the past counts. With `above`, the service's `restart_count` must
    exceed that number. With `since` or `block`, only later restarts count. (If `since` is a mark,
    the wait compares the service's restart count; if it is a sequence number, the wait counts
    restart events.) Returns the restarted service. Other arguments and errors are those of
    `wait_for_service_ready`.

    Raises:
        UnknownName: If the service does not exist.

    Examples:
        >>> from foundation_lab import Backend, Simulation, Supervisor
        >>> from foundation_lab.testing import wait_for_process_restart
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> root = Supervisor(sim, "root", [db], restart_delay=3.0)
        >>> wait_for_process_restart(sim, "db", block=db.kill) is db, sim.now
        (True, 3.0)
    """
    within = time_limit(within, timeout)
    if _is_of_the_application(sim, name, kind):
        first = sim.telemetry.sequence if since is None and block and not above else since
        wait = _reported_restart(sim, name, within, above, first)
        return until(sim, "wait_for_process_restart", wait, block=block)
    service = require_service(sim, name, kind)
    if isinstance(since, Mark):
        sequence_at(sim, since)
        seen = _seen(since, service)
        above = max(above, 0 if seen is None else seen.restart_count)
    elif since is not None:
        after = MatchingEvents(
            sim, [events.service.Restarted.event_name], since, service=name, kind=service.kind
        )
        with after:
            above = max(above, service.restart_count - len(after.records))
    elif block is not None and not above:
        above = service.restart_count

    def restarted() -> Service | None:
        return service if service.up and service.restart_count > above else None

    what = f"service {name!r} to be restarted (restart_count above {above})"
    wait = Wait(
        restarted, within, what, lambda: [f"{service!r} has restart_count {service.restart_count}"]
    )
    return until(sim, "wait_for_process_restart", wait, block=block)


def _state(
    sim: Simulation,
    name: str,
    kind: str | None,
    since: Mark | int | None,
    within: float,
    *,
    what: str,
    good: Callable[[bool, Health], bool],
) -> Wait:
    """Return the wait for a service; `good` judges whether it is up, and its health."""

    def found() -> Service | None:
        service = find_service(sim, name, kind)
        return service if service is not None and good(service.up, service.health()) else None

    def killers() -> list[str]:
        service = found()
        running = [service] if service is not None and service.up else []
        return unstarted_users(sim, running, calling=("kill", "stop"))

    seen = what_is_there(sim, name, kind)
    wait = Wait(found, within, f"service {name!r} to be {what}", seen, unstarted=killers)
    if since is None:
        return wait
    sequence_at(sim, since)  # refuses the mark of another simulation

    def held_at_the_mark() -> bool:
        if (service := found()) is None:
            return False
        if (seen := _seen(since, service)) is None:
            return nothing_since(sim, since)
        return good(seen.up, Health(seen.health)) and seen.restart_count == service.restart_count

    return msgspec.structs.replace(wait, held_before=held_at_the_mark)


# -- Services of the application -------------------------------------------------------------------


def _is_of_the_application(sim: Simulation, name: str, kind: str | None) -> bool:
    """Return whether a name is not that of a simulated service, nor likely a misspelt one."""
    if find_service(sim, _name(name), kind) is not None:
        return False
    with ServiceReports(sim, name) as reports:
        return bool(reports.records) or not of_class(sim, Service)


def _or_as_reported(
    wait: Wait, reports: ServiceReports, found: Callable[[ServiceReports], Record | None]
) -> Wait:
    """Return a wait that the events of the application can end, too."""
    return msgspec.structs.replace(
        wait,
        predicate=lambda: wait.predicate() or found(reports),
        seen=lambda: [*([] if reports.records else wait.seen()), *reports.seen()],
        during=reports,
    )


def _check_with(is_good: Callable[[Health], bool]) -> Callable[[ServiceReports], Record | None]:
    def found(reports: ServiceReports) -> Record | None:
        check = reports.health_check()
        return check if check is not None and is_good(_status_of(check)) else None

    return found


def _reported_improvement(
    sim: Simulation, name: str, within: float, than: Health | str | None, since: Mark | int | None
) -> Wait:
    first = sim.telemetry.sequence if since is None else sequence_at(sim, since)
    with ServiceReports(sim, name) as past:
        checks = [check for check in past.of("health_check") if check.sequence < first]
    reported = _status_of(checks[-1]) if checks else Health.UNKNOWN
    before = reported if than is None else _health(than)
    _require_room_to_improve(name, before)
    reports, found = ServiceReports(sim, name), _check_with(lambda now: _RANK[now] > _RANK[before])
    what = f"service {name!r} to be better than {before}"
    return Wait(lambda: found(reports), within, what, reports.seen, during=reports)


def _reported_restart(
    sim: Simulation, name: str, within: float, above: int, since: Mark | int | None
) -> Wait:
    reports, first = ServiceReports(sim, name), sequence_at(sim, since or 0)

    def restarted() -> Record | None:
        restarts = reports.restarts()
        if not restarts or restarts[-1].sequence < first or reports.start() is None:
            return None
        return restarts[-1] if restarts[-1].get("restart_count", len(restarts)) > above else None

    what = f"service {name!r} to be restarted (restart_count above {above})"
    return Wait(restarted, within, what, reports.seen, during=reports)


def _status_of(check: Record) -> Health:
    status = check.get("status")
    return Health(status) if status in list(Health) else Health.UNKNOWN


# -- Names and states ------------------------------------------------------------------------------


def _name(name: object) -> str:
    if not isinstance(name, str):
        raise TypeError(f"name must be a string, such as db.name, got {name!r}")
    return name


def _require_room_to_improve(name: str, before: Health) -> None:
    if before is Health.HEALTHY:
        message = (
            f"Service {name!r} is already healthy, so its health cannot improve. Pass its earlier "
            "health with than=."
        )
        raise ValueError(message)


def _health(name: Health | str) -> Health:
    if name not in list(Health):
        raise ValueError(f"Unknown health status {name!r}. Available: {', '.join(Health)}.")
    return Health(name)


def _seen(mark: Mark | int, service: Service) -> ServiceAtMark | None:
    return mark.services.get((service.kind, service.name)) if isinstance(mark, Mark) else None


_RANK = {Health.UNKNOWN: 0, Health.UNHEALTHY: 0, Health.DEGRADED: 1, Health.HEALTHY: 2}


# -- Lookup of services ----------------------------------------------------------------------------


T = TypeVar("T")


def of_class(sim: Simulation, cls: type[T]) -> list[T]:
    """Return the components that are instances of a class, in order of creation."""
    return [component for component in sim.components.values() if isinstance(component, cls)]


def find_service(sim: Simulation, name: str, kind: str | None) -> Service | None:
    """Return the service with a name, and with a kind if one is given, or ``None``.

    Raises:
        ValueError: There are several.
    """
    found = [
        service
        for service in of_class(sim, Service)
        if service.name == name and kind in (None, service.kind)
    ]
    if len(found) > 1:
        kinds = " or ".join(f"kind={service.kind!r}" for service in found)
        raise ValueError(f"{len(found)} services are named {name!r}. Pass {kinds} to select one.")
    return found[0] if found else None


def require_service(sim: Simulation, name: str, kind: str | None) -> Service:
    """Return the service that `find_service` finds.

    Raises:
        UnknownName: There is none; the message lists the nearest names.
    """
    service = find_service(sim, name, kind)
    if service is None:
        raise UnknownName.among("service", name, [s.name for s in of_class(sim, Service)])
    return service


def what_is_there(sim: Simulation, name: str, kind: str | None) -> Callable[[], list[str]]:
    """Return a function that describes the present state of a service, for failure messages."""

    def seen() -> list[str]:
        service = find_service(sim, name, kind)
        if service is not None:
            return [f"{service!r} is {service.health()}"]
        known = {service.name for service in of_class(sim, Service)}
        hint = ", ".join(nearest(name, known) or sorted(known)[:5]) or "none"
        return [f"no {kind or 'service'} is named {name!r}. Available: {hint}"]

    return seen


def last_health(sim: Simulation, service: Service) -> Health:
    """Return a service's health by its last recorded health check, or else its present health."""
    wanted = wanted_event(
        events.service.HealthCheck, {"service": service.name, "kind": service.kind}
    )
    checks = past_records(sim, wanted.matches_name)
    said = [record["status"] for record in checks if wanted.matches(record)]
    return Health(said[-1]) if said else service.health()


def metrics_of(sim: Simulation, wanted: str | None = None) -> dict[str, float]:
    """Return the metrics by ``service.metric``, of all services or of a `wanted` metric's."""
    return {
        f"{service.name}.{key}": value
        for service in of_class(sim, Service)
        if wanted is None or wanted.startswith(f"{service.name}.")
        for key, value in service.metrics().items()
    }
