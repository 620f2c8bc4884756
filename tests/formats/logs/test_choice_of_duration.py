"""The limits at which an appended field is read as the duration, doubted or refused."""

from pathlib import Path

import polars as pl
import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.logs.appended_fields import check_statuses, find_duration
from foundation_lab.formats.logs.line_formats import COMMON
from foundation_lab.formats.options import Options
from foundation_lab.tables.parse_options import ParseOptions

SLOW, SEVERAL, GAPS = (
    "too large to be seconds",
    "several fields may be",
    "it contains lists or gaps",
)


def log(ends, request="GET /a HTTP/1.1", host="10.0.0.1"):
    """Return lines that differ from their status on."""
    return pl.Series([f'{host} - - [04/Mar/2025:01:02:03 +0000] "{request}" {end}' for end in ends])


def examine(function, ends, **settings):
    """Return the result and the doubts; the settings are those of `log` and of `Options`."""
    lines = log(ends, **{key: settings.pop(key) for key in {"request", "host"} & settings.keys()})
    contents = Contents()
    result = function(Path("log"), lines, Options(ParseOptions(), **settings), contents)
    return result, " ".join(contents.doubts)


def after_size(*rests):
    return [f"200 512 {each}" for each in rests]


@pytest.mark.parametrize(
    ("rests", "columns", "unit", "doubt"),
    [
        (["0.123456"], "time=time duration=field_8", "s", ""),
        (["0.9123"], "time=time duration=field_8", "s", ""),
        (["rt=1.2345"], "time=time duration=rt", "s", ""),
        (["12 ms"], "start=time duration=field_8", "ms", ""),
        (["12ms", "3s"], "start=time duration=field_8", "ms/s", ""),
        (["0.100 took_us=7"], "start=time duration=took_us", "us", ""),
        (["0.123456 0.100"], "time=time duration=field_9", "s", ""),
        (["7 0.123456"], "time=time duration=field_9", "s", ""),
        (["1700000000.123 0.100"], "time=time duration=field_9", "s", ""),
        (["0.100 0.104"], "time=time duration=field_8", "s", ""),
        (["0.100, 0.200"], "time=time duration=field_9", "s", SEVERAL),
        (["0.100 0.106"], "time=time duration=field_9", "s", ""),
        (["0.100 0.200", "0.200 0.100"], "time=time duration=field_8", "s", SEVERAL),
        (["0.001 0.001", "- 0.001", "0.001 0.001"], "time=time duration=field_9", "s", ""),
        (["0.100", "-", "0.100"], "time=time duration=field_8", "s", GAPS),
        (["-", "0.100", "0.100"], "time=time duration=field_8", "s", ""),
        (["0.100 0.900", "0.100 -"], "time=time duration=field_8", "s", ""),
    ],
    ids=str,
)
def test_field_with_the_strongest_sign_is_the_duration(rests, columns, unit, doubt):
    form, doubts = examine(find_duration, after_size(*rests))
    assert (form.dialect.columns, form.dialect.unit) == (columns, unit)
    assert form.time_is_open is columns.startswith("start")
    assert doubt in doubts if doubt else not doubts


@pytest.mark.parametrize(
    ("ends", "settings", "is_doubted"),
    [
        (after_size("60.001", *["0.010"] * 3), {}, True),
        (after_size("60.000", *["0.010"] * 3), {}, False),
        (after_size("60.001", *["0.010"] * 4), {}, False),
        (["504 0 60.001", "499 0 60.001"], {}, False),
        (after_size("0.100", *["1.000"] * 9), {}, True),
        (after_size("0.099", *["1.000"] * 9), {}, False),
        (after_size("0.100", *["0.999"] * 9), {}, False),
        (after_size("0.100", *["1.000"] * 8), {}, False),
        (after_size(*["3.000"] * 10), {}, False),
        ([*after_size(*["1.500"] * 10), "404 0 0.001"], {}, True),
        ([*after_size(*["1.500"] * 10), "304 0 0.001"], {}, False),
        (after_size("0.100"), {"host": "::ffff:10.0.0.1"}, True),
        (after_size("61.000"), {"unit": "s"}, False),
        (after_size("61.000s"), {}, False),
        (after_size("61.000 60.901"), {}, False),
        (after_size("61.000 60.899"), {}, True),
    ],
)
def test_seconds_are_doubted_if_many_requests_are_overdue_or_none_is_fast(
    ends, settings, is_doubted
):
    _, doubts = examine(find_duration, ends, **settings)
    assert SLOW in doubts if is_doubted else not doubts


@pytest.mark.parametrize("value", ["1.0001", "0.25", "250"])
def test_number_that_need_not_be_seconds_needs_a_unit(value):
    with pytest.raises(
        InvalidFile, match=f"'{value}' in field_8 may be a duration, but has no unit"
    ):
        examine(find_duration, after_size(value))
    assert examine(find_duration, after_size(value), unit="ms")[0].dialect.unit is None


def test_field_that_the_user_names_is_not_doubted_but_must_have_numbers():
    ends = after_size("0.100 7", "- 8", "0.100 9")
    assert examine(find_duration, ends, headings={"duration": "field_8"})[1] == ""
    with pytest.raises(InvalidFile, match=r"Available fields: field_8 \(0.100\), field_9 \(7\)$"):
        examine(find_duration, ends, headings={"duration": "field_10"})


@pytest.mark.parametrize(
    ("rests", "remedy"),
    [
        (['"-" "curl"'], None),
        (['"-" "a/1"', '"-" "curl" a/0.123'], None),
        (['"-" "curl" a/0.123'], "set duration=none, or set format"),
        (["word"], "set duration=none, or set format"),
        (['"-" "curl" 1 2'], "set duration and unit for one of field_10 (1), field_11 (2), set"),
    ],
)
def test_log_without_a_duration_is_doubted_if_a_number_may_be_one(rests, remedy):
    form, doubts = examine(find_duration, after_size(*rests))
    assert form is (remedy and COMMON)
    assert f"may be the duration; {remedy}" in doubts if remedy else not doubts


@pytest.mark.parametrize(
    ("ends", "is_doubted"),
    [
        (["200 5", "999 5"], False),
        (["200 5"] * 2 + ["999 5"] * 2, True),
        (["200 5"] * 18 + ["999 5"] * 2, False),
        (["200 5"] * 17 + ["999 5"] * 2, True),
        (["200 5"] * 2 + ["x 5"] * 2, False),
        (["200 200", "200 404"], True),
        (["200 200", "404 404"], False),
        (["200 404", "200 404"], False),
        (["200 200", "200 404", "200 5"], False),
    ],
)
def test_statuses_are_doubted_if_over_a_tenth_are_none_or_a_second_one_differs(ends, is_doubted):
    _, doubts = examine(check_statuses, ends)
    assert "does not look like a status code" in doubts if is_doubted else not doubts


def test_log_with_mostly_other_statuses_is_refused_unless_the_user_allows_them():
    ends = ["200 5", "998 5", "999 5"]
    with pytest.raises(InvalidFile, match=r"does not look like a status code.*number_1=998"):
        examine(check_statuses, ends)
    assert examine(check_statuses, ends, unknown_outcome="error") == (None, "")


@pytest.mark.parametrize(("count", "is_doubted"), [(9, False), (10, True)])
def test_ten_lines_without_a_request_are_doubted(count, is_doubted):
    _, doubts = examine(check_statuses, ["200 5"] * count, request="curl")
    assert ("the field before the status does not look like a request" in doubts) is is_doubted


@pytest.mark.parametrize(
    ("rests", "values"),
    [
        (['"a b" 7 0.250', '"-" 8 0.500'], ["0.250", "0.500"]),
        (['"a b" rt=0.250', "x y art=1 rt=0.500"], ["0.250", "0.500"]),
        (["a, b 0.250, 0.125", "a 0.500"], ["0.375000", "0.500"]),
        (["x 12ms", "x 3s"], ["12ms", "3s"]),
    ],
)
def test_format_takes_the_chosen_field_from_each_line(rests, values):
    form, _ = examine(find_duration, after_size(*rests))
    found = log(after_size(*rests)).str.extract_groups(form.patterns[-1]).struct.unnest()
    assert form.finish(found)[form.dialect.columns.rpartition("=")[2]].to_list() == values
