"""Join the parts of series that readers found, and return them as rows."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final

import msgspec
import numpy as np
import polars as pl

from foundation_lab.formats.samples.identity import by_series, contradict, grouped, kept_apart
from foundation_lab.formats.samples.parts import UNNAMED, SamplePart
from foundation_lab.formats.samples.staleness import Downloads, SampleTimes
from foundation_lab.recording.texts.secrets import column_without_secrets

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.samples.parts import SampleSource, Times

_AT_MISSING_STEP: Final = "series that end or pause, and are stale from their first missing step"
_AFTER_INTERVAL: Final = (
    "series that end or pause; without markers, they are taken as stale one interval later"
)
_OWN_INTERVAL: Final = (
    "series with a longer interval than the others, which are not taken as stale between their "
    "samples"
)
_IRREGULAR: Final = (
    "series without a regular interval, which become stale five minutes after a sample"
)
_CUT_OFF: Final = (
    "series that stop a little before the other files, perhaps only because they were downloaded "
    "earlier; they are not taken as stale"
)
_CLASHES: Final = "values with the same metric, labels and time as another"


def joined(parts: list[SamplePart], contents: Contents) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return the names of all series, and their samples, series by series.

    The column ``series`` of a sample is a row of the names. `contents` gets the notes. To save
    memory, `parts` is emptied.
    """
    series = _series(parts, contents)
    parts.clear()
    names, count = _names([each for each, _ in series]), sum(len(each.times) for each, _ in series)
    numbers, times = np.empty(count, np.uint32), np.empty(count, np.int64)
    values, stale, ends = np.empty(count), np.empty(count, np.bool_), np.zeros(count)
    while series:
        each, own_ends = series.pop()
        own = slice(count - len(each.times), count)
        numbers[own], times[own], values[own] = len(series), each.times, each.values
        stale[own], count = each.stale, own.start
        if own_ends.any():
            ends[own] = own_ends / 1e9
    columns = {"series": numbers, "end": times, "value": values, "stale": stale}
    return names, pl.DataFrame({**columns, "stale_after": ends}).with_columns(
        value=pl.col("value").fill_nan(None),
        stale=pl.when("stale").then("stale"),
        stale_after=pl.when(pl.col("stale_after") > 0).then("stale_after"),
    )


def _series(parts: Sequence[SamplePart], contents: Contents) -> list[tuple[SamplePart, Times]]:
    """Return the result of `_joined` for each series."""
    parts = kept_apart(parts, contents)
    of_series = by_series(parts)
    _check_overlaps(of_series, contents)
    downloads = Downloads(parts)
    schedules = {
        source: SampleTimes(own, downloads)
        for source, own in grouped(parts, lambda part: part.key.source).items()
        if source.kind != "export"
    }
    return [_joined(own, schedules, contents) for own in of_series]


def _check_overlaps(series: Sequence[Sequence[SamplePart]], contents: Contents) -> None:
    """Warn if answers have a series for the same period with different samples."""
    for parts in (each for each in series if len(each) > 1):
        answers = sorted(
            (p for p in parts if p.key.source.kind == "answer"), key=lambda p: p.period
        )
        for earlier, later in pairwise(answers):
            if contradict(earlier, later):
                problem = (
                    f"{later.key.metric} has different samples for the same labels and period in "
                    f"{earlier.key.source.path}, and the two were merged; if they come from "
                    "different servers or queries, import them separately"
                )
                contents.doubt(later.key.source.path, problem)
                return


def _joined(
    parts: Sequence[SamplePart], schedules: Mapping[SampleSource, SampleTimes], contents: Contents
) -> tuple[SamplePart, Times]:
    """Return the parts of a series as one, and how long after each sample it is stale, or 0.

    If the series never is, the second result may be empty.
    """
    series, kept = _merged(parts, contents)
    if series.key.are_changes:
        totals = np.where(series.stale, np.nan, np.nancumsum(series.values))
        series = msgspec.structs.replace(series, values=totals)
    own = [schedules.get(part.key.source) for part in parts]
    known = [schedule for schedule in own if schedule is not None]
    if len(known) < len(own) or all(schedule.is_instant for schedule in known):
        return series, series.times[:0]
    intervals = np.concatenate(
        [each.intervals(part) for each, part in zip(known, parts, strict=True)]
    )
    last = max(parts, key=lambda part: part.period[1])
    return _ended(series, intervals[kept], schedules[last.key.source], contents)


def _merged(parts: Sequence[SamplePart], contents: Contents) -> tuple[SamplePart, Times | slice]:
    """Return the parts as one, and the positions of its samples among all of theirs."""
    first = parts[0]
    if len(parts) == 1 and not np.count_nonzero(first.times[1:] == first.times[:-1]):
        return first, slice(None)
    times = np.concatenate([part.times for part in parts])
    values = np.concatenate([part.values for part in parts])
    kept = times.argsort(kind="stable")
    is_same_time = np.diff(times[kept]) == 0
    is_same_value = np.diff(values[kept].view(np.int64)) == 0  # by their bits, because of NaN
    if not first.key.are_changes:
        clashes = np.count_nonzero(is_same_time & ~is_same_value)
        contents.count(parts[-1].key.source.path, _CLASHES, int(clashes))
    if first.key.source.kind == "answer":  # the periods of downloads overlap
        kept = kept[np.append(arr=True, values=~(is_same_time & is_same_value))]
    stale = np.concatenate([part.stale for part in parts])
    return SamplePart(first.key, times[kept], values[kept], stale[kept]), kept


def _ended(
    series: SamplePart, intervals: Times, schedule: SampleTimes, contents: Contents
) -> tuple[SamplePart, Times]:
    """Return what `_joined` returns, for samples that were due at these intervals."""
    path, is_answer = series.key.source.path, series.key.source.kind == "answer"
    if not intervals.any():
        contents.count(path, _IRREGULAR, is_answer)
        return series, intervals[:0]
    ends, stale = schedule.ends(series.times, intervals), series.stale
    if schedule.step and is_answer:
        contents.count(path, _OWN_INTERVAL, bool(intervals[-1] > schedule.step))
    if is_answer and not ends[-1] and not stale[-1]:
        contents.count(path, _CUT_OFF, schedule.may_be_cut_off(int(intervals[-1])))
    if not ends.any():
        return series, ends[:0]
    if is_answer and UNNAMED not in {series.key.metric, series.key.alias}:
        # VictoriaMetrics writes a marker as NaN: one NaN, and then nothing.
        is_nan = np.isnan(series.values)
        follows_number = np.append(arr=False, values=~is_nan[:-1])
        stale = stale | (is_nan & follows_number & (ends > 0))
    ends = np.where(stale, 0, ends)
    contents.count(path, _AT_MISSING_STEP if schedule.step else _AFTER_INTERVAL, bool(ends.any()))
    return msgspec.structs.replace(series, stale=stale), ends


def _names(series: Sequence[SamplePart]) -> pl.DataFrame:
    """Return the metric, the labels and the alias of each series."""
    shown = _shown_values({value for each in series for _, value in each.key.labels})
    labels = (
        msgspec.json.encode({name: shown.get(value, value) for name, value in each.key.labels})
        for each in series
    )
    columns = {
        "metric": [each.key.metric for each in series],
        "labels": [each.decode() for each in labels],
        "alias": [each.key.alias for each in series],
    }
    return pl.DataFrame(columns, dict.fromkeys(columns, pl.String))


def _shown_values(values: set[str]) -> dict[str, str]:
    """Return the values of labels that are URLs without their secrets; they remain distinct."""
    urls = sorted(value for value in values if "://" in value or "?" in value or "@" in value)
    taken, shown = set(values), {}
    for url, cleaned in zip(urls, column_without_secrets(pl.Series(urls)), strict=True):
        if cleaned != url:
            text, number = cleaned, 1
            while text in taken:
                number += 1
                text = f"{cleaned} ({number})"
            taken.add(text)
            shown[url] = text
    return shown
