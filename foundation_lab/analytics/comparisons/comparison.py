"""Compares some runs, logs or dataframes with the first, and adds the verdicts that changed."""

from __future__ import annotations

import math
from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.calls.recordings import imported_if_needed
from foundation_lab.analytics.comparisons.changed_metrics import ChangeTable
from foundation_lab.analytics.comparisons.criteria import MEASURES, Criteria
from foundation_lab.analytics.comparisons.objectives import Flip, Objectives
from foundation_lab.analytics.comparisons.populations import AFTER, NAMES, populations_of
from foundation_lab.analytics.comparisons.result import Change, Changes
from foundation_lab.analytics.comparisons.single_runs import TwoRuns
from foundation_lab.analytics.comparisons.slices import changed_slices
from foundation_lab.analytics.comparisons.steps import ComparisonStep, Side
from foundation_lab.analytics.comparisons.violations import ChangedRule, changed_rules
from foundation_lab.analytics.comparisons.wording import on_leaders
from foundation_lab.analytics.inputs.rows import other_work
from foundation_lab.analytics.objectives.judge import UNSURE
from foundation_lab.analytics.objectives.table import UNITS
from foundation_lab.analytics.toolkit.query import as_names
from foundation_lab.prose import Note, code, plain, prefixed, sentence
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames.dataframes import is_frame, to_polars
from foundation_lab.recording.missing_data.advisories import advisories_on
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.recording.time_arguments import require_comparable
from foundation_lab.recording.work.attributes import attribute_names
from foundation_lab.recording.work.kinds import MESSAGES, Work, kind_of_rows
from foundation_lab.units.formatting import share_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.analytics.comparisons.populations import Populations


def changes_between(
    before: Any,
    after: Any,
    *,
    by: str | Sequence[str] | None = None,
    measures: str | Sequence[str] = MEASURES,
    confidence: float = 0.95,
    min_change: float | str | None = None,
) -> Changes:
    """Return what changed between two runs, periods or dataframes; `lab.compare` has the rules."""
    runs = dict(zip(NAMES, map(as_side, (before, after)), strict=True))
    return changes_among(runs, by, Criteria.of(measures, confidence, min_change))


def as_side(given: Any) -> Any:
    """Return an input with a log imported. Other work, such as sessions, keeps its kind."""
    if not is_frame(given) or kind_of_rows(to_polars(given)):
        return given
    return imported_if_needed(given, as_rows=True)


def changes_among(
    runs: Mapping[str, Any], by: str | Sequence[str] | None, criteria: Criteria
) -> Changes:
    """Return how each of some named runs differs from the first."""
    (baseline, first), *others = runs.items()
    for _, run in others:
        require_comparable(first, run)
    pairs = [(name if others[1:] else "", first, run) for name, run in others]
    are_runs = all(map(_is_whole_run, runs.values()))
    found = of_pairs(pairs, by, criteria.shared_among(len(pairs)), are_runs=are_runs)
    if others[1:]:
        found = against(found, code(baseline))
    recordings = {name: run for name, run in runs.items() if isinstance(run, Events)}
    if len(recordings) < len(runs):
        return found
    sides = [Side.of(place, run) for place, run in enumerate(recordings.values())]
    edits = found._overview.edits if found._overview else ""
    steps = [
        ComparisonStep(sides[0], side, pair[0], edits)
        for side, pair in zip(sides[1:], pairs, strict=True)
    ]
    names = list(runs) if others[1:] else NAMES
    objectives = Objectives.of_runs(dict(zip(names, recordings.values(), strict=True)), steps)
    return with_verdicts(found, steps if are_runs else (), objectives)


def of_pairs(
    pairs: Iterable[tuple[str, Any, Any]],
    by: str | Sequence[str] | None,
    criteria: Criteria,
    *,
    are_runs: bool = True,
) -> Changes:
    """Return one result for some pairs, each of which is the name of a setting and its two sides.

    The confidence applies to each pair.
    """
    results = []
    for setting, before, after in pairs:
        if are_runs:
            both = TwoRuns(before, after, criteria, setting, as_names(by))
            found = _of_runs(both, by, criteria)
        else:
            found = _of_requests(before, after, by, criteria)
        runs = [side for side in (before, after) if isinstance(side, Events)]
        advisories = tuple(text for run in runs for text in advisories_on(run))
        results.append(replace(_with_setting(found, setting), _advisories=advisories))
    return results[0] if len(results) == 1 else _together(results)


def against(found: Changes, baseline: str) -> Changes:
    """Return a result whose footer names its baseline, if there are words for that."""
    if not (baseline and found._overview):
        return found
    scope = ", ".join(filter(None, [found._overview.scope, f"against {baseline}"]))
    return replace(found, _overview=replace(found._overview, scope=scope))


def with_verdicts(
    found: Changes, steps: Sequence[ComparisonStep], objectives: Objectives | None
) -> Changes:
    """Add the objectives, rules and elected leaders. A verdict that got worse is a finding."""
    leaders = (text for step in steps if step.is_complete for text in on_leaders(step))
    rules, flips = changed_rules(steps), objectives.flips if objectives else []
    violated = [_of_rule(rule) for rule in rules if rule.is_new]
    missed = [_of_objective(flip) for flip in flips if flip.is_regression]
    doubtful = [_of_objective(flip) for flip in flips if flip.is_undecided]
    return replace(
        found,
        findings=(*violated, *missed, *found.findings),
        undecided=(*doubtful, *found.undecided),
        _objectives=objectives,
        _rules=rules,
        _on_leaders=tuple(leaders),
    )


def _of_rule(rule: ChangedRule) -> Change:
    values = 0.0, rule.share
    return Change.of_verdict(
        "rule", plain(rule.rule), values, rule.setting, sentence(rule.headline)
    )


def _of_objective(flip: Flip) -> Change:
    before, after = (
        math.nan if own.worst is None else own.worst for own in (flip.before, flip.after)
    )
    name, setting = flip.after.target.name, flip.step.setting
    change = Change.of_verdict("objective", name, (before, after), setting, flip.sentence)
    if flip.after.runs > 1:
        change = replace(change, seeds=flip.after.runs, agreeing=flip.after.runs_missed)
    return replace(change, is_tolerated=not flip.is_regression, _unit=UNITS[flip.after.target.unit])


def _of_runs(runs: TwoRuns, by: str | Sequence[str] | None, criteria: Criteria) -> Changes:
    """Compare all work of two runs; the search adds slices of the main kind."""
    if runs.pairs and (runs.shifts or runs.is_partial) and runs.has_total_loss:
        main = runs.pairs[0]
        searched = Changes(
            (), (), (), (len(main.before), len(main.after)), (), (), (), main.kind.noun
        )
    else:  # the search takes its baseline from the first side, which must be the calmer run
        sides = populations_of(*runs.runs, by, period=runs.period)
        searched = changed_slices(sides, criteria, mirror=sides.calmer == AFTER)
        if by is None:
            behind = _behind_queues(runs, criteria) if sides.noun != MESSAGES.noun else ()
            searched = replace(searched, findings=(*searched.findings, *behind))
    return runs.result(searched, by_stream=by is None)


def _behind_queues(runs: TwoRuns, criteria: Criteria) -> list[Change]:
    """Search the messages by attribute too. A tenant's requests may be fine, but its jobs late."""
    names = set.intersection(*(set(attribute_names(run)) for run in runs.runs))
    if not names or any(Work(MESSAGES, run).ended.is_empty() for run in runs.runs):
        return []
    sides = populations_of(*runs.runs, None, period=runs.period, kind=MESSAGES)
    found = changed_slices(sides, criteria, mirror=sides.calmer == AFTER).findings
    return [
        replace(change, slice=f"{change.slice} ({MESSAGES.plural})")
        for change in found
        if change.measure != "traffic" and not names.isdisjoint(change.conditions)
    ]


def _of_requests(
    before: Any, after: Any, by: str | Sequence[str] | None, criteria: Criteria
) -> Changes:
    """Compare dataframes, imports or periods, which only the search can do."""
    sides = populations_of(before, after, by)
    found = changed_slices(sides, criteria)
    on_data = (
        prefixed(f"{name}: ", caution)
        for name, side in zip(NAMES, (before, after), strict=True)
        if isinstance(side, Events)
        for caution in (*gaps_in(side.facts).values(), *cautions_on_failures(side))
    )
    notes = (*found.notes, *on_data, *_on_unsure_work(sides), *_on_other_work(before, after))
    has_no_outcomes = not any(sides.error_rates) and not isinstance(before, Events)
    if sides.failed is not None or has_no_outcomes:
        return replace(found, notes=notes)
    rates = (each.low if each and each.low == each.high else None for each in sides.error_rates)
    return replace(found, notes=notes, _error_rates=tuple(rates))


def _on_unsure_work(sides: Populations) -> Iterator[str]:
    """Yield the bounds of each error rate that unknown outcomes leave open."""
    for name, rate in zip(NAMES, sides.error_rates, strict=True):
        if rate is not None and rate.low < rate.high:
            low, high = map(share_text, rate)
            effect = " and is not compared" * (sides.failed is None)
            yield f"{name}: {UNSURE}, so the error rate is between {low} and {high}{effect}"


def _is_whole_run(side: object) -> bool:
    return isinstance(side, Events) and not side.facts.files and not side.facts.since


def _on_other_work(before: object, after: object) -> list[str]:
    """Return a note on each further kind of work that two recordings have."""
    if not (isinstance(before, Events) and isinstance(after, Events)):
        return []
    return [
        Note(f"The {words} were not compared", f"pass before.{rows} and after.{rows}.")
        for words, rows in other_work(before).items()
        if words in other_work(after)
    ]


def _with_setting(found: Changes, setting: str) -> Changes:
    if not setting:
        return found

    def named(changes: Sequence[Change]) -> tuple[Change, ...]:
        return tuple(replace(change, setting=setting) for change in changes)

    overview = found._overview
    return replace(
        found,
        findings=named(found.findings),
        undecided=named(found.undecided),
        overall=named(found.overall),
        notes=tuple(prefixed(f"{code(setting)}: ", note) for note in found.notes),
        settings=(setting,),
        _overview=overview and replace(overview, slices=named(overview.slices), edits=""),
    )


def _together(results: Sequence[Changes]) -> Changes:
    """Return the comparisons of several settings as one, with one ranking."""

    def every(name: str) -> tuple[Any, ...]:
        return tuple(chain.from_iterable(getattr(result, name) for result in results))

    def distinct(name: str) -> tuple[Any, ...]:
        return tuple(dict.fromkeys(every(name)))

    overviews = [result._overview for result in results if result._overview]
    before, after = map(sum, zip(*(result.requests for result in results), strict=True))
    return Changes(
        findings=tuple(sorted(every("findings"), key=lambda change: not change.is_regression)),
        undecided=every("undecided"),
        overall=every("overall"),
        requests=(before, after),
        measures=distinct("measures"),
        columns=distinct("columns"),
        notes=every("notes"),
        noun=results[0].noun,
        private_columns=distinct("private_columns"),
        settings=every("settings"),
        _overview=ChangeTable.together(overviews) if overviews else None,
        _thresholds=results[0]._thresholds,
        _advisories=distinct("_advisories"),
    )
