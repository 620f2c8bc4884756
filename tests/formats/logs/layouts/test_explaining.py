"""The sentences that show the user how a line was split."""

import polars as pl
import pytest

from foundation_lab._shell_hints.shell import quoted
from foundation_lab.formats.logs.layouts.compiling import compile_expression, compile_format
from foundation_lab.formats.logs.layouts.explaining import (
    explain_misfit,
    find_possible_durations,
    has_time,
    propose_format,
    show_fields,
)
from foundation_lab.formats.logs.layouts.variables import NGINX

ASKS_FOR_UNIT = ", and rename any duration field to {duration_ms}, {duration_us} or {duration_s}"


def test_only_public_fields_and_measurements_are_shown():
    fields = {"size": "12", "wait": "0.5", "gap": "-", "none": None, "password": "1.5"}
    fields |= {"time": "1700000000.123", "long": "7" * 61}
    assert show_fields(fields, ["time", "long"]) == (
        "size=... | wait=0.5 | gap=- | none= | password=... | time=1700000000.123 | "
        f"long={'7' * 60}"
    )


@pytest.mark.parametrize(
    ("line", "fields", "pattern"),
    [
        (
            "x 404 GET /a 200 5ms y",
            "number_1=404 | method=GET | path=/a | status=200 | duration=5ms",
            "{number_1} {method} {path} {status} {duration}",
        ),
        ("done 200 in 5 ms", "status=200 | duration=5 ms", "{status} {} {duration} ms"),
        (
            "GET /a?q=1\t299 /b 200",
            "method=GET | path=/a | number_1=299 | status=200",
            "{method} {path} {number_1} {} {status}",
        ),
        (
            "a=1 bytes=2 b=4",
            "number_1=1 | number_2=4",
            "{number_1} bytes={} b={number_2}",
        ),
        ("a=1 size=2 3", "number_1=1 | number_2=3", "{number_1} size={} {number_2}"),
        (
            '[1700000000] "a b" "GET /a HTTP/1.1" x',
            "time=1700000000 | request=GET /a HTTP/1.1",
            '[{time}] "{}" "{request}"',
        ),
    ],
)
def test_proposal_names_the_fields_that_their_forms_show(line, fields, pattern):
    rest = "" if "duration" in fields else ASKS_FOR_UNIT
    option = quoted(f"format={pattern}")
    assert propose_format(line) == (
        f"A line seems to have {fields}; to parse it this way, add --set {option}{rest}"
    )


def test_line_without_known_fields_is_quoted_up_to_80_characters():
    assert propose_format("word " * 20).startswith(
        f"The line begins with '{'word ' * 16}'. Describe it"
    )


def test_time_is_sought_in_the_first_2000_characters():
    assert [has_time(" " * each + "1700000000") for each in (1990, 1991)] == [True, False]


@pytest.mark.parametrize(
    ("key", "values", "is_possible"),
    [
        ("t", "0.5", True),
        ("t", "5", False),
        ("t", "1 2", True),
        ("t", "1 2 1 2", False),
        ("t", "1 2 3 3 3", True),
        ("t", "1 1 1 0.5", True),
        ("t", "1700000000.5", False),
        ("t", "10.0.0.1 10.0.0.2", False),
        ("bytes", "1 2", False),
    ],
)
def test_durations_have_decimals_or_differ_in_most_lines(key, values, is_possible):
    lines = pl.Series([f"{key}={each}" for each in values.split()])
    assert find_possible_durations(lines) == [key] * is_possible


@pytest.mark.parametrize(
    ("line", "sentence"),
    [
        (
            "[200|ann|slow]",
            (
                "After matching status=200 | user=..., the format expects request_time, "
                "but the line has 'slow]'"
            ),
        ),
        (
            "[200|ann|0.5] more",
            (
                "After matching status=200 | user=... | request_time=0.5, the format expects "
                "the end of the line, but the line has ' more'"
            ),
        ),
        ("other", "The format expects '<', but the line has 'other'"),
    ],
)
def test_misfit_is_shown_for_the_format_that_fits_furthest(line, sentence):
    texts = ("<$status>", "[$status|$user|$request_time]", "[$status]")
    assert explain_misfit([compile_format(each, NGINX, "log") for each in texts], line) == sentence


def test_misfit_of_a_regular_expression_is_a_proposal():
    form = compile_expression("(?<status>[0-9]+)!", "log")
    assert explain_misfit([form], "GET /a").startswith("A line seems to have method=GET | path=/a;")


def test_private_number_is_not_proposed_as_a_duration():
    assert propose_format("phone=3 b=4").startswith("A line seems to have number_1=4;")


def test_proposed_pattern_skips_a_secret():
    assert '"format={number_1} password={} b={number_2}"' in propose_format("a=1 password=3 b=4")
