"""A heuristic for whether unfinished work is stuck or was merely cut off by the end of the run.

For example, 59 requests finish in a 60 s run. Most take 0.5 s, but five take 1 to 5 s. One more
request is still in flight at the end, and the verdict depends on its age:

>>> durations = np.full(59, 0.5)
>>> durations[9::10] = [1, 2, 3, 4, 5]
>>> ended = Ended(times=np.arange(1.0, 60), durations=durations)
>>> for age in (8, 15, 40):
...     verdict = judge(np.array([60.0 - age]), ended, horizon=(0, 60))
...     print(f"{age} s: doubtful={verdict.doubtful}, overdue={verdict.overdue}")
8 s: doubtful=0, overdue=0
15 s: doubtful=1, overdue=0
40 s: doubtful=0, overdue=1

An age of 8 s is normal, because it is less than twice the longest duration. The fitted tail says
that 1 in 2,400 healthy requests exceeds 15 s, which could still happen to one of the dozens that
started early enough. Only 1 in 23,000 exceeds 40 s, so that request is stuck.

In a simulation, open work is followed instead, and the heuristic only helps to decide when (see
`suspects`). For work that cannot be followed, such as imported telemetry, it decides which items
have an unknown outcome, and so give the figures bounds.

Every verdict uses this module, mostly through `Work`. A work item (a *piece* in the code) is one
request, message or session. It is in flight (*open*) until it ends. Items are judged in groups,
such as the requests of one client, by comparing the ages of the in-flight items with the durations
of the finished ones:

1. The oldest in-flight item is compared with the slowest finished one, the second oldest with the
   second slowest, and so on. An item is unusually old if its age is more than twice that duration.
   This way, one slow request cannot hide many stuck ones.
2. The durations in the run's worst episode are capped once that episode is over, so that an outage
   does not hide a later hang.
3. Unusually old work is stuck (*overdue*), unless the tail of the durations is heavy enough to
   explain it. In that case it is *doubtful*, and only a longer run could decide.

The same rule is applied to two other measures. One is the time since an in-flight item was
overtaken by a later one, which an earlier outage does not affect. The other is the time since any
item last ended, compared with earlier gaps between completions. If that is too long, the group has
stalled (a *standstill*), and all of its in-flight work is stuck.

Work that is not stuck may still be a *backlog*, if far more of it is left than usual, or if a
notable share of the stream is queued.

Aggregates do not keep individual ages, so `estimate` applies the rule to the mean age.

The thresholds are empirical. The docstring of each reports the effect of halving, doubling or
removing it in a trial on 873 groups with in-flight work, 339 of which had lost some. The groups
came from 500 healthy queues, 300 queues that hang or lose responses late in the run, 300 runs of
random systems and 60 runs of ordinary programs.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.stream_metrics.backlog import SMALLEST_BACKLOG, ends_high
from foundation_lab.telemetry.events import fault
from foundation_lab.telemetry.resource_facts import WAITING
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.schema import Facts

_TOLERATED_SLOWDOWN: Final = 2
"""Healthy work may take this many times as long as earlier work.

With 4, the heuristic missed 20 more losses. With 1, it missed 15 fewer, but raised 6 more false
alarms on aggregates.
"""

_SLOWEST_SHARE: Final = 0.1
"""Only this slowest fraction of the finished work is compared rank by rank.

All remaining in-flight items are compared with the fastest item in that fraction, because an
overloaded queue may contain more work than it has ever served. Using all ranks raised the number of
overloaded queues with doubtful work from 1 to 28 out of 60.
"""

_WORST_EPISODE: Final = 4
"""The worst episode counts as at most this many times slower than the rest of the run.

Queues with heavy tails have episodes of that size by chance. Without the cap, the heuristic missed
7 more losses.
"""

_TAIL_SAMPLE_SIZE: Final = 20
"""The tail is fitted to this many of the longest durations, which gives its index within 25 %.

Halving it caused one more false alarm, and doubling it missed one more loss.
"""

_FALSE_ALARM_RATE: Final = 0.001
"""Work is stuck if a healthy run would leave it in flight with less than this probability.

The value is a tenth of the acceptable false alarm rate, because the fitted tail is only
approximate. Halving or doubling it changed at most 3 verdicts.
"""

_BEYOND_ANY_TAIL: Final = 10
"""Once this many items have ended, any age above this multiple of the longest duration is stuck.

A tail fitted to a few dozen durations would otherwise explain almost any age. The rule decided one
case, correctly, and matters most in small runs.
"""

_FEWEST_FOR_OVERTAKING: Final = 100
"""The number of finished items needed to learn how far work normally falls behind.

The overtaking test found 21 losses that no other test did. Without a minimum, it raised 2 false
alarms.
"""

_SHARE_OF_RUN: Final = 0.1
"""If there are no durations to compare with, a wait for this fraction of the run is too long.

With twice the fraction, 14 of 148 stalls went unnoticed even after draining.
"""

_SILENT_INTERVALS: Final = 20
"""A silence, in which no work ends, is significant if it lasts this many mean intervals.

Among a million exponential intervals, the longest is about 14 times the mean. Without this
condition, 35 more stalls were reported from aggregates.
"""

_SILENT_DURATIONS: Final = 100
"""A silence of this many median durations cannot be explained by one slow item.

Only one in a thousand lognormal durations with a sigma of 1.5 is longer. Without this rule, the
heuristic missed 6 more losses, and 19 more from aggregates.
"""

_ESTIMATE_SAMPLE_SIZE: Final = 1000
"""The maximum number of in-flight items that an estimate considers, which bounds its cost.

Halving or doubling it changed no verdict.
"""

NOTABLE_SHARE: Final = 0.1
"""This share of a stream may be all its work beyond p90, so its absence distorts every figure."""

_QUEUED_AGE: Final = 0.75
"""In a backlog, the mean age is at least this multiple of the mean duration.

Under a steady overload the two are equal. Work that waits for nothing and always takes the same
time is half as old on average, however much of it rising traffic puts in flight.
"""

_USUAL_AGE: Final = 3
"""The mean age of healthy in-flight work, in median durations, with a safety margin.

The true value is 1.4 for exponential durations and 2.2 for lognormal ones with a sigma of 1. Of the
339 losses in the trial described above, doubling it left 7 more undrained, while halving it
found 9 more at the cost of 22 more drains.
"""

_ONE_SLOW_PIECE: Final = 10
"""The extra age allowed for one slow item, in median durations.

One in a thousand exponential durations is this long. An unnecessary drain is short, because it
stops as soon as the in-flight work has ended. Without this allowance, the number of drains among
534 healthy groups rose from 79 to 107, and 11 more losses were found.
"""

_NEGLIGIBLE_AGE: Final = 0.01
"""A total in-flight age below this fraction of the run does not in itself trigger a drain.

Without it, most runs whose median duration is that of a cache hit would be drained: 24 of 40 were,
compared with 6. It cost no verdicts, but doubling it cost one.
"""


class OpenWork(NamedTuple):
    """The verdict on the in-flight work of a group.

    Attributes:
        overdue: The number of stuck items, which are the oldest ones.
        standstill: If the group stalled, the time after which nothing ended.
        total_age: The sum of the ages of all in-flight items.
        doubtful: The number of items that are unusually old, but not clearly stuck.
        has_backlog: Whether the items that are not stuck are too many to be merely cut off.
    """

    overdue: int = 0
    standstill: float | None = None
    total_age: float = 0.0
    doubtful: int = 0
    has_backlog: bool = False


class Ended(NamedTuple):
    """The end times and durations of finished work, whatever its outcome."""

    times: Floats
    durations: Floats


class Counted(NamedTuple):
    """The totals that aggregates keep for a group.

    Attributes:
        started, finished: The numbers of items that started and that ended.
        first_start, last_start, last_end: The times of these events.
        quantile: Returns a quantile of the durations, or is ``None`` if they are unknown.
        total_age: The sum of the ages of the in-flight items, if known.
        mean_duration: The mean duration of the finished items.
    """

    started: int
    finished: int
    first_start: float
    last_start: float
    last_end: float
    quantile: Callable[[float], float] | None
    total_age: float | None
    mean_duration: float = 0.0

    @property
    def open(self) -> int:
        """The number of items in flight."""
        return self.started - self.finished

    @property
    def interval(self) -> float:
        """The mean time between two starts."""
        return (self.last_start - self.first_start) / self.started


def judge(
    open_starts: Floats,
    ended: Ended,
    horizon: tuple[float, float],
    *,
    of_kind: Ended | None = None,
    groups: int = 1,
    waiting: int = 0,
) -> OpenWork:
    """Return the verdict on the in-flight work of a group.

    Args:
        open_starts: The start times of the in-flight items, in ascending order.
        ended: The group's finished items.
        horizon: The start and end of the run.
        of_kind: The finished work of all groups, used as the reference if this group has none.
        groups: The number of groups being judged, each of which could raise a false alarm.
        waiting: The result of `requests_waiting`.

    Examples:
        >>> ended = Ended(times=np.arange(1.0, 60), durations=np.full(59, 0.5))
        >>> judge(np.array([20, 59.75]), ended, (0, 60))
        OpenWork(overdue=1, standstill=None, total_age=40.25, doubtful=0, has_backlog=False)
    """
    begin, now = horizon
    ages = now - open_starts
    chance = _FALSE_ALARM_RATE / groups  # the Bonferroni correction
    reference = ended if ended.durations.any() or of_kind is None else of_kind
    late = _judge_ages(ages, reference, now, chance) if reference.durations.any() else OpenWork()
    long_wait = _SHARE_OF_RUN * (now - begin)
    if ended.durations.any():
        left_behind = _overdue_since_overtaken(open_starts, ended, now, chance)
        late = OpenWork(left_behind) if left_behind > late.overdue else late
    elif not late.overdue:
        late = OpenWork(int((ages > long_wait).sum()))

    if len(ended.times):
        standstill = _standstill(open_starts, ended, horizon, chance, has_overdue=late.overdue > 0)
    else:  # if other groups make progress, a single in-flight item may just be a long job
        is_one_job = len(ages) == 1 and len(reference.times) > 0
        standstill = float(open_starts[0]) if late.overdue and not is_one_job else None
    verdict = late if standstill is None else OpenWork(len(ages), standstill)
    others = open_starts[verdict.overdue :]
    has_backlog = len(others) >= SMALLEST_BACKLOG and _has_backlog(
        totals_of(others, ended, now), verdict.doubtful, horizon, waiting
    )
    return verdict._replace(total_age=float(ages.sum()), has_backlog=has_backlog)


def estimate(
    work: Counted, horizon: tuple[float, float], groups: int = 1, waiting: int = 0
) -> OpenWork:
    """Approximate the verdict of `judge` from aggregates."""
    if work.open <= 0:
        return OpenWork()
    begin, now = horizon
    long_wait = _SHARE_OF_RUN * (now - begin)
    pause = now - work.last_start
    total_age = work.total_age
    if total_age is None:  # at best, the in-flight items are the latest ones
        total_age = work.open * (pause + work.interval * (work.open - 1) / 2)
    if not work.finished:
        is_stuck = now - work.first_start > long_wait
        return OpenWork(work.open * is_stuck, work.first_start if is_stuck else None, total_age)

    mean_age = total_age / work.open
    usual = 0.0 if work.quantile is None else work.quantile(0.5)
    is_flowing = work.interval > 0 and usual > pause
    under_way = round((usual - pause) / work.interval) if is_flowing else 0  # by Little's law
    surplus = max(work.open - under_way, 1)
    if (tail := _tail_of_aggregates(work)) is None:
        is_old = is_overdue = mean_age > long_wait
    else:
        is_old, is_overdue = _judge_mean_age(mean_age, work, tail, now, _FALSE_ALARM_RATE / groups)

    silence = now - work.last_end
    is_silent = work.last_start >= work.last_end and silence > _SILENT_INTERVALS * work.interval
    # If work has piled up at a steady rate, the oldest item has about twice the mean age. Any
    # silence before that item started was idle time, not a stall.
    is_long = _is_clearly_a_standstill(min(silence, 2 * mean_age), usual, horizon)
    if is_silent and (is_overdue or is_long):
        return OpenWork(work.open, work.last_end, total_age)
    if is_overdue:
        return OpenWork(surplus, total_age=total_age)
    doubtful = surplus if is_old else 0
    has_backlog = _has_backlog(work._replace(total_age=total_age), doubtful, horizon, waiting)
    return OpenWork(total_age=total_age, doubtful=doubtful, has_backlog=has_backlog)


def is_suspect(guess: OpenWork, work: Counted, run: Events | Aggregates) -> bool:
    """Return whether leaving out a group's in-flight work could change a figure noticeably."""
    if guess.overdue or guess.doubtful or guess.has_backlog:
        return True
    length = run.facts.until - run.facts.since
    had_fault = fault.Injected.event_name in run.counts
    return _is_old_in_total(work, length) or (had_fault and _is_old_on_average(work, length))


def totals_of(open_starts: Floats, ended: Ended, now: float) -> Counted:
    """Return the totals that aggregates would have kept."""
    starts = np.concatenate([open_starts, ended.times - ended.durations])
    ordered = np.sort(ended.durations)

    def quantile(share: float) -> float:
        return float(ordered[round(share * (len(ordered) - 1))])

    return Counted(
        started=len(starts),
        finished=len(ordered),
        first_start=float(starts.min()),
        last_start=float(starts.max()),
        last_end=float(ended.times.max(initial=0)),
        quantile=quantile if len(ordered) else None,
        total_age=float((now - open_starts).sum()),
        mean_duration=float(ordered.mean()) if len(ordered) else 0.0,
    )


def requests_waiting(facts: Facts) -> int:
    """Return the length of the longest queue at a resource, at the end of a run."""
    return max((each.counts[WAITING] for each in facts.resources if each.is_complete), default=0)


def together(groups: Iterable[OpenWork], last_end: float = -math.inf) -> OpenWork:
    """Combine the verdicts on several groups. `last_end` is when any of their work last ended.

    The groups count as stalled only if no work ended after the last of them had stalled.
    """
    every = list(groups)
    since = max((group.standstill for group in every if group.standstill is not None), default=None)
    return OpenWork(
        sum(group.overdue for group in every),
        since if since is not None and reached(last_end, now=since) else None,
        math.fsum(group.total_age for group in every),
        sum(group.doubtful for group in every),
        any(group.has_backlog for group in every),
    )


def is_among_slowest(age: float, count: int, work: Counted) -> bool:
    """Return whether an age would rank among the `count` longest durations of a group."""
    if work.quantile is None:
        return True
    return age > work.quantile(1 - min((count - 1) / work.finished, _SLOWEST_SHARE))


def silent_since(work: Counted, horizon: tuple[float, float]) -> float | None:
    """Return when in-flight work stopped making progress, if that was long ago."""
    begin, now = horizon
    since = work.last_end if work.finished else work.first_start
    mean_age = (work.total_age or 0) / work.open
    is_backlog = reached(work.last_start - work.interval * work.open, now=now - mean_age)
    is_blocked = work.open > 1 and (is_backlog or reached(since, now=work.last_start))
    is_long = min(now - since, 2 * mean_age) > _SHARE_OF_RUN * (now - begin)
    return since if is_blocked and is_long else None


# -- Private ---------------------------------------------------------------------------------------


class _Tail(NamedTuple):
    """The longest of `size` durations, in descending order; all are positive."""

    longest: Floats
    size: int

    def rules_out(self, age: float) -> bool:
        """Return whether an age is too great for any tail."""
        return bool(self.size >= _BEYOND_ANY_TAIL and age > _BEYOND_ANY_TAIL * self.longest[0])

    def share_beyond(self, ages: Floats) -> Floats:
        """Return the fraction of healthy work that takes longer than each age.

        A Pareto distribution is fitted to the slowest work with Hill's estimator. One
        pseudo-observation with tail index 2 stabilises the fit in small samples. The index is at
        least 1, because the distribution would otherwise have no mean.
        """
        fitted = self.longest[: min(_TAIL_SAMPLE_SIZE, self.size // 2 + 1)]
        least = fitted[-1]
        index = max(len(fitted) / (np.log(fitted / least).sum() + 1 / 2), 1)
        # Up to `least`, use the observed share. Beyond it, extrapolate with the power law: with an
        # index of 2, twice the age is a quarter as likely. Negation makes `longest` ascending.
        longer = np.searchsorted(-self.longest, -np.minimum(ages, least), side="right")
        shares: Floats = longer / (self.size + 1) * (least / np.maximum(ages, least)) ** index
        return shares


def _is_old_in_total(work: Counted, length: float) -> bool:
    """Return whether the in-flight work is older in total than typical durations can explain.

    The median is used as the reference because an earlier outage does not affect it.
    """
    usual = 0.0 if work.quantile is None else work.quantile(0.5)
    # With a median of 0.5 s, four requests may be 0.5 * (10 + 3 * 4) = 11 s old in total.
    explained = usual * (_ONE_SLOW_PIECE + _USUAL_AGE * work.open)
    return (work.total_age or 0) > max(explained, _NEGLIGIBLE_AGE * length)


def _is_old_on_average(work: Counted, length: float) -> bool:
    """Return whether the mean in-flight age exceeds a negligible fraction of the run.

    Typical durations are ignored here. A fault can make most work wait for a timeout, in which case
    they would explain any age and hide the few items that were lost.
    """
    return (work.total_age or 0) > _NEGLIGIBLE_AGE * length * work.open


def _has_backlog(work: Counted, doubtful: int, horizon: tuple[float, float], waiting: int) -> bool:
    """Return whether the in-flight work has built up, or much of it is queued or unusually old."""
    much = max(SMALLEST_BACKLOG, NOTABLE_SHARE * work.started)
    if doubtful >= much:
        return True
    begin, now = horizon
    mean_age = (work.total_age or 0) / work.open
    # Work that waits for the next batch has all arrived since the last one.
    if not work.finished or now - work.last_end >= mean_age:
        return False
    if mean_age <= _QUEUED_AGE * work.mean_duration:
        # Young work may be in service. But it may also be a late burst, or a queue that has stopped
        # growing, which only the resources can tell.
        return min(work.open, waiting) >= much
    # A mild overload need not end at its peak, and a saturated closed loop has none.
    return work.open >= much or ends_high(
        work.open, mean_age, work.finished, work.mean_duration, now - begin
    )


def _judge_ages(ages: Floats, ended: Ended, now: float, chance: float) -> OpenWork:
    """Count the stuck and doubtful items, given the in-flight ages in descending order."""
    starts = ended.times - ended.durations
    tail = _tail_of(ended)
    old_ranks = _unusually_old(ages, tail)
    if not len(old_ranks):
        return OpenWork()
    # Any item that started at least as early could also still be in flight, so the sum of their
    # probabilities is the number that a healthy run would leave in flight at this age.
    every_age = np.sort(np.concatenate([now - starts, ages]))[::-1]
    as_early = np.searchsorted(-every_age, -ages, side="right")
    expected = tail.share_beyond(every_age).cumsum()[as_early - 1]
    # Items that were not overtaken may all be queued behind the first, so they count only once.
    overtaken = (ages > now - starts.max()).sum()
    independent = old_ranks[old_ranks <= overtaken]
    count = int(old_ranks[-1]) + 1
    is_overdue = tail.rules_out(ages[0]) or _is_unlikely(independent, expected, chance)
    return OpenWork(count) if is_overdue else OpenWork(doubtful=count)


def _overdue_since_overtaken(open_starts: Floats, ended: Ended, now: float, chance: float) -> int:
    """Count the stuck items, measuring their age from when later work overtook them."""
    starts = ended.times - ended.durations
    if len(starts) < _FEWEST_FOR_OVERTAKING or not (open_starts < starts.max()).any():
        return 0
    order = np.argsort(starts, kind="stable")
    starts, ends, durations = starts[order], ended.times[order], ended.durations[order]
    # The reversed running minimum is the first end among an item and all later ones. Ends of [9, 3,
    # 4] become [3, 3, 4]: the first item was overtaken at 3, and lagged by 6.
    first_later_end = np.minimum.accumulate(ends[::-1])[::-1]
    overtaken_at = first_later_end[np.searchsorted(starts, open_starts[open_starts < starts[-1]])]
    # Work that was never overtaken has no lag, so add the median duration as a tolerance.
    lags = np.minimum(ends - first_later_end + np.median(durations[durations > 0]), durations)
    return _judge_ages(now - overtaken_at, Ended(ends, lags), now, chance).overdue


def _tail_of(ended: Ended) -> _Tail:
    """Return the tail of the durations of the work that took any time."""
    starts = ended.times - ended.durations
    order = np.argsort(starts, kind="stable")
    order = order[ended.durations[order] > 0]
    capped = _cap_worst_episode(starts[order], ended.durations[order])
    return _Tail(np.sort(capped)[::-1], len(capped))


def _unusually_old(ages: Floats, tail: _Tail) -> np.ndarray:
    """Return the positions of the ages that are far beyond the duration of the same rank."""
    last_rank = min(int(_SLOWEST_SHARE * tail.size), len(tail.longest) - 1)
    ranks = np.minimum(np.arange(len(ages)), last_rank)
    return np.flatnonzero(ages > _TOLERATED_SLOWDOWN * tail.longest[ranks])


def _is_unlikely(positions: np.ndarray, expected: Floats, chance: float) -> bool:
    """Return whether, at any of these positions, far more work is that old than was expected.

    If m independent events are expected, the probability of k or more is at most m^k / k!.
    """
    counts = np.arange(1, len(expected) + 1)
    with np.errstate(divide="ignore"):
        log_chances = counts * np.log(expected) - np.log(counts).cumsum()
    return bool((log_chances[positions] < math.log(chance)).any())


def _cap_worst_episode(starts: Floats, durations: Floats) -> Floats:
    """Cap the worst episode in `durations`, which must be sorted by start time.

    That episode is the stall around the longest item, or else that item alone. It extends to the
    nearest fast item on each side, where fast means in the fastest quarter.
    """
    worst, quarter = int(durations.argmax()), len(durations) // 4
    fast = np.flatnonzero(durations <= np.partition(durations, quarter)[quarter])

    def cap_without(first: int, last: int) -> float:
        before, after = fast[fast < first], fast[fast > last]
        # Without a fast item after it, the episode is not over, and may be the new normal.
        if not len(after):
            return math.inf
        earlier = before[-1] + 1 if len(before) else 0
        rest = np.concatenate([durations[:earlier], durations[after[0] :]])
        return float(_WORST_EPISODE * rest.max()) if len(rest) >= _TAIL_SAMPLE_SIZE else math.inf

    first, last = _stall_around(worst, starts, starts + durations)
    cap = cap_without(first, last)

    # Long jobs also overlap by chance. Each could have begun at any time that let it end.
    others = np.sort(durations[durations > cap])[:-1]
    possible = np.searchsorted(starts, (starts + durations).max() - others, side="right")
    within_stall = np.minimum(possible, last + 1) - first
    # The product is the probability that all of them started within the stall by coincidence. If
    # that is plausible, they are evidence of a heavy tail, so only the longest item is set aside.
    if np.prod(within_stall.clip(1) / possible.clip(1)) >= _FALSE_ALARM_RATE:
        cap = cap_without(worst, worst)
    capped: Floats = np.minimum(durations, cap)
    return capped


def _stall_around(worst: int, starts: Floats, ends: Floats) -> tuple[int, int]:
    """Return the indices of the first and last items that may have stalled along with `worst`.

    If one of several hosts stalls, fast items are interleaved with the slow ones. The host then
    works off its backlog, followed by whatever arrived in the meantime, for as long as these rounds
    keep getting shorter.
    """
    all_ended = np.maximum.accumulate(ends)
    # The stall begins with the first item that was still in flight halfway through `worst`.
    first = min(int(np.searchsorted(all_ended, (starts[worst] + ends[worst]) / 2)), worst)
    end, length = ends[worst], ends[worst] - starts[worst]
    while True:
        last = int(np.searchsorted(starts, end, side="right")) - 1
        if not 0 < all_ended[last] - end < length:
            return first, last
        end, length = all_ended[last], all_ended[last] - end


def _standstill(
    open_starts: Floats,
    ended: Ended,
    horizon: tuple[float, float],
    chance: float,
    *,
    has_overdue: bool,
) -> float | None:
    """Return the time after which nothing ended, if that was too long ago."""
    _, now = horizon
    starts, ends = ended.times - ended.durations, np.sort(ended.times)
    # If all in-flight work was overtaken, it was lost, and the system is idle rather than blocked.
    latest = float(starts.max())
    blocked = next((each for each in open_starts.tolist() if reached(latest, now=each)), None)
    if blocked is None:
        return None
    since: float = max(float(ends[-1]), blocked)
    gaps = np.diff(ends, prepend=starts.min())
    if not gaps.any():
        return since if has_overdue else None
    silence = np.array([now - since])
    is_silent = silence[0] > _SILENT_INTERVALS * gaps.mean()
    if is_silent and _is_clearly_a_standstill(
        silence[0], float(np.median(ended.durations)), horizon
    ):
        return since
    if has_overdue:
        return since if len(_unusually_old(silence, _tail_of(Ended(ends, gaps)))) else None
    # If work is slow, no age looks unusual, so test the silence directly. It must be far longer
    # than the wait for the first completion, which recurs whenever work arrives at an idle system.
    is_long = silence[0] > _TOLERATED_SLOWDOWN * gaps[0]
    if is_long and _judge_ages(silence, Ended(ends, gaps), now, chance).overdue:
        return since
    return None


def _is_clearly_a_standstill(silence: float, usual: float, horizon: tuple[float, float]) -> bool:
    """Return whether a silence is a stall even if the run had longer outages before."""
    begin, now = horizon
    return silence > max(_SHARE_OF_RUN * (now - begin), _SILENT_DURATIONS * usual)


def _tail_of_aggregates(work: Counted) -> _Tail | None:
    """Return the tail of the durations in aggregates; ``None`` if no work took any time."""
    if work.quantile is None:
        return None
    count = min(max(work.open, _TAIL_SAMPLE_SIZE), work.finished, _ESTIMATE_SAMPLE_SIZE)
    step = 1 / max(work.finished - 1, 1)
    longest = np.array([work.quantile(max(1 - rank * step, 0)) for rank in range(count)])
    longest = longest[longest > 0]
    if len(longest) >= _TAIL_SAMPLE_SIZE:
        longest[0] = min(longest[0], _WORST_EPISODE * longest[1])
    return _Tail(longest, work.finished) if len(longest) else None


def _judge_mean_age(
    mean_age: float, work: Counted, tail: _Tail, now: float, chance: float
) -> tuple[bool, bool]:
    """Return whether in-flight work of this mean age is unusually old, and whether it is stuck."""
    pause = now - work.last_start
    if mean_age < pause + work.interval * work.open:  # it may all be behind the oldest
        # Evenly spaced ages from `pause` up to this value have the given mean.
        ages = np.array([2 * mean_age - pause])
    else:
        ages = np.full(min(work.open, _ESTIMATE_SAMPLE_SIZE), mean_age)
    old_ranks = _unusually_old(ages, tail)
    if not len(old_ranks):
        return False, False
    # As in `_judge_ages`, but the start times are unknown, so assume that they are evenly spaced.
    every_age = np.linspace(now - work.first_start, pause, _ESTIMATE_SAMPLE_SIZE)
    of_earlier = tail.share_beyond(every_age[every_age > ages[0]]).sum() / _ESTIMATE_SAMPLE_SIZE
    expected = of_earlier * work.started + tail.share_beyond(ages).cumsum()
    return True, tail.rules_out(ages[0]) or _is_unlikely(old_ranks, expected, chance)
