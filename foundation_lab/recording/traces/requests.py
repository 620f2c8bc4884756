"""The requests that services have served, from the spans of a recording.

Traces have more spans than requests: those of clients, of policies and of steps inside a service.
A request is the outermost span of a visit to a service. The span of the client around it, if there
is one, gives the time in the network, whatever the clocks of the two services say.

`table_of` finds the requests as rows of a frame, and `requests_in` makes objects of such rows.
"""

from __future__ import annotations

import re
import unicodedata
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec
import numpy as np
import polars as pl

from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.traces.attributes import attribute_values
from foundation_lab.recording.traces.call_table import placed_calls
from foundation_lab.recording.traces.routes import grouped
from foundation_lab.recording.traces.span_order import NANO as NANO  # noqa: PLC0414
from foundation_lab.recording.traces.spans import requests_among
from foundation_lab.recording.traces.trees import NO_ROW, Trees, codes_of, rows_of
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

TOLERANCE: Final = 2
"""Nanoseconds by which equal times may differ after rounding."""

MAX_SPANS: Final = 1_000_000
"""Of more spans, only those of the busiest period are used."""

_MAX_NAME: Final = 35
"""The characters of a generated name, so that the lines of a scenario stay readable."""


class Request(msgspec.Struct, eq=False, gc=False):
    """A request to an endpoint.

    Attributes:
        service, endpoint: Its target, with names that are valid in a scenario file.
        instance: The pod or host that served it, if that is known.
        start, end, outcome: Those of its span.
        sent, received, answer: Start, end and outcome as its caller saw them, and on its clock.
        calls: The requests that it made, in the order of `sent`.
        begin: When it got a worker; see `foundation_lab.learning.limits.workers`.
        trace: The number of the request from outside that led to it.
        is_root: Whether it has no recorded caller.
        sequence: That of its span in `Recording.calls`.
        is_timed_by_caller: Whether `sent` and `received` come from a span of its caller.
        is_detached: Whether its spans show that its caller did not wait for its end.
        has_span: Whether its own service recorded it, and not only its caller.
        process: The `service.instance.id` of its span; SDKs give each process its own.
        has_workers: False for agents, their tools and hosted models, which start on demand.
        is_checkout: Whether it only obtains a connection; see `placed_calls`.
        is_grpc: Whether its span is that of a gRPC call.
        holds: The pool or lock, if it is not a request but the part of its caller that holds one;
            see `foundation_lab.learning.limits.holds`.
    """

    service: str
    endpoint: str
    instance: str | None
    start: int
    end: int
    outcome: str
    sent: int
    received: int
    answer: str
    calls: list[Request]
    begin: int
    trace: int = 0
    is_root: bool = True
    sequence: int = -1
    is_timed_by_caller: bool = False
    is_detached: bool = False
    has_span: bool = True
    process: str | None = None
    has_workers: bool = True
    is_checkout: bool = False
    is_grpc: bool = False
    holds: str | None = None

    @property
    def target(self) -> str:
        """The name by which steps call the endpoint."""
        return f"{self.service}.{self.endpoint}"

    @property
    def sign_of_life(self) -> int:
        """The first time at which the request certainly had a worker: its first call or its end."""
        return min(max(self.calls[0].sent, self.start), self.end) if self.calls else self.end


class Traces(msgspec.Struct):
    """The requests of a recording in order of their start, which is 0 for the first.

    Attributes:
        originals: The recorded names of services and targets that had to be changed.
        notes: Remarks for the user.
    """

    requests: list[Request]
    originals: dict[str, str]
    notes: list[str]


class RequestTable(NamedTuple):
    """The same as `Traces`, with a row for each request.

    Attributes:
        rows: The fields of `Request`, except `calls`, `begin` and `holds`. Instead, `caller` has
            the `sequence` of the caller, and `place` rises from each of its calls to the next.
    """

    rows: pl.DataFrame
    originals: dict[str, str]
    notes: list[str]


def traces_of(recording: Events, *, whole: bool = False) -> Traces:
    """Return the requests of a recording as objects; see `table_of`."""
    rows, originals, notes = table_of(recording, whole=whole)
    return Traces(requests_in(rows), originals, notes)


def table_of(recording: Events, *, whole: bool = False) -> RequestTable:
    """Return the requests of a recording; with `whole`, also beyond `MAX_SPANS`.

    Raises:
        InvalidRecording: The recording has no calls.
    """
    notes = [
        each if "not read" in each else f"Not read: {each}" for each in recording.facts.unread[:3]
    ]
    notes += [f"{each[0].upper()}{each[1:]}." for each in recording.facts.doubts]
    calls = placed_calls(recording).drop("client", "error", "attempt").drop_nulls("duration")
    calls = calls.filter(~pl.col("is_setup"))
    if early := calls["is_start_up"].sum():
        notes.append(f"Spans of the start-up of processes, which are left out: {early:,}.")
        calls = calls.filter(~pl.col("is_start_up"))
    if adopted := calls.filter("is_orphan")["parent"].count():
        notes.append(f"Spans whose parent span is missing: {adopted:,}; times gave a caller.")
    calls = calls.sort("start", "sequence")
    if len(calls) > MAX_SPANS and not whole:
        starts = calls["start"].to_numpy()
        first = int(np.argmin(starts[MAX_SPANS:] - starts[:-MAX_SPANS]))
        notes.append(f"Of {len(calls):,} spans, the {MAX_SPANS:,} of the busiest period were used.")
        calls = calls.slice(first, MAX_SPANS)

    rows, of_queues = requests_among(recording, calls)
    del calls
    notes += of_queues
    if rows.is_empty():
        name = recording.facts.name
        message = (
            f"Recording {name!r} has no calls with durations. Use traces, or a log that includes "
            "response times."
        )
        raise InvalidRecording(message)

    rows = rows.with_columns(is_grpc=pl.col("sequence").is_in(_grpc_calls(recording).implode()))
    rows, originals = _renamed(_in_order(rows))
    return RequestTable(rows, originals, notes)


def _grpc_calls(recording: Events) -> pl.Series:
    """Return the sequence numbers of the spans of gRPC, by the current or the older attribute."""
    names = ("rpc.system.name", "rpc.system")
    return attribute_values(recording, names).filter(pl.coalesce(names) == "grpc")["sequence"]


def requests_in(rows: pl.DataFrame) -> list[Request]:
    """Return an object for each row of a `RequestTable`, which may have lost whole traces."""
    columns = {name: _values(rows[name]) for name in Request.__struct_fields__ if name in rows}
    columns |= {"calls": [[] for _ in range(len(rows))], "begin": columns["start"]}
    fields = [columns[name] for name in Request.__struct_fields__ if name != "holds"]
    requests = list(map(Request, *fields))

    calls = rows.select("caller", "place").with_row_index().drop_nulls().sort("place")
    callers = rows_of(calls["caller"].to_numpy(), rows["sequence"].to_numpy())
    for caller, call in zip(callers.tolist(), calls["index"].to_list(), strict=True):
        requests[caller].calls.append(requests[call])
    return requests


def valid_name(text: str, taken: set[str]) -> str:
    """Return a name for scenario files that is not in `taken`, and add it there.

    >>> valid_name("GET /cart/{id}", {"GET_cart_id"})
    'GET_cart_id_2'
    """
    plain = re.sub("[\u0300-\u036f]", "", unicodedata.normalize("NFKD", text))  # without accents
    stem = re.sub(r"[^A-Za-z0-9_-]+", "_", plain).strip("_-")
    stem = stem or ("root" if text.isascii() else "unnamed")
    if len(stem) > _MAX_NAME:  # the end of a path says most
        stem = re.sub(r"^[^_-]*[_-]+", "", stem[-_MAX_NAME:])
    name = stem = stem if as_seconds(stem) is None else f"n{stem}"
    number = 1
    while name in taken:
        number += 1
        name = f"{stem}_{number}"
    taken.add(name)
    return name


# -- Private ---------------------------------------------------------------------------------------


def _values(column: pl.Series) -> list[Any]:
    """Return a column as a list in which equal texts are one object, to save memory and time."""
    if column.dtype != pl.String:
        return column.to_list()
    codes, texts = codes_of(column)
    values: list[Any] = np.array(texts, dtype=object)[codes].tolist()
    return values


def _in_order(rows: pl.DataFrame) -> pl.DataFrame:
    """Return the rows of a `RequestTable`."""
    callers, starts, ends, sent, received = (
        rows[name].to_numpy() for name in ("caller", "start", "end", "sent", "received")
    )
    called = np.flatnonzero(callers != NO_ROW)
    places = np.zeros(len(rows), dtype=np.int64)
    places[called[np.lexsort((received[called], sent[called]))]] = np.arange(len(called))

    # With a coarse clock, starts are often equal; the one that was served first arrived first.
    signs_of_life = ends.copy()
    np.minimum.at(signs_of_life, callers[called], sent[called])
    order = np.lexsort((np.maximum(signs_of_life, starts), starts))

    is_root = pl.col("caller") == NO_ROW
    return rows.with_columns(
        trace=Trees(callers).roots(),
        is_root=is_root,
        caller=pl.col("sequence").gather(pl.when(~is_root).then("caller")),
        place=places,
    )[order]


def _renamed(rows: pl.DataFrame) -> tuple[pl.DataFrame, dict[str, str]]:
    """Give services and endpoints valid names; also return the recorded ones where they differ."""
    key = ["service", "endpoint"]
    targets = rows.group_by(key, maintain_order=True).len()
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    for recorded, operation, number in targets.iter_rows():
        counts[recorded][operation] = number

    names, originals = [], {}
    services: set[str] = set()
    for recorded, operations in counts.items():
        service, endpoints = valid_name(recorded, services), set[str]()
        originals[service] = recorded
        found: dict[str, str] = {}
        for operation, text in grouped(operations).items():
            if text not in found:
                found[text] = valid_name(re.sub(r"^/?[\w.]+\.\w+/(?=\w+\.?$)", "", text), endpoints)
                originals[f"{service}.{found[text]}"] = text
            names.append((recorded, operation, service, found[text]))

    valid = pl.DataFrame(names, [*key, "new_service", "new_endpoint"], orient="row")
    new = rows.select(key).join(valid, on=key, how="left", maintain_order="left")
    changed = {name: text for name, text in originals.items() if name.split(".")[-1] != text}
    return rows.with_columns(service=new["new_service"], endpoint=new["new_endpoint"]), changed
