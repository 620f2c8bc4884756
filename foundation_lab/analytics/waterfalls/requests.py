"""Single requests with their calls, their critical path, and the events that led to their end."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeAlias

import numpy as np
import polars as pl

from foundation_lab.analytics.calls.call_trees import add_inner_calls, by_parent, path_steps
from foundation_lab.analytics.calls.groups import sessions_within
from foundation_lab.analytics.waterfalls.legs import NOT_RECORDED, Leg, LegTree, wait_for
from foundation_lab.recording.calls.backoffs import backoffs_within
from foundation_lab.recording.calls.roles import (
    call_parts,
    ends_of_waits,
    has_role,
    kinds_with_role,
    leaf_kinds,
)
from foundation_lab.recording.calls.table import requests_among
from foundation_lab.recording.event_causes.parents import causes_of
from foundation_lab.recording.excerpt import excerpt
from foundation_lab.recording.storage.lookups import columns_at
from foundation_lab.recording.traces.attributes import attribute_texts, shown_calls, with_routes
from foundation_lab.recording.traces.call_table import served_calls
from foundation_lab.recording.traces.routes import OTHER
from foundation_lab.recording.traces.trees import find_parents, or_null
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import duration_text

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

Row: TypeAlias = dict[str, Any]

_Children: TypeAlias = dict[int | None, list[Row]]
"""The calls by the `sequence` of their parent."""

_Retries: TypeAlias = set[tuple[int | None, float]]
"""The parent and the start of each attempt after the first."""

MOST_CAUSES: Final = 40
"""The events that are followed back from the end of a request; about one screen."""

_NAMED_PLACES: Final = 2
"""The places of a request's time that fit into its line."""

_LEAST_PART: Final = 10
"""A place is named only with more than this part, a tenth, of the time of the first one."""

_ROUNDING: Final = 1e-9
"""The seconds by which equal times may differ."""


class Example(NamedTuple):
    """A request, its calls, the steps of its critical path, and its causes."""

    request: Row
    calls: list[Row]
    path: list[Row]
    causes: list[Row]

    def trace(self, doubt: str = NOT_RECORDED) -> LegTree:
        """Return its calls as legs, with the waits that they state. Other time has a `doubt`."""
        legs = []
        for call in self.calls:
            name, start = call["service"], call["start"]
            if call.get("is_backoff"):
                legs.append(wait_for(name, call["parent"], start, call["time"], "backoff"))
                continue
            legs.append(_leg(call, doubt))
            if call["queued_until"] > start:
                legs.append(wait_for(name, call["sequence"], start, call["queued_until"]))
        whole = _leg(self.request, doubt)
        return LegTree(whole, legs, self.request["correlation_id"], is_journey=False)

    @property
    def spent(self) -> str:
        """Where most of its time went: ``3.96 s waiting for db_pool, 469 ms in db``."""
        seconds: dict[str, float] = defaultdict(float)
        for step in self.path:
            for place, time in _places_of(step):
                seconds[place] += time

        longest = sorted(seconds, key=lambda place: -seconds[place])[:_NAMED_PLACES]
        least = max(seconds.values(), default=0) / _LEAST_PART
        named = [place for place in longest if seconds[place] > least]
        return ", ".join(f"{duration_text(seconds[place])} {place}" for place in named)


def examples(recording: Events, requests: pl.DataFrame) -> list[Example]:
    """Return some rows of `Recording.calls` with all that belongs to them, the slowest first."""
    is_imported = bool(recording.facts.files)
    calls = shown_calls(recording, _with_inner_calls(recording, requests))
    backoffs = backoffs_within(recording, calls).with_columns(
        operation=pl.lit("backoff"), outcome=pl.lit("ok"), is_backoff=True
    )
    every = pl.concat([calls, sessions_within(recording, calls), backoffs], how="diagonal_relaxed")
    every = every.with_columns(is_wrapper=has_role("wrapper", recording) & ~pl.lit(is_imported))
    children = by_parent(_with_queues(recording, every).sort("start", "sequence"))
    callees = _only_callees(calls)
    wrappers = kinds_with_role(recording, "client", "wrapper")
    leaves = leaf_kinds(recording, "server", "gate")
    admissions = _admissions(recording, requests["correlation_id"])
    causes = {} if is_imported else _causes(recording, requests["sequence"].to_list())

    routes = _routes_as_places(recording, calls) if is_imported else {}

    found = []
    for request in sorted(children[None], key=_slowest_first):
        admitted = admissions[request["correlation_id"]]
        tree = _with_callees(request, children)
        retries = _retries(tree)
        path = []
        for step in path_steps(request, children):
            place = _place(step, children, retries, callees, wrappers)
            place = f"in {route}" if (route := routes.get(step["sequence"])) else place
            path.append(step | {"place": place, "admissions": _within(step, admitted, leaves)})
        own_causes = causes.get(request["sequence"], [])
        found.append(Example(request, tree, path, own_causes))
    return found


def examples_of(
    recording: Events, requests: pl.DataFrame, *, is_large: bool = False
) -> list[Example | None]:
    """Return `examples` in the order given. Of a large recording, only their events are read."""
    key = ["sequence"]
    rows = requests
    if is_large:
        key = ["correlation_id", "time"]  # an excerpt numbers its events anew
        recording = excerpt(
            recording, requests["correlation_id"].drop_nulls(), requests["sequence"]
        )
        rows = requests_among(recording.calls)
    found = {tuple(each.request[name] for name in key): each for each in examples(recording, rows)}
    return [found.get(row) for row in requests.select(key).iter_rows()]


def _leg(call: Row, doubt: str) -> Leg:
    operation = call["operation"] if call["operation"] != call["service"] else None
    is_checkout = call.get("is_checkout") and call["wait"] is not None
    return Leg(
        call["sequence"],
        call["parent"],
        call["service"],
        call["start"],
        call["time"],
        call["outcome"] or "ok",
        call["error"],
        detail=operation or "",
        role="wrapper" if call["is_wrapper"] else "call",
        is_idle=bool(is_checkout) or call["kind"] == "connection",
        doubt=doubt,
        attempt=call["attempt"],
        is_timed=call["duration"] is not None,
    )


def _with_callees(request: Row, children: _Children) -> list[Row]:
    """Return a call and all calls within it."""
    calls = [request]
    for call in calls:  # the list grows
        calls.extend(children.get(call["sequence"], []))
    return calls


def _slowest_first(request: Row) -> tuple[float, int]:
    return -(request["duration"] or 0), request["sequence"]


# -- Calls -----------------------------------------------------------------------------------------


def _with_inner_calls(recording: Events, requests: pl.DataFrame) -> pl.DataFrame:
    # Only attributes name peers, so a simulation without them needs no pass over all its calls.
    is_plain = not recording.facts.files and attribute_texts(recording).is_empty()
    calls = recording.calls if is_plain else served_calls(recording)
    ids = requests["correlation_id"]
    calls = calls if ids.has_nulls() else calls.filter(_is_in("correlation_id", ids))
    if is_plain:
        calls = calls.with_columns(caller=pl.col("service").gather(or_null(find_parents(calls))))
    return add_inner_calls(calls.filter(_is_in("sequence", requests["sequence"])), calls)


def _with_queues(recording: Events, calls: pl.DataFrame) -> pl.DataFrame:
    """Add `queued_until`: when a server began to work on the call."""
    is_own = _is_in("sequence", calls["sequence"])
    waits = [
        batch.filter(is_own)
        for event, part in call_parts(recording).items()
        if part.kind.role == "server" and part.completes and "wait" in recording.schema(event)
        for batch in recording.batches(StoredName(event), ["sequence", "wait"])
    ]
    none = pl.DataFrame(schema={"sequence": pl.Int64, "wait": pl.Float64})
    in_queues = pl.concat([none, *waits], how="vertical_relaxed").rename({"wait": "in_queue"})
    with_waits = calls.join(in_queues, on="sequence", how="left")
    queued_until = pl.col("start") + pl.col("in_queue")
    return with_waits.with_columns(queued_until=queued_until.fill_null(-np.inf))


def _is_in(column: str, values: pl.Series) -> pl.Expr:
    return pl.col(column).is_in(values.implode())


def _only_callees(calls: pl.DataFrame) -> dict[str, str]:
    """Return the callee of each service that always calls the same one."""
    pairs = calls.drop_nulls("parent").select("caller", "service").unique()
    return dict(pairs.unique("caller", keep="none").iter_rows())


# -- Where the time went ---------------------------------------------------------------------------


def _places_of(step: Row) -> list[tuple[str, float]]:
    """Return the seconds of a step of the critical path in each queue, and those that remain."""
    remaining = step["time"] - step["start"]
    in_own_queue = max(step.get("queued_until", -np.inf) - step["start"], 0)
    queues = [(step["service"], in_own_queue), *step["admissions"]]

    places = []
    for service, wait in queues:
        seconds = min(wait, remaining)
        places.append((f"in the queue of {service}", seconds))
        remaining -= seconds
    return [*places, (step["place"], remaining)]


def _place(
    step: Row, children: _Children, retries: _Retries, callees: dict[str, str], wrappers: list[str]
) -> str:
    """Return where a step was spent.

    `callees` has the services that always call the same one, and `wrappers` the kinds of call that
    do no work of their own.
    """
    name = step["service"]
    inner = children.get(step["sequence"], [])
    if step["kind"] == "connection":
        return f"waiting for a connection of {name}"
    if step.get("is_checkout") and step["wait"] is not None:
        return f"waiting for a connection to {step['callee']}"

    # A call that has not ended is not recorded, so the time seems to be its caller's own.
    if step["kind"] in wrappers and step["outcome"] == "timeout" and not inner:
        if name in callees:
            return f"without an answer from {callees[name]}"
        return f"until {name} timed out"

    # Imported calls have no backoffs, but only the gaps before their retries.
    if step.get("is_backoff") or (step["sequence"], step["time"]) in retries:
        return "between retries"
    return f"in {name}"


def _routes_as_places(recording: Events, calls: pl.DataFrame) -> dict[int, str | None]:
    """Return the routes of calls if there is one service, often named after a file."""
    if recording.calls["service"].n_unique() > 1 or calls["service"].n_unique() > 1:
        return {}
    own = with_routes(recording).filter(
        _is_in("sequence", calls["sequence"]), pl.col("route") != OTHER
    )
    return dict(own.select("sequence", "route").iter_rows())


def _retries(calls: list[Row]) -> _Retries:
    attempts = (call for call in calls if call["kind"] == "retry")
    return {(call["parent"], call["start"]) for call in attempts if (call["attempt"] or 0) > 1}


def _admissions(recording: Events, ids: pl.Series) -> dict[str | None, list[Row]]:
    """Return the waits at limiters for each request."""
    found: dict[str | None, list[Row]] = defaultdict(list)
    is_own_wait = _is_in("correlation_id", ids) & (pl.col("wait") > 0)
    for event in ends_of_waits(recording):
        for batch in recording.batches(
            StoredName(event), ["correlation_id", "time", "wait", "service_id"]
        ):
            for row in batch.filter(is_own_wait).to_dicts():
                found[row["correlation_id"]].append(row)
    return found


def _within(step: Row, admissions: list[Row], leaves: list[str]) -> list[tuple[str, float]]:
    """Return the limiters and seconds of the waits that lie within a step of the critical path."""
    if step["kind"] in leaves:  # it calls nothing, so the wait at another service was beside it
        admissions = [each for each in admissions if each["service_id"] == step["service"]]
    earliest = step["start"] - _ROUNDING
    latest = step["time"] + _ROUNDING
    waits = []
    for admission in admissions:
        end = admission["time"]
        start = end - admission["wait"]
        if earliest <= start and end <= latest:
            waits.append((admission["service_id"], admission["wait"]))
    return waits


# -- Causes ----------------------------------------------------------------------------------------


def _causes(recording: Events, ends: list[int]) -> dict[int, list[Row]]:
    """Return the last causes of several events, from the start of their request on."""
    cause_of, generations = causes_of(recording), [np.array(ends, np.int64)]
    while len(generations) < MOST_CAUSES:
        generations.append(cause_of[generations[-1]])
    rows = columns_at(recording, pl.Series(np.unique(generations)), ["time", "event", "service"])
    events = {row["sequence"]: row for row in rows.to_dicts()}
    found = {}
    for end, sequences in zip(ends, np.transpose(generations).tolist(), strict=True):
        backwards = []
        for event in filter(None, map(events.get, sequences)):
            backwards.append(event)
            if event["event"] == "foundation.request.started":
                break
        found[end] = backwards[::-1]
    return found
