"""What went wrong in a run: a violated rule, a task that died, or an exception that ended it."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.errors import UnknownName
from foundation_lab.recording.manifest.schema import COUNTEREXAMPLE, UNDECIDED

if TYPE_CHECKING:
    from foundation_lab.recording.manifest.schema import Defect, Facts


class Problem(NamedTuple):
    """Something to explain.

    Attributes:
        kind: ``violation``, ``bug`` for a task that died, or ``exception``.
        rule: Its name in every run that has it. That of an exception is its type.
        text: The sentence on it, without a counterexample.
        time: When it occurred, or else the end of the run.
        events: The sequence numbers of the events that show it, if any do.
    """

    kind: str
    rule: str
    text: str
    time: float
    events: tuple[int, ...] = ()

    @property
    def has_steps(self) -> bool:
        """Whether it is known where in the run to look. A task dies without a trace."""
        return self.kind != "bug"


def problems_in(facts: Facts) -> list[Problem]:
    """Return the problems of a run, the earliest first, since it may have caused the others."""
    found = []
    if facts.error is not None:
        kind = facts.error.partition(":")[0]
        found.append(Problem("exception", kind, facts.error, facts.until))
    defects = (each for each in facts.defects if each.kind not in {"unstarted", UNDECIDED})
    found += [_of_defect(each, facts) for each in defects]
    return sorted(found, key=lambda each: (each.time, not each.events))


def problem_named(facts: Facts, rule: str | None) -> Problem | None:
    """Return the problem with a rule, or by default the first, if the run has any.

    Raises:
        UnknownName: The run has problems, but not with this rule.
    """
    found = problems_in(facts)
    named = [each for each in found if rule in {None, each.rule}]
    if found and not named:
        raise UnknownName.among("violated rule", str(rule), [each.rule for each in found])
    return next(iter(named), None)


def _of_defect(defect: Defect, facts: Facts) -> Problem:
    time = facts.until if defect.time is None else defect.time
    text = defect.text.partition(COUNTEREXAMPLE)[0]
    return Problem(defect.kind, defect.rule, text, time, defect.events)
