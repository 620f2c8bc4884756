"""The report: a recording as one self-contained HTML page.

The same recording always gives the same bytes, also after saving and loading. The page begins with
the answer, continues with views, figures and tables, and embeds the summary as JSON.
"""

# ruff: noqa: PLC0415  (only reports need Jinja2, numpy and the views)
from __future__ import annotations

import math
import re
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

import msgspec

from foundation_lab.clock import Clock
from foundation_lab.output.memory import free_bytes
from foundation_lab.output.ownership import REPORT
from foundation_lab.output.pages import write_page
from foundation_lab.output.reservation import expanded, reserved
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.overview import sample_text
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.shown import HIDDEN
from foundation_lab.reporting.answer import USUAL_FAILURES, answer, reasons
from foundation_lab.reporting.imported_tables import for_imports
from foundation_lab.reporting.of_agents.findings import key_figures
from foundation_lab.reporting.of_agents.tables import for_agents
from foundation_lab.reporting.summary.objectives import LEAST_SUCCESS
from foundation_lab.reporting.summary.summary import service_kinds, summarise
from foundation_lab.reporting.tables import MAX_ROWS, cell_text, tables
from foundation_lab.reporting.units import duration_text, event_text, number_text, share_text
from foundation_lab.reporting.workbook import workbook

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from pathlib import Path

    from foundation_lab.analytics import Changes
    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.summary.description import Kind
    from foundation_lab.reporting.summary.summary import Summary
    from foundation_lab.reporting.tables import Table
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.reporting.views.view import View
    from foundation_lab.telemetry.metrics import Metric

_MOST_BYTES = 2e9
_BYTES_OF_REQUEST, _BYTES_OF_CALL = 400, 1500
"""The memory of a report: its limit, and the need for an imported request and for a loaded call."""

FIRST_ROUTES = 12
"""The number of routes above the views; a click shows the others."""

_KEY_FIGURES = ("chart-latency", "chart-throughput", "chart-coordination")
"""The charts that stand above the routes and the views."""

_QUOTATION = re.compile(r"""(?<!\w)b?(['"])(?:\\.|(?!\1).)*+(?:\1|$)""")
"""Matches the `repr` of a text, also if its end was cut off."""

_GENERATOR = "foundation-lab"

MAX_EMBEDDED = 1_000
"""The largest number of entries of a list in the embedded summary."""


class Sweep(Protocol):
    """The results of `lab.sweep`, which this package cannot import."""

    def view(self) -> View:
        """Return which change helped."""


def write_report(
    recording: Recording | Sweep | Changes | View,
    path: str | Path,
    *,
    sections: object = (),
    title: str | None = None,
    command: str | None = None,
    wall_clock: bool | None = None,
    metrics: Sequence[Metric] = (),
    summary: Summary | None = None,
    evidence: Evidence | None = None,
) -> Path:
    """Write a report on a recording, a sweep or a comparison, as HTML, as PDF or for Excel.

    The report of a sweep, or of the result of `analytics.what_changed`, begins with a verdict in
    plain words. That of a recording, which may be partial or empty, opens with its findings:
    changes, a steady rise of latency, failures, hanging requests, failed agent sessions, services
    that are down, missed objectives and alerts. If there are none, it begins with "Nothing
    unusual". It says "No period stands out" instead if faults were injected, and "Too few requests"
    if there were too few to detect a change.

    Next come the timeline of incidents, key figures, your own sections, objectives, latency and
    throughput over time; the trend, correlations between services and unusual periods; routes,
    `views.playback`, `views.explore`, further charts and tables, and a folded appendix on the
    components. The page is readable without JavaScript. A click on an incident selects its period.
    To see a chart's values, hover over it or use the arrow keys. To zoom, drag
    or press ``+`` and ``-``; all time axes follow, and so does the period of `views.explore`.

    Imported metrics get one chart each, at most 24; counters show their increase per second.

    For simulations above 500,000 events, the report uses a uniform sample of requests, about
    250,000 events in all, and says so. The period of a change, its cause and the calls between
    services are estimated from this sample. Counts, latencies and the slowest requests are exact.
    `analytics.investigate` and the views of a notebook use all calls of a simulation. For imports
    above 1.5 million calls, the calls between services come from such a sample, too. Above 5
    million imported requests, the whole report is that of a sample.

    The ending of `path` selects the format. ``.html`` is one page that works offline. ``.pdf`` is
    that page, printed by a Chrome, Edge or Chromium that is installed. ``.xlsx`` has the answer on
    its first sheet and a sheet for each table; it needs the extra ``excel``. If the format cannot
    be written, the file holds HTML, and a warning names the remedy.

    The file is replaced atomically. Only an earlier report is overwritten, no other file.

    Args:
        recording: The subject: a recording, the results of a sweep, a comparison or a view.
        path: The file to write, such as ``report.html``; ``~`` is the home folder.
        sections: Your own content, which follows the answer and the key figures: a list of
            whatever a notebook shows, or a dict of such content by heading. Text is Markdown, in
            which HTML stays text; a heading begins a new section. Frames of polars and pandas,
            results, views, and figures of plotly and matplotlib appear as in a notebook.
        title: The title of the page; by default the name of the recording.
        command: The command that reproduces the recording, shown on the page; by default
            ``foundation-lab reproduce``.
        wall_clock: Whether charts and tables show wall-clock time; by default, if there is one.
        metrics: Declared metrics, each of which gets a chart after the others.
        summary: The result of `summarise`, if the caller has computed it already.
        evidence: Likewise, the evidence for the answer.

    Returns:
        The path of the file.

    Raises:
        IsADirectoryError: `path` is a folder.
        FileExistsError: The file exists and is not a report, or another process is writing it.
        OSError: The file cannot be written; `DiskFull` if the disk is full.
        ValueError: `wall_clock` is set and the recording has no wall-clock start, or an option
            for recordings is given with another subject.
        TypeError: There is no report on such a subject.

    Examples:
        >>> from tempfile import TemporaryDirectory
        >>> from foundation_lab import lab
        >>> from foundation_lab.reporting import write_report
        >>> with TemporaryDirectory() as folder:
        ...     page = write_report(lab.run("first_run", until=1), f"{folder}/report.html")
        ...     "What happened" in page.read_text(encoding="utf-8")
        True
    """
    target = expanded(path)
    if target.is_dir():
        raise IsADirectoryError(f"{target} is a folder; give a file such as {target}/report.html")
    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.views.view import workbook_of

    own = Sections(sections)
    options: dict[str, Any] = {"title": title, "summary": summary, "evidence": evidence}
    for_page: dict[str, Any] = {"command": command, "wall_clock": wall_clock, "metrics": metrics}
    with reserved(target, REPORT) as output:
        if isinstance(recording, Recording):
            page = partial(render, recording, sections=own, **options, **for_page)
            write_page(output, page, partial(_workbook, recording, own, **options))
            return target
        view = _view_of(recording, title)
        if unused := [name for name, value in for_page.items() if value not in (None, (), [])]:
            raise ValueError(f"{unused[0]} applies only to the report of a recording; leave it out")
        write_page(
            output, partial(_page_of, view, own), lambda: workbook_of(view, *own.for_workbook())
        )
    return target


def render(
    recording: Recording,
    *,
    sections: Sections | None = None,
    title: str | None = None,
    command: str | None = None,
    wall_clock: bool | None = None,
    metrics: Sequence[Metric] = (),
    summary: Summary | None = None,
    evidence: Evidence | None = None,
) -> str:
    """Return the HTML page that `write_report` writes; see there for arguments and errors."""
    from jinja2 import Environment, PackageLoader, StrictUndefined

    from foundation_lab.reporting.picture.elements import theme_rules
    from foundation_lab.reporting.template_cache import template_cache
    from foundation_lab.reporting.views.view import in_script, page

    if wall_clock:
        recording.clock.origin("wall_clock=True")
    clock = Clock() if wall_clock is False else recording.clock
    summary, evidence = _basis(recording, summary, evidence)
    recording = evidence.recording
    figures, missing = _figures(recording, metrics, clock)
    main_tables, appendix = _tables(recording, summary)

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
        "number": number_text,
        "duration": duration_text,
        "event": event_text,
    }
    facts = recording.facts
    title = facts.name if title is None else title
    scenario = None if facts.scenario is None else msgspec.json.encode(facts.scenario)
    body = environment.get_template("report.html.j2").render(
        title=title,
        run=summary.run,
        period=_period(recording),
        question=str((facts.scenario or {}).get("description", "")).strip(),
        answer=answer(evidence, summary),
        reasons=reasons(evidence, summary),
        timeline=_timeline(evidence, clock),
        cards=_cards(evidence, summary),
        own="" if sections is None else sections.html(),
        views=_resources(recording, summary) + _views(evidence),
        agents=_example_of_agents(recording),
        patterns=_patterns(evidence, clock),
        key_figures=[each for each in figures if each.id in _KEY_FIGURES],
        figures=[each for each in figures if each.id not in _KEY_FIGURES],
        chart_colours=theme_rules(),
        missing=missing,
        tables=main_tables,
        appendix=appendix,
        most_rows=MAX_ROWS,
        first_routes=FIRST_ROUTES,
        command="foundation-lab reproduce RECORDING" if command is None else command,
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
    from foundation_lab.reporting.documents.patterns import patterns

    summary, evidence = _basis(recording, summary, evidence)
    recording, found = evidence.recording, answer(evidence, summary)
    facts, (texts, own_tables) = recording.facts, sections.for_workbook()
    cautions = [*facts.doubts, *_unquoted(facts.unread[:1]), *filter(None, [sample_text(facts)])]
    if summary.run.status != "complete":
        cautions.append("This recording is partial.")
    rows = [
        ("What went wrong" if found.is_trouble else "What happened", found.sentence),
        *(("Caution", text) for text in cautions),
        *reasons(evidence, summary),
        *((each.name, f"{each.value} ({each.detail})") for each in _cards(evidence, summary)),
        *(each[:2] for each in patterns(evidence, recording.clock)),
        *texts,
        ("Report", f"{facts.name if title is None else title}, {_period(recording)}"),
    ]
    main_tables, appendix = _tables(recording, summary)
    lists = {"answer": rows, "run": list(msgspec.to_builtins(summary.run).items())}
    return workbook(lists, [*own_tables, *main_tables, *appendix], is_report=True)


def _view_of(subject: object, title: str | None) -> View:
    """Return the view that is the report on a subject other than a recording."""
    from foundation_lab.analytics import Changes
    from foundation_lab.reporting.documents.comparison import comparison
    from foundation_lab.reporting.views.view import View

    view = comparison(subject) if isinstance(subject, Changes) else subject
    if hasattr(subject, "runs") and hasattr(subject, "view"):
        view = subject.view()
    if not isinstance(view, View):
        hint = "; give its .recording" if hasattr(subject, "recording") else ""
        raise TypeError(
            "a report is about a recording, a sweep or the result of what_changed, not about "
            f"this {type(subject).__name__}{hint or '; other results go into sections=[...]'}"
        )
    return view if title is None else replace(view, title=title)


def _page_of(view: View, sections: Sections) -> str:
    from foundation_lab.reporting.views.view import page, page_body

    body = page_body(view, sections.html())
    return page(view.title, body, _GENERATOR, tuple(dict.fromkeys(view.scripts) | sections.scripts))


class Card(NamedTuple):
    """A key figure."""

    name: str
    value: str
    detail: str
    is_bad: bool = False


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


def _tables(recording: Recording, summary: Summary) -> tuple[list[Table], list[Table]]:
    """Return the main tables, and those of components and events, which form the appendix."""
    every = for_imports(tables(summary), summary) if recording.facts.files else tables(summary)
    every = for_agents(every, recording, summary)
    folded = {"services", *service_kinds(), "notifiers", "events"}
    return (
        [each for each in every if each.name not in folded],
        [each for each in every if each.name in folded],
    )


def _period(recording: Recording) -> str:
    """Return the period; of an import, the line with which `foundation-lab import` states it."""
    facts = recording.facts
    totals = [note for note in facts.notes if note not in facts.doubts][:1]
    if facts.files and totals and totals[0][0].isdigit():  # an excerpt has no totals
        return totals[0]
    return recording.clock.period(*recording.horizon, date=True)


def _unquoted(unread: Iterable[str]) -> list[str]:
    """Return where files could not be read and why, without the quoted lines and values."""
    return [_QUOTATION.sub(HIDDEN, each) for each in unread]


def _within_memory(recording: Recording) -> Recording:
    """Return a recording, or a sample of an import whose report would not fit into the memory."""
    if not recording.facts.files:
        return recording
    from foundation_lab.analytics.investigation.survey import is_large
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


def _timeline(evidence: Evidence, clock: Clock) -> list[Section]:
    from foundation_lab.reporting.views.incidents import timeline

    view = timeline(evidence, clock)
    return [] if view is None else [Section("timeline", view.title, view.fragment())]


def _resources(recording: Recording, summary: Summary) -> list[Section]:
    from foundation_lab.reporting.views.resources import resources_of

    view = resources_of(recording, summary)
    return [] if view is None else [Section("resources-over-time", view.title, view.fragment())]


def _example_of_agents(recording: Recording) -> list[Section]:
    from foundation_lab.reporting.of_agents.example import example_of

    example = example_of(recording)
    return [] if example is None else [Section("one-session", *example)]


def _views(evidence: Evidence) -> list[Section]:
    from foundation_lab.reporting.views.filters import Filters, filters_of
    from foundation_lab.reporting.views.latencies import distribution, explore_of
    from foundation_lab.reporting.views.services import playback_of

    if evidence.requests.is_empty():
        return []
    recording, found = evidence.recording, evidence.found
    services = playback_of(
        recording,
        evidence.sample.calls,
        weight=evidence.weight,
        period=None if found.start is None or found.end is None else (found.start, found.end),
        suspect=found.service,
    )
    filters = Filters(note="For filters, open this large recording with views.explore.")
    if evidence.weight == 1:  # or else not all calls are in memory
        filters = filters_of(recording, evidence.requests)
    views = (
        ("playback", "Services over time", services),
        (
            "explore",
            "Requests",
            explore_of(recording, evidence.requests, evidence.examples, filters),
        ),
        ("distribution", "Distribution of latencies", distribution(*evidence.sides(found))),
    )
    return [Section(name, title, view.fragment()) for name, title, view in views if view]


def _figures(
    recording: Recording, metrics: Sequence[Metric], clock: Clock
) -> tuple[list[Section], list[str]]:
    """Return the charts that have data, and the titles of those that have none."""
    from foundation_lab.reporting.of_recordings.in_report import charts_in_report
    from foundation_lab.reporting.picture.inline import inline

    figures, missing = [], []
    for name, chart in charts_in_report(recording, metrics).items():
        if chart.marks:
            html = inline(chart, recording.horizon, clock).fragment()
            anchor = f"chart-{name.replace('_', '-')}"
            figures.append(Section(anchor, chart.title, html, chart.subtitle))
        else:
            missing.append(chart.title)
    return figures, missing


def _patterns(evidence: Evidence, clock: Clock) -> list[Section]:
    from foundation_lab.reporting.documents.patterns import patterns
    from foundation_lab.reporting.picture.inline import inline
    from foundation_lab.reporting.picture.page import picture

    sections = []
    for heading, sentence, chart in patterns(evidence, clock):
        html = ""
        if chart is not None and chart.panels[0].x.is_timeline:
            html = inline(chart, evidence.recording.horizon, clock).fragment()
        elif chart is not None:
            html = f'<div class="part">{picture(chart)}</div>'
        sections.append(Section(heading.lower().replace(" ", "-"), heading, html, sentence))
    return sections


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


def _cards(evidence: Evidence, summary: Summary) -> list[Card]:
    of_agents = [Card(*each) for each in key_figures(evidence.recording, summary)]
    return [*_cards_of_requests(evidence, summary), *of_agents]


def _cards_of_requests(evidence: Evidence, summary: Summary) -> list[Card]:
    if evidence.requests.is_empty():
        return []
    from foundation_lab.analytics.investigation.result import Requests

    whole, usual = Requests.of(evidence.requests), evidence.found.before
    seconds, in_flight = summary.run.end - summary.run.begin, summary.requests.in_flight
    rate = f"{number_text(whole.total / seconds if seconds else None)} per second"
    if (share := evidence.recording.facts.sample_rate) and seconds:
        rate = (
            f"in the sample; about {number_text(whole.total / share / seconds)} per second in all"
        )
    rate += f", {in_flight:,} in flight" if in_flight else ""
    success, failed = share_text(1 - whole.errors), round(whole.errors * whole.total)
    cards = [
        Card("Requests", f"{whole.total:,}", rate),
        Card("Success rate", success, f"{failed:,} failed", whole.errors > USUAL_FAILURES),
    ]
    for name, value, normal in (("p50", whole.p50, usual.p50), ("p99", whole.p99, usual.p99)):
        detail = "of successful requests"
        if value is None:
            detail = "no request succeeded" if failed == whole.total else "no durations recorded"
        elif 1 - whole.errors < LEAST_SUCCESS:
            detail += f"; only {success} succeeded"
        elif normal is not None:
            detail += f"; {duration_text(normal)} at normal times"
        cards.append(Card(f"Latency {name}", duration_text(value), detail))
    return cards
