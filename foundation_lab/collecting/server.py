"""An HTTP server on loopback that checks requests of OTLP, and appends them to a spool.

Source: "OTLP/HTTP" in the specification of OTLP 1. Exporters repeat a request only after a status
such as 503; any 4xx makes them drop it.
"""

from __future__ import annotations

import gzip
import io
import re
import socket
import socketserver
import sys
import time
import zlib
from collections import Counter
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any, Final

import msgspec

from foundation_lab.collecting.spool import JSON, PROTOBUF, Spool
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.documents import with_valid_characters
from foundation_lab.formats.selection import Selection
from foundation_lab.formats.traces.otlp import read_otlp
from foundation_lab.formats.traces.otlp_messages import Signal, checked_request
from foundation_lab.formats.traces.otlp_protobuf import read_otlp_protobuf
from foundation_lab.formats.traces.protobuf_wire import encoded_field

HOST: Final = "127.0.0.1"

LARGEST_BODY: Final = 64 * 2**20
"""The bytes of a body, also after unpacking, as the specification recommends."""

_MOST_CHUNKS: Final = 100_000
"""Chunks of a few bytes would keep a thread busy for minutes below the limit on bytes."""

_LONGEST_LINE: Final = 1000
"""The bytes of a line that gives the size of a chunk."""

_LINGER: Final = 5.0
"""The seconds for which a client may go on sending a body that was refused."""

_SIGNALS: Final[dict[str, Signal]] = {
    "/v1/traces": "traces",
    "/v1/metrics": "metrics",
    "/v1/logs": "logs",
}
_KEYS: Final = {"traces": "resourceSpans", "metrics": "resourceMetrics", "logs": "resourceLogs"}
_OF_RESOURCES: Final = re.compile("resource_?(spans|metrics|logs)", re.IGNORECASE)

_REJECTED: Final = {"traces": "rejectedSpans", "logs": "rejectedLogRecords"}
"""The counts of a partial success. The reader of metrics does not count data points."""

_OF_PROTOBUF: Final = "application/x-protobuf"
_SUFFIXES: Final = {_OF_PROTOBUF: PROTOBUF, "application/json": JSON}
"""By content type. A web page cannot send these types to another site without its consent."""


class _Refused(Exception):
    """A request that is not kept; the reason never quotes the request."""

    def __init__(self, status: HTTPStatus, reason: str) -> None:
        super().__init__(reason)
        self.status = status


class CollectorServer(socketserver.ThreadingTCPServer):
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
    server: CollectorServer
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    timeout = 300  # seconds until a silent connection gives its thread back

    def do_POST(self) -> None:
        content_type = self.headers.get_content_type()
        try:
            signal, suffix, body = self._keep(content_type)
        except _Refused as refusal:
            self._refuse(refusal.status, str(refusal), content_type)
        else:
            self._answer(HTTPStatus.OK, content_type, _success(signal, suffix, body))

    def send_error(self, code: int, *_: Any, **__: Any) -> None:
        """Refuse what is not a POST in HTTP/1."""
        reason = "not a POST of OTLP over HTTP"
        if code == HTTPStatus.HTTP_VERSION_NOT_SUPPORTED:
            reason = "gRPC is not received; give the application an exporter for http/protobuf"
        is_other_method = code == HTTPStatus.NOT_IMPLEMENTED
        self._refuse(HTTPStatus.METHOD_NOT_ALLOWED if is_other_method else HTTPStatus(code), reason)

    def log_message(self, *_: Any) -> None:
        """Print nothing; the terminal is the application's."""

    def _keep(self, content_type: str) -> tuple[Signal, str, bytes]:
        """Append the request to the spool; return its signal, its encoding and what was kept."""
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
        return signal, suffix, body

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

    def _refuse(self, status: HTTPStatus, reason: str, content_type: str = "") -> None:
        """Answer with the message ``Status``, in the encoding of the request."""
        self.server.refused[reason] += 1
        self.close_connection = True  # the rest of the body may be unread
        if content_type == _OF_PROTOBUF:
            self._answer(status, content_type, encoded_field(2, reason.encode()))
        else:
            self._answer(status, "application/json", msgspec.json.encode({"message": reason}))
        self._discard_rest()

    def _discard_rest(self) -> None:
        """Read until the client closes; closing first would reset it before it has the answer."""
        deadline = time.monotonic() + _LINGER
        with suppress(OSError):
            self.connection.shutdown(socket.SHUT_WR)
            self.connection.settimeout(_LINGER)
            while time.monotonic() < deadline and self.connection.recv(2**20):
                pass

    def _answer(self, status: HTTPStatus, content_type: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        if status == HTTPStatus.METHOD_NOT_ALLOWED:
            self.send_header("Allow", "POST")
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
    valid = with_valid_characters(body)
    request = msgspec.json.decode(valid or b"{}", type=dict[str, msgspec.Raw])
    key = _KEYS[signal]
    # Unknown fields are ignored, but not resources at a wrong path or in a wrong spelling.
    if key not in request and any(_OF_RESOURCES.fullmatch(name) for name in request):
        raise ValueError(key)
    resources = msgspec.json.decode(request.get(key, b"null"), type=list[msgspec.Raw] | None)
    if not resources:
        return b""
    is_plain = list(request) == [key]  # it is kept as it came, so that readers note any damage
    return body.strip() if is_plain else msgspec.json.encode({key: resources})


def _success(signal: Signal, suffix: str, body: bytes) -> bytes:
    """Return the answer to a request that was kept; it counts what the readers will leave out."""
    contents, path = Contents(selection=Selection(end=0)), Path("request")  # checks, keeps no rows
    if signal in _REJECTED and suffix == JSON:
        read_otlp(path, [body], contents)
    elif signal in _REJECTED:
        read_otlp_protobuf(path, body, contents)
    if not contents.unread:
        return b"{}" if suffix == JSON else b""
    count, reason = contents.unread, contents.skipped[0]
    if suffix == JSON:
        partial = {_REJECTED[signal]: str(count), "errorMessage": reason}
        return msgspec.json.encode({"partialSuccess": partial})
    return encoded_field(1, encoded_field(1, count) + encoded_field(2, reason.encode()))
