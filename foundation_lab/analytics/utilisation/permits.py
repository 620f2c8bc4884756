"""Rate limiters and borrowed amounts, which limit work but have no slots to count.

Each is represented in a history as a single-slot resource that is busy whenever a request waits.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import (
    RATE_LIMITER,
    Array,
    Capacities,
    Spans,
    Steps,
    UsageHistory,
    UsedResource,
    latest,
)
from foundation_lab.recording.events import Events
from foundation_lab.recording.storage.row_numbers import codes_among
from foundation_lab.telemetry.events import rate_limiter
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WAITING, WITHDRAWN


def history_of_limiters(recording: Events, taken: Collection[str]) -> UsageHistory | None:
    """Return the waits and rejections at rate limiters, or ``None`` if there are none.

    Limiters are renamed if their name is in `taken`. They have no capacity and no level.
    """
    decisions = rate_limiter.Allowed, rate_limiter.Denied
    if not any(event.event_name in recording.counts for event in decisions):
        return None
    requests = _requests_for_permits(recording)
    names = requests["service_id"].unique(maintain_order=True).to_list()
    spans = Spans.of(
        codes_among(requests["service_id"], names),
        *(requests[name].to_numpy() for name in ("phase", "start", "end")),
        event=requests["sequence"].to_numpy(),
    )
    resources = [
        UsedResource(f"{name}.{RATE_LIMITER}" if name in taken else name, RATE_LIMITER, name)
        for name in names
    ]
    unknown = np.full(len(names), np.nan)
    created = np.full(len(names), recording.horizon[0], np.float64)
    steps = Steps.of(spans, Capacities(np.arange(len(names)), created, unknown))
    return UsageHistory(resources, spans, replace(steps, level=np.full(len(steps.time), np.nan)))


def with_limiters(history: UsageHistory, limiters: UsageHistory) -> UsageHistory:
    """Append the rate limiters to a history."""
    joined = history.followed_by(limiters)
    return _with_one_slot(joined, joined.having(RATE_LIMITER))


def with_loans(history: UsageHistory, who: Array) -> UsageHistory:
    """Treat the containers and stocks that are mostly used for loans as resources.

    A loan is a get followed by a put from the same requester, as with memory, or a put followed by
    a get, as with space in a yard.

    Args:
        history: The usage of all resources.
        who: The requester of each span, or a negative number if it is unknown.
    """
    rows = np.flatnonzero(history.holds_goods()[history.spans.resource] & (who >= 0))
    rows = rows[np.lexsort((history.spans.start[rows], who[rows], history.spans.resource[rows]))]
    own = history.spans.take(rows)
    is_first = (np.diff(own.resource, prepend=-1) != 0) | (np.diff(who[rows], prepend=-1) != 0)
    first = latest(is_first)
    is_return = own.is_put != own.is_put[first]
    returns = np.append(np.flatnonzero(is_return), -1)
    loans = np.flatnonzero(~is_return & (own.phase == GRANTED))
    following = returns[returns[:-1].searchsorted(loans)]
    is_returned = (following >= 0) & (first[following] == first[loans])

    is_borrowed = history.sums(own.resource[loans], np.where(is_returned, 1, -1)) > 0
    start, end = own.end[loans], np.where(is_returned, own.start[following], np.inf)
    holds = Spans.of(
        own.resource[loans], HOLDING, start, end, event=own.event[loans], request=own.request[loans]
    )
    resources = [
        resource._replace(kind="resource") if is_lent else resource
        for resource, is_lent in zip(history.resources, is_borrowed, strict=True)
    ]
    spans = Spans.joined([history.spans, holds.take(is_borrowed[holds.resource])])
    return _with_one_slot(UsageHistory(resources, spans, history.steps), is_borrowed)


def _requests_for_permits(recording: Events) -> pl.DataFrame:
    """Return the `phase`, `start` and `end` of each request to a limiter, and its first event."""
    columns = ["sequence", "cause", "time", "service_id"]
    ends = pl.concat(
        recording.frame(event, columns).with_columns(phase=pl.lit(phase))
        for event, phase in (
            (rate_limiter.Allowed, GRANTED),
            (rate_limiter.Denied, WITHDRAWN),
            (rate_limiter.Finished, WITHDRAWN),
        )
    ).rename({"time": "end"})
    starts = recording.frame(rate_limiter.Started, ["sequence", "time", "service_id"])
    # A wait ends with the next event of its process. If that is `Finished`, it got no permit.
    waits = starts.join(
        ends.select("service_id", "end", "phase", sequence="cause").unique(
            ["sequence", "service_id"], keep="first"
        ),
        on=["sequence", "service_id"],
        how="left",
    ).select(
        "sequence",
        "service_id",
        pl.col("phase").fill_null(WAITING),
        start="time",
        end=pl.col("end").fill_null(np.inf),
    )
    # `allow` emits only its decision. So does the timer that ends a wait, which is counted above.
    timeouts = waits.filter(pl.col("end") > pl.col("start"), phase=WITHDRAWN)
    decisions = ends.head(len(ends) - recording.counts.get(rate_limiter.Finished.event_name, 0))
    at_once = (
        decisions.join(
            starts, left_on=["cause", "service_id"], right_on=["sequence", "service_id"], how="anti"
        )
        .join(timeouts, on=["service_id", "end", "phase"], how="anti")
        .select("sequence", "service_id", "phase", start="end", end="end")
    )
    return pl.concat([waits, at_once]).sort("sequence")


def _with_one_slot(history: UsageHistory, chosen: Array) -> UsageHistory:
    steps = history.steps
    is_chosen = chosen[steps.resource]
    return history._replace(
        steps=replace(
            steps,
            level=np.where(is_chosen, steps.waiting > 0, steps.level),
            capacity=np.where(is_chosen, 1, steps.capacity),
            slots=np.where(is_chosen, 1, steps.slots),
        )
    )
