"""Findings: which of the unusual periods are reported, and how strong their evidence is."""

from __future__ import annotations

import math
from itertools import groupby, pairwise
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from foundation_lab.analytics.investigation.clusters import shape_clusters, slow_clusters
from foundation_lab.analytics.investigation.worst_period import (
    LEAST_COST,
    Period,
    worst_periods,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    import polars as pl


MOST_PERIODS: Final = 10
_LEAD: Final = 2
"""By which factor the cost of a service must exceed that of the next for strong evidence."""

_DOUBLED: Final = math.log(2)
"""The least cost for strong evidence in a cluster, whose bounds were chosen to fit its calls."""


class Finding(NamedTuple):
    """A period and the result of `ranked` for it."""

    period: Period
    services: pl.DataFrame

    @property
    def service(self) -> str | None:
        """The service with the highest cost, if any has one."""
        return self.services["service"][0] if self.services["cost"].sum() else None

    @property
    def cost(self) -> float:
        """The highest cost of a service."""
        return float(max(self.services["cost"], default=0.0))

    @property
    def evidence(self) -> Literal["strong", "weak"] | None:
        """See `Investigation.evidence`."""
        return None if self.service is None else "strong" if self.is_clear else "weak"

    @property
    def measured(self) -> float:
        """The part of `cost` that comes from times and errors and has no other explanation."""
        return self.cost - float(self.services["ambiguous"].head(1).sum())

    @property
    def is_certain(self) -> bool:
        """Whether the times or errors of `service` are beyond chance."""
        return bool(self.services["is_certain"].head(1).any())

    @property
    def is_clear(self) -> bool:
        """Whether one service stands out without evidence that can have other causes."""
        _, second, *_ = *self.services["cost"], 0.0, 0.0
        least = _DOUBLED if self.period.is_cluster else LEAST_COST
        return bool(self.measured > max(_LEAD * second, least)) and self.is_certain

    @property
    def priority(self) -> tuple[bool, bool, bool, float]:
        """Clear findings come first, and among them those in which all requests were worse.

        Then come those that rest on times or errors, since the shape of traces also changes with
        the mix of requests.
        """
        is_measured = self.measured > max(self.cost / 2, LEAST_COST)
        return self.is_clear, self.is_clear and not self.period.is_cluster, is_measured, self.cost

    def displaces(self, other: Finding) -> bool:
        """Return whether this finding is reported instead of one that overlaps it."""
        adds_nothing = other.is_clear and self.service == other.service
        return self.priority > other.priority and not adds_nothing


def candidates(
    requests: pl.DataFrame, calls: pl.DataFrame, steps: pl.DataFrame
) -> tuple[list[Period], list[Period]]:
    """Return the periods in which requests as a whole were worse, and the clusters."""
    missing, new = (shape_clusters(steps, missing=each) for each in (True, False))
    # Requests that skip their work are fast, which must not make the normal ones look slow.
    general = [
        period
        for period in worst_periods(requests)
        if not any(each.covers_most_of(period.normal) for each in missing)
    ]
    return general, [*slow_clusters(calls), *missing, *new]


def findings_of(
    general: list[Period], clusters: list[Period], explain: Callable[[Period], Finding]
) -> list[Finding]:
    """Return the findings, the worst first, without overlaps.

    A cluster displaces a period in which all requests were worse only if that has no clear cause,
    and the cluster has a higher `Finding.priority`.
    """
    found = [_from_onset(explain(period), clusters, explain) for period in general[:MOST_PERIODS]]
    tried: list[Period] = []
    displaced: list[Finding] = []
    for period in clusters:
        if len(tried) == MOST_PERIODS or any(map(period.resembles, tried)):
            continue
        rivals = [each for each in found if each.period.overlaps(period)]
        if any(each.is_clear and not each.period.is_cluster for each in rivals):
            continue
        tried.append(period)
        new = explain(period)
        if new.cost > LEAST_COST and all(new.displaces(each) for each in rivals):
            displaced += rivals
            found = _inserted(new, [each for each in found if not each.period.overlaps(period)])
    for old in sorted(displaced, key=lambda each: each.priority, reverse=True):
        if not any(each.period.overlaps(old.period) for each in found):  # its rival is gone, too
            found = _inserted(old, found)
    return found[:MOST_PERIODS]


def finding_at(time: float, periods: list[Period], explain: Callable[[Period], Finding]) -> Finding:
    """Return the period nearest to a time; of one with several causes, only the nearest part."""

    def distance(period: Period) -> float:
        return max(period.start - time, time - period.end)

    whole = min(periods, key=distance)
    bounds = pairwise([whole.start, *whole.changes, whole.end])
    parts = [whole._replace(start=start, end=end) for start, end in bounds]
    runs = [list(run) for _, run in groupby(parts, key=lambda part: explain(part).service)]
    return explain(min((run[0]._replace(end=run[-1].end) for run in runs), key=distance))


def _inserted(new: Finding, found: list[Finding]) -> list[Finding]:
    """Return findings with a new one before the first that has a lower priority."""
    place = [*(each.priority >= new.priority for each in found), False].index(False)
    return [*found[:place], new, *found[place:]]


def _from_onset(
    found: Finding, clusters: list[Period], explain: Callable[[Period], Finding]
) -> Finding:
    """Return a finding with an earlier start, if its cause affected a few requests before all."""
    period = found.period
    start = min((each.start for each in clusters if each.overlaps(period)), default=math.inf)
    longer = period._replace(start=start)
    if start >= period.start or period.resembles(longer):
        return found
    onset = explain(longer._replace(end=period.start))
    return explain(longer) if onset.is_clear and onset.service == found.service else found
