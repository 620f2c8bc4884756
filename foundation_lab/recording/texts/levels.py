"""The levels of log records. Recordings keep a level as the program wrote it."""

from __future__ import annotations

from typing import Final

import polars as pl

SPELLINGS: Final = {
    "DEBUG": ("DEBUG", "DBG", "TRACE", "TRC", "VERBOSE", "VRB", "FINE", "FINER", "FINEST"),
    "INFO": ("INFO", "INF", "INFORMATION", "NOTICE", "LOG", "CONFIG", "SUCCESS"),
    "WARN": ("WARN", "WARNING", "WRN"),
    "ERROR": ("ERROR", "ERR", "EROR", "SEVERE", "FAIL", "DPANIC"),
    "FATAL": ("FATAL", "FTL", "CRITICAL", "CRIT", "PANIC", "ALERT", "EMERG", "EMERGENCY"),
}
"""The five severities from the lowest to the highest, and the words that libraries use for them."""

_SEVERITIES: Final = {word: name for name, words in SPELLINGS.items() for word in words} | {
    "D": "DEBUG", "V": "DEBUG", "I": "INFO", "W": "WARN", "E": "ERROR", "F": "FATAL",
    "10": "DEBUG", "20": "DEBUG", "30": "INFO", "40": "WARN", "50": "ERROR", "60": "FATAL",
}  # fmt: skip


def severity(level: pl.Expr) -> pl.Expr:
    """Return DEBUG, INFO, WARN, ERROR or FATAL for a level, and null if it is not known.

    The numbers 10 to 60 are those of pino and Bunyan, which log no words.

    >>> levels = pl.DataFrame({"level": ["warning", "SEVERE", "ERROR2", "loud"]})
    >>> levels.select(severity(pl.col("level"))).to_series().to_list()
    ['WARN', 'ERROR', 'ERROR', None]
    """
    # OpenTelemetry and PostgreSQL number the steps within a level.
    word = level.cast(pl.String).str.strip_chars().str.to_uppercase().str.strip_chars_end("12345")
    return word.replace_strict(_SEVERITIES, default=None, return_dtype=pl.String)
