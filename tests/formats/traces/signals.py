"""Logs and metrics of OTLP, as messages of protobuf."""

from google.protobuf.json_format import ParseDict
from opentelemetry.proto.logs.v1.logs_pb2 import LogsData
from opentelemetry.proto.metrics.v1.metrics_pb2 import MetricsData

from tests.formats.samples import MS, NOON

TRACE, PARENT, CHILD = "AQIDBAUGBwgJCgsMDQ4PEA==", "AQIDBAUGBwg=", "CAcGBQQDAgE="
VALUES = {
    "text": {"stringValue": "é"},
    "flag": {"boolValue": True},
    "whole": {"intValue": -3},
    "real": {"doubleValue": 0.5},
    "raw": {"bytesValue": "AAE="},
    "list": {"arrayValue": {"values": [{"intValue": 1}, {"stringValue": "two"}]}},
    "map": {"kvlistValue": {"values": [{"key": "inner", "value": {"intValue": 2**40}}]}},
}
ATTRIBUTES = [{"key": key, "value": value} for key, value in VALUES.items()]


def text(key, value):
    return [{"key": key, "value": {"stringValue": value}}]


def message(kind, signal, name, items, service="shop"):
    scoped = {"scope": {"name": "library"}, name: items}
    resource = {
        "resource": {"attributes": text("service.name", service)},
        f"scope{signal}": [scoped],
    }
    return ParseDict({f"resource{signal}": [resource]}, kind())


def logs():
    first = {"observedTimeUnixNano": NOON, "severityNumber": 17, "eventName": "shop.paid"}
    second = {"timeUnixNano": NOON + MS, "severityText": "Warn", "body": VALUES["map"]}
    return message(
        LogsData,
        "Logs",
        "logRecords",
        [first, second | {"attributes": ATTRIBUTES, "traceId": TRACE}],
    )


def metrics():
    def points(*values):
        shared = {"startTimeUnixNano": NOON, "attributes": text("route", "/cart")}
        timed = [{"timeUnixNano": NOON + n * 1000 * MS} | each for n, each in enumerate(values, 1)]
        return {"dataPoints": [shared | each for each in timed]}

    changes = {"aggregationTemporality": 1, "isMonotonic": True}
    buckets = {"count": 5, "sum": 2.5, "bucketCounts": [1, 0, 4], "explicitBounds": [0.1, 1]}
    quantiles = {"count": 2, "sum": 3, "quantileValues": [{"quantile": 0.5, "value": 1.25}]}
    stale = {"flags": 1}
    items = [
        {"name": "depth", "gauge": points({"asInt": -7}, {"asDouble": "Infinity"}, stale)},
        {"name": "sent", "unit": "By", "sum": points({"asInt": 2}, {"asDouble": 0.5}) | changes},
        {"name": "wait", "unit": "s", "histogram": points(buckets, stale)},
        {"name": "size", "summary": points(quantiles, stale)},
    ]
    return message(MetricsData, "Metrics", "metrics", items)
