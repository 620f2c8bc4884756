"""The cores that the requests of a service share, or the lock of its interpreter.

How much work a request brings does not depend on how many others it finds at work. If its own time
does, they slow each other down. The limit is the one that removes this dependence when each own
time is shortened to that of a request that is alone. Two kinds of limits are tried:

- `serial`: only one request at a time can do some share of its work. Then n requests advance as in
  a closed network with one shared station (mean value analysis).
- `cores`: all work is computation, and n requests advance at full speed until they outnumber these.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from foundation_lab.learning.groups import number_labels

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.learning.plans import RequestPlan
    from foundation_lab.recording.traces.requests import Request

_FEWEST_REQUESTS: Final = 200
"""Fewer requests give the limit too roughly to forecast with it."""

_STANDARD_ERRORS: Final = 4
"""How clearly own times must rise with the requests at work. Successive requests are not
independent, so the usual 3 would be reached by chance too often. At 8, the interpreter's lock
is missed in one of two real recordings."""

_STANDARD_ERRORS_OF_ARRIVALS: Final = 2
"""The same for the recent arrivals, which only confirm the cause."""

_LEAST_OF_DURATION: Final = 0.01
"""The share of the service's time that contention must explain; less changes no forecast."""

_LEAST_OF_OWN_TIME: Final = 0.1
"""Contention must also explain this share of the own time, because on a busy host even requests
that sleep delay each other a little. At 0.2, the interpreter's lock is missed in one of two real
recordings."""

_BEYOND_DOUBT: Final = 8
"""A smaller share is enough if the dependence shows with this many standard errors."""

_SHORTEST: Final = 100_000
"""Nanoseconds that are added to own times, so that the noise in tiny ones does not dominate."""

_LEAST_ERROR: Final = 1e-3
"""Added to a standard error, so that the rounding errors of constant times do not count."""

_HALVINGS: Final = 10
"""Finds a limit to a thousandth of its range."""

_BETTER_FIT: Final = 3
"""The logarithm of the likelihood ratio from which `cores` is preferred. 20 to 1 is strong evidence
on the scale of Kass and Raftery, "Bayes Factors" (1995)."""


class Contention(NamedTuple):
    """The limit of one process.

    Attributes:
        key, value: The key of a server in a scenario file, ``serial`` or ``cores``, and its value.
        plans: The plans whose own times were shortened, by their request.
    """

    key: str
    value: float
    plans: dict[Request, RequestPlan]


def slow_each_other(found: Numbers, times: Numbers, groups: Numbers) -> bool:
    """Return whether, within groups, times clearly rise with the number of requests found."""
    return _dependence(found, times, groups) >= _STANDARD_ERRORS


def find_contention(plans: list[RequestPlan], shifts: Mapping[Request, int]) -> Contention | None:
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

    key, value, speeds = _fit_limit(work)
    alone = work.time_alone(speeds)
    own_time = work.lengths.sum()
    explained = own_time - alone.sum()
    duration = sum(each.end - each.begin for each in shifts)
    if explained < _LEAST_OF_DURATION * duration:
        return None

    full_speeds = np.ones(work.peak + 1)
    is_beyond_doubt = work.dependence(full_speeds) >= _BEYOND_DOUBT
    is_large = explained >= _LEAST_OF_OWN_TIME * own_time
    if not is_beyond_doubt and not is_large:
        return None
    return Contention(key, value, work.shorten_plans(alone))


def _fit_limit(work: _Work) -> tuple[str, float, Numbers]:
    """Return the key and the value of the likelier kind of limit, and the speeds under it."""
    serial = partial(_serial_speeds, most=work.peak)
    shared = partial(_core_speeds, most=work.peak)
    share = _bisect(lambda each: work.dependence(serial(each)), 1, 0)
    cores = _bisect(lambda each: work.dependence(shared(each)), 1, work.peak)
    if work.likelihood(shared(cores)) > work.likelihood(serial(share)) + _BETTER_FIT:
        return "cores", cores, shared(cores)
    return "serial", share, serial(share)


class _Work:
    """The intervals in which requests did own work, as columns.

    Attributes:
        lengths: The length of each interval.
        peak: The most requests at work at one time.
    """

    def __init__(self, plans: list[RequestPlan], shifts: Mapping[Request, int]) -> None:
        # The later times of a plan that was cut short are borrowed from another one.
        complete = {plan.request: plan for plan in plans if not plan.is_cut_short}
        requests = [each for each in shifts if each in complete]
        self._endpoints = number_labels(each.endpoint for each in requests)

        self._plans: list[RequestPlan] = []
        owners: list[int] = []
        ends: list[int] = []
        lengths: list[int] = []
        for number, request in enumerate(requests):
            shift = shifts[request]
            for plan in _walk_holds(request, complete):
                self._plans.append(plan)
                owners += [number] * len(plan.works)
                lengths += plan.works
                ends += [end + shift for end in _list_ends_of_work(plan)]
        self.lengths = np.array(lengths, dtype=int)
        self._owners = np.array(owners, dtype=int)  # the number of each interval's request
        self._ends = np.array(ends, dtype=int)
        self._begins = self._ends - self.lengths

        times = np.sort(np.append(self._begins, self._ends))
        is_new = np.diff(times, prepend=times[:1] - 1) > 0
        self._times = times[is_new]  # `np.unique` is far slower
        begun = _count_until(self._begins, self._times)
        ended = _count_until(self._ends, self._times)
        self._at_work = begun - ended
        self.peak = int(self._at_work.max(initial=0))
        self._weights = self._usual_lengths()
        self._found = self._mean_by_owner(self._count_others_at_work())

    def is_contended(self) -> bool:
        """Return whether requests are slower among many, and after many arrivals.

        The first alone could be the reverse: in a slow period, requests pile up.
        """
        if len(self._endpoints) < _FEWEST_REQUESTS or not self.peak:
            return False
        totals = np.bincount(self._owners, self.lengths)
        if not slow_each_other(self._found, totals, self._endpoints):
            return False
        _, first_intervals = np.unique(self._owners, return_index=True)
        arrivals = self._begins[first_intervals]
        window = 2 * totals.mean()
        so_far = _count_until(arrivals, self._begins)
        long_ago = _count_until(arrivals, self._begins - window)
        recent = self._mean_by_owner(so_far - long_ago)
        return _dependence(recent, totals, self._endpoints) >= _STANDARD_ERRORS_OF_ARRIVALS

    def time_alone(self, speeds: Numbers) -> Numbers:
        """Return the length of each interval without others; `speeds` is by the number at work."""
        speed = speeds[self._at_work[:-1]]
        steps = speed * np.diff(self._times)
        progress = np.append(0, steps.cumsum())
        at_begin = progress[self._locate(self._begins)]
        at_end = progress[self._locate(self._ends)]
        return np.asarray(at_end - at_begin)

    def dependence(self, speeds: Numbers) -> float:
        """Return how clearly the work that remains still rises with the requests found."""
        return _dependence(self._found, self._total_alone(speeds), self._endpoints)

    def likelihood(self, speeds: Numbers) -> float:
        """Return the log-likelihood of the ends of requests, if their work is log-normal.

        The density of an end is that of the work, times the speed at that moment.
        """
        logs = np.log(self._total_alone(speeds) + _SHORTEST)
        residuals = _centre(logs, self._endpoints)
        variance = residuals.var() + np.finfo(float).eps
        before_end = self._locate(self._ends) - 1
        last_speeds = speeds[self._at_work[before_end]]
        speed_term = self._mean_by_owner(np.log(last_speeds)).sum()
        variance_term = len(logs) * np.log(variance) / 2
        return float(speed_term - logs.sum() - variance_term)

    def shorten_plans(self, lengths: Numbers) -> dict[Request, RequestPlan]:
        """Return the plans with other lengths for their intervals."""
        remaining = iter(lengths.round().astype(int).tolist())
        plans = {}
        for plan in self._plans:
            works = [next(remaining) for _ in plan.works]
            plans[plan.request] = replace(plan, works=works)
        return plans

    def _locate(self, moments: Numbers) -> Numbers:
        return np.searchsorted(self._times, moments)

    def _total_alone(self, speeds: Numbers) -> Numbers:
        return np.bincount(self._owners, self.time_alone(speeds))

    def _count_others_at_work(self) -> Numbers:
        """Return how many other requests are at work just before each interval begins."""
        before = np.append([0], self._at_work)
        found = before[self._locate(self._begins)]
        # A request that has just ended one interval must not find itself.
        has_same_owner = np.diff(self._owners) == 0
        has_no_pause = self._begins[1:] == self._ends[:-1]
        found[1:] -= has_same_owner & has_no_pause
        return np.asarray(np.maximum(found, 0))

    def _usual_lengths(self) -> Numbers:
        """Return for each interval the mean length of those at its position in its endpoint."""
        owners = self._owners
        positions = np.arange(len(owners)) - np.searchsorted(owners, owners)
        longest_plan = positions.max(initial=0) + 1
        keys = self._endpoints[owners] * longest_plan + positions
        _, kinds = np.unique(keys, return_inverse=True)
        means: Numbers = self.lengths - _centre(self.lengths, kinds) + 1
        return means

    def _mean_by_owner(self, values: Numbers) -> Numbers:
        """Return a mean over each request's intervals, weighted by their usual lengths."""
        sums = np.bincount(self._owners, values * self._weights)
        means: Numbers = sums / np.bincount(self._owners, self._weights)
        return means


def _walk_holds(request: Request, plans: Mapping[Request, RequestPlan]) -> Iterator[RequestPlan]:
    """Yield the plan of a request, and then those of the holds within it."""
    parts = [request]
    for part in parts:  # grows by its holds
        yield plans[part]
        parts += [call for call in part.calls if call.holds and call in plans]


def _list_ends_of_work(plan: RequestPlan) -> list[int]:
    """Return when each own time ended: with the first call of a stage, or with the request."""
    ends = [min(branch[0].sent for branch in stage) for stage in plan.stages]
    return [*ends, plan.request.end]


def _serial_speeds(share: float, most: int) -> Numbers:
    """Return the speed of each of n requests, for n from 0 to `most`."""
    speeds = [1.0]
    at_the_station = 0.0
    for requests in range(1, most + 1):
        stay = share * (1 + at_the_station)
        speed = 1 / (1 - share + stay)
        speeds.append(speed)
        at_the_station = requests * stay * speed
    return np.array(speeds)


def _core_speeds(cores: float, most: int) -> Numbers:
    speeds: Numbers = cores / np.maximum(np.arange(most + 1), cores)
    return speeds


def _bisect(rising: Callable[[float], float], low: float, high: float) -> float:
    """Return where a function that rises from `low` to `high` is 0; `low` may be the larger."""
    for _ in range(_HALVINGS):
        middle = (low + high) / 2
        if rising(middle) > 0:
            high = middle
        else:
            low = middle
    return low


def _dependence(found: Numbers, times: Numbers, groups: Numbers) -> float:
    """Return the standard errors by which, within groups, log-times rise with a number."""
    logs = np.log(times + _SHORTEST)
    products = _centre(logs, groups) * _centre(found, groups)
    standard_error = np.sqrt((products**2).sum())
    return float(products.sum() / (standard_error + _LEAST_ERROR))


def _centre(values: Numbers, groups: Numbers) -> Numbers:
    """Subtract the mean of its group from each value."""
    sizes = np.maximum(np.bincount(groups), 1)
    means = np.bincount(groups, values) / sizes
    return np.asarray(values - means[groups])


def _count_until(times: Numbers, moments: Numbers) -> Numbers:
    return np.searchsorted(np.sort(times), moments, side="right")
