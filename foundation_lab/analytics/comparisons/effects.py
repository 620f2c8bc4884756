"""Tests stream metrics for a change, using seeds or the sections of one run as replicates."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.comparisons.cells import BLOCKS
from foundation_lab.analytics.comparisons.replicates import ratio
from foundation_lab.analytics.stats.decision import (
    Conclusion,
    is_large_change,
    is_large_change_of_share,
)
from foundation_lab.analytics.streams.marking import USUAL, Marking, PairedTest, is_marked, marks_of
from foundation_lab.analytics.streams.significance import (
    log_ratios,
    mean_effect,
    paired_test,
)
from foundation_lab.recording.aggregates.intervals import IntervalEstimate
from foundation_lab.stream_metrics.durations import Batch, percentiles_of
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES, KEY_TAILS, QUANTILES
from foundation_lab.stream_metrics.open_figures import nearest, went
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from foundation_lab.analytics.comparisons.replicates import Contrast, Values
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


class TestedChange(NamedTuple):
    """The result of testing one metric of one stream for a change.

    Attributes:
        stream, metric: What was tested.
        before, after: The values over all work, as near to each other as their bounds allow.
        outcome: Whether the change is significant, or at least large enough to be undecided.
        level: The confidence level of the test, corrected for multiple comparisons.
        is_survivor_bias: Whether latency differs, but perhaps mostly because slow work failed.
    """

    stream: Contrast
    metric: str
    before: float
    after: float
    outcome: Conclusion
    level: float
    is_survivor_bias: bool

    @property
    def rose(self) -> bool:
        """Whether the metric is higher after the change."""
        return self.after > self.before

    @property
    def exceeds_tolerance(self) -> bool:
        """Whether the change is large enough for a regression between two single runs."""
        return bool(is_marked(self.metric, self.before, self.after, self.stream.thresholds.harm))


def confidence_of_sections(confidence: float, *, is_replay: bool) -> float:
    """Return the level at which to test the sections of two runs, for an overall `confidence`."""
    return 1 - (1 - confidence) * (_REPLAY_RISK if is_replay else _OTHER_SEED_RISK)


def effects_of(
    streams: Sequence[Contrast], measures: Collection[str], confidence: float
) -> list[TestedChange]:
    """Test each metric that is defined on both sides, with a correction across all tests.

    Journeys that are shown beside their requests mostly repeat them. So their tests are corrected
    for all streams, but take no power from the others.
    """
    main = [one for one in streams if one.replaces_requests or not one.is_end_to_end]
    effects = _tested_together(main, measures, confidence)
    if len(main) < len(streams):
        every = _tested_together(streams, measures, confidence)
        effects += [each for each in every if each.stream not in main and each.metric != "rate"]
    return effects


def has_changed(stream: Contrast, metric: str) -> bool:
    """Test a further metric of a stream that is already known to have changed."""
    return marks_of([_test_of(stream, metric)], 1 - _FOLLOW_UP_RISK)[0].is_marked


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


def interval_of(stream: Contrast, changes: Numbers, confidence: float = 0.95) -> IntervalEstimate:
    """Return the mean of `differences`, with its confidence interval and p-value."""
    return mean_effect(changes, confidence, are_sections=not stream.has_seeds)


def _tested_together(
    streams: Sequence[Contrast], measures: Collection[str], confidence: float
) -> list[TestedChange]:
    tests = [
        (stream, _test_of(stream, metric))
        for stream in streams
        for metric in _TESTED
        if PART_OF[metric] in measures and _is_testable(stream, metric)
    ]
    are_sections = not any(stream.has_seeds for stream in streams)
    marks = marks_of([test for _, test in tests], confidence, are_sections=are_sections)
    return [_effect(*tested, mark, confidence) for tested, mark in zip(tests, marks, strict=True)]


def _is_testable(stream: Contrast, metric: str) -> bool:
    before, after = stream.values[metric]
    if not math.isfinite(before + after) or (metric in _NEED_SEEDS and not stream.has_seeds):
        return False
    # More load alone keeps more work in flight.
    return metric != "in_flight" or stream.has_backlog[after > before]


def _test_of(stream: Contrast, metric: str) -> PairedTest:
    """Test the change in all work. There is no p-value if too few replicates differ."""
    before, after = least_change(stream.values, metric)
    changes, p_value = differences(stream, metric), None
    known = changes[~np.isnan(changes)]
    if known.any() and (stream.has_seeds or len(known) >= BLOCKS / 2):
        found = paired_test(known, after - before, 0.95, are_sections=not stream.has_seeds)
        p_value = found.p_value
    thresholds = USUAL if metric == "unfinished" else stream.thresholds  # no hang is excused
    return PairedTest(metric, before, after, thresholds.visible, p_value)


def _effect(stream: Contrast, test: PairedTest, mark: Marking, confidence: float) -> TestedChange:
    metric, before, after, least, p_value = test
    is_bias = is_spurious = False
    may_mislead = mark.is_marked or is_marked(metric, before, after, stream.thresholds.harm)
    if metric in LATENCIES and may_mislead:
        is_bias, is_spurious = _survivor_bias(stream, metric, rose=after > before)
    is_large = is_large_change_of_share if PART_OF[metric] == "errors" else is_large_change
    would_count = is_large(before, after) and bool(is_marked(metric, before, after, least))
    if stream.is_end_to_end:
        # Among a dozen small clients, some p99 doubles by chance. Their work is also part of a
        # queue's, which raises its own doubts, so theirs need a test that passes on its own.
        would_count &= p_value is not None and p_value < 1 - confidence
    outcome = Conclusion.of(
        is_significant=mark.is_marked and not is_spurious,
        is_large=would_count and not is_spurious and metric != "in_flight",
    )
    return TestedChange(stream, metric, before, after, outcome, mark.level, is_bias)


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
    is_proven = remaining.low is not None and remaining.low > math.log1p(USUAL.visible)
    is_bias = bool((remaining.estimate or 0) < log_ratios(of_faster, of_slower).mean() / 2)
    return is_bias, is_bias and not is_proven


def _of_fastest(batches: Sequence[Batch], share: float, metric: str) -> float:
    latencies = np.sort(np.concatenate([batch.values.repeat(batch.weights) for batch in batches]))
    kept = latencies[: round(share * len(latencies))]
    if metric == "mean":
        return ratio(kept.sum(), len(kept))
    return percentiles_of(kept, [QUANTILES[metric]])[0]
