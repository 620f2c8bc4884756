"""The roles and the values that a compiled format gives to single lines."""

import polars as pl
import pytest

from foundation_lab.formats.logs.layouts.compiling import (
    add_up_attempts,
    compile_format,
    compile_keys,
)
from foundation_lab.formats.logs.layouts.variables import (
    APACHE,
    ENVOY,
    GUNICORN,
    HAPROXY,
    NGINX,
    PATTERN,
    REQUEST_OF_ENVOY,
)


def fields(form, line):
    """Return the fields of a line by the first pattern that fits it, if any."""
    lines = pl.Series([line])
    for pattern in (*form.shortcuts, *form.patterns):
        if lines.str.contains(pattern).item():
            return form.finish(lines.str.extract_groups(pattern).struct.unnest()).row(0, named=True)
    return None


ROLES = [
    (NGINX, "$time_local $msec", "time=msec", None),
    (NGINX, "$upstream_status $status", "outcome=status", None),
    (NGINX, "$request_method $uri $request", "operation=request", None),
    (
        NGINX,
        "$uri $request_uri $request_method",
        "method=request_method operation=request_uri",
        None,
    ),
    (NGINX, "$safe_path $uri", "operation=uri", None),
    (NGINX, "$http_x_url $cookie_path $safe_path", "operation=safe_path", None),
    (NGINX, "$http_x_request_id $request_id", "correlation_id=request_id", None),
    (
        NGINX,
        "$upstream_header_time $upstream_response_time $request_time",
        "duration=request_time|upstream_response_time|upstream_header_time",
        "s",
    ),
    (APACHE, "%T %{ms}T %D", "duration=duration_us", "us"),
    (APACHE, "%T %{ms}T", "duration=duration_ms", "ms"),
    (APACHE, "%s %>s", "outcome=status", None),
    (APACHE, "%t %{end:msec}t %D", "duration=duration_us time=time_msec", "us"),
    (APACHE, "%{begin:usec}t %{end:usec}t %D", "start=start_usec time=time_usec", None),
    (APACHE, "%{%F %T}t %{end:msec}t %D", "duration=duration_us time=time_msec", "us"),
    (APACHE, "%{%F %T}t.%{msec_frac}t %{end:msec}t %D", "start=start time=time_msec", None),
    (GUNICORN, "%(t)s %(M)s %(L)s", "duration=request_time time=time_local", "s"),
    (HAPROXY, "%t %tr %b", "service=backend start=request_date", None),
    (HAPROXY, "%Tr %Tt %Tu %Ta", "duration=total_time|user_time|session_time|response_time", "ms"),
    (ENVOY, "%RESPONSE_DURATION% %DURATION%", "duration=duration|response_duration", "ms"),
    (ENVOY, "%REQUEST_HEADER(:path)% %EMIT_TIME(%s)%", "operation=url time=time_sec", None),
    (ENVOY, "%RESPONSE_HEADER(X-ENVOY-UPSTREAM-SERVICE-TIME)%", "duration=upstream_time", "ms"),
    (PATTERN, "{end} took {duration} ms", "duration=duration time=end", "ms"),
]


@pytest.mark.parametrize(("syntax", "text", "roles", "unit"), ROLES)
def test_most_exact_variable_gets_each_role(syntax, text, roles, unit):
    dialect = compile_format(text, syntax, "log").dialect
    assert (sorted(dialect.columns.split()), dialect.unit) == (roles.split(), unit)


@pytest.mark.parametrize(
    ("text", "borrows_time", "has_free_times"),
    [
        ("%D", True, True),
        ("%t", False, False),
        ("%{%F %T}t", False, False),
        ("%{%T}t", False, True),
    ],
)
def test_format_tells_whether_it_has_a_whole_time(text, borrows_time, has_free_times):
    form = compile_format(text, APACHE, "log")
    assert (form.borrows_time, form.has_free_times) == (borrows_time, has_free_times)


@pytest.mark.parametrize(
    ("syntax", "text", "names"),
    [
        (
            NGINX,
            "$status $arg_Key ${HOST}x $1 $upstream_status",
            "query_string_key host _1 upstream_status",
        ),
        (
            APACHE,
            "%{%T}t %{X-Id}i %{X-Id}o %{id}C %400,501{a}e",
            "http_x_id sent_http_x_id cookie_id a",
        ),
        (GUNICORN, "%({x-id}i)s %({x-id}o)s %(a)s %(z)s", "http_x_id sent_http_x_id user_agent z"),
        (
            ENVOY,
            "%REQ(X-ID):9% %RESP(X-ID)% %TRAILER(A)% %HOSTNAME%",
            "http_x_id sent_http_x_id trailer_a hostname",
        ),
    ],
)
def test_variables_without_a_role_are_named_alike_for_all_servers(syntax, text, names):
    assert compile_format(text, syntax, "log").further == tuple(names.split())


@pytest.mark.parametrize(
    ("syntax", "text", "line", "start"),
    [
        (APACHE, "%{%D %r}t", "03/04/25 01:02:03 PM", "2025-03-04 01:02:03 PM"),
        (
            APACHE,
            "%{%a %e %B %Y %T %z}t",
            "Tue  4 March 2025 01:02:03 +0100",
            "2025-03-04 01:02:03 +0100",
        ),
        (APACHE, "%{%b %d %T}t.%{usec_frac}t", "Mar 04 01:02:03.000456", "03-04 01:02:03.000456"),
        (
            APACHE,
            "%t %{msec_frac}t",
            "[04/Mar/2025:01:02:03 +0100] 045",
            "04/Mar/2025:01:02:03.045 +0100",
        ),
        (APACHE, "%{msec}t %{msec_frac}t", "1700000000045 045", None),
        (APACHE, "%{%R}t %D", "01:02 5", None),
        (HAPROXY, "%Ts %ms", "1700000000 045", "1700000000.045"),
        (HAPROXY, "%[request_date,utime(%T)]", "01:02:03", "01:02:03"),
        (
            ENVOY,
            "%START_TIME(%FT%H:%M:%E3S)%",
            "2025-03-04T01:02:03.045",
            "2025-03-04 01:02:03.045",
        ),
    ],
)
def test_parts_of_a_time_are_joined(syntax, text, line, start):
    assert fields(compile_format(text, syntax, "log"), line).get("start") == start


LINES = [
    (NGINX, "$a $a $b", "1 2 3", ["1", "3"]),
    (NGINX, "$a $status", "200", ["", "200"]),
    (NGINX, "$status $a", "200", ["200", ""]),
    (NGINX, "[$status]", "[200] more", None),
    (NGINX, "[$status]...", "[200] more", ["200"]),
    (NGINX, "[$status] ... <$a>", "[200] x y <z>", ["200", "z"]),
    (NGINX, "[$status]", "Mar  4 01:02:03 web nginx: [200]", ["200"]),
    (NGINX, '"$a" "$b"', r'"x\" \"y" "z"', [r"x\" \"y", "z"]),
    (NGINX, "[$a $b]", "[x, y : z w]", ["x, y : z", "w"]),
    (NGINX, "[$http_user_agent $a]", "[x y z]", ["x y", "z"]),
    (NGINX, "[$a] $status", "[x y] 200", ["x y", "200"]),
    (NGINX, "$uri$args $status", "/cartkey=secret 200", ["/cartkey", "=secret", "200"]),
    (
        NGINX,
        "$upstream_status|$upstream_response_time",
        "502, 200|0.100 : 0.250",
        ["200", "0.350000"],
    ),
    (NGINX, "[$uri] $status", "[/a b] 200", ["/a b", "200"]),
    (NGINX, "[$http_user_agent $uri $a]", "[x y /p q, r]", ["x y", "/p", "q, r"]),
    (GUNICORN, '"%(r)s" %(s)s', '"any text" 400', ["any text", "400"]),
    (ENVOY, "[%START_TIME%]", "[2025-03-04T01:02:03.045Z]", ["2025-03-04T01:02:03.045Z"]),
    (ENVOY, f'"{REQUEST_OF_ENVOY}" 5%%', '"GET /a HTTP/2" 5%', ["GET /a HTTP/2"]),
    (NGINX, "[$status $request_time]", "[200 -]", None),
    (APACHE, "[%>s %D 100%%]", "[- - 100%]", ["-", "-"]),
    (GUNICORN, '"%(r)s" %(s)s', r'"\x16\x03" 400', [r"\x16\x03", "400"]),
    (HAPROXY, "%ST %hr %{+Q}r", '200 {a b} "GET /x HTTP/1.1"', ["200", "GET", "/x"]),
    (HAPROXY, "%ST %hr %{+Q}r", '400 "<BADREQ>"', ["400", "<BADREQ>", ""]),
    (HAPROXY, "%{+Q}o[%ST|%tsc|%{-Q}ci]", '[200|"----"|"x"]', ["200", "----", '"x"']),
    (PATTERN, "got {status} in {duration}", "we got  200 in 1m2.5s, fine", ["200", "1m2.5s"]),
    (PATTERN, "got {status}", "forgot 200", None),
    (PATTERN, "{status} in {duration} ms", "200 in 1,234.5 ms", ["200", "1,234.5"]),
    (PATTERN, "{duration},{status},{user}", "12,200,404,x y", ["12", "200", "404,x"]),
    (PATTERN, "{status}: {error}", "500: no such table", ["500", "no such table"]),
    (PATTERN, "{status} {request}", "200 GET /a and more", ["200", "GET /a"]),
]


@pytest.mark.parametrize(("syntax", "text", "line", "values"), LINES)
def test_line_is_split_into_its_values(syntax, text, line, values):
    found = fields(compile_format(text, syntax, "log"), line)
    assert (found and [*found.values()]) == values


def test_format_of_several_lines_loses_its_blank_ones():
    form = compile_format("$status \r\n\n  $a\n", NGINX, "log")
    assert (form.height, fields(form, "200\nx")) == (2, {"status": "200", "a": "x"})


def test_fields_can_be_left_out_of_all_patterns():
    form = compile_format("[$a] [$ab] [$b]", NGINX, "log").without(["a", "b"])
    assert [fields(form, line) for line in ("[1] [2] [3]", "[1 1] [2] [3]")] == [{"ab": "2"}] * 2
    assert form.matches(pl.Series(["[1 1] [2] [3]", "[1]", None])).to_list() == [True, False, False]


def test_keys_of_json_come_in_any_order_and_may_be_null():
    keys = {"app": "", "code": "%RESPONSE_CODE%", "again": "%RESPONSE_CODE%", "to": "%HOSTNAME%"}
    form = compile_keys(keys, ENVOY, "log")
    line = '{"app": "x", "to": null, "again": 1, "code" : 200}'
    assert fields(form, line) == {"status": "200", "hostname": None}
    assert fields(form, '{"other": 1, "code": 200}') is None


def test_only_lists_of_attempts_are_added_up():
    rows = pl.DataFrame({"t": ["0.5", "-, -", "-, 0.25", "1.5, -", "1, 2 : 0.000004", None]})
    sums = ["0.5", "-, -", "0.250000", "1.500000", "3.000004", None]
    assert add_up_attempts("t", rows)["t"].to_list() == sums
    assert rows["t"][2] == "-, 0.25"


def test_plain_line_needs_only_the_fastest_pattern():
    form = compile_format('$a|id=$b "$uri"', NGINX, "log")._replace(patterns=())
    assert fields(form, r'nil|id=7 "/a\x22"') == {"a": "nil", "b": "7", "uri": r"/a\x22"}


def test_remark_is_made_only_if_a_partial_duration_is_read():
    remarks = [compile_format(each, HAPROXY, "log").dialect.remark for each in ("%Tr %Ta", "%Tr")]
    assert remarks[0] == ""
    assert remarks[1] == (
        "the duration is response_time, which is only the time of the upstream server; log the "
        "duration of the whole request"
    )
