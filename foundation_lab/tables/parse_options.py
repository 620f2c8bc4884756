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
    `1,02,300`, if one decimal mark fits all rows. Empty cells, `n/a` and `NaN` are refused. A last
    value that equals the sum of the others is refused; if that may be chance, it is read with a
    note. If every value with a mark looks like `1.250`, exactly one meaning needs evidence:

    - Another column fits only one decimal mark, as `12,5` does.
    - Values without a mark lead up to the others, as `980` does to `1.250`: thousands. Neither `0`
      nor a possible timeout, such as `120` beside `95.125`, shows that.
    - In files separated by commas or bars, a point marks decimals. Dates such as `02.03.2026` are
      evidence against that. Under a heading of times, only a decimal comma in another column is.

    **Durations** are numbers, or have units in all rows: `12,5ms`, `1h30m`, `1 day, 1:10:00`.

    **Dates** may be written as in ISO 8601, mail, web server logs, Go and SAS; as `2026/03/02`,
    `02.03.2026` or `2026年3月2日`; with month names in English, German, French, Spanish, Italian,
    Portuguese or Dutch; with `PM`, `24:00` and fractions of a second; as months (`2026-03`,
    `03/2026`, `Mar-26`) or quarters. Times of day (`09:05`, `9:05 AM`, hours in a column `hour`)
    get their dates from a column `date`; without one, they must not pass midnight. Parquet columns
    may hold numbers, text, categories, dates, times and durations.

    **Numeric times** are seconds to nanoseconds since 1970; digits from `202603` to
    `20260302090500`; years in a column `year`; or else seconds, or the unit in the heading
    (`elapsed_ms`, `Time [h]`). `1.77244E+12` has lost its last digits and is refused. A scenario's
    `time_scale` or `speed` that converts the unit to seconds replaces the automatic conversion.
    Numbers from 25,569 to 73,050 need evidence, because spreadsheets count days like that:

    - For days: a heading such as `date`; fractions that are whole hours, minutes or seconds.
    - For seconds: a heading such as `elapsed`; distances such as multiples of 60; irregular rows
      before 1990 or from 2050 on.

    **Time zones:** an abbreviation has the meaning that it has in `time_zone`. Without that key,
    `PST` and `CDT` are North American and `BST` is British, with a note; `CST`, `IST` and `AST` are
    refused unless other rows decide. When clocks are set back, the order of the rows must decide
    between the two equal hours. A time that did not exist is refused. Without `time_zone`, so is
    a table that repeats or skips an hour at a clock change; `UTC` confirms its times.

    Attributes:
        encoding: Python's name of the text encoding, such as ``cp1250``. By default, text that is
            neither UTF-8 nor UTF-16 is read as Windows-1252, with a note.
        decimal: The decimal mark: ``point`` in 1,234.5 and ``comma`` in 1.234,5.
        date_order: Whether 01/02/03 starts with the day, the month or the year: ``dmy``, ``mdy``
            or ``ymd``.
        time_unit: The unit of numeric times: ``s``, ``ms``, ``us``, ``ns``, or the ``days`` of
            spreadsheets.
        time_zone: The zone of date-times without one, such as ``Europe/Berlin``; by default UTC.
    """

    encoding: str | None = None
    decimal: Decimal | None = None
    date_order: DateOrder | None = None
    time_unit: TimeUnit | None = None
    time_zone: str | None = None
