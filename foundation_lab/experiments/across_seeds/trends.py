"""`trend` and `trends` across seeds: the mean of the runs' slopes, with Student's interval.

Within one run, a queue drifts by chance. The drifts of different seeds are independent, so their
spread needs no allowance for autocorrelation. The headline and plot are those of `lab.trends`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from functools import partial
from statistics import fmean
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.trends import wording
from foundation_lab.analytics.analyses.trends.analysis import examine
from foundation_lab.analytics.analyses.trends.findings import Finding, find_trends
from foundation_lab.analytics.analyses.trends.history import (
    History,
    Topic,
    as_work,
    history_of,
    replicates,
)
from foundation_lab.analytics.arguments import require_confidence
from foundation_lab.analytics.explore.query import Query
from foundation_lab.analytics.explore.source import Source
from foundation_lab.analytics.frames_api.detection.trend_shapes import concluded
from foundation_lab.analytics.metrics.definitions import LATENCY
from foundation_lab.analytics.runs import AcrossSeeds
from foundation_lab.analytics.stats.slopes import Trend, can_be_tested, trend_of
from foundation_lab.experiments.across_seeds import result_frames
from foundation_lab.experiments.across_seeds.reruns import Run, repeat
from foundation_lab.experiments.across_seeds.work import STREAM, Part, Subject, Work, work_in
from foundation_lab.presentation.prose import code, plain
from foundation_lab.presentation.values import NUMBER, SECONDS
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.recording import Recording

if TYPE_CHECKING:
    from foundation_lab.analytics.metrics.ledger import Pieces
    from foundation_lab.experiments.results import Results

_FIGURES: Final = {
    "direction": pl.String,
    **dict.fromkeys(("p_value", "tau", "slope_per_second", "low", "high"), pl.Float64),
    **dict.fromkeys(("count", "rising", "falling", "seeds"), pl.Int64),
}
_SLOPES: Final = ("slope_per_second", "low", "high")


class _OfRun(NamedTuple):
    """One run. A stream's slope is ``None`` if it has too few values."""

    subject: Subject
    slopes: dict[tuple[Any, ...], Trend | None]
    histories: dict[str, History]


def trends(
    results: Results, column: str, by: str | Sequence[str], confidence: float, time: str
) -> pl.DataFrame:
    """Return a row for each setting and stream; `analytics.trends` describes the arguments."""
    confidence = require_confidence(confidence)
    repeats = repeat(
        results, partial(_of_run, column=column, by=by, confidence=confidence, time=time)
    )
    subject = repeats.every[0].subject
    groups = list(result_frames.gathered(repeats, lambda found: found.slopes))
    rows = [_combined(runs, confidence) for _, _, runs in groups]
    marks = intervals.holm([row["p_value"] for row in rows], confidence)
    for (_, key, _), row, is_significant in zip(groups, rows, marks, strict=True):
        row.update(zip(subject.groups, key, strict=True))
        if is_significant is not None:
            sign = "increasing" if (row["slope_per_second"] or row["tau"]) > 0 else "decreasing"
            row["direction"] = sign if is_significant else "none"

    settings, streams = [], []
    for place, _, seeds in result_frames.gathered(repeats, lambda found: found.histories):
        settings.append(name := result_frames.label(repeats, place))
        streams.append(replicates(seeds, name and f"with {code(name)}"))
    shapes = find_trends(streams, confidence)
    lines = [_line(found, settings[found.group], confidence) for found in shapes.rows]
    about = AcrossSeeds(
        "trends",
        f"Trend of {subject.column} by {' and '.join(subject.groups)}",
        column=subject.column,
        is_seconds=subject.is_seconds,
        seconds=_SLOPES if subject.is_seconds else (),
        groups=subject.groups,
        main_columns=(*subject.groups, "direction", *_SLOPES, "rising", "falling", "seeds"),
        span=max((np.ptp(found.windows.edges) for found in shapes.rows), default=0.0),
        in_model_time=subject.in_model_time,
        clock_unit=subject.clock_unit,
        lines=pl.concat(lines) if lines else None,
    )
    about = cast("AcrossSeeds", concluded(about, shapes, [row["direction"] for row in rows]))
    schema = result_frames.key_schema(subject.groups, [key for _, key, _ in groups]) | _FIGURES
    return result_frames.answer(repeats, [place for place, _, _ in groups], rows, schema, about)


def _of_run(run: Run, column: str, by: str | Sequence[str], confidence: float, time: str) -> _OfRun:
    work = work_in(run, column, by, time).with_times()
    if isinstance(run, Recording) and time == "time" and STREAM in work.subject.groups:
        query = Query(by=work.subject.groups, column=work.subject.column)
        histories = list(examine(Source.of(run, query)).values())
    else:
        histories = [_history(part, work) for part in work.parts]
    slopes = {part.key: _slope(part, confidence) for part in work.parts}
    return _OfRun(work.subject, slopes, {history.topic.name: history for history in histories})


def _points(part: Part) -> Pieces:
    order = np.argsort(part.times, kind="stable")
    return as_work(part.times[order], part.values[order], part.is_ok[order])


def _history(part: Part, work: Work) -> History:
    """Return the history of values that are no stream, such as calls or a returned list."""
    write = work.subject.formatter(work.period[1])
    unit = SECONDS if work.subject.is_seconds else NUMBER
    quantity = LATENCY if work.subject.column == "duration" else ""
    topic = Topic(" ".join(map(str, part.key)), quantity, unit, write)
    return history_of(topic, _points(part), work.period)


def _slope(part: Part, confidence: float) -> Trend | None:
    points = _points(part)
    if not can_be_tested(points.start):
        return None
    return trend_of(points.start, points.wait, confidence, is_seconds=False)


def _combined(runs: Sequence[Trend | None], confidence: float) -> dict[str, Any]:
    """Return the figures of a stream across seeds, but for its direction."""
    tested = [asdict(run) for run in runs if run is not None]
    slopes = [row["slope_per_second"] for row in tested]
    figures: dict[str, Any] = dict.fromkeys(_FIGURES) | {
        "count": sum(row["count"] for row in tested),
        "rising": sum(slope > 0 for slope in slopes),
        "falling": sum(slope < 0 for slope in slopes),
        "seeds": len(tested),
    }
    if not tested:
        return figures
    figures["tau"] = fmean(row["tau"] for row in tested)
    if len(tested) == 1 or all(row == tested[0] for row in tested):
        # Equal runs have no spread, and would prove any drift. So the test of one run decides.
        return figures | {name: tested[0][name] for name in ("p_value", *_SLOPES)}
    slope, low, high, p_value = intervals.mean(slopes, confidence)
    return figures | {"p_value": p_value, "slope_per_second": slope, "low": low, "high": high}


def _line(found: Finding, setting: str, confidence: float) -> pl.DataFrame:
    """Return the tested metric and its shape as rows of `AcrossSeeds.lines`."""
    low, high = found.band(confidence)
    in_model_time = found.unit == SECONDS and found.topic.write.in_model_time
    columns = {
        "time": found.windows.middles,
        "value": found.windows.values,
        "low": low,
        "high": high,
        "fitted": np.nan if found.fitted is None else found.fitted,
        "series": plain(wording.subject(found)),
        "setting": setting,
        "unit": "model time" if in_model_time else found.unit,
    }
    return pl.DataFrame(columns).fill_nan(None)
