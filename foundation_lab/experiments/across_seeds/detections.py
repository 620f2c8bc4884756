"""Changes of level and unusual single values across seeds: what most seeds show at the same time.

Each stream of each run is searched as usual. A large rise that one run leaves undecided counts,
too: if most seeds have it at the same time, it is no chance.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from statistics import fmean, median
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.analyses.anomalies.coincidences import (
    NEARLY_ALL,
    PLACES,
    SOME,
    Span,
    coinciding,
)
from foundation_lab.analytics.arguments import require_count, require_positive
from foundation_lab.analytics.frames_api.detection.captions import in_unit
from foundation_lab.analytics.frames_api.series.levels import find_levels
from foundation_lab.analytics.outcomes import Outcome, is_large_change, is_large_change_of_share
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.analytics.stats.excursions import FEWEST_AFFECTED
from foundation_lab.experiments.across_seeds import mean_curves, result_frames
from foundation_lab.experiments.across_seeds.reruns import Repeats, Run, repeat
from foundation_lab.experiments.across_seeds.work import Part, Subject, Work, work_in
from foundation_lab.formatting import share_text
from foundation_lab.presentation.prose import Note
from foundation_lab.presentation.values import SHARE
from foundation_lab.recording.aggregates.intervals import LEAST_RUNS

if TYPE_CHECKING:
    from foundation_lab.experiments.results import Results

_Row = dict[str, Any]

_MOST_VALUES: Final = 2_000
"""A run with more values is searched for changes in windows. Its times are no less exact than they
differ between seeds, and the search of each run takes milliseconds instead of seconds."""

_IS_DOUBT: Final = "is_doubt"
"""The key that marks a finding which its own run left undecided."""

_COUNTS: Final = {"found_in": pl.Int64, "seeds": pl.Int64}
_FIGURES: Final = ("duration", "baseline", "error_ratio", "usual_error_ratio")
_ENDS: Final = ("duration_low", "duration_high", "error_ratio_low", "error_ratio_high")
PERIODS: Final = {
    **dict.fromkeys(("time", "end"), pl.Float64),
    "finding": pl.String,
    **dict.fromkeys((*_FIGURES, *_ENDS), pl.Float64),
}
_CHANGES: Final = {
    **dict.fromkeys(("time", "low", "high", "before", "after"), pl.Float64),
    **dict.fromkeys(("measure", "unit"), pl.String),
}


class _Searched(NamedTuple):
    """One stream in one run.

    Attributes:
        part: Its names, without its values.
        findings: Its rows, by their sort. Only findings of one sort can coincide.
        levels: The median of its values over time.
        failures: The share of its failures over time.
        failed: That share in the whole run.
        is_judged: Whether it has enough values for the search.
    """

    part: Part
    findings: dict[object, list[_Row]]
    levels: mean_curves.Course
    failures: mean_curves.Course
    failed: float
    is_judged: bool


class _OfRun(NamedTuple):
    subject: Subject
    period: tuple[float, float]
    parts: dict[tuple[Any, ...], _Searched]


class _Detection(NamedTuple):
    """What differs between the two analyses.

    Attributes:
        about: The name and the title.
        noun: The words for one finding.
        columns: Those of its rows.
        combined: Returns the row of the findings of several seeds.
        described: Returns a row in words, given its stream and the unit of the values.
        is_large: Returns whether a row matters even if it may be chance.
        is_rare: Whether a healthy run usually has no finding.
    """

    about: AcrossSeeds
    noun: str
    columns: dict[str, Any]
    combined: Callable[[Sequence[_Row]], _Row]
    described: Callable[[_Row, Part, str], str]
    is_large: Callable[[_Row], bool]
    is_rare: bool = True


def unusual_values(
    results: Results,
    column: str | None,
    by: str | Sequence[str],
    time: str,
    rule: dict[str, Any],
    *,
    cautions: Sequence[str],
) -> pl.DataFrame:
    """Return a row for each unusual value that most seeds share; see `analytics.anomalies`."""
    search = partial(_unusual_values, **rule)
    repeats = repeat(results, partial(_of_run, search=search, column=column, by=by, time=time))
    about = AcrossSeeds("anomalies", "Unusual values", cautions=tuple(cautions))
    detection = _Detection(
        about, "unusual values", PERIODS, _value, _value_text, bool, is_rare=False
    )
    return _answer(repeats, detection)


def change_points(
    results: Results,
    column: str,
    by: str | Sequence[str],
    time: str,
    *,
    least: int,
    strictness: float,
) -> pl.DataFrame:
    """Return a row for each change that most seeds share; see `analytics.change_points`."""
    least = require_count("least", least, least=2)
    search = partial(_changes, least=least, strictness=require_positive("strictness", strictness))
    repeats = repeat(results, partial(_of_run, search=search, column=column, by=by, time=time))
    about = AcrossSeeds("change_points", "Changes of level")
    noun = "a change of level"
    return _answer(
        repeats, _Detection(about, noun, _CHANGES, _change, _change_text, _is_large_step)
    )


def as_frame(
    repeats: Repeats[Any],
    places: Sequence[int],
    rows: Sequence[_Row],
    about: AcrossSeeds,
    *,
    subject: Subject,
    columns: dict[str, Any],
) -> pl.DataFrame:
    """Return findings as a frame: the settings at `places`, the groups, `columns` and the seeds."""
    times = [name for name in ("duration", "baseline", *_ENDS[:2]) if subject.is_seconds]
    about = replace(
        about,
        column=subject.column,
        is_seconds=subject.is_seconds,
        seconds=[name for name in times if name in columns],
        moments=("low", "high") if subject.clock_unit else about.moments,
        groups=subject.groups,
        main_columns=(*subject.groups, *(name for name in columns if name not in _ENDS), *_COUNTS),
        in_model_time=subject.in_model_time,
        clock_unit=subject.clock_unit,
    )
    keys = [tuple(row[name] for name in subject.groups) for row in rows]
    schema = result_frames.key_schema(subject.groups, keys) | columns | _COUNTS
    return result_frames.answer(
        repeats, places, [dict.fromkeys(schema) | row for row in rows], schema, about
    )


def means_of(**seeds: Sequence[float]) -> _Row:
    """Return the mean of some columns of `PERIODS` across seeds, with its confidence interval."""
    row: _Row = {}
    for name, values in seeds.items():
        mean = mean_curves.mean_of(
            np.array(values), result_frames.CONFIDENCE, is_share=name.endswith("_ratio")
        )
        row |= dict(zip((name, f"{name}_low", f"{name}_high"), mean, strict=True))
    return {name: value for name, value in row.items() if name in PERIODS}


# -- The answer ------------------------------------------------------------------------------------


def _answer(repeats: Repeats[_OfRun], detection: _Detection) -> pl.DataFrame:
    subject = repeats.every[0].subject
    places, rows, outcomes = [], [], []
    lead: list[str] = []
    minor: list[str] = []
    cautions = list(detection.about.cautions)
    notes: list[str] = []
    lines: dict[bool, list[pl.DataFrame]] = {True: [], False: []}
    for place, key, runs in result_frames.gathered(repeats, lambda found: found.parts):
        by_seed = repeats.by_setting[place]
        verdict = _judged(detection, key, by_seed)
        places += [place] * len(verdict.rows)
        rows += [dict(zip(subject.groups, key, strict=True)) | row for row in verdict.rows]
        outcomes.append(verdict.outcome)
        for texts, own in (
            (lead, verdict.lead),
            (minor, verdict.minor),
            (cautions, verdict.cautions),
            (notes, verdict.notes),
        ):
            texts += [result_frames.with_setting(repeats, place, text) for text in own]
        lines[bool(verdict.rows)] += _lines(runs, subject, result_frames.label(repeats, place))

    outcome = Outcome.of_all(outcomes)
    if outcome is Outcome.NOT_FOUND:
        lead = [f"at no time do most seeds have {detection.noun}"]
    drawn = [*lines[True], *lines[False]]
    about = replace(
        detection.about,
        lead=result_frames.first_of([*lead, *minor], "row"),
        notes=result_frames.first_of(notes, "note"),
        outcome=outcome,
        cautions=result_frames.first_of(cautions, "caution"),
        lines=pl.concat(drawn) if drawn else None,
    )
    return as_frame(repeats, places, rows, about, subject=subject, columns=detection.columns)


class _Verdict(NamedTuple):
    """The rows of one stream with one setting, and the clauses for their caption.

    The clauses on `minor` findings follow those in the `lead` of all streams.
    """

    outcome: Outcome
    rows: list[_Row]
    lead: list[str]
    minor: list[str]
    cautions: list[str]
    notes: list[str]


def _judged(detection: _Detection, key: tuple[Any, ...], by_seed: dict[int, _OfRun]) -> _Verdict:
    searched = {seed: run.parts[key] for seed, run in by_seed.items() if key in run.parts}
    first_run, seeds = next(iter(by_seed.values())), len(by_seed)
    subject, part = first_run.subject, next(iter(searched.values())).part
    length = median(run.period[1] - run.period[0] for run in by_seed.values())

    def text(row: _Row) -> str:
        what = detection.described(row, part, mean_curves.unit_of(subject))
        return f"{_when(row, subject, length)}, {what}"

    rows, scattered = [], []
    for sort in dict.fromkeys(sort for own in searched.values() for sort in own.findings):
        spans = [
            _span(seed, row, length)
            for seed, own in searched.items()
            for row in own.findings.get(sort, ())
        ]
        groups, rest = coinciding(spans, seeds, length)
        # A rise that neither its own run nor the other seeds support is a chance queue.
        scattered += [span for span in rest if not span.row.get(_IS_DOUBT)]
        rows += [
            detection.combined([span.row for span in group])
            | {"found_in": len(group), "seeds": seeds}
            for group in groups
        ]
    rows.sort(key=lambda row: row["time"])
    lead: list[str] = []
    minor: list[str] = []
    for row in rows:
        clause = f"{result_frames.in_seeds(row['found_in'], seeds)}, {text(row)}"
        (lead if detection.is_large(row) else minor).append(clause)
    cautions, notes = list(_on_missing_work(list(searched.values()), seeds)), []
    is_doubtful = bool(cautions)

    if scattered and detection.is_rare:
        large = [span for span in scattered if detection.is_large(span.row)]
        example = max(large or scattered, key=lambda span: span.end - span.start)
        count = len({span.seed for span in scattered})
        clause = (
            f"the {part.words} have {detection.noun} at {'other' if rows else 'varying'} times "
            f"{result_frames.in_seeds(count, seeds)}; with seed {example.seed}, {text(example.row)}"
        )
        is_common = len({span.seed for span in large}) >= max(SOME * seeds, LEAST_RUNS)
        if not rows and count >= NEARLY_ALL * seeds:
            rows.append(dict.fromkeys(detection.columns) | {"found_in": count, "seeds": seeds})
            lead.append(clause)
        elif is_common:
            is_doubtful = True
            cautions.append(f"undecided: {clause}")
        else:
            notes.append(clause)

    failed = fmean(own.failed for own in searched.values())
    if not rows and is_large_change_of_share(0.0, failed):
        cautions.append(
            f"{share_text(failed)} of the {part.words} failed, with no consistent timing across "
            "seeds"
        )
    drifting = sum(_drifts(own.levels) for own in searched.values())
    if not rows and drifting >= NEARLY_ALL * seeds:
        cautions.append(
            f"the {part.series} changes gradually {result_frames.in_seeds(drifting, seeds)}"
        )
    outcome = Outcome.of(is_significant=bool(rows), is_large=is_doubtful)
    return _Verdict(outcome, rows, lead, minor, cautions, notes)


def _on_missing_work(runs: Sequence[_Searched], seeds: int) -> Iterator[str]:
    """Yield the reasons why a search of the work that ended cannot show that nothing is there."""
    words = runs[0].part.words
    if hanging := sum(run.part.overdue > 0 for run in runs):
        yield f"some {words} never finished {result_frames.in_seeds(hanging, seeds)}"
    if not any(run.is_judged for run in runs):
        yield Note(f"there are too few {words} to establish a baseline", "use longer runs")


def _drifts(levels: mean_curves.Course) -> bool:
    """Return whether the last quarter of a run lies far from its first."""
    known = levels.values[np.isfinite(levels.values)]
    quarter = len(known) // 4
    return quarter > 0 and is_large_change(known[:quarter].mean(), known[-quarter:].mean())


def _span(seed: int, row: _Row, length: float) -> Span:
    """Return the time of a finding, which is no shorter than one of the `PLACES` of its run."""
    start: float = row["time"]
    end: float = row.get("end", start)
    room = max(length / PLACES - (end - start), 0) if "end" in row else 2 * length / PLACES
    return Span(seed, start - room / 2, end + room / 2, row)


def _when(row: _Row, subject: Subject, length: float) -> str:
    start, end = row["time"], row.get("end")
    if subject.in_model_time:
        return f"at time {start:,.4g}" if end is None else f"from time {start:,.4g} to {end:,.4g}"
    clock = subject.formatter(length).clock
    return f"at {clock.text(start)}" if end is None else f"from {clock.period(start, end)}"


def _lines(runs: Sequence[_Searched], subject: Subject, setting: str) -> list[pl.DataFrame]:
    part, level = runs[0].part, result_frames.CONFIDENCE
    medians = [run.levels for run in runs]
    lines = [
        mean_curves.line(
            medians, f"median {part.series}", setting, mean_curves.unit_of(subject), level
        )
    ]
    if any(run.failed for run in runs):
        shares = [run.failures for run in runs]
        lines.append(
            mean_curves.line(shares, f"failures of the {part.words}", setting, SHARE, level)
        )
    return [line.with_columns(group=pl.lit(" ".join(map(str, part.key)))) for line in lines]


# -- Single values ---------------------------------------------------------------------------------


def _unusual_values(part: Part, _: Work, **rule: Any) -> tuple[dict[object, list[_Row]], bool]:
    points = pl.DataFrame({"time": part.times, "duration": part.values})
    findings: dict[object, list[_Row]] = {}
    for row in analytics.anomalies(points, "duration", **rule).to_dicts():
        finding = "high" if row["score"] > 0 else "low"
        findings.setdefault(finding, []).append(row | {"end": row["time"], "finding": finding})
    return findings, len(points) > rule["min_points"]


def _value(rows: Sequence[_Row]) -> _Row:
    time = median(row["time"] for row in rows)
    means = means_of(**{name: [row[name] for row in rows] for name in ("duration", "baseline")})
    return {"time": time, "end": time, "finding": rows[0]["finding"], **means}


def _value_text(row: _Row, part: Part, unit: str) -> str:
    before, after = (in_unit(row[name] or 0.0, unit) for name in ("baseline", "duration"))
    return f"the {part.series} went from {before} to {after}"


# -- Changes ---------------------------------------------------------------------------------------


def _changes(
    part: Part, work: Work, least: int, strictness: float
) -> tuple[dict[object, list[_Row]], bool]:
    series = {work.subject.column: (part.values, mean_curves.unit_of(work.subject))}
    if (~part.is_ok).sum() >= FEWEST_AFFECTED:  # work that fails at once would only look faster
        series["failures"] = 1.0 - part.is_ok, SHARE
    findings: dict[object, list[_Row]] = {}
    for measure, (values, unit) in series.items():
        is_finite = np.isfinite(values)
        times, known = part.times[is_finite], values[is_finite]
        levels = find_levels(known, least, strictness, most=_MOST_VALUES)
        steps = [(change.place, change.before, change.after) for change in levels.changes]
        if (rise := levels.undecided) is not None:
            usual, level = float(np.delete(known, rise).mean()), float(known[rise].mean())
            edges = (rise.start, usual, level), (rise.stop, level, usual)
            steps += [edge for edge in edges if least <= edge[0] <= len(known) - least]
        for place, before, after in steps:
            row = {"time": times[place], "before": before, "after": after}
            row |= {"measure": measure, "unit": unit, _IS_DOUBT: not levels.changes}
            findings.setdefault((measure, after > before), []).append(row)
    return findings, len(part.values) >= 2 * least


def _change(rows: Sequence[_Row]) -> _Row:
    times = np.array([row["time"] for row in rows])
    found = mean_curves.mean_of(times, result_frames.CONFIDENCE, is_share=False)
    levels = {name: fmean(row[name] for row in rows) for name in ("before", "after")}
    names = {name: rows[0][name] for name in ("measure", "unit")}
    return names | dict(zip(("time", "low", "high"), found, strict=True)) | levels


def _change_text(row: _Row, part: Part, _: str) -> str:
    before, after = (in_unit(row[name], row["unit"]) for name in ("before", "after"))
    what = f"failures of the {part.words}" if row["unit"] == SHARE else f"mean {part.series}"
    return (
        f"the {what} {'rose' if row['after'] > row['before'] else 'fell'} from {before} to {after}"
    )


def _is_large_step(row: _Row) -> bool:
    is_large = is_large_change_of_share if row["unit"] == SHARE else is_large_change
    return is_large(row["before"], row["after"])


# -- In the worker ---------------------------------------------------------------------------------


def _of_run(
    run: Run,
    search: Callable[[Part, Work], tuple[dict[object, list[_Row]], bool]],
    column: str | None,
    by: str | Sequence[str],
    time: str,
) -> _OfRun:
    work = work_in(run, column, by, time).with_times()
    parts = {}
    for part in work.parts:
        findings, is_judged = search(part, work)
        failures = 1.0 - part.is_ok
        parts[part.key] = _Searched(
            part.without_values(),
            findings,
            mean_curves.Course.of(
                part.times[part.is_ok], part.values[part.is_ok], work.period, np.median
            ),
            mean_curves.Course.of(part.times, failures, work.period, np.mean),
            float(failures.mean()) if len(failures) else 0.0,
            is_judged,
        )
    return _OfRun(work.subject, work.period, parts)
