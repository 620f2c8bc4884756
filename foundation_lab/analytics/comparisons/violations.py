"""The rules and invariants that only one side of a comparison violates. They lead its result."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.analytics.toolkit.wording.phrases import with_variant
from foundation_lab.prose import sentence
from foundation_lab.recording.manifest.schema import UNDECIDED
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.analytics.comparisons.steps import ComparisonStep, Side
    from foundation_lab.recording.manifest.schema import Defect


class ChangedRule(NamedTuple):
    """A sentence on a rule, which `is_new` in being violated or else now holds."""

    headline: str
    is_new: bool
    rule: str
    setting: str
    share: float = 0.0
    """The share of the later runs that violate it."""


def changed_rules(steps: Iterable[ComparisonStep]) -> tuple[ChangedRule, ...]:
    """Return the new violations, and then those that are gone.

    The side without the violation must be complete, or it may have ended before that could happen.
    """
    found = [
        each
        for step in steps
        for each in _changes(step)
        if (step.before if each.is_new else step.after).is_complete
    ]
    return tuple(sorted(found, key=lambda each: not each.is_new))


def headline_on(rules: Sequence[ChangedRule]) -> str:
    """Describe the first of the `changed_rules`, and count the others."""
    first, *others = rules
    further = (
        f"; {count_text(len(others), 'other verdict')} on a rule changed too" if others else ""
    )
    return sentence(first.headline + further)


def kept_rules(run: Side, other: Side) -> tuple[str, ...]:
    """Return the rules that a run violates, and that the other checks to its end and keeps."""
    if not other.is_complete:
        return ()
    gone = _violations(run.defects) - _violations(other.defects)
    return tuple(dict.fromkeys(_in_text(rule) for rule, _ in gone if _is_checked(rule, other)))


def _is_checked(rule: str, side: Side) -> bool:
    """Return whether a side checks a rule. A component always checks its own invariants."""
    defects = (defect for of_run in side.defects for defect in of_run)
    if any(each.kind == UNDECIDED and rule == f"The rule '{each.rule}'" for each in defects):
        return False
    return rule in side.monitored or not rule.startswith("The rule")


def _in_text(rule: str) -> str:
    return rule[0].lower() + rule[1:]


def _changes(step: ComparisonStep) -> Iterator[ChangedRule]:
    before, after = _violations(step.before.defects), _violations(step.after.defects)
    count = len(step.after.defects)
    if (with_bugs := _runs_with_bugs(step.after)) and not _runs_with_bugs(step.before):
        text = with_variant(
            step.phrase, "the model now has a defect, so its figures are unreliable"
        )
        share = with_bugs / count
        yield ChangedRule(text, is_new=True, rule="no defects", setting=step.setting, share=share)
    for key in before | after:
        subject, _ = key
        rule = _in_text(subject)
        if key not in before:
            runs = f" in {after[key]} of {count} runs" if count > 1 else ""
            text = f"{rule} is now violated{runs}"
            headline, share = with_variant(step.phrase, text), after[key] / count
            yield ChangedRule(headline, is_new=True, rule=rule, setting=step.setting, share=share)
        elif key not in after and count:
            is_checked = _is_checked(subject, step.after)
            text = f"{rule} is no longer {'violated' if is_checked else 'checked'}"
            headline = with_variant(step.phrase, text)
            yield ChangedRule(headline, is_new=False, rule=rule, setting=step.setting)


def _runs_with_bugs(side: Side) -> int:
    """Count the runs with a defect that breaks no rule, such as a call that never ran."""
    return sum(
        any(not defect._rule and defect.kind != UNDECIDED for defect in defects)
        for defects in side.defects
    )


def _violations(runs: Sequence[Sequence[Defect]]) -> Counter[tuple[str, int]]:
    """Count the runs that violate each rule. Rules that share a name are numbered."""
    of_runs = (Counter(defect._rule or "" for defect in defects) for defects in runs)
    return Counter(
        (rule, number)
        for rules in of_runs
        for rule, count in rules.items()
        for number in range(count if rule.startswith("The rule") else bool(rule))
    )
