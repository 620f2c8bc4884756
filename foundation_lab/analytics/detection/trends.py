"""Whether a series, or each stream of a run, rises or falls over time, and at which rate."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import astuple, fields, replace
from typing import Any, NamedTuple, Unpack, cast, overload

import polars as pl

from foundation_lab.analytics.arguments import group_columns, require_confidence
from foundation_lab.analytics.display import About, described
from foundation_lab.analytics.frames import Frame, Rows, Timed, finite_rows, parts
from foundation_lab.analytics.named_series.parts import (
    MOST_NAMED,
    Part,
    largest,
    parts_of,
    series_instead,
)
from foundation_lab.analytics.outcomes import Outcome, rests_on_one_run, undecided
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.selection import Selection, selects_rows
from foundation_lab.analytics.series.slopes import (
    FEWEST_VALUES,
    Finding,
    Trend,
    can_be_tested,
    course_of,
    evidence_text,
    finding_of,
)
from foundation_lab.analytics.subjects import (
    failures,
    messages_instead,
    require_calls,
    unmixed,
    with_overdue_as_caution,
)
from foundation_lab.formatting import count_text, value_text
from foundation_lab.recording import dataframes
from foundation_lab.recording.work.kinds import REQUESTS, kind_of_rows

_DEFAULT_COLUMNS = ("value", "duration")
_FIGURES = [field.name for field in fields(Trend)]
_SCHEMA: dict[str, Any] = dict.fromkeys(_FIGURES, pl.Float64)
_SCHEMA |= {"direction": pl.String, "count": pl.Int64}

_MOST_TESTED = 8
"""A pooled trend names the trends of this many streams, as many as a plot has room for."""


@overload
def trend(
    frame: Rows[Frame], column: str = "value", confidence: float = 0.95, *, time: str = "time"
) -> Trend: ...


@overload
def trend(
    frame: Runs[Frame] | Sweep,
    column: str = "value",
    confidence: float = 0.95,
    *,
    time: str = "time",
) -> Frame: ...


@selects_rows
def trend(
    frame: Any,
    column: str = "value",
    confidence: float = 0.95,
    *,
    time: str = "time",
    **_: Unpack[Selection],
) -> Any:
    """Test a series for a monotonic trend and estimate its slope; both are robust to outliers.

    The test is Mann-Kendall: Kendall's tau between value and time. The p-value is exact for small
    series without ties; otherwise it uses the normal approximation corrected for ties (Mann,
    Econometrica 13, 1945; Kendall, "Rank Correlation Methods", 1975). The slope is the median of
    the slopes between all pairs of points, with Sen's interval (Sen, Journal of the American
    Statistical Association 63, 1968). If there are more than 3 000 points, the slope uses averages
    of successive points. A constant series has tau 0, p 1 and slope 0.

    Autocorrelation, as in successive queue lengths, can look like a trend. The p-value and the
    interval allow for it (Hamed and Rao, "A modified Mann-Kendall trend test for autocorrelated
    data", Journal of Hydrology 204, 1998). A series may also leave its line for long, as the waits
    in an overloaded queue do. Its interval is then that of a random walk, from the steps between 30
    sections of the run. The interval includes 0 if the test finds no trend, and otherwise ends at 0
    at the latest.

    The trend is *undecided* if the test finds none, although the median of the last third of the
    values is twice or half that of the first, or the whole second half lies that far from the
    beginning; see `conclusion`.

    The figures are those of all rows together. If these are of several streams or series, the
    caption and the plot give the trend of each, and `confidence` holds for all of them together.

    Args:
        frame: Rows in any order; a frame of polars or pandas. Null, NaN and infinite values in
            `column` are ignored. A dict of runs or the results of a sweep give the frame of
            `trends`. So do several series that cannot be pooled: a wide frame, a recording of
            metrics, or the table of `time_series`.
        column: Numeric column to test; without a column `value`, the default is `duration`. Of a
            recording, the default is the duration of its requests.
        confidence: Confidence level of the slope's interval; the significance level of the test is
            1 - `confidence`.
        time: Time column: seconds, dates, durations, or dates as text.

    Raises:
        ValueError: A column is unknown or not numeric, there are fewer than 5 values, all values
            are at one instant, or `confidence` is not between 0 and 1.

    Examples:
        >>> import polars as pl
        >>> memory = pl.DataFrame({"time": [0.0, 10.0, 20.0, 30.0, 40.0], "mib": [1, 3, 5, 7, 9]})
        >>> leak = trend(memory, "mib")
        >>> leak.direction, round(leak.tau, 12), leak.slope_per_second
        ('increasing', 1.0, 0.2)
    """
    if isinstance(frame, Mapping | Sweep):
        return trends(frame, column, confidence=confidence, time=time)
    confidence = require_confidence(confidence)
    if column == "value" and (held := series_instead(frame, _DEFAULT_COLUMNS, time)):
        timed, series = held
        if len(series) != 1:
            return _of_series(frame, timed, series, confidence)
        _require_enough(_points(series[0].rows, "value"), series[0].name)
        about = _about_series(frame, timed, "trend", series)
        return _alone(_tested_parts(timed, about, series, confidence)[0], frame)
    require_calls(frame)
    rows = messages_instead(frame, column=column)
    timed = Timed.of(unmixed(rows) if column == "value" else rows, time, column)
    points = _points(timed.rows, timed.column)
    _require_enough(points, timed.column)
    timed = timed.used_by("trend", "Trend of {}", keeps_series=True)
    whole = _Tested(timed.column, _finding(points, confidence, timed.about), timed.about)
    return described(whole.finding.trend, _about_pooled(frame, timed, whole, confidence))


@selects_rows
def trends(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str = "value",
    by: str | Sequence[str] = (),
    *,
    confidence: float = 0.95,
    time: str = "time",
    **_: Unpack[Selection],
) -> Frame:
    """Test each group for a trend, as `trend` does.

    At a confidence of 0.95, one healthy group in twenty shows a trend by chance. Raise `confidence`
    if there are many groups.

    Args:
        frame: Rows in any order; a frame of polars or pandas.
            A dict of runs gives the result of each, with its key in a first column `run`.
            The results of `lab.sweep` give the answer across their seeds.
        column: Numeric column to test, as in `trend`. Of a recording by service, the default is the
            duration of the calls that each service received.
        by: Columns to group by; without any, the whole frame is one group. A wide frame, a
            recording of metrics and the table of `time_series` are grouped by `series`, and
            `confidence` then holds for all series together.
        confidence: Confidence level of the slopes' intervals and of the tests.
        time: Time column: seconds, dates, durations, or dates as text.

    Returns:
        One row per group with values, in order of first appearance: the columns of `by` and the
        attributes of `Trend`. All attributes but `count` are null if a group has fewer than 5
        values, or if all its values are at one instant.

    Raises:
        ValueError: A column is unknown or not numeric, `confidence` is not between 0 and 1, or a
            column of `by` has the name of a result column.

    Examples:
        >>> import polars as pl
        >>> memory = pl.DataFrame(
        ...     {"time": range(10), "host": ["a", "b"] * 5, "mib": [1, 7, 3, 7, 5, 7, 7, 7, 9, 7]}
        ... )
        >>> trends(memory, "mib", by="host").select("host", "direction", "slope_per_second").rows()
        [('a', 'increasing', 1.0), ('b', 'none', 0.0)]
    """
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
    found, every = [], []
    for key, points in parts(_points(timed.rows, column, groups), timed.rows, groups):
        if can_be_tested(points["time"].to_numpy()):
            subject = f"{column} of {' '.join(map(str, key))}" if groups else column
            every.append(_Tested(subject, _finding(points, confidence, timed.about), timed.about))
            found.append((*key, *astuple(every[-1].finding.trend)))
        else:
            found.append((*key, *_untested(points)))
    schema = {name: timed.rows.schema[name] for name in groups} | _SCHEMA
    table = pl.DataFrame(found, schema=schema, orient="row")
    if every and not groups:
        about = replace(_about_pooled(frame, timed, every[0], confidence), parts={})
    else:
        about = _weighed(timed.about, every, frame)
        about = replace(about, notes=(*about.notes, *_tally(every, len(table))))
    slopes = ["slope_per_second", "low", "high"] if timed.about.is_seconds else []
    return replace(timed, about=about).converted(table, seconds=slopes)


# -- Streams and series ----------------------------------------------------------------------------


class _Tested(NamedTuple):
    """The trend of a column, a stream or a series, with its name in a sentence and its unit."""

    subject: str
    finding: Finding
    about: About

    @property
    def clause(self) -> str:
        """Its trend in words, with the evidence."""
        trend, about = self.finding.trend, replace(self.about, outcome=self.finding.outcome)
        return f"{self.subject} {course_of(trend, about)} ({evidence_text(trend, about)})"

    def figure(self, value: float) -> str:
        """Return one of its values in its unit."""
        return value_text(value, is_seconds=self.about.is_seconds)


def _alone(one: _Tested, source: object) -> Trend:
    """Return the trend of one stream or series as a result of its own."""
    about = replace(_weighed(one.about, [one], source), lead=(one.clause,))
    return described(replace(one.finding.trend), about)


def _results(every: Sequence[_Tested], source: object) -> dict[str, Trend]:
    """Return the trends of some streams or series for a plot, each with its name as the title."""
    named = [one._replace(about=replace(one.about, title=one.subject)) for one in every]
    return {one.subject: _alone(one, source) for one in named}


def _about_pooled(source: object, timed: Timed[Any], whole: _Tested, confidence: float) -> About:
    """Return what the trend of all rows is about, which is also that of each stream among them."""
    pooled = parts_of(source, timed.rows, timed.column)
    if len(pooled) <= 1:
        if pooled and pooled[0].is_named_stream:
            whole = whole._replace(subject=pooled[0].subject)
        return replace(_weighed(timed.about, [whole], source), lead=(whole.clause,))
    chosen = largest(pooled, _MOST_TESTED)
    every = _findings_first(_tested_parts(timed, timed.about, chosen, confidence))
    noun = (kind_of_rows(timed.rows) or REQUESTS).plural if pooled[0].noun else "series"
    whole = whole._replace(subject=f"{whole.subject} of all {noun} together")
    # The rows may be those of just one stream, such as the requests beside a queue's messages.
    is_repeated = any(one.finding.trend.count == whole.finding.trend.count for one in every)
    # The swings of the streams explain that of their mixture.
    together = [] if is_repeated else [whole._replace(finding=whole.finding._replace(swing=None))]
    about = _weighed(timed.about, [*every, *together], source)
    directions = {one.finding.trend.direction for one in every}
    is_unexplained = whole.finding.trend.direction not in {"none", *directions}
    if together and pooled[0].noun and len(chosen) == len(pooled) and is_unexplained:
        caution = (
            f"no stream shows the trend of all {noun} on its own; it may be slight or chance, "
            "or their mix may have changed"
        )
        about = replace(about, cautions=(*about.cautions, caution))
    if len(chosen) < len(pooled):
        note = f"only the {len(chosen)} largest of {len(pooled):,} were tested on their own"
        about = replace(about, notes=(*about.notes, note))
    drawn = _results(every, source)
    lead = tuple(one.clause for one in [*every[:MOST_NAMED], *together])
    return replace(about, lead=lead, parts=drawn)


def _of_series(source: object, timed: Timed[Any], series: list[Part], confidence: float) -> Any:
    """Return the frame of `trends` with a row for each series."""
    about = replace(_about_series(source, timed, "trends", series), groups=("series",))
    every = _findings_first(_tested_parts(timed, about, series, confidence))
    figures = {one.subject: astuple(one.finding.trend) for one in every}
    rows = [
        (part.name, *(figures.get(part.name) or _untested(_points(part.rows, "value"))))
        for part in series
    ]
    table = pl.DataFrame(rows, schema={"series": pl.String()} | _SCHEMA, orient="row")
    found = [one.clause for one in every if one.finding.outcome is Outcome.FOUND]
    about = replace(
        _weighed(about, every, source),
        lead=tuple(found[:MOST_NAMED]),
        notes=tuple(_tally(every, len(table))),
        parts=_results(every, source),
    )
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


def _tested_parts(
    timed: Timed[Any], about: About, given: Sequence[Part], confidence: float
) -> list[_Tested]:
    """Test the parts that have enough values. They share the chance of a false trend."""
    every = []
    for part in given:
        points = _points(part.rows, part.column)
        if can_be_tested(points["time"].to_numpy()):
            shown = part.rows.select("time", part.column, *["outcome"] * bool(failures(part.rows)))
            series = timed.with_given_times(shown, "time")
            own = replace(about, is_seconds=part.is_seconds, column=part.column, series=series)
            own = replace(own, groups=())
            every.append(_Tested(part.subject, _finding(points, confidence, own, len(given)), own))
    return every


def _findings_first(every: Sequence[_Tested]) -> list[_Tested]:
    def rank(one: _Tested) -> tuple[int, float]:
        # The first trend gives a plot its title, so a slight one must not precede a clear one.
        is_found = one.finding.outcome is Outcome.FOUND
        return list(Outcome).index(one.finding.outcome), -abs(one.finding.trend.tau) * is_found

    return sorted(every, key=rank)


# -- The outcome and the cautions ------------------------------------------------------------------


def _weighed(about: About, every: Sequence[_Tested], source: object) -> About:
    """Return an `About` with the outcome of some tests, and with what may mislead in them."""
    about = with_overdue_as_caution(about)
    cautions, notes = [], []
    unproven = [
        f"the median {one.subject} went from {one.figure(shift[0])} to {one.figure(shift[1])} in "
        "the last third"
        for one in every
        if one.finding.outcome is Outcome.UNDECIDED and (shift := one.finding.shift)
    ]
    if unproven:  # a plot has room for only one of them, before the semicolon
        others = f". Likewise, {_listed(unproven[1:])}" * (len(unproven) > 1)
        cautions.append(undecided(unproven[0], source) + others)
    if weak := [one.subject for one in every if one.finding.is_weak]:
        cautions.append(f"the run is too short to be sure of the trend in {_listed(weak)}")
    if any(one.finding.is_correlated for one in every):
        cautions.append(rests_on_one_run(source))
    swings = [
        f"the median {one.subject} ranges from {one.figure(swing[0])} to {one.figure(swing[1])}"
        for one in every
        if one.finding.outcome is Outcome.NOT_FOUND and (swing := one.finding.swing)
    ]
    if swings:  # an incident that ends is no trend, but the series was not calm either
        advice = "analytics.anomalies finds unusual periods"
        notes.append(f"between sections of the run, {_listed(swings)}; {advice}")
    return replace(
        about,
        outcome=Outcome.of_all(one.finding.outcome for one in every),
        cautions=(*about.cautions, *cautions),
        notes=(*notes, *about.notes),
    )


def _listed(texts: Sequence[str]) -> str:
    more = [f"so on in {len(texts) - MOST_NAMED:,} more"] * (len(texts) > MOST_NAMED)
    return ", and ".join([*texts[:MOST_NAMED], *more])


def _tally(every: Sequence[_Tested], groups: int) -> list[str]:
    """Return a note on how many of the groups rise and fall; none if no group was tested."""
    directions = [one.finding.trend.direction for one in every]
    counts = {name: directions.count(name) for name in ("increasing", "decreasing")}
    named = [f"{name}: {count:,} of {groups:,}" for name, count in counts.items() if count]
    return ["; ".join(named) or "no trend is significant"] if every else []


# -- One series ------------------------------------------------------------------------------------


def _points(rows: pl.DataFrame, column: str, groups: Sequence[str] = ()) -> pl.DataFrame:
    """Return time and value in time order, without gaps."""
    points = finite_rows(rows, column, groups)
    return points.filter(pl.col("time").is_finite()).sort("time", maintain_order=True)


def _require_enough(points: pl.DataFrame, column: str) -> None:
    if points.height < FEWEST_VALUES:
        raise ValueError(
            f"column={column!r} has {points.height} values; a trend needs at least "
            f"{FEWEST_VALUES}, so use a longer recording or narrower windows"
        )
    if points["time"].n_unique() == 1:
        raise ValueError(
            f"time={points['time'][0]!r} is the same for every value; "
            "a trend needs two instants or more, so use a longer recording"
        )


def _finding(points: pl.DataFrame, confidence: float, about: About, tests: int = 1) -> Finding:
    times, values = points["time"].to_numpy(), points["value"].to_numpy()
    return finding_of(times, values, confidence, is_seconds=about.is_seconds, tests=tests)


def _untested(points: pl.DataFrame) -> list[int | None]:
    """Return the figures of a group with too few values, of which only the count is known."""
    return [*[None] * (len(_FIGURES) - 1), points.height]
