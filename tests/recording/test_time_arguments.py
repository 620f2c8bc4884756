"""Every argument that takes a moment reads the same forms, among them all that answers print."""

from datetime import UTC, date, datetime, time, timedelta

import msgspec
import pytest

from foundation_lab import alerting, analytics, formats, lab
from foundation_lab.errors import InvalidFile
from foundation_lab.formats.servers import period as server_period
from foundation_lab.formats.servers.period import QueryPeriod
from foundation_lab.reporting.sequence_diagram import mermaid
from foundation_lab.units.clock import WallClock, latest

NOON = datetime(2026, 3, 2, 12, tzinfo=UTC)
DATES = [
    "2026-03-02T12:20",
    "2026-03-02 12:20:00 UTC",
    "2026-03-02 13:20:00.000 UTC+01:00",
    "Mon 2026-03-02 12:20:00",
    "20260302T1220",
    datetime(2026, 3, 2, 12, 20, tzinfo=UTC),
]
TIMES_OF_DAY = ["12:20", "12:20:00 UTC", "13:20:00 UTC+01:00", time(12, 20)]
SINCE_THE_START = [1200, "1200", "20m", "1,200 s", timedelta(minutes=20)]
EVERY_FORM = pytest.mark.parametrize("moment", DATES + TIMES_OF_DAY + SINCE_THE_START, ids=repr)


def write_log(path, minutes):
    """Write a request of one second that begins at each of these minutes after noon."""
    times = (NOON + timedelta(minutes=each, seconds=1) for each in minutes)
    line = '::1 - - [{:%d/%b/%Y:%H:%M:%S} +0000] "GET /a HTTP/1.1" 200 6 1.000\n'
    path.write_text("".join(map(line.format, times)))
    return path


@pytest.fixture(scope="module")
def log(tmp_path_factory):
    return write_log(tmp_path_factory.mktemp("moments") / "shop.log", range(30))


@pytest.fixture(scope="module")
def recording(log):
    return formats.read(log)


@EVERY_FORM
def test_an_import_and_its_recording_select_the_same_period(log, recording, moment):
    assert len(recording.between(moment).calls) == 10
    assert len(formats.read(log, start=moment).calls) == 10
    assert len(formats.read(log, end=moment).calls) == 20


@EVERY_FORM
def test_analyses_read_every_form(recording, moment):
    for rows in (recording, recording.calls, recording.dated(recording.calls)):
        assert lab.percentiles(rows, start=moment).frame["count"].sum() == 10


def test_messages_are_selected_by_the_clock():
    votes = lab.run("agents_vote", overrides={"start": "2026-03-02T12:00:00Z"}, until=20)
    later = analytics.messages(votes, start=10)
    assert 0 < len(later) < len(analytics.messages(votes))
    assert analytics.messages(votes, start="12:00:10").equals(later)
    assert mermaid(votes, start="12:00:10") == mermaid(votes, start=10) != mermaid(votes)


@EVERY_FORM
def test_a_backtest_starts_at_every_form(recording, moment):
    rule = alerting.ThresholdRule(name="Any", event="request.finished", window=30, threshold=0)
    history = alerting.backtest(recording, [rule], start=moment)
    assert history.transitions["time"].min() == 1201


@pytest.mark.parametrize("moment", DATES, ids=str)
def test_an_export_begins_at_every_form_of_a_date(recording, tmp_path, moment):
    path = formats.write_otlp(recording, tmp_path / "spans.jsonl", start=moment)
    spans = msgspec.json.decode(path.read_bytes())["resourceSpans"][0]["scopeSpans"][0]["spans"]
    assert int(spans[0]["startTimeUnixNano"]) == (NOON.timestamp() + 1200) * 10**9


@pytest.mark.parametrize("start", [None, "2026-03-02T23:50:00+05:30", NOON])
@pytest.mark.parametrize(("length", "seconds"), [(30, 12.5), (3000, 1200), (3e5, 123_456)])
def test_a_clock_reads_what_it_prints(start, length, seconds):
    clock = WallClock.of(start, length)
    for text in clock.period(seconds, seconds).split(" to "):
        assert clock.seconds(text) == seconds


def test_the_limits_of_an_import_may_have_different_forms(log):
    assert len(formats.read(log, start="5m", end="2026-03-02 12:20").calls) == 15
    assert len(formats.read(log, start=date(2026, 3, 2), end="12:03").calls) == 3
    assert len(formats.read(log, start="20260302", end="now").calls) == 30


def test_a_time_of_day_is_in_the_zone_of_the_import(log):
    assert len(formats.read(log, start="13:25", time_zone="Europe/Berlin").calls) == 5


def test_an_import_refuses_a_time_of_day_that_occurs_twice(tmp_path):
    log = write_log(tmp_path / "shop.log", [0, 3000])
    with pytest.raises(
        InvalidFile, match=r"several days.*Add the date, as in '2026-03-02 12:20:00'"
    ):
        formats.read(log, start="12:20")


def test_files_without_dates_have_no_time_of_day(tmp_path):
    table = tmp_path / "calls.csv"
    table.write_text("start,duration_ms\n" + "".join(f"{s},5\n" for s in range(100, 110)))
    assert len(formats.read(table, start="1m45s").calls) == 5
    with pytest.raises(InvalidFile, match=r"no dates. Specify start and end in seconds"):
        formats.read(table, start="12:20")


@pytest.mark.parametrize(
    ("start", "end", "minutes"),
    [
        ("now-1h", "now-15m", (-60, -15)),
        ("11:30", None, (-30, 0)),
        ("11:30", "11:40 UTC", (-30, -20)),
        ("11:30", "12:30", (-30, 0)),
        ("23:50", "00:10", (-730, -710)),
        ("2026-03-01 12:00:00 UTC", "13:00", (-1440, -1380)),
    ],
)
def test_for_a_server_a_time_of_day_is_the_latest_one(monkeypatch, start, end, minutes):
    monkeypatch.setattr(server_period, "now", NOON.timestamp)
    expected = tuple((NOON.timestamp() + 60 * each) * 1000 for each in minutes)
    assert QueryPeriod.of(None, start, end) == expected


@pytest.mark.parametrize("text", ["now-", "now-soon", "now-1e90y", "noon", "25:00", "5m"])
def test_other_texts_are_not_instants(text):
    assert latest(text) is None
