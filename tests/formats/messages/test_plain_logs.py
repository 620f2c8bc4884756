"""The output of applications becomes log records with their time, level, logger and service."""

import json
import logging
import os
from datetime import UTC, datetime, timedelta

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.recording.texts.headers import headers_of
from foundation_lab.recording.texts.templates import templates_of

STAMP = "2026-03-02T12:00:00.250000000Z"
PYTHON = [
    "Traceback (most recent call last):",
    '  File "shop.py", line 3, in pay',
    "    raise Declined(card)",
    "shop.errors.Declined: no funds",
]
JAVA = [
    "java.lang.IllegalStateException: no stock",
    "\tat com.shop.Cart.add(Cart.java:3)",
    "Caused by: java.io.IOException: closed",
    "\t... 1 more",
]


@pytest.fixture
def read(tmp_path):
    def read(*lines, name="shop.log", changed="2026-03-02T18:00:00Z", before=(), **options):
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("\n".join(lines) + "\n")
        os.utime(path, (0, datetime.fromisoformat(changed).timestamp()))
        return formats.read(*before, path, **options)

    return read


def records(recording, *columns):
    return recording.frame("log.record").select(columns).rows()


def instants(recording):
    start = datetime.fromisoformat(recording.facts.start).astimezone(UTC)
    return [f"{start + timedelta(seconds=t):%F %T}" for (t,) in records(recording, "time")]


HEADERS = [
    ("2026-03-02 12:00:00,250 ERROR shop.cart: ", "ERROR", "shop.cart"),
    ("2026-03-02 12:00:00,250 ERROR root: ", "ERROR", "root"),
    ("2026-03-02 12:00:00,250 - cart - ERROR - ", "ERROR", "cart"),
    ("2026-03-02 12:00:00.250 | ERROR    | shop:add:3 - ", "ERROR", "shop:add:3"),
    ("12:00:00.250 [main] ERROR com.shop.Cart -- ", "ERROR", "com.shop.Cart"),
    ("2026-03-02 12:00:00,250 WARN  [pool-1] com.shop.Cart: ", "WARN", "com.shop.Cart"),
    ("2026-03-02T13:00:00.250+01:00  WARN 7 --- [   main] c.s.Cart   : ", "WARN", "c.s.Cart"),
    ("Mar 02, 2026 12:00:00 PM com.shop.Cart add\nSEVERE: ", "SEVERE", "com.shop.Cart"),
    ("ERROR [2026-03-02 12:00:00,250] com.shop.Cart: ", "ERROR", "com.shop.Cart"),
    ("[2026-03-02 12:00:00,250] ERROR in app: ", "ERROR", "app"),
    ("[2026-03-02 12:00:00,250: ERROR/MainProcess] ", "ERROR", None),
    ("[2026-03-02T12:00:00Z WARN  shop::cart] ", "WARN", "shop::cart"),
    ("2026/03/02 12:00:00 ", None, None),
    ("2026/03/02 12:00:00 cart.go:3: ", None, "cart.go"),
    ("2026-03-02T12:00:00.250Z\terror\t", "error", None),
    ("E0302 12:00:00.250000       1 cart.go:3] ", "E", "cart.go"),
    ("Mar  2 12:00:00 web-1 shop[7]: ", None, None),
    ("<11>1 2026-03-02T12:00:00.250Z web-1 shop 7 - - ", "ERROR", None),
    ("2026-03-02 13:00:00.250 CET [7] ann@shop ERROR:  ", "ERROR", None),
    ("7:M 02 Mar 2026 12:00:00.250 # ", "WARNING", None),
    ("[2026-03-02 12:00:00 +0000] [7] [CRITICAL] ", "CRITICAL", None),
    ("2026/03/02 12:00:00 [crit] 7#7: *12 ", "crit", None),
    ("[Mon Mar 02 12:00:00.250000 2026] [core:error] ", "error", None),
    ("E, [2026-03-02T12:00:00.250000 #7] ERROR -- cart: ", "ERROR", "cart"),
]


def test_headers_of_different_programs_are_split_in_one_column():
    own = [each for each in HEADERS if "web-1" not in each[0] and "\n" not in each[0]]
    own = [each for each in own if each[2] != "root"]  # only a whole file shows this logger
    found = headers_of(pl.Series(f"{header}error in order 17" for header, _, _ in own))
    expected = [(level, logger, "error in order 17") for _, level, logger in own]
    assert found.select("level", "logger", "message").rows() == expected


@pytest.mark.parametrize(("header", "level", "logger"), HEADERS)
def test_header_gives_time_level_and_logger(read, header, level, logger):
    recording = read(f"{header}error in order 17")
    assert instants(recording) == ["2026-03-02 12:00:00"]
    found = records(recording, "service", "level", "logger", "message")
    assert found == [("shop", level, logger, "error in order 17")]


def test_log_of_pythons_logging_is_read_back(tmp_path):
    handler = logging.FileHandler(tmp_path / "shop.log")
    handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(name)s: %(message)s"))
    log = logging.Logger("shop.cart")  # noqa: LOG001  (no other handler may get the records)
    log.addHandler(handler)
    log.info("two\nlines")
    try:
        json.loads("{")
    except ValueError:
        log.exception("bad order")
    handler.close()
    found = formats.read(tmp_path / "shop.log").frame("log.record").sort("level")
    assert found["error"].to_list() == ["json.decoder.JSONDecodeError", None]
    assert templates_of(found["message"]).to_list() == ["bad order", "two"]


def docker(line):
    return json.dumps({"log": f"{line}\n", "stream": "stderr", "time": STAMP})


@pytest.mark.parametrize(
    ("wrap", "service"),
    [
        ("{}".format, "shop"),
        (f"{STAMP} {{}}".format, "shop"),
        (f"{STAMP} stderr F {{}}".format, "shop"),
        (docker, "shop"),
        ("[pod/cart-6d5f8b7c9d-x2k4p/server] {}".format, "cart"),
        (f"[pod/cart-0/redis] {STAMP} {{}}".format, "redis"),
        ("cart-1  | {}".format, "cart"),
        (f"cart-1  | {STAMP} {{}}".format, "cart"),
        ("Mar  2 12:00:00 web-1 cart[7]: {}".format, "cart"),
        ("logs/cart.log.1:{}".format, "cart"),
    ],
    ids=lambda value: value("") if callable(value) else value,
)
def test_traceback_is_part_of_its_record_behind_each_collector(read, wrap, service):
    first, second, third = (
        f"2026-03-02 12:00:00,{n}00 {text}"
        for n, text in enumerate(["ERROR a.b: pay 1", "WARN a.b: add 2", "INFO a.b: done"])
    )
    recording = read(*map(wrap, [first, *PYTHON, second, *JAVA, third]))
    assert records(recording, "service", "level", "error") == [
        (service, "ERROR", "shop.errors.Declined"),
        (service, "WARN", "java.lang.IllegalStateException"),
        (service, "INFO", None),
    ]
    messages = recording.frame("log.record")["message"]
    assert templates_of(messages).to_list() == ["pay *", "add *", "done"]
    assert messages[0].endswith("no funds")


def test_uncaught_exception_is_not_hidden_in_the_line_before(read):
    recording = read(*(f"{STAMP} {line}" for line in ["INFO: started", *PYTHON, "bye"]))
    assert records(recording, "error") == [(None,), ("shop.errors.Declined",), (None,)]


def test_services_of_compose_may_alternate_and_have_different_formats(read):
    recording = read(
        "Attaching to api-1, db-1",
        "api-1  | 2026-03-02 12:00:01,000 ERROR api.pay: failed",
        "db-1   | 2026-03-02 12:00:02.000 UTC [7] ERROR:  deadlock detected",
        "api-1  | on two lines",
        "db-1   | 2026-03-02 12:00:02.000 UTC [7] DETAIL:  Process 7 waits.",
        'web-2  | ::1 - - [02/Mar/2026:12:00:03 +0000] "GET /cart HTTP/1.1" 502 0 0.250',
        'mail   | {"level":"warn","ts":1772452804.5,"msg":"bounced"}',
    )
    assert records(recording, "time", "service", "level", "message") == [
        (0, "api", "ERROR", "failed\non two lines"),
        (1, "db", "ERROR", "deadlock detected\nDETAIL: Process 7 waits."),
        (3.5, "mail", "warn", "bounced"),
    ]
    assert recording.calls.select("service", "outcome").rows() == [("web", "error")]


def test_own_time_with_nine_decimals_is_not_taken_for_that_of_a_collector(read):
    recording = read(
        f"api-1 | {STAMP} INFO started", "db-1  | 2026-03-02 12:00:07 UTC [7] LOG:  ready"
    )
    assert instants(recording) == ["2026-03-02 12:00:00", "2026-03-02 12:00:07"]
    recording = read(*[f"{STAMP} INFO done"] * 4, f"{STAMP} ERROR failed", *JAVA)
    assert records(recording, "error")[4:] == [("java.lang.IllegalStateException",)]


def test_long_line_of_a_container_is_put_together_and_the_path_names_the_service(read):
    lines = (f"{STAMP} {each}" for each in ("stdout P one ", "stderr F two", "stdout F line"))
    recording = read(*lines, name=f"cart-0_prod_redis-{'0a' * 32}.log")
    assert records(recording, "service", "node", "message") == [
        ("redis", "cart-0", "one line"),
        ("redis", "cart-0", "two"),
    ]


@pytest.mark.parametrize("tail", ["order=1 user=ann status=paid", '{"order": 1}'], ids=str)
def test_sentences_that_end_with_fields_are_records(read, tail):
    recording = read(
        *[f"2026/03/02 12:00:00 INFO saved {tail}"] * 2, "2026/03/02 12:00:01 ERROR no"
    )
    assert records(recording, "message") == [(f"saved {tail}",)] * 2 + [("no",)]


def test_line_among_sentences_is_a_request_only_if_it_has_a_duration(read):
    texts = [
        "ERROR failed url=/pay status=503 duration=7",
        "INFO served path=/cart status=200 duration=12ms",
        *["INFO schedule:\n  09:00:00 backup"] * 2,
    ]
    recording = read(*(f"2026-03-02 12:00:00,250 {text}" for text in texts))
    assert records(recording, "level") == [("ERROR",), ("INFO",), ("INFO",)]
    assert recording.calls.select("operation", "duration").rows() == [("/cart", 0.012)]


def test_spring_boot_names_the_service(read):
    recording = read("2026-03-02T12:00:00.250Z  INFO 7 --- [cart] [main] c.s.Cart : started")
    assert records(recording, "service", "message") == [("cart", "started")]


def test_missing_year_is_guessed_across_new_year_and_stated(read):
    lines = ("Dec 31 23:59:59 web-1 cron[7]: one", "Jan  1 00:00:01 web-1 cron[7]: two")
    recording = read(*lines)
    assert instants(recording) == ["2025-12-31 23:59:59", "2026-01-01 00:00:01"]
    assert "no year; the year of the last one was guessed as 2026" in str(recording)
    assert "read as UTC" in str(recording)
    dated = pl.DataFrame({"time": ["2019-12-31T23:00:00Z"], "message": ["before"]})
    assert instants(read(*lines, before=[dated]))[-1] == "2020-01-01 00:00:01"
    assert instants(read("Feb 29 12:00:00 web-1 cron[7]: one")) == ["2024-02-29 12:00:00"]


def test_missing_date_is_guessed_across_midnight(read):
    lines = (f"{time} INFO done" for time in ("23:59:58", "00:00:01", "23:59:59", "00:00:02"))
    recording = read(*lines, time_zone="Europe/Berlin")
    assert instants(recording) == [
        f"2026-03-01 {t}" for t in ("22:59:58", "22:59:59", "23:00:01", "23:00:02")
    ]
    assert "no date; the date of the last one was guessed as 2026-03-02" in str(recording)


def test_log_without_times_is_refused_with_a_remedy(read):
    with pytest.raises(InvalidFile, match=r"the log has no timestamps; .* --timestamps"):
        read("INFO:     Started server process [7]", "WARNING:shop:low stock")


@pytest.mark.parametrize(
    "lines",
    [
        [
            "Notes of the meeting",
            *["We talked about errors for a while."] * 9,
            f"{STAMP[:19]} ends",
        ],
        ["1", "00:00:01,000 --> 00:00:04,000", "Good morning."],
        ["2026-03-02 12:00:00 5 7", "2026-03-02 12:00:01 6 8"],
    ],
)
def test_other_text_is_refused(read, lines):
    with pytest.raises(InvalidFile):
        read(*lines)


def test_word_of_a_level_in_a_sentence_is_not_a_level():
    lines = ["2026/03/02 12:00:00 error in line 3", "2026/03/02 12:00:00 level set to ERROR now"]
    assert headers_of(pl.Series(lines))["level"].to_list() == [None, None]


@pytest.mark.parametrize(
    ("fields", "services"),
    [
        (lambda n: {"kubernetes": {"labels": {"app": n}, "container_name": "x"}}, "cart search"),
        (lambda n: {"kubernetes": {"pod_name": "shop-0", "container_name": n}}, "cart search"),
        (
            lambda n: {"kubernetes": {"pod": {"name": f"{n}-0"}, "container": {"name": "envoy"}}},
            "cart search",
        ),
        (lambda n: {"resource": {"labels": {"pod_name": f"{n}-6d5f8b7c9d-x2k4p"}}}, "cart search"),
        (lambda n: {"service": "own", "container_name": f"/{n}"}, "own own"),
    ],
    ids=["label", "container", "sidecar", "pod", "own"],
)
def test_fields_of_kubernetes_name_the_service(read, fields, services):
    rows = ({"time": STAMP, "log": "WARN slow\n"} | fields(name) for name in ("cart", "search"))
    recording = read(*map(json.dumps, rows))
    assert records(recording, "service", "level") == [(name, "WARN") for name in services.split()]


@pytest.mark.parametrize(
    "headings",
    [
        "time,level,pid,message",
        "Timestamp,SeverityText,TraceFlags,Body",
        "Date,Status,Pid,Content",
        "time\tlevel\tpid\tmessage",
    ],
)
def test_table_of_messages_is_a_log(read, headings):
    separator = "\t" if "\t" in headings else ","
    row = separator.join(["2026-03-02 12:00:00", "warn", "7", "slow job 1"])
    assert records(read(headings, row), "level", "message") == [("warn", "slow job 1")]


def test_dataframe_with_nested_fields_of_kubernetes_is_a_log():
    time = datetime(2026, 3, 2, tzinfo=UTC)
    rows = pl.DataFrame([{"time": time, "log": "done", "kubernetes": {"labels": {"app": "cart"}}}])
    assert records(formats.read(rows), "service", "message") == [("cart", "done")]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("cart.log", "[2026-03-02 12:00:00] production.ERROR: no stock"),
        (
            "a.jsonl",
            '{"time":"2026-03-02T12:00:00Z","app":"cart","level":"ERROR","msg":"no stock"}',
        ),
        ("a.jsonl", '{"date":1772452800.5,"log":"ERROR x","kubernetes":{"container_name":"cart"}}'),
        (
            "cart.csv",
            (
                "ts,severity,pid,description\n2026-03-02 12:00:00,ERROR,7,no stock\n"
                "2026-03-02 12:00:01,INFO,7,saved"
            ),
        ),
    ],
)
def test_level_and_service_under_less_usual_names(tmp_path, name, text):
    (tmp_path / name).write_text(f"{text}\n")
    records = formats.read(tmp_path / name).frame("log.record")
    assert records["service", "level"].row(0) == ("cart", "ERROR")
