"""Real servers on loopback, and a small one in front of them for what they cannot be made to do."""

# lab: allow-sleep-in-file real servers start and evaluate in real time
import json
import os
import shutil
import socket
import subprocess
import threading
import time
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest

CLIENT = httpx.Client(trust_env=False, verify=False, timeout=60)
PATIENCE = 90


def free_addresses(count):
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for each in sockets:
            each.bind(("127.0.0.1", 0))
        return [f"127.0.0.1:{each.getsockname()[1]}" for each in sockets]


def wait_for(condition, process=None):
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            if found := condition():
                return found
        except httpx.TransportError:
            pass
        assert process is None or process.poll() is None, "the server has ended"
        assert time.monotonic() < deadline
        time.sleep(0.05)


@contextmanager
def running(command, ready, **options):
    with subprocess.Popen(command, stderr=subprocess.DEVNULL, **options) as process:
        try:
            wait_for(lambda: CLIENT.get(ready).is_success, process)
            yield
        finally:
            process.kill()


@contextmanager
def prometheus(folder, samples, *flags, groups=()):
    """Yield the URL of a server whose past has samples: a series, a value and a time each."""
    if not (shutil.which("prometheus") and shutil.which("promtool")):
        pytest.skip("needs prometheus and promtool")
    if samples:
        lines = (f"{series} {value} {at}\n" for series, value, at in samples)
        (folder / "past.txt").write_text("".join(lines) + "# EOF\n")
        backfill = ["promtool", "tsdb", "create-blocks-from", "openmetrics", "past.txt", "data"]
        subprocess.run(backfill, check=True, capture_output=True, cwd=folder)
    (folder / "deployed.yml").write_text(json.dumps({"groups": list(groups)}))
    settings = {"global": {"evaluation_interval": "30s"}, "rule_files": ["deployed.yml"]}
    (folder / "prometheus.yml").write_text(json.dumps(settings))
    (address,) = free_addresses(1)
    own = [f"--web.listen-address={address}", "--config.file=prometheus.yml"]
    command = ["prometheus", *own, "--storage.tsdb.path=data", *flags]
    with running(command, f"http://{address}/-/ready", cwd=folder):
        yield f"http://{address}"


_PORTS_OF_JAEGER = (
    "query.http-server.host-port", "collector.zipkin.host-port", "collector.grpc-server.host-port",
    "processor.jaeger-compact.server-host-port", "query.grpc-server.host-port",
    "admin.http.host-port", "collector.http-server.host-port", "http-server.host-port",
    "processor.jaeger-binary.server-host-port", "processor.zipkin-compact.server-host-port",
)  # fmt: skip


@contextmanager
def jaeger(spans):
    """Yield the URL of a server that has spans, which are given in Zipkin's format."""
    if not shutil.which("jaeger-all-in-one"):
        pytest.skip("needs jaeger-all-in-one")
    addresses = free_addresses(len(_PORTS_OF_JAEGER))
    query, zipkin, collector, agent, *_ = addresses
    flags = [f"--{flag}={each}" for flag, each in zip(_PORTS_OF_JAEGER, addresses, strict=True)]
    own = [f"--reporter.grpc.host-port={collector}", f"--collector.queue-size={len(spans)}"]
    host, _, port = agent.partition(":")
    tracing = {"JAEGER_DISABLED": "true", "JAEGER_AGENT_HOST": host, "JAEGER_AGENT_PORT": port}
    command = ["jaeger-all-in-one", *flags, *own, "--collector.num-workers=1"]
    with running(command, f"http://{query}/api/services", env=os.environ | tracing):
        CLIENT.post(f"http://{zipkin}/api/v2/spans", json=spans).raise_for_status()
        wait_for(lambda: CLIENT.get(f"http://{query}/api/traces/{spans[-1]['traceId']}").is_success)
        yield f"http://{query}"


@contextmanager
def front(answer, tls=None):
    """Yield a URL and the requests to it; `answer` gives status, body and headers for each."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self)
            status, body, *headers = answer(self)
            self.send_response(status)
            for name, value in {"Content-Length": len(body), **dict(*headers)}.items():
                self.send_header(name, str(value))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.005,))
        thread.start()
        try:
            yield f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}", requests
        finally:
            server.shutdown()
            thread.join()


def passed_on(url, path):
    answer = CLIENT.get(url + path)
    return answer.status_code, answer.content
