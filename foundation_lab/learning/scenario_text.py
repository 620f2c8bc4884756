"""Writes the data of a learned scenario as YAML that is short enough to edit, with comments."""

from __future__ import annotations

import json
import re
import textwrap
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.distributions.percentiles import LEVELS

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

HEADER: Final = "# Learned from traces by foundation-lab."
"""The first line, by which a file is recognised as one that may be replaced."""

_WIDTH: Final = 110
_TIMES: Final = {"work", "delay", "seconds", "base", "interval", "largest", *LEVELS}
_BLOCKS: Final = {"services", "endpoints", "workloads", "variants", "calls", "recorded"}


def scenario_text(data: dict[str, Any], comments: Mapping[tuple[str, ...], str]) -> str:
    """Return a scenario file; `comments` has the comment of a key by its path."""
    return "\n".join([HEADER, *_block(data, (), comments), ""])


def _block(data: Any, path: tuple[str, ...], comments: Mapping[Any, str]) -> Iterator[str]:
    is_list = isinstance(data, list)
    for key, value in (("", each) for each in data) if is_list else data.items():
        head, line, place = "-" if is_list else f"{_flow(key)}:", _flow(value, key), (*path, key)
        note = f"  # {_printable(comments[place][:200])}" if place in comments else ""
        if not _is_block(key, value, 2 * len(path) + len(head) + len(line)):
            yield f"{head} {line}{note}"
            continue
        if key == "counts" and path[0] == "workloads" and isinstance(value, list):
            yield from textwrap.wrap(
                f"{head} {line}", _WIDTH - 2 * len(path), subsequent_indent="  "
            )
            continue
        lines = _block(value, place, comments)
        yield f"- {next(lines)}" if is_list else f"{head}{note}"
        yield from (f"  {each}" for each in lines)


def _printable(text: str) -> str:
    """Escape the characters that could end a comment or control a terminal."""
    return "".join(each if each.isprintable() else json.dumps(each)[1:-1] for each in text)


def _is_block(key: str, value: Any, width: int) -> bool:
    if not value or not isinstance(value, dict | list):
        return False
    if isinstance(value, dict) and value.get("kind") == "quantiles":
        return False
    return (
        width > _WIDTH or key in _BLOCKS or (isinstance(value, dict) and bool(_BLOCKS & {*value}))
    )


def _flow(value: Any, key: str = "") -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_flow(k)}: {_flow(each, k)}" for k, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(_flow, value)) + "]"
    if isinstance(value, float):
        in_ms = key in _TIMES and 0 < value < 1
        return f"{value * 1000:.4g}ms" if in_ms else f"{float(f'{value:.4g}'):.12g}"
    is_plain = isinstance(value, str) and re.fullmatch(
        r"(?!(?i:true|false|null)$)[A-Za-z][\w.-]*", value
    )
    return value if is_plain else json.dumps(value, ensure_ascii=False)
