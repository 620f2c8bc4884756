"""The tokens of a PromQL text, with their positions for error messages; numbers and durations."""

from __future__ import annotations

import math
import operator
import re
from collections.abc import Callable
from typing import Final, NamedTuple

from foundation_lab.alerting.promql.strings import unquoted
from foundation_lab.telemetry.promql.expression import PRECEDENCE

_MS: Final = {"y": 365 * 864e5, "w": 7 * 864e5, "d": 864e5, "h": 36e5, "m": 6e4, "s": 1e3, "ms": 1}
_DURATION = re.compile("".join(rf"(?:(\d+){unit})?" for unit in _MS))
_LONGEST: Final = 2**63 / 1e9
"""The longest duration of Prometheus in seconds."""

_TOKEN = re.compile(
    r"""(?:\s|\#[^\r\n]*)*+(?:
        (?P<number>0[xX]\w+|\.?\d(?:[eE][+-]\d|[\w.])*)
      | (?P<name>[a-zA-Z_:][\w:]*)
      | (?P<text>"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|`[^`]*`)
      | (?P<sign>[=!]~|[=!<>]=|.)
      | (?P<end>\Z))""",
    re.VERBOSE | re.ASCII,
)
_ARITHMETIC: Final[dict[str, Callable[[float, float], float]]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "/": operator.truediv,
    "%": math.fmod,
    "^": math.pow,
}


class Token(NamedTuple):
    """A ``number``, ``name``, ``text`` in quotes, ``sign`` or the ``end``, and its index."""

    kind: str
    text: str
    start: int


class Tokens:
    """Reads a text token by token; methods raise `ValueError` if the next token does not fit.

    Attributes:
        next: The next token.
    """

    def __init__(self, text: str) -> None:
        self._text = text
        self.next = self._token(0)

    @property
    def word(self) -> str:
        """The next token in lower case, because keywords ignore case."""
        return self.next.text.lower()

    def take(self) -> Token:
        """Return the next token and move past it."""
        taken = self.next
        self.next = self._token(taken.start + len(taken.text))
        return taken

    def accept(self, *words: str) -> str:
        """Take and return the next token if it is one of these words; else return an empty text."""
        return self.take().text.lower() if self.word in words else ""

    def accept_colon(self) -> bool:
        """Take the colon of a subquery, which looks like the beginning of a name."""
        found = self.word.startswith(":")
        if found:
            self.next = self._token(self.next.start + 1)
        return found

    def expect(self, *words: str) -> str:
        """Take and return one of these words."""
        if self.word not in words:
            raise self.unexpected(" or ".join(map(repr, words)))
        return self.accept(*words)

    def text(self) -> str:
        """Take a text in quotes and return its value."""
        if self.next.kind != "text":
            raise self.unexpected("a quoted string")
        taken = self.take()
        try:
            return unquoted(taken.text)
        except ValueError as error:
            raise self.invalid(taken, str(error)) from None

    def number(self) -> float:
        """Take a number, or a duration as seconds."""
        text = self.next.text
        try:
            if text and (parts := _DURATION.fullmatch(text)):
                pairs = zip(parts.groups("0"), _MS.values(), strict=True)
                value = sum(float(count) * size for count, size in pairs) / 1000
            elif re.fullmatch(r"0[xX]\w+|0[0-7]+", text):
                value = float(int(text, 8 if text.isdecimal() else 16))
            else:
                value = float(text)
        except (ValueError, OverflowError):
            raise self.unexpected("a number, or a duration such as 1h30m") from None
        self.take()
        return value

    def duration(self, level: int = 0) -> float:
        """Take a duration with the operators that bind as strongly as `level`; return seconds."""
        first = self.next
        if sign := self.accept("+", "-"):
            value = _ARITHMETIC[sign](0.0, self.duration(max(level, PRECEDENCE["^"])))
        elif self.accept("("):
            value = self.duration()
            self.expect(")")
        elif self.word in ("step", "range", "min_of", "max_of"):
            raise self.unsupported(first, f"The function {self.word!r} in a duration")
        else:
            value = self.number()
        while self.word in _ARITHMETIC and PRECEDENCE[self.word] >= level:
            sign = self.take().text
            other = self.duration(PRECEDENCE[sign] + (sign != "^"))
            try:
                value = _ARITHMETIC[sign](value, other)
            except (ArithmeticError, ValueError):
                value = math.nan
        if not abs(value) < _LONGEST:
            raise self.invalid(first, "the duration is out of range")
        return value

    def unexpected(self, wanted: str) -> ValueError:
        """Return the error for a next token that does not fit."""
        if self.word in ('"', "'", "`"):
            return self.invalid(self.next, f"the quote {self.word} is not closed")
        found = "end of the expression" if self.next.kind == "end" else repr(self.next.text)
        return self.invalid(self.next, f"unexpected {found}; expected {wanted}")

    def invalid(self, at: Token, reason: str) -> ValueError:
        """Return the error for a mistake."""
        return ValueError(f"Invalid PromQL at {self._position(at)}: {reason}")

    def unsupported(self, at: Token, part: str, remedy: str = "") -> ValueError:
        """Return the error for a part of PromQL that cannot be evaluated."""
        where = self._position(at)
        return ValueError(f"{part} is not supported ({where}).{remedy and f' {remedy}'}")

    def _position(self, at: Token) -> str:
        lines = self._text.rstrip()[: at.start].split("\n")
        line = f"line {len(lines)}, " if "\n" in self._text.strip() else ""
        return f"{line}column {len(lines[-1]) + 1}"

    def _token(self, start: int) -> Token:
        found = next(_TOKEN.finditer(self._text, start))
        kind = str(found.lastgroup)
        return Token(kind, found[kind], found.start(kind))
