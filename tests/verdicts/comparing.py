"""Checks of the entry points that compare two runs: what changed, and did the system recover?"""

from __future__ import annotations

import re

from tests.verdicts.case import NAMES, Case, command
from tests.verdicts.oracle import CALM

CLAIMS_RECOVERY = re.compile(r"\brecovered")
DENIES_RECOVERY = re.compile(
    r"(not|never) (yet |fully )?recover|lasted until the run ended|were lost for good"
)
DENIES_CHANGE = re.compile(
    r"(?i)nothing changed|no group|no difference stands out|is undecided|exactly as before"
)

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
    impact, changes = case.faulty.impact, case.healthy.changes_to(case.faulty)
    harmed = {harm.pair.kind.noun for finding in impact.episodes for harm in finding.episode.harms}
    worse = {change.noun for change in changes.regressions}
    case.expect("what_changed and impact name the same harms", harmed == worse, impact, changes)
    for text, is_clear in zip(impact.sentences, impact.frame["is_clear"], strict=True):
        is_at_odds = is_clear and "no clear harm" in text and len(impact.episodes) == 1
        case.expect("the words of impact agree with is_clear", not is_at_odds, impact)
    is_denied = "Because of" in str(impact) and DENIES_CHANGE.search(str(changes))
    case.expect("what_changed denies no harm that impact states", not is_denied, impact, changes)


def faults_have_ended(case: Case) -> bool:
    """Return whether the second half of the run is free of faults."""
    run = case.faulty.recording
    return len(run.frame("fault.injected")) == (run.frame("fault.cleared")["time"] <= CALM).sum()


def _check_changes(case: Case) -> None:
    healthy, faulty, expect = case.healthy, case.faulty, case.expect
    harm, cure = healthy.changes_to(faulty), faulty.changes_to(healthy)
    improvements = [
        each for each in cure.findings if not each.is_regression and each.measure not in NEUTRAL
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
            for teller, text in {"the answer": run.answer.text, "impact": str(impact)}.items():
                is_named = re.search(NAMES[kind], text)
                expect(f"{teller} names the harmed work", is_named, kind, run, text)
    if run.is_untouched:
        # One fault may shield the work from another, and then each of them has an effect.
        has_effect = len(impact.frame) == 1 and impact.frame["is_clear"].item()
        has_joint_harm = any(each.episode.harms for each in impact.episodes)
        expect("impact is quiet without harm", not (has_effect or has_joint_harm), impact)


def _check_recovery(case: Case, impact) -> None:
    run, expect = case.faulty, case.expect
    has_recovered = impact.frame["recovered"].null_count() == 0
    texts = {"the answer": run.answer.text, "impact": str(impact)}
    if case.is_thorough:
        texts["the cell"] = run.cell
    if any(truth.stays_broken or truth.hung for truth in run.truths.values()):
        expect("impact has no time of a false recovery", not has_recovered, run, impact)
        for teller, text in texts.items():
            # An earlier episode, or another kind of work, may have ended well.
            is_honest = DENIES_RECOVERY.search(text) or not CLAIMS_RECOVERY.search(text)
            expect(f"{teller} claims no false recovery", is_honest, run, text)
    elif faults_have_ended(case) and all(truth.ends_well for truth in run.truths.values()):
        if not any(truth.stops_after_failures for truth in run.truths.values()):
            expect("impact has the time of a true recovery", has_recovered, run, impact)
        for teller, text in texts.items():
            expect(f"{teller} denies no true recovery", not DENIES_RECOVERY.search(text), run, text)
