"""The result of `anomalies` for calls: their unusual periods, and what each stream saw of them."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.arguments import group_columns
from foundation_lab.analytics.detection.sources import (
    IS_MAIN,
    STREAM,
    StreamRows,
    blocks_for,
    streams_in,
)
from foundation_lab.analytics.detection.words import MOST_SENTENCES, when
from foundation_lab.analytics.frames import Frame, Rows, Timed
from foundation_lab.analytics.outcomes import (
    Outcome,
    is_large_change,
    is_large_change_of_share,
    next_step,
    undecided,
)
from foundation_lab.analytics.series.excursions import FEWEST_AFFECTED, FEWEST_VALUES
from foundation_lab.analytics.series.unusual_periods import (
    COLUMNS,
    ROW,
    Group,
    Search,
    drop_nested,
    order_by_start,
    periods_of_calls,
    search_calls,
)
from foundation_lab.analytics.subjects import (
    note_on_messages,
    note_on_other_work,
    note_on_overdue,
    unmixed,
)
from foundation_lab.errors import warn
from foundation_lab.formatting import count_text, duration_text, share_text
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import MESSAGES, SESSIONS, kind_of_rows, work_named

_NOTABLE_DRIFT: Final = 1.5
"""The factor of a steady change that the caption mentions; smaller ones are often chance."""

_MAIN_COLUMNS: Final = (*list(COLUMNS)[:9], "correlation_id")
"""The columns that a notebook shows."""

_OF_STREAM: Final[dict[str, Any]] = {
    STREAM: pl.String,
    "stream_duration": pl.Float64,
    "stream_error_ratio": pl.Float64,
}
"""The columns that say in which stream a period is clearest."""

_WORDS: Final = "words"
"""The key of a period that says whose it is, as in "3 % of the ... failed"."""

_Row = dict[str, Any]


class _Searched(NamedTuple):
    """A stream, its work in the order of the starts, and what the search saw in it."""

    stream: StreamRows
    by_start: pl.DataFrame
    search: Search


def find_unusual_periods(frame: Rows[Frame], by: str | Sequence[str], time: str) -> Frame:
    """Return the result of `anomalies` for calls."""
    timed: Timed[Frame] = Timed.of(unmixed(frame, by, with_peers=True), time, "duration")
    groups = group_columns(timed.rows, by, reserved=list(COLUMNS))
    timed = timed.in_time_order()
    calls = drop_nested(timed.rows, groups)
    kind = kind_of_rows(calls)
    plural = "calls" if kind is None else (SESSIONS if kind.name == SESSIONS.name else kind).plural
    title = "Unusual periods" if kind is None else f"Unusual periods of {plural}"
    timed = timed.of_rows(calls).used_by("anomalies", title, groups, keeps_series=True)

    by_start = _by_start(calls, timed)
    search = search_calls(by_start, groups)
    streams = [] if groups else _search_streams(frame, timed, by_start, search)
    rows, stated = _combine(search.periods.sort("time", maintain_order=True), streams)
    found = pl.DataFrame(rows, {**search.periods.schema, **_OF_STREAM})
    if found.is_empty() and kind is None and isinstance(frame, Recording):
        _warn_of_other_periods(frame, groups)

    series = _drawn_calls(timed, by_start, streams, stated)
    timed = _concluded(timed, frame, stated, search, streams, plural=plural)
    is_split = len(streams) > 1
    shown = (*groups, *_MAIN_COLUMNS, *(_OF_STREAM if is_split else ()))
    about = replace(timed.about, series=series, time="time", main_columns=shown)
    timed = replace(timed, about=about)

    figures = found.drop(ROW, *_OF_STREAM)
    worst_calls = timed.as_given(calls.select(pl.all().gather(found[ROW])))
    worst_calls = worst_calls.drop(figures.columns, strict=False)
    added = [] if groups else [found[name] for name in _OF_STREAM if name not in calls.columns]
    found = pl.DataFrame([*figures, *worst_calls, *added])
    lengths = ["duration", "baseline", "spread", "stream_duration"]
    seconds = [name for name in lengths if timed.about.is_seconds and name in found.columns]
    result: Frame = timed.converted(found, "time", "end", seconds=seconds)
    return result


def clearest_period(streams: list[StreamRows], timed: Timed[Any], *, must_fail: bool) -> str | None:
    """Return a clause on the clearest large period of some streams, or only of their failures."""
    failures = (pl.col("outcome").cast(pl.String) != "ok").sum()
    periods = [
        period | {_WORDS: stream.words} | ({"finding": "failing"} if must_fail else {})
        for stream in streams
        if not must_fail or stream.rows.select(failures).item() >= FEWEST_AFFECTED
        for period in search_calls(
            _by_start(stream.rows, timed), (), blocks_for(streams)
        ).periods.to_dicts()
        if (_fails_far_more(period) if must_fail else _is_large(period))
    ]
    return _describe(max(periods, key=lambda period: period["score"]), timed) if periods else None


# -- Streams ---------------------------------------------------------------------------------------


def _by_start(calls: pl.DataFrame, timed: Timed[Any]) -> pl.DataFrame:
    has_dates = timed.origin is not None
    return order_by_start(calls.with_row_index(ROW), timed.name, has_dates=has_dates)


def _search_streams(
    source: Any, timed: Timed[Any], by_start: pl.DataFrame, of_all: Search
) -> list[_Searched]:
    streams, searched = streams_in(source, timed.rows), []
    for stream in streams:
        if stream.is_main and len(stream.rows) == len(by_start):
            searched.append(_Searched(stream, by_start, of_all))
        elif len(stream.rows) and (stream.is_main or timed.name == "time"):
            ordered = _by_start(stream.rows, timed)
            search = search_calls(ordered, most_blocks=blocks_for(streams))
            searched.append(_Searched(stream, ordered, search))
    return searched


def _combine(of_all: pl.DataFrame, streams: list[_Searched]) -> tuple[list[_Row], list[_Row]]:
    """Return the rows of the result, and the periods that its caption describes.

    The caption prefers the period of a stream, because the other streams dilute its figures.
    """
    of_streams = [
        period | {STREAM: stream.name, _WORDS: stream.words, IS_MAIN: stream.is_main}
        for stream, _, search in streams
        for period in search.periods.to_dicts()
    ]
    rows, stated = [], []
    for period in of_all.to_dicts():
        within = [own for own in of_streams if own[IS_MAIN] and _overlap(own, period)]
        # A single stream may also have a neighbouring period that touches this one.
        same = [
            own for own in within if (own["time"], own["end"]) == (period["time"], period["end"])
        ]
        clearest = max(same or within, key=lambda own: own["score"], default=None)
        rows.append(period if clearest is None else period | _figures_of_stream(clearest))
        stated += [period] if clearest is None else []
    shared, is_single = list(rows), len(streams) == 1
    for period in sorted(of_streams, key=lambda own: own["time"]):
        if is_single or any(_overlap(period, row) for row in shared):
            stated.append(period)
        elif _is_large(period):  # among many streams, some have a slight period by chance
            stated.append(period)
            rows.append(period | _figures_of_stream(period) | {"episode": len(rows), ROW: None})
    return rows, stated


def _overlap(first: _Row, second: _Row) -> bool:
    return bool(first["time"] <= second["end"] and second["time"] <= first["end"])


def _figures_of_stream(period: _Row) -> _Row:
    figures = period[STREAM], period["duration"], period["error_ratio"]
    return dict(zip(_OF_STREAM, figures, strict=True))


def _is_large(period: _Row) -> bool:
    is_slow = "slow" in period["finding"]
    is_far_slower = is_slow and is_large_change(period["baseline"] or 0.0, period["duration"])
    return is_far_slower or _fails_far_more(period)


def _fails_far_more(period: _Row) -> bool:
    shares = period["usual_error_ratio"] or 0.0, period["error_ratio"]
    return "failing" in period["finding"] and is_large_change_of_share(*shares)


def _drawn_calls(
    timed: Timed[Any], by_start: pl.DataFrame, streams: list[_Searched], stated: list[_Row]
) -> pl.DataFrame:
    """Return the rows for the plot; of other kinds of work, only streams that have a period."""
    columns = ["time", *timed.about.groups, "duration", "outcome"]
    series = by_start.select(*dict.fromkeys(columns))
    affected = {period.get(STREAM) for period in stated}
    drawn = [
        ordered.select(
            "time", pl.col("duration").cast(pl.Float64), pl.col("outcome").cast(str)
        ).with_columns(pl.lit(stream.name).alias(STREAM), pl.lit(stream.is_main).alias(IS_MAIN))
        for stream, ordered, _ in streams
        if stream.is_main or stream.name in affected
    ]
    if len(drawn) > 1:
        series = pl.concat(drawn)
    return timed.with_given_times(series.sort("time", maintain_order=True), "time")


# -- The caption -----------------------------------------------------------------------------------


def _concluded(
    timed: Timed[Frame],
    source: Any,
    stated: list[_Row],
    of_all: Search,
    streams: list[_Searched],
    *,
    plural: str,
) -> Timed[Frame]:
    """Return the calls with the outcome, the cautions and the notes of their result."""
    names = timed.about.groups
    groups = [(group, stream.words) for stream, _, search in streams for group in search.groups]
    groups = groups or [(group, "") for group in of_all.groups]
    doubts = [
        dict(zip(names, group.key, strict=True)) | group.undecided | {_WORDS: words}
        for group, words in groups
        if group.undecided
    ]
    is_judged = any(group.is_judged for group in of_all.groups)
    overdue = note_on_overdue(unmixed(source, names, with_peers=True))
    # Work that hangs is the largest effect of all, but has no row that a test could see.
    is_large = bool(stated or doubts or overdue or not is_judged)
    is_clear = any(
        group.has_clear_period for group in [*of_all.groups, *(own for own, _ in groups)]
    )
    outcome = Outcome.of(is_significant=bool(stated) and is_clear, is_large=is_large)

    cautions = [undecided(_describe(doubt, timed), source) for doubt in doubts[:MOST_SENTENCES]]
    if stated and not is_clear:
        tail = f"the slowest 1 % of the other {plural} were about as slow as those in the periods"
        cautions.append(f"undecided: {tail}; to decide, {next_step(source)}")
    cautions += [*overdue, *_on_usual_failures(groups, plural, names, has_periods=bool(stated))]
    notes = _list_periods(stated, timed)
    if outcome is Outcome.NOT_FOUND:
        notes = ["no period was unusually slow or had unusually many failures"]
    too_few = f"cannot be judged: it takes {FEWEST_VALUES} {plural} to see the usual"
    small = sum(not group.is_judged for group in of_all.groups)
    if not is_judged:
        subject = count_text(small, "group") if names else "these rows"
        cautions.append(f"{subject} {too_few}; {next_step(source)}")
    elif small:
        notes.append(f"{count_text(small, 'group')} {too_few}")
    drifting = [(group.drift, words) for group, words in groups if words and len(streams) > 1]
    drift, words = max(drifting, default=(0.0, ""))
    # Of many streams, a small one drifts a little by chance, so only a large change counts.
    if is_large_change(1.0, math.exp(drift)):
        cautions.append(
            f"the durations of the {words} change steadily by a factor of {math.exp(drift):.2g}, "
            "which counts as usual; analytics.trend shows it"
        )
    elif any(group.drift > math.log(_NOTABLE_DRIFT) for group in of_all.groups):
        notes.append("a steady change of the durations counts as usual; analytics.trend shows it")
    # The first note is also that of the plot, so the findings come before all others.
    notes += [note for note in timed.about.notes if note not in overdue]
    notes += note_on_other_work(source) or note_on_messages(source)
    about = replace(
        timed.about, outcome=outcome, cautions=tuple(cautions), notes=tuple(dict.fromkeys(notes))
    )
    return replace(timed, about=about)


def _on_usual_failures(
    groups: list[tuple[Group, str]], plural: str, names: Sequence[str], *, has_periods: bool
) -> list[str]:
    """Return a caution for the groups that fail most often, if they do so at all times."""
    failing = [
        (group.usual_failures / group.usual_calls, group, words)
        for group, words in groups
        if group.usual_failures >= FEWEST_AFFECTED and not group.undecided
    ]
    failing.sort(key=lambda entry: -entry[0])
    cautions = []
    for share, group, words in failing[:MOST_SENTENCES]:
        if is_large_change_of_share(0.0, share):
            whose = f"{plural} of {' '.join(map(str, group.key))}" if names else words or plural
            time = "also outside unusual periods" if has_periods else "throughout"
            cautions.append(f"{share_text(share)} of the {whose} failed {time}")
    return cautions


def _list_periods(periods: list[_Row], timed: Timed[Any]) -> list[str]:
    """Return a sentence for each of the clearest periods."""
    clearest = sorted(periods, key=lambda period: -period["score"])[:MOST_SENTENCES]
    clearest.sort(key=lambda period: period["time"])
    sentences = [_describe(period, timed) for period in clearest]
    if len(periods) > len(clearest):
        sentences.append(f"these are the clearest of {len(periods):,} periods")
    return sentences


def _describe(period: _Row, timed: Timed[Any]) -> str:
    is_seconds = timed.about.is_seconds and not timed.about.in_model_time
    as_text = duration_text if is_seconds else "{:.3g}".format
    whose = f" of the {period[_WORDS]}" if period.get(_WORDS) else ""
    facts = []
    if "slow" in period["finding"]:
        now, usual = as_text(period["duration"]), as_text(period["baseline"] or 0.0)
        facts.append(f"the median{whose and ' duration'}{whose} was {now} instead of {usual}")
    if "failing" in period["finding"]:
        now, usual = share_text(period["error_ratio"]), share_text(period["usual_error_ratio"] or 0)
        facts.append(f"{now}{'' if facts else whose} failed instead of {usual}")
    group = " ".join(str(period[name]) for name in timed.about.groups)
    where = f"in {group}, " if group else ""
    return f"{where}{when(timed, period['time'], period['end'])}, {' and '.join(facts)}"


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
