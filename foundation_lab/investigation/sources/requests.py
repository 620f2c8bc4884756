"""Clues in the requests themselves: a rise of traffic, and the routes or versions affected."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from functools import cache, cached_property
from typing import Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.comparisons.comparison import changes_between
from foundation_lab.analytics.comparisons.redaction import without_values
from foundation_lab.analytics.comparisons.result import Change
from foundation_lab.analytics.comparisons.search import least_change
from foundation_lab.investigation.clues import HINT, USUAL, Clue, below
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.z_scores import least_score
from foundation_lab.recording.events import Events
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.texts.redaction import is_shown
from foundation_lab.recording.traces.attribute_names import without_copies

_PARTS: Final = 10
"""The number of parts in which the rate is measured, in a period and in as long a time before."""

_RISE: Final = 1.5
"""By which factor the rate must exceed the usual one."""

_ABOVE_BURSTS: Final = 1.2
"""By which factor it must exceed that of every earlier part, since traffic comes in bursts."""

_CLIENT_COLUMNS: Final = {"service", "client", "kind"}
"""Slices by these columns alone say no more than the ranking of the services."""


class Slice(NamedTuple):
    """Some requests that became worse, such as those of one route.

    Attributes:
        clue: Their conditions and their change in words.
        requests: Their `sequence`, and that of the usual requests that they are compared with.
    """

    clue: Clue
    requests: pl.Series


def find_rise_of_traffic(starts: pl.Series, period: Period, weight: float) -> Clue | None:
    """Return a clue if requests arrived faster at the start of a period than just before it.

    The beginning of the period counts, because a queue stays long after the traffic has fallen.
    A queue that grows by chance begins with a burst, too. So the rise must exceed the largest
    burst that chance would bring at any of the requests.

    Args:
        starts: When the requests began, in seconds.
        period: The period.
        weight: The number of requests that each one stands for.
    """
    times = starts.drop_nulls().to_numpy()
    length = period.end - period.start
    earlier = min(length, period.start - times.min(initial=period.start))
    if earlier <= length / _PARTS:
        return None
    before = np.histogram(times, _PARTS, (period.start - earlier, period.start))[0]
    during = np.histogram(times, _PARTS, (period.start, period.end))[0]
    usual = max(np.median(before), before.mean()) / earlier * _PARTS
    if not usual:
        return None
    seconds = np.arange(1, _PARTS + 1) * length / _PARTS
    # In a log of whole seconds, requests form a clump each second, and a part may have one more.
    clumping = abs(np.exp(2j * np.pi * times).mean())  # from 0 for exact times to 1
    least = during.cumsum() / (seconds + clumping)
    # The square root of a Poisson count is nearly normal even if it is small, with variance 1/4.
    scores = 2 * (np.sqrt(least) - math.sqrt(usual)) / np.sqrt(1 / earlier + 1 / seconds)
    best, highest = scores.argmax(), before.max() / earlier * _PARTS
    is_large = least[best] >= max(_RISE * usual, _ABOVE_BURSTS * highest)
    if scores[best] < least_score(len(times)) or not is_large:
        return None
    rate = during.cumsum()[best] / seconds[best]
    old, new = (f"{float(f'{weight * each:.3g}'):,g}/s" for each in (usual, rate))
    strength = USUAL + math.log2(rate / usual)
    return Clue(None, "traces", strength, f"requests rose from {old} to {new}")


class Slices:
    """The requests of a recording by route and by their other attributes.

    Attributes:
        find_worse: Returns the slices whose latency or errors grew in a period.
    """

    def __init__(self, recording: Events, requests: pl.DataFrame) -> None:
        self._recording, self._requests = recording, requests
        self.find_worse = cache(self._find_worse)

    def _find_worse(self, period: Period) -> list[Slice]:
        if self._requests.is_empty():
            return []
        during, before = (self._rows.filter(side) for side in period.sides)
        if during.is_empty() or before.is_empty():
            return []
        changes = changes_between(before, during, measures=("latency", "errors")).regressions
        only = "only " if len({each.slice for each in changes}) == 1 else ""
        private = [name for name in during.columns if not is_shown(name, self._recording.facts)]
        found = []
        for change in changes:
            if change.conditions.keys() - _CLIENT_COLUMNS and _stands_out(change, changes):
                text = f"{only}{without_values(change, private)}".removesuffix(".")
                clue = Clue(None, "traces", below(HINT, USUAL + math.log2(change.ratio)), text)
                found.append(Slice(clue, _matching(change.conditions, during, before)))
        return found

    @cached_property
    def _rows(self) -> pl.DataFrame:
        # A user's own service may have outcomes that `lab.compare` does not know.
        outcome = pl.when(HAS_FAILED).then(pl.lit("error")).otherwise("outcome")
        rows = self._recording.with_attributes(self._requests)
        return without_copies(rows, self._recording.facts).with_columns(outcome=outcome)


def _stands_out(change: Change, changes: Sequence[Change]) -> bool:
    """Return whether a slice rose clearly more than the other requests, if those rose too.

    If all requests suffer alike, the slice that did best before has the largest ratio.
    """
    factor = 1 + least_change(change.measure)  # a regression is never one of the rate
    return all(
        change.after - change.before > factor * (others.after - others.before)
        for others in changes
        if others.measure == change.measure and not others.conditions
    )


def _matching(
    conditions: Mapping[str, str], during: pl.DataFrame, before: pl.DataFrame
) -> pl.Series:
    """Return the requests of a slice. Usual ones need not have a new value, such as a version."""
    matches = [pl.col(name).cast(pl.String) == value for name, value in conditions.items()]
    known = [each for each in matches if before.select(each.any()).item()]
    return pl.concat([during.filter(matches), before.filter(known or True)])["sequence"]
