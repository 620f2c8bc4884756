"""What an analysis examined: the line above its verdict, and how the data was read."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.inputs.runs import Sweep
from foundation_lab.charts.drawing.labels import short_labels
from foundation_lab.charts.names import NameStyles
from foundation_lab.documents.blocks import Context
from foundation_lab.recording.events import Events
from foundation_lab.recording.reprs import name_of
from foundation_lab.units.formatting import count_text, first_few

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.analytics.toolkit.survey import Survey

_MOST_NAMED: Final = 2


def system_of(runs: Iterable[object]) -> str:
    """Return the names of the models or logs behind some runs or sweeps. A dataframe has none."""
    names = [
        name_of(run.facts) if isinstance(run, Events) else run.name
        for run in runs
        if isinstance(run, Events | Sweep)
    ]
    return first_few(dict.fromkeys(names), _MOST_NAMED)


def context_of_survey(survey: Survey[Any], streams: Iterable[str]) -> Context:
    """Return a line such as ``shop · seed 1 · 120–160 s``, for a table of some streams."""
    scopes = [variant.scope for variant in survey.variants]
    spans = {scope.write.span(*scope.period) for scope in scopes if scope.has_times}
    period = survey.length or (spans.pop() if len(spans) == 1 else "")
    names = survey.names or NameStyles(labels=short_labels(streams))
    return Context(survey.system, [_runs(survey), period], names)


def scope_notes(survey: Survey[Any]) -> list[str]:
    """Return the clauses of the method that say how the data was read."""
    scopes, notes = [variant.scope for variant in survey.variants], []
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
