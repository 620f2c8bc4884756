"""The server's end of an HTTP/1.1 connection on the in-memory network."""

from __future__ import annotations

import asyncio
import json
from http import HTTPStatus
from typing import TYPE_CHECKING, Any

import msgspec

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable
    from contextvars import Context


class HttpRequest(msgspec.Struct, frozen=True):
    """A request with its complete body."""

    method: str
    path: str
    headers: dict[str, str]
    body: bytes


class HttpConnection(asyncio.Protocol):
    """Reads requests and has them answered one after another, each by a task of its own.

    The task is cancelled when the client closes the connection.

    Args:
        answer: Returns the coroutine that answers a request by `respond`, or by `begin_stream` and
            `stream`.
        name: Name of these tasks.
    """

    def __init__(
        self,
        answer: Callable[[HttpRequest, HttpConnection], Coroutine[Any, Any, None]],
        name: str,
    ) -> None:
        self._answer = answer
        self._name = name
        self._unread = b""
        self._task: asyncio.Task[None] | None = None
        self.transport: Any = None

    def respond(self, status: int, body: bytes | dict[str, Any], headers: dict[str, str]) -> None:
        """Send a response; a mapping is sent as JSON."""
        content = body if isinstance(body, bytes) else json.dumps(body).encode()
        sizes = {"content-type": "application/json", "content-length": str(len(content))}
        self._send_head(status, sizes | headers)
        self.transport.write(content)

    def begin_stream(self, headers: dict[str, str]) -> None:
        """Begin a response of server-sent events."""
        kind = {"content-type": "text/event-stream", "transfer-encoding": "chunked"}
        self._send_head(HTTPStatus.OK, kind | headers)

    def stream(self, data: dict[str, Any] | str) -> None:
        """Send one server-sent event; the `type` of an object is also the name of the event."""
        text = data if isinstance(data, str) else json.dumps(data)
        name = f"event: {data['type']}\n" if isinstance(data, dict) and "type" in data else ""
        event = f"{name}data: {text}\n\n".encode()
        self.transport.write(b"%x\r\n%b\r\n" % (len(event), event))

    def end_stream(self, events: Iterable[dict[str, Any] | str]) -> None:
        """Send the last server-sent events, and end the response."""
        for event in events:
            self.stream(event)
        self.transport.write(b"0\r\n\r\n")

    def close(self) -> None:
        """Close the connection."""
        self.transport.close()

    @property
    def caller(self) -> Any:
        """The process or task that sent the request; ``None`` if it was neither."""
        return self.transport.other.writer

    @property
    def variables(self) -> Context:
        """The context variables of the code that sent the request."""
        return self.transport.other.writer_variables  # type: ignore[no-any-return]

    # -- asyncio.Protocol ----------------------------------------------------------------------

    def connection_made(self, transport: Any) -> None:
        """Keep the transport."""
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        """Answer a request when it is complete."""
        self._unread += data
        self._answer_next()

    def connection_lost(self, _error: Exception | None) -> None:
        """Stop working on the request."""
        if self._task is not None:
            self._task.cancel()

    # -- private -------------------------------------------------------------------------------

    def _answer_next(self) -> None:
        if self._task is not None or self.transport.is_closing():
            return
        request = self._take_request()
        if request is not None:
            loop = asyncio.get_running_loop()
            self._task = loop.create_task(self._answer(request, self), name=self._name)
            self._task.add_done_callback(self._answered)

    def _answered(self, _task: asyncio.Task[None]) -> None:
        self._task = None
        self._answer_next()

    def _take_request(self) -> HttpRequest | None:
        """Remove a complete request from the received data and return it."""
        head, separator, rest = self._unread.partition(b"\r\n\r\n")
        if not separator:
            return None
        first, *lines = head.decode("latin-1").split("\r\n")
        method, path, _version = first.split(" ", 2)
        pairs = (line.partition(":") for line in lines)
        headers = {name.strip().lower(): value.strip() for name, _, value in pairs}
        found = _body(rest, headers)
        if found is None:
            return None
        body, self._unread = found
        return HttpRequest(method, path, headers, body)

    def _send_head(self, status: int, headers: dict[str, str]) -> None:
        lines = [f"HTTP/1.1 {status} {_phrase(status)}"]
        lines += [f"{name}: {value}" for name, value in headers.items()]
        # Frameworks share a pool of connections in the whole process, and a kept connection would
        # lead the next simulation into this one. It is kept only if a new one would take time.
        link = self.transport.loop.network.link_between(
            self.transport.host, self.transport.other.host
        )
        if not (link.latency or link.jitter or link.loss):
            lines.append("connection: close")
        self.transport.write("\r\n".join([*lines, "", ""]).encode("latin-1"))


def _body(data: bytes, headers: dict[str, str]) -> tuple[bytes, bytes] | None:
    """Return the body of a request and the data after it; ``None`` if the body is incomplete."""
    if headers.get("transfer-encoding", "").lower() != "chunked":
        size = int(headers.get("content-length", 0))
        return None if len(data) < size else (data[:size], data[size:])
    body = b""
    while True:
        line, separator, data = data.partition(b"\r\n")
        if not separator:
            return None
        size = int(line.partition(b";")[0], 16)
        if len(data) < size + 2:
            return None
        body, data = body + data[:size], data[size + 2 :]
        if not size:  # clients send no trailers
            return body, data


def _phrase(status: int) -> str:
    try:
        return HTTPStatus(status).phrase
    except ValueError:
        return "Error"
