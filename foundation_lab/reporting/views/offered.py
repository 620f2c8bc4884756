"""The waterfalls that clicks on the charts of a report open, where no explorer holds them.

A page offers only the traces that it holds, so those that find no room are simply not offered.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.overview.kinds import STREAM
from foundation_lab.analytics.waterfalls.requests import examples_of
from foundation_lab.analytics.waterfalls.waterfall import traces_of
from foundation_lab.analytics.waterfalls.wording import Narrator
from foundation_lab.charts.page.graphic import Graphic
from foundation_lab.documents.blocks import Figure
from foundation_lab.recording.calls.table import requests_among
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.findings.evidence import MOST_EVENTS
from foundation_lab.reporting.views.listing import ListEntry, with_waterfalls

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.overview.result import Overview
    from foundation_lab.charts.drawing.marks import PointRequest

_ROOM: Final = 150_000
_MOST: Final = 600
"""The bytes and the number of the waterfalls of all runs together."""


def named_in(overview: Overview | None) -> dict[int, list[PointRequest]]:
    """Return the slowest work of each window and stream, by the place of its run."""
    runs = [] if overview is None else overview._runs.every
    return {
        place: [
            request
            for track in run.tracks
            if track.kind == STREAM and track.details is not None
            for request in track.details.slowest.values()
        ]
        for place, run in enumerate(runs)
    }


def waterfalls_in(overview: Overview | None, runs: Sequence[object]) -> list[Figure]:
    """Return an invisible figure for each of an overview's runs that is small enough to trace."""
    return [
        Figure(partial(_held, run, named[: _MOST // len(runs)], _ROOM / len(runs)))
        for place, named in named_in(overview).items()
        if named and isinstance(run := runs[place], Recording) and len(run) <= MOST_EVENTS
    ]


def _held(run: Recording, named: Sequence[PointRequest], room: float) -> Graphic:
    requests = {each.id: each for each in named if not each.is_journey}
    journeys = {each.id: each for each in named if each.is_journey}
    rows = requests_among(run.calls).filter(pl.col("correlation_id").is_in([*requests]))
    examples = list(filter(None, examples_of(run, rows))) if len(rows) else []
    traces, of_journeys = traces_of(run, examples, journeys)
    entries = [ListEntry(requests[str(trace.id)], trace) for trace in traces]
    entries += [ListEntry(journeys[name], trace) for name, trace in of_journeys.items()]
    data = with_waterfalls(entries, Narrator(run), room, len(entries))
    return Graphic("", "", 0, data, ("waterfall.js",))
