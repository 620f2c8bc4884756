"""YAML files whose errors are reported together, each with its line and column.

`read_yaml` returns plain data with the position of each value, `validated` turns that into a model,
and `schema` returns a JSON Schema, with which editors complete and check a file.

Values follow the core schema of YAML 1.2: `no` and `1_000` are text, `1e-3` is a number, `0o17` is
15 and `017` is 17. Dates and times remain text. Keys are always text, exactly as written. An alias
is replaced by a copy of its value.

Tags are rejected, as are merge keys (`<<`), which are not part of YAML 1.2. Files are rejected if
they are nested too deeply, or too large before or after the expansion of aliases.
"""

from __future__ import annotations

import json
import os
import pathlib
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from json import detect_encoding
from typing import Any, TypeVar, cast

from pydantic import BaseModel, ValidationError
from pydantic.json_schema import GenerateJsonSchema

from foundation_lab._shell_hints.shell import quoted
from foundation_lab.errors import InvalidFile, nearest
from foundation_lab.output.reservation import expanded
from foundation_lab.scenario.yaml.data_paths import full_path_hint
from foundation_lab.scenario.yaml.diagnostics import (
    Data,
    DataPath,
    Place,
    Problem,
    dotted,
    shortened,
    suggestion,
)
from foundation_lab.scenario.yaml.names import RENAMED_KEYS
from foundation_lab.scenario.yaml.validation_errors import explain
from foundation_lab.scenario.yaml.yaml_text import YamlNode, end_of, parsed, parsed_documents

M = TypeVar("M", bound=BaseModel)

MAX_BYTES = 1_000_000


def validated(
    document: Document,
    model: type[M],
    *,
    overrides: Sequence[str] = (),
    expand: Callable[[Document], Document] | None = None,
    convert: Callable[[Data], Data] | None = None,
    schema_file: pathlib.Path | None = None,
) -> M:
    """Return a document as a validated model.

    Validation is strict, with the types of JSON: text is never converted to a number. But a whole
    number is valid where the model has a float, and a list where it has a tuple.

    Before the validation, `expand` writes out short forms, and `convert` replaces values. If the
    data is invalid, the valid keys come from `schema_file`. That saves generating the JSON Schema
    of a large model.

    Raises:
        InvalidFile: The document or one of the `overrides` is invalid; the exception has all
            problems. The position of a problem with an overridden value is `--set …`.
    """
    refused: list[object] = []
    for override in overrides:
        try:
            document = document.overridden(override)
        except InvalidFile as error:
            refused += error.problems
    if expand is not None:
        document = expand(document)
    data = document.data if convert is None else convert(document.data)
    try:
        loaded = model.model_validate_json(json.dumps(data), strict=True)
    except ValidationError as error:
        wrong = explain(error, _schema_of(model, schema_file), data, document.place)
        raise InvalidFile(*wrong, *refused) from None
    if refused:
        raise InvalidFile(*refused)
    return loaded


def read_yaml(source: str | os.PathLike[str], *, name: str | None = None) -> Document:
    """Return a YAML document whose top level is a mapping.

    Args:
        source: YAML text as a `str`, or the path of a file as a path object, in which ``~`` is the
            home folder.
        name: Name of the source in error messages; by default the path, or `<text>`.

    Raises:
        InvalidFile: The file can't be read, is too large, is not Unicode, is empty or not YAML, or
            contains a duplicate key, a tag or another unsupported feature. All problems up to
            the first that prevents further parsing are reported together.
    """
    text, name = _named_text(source, name)
    return _document(parsed(text, name), name)


def read_documents(source: str | os.PathLike[str], *, name: str | None = None) -> list[Document]:
    """Return the documents in a file of another tool, at least one; see `read_yaml`."""
    text, name = _named_text(source, name)
    roots = [root for root in parsed_documents(text, name) if root.content is not None]
    return [_document(root, name) for root in roots] or [_document(None, name)]


def _named_text(source: str | os.PathLike[str], name: str | None) -> tuple[str, str]:
    source = source if isinstance(source, str) else expanded(source)
    name = name or ("<text>" if isinstance(source, str) else os.fspath(source))
    return source if isinstance(source, str) else _text_of(source, name), name


def _document(root: YamlNode | None, name: str) -> Document:
    if root is None:
        raise InvalidFile(Problem.at(Place(name), "The file is empty", _BEGINNING))
    if not isinstance(root.content, dict):
        kind = "a list" if isinstance(root.content, list) else shortened(root.content)
        message = f"Expected a mapping at the top level, got {kind}"
        raise InvalidFile(Problem.at(root.place, message, _BEGINNING))
    return Document(name, root)


def schema(model: type[BaseModel]) -> dict[str, Any]:
    """Return the JSON Schema (draft 2020-12) of the files that a model accepts.

    It contains the titles and descriptions of the model. Editors use the schema if the first line
    of a YAML file is `# yaml-language-server: $schema=<file>`.
    """
    return {"$schema": GenerateJsonSchema.schema_dialect, **model.model_json_schema()}


@cache
def _schema_of(model: type[BaseModel], file: pathlib.Path | None) -> dict[str, Any]:
    return json.loads(file.read_bytes()) if file and file.is_file() else schema(model)


_BEGINNING = "start the file with a `key: value` line"


def _text_of(path: pathlib.Path, name: str) -> str:
    place = Place(name)
    try:
        with path.open("rb") as file:
            content = file.read(MAX_BYTES + 1)
    except FileNotFoundError:
        hint = _similar_file(path) or "check the path"
        raise InvalidFile(Problem.at(place, "No such file", hint)) from None
    except (OSError, ValueError) as error:
        if os.path.isdir(path):  # noqa: PTH112  (`is_dir` may raise; Windows says only "denied")
            hint = "specify a file inside it"
            raise InvalidFile(Problem.at(place, "Expected a file, got a directory", hint)) from None
        message = f"Cannot read the file: {getattr(error, 'strerror', None) or error}"
        raise InvalidFile(
            Problem.at(place, message, "check the path and its permissions")
        ) from None
    if len(content) > MAX_BYTES:
        message = f"The file is larger than {MAX_BYTES // 1000000} MB"
        raise InvalidFile(Problem.at(place, message, "split the file"))
    encoding = detect_encoding(content)
    try:
        return content.decode(encoding)
    except UnicodeDecodeError as error:
        before = content[: error.start].decode(encoding, errors="replace")
        message = (
            f"The file is not valid {encoding.removesuffix('-sig').upper()} (byte "
            f"0x{content[error.start]:02x})"
        )
        place = Place(name, *end_of(before))
        raise InvalidFile(Problem.at(place, message, "save the file as UTF-8 text")) from None


def _similar_file(path: pathlib.Path) -> str:
    """Return a hint at the YAML file in the same folder with the most similar name, if any."""
    try:
        siblings = {each.stem: each.name for each in path.parent.iterdir() if each.suffix in _YAML}
    except OSError:
        return ""
    near = nearest(path.stem, sorted(siblings), most=1)
    return f"did you mean {siblings[near[0]]!r}?" if near else ""


_YAML = {".yaml", ".yml"}


# -- Documents -------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Document:
    """The content of a YAML document, with the position of each value.

    Attributes:
        name: Name of the document in error messages.
    """

    name: str
    _root: YamlNode = field(repr=False)

    @classmethod
    def of(cls, data: dict[str, Data], name: str) -> Document:
        """Return plain data as a document, whose values have no positions."""
        place = Place(name)

        def node(value: Data) -> YamlNode:
            if isinstance(value, dict):
                content = {key: node(inner) for key, inner in value.items()}
                return YamlNode(place, content, dict.fromkeys(value, place))
            return YamlNode(place, list(map(node, value)) if isinstance(value, list) else value)

        return cls(name, node(data))

    @cached_property
    def data(self) -> dict[str, Data]:
        """The content as dicts with text keys, lists and scalars, without shared objects."""
        return cast("dict[str, Data]", self._root.plain())

    def part(self, *path: str | int) -> Document:
        """Return the value at a path as a document; a missing value is null."""
        node = self._root
        for step in path:
            node = node.child(step) or YamlNode(node.place, None)
        return Document(self.name, node)

    def place(self, path: DataPath, at_key: bool = False) -> Place:  # noqa: FBT001, FBT002
        """Return the position of a value or its key, with the file or the override that set it.

        For a path that does not exist, this is the position of the innermost value around it.
        """
        node = self._root
        for depth, step in enumerate(path, start=1):
            inner = node.child(step)
            if inner is None:
                break
            if at_key and depth == len(path) and isinstance(step, str):
                return node.keys[step]
            node = inner
        return node.place

    def overridden(self, override: str, at: Place | None = None) -> Document:
        """Return a copy of the document in which one value is replaced or added.

        Args:
            override: The path and the new value, such as `services.db.concurrency=8` or
                `faults[0].start=10`. A key that is not a plain word is written `services["db.eu"]`.
                The value is parsed as YAML. All but the last step of the path must exist, except
                under `what_if`. The index after the last entry appends to a list, and `[0]` begins
                a list that is missing.
            at: Position of the override, if it is not an option on the command line.

        Raises:
            InvalidFile: The override is invalid, or no value can be set at its path.
        """
        option = f"--set {override if override.isprintable() else ascii(override)[1:-1]}"
        place = Place(option) if at is None else at
        match = re.fullmatch(_OVERRIDE, override, re.DOTALL)
        if match is None:
            hint = "use PATH=VALUE, such as services.db.concurrency=8"
            raise InvalidFile(Problem.at(place, "Invalid override", hint))
        steps = [
            _Index(index) if index else word or re.sub(r"\\(.)", r"\1", quoted)
            for word, index, quoted in re.findall(_STEP, match["path"])
        ]
        root = self._root
        if steps[0] == "what_if":
            steps = [*steps[:2], ".".join(steps[2:])] if steps[2:] else steps  # service.endpoint
            root = _with_mappings(root, steps[:-1], place)
        value = parsed(match["value"], place.file, tuple(steps), at=place)
        if value is None:
            value = YamlNode(place, None)
        return Document(self.name, _replaced(root, (), steps, value, place))

    def wrapped(self, path: Sequence[str], kind: str, key: str, outer: Sequence[str]) -> Document:
        """Return a copy in which the mapping at a path is the value of `key` in a new mapping.

        The new mapping has `kind`, and takes over the entries named in `outer`. All values keep
        their positions.
        """
        node = self.part(*path)._root
        entries = cast("dict[str, YamlNode]", node.content)
        moved = {name: each for name, each in entries.items() if name in outer}
        inner = {name: each for name, each in entries.items() if name not in outer}
        content = {"kind": YamlNode(node.place, kind), **moved, key: replace(node, content=inner)}
        around = replace(node, content=content, keys={**node.keys, key: node.place})
        return Document(self.name, _replaced(self._root, (), list(path), around, node.place))


_QUOTED_KEY = r'\["(?:[^"\\\ud800-\udfff]|\\["\\])*"\]'
_WORD = r"[^.=\[\]\"\s\ud800-\udfff]+"
_OVERRIDE = (
    rf"(?P<path>(?:{_WORD}|{_QUOTED_KEY})(?:\.{_WORD}|\[\d+\]|{_QUOTED_KEY})*)=(?P<value>.*)"
)
_STEP = rf'({_WORD})|\[(\d+)\]|\["((?:[^"\\]|\\.)*)"\]'


class _Index(str):
    """A step of a path that is written as a number in brackets."""

    __slots__ = ()


def _replaced(
    node: YamlNode, path: DataPath, steps: list[str], value: YamlNode, place: Place
) -> YamlNode:
    """Return a copy of `node`, located at `path`, with `value` at the end of `steps`."""
    if not steps:
        return value
    step, rest = steps[0], steps[1:]
    here = dotted(path) or "the top level"
    if node.content is None and isinstance(step, _Index):
        node = YamlNode(place, [])
    if isinstance(node.content, list):
        entries, length = list(node.content), len(node.content)
        index = int(step) if re.fullmatch(r"\d{1,9}", step) else length + 1
        if index == length and not rest:
            return replace(node, content=[*entries, value])
        if index >= length:
            hint = f"the list {here} has length {length}, and indices start at 0"
            if step.isdecimal():
                hint += f". To append an entry, use {_set_option(f'{here}[{length}]', rest)}"
            message = f"Invalid list index {shortened(str(step))}"
            raise InvalidFile(Problem.at(place, message, hint, path=(*path, step)))
        entries[index] = _replaced(entries[index], (*path, index), rest, value, place)
        return replace(node, content=entries)
    if not isinstance(node.content, dict):
        message = (
            f"Cannot set a key inside {here}, because {shortened(node.content)} is not a mapping"
        )
        hint = f"set the whole value with {_set_option(here, steps)}"
        raise InvalidFile(Problem.at(place, message, hint, path=(*path, step)))
    if len(path) == 2 and path[0] == "services":
        step = _name_in_use(step, node.content)
    begins_list = rest == ["0"] and isinstance(rest[0], _Index)
    if step not in node.content and rest and not begins_list:
        missing, known = (*path, step), tuple(node.content)
        longer = "" if path else full_path_hint(node.plain(), tuple(steps))
        whole = f"set the whole value with {_set_option(dotted(missing), rest)}"
        hint = suggestion(step, known) or longer or whole
        message = f"Unknown key {shortened(step)}"
        raise InvalidFile(Problem.at(place, message, hint, path=missing, known=known))
    inner = node.content.get(step, YamlNode(place, None))
    content = {**node.content, str(step): _replaced(inner, (*path, step), rest, value, place)}
    return replace(node, content=content, keys={step: place, **node.keys})


def _set_option(path: str, keys: list[str]) -> str:
    """Return the option that sets a path to nested mappings with these keys."""
    return f"--set {quoted(f'{path}={_nested(keys)}')}"


def _with_mappings(root: YamlNode, steps: list[str], place: Place) -> YamlNode:
    """Return a copy of a document's root with an empty mapping at each missing step of a path."""
    for depth in range(1, len(steps) + 1):
        if Document("", root).part(*steps[:depth])._root.content is None:
            root = _replaced(root, (), steps[:depth], YamlNode(place, {}), place)
    return root


def _name_in_use(key: str, service: dict[str, YamlNode]) -> str:
    """Return the name that a service uses for a key with two names, so that it is replaced."""
    names = next((pair for pair in RENAMED_KEYS.values() if key in pair), ())
    return next((name for name in names if name in service), key)


def _nested(steps: list[str]) -> str:
    """Return the YAML of a value that has … at the end of a path.

    >>> _nested(["0", "when", "at"])
    '[{when: {at: …}}]'
    """
    text = "…"
    for step in reversed(steps):
        text = f"[{text}]" if step == "0" or isinstance(step, _Index) else f"{{{step}: {text}}}"
    return text
