"""Short labels that keep the rows and lines of a chart apart.

A label is also a key: bars with the same label are stacked, and lines with the same name share an
entry in the legend. So the names of one axis or legend are shortened together.
"""

from __future__ import annotations

import re
from collections import defaultdict
from itertools import groupby, takewhile
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.texts import LONGEST_NAME, start_of
from foundation_lab.telemetry.masking import shown_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

_LONGEST_ENDING: Final = 24
"""The characters that are added to tell two labels apart: enough for three words."""

_SHORTEST_START: Final = 8
"""The characters of a row's name that even a narrow screen shows."""

_VISIBLE_END: Final = 18
"""The characters of a row's name that a narrow screen shows after its start has given way."""

LONGEST_LABEL: Final = 24
"""The characters of a name that fit beside a chart, together with a number."""

_WORD: Final = re.compile(r"[^-_./: ]+[-_./: ]*|[-_./: ]+")
_SEPARATORS: Final = "-_./: "
_LAST_WORD: Final = re.compile(r"[^\W_]{1,6}$")
_NEXT_WORD: Final = re.compile(r"[\W_]*[^\W_]{0,8}")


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


def short_labels(names: Iterable[str]) -> dict[str, str]:
    """Return a distinct label for each name that is too long, with the words in which it differs.

    >>> regions = [f"checkout_api_customers_region_{n}_authenticated" for n in (3, 17)]
    >>> [*short_labels([*regions, "web", "nightly_reconciliation_of_the_ledger"]).values()]
    ['…region_3…', '…region_17…', 'nightly_reconciliation_…']
    """
    # A secret that has been cut short would no longer be recognised, so it is masked first.
    shown = {name: shown_text(name) for name in names}
    families = defaultdict(list)
    for name in dict.fromkeys(shown.values()):
        if len(name) > LONGEST_LABEL:
            families[_WORD.findall(name)[0]].append(name)
    long = [name for family in families.values() for name in family]
    labels = [label for family in families.values() for label in _without_shared_words(family)]
    if len(set(labels)) < len(labels):  # two families differ only in the words that were dropped
        labels = long
    short = dict(zip(long, numbered(fitted(labels, LONGEST_LABEL)), strict=True))
    return short | {name: short[text] for name, text in shown.items() if text in short}


def _without_shared_words(names: Sequence[str]) -> Sequence[str]:
    """Drop the start and the end that all names share, but keep one word before the difference."""
    if len(names) == 1:
        return names
    words = [_WORD.findall(name) for name in names]
    shared = _shared_words(words)
    first = max(shared - 1, 0)
    last = _shared_words([each[shared:][::-1] for each in words])
    kept = ("".join(each[first : len(each) - last]).rstrip(_SEPARATORS) for each in words)
    return ["…" * bool(first) + text + "…" * bool(last) for text in kept]


def _shared_words(names: Sequence[Sequence[str]]) -> int:
    """Return the number of words with which all names begin."""
    return len([*takewhile(lambda words: len(set(words)) == 1, zip(*names, strict=False))])


def split_at_difference(labels: Sequence[str]) -> list[tuple[str, str]]:
    """Return each label as a start that may be cut short, and an end that tells it from others.

    >>> split_at_difference(["mobile_client_eu", "mobile_client_us", "batch"])
    [('mobile_client_', 'eu'), ('mobile_client_', 'us'), ('batch', '')]
    """
    alike = defaultdict(list)
    for label in dict.fromkeys(labels):
        alike[label[:_SHORTEST_START]].append(label)
    parts = {label: (label, "") for label in labels}
    for group in alike.values():
        if len(group) == 1:
            continue
        start = _LAST_WORD.sub("", _shared_prefix(group))
        ends = [label.removeprefix(start) for label in group]
        if len({end[:_VISIBLE_END] for end in ends}) < len(ends):  # some differ only further on
            ends = fitted(ends, _VISIBLE_END)
        parts |= {label: (start, end) for label, end in zip(group, ends, strict=True)}
    return [parts[label] for label in labels]


def fitted(labels: Sequence[str], longest: int) -> list[str]:
    """Return labels of at most `longest` characters, which keep the words in which they differ.

    >>> fitted(["mobile_client_eu", "mobile_client_us", "nightly_batch"], 8)
    ['mobil…eu', 'mobil…us', 'nightly…']
    >>> fitted(["checkout-eu1-canary", "checkout-eu2-canary", "checkout-eu2-canary-old"], 12)
    ['checkou…eu1…', 'checkou…eu2…', 'che…eu2…-old']
    """
    lines = [label.replace("\n", " ") for label in labels]
    distinct = set(lines)
    short = {line: _abridged(line, distinct, longest) for line in distinct}
    return [short[line] for line in lines]


def _abridged(label: str, others: Iterable[str], longest: int) -> str:
    """Return as many characters of a label as fit, taking the most telling ones first.

    Those are the first character in which it differs from each other label, then the words around
    these characters, and then its start.
    """
    if len(label) <= longest:
        return label
    forks = sorted({len(_shared_prefix([label, other])) for other in others} - {len(label)})
    words = [place for fork in forks if fork >= _SHORTEST_START for place in _word_at(label, fork)]
    kept: set[int] = set()
    for place in (0, *forks, *words, *range(len(label))):
        if len(_with_gaps(label, kept | {place})) > longest:
            break
        kept.add(place)
    return _with_gaps(label, kept)


def _word_at(label: str, place: int) -> range:
    """Return the places of the word around a letter, or from a separator to the end of the next."""
    before = _LAST_WORD.sub("", label[:place]) if label[place].isalnum() else label[:place]
    after = _NEXT_WORD.sub("", label[place:], count=1)
    return range(len(before), len(label) - len(after))


def _with_gaps(label: str, kept: set[int]) -> str:
    """Return some characters of a label, with an ellipsis for each run of the others."""
    runs = groupby(range(len(label)), key=kept.__contains__)
    return "".join("".join(label[at] for at in run) if is_kept else "…" for is_kept, run in runs)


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
