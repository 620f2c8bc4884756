"""The metrics of finished calls by any columns, such as caller and service."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.stream_metrics.items import Items
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.stream_metrics.study import Study

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.stream_metrics.metrics import Metric


def measure_groups(rows: pl.DataFrame, keys: Sequence[str], *metrics: str | Metric) -> pl.DataFrame:
    """Return the keys and some metrics of each group of rows, in order of first appearance.

    The rows need a `duration` and an `outcome`. They have no period, and so no throughput.
    """
    groups = rows.group_by(keys, maintain_order=True).agg("duration", "outcome", __size=pl.len())
    work = groups.select(pl.col("duration", "outcome").explode())
    # Each group is measured as one period of a single stream, with its number as the start of all
    # its work. For hundreds of groups, that is ten times as fast as a stream for each.
    edges = np.arange(len(groups) + 1.0)
    starts = edges[:-1].repeat(groups["__size"].to_numpy())
    is_failed = have_failed(work).to_numpy()
    items = Items.finished(starts, work["duration"].cast(pl.Float64).to_numpy(), is_failed)
    study = Study.of({"": items}, (0.0, len(groups)))
    figures = measure(study, periods=windows_between(edges), metrics=metrics)
    return groups.select(keys).hstack(
        [pl.Series(name, figures[name], nan_to_null=True) for name in figures.low]
    )
