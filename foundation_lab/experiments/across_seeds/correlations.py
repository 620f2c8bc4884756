"""`analytics.correlations` of a sweep: the pooled pairs of each setting, as one frame."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import polars as pl

from foundation_lab.analytics.analyses.correlations import wording
from foundation_lab.analytics.analyses.correlations.pooling import POOLED, pooled
from foundation_lab.analytics.analyses.correlations.ranking import Finding, findings_of, in_order
from foundation_lab.analytics.frames_api.relations.correlation_matrix import compare
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.experiments.across_seeds import result_frames
from foundation_lab.experiments.across_seeds.reruns import Run, repeat

if TYPE_CHECKING:
    from foundation_lab.analytics.analyses.correlations.evidence import Evidence
    from foundation_lab.experiments.results import Results


def correlations(results: Results, **options: Any) -> pl.DataFrame:
    """Return a row for each setting and pair; `analytics.correlations` describes the arguments."""
    repeats = repeat(results, partial(_of_run, **options))
    _, in_model_time = repeats.every[0]
    settings = [[run for run, _ in by_seed.values()] for by_seed in repeats.by_setting]
    places, rows, leading = [], [], {}
    for place, (runs, pairs) in enumerate(zip(settings, pooled(settings), strict=True)):
        if runs:
            findings = findings_of(runs, pairs)
            rows += _sorted(pairs, findings, runs[0]).to_dicts()
            places += [place] * len(pairs)
            leading[place] = findings[0]
    place, first = min(leading.items(), key=lambda item: item[1].rank)
    headline = wording.headline(first, in_model_time=in_model_time)
    about = AcrossSeeds(
        "correlations",
        "Correlations of series",
        seconds=("lag",),
        main_columns=("first", "second", "lag", "correlation", "low", "high", "agreeing", "seeds"),
        in_model_time=in_model_time,
        lead=(result_frames.with_setting(repeats, place, headline),),
        outcome=first.outcome or Outcome.NOT_FOUND,
        cautions=(wording.on_doubt(is_sweep=True),) if first.outcome == Outcome.UNDECIDED else (),
    )
    return result_frames.answer(repeats, places, rows, POOLED, about)


def _of_run(run: Run, **options: Any) -> tuple[Evidence, bool]:
    comparison = compare(run, is_replicate=True, **options)
    return comparison.evidence, comparison.timed.about.in_model_time


def _sorted(pairs: pl.DataFrame, findings: list[Finding], run: Evidence) -> pl.DataFrame:
    if run.degradations:
        return in_order(pairs, findings)
    keys = "is_repeat", pl.col("significant").ne_missing(other=True), -pl.col("correlation").abs()
    return pairs.sort(keys, maintain_order=True)
