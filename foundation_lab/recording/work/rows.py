"""The rows of each kind of work of this package, as they follow from its events.

Each function returns the work that has ended and the work that is still open, which has no
`outcome`, in one frame.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.sessions.table import TOO_LATE
from foundation_lab.recording.storage.columnwise import conformed, constant
from foundation_lab.recording.work.deliveries import deliveries_of
from foundation_lab.recording.work.stores import as_changes_of_slots
from foundation_lab.telemetry.events import coordination, model, queue, request, simpy

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

CORE: Final = {
    "sequence": pl.Int64,
    "start": pl.Float64,
    "time": pl.Float64,
    "duration": pl.Float64,
    "outcome": pl.String,
    "error": pl.String,
    "service": pl.String,
    "correlation_id": pl.String,
}
"""The columns that every kind of work has; `Recording.work` describes them."""

TIME_UNIT: Final = "time_unit"
"""The column that only the work of a SimPy model has, whose times are not seconds."""

_ENDS_OF_A_USE: Final = {
    "released": "ok",
    "preempted": "cancelled",
    "withdrawn": "cancelled",
    "declined": "cancelled",
}
"""The outcome of the use of a resource, by the last change of its request."""

_MESSAGE: Final = CORE | {"message_id": pl.String, "consumer": pl.String}

_EXPORT_DELAY: Final = 5.0
"""The seconds for which OpenTelemetry's SDKs hold spans back by default. The last spans of a
consumer may be missing from the files for that reason alone."""


def with_core(rows: pl.DataFrame) -> pl.DataFrame:
    """Return rows that begin with the columns of `CORE`; those that they lack are null."""
    return conformed(rows, CORE).hstack([column for column in rows if column.name not in CORE])


def unfinished_requests(recording: Events) -> pl.DataFrame:
    """Return the requests of clients that have not ended."""
    times, clients, ids = _unanswered_starts(recording)
    known = {"start": times, "service": clients, "correlation_id": ids, "client": clients}
    return conformed(pl.DataFrame(known), CORE | {"client": pl.String})


@once_per_recording
def _unanswered_starts(recording: Events) -> pl.DataFrame:
    """Return the time, the client and the id of each request that has a start, but no end."""
    events = request.Started.event_name, request.Finished.event_name
    started, finished = (recording.counts.get(name, 0) for name in events)
    if started and finished and recording._in_memory is not None:
        lone = recording._in_memory.without_same_emitter(*events)
        if len(lone) == started - finished:  # each request had an emitter of its own
            return lone
    starts = recording.frame(request.Started, ["time", "client", "correlation_id"])
    if not started:
        return starts
    ends = recording.frame(request.Finished, ["time", "duration", "client", "correlation_id"])
    if starts["correlation_id"].drop_nulls().n_unique() == started:
        lone = starts.join(ends, on="correlation_id", how="anti", maintain_order="left")
        if len(lone) == started - finished:
            return lone
    # Ids may be missing or shared, so each end takes the nearest start of its client.
    answered = (
        ends.select("client", began=pl.col("time") - pl.col("duration").fill_null(0))
        .sort("began")
        .join_asof(
            starts,
            left_on="began",
            right_on="time",
            by="client",
            strategy="nearest",
            check_sortedness=False,
        )
        .group_by("client", "time")
        .len("ends")
    )
    counted = starts.join(answered, on=["client", "time"], how="left", maintain_order="left")
    is_surplus = pl.int_range(pl.len()).over("client", "time") >= pl.col("ends").fill_null(0)
    return counted.filter(is_surplus).drop("ends").tail(max(started - finished, 0))


def delays(recording: Events, waiting: pl.DataFrame) -> pl.Series:
    """Return the delay with which each of some messages was published, or its spans exported."""
    if queue.Published.event_name not in recording.counts:
        return pl.repeat(_EXPORT_DELAY, len(waiting), eager=True)
    published = recording.frame(queue.Published, ["message_id", "delay"])
    if not published["delay"].to_numpy().any():
        return constant(0.0, pl.Float64, len(waiting))
    published = published.unique("message_id")
    return waiting.join(published, on="message_id", how="left", maintain_order="left")["delay"]


def messages(recording: Events) -> pl.DataFrame:
    """Return the messages of queues, each from its publication to its acknowledgement.

    A message that a queue refused has failed, and so has one that it gave up. The dead letter that
    such a message becomes is work again only if a consumer reads the dead letters.
    """
    shared = ["sequence", "time", "correlation_id", "service_id"]
    timed = [*shared, "message_id", "age"]

    def ends(rows: pl.DataFrame, duration: str, **given: object) -> pl.DataFrame:
        given |= {"start": rows["time"] - rows[duration], "duration": rows[duration]}
        return conformed(rows, _MESSAGE, service=rows["service_id"], **given)

    parts = [ends(recording.frame(queue.Acknowledged, [*timed, "consumer"]), "age", outcome="ok")]
    for event in (queue.DeadLettered, queue.Dropped):
        if event.event_name in recording.counts:
            given_up = recording.frame(event, [*timed, "reason"])
            parts.append(ends(with_failures(given_up), "age"))
    if len(refused := recording.frame(queue.Refused, [*shared, "outcome", "error", "duration"])):
        parts.append(ends(refused, "duration"))

    redriven = recording.frame(queue.Redriven, ["message_id"])
    gone = pl.concat([rows["message_id"] for rows in (*parts, redriven)])
    published = recording.frame(queue.Published, [*shared, "message_id"])
    waiting = published.join(gone.to_frame(), on="message_id", how="anti", maintain_order="left")
    known = {"start": waiting["time"], "service": waiting["service_id"]}
    every = pl.concat([*parts, conformed(waiting, _MESSAGE, sequence=None, time=None, **known)])
    if unread := unread_queues(recording):
        every = every.filter(~pl.col("service").is_in(unread))

    # A handler that outlasted the visibility timeout may acknowledge while a copy is buffered.
    delivered = deliveries_of(whole_run(recording)).join(
        every.select("message_id", ended="time"), "message_id", maintain_order="left"
    )
    waited = (pl.min_horizontal("began", "ended") - pl.col("time")).clip(0) + pl.col("wait")
    deliveries = delivered.group_by("message_id").agg(
        deliveries=pl.len().cast(pl.Int64),
        wait=pl.when(pl.col("handled").is_not_null().any()).then(waited.sum()),
    )
    every = every.join(deliveries, on="message_id", how="left", maintain_order="left")
    return every.with_columns(pl.col("deliveries").fill_null(0))


def with_failures(given_up: pl.DataFrame) -> pl.DataFrame:
    """Add `outcome` and `error` to the events of dropped or dead-lettered messages."""
    outcome = pl.when(reason="expired").then(pl.lit("timeout")).otherwise(pl.lit("error"))
    return given_up.with_columns(outcome=outcome, error="reason")


def unread_queues(recording: Events) -> tuple[str, ...]:
    """Return the dead-letter queues that no consumer read."""
    if recording.facts.whole_run is not None and not recording.facts.files:
        return recording.facts.whole_run.unread_queues
    if queue.DeadLettered.event_name not in recording.counts:
        return ()
    targets = recording.frame(queue.DeadLettered, ["to"]).to_series().unique()
    read = recording.frame(queue.Delivered, ["service_id"]).to_series().unique()
    return tuple(sorted(set(targets) - set(read)))


def model_calls(recording: Events) -> pl.DataFrame:
    """Return the calls of language models; no event tells of one that is still open."""
    calls = recording.frame(model.Call)
    unwanted = ["node", "process", "cause", "question", "answer", "reason", "service_id"]
    return calls.with_columns(
        start=pl.col("time") - pl.col("duration"),
        error=pl.when(pl.col("outcome") != "ok").then("reason"),
        service="service_id",
    ).drop(unwanted, strict=False)


def resource_uses(recording: Events) -> pl.DataFrame:
    """Return the uses of SimPy resources after the warm-up, each from its request to its release.

    A store that is a pool counts as a resource.
    """
    is_counted = pl.col("start") >= (recording.facts.warm_up or -float("inf"))
    changes = as_changes_of_slots(recording.frame(simpy.ResourceChanged), recording)
    lost = changes.filter(change="lost", action="all")["resource"]
    change, time = pl.col("change"), pl.col("time")
    uses = (
        changes.filter(pl.col("action") == "request", ~pl.col("resource").is_in(lost.implode()))
        .group_by("request", maintain_order=True)
        .agg(
            pl.col("resource", "owner", "correlation_id").first(),
            pl.col("sequence", "time", "change").last(),
            start=time.filter(change == "requested").first(),
            granted=time.filter(change == "granted").last(),
        )
        .filter(change != "merged", is_counted)
    )
    has_ended = change.is_in(list(_ENDS_OF_A_USE))
    end = pl.when(has_ended).then(time)
    return uses.select(
        "start",
        "correlation_id",
        "resource",
        "owner",
        sequence=pl.when(has_ended).then("sequence"),
        time=end,
        duration=end - pl.col("start"),
        outcome=change.replace_strict(_ENDS_OF_A_USE, default=None, return_dtype=pl.String),
        error=pl.when(has_ended & (change != "released")).then(change),
        service="resource",
        wait=pl.coalesce("granted", end) - pl.col("start"),
        hold=end - pl.col("granted"),
    )


def agent_messages(recording: Events) -> pl.DataFrame:
    """Return the messages between agents, each from its sending until it was handled."""
    described = ["time", "correlation_id", "message_id", "from", "to", "type"]
    sent = recording.frame(coordination.MessageSent, described).rename({"time": "start"})
    is_late = pl.col("error") == TOO_LATE
    return with_ends_of_messages(recording, sent).with_columns(
        outcome=pl.when(is_late).then(pl.lit("cancelled")).otherwise("outcome"), service="to"
    )


def with_ends_of_messages(recording: Events, sent: pl.DataFrame) -> pl.DataFrame:
    """Add how and when each agent message ended. Of duplicates, the first handled copy counts."""
    stamps = ["message_id", "sequence", "time"]
    handled = recording.frame(coordination.MessageHandled, stamps)
    dropped = recording.frame(coordination.MessageDropped, [*stamps, "reason"])
    endings = [
        handled.with_columns(outcome=pl.lit("ok")),
        dropped.rename({"reason": "error"}).with_columns(outcome=pl.lit("error")),
    ]
    ends = pl.concat(endings, how="diagonal").unique("message_id", keep="first")
    joined = sent.join(ends, on="message_id", how="left", maintain_order="left")
    return joined.with_columns(duration=pl.col("time") - pl.col("start"))
