"""Checks of the entry points that compare two runs: what changed, and did the system recover?"""

from __future__ import annotations

import re

import polars as pl

from tests.verdicts.case import Case, command
from tests.verdicts.changes import check_change_fields
from tests.verdicts.oracle import CALM
from tests.verdicts.sentences.reader import NOUNS

DENIES_CHANGE = re.compile(r"(?i)no metric changed|result is undecided|behaved identically")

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
    """Check that `compare` and `impact` find harm to the same kinds of work, however mild."""
    check_change_fields(case)
    impact, changes = case.faulty.impact, case.healthy.changes_to(case.faulty)
    harmed = _harmed_kinds(case)
    worse = {NOUNS.get(change.noun, f"{change.noun}s") for change in changes.regressions}
    # If journeys have the very figures of a part, only the frame repeats their change.
    of_journeys = changes.frame.filter(pl.col("stream").str.ends_with(" (end to end)"))
    if worse and of_journeys["significant"].any():
        worse |= harmed & {"journeys"}
    case.expect("compare and impact name the same harms", harmed == worse, impact, changes)


def check_outcomes(case: Case, teller: str, outcomes: set[str]) -> None:
    """Check the outcomes of the harmed streams in a fault table."""
    if _has_not_recovered(case):
        # An earlier episode, or another kind of work, may have ended well.
        case.expect(f"{teller} shows no false recovery", outcomes != {"recovered"}, case.faulty)
    elif _has_recovered(case):
        denials = outcomes & {"not recovered", "left stuck work"}
        case.expect(f"{teller} denies no true recovery", not denials, case.faulty, denials)


def faults_have_ended(case: Case) -> bool:
    """Return whether the second half of the run is free of faults."""
    run = case.faulty.recording
    return len(run.frame("fault.injected")) == (run.frame("fault.cleared")["time"] <= CALM).sum()


def _harmed_kinds(case: Case) -> set[str]:
    """Return the kinds of work that the faults harmed together."""
    run = case.faulty
    rows = run.impact.table.filter(pl.col("outcome") != "no harm", compared_with="no faults")
    return {run.stream(name)[0] for name in rows["stream"]}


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
        expect("compare finds the harm", harm.regressions, faulty, harm)
        expect("compare states the cure", not DENIES_CHANGE.search(str(cure)), faulty, cure)
    elif faulty.is_untouched:
        expect("compare is quiet without harm", not harm.findings, faulty, harm)
    if case.is_thorough:
        done = command("compare", healthy.saved, faulty.saved)
        code = 1 if harm.regressions else 2 if harm.undecided or not harm.measures else 0
        expect("the exit code of compare agrees", done.exit_code == code, done.output, harm)


def _check_harm(case: Case, impact) -> None:
    run, expect = case.faulty, case.expect
    for kind, truth in run.truths.items():
        if truth.is_harmed:
            is_listed = kind in _harmed_kinds(case)
            expect("the fault table has the harmed work", is_listed, kind, run, impact)
    if run.is_untouched:
        # One fault may shield the work from another, and then each of them has an effect.
        has_effect = len(impact.frame) == 1 and impact.frame["is_clear"].item()
        has_joint_harm = bool(_harmed_kinds(case))
        expect("impact is quiet without harm", not (has_effect or has_joint_harm), impact)


def _check_recovery(case: Case, impact) -> None:
    run, expect = case.faulty, case.expect
    has_recovered = impact.frame["recovered"].null_count() == 0
    if _has_not_recovered(case):
        expect("impact has no time of a false recovery", not has_recovered, run, impact)
    elif _has_recovered(case) and not any(one.stops_after_failures for one in run.truths.values()):
        expect("impact has the time of a true recovery", has_recovered, run, impact)
    check_outcomes(case, "the rerun", set(impact.table["outcome"]) - {"no harm"})


def _has_not_recovered(case: Case) -> bool:
    return any(truth.stays_broken or truth.hung for truth in case.faulty.truths.values())


def _has_recovered(case: Case) -> bool:
    return faults_have_ended(case) and all(truth.ends_well for truth in case.faulty.truths.values())
