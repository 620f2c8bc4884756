"""Group log messages by replacing the parts that vary with ``*``.

A message's template depends on that message alone, so templates of different recordings can be
compared. The rules would rather split a group than mix two, since mixing can hide a new message.
"""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.texts.headers import headers_of
from foundation_lab.recording.texts.secrets import column_without_secrets

_CHARACTERS: Final = 300
"""The length of the beginning that is searched; the rest of a long message is usually data."""
_WORDS: Final = 12
"""The words of a template. Later words are often values of a list or an object."""

_PART: Final = r"[[:word:].:/@+%~-]"
"""A character of a number, an id, an address, a path or a time."""
_DAY_AND_MONTH: Final = (
    r"(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun),? (?:\d\d? )?"
    r"(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)"
)
_PROBLEM: Final = r"(?i-u:error|exception|warning|fail(?:ed|ure)|fatal|panic|reason|cause)"
"""The end of a word after which the text says what went wrong, so it is not a value."""
_KEPT: Final = "\x00"
"""Stands for the space after such a word while values are masked."""

_MASKS: Final = {
    r"""\B'[^'\s]*'|"[^"\s]*\"""": "*",  # a quoted word
    r"[[:word:].+-]+@[[:word:]-]+\.[[:word:].-]+": "*",  # a mail address
    _DAY_AND_MONTH: "*",
    # A word with a digit. A colon at its end is punctuation.
    rf"{_PART}*[0-9](?:{_PART}*[[:word:]/%])?": "*",
    r"(?-u:\b)[a-f]{8,}(?-u:\b)": "*",  # a hexadecimal id that happens to have no digit
    rf"({_PROBLEM}:) ": f"${{1}}{_KEPT}",
    r"([[:word:]]=)[^\s,;\])}]+": "${1}*",
    # After a colon, a list or a single word is a value; several words continue the sentence.
    r"([[:word:]]: ?)\[[^\[\]]*\]": "${1}*",
    r"([[:word:]]: )[^\s,;\[\](){}]+( ?(?:[,;\])}]|$))": "${1}*${2}",
    r"((?i-u:passw(?:or)?d|secret|token|key) ?: ?)\S+": "${1}*",
    _KEPT: " ",
    r"\*(?:[\s,]*\*)+": "*",
    r"\s\s+|\t": " ",
}
"""Patterns and their replacements, in the order in which they are applied."""


def templates_of(messages: pl.Series) -> pl.Series:
    """Return the template of each message, as a column named ``template``.

    A template has the first 12 words of the first line, without secrets, and with ``*`` for
    numbers, ids, addresses, quoted words and named values. A missing message has none.

    >>> templates_of(pl.Series(["order 17 of 'ann' failed: no stock", "login user=bob"])).to_list()
    ['order * of * failed: no stock', 'login user=*']
    """
    beginnings = messages.cast(pl.String).str.strip_chars_start().str.slice(0, _CHARACTERS)
    distinct = beginnings.drop_nulls().unique()
    texts = column_without_secrets(_without_headers(distinct.str.replace(r"(?s)[\r\n].*", "")))
    for pattern, mask in _MASKS.items():
        texts = texts.str.replace_all(pattern, mask)
    return beginnings.replace(distinct, _shortened(texts)).alias("template")


def _without_headers(lines: pl.Series) -> pl.Series:
    """Return lines without a time, a level and a logger; collectors keep them in the message."""
    headers = headers_of(lines)
    return headers["message"].zip_with(headers["time"].is_not_null(), lines)


def _shortened(texts: pl.Series) -> pl.Series:
    """Return the first words of texts, and the type of an exception that is named later.

    Frameworks log every uncaught exception with the same long beginning.
    """
    words = pl.col("text").str.strip_chars().str.split(" ")
    later = words.list.slice(_WORDS).list.join(" ")
    exception = later.str.extract(r"([A-Z][[:alnum:]]*(?:Exception|Error))(?-u:\b)")
    template = pl.concat_str(
        words.list.head(_WORDS).list.join(" "), " … " + exception, ignore_nulls=True
    )
    return texts.to_frame("text").select(template).to_series()
