"""The changes in the level of one series, with their intervals; see `change_points`."""

from __future__ import annotations

import math
from typing import Final, NamedTuple

import numpy as np

from foundation_lab.analytics.frames_api.series.piecewise_trends import replace_stairs
from foundation_lab.analytics.outcomes import is_large_change
from foundation_lab.analytics.stats.autocorrelation import (
    CLEARLY_CORRELATED,
    INDEPENDENT,
    inflation_of_mean,
)
from foundation_lab.analytics.stats.excursions import (
    LASTING,
    MOST_BLOCKS,
    OF_LOGARITHMS,
    Excursion,
    find_excursions,
    find_undecided,
    fit_drift,
    logarithms,
)
from foundation_lab.analytics.stats.floats import Numbers, magnitude
from foundation_lab.analytics.stats.segmentation import (
    explained,
    noise,
    significant_changes,
    without_spikes,
)

MAX_VALUES: Final = 20_000
"""More values are searched in windows, because the search takes seconds for as many."""

WINDOWS: Final = 500
"""The windows of a longer series. A change needs five of them, which are 1 % of its values."""

_FEWEST_WINDOWS: Final = 5

_LAG: Final = 2
"""The correlation times by which a queue may follow the cause of a change. In generated queues
whose service became slower, the interval held that moment in about 95 % of the runs, and without
this in 30 %."""

_LIKELIHOOD: Final = 7.35  # -2 log(1 - sqrt(0.95)), see `change_points`


class Change(NamedTuple):
    """The index of the first value after a change, its interval, and the means on both sides."""

    place: int
    low: int
    high: int
    before: float
    after: float


class Levels(NamedTuple):
    """What the search saw in a series.

    Attributes:
        changes: Its changes in their order.
        window: The number of successive values that were averaged for the search.
        drifts: Whether it rises or falls steadily, at least in a part.
        is_correlated: Whether successive values around a change are correlated.
        brief: Without changes, its clearest rise that is too short to be a level.
        undecided: Without changes, a large and lasting rise that may be chance.
    """

    changes: list[Change]
    window: int = 1
    drifts: bool = False
    is_correlated: bool = False
    brief: slice | None = None
    undecided: slice | None = None


def find_levels(
    values: Numbers,
    least: int,
    strictness: float,
    most: int = MAX_VALUES,
    most_blocks: int = MOST_BLOCKS,
) -> Levels:
    """Search finite values; if there are more than `most`, search their means in windows."""
    if len(values) < 2 * least:
        return Levels([])
    window = math.ceil(len(values) / WINDOWS) if len(values) > most else 1
    edges = np.append(np.arange(0, len(values) - window + 1, window), len(values))
    means = np.add.reduceat(values, edges[:-1]) / np.diff(edges)
    fewest = least if window == 1 else max(math.ceil(least / window), min(least, _FEWEST_WINDOWS))
    levels = without_spikes(means, fewest)
    steps = significant_changes(means, levels, fewest, strictness)
    places = list(replace_stairs(levels, steps, fewest, strictness))
    found = Levels([], window, drifts=places != steps)
    if found.drifts and not places:
        return found
    searched = levels

    # An incident varies far more than the usual values, so its mean passes for noise, and its
    # growing queue for a drift. In logarithms and against the rest of the time, it stands out.
    scaled = logarithms(values)
    rises = (
        []
        if scaled is None
        else find_excursions(scaled - fit_drift(scaled), OF_LOGARITHMS, most_blocks)
    )
    if not places and window == 1 and scaled is not None:
        searched = scaled
    lasting = [rise for rise in rises if _is_level(values, rise)]
    for begin, end, _ in (rise for rise in lasting if not _may_be_a_chance_queue(values, rise)):
        reach = max(fewest, (end - begin) / window / 2)  # a nearer change stands for this edge
        for edge in (round(begin / window), round(end / window)):
            is_new = all(abs(edge - place) >= reach for place in places)
            places += [edge] if is_new and fewest <= edge <= len(levels) - fewest else []
    if places:
        return _with_changes(found, values, _Windows(searched, edges, fewest), sorted(places))
    if scaled is None:
        return found
    if lasting:
        return found._replace(undecided=slice(lasting[0].begin, lasting[0].end))
    clearest = max(rises, key=lambda rise: rise.score, default=None)
    brief = None if clearest is None else slice(clearest.begin, clearest.end)
    return found._replace(brief=brief, undecided=find_undecided(scaled, OF_LOGARITHMS))


# -- private ---------------------------------------------------------------------------------------


class _Windows(NamedTuple):
    """The searched levels, the indices of the values between them, and the fewest in a part."""

    levels: Numbers
    edges: Numbers
    least: int


def _is_level(values: Numbers, rise: Excursion) -> bool:
    """Return whether a rise is lasting and large; heavy tails cause many others by chance."""
    inside = slice(rise.begin, rise.end)
    is_lasting = LASTING * len(values) <= rise.end - rise.begin < len(values)
    return is_lasting and is_large_change(np.delete(values, inside).mean(), values[inside].mean())


def _may_be_a_chance_queue(values: Numbers, rise: Excursion) -> bool:
    """Return whether a rise in correlated values is less than huge.

    The waits of a queue at 90 % load have such a rise in 5 % of the runs, and a huge one in 1 %.
    """
    inside = slice(rise.begin, rise.end)
    usual = np.delete(values, inside)
    is_huge = values[inside].mean() >= math.exp(OF_LOGARITHMS.huge_rise) * usual.mean()
    return not is_huge and inflation_of_mean(usual / magnitude(values)) > CLEARLY_CORRELATED


def _with_changes(found: Levels, values: Numbers, windows: _Windows, places: list[int]) -> Levels:
    """Add the changes at some places among the windows."""
    levels, edges, least = windows
    changes, is_correlated = [], False
    bounds = [0, *places, len(levels)]
    for begin, place, end in zip(bounds, places, bounds[2:], strict=False):
        low, high, has_memory = _interval(levels[begin:end], place - begin, least)
        is_correlated |= has_memory
        # The change may lie anywhere within the windows at the ends of the interval.
        first, last = edges[begin + low - 1] + 1, edges[begin + high + 1] - 1
        before, after = values[edges[begin] : edges[place]], values[edges[place] : edges[end]]
        figures = int(edges[place]), int(first), int(last)
        changes.append(Change(*figures, float(before.mean()), float(after.mean())))
    return found._replace(changes=changes, is_correlated=is_correlated)


def _interval(part: Numbers, change: int, least: int) -> tuple[int, int, bool]:
    """Return the range of places hardly less likely than the best, and whether it was widened.

    Correlated noise has smaller steps between neighbours, but moves a change further. Each end of
    the range gets the noise of its own side, because an incident varies more than the time before.
    """
    count, scaled = len(part), part / magnitude(part)
    places = np.arange(min(least, change), max(count - least, change) + 1)
    gains = explained(part, places)
    variance = noise(scaled) ** 2
    is_likely = gains >= gains.max() - _LIKELIHOOD * variance
    sides = [side - side.mean() for side in np.split(scaled, [change])]
    is_correlated = inflation_of_mean(np.concatenate(sides)) > INDEPENDENT
    if is_correlated:
        before, after = (max(inflation_of_mean(side) * side.var(), variance) for side in sides)
        room = _LIKELIHOOD * np.where(places < change, before, after)
        is_likely |= gains >= gains[change - places[0]] - room
    likely = places[is_likely]
    lag = round(_LAG * inflation_of_mean(sides[1])) if is_correlated else 0
    low = max(min(likely[0], change) - lag, places[0])
    return int(low), int(max(likely[-1], change)), is_correlated
