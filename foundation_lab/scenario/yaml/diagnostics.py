"""Problems in files: positions, messages and hints.

This module depends on neither the YAML parser nor the models.
"""

from __future__ import annotations

import json
import re
import reprlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple, TypeAlias

from foundation_lab.errors import nearest

Data: TypeAlias = "bool | int | float | str | list[Data] | dict[str, Data] | None"
DataPath: TypeAlias = tuple[str | int, ...]


class Place(NamedTuple):
    """A position: a file with a line and a column, both from 1.

    Line and column are 0 for the file as a whole, and if `file` is not a file but the option that
    set the value, such as `--set services.db.concurrency=8`.
    """

    file: str
    line: int = 0
    column: int = 0

    def __str__(self) -> str:
        """Return `file:line:column`, or only the file if there is no line."""
        return f"{self.file}:{self.line}:{self.column}" if self.line else self.file


@dataclass(frozen=True, slots=True)
class Problem:
    """A problem in a file.

    Attributes:
        file: The file as the user named it, or the `--set …` option with the problem.
        line: Line, from 1; 0 if the problem has no line.
        column: Column, from 1; 0 if the problem has no line.
        path: Dotted path of the value, such as `faults[2].start`; empty for the whole file.
        value: The invalid value, shortened; empty if there is none.
        message: Description of the problem.
        hint: How to solve the problem, printed as a second sentence; may be empty.
        known: All valid keys or values, if they can be listed.
    """

    file: str
    line: int
    column: int
    path: str
    value: str
    message: str
    hint: str = ""
    known: tuple[str, ...] = ()

    @classmethod
    def at(
        cls,
        place: Place,
        message: str,
        hint: str = "",
        *,
        path: DataPath = (),
        value: str = "",
        known: tuple[str, ...] = (),
    ) -> Problem:
        """Return a problem with the value at a `path` in the data and a `place` in the file."""
        return cls(*place, dotted(path), value, message, hint, known)

    def __str__(self) -> str:
        """Return one line, and a second one that lists `known` unless it is empty."""
        where = str(Place(self.file, self.line, self.column))
        text = ": ".join(part for part in (where, self.path, self.message) if part)
        if self.hint:
            hint = self.hint[0].upper() + self.hint[1:]
            text += f" {hint}" if text.endswith((".", "?")) else f". {hint}"
        if self.known:
            text += f"\n    Available: {', '.join(self.known)}"
        return text


def dotted(path: DataPath) -> str:
    """Return a path as text, such as `faults[2].start`.

    Keys are separated by dots; indices, and keys that are not plain words, are in brackets.

    >>> dotted(("services", "db", "hosts", 0))
    'services.db.hosts[0]'
    >>> dotted(("services", "db.eu"))
    'services["db.eu"]'
    """
    text = ""
    for step in path:
        if isinstance(step, int):
            text += f"[{step}]"
        elif re.fullmatch(r"[^\W\d][\w-]*|\d+", step):
            text += f".{step}" if text else step
        else:
            text += f"[{json.dumps(step, ensure_ascii=not step.isprintable())}]"
    return text


def shortened(value: object) -> str:
    """Return a value in YAML notation, shortened and on one line."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return str(value).lower()
    return _short.repr(value)


def suggestion(word: str, known: Iterable[str]) -> str:
    """Return a hint such as `did you mean 'size'?`, ignoring case; empty if no word is similar."""
    folded = {name.casefold(): name for name in known}
    near = nearest(word.casefold(), folded, most=1)
    return f"did you mean {folded[near[0]]!r}?" if near else ""


def unknown(kind: str, name: str, known: Iterable[str]) -> str:
    """Return the message for a `name` that is not among the `known` ones."""
    names = list(known)
    near = nearest(name, names)
    hint = f"Did you mean {near[0]!r}?" if near else f"Available: {', '.join(names) or 'none'}"
    return f"Unknown {kind} {name!r}. {hint}"


_short = reprlib.Repr()
_short.maxstring = _short.maxother = _short.maxlong = 60
_short.maxlevel, _short.maxdict, _short.maxlist = 2, 3, 3


# -- Several problems of one section ---------------------------------------------------------------


def refuse(problems: Iterable[tuple[DataPath, str]]) -> None:
    """Raise an error for the problems that a validator has found, if any.

    Args:
        problems: Pairs of a path, relative to the validated value, and a message.

    Raises:
        PydanticCustomError: There are problems; `explain` reports each at its own position.
    """
    found = list(problems)
    if found:
        from pydantic_core import PydanticCustomError  # noqa: PLC0415  (slow to import)

        text = "\n".join(f"{dotted(path)}: {message}" for path, message in found)
        raise PydanticCustomError("references", "{text}", {"text": text, "problems": found})
