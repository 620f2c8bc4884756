"""Whether work was worse than in the run without faults, and from when it no longer was.

In each pair, `before` is the run without the faults.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.fault_effects.chance_failures import without_chance_failures
from foundation_lab.analytics.fault_effects.comparison import DELAYS, Measure, Pair
from foundation_lab.analytics.fault_effects.degradation import (
    DEVIATIONS,
    FEW,
    fails_more_by_then,
    is_harmed,
    is_worse,
    leaves_overdue_work,
)
from foundation_lab.stream_metrics.backlog import is_backlog
from foundation_lab.stream_metrics.items import ROUNDING

MEASURES: Final[tuple[Measure, ...]] = ("errors", "wait", "rate")
"""Work is harmed if it fails, waits or does not begin."""

_IN_ORDER: Final[tuple[Measure, ...]] = (*MEASURES, "unfinished")

_STILL_WORSE: Final = 2.0
"""The standard deviations from which harm that is already known counts as going on. This is one
test of the rest of the run, so it needs no allowance for many periods."""

_OUTLASTS: Final = 3.0
"""The standard deviations from which a delay of the work after a fault counts as known harm."""

_ARRIVALS: Final = 4 * FEW, 8 * FEW
"""Among so many random arrivals of both runs, a halved rate differs by about 3 and 4 deviations."""

_LEAST_EVIDENCE: Final = 3
"""The pieces of work that must follow a recovery. One or two may get through a broken system."""

_LEAST_CALM: Final = 1 / 3
"""A slow recovery must hold for this share of the trouble's length; less may be a lull."""

_MOST_TIMES: Final = 5_000
"""The times that are tried for a recovery. More would add no digit to the stated one."""


class FaultPeriod(NamedTuple):
    """The times of some faults, and of what follows them.

    Attributes:
        start: When the first fault began.
        last_start: When the last one began.
        last_change: When a fault last began or ended. No recovery is earlier.
        until: The start of the next episode, or the end of the run.
        is_open: Whether a fault was still on then.
        is_recurring: Whether the faults kept coming back until the run ended.
    """

    start: float
    last_start: float
    last_change: float
    until: float
    is_open: bool
    is_recurring: bool = False


class Recovery(NamedTuple):
    """The `time` of a recovery, if it is shown; else, whether the harm is shown to be lasting."""

    time: float | None
    is_lasting: bool = False


def harmed_measures(pair: Pair, period: FaultPeriod) -> tuple[Measure, ...]:
    """Return the measures that are clearly worse from the start of a period to some later time."""
    if not pair.differs:
        return ()
    times = _times(pair, period.start, period.until)
    # The first few items are not tested alone, unless the faults lasted no longer.
    doubling = FEW * 2 ** np.arange((len(times) // FEW).bit_length())
    ends = np.array([*times[doubling - 1], period.last_change, period.until])
    first = min([period.start, *pair.before.start[:1], *pair.after.start[:1]])
    starts = np.full(len(ends), first)
    found = {measure for measure in MEASURES if is_harmed(pair, measure, starts, ends).any()}
    if "errors" not in found and fails_more_by_then(pair, period.start, period.last_change):
        found.add("errors")
    # The mean can miss a delay of the typical work, or of the slowest, which show only late.
    further = [(delay, starts[-1:], ends[-1:]) for delay in DELAYS]
    if period.start < period.last_change:  # the rest of a long run would dilute these outliers
        further.append(("tail", starts[:1], ends[-2:-1]))
    if "wait" not in found and any(is_harmed(pair, *each) for each in further):
        found.add("wait")
    if leaves_overdue_work(pair):
        found.add("unfinished")
    return tuple(measure for measure in _IN_ORDER if measure in found)


def recovery_of(pair: Pair, period: FaultPeriod, harmed: tuple[Measure, ...]) -> Recovery:
    """Return from when harmed work was served as without the faults, and stayed so."""
    time = _end_of_harm(pair, period, harmed)
    if time > period.last_change and not (period.is_open or period.is_recurring):
        kept = without_chance_failures(pair, period.last_change)
        time = time if kept is pair else min(time, _end_of_harm(kept, period, harmed))
    if "unfinished" in harmed or _leaves_backlog(pair, period, time):
        return Recovery(None, is_lasting=True)
    if period.is_recurring and time < period.until:
        return Recovery(None)
    # Finished work cannot show a recovery. Other clients can, and a mere delay is over anyway.
    needs_no_evidence = not period.is_open and (pair.group is not None or harmed == ("wait",))
    if needs_no_evidence and _has_finished(pair, period.until):
        return Recovery(min(time, pair.after.end.max(initial=period.last_change)))

    later = pair.after[pair.after.start >= time]
    rest = np.array([time]), np.array([period.until])
    looks_worse = any(is_worse(pair, each, *rest, deviations=0).item() for each in harmed)
    last_work = max(each.start.max(initial=0) for each in (pair.before, pair.after))
    needed = min(time, last_work) - period.last_change
    if not period.is_open:
        needed = min(needed, _LEAST_CALM * (time - period.last_start))
    can_succeed = pair.whole.before.successes > 0  # nobody may read a queue even without faults
    has_evidence = (later.is_ok.sum() if can_succeed else len(later)) >= _LEAST_EVIDENCE
    has_held = period.until - time >= needed
    # A fault that is still on gets no benefit of the doubt.
    if has_evidence and has_held and not (period.is_open and looks_worse):
        return Recovery(time)
    enough = FEW if "wait" in harmed else _LEAST_EVIDENCE
    # Work that is still in flight may yet time out, so some of it must have succeeded.
    is_served = len(later) >= enough and (later.is_ok.any() or not can_succeed)
    ends_calmly = is_served and not (looks_worse or period.is_open)
    return Recovery(None, is_lasting=not (has_held or ends_calmly))


def _has_finished(pair: Pair, until: float) -> bool:
    """Return whether all of some work is done in both runs, and no more is to be expected."""
    usual = pair.whole.before
    is_done = len(pair.after) >= len(pair.before) and not pair.after.is_open.any()
    return is_done and bool(
        until - usual.start[-1:].max(initial=0) > _LEAST_EVIDENCE * usual.longest_pause
    )


def _leaves_backlog(pair: Pair, period: FaultPeriod, time: float) -> bool:
    """Return whether older work still waits, although new work is served from some time on."""
    usual, ages = (run.elapsed[run.is_open & (run.start < time)] for run in pair.runs)
    seconds = max(period.until - period.start, ROUNDING)
    is_old = ages > pair.whole.before.longest_wait  # younger work may just be in service
    return is_backlog(int(is_old.sum()), float(ages.max(initial=0)) / seconds, len(usual))


def _end_of_harm(pair: Pair, period: FaultPeriod, harmed: tuple[Measure, ...]) -> float:
    """Return the first time at which no period begins that is clearly worse, short or long."""
    times = _times(pair, period.last_change, period.until)
    places = np.arange(len(times))
    lengths = 2 ** np.arange(len(times).bit_length() + 1)
    ends = times[np.minimum(places + lengths[:, None], len(times) - 1)]
    goes_on = np.any(  # `ends` has a row for each length, and all rows share their starts
        [_is_still_worse(pair, period, each, (times, ends)) for each in MEASURES], axis=(0, 1)
    )
    # Any lasting harm is no longer clear once little enough of the run remains.
    last = np.full(len(times), period.until)
    for measure in set(MEASURES).intersection(harmed):
        goes_on |= _is_still_worse(pair, period, measure, (times, last), _STILL_WORSE)
    if "wait" in harmed:
        for delay in DELAYS:
            goes_on |= _delay_persists(pair, delay, times, last)
    # A backlog, or a pause in which no work begins, sinks into the noise long before it has gone.
    soon = times[np.minimum(places + FEW, len(times) - 1)]
    if "wait" in harmed:
        # A backlog delays the very next work. If only later work looks slower, that is chance.
        sooner = times[np.minimum(places + FEW // 2, len(times) - 1)]
        is_felt = np.any([is_worse(pair, delay, times, sooner, 0) for delay in DELAYS], axis=0)
        goes_on |= is_felt & is_worse(pair, "wait", times, soon, deviations=0)
    elif "rate" in harmed:
        goes_on |= is_worse(pair, "rate", times, soon, deviations=0)
    if "rate" in harmed:  # while users come back one by one, a few arrivals look usual by chance
        for count in _ARRIVALS:
            later = times[np.minimum(places + count, len(times) - 1)]
            goes_on |= is_worse(pair, "rate", times, later, deviations=_STILL_WORSE)
    first = int(np.argmin(goes_on))
    # Only a lower rate can be shown by a time in which no work began.
    if first == 1 and len(times) > first + 1 and "rate" not in harmed:
        first = int(any(map(len, pair.begun_in(times[0] - ROUNDING, times[1]).runs)))
    return float(times[first])


def _is_still_worse(
    pair: Pair,
    period: FaultPeriod,
    measure: Measure,
    edges: tuple[np.ndarray, np.ndarray],
    deviations: float = DEVIATIONS,
) -> np.ndarray:
    found = is_worse(pair, measure, *edges, deviations)
    if measure == "errors" and not period.is_open and found.any():
        found &= _exceeds_background(pair, *edges)
    return found


def _exceeds_background(pair: Pair, starts: np.ndarray, ends: np.ndarray) -> np.ndarray:
    """Return for each period whether its extra failures are too many to be background errors.

    A fault shifts later random draws, so some background errors hit other requests. If the runs
    happen to share the rest, their difference seems to have no noise, and one stray error among
    60 requests would look like lasting harm. Independent failures give the noise a floor.
    """
    reference, found = pair.whole.before, pair.within("errors", starts, ends)
    rate = reference.failures / max(len(reference), 1)
    counts = pair.after.start.searchsorted(ends) - pair.after.start.searchsorted(starts)
    noise = np.sqrt(rate * (1 - rate) / counts.clip(1))
    return np.asarray(found.after - np.nan_to_num(found.before) > _STILL_WORSE * noise)


def _delay_persists(pair: Pair, delay: Measure, times: np.ndarray, ends: np.ndarray) -> np.ndarray:
    """Return for each time whether the remaining work is still delayed."""
    if not is_worse(pair, delay, times[:1], ends[:1], _OUTLASTS):
        return is_worse(pair, delay, times, ends)
    # A lasting delay loses its significance as the remaining work dwindles, but not its size.
    found = pair.within(delay, times, ends)
    rise = found.after - found.before
    return is_worse(pair, delay, times, ends, np.where(rise > rise[0] / 2, 0, _STILL_WORSE))


def _times(pair: Pair, start: float, end: float) -> np.ndarray:
    """Return the ends of a period, and between them the times at which work began in either run."""
    starts = np.union1d(pair.before.start, pair.after.start)
    starts = starts[(starts > start) & (starts < end)]
    starts = starts[np.diff(starts, prepend=start) > ROUNDING]
    return np.concatenate([[start], starts[:: len(starts) // _MOST_TIMES + 1], [end]])
