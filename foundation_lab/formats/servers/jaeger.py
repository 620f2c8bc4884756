"""All traces of a period from Jaeger's HTTP API; times are microseconds since 1970.

A search returns the traces that have a span of one service beginning between two times, both
included. It has a limit and no paging, so the period of a full answer is divided until no answer is
full. The storage or a proxy may have a lower limit than the request. Therefore the largest answer
so far counts as full, too, until the answers for its parts show that it was not.
"""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from foundation_lab.formats.schema import iso
from foundation_lab.formats.servers.connection import Refused, RequestFailed, TooMuch

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator

    from foundation_lab.formats.servers.connection import Connection
    from foundation_lab.formats.servers.period import Period

LIMIT: Final = 1000
"""The traces in one answer; about 6 MB if each has ten spans."""

LIMIT_OF_INSTANT: Final = 100_000
"""The limit for a single microsecond, which cannot be divided."""

_LOWEST_LIMIT: Final = 10
"""No server is expected to have a lower limit, so smaller answers are complete."""

_PARTS: Final = 16
"""A period is divided into at most about so many parts; most of them may be empty."""


class _Services(msgspec.Struct):
    data: list[str] | None


class _Traces(msgspec.Struct):
    data: list[msgspec.Raw] | None
    errors: list[dict[str, Any]] | None = None

    @property
    def is_whole(self) -> bool:
        return not self.errors


class _Span(msgspec.Struct, rename={"start": "startTime", "process": "processID"}, gc=False):
    start: int
    process: str = ""


class _Process(msgspec.Struct, rename={"service": "serviceName"}, gc=False):
    service: str = ""


class _Trace(msgspec.Struct, rename={"id": "traceID"}):
    id: str
    spans: list[_Span] | None = None
    processes: dict[str, _Process] | None = None


class _Search(NamedTuple):
    service: str
    first: int
    last: int


class Jaeger:
    """A server with the API of Jaeger's UI.

    Attributes:
        services: The services that it has spans of.
        problems: Why traces may be missing.

    Raises:
        Refused: The server does not have this API.
    """

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self.services = sorted(connection.get("api/services", _Services).data or ())
        connection.identity = repr(self.services)
        self.problems: list[str] = []
        self._seen: set[str] = set()
        self._limit = LIMIT
        self._largest = _LOWEST_LIMIT
        self._hidden_limits: set[int] = set()
        self._instants: dict[_Search, int] = {}
        self._searched = 0

    def traces(self, period: Period, progress: Callable[[float], object]) -> Iterator[bytes]:
        """Yield each trace with a span in a period once, as JSON; `progress` gets the share done.

        Raises:
            RequestFailed: A search failed.
        """
        first, end = period.start * 1000, period.end * 1000
        for service in self.services:
            for trace in self._all(_Search(service, first, end - 1)):
                progress(self._searched / (end - first) / len(self.services))
                yield trace
        for (service, time, _), count in self._instants.items():
            if count in (self._limit, LIMIT_OF_INSTANT, *self._hidden_limits):
                self.problems.append(
                    f"at least {count:,} traces of {service} begin at {iso(time * 1000)}, and the "
                    "server returns no more for one instant; any others are missing"
                )

    def _all(self, search: _Search) -> Generator[bytes, None, set[str]]:
        """Yield the new traces of a search, and return the ids of all its traces."""
        ids, starts = yield from self._ask(search, self._limit)
        count = len(ids)
        if count < min(self._largest, self._limit):
            self._searched += search.last - search.first + 1
            return ids
        self._largest = count
        if search.first == search.last or not starts:  # some storages search whole milliseconds
            if count >= self._limit:
                ids |= yield from self._beyond_limit(search)
            self._instants[search] = len(ids)
            return ids
        for part in _divided(search, min(starts), max(starts)):
            ids |= yield from self._all(part)
        if len(ids) > count:
            self._hidden_limits.add(count)
        return ids

    def _beyond_limit(self, search: _Search) -> Generator[bytes, None, set[str]]:
        """Ask for an instant with a higher limit, which the server may refuse."""
        try:
            return (yield from self._new(search, self._answer(search, LIMIT_OF_INSTANT)))[0]
        except Refused:
            return set()

    def _ask(
        self, search: _Search, limit: int
    ) -> Generator[bytes, None, tuple[set[str], set[int]]]:
        """Do what `_new` does, with a lower limit from now on if the answer is too large."""
        while True:
            try:
                answer = self._answer(search, limit)
            except TooMuch:
                if limit <= _LOWEST_LIMIT:
                    raise
                limit = self._limit = max(limit // 4, _LOWEST_LIMIT)
            else:
                return (yield from self._new(search, answer))

    def _answer(self, search: _Search, limit: int) -> list[msgspec.Raw]:
        service, first, last = search
        query = {"service": service, "start": first, "end": last, "limit": limit}
        answer = self._connection.get("api/traces", _Traces, query, newest=last / 1e6)
        for error in answer.errors or ():
            problem = f"the server says that its answer may be incomplete: {error.get('msg')}"
            self.problems.append(self._connection.shown(problem))
        return answer.data or []

    def _new(
        self, search: _Search, answer: list[msgspec.Raw]
    ) -> Generator[bytes, None, tuple[set[str], set[int]]]:
        """Yield the new traces in an answer; return all ids, and when the matching spans begin."""
        ids: set[str] = set()
        starts: set[int] = set()
        for raw in answer:
            try:
                trace = msgspec.json.decode(raw, type=_Trace)
            except ValueError as error:
                raise RequestFailed(f"{self._connection.url}: an invalid trace: {error}") from None
            processes = (trace.processes or {}).items()
            own = {name for name, process in processes if process.service == search.service}
            starts.update(span.start for span in trace.spans or () if span.process in own)
            ids.add(trace.id)
            if trace.id not in self._seen:
                self._seen.add(trace.id)
                yield bytes(raw)
        return ids, {start for start in starts if search.first <= start <= search.last}


def _divided(search: _Search, earliest: int, latest: int) -> list[_Search]:
    """Return parts of a search that separate the times of a full answer.

    They begin at multiples of a power of two, so that the cache has them in a later run.
    """
    service, first, last = search
    if earliest == latest:
        edges = [first, earliest, earliest + 1, last + 1]
    else:
        wanted = max((latest - earliest) * 3 // 4, (last - first) // _PARTS * 2, 1)
        length = 1 << (wanted.bit_length() - 1)
        edges = [first, *range((first // length + 1) * length, last + 1, length), last + 1]
    return [_Search(service, begin, end - 1) for begin, end in pairwise(edges) if begin < end]
