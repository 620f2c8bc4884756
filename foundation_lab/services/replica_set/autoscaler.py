"""The autoscaler: adjusts the number of replicas to keep a metric near its target.

In each `sync_period`, `desired_replicas` computes the number of replicas from the metric, and
`ScalingRules` limit how fast the replica set may change to that number.
"""

from __future__ import annotations

import math
from collections import deque
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab.quantities import (
    Many,
    PositiveRatio,
    PositiveSeconds,
    Ratio,
    ReplicaCount,
    Whole,
    as_number,
    converts_arguments,
    whole,
)
from foundation_lab.services.replica_set.replica_set import ReplicaSet
from foundation_lab.services.replica_set.scaling_rules import (
    SCALE_DOWN,
    SCALE_UP,
    ScalingHistory,
    ScalingRules,
    Verdict,
)
from foundation_lab.services.service import Service
from foundation_lab.simulation.ending.foreign import warn_if_foreign
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation


# -- Autoscaler ------------------------------------------------------------------------------------


METRICS: dict[str, Callable[[ReplicaSet], float | None]] = {
    "utilisation": ReplicaSet.utilisation,
    "queue_length": ReplicaSet.queue_length,
}
"""The named metrics; each is a mean over the ready replicas."""


class Autoscaler(Service):
    """An autoscaler, which scales a replica set to keep a metric near its target.

    The autoscaler samples its metric forever, so the run needs an end time.

    - Missing measurements (NaN, infinity, ``None``) are ignored. A period with no valid measurement
      causes no scaling.
    - Decisions use the mean of the period's measurements. If the number of ready replicas changed
      during the period, a second mean is computed, with each measurement rescaled to the current
      number of replicas. The mean nearer to the target is used. If the target lies between the two,
      nothing changes.
    - By default, scaling down uses the highest recommended replica count of the last 300 s. The
      count at the first evaluation is treated as a recommendation, so nothing is scaled down in the
      first 300 s.
    - A replica count outside the range from `minimum` to `maximum` is corrected immediately. A set
      that is scaled to 0 is left alone.

    The rules follow "Horizontal Pod Autoscaling" in the Kubernetes documentation, and
    ``replica_calculator.go`` and ``horizontal.go`` in its source. ``selectPolicy`` is always
    ``Max``.

    Args:
        sim: The simulation.
        name: Name of the autoscaler, recorded as `service_id` in its events.
        replicas: The replica set to scale.
        target: Target value of the metric. For example, a utilisation of 0.5 means that half of the
            slots are in use.
        metric: Metric to scale on: ``utilisation`` (the fraction of slots in use) or
            ``queue_length`` (queued requests per replica). In Python, you can also pass a function
            that takes the replica set and returns a mean over its ready replicas, or NaN or
            ``None`` if there is no value.
        minimum: Minimum number of replicas.
        maximum: Maximum number of replicas.
        sync_period: Seconds between scaling decisions, and before the first one.
        samples: Number of evenly spaced measurements per sync period; decisions use their mean.
        tolerance: Relative deviation from the target within which no scaling occurs; 0.1 means 10%.
        scale_up: Limits on how fast replicas are added. By default, as in Kubernetes, the replica
            count may double or grow by 4 within 15 s, whichever is more.
        scale_down: Limits on how fast replicas are removed. By default, as in Kubernetes, any
            number may be removed in one step, after a 300 s stabilisation window.

    Examples:
        >>> from foundation_lab import Autoscaler, Backend, ReplicaSet, Simulation, Workload
        >>> from foundation_lab import constant_rate
        >>> sim = Simulation(seed=1)
        >>> web = ReplicaSet(sim, "web", lambda name: Backend(sim, name, service_time=0.75))
        >>> scaler = Autoscaler(sim, "web", web, target=0.5, maximum=12)
        >>> clients = Workload(sim, "clients", constant_rate(2), web.request)
        >>> sim.run(until=90)  # the load needs 3 replicas; the initial backlog adds one
        >>> sim.recording.frame(Autoscaler.Scaled).select("time", "from", "to").rows()
        [(15.0, 1, 2), (30.0, 2, 4)]
    """

    kind: ClassVar[str] = "autoscaler"
    Evaluated = events.autoscaler.Evaluated
    Scaled = events.autoscaler.Scaled

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        replicas: ReplicaSet,
        *,
        target: PositiveRatio,
        metric: str | Callable[[ReplicaSet], float | None] = "utilisation",
        minimum: ReplicaCount = 1,
        maximum: Whole = 10,
        sync_period: PositiveSeconds = 15.0,
        samples: Many = 15,
        tolerance: Ratio = 0.1,
        scale_up: ScalingRules = SCALE_UP,
        scale_down: ScalingRules = SCALE_DOWN,
    ) -> None:
        warn_if_foreign(sim, replicas)
        if not isinstance(replicas, ReplicaSet):
            raise TypeError(f"replicas={replicas!r} is invalid. Pass a ReplicaSet.")
        self.replicas = replicas
        self.target = target
        self.minimum = minimum
        self.maximum = whole("maximum", maximum, minimum)
        self.sync_period = sync_period
        self.samples = samples
        self.tolerance = tolerance
        self._measure = _measure(metric)
        # The metric and the number of ready replicas, at each measurement of the last period.
        self._values: deque[tuple[float, int]] = deque(maxlen=self.samples)
        self._history = ScalingHistory(minimum, maximum, scale_up, scale_down)
        super().__init__(sim, name)
        sim.process(self._watch(), name=f"{name}.watch", daemon=True)

    def evaluate(self) -> int:
        """Scale the replica set if necessary, and return the desired number of replicas.

        Without a ready replica or a value of the metric, only `minimum` and `maximum` are enforced.
        Scaling the replica set to 0 by other means switches the autoscaler off.
        """
        replicas, now = self.replicas, self.sim.now
        present, ready = replicas.desired, replicas.ready
        if not replicas.up or not present:
            return present
        values = [(value, count) for value, count in self._values if math.isfinite(value)]
        metric = sum(value for value, _ in values) / len(values) if values else 0.0
        if present > self.maximum:
            recommended, verdict = self.maximum, Verdict(self.maximum, "maximum")
        elif present < self.minimum:
            recommended, verdict = self.minimum, Verdict(self.minimum, "minimum")
        elif not ready or not values:
            return present
        else:
            recommended = self._recommend(metric, values)
            verdict = self._history.judge(now, present, recommended)
        desired = verdict.replicas
        self._emit(
            events.autoscaler.Evaluated(
                self.name, metric, present, ready, recommended, desired, verdict.limited_by
            )
        )
        if desired != present and replicas.up:  # an event handler may have stopped it
            reason = self._reason(verdict, metric)
            self._history.changed(now, present, desired)
            replicas.scale(desired, f"autoscaler {self.name}: {reason}")
            self._emit(events.autoscaler.Scaled(self.name, present, desired, metric, reason))
        return desired

    def metrics(self) -> dict[str, float]:
        """Return the numbers that a health check reports."""
        return {"desired": self.replicas.desired, "ready": self.replicas.ready}

    def on_restart(self) -> None:
        """Discard all measurements, recommendations and changes."""
        self._values.clear()
        self._history.forget()

    # -- private -------------------------------------------------------------------------------

    def _watch(self) -> Generator[Any, Any, None]:
        step = self.sync_period / self.samples
        began, looked = self.sim.now, 0
        while True:
            looked += 1
            yield self.sim.at(began + looked * step)  # adding steps would accumulate errors
            if not self.up:
                continue
            ready = self.replicas.ready
            self._values.append((self._value() if ready else math.nan, ready))
            if looked % self.samples == 0 and self.up:  # the metric may have taken it down
                self.evaluate()

    def _value(self) -> float:
        """Return the present value of the metric; NaN if it has none."""
        value = self._measure(self.replicas)
        number = math.nan if value is None else as_number(value)
        if number is None:
            message = (
                f"The metric function for autoscaler {self.name!r} must return a number, got "
                f"{value!r}."
            )
            raise TypeError(message)
        return number

    def _recommend(self, metric: float, values: list[tuple[float, int]]) -> int:
        """Return the number of replicas for the measurements, whose mean is `metric`.

        Some may have been taken with another number of ready replicas. Their load is therefore
        also spread over the present number. Not every metric falls in proportion to the replicas,
        so the step is the smaller one of both means, and none if their directions differ.
        """
        replicas = self.replicas
        unready = max(0, replicas.desired - replicas.ready)
        ready = replicas.desired - unready
        spread = sum(value * (count / ready) for value, count in values) / len(values)
        _, cautious, _ = sorted((metric, spread, self.target))
        return desired_replicas(
            ready, cautious, self.target, unready=unready, tolerance=self.tolerance
        )

    def _reason(self, verdict: Verdict, metric: float) -> str:
        if not self.minimum <= self.replicas.desired <= self.maximum:
            return f"outside of {self.minimum} to {self.maximum}"
        side = "above" if metric > self.target else "below"
        reason = f"metric {side} target"
        return f"{reason}, limited by {verdict.limited_by}" if verdict.limited_by else reason


def _measure(
    metric: str | Callable[[ReplicaSet], float | None],
) -> Callable[[ReplicaSet], float | None]:
    if callable(metric):
        return metric
    if metric not in METRICS:
        raise ValueError(
            f"metric={metric!r} is invalid. Pass a function or one of {', '.join(METRICS)}."
        )
    return METRICS[metric]


# -- Desired number of replicas --------------------------------------------------------------------
#
# Source: "Horizontal Pod Autoscaling", section "Algorithm details", in the documentation of
# Kubernetes, and kubernetes, pkg/controller/podautoscaler/replica_calculator.go.


@converts_arguments
def desired_replicas(
    ready: int, metric: float, target: float, *, unready: int = 0, tolerance: float = 0.1
) -> int:
    """Return ceil(ready * metric / target), or the current count if the metric is near the target.

    Replicas that are not ready yet have no metric. They are ignored when scaling down. When scaling
    up, their metric counts as 0, which lowers the mean, so fewer replicas are added. If the lowered
    mean is below the target or within the tolerance, the replica count does not change.

    Args:
        ready: Number of ready replicas.
        metric: Mean of the metric over the ready replicas.
        target: Target value of the metric, above 0.
        unready: Number of replicas that have started but are not yet ready.
        tolerance: Relative deviation from the target within which no scaling occurs; 0.1 means 10%.

    Examples:
        >>> from foundation_lab import desired_replicas
        >>> desired_replicas(3, metric=0.2, target=0.1)
        6
        >>> desired_replicas(4, metric=0.05, target=0.1)
        2
        >>> desired_replicas(10, metric=0.11, target=0.1)  # within the tolerance
        10
    """
    present = ready + unready
    if not ready or not math.isfinite(metric):
        return present
    ratio = metric / target
    counted = ready
    if unready and ratio > 1:
        counted = present
        damped = ratio * ready / present
        if damped < 1:
            return present
        ratio = damped
    if abs(ratio - 1) <= tolerance + 1e-9:
        return present
    wanted = math.ceil(ratio * counted - 1e-9)
    turned = (ratio < 1 and wanted > present) or (ratio > 1 and wanted < present)
    return present if turned else wanted
