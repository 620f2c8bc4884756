"""The parts of a file agree on its meaning, wherever in the file the evidence is."""

import gzip
import json
import os
import warnings
from concurrent.futures import Executor, Future
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.formats.large import chunks, importing
from tests.formats.samples import write_lines

COUNT = 360
"""The lines of each file; they are read in about six parts."""

NOON = datetime(2026, 3, 12, 12, tzinfo=UTC)
BERLIN = {"time_zone": "Europe/Berlin"}
SENTENCE = "{method} {path} responded {status} in {duration} ms"
KINDS = {}


def kind(**arguments):
    def register(lines):
        KINDS[lines.__name__] = lines, arguments
        return lines

    return register


def moments(step=1.0, first=NOON):
    return [(n, first + timedelta(seconds=n * step)) for n in range(COUNT)]


def night(step, first=datetime(2026, 10, 24, 23, 40, tzinfo=UTC)):
    """Return local times across the end of summer time."""
    return [(n, at.astimezone(ZoneInfo("Europe/Berlin"))) for n, at in moments(step, first)]


def access(at, rest):
    return f'::1 - - [{at:%d/%b/%Y:%H:%M:%S} +0000] "GET /cart HTTP/1.1" 200 612 {rest}'.strip()


def iis(second_fields, second_values):
    lines = []
    for n, at in moments():
        fields, values = (
            ("sc-bytes time-taken", "9000 20") if n < 100 else (second_fields, second_values)
        )
        if n in {0, 100}:
            lines += ["#Software: Microsoft Internet Information Services 10.0"]
            lines += [f"#Fields: date time cs-method cs-uri-stem sc-status {fields}"]
        lines.append(f"{at:%Y-%m-%d %H:%M:%S} GET /cart 200 {values}")
    return lines


@kind()
def added_field():
    return iis("sc-bytes cs-bytes time-taken", "9000 300 20")


@kind()
def exchanged_fields():
    return iis("time-taken sc-bytes", "20 9000")


@kind()
def dates_in_directives():
    lines = ["#Fields: time cs-method cs-uri-stem sc-status time-taken"]
    for n, at in moments(600, NOON.replace(hour=0)):
        lines += [f"#Date: {at:%Y-%m-%d %H:%M:%S}"] * (n % 144 == 0)
        lines.append(f"{at:%H:%M:%S} GET /cart 200 {n}")
    return lines


@kind()
def day_first_shown_at_the_end():
    return ["time,duration_ms", *(f"{at:%d/%m/%Y %H:%M:%S},{n}" for n, at in moments(130))]


@kind()
def month_first_shown_at_the_beginning():
    rows = moments(600, datetime(2026, 3, 31, 22, tzinfo=UTC))
    return ["time,duration_ms", *(f"{at:%m/%d/%Y %H:%M:%S},{n}" for n, at in rows)]


@kind(**BERLIN)
def end_of_summer_time():
    return ["time,duration_ms", *(f"{at:%Y-%m-%d %H:%M:%S},{n}" for n, at in night(27))]


@kind(**BERLIN)
def end_of_summer_time_newest_first():
    headings, *rows = end_of_summer_time()
    return [headings, *rows[::-1]]


@kind(**BERLIN)
def only_the_repeated_hours():
    rows = night(20, datetime(2026, 10, 25, tzinfo=UTC))
    return [f"{at:%Y-%m-%d %H:%M:%S} INFO shop: sold item {n}" for n, at in rows]


@kind()
def decimal_comma_shown_late():
    rows = (f"{at.isoformat()};1.{n:03}{',5' * (n == 350)}" for n, at in moments())
    return ["time;duration_ms", *rows]


@kind()
def decimal_point_shown_early():
    rows = (f"{at.isoformat()};{int(n > 5)}.{n:03}" for n, at in moments())
    return ["time;duration_s", *rows]


@kind()
def seconds_that_pass_the_numbers_of_days():
    return ["time,duration_ms", *(f"{n * 250.25},{n % 17}" for n in range(COUNT))]


@kind()
def outage_without_a_status_of_200():
    rows = (f"{at.isoformat()},{n},{503 if 100 < n < 260 else 200}" for n, at in moments())
    return ["time,duration_ms,code", *rows]


@kind()
def slow_period_in_whole_seconds():
    rows = ((at, at + timedelta(seconds=3 * (n > 230))) for n, at in moments())
    return ["start,end", *(f"{start.isoformat()},{end.isoformat()}" for start, end in rows)]


@kind()
def cells_with_line_breaks_begin_late():
    note = '"first\n2026-03-12T12:00:00,second\nthird"'
    rows = (f"{at.isoformat()},{n},{note if n > 150 else 'one'}" for n, at in moments())
    return ["time,duration_ms,note", *rows]


@kind()
def addresses_begin_late():
    rows = (f"{at.isoformat()},{n},{'10.0.0.7' if n > 300 else 'app'}" for n, at in moments())
    return ["time,duration_ms,origin", *rows]


@kind()
def keys_that_come_and_go():
    def entry(n, at):
        own = {"region": "eu"} if n < 50 else {"version": "2" if n > 300 else 2} if n > 200 else {}
        timed = {} if 100 < n < 200 else {"duration_ms": n}
        return {"time": at.isoformat(), "path": "/cart", "status": 200, **timed, **own}

    return [json.dumps(entry(n, at)) for n, at in moments()]


@kind()
def pairs_that_come_and_go():
    return [
        f"time={at.isoformat()} path=/cart status=200 duration={n}ms{' zone=b' * (n > 280)}"
        for n, at in moments()
    ]


@kind()
def cache_answers_without_an_upstream_time():
    times = ("0.010 0.500" if n < 230 else "0.001 0.001" for n in range(COUNT))
    return [access(at, rest) for (_, at), rest in zip(moments(), times, strict=True)]


@kind(unit="us")
def ends_shown_by_few_long_requests():
    return [access(at, str(9_000_000 if n < 50 and n % 4 == 1 else 900)) for n, at in moments(0.5)]


@kind()
def lines_without_a_date():
    return [f"{at:%H:%M:%S}.000 INFO shop: sold item {n}" for n, at in moments(900)]


@kind()
def lines_without_a_year():
    return [f"{at:%b %d %H:%M:%S} host shop[7]: sold item {n}" for n, at in moments(2 * 86_400)]


def traceback_lines(n):
    frames = ['  File "shop.py", line 3, in sell', "    stock.take()"]
    failure = ["ERROR shop: not sold", "Traceback (most recent call last):", *frames, "KeyError: 7"]
    return failure if n % 3 == 0 else [f"INFO shop: sold item {n}"]


@kind()
def tracebacks():
    records = ((at, traceback_lines(n)) for n, at in moments())
    return [f"{at:%Y-%m-%d %H:%M:%S} " + "\n".join(lines) for at, lines in records]


@kind()
def tracebacks_behind_a_collector():
    return [
        f"{at:%Y-%m-%dT%H:%M:%S}.000000001Z stderr F {line}"
        for n, at in moments()
        for line in traceback_lines(n)
    ]


@kind()
def requests_in_two_lines():
    lines = []
    for n, at in moments():
        common = {"level": 30, "time": int(at.timestamp() * 1000), "pid": 1}
        began = {"reqId": f"req-{n}", "req": {"method": "GET", "url": f"/{'ab'[n % 2]}"}}
        ended = {"reqId": f"req-{n - 3}", "res": {"statusCode": 200}, "responseTime": 2.5}
        lines.append(json.dumps(common | began | {"msg": "incoming request"}))
        lines += [json.dumps(common | ended | {"msg": "request completed"})] * (n >= 3)
    return lines


@kind(format='$request_time [$time_local] "$request" $status $upstream_response_time')
def given_format_with_a_stretch_of_other_lines():
    lines = [
        f'0.{n:03} [{at:%d/%b/%Y:%H:%M:%S} +0000] "GET /cart HTTP/1.1" 200 0.001'
        for n, at in moments()
    ]
    return [
        *lines[:100],
        *["the proxy is being restarted and will be back soon, please wait"] * 200,
        *lines[100:],
    ]


def sentences(is_call, clock="%Y-%m-%d %H:%M:%S"):
    texts = (
        f"GET /cart responded 200 in {n} ms" if is_call(n) else f"sold item {n}"
        for n in range(COUNT)
    )
    return [
        f"{at:{clock}} INFO shop: {text}" for (_, at), text in zip(moments(130), texts, strict=True)
    ]


@kind(format=SENTENCE)
def given_sentence_that_pauses():
    return sentences(lambda n: n % 2 and not 100 < n < 260)


@kind(format=SENTENCE)
def given_sentence_that_begins_late():
    return sentences(lambda n: n > 250)


@kind(format=SENTENCE)
def given_sentence_without_dates():
    return sentences(lambda n: n % 2, "%H:%M:%S.000")


@pytest.fixture
def in_parts(monkeypatch):
    def read(*paths, count=6, **arguments):
        memory = importing.total(formats.reading.sizes_of(paths[-1:])).memory / count
        with monkeypatch.context() as patch:
            patch.setattr(importing, "IN_MEMORY", 0)
            patch.setattr(chunks, "MEMORY", memory)
            patch.setattr(chunks, "HEAD", 2000)
            patch.setattr(importing, "chunks_of", in_lines)
            return formats.read(*paths, **{"workers": 0} | arguments)

    def in_lines(file, size, *others):
        found = chunks.chunks_of(file, size, *others)
        assert size.memory <= chunks.MEMORY or found[0].way == "lines"
        return found

    return read


def outcome_of(read, *paths, **arguments):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        recording = read(*paths, **arguments)
    frames = {name: recording.frame(name).to_dicts() for name in recording.counts}
    return recording.facts.start, frames, recording.digest, recording.facts.unread, len(caught)


ALWAYS = ("exchanged_fields", "end_of_summer_time", "keys_that_come_and_go", "lines_without_a_date")


@pytest.mark.parametrize(
    ("name", "count", "is_compressed"),
    [
        pytest.param(name, *way, marks=() if name in ALWAYS and way[0] == 6 else pytest.mark.trials)
        for name in KINDS
        for way in [(6, False), (5, True)]
    ],
)
def test_parts_equal_one_pass(tmp_path, in_parts, name, count, is_compressed):
    lines, arguments = KINDS[name]
    path = write_lines(tmp_path / "shop.log", *lines())
    if is_compressed:
        path.write_bytes(gzip.compress(path.read_bytes()))
    whole = outcome_of(formats.read, path, **arguments)
    assert sum(map(len, whole[1].values())) >= COUNT
    assert outcome_of(in_parts, path, count=count, **arguments) == whole


def test_a_compressed_file_is_read_again_once_its_dates_are_clear(tmp_path, in_parts):
    path = tmp_path / "shop.csv.gz"
    path.write_bytes(gzip.compress("\n".join(day_first_shown_at_the_end()).encode()))
    assert in_parts(path).digest == formats.read(path).digest


def test_a_log_without_years_follows_the_file_before_it(tmp_path, in_parts):
    dated = write_lines(tmp_path / "a.log", "2019-03-12 11:00:00 INFO shop: started")
    lines = (f"{at:%b %d %H:%M:%S} host shop[7]: sold item {n}" for n, at in moments())
    paths = dated, write_lines(tmp_path / "b.log", *lines)
    assert in_parts(*paths).facts.until == formats.read(*paths).facts.until < 2 * 3600


@pytest.mark.parametrize(
    ("rows", "arguments", "problem"),
    [
        ([f"{at:%d/%m/%Y %H:%M:%S},1" for _, at in moments()], {}, "line 2: .* is ambiguous"),
        (
            [f"{'13/03' if n < 180 else '03/14'}/2026 {at:%H:%M:%S},1" for n, at in moments()],
            {},
            "day/month order",
        ),
        ([f"{at:%Y-%m-%d %H:%M:%S},1" for _, at in night(10)], BERLIN, "occurred twice"),
    ],
)
def test_what_one_pass_refuses_is_refused_in_parts(tmp_path, in_parts, rows, arguments, problem):
    path = write_lines(tmp_path / "shop.csv", "time,duration_ms", *rows)
    for read in (formats.read, in_parts):
        with pytest.raises(InvalidFile, match=problem):
            read(path, **arguments)


class Interrupted(Executor):
    """Runs each step at once, and an action after the first."""

    def __init__(self, action):
        self.actions = [action]

    def submit(self, step):
        future = Future()
        future.set_result(step())
        if self.actions:
            self.actions.pop()()
        return future


@pytest.mark.parametrize("change", ["rotated", "truncated", "removed", "overtaken"])
def test_a_log_that_is_replaced_meanwhile_stops_the_import(tmp_path, in_parts, change):
    path = write_lines(tmp_path / "shop.log", *(access(at, "0.020") for _, at in moments()))
    later = [access(at, "0.020") for _, at in moments(first=NOON + timedelta(hours=1))]
    actions = {
        "rotated": lambda: (path.rename(tmp_path / "old"), write_lines(path, later[0])),
        "truncated": lambda: os.truncate(path, path.stat().st_size - 100),
        "removed": path.unlink,
        "overtaken": lambda: write_lines(path, *later, *later),
    }
    with pytest.raises(InvalidFile, match=r"shop\.log: the file was replaced"):
        in_parts(path, executor=Interrupted(actions[change]))


def test_a_log_may_grow_meanwhile(tmp_path, in_parts):
    path = write_lines(tmp_path / "shop.log", *(access(at, "0.020") for _, at in moments()))
    before = formats.read(path)
    grow = Interrupted(lambda: path.write_bytes(path.read_bytes() * 2))
    assert in_parts(path, executor=grow).digest == before.digest


def test_parts_that_agree_are_read_once(tmp_path, in_parts, monkeypatch):
    spans = []
    stage = importing.stage
    monkeypatch.setattr(
        importing, "stage", lambda one, *rest: spans.append(one.span) or stage(one, *rest)
    )
    in_parts(write_lines(tmp_path / "shop.log", *(access(at, f"0.{n:03}") for n, at in moments())))
    assert len(spans) == len(set(spans)) > 4
