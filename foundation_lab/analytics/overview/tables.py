"""The headline and the tables of an overview."""

from __future__ import annotations

import math
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.analytics.explore.wording.phrases import on_durations, with_variant
from foundation_lab.analytics.objectives.display import card_of
from foundation_lab.analytics.objectives.slos.table import label_of, period_of, subject_of
from foundation_lab.analytics.overview.faults import period_text
from foundation_lab.analytics.overview.tracks import RESOURCE, STREAM
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Phrase, Strong
from foundation_lab.documents.layout import TextTable
from foundation_lab.documents.titled_tables import Table
from foundation_lab.measures.metrics import COLUMNS, METRICS
from foundation_lab.measures.open_figures import bounds_of, text_of
from foundation_lab.prose import Note, code, plain, sentence
from foundation_lab.recording.missing_data import IN_BRIEF, gaps_in
from foundation_lab.recording.work.declared.entities import HOW_TO_DECLARE
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.units.formatting import count_text, first_few
from foundation_lab.units.values import COUNT, MISSING, NUMBER, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from foundation_lab.analytics.explore.survey import Survey
    from foundation_lab.analytics.objectives.table import ObjectiveTable
    from foundation_lab.analytics.overview.limits import Limit
    from foundation_lab.analytics.overview.runs import Run, Runs
    from foundation_lab.analytics.overview.tracks import Track
    from foundation_lab.recording.schema import Facts

STREAM_COLUMNS: Final = {
    "count": ("count", COUNT),
    **{
        name: (METRICS[name].label, METRICS[name].unit)
        for name in ("failed", "in_flight", *COLUMNS)
    },
}
RESOURCE_COLUMNS: Final = {
    "utilisation": ("utilisation", SHARE),
    "mean_wait": ("mean wait", SECONDS),
    "mean_queue": ("mean queue", NUMBER),
    "level": ("mean level", NUMBER),
    "mean_item_wait": ("time in store", SECONDS),
    "capacity": ("capacity", NUMBER),
    "requests": ("requests", COUNT),
    "withdrawn": ("left the queue", COUNT),
    "preempted": ("preempted", COUNT),
    "rejected": ("rejected", COUNT),
}
"""The heading and the unit of each column."""

_PROCESS_COLUMNS: Final = {"exceptions": "exceptions", "timer_wins": "timer wins"}

_NUMERIC: Final = {
    "observed",
    *_PROCESS_COLUMNS.values(),
    *(each for each, _ in (STREAM_COLUMNS | RESOURCE_COLUMNS).values()),
}
_ON_PROCESSES: Final = "a timer wins if a timeout ends a wait such as `request | env.timeout(1)`"
_IN_TIME: Final = "succeeded"
_MARKS: Final = {True: "✓", False: "✗"}

_DEFECTS: Final = {"violation": "an invariant was violated"}
_MOST_ERRORS: Final = 6
"""An application can give each failure its own text. The rarer ones are not listed."""


def problems_of(facts: Facts) -> list[str]:
    """Return a clause on each reason why the numbers of a run are not the whole story."""
    clauses = [_DEFECTS.get(defect.kind, "the model has a bug") for defect in facts.defects]
    clauses += ["the run ended with an error"] * (facts.status == "failed")
    clauses += map(IN_BRIEF.__getitem__, gaps_in(facts))
    return list(dict.fromkeys(clauses))


def cards_of(runs: Runs, survey: Survey[Any], of_sweep: ObjectiveTable | None) -> list[Card]:
    """Return the headline with the table of streams, and the objectives that have no cell there."""
    clauses = _clauses(runs)
    others = Card("Other objectives", _other_objectives(runs))
    if of_sweep is not None and of_sweep.targets:
        others = card_of(of_sweep)
        clauses, others = [others.headline, *clauses], replace(others, headline="Objectives")
    # The analyses decide the scope, and the cautions on the runs and their unfinished work.
    card = survey.result("overview", " ".join(clauses), {}, [], footer=list(_footer(runs)))._card
    card = replace(
        card,
        table=_table(runs, STREAM, partial(_totals, columns=STREAM_COLUMNS)),
        findings=[f"faults: {'; '.join(lane.name for lane in runs.lanes)}"] if runs.lanes else [],
        cautions=list(dict.fromkeys([*card.cautions, *_on_runs(runs, survey)])),
    )
    return [card, others] if others.table.rows else [card]


def details_of(runs: Runs) -> list[Card]:
    """Return the exact peaks and the failures of the streams, and any resources and processes."""
    peaks = _table(runs, STREAM, partial(_peaks, decimals=runs.windows.decimals))
    resources = _table(runs, RESOURCE, partial(_totals, columns=RESOURCE_COLUMNS))
    dating = "failures are dated by their end, but p99 and stuck work by the start"
    cards = [
        Card("Peaks and failures", peaks, [dating]),
        Card("Resources", resources, list(_on_resources(runs))),
        Card("Processes", _processes(runs), [_ON_PROCESSES]),
    ]
    return [each for each in cards if each.table.rows]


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
        yield f"the column “{_IN_TIME}” is a share of all work, including failures"
    if runs.lanes and not runs.is_sweep:
        yield Note("", "`lab.impact` measures what each fault caused")
    if runs.are_several:
        yield Note("", "`lab.compare` tests whether a difference is significant")


def _on_runs(runs: Runs, survey: Survey[Any]) -> Iterator[str]:
    for variant, run in zip(survey.variants, runs.every, strict=True):
        yield from (with_variant(variant.phrase, text) for text in run.cautions)


def _on_resources(runs: Runs) -> Iterator[str]:
    tracks = [track for _, track in runs.rows(RESOURCE)]
    if runs.is_sweep:
        yield "counts are sums over the seeds, and the other figures are means"
    yield "capacity is taken at the end"
    yield "requests include retries and redeliveries"
    yield "waits exclude requests that were never served"
    if any(track.totals["kind"] == "consumers" for track in tracks):
        yield "a message that is delayed or awaits redelivery is in flight, but is not queued"
    if any(track.totals["kind"] == "store" for track in tracks):
        yield "a store's wait, queue and requests are those of its gets"


def _table(runs: Runs, kind: str, cells: Callable[[Run, Track], Mapping[str, str]]) -> TextTable:
    pairs = runs.rows(kind)
    return _laid_out(
        [{kind: one.name, **_run_cell(runs, run), **cells(run, one)} for run, one in pairs]
    )


def _processes(runs: Runs) -> TextTable:
    """Return the plain counts of each process function; a dash if one is unknown."""
    rows = [
        {
            "process": name,
            **_run_cell(runs, run),
            **{
                heading: run.scope.write.value(counts[key], COUNT)
                for key, heading in _PROCESS_COLUMNS.items()
            },
        }
        for run in runs.every
        for name, counts in run.processes.items()
    ]
    return _laid_out(rows)


def _run_cell(runs: Runs, run: Run) -> dict[str, str]:
    heading = "setting" if runs.is_sweep else "run"
    return {heading: str(run.label)} if runs.are_several else {}


def _laid_out(rows: Sequence[dict[str, str]]) -> TextTable:
    """Return a table without its empty columns."""
    table = Table.of("", rows)
    return TextTable(table.headings, [list(row.values()) for row in table.rows], _NUMERIC)


def _in_cells(track: Track) -> list[Limit]:
    columns = STREAM_COLUMNS if track.kind == STREAM else RESOURCE_COLUMNS
    shown = {name: track.totals[name] for name in columns}
    return [limit for limit in track.limits if limit.is_about(shown)]


def _totals(run: Run, track: Track, columns: Mapping[str, tuple[str, str]]) -> dict[str, str]:
    """Return cells such as ``1.2 s ✗ ≤ 1 s``, and then the share that met each latency limit."""
    cells, write, limits = {}, run.scope.write, _in_cells(track)
    for name, (heading, unit) in columns.items():
        own = [limit for limit in limits if limit.metric == name]
        verdicts = (f"{_MARKS[each.verdict.met]} {each.text(unit, write)}" for each in own)
        text = " ".join([text_of(track.totals[name], unit, write), *verdicts])
        cells[heading] = text if all(limit.verdict.met for limit in own) else Strong(text)
    for name in {"level", "mean_item_wait", "preempted"} & columns.keys():
        if track.totals[name] is None:  # only SimPy has these, so the columns may be left out
            cells[columns[name][0]] = ""
    if math.isnan(track.totals.get("in_flight", 0)):
        cells[columns["in_flight"][0]] = "unknown"
    shares = (
        f"{text_of(limit.in_time, SHARE, write)} within {write.value(limit.at_most, SECONDS)}"
        for limit in track.limits
        if limit.in_time is not None
    )
    return cells | {_IN_TIME: Phrase(", ".join(dict.fromkeys(shares)))}


def _other_objectives(runs: Runs) -> TextTable:
    """List the objectives whose values are in no other table."""
    rows: list[dict[str, str]] = []
    for run in runs.every:
        shown = [limit.verdict for track in run.tracks for limit in _in_cells(track)]
        rows += (
            {
                "objective": Phrase(plain(label_of(verdict, run.scope.write.clock))),
                **_run_cell(runs, run),
                "observed": verdict.cell,
                "verdict": verdict.verdict if verdict.met else Strong(verdict.verdict),
            }
            for verdict in run.verdicts
            if verdict not in shown
        )
    return _laid_out(rows)


def _peaks(run: Run, track: Track, decimals: int) -> dict[str, str]:
    assert track.details is not None  # noqa: S101  (only resources have none)
    write, tail, worst = replace(run.scope.write, decimals=decimals), track.windows["p99"], MISSING
    if not np.isnan(tail).all():
        at = int(np.nanargmax(tail))
        worst = f"{text_of(tail[at], SECONDS, write)} in {write.span(*run.edges[at : at + 2])}"
    in_flight = "unknown"
    if track.details.peak is not None:
        most, time = track.details.peak
        in_flight = f"{most:,} at {write.time(time)}" if most else "0"
    failures = [
        f"{total:,} {error} ({period_text(first, last, write)})"
        for error, total, first, last in sorted(
            track.details.failures, key=lambda each: (-each.total, each.error)
        )
    ]
    return {
        "highest p99": Phrase(worst),
        "most in flight": Phrase(in_flight),
        "failures": Phrase(first_few(failures, _MOST_ERRORS) if failures else MISSING),
    }
