"""How much of an objective's error budget a run used, and which faults used it.

An objective of 99 % on 10,000 requests has a budget of 100 bad ones. If 250 were bad, the run used
250 % of it. Only reruns can say why::

    rerun without    bad    part of the budget
    the outage       100    outage         150 %   what its removal saves
    the slowdown     130    slowdown       120 %
    either            50    unattributed    50 %   what is lost anyway
                            joint          -70 %   the remainder

The remainder is negative here, because some requests were bad only with both faults, and removing
either saves them. It is positive if either fault alone would have spoilt the same requests.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.analytics.objectives.indicators.each_value import judged_objectives
from foundation_lab.analytics.objectives.indicators.items import graded_work
from foundation_lab.analytics.objectives.indicators.subjects import Unmeasurable
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.errors import UnknownName
from foundation_lab.recording.faults.names import name_faults
from foundation_lab.recording.objectives import names
from foundation_lab.units.formatting import share_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.fault_effects.counterfactual import Counterfactual
    from foundation_lab.analytics.fault_effects.episodes import Occurrence
    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.objectives.declaring import Objective

DIGITS: Final = 9
"""Shares that are equal to this many digits differ only by rounding."""


class Charge(NamedTuple):
    """A fault with all its occurrences, and how much its removal lowers the share of bad work."""

    faults: tuple[Occurrence, ...]
    share: float

    @property
    def name(self) -> str:
        """The fault as it is displayed."""
        return name_faults((fault.kind, fault.target) for fault in self.faults)


class Split(NamedTuple):
    """The parts of a run's share of bad work, with the largest of the `charges` first."""

    charges: list[Charge]
    joint: float
    unattributed: float

    @property
    def rest(self) -> dict[str, float]:
        """The parts that belong to no single fault, by name. A lone fault leaves no remainder."""
        joint = {"joint": self.joint} if len(self.charges) > 1 else {}
        return {**joint, "unattributed": self.unattributed}


class BudgetUse(NamedTuple):
    """The fraction of the work that may be bad, and the fraction that was."""

    allowed: float
    bad: float

    def used(self, share: float) -> float | None:
        """Return a share of the work as a multiple of the budget, if the objective leaves one."""
        return share / self.allowed if self.allowed > 0 else None


def budget_of(verdict: Verdict) -> BudgetUse | None:
    """Return the error budget of an objective that limits the share of bad work."""
    key, observed = names.split(verdict.name)[1], verdict.observed
    if observed is None:
        return None
    if key == "error_rate" and verdict.at_most is not None:
        return BudgetUse(verdict.at_most, observed)
    if (key == "success" or names.deadline_of(key)) and verdict.at_least is not None:
        return BudgetUse(1 - verdict.at_least, 1 - observed)
    return None


def overspending(verdict: Verdict) -> float:
    """Return the multiple of its budget that a missed objective used, or 1 if it has none."""
    budget = budget_of(verdict)
    return budget.bad / budget.allowed if budget and budget.allowed > 0 else 1


def used_text(bad: float, budget: BudgetUse) -> str:
    """Return a share of the work as a percentage of the budget, if the objective leaves one."""
    if bad < 0:
        return f"-{used_text(-bad, budget)}"
    if budget.allowed <= 0:
        return f"{share_text(bad)} of the work"
    used = round(bad / budget.allowed, DIGITS)
    return share_text(used) if used <= 1 else f"{100 * used:,.0f} %"


def bad_shares(run: Events, rerun: Events) -> dict[Objective, float]:
    """Return a rerun's share of bad work, for each objective whose budget the run drew on."""
    shares = {}
    for objective, _, _ in _used_budgets(run):
        good_share = None
        with suppress(UnknownName, Unmeasurable):  # a stream may exist only with the faults
            good_share = graded_work(rerun, objective, until=run.horizon[1]).good_share
        shares[objective] = 0.0 if good_share is None else 1 - good_share
    return shares


def splits_of(
    run: Events,
    faults: Sequence[Occurrence],
    without_any: Counterfactual,
    without_each: Sequence[Counterfactual],
) -> dict[Verdict, Split]:
    """Return the split of each error budget that a run drew on, given the reruns."""
    splits = {}
    for objective, verdict, budget in _used_budgets(run):
        charges = []
        for rerun in without_each:
            left_out = tuple(fault for fault in faults if fault.plan in rerun.left_out)
            charges.append(Charge(left_out, _rounded(budget.bad - rerun.bad_shares[objective])))
        charges.sort(key=lambda charge: -charge.share)
        unattributed = without_any.bad_shares[objective]
        joint = budget.bad - unattributed - sum(charge.share for charge in charges)
        splits[verdict] = Split(charges, _rounded(joint), unattributed)
    return splits


def _rounded(share: float) -> float:
    """Return 0 for a difference of shares that is only a rounding error."""
    return share if round(share, DIGITS) else 0.0


def _used_budgets(run: Events) -> Iterator[tuple[Objective, Verdict, BudgetUse]]:
    for objective, verdict in zip(judged_objectives(run), objectives(run), strict=True):
        if (budget := budget_of(verdict)) and budget.bad:
            yield objective, verdict, budget
