"""The notebook summary: the HTML that a notebook displays for a recording or its summary.

Apart from one bar, the HTML has no colours, and it contains no scripts, so it follows the theme and
still renders in untrusted notebooks. Values are formatted as in the terminal and the report. The
exception is the picture of a SimPy model, which is a view and includes the script for views.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

from foundation_lab.analytics.analyses.api import percentiles
from foundation_lab.analytics.calls.agent_findings import key_figures
from foundation_lab.analytics.description import Bounded, Column, Kind, cell_text
from foundation_lab.analytics.objectives.slos.table import MeasuredFaults, verdict_table
from foundation_lab.analytics.run_tables.frames import (
    expression_of,
    table_named,
)
from foundation_lab.analytics.run_tables.streams import periods_table
from foundation_lab.analytics.run_tables.summary import lazy_summary, service_kinds
from foundation_lab.analytics.streams.account import ONLY_SUCCESSFUL
from foundation_lab.charts.palette import GREEN, GREY, RED
from foundation_lab.documents import markup
from foundation_lab.documents.card import Card
from foundation_lab.documents.layout import TextTable
from foundation_lab.measures.metrics import KEY_PERCENTILES, METRICS
from foundation_lab.recording import overview
from foundation_lab.recording.failures.cautions import cautions_on_failures
from foundation_lab.recording.missing_data import gaps_in
from foundation_lab.recording.time_units import has_unknown_unit
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import answer_below_verdicts
from foundation_lab.reporting.imported_tables import has_outcomes, with_known_outcomes
from foundation_lab.reporting.tables import Table, chosen_tables, tables
from foundation_lab.reporting.views.resources import resources_of
from foundation_lab.telemetry.event import event_text
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.units.formatting import length_text, number_text, printable

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.recording.recording import Recording
    from foundation_lab.units.clock import Clock

MOST_EVENTS: Final = 5_000_000
"""Summarising a simulation with more events than this takes several seconds."""

MOST_DETAILED_EVENTS: Final = 150_000
"""The collapsed tables cost about as much as the simulation. This keeps them under a second."""

MOST_REPEATED_EVENTS: Final = 40_000
"""The same limit for rerunning a scenario without its faults, which adds 7 to 17 µs per event."""

MOST_IMPORTED_EVENTS: Final = 1_000_000
"""The limit for imports. Their investigation is the point of the summary, so it may take longer."""

MOST_CHANGES: Final = 3_000_000
"""The limit for a SimPy model, which needs no investigation."""

MOST_REQUESTS: Final = 5_000_000
"""Computing metrics for more requests than this takes seconds and hundreds of megabytes."""

_MOST_ROWS: Final = 24
"""The maximum number of rows in a collapsed table."""

_FRAMES: Final = "`run.periods`, `run.errors`, `run.retries`, `run.breakers` and `run.queues`"

_PERCENTILES: Final = tuple(METRICS[name].label for name in KEY_PERCENTILES)
_MAIN_ROWS: Final = 5
_MAIN_COLUMNS: Final = {
    "routes": ("route", "service", "requests", "error rate", *_PERCENTILES),
    "clients": ("client", "finished", "success", "throughput", *_PERCENTILES),
}
"""The tables that a recording shows, with their columns."""

_LONGEST_TEXT: Final = 120

_SHOWN: Final[WeakKeyDictionary[Recording, str]] = WeakKeyDictionary()


def recording_cell(recording: Recording) -> str:
    """Return the key findings and main metrics as HTML. An error is displayed as a note."""
    if recording not in _SHOWN:
        try:
            findings = _findings(recording)
        except Exception as error:  # noqa: BLE001  (a damaged recording must still show its name)
            findings = [markup.small_print(f"No summary: {type(error).__name__}: {error}")]
        parts = [_headline(recording), *findings, *_origin(recording)]
        _SHOWN[recording] = markup.cell(*parts)
    return _SHOWN[recording]


def summary_cell(summary: Summary) -> str:
    """Return the metrics of a summary as HTML, with its tables collapsed."""
    shown = with_known_outcomes(tables(summary), summary)
    folded = [markup.folded(table.title, _table(table, None)) for table in shown]
    figures = _figures(summary, has_outcomes=has_outcomes(summary))
    made_by = f", made by {summary.run.call}" if summary.run.call else ""
    parts = [markup.paragraph(f"Summary of {summary.run.name}{made_by}"), figures, *folded]
    return markup.cell(*parts)


# -- The parts of a recording's cell ---------------------------------------------------------------


def _headline(recording: Recording) -> str:
    facts = recording.facts
    if not facts.is_simulated:
        about = [overview.period_text(facts), *filter(None, [overview.sample_text(facts)])]
        about += [] if facts.status == "complete" else [facts.status]
    else:
        is_model = has_unknown_unit(recording)
        length = length_text(facts.until - facts.since, is_simpy_model=is_model)
        about = [f"seed {facts.seed}", length, facts.status]
        about += [] if facts.function is None else [str(facts.function)]
        about += overview.fault_changes_text(facts)
    return (
        f"<div><b>{markup.escaped(facts.name)}</b> · {' · '.join(map(markup.escaped, about))}</div>"
    )


def _findings(recording: Recording) -> list[str]:
    """Return the key findings, metrics and main tables, as far as they are quick to compute."""
    are_known = not recording.facts.unknown_outcomes
    if len(recording) > _most_events(recording):
        return _quick_findings(recording)
    summary = lazy_summary(recording)
    # Displaying a result must not run the user's code, which may have side effects.
    evidence = Evidence(
        recording, may_call_function=False, most_repeated_events=MOST_REPEATED_EVENTS
    )
    found = answer_below_verdicts(evidence, summary)
    # Without a rerun, a fault that looks harmless may have had effects that only the report finds.
    has_doubtful_data = cautions_on_failures(recording) or gaps_in(recording.facts)
    is_unsure = evidence.faults.obstacle or not are_known or has_doubtful_data
    colour = RED if found.is_trouble else GREY if is_unsure else GREEN
    parts = [_verdicts(recording, evidence.faults), _answer(found.card, colour)]
    if evidence.is_searched:
        parts += [_figures(summary, has_outcomes=are_known), *_main_tables(summary)]
        return [*parts, _figures_of_agents(recording, summary), *_folded_tables(recording, summary)]
    parts += [_whole_run(evidence, summary)]
    parts += _resources(recording, summary)
    if len(recording) > MOST_DETAILED_EVENTS and not summary.run.is_simpy_model:
        return [*parts, markup.small_print(f"Further tables are in {_FRAMES}.")]
    return [
        *parts,
        *_main_tables(summary, ["routes"]),
        *_folded_tables(recording, summary),
    ]


def _verdicts(recording: Recording, faults: MeasuredFaults | None = None) -> str:
    verdicts = verdict_table(recording, faults)
    return "" if verdicts is None else _answer(verdicts.card, GREEN if verdicts.all_met else RED)


def _whole_run(evidence: Evidence, summary: Summary) -> str:
    """Return the metrics of each stream, unless the key findings already include them."""
    if not evidence.has_latencies:
        return markup.small_print(summary.run.estimate or "")
    if not (evidence.faults.findings or summary.run.is_simpy_model):
        return ""
    card = evidence.analysis(percentiles)._card
    return Card("Whole run", card.table, [summary.run.estimate or ""]).html()


def _most_events(recording: Recording) -> int:
    if is_simpy_model(recording.counts):
        return MOST_CHANGES
    return MOST_IMPORTED_EVENTS if recording.facts.files else MOST_EVENTS


def _quick_findings(recording: Recording) -> list[str]:
    """Return the defects, the request metrics, and a pointer to the full analysis."""
    parts = [_verdicts(recording)]
    parts += [_answer(Card(found.text), RED) for found in recording.facts.defects]
    parts += [Card("", cautions=[each.note]).html() for each in recording.facts._all_cautions]
    if recording.counts.get("foundation.request.finished", 0) <= MOST_REQUESTS:
        if not parts[0]:  # the verdicts have this caution
            parts += [Card("", cautions=[each]).html() for each in cautions_on_failures(recording)]
        are_known = not recording.facts.unknown_outcomes
        parts.append(_figures(lazy_summary(recording), has_outcomes=are_known))
    call = "lab.investigate(recording)" if recording.facts.files else "lab.report(run, path)"
    hint = (
        f"The analysis was skipped because this recording has {len(recording):,} events. Run "
        f"`{call}` to see it."
    )
    return [*parts, markup.small_print(hint)]


def _resources(recording: Recording, summary: Summary) -> list[str]:
    """Return the picture of the resources of a SimPy model, and the notes on its recording."""
    view = resources_of(recording, summary, _MAIN_ROWS)
    return [] if view is None else [view.output(), *map(markup.small_print, summary.imported)]


def _answer(card: Card, colour: str) -> str:
    style = f"border-left:4px solid {colour};padding:2px 10px;margin:8px 0"
    return f'<div style="{style}">{card.html()}</div>'


def _figures(summary: Summary, *, has_outcomes: bool) -> str:
    requests = summary.requests
    notes = markup.small_print(summary.run.estimate) if summary.run.estimate else ""
    if not (judged := requests.count):
        return notes

    def text(metric: str, kind: Kind) -> str:
        value, bounds = requests.figure(metric), requests.bounds.get(metric)
        return cell_text(Bounded.within(bounds) if value is None and bounds else value, kind)

    figures = {
        "requests": number_text(judged),
        "succeeded": text("success", "share") if has_outcomes else "unknown",
        "successes per second" if has_outcomes else "per second": number_text(requests.throughput),
    }
    if requests.latency.count:
        for name in KEY_PERCENTILES:
            figures[METRICS[name].label] = text(name, "seconds")
        notes = (markup.small_print(ONLY_SUCCESSFUL) if has_outcomes else "") + notes
    return _tiles(figures) + notes


def _figures_of_agents(recording: Recording, summary: Summary) -> str:
    figures = key_figures(recording, summary)
    return _tiles(figures) if figures else ""


def _tiles(figures: dict[str, str]) -> str:
    tiles = "".join(
        '<div style="display:inline-block;margin:4px 28px 4px 0">'
        f'<div style="font-size:140%">{markup.escaped(value)}</div>{markup.small_print(name)}</div>'
        for name, value in figures.items()
    )
    return f"<div>{tiles}</div>"


def _main_tables(summary: Summary, names: Collection[str] = _MAIN_COLUMNS.keys()) -> list[str]:
    """Return the routes and the clients if there are several."""
    main = chosen_tables(summary, lambda name: name in names)
    return [
        _table(table, _MAIN_COLUMNS[table.name])
        for table in with_known_outcomes(main, summary)
        if len(table.rows) > 1
    ]


def _folded_tables(recording: Recording, summary: Summary) -> list[str]:
    """Return the periods, the errors and the tables of the services, each with its frame's name."""
    own = [periods_table(summary)] if summary.faults else []
    if summary.failures.groups or summary.protocols:
        own.append(table_named(recording, "errors"))
    # The table for servers is computed from all calls, which costs as much as everything else.
    of_services = chosen_tables(summary, lambda name: name in service_kinds() and name != "servers")
    folded = []
    for table in (table for table in (*own, *of_services) if table.rows):
        frame = expression_of(table.name)
        count = _rows_shown(len(table.rows), _MOST_ROWS)
        shown = _on_the_clock(table._replace(rows=table.rows[:count]), recording.clock)
        more = f" The frame has all {len(table.rows):,} rows." if len(table.rows) > count else ""
        content = _table(shown, None) + markup.small_print(table.note + more)
        folded.append(markup.folded(f"{table.title} · `{frame}`", content))
    return folded


def _on_the_clock(table: Table, clock: Clock) -> Table:
    """Return a table whose times are written as in the sentences above it."""
    is_time = [column.kind == "time" for column in table.columns]
    rows = tuple(
        tuple(
            clock.text(value) if is_moment and value is not None else value
            for value, is_moment in zip(row, is_time, strict=True)
        )
        for row in table.rows
    )
    columns = (Column(name, "text" if kind == "time" else kind) for name, kind in table.columns)
    return table._replace(columns=tuple(columns), rows=rows)


def _origin(recording: Recording) -> list[str]:
    """Return import warnings and a collapsed list of what was read, or a run's event counts."""
    facts = recording.facts
    if not facts.files:
        counts = [(event_text(name), count) for name, count in recording.counts.items()]
        grid = _grid([Column("event", "text"), Column("count", "count")], counts)
        error = [] if facts.error is None else [markup.small_print(facts.error)]
        return [*error, markup.folded(f"{len(recording):,} events", grid)]
    texts = overview.understood(facts)
    notes = {*map(printable, facts.notes)}
    warnings = [text for text in texts if text in facts.doubts or text not in notes]
    others = "".join(markup.small_print(text) for text in texts if text not in warnings)
    folded = [markup.folded("What was read", others)] if others else []
    return [*map(_caution, warnings), *folded]


# -- HTML ------------------------------------------------------------------------------------------


def _caution(text: str) -> str:
    return f"<div>⚠ {markup.escaped(text)}</div>"


def _table(table: Table, names: Sequence[str] | None) -> str:
    places = [
        place for place, each in enumerate(table.columns) if names is None or each.name in names
    ]
    columns = [table.columns[place] for place in places]
    rows = table.rows if names is None else table.rows[: _rows_shown(len(table.rows), _MAIN_ROWS)]
    grid = _grid(columns, ([row[place] for place in places] for row in rows))
    hidden = len(table.rows) - len(rows)
    return grid + (markup.small_print(f"and {hidden:,} more in the report") if hidden else "")


def _grid(columns: Sequence[Column], rows: Iterable[Sequence[Any]]) -> str:
    numeric = {column.name for column in columns if column.kind != "text"}
    cells = [[*map(_text, row, columns)] for row in rows]
    return TextTable([column.name for column in columns], cells, numeric).html()


def _rows_shown(count: int, most: int) -> int:
    """Return how many rows to show. A note about one hidden row would take as much space."""
    return count if count <= most + 1 else most


def _text(value: Any, column: Column) -> str:
    text = cell_text(value, column.kind)
    return text if len(text) <= _LONGEST_TEXT else f"{text[: _LONGEST_TEXT - 1]}…"
