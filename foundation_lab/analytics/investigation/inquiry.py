"""Which periods of a recording are reported, from all its sources."""

from __future__ import annotations

import math
from functools import cache
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.calls.call_trees import requests as requests_of
from foundation_lab.analytics.investigation.blame import FEWEST_REQUESTS, inner_services, ranked
from foundation_lab.analytics.investigation.findings import (
    MOST_PERIODS,
    Finding,
    candidates,
    finding_at,
    findings_of,
)
from foundation_lab.analytics.investigation.replicas import ReplicaSets
from foundation_lab.analytics.investigation.shapes import steps_of
from foundation_lab.analytics.investigation.sources.logs import LOG, Logs
from foundation_lab.analytics.investigation.sources.metrics import Metrics
from foundation_lab.analytics.investigation.sources.requests import Slices
from foundation_lab.analytics.investigation.traces import traced
from foundation_lab.analytics.investigation.verdict import Verdict, verdict_of
from foundation_lab.analytics.investigation.worst_period import LEAST_COST, Period
from foundation_lab.recording.schema import SAMPLE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.investigation.clues import Clue, Source
    from foundation_lab.recording.recording import Recording

_MOST_TRIED: Final = 3
"""The number of periods that are tried of the routes, of the logs and of the metrics."""


class Inquiry:
    """The sources of a recording, prepared to be judged in any period.

    Attributes:
        recording: The recording.
        requests: Its outermost calls.
        slices: These by route and by other attributes.
        logs: Its log records, if it has any.
        others: Those of the logs and the metrics that it has.
    """

    def __init__(self, recording: Recording) -> None:
        self.recording, self.requests = recording, requests_of(recording.calls)
        self.slices = Slices(recording, self.requests)
        self.logs = Logs(recording) if LOG in recording.counts else None
        metrics = Metrics(recording) if SAMPLE in recording.counts else None
        self.others = [each for each in (self.logs, metrics) if each is not None]
        self._calls = traced(recording.calls, recording)
        self._steps, self._sets = steps_of(self._calls), ReplicaSets(recording)
        self._callees = inner_services(self._calls) if self.others else {}
        self._general, self._clusters = candidates(self.requests, self._calls, self._steps)
        self._explain = cache(self._ranked)

    def verdict_on(self, period: Period) -> Verdict:
        """Return the verdict on a period that is compared with the other usual times."""
        period = period._replace(normal=_outside(period, self._general, self.requests))
        finding = self._explain(period)
        return self._verdict(period, finding if finding.cost > LEAST_COST else None)

    def search(self, near: Period | None = None, time: float | None = None) -> list[Verdict]:
        """Return the periods that stand out, the worst first, or the one nearest to a time.

        Args:
            near: The times around `time`, which a period must overlap.
            time: The time of interest, in seconds.
        """

        def nearby(periods: list[Period]) -> list[Period]:
            return [each for each in periods if near is None or near.overlaps(each)]

        findings = findings_of(nearby(self._general), nearby(self._clusters), self._explain)
        if time is not None and findings:
            findings = [finding_at(time, [each.period for each in findings], self._explain)]
        found = [self._verdict(each.period, each) for each in findings[:1]]
        found += [verdict_of(each.period, each, [], {}) for each in findings[1:]]
        for period in _open(nearby(self.slices.periods()), found):
            if self.slices.worse(period):
                found = _with(self._verdict(period, None), found)
        for source in self.others:
            for period in _open(nearby(source.periods or []), found):
                new = self.verdict_on(period)
                if any(
                    each.source == source.source and each.strength >= source.least_in_search
                    for each in new.clues
                ):
                    found = _with(new, found)
        return found[: MOST_PERIODS if time is None else 1]

    def _verdict(self, period: Period, finding: Finding | None) -> Verdict:
        """Return the verdict of all sources, given the finding in all calls."""
        if finding is None or not finding.is_certain:
            finding = self._in_slice(period) or finding
        compared = _against_earlier(period, self.recording.horizon)
        clues: list[Clue] = []
        judged: list[Source] = []
        for source in self.others:
            if (own := source.clues(compared)) is not None:
                clues += own
                judged.append(source.source)
        return verdict_of(period, finding, clues, self._callees)._replace(judged=tuple(judged))

    def _in_slice(self, period: Period) -> Finding | None:
        """Return the finding in the calls of one route or version; all calls can dilute it."""
        for each in self.slices.worse(period)[:1]:
            rows = self._calls.filter(pl.col("sequence").is_in(each.requests.implode()))["request"]
            finding = self._ranked(period, pl.col("request").is_in(rows.implode()))
            if finding.cost > LEAST_COST and finding.is_certain:
                reason = pl.col("reason") + ", counting only the affected requests"
                return finding._replace(services=finding.services.with_columns(reason))
        return None

    def _ranked(self, period: Period, chosen: pl.Expr | bool = True) -> Finding:  # noqa: FBT001, FBT002
        sides = [side & chosen for side in period.sides]
        return self._sets.judged(Finding(period, ranked(self._calls, self._steps, *sides)), *sides)


def _open(periods: list[Period], found: list[Verdict]) -> Iterator[Period]:
    """Yield the first few periods that are not explained yet."""
    explained = [each.period for each in found if each.evidence == "strong"]
    tried: list[Period] = []
    for period in periods:
        is_known = any(map(period.overlaps, explained)) or any(map(period.resembles, tried))
        if len(tried) < _MOST_TRIED and not is_known:
            tried.append(period)
            yield period


def _with(new: Verdict, found: list[Verdict]) -> list[Verdict]:
    """Return verdicts with a new one; if it is strong, it precedes or replaces the weak ones."""
    rivals = [each for each in found if each.period.overlaps(new.period)]
    if new.evidence != "strong" or any(each.evidence == "strong" for each in rivals):
        return found if rivals else [*found, new]
    kept = [each for each in found if not each.period.overlaps(new.period)]
    place = [*(each.evidence == "strong" for each in kept), False].index(False)
    return [*kept[:place], new, *kept[place:]]


def _against_earlier(period: Period, horizon: tuple[float, float]) -> Period:
    """Return a period that is compared with the time before it, or if that is short, with all.

    Errors in logs and the use of memory often stay after a period, so later times are not usual.
    """
    earlier, later = period.start - horizon[0], horizon[1] - period.end
    if earlier >= min(period.end - period.start, later):
        return period._replace(normal=((-math.inf, period.start),))
    return period._replace(normal=((-math.inf, period.start), (period.end, math.inf)))


def _outside(
    period: Period, changed: list[Period], requests: pl.DataFrame
) -> tuple[tuple[float, float], ...]:
    """Return the times outside a period; without the changed ones, if enough requests remain."""
    gaps, begin = [], -math.inf
    for each in sorted([period, *changed]):
        if begin < each.start:
            gaps.append((begin, each.start))
        begin = max(begin, math.nextafter(each.end, math.inf))
    normal = (*gaps, (begin, math.inf))
    remaining = requests.filter(period._replace(normal=normal).sides[1])
    return (
        _outside(period, [], requests) if changed and len(remaining) < FEWEST_REQUESTS else normal
    )
