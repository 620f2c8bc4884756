"""The table of verdicts with which a notebook cell, the terminal and a report open."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from foundation_lab.analytics.objectives.indicators.doubts import (
    doubt_on,
    on_limits_beyond_the_run,
    on_unnamed_work,
)
from foundation_lab.analytics.objectives.slos.error_budget import (
    Budget,
    Split,
    budget_of,
    overspending,
    used_text,
)
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Phrase, Strong
from foundation_lab.documents.layout import TextTable
from foundation_lab.prose import code, plain
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import OF_JOURNEYS
from foundation_lab.recording.objectives.directions import on_reversed_limits
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.recording.work.kinds import LATENCY
from foundation_lab.units.clock import Clock
from foundation_lab.units.formatting import count_text, number_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.recording import Recording

_HEADINGS: Final = ("objective", "observed", "verdict", "error budget used", "by fault")

_MOST_CHARGES: Final = 4
"""The faults that one cell lists; a chaos test may have dozens."""


class MeasuredFaults(Protocol):
    """The data of the fault table, which the error budget shares."""

    @property
    def splits(self) -> Mapping[Verdict, Split]:
        """The split of each error budget."""


class VerdictTable(NamedTuple):
    """The verdicts of a run, formatted for display."""

    card: Card
    all_met: bool


def verdict_table(run: Recording, faults: MeasuredFaults | None = None) -> VerdictTable | None:
    """Return the verdicts of a run, if it has objectives. `faults` splits the error budgets."""
    declared = objectives_in(run.facts)
    if not declared:
        return None
    verdicts = objectives(run)
    splits = {} if faults is None else faults.splits
    doubts = dict.fromkeys(filter(None, (doubt_on(run, objective) for objective in declared)))
    others = [*on_limits_beyond_the_run(run, declared), *on_unnamed_work(run, declared)]
    return table_of(verdicts, run.clock, splits, [*doubts, *others])


def table_of(
    verdicts: Sequence[Verdict],
    clock: Clock | None = None,
    splits: Mapping[Verdict, Split] = {},
    cautions: Sequence[str] = (),
) -> VerdictTable:
    """Lay out some verdicts. Columns that would be empty are left out."""
    clock = clock or Clock()
    rows = [_row(verdict, clock, splits) for verdict in verdicts]
    width = sum(map(any, zip(*rows, strict=True)))
    table = TextTable(_HEADINGS[:width], [row[:width] for row in rows], _HEADINGS[1::2])
    undecided = (verdict for verdict in verdicts if verdict.undecided)
    reasons = [f"no verdict on {label_of(each, clock)}: {each.undecided}" for each in undecided]
    footer = list(_footer(verdicts, splits))
    cautions = [*dict.fromkeys([*reasons, *on_directions(verdicts)]), *cautions]
    card = Card(_headline(verdicts, clock), table, footer, cautions)
    return VerdictTable(card, all(verdict.met for verdict in verdicts))


def on_directions(
    verdicts: Sequence[Verdict], at_most: Sequence[str] = (), at_least: Sequence[str] = ()
) -> list[str]:
    """Return a caution on each reversed objective, unless further limits make it a range."""
    upper = [each.name for each in verdicts if each.at_most is not None]
    lower = [each.name for each in verdicts if each.at_least is not None]
    found = on_reversed_limits([*upper, *at_most], [*lower, *at_least])
    return [caution for metric, caution in found.items() if metric in {*upper, *lower}]


def _headline(verdicts: Sequence[Verdict], clock: Clock) -> str:
    total = count_text(len(verdicts), "objective")
    missed = [verdict for verdict in verdicts if verdict.verdict == "missed"]
    unknown = sum(bool(verdict.undecided) for verdict in verdicts)
    others = f", {unknown} without a verdict" if unknown else ""
    if missed:
        worst = max(missed, key=overspending)
        fact = f"{subject_of(worst)} was {worst.observed_text}{period_of(worst, clock)}"
        return f"{len(missed)} of {total} missed{others}: {fact}."
    return f"{len(verdicts) - unknown} of {total} met{others}."


def _row(verdict: Verdict, clock: Clock, splits: Mapping[Verdict, Split]) -> list[str]:
    budget, split = budget_of(verdict), splits.get(verdict)
    by_fault = ""
    if budget and split:
        by_fault = "; ".join(_charges(split, budget, clock))
    return [
        Phrase(plain(label_of(verdict, clock))),
        verdict.cell,
        verdict.verdict if verdict.met else Strong(verdict.verdict),
        ""
        if budget is None
        else used_text(budget.bad, budget)
        if budget.allowed > 0
        else "no budget",
        Phrase(by_fault),
    ]


def label_of(verdict: Verdict, clock: Clock | None = None) -> str:
    """Return an objective as it reads in a table or a sentence."""
    clock = clock or Clock()
    return f"{subject_of(verdict)} {_limits(verdict)}{period_of(verdict, clock)}"


def subject_of(verdict: Verdict) -> str:
    """Return the metric of an objective as it reads in a sentence."""
    whose = f"{code(verdict.client)} " if verdict.client else ""
    extent = "end-to-end " if verdict.metric.startswith(OF_JOURNEYS) else ""
    return whose + extent + names.title(names.split(verdict.name)[1], verdict.quantity or LATENCY)


def _limits(verdict: Verdict) -> str:
    """Return the limits. A share is not rounded, because 99.999 % must not read as 99.99 %."""
    is_share = names.is_share(names.split(verdict.name)[1])
    return " and ".join(
        f"{side} {100 * limit:.10g} %" if is_share else f"{side} {verdict.text_of(limit)}"
        for side, limit in (("at least", verdict.at_least), ("at most", verdict.at_most))
        if limit is not None
    )


def period_of(verdict: Verdict, clock: Clock) -> str:
    """Return the words that follow the limits of an objective, with a leading space."""
    edges = ("from", verdict.start), ("until", verdict.until)
    text = number_text if verdict.in_model_time is True else clock.text
    return "".join(f" {word} {text(time)}" for word, time in edges if time is not None)


def _charges(split: Split, budget: Budget, clock: Clock) -> Iterator[str]:
    uses = Counter(charge.name for charge in split.charges)
    charges = [charge for charge in split.charges if charge.share]
    for charge in charges[:_MOST_CHARGES]:
        when = f" at {clock.text(charge.faults[0].start)}" if uses[charge.name] > 1 else ""
        yield f"{plain(charge.name)}{when}: {used_text(charge.share, budget)}"
    if others := charges[_MOST_CHARGES:]:
        yield f"other faults: {used_text(sum(charge.share for charge in others), budget)}"
    for name, share in split.rest.items():
        if share:
            yield f"{name}: {used_text(share, budget)}"


def _footer(verdicts: Sequence[Verdict], splits: Mapping[Verdict, Split]) -> Iterator[str]:
    keys = (names.split(each.name)[1] for each in verdicts if not each.quantity)
    if any(names.quantile_of(key) is not None for key in keys):
        yield "latency excludes failures"
    yield from notes_on_splits(splits)


def notes_on_splits(splits: Mapping[Verdict, Split]) -> Iterator[str]:
    """Yield what the parts of an error budget mean."""
    if splits:
        yield "a fault's share is what a rerun without it saves"
    if any(split.joint for split in splits.values()):
        yield "“joint” is the remainder, which is negative if faults do more harm together"
    if any(split.unattributed for split in splits.values()):
        yield "“unattributed” is also lost without any fault"
