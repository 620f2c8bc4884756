"""The headline, table and caveats for `lab.compare` on simulations."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.comparisons.changed_metrics import Move
from foundation_lab.analytics.comparisons.ranking import Concern, concern_of
from foundation_lab.analytics.comparisons.replicates import FURTHER_METRICS
from foundation_lab.analytics.comparisons.settings import phrase_for
from foundation_lab.analytics.comparisons.skip_rule import skip_clause
from foundation_lab.analytics.toolkit.subjects import Label
from foundation_lab.analytics.toolkit.wording import phrases
from foundation_lab.analytics.toolkit.wording.unfinished import Leftover, on_cut_off_work
from foundation_lab.documents.cells import Change, Remarked, movement
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import Note, code, plain, sentence
from foundation_lab.recording.work.leaderless import ELECTED
from foundation_lab.stream_metrics.metrics import UNITS
from foundation_lab.units.formatting import count_text, first_few, number_text, plural
from foundation_lab.units.values import COUNT, NUMBER, SHARE, TEXT

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, ChangeTable
    from foundation_lab.analytics.comparisons.skipped_steps import Skip
    from foundation_lab.analytics.comparisons.steps import ComparisonStep
    from foundation_lab.documents.cells import Tone
    from foundation_lab.units.values import Formatter

_MOST_ROWS: Final = 30

_OTHERS: Final = {
    **{metric.name: (metric.label, metric.unit) for metric in FURTHER_METRICS},
    "success": ("success rate", SHARE),
    "stuck": ("stuck work", COUNT),
    "tail": ("slow outliers", SHARE),
    "traffic": ("traffic share", SHARE),
    "relative_latency": ("relative latency", NUMBER),
}
"""The name and unit of each metric that gets a column only if it changed."""


def headline(found: ChangeTable, *, is_identical: bool) -> str:
    """Describe the most important change and, if there is a trade-off, its other side."""
    named = found.leading
    if skip := found.leading_skip:
        named = [move for move in named[:1] if move.is_harm and move.row.setting == skip.setting]
        harms = (clause(move, found.write) for move in named)
        text = ", and ".join([_on_skip(skip), *harms])
    elif named:
        first, *others = named
        text = clause(first, found.write)
        if first.is_harm and first.topic == "latency" and first.row.overloads[1]:
            text += ", and its backlog is growing"
        for move in others:
            text += f", but {clause(move, found.write, is_named=move.row.name != first.row.name)}"
            text += " (not significant)" * (move in found.doubts)
    elif found.is_inconclusive:
        named = [found.doubts[0]]
        text = f"the result is undecided: {_doubt(named[0], found.write)}"
    elif is_identical:
        text = "every stream behaved identically"
    elif any(row.thresholds.scope for row in found.rows):
        text = "no metric changed by enough to count"
    else:
        text = "no metric changed significantly"
    setting = (named[0].row if named else found.rows[0]).setting if found.rows else ""
    setting = skip.setting if skip else setting
    if named or skip or len({row.setting for row in found.rows}) == 1:
        text = "; ".join([text, *_new_and_gone(found, setting, named)])
    phrase = phrase_for(setting if named or skip else "", found.edits)
    return sentence(phrases.with_variant(phrase, text))


def harm_in(found: ChangeTable, setting: str) -> str:
    """Return a clause on a setting's lost work or regression, or an empty string if it has none."""
    own = replace(
        found,
        moves=[move for move in found.moves if move.row.setting == setting],
        skips=[skip for skip in found.skips if skip.setting == setting],
    )
    if skip := own.leading_skip:
        return _on_skip(skip)
    harms = [move for move in own.ranked[:1] if concern_of(move) >= Concern.HARM]
    return clause(harms[0], found.write) if harms and harms[0].exceeds_tolerance else ""


def clause(move: Move, write: Formatter, *, is_named: bool = True) -> str:
    """Return a clause such as "`web` p99 latency rose from 95 ms to 12.6 s"."""
    row, (before, after), unit = move.row, move.values, unit_of(move.metric)
    name = name_of_metric(move)
    if row.presence and move.metric in {"throughput", "rate"}:
        value = write.value(max(before, after), unit)
        return f"{code(row.name)} is {row.presence} ({name} {'was ' * (before > after)}{value})"
    if math.isnan(after):
        change = f"was {write.value(before, unit)} in the first run"
    elif not (move.went(up=True) or move.went(up=False)):
        change = f"is {write.value(after, unit)}"
    else:
        change = phrases.moved(before, after, unit, write)
    period = f" during {write.span(*row.period)}" if row.period else ""
    return f"{subject_of(row) if is_named else 'its'} {name} {change}{period}"


def subject_of(row: ChangeRow) -> str:
    """Return the word before a metric: a name, or ``overall`` for all the rows of a log."""
    if row.stream is None and row.name == f"all {plural(row.noun)}":
        return "overall"
    return code(row.name)


def name_of_metric(move: Move) -> str:
    """Return words such as ``p99 latency`` or ``stuck requests``."""
    row = move.row
    if move.metric == "stuck":
        return f"stuck {plural(row.noun)}"
    if move.metric in _OTHERS:
        return _OTHERS[move.metric][0]
    return phrases.metric_name(move.metric, "" if row.noun == "value" else row.quantity)


def panel_title(move: Move, write: Formatter) -> str:
    """Return the `clause` for the curve that shows a move."""
    return plain(with_setting(move.row.setting, clause(move, write)))


def table(found: ChangeTable) -> Table:
    """Return a row for each stream, and for each period or slice that changed."""
    cells = {row: own for row, own in found.cells().items() if row.stream not in found.copies}
    shown = found.cells(_MOST_ROWS)
    names = [
        row.name + (f" ({row.presence})" if row.presence else "") + period_suffix(row, found.write)
        for row in cells
    ]
    columns = [Column("stream", names, TEXT)]
    if any(row.setting for row in found.rows):
        columns.insert(0, Column("setting", [row.setting for row in cells], TEXT))
    significant = {(move.row, move.metric): move for move in reversed(found.significant)}
    undecided = {(move.row, move.metric) for move in found.doubts} - significant.keys()

    def cell(row: ChangeRow, metric: str) -> Change | Remarked | str:
        if (move := significant.get((row, metric))) is not None:
            return cell_of(move, found.tone_of(move), is_significant=True)
        if metric not in cells[row]:
            return ""
        return cell_of(Move(row, metric), is_undecided=(row, metric) in undecided)

    for metric in found.table_metrics:
        label = _OTHERS[metric][0] if metric in _OTHERS else phrases.column_label(metric)
        columns.append(Column(metric, [cell(row, metric) for row in cells], unit_of(metric), label))
    has_undecided = any(metric in shown.get(row, ()) for row, metric in undecided)
    return Table(
        columns,
        found.write,
        title="Changes",
        subtitle=legend(has_significant=bool(significant), has_undecided=has_undecided),
        excerpt=[place for place, row in enumerate(cells) if row in shown],
        selection="the main ones",
        has_sheet=False,
    )


def cell_of(
    move: Move,
    tone: Tone | None = None,
    *,
    is_significant: bool = False,
    is_undecided: bool = False,
) -> Change | Remarked:
    """Return both values of a metric. Each significant change has an arrow, also without a tone."""
    change = Change(*move.values, is_significant, tone)
    if is_significant and not (tone and movement(*move.values, unit_of(move.metric))):
        return Remarked(change, f" {move.arrow}", is_strong=True)
    return Remarked(change, " ?") if is_undecided else change


def legend(*, has_significant: bool, has_undecided: bool) -> str:
    """Return the subtitle of a table of changes."""
    marks = ["▲▼ mark significant ones" * has_significant, "? marks undecided ones" * has_undecided]
    return "; ".join(filter(None, ["before → after", *marks]))


def period_suffix(row: ChangeRow, write: Formatter) -> str:
    """Return the text that follows a stream's name if its row covers only part of the run."""
    return f", {write.span(*row.period)}" if row.period else ""


def footer(found: ChangeTable) -> list[str]:
    """Return the clauses on the method."""
    has_failures = any(count > 0 for row in found.rows for count in row.values["failed"])
    return [
        *(row.thresholds.scope for row in found.rows[:1]),
        "tests of changes are paired by seed" * found.has_seeds,
        "latency and throughput exclude failures" * has_failures,
        *phrases.on_durations(Label((row.name,), quantity=row.quantity) for row in found.rows),
        "times are in the model's unit" * found.write.in_model_time,
    ]


def on_ignored_failures(counts: Mapping[str, int]) -> list[str]:
    """Return the clause, if any, for failed calls that no stream counts."""
    texts = [count_text(count, f"{code(service)} call") for service, count in counts.items()]
    reason = "handled and background failures do not count towards a stream's error rate"
    return [f"{first_few(texts, 3)} failed, but {reason}"] if texts else []


def on_leaders(step: ComparisonStep) -> tuple[str, ...]:
    """Return how many leaders were elected, if any were.

    A member that is refused its pre-votes fails many elections, and thus prevents new leaders.
    """
    old, new = (
        [counts.get(ELECTED, 0) for counts in side.counts] for side in (step.before, step.after)
    )
    if not (old and new and any(old + new)):
        return ()
    means = " → ".join(number_text(sum(side) / len(side)) for side in (old, new))
    return (with_setting(step.setting, f"elected leaders{' per run' * (len(new) > 1)}: {means}"),)


def cautions(found: ChangeTable) -> list[str]:
    """Return the reasons why numbers in the table may mislead."""
    notes = list(found.run_cautions)
    for move in found.biased[:1]:
        reason = "includes work that failed before" if move.is_harm else "excludes the new failures"
        text = f"{clause(move, found.write)}, but that {reason}"
        notes.append(with_setting(move.row.setting, text))
    for move, skip in list(found.shortened.items())[:1]:
        text = f"{clause(move, found.write)}, but {_on_skip(skip)}"
        notes.append(with_setting(skip.setting, text))
    for move in found.doubts[:1]:
        advice = "run more seeds" if found.has_seeds else "compare several seeds with `lab.sweep`"
        is_headline = move in found.leading if found.moves else found.is_inconclusive
        doubt = "" if is_headline else with_setting(move.row.setting, _doubt(move, found.write))
        notes.append(Note(doubt, f"to decide, {advice}"))
    if names := dict.fromkeys(code(row.name) for row in found.overloaded):
        notes.append(f"a run ended with a backlog in {first_few(names, 3)}")
    leftovers = [
        Leftover(row.name, row.noun, work, side)
        for row in found.rows
        if row.stream
        for work, side in zip(row.stream.unfinished, _sides(row), strict=True)
    ]
    return notes + on_cut_off_work(list(dict.fromkeys(leftovers)))


def _sides(row: ChangeRow) -> tuple[str, str]:
    return "in the baseline", f"with {code(row.setting)}" if row.setting else "after the change"


def _new_and_gone(found: ChangeTable, setting: str, named: Sequence[Move]) -> list[str]:
    """Return clauses on the streams that only one side has, unless the headline states that."""
    stated = {move.row.name for move in named if move.metric in {"throughput", "rate"}}
    rows = [row for row in found.rows if row.setting == setting and row.name not in stated]
    return [
        f"{first_few(names, 3)} {'is' if len(names) == 1 else 'are'} {presence}"
        for presence in ("new", "gone")
        if (names := [code(row.name) for row in rows if row.presence == presence])
    ]


def _doubt(move: Move, write: Formatter) -> str:
    return f"{clause(move, write)}, which is not statistically significant"


def _on_skip(skip: Skip) -> str:
    return skip_clause(skip.step, skip.share, skip.share, skip.client)


def with_setting(setting: str, text: str) -> str:
    """Begin a clause with the setting that it is about, if there are several."""
    return phrases.with_variant(phrase_for(setting), text)


def unit_of(metric: str) -> str:
    """Return the unit of a metric in the table."""
    return _OTHERS[metric][1] if metric in _OTHERS else UNITS[metric]
