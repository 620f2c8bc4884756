"""Pipelines such as ``$value | printf "%.2f"``, compiled to functions of the dot and variables."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable
from typing import Any, Final, TypeAlias

from foundation_lab.alerting.promql.strings import unquoted
from foundation_lab.alerting.templates.functions import COMPARISONS, FUNCTIONS
from foundation_lab.alerting.templates.printing import QuerySample, Struct, text_of
from foundation_lab.errors import nearest

Variables: TypeAlias = dict[str, Any]
Compiled: TypeAlias = Callable[[Any, Variables], Any]

QUERY: Final = "query"
"""The function that evaluates PromQL; it is passed among the variables."""

QUOTED: Final = r'"(?:[^"\\]|\\.)*"|`[^`]*`'

_WORD = re.compile(rf"{QUOTED}|:=|\)[\w.]*|[\w$.+-]+|\S")
_KINDS: Final = {
    "whole number": r"[+-]?\d+",
    "number": r"\$value|\.Value|[+-]?\.?\d.*",
    "text": r'["`].*|(\$labels|\.Labels)\..*',
}


class Action:
    """The words between two pairs of braces."""

    def __init__(self, text: str) -> None:
        self.text = text
        self._words: deque[str] = deque(_WORD.findall(text))

    @property
    def word(self) -> str:
        """The next word; empty at the end."""
        return self._words[0] if self._words else ""

    def take(self) -> str:
        """Return the next word and move past it."""
        return self._words.popleft() if self._words else ""

    def compiled(self, scope: dict[str, str]) -> tuple[list[str], Compiled]:
        """Return the keys of the variables that the remaining words set, and their pipeline.

        Args:
            scope: The key in `Variables` of each variable; declarations are added.

        Raises:
            ValueError: The words are invalid, or name an unknown function or variable.
        """
        found = re.match(r"\$\w+ (, \$\w+ )?:?=", " ".join(self._words))
        assignment = [self.take() for _ in found[0].split()] if found else []
        pipeline = self._pipeline(scope)
        if self.word:
            raise self._refused(f"unexpected {self.word!r}")
        names = assignment[::2]
        if ":=" in assignment:  # a new key keeps an outer variable of the same name unchanged
            scope |= {name: f"{scope.get(name, name)}'" for name in names}
        return [self._key(name, scope) for name in names], pipeline

    def __str__(self) -> str:
        return f"{{{{{self.text}}}}}"

    def _pipeline(self, scope: dict[str, str]) -> Compiled:
        found = self._command(scope, [])
        while self.word == "|":
            self.take()
            found = self._command(scope, [found])
        return found

    def _command(self, scope: dict[str, str], piped: list[Compiled]) -> Compiled:
        if not piped and (not self.word[:1].isalpha() or self.word in ("true", "false")):
            return self._operand(scope)
        name, arguments, kinds = self.take(), [], set()
        while self.word[:1] not in ("", "|", ")"):
            kinds.update([k for k, form in _KINDS.items() if re.fullmatch(form, self.word)][:1])
            arguments.append(self._operand(scope))
        if name in COMPARISONS and len(kinds) > 1:  # Go compares only values of the same type
            raise ValueError(
                f"{self} compares a {' with a '.join(sorted(kinds))}. Compare $value with a float "
                "such as 1.0, and a label with a quoted string."
            )
        return self._call(name, [*arguments, *piped])

    def _call(self, name: str, arguments: list[Compiled]) -> Compiled:
        if name in ("and", "or"):
            return _logical(arguments, stops_at=name == "or")
        if name == QUERY:
            return lambda dot, known: known[QUERY](*[each(dot, known) for each in arguments])
        if name == "now":
            return lambda _, known: known[QUERY]("time()")[0].Value
        if name not in FUNCTIONS:
            hint = "".join(f". Did you mean {each!r}?" for each in nearest(name, FUNCTIONS)[:1])
            raise self._refused(f"unknown function {name!r}{hint}")
        function = FUNCTIONS[name]
        return lambda dot, known: function(*[each(dot, known) for each in arguments])

    def _operand(self, scope: dict[str, str]) -> Compiled:
        word = self.take()
        if word == "(":
            inner = self._pipeline(scope)
            if not self.word.startswith(")"):
                raise self._refused("')' is missing")
            return _fields(inner, self.take())
        if re.fullmatch(r"\$\w*(\.\w+)*", word):
            key = self._key(word.partition(".")[0], scope)
            return _fields(lambda _, known: known[key], word)
        if re.fullmatch(r"\.|(\.[^\W\d]\w*)+", word):
            return _fields(lambda dot, _: dot, word)
        if word[:1].isalpha() and word not in ("true", "false"):
            return self._call(word, [])
        value = self._constant(word)
        return lambda *_: value

    def _constant(self, word: str) -> str | float:
        if re.fullmatch(QUOTED, word):
            return unquoted(word)
        if word.isalpha():
            return word == "true"
        try:
            if re.fullmatch(r"[+-]?0[0-7]+", word):
                return int(word, 8)
            return int(word, 0) if re.fullmatch(r"[+-]?([\d_]+|0[xob]\w+)", word) else float(word)
        except ValueError:
            raise self._refused(f"unexpected {word!r}" if word else "a value is missing") from None

    def _key(self, name: str, scope: dict[str, str]) -> str:
        if name not in scope:
            raise self._refused(f"unknown variable {name}. Use $value or $labels.NAME.")
        return scope[name]

    def _refused(self, reason: str) -> ValueError:
        return ValueError(f"Cannot parse {self}: {reason}")


def _logical(arguments: list[Compiled], *, stops_at: bool) -> Compiled:
    def decided(dot: Any, variables: Variables) -> Any:
        value = False
        for each in arguments:
            value = each(dot, variables)
            if bool(value) == stops_at:
                break
        return value

    return decided


def _fields(base: Compiled, word: str) -> Compiled:
    names = re.findall(r"\.(\w+)", word)

    def field(dot: Any, variables: Variables) -> Any:
        value = base(dot, variables)
        for name in names:
            fields = Struct(value._asdict()) if isinstance(value, QuerySample) else value
            if not isinstance(fields, dict) or (isinstance(fields, Struct) and name not in fields):
                raise TypeError(f"{text_of(value)!r} has no field {name}")
            value = fields.get(name, "")
        return value

    return field if names else base
