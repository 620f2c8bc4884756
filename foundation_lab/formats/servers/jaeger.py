"""All traces of a period from Jaeger; times are milliseconds since 1970.

A search returns the traces in which a span of one service begins in a period. It has no paging,
and does not say whether its answer was cut. That happens in two ways:

- At a number of traces, which a proxy may lower. Some storages then return the newest traces and
  others any, so the whole period is searched again in parts. Only an answer with fewer traces than
  an earlier one is known not to be cut in this way.
- At a number of spans, from the newest on, as on Cassandra. The answer may then have few traces.
  So the time before its oldest trace is searched again, until nothing new comes.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Generator, Iterator, Sequence
from itertools import chain, pairwise
from typing import Final, NamedTuple

from foundation_lab.errors import UnknownName
from foundation_lab.formats.servers.connection import Refused, RequestFailed, ServerApi, TooMuch
from foundation_lab.formats.servers.jaeger_apis import Query, api_of
from foundation_lab.formats.servers.period import QueryPeriod
from foundation_lab.units.clock import iso

LIMIT: Final = 1000
"""The traces in one answer; about 6 MB if each has ten spans."""

LIMIT_OF_INSTANT: Final = 10_000
"""The limit for one millisecond, which is not divided; the highest that ClickHouse accepts."""

_LOWEST_LIMIT: Final = 10
"""No server is expected to have a lower limit on traces."""

_PARTS: Final = 16
"""A period is divided into at most about so many parts; most of them may be empty."""

_OWN_SERVICES: Final = frozenset(("jaeger", "jaeger-all-in-one", "jaeger-query"))
"""The names under which Jaeger's programs trace the searches that they answer."""

_TRUNCATED: Final = re.compile(rb"trace has more than (\d+) spans, showing first")
"""Jaeger's warning in a trace that has more spans than its setting ``max_trace_size``."""


class _Search(NamedTuple):
    service: str
    first: int
    last: int


_Page = dict[str, list[int]]
"""For each trace of an answer, when its matching spans begin."""


class Jaeger:
    """The traces of some services of a Jaeger.

    Args:
        connection: The server.
        services: The services to search; by default all except Jaeger's own.

    Attributes:
        notes: What the user should know, such as which services are not searched.
        problems: Why traces may be missing.

    Raises:
        Refused: The server has no API of Jaeger.
        UnknownName: The server has no spans of one of the services.
    """

    def __init__(self, connection: ServerApi, services: Sequence[str] = ()) -> None:
        self._connection = connection
        self._api = api_of(connection)
        known = sorted(self._api.services)
        connection.identity = repr(known)
        for name in services:
            if name not in known:
                raise UnknownName.among("service", name, known)
        self._services = sorted(set(services) or set(known) - _OWN_SERVICES)
        self.notes: list[str] = []
        if services:
            self.notes.append(f"only the traces that pass through {' or '.join(self._services)}")
        elif own := ", ".join(sorted(_OWN_SERVICES.intersection(known))):
            self.notes.append(f"Jaeger's traces of itself are left out ({own}); --service has them")
        self.problems: list[str] = []
        self._seen: set[str] = set()
        self._limit = LIMIT
        self._largest = _LOWEST_LIMIT
        self._hidden_limits: set[int] = set()
        self._instants: dict[_Search, int] = {}
        self._searched = 0

    def traces(self, period: QueryPeriod, progress: Callable[[float], object]) -> Iterator[bytes]:
        """Yield each trace with a span in a period once, as JSON; `progress` gets the share done.

        Raises:
            RequestFailed: A search failed.
        """
        total = (period.end - period.start) * len(self._services)
        for service in self._services:
            for trace in self._all(_Search(service, period.start, period.end - 1)):
                progress(self._searched / total)
                yield trace
        for instant, count in self._instants.items():
            if count in self._hidden_limits:
                self._note_crowded(instant, count)
            elif count >= self._largest:
                unsure = "if that is a limit of the server, others are missing"
                self.notes.append(f"{_burst(instant, count)}; {unsure}")

    def _all(self, search: _Search) -> Generator[bytes, None, set[str]]:
        """Yield the new traces of a search, and return the ids of all its traces."""
        ids: set[str] = set()
        while True:
            page = yield from self._ask(search)
            has_new = not ids.issuperset(page)
            ids.update(page)
            if len(page) >= min(self._largest, self._limit):
                self._largest = max(self._largest, len(page))
                break
            rest = _end_of_rest(page, search.last, self._limit, has_new=has_new)
            if rest is None:
                self._searched += search.last - search.first + 1
                return ids
            if rest == search.last:
                break
            self._searched += search.last - rest
            search = search._replace(last=rest)
        if search.first == search.last:
            return ids | (yield from self._in_instant(search, page))
        in_parts: set[str] = set()
        for part in _divided(search, page):
            in_parts |= yield from self._all(part)
        if len(in_parts) > len(page):
            self._hidden_limits.add(len(page))
        return ids | in_parts

    def _in_instant(self, search: _Search, page: _Page) -> Generator[bytes, None, set[str]]:
        """Ask again with a higher limit, if the limit may have cut the answer for a millisecond."""
        self._searched += 1
        limit = self._limit
        if _spans_in(page) >= limit:
            try:
                page = yield from self._page(search, LIMIT_OF_INSTANT)
                limit = LIMIT_OF_INSTANT
            except Refused:
                pass
        if _spans_in(page) >= limit:
            self._note_crowded(search, len(page))
        else:
            self._instants[search] = len(page)
        return set(page)

    def _note_crowded(self, instant: _Search, count: int) -> None:
        self.problems.append(
            f"at least {_burst(instant, count)}, which is the server's limit for a single "
            "timestamp; any further traces are missing"
        )

    def _ask(self, search: _Search) -> Generator[bytes, None, _Page]:
        """Do what `_page` does, with a lower limit from now on if the answer is too large."""
        while True:
            try:
                return (yield from self._page(search, self._limit))
            except TooMuch:
                if self._limit <= _LOWEST_LIMIT:
                    raise
                self._limit = max(self._limit // 4, _LOWEST_LIMIT)

    def _page(self, search: _Search, limit: int) -> Generator[bytes, None, _Page]:
        """Send a search, yield the new traces of its answer, and return the answer."""
        service, first, last = search
        # Cassandra excludes both ends of a period, so the query reaches a microsecond beyond them.
        query = Query(service, first * 1000 - 1, (last + 1) * 1000, limit)
        try:
            traces, errors = self._api.search(query)
        except ValueError as error:
            raise RequestFailed(
                f"{self._connection.url}: the server returned an invalid trace: {error}"
            ) from None
        for error_text in errors:
            problem = f"the server reports that its response may be incomplete: {error_text}"
            self.problems.append(self._connection.shown(problem))
        for trace in sorted(traces):  # some storages shuffle them, which would change the digest
            if trace.id not in self._seen:
                self._seen.add(trace.id)
                if cut := _TRUNCATED.search(trace.text):
                    most = f"{int(cut[1]):,} spans"
                    self.problems.append(
                        f"the server truncates traces after {most} (max_trace_size)"
                    )
                yield trace.text
        return {trace.id: _matching(trace.starts, search) for trace in traces}


def _burst(instant: _Search, count: int) -> str:
    return f"{count:,} traces of {instant.service} begin at {iso(instant.first * 10**6)}"


def _matching(starts: list[int], search: _Search) -> list[int]:
    """Return the milliseconds of the starts by which a search may have found a trace.

    Elasticsearch rounds the query down to milliseconds, and so searches one more at each end.
    These count as the first and the last one.
    """
    _, first, last = search
    near = (start // 1000 for start in starts if first - 1 <= start // 1000 <= last + 1)
    return [min(max(start, first), last) for start in near]


def _spans_in(page: _Page) -> int:
    """Return the number of matching spans; each trace has one, even if Jaeger has moved it."""
    return sum(len(starts) or 1 for starts in page.values())


def _end_of_rest(page: _Page, last: int, limit: int, *, has_new: bool) -> int | None:
    """Return the time up to which a limit on spans may have hidden traces; ``None`` if it has not.

    The storage has come to the newest span of each trace that it returns. If that is no progress,
    as in a very long trace, it has still come to the newest `limit` spans.
    """
    oldest_trace = min((max(starts) for starts in page.values() if starts), default=last)
    if has_new and oldest_trace < last:
        return oldest_trace
    starts = sorted(chain.from_iterable(page.values()))
    return starts[-limit] if len(starts) >= limit else None


def _divided(search: _Search, page: _Page) -> list[_Search]:
    """Return parts of a search that separate the times of a full answer.

    They begin at multiples of a power of two, so that the cache has them in a later run.
    """
    service, first, last = search
    starts = list(chain.from_iterable(page.values()))
    earliest, latest = min(starts, default=first), max(starts, default=last)
    if earliest == latest:
        edges = [first, earliest, earliest + 1, last + 1]
    else:
        wanted = max((latest - earliest) * 3 // 4, (last - first) // _PARTS * 2, 1)
        length = 1 << (wanted.bit_length() - 1)
        edges = [first, *range((first // length + 1) * length, last + 1, length), last + 1]
    return [_Search(service, begin, end - 1) for begin, end in pairwise(edges) if begin < end]
