"""The cores that the requests of a service share, or the lock of its interpreter.

How much work a request brings does not depend on how many others it finds at work. If its own time
does, they slow each other down. The limit is the one that removes this dependence when each own
time is shortened to that of a request that is alone. Two kinds of limits are tried:

- `serial`: only one request at a time can do some share of its work. Then n requests advance as in
  a closed network with one shared station (mean value analysis).
- `cores`: all work is computation, and n requests advance at full speed until they outnumber these.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from foundation_lab.learning.groups import numbered

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.learning.plans import Plan
    from foundation_lab.recording.traces.requests import Request

_FEWEST_REQUESTS: Final = 200
"""Fewer requests give the limit too roughly to forecast with it."""

_STANDARD_ERRORS: Final = 4
"""How clearly own times must rise with the requests at work. Successive requests are not
independent, so the usual 3 would be reached by chance too often."""

_STANDARD_ERRORS_OF_ARRIVALS: Final = 2
"""The same for the recent arrivals, which only confirm the cause."""

_LEAST_OF_DURATION: Final = 0.01
"""The share of the service's time that contention must explain; less changes no forecast."""

_LEAST_OF_OWN_TIME: Final = 0.1
_BEYOND_DOUBT: Final = 8
"""It must also explain this share of the own time, or show with so many standard errors. On a busy
host, even requests that sleep delay each other a little."""

_SHORTEST: Final = 100_000
"""Nanoseconds that are added to own times, so that the noise in tiny ones does not dominate."""

_HALVINGS: Final = 10
"""Finds a limit to a thousandth of its range."""

_BETTER_FIT: Final = 3
"""The logarithm of the likelihood ratio from which `cores` is preferred: 20 to 1."""


class Contention(NamedTuple):
    """The limit of one process.

    Attributes:
        key, value: The key of a server in a scenario file, ``serial`` or ``cores``, and its value.
        plans: The plans whose own times were shortened, by their request.
    """

    key: str
    value: float
    plans: dict[Request, Plan]


def slow_each_other(found: Numbers, times: Numbers, groups: Numbers) -> bool:
    """Return whether, within groups, times clearly rise with the number of requests found."""
    return _dependence(found, times, groups) >= _STANDARD_ERRORS


def contention_of(plans: list[Plan], shifts: Mapping[Request, int]) -> Contention | None:
    """Return the limit that the requests of a service share, if they slow each other down.

    Args:
        plans: The plans of all its endpoints and holds.
        shifts: The time to add to each request of the service, so that its queues do not overlap.
    """
    if len(shifts) < _FEWEST_REQUESTS:
        return None
    work = _Work(plans, shifts)
    if not work.is_contended():
        return None

    share = _root(lambda each: work.dependence(_serial_speeds(each, work.peak)), 1, 0)
    cores = _root(lambda each: work.dependence(_core_speeds(each, work.peak)), 1, work.peak)
    key, value, speeds = "serial", share, _serial_speeds(share, work.peak)
    on_cores = _core_speeds(cores, work.peak)
    if work.likelihood(on_cores) > work.likelihood(speeds) + _BETTER_FIT:
        key, value, speeds = "cores", cores, on_cores

    alone = work.alone(speeds)
    own_time = work.lengths.sum()
    duration = sum(each.end - each.begin for each in shifts)
    explained = own_time - alone.sum()
    is_beyond_doubt = work.dependence(np.ones(work.peak + 1)) >= _BEYOND_DOUBT
    is_clear = is_beyond_doubt or explained >= _LEAST_OF_OWN_TIME * own_time
    if not is_clear or explained < _LEAST_OF_DURATION * duration:
        return None
    return Contention(key, value, work.plans_with(alone))


class _Work:
    """The intervals in which requests did own work, as columns.

    Attributes:
        lengths: The length of each interval.
        peak: The most requests at work at one time.
    """

    def __init__(self, plans: list[Plan], shifts: Mapping[Request, int]) -> None:
        # The later times of a plan that was cut short are borrowed from another one.
        complete = {plan.request: plan for plan in plans if not plan.is_cut_short}
        owners = [each for each in shifts if each in complete]
        self._plans: list[Plan] = []
        numbers, ends, lengths = [], [], []
        for number, owner in enumerate(owners):
            parts = [owner]
            for part in parts:  # grows by its holds
                plan = complete[part]
                self._plans.append(plan)
                numbers += [number] * len(plan.works)
                lengths += plan.works
                for stage in plan.stages:
                    ends.append(min([branch[0].sent for branch in stage]))  # noqa: PERF401
                ends.append(part.end)
                if part.calls:
                    parts += [call for call in part.calls if call.holds and call in complete]
        self._owners, self.lengths = np.array(numbers, dtype=int), np.array(lengths, dtype=int)
        of_owners = np.array([shifts[each] for each in owners], dtype=int)
        self._ends = np.array(ends, dtype=int) + of_owners[self._owners]
        self._begins = self._ends - self.lengths
        self._endpoints = numbered(each.endpoint for each in owners)

        times = np.sort(np.r_[self._begins, self._ends])
        self._times = times[np.diff(times, prepend=times[:1] - 1) > 0]  # `np.unique` is far slower
        self._at_work = _count_until(self._begins, self._times) - _count_until(
            self._ends, self._times
        )
        self.peak = int(self._at_work.max(initial=0))
        just_before = np.r_[0, self._at_work][np.searchsorted(self._times, self._begins)]
        self._weights = self._usual_lengths()
        # A request that has just ended one interval must not find itself.
        follows = np.r_[False, (np.diff(self._owners) == 0) & (self._begins[1:] == self._ends[:-1])]
        self._found = self._mean_by_owner(np.maximum(just_before - follows, 0))

    def is_contended(self) -> bool:
        """Return whether requests are slower among many, and after many arrivals.

        The first alone could be the reverse: in a slow period, requests pile up.
        """
        if len(self._endpoints) < _FEWEST_REQUESTS or not self.peak:
            return False
        totals = np.bincount(self._owners, self.lengths)
        if not slow_each_other(self._found, totals, self._endpoints):
            return False
        firsts = self._begins[np.unique(self._owners, return_index=True)[1]]
        recent = _count_until(firsts, self._begins) - _count_until(
            firsts, self._begins - 2 * totals.mean()
        )
        arrivals = self._mean_by_owner(recent)
        return _dependence(arrivals, totals, self._endpoints) >= _STANDARD_ERRORS_OF_ARRIVALS

    def alone(self, speeds: Numbers) -> Numbers:
        """Return the length of each interval without others; `speeds` is by the number at work."""
        progress = np.r_[0, (speeds[self._at_work[:-1]] * np.diff(self._times)).cumsum()]
        at_end = progress[np.searchsorted(self._times, self._ends)]
        lengths: Numbers = at_end - progress[np.searchsorted(self._times, self._begins)]
        return lengths

    def dependence(self, speeds: Numbers) -> float:
        """Return how clearly the work that remains still rises with the requests found."""
        totals = np.bincount(self._owners, self.alone(speeds))
        return _dependence(self._found, totals, self._endpoints)

    def likelihood(self, speeds: Numbers) -> float:
        """Return the log-likelihood of the ends of requests, if their work is log-normal.

        The density of an end is that of the work, times the speed at that moment.
        """
        logs = np.log(np.bincount(self._owners, self.alone(speeds)) + _SHORTEST)
        variance = _centred(logs, self._endpoints).var() + np.finfo(float).eps
        at_end = speeds[self._at_work[np.searchsorted(self._times, self._ends) - 1]]
        of_speeds = self._mean_by_owner(np.log(at_end)).sum()
        return float(of_speeds - logs.sum() - len(logs) * np.log(variance) / 2)

    def plans_with(self, lengths: Numbers) -> dict[Request, Plan]:
        """Return the plans with other lengths for their intervals."""
        remaining = iter(lengths.round().astype(int).tolist())
        return {
            plan.request: replace(plan, works=[next(remaining) for _ in plan.works])
            for plan in self._plans
        }

    def _usual_lengths(self) -> Numbers:
        """Return for each interval the mean length of those at its position in its endpoint."""
        positions = np.arange(len(self._owners)) - np.searchsorted(self._owners, self._owners)
        kinds = np.unique(
            self._endpoints[self._owners] * (positions.max(initial=0) + 1) + positions,
            return_inverse=True,
        )[1]
        means: Numbers = self.lengths - _centred(self.lengths, kinds) + 1
        return means

    def _mean_by_owner(self, values: Numbers) -> Numbers:
        """Return a mean over each request's intervals, weighted by their usual lengths."""
        sums = np.bincount(self._owners, values * self._weights)
        means: Numbers = sums / np.bincount(self._owners, self._weights)
        return means


def _serial_speeds(share: float, most: int) -> Numbers:
    """Return the speed of each of n requests, for n from 0 to `most`."""
    speeds, at_the_station = [1.0], 0.0
    for requests in range(1, most + 1):
        stay = share * (1 + at_the_station)
        speeds.append(1 / (1 - share + stay))
        at_the_station = requests * stay * speeds[-1]
    return np.array(speeds)


def _core_speeds(cores: float, most: int) -> Numbers:
    speeds: Numbers = cores / np.maximum(np.arange(most + 1), cores)
    return speeds


def _root(rising: Callable[[float], float], low: float, high: float) -> float:
    """Return where a function that rises from `low` to `high` is 0; `low` may be the larger."""
    for _ in range(_HALVINGS):
        middle = (low + high) / 2
        low, high = (low, middle) if rising(middle) > 0 else (middle, high)
    return low


def _dependence(found: Numbers, times: Numbers, groups: Numbers) -> float:
    """Return the standard errors by which, within groups, log-times rise with a number."""
    products = _centred(np.log(times + _SHORTEST), groups) * _centred(found, groups)
    # The addend keeps the rounding errors of constant times from counting.
    return float(products.sum() / (np.sqrt((products**2).sum()) + 1e-3))


def _centred(values: Numbers, groups: Numbers) -> Numbers:
    means = np.bincount(groups, values) / np.maximum(np.bincount(groups), 1)
    centred: Numbers = values - means[groups]
    return centred


def _count_until(times: Numbers, moments: Numbers) -> Numbers:
    return np.searchsorted(np.sort(times), moments, side="right")
