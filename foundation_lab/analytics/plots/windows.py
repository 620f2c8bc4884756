"""The windows of a recording's charts over time, and the requests that they show."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.named_series.grid import Grid
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.errors import UnknownName
from foundation_lab.measures.items import Items
from foundation_lab.recording.calls import finished_requests
from foundation_lab.recording.work.kinds import REQUESTS, work_named
from foundation_lab.telemetry.call_parts import OUTCOMES

if TYPE_CHECKING:
    from collections.abc import Iterable

    import polars as pl

    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.measures.items import Numbers
    from foundation_lab.measures.measure import Figures
    from foundation_lab.recording.recording import Recording

_LOWER_BOUNDS: Final = "where work was still unfinished, the lines are lower bounds or have gaps"


def grid_of(timeline: Timeline, width: float) -> Grid:
    """Return the windows of a time axis."""
    return Grid.over(timeline.begin, timeline.begin + timeline.span, width)


def requests_of(recording: Recording, client: str | None) -> Items:
    """Return the requests of one client, or of all clients for ``None``.

    Raises:
        UnknownName: The recording has no such client.
    """
    requests = items_of(work_named(recording, REQUESTS.name))
    if client is None:
        return requests
    if client in requests.groups:
        return requests.of_group(client)
    return Items.of_rows(finished_by(recording, client))  # an imported consumer's batches


def finished_by(recording: Recording, client: str | None) -> pl.DataFrame:
    """Return those of `requests_of` that finished during the run, as rows with their outcomes."""
    columns = ["time", "client", "outcome", "duration"]
    if client is None:
        return finished_requests(recording, columns)
    finished = finished_requests(recording, columns, by="client")
    clients = [*requests_of(recording, None).groups, *finished["client"].drop_nulls().unique()]
    if client not in clients:
        raise UnknownName.among("client", client, sorted(set(clients)))
    return finished.filter(client=client)


def finished_by_outcome(rows: pl.DataFrame, grid: Grid) -> dict[str, Numbers]:
    """Return how many rows of work ended in each window, for each outcome that occurs."""
    parts = rows.select("time", "duration", "outcome").partition_by("outcome", as_dict=True)
    streams = {name: Items.of_rows(parts[name,]) for name in OUTCOMES if (name,) in parts}
    counts = grid.by_stream(grid.measure(streams, "finished")["finished"])
    return dict(zip(streams, counts, strict=True))


def notes_on_bounds(measured: Iterable[Figures]) -> list[str]:
    """Return a note for a chart of `Figures.drawn`, if some of them are only lower bounds."""
    is_bound = any(
        (np.isnan(figures[name]) & ~np.isnan(low)).any()
        for figures in measured
        for name, low in figures.low.items()
    )
    return [_LOWER_BOUNDS] if is_bound else []


def marker_sizes(values: Numbers) -> list[int]:
    """Return the marker sizes: only a value between two gaps needs a marker to be visible."""
    known = np.pad(~np.isnan(values), 1)
    is_alone = known[1:-1] & ~known[:-2] & ~known[2:]
    return [6 if alone else 0 for alone in is_alone]
