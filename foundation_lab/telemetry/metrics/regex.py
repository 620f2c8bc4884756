"""Regular expressions in the syntax of RE2, which Prometheus and Alertmanager use."""

from __future__ import annotations

import re
import sys
import unicodedata
from functools import lru_cache
from itertools import groupby
from typing import Final

_POSIX: Final = {
    "alnum": "0-9A-Za-z",
    "alpha": "A-Za-z",
    "ascii": r"\x00-\x7f",
    "blank": r"\t ",
    "cntrl": r"\x00-\x1f\x7f",
    "digit": "0-9",
    "graph": "!-~",
    "lower": "a-z",
    "print": " -~",
    "punct": r"!-/:-@\[-`{-~",
    "space": r"\t-\r ",
    "upper": "A-Z",
    "word": "0-9A-Za-z_",
    "xdigit": "0-9A-Fa-f",
}
_ESCAPE: Final = r"\\[pPx]\{[^}]*\}|\\[pP]\w|\\."
_IN_CLASS = re.compile(rf"\[:\^?\w+:\]|\\[dDsSwW]-|{_ESCAPE}|[\[&|~]", re.DOTALL)
_TOKEN = re.compile(
    rf"\\Q.*?(?:\\E|\Z)|{_ESCAPE}|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*+\]"
    r"|\(\?[ims-]+\)|\(\?<(?=\w)|\{,|.",
    re.DOTALL,
)


@lru_cache(maxsize=2**12)
def pattern(text: str, *, dotall: bool = False) -> re.Pattern[str]:
    """Return a compiled regular expression; with `dotall`, a dot also matches a line end.

    Raises:
        ValueError: The text is no regular expression.

    >>> bool(pattern("web|(?i)db[[:digit:]]").fullmatch("DB1"))
    True
    """
    try:
        return re.compile(_translated(text), re.ASCII | (re.DOTALL if dotall else 0))
    except (re.error, ValueError, OverflowError) as error:
        message = f"{text!r} is no regular expression: {error}"
        raise ValueError(message) from None


def expanded(found: re.Match[str], replacement: str) -> str:
    """Return a text with the groups of a match, such as ``$1``; unknown groups are empty."""
    groups: dict[int | str, str] = dict(enumerate((found[0], *found.groups(""))))
    groups.update(found.groupdict(""))

    def group(reference: re.Match[str]) -> str:
        name = reference[1].strip("{}")
        return "$" if name == "$" else groups.get(int(name) if name.isdecimal() else name, "")

    return re.sub(r"\$(\$|\w+|\{\w+\})", group, replacement)


def _translated(text: str) -> str:
    """Return a regular expression in the syntax of Python.

    In RE2, a flag such as ``(?i)`` holds up to the end of its group. Python needs a group with the
    flag around each alternative.
    """
    parts: list[str] = []
    flags: list[list[str]] = [[]]  # for each open group
    for word in _TOKEN.findall(text):
        if word in ("(", "(?<"):
            flags.append([])
            parts.append(word.replace("<", "P<"))
        elif word.startswith("(?"):
            flags[-1].append(f"{word[:-1]}:")
            parts.append(flags[-1][-1])
        elif word == "|":
            parts += [")" * len(flags[-1]), word, *flags[-1]]
        elif word == ")" and len(flags) > 1:
            parts.append(")" * (len(flags.pop()) + 1))
        else:
            parts.append(_atom(word))
    return "".join(parts) + ")" * len(flags[0])


def _atom(text: str) -> str:
    if text.startswith(r"\Q"):
        return re.escape(text[2:].removesuffix(r"\E"))
    if text.startswith("["):
        return "[" + _IN_CLASS.sub(lambda found: _characters(found[0]), text[1:])
    if text.startswith((r"\p", r"\P", r"\x{")):
        return f"[{_characters(text)}]"
    if text == "{,":  # no repetition in RE2
        return r"\{,"
    return r"\Z" if text == r"\z" else text


@lru_cache(maxsize=2**6)
def _characters(text: str) -> str:
    """Return a member of a character class as Python writes it."""
    if text[2:] == "-":  # a hyphen after a class such as \w begins no range
        return rf"{text[:2]}\-"
    name = text[2:].strip("{}^:]")
    if text.startswith(r"\x{"):
        return re.escape(chr(int(name, 16)))
    if text.startswith("[:") and name in _POSIX:
        if "^" not in text:
            return _POSIX[name]
        others = re.findall(f"[^{_POSIX[name]}]", "".join(map(chr, range(128))))
        return re.escape("".join(others)) + r"\x80-\U0010ffff"
    if text.startswith((r"\p", r"\P")) and re.fullmatch("[LMNPSZC][a-z]?", name):
        return _category(name, wanted=(text[1] == "p") != ("^" in text))
    if name:
        message = rf"the class {text} is not supported; use one such as [[:alpha:]] or \pL"
        raise ValueError(message)
    return text if text[0] == "\\" else re.escape(text)


def _category(name: str, *, wanted: bool) -> str:
    """Return the ranges of characters in a category of Unicode, or those of all others."""
    characters = map(chr, range(sys.maxunicode + 1))
    runs = groupby(characters, lambda each: unicodedata.category(each).startswith(name))
    kept = ("".join(run) for inside, run in runs if inside == wanted)
    return "".join(f"{re.escape(run[0])}-{re.escape(run[-1])}" for run in kept)
