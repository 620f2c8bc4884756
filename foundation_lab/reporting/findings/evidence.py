"""The calls, requests and investigation that the answer and the views of a report rest on.

All calls of a long run or a large import take several times the memory of its events, so these come
from a sample of its requests. Counts, latencies and the slowest requests are exact in any case.
"""

# ruff: noqa: PLC0415  (only an import needs the root cause analysis)
from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab import analytics
from foundation_lab._upward import verbs
from foundation_lab.analytics.analyses.breakdown.api import breakdown
from foundation_lab.analytics.analyses.breakdown.selection import leading_spans
from foundation_lab.analytics.analyses.trends.latency_drift import Drift, drift_of
from foundation_lab.analytics.explore.result import Analysis
from foundation_lab.analytics.streams.end_to_end import (
    leading_streams,
    longer_journeys,
    process_streams,
)
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.usage.reading import is_too_large
from foundation_lab.recording.calls import finished_requests, imported_calls
from foundation_lab.recording.excerpt import between, excerpt, is_in_sample
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.declared.span_tree import span_tree
from foundation_lab.recording.work.kinds import (
    MESSAGES,
    REQUESTS,
    Work,
    has_entities,
    main_work,
    work_named,
    work_of,
)
from foundation_lab.reporting.findings.faults import Faults, faults_of
from foundation_lab.reporting.views.examples import EXAMPLES, Example, chosen, examples, windows_of
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.investigation import Investigation

MOST_EVENTS = 1_000_000
"""Above this many events, the calls of a simulation are sampled, which bounds a report's memory."""

SAMPLED_EVENTS = 100_000
"""The events that the sample of a simulation aims at."""

SAMPLED_CALLS = 250_000
"""The calls that the sample of an import aims at."""

LEAST_SAMPLE = 2_000
"""The fewest requests in a sample. About 20 of them then lie beyond the p99."""

_MORE_FAILURES = 0.01
"""A steady rise of latency does not explain a period whose share of failures is higher by this much
than at other times. One percent is also what a report accepts as usual."""

_SLOWER = 1.5
"""Nor does it explain a period whose median is this many times what the rise has reached, or whose
ratio of p99 to p50 has grown by this factor. The value is a convention."""

_MARGIN = 0.03
"""The share of a recording, at either end, that is too short to show normal times."""

_MOST_CLIENTS = 3
"""The busiest clients whose trends are tested singly. Each test adds a chance of one in a thousand
of a false trend."""

_COLUMNS = ("sequence", "time", "outcome", "error", "duration", "correlation_id")


class Evidence:
    """What is known about the requests of a recording; each part is computed on its first use.

    A simulation has `faults`. Only an import has `found`, and what follows from it.

    Args:
        recording: The run or the import.
        may_call_function: Whether a model function may be called to measure its faults.
        most_repeated_events: The largest run that is repeated for that; by default as in a report.
    """

    def __init__(
        self,
        recording: Recording,
        *,
        may_call_function: bool = True,
        most_repeated_events: int | None = None,
    ) -> None:
        self.recording = recording
        self.may_call_function = may_call_function
        self._most_repeated_events = most_repeated_events
        self._analyses: dict[Callable[[Recording], Analysis], Analysis] = {}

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
        main = self.main_work
        if main is None or (self.is_simpy_model and main.kind != REQUESTS):
            return False
        return not items_of(main).is_open.all()

    @cached_property
    def has_entities(self) -> bool:
        """Whether the recording is of a SimPy model in which an entity or a process has ended."""
        run = self.recording
        streams = [*leading_streams(run), *process_streams(run)] if has_entities(run) else []
        return any(not stream.items.is_open.all() for stream in streams)

    @cached_property
    def has_inner_spans(self) -> bool:
        """Whether the recording is of an application whose spans wait for other spans."""
        tree = span_tree(self.recording)
        if tree is None:
            return False
        own = {work.kind.name for work in work_of(self.recording) if len(work.ended)}
        return not own.isdisjoint(tree.with_children)

    def analysis(self, analyse: Callable[[Recording], Analysis]) -> Analysis:
        """Return the result of a function such as `lab.trends`, which is computed only once."""
        if analyse not in self._analyses:
            self._analyses[analyse] = analyse(self.recording)
        return self._analyses[analyse]

    @cached_property
    def breakdown(self) -> Analysis | None:
        """The stages of nested spans, SimPy entities, or journeys that outlast their responses."""
        run = self.recording
        shown = process_streams if self.has_entities else longer_journeys
        # A declared entity replaces the processes, which would mostly repeat it.
        names = [] if is_too_large(run) else [one.name for one in leading_spans(run) or shown(run)]
        result = breakdown(run, stream=names) if names or self.has_inner_spans else None
        return result if result is not None and len(result.frame) else None

    @property
    def timed(self) -> str:
        """The word for what the `breakdown` divides, as it begins a heading."""
        is_of_processes = self.has_entities and not leading_spans(self.recording)
        return "Lifetime" if is_of_processes else "Latency"

    @property
    def is_searched(self) -> bool:
        """Whether the report looks for incidents; a simulation knows its faults."""
        return bool(self.recording.facts.files)

    @property
    def main_work(self) -> Work | None:
        """The work that the recording stands for, also if none of it has ended."""
        return main_work(self.recording)

    @cached_property
    def faults(self) -> Faults:
        """What the injected faults did; this may repeat the run."""
        return faults_of(
            self.recording,
            may_call_function=self.may_call_function,
            most_events=self._most_repeated_events,
        )

    @property
    def imported_messages(self) -> pl.DataFrame:
        """The handled messages of an import; of a large one, those of the `sample`."""
        return work_named(self.sample, MESSAGES.name).ended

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
    def found(self) -> Investigation:
        """The investigation, with the figures of all requests."""
        from foundation_lab.investigation.result import Requests

        found = verbs.investigate(self.recording)
        if self.weight == 1:
            return found
        usual, during = self.sides(found)
        if during is None:
            return replace(found, during=Requests.of(usual))
        return replace(found, before=Requests.of(usual), during=Requests.of(during))

    @cached_property
    def drift(self) -> Drift | None:
        """The drift of latency, without the periods that came and went."""
        if self.requests.is_empty():
            return None
        return drift_of(self.at_usual_times(self.requests))

    @cached_property
    def hidden_drifts(self) -> Mapping[str, Drift | None]:
        """The trends of the busiest clients, by subject, if all requests together have none.

        A growing share of fast requests can hide that every kind of request becomes slower.
        """
        if self.drift is None or self.drift.has_trend or "service" not in self.requests.columns:
            return {}
        rows = self.at_usual_times(self.requests, "service").drop_nulls("service")
        counts = rows.group_by("service").len().sort("len", "service", descending=[True, False])
        drifts = {
            f"latency of {name}": drift_of(rows.filter(service=name))
            for name in counts["service"].head(_MOST_CLIENTS)
        }
        return {subject: each for subject, each in drifts.items() if each and each.has_trend}

    def at_usual_times(self, work: pl.DataFrame, *more: str) -> pl.DataFrame:
        """Return the work outside the `passing_periods`, with the main columns and some `more`."""
        rows = work.select("time", "outcome", "duration", *more)
        starts, ends = np.sort(np.reshape(self.passing_periods, (-1, 2)), axis=0).T
        times = rows["time"].to_numpy()
        # Outside all periods, as many of them have ended as have begun.
        return rows.filter(starts.searchsorted(times, "right") == ends.searchsorted(times))

    @cached_property
    def passing_periods(self) -> list[tuple[float, float]]:
        """The incidents that have normal times on both sides."""
        first, last = self.requests.select(pl.min("time"), last=pl.max("time")).row(0)
        margin = _MARGIN * (last - first)
        spans = self.found.periods.select("start", "end").rows()
        return [
            (start, end) for start, end in spans if first + margin < start and end < last - margin
        ]

    @cached_property
    def periods(self) -> pl.DataFrame:
        """The periods of `found`, without those that are only the end of a steady rise."""
        periods, drift = self.found.periods, self.drift
        if periods.is_empty() or drift is None or not (drift.is_steady and drift.rises):
            return periods
        spans = periods.select("start", "end").rows()
        return periods.filter([not self._is_part_of(drift, *each) for each in spans])

    @property
    def incidents(self) -> pl.DataFrame:
        """The incidents of `found` that are among the `periods`."""
        return self.found.incidents.join(
            self.periods, on=["start", "end"], how="semi", maintain_order="left"
        )

    @property
    def unusual_spans(self) -> list[tuple[float, float]]:
        """The starts and ends of the `periods`, the worst first."""
        return self.periods.select("start", "end").rows()

    @cached_property
    def examples(self) -> list[Example]:
        """Slow and failed requests with their calls, the slowest first."""
        if self.requests.is_empty():
            return []
        rows = chosen(self.requests, windows_of(self.recording), EXAMPLES)
        if self.weight == 1:
            return examples(self.recording, rows)
        own = excerpt(self.recording, rows["correlation_id"].drop_nulls(), rows["sequence"])
        return examples(own, chosen(analytics.requests(own.calls), windows_of(own), EXAMPLES))

    def sides(self, found: Investigation) -> tuple[pl.DataFrame, pl.DataFrame | None]:
        """Return the requests of normal times, and those of the change if there is one."""
        rows, time = self.requests.select("time", "outcome", "duration"), pl.col("time")
        if found.start is None:
            return rows, None
        during = time.is_between(found.start, found.end)
        normal = pl.any_horizontal(time.is_between(*each, closed="left") for each in found.normal)
        return rows.filter(normal & ~during), rows.filter(during)

    def _is_part_of(self, rise: Drift, start: float, end: float) -> bool:
        """Return whether a steady rise explains why a period is worse than the time before it."""
        from foundation_lab.investigation.result import Requests

        rows, is_inside = (
            self.requests.select("time", "outcome", "duration"),
            pl.col("time").is_between(start, end),
        )
        during, others = Requests.of(rows.filter(is_inside)), Requests.of(rows.filter(~is_inside))
        if not (during.p50 and during.p99 and others.p50 and others.p99):
            return False
        has_more_failures = during.errors > others.errors + _MORE_FAILURES
        has_longer_tail = during.p99 / during.p50 > _SLOWER * others.p99 / others.p50
        is_on_the_line = others.p50 < during.p50 <= _SLOWER * rise.at(end)
        return is_on_the_line and not (has_more_failures or has_longer_tail)
