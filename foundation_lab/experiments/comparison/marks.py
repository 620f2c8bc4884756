"""Runs the tests of `lab.compare` on a sweep's stored totals, which gives its table the same marks.

Nothing is decided here. `lab.compare` reads the runs themselves, but a table must appear at once,
and also for a saved sweep whose runs are gone.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Final, TypeAlias

import numpy as np

from foundation_lab.analytics.changes.changed_metrics import Row, found_moves, with_consequences
from foundation_lab.analytics.changes.comparison import MEASURES
from foundation_lab.analytics.changes.effects import effects_of
from foundation_lab.analytics.changes.replicates import Contrast, Profile, Work
from foundation_lab.analytics.run_figures.outcome import LATENCY
from foundation_lab.analytics.streams.account import idle
from foundation_lab.analytics.streams.unfinished import Unfinished
from foundation_lab.measures.metrics import KEY_LATENCIES, KEY_PERCENTILES
from foundation_lab.measures.study import Replicate
from foundation_lab.recording.objectives.names import join
from foundation_lab.recording.work.kinds import MESSAGES, REQUESTS
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_figures.metrics import Metric
    from foundation_lab.analytics.run_figures.outcome import Outcome
    from foundation_lab.analytics.streams.account import Client
    from foundation_lab.experiments.results import Runs
    from foundation_lab.measures.measure import Figures

Marks: TypeAlias = "dict[tuple[Runs, str, str], bool | None]"
"""Whether a setting differs from the baseline, for each `cell_of` a metric. It is ``None`` for a
latency whose change may only be due to failures."""

_COLUMN_OF: Final = {
    **{name: name for name in KEY_LATENCIES},
    **dict.fromkeys(("error_rate", "success"), "error_rate"),
    **dict.fromkeys(("throughput", "goodput"), "throughput"),
}
"""The column that shows each metric in a comparison."""


@dataclass(frozen=True, eq=False, kw_only=True)
class _Stored(Contrast):
    """A stream whose latencies are sketches, and whose `totals` have exact percentiles."""

    totals: Sequence[Sequence[Client]]

    @cached_property
    def replicates(self) -> tuple[Figures, Figures]:
        before, after = map(_with_exact, map(self._of_replicates, self.sides), self.totals)
        return before, after


def cell_of(metric: Metric, outcomes: Sequence[Outcome]) -> tuple[str, str] | None:
    """Return the stream and the column of a metric, or ``None`` if `marks_of` cannot judge it."""
    # A comparison also corrects for a SimPy model's processes and resources, which totals lack.
    if any(is_simpy_model(run.events) for run in outcomes):
        return None
    definition = metric._definition
    if definition is None or definition.name not in _COLUMN_OF:
        return None
    # A total, such as plain `p99`, is another name for a stream that has all its work.
    own = [_work_in(run, metric.stream or "") for run in outcomes]
    for name in sorted(_streams_in(outcomes), key=lambda each: each != metric.stream):
        theirs = (_work_in(run, name) for run in outcomes)
        pairs = zip(own, theirs, strict=True)
        if all(
            (one.started, one.latency) == (other.started, other.latency) for one, other in pairs
        ):
            return name, _COLUMN_OF[definition.name]
    return None


def marks_of(settings: Sequence[Runs], base: Runs, confidence: float) -> Marks:
    """Compare the streams of each setting with the baseline. Undefined figures are left out."""
    setting_of: dict[Contrast, Runs] = {}
    for runs in settings:
        pairs = [pair for pair in base.paired_with(runs) if not any(run.error for run in pair)]
        if runs is not base and pairs[1:]:
            names = _streams_in([run for pair in pairs for run in pair])
            setting_of |= {_contrast(name, pairs): runs for name in names}
    marks: Marks = {
        (runs, stream.name, column): False
        for stream, runs in setting_of.items()
        for column in _COLUMN_OF.values()
        if math.isfinite(sum(stream.values[column]))
    }
    effects = effects_of(list(setting_of), MEASURES, confidence)
    for effect in effects:
        if effect.is_survivor_bias:
            marks[setting_of[effect.stream], effect.stream.name, effect.metric] = None
    rows = {Row.of(stream): runs for stream, runs in setting_of.items()}
    for move in with_consequences(found_moves(effects, list(rows))):
        marks[rows[move.row], move.row.name, move.metric] = True
    return marks


def _streams_in(outcomes: Sequence[Outcome]) -> list[str]:
    """Return the clients, the queues and the other kinds of work, which do not overlap."""
    names = []
    for run in outcomes:
        names += [client.name for client in run.clients]
        for kind, total in run.kinds:
            parts = run.consumers if kind == MESSAGES else ()
            names += [work.name for work in parts or [total]]
    return list(dict.fromkeys(names))


def _work_in(run: Outcome, name: str) -> Client:
    streams = run.all_streams
    if name in streams:
        return streams[name][0]
    return idle(name, run.total.seconds if run.total else 0.0)


def _contrast(name: str, pairs: Sequence[tuple[Outcome, Outcome]]) -> Contrast:
    sides = list(zip(*pairs, strict=True))
    before, after = ([_profile(run, name) for run in side] for side in sides)
    return _Stored(
        name=name,
        noun=REQUESTS.noun,
        slice=name,
        conditions={},
        sides=(before, after),
        has_seeds=True,
        totals=[[_work_in(run, name) for run in side] for side in sides],
    )


def _profile(run: Outcome, name: str) -> Profile:
    work = _work_in(run, name)
    tally = work.tally(run.samples.get(join(name, LATENCY)))
    known = Replicate({"": tally}, (0.0, work.seconds))
    has_backlog = not work.stuck and run.backlog_of(work).has_built_up
    return Profile(Work(known, known), np.empty(0), Unfinished(), has_backlog)


def _with_exact(figures: Figures, totals: Sequence[Client]) -> Figures:
    low, high = dict(figures.low), dict(figures.high)
    for name in KEY_PERCENTILES:
        exact = np.array(
            [None if name in one.bounds else one.figure(name) for one in totals], float
        )
        for side in low, high:
            side[name] = np.where(np.isnan(exact), side[name], exact)
    return replace(figures, low=low, high=high)
