"""The result of the search by attributes as a card, for logs, dataframes and periods."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.comparisons import figures, wording
from foundation_lab.analytics.comparisons.changed_metrics import METRIC_OF_MEASURE, ChangeRow, Move
from foundation_lab.analytics.comparisons.search import least_change
from foundation_lab.documents.card import Card
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import code, sentence
from foundation_lab.units.formatting import count_text, plural
from foundation_lab.units.values import COUNT, TEXT

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.comparisons.result import Change, Changes
    from foundation_lab.documents.blocks import KeyFigure
    from foundation_lab.documents.cells import Tone
    from foundation_lab.units.values import Formatter

_ON_FACTORS: Final = "a factor of latency compares geometric means within each route"

_MOST_NAMED: Final = 3
"""The undecided changes that get a sentence. The table has all of them."""


def card_of_search(result: Changes) -> Card:
    """Return the main finding in words, and all findings with their intervals in a table."""
    write = result._write
    headline, *details = _clauses(result, write)
    stated = {(each.setting, each.slice, each.measure) for each in result.findings}
    stated |= {(each.setting, each.slice, each.measure) for each in result.undecided}
    overall = [one for one in result.overall if (one.setting, one.slice, one.measure) not in stated]
    shown = [*result.findings, *result.undecided, *overall]
    return Card(
        sentence(headline),
        _table(result, shown, write),
        [result._basis, _ON_FACTORS * ("latency" in result.measures)],
        result.cautions,
        details,
        figures=[_figure(result, change, write) for change in shown],
    )


def _clauses(result: Changes, write: Formatter) -> Iterator[str]:
    """Yield the headline, and then the changes that are too doubtful or slight to be findings."""

    def clause(change: Change) -> str:
        text = wording.clause(Move.of_slice(change), write)
        if change._hides_in_median:
            text += " in the geometric mean"
        return wording.with_setting(change.setting, text)

    if result.findings:
        first, *others = result.findings
        yield clause(first) + f"; {count_text(len(others), 'other change')}" * bool(others)
    for change in result.undecided[:_MOST_NAMED]:
        yield f"{clause(change)}, but in a few bursts, which may be chance"
    slight = [change for change in result._unstated if change._is_clear]
    for change in slight:
        least = 1 + least_change(change.measure, result._thresholds)
        reason = f"a change counts only from a factor of {least:g} within the same routes"
        yield f"{clause(change)}, which is significant, but {reason}"
    has_news = result.findings or result.undecided or slight
    if has_news or any(change._is_gross for change in result._doubtful):
        doubtful = result._doubtful
    else:
        counts = f"{result.requests[0]:,} {plural(result.noun)} before and {result.requests[1]:,}"
        yield f"no significant change between {counts} after"
        doubtful = [each for each in result._unstated if _as_measured(each).exceeds_tolerance]
    yield from (f"{clause(change)}, which may be chance" for change in doubtful)


def _is_significant(result: Changes, change: Change) -> bool:
    return change in result.findings or (change in result.overall and change._is_clear)


def _tone(result: Changes, change: Change) -> Tone | None:
    """Return how a significant change counts. One in traffic is neither good nor bad."""
    is_harm = Move.of_slice(change).is_harm
    if is_harm is None or not _is_significant(result, change):
        return None
    return "bad" if is_harm else "good"


def _figure(result: Changes, change: Change, write: Formatter) -> KeyFigure:
    if _is_significant(result, change):
        return figures.of_change(Move.of_slice(change), write, _tone(result, change))
    return figures.of_move(_as_measured(change), write, is_undecided=change in result.undecided)


def _as_measured(change: Change) -> Move:
    """Return a change with its medians, even if they hide it."""
    metric = METRIC_OF_MEASURE.get(change.measure, change.measure)
    values = {metric: (change.before, change.after)}
    return Move(ChangeRow(change.slice, change.noun, values, change.setting), metric)


def _table(result: Changes, changes: list[Change], write: Formatter) -> Table:
    moves, cells = list(map(_as_measured, changes)), []
    for change, move in zip(changes, moves, strict=True):
        cells.append(
            wording.cell_of(
                move,
                _tone(result, change) if not change._hides_in_median else None,
                is_significant=_is_significant(result, change),
                is_undecided=change in result.undecided,
            )
        )
    factors = [each._factor() if each.before or each.after else None for each in changes]
    columns = [
        Column("setting", [each.setting for each in changes], TEXT, None, bool(result.settings)),
        Column(plural(result.noun), [each.slice for each in changes], TEXT),
        Column("metric", list(map(wording.name_of_metric, moves)), TEXT),
        Column("change", cells, [wording.unit_of(move.metric) for move in moves]),
        Column("factor", factors, COUNT, "factor (interval)"),
        Column("count", [each.requests for each in changes], COUNT, "count after"),
    ]
    notes = [
        f"{code(each.slice)} is the same work as {' or '.join(map(code, each.same_as))}"
        for each in changes
        if each.same_as
    ]
    subtitle = wording.legend(
        has_significant=any(_is_significant(result, each) for each in changes),
        has_undecided=bool(result.undecided),
    )
    notes = list(dict.fromkeys(notes))
    return Table(columns, write, title="Changes", subtitle=subtitle, notes=notes, has_sheet=False)
