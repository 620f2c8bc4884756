"""Plots of series: lines, averages, bands, change points, trends and anomalies."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.trends import wording
from foundation_lab.analytics.analyses.trends.history import ERROR_RATE
from foundation_lab.analytics.explore.wording.phrases import metric_name
from foundation_lab.analytics.frames import Timed
from foundation_lab.analytics.frames_api.detection.sources import STREAM
from foundation_lab.analytics.frames_api.detection.trend_shapes import AboutShapes
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.stats.floats import rescaled
from foundation_lab.analytics.subjects import are_named_series
from foundation_lab.formatting import count_text, duration_text, value_text
from foundation_lab.presentation.prose import plain
from foundation_lab.recording.work.kinds import kind_of_rows
from foundation_lab.reporting.drawing.canvas import MAX_POINTS
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.labels import labels_of
from foundation_lab.reporting.drawing.marks import (
    Band,
    Label,
    Line,
    Marker,
    Points,
    Position,
    Share,
    Steps,
    horizontal_rule,
    period,
)
from foundation_lab.reporting.drawing.texts import as_title, shortened
from foundation_lab.reporting.drawing.thinning import shape_of
from foundation_lab.reporting.palette import (
    BLACK,
    BLUE,
    GREY,
    ORANGE,
    RED,
    SERIES_COLOURS,
    SOFT,
    WHITE,
    translucent,
)
from foundation_lab.reporting.request_ids import tooltips_of
from foundation_lab.reporting.result_plots.parts import (
    LABEL,
    MOST_LINES,
    PANEL_HEIGHT,
    Group,
    ValueAxis,
    add_line,
    floats,
    groups_of,
    has_fixed_interval,
    over_time,
    parts_of,
)
from foundation_lab.telemetry.call_parts import OUTCOMES

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics import Trend
    from foundation_lab.analytics.analyses.trends.findings import Finding
    from foundation_lab.analytics.display import About
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.reporting.drawing.chart import Chart

_AVERAGES: Final = {"moving_average": "moving average", "ewma": "weighted average"}

_UNUSUAL_SCORE: Final = 1.0
"""The score of a value on the edge of its expected band."""

_STRAIGHT: Final = 0.97
"""The correlation with time above which a fitted curve is as good as straight."""

_MOST_PANELS: Final = 8
_SMALL_PANEL: Final = 130
_MOST_MARKS: Final = 1_000
_BAND_OPACITY: Final = 0.25

_WIDEST_BAND: Final = 1.25
"""A band that is wider than the values by this factor is cut off, or it would flatten them."""

_MARGIN: Final = 0.05
"""The room above and below the values in such a panel, as a share of their range."""

_MOMENTS: Final = {"start": "start", "time": "end"}
"""What the time columns of work mean."""

_MOST_JOINED: Final = 30
"""Up to this many values are joined by a line, even if their times are irregular."""

_MEDIANS: Final = 40
"""A cloud of dots gets a line through the medians of this many parts, to show its course."""

_IN_MEDIAN: Final = 10
"""The dots that each part needs. With fewer, the line would be as noisy as the cloud."""


def lines(rows: pl.DataFrame, about: About, columns: Sequence[str]) -> Chart:
    """Return one line for each column; with groups, a panel for each column and a line for each."""
    is_aligned = about.analysis == "align"
    title, times = ", ".join(columns), rows[about.time]

    def axis_of(names: Sequence[str]) -> ValueAxis:
        known = replace(about, is_seconds=set(names) <= set(about.seconds))
        name = names[0] if len(names) == 1 else "value"
        if is_aligned:
            name = about.column or "count"
        return ValueAxis(known, *rows.select(names), name=name)

    if about.groups and not is_aligned:
        height = PANEL_HEIGHT if len(columns) == 1 else _SMALL_PANEL
        canvas, time = over_time(
            title,
            times,
            headings=[""] * len(columns),
            panel_height=height,
            about=about,
        )
        groups = groups_of(canvas, rows, about.groups)
        for panel, column in enumerate(columns):
            y = axis_of([column])
            canvas.set_axes(panel, y=Axis(y.title))
            for name, part, colour in groups:
                points = time.at(part[about.time]), y.at(part[column])
                add_line(canvas, Line(name, *points, colour, panel=panel, unit=y.unit))
        return canvas.finish(has_joint_tooltip=True)
    y = axis_of(columns)
    canvas, time = over_time(title, times, Axis(y.title, from_zero=is_aligned), about=about)
    for (name, label), colour in zip(labels_of(columns).items(), SERIES_COLOURS, strict=False):
        line = Line(label, time.at(times), y.at(rows[name]), colour, unit=y.unit)
        add_line(canvas, replace(line, in_legend=len(columns) > 1 or is_aligned))
    if len(columns) > MOST_LINES:
        canvas.notes.append(f"the first {MOST_LINES} of {len(columns)} columns")
    return canvas.finish(has_joint_tooltip=True)


def values(rows: pl.DataFrame, about: About) -> Chart:
    """Return the values of a column over time, with a panel for each group."""
    plot, groups = _in_panels(f"{about.column.capitalize()} over time", rows, about)
    failures: list[Points] = []
    for panel, group in enumerate(groups):
        if about.groups == (STREAM,):
            plot.set_unit(about, group.rows, panel)
        failures += plot.add_values(group._replace(colour=BLUE), panel, has_ids=True)
    for dots in failures:  # they come last, so that programs find the other traces where they were
        plot.canvas.add(dots)
    if about.column == "duration" and about.is_seconds:
        plot.canvas.finding = _failed_and_slowest(rows, about)
    chart = plot.canvas.finish()
    moment = _MOMENTS.get(about.time) if {"duration", "outcome"} <= set(rows.columns) else None
    return chart if moment is None else chart.dated_by(moment)


def averages(rows: pl.DataFrame, about: About) -> Chart:
    """Return a line for each group; a single series is drawn with its values."""
    columns = [name for name in _AVERAGES if name in rows.columns and name != about.column]
    title = f"Average of {about.column}"
    if about.groups:
        plot = _Plot(title, rows, about, drawn=about.analysis)
        for name, part, colour in groups_of(plot.canvas, rows, about.groups):
            add_line(plot.canvas, plot.line(name, part, about.analysis, colour))
        return plot.canvas.finish(has_joint_tooltip=True)
    plot = _Plot(title, rows, about)
    plot.add_values(Group("", rows, GREY))
    for column, colour in zip(columns, SERIES_COLOURS, strict=False):
        add_line(plot.canvas, replace(plot.line(_AVERAGES[column], rows, column, colour), width=2))
    return plot.canvas.finish()


def expected_band(rows: pl.DataFrame, about: About) -> Chart:
    """Return each group in the band in which it was expected; a single series with its scores."""
    column, has_scores = about.column, "score" in rows.columns
    if has_scores:
        is_unusual = pl.col("score") > _UNUSUAL_SCORE
    else:
        is_unusual = (pl.col(column) < pl.col("low")) | (pl.col(column) > pl.col("high"))
    shows_scores = has_scores and not about.groups
    title = f"{column} and what was expected"
    plot, groups = _in_panels(title, rows, about, has_scores=shows_scores)
    for panel, group in enumerate(groups):
        plot.add_band(group.rows, panel)
        plot.add_values(group, panel)
    for panel, group in enumerate(groups):
        plot.mark_unusual(group.rows.filter(is_unusual), panel)
    if not rows["expected"].count():
        plot.canvas.notes.append("the series is too short for an expected range")
    if shows_scores:
        scores = Line("score", plot.time.at(rows[about.time]), floats(rows["score"]), ORANGE)
        plot.canvas.set_axes(1, y=Axis("score", from_zero=True))
        add_line(plot.canvas, replace(scores, panel=1, in_legend=False))
        plot.canvas.annotate(horizontal_rule(_UNUSUAL_SCORE, GREY, panel=1))
    return plot.canvas.finish()


def anomalies(found: pl.DataFrame, about: About) -> Chart:
    """Return the flagged rows, on the series if it is known, with a panel for each group."""
    series, found = _for_panels(found if about.series is None else about.series, found, about)
    plot, groups = _in_panels(f"Anomalies of {about.column}", series, about)
    flagged = dict(parts_of(found, about.groups, named_as_in=series))
    for panel, group in enumerate(groups if about.series is not None else ()):
        plot.add_values(group, panel)
    for panel, group in enumerate(groups):
        own = flagged.get(group.name, found.clear())
        if _are_named(series, about):  # the row of a lasting rise has its median, and gets no ring
            _shade(plot, own["time"], own["end"], panel)
            own = own.join(group.rows, on=[about.time, about.column], how="semi")
        plot.mark_unusual(own, panel)
    return plot.canvas.finish()


def change_points(found: pl.DataFrame, about: About) -> Chart:
    """Return the levels between the changes and their intervals, for each stream or series."""
    title = f"Changes of {about.column}" if about.column else "Changes"
    if about.series is None:
        # The levels of different runs or series must not be joined to one line.
        names = [name for name in ("run", "series") if name in found.columns and len(found)]
        by_name = found.partition_by(names, as_dict=True) if names else {(): found}
        shown = list(by_name.items())[:_MOST_PANELS]
        headings = [" ".join(map(str, key)) for key, _ in shown]
        plot = _Plot(title, found, about, headings, drawn="after")
        for panel, (_, own) in enumerate(shown):
            _add_changes(plot, own, found[about.time], panel)
        if len(shown) < len(by_name):
            plot.canvas.notes.append(f"{len(shown)} of {len(by_name)} series")
    else:
        by_stream = STREAM in about.series.columns and about.column != STREAM
        keys = (*about.groups, *[STREAM] * by_stream)
        series, found = _for_panels(about.series, found, about)
        plot, groups = _in_panels(title, series, replace(about, groups=keys))
        for panel, group in enumerate(groups):
            # A change without a stream is one of all work, so the panel of each stream shows it.
            is_own = [
                pl.col(key).is_null() | pl.col(key).eq_missing(group.rows[key][0]) for key in keys
            ]
            own = (found.filter(is_own) if keys else found).sort("time")
            if by_stream and len(own):
                parts = own["time"].search_sorted(group.rows[about.time], "right")
                means = [
                    group.rows[about.column].filter(parts == n).mean() for n in range(len(own) + 1)
                ]
                own = own.with_columns(
                    pl.Series("before", means[:-1], pl.Float64),
                    pl.Series("after", means[1:], pl.Float64),
                )
            if by_stream:
                plot.set_unit(about, group.rows, panel)
            plot.add_values(group, panel)
            _add_changes(plot, own, group.rows[about.time], panel)
    changes = f"{count_text(len(found), 'change')}; red: 95 % intervals of their times"
    if len(found) or about.outcome != Outcome.UNDECIDED:
        plot.canvas.notes.append(changes if len(found) else "no change")
    return plot.canvas.finish()


def trend(found: Trend, series: pl.DataFrame, about: About) -> Chart:
    """Return a series with its shape, or with a straight line and the interval of its slope."""
    return trends_of_parts([(found, replace(about, series=series))])


def trends_of_parts(parts: Sequence[tuple[Trend, About]]) -> Chart:
    """Return a panel for each stream or series, and then for each error rate that changed."""
    shown = [(found, replace(about, time="time")) for found, about in parts[:_MOST_PANELS]]
    first = shown[0][1]
    shapes = [next(iter(_findings(about, of_errors=False)), None) for _, about in shown]
    errors = [(own, about) for _, about in shown for own in _findings(about, of_errors=True)]
    headings = [plain(wording.clause(own)) if own else "" for own in shapes]
    headings += [plain(wording.clause(own)) for own, _ in errors]
    rows = pl.concat(
        _known(own).select("time", pl.col(own.column).cast(pl.Float64).alias(first.column))
        for _, own in shown
    )
    plot = _Plot(first.title or "Trend", rows, first, headings if len(headings) > 1 else [""])
    for panel, ((found, about), shape) in enumerate(zip(shown, shapes, strict=True)):
        if len(parts) > 1:
            plot.set_unit(about, _known(about), panel)
        plot.add_values(Group("", _known(about), GREY), panel)
        if shape and not _is_straight(shape, found):
            _add_shape(plot, shape, about, panel)
            continue
        _add_straight_line(plot, found, _known(about), about.column, panel)
        if len(parts) == 1:
            plot.canvas.notes.insert(0, _interval_of_slope(found, about))
            continue
        corner = Position(Share(0), Share(1), right=4)
        interval = Label(
            _interval_of_slope(found, about), corner, SOFT, size=11, side="left", edge="top"
        )
        plot.canvas.annotate(replace(interval, background=WHITE, panel=panel))
    for panel, (own, about) in enumerate(errors, len(shown)):
        plot.canvas.set_axes(panel, y=Axis("error rate (%)", from_zero=True))
        _add_shape(plot, own, about, panel)
    if len(shown) < len(parts):
        plot.canvas.notes.append(f"{len(shown)} of {len(parts)} series")
    return plot.canvas.finish()


# -- private ---------------------------------------------------------------------------------------


class _Plot:
    """A canvas over time whose panels show the analysed column."""

    def __init__(
        self,
        title: str,
        rows: pl.DataFrame,
        about: About,
        headings: Sequence[str] = ("",),
        *,
        drawn: str = "",
    ) -> None:
        self._about = about
        self.y = ValueAxis(about, rows[drawn or about.column])
        self._axis = Axis(self.y.title, from_zero=about.is_seconds)
        self.canvas, self.time = over_time(
            title,
            rows[about.time],
            self._axis,
            headings=headings,
            panel_height=max(PANEL_HEIGHT // len(headings), _SMALL_PANEL),
            about=about,
        )

    def set_unit(self, about: About, rows: pl.DataFrame, panel: int) -> None:
        """Give a panel an axis for its own values, which all further marks use."""
        self._about, self.y = about, ValueAxis(about, rows[about.column])
        title = self.y.unit if about.column == "value" else self.y.title  # a heading names a series
        self._axis = Axis(title, from_zero=about.is_seconds)
        self.canvas.set_axes(panel, y=self._axis)

    def show_only(self, values: Numbers, panel: int) -> None:
        """Limit the axis of a panel to the range of some drawn values."""
        values = np.append(values, [0]) if self._axis.from_zero else values
        room = _MARGIN * float(np.ptp(values))
        limits = float(values.min()) - room, float(values.max()) + room
        self.canvas.set_axes(panel, y=replace(self._axis, range=limits))

    def line(self, name: str, rows: pl.DataFrame, column: str, colour: str) -> Line:
        """Return a column as a line."""
        times = self.time.at(rows[self._about.time])
        return Line(name, times, self.y.at(rows[column]), colour, unit=self.y.unit)

    def add_values(self, group: Group, panel: int = 0, *, has_ids: bool = False) -> list[Points]:
        """Add samples as a line, and single events, such as requests, as a cloud of dots.

        With `has_ids`, tooltips name the requests. Returns marks for the failures that have none.
        """
        column = self._about.column
        rows = group.rows.sort(self._about.time, maintain_order=True)
        line = self.line(group.name or shortened(column), rows, column, group.colour)
        line = replace(line, panel=panel, in_legend=not group.name)  # a heading names the group
        x, y = np.asarray(line.x), np.asarray(line.y)

        def tips(places: Numbers) -> Sequence[str]:
            return tooltips_of(rows[places]) if has_ids else ()

        def dots(name: str, places: Numbers, colour: str, size: int) -> Points:
            shown = Points(
                name, x[places], y[places], translucent(colour, 0.6), marker=Marker(size)
            )
            return replace(
                shown, panel=panel, unit=line.unit, texts=tips(places), in_legend=name != group.name
            )

        kept, is_unmarked = np.arange(len(rows)), _have_failed(rows)
        if len(rows) <= _MOST_JOINED or has_fixed_interval(x):
            add_line(self.canvas, replace(line, texts=tips(kept)))
        else:
            if len(rows) > MAX_POINTS:  # an even choice keeps the density, and `shape_of` the peaks
                peaks = shape_of(y, MAX_POINTS // 10)
                even = np.linspace(0, len(rows) - 1, MAX_POINTS - len(peaks)).astype(int)
                kept = np.union1d(peaks, even)
                if (note := "the dots are a sample") not in self.canvas.notes:
                    self.canvas.notes.append(note)
            size = 3 if len(kept) > MAX_POINTS // 10 else 5
            is_red = is_unmarked[kept] & ~is_unmarked.all()  # the first trace is never of failures
            for own, colour, name in ((~is_red, group.colour, line.name), (is_red, RED, "failed")):
                if own.any():
                    self.canvas.add(dots(name, kept[own], colour, size))
            is_unmarked[kept[is_red & np.isfinite(y[kept])]] = False
        y = np.nan_to_num(y)  # a log may give no duration for a failure
        return [dots("failed", np.flatnonzero(is_unmarked), RED, 5)] if is_unmarked.any() else []

    def add_band(self, rows: pl.DataFrame, panel: int) -> None:
        """Add the range in which the values were expected."""
        known = rows.drop_nulls(["low", "high"]).sort(self._about.time)
        low, high = self.y.at(known["low"]), self.y.at(known["high"])
        low = low.clip(min=0) if self._about.is_seconds else low
        times, shade = self.time.at(known[self._about.time]), translucent(BLUE, _BAND_OPACITY)
        self.canvas.add(Band("expected", times, low, high, shade, panel=panel))

    def mark_unusual(self, rows: pl.DataFrame, panel: int) -> None:
        """Add a ring around each value; of too many, around those with the highest scores."""
        shown = rows
        if "score" in rows.columns:  # of `anomalies`, it is negative for low values
            shown = rows.sort(pl.col("score").abs(), descending=True)
        shown = shown.head(_MOST_MARKS)
        if len(shown) < len(rows):
            self.canvas.notes.append(f"{len(shown):,} of {len(rows):,} unusual values")
        if len(shown):
            line = self.line("unusual", shown, self._about.column, RED)
            rings = Points(line.name, line.x, line.y, RED, marker=Marker(8, "circle-open"))
            self.canvas.add(replace(rings, panel=panel, unit=line.unit))


def _label(name: str, rows: pl.DataFrame) -> str:
    """Return what headings and titles call a group. Its traces keep the group's name."""
    return str(rows[LABEL][0]) if LABEL in rows.columns else name


def _failed_and_slowest(rows: pl.DataFrame, about: About) -> str:
    """Return how much of the group with the most failures failed, and the longest duration."""
    kind = kind_of_rows(rows)
    plural = "calls" if kind is None else kind.plural
    is_by_stream = about.groups == (STREAM,)
    groups = {
        _label(name, own) if is_by_stream else f"{name} {plural}".lstrip(): own
        for name, own in parts_of(rows.drop_nulls("duration"), about.groups)
        if len(own)
    }
    if not groups:
        return ""
    failed = {name: int(_have_failed(own).sum()) for name, own in groups.items()}
    longest = {name: float(floats(own["duration"]).max()) for name, own in groups.items()}
    worst, slowest = max(failed, key=failed.__getitem__), max(longest, key=longest.__getitem__)
    clauses = (
        [f"{failed[worst]:,} of {len(groups[worst]):,} {worst} failed"] if failed[worst] else []
    )
    subject = "the slowest" if clauses and worst == slowest else f"the slowest of the {slowest}"
    return as_title("; ".join([*clauses, f"{subject} took {duration_text(longest[slowest])}"]))


def _interval_of_slope(found: Trend, about: About) -> str:
    low, high = (
        value_text(end * about.period.seconds, is_seconds=about.is_seconds)
        for end in (found.low, found.high)
    )
    return f"interval of the slope: {low} to {high} per {about.period.name}"


def _known(about: About) -> pl.DataFrame:
    known = cast("pl.DataFrame", about.series).drop_nulls(["time", about.column]).sort("time")
    return known.filter(pl.col(about.column).cast(pl.Float64).is_finite())


def _findings(about: About, *, of_errors: bool) -> list[Finding]:
    findings = about.findings if isinstance(about, AboutShapes) else ()
    return [found for found in findings if (found.metric == ERROR_RATE) == of_errors]


def _is_straight(shape: Finding, line: Trend) -> bool:
    """Return whether the straight line through all rows is a fair picture of a shape."""
    if shape.change.fit is None:
        return shape.p_value is None or (line.direction, shape.change.shape) == ("none", "flat")
    is_typical = shape.metric == shape.topic.metrics[0]
    if not is_typical or shape.direction == "none" or shape.direction != line.direction:
        return False
    known = np.flatnonzero(np.isfinite(shape.change.fit.levels))
    levels = rescaled(shape.change.fit.levels[known])
    return bool(abs(np.corrcoef(known, levels)[0, 1]) > _STRAIGHT)


def _add_shape(plot: _Plot, found: Finding, about: About, panel: int) -> None:
    """Add the tested metric of each window, and its fitted shape."""
    times = pl.Series(found.windows.middles - cast("AboutShapes", about).first_time)
    origin = _known(about)["time"].head(1)
    if origin.dtype.is_temporal():
        origin = origin.cast(pl.Datetime) if origin.dtype == pl.Date else origin
        times = (times * 1e6).cast(pl.Int64).cast(pl.Duration("us"))
    values, levels = found.windows.values, found.levels
    name = "median" if found.metric == "p50" else metric_name(found.metric, "")
    for label, own, colour, width in ((name, values, BLACK, 1), ("trend", levels, BLUE, 2)):
        is_known = np.isfinite(own)
        x = plot.time.at(origin + times)[is_known]
        y = own * 100 if found.metric == ERROR_RATE else plot.y.at(pl.Series(own))
        plot.canvas.add(Line(label, x, y[is_known], colour, width=width, panel=panel))


def _add_straight_line(
    plot: _Plot, found: Trend, known: pl.DataFrame, column: str, panel: int
) -> None:
    """Add the medians of a series, its Theil-Sen line and the interval of the slope."""
    seconds, drawn = floats(Timed.of(known).rows["time"]), plot.y.at(known[column])
    if len(known) >= _MEDIANS * _IN_MEDIAN and not has_fixed_interval(seconds):
        parts = np.array_split(np.arange(len(known)), _MEDIANS)
        middles = plot.time.at(known["time"][[int(np.median(part)) for part in parts]])
        medians = [np.median(drawn[part]) for part in parts]
        add_line(plot.canvas, Line("median", middles, medians, BLACK, width=1, panel=panel))
    slope, low, high = plot.y.at(pl.Series([found.slope_per_second, found.low, found.high]))
    places = [0, len(known) // 2, len(known) - 1]
    from_middle = seconds - seconds[places[1]]
    level = np.median(drawn - slope * from_middle)
    flattest, steepest = (level + end * from_middle[places] for end in (low, high))
    times, shade = plot.time.at(known["time"][places]), translucent(BLUE, _BAND_OPACITY)
    edges = np.minimum(flattest, steepest), np.maximum(flattest, steepest)
    plot.canvas.add(Band("interval of the slope", times, *edges, shade, panel=panel))
    line = level + slope * from_middle[places]
    plot.canvas.add(Line("trend", times, line, BLUE, width=2, panel=panel))
    if np.ptp(edges) > _WIDEST_BAND * np.ptp(drawn) > 0:
        plot.show_only(np.append(drawn, line), panel)


def _add_changes(plot: _Plot, changes: pl.DataFrame, times: pl.Series, panel: int) -> None:
    """Add the levels between some changes of a series with these times, and their intervals."""
    if len(changes):
        first, last = plot.time.at(times.drop_nulls().sort()[[0, -1]])
        x = np.concatenate([[first], plot.time.at(changes["time"]), [last]])
        levels = pl.Series(
            [changes["before"][0], *changes["after"], changes["after"][-1]], dtype=pl.Float64
        )
        steps = Steps("level", x, plot.y.at(levels), BLUE, width=2, unit=plot.y.unit)
        plot.canvas.add(replace(steps, panel=panel))
    _shade(plot, changes["low"], changes["high"], panel)


def _shade(plot: _Plot, starts: pl.Series, ends: pl.Series, panel: int) -> None:
    colour = translucent(RED, _BAND_OPACITY)
    for start, end in zip(plot.time.at(starts), plot.time.at(ends), strict=True):
        plot.canvas.annotate(period(start, end, colour, outline=colour, panel=panel))


def _are_named(series: pl.DataFrame, about: About) -> bool:
    return "series" in about.groups and are_named_series(series) and about.series is not None


def _for_panels(
    series: pl.DataFrame, found: pl.DataFrame, about: About
) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return named series and their findings with the unit in each name, and others as they are.

    Only some series get a panel, so these are those with a finding, and first what users see.
    """
    if not _are_named(series, about):
        return series, found
    if len(found):
        series = series.filter(pl.col("series").is_in(found["series"].implode()))
    with_unit = pl.format("{} ({})", "series", "unit")
    name = pl.when(pl.col("unit") == "").then("series").otherwise(with_unit).alias("series")
    return series.with_columns(name), found.with_columns(name)


def _have_failed(rows: pl.DataFrame) -> Numbers:
    """Return which rows are calls that failed; none if the rows have no such outcomes."""
    outcomes = rows["outcome"] if rows.schema.get("outcome") == pl.String else pl.Series([""])
    if "ok" not in outcomes and not outcomes.is_in(OUTCOMES).all(ignore_nulls=False):
        return np.zeros(len(rows), dtype=bool)
    return outcomes.ne_missing("ok").to_numpy().copy()


def _in_panels(
    title: str, rows: pl.DataFrame, about: About, *, has_scores: bool = False
) -> tuple[_Plot, list[Group]]:
    """Return a plot with a panel for each group, and the groups; scores get a further panel."""
    parts = parts_of(rows, about.groups)
    groups = [Group(name, part, GREY) for name, part in parts[:_MOST_PANELS]]
    headings = [_label(group.name, group.rows) for group in groups]
    plot = _Plot(title, rows, about, [*headings, ""] if has_scores else headings)
    if len(groups) < len(parts):
        failed = sum(int(_have_failed(part).sum()) for _, part in parts[len(groups) :])
        others = f"; the others have {count_text(failed, 'failure')}" * bool(failed)
        plot.canvas.notes.append(f"the first {len(groups)} of {len(parts)} groups{others}")
    return plot, groups
