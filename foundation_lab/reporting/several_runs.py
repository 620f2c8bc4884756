"""The report on a dict of runs: their comparison with the first, and their metrics side by side."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.analyses.api import percentiles
from foundation_lab.analytics.comparisons import display
from foundation_lab.analytics.comparisons.comparison import as_side, changes_among, changes_between
from foundation_lab.analytics.comparisons.criteria import Criteria
from foundation_lab.analytics.comparisons.redaction import for_pages
from foundation_lab.analytics.inputs.runs import RUN, key_column, require_runs
from foundation_lab.analytics.objectives.display import card_of as objectives_card
from foundation_lab.analytics.objectives.table import ObjectiveTable, Setting
from foundation_lab.analytics.overview.api import overview_of_runs
from foundation_lab.analytics.toolkit.wording.scope import system_of
from foundation_lab.analytics.verdicts.run_verdicts import checks_of, verdict_table
from foundation_lab.documents.blocks import Figure, Section
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Strong, Worded
from foundation_lab.documents.files import Document
from foundation_lab.documents.sections.objects import MOST_ROWS
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import code, prefixed
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.plotting import plot
from foundation_lab.reporting.run_report.source import cautions_on_recording
from foundation_lab.reporting.views.offered import waterfalls_in
from foundation_lab.units.formatting import first_few
from foundation_lab.units.values import TEXT, TIME

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.comparisons.result import Changes
    from foundation_lab.analytics.overview.result import Overview
    from foundation_lab.analytics.toolkit.result import Analysis
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block

_NAMED_IN_TITLE: Final = 4

_DIGEST_LENGTH: Final = 12
"""The characters of a digest that a page shows. A workbook has all of them."""


def side_by_side(given: Mapping[Any, Any]) -> Document:
    """Return the report on some named recordings or dataframes. The first one is the baseline."""
    require_runs(given)
    runs = dict(zip(key_column(list(given)), given.values(), strict=True))
    recordings = {name: run for name, run in runs.items() if isinstance(run, Recording)}
    metrics, overview = percentiles(given), overview_of_runs(runs)
    changes, compared, obstacles = _comparison(runs)
    objectives, all_met = _objectives(recordings)

    cautions = [*obstacles, *objectives.cautions]
    if changes is None:
        answer = _uncompared(runs, metrics, overview, objectives, cautions)
    else:
        charts = display.main_chart(changes, overview)
        blocks = display.answer(changes, *charts, cautions=cautions)
        answer = [*map(_without_sheet, blocks), _sheet(changes, compared)]
    is_trouble = not all_met or bool(changes and (changes.regressions or changes.undecided))
    sections = [
        Section("", answer, anchor="answer", tone="bad" if is_trouble else "neutral"),
        Section("", [_whole_runs(metrics, list(runs)), _objectives_sheet(recordings)]),
        Section("Runs", [*_origins(recordings), *waterfalls_in(overview, [*runs.values()])]),
    ]
    title = system_of(runs.values()) or f"Runs: {first_few(runs, _NAMED_IN_TITLE)}"
    return Document(title, display.with_evidence(sections, overview))


def _comparison(runs: Mapping[Any, Any]) -> tuple[Changes | None, list[Any], list[str]]:
    """Return how the runs differ from the first, their names, and a caution on each other run."""
    (first, baseline), *others = runs.items()
    obstacles = {}
    try:
        return _changes(runs), list(runs)[1:], []
    except ValueError:  # only a comparison of two can tell which run is the reason
        for name, run in others:
            try:
                changes_between(baseline, run)
            except ValueError as error:
                obstacles[name] = f"{code(name)} was not compared with {code(first)}. {error}"
    rest = {name: run for name, run in runs.items() if name not in obstacles}
    return _changes(rest), list(rest)[1:], list(obstacles.values())


def _changes(runs: Mapping[Any, Any]) -> Changes | None:
    if len(runs) == 1:
        return None
    sides = {str(name): as_side(run) for name, run in runs.items()}
    return for_pages(changes_among(sides, None, Criteria())._naming(sides))


def _without_sheet(block: Block) -> Block:
    """Leave a table out of the workbook, whose own sheets have a column for the run."""
    return replace(block, has_sheet=False) if isinstance(block, Table) else block


def _sheet(changes: Changes, compared: list[Any]) -> Table:
    """Return the values of a comparison, with the key of the later run in each row."""
    table, keys = display.metrics_table(changes), {str(name): name for name in compared}
    later = compared * len(table)
    if changes.settings:
        later = [keys[setting] for setting in changes.frame["setting"]]
    columns = [Column(RUN, later, TEXT), *table.without(["setting"]).columns]
    return replace(table, columns=columns, name="changes", is_displayed=False)


def _uncompared(
    runs: Mapping[Any, Any],
    metrics: Analysis,
    overview: Overview | None,
    objectives: Card,
    cautions: list[str],
) -> list[Block]:
    """Return the answer on a single run, or on runs that have nothing in common."""
    card = metrics._card
    headline, *details = filter(None, [objectives.headline, card.headline])
    card = replace(card, headline=headline, details=details, table=objectives.table)
    chart = partial(_chart, runs, metrics) if overview is None else overview._chart
    return replace(card, cautions=[*card.cautions, *cautions]).blocks(Figure(chart))


def _whole_runs(metrics: Analysis, names: list[Any]) -> Table:
    """Return the percentiles, with the runs of each stream adjacent and in their own order."""
    table, frame = metrics._card.table, metrics.frame
    keys = [each.name for each in table.columns if each.unit == TEXT and each.name != RUN]
    streams: dict[tuple[Any, ...], list[int]] = {}
    for place, row in enumerate(frame.iter_rows(named=True)):
        streams.setdefault(tuple(row[key] for key in keys), []).append(place)
    order = [
        place
        for places in streams.values()
        for place in sorted(places, key=lambda place: names.index(frame[RUN][place]))
    ]
    return replace(table, title="Whole runs", excerpt=order[:MOST_ROWS])


def _chart(runs: Mapping[Any, Any], metrics: Analysis) -> Chart:
    """Return the runs over time or, if they have no series in common, their percentiles."""
    try:
        return plot(runs)
    except ValueError:
        return metrics._chart()


def _objectives(runs: Mapping[Any, Recording]) -> tuple[Card, bool]:
    """Return the verdicts of all runs, if any has objectives, and whether all were met."""
    found = {name: own for name, run in runs.items() if (own := verdict_table(run))}
    if not found:
        return Card(""), True
    settings = [Setting(str(name), [checks_of(run)]) for name, run in runs.items()]
    cautions = [
        prefixed(f"{code(name)}: ", text)
        for name, verdicts in found.items()
        for text in verdicts.card.cautions
        if not text.startswith("undecided for")  # the table has its own words for these
    ]
    card = objectives_card(ObjectiveTable(settings))
    table = replace(card.table, title="Objectives", has_sheet=False)
    return replace(card, table=table, cautions=cautions), all(own.all_met for own in found.values())


def _objectives_sheet(runs: Mapping[Any, Recording]) -> Table:
    tables = {name: own.card.table for name, run in runs.items() if (own := verdict_table(run))}
    return Table.stacked(RUN, tables, "objectives")


def _origins(runs: Mapping[Any, Recording]) -> list[Block]:
    """Return where each run came from, and the caveats on its recording."""
    rows, cautions = [], []
    for name, run in runs.items():
        facts = run.facts
        seed = facts.seed if facts.is_simulated else None
        status = facts.status if facts.status == "complete" else Strong(facts.status)
        digest = Worded(run.digest, run.digest[:_DIGEST_LENGTH])
        rows.append((name, str(facts.function or facts.name), seed, *run.horizon, status, digest))
        own = [*gaps_in(facts).values(), *cautions_on_recording(run)]
        cautions += [prefixed(f"{code(name)}: ", text) for text in own]
    units = {RUN: TEXT, "source": TEXT, "seed": None, "start": TIME, "end": TIME}
    units |= {"status": TEXT, "digest": TEXT}
    table = Table.of(units, rows, write=list(map(formatter_of, runs.values())), name="runs")
    return Card("", table, cautions=cautions).blocks()
