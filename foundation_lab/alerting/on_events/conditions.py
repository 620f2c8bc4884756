"""Conditions of alert rules, updated by events and by the passing of time.

Each rule reduces an event to a number, its *signal*; its condition depends on signals and time
alone. `next_change` is the next instant at which time alone may change the condition, so that no
polling is needed. Windows are closed: an event that is exactly `window` seconds old still counts
and expires one nanosecond later.
"""

from __future__ import annotations

import math
from bisect import bisect_left, insort
from collections import deque
from collections.abc import Callable
from functools import cache
from typing import Protocol

from foundation_lab.alerting.on_events.observation import (
    COMPARISONS,
    Observation,
    measured,
    predicate,
    reaches,
)
from foundation_lab.alerting.on_events.rules import PatternRule, ThresholdRule
from foundation_lab.errors import warn_without_failing
from foundation_lab.units.instants import after, passed, reached

NEVER = math.inf
"""The time of an event that will not occur."""

RESOLVES = 0.0
FIRES = 1.0
"""The signals of a pattern rule."""


class Condition(Protocol):
    """The condition of one alert.

    Attributes:
        holds: Whether the condition holds now.
        value: The current value of the rule's metric; ``None`` if it has none.
        next_change: The first instant at which time alone may change `holds`.
    """

    holds: bool
    value: float | None
    next_change: float

    def see(self, time: float, signal: float) -> None:
        """Update the condition with the signal of an event at `time`."""

    def advance(self, time: float) -> None:
        """Remove all signals that have expired by `time`."""

    @property
    def idle(self) -> bool:
        """Whether the condition has no state, so that it can be discarded."""


def signal_of(rule: ThresholdRule | PatternRule) -> Callable[[Observation], float | None]:
    """Return the function that reduces an event to the rule's signal.

    It returns ``None`` for events that do not concern the rule.
    """
    return _sample(rule) if isinstance(rule, ThresholdRule) else _step(rule)


def condition_of(rule: ThresholdRule | PatternRule, start: float) -> Condition:
    """Return a new condition of a rule whose evaluation begins at `start`."""
    if isinstance(rule, ThresholdRule):
        return WindowCondition(rule, start)
    return LatchCondition(rule)


class WindowCondition:
    """Compares a metric over a trailing window with a threshold; each signal is a sample."""

    def __init__(self, rule: ThresholdRule, start: float) -> None:
        self._rule = rule
        self._compare = COMPARISONS[rule.compare]
        self._above = rule.compare.startswith(">")
        self._counts = rule.metric in ("count", "rate")
        self._valid_from = start if self._above or not self._counts else start + rule.window
        self._samples = _samples(rule)
        self._expiries: deque[float] = deque()
        self._expired = 0  # the number of samples that have left the window
        self._next_expired = -1  # the number of the sample that leaves at `next_change`
        self.holds = False
        self.value: float | None = None
        self.next_change = NEVER
        self.advance(start)

    def see(self, time: float, signal: float) -> None:
        """Add a sample to the window."""
        self._samples.add(signal)
        self._expiries.append(after(time + self._rule.window))
        self.advance(time)

    def advance(self, time: float) -> None:
        """Remove the samples that have expired by `time` and evaluate the condition."""
        leaves = self._expiries
        while leaves and reached(leaves[0], time):
            leaves.popleft()
            self._expired += 1
            self._samples.drop()
        enough = self._counts or len(leaves) >= self._rule.min_events
        self.value = self._samples.value if enough else None
        if not reached(self._valid_from, time):
            self.holds, self.next_change, self._next_expired = False, self._valid_from, -1
            return
        self.holds = self.value is not None and self._compare(self.value, self._rule.threshold)
        self.next_change = self._next_change() if leaves and self._may_change() else NEVER

    @property
    def idle(self) -> bool:
        """Whether the window is empty and an empty window does not meet the condition."""
        return not self._expiries and (self._above or not self._counts) and not self.holds

    def _next_change(self) -> float:
        """Return the first instant at which expiring samples may change the condition.

        An earlier instant than necessary does no harm. So the last one remains while it is early
        enough, which saves a timer for most samples.
        """
        awaited = self._expired + self._harmless()
        if self._expired <= self._next_expired <= awaited:
            return self.next_change
        self._next_expired = awaited
        return self._expiries[awaited - self._expired]

    def _harmless(self) -> int:
        """Return how many samples may expire without a change, whatever their values are."""
        rule, number = self._rule, len(self._expiries)
        limit = rule.threshold
        if self._counts:
            changing = number - limit * (rule.window if rule.metric == "rate" else 1)
        elif rule.metric == "ratio" and self.value is not None and 0 < limit < 1:
            matching = self.value * number
            if self.holds == self._above:  # the ratio has to fall: only matching events expire
                changing = (matching - limit * number) / (1 - limit)
            else:
                changing = number - matching / limit
            changing = min(changing, number - rule.min_events + 1)
        else:
            return 0
        return max(0, min(int(changing), number) - 1)

    def _may_change(self) -> bool:
        """Return whether expiring samples may change the condition.

        They only lower a count, which can end a ``>`` condition or start a ``<`` one. They only
        raise a minimum and lower a maximum, until fewer than `min_events` are left.
        """
        if self.value is None:
            return False
        if self._counts:
            return self.holds == self._above
        if self.holds or self._rule.metric not in ("min", "max"):
            return True
        return (self._rule.metric == "min") == self._above


class LatchCondition:
    """Starts with `count` events within a window; ends with another event or a quiet period."""

    def __init__(self, rule: PatternRule) -> None:
        self._rule = rule
        self._times: deque[float] = deque(maxlen=rule.count)
        self.holds = False
        self.value: float | None = None
        self.next_change = NEVER

    def see(self, time: float, signal: float) -> None:
        """Count an event that fires, or end the condition with one that resolves."""
        self.advance(time)
        if signal == RESOLVES:
            if self.holds:
                self._end()
            return
        self._times.append(time)
        self.value = float(len(self._times))
        complete = len(self._times) == self._rule.count
        self.holds = self.holds or (complete and not self._expired(self._times[0], time))
        if self.holds and self._rule.quiet_period is not None:
            self.next_change = after(time + self._rule.quiet_period)

    def advance(self, time: float) -> None:
        """End the condition after its quiet period; discard events that have left the window."""
        if reached(self.next_change, time):
            self._end()
        if self._times and not self.holds and self._expired(self._times[-1], time):
            self._times.clear()

    @property
    def idle(self) -> bool:
        """Whether no event is counted."""
        return not self.holds and not self._times

    def _expired(self, then: float, now: float) -> bool:
        window = self._rule.window
        return window is not None and passed(then + window, now)

    def _end(self) -> None:
        self.holds = False
        self.next_change = NEVER
        self._times.clear()


def _sample(rule: ThresholdRule) -> Callable[[Observation], float | None]:
    named, passes, matching = reaches(rule.event), predicate(rule.where), predicate(rule.matching)
    measurement = rule.measurement

    @cache
    def warn_once() -> None:
        warn_without_failing(
            f"Rule {rule.name!r} ignored values of {measurement!r} that are not numbers. Emit an "
            "int, float, Decimal or timedelta."
        )

    def sample(observation: Observation) -> float | None:
        fields = observation.fields
        if not (named(observation.name) and passes(fields)):
            return None
        if measurement is None:
            return float(matching(fields))
        value = measured(given := fields.get(measurement))
        if value is None and given is not None:
            warn_once()
        return float(value) if value is not None and math.isfinite(value) else None

    return sample


def _step(rule: PatternRule) -> Callable[[Observation], float | None]:
    named, passes = reaches(rule.event), predicate(rule.where)
    ends, resolves = reaches(rule.resolve_on or rule.event), predicate(rule.resolve_where)

    def step(observation: Observation) -> float | None:
        name, fields = observation.name, observation.fields
        if rule.resolve_on is not None and ends(name) and resolves(fields):
            return RESOLVES
        return FIRES if named(name) and passes(fields) else None

    return step


def _samples(rule: ThresholdRule) -> Samples:
    if rule.metric in ("count", "rate"):
        return Count(rule.window if rule.metric == "rate" else 1.0)
    if rule.metric in ("ratio", "mean"):
        return Mean()
    quantile = {"min": 0.0, "max": 1.0}.get(rule.metric, rule.quantile)
    return Ordered(0.0 if quantile is None else quantile)


# -- Samples of a window ---------------------------------------------------------------------------


class Samples(Protocol):
    """An aggregate over a sliding window of numbers."""

    def add(self, number: float) -> None:
        """Add the newest number."""

    def drop(self) -> None:
        """Remove the oldest number."""

    @property
    def value(self) -> float:
        """The aggregate; needs at least one number, except for a count."""


class Count:
    """The number of samples, divided by the width of the window for a rate."""

    def __init__(self, divisor: float = 1.0) -> None:
        self._divisor = divisor
        self._number = 0

    def add(self, number: float) -> None:  # noqa: ARG002  (only the number of samples matters)
        """Add the newest number."""
        self._number += 1

    def drop(self) -> None:
        """Remove the oldest number."""
        self._number -= 1

    @property
    def value(self) -> float:
        """The count or rate."""
        return self._number / self._divisor


class Mean:
    """The arithmetic mean, correctly rounded.

    The sum is an integer multiple of the smallest float, 2 to the power of -1074, so that adding
    and removing numbers leaves no rounding error.

    >>> mean = Mean()
    >>> for number in (1e100, 0.1, 0.3):
    ...     mean.add(number)
    >>> mean.drop()
    >>> mean.value
    0.2
    """

    def __init__(self) -> None:
        self._numbers: deque[float] = deque()
        self._sum = 0

    def add(self, number: float) -> None:
        """Add the newest number."""
        self._numbers.append(number)
        self._sum += _units(number)

    def drop(self) -> None:
        """Remove the oldest number."""
        self._sum -= _units(self._numbers.popleft())

    @property
    def value(self) -> float:
        """The mean."""
        return self._sum / (len(self._numbers) << _BITS)


class Ordered:
    """A quantile, interpolated linearly; 0 is the minimum and 1 the maximum.

    With n sorted numbers, quantile q lies at position (n - 1) q counted from 0: definition 7 of
    Hyndman and Fan, "Sample Quantiles in Statistical Packages", The American Statistician 50
    (1996).
    """

    def __init__(self, quantile: float) -> None:
        self._quantile = quantile
        self._numbers: deque[float] = deque()
        self._sorted: list[float] = []

    def add(self, number: float) -> None:
        """Add the newest number."""
        self._numbers.append(number)
        insort(self._sorted, number)

    def drop(self) -> None:
        """Remove the oldest number."""
        number = self._numbers.popleft()
        del self._sorted[bisect_left(self._sorted, number)]

    @property
    def value(self) -> float:
        """The quantile."""
        position = (len(self._sorted) - 1) * self._quantile
        below = int(position)
        number = self._sorted[below]
        if position == below:
            return number
        return number + (self._sorted[below + 1] - number) * (position - below)


_BITS = 1074


def _units(number: float) -> int:
    numerator, denominator = number.as_integer_ratio()
    return numerator << (_BITS + 1 - denominator.bit_length())
