"""The headlines and footers for `lab.percentiles`."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from foundation_lab.analytics.toolkit import (
    SHARE,
    OpenFigure,
    code,
    column_label,
    on_durations,
    with_variant,
)
from foundation_lab.recording.work.kinds import LATENCY, OBSERVED
from foundation_lab.stream_metrics.open_figures import bounds_of
from foundation_lab.units.formatting import count_text, window_text

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.toolkit import Formatter, Label, Row, Windows


def headline(rows: Sequence[Row], tail: str, typical: str) -> str:
    """Summarise the first row, or the worst group of a column, with two of its percentiles."""
    peers = [row for row in rows if row.label.name in row.variant.scope.peers]
    peers = [row for row in peers if row.values["count"]]
    has_groups = len(peers) > 1
    rows = [max(peers, key=lambda row: row.values[tail])] if has_groups else peers or rows
    if not (rows := [row for row in rows if row.values["count"]]):
        return "no work finished in this interval"
    variant, label, values, _ = rows[0]
    name = code(label.name)
    numbers = _listed(rows[0], [tail, typical])
    # A lifetime and a time in store are different things, so neither is "the highest".
    is_observed = label.quantity in OBSERVED.values()
    is_ranked = label.quantity and not (is_observed or variant.scope.leads(label))
    highs = (bounds_of(row.values[tail]).high for row in rows[1:])
    if isinstance(values[tail], OpenFigure) and any(high > values[tail] for high in highs):
        is_ranked = False  # its tail is still open, so another may be higher
    if values["error_rate"] == 1:
        clause = f"no {name} {_noun(label)} succeeded"
    elif math.isnan(values[tail]):
        clause = f"{name} has no {label.quantity} values"
    elif has_groups:
        clause = f"{name} is the highest: {numbers}"
    elif len(rows) > 1 and is_ranked:
        quantity = "tail latency" if label.quantity == LATENCY else code(label.quantity)
        clause = f"{name} has the highest {quantity}: {numbers}"
    else:
        clause = f"{name} {label.quantity}".rstrip() + f": {numbers}"
    return with_variant(variant.phrase, clause)


def headline_of_windows(peaks: Mapping[str, Row], tail: str, rows: Sequence[Row]) -> str:
    """Name the worst window for each metric in `peaks`."""
    clauses, previous = [], None
    for metric, worst in peaks.items():
        variant, label, values, _ = worst
        name, span = code(label.name), variant.scope.write.span(values["start"], values["end"])
        if metric == tail:
            quantity = f"{column_label(tail)} {label.quantity}".rstrip()
            peak = worst.text(tail)
            own = (row for row in rows if row.variant is variant and row.label == label)
            is_level = all(row.text(tail) == peak for row in own)
            verb = "was" if isinstance(values[tail], OpenFigure) else "peaked at"
            verb = f"was {peak} in every window" if is_level else f"{verb} {peak} in {span}"
            clause = f"{name} {quantity} {verb}"
        else:
            rate = worst.text(metric, SHARE)
            clause = f"{name} had the most failures in {span} (error rate {rate})"
        clauses.append(clause if variant is previous else with_variant(variant.phrase, clause))
        previous = variant
    quantity = rows[0].label.quantity if rows else ""
    return "; ".join(clauses) or "no window has " + f"{quantity} values".lstrip()


def footer(rows: Sequence[Row], *, is_sweep: bool) -> list[str]:
    """Return the clauses that say what the percentiles include."""
    clauses = on_durations(row.label for row in rows)
    if is_sweep:
        clauses.append("seeds are pooled; low and high bound the 95 % confidence interval")
    return clauses


def on_windows(windows: Windows, write: Formatter, *, is_work: bool) -> str:
    """Return a clause such as ``percentiles use windows of 1 min every 10 s``."""
    lengths = dict.fromkeys([windows.length, windows.step])
    texts = [window_text(length, in_model_time=write.in_model_time) for length in lengths]
    dating = "; work counts at its start, throughput at its end" if is_work else ""
    return f"percentiles use windows of {' every '.join(texts)}{dating}"


def on_overall(log: Row, percentiles: Sequence[str]) -> str:
    """Return the figures of a whole log."""
    figures = [count_text(log.values["count"], log.label.noun)]
    if log.label.has_outcomes:
        figures.append(f"error rate {log.text('error_rate', SHARE)}")
    figures.append(_listed(log, percentiles))
    return f"overall {log.variant.phrase}".rstrip() + f": {', '.join(figures)}"


def _listed(row: Row, percentiles: Sequence[str]) -> str:
    """Return percentiles such as ``p99 8.75 s, p50 511 ms``."""
    names = dict.fromkeys(percentiles)
    return ", ".join(f"{column_label(name)} {row.text(name)}" for name in names)


def _noun(label: Label) -> str:
    return label.noun.removeprefix(f"{label.name} ")  # a custom event's noun includes its name
