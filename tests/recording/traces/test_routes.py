"""The routes of calls, and their attributes as columns."""

import json

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.traces.routes import routes_of


def spans(tmp_path, *each):
    """Return a recording of spans, each given as name, attributes and number of its parent."""
    rows = [
        {
            "traceId": f"{(parent or number):032x}",
            "spanId": f"{number:016x}",
            "parentSpanId": f"{parent:016x}" if parent else "",
            "name": name,
            "kind": 2,
            "startTimeUnixNano": str(1_770_000_000 * 10**9 + number),
            "endTimeUnixNano": str(1_770_000_001 * 10**9 + (-number if parent else number)),
            "attributes": [{"key": key, "value": value} for key, value in attributes.items()],
        }
        for number, (name, attributes, parent) in enumerate(each, 1)
    ]
    resource = {"attributes": [{"key": "host.name", "value": text("web-1")}]}
    path = tmp_path / "spans.json"
    path.write_text(
        json.dumps({"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": rows}]}]})
    )
    return formats.read(path)


def text(value):
    return {"stringValue": value}


@pytest.mark.parametrize(
    ("name", "attributes", "route"),
    [
        ("GET /orders/4711", {}, "GET /orders/{id}"),
        ("GET", {"http.route": "/orders/:id"}, "GET /orders/:id"),
        ("handler", {"http.route": "/v/2", "http.method": "PUT"}, "PUT /v/2"),
        ("GET /a", {"http.route": "GET /a/{name}"}, "GET /a/{name}"),
        ("HTTP GET", {"http.url": "http://shop.test/cart/12"}, "GET /cart/{id}"),
        ("POST", {"http.route": "", "url.path": "/pay"}, "POST /pay"),
        ("charge", {"url.path": "/pay"}, "charge"),
    ],
)
def test_a_span_has_its_stated_route_or_else_its_operation_without_ids(
    tmp_path, name, attributes, route
):
    recording = spans(tmp_path, (name, {key: text(each) for key, each in attributes.items()}, 0))
    assert recording.with_attributes()["route"].to_list() == [route]


def test_rare_words_are_ids_only_in_a_service_with_many_operations():
    names = [f"GET /users/name{number}/cart" for number in range(60)]
    calls = pl.DataFrame({"service": ["a"] * 60 + ["b"] * 2, "operation": names + names[:2]})
    assert routes_of(calls).to_list() == ["GET /users/{id}/cart"] * 60 + names[:2]


def test_attributes_become_typed_columns_of_the_requests_or_of_the_given_calls(tmp_path):
    recording = spans(
        tmp_path,
        ("a", {"size": {"intValue": "7"}, "mixed": {"intValue": "1"}, "kind": text("x")}, 0),
        ("b", {"mixed": text("two")}, 0),
        ("c", {}, 0),
        ("inner", {"table": text("orders")}, 1),
    )
    recording = Recording.load(recording.save(tmp_path / "saved"))
    requests = recording.with_attributes()
    assert requests.select("route", "node", "size", "mixed", "kind", "attributes.kind").rows() == [
        ("a", "web-1", 7, "1", "server", "x"),
        ("b", "web-1", None, "two", "server", None),
        ("c", "web-1", None, None, "server", None),
    ]
    inner = recording.with_attributes(recording.calls.filter(operation="inner"))
    assert inner.select("route", "table").rows() == [("inner", "orders")]
    assert recording.with_attributes(recording.calls.clear()).is_empty()


def test_only_whole_segments_of_digits_are_ids():
    routes = {
        "GET /a/1/2/3": "GET /a/{id}/{id}/{id}",
        "GET /a/17.json": "GET /a/{id}.json",
        "GET /1.11.2/a.js": "GET /1.11.2/a.js",
        "GET /2026-06/2fa": "GET /2026-06/2fa",
    }
    calls = pl.DataFrame({"service": "shop", "operation": list(routes)})
    assert routes_of(calls).to_list() == list(routes.values())
