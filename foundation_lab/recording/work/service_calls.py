"""One row for each call that a simulated service received, for statistics by service.

`Recording.calls` shows the structure of requests instead. It omits the calls that pass a pool or a
load balancer at once, and has several rows for a call with retries or with a network delay.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.call_roles import call_parts, has_role
from foundation_lab.recording.calls import ROOT_COLUMNS, calls_of
from foundation_lab.recording.traces.trees import NO_ROW, Numbers, codes_of
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.event import Event

_PASSAGES: Final = {
    events.load_balancer.Picked.event_name: events.load_balancer.CALLS.whole(),
    events.fallback.Passed.event_name: events.fallback.CALLS.whole(),
    events.fallback.Used.event_name: events.fallback.CALLS.whole("ok"),
}
"""The events that stand for a call, but declare none."""

_DECIMALS: Final = 8
"""Times are matched after rounding, because a start is computed from an end."""


def service_calls(recording: Recording, *, with_transits: bool = False) -> pl.DataFrame:
    """Return all ended calls with the columns of `Recording.calls`; unknown values are null.

    A call to a pool, a resource manager or a client rate limiter lasts until it is let through. A
    delay on the way to a backend is part of its call, unless `with_transits` keeps it apart.
    """
    calls = recording.calls
    if recording.facts.files or not recording.facts.exact_parents or calls.is_empty():
        return calls
    parts = call_parts(recording)
    parts |= {name: part for name, part in _PASSAGES.items() if name in recording.counts}
    if any(part.kind.role == "gate" for part in parts.values()):
        roots = calls.select("sequence", *ROOT_COLUMNS)
        calls = calls_of(recording, parts).join(roots, "sequence", "left", maintain_order="left")
        calls = _with_fallbacks(recording, calls)
    is_delay = _ended_by(recording, events.connection.Delayed)
    if not with_transits:
        is_delay |= pl.col("kind") == events.backend.TRANSITS.name
    return _with_balancers(recording, _join_attempts(recording, _join_delays(calls, is_delay)))


def listed_service_calls(recording: Recording, *, with_transits: bool = False) -> pl.DataFrame:
    """Return the `service_calls` of the services in `Recording.calls` that have known outcomes."""
    calls = service_calls(recording, with_transits=with_transits)
    if recording.facts.files:
        return calls
    gates = recording.calls.filter(has_role("gate", recording))["service"]
    unknown = calls.filter(pl.col("outcome").is_null())["service"]
    is_listed = pl.col("service").is_in(list(set(gates.unique()) - set(unknown.unique())))
    return calls.filter(is_listed | ~has_role("gate", recording))


def _ended_by(recording: Recording, event: type[Event]) -> pl.Expr:
    return pl.col("sequence").is_in(recording.frame(event, ["sequence"])["sequence"].implode())


def _with_fallbacks(recording: Recording, calls: pl.DataFrame) -> pl.DataFrame:
    """Blank what no event states: a fallback's duration, and whether a substitute call failed."""
    substitutes = recording.frame(events.fallback.Used).filter(source="call")["sequence"]
    return calls.with_columns(
        outcome=pl.when(~pl.col("sequence").is_in(substitutes.implode())).then("outcome"),
        duration=pl.when(pl.col("kind") != events.fallback.CALLS.name).then("duration"),
    )


def _with_balancers(recording: Recording, calls: pl.DataFrame) -> pl.DataFrame:
    """Give each pick of a load balancer the result of its host's call, if the host records any."""
    picks = recording.frame(events.load_balancer.Picked)
    if picks.is_empty():
        return calls
    results = ["time", "duration", "outcome", "error", *ROOT_COLUMNS]
    is_pick = _ended_by(recording, events.load_balancer.Picked)
    others = calls.filter(~is_pick)
    picks = picks.with_columns(service="host")
    answers = _matches(picks, "time", others, "start")
    silent = picks.filter(~pl.col("host").is_in(others["service"].unique().implode()))
    ended = pl.concat([answers, silent.select("sequence")], how="diagonal")
    ended = ended.join(others.select(*results, call="sequence"), "call", "left")
    rows = calls.drop(results).join(ended, "sequence")
    rows = rows.with_columns(pl.col("time").fill_null(pl.col("start")))
    return pl.concat([others, rows.select(calls.columns)]).sort("time", "sequence")


def _join_delays(calls: pl.DataFrame, is_delay: pl.Expr) -> pl.DataFrame:
    """Join each delay with the call that follows it, or else with the one that it follows."""
    delays = calls.filter(is_delay)
    if delays.is_empty():
        return calls
    served = calls.filter(~is_delay)
    before = _matches(delays.filter(outcome="ok"), "time", served, "start")
    after = _matches(delays.join(before, "sequence", "anti"), "start", served, "time")
    links = pl.concat([before, after])
    in_flight = delays.filter(outcome="ok").join(links, "sequence", "anti")
    links = pl.concat([links, links.select(sequence="call", call="call").unique()])
    calls = calls.join(in_flight, "sequence", "anti", maintain_order="left")
    return _joined(calls, links, [pl.col("outcome") != "ok", ~is_delay])


def _join_attempts(recording: Recording, calls: pl.DataFrame) -> pl.DataFrame:
    """Join the attempts of each call of a retry or a hedge, and drop the calls in flight."""
    columns = ["sequence", "service_id", "attempt"]
    starts = pl.concat(
        recording.frame(event, columns)
        for event in (events.retry.AttemptStart, events.hedge.Started)
    )
    planned = recording.frame(events.retry.Backoff, columns).with_columns(pl.col("attempt") + 1)
    if planned.is_empty() and not (starts["attempt"] > 1).any():
        return calls
    kinds = [events.retry.CALLS.name, events.hedge.CALLS.name]
    ends = calls.filter(pl.col("kind").is_in(kinds), pl.col("attempt").is_not_null())
    ends = ends.select("sequence", "parent", service_id="service", bracket=1)
    steps = pl.concat(
        [starts.with_columns(bracket=-1), planned.with_columns(bracket=0), ends],
        how="diagonal_relaxed",
    )
    # If its caller has ended, a call with an outstanding attempt was abandoned.
    is_open = (pl.max("attempt") > (pl.col("bracket") == 1).sum()) & (pl.count("parent") == 0)
    steps = steps.with_columns(call=_first_attempts(recording, steps)).filter(
        pl.col("call") != NO_ROW
    )
    steps = steps.with_columns(is_open=is_open.over("call"))
    calls = calls.join(steps.filter("is_open"), "sequence", "anti", maintain_order="left")
    outcome = pl.col("outcome")
    links = steps.select("sequence", "call")
    return _joined(calls, links, [outcome == "ok", pl.col("time"), outcome != "cancelled"])


def _first_attempts(recording: Recording, steps: pl.DataFrame) -> Numbers:
    """Follow the causes of each step back to the event that started its call; else `NO_ROW`.

    A retry may be used again within its own attempt, so starts and ends are matched as brackets.
    """
    earlier = pl.when(pl.col("cause") < pl.col("sequence")).then("cause").fill_null(NO_ROW)
    causes = recording.lazy().select(earlier).collect().to_series().to_numpy()
    reached, (services, _) = steps["sequence"].to_numpy().copy(), codes_of(steps["service_id"])
    brackets, is_first = steps["bracket"].to_numpy(), steps["attempt"].eq_missing(1).to_numpy()
    step_of = np.full(len(causes) + 1, NO_ROW)
    step_of[reached] = np.arange(len(steps))
    depths, pending = brackets.clip(0), np.flatnonzero(~is_first)
    while len(pending):
        reached[pending] = causes[reached[pending]]
        step = step_of[reached[pending]]
        is_own = (step != NO_ROW) & (services[step] == services[pending])
        depths[pending] += is_own * brackets[step]
        has_arrived = is_own & is_first[step] & (depths[pending] <= 0)
        pending = pending[~has_arrived & (reached[pending] != NO_ROW)]
    return reached


def _matches(rows: pl.DataFrame, time: str, calls: pl.DataFrame, edge: str) -> pl.DataFrame:
    """Pair each `sequence` with a `call` of its service and request whose `edge` is at its time."""
    keys = ["service", "correlation_id", "instant"]
    left, right = (
        part.sort("sequence")
        .select("sequence", *keys[:2], instant=pl.col(column).round(_DECIMALS))
        .with_columns(turn=pl.col("sequence").cum_count().over(keys))
        for part, column in ((rows, time), (calls, edge))
    )
    pairs = left.join(right.rename({"sequence": "call"}), [*keys, "turn"], nulls_equal=True)
    return pairs.select("sequence", "call")


def _joined(calls: pl.DataFrame, links: pl.DataFrame, priority: list[pl.Expr]) -> pl.DataFrame:
    """Replace the rows of each linked `call` with its top-priority row, spanning them all."""
    parts = calls.join(links, "sequence").filter(pl.col("call").is_duplicated())
    parts = parts.sort(*priority, "sequence").with_columns(
        pl.min("start").over("call"),
        pl.max("time").over("call"),
        kept=pl.last("sequence").over("call"),
    )
    whole = parts.filter(sequence=pl.col("kept"))
    whole = whole.with_columns(duration=pl.col("time") - pl.col("start")).select(calls.columns)
    rows = pl.concat([calls.join(parts, "sequence", "anti"), whole]).sort("time", "sequence")
    return rows.with_columns(pl.col("parent").replace(parts["sequence"], parts["kept"]))
