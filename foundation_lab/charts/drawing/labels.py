"""Short labels that keep the rows and lines of a chart apart.

A label is also a key: bars with the same label are stacked, and lines with the same name share an
entry in the legend. So the names of one axis or legend are shortened together.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import takewhile
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.texts import LONGEST_NAME, shortened

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

_LONGEST_ENDING: Final = 24
"""The characters that are added to tell two labels apart: enough for three words."""


def labels_of(names: Iterable[str], longest: int = LONGEST_NAME) -> dict[str, str]:
    """Return a different label for each distinct name.

    A name is cut at `longest` characters. If that makes names equal, the words from their first
    difference are added.

    >>> [*labels_of(["checkout in Europe", "checkout in Asia", "search by title"], 9).values()]
    ['checkout…Europe', 'checkout…Asia', 'search b…']
    """
    labels = {name: shortened(name, longest) for name in names}
    alike = defaultdict(list)
    for name, label in labels.items():
        alike[label].append(name)
    for label, group in alike.items():
        shared = _shared_prefix(group)
        # Start at a word, or a little before the difference if the word is long.
        start = max(shared.rfind(" ") + 1, len(shared) - _LONGEST_ENDING // 2, longest - 1)
        for name in group if len(group) > 1 else ():
            labels[name] = label + shortened(name[start:], _LONGEST_ENDING)
    return dict(zip(labels, numbered([*labels.values()]), strict=True))


def _shared_prefix(names: Sequence[str]) -> str:
    columns = takewhile(lambda letters: len(set(letters)) == 1, zip(*names, strict=False))
    return "".join(letters[0] for letters in columns)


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
