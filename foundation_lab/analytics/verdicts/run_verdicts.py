"""The verdicts and error budgets of one run, as tables."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.analytics.objectives.display import headline_of
from foundation_lab.analytics.objectives.error_budget import (
    BudgetUse,
    Split,
    budget_of,
    used_text,
)
from foundation_lab.analytics.objectives.frame import frame_of
from foundation_lab.analytics.objectives.indicators.doubts import (
    doubt_on,
    on_limits_beyond_the_run,
    on_unnamed_work,
)
from foundation_lab.analytics.objectives.many_values import excerpt_of
from foundation_lab.analytics.objectives.table import MISSED, UNITS, Check, ObjectiveTable, Setting
from foundation_lab.analytics.objectives.verdicts import label_of, objectives, subject_of, target_of
from foundation_lab.analytics.run_metrics.measuring import clients_in, objectives_of
from foundation_lab.analytics.verdicts.publishing import on_instant_requests
from foundation_lab.analytics.verdicts.single_run import verdict_on, verdicts_of
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Phrase, Strong, Worded
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import plain
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.directions import on_reversed_limits
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.telemetry.events.queue import Published
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import joined
from foundation_lab.units.values import SHARE, TEXT, TIME, Formatter

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    import polars as pl

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.events import Events

_MOST_CHARGES: Final = 4
"""The faults that one cell lists; a chaos test may have dozens."""

_OF_BUDGETS: Final = {
    "objective": TEXT,
    "cause": TEXT,
    "start": TIME,
    **dict.fromkeys(("allowed share", "bad share", "budget used"), SHARE),
}


class VerdictTable(NamedTuple):
    """The verdicts of a run, formatted for display, with a key figure for each of its `misses`."""

    card: Card
    all_met: bool
    misses: Sequence[KeyFigure]


def verdict_table(
    run: Events | Aggregates, splits: Mapping[Verdict, Split] = {}
) -> VerdictTable | None:
    """Return the verdicts of a run, if it has objectives. `splits` come from reruns."""
    declared = objectives_in(run.facts)
    if not declared:
        return None
    judged, clock = verdict_on(run), WallClock()
    cautions: list[str] = [*judged.losses, *on_publishers(run)]
    if not isinstance(run, Aggregates):
        clock = run.clock
        cautions += dict.fromkeys(filter(None, (doubt_on(run, each) for each in declared)))
        cautions += [*on_limits_beyond_the_run(run, declared), *on_unnamed_work(run, declared)]
    card = _card_of(judged.verdicts, clock, splits, cautions)
    if implied := [subject_of(each) for each in judged.verdicts[len(objectives_of(run)) :]]:
        note = f"the objectives imply the limit on {joined(implied)}"
        card = replace(card, footer=[note, *card.footer])
    checks = (check_of(verdict, clock) for verdict in shown_verdicts(judged.verdicts)[0])
    misses = sorted(
        (each for each in checks if each.is_miss), key=lambda one: -(one.budget_used or 1)
    )
    figures = [
        KeyFigure(
            each.target.subject, each.figure, f"objective {each.target.condition}", "bad", MISSED
        )
        for each in misses
    ]
    return VerdictTable(card, not judged.fails, figures)


def on_publishers(run: Events | Aggregates) -> list[str]:
    """Return a caution on each objective of a run whose latency ends with publishing."""
    if Published.event_name not in run.counts:
        return []
    metrics = [objective.name for objective in objectives_in(run.facts)]
    has_events = not isinstance(run, Aggregates)
    return list(on_instant_requests(metrics, clients_in(run), run.counts, has_events=has_events))


def shown_verdicts(verdicts: Sequence[Verdict]) -> tuple[list[Verdict], list[str]]:
    """Return the verdicts to show, and the notes on the values of a ``*`` that are left out."""
    checks = [check_of(verdict) for verdict in verdicts]
    targets, notes = excerpt_of(ObjectiveTable([Setting("", [checks])]))
    if not notes:
        return list(verdicts), []
    by_target = {check.target: verdict for check, verdict in zip(checks, verdicts, strict=True)}
    return [by_target[target] for target in targets], list(notes)


def _card_of(
    verdicts: Sequence[Verdict],
    clock: WallClock,
    splits: Mapping[Verdict, Split],
    cautions: Sequence[str],
) -> Card:
    shown, on_others = shown_verdicts(verdicts)
    undecided = (verdict for verdict in shown if verdict.undecided)
    reasons = [f"undecided for {label_of(each, clock)}: {each.undecided}" for each in undecided]
    keys = (names.split(each.name)[1] for each in verdicts if not each.quantity)
    has_latency = any(names.quantile_of(key) is not None for key in keys)
    footer = ["latency excludes failures"] * has_latency + list(_notes_on_splits(splits))
    cautions = [*dict.fromkeys([*reasons, *on_directions(verdicts)]), *cautions]
    checks = [check_of(verdict, clock) for verdict in verdicts]
    headline = headline_of(ObjectiveTable([Setting("", [checks])]))
    table = table_of_verdicts(verdicts, clock, splits)
    if on_others:
        table = replace(table, excerpt=list(map(verdicts.index, shown)), notes=on_others)
    return Card(headline, table, footer, cautions)


def table_of_verdicts(
    verdicts: Sequence[Verdict], clock: WallClock, splits: Mapping[Verdict, Split] = {}
) -> Table:
    """Return a row for each objective. A workbook also has the limits as numbers."""
    units = [UNITS[each.unit] for each in verdicts]
    observed = [
        replace(check_of(verdict), bounds=verdict.bounds or None)  # also if they leave no verdict
        for verdict in verdicts
    ]
    columns = [
        Column("objective", [Phrase(plain(label_of(each, clock))) for each in verdicts], TEXT),
        Column("observed", observed, units),
        Column("verdict", [(str if each.met else Strong)(each.verdict) for each in verdicts], TEXT),
        Column("at least", [each.at_least for each in verdicts], units, is_displayed=False),
        Column("at most", [each.at_most for each in verdicts], units, is_displayed=False),
        Column("reason", [each.undecided for each in verdicts], TEXT, is_displayed=False),
    ]
    if any(used := [_used(each) if each else "" for each in map(budget_of, verdicts)]):
        columns.append(Column("error budget used", used, SHARE))
    if any(by_fault := [_charges(each, splits.get(each), clock) for each in verdicts]):
        columns.append(Column("by fault", by_fault, TEXT))
    write = Formatter(clock, any(each.in_model_time is True for each in verdicts))
    return Table(columns, write, name="objectives")


def on_directions(
    verdicts: Sequence[Verdict], at_most: Sequence[str] = (), at_least: Sequence[str] = ()
) -> list[str]:
    """Return a caution on each reversed objective, unless further limits make it a range."""
    upper = [each.name for each in verdicts if each.at_most is not None]
    lower = [each.name for each in verdicts if each.at_least is not None]
    found = on_reversed_limits([*upper, *at_most], [*lower, *at_least])
    return [caution for metric, caution in found.items() if metric in {*upper, *lower}]


def objective_table(run: Events) -> pl.DataFrame:
    """Implement `Recording.objective_table`."""
    return frame_of(ObjectiveTable([Setting(run.facts.name, [checks_of(run)])]))


def checks_of(run: Events) -> list[Check]:
    """Return the verdict of a run on each of its objectives."""
    return [check_of(verdict, run.clock) for verdict in verdicts_of(run)]


def check_of(verdict: Verdict, clock: WallClock | None = None) -> Check:
    """Return a verdict with the words, the unit and the error budget of its objective."""
    budget = budget_of(verdict)
    used = budget.used(budget.bad) if budget else None
    bounds = verdict.bounds if verdict.bounds and not verdict.undecided else None
    target = target_of(verdict, clock)
    return Check(target, verdict.met, verdict.observed, verdict.undecided, used, bounds)


def budget_table(run: Events, splits: Mapping[Verdict, Split] = {}) -> Table:
    """Return a row for the total of each error budget, followed by the rows of its split."""
    rows = []
    for verdict in objectives(run):
        if (budget := budget_of(verdict)) is None:
            continue
        causes: list[tuple[str, float | None, float]] = [("total", None, budget.bad)]
        if split := splits.get(verdict):
            causes += [(plain(one.name), one.faults[0].start, one.share) for one in split.charges]
            causes += [(name, None, share) for name, share in split.rest.items()]
        for cause, start, bad in causes:
            rows.append((verdict.objective, cause, start, budget.allowed, bad, budget.used(bad)))
    notes = list(_notes_on_splits(splits))
    return Table.of(_OF_BUDGETS, rows, write=formatter_of(run), name="error budget", notes=notes)


def _used(budget: BudgetUse) -> Worded:
    """Return how much of an error budget a run used."""
    words = used_text(budget.bad, budget) if budget.allowed > 0 else "no budget"
    return Worded(budget.used(budget.bad), words)


def _charges(verdict: Verdict, split: Split | None, clock: WallClock) -> str:
    """Return the main parts of an error budget in words. `budget_table` has their numbers."""
    if split is None or (budget := budget_of(verdict)) is None:
        return ""
    uses = Counter(charge.name for charge in split.charges)
    charges = [charge for charge in split.charges if charge.share]
    shares = []
    for charge in charges[:_MOST_CHARGES]:
        when = f" at {clock.text(charge.faults[0].start)}" if uses[charge.name] > 1 else ""
        shares.append((plain(charge.name) + when, charge.share))
    if others := charges[_MOST_CHARGES:]:
        shares.append(("other faults", sum(charge.share for charge in others)))
    shares += [(name, share) for name, share in split.rest.items() if share]
    return Phrase("; ".join(f"{cause}: {used_text(share, budget)}" for cause, share in shares))


def _notes_on_splits(splits: Mapping[Verdict, Split]) -> Iterator[str]:
    if splits:
        yield "a fault's share is what a rerun without it saves"
    if any(split.joint for split in splits.values()):
        yield "“joint” is the remainder, which is negative if faults do more harm together"
    if any(split.unattributed for split in splits.values()):
        yield "“unattributed” is also lost without any fault"
