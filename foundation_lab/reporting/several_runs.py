"""The report on a dict of runs: their metrics side by side, and how each differs from the first."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.analyses.api import percentiles
from foundation_lab.analytics.changes.comparison import changes_between
from foundation_lab.analytics.changes.display import metrics_table
from foundation_lab.analytics.changes.redaction import for_pages
from foundation_lab.analytics.judging.run_verdicts import checks_of, verdict_table
from foundation_lab.analytics.objectives import display
from foundation_lab.analytics.objectives.table import ObjectiveTable, Setting
from foundation_lab.analytics.overview.api import overview_of_runs
from foundation_lab.analytics.runs import RUN, key_column, require_runs
from foundation_lab.documents.blocks import Figure, Section, without_repeats
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Strong, Worded
from foundation_lab.documents.files import Document
from foundation_lab.documents.sections.objects import MOST_ROWS
from foundation_lab.documents.table import Table
from foundation_lab.prose import code, prefixed
from foundation_lab.recording.missing_data import gaps_in
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.time_units import formatter_of
from foundation_lab.reporting.plotting import plot
from foundation_lab.reporting.run_report.source import cautions_on_recording
from foundation_lab.units.formatting import first_few
from foundation_lab.units.values import TEXT, TIME

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.changes.result import Changes
    from foundation_lab.analytics.explore.result import Analysis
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
    baseline, metrics, overview = next(iter(runs)), percentiles(given), overview_of_runs(runs)
    changes, obstacles = _comparisons(runs)

    card = _answer(metrics, changes, list(runs))
    # The overview has the same figures.
    table = replace(card.table, is_displayed=overview is None)
    card = replace(card, table=table, cautions=[*card.cautions, *obstacles])
    objectives, all_met = _objectives(recordings)
    is_trouble = not all_met or any(each.regressions or each.undecided for each in changes.values())
    answer = [Section("", objectives), Section("", card.blocks())]
    sections = [Section("", answer, anchor="answer", tone="bad" if is_trouble else "neutral")]

    if overview is None:
        sections.append(Section("", [Figure(partial(_chart, runs, metrics))], anchor="chart"))
    else:
        sections.append(Section("Overview", overview._blocks(), anchor="overview"))
    sections += [
        Section(f"{name} vs {baseline}", each._card.blocks()) for name, each in changes.items()
    ]
    tables = {name: metrics_table(each) for name, each in changes.items()}
    sections.append(Section("Runs", [Table.stacked(RUN, tables, "changes"), *_origins(recordings)]))
    return Document(f"Runs: {first_few(runs, _NAMED_IN_TITLE)}", without_repeats(sections, set()))


def _comparisons(runs: Mapping[Any, Any]) -> tuple[dict[Any, Changes], list[str]]:
    """Return how each run differs from the first, and a caution for each incomparable one."""
    (_, baseline), *others = runs.items()
    changes, obstacles = {}, []
    for name, run in others:
        try:
            changes[name] = for_pages(changes_between(baseline, run))
        except ValueError as error:
            obstacles.append(f"{code(name)} was not compared with the first run. {error}")
    return changes, obstacles


def _answer(metrics: Analysis, changes: Mapping[Any, Changes], names: list[Any]) -> Card:
    """Return each comparison's headline, and the percentiles in the order of streams and runs."""
    card, frame = metrics._card, metrics.frame
    keys = [each.name for each in card.table.columns if each.unit == TEXT and each.name != RUN]
    streams: dict[tuple[Any, ...], list[int]] = {}
    for place, row in enumerate(frame.iter_rows(named=True)):
        streams.setdefault(tuple(row[key] for key in keys), []).append(place)
    order = [
        place
        for places in streams.values()
        for place in sorted(places, key=lambda place: names.index(frame[RUN][place]))
    ]
    card = replace(card, table=replace(card.table, excerpt=order[:MOST_ROWS]))

    lines = [f"{code(name)} vs {code(names[0])}: {each.headline}" for name, each in changes.items()]
    if len(lines) == 1:
        return replace(card, headline=lines[0])
    footer = [*card.footer, "each comparison is tested on its own" if lines else ""]
    return replace(card, findings=[*lines, *card.findings], footer=footer)


def _chart(runs: Mapping[Any, Any], metrics: Analysis) -> Chart:
    """Return the runs over time or, if they have no series in common, their percentiles."""
    try:
        return plot(runs)
    except ValueError:
        return metrics._chart()


def _objectives(runs: Mapping[Any, Recording]) -> tuple[list[Block], bool]:
    """Return the verdicts of all runs, if any has objectives, and whether all were met."""
    found = {name: own for name, run in runs.items() if (own := verdict_table(run))}
    if not found:
        return [], True
    settings = [Setting(str(name), [checks_of(run)]) for name, run in runs.items()]
    cautions = [
        prefixed(f"{code(name)}: ", text)
        for name, verdicts in found.items()
        for text in verdicts.card.cautions
        if not text.startswith("no verdict on")  # the table has its own words for these
    ]
    card = display.card_of(ObjectiveTable(settings))
    card = replace(card, table=replace(card.table, has_sheet=False), cautions=cautions)
    tables = {name: verdicts.card.table for name, verdicts in found.items()}
    blocks = [*card.blocks(), Table.stacked(RUN, tables, "objectives")]
    return blocks, all(verdicts.all_met for verdicts in found.values())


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
