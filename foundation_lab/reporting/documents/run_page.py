"""The report on a run as a single self-contained HTML page.

The body is what a decision needs: the SLO verdicts, the main finding, the overview, the author's
sections, further findings and the latency breakdown. All other tables and
charts are in a collapsed appendix. The summary is embedded in the page as JSON.

The same recording always produces the same bytes, even after saving and loading. The exception is a
saved run of a model function, which needs that function to measure the effect of its faults.
"""

# ruff: noqa: PLC0415  (only reports need Jinja2, numpy and the views)
from __future__ import annotations

import re
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from foundation_lab.documents import markup
from foundation_lab.documents.card import Card, advisory_lines
from foundation_lab.output.ownership import REPORT_AUTHOR
from foundation_lab.prose import sentence
from foundation_lab.recording.missing_data import ends_early
from foundation_lab.recording.overview import fault_changes_text, sample_text
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.documents.labels import labelled
from foundation_lab.reporting.documents.run_parts import (
    basis,
    cell_on,
    clock_of,
    heading_of,
    period_of,
    tables_of,
    unquoted,
)
from foundation_lab.reporting.findings.opening import answer_below_verdicts
from foundation_lab.reporting.tables import MAX_ROWS
from foundation_lab.telemetry.event import event_text
from foundation_lab.units.clock import Clock
from foundation_lab.units.formatting import number_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.telemetry.metrics import Metric

MAX_EMBEDDED = 1_000
"""The largest number of entries of a list in the embedded summary."""


class Section(NamedTuple):
    """A view or chart on the page."""

    id: str
    title: str
    html: str
    subtitle: str = ""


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

    from foundation_lab.analytics.objectives.slos.table import verdict_table
    from foundation_lab.charts.page.graphic import in_script
    from foundation_lab.charts.svg.elements import theme_rules
    from foundation_lab.documents.page import page
    from foundation_lab.reporting.documents.findings import above_overview, findings_of
    from foundation_lab.reporting.template_cache import template_cache

    clock = clock_of(recording, wall_clock=wall_clock)
    summary, evidence = basis(recording, summary, evidence)
    recording = evidence.recording
    own_figures, figures = _figures(evidence, summary, metrics, clock)
    breakdown, stages = _breakdown(evidence, clock)
    verdicts = verdict_table(recording, evidence.faults)
    tables = [
        labelled(table)
        for part in tables_of(recording, summary)
        for table in part
        if table.name != "objectives"
    ]

    environment = Environment(
        loader=PackageLoader("foundation_lab.reporting"),
        autoescape=True,
        bytecode_cache=template_cache(),
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters |= {
        "cell": partial(cell_on, clock),
        "unbroken": lambda text: re.sub(r"(?<=\d) (?=[mµ]?s\b|%)", "\u00a0", text),
        "inline": markup.inline,
        "sentence": sentence,
        "advisory_lines": advisory_lines,
        "number": number_text,
        "event": event_text,
    }
    facts = recording.facts
    title = facts.name if title is None else title
    scenario = None if facts.scenario is None else msgspec.json.encode(facts.scenario)
    found = answer_below_verdicts(evidence, summary)
    opening = above_overview(found, evidence)
    findings, details = findings_of(evidence, summary, opening.card)
    picture = _overview(recording, clock, opening.card, *[verdicts.card] if verdicts else [])
    if not picture:  # a run without work opens with its first figure
        picture, figures = figures[:1], figures[1:]
    body = environment.get_template("report.html.j2").render(
        title=title,
        run=summary.run,
        period=period_of(recording, clock),
        question=str((facts.scenario or {}).get("description", "")).strip(),
        answer=opening,
        answer_heading=heading_of(opening),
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
        fault_changes=fault_changes_text(facts),
        placeholder=command is None,
        files=facts.files,
        unread=unquoted(facts.unread),
        ends_early=ends_early(facts),
        understood=facts.notes,
        doubts=facts.doubts,
        sample=sample_text(facts),
        scenario=None if scenario is None else _scenario_text(scenario),
        versions=recording.versions,
        summary_json=in_script(_embedded(summary)),
    )
    scripts = ("chart.js", "incidents.js", "playback.js", "explore.js")
    scripts += () if sections is None else tuple(sections.scripts)
    return page(title, body, REPORT_AUTHOR, scripts)


def _breakdown(evidence: Evidence, clock: Clock) -> tuple[list[Section], list[Section]]:
    """Return the headline and chart of the latency breakdown, and its table for the appendix."""
    from foundation_lab.analytics.plots.analysis_plots import analysis_chart
    from foundation_lab.reporting.documents.cards import without_table

    if (result := evidence.breakdown) is None:
        return [], []
    chart = _drawn("breakdown", replace(analysis_chart(result), notes=()), evidence, clock)
    card = result._card.without_advice()
    # The footer defines the chart's "typical" and "slowest". The opening has the advisories.
    brief = replace(without_table(result), advisories=())
    table = Card("", card.table, card.footer)
    return (
        [Section("breakdown", f"{evidence.timed} breakdown", brief.html() + chart.html)],
        [Section("stages", f"{evidence.timed} by stage", table.html())],
    )


def _incidents(evidence: Evidence, clock: Clock) -> list[Section]:
    from foundation_lab.reporting.views.incidents import timeline

    view = timeline(evidence, clock) if evidence.is_searched else None
    return [] if view is None else [Section("timeline", "Incident timeline", view.fragment())]


def _figures(
    evidence: Evidence, summary: Summary, metrics: Sequence[Metric], clock: Clock
) -> tuple[list[Section], list[Section]]:
    """Return the charts of the author's metrics, and the figures of the appendix."""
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
    if example is not None:
        figures.append(Section("one-session", *example))
    if services is not None:
        figures.insert(0, services)
        folded.append(_slowest_requests(evidence))
    return own, [*figures, *folded]


def _overview(recording: Recording, clock: Clock, *earlier: Card) -> list[Section]:
    from foundation_lab.reporting.documents import overviews

    if (overview := overviews.of_run(recording, clock)) is None:
        return []
    html = overviews.html_of(overviews.for_readers(overview, *earlier), recording._extent)
    return [Section("overview", "Overview", html)]


def _drawn(anchor: str, chart: Chart, evidence: Evidence, clock: Clock) -> Section:
    """Return a chart on the page's clock, with the incidents that the page lists."""
    from foundation_lab.charts.page.inline import inline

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
        unquoted([each])[0] if each.startswith("not read:") else each for each in summary.imported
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
