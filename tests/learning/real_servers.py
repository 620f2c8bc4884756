"""Two HTTP servers on loopback under the SDK of OpenTelemetry, and a client that sends them load.

``python real_servers.py LOAD TRACES`` writes the spans to a file, and prints the latencies that the
client measured, as JSON. Every load sends the same requests; a higher one sends them faster.
"""

import json
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from opentelemetry import propagate
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind

REQUESTS, SECONDS = 100, 20
WORKERS = 2
WORK = (0.1, 0.3)
"""The range of the seconds for which `stock` works; its workers are about half busy."""

SPANS = InMemorySpanExporter()


class Server(HTTPServer):
    """Serves each connection in a pool of threads, whose queue is in no span."""

    request_queue_size = REQUESTS

    def __init__(self, name, threads, work):
        super().__init__(("127.0.0.1", 0), Handler)
        provider = TracerProvider(resource=Resource.create({"service.name": name}))
        provider.add_span_processor(SimpleSpanProcessor(SPANS))
        self.tracer, self.work = provider.get_tracer(name), work
        self.pool = ThreadPoolExecutor(threads)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def process_request(self, request, client_address):
        self.pool.submit(super().process_request, request, client_address)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        tracer, caller = self.server.tracer, propagate.extract(dict(self.headers))
        with tracer.start_as_current_span("GET /item", caller, SpanKind.SERVER):
            self.server.work(tracer, self.path)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


def get(server, path):
    headers = {}
    propagate.inject(headers)
    connection = HTTPConnection(*server.server_address, timeout=60)
    connection.request("GET", path, headers=headers)
    connection.getresponse().read()
    connection.close()


def main(load, traces):
    def look_up(_, path):
        time.sleep(random.Random(path).uniform(*WORK))  # lab: allow-sleep a real server works

    def show(tracer, path):
        with tracer.start_as_current_span("GET", kind=SpanKind.CLIENT):
            get(stock, path)

    def send(number, due):
        time.sleep(max(zero + due - time.monotonic(), 0))  # lab: allow-sleep real arrivals
        sent = time.monotonic()
        get(shop, f"/item/{number}")
        return time.monotonic() - sent

    stock, shop = Server("stock", WORKERS, look_up), Server("shop", REQUESTS, show)
    draw = random.Random(2)
    times = sorted(draw.uniform(0, SECONDS / load) for _ in range(REQUESTS))
    zero = time.monotonic() + 0.5
    with ThreadPoolExecutor(REQUESTS) as clients:
        latencies = list(clients.map(send, range(REQUESTS), times))
    lines = [span.to_json(indent=None) + "\n" for span in SPANS.get_finished_spans()]
    Path(traces).write_text("".join(lines))
    sys.stdout.write(json.dumps(latencies))


if __name__ == "__main__":
    main(float(sys.argv[1]), sys.argv[2])
