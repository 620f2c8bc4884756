"""What the page, the workbook and the Markdown report of a run have in common."""

# ruff: noqa: PLC0415  (only reports need numpy and the views)
from __future__ import annotations

import math
import re
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab.analytics.run_tables.summary import service_kinds, summarise
from foundation_lab.output.memory import free_bytes
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.overview import sample_text
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.redaction import HIDDEN
from foundation_lab.reporting.agent_sections.tables import for_agents
from foundation_lab.reporting.imported_tables import for_imports
from foundation_lab.reporting.tables import cell_text, tables
from foundation_lab.units.clock import Clock

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.analytics.description import Kind
    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.findings.wording import Answer
    from foundation_lab.reporting.tables import Table

_MOST_BYTES = 2e9
"""The most memory that the report of a large import may take, even if more is free."""

_BYTES_OF_REQUEST = 400
"""The memory that a report needs for each request of a large import."""

_BYTES_OF_CALL = 1500
"""The memory that it needs for each call, if it loads all of them."""

_QUOTATION = re.compile(r"""(?<!\w)b?(['"])(?:\\.|(?!\1).)*+(?:\1|$)""")
"""Matches the `repr` of a text, also if its end was cut off."""


def basis(
    recording: Recording, summary: Summary | None, evidence: Evidence | None
) -> tuple[Summary, Evidence]:
    """Return the summary and the evidence; those that the caller lacks are computed."""
    from foundation_lab.reporting.findings.evidence import Evidence

    if summary is None and evidence is None:
        recording = _within_memory(recording)
    return (
        summarise(recording) if summary is None else summary,
        Evidence(recording) if evidence is None else evidence,
    )


def tables_of(recording: Recording, summary: Summary) -> tuple[list[Table], list[Table]]:
    """Return the main tables, and those of components and events."""
    every = list(tables(summary))
    if recording.facts.files:
        every = for_imports(every, summary)
    every = for_agents(every, recording, summary)
    folded = {"services", *service_kinds(), "notifiers", "events"}
    return (
        [each for each in every if each.name not in folded],
        [each for each in every if each.name in folded],
    )


def clock_of(recording: Recording, *, wall_clock: bool | None) -> Clock:
    """Return the clock on which a report shows times."""
    if wall_clock:
        recording.clock.origin("wall_clock=True")
    return Clock() if wall_clock is False else recording.clock


def cell_on(clock: Clock, value: Any, kind: Kind) -> str:
    """Format a table cell, with points in time on the report's clock."""
    return clock.text(value) if kind == "time" and value is not None else cell_text(value, kind)


def heading_of(found: Answer) -> str:
    """Return the heading above the main finding."""
    return "What went wrong" if found.is_trouble else "What happened"


def cautions_of(recording: Recording, summary: Summary) -> list[str]:
    """Return the caveats on the recording itself, such as that it is a sample."""
    facts = recording.facts
    cautions = [*facts.doubts, *filter(None, [sample_text(facts), summary.run.estimate])]
    return cautions + ["This recording is partial."] * (facts.status == "failed")


def period_of(recording: Recording, clock: Clock) -> str:
    """Return the period; of an import, the line with which `foundation-lab import` states it."""
    facts = recording.facts
    totals = [note for note in facts.notes if note not in facts.doubts][:1]
    if facts.files and totals and totals[0][0].isdigit():  # an excerpt has no totals
        return totals[0]
    return clock.period(*recording.horizon, date=True)


def unquoted(unread: Iterable[str]) -> list[str]:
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
