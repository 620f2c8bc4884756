"""Summary of requests and errors."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter, defaultdict
from functools import cached_property
from typing import ClassVar

import msgspec
import polars as pl

from foundation_lab.instants import reached
from foundation_lab.recording import calls
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.shown import shown_errors
from foundation_lab.recording.work.kinds import Work
from foundation_lab.summary.description import Description, Share, Time
from foundation_lab.summary.measures import Latency
from foundation_lab.summary.spans import with_service
from foundation_lab.telemetry import events

OUTCOMES = calls.OUTCOMES
"""The outcomes of a request, in the order of reports."""

ONLY_SUCCESSFUL = "Latencies are those of successful requests."


class Client(msgspec.Struct, frozen=True):
    """The requests of one client, with outcomes and latency as seen by the client.

    Attributes:
        name: Its name.
        started: Requests sent.
        finished: Requests that ended.
        in_flight: Requests still running at the end: started - finished; 0 if the recording has no
            start events.
        ok: Successful requests.
        error: Requests that failed.
        timeout: Requests that timed out.
        rejected: Rejected requests.
        cancelled: Cancelled requests.
        success: Success rate: `ok` / `finished`; ``None`` if no request finished.
        throughput: Finished requests per second; ``None`` if the recording has a duration of 0.
        latency: Latency of successful requests. Others are left out, because requests that are
            rejected at once would make an outage look fast.
    """

    about: ClassVar = Description(
        "Requests by client",
        "client = name, started, finished, in_flight, ok, error, timeout, rejected, cancelled, "
        "success, per second = throughput, mean = latency.mean, p50 = latency.p50, "
        "p95 = latency.p95, p99 = latency.p99, max = latency.max",
        note=ONLY_SUCCESSFUL,
    )

    name: str
    started: int
    finished: int
    in_flight: int
    ok: int
    error: int
    timeout: int
    rejected: int
    cancelled: int
    success: Share | None
    throughput: float | None
    latency: Latency


def clients(recording: Recording) -> tuple[Client, ...]:
    """Return the requests of each client, in order of the first request."""
    return _clients(*_requests(recording), _seconds(recording))


class FinishedRequests:
    """The finished requests of a recording, read once for several periods."""

    def __init__(self, recording: Recording) -> None:
        self._recording = recording

    @cached_property
    def rows(self) -> pl.DataFrame:
        """The time, client, outcome and duration of each request, sorted by time."""
        columns = ["time", "client", "outcome", "duration"]
        return calls.finished_requests(self._recording, columns)

    def between(self, start: float, end: float) -> tuple[Client, ...]:
        """Return for each client the requests that finished from `start` to before `end`.

        A period that reaches the end of the recording includes it. Starts are not counted.
        """
        times = self.rows["time"]
        last = None if reached(self._recording.horizon[1], now=end) else _rows_before(times, end)
        inside = self.rows[_rows_before(times, start) : last]
        return _clients(inside.clear(), inside, end - start)


def total(recording: Recording) -> Client:
    """Return the requests of all clients together, with the name ``all``."""
    started, finished = (frame.with_columns(client=pl.lit("all")) for frame in _requests(recording))
    found = _clients(started, finished, _seconds(recording))
    return found[0] if found else client_of("all", 0, {}, Latency(), _seconds(recording))


def work_total(work: Work) -> Client:
    """Return all work of one kind, with the name ``all``, as `total` returns the requests."""
    found, seconds = _of_work(work, pl.lit("all")), _seconds(work.recording)
    return found[0] if found else client_of("all", 0, {}, Latency(), seconds)


def work_groups(work: Work) -> tuple[Client, ...]:
    """Return the work of one kind for each client, queue, protocol, model or resource."""
    return _of_work(work, pl.col(work.kind.group).fill_null(work.kind.name))


def _of_work(work: Work, name: pl.Expr) -> tuple[Client, ...]:
    ended = work.ended.select("outcome", "duration", client=name)
    still_open = work.unfinished.with_columns(client=name)
    started = pl.concat([ended.select("client"), still_open.select("client")])
    return _clients(started, ended, _seconds(work.recording))


def _requests(recording: Recording) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return the started and the finished requests."""
    return (
        recording.frame(events.request.Started, ["client"]),
        calls.finished_requests(recording, ["client", "outcome", "duration"]),
    )


def _rows_before(times: pl.Series, edge: float) -> int:
    return bisect_left(times, 1, key=lambda time: int(reached(edge, now=time)))


def _seconds(recording: Recording) -> float:
    begin, end = recording.horizon
    return end - begin


def _clients(started: pl.DataFrame, finished: pl.DataFrame, seconds: float) -> tuple[Client, ...]:
    # Frames are split instead of grouped, because a query costs as much as 50 simulated requests.
    sent = {part["client"][0]: part.height for part in started.partition_by("client")}
    ended: dict[str, Counter[str]] = defaultdict(Counter)
    latency = {}
    for part in finished.partition_by("client", "outcome"):
        name, outcome = part["client"][0], part["outcome"][0]
        ended[name]["finished"] += part.height
        if outcome in OUTCOMES:
            ended[name][outcome] = part.height
        if outcome == "ok":
            latency[name] = Latency.of(part["duration"])
    return tuple(
        client_of(
            name, sent.get(name, 0), ended.get(name, {}), latency.get(name, Latency()), seconds
        )
        for name in dict.fromkeys((*sent, *ended))
    )


def client_of(
    name: str, started: int, ended: dict[str, int], latency: Latency, seconds: float
) -> Client:
    """Return the summary of a client.

    `ended` has the number of requests that ended in total, as ``finished``, and by outcome.
    `seconds` is the duration of the recording; the other arguments are fields of `Client`.
    """
    finished = ended.get("finished", 0)
    counts = {outcome: ended.get(outcome, 0) for outcome in OUTCOMES}
    return Client(
        name=name,
        started=started,
        finished=finished,
        in_flight=max(0, started - finished),
        **counts,
        success=counts["ok"] / finished if finished else None,
        throughput=finished / seconds if seconds > 0 else None,
        latency=latency,
    )


# -- Errors ----------------------------------------------------------------------------------------


ERROR_FIELDS = ("error", "final_error")
"""The fields of events that contain the name of an error."""


class Failure(msgspec.Struct, frozen=True):
    """The occurrences of one error in one event of one emitter.

    Attributes:
        event: The name of the event.
        service: The emitter: a service, client or agent; ``None`` if the event has none.
        error: The name of the error.
        count: Number of occurrences.
        first: Time of the first occurrence, in virtual seconds.
        last: Time of the last occurrence.
    """

    about: ClassVar = Description(
        "Errors",
        "error, emitter = service, event, count, first, last",
        note="An error that passes through several services counts once in each.",
    )

    event: str
    service: str | None
    error: str
    count: int
    first: Time
    last: Time


class Failures(msgspec.Struct, frozen=True):
    """The errors of a recording.

    An error that propagates through several services counts once in each.

    Attributes:
        groups: The most frequent groups, in descending order.
        other_groups: Number of other groups.
        other_count: Number of errors in the other groups.
        types: Number of occurrences by type of error, in descending order. An error is reported by
            each service that it passes through, so this is the count of the event name that
            reported the type most often.
    """

    groups: tuple[Failure, ...]
    other_groups: int
    other_count: int
    types: dict[str, int] = {}


def failures(recording: Recording, most: int = 50) -> Failures:
    """Return the errors of a recording in at most `most` groups, by event, emitter and name.

    Errors are events whose text field ``error`` or ``final_error`` is not null. Imported calls
    that count as ``ok``, such as a server's 404, are not errors, although they keep their status.
    """
    parts = [part for name in recording.counts if (part := _errors(recording, name)) is not None]
    if not parts:
        return Failures((), 0, 0)
    grouped = (
        pl.concat(parts)
        .group_by("event", "service", "error")
        .agg(
            count=pl.len(),
            first=pl.col("time").min(),
            last=pl.col("time").max(),
            sequence=pl.col("sequence").min(),
        )
        .sort("count", "sequence", descending=[True, False])
        .drop("sequence")
    )
    rest = grouped.slice(most)
    groups = tuple(Failure(**row) for row in grouped.head(most).iter_rows(named=True))
    types = (
        grouped.group_by("error", "event")
        .agg(pl.col("count").sum())
        .group_by("error")
        .agg(pl.col("count").max())
        .sort("count", "error", descending=[True, False])
    )
    return Failures(groups, rest.height, int(rest["count"].sum()), dict(types.iter_rows()))


def _errors(recording: Recording, event: str) -> pl.DataFrame | None:
    """Return the errors in the events of one name; ``None`` if there are none."""
    schema = recording.schema(event)
    field = next((name for name in ERROR_FIELDS if schema.get(name) == pl.String), None)
    if field is None:
        return None
    columns = ["sequence", "time", field]
    if recording.facts.files and "outcome" in schema:
        errors = _failed_calls(recording, event, field).select("service", *columns)
    elif "service" in schema:  # events without a class name their emitter only here
        errors = recording.frame(event, ["service", *columns])
    else:
        errors = with_service(recording, event, columns)
    errors = errors.drop_nulls(field).rename({field: "error"})
    return errors.with_columns(shown_errors(errors["error"], recording.facts), event=pl.lit(event))


def _failed_calls(recording: Recording, event: str, field: str) -> pl.DataFrame:
    """Return the imported calls that failed; the others may not fit into the memory."""
    has_failed = pl.col("outcome").ne_missing("ok") & pl.col(field).is_not_null()
    rows = recording.lazy_table(event).filter(has_failed).select("sequence", "service", field)
    failed = rows.collect(engine="streaming")
    is_wanted = pl.col("sequence").is_in(failed["sequence"].implode())
    times = recording.lazy().filter(is_wanted).select("sequence", "time")
    return failed.join(times.collect(engine="streaming"), on="sequence", maintain_order="left")
