"""The share of traces that a sampler kept, as far as spans state it.

Sources: "TraceState: Probability Sampling" of OpenTelemetry, and the tags of Jaeger's samplers.
"""

from __future__ import annotations

import math
import re
from collections import Counter
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.recording.exports.otlp import THRESHOLD_DIGITS

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

OF_SAMPLERS: Final = ("w3c.tracestate", "sampler.type")
"""The attributes by which a span can state a rate."""

_DIGITS: Final = 4
"""The significant digits of a rate; samplers round their thresholds to about as many."""


def rate_of_span(trace_state: str | None, attributes: Mapping[str, Any]) -> float | None:
    """Return the rate that a span states, or ``None``; NaN if a rate limiter sampled it.

    >>> rate_of_span("ot=th:c", {})
    0.25
    >>> rate_of_span(None, {"sampler.type": "probabilistic", "sampler.param": "0.01"})
    0.01
    """
    state = trace_state or attributes.get("w3c.tracestate")
    if state and (rate := _of_trace_state(str(state))):
        return rate
    sampler = attributes.get("sampler.type")
    if sampler == "probabilistic":
        return as_rate(attributes.get("sampler.param"))
    return math.nan if sampler in ("ratelimiting", "lowerbound") else None


def as_rate(value: Any) -> float | None:
    """Return a value as a share above 0 and up to 1, or ``None`` if it is not one."""
    try:
        rate = float(value)
    except (TypeError, ValueError):
        return None
    return rate if 0 < rate <= 1 else None


def stated_rates(rows: pl.DataFrame) -> Counter[float]:
    """Return the number of traces by the rate that they state: 1 for none, 0 for a rate limiter."""
    if "span" not in rows or "correlation_id" not in rows:
        return Counter()
    spans = rows.lazy().drop_nulls("span")
    if "sample_rate" not in rows or not rows["sample_rate"].count():
        return Counter({1.0: spans.select(pl.col("correlation_id").n_unique()).collect().item()})
    outermost_first = pl.col("sample_rate").sort_by(pl.col("parent_span").is_not_null(), "start")
    stated = spans.group_by("correlation_id").agg(outermost_first.drop_nulls().first())
    rates = stated.collect()["sample_rate"].fill_nan(0).fill_null(1)
    return Counter(dict(rates.value_counts().iter_rows()))


def sample_rate(path: Path, rates: Counter[float], contents: Contents) -> float | None:
    """Return the share of all traces that the rows have, or ``None`` if they have all.

    It is the product of the rate that the traces state and the one that the user chose. Notes on
    this are given for a file.
    """
    stated, chosen = _mean_rate(path, rates, contents), contents.selection.sample_rate
    rate = _rounded(stated * chosen)
    if rate == 1:
        return None
    both = f", {chosen:g} of the {stated:g} in the files" if max(stated, chosen) < 1 else ""
    contents.note(
        path,
        f"the traces are sampled, 1 in {1 / rate:.{_DIGITS}g} (sample rate {rate:g}{both}); counts "
        "and rates are those of the sample, and learn scales the load up",
    )
    return rate


def _mean_rate(path: Path, stated: Counter[float], contents: Contents) -> float:
    """A trace that was kept with the probability p stands for 1/p traces, any other for itself."""
    limited = "traces that a rate limiter sampled, so that the real traffic is unknown and higher"
    contents.count(path, limited, stated[0])
    rates = [(rate or 1.0, traces) for rate, traces in stated.items() if traces]
    if not rates:
        return 1.0
    rate = _rounded(stated.total() / math.fsum(traces / rate for rate, traces in rates))
    if rate < 1 and (lowest := _rounded(min(rates)[0])) != (highest := _rounded(max(rates)[0])):
        uneven = f"sample rates differ, from {lowest:g} to {highest:g} (1 if none is stated)"
        contents.note(path, f"{uneven}; shares of failures and percentiles are not weighted")
    return rate


def _rounded(rate: float) -> float:
    return float(f"{rate:.{_DIGITS}g}")


@lru_cache(maxsize=1000)
def _of_trace_state(state: str) -> float | None:
    own = r"(?:^|,)\s*ot=(?:[^,]*;)?"
    end = r"\s*(?:[;,]|$)"
    if threshold := re.search(rf"{own}th:([0-9a-f]{{1,{THRESHOLD_DIGITS}}}){end}", state):
        whole: int = 16 ** len(threshold[1])
        return (whole - int(threshold[1], 16)) / whole
    if power := re.search(rf"{own}p:([0-5]?\d|6[0-2]){end}", state):  # the earlier draft
        return 0.5 ** int(power[1])
    elastic = re.search(r"(?:^|,)\s*es=(?:[^,]*;)?s:([\d.]+)", state)
    return as_rate(elastic[1]) if elastic else None
