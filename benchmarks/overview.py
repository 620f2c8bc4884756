"""`lab.overview` with its plot and its notebook output, beside the simulation that it shows.

The model is that of `mixed_model.py`. Each round makes a new run, so that no table is cached.

    python benchmarks/overview.py [ROUNDS] [REQUESTS]
"""

from __future__ import annotations

from functools import partial

import program
from mixed_model import simulate
from row import Row
from timing import Times, same, timed

from foundation_lab import lab


def show(run: lab.Recording) -> list[int]:
    """Make the overview, its figure and its HTML, and return the count of each stream."""
    overview = lab.overview(run)
    overview.plot()
    overview._repr_html_()
    return sorted(overview.frame["count"])


def measure(rounds: int, size: int) -> list[Row]:
    """Return the time of the overview beside that of the simulation."""
    show(simulate(max(size // 20, 100)))  # the imports belong to neither side
    taken: dict[str, list[float]] = {"simulation": [], "overview": []}
    for _ in range(rounds):
        simulated, run = timed(partial(simulate, size))
        shown, counts = timed(partial(show, run))
        same("count", counts, sorted(lab.percentiles(run).frame["count"]))
        taken["simulation"].append(simulated)
        taken["overview"].append(shown)
    seconds = Times(taken)
    return [
        Row(
            what="an overview with its plot",
            unit="s",
            ours=seconds["overview"],
            theirs=seconds["simulation"],
            spread=seconds.spread("overview", "simulation"),
            beside="the simulation",
            at_least=1,
            note=f"{size:,} requests",
        )
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=5, size=100_000)
