"""The health monitor: checks targets periodically and tracks the dependencies between them."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import TimedOut, UnknownName
from foundation_lab.services.health_check import GOOD, HealthCheck, Standing, as_health, overall
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process


class HealthMonitor(Service):
    """A monitor that runs periodic health checks on its targets.

    When a target becomes unhealthy, and when it recovers, an event is emitted for each target that
    depends on it. The monitor's own `health` is the overall health of its targets; see `overall`.

    Only direct dependents are notified. If `web` depends on `api`, and `api` on `db`, a failure of
    `db` emits an event for `api`, but not for `web`.

    Kubernetes starts its probes at a random point in the first period, whereas the first check here
    runs exactly after ``initial_delay``. Kubernetes has neither a degraded nor an unknown status.

    Args:
        sim: The simulation.
        name: Name of the monitor.

    Examples:
        >>> from foundation_lab import HealthMonitor, Service, Simulation
        >>> sim = Simulation(seed=1)
        >>> db, monitor = Service(sim, "db"), HealthMonitor(sim, "monitor")
        >>> monitor.watch(db)
        >>> monitor.watch("shop", lambda: True, depends_on=["db"])
        >>> timer = sim.call_at(4.5, db.kill)
        >>> sim.run(until=5)
        >>> monitor.status_of("db").value, monitor.lost("shop")
        ('unhealthy', ['db'])
    """

    kind: ClassVar[str] = "health_monitor"
    Checked = events.health.Checked
    StatusChanged = events.health.StatusChanged
    DependencyLost = events.health.DependencyLost
    DependencyFound = events.health.DependencyFound
    OverallChanged = events.health.OverallChanged

    @explains_keywords
    def __init__(self, sim: Simulation, name: str) -> None:
        self._targets: dict[str, Target] = {}
        self._overall = Health.HEALTHY
        super().__init__(sim, name)

    def watch(
        self,
        target: Service | str,
        check: HealthCheck | Callable[[], Any] | None = None,
        *,
        depends_on: Iterable[str] = (),
        critical: bool = True,
    ) -> None:
        """Start checking a target.

        A service that goes down becomes unhealthy at that instant, regardless of its thresholds. It
        becomes healthy again only through its checks.

        Checks that are in progress when it goes down are ignored.

        Args:
            target: A service, or a name for any other target.
            check: The health check, or a function to call with the defaults of `HealthCheck`. The
                default for a service is its `check_health`, which emits ``service.health_check``.
            depends_on: Names of the targets that this one requires; they may be added later.
            critical: If true, the overall health is at most as good as this target's. If false,
                this target can lower the overall health only to degraded.

        Raises:
            ValueError: A target with this name is already watched.
            TypeError: `target` is a name without a `check`, or `depends_on` is a single name.
        """
        warn_if_foreign(self.sim, target)
        if isinstance(depends_on, str):
            raise TypeError(
                f"depends_on={depends_on!r} is invalid. "
                f"Pass a list of names, such as [{depends_on!r}]."
            )
        name = target if isinstance(target, str) else target.name
        if name in self._targets:
            raise ValueError(f"Health monitor {self.name!r} is already watching {name!r}.")
        if check is None:
            if isinstance(target, str):
                raise TypeError(
                    f"Target {name!r} has no health check. "
                    "Pass a check function, or pass the service instead of its name."
                )
            check = target.check_health
        if not isinstance(check, HealthCheck):
            check = HealthCheck(check)
        watched = Target(name, check, tuple(depends_on), critical=critical)
        self._targets[name] = watched
        if not isinstance(target, str):
            target.when_it_exits(partial(self._went_down, watched))
        self._start_checks(watched)
        self._update_overall(watched)
        for dependency in self.lost(name):
            lost = events.health.DependencyLost
            self._emit(lost(name, dependency, self.name, "lost before"))
        if not isinstance(target, str) and not target.up:
            self._went_down(watched, "not up")

    def status_of(self, target: str) -> Health:
        """Return the status of a target.

        Raises:
            UnknownName: No target has this name.
        """
        if target not in self._targets:
            raise UnknownName.among("target", target, self._targets)
        return self._targets[target].standing.status

    def lost(self, target: str) -> list[str]:
        """Return the names of the dependencies of a target that are unhealthy now.

        Raises:
            UnknownName: No target has this name.
        """
        self.status_of(target)
        needs = self._targets[target].depends_on
        return [name for name in needs if name in self._targets and self._targets[name].lost]

    def overall(self) -> Health:
        """Return the overall health of the targets.

        This is the worst status of the critical targets; from best to worst, the statuses are
        healthy, degraded, unknown and unhealthy. If a non-critical target is not healthy, the
        result is at best degraded.
        """
        return overall(
            (t.standing.status for t in self._targets.values() if t.critical),
            (t.standing.status for t in self._targets.values() if not t.critical),
        )

    def health(self) -> Health:
        """Return the overall health of the targets, or unhealthy if the monitor is down."""
        return self.overall() if self.up else Health.UNHEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        good = sum(target.standing.status in GOOD for target in self._targets.values())
        return {"targets": len(self._targets), "good": good}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return [
            f"target {target.name!r} is reported {target.reported}, lost since {target.lost_since}"
            for target in self._targets.values()
            if (target.reported is Health.UNHEALTHY) != (target.lost_since is not None)
        ]

    def on_exit(self, reason: str) -> None:  # noqa: ARG002  (same for all reasons)
        """Stop all checks."""
        for target in self._targets.values():
            target.generation += 1
            process, target.process = target.process, None
            self._end_process(process)

    def on_restart(self) -> None:
        """Reset every status to unknown and start the checks again."""
        for target in self._targets.values():
            target.forget()
            self._start_checks(target)
        self._overall = self.overall()

    # -- private -------------------------------------------------------------------------------

    def _start_checks(self, target: Target) -> None:
        if self.up:
            target.process = self.sim.process(
                self._checks(target), name=f"{self.name}.{target.name}", daemon=True
            )

    def _checks(self, target: Target) -> Generator[Any, Any, None]:
        process, check = self.sim.active_process, target.check
        yield check.initial_delay
        first, number = self.sim.now, 0
        while target.process is process:
            began, generation = self.sim.now, target.generation
            result, reason = yield from self._result(check)
            if target.process is not process:
                return
            if target.generation == generation:  # else the target went down during the check
                self._observe(target, result, reason, self.sim.now - began)
            number += 1
            due = first + number * check.interval  # adding up intervals would drift
            if due - self.sim.now > 0:
                yield self.sim.at(due)
            else:
                first, number = self.sim.now, 0

    def _result(self, check: HealthCheck) -> Generator[Any, Any, tuple[Health, str]]:
        process = self.sim.running_process("a health check")
        overdue = TimedOut(f"the check took longer than {check.timeout:g} s")
        done = False

        def give_up() -> None:
            process.deliver(overdue, lambda: not done)

        timer = Timer(self.sim, self.sim.now + check.timeout, give_up, last=True)
        try:
            result = as_health((yield from invoke(check.check)))
        except self.sim.failures as error:
            return Health.UNHEALTHY, "timeout" if error is overdue else error_name(error)
        finally:
            done = True
            timer.cancel()
        return result, "check"

    def _observe(self, target: Target, result: Health, reason: str, duration: float) -> None:
        target.standing.observe(result)
        self._emit(
            events.health.Checked(
                target.name, self.name, result.value, reason, target.standing.in_a_row, duration
            )
        )
        self._report(target, reason)

    def _went_down(self, target: Target, reason: str) -> None:
        if not self.up:
            return
        target.generation += 1
        target.standing.fail()
        self._report(target, f"down: {reason}")

    def _report(self, target: Target, reason: str) -> None:
        """Emit an event if the status of a target differs from the one last reported.

        The status is read here because handlers of earlier events may have changed it.
        """
        before, after = target.reported, target.standing.status
        if before is after:
            return
        target.reported = after
        since, target.lost_since = target.lost_since, None
        if after is Health.UNHEALTHY:
            target.lost_since = self.sim.now
        dependents = [t for t in self._targets.values() if target.name in t.depends_on]
        self._emit(
            events.health.StatusChanged(target.name, self.name, before.value, after.value, reason)
        )
        for dependent in dependents:
            if after is Health.UNHEALTHY:
                lost = events.health.DependencyLost
                self._emit(lost(dependent.name, target.name, self.name, reason))
            elif since is not None:
                found = events.health.DependencyFound
                self._emit(found(dependent.name, target.name, self.name, self.sim.now - since))
        self._update_overall(target)

    def _update_overall(self, target: Target) -> None:
        before, self._overall = self._overall, self.overall()
        if before is not self._overall:
            self._emit(
                events.health.OverallChanged(
                    self.name, before.value, self._overall.value, target.name
                )
            )


class Target:
    """A watched target and its status."""

    def __init__(
        self, name: str, check: HealthCheck, depends_on: tuple[str, ...], *, critical: bool
    ) -> None:
        self.name = name
        self.check = check
        self.depends_on = depends_on
        self.critical = critical
        self.process: Process | None = None
        self.generation = 0
        self.forget()

    @property
    def lost(self) -> bool:
        """Whether the target is unhealthy, and so unavailable to its dependents."""
        return self.standing.status is Health.UNHEALTHY

    def forget(self) -> None:
        """Reset the status to unknown."""
        self.standing = Standing(self.check.failure_threshold, self.check.success_threshold)
        self.reported = self.standing.status
        self.lost_since: float | None = None
