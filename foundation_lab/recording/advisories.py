"""Advice on a run that results display, but keep out of their `cautions`.

Users assert on `cautions`, so a new entry there fails their tests. It is justified only if data is
missing or a figure is wrong, whatever the model's author meant. Anything else is an *advisory*.
Add it here, and every analysis, comparison, sweep, gate and report of the run shows it. Advice on a
single kind of result goes straight into that result's `Card.advisories`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.formatting import first_few
from foundation_lab.presentation.prose import code
from foundation_lab.recording.missing_data import UNREAD, gaps_in
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.declared.entities import leading_work

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from foundation_lab.recording.recording import Recording


def advisories_on(run: Recording, shown: Collection[kinds.Kind] | None = None) -> tuple[str, ...]:
    """Return the advisories for a result that shows these kinds of work, by default all.

    A sweep shows each text once for all its runs, so a text must not depend on the seed.
    """
    return (*_on_skipped_input(run), *_on_balking(run, shown))


def _on_skipped_input(run: Recording) -> Iterator[str]:
    """Mention banners, tracebacks and the like. Unread records have a caution instead."""
    if run.facts.unread and UNREAD not in gaps_in(run.facts):
        yield "parts of the input were not understood; `facts.unread` lists them"


def _on_balking(run: Recording, shown: Collection[kinds.Kind] | None) -> Iterator[str]:
    """Point out an inference, because a cache hit also returns without using a resource."""
    if not kinds.has_entities(run) or leading_work(run):
        return
    for kind in kinds.PROCESSES, kinds.JOURNEYS:
        if (shown is None or kind in shown) and not kinds.obstacle_to_derived_work(run, kind):
            work = kinds.Work(kind, run)
            if names := sorted(work.groups_of(work.ended.filter(error="balked")).unique()):
                yield (
                    f"failures of {first_few(map(code, names), 3)} include inferred balking, "
                    "where a process returns at once without using a resource; to declare the "
                    'outcome, wrap each entity in `with telemetry.span("entity"):`'
                )
                return
