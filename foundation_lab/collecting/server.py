"""An HTTP server on loopback that checks requests of OTLP, and appends them to a spool.

Source: "OTLP/HTTP" in the specification of OTLP 1. Exporters repeat a request only after a status
such as 503; any 4xx makes them drop it.
"""

from __future__ import annotations

import gzip
import io
import socketserver
import sys
import zlib
from collections import Counter
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import TYPE_CHECKING, Any, Final

import msgspec

from foundation_lab.collecting.spool import JSON, PROTOBUF
from foundation_lab.formats.traces.otlp_messages import Signal, checked_request

if TYPE_CHECKING:
    from foundation_lab.collecting.spool import Spool

HOST: Final = "127.0.0.1"

LARGEST_BODY: Final = 32 * 2**20
"""The bytes of a body, also after unpacking; a batch of 512 spans has about a hundredth of it."""

_MOST_CHUNKS: Final = 100_000
"""Chunks of a few bytes would keep a thread busy for minutes below the limit on bytes."""

_LONGEST_LINE: Final = 1000
"""The bytes of a line that gives the size of a chunk."""

_SIGNALS: Final[dict[str, Signal]] = {
    "/v1/traces": "traces",
    "/v1/metrics": "metrics",
    "/v1/logs": "logs",
}
_KEYS: Final = {"traces": "resourceSpans", "metrics": "resourceMetrics", "logs": "resourceLogs"}

_SUFFIXES: Final = {"application/x-protobuf": PROTOBUF, "application/json": JSON}
"""By content type. A web page cannot send these types to another site without its consent."""


class _Refused(Exception):
    """A request that is not kept; the reason never quotes the request."""

    def __init__(self, status: HTTPStatus, reason: str) -> None:
        super().__init__(reason)
        self.status = status


class Server(socketserver.ThreadingTCPServer):
    """The server; `http.server`'s own would ask the name server for the name of this host.

    Attributes:
        spool: Gets the bodies; set it before serving.
        refused: The number of requests that were not kept, by reason.
    """

    allow_reuse_address = sys.platform != "win32"  # there it would share a port that is in use
    daemon_threads = True
    request_queue_size = 128
    spool: Spool

    def __init__(self, port: int) -> None:
        super().__init__((HOST, port), _Handler)
        self.refused: Counter[str] = Counter()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Print bugs, but not that an application has closed its connection."""
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)


class _Handler(BaseHTTPRequestHandler):
    server: Server
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    timeout = 300  # seconds until a silent connection gives its thread back

    def do_POST(self) -> None:
        content_type = self.headers.get_content_type()
        try:
            self._keep(content_type)
        except _Refused as refusal:
            self._refuse(refusal.status, str(refusal))
        else:
            is_json = _SUFFIXES[content_type] == JSON
            self._answer(HTTPStatus.OK, content_type, b"{}" if is_json else b"")

    def send_error(self, code: int, *_: Any, **__: Any) -> None:
        """Refuse what is not a POST in HTTP/1."""
        reason = "not a POST of OTLP over HTTP"
        if code == HTTPStatus.HTTP_VERSION_NOT_SUPPORTED:
            reason = "gRPC is not received; give the application an exporter for http/protobuf"
        self._refuse(HTTPStatus(code), reason)

    def log_message(self, *_: Any) -> None:
        """Print nothing; the terminal is the application's."""

    def _keep(self, content_type: str) -> None:
        signal, suffix = _SIGNALS.get(self.path.partition("?")[0]), _SUFFIXES.get(content_type)
        if signal is None:
            raise _Refused(HTTPStatus.NOT_FOUND, f"the path is not one of {', '.join(_SIGNALS)}")
        if suffix is None:
            reason = f"the content type is not {' or '.join(_SUFFIXES)}"
            raise _Refused(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, reason)
        try:
            body = _unpacked(self._body(), self.headers.get("Content-Encoding", "identity"))
            body = _checked_json(signal, body) if suffix == JSON else checked_request(signal, body)
        except (ValueError, RecursionError, EOFError, gzip.BadGzipFile, zlib.error):
            reason = f"the body is damaged, or is not a request with {signal}"
            raise _Refused(HTTPStatus.BAD_REQUEST, reason) from None
        try:
            if body:
                self.server.spool.append(suffix, body)
        except OSError as error:
            reason = f"the body cannot be written: {error.strerror or error}"
            raise _Refused(HTTPStatus.SERVICE_UNAVAILABLE, reason) from None

    def _body(self) -> bytes:
        if self.headers.get("Transfer-Encoding", "").lower() != "chunked":
            return self._read(int(self.headers.get("Content-Length", 0)), room=LARGEST_BODY)
        body = bytearray()
        for _ in range(_MOST_CHUNKS):
            size = int(self.rfile.readline(_LONGEST_LINE).partition(b";")[0], 16)
            body += self._read(size, room=LARGEST_BODY - len(body))
            after = self.rfile.readline(_LONGEST_LINE)
            if not size:
                self.close_connection |= bool(after.strip())  # trailers are not read
                return bytes(body)
        raise _Refused(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, f"over {_MOST_CHUNKS:,} chunks")

    def _read(self, size: int, *, room: int) -> bytes:
        if size > room:
            raise _too_large()
        part = self.rfile.read(max(size, 0))
        if len(part) != size:
            raise EOFError
        return part

    def _refuse(self, status: HTTPStatus, reason: str) -> None:
        self.server.refused[reason] += 1
        self.close_connection = True  # the rest of the body may be unread
        self._answer(status, "application/json", msgspec.json.encode({"message": reason}))

    def _answer(self, status: HTTPStatus, content_type: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        if self.close_connection:
            self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)


def _unpacked(body: bytes, encoding: str) -> bytes:
    match encoding.lower():
        case "identity" | "":
            return body
        case "gzip":
            unpacked = gzip.GzipFile(fileobj=io.BytesIO(body)).read(LARGEST_BODY + 1)
        case "deflate":  # Python's exporter offers it
            unpacker = zlib.decompressobj()
            unpacked = unpacker.decompress(body, LARGEST_BODY + 1)
            if len(unpacked) <= LARGEST_BODY and not unpacker.eof:
                raise EOFError
        case _:
            raise _Refused(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, "the compression is not gzip")
    if len(unpacked) > LARGEST_BODY:
        raise _too_large()
    return unpacked


def _too_large() -> _Refused:
    reason = f"the body has over {LARGEST_BODY // 2**20} MiB; send smaller batches"
    return _Refused(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, reason)


def _checked_json(signal: Signal, body: bytes) -> bytes:
    """Return a request with only its resources, by which a file is recognised; empty if none."""
    request = msgspec.json.decode(body, type=dict[str, msgspec.Raw])
    key = _KEYS[signal]
    if request and key not in request:
        raise ValueError(key)
    resources = msgspec.json.decode(request.get(key, b"null"), type=list[msgspec.Raw] | None)
    return msgspec.json.encode({key: resources}) if resources else b""
