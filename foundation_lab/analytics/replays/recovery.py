"""Whether work was worse than in the run without faults, and from when it no longer was.

In each pair, `before` is the run without the faults.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.replays.comparison import Measure, Pair
from foundation_lab.analytics.replays.ledger import ROUNDING
from foundation_lab.analytics.replays.reactions import is_clearly_more

MEASURES: Final[tuple[Measure, ...]] = ("errors", "wait", "rate")
"""Work is harmed if it fails, waits or does not begin."""

DEVIATIONS: Final = 5.0
"""The standard deviations from which a difference is clear. Many periods are tried, and waits are
skewed, so the usual 3 are not enough."""

_STILL_WORSE: Final = 2.0
"""The standard deviations from which harm that is already known counts as going on. This is one
test of the rest of the run, so it needs no allowance for many periods."""

_TOLERANCE: Final = 0.2
"""Work that is worse by less than this share is served alike, as it is for `what_changed`."""

_LEAST_EVIDENCE: Final = 3
"""The pieces of work that must follow a recovery. One or two may get through a broken system."""

_FEW: Final = 16
"""The mean wait of fewer pieces says little: even without a queue, it varies by a quarter."""

_NO_BAD_LUCK: Final = 0.05
"""If work never fails without faults, a larger share of failures counts however few they are.
Sparse work would otherwise never have enough of them. The value is a convention."""

_LEAST_CALM: Final = 1 / 3
"""A slow recovery must hold for this share of the trouble's length; less may be a lull."""

_MOST_TIMES: Final = 5_000
"""The times that are tried for a recovery. More would add no digit to the stated one."""


class Period(NamedTuple):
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


def harmed_measures(pair: Pair, period: Period) -> tuple[Measure, ...]:
    """Return the measures that are clearly worse from the start of a period to some later time."""
    if not pair.differs:
        return ()
    times = _times(pair, period.start, period.until)
    # The first few pieces are not tested alone, unless the faults lasted no longer.
    doubling = _FEW * 2 ** np.arange((len(times) // _FEW).bit_length())
    ends = np.array([*times[doubling - 1], period.last_change, period.until])
    first = min([period.start, *pair.before.start[:1], *pair.after.start[:1]])
    starts = np.full(len(ends), first)
    found = [each for each in MEASURES if _is_worse(pair, each, starts, ends).any()]
    if _leaves_overdue_work(pair):
        found.append("unfinished")
    return tuple(found)


def recovery_of(pair: Pair, period: Period, harmed: tuple[Measure, ...]) -> Recovery:
    """Return from when harmed work was served as without the faults, and stayed so."""
    time = _end_of_harm(pair, period, harmed)
    if "unfinished" in harmed or _leaves_backlog(pair, time):
        return Recovery(None, is_lasting=True)
    if period.is_recurring and time < period.until:
        return Recovery(None)
    # Finished work cannot show a recovery. Other clients can, and a mere delay is over anyway.
    needs_no_evidence = not period.is_open and (pair.group is not None or harmed == ("wait",))
    if needs_no_evidence and _has_finished(pair, period.until):
        return Recovery(min(time, pair.after.end.max(initial=period.last_change)))

    later = pair.after[pair.after.start >= time]
    rest = np.array([time]), np.array([period.until])
    looks_worse = any(_is_worse(pair, each, *rest, deviations=0).item() for each in harmed)
    last_work = max(each.start.max(initial=0) for each in (pair.before, pair.after))
    needed = min(time, last_work) - period.last_change
    if not period.is_open:
        needed = min(needed, _LEAST_CALM * (time - period.last_start))
    can_succeed = pair.whole.before.is_ok.any()  # nobody may read a queue even without faults
    has_evidence = (later.is_ok.sum() if can_succeed else len(later)) >= _LEAST_EVIDENCE
    has_held = period.until - time >= needed
    # A fault that is still on gets no benefit of the doubt.
    if has_evidence and has_held and not (period.is_open and looks_worse):
        return Recovery(time)
    enough = _FEW if "wait" in harmed else _LEAST_EVIDENCE
    ends_calmly = len(later) >= enough and not (looks_worse or period.is_open)
    return Recovery(None, is_lasting=not (has_held or ends_calmly))


def _has_finished(pair: Pair, until: float) -> bool:
    """Return whether all of some work is done in both runs, and no more is to be expected."""
    starts = pair.whole.before.start
    longest_pause = np.diff(starts).max(initial=0)
    is_done = len(pair.after) >= len(pair.before) and not pair.after.is_open.any()
    return is_done and bool(until - starts.max(initial=0) > _LEAST_EVIDENCE * longest_pause)


def _leaves_overdue_work(pair: Pair) -> bool:
    """Return whether work hangs that does not hang without the faults."""
    # Work that was only just under way at the end of the period is a victim of the next one.
    ordinary = np.max(pair.whole.before.wait[pair.whole.before.is_ok], initial=0)
    usual, left = (
        int(np.sum(each.is_overdue & (each.wait > ordinary))) for each in (pair.before, pair.after)
    )
    return is_clearly_more(left, usual) if usual else left > 0


def _leaves_backlog(pair: Pair, time: float) -> bool:
    """Return whether older work still waits, although new work is served from some time on."""
    longest = pair.whole.before.wait.max(initial=0)
    after = pair.after
    return bool(
        np.any(after.is_open & (after.start < time) & (after.wait > (1 + _TOLERANCE) * longest))
    )


def _end_of_harm(pair: Pair, period: Period, harmed: tuple[Measure, ...]) -> float:
    """Return the first time at which no period begins that is clearly worse, short or long."""
    times = _times(pair, period.last_change, period.until)
    places = np.arange(len(times))
    lengths = 2 ** np.arange(len(times).bit_length() + 1)
    ends = times[np.minimum(places + lengths[:, None], len(times) - 1)]
    starts = np.broadcast_to(times, ends.shape)
    is_harmed = np.any([_is_worse(pair, each, starts, ends) for each in MEASURES], axis=(0, 1))
    # Any lasting harm is no longer clear once little enough of the run remains.
    last = np.full(len(times), period.until)
    for measure in set(MEASURES).intersection(harmed):
        is_harmed |= _is_worse(pair, measure, times, last, deviations=_STILL_WORSE)
    if "wait" in harmed:  # a backlog sinks into the noise of a busy queue long before it has gone
        soon = times[np.minimum(places + _FEW, len(times) - 1)]
        is_harmed |= _is_worse(pair, "wait", times, soon, deviations=0)
    return float(times[np.argmin(is_harmed)])


def _times(pair: Pair, start: float, end: float) -> np.ndarray:
    """Return the ends of a period, and between them the times at which work began in either run."""
    starts = np.union1d(pair.before.start, pair.after.start)
    starts = starts[(starts > start) & (starts < end)]
    starts = starts[np.diff(starts, prepend=start) > ROUNDING]
    return np.concatenate([[start], starts[:: len(starts) // _MOST_TIMES + 1], [end]])


def _is_worse(
    pair: Pair,
    measure: Measure,
    starts: np.ndarray,
    ends: np.ndarray,
    deviations: float = DEVIATIONS,
) -> np.ndarray:
    """Return for each period whether a measure is worse, beyond both noise and tolerance."""
    found = pair.within(measure, starts, ends)
    reference = pair.whole.before
    if measure == "errors" and not reference.is_failed.any():
        is_clear = found._replace(before=np.zeros(1)).is_clear(deviations)
        fails: np.ndarray = is_clear | (found.after > _NO_BAD_LUCK)
        return fails
    if len(reference) >= _FEW:  # its usual value stands in where it happens to have no work
        usual = pair.whole.overall(measure).before
        found = found._replace(before=np.where(np.isnan(found.before), usual, found.before))
    harm = found.before - found.after if measure == "rate" else found.after - found.before
    scale = np.minimum(found.before, 1 - found.before) if measure == "errors" else found.before
    is_worse: np.ndarray = found.is_clear(deviations) & (harm > _TOLERANCE * scale)
    return is_worse
