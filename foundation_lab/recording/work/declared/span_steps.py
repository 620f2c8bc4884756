"""Breaks down the time of a span in a SimPy model, by following the process that ran it."""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.simpy_processes.arrays import Array, OwnerIndex, keys
from foundation_lab.recording.simpy_processes.steps import Holding, Paths, as_frame
from foundation_lab.recording.simpy_processes.tables import SLOT
from foundation_lab.recording.work.declared.entities import spans_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events
    from foundation_lab.recording.simpy_processes.steps import PathStep


def steps(recording: Events, rows: pl.DataFrame) -> pl.DataFrame:
    """Return the steps of finished spans, as `entities.steps.steps` does for processes.

    A nested span is the stage of all the time within it, except for waits for resources. Time
    outside any nested span, resource or sub-process has the name of the span itself.
    """
    spans, paths = spans_of(recording).with_row_index(), _SpanPaths(recording)
    chosen = rows.select("span_id").join(spans, on="span_id", maintain_order="left")
    return as_frame(map(paths.of_span, chosen["index"]))


def can_be_followed(recording: Events, rows: pl.DataFrame) -> bool:
    """Return whether finished work consists of spans that have steps."""
    known = spans_of(recording)["span_id"].implode()
    return "span_id" in rows.columns and bool(rows["span_id"].is_in(known).all())


class _SpanPaths(Paths):
    """Follows the critical path of one span at a time."""

    def __init__(self, recording: Events) -> None:
        super().__init__(recording)
        self._spans = spans = spans_of(recording)
        self._by_process = OwnerIndex(spans["process"].to_numpy(), spans["start"].to_numpy())
        self._outer = Holding(0, 0, 0, "")
        self._owner = 0

        requests, processes, waits = self._requests, self._processes, self._waits
        is_held = (requests.action == SLOT) & requests.is_granted
        awaited = np.flatnonzero(processes.is_awaited)
        self._in_progress = _InProgress(
            np.append(requests.process, processes.starter[awaited]),
            np.append(requests.asked, processes.start[awaited]),
            np.append(np.where(is_held, requests.released, waits.end), waits.joined_until[awaited]),
        )

    def of_span(self, row: int) -> Iterator[PathStep]:
        """Yield the steps of the span in a row of `spans_of`."""
        self._outer = span = self._as_hold(row)
        self._owner = process = self._spans["process"][row]
        # A looping process has a long history, of which only what is still in progress matters.
        since = self._in_progress.since(process, span.start)
        yield from self._of_process(process, span.start, span.end, [], 0, since=since)

    def _holds(self, process: int, since: float, end: float, depth: int) -> list[Holding]:
        outer = self._outer
        spans = map(self._as_hold, self._by_process.between(process, outer.start, end))
        nested = [span for span in spans if span.order > outer.order]
        return super()._holds(process, since, end, depth) + nested

    def _name_of(self, process: int) -> str:
        return self._outer.stage if process == self._owner else super()._name_of(process)

    def _as_hold(self, row: int) -> Holding:
        span = self._spans.row(row, named=True)
        # Of two spans that start together, the inner one ends first.
        return Holding(span["start"], -span["sequence"], span["time"], span["name"], is_span=True)


class _InProgress:
    """An index of the intervals in which processes wait for or hold something."""

    def __init__(self, processes: Array, starts: Array, ends: Array) -> None:
        order = np.argsort(keys(processes, starts), kind="stable")
        self._processes, self._starts = np.append(processes[order], -1), starts[order]
        self._latest_ends = np.maximum.accumulate(keys(processes, ends)[order])

    def since(self, process: int, time: float) -> float:
        """Return the earliest start of a process's intervals that contain a time, or that time."""
        first = self._latest_ends.searchsorted(complex(process, time), "right")
        return min(time, self._starts[first] if self._processes[first] == process else inf)
