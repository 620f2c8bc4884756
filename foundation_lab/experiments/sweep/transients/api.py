"""The warm-up of each setting and stream of a sweep, as a frame with its curves."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.inputs.runs import AcrossSeeds
from foundation_lab.experiments.sweep.cautions import run_length
from foundation_lab.experiments.sweep.reruns import repeat
from foundation_lab.experiments.sweep.transients import rule, wording
from foundation_lab.experiments.sweep.transients.curves import Course, Curves, band, curves_of
from foundation_lab.experiments.sweep.transients.wording import StreamCurves
from foundation_lab.prose import code, printable_note
from foundation_lab.units.values import SECONDS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.inputs.repeats import Repeats
    from foundation_lab.experiments.sweep.results import Results

_SLICES: Final = 500
"""A window is `batch` of this many slices of the run, which makes it 1 % of the run by default."""

_SCHEMA: Final = {
    "stream": pl.String,
    "verdict": pl.String,
    "warm_up": pl.Float64,
    "seeds": pl.Int64,
}


def warm_up(results: Results, batch: int) -> pl.DataFrame:
    """Return a row for each setting and stream; see `analytics.warm_up`."""
    examine = partial(curves_of, windows=max(_SLICES // batch, rule.FEWEST_WINDOWS))
    repeats = repeat(results, examine, skips_warm_up=False)
    first, rows = repeats.every[0], list(_rows(results, repeats))
    cautions = [
        *wording.cautions(rows, first),
        *run_length.cautions(results._by_label, only_overload=True),
    ]
    about = AcrossSeeds(
        "warm_up",
        "Warm-up period",
        groups=("stream",),
        moments=("warm_up",),
        in_model_time=first.unit != SECONDS,
        clock_unit=first.clock_unit,
        lead=wording.conclusion(rows, repeats.every),
        cautions=tuple(map(printable_note, cautions)),
        scope="" if first.are_lists else "latency excludes failures",
        lines=_lines(rows, repeats) if rows else None,
    )
    values = [(row.stream, row.found.verdict, row.found.end, len(row.curves)) for row in rows]
    frame = pl.DataFrame(values, _SCHEMA, orient="row")
    return repeats.result([row.place for row in rows], frame, about)


def _rows(results: Results, repeats: Repeats[Curves]) -> Iterator[StreamCurves]:
    for place, by_seed in enumerate(repeats.by_setting):
        by_stream: dict[str, list[Course]] = {}
        for run in by_seed.values():
            for stream, curve in run.by_stream.items():
                by_stream.setdefault(stream, []).append(curve)
        faults = sorted({fault for run in by_seed.values() for fault in run.faults})
        overloaded = run_length.overloaded_work(results.runs[place].finished)
        for stream, curves in by_stream.items():
            # Seeds may disagree on how fast an overloaded queue grows, which passes for noise.
            if overloaded.startswith(code(stream)):
                found = rule.Transient(rule.NOT_SETTLED)
            else:
                found = rule.transient_in(curves, faults)
            yield StreamCurves(place, repeats.labels[place], stream, curves, found)


def _lines(rows: list[StreamCurves], repeats: Repeats[Curves]) -> pl.DataFrame:
    """Return the curves as `AcrossSeeds.lines`."""
    first = repeats.every[0]
    settings = pl.Enum(list(dict.fromkeys(repeats.labels)))  # each keeps its colour in all plots
    return pl.concat(
        band(row.curves).with_columns(
            series=pl.lit(wording.series_name(row, first)),
            setting=pl.lit(row.setting).cast(settings),
            unit=pl.lit(first.unit),
            group=pl.lit(row.stream),
        )
        for row in rows
    )
