"""The name of the part of a stream that has certain attributes, such as ``jobs{tenant=gold}``."""

from __future__ import annotations

import json
import re
from functools import lru_cache
from typing import Final, TypeAlias

Selection: TypeAlias = tuple[tuple[str, str | None], ...]
"""Attributes with their values. ``None`` selects the work that lacks the attribute."""

EACH: Final = "\0*"
"""The value that a bare ``*`` stands for. A value that really is an asterisk is quoted."""

_PLAIN: Final = r"""[^\s{}=:,"'*](?:[^{}=:,"*]*[^\s{}=:,"*])?"""
_TEXT: Final = rf"""(?:"(?:[^"\\\n]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{{4}})*"|'[^']*'|{_PLAIN})"""
_PAIR: Final = rf"\s*({_TEXT})\s*[=:]\s*(?:({_TEXT}|\*)\s*)?"
# After a slash, braces belong to a route, as in ``GET /orders/{id:int}``.
_SELECTED: Final = re.compile(rf"(?s)(?P<stream>.*?)(?<!/)\{{(?P<pairs>{_PAIR}(?:,{_PAIR})*)\}}")


def selected_name(stream: str, where: Selection) -> str:
    """Return the name of a part of a stream. A value with punctuation is quoted.

    >>> selected_name("jobs", (("tenant", "gold"), ("plan", "a,b"), ("region", None)))
    'jobs{tenant=gold,plan="a,b",region=}'
    """
    pairs = ",".join(f"{_written(name)}={_written(value)}" for name, value in where)
    return f"{stream}{{{pairs}}}" if where else stream


def selected_words(work: str, where: Selection) -> str:
    """Return a phrase for a part of some work.

    >>> selected_words("messages of jobs", (("tenant", "gold"), ("region", None)))
    'messages of jobs with tenant gold and no region'
    """
    conditions = (f"no {name}" if value is None else f"{name} {value}" for name, value in where)
    return f"{work} with {' and '.join(conditions)}" if where else work


@lru_cache(maxsize=8192)  # tables ask for the same names again and again
def split_selection(name: str) -> tuple[str, Selection]:
    """Return the stream and the selection in a name, which may also be written as in k6.

    >>> split_selection("jobs{tenant:gold}"), split_selection("GET /orders/{id}")
    (('jobs', (('tenant', 'gold'),)), ('GET /orders/{id}', ()))
    """
    if not (match := _SELECTED.fullmatch(name)):
        return name, ()
    pairs = re.findall(_PAIR, match["pairs"])
    where = tuple((_read(key), _read(value) if value else None) for key, value in pairs)
    return match["stream"], where


def _written(text: str | None) -> str:
    if text is None:
        return ""
    if text == EACH:
        return "*"
    return text if re.fullmatch(_PLAIN, text) else json.dumps(text, ensure_ascii=False)


def _read(text: str) -> str:
    if text.startswith('"'):
        return str(json.loads(text, strict=False))
    if text.startswith("'"):
        return text[1:-1]
    return EACH if text == "*" else text
