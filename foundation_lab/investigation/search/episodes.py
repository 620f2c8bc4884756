"""The episodes of one series: rises above the time just before them.

The windows are joined into blocks of 1, 2, 4, ... of them, so a minute's outage and a day's slight
slowdown are both a few blocks long at some width. At each width, an episode begins where two blocks
in a row lie above the median of the blocks before them, and lasts until half of the rise is gone.
It must stand out from the noise that the series has elsewhere at that width. Of episodes that
overlap, those remain that explain most.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.anomalies.gaps import ArrivalGap
from foundation_lab.analytics.analyses.anomalies.silences import Arrivals
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.search.signals import (
    GAPS,
    LATENCY,
    NEUTRAL,
    Signal,
    SignalSeries,
)
from foundation_lab.investigation.shapes import RARE
from foundation_lab.investigation.z_scores import score_of_shares

LEAST_SCORE: Final = 5.0
"""The standard deviations by which an episode must stand out. A table has about a million blocks,
and a normal distribution exceeds this once in three million."""

_INDEPENDENT: Final = 4
"""At most so many blocks of an episode add to its score, since neighbours are correlated. A longer
episode gets its due at a larger width."""

_HIGH: Final = LEAST_SCORE / math.sqrt(_INDEPENDENT)
"""The standard deviations from which a block can be part of an episode with the least score."""

BASELINE: Final = 20
"""The number of earlier blocks whose median is the usual level."""

_FEWEST_BEFORE: Final = 4
"""The median of fewer blocks is no usual level; an earlier episode is found from its end."""

LASTING: Final = 3_600.0
"""What lasts for more seconds is a state of the system, which can have incidents of its own."""

FAR_LONGER: Final = 5
"""An episode that is so many times as long as another is its background, not the same event."""

FEWEST_BLOCKS: Final = 10
"""A series with fewer blocks does not show its noise."""

_LONGEST_PAUSE: Final = 2.5
"""An episode is over when the series has been as usual for more than two blocks."""

_HIGHEST_EDGE: Final = math.log(5)
"""Above this rise, the edges of an episode are sought as if it were this high, so that they include
the time in which a queue builds up."""

_FEWEST_HITS: Final = 5
"""Fewer failures or errors are single events, however unlikely."""

_EDGE, _SUDDEN = 0.1, 0.75
"""At an edge, the second share of the rise happens within the first share of the episode's length.
A step has all of it and a sine none, but bounds are put where the noise jumps: with a half, 2 of 9
daily rhythms in sparse logs had an edge."""

_HOLD: Final = 3
"""A step must hold for so many times the length of its edge, or else it is a spike."""

_QUARTILE: Final = 1.15
"""Three quarters of a normal distribution lie within so many standard deviations."""

_TINY: Final = 1e-9


class Episode(NamedTuple):
    """A time in which one series was higher than before.

    Attributes:
        signal: See `SignalSeries`.
        service: See `SignalSeries`.
        name: See `SignalSeries`.
        start: When its first observation began, in seconds.
        end: When the last one ended.
        observations: Their number; for a gap, how many are missing.
        level: Their mean.
        usual: The mean before the episode.
        rise: The logarithm of the factor between the two; for shares, between their odds.
        score: The standard deviations by which it stands out.
        has_edge: Whether it began or ended suddenly.
        is_at_start: Whether the series begins with it. `usual` is then the mean after it.
        is_at_end: Whether the series ends with it.
        waiting: For a gap, the number of requests that waited through it.
        longest_wait: The duration of the slowest of these, in seconds.
        burst: For a gap, the number of requests beyond the usual that began right after it.
        is_usual: For a gap, whether the traffic explains it, so that it counts only as a freeze.
    """

    signal: Signal
    service: str | None
    name: str
    start: float
    end: float
    observations: float
    level: float
    usual: float
    rise: float
    score: float
    has_edge: bool = True
    is_at_start: bool = False
    is_at_end: bool = False
    waiting: int = 0
    longest_wait: float = 0.0
    burst: float = 0.0
    is_usual: bool = False

    @property
    def length(self) -> float:
        """Its length in seconds."""
        return self.end - self.start

    @property
    def period(self) -> Period:
        """Its start and end."""
        return Period(self.start, self.end)

    @property
    def is_freeze(self) -> bool:
        """Whether it is a gap that held requests up."""
        return bool(self.waiting or self.burst)

    @property
    def key(self) -> tuple[Signal, str | None, str]:
        """What identifies its series."""
        return self.signal, self.service, self.name


def find_episodes(series: SignalSeries) -> list[Episode]:
    """Return the episodes of a series in the order of time; a long one may contain short ones."""
    if series.signal in GAPS:
        arrivals = Arrivals(series.first, series.last, series.counts)
        return [
            _as_episode(series, each)._replace(is_usual=not arrivals.is_silence(each))
            for each in arrivals.gaps
        ]
    if len(series.counts) < FEWEST_BLOCKS:
        return []
    forwards = _Windows(series, is_forwards=True)
    if np.ptp(forwards.means) <= forwards.least_rise:
        return []
    backwards = _Windows(series, is_forwards=False)
    count = len(series.counts)
    kept: list[_Span] = []
    width = 1
    while count >= width * FEWEST_BLOCKS:
        spans = list(forwards.find_spans(width))
        if series.signal not in NEUTRAL:
            spans += [each.mirror(count) for each in backwards.find_spans(width)]
        for span in spans:
            kept = _keep_better(span, kept)
        width *= 2
    episodes: list[Episode] = []
    for span in sorted(kept):
        episode = _make_episode(series, span)
        is_open = episode.is_at_start != episode.is_at_end and episode.length > LASTING
        if is_open and not (episode.has_edge or forwards.is_share):
            episode = _make_episode(series, forwards.cut_at_step(span, is_rise=episode.is_at_end))
        elif is_open and series.signal is LATENCY:
            episodes += _find_within(series, span, kept)
        episodes.append(episode)
    return sorted(episodes, key=lambda each: each.start)


class _Span(NamedTuple):
    """An episode as a range of windows; `gain` is how much of the series' variance it explains."""

    first: int
    stop: int
    level: float
    usual: float
    rise: float
    score: float
    gain: float
    has_edge: bool

    def is_nested_in(self, other: _Span) -> bool:
        """Return whether this is a further rise from the level of a much longer span."""
        is_short = self.stop - self.first < (other.stop - other.first) / FAR_LONGER
        return is_short and self.usual > (other.level + other.usual) / 2

    def mirror(self, windows: int) -> _Span:
        """Return the span as counted from the other end of so many windows."""
        return self._replace(first=windows - self.stop, stop=windows - self.first)


class _Blocks:
    """The levels of a series at one width.

    Attributes:
        levels: The level of each block.
        usual: The median of the levels before it.
        rises: The difference between the two.
        jitter: The standard deviation by which it differs from its neighbours, at least `sampling`.
    """

    def __init__(self, levels: Numbers, sampling: Numbers) -> None:
        self.levels = levels
        self.usual = np.concatenate([levels[:1], _running_medians(levels[:-1])])
        self.rises = levels - self.usual
        self.jitter = np.maximum(_spread(np.diff(levels)) / math.sqrt(2), sampling)

    def find_end(self, first: int) -> int:
        """Return the block after a rise that begins here, by a cumulative sum (Page, 1954)."""
        half = min(self.rises[first], self.rises[first + 1], 2 * _HIGHEST_EDGE) / 2
        above_half = self.levels[first:] - self.usual[first] - half
        sums = np.cumsum(above_half.clip(-half, half))
        is_over = np.maximum.accumulate(sums) - sums > _LONGEST_PAUSE * half
        over = is_over.argmax() if is_over.any() else len(sums)
        return first + int(sums[:over].argmax()) + 1

    def measure_rise(self, first: int, stop: int) -> tuple[float, float]:
        """Return the rise that some blocks hold, and its score against the noise of the others."""
        rise = float(np.median(self.levels[first:stop]) - self.usual[first])
        # After a long episode, the usual level is that of the episode for a while.
        moves_median = stop - first >= min(first, BASELINE) / 2
        recovered = stop + BASELINE // 2 if moves_median else stop
        elsewhere = np.concatenate([self.rises[1:first], self.rises[recovered:]])
        noise = max(_spread(elsewhere), float(np.median(self.jitter[first:stop])))
        # The noise includes the error of a full baseline, but an early rise has a shorter one.
        of_baseline = max(1 / first - 1 / BASELINE, 0)
        error = noise * math.sqrt(1 / min(stop - first, _INDEPENDENT) + of_baseline)
        return rise, rise / max(error, _TINY)


class _Windows:
    """The windows of a series, in the direction in which they are searched."""

    def __init__(self, series: SignalSeries, *, is_forwards: bool) -> None:
        order = slice(None, None, 1 if is_forwards else -1)
        signal, counts, totals = series.signal, series.counts[order], series.totals[order]
        self.signal, self.counts, self.totals = signal, counts, totals
        self.is_forwards = is_forwards
        self.means = totals / counts
        self.is_share = signal.least_share is not None
        self.least_rise = signal.floor if signal.least_share is None else signal.least_share
        errors = np.sqrt(1 / counts[1:] + 1 / counts[:-1])
        self.deviation = 1.0 if self.is_share else _spread(np.diff(self.means) / errors)

    def find_spans(self, width: int) -> Iterator[_Span]:
        """Yield the episodes that blocks of so many windows show, and backwards only the last."""
        starts = np.arange(0, len(self.counts), width)
        counts = np.add.reduceat(self.counts, starts)
        means = np.add.reduceat(self.totals, starts) / counts
        earliest_stop = 1 if self.is_forwards else len(means) - _FEWEST_BEFORE + 1
        if means[earliest_stop - 1 :].max() - means.min() <= self.least_rise:
            return
        blocks = _Blocks(self._stabilise(means), self.deviation / np.sqrt(counts))
        matters = means - self._restore(blocks.usual) > self.least_rise
        is_high = matters & (blocks.rises > _HIGH * blocks.jitter)
        is_high[:_FEWEST_BEFORE] = False
        searched = 0
        for first in np.flatnonzero(is_high[:-1] & is_high[1:]).tolist():
            if first < searched:
                continue
            stop = blocks.find_end(first)
            if stop < earliest_stop:
                searched = stop
                continue
            rise, score = blocks.measure_rise(first, stop)
            if score >= LEAST_SCORE:
                searched = stop
                middle = self._restore(
                    blocks.usual[first] + min(rise, blocks.rises[first + 1], _HIGHEST_EDGE) / 2
                )
                inside = self._find_edges(slice((first - 1) * width, (stop + 1) * width), middle)
                if span := self._measure(inside, width, score):
                    yield span

    def cut_at_step(self, span: _Span, *, is_rise: bool) -> _Span:
        """Return a gradual span from a lasting rise within it, or up to a fall, if it has one.

        The daily rhythm and a release on its slope look like one gradual episode.
        """
        sign, step = 1 if is_rise else -1, max(round(_EDGE * (span.stop - span.first)), 1)
        places = np.arange(max(span.first + 1, step), min(span.stop, len(self.counts) - step))
        if not len(places):
            return span
        totals, counts = (np.append(0, np.cumsum(each)) for each in (self.totals, self.counts))
        means = (totals[step:] - totals[:-step]) / (counts[step:] - counts[:-step])
        place = int(places[np.argmax(sign * (means[places] - means[places - step]))])
        rise = sign * self._edge(place, step)
        # An edge adds four means with the factors 1/2, 3/2, 3/2 and 1/2, whose squares make 5.
        error = self.deviation * math.sqrt(5 / (counts[place + step] - counts[place]))
        before, after = self.means[:place][-_HOLD * step :], self.means[place:][: _HOLD * step]
        lasts = sign * (np.median(after) - np.median(before)) >= rise / 2
        if not lasts or rise < max(self.signal.floor, LEAST_SCORE * error):
            return span
        usual = float(min(means[place], means[place - step]))
        cut = span._replace(first=place) if is_rise else span._replace(stop=place)
        return cut._replace(level=usual + rise, usual=usual, rise=rise, has_edge=True)

    def _find_edges(self, near: slice, middle: Numbers) -> slice:
        """Return the range of windows that exceeds a level by the largest sum."""
        excess = (self.means[near] - middle).clip(-_HIGHEST_EDGE, _HIGHEST_EDGE) * self.counts[near]
        sums = np.concatenate([[0], np.cumsum(excess)])
        stop = int((sums - np.minimum.accumulate(sums))[1:].argmax()) + 1
        first = int(sums[:stop].argmin())
        return slice(near.start + first, near.start + stop)

    def _measure(self, inside: slice, width: int, score: float) -> _Span | None:
        """Return the figures of some windows against the baseline, if their rise matters."""
        first, stop = inside.start, inside.stop
        before = slice(max(first - BASELINE * width, 0), first)
        level, usual = self._mean(inside), self._mean(before)
        count, count_before = float(self.counts[inside].sum()), float(self.counts[before].sum())
        if self.is_share:
            hits = level * count
            rise = _log_odds(level, count) - _log_odds(usual, count)
            score = min(score, score_of_shares(hits, count, usual * count_before, count_before))
            if round(hits) < _FEWEST_HITS or score < LEAST_SCORE:
                return None
            others = self.counts.sum() - count
            elsewhere = float(self.totals.sum() - hits) / others
            if self.signal in NEUTRAL and elsewhere > level * RARE:
                return None
            elsewhere = usual
        else:
            usual = float(np.median(self.means[before])) if width == 1 else usual
            rise = level - usual
            elsewhere = float(np.median(np.delete(self.means, inside)))
            is_last = stop == len(self.counts) and self.is_forwards
            is_long = is_last or stop - first > len(self.counts) / FEWEST_BLOCKS
            if is_long and level - elsewhere < rise / 2 and level - elsewhere < self.least_rise:
                return None  # it only returned from a dip
        if rise < self.signal.floor or level - usual < self.least_rise or stop - first == 1:
            return None
        high, low = self._stabilise(np.array([level, elsewhere]))
        gain = count * (high - low) ** 2
        step = max(round(_EDGE * (stop - first)), 1)
        sharpest = max(self._edge(first, step), -self._edge(stop, step))
        has_edge = sharpest >= _SUDDEN * (level - usual)
        return _Span(first, stop, level, usual, rise, score, gain, has_edge)

    def _edge(self, window: int, step: int) -> float:
        """Return the jump at a window, less the slope that the series has on both sides of it."""
        beside = [self._jump(window + each, step) for each in (-step, step)]
        return self._jump(window, step) - sum(beside) / 2

    def _jump(self, window: int, step: int) -> float:
        """Return by how much the mean of some windows exceeds that of as many before them."""
        if not 0 < window < len(self.counts):
            return 0.0
        earlier = slice(max(window - step, 0), window)
        return self._mean(slice(window, window + step)) - self._mean(earlier)

    def _mean(self, windows: slice) -> float:
        return float(self.totals[windows].sum() / self.counts[windows].sum())

    def _stabilise(self, means: Numbers) -> Numbers:
        """Return values whose noise does not depend on their level.

        After the arcsine transformation, a share of n observations has the variance 1 / n.
        """
        return 2 * np.arcsin(np.sqrt(means)) if self.is_share else means

    def _restore(self, levels: Numbers) -> Numbers:
        """Undo `_stabilise`."""
        return np.sin(levels / 2) ** 2 if self.is_share else levels


def _running_medians(values: Numbers) -> Numbers:
    """Return the median of each value and those before it, of at most `BASELINE` in all.

    The rolling median of polars takes four times as long for the many short series of a table.
    """
    places = np.arange(len(values))
    padded = np.concatenate([np.full(BASELINE - 1, np.inf), values])
    ordered = np.sort(padded[places[:, None] + np.arange(BASELINE)])
    counts = np.minimum(places + 1, BASELINE)
    return np.asarray((ordered[places, (counts - 1) // 2] + ordered[places, counts // 2]) / 2)


def _log_odds(share: float, count: float) -> float:
    """Return the logarithm of the odds of a share, by Laplace's rule of succession."""
    return math.log((share * count + 1) / ((1 - share) * count + 1))


def _spread(values: Numbers) -> float:
    """Return the standard deviation of values around 0, ignoring the largest quarter of them."""
    place = len(values) * 3 // 4
    return float(np.partition(np.abs(values), place)[place]) / _QUARTILE


def _keep_better(new: _Span, kept: list[_Span]) -> list[_Span]:
    """Return the spans with a new one in place of those that it overlaps, if it explains more."""
    rivals = [each for each in kept if each.first < new.stop and new.first < each.stop]
    rivals = [each for each in rivals if not each.is_nested_in(new)]
    if new.gain <= sum(each.gain for each in rivals):
        return kept
    score = max([new.score, *(each.score for each in rivals)])
    return [*(each for each in kept if each not in rivals), new._replace(score=score)]


def _find_within(series: SignalSeries, state: _Span, kept: list[_Span]) -> Iterator[Episode]:
    """Yield the further short rises during a lasting step, whose windows the search passes over."""
    part = SignalSeries(*series[:3], *(each[state.first : state.stop] for each in series[3:]))
    whole = _make_episode(series, state)
    known = [_make_episode(series, each).period for each in kept if each != state]
    for each in find_episodes(part):
        if each.length < whole.length / FAR_LONGER and not any(map(each.period.overlaps, known)):
            yield each._replace(
                is_at_start=each.is_at_start and whole.is_at_start,
                is_at_end=each.is_at_end and whole.is_at_end,
            )


def _make_episode(series: SignalSeries, span: _Span) -> Episode:
    margin = min(_EDGE * (span.stop - span.first), BASELINE)
    return Episode(
        series.signal,
        series.service,
        series.name,
        start=float(series.first[span.first]),
        end=float(series.last[span.first : span.stop].max()),
        observations=float(series.counts[span.first : span.stop].sum()),
        level=span.level,
        usual=span.usual,
        rise=span.rise,
        score=span.score,
        has_edge=span.has_edge,
        is_at_start=span.first <= margin,
        is_at_end=span.stop >= len(series.counts) - margin,
    )


def _as_episode(series: SignalSeries, gap: ArrivalGap) -> Episode:
    rise = math.log(gap.factor)
    score = LEAST_SCORE * rise / series.signal.floor
    return Episode(*series[:3], gap.start, gap.end, gap.missing, 1.0, 0.0, rise, score)
