"""Programs that send spans to the receiver of the command that starts them."""

import sys

from tests.collecting.sending import in_json, request_at

SENDS = """
import os, sys
from http.client import HTTPConnection
connection = HTTPConnection(os.environ["OTEL_EXPORTER_OTLP_ENDPOINT"].removeprefix("http://"))
connection.request("POST", "/v1/traces", sys.argv[1], {"Content-Type": "application/json"})
print(connection.getresponse().status, flush=True)
"""


def sender(then="", *spans):
    return [sys.executable, "-S", "-c", SENDS + then, in_json(request_at(0), *spans).decode()]
