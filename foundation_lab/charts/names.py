"""How the names of a run appear, which is the same in all its charts, tables and waterfalls."""

from __future__ import annotations

import re
from collections import defaultdict
from dataclasses import dataclass, field
from itertools import takewhile
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.labels import fitted, numbered
from foundation_lab.charts.palette import GREY

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

LONGEST_LABEL: Final = 24
"""The characters of a name that fit beside a chart, together with a number."""

_WORD: Final = re.compile(r"[^-_./: ]+[-_./: ]*|[-_./: ]+")
_SEPARATORS: Final = "-_./: "


@dataclass(frozen=True)
class Names:
    """The colour and the short label of each name; see `analytics.run_names`.

    Attributes:
        colours: Of the names that are not grey.
        labels: Of the names that are too long for a chart.
        journeys: The client of each stream of journeys, whose colour it has, dashed.
        streams: All streams. A table puts a key beside each, even if it is grey.
    """

    colours: Mapping[str, str] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    journeys: Mapping[str, str] = field(default_factory=dict)
    streams: frozenset[str] = frozenset()

    def colour(self, name: str) -> str:
        """Return a colour of the palette, which is grey for a name that has none."""
        return self.colours.get(self.journeys.get(name, name), GREY)

    @property
    def of_streams(self) -> dict[str, str]:
        """The colour of each stream."""
        return {name: self.colour(name) for name in sorted(self.streams)}

    def is_dashed(self, name: str) -> bool:
        """Return whether a name shares its colour with its client."""
        return name in self.journeys

    def has_key(self, name: str) -> bool:
        """Return whether tables and figures show a name with its colour."""
        return name in self.streams or name in self.colours

    def label(self, name: str) -> str:
        """Return a name for a place with little room."""
        if (client := self.journeys.get(name)) is not None:
            return self.label(client) + name.removeprefix(client)
        return self.labels.get(name, name)

    def parts(self, name: str) -> tuple[str, str, str]:
        """Split a name before and after the words that tell it from similar ones.

        >>> Names(labels={"db_eu_primary": "…eu…"}).parts("db_eu_primary")
        ('db_', 'eu', '_primary')
        """
        label = self.labels.get(self.journeys.get(name, name), name)
        words = label.strip("…")
        if not words or words not in name or not label.startswith("…"):
            return "", name, ""
        return name.partition(words) if label.endswith("…") else name.rpartition(words)


def short_labels(names: Iterable[str]) -> dict[str, str]:
    """Return a distinct label for each name that is too long, with the words in which it differs.

    >>> regions = [f"checkout_api_customers_region_{n}_authenticated" for n in (3, 17)]
    >>> [*short_labels([*regions, "web", "nightly_reconciliation_of_the_ledger"]).values()]
    ['…region_3…', '…region_17…', 'nightly_reconciliation_…']
    """
    distinct = list(dict.fromkeys(names))
    families = defaultdict(list)
    for name in distinct:
        if len(name) > LONGEST_LABEL:
            families[_WORD.findall(name)[0]].append(name)
    long = [name for family in families.values() for name in family]
    labels = [label for family in families.values() for label in _without_shared_words(family)]
    if len(set(labels)) < len(labels):  # two families differ only in the words that were dropped
        labels = long
    return dict(zip(long, numbered(fitted(labels, LONGEST_LABEL)), strict=True))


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
