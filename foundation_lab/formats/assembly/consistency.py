"""Check imported calls against each other, and say what does not fit.

A wrong unit, or a start that was taken for an end, leaves every single line plausible. Only many
lines together show it. The checks are the same for all formats, and change nothing. They must be
silent on healthy files, so each needs more than a few odd calls. Times are in nanoseconds.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.options import UNITS
from foundation_lab.formats.schema import CALL
from foundation_lab.units.formatting import duration_text, share_text

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents, TimeColumns

SECOND: Final = 10**9

_MANY: Final = 10
"""Fewer calls can all be long, or all be short, by chance."""

_LONG: Final = 65 * SECOND
"""Above the usual limit of a minute, for which a burst of healthy long polls may wait."""

_VERY_LONG: Final = 3600 * SECOND
"""Replaces `_LONG` for a few calls, and for jobs, which may all begin at once."""

_COARSE: Final = 10 * SECOND
"""Whole seconds change shorter durations by more than a tenth."""

_DELAY: Final = SECOND // 10
"""The time between the end of a call and the writing of its line, on a busy server."""

_FEWEST_STEPS: Final = 3
"""One or two steps back in time come from joined files, or from a corrected clock."""

_STRAY_LINES: Final = 0.001
"""The share of lines that may go back in time in a long log that is otherwise in order."""

_CLEARLY: Final = 10
"""Another reading explains an order if it leaves fewer steps back in time, by this factor."""

_SKEW: Final = SECOND
"""The difference between the clocks of healthy hosts, or the error of times in whole seconds."""

_ZONE_STEP: Final = 1800 * SECOND
"""Nearly all time zones differ by multiples of half an hour."""

_FEWEST_CHILDREN: Final = 5
"""Fewer spans outside their parents may be single accidents, and get no warning."""

_SHARE_OUTSIDE: Final = 0.2
"""They must also be this share of the calls from one service to another. That is what one host in
five with a wrong clock would cause."""

_NEARLY_ALL: Final = 0.9
"""The share of children inside their parents that confirms another reading of the times."""


def check_times(first: Path, contents: Contents) -> None:
    """Add doubts about the durations and the order of the calls in each file.

    The spans of trace files are checked together, under the name of the `first` file.
    """
    if contents.is_export:  # an exported recording has exact times, however round they are
        return
    parts: dict[TimeColumns | None, list[pl.DataFrame]] = defaultdict(list)
    for frame, timing in zip(contents.frames, contents.timings, strict=True):
        if len(frame) and (frame["event"] == CALL).any():
            parts[timing].append(frame.select("start", "end", "outcome"))
    for timing, frames in parts.items():
        calls = pl.concat(frames).drop_nulls("start")
        if len(calls):
            for doubt in _doubts_about_times(calls, timing):
                contents.doubt(first if timing is None else timing.path, doubt)


def check_nesting(first: Path, rows: pl.DataFrame, contents: Contents) -> None:
    """Add a doubt if calls lie outside the calls that they name as their parents.

    `rows` has the times of a recording, in seconds, and `sequence` is the number of each row.
    """
    calls = rows.select("service", "kind", "outcome", "start", "time", "duration")
    has_parent = rows["parent"].is_not_null()
    parents = calls[rows["parent"].drop_nulls()].select(pl.all().name.prefix("parent_"))
    pairs = calls.filter(has_parent).hstack(parents)
    pairs = pairs.drop_nulls(["duration", "parent_duration"])
    # The span of a consumer may begin when it starts to wait, or long after the message was sent.
    pairs = pairs.filter(pl.col("kind") != "consumer", pl.col("parent_kind") != "producer")
    if len(pairs) < _FEWEST_CHILDREN:
        return
    timing = next(iter(contents.all_timings), None)
    doubt = (timing and _exchanged_times(pairs, timing)) or _different_clocks(pairs)
    if doubt:
        contents.doubt(first, doubt)


def role_by_order(logged: pl.Series, durations: pl.Series) -> str | None:
    """Return ``start`` or ``time`` if the order of a server's lines shows what their times are.

    A server writes a line when a call ends. So if the logged times are ends, they never go back.
    If they are starts, the same holds for their sums with the durations. Both hold, and the result
    is ``None``, unless a long call overlaps others or is followed at once by one.
    """
    as_ends, as_starts = _steps_back(logged), _steps_back(logged, durations)
    if as_ends > _CLEARLY * as_starts:
        return "start"
    are_in_order = as_ends < max(_FEWEST_STEPS, _STRAY_LINES * len(logged))
    return "time" if are_in_order and as_starts > _CLEARLY * as_ends else None


# -- Durations and order ---------------------------------------------------------------------------


def _doubts_about_times(calls: pl.DataFrame, timing: TimeColumns | None) -> Iterator[str]:
    durations = calls["end"] - calls["start"]
    logs_ends = timing is not None and timing.start is None
    logged = calls["end" if logs_ends else "start"]
    if doubt := _too_coarse(durations, timing):
        yield doubt
    if timing is not None and timing.duration is None:
        return  # with a start and an end, there is no unit or role to get wrong
    successful = durations.filter(calls["outcome"] == "ok")  # timeouts are long for a reason
    if doubt := _longer_than_log(logged, successful, timing):
        yield doubt
    if timing is not None and (doubt := _out_of_order(logged, durations, timing)):
        yield doubt


def _too_coarse(durations: pl.Series, timing: TimeColumns | None) -> str | None:
    if len(durations) < _MANY or not _are_whole_seconds(durations):
        return None
    remedy = "log timestamps with sub-second precision"
    if timing is not None:
        remedy += ", or select a more precise column with duration="
    if not durations.max():
        return f"all {len(durations):,} durations are 0, so latency is unknown; {remedy}"
    # One or two round values, without a 0, were set and not measured.
    were_rounded = durations.min() == 0 or durations.n_unique() > 2
    if were_rounded and _median(durations) < _COARSE:
        return (
            f"all {len(durations):,} durations are whole seconds, so each may be wrong by up to "
            f"1 s; {remedy}"
        )
    return None


def _longer_than_log(
    logged: pl.Series, durations: pl.Series, timing: TimeColumns | None
) -> str | None:
    period = int(logged.to_frame().select(pl.all().max() - pl.all().min()).item())
    file_states_unit = timing is None or timing.unit is None
    are_few = len(durations) < _MANY
    if are_few and file_states_unit:
        return None
    may_be_jobs = file_states_unit and logged.name == "start"
    longest_usual = _VERY_LONG if may_be_jobs or are_few else _LONG
    if 2 * (durations > max(period, longest_usual)).sum() <= len(durations):
        return None
    remedy = "check which unit the program logs them in"
    if timing is not None:
        smaller = UNITS[UNITS.index(timing.unit or "s") + 1 :]
        remedy = f"check that {timing.duration!r} is the duration column"
        remedy += f", and set unit to {' or '.join(smaller)} if that is its unit" if smaller else ""
    return (
        f"most durations are longer than the whole log (median {_text(_median(durations))}, "
        f"log {_text(period)}); {remedy}"
    )


def _out_of_order(logged: pl.Series, durations: pl.Series, timing: TimeColumns) -> str | None:
    """Return a doubt if the lines are out of order, but another reading puts them in order.

    Disorder alone shows nothing, and neither do logged times in order: files get sorted and joined.
    """
    steps = _steps_back(logged)
    if steps >= _FEWEST_STEPS and timing.start is not None:
        steps = min(steps, _steps_back(logged, durations))
    if steps < _FEWEST_STEPS:
        return None
    factors: dict[str | None, float] = {None: 1}
    if timing.unit is not None:
        position = UNITS.index(timing.unit)
        factors |= {unit: 1000.0 ** (position - n) for n, unit in enumerate(UNITS) if n != position}
    for unit, factor in factors.items():
        converted = (durations * factor).cast(pl.Int64, strict=False)
        if not converted.null_count() and _CLEARLY * _steps_back(logged, converted) < steps:
            settings = [f"start={timing.time}"] if timing.start is None else []
            settings += [] if unit is None else [f"unit={unit}"]
            return (
                f"{steps:,} calls end earlier than the call on the previous line, although servers "
                f"log calls as they end; to make the order consistent, set {' and '.join(settings)}"
            )
    return None


def _steps_back(logged: pl.Series, durations: pl.Series | None = None) -> int:
    """Return how often the logged times, or their sums with the durations, clearly go back."""
    parts = [logged] if durations is None else [logged, durations]
    rounding = sum(SECOND for part in parts if _are_whole_seconds(part))
    ends = logged if durations is None else logged + durations
    return int((ends.diff() < -(rounding + _DELAY)).sum())


def _are_whole_seconds(times: pl.Series) -> bool:
    # The first rows settle the usual case without a pass over millions.
    return all((part % SECOND == 0).all() for part in (times.head(1000), times))


def _median(durations: pl.Series) -> float:
    return float(durations.to_frame().median().item())


def _text(nanoseconds: float) -> str:
    return duration_text(nanoseconds / SECOND)


# -- Children and parents --------------------------------------------------------------------------


def _exchanged_times(pairs: pl.DataFrame, timing: TimeColumns) -> str | None:
    """Return a doubt if the children would fit with starts read as ends, or the reverse."""
    heading = timing.start or timing.time or ""
    names_its_role = any(word in heading.lower() for word in ("start", "end", "finish"))
    if timing.duration is None or names_its_role:
        return None
    before = pl.col("parent_start") - pl.col("start")
    after = pl.col("time") - pl.col("parent_time")
    # The other reading moves each call by its duration, so a child moves against its parent by
    # the difference of their durations.
    longer = before + after
    shift = longer if timing.start is None else -longer
    rounding = 0.001  # seconds; most logs have milliseconds
    inside, inside_if_exchanged = pairs.select(
        (pl.max_horizontal(before, after) <= rounding).mean().alias("inside"),
        (pl.max_horizontal(before - shift, after + shift) <= rounding).mean().alias("exchanged"),
    ).row(0)
    if inside > 1 - _SHARE_OUTSIDE or inside_if_exchanged < _NEARLY_ALL:
        return None
    meaning, role = ("start", "start") if timing.start is None else ("end", "time")
    return (
        f"{share_text(1 - inside)} of child calls fall outside their parents, but would fit if "
        f"{heading!r} were the {meaning} time; set {role}={heading}"
    )


def _different_clocks(pairs: pl.DataFrame) -> str | None:
    """Return a doubt if many calls from one service to another begin at an impossible time.

    An asynchronous child may end after its parent, and begin after it too. But no child begins
    before its parent, and a server does not begin a request that its client has completed.
    """
    skew, zone_step = _SKEW / SECOND, _ZONE_STEP / SECOND
    early = pl.col("parent_start") - pl.col("start")
    late = pl.col("start") - pl.col("parent_time")
    is_request = (pl.col("kind") == "server") & (pl.col("parent_kind") == "client")
    was_awaited = is_request & (pl.col("parent_outcome") == "ok")
    zones = (-early / zone_step).round()
    is_zone_ahead = (zones > 0) & ((early + zones * zone_step).abs() < skew)
    has_own_clock = pl.col("service") != pl.col("parent_service")
    is_outside = (early > skew) | ((late > skew) & has_own_clock & (was_awaited | is_zone_ahead))
    affected = (
        pairs.with_columns(offset=pl.when(is_outside).then(-early))
        .group_by("service", "parent_service")
        .agg(calls=pl.len(), outside=pl.col("offset").count(), offset=pl.col("offset").median())
        .filter(pl.col("outside") >= _FEWEST_CHILDREN)
        .filter(pl.col("outside") >= _SHARE_OUTSIDE * pl.col("calls"))
        .sort("outside", "service", "parent_service", descending=[True, False, False])
    )
    if affected.is_empty():
        return None
    service, caller, calls, outside, offset = affected.row(0)
    return (
        f"{outside:,} of {calls:,} calls from {caller} to {service} fall outside their parents, "
        f"starting about {duration_text(abs(offset))} {'before' if offset < 0 else 'after'} them; "
        "correct the clock or time zone of one of these services, or rely only on durations"
    )
