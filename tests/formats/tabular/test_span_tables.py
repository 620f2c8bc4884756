"""The attributes, messages and links of spans in a table."""

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.formats.tabular import span_tables

SPANS = {
    "trace_id": ["t", "t"],
    "span_id": ["0a", "0b"],
    "parent_span_id": [None, "0a"],
    "service": ["shop", "db"],
    "start": [0.0, 1.0],
    "end": [3.0, 2.0],
}


@pytest.fixture
def calls_with(tmp_path):
    def read(columns):
        pl.DataFrame(SPANS | columns).write_parquet(tmp_path / "spans.parquet")
        recording = formats.read(tmp_path / "spans.parquet")
        return recording.with_attributes(recording.calls).sort("duration", descending=True)

    return read


def test_status_that_pandas_made_a_float_decides_the_outcome(calls_with):
    calls = calls_with({"attributes.http.status_code": [None, 500.0]})
    assert calls["outcome", "error"].rows() == [("ok", None), ("error", "HTTP 500")]


def test_attributes_decide_the_outcome_of_a_span_without_a_status(calls_with):
    calls = calls_with({"attributes": ['{"http.status_code": 500}', '{"http.status_code": 200}']})
    assert calls["outcome"].to_list() == ["error", "ok"]


def test_message_of_a_failed_span_is_its_error(calls_with):
    status = {"status_code": ["OK", "ERROR"], "status_message": ["", "sold out"]}
    calls = calls_with(status | {"attributes": [{"plan": "gold"}] * 2})
    assert calls["error", "plan"].rows() == [(None, "gold"), ("sold out", "gold")]


def test_later_block_of_rows_may_have_further_details(calls_with, monkeypatch):
    monkeypatch.setattr(span_tables, "AT_ONCE", 1)
    calls = calls_with(
        {"resource.attributes": ["{}", '{"host.name": "north"}'], "links": ["[]", '["0a"]']}
    )
    assert calls["node"].to_list() == [None, "north"]


def test_binary_ids_are_shown_in_hexadecimal(calls_with):
    assert set(calls_with({"trace_id": [b"\xab\xcd"] * 2})["correlation_id"]) == {"abcd"}


def test_column_with_an_attribute_of_the_resource_names_the_node(calls_with):
    calls = calls_with({"resource.attributes.host.name": ["north", "south"]})
    assert calls["node"].to_list() == ["north", "south"]
