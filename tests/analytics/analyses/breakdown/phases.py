"""Reads the split of a model's slowest journey, for comparison with its known times."""

import polars as pl

from foundation_lab import lab
from foundation_lab.analytics.analyses.breakdown.doubts import unseparated_stages
from foundation_lab.analytics.analyses.breakdown.steps import steps_of_each


def split(run):
    """Return the waiting and the service time of the slowest `web` journey, each by stage."""
    frame = lab.breakdown(run, stream="web").frame.with_columns(pl.col("slowest").round(6))
    rows = frame.filter(pl.col("slowest") > 0)
    return tuple(
        dict(rows.filter(phase=phase)["stage", "slowest"].rows())
        for phase in ("waiting", "service")
    )


def unseparated(run):
    journeys = run.work("journeys").filter(client="web", outcome="ok")
    return unseparated_stages(*steps_of_each(run, [journeys]))
