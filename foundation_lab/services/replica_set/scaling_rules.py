"""Limits on how fast the number of replicas changes, as in the Kubernetes HPA.

Source: "Horizontal Pod Autoscaling", section "Configurable scaling behavior", in the documentation
of Kubernetes, and kubernetes, pkg/controller/podautoscaler/horizontal.go.
"""

from __future__ import annotations

import math
from collections import deque
from typing import Literal, NamedTuple

import msgspec

from foundation_lab.simulation.arguments import one_of
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import PositiveSeconds, Seconds, convert_fields, positive


class ScalingPolicy(msgspec.Struct, frozen=True):
    """A limit on how much the number of replicas may change within a period.

    Earlier changes within the period count towards the limit. A change that is exactly one period
    old no longer counts.

    Attributes:
        value: Maximum change, as a number of replicas or as a percentage of the replica count at
            the start of the period.
        unit: Unit of `value`: ``replicas`` or ``percent``.
        period: Length of the period in seconds.

    Examples:
        >>> from foundation_lab import ScalingPolicy
        >>> ScalingPolicy(100, "percent").limit(3, up=True)
        6
        >>> ScalingPolicy(10, "percent").limit(15, up=False)  # 13.5, rounded down
        13
    """

    value: float
    unit: Literal["replicas", "percent"]
    period: PositiveSeconds = 15.0

    def __post_init__(self) -> None:
        """Raise `ValueError` for an unknown unit, or a value or period that is not above 0."""
        convert_fields(self)
        one_of("unit", self.unit, ("replicas", "percent"))
        if not self.value > 0 or not self.period > 0:
            raise ValueError(f"value and period must both be positive, got {self}.")

    def limit(self, before: int, *, up: bool) -> int:
        """Return the highest number of replicas allowed, or the lowest when scaling down.

        Args:
            before: Number of replicas at the beginning of the period.
            up: Whether the limit is for scaling up.

        Examples:
            >>> ScalingPolicy(100, "percent").limit(3, up=True)
            6
            >>> ScalingPolicy(10, "percent").limit(15, up=False)  # 13.5: to 13 and not less
            13
        """
        sign = 1 if up else -1
        if self.unit == "replicas":
            return before + sign * int(self.value)
        exact = before * (100 + sign * self.value) / 100
        return math.ceil(exact - 1e-9) if up else math.floor(exact + 1e-9)


class ScalingRules(msgspec.Struct, frozen=True):
    """The rules for scaling up or for scaling down.

    Attributes:
        policies: Limits on the size of a change. The most permissive one applies. If the list is
            empty, scaling in this direction is disabled.
        stabilisation: Stabilisation window in seconds. The autoscaler scales down only as far as
            the highest recommendation in the window, and up only as far as the lowest.

    Examples:
        >>> from foundation_lab import Autoscaler, Backend, ReplicaSet, ScalingPolicy, ScalingRules
        >>> from foundation_lab import Simulation
        >>> sim = Simulation(seed=1)
        >>> web = ReplicaSet(sim, "web", lambda n: Backend(sim, n, service_time=1), replicas=5)
        >>> slowly = ScalingRules((ScalingPolicy(1, "replicas", period=60),), stabilisation=0)
        >>> scaler = Autoscaler(sim, "web", web, target=0.5, scale_down=slowly)
        >>> sim.run(until=150)  # no load
        >>> sim.recording.frame(Autoscaler.Scaled).select("time", "to").rows()
        [(15.0, 4), (75.0, 3), (135.0, 2)]
    """

    policies: tuple[ScalingPolicy, ...]
    stabilisation: Seconds = 0.0

    def __post_init__(self) -> None:
        """Raise `ValueError` for a negative `stabilisation`."""
        convert_fields(self)
        positive("stabilisation", self.stabilisation, zero=True, infinity=True)


SCALE_UP = ScalingRules((ScalingPolicy(100, "percent"), ScalingPolicy(4, "replicas")))
"""The default within a ``behavior``: double or add 4 replicas in 15 s, whichever is more."""

SCALE_DOWN = ScalingRules((ScalingPolicy(100, "percent"),), stabilisation=300.0)
"""Kubernetes' default: remove any number, down to the highest recommendation of the last 300 s."""

_STEP_FACTOR = 2
_LOWEST_STEP_LIMIT = 4
"""Without a ``behavior``, a decision may multiply the replicas by the factor, or go up to this."""


class DesiredSize(NamedTuple):
    """The desired number of replicas, and what limited it if it is not the recommended one."""

    replicas: int
    limited_by: str


class ScalingHistory:
    """Records recommendations and changes, and applies the scaling rules to the next change.

    The number of replicas stays between `least` and `most`. Kubernetes has two algorithms. An HPA
    with rules for either direction has a ``behavior``, and gets `SCALE_UP` or `SCALE_DOWN` for the
    other. One without follows an older algorithm, which its manual does not describe: from one
    replica, it grows to 4, 8 and 16 instead of 5, 10 and 20.
    """

    def __init__(
        self,
        least: int,
        most: int,
        up: ScalingRules | None = None,
        down: ScalingRules | None = None,
    ) -> None:
        self.least = least
        self.most = most
        self._has_behavior = up is not None or down is not None
        self.up = SCALE_UP if up is None else up
        self.down = SCALE_DOWN if down is None else down
        self._recommended: deque[tuple[float, int]] = deque()
        self._changes: deque[tuple[float, int]] = deque()
        both = (self.up, self.down)
        self._window = max(rules.stabilisation for rules in both)
        self._period = max((p.period for rules in both for p in rules.policies), default=0.0)

    def judge(self, now: float, present: int, recommended: int) -> DesiredSize:
        """Record a recommendation, and return the number of replicas that the rules allow.

        In the first call, the present number counts as a recommendation, too. This prevents scaling
        down before the first stabilisation window has ended.
        """
        if not self._recommended:
            self._recommended.append((now, present))
        self._recommended.append((now, recommended))
        _forget(self._recommended, self._window, now)
        _forget(self._changes, self._period, now)
        stable = self._stabilised(now, present, recommended)
        if stable > present:
            verdict = self._upwards(now, present, stable)
        elif stable < present:
            verdict = self._downwards(now, present, stable)
        else:
            verdict = DesiredSize(stable, "")
        if verdict.limited_by or stable == recommended:
            return verdict
        return DesiredSize(verdict.replicas, "stabilisation")

    def changed(self, now: float, before: int, after: int) -> None:
        """Record a change of the number of replicas."""
        self._changes.append((now, after - before))

    def forget(self) -> None:
        """Discard all recommendations and changes."""
        self._recommended.clear()
        self._changes.clear()

    # -- private -------------------------------------------------------------------------------

    def _stabilised(self, now: float, present: int, recommended: int) -> int:
        low = high = recommended
        for time, replicas in self._recommended:
            if not reached(time + self.up.stabilisation, now):
                low = min(low, replicas)
            if not reached(time + self.down.stabilisation, now):
                high = max(high, replicas)
        if not self._has_behavior:
            return high  # even if that means growing after the load has fallen
        return min(max(present, low), high)

    def _upwards(self, now: float, present: int, wanted: int) -> DesiredSize:
        if self._has_behavior:
            limits = [p.limit(self._before(now, p, present), up=True) for p in self.up.policies]
        else:
            limits = [_STEP_FACTOR * present, _LOWEST_STEP_LIMIT]
        allowed = max(present, *limits) if limits else present
        if wanted > min(allowed, self.most):
            limited_by = "policy" if allowed < self.most else "maximum"
            return DesiredSize(min(allowed, self.most), limited_by)
        return DesiredSize(wanted, "")

    def _downwards(self, now: float, present: int, wanted: int) -> DesiredSize:
        limits = [p.limit(self._before(now, p, present), up=False) for p in self.down.policies]
        allowed = min(present, *limits) if limits else present
        if wanted < max(allowed, self.least):
            limited_by = "policy" if allowed > self.least else "minimum"
            return DesiredSize(max(allowed, self.least), limited_by)
        return DesiredSize(wanted, "")

    def _before(self, now: float, policy: ScalingPolicy, present: int) -> int:
        """Return the number of replicas at the beginning of a policy's current period."""
        return present - sum(
            by for time, by in self._changes if not reached(time + policy.period, now)
        )


def _forget(records: deque[tuple[float, int]], window: float, now: float) -> None:
    """Remove records older than the window, except the last one.

    `ScalingHistory.judge` takes an empty list of recommendations for its first call.
    """
    while len(records) > 1 and reached(records[0][0] + window, now):
        records.popleft()
