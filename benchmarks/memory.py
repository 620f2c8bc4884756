"""Memory: by how much a process grows while it records, and whether it goes on growing.

A fresh process for each way to keep events records customers of a bank, six events each under a
correlation id of its own. Its memory, as the operating system counts it, is read after an eighth, a
quarter, a half and all of the events. A recording that is spilled, and aggregates, must stop
growing: the process may be only slightly larger at the end than after an eighth. `Most at any
time` includes what lies between.

    python benchmarks/memory.py [ROUNDS] [EVENTS]
"""

from __future__ import annotations

import statistics
from importlib import import_module
from typing import Any

import program
from emission import emit_with_ids
from footprint import MEGABYTE, in_a_fresh_process, peak, resident
from row import Row

from foundation_lab.simulation.engine import Simulation

SEED = 7
SHARES = (8, 4, 2, 1)
"""The memory is read after ``events / share`` events."""

LIMIT_SHARE = 20
"""The row limit is ``events / LIMIT_SHARE``."""

GROWTH_BAR = 1.05
"""How many times its memory after an eighth a process may have at the end, unless it keeps all."""


def measure(rounds: int, size: int) -> list[Row]:
    """Return the rows of each way to keep events."""
    limit = max(1, size // LIMIT_SHARE)
    rows = _rows("kept in memory", _grown({}, rounds, size)[1:], size)
    for what, options in (
        ("spilled", {"row_limit": limit}),
        ("aggregates", {"keep": "aggregates"}),
    ):
        before, *grown = _grown(options, rounds, size)
        rows += _rows(what, grown, size)
        rows.append(
            Row(
                what=f"{what}, process size after {size:,} events",
                unit="MB",
                ours=before + grown[-2],
                theirs=before + grown[0],
                beside="one eighth of the run",
                at_least=1 / GROWTH_BAR,
                note=f"row limit {limit:,}" if "row_limit" in options else "",
            )
        )
    return rows


def growth(options: dict[str, Any], events: int) -> list[float]:
    """Return the megabytes of this process, and its growth at each share and at most."""
    import_module("polars")  # its own size is not growth
    _record(Simulation(SEED, **options), min(6_000, events // LIMIT_SHARE))
    before = resident()
    sim, done, grown = Simulation(SEED, **options), 0, []
    for share in SHARES:
        _record(sim, events // share - done)
        done = events // share
        grown.append((resident() - before) / MEGABYTE)
    return [before / MEGABYTE, *grown, max(*grown, (peak() - before) / MEGABYTE)]


def _record(sim: Simulation, events: int) -> None:
    sim.process(emit_with_ids(sim, events))
    sim.run()


def _grown(options: dict[str, Any], rounds: int, events: int) -> list[float]:
    found = [in_a_fresh_process(growth, options, events) for _ in range(rounds)]
    return [statistics.median(each) for each in zip(*found, strict=True)]


def _rows(what: str, grown: list[float], events: int) -> list[Row]:
    lengths = [f"{events // share:,} events" for share in SHARES]
    return [
        *(
            Row(what=f"{what}, {length}", unit="MB", ours=value)
            for length, value in zip(lengths, grown[:-1], strict=True)
        ),
        Row(what=f"{what}, most at any time", unit="MB", ours=grown[-1]),
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=1, size=2_000_000)
