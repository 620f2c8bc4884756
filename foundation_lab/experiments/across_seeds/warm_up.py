"""`warm_up` across seeds: where the latency curve, averaged over the seeds, levels off.

Averaging the seeds window by window (Welch's method) removes most of the noise and keeps the
initial transient, which they share. MSER then picks the cut-off on that curve. It returns one even
for a curve that never levels off, so the seeds are also used to test whether the rest is flat.
It also takes any rise in the first half for a transient, so injected faults are ruled out.
"""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.rotation import p_value_of_pattern
from foundation_lab.analytics.outcomes import is_large_change
from foundation_lab.analytics.queues.steady_state import warm_up as mser
from foundation_lab.analytics.replays.spans import fault_spans
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.experiments.across_seeds import mean_curves, result_frames
from foundation_lab.experiments.across_seeds.mean_curves import Course
from foundation_lab.experiments.across_seeds.reruns import Repeats, Run, repeat
from foundation_lab.experiments.across_seeds.work import STREAM, Subject, work_in
from foundation_lab.experiments.cautions import run_length
from foundation_lab.formatting import number_text
from foundation_lab.presentation.prose import Note, code, printable_note
from foundation_lab.recording.aggregates.intervals import LEAST_RUNS
from foundation_lab.summary.fault_names import name_faults

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.experiments.results import Results

SETTLED: Final = "settled"
NOT_SETTLED: Final = "not settled"
UNDECIDED: Final = "undecided"

_SLICES: Final = 500
"""A window is `batch` of this many slices of the run, which makes it 1 % of the run by default."""

_PERIODS: Final = 5
"""The test for flatness compares this many periods. Few long ones are nearly independent."""

_SIGNIFICANCE: Final = 0.001
"""The level of that test. It is strict because every setting and stream is tested."""

_TOLERANCE: Final = 0.05
"""Periods within this fraction of each other count as level, however many seeds tell them apart.
It is the default precision of `steady_state`."""

_SURGE: Final = 2
"""A surge exceeds the highest window of the steady state by this factor, in most seeds."""

_SCHEMA: Final = {
    STREAM: pl.String,
    "verdict": pl.String,
    "warm_up": pl.Float64,
    "seeds": pl.Int64,
}


class _Fault(NamedTuple):
    start: float
    end: float
    kind: str
    service: str


class _OfRun(NamedTuple):
    subject: Subject
    curves: dict[str, Course]
    is_list: bool
    faults: list[_Fault]


class _Row(NamedTuple):
    stream: str
    verdict: str
    warm_up: float | None
    seeds: int


def warm_up(results: Results, batch: int) -> pl.DataFrame:
    """Return a row for each setting and stream; see `analytics.warm_up`."""
    examine = partial(_of_run, windows=max(_SLICES // batch, 2 * _PERIODS))
    repeats = repeat(results, examine, skips_warm_up=False)
    subject, _, is_list, _ = repeats.every[0]
    unit = mean_curves.unit_of(subject)
    places, rows, lines, on_surges = [], [], [], []
    hidden: list[_Fault] = []
    mistaken: list[_Fault] = []
    for place, stream, curves in result_frames.gathered(repeats, lambda found: found.curves):
        places.append(place)
        faults = sorted({each for run in repeats.by_setting[place].values() for each in run.faults})
        verdict, apparent = cut_off(curves)
        end = apparent and _without_faults(curves, apparent, [each.start for each in faults])
        if verdict != SETTLED and (calm := _cut_off_between(curves, faults)) is not None:
            verdict, end, apparent = SETTLED, calm, math.inf
        # Seeds may disagree on how fast an overloaded queue grows, which passes for noise.
        if run_length.overloaded_work(results.runs[place].finished).startswith(code(stream)):
            verdict, end, apparent = NOT_SETTLED, None, None
        rows.append(_Row(stream, verdict, end, len(curves)))
        series = stream if is_list else f"{stream} mean latency"
        setting = result_frames.label(repeats, place)
        within = [each for each in faults if each.start < (end or 0)]
        hidden += within
        mistaken += [each for each in faults if (end or 0) <= each.start < (apparent or 0)]
        if end and not within and (onset := _onset_of_surge(curves, end)) is not None:
            on_surges.append(_on_surge(series, setting, onset))
        line = mean_curves.line(curves, series, setting, unit, result_frames.CONFIDENCE)
        lines.append(line.with_columns(group=pl.lit(stream)))
    lead = _conclusion(repeats, list(zip(places, rows, strict=True)))
    cautions = [
        *_on_faults(hidden, mistaken),
        *on_surges[:1],
        *run_length.cautions(results._by_label, only_overload=True),
    ]
    about = AcrossSeeds(
        "warm_up",
        "Warm-up period",
        groups=(STREAM,),
        moments=("warm_up",),
        in_model_time=subject.in_model_time or is_list,
        clock_unit=subject.clock_unit,
        lead=lead,
        cautions=tuple(map(printable_note, cautions)),
        scope="" if is_list else "latency excludes failures",
        lines=pl.concat(lines) if lines else None,
    )
    return result_frames.answer(repeats, places, rows, _SCHEMA, about)


def cut_off(curves: Sequence[Course]) -> tuple[str, float | None]:
    """Return the verdict on several seeds' curves, and the end of the warm-up if they settle."""
    edges = min((curve.edges for curve in curves), key=lambda own: own[-1])  # the shortest run
    by_seed = np.array([curve.at((edges[:-1] + edges[1:]) / 2) for curve in curves])
    average = _mean(by_seed, axis=0)
    filled = np.flatnonzero(np.isfinite(average))
    if len(filled) < 2 * _PERIODS:
        return UNDECIDED, None

    # Without noise, MSER would follow an exponential decay long after it has ceased to matter.
    curve = average[filled]
    latest = mser(curve, batch=1)
    dropped = next((start for start in range(latest) if _is_level(curve[start:])), latest)
    if dropped == len(filled) // 2:
        # MSER stops at the middle of the run. A trend takes it there, but so can noise. The test
        # skips the first quarter, where an ordinary transient would pass for a trend.
        later = by_seed[:, filled[dropped // 2 :]]
        return (NOT_SETTLED if _drifts(later) else UNDECIDED), None
    drifts = _drifts(by_seed[:, filled[dropped] :])
    if drifts is False:
        drifts = _cycles(by_seed[:, filled[dropped:]])
    if drifts is None:
        return UNDECIDED, None
    if drifts:
        return NOT_SETTLED, None
    return SETTLED, float(f"{edges[filled[dropped]]:.12g}") if dropped else 0.0


def _without_faults(curves: Sequence[Course], cut: float, starts: Sequence[float]) -> float:
    """Return the end of the warm-up, given a cut-off that faults may have delayed.

    Suppose that the curve is level from 20 s, a fault starts at 50 s, and MSER cuts at 74 s. With
    50 to 74 s blanked out, it cuts at 20 s. If the system had still been cold at 50 s, it would
    cut at the first window after the gap, which is 74 s again.
    """
    edges = curves[0].edges
    onsets = {float(edges[edges.searchsorted(start, "right") - 1]) for start in starts}
    for onset in sorted(onsets, reverse=True):
        if 0 < onset < cut:
            blanked = [_blanked(curve, onset, cut) for curve in curves]
            _, earlier = cut_off(blanked)
            if earlier is not None and earlier < onset and _stands_out(curves, blanked, earlier):
                curves, cut = blanked, earlier
    return cut


def _cut_off_between(curves: Sequence[Course], faults: Sequence[_Fault]) -> float | None:
    """Return the end of the warm-up if only faults keep a curve from settling.

    Each fault is blanked out, with as much time again for recovery. The curve must have settled
    before the first one, and be at the same level after each.
    """
    last = min(curve.edges[-1] for curve in curves)
    spans = {(each.start, 2 * each.end - each.start) for each in faults}
    if not spans or max(end for _, end in spans) >= last:
        return None
    blanked = curves
    for span in spans:
        blanked = [_blanked(curve, *span) for curve in blanked]
    _, end = cut_off(blanked)
    is_calm = end is not None and end < min(spans)[0] and _stands_out(curves, blanked, end)
    return end if is_calm else None


def _stands_out(curves: Sequence[Course], blanked: Sequence[Course], since: float) -> bool:
    """Return whether the blanked windows stray further than all others from `since` on.

    Otherwise the fault did not reach this stream, and the gap only hides a part of its warm-up.
    """
    edges = curves[0].edges
    times = ((edges[:-1] + edges[1:]) / 2)[edges[:-1] >= since]
    whole, rest = (
        _mean(np.array([curve.at(times) for curve in each]), axis=0) for each in (curves, blanked)
    )
    distances = np.nan_to_num(np.abs(whole - np.nanmedian(rest)))
    return bool(distances[np.isnan(rest)].max(initial=0) > distances[~np.isnan(rest)].max())


def _blanked(curve: Course, start: float, end: float) -> Course:
    middles = (curve.edges[:-1] + curve.edges[1:]) / 2
    is_inside = (start <= middles) & (middles < end)
    return curve._replace(values=np.where(is_inside, np.nan, curve.values))


def _on_faults(hidden: Sequence[_Fault], mistaken: Sequence[_Fault]) -> Iterator[Note]:
    """Yield caveats on the faults within a warm-up, and on those that looked like one."""

    def named(faults: Sequence[_Fault]) -> str:
        return name_faults((each.kind, each.service) for each in faults)

    if hidden:
        yield Note(
            f"The {named(hidden)} began within the suggested warm-up",
            "inject faults later, or the metrics will leave them out.",
        )
    if mistaken:
        yield Note(
            f"The change in latency after the {named(mistaken)} is not a warm-up",
            "keep it in the measured period.",
        )


def _onset_of_surge(curves: Sequence[Course], cut: float) -> float | None:
    """Return when a surge within the warm-up began, if the curve was already level before it.

    The cut-off stands, because only the user knows whether it was a rush hour or an echo of the
    start, such as the first expiry of a cache.
    """
    edges = curves[0].edges
    middles = (edges[:-1] + edges[1:]) / 2
    by_seed = np.array([curve.at(middles) for curve in curves])
    is_known = np.isfinite(by_seed).any(axis=0)
    starts, typical = edges[:-1][is_known], np.nanmedian(by_seed[:, is_known], axis=0)
    early, highest = typical[starts < cut], typical[starts >= cut].max(initial=0)
    if not 0 < _SURGE * highest < early.max(initial=0):
        return None
    level = np.flatnonzero(early[: early.argmax()] <= highest)
    return float(starts[level[-1] + 1]) if len(level) >= _PERIODS else None


def _on_surge(series: str, setting: str, onset: float) -> Note:
    subject = f"With {code(setting)}, the" if setting else "The"
    return Note(
        f"{subject} {series} was at its steady level before it surged at t={number_text(onset)}",
        "if that surge is part of what you study, use a shorter warm-up.",
    )


def _drifts(by_seed: Numbers) -> bool | None:
    """Return whether the seeds agree that the level changes; ``None`` if they cannot tell.

    This is a two-way analysis of variance of the mean in each seed and period. A random burst
    raises one seed's period and adds to the residuals, but overload or a rush hour raises them all.
    """
    from scipy.special import fdtri  # noqa: PLC0415  (heavy)

    periods = np.array_split(by_seed, _PERIODS, axis=1)
    means = np.column_stack([_mean(period, axis=1) for period in periods])
    means = means[np.isfinite(means).all(axis=1)]
    seeds = len(means)
    if seeds < LEAST_RUNS:
        return None
    levels = means.mean(axis=0)
    if _is_level(levels):
        return False
    residuals = means - levels - means.mean(axis=1, keepdims=True) + levels.mean()
    degrees = (_PERIODS - 1) * (seeds - 1)
    critical = fdtri(_PERIODS - 1, degrees, 1 - _SIGNIFICANCE)
    if seeds * levels.var(ddof=1) > critical * (residuals**2).sum() / degrees:
        return True
    # In a steady state, each run moves through the whole range of levels. At 100 % load, the runs
    # wander apart instead, and differ more from each other than over time.
    return None if means.mean(axis=1).var() > means.var(axis=1, ddof=1).mean() else False


def _cycles(by_seed: Numbers) -> bool | None:
    """Return whether the seeds share large, repeated swings; ``None`` if they cannot tell.

    Short cycles average out within the long periods of `_drifts`. Comparing quartiles ignores
    what is left of the transient, which the seeds share as well.
    """
    if not is_large_change(*np.quantile(_mean(by_seed, axis=0), [0.25, 0.75])):
        return False
    known = np.where(np.isfinite(by_seed), by_seed, np.nan)
    p_value = p_value_of_pattern(known, _SIGNIFICANCE, np.ones(known.shape))
    if p_value < _SIGNIFICANCE:
        return True
    return None if p_value < 1 - result_frames.CONFIDENCE else False


def _is_level(values: Numbers) -> bool:
    return bool(np.ptp(values) <= _TOLERANCE * abs(values.mean()))


def _mean(values: Numbers, axis: int) -> Numbers:
    """Return the means of the finite values, or NaN where there are none, without a warning."""
    is_known = np.isfinite(values)
    counts = is_known.sum(axis=axis)
    return np.asarray(values.sum(axis=axis, where=is_known) / np.where(counts, counts, np.nan))


def _of_run(run: Run, windows: int) -> _OfRun:
    work = work_in(run)
    curves = {
        str(part.key[0]): Course.of(
            part.times[part.is_ok], part.values[part.is_ok], work.period, windows
        )
        for part in work.parts
    }
    if isinstance(run, pl.DataFrame):
        return _OfRun(work.subject, curves, is_list=True, faults=[])
    faults = [_Fault(*row) for row in fault_spans(run).select(*_Fault._fields).rows()]
    return _OfRun(work.subject, curves, is_list=False, faults=faults)


def _conclusion(repeats: Repeats[_OfRun], rows: Sequence[tuple[int, _Row]]) -> tuple[str, ...]:
    """Return clauses on the worst verdict and on the longest warm-up."""
    subject, _, is_list, _ = repeats.every[0]

    def clause(place: int, row: _Row, predicate: str) -> str:
        setting = result_frames.label(repeats, place)
        text = f"{code(row.stream)}{'' if is_list else ' latency'} {predicate}"
        return f"with {code(setting)}, {text}" if setting else text

    unsettled = [
        Note(
            clause(place, row, "never settles in these runs, so there is no warm-up period"),
            "check the plot for overload, faults or changing load, or use longer runs",
        )
        for place, row in rows
        if row.verdict == NOT_SETTLED
    ]
    undecided = [
        Note(
            clause(place, row, "is too noisy or sparse to tell whether it settles"),
            "use more seeds or longer runs",
        )
        for place, row in rows
        if row.verdict == UNDECIDED
    ]
    problems = (*unsettled[:1], *undecided[:1])
    place, slowest = max(rows, key=lambda each: each[1].warm_up or 0, default=(0, None))
    if slowest is None:
        return ("no work finished, so there is no curve",)
    if not slowest.warm_up:
        apart = ", apart from faults" * any(run.faults for run in repeats.every)
        no_transient = (
            f"no warm-up is needed: the average across seeds is level from the start{apart}",
        )
        return problems or no_transient

    unit = "s" if subject.is_seconds else "time units" if subject.has_times else "values"
    length, argument = f"{number_text(slowest.warm_up)} {unit}", f"{slowest.warm_up:g}"
    if subject.clock_unit:  # a plain number would be read in the model's unit
        length = subject.formatter().time(slowest.warm_up)
        argument = repr(length)
    advice = f"pass `warm_up={argument}` to the sweep"
    settles = Note(
        clause(place, slowest, f"settles after a warm-up of {length}"),
        "drop the earlier values in the model function" if is_list else advice,
    )
    return (*problems, settles)
