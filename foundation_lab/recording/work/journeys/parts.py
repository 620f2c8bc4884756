"""The parts of journeys: requests, queue messages, sessions and messages between agents.

Each function returns the columns in `SCHEMA`, with one row per part, whether finished or not.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.event_causes.origins import origins_of
from foundation_lab.recording.sessions.table import timeline_of
from foundation_lab.recording.storage.columnwise import conformed, empty, filtered
from foundation_lab.recording.storage.row_numbers import or_null, rows_of
from foundation_lab.recording.work.rows import unread_queues, with_ends_of_messages, with_failures
from foundation_lab.telemetry.events import coordination, queue, request

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

SCHEMA: Final = {
    "origin": pl.Int64,
    "name": pl.String,
    "opened": pl.Int64,
    "start": pl.Float64,
    "sequence": pl.Int64,
    "time": pl.Float64,
    "duration": pl.Float64,
    "outcome": pl.String,
    "error": pl.String,
}
"""The columns of a part.

`name` is the client, queue, protocol or service. `opened` and `sequence` are the events that start
and end the part. The columns from `sequence` onwards are null until it has ended.
"""

_END: Final = {name: SCHEMA[name] for name in ("sequence", "time", "duration", "outcome", "error")}
_MESSAGE_ID: Final = {"message_id": pl.String}


def requests(recording: Events) -> pl.DataFrame:
    """Return the requests of clients."""
    starts = request_starts(recording)
    ends = recording.frame(
        request.Finished, ["sequence", "time", "client", "duration", "outcome", "error"]
    )
    ends = with_origins(recording, ends, "sequence")
    if np.bincount(starts["origin"].to_numpy()).max(initial=0) <= 1:
        rows = starts.hstack(aligned(ends[["origin", *_END]], starts["origin"]))
    else:  # a request was made within another one
        rank, keys = pl.int_range(pl.len()).over("origin", "client"), ["origin", "client", "rank"]
        starts, ends = starts.with_columns(rank=rank), ends.with_columns(rank=rank)
        rows = starts.join(ends, on=keys, how="left", maintain_order="left")
    return conformed(rows, SCHEMA, name=rows["client"])


def request_starts(recording: Events) -> pl.DataFrame:
    """Return only the `origin`, `opened`, `start` and `client` of the `requests`."""
    opened, start, client = recording.frame(request.Started, ["sequence", "time", "client"])
    return with_origins(
        recording, pl.DataFrame({"opened": opened, "start": start, "client": client})
    )


def messages(recording: Events) -> pl.DataFrame:
    """Return the queue messages, with an additional `message_id` column.

    A dead-lettered message has failed unless it was redriven. Dead letters that no consumer reads
    are not waited for.
    """
    if queue.Published.event_name not in recording.counts:
        return empty(SCHEMA | _MESSAGE_ID)
    stamps = ["message_id", "sequence", "time", "age"]
    succeeded = [recording.frame(event, stamps) for event in (queue.Acknowledged, queue.Redriven)]
    dropped = recording.frame(queue.Dropped, [*stamps, "reason"])
    if len(dead := recording.frame(queue.DeadLettered, [*stamps, "reason"])):
        is_redriven = dead["sequence"].is_in(redriven_letters(recording).implode())
        succeeded.append(filtered(dead, is_redriven))
        dead = filtered(dead, ~is_redriven)
    schema = _END | _MESSAGE_ID
    ends = [empty(schema)]
    ends += [
        conformed(rows, schema, duration=rows["age"], outcome="ok")
        for rows in succeeded
        if len(rows)
    ]
    ends += [
        conformed(with_failures(rows), schema, duration=rows["age"])
        for rows in (dropped, dead)
        if len(rows)
    ]
    rows = message_starts(recording).join(
        pl.concat(ends), on="message_id", how="left", maintain_order="left"
    )
    return rows[[*SCHEMA, "message_id"]]


def message_starts(recording: Events) -> pl.DataFrame:
    """Return only the `origin`, `opened`, `start`, `name` and `message_id` of the `messages`."""
    rows = recording.frame(queue.Published, ["message_id", "service_id", "sequence", "time"])
    rows.columns = ["message_id", "name", "opened", "start"]
    if unread := unread_queues(recording):
        rows = rows.filter(~pl.col("name").is_in(unread))
    return with_origins(recording, rows)


def sessions(recording: Events) -> pl.DataFrame:
    """Return the sessions of agents."""
    starts = coordination.Started.event_name, coordination.PeerStarted.event_name
    if recording.counts.keys().isdisjoint(starts):
        return empty(SCHEMA)
    rows = with_origins(recording, timeline_of(recording))
    return conformed(rows, SCHEMA, name=rows["protocol"])


def agent_messages(recording: Events) -> pl.DataFrame:
    """Return the messages sent to agents outside sessions, each named after its receiver."""
    session_ids = recording.frame(coordination.MessageSent, ["session_id"]).to_series()
    if not session_ids.has_nulls() and (session_ids != "").all():
        return empty(SCHEMA)
    sent = (
        recording.frame(
            coordination.MessageSent, ["message_id", "sequence", "time", "to", "session_id"]
        )
        .filter(pl.col("session_id").fill_null("") == "")
        .rename({"to": "name", "sequence": "opened", "time": "start"})
    )
    return with_ends_of_messages(recording, with_origins(recording, sent)).select(*SCHEMA)


def with_origins(recording: Events, rows: pl.DataFrame, event: str = "opened") -> pl.DataFrame:
    """Add an `origin` column, looked up from the `event` column, and drop rows without one."""
    origins = pl.Series("origin", origins_of(recording).of_events[rows[event].to_numpy()])
    rows, is_known = rows.hstack([origins]), origins >= 0
    return rows if is_known.all() else filtered(rows, is_known)


def aligned(rows: pl.DataFrame, origins: pl.Series) -> pl.DataFrame:
    """Reorder `rows` to match `origins`, filling gaps with nulls. A join is much slower."""
    positions = or_null(rows_of(origins.to_numpy(), rows["origin"].to_numpy()))
    return pl.DataFrame([column.rechunk()[positions] for column in rows if column.name != "origin"])


def redriven_letters(recording: Events) -> pl.Series:
    """Return the ``dead_lettered`` events whose messages were later redriven."""
    redriven = recording.frame(queue.Redriven, ["message_id"])
    if redriven.is_empty():
        return pl.Series(dtype=pl.Int64)
    letters = recording.frame(queue.Published, ["message_id", "sequence"])
    published = letters.join(redriven, on="message_id", how="semi")["sequence"]
    return pl.Series(origins_of(recording).anchors_before(published.to_numpy()))
