"""Writes the data of a learned scenario as YAML that is short enough to edit, with comments.

A value stands on one line, in YAML's flow style, unless it is too long or a block that users edit.
Recorded names are text of others, so they are quoted in values and escaped in comments.
"""

from __future__ import annotations

import json
import re
import textwrap
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.distributions.percentiles import LEVELS

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    Comments = Mapping[tuple[str, ...], str]

HEADER: Final = "# Learned from traces by foundation-lab."
"""The first line, by which a file is recognised as one that may be replaced."""

INDENT: Final = "  "

_WIDTH: Final = 110
"""The longest line of a value that can be divided; it fits the window of an editor."""

_LONGEST_COMMENT: Final = 200
"""A recorded name may be a whole SQL statement."""

_DIGITS: Final = 4
"""The significant digits of a number. Traces do not determine more."""

_TIMES: Final = {"work", "delay", "handover", "seconds", "base", "interval", "largest", *LEVELS}
"""The keys whose values are written in milliseconds if they are below a second."""

_BLOCKS: Final = {
    "services",
    "endpoints",
    "workloads",
    "variants",
    "calls",
    "recorded",
    "pools",
    "cautions",
}
"""The keys whose entries always get a line each."""

_WHOLE_WORDS: Final[dict[str, Any]] = {
    "subsequent_indent": INDENT,
    "break_long_words": False,
    "break_on_hyphens": False,
}

_PLAIN: Final = re.compile(r"(?!(?i:true|false|null)$)[A-Za-z][\w.-]*")
"""Text that needs no quotes."""


class _Entered(float):
    """A number that is written with all its digits."""


def mark_as_entered(value: Any) -> Any:
    """Return a copy of a value from a user, whose numbers `scenario_text` does not round."""
    if isinstance(value, dict):
        return {key: mark_as_entered(each) for key, each in value.items()}
    if isinstance(value, list):
        return [mark_as_entered(each) for each in value]
    return _Entered(value) if isinstance(value, float) else value


def scenario_text(data: dict[str, Any], comments: Comments) -> str:
    """Return a scenario file; `comments` has the comment of a key by its path."""
    lines = [HEADER, *_block(data, (), comments)]
    return "\n".join(lines) + "\n"


def _block(data: Any, path: tuple[str, ...], comments: Comments) -> Iterator[str]:
    """Yield the lines of a list or mapping, without the indentation of its own level."""
    if isinstance(data, list):
        for item in data:
            yield from _item(item, path, comments)
    else:
        for key, value in data.items():
            yield from _entry(key, value, path, comments)


def _item(value: Any, path: tuple[str, ...], comments: Comments) -> Iterator[str]:
    line = f"- {_flow(value)}"
    if not _is_block("", value, line, path):
        yield line
        return
    first, *others = _block(value, (*path, ""), comments)
    yield f"- {first}"
    yield from (INDENT + each for each in others)


def _entry(key: str, value: Any, path: tuple[str, ...], comments: Comments) -> Iterator[str]:
    place = (*path, key)
    comment = _comment(comments[place]) if place in comments else ""
    head = f"{_flow(key)}:"
    line = f"{head} {_flow(value, _unit(path[-1] if path else '', key))}"
    if key == "text" and place[0] == "learned":  # YAML joins the lines of a quoted text
        yield from textwrap.wrap(line, _room(path) - len(INDENT), **_WHOLE_WORDS)
    elif not _is_block(key, value, line, path):
        yield line + comment
    elif key == "counts" and place[0] == "workloads" and isinstance(value, list):
        # A line for each count would fill pages.
        yield from textwrap.wrap(line, _room(path), subsequent_indent=INDENT)
    else:
        yield head + comment
        yield from (INDENT + each for each in _block(value, place, comments))


def _comment(text: str) -> str:
    """Return a comment without characters that could end it or control a terminal."""
    shown = text[:_LONGEST_COMMENT]
    return "  # " + "".join(map(_escape, shown))


def _escape(character: str) -> str:
    if character.isprintable():
        return character
    return json.dumps(character).strip('"')


def _room(path: tuple[str, ...]) -> int:
    return _WIDTH - len(INDENT) * len(path)


def _is_block(key: str, value: Any, line: str, path: tuple[str, ...]) -> bool:
    """Return whether a value gets lines of its own, instead of `line`."""
    if not value or not isinstance(value, dict | list):
        return False
    if isinstance(value, dict):
        if value.get("kind") == "quantiles":
            return False
        if not _BLOCKS.isdisjoint(value) or value.get("kind") == "connection_manager":
            return True
    width = len(line) - 1  # without the space after the key
    return key in _BLOCKS or width > _room(path)


def _flow(value: Any, key: str = "") -> str:
    """Return a value on one line; its `key` decides the unit."""
    if isinstance(value, dict):
        entries = [f"{_flow(k)}: {_flow(each, _unit(key, k))}" for k, each in value.items()]
        return "{" + ", ".join(entries) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_flow, value)) + "]"
    if isinstance(value, _Entered):
        return repr(value).replace("inf", ".inf").replace("nan", ".nan")
    if isinstance(value, float):
        return _number(value, key)
    if isinstance(value, str) and _PLAIN.fullmatch(value):
        return value
    return json.dumps(value, ensure_ascii=False)


def _unit(outer: str, key: str) -> str:
    """Return the key that decides the unit of a value; a service may be called ``work``."""
    return "" if outer == "in_progress" else key


def _number(value: float, key: str) -> str:
    if key in _TIMES and 0 < value < 1:
        return f"{value * 1000:.{_DIGITS}g}ms"
    rounded = float(f"{value:.{_DIGITS}g}")
    return f"{rounded:.12g}"  # 86400 instead of 8.64e+04
