"""The part of a footer that lists the runs and the period examined."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.analytics.explore.survey import Survey


def scope_notes(survey: Survey[Any]) -> list[str]:
    """Return clauses such as ``seed 1, 0–360 s``."""
    scopes = [variant.scope for variant in survey.variants]
    spans = {scope.write.span(*scope.period) for scope in scopes if scope.has_times}
    notes = [", ".join(filter(None, [_runs(survey), *(spans if len(spans) == 1 else ())]))]
    if not survey.is_sweep and any(scope.rows is not None for scope in scopes):
        is_whole = scopes[0].keys == ("series",) or all(one.has_followed_work for one in scopes)
        unfinished = "" if is_whole else ", not unfinished requests"
        notes.append(f"only the dataframe's rows were examined{unfinished}")
    if scopes[0].write.in_model_time:
        notes.append("times are in the model's unit")
    return [*notes, *dict.fromkeys(note for scope in scopes for note in scope.notes)]


def _runs(survey: Survey[Any]) -> str:
    first, *others = survey.variants
    if survey.is_sweep:
        counts = [len(variant.replicates) for variant in survey.variants]
        fewest = "" if min(counts) == max(counts) else f"{min(counts):,} to "
        return f"{fewest}{count_text(max(counts), 'seed')}{' per setting' if others else ''}"
    if others:
        return count_text(len(survey.variants), "run")
    return "" if first.scope.seed is None else f"seed {first.scope.seed}"
