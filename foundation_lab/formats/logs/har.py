"""Read HTTP archives (HAR 1.2), which browsers and proxies save.

Each entry is a call of the host in its URL, as the client saw it: a 4xx is a failure, as in the
span of a client, and the duration includes the wait for a connection. Headers, cookies and bodies
are not read.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

import msgspec
import polars as pl

from foundation_lab.formats import non_requests
from foundation_lab.formats.documents import documents
from foundation_lab.formats.outcomes import of_span
from foundation_lab.formats.schema import CALL, ROWS
from foundation_lab.recording.work.checks import UPGRADED
from foundation_lab.tables.roles.statuses import SWITCHING_PROTOCOLS, of_error
from foundation_lab.units.clock import LATEST, nanoseconds

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_COLUMNS: Final = ("start", "end", "service", "operation", "outcome", "error", "kind", "event")

_LOCAL: Final = ("data:", "blob:", "about:", "file:", "chrome-extension:", "moz-extension:")
"""The schemes of URLs that a browser loads without a server."""

_CANCELLED: Final = ("ABORTED", "BLOCKED_BY_CLIENT")
"""Parts of the errors with which a browser itself ends a request."""


class _Request(msgspec.Struct):
    url: str
    method: str = ""


class _Response(msgspec.Struct):
    status: int | None = None
    of_chrome: Any = msgspec.field(default=msgspec.UNSET, name="_error")
    of_playwright: Any = msgspec.field(default=None, name="_failureText")


class _Timings(msgspec.Struct):
    receive: Any = None


class _Entry(msgspec.Struct, rename="camel"):
    started_date_time: str
    request: _Request
    response: _Response | None = None
    time: float | None = None
    timings: _Timings | None = None
    from_cache: Any = msgspec.field(default=None, name="_fromCache")


class _Log(msgspec.Struct):
    entries: list[msgspec.Raw]


class _Archive(msgspec.Struct):
    log: _Log


_ENTRIES = msgspec.json.Decoder(_Entry, strict=False)


def read_har(path: Path, text: bytes, contents: Contents) -> None:
    """Add the requests in a file to the contents; arguments as for `documents`."""
    contents.applicable.add("client_errors")
    rows, local, cached = [], 0, 0
    archives = documents(path, text, _Archive, contents)
    for number, raw in enumerate((e for _, each in archives for e in each.log.entries), start=1):
        with contents.skipping(path, f"entry {number}"):
            entry = _ENTRIES.decode(raw)
            if entry.request.url.startswith(_LOCAL):
                local += 1
                continue
            outcome = _outcome(entry.response, contents.client_errors)
            rows.append(
                (*_times(entry), *_target(entry.request), *outcome, "client", _event(entry))
            )
            cached += bool(entry.from_cache)
    contents.count(path, "entries that need no server, such as data: URLs, left out", local)
    contents.count(path, "calls that the cache of the browser answered", cached)
    frame = pl.DataFrame(rows, {name: ROWS[name] for name in _COLUMNS}, orient="row")
    contents.add(non_requests.without_latency(frame), dated=True, nested=False)


def _event(entry: _Entry) -> str:
    """Return what an entry is. One that was still in flight has no error, and lacks a part.

    Playwright writes -1 for the status, or for the time in which the body arrived. Chrome writes
    the status 0, and null for the error.
    """
    response = entry.response or _Response()
    if response.status == SWITCHING_PROTOCOLS:
        return UPGRADED
    if response.of_chrome or response.of_playwright:
        return CALL
    lacks_status = response.status == -1 or (response.status == 0 and response.of_chrome is None)
    lacks_body = response.status in (200, 206) and entry.timings and entry.timings.receive == -1
    return non_requests.IN_FLIGHT if lacks_status or lacks_body else CALL


def _times(entry: _Entry) -> tuple[int | None, int]:
    """Return the start and the end; an entry without a duration has only an end."""
    start = nanoseconds(entry.started_date_time)
    is_timed = entry.time is not None and entry.time >= 0  # -1 stands for an unknown time
    end = start + round((entry.time or 0) * 1e6) if is_timed else start
    if start <= 0 or end > LATEST:
        raise ValueError(
            f"the request at {entry.started_date_time} has an invalid start time or duration "
            f"({entry.time} ms)"
        )
    return start if is_timed else None, end


def _target(request: _Request) -> tuple[str, str]:
    """Return the service and the operation."""
    url = urlsplit(request.url)
    host = url.netloc.rpartition("@")[2].lower()
    return host or "unknown_service", f"{request.method} {url.path or '/'}".strip()


def _outcome(response: _Response | None, client_errors: str | None) -> tuple[str, str | None]:
    """Return the outcome and the error; a transfer can fail after the status 200."""
    response = response or _Response()
    status, error = response.status or 0, response.of_chrome or response.of_playwright
    if status >= 400 or (status > 0 and not error):
        attributes = {"http.response.status_code": status}
        return of_span(attributes, "", failed=status >= 400, client_errors=client_errors)
    error = str(error or "no response")
    return "cancelled" if any(word in error for word in _CANCELLED) else of_error(error), error
