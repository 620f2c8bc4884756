"""`lab.compare` for sweeps: which settings it compares, and how their arguments differ."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import polars as pl

from foundation_lab.analytics.comparisons.comparison import against, of_pairs, with_verdicts
from foundation_lab.analytics.comparisons.objectives import SIDE, Objectives
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.seeds import across_seeds
from foundation_lab.analytics.comparisons.settings import (
    changed_faults,
    common_changes,
    of_scenario,
)
from foundation_lab.analytics.comparisons.steps import ComparisonStep, Side
from foundation_lab.analytics.objectives.frame import SCHEMA
from foundation_lab.analytics.objectives.table import ObjectiveTable
from foundation_lab.experiments.harness.models.scenario import ScenarioModel
from foundation_lab.experiments.harness.settings import printable
from foundation_lab.experiments.sweep.reruns import kept_run
from foundation_lab.prose import code, plain

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.comparisons.criteria import Criteria
    from foundation_lab.analytics.comparisons.result import Changes
    from foundation_lab.experiments.sweep.results import Results, SettingRuns


def changes_in_sweeps(
    before: Results, after: Results | None, by: str | Sequence[str] | None, criteria: Criteria
) -> Changes:
    """Return what differs between two sweeps, or between the first setting and each other one."""
    places, later = _places(before, after), before if after is None else after
    old_values, edits = _differing_values(before, after, places)
    steps = [
        ComparisonStep(_side(before, old), _side(later, new), _label(later, new), edits)
        for old, new in places
    ]
    if all(_is_one_recording(runs) for side in (before, later) for runs in side.runs):
        found = of_pairs(_recordings(before, later, steps), by, criteria.shared_among(len(steps)))
        found = replace(found, settings=tuple(step.setting for step in steps))
    else:
        sweeps = [before] if after is None else [before, after]
        found = across_seeds(sweeps, steps, by, criteria)
    found = against(found, code(_label(before, 0)) if after is None else old_values)
    return with_verdicts(found, steps, _objectives(before, after, steps, (old_values, edits)))


def _places(before: Results, after: Results | None) -> list[tuple[int, int]]:
    """Return the places of the settings that are compared."""
    if after is None:
        if len(before.runs) == 1:
            raise ValueError(
                "The sweep has only one setting, so there is nothing to compare. Pass a second "
                "sweep, or vary a parameter, as in lab.sweep(model, {'workers': [2, 4]})."
            )
        return [(0, place) for place in range(1, len(before.runs))]
    if len(before.runs) == 1:
        return [(0, place) for place in range(len(after.runs))]
    old, new = ([runs.setting for runs in side.runs] for side in (before, after))
    if len(old) != len(new) or any(setting not in old for setting in new):
        raise ValueError(
            "The two sweeps have different settings. Use the same settings for both, or a single "
            "setting for the first. To compare settings within one sweep, call "
            "lab.compare(results)."
        )
    return [(old.index(setting), place) for place, setting in enumerate(new)]


def _side(results: Results, place: int) -> Side:
    runs = results.runs[place].complete.values()
    return Side(
        place,
        defects=[run.defects for run in runs],
        monitored={rule for run in runs for rule in run.rules},
        counts=[run.events for run in runs],
        is_complete=len(results.runs[place].finished) == len(results.runs[place].seeds),
    )


def _label(results: Results, place: int) -> str:
    return printable(results.labels[place]) if len(results.runs) > 1 else ""


def _is_one_recording(runs: SettingRuns) -> bool:
    """Return whether a setting has no seeds to serve as replicates, but events to search."""
    return len(runs.seeds) == 1 and any(run.digest and not run.error for run in runs.finished)


def _recordings(
    before: Results, after: Results, steps: Sequence[ComparisonStep]
) -> Iterator[tuple[str, Any, Any]]:
    """Yield the runs of each step, of which only two need to be in memory at a time."""
    place, baseline = None, None
    for step in steps:
        if step.before.place != place:
            place, baseline = step.before.place, kept_run(before, step.before.place)
        yield step.setting, baseline, kept_run(after, step.after.place)


def _differing_values(
    before: Results, after: Results | None, places: Sequence[tuple[int, int]]
) -> tuple[str, str]:
    """Return for each of two sweeps a phrase on the values that set it apart; it may be empty."""
    if after is None:
        return "", ""
    pairs = [(before.runs[old], after.runs[new]) for old, new in places]
    if len({runs.call and runs.call.name for runs in pairs[0]}) > 1:  # nothing is comparable
        return ("", "") if before.name == after.name else (code(before.name), code(after.name))
    values = [(_values_of(old), _values_of(new)) for old, new in pairs]
    earlier, later = (runs._fault_changes for runs in pairs[0])
    return (
        common_changes([(new, old) for old, new in values], changed_faults(later, earlier)),
        common_changes(values, changed_faults(earlier, later)),
    )


def _values_of(runs: SettingRuns) -> Mapping[str, Any]:
    if isinstance(runs.model, ScenarioModel):
        return of_scenario(json.loads(runs.model.json)) | {"seed": None}
    return runs.call.arguments if runs.call else {}


def _objectives(
    before: Results, after: Results | None, steps: Sequence[ComparisonStep], values: tuple[str, str]
) -> Objectives | None:
    """Return the table of a single sweep, or those of two sweeps one below the other."""
    if not any(side._objectives.targets for side in (before, after) if side is not None):
        return None
    if after is None:
        keys = before._varied_columns(list(range(len(before.runs))), SCHEMA)
        return Objectives(before._objectives, steps, keys)
    settings, sides, labels = [], [], []
    for name, side, differing in zip(NAMES, (before, after), values, strict=True):
        title = f"{name} ({plain(differing)})" if differing else name
        for own in side._objectives.settings:
            label = f"{title}, {own.label}" if len(side.runs) > 1 else title
            settings.append(own._replace(label=label, values={}))
            sides.append(name)
            labels.append(own.label)
    keys = [pl.Series(SIDE, sides), pl.Series("setting", labels)]
    return Objectives(ObjectiveTable(settings), steps, keys, offset=len(before.runs))
