"""How the SDKs of several languages record that a call was given up."""

import json

import pytest

from foundation_lab.formats import read
from foundation_lab.formats.outcomes import add_exception, of_span


@pytest.mark.parametrize(
    ("kind", "message", "outcome"),
    [
        ("*url.Error", 'Get "http://stock/1": context deadline exceeded', "timeout"),
        ("*url.Error", "request canceled (Client.Timeout exceeded)", "timeout"),
        ("*net.OpError", "read tcp 127.0.0.1:5: i/o timeout", "timeout"),
        ("*errors.errorString", "context canceled", "cancelled"),
        ("23", "The operation was aborted due to timeout", "timeout"),
        ("20", "This operation was aborted", "cancelled"),
        ("ECONNABORTED", "timeout of 250ms exceeded", "timeout"),
        ("TaskCanceledException", "canceled by HttpClient.Timeout of 1 seconds", "timeout"),
        ("TaskCanceledException", "A task was canceled.", "cancelled"),
        ("java.io.InterruptedIOException", "timeout", "timeout"),
        ("java.sql.SQLTransientConnectionException", "request timed out after 5ms", "timeout"),
        ("QueryCanceled", "canceling statement due to statement timeout", "timeout"),
        ("ValueError", "the read timeout must be positive", "error"),
        ("*url.Error", 'Get "http://stock/timeout": connection refused', "error"),
    ],
)
def test_message_decides_where_the_type_of_an_error_says_too_little(kind, message, outcome):
    assert of_span({"error.type": kind}, message, failed=True) == (outcome, kind)


@pytest.mark.parametrize("status", ["", "no price"])
def test_message_of_the_exception_counts_beside_that_of_the_status(tmp_path, status):
    exception = {"exception.type": "*url.Error", "exception.message": "context deadline exceeded"}
    pairs = [{"key": key, "value": {"stringValue": value}} for key, value in exception.items()]
    span = {
        "traceId": "1" * 32,
        "spanId": "1" * 16,
        "name": "GET",
        "startTimeUnixNano": str(17 * 10**17),
        "endTimeUnixNano": str(17 * 10**17 + 10**6),
        "status": {"code": 2, "message": status},
        "events": [{"name": "exception", "attributes": pairs}],
    }
    path = tmp_path / "traces.json"
    path.write_text(json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]}), "utf-8")
    assert read(path).calls["outcome", "error"].rows() == [("timeout", "*url.Error")]


@pytest.mark.parametrize(
    ("own", "exception", "expected"),
    [
        ({}, {"exception.message": "timed out"}, ("error", "no price")),
        ({}, {"exception.type": "Bad"}, ("error", "Bad")),
        ({"error.type": "Own"}, {"exception.message": "timed out"}, ("timeout", "Own")),
        ({"error.type": "Own"}, {"exception.type": "Bad"}, ("error", "Own")),
    ],
)
def test_error_is_named_by_the_span_or_else_its_exception_or_else_its_status(
    own, exception, expected
):
    attributes = dict(own)
    message = add_exception(attributes, "no price", exception)
    assert of_span(attributes, message, failed=True) == expected
