"""Parser from YAML text to nodes with positions.

The YAML library only provides parser events. This module constructs all values, so a text cannot
execute code.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any, NoReturn, TypeAlias

from ruamel.yaml.error import MarkedYAMLError, StreamMark, YAMLError
from ruamel.yaml.events import (
    AliasEvent,
    DocumentStartEvent,
    MappingEndEvent,
    MappingStartEvent,
    ScalarEvent,
    SequenceEndEvent,
    SequenceStartEvent,
)
from ruamel.yaml.reader import ReaderError

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.yaml.diagnostics import Data, DataPath, Place, Problem, shortened
from foundation_lab.scenario.yaml.yaml_tabs import parser_of

# -- Scalars of YAML 1.2 ---------------------------------------------------------------------------


Scalar: TypeAlias = bool | int | float | str | None

MAX_DIGITS = 400


def plain_value(text: str) -> Scalar:
    """Return the value of an unquoted scalar.

    >>> [plain_value(text) for text in ("no", "1e-3", "0o17", "017", "~")]
    ['no', 0.001, 15, 17, None]

    Raises:
        ValueError: The text is a number of more than 400 characters.
    """
    if text in _CONSTANTS:
        return _CONSTANTS[text]
    if not _NUMBER.fullmatch(text):
        return text
    if len(text) > MAX_DIGITS:
        raise ValueError(f"The number is too long ({len(text)} characters)")
    if text.startswith(("0o", "0x")):
        return int(text, base=0)
    if text.lstrip("+-").isdecimal():
        return int(text)
    return float(text.lower().replace(".inf", "inf").replace(".nan", "nan"))


_CONSTANTS: dict[str, bool | None] = {
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
    **dict.fromkeys(("true", "True", "TRUE"), True),
    **dict.fromkeys(("false", "False", "FALSE"), False),
}
_NUMBER = re.compile(
    r"""[-+]?[0-9]+ | 0o[0-7]+ | 0x[0-9a-fA-F]+
    | [-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?
    | [-+]?\.(?:inf|Inf|INF) | \.(?:nan|NaN|NAN)""",
    re.VERBOSE,
)


# -- Nodes with positions --------------------------------------------------------------------------


MAX_NODES = 100_000
MAX_DEPTH = 64


@dataclass(frozen=True, slots=True)
class YamlNode:
    """A value with its position.

    Attributes:
        place: Position where the value begins.
        content: A scalar, or the nodes of a list or mapping.
        keys: Positions of the keys of a mapping.
        size: Number of nested values, including this one.
        height: Number of nested levels, including this one.
    """

    place: Place
    content: Scalar | list[YamlNode] | dict[str, YamlNode]
    keys: dict[str, Place] = field(default_factory=dict)
    size: int = 1
    height: int = 1

    def child(self, step: str | int) -> YamlNode | None:
        """Return the node at a key or index, or None if it does not exist."""
        if isinstance(self.content, dict) and isinstance(step, str):
            return self.content.get(step)
        if isinstance(self.content, list) and isinstance(step, int) and step < len(self.content):
            return self.content[step]
        return None

    def plain(self) -> Data:
        """Return the content as dicts, lists and scalars, without shared objects."""
        if isinstance(self.content, dict):
            return {key: inner.plain() for key, inner in self.content.items()}
        if isinstance(self.content, list):
            return [inner.plain() for inner in self.content]
        return self.content


@lru_cache(maxsize=16)  # parsing takes longer than a short run, and each run loads its file again
def parsed(text: str, name: str, above: DataPath = (), at: Place | None = None) -> YamlNode | None:
    """Return the value of a text with one YAML document, or None if the text has no document.

    Args:
        text: The text.
        name: Name of the text in error messages.
        above: Path of the value in the data, for error messages.
        at: Position of all values, if the text is not a file.

    Raises:
        InvalidFile: The text is not YAML, or uses an unsupported feature. All problems up to the
            first that prevents further parsing are reported together.
    """
    return next(iter(_NodeBuilder(text, name, above, at).roots()), None)


@lru_cache(maxsize=16)
def parsed_documents(text: str, name: str) -> Sequence[YamlNode]:
    """Return all documents in a file of another tool; errors as in `parsed`.

    Merge keys (``<<``) are applied. A scalar remains text if its value would be written in another
    way, such as ``1.10``.
    """
    return _NodeBuilder(text, name).roots(foreign=True)


def end_of(text: str) -> tuple[int, int]:
    """Return the line and column, both from 1, directly after the end of a text."""
    return text.count("\n") + 1, len(text) - text.rfind("\n")


_STANDARD = "tag:yaml.org,2002:"
_HARMLESS_TAGS = ("!!str", "!!int", "!!float", "!!bool", "!!null", "!!seq", "!!map")
"""The tags that files of other tools may have."""

_SECRET_KEY = re.compile(r"pass|secret|token|credential|_key$|^url$|^headers$", re.IGNORECASE)

_ValueEvent: TypeAlias = AliasEvent | ScalarEvent | SequenceStartEvent | MappingStartEvent


class _NodeBuilder:
    """Constructs nodes from the parser events of a YAML text, in one pass."""

    def __init__(self, text: str, name: str, above: DataPath = (), at: Place | None = None) -> None:
        self._text = text
        self._name = name
        self._above = above
        self._place = at
        self._latest = self._at(1, 1)
        self._problems: list[Problem] = []
        self._anchored: dict[str, YamlNode | None] = {}  # None until the value is complete
        self._size = 0
        self._foreign = False
        self._events = self._parsed()

    def roots(self, *, foreign: bool = False) -> list[YamlNode]:
        self._foreign = foreign
        roots: list[YamlNode] = []
        for event in self._events:
            if isinstance(event, DocumentStartEvent) and roots and not foreign:
                place = self._at_mark(event.start_mark)
                self._stop(place, "Found a second YAML document", "use one document per file")
            if isinstance(event, _ValueEvent):
                roots.append(self._node(event, self._above))
        if self._problems:
            raise InvalidFile(*self._problems)
        return roots

    def _node(self, event: _ValueEvent, path: DataPath) -> YamlNode:
        place = self._at_mark(event.start_mark)
        if isinstance(event, AliasEvent):
            return self._alias(event.anchor, place, path)
        self._add_size(place, path, size=1, height=1)
        if event.tag is not None:
            self._check_tag(event.tag, place, path)
        if event.anchor is not None:
            self._anchored[event.anchor] = None
        keys: dict[str, Place] = {}
        content: Scalar | list[YamlNode] | dict[str, YamlNode]
        within: Collection[YamlNode] = ()
        if isinstance(event, MappingStartEvent):
            content = dict(self._entries(path, keys))
            within = content.values()
        elif isinstance(event, SequenceStartEvent):
            inner = enumerate(self._until(SequenceEndEvent))
            content = within = [self._node(each, (*path, index)) for index, each in inner]
        else:
            content = self._scalar(event, place, path)
        size = 1 + sum(each.size for each in within)
        height = 1 + max((each.height for each in within), default=0)
        node = YamlNode(place, content, keys, size, height)
        if event.anchor is not None:
            self._anchored[event.anchor] = node
        return node

    def _check_tag(self, tag: str, place: Place, path: DataPath) -> None:
        tag = tag.replace(_STANDARD, "!!")
        if not self._may_be_secret(path):
            self._add(place, f"The tag {shortened(tag)} is not allowed", "remove it", path)
        elif not (self._foreign and tag in _HARMLESS_TAGS):
            message = "A value that starts with ! is a YAML tag, which is not allowed"
            self._add(place, message, "put it in quotes if it is a string", path)

    def _may_be_secret(self, path: DataPath) -> bool:
        """Return whether a value must not be quoted: a password may look like a tag or an alias."""
        return self._foreign or any(_SECRET_KEY.search(str(step)) for step in path)

    def _alias(self, anchor: str, place: Place, path: DataPath) -> YamlNode:
        node = self._anchored.get(anchor)
        if node is None:
            inside = anchor in self._anchored
            message = "is used inside its own value" if inside else "is undefined"
            hint = f"define the anchor &{anchor} on an earlier value"
            alias = f"The alias *{anchor}"
            if self._may_be_secret(path):
                alias = "A value that starts with * is a YAML alias, and this one"
                hint = "put it in quotes if it is a string, or correct the name"
            self._add(place, f"{alias} {message}", hint, path)
            return YamlNode(place, None)
        self._add_size(place, path, node.size, node.height)
        return replace(node, place=place)

    def _entries(self, path: DataPath, keys: dict[str, Place]) -> Iterator[tuple[str, YamlNode]]:
        merged: list[YamlNode] = []
        for event in self._until(MappingEndEvent):
            place = self._at_mark(event.start_mark)
            if not isinstance(event, ScalarEvent) or event.tag is not None:
                self._add(place, "Keys must be plain strings", "write `name: value`", path)
                self._node(event, (*path, "?"))
                self._node(next(self._events), (*path, "?"))
                continue
            key = self._text_in(event, place, path)
            value_event = next(self._events)
            value = self._node(value_event, (*path, key))
            if key == "<<" and self._foreign:
                merged += value.content if isinstance(value.content, list) else [value]
            elif key == "<<" and event.style is None:
                hint = "list the keys explicitly, or use an alias for the whole value"
                self._add(place, "Merge keys (<<) are not part of YAML 1.2", hint, path)
            elif key in keys:
                first = f" (first defined on line {keys[key].line})" if self._place is None else ""
                message = f"Duplicate key {shortened(key)}{first}"
                self._add(place, message, "remove or rename one of them", (*path, key))
            else:
                keys[key] = place
                nothing = isinstance(value_event, ScalarEvent) and not value_event.value
                # The parser places an empty value at the next token; report it at its key.
                yield key, replace(value, place=place) if nothing else value
        yield from self._merged(merged, path, keys)

    def _merged(
        self, nodes: list[YamlNode], path: DataPath, keys: dict[str, Place]
    ) -> Iterator[tuple[str, YamlNode]]:
        """Yield the entries of merged mappings whose keys are not given yet."""
        for node in nodes:
            if not isinstance(node.content, dict):
                self._stop(node.place, "Only mappings can be merged", "write <<: *anchor", path)
            for key, value in node.content.items():
                if key not in keys:
                    keys[key] = node.keys[key]
                    yield key, value

    def _until(self, end: type) -> Iterator[_ValueEvent]:
        while not isinstance(event := next(self._events), end):
            yield event

    def _scalar(self, event: ScalarEvent, place: Place, path: DataPath) -> Scalar:
        text = self._text_in(event, place, path)
        if (
            event.style is not None or event.tag == f"{_STANDARD}str"
        ):  # a style is quotes or a block
            return text
        try:
            value = plain_value(text)
        except ValueError as error:
            self._add(place, str(error), "put it in quotes if it is a string", path)
            return None
        return text if self._foreign and value is not None and str(value).lower() != text else value

    def _text_in(self, event: ScalarEvent, place: Place, path: DataPath) -> str:
        """Return the text of a scalar, with surrogate pairs (from JSON escapes) joined."""
        try:
            return str(event.value).encode("utf-16", "surrogatepass").decode("utf-16")
        except UnicodeDecodeError:
            hint = "use the complete pair, or a single \\U escape"
            self._add(place, "The string contains an unpaired surrogate", hint, path)
            return ""

    def _parsed(self) -> Iterator[Any]:
        try:
            for event in parser_of(self._text).parse(self._text):
                self._latest = self._at_mark(event.start_mark)
                yield event
        except ReaderError as error:
            place = self._at(*end_of(self._text[: error.position]))
            message = f"The character {self._text[error.position]!a} is not allowed in YAML"
            self._stop(place, message, "remove it, and check that this is a text file")
        except MarkedYAMLError as error:
            # The parser quotes the text that it did not expect.
            problem = re.sub(r"""(, but found)? ['"][^'"]*['"]$""", "", str(error.problem))
            shown = problem if self._foreign else error.problem
            wrong, message, hint = next(
                (entry for entry in _SYNTAX if entry[0] in f"{error.context}: {error.problem}"),
                ("", f"Invalid YAML: {shown}", "check quotes, brackets and indentation"),
            )
            mark = error.context_mark if wrong in _AT_START else error.problem_mark
            if mark and "\u00a0" in "".join(self._text.split("\n")[: mark.line + 1][-2:]):
                message, hint = (
                    "Found a non-breaking space on this line or the previous one",
                    "replace it with a regular space",
                )
            self._stop(self._at_mark(mark) if mark else self._latest, message, hint)
        except (YAMLError, ValueError, OverflowError):  # such as an escape beyond U+10FFFF
            hint = "check the backslash escapes"
            self._stop(self._latest, "Invalid YAML after this position", hint)

    def _add_size(self, place: Place, path: DataPath, size: int, height: int) -> None:
        self._size += size
        if self._size > MAX_NODES:
            message = f"The file has more than {MAX_NODES} values after expanding aliases"
            self._stop(place, message, "make the file smaller", path)
        if len(path) + height > MAX_DEPTH:
            self._stop(
                place, f"Nested more than {MAX_DEPTH} levels deep", "reduce the nesting", path
            )

    def _at_mark(self, mark: StreamMark) -> Place:
        return self._at(mark.line + 1, mark.column + 1)

    def _at(self, line: int, column: int) -> Place:
        return Place(self._name, line, column) if self._place is None else self._place

    def _add(self, place: Place, message: str, hint: str, path: DataPath = ()) -> None:
        self._problems.append(Problem.at(place, message, hint, path=path))

    def _stop(self, place: Place, message: str, hint: str, path: DataPath = ()) -> NoReturn:
        self._add(place, message, hint, path)
        raise InvalidFile(*self._problems) from None


# Part of the parser's message, the message for the user, and the hint.
_SYNTAX = (
    (r"character '\t'", "Tabs are not allowed here", "indent with spaces"),
    (
        "character '`' that cannot",
        "An unquoted string cannot start with a backtick",
        "remove any Markdown code fences (```)",
    ),
    (
        "that cannot start any token",
        "An unquoted string cannot start with this character",
        "put it in quotes",
    ),
    (
        "mapping values are not allowed",
        "Unexpected ': '",
        "check the indentation, and put strings that contain ': ' in quotes",
    ),
    ("unexpected end of stream", "This quote is never closed", "add the closing quote"),
    ("flow sequence", "This '[' is not closed, or a comma is missing after it", "close it with ]"),
    ("flow mapping", "This '{' is not closed, or a comma is missing after it", "close it with }"),
    (
        "expected <block end>",
        "This line does not match the structure of the lines above",
        "check the indentation",
    ),
    ("<document start>", "Unexpected content after the previous value", "check the line above"),
    ("the node content", "A value is missing here", "check brackets, quotes and indentation"),
    (
        "could not find expected ':'",
        "Expected a key followed by ': '",
        "use `key: value`, with a space after the colon",
    ),
)
_AT_START = {"unexpected end of stream", "flow sequence", "flow mapping"}
