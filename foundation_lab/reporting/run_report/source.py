"""The sections on where a run came from, and how to reproduce it."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import msgspec

from foundation_lab.analytics.overview.runs import Purpose
from foundation_lab.analytics.run_names import context_of
from foundation_lab.charts.drawing.incidents import action_lanes, actions_text
from foundation_lab.documents.blocks import Listing, Paragraph, Role, Section
from foundation_lab.documents.table import Table
from foundation_lab.prose import Verbatim, code
from foundation_lab.recording import reprs
from foundation_lab.recording.frames.dataframes import backdrop_of
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.missing_data.cautions import ends_early
from foundation_lab.recording.texts.redaction import HIDDEN
from foundation_lab.recording.work.estimates import caution_on, estimates_in
from foundation_lab.reporting.run_report.request import Medium
from foundation_lab.telemetry.event import event_text
from foundation_lab.units.formatting import first_few, printable, truncated
from foundation_lab.units.values import COUNT, TEXT

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.documents.blocks import Block
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.run_report.request import ReportRequest

_LONGEST_CALL: Final = 300
"""The characters of a model's call among the findings. The appendix has all."""

_NAMED_FILES: Final = 3

_QUOTATION: Final = re.compile(r"""(?<!\w)b?(['"])(?:\\.|(?!\1).)*+(?:\1|$)""")
"""Matches the `repr` of a text, also if its end was cut off."""


def context(request: ReportRequest) -> Iterator[Block]:
    """Yield the line that tells a run from others."""
    with_resources = request.evidence.purpose is not Purpose.SUMMARY
    yield context_of(request.run, with_resources=with_resources)


def model(request: ReportRequest) -> Iterator[Block]:
    """Yield the question that a scenario describes, or the call of a model function."""
    facts = request.run.facts
    question = str((facts.scenario or {}).get("description", ""))
    yield Paragraph([" ".join(question.split())])
    if facts.function is not None and facts.function.arguments:
        yield _as_it_is(truncated(str(facts.function), _LONGEST_CALL), Role.TEXT)


def actions(request: ReportRequest) -> Iterator[Block]:
    """Yield the line that lists the run's actions, if it has any."""
    run = request.run
    if lanes := action_lanes([("", backdrop_of(run))], run.horizon, formatter_of(run)):
        yield Paragraph([actions_text(lanes)])


def origin(request: ReportRequest) -> Iterator[Section]:
    """Yield the files that were imported, or else how to repeat the run."""
    run, facts = request.run, request.run.facts
    blocks: list[Block]
    if facts.files:
        blocks = list(_files(facts))
    elif facts.is_simulated:
        blocks = list(_reproduction(request))
    else:
        blocks = [Paragraph([f"recorded from a running application: {len(run):,} events"])]
    versions = ", ".join(f"{name} {version}" for name, version in run.versions.items())
    blocks.append(Paragraph([f"versions: {versions}"], Role.FOOTER))
    yield Section("Reproducing the run" if facts.is_simulated else "Source", blocks, anchor="again")


def signature(request: ReportRequest) -> Block:
    """Return the last line of a file."""
    clauses = ["made by foundation-lab", f"recording digest: {code(request.run.digest)}"]
    if not request.has_appendix:
        clauses.insert(1, "appendix omitted")
    return Paragraph(clauses, Role.FOOTER)


def what_was_read(request: ReportRequest) -> Iterator[Block]:
    """Yield the warnings of an import and a folded list of what was read, or a run's events."""
    run, facts = request.run, request.run.facts
    if not facts.files:
        yield _as_it_is(truncated(str(facts.function or ""), _LONGEST_CALL))
        if request.evidence.is_simpy_model:
            yield from (_as_it_is(note) for note in facts.notes)
        counts = [(event_text(name), count) for name, count in run.counts.items()]
        table = Table.of({"event": TEXT, "count": COUNT}, counts)
        yield Section(f"{len(run):,} events", [table], is_folded=True)
        return
    notes = {printable(note) for note in facts.notes} - {*facts.doubts}
    texts = reprs.understood(facts)
    yield from (
        _as_it_is(text, Role.CAUTION) for text in texts if text not in {*notes, *facts.doubts}
    )
    others = [_as_it_is(text) for text in texts if text in notes]
    yield Section("What was read", others, is_folded=True)


def unquoted(unread: str) -> str:
    """Return where a file could not be read and why, without the quoted lines and values."""
    return _QUOTATION.sub(HIDDEN, unread)


def _as_it_is(text: str, role: Role = Role.FOOTER) -> Paragraph:
    return Paragraph([Verbatim(text)], role)


def cautions_on_recording(run: Recording) -> Iterator[str]:
    """Yield the caveats on the recording itself, such as that it is a sample."""
    facts = run.facts
    if facts.status == "failed" or ends_early(facts):
        state = "incomplete" if facts.status == "incomplete" else "partial"
        error = f", with {facts.error}" if facts.error else ""
        end = formatter_of(run).time(run.horizon[1])
        yield f"this recording is {state}: it ends at {end}{error}"
    if sample := reprs.sample_text(facts):
        yield f"this is {sample}. Counts, and rates in charts and tables, refer to the sample"
    yield from filter(None, [caution_on(estimates_in(run))])
    yield from facts.doubts


def _files(facts: Facts) -> Iterator[Block]:
    yield Paragraph([f"imported from {first_few(list(facts.files), _NAMED_FILES)}"])
    yield from (_as_it_is(note) for note in facts.notes if note not in facts.doubts)
    unread = Listing("\n".join(map(unquoted, facts.unread)))
    yield Section("What could not be read", [unread], is_folded=True)


def _reproduction(request: ReportRequest) -> Iterator[Block]:
    run, facts = request.run, request.run.facts
    command = "foundation-lab reproduce RECORDING"
    if request.command is not None:
        yield Listing(request.command)
    elif facts.function is not None:
        yield Listing(f"{command} --model FILE.py:{facts.function.identifier}")
        parts = "RECORDING is the folder of this run, and FILE.py defines its function"
        yield Paragraph([parts, "the recording stores the arguments, but no code or secrets"])
    elif facts.scenario is not None:
        yield Listing(command)
        yield Paragraph(["RECORDING is the folder of the recording that this report was made from"])
    else:
        lack = "the model was written in Python, so the recording does not include it"
        remedy = f"run it again with seed {facts.seed}; the same model produces the digest below"
        yield Paragraph([lack, remedy])
    for change in reprs.fault_changes_text(facts):
        yield Paragraph([f"the run was made with {code(change)}, which the recording stores"])
    if facts.scenario is not None and request.medium is Medium.PAGE:
        text = msgspec.json.format(msgspec.json.encode(facts.scenario)).decode()
        # A learned model includes the recorded requests.
        text = re.sub(r'("requests": )"\[.*"', r'\1"[...]"', text)
        yield Section("The scenario", [Listing(text)], is_folded=True)
    model = f"model: {facts.function}" if facts.function else ""
    outcome = f"seed {facts.seed}, {len(run):,} events, {facts.status}"
    yield Paragraph([model, outcome], Role.FOOTER)
