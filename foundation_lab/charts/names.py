"""How the names of a run appear, which is the same in all its charts, tables and waterfalls."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from foundation_lab.charts.palette import GREY

if TYPE_CHECKING:
    from collections.abc import Mapping


@dataclass(frozen=True)
class NameStyles:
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

        >>> NameStyles(labels={"db_eu_primary": "…eu…"}).parts("db_eu_primary")
        ('db_', 'eu', '_primary')
        """
        label = self.labels.get(self.journeys.get(name, name), name)
        words = label.strip("…")
        if not words or words not in name or not label.startswith("…"):
            return "", name, ""
        return name.partition(words) if label.endswith("…") else name.rpartition(words)
