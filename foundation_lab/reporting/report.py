"""Reports, which present a recording as a single self-contained HTML page.

The body is what a decision needs: the SLO verdicts, the main finding, the key metrics, one
timeline, the author's sections, further findings and the latency breakdown. All other tables and
charts are in a collapsed appendix. The summary is embedded in the page as JSON.

The same recording always produces the same bytes, even after saving and loading. The exception is a
saved run of a model function, which needs that function to measure the effect of its faults.
"""

# ruff: noqa: PLC0415  (only reports need Jinja2, numpy and the views)
from __future__ import annotations

import math
import re
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

import msgspec

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.clock import Clock
from foundation_lab.formatting import event_text, number_text
from foundation_lab.output.memory import free_bytes
from foundation_lab.output.ownership import REPORT
from foundation_lab.output.pages import write_page
from foundation_lab.output.reservation import expanded, reserved
from foundation_lab.presentation import markup
from foundation_lab.presentation.card import Card
from foundation_lab.presentation.prose import plain, sentence
from foundation_lab.presentation.table import TextTable
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.overview import sample_text
from foundation_lab.recording.recording import Recording, opened_result
from foundation_lab.recording.texts.redaction import HIDDEN
from foundation_lab.recording.work.kinds import (
    MESSAGES,
    OF_SIMPY_MODELS,
    SESSIONS,
)
from foundation_lab.reporting.agent_sections.tables import for_agents
from foundation_lab.reporting.documents.labels import labelled
from foundation_lab.reporting.impact.table import fault_frame
from foundation_lab.reporting.imported_tables import for_imports
from foundation_lab.reporting.key_findings import answer, answer_below_verdicts, reasons
from foundation_lab.reporting.key_findings.slow_spans import named_spans, with_short_table
from foundation_lab.reporting.key_findings.tiles import tiles
from foundation_lab.reporting.tables import MAX_ROWS, cell_text, displayed_tables, table_of
from foundation_lab.reporting.workbook import workbook
from foundation_lab.summary.summary import service_kinds, summarise

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from pathlib import Path

    from foundation_lab.analytics import Changes
    from foundation_lab.analytics.explore.result import Analysis
    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.drawing.chart import Chart
    from foundation_lab.reporting.tables import Table
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.reporting.views.view import View
    from foundation_lab.summary.description import Kind
    from foundation_lab.summary.summary import Summary
    from foundation_lab.telemetry.metrics import Metric

_MOST_BYTES = 2e9
"""The most memory that the report of a large import may take, even if more is free."""

_BYTES_OF_REQUEST = 400
"""The memory that a report needs for each request of a large import."""

_BYTES_OF_CALL = 1500
"""The memory that it needs for each call, if it loads all of them."""

_CHARTED_SPANS = 4
"""The named spans in the first chart. This leaves room for the stream that failed most."""

_QUOTATION = re.compile(r"""(?<!\w)b?(['"])(?:\\.|(?!\1).)*+(?:\1|$)""")
"""Matches the `repr` of a text, also if its end was cut off."""

_GENERATOR = "foundation-lab"

MAX_EMBEDDED = 1_000
"""The largest number of entries of a list in the embedded summary."""


class Sweep(Protocol):
    """The results of `lab.sweep`, which this package cannot import."""

    def view(self) -> View:
        """Return the settings side by side."""


@explains_keywords
def write_report(
    recording: Recording | Sweep | Changes | Analysis | View | str | Path,
    path: str | Path,
    *,
    sections: object = (),
    title: str | None = None,
    appendix: bool = True,
    command: str | None = None,
    wall_clock: bool | None = None,
    metrics: Sequence[Metric] = (),
    summary: Summary | None = None,
    evidence: Evidence | None = None,
) -> Path:
    """Write an HTML, PDF or Excel report for a recording, a sweep or an analysis.

    The file extension selects the format. ``.html`` is a single page that works offline. ``.pdf``
    is the same page, printed with an installed Chrome, Edge or Chromium. ``.xlsx`` has the main
    findings on the first sheet and one sheet per table, and requires the ``excel`` extra. If the
    format is unavailable, the file contains HTML (or an earlier PDF is kept), and a warning
    explains the fix.

    The file is replaced atomically, and only if it is an earlier report.

    Args:
        recording: What to report on. Accepts a recording, sweep results, a comparison, an analysis
            result such as that of `lab.trends`, a view, or the directory of a recording or sweep.
        path: Output file, such as ``report.html``. ``~`` is expanded.
        sections: Custom content to add after the timeline, as a list or as a dict keyed by heading.
            Strings are rendered as Markdown with HTML escaped, and a heading starts a new section.
            Dataframes, results, views, and plotly or matplotlib figures appear as in a notebook.
        title: Page title. Defaults to the name of the recording.
        appendix: Whether the page or PDF of a recording includes the appendix. A workbook always
            has all its sheets.
        command: Command shown on the page for reproducing the run. Defaults to
            ``foundation-lab reproduce``.
        wall_clock: Whether to show wall-clock time. Defaults to true if the recording has it.
        metrics: Declared metrics to plot after your sections.
        summary: A precomputed result of `summarise`, to avoid computing it again.
        evidence: Precomputed evidence for the findings, for the same purpose.

    Returns:
        The path of the written file.

    Raises:
        IsADirectoryError: If `path` is a directory.
        FileExistsError: If the file exists and is not a report, or another process is writing it.
        OSError: If the file cannot be written. A full disk raises `DiskFull`.
        ValueError: If `wall_clock` is set but the recording has no wall clock, or an option for
            recordings is used with another kind of input.
        TypeError: If `recording` has an unsupported type.

    Examples:
        >>> from tempfile import TemporaryDirectory
        >>> from foundation_lab import lab
        >>> with TemporaryDirectory() as folder:
        ...     page = lab.report(lab.run("first_run", until=1), f"{folder}/report.html")
        ...     "What happened" in page.read_text(encoding="utf-8")
        True

    Notes:
        **Opening summary.** A report on a sweep or on `analytics.what_changed` opens with a
        plain-language verdict. A report on a simulation, even a partial or empty one, opens with
        any model defects and the effect of its faults, or with per-stream metrics if there are no
        faults. A short run is rerun once without faults to measure their effect, which calls the
        model function. Otherwise, the baseline is the time before the faults. A report on an import
        opens with the worst incident that `analytics.investigate` finds. Simulations and imports
        also list other problems, such as failures, stuck requests, failed agent sessions, missed
        objectives and alerts. A report on an application names and charts the inner spans that
        slowed down, or else those in which the slowest requests spend the most time.

        **Layout.** If the run has objectives, their verdicts and error budgets precede the summary.
        The first screen also has the key metrics, and a chart of the degraded streams or else of
        the main kind of work. It is followed by the incidents in an import, your own sections and
        metrics, any findings that add to the summary, and a latency breakdown for journeys that
        outlast their response. Everything else is in a collapsed appendix. Up to 24 imported
        metrics get a chart each, with counters shown as rates per second.

        **Interaction.** The page is readable without JavaScript. Click an incident to select its
        time range, hover or use the arrow keys to read values, and drag or press ``+`` and ``-`` to
        zoom. All time axes and the request list follow the zoom.

        **Sampling.** For simulations with over a million events, calls between services are
        estimated from a uniform sample of requests (about 100,000 events), which the report notes.
        Counts, latencies and the slowest requests remain exact, and `analytics.investigate` and
        notebook views still use every call. Imports are sampled in the same way above 1.5 million
        calls, and above 5 million requests the whole report is based on a sample.
    """
    try:
        target = expanded(path)
    except TypeError:
        raise TypeError(
            f"path must be a file name, got {type(path).__name__}. Pass the run first and the "
            "file name second, as in lab.report(run, 'report.html')."
        ) from None
    if target.is_dir():
        raise IsADirectoryError(
            f"{target} is a folder. Specify a file, such as {target}/report.html."
        )
    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.views.view import workbook_of

    recording = opened_result(recording)
    own = Sections(sections)
    options: dict[str, Any] = {"title": title, "summary": summary, "evidence": evidence}
    for_page: dict[str, Any] = {"command": command, "wall_clock": wall_clock, "metrics": metrics}
    with reserved(target, REPORT) as output:
        if isinstance(recording, Recording):
            page = partial(
                render, recording, sections=own, appendix=appendix, **options, **for_page
            )
            write_page(output, page, partial(_workbook, recording, own, **options))
            return target
        view = _view_of(recording, title)
        if unused := [name for name, value in for_page.items() if value not in (None, (), [])]:
            raise ValueError(f"{unused[0]} applies only to reports on a recording. Omit it.")
        write_page(
            output, partial(_page_of, view, own), lambda: workbook_of(view, *own.for_workbook())
        )
    return target


def render(
    recording: Recording,
    *,
    sections: Sections | None = None,
    title: str | None = None,
    appendix: bool = True,
    command: str | None = None,
    wall_clock: bool | None = None,
    metrics: Sequence[Metric] = (),
    summary: Summary | None = None,
    evidence: Evidence | None = None,
) -> str:
    """Return the HTML page that `write_report` writes; see there for arguments and errors."""
    from jinja2 import Environment, PackageLoader, StrictUndefined

    from foundation_lab.reporting.documents.findings import findings_of
    from foundation_lab.reporting.svg.elements import theme_rules
    from foundation_lab.reporting.template_cache import template_cache
    from foundation_lab.reporting.views.view import in_script, page
    from foundation_lab.summary.slos.table import verdict_table

    if wall_clock:
        recording.clock.origin("wall_clock=True")
    clock = Clock() if wall_clock is False else recording.clock
    summary, evidence = _basis(recording, summary, evidence)
    recording = evidence.recording
    picture, own_figures, figures = _figures(evidence, summary, metrics, clock)
    breakdown, stages = _breakdown(evidence, clock)
    verdicts = verdict_table(recording, evidence.faults)
    tables = [
        labelled(table)
        for part in _tables(recording, summary)
        for table in part
        if table.name != "objectives"
    ]

    def cell(value: Any, kind: Kind) -> str:
        return clock.text(value) if kind == "time" and value is not None else cell_text(value, kind)

    environment = Environment(
        loader=PackageLoader("foundation_lab.reporting"),
        autoescape=True,
        bytecode_cache=template_cache(),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "cell": cell,
        "unbroken": lambda text: re.sub(r"(?<=\d) (?=[mµ]?s\b|%)", "\u00a0", text),
        "inline": markup.inline,
        "sentence": sentence,
        "number": number_text,
        "event": event_text,
    }
    facts = recording.facts
    title = facts.name if title is None else title
    scenario = None if facts.scenario is None else msgspec.json.encode(facts.scenario)
    found = answer_below_verdicts(evidence, summary)
    opening = with_short_table(found, evidence)
    findings, details = findings_of(evidence, summary, opening.card)
    body = environment.get_template("report.html.j2").render(
        title=title,
        run=summary.run,
        period=_period(recording, clock),
        question=str((facts.scenario or {}).get("description", "")).strip(),
        answer=opening,
        cards=tiles(evidence, summary),
        picture=picture,
        verdicts=verdicts,
        findings=findings,
        breakdown=breakdown,
        incidents=_incidents(evidence, clock),
        own="" if sections is None else sections.html(),
        own_figures=own_figures,
        has_appendix=appendix,
        details=details,
        stages=stages,
        tables=tables,
        figures=figures,
        chart_colours=theme_rules(),
        most_rows=MAX_ROWS,
        command="foundation-lab reproduce RECORDING" if command is None else command,
        function=facts.function,
        placeholder=command is None,
        files=facts.files,
        unread=_unquoted(facts.unread),
        understood=facts.notes,
        doubts=facts.doubts,
        sample=sample_text(facts),
        scenario=None if scenario is None else _scenario_text(scenario),
        versions=recording.versions,
        summary_json=in_script(_embedded(summary)),
    )
    return page(title, body, _GENERATOR, () if sections is None else tuple(sections.scripts))


def _workbook(
    recording: Recording,
    sections: Sections,
    *,
    title: str | None,
    summary: Summary | None,
    evidence: Evidence | None,
) -> bytes:
    """Return the report for Excel: the answer, the user's own tables, and those of the summary."""
    from foundation_lab.reporting.documents.cards import sheet_of, text_without_table
    from foundation_lab.reporting.documents.patterns import patterns
    from foundation_lab.summary.slos.budget_table import budget_table

    summary, evidence = _basis(recording, summary, evidence)
    recording, found = evidence.recording, answer(evidence, summary)
    facts, (texts, own_tables, last) = recording.facts, sections.for_workbook()
    cautions = [*facts.doubts, *_unquoted(facts.unread[:1]), *filter(None, [sample_text(facts)])]
    cautions += filter(None, [summary.run.estimate])
    if summary.run.status != "complete":
        cautions.append("This recording is partial.")
    analyses = [(heading, card.without_advice()) for heading, card in patterns(evidence)]
    if evidence.breakdown is not None:
        analyses.append(("Breakdown", evidence.breakdown._card.without_advice()))
    rows = [
        (
            "What went wrong" if found.is_trouble else "What happened",
            text_without_table(found.card),
        ),
        *(("Caution", text) for text in cautions),
        *((heading, plain(text)) for heading, text in reasons(evidence, summary)),
        *((each.name, f"{each.value} ({each.detail})") for each in tiles(evidence, summary)),
        *((heading, text_without_table(card)) for heading, card in analyses),
        *texts,
        (
            "Report",
            f"{facts.name if title is None else title}, {_period(recording, recording.clock)}",
        ),
    ]
    main_tables, components = _tables(recording, summary, as_sheets=True)
    lists = {"answer": rows, "run": list(msgspec.to_builtins(summary.run).items())}
    of_analyses = [sheet_of(heading, card) for heading, card in analyses if card.table.rows]
    effects = (
        [table_of(fault_frame(evidence.faults.rows), "impact")] if evidence.faults.rows else []
    )
    budget = budget_table(recording, evidence.faults)
    budgets = [budget] if budget.rows else []
    return workbook(
        lists,
        [*own_tables, *main_tables, *effects, *of_analyses, *components, *budgets, *last],
        is_report=True,
    )


def _view_of(subject: object, title: str | None) -> View:
    """Return the view that is the report on a subject other than a recording."""
    from foundation_lab.analytics import Changes
    from foundation_lab.analytics.explore.result import Analysis
    from foundation_lab.reporting.documents.cards import analysis_view
    from foundation_lab.reporting.documents.comparison import comparison
    from foundation_lab.reporting.views.view import View

    view = comparison(subject) if isinstance(subject, Changes) else subject
    if isinstance(subject, Analysis):
        view = analysis_view(subject)
    elif hasattr(subject, "runs") and hasattr(subject, "_view"):
        view = subject._view(is_report=True)
    if not isinstance(view, View):
        hint = "Pass its .recording instead." if hasattr(subject, "recording") else ""
        raise TypeError(
            f"Cannot create a report from an object of type {type(subject).__name__}. Expected a "
            "recording, a sweep, a lab analysis or a what_changed result. "
            f"{hint or 'Pass other results in sections=[...].'}"
        )
    return view if title is None else replace(view, title=title)


def _page_of(view: View, sections: Sections) -> str:
    from foundation_lab.reporting.views.view import page, page_body

    body = page_body(view, sections.html())
    return page(view.title, body, _GENERATOR, tuple(dict.fromkeys(view.scripts) | sections.scripts))


class Section(NamedTuple):
    """A view or chart on the page."""

    id: str
    title: str
    html: str
    subtitle: str = ""


def _basis(
    recording: Recording, summary: Summary | None, evidence: Evidence | None
) -> tuple[Summary, Evidence]:
    """Return the summary and the evidence; those that the caller lacks are computed."""
    from foundation_lab.reporting.views.evidence import Evidence

    if summary is None and evidence is None:
        recording = _within_memory(recording)
    return (
        summarise(recording) if summary is None else summary,
        Evidence(recording) if evidence is None else evidence,
    )


def _tables(
    recording: Recording, summary: Summary, *, as_sheets: bool = False
) -> tuple[list[Table], list[Table]]:
    """Return the main tables, and those of components and events."""
    every = list(displayed_tables(recording, summary, as_sheets=as_sheets))
    if recording.facts.files:
        every = for_imports(every, summary)
    every = for_agents(every, recording, summary)
    folded = {"services", *service_kinds(), "notifiers", "events"}
    return (
        [each for each in every if each.name not in folded],
        [each for each in every if each.name in folded],
    )


def _period(recording: Recording, clock: Clock) -> str:
    """Return the period; of an import, the line with which `foundation-lab import` states it."""
    facts = recording.facts
    totals = [note for note in facts.notes if note not in facts.doubts][:1]
    if facts.files and totals and totals[0][0].isdigit():  # an excerpt has no totals
        return totals[0]
    return clock.period(*recording.horizon, date=True)


def _unquoted(unread: Iterable[str]) -> list[str]:
    """Return where files could not be read and why, without the quoted lines and values."""
    return [_QUOTATION.sub(HIDDEN, each) for each in unread]


def _within_memory(recording: Recording) -> Recording:
    """Return a recording, or a sample of an import whose report would not fit into the memory."""
    if not recording.facts.files:
        return recording
    from foundation_lab.investigation.survey import is_large
    from foundation_lab.recording.excerpt import between

    needed = for_all_calls = imported_calls(recording) * _BYTES_OF_CALL
    room = free_bytes()
    if is_large(recording):  # only its requests are loaded whole
        needed = recording.counts.get("foundation.request.finished", 0) * _BYTES_OF_REQUEST
        room = min(room, _MOST_BYTES)
    if needed <= room:
        return recording
    share = 1 / math.ceil(for_all_calls / max(room, 1))
    sample = between(recording, *recording.horizon, share=share)
    sample.facts = msgspec.structs.replace(sample.facts, notes=recording.facts.notes)
    return sample


def _breakdown(evidence: Evidence, clock: Clock) -> tuple[list[Section], list[Section]]:
    """Return the headline and chart of the latency breakdown, and its table for the appendix."""
    from foundation_lab.reporting.result_plots.analysis_plots import analysis_chart

    if (result := evidence.breakdown) is None:
        return [], []
    chart = _drawn("breakdown", replace(analysis_chart(result), notes=()), evidence, clock)
    card = result._card.without_advice()
    # The footer defines the chart's "typical" and "slowest", but the chart has all rows.
    scope = [clause for clause in card.footer if not clause.endswith(" rows")]
    brief = replace(card, table=TextTable(), footer=scope)
    table = Card("", card.table, card.footer)
    return (
        [Section("breakdown", "Latency breakdown", brief.html() + chart.html)],
        [Section("stages", "Latency by stage", table.html())],
    )


def _incidents(evidence: Evidence, clock: Clock) -> list[Section]:
    from foundation_lab.reporting.views.incidents import timeline

    view = timeline(evidence, clock) if evidence.is_searched else None
    return [] if view is None else [Section("timeline", "Incident timeline", view.fragment())]


def _figures(
    evidence: Evidence, summary: Summary, metrics: Sequence[Metric], clock: Clock
) -> tuple[list[Section], list[Section], list[Section]]:
    """Return the timeline, the charts of the author's metrics, and the figures of the appendix."""
    from foundation_lab.reporting.agent_sections.example import example_of
    from foundation_lab.reporting.recording_charts.in_report import charts_in_report
    from foundation_lab.reporting.views.resources import resources_of

    recording = evidence.recording
    # This builds the calls, so that the other figures need not build parts of them.
    services = _services(evidence) if len(evidence.requests) else None
    resources, example = resources_of(recording, summary), example_of(recording)
    charts = {
        name: _drawn(f"chart-{name.replace('_', '-')}", chart, evidence, clock)
        for name, chart in charts_in_report(recording, metrics).items()
    }
    # The other charts show faults and alerts, too.
    folded = [charts.pop("incidents")] if "incidents" in charts else []
    own = [charts.pop(f"metric_{number}") for number in range(len(metrics))]
    figures = list(charts.values())
    if resources is not None:
        figures.insert(0, Section("resources-over-time", resources.title, resources.fragment()))
    if not (picture := _picture(evidence, clock)):
        picture, figures = figures[:1], figures[1:]
    if example is not None:
        figures.append(Section("one-session", *example))
    if services is not None:
        figures.insert(0, services)
        folded.append(_slowest_requests(evidence))
    return picture, own, [*figures, *folded]


def _picture(evidence: Evidence, clock: Clock) -> list[Section]:
    """Return the picture of the harmed streams, or else of the main work, unless it has its own."""
    from foundation_lab.reporting.recording_charts import overview

    recording, work = evidence.recording, evidence.work
    if evidence.is_searched and evidence.found.backlog is not None:  # requests may show nothing
        work = MESSAGES, evidence.imported_messages
    streams = overview.harmed_streams(recording, evidence.faults.harms)
    if work is not None and (work[0].name == SESSIONS.name or work[0] in OF_SIMPY_MODELS):
        if all(stream.kind.name == work[0].name for stream in streams):
            return []
    elif work is not None and not streams:
        streams = overview.streams_of_kind(recording, *work)
    if spans := named_spans(evidence):
        streams = overview.with_spans_first(recording, spans[:_CHARTED_SPANS], streams)
    if not streams:
        return []
    return [_drawn("overview", overview.overview(recording, streams), evidence, clock)]


def _drawn(anchor: str, chart: Chart, evidence: Evidence, clock: Clock) -> Section:
    """Return a chart on the page's clock, with the incidents that the page lists."""
    from foundation_lab.reporting.views.inline import inline

    if not chart.marks:
        return Section(anchor, chart.title, "<p>There is no data.</p>")
    incidents = evidence.unusual_spans if evidence.is_searched else []
    view = inline(chart, evidence.recording._extent, clock, incidents)
    return Section(anchor, chart.title, view.fragment(), chart.subtitle)


def _services(evidence: Evidence) -> Section:
    from foundation_lab.reporting.views.services import playback_of

    period, suspect = None, None
    if evidence.is_searched:
        period, suspect = next(iter(evidence.unusual_spans), None), evidence.found.service
    calls, weight = evidence.sample.calls, evidence.weight
    view = playback_of(evidence.recording, calls, weight=weight, period=period, suspect=suspect)
    return Section("playback", "Services over time", view.fragment())


def _slowest_requests(evidence: Evidence) -> Section:
    from foundation_lab.reporting.views.filters import Filters, filters_of
    from foundation_lab.reporting.views.latencies import explore_of

    recording, requests = evidence.recording, evidence.requests
    has_all_calls = evidence.weight == 1
    filters = filters_of(recording, requests) if has_all_calls else Filters()
    view = explore_of(recording, requests, evidence.examples, filters, is_in_report=True)
    return Section("explore", "Request explorer", view.fragment())


def _scenario_text(scenario: bytes) -> str:
    """Return a scenario as indented JSON, without the recorded requests of a learned model."""
    return re.sub(r'("requests": )"\[.*"', r'\1"[...]"', msgspec.json.format(scenario).decode())


def _embedded(summary: Summary) -> str:
    """Return the summary as JSON; ``cut`` has the original lengths of truncated lists."""
    whole: dict[str, Any] = msgspec.to_builtins(summary)
    whole["imported"] = [
        _unquoted([each])[0] if each.startswith("not read:") else each for each in summary.imported
    ]
    long = {
        name: len(value)
        for name, value in whole.items()
        if isinstance(value, list | tuple | dict) and len(value) > MAX_EMBEDDED
    }
    for name in long:
        value = whole[name]
        whole[name] = (
            dict(list(value.items())[:MAX_EMBEDDED])
            if isinstance(value, dict)
            else value[:MAX_EMBEDDED]
        )
    return msgspec.json.encode({**whole, "cut": long}).decode()
