"""`what_changed` across seeds: each run is compared with the run that has the same seed.

The two runs of a pair share their random numbers as far as the change allows, so their difference
has far less noise than either of them.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, TypeAlias

import numpy as np
import polars as pl

from foundation_lab.analytics.changes.cells import BLOCKS, SLOW
from foundation_lab.analytics.changes.populations import NAMES
from foundation_lab.analytics.changes.result import Change, Changes
from foundation_lab.analytics.display import About
from foundation_lab.analytics.floats import Numbers
from foundation_lab.analytics.outcomes import Outcome, is_large_change, is_large_change_of_share
from foundation_lab.experiments.across_seeds import answers
from foundation_lab.experiments.across_seeds.courses import Course, band, split
from foundation_lab.experiments.across_seeds.repeats import Repeats, Run, repeat
from foundation_lab.experiments.across_seeds.work import Part, Subject, work_in
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.sketch import Sample, numbers_at

if TYPE_CHECKING:
    from foundation_lab.experiments.results import Results

Measure: TypeAlias = Literal["errors", "unfinished", "latency", "tail", "wait", "rate"]

_PART_OF: Final[dict[Measure, str]] = {
    "errors": "errors",
    "unfinished": "errors",
    "latency": "latency",
    "tail": "tail",
    "wait": "latency",
    "rate": "traffic",
}
"""The value of the argument `measures` that includes each measure."""

_SHARES: Final = {"errors", "unfinished", "tail"}

_DELAYS: Final = {"unfinished", "latency", "tail"}
"""The measures that explain a longer tail or a longer wait."""

_LEAST_RATIO: Final = 1.01
"""Pairs prove even a change far below 1 %, which the three digits of a ratio would not show."""

_SHORTEST: Final = 0.01
"""Durations count as at least this share of their mean, because 0 has no logarithm."""


class _Figure(NamedTuple):
    """One measure of one stream in one run.

    Attributes:
        value: What is compared; NaN if the run has no work for it.
        shown: What a sentence states. For latency that is the median, and else the `value`.
        size: The pieces of work on which it rests.
        course: The `shown` figure over time.
    """

    value: float
    shown: float
    size: int
    course: Course


class _Stream(NamedTuple):
    """One stream in one run, with the durations of its successes in each block of time."""

    words: str
    noun: str
    figures: dict[Measure, _Figure]
    durations: list[Sample]


class _OfRun(NamedTuple):
    subject: Subject
    streams: dict[tuple[Any, ...], _Stream]


@dataclass(frozen=True)
class _Test:
    """The figures of one measure and stream in the pairs of runs of one comparison."""

    setting: str
    key: tuple[Any, ...]
    stream: _Stream
    measure: Measure
    pairs: list[tuple[_Figure, _Figure]]

    @property
    def differences(self) -> list[float]:
        """For each pair, the later value less the earlier one; for latency, of their logarithms."""
        return [after.value - before.value for before, after in self.pairs]


def what_changed(
    before: Results,
    after: Results | None,
    by: str | Sequence[str] | None,
    measures: Collection[str],
    confidence: float,
) -> Changes:
    """Return what differs between two sweeps, or between the first setting and each other one."""
    places = _places(before, after)
    examine = partial(_of_run, by=by)
    earlier = repeat(before, examine)
    later = earlier if after is None else repeat(after, examine)
    subject = later.every[0].subject
    cautions = [*answers.cautions_on_runs(later)]
    if after is not None:
        sides = zip(NAMES, (earlier, later), strict=True)
        cautions = [
            f"{name}: {text}" for name, side in sides for text in answers.cautions_on_runs(side)
        ]

    tests, counts, seeds = [], [0, 0], set()
    for first, second in places:
        setting = answers.label(later, second)
        pairs = _paired(earlier.by_setting[first], later.by_setting[second])
        seeds.add(len(pairs))
        for key, streams in _streams_of(pairs).items():
            both = [(old, new) for old, new in streams if old and new]
            if len(both) < len(streams):
                cautions.append(answers.with_setting(later, second, _on_missing(streams)))
            tests += [
                test for test in _tests(setting, key, both) if _PART_OF[test.measure] in measures
            ]
            for side in (0, 1):
                counts[side] += sum(pair[side].figures["rate"].size for pair in both)

    # As for two runs, the intervals hold together. A test without any difference cannot err.
    level = 1 - (1 - confidence) / max(sum(any(test.differences) for test in tests), 1)
    changes = [_change(test, subject, level) for test in tests]
    judged: dict[Outcome, list[Change]] = {outcome: [] for outcome in Outcome}
    for test, change in zip(tests, changes, strict=True):
        judged[_outcome(test, change, level)].append(change)
    findings = _without_repeats(judged[Outcome.FOUND])
    undecided = _without_repeats(judged[Outcome.UNDECIDED], said=findings)
    outcome = Outcome.of(is_significant=bool(findings), is_large=bool(undecided))
    basis = _basis(earlier, later, seeds)
    return Changes(
        findings=tuple(sorted(findings, key=lambda change: not change.is_regression)),
        undecided=tuple(undecided),
        overall=tuple(change for change in changes if change.measure in {"latency", "errors"}),
        requests=(counts[0], counts[1]),
        measures=tuple(dict.fromkeys(_PART_OF[test.measure] for test in tests)),
        columns=subject.groups,
        notes=() if tests else ("They have no work in common.",),
        noun=tests[0].stream.noun if tests else "request",
        across_seeds=About(
            "what_changed",
            rows=basis,
            outcome=outcome if tests else None,
            cautions=tuple(dict.fromkeys(cautions)),
        ),
    )


def _places(before: Results, after: Results | None) -> list[tuple[int, int]]:
    """Return the places of the settings that are compared."""
    if after is None:
        if len(before.runs) == 1:
            raise ValueError(
                "the sweep has only one setting, so there is nothing to compare; give a second "
                "sweep, or vary a parameter, as in lab.sweep(model, {'workers': [2, 4]})"
            )
        return [(0, place) for place in range(1, len(before.runs))]
    if len(before.runs) == 1:
        return [(0, place) for place in range(len(after.runs))]
    old, new = ([runs.setting for runs in side.runs] for side in (before, after))
    if len(old) != len(new) or any(setting not in old for setting in new):
        raise ValueError(
            "the two sweeps have different settings; give both the same ones, or only one to the "
            "first. what_changed(results) compares the settings of one sweep"
        )
    return [(old.index(setting), place) for place, setting in enumerate(new)]


def _paired(before: dict[int, _OfRun], after: dict[int, _OfRun]) -> list[tuple[_OfRun, _OfRun]]:
    """Return the runs with the same seed. The others are independent, so any two make a pair."""
    pairs = [(before[seed], after[seed]) for seed in before if seed in after]
    old = [run for seed, run in before.items() if seed not in after]
    new = [run for seed, run in after.items() if seed not in before]
    return pairs if len(pairs) >= intervals.LEAST_RUNS else [*pairs, *zip(old, new, strict=False)]


def _streams_of(
    pairs: Sequence[tuple[_OfRun, _OfRun]],
) -> dict[tuple[Any, ...], list[tuple[_Stream | None, _Stream | None]]]:
    """Return each stream in each pair of runs; ``None`` where a run lacks it."""
    keys = dict.fromkeys(key for pair in pairs for run in pair for key in run.streams)
    return {
        key: [(old.streams.get(key), new.streams.get(key)) for old, new in pairs] for key in keys
    }


def _on_missing(streams: Sequence[tuple[_Stream | None, _Stream | None]]) -> str:
    words = next(stream.words for pair in streams for stream in pair if stream)
    before, after = (sum(pair[side] is not None for pair in streams) for side in (0, 1))
    return (
        f"there are {words} {answers.in_seeds(before, len(streams))} before, and in {after:,} "
        "after; only seeds that have them on both sides are compared"
    )


def _tests(
    setting: str, key: tuple[Any, ...], streams: Sequence[tuple[_Stream, _Stream]]
) -> Iterator[_Test]:
    """Yield the test of each measure that a stream has on both sides."""
    earlier = [sample for old, _ in streams for sample in old.durations]
    p95 = intervals.percentile(earlier, 0.95, answers.CONFIDENCE).estimate
    slow = SLOW * p95 if p95 else math.inf
    for measure in _PART_OF:
        figures = [
            tuple(_tail(one, slow) if measure == "tail" else one.figures[measure] for one in pair)
            for pair in streams
        ]
        known = [(old, new) for old, new in figures if math.isfinite(new.value - old.value)]
        if known:
            yield _Test(setting, key, streams[0][0], measure, known)


def _tail(stream: _Stream, slow: float) -> _Figure:
    """Return the share of the successes that took longer than a time."""
    counts = np.array([sum(sample.counts) for sample in stream.durations])
    beyond = np.array(
        [
            np.dot(sample.counts, numbers_at(np.array(sample.places, dtype=np.int64)) > slow)
            for sample in stream.durations
        ]
    )
    with np.errstate(invalid="ignore"):
        share, shares = float(beyond.sum() / counts.sum()), beyond / counts
    course = Course(stream.figures["latency"].course.edges, shares)
    return _Figure(share, share, int(counts.sum()), course)


def _change(test: _Test, subject: Subject, confidence: float) -> Change:
    sides = list(zip(*test.pairs, strict=True))
    before, after = (float(np.mean([figure.shown for figure in side])) for side in sides)
    difference, low, high, _ = intervals.mean(test.differences, confidence)
    ends = np.array(
        [-math.inf if low is None else low, difference, math.inf if high is None else high]
    )
    if test.measure == "latency":
        with np.errstate(over="ignore"):
            ratios = np.exp(ends)
    elif before:
        ratios = np.maximum(1 + ends / before, 0)
    else:  # any rise from 0 has no ratio
        ratios = np.array([0, math.inf, math.inf] if after else [1, 1, 1])
    blocks = [
        band(
            [figure.course for figure in side], answers.CONFIDENCE, is_share=test.measure in _SHARES
        )
        .rename({"value": "slice"})
        .with_columns(side=pl.lit(name), others=pl.lit(None, pl.Float64))
        for name, side in zip(NAMES, sides, strict=True)
    ]
    return Change(
        measure=test.measure,
        slice=test.stream.words,
        conditions=dict(zip(subject.groups, map(str, test.key), strict=True)),
        before=before,
        after=after,
        ratio=float(ratios[1]),
        low=float(ratios[0]),
        high=float(ratios[2]),
        requests=sum(figure.size for figure in sides[1]),
        blocks=pl.concat(blocks).select(
            "side", pl.int_range(pl.len()).alias("block"), "slice", "others", "time", "low", "high"
        ),
        noun=test.stream.noun,
        in_model_time=not subject.is_seconds,
        setting=test.setting,
        seeds=len(test.pairs),
        agreeing=sum(own * ends[1] > 0 for own in test.differences),
    )


def _outcome(test: _Test, change: Change, confidence: float) -> Outcome:
    p_value = intervals.mean(test.differences, confidence).p_value
    is_visible = not 1 / _LEAST_RATIO < change.ratio < _LEAST_RATIO
    is_large = is_large_change_of_share if test.measure in _SHARES else is_large_change
    return Outcome.of(
        is_significant=is_visible and p_value is not None and p_value < 1 - confidence,
        is_large=is_large(change.before, change.after),
    )


def _without_repeats(changes: Sequence[Change], said: Sequence[Change] = ()) -> list[Change]:
    """Return the changes but for those that only show a delay again, such as a tail and a wait."""
    kept: list[Change] = []
    for change in changes:
        is_repeat = change.measure in {"tail", "wait"} and any(
            (other.setting, other.slice) == (change.setting, change.slice)
            and other.measure in _DELAYS
            and other.is_regression == change.is_regression
            for other in (*said, *kept)
        )
        if not is_repeat:
            kept.append(change)
    return kept


def _basis(earlier: Repeats[_OfRun], later: Repeats[_OfRun], pairs: Collection[int]) -> str:
    fewest, most = min(pairs), max(pairs)
    count = f"{most:,}" if fewest == most else f"{fewest:,} to {most:,}"
    runs = f"{count} {'pair' if most == 1 else 'pairs'} of runs"
    if earlier is not later:
        return runs
    return f"{runs} for each setting, against {answers.label(earlier, 0)}"


# -- In the worker ---------------------------------------------------------------------------------


def _of_run(run: Run, by: str | Sequence[str] | None) -> _OfRun:
    work = work_in(run, by=by)
    streams = {}
    for part in work.parts:
        edges = np.linspace(*work.period, BLOCKS + 1)
        blocks = split(part.times[part.is_ok], part.values[part.is_ok], edges)
        durations = [Sample.of(block) for block in blocks]
        streams[part.key] = _Stream(part.words, part.noun, _figures(part, work.period), durations)
    return _OfRun(work.subject, streams)


def _figures(part: Part, period: tuple[float, float]) -> dict[Measure, _Figure]:
    """Return the measures of a stream, but for the tail, whose limit comes from all seeds."""

    def mean(times: Numbers, values: Numbers) -> _Figure:
        value = float(values.mean()) if len(values) else math.nan
        return _Figure(value, value, len(values), Course.of(times, values, period, np.mean, BLOCKS))

    times, durations = part.times[part.is_ok], part.values[part.is_ok]
    open_since = np.sort(period[1] - part.ages)
    starts = np.concatenate([part.times - part.values, open_since])
    # The overdue work is the oldest of the work that is open.
    is_overdue = np.concatenate(
        [np.zeros(len(part.times)), np.arange(len(open_since)) < part.overdue]
    )

    has_logarithms = len(durations) and durations.min() >= 0 and durations.any()
    latency = _Figure(
        float(np.log(durations.clip(_SHORTEST * durations.mean())).mean())
        if has_logarithms
        else math.nan,
        float(np.median(durations)) if len(durations) else math.nan,
        len(durations),
        Course.of(times, durations, period, np.median, BLOCKS),
    )
    begun, edges = np.histogram(starts, BLOCKS, period)
    rate = begun.sum() / (edges[-1] - edges[0])
    return {
        "errors": mean(part.times, 1.0 - part.is_ok),
        "unfinished": mean(starts, is_overdue),
        "latency": latency,
        "wait": mean(
            np.append(times - durations, period[1] - part.ages), np.append(durations, part.ages)
        ),
        "rate": _Figure(rate, rate, len(starts), Course(edges, begun / np.diff(edges))),
    }
