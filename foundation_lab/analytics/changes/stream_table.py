"""The table under the verdict on two simulations: five figures of each stream, before and after."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final, Literal, NamedTuple, TypeAlias

import numpy as np
import polars as pl

from foundation_lab.analytics.changes.populations import NAMES
from foundation_lab.analytics.metrics.ledger import ROUNDING, Pieces
from foundation_lab.analytics.metrics.streams import streams_of
from foundation_lab.analytics.replays.backlog import ends_with_backlog
from foundation_lab.analytics.replays.comparison import MOST_GROUPS, Pair
from foundation_lab.formatting import duration_text, nice_width, number_text, share_text
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import words_for

Figure: TypeAlias = Literal["success", "p50", "p99", "throughput", "left_waiting", "mean_wait"]

FIGURES: Final[tuple[Figure, ...]] = ("success", "p50", "p99", "throughput", "left_waiting")
"""The figures of the table."""

SCHEMA: Final[dict[str, pl.DataType]] = {
    **dict.fromkeys(("stream", "work", "run"), pl.String()),
    **dict.fromkeys(map(str, FIGURES), pl.Float64()),
    "left_waiting": pl.Int64(),
}

_WINDOWS: Final = 30
"""A plot has about this many points for each run."""


class Row(NamedTuple):
    """One stream in two runs: its name, its work in words such as ``requests of web``, and that."""

    name: str
    words: str
    pair: Pair

    def values(
        self, figure: Figure, period: tuple[float, float] | None = None
    ) -> tuple[float, float]:
        """Return a figure of both runs, or of the work that began in a period; NaN without any."""
        start, end = period or (-math.inf, math.inf)
        before, after = (
            _value(figure, pieces.begun_in(start, end), min(end, last) - max(start, first))
            for pieces, (first, last) in zip(self.pair.runs, self.pair.horizons, strict=True)
        )
        return before, after

    @property
    def backlogs(self) -> list[bool]:
        """Whether each run ends with a backlog. Work that hangs is none."""
        return [
            not pieces.is_overdue.any() and ends_with_backlog(pieces, last - first)
            for pieces, (first, last) in zip(self.pair.runs, self.pair.horizons, strict=True)
        ]

    @property
    def is_always_overloaded(self) -> bool:
        """Whether both runs end with a backlog, in which the successes have waited, too.

        Open connections and work that is due later also pile up, but they delay nothing.
        """
        return all(self.backlogs) and all(
            p99 > pieces.wait[pieces.is_open].mean()
            for p99, pieces in zip(self.values("p99"), self.pair.runs, strict=True)
        )

    def course(self, figure: Figure) -> pl.DataFrame:
        """Return a figure over time: `time`, `before` and `after`; a run that is over has NaN."""
        first, last = float(np.min(self.pair.horizons)), float(np.max(self.pair.horizons))
        width = nice_width(last - first, _WINDOWS)
        starts = first + width * np.arange(max(round((last - first) / width), 1))
        ends = np.append(starts[1:], last)
        columns = {"time": ends if figure == "left_waiting" else (starts + ends) / 2}
        for name, pieces, (_, until) in zip(NAMES, self.pair.runs, self.pair.horizons, strict=True):
            if figure == "left_waiting":
                ended = np.sort(pieces.end[~pieces.is_open])
                values = pieces.start.searchsorted(ends, "right") - ended.searchsorted(
                    ends, "right"
                )
            else:
                values = np.array(
                    [
                        _value(figure, pieces.begun_in(start, end), min(end, until) - start)
                        for start, end in zip(starts, ends, strict=True)
                    ]
                )
            columns[name] = np.where(starts < until, values, np.nan)
        return pl.DataFrame(columns)


def rows_of(pairs: Sequence[Pair], before: Recording, after: Recording) -> list[Row]:
    """Return a row for each stream of either run; very many streams of a kind share one."""
    streams = {
        (stream.kind.name, stream.group): stream
        for run in (before, after)
        for stream in streams_of(run)
    }
    rows = []
    for whole in (pair for pair in pairs if pair.group is None):
        kind = whole.kind
        own = [stream for stream in streams.values() if stream.kind.name == kind.name]
        if len(own) > MOST_GROUPS:
            rows.append(Row(f"all {kind.plural}", kind.plural, whole))
            continue
        for stream in sorted(own, key=lambda stream: stream.name):
            first, second = (run.of_group(stream.group) for run in whole.runs)
            pair = Pair(stream.kind, stream.group, first, second, whole.horizons)
            rows.append(Row(stream.name, words_for(stream.kind, stream.group), pair))
    return rows


def frame_of(rows: Sequence[Row]) -> pl.DataFrame:
    """Return the table as `Changes.streams` describes it."""
    lines = [
        (row.name, row.pair.kind.name, name, *values)
        for row in rows
        for name, *values in zip(NAMES, *map(row.values, FIGURES), strict=True)
    ]
    return pl.DataFrame(lines, schema=SCHEMA, orient="row").fill_nan(None)


def texts_of(frame: pl.DataFrame, *, in_model_time: bool) -> list[list[str]]:
    """Return the headings and the cells of the table."""
    lines = [["stream", "run", *(figure.replace("_", " ") for figure in FIGURES)]]
    for row in frame.iter_rows(named=True):
        figures = (figure_text(name, row[name], in_model_time=in_model_time) for name in FIGURES)
        lines.append([row["stream"] if row["run"] == NAMES[0] else "", row["run"], *figures])
    return lines


def aligned(texts: Sequence[Sequence[str]]) -> list[str]:
    """Return the lines of a table, with the names at the left and the figures at the right."""
    widths = [max(map(len, column)) for column in zip(*texts, strict=True)]
    pads = [str.ljust] * (len(widths) - len(FIGURES)) + [str.rjust] * len(FIGURES)
    return [
        "  ".join(pad(text, width) for pad, text, width in zip(pads, line, widths, strict=True))
        for line in texts
    ]


def figure_text(figure: Figure, value: float | None, *, in_model_time: bool) -> str:
    """Return a figure with its unit."""
    if value is None or math.isnan(value):
        return "—"
    match figure:
        case "success":
            return share_text(value)
        case "left_waiting":
            return f"{value:,.0f}"
        case "throughput":
            return number_text(value) + ("/unit" if in_model_time else "/s")
    return f"{number_text(value)} units" if in_model_time else duration_text(value)


def _value(figure: Figure, pieces: Pieces, seconds: float) -> float:
    match figure:
        case "success":
            return int(pieces.is_ok.sum()) / pieces.judged if pieces.judged else math.nan
        case "throughput":
            return int(np.sum(~pieces.is_open)) / seconds if seconds > ROUNDING else math.nan
        case "left_waiting":
            return int(pieces.is_open.sum())
        case "mean_wait":
            waits = pieces.wait[~pieces.is_failed]
            return float(waits.mean()) if len(waits) else math.nan
    durations, share = pieces.wait[pieces.is_ok], 0.5 if figure == "p50" else 0.99
    return float(np.quantile(durations, share)) if len(durations) else math.nan
