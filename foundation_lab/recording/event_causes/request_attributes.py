"""Finds the request behind a row of simulated work, and with it the row's attributes.

Most rows have the correlation id of their request. Two kinds do not, and are matched through the
origin of their journey: a session has an id of its own, and a message ends with the id of its
consumer, which may be handling a whole batch. Work that no request caused has no attributes.
A request may also give a part of its work another id; see `_renamed`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.event_causes.origins import ANSWERS, NO_EVENT, origins_of, sequences
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.storage.row_numbers import ends_of_chains
from foundation_lab.telemetry.events import coordination, queue, request

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.event import Event

_ID: Final = "correlation_id"
_MESSAGE: Final = "message_id"


def is_described(run: Events) -> bool:
    """Return whether any workload of a run has attributes."""
    return request.Described.event_name in whole_run(run).counts


def described_texts(run: Events, rows: pl.DataFrame) -> pl.Series:
    """Return the attributes of calls or other work, finished or not, as JSON text or null."""
    whole = whole_run(run)
    texts = _looked_up(rows[_ID], _by_id(whole))
    if (messages := _messages_of(run, rows)) is None:
        return texts
    return _looked_up(messages, _by_message(whole)).zip_with(messages.is_not_null(), texts)


def _messages_of(run: Events, rows: pl.DataFrame) -> pl.Series | None:
    """Return the id of the queue message that each row is about, unless none is."""
    if _MESSAGE in rows and "work" in rows and (rows["work"] == "messages").all():
        return rows[_MESSAGE]
    if "parent" not in rows or queue.Delivered.event_name not in run.counts:
        return None
    answers = pl.concat(run.frame(event, ["sequence", _MESSAGE]) for event in ANSWERS)
    calls = rows.select(pl.col("sequence").cast(pl.Int64))
    return calls.join(answers, "sequence", "left", maintain_order="left")[_MESSAGE]


def _looked_up(keys: pl.Series, table: pl.DataFrame) -> pl.Series:
    wanted = keys.cast(pl.String).to_frame("key")
    return wanted.join(table, "key", "left", maintain_order="left")["attributes"]


@once_per_recording
def _by_id(run: Events) -> pl.DataFrame:
    requests = _described(run).select(key=pl.col(_ID).cast(pl.String), attributes="attributes")
    openings = (coordination.Started, coordination.Waited)
    sessions = [_by_origin(run, each, _ID) for each in openings if each.event_name in run.counts]
    return pl.concat([requests, *sessions]).unique("key", keep="first")


@once_per_recording
def _by_message(run: Events) -> pl.DataFrame:
    return _by_origin(run, queue.Published, _MESSAGE).unique("key", keep="first")


def _by_origin(run: Events, event: type[Event], key: str) -> pl.DataFrame:
    """Return a field of some events as `key`, with the `attributes` of their journeys."""
    origins = origins_of(run).of_events
    own, requests = (
        rows.with_columns(origin=origins[rows["sequence"].to_numpy()])
        for rows in (run.frame(event, ["sequence", key]), _described(run))
    )
    found = own.join(requests["origin", "attributes"], "origin", maintain_order="left")
    return found.select(key=pl.col(key).cast(pl.String), attributes="attributes")


@once_per_recording
def _described(run: Events) -> pl.DataFrame:
    """Return the last description of each request, also for the ids that it gave to its work."""
    rows = run.frame(request.Described, ["sequence", _ID, "attributes"]).drop_nulls(_ID)
    latest = rows.unique(_ID, keep="last", maintain_order=True)
    requests = latest.with_columns(pl.col(_ID, "attributes").cast(pl.String))
    return pl.concat([requests, *_renamed(run, requests)])


def _renamed(run: Events, requests: pl.DataFrame) -> Iterator[pl.DataFrame]:
    """Yield rows like those of `requests` for the ids that took the place of theirs.

    In ``with span("order", correlation_id=order)``, the chain of causes leaves the request's id and
    returns to it. One that never returns is background work, such as a poller that serves everyone,
    unless the request failed or is still in flight. An id with several descriptions gets none.
    """
    origins = origins_of(run)
    own = origins.of_events
    described = requests.select("attributes", request=own[requests["sequence"].to_numpy()])
    is_of_request = np.isin(own, described["request"].to_numpy())
    is_other = ~is_of_request & (own != NO_EVENT)
    if not is_other.any():
        return
    # For each event under another id, this is the event at which its chain left a request.
    left = ends_of_chains(np.where(is_other, origins.causes, np.arange(len(own))))
    before = origins.causes[is_of_request]
    returned = left[before][is_other[before] & (own[left[before]] == own[is_of_request])]
    ends = run.frame(request.Finished, ["sequence", "outcome"])
    succeeded = own[ends.filter(outcome="ok")["sequence"].to_numpy()]
    is_awaited = is_other & (np.isin(left, returned) | ~np.isin(own[left], succeeded))
    is_awaited &= ~np.isin(own, own[sequences(run, request.Started)])  # other requests have none
    pairs = pl.DataFrame({"sequence": own[is_awaited], "request": own[left[is_awaited]]}).unique()
    found = pairs.join(described, "request").unique(["sequence", "attributes"])
    ids = run.lazy().select(pl.col("sequence").cast(pl.Int64), pl.col(_ID).cast(pl.String))
    unanimous = found.filter(pl.col("sequence").is_unique()).cast({"sequence": pl.Int64})
    rows = ids.join(unanimous.lazy(), "sequence").drop_nulls(_ID).sort("sequence").collect()
    yield rows.select(requests.columns).cast(requests.schema)
