"""`analytics.anomalies` for a sweep: the findings of `lab.anomalies`, with one row per period."""

from __future__ import annotations

import math
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies import wording
from foundation_lab.analytics.analyses.anomalies.analysis import (
    Summary,
    Tested,
    Verdict,
    curve_of,
    examine,
    judge,
)
from foundation_lab.analytics.analyses.anomalies.findings import (
    DROP,
    ERROR_RATE,
    Anomaly,
    as_pieces,
)
from foundation_lab.analytics.analyses.anomalies.unusual_periods import FAILING, SLOW
from foundation_lab.analytics.explore.query import Query, Scope
from foundation_lab.analytics.explore.source import Source
from foundation_lab.analytics.explore.study import Study, Variant
from foundation_lab.analytics.explore.subjects import Label, Subject
from foundation_lab.analytics.frames_api.detection.anomalies import selects_values
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.experiments.across_seeds import detections, mean_curves, result_frames, work
from foundation_lab.experiments.across_seeds.reruns import Run, repeat
from foundation_lab.presentation.prose import code, plain
from foundation_lab.presentation.values import NUMBER, SECONDS
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.results import Results


class _Examined(NamedTuple):
    measured: work.Subject
    scope: Scope
    summary: Summary


def anomalies(
    results: Results,
    column: str | None,
    by: str | Sequence[str],
    time: str,
    method: str | None,
    **rule: Any,
) -> pl.DataFrame:
    """Return a row for each significant period; `rule` has the arguments for single values."""
    if selects_values(method, column=column, **rule):
        cautions = [wording.ONLY_SINGLE_VALUES] * (method is None and column in (None, "duration"))
        return detections.unusual_values(results, column, by, time, rule, cautions=cautions)
    repeats = repeat(results, partial(_examine, by=by, time=time))
    variants = []
    for place, by_seed in enumerate(repeats.by_setting):
        if runs := list(by_seed.values()):
            name, summaries = result_frames.label(repeats, place), [run.summary for run in runs]
            unfinished = tuple(pair for run in runs for pair in run.scope.unfinished)
            scope = replace(runs[0].scope, unfinished=unfinished)
            variants.append(Variant(place, name, name and f"with {code(name)}", scope, summaries))
    verdict = judge(Study(Query(), variants, pl.DataFrame(), is_sweep=True))

    measured, periods = repeats.every[0].measured, list(_periods(verdict))
    rows = [
        dict(zip(measured.groups, subject.label.key, strict=True))
        | _row(parts)
        | {"seeds": len(subject.variant.replicates)}
        for subject, parts in periods
    ]
    lines = list(_lines(verdict, measured))
    about = AcrossSeeds(
        "anomalies",
        "Unusual periods",
        lead=(wording.headline(verdict),),
        outcome=verdict.outcome,
        cautions=tuple(wording.cautions(verdict)),
        lines=pl.concat(lines) if lines else None,
    )
    places = [subject.variant.index for subject, _ in periods]
    return detections.as_frame(
        repeats, places, rows, about, subject=measured, columns=detections.PERIODS
    )


def _examine(run: Run, by: str | Sequence[str], time: str) -> _Examined:
    """Search the groups that `work_in` forms, since they name the columns of the result."""
    measured, parts, period = work.work_in(run, None, by, time).with_times()
    if isinstance(run, Recording) and measured.groups == (work.STREAM,) and time == "time":
        source = Source.of(run, Query())
    else:
        subjects, unit = [], SECONDS if measured.is_seconds else NUMBER
        for part in parts:
            is_work = isinstance(run, Recording) or part.key == ("duration",)
            label = (
                Label(part.key, part.noun, unit=unit) if is_work else Label(part.key, "", "", unit)
            )
            pieces = as_pieces(part.times - is_work * part.values, part.values, ~part.is_ok)
            subjects.append(Subject(label, pieces, pl.DataFrame))
        write = measured.formatter(period[1])
        source = Source(run, Query(), Scope(measured.groups, period, write), subjects)
    return _Examined(measured, source.scope, examine(source))


def _periods(verdict: Verdict) -> Iterator[tuple[Tested, list[Anomaly]]]:
    """Yield the anomalies of each subject in time order; simultaneous ones form one period."""
    for subject in verdict.with_pools:
        found = [
            each
            for own, each in verdict.entries
            if own is subject and each.outcome is Outcome.FOUND
        ]
        dated = [each for each in found if not math.isnan(each.start)]
        periods: list[list[Anomaly]] = []
        for anomaly in sorted(dated, key=lambda each: each.start):
            if not periods or anomaly.start > max(each.end for each in periods[-1]):
                periods.append([])
            periods[-1].append(anomaly)
        yield from ((subject, parts) for parts in periods or [found] if parts)


def _row(parts: Sequence[Anomaly]) -> dict[str, Any]:
    row = {"found_in": max(len(each.inside) for each in parts)}
    if math.isnan(parts[0].start):
        return row
    by_finding = {
        {ERROR_RATE: FAILING, DROP: "low"}.get(each.kind, SLOW): each
        for each in sorted(parts, key=lambda each: each.size)
    }
    slow, failing = (by_finding.get(finding, parts[0]) for finding in (SLOW, FAILING))
    return row | {
        "time": min(each.start for each in parts),
        "end": max(each.end for each in parts),
        "finding": " and ".join(sorted(by_finding, reverse=True)),
        **detections.means_of(
            duration=[seed.p50 for seed in slow.inside],
            baseline=[seed.p50 for seed in slow.outside],
            error_ratio=[seed.error_rate for seed in failing.inside],
            usual_error_ratio=[seed.error_rate for seed in failing.outside],
        ),
    }


def _lines(verdict: Verdict, measured: work.Subject) -> Iterator[pl.DataFrame]:
    """Yield `AcrossSeeds.lines`: the median, the error rate, and any other changed metric."""
    affected = {entry.subject.label for entry in verdict.entries}
    for subject in sorted(verdict.with_pools, key=lambda own: own.label not in affected):
        has_failures = any(seed.profile.failures.any() for seed in subject.seeds)
        moved = [each.metric for own, each in verdict.entries if own.label == subject.label]
        for metric in dict.fromkeys(["p50", *[ERROR_RATE] * has_failures, *moved]):
            curve = curve_of(subject, metric)
            low, high = curve.band or np.full((2, len(curve.times)), np.nan)
            columns = {"time": curve.times, "value": curve.values, "low": low, "high": high}
            yield pl.DataFrame(columns, nan_to_null=True).with_columns(
                series=pl.lit(plain(curve.panel)),
                setting=pl.lit(curve.variant),
                unit=pl.lit(
                    mean_curves.unit_of(measured)
                    if curve.unit == subject.label.unit
                    else curve.unit
                ),
                group=pl.lit(subject.label.name),
            )
