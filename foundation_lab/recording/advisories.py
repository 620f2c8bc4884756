"""Advice on a run that results display, but keep out of their `cautions`.

Users assert on `cautions`, so a new entry there fails their tests. It is justified only if data is
missing or a figure is wrong, whatever the model's author meant. Anything else is an *advisory*.
Add it here, and every analysis, comparison, sweep, gate and report of the run shows it. Advice on a
single kind of result goes straight into that result's `Card.advisories`.
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import product
from typing import TYPE_CHECKING, Final, TypeAlias

from foundation_lab.presentation.advisory import Advisory, Varying
from foundation_lab.presentation.prose import code
from foundation_lab.recording.entities.processes import entity_kinds
from foundation_lab.recording.entities.recursion import recursive_kinds
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.missing_data import UNREAD, gaps_in
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.declared.entities import leading_work
from foundation_lab.tables.roles.dialects import DIALECTS
from foundation_lab.tables.table import ONE_SHEET, UNLISTED_TIME

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.recording import Recording

Shown: TypeAlias = Collection[tuple[kinds.Kind, str | None]]
"""The streams of a result, each as its kind and its group, or ``None`` for all groups."""

_INFERRED: Final = {
    "balked": "balking, where a process returns at once without using a resource",
    "withdrawn": "reneging, where a process withdraws a request before it is granted",
    "declined": "reneging, where a process leaves just as its request is granted",
    "preempted": "losses to preemption, where a process does not resume its use of a resource",
    "removed": "losses, where the model removes an item from a store",
}
"""The errors that a SimPy model never states. Each also occurs in models where nothing fails."""

_HOW_TO_DECLARE: Final = (
    'to declare the outcome, wrap each entity in `with telemetry.span("entity") as span:` and '
    'call `span.set(outcome="error")` if it fails'
)


def advisories_on(run: Recording, shown: Shown | None = None) -> tuple[Advisory, ...]:
    """Return the advisories for a result that shows these streams, by default the usual ones.

    A sweep shows each text once for all its runs, so what depends on the seed must be `Varying`.
    """
    return (*_on_input(run), *_on_inferences(run, shown))


def _on_input(run: Recording) -> Iterator[str]:
    """Mention what imports lack or have chosen. Unread records have a caution instead."""
    facts = run.facts
    if facts.unread and UNREAD not in gaps_in(facts):  # banners, tracebacks and the like
        yield "parts of the input were not understood; `facts.unread` lists them"
    if facts.unknown_outcomes and facts.failures is None:
        yield "failures are unknown; declare them with `lab.read(path).with_failures(...)`"
    for remark in filter(None, (dialect.remark for dialect in DIALECTS)):
        if any(note.endswith(remark) for note in facts.notes):
            yield remark
    for note, choice in product(facts.notes, (ONE_SHEET, UNLISTED_TIME)):
        if rest := note.partition(f": {choice}")[2]:
            yield choice + rest


def _on_inferences(run: Recording, shown: Shown | None) -> Iterator[Advisory]:
    """Point out the figures of a SimPy model that rest on a guess about what its author meant."""
    if not kinds.has_entities(run):
        return
    if shown is None:
        usual = kinds.JOURNEYS, kinds.RESOURCE_VISITS, kinds.STORE_ITEMS
        entities = ((kinds.PROCESSES, name) for name in entity_kinds(whole_run(run)))
        shown = [*entities, *((kind, None) for kind in usual)]
    for kind, group in shown:
        is_inferred = kind in kinds.DERIVED.values() or kind in kinds.OF_SIMPY_MODELS
        if is_inferred and not kinds.obstacle_to_derived_work(run, kind):
            yield from _on_inferred_failures(run, kinds.Work(kind, run), group)
            if kind == kinds.PROCESSES:
                yield from _on_recursion(run, group)


def _on_inferred_failures(run: Recording, work: kinds.Work, group: str | None) -> Iterator[Varying]:
    declared = " and ".join(map(code, leading_work(run)))
    advice = f"for the declared outcomes, see {declared}" if declared else _HOW_TO_DECLARE
    failed = work.ended.filter(work.ended["error"].is_in(_INFERRED))
    for name, error in sorted(set(zip(work.groups_of(failed), failed["error"], strict=True))):
        if group in {None, name}:
            yield Varying("failures of ", name, f" include inferred {_INFERRED[error]}; {advice}")


def _on_recursion(run: Recording, group: str | None) -> Iterator[Varying]:
    if kinds.obstacle_to_derived_work(run, kinds.JOURNEYS):
        return
    for name, clients in recursive_kinds(whole_run(run)).items():
        if group in {None, name}:
            journeys = kinds.Work(kinds.JOURNEYS, run).ended["client"]
            yield Varying(
                f"{code(name)} awaits another {code(name)}, so each level counts as a process of "
                "its own, but the number of journeys per run is ",
                int(journeys.is_in(clients).sum()),
                '; to measure those, pass `stream="journeys"`, or name a metric such as '
                f"{code(f'journeys.{clients[0]}.p99')}",
            )
