"""Whether open work is overdue, or was merely cut off by the end of its run.

Every verdict asks this module, mostly through `Work`. Work is judged in groups, such as the
requests of one client, and against the work of its group that ended:

1. Each slow piece that ended excuses one open piece of up to twice its duration.
2. The worst episode of a run, once it is over, counts as only a little worse than the rest.
3. Older work is overdue, unless the tail of the durations is heavy enough to explain it. It is
   then *doubtful*: only a longer run could tell.

Work is also judged by the time since later work overtook it, which no earlier outage can excuse.
A group *stood still* if its next end is overdue, by the same rule, among the gaps between its
earlier ends. All its open work is then overdue.

Aggregates have no single ages, so `estimate` applies the rule to their mean.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.instants import reached

if TYPE_CHECKING:
    from foundation_lab.recording.aggregates.sketch import Floats

_PATIENCE: Final = 2
"""Work that is going well may be this many times as slow as work before it; a convention."""

_SLOWEST_SHARE: Final = 0.1
"""Only this share of the ended work counts as slow. The fastest of it excuses any number of open
pieces, because an overloaded queue may hold more work than it has ever served."""

_WORST_EPISODE: Final = 4
"""The worst episode counts as at most this many times as slow as the rest of the run. Queues with
heavy tails have episodes of that size by chance; see benchmarks/verdicts.py."""

_FITTED: Final = 20
"""The longest durations to which a tail is fitted, which gives its index to within a quarter."""

_CHANCE: Final = 0.001
"""Work is overdue if a healthy run would leave it open with less than this probability. The value
is a tenth of the false alarms that are acceptable, because the fitted tail is only rough."""

_BEYOND_ANY_TAIL: Final = 10
"""A tail that is fitted to a few dozen durations would explain almost any age. So with at least
this many of them, no tail explains this multiple of the longest."""

_FEWEST_FOR_OVERTAKING: Final = 100
"""Fewer ended pieces do not show how far work usually falls behind. With 15, the test of that
tripled the false alarms."""

_SHARE_OF_RUN: Final = 0.1
"""Without durations to compare with, a wait for this share of the run is too long; a convention."""

_SILENT_INTERVALS: Final = 20
"""A silence of this many mean intervals between pieces is no lull. Among a million exponential
intervals, the longest is about 14 times the mean."""

_SILENT_DURATIONS: Final = 100
"""A silence of this many median durations is no slow piece. Only one in a thousand lognormal
durations with a sigma of 1.5 is longer."""

_MOST_ESTIMATED: Final = 1000
"""The open pieces that an estimate looks at; more would not make it surer."""


class OpenWork(NamedTuple):
    """The verdict on the open work of a group.

    Attributes:
        overdue: The number of overdue pieces, which are the oldest ones.
        standstill: The time from which nothing ended any more, if the group stood still.
        total_age: The sum of the ages of all open pieces.
        doubtful: The number of pieces that are unusually old, but not clearly overdue.
    """

    overdue: int = 0
    standstill: float | None = None
    total_age: float = 0.0
    doubtful: int = 0


class Ended(NamedTuple):
    """The ends and the durations of the work that has ended, whatever its outcome."""

    times: Floats
    durations: Floats


class Counted(NamedTuple):
    """What aggregates know of a group.

    Attributes:
        started, finished: The numbers of pieces that began, and that ended.
        first_start, last_start, last_end: The times of these events.
        quantile: Returns a quantile of the durations; ``None`` if they are unknown.
        total_age: The sum of the ages of the open pieces, if it is known.
    """

    started: int
    finished: int
    first_start: float
    last_start: float
    last_end: float
    quantile: Callable[[float], float] | None
    total_age: float | None

    @property
    def open(self) -> int:
        """The number of pieces that have not ended."""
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
) -> OpenWork:
    """Return the verdict on the open work of a group.

    Args:
        open_starts: The times at which its open pieces began, in ascending order.
        ended: Its other pieces.
        horizon: The start and the end of the run.
        of_kind: The ended work of all groups, which is the measure if this group has none.
        groups: The number of groups that are judged; each may give a false alarm.

    Examples:
        >>> ended = Ended(times=np.arange(1.0, 60), durations=np.full(59, 0.5))
        >>> judge(np.array([20, 59.75]), ended, (0, 60))
        OpenWork(overdue=1, standstill=None, total_age=40.25, doubtful=0)
    """
    begin, now = horizon
    ages, chance = now - open_starts, _CHANCE / groups
    measure = ended if ended.durations.any() or of_kind is None else of_kind
    late = _late_among(ages, measure, now, chance) if measure.durations.any() else OpenWork()
    long_wait = _SHARE_OF_RUN * (now - begin)
    if ended.durations.any():
        left_behind = _left_behind(open_starts, ended, now, chance)
        late = OpenWork(left_behind) if left_behind > late.overdue else late
    elif not late.overdue:
        late = OpenWork(int((ages > long_wait).sum()))

    if len(ended.times):
        standstill = _standstill(open_starts, ended, horizon, chance, has_overdue=late.overdue > 0)
    else:  # beside other work that goes on, one piece may be a long job
        is_one_job = len(ages) == 1 and len(measure.times) > 0
        standstill = float(open_starts[0]) if late.overdue and not is_one_job else None
    verdict = late if standstill is None else OpenWork(len(ages), standstill)
    return verdict._replace(total_age=float(ages.sum()))


def estimate(work: Counted, horizon: tuple[float, float], groups: int = 1) -> OpenWork:
    """Return the verdict of `judge`, as far as aggregates can tell it."""
    if work.open <= 0:
        return OpenWork()
    begin, now = horizon
    long_wait, pause = _SHARE_OF_RUN * (now - begin), now - work.last_start
    total_age = work.total_age
    if total_age is None:  # at best, the open pieces are the latest ones
        total_age = work.open * (pause + work.interval * (work.open - 1) / 2)
    if not work.finished:
        is_stuck = now - work.first_start > long_wait
        return OpenWork(work.open * is_stuck, work.first_start if is_stuck else None, total_age)

    mean_age = total_age / work.open
    usual = 0.0 if work.quantile is None else work.quantile(0.5)
    is_flowing = work.interval > 0 and usual > pause
    under_way = round((usual - pause) / work.interval) if is_flowing else 0  # by Little's law
    surplus = max(work.open - under_way, 1)
    if (tail := _counted_tail(work)) is None:
        is_old = is_overdue = mean_age > long_wait
    else:
        is_old, is_overdue = _is_late(mean_age, work, tail, now, _CHANCE / groups)

    silence = now - work.last_end
    is_silent = work.last_start >= work.last_end and silence > _SILENT_INTERVALS * work.interval
    is_long = _is_beyond_excuse(min(silence, 2 * mean_age), usual, horizon)
    if is_silent and (is_overdue or is_long):
        return OpenWork(work.open, work.last_end, total_age)
    if is_overdue:
        return OpenWork(surplus, total_age=total_age)
    return OpenWork(total_age=total_age, doubtful=surplus if is_old else 0)


def together(groups: Iterable[OpenWork]) -> OpenWork:
    """Return the verdict on several groups, with the earliest standstill of any of them."""
    every = list(groups)
    standstills = (each.standstill for each in every if each.standstill is not None)
    return OpenWork(
        sum(each.overdue for each in every),
        min(standstills, default=None),
        math.fsum(each.total_age for each in every),
        sum(each.doubtful for each in every),
    )


# -- Private ---------------------------------------------------------------------------------------


class _Tail(NamedTuple):
    """The longest of `size` durations, in descending order; all are positive."""

    longest: Floats
    size: int

    def rules_out(self, age: float) -> bool:
        """Return whether an age is too great for any tail."""
        return bool(self.size >= _BEYOND_ANY_TAIL and age > _BEYOND_ANY_TAIL * self.longest[0])

    def share_beyond(self, ages: Floats) -> Floats:
        """Return the share of healthy work that takes longer than each age.

        The slowest work is taken to have a Pareto distribution, by Hill's estimator. Few values
        say little, so one more is assumed for the index 2. An index below 1 would have no mean.
        """
        fitted = self.longest[: min(_FITTED, self.size // 2 + 1)]
        least = fitted[-1]
        index = max(len(fitted) / (np.log(fitted / least).sum() + 1 / 2), 1)
        longer = np.searchsorted(-self.longest, -np.minimum(ages, least), side="right")
        shares: Floats = longer / (self.size + 1) * (least / np.maximum(ages, least)) ** index
        return shares


def _late_among(ages: Floats, ended: Ended, now: float, chance: float) -> OpenWork:
    """Return how many of some ages, in descending order, are overdue or doubtful."""
    starts = ended.times - ended.durations
    tail = _tail_of(ended.durations[np.argsort(starts, kind="stable")])
    unexcused = _unexcused(ages, tail)
    if not len(unexcused):
        return OpenWork()
    # Each piece that began as early as an open one had its own chance to be open still.
    every_age = np.sort(np.concatenate([now - starts, ages]))[::-1]
    as_early = np.searchsorted(-every_age, -ages, side="right")
    expected = tail.share_beyond(every_age).cumsum()[as_early - 1]
    # The pieces that no later one has overtaken may all wait for the first of them.
    overtaken = (ages > now - starts.max()).sum()
    independent = unexcused[unexcused <= overtaken]
    count = int(unexcused[-1]) + 1
    is_overdue = tail.rules_out(ages[0]) or _is_unlikely(independent, expected, chance)
    return OpenWork(count) if is_overdue else OpenWork(doubtful=count)


def _left_behind(open_starts: Floats, ended: Ended, now: float, chance: float) -> int:
    """Return how many open pieces are overdue by the time since later work overtook them."""
    starts = ended.times - ended.durations
    if len(starts) < _FEWEST_FOR_OVERTAKING or not (open_starts < starts.max()).any():
        return 0
    order = np.argsort(starts, kind="stable")
    starts, ends, durations = starts[order], ended.times[order], ended.durations[order]
    first_later_end = np.minimum.accumulate(ends[::-1])[::-1]
    overtaken_at = first_later_end[np.searchsorted(starts, open_starts[open_starts < starts[-1]])]
    # Work that kept its turn still took the usual time, which open work is allowed, too.
    lags = np.minimum(ends - first_later_end + np.median(durations[durations > 0]), durations)
    return _late_among(now - overtaken_at, Ended(ends, lags), now, chance).overdue


def _tail_of(durations: Floats) -> _Tail:
    """Return the tail of durations, which are given in the order of their starts."""
    milder = _with_milder_worst_episode(durations[durations > 0])
    return _Tail(np.sort(milder)[::-1], len(milder))


def _unexcused(ages: Floats, tail: _Tail) -> np.ndarray:
    """Return the positions of the ages that are far beyond the duration of the same rank."""
    last_rank = min(int(_SLOWEST_SHARE * tail.size), len(tail.longest) - 1)
    ranks = np.minimum(np.arange(len(ages)), last_rank)
    return np.flatnonzero(ages > _PATIENCE * tail.longest[ranks])


def _is_unlikely(positions: np.ndarray, expected: Floats, chance: float) -> bool:
    """Return whether far more work is as old as one of these positions than is expected there.

    Of independent events with an expected number m, k or more occur with at most m^k / k!.
    """
    counts = np.arange(1, len(expected) + 1)
    with np.errstate(divide="ignore"):
        log_chances = counts * np.log(expected) - np.log(counts).cumsum()
    return bool((log_chances[positions] < math.log(chance)).any())


def _with_milder_worst_episode(durations: Floats) -> Floats:
    """Return durations, given in the order of their starts, with a limit on the worst episode.

    That episode lies around the longest duration, between two of the fastest quarter.
    """
    worst, quarter = durations.argmax(), len(durations) // 4
    fast = np.flatnonzero(durations <= np.partition(durations, quarter)[quarter])
    before, after = fast[fast < worst], fast[fast > worst]
    if not len(after):
        return durations
    first = before[-1] + 1 if len(before) else 0
    rest = np.concatenate([durations[:first], durations[after[0] :]])
    if len(rest) < _FITTED:
        return durations
    milder: Floats = np.minimum(durations, _WORST_EPISODE * rest.max())
    return milder


def _standstill(
    open_starts: Floats,
    ended: Ended,
    horizon: tuple[float, float],
    chance: float,
    *,
    has_overdue: bool,
) -> float | None:
    """Return the time from which nothing ended any more, if that is too long ago."""
    _, now = horizon
    starts, ends = ended.times - ended.durations, np.sort(ended.times)
    # If later work overtook all open work, that work was lost, and the system ran out of other.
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
    if is_silent and _is_beyond_excuse(silence[0], float(np.median(ended.durations)), horizon):
        return since
    if has_overdue:
        return since if len(_unexcused(silence, _tail_of(gaps))) else None
    # Slow work excuses great ages, so a silence is evidence by itself. It must be far longer than
    # the wait for the first end, which recurs whenever work arrives at an idle system.
    is_long = silence[0] > _PATIENCE * gaps[0]
    return (
        since if is_long and _late_among(silence, Ended(ends, gaps), now, chance).overdue else None
    )


def _is_beyond_excuse(silence: float, usual: float, horizon: tuple[float, float]) -> bool:
    """Return whether a silence is a standstill even if the run had longer outages before."""
    begin, now = horizon
    return silence > max(_SHARE_OF_RUN * (now - begin), _SILENT_DURATIONS * usual)


def _counted_tail(work: Counted) -> _Tail | None:
    """Return the tail of the durations in aggregates; ``None`` if no work took any time."""
    if work.quantile is None:
        return None
    count = min(max(work.open, _FITTED), work.finished, _MOST_ESTIMATED)
    step = 1 / max(work.finished - 1, 1)
    longest = np.array([work.quantile(max(1 - rank * step, 0)) for rank in range(count)])
    longest = longest[longest > 0]
    if len(longest) >= _FITTED:
        longest[0] = min(longest[0], _WORST_EPISODE * longest[1])
    return _Tail(longest, work.finished) if len(longest) else None


def _is_late(
    mean_age: float, work: Counted, tail: _Tail, now: float, chance: float
) -> tuple[bool, bool]:
    """Return whether open work of a mean age is unusually old, and whether it is overdue."""
    pause = now - work.last_start
    if mean_age < pause + work.interval * work.open:  # it may all wait for its oldest piece
        ages = np.array([2 * mean_age - pause])
    else:
        ages = np.full(min(work.open, _MOST_ESTIMATED), mean_age)
    unexcused = _unexcused(ages, tail)
    if not len(unexcused):
        return False, False
    every_age = np.linspace(now - work.first_start, pause, _MOST_ESTIMATED)
    of_earlier = tail.share_beyond(every_age[every_age > ages[0]]).sum() / _MOST_ESTIMATED
    expected = of_earlier * work.started + tail.share_beyond(ages).cumsum()
    return True, tail.rules_out(ages[0]) or _is_unlikely(unexcused, expected, chance)
