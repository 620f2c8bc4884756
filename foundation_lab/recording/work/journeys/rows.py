"""Builds one row per journey for a simulation with services or agents.

A journey starts with its first part, usually a request, and ends when all of its parts have ended.
It fails if the first part fails, if a queue gives up on one of its messages, or if a session or a
message to an agent fails and nothing handles the failure. Failed background calls are ignored.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.recording.event_causes.origins import NO_EVENT, origins_of, sequences
from foundation_lab.recording.storage.columnwise import filtered
from foundation_lab.recording.storage.lookups import events_with_ids
from foundation_lab.recording.storage.row_numbers import or_null
from foundation_lab.recording.work.journeys import parts
from foundation_lab.recording.work.journeys.background import background_calls
from foundation_lab.telemetry.events import queue, request

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events


def journeys(recording: Events) -> pl.DataFrame:
    """Return the journeys in order of start time. Those still in flight have no `outcome`."""
    requests, messages = parts.requests(recording), parts.messages(recording)[[*parts.SCHEMA]]
    main = pl.concat([requests, messages])
    sessions = parts.sessions(recording)
    firsts = _first_parts(recording, pl.concat([main, sessions]))
    if len(to_agents := parts.agent_messages(recording)):
        to_agents = to_agents.join(firsts, "origin", "semi", maintain_order="left")
    stated = pl.concat([main, sessions, to_agents])
    every = pl.concat([stated, background_calls(recording, stated)])

    failures = [
        _failed(firsts),
        _failed(messages).sort("sequence"),
        _unhandled(recording, _failed(sessions), stated),
        _lost_for_good(to_agents, stated),
    ]
    failed = pl.concat(failures)["origin", "outcome", "error", "name"]  # the first one counts
    failed.columns = ["origin", "outcome", "error", "failed_in"]
    columns = [
        *firsts["origin", "start"],
        firsts["name"].alias("client"),
        firsts["sequence"].alias("answered"),
        firsts["duration"].alias("response_time"),
        *parts.aligned(_last_parts(recording, every), firsts["origin"]),
        *parts.aligned(failed, firsts["origin"]),
    ]
    return _with_columns_of_work(recording, pl.DataFrame(columns))


def may_outlast_requests(recording: Events) -> bool:
    """Return False if each journey is one request and nothing more, without building their rows."""
    other_parts = parts.message_starts, parts.sessions, parts.agent_messages
    if any(len(read(recording)) for read in other_parts):
        return True
    origins, never = origins_of(recording).of_events, len(recording)
    started, finished = (sequences(recording, each) for each in (request.Started, request.Finished))
    if np.bincount(origins[started] - NO_EVENT).max(initial=0) > 1:  # requests share an id
        return True
    responses = np.full(never + 1, never)  # by origin, the event that ends the request
    responses[origins[finished]] = finished
    has_later_event = (np.arange(never) > responses[origins[:-1]]).any()
    return bool(has_later_event or (responses[_origins_at_work(recording)] < never).any())


def untraced_workers(recording: Events) -> list[str]:
    """Return the processes that consume a request's messages but publish without its id.

    They call `Queue.receive` without `Delivery.context`, which makes journeys end too early.
    """
    if request.Started.event_name not in recording.counts:
        return []
    published = recording.frame(queue.Published, ["message_id", "correlation_id"])
    has_id = published["correlation_id"].is_not_null()
    if has_id.all():
        return []
    publishers = recording.frame(queue.Published, ["process"]).to_series().filter(~has_id)
    acknowledged = recording.frame(queue.Acknowledged, ["message_id", "process"])
    untraced = acknowledged.join(published.filter(has_id), on="message_id", how="semi")
    return sorted(set(untraced["process"].drop_nulls()) & set(publishers))


def _failed(rows: pl.DataFrame) -> pl.DataFrame:
    return filtered(rows, rows["outcome"] != "ok")


def _unhandled(recording: Events, failed: pl.DataFrame, every: pl.DataFrame) -> pl.DataFrame:
    """Return the failed sessions whose failure was not handled.

    A failure counts as handled if the request or delivery that started the session outlived it, and
    so reports an outcome itself. It also counts as handled if that work later started another part,
    such as a retry.
    """
    # A session that is the only part of its journey has already failed it, as its first part.
    if len(failed):
        sizes = np.bincount(every["origin"].to_numpy())
        failed = filtered(failed, sizes[failed["origin"].to_numpy()] > 1)
    if failed.is_empty():
        return failed
    origins = origins_of(recording)

    def with_anchors(rows: pl.DataFrame) -> pl.DataFrame:
        return rows.with_columns(anchor=origins.anchors_before(rows["opened"].to_numpy()))

    related = with_anchors(every.join(failed, on="origin", how="semi"))
    answers = pl.DataFrame({"opened": sequences(recording, queue.Acknowledged, queue.Rejected)})
    answers = with_anchors(parts.with_origins(recording, answers))
    reactions = pl.concat(
        [
            related.select("origin", "anchor", reaction="opened"),
            related.select("origin", anchor="opened", reaction="sequence"),
            answers.select("origin", "anchor", reaction="opened"),
        ]
    )
    keys = ["origin", "anchor"]
    last = reactions.group_by(keys).agg(pl.max("reaction"))
    return (
        with_anchors(failed)
        .join(last, on=keys, how="left", maintain_order="left")
        .filter(pl.col("reaction") <= pl.col("sequence"))
        .select(*parts.SCHEMA)
    )


def _lost_for_good(to_agents: pl.DataFrame, every: pl.DataFrame) -> pl.DataFrame:
    """Return the lost messages after which no part started, and no other message was handled."""
    if (lost := _failed(to_agents)).is_empty():
        return lost
    handled = to_agents.filter(outcome="ok").select("origin", opened="sequence")
    # A reply that is no longer needed, as after a second try or a hedge, is no failure in itself.
    lost = lost.filter((pl.col("error") != "request_over").any().over("origin"))
    if lost.is_empty():
        return lost
    last = (
        pl.concat([every["origin", "opened"], handled])
        .group_by("origin")
        .agg(last=pl.max("opened"))
    )
    return (
        lost.join(last, "origin", maintain_order="left")
        .filter(pl.col("last") < pl.col("sequence"))
        .drop("last")
    )


def _first_parts(recording: Events, rows: pl.DataFrame) -> pl.DataFrame:
    origins, opened = rows["origin"].to_numpy(), rows["opened"].to_numpy()
    first_events = np.full(len(recording), len(recording))
    np.minimum.at(first_events, origins, opened)
    firsts = np.flatnonzero(opened == first_events[origins])
    order = or_null(firsts[opened[firsts].argsort(kind="stable")])
    return pl.DataFrame([column.rechunk()[order] for column in rows])


def _last_parts(recording: Events, every: pl.DataFrame) -> pl.DataFrame:
    """Return the `sequence` and `time` of the end of each journey that has no unfinished part."""
    never = len(recording)
    origins, ends = every["origin"].to_numpy(), every["sequence"].fill_null(never).to_numpy()
    last_events = np.zeros(never, np.int64)
    np.maximum.at(last_events, origins, ends)
    last_events[_origins_at_work(recording)] = never
    is_last = (ends == last_events[origins]) & (ends < never)
    return filtered(every["origin", "sequence", "time"], is_last)


def _origins_at_work(recording: Events) -> np.ndarray:
    """Return the origins of the journeys for which a process was still running at the end."""
    if not recording.facts.busy_ids:
        return np.empty(0, np.int64)
    events = events_with_ids(recording, pl.Series(recording.facts.busy_ids))
    firsts = events.unique("correlation_id", keep="first")
    return np.asarray(origins_of(recording).of_events[firsts["sequence"].to_numpy()])


def _with_columns_of_work(recording: Events, rows: pl.DataFrame) -> pl.DataFrame:
    has_ended = pl.col("sequence").is_not_null()
    # For a single-part journey, use the request's duration, since subtracting times is inexact.
    is_plain = pl.col("sequence") == pl.col("answered")
    return rows.select(
        "sequence",
        "start",
        "time",
        duration=pl.when(is_plain)
        .then("response_time")
        .otherwise(pl.col("time") - pl.col("start")),
        outcome=pl.when(has_ended).then(pl.col("outcome").fill_null("ok")),
        error=pl.when(has_ended).then("error"),
        service="client",
        correlation_id=_ids_of(recording, rows["origin"]),
        client="client",
        response_time="response_time",
        failed_in="failed_in",
        origin="origin",
    )


def _ids_of(recording: Events, events: pl.Series) -> pl.Series:
    if (in_memory := recording._in_memory) is not None:
        return in_memory.spine(["correlation_id"], events.to_numpy()).to_series()
    return recording.lazy().select("correlation_id").collect().to_series().gather(events)
