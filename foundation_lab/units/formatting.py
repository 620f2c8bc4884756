"""Readable texts for durations, times, numbers, shares and event names."""

from __future__ import annotations

import math
import re
from bisect import bisect_right
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

_IN_WINDOW: Final = 10
"""The mean number of rows in a window, so that a line has no gaps by chance."""

_FEWEST_WINDOWS: Final = 20
"""A chart with fewer windows would hardly show when something changed."""

_MOST_WINDOWS: Final = 120
"""More windows would be only a few pixels wide each."""


class Unit(NamedTuple):
    """A unit of time: its symbol and its length."""

    symbol: str
    seconds: float


UNITS = (
    Unit("µs", 1e-6),
    Unit("ms", 1e-3),
    Unit("s", 1.0),
    Unit("min", 60.0),
    Unit("h", 3600.0),
    Unit("d", 86400.0),
)
"""All units, in ascending order."""

SECOND: Final = UNITS[2]

_FIRST_USES: Final = [unit.seconds * (3 if unit.seconds > 1 else 1) for unit in UNITS]

_PERIODS_OF_RATES: Final = {SECOND: "second", UNITS[4]: "hour", UNITS[5]: "day"}
"""Minutes are left out, so that the rates in one table seldom have different units."""

_LEAST_RATE: Final = 0.1


def unit_of(longest: float) -> Unit:
    """Return the unit for values of up to `longest` seconds.

    Minutes, hours and days are used from 3 of them on, so that 90 s stay seconds but 180 s become
    3 min. Smaller units are used from 1 on.

    >>> [unit_of(seconds).symbol for seconds in (0.002, 0.9, 90.0, 180.0, 7200.0)]
    ['ms', 'ms', 's', 'min', 'min']
    """
    if longest >= _FIRST_USES[0]:
        return UNITS[bisect_right(_FIRST_USES, longest) - 1]
    return SECOND if longest == 0 else UNITS[0]


def duration_text(seconds: float | None) -> str:
    """Return a duration with a suitable unit and three significant digits; a dash for None.

    >>> [duration_text(seconds) for seconds in (None, 0.0, 0.0123, 0.99999, 2.5, 300.0)]
    ['—', '0 s', '12.3 ms', '1 s', '2.5 s', '5 min']
    """
    if seconds is None:
        return "—"
    unit = unit_of(float(f"{abs(seconds):.3g}"))  # rounded first, to get 1 s instead of 1,000 ms
    return f"{number_text(seconds / unit.seconds)} {unit.symbol}"


def period_of_rate(per_second: float) -> Unit:
    """Return the shortest of second, hour and day in which a rate is at least 0.1."""
    rate = float(f"{abs(per_second):.3g}")
    fitting = (each for each in _PERIODS_OF_RATES if not 0 < rate * each.seconds < _LEAST_RATE)
    return next(fitting, UNITS[-1])


def per_text(period: Unit) -> str:
    """Return the unit of a rate in words, such as ``per hour``."""
    return f"per {_PERIODS_OF_RATES[period]}"


def rate_text(per_second: float | None, *, like: float = 0, in_words: bool = False) -> str:
    """Return a rate as people say it; a dash for None. With `like`, it has that rate's unit.

    >>> rate_text(2.5), rate_text(15 / 3600), rate_text(1 / 86400, in_words=True)
    ('2.5/s', '15/h', '1 per day')
    >>> rate_text(0, like=0.01)
    '0/h'
    """
    if per_second is None:
        return "—"
    period = period_of_rate(like or per_second)
    unit = f" {per_text(period)}" if in_words else f"/{period.symbol}"
    return number_text(per_second * period.seconds) + unit


def model_time_text(length: float | None, *, in_model_time: bool, unit: str = "") -> str:
    """Return a duration of a SimPy model: a number and `unit`, unless the real unit is known.

    >>> [model_time_text(300, in_model_time=each, unit="units") for each in (True, False)]
    ['300 units', '5 min']
    """
    return f"{number_text(length)} {unit}".rstrip() if in_model_time else duration_text(length)


def length_text(length: float, *, is_simpy_model: bool) -> str:
    """Return the length of a run; that of a SimPy model is in its own unit.

    >>> length_text(480.0, is_simpy_model=False), length_text(480.0, is_simpy_model=True)
    ('8 min of virtual time', '480 units of model time')
    """
    if is_simpy_model:
        return f"{number_text(length)} units of model time"
    return f"{duration_text(length)} of virtual time"


def window_text(seconds: float, *, in_model_time: bool = False) -> str:
    """Return the length of a window, in minutes, hours or days if it is a whole number of them.

    >>> window_text(0.5), window_text(60), window_text(200), window_text(60, in_model_time=True)
    ('500 ms', '1 min', '200 s', '60 units')
    """
    if in_model_time:
        return f"{number_text(seconds)} unit{'s' * (seconds != 1)}"
    for unit in reversed(UNITS):
        if seconds >= unit.seconds >= 1 and not seconds % unit.seconds:
            return f"{seconds / unit.seconds:,g} {unit.symbol}"
    return duration_text(seconds)


def moment_text(seconds: float | None) -> str:
    """Return a virtual time as on a clock, to a tenth of a second; a dash for None.

    >>> [moment_text(seconds) for seconds in (None, 0.25, 12.5, 309.6248, 7261.0)]
    ['—', '0.25 s', '12.5 s', '5:09.6', '2:01:01']
    """
    if seconds is None:
        return "—"
    if abs(seconds) < _MINUTE:
        return f"{seconds:.3g} s"
    tenths = round(abs(seconds) * 10)
    minutes, rest = divmod(tenths, 600)
    hours, minutes = divmod(minutes, 60)
    clock = f"{hours}:{minutes:02}" if hours else f"{minutes}"
    tenth = f".{rest % 10}" if rest % 10 else ""
    return f"{'-' if seconds < 0 else ''}{clock}:{rest // 10:02}{tenth}"


def number_text(value: float | None) -> str:
    """Return a number with three significant digits, integers in full; a dash for None.

    >>> [number_text(value) for value in (None, 0.12345, 12345, 12345.6)]
    ['—', '0.123', '12,345', '12,346']
    """
    if value is None:
        return "—"
    if not math.isfinite(value) or value == 0 or abs(value) < _TINY:
        return f"{value:.3g}"
    if isinstance(value, int) or abs(value) >= _FULL:
        return f"{value:,.0f}"
    text = f"{value:.3g}"
    return f"{float(text):,.10g}" if "e" in text else text


def share_text(value: float | None) -> str:
    """Return a share as a rounded percentage; a dash for None.

    It has one decimal, and two near 0 % and 100 %. No share is rounded to 0 % or 100 %.

    >>> [share_text(value) for value in (None, 0.0, 1e-6, 0.0123, 2 / 3, 0.9996, 0.99999, 1.0)]
    ['—', '0 %', '<0.01 %', '1.23 %', '66.7 %', '99.96 %', '99.99 %', '100 %']
    """
    if value is None:
        return "—"
    percent = round(100 * value, 9)  # a sum of shares may miss 100 % by a rounding error
    if 0 < percent < _LEAST:
        return f"<{_LEAST} %"
    if 100 - _LEAST < percent < 100:
        percent = 100 - _LEAST
    is_near_an_end = abs(percent) < 10 or 99 <= round(percent, 1) <= 100
    return f"{round(percent, 2 if is_near_an_end else 1):z,.10g} %"


def count_text(count: int, noun: str) -> str:
    """Return a number of things.

    >>> count_text(1, "call"), count_text(1200, "call")
    ('1 call', '1,200 calls')
    """
    return f"{count:,} {noun if count == 1 else plural(noun)}"


def plural(noun: str) -> str:
    """Return the plural of a regular noun.

    >>> plural("call"), plural("process")
    ('calls', 'processes')
    """
    return f"{noun}es" if noun.endswith("ss") else f"{noun}s"


def joined(texts: Sequence[str], last: str = " and ") -> str:
    """Return all of some texts as an enumeration.

    >>> joined(["a", "b", "c"])
    'a, b and c'
    """
    return last.join(filter(None, [", ".join(texts[:-1]), *texts[-1:]]))


def first_few(values: Iterable[object], most: int, separator: str = ", ") -> str:
    """Return at most so many values, and the number of the others.

    >>> first_few("ab", 2), first_few("abcd", 2)
    ('a, b', 'a, b and 2 more')
    """
    texts = [str(value) for value in values]
    shown, others = separator.join(texts[:most]), len(texts) - most
    return f"{shown} and {others:,} more" if others > 0 else shown


def natural_order(name: str) -> list[tuple[str, int]]:
    """Return a key that sorts the numbers within names by their value.

    >>> sorted(["web-10", "web-2", "api", "web"], key=natural_order)
    ['api', 'web', 'web-2', 'web-10']
    """
    parts = re.findall(r"([^0-9]*)([0-9]{0,18})", name)
    return [(text, int(digits) if digits else -1) for text, digits in parts]


def truncated(text: str, longest: int) -> str:
    """Return a text of at most `longest` characters; an ellipsis marks the omission.

    >>> truncated("abcdef", 4)
    'abc…'
    """
    return text if len(text) <= longest else f"{text[: longest - 1]}…"


def printable(text: str) -> str:
    """Return a text with escape sequences in place of its unprintable characters."""
    if type(text) is str and text.isprintable():
        return text
    return "".join(each if each.isprintable() else repr(each)[1:-1] for each in text)


def nice_width(span: float, windows: int = 120) -> float:
    """Return a round window width in seconds that divides `span` into at most `windows` windows.

    It is the smallest suitable product of 1, 2 or 5 and a power of ten, which gives between two
    fifths of `windows` and all of them.

    >>> [nice_width(span) for span in (3600.0, 120.0, 1.0)]
    [50.0, 1.0, 0.01]
    """
    if span <= 0:
        return 1.0
    least = span / windows
    power = math.floor(math.log10(least))
    steps = (float(f"{step}e{power}") for step in (1, 2, 5, 10))
    return next((step for step in steps if step >= least * (1 - 1e-9)), float(f"1e{power + 1}"))


_TINY = 1e-3  # a smaller number would begin with too many zeros
_FULL = 1000  # from here on, a number is written without decimals
_MINUTE = 59.95  # these seconds would be rounded to "60 s", so they are written as 1:00
_LEAST = 0.01  # the smallest percentage that is written as a number


def window_for(rows: int, span: float) -> float:
    """Return the width of the windows in which so many rows are drawn over so many seconds."""
    return nice_width(span, min(max(rows // _IN_WINDOW, _FEWEST_WINDOWS), _MOST_WINDOWS))
