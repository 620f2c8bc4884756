"""Decisions that hold for a whole file, although a large file is read in parts.

Readers decide much from the values that they see: the order of day and month, the decimal mark, the
column with the status. A part may lack the evidence, or have other evidence than the rest. So a
reader passes what it has found to `agreed`, and continues with the answer for all parts that have
been read so far. If later parts change an answer, the import reads the part again; see
`foundation_lab.formats.large.importing`. Findings are only ever added, so this comes to an end.

Outside an import in parts, each function here returns what the reader found itself.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from itertools import chain, groupby
from typing import Any, Final, NamedTuple, TypeVar

import polars as pl

Found = TypeVar("Found")
Answer = TypeVar("Answer")


class Question(NamedTuple):
    """What a reader has asked; without a `rule`, the findings on one `side` of its part."""

    key: Hashable
    rule: Callable[[list[Any]], Any] | None = None
    side: int = 0


_MOST_LINES: Final = 300
"""The lines that a part passes on to others; readers examine no more of a block."""

_END_BEFORE: Final = Question("the end of the files before")


@dataclass
class Knowledge:
    """What is known about one file.

    Attributes:
        head: Its beginning, by which its format is recognised; ``None`` if it is read whole.
        end_before: The last time of the files before it, in nanoseconds since 1970.
        findings: For each key, the different findings of each part, by the position of the part.
    """

    head: bytes | None = None
    end_before: int | None = None
    findings: dict[Hashable, dict[int, tuple[Any, ...]]] = field(default_factory=dict)

    def copy(self) -> Knowledge:
        """Return knowledge to which a part can add its own findings."""
        return replace(self, findings={key: dict(own) for key, own in self.findings.items()})

    def add(self, key: Hashable, position: int, found: object) -> None:
        """Add a finding of a part."""
        by_part = self.findings.setdefault(key, {})
        if found not in by_part.setdefault(position, ()):
            by_part[position] += (found,)

    def answer(self, question: Question, position: int) -> Any:
        """Return the answer that the findings give to the part at a position."""
        if question == _END_BEFORE:
            return self.end_before
        by_part = sorted(self.findings[question.key].items(), key=lambda each: each[0])
        if question.rule is not None:
            return question.rule([found for _, own in by_part for found in own])
        own = self.findings[question.key][position][0]
        if question.side < 0:
            earlier = (found[0] for at, found in by_part if at < position)
            return _changes([*chain(*earlier), own[0]])[:-1]
        later = (found[0] for at, found in by_part if at > position)
        return _changes([own[-1], *chain(*later)])[1:]


@dataclass
class Exchange:
    """What a part has found, and the answers with which it was read."""

    position: int
    found: list[tuple[Hashable, Any]] = field(default_factory=list)
    answers: list[tuple[Question, Any]] = field(default_factory=list)

    def add_to(self, knowledge: Knowledge) -> None:
        """Add the findings to what is known about the file."""
        for key, found in self.found:
            knowledge.add(key, self.position, found)

    def is_outdated(self, knowledge: Knowledge) -> bool:
        """Return whether the part would now get another answer."""
        return any(knowledge.answer(asked, self.position) != old for asked, old in self.answers)


class _Reading(NamedTuple):
    knowledge: Knowledge
    exchange: Exchange
    scope: Hashable = None

    def ask(self, question: Question, found: object) -> Any:
        question = question._replace(key=(self.scope, question.key))
        self.knowledge.add(question.key, self.exchange.position, found)
        self.exchange.found.append((question.key, found))
        return self.look_up(question)

    def look_up(self, question: Question) -> Any:
        answer = self.knowledge.answer(question, self.exchange.position)
        self.exchange.answers.append((question, answer))
        return answer


_READING: Final[ContextVar[_Reading | None]] = ContextVar("reading", default=None)


@contextmanager
def reading_part(knowledge: Knowledge, exchange: Exchange) -> Iterator[None]:
    """Let readers answer from `knowledge` within the block; `exchange` gets what they asked."""
    token = _READING.set(_Reading(knowledge, exchange))
    try:
        yield
    finally:
        _READING.reset(token)


@contextmanager
def apart(name: str) -> Iterator[None]:
    """Keep the decisions within the block apart, as for the lines of one of several programs."""
    reading = _READING.get()
    token = _READING.set(reading and reading._replace(scope=name))
    try:
        yield
    finally:
        _READING.reset(token)


# -- For readers -----------------------------------------------------------------------------------


def agreed(key: Hashable, found: Found, rule: Callable[[list[Found]], Answer]) -> Answer:
    """Return the answer for the whole file, given what the rows at hand show.

    Args:
        key: What is decided, and for which column.
        found: The finding; it can be pickled and compared.
        rule: Returns the answer for the findings of all parts in their order, such as `any`. It
            must be a function of a module, so that it can be pickled.

    Examples:
        >>> agreed(("has decimals", "latency"), found=False, rule=any)
        False
    """
    reading = _part()
    if reading is None:
        return rule([found])
    answer: Answer = reading.ask(Question(key, rule), found)
    return answer


def deciding_lines(
    key: Hashable, lines: pl.Series, decide: Callable[[pl.Series], object]
) -> pl.Series:
    """Return some lines of the first part from which a function can decide, or else these lines.

    `decide` returns something that can be pickled and compared, or ``None`` if it cannot decide.
    """
    if _part() is None:
        return lines
    sample = lines.gather_every(len(lines) // _MOST_LINES + 1)
    decision = decide(sample)
    first = agreed(key, None if decision is None else _Basis(decision, sample), first_known)
    return lines if first is None else first.lines


def neighbours(key: Hashable, values: Sequence[Found]) -> tuple[list[Found], list[Found]]:
    """Return the values that the earlier and the later parts have given, without repetitions."""
    reading = _part()
    if reading is None:
        return [], []
    earlier, later = (reading.ask(Question(key, side=side), tuple(values)) for side in (-1, 1))
    return earlier, later


def with_later(key: Hashable, values: pl.Series) -> pl.Series:
    """Return values, followed by those to which they change in the later parts."""
    reading = _part()
    if reading is None:
        return values
    changes = values.filter(values.ne_missing(values.shift()))
    later = reading.ask(Question(key, side=1), tuple(changes))
    return pl.concat([values, pl.Series(values.name, later, dtype=values.dtype)])


def from_earlier(key: Hashable, rows: pl.DataFrame) -> pl.DataFrame:
    """Leave the last of some rows to the next part, and return those of the part before."""
    reading = _part()
    if reading is None:
        return rows.clear()
    left = (reading.exchange.position, rows.tail(_MOST_LINES).rows())
    earlier = reading.ask(Question(key, side=-1), (left,))
    return pl.DataFrame(earlier[-1][1] if earlier else [], rows.schema, orient="row", strict=False)


def with_all_columns(rows: pl.DataFrame) -> pl.DataFrame:
    """Return objects with the columns of all parts, each in a type that holds all its values."""
    if _part() is None:
        return rows
    schema = agreed("columns", list(rows.schema.items()), _widest)
    absent = dict.fromkeys(name for name, _ in schema if name not in rows.columns)
    columns = (rows[name] if name not in absent else pl.lit(None).alias(name) for name, _ in schema)
    return rows.select(columns).cast(dict(schema))


def head_of_file() -> bytes | None:
    """Return the beginning of the file, if a copy of a part of it is being read."""
    reading = _READING.get()
    return None if reading is None else reading.knowledge.head


def end_of_earlier_files() -> int | None:
    """Return the last time of the files that an import in parts reads before this one."""
    reading = _READING.get()
    return None if reading is None else reading.look_up(_END_BEFORE)


# -- Rules -----------------------------------------------------------------------------------------


def first_known(findings: list[Found | None]) -> Found | None:
    """Return the first finding that is not ``None``."""
    return next((found for found in findings if found is not None), None)


def in_any(findings: list[set[Found]]) -> set[Found]:
    """Return what some part has found."""
    return set().union(*findings)


def in_all(findings: list[set[Found]]) -> set[Found]:
    """Return what every part has found."""
    return findings[0].intersection(*findings)


def in_most_rows(findings: list[tuple[int, int]]) -> bool:
    """Return whether most rows have a property, given how many of how many have it in each part."""
    return 2 * sum(count for count, _ in findings) > sum(rows for _, rows in findings)


# -- Private ---------------------------------------------------------------------------------------


@dataclass(frozen=True)
class _Basis:
    """A decision and its lines. Other lines with the same decision are no reason to read again."""

    decision: object
    lines: pl.Series = field(compare=False)


def _part() -> _Reading | None:
    reading = _READING.get()
    return None if reading is None or reading.knowledge.head is None else reading


def _changes(values: list[Found]) -> list[Found]:
    return [value for value, _ in groupby(values)]


def _widest(schemas: list[list[tuple[str, pl.DataType]]]) -> list[tuple[str, pl.DataType]]:
    frames = (pl.DataFrame(schema=schema) for schema in _changes(schemas))
    return list(pl.concat(frames, how="diagonal_relaxed").schema.items())
