"""Options for values of a table that can be read in several ways."""

from __future__ import annotations

from typing import Literal, TypeAlias

import msgspec

Decimal: TypeAlias = Literal["point", "comma"]
DateOrder: TypeAlias = Literal["dmy", "mdy", "ymd"]
TimeUnit: TypeAlias = Literal["s", "ms", "us", "ns", "days"]


class ParseOptions(msgspec.Struct, frozen=True):
    """How the values of a table are written; ``None`` detects it from the table.

    Scenario files have a key for each attribute, and `formats.read` has an argument.

    **Numbers** may be written as `1234.5`, `1,234.5`, `1.234,5`, `1 234,5`, `1'234.5` or
    `1,02,300`, if one decimal mark fits all rows. Empty cells, `n/a` and `NaN` are refused. If the
    last value is the sum of the others, it is refused as a totals row, or read with a note if that
    could be a coincidence. In a value such as `1.250`, the mark could separate decimals or
    thousands. If all values with a mark are ambiguous in this way, the following evidence must
    support exactly one reading:

    - Another column fits only one decimal mark, as `12,5` does.
    - A value such as `980` beside `1.250` indicates a thousands separator: it is below 1000, but
      over ten times 1.25. `0` is not evidence. Nor is a value that could be a timeout of whole
      minutes, such as `120` among durations like `95.125`.
    - In comma- or pipe-separated files, a point is read as the decimal mark. Dates such as
      `02.03.2026` suggest a decimal-comma locale and count against this reading. However, if the
      column's heading indicates times, only a decimal comma in another column counts against the
      reading.

    **Durations** are numbers, or have units in all rows: `12,5ms`, `1h30m`, `1 day, 1:10:00`.

    **Dates** may be written as in ISO 8601, mail, web server logs, Go and SAS; as `2026/03/02`,
    `02.03.2026` or `2026年3月2日`; with month names in English, German, French, Spanish, Italian,
    Portuguese or Dutch; with `PM`, `24:00` and fractions of a second; as months (`2026-03`,
    `03/2026`, `Mar-26`) or quarters. Times of day (`09:05`, `9:05 AM`, hours in a column `hour`)
    get their dates from a column `date`; without one, they must not pass midnight. Parquet columns
    may hold numbers, text, categories, dates, times and durations.

    **Numeric times** may be Unix timestamps in any unit from seconds to nanoseconds, dates written
    as digits (`202603`, `20260302090500` or any precision between), or years in a column `year`.
    Other numbers are in the heading's unit (`elapsed_ms`, `Time [h]`), or else in seconds. A
    rounded timestamp such as `1.77244E+12` is refused. If a scenario's `time_scale` or `speed`
    already converts the unit to seconds, no automatic conversion is applied. Numbers from 25,569 to
    73,050 could be seconds or spreadsheet day numbers, so the table must show which is meant:

    - For days: a heading such as `date`; fractions that are whole hours, minutes or seconds.
    - For seconds: a heading such as `elapsed`; gaps between rows such as multiples of 60;
      irregularly spaced rows that, read as days, would fall before 1990 or from 2050 on.

    **Time zones:** an abbreviation is interpreted according to `time_zone`. If `time_zone` is not
    set, `PST` and `CDT` are read as North American and `BST` as British, with a note; `CST`, `IST`
    and `AST` are refused unless other rows resolve them. When clocks are set back, the order of the
    rows must show which of the two repeated hours is meant. A time that did not exist is refused.
    Without `time_zone`, a table that repeats or skips an hour at a clock change is also refused;
    set the zone to `UTC` to accept its times as written.

    **Sizes:** a compressed table may expand to 600 MB, 10 million rows and 100 million values, and
    a workbook to 20 million cells. Larger files get higher limits.

    Attributes:
        encoding: Python's name of the text encoding, such as ``cp1250``. By default, text that is
            neither UTF-8 nor UTF-16 is read as Windows-1252, with a note.
        decimal: The decimal mark: ``point`` in 1,234.5 and ``comma`` in 1.234,5.
        date_order: Whether 01/02/03 starts with the day, the month or the year: ``dmy``, ``mdy``
            or ``ymd``.
        time_unit: The unit of numeric times: ``s``, ``ms``, ``us``, ``ns``, or the ``days`` of
            spreadsheets.
        time_zone: The zone of date-times without one, such as ``Europe/Berlin``; by default UTC.
            It also applies to spreadsheet days and to dates written as digits, but not to Unix
            timestamps.
    """

    encoding: str | None = None
    decimal: Decimal | None = None
    date_order: DateOrder | None = None
    time_unit: TimeUnit | None = None
    time_zone: str | None = None
