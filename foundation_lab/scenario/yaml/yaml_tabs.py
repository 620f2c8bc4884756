"""A YAML parser that accepts tabs where the parsers of Prometheus and Alertmanager do.

YAML allows a tab wherever a space separates, but not as indentation. The library's scanner knows
only spaces. It decides by the characters from `peek` and takes content from `prefix`, so a reader
that shows a tab as a space in `peek` leaves all values as they are written.
"""

from __future__ import annotations

import re
from math import inf
from typing import Any

from ruamel.yaml import YAML
from ruamel.yaml.reader import Reader
from ruamel.yaml.scanner import Scanner

_INDENTATION = re.compile(r"^[ \t]*(?:[-?][ \t]+)*", re.MULTILINE)


def parser_of(text: str) -> YAML:
    """Return a parser for a text."""
    parser = YAML(typ="safe", pure=True)
    if "\t" in text:
        parser.Reader, parser.Scanner = _TabReader, _TabScanner
        parser.reader.find_indentation(text)
    return parser


class _TabReader(Reader):
    """Shows the tabs that separate as spaces.

    Attributes:
        continued_from: Within an unquoted text, the column from which its further lines are
            indented enough.
    """

    continued_from: float = inf

    def find_indentation(self, text: str) -> None:
        """Note the column of each tab that indents."""
        self._indenting = {
            found.start() + column: column
            for found in _INDENTATION.finditer(text)
            for column, character in enumerate(found[0])
            if character == "\t"
        }
        self._escaped = {found.end() - 1 for found in re.finditer(r"\\\t", text)}

    def peek(self, index: int = 0) -> str:
        character: str = super().peek(index)
        if character != "\t" or self.index + index in self._escaped:
            return character
        column = self._indenting.get(self.index + index)
        return " " if column is None or column >= self.continued_from else character


class _TabScanner(Scanner):
    def scan_plain_spaces(self, indent: int, start_mark: Any) -> Any:
        self.reader.continued_from = indent
        try:
            return super().scan_plain_spaces(indent, start_mark)
        finally:
            self.reader.continued_from = inf
