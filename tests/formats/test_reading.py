"""Recognition of formats, and files that are refused."""

import pytest

from foundation_lab import Simulation, formats
from foundation_lab.errors import InvalidFile
from tests.formats.samples import shop_trace, write_lines


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        pytest.param("{}", "unknown format", id="unknown"),
        pytest.param("\n", "the file is empty", id="nothing"),
        pytest.param(
            '{"status": "error", "errorType": "bad_data", "error": "parse error"}',
            "the response to a failed query",
            id="failed query",
        ),
        pytest.param("hello", "unknown format.*begins with 'hello'", id="text"),
        pytest.param('{"resourceSpans":[]}', "no calls, log records or samples", id="empty"),
        pytest.param('{"data":[{"traceID":"1","spans":5}]}', "unexpected content", id="jaeger"),
        pytest.param(
            '{"data":{"resultType":"scalar","result":[1,"1"]}}', "no time series", id="scalar"
        ),
        pytest.param(
            '{"traceEvents":[{"ph":"X"}]}', "event 1: the event is not a call", id="chrome"
        ),
    ],
)
def test_file_without_telemetry_is_refused(tmp_path, text, reason):
    path = tmp_path / "file.json"
    path.write_text(text, encoding="utf-8")
    with pytest.raises(InvalidFile, match=rf"file\.json: .*{reason}"):
        formats.read(path)


def test_files_with_and_without_dates_are_refused_together(tmp_path):
    trace = write_lines(tmp_path / "t.jsonl", shop_trace())
    table = tmp_path / "log.csv"
    table.write_text("time,latency_ms\n1,5\n", encoding="utf-8")
    with pytest.raises(InvalidFile, match="only some of these files have dates"):
        formats.read(trace, table)


def test_table_may_have_json_in_its_cells_and_any_ending(tmp_path):
    path = write_lines(tmp_path / "calls.dat", "tags,start,ts,duration_s", "{},1,9,2")
    assert formats.read(path).calls["duration"].to_list() == [2]


def test_folder_is_refused_with_what_to_give_instead(tmp_path):
    with pytest.raises(IsADirectoryError, match="contains no files"):
        formats.read(tmp_path)
    saved = Simulation().recording.save(tmp_path / "run")
    with pytest.raises(IsADirectoryError, match=r"is a recording. Open it with lab\.load"):
        formats.read(saved, saved)


@pytest.mark.parametrize(
    "fractions",
    [("125", "500"), ("125000", "500000"), ("125000000", "500000999"), ("125", "5")],
)
def test_fractions_of_seconds_are_read_whatever_their_length(tmp_path, fractions):
    path = tmp_path / "calls.csv"
    rows = (f"2026-03-02T12:00:0{n}.{each}Z,0\n" for n, each in enumerate(fractions))
    path.write_text("time,duration_ms\n" + "".join(rows))
    assert formats.read(path).calls["time"].to_list() == [0, 1.375]
