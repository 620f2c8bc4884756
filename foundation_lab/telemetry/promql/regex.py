"""Regular expressions in the syntax of RE2, which Prometheus and Alertmanager use."""

from __future__ import annotations

import re
import sys
import unicodedata
from functools import lru_cache
from itertools import groupby
from typing import Final, NamedTuple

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
_PERL: Final = {"d": _POSIX["digit"], "s": r"\t\n\f\r ", "w": _POSIX["word"]}
_ESCAPE: Final = r"\\[pPx]\{[^}]*\}|\\[pP]\w|\\x[0-9a-fA-F]{2}|\\[0-7]{2,3}|\\."
_IN_CLASS = re.compile(rf"\[:\^?\w+:\]|\\[dDsSwW]-|{_ESCAPE}|[\[&|~]|(?<=[^\\]-)-", re.DOTALL)
_REPETITION = re.compile(r"(?:[*+?]|\{(\d+)(?:,(\d*))?\})[?+]?")
_FLAGS = re.compile(r"\(\?([imsU]*)(?:-([imsU]+))?([:)])")
_TOKEN = re.compile(
    "|".join(
        [
            rf"\\Q.*?(?:\\E|\Z)|{_ESCAPE}|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*+\]",
            _FLAGS.pattern,
            r"\(\?P?<\w+>|\(\?(?:<?[=!]|P=|[>#(]|[a-zA-Z-]+[:)])",
            _REPETITION.pattern,
            ".",
        ]
    ),
    re.DOTALL,
)
_ASSERTIONS: Final = {
    "^": "^",
    "$": "$",
    r"\A": r"\A",
    r"\z": r"\Z",
    r"\b": r"\b",
    r"\B": r"(?!\b)",
}

_MOST_REPEATS: Final = 1000
"""The largest count of a repetition in RE2; nested counts are multiplied."""


class Refusal(NamedTuple):
    """A part of a regular expression that Python has and RE2 lacks, and what to write instead."""

    part: str
    remedy: str


_NOT_IN_RE2: Final = {
    r"\(\?<?[=!]": ("the lookaround", "use a second matcher, with !~ for a negative one"),
    r"\\[1-9]|\(\?P=": ("the backreference", "list the alternatives explicitly"),
    r"\(\?[>#(]": ("the group", "use a plain group, or remove it"),
    r"\(\?[a-zA-Z-]*[auxL].*": ("the flags", "use only i, m, s and U"),
    r"(?:[*+?]|\{[\d,]+\})\+": ("the possessive repetition", "remove the last +"),
    r"\\Z": ("the escape", r"write \z"),
    r"\\[uUN]|\\[^\x00-\x7f]": ("the escape", "use the literal character"),
}
"""Patterns of tokens, each with the name of the feature and a remedy."""


@lru_cache(maxsize=2**12)
def pattern(text: str, *, dotall: bool = False) -> re.Pattern[str]:
    """Return a compiled regular expression; with `dotall`, a dot also matches a line end.

    Parts that only Python has are accepted, too; `refusal` finds them.

    Raises:
        ValueError: The text is not a regular expression.

    >>> bool(pattern("web|(?i)db[[:digit:]]").fullmatch("DB1"))
    True
    """
    try:
        return re.compile(_translated(text), re.ASCII | (re.DOTALL if dotall else 0))
    except (re.error, ValueError, OverflowError) as error:
        reason = getattr(error, "msg", error)  # without the position, which is in the translation
        raise ValueError(f"{text!r} is not a valid regular expression: {reason}") from None


def refusal(text: str) -> Refusal | None:
    """Return why RE2 would refuse a text that `pattern` accepts; ``None`` if it would not.

    >>> refusal("(?!test).*").part, refusal("[(?!]")
    ('the lookaround (?!', None)
    """
    repeats = [[1]]  # for each open group, how often each of its parts is repeated
    for word in _tokens(text):
        is_class = word.startswith("[")
        for part in re.findall(_ESCAPE, word) if is_class else [word]:
            for form, (name, remedy) in _NOT_IN_RE2.items():
                if re.fullmatch(form, part):
                    return Refusal(f"{name} {part}", remedy)
            if is_class and part == r"\b":
                return Refusal(r"the escape \b within brackets", r"write \x08")
        if counts := _REPETITION.fullmatch(word):
            repeats[-1][-1] *= int(counts[2] or counts[1] or 1)
            if repeats[-1][-1] > _MOST_REPEATS:
                return Refusal(f"more than {_MOST_REPEATS} repetitions", "use + or *")
        elif word.startswith("(") and not word.endswith(")"):
            repeats.append([1])
        else:
            inner = max(repeats.pop()) if word == ")" and len(repeats) > 1 else 1
            repeats[-1].append(inner)
    return None


def expanded(found: re.Match[str], replacement: str) -> str:
    """Return a text with the groups of a match, such as ``$1``; unknown groups are empty."""
    groups: dict[int | str, str] = dict(enumerate((found[0], *found.groups(""))))
    groups.update(found.groupdict(""))

    def group(reference: re.Match[str]) -> str:
        name = reference[1].strip("{}")
        return "$" if name == "$" else groups.get(int(name) if name.isdecimal() else name, "")

    return re.sub(r"\$(\$|\w+|\{\w+\})", group, replacement)


def _tokens(text: str) -> list[str]:
    return [found[0] for found in _TOKEN.finditer(text)]


def _translated(text: str) -> str:
    """Return a regular expression in the syntax of Python.

    In RE2, a flag such as ``(?i)`` holds up to the end of its group. Python needs a group with the
    flag around each alternative.
    """
    parts: list[str] = []
    groups = [_Group(frozenset(), [])]
    for word in _tokens(text):
        flags, wrappers = groups[-1]
        if setting := _FLAGS.fullmatch(word):
            off = set(setting[2] or "")
            on = set(setting[1]) - off
            parts.append(_flag_group(on, off))
            if setting[3] == ":":
                groups.append(_Group((flags | on) - off, []))
            else:
                groups[-1] = _Group((flags | on) - off, [*wrappers, parts[-1]])
        elif word.startswith("(") and not word.endswith(")"):
            groups.append(_Group(flags, []))
            parts.append(re.sub(r"^\(\?<(?=\w)", "(?P<", word))
        elif word == "|":
            parts += [")" * len(wrappers), word, *wrappers]
        elif word == ")" and len(groups) > 1:
            parts.append(")" * (len(groups.pop().wrappers) + 1))
        else:
            parts.append(_atom(word, flags))
    return "".join(parts) + ")" * len(groups[0].wrappers)


class _Group(NamedTuple):
    """An open group: the flags that hold, and the groups of Python that have set them within it."""

    flags: frozenset[str]
    wrappers: list[str]


def _flag_group(on: set[str], off: set[str]) -> str:
    added, removed = ("".join(sorted(each - {"U"})) for each in (on, off))
    return f"(?{added}-{removed}:" if removed else f"(?{added}:"


def _atom(text: str, flags: frozenset[str]) -> str:
    if "U" in flags and _REPETITION.fullmatch(text):  # exchanges greedy and lazy repetitions
        return text[:-1] if text[1:].endswith("?") else f"{text}?"
    if text in _ASSERTIONS:  # in a group, since RE2 can repeat them
        # Python's $ also matches before a last line end.
        return f"(?:{_ASSERTIONS[text]})" if text != "$" or "m" in flags else r"(?:\Z)"
    if text.startswith(r"\Q"):
        return "".join(_atom(re.escape(each), flags) for each in text[2:].removesuffix(r"\E"))
    if text.startswith("["):
        found = "[" + _IN_CLASS.sub(lambda member: _characters(member[0]), text[1:])
    elif text.startswith((r"\p", r"\P", r"\x{", r"\s", r"\S")) or re.fullmatch(r"\\\d\d+", text):
        found = f"[{_characters(text)}]"
    else:
        found = r"\{" if text == "{" else text  # Python reads {,2} as a repetition
    # With re.ASCII, which \w and \b need, Python would ignore the case of ASCII letters only.
    beyond_ascii = not text.isascii() or re.search(r"\\[px]", text)
    return f"(?u:{found})" if "i" in flags and beyond_ascii else found


@lru_cache(maxsize=2**6)
def _characters(text: str) -> str:
    """Return a member of a character class as Python writes it."""
    if perl := re.fullmatch(r"\\([dDsSwW])(-?)", text):  # a hyphen after these begins no range
        members = _PERL[perl[1].lower()]
        return (members if perl[1].islower() else _others(members)) + re.escape(perl[2])
    name = text[2:].strip("{}^:]")
    if text.startswith(r"\x{"):
        return re.escape(chr(int(name, 16)))
    if text.startswith("[:") and name in _POSIX:
        return _others(_POSIX[name]) if "^" in text else _POSIX[name]
    if text.startswith((r"\p", r"\P")) and re.fullmatch("[LMNPSZC][a-z]?|Any", name):
        return _category(name.removeprefix("Any"), wanted=(text[1] == "p") != ("^" in text))
    if text.startswith((r"\p", r"\P", "[:")):
        raise ValueError(
            f"the character class {text} is not supported; use a class such as [[:alpha:]] or \\pL"
        )
    return text if text[0] == "\\" else re.escape(text)


def _others(members: str) -> str:
    """Return all characters except some of ASCII, as members of a class."""
    others = re.findall(f"[^{members}]", "".join(map(chr, range(128))))
    return re.escape("".join(others)) + r"\x80-\U0010ffff"


def _category(name: str, *, wanted: bool) -> str:
    """Return the ranges of characters in a category of Unicode, or those of all others."""
    characters = map(chr, range(sys.maxunicode + 1))
    runs = groupby(characters, lambda each: unicodedata.category(each).startswith(name))
    kept = ("".join(run) for inside, run in runs if inside == wanted)
    return "".join(f"{re.escape(run[0])}-{re.escape(run[-1])}" for run in kept)
