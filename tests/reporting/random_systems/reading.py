"""Gives the records behind a report's sentences and fault tables to their checks."""

from __future__ import annotations

from itertools import groupby

from foundation_lab.analytics.fault_effects.fault_table import with_recovery_of
from foundation_lab.prose import plain
from foundation_lab.reporting import summarise
from foundation_lab.reporting.findings.components import other_trouble
from foundation_lab.reporting.findings.evidence import Evidence
from foundation_lab.reporting.findings.opening import reasons
from foundation_lab.reporting.findings.problems import problems_of
from tests.reporting.random_systems.problems import check_problem
from tests.reporting.random_systems.reactions import check_reaction
from tests.verdicts.case import Case, Run
from tests.verdicts.comparing import check_outcomes
from tests.verdicts.fault_rows import Episode, Row, check_no_stream_is_left_out, check_row
from tests.verdicts.oracle import EVENTS, Events, Fault
from tests.verdicts.sentences.figures import require
from tests.verdicts.sentences.of_resources import check_backlog_of_calls
from tests.verdicts.sentences.reader import untruths
from tests.verdicts.tables import checking, scene_of, shown_runs

METRICS = ("failed", "stuck", "error_rate", "throughput", "mean", "p50", "p99")


def check_texts(case: Case) -> None:
    """Hold all that a report says of a system against its events."""
    healthy, faulty = case.healthy, case.faulty
    for run in shown_runs(case):
        evidence, summary = Evidence(run.recording), summarise(run.recording)
        with checking(run, text := findings_of(evidence, summary)):
            require(not (found := untruths(text, scene_of(run))), str(found))
        _check_problems(run, evidence, summary)

    alone = Evidence(faulty.recording, most_repeated_events=0)
    _check_problems(faulty, alone, summarise(faulty.recording))
    _check_table(faulty, alone.faults.rows)
    _check_table(
        faulty, [*(row for row, _ in faulty.impact._attributed), *faulty.impact._added_rows]
    )
    _check_culprits(faulty)
    shown = Evidence(faulty.recording).faults.rows
    agrees = repr(shown) == repr(faulty.impact._shown_rows)  # NaN does not equal itself
    case.expect("the report has the rows of impact", agrees, faulty.impact, shown)
    for finding in faulty.impact.episodes:
        period = finding.episode.period.start, finding.episode.end
        for reaction in finding.reactions:
            with checking(faulty, reaction):
                check_reaction(reaction, period, faulty.events, healthy.events)


def check_displayed_outcomes(case: Case) -> None:
    """Check what a report says of the recovery, with and without a rerun."""
    for teller, most_events in {"the rerun": None, "the run alone": 0}.items():
        rows = Evidence(case.faulty.recording, most_repeated_events=most_events).faults.rows
        check_outcomes(case, teller, {row.outcome for row in rows if row.is_harmed})


def as_row(row) -> Row:
    """Return a `FaultRow` as the oracle takes it."""
    baseline, metrics = (
        {"count": side.count} | {name: getattr(side, name) for name in METRICS}
        for side in (row.baseline, row.metrics)
    )
    names = ("start", "end", "recovered_at", "outcome", "compared_with", "baseline_end")
    fields = {name: getattr(row, name) for name in names}
    return Row((row.kind.name, row.group), baseline=baseline, metrics=metrics, **fields)


def injected(faults, run: Events) -> list[Fault]:
    """Return the oracle's faults that the `Occurrence`s of a row stand for."""
    named = {(each.kind, each.target, each.start, each.plan) for each in faults}
    real = [f for f in run.faults if (f.kind, f.target, f.start, f.plan) in named]
    ends = {None if each.is_open else each.end for each in faults}
    is_real = len(real) == len(faults) and ends == {fault.end for fault in real}
    require(is_real, "no such faults were injected")
    return real


def findings_of(evidence: Evidence, summary) -> str:
    """Return the parts of a report that exist only as sentences."""
    trouble = [f"{clause}." for clause in other_trouble(evidence)]
    findings = [text for heading, text in reasons(evidence) if heading != "Reactions"]
    return " ".join(plain(" ".join([*trouble, *findings])).split())


def _check_table(run: Run, rows) -> None:
    named = {fault for row in rows for fault in row.faults}
    run.case.expect("each fault has a row", len(named) == len(run.events.faults), rows)
    for (faults, compared_with), group in groupby(rows, lambda r: (r.faults, r.compared_with)):
        is_marginal, own = compared_with == "other faults", list(group)
        usual = run.case.without(faults) if is_marginal else run.case.healthy
        episode = Episode(
            injected(faults, run.events), run.events, usual.events, is_marginal=is_marginal
        )
        for row in own:
            with checking(run, (row, row.outcome)):
                check_row(as_row(row), episode)
        if compared_with != "before":
            with checking(run, ("the streams", own)):
                check_no_stream_is_left_out([*map(as_row, own)], episode)


def _check_culprits(run: Run) -> None:
    """Check the rows that are displayed, and those of the frame, which end at the same time."""
    healthy = run.case.healthy.events
    for joint, own in run.impact._attributed:
        in_frame = with_recovery_of(own, joint)
        whole, part = (
            Episode(injected(row.faults, run.events), run.events, healthy) for row in (joint, own)
        )
        part.cutoff, part.until = whole.cutoff, whole.until
        if own.recovered_at is not None:
            whole.last_change, whole.is_open = part.last_change, part.is_open
        # While another fault keeps a stream from recovering, its culprit's end cannot be seen.
        is_hidden = (own.outcome, in_frame.outcome) == ("unknown", "not recovered")
        for row, episode in [(in_frame, whole), *[(own, part)] * (not is_hidden)]:
            with checking(run, (row, row.outcome)):
                check_row(as_row(row), episode)


def _check_problems(run: Run, evidence: Evidence, summary) -> None:
    for problem in problems_of(evidence):
        with checking(run, problem):
            if problem.kind.name in EVENTS:
                check_problem(problem, evidence.faults.rows, run.events, run.case.healthy.events)
            else:
                check_backlog_of_calls(scene_of(run), problem)
