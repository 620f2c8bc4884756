"""Logs that are read with the format of their server, or with a pattern."""

import io
import json
import pickle
import re

import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.formats.large import chunks
from foundation_lab.formats.logs.layouts.configuration import read_formats

NOON = "2026-03-02T12:00:00+00:00"
PAY = ("POST /pay", "timeout", 0, 2.5)
"""The request in each line below; it began at noon."""

NGINX = '$remote_addr [$time_local] "$request" $host $status $upstream_response_time $request_time'
LINE = (
    '192.0.2.7 [02/Mar/2026:13:00:02 +0100] "POST /pay?key=s3cret HTTP/1.1" shop.test 504 '
    "1.000, 0.999 2.000"
)

FORMATS = {
    "nginx, milliseconds before seconds": (
        "$time_iso8601 $msec $request_method $host$uri$is_args$args $status $request_time",
        "2026-03-02T12:00:02+00:00 1772452802.500 POST a-b.test/pay?a=1 504 2.500",
    ),
    "nginx, spaces without quotation marks": (
        "$msec $http_user_agent $request $own $upstream_status $request_time$upstream_header_time",
        "1772452802.500 a 200 0.100 POST /pay HTTP/1.1 b c 502, 504 2.5000.100",
    ),
    "nginx, only upstream": (
        "$msec\\t$request\\t$status\\t$upstream_response_time",
        "1772452802.500\tPOST /pay HTTP/1.1\t504\t1.000, - : 1.500",
    ),
    "nginx, JSON": (
        """log_format j escape=json '{"t":$msec,"a":"$http_user_agent",' # comment; 'no'
           '"r":"$request","s":$status,"u":"$upstream_status","d":"$request_time"}';""",
        '{"t":1772452802.500,"a":"\\",\\"s\\":200","r":"POST /pay","s":504,"u":"","d":"2.500"}',
    ),
    "nginx, no escapes": (
        """log_format n escape=none '$msec "$http_referer" "$request" $status $request_time';""",
        '1772452802.500 "a" "b\\" "POST /pay HTTP/2" 504 2.500',
    ),
    "nginx, line break": (
        "log_format n '$msec $request\n     $status $request_time';",
        "1772452802.500 POST /pay HTTP/2\n     504 2.500",
    ),
    "nginx, empty end": (
        "$msec $request $status $request_time $args",
        "1772452802.500 POST /pay HTTP/2 504 2.500 ",
    ),
    "nginx, empty beginning": (
        "$server_name to: $msec $request $status $request_time",
        " to: 1772452802.500 POST /pay HTTP/2 504 2.500",
    ),
    "nginx, path from a map": (
        "$msec $http_x_url $request_method $safe_path $status $request_time",
        "1772452802.500 /other POST /pay 504 2.500",
    ),
    "Apache": (
        r'LogFormat "%h %t \"%r\" %s %>s %T/%D %!200{Referer}i" timed',
        '::1 [02/Mar/2026:12:00:00 +0000] "POST /pay HTTP/1.1" 302 504 2/2500000 -',
    ),
    "Apache, parts of the end": (
        "%{end:%d %B %y %r}t.%{end:msec_frac}t%{end:%z}t %m %U%q %>s %{ms}T",
        "02 March 26 01:00:02 PM.500+0100 POST /pay?a=1 504 2500",
    ),
    "Apache, start and end": (
        "%{usec}t %{end:msec}t %T %r %s",
        "1772452800000000 1772452802500 2 POST /pay HTTP/1.1 504",
    ),
    "gunicorn": (
        """bind = ":80"\naccess_log_format = ('%(t)s %({x-tenant}i)s '\n  '"%(r)s" %(s)s %(L)s')""",
        '[02/Mar/2026:12:00:02.5 +0000] a "POST /pay HTTP/1.1" 504 2.500000',
    ),
    "HAProxy": (
        r"log-format %ci:%cp\ [%t]\ [%tr]\ %Tr/%Tt/%Ta\ %ST\ %hr\ %hs\ %{+Q}r",
        (
            "Mar  2 12:00:02 a b[7]: ::1:5 [02/Mar/2026:11:59:00.000] [02/Mar/2026:12:00:00.000] "
            '-1/62500/2500 504 {a b} "POST https://shop.test/pay HTTP/2.0"'
        ),
    ),
    "HAProxy, all quoted": (
        "%{+Q}o %{-Q}ci %Ts.%ms %r %ST %Ta %[req.hdr(host),lower]",
        '::1 1772452800.000 "POST /pay HTTP/1.1" 504 2500 "shop test"',
    ),
    "HAProxy, samples": (
        "%Ts.%ms %[capture.req.method] %[var(txn.path)] %ST %Ta",
        "1772452800.000 POST /pay 504 2500",
    ),
    "HAProxy, time from a converter": (
        "%[request_date,utime(%Y-%m-%dT%H:%M:%S)] %r %ST %Ta",
        "2026-03-02T12:00:00 POST /pay HTTP/1.1 504 2500",
    ),
    "HAProxy, lists of headers": (
        "%Ts.%ms %ST %Ta %hrl %hsl %{+Q}r %sslc",
        '1772452800.000 504 2500 shop.test curl/8.1 (a b) "POST /pay HTTP/1.1" -',
    ),
    "HAProxy, lists of headers in braces": (
        "%Ts.%ms %ST %Ta {%hrl} {%hsl} %r",
        "1772452800.000 504 2500 {shop.test curl/8.1} {} POST /pay HTTP/1.1",
    ),
    "Envoy": (
        "%START_TIME(%s.%3f)% %DURATION% %REQ(:METHOD)% %REQ(:PATH):20% %RESPONSE_CODE%\\n",
        "1772452800.000 2500 POST /pay 504",
    ),
    "Envoy, text in YAML": (
        (
            "access_log:\n- log_format:\n    text_format_source:\n      inline_string: "
            '"%START_TIME% %RESPONSE_CODE% %DURATION% %REQ(:METHOD)% %REQ(:PATH)%\\n"'
        ),
        "2026-03-02T12:00:00.000Z 504 2500 POST /pay",
    ),
    "Envoy, keys in YAML": (
        (
            "json_format:\n  at: '%START_TIME%'\n  took: '%DURATION%'\n  code: '%RESPONSE_CODE%'\n"
            "  verb: '%REQ(:METHOD)%'\n  to: '%REQ(:PATH)%'"
        ),
        '{"code":504,"to":"/pay","took":2500,"verb":"POST","at":"2026-03-02T12:00:00.000Z"}',
    ),
    "Envoy, a key with a fixed value": (
        (
            "json_format:\n  at: '%START_TIME%'\n  took: '%DURATION%'\n  code: '%RESPONSE_CODE%'\n"
            "  app: shop\n  zone: west\n  to: '%REQ(:METHOD)% %REQ(:PATH)%'"
        ),
        (
            '{"app":"shop","zone":"west","code":504,"to":"POST /pay","took":2500,'
            '"at":"2026-03-02T12:00:00.000Z"}'
        ),
    ),
    "pattern": (
        "{method} {path} responded {status} in {duration} ms",
        "2026-03-02 12:00:02,500 INFO shop: HTTP POST /pay   responded 504 in 2500.0 ms (db 7 ms)",
    ),
    "pattern with the start": (
        "{start} {} {operation}: ... {status} took {duration}",
        "1772452800 w1 POST /pay: gave up 504 took 2.5s",
    ),
    "template of Serilog": (
        "{RequestMethod} {RequestPath} responded {StatusCode} in {Elapsed:0.0000} ms",
        "2026-03-02 12:00:02.500 +00:00 [INF] HTTP POST /pay responded 504 in 2500.0000 ms",
    ),
    "pattern with a percent sign, in logfmt": (
        "{method} {path} {status} 5%d {duration} seconds",
        'time=2026-03-02T12:00:02.5Z level=info msg="POST /pay 504 5%d 2.5 seconds"',
    ),
    "regular expression": (
        r"(?P<method>POST) (?P<path>\S+) (?P<status>\d+) (?P<duration_ms>\d+)",
        '{"time": "2026-03-02T12:00:02.5Z", "message": "POST /pay 504 2500"}',
    ),
}


@pytest.fixture
def read(tmp_path):
    def read(*lines, **options):
        path = tmp_path / "shop.log"
        path.write_text("\n".join(lines) + "\n")
        return formats.read(path, **options)

    return read


def calls(recording):
    return recording.calls.select("operation", "outcome", "start", "duration").rows()


@pytest.mark.parametrize("name", FORMATS)
def test_format_gives_the_request(read, name):
    text, line = FORMATS[name]
    recording = read(line, line, format=text)
    assert (calls(recording), recording.facts.start) == ([PAY] * 2, NOON)


@pytest.mark.parametrize(
    "text",
    [
        f"'{NGINX[:26]}'\n '{NGINX[26:]}';",
        f"main escape=default '{NGINX}'",
        'log_format main "{}";'.format(NGINX.replace('"', '\\"')),
        '...[$time_local] "$request" ... $status ... $request_time',
    ],
)
def test_format_may_be_pasted_in_any_extent(read, text):
    assert calls(read(LINE, format=text)) == [("POST /pay", "timeout", 0, 2)]


def test_file_gives_the_named_format_or_the_one_that_fits(read, tmp_path):
    file = tmp_path / "nginx.conf"
    swapped = NGINX.replace("$host", "$server_name")
    file.write_text(
        f"http {{\n# log_format old '$a';\nlog_format a '$msec';\nlog_format b '{NGINX}';}}"
    )
    assert "format 'b'" in read(LINE, format=file).describe()
    with pytest.raises(InvalidFile, match=r"named 'old' found. Available formats: a, b$"):
        read(LINE, format=f"{file}:old")
    file.write_text(f"log_format b '{NGINX}';\nlog_format c '{swapped}';")
    with pytest.raises(
        InvalidFile, match=r"format 'b' or .* format 'c'\). Append the format's name"
    ):
        read(LINE, format=file)
    assert "server_name" in read(LINE, format=f"{file}:c").with_attributes()


def test_unknown_variables_become_attributes_unless_they_are_private(read):
    text = "$msec $request $status $request_time $tenant $service $arg_k $cookie_a $remote_user"
    line = "1772452802.500 POST /pay?k=s3cret HTTP/2 504 2.500 acme blue s3cret s3cret s3cret"
    recording = read(line, format=text)
    row = recording.with_attributes().row(0, named=True)
    assert (row["tenant"], row["service"]) == ("acme", "shop")
    assert "s3cret" not in recording.describe() + str(row)


def test_user_may_choose_other_variables(read_lines):
    recording = read_lines([LINE], format=NGINX, duration="upstream_response_time", service="host")
    assert recording.calls.select("service", "duration").rows() == [("shop.test", 1.999)]


def test_summary_shows_a_line_in_its_fields(read):
    assert (
        "remote_addr=... | time_local=02/Mar/2026:13:00:02 +0100 | request=POST /pay HTTP/1.1 | "
        "host=... | status=504 | upstream_response_time=... | request_time=2.000"
    ) in read(LINE, format=NGINX).describe()


def test_duration_of_only_the_upstream_server_is_noted(read):
    text, line = FORMATS["nginx, only upstream"]
    assert "only the time of the upstream server" in read(line, format=text).describe()


def test_wrong_format_is_refused_where_it_stops_to_fit(read):
    with pytest.raises(
        InvalidFile, match=r"HTTP/1.1, the format expects status, .* 'shop.test 504"
    ):
        read(LINE, format=NGINX.replace("$host ", ""))


def test_line_in_another_format_is_listed(read):
    with pytest.warns(formats.NotAllRead, match="line 2: the line does not match"):
        assert len(read(LINE, LINE[:-6], format=NGINX).calls) == 1


def test_format_that_no_record_has_is_doubted(read):
    with pytest.warns(formats.DoesNotFit, match="no line matches the given format"):
        read("2026-03-02 12:00:00 INFO took 5 s", format="took {duration}ms")


@pytest.mark.parametrize(
    ("text", "problem"),
    [("missing.conf:main", "neither a file nor"), ("(?P<time>a)(?=b)", "not a valid pattern")],
)
def test_text_that_is_no_format_is_refused(read, text, problem):
    with pytest.raises(InvalidFile, match=problem):
        read(LINE, format=text)


def test_format_without_a_time_takes_that_of_syslog_or_is_refused(read):
    text, line = "%ci %ST %Ta %r", "::1 504 2500 POST /pay HTTP/1.1"
    recording = read(f"2026-03-02T12:00:02.5Z lb haproxy[7]: {line}", format=text)
    assert (calls(recording), recording.facts.start) == ([PAY], NOON)
    with pytest.raises(InvalidFile, match="the format has no time"):
        read(line, format=text)


@pytest.mark.parametrize(
    "wrap",
    [
        lambda line: f"web-1  | {line}",
        lambda line: f"2026-03-02T12:00:02.000000000Z stdout F {line}",
        lambda line: json.dumps({"log": f"{line}\n", "time": NOON}),
    ],
    ids=["Compose", "CRI", "Docker"],
)
def test_collector_may_wrap_the_lines(read, wrap):
    error = "2026/03/02 12:00:02 [error] 7#7: *1 upstream timed out"
    recording = read(*map(wrap, (LINE, LINE, error)), format=NGINX)
    assert recording.calls["duration"].to_list() == [2, 2]
    assert recording.frame("log.record").height == 1


def test_format_applies_to_standard_input(monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO(LINE))
    assert formats.read("-", format=NGINX).calls["duration"].to_list() == [2]


def test_format_applies_to_each_part_of_a_large_file(read, monkeypatch):
    lines = [LINE.replace("13:00:02", f"13:{n // 60:02}:{n % 60:02}") for n in range(300)]
    whole = read(*lines, format=NGINX)
    monkeypatch.setattr(chunks, "MEMORY", 50_000)
    monkeypatch.setattr("foundation_lab.formats.reading.needs_parts", lambda _: True)
    parts = read(*lines, format=NGINX, workers=0)
    assert parts.calls.equals(whole.calls)
    assert parts.facts.notes == whole.facts.notes


def test_formats_can_be_sent_to_workers():
    for text, _ in FORMATS.values():
        (first, *_) = found = read_formats(text)
        assert pickle.loads(pickle.dumps(found))[0].patterns == first.patterns


@pytest.mark.parametrize(
    "line",
    [
        '::1 [02/Mar/2026:12:00:02.5 +0000] "POST /pay HTTP/1.1" shop.test 504 "a b" 2.500s',
        "::1|1772452802.500|POST|/pay?key=s3cret|504|rt=2.500s",
        "2026-03-02 12:00:02,500 INFO shop: POST /pay responded 504 in 2500.0 ms",
    ],
)
def test_proposed_format_reads_the_log(read, line):
    try:
        message = read(line, line).describe()
    except InvalidFile as error:
        message = str(error)
    assert "s3cret" not in message
    proposed = proposal_in(message)
    assert calls(read(line, format=proposed)) == [PAY]


@pytest.mark.parametrize(
    ("lines", "cause"),
    [
        (['INFO:     ::1:5 - "GET /a HTTP/1.1" 200 OK'] * 3, "has no timestamps"),
        (["use shop;", "# Query_time: 1.5  Lock_time: 0.1", "SELECT a, b, c"], "MySQL"),
        (["Rendered a, b in 5 ms", "Loaded c, d, e, f", "Done"], "unknown format.*format="),
        (["::1,1772452802,GET /a,200,a", "::1,1772452803,GET /a,200,a, b"], "look like requests"),
    ],
)
def test_refusal_of_a_log_names_its_cause(read, lines, cause):
    with pytest.raises(InvalidFile, match=cause):
        read(*lines)


@pytest.mark.parametrize(
    ("pattern", "text", "seconds"),
    [
        ("took {duration_s}", "5.1e-05", 0.000051),
        ("took {duration}", "1m2.5s", 62.5),
        ("took {duration}", "12 ms (db)", 0.012),
        ("took {duration_ms}", "1.5s", 1.5),
        ("{duration} ms", "1,212.5 ms", 1.2125),
        ("took {duration} minutes", "2 minutes", 120),
        ("took {duration} in", "2s in all", 2),
    ],
)
def test_pattern_takes_the_whole_duration(read, pattern, text, seconds):
    recording = read(f"2026-03-02 12:00:00 INFO took {text}", format=pattern)
    assert recording.calls["duration"].to_list() == [pytest.approx(seconds)]


def test_pattern_applies_to_the_messages_of_a_table(read):
    lines = ("time,message", '2026-03-02T12:00:02.5Z,"POST /pay 504 in 2500ms"')
    assert calls(read(*lines, format="{method} {path} {status} in {duration}ms")) == [PAY]


@pytest.mark.parametrize("others", [[], ["2026-03-02 12:00:00 INFO started"]])
def test_call_with_a_traceback_remains_a_record(read, others):
    failed = ["2026-03-02 12:00:02 ERROR GET /a 500 in 5ms", "Traceback (most recent call last):"]
    lines = [*others, "2026-03-02 12:00:01 INFO GET /a 200 in 5ms", *failed]
    recording = read(*lines, format="{method} {path} {status} in {duration}ms")
    assert recording.calls["outcome"].to_list() == ["ok", "error"]
    assert recording.frame("log.record")["message"].to_list() == [
        *["started"] * len(others),
        "GET /a 500 in 5ms\nTraceback (most recent call last):",
    ]
    assert not re.search("did not become calls|not imported as calls", recording.describe())


@pytest.mark.parametrize("text", ["[$time_local] $uri$args $status", "%(t)s %(U)s%(q)s %(s)s"])
def test_query_without_a_question_mark_keeps_its_values_private(read, text):
    recording = read("[02/Mar/2026:12:00:02 +0000] /paykey=s3cret 200", format=text)
    assert "s3cret" not in recording.describe() + str(recording.with_attributes().rows())
    assert "no ? before the query" in recording.describe()


def test_messages_of_haproxy_are_not_damaged_lines(read):
    text, line = FORMATS["HAProxy, samples"]
    assert calls(read(line, "[WARNING]  (7) : Proxy shop stopped", format=text)) == [PAY]


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("directive", ["", "log_format main "])
def test_file_may_come_from_windows(read, tmp_path, encoding, directive):
    file = tmp_path / "format.txt"
    file.write_bytes(f"{directive}'{NGINX[:26]}'\r\n '{NGINX[26:]}';\r\n".encode(encoding))
    assert calls(read(LINE, format=file)) == [("POST /pay", "timeout", 0, 2)]


def test_configuration_of_nginx_may_use_the_default_format(read, tmp_path):
    file = tmp_path / "nginx.conf"
    file.write_text("http {\n  access_log /var/log/$host.log;\n}")
    line = '::1 - - [02/Mar/2026:12:00:00 +0000] "GET /a HTTP/1.1" 200 5 "-" "curl"'
    assert "format 'combined'" in read(line, format=file).describe()


@pytest.mark.parametrize(
    "line",
    [
        "2026-03-02T12:00:00+00:00 200 0.047 2 /first",
        "[2026-03-02T12:00:00.000Z] 200 23ms shop.test:80",
        '[2026-03-02T12:00:00.000Z] "GET /first" 200 23',
        '::1 [02/Mar/2026:12:00:00 +0000] "GET /first HTTP/1.1" 200 23456 "curl"',
    ],
)
def test_unknown_layout_is_doubted_without_its_format(read, line):
    with pytest.warns(formats.DoesNotFit, match="server's log format.*status=200"):
        read(line, line)


@pytest.mark.parametrize(
    "line",
    [
        '[02/Mar/2026 12:00:00] "GET /first HTTP/1.1" 200 1234',  # Django
        '::1 [02/Mar/2026:12:00:00 +0000] "GET /first HTTP/1.1" 200 5 "-" "curl"',  # aiohttp
        '::1 [02/Mar/2026:12:00:00 +0000] "GET /first HTTP/1.1" 200',
        "Mar  2 12:00:00 db backup[404]: copied 500 files",
        "2026-03-02 12:00:00 worker batch=500",
    ],
)
def test_layout_with_one_meaning_is_not_doubted(read, line):
    assert "does not fit" not in read(line, line).describe()


def proposal_in(message):
    """Return the last pattern that a message proposes, without the quotes for the shell."""
    options = re.findall(r"""--set (?:'format=([^']*)'|"format=((?:[^"]|"")*)")""", message)
    in_single_quotes, in_double_quotes = options[-1]
    return in_single_quotes or in_double_quotes.replace('""', '"')


def test_proposed_pattern_for_a_duration_alone_takes_no_other_number(read):
    lines = ["2026-03-02 12:00:00 INFO job 7 done in 0.5s"] * 2 + ["2026-03-02 12:00:01 INFO idle"]
    proposed = proposal_in(read(*lines).describe())
    assert read(*lines, format=proposed).calls["duration"].to_list() == [0.5, 0.5]
