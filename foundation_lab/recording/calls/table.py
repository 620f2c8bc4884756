"""Calls: one row for each completed call of a client or service, and the requests still open.

Many events complete a call: those of requests, retry attempts, backends and others. Each declares
this in its `call_part`. This module combines them into the frame that analyses of latency, errors
and traffic start from. Waiting for a connection of a pool is a call of the pool. Faults, alerts,
health checks and the holding times of connections are not calls.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab import errors
from foundation_lab.output.memory import free_bytes
from foundation_lab.recording.cache.remembered import forget, if_remembered, remembered
from foundation_lab.recording.calls.roles import call_parts, has_role, kinds_with_role, leaf_kinds
from foundation_lab.recording.event_causes.parents import enclosing_calls, spans_of
from foundation_lab.recording.manifest.followed_work import ItemFailure
from foundation_lab.recording.storage.columnwise import conformed, constant, empty
from foundation_lab.recording.storage.row_numbers import or_null
from foundation_lab.telemetry.call_parts import FROM_FIELDS
from foundation_lab.telemetry.event import NAMESPACE, SUBJECT_FIELDS, catalogue
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from foundation_lab.recording.events import Events
    from foundation_lab.telemetry.call_parts import CallPart
    from foundation_lab.telemetry.record import Record


SCHEMA: Final = {
    "sequence": pl.Int64,
    "start": pl.Float64,
    "time": pl.Float64,
    "service": pl.String,
    "kind": pl.String,
    "client": pl.String,
    "operation": pl.String,
    "outcome": pl.String,
    "error": pl.String,
    "duration": pl.Float64,
    "attempt": pl.Int64,
    "correlation_id": pl.String,
    "parent": pl.Int64,
}
"""The columns of the frame; `Recording.calls` describes them."""

ROOT_COLUMNS: Final = {"root_error": pl.String, "root_service": pl.String}
"""The columns that follow them; `Recording.requests` describes them."""

_FROM_EVENT: Final = {name: SCHEMA[name] for name in SCHEMA if name not in {"client", "parent"}}
"""The columns that follow from the event that completes a call."""

_NUMBERS: Final = ("sequence", "start", "time", "duration")
_LABELS: Final = ("service", "kind", "outcome")
_COMPACT: Final = [*_NUMBERS, *_LABELS, "correlation_id", "parent"]

_OUTCOME_OF_ERROR: Final = {
    name: each.outcome
    for name, each in vars(errors).items()
    if isinstance(each, type) and issubclass(each, errors.ServiceError)
} | {"TimeoutError": "timeout", "Interrupt": "cancelled", "Eviction": "cancelled"}
"""The outcomes of failed calls by error name; ``error`` for all other names."""

IMPORTED: Final = ("foundation.request.finished", "call.finished")
"""The events that complete a call in imported recordings; see `foundation_lab.formats.schema`."""

_SORT: Final = ("service", "kind")
"""The columns that distinguish imported requests from the spans of consumers."""

_STARTED: Final = "foundation.request.started"
_FINISHED: Final = "foundation.request.finished"
_OF_CLIENTS: Final = frozenset({_STARTED, _FINISHED})

_BYTES: Final = 300
"""The memory for loading one imported call."""


_ALWAYS_FREE: Final = 100e6
"""For fewer bytes, the system is not asked."""


def calls_of(recording: Events, all_of: dict[str, CallPart] | None = None) -> pl.DataFrame:
    """Return the calls of a recording; see `Recording.calls`.

    Given `all_of` some events, return their calls, including those that passed a gate at once.
    """
    if _imported(recording):
        _require_memory(imported_calls(recording))
        return lazy_calls_of(recording).collect()
    parts = all_of or call_parts(recording)
    frames = [
        frame if all_of else _traced(frame, part)
        for name, part in parts.items()
        if part.completes
        for frame in _completed_by(recording, name, part)
    ]
    if not frames:
        return pl.DataFrame(schema=SCHEMA)
    calls = _merged(frames)
    if recording.facts.exact_parents:
        calls = _with_spans(recording, calls, parts)
    else:
        calls = calls.with_columns(enclosing_calls(calls))
    return calls.hstack([clients_of(recording, calls)])[[*SCHEMA]]


def call_ends() -> list[StoredName]:
    """Return the names of all events that complete a call, including those of users' classes."""
    # A handler takes a plain string for a pattern, and would compare each with the whole catalogue.
    return [StoredName(name) for name, part in catalogue.call_parts().items() if part.completes]


def failure_of_call(end: Record) -> ItemFailure | None:
    """Return the outcome and error of the call that an event completes, unless it succeeded."""
    part: Any = catalogue[end.name].call_part
    error = str(part.error or end.get(part.fields.get("error", "error")) or "")
    outcome = part.outcome or end.get(part.fields.get("outcome", "outcome"))
    if outcome is None:
        outcome = _OUTCOME_OF_ERROR.get(error, "error") if error else "ok"
    return None if outcome == "ok" else ItemFailure(str(outcome), error)


def has_calls(recording: Events) -> bool:
    """Return whether `Recording.calls` has a row. A finished request shows that at no cost."""
    return _FINISHED in recording.counts or not recording.calls.is_empty()


def may_have_operations(recording: Events) -> bool:
    """Return False if no call has an `operation`, without building `Recording.calls`."""
    return bool(_imported(recording)) or any(
        rows["operation"].count() for rows in _stated_operations(recording)
    )


def operations_of(recording: Events) -> pl.DataFrame:
    """Return `sequence` and `operation` of the calls that have one, without building all calls.

    It may include calls that passed a gate at once, which `Recording.calls` leaves out.
    """
    if recording._calls is not None or _imported(recording):
        return recording.calls["sequence", "operation"].drop_nulls()
    none = empty(SCHEMA)["sequence", "operation"]
    return pl.concat([none, *_stated_operations(recording)], rechunk=True).drop_nulls()


def compact_calls(recording: Events, *, keep: bool = True) -> pl.DataFrame:
    """Return the rows of `Recording.calls` in a third of the memory, for statistics.

    There is no client, operation, attempt or error. The labels may be categorical, and
    `correlation_id` may be a number that stands for the id. Pass `keep=False` if the run is
    unlikely to need the table again.
    """
    parts = call_parts(recording)
    is_traceable = recording.facts.exact_parents and not _imported(recording)
    if (
        recording._calls is not None
        or not is_traceable
        or not any(part.completes for part in parts.values())
    ):
        return recording.calls[_COMPACT]
    calls: pl.DataFrame | None = if_remembered(recording, compact_calls)
    if calls is None:
        calls = _with_spans(recording, _merged(list(_compact_batches(recording, parts))), parts)
    if keep:
        remembered(recording, compact_calls, lambda: calls, for_any_facts=True)
    return calls


def forget_compact_calls(recording: Events) -> None:
    """Free the `compact_calls`, before `Recording.calls` replaces them."""
    forget(recording, compact_calls)


def clients_of(recording: Events, calls: pl.DataFrame, dtype: Any = pl.String) -> pl.Series:
    """Return the client of the request that each simulated call belongs to, or null."""
    started = recording.frame(
        StoredName(_STARTED), ["sequence", "correlation_id", "client"]
    ).drop_nulls()
    return started["client"].cast(dtype)[first_with_same_id(recording, calls, started)]


def first_with_same_id(recording: Events, rows: pl.DataFrame, others: pl.DataFrame) -> pl.Series:
    """Return for each row the index of the first of `others` with its correlation id, or null.

    Both frames have the `sequence` and the `correlation_id` of events of the recording.
    """
    if (in_memory := recording._in_memory) is not None:  # several times faster than a join
        sequences = (each["sequence"].to_numpy() for each in (rows, others))
        found = pl.Series("index", in_memory.first_with_same_id(*sequences))
        return found.cast(pl.get_index_type(), strict=False)
    key = "correlation_id"
    firsts = others.select(key).with_row_index().unique(key, keep="first")
    return rows.select(key).join(firsts, on=key, how="left", maintain_order="left")["index"]


def calls_without_clients(recording: Events) -> pl.DataFrame:
    """Return the `compact_calls` of services; only a `parent` that is among them is reliable.

    If no service can contain a call of another, this skips the costly search for parents.
    """
    parts = {name: part for name, part in call_parts(recording).items() if name not in _OF_CLIENTS}
    if not recording.facts.exact_parents or any(part.place != "whole" for part in parts.values()):
        is_client = pl.col("kind").is_in(kinds_with_role(recording, "client"))
        return compact_calls(recording).filter(~is_client.fill_null(value=False))
    if not parts:
        return empty(SCHEMA)[_COMPACT]
    calls = pl.concat(_compact_batches(recording, parts))
    return calls.with_columns(parent=pl.lit(None, pl.Int64))


def callers_of(recording: Events, work: pl.DataFrame, calls: pl.DataFrame) -> pl.DataFrame:
    """Return the `parent` of work that is no call: the innermost one of its request at the time.

    `work` has a `sequence`, a `correlation_id`, a `start`, and the event that `opened` it.
    """
    runs_code = pl.any_horizontal(
        has_role(role, recording) for role in ("client", "server", "wrapper", "consumer")
    )
    is_leaf = pl.col("kind").is_in(leaf_kinds(recording, "server"))
    callers = calls.filter(runs_code, ~is_leaf).select(
        "correlation_id", parent="sequence", since="start"
    )
    around = work.join(callers, on="correlation_id").filter(
        pl.col("parent") > pl.col("opened"),  # a call has the number of the event that ends it
        (pl.col("start") - pl.col("since")).round(9) >= 0,
    )
    innermost_first = around.sort("since", "parent", descending=[True, False])
    return innermost_first.unique("sequence", keep="first").select("sequence", "parent")


def lazy_calls_of(recording: Events) -> pl.LazyFrame:
    """Return the calls of a recording; see `Recording.lazy_calls`."""
    frames = []
    untraced = {name: pl.lit(None, dtype) for name, dtype in ROOT_COLUMNS.items()}
    for name in _imported(recording):
        # The rows of a table are in the order of their events, so they need no join.
        stamps = recording.lazy().filter(event=name).select("time", "correlation_id")
        rows = pl.concat([recording.lazy_table(name), stamps], how="horizontal")
        absent = SCHEMA.keys() - rows.collect_schema().keys()
        frames.append(rows.with_columns(**dict.fromkeys(absent)).select(_typed(), **untraced))
    if not frames:
        return recording.calls.lazy()
    return frames[0] if len(frames) == 1 else frames[0].merge_sorted(frames[1], "sequence")


def requests_of(recording: Events) -> pl.DataFrame:
    """Return the requests of a recording; see `Recording.requests`."""
    if (requests := _outermost_requests(recording)) is not None:
        return requests
    calls = recording.calls.drop(*ROOT_COLUMNS)
    if not recording.counts.keys() & _OF_CLIENTS:
        return requests_among(calls)
    ends = (
        recording.lazy_frame(StoredName("foundation.request.finished"))
        .select("sequence")
        .collect()
        .to_series()
    )
    if len(ends) < len(calls):
        is_request = pl.col("sequence").is_in(ends.implode())
        return calls.filter(is_request, ~_is_work_on_messages(calls))
    return calls.filter(~_is_work_on_messages(calls)) if has_consumers(calls) else calls


def requests_among(rows: pl.DataFrame) -> pl.DataFrame:
    """Return the requests among some calls; see `foundation_lab.analytics.requests`."""
    is_request = pl.col("parent").is_null() & ~has_role("gate")
    if rows.select(has_role("consumer").any() & has_role("queue").any()).item():
        is_message = is_request & has_role("queue")
        handles_one = pl.col("parent").is_in(pl.col("sequence").filter(is_message).implode())
        is_request = (is_request & ~is_message) | (handles_one & ~has_role("queue"))
    rows = rows.filter(is_request, ~_is_work_on_messages(rows))
    if "client" in rows.columns and "client" in rows["kind"]:
        # An imported request is its own client, or has one that made no call in the recording.
        is_client, client = pl.col("kind") == "client", pl.col("client")
        clients = pl.col("service").filter(is_client).unique().implode()
        rows = rows.filter(is_client | (client == pl.col("service")) | ~client.is_in(clients))
    return rows


def incoming_among(rows: pl.DataFrame) -> pl.DataFrame:
    """Return the calls that services received, without their inner and outgoing spans.

    A span is left out if its parent is in the frame and belongs to the same service, unless it has
    the kind ``server`` or ``consumer``.
    """
    can_be_inner = pl.col("kind").is_in(["client", "internal", "producer"])
    parents = rows.select(pl.when(can_be_inner).then("parent"), "service", inner="sequence")
    inner = (
        parents.drop_nulls()
        .with_columns(pl.col("parent").cast(rows.schema["sequence"]))
        .join(rows.select("service", parent="sequence"), on=["parent", "service"])
    )
    is_inner = can_be_inner & pl.col("sequence").is_in(inner["inner"].implode())
    return rows.filter(~is_inner.fill_null(value=False))


def finished_requests(
    recording: Events, columns: Sequence[str], by: str | None = None
) -> pl.DataFrame:
    """Return columns of the events that end requests, without loading the calls.

    Args:
        recording: The recording.
        columns: The columns to return.
        by: The one of `columns` by which the caller groups, such as `client`. The work of
            consumers then stays in the groups that have no requests.
    """
    is_work = work_on_messages(recording)
    if is_work is None:
        return recording.frame(StoredName(_FINISHED), columns)
    rows = recording.frame(StoredName(_FINISHED), list(dict.fromkeys([*columns, *_SORT])))
    is_kept = ~is_work if by is None else ~is_work | is_work.all().over(by)
    return rows.filter(is_kept).select(columns)


def work_on_messages(recording: Events) -> pl.Expr | None:
    """Return which events ``request.finished`` are the work of consumers; ``None`` if none is.

    An import gives that name to every outermost span. The result reads `service` and `kind`.
    """
    if not recording.facts.files or _FINISHED not in _imported(recording):
        return None
    tables = (recording.lazy_table(name) for name in _imported(recording))
    parent = pl.col("parent").clip(0, 0)  # it only matters whether there is one
    sorts = pl.concat(each.select(*_SORT, parent).unique() for each in tables)
    present = sorts.collect(engine="streaming")
    work = present.filter(_is_work_on_messages(present), pl.col("parent").is_null())
    if work.is_empty():
        return None
    return pl.any_horizontal(
        pl.col("service").eq_missing(service) & pl.col("kind").eq_missing(kind)
        for service, kind in work.select(_SORT).rows()
    )


def has_consumers(calls: pl.DataFrame) -> bool:
    """Return whether any of some calls is that of a consumer."""
    return calls.schema.get("kind") == pl.String and "consumer" in calls["kind"]


def imported_calls(recording: Events) -> int:
    """Return the number of calls that were imported."""
    return sum(recording.counts[name] for name in _imported(recording))


# -- Private ---------------------------------------------------------------------------------------


def _stated_operations(recording: Events) -> Iterator[pl.DataFrame]:
    """Yield `sequence` and `operation` for each kind of event that completes calls and has both."""
    for name, part in call_parts(recording).items():
        field = part.fields.get("operation", "operation")
        if part.completes and field in recording.schema(name):
            rows = recording.frame(StoredName(name), ["sequence", field])
            yield rows.select("sequence", operation=pl.col(field).cast(pl.String))


def _is_work_on_messages(calls: pl.DataFrame) -> pl.Expr:
    """Return whether an outermost span handles messages or polls for them, and is no request.

    These are the spans of consumers, and all others of a service that only consumes. In traces of
    nothing but consumers, they stay the requests.
    """
    kind, service = pl.col("kind"), pl.col("service")
    if "service" not in calls.columns or "consumer" not in calls["kind"]:
        return pl.lit(value=False)
    if calls.select(has_role("queue").any()).item():  # the consumers are simulated
        return pl.lit(value=False)
    consumers, servers = (
        service.is_in(service.filter(kind == name).unique().implode())
        for name in ("consumer", "server")
    )
    is_worker, is_outermost = consumers & ~servers, pl.col("parent").is_null()
    sends_for_others = (kind == "producer") & (is_outermost | ~is_worker)
    has_requests = (sends_for_others | (is_outermost & (kind == "server"))).any()
    is_work = (kind == "consumer") | (is_worker & (kind != "producer"))
    return (is_work & has_requests).fill_null(value=False)


def _outermost_requests(recording: Events) -> pl.DataFrame | None:
    """Return the rows of `calls` for the requests of clients, from their own two events alone.

    Following the causes of all events takes ten times as long. That is not needed if each request
    begins a correlation id, as those of workloads do: then it has no parent, and the id identifies
    its start. For other recordings, the result is ``None``.
    """
    is_simulated = recording.facts.exact_parents and not _imported(recording)
    if not is_simulated or not recording.counts.keys() >= _OF_CLIENTS:
        return None
    parts = call_parts(recording)
    starts = (name for name, part in parts.items() if part.place == "start")
    if not all(name.startswith(f"{NAMESPACE}.") for name in starts):
        return None  # a user's call may stay open when its request ends
    started = recording.frame(
        StoredName(_STARTED), ["sequence", "time", "correlation_id", "cause", "client"]
    )
    if not _begin_their_ids(started, recording):
        return None

    requests = _merged(list(_completed_by(recording, _FINISHED, parts[_FINISHED])))
    places = first_with_same_id(recording, requests, started)
    own_start = started["sequence", "time", "client"][places]
    is_after_start = (own_start["sequence"] < requests["sequence"]).fill_null(value=False)
    if not is_after_start.all() or own_start["sequence"].n_unique() < len(requests):
        return None
    return requests.with_columns(
        own_start["client"],
        start=own_start["time"],
        duration=pl.coalesce("duration", pl.col("time") - own_start["time"]),
        parent=pl.lit(None, pl.Int64),
    ).select(*SCHEMA)


def _begin_their_ids(events: pl.DataFrame, recording: Events) -> bool:
    """Return whether each event has a correlation id that neither its cause nor another has."""
    firsts = first_with_same_id(recording, events, events)
    if not firsts.eq_missing(pl.int_range(len(events), eager=True)).all():
        return False
    caused = events.select("correlation_id", sequence="cause").drop_nulls()
    if caused.is_empty():
        return True
    return all(
        batch.filter(pl.col("sequence").is_in(caused["sequence"].implode()))
        .join(caused, on=["sequence", "correlation_id"])
        .is_empty()
        for batch in recording.batches(columns=["sequence", "correlation_id"])
    )


def _with_spans(recording: Events, calls: pl.DataFrame, parts: dict[str, CallPart]) -> pl.DataFrame:
    """Add each call's `parent`, and extend it back to its start event and any wait before that."""
    parents, opened, waited = spans_of(recording, calls, parts)
    wait = waited.fill_null(0)
    start = pl.coalesce(opened, "start", "time") - wait
    duration = pl.coalesce(pl.col("duration") + wait, pl.col("time") - start)
    return calls.with_columns(start=start, duration=duration, parent=parents)


def _compact_batches(recording: Events, parts: dict[str, CallPart]) -> Iterator[pl.DataFrame]:
    """Yield the `compact_calls` of each event in batches, without parents."""
    label = pl.Categorical(pl.Categories(__name__))  # leaves the user's global categories alone
    schema: dict[str, Any] = {name: SCHEMA[name] for name in _NUMBERS}
    schema |= dict.fromkeys(_LABELS, label)
    if (in_memory := recording._in_memory) is None:
        schema["correlation_id"] = pl.String
    for name, part in parts.items():
        for batch in _completed_by(recording, name, part, schema) if part.completes else ():
            calls = _traced(batch, part)
            if in_memory is not None:
                ids = in_memory.numbers_of_ids(calls["sequence"].to_numpy())
                calls = calls.hstack([ids.alias("correlation_id")])
            yield calls


def _completed_by(
    recording: Events, event: str, part: CallPart, schema: Mapping[str, Any] = _FROM_EVENT
) -> Iterator[pl.DataFrame]:
    """Yield the calls that the events of one name completed, in batches."""
    known = {"time", "correlation_id", *recording.schema(event)}
    subject = next((name for name in SUBJECT_FIELDS if name in known), "")
    fields = {name: name for name in ("sequence", "time", "correlation_id", *FROM_FIELDS)}
    fields |= {"service": subject} | part.fields
    # Without a stated outcome, the error decides it.
    has_outcome = part.outcome is not None or fields["outcome"] in known
    needed = {*schema} if has_outcome else {*schema, "error"}
    fields = {name: field for name, field in fields.items() if field in known and name in needed}
    for batch in recording.batches(StoredName(event), list(dict.fromkeys(fields.values()))):
        rows = pl.DataFrame([batch[field].alias(name) for name, field in fields.items()])
        yield _completed(rows, part, schema)


def _merged(frames: list[pl.DataFrame]) -> pl.DataFrame:
    """Return the calls of all frames in order; to save memory, each column leaves the frames."""
    if len(frames) == 1:  # the rows of one event are in order
        calls = frames[0].rechunk()
        # Constants are marked as sorted, which changes the order in which polars sums a group.
        every_row = calls["sequence"].arg_sort()
        marked = (column for column in calls if any(column.flags.values()))
        return calls.with_columns(column[every_row] for column in marked)
    order = or_null(
        pl.concat(frame["sequence"] for frame in frames).to_numpy().argsort(kind="stable")
    )
    return pl.DataFrame(
        {
            name: pl.concat([frame.drop_in_place(name) for frame in frames], rechunk=True)[order]
            for name in frames[0].columns
        }
    )


def _completed(rows: pl.DataFrame, part: CallPart, schema: Mapping[str, Any]) -> pl.DataFrame:
    """Turn the stated fields of some events into calls, filling in what their `part` implies."""
    stated = rows.to_dict()
    error = constant(part.error or None, pl.String, len(rows))
    if part.error is None and "error" in stated:
        error = stated["error"].cast(pl.String).replace("", None)
    outcome = stated.get("outcome") if part.outcome is None else part.outcome
    if outcome is None:
        outcomes = _OUTCOME_OF_ERROR | {None: "ok"}
        outcome = error.replace_strict(outcomes, default="error") if error.count() else "ok"
    if isinstance(outcome, pl.Series):
        outcome = outcome.cast(pl.String)
    untimed = constant(0.0 if part.place == "whole" else None, pl.Float64, len(rows))
    duration = stated.get("duration", untimed).cast(pl.Float64)
    return conformed(
        rows,
        schema,
        start=rows["time"] - duration,
        duration=duration,
        service=stated["service"].cast(pl.String) if "service" in stated else None,
        kind=part.kind.name,
        outcome=outcome,
        error=error,
    )


def _traced(calls: pl.DataFrame, part: CallPart) -> pl.DataFrame:
    """Return the calls without those that passed a gate at once, which would clutter a trace."""
    if part.kind.role == "gate":
        return calls.filter((pl.col("duration") > 0) | (pl.col("outcome") != "ok"))
    return calls


def _imported(recording: Events) -> list[str]:
    """Return the events that are imported calls; they know their start and their parent."""
    names = (name for name in IMPORTED if name in recording.counts)
    return [name for name in names if recording.schema(name).keys() >= {"start", "kind", "parent"}]


def _require_memory(calls: int) -> None:
    """Raise an error if so many calls do not fit; polars would end the process instead."""
    needed = calls * _BYTES
    if needed > _ALWAYS_FREE and needed > (free := free_bytes()):
        raise errors.TooLarge(
            f"{calls:,} calls need about {needed / 1e9:,.1f} GB of memory, but only "
            f"{free / 1e9:,.1f} GB is available. Use recording.between(start, end) or "
            "recording.lazy_calls(), or import a shorter period or a sample."
        )


def _typed() -> list[pl.Expr]:
    return [pl.col(name).cast(dtype) for name, dtype in SCHEMA.items()]


# -- Requests that are still open ------------------------------------------------------------------


def open_requests(recording: Events) -> pl.DataFrame:
    """Return the open requests; see `Recording.open_requests`."""
    ended = recording.lazy_frame(StoredName("foundation.request.finished")).select("correlation_id")
    started = (
        recording.lazy_frame(StoredName("foundation.request.started"))
        .join(ended, on="correlation_id", how="anti")
        .select("correlation_id", "client", since="time")
    )
    events = recording.lazy().join(started, on="correlation_id", how="semi").sort("sequence")
    reached = events.group_by("correlation_id").agg(
        services=pl.col("service").drop_nulls().unique(maintain_order=True),
        last_event=pl.col("event").last(),
        last_time=pl.col("time").last(),
    )
    return started.join(reached, on="correlation_id", how="left").sort("since").collect()
