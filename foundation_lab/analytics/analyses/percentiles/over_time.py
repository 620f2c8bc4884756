"""`lab.percentiles(window=...)`, which has a row for each subject and window.

Each row equals the result of passing its `start` and `end`, but the run is read only once.
"""

from __future__ import annotations

import heapq
import math
from itertools import chain
from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.analytics.analyses.percentiles import wording
from foundation_lab.analytics.analyses.percentiles.rows import columns_of, rows_of, tail_of
from foundation_lab.analytics.toolkit import MOST_ROWS, ROW_UNIT, TIME, Curve, Excerpt, Row, Study
from foundation_lab.stream_metrics.open_figures import without_open

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.analytics.toolkit import Analysis, Label, Replicate, Survey, Windows


def conclude(study: Study, survey: Survey[Replicate], windows: Windows) -> Analysis:
    """Return each subject's windows in time order, starting with the subjects of the headline."""
    tail, histories = tail_of(survey), list(_histories(study, survey))
    peaks = _peaks(list(chain(*histories)), tail, max(survey.query.quantiles))
    ranks = _ranks(list(chain(*histories)), peaks, tail)
    histories.sort(key=lambda rows: ranks[rows[0].label])
    rows = list(chain(*histories))
    columns = columns_of(survey, rows)
    write = survey.variants[0].scope.write
    return survey.result(
        "percentiles_over_time",
        wording.headline_of_windows(peaks, tail, rows),
        {"start": TIME, "end": TIME} | columns,
        rows,
        footer=[
            wording.on_windows(windows, write, is_work="throughput" in columns),
            *wording.footer(rows, is_sweep=survey.is_sweep),
        ],
        curves=[curve for history in histories for curve in _curves(history, columns)],
        excerpt=_around(list(peaks.values()), rows),
    )


def _histories(study: Study, survey: Survey[Replicate]) -> Iterator[list[Row]]:
    """Yield the rows of each subject. If seeds end at different times, later rows pool fewer."""
    for variant in survey.variants:  # they may cover different periods
        seeds = [run for run in study.runs if run.setting is variant]
        cutoff = max(run.selected[1] for run in seeds)
        if periods := list(survey.query.windows_in(variant.scope, cutoff).values()):
            rows = rows_of(Study(seeds), survey, periods)
            # The first window may reach back for a log's first calls, but is named by its edge.
            start = max(periods[0][0], survey.query.origin_in(variant.scope))
            rows[:: len(periods)] = [
                row._replace(values={**row.values, "start": start}) for row in rows[:: len(periods)]
            ]
            yield from (rows[at : at + len(periods)] for at in range(0, len(rows), len(periods)))


def _peaks(rows: Sequence[Row], tail: str, quantile: float) -> dict[str, Row]:
    """Return the window with the highest tail, and the one with the most failures, by metric."""
    peaks = {}
    if timed := [row for row in _comparable(rows) if not math.isnan(row.values[tail])]:
        peaks[tail] = max(timed, key=lambda row: row.values[tail])
    if failing := [row for row in rows if row.values["error_rate"] > 0]:
        # By rate, a quiet window whose only request failed would outrank an outage.
        worst = max(failing, key=lambda row: (row.values["failed"], row.values["error_rate"]))
        # Failures come first if they affect more of the work than the tail does: over 1 % for p99.
        is_first = worst.values["error_rate"] > 1 - quantile
        peaks = {"error_rate": worst} | peaks if is_first else peaks | {"error_rate": worst}
    return peaks


def _ranks(rows: Sequence[Row], peaks: Mapping[str, Row], tail: str) -> dict[Label, int]:
    """Rank the subjects of the headline first, and then streams by their highest tail."""
    timed = [row for row in rows if row.label.noun and not math.isnan(row.values[tail])]
    timed.sort(key=lambda row: -row.values[tail])
    labels = dict.fromkeys(row.label for row in (*peaks.values(), *timed, *rows))
    return {label: rank for rank, label in enumerate(labels)}


def _comparable(rows: Sequence[Row]) -> Sequence[Row]:
    """Return the rows that compete for the headline. Different series may have different units."""
    if all(row.label.noun for row in rows):
        return [row for row in rows if row.variant.scope.leads(row.label)] or rows
    peers = {*rows[0].variant.scope.peers} & {row.label.name for row in rows}
    return [row for row in rows if row.label.name in (peers or {rows[0].label.name})]


def _around(peaks: Sequence[Row], rows: Sequence[Row]) -> Excerpt | None:
    """Choose the rows to display, so that a long table still shows the headline's windows."""
    centres = [place for place, row in enumerate(rows) if any(row is peak for peak in peaks)]
    if max(centres, default=0) < MOST_ROWS:
        return None
    nearest = heapq.nsmallest(
        MOST_ROWS, range(len(rows)), lambda place: min(abs(place - each) for each in centres)
    )
    return Excerpt(sorted(nearest), "around the peaks")


def _curves(rows: Sequence[Row], columns: Mapping[str, str]) -> Iterator[Curve]:
    def column(name: str) -> Numbers:
        return np.array(without_open([row.values.get(name) for row in rows]), dtype=float)

    variant, label = rows[0].variant, rows[0].label
    middles = (column("start") + column("end")) / 2
    for name, declared in columns.items():
        if not name.endswith(("_low", "_high")):
            unit = label.unit if declared == ROW_UNIT else declared
            has_band = f"{name}_low" in columns
            band = (column(f"{name}_low"), column(f"{name}_high")) if has_band else None
            yield Curve(label.name, variant.name, unit, middles, column(name), band, metric=name)
