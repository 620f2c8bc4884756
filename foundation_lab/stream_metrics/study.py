"""The one input of `measure`: the work of some settings, each run with some seeds.

A run, a log or a dataframe is a study with one setting and one seed. A dict of runs has several
settings, and a sweep also has several seeds.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Hashable, Iterable, Mapping, Sequence

    from foundation_lab.stream_metrics.items import Items
    from foundation_lab.stream_metrics.periods import Period
    from foundation_lab.stream_metrics.tally import Tally


@dataclass(frozen=True)
class Replicate:
    """The work of one run.

    Attributes:
        streams: All the work of each stream, by any key. It must include the work from before
            `selected`, which may end within it. A run that kept only totals has a tally of one row
            instead, which cannot be divided into other periods than those `tallied`.
        horizon: The start and end of the run.
        selected: The part of the run that counts, such as the time after its warm-up.
        setting: Identifies its setting in the study.
        seed: Identifies it among the runs of that setting.
        tallied: The period of each row of its tallies, unless their one row is the whole run.
    """

    streams: Mapping[Any, Items | Tally]
    horizon: Period
    selected: Period = (-math.inf, math.inf)
    setting: Hashable = None
    seed: Hashable = None
    tallied: Sequence[Period] = ()


@dataclass(frozen=True)
class Study:
    """The work of some runs."""

    runs: Sequence[Replicate]

    @classmethod
    def of(cls, streams: Mapping[Any, Items | Tally], horizon: Period) -> Study:
        """Return the study of one run."""
        return cls([Replicate(streams, horizon)])

    @classmethod
    def of_parts(cls, parts: Iterable[tuple[Items, Period, Period]]) -> Study:
        """Return a setting for each stream, given with its horizon and its own selected period.

        Measuring them by setting costs far less than measuring each alone.
        """
        return cls(
            [
                Replicate({"": work}, horizon, selected, setting=place)
                for place, (work, horizon, selected) in enumerate(parts)
            ]
        )
