"""The fault table as a card, a dataframe and a sheet."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.comparisons.wording import on_ignored_failures
from foundation_lab.analytics.fault_effects.fault_table import new_streams, without_copies
from foundation_lab.analytics.fault_effects.ignored_failures import clearly_more, failed_calls
from foundation_lab.analytics.run_names import context_of
from foundation_lab.analytics.toolkit.wording.phrases import column_label
from foundation_lab.analytics.toolkit.wording.unfinished import Leftover, on_cut_off_work
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Change, Strong
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.impact import wording
from foundation_lab.experiments.impact.figures import fault_figures, violation_figures
from foundation_lab.experiments.impact.ranking import leading_row
from foundation_lab.prose import plain, sentence
from foundation_lab.recording.frames.dataframes import actions_of
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.stream_metrics.metrics import ADDED, KEY_PERCENTILES, UNITS
from foundation_lab.stream_metrics.open_figures import (
    bounds_of,
    with_bounds,
    without_open,
)
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import COUNT, TEXT, TIME, Formatter

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.fault_effects.counterfactual import EpisodeFinding
    from foundation_lab.analytics.fault_effects.fault_table import FaultRow
    from foundation_lab.experiments.impact.violations import Violation
    from foundation_lab.recording.recording import Recording

_SHOWN: Final = ("error_rate", *KEY_PERCENTILES, *ADDED)

_MOST_ROWS: Final = 12
"""Beyond this many rows, a row is shown only if no earlier one has the same faults and stream."""

_MOST_REACTIONS: Final = 4

_IN_FRAME: Final = ("count", "failed", "stuck", *_SHOWN, "throughput")

_SCHEMA: Final[dict[str, Any]] = {
    **dict.fromkeys(("fault", "stream"), pl.String),
    **dict.fromkeys(("start", "end"), pl.Float64),
    **{
        f"{prefix}{metric}": pl.Int64 if UNITS[metric] == COUNT else pl.Float64
        for metric in _IN_FRAME
        for prefix in ("baseline_", "")
    },
    "recovered_at": pl.Float64,
    **dict.fromkeys(("outcome", "violates", "compared_with"), pl.String),
}


def fault_card(
    run: Recording,
    findings: Sequence[EpisodeFinding],
    rows: Sequence[FaultRow],
    violations: Sequence[Violation] = (),
) -> Card:
    """Return the card for the `fault_rows` of the given findings. Violations lead it."""
    write, figures = formatter_of(run), violation_figures(violations)
    context = context_of(run, with_resources=False)
    lines = [wording.on_violation(each, write) for each in violations]
    if not rows:
        headline, *lines = lines or [wording.without_work(findings, write)]
        return Card(sentence(headline), findings=lines, context=context, figures=figures)
    joint = [row for row in rows if row.is_harmed and row.compared_with != "other faults"]
    cautions = []
    if stuck := [row for row in joint if bounds_of(row.metrics.stuck).low]:
        cautions.append(wording.on_stuck_work(stuck))
    cautions += on_cut_off_work(
        [Leftover(row.stream, row.kind.noun, row.unfinished) for row in joint]
    )
    lead = leading_row(run, sorted(rows, key=lambda row: not row.is_harmed) if violations else rows)
    # These rows would look harmless, since the table has no column for the mean.
    unseen = [row for row in joint if row.degraded[:1] == ["mean"] and row is not lead]
    if lead.is_harmed or not violations:
        action = wording.on_action(lead, actions_of(run), write)
        lines.append(wording.headline(lead, findings, write) + action)
        lines += [wording.headline(row, findings, write) for row in unseen]
    headline, *lines = lines
    lines += wording.on_publishers(lead, joint)
    if new := new_streams([finding.episode for finding in findings]):
        lines.append(wording.on_new_streams(new))
    lines += on_ignored_failures(_ignored_failures(run, findings))
    figures += fault_figures(lead, rows, findings, write, most_effects=2 - len(figures))
    table = fault_table(rows, write)
    method = [*wording.method(rows), lead.effect.pair.thresholds.scope]
    return Card(
        sentence(headline),
        table,
        method,
        cautions,
        findings=lines,
        context=context,
        figures=figures,
    )


def fault_table(every: Sequence[FaultRow], write: Formatter) -> Table:
    """Return the metrics without and with the faults. Those that degraded are marked.

    Throughput gets a column only if it degraded, since it otherwise mirrors the error rate.
    """
    every = without_copies(every)
    rows = _without_repetitions(every)
    metrics = list(_SHOWN)
    if any("throughput" in row.degraded for row in rows):
        metrics.append("throughput")
    labels = [plain(wording.label(row, write)) for row in rows]
    columns = [Column("fault", labels, TEXT)]
    if any(row.violates for row in rows):
        is_first = [above != label for above, label in pairwise([None, *labels])]
        rules = [_rules(row) if shows else "" for row, shows in zip(rows, is_first, strict=True)]
        columns.append(Column("violates", rules, TEXT))
    columns.append(Column("stream", [row.stream for row in rows], TEXT))
    for name in metrics:
        changes = [_change(row, name) for row in rows]
        columns.append(Column(name, changes, UNITS[name], column_label(name)))
    columns.append(Column("recovered_at", list(map(wording.recovery, rows)), TIME, "recovered at"))
    title, subtitle, notes = "Effect of each fault", "without → with", []
    if any(row.compared_with == "before" for row in rows):
        title, subtitle, notes = "During each fault", "before → during", [wording.WITHOUT_RERUN]
    if omitted := len(every) - len(rows):
        notes.append(f"not shown: {count_text(omitted, 'smaller row')} for the same faults")
    table = Table(columns, write, is_grouped=True, has_sheet=False)
    return replace(table, title=title, subtitle=subtitle, notes=notes)


def fault_frame(rows: Sequence[FaultRow]) -> pl.DataFrame:
    """Return the rows as a dataframe; see `Impact.table`."""
    values = [*map(_values, rows)]
    columns = {name: [row[place] for row in values] for place, name in enumerate(_SCHEMA)}
    certain = {name: without_open(column) for name, column in columns.items()}
    return with_bounds(pl.DataFrame(certain, _SCHEMA).fill_nan(None), columns)


def fault_sheet(run: Recording, rows: Sequence[FaultRow], name: str = "impact") -> Table:
    """Return `fault_frame` with its units, for a workbook."""
    frame = fault_frame(rows)
    metrics = {each: re.sub("^baseline_|_at_(least|most)$", "", each) for each in frame.columns}
    units = {column: UNITS[metric] for column, metric in metrics.items() if metric in UNITS}
    units |= dict.fromkeys(("start", "end", "recovered_at"), TIME)
    return Table.of_frame(frame, units, write=formatter_of(run), name=name, is_displayed=False)


def reaction_lines(findings: Sequence[EpisodeFinding], write: Formatter) -> list[str]:
    """Return a line on the retries, breakers and fallbacks of each harmful episode."""
    lines = []
    for finding in findings:
        since = f"from {write.time(finding.episode.period.start)}, " if len(findings) > 1 else ""
        if clauses := wording.reactions(finding):
            lines.append(since + "; ".join(clauses))
    further = len(lines) - _MOST_REACTIONS
    if further > 1:
        lines[_MOST_REACTIONS:] = [f"{further:,} later faults caused reactions, too"]
    return lines


def _ignored_failures(run: Recording, findings: Sequence[EpisodeFinding]) -> Counter[str]:
    """Return the failed calls to the targets of harmless faults, in a run with journeys."""
    found = Counter[str]()
    for episode, _, has_struck, _ in findings:
        if has_struck and episode.end_to_end and not episode.harms:
            start, end = episode.period.start, max(fault.end for fault in episode.faults)
            # A service that failed as often just before the fault is not worth mentioning.
            usual = failed_calls(run, start - (end - start), start - ROUNDING)
            more = clearly_more(failed_calls(run, start, end), usual)
            found += Counter({fault.target: more.get(fault.target, 0) for fault in episode.faults})
    return found


def _without_repetitions(rows: Sequence[FaultRow]) -> list[FaultRow]:
    shown, seen = [], set()
    for place, row in enumerate(rows):
        key = frozenset((each.kind, each.target) for each in row.faults), row.stream, row.outcome
        if place < _MOST_ROWS or key not in seen:
            shown.append(row)
        seen.add(key)
    return shown


def _change(row: FaultRow, metric: str) -> Change:
    is_degraded = metric in row.degraded and not row.may_be_chance
    return Change(row.baseline.values[metric], row.metrics.values[metric], is_degraded, "bad")


def _rules(row: FaultRow) -> str:
    names = ", ".join(rule.removeprefix("the rule ") for rule in row.violates)
    return Strong(names) if names else ""


def _values(row: FaultRow) -> list[Any]:
    sides = row.baseline, row.metrics
    metrics = [getattr(side, metric) for metric in _IN_FRAME for side in sides]
    keys = [plain(wording.fault_name(row.faults)), row.stream, row.start, row.end]
    outcome = "violation" if row.violates else row.outcome
    rules = ", ".join(row.violates) or None
    return [*keys, *metrics, row.recovered_at, outcome, rules, row.compared_with]
