"""Change points: when the level of a series has changed, and how precisely that is known."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.stream_anomalies import blocks_for
from foundation_lab.analytics.analyses.anomalies.wording import on_undecided, unproven
from foundation_lab.analytics.arguments import require_count, require_positive
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.frames_api.detection.captions import MOST_SENTENCES, in_unit, when
from foundation_lab.analytics.frames_api.detection.outliers import matters
from foundation_lab.analytics.frames_api.detection.periods import largest_anomaly
from foundation_lab.analytics.frames_api.detection.sources import (
    STREAM,
    StreamRows,
    holds_calls,
    needs_series,
    streams_in,
)
from foundation_lab.analytics.frames_api.series.levels import WINDOWS, Levels, find_levels
from foundation_lab.analytics.named_series import grid
from foundation_lab.analytics.named_series.table import SeriesTable, holds_series, series_of
from foundation_lab.analytics.outcomes import Outcome, is_large_change, next_step
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.analytics.subjects import messages_instead, note_on_overdue, unmixed
from foundation_lab.clock import Moment
from foundation_lab.presentation.prose import Note
from foundation_lab.presentation.values import NUMBER, SECONDS

_TIMES: Final = ("time", "low", "high")

_NAMES: Final = {"series", "metric", "labels"}
"""The columns that name series anyway, so that `by` adds nothing with them."""

_NEAR: Final = 0.1
"""A change of one stream and one of all work are the same if they lie within this share of the run.
A queue passes a slowdown on to other streams only when it has filled."""

_MOST_STREAMS_NAMED: Final = 2
"""The streams that the sentence on one change describes."""


@selects()
def change_points(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str = "value",
    *,
    least: int = 5,
    strictness: float = 3.0,
    time: str = "time",
    by: str | Sequence[str] = (),
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Detect the points in time at which a series changes its mean or its slope.

    The series is split into the segments that minimise the sum of squared deviations from each
    segment's mean, plus a penalty per change. For n values, the penalty is
    ``strictness * noise variance * log(n)``. The noise is estimated from the differences between
    neighbouring values, independently of the changes. The search is exact, using PELT (Killick,
    Fearnhead and Eckley, "Optimal Detection of Changepoints With a Linear Computational Cost",
    Journal of the American Statistical Association 107, 2012).

    The time of each change has a 95% confidence interval, which assumes normal, independent noise
    (Siegmund, "Confidence sets in change-point problems", International Statistical Review 56,
    1988). For autocorrelated values, the interval is widened and a caveat marks it as approximate.

    **False positives.** Spikes shorter than `least` values are clipped before the search. A change
    is kept only if it is significant given the distribution and autocorrelation of the surrounding
    values, so skewed data, rare events and slow fluctuations produce few false changes. If the
    series is short relative to its autocorrelation (see `is_too_short` in `steady_state`), only
    sudden steps and steady rises are reported, since other changes may be as random as the
    fluctuations of a queue length.

    **Drift.** Where the series drifts instead of stepping, it is fitted with straight lines, and
    the changes are the jumps and bends between them, such as the ends of a ramp or a peak. The
    interval for a bend is only approximate. A smooth rise or fall has no change point; use `trend`
    to detect it.

    **Long series.** More than 20,000 values are first averaged into 500 windows. If the averages
    show no change, the edges of a large rise are reported instead, provided that `anomalies` would
    flag it and it covers a tenth of the values. If such a rise is not statistically significant,
    the outcome is inconclusive (see `conclusion`).

    For a recording or its requests, the search covers the durations of all requests, and the
    caption reports the effect on each stream. A rise in the error rate is mentioned in a caveat.
    For a result of `time_series`, imported metrics, or a wide or long dataframe, each series is
    searched separately, with a penalty that grows with the number of series.

    The pooled mean also moves when a slow stream starts or stops. Queueing delays the effect of a
    change, so the interval for its time reaches further back. A sweep lists the changes that at
    least half of its seeds share, and counts those seeds in `found_in`.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. Pass a dict of
            runs to analyse each one, with its key in a leading `run` column. Pass the result of
            `lab.sweep` to combine its replications.
        column: The numeric column to examine. Null and NaN values are ignored.
        least: The minimum number of values between two changes.
        strictness: The weight of the penalty. Larger values yield fewer changes.
        time: The time column, containing seconds, datetimes, durations or date strings.
        by: The columns whose values identify a series, as in `time_series`.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per change in time order, with `time` (of the first value after the change), `low`
        and `high` (its confidence interval), and `before` and `after` (the means of the adjacent
        segments). Work from several streams adds a `stream` column, which is null except for large
        changes that appear in only one stream; these are listed last. Several series add the
        columns `series` and `unit`.

    Raises:
        ValueError: If a column is missing or not numeric, a timestamp is missing, `least` is less
            than 2, or `strictness` is not positive.

    Examples:
        >>> import polars as pl
        >>> load = pl.DataFrame({"time": range(40), "value": [5, 6] * 10 + [9, 8] * 10})
        >>> change_points(load).select("time", "before", "after").rows()
        [(20, 5.5, 8.5)]
    """
    del client, outcome, start, end  # applied by the decorator
    if isinstance(frame, Mapping | Sweep):
        options = {"least": least, "strictness": strictness, "time": time, "by": by}
        return cast("Frame", for_each_run(change_points, frame, column, **options))
    least = require_count("least", least, least=2)
    strictness = require_positive("strictness", strictness)
    if by and holds_series(frame) and {*([by] if isinstance(by, str) else by)} <= _NAMES:
        return _of_series(series_of(frame, time=time), frame, least, strictness)
    if by or (column == "value" and needs_series(frame, column, time)):
        named = None if column == "value" else column
        table = series_of(frame, column=named, by=by or None, time=time)
        return _of_series(table, frame, least, strictness)

    chosen = messages_instead(frame, column=column)
    chosen = unmixed(chosen) if column == "value" else chosen
    timed: Timed[Frame] = Timed.of(chosen, time, column).in_time_order()
    timed = timed.used_by("change_points", "Changes in the level of {}", keeps_series=True)
    unit = SECONDS if timed.about.is_seconds else NUMBER
    whole = _Searched.of(timed.rows, timed.column, "", "the mean", unit)
    whole = whole._replace(levels=find_levels(whole.values, least, strictness))
    is_work = timed.column == "duration" and holds_calls(chosen) and not _are_nested(timed.rows)
    work = streams_in(frame, timed.rows) if is_work else []
    work = [stream for stream in work if stream.is_main or timed.name == "time"]
    streams = _search_streams(work, timed, whole, least, strictness)
    found, sentences = _combine(whole, streams, timed)

    cautions = []
    if is_work:  # failures and brief incidents change no level, but must not seem to be denied
        work = work or [StreamRows("requests", "", timed.rows, is_main=True)]
        if period := largest_anomaly(work, timed, must_fail=bool(sentences)):
            cautions.append(Note(period, "see `lab.anomalies`"))
    if len(streams) > 1:
        timed = _with_drawn_streams(timed, streams)
    if whole.levels.window > 1:
        timed = timed.noting(f"the search averaged windows of {whole.levels.window:,} values")
    timed = _concluded(timed, frame, streams or [whole], sentences, least, cautions=cautions)
    return timed.summary(found, *_TIMES)


# -- private ---------------------------------------------------------------------------------------


class _Searched(NamedTuple):
    """One series with what the search saw in it; `words` is the subject of its sentences."""

    name: str
    words: str
    unit: str
    times: pl.Series
    values: Numbers
    levels: Levels = Levels([])

    @classmethod
    def of(cls, rows: pl.DataFrame, column: str, name: str, words: str, unit: str) -> _Searched:
        points = rows.select("time", value=pl.col(column).cast(pl.Float64))
        points = points.filter(pl.col("value").is_finite())
        return cls(name, words, unit, points["time"], points["value"].to_numpy())

    def rows(self) -> pl.DataFrame:
        """Return the rows of its changes."""
        schema = {**dict.fromkeys(_TIMES, pl.Int64), "before": pl.Float64, "after": pl.Float64}
        found = pl.DataFrame(self.levels.changes, schema=schema, orient="row")
        return found.with_columns(self.times[found[name]].alias(name) for name in _TIMES)

    def step_text(self, before: float, after: float) -> str:
        verb = "rose" if after > before else "fell"
        return (
            f"{self.words} {verb} from {in_unit(before, self.unit)} to {in_unit(after, self.unit)}"
        )

    def means_around(self, rise: slice) -> tuple[float, float]:
        """Return the mean outside a stretch, and within it."""
        return float(np.delete(self.values, rise).mean()), float(self.values[rise].mean())

    def means_between(self, bounds: list[float]) -> tuple[float, float] | None:
        """Return the two means between three times, if it has values for both."""
        begin, place, end = self.times.to_numpy().searchsorted(bounds)
        if not begin < place < end:
            return None
        return float(self.values[begin:place].mean()), float(self.values[place:end].mean())

    def rise_text(self, rise: slice, timed: Timed[Any]) -> str:
        usual, level = (in_unit(mean, self.unit) for mean in self.means_around(rise))
        time = when(timed, self.times[rise.start], self.times[rise.stop - 1])
        return f"{time}, {self.words} was {level} instead of {usual}"


class _Sentence(NamedTuple):
    """The words for a change; the caption has room only for those with the highest `rank`."""

    time: float
    rank: tuple[float, ...]
    text: str


def _are_nested(calls: pl.DataFrame) -> bool:
    return "parent" in calls.columns and calls["parent"].count() > 0


def _among(count: int, values: int, strictness: float) -> float:
    """Return the strictness for one of several series: together they have that many more values."""
    return strictness * (1 + math.log(count) / math.log(max(values, 2)))


def _size(before: float, after: float) -> float:
    """Return the size of a change, from 0 to 1, whatever its unit."""
    return abs(after - before) / ((abs(after) + abs(before)) or 1.0)


def _search_streams(
    streams: list[StreamRows], timed: Timed[Any], whole: _Searched, least: int, strictness: float
) -> list[_Searched]:
    searched = []
    for name, words, rows, is_main, _ in streams:
        own = _Searched.of(
            rows.sort("time"), "duration", name, f"the mean duration of the {words}", whole.unit
        )
        if is_main and len(rows) == len(timed.rows):
            searched.append(own._replace(levels=whole.levels))
            continue
        penalty = _among(len(streams), len(own.values), strictness)
        levels = find_levels(own.values, least, penalty, WINDOWS, blocks_for(len(streams)))
        is_large = any(is_large_change(*change[-2:]) for change in levels.changes)
        if is_main or is_large or levels.undecided or levels.drifts:
            searched.append(own._replace(levels=levels))
    return searched


def _combine(
    whole: _Searched, streams: list[_Searched], timed: Timed[Any]
) -> tuple[pl.DataFrame, list[_Sentence]]:
    """Return the changes of all rows and then those of single streams, and their sentences."""
    found, sentences = whole.rows(), []
    bounds = [-math.inf, *found["time"], math.inf]
    for number, (time, _, _, before, after) in enumerate(found.rows()):
        around = bounds[number : number + 3]
        steps = _steps_of_streams(streams, around) if len(streams) > 1 else []
        single = streams[0] if len(streams) == 1 else whole
        text = ", and ".join(steps) or single.step_text(before, after)
        if len(streams) > 1 and not steps and _is_of_mix(streams, around, after - before):
            text += ", mainly because the mix of the streams changed"
        sentences.append(_Sentence(time, (_size(before, after),), f"{when(timed, time)}, {text}"))
    if len(streams) <= 1:
        return found, sentences

    parts = [found.with_columns(pl.lit(None, pl.String).alias(STREAM))]
    for stream in streams:
        rows = stream.rows().with_columns(pl.lit(stream.name).alias(STREAM))
        for number, (time, _, _, before, after, _) in enumerate(rows.rows()):
            distances = np.abs(found["time"].to_numpy() - time)
            is_new = not np.any(distances <= _NEAR * timed.about.span)
            # Among many streams, some have a slight change by chance.
            if is_new and is_large_change(before, after):
                parts.append(rows[number])
                text = f"{when(timed, time)}, {stream.step_text(before, after)}"
                sentences.append(_Sentence(time, (_size(before, after),), text))
    return pl.concat(parts, how="vertical_relaxed"), sentences


def _steps_of_streams(streams: list[_Searched], bounds: list[float]) -> list[str]:
    """Return what the streams that changed most saw between three times."""
    steps = [
        (_size(*means), stream.step_text(*means))
        for stream in streams
        if (means := stream.means_between(bounds)) and is_large_change(*means)
    ]
    return [text for _, text in sorted(steps, reverse=True)[:_MOST_STREAMS_NAMED]]


def _is_of_mix(streams: list[_Searched], bounds: list[float], step: float) -> bool:
    """Return whether no stream's own mean made even half of a step of the mean of all work."""
    means = filter(None, (stream.means_between(bounds) for stream in streams))
    return all((after - before) / step < 1 / 2 for before, after in means) if step else False


def _with_drawn_streams(timed: Timed[Frame], streams: list[_Searched]) -> Timed[Frame]:
    parts = [
        pl.DataFrame({"time": stream.times, "duration": stream.values}).with_columns(
            pl.lit(stream.name).alias(STREAM)
        )
        for stream in streams
    ]
    series = timed.with_given_times(pl.concat(parts, how="vertical_relaxed"), "time")
    return replace(timed, about=replace(timed.about, series=series))


def _of_series(table: SeriesTable[Frame], source: Any, least: int, strictness: float) -> Frame:
    parts = table.rows.partition_by("series", maintain_order=True)
    timed = table.used_by("change_points", f"Changes in the level of {len(parts):,} series")
    empty = _Searched.of(table.rows.clear(), "value", "", "", "").rows()
    found = [empty.with_columns(series=pl.lit(""), unit=pl.lit(""))]
    searched, sentences = [], []
    for part in parts:
        name, role, unit = part.select("series", "role", "unit").row(0)
        own = _Searched.of(part, "value", name, f"the {name}", unit)
        levels = find_levels(own.values, least, _among(len(parts), len(own.values), strictness))
        changes = [change for change in levels.changes if matters(part, *change[-2:])]
        brief, doubt = (
            rise if rise and matters(part, *own.means_around(rise)) else None
            for rise in (levels.brief, levels.undecided)
        )
        own = own._replace(levels=levels._replace(changes=changes, brief=brief, undecided=doubt))
        searched.append(own)
        found.append(own.rows().with_columns(series=pl.lit(name), unit=pl.lit(unit)))
        for time, _, _, before, after in own.rows().rows():
            text = f"{when(timed, time)}, {own.step_text(before, after)}"
            sentences.append(_Sentence(time, (role == grid.STREAM, _size(before, after)), text))
    timed = _concluded(timed, source, searched, sentences, least)
    series = timed.with_given_times(table.rows, "time")
    about = replace(timed.about, column="value", groups=("series",), series=series)
    return replace(timed, about=about).summary(pl.concat(found), *_TIMES)


def _concluded(
    timed: Timed[Frame],
    source: Any,
    searched: list[_Searched],
    sentences: list[_Sentence],
    least: int,
    *,
    cautions: Sequence[str] = (),
) -> Timed[Frame]:
    """Return the rows with the outcome, the cautions and the notes of their result."""
    doubts = [own.rise_text(rise, timed) for own in searched if (rise := own.levels.undecided)]
    is_judged = any(len(own.values) >= 2 * least for own in searched)
    outcome = Outcome.of(is_significant=bool(sentences), is_large=bool(doubts) or not is_judged)
    largest = sorted(sentences, key=lambda sentence: sentence.rank, reverse=True)[:MOST_SENTENCES]
    lead = [sentence.text for sentence in largest]
    notes: list[str] = []
    said = note_on_overdue(source)
    if len(sentences) > len(largest):
        lead.append(f"these are the largest of {len(sentences):,} changes")
    if not is_judged:
        lead = ["too little data to detect changes"]
        said.append(
            Note(f"at least {2 * least} values are needed to detect a change", next_step(source))
        )
    elif outcome is Outcome.UNDECIDED:
        lead = [unproven(doubts[0])]
        said.append(on_undecided("more data or a sweep"))
    elif outcome is Outcome.NOT_FOUND:
        lead = ["no change of level was found"]
        rises = [own.rise_text(rise, timed) for own in searched if (rise := own.levels.brief)]
        said += [
            f"{rise}, which is too brief to count as a level shift"
            for rise in rises[:1]
            if not cautions
        ]
    said += cautions
    if sentences and any(own.levels.is_correlated for own in searched):
        said.append(
            Note("the intervals may be too narrow, as the values are correlated", next_step(source))
        )
    if drifting := [own.words for own in searched if own.levels.drifts]:
        subject = "the series" if len(searched) == 1 else drifting[0]
        notes.append(f"{subject} drifts, so only jumps and slope changes are reported")
    notes = [*notes, *timed.about.notes]
    about = replace(
        timed.about, lead=tuple(lead), outcome=outcome, cautions=tuple(said), notes=tuple(notes)
    )
    return replace(timed, about=about)
