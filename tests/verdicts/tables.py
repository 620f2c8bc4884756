"""Checks the tables of a run's notebook cell, and that of `lab.impact`, against the raw events."""

from __future__ import annotations

import math
from contextlib import contextmanager
from copy import copy

from tests.verdicts.case import PERIODS, Case, Run
from tests.verdicts.cell_tables import untruths_of_cell
from tests.verdicts.fault_rows import (
    Episode,
    Row,
    check_no_stream_is_left_out,
    check_row,
    is_first_victim,
)
from tests.verdicts.oracle import Fault
from tests.verdicts.sentences.figures import UntrueError, require
from tests.verdicts.sentences.reader import Scene
from tests.verdicts.tally import EXACT

METRICS = ("count", "failed", "stuck", "error_rate", "p50", "p99", "throughput")


def check_tables(case: Case) -> None:
    for run in shown_runs(case):
        with checking(run, "the cell"):
            found = untruths_of_cell(run.recording._repr_html_(), scene_of(run))
            require(not found, str(found))
    _check_joint_rows(case.faulty)


def shown_runs(case: Case) -> list[Run]:
    """Return the runs whose outputs are read."""
    runs = [case.faulty]
    if case.system.change:
        runs.append(case.changed)
    if case.is_thorough:
        runs.append(case.healthy)
    return runs


def scene_of(run: Run) -> Scene:
    services = run.case.system.services
    if run.name == "changed":
        service, setting, value = run.case.system.change
        services = services | {service: services[service] | {setting: value}}
    return Scene(run.events, services, objectives=(None, *PERIODS))


def joint_rows(run: Run) -> list[tuple[Episode, list[Row]]]:
    """Return the rows of `lab.impact` for the faults together, by episode.

    A row starts with the first fault of its episode, or with work that this fault interrupted. An
    episode has all faults until the next one starts.
    """
    faults, by_start = run.events.faults, {}
    for fields in run.impact.table.filter(compared_with="no faults").to_dicts():
        row = _row_of(run, fields)
        first = _first_fault(run, row, fields["fault"])
        by_start.setdefault(first.start, []).append(row)
    starts, episodes = sorted(by_start), []
    for start, cutoff in zip(starts, [*starts[1:], math.inf], strict=False):
        own = [fault for fault in faults if start <= fault.start < cutoff]
        episodes.append((Episode(own, run.events, run.case.healthy.events), by_start[start]))
    return episodes


@contextmanager
def checking(run: Run, subject: object):
    error = None
    try:
        yield
    except UntrueError as caught:
        error = caught
    run.case.expect(f"what is shown of the {run.name} run is true", not error, error, subject)


def _check_joint_rows(run: Run) -> None:
    episodes = []
    with checking(run, run.impact):
        episodes = joint_rows(run)
    covered = sum(len(episode.faults) for episode, _ in episodes)
    run.case.expect("each fault has a row", covered == len(run.events.faults), run.impact)
    for episode, rows in episodes:
        with checking(run, ("the streams", rows)):
            check_no_stream_is_left_out(rows, episode)
        for row in rows:
            with checking(run, row):
                check_row(row, _awaited(episode, row))


def _awaited(episode: Episode, row: Row) -> Episode:
    """Return an episode without the faults that outlast a row's recovery, and so did it no harm."""
    ended = [f for f in episode.faults if f.end is not None and f.end <= row.end + EXACT]
    if row.recovered_at is None or not ended:
        return episode
    awaited = copy(episode)
    awaited.last_change, awaited.is_open = max(fault.end for fault in ended), False
    return awaited


def _first_fault(run: Run, row: Row, name: str) -> Fault:
    candidates = [
        fault
        for fault in run.events.faults
        if is_first_victim(row.start, fault.start, run.events, row.stream)
    ]
    require(candidates, f"no fault begins with {row}")
    return next((fault for fault in candidates if fault.target in name), candidates[0])


def _row_of(run: Run, fields: dict) -> Row:
    def metrics(prefix: str) -> dict[str, float]:
        values = {name: fields[prefix + name] for name in METRICS}
        return {name: math.nan if value is None else value for name, value in values.items()}

    names = ("start", "end", "recovered_at", "outcome", "compared_with")
    return Row(
        stream=run.stream(fields["stream"]),
        baseline=metrics("baseline_"),
        metrics=metrics(""),
        **{name: fields[name] for name in names},
    )
