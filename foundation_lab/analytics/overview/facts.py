"""What an overview counts for its verdict and its key figures. `wording` has the words."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple, TypeVar

import numpy as np

from foundation_lab.analytics.overview.kinds import RESOURCE, STREAM
from foundation_lab.analytics.streams.marking import USUAL
from foundation_lab.recording.work.kinds import JOURNEYS, OPERATIONS, REQUESTS
from foundation_lab.stream_metrics.open_figures import bounds_of, has_open, nearest
from foundation_lab.units.values import OpenFigure, is_number

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from foundation_lab.analytics.overview.runs import FaultSpan, ShownRun, ShownRuns
    from foundation_lab.analytics.overview.tracks import Track

_Fact = TypeVar("_Fact")


class Peak(NamedTuple):
    """The highest p99 of a stream, which may be only a bound, and its window."""

    stream: Track
    value: float
    start: float
    end: float


class BadWork(NamedTuple):
    """The work of one kind that failed or is stuck.

    Attributes:
        noun: The word for one item.
        affected: The number of such items, which may have only bounds.
        total: The number of all items.
        streams: The names of the streams that may have any.
    """

    noun: str
    affected: float
    total: int
    streams: Sequence[str]

    @property
    def share(self) -> float:
        """The share of all items."""
        low, high = bounds_of(self.affected)
        return _figure(low / self.total, high / self.total)


def streams_in(run: ShownRun) -> list[Track]:
    """Return the streams of a run."""
    return [track for track in run.tracks if track.kind == STREAM]


def peak_of(run: ShownRun, stream: Track) -> Peak | None:
    """Return the window with the highest p99, unless no work succeeded."""
    windows = stream.windows["p99"]
    places: Iterable[int] = range(len(windows))
    if windows and not has_open(windows):  # then only the highest matters
        places = [int(np.fmax(np.array(windows, float), -np.inf).argmax())]
    bounds = {at: bounds_of(windows[at]) for at in places if is_number(windows[at])}
    if not bounds:
        return None
    # Work of unknown outcome may raise any window in which it started above the highest one so far.
    at = max(bounds, key=lambda at: bounds[at].low)
    low, high = bounds[at].low, max(each.high for each in bounds.values())
    return Peak(stream, _figure(low, high), run.edges[at], run.edges[at + 1])


def highest_peak(run: ShownRun) -> Peak | None:
    """Return the highest p99 of any stream. The declared entities of a SimPy model come first."""
    peaks = filter(None, (peak_of(run, stream) for stream in streams_in(run)))
    return max(peaks, key=lambda one: (run.scope.leads(one.stream.label), one.value), default=None)


def peaks_in(runs: ShownRuns) -> list[tuple[ShownRun, Peak]]:
    """Return the highest p99 of all runs, and the lowest peak of the same stream in another."""
    highest = filter(None, map(highest_peak, runs.every))
    if (top := max(highest, key=lambda peak: peak.value, default=None)) is None:
        return []
    peaks = [
        (run, peak)
        for run in runs.every
        for stream in streams_in(run)
        if stream.label == top.stream.label and (peak := peak_of(run, stream))
    ]
    return _extremes(peaks, lambda peak: (peak.value,))


def failures_in(runs: ShownRuns) -> list[tuple[ShownRun, BadWork]]:
    """Return the failures of one kind of work in the runs that have the most and the fewest."""
    tallies = [(run, each) for run in runs.every for each in tallies_of(run, "failed")]
    if not tallies:
        return []
    noun = min((each for _, each in tallies), key=_priority).noun
    alike = [(run, each) for run, each in tallies if each.noun == noun]
    return _extremes(alike, lambda tally: bounds_of(tally.affected))


def faults_during(run: ShownRun, peak: Peak) -> list[FaultSpan]:
    """Return the faults in the window of a peak, or else those that its slowest work ran into.

    There are none if the peak is hardly above the p99 before the first fault.
    """
    if is_number(usual := peak.stream.totals["p99_before_faults"]):
        before, after = nearest(usual, peak.value)
        if after <= before * (1 + USUAL.harm):
            return []
    later = [each for each in run.faults if each.end > peak.start or each.start >= peak.start]
    active = [each for each in later if each.start < peak.end]
    return active or [each for each in later if each.start < peak.start + bounds_of(peak.value).low]


def tallies_of(run: ShownRun, metric: str) -> list[BadWork]:
    """Return the `failed` or the `stuck` work of each kind that has outcomes.

    Kinds that have any come first, and then requests. A journey fails with one of its requests or
    messages, so journeys count only if no other stream shows that. The same goes for the operations
    of a history, which mostly are that other work again.
    """
    kinds: dict[str, list[Track]] = {}
    for stream in streams_in(run):
        if stream.label.has_outcomes and is_number(stream.totals[metric]):
            kinds.setdefault(stream.label.noun, []).append(stream)
    tallies = [_tally(noun, streams, metric) for noun, streams in kinds.items()]
    for noun in (JOURNEYS.noun, OPERATIONS.noun):
        others = [each for each in tallies if each.noun != noun]
        if any(each.affected for each in others):
            tallies = others
    return sorted(tallies, key=_priority)


def longest_wait(run: ShownRun) -> Track | None:
    """Return the resource with the longest mean wait, or else the busiest."""

    def rank(track: Track) -> tuple[float, float]:
        busy = track.totals["utilisation"]
        return track.totals["mean_wait"], busy if is_number(busy) else 0

    resources = (track for track in run.tracks if track.kind == RESOURCE)
    timed = [track for track in resources if is_number(track.totals["mean_wait"])]
    return max(timed, key=rank, default=None)


def _extremes(
    pairs: Sequence[tuple[ShownRun, _Fact]], size: Callable[[_Fact], tuple[float, ...]]
) -> list[tuple[ShownRun, _Fact]]:
    """Return the largest and the smallest, in the order of their runs."""
    ranked = sorted(range(len(pairs)), key=lambda at: size(pairs[at][1]), reverse=True)
    return [pairs[at] for at in sorted({ranked[0], ranked[-1]})]


def _priority(tally: BadWork) -> tuple[bool, bool, bool]:
    return not tally.affected, not tally.streams, tally.noun != REQUESTS.noun


def _tally(noun: str, streams: Sequence[Track], metric: str) -> BadWork:
    counts = {each.name: each.totals[metric] for each in streams}
    names = [name for name, count in counts.items() if bounds_of(count).low]
    names = names or [name for name, count in counts.items() if bounds_of(count).high]
    total = sum(each.totals["count"] for each in streams)
    return BadWork(noun, _sum(counts.values()), int(total), names)


def _sum(counts: Iterable[float]) -> float:
    return _figure(*map(math.fsum, zip(*map(bounds_of, counts), strict=True)))


def _figure(low: float, high: float) -> float:
    return low if low == high else OpenFigure.between(low, high)
