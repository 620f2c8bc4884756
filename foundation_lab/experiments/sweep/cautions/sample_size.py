"""Caveats for confidence intervals based on too few seeds or too few tail samples."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import numpy as np

from foundation_lab.analytics.run_metrics.metrics import RunMetric
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.harness.settings import SEEDS
from foundation_lab.experiments.sweep.cautions import run_length
from foundation_lab.experiments.sweep.cautions.listing import Settings, listed
from foundation_lab.prose import Note, code
from foundation_lab.recording.aggregates.intervals import LEAST_BEYOND, LEAST_RUNS
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.units.formatting import count_text

_FEW_SEEDS: Final = 5
"""With fewer seeds, one of two equal settings wins every seed more than 10 % of the time."""

_LONG_BURST: Final = 20
"""Even a half-idle queue delays a handful of requests at a time, so a short run may well miss the
tail. A run that should hold this many tail samples misses it only if bursts are far longer."""

_CHANCE: Final = 0.001
"""The significance level for clustering. It is strict because every setting is tested."""


def on_clustered_tails(settings: Settings, metrics: Iterable[RunMetric]) -> Iterator[str]:
    """Yield a caveat on the first percentile whose tail comes from only a few of the seeds.

    A busy queue produces its slow requests in rare, long bursts. If five runs hold 0, 0, 188, 12
    and 0 of the values beyond p99, the interval depends on two bursts rather than on 200 samples,
    and has probably not seen the worst ones.
    """
    for metric in metrics:
        texts, seeds = {}, 0
        for label, runs in settings.items():
            holders = tail_clusters(metric, runs)
            if holders and _has_long_bursts(metric, runs):
                texts[label] = f"{holders} of {len(runs):,} seeds"
                seeds = max(seeds, len(runs))
        if texts:
            yield Note(
                f"The tail beyond {code(metric.name)} comes from only {listed(texts, settings)}, "
                "so it is very uncertain",
                f"use longer runs, or `seeds={max(SEEDS, 2 * seeds)}`.",
            )
            return


def on_missing_intervals(settings: Settings, metrics: Sequence[RunMetric]) -> Iterator[str]:
    """Yield a caveat on each percentile that has several seeds, but too few values beyond it."""
    for metric in metrics:
        texts = {}
        for label, runs in settings.items():
            samples = _samples(metric, runs)
            size = _tail_size(metric, samples)
            if len(samples) >= LEAST_RUNS and size < LEAST_BEYOND and 0 < metric.q < 1:
                texts[label] = count_text(int(size), "tail sample")
        if texts:
            yield Note(
                f"{code(metric.name)} has only {listed(texts, settings)}, but a confidence "
                f"interval needs {LEAST_BEYOND}",
                "use longer runs or more seeds.",
            )


def on_few_seeds(settings: Settings, metric: RunMetric) -> Iterator[str]:
    """Yield a caveat if there are intervals, but too few seeds to base a decision on them."""
    seeds = min((len(metric.values(runs)) for runs in settings.values()), default=0)
    if LEAST_RUNS <= seeds < _FEW_SEEDS:
        yield Note(
            f"The intervals are based on only {seeds} seeds, which can miss an occasional bad run",
            f"pass `seeds={SEEDS}` to the sweep.",
        )


def tail_clusters(metric: RunMetric, runs: Sequence[Outcome]) -> int | None:
    """Return the number of runs that hold a percentile's tail, if they are too few."""
    samples = _samples(metric, runs)
    size = _tail_size(metric, samples)
    if size < LEAST_BEYOND:
        return None
    holders = _runs_with_tail(samples, metric.q)
    return holders if _is_clustered(holders, len(samples), size) else None


def _has_long_bursts(metric: RunMetric, runs: Sequence[Outcome]) -> bool:
    """Return whether a clustered tail is more than the brief queueing of a quiet system."""
    is_large = _tail_size(metric, _samples(metric, runs)) >= _LONG_BURST * len(runs)
    return is_large or any(run_length.cautions({"": runs}))


def _samples(metric: RunMetric, runs: Sequence[Outcome]) -> list[Sample]:
    """Return the non-empty samples behind a percentile. Other metrics have none."""
    samples = (run.samples.get(metric.source) for run in runs if metric.kind == "percentile")
    return [sample for sample in samples if sample is not None and sample.counts]


def _tail_size(metric: RunMetric, samples: Sequence[Sample]) -> float:
    return sum(sum(sample.counts) for sample in samples) * min(metric.q, 1 - metric.q)


def _is_clustered(holders: int, runs: int, tail_size: float) -> bool:
    """Return whether too few runs hold a tail, and fewer than independent values would leave."""
    if holders >= LEAST_BEYOND or holders > math.ceil(runs / 2):
        return False
    return math.comb(runs, holders) * math.pow(holders / runs, tail_size) < _CHANCE


def _runs_with_tail(samples: Sequence[Sample], q: float) -> int:
    """Return the number of runs that reach the sketch bucket of the pooled quantile."""
    places = np.concatenate([sample.places for sample in samples])
    order = np.argsort(places)
    cumulative = np.concatenate([sample.counts for sample in samples])[order].cumsum()
    bucket = int(places[order][cumulative.searchsorted(q * cumulative[-1])])
    if q < 1 - q:
        return sum(min(sample.places) <= bucket for sample in samples)
    return sum(max(sample.places) >= bucket for sample in samples)
