"""`lab.histogram`, which counts the latencies behind `lab.percentiles` in equal bins."""

from __future__ import annotations

import math
from itertools import chain
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.histogram import wording
from foundation_lab.analytics.stats.bins import bin_numbers, edges_between
from foundation_lab.analytics.toolkit import (
    COUNT,
    MOST_ROWS,
    ROW_UNIT,
    SECONDS,
    Excerpt,
    Row,
    measure,
)
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.toolkit import Analysis, Replicate, Study, Survey
    from foundation_lab.stream_metrics.durations import Batch

MOST_BINS: Final = 500_000
"""The limit for all subjects together, which take a few seconds."""

_MOST_DISPLAYED: Final = 60
"""As in pandas. This fits a whole histogram with the default bins."""

_COLUMNS: Final = {"low": ROW_UNIT, "high": ROW_UNIT, "count": COUNT}


def conclude(study: Study, survey: Survey[Replicate]) -> Analysis:
    """Return each subject's bins in ascending order, starting with the slowest stream."""
    figures, bins = measure(study, "setting", "stream", metrics=["count"]), survey.query.bins
    subjects = list(zip(figures.keys, figures.tally.latencies.rows, strict=True))
    if bins * len(subjects) > MOST_BINS:
        raise ValueError(
            f"bins={bins} gives {bins * len(subjects):,} rows, but the limit is {MOST_BINS:,}. "
            "Use fewer bins, or select fewer streams with `stream`."
        )
    histograms, empty = [], []
    for (variant, label), seeds in subjects:
        if found := _bins(seeds, bins, are_seconds=label.unit == SECONDS):
            histograms.append([Row(variant, label, one, label.unit) for one in found])
        else:
            empty.append((variant, label))
    ranked = sorted(histograms, key=_importance, reverse=True)
    ranks = {own[0].label: rank for rank, own in reversed(list(enumerate(ranked)))}
    histograms.sort(key=lambda own: ranks[own[0].label])  # a stream's runs stay in their order
    rows = list(chain(*histograms))
    return survey.result(
        "histogram",
        wording.headline(histograms[0] if histograms else []),
        _COLUMNS,
        rows,
        footer=wording.footer(rows, is_sweep=survey.is_sweep),
        cautions=wording.on_empty(empty),
        excerpt=_displayed(histograms) if len(rows) > MOST_ROWS else None,
    )


def _bins(seeds: Sequence[Batch], count: int, *, are_seconds: bool) -> list[dict[str, float]]:
    if not seeds:
        return []
    low = float(min(seed.values.min() for seed in seeds))
    high = float(max(seed.values.max() for seed in seeds))
    total = sum(seed.size for seed in seeds)
    if math.isclose(low, high):  # NumPy would invent a range of ±0.5 around a constant
        return [{"low": low, "high": high, "count": total, "share": 1}]
    cuts, counted = edges_between(low, high, count), np.zeros(count, np.int64)
    for seed in seeds:
        numbers = bin_numbers(seed.values, cuts, are_seconds=are_seconds)
        counted += np.bincount(numbers, seed.counts, count).astype(np.int64)
    counts, edges = counted.tolist(), cuts.tolist()
    return [
        {"low": edges[place], "high": edges[place + 1], "count": own, "share": own / total}
        for place, own in enumerate(counts)
    ]


def _importance(bins: Sequence[Row]) -> tuple[bool, float]:
    """Rank declared entities and a dataframe's main column first, and then the slowest streams."""
    scope, label = bins[0].variant.scope, bins[0].label
    highest = bins[-1].values["high"] if label.noun else 0  # series may differ in their units
    return scope.leads(label) or label.name in scope.peers, highest


def _displayed(histograms: Sequence[Sequence[Row]]) -> Excerpt:
    """Choose the filled bins of the first histograms. A partial one would hide its tail."""
    places: list[int] = []
    offset = 0
    for number, bins in enumerate(histograms):
        filled = [offset + place for place, row in enumerate(bins) if row.values["count"]]
        if len(places) + len(filled) > _MOST_DISPLAYED:
            if not places:
                return Excerpt(filled[:_MOST_DISPLAYED], "with only the lowest bins")
            others = count_text(len(histograms) - number, "further histogram")
            return Excerpt(places, f"without empty bins and {others}")
        places += filled
        offset += len(bins)
    return Excerpt(places, "without empty bins")
