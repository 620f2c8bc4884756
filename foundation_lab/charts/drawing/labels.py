"""Short labels that keep the rows and lines of a chart apart.

A label is also a key: bars with the same label are stacked, and lines with the same name share an
entry in the legend. So the names of one axis or legend are shortened together.
"""

from __future__ import annotations

import re
from collections import defaultdict
from itertools import takewhile
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.texts import LONGEST_NAME, start_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

_LONGEST_ENDING: Final = 24
"""The characters that are added to tell two labels apart: enough for three words."""

_SHORTEST_START: Final = 8
"""The characters of a row's name that even a narrow screen shows."""

_LAST_WORD: Final = re.compile(r"[^\W_]{1,6}$")


def labels_of(names: Iterable[str], longest: int = LONGEST_NAME) -> dict[str, str]:
    """Return a different label for each distinct name.

    A name is cut at `longest` characters. If that makes names equal, the words from their first
    difference are added.

    >>> [*labels_of(["checkout in Europe", "checkout in Asia", "search by title"], 9).values()]
    ['checkout…Europe', 'checkout…Asia', 'search b…']
    """
    labels = {name: start_of(name, longest) for name in names}
    alike = defaultdict(list)
    for name, label in labels.items():
        alike[label].append(name)
    for label, group in alike.items():
        shared = _shared_prefix(group)
        # Start at a word, or a little before the difference if the word is long.
        start = max(shared.rfind(" ") + 1, len(shared) - _LONGEST_ENDING // 2, longest - 1)
        for name in group if len(group) > 1 else ():
            labels[name] = label + start_of(name[start:], _LONGEST_ENDING)
    return dict(zip(labels, numbered([*labels.values()]), strict=True))


def _shared_prefix(names: Sequence[str]) -> str:
    columns = takewhile(lambda letters: len(set(letters)) == 1, zip(*names, strict=False))
    return "".join(letters[0] for letters in columns)


def split_at_difference(labels: Sequence[str]) -> list[tuple[str, str]]:
    """Return each label as a start that may be cut short, and an end that tells it from others.

    >>> split_at_difference(["mobile_client_eu", "mobile_client_us", "batch"])
    [('mobile_client_', 'eu'), ('mobile_client_', 'us'), ('batch', '')]
    """
    alike = defaultdict(list)
    for label in labels:
        alike[label[:_SHORTEST_START]].append(label)
    shared = {start: _shared_prefix(group) for start, group in alike.items()}
    parts = []
    for label in labels:
        prefix = shared[label[:_SHORTEST_START]]
        is_distinct = len(set(alike[label[:_SHORTEST_START]])) == 1
        at = len(label) if is_distinct else len(_LAST_WORD.sub("", prefix))
        parts.append((label[:at], label[at:]))
    return parts


def fitted(labels: Sequence[str], longest: int) -> list[str]:
    """Return labels of at most `longest` characters, whose starts give way before their ends.

    >>> fitted(["mobile_client_eu", "mobile_client_us", "nightly_batch"], 8)
    ['mobil…eu', 'mobil…us', 'nightly…']
    """
    parts = split_at_difference(labels)
    starts = (start_of(start, max(longest - len(end), 2)) + end for start, end in parts)
    return [start_of(label, longest) for label in starts]


def row_labels(names: Sequence[str], longest: int = LONGEST_NAME) -> list[str]:
    """Return the label of each name; only equal names get equal labels."""
    labels = labels_of(names, longest)
    return [labels[name] for name in names]


def numbered(labels: Sequence[str]) -> list[str]:
    """Return labels in which each repetition has a number.

    >>> numbered(["db", "web", "db"])
    ['db', 'web', 'db (2)']
    """
    reserved = set(labels)
    distinct: dict[str, None] = {}
    for label in labels:
        free, number = label, 1
        while free in distinct or (number > 1 and free in reserved):
            number += 1
            free = f"{label} ({number})"
        distinct[free] = None
    return list(distinct)
