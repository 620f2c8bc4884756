"""The settings of an experiment as a grid, in which a position on each axis selects one."""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import product
from typing import Any, NamedTuple

from foundation_lab.experiments.harness.settings import VARIANT, Setting, as_text, labels
from foundation_lab.units.quantities import as_seconds


class Dimension(NamedTuple):
    """A varied name with the texts of its values; numbers and times such as ``2s`` ascend."""

    name: str
    values: list[str]


class Grid(NamedTuple):
    """Settings that combine the values of some names in every way.

    Attributes:
        dimensions: The names that have several values.
        places: For the positions of a value in each dimension, the place of that setting in the
            experiment. The last dimension changes fastest.
    """

    dimensions: list[Dimension]
    places: dict[tuple[int, ...], int]

    def reordered(self, order: Sequence[int]) -> Grid:
        """Return the grid of the same settings in another order, given as their present places."""
        new_place = {place: new for new, place in enumerate(order)}
        return Grid(self.dimensions, {at: new_place[place] for at, place in self.places.items()})


def grid_of(settings: Sequence[Setting]) -> Grid | None:
    """Return the grid of some settings; ``None`` if a combination is missing or occurs twice.

    Variants alone are not a grid: they have no order, and are best seen side by side.

    >>> grid = grid_of([{"size": 8, "rate": 1}, {"size": 2, "rate": 1}])
    >>> grid.dimensions, grid.places
    ([Dimension(name='size', values=['2', '8'])], {(0,): 1, (1,): 0})
    """
    if any(each.keys() != settings[0].keys() for each in settings):
        return None
    texts = {name: _texts(name, [each[name] for each in settings]) for name in settings[0]}
    varied = [name for name in texts if len(set(texts[name])) > 1]
    if varied in ([], [VARIANT]):
        return None
    dimensions = [
        _dimension(name, [each[name] for each in settings], texts[name]) for name in varied
    ]
    combinations = zip(*(texts[name] for name in varied), strict=True)
    place_of = {combination: place for place, combination in enumerate(combinations)}
    if not len(settings) == len(place_of) == math.prod(len(each.values) for each in dimensions):
        return None
    positions = product(*(range(len(each.values)) for each in dimensions))
    places = (place_of[each] for each in product(*(each.values for each in dimensions)))
    return Grid(dimensions, dict(zip(positions, places, strict=True)))


def _texts(name: str, values: list[Any]) -> list[str]:
    if name == VARIANT:
        return labels([{VARIANT: value} for value in values])
    # Twelve digits hide the rounding errors of `numpy.linspace` and of sums such as 0.1 + 0.2.
    return [f"{value:.12g}" if isinstance(value, float) else as_text(value) for value in values]


def _dimension(name: str, values: list[Any], texts: list[str]) -> Dimension:
    sizes = {text: as_seconds(value) for text, value in zip(texts, values, strict=True)}
    known = {text: size for text, size in sizes.items() if size is not None}
    if name == VARIANT or len(known) < len(sizes):
        return Dimension(name, list(sizes))
    return Dimension(name, sorted(known, key=known.__getitem__))
