"""Dates and times in the formats of people and programs."""

from __future__ import annotations

import re
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.tables.agreement import agreed, in_all
from foundation_lab.tables.times.zone_names import named_offsets

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.tables.parse_options import DateOrder
    from foundation_lab.tables.table import Table

PLAIN = "%Y-%m-%d %H:%M:%S"
"""The most common format, which is parsed fastest."""
BATCH = 250_000
"""The number of rows that are split into their parts at once, which takes much memory."""
LONGEST = 500
"""Texts with more bytes are refused without trying the formats. This is several times the length
of the longest date-time, which has a weekday and the full name of its time zone."""
FIRST_YEAR_OF_1900S = "69"
"""Years with two digits lie between 1969 and 2068, as in POSIX and in Python's `strptime`."""

_MONTH = (
    r"(?<m>Jan(?:uary)?|Feb(?:ruary)?|Mar(?:ch)?|Apr(?:il)?|May|June?|July?|Aug(?:ust)?"
    r"|Sep(?:t(?:ember)?)?|Oct(?:ober)?|Nov(?:ember)?|Dec(?:ember)?)"
)
_DAY = r"(?<d>\d{1,2})(?:st|nd|rd|th)?"
_TIME = (
    r"(?<H>\d{1,2})[:.](?<M>\d{2})(?:[:.](?<S>\d{2})(?:[.,](?<f>\d{1,9}))?)?"
    r"(?:\s*(?<p>[ap])\.?\s?m\.?)?"
)
_OFFSET = (
    r"(?:(?<z>(?:(?:UTC|GMT)\s?[+-]\d\d?|[+-]\d\d)(?::?\d\d)?)"
    r"(?:\s?[A-Z]{3,5}|\s[+-]\d\d(?:\d\d)?)?"  # the name of the zone: CET, or +08 if it has none
    r"|(?<n>Z|[A-Z]{3,5})(?:\s(?:UTC|GMT))?)"
    r"(?:\s?\([\w ]+\)|\[[\w/+-]+\])?"
    r"(?:\sm=[+-][\d.]+)?"  # Go adds the reading of its monotonic clock
)
_UTC = ("Z", "UTC", "GMT")
_ZONE = rf"(?:\s*{_OFFSET})?"
_AFTER = rf"(?:(?:T|,|:|\s@?)\s*{_TIME}{_ZONE})?"
_BEGINNING = r"(?i)^[\s\[]*(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*\.?,?\s+)?"
_END = r"[\s\]]*$"

_CLEAR: Final = [
    f"{_BEGINNING}{date}{_END}"
    for date in (
        rf"(?<y>\d{{4}})[-/.](?<m>\d{{1,2}})[-/.](?<d>\d{{1,2}}){_AFTER}",
        rf"(?<y>\d{{4}})(?<m>\d{{2}})(?<d>\d{{2}})[T\s]{_TIME}{_ZONE}",
        rf"{_DAY}[-/.\s]+{_MONTH}[-/.,\s]+(?<y>\d{{4}}|\d{{2}}){_AFTER}",
        rf"{_MONTH}[.\s]+{_DAY},?\s+(?<y>\d{{4}}){_AFTER}",
        rf"(?<y>\d{{4}})[-/.\s]{_MONTH}[-/.\s]{_DAY}{_AFTER}",
        rf"{_MONTH}\s+{_DAY}\s+{_TIME}{_ZONE}\s+(?<y>\d{{4}})",
        rf"{_DAY}\s+{_MONTH}\s+{_TIME}{_ZONE}\s+(?<y>\d{{4}})",
        rf"{_MONTH}[-/.,\s]+(?<y>\d{{4}})",
        r"(?<y>\d{4})[-/.](?<m>\d{1,2})",
        r"(?<m>\d{1,2})[-/.](?<y>\d{4})",
    )
]
"""Formats with an unambiguous order of day, month and year; a month means its first day."""

_SHORT_MONTH = rf"(?i)^\s*{_MONTH}[-\s]'?(?<y>\d{{2}})\s*$"
"""The format of spreadsheets for the first day of a month, such as Jan-26."""

_YEAR = r"(?<y>\d{4}|\d{2})"
_NUMBERS: Final[dict[DateOrder, str]] = {
    "dmy": rf"(?<d>\d{{1,2}})[-/.](?<m>\d{{1,2}})[-/.]{_YEAR}",
    "mdy": rf"(?<m>\d{{1,2}})[-/.](?<d>\d{{1,2}})[-/.]{_YEAR}",
    "ymd": r"(?<y>\d{2})[-/.](?<m>\d{1,2})[-/.](?<d>\d{1,2})",
}
"""Formats in which the order of day, month and year is ambiguous."""


class Dates(NamedTuple):
    """Local date-times.

    Attributes:
        clock: The date-times.
        offset: The offset of each from UTC; null where the text gives none.
        zone: The abbreviated time zone of each; null if there is none, or an offset beside it.
    """

    clock: pl.Series
    offset: pl.Series
    zone: pl.Series


def read_dates(table: Table, column: pl.Series) -> Dates:
    """Return a column of text as date-times.

    Raises:
        InvalidFile: A text is not a date-time, or its order of numbers or zone is ambiguous.
    """
    table.refuse_value(
        column,
        column.str.len_bytes() > LONGEST,
        "is too long to be a timestamp. Correct it, or remove the row.",
    )
    dates = _with_clear(_like_the_first(column), column)
    if dates.clock.null_count():
        dates = _with_others(table, dates, column)
    wrong = dates.clock.is_null()
    otherwise = "a number of seconds" if wrong[0] else "remove the row"
    problem = f"is not a valid timestamp. Use a format such as 2026-01-31 12:00:00, or {otherwise}."
    table.refuse_value(column, wrong, problem)
    if dates.zone.is_null().all():
        return dates
    named = named_offsets(table, column, dates.clock, dates.zone)
    return dates._replace(offset=dates.offset.fill_null(named))


def are_dates(texts: pl.Series) -> pl.Series:
    """Return whether each text has the form of a date that `read_dates` knows."""
    spelled = _respelled(texts)
    patterns = (_full_pattern("dmy"), _SHORT_MONTH, *_CLEAR)
    return pl.select(pl.any_horizontal(map(spelled.str.contains, patterns))).to_series()


def _like_the_first(column: pl.Series) -> Dates:
    """Parse the texts that have the format and offset of the first, if servers write that format.

    This is several times as fast as the patterns, which get the remaining texts.
    """
    first = column[0]  # such as 2026-03-02T09:00:00 or 02/Mar/2026:09:00:00
    iso = PLAIN.replace(" ", "T") if first[10:11] == "T" else PLAIN
    form = "%d/%b/%Y:%H:%M:%S" if first[2:3] == "/" else iso
    zone = re.search(r"(?:Z| ?([+-])([0-9]{2}):?([0-9]{2}))$", first[len("2026-03-02T09:00:00") :])
    text = column.str.strip_suffix(zone[0]) if zone else column
    digits, lengths = len(text[0].partition(".")[2]), text.str.len_bytes()
    # polars reads a fixed number of digits five times as fast, and such times rarely repeat.
    is_fixed = digits in {3, 6, 9} and lengths.min() == lengths.max()
    fraction = f".%{digits}f" if is_fixed else "%.f"
    clock = text.str.to_datetime(form + fraction, strict=False, time_unit="us", cache=not is_fixed)
    wrong = clock.dt.year() < 100  # %Y also takes the 13 of 13-03-26
    offset = None
    if zone:
        wrong |= ~column.str.ends_with(zone[0])
        sign, hours, minutes = zone.groups("0")
        offset = timedelta(hours=int(sign + hours), minutes=int(sign + minutes))
    clock = clock.set(wrong, None)
    offsets = pl.select(pl.when(clock.is_not_null()).then(pl.lit(offset, pl.Duration("us"))))
    return Dates(clock, offsets.to_series(), column.clear(len(column)))


def _with_clear(dates: Dates, column: pl.Series) -> Dates:
    """Return `dates` completed with the texts in unambiguous formats."""
    for pattern in _CLEAR:
        if not dates.clock.null_count():
            break
        text = _unparsed(column, dates)
        if text.str.contains(pattern).any():
            dates = _completed(dates, _parsed(text, pattern))
    return dates


def _with_others(table: Table, dates: Dates, column: pl.Series) -> Dates:
    """Return `dates` completed with the texts in ambiguous and rare formats."""
    text = _unparsed(column, dates)
    if not _has_format(text.drop_nulls().head(1)):  # this row is refused, whatever follows
        return dates
    if not text.str.contains(_full_pattern("dmy")).all():
        text = _respelled(text)
        dates = _with_clear(dates, text)
        dates = _completed(dates, _short_months(_unparsed(text, dates)))
    order = _order(table, _unparsed(text, dates), column.name)
    if order is not None:
        dates = _completed(dates, _parsed(_unparsed(text, dates), _full_pattern(order)))
    return _completed(dates, _iso(_unparsed(column, dates)))


def _has_format(row: pl.Series) -> bool:
    """Return whether the text of one row has the form of a date."""
    if row.str.contains(_full_pattern("dmy")).all() or _instant(row[0]) is not None:
        return True
    return are_dates(row).all()


def _unparsed(column: pl.Series, dates: Dates) -> pl.Series:
    """Return the texts that have not been parsed yet; the others are null."""
    return pl.select(pl.when(dates.clock.is_null()).then(column)).to_series()


def _completed(dates: Dates, more: Dates) -> Dates:
    return Dates(*(known.fill_null(new) for known, new in zip(dates, more, strict=True)))


def _short_months(text: pl.Series) -> Dates:
    """Return texts such as Jan-26 as months, or nulls if the numbers may be days.

    They are days if there are more different numbers than months.
    """
    parts = text.unique().str.extract_groups(_SHORT_MONTH).struct.unnest()
    months = parts["y"].n_unique() <= parts["m"].n_unique()
    return _parsed(text if months else text.clear(len(text)), _SHORT_MONTH)


def _full_pattern(order: DateOrder) -> str:
    return f"{_BEGINNING}{_NUMBERS[order]}{_AFTER}{_END}"


def _order(table: Table, text: pl.Series, column: str) -> DateOrder | None:
    """Return the order of day, month and year in numeric dates; ``None`` if there are none.

    Raises:
        InvalidFile: No order fits all rows, or several do.
    """
    if not text.str.contains(_full_pattern("dmy")).any():
        return None
    given = table.parse_options.date_order
    read = {order: _parsed(text, _full_pattern(order)).clock for order in _NUMBERS}
    dated = pl.DataFrame(read).select(pl.any_horizontal(pl.all().is_not_null())).to_series()
    missing = {order: clock.is_null() & dated for order, clock in read.items()}
    own = {order for order, wrong in missing.items() if not wrong.any()}
    of_file = agreed(("orders of dates", tuple(table.headings), column), own, in_all)
    usual = min(missing, key=lambda order: (order not in of_file, int(missing[order].sum())))
    best = given or usual
    problem = (
        f"is not a valid date in {given} order. Correct it, or change date_order."
        if given
        else "has a different day/month order from most rows. Use one date format throughout."
    )
    table.refuse_value(text, missing[best], problem)
    if not given and not of_file:  # only another part of the file contradicts these rows
        problem = "has a different day/month order from other rows. Use one date format throughout."
        table.refuse_value(text, dated, problem)
    dotted = text.str.contains(r"^\s*\d+\.\d+\.\d").any()
    if given or (dotted and best == "dmy"):  # dates with points always start with the day
        return best
    fitting = [order for order in _NUMBERS if order in of_file]
    differs = pl.select(pl.any_horizontal(read[each] != read[best] for each in fitting)).to_series()
    if differs.any():
        meanings = " or ".join(f"{read[order].filter(differs)[0]:%Y-%m-%d}" for order in fitting)
        reason = (
            "the year could come first or last"
            if "ymd" in fitting
            else "the month could come first or second"
        )
        problem = (
            f"is ambiguous ({meanings}), because {reason} in every row. Set date_order to "
            f"{' or '.join(fitting)}."
        )
        table.refuse_value(text, differs, problem)
    return best


def _in_batches(text: pl.Series, parse: Callable[[pl.Series], Dates]) -> Dates:
    batches = (parse(text.slice(row, BATCH)) for row in range(0, len(text), BATCH))
    return Dates(*(pl.concat(list(each)) for each in zip(*batches, strict=True)))


def _parsed(text: pl.Series, pattern: str) -> Dates:
    """Return the date-times that match a pattern; null for other texts."""
    if len(text) > BATCH:
        return _in_batches(text, lambda batch: _parsed(batch, pattern))
    parts = text.str.extract_groups(pattern).struct.unnest()
    absent = [name for name in "dHMSfpzn" if name not in parts.columns]
    parts = parts.with_columns(pl.lit(None, pl.String).alias(name) for name in absent)
    year, month, hour = pl.col("y"), pl.col("m").str.head(3), pl.col("H")
    hour = hour.fill_null("0").cast(pl.Int64)
    century = (
        pl.when(year.str.len_bytes() == 4)
        .then(pl.lit(""))
        .when(year < FIRST_YEAR_OF_1900S)
        .then(pl.lit("20"))
    )
    afternoon = pl.col("p").str.to_lowercase() == "p"
    end_of_day = (hour == 24) & (pl.col("M") == "00") & (pl.col("S").fill_null("00") == "00")
    days = end_of_day.cast(pl.Int64).fill_null(0)
    clock = pl.format(
        "{}{}-{}-{} {}:{}:{}",
        century.otherwise(pl.lit("19")),
        year,
        month,
        pl.col("d").fill_null("1"),
        (hour % 12 + 12 * afternoon.cast(pl.Int64)).fill_null(hour - 24 * days),
        pl.col("M").fill_null("0"),
        pl.col("S").fill_null("0"),
    ).str.to_datetime(
        PLAIN.replace("%m", "%b") if "Jan" in pattern else PLAIN, strict=False, time_unit="us"
    )
    digits = pl.col("f").str.pad_end(6, "0").str.head(6).cast(pl.Int64).fill_null(0)
    zone, name = pl.col("z"), pl.col("n").str.to_uppercase()
    sign = pl.when(zone.str.contains("-", literal=True)).then(-1).otherwise(1)
    hours = zone.str.extract(r"[+-](\d\d?)(?::?\d\d)?$").cast(pl.Int64)
    minutes = zone.str.extract(r"\d:?(\d\d)$").cast(pl.Int64).fill_null(0)
    ahead = pl.duration(minutes=sign * (hours * 60 + minutes).fill_null(0))
    read = parts.select(
        (clock + pl.duration(days=days, microseconds=digits)).alias("clock"),
        pl.when(zone.is_not_null() | name.is_in(_UTC))
        .then(ahead)
        .cast(pl.Duration("us"))
        .alias("offset"),
        pl.when(~name.is_in(_UTC)).then(name).alias("zone"),
    )
    return Dates(read["clock"], read["offset"], read["zone"])


def _iso(text: pl.Series) -> Dates:
    """Return texts in rarer formats of ISO 8601, such as week dates; null for other texts."""
    if len(text) > BATCH:
        return _in_batches(text, _iso)
    read = [None if each is None else _instant(each) for each in text]
    clock = [None if each is None else each.replace(tzinfo=None) for each in read]
    offset: list[timedelta | None] = [None if each is None else each.utcoffset() for each in read]
    return Dates(
        pl.Series(clock, dtype=pl.Datetime("us")),
        pl.Series(offset, dtype=pl.Duration("us")),
        text.clear(len(text)),
    )


def _instant(text: str) -> datetime | None:
    try:
        return datetime.fromisoformat(text.strip())
    except ValueError:
        return None


# -- Dates of other languages and programs ---------------------------------------------------------

_MONTHS: Final = {
    "Jan": "januar|jänner|janvier|janv|enero|ene|gennaio|gen|janeiro|januari",
    "Feb": "februar|février|févr|febrero|febbraio|fevereiro|fev|februari",
    "Mar": "märz|mär|mrz|mars|marzo|março|maart|mrt",
    "Apr": "avril|avr|abril|abr|aprile",
    "May": "mai|mayo|maggio|mag|maio|mei",
    "Jun": "juni|juin|junio|giugno|giu|junho",
    "Jul": "juli|juillet|juil|julio|luglio|lug|julho",
    "Aug": "août|agosto|ago|augustus",
    "Sep": "septembre|septiembre|settembre|setembro|set",
    "Oct": "oktober|okt|octobre|octubre|ottobre|ott|outubro|out",
    "Nov": "novembre|noviembre|novembro",
    "Dec": "dezember|dez|décembre|déc|diciembre|dicembre|dic|dezembro",
}
"""The months in German, French, Spanish, Italian, Portuguese and Dutch."""

_REPLACEMENTS: Final = {
    **{rf"\b(?:{names})\b": month for month, names in _MONTHS.items()},
    r"\s(?:de|um|à|at)\s": " ",
    r"(\d{4})[年년]\s*(\d\d?)[月월]\s*(\d\d?)[日일]": "${1}-${2}-${3} ",
    r"^\s*(\d\d?)\. (\d\d?)\. (\d{4})": "${1}.${2}.${3}",
    r"^\s*(\d\d)([a-z]{3})(\d\d)": "${1} ${2} ${3}",  # SAS: 02MAR2026
    # Times without colons: 02/03/2026 090500 and 2026/03/02T0905
    r"^(\d+[-/.]\d+[-/.](?:\d+[T ]|\d{4}))(\d\d)(\d\d)(\d\d)": "${1} ${2}:${3}:${4}",
    r"^(\d+[-/.]\d+[-/.]\d+[T ])(\d\d)(\d\d)": "${1}${2}:${3}",
    **{
        rf"^\s*(?:(\d{{4}})[-\s]?Q{quarter}|Q{quarter}[-/\s](\d{{4}}))\s*$": f"${{1}}${{2}}-{month}"
        for quarter, month in enumerate((1, 4, 7, 10), 1)
    },
}


def _respelled(text: pl.Series) -> pl.Series:
    """Return dates such as ``2. März 2026`` and ``2026-Q1`` as ``2. Mar 2026`` and ``2026-1``."""
    old = new = text.unique().drop_nulls()
    for pattern, replacement in _REPLACEMENTS.items():
        new = new.str.replace_all(f"(?i){pattern}", replacement)
    return text.replace(old, new)
