"""Order, parents, clients and causes of the events that imported rows become."""

import polars as pl
import pytest

from foundation_lab import formats

NOON = 1_772_452_800


def spans(*rows):
    """Read trace, id, parent, service, and the start and end in seconds after noon."""
    names = ["trace_id", "span_id", "parent_id", "service", "start", "end"]
    frame = pl.DataFrame(rows, names, orient="row")
    return formats.read(frame.with_columns(pl.col("start", "end") + NOON))


def callers(recording):
    calls = recording.calls
    names = dict(calls.select("sequence", "service").rows())
    return [(service, names.get(parent)) for service, parent in calls["service", "parent"].rows()]


def test_inner_call_comes_first_if_two_end_at_once():
    recording = spans(("t", "a", None, "web", 0.0, 2.0), ("t", "b", "a", "db", 1.0, 2.0))
    assert callers(recording) == [("db", "web"), ("web", None)]
    assert recording.facts.until == 2
    assert recording.counts == {"call.finished": 1, "foundation.request.finished": 1}


def test_parent_is_sought_in_the_same_trace_and_is_never_the_call_itself():
    recording = spans(
        ("t", "a", None, "web", 0.0, 3.0),
        ("u", "b", "a", "db", 1.0, 2.0),
        ("v", "c", "c", "mail", 4.0, 5.0),
    )
    assert callers(recording) == [("db", None), ("web", None), ("mail", None)]


def test_call_has_the_client_of_its_request_and_its_last_inner_call_as_cause():
    recording = spans(
        ("t", "a", None, "web", 0.0, 5.0),
        ("t", "b", "a", "db", 1.0, 2.0),
        ("t", "c", "a", "cache", 2.0, 3.0),
        ("t", "d", "a", "mail", 4.0, 9.0),
    )
    assert recording.calls["client"].to_list() == ["web"] * 4
    assert recording.frame("foundation.request.finished")["cause"].to_list() == [1]


def test_only_an_equal_span_counts_as_delivered_twice():
    first, again_later = ("t", "a", None, "web", 0.0, 1.0), ("t", "a", None, "web", 0.0, 2.0)
    with pytest.warns(formats.NotAllRead, match="items: 2 .*2 spans are duplicates"):
        recording = spans(first, first, first, again_later, ("u", *first[1:]))
    assert len(recording.calls) == 3


@pytest.mark.parametrize(("inner", "caller"), [("db", "web"), ("web", None)])
def test_requests_of_one_server_with_the_same_id_do_not_enclose_each_other(inner, caller):
    rows = {"request_id": "r", "service": ["web", inner], "start": [0, 1], "end": [3, 2]}
    assert callers(formats.read(pl.DataFrame(rows))) == [(inner, caller), ("web", None)]


def test_request_without_a_client_has_its_service_as_client():
    rows = {"service": "web", "client": ["app", None], "start": [0, 1], "end": [1, 2]}
    assert formats.read(pl.DataFrame(rows)).calls["client"].to_list() == ["app", "web"]


def test_optional_field_is_kept_if_any_call_has_it():
    rows = pl.DataFrame({"start": [0, 1], "end": [1, 2], "attempt": [None, 2]})
    columns = formats.read(rows).frame("foundation.request.finished").columns
    assert ("attempt" in columns, "operation" in columns) == (True, False)
