"""How a file is recognised, and what the user is told if it is not."""

import json
from pathlib import Path
from types import SimpleNamespace

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.formats import recognition
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.logs.layouts.configuration import read_formats
from foundation_lab.formats.options import Options
from foundation_lab.formats.traces.zipkin import read_zipkin
from foundation_lab.tables.layout import Layout
from foundation_lab.tables.parse_options import ParseOptions

LOG = Path("log")


def test_name_of_a_span_of_zipkin_may_have_braces():
    span = {"traceId": "1", "name": "get /cart/{id}", "id": "2", "localEndpoint": {}}
    assert recognition._by_beginning(json.dumps([span]).encode()).reader is read_zipkin
    del span["id"]
    assert recognition._by_beginning(json.dumps([span]).encode()) is None


@pytest.mark.parametrize(("messages", "found"), [(49, recognition.OTLP), (50, None)])
def test_traces_may_stand_below_some_messages(messages, found):
    head = b"starting\n" + b'{"level": "info"}\n' * messages + b'{"resourceSpans": []}'
    assert recognition._below_text(head) is found


@pytest.mark.parametrize(
    ("text", "is_log"),
    [
        ("a,b\n1,2\n1,2,3\n1", True),
        ("a,b\n1,2\n1,2\n1,2,3\n1", False),
        ("a,b\n1,2,3\n1,2,3\n1,2,3", False),
        ("a,the job took 5\n1,2", True),
        ("a,job took 5\n1,2", False),
        ("a,the time of the job\n1,2", False),
        ("a,GET /cart\n1,2", True),
    ],
)
def test_text_is_rather_a_log_if_it_is_ragged_or_its_headings_are_a_message(text, is_log):
    layout = Layout(",", line=2, offset=6, headings=text.partition("\n")[0].split(","))
    assert recognition._is_rather_log(f"title\n{text}", layout) is is_log


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("Dear all\nhello", "unknown format. Supported formats .*The line begins with 'Dear all'"),
        ("ready\nGET /a fine", "the log has no timestamps; start each line with a timestamp"),
        (
            "ready at 1700000000\nGET /a fine",
            "the lines look like requests; .*method=GET . path=/a;",
        ),
        ("x\n# Query_time: 0.5  Lock_time: 0.1", "MySQL's multi-line slow query log"),
    ],
)
def test_refusal_of_a_text_names_its_cause(tmp_path, text, reason):
    (path := tmp_path / "shop.log").write_text(text)
    with pytest.raises(InvalidFile, match=reason):
        formats.read(path)


def timing(path=LOG, **columns):
    return SimpleNamespace(path=path, **dict.fromkeys(("start", "time", "duration")) | columns)


@pytest.mark.parametrize(
    ("timings", "requests", "headings", "is_doubted"),
    [
        ([timing(time="t")], 0, {}, True),
        ([timing(start="s")], 0, {}, True),
        ([timing(start="s", time="t")], 4, {}, False),
        ([timing(time="t"), timing(duration="d")], 4, {}, False),
        ([timing(Path("other"), duration="d")], 3, {}, True),
        ([], 2, {}, False),
        ([], 4, {"duration": "none"}, False),
    ],
)
def test_requests_without_durations_are_doubted(timings, requests, headings, is_doubted):
    numbers = " ".join(f"{key}=0.5" for key in "abcdef")
    lines = pl.Series([f"GET /a {numbers}"] * requests + [numbers] * (4 - requests))
    contents = Contents()
    contents.all_timings += timings
    recognition._doubt_missing_durations(LOG, lines, Options(ParseOptions(), headings), contents)
    causes = [each.partition(";")[0] for each in contents.doubts]
    doubt = "log: durations were not imported, but a or b or c or d or e may be the duration"
    assert causes == [doubt] * is_doubted


REQUEST, OBJECT = "GET /a fine", '{"a": "GET /a"}'


@pytest.mark.parametrize(
    ("lines", "otherwise", "expected"),
    [
        ([REQUEST, REQUEST, "ready"], "has calls", "refused: no line matches the given format"),
        ([REQUEST, "ready"], "has no calls", "doubted: the format was ignored"),
        ([REQUEST], "uses the format", ""),
        (["ready"], "fails", "refused: no line matches the given format"),
        ([OBJECT], "has no calls", ""),
        ([OBJECT], "has calls", "doubted: the format was ignored"),
        ([OBJECT, REQUEST], "has no calls", "refused: no line matches the given format"),
        ([OBJECT], "fails", "refused: no line matches the given format"),
        (['{"a": 1}'], "fails", "refused: its own reason"),
    ],
)
def test_file_that_lacks_the_given_format_may_be_read_in_another_way(
    monkeypatch, lines, otherwise, expected
):
    given, contents = read_formats("<$msec>"), Contents()

    def read_lines(*_):
        if otherwise == "fails":
            raise InvalidFile("log: its own reason")
        if otherwise == "uses the format":
            contents.note(LOG, given[0].dialect.name)
        contents.all_timings += [timing()] * (otherwise == "has calls")

    monkeypatch.setattr(recognition, "_read_lines", read_lines)
    contents.all_timings.append(timing(Path("other")))
    options = Options(ParseOptions(), formats=given)
    try:
        recognition._read_in_given_format(LOG, b"", pl.Series(lines), options, contents)
        told = "".join(f"doubted: {each}" for each in contents.doubts)
    except InvalidFile as error:
        told = f"refused: {error}"
    assert told.replace("log: ", "").partition(",")[0].partition(".")[0] == expected


@pytest.mark.parametrize("banner", [0, 3])
def test_pattern_with_a_time_is_found_even_below_the_first_lines(monkeypatch, tmp_path, banner):
    monkeypatch.setattr(recognition, "SAMPLE", 3)
    lines = ["starting"] * banner + [f"got 200 at 170000000{n} in 5 ms" for n in range(4)]
    (path := tmp_path / "shop.log").write_text("\n".join(lines))
    calls = formats.read(path, format="got {status} at {time} in {duration} ms").calls
    assert calls["duration"].to_list() == pytest.approx([0.005] * 4)
