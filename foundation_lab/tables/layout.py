"""Detection of the headings and the separator of a delimited text."""

from __future__ import annotations

import csv
import io
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import islice
from typing import NamedTuple

SEPARATORS = ",;\t|"
HEAD = 64 * 1024
"""The number of characters that are examined."""
MAX_LINES_ABOVE = 50
"""The maximum number of lines above the headings."""
NOTHING = r"^\s*(?:[:+-]*---[:+-]*|:-+:?|-+:|```\w*|\(\d+ rows?\)|\d+ rows? in set.*)?\s*$"
"""Matches values without content: empty, a code fence, a rule or row count of a database client."""
_NUMBER = re.compile(r"\s*[-+]?\d")
"""The beginning of a number or a time."""
_LINE = re.compile(r"[^\r\n]*+(?:\r\n?|\n|$)")


class Layout(NamedTuple):
    """The layout of a delimited text.

    Attributes:
        separator: The separator between values.
        line: The line number of the headings, from 1.
        offset: The number of characters above the headings.
        headings: The headings as written.
    """

    separator: str
    line: int
    offset: int
    headings: list[str]


class Record(NamedTuple):
    """The values of a row, and the number of its first line."""

    line: int
    values: list[str]

    def count_of(self, names: set[str]) -> int:
        """Return how many of some `plain` headings are among the values."""
        return len(names.intersection(map(plain, self.values)))


@lru_cache(maxsize=2048)  # each file is searched for the same hundreds of known headings
def plain(heading: str) -> str:
    """Return a heading in lower case, without surrounding spaces, repeated spaces and marks.

    >>> plain(" Time  Stamp ")
    'time stamp'
    """
    return " ".join(heading.strip("\ufeff#").casefold().split())


def find_layout(text: str, wanted: Sequence[str]) -> Layout:
    """Return the layout of a text.

    The headings are those of `find_header`, or else the first line with the most common number of
    values.
    """
    declared = _declared(text)
    lines = list(io.StringIO(text[:HEAD], newline=""))
    names = {plain(name) for name in wanted}
    best: tuple[int, int, int] | None = None
    found: tuple[str, Record] | None = None
    for separator in declared or SEPARATORS:
        first = list(islice(_records(lines, separator), MAX_LINES_ABOVE))
        if header := find_header(first, names):
            rank = (-header.count_of(names), header.line, -len(header.values))
            if best is None or rank < best:
                best, found = rank, (separator, header)
    separator, record = found or _most_regular(lines, declared or SEPARATORS)
    if len(record.values) == 1 and not declared:
        separator = _unused(lines[record.line :])
    offset = sum(map(len, lines[: record.line - 1]))
    return Layout(separator, record.line, offset, record.values)


def find_header(first: list[Record], names: set[str]) -> Record | None:
    """Return the first record with the most of some `plain` headings, in a text or on a sheet."""
    header, most = None, 0
    for number, record in enumerate(first):
        matches = record.count_of(names)
        if matches > most and (matches == len(names) or not _is_data(first, number, names)):
            header, most = record, matches
    return header


def is_word(value: str) -> bool:
    """Return whether a value is neither empty nor begins like a number or a time."""
    return bool(value.strip()) and not _NUMBER.match(value)


def records(text: str, separator: str) -> Iterator[Record]:
    """Yield every non-empty record of a text with its first line number."""
    return _records((line[0] for line in _LINE.finditer(text)), separator)


def _records(lines: Iterable[str], separator: str) -> Iterator[Record]:
    reader = csv.reader(lines, delimiter=separator)
    line = 1
    while True:
        try:
            values = next(reader)
        except (StopIteration, csv.Error):
            return
        if not all(re.match(NOTHING, value) for value in values):
            yield Record(line, values)
        line = reader.line_num + 1


def _is_data(first: list[Record], number: int, names: set[str]) -> bool:
    """Return whether a record has wanted names only as values, such as ``request`` or ``error``.

    It then has numbers or times, stands below a record of words, and its names are in columns of
    words.
    """
    values = first[number].values
    below = first[number + 1].values if number + 1 < len(first) else values
    has_headings = any(
        len(above.values) == len(values) and all(map(is_word, above.values[1:]))
        for above in first[:number]
    )
    under_names = [b for a, b in zip(values, below, strict=False) if plain(a) in names]
    has_numbers = any(_NUMBER.match(value) for value in values)
    return has_headings and has_numbers and not any(map(_NUMBER.match, under_names))


def _declared(text: str) -> str:
    """Return the separator that a first line such as ``sep=;`` declares, or an empty string."""
    first = text[:10].splitlines()[:1]
    return first[0][4] if first and len(first[0]) == 5 and first[0].startswith("sep=") else ""


def _most_regular(lines: list[str], separators: str) -> tuple[str, Record]:
    """Return the separator that gives most lines the same length, and the first such line."""
    best: tuple[int, str, Record] | None = None
    for separator in separators:
        found = list(islice(_records(lines, separator), MAX_LINES_ABOVE))
        widths = Counter(len(record.values) for record in found if len(record.values) > 1)
        if widths:
            width, times = widths.most_common(1)[0]
            first = next(record for record in found if len(record.values) == width)
            if best is None or times > best[0]:
                best = times, separator, first
    if best is not None:
        return best[1:]
    return separators[0], next(_records(lines, separators[0]), Record(1, []))


def _unused(lines: list[str]) -> str:
    """Return a separator that does not occur in a table of one column, such as one with 12,5."""
    return next((each for each in SEPARATORS if not any(each in line for line in lines)), ",")
