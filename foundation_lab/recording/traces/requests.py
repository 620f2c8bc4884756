"""The requests that services have served, from the spans of a recording.

Traces have more spans than requests: those of clients, of policies and of steps inside a service.
A request is the outermost span of a visit to a service. The span of the client around it, if there
is one, gives the time in the network, whatever the clocks of the two services say.
"""

from __future__ import annotations

import re
import unicodedata
from collections import Counter, defaultdict
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np
import polars as pl

from foundation_lab.errors import InvalidRecording
from foundation_lab.quantities import as_seconds
from foundation_lab.recording.call_roles import kinds_with_role
from foundation_lab.recording.traces import agents
from foundation_lab.recording.traces.attributes import attribute_values
from foundation_lab.recording.traces.clock_offsets import correct_clocks
from foundation_lab.recording.traces.missing_spans import adopt_orphans, usual_target
from foundation_lab.recording.traces.peers import PEERS
from foundation_lab.recording.traces.routes import grouped, without_ids

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

NANO: Final = 1e-9
"""Times of requests are whole nanoseconds."""

TOLERANCE: Final = 2
"""Nanoseconds by which equal times may differ after rounding."""

MAX_SPANS: Final = 1_000_000
"""Of more spans, only those of the busiest period are used."""

_UNDER_WAY: Final = 0.05
"""The share of messages that may be under way at the end of a recording without a backlog."""

_RECEIVING: Final = {"server", "consumer"}
_SENDING: Final = {"client", "producer"}
"""The kinds of spans that OpenTelemetry defines for the two sides of a call."""

_COARSEST_TICK: Final = 1_000_000
_MAX_NAME: Final = 35


class Request(msgspec.Struct, eq=False, gc=False):
    """A request to an endpoint.

    Attributes:
        service, endpoint: Its target, with names that are valid in a scenario file.
        instance: The pod or host that served it, if that is known.
        start, end, outcome: Those of its span.
        sent, received, answer: Start, end and outcome as its caller saw them.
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


def traces_of(recording: Recording, *, whole: bool = False) -> Traces:
    """Return the requests of a recording; with `whole`, also beyond `MAX_SPANS`.

    Raises:
        InvalidRecording: The recording has no calls.
    """
    notes = [
        each if "not read" in each else f"Not read: {each}" for each in recording.facts.unread[:3]
    ]
    doubts = recording.facts.doubts
    notes += [f"{each[0].upper()}{each[1:]}." for each in doubts]
    spans = [_Span(*row) for row in _spans(recording, notes, whole=whole).iter_rows()]
    inside: _Tree = defaultdict(list)
    known = {span.sequence for span in spans}
    for span in spans:
        inside[span.parent if span.parent in known else None].append(span)
    if recording.facts.files:
        _unwrap(spans, inside)
    notes += _unhandled_messages(recording, spans, inside)
    _find_targets(spans, inside)
    requests = _requests(inside, _workloads(inside), _usual_steps(spans, inside))
    if not requests:
        name = recording.facts.name
        message = f"{name!r} has no calls with durations; give traces, or a log with response times"
        raise InvalidRecording(message)
    if recording.facts.files:
        if adopted := adopt_orphans(
            requests, {each.sequence: each.correlation_id for each in spans}
        ):
            notes.append(
                f"Requests whose parent span is missing: {adopted:,}; times gave a caller."
            )
        correct_clocks(requests)
    for request in requests:
        request.calls.sort(key=lambda call: (call.sent, call.received))
    # With a coarse clock, starts are often equal; the one that was served first arrived first.
    requests.sort(key=lambda request: (request.start, request.sign_of_life))
    return Traces(requests, _rename(requests), notes)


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


class _Span(msgspec.Struct, gc=False):
    sequence: int
    parent: int | None
    kind: str
    service: str
    operation: str | None
    instance: str | None
    process: str | None
    peer: str | None
    is_of_agent: bool
    start: int
    time: int
    outcome: str
    correlation_id: str | None
    serves: bool  # whether its service works on a request
    is_queued: bool  # whether its work came through a queue
    is_policy: bool  # whether it only passes on, delays or refuses a call
    target: tuple[str, str] | None = None  # of a client's span that stands for its request

    @property
    def name(self) -> _Name:
        return self.service, self.kind, self.operation


_Name = tuple[str, str, str | None]
_Tree = dict[int | None, list[_Span]]
"""The spans by the `sequence` of their parent."""


def _spans(recording: Recording, notes: list[str], *, whole: bool) -> pl.DataFrame:
    calls = recording.calls.drop_nulls("duration").sort("start", "sequence")
    if len(calls) > MAX_SPANS and not whole:
        starts = calls["start"].to_numpy()
        first = int(np.argmin(starts[MAX_SPANS:] - starts[:-MAX_SPANS]))
        notes.append(f"Of {len(calls):,} spans, the {MAX_SPANS:,} of the busiest period were used.")
        calls = calls.slice(first, MAX_SPANS)
    serving = [*_RECEIVING, *kinds_with_role(recording, "server", "consumer")]
    queued = ["consumer", *kinds_with_role(recording, "consumer")]
    policies = kinds_with_role(recording, "wrapper", "gate", "queue")
    of_agents = list(agents.KINDS) if recording.facts.files else []
    kind = pl.col("kind")
    return (
        calls.join(_origins(recording), on="sequence", how="left", maintain_order="left")
        .with_columns(
            ((pl.col("start", "time") - calls["start"].min()) / NANO).round().cast(pl.Int64),
            without_ids(pl.col("operation")),
            serves=kind.is_in(serving).fill_null(value=False),
            is_queued=kind.is_in(queued).fill_null(value=False),
            is_of_agent=kind.is_in(of_agents).fill_null(value=False),
            is_policy=kind.is_in(policies).fill_null(value=False),
        )
        .select(_Span.__struct_fields__[:-1])
    )


def _origins(recording: Recording) -> pl.DataFrame:
    """Return `instance`, `process` and `peer` by `sequence`."""
    attributes = attribute_values(recording, ("k8s.pod.name", "service.instance.id", *PEERS))
    nodes = recording.lazy().select("sequence", "node").collect()
    return nodes.join(attributes, on="sequence", how="left").select(
        "sequence",
        instance=pl.coalesce("k8s.pod.name", "node"),
        process="service.instance.id",
        peer=pl.coalesce(PEERS),
    )


def _unhandled_messages(recording: Recording, spans: list[_Span], inside: _Tree) -> list[str]:
    """Return a note for each queue with many messages that no consumer finished."""
    queues = kinds_with_role(recording, "queue")
    accepted = [span for span in spans if span.kind in queues and span.outcome == "ok"]
    totals = Counter(span.service for span in accepted)
    unhandled = Counter(span.service for span in accepted if span.sequence not in inside)
    return [
        f"Of {totals[queue]:,} messages of {queue}, {number:,} were not handled by the end of the "
        "recording; the model leaves them out."
        for queue, number in unhandled.items()
        if number > _UNDER_WAY * totals[queue]
    ]


def _workloads(inside: _Tree) -> set[str]:
    """Return the simulated clients that make one plain call; others are learned as services."""
    plain: dict[str, bool] = {}
    for span in inside[None]:
        if span.kind == "client" and span.operation is None and span.sequence in inside:
            first, *others = inside[span.sequence]
            is_plain = first.serves and not others
            plain[span.service] = is_plain and plain.get(span.service, True)
    return {name for name, is_plain in plain.items() if is_plain}


def _usual_steps(spans: list[_Span], inside: _Tree) -> set[_Name]:
    """Return the spans of senders that are steps of a service, even where their parent is lost."""
    nested = Counter(
        each.name
        for span in spans
        for each in inside.get(span.sequence, ())
        if each.kind in _SENDING and each.service == span.service and each.name != span.name
    )
    alone = Counter(each.name for each in inside[None] if each.operation)
    return {name for name, number in alone.items() if nested[name] > 2 * number}


def _requests(inside: _Tree, workloads: set[str], steps: set[_Name]) -> list[Request]:
    """Return the requests in the trees of spans, each after its caller."""
    requests: list[Request] = []
    waiting: list[tuple[_Span, Any, Request | None]] = [(s, None, None) for s in inside[None][::-1]]
    while waiting:
        span, client, caller = waiting.pop()
        inner = inside.get(span.sequence, ())
        service, operation = span.target or (span.service, span.operation)
        is_workload = span.kind == "client" and service in workloads
        if caller is None:
            is_step = span.name in steps
        else:
            is_step = service == caller.service and not span.serves and not span.target
        if is_workload or is_step or span.is_policy:
            sends = is_step and (
                span.kind == "producer" or (span.kind, len(inner)) == ("client", 1)
            )
            waiting += [(each, span if sends else None, caller) for each in inner[::-1]]
            continue
        seen = client or span
        request = Request(
            service, operation or "request", None if span.target else span.instance,
            span.start, span.time, span.outcome, seen.start, seen.time,
            span.outcome if seen.outcome == "ok" else seen.outcome, [], span.start, len(requests),
            sequence=span.sequence, is_timed_by_caller=bool(client or span.target),
            is_detached=_is_detached(span, seen), has_span=not span.target,
            process=None if span.target else span.process, has_workers=not span.is_of_agent,
        )  # fmt: skip
        if caller is not None:
            request.trace, request.is_root = caller.trace, False
            caller.calls.append(request)
        requests.append(request)
        waiting += [(each, None, request) for each in inner[::-1]]
    return requests


def _is_detached(span: _Span, client: _Span) -> bool:
    """Return whether a span handles a message, or ends long after its client's span."""
    outlasts = span.time - span.start > 1.5 * (client.time - client.start) + _COARSEST_TICK
    is_message = span.is_queued or client.kind == "producer"
    return is_message or (outlasts and client.outcome == "ok")


def _unwrap(spans: list[_Span], inside: _Tree) -> None:
    """Make one request of two spans of a server, if the outer one nearly always wraps another.

    Sidecars and middleware record such spans. As two requests, they would hold two workers.
    """
    balance, pairs = Counter[_Name](), []
    for span in spans:
        if span.kind == "server":
            inner = inside.get(span.sequence, [])
            wraps = [(each.service, each.kind) for each in inner] == [(span.service, "server")]
            balance[span.name] += 1 if wraps else -9
            pairs += [(span, inner[0])] if wraps else []
    for outer, wrapped in [pair for pair in pairs[::-1] if balance[pair[0].name] > 0]:
        outer.operation, wrapped.kind, wrapped.serves = wrapped.operation, "internal", False


def _find_targets(spans: list[_Span], inside: _Tree) -> None:
    """Set the target of the spans of clients that have nothing inside.

    It is the endpoint that others of their name reach, or else their peer.
    """
    operations: dict[int | None, str | None] = {span.sequence: span.operation for span in spans}
    reached: dict[Any, Counter[tuple[str, str]]] = defaultdict(Counter)
    empty: dict[Any, list[_Span]] = defaultdict(list)
    for span in spans:
        if span.kind == "client" and (span.operation or span.peer):
            key = span.service, span.operation, span.peer, operations.get(span.parent)
            for inner in inside.get(span.sequence, ()):
                if inner.service != span.service or inner.serves:
                    reached[key][inner.service, inner.operation or "request"] += 1
            if span.sequence not in inside:
                empty[key].append(span)
    for key, own in empty.items():
        _, operation, peer, _ = key
        usual = usual_target(reached[key]) if peer or reached[key].total() > len(own) else None
        for span in own:
            span.target = usual or ((peer, operation or "request") if peer else None)


def _rename(requests: list[Request]) -> dict[str, str]:
    """Give services and endpoints valid names; return the recorded ones where they differ."""
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    for request in requests:
        counts[request.service][request.endpoint] += 1
    names, originals = {}, {}
    services: set[str] = set()
    for recorded, operations in counts.items():
        service, endpoints = valid_name(recorded, services), set[str]()
        originals[service] = recorded
        found: dict[str, str] = {}
        for operation, text in grouped(operations).items():
            if text not in found:
                found[text] = valid_name(re.sub(r"^/?[\w.]+\.\w+/(?=\w+\.?$)", "", text), endpoints)
                originals[f"{service}.{found[text]}"] = text
            names[recorded, operation] = service, found[text]
    for request in requests:
        request.service, request.endpoint = names[request.service, request.endpoint]
    return {name: text for name, text in originals.items() if name.split(".")[-1] != text}
