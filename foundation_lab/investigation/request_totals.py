"""What imported metrics say of the requests as a whole: the totals of Locust, or counters."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.units.formatting import count_text, duration_text, share_text

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_REQUESTS, _FAILURES = "total_request_count", "total_failure_count"
_LATENCIES: Final = {
    "total_median_response_time": "median",
    "total_average_response_time": "mean",
    "total_max_response_time": "longest",
}
"""The totals in a history of Locust; its times are in milliseconds."""

_COUNTER: Final = r"^\w*requests?_(?:total|(?:duration_)?seconds_(?:count|sum))$"
"""The usual names of Prometheus' counters of requests, and of their time."""

_STATUS: Final = pl.col("labels").str.extract(r'"[\w.]*(?:status|code)":\s*"([1-5])(?:\d\d|xx)"')
_VALUE: Final = pl.col("value")


class Totals(NamedTuple):
    """The requests that a `source` counted, and their `latencies` in seconds, by statistic."""

    source: str
    requests: int
    failed: int
    latencies: dict[str, float]

    @property
    def text(self) -> str:
        """The totals as a clause."""
        times = ", ".join(f"{name} {duration_text(each)}" for name, each in self.latencies.items())
        total, share = count_text(self.requests, "request"), share_text(self.failed / self.requests)
        counts = f"according to {self.source}, {self.failed:,} of {total} failed ({share})"
        return f"{counts}; response times: {times}" if times else counts


def totals_of(recording: Events) -> Totals | None:
    """Return the totals in the metrics of a recording, if they count requests and failures."""
    if SAMPLE not in recording.counts:
        return None
    names = [each for each in ("alias", "metric") if each in recording.schema(SAMPLE)]
    name = pl.coalesce(names).str.to_lowercase()
    is_total = name.is_in([_REQUESTS, _FAILURES, *_LATENCIES]) | name.str.contains(_COUNTER)
    samples = recording.lazy_table(SAMPLE).filter(is_total, _VALUE.is_finite())
    rows = samples.select("labels", "value", metric=name).collect(engine="streaming")
    return _of_locust(rows) or _of_counters(rows)


def _of_locust(samples: pl.DataFrame) -> Totals | None:
    """Return the last totals. If they were reset, the counts add up, but the latencies do not."""
    samples = samples.filter(pl.col("labels").str.contains('"Aggregated"'))
    requests, failures = (samples.filter(metric=each)["value"] for each in (_REQUESTS, _FAILURES))
    if not requests.sum() or len(failures) != len(requests):
        return None
    is_last = requests > requests.shift(-1, fill_value=0)
    total, failed = (round(each.filter(is_last).sum()) for each in (requests, failures))
    last = dict(samples.select("metric", "value").rows()) if is_last.sum() == 1 else {}
    latencies = {word: last[name] / 1000 for name, word in _LATENCIES.items() if name in last}
    return Totals("the totals of the load test", total, failed, latencies)


def _of_counters(samples: pl.DataFrame) -> Totals | None:
    """Return the increase of the counter with the most statuses of 5xx; a counter may restart."""
    increase = pl.when(_VALUE.diff() < 0).then(_VALUE).otherwise(_VALUE.diff()).sum()
    series = samples.group_by("metric", "labels", maintain_order=True).agg(increase)
    sums = dict(series.group_by("metric").agg(_VALUE.sum()).rows())
    counters = (
        series.filter(_STATUS.is_not_null(), ~pl.col("metric").str.ends_with("_sum"))
        .group_by("metric")
        .agg(_VALUE.sum(), failed=_VALUE.filter(_STATUS == "5").sum())
        .filter(_VALUE >= 1)
    )
    if counters.is_empty():
        return None
    name, total, failed = counters.sort("failed", "value", "metric").row(-1)
    timer = re.sub(r"requests_total$", "request_duration_seconds", name).removesuffix("_count")
    seconds, timed = sums.get(f"{timer}_sum"), sums.get(f"{timer}_count")
    latencies = {"mean": seconds / timed} if seconds and timed else {}
    return Totals(name, round(total), round(failed), latencies)
