"""The calls, requests and investigation that the answer and the views of a report rest on.

All calls of a long run or a large import take several times the memory of its events, so these come
from a sample of its requests. Counts, latencies and the slowest requests are exact in any case.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.investigation.investigation import investigate_sample
from foundation_lab.analytics.investigation.result import Requests
from foundation_lab.analytics.investigation.survey import is_large
from foundation_lab.recording.calls import imported_calls
from foundation_lab.recording.excerpt import between, excerpt, is_in_sample
from foundation_lab.reporting.views.examples import chosen, examples
from foundation_lab.reporting.views.latencies import EXAMPLES, windows_of

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.examples import Example

MOST_EVENTS = 500_000
"""The number of events above which the calls of a simulation are sampled."""

SAMPLED_EVENTS = 250_000
LEAST_SAMPLE = 2_000
"""The smallest number of requests in a sample."""

_COLUMNS = ("sequence", "time", "outcome", "error", "duration", "correlation_id")


class Evidence:
    """What is known about the requests of a recording; each part is computed on its first use.

    Attributes:
        weight: The number of requests that each one in the `sample` stands for.
        requests: All requests, with at least time, outcome, error, duration and correlation_id.
    """

    def __init__(self, recording: Recording) -> None:
        self.recording = recording
        self.weight = 1
        self._is_large_import = is_large(recording)
        if self._is_large_import:
            self.requests = pl.concat(recording.batches("request.finished", _COLUMNS))
            self.weight = max(imported_calls(recording) // SAMPLED_EVENTS, 2)
        elif len(recording) > MOST_EVENTS and not recording.facts.files:
            self.requests = pl.concat(recording.batches("request.finished", _COLUMNS))
            if not self.requests["correlation_id"].has_nulls():
                most = len(self.requests) // LEAST_SAMPLE
                self.weight = max(min(len(recording) // SAMPLED_EVENTS, most), 1)
        if self.weight == 1:
            self.requests = analytics.requests(recording.calls)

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
    def found(self) -> analytics.Investigation:
        """The investigation of the `sample`, with the figures of all requests."""
        if self.weight == 1:
            return analytics.investigate(self.recording)
        if self._is_large_import:
            found = analytics.investigate(self.recording)
        else:
            found = investigate_sample(self.sample, self.weight)
        usual, during = self.sides(found)
        if during is None:
            return replace(found, during=Requests.of(usual))
        return replace(found, before=Requests.of(usual), during=Requests.of(during))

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

    def sides(self, found: analytics.Investigation) -> tuple[pl.DataFrame, pl.DataFrame | None]:
        """Return the requests of normal times, and those of the change if there is one."""
        rows, time = self.requests.select("time", "outcome", "duration"), pl.col("time")
        if found.start is None:
            return rows, None
        during = time.is_between(found.start, found.end)
        normal = pl.any_horizontal(time.is_between(*each, closed="left") for each in found.normal)
        return rows.filter(normal & ~during), rows.filter(during)
