"""Gives the tables, problems and findings of each entry point to their checks."""

from __future__ import annotations

from contextlib import contextmanager
from itertools import groupby

from foundation_lab.presentation.prose import plain
from foundation_lab.reporting.key_findings.component_issues import other_trouble
from foundation_lab.reporting.key_findings.problems import problems_of
from foundation_lab.reporting.views.evidence import Evidence
from tests.verdicts.case import PERIODS, Case, Run
from tests.verdicts.cell_tables import untruths_of_cell
from tests.verdicts.fault_rows import Episode, check_no_stream_is_left_out, check_row
from tests.verdicts.oracle import EVENTS
from tests.verdicts.problems import check_problem
from tests.verdicts.reactions import check_reaction
from tests.verdicts.sentences.figures import UntrueError, require
from tests.verdicts.sentences.of_resources import check_backlog_of_calls
from tests.verdicts.sentences.reader import Scene, untruths


def check_texts(case: Case) -> None:
    """Hold all that is shown of a system against its events."""
    healthy, faulty = case.healthy, case.faulty
    runs = [faulty, *([case.changed] if case.system.change else [])]
    for run in [*runs, *([healthy] if case.is_thorough else [])]:
        with _checking(run, "the cell"):
            found = untruths_of_cell(run.recording._repr_html_(), scene_of(run))
            require(not found, str(found))
        with _checking(run, text := findings_of(run)):
            require(not (found := untruths(text, scene_of(run))), str(found))
        _check_problems(run, run.evidence)

    alone = Evidence(faulty.recording, most_repeated_events=0)
    _check_problems(faulty, alone)
    _check_table(faulty, alone.faults.rows)
    _check_table(
        faulty, [*(row for row, _ in faulty.impact._attributed), *faulty.impact._added_rows]
    )
    _check_culprits(faulty)
    shown = faulty.impact._shown_rows
    agrees = repr(shown) == repr(faulty.evidence.faults.rows)  # NaN does not equal itself
    case.expect("the report has the rows of impact", agrees, faulty.impact, faulty.answer.text)
    for finding in faulty.impact.episodes:
        period = finding.episode.period.start, finding.episode.end
        for reaction in finding.reactions:
            with _checking(faulty, reaction):
                check_reaction(reaction, period, faulty.events, healthy.events)


def scene_of(run: Run) -> Scene:
    services = run.case.system.services
    if run.name == "changed":
        service, setting, value = run.case.system.change
        services = services | {service: services[service] | {setting: value}}
    return Scene(run.events, services, objectives=(None, *PERIODS))


def findings_of(run: Run) -> str:
    """Return the parts of a report that exist only as sentences."""
    trouble = [f"{clause}." for clause in other_trouble(run.evidence, run.summary)]
    findings = [text for heading, text in run.findings if heading != "Reactions"]
    return " ".join(plain(" ".join([*trouble, *findings])).split())


def _check_table(run: Run, rows) -> None:
    named = {fault for row in rows for fault in row.faults}
    run.case.expect("each fault has a row", len(named) == len(run.events.faults), rows)
    for (faults, compared_with), group in groupby(rows, lambda r: (r.faults, r.compared_with)):
        is_marginal, own = compared_with == "other faults", list(group)
        usual = run.case.without(faults) if is_marginal else run.case.healthy
        episode = Episode(faults, run.events, usual.events, is_marginal=is_marginal)
        for row in own:
            with _checking(run, (row, row.outcome)):
                check_row(row, episode)
        if compared_with != "before":
            with _checking(run, ("the streams", own)):
                check_no_stream_is_left_out(own, episode)


def _check_culprits(run: Run) -> None:
    """Check the rows that are displayed, and those of the frame, which end at the same time."""
    healthy = run.case.healthy.events
    for (joint, own), in_frame in zip(run.impact._attributed, run.impact._joint_rows, strict=True):
        whole, part = (Episode(row.faults, run.events, healthy) for row in (joint, own))
        part.cutoff, part.until = whole.cutoff, whole.until
        if own.recovered_at is not None:
            whole.last_change, whole.is_open = part.last_change, part.is_open
        # While another fault keeps a stream from recovering, its culprit's end cannot be seen.
        is_hidden = (own.outcome, in_frame.outcome) == ("unknown", "not recovered")
        for row, episode in [(in_frame, whole), *[(own, part)] * (not is_hidden)]:
            with _checking(run, (row, row.outcome)):
                check_row(row, episode)


def _check_problems(run: Run, evidence: Evidence) -> None:
    for problem in problems_of(evidence, run.summary):
        with _checking(run, problem):
            if problem.kind.name in EVENTS:
                check_problem(problem, evidence.faults.rows, run.events, run.case.healthy.events)
            else:
                check_backlog_of_calls(scene_of(run), problem)


@contextmanager
def _checking(run: Run, subject: object):
    error = None
    try:
        yield
    except UntrueError as caught:
        error = caught
    run.case.expect(f"what is shown of the {run.name} run is true", not error, error, subject)
