"""All recorded requests as columns: the source of a model's arrivals, counts and utilisation.

If steps and limits were learned from a sample of `periods`, every other request from outside still
arrives at its recorded time. It repeats the steps of a similar request of the nearest period.
"""

from __future__ import annotations

import math
from functools import cached_property
from itertools import chain
from operator import attrgetter
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.traces.requests import NANO

if TYPE_CHECKING:
    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.recording.traces.requests import Request

_SHORTEST_HORIZON: Final = 0.001
"""The seconds of traces that take no time, since a horizon is above 0."""

_HORIZON_DIGITS: Final = 4
"""The significant digits of the horizon, which are those of the scenario file."""

_SCHEMA: Final = {
    "sequence": pl.Int64,
    "service": pl.String,
    "is_root": pl.Boolean,
    "start": pl.Int64,
    "begin": pl.Int64,
    "end": pl.Int64,
    "outcome": pl.String,
}
"""The fields of requests that are columns."""


class TracedTraffic:
    """The requests of a recording, with their waits.

    Attributes:
        requests: A row for each, with `target` and some fields of `Request`.
        horizon: The length of the traces in seconds.
        queued: The targets whose spans start after a queue, so that their starts are no arrivals.
    """

    def __init__(self, requests: pl.DataFrame, horizon: float) -> None:
        self.requests = requests
        self.horizon = horizon
        self.queued: set[str] = set()

    @classmethod
    def of(cls, endpoints: dict[str, list[Request]], horizon: float) -> TracedTraffic:
        """Return the traffic of some requests, which are given by their target."""
        requests = list(chain(*endpoints.values()))
        columns = {name: list(map(attrgetter(name), requests)) for name in _SCHEMA}
        sizes = list(map(len, endpoints.values()))
        places = np.repeat(np.arange(len(endpoints)), sizes)
        targets = pl.Series("target", list(endpoints)).gather(places)
        rows = pl.DataFrame(columns, _SCHEMA)
        return cls(rows.with_columns(targets), horizon)

    @cached_property
    def services(self) -> dict[str, pl.DataFrame]:
        """The columns `start`, `begin`, `end` and `outcome` by service."""
        rows = self.requests.select("service", "start", "begin", "end", "outcome")
        return _split_by("service", rows)

    @cached_property
    def from_outside(self) -> dict[str, pl.DataFrame]:
        """The requests without a caller by target, in order of their start."""
        return _split_by("target", self.requests.filter("is_root"))

    def counts(self) -> pl.DataFrame:
        """Return the number of `requests` to each `endpoint`."""
        counts = self.requests.group_by(endpoint="target").len("requests")
        return counts.cast({"requests": pl.Int64})


class SampledTraffic(TracedTraffic):
    """All requests of a recording, with the waits that were found in a sample of them.

    Args:
        rows: All requests, as in a `Table`.
        sample: The traffic of the sample.
        repeated: See `TraceSample`.
    """

    def __init__(self, rows: pl.DataFrame, sample: TracedTraffic, repeated: pl.DataFrame) -> None:
        start, begin, end = pl.col("start"), pl.col("begin"), pl.col("end")
        key = ["target", "is_root"]
        names = [name for name in _SCHEMA if name != "begin"]
        target = pl.format("{}.{}", "service", "endpoint")
        recorded = rows.select(*names, "trace", target=target)
        learned = sample.requests.select(
            "sequence",
            endpoint="target",  # the readable form may have divided a recorded target
            length=end - start,
            work=end - begin,
        )
        both = recorded.join(learned, on="sequence", maintain_order="left")

        span, work = end - start, pl.col("work")
        before_span = pl.col("length") - span
        waits = both.group_by(key).agg(
            before_span=before_span.sum() // pl.len(),
            work=work.sum() // pl.len(),
            has_waits=(work != span).any(),
        )
        # Where requests wait, the length of a span does not say how long it had a worker.
        with_waits = recorded.join(waits, on=key, how="left", maintain_order="left")
        requests = with_waits.select(
            pl.exclude("start", "before_span", "work", "has_waits"),
            start=start - pl.col("before_span"),
            begin=pl.when("has_waits").then(end - work).otherwise(start),
        )

        root_ends = rows.filter("is_root")["end"].to_numpy()
        super().__init__(requests, horizon_after(root_ends.max()))
        self._sampled = both.group_by("target", "endpoint").len()
        self.queued = set(waits.filter("is_root", pl.col("before_span") > 0)["target"])
        self._repeated = repeated

    def counts(self) -> pl.DataFrame:
        """Return the number of `requests` to each `endpoint`."""
        totals = self.requests.group_by("target").len("total")
        share = pl.col("len") / pl.sum("len").over("target")
        number = (pl.col("total") * share).round().cast(pl.Int64)
        return self._sampled.join(totals, on="target").select("endpoint", requests=number)

    def choose_originals(self, target: str, sampled: list[Request]) -> Numbers:
        """Return for each request `from_outside` the place of the sampled one that it repeats."""
        sequences = [each.sequence for each in sampled]
        places = pl.DataFrame({"sequence": sequences}).with_row_index()
        requests = (
            self.from_outside[target]
            .join(places, on="sequence", how="left", maintain_order="left")
            .join(self._repeated, on="trace", how="left", maintain_order="left")
        )
        place, period = requests["index"], requests["period"]
        own_places = place.fill_null(0).to_numpy()
        periods = period.fill_null(-1).to_numpy()
        is_sampled = place.is_not_null().to_numpy()
        is_usual = period.is_not_null().to_numpy()
        repeated_traces = self._repeated["trace"].implode()
        is_repeated = requests["trace"].is_in(repeated_traces).to_numpy()
        has_failed = requests["outcome"].ne_missing("ok").to_numpy()

        originals = own_places.copy()
        for is_alike in (has_failed, ~has_failed):
            by_preference = [
                is_alike & is_usual,
                is_alike & is_repeated,
                is_alike & is_sampled,
                is_sampled,
            ]
            is_donor = next(each for each in by_preference if each.any())
            donors = np.flatnonzero(is_donor)
            others = np.flatnonzero(is_alike & ~is_repeated)
            chosen = _assign_donors(others, donors, periods[donors])
            originals[others] = own_places[chosen]
        return originals


def horizon_after(last_end: int) -> float:
    """Return round seconds that are clearly after the end of the last request from outside."""
    length = max(int(last_end) * NANO, _SHORTEST_HORIZON)
    first_digit = math.floor(math.log10(length))
    unit = 10.0 ** (first_digit - _HORIZON_DIGITS + 1)
    # One unit rounds up. The other leaves room for a run that is slightly slower.
    return (math.floor(length / unit) + 2) * unit


def _assign_donors(rows: Numbers, donors: Numbers, periods: Numbers) -> Numbers:
    """Return a donor for each row; those of the nearest period take turns.

    The nearest donor itself would be repeated many times in a row, and a slow one cause a queue.
    """
    starts_period = np.append(True, np.diff(periods) != 0)
    firsts = np.flatnonzero(starts_period)
    counts = np.diff(firsts, append=len(donors))
    later = firsts[1:]
    borders = (donors[later - 1] + donors[later]) / 2
    nearest = np.searchsorted(borders, rows)
    turns = np.arange(len(rows)) % counts[nearest]
    chosen: Numbers = donors[firsts[nearest] + turns]
    return chosen


def _split_by(column: str, rows: pl.DataFrame) -> dict[str, pl.DataFrame]:
    parts = rows.partition_by(column, as_dict=True)
    return {str(name): part for (name,), part in parts.items()}
