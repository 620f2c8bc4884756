"""One row for each call that a simulated service received, for per-service statistics.

`Recording.calls` is not suitable for this, because it describes the structure of requests. It omits
calls that pass straight through a pool or a load balancer, and has several rows for a call with
retries or a network delay.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.calls.roles import call_parts, has_role, starts_of_attempts
from foundation_lab.recording.calls.table import ROOT_COLUMNS, calls_of
from foundation_lab.recording.traces.trees import NO_ROW, Numbers, codes_of
from foundation_lab.telemetry import events
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

_PASSAGES: Final = {
    events.load_balancer.Picked.event_name: events.load_balancer.CALLS.whole(),
    events.fallback.Passed.event_name: events.fallback.CALLS.whole(),
    events.fallback.Used.event_name: events.fallback.CALLS.whole("ok"),
}
"""Events that represent a call but do not declare one."""

_DECIMALS: Final = 8
"""Times are rounded before matching, because start times are computed from end times."""


def service_calls(recording: Events, *, with_transits: bool = False) -> pl.DataFrame:
    """Return all finished calls with the columns of `Recording.calls`, null where unknown.

    A call to a pool, a resource manager or a client rate limiter lasts until it is admitted. A
    delay on the way to a backend counts as part of its call, unless `with_transits` is true.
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


def listed_service_calls(recording: Events, *, with_transits: bool = False) -> pl.DataFrame:
    """Return `service_calls` for the services in `Recording.calls` whose outcomes are known."""
    calls = service_calls(recording, with_transits=with_transits)
    if recording.facts.files:
        return calls
    gates = recording.calls.filter(has_role("gate", recording))["service"]
    unknown = calls.filter(pl.col("outcome").is_null())["service"]
    is_listed = pl.col("service").is_in(list(set(gates.unique()) - set(unknown.unique())))
    return calls.filter(is_listed | ~has_role("gate", recording))


def _ended_by(recording: Events, event: type[Event]) -> pl.Expr:
    return pl.col("sequence").is_in(recording.frame(event, ["sequence"])["sequence"].implode())


def _with_fallbacks(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Set unrecorded values to null: a fallback's duration and a substitute call's outcome."""
    substitutes = recording.frame(events.fallback.Used).filter(source="call")["sequence"]
    return calls.with_columns(
        outcome=pl.when(~pl.col("sequence").is_in(substitutes.implode())).then("outcome"),
        duration=pl.when(pl.col("kind") != events.fallback.CALLS.name).then("duration"),
    )


def _with_balancers(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Copy the result of each host's call, if recorded, to the load balancer's pick."""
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
    """Merge each delay into the call that follows it, or failing that the one before it."""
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


def _join_attempts(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Merge the attempts of each retried or hedged call, and drop calls still in flight."""
    columns = ["sequence", "service_id", "attempt"]
    planned = recording.frame(events.retry.Backoff, columns).with_columns(pl.col("attempt") + 1)
    repeating = starts_of_attempts(recording)
    begun = (recording.frame(StoredName(event), columns) for event in repeating)
    starts = pl.concat([planned.clear(), *begun], how="vertical_relaxed")
    if planned.is_empty() and not (starts["attempt"] > 1).any():
        return calls
    kinds = [kind.name for kind in repeating.values()]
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


def _first_attempts(recording: Events, steps: pl.DataFrame) -> Numbers:
    """Trace each step back to the event that started its call, or return `NO_ROW`.

    A retry can be nested within one of its own attempts, so starts and ends are matched like
    brackets.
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
    """Match each row's `time` to the `edge` of a call with the same service and request."""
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
    """Collapse the rows of each linked `call` into its top-priority row, spanning them all."""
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
