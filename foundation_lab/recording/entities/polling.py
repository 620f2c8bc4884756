"""Recognises workers that check for items in a way that is not recorded, such as with a counter.

A worker that simply asks for its next item must sometimes wait for it, unless it has a backlog. If
it keeps emptying a store and yet never waits there, it only asks when it knows of an item.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.entities.arrays import Array
from foundation_lab.recording.entities.tables import GET, requests_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_FEWEST_GETS: Final = 5
"""With fewer, a busy worker may have been lucky every time."""


def informed_gets(recording: Recording) -> Array:
    """Return the gets of each worker at each queue that it mostly empties but never waits at."""
    requests = requests_of(recording)
    gets = requests.at_queues(GET)
    rows = pl.DataFrame(
        {
            "worker": requests.principal[gets],
            "store": requests.resource[gets],
            "has_waited": requests.answered[gets] > requests.asked[gets],
            "has_emptied": requests.level[gets] == 0,
        }
    )
    is_usual = (pl.col("has_emptied").mean() >= 1 / 2) & (pl.len() >= _FEWEST_GETS)
    is_informed = (is_usual & ~pl.col("has_waited").any()).over("worker", "store")
    found: Array = gets[rows.select(is_informed).to_series().to_numpy()]
    return found
