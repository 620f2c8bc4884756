"""Creates a document from a dict or a string, within the same limits as a file.

The errors raised here never quote a value, because it may be a secret.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import date
from os import PathLike, fspath
from textwrap import dedent
from typing import Any, Final, NoReturn

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.yaml.diagnostics import Data, DataPath, Place, Problem
from foundation_lab.scenario.yaml.document import MAX_BYTES, Document
from foundation_lab.scenario.yaml.yaml_text import MAX_DEPTH, MAX_DIGITS, MAX_NODES, parsed
from foundation_lab.units.quantities import as_seconds, as_whole_number

TEXT: Final = "<text>"
DICT: Final = "<dict>"
"""These stand in for the file name in error messages."""

_TOO_LARGE: Final = f"The scenario is larger than {MAX_BYTES // 1_000_000} MB"
_USE_TABLES: Final = "move long lists into tables, and refer to them with `file`"
_TOO_MANY_DIGITS: Final = 10**MAX_DIGITS


def document_of_text(text: str) -> Document:
    """Return the document in YAML text, which may be indented like a triple-quoted string."""
    if len(text) > MAX_BYTES or len(text.encode(errors="replace")) > MAX_BYTES:
        raise InvalidFile(Problem.at(Place(TEXT), _TOO_LARGE, _USE_TABLES))
    first, _, rest = text.partition("\n")
    # A line that directly follows the opening quotes lacks the indentation of the others.
    root = parsed(dedent(text) if first[:1].isspace() else f"{first}\n{dedent(rest)}", TEXT)
    if root is None or not isinstance(root.content, dict):
        hint = "pass `key: value` lines, or the path of a file"
        raise InvalidFile(Problem.at(Place(TEXT), "Expected a mapping at the top level", hint))
    return Document(TEXT, root)


def document_of_dict(data: Mapping[str, Any]) -> Document:
    """Return a copy of a dict as a document.

    Tuples, arrays, NumPy numbers, paths, dates and timedeltas become their YAML equivalents.
    """
    return Document.of(_Copier().mapping(data, (), (id(data),)), DICT)


class _Copier:
    """Copies Python values as plain data, and stops as soon as a limit is exceeded.

    `around` has the ids of the collections that contain a value.
    """

    def __init__(self) -> None:
        self._values = 1
        self._bytes = 0

    def mapping(
        self, given: Mapping[Any, Any], path: DataPath, around: tuple[int, ...]
    ) -> dict[str, Data]:
        entries: dict[str, Data] = {}
        for key, value in given.items():
            if not isinstance(key, str) and as_whole_number(key) is None:
                _refuse(path, f"Keys must be strings, got {type(key).__name__}", "put it in quotes")
            name = str(self._scalar(key, path))
            if name in entries:
                _refuse((*path, name), "Duplicate key", "remove or rename one of them")
            entries[name] = self._value(value, (*path, name), around)
        return entries

    def _value(self, value: Any, path: DataPath, around: tuple[int, ...]) -> Data:
        self._values += 1
        if self._values > MAX_NODES:
            _refuse(path, f"The scenario has more than {MAX_NODES} values", _USE_TABLES)
        if len(path) >= MAX_DEPTH:
            _refuse(path, f"Nested more than {MAX_DEPTH} levels deep", "reduce the nesting")
        if id(value) in around:
            _refuse(path, "This value contains itself", "remove the circular reference")
        inside = (*around, id(value))
        if isinstance(value, Mapping):
            return self.mapping(value, path, inside)
        is_array = getattr(value, "shape", ()) != () and hasattr(value, "dtype")
        if is_array or isinstance(value, list | tuple | range):
            return [self._value(each, (*path, at), inside) for at, each in enumerate(value)]
        return None if value is None else self._scalar(value, path)

    def _scalar(self, value: Any, path: DataPath) -> Data:
        if isinstance(value, str | PathLike):
            return self._text(fspath(value), path)
        if isinstance(value, date):
            return value.isoformat()
        number = as_seconds(value)
        if number is None:
            hint = (
                "use plain data, such as {'kind': 'exponential', 'mean': 0.02} for a distribution, "
                "or write a model function"
            )
            _refuse(path, f"A scenario cannot contain a {type(value).__name__} object", hint)
        if isinstance(number, int) and abs(number) >= _TOO_MANY_DIGITS:
            _refuse(path, f"The number has more than {MAX_DIGITS} digits", "use a smaller one")
        return number

    def _text(self, text: str, path: DataPath) -> str:
        try:
            encoded = text[: MAX_BYTES + 1].encode()
        except UnicodeEncodeError:
            _refuse(path, "The string contains an unpaired surrogate", "remove it")
        self._bytes += len(encoded)
        if self._bytes > MAX_BYTES:
            _refuse(path, _TOO_LARGE, _USE_TABLES)
        return encoded.decode()


def _refuse(path: DataPath, message: str, hint: str) -> NoReturn:
    raise InvalidFile(Problem.at(Place(DICT), message, hint, path=path)) from None
