"""The key figures of a run with faults: failures, the two worst effects, and recovery.

All are read from the rows of the fault table, so none can contradict the headline or the table.
The headline is about one row, so a sum says what it adds up, and any other figure names its faults.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.fault_effects.fault_table import without_copies
from foundation_lab.analytics.objectives.verdicts import label_of
from foundation_lab.analytics.streams.end_to_end import is_derived
from foundation_lab.analytics.toolkit.wording.phrases import column_label
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.cells import movement
from foundation_lab.experiments.impact.ranking import leading_metric
from foundation_lab.experiments.impact.wording import fault_name, subject_of, times_of
from foundation_lab.prose import code
from foundation_lab.stream_metrics.metrics import KEY_PERCENTILES, LATENCIES, UNITS
from foundation_lab.stream_metrics.open_figures import bounds_of
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import COUNT, SECONDS, Bounds, is_number

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.fault_effects.counterfactual import EpisodeFinding
    from foundation_lab.analytics.fault_effects.fault_table import FaultRow
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.experiments.impact.violations import Violation
    from foundation_lab.units.clock import WallClock
    from foundation_lab.units.values import Formatter

_MOST_NAMED: Final = 2
"""A label has no room for the names of more faults."""


def violation_figures(violations: Sequence[Violation]) -> list[KeyFigure]:
    """Return the number of rules that only the faults violate, if there are any."""
    if not violations:
        return []
    return [KeyFigure("rules violated", f"{len(violations):,}", "none without faults", "bad")]


def miss_figure(verdict: Verdict, clock: WallClock) -> KeyFigure:
    """Return the value of an objective that is missed only with the faults."""
    label = label_of(verdict, clock)
    return KeyFigure(label, verdict.observed_text, "met without faults", "bad", "✗ missed,")


def fault_figures(
    lead: FaultRow,
    rows: Sequence[FaultRow],
    findings: Sequence[EpisodeFinding],
    write: Formatter,
    *,
    most_effects: int,
) -> list[KeyFigure]:
    """Return the figures of a fault table whose headline is about the row `lead`."""
    joint = [row for row in rows if row.compared_with != "other faults"]
    harms = [row for row in joint if row.is_harmed and not row.may_be_chance]
    harms.sort(key=lambda row: row is not lead)
    every = {fault for finding in findings for fault in finding.episode.faults}

    def name(row: FaultRow) -> str:
        own = {(fault.kind, fault.target) for fault in row.faults}
        others = {(fault.kind, fault.target) for fault in every.difference(row.faults)}
        text = "the fault" if len(row.faults) == 1 else "the faults"
        if is_named := len(own) <= _MOST_NAMED and bool(others - own):
            text = fault_name(row.faults)
        if own & others or (others and not is_named):
            text += f" ({times_of(row.faults, write)})"
        return text

    effects = _worst_effects(without_copies(harms)) or [
        (lead, metric) for metric in KEY_PERCENTILES
    ]
    known = [(row, metric) for row, metric in effects if is_number(row.metrics.values[metric])]
    if lead.compared_with == "before":
        figures = _failures_during(harms, findings, write)
    else:
        figures = [_extra_failures(joint, findings, write)]
    figures += [_effect(row, metric, name(row), write) for row, metric in known[:most_effects]]
    if harms:
        last = max(harms, key=_lateness)
        figures.append(_recovery(last, name(last), write))
    return figures


def _extra_failures(
    rows: Sequence[FaultRow], findings: Sequence[EpisodeFinding], write: Formatter
) -> KeyFigure:
    extra = {}
    for row in rows:
        without, with_faults = bounds_of(row.baseline.failed), bounds_of(row.metrics.failed)
        extra[id(row)] = Bounds(with_faults.low - without.high, with_faults.high - without.low)
    total = _total(rows, extra, findings)
    is_harm = total.high > 0 and any("error_rate" in row.degraded for row in rows)
    reference = "against a run without faults"
    if parts := _parts([row for row in rows if extra[id(row)].high > 0], findings):
        reference = f"{parts}, {reference}"
    figure = KeyFigure("extra failures", write.bounds(*total, COUNT), reference)
    return figure._replace(tone="bad") if is_harm else figure


def _failures_during(
    harms: Sequence[FaultRow], findings: Sequence[EpisodeFinding], write: Formatter
) -> list[KeyFigure]:
    """Return the failures of the streams that failed more. Only a rerun shows which are extra."""
    rows = [row for row in harms if "error_rate" in row.degraded]
    if not rows:
        return []
    total = _total(rows, {id(row): bounds_of(row.metrics.failed) for row in rows}, findings)
    where = _parts(rows, findings) or f"in {subject_of(rows[0])}"
    value = write.bounds(*total, COUNT)
    return [KeyFigure("failures until recovery", value, f"{where}; no rerun", "bad")]


def _parts(rows: Sequence[FaultRow], findings: Sequence[EpisodeFinding]) -> str:
    """Return words such as "total of 7 fault periods in `web`", unless a sum has only one part."""
    periods = sum(any(row.faults[0] in each.episode.faults for row in rows) for each in findings)
    own = [row for row in rows if row.group is not None and not is_derived(row.kind)]
    streams = list(dict.fromkeys(row.stream for row in own or rows))
    where = count_text(len(streams), "stream")
    if periods <= 1:
        return f"total of {where}" if len(streams) > 1 else ""
    if len(streams) == 1:
        where = code(streams[0])
    return f"total of {periods:,} fault periods in {where}"


def _total(
    rows: Sequence[FaultRow], counts: dict[int, Bounds], findings: Sequence[EpisodeFinding]
) -> Bounds:
    """Return the sum of a count over some rows, without counting any work twice.

    The row "all requests" of an episode includes those of its clients, and a failed journey
    includes its failed request. So each only replaces its parts, if it is the larger.
    """
    episodes = {fault: at for at, each in enumerate(findings) for fault in each.episode.faults}

    def total(end: int) -> float:
        sums = defaultdict[tuple[bool, str, int], list[float]](lambda: [0, 0])
        for row in rows:
            key = is_derived(row.kind), row.kind.name, episodes[row.faults[0]]
            sums[key][row.group is None] += max(counts[id(row)][end], 0)
        by_level = [0.0, 0.0]
        for (is_end_to_end, _, _), own in sums.items():
            by_level[is_end_to_end] += max(own)
        return max(by_level)

    return Bounds(total(0), total(1))


def _worst_effects(harms: Sequence[FaultRow]) -> list[tuple[FaultRow, str]]:
    """Return the degraded metrics, beginning with the headline's and then one of another sort.

    Failures thus do not hide a delay, nor a delay failures. A fall in throughput usually follows
    from either, and so comes last.
    """
    effects = [
        (row, metric)
        for row in harms
        for metric in sorted(row.degraded, key=lambda name: name != leading_metric(row))
    ]
    if not effects:
        return []
    first, *rest = effects
    is_delay = first[1] in LATENCIES
    rest.sort(key=lambda each: (each[1] == "throughput", (each[1] in LATENCIES) == is_delay))
    return [first, *rest]


def _effect(row: FaultRow, metric: str, fault: str, write: Formatter) -> KeyFigure:
    before, after, unit = row.baseline.values[metric], row.metrics.values[metric], UNITS[metric]
    *others, value = write.before_and_after(before, after, unit)
    when, baseline = "with", "without"
    if row.compared_with == "before":
        when, baseline = "during", "before"
    label = f"{subject_of(row)} {column_label(metric)} {when} {fault}"
    reference = f"from {others[0]}" if others else f"the same as {baseline}"
    if not is_number(before):
        reference = f"none {baseline}"
    if metric not in row.degraded or row.may_be_chance:
        return KeyFigure(label, value, reference)
    return KeyFigure(label, value, reference, "bad", movement(before, after, unit) or "worse")


def _lateness(row: FaultRow) -> tuple[int, float]:
    """Return a sort key by which the stream that recovered worst is the greatest."""
    gravity = ("recovered", "unknown", "left stuck work", "not recovered").index(row.outcome)
    return gravity, (row.recovered_at or row.end) - _end_of_faults(row)


def _end_of_faults(row: FaultRow) -> float:
    return max(fault.end for fault in row.culprits or row.faults)


def _recovery(row: FaultRow, fault: str, write: Formatter) -> KeyFigure:
    is_open = any(each.is_open for each in row.culprits or row.faults)
    if row.recovered_at is None:
        reference = f"still degraded at {write.time(row.end)}, after {fault}"
        if is_open:
            reference = f"{fault} lasted to the end"
        if row.outcome == "unknown":
            return KeyFigure("recovery", "Unknown", reference if is_open else f"from {fault}")
        return KeyFigure("recovered", "No", reference, "bad")
    delay = row.recovered_at - _end_of_faults(row)
    value, reference = write.value(delay, SECONDS), f"after {fault} ended"
    if is_open or delay < 0:
        value, reference = f"at {write.time(row.recovered_at)}", f"during {fault}"
    elif all(each.start == each.end for each in row.faults):
        reference = f"after {fault}"
    if row.outcome == "left stuck work":
        return KeyFigure("partly recovered", value, f"{reference}; work is stuck", "bad")
    return KeyFigure("recovered", value, reference)
