"""The rules that a run violates only because of its faults. They outrank any other harm."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Sequence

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
) -> tuple[Violation, ...]:
    """Return the violations that the reruns attribute to faults, those with a known cause first."""
    reruns = (*without_each, without_any)
    found = []
    for rule in dict.fromkeys(rule for rerun in reruns for rule in rerun.kept_rules):
        keeping = [rerun for rerun in without_each if rule in rerun.kept_rules]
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
