"""The header of a line in an application's log: its time, level and logger before the message.

The patterns are regular expressions of polars (Rust), so they have no lookaround.
"""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.texts.levels import SPELLINGS

_LONGEST: Final = 300
"""The number of characters in which a header is searched."""

MONTHS: Final = (
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
)  # fmt: skip
MONTH_NUMBERS: Final = {name: f"{number:02}" for number, name in enumerate(MONTHS, 1)}
_MONTH = f"(?:{'|'.join(MONTHS)})"
CLOCK: Final = r"[0-9]{1,2}:[0-9]{2}:[0-9]{2}(?:[.,][0-9]{1,9}|:[0-9]{3})?(?: [AP]M)?"
_ZONE = (
    r"(?:Z| ?[+-][0-9]{2}:?[0-9]{2}|[+-][0-9]{2})?"
    r"(?: (?:UTC|GMT|[CEW]ES?T|[ECMP][SD]T|[BIJK]ST|MSK|AE[SD]T)(?-u:\b))?"
)
_DATE = (
    rf"(?:[0-9]{{1,4}}[-/.][0-9]{{1,2}}[-/.][0-9]{{1,4}}|[0-9]{{1,2}}[-/ ]{_MONTH}[-/ ][0-9]{{4}}"
    rf"|{_MONTH} [0-9]{{1,2}}, [0-9]{{4}})"
)
_DATED = (
    rf"{_DATE}(?:T|,? | - |:){CLOCK}{_ZONE}|[0-9]{{2}}-[0-9]{{2}} {CLOCK}"
    rf"|(?:[A-Z][a-z]{{2}} )?{_MONTH} +[0-9]{{1,2}} {CLOCK}(?:{_ZONE} (?:19|20)[0-9]{{2}}(?-u:\b))?"
)
ANY_TIME: Final = f"{_DATED}|{CLOCK}"
_TIME = f"(?<time>{ANY_TIME})"

_WORDS = "|".join(word for words in SPELLINGS.values() for word in words)
_GAP = r"[ \t|:,-]"
"""A character between the fields of a header."""
_BRACKETS = r"(?:\[(?:[^\[\]]|\[[^\[\]]*\])*\]|\([^()]*\))"
"""A thread, a process or the ids of a request."""
_LEVEL = (
    # Only capitals or punctuation distinguish a level from the first word of "error in line 3".
    rf"(?:(?<level>{_WORDS})(?:[\]/:|,]|[ \t]|$)"
    rf"|[\[<(](?:[a-z_0-9]*:)? *(?<level_2>(?i-u:{_WORDS}))[0-9]? *[\]>)]"
    rf"|(?<level_3>(?i-u:{_WORDS}))(?:[:\t]| [ |]))"
)
_NAME = r"[A-Za-z_][[:word:]$./:-]*[[:word:]]"
_DOTTED = r"[A-Za-z_][[:word:]$/-]*(?:(?:\.|::)[[:word:]$<>/-]+)+(?::[[:word:]<>]+)*"
_BEFORE_LEVEL = (
    rf"(?:(?:{_BRACKETS}|[0-9]+){_GAP}*){{0,4}}?"
    rf"(?:(?<logger>{_NAME}){_GAP}+(?:(?:{_BRACKETS}|[0-9]+){_GAP}*){{0,2}}?)??"
)
_AFTER_LEVEL = (
    rf"{_GAP}*(?:(?:{_BRACKETS} *){{0,3}}"
    rf"(?:(?<logger_2>{_DOTTED})(?::| +[-:]+|\t| {_BRACKETS}:?)"
    rf"|(?<logger_3>{_NAME}) +--?)(?: +|$))?"
)

LAYOUTS: Final = {
    "klog": (
        rf"(?<level>[IWEF])(?<time>[0-9]{{4}}(?:[0-9]{{4}})? {CLOCK}) +[0-9]+ "
        r"(?<logger>[^ :\]]+):[0-9]+\] ?"
    ),
    "Redis": rf"[0-9]+:[MSCX] {_TIME} (?<level>[-.*#]) ",
    "PostgreSQL": (
        rf"(?<time>[0-9-]{{10}} {CLOCK} (?:[A-Z]{{3,5}}|[+-][0-9]{{2,4}}))[ :][^\n]{{0,150}}?"
        r"(?<level>DEBUG|INFO|NOTICE|WARNING|ERROR|LOG|FATAL|PANIC"
        r"|DETAIL|HINT|QUERY|CONTEXT|LOCATION|STATEMENT):  "
    ),
    "nginx": rf"{_TIME} \[(?<level>[a-z]+)\] [0-9]+#[0-9]+: (?:\*[0-9]+ )?",
    "Spring Boot": (
        rf"{_TIME} +(?<level>[A-Z]+) (?:{_BRACKETS} )?[0-9]+ --- (?:\[(?<service>[^\] ]+)\] )?"
        rf"{_BRACKETS} (?:{_BRACKETS} )?(?<logger>[^ ]+) *: ?"
    ),
    "Ruby": rf"[DIWEFA], \[{_TIME} #[0-9]+\] +(?<level>[A-Z]+) -- (?<logger>[^ :]+)?: ",
    "Android": rf"{_TIME} +[0-9]+ +[0-9]+ (?<level>[VDIWEF]) (?<logger>[^:]+?) *: ",
    "Flask": rf"\[{_TIME}\] (?<level>{_WORDS}) in (?<logger>[^ :]+): ",
    "Celery": rf"\[{_TIME}: (?<level>{_WORDS})/[^\]]+\] ",
    "Monolog": rf"\[{_TIME}\] (?<logger>[[:word:]-]+)\.(?<level>{_WORDS}): ",
    "env_logger": rf"\[{_TIME} (?<level>{_WORDS}) +(?<logger>[^ \]]+)\] ",
    "time and level": rf"\[?{_TIME}\]?{_GAP}*{_BEFORE_LEVEL}{_LEVEL}{_AFTER_LEVEL}",
    "level and time": (
        rf"\[?(?<level>{_WORDS}) *\]?{_GAP}*(?:{_BRACKETS} )??\[?{_TIME}\]?{_AFTER_LEVEL}"
    ),
    "time": (
        rf"\[?(?<time>{_DATED})(?:\]:? *|:? +(?:[-|] )?|$)"
        r"(?:(?<logger>[[:word:]/.-]+\.go):[0-9]+: )?"
    ),
    "Python's basicConfig": rf"(?<level>{_WORDS}):(?<logger>[[:word:].-]+):",
    "level": rf"{_LEVEL}{_AFTER_LEVEL}",
}
"""The patterns of headers in the order in which they are tried. A pattern cannot use the name of a
group twice, so ``level_2`` is another place for ``level``."""

_PREFILTERS: Final = {
    "PostgreSQL": b":  ",
    "nginx": b"#",
    "Spring Boot": b" --- ",
    "Ruby": b" -- ",
    **dict.fromkeys(("klog", "Flask", "Celery", "Monolog", "env_logger"), b"]"),
}
"""A text that each header of a layout has. If no line has it, the pattern is not compiled."""

_FIELDS: Final = ("time", "level", "logger", "service")
_REDIS_LEVELS: Final = {".": "DEBUG", "-": "VERBOSE", "*": "NOTICE", "#": "WARNING"}


def headers_of(lines: pl.Series) -> pl.DataFrame:
    """Return the `layout`, `time`, `level`, `logger`, `service` and `message` of each line.

    All are text, as the line has it. A line without a header has only a `message`.

    >>> lines = pl.Series(["2026-03-02 12:00:00,000 INFO shop.orders: saved"])
    >>> headers_of(lines).row(0)
    ('time and level', '2026-03-02 12:00:00,000', 'INFO', 'shop.orders', None, 'saved')
    """
    rows = lines.to_frame("line").with_row_index()
    left = rows.select("index", pl.col("line").str.slice(0, _LONGEST)).drop_nulls()
    columns = dict.fromkeys(("layout", "header", *_FIELDS), pl.String)
    found = [pl.DataFrame(schema={"index": rows["index"].dtype, **columns})]
    for layout, pattern in LAYOUTS.items():
        if left.is_empty():  # each pattern takes milliseconds to compile
            break
        needed = _PREFILTERS.get(layout)
        if needed and not left["line"].cast(pl.Binary).bin.contains(needed).any():
            continue
        matches = left["line"].str.contains(f"^{pattern}")
        if matches.any():
            found.append(_fields(left.filter(matches), pattern).with_columns(layout=pl.lit(layout)))
            left = left.filter(~matches)
    rows = rows.join(pl.concat(found, how="diagonal"), "index", "left", maintain_order="left")
    message = pl.col("line").str.slice(pl.col("header").str.len_chars().fill_null(0))
    rows = rows.with_columns(pl.col("level").replace(_REDIS_LEVELS), message=message)
    return rows.select("layout", *_FIELDS, "message")


def _fields(lines: pl.DataFrame, pattern: str) -> pl.DataFrame:
    groups = lines["line"].str.extract_groups(f"^(?<header>{pattern})").struct.unnest()
    places = {name: [each for each in groups.columns if each.startswith(name)] for name in _FIELDS}
    fields = {name: pl.coalesce(each) for name, each in places.items() if each}
    return groups.select(lines["index"], "header", **fields)
