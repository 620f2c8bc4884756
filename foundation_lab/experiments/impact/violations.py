"""The rules and objectives that a run breaks only because of its faults.

A violated rule outranks any other harm.
"""

from __future__ import annotations

from dataclasses import replace
from operator import attrgetter
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.fault_effects.counterfactual import Counterfactual
    from foundation_lab.analytics.fault_effects.episodes import Occurrence
    from foundation_lab.analytics.fault_effects.fault_table import FaultRow


class Violation(NamedTuple):
    """A rule that the run violates, and a rerun keeps.

    Attributes:
        rule: Words such as "the rule 'tickets are unique'".
        faults: The occurrences of the faults that are responsible.
        needed: The number of faults among them without any one of which the rule holds. If that is
            0, `faults` has all of the run's, since only the rerun without any keeps the rule.
    """

    rule: str
    faults: tuple[Occurrence, ...]
    needed: int


def violations_of(
    faults: Sequence[Occurrence],
    without_any: Counterfactual,
    without_each: Sequence[Counterfactual] = (),
    kept: Callable[[Counterfactual], Sequence[str]] = attrgetter("kept_rules"),
) -> tuple[Violation, ...]:
    """Return the violations that the reruns attribute to faults, those with a known cause first.

    `kept` names what holds in a rerun, but not in the run.
    """
    reruns = (*without_each, without_any)
    found = []
    for rule in dict.fromkeys(rule for rerun in reruns for rule in kept(rerun)):
        keeping = [rerun for rerun in without_each if rule in kept(rerun)]
        plans = {plan for rerun in keeping for plan in rerun.left_out}
        needed = tuple(fault for fault in faults if fault.plan in plans)
        found.append(Violation(rule, needed or tuple(faults), len(keeping)))
    return tuple(found)


def rules_violated_by(faults: Sequence[Occurrence], violations: Sequence[Violation]) -> list[str]:
    """Return the rules that hold without any one of some faults."""
    return [each.rule for each in violations if each.needed and set(faults) <= set(each.faults)]


def with_violations(rows: Sequence[FaultRow], violations: Sequence[Violation]) -> list[FaultRow]:
    """Return the rows with the rules that their faults violate, and those rows first.

    No row may call such a fault harmless. A row that it shares with bystanders is therefore left
    out unless it shows other harm; each of those faults also has a row of its own.
    """
    if not violations:
        return list(rows)
    culprits = {fault for each in violations if each.needed for fault in each.faults}
    has_unknown_cause = not all(each.needed for each in violations)
    marked = []
    for row in rows:
        rules = rules_violated_by(row.faults, violations)
        if rules or row.is_harmed or culprits.isdisjoint(row.faults):
            marked.append(replace(row, violates=tuple(rules), may_violate=has_unknown_cause))
    return sorted(marked, key=lambda row: not row.violates)


def with_misses(rows: Sequence[FaultRow], misses: Sequence[Violation]) -> list[FaultRow]:
    """Return the rows, of which none calls a fault harmless that may have broken an objective.

    A change that is too small to count as harm can still cross a limit.
    """
    suspects = {fault for each in misses if each.needed for fault in each.faults}
    if not any(row.is_harmed for row in rows):  # then nothing else explains a miss
        suspects |= {fault for each in misses for fault in each.faults}
    marked = []
    for row in rows:
        if row.outcome != "no harm" or suspects.isdisjoint(row.faults):
            marked.append(row)
        else:
            objectives = tuple(rules_violated_by(row.faults, misses))
            marked.append(replace(row, violates=objectives, may_violate=not objectives))
    return marked
