"""Decides whether work is worse in one run than in another, by the rule of `is_marked`.

Suppose that a client sends 1,000 requests in 100 s, and every tenth one fails. In a second run, a
fault raises the error rate from 10 % to 30 % between 40 s and 60 s. It also shifts the random
draws, so the later background errors hit different requests.

A metric has degraded if the difference is both *large* and *clear*, meaning beyond the noise
between the runs. This rise of 20 points is large, since `TOLERANCE` allows only 2. For the 200
requests of the whole fault it is also clear, at 10 standard deviations. For the 10 of its first
second, it reaches only 2.3. Neither test is enough alone: a long run makes a trivial change clear,
and a short period makes a chance one large.

- A *piece* is one work item, such as a request or a message.
- A *pair* holds the items of one stream, or of several *pooled* ones, in both runs. `before` is
  the first run and `after` the second.
- Two items are *partners* if they start at the same time, one in each run.
- A *period* selects items by start time. `starts` and `ends` describe many periods at once, and
  each mask has one entry per period.

Each function tests whether the second run of a pair is the worse one. To test for an improvement,
swap the pair.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import numpy as np

from foundation_lab.analytics.fault_effects.comparison import (
    DELAYS,
    MUCH_SLOWER,
    TAIL,
    WHOLE_RUN,
    Measure,
    Pair,
)
from foundation_lab.analytics.fault_effects.mix import change_from_mix, is_mostly_mix
from foundation_lab.analytics.fault_effects.reactions import is_clearly_more
from foundation_lab.analytics.streams.marking import USUAL, is_marked
from foundation_lab.stream_metrics.backlog import SMALLEST_BACKLOG
from foundation_lab.stream_metrics.items import Items, State

DEVIATIONS: Final = 5.0
"""The standard deviations from which a difference is clear. Many periods are tried, and waits are
skewed, so the usual 3 are not enough: 2.5 doubled the false alarms in very busy queues, and 10
changed the verdict on 7 of 90 replays."""

TOLERANCE: Final = USUAL.harm
"""Work that is worse by less than this share is served alike, unless `min_change` is given."""

FEW: Final = 16
"""The mean wait of fewer items says little: even without a queue, it varies by a quarter."""

NO_BAD_LUCK: Final = 0.05
"""If work never fails in the other run, a larger share of failures counts however few they are.
Sparse work would otherwise never have enough of them. The value is a convention."""

_BY_CHANCE: Final = 0.001
"""Late failures count if ordinary failures would explain them in fewer runs than this."""


def is_worse(
    pair: Pair,
    measure: Measure,
    starts: np.ndarray,
    ends: np.ndarray,
    deviations: float | np.ndarray = DEVIATIONS,
) -> np.ndarray:
    """Return for each period whether a measure is worse, beyond both noise and tolerance."""
    if measure == "rate" and pair.has_same_arrivals:
        return np.zeros(ends.shape, dtype=bool)
    if measure == "errors" and not pair.after.failures:
        return np.zeros(ends.shape, dtype=bool)
    if measure == "errors" and not pair.whole.before.failures:
        _, after = pair.levels(measure, starts, ends)
        fails: np.ndarray = after > NO_BAD_LUCK
        if (after > 0).any():
            found = pair.within(measure, starts, ends)
            fails |= found._replace(before=np.zeros(1)).is_clear(deviations)
        return fails
    if measure == "errors" and pair.after.is_cut_off.sum() >= SMALLEST_BACKLOG:
        is_found = _fails_more_despite_backlog(pair, starts, ends, deviations)
    else:
        is_found = _is_large_and_clear(pair, measure, starts, ends, deviations)
    if measure == "errors" and pair.before.is_in(State.LATE_OK).sum() >= SMALLEST_BACKLOG:
        is_found |= _fails_more_than_drained_run(pair, starts, ends, deviations)
    return is_found


def _fails_more_despite_backlog(
    pair: Pair, starts: np.ndarray, ends: np.ndarray, deviations: float | np.ndarray
) -> np.ndarray:
    """Allow for failures that finish sooner than successes."""
    # Let every tenth of the 1,000 requests fail at once, and all others from 50 s on still be
    # queued at the end. Only 550 have an outcome, so the error rate reads 100 / 550 = 18 %,
    # although no more requests failed. A real rise must survive one of two corrections.
    found = _is_large_and_clear(pair, "errors", starts, ends, deviations)
    if not found.any():
        return found
    # First, stop each period at the oldest queued request. Up to there, the rate is 10 %.
    oldest = pair.after.start[pair.after.is_cut_off].min()
    settled_ends = ends.clip(starts, np.maximum(starts, oldest))
    # Second, count the queued requests as successes: 100 / 1,000, again 10 %. Unlike the first
    # view, this lower bound sees failures that begin during the backlog.
    before, after = (run.with_state(run.is_cut_off, State.OK) for run in pair.runs)
    at_best = replace(pair, before=before, after=after, part_of=pair.whole)
    shows_early = _is_large_and_clear(pair, "errors", starts, settled_ends, deviations)
    shows_anyway = _is_large_and_clear(at_best, "errors", starts, ends, deviations)
    return np.asarray(found & (shows_early | shows_anyway))


def _fails_more_than_drained_run(
    pair: Pair, starts: np.ndarray, ends: np.ndarray, deviations: float | np.ndarray
) -> np.ndarray:
    """Allow for the successes that the first run has only after its end."""
    # Let half of the first run's requests fail at once, and the others succeed in its drain. Then
    # all that ended within the run failed, and not even a total outage would look worse.
    before = pair.before.with_state(pair.before.is_in(State.LATE_OK), State.OK)
    before = before.with_state(before.is_lost, State.FAILED)
    after = pair.after.with_state(pair.after.is_cut_off, State.OK)  # at best
    drained = replace(pair, before=before, after=after, part_of=pair.whole)
    return _is_large_and_clear(drained, "errors", starts, ends, deviations)


def _is_large_and_clear(
    pair: Pair,
    measure: Measure,
    starts: np.ndarray,
    ends: np.ndarray,
    deviations: float | np.ndarray,
) -> np.ndarray:
    before, after = pair.levels(measure, starts, ends)
    if len(pair.whole.before) >= FEW and (has_no_work := np.isnan(before)).any():
        usual, _ = pair.whole.levels(measure, *WHOLE_RUN)  # it stands in for such periods
        before = np.where(has_no_work, usual, before)
    is_both = _is_large(pair, measure, before, after)
    if is_both.any():  # most differences are small, and the noise is costly to estimate
        is_both &= pair.within(measure, starts, ends)._replace(before=before).is_clear(deviations)
    return is_both


def _is_large(pair: Pair, measure: Measure, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    if measure == "tail":  # fewer outliers do not reach the p99
        return np.asarray(after - before > TAIL)
    if measure == "errors" and pair.thresholds.harm > TOLERANCE:
        # A rise from 15 % to 40 % must not look eightfold where 1 of 20 happened to fail before.
        before = np.maximum(before, pair.whole.before.failures / max(pair.whole.before.judged, 1))
    if measure == "latency":  # its levels are logarithms
        before, after = np.exp(before), np.exp(after)
    # No `min_change` excuses work that hangs or stops.
    least = TOLERANCE if measure in {"rate", "unfinished"} else pair.thresholds.harm
    is_worse = after < before if measure == "rate" else after > before
    return np.asarray(is_worse & is_marked(measure, before, after, least))


def is_harmed(
    pair: Pair,
    measure: Measure,
    starts: np.ndarray,
    ends: np.ndarray,
    deviations: float | np.ndarray = DEVIATIONS,
) -> np.ndarray:
    """Return `is_worse`, but ignore delays that come from the mix or from which work failed."""
    found = is_worse(pair, measure, starts, ends, deviations)
    if measure not in DELAYS or not found.any():
        return found
    # While a client is paused, only its work in flight remains, which is slower than average.
    # So the period must contain a piece that has no partner, or that fared differently from it.
    found &= pair.changed_starts.searchsorted(ends) > pair.changed_starts.searchsorted(starts)
    found &= ~is_due_to_mix(pair, measure, starts, ends)
    # Suppose that 900 requests take about 100 ms, and 100 time out in the first run but succeed
    # after 3 s in the second. Failures have no wait, so the mean rises from 100 ms to 390 ms,
    # although no request is worse off. Dropping the partners of the failures brings it back to
    # 100 ms.
    found &= is_worse(pair.survivors, measure, starts, ends, deviations=0)
    if not pair.whole.moves_one_way:  # with other draws, a partner says nothing of the duration
        # If the 3 s fall on 100 other requests, we have just dropped fast ones, and the mean is
        # 422 ms. So where the first run fails clearly more often, drop by rank instead.
        needed = min(float(np.min(deviations)), DEVIATIONS)
        for place in np.flatnonzero(found & is_worse(pair.swapped, "errors", starts, ends)):
            found[place] = _is_slower_anyway(pair, measure, starts[place], ends[place], needed)
    return found


def is_due_to_mix(pair: Pair, measure: Measure, starts: np.ndarray, ends: np.ndarray) -> np.ndarray:
    """Return for each period whether pooled work only looks slower because its mix changed."""
    if not pair.is_pooled:
        return np.zeros(len(starts), dtype=bool)
    if not (may_be := is_mostly_mix(pair, measure, starts, ends)).any():
        return may_be
    found = pair.within(measure, starts, ends)
    found = found._replace(before=found.before + change_from_mix(pair, measure, starts, ends))
    is_slower_anyway = _is_large(pair, measure, found.before, found.after) & found.is_clear(
        DEVIATIONS
    )
    return np.asarray(may_be & ~is_slower_anyway)


def looks_worse(pair: Pair, measure: Measure, period: tuple[float, float] | None) -> bool:
    """Return whether a harm in a period, or else in the whole run, is large; it may be chance."""
    starts, ends = WHOLE_RUN if period is None else np.reshape(period, (2, 1))
    return bool(is_harmed(pair, measure, starts, ends, deviations=0).item())


def fails_more_by_then(pair: Pair, start: float, end: float) -> bool:
    """Return whether failures in a period are clear if the runs are cut off at its end.

    An overload that fails a third of the work from 30 s on makes the error rate noisy, in both
    runs. That says nothing about an outage at 10 s, which a shorter run would show clearly.
    """
    usual = pair.whole.before
    if not (usual.is_failed & (usual.start >= end)).any():
        return False
    early = replace(pair.whole.begun_in(-np.inf, end), part_of=None)
    if not all(map(len, early.runs)):
        return False
    edges = np.array([start]), np.array([end])
    return bool(_is_large_and_clear(early, "errors", *edges, DEVIATIONS).item())


def leaves_overdue_work(pair: Pair) -> bool:
    """Return whether work hangs that does not hang in the other run."""
    # Work that was only just under way at the end of a period is a victim of the next one.
    ordinary = pair.whole.before.longest_success
    overdue = [run[run.is_lost & (run.elapsed > ordinary)] for run in pair.runs]
    usual, left = map(len, overdue)
    if left and (drained := int(pair.after.is_in(State.LATE_OK, State.DRAINING).sum())):
        from scipy import special  # noqa: PLC0415  (heavy)

        # A drained backlog has its share of ordinary failures, which `is_lost` includes.
        # At an error rate of 10 %, we expect 20 in a backlog of 200, and only 35 or more count.
        error_rate = pair.whole.before.failures / max(pair.whole.before.judged, 1)
        if special.bdtrc(left - 1, left + drained, error_rate) > _BY_CHANCE:
            # That excuses no work that never ended.
            usual, left = (int(run.is_in(State.STUCK).sum()) for run in overdue)
    return is_clearly_more(left, usual) if usual else left > 0


def is_much_slower(items: Items, usual: Items) -> bool:
    """Return whether work that did not fail waited so much longer that this counts as trouble."""
    waits, others = (run.elapsed[~run.is_failed] for run in (items, usual))
    return bool(len(waits) and len(others) and waits.mean() > MUCH_SLOWER * others.mean())


def _is_slower_anyway(
    pair: Pair, measure: Measure, start: float, end: float, deviations: float
) -> bool:
    """Return whether work is still slower if the slowest of it had failed, as in the other run.

    A timeout removes the slowest work from the figures, and makes none of it faster. This is the
    trimming bound of Lee (2009), "Training, wages, and sample selection".
    """
    part = pair.begun_in(start, end)
    failing, slow = part.runs
    if not len(failing):
        return True
    # The first run lost 10 %, so keep the fastest 900 of 1,000, whose mean is 100 ms. No other 900
    # could be faster, so a delay that remains is not explained by which requests failed.
    kept = round(len(slow) * (1 - failing.is_failed.mean()))
    fastest_first = np.lexsort((slow.elapsed, slow.is_failed))
    trimmed = replace(part, after=slow[np.sort(fastest_first[:kept])])
    return bool(is_worse(trimmed, measure, *WHOLE_RUN, deviations).item())
