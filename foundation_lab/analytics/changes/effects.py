"""Tests stream metrics for a change, using seeds or the sections of one run as replicates."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.changes.cells import BLOCKS
from foundation_lab.analytics.changes.replicates import ratio
from foundation_lab.analytics.fault_effects.degradation import TOLERANCE
from foundation_lab.analytics.outcomes import Outcome, is_large_change, is_large_change_of_share
from foundation_lab.analytics.streams.significance import (
    SMALLEST_CHANGE,
    change_size,
    log_ratios,
    mean_effect,
    paired_test,
)
from foundation_lab.measures.durations import Batch, percentiles_of
from foundation_lab.measures.metrics import KEY_PERCENTILES, KEY_TAILS, QUANTILES
from foundation_lab.measures.open_figures import nearest, went
from foundation_lab.recording.aggregates.intervals import Interval, holm
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.analytics.changes.replicates import Contrast, Values
    from foundation_lab.analytics.stats.floats import Numbers

LATENCIES: Final = (*KEY_PERCENTILES, "mean")

PART_OF: Final = {
    **dict.fromkeys(("unfinished", "errors"), "errors"),
    **dict.fromkeys(("latency", "p50"), "latency"),
    **dict.fromkeys(("tail", *KEY_TAILS), "tail"),
    **dict.fromkeys(("wait", "mean", "in_flight"), "latency"),
    "rate": "traffic",
}
"""The value of the argument `measures` that selects each metric or measure."""

_TESTED: Final = ("errors", "unfinished", *LATENCIES, "in_flight", "rate")
"""The error rate is tested in two parts: failed work and stuck work."""

_NEED_SEEDS: Final = {"unfinished", "in_flight", "rate"}
"""Metrics of a run as a whole. For two single runs, `fault_effects` tests them instead."""

_FOLLOW_UP_RISK: Final = 0.01

_REPLAY_RISK: Final = 0.4
_OTHER_SEED_RISK: Final = 0.004
"""The part of the false alarm rate that the test over sections may use. Sections are not quite
independent, and runs with different seeds also differ in their slow waves of load."""


class Effect(NamedTuple):
    """The result of testing one metric of one stream for a change.

    Attributes:
        stream, metric: What was tested.
        before, after: The values over all work, as near to each other as their bounds allow.
        outcome: Whether the change is significant, or at least large enough to be inconclusive.
        level: The confidence level of the test, corrected for multiple comparisons.
        is_survivor_bias: Whether latency differs, but perhaps mostly because slow work failed.
    """

    stream: Contrast
    metric: str
    before: float
    after: float
    outcome: Outcome
    level: float
    is_survivor_bias: bool

    @property
    def rose(self) -> bool:
        """Whether the metric is higher after the change."""
        return self.after > self.before

    @property
    def exceeds_tolerance(self) -> bool:
        """Whether the change is large enough for a regression between two single runs."""
        return exceeds_tolerance(self.before, self.after, is_share=self.metric == "errors")


def exceeds_tolerance(before: float, after: float, *, is_share: bool) -> bool:
    """Return whether two values differ materially. A share near 1 is judged by its complement."""
    low, high = sorted([before, after])
    return high - low > TOLERANCE * (min(low, 1 - low) if is_share else low)


def confidence_of_sections(confidence: float, *, is_replay: bool) -> float:
    """Return the level at which to test the sections of two runs, for an overall `confidence`."""
    return 1 - (1 - confidence) * (_REPLAY_RISK if is_replay else _OTHER_SEED_RISK)


def effects_of(
    streams: Sequence[Contrast], measures: Collection[str], confidence: float
) -> list[Effect]:
    """Test each metric that is defined on both sides, with Holm's correction across all tests.

    Single runs have little statistical power. Once they are known to differ, the remaining tests
    need no correction (Fisher's protected test), which also reveals the other side of a trade-off.
    """
    tests = [
        (stream, metric)
        for stream in streams
        for metric in _TESTED
        if PART_OF[metric] in measures and _is_testable(stream, metric)
    ]
    p_values = [_p_value(*test) for test in tests]
    verdicts, known = holm(p_values, confidence), np.array(p_values, np.float64)
    is_protected = any(verdicts) and not streams[0].has_seeds
    effects = []
    for (stream, metric), p_value, verdict in zip(tests, known, verdicts, strict=True):
        passes = p_value < 1 - confidence if is_protected else verdict
        rivals = 1 if is_protected else int(np.sum(known >= (p_value if passes else 0)))
        level = 1 - (1 - confidence) / max(rivals, 1)
        effects.append(_effect(stream, metric, level, passes=bool(passes)))
    return effects


def reported_metrics(effects: Sequence[Effect], stream: Contrast) -> set[str]:
    """Return the metrics of a stream whose change is significant or inconclusive."""
    own = (effect for effect in effects if effect.stream is stream)
    return {effect.metric for effect in own if effect.outcome is not Outcome.NOT_FOUND}


def has_changed(stream: Contrast, metric: str) -> bool:
    """Test a further metric of a stream that is already known to have changed."""
    p_value = _p_value(stream, metric)
    is_visible = abs(change_size(metric, *least_change(stream.values, metric))) >= SMALLEST_CHANGE
    return is_visible and p_value is not None and p_value < _FOLLOW_UP_RISK


def least_change(values: Values, metric: str) -> tuple[float, float]:
    """Return a metric before and after, as near to each other as unknown outcomes allow."""
    before, after = nearest(*values[metric])
    # The bounds of `errors` let that work succeed or hang, but it may also fail.
    is_open = metric == "errors" and any(
        isinstance(one, OpenFigure) for one in values["error_rate"]
    )
    if is_open and not went(*values["error_rate"], up=after > before):
        return before, before
    return before, after


def differences(stream: Contrast, metric: str) -> Numbers:
    """Return the change in each replicate: a log ratio for latency, and otherwise a difference."""
    before, after = stream.values[metric]
    old, new = stream.in_replicates(metric, rose=after > before)
    return log_ratios(old, new) if metric in LATENCIES else np.asarray(new - old)


def interval_of(stream: Contrast, changes: Numbers, confidence: float = 0.95) -> Interval:
    """Return the mean of `differences`, with its confidence interval and p-value."""
    return mean_effect(changes, confidence, are_sections=not stream.has_seeds)


def _is_testable(stream: Contrast, metric: str) -> bool:
    before, after = stream.values[metric]
    if not math.isfinite(before + after) or (metric in _NEED_SEEDS and not stream.has_seeds):
        return False
    # More load alone keeps more work in flight.
    return metric != "in_flight" or stream.has_backlog[after > before]


def _p_value(stream: Contrast, metric: str) -> float | None:
    """Return the p-value of the change in all work, or ``None`` if it cannot be tested."""
    changes = differences(stream, metric)
    known = changes[~np.isnan(changes)]
    if not known.any() or (not stream.has_seeds and len(known) < BLOCKS / 2):
        return None
    before, after = least_change(stream.values, metric)
    return paired_test(known, after - before, 0.95, are_sections=not stream.has_seeds).p_value


def _effect(stream: Contrast, metric: str, level: float, *, passes: bool) -> Effect:
    before, after = least_change(stream.values, metric)
    size = abs(change_size(metric, before, after))
    is_significant = passes and size >= SMALLEST_CHANGE
    is_bias = is_spurious = False
    if metric in LATENCIES and (is_significant or size > math.log1p(TOLERANCE)):
        is_bias, is_spurious = _survivor_bias(stream, metric, rose=after > before)
    is_large = is_large_change_of_share if PART_OF[metric] == "errors" else is_large_change
    outcome = Outcome.of(
        is_significant=is_significant and not is_spurious,
        is_large=is_large(before, after) and not is_spurious and metric != "in_flight",
    )
    return Effect(stream, metric, before, after, outcome, level, is_bias)


def _survivor_bias(stream: Contrast, metric: str, *, rose: bool) -> tuple[bool, bool]:
    """Return whether failures explain most of a latency change, and whether they may explain all.

    A timeout removes the slowest work without making any work faster. To compensate, the same
    fraction of the slowest work is trimmed from the slower side (Lee, 2009). If that removes half
    of the change, the reported values overstate it. A real change stays significant after trimming.
    """
    sides = stream.replicates if rose else stream.replicates[::-1]
    faster, slower = (side.tally for side in sides)
    places = np.flatnonzero(faster.latencies.size * slower.latencies.size)
    fast, slow = (side.latencies.size[places] / side.count[places] for side in (faster, slower))
    excess = slow - fast
    if excess.sum() <= 0:
        return False, False
    # Background errors hit either side, so only the net excess is trimmed, where it occurred.
    kept = 1 - excess.clip(0) * excess.sum() / excess.clip(0).sum() / slow
    rows = (slower.latencies.rows[place] for place in places.tolist())
    trimmed = [_of_fastest(row, share, metric) for row, share in zip(rows, kept, strict=True)]
    of_faster, of_slower = (side.low[metric][places] for side in sides)
    remaining = interval_of(stream, log_ratios(of_faster, np.array(trimmed)))
    is_proven = remaining.low is not None and remaining.low > SMALLEST_CHANGE
    is_bias = bool((remaining.estimate or 0) < log_ratios(of_faster, of_slower).mean() / 2)
    return is_bias, is_bias and not is_proven


def _of_fastest(batches: Sequence[Batch], share: float, metric: str) -> float:
    latencies = np.sort(np.concatenate([batch.values.repeat(batch.weights) for batch in batches]))
    kept = latencies[: round(share * len(latencies))]
    if metric == "mean":
        return ratio(kept.sum(), len(kept))
    return percentiles_of(kept, [QUANTILES[metric]])[0]
