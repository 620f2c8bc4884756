"""`what_changed` across seeds: each run is compared with the run that has the same seed.

The two runs of a pair share their random numbers as far as the change allows, so their difference
has far less noise than either of them.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from foundation_lab.analytics.changes.changed_metrics import Overview, Row, move_of
from foundation_lab.analytics.changes.effects import PART_OF, effects_of
from foundation_lab.analytics.changes.findings import finding_of, without_repeats
from foundation_lab.analytics.changes.populations import NAMES
from foundation_lab.analytics.changes.replicates import Contrast, Profile
from foundation_lab.analytics.changes.result import Changes
from foundation_lab.analytics.display import About
from foundation_lab.analytics.metrics.ledger import ROUNDING, Pieces
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.experiments.across_seeds import result_frames
from foundation_lab.experiments.across_seeds.reruns import Repeats, Run, repeat
from foundation_lab.experiments.across_seeds.work import Part, Subject, work_in
from foundation_lab.presentation.prose import code, plain, prefixed
from foundation_lab.presentation.values import Formatter
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from foundation_lab.experiments.results import Results


class _Stream(NamedTuple):
    words: str
    noun: str
    profile: Profile


class _OfRun(NamedTuple):
    subject: Subject
    streams: dict[tuple[Any, ...], _Stream]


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
    cautions = [*result_frames.cautions_on_runs(later)]
    if after is not None:
        sides = zip(NAMES, (earlier, later), strict=True)
        cautions = [
            prefixed(f"{name}: ", text)
            for name, side in sides
            for text in result_frames.cautions_on_runs(side)
        ]

    contrasts, seeds = [], set()
    for first, second in places:
        pairs = _paired(earlier.by_setting[first], later.by_setting[second])
        seeds.add(len(pairs))
        for key, streams in _streams_of(pairs).items():
            both = [(old, new) for old, new in streams if old and new]
            if len(both) < len(streams):
                cautions.append(result_frames.with_setting(later, second, _on_missing(streams)))
            if both:
                contrasts.append(_contrast(subject, key, both, result_frames.label(later, second)))
    basis = _basis(earlier, later, seeds)
    return _result(contrasts, subject, basis, cautions, measures=measures, confidence=confidence)


def _result(
    streams: Sequence[Contrast],
    subject: Subject,
    basis: str,
    cautions: Sequence[str],
    *,
    measures: Collection[str],
    confidence: float,
) -> Changes:
    effects = effects_of(streams, measures, confidence)
    found = [effect for effect in effects if effect.outcome is Outcome.FOUND]
    doubtful = [effect for effect in effects if effect.outcome is Outcome.UNDECIDED]
    record = partial(finding_of, in_model_time=not subject.is_seconds)
    findings = without_repeats(map(record, found))
    rows = [Row.of(stream) for stream in streams]
    write = Formatter(in_model_time=not subject.is_seconds)
    moves = (move_of(effect, rows) for effect in found)
    overview = Overview.of(rows, effects, moves, write, subject.declared)
    runs = [pair for stream in streams for pair in stream.wholes]
    before, after = (int(sum(pair[side].values["started"] for pair in runs)) for side in (0, 1))
    return Changes(
        findings=tuple(sorted(findings, key=lambda change: not change.is_regression)),
        undecided=tuple(without_repeats(map(record, doubtful), findings)),
        overall=tuple(record(effect) for effect in effects if effect.metric in {"p50", "errors"}),
        requests=(before, after),
        measures=tuple(dict.fromkeys(PART_OF[effect.metric] for effect in effects)),
        columns=subject.groups,
        notes=() if effects else ("They have no work in common.",),
        noun=streams[0].noun if streams else "request",
        across_seeds=About(
            "what_changed",
            rows=plain(basis),
            outcome=Outcome.of_all(effect.outcome for effect in effects),
            cautions=tuple(dict.fromkeys(cautions)),
        ),
        _overview=replace(overview, scope=basis),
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
        f"there are {words} {result_frames.in_seeds(before, len(streams))} before, "
        f"and in {after:,} after; only seeds that have them on both sides are compared"
    )


def _contrast(
    subject: Subject, key: tuple[Any, ...], pairs: Sequence[tuple[_Stream, _Stream]], setting: str
) -> Contrast:
    return Contrast(
        name=" ".join(map(str, key)),
        noun=pairs[0][0].noun,
        slice=pairs[0][0].words,
        conditions=dict(zip(subject.groups, map(str, key), strict=True)),
        runs=[(before.profile, after.profile) for before, after in pairs],
        setting=setting,
        is_sweep=True,
    )


def _basis(earlier: Repeats[_OfRun], later: Repeats[_OfRun], pairs: Collection[int]) -> str:
    fewest, most = min(pairs), max(pairs)
    count = f"{most:,}" if fewest == most else f"{fewest:,} to {most:,}"
    runs = f"{count} {'pair' if most == 1 else 'pairs'} of runs"
    if earlier is not later:
        return runs
    return f"{runs} per setting, against {code(result_frames.label(earlier, 0))}"


# -- In the worker ---------------------------------------------------------------------------------


def _of_run(run: Run, by: str | Sequence[str] | None) -> _OfRun:
    work = work_in(run, by=by)
    streams = {}
    for part in work.parts:
        pieces = _pieces(part, *work.period, are_durations=isinstance(run, Recording))
        streams[part.key] = _Stream(part.words, part.noun, Profile.of(pieces, work.period))
    return _OfRun(work.subject, streams)


def _pieces(part: Part, first: float, last: float, *, are_durations: bool) -> Pieces:
    """Return the work that started after the warm-up, and all that never ended."""
    ages = np.sort(part.ages)[::-1]  # the stuck work is the oldest
    starts = np.append(part.times - part.values if are_durations else part.times, last - ages)
    rank = np.arange(-len(part.times), len(ages))
    pieces = Pieces(
        start=starts,
        wait=np.append(part.values, ages),
        is_failed=np.append(np.logical_not(part.is_ok), np.zeros(len(ages), bool)),
        is_open=rank >= 0,
        is_overdue=(rank >= 0) & (rank < part.overdue),
        group=np.zeros(len(starts), int),
    )[np.argsort(starts, kind="stable")]
    return pieces[pieces.is_open | (pieces.start >= first - ROUNDING)]
