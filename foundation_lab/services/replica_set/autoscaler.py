"""The autoscaler: adjusts the number of replicas to keep a metric near its target.

In each `sync_period`, `desired_replicas` computes the number of replicas from the metric, and
`ScalingRules` limit how fast the replica set may change to that number. `ConsumerWorkers` lets the
same rules scale a consumer, and decides when it has no workers at all.
"""

from __future__ import annotations

import math
from collections import deque
from itertools import count
from typing import TYPE_CHECKING, Any, ClassVar, cast

from foundation_lab.services.queue.consumer import Consumer
from foundation_lab.services.replica_set.consumer_workers import ConsumerWorkers, backlog
from foundation_lab.services.replica_set.replica_set import ReplicaSet
from foundation_lab.services.replica_set.scaling_rules import (
    DesiredSize,
    ScalingHistory,
    ScalingRules,
)
from foundation_lab.services.service import Service
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.sums import sum_in_order
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import (
    Duration,
    Many,
    PositiveRatio,
    PositiveSeconds,
    Ratio,
    ReplicaCountOrZero,
    Seconds,
    Whole,
    as_number,
    converts_arguments,
    whole,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation


# -- Autoscaler ------------------------------------------------------------------------------------


METRICS: dict[str, Callable[[ReplicaSet], float | None]] = {
    "utilisation": ReplicaSet.utilisation,
    "queue_length": ReplicaSet.queue_length,
}
"""The named metrics; each is a mean over the ready replicas."""

CONSUMER_METRICS: dict[str, Callable[[Consumer], float | None]] = {"backlog": backlog}
"""The named metrics of a consumer; each is a total for all workers."""


class Autoscaler(Service):
    """An autoscaler, which scales a replica set or a consumer to keep a metric near its target.

    The autoscaler samples its metric forever, so the run needs an end time.

    - Missing measurements (NaN, infinity, ``None``) are ignored. A period with no valid measurement
      causes no scaling.
    - Decisions use the mean of the period's measurements. If the number of ready replicas changed
      during the period, a second mean is computed, with each measurement rescaled to the current
      number of replicas. The mean nearer to the target is used. If the target lies between the two,
      nothing changes.
    - Without `scale_up` and `scale_down`, as in an HPA without ``behavior``, each decision aims at
      the highest recommended replica count of the last 300 s, and grows to at most twice the
      present count or 4, whichever is more. The count at the first evaluation is treated as a
      recommendation, so nothing is scaled down in the first 300 s.
    - A replica count outside the range from `minimum` to `maximum` is corrected immediately. A set
      that is scaled to 0 is left alone.

    The rules follow "Horizontal Pod Autoscaling" in the Kubernetes documentation, and
    ``replica_calculator.go`` and ``horizontal.go`` in its source. ``selectPolicy`` is always
    ``Max``.

    A `Consumer` is scaled as by KEDA, with each unit of its concurrency as one replica, or worker:

    - The rules above apply from 1 to `maximum` workers. They aim at the backlog divided by
      `target`, rounded up, and count the workers that are still starting. With ``samples=1``, they
      use the present backlog, as KEDA does, instead of its mean over the period.
    - With ``minimum=0``, the autoscaler also polls the backlog, at its creation and then every
      `polling_interval`. A poll that finds a backlog but no worker starts one. A poll removes all
      workers if none has found a backlog for `cooldown` seconds. Messages that come and go between
      two polls are not noticed.
    - A removed worker finishes its message, however long that takes, unless the consumer has a
      `grace_period`.
    - Nothing is scaled while the consumer is down, and the backlog is unknown while its queue is.

    See "Scaling Deployments, StatefulSets & Custom Resources" and "ScaledObject specification" in
    KEDA's documentation (https://keda.sh/docs). Unlike in KEDA, `minimum` defaults to 1, the
    activation threshold is always 0, and the initial workers also get a cool-down.

    Args:
        sim: The simulation.
        name: Name of the autoscaler, recorded as `service_id` in its events.
        replicas: The replica set or consumer to scale.
        target: Target value of the metric. For example, a utilisation of 0.5 means that half of the
            slots are in use. For a consumer, it is the backlog per worker.
        metric: Metric to scale on. A replica set has ``utilisation`` (the fraction of slots in use,
            and the default) and ``queue_length`` (queued requests per replica). A consumer has only
            ``backlog`` (the waiting and in-flight messages of its queue), which is its default. In
            Python, you can also pass a function that takes the replica set and returns a mean over
            its ready replicas, or takes the consumer and returns the whole backlog. It returns NaN
            or ``None`` if there is no value.
        minimum: Minimum number of replicas. Only a consumer can be scaled to 0.
        maximum: Maximum number of replicas.
        sync_period: Seconds between scaling decisions, and before the first one.
        samples: Number of evenly spaced measurements per sync period; decisions use their mean.
        tolerance: Relative deviation from the target within which no scaling occurs; 0.1 means 10%.
        scale_up: Limits on how fast replicas are added. By default, as in Kubernetes, a decision
            may double the replica count or raise it to 4, whichever is more. If only `scale_down`
            is set, the count may double or grow by 4 within 15 s.
        scale_down: Limits on how fast replicas are removed. By default, as in Kubernetes, any
            number may be removed in one step, after a 300 s stabilisation window.
        start_time: Seconds until a new worker of a consumer takes messages, as a number or a
            distribution. Defaults to 0. A replica set has its own `start_time`.
        polling_interval: Seconds between the polls that scale a consumer from and to 0. Defaults to
            30.
        cooldown: Seconds without a backlog before a consumer is scaled to 0. Defaults to 300.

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

        >>> from foundation_lab import Consumer, Queue
        >>> jobs = Queue(sim := Simulation(seed=1), "jobs")
        >>> worker = Consumer(sim, "worker", jobs, lambda message: sim.sleep(2), concurrency=0)
        >>> scaler = Autoscaler(sim, "keda", worker, target=5, minimum=0, start_time=8, cooldown=60)
        >>> timer = sim.call_at(10, lambda: jobs.offer("resize photo"))
        >>> sim.run(until=120)  # the poll at 30 s finds the message
        >>> sim.recording.frame(Consumer.Resized).select("time", "to").rows()
        [(38.0, 1), (90.0, 0)]
    """

    kind: ClassVar[str] = "autoscaler"
    Evaluated = events.autoscaler.Evaluated
    Scaled = events.autoscaler.Scaled

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        replicas: ReplicaSet | Consumer,
        *,
        target: PositiveRatio,
        metric: str | Callable[[Any], float | None] | None = None,
        minimum: ReplicaCountOrZero = 1,
        maximum: Whole = 10,
        sync_period: PositiveSeconds = 15.0,
        samples: Many = 15,
        tolerance: Ratio = 0.1,
        scale_up: ScalingRules | None = None,
        scale_down: ScalingRules | None = None,
        start_time: Duration | None = None,
        polling_interval: PositiveSeconds | None = None,
        cooldown: Seconds | None = None,
    ) -> None:
        warn_if_foreign(sim, replicas)
        options = {
            "start_time": start_time,
            "polling_interval": polling_interval,
            "cooldown": cooldown,
        }
        self._workers = _workers_of(replicas, minimum, options)
        self.replicas = replicas
        self.target = target
        self.minimum = minimum
        self.maximum = whole("maximum", maximum, minimum)
        self.sync_period = sync_period
        self.samples = samples
        self.tolerance = tolerance
        self._measure = _measure(
            metric, CONSUMER_METRICS if isinstance(replicas, Consumer) else METRICS
        )
        # The metric and the number of ready replicas, at each measurement of the last period.
        self._values: deque[tuple[float, int]] = deque(maxlen=self.samples)
        self._history = ScalingHistory(max(minimum, 1), maximum, scale_up, scale_down)
        super().__init__(sim, name)
        sim.process(self._watch(), name=f"{name}.watch", daemon=True)
        if self._workers is not None:
            sim.process(self._poll(self._workers), name=f"{name}.poll", daemon=True)

    def evaluate(self) -> int:
        """Scale the replica set if necessary, and return the desired number of replicas.

        Without a ready replica or a value of the metric, only `minimum` and `maximum` are enforced.
        Scaling the replica set to 0 by other means switches the autoscaler off. A consumer is
        scaled from and to 0 only by the polls.
        """
        replicas, now = self._scaled, self.sim.now
        present = replicas.desired
        if not replicas.up or (not present and isinstance(replicas, ReplicaSet)):
            return present
        values = [(value, count) for value, count in self._values if math.isfinite(value)]
        metric = _mean([value for value, _ in values]) if values else 0.0
        if not present:  # its event shows that there are still no workers
            recommended, verdict = 0, DesiredSize(0, "")
        elif present > self.maximum:
            recommended, verdict = self.maximum, DesiredSize(self.maximum, "maximum")
        elif present < self.minimum:
            recommended, verdict = self.minimum, DesiredSize(self.minimum, "minimum")
        elif not self._sharing or not values:
            return present
        else:
            recommended = self._recommend(metric, values)
            verdict = self._history.judge(now, present, recommended)
        self._apply(metric, recommended, verdict)
        return verdict.replicas

    def metrics(self) -> dict[str, float]:
        """Return the numbers that a health check reports."""
        return {"desired": self._scaled.desired, "ready": self._scaled.ready}

    def on_restart(self) -> None:
        """Discard all measurements, recommendations and changes."""
        self._forget()

    # -- private -------------------------------------------------------------------------------

    @property
    def _scaled(self) -> ReplicaSet | ConsumerWorkers:
        return self._workers or cast("ReplicaSet", self.replicas)

    @property
    def _sharing(self) -> int:
        """The number of replicas that the metric is a mean over."""
        if isinstance(self._scaled, ReplicaSet):
            return self._scaled.ready
        # The backlog is there whether or not workers are ready, so those that start share it.
        return max(self._scaled.desired, 1)

    def _watch(self) -> Generator[Any, Any, None]:
        step = self.sync_period / self.samples
        began, looked = self.sim.now, 0
        while True:
            looked += 1
            yield self.sim.at(began + looked * step)  # adding steps would accumulate errors
            if not self.up:
                continue
            sharing = self._sharing
            self._values.append((self._value() if sharing else math.nan, sharing))
            if looked % self.samples == 0 and self.up:  # the metric may have taken it down
                self.evaluate()

    def _poll(self, workers: ConsumerWorkers) -> Generator[Any, Any, None]:
        """Scale a consumer from and to zero."""
        sim, began = self.sim, self.sim.now
        for number in count():
            # A poll comes last in its instant, so that it has no race with messages or evaluations.
            due = sim.wait("the next poll")
            Timer(sim, began + number * workers.polling_interval, due.succeed, last=True)
            yield due
            if not self.up or not workers.up:
                continue
            metric = self._value()
            wanted = workers.poll(metric, self.minimum)
            if wanted != workers.desired:
                self._apply(
                    metric if math.isfinite(metric) else 0.0, wanted, DesiredSize(wanted, "")
                )
                self._forget()  # the rules start afresh after each activation

    def _apply(self, metric: float, recommended: int, verdict: DesiredSize) -> None:
        """Emit a decision, and carry it out."""
        replicas = self._scaled
        present, ready, desired = replicas.desired, replicas.ready, verdict.replicas
        self._emit(
            events.autoscaler.Evaluated(
                self.name, metric, present, ready, recommended, desired, verdict.limited_by
            )
        )
        if desired != present and replicas.up:  # an event handler may have stopped it
            reason = self._reason(verdict, metric)
            self._history.changed(self.sim.now, present, desired)
            replicas.scale(desired, f"autoscaler {self.name}: {reason}")
            self._emit(events.autoscaler.Scaled(self.name, present, desired, metric, reason))

    def _forget(self) -> None:
        self._values.clear()
        self._history.forget()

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
        return number if isinstance(self._scaled, ReplicaSet) else number / self._sharing

    def _recommend(self, metric: float, values: list[tuple[float, int]]) -> int:
        """Return the number of replicas for the measurements, whose mean is `metric`.

        Some may have been taken with another number of ready replicas. Their load is therefore
        also spread over the present number. Not every metric falls in proportion to the replicas,
        so the step is the smaller one of both means, and none if their directions differ.
        """
        replicas = self._scaled
        unready = max(0, replicas.desired - self._sharing)
        ready = replicas.desired - unready
        spread = _mean([value * (count / ready) for value, count in values])
        _, cautious, _ = sorted((metric, spread, self.target))
        return desired_replicas(
            ready, cautious, self.target, unready=unready, tolerance=self.tolerance
        )

    def _reason(self, verdict: DesiredSize, metric: float) -> str:
        present = self._scaled.desired
        if not self.minimum <= present <= self.maximum:
            return f"outside of {self.minimum} to {self.maximum}"
        if not present or not verdict.replicas:
            return "idle for the cool-down" if present else "activated by a backlog"
        side = "above" if metric > self.target else "below"
        reason = f"metric {side} target"
        return f"{reason}, limited by {verdict.limited_by}" if verdict.limited_by else reason


def _mean(values: list[float]) -> float:
    return sum_in_order(values) / len(values)


def _workers_of(
    replicas: ReplicaSet | Consumer, minimum: int, of_consumers: dict[str, Any]
) -> ConsumerWorkers | None:
    """Return the workers of a consumer. For a replica set, refuse the options of consumers."""
    if isinstance(replicas, Consumer):
        return ConsumerWorkers(replicas, **of_consumers)
    if not isinstance(replicas, ReplicaSet):
        raise TypeError(f"replicas={replicas!r} is invalid. Pass a ReplicaSet or a Consumer.")
    if not minimum:
        raise ValueError("minimum=0 applies only to a Consumer. For a ReplicaSet, pass 1 or more.")
    for name, value in of_consumers.items():
        if value is not None:
            remedy = "Pass it to the ReplicaSet instead" if name == "start_time" else "Remove it"
            raise TypeError(f"{name}={value!r} applies only to a Consumer. {remedy}.")
    return None


def _measure(
    metric: str | Callable[[Any], float | None] | None,
    named: dict[str, Callable[[Any], float | None]],
) -> Callable[[Any], float | None]:
    """Return the function for a metric; the first named one is the default."""
    if metric is None:
        return next(iter(named.values()))
    if callable(metric):
        return metric
    if metric not in named:
        raise ValueError(
            f"metric={metric!r} is invalid. Pass a function or one of {', '.join(named)}."
        )
    return named[metric]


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
