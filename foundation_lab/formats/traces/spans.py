"""Spans, which every tracing format has, as rows of calls with their outcomes.

A reader decodes a block of spans at once, and turns each into a `Span`. Only a block with a damaged
span is decoded again span by span, to name that span. `Spans` has the rules that all formats share.
"""

from __future__ import annotations

import re
from itertools import compress
from types import GenericAlias
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, TypeVar

import msgspec
import polars as pl
from msgspec.structs import astuple

from foundation_lab.formats.attributes import json_without_secrets
from foundation_lab.formats.otlp_values import identifier
from foundation_lab.formats.outcomes import STATUS_CODES, of_span
from foundation_lab.formats.schema import CALL, LATEST, ROWS
from foundation_lab.formats.traces.sampling import OF_SAMPLERS, rate_of_span

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.selection import Selection

Decoded = TypeVar("Decoded")

OWN: Final = "foundation_lab."
"""The prefix of the attributes in which exports keep what spans have no field for."""

ORIGIN: Final = "foundation_lab.origin"
"""The attribute of processes with the nanosecond at which the exported recording begins."""

AT_ONCE = 2_000
"""The number of spans that are kept as Python objects; more would leave the processor's cache."""

_BLOCKS_IN_FRAME: Final = 50
"""Frames of about 100,000 spans leave the reader, so that a large import can write them to disk."""

UNREADABLE: Final = (ValueError, OverflowError, RecursionError)
"""The errors of a damaged span; they include those of msgspec."""

_OF_HOST: Final = ("host.name", "hostname")

_NOT_KEPT: Final = re.compile(
    r"service\.name|hostname|ip|client-uuid|container\.id|.*\.(uid|start_time)"
    r"|(foundation_lab|telemetry|otel|jaeger|opencensus|process|os|host)\..*"
)
"""Attributes of a process that have a column, or that describe its software and its machine.

They would be repeated in each span, and a command line may have secrets."""

_ENCODER: Final = msgspec.json.Encoder()

_EXCEPTION_TYPE: Final = re.compile(r'"exception\.type"\s*:\s*"([^"]+)"')


class Process(NamedTuple):
    """The process that emitted a span.

    Attributes:
        node: Its host.
        attributes: Those that its spans inherit, such as the version, the pod and the region.
    """

    node: str | None = None
    attributes: Mapping[str, Any] = {}

    @classmethod
    def of(cls, resource: Mapping[str, Any]) -> Process:
        """Return the process that has these attributes.

        >>> Process.of({"host.name": "web-1", "service.version": "2.4", "process.pid": 7})
        Process(node='web-1', attributes={'service.version': '2.4'})
        """
        host = next(filter(None, map(resource.get, _OF_HOST)), None)
        kept = {key: value for key, value in resource.items() if not _NOT_KEPT.fullmatch(key)}
        return cls(None if host is None else str(host), kept)


class Span(msgspec.Struct, gc=False):
    """A span of any format.

    Attributes:
        trace: The id of its trace.
        span: Its id.
        start: Nanoseconds since 1970.
        end: Nanoseconds since 1970.
        service: The name of the service.
        name: The name of the operation.
        kind: ``server``, ``client``, ``internal``, ``producer`` or ``consumer``.
        parent: The id of the parent span, if any.
        link: The id of a span in another trace that led to this one, if any.
        failed: Whether its status is an error.
        message: The status message.
        outcome: The outcome, if the format states more than a failure.
        sample_rate: The share of traces that its sampler keeps, if a field of the format states it.
        attributes: Its own attributes; `Spans` may change them.
        process: What emitted it.
    """

    trace: str
    span: str
    start: int
    end: int
    service: str
    name: str
    kind: str
    parent: str | None = None
    link: str | None = None
    failed: bool = False
    message: str = ""
    outcome: str | None = None
    sample_rate: float | None = None
    attributes: dict[str, Any] = {}
    process: Process = Process()


class BlockDecoder(Generic[Decoded]):
    """Decodes lists of spans in the JSON of one format.

    Args:
        kind: The type of a span.
        trace_keys: The keys under which a span may have the id of its trace.
    """

    def __init__(self, kind: type[Decoded], *trace_keys: str) -> None:
        self.one = msgspec.json.Decoder(kind, strict=False)
        self._all = msgspec.json.Decoder(GenericAlias(list, kind), strict=False)
        ids = msgspec.defstruct("Ids", [(key, str, "") for key in trace_keys], gc=False)
        self._ids = msgspec.json.Decoder(GenericAlias(list, ids))
        self._trace_keys = trace_keys

    def all(self, texts: Sequence[msgspec.Raw]) -> list[Decoded]:
        """Return the spans; errors are those of msgspec."""
        spans: list[Decoded] = self._all.decode(_as_list(texts))
        return spans

    def traces(self, texts: Sequence[msgspec.Raw]) -> list[str]:
        """Return the id of each span's trace, without decoding the rest of it."""
        ids = self._ids.decode(_as_list(texts))
        return [identifier("".join(astuple(each))) for each in ids]


class Spans:
    """Adds the spans of a file to the contents, as far as they are selected; `finish` ends it."""

    def __init__(self, contents: Contents) -> None:
        self._contents = contents
        self._waiting: list[Span] = []
        self._frames: list[pl.DataFrame] = []

    def add(self, span: Span) -> None:
        """Add a span.

        Raises:
            ValueError: The span has no id, or its times are impossible.
        """
        _check([span])
        self._extend([span])

    def add_all(self, spans: list[Span]) -> Iterator[tuple[int, Exception]]:
        """Add spans, and yield the index and the error of each damaged one."""
        try:
            _check(spans)
        except ValueError:
            for index, span in enumerate(spans):
                try:
                    self.add(span)
                except ValueError as error:
                    yield index, error
        else:
            self._extend(spans)

    def add_encoded(
        self,
        texts: Sequence[msgspec.Raw],
        decoder: BlockDecoder[Decoded],
        convert: Callable[[Decoded], Span],
    ) -> Iterator[tuple[int, Exception]]:
        """Add spans in JSON, and yield the index and the error of each damaged one.

        Spans outside the sample are neither decoded nor checked.
        """
        selection = self._contents.selection
        for first in range(0, len(texts), AT_ONCE):
            block = texts[first : first + AT_ONCE]
            try:
                spans = list(map(convert, decoder.all(_sampled(block, decoder, selection))))
                _check(spans)
            except UNREADABLE:
                for index, text in enumerate(block, start=first):
                    try:
                        self.add(convert(decoder.one.decode(text)))
                    except UNREADABLE as error:
                        yield index, error
            else:
                self._extend(spans)

    def finish(self) -> None:
        """Pass the remaining spans to the contents."""
        self._pack()
        rows = pl.concat(self._frames, how="diagonal")
        self._frames = []
        self._contents.add(rows, dated=True, nested=True, is_sampled=True)

    def _extend(self, spans: list[Span]) -> None:
        selection = self._contents.selection
        if selection.sample_rate < 1:
            spans = list(compress(spans, selection.in_sample(span.trace for span in spans)))
        if selection.is_period:
            spans = [span for span in spans if selection.is_near(span.start)]
        self._waiting += spans
        if len(self._waiting) >= AT_ONCE:
            self._pack()
        if len(self._frames) >= _BLOCKS_IN_FRAME:
            self.finish()

    def _pack(self) -> None:
        self._frames.append(_rows(self._waiting, self._contents))
        self._waiting = []


def exception_in(event: object) -> str | None:
    """Return the type of the exception in an event that an exporter wrote as text.

    >>> exception_in('{"exception": {"exception.type": "KeyError"}}'), exception_in("retry")
    ('KeyError', None)
    """
    found = _EXCEPTION_TYPE.search(event) if isinstance(event, str) else None
    return found[1] if found else None


# -- Private ---------------------------------------------------------------------------------------


def _as_list(texts: Sequence[msgspec.Raw]) -> bytes:
    return b"[%s]" % b",".join(texts)


def _sampled(
    texts: Sequence[msgspec.Raw], decoder: BlockDecoder[Any], selection: Selection
) -> Sequence[msgspec.Raw]:
    if selection.sample_rate == 1:
        return texts
    return list(compress(texts, selection.in_sample(decoder.traces(texts))))


def _check(spans: list[Span]) -> None:
    """Raise `ValueError` if a span has no id, or if its times are impossible."""
    for span in spans:
        if not span.trace or not span.span:
            raise ValueError("a span without an id")
        if 0 < span.start <= span.end <= LATEST:
            continue
        if not 0 < span.start <= LATEST or not 0 < span.end <= LATEST:
            raise ValueError("a span that has not begun or not ended")
        raise ValueError(f"a span that ends {(span.start - span.end) / 1e9:g} s before it starts")


def _rows(spans: list[Span], contents: Contents) -> pl.DataFrame:
    """Return the rows of spans. A rule is applied only if one of them has a key that it reads."""
    attributes = [span.attributes for span in spans]
    keys: set[str] = set().union(*attributes)
    outcomes, errors = _outcomes(spans, keys)
    columns: dict[str, list[Any]] = {
        "start": [span.start for span in spans],
        "end": [span.end for span in spans],
        "service": [span.service for span in spans],
        "node": [span.process.node for span in spans],
        "correlation_id": [span.trace for span in spans],
        "span": [span.span for span in spans],
        "parent_span": [span.parent or None for span in spans],
        "linked_span": [span.link or None for span in spans],
        "kind": [span.kind for span in spans],
        "operation": [span.name or None for span in spans],
        "outcome": outcomes,
        "error": errors,
    }
    rates = [span.sample_rate for span in spans]
    if not keys.isdisjoint(OF_SAMPLERS):
        rates = [span.sample_rate or rate_of_span(None, span.attributes) for span in spans]
    if any(rates):
        columns["sample_rate"] = rates
    if f"{OWN}outcome" in keys:
        columns |= _exported(attributes, columns)
    rows = pl.DataFrame(columns, schema={name: ROWS[name] for name in columns})
    return rows.with_columns(_kept_attributes(spans, keys, contents), event=pl.lit(CALL))


def _outcomes(spans: list[Span], keys: set[str]) -> tuple[list[str], list[str | None]]:
    """Return outcomes and errors. Most spans succeed, so each status code is judged only once."""
    may_have_failed = {row for row, span in enumerate(spans) if span.failed or span.outcome}
    for key in keys.intersection(STATUS_CODES):
        codes = [str(span.attributes.get(key)) for span in spans]
        harmful = {code for code in set(codes) if of_span({key: code}, "", failed=False)[1]}
        may_have_failed.update(compress(range(len(codes)), map(harmful.__contains__, codes)))
    outcomes = ["ok"] * len(spans)
    errors: list[str | None] = [None] * len(spans)
    for row in may_have_failed:
        span = spans[row]
        outcome, errors[row] = of_span(span.attributes, span.message, failed=span.failed)
        outcomes[row] = span.outcome or outcome
    return outcomes, errors


def _exported(
    attributes: list[dict[str, Any]], columns: Mapping[str, list[Any]]
) -> dict[str, list[Any]]:
    """Return columns with the values that an export keeps in attributes, and remove these."""
    names = ("correlation_id", "client", "kind", "operation", "outcome", "attempt")
    restored = {name: list(columns.get(name, [None] * len(attributes))) for name in names}
    restored["error"] = list(columns["error"])
    for row, own in enumerate(attributes):
        if f"{OWN}outcome" not in own:
            continue
        restored["error"][row] = own.pop("error.type", None)
        for key in [key for key in own if key.startswith(OWN)]:
            name, value = key.removeprefix(OWN), own.pop(key)
            if name in names:
                restored[name][row] = None if value == "" else value
    return restored


def _kept_attributes(spans: list[Span], keys: set[str], contents: Contents) -> pl.Series:
    """Return the attributes of each span and of its process that the import keeps, as JSON."""
    attributes = [
        {**span.process.attributes, **span.attributes} if span.process.attributes
        else span.attributes
        for span in spans
    ]  # fmt: skip
    of_processes = {id(span.process): span.process.attributes for span in spans}
    for key in sorted(keys.union(*of_processes.values())):
        if key.startswith(OWN) or not contents.attributes.wants(key):
            for each in attributes:
                each.pop(key, None)
    texts = _ENCODER.encode_lines(attributes).decode().split("\n")[:-1]
    return json_without_secrets(pl.Series("attributes", texts, pl.String).replace("{}", None))
