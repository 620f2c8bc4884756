"""Local date-times as UTC, including the hours that clock changes repeat or skip."""

from __future__ import annotations

from datetime import datetime, time, timedelta
from functools import cache
from itertools import chain, pairwise
from typing import TYPE_CHECKING, Literal
from zoneinfo import ZoneInfo, available_timezones

from foundation_lab.tables.agreement import neighbours

if TYPE_CHECKING:
    from collections.abc import Iterator

    import polars as pl

    from foundation_lab.tables.table import Table

NOTHING, HOUR = timedelta(0), timedelta(hours=1)
JITTER = timedelta(minutes=1)
"""The lines of a log can be out of order by this much without a clock change, because a server
logs a request when it ends. The value is a judgement: a common time limit of requests."""
LEAST_CLOCK_CHANGE = HOUR / 2
"""Of several steps back, only a larger one is the clock change. It is nearer to an hour than to
none, and the others are slow requests that were logged late."""
ROWS_AROUND = 3
"""Rows count as hourly if this many on each side of a step are. A longer stretch would more often
contain a flaw, and a shorter one would more often be hourly by chance."""

USUAL = (
    "Europe/Berlin",
    "Europe/London",
    "Europe/Helsinki",
    "America/New_York",
    "Australia/Sydney",
    "Pacific/Auckland",
    "America/Santiago",
    "Atlantic/Azores",
)
"""The zones that messages prefer among those with the same clock change."""
MOST_CHANGED_TIMES = 100
"""If more times than this lie at suspicious steps, the rows are merely out of order or have gaps.
Clocks go back once a year, so the limit allows for decades. It also bounds the work."""


def in_utc(table: Table, clock: pl.Series) -> pl.Series:
    """Return local date-times in UTC, by the zone in the `parse_options`; nulls stay null.

    `clock` has the order of the table, which decides between times that occur twice: the clock went
    back where the times go back.

    Raises:
        InvalidFile: A time does not exist in the zone or is ambiguous, or no zone is given although
            the times show a clock change.
    """
    zone = table.parse_options.time_zone
    if zone is None:
        _refuse_clock_changes(table, clock)
        return clock
    early, late = _converted(clock, zone, "earliest"), _converted(clock, zone, "latest")
    if (clock.dt.time() == time()).all():  # dates: a day begins even if its midnight is skipped
        return early.fill_null(_converted(clock.dt.offset_by("1h"), zone, "earliest"))
    missing = early.is_null() & clock.is_not_null()
    if missing.any():
        message = (
            f"{clock.filter(missing)[0]} does not exist in {zone}, because the clocks went "
            "forward. Set time_zone to the file's time zone, or add UTC offsets to the timestamps."
        )
        table.refuse_first(missing, message)
    twice = (early != late).fill_null(value=False)
    if not twice.any():
        return early
    second = _in_repeated_hour(table, clock, twice)
    return early.scatter(second, late.gather(second))


def _converted(clock: pl.Series, zone: str, which: Literal["earliest", "latest"]) -> pl.Series:
    local = clock.dt.replace_time_zone(zone, ambiguous=which, non_existent="null")
    return local.dt.convert_time_zone("UTC").dt.replace_time_zone(None)


def _direction(steps: pl.Series) -> int:
    """Return a positive number if most steps go forward, a negative one if most go back."""
    return int((steps > NOTHING).sum()) - int((steps < NOTHING).sum())


def _in_repeated_hour(table: Table, clock: pl.Series, twice: pl.Series) -> list[int]:
    """Return the rows in the second of two repeated hours; `twice` marks the rows in both."""
    steps = clock.diff()
    certain = steps.filter(~(twice & twice.shift(1)) | (steps.abs() > HOUR))
    direction = _direction(certain) or _direction(steps)
    second: list[int] = []
    for night in _nights(clock, twice.arg_true().to_list()[:: -1 if direction < 0 else 1]):
        times = clock.gather(night).to_list()
        before, after = _in_other_parts(times, direction)
        if len(night) == 2 and times[0] == times[1] and not (before or after):
            later = [1] if _hourly(clock, max(night)) else []
        else:
            later = _after_change(times) if direction else []
        if not later and (before or after):
            later = [n - len(before) for n in _after_change([*before, *times, *after])]
        if not later:
            message = (
                f"{times[0]} occurred twice in {table.parse_options.time_zone}, because the "
                f"clocks went back on {times[0].date()}, and the row order does not resolve the "
                "ambiguity. Add UTC offsets to the timestamps."
            )
            table.refuse(night[0], message)
        second += [night[n] for n in later if 0 <= n < len(night)]
    return second


def _in_other_parts(times: list[datetime], direction: int) -> tuple[list[datetime], list[datetime]]:
    """Return the times of the same repeated hour in earlier and in later parts of a large file.

    Each part gives its first and last time, and those around each step back.
    """
    steps = (pair for pair in pairwise(times) if pair[0] - pair[1] > JITTER)
    outline = [times[0], *chain(*steps), times[-1]]
    key = ("repeated hour", times[0].date())
    if direction >= 0:
        return neighbours(key, outline)
    above, below = neighbours(key, outline[::-1])
    return below[::-1], above[::-1]


def _nights(clock: pl.Series, rows: list[int]) -> Iterator[list[int]]:
    """Yield the rows of each pass through a repeated hour; a table may have one for each host."""
    first = 0
    for n, (before, after) in enumerate(pairwise(clock.gather(rows)), 1):
        adjacent = abs(rows[n] - rows[n - 1]) == 1
        if abs(after - before) > (HOUR if adjacent else JITTER):
            yield rows[first:n]
            first = n
    yield rows[first:]


def _hourly(clock: pl.Series, row: int) -> bool:
    """Return whether a row with the time of the one before it lies among hourly rows."""
    around = clock[max(row - ROWS_AROUND, 0) : row + ROWS_AROUND]
    steps = around.diff().drop_nulls().abs().to_list()
    whole = all(step % HOUR == NOTHING for step in steps)
    return whole and HOUR in steps and steps.count(NOTHING) == 1


def _after_change(times: list[datetime]) -> list[int]:
    """Return the indices of the times after the clock went back; none if that is not clear."""
    back = [n for n, (a, b) in enumerate(pairwise(times), 1) if a - b > JITTER]
    if len(back) > 1:
        back = [n for n in back if times[n - 1] - times[n] > LEAST_CLOCK_CHANGE]
    if not back:
        return []
    # Lines from just before and just after the change can be mixed.
    mixed = {n: abs(times[n] - times[back[0]]) for n in range(back[0], back[-1])}
    if any(JITTER < distance < HOUR - JITTER for distance in mixed.values()):
        return []
    return [n for n in range(back[0], len(times)) if mixed.get(n, NOTHING) <= JITTER]


def _refuse_clock_changes(table: Table, clock: pl.Series) -> None:
    """Raise an error if times without a zone repeat or skip an hour exactly at clock changes."""
    newest_first = _direction(clock.diff()) < 0
    order = clock.reverse() if newest_first else clock
    steps = order.diff()
    back = ((steps < -JITTER) & (steps >= -HOUR)).arg_true().head(MOST_CHANGED_TIMES + 1).to_list()
    if not back:  # in hourly rows, a repeated hour gives two equal times
        repeated = (steps == NOTHING).arg_true().head(MOST_CHANGED_TIMES)
        back = [row for row in repeated if _hourly(order, row)]
    if back:
        rows, what = back, "the time goes back to {}"
        zone = _changed([order[row - n] for row in rows for n in (0, 1)], back=True)
    elif (steps > HOUR).any():
        usual = steps.drop_nulls().mode().sort()[0]
        rows, what = (steps == usual + HOUR).arg_true().to_list(), "the hour before {} is missing"
        regular = 2 * (steps == usual).sum() >= len(steps) - 1
        zone = _changed([order[row - 1] + usual for row in rows], back=False) if regular else None
    else:
        return
    if zone is not None:
        message = (
            f"{what.format(order[rows[0]])}, which looks like a daylight saving time change. Set "
            f"time_zone, for example to {zone}, or to UTC if the timestamps are already correct."
        )
        table.refuse(len(clock) - 1 - rows[0] if newest_first else rows[0], message)


def _changed(times: list[datetime], *, back: bool) -> str | None:
    """Return a zone in which all times are repeated (`back`) or skipped, or ``None``."""
    for zone in _zones() if 0 < len(times) <= MOST_CHANGED_TIMES else ():
        local = (each.replace(tzinfo=zone) for each in times)
        shifts = (each.replace(fold=1).timestamp() - each.timestamp() for each in local)
        if all(shift > 0 if back else shift < 0 for shift in shifts):
            return zone.key
    return None


@cache
def _zones() -> list[ZoneInfo]:
    others = (name for name in available_timezones() if "/" in name and "Antarctica" not in name)
    return [ZoneInfo(name) for name in (*USUAL, *sorted(others))]
