"""`analytics.anomalies` for calls: the findings of `lab.anomalies`, with a row for each period."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies import wording
from foundation_lab.analytics.analyses.anomalies.analysis import Summary, Verdict, judge
from foundation_lab.analytics.analyses.anomalies.findings import ERROR_RATE, RISE, Findings
from foundation_lab.analytics.analyses.anomalies.stream_anomalies import (
    after_drain,
    blocks_for,
    calls_of,
    is_late,
    search_work,
)
from foundation_lab.analytics.analyses.anomalies.unusual_periods import (
    COLUMNS,
    FAILING,
    ROW,
    Calls,
    describe_periods,
    drop_nested,
    periods_of_calls,
    positions_by_group,
)
from foundation_lab.analytics.arguments import group_columns
from foundation_lab.analytics.explore.query import Query, Scope
from foundation_lab.analytics.explore.study import Study, Variant
from foundation_lab.analytics.explore.subjects import Label
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.frames_api.detection.captions import formatter_of
from foundation_lab.analytics.frames_api.detection.sources import (
    IS_MAIN,
    MOVED,
    STREAM,
    StreamRows,
    streams_in,
    until_items_are_done,
    with_service_of_items,
)
from foundation_lab.analytics.outcomes import Outcome, is_large_change
from foundation_lab.analytics.stats.excursions import MOST_BLOCKS
from foundation_lab.analytics.subjects import (
    note_on_messages,
    note_on_other_work,
    note_on_overdue,
    unmixed,
)
from foundation_lab.errors import warn
from foundation_lab.formatting import count_text
from foundation_lab.presentation.values import NUMBER, SECONDS
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import (
    MESSAGES,
    REQUESTS,
    SESSIONS,
    kind_of_rows,
    work_named,
)

_MAIN_COLUMNS: Final = (*list(COLUMNS)[:9], "correlation_id")
"""The columns that a notebook shows."""

_OF_STREAM: Final[dict[str, Any]] = {
    STREAM: pl.String,
    "stream_duration": pl.Float64,
    "stream_error_ratio": pl.Float64,
}
"""The columns that say in which stream a period is clearest."""

_IS_BACKLOG: Final = "__is_backlog"
"""The key of a row that says whether ordinary queueing can explain its period."""

_Row = dict[str, Any]


class _Searched(NamedTuple):
    """A stream, a group or all calls, with a row for each of its `periods`."""

    label: Label
    calls: Calls
    findings: Findings
    periods: list[_Row]
    is_main: bool = True


class _Found(NamedTuple):
    """The rows of a result, its streams or groups, their pool, and the plotted rows."""

    rows: list[_Row]
    subjects: list[_Searched]
    pools: list[_Searched]
    series: pl.DataFrame


def find_unusual_periods(frame: Rows[Frame], by: str | Sequence[str], time: str) -> Frame:
    """Return the result of `anomalies` for calls."""
    work = with_service_of_items(frame, unmixed(frame, by, with_peers=True))
    timed: Timed[Frame] = Timed.of(work, time, "duration")
    groups = group_columns(timed.rows, by, reserved=list(COLUMNS))
    timed = timed.in_time_order()
    calls = drop_nested(timed.rows, groups)
    kind = kind_of_rows(calls)
    plural = "calls" if kind is None else (SESSIONS if kind.name == SESSIONS.name else kind).plural
    title = "Unusual periods" if kind is None else f"Unusual periods of {plural}"
    timed = timed.of_rows(calls).used_by("anomalies", title, groups, keeps_series=True)

    rows, subjects, pools, series = (
        _of_groups(timed, groups) if groups else _of_streams(timed, frame)
    )
    keys = {name: calls.schema[name] for name in groups}
    found = pl.DataFrame(rows, keys | COLUMNS | {ROW: pl.UInt32} | ({} if groups else _OF_STREAM))
    if found.is_empty() and kind is None and isinstance(frame, Recording):
        _warn_of_other_periods(frame, groups)

    timed = _concluded(timed, frame, _verdict(subjects, pools, timed), rows)
    series = timed.with_given_times(series.sort("time", maintain_order=True), "time")
    is_split = len(subjects) > 1 and not groups
    shown = (*groups, *_MAIN_COLUMNS, *(_OF_STREAM if is_split else ()))
    about = replace(timed.about, series=series, time="time", main_columns=shown)
    timed = replace(timed, about=about)

    figures = found.select(*groups, *COLUMNS)
    worst_calls = timed.as_given(calls.select(pl.all().gather(found[ROW])))
    worst_calls = worst_calls.drop(figures.columns, strict=False)
    added = [] if groups else [found[name] for name in _OF_STREAM if name not in calls.columns]
    found = pl.DataFrame([*figures, *worst_calls, *added])
    lengths = ["duration", "baseline", "spread", "stream_duration"]
    seconds = [name for name in lengths if timed.about.is_seconds and name in found.columns]
    result: Frame = timed.converted(found, "time", "end", seconds=seconds)
    return result


def largest_anomaly(streams: list[StreamRows], timed: Timed[Any], *, must_fail: bool) -> str | None:
    """Describe the largest anomaly of some streams, or of their error rates, if it is large."""
    for entry in _verdict(_search_streams(streams, timed, None), [], timed).entries:
        is_wanted = entry.anomaly.kind == ERROR_RATE or not must_fail
        if is_wanted and entry.anomaly.is_large and entry.anomaly.outcome is Outcome.FOUND:
            return wording.describe(entry)
    return None


# -- The search ------------------------------------------------------------------------------------


def _of_groups(timed: Timed[Any], groups: Sequence[str]) -> _Found:
    every, rows, subjects = _calls(timed.rows, timed, []), [], []
    positions = positions_by_group(timed.rows, groups, every.order())
    moved = np.full(len(every), "", dtype="U4")
    for key, members in positions.items():
        own = _search(timed, _label(timed, key), every[members], None, len(positions))
        subjects.append(own)
        names = dict(zip(groups, key, strict=True))
        rows += [names | row | {ROW: int(members[row[ROW]])} for row in own.periods]
        moved[members] = _moved(own)
    series = _plotted(every).with_columns(*timed.rows.select(groups), pl.Series(MOVED, moved))
    return _Found(sorted(rows, key=lambda row: row["time"]), subjects, [], series)


def _of_streams(timed: Timed[Any], source: Any) -> _Found:
    every = until_items_are_done(streams_in(source, timed.rows))
    streams = [own for own in every if own.is_main or timed.name == "time"]
    horizon = source.horizon if isinstance(source, Recording) and timed.name == "time" else None
    subjects = _search_streams(streams, timed, horizon)
    main = [own for own in streams if own.is_main]
    kind = kind_of_rows(timed.rows) or REQUESTS
    if len(main) == 1 and main[0].rows["sequence"].equals(timed.rows["sequence"]):
        whole = subjects[streams.index(main[0])]
    else:
        label = _label(timed, (wording.pool_name(kind.noun) if streams else kind.name,))
        whole = _search(
            timed, label, _calls(timed.rows, timed, main), horizon, max(len(streams), 1)
        )
    rows = _combine(whole, subjects, len(timed.rows))

    drawn = [own for own in subjects if own.is_main or own.findings.anomalies]
    series = pl.concat(
        _plotted(own.calls).with_columns(
            **{
                STREAM: pl.lit(own.label.name),
                IS_MAIN: pl.lit(own.is_main),
                MOVED: pl.lit(_moved(own)),
            }
        )
        for own in (drawn if len(drawn) > 1 else [whole])
    )
    series = series if len(drawn) > 1 else series.drop(STREAM, IS_MAIN)
    return _Found(rows, subjects or [whole], [whole], series)


def _search_streams(
    streams: list[StreamRows], timed: Timed[Any], horizon: tuple[float, float] | None
) -> list[_Searched]:
    searched = []
    for stream in streams:
        label, calls = _label(timed, (stream.name,)), _calls(stream.rows, timed, [stream])
        if stream.whole and not stream.is_main:
            label = label._replace(noun=stream.whole.noun)
        blocks = MOST_BLOCKS if len(stream.rows) == len(timed.rows) else blocks_for(len(streams))
        own = _search(timed, label, calls, horizon, len(streams), blocks=blocks)
        searched.append(own._replace(is_main=stream.is_main))
    return searched


def _label(timed: Timed[Any], key: tuple[Any, ...]) -> Label:
    noun = (kind_of_rows(timed.rows) or REQUESTS).noun
    return Label(key, noun, unit=SECONDS if timed.about.is_seconds else NUMBER)


def _calls(rows: pl.DataFrame, timed: Timed[Any], streams: Sequence[StreamRows]) -> Calls:
    """Return the calls in some rows, followed by the unfinished work of their streams."""
    ended = Calls.of_rows(rows, timed.name, has_dates=timed.origin is not None)
    unfinished = [
        calls_of(work[work.is_open], 0 if work.late is None else _main_route(own.rows))
        for own in streams
        if own.whole and timed.name == "time" and len(work := own.whole.pieces)
    ]
    return Calls.joined([ended, *unfinished])


def _main_route(rows: pl.DataFrame) -> int:
    """Return the route to compare drained calls with. Among themselves, they would look normal."""
    routes, counts = np.unique(Calls.of_rows(rows).route, return_counts=True)
    return int(routes[counts.argmax()]) if len(routes) else 0


def _search(
    timed: Timed[Any],
    label: Label,
    calls: Calls,
    horizon: tuple[float, float] | None,
    subjects: int,
    *,
    blocks: int = MOST_BLOCKS,
) -> _Searched:
    if horizon is None or np.isinf(horizon[1]):
        times = np.append(calls.start, calls.end[np.isfinite(calls.end)])
        horizon = (float(times.min()), float(times.max())) if len(calls) else (0.0, 0.0)
    search = partial(
        search_work,
        horizon=horizon,
        subjects=subjects,
        blocks=blocks,
        backdrop=timed.about.backdrop,
    )
    findings, periods, order = search(calls)
    described = after_drain(calls)
    if (late := is_late(calls)).any():
        # The rows describe work that ended within the run, unless only drained work is unusual.
        within = search(replace(calls, duration=np.where(late, np.nan, calls.duration)))
        if within.periods:
            described, periods, order = calls, within.periods, within.order
    is_found = any(each.outcome is Outcome.FOUND for each in findings.anomalies)
    is_backlog = not is_found and any(each.may_be_backlog for each in findings.anomalies)
    rows = [
        row | {ROW: int(order[row[ROW]]), _IS_BACKLOG: is_backlog}
        for row in describe_periods(described[order], periods)
    ]
    return _Searched(label, calls, findings, sorted(rows, key=lambda row: row["time"]))


# -- The result ------------------------------------------------------------------------------------


def _combine(whole: _Searched, streams: list[_Searched], ended: int) -> list[_Row]:
    """Return the periods of all calls, and then those that only one stream shows."""
    of_streams = [(own, period) for own in streams for period in own.periods]
    rows = []
    for period in whole.periods:
        within = [(own, each) for own, each in of_streams if own.is_main and _overlap(each, period)]
        # A single stream may also have a neighbouring period that touches this one.
        same = [
            pair for pair in within if all(pair[1][key] == period[key] for key in ("time", "end"))
        ]
        clearest = max(same or within, key=lambda pair: pair[1]["score"], default=None)
        row = period | {ROW: period[ROW] if period[ROW] < ended else None}
        rows.append(row if clearest is None else row | _figures_of_stream(*clearest))
    for own, period in sorted(of_streams, key=lambda pair: pair[1]["time"]):
        intervals = ({"time": each.start, "end": each.end} for each in own.findings.anomalies)
        is_listed = FAILING in period["finding"] or not period[_IS_BACKLOG]
        is_found = is_listed and any(_overlap(period, each) for each in intervals)
        is_reported = is_found or is_large_change(period["baseline"] or 0, period["duration"] or 0)
        if is_reported and not any(_overlap(period, shared) for shared in whole.periods):
            rows.append(
                period | _figures_of_stream(own, period) | {"episode": len(rows), ROW: None}
            )
    return rows


def _overlap(first: _Row, second: _Row) -> bool:
    return bool(first["time"] <= second["end"] and second["time"] <= first["end"])


def _figures_of_stream(stream: _Searched, period: _Row) -> _Row:
    figures = stream.label.name, period["duration"], period["error_ratio"]
    return dict(zip(_OF_STREAM, figures, strict=True))


def _moved(subject: _Searched) -> str:
    """Return the latency metric that moved most."""
    delays = [each for each in subject.findings.anomalies if each.kind == RISE]
    return max(delays, key=lambda each: each.size).metric if delays else "p50"


def _plotted(calls: Calls) -> pl.DataFrame:
    columns = {"time": calls.start, "duration": calls.duration, "outcome": calls.failed}
    outcome = pl.when(outcome=0).then(pl.lit("ok")).otherwise(pl.lit("error"))
    return (
        pl.DataFrame(columns, nan_to_null=True).drop_nulls("outcome").with_columns(outcome=outcome)
    )


def _verdict(subjects: list[_Searched], pools: list[_Searched], timed: Timed[Any]) -> Verdict:
    summary = Summary(
        {own.label: own.findings for own in subjects}, {own.label: own.findings for own in pools}
    )
    variant = Variant(0, "", "", Scope((), (0, 0), formatter_of(timed)), [summary])
    return judge(Study(Query(), [variant], pl.DataFrame()))


def _concluded(
    timed: Timed[Frame], source: Any, verdict: Verdict, periods: list[_Row]
) -> Timed[Frame]:
    """Return the calls with the headline, outcome, cautions and notes of their result."""
    overdue = note_on_overdue(unmixed(source, timed.about.groups, with_peers=True))
    has_stuck_work = (
        isinstance(source, Recording) and not timed.about.groups and timed.name == "time"
    )
    missing = [] if has_stuck_work else overdue
    headline, outcome = wording.headline(verdict), verdict.outcome
    if periods and outcome is not Outcome.FOUND:
        # Either one operation was slow but not its stream, or a backlog may have formed by chance.
        headline, outcome = count_text(len(periods), "unusual period"), Outcome.FOUND
        if all(row[_IS_BACKLOG] for row in periods):
            headline, outcome = wording.unproven(headline), Outcome.UNDECIDED
    elif missing and outcome is Outcome.NOT_FOUND:
        headline, outcome = wording.STUCK_WORK_IS_MISSING, Outcome.UNDECIDED
    notes = [note for note in timed.about.notes if note not in overdue]
    notes += [] if periods else wording.footer(verdict)
    notes += note_on_other_work(source) or note_on_messages(source)
    about = replace(
        timed.about,
        lead=(headline,),
        outcome=outcome,
        cautions=(*missing, *wording.cautions(verdict)),
        notes=tuple(dict.fromkeys(notes)),
    )
    return replace(timed, about=about)


def _warn_of_other_periods(recording: Recording, groups: Sequence[str]) -> None:
    """Warn if messages or services of imported traces have a period; a script prints no caption."""
    if not imported_calls(recording):
        return
    messages = work_named(recording, MESSAGES.name).ended
    if len(periods_of_calls(messages, ["service"])):
        warn(
            "The calls have no unusual periods, but a consumer's messages do. To see them, pass "
            f"recording.work({MESSAGES.name!r}) with by='service'."
        )
    elif not groups and recording.calls["parent"].count():
        found = periods_of_calls(unmixed(recording, "service", with_peers=True), ["service"])
        if names := sorted(map(str, set(found["service"]))):
            warn(
                "The requests as a whole have no unusual periods, but calls to "
                f"{', '.join(names)} do. To see them, pass by='service'."
            )
