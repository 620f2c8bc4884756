"""Whether a series, or each stream of a run, rises or falls over time, and at which rate."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import astuple, fields, replace
from typing import Any, Literal, cast, overload

import polars as pl

from foundation_lab.analytics.analyses.trends.findings import Trends, find_trends
from foundation_lab.analytics.arguments import group_columns, require_confidence
from foundation_lab.analytics.display import About, described
from foundation_lab.analytics.frames import Frame, Rows, Series, Timed, finite_rows, parts
from foundation_lab.analytics.frames_api.detection import trend_shapes
from foundation_lab.analytics.frames_api.detection.trend_shapes import AboutShapes
from foundation_lab.analytics.named_series.parts import (
    Part,
    largest,
    parts_of,
    series_instead,
)
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.stats.slopes import (
    FEWEST_VALUES,
    Trend,
    can_be_tested,
    trend_of,
)
from foundation_lab.analytics.subjects import (
    failures,
    messages_instead,
    note_on_overdue,
    require_calls,
    unmixed,
)
from foundation_lab.clock import Moment
from foundation_lab.formatting import count_text
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import REQUESTS, kind_of_rows

_DEFAULT_COLUMNS = ("value", "duration")
_FIGURES = [field.name for field in fields(Trend)]
_SCHEMA: dict[str, Any] = dict.fromkeys(_FIGURES, pl.Float64)
_SCHEMA |= {"direction": pl.String, "count": pl.Int64}

_MOST_TESTED = 8
"""A pooled trend draws this many streams or series. Of a frame, it examines only the largest."""


# Without a column, a dataframe may contain one series or several, so only its data can tell whether
# the result is a `Trend` or a frame. A union would make type checkers reject the use of either.
@overload
def trend(
    frame: Series[Frame] | Frame,
    column: Literal["value"] = "value",
    confidence: float = 0.95,
    *,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Any: ...


@overload
def trend(
    frame: Rows[Frame],
    column: str = "value",
    confidence: float = 0.95,
    *,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Trend: ...


@overload
def trend(
    frame: Runs[Frame] | Sweep,
    column: str = "value",
    confidence: float = 0.95,
    *,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame: ...


@selects()
def trend(
    frame: Any,
    column: str = "value",
    confidence: float = 0.95,
    *,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Any:
    """Test a series for a monotonic trend and estimate its slope, robustly to outliers.

    This is the Mann-Kendall test, based on Kendall's tau between value and time. The p-value is
    exact for short series without ties, and otherwise uses the normal approximation with a tie
    correction (Mann, Econometrica 13, 1945; Kendall, "Rank Correlation Methods", 1975). The slope
    is the median of all pairwise slopes, with Sen's confidence interval (Sen, Journal of the
    American Statistical Association 63, 1968). Beyond 3,000 points, it is computed from averages of
    consecutive points. A constant series has a tau of 0, a p-value of 1 and a slope of 0.

    Autocorrelation, as in successive queue lengths, can look like a trend, so the p-value and the
    interval are corrected for it (Hamed and Rao, "A modified Mann-Kendall trend test for
    autocorrelated data", Journal of Hydrology 204, 1998). If the series strays from its trend line
    for long stretches, as the waits in an overloaded queue do, the interval is that of a random
    walk, estimated from the steps between 30 sections of the run. The interval includes 0 if the
    test finds no trend, and never crosses 0 otherwise.

    The result's fields describe a straight line through all rows, including failures. Its headline,
    outcome (see `conclusion`) and plot come from `lab.trends`, which examines each stream and
    distinguishes gradual changes from steps and incidents. If only `direction` indicates a trend,
    the outcome is inconclusive.

    A random walk goes unrecognised in heavy noise, or with fewer than about 30 values.

    For a sweep, the slope is the mean over the seeds, with a Student's t interval. The columns
    `rising` and `falling` count the seeds.

    Args:
        frame: A recording, a polars or pandas dataframe with rows in any order, a dict of runs, or
            the result of `lab.sweep`.
        column: The numeric column to test. Falls back to `duration` if there is no `value` column,
            and to the request duration for a recording. Null, NaN and infinite values are ignored.
        confidence: The confidence level of the slope's interval. The significance level of the test
            is 1 - `confidence`.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        A `Trend` for a single series. For a dict of runs, a sweep, or several series that cannot be
        pooled (a wide dataframe, imported metrics or a result of `time_series`), the same dataframe
        as `trends` returns. Call `trends` if you always want a dataframe.

    Raises:
        ValueError: If a column is missing or not numeric, there are fewer than 5 values, all values
            have the same timestamp, or `confidence` is not between 0 and 1.

    Examples:
        >>> import polars as pl
        >>> memory = pl.DataFrame({"time": [0.0, 10.0, 20.0, 30.0, 40.0], "mib": [1, 3, 5, 7, 9]})
        >>> leak = trend(memory, "mib")
        >>> leak.direction, round(leak.tau, 12), leak.slope_per_second
        ('increasing', 1.0, 0.2)
    """
    del client, outcome, start, end  # applied by the decorator
    if isinstance(frame, Mapping | Sweep):
        return trends(frame, column, confidence=confidence, time=time)
    confidence = require_confidence(confidence)
    if column == "value" and (held := series_instead(frame, _DEFAULT_COLUMNS, time)):
        timed, series = held
        if len(series) != 1:
            return _of_series(frame, timed, series, confidence)
        _require_enough(_points(series[0].rows, "value"), series[0].name)
        about = _about_series(frame, timed, "trend", series)
        shapes = _shapes(timed, about, series, confidence)
        return _drawn(timed, about, series, shapes, confidence)[series[0].name]
    require_calls(frame)
    rows = messages_instead(frame, column=column)
    timed = Timed.of(unmixed(rows) if column == "value" else rows, time, column)
    points = _points(timed.rows, timed.column)
    _require_enough(points, timed.column)
    timed = timed.used_by("trend", "Trend of {}", keeps_series=True)
    whole = _trend(points, confidence, timed.about)
    return described(whole, _about_pooled(frame, timed, whole, confidence))


@selects()
def trends(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str = "value",
    by: str | Sequence[str] = (),
    *,
    confidence: float = 0.95,
    time: str = "time",
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Test each group for a monotonic trend, using the same method as `trend`.

    At a confidence level of 0.95, one in twenty healthy groups shows a spurious trend, so increase
    `confidence` if you have many groups.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. Pass a dict of
            runs to analyse each one, with its key in a leading `run` column. Pass the result of
            `lab.sweep` to combine its replications.
        column: The numeric column to test, as in `trend`. For a recording grouped by service, it
            defaults to the duration of each service's incoming calls.
        by: Columns to group by. By default, all rows form one group. A wide dataframe, imported
            metrics and the result of `time_series` are grouped by `series`, and `confidence` then
            applies to all series jointly.
        confidence: The confidence level of the tests and of the slope intervals.
        time: The time column, containing seconds, datetimes, durations or date strings.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per non-empty group, in order of first appearance, with the `by` columns and the
        attributes of `Trend`. All attributes except `count` are null if a group has fewer than 5
        values, or if all its values have the same timestamp.

    Raises:
        ValueError: If a column is missing or not numeric, `confidence` is not between 0 and 1, or a
            `by` column clashes with a result column.

    Examples:
        >>> import polars as pl
        >>> memory = pl.DataFrame(
        ...     {"time": range(10), "host": ["a", "b"] * 5, "mib": [1, 7, 3, 7, 5, 7, 7, 7, 9, 7]}
        ... )
        >>> trends(memory, "mib", by="host").select("host", "direction", "slope_per_second").rows()
        [('a', 'increasing', 1.0), ('b', 'none', 0.0)]
    """
    del client, outcome, start, end  # applied by the decorator
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(trends, frame, column, by=by, confidence=confidence, time=time)
        return cast("Frame", of_runs)
    confidence = require_confidence(confidence)
    if column == "value" and not by and (held := series_instead(frame, _DEFAULT_COLUMNS, time)):
        return cast("Frame", _of_series(frame, *held, confidence))
    rows = messages_instead(frame, by, column)
    timed: Timed[Frame] = Timed.of(unmixed(rows, by) if column == "value" else rows, time, column)
    column = timed.column
    groups = group_columns(timed.rows, by, reserved=[*_FIGURES, "time", "value"], given=rows)
    timed = timed.used_by("trends", "Trend of {}", groups)
    found = {
        key: _fields(points, confidence, timed.about)
        for key, points in parts(_points(timed.rows, column, groups), timed.rows, groups)
    }
    schema = {name: timed.rows.schema[name] for name in groups} | _SCHEMA
    table = pl.DataFrame([(*key, *own) for key, own in found.items()], schema, orient="row")
    about = replace(timed.about, cautions=(*note_on_overdue(frame), *timed.about.cautions))
    if groups:
        chosen = [
            Part(" ".join(map(str, key)), own, column, about.is_seconds)
            for key, own in timed.rows.group_by(groups, maintain_order=True)
        ]
        shapes = _shapes(timed, about, chosen, confidence)
        about = trend_shapes.concluded(about, shapes, table["direction"])
    elif table["direction"].count():
        about = replace(_about_pooled(frame, timed, Trend(*table.row(0)), confidence), parts={})
    slopes = ["slope_per_second", "low", "high"] if timed.about.is_seconds else []
    return replace(timed, about=about).converted(table, seconds=slopes)


# -- Streams and series ----------------------------------------------------------------------------


def _about_pooled(source: object, timed: Timed[Any], whole: Trend, confidence: float) -> About:
    """Return the `About` of the trend of all rows, with the shape of each stream among them."""
    about = replace(timed.about, cautions=(*note_on_overdue(source), *timed.about.cautions))
    pooled = parts_of(source, timed.rows, timed.column) or [_as_part(timed)]
    if isinstance(source, Recording) and timed.column == "duration" and timed.name == "time":
        shapes = find_trends([[own] for own in trend_shapes.of_streams(source, about)], confidence)
    else:
        shapes = _shapes(timed, about, largest(pooled, _MOST_TESTED), confidence)
        if len(pooled) > _MOST_TESTED:
            note = f"only the {_MOST_TESTED} largest of {len(pooled):,} were tested individually"
            about = replace(about, notes=(*about.notes, note))
    if len(pooled) > 1:
        shown = list(dict.fromkeys(row.topic.name for row in shapes.rows))[:_MOST_TESTED]
        pooled = [part for part in pooled if part.name in shown]
        about = replace(about, parts=_drawn(timed, about, pooled, shapes, confidence))
    return _with_shapes(about, shapes, whole, _points(timed.rows, timed.column))


def _as_part(timed: Timed[Any]) -> Part:
    """Return all rows as one stream or series."""
    rows, name = timed.rows, timed.column
    if name == "duration" or "outcome" in rows.columns:
        kind = kind_of_rows(rows) or REQUESTS
        names = rows[kind.group].drop_nulls().unique() if kind.group in rows.columns else ()
        name = str(next(iter(names))) if len(names) == 1 else kind.name
    return Part(name, rows, timed.column, timed.about.is_seconds)


def _of_series(source: object, timed: Timed[Any], series: list[Part], confidence: float) -> Any:
    """Return the frame of `trends` with a row for each series."""
    about = replace(_about_series(source, timed, "trends", series), groups=("series",))
    shapes = _shapes(timed, about, series, confidence)
    drawn = _drawn(timed, about, series, shapes, confidence)
    tested = {name: astuple(found) for name, found in drawn.items()}
    rows = [
        (part.name, *(tested.get(part.name) or _untested(_points(part.rows, "value"))))
        for part in series
    ]
    table = pl.DataFrame(rows, schema={"series": pl.String()} | _SCHEMA, orient="row")
    about = trend_shapes.concluded(replace(about, parts=drawn), shapes, table["direction"])
    return described(dataframes.like(source, table), about)


def _about_series(source: object, timed: Timed[Any], analysis: str, series: list[Part]) -> About:
    times = timed.rows["time"].cast(pl.Float64)
    return About(
        analysis,
        f"Trend of {series[0].name}" if len(series) == 1 else f"Trends of {len(series):,} series",
        count_text(sum(part.rows["value"].count() for part in series), "value"),
        column="value",
        start=dataframes.start_of(source),
        backdrop=dataframes.backdrop_of(source),
        span=cast("float", times.max() or 0.0) - cast("float", times.min() or 0.0),
        in_model_time=timed.about.in_model_time,
    )


def _shapes(timed: Timed[Any], about: About, given: Sequence[Part], confidence: float) -> Trends:
    return find_trends([[trend_shapes.of_part(part, timed, about)] for part in given], confidence)


def _drawn(
    timed: Timed[Any], about: About, given: Sequence[Part], shapes: Trends, confidence: float
) -> dict[str, Trend]:
    """Return a result for each part that has enough values, with the largest change first."""
    order, results = [row.topic.name for row in shapes.rows], {}
    for part in sorted(given, key=lambda part: order.index(part.name)):
        points = _points(part.rows, part.column)
        if can_be_tested(points["time"].to_numpy()):
            shown = part.rows.select("time", part.column, *["outcome"] * bool(failures(part.rows)))
            own = replace(about, is_seconds=part.is_seconds, column=part.column, groups=())
            own = replace(own, series=timed.with_given_times(shown, "time"))
            found = _trend(points, confidence, own, len(given))
            own = _with_shapes(own, shapes.named(part.name), found, points)
            results[part.name] = described(found, own)
    return results


def _with_shapes(about: About, shapes: Trends, line: Trend, points: pl.DataFrame) -> About:
    about = trend_shapes.concluded(about, shapes, [line.direction])
    return AboutShapes(**vars(about), findings=shapes.rows, first_time=points["time"][0])


# -- One series ------------------------------------------------------------------------------------


def _points(rows: pl.DataFrame, column: str, groups: Sequence[str] = ()) -> pl.DataFrame:
    """Return time and value in time order, without gaps."""
    points = finite_rows(rows, column, groups)
    return points.filter(pl.col("time").is_finite()).sort("time", maintain_order=True)


def _require_enough(points: pl.DataFrame, column: str) -> None:
    if points.height < FEWEST_VALUES:
        raise ValueError(
            f"column={column!r} has {points.height} values, but a trend requires at least "
            f"{FEWEST_VALUES}. Use a longer recording or shorter windows."
        )
    if points["time"].n_unique() == 1:
        raise ValueError(
            f"All values have the same timestamp (time={points['time'][0]!r}), but a trend "
            "requires at least two distinct times. Use a longer recording."
        )


def _trend(points: pl.DataFrame, confidence: float, about: About, tests: int = 1) -> Trend:
    times, values = points["time"].to_numpy(), points["value"].to_numpy()
    return trend_of(times, values, confidence, is_seconds=about.is_seconds, tests=tests)


def _fields(points: pl.DataFrame, confidence: float, about: About) -> Sequence[Any]:
    is_testable = can_be_tested(points["time"].to_numpy())
    return astuple(_trend(points, confidence, about)) if is_testable else _untested(points)


def _untested(points: pl.DataFrame) -> list[int | None]:
    """Return the figures of a group with too few values, of which only the count is known."""
    return [*[None] * (len(_FIGURES) - 1), points.height]
