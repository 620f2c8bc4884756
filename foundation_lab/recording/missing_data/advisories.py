"""Advice on a run that results display, but keep out of their `cautions`.

Users assert on `cautions`, so a new entry there fails their tests. It is justified only if data is
missing or a figure is wrong, whatever the model's author meant. Anything else is an *advisory*.
Add it here, and every analysis, comparison, sweep, gate and report of the run shows it. Advice on a
single kind of result goes straight into that result's `Card.advisories`.
"""

from __future__ import annotations

from itertools import product
from typing import TYPE_CHECKING

from foundation_lab.recording.missing_data.cautions import PARTIAL_ANSWER, UNREAD, gaps_in
from foundation_lab.recording.missing_data.unknown_outcomes import has_placeholders, lacks_outcomes
from foundation_lab.tables.roles.dialects import DIALECTS
from foundation_lab.tables.table import ONE_SHEET, UNLISTED_TIME

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events


def advisories_on(run: Events) -> tuple[str, ...]:
    """Return the advisories on a run. A sweep shows each text once for all its runs."""
    return tuple(_on_input(run))


def _on_input(run: Events) -> Iterator[str]:
    """Mention what imports lack or have chosen. Unread records have a caution instead."""
    facts = run.facts
    is_explained = not gaps_in(facts).keys().isdisjoint((UNREAD, PARTIAL_ANSWER.kind))
    if facts.unread and not is_explained:  # banners, tracebacks and the like
        yield "parts of the input were not understood; `facts.unread` lists them"
    remarked = [
        dialect
        for dialect in DIALECTS
        if dialect.remark and any(note.endswith(dialect.remark) for note in facts.notes)
    ]
    if facts.unknown_outcomes and facts.failures is None:
        remedy = "declare them with `lab.read(path).with_failures(...)`"
        if any(dialect.omits_unanswered for dialect in remarked):
            remedy = 'if the tool reported none, use `lab.read(path, unread="accept")`'
        if has_placeholders(facts) or lacks_outcomes(run._requests):
            yield f"failures are unknown; {remedy}"
    yield from (dialect.remark for dialect in remarked)
    for note, choice in product(facts.notes, (ONE_SHEET, UNLISTED_TIME)):
        if rest := note.partition(f": {choice}")[2]:
            yield choice + rest
