"""A web server that receives notifications."""

import json
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


class Server:
    """A local web server that stores the requests it receives."""

    def __init__(self) -> None:
        self.received: list[tuple[str, dict[str, Any]]] = []
        self.status = 200
        self.next: list[tuple[int, dict[str, str], str]] = []
        self.endless = False
        server = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                server.received.append((self.headers.get("X-Token", ""), json.loads(body)))
                status, headers, text = (
                    server.next.pop(0) if server.next else (server.status, {}, "")
                )
                self.send_response(status)
                for name, value in headers.items():
                    self.send_header(name, value)
                if server.endless:
                    self.end_headers()
                    with suppress(ConnectionError):
                        while True:
                            self.wfile.write(b"." * 1000)
                    return
                self.send_header("Content-Length", str(len(text)))
                if 300 <= status < 400:
                    self.send_header("Location", "/elsewhere")
                self.end_headers()
                self.wfile.write(text.encode())

            def log_message(self, format: str, *args: object) -> None:  # noqa: A002
                """Log nothing."""

        self._http = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._http.server_address[1]}/hook"
        self._thread = threading.Thread(target=self._http.serve_forever, args=(0.01,))
        self._thread.start()

    def close(self) -> None:
        self._http.shutdown()
        self._thread.join()
        self._http.server_close()
