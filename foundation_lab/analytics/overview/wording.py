"""The headline, the cautions and the footer of an overview."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.explore.wording.phrases import on_durations, with_variant
from foundation_lab.analytics.objectives.verdicts import period_of, subject_of
from foundation_lab.analytics.overview.kinds import STREAM
from foundation_lab.analytics.overview.tables import of_streams
from foundation_lab.measures.open_figures import bounds_of
from foundation_lab.prose import Note, code, sentence
from foundation_lab.recording.missing_data import IN_BRIEF, gaps_in
from foundation_lab.recording.work.declared.entities import HOW_TO_DECLARE
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.units.formatting import count_text, first_few

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.explore.survey import Survey
    from foundation_lab.analytics.overview.runs import Run, Runs
    from foundation_lab.documents.card import Card
    from foundation_lab.recording.schema import Facts

_DEFECTS: Final = {"violation": "an invariant was violated"}


def card_of(runs: Runs, survey: Survey[Any], objectives: Card | None) -> Card:
    """Return the headline with the table of streams. Only a sweep has a card of `objectives`."""
    clauses = _clauses(runs)
    if objectives is not None:
        clauses.insert(0, objectives.headline)
    # The analyses decide the scope, and the cautions on the runs and their unfinished work.
    card = survey.result("overview", " ".join(clauses), {}, [], footer=list(_footer(runs)))._card
    return replace(
        card,
        table=of_streams(runs),
        findings=[f"faults: {'; '.join(lane.name for lane in runs.lanes)}"] if runs.lanes else [],
        cautions=list(dict.fromkeys([*card.cautions, *_on_runs(runs, survey)])),
    )


def problems_of(facts: Facts) -> list[str]:
    """Return a clause on each reason why the numbers of a run are not the whole story."""
    clauses = [_DEFECTS.get(defect.kind, "the model has a bug") for defect in facts.defects]
    clauses += ["the run ended with an error"] * (facts.status == "failed")
    clauses += map(IN_BRIEF.__getitem__, gaps_in(facts))
    return list(dict.fromkeys(clauses))


def _clauses(runs: Runs) -> list[str]:
    """Return a sentence for each run. The settings of a sweep share those that are the same."""
    if not runs.are_several:
        return [sentence(_clause(runs.every[0]))]
    if not runs.is_sweep:
        return [sentence(f"{code(run.label)}: {_clause(run)}") for run in runs.every]
    names: dict[str, list[str]] = {}
    for run in runs.every:
        names.setdefault(_clause(run), []).append(code(run.label))
    if len(names) == 1:
        return [sentence(f"every setting: {text}") for text in names]
    return [sentence(f"{first_few(own, 3)}: {text}") for text, own in names.items()]


def _clause(run: Run) -> str:
    """Count a run's objectives, or else its streams, and list all that are in trouble."""
    clock, streams = run.scope.write.clock, [each for each in run.tracks if each.kind == STREAM]
    if run.verdicts:
        met = sum(verdict.met for verdict in run.verdicts)
        counts = [f"{met} of {count_text(len(run.verdicts), 'objective')} met"]
        for word in ("missed", "no verdict"):
            own = (each for each in run.verdicts if each.verdict == word)
            if subjects := dict.fromkeys(subject_of(each) + period_of(each, clock) for each in own):
                counts.append(f"{word}: {', '.join(subjects)}")
    else:
        counts = [count_text(len(streams), "stream")]
        if failing := [code(track.name) for track in streams if track.totals["failed"] > 0]:
            counts.append(f"failures in {', '.join(failing)}")
        elif all(bounds_of(track.totals["failed"]).high == 0 for track in streams):
            counts.append("no failures")
    return "; ".join([*run.problems, *counts])


def _footer(runs: Runs) -> Iterator[str]:
    tracks = [track for _, track in runs.rows(STREAM)]
    yield from on_durations(runs.labels)
    has_outcomes = any(label.has_outcomes for label in runs.labels)
    if any(label.quantity in OBSERVED.values() for label in runs.labels):
        yield Note(
            "only a declared entity has an error rate", "" if has_outcomes else HOW_TO_DECLARE
        )
    if runs.is_sweep:
        yield "seeds are pooled, so counts are sums"
    if any(track.totals["in_flight"] > 0 for track in tracks):
        yield "“in flight” is the work that was unfinished at the end"
    if any(each.in_time is not None for track in tracks for each in track.limits):
        yield "the column “succeeded” is a share of all work, including failures"
    if runs.lanes and not runs.is_sweep:
        yield Note("", "`lab.impact` measures what each fault caused")
    if runs.are_several:
        yield Note("", "`lab.compare` tests whether a difference is significant")


def _on_runs(runs: Runs, survey: Survey[Any]) -> Iterator[str]:
    for variant, run in zip(survey.variants, runs.every, strict=True):
        yield from (with_variant(variant.phrase, text) for text in run.cautions)
