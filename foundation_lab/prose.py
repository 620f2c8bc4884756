"""Helpers for sentences, which mark up the user's names and keep advice separate from facts."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterable
from typing import Final, Self

from foundation_lab.units.formatting import printable

CODE: Final = re.compile(r"`([^`]+)`")
"""The only markup in sentences: a name or a call in backticks."""

_BEFORE_UNIT: Final = re.compile(r"(?<=\d) (?=[mµ]?s\b|%)")


class Note(str):
    """A statement about a result, followed by advice that only a programmer can act on.

    Notebooks and scripts get both parts. Plots and reports show only the statement.

    >>> note = Note("3 runs failed", "see `results.errors`")
    >>> str(note), statement_of(note)
    ('3 runs failed; see `results.errors`', '3 runs failed')
    """

    __slots__ = ("advice", "statement")

    statement: str
    advice: str

    def __new__(cls, statement: str, advice: str = "") -> Self:
        """Join the two parts, either of which may be empty."""
        note = super().__new__(cls, "; ".join(filter(None, [statement, advice])))
        note.statement, note.advice = statement, advice
        return note


class Verbatim(str):
    """A text that `sentence` must not capitalise, because it may begin with a name or a path."""

    __slots__ = ()


def statement_of(text: str) -> str:
    """Return a `Note` without its advice, or any other string unchanged."""
    return text.statement if isinstance(text, Note) else text


def statements_of(texts: Iterable[str]) -> tuple[str, ...]:
    """Strip the advice from notes, dropping those that contain nothing else."""
    return tuple(filter(None, map(statement_of, texts)))


def printable_note(text: str) -> Note:
    """Escape control characters, keeping the advice of a `Note` separate."""
    note = text if isinstance(text, Note) else Note(text)
    return Note(printable(note.statement), printable(note.advice))


def prefixed(prefix: str, text: str) -> Note:
    """Add a prefix, keeping the advice of a `Note` separate."""
    note = text if isinstance(text, Note) else Note(text)
    if note.statement:
        return Note(prefix + note.statement, note.advice)
    return Note("", prefix + note.advice)


def code(name: object) -> str:
    """Wrap a user-defined name in backticks."""
    return f"`{printable(str(name)).replace('`', chr(39))}`"


def of_stream(name: str, noun: str) -> str:
    """Return a noun preceded by the name of its stream, unless that would say it twice.

    >>> of_stream("web", "request"), of_stream("requests", "request")
    ('`web` request', 'request')
    """
    return noun if name.removesuffix("s") == noun.removesuffix("s") else f"{code(name)} {noun}"


def plain(text: str) -> str:
    """Return a sentence without markup, for a plot or a workbook."""
    return CODE.sub(r"\1", text)


def wrapped(text: str, width: float) -> str:
    """Escape control characters, and wrap text to lines of at most `width` characters.

    >>> wrapped("open for 40 s", 12).splitlines()
    ['open for', '40 s']
    """
    text = printable(text)
    if len(text) <= width:
        return text
    glued = _BEFORE_UNIT.sub("\N{NO-BREAK SPACE}", text)
    return textwrap.fill(glued, int(width), break_on_hyphens=False).replace(
        "\N{NO-BREAK SPACE}", " "
    )


def sentence(clause: str) -> str:
    """Capitalise a clause and end it with a full stop. An empty string is returned unchanged."""
    if isinstance(clause, Verbatim):
        return clause
    stop = "" if clause.endswith((".", "?")) else "."
    return clause and f"{clause[0].upper()}{clause[1:]}{stop}"


def sentences(clauses: Iterable[str]) -> str:
    """Join clauses into a paragraph."""
    return " ".join(map(sentence, filter(None, clauses)))
