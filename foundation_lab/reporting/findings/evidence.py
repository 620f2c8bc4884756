"""The results that the sections of a report share, so that each is computed only once.

All calls of a long run or a large import take several times the memory of its events, so these come
from a sample of its requests. Counts, latencies and the slowest requests are exact in any case.
"""

# ruff: noqa: PLC0415  (only an import needs the root cause analysis)
from __future__ import annotations

import math
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING

import msgspec
import numpy as np
import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.analyses import api
from foundation_lab.analytics.analyses.breakdown.api import breakdown
from foundation_lab.analytics.analyses.breakdown.selection import leading_spans
from foundation_lab.analytics.analyses.correlations import analysis as correlations
from foundation_lab.analytics.analyses.slow_spans import Slowdown, has_inner_spans, slowdowns
from foundation_lab.analytics.overview.api import overview_of_run
from foundation_lab.analytics.overview.runs import Purpose
from foundation_lab.analytics.streams.end_to_end import (
    leading_streams,
    longer_journeys,
    process_streams,
)
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.analytics.toolkit.dispatch import survey_of
from foundation_lab.analytics.toolkit.query import Query
from foundation_lab.analytics.utilisation.reading import is_too_large
from foundation_lab.experiments.anomalies.api import anomalies
from foundation_lab.output.memory import free_bytes
from foundation_lab.recording.calls.table import finished_requests, imported_calls
from foundation_lab.recording.excerpt import between, excerpt, is_in_sample
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.recording.time_arguments import seconds_for
from foundation_lab.recording.work.kinds import REQUESTS, has_entities, main_work
from foundation_lab.reporting.findings.faults import Faults, faults_of
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.analytics.overview.result import Overview
    from foundation_lab.analytics.toolkit.result import Analysis
    from foundation_lab.analytics.waterfalls.requests import Example
    from foundation_lab.investigation.searched_import import SearchedImport
    from foundation_lab.recording.recording import Recording

MOST_EVENTS = 1_000_000
"""Above this many events, the calls of a simulation are sampled, which bounds a report's memory."""

SAMPLED_EVENTS = 100_000
"""The events that the sample of a simulation aims at."""

SAMPLED_CALLS = 250_000
"""The calls that the sample of an import aims at."""

LEAST_SAMPLE = 2_000
"""The fewest requests in a sample. About 20 of them then lie beyond the p99."""

_MOST_BYTES = 2e9
"""The most memory that the report of a large import may take, even if more is free."""

_BYTES_OF_REQUEST = 400
"""The memory that a report needs for each request of a large import."""

_BYTES_OF_CALL = 1500
"""The memory that it needs for each call, if it loads all of them."""

_COLUMNS = ("sequence", "time", "outcome", "error", "duration", "correlation_id")


class Evidence:
    """What is known about the requests of a recording; each part is computed on its first use.

    A simulation has `faults`. Only an import has a `search`.

    Args:
        recording: The run or the import.
        may_call_function: Whether a model function may be called to measure its faults.
        most_repeated_events: The largest run that is repeated for that; by default as in a report.
        purpose: Where the `overview` is shown.
    """

    def __init__(
        self,
        recording: Recording,
        *,
        may_call_function: bool = True,
        most_repeated_events: int | None = None,
        purpose: Purpose = Purpose.REPORT,
    ) -> None:
        self.recording = recording
        self.may_call_function = may_call_function
        self.purpose = purpose
        self._most_repeated_events = most_repeated_events

    @cached_property
    def _is_large_import(self) -> bool:
        if not imported_calls(self.recording):
            return False
        from foundation_lab.investigation.survey import is_large

        return is_large(self.recording)

    @cached_property
    def weight(self) -> int:
        """The number of requests that each one in the `sample` stands for."""
        run = self.recording
        if self._is_large_import:
            return max(imported_calls(run) // SAMPLED_CALLS, 2)
        if len(run) <= MOST_EVENTS or self.is_searched:
            return 1
        ids = pl.concat(run.batches(StoredName("foundation.request.finished"), ["correlation_id"]))[
            "correlation_id"
        ]
        wanted = min(len(run) // SAMPLED_EVENTS, len(ids) // LEAST_SAMPLE)
        return 1 if ids.has_nulls() else max(wanted, 1)

    @cached_property
    def requests(self) -> pl.DataFrame:
        """All requests, with at least time, outcome, error, duration and correlation_id."""
        run = self.recording
        if self._is_large_import:
            return finished_requests(run, _COLUMNS)
        if self.weight > 1:
            return pl.concat(run.batches(StoredName("foundation.request.finished"), _COLUMNS))
        has_clients = "foundation.request.finished" in run.counts and not self.is_searched
        return run._requests if has_clients else analytics.requests(run.calls)

    @property
    def is_simpy_model(self) -> bool:
        """Whether it is a plain SimPy model, whose report is about resources and entities."""
        return is_simpy_model(self.recording.counts)

    @property
    def has_latencies(self) -> bool:
        """Whether any main work has ended; in a SimPy model, only requests count."""
        main = main_work(self.recording)
        if main is None or (self.is_simpy_model and main.kind != REQUESTS):
            return False
        return not items_of(main).is_open.all()

    @cached_property
    def has_entities(self) -> bool:
        """Whether the recording is of a SimPy model in which an entity or a process has ended."""
        run = self.recording
        streams = [*leading_streams(run), *process_streams(run)] if has_entities(run) else []
        return any(not stream.items.is_open.all() for stream in streams)

    @property
    def has_streams(self) -> bool:
        """Whether there is work for the analyses."""
        return self.has_latencies or self.has_entities

    @cached_property
    def overview(self) -> Overview | None:
        """The result of `lab.overview`, unless the run has no work."""
        return overview_of_run(self.recording, self.purpose)

    @cached_property
    def percentiles(self) -> Analysis:
        """The result of `lab.percentiles`."""
        return api.percentiles(self.recording)

    @cached_property
    def trends(self) -> Analysis:
        """The result of `lab.trends`."""
        return api.trends(self.recording)

    @cached_property
    def anomalies(self) -> Analysis:
        """The result of `lab.anomalies`."""
        return anomalies(self.recording)

    @cached_property
    def correlations(self) -> Analysis | None:
        """The correlations of the whole run, or of a part if its calls are too many to load.

        A sample of requests would not do, since it distorts queue lengths and counts of failures.
        """
        run = self.recording
        if self.weight == 1:
            return _correlated(run)
        first, last = run.horizon
        length = (last - first) / self.weight
        onsets = self.anomalies.frame["start"].drop_nulls()
        middle = onsets[0] if len(onsets) else np.median(self.requests["time"].to_numpy())
        start = min(max(float(middle) - length / 2, first), last - length)
        part = run.between(seconds_for(run, start), seconds_for(run, start + length))
        if not streams_of(part):
            return None
        result = _correlated(part)
        scope = f"only {run.clock.period(start, start + length)} of this large run was correlated"
        card = replace(result._card, cautions=(scope, *result._card.cautions))
        return replace(result, _card=card)

    @cached_property
    def slowdowns(self) -> list[Slowdown]:
        """The periods in which inner spans delayed the outer spans of an application."""
        if not has_inner_spans(self.recording):
            return []
        return slowdowns(self.recording, self.anomalies, self.trends)

    @cached_property
    def breakdown(self) -> Analysis | None:
        """The stages of nested spans, SimPy entities, or journeys that outlast their responses."""
        run = self.recording
        shown = process_streams if self.has_entities else longer_journeys
        # A declared entity replaces the processes, which would mostly repeat it.
        names = [] if is_too_large(run) else [one.name for one in leading_spans(run) or shown(run)]
        result = breakdown(run, stream=names) if names or has_inner_spans(run) else None
        return result if result is not None and len(result.frame) else None

    @property
    def is_searched(self) -> bool:
        """Whether the report looks for incidents; a simulation knows its faults."""
        return bool(self.recording.facts.files)

    @cached_property
    def faults(self) -> Faults:
        """What the injected faults did; this may repeat the run."""
        return faults_of(
            self.recording,
            may_call_function=self.may_call_function,
            most_events=self._most_repeated_events,
        )

    @cached_property
    def sample(self) -> Recording:
        """The recording, or the events of a sample of its requests."""
        if self.weight == 1:
            return self.recording
        if self._is_large_import:  # the lines of a log may have no ids
            return between(self.recording, *self.recording.horizon, share=1 / self.weight)
        is_chosen = is_in_sample(pl.int_range(pl.len()), 1 / self.weight)
        return excerpt(self.recording, self.requests.filter(is_chosen)["correlation_id"])

    @cached_property
    def search(self) -> SearchedImport:
        """The incidents of an import."""
        from foundation_lab.investigation.searched_import import SearchedImport

        return SearchedImport(self.recording, self.requests, is_sampled=self.weight > 1)

    @property
    def incidents(self) -> list[tuple[float, float]]:
        """The periods that a search found, the worst first. A simulation has none."""
        return self.search.spans if self.is_searched else []

    @cached_property
    def examples(self) -> list[Example]:
        """The slowest request with its calls, then the slowest in an import's worst period."""
        from foundation_lab.analytics.waterfalls.requests import examples_of

        duration = pl.col("duration").fill_null(0)
        is_slowest = pl.int_range(pl.len()) == duration.arg_max()
        rows = self.requests.filter(is_slowest)
        if self.is_searched and (found := self.search.found).start is not None:
            under_way = pl.col("time") >= found.start, pl.col("time") - duration <= found.end
            rows = rows.vstack(self.requests.filter(under_way).filter(is_slowest))
        if rows.is_empty():
            return []
        return list(filter(None, examples_of(self.recording, rows, is_large=self.weight > 1)))


def within_memory(recording: Recording) -> Recording:
    """Return a recording, or a sample of an import whose report would not fit into the memory."""
    if not recording.facts.files:
        return recording
    from foundation_lab.investigation.survey import is_large

    needed = for_all_calls = imported_calls(recording) * _BYTES_OF_CALL
    room = free_bytes()
    if is_large(recording):  # only its requests are loaded whole
        needed = recording.counts.get("foundation.request.finished", 0) * _BYTES_OF_REQUEST
        room = min(room, _MOST_BYTES)
    if needed <= room:
        return recording
    share = 1 / math.ceil(for_all_calls / max(room, 1))
    sample = between(recording, *recording.horizon, share=share)
    sample.facts = msgspec.structs.replace(sample.facts, notes=recording.facts.notes)
    return sample


def _correlated(run: Recording) -> Analysis:
    if SAMPLE not in run.counts:
        return api.correlations(run)
    # The names of metrics contain their labels, which a page may have to hide.
    examine = partial(correlations.examine, with_metrics=False)
    return correlations.conclude(survey_of("correlations", run, Query(), examine))
