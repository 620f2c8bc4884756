"""Puts the parts of an overview's card together, and adds its context, cautions and method."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.overview.figures import figures_of
from foundation_lab.analytics.overview.tables import of_streams
from foundation_lab.analytics.overview.wording import verdict_on
from foundation_lab.analytics.toolkit.wording.phrases import on_durations, with_variant
from foundation_lab.prose import Note
from foundation_lab.recording.work.declared.entities import HOW_TO_DECLARE
from foundation_lab.recording.work.kinds import OBSERVED

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.overview.runs import ShownRuns
    from foundation_lab.analytics.toolkit.survey import Survey
    from foundation_lab.documents.card import Card


def card_of(runs: ShownRuns, survey: Survey[Any], objectives: Card | None) -> Card:
    """Return the verdict with the table of streams. Only a sweep has a card of `objectives`."""
    headline, *details = verdict_on(runs, objectives.headline if objectives else "")
    # The analyses decide the context, and the cautions on the runs and their unfinished work.
    method = list(_method(runs))
    card = survey.result("overview", headline.removesuffix("."), {}, [], footer=method)._card
    return replace(
        card,
        table=of_streams(runs),
        details=details,
        cautions=list(dict.fromkeys([*card.cautions, *_on_runs(runs, survey)])),
        figures=figures_of(runs),
    )


def _method(runs: ShownRuns) -> Iterator[str]:
    yield from on_durations(runs.labels)
    has_outcomes = any(label.has_outcomes for label in runs.labels)
    if any(label.quantity in OBSERVED.values() for label in runs.labels):
        yield Note(
            "only a declared entity has an error rate", "" if has_outcomes else HOW_TO_DECLARE
        )
    if runs.is_sweep:
        yield "seeds are pooled, so counts are sums"
    if runs.lanes and not (runs.is_sweep or runs.for_report):
        yield Note("", "`lab.impact` measures what each fault caused")
    if runs.are_several:
        yield Note("", "`lab.compare` tests whether a difference is significant")


def _on_runs(runs: ShownRuns, survey: Survey[Any]) -> Iterator[str]:
    for variant, run in zip(survey.variants, runs.every, strict=True):
        yield from (with_variant(variant.phrase, text) for text in run.cautions)
