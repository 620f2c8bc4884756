"""What a notebook displays for a run: a few sections of its report, as far as they are quick."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.overview.runs import Purpose
from foundation_lab.analytics.run_names import facts_of
from foundation_lab.analytics.summaries.catalogue import table_named
from foundation_lab.analytics.verdicts.run_verdicts import verdict_table
from foundation_lab.documents import html
from foundation_lab.documents.blocks import Context, Paragraph, Role, Section, without_repeats
from foundation_lab.recording.cache.remembered import once_per_run
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.reprs import name_of
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.run_report import source
from foundation_lab.reporting.run_report.request import Medium, ReportRequest
from foundation_lab.reporting.run_report.sections import blocks_of
from foundation_lab.telemetry.events.request import Finished

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.documents.blocks import Block
    from foundation_lab.recording.recording import Recording

MOST_EVENTS: Final = 5_000_000
"""Summarising a simulation with more events than this takes several seconds."""

MOST_REPEATED_EVENTS: Final = 40_000
"""Rerunning a scenario without its faults adds 7 to 17 µs per event. This keeps it under 1 s."""

MOST_CHARTED_EVENTS: Final = 150_000
"""Up to this size, measuring the resources and drawing the timeline add about 0.2 s."""

MOST_IMPORTED_EVENTS: Final = 1_000_000
"""The limit for imports. Their investigation is the point of the summary, so it may take longer."""

MOST_CHANGES: Final = 3_000_000
"""The limit for a SimPy model, which needs no investigation."""

MOST_REQUESTS: Final = 5_000_000
"""Computing metrics for more requests than this takes seconds and hundreds of megabytes."""


@once_per_run
def recording_cell(run: Recording) -> str:
    """Return the findings and the main metrics as HTML. An error is displayed as a note."""
    # Displaying a result must not run the user's code, which may have side effects.
    purpose = Purpose.NOTEBOOK if len(run) <= MOST_CHARTED_EVENTS else Purpose.SUMMARY
    evidence = Evidence(
        run, may_call_function=False, most_repeated_events=MOST_REPEATED_EVENTS, purpose=purpose
    )
    request = ReportRequest(evidence, Medium.CELL)
    try:
        if len(run) <= _most_events(evidence):
            return html.for_notebook(blocks_of(request))
        context = Context(name_of(run.facts), facts_of(run))
        content = without_repeats(_without_analysis(run), set())
    except Exception as error:  # noqa: BLE001  (a damaged recording must still show its name)
        context = Context(name_of(run.facts))
        content = [Paragraph([f"no summary: {type(error).__name__}: {error}"], Role.FOOTER)]
    return html.for_notebook([context, *content, *source.what_was_read(request)])


def _most_events(evidence: Evidence) -> int:
    if evidence.is_simpy_model:
        return MOST_CHANGES
    return MOST_IMPORTED_EVENTS if evidence.is_searched else MOST_EVENTS


def _without_analysis(run: Recording) -> Iterator[Block]:
    """Yield the verdicts, the defects, the metrics of requests, and how to get the rest."""
    if verdicts := verdict_table(run):
        yield Section("", verdicts.card.blocks(), tone="good" if verdicts.all_met else "bad")
    for defect in run.facts.defects:
        yield Section("", [Paragraph([defect.text], Role.HEADLINE)], tone="bad")
    cautions = [*source.cautions_on_recording(run), *(one.note for one in run.facts._all_cautions)]
    yield from (Paragraph([each], Role.CAUTION) for each in cautions)
    if run.counts.get(Finished.event_name, 0) <= MOST_REQUESTS:
        yield from (Paragraph([each], Role.CAUTION) for each in cautions_on_failures(run))
        yield table_named(run, "clients")
    call = "lab.investigate(recording)" if run.facts.files else "lab.report(run, path)"
    reason = f"the analysis was skipped because this recording has {len(run):,} events"
    yield Paragraph([reason, f"run `{call}` to see it"], Role.FOOTER)
