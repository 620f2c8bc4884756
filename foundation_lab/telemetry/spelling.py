"""Typing errors in names and values."""

from __future__ import annotations

import re
from typing import Final

from foundation_lab.errors import nearest

SHORTEST: Final = 4
"""Letters from which one more or less is a slip; ``a`` and ``ab`` are simply two names."""

MOST_LISTED: Final = 8
"""Number of names that a message lists."""


def is_misspelt(name: str, other: str) -> bool:
    """Return whether two names differ only by a typing error.

    That is one letter too many, too few or wrong, two letters swapped, or other punctuation.
    Another digit makes another name, and so does another letter in a short word: ping and pong.

    >>> [is_misspelt("shop.sold", other) for other in ("shop.slod", "shop_sold", "shop.held")]
    [True, True, False]
    """
    one, two = letters(name), letters(other)
    while one and two and one[0] == two[0]:
        one, two = one[1:], two[1:]
    while one and two and one[-1] == two[-1]:
        one, two = one[:-1], two[:-1]
    if any(map(str.isdigit, one + two)):
        return False
    differing = set(_words(name)) ^ set(_words(other))
    length = max(map(len, differing), default=0)  # of the word with the error
    if len(one) == len(two) == 1:
        return length > SHORTEST
    is_swapped = len(one) == len(two) == 2 and one == two[::-1]
    return one == two or ((is_swapped or len(one + two) == 1) and length >= SHORTEST - 1)


def is_inflected(name: str, other: str) -> bool:
    """Return whether two names differ only in the grammatical form of a word.

    A word in -ing and one in -ed are two names, since they stand for a beginning and an end.

    >>> [is_inflected("job.stop", other) for other in ("job.stopped", "job.stopping", "job.store")]
    [True, True, False]
    >>> is_inflected("job.stopping", "job.stopped")
    False
    """
    ones, others = _words(name), _words(other)
    if len(ones) != len(others):
        return False
    differing = [pair for pair in zip(ones, others, strict=True) if pair[0] != pair[1]]
    if len(differing) != 1:
        return False
    ((one, two),) = differing
    for begun, ended in ((one, two), (two, one)):
        if begun.endswith("ing") and ended.endswith("ed") and not ended.startswith(begun):
            return False
    return any(len(root) >= SHORTEST - 1 for root in _roots(one) & _roots(two))


def is_misspelt_value(value: str, other: str) -> bool:
    """Return whether two values differ by a typing error that hardly makes another valid value.

    Values often come in series that differ in one letter, or in their last one.

    >>> [is_misspelt_value("node_a", other) for other in ("Node-A", "noed_a", "node_b", "node")]
    [True, True, False, False]
    """
    one, two = letters(value), letters(other)
    if one == two:
        return bool(one) and re.findall(r"-?\d+", value) == re.findall(r"-?\d+", other)
    if min(len(one), len(two)) < SHORTEST or not is_misspelt(value, other):
        return False
    if len(one) == len(two):
        return sorted(one) == sorted(two)
    return len(_words(value)) == len(_words(other))


def letters(text: str) -> str:
    """Return a text in lower case and without punctuation."""
    return "".join(_words(text))


def choices(given: object, known: list[str]) -> str:
    """Return a hint at the known name that is nearest to a wrong one, or else at all of them."""
    near = nearest(str(given).casefold(), known, most=1)
    if near:
        return f"did you mean {near[0]!r}?"
    listed = ", ".join(map(repr, known[:MOST_LISTED])) or "none"
    return f"available: {listed}{', ...' if len(known) > MOST_LISTED else ''}"


def _words(text: str) -> list[str]:
    return re.findall(r"[^\W_]+", text.casefold())


def _roots(word: str) -> set[str]:
    """Return a word with and without its ending, less the letters that an ending changes."""
    forms = (word, re.sub(r"(ed|ing|s|ation|ion|ment|ure)$", "", word))
    single = (re.sub(r"(\D)\1$", r"\1", form.removesuffix("e")) for form in forms)  # stopped
    return {re.sub(r"i$", "y", form) for form in single}  # retried
