"""The periods in which calls were slower or failed more often than usual; see `anomalies`."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple, cast

import numpy as np
import polars as pl
from numpy.lib.stride_tricks import sliding_window_view

from foundation_lab.analytics.arguments import group_columns
from foundation_lab.analytics.floats import Numbers
from foundation_lab.analytics.frames import Frame, Rows, Timed, as_polars
from foundation_lab.analytics.series.excursions import (
    FEWEST_AFFECTED,
    FEWEST_VALUES,
    Scale,
    find_excursions,
    fit_drift,
)
from foundation_lab.analytics.series.gaps import find_gaps, waits_through
from foundation_lab.analytics.subjects import (
    lack_of_calls,
    note_on_messages,
    note_on_other_work,
    unmixed,
)
from foundation_lab.clock import Clock
from foundation_lab.errors import warn
from foundation_lab.formatting import count_text, duration_text, share_text
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import MESSAGES, SESSIONS, kind_of_rows, work_named

NORMAL_MAD: Final = 1.4826
"""Standard deviation of a normal distribution, divided by its median absolute deviation."""

_OF_DURATIONS: Final = Scale(least_rise=math.log(1.25), huge_rise=math.log(10), least_noise=0.01)
"""For logarithms: a quarter more is noticed, and a queue at 90 % seldom reaches ten times."""

_OF_FAILURES: Final = Scale(least_rise=0.01, huge_rise=0.5, least_noise=0.1)
"""For shares: the least noise is that of 1 % of failures, so that a few are no period."""

_OF_STALLS: Final = _OF_DURATIONS._replace(least_rise=_OF_DURATIONS.huge_rise)
"""For calls in the order of their ends, where the slower ones gather by chance, too."""

_FREEZE_FACTOR: Final = 3
"""By which factor a freeze exceeds all gaps around it. A log of whole seconds has gaps of a second
everywhere, and may show a freeze of five seconds as one of less than four."""

_SHORTEST: Final = 1e-6
"""The seconds that replace a duration of 0, which has no logarithm."""

_NOTABLE_DRIFT: Final = 1.5
"""The factor of a steady change that the caption mentions; smaller ones are often chance."""

_MOST_SENTENCES: Final = 4

_ROUTE: Final = ("service", "operation", "protocol", "model")
"""The columns whose values each have their own usual duration."""

_COLUMNS: Final[dict[str, Any]] = {
    "time": pl.Float64,
    "end": pl.Float64,
    "finding": pl.String,
    "count": pl.Int64,
    "duration": pl.Float64,
    "baseline": pl.Float64,
    "error_ratio": pl.Float64,
    "usual_error_ratio": pl.Float64,
    "score": pl.Float64,
    "episode": pl.Int64,
    "is_start": pl.Boolean,
    "spread": pl.Float64,
    "points": pl.Int64,
}

_MAIN_COLUMNS: Final = (*list(_COLUMNS)[:9], "correlation_id")
"""The columns that a notebook shows."""

_ROW, _END, _FAILED, _SLOWNESS = "__row", "__end", "__failed", "__slowness"

IS_OK: Final = pl.col("outcome").cast(pl.String).eq_missing("ok")
"""Whether a call has succeeded."""


class _Period(NamedTuple):
    """The numbers of some calls in the order of their starts, and what is unusual about them."""

    calls: Numbers
    score: float
    findings: frozenset[str]

    @property
    def begin(self) -> int:
        return int(self.calls[0])

    @property
    def end(self) -> int:
        return int(self.calls[-1]) + 1


def holds_calls(frame: Rows[Frame]) -> bool:
    """Return whether a frame or a recording has calls or other work as its rows."""
    rows, _ = as_polars(frame)
    has_columns = {"sequence", "start", "duration", "outcome"} <= set(rows.columns)
    return has_columns and not lack_of_calls(frame)


def find_unusual_periods(frame: Rows[Frame], by: str | Sequence[str], time: str) -> Frame:
    """Return the result of `anomalies` for calls."""
    timed: Timed[Frame] = Timed.of(unmixed(frame, by, with_peers=True), time, "duration")
    groups = group_columns(timed.rows, by, reserved=list(_COLUMNS))
    timed = timed.in_time_order()
    calls = _drop_nested(timed.rows, groups).with_row_index(_ROW)
    by_start = _order_by_start(calls, timed.name, has_dates=timed.origin is not None)
    calls = calls.drop(_ROW)
    kind = kind_of_rows(calls)
    plural = "calls" if kind is None else (SESSIONS if kind.name == SESSIONS.name else kind).plural
    title = "Unusual periods" if kind is None else f"Unusual periods of {plural}"
    timed = timed.of_rows(calls).used_by("anomalies", title, groups, keeps_series=True)

    found, drifts, too_small = _periods_by_group(by_start, groups)
    found = found.sort("time", maintain_order=True)

    notes = _list_periods(found, timed) if drifts else []
    if too_small or not drifts:
        subject = count_text(too_small, "group") if groups else "these rows"
        notes.append(
            f"{subject} cannot be judged: it takes {FEWEST_VALUES} {plural} to see the usual"
        )
    if max(drifts, default=0.0) > math.log(_NOTABLE_DRIFT):
        notes.append("a steady change of the durations counts as usual; analytics.trend shows it")
    series = cast("pl.DataFrame", timed.about.series).with_columns(calls["outcome"])
    starts = timed.with_given_times(by_start.select("time"), "time")
    series = series[by_start[_ROW]].with_columns(starts).sort("time", maintain_order=True)
    timed = replace(timed, about=replace(timed.about, series=series, time="time"))
    # The first note is also that of the plot, so the findings come before all others.
    notes += [*timed.about.notes, *(note_on_other_work(frame) or note_on_messages(frame))]
    if found.is_empty() and kind is None and isinstance(frame, Recording):
        _warn_of_other_periods(frame, groups)
    timed = replace(timed, about=replace(timed.about, notes=tuple(notes)))
    timed = replace(timed, about=replace(timed.about, main_columns=(*groups, *_MAIN_COLUMNS)))
    worst_calls = timed.as_given(calls[found[_ROW]]).drop(found.columns, strict=False)
    found = pl.DataFrame([*found.drop(_ROW), *worst_calls])
    seconds = ["duration", "baseline", "spread"] if timed.about.is_seconds else []
    result: Frame = timed.converted(found, "time", "end", seconds=seconds)
    return result


def periods_of_calls(calls: pl.DataFrame, groups: Sequence[str] = ()) -> pl.DataFrame:
    """Return the same periods for a recording's calls, as if each group were given alone."""
    outermost = _drop_nested(calls, groups).with_row_index(_ROW)
    by_start = _order_by_start(outermost, "time", groups, has_dates=False)
    found, _, _ = _periods_by_group(by_start, groups)
    return found.drop(_ROW)


# -- private ---------------------------------------------------------------------------------------


def _warn_of_other_periods(recording: Recording, groups: Sequence[str]) -> None:
    """Warn if messages or services of imported traces have a period; a script prints no caption."""
    if not imported_calls(recording):
        return
    messages = work_named(recording, MESSAGES.name).ended
    if len(periods_of_calls(messages, ["service"])):
        warn(
            "the calls have no unusual period, but the messages of a consumer do; give "
            f"recording.work({MESSAGES.name!r}) with by='service'"
        )
    elif not groups and recording.calls["parent"].count():
        found = periods_of_calls(unmixed(recording, "service", with_peers=True), ["service"])
        if names := sorted(map(str, set(found["service"]))):
            warn(
                f"the requests as a whole have no unusual period, but the calls of "
                f"{', '.join(names)} do; give by='service'"
            )


def _drop_nested(calls: pl.DataFrame, groups: Sequence[str]) -> pl.DataFrame:
    """Return the calls that are not part of another call of their group."""
    if "parent" not in calls.columns or not calls["parent"].count():
        return calls
    enclosing = calls.select(*groups, parent=pl.col("sequence").cast(calls.schema["parent"]))
    keys = [*groups, "parent"]
    return calls.join(enclosing, on=keys, how="anti", nulls_equal=True, maintain_order="left")


def _order_by_start(
    calls: pl.DataFrame, time: str, groups: Sequence[str] = (), *, has_dates: bool
) -> pl.DataFrame:
    """Return the calls in the order in which they began, with that moment as their `time`.

    After a freeze, all waiting calls end together, so their ends would not show when it began.
    """
    end = pl.col("time").cast(pl.Float64)
    duration = pl.col("duration").cast(pl.Float64)
    duration = pl.when(duration.is_finite()).then(duration).otherwise(0).clip(0)
    if time == "start":
        start, end = end, end + duration
    elif time != "time":  # the user chose another clock
        start = end
    elif calls.schema["start"].is_numeric() and not has_dates:
        start = pl.col("start").cast(pl.Float64).fill_nan(None).fill_null(end)
    else:
        start = end - duration
    # A log begins with an end. Of the calls that began earlier, it has only the slow ones.
    place = pl.when(pl.col("time") >= _within(groups, pl.min(_END))).then("time").otherwise(_END)
    return calls.with_columns(end.alias(_END), time=start).sort(place, maintain_order=True)


def _within(groups: Sequence[str], figure: pl.Expr) -> pl.Expr:
    return figure.over(groups) if groups else figure


def _periods_by_group(
    calls: pl.DataFrame, groups: Sequence[str]
) -> tuple[pl.DataFrame, list[float], int]:
    """Return the periods, the drift of each group that was judged, and the number of the others.

    The columns are prepared for all groups at once, so a group without a period needs no query.
    """
    is_measured = IS_OK & pl.col("duration").cast(pl.Float64).is_finite().fill_null(value=False)
    measured = calls.select(is_measured).to_series()
    slowness = np.full(len(calls), np.nan)
    slowness[measured.to_numpy()] = _relate_to_routes(calls.filter(measured), groups)
    calls = calls.with_columns(
        (~IS_OK).cast(pl.Float64).alias(_FAILED), pl.Series(_SLOWNESS, slowness)
    )
    parts = calls.partition_by(groups, maintain_order=True) if groups else [calls]
    judged = [part for part in parts if len(part) >= FEWEST_VALUES]
    rows, drifts = [], []
    for part in judged:
        key = [part.item(0, name) for name in groups]
        periods, drift = _find_periods(part)
        rows += [(*key, *row) for row in _describe_periods(part, periods)]
        drifts.append(drift)
    schema = {name: calls.schema[name] for name in groups} | _COLUMNS | {_ROW: pl.UInt32}
    return pl.DataFrame(rows, schema=schema, orient="row"), drifts, len(parts) - len(judged)


def _find_periods(calls: pl.DataFrame) -> tuple[list[_Period], float]:
    """Return the periods of one group, and the logarithm of the steady change of its durations."""
    failures, slowness = calls[_FAILED].to_numpy(), calls[_SLOWNESS].to_numpy()
    periods = [
        _Period(np.arange(begin, end), score, frozenset({"failing"}))
        for begin, end, score in find_excursions(failures, _OF_FAILURES)
    ]
    numbers = np.flatnonzero(~np.isnan(slowness))
    slowness = slowness[numbers]
    drift = fit_drift(slowness)
    change = float(np.ptp(drift)) if len(drift) else 0.0
    if change >= _OF_DURATIONS.huge_rise:  # an overload, which is not usual
        drift, change = np.zeros(len(drift)), 0.0
    for begin, end, score in find_excursions(slowness - drift, _OF_DURATIONS):
        inside = np.arange(numbers[begin], numbers[end - 1] + 1)
        periods.append(_Period(inside, score, frozenset({"slow"})))
    for stall in (*_find_freezes(calls), *_find_releases(calls, numbers, slowness - drift)):
        if not any(each.begin < stall.end and stall.begin < each.end for each in periods):
            periods.append(stall)
    return _merge_overlaps(periods), change


def _find_freezes(calls: pl.DataFrame) -> Iterator[_Period]:
    """Yield the far slower calls during which no other began, although many were due.

    If a system with few users freezes, each user has only one slow call.
    """
    starts = calls["time"].sort().to_numpy()
    for gap in find_gaps(starts, starts, np.ones(len(starts)), _FREEZE_FACTOR):
        slowness = _relate_to_routes(calls)
        has_waited = calls.select(waits_through(gap.start, gap.end, pl.col("time"), pl.col(_END)))
        is_frozen = has_waited.to_series().to_numpy() & (slowness >= _OF_STALLS.least_rise)
        if len(frozen := np.flatnonzero(is_frozen)):
            others = slowness[np.isfinite(slowness) & ~is_frozen]
            noise = max(float(others.std()), _OF_STALLS.least_noise)
            score = float(slowness[frozen].mean()) * math.sqrt(len(frozen)) / noise
            succeeded = calls[frozen].select(IS_OK).to_series()
            yield _Period(frozen, score, frozenset("slow" if ok else "failing" for ok in succeeded))


def _find_releases(calls: pl.DataFrame, numbers: Numbers, slowness: Numbers) -> Iterator[_Period]:
    """Yield the far slower calls that ended together, as when a lock is released.

    By their starts, they lie among calls of usual length. As with failures, less than 1 % of those
    calls is no period: lasting connections also end together, at a restart.

    Args:
        calls: All calls of a group.
        numbers: Those of them that succeeded.
        slowness: The result of `_relate_to_routes` for these.
    """
    if len(slowness) < FEWEST_VALUES:
        return
    by_end = np.argsort(calls[_END].to_numpy()[numbers], kind="stable")
    values = slowness[by_end]
    if sliding_window_view(values, FEWEST_AFFECTED).mean(axis=1).max() < _OF_STALLS.least_rise:
        return  # this saves the second search in most groups
    for begin, end, score in find_excursions(values, _OF_STALLS):
        period = _Period(np.sort(numbers[by_end[begin:end]]), score, frozenset({"slow"}))
        if end - begin >= _OF_FAILURES.least_rise * (period.end - period.begin):
            yield period


def _relate_to_routes(calls: pl.DataFrame, groups: Sequence[str] = ()) -> np.ndarray:
    """Return the logarithm of each duration, less the median of its route in its group.

    So a time with more calls of a slow route is no slow period. Rare routes share one median.
    """
    logarithm = pl.col("duration").cast(pl.Float64).clip(lower_bound=_SHORTEST).log()
    usual = _within(groups, logarithm.median())
    if route := [name for name in _ROUTE if name in calls.columns and name not in groups]:
        is_frequent = pl.len().over([*groups, *route]) >= FEWEST_VALUES
        usual = (
            pl.when(is_frequent).then(logarithm.median().over([*groups, *route])).otherwise(usual)
        )
    return calls.select(logarithm - usual).to_series().to_numpy()


def _merge_overlaps(periods: list[_Period]) -> list[_Period]:
    """Return the periods in their order; those that touch become one."""
    merged: list[_Period] = []
    for period in sorted(periods, key=lambda each: each.begin):
        if not merged or period.begin > merged[-1].end:
            merged.append(period)
            continue
        last = merged[-1]
        both, score = np.union1d(last.calls, period.calls), max(last.score, period.score)
        merged[-1] = _Period(both, score, last.findings | period.findings)
    return merged


def _describe_periods(calls: pl.DataFrame, periods: list[_Period]) -> list[tuple[Any, ...]]:
    """Return a row with the values of `_COLUMNS` for each period, and its most unusual call.

    That is its slowest call; if calls failed in the period, the slowest of these.
    """
    if not periods:
        return []
    is_usual = np.ones(len(calls), dtype=bool)
    for period in periods:
        is_usual[period.calls] = False
    seconds = pl.col("duration").cast(pl.Float64).fill_nan(None)
    figures = seconds.filter(IS_OK).median(), (~IS_OK).mean()
    usual = calls.select("duration", "outcome").filter(is_usual)
    baseline, usual_errors = usual.select(figures).row(0)
    spread = usual.select(NORMAL_MAD * (seconds.filter(IS_OK) - figures[0]).abs().median()).item()
    rows = []
    for number, period in enumerate(periods):
        inside = calls[period.calls]
        duration, errors = inside.select(figures).row(0)
        when = inside["time"].min(), inside[_END].max()
        what = " and ".join(sorted(period.findings, reverse=True)), len(inside)
        how_much = duration, baseline, errors, usual_errors, period.score
        keys = [~IS_OK, seconds] if "failing" in period.findings else [IS_OK, seconds]
        worst = inside.select(pl.col(_ROW).sort_by(keys, maintain_order=True).last()).item()
        rows.append((*when, *what, *how_much, number, True, spread, len(usual), worst))
    return rows


def _list_periods(found: pl.DataFrame, timed: Timed[Any]) -> list[str]:
    """Return a sentence for each of the clearest periods."""
    if found.is_empty():
        return ["no period was unusually slow or had unusually many failures"]
    clock = Clock.of(timed.origin or timed.about.start, timed.rows["time"][-1])
    as_text = duration_text if timed.about.is_seconds else "{:.3g}".format
    clearest = found.sort("score", descending=True, maintain_order=True).head(_MOST_SENTENCES)
    sentences = []
    for row in clearest.sort("time", maintain_order=True).iter_rows(named=True):
        facts = []
        if "slow" in row["finding"]:
            usual = as_text(row["baseline"] or 0.0)
            facts.append(f"the median was {as_text(row['duration'])} instead of {usual}")
        if "failing" in row["finding"]:
            usual = share_text(row["usual_error_ratio"] or 0.0)
            facts.append(f"{share_text(row['error_ratio'])} failed instead of {usual}")
        group = " ".join(str(row[name]) for name in timed.about.groups)
        when = f"from {clock.period(row['time'], row['end'])}"
        if timed.about.in_model_time:
            when = f"from time {row['time']:,g} to {row['end']:,g}"
        where = f"in {group}, " if group else ""
        sentences.append(f"{where}{when}, {' and '.join(facts)}")
    if len(found) > len(clearest):
        sentences.append(f"these are the clearest of {len(found):,} periods")
    return sentences
