"""The tables of tracers after pandas or a spreadsheet has saved them."""

from uuid import UUID

import pandas as pd
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.tables.objects import read_object

STARTS = pd.date_range("2026-03-20 12:00:00.250", periods=3, freq="s")
TIMES = {
    "name": ["graph", "plan", "chat"],
    "start_time": STARTS,
    "end_time": STARTS[::-1].shift(-9),
}
IDS, PARENTS = ["a", "b", "c"], [None, "a", "b"]
NODES = [{}, *2 * [{"langgraph_node": "plan", "ls_model_name": "small", "run": UUID(int=1)}]]


def langsmith(tokens):
    own = {"id": IDS, "parent_run_id": PARENTS, "run_type": ["chain", "chain", "llm"]}
    return own | {"prompt_tokens": tokens, "extra": [{"metadata": each} for each in NODES]}


def langfuse(tokens):
    own = {"id": IDS, "parentObservationId": PARENTS, "type": ["SPAN", "SPAN", "GENERATION"]}
    model = [None, None, "small"]
    return own | {"traceId": "t", "inputUsage": tokens, "metadata": NODES, "model": model}


def phoenix(tokens):
    return {
        "context.span_id": IDS, "context.trace_id": "t", "parent_id": PARENTS, "status_code": "OK",
        "span_kind": ["CHAIN", "CHAIN", "LLM"], "attributes.llm.token_count.prompt": tokens,
        "attributes.metadata": NODES, "attributes.llm.model_name": [None, None, "small"],
    }  # fmt: skip


@pytest.mark.parametrize("tracer", [langsmith, langfuse, phoenix])
@pytest.mark.parametrize(
    ("tokens", "heading", "options"),
    [
        (12_988, str, {}),
        ("12,988", str.upper, {}),
        ("12.988", str, {"sep": ";", "date_format": "%d.%m.%Y %H:%M:%S.%f"}),
        (12_988, str, {"float_format": "%.3f"}),
    ],
)
def test_saved_table_keeps_nodes_models_and_tokens(tracer, tokens, heading, options, tmp_path):
    frame = pd.DataFrame(tracer([None, None, tokens]) | TIMES).rename(columns=heading)
    frame.set_index(frame.columns[0], drop=False).to_csv(tmp_path / "runs.csv", **options)
    recording = formats.read(tmp_path / "runs.csv")
    assert "plan" in recording.calls["service"]
    calls = recording.frame("model.call", ["model", "prompt_tokens", "duration"])
    assert calls.rows() == [("small", 12_988, 7)]


@pytest.mark.parametrize("tracer", [langsmith, langfuse])
@pytest.mark.parametrize("row", [0, 2])
@pytest.mark.parametrize("date", ["2026-13-45 00:00:00", "day 2", "7"])
def test_row_with_a_malformed_date_is_skipped_and_reported(tracer, row, date, tmp_path):
    frame = pd.DataFrame(tracer(1) | TIMES).astype({"start_time": str})
    frame.loc[row, "start_time"] = date
    frame.to_csv(tmp_path / "runs.csv")
    with pytest.warns(UserWarning, match=f"line {row + 2}"):
        recording = formats.read(tmp_path / "runs.csv", time_zone="Europe/Berlin")
    assert len(recording.calls) == 2
    assert "T11:00" in recording.facts.start


@pytest.mark.parametrize("tracer", [langsmith, langfuse, phoenix])
@pytest.mark.parametrize("count", ["12x", "1.2.3"])
def test_malformed_count_is_left_out_and_reported(tracer, count, tmp_path):
    pd.DataFrame(tracer([None, count, "12,988"]) | TIMES).to_csv(tmp_path / "runs.csv")
    recording = formats.read(tmp_path / "runs.csv")
    assert len(recording.calls) == 3
    assert recording.frame("model.call")["prompt_tokens"].to_list() == [12_988]
    assert "were left out: 1, the first in line 3" in str(recording)


def test_repeated_column_must_have_equal_values(tmp_path):
    pd.DataFrame(langsmith(1) | TIMES).rename_axis("id").to_csv(tmp_path / "runs.csv")
    with pytest.raises(InvalidFile, match="both named 'id'"):
        formats.read(tmp_path / "runs.csv")


@pytest.mark.parametrize(
    ("cell", "value"),
    [
        ("{'a': exit(), 'b': -1.5, 'c': \"<it's>\"}", {"a": None, "b": -1.5, "c": "<it's>"}),
        ("[{'a': nan}\n {'b': (1, True)}]", [{"a": None}, {"b": [1, True]}]),
        ("{'a': 'cut", None),
        pytest.param("[" * 5000, None, id="deep"),
    ],
)
def test_python_text_is_parsed_and_never_run(cell, value):
    assert read_object(cell) == value
