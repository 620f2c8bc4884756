"""The sources of a recording in memory: their table of windows, and their verdict on a period."""

from __future__ import annotations

import math
from dataclasses import replace
from functools import cached_property
from typing import Final

import polars as pl

from foundation_lab.analytics.calls.call_trees import requests as requests_of
from foundation_lab.analytics.stats.autocorrelation import QUEUEING, rank_autocorrelation
from foundation_lab.investigation.attribution import (
    FEWEST_REQUESTS,
    Ranking,
    find_inner_services,
    rank_services,
)
from foundation_lab.investigation.clues import Clue, Source
from foundation_lab.investigation.period import Period, Spans
from foundation_lab.investigation.replicas import ReplicaSets
from foundation_lab.investigation.search import signals
from foundation_lab.investigation.search.anomalies import find_anomalies
from foundation_lab.investigation.search.episodes import BASELINE, Episode
from foundation_lab.investigation.search.incidents import EpisodeGroup, find_changes, unit_of
from foundation_lab.investigation.search.windows import SignalTable
from foundation_lab.investigation.shapes import list_steps
from foundation_lab.investigation.sources.freezes import Freeze, find_freeze
from foundation_lab.investigation.sources.logs import LOG, Logs
from foundation_lab.investigation.sources.metrics import Metrics
from foundation_lab.investigation.sources.requests import Slices, find_rise_of_traffic
from foundation_lab.investigation.traces import annotate_calls
from foundation_lab.investigation.verdict import JudgedPeriod, reach_verdict
from foundation_lab.recording.events import Events
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces.attributes import with_routes
from foundation_lab.recording.traces.call_table import placed_calls, working_calls
from foundation_lab.recording.traces.missing_spans import list_fragments

_TIMES_AS_LONG: Final = 3
"""An incident is compared with so many times its length on each side."""


class Inquiry:
    """The sources of a recording; each is prepared on its first use.

    Attributes:
        recording: The recording.
        requests: Its outermost calls.
        weight: The number of requests that each one stands for, if the recording is a sample.
        slices: These by route and by other attributes.
        logs: Its log records, if it has any.
        others: Those of the logs and the metrics that it has.
    """

    def __init__(self, recording: Events) -> None:
        self.recording, self.requests = recording, requests_of(recording.calls)
        self.weight = 1 / (recording.facts.sample_rate or 1)
        self.slices = Slices(recording, self.requests)
        self.logs = Logs(recording) if LOG in recording.counts else None
        metrics = Metrics(recording) if SAMPLE in recording.counts else None
        self.others = [each for each in (self.logs, metrics) if each is not None]

    @cached_property
    def table(self) -> SignalTable:
        """The series of all sources."""
        table = SignalTable(*self.recording._extent)
        if not self.requests.is_empty():
            self._add_calls(table)
        elif self.logs is not None:
            table.add_arrivals(signals.LOG_SILENCE, self.logs.times)
        for source in self.others:
            source.add_to(table)
        return table

    @cached_property
    def changes(self) -> list[EpisodeGroup]:
        """The incidents, the most harmful first, among the other changes."""
        is_simulated = not self.recording.facts.files
        calls = working_calls(self.recording) if self._has_inner_calls else self.recording.calls
        anomalies = [] if self.requests.is_empty() else find_anomalies(self.requests, calls)
        return [
            replace(each, kind="queue") if self._is_usual_queue(each, anomalies) else each
            for each in find_changes(self.table, anomalies, is_simulated=is_simulated)
        ]

    @cached_property
    def clients(self) -> set[str]:
        """The names under which requests are only sent, such as those of load generators."""
        if (self.recording.calls["kind"] == "client").all():  # as in a table that states no kinds
            return set()
        is_sent = (pl.col("kind") == "client") & pl.col("parent").is_null()
        names = self.recording.calls.group_by("service").agg(is_client=is_sent.all())
        return set() if names["is_client"].all() else set(names.filter("is_client")["service"])

    def judge_period(self, period: Period) -> JudgedPeriod:
        """Return the verdict on a period that is compared with all other usual times."""
        harmful = []
        if not self.requests.is_empty():
            harmful = [each for each in self.changes if each.kind == "incident" and each.harm]
        normal = self._find_normal(period, harmful, margin=math.inf)
        return self._judge(period._replace(normal=normal))

    def judge_incident(
        self, period: Period, table: SignalTable, changes: list[EpisodeGroup]
    ) -> JudgedPeriod:
        """Return the verdict on an incident, which is compared with the usual times around it."""
        margin = max(_TIMES_AS_LONG * (period.end - period.start), BASELINE * unit_of(table))
        unusual = [each for each in changes if each.is_disturbance]
        period = period._replace(normal=self._find_normal(period, unusual, margin))
        if not table.has_several_services:
            return self._judge(period, has_suspects=False).without_cause()
        return self._judge(period).with_any_candidate()

    def find_rise_of_traffic(self, period: Period) -> Clue | None:
        """Return a clue if more requests arrived in a period."""
        starts = self.requests["start"].fill_null(self.requests["time"])
        return find_rise_of_traffic(starts, period, self.weight)

    def is_overload(self, verdict: JudgedPeriod) -> bool:
        """Return whether requests queued at the suspected service while the traffic rose."""
        return verdict.has_queue and self.find_rise_of_traffic(verdict.period) is not None

    def has_queue(self, calls: pl.DataFrame) -> bool:
        """Return whether some calls are as alike as those that wait in one queue."""
        if self.table.step or calls.is_empty():  # successive samples are alike without any queue
            return False
        correlation = rank_autocorrelation(pl.col("duration"), pl.col("start"))
        return bool(calls.filter(~HAS_FAILED).select(correlation).item() >= QUEUEING)

    @property
    def _has_inner_calls(self) -> bool:
        return len(self.requests) < len(self.recording.calls)

    @cached_property
    def _calls(self) -> pl.DataFrame:
        return annotate_calls(working_calls(self.recording))

    @cached_property
    def _steps(self) -> pl.DataFrame:
        return list_steps(self._calls)

    @cached_property
    def _callees(self) -> dict[str, set[str]]:
        return find_inner_services(self._calls) if self.others else {}

    @cached_property
    def _replica_sets(self) -> ReplicaSets:
        return ReplicaSets(self.recording)

    def _add_calls(self, table: SignalTable) -> None:
        calls = self._calls if self._has_inner_calls else None  # first: it also finds the routes
        requests = requests_of(with_routes(self.recording))
        if self._has_inner_calls:
            fragments = list_fragments(placed_calls(self.recording))
            requests = requests.filter(~pl.col("sequence").is_in(fragments.implode()))
        requests = requests.select("time", "service", "route", "outcome", "duration")
        table.add_requests(requests.lazy(), requests)
        if calls is not None:
            table.add_calls(calls)
            table.add_steps(self._steps)

    def _is_usual_queue(self, change: EpisodeGroup, anomalies: list[Episode]) -> bool:
        """Return whether an incident is only a slowdown of calls that always queue."""
        seen = {each.signal for each in change.episodes}
        if change.kind != "incident" or not seen <= {signals.LATENCY, signals.OWN_TIME}:
            return False
        if any(change.period.overlaps(each.period) for each in anomalies):
            return False
        calls = self.requests
        if signals.LATENCY not in seen:
            own = self._calls.filter(service=change.lead.service, row=pl.col("visit"))
            calls = own.with_columns(duration="self_time")
        usual = calls.filter(~change.period.sides[0])
        return self.has_queue(usual) and not self.find_rise_of_traffic(change.period)

    def _find_normal(self, period: Period, unusual: list[EpisodeGroup], margin: float) -> Spans:
        """Return the times around a period; without unusual ones, if enough requests remain."""
        around = Period(period.start - margin, period.end + margin)
        apart = [each.period for each in unusual if not _lasts_far_longer(each.period, period)]
        normal = around.without([self._until_recovery(each, unusual) for each in (period, *apart)])
        remaining = self.requests.filter(period._replace(normal=normal).sides[1])
        if normal and (self.requests.is_empty() or len(remaining) >= FEWEST_REQUESTS):
            return normal
        return around.without([period])

    def _until_recovery(self, period: Period, unusual: list[EpisodeGroup]) -> Period:
        """Return a period, with all later time if the recording shows no recovery from it."""
        is_last = any(each.lead.is_at_end and each.end == period.end for each in unusual)
        later = (self.requests["start"].fill_null(self.requests["time"]) > period.end).sum()
        is_unproven = later < FEWEST_REQUESTS <= len(self.requests)
        return period._replace(end=math.inf) if is_last or is_unproven else period

    def _judge(self, period: Period, *, has_suspects: bool = True) -> JudgedPeriod:
        ranking = self._find_in_calls(period) if has_suspects else None
        compared = _prefer_earlier(period, self.recording._extent)
        clues: list[Clue] = []
        judged: list[Source] = []
        for source in self.others:
            if (own := source.find_clues(compared)) is not None:
                clues += own
                judged.append(source.source)
        verdict = reach_verdict(period, ranking, clues, self._callees)
        if has_suspects and (freeze := self._find_freeze(period)):
            verdict = verdict._replace(services=self._rank(*period.sides).services)
            verdict = verdict.with_freeze(freeze)
        return verdict._replace(judged=tuple(judged))

    def _find_freeze(self, period: Period) -> Freeze | None:
        """Return the service that stood still; a simulation records the wait for it instead."""
        has_traces = self.recording.facts.files and self._has_inner_calls
        return find_freeze(self._calls, period, self.clients) if has_traces else None

    def _find_in_calls(self, period: Period) -> Ranking | None:
        """Return what all calls show, or if that is uncertain, those of one route or version."""
        if self.requests.is_empty():
            return None
        ranking = self._rank(*period.sides)
        if ranking.is_large and ranking.is_certain:
            return ranking
        if in_slice := self._find_in_slice(period):
            return in_slice
        # A service that is too fast to slow the requests counts if the search has found it, too.
        found = {each.lead.key for each in self.changes if each.period.overlaps(period)}
        was_found = (signals.OWN_TIME, ranking.service, "") in found
        return ranking if ranking.is_large or was_found else None

    def _find_in_slice(self, period: Period) -> Ranking | None:
        slices = self.slices.find_worse(period)
        if not slices:
            return None
        in_slice = self._calls.filter(pl.col("sequence").is_in(slices[0].requests.implode()))
        is_chosen = pl.col("request").is_in(in_slice["request"].implode())
        ranking = self._rank(*(side & is_chosen for side in period.sides))
        if not (ranking.is_large and ranking.is_certain):
            return None
        reason = pl.col("reason") + ", counting only the affected requests"
        return Ranking(ranking.services.with_columns(reason))

    def _rank(self, during: pl.Expr, before: pl.Expr) -> Ranking:
        ranking = rank_services(self._calls, self._steps, during, before, self.clients)
        if self._replica_sets.must_be_merged(ranking):
            return rank_services(*self._replica_sets.merged, during, before, self.clients)
        return ranking


def _lasts_far_longer(other: Period, period: Period) -> bool:
    """Return whether a period is a short part of another, which is then its background."""
    is_within = other.start <= period.start and period.end <= other.end
    return is_within and other.length > (2 * _TIMES_AS_LONG + 1) * period.length


def _prefer_earlier(period: Period, horizon: tuple[float, float]) -> Period:
    """Return a period that is compared with the time before it, or if that is short, with all.

    Errors in logs and the use of memory often stay after a period, so later times are not usual.
    """
    earlier, later = period.start - horizon[0], horizon[1] - period.end
    if earlier < min(period.length, later):
        return period
    before = tuple(span for span in period.normal if span[0] < period.start)
    return period._replace(normal=before or period.normal)
