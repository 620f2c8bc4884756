"""`percentiles` across seeds: those of the work of all runs together."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import polars as pl

from foundation_lab.analytics.analyses.percentiles.wording import listed
from foundation_lab.analytics.arguments import require_confidence
from foundation_lab.analytics.display import statistics_of
from foundation_lab.analytics.outcomes import is_large_change_of_share
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.analytics.stats.quantiles import NumberList, as_quantiles, quantile_names
from foundation_lab.experiments.across_seeds import result_frames
from foundation_lab.experiments.across_seeds.reruns import Run, repeat
from foundation_lab.experiments.across_seeds.work import Subject, work_in
from foundation_lab.formatting import share_text
from foundation_lab.presentation.prose import Note, code
from foundation_lab.presentation.values import NUMBER, SECONDS, Formatter
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.aggregates.tail_interval import reported_percentile

if TYPE_CHECKING:
    from foundation_lab.experiments.results import Results


class _Values(NamedTuple):
    """The values of one stream in one run, with their sum and the number of failures."""

    sample: Sample
    total: float
    failed: int


class _OfRun(NamedTuple):
    subject: Subject
    parts: dict[tuple[Any, ...], _Values]


def percentiles(
    results: Results,
    column: str,
    by: str | Sequence[str],
    q: float | NumberList,
    confidence: float | None,
) -> pl.DataFrame:
    """Return a row for each setting and stream; `analytics.percentiles` describes the arguments."""
    q = as_quantiles(q)
    names = quantile_names(q)
    confidence = result_frames.CONFIDENCE if confidence is None else require_confidence(confidence)
    repeats = repeat(results, partial(_of_run, column=column, by=by))
    subject = repeats.every[0].subject
    places, keys, rows, clauses, failing = [], [], [], [], []
    lacks_interval = False
    unit, write = SECONDS if subject.is_seconds else NUMBER, Formatter()
    for place, key, runs in result_frames.gathered(repeats, lambda found: found.parts):
        samples = [run.sample for run in runs]
        count = sum(sum(sample.counts) for sample in samples)
        found = [reported_percentile(samples, level, confidence) for level in q]
        lacks_interval |= any(interval.low is None for interval in found)
        extremes = min(one.low for one in samples), max(one.high for one in samples)
        mean = sum(run.total for run in runs) / count if count else None
        places.append(place)
        keys.append(key)
        rows.append(
            (
                *key,
                count,
                mean,
                *(extremes if count else (None, None)),
                *(interval.estimate for interval in found),
                *(end for interval in found for end in (interval.low, interval.high)),
                sum(bool(sample.counts) for sample in samples),
            )
        )
        name = code(" ".join(map(str, key)))
        if count:
            text = (
                f"{name} {subject.column}: {listed({names[-1]: found[-1].estimate}, unit, write)}"
            )
            clause = result_frames.with_setting(repeats, place, text)
            clauses.append((found[-1].estimate or 0.0, clause))
        if (failed := sum(run.failed for run in runs)) and "outcome" not in subject.groups:
            text = f"{name} percentiles include {share_text(failed / count)} failed work"
            failing.append((failed / count, result_frames.with_setting(repeats, place, text)))

    ends = [f"{name}_{end}" for name in names for end in ("low", "high")]
    schema = result_frames.key_schema(subject.groups, keys) | {"count": pl.Int64}
    schema |= dict.fromkeys(["mean", "min", "max", *names, *ends], pl.Float64) | {"seeds": pl.Int64}
    notes = [f"{share_text(confidence)} confidence intervals"]
    if lacks_interval:
        notes.append(
            f"an interval requires data from at least two seeds and {intervals.LEAST_BEYOND} "
            "samples beyond the percentile"
        )
    cautions = list(results.cautions)
    if failing:
        share, text = max(failing)
        remark = Note(text, "`lab.percentiles` excludes it")
        (cautions if is_large_change_of_share(0.0, share) else notes).append(remark)
    about = AcrossSeeds(
        "percentiles",
        f"Percentiles of {subject.column} by {' and '.join(subject.groups)}",
        column=subject.column,
        is_seconds=subject.is_seconds,
        seconds=statistics_of(pl.DataFrame(schema=schema)) if subject.is_seconds else (),
        groups=subject.groups,
        in_model_time=subject.in_model_time,
        lead=tuple(clause for _, clause in sorted(clauses)[-1:]),
        notes=tuple(notes),
        cautions=tuple(cautions),
    )
    return result_frames.answer(repeats, places, rows, schema, about)


def _of_run(run: Run, column: str, by: str | Sequence[str]) -> _OfRun:
    work = work_in(run, column, by)
    parts = {
        part.key: _Values(
            Sample.of(part.values), float(part.values.sum()), int((~part.is_ok).sum())
        )
        for part in work.parts
    }
    return _OfRun(work.subject, parts)
