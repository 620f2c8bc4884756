"""Compares the settings of sweeps: each run with the run that has the same seed.

The two runs of a pair share their random numbers as far as the change allows, so their difference
has far less noise than either of them.
"""

from __future__ import annotations

import math
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from foundation_lab.analytics.comparisons.cells import NO_VALUE
from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, ChangeTable, found_moves
from foundation_lab.analytics.comparisons.effects import (
    PART_OF,
    confidence_of_sections,
    effects_of,
)
from foundation_lab.analytics.comparisons.findings import (
    finding_of,
    without_copies,
    without_repeats,
)
from foundation_lab.analytics.comparisons.panels import course_over_seeds, panels_of
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.replicates import Contrast, RunTallies
from foundation_lab.analytics.comparisons.result import Changes
from foundation_lab.analytics.comparisons.skipped_steps import reach_in, skips_between
from foundation_lab.analytics.fault_effects.comparison import MOST_GROUPS
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.streams.end_to_end import (
    derived_name,
    derived_work,
    have_same_figures,
    is_derived,
)
from foundation_lab.analytics.streams.significance import change_size
from foundation_lab.analytics.streams.stream_names import is_attribute
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.analytics.toolkit.dispatch import survey_of
from foundation_lab.analytics.toolkit.query import STREAM, Query, as_names
from foundation_lab.analytics.toolkit.replicates import MOST_ITEMS
from foundation_lab.analytics.toolkit.source import Source
from foundation_lab.prose import prefixed
from foundation_lab.recording.aggregates.intervals import LEAST_RUNS
from foundation_lab.recording.events import Events
from foundation_lab.recording.work.attributes import attribute_names, values_of_attribute
from foundation_lab.recording.work.kinds import OBSERVED, REQUESTS, words_for
from foundation_lab.stream_metrics.items import Items
from foundation_lab.units.formatting import plural
from foundation_lab.units.values import SECONDS

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

    from foundation_lab.analytics.comparisons.criteria import Criteria
    from foundation_lab.analytics.comparisons.effects import TestedChange
    from foundation_lab.analytics.comparisons.skipped_steps import Skip
    from foundation_lab.analytics.comparisons.steps import ComparisonStep
    from foundation_lab.analytics.inputs.runs import Sweep
    from foundation_lab.analytics.streams.marking import Thresholds
    from foundation_lab.analytics.toolkit.subjects import Subject
    from foundation_lab.analytics.toolkit.survey import Survey
    from foundation_lab.recording.work.journeys.members import Reach
    from foundation_lab.units.values import Formatter


class _Stream(NamedTuple):
    """A stream in one run. For journeys, `replaces` is the key of their requests."""

    words: str
    noun: str
    profile: RunTallies
    is_end_to_end: bool = False
    is_shown: bool = True
    replaces: tuple[Any, ...] | None = None
    title: str = ""


class _OfRun(NamedTuple):
    """What a worker sends back. `no_work` stands in for the streams that only other runs have.

    `parts` has the same run split by each of its attributes, unless `by` has chosen some.
    """

    streams: dict[tuple[Any, ...], _Stream]
    no_work: RunTallies
    reach: Mapping[str, Reach]
    is_seconds: bool
    parts: Mapping[str, _OfRun] = {}


def across_seeds(
    sweeps: Sequence[Sweep],
    steps: Sequence[ComparisonStep],
    by: str | Sequence[str] | None,
    criteria: Criteria,
) -> Changes:
    """Return what the steps change, within one sweep or from the first of two to the second."""
    measures, confidence, thresholds = criteria
    waiting = tuple(name for one in sweeps for name in one._waiting_clients())
    query = Query(by=as_names(by), optional=waiting)
    surveys = [survey_of("compare", one, query, partial(_of_run, runs=len(one))) for one in sweeps]
    earlier, later = _runs_by_setting(surveys[0]), _runs_by_setting(surveys[-1])
    pairs = {
        step: found
        for step in steps
        if (found := _paired(earlier.get(step.before.place, {}), later.get(step.after.place, {})))
    }
    counts = {len(own) for own in pairs.values()}
    has_seeds = counts != {1}
    if not has_seeds:
        confidence = confidence_of_sections(confidence, is_replay=False)

    scope = surveys[-1].variants[0].scope
    streams: list[Contrast] = []
    parts: list[Contrast] = []
    skips: list[Skip] = []
    for step, own in pairs.items():
        streams += _contrasts(own, scope.keys, step.setting, thresholds, has_seeds=has_seeds)
        for name in _shared_attributes(own) if has_seeds else ():
            split = [(old.parts[name], new.parts[name]) for old, new in own]
            parts += _contrasts(split, (STREAM, name), step.setting, thresholds, has_seeds=True)
        before, after = ([run.reach for run in side] for side in zip(*own, strict=True))
        skips += skips_between(before, after, step.setting)
    effects = effects_of(streams, measures, confidence)
    effects += _hidden_harm(effects_of(parts, measures, confidence), effects)

    is_seconds = all(run.is_seconds for runs in later.values() for run in runs.values())
    write = replace(scope.write, in_model_time=scope.write.in_model_time or not is_seconds)
    rows = list(map(ChangeRow.of, dict.fromkeys([*streams, *(each.stream for each in effects)])))
    overview = replace(
        ChangeTable.of(
            rows, effects, found_moves(effects, rows), write, scope.leading, skips=skips
        ),
        edits=steps[0].edits,
        scope=_basis(counts, surveys),
        run_cautions=_cautions(surveys),
        has_seeds=True,
    )
    every = [variant for survey in surveys for variant in survey.variants]
    return replace(
        _result(streams, effects, write),
        columns=scope.keys,
        settings=tuple(step.setting for step in steps),
        _overview=replace(overview, panels=panels_of(overview, course_over_seeds)),
        _advisories=tuple(text for variant in every for text in variant.scope.advisories),
    )


def _paired(
    before: Mapping[int, _OfRun], after: Mapping[int, _OfRun]
) -> list[tuple[_OfRun, _OfRun]]:
    """Return the runs with the same seed. The others are independent, so any two make a pair."""
    pairs = [(before[seed], after[seed]) for seed in before if seed in after]
    old = [run for seed, run in before.items() if seed not in after]
    new = [run for seed, run in after.items() if seed not in before]
    return pairs if len(pairs) >= LEAST_RUNS else [*pairs, *zip(old, new, strict=False)]


def _runs_by_setting(survey: Survey[_OfRun]) -> dict[int, dict[int, _OfRun]]:
    return {one.index: dict(zip(one.seeds, one.replicates, strict=True)) for one in survey.variants}


def _contrasts(
    pairs: Sequence[tuple[_OfRun, _OfRun]],
    keys: Sequence[str],
    setting: str,
    thresholds: Thresholds,
    *,
    has_seeds: bool,
) -> Iterator[Contrast]:
    """Yield the streams that any run shows. Journeys need both sides, except for a publisher's."""
    sides = list(zip(*pairs, strict=True))
    every = [run.streams for pair in pairs for run in pair]
    shown = {key for streams in every for key, stream in streams.items() if stream.is_shown}
    for key in dict.fromkeys(key for streams in every for key in streams):
        old, new = ([run.streams[key] for run in side if key in run.streams] for side in sides)
        first = (old or new)[0]
        if key not in shown:
            continue
        replaces_requests = first.replaces is not None and first.replaces not in shown
        if first.is_end_to_end and not ((old and new) or replaces_requests):
            continue
        before, after = ([_profile_in(run, key) for run in side] for side in sides)
        yield Contrast(
            name=first.title or " ".join(map(str, key)),
            noun=first.noun,
            slice=first.words,
            conditions={
                name: NO_VALUE if value is None else str(value)
                for name, value in zip(keys, key, strict=True)
            },
            sides=(before, after),
            setting=setting,
            has_seeds=has_seeds,
            thresholds=thresholds,
            is_end_to_end=first.is_end_to_end,
            replaces_requests=replaces_requests,
        )


def _shared_attributes(pairs: Sequence[tuple[_OfRun, _OfRun]]) -> list[str]:
    first, *others = (run.parts for pair in pairs for run in pair)
    return [name for name in first if all(name in parts for parts in others)]


def _hidden_harm(
    of_parts: Sequence[TestedChange], of_streams: Sequence[TestedChange]
) -> list[TestedChange]:
    """Return the harm to single tenants that the rows of whole streams would hide.

    If 2 % of the jobs take three times as long, the queue's p50 hardly moves. A tenant that only
    shares the change of its stream, or is a whole client, adds nothing but false alarms.
    """

    def size(effect: TestedChange) -> float:
        return change_size(effect.metric, effect.before, effect.after)

    def is_shown_by(whole: TestedChange, part: TestedChange) -> bool:
        if (whole.metric, whole.stream.setting) != (part.metric, part.stream.setting):
            return False
        if whole.stream.conditions[STREAM] == part.stream.conditions[STREAM]:
            return size(part) < size(whole) + math.log1p(part.stream.thresholds.harm)
        return have_same_figures(whole.stream.values, part.stream.values)

    return [
        part
        for part in of_parts
        if part.outcome is Conclusion.FOUND and part.metric != "rate"
        if part.rose and part.exceeds_tolerance and not part.is_survivor_bias
        if not any(is_shown_by(whole, part) for whole in of_streams)
    ]


def _profile_in(run: _OfRun, key: tuple[Any, ...]) -> RunTallies:
    return run.streams[key].profile if key in run.streams else run.no_work


def _result(
    streams: Sequence[Contrast], effects: Sequence[TestedChange], write: Formatter
) -> Changes:
    record = partial(finding_of, in_model_time=write.in_model_time)
    found = [effect for effect in effects if effect.outcome is Conclusion.FOUND]
    doubtful = [effect for effect in effects if effect.outcome is Conclusion.UNDECIDED]
    of_parts = [record(effect) for effect in found if effect.stream not in streams]
    of_streams = [record(effect) for effect in found if effect.stream in streams]
    findings = [*without_repeats(of_parts), *without_repeats(of_streams)]
    own = [one for one in streams if one.replaces_requests or not one.is_end_to_end]
    before, after = (sum(int(one.values["started"][side]) for one in own) for side in (0, 1))
    return Changes(
        findings=without_copies(sorted(findings, key=lambda change: not change.is_regression)),
        undecided=without_copies(without_repeats(map(record, doubtful), findings)),
        overall=tuple(
            record(effect)
            for effect in effects
            if effect.metric in {"p50", "errors"} and effect.stream in streams
        ),
        requests=(before, after),
        measures=tuple(dict.fromkeys(PART_OF[effect.metric] for effect in effects)),
        columns=(),
        notes=() if effects else ("They have no work in common.",),
        noun=streams[0].noun if streams else "request",
    )


def _basis(pairs: Collection[int], surveys: Sequence[Survey[_OfRun]]) -> str:
    fewest, most = min(pairs, default=0), max(pairs, default=0)
    count = f"{most:,}" if fewest == most else f"{fewest:,} to {most:,}"
    runs = f"{count} {'pair' if most == 1 else 'pairs'} of runs"
    return runs if surveys[1:] else f"{runs} per setting"


def _cautions(surveys: Sequence[Survey[_OfRun]]) -> tuple[str, ...]:
    if len(surveys) == 1:
        return tuple(surveys[0].cautions)
    sides = zip(NAMES, surveys, strict=True)
    return tuple(prefixed(f"{name}: ", text) for name, side in sides for text in side.cautions)


# -- In the worker ---------------------------------------------------------------------------------


def _of_run(source: Source, runs: int) -> _OfRun:
    period, run = source.scope.period, source.data
    is_large = runs * sum(map(len, source.work.values())) > MOST_ITEMS
    profile = partial(
        RunTallies.of, horizon=source.horizon or period, selected=period, is_sketched=is_large
    )
    streams = {
        subject.label.key: _of_subject(subject, source.scope.keys, profile)
        for subject in source.subjects
        if subject.label.title or not (subject.stream and is_derived(subject.stream.kind))
    }
    reach, parts = {}, {}
    if isinstance(run, Events) and source.scope.keys == (STREAM,):
        streams.update(_end_to_end(run, profile))
        reach = reach_in(run)
        for name in _telling_attributes(run):
            parts[name] = _of_run(Source.of(run, replace(source.query, by=(name,))), runs)
    no_work = profile(Items.finished(np.empty(0), np.empty(0), np.empty(0, bool)))
    is_seconds = all(subject.label.unit == SECONDS for subject in source.subjects)
    return _OfRun(streams, no_work, reach, is_seconds, parts)


def _telling_attributes(run: Events) -> list[str]:
    """Return the attributes that have a few values, unlike a constant or an id."""
    streams = streams_of(run)
    names = (name for name in attribute_names(run) if is_attribute(run, name, streams))
    return [name for name in names if 1 < len(values_of_attribute(run, name)) <= MOST_GROUPS]


def _of_subject(
    subject: Subject, keys: Sequence[str], profile: Callable[..., RunTallies]
) -> _Stream:
    if (stream := subject.stream) is not None:
        own = profile(stream.items, can_fail=stream.kind not in OBSERVED)
        part = _Stream(stream.words, stream.noun, own, title=subject.label.title)
        if not is_derived(stream.kind):
            return part
        return part._replace(is_end_to_end=True, replaces=(stream.group, *subject.label.key[1:]))
    noun, (name, *values) = subject.label.noun or "value", subject.label.key
    conditions = [f"{column} {value}" for column, value in zip(keys[1:], values, strict=True)]
    words = " with ".join(filter(None, [f"{plural(noun)} of {name}", " and ".join(conditions)]))
    work = subject.all_work
    if not subject.label.noun:  # a value in a list says nothing of when anything ended
        work = replace(work, elapsed=np.zeros(len(work)), final=work.duration)
    return _Stream(words, noun, profile(work))


def _end_to_end(
    run: Events, profile: Callable[..., RunTallies]
) -> Iterator[tuple[tuple[Any, ...], _Stream]]:
    """Yield even those that the analyses do not show, since the other side's may be shown."""
    derived = derived_work(run)
    taken = {stream.group for stream in streams_of(run)}
    requests = {one.group: (one.name,) for one in streams_of(run) if one.kind == REQUESTS}
    for name, kind in derived.ledger.kinds.items():
        for group, items in derived.ledger.items[name].by_group.items():
            stream = _Stream(
                words_for(kind, group),
                kind.noun,
                profile(items, can_fail=kind not in OBSERVED),
                is_end_to_end=True,
                is_shown=(name, group) in derived.shown,
                replaces=requests.get(group),
            )
            yield (derived_name(kind, group, taken),), stream
