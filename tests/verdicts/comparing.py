"""Checks of the entry points that compare two runs: what changed, and did the system recover?"""

from __future__ import annotations

import re

from foundation_lab.reporting.views.evidence import Evidence
from tests.verdicts.case import Case, command
from tests.verdicts.changes import check_change_fields
from tests.verdicts.oracle import CALM

DENIES_CHANGE = re.compile(r"(?i)no metric changed|is inconclusive|behaved identically")

NEUTRAL = {"traffic", "rate"}
"""More or less work is neither a harm nor a cure."""


def check_comparisons(case: Case) -> None:
    """Compare the runs with and without faults through each entry point."""
    _check_changes(case)
    impact = case.faulty.impact
    _check_harm(case, impact)
    _check_recovery(case, impact)
    check_agreement(case)


def check_agreement(case: Case) -> None:
    """Check that `what_changed` and `impact` find harm to the same kinds of work, however mild."""
    check_change_fields(case)
    impact, changes = case.faulty.impact, case.healthy.changes_to(case.faulty)
    harmed = {harm.pair.kind.noun for finding in impact.episodes for harm in finding.episode.harms}
    worse = {change.noun for change in changes.regressions}
    case.expect("what_changed and impact name the same harms", harmed == worse, impact, changes)


def faults_have_ended(case: Case) -> bool:
    """Return whether the second half of the run is free of faults."""
    run = case.faulty.recording
    return len(run.frame("fault.injected")) == (run.frame("fault.cleared")["time"] <= CALM).sum()


def _check_changes(case: Case) -> None:
    healthy, faulty, expect = case.healthy, case.faulty, case.expect
    harm, cure = healthy.changes_to(faulty), faulty.changes_to(healthy)
    improvements = [
        each
        for each in cure.findings
        if not (each.is_regression or each.is_tolerated) and each.measure not in NEUTRAL
    ]
    expect(
        "a swap turns a harm into a cure", bool(harm.regressions) == bool(improvements), harm, cure
    )
    if any(truth.is_harmed for truth in faulty.truths.values()):
        expect("what_changed finds the harm", harm.regressions, faulty, harm)
        expect("what_changed states the cure", not DENIES_CHANGE.search(str(cure)), faulty, cure)
    elif faulty.is_untouched:
        expect("what_changed is quiet without harm", not harm.findings, faulty, harm)
    if case.is_thorough:
        done = command("compare", healthy.saved, faulty.saved)
        code = 1 if harm.regressions else 2 if harm.undecided or not harm.measures else 0
        expect("the exit code of compare agrees", done.exit_code == code, done.output, harm)


def _check_harm(case: Case, impact) -> None:
    run, expect = case.faulty, case.expect
    for kind, truth in run.truths.items():
        if truth.is_harmed:
            is_listed = any(
                row.is_harmed and row.kind.name == kind for row in run.evidence.faults.rows
            )
            expect("the fault table has the harmed work", is_listed, kind, run, run.answer.text)
    if run.is_untouched:
        # One fault may shield the work from another, and then each of them has an effect.
        has_effect = len(impact.frame) == 1 and impact.frame["is_clear"].item()
        has_joint_harm = any(each.episode.harms for each in impact.episodes)
        expect("impact is quiet without harm", not (has_effect or has_joint_harm), impact)


def _check_recovery(case: Case, impact) -> None:
    run, expect = case.faulty, case.expect
    has_recovered = impact.frame["recovered"].null_count() == 0
    alone = Evidence(run.recording, most_repeated_events=0)
    outcomes = {
        teller: {row.outcome for row in evidence.faults.rows if row.is_harmed}
        for teller, evidence in {"the rerun": run.evidence, "the run alone": alone}.items()
    }
    if any(truth.stays_broken or truth.hung for truth in run.truths.values()):
        expect("impact has no time of a false recovery", not has_recovered, run, impact)
        for teller, said in outcomes.items():
            # An earlier episode, or another kind of work, may have ended well.
            expect(f"{teller} shows no false recovery", said != {"recovered"}, run, impact)
    elif faults_have_ended(case) and all(truth.ends_well for truth in run.truths.values()):
        if not any(truth.stops_after_failures for truth in run.truths.values()):
            expect("impact has the time of a true recovery", has_recovered, run, impact)
        for teller, said in outcomes.items():
            denials = said & {"not recovered", "left stuck work"}
            expect(f"{teller} denies no true recovery", not denials, run, impact)
