"""The streams of two single runs: their rows, and the cells and curves that show an incident."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.comparisons.cells import NO_VALUE
from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, Move
from foundation_lab.analytics.comparisons.effects import LATENCIES
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.replicates import Contrast, figures_of, ratio, values_of
from foundation_lab.analytics.fault_effects.comparison import DELAYS, MOST_GROUPS, Pair
from foundation_lab.analytics.fault_effects.degradation import TOLERANCE
from foundation_lab.analytics.fault_effects.end_to_end import EndToEnd, is_replaced, publishers_in
from foundation_lab.analytics.streams.end_to_end import derived_name, is_derived
from foundation_lab.recording.objectives.selections import selected_name
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.units.formatting import natural_order, nice_width

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.comparisons.common_period import Covered
    from foundation_lab.analytics.fault_effects.shifts import Shift
    from foundation_lab.analytics.streams.streams import Stream

_WINDOWS: Final = 30
"""A plot has about this many points for each run."""


class StreamTable:
    """A row for each stream of either run; very many streams of a kind share one.

    Attributes:
        pairs: The work of each stream.
        rows: The metrics of each.
    """

    def __init__(
        self,
        pairs: Sequence[Pair],
        end_to_end: Sequence[EndToEnd],
        streams: Sequence[Stream],
        runs: Sequence[Covered],
        setting: str,
    ) -> None:
        self._runs, self._setting = runs, setting
        ordinary, publishers = dict(self._streams(pairs, streams)), publishers_in(end_to_end)
        self.pairs = {one: own for one, own in ordinary.items() if not is_replaced(own, publishers)}
        taken = {pair.group for pair in ordinary.values() if pair.group}
        for pair, _, replaces_requests in end_to_end:
            stream = self._contrast(derived_name(pair.kind, pair.group, taken), pair)
            self.pairs[replace(stream, replaces_requests=replaces_requests)] = pair
        self.rows = [ChangeRow.of(stream) for stream in self.pairs]
        # If one stream replaced another, only their pooled work has a value on both sides.
        self._replaced = {
            self._contrast(f"all {pair.kind.plural}", pair): pair
            for pair in pairs
            if pair.is_pooled and not pair.shares_streams
        }

    def split_by(self, names: Sequence[str]) -> None:
        """Replace the row of each stream with one for each combination of some attributes."""
        streams, self.pairs = self.pairs, {}
        for stream, whole in streams.items():
            found = {where for run in self._runs for where in run.selections(whole, names)}
            named = {selected_name(stream.name, where): where for where in found}
            for name in sorted(named, key=natural_order):
                pair = replace(whole, where=named[name])
                before, after = (run.part(pair) for run in self._runs)
                pair = replace(pair, before=before, after=after)
                part = replace(
                    self._contrast(name, pair), replaces_requests=stream.replaces_requests
                )
                self.pairs[part] = pair
        self.rows = [ChangeRow.of(stream) for stream in self.pairs]

    def moves(self, shift: Shift) -> Iterator[Move]:
        """Yield the cells that show a shift, in each stream that it concerns."""
        # The row of a publisher's journeys also shows how many requests it sends.
        is_of_load = shift.pair.kind == REQUESTS and shift.measure == "rate"
        rows = [
            row
            for row, (stream, pair) in zip(self.rows, self.pairs.items(), strict=True)
            if pair.kind.name == shift.pair.kind.name or (is_of_load and stream.replaces_requests)
            if shift.pair.group in {None, pair.group} and shift.pair.where in {(), pair.where}
        ]
        if shift.measure in DELAYS:
            pooled = [
                ChangeRow.of(one) for one, pair in self._replaced.items() if pair is shift.pair
            ]
            rows = pooled or [row for row in rows if not row.presence] or rows
        rose = shift.is_harm != (shift.measure == "rate")
        for whole in [row for row in rows if shift.shows_in(self._pair_of(row.stream))] or rows:
            row = self._during(whole, shift.period) if shift.period else whole
            if shift.measure in DELAYS:
                moves = _delays(row, rose=rose)
                if not shift.is_of_faults:
                    moves = _unless_throughout(moves, whole, rose=rose)
                if whole.stream and whole.stream.has_backlog == [not rose, rose]:
                    moves.append(Move(whole, "in_flight"))
            else:
                moves = [Move.showing(row, shift.measure, rose=rose)]
            # In a short period, the better run may happen to have no work.
            yield from (
                move
                for move in moves
                if move.went(up=rose)
                or (math.isnan(move.values[not rose]) and move.values[rose] > 0)
            )

    def course(self, stream: Contrast, metric: str) -> pl.DataFrame:
        """Return a metric over time, for a `Panel`. A run that is over has NaN."""
        pair = self._pair_of(stream)
        first, last = float(np.min(pair.horizons)), float(np.max(pair.horizons))
        width = nice_width(last - first, _WINDOWS)
        starts = first + width * np.arange(max(round((last - first) / width), 1))
        windows = windows_between(np.append(starts, last))
        columns = {"time": windows[:, 1] if metric == "in_flight" else windows.mean(axis=1)}
        wanted = [each for each in stream.metrics if each.name == metric]
        for name, run in zip(NAMES, self._runs, strict=True):
            curve = figures_of([run.work(pair)], windows, wanted).low[metric]
            columns[name] = np.where(starts < run.period[1], curve, np.nan)
        return pl.DataFrame(columns)

    def _contrast(self, name: str, pair: Pair) -> Contrast:
        """Return the work of a pair, for the test over sections."""
        before, after = ([run.profile(pair)] for run in self._runs)
        label, conditions = slice_of(pair)
        return Contrast(
            name=name,
            noun=pair.kind.noun,
            slice=label,
            conditions=conditions,
            sides=(before, after),
            setting=self._setting,
            thresholds=pair.thresholds,
            is_end_to_end=is_derived(pair.kind),
        )

    def _pair_of(self, stream: Contrast | None) -> Pair:
        assert stream is not None  # noqa: S101  (only the row of a slice has none)
        return self.pairs[stream] if stream in self.pairs else self._replaced[stream]

    def _during(self, whole: ChangeRow, period: tuple[float, float]) -> ChangeRow:
        pair = self._pair_of(whole.stream)
        before, after = ([run.work(pair)] for run in self._runs)
        (values,) = values_of(before, after, [period])
        weight = ratio(period[1] - period[0], float(np.ptp(pair.horizons)))
        return replace(whole, values=values, period=period, weight=weight)

    def _streams(
        self, pairs: Sequence[Pair], streams: Sequence[Stream]
    ) -> Iterator[tuple[Contrast, Pair]]:
        distinct = {(own.kind.name, own.group): own for own in streams}.values()
        for whole in (pair for pair in pairs if pair.group is None):
            groups = {own.name: own.group for own in distinct if own.kind.name == whole.kind.name}
            if len(groups) > MOST_GROUPS:
                yield self._contrast(f"all {whole.kind.plural}", whole), whole
                continue
            for name in sorted(groups, key=natural_order):
                pair = whole.of_group(groups[name])
                yield self._contrast(name, pair if len(groups) > 1 else whole), pair


def slice_of(pair: Pair) -> tuple[str, dict[str, str]]:
    """Return `Change.slice` and `Change.conditions` for some work."""
    if pair.where:
        label, conditions = slice_of(replace(pair, where=()))
        values = {name: NO_VALUE if value is None else value for name, value in pair.where}
        labels = [label, *(f"{name} = {value}" for name, value in values.items())]
        return " and ".join(labels), conditions | values
    if pair.group is None:
        return f"all {pair.kind.plural}", {}
    label = f"{pair.kind.group_noun} = {pair.group}"
    if is_derived(pair.kind):  # "client = web" already means its requests
        label = derived_name(pair.kind, label, taken=())
    return label, {pair.kind.group_noun: pair.group}


def _unless_throughout(moves: list[Move], whole: ChangeRow, *, rose: bool) -> list[Move]:
    """Show the whole run instead of a period whose largest change is about the same overall."""
    if not moves:
        return moves
    largest = max(moves, key=lambda move: move.size)
    overall = Move(whole, largest.metric)
    is_alike = overall.went(up=rose) and overall.size > largest.size - math.log1p(TOLERANCE)
    return _delays(whole, rose=rose) if is_alike else moves


def _delays(row: ChangeRow, *, rose: bool) -> list[Move]:
    """Return the statistics of latency that show a delay, or else the mean wait."""
    least = math.log1p(row.thresholds.harm)
    moves = [move for metric in LATENCIES if (move := Move(row, metric)).went(up=rose)]
    large = [move for move in moves if move.size > least]
    if large or Move(row, "unfinished").went(up=rose):  # stuck work slows no other
        return large
    wait = Move(row, "wait")
    is_of_open_work = wait.went(up=rose) and wait.size > least
    return [wait if is_of_open_work else max(moves, key=lambda move: move.size, default=wait)]
