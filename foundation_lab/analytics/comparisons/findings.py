"""Converts tested effects to `Change` records, using the measures and units of that class."""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import replace
from itertools import combinations
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.analytics.comparisons.cells import SLOW
from foundation_lab.analytics.comparisons.effects import LATENCIES, differences, interval_of
from foundation_lab.analytics.comparisons.replicates import share_above
from foundation_lab.analytics.comparisons.result import Change
from foundation_lab.analytics.fault_effects.comparison import DELAYS
from foundation_lab.analytics.streams.significance import change_size
from foundation_lab.recording.work.kinds import JOURNEYS
from foundation_lab.stream_metrics.metrics import KEY_TAILS
from foundation_lab.stream_metrics.open_figures import nearest

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Sequence

    from foundation_lab.analytics.comparisons.effects import TestedChange
    from foundation_lab.analytics.comparisons.replicates import Contrast, Values

_MEASURES: Final[dict[str, Any]] = {"p50": "latency", "mean": "wait"}
"""The `Change.measure` for each metric that a finding reports, where the two names differ."""

_SKETCH_ERROR: Final = 1.02
"""A very large sweep may round a latency up by this factor, which must not make it an outlier."""


def finding_of(effect: TestedChange, *, in_model_time: bool, is_tolerated: bool = False) -> Change:
    """Convert an effect to a `Change`."""
    stream, metric = effect.stream, effect.metric
    if metric in KEY_TAILS:
        stream, metric = _outliers(effect), "tail"
    elif metric == "in_flight":
        metric = "wait"
    changes = differences(stream, metric)
    _, low, high, _ = interval_of(stream, changes, effect.level)
    ends = np.array([-math.inf if low is None else low, math.inf if high is None else high])
    before, after = nearest(*stream.values[metric])
    if metric in LATENCIES or before < 0:
        factor = after / before if before > 0 else math.exp(change_size(metric, before, after))
        with np.errstate(over="ignore"):
            ends = np.exp(ends)
    elif before:
        factor, ends = after / before, np.maximum(1 + ends / before, 0)
    else:  # a rise from 0 has no ratio
        factor, ends = (math.inf, np.array([0, math.inf])) if after else (1.0, np.ones(2))
    return Change(
        measure=_MEASURES.get(metric, metric),
        slice=stream.slice,
        conditions=stream.conditions,
        before=stream.values[metric][0],
        after=stream.values[metric][1],
        ratio=factor,
        low=min(float(ends[0]), factor),
        high=max(float(ends[1]), factor),
        requests=counted_by(metric, effect.stream.values),
        noun=stream.noun,
        in_model_time=in_model_time,
        setting=stream.setting,
        seeds=int(np.sum(~np.isnan(changes))) * stream.has_seeds,
        agreeing=int(np.sum(changes * (after - before) > 0)) * stream.has_seeds,
        is_tolerated=is_tolerated,
    )


def counted_by(metric: str, values: Values, *, is_later: bool = True) -> int:
    """Return the number of items that a metric describes on one side."""
    if metric == "errors":
        return int(values["count"][is_later] - values["stuck"][is_later])
    return int(values["succeeded" if metric in {*LATENCIES, "tail"} else "started"][is_later])


def without_repeats(changes: Iterable[Change], known: Sequence[Change] = ()) -> list[Change]:
    """Drop changes that duplicate a known or earlier one, such as the tail of a slowdown."""
    seen = ChangeIndex(known)
    kept: list[Change] = []
    for change in changes:
        if not seen.covers(change):
            seen.add(change)
            kept.append(change)
    return kept


def without_copies(changes: Sequence[Change]) -> tuple[Change, ...]:
    """Drop the changes of journeys that have the very figures of a change in one of their parts."""
    parts = defaultdict(list)
    for each in (change for change in changes if change.noun != JOURNEYS.noun):
        parts[each.measure, each.setting, each.period].append((each.before, each.after))
    figures = {terms: np.array(pairs, float) for terms, pairs in parts.items()}

    def is_copy(change: Change) -> bool:
        others = figures.get((change.measure, change.setting, change.period), np.empty((0, 2)))
        return bool(np.isclose((change.before, change.after), others).all(axis=1).any())

    return tuple(each for each in changes if each.noun != JOURNEYS.noun or not is_copy(each))


class ChangeIndex:
    """Changes, indexed so that those of a thousand tenants need not be compared in pairs.

    A change repeats one of its kind if they agree on the conditions that both have. So one with a
    client and a tenant is filed under both, under each alone, and under neither.
    """

    def __init__(self, changes: Iterable[Change]) -> None:
        self._filed: dict[Hashable, dict[frozenset[str], set[Hashable]]] = defaultdict(dict)
        for change in changes:
            self.add(change)

    def add(self, change: Change) -> None:
        """File a change."""
        pairs = change.conditions.items()
        filed = self._filed[_kind_of(change)].setdefault(frozenset(change.conditions), set())
        for count in range(len(pairs) + 1):
            filed.update(map(frozenset, combinations(pairs, count)))

    def covers(self, change: Change) -> bool:
        """Return whether a change repeats one that was added."""
        return any(
            frozenset(pair for pair in change.conditions.items() if pair[0] in names) in filed
            for names, filed in self._filed[_kind_of(change)].items()
        )


def _kind_of(change: Change) -> Hashable:
    topic = "delay" if change.measure in DELAYS else change.measure
    return topic, change.setting, change.noun, change.ratio > 1


def _outliers(effect: TestedChange) -> Contrast:
    """Return a stream whose p99 changed, with the fraction of slow outliers as its only metric.

    If the default outlier threshold does not reveal the change, the lower p99 is the threshold.
    """
    stream = effect.stream
    usual = replace(stream, only=share_above(SLOW * stream.values["p95"][0]))
    changes = differences(usual, "tail")
    low = interval_of(stream, changes if effect.rose else -changes).low
    if low is not None and low > 0:
        return usual
    lower, higher = sorted([effect.before, effect.after])
    return replace(stream, only=share_above(min(lower * _SKETCH_ERROR, (lower + higher) / 2)))
