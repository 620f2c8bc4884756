"""The timers, flags and configurations of HAProxy and Envoy."""

import re
from datetime import datetime

import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile

NOON = datetime.fromisoformat("2026-03-02T12:00:00Z").timestamp()
VALUES = {
    "t": "02/Mar/2026:12:00:00.250", "T": "02/Mar/2026:12:00:00 +0000", "ms": "250",
    "tr": "02/Mar/2026:12:00:01.760", "trg": "02/Mar/2026:12:00:01 +0000", "Ts": "1772452800",
    "Th": "10", "Ti": "1500", "TR": "2", "Tq": "1512", "Ta": "52", "Tu": "62", "Tt": "1562",
    "ST": "200", "ci": "::1",
}  # fmt: skip
"""A request that began 1.76 s after noon, on a connection that had been idle for 1.5 s."""


@pytest.fixture
def read(tmp_path):
    def read(line, **options):
        (path := tmp_path / "proxy.log").write_text(f"{line}\n", encoding="utf-8")
        return formats.read(path, **options)

    return read


def logged(text, **changed):
    return re.sub(r"%(\w+)", lambda found: (VALUES | changed)[found[1]], text)


def timing(recording):
    start, duration = recording.calls.select("start", "duration").row(0)
    origin = datetime.fromisoformat(recording.facts.start).timestamp()
    return round(origin + start - NOON, 3), round(duration, 6)


@pytest.mark.parametrize(
    ("text", "start", "duration", "remark"),
    [
        ("[%t] [%tr] %Tt %Ta", 1.76, 0.052, None),
        ("[%t] %Tt %Ta", 1.76, 0.052, None),
        ("%Ts.%ms %Th %Ti %Tt", 1.76, 0.052, None),
        ("[%t] [%trg] %Tq %TR %Tt", 1.76, 0.052, None),
        ("[%T] %ms %Tu %Tt", 1.75, 0.062, None),
        ("[%t] %Ti %Tt", 1.75, 0.062, None),
        ("[%t] %Tq %Tt", 1.762, 0.05, None),
        ("[%tr] %Tq %TR %Tt", 1.76, 0.052, None),
        ("[%trg] %ms %Ta", 1, 0.052, None),
        ("[%t] %Ta", 0.25, 0.052, "the start is too early"),
        ("%Ts.%ms %Ta", 0.25, 0.052, "the start is too early"),
        ("[%tr] %ST %Tt", 1.76, 1.562, "includes the idle time"),
        ("%ci [%t] %Tt", 0.25, 1.562, None),
    ],
)
def test_idle_time_is_left_out_or_noted(read, text, start, duration, remark):
    recording = read(logged(text), format=text, drop_fields=["*"])
    assert timing(recording) == (start, duration)
    remarks = [note for note in recording.facts.notes if "kept-alive" in note]
    assert [remark in each for each in remarks] == [True] * bool(remark)
    assert not {"Tq_ms", "idle_before_request"} & set(recording.with_attributes().columns)


def test_request_that_never_arrived_lasts_as_long_as_its_connection(read):
    text = "[%t] %Tq %Tt"
    assert timing(read(logged(text, Tq="-1"), format=text)) == (0.25, 1.562)


def test_user_may_ask_for_the_time_of_the_whole_session(read_lines):
    text = "[%t] %Tq %Tt"
    recording = read_lines([logged(text)], format=text, duration="session_time")
    assert timing(recording) == (0.25, 1.562)


TCP = "::1:5 [02/Mar/2026:12:00:00.250] edge web/one 0/1/52 116 -- 1/1/0/0/0 0/0"
OWN = logged("[%t] %Ta")


@pytest.mark.parametrize(
    ("configuration", "line"),
    [
        ("defaults\n option httplog\nfrontend edge\n mode tcp", TCP),
        ("defaults a\n option tcplog\ndefaults b\n option httplog\nlisten edge from a", TCP),
        ("defaults a\n option tcplog\ndefaults b from a\nfrontend edge # public", TCP),
        ('global\n setenv OWN "[%t] %Ta"\nfrontend edge\n log-format "${OWN}"', OWN),
        ('frontend edge\n log-format "${HAPROXY_TCP_LOG_FMT}  %ci"', f"{TCP} ::1"),
        ('global\n setenv OWN "[%t] %Ta"\nfrontend edge\n log-format "$OWN"', OWN),
    ],
)
def test_section_has_the_format_that_haproxy_gives_it(read, tmp_path, configuration, line):
    (path := tmp_path / "haproxy.cfg").write_text(configuration, encoding="utf-8")
    assert timing(read(line, format=f"{path}:edge")) == (0.25, 0.052)


def test_new_defaults_replace_the_earlier_ones(read, tmp_path):
    path = tmp_path / "haproxy.cfg"
    path.write_text("defaults\n option tcplog\ndefaults\nfrontend edge", encoding="utf-8")
    with pytest.raises(InvalidFile, match="no log format named 'edge'"):
        read(TCP, format=f"{path}:edge")


def test_format_of_objects_is_refused_where_it_stops_to_fit(read):
    with pytest.raises(InvalidFile, match=r"accept_date=02/Mar.*, the format expects .*pool"):
        read(logged('{"at":"%t", "spent":"%Tt"}'), format='{"at":"%t", "pool":"%b %Tt"}')


def test_objects_that_only_begin_as_the_format_does_are_doubted(read):
    text = '{"time":"%t", "message":"%b", "total":"%Tt"}'
    with pytest.warns(formats.DoesNotFit, match="the format expects .*total"):
        read(logged('{"time":"%t", "message":"web", "spent":"%Tt"}'), format=text)
    with pytest.warns(formats.DoesNotFit, match="the format was ignored"):
        read(logged('{"time":"%t", "level":"info", "message":"web"}'), format=text)
    other = read('{"time":"2026-03-02T12:00:00Z", "message":"started"}', format=text)
    assert not other.facts.doubts


@pytest.mark.parametrize(
    ("flags", "outcome"),
    [("-", "ok"), ("DelayInjected,UpstreamRequestTimeout", "timeout"), ("LocalReset", "error")],
)
def test_long_flags_of_envoy_decide_the_outcome(read, flags, outcome):
    text = "%START_TIME% %RESPONSE_CODE% %RESPONSE_FLAGS_LONG% %DURATION%"
    recording = read(f"2026-03-02T12:00:00.000Z 200 {flags} 5", format=text)
    assert recording.calls["outcome"].to_list() == [outcome]


@pytest.mark.parametrize(
    ("points", "seconds", "is_part"),
    [
        ("DS_RX_BEG:DS_TX_END", 2.5, False),
        ("DS_RX_BEG:DS_TX_END:us", 0.0025, False),
        ("US_TX_BEG:US_RX_END:ns", 0.0000025, True),
        ("US_CX_BEG:US_CX_END:ms", None, False),
    ],
)
def test_common_duration_is_read_if_it_includes_the_response(read, points, seconds, is_part):
    text = f"%START_TIME% %RESPONSE_CODE% %COMMON_DURATION({points})%"
    recording = read("2026-03-02T12:00:00.000Z 200 2500", format=text)
    assert recording.calls["duration"].to_list() == [pytest.approx(seconds)]
    assert ("which is only the time from" in recording.describe()) == is_part


@pytest.mark.parametrize(
    ("text", "start", "duration"),
    [
        ("[%T] %Tt %Ta", 1.51, 0.052),
        ("%Ts %Tt %Ta", 1.51, 0.052),
        ("[%t] %Ts [%T] %Tt %Ta", 1.76, 0.052),
        ("[%trg] %Tq %TR %Tt", 1, 0.052),
        ("[%t] [%tr] %Ti %Tt", 1.76, 0.062),
        ("[%t] %ST %Tt", 0.25, 1.562),
    ],
)
@pytest.mark.filterwarnings("ignore:.*whole seconds")
def test_the_most_exact_date_counts(read, text, start, duration):
    assert timing(read(logged(text), format=text)) == (start, duration)


def test_timers_of_zero_count_and_a_duration_is_never_negative(read):
    text = "[%t] %Th %Ti %Tt"
    assert timing(read(logged(text, Th="0"), format=text)) == (1.75, 0.062)
    assert timing(read(logged(text, Tt="1000"), format=text)) == (1.76, 0)


@pytest.mark.parametrize(
    "better",
    [
        ("%DURATION%", "%COMMON_DURATION(DS_RX_BEG:DS_TX_END)%"),
        ("%COMMON_DURATION(DS_RX_BEG:DS_TX_END)%", "%RESPONSE_DURATION%"),
        ("%RESPONSE_DURATION%", "%RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)%"),
        ("%RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)%", "%COMMON_DURATION(US_TX_BEG:US_RX_END)%"),
    ],
)
def test_the_more_complete_duration_of_envoy_counts_wherever_it_stands(read, better):
    for values, names in (("7 5", better), ("5 7", better[::-1])):
        text = f"%START_TIME% %RESPONSE_CODE% {' '.join(names)}"
        recording = read(f"2026-03-02T12:00:00.000Z 200 {values}", format=text)
        assert recording.calls["duration"].to_list() == [0.007]


@pytest.mark.parametrize(("sample", "start"), [("accept_date", 1.51), ("request_date", 0)])
@pytest.mark.filterwarnings("ignore:.*whole seconds")
def test_date_in_a_layout_of_its_own_is_corrected_if_it_is_that_of_the_connection(
    read, sample, start
):
    text = f"%[{sample},utime(%Y-%m-%dT%H:%M:%S)] %Tt %Ta"
    assert timing(read("2026-03-02T12:00:00 1562 52", format=text)) == (start, 0.052)


def test_call_does_not_begin_after_the_end_that_the_line_states(read):
    text = "[%t] %[date,utime(%Y-%m-%dT%H:%M:%S)] %Th %Ti %ci:%cp"
    line = f"[{VALUES['t']}] 2026-03-02T12:00:01 10 1500 ::1:5"
    assert timing(read(line, format=text)) == (1, 0)


def test_short_flags_of_envoy_count_before_the_long_ones(read):
    text = "%START_TIME% %RESPONSE_CODE% %RESPONSE_FLAGS_LONG% %RESPONSE_FLAGS% %DURATION%"
    recording = read("2026-03-02T12:00:00.000Z 200 - UT 5", format=text)
    assert recording.calls["outcome"].to_list() == ["timeout"]


def test_only_a_format_of_the_user_gets_advice_on_its_timers(read):
    line = (
        "::1:5 [02/Mar/2026:12:00:00.250] edge web/one 2/0/1/40/52 200 116 - - ---- 1/1/0/0/0 0/0 "
        '"GET / HTTP/1.1"'
    )
    recording = read(line)
    assert timing(recording) == (0.25, 0.052)
    assert "kept-alive" not in recording.describe()


@pytest.mark.parametrize(
    ("configuration", "section"),
    [
        ("defaults a\n option tcplog\ndefaults from a\n mode tcp", "defaults"),
        ("backend web\n option tcplog # and no other\nbackend other", "web"),
        ("frontend a\n option httplog\nfrontend b\n option tcplog\nfrontend c", "b"),
    ],
)
def test_format_is_found_under_the_name_of_its_section(read, tmp_path, configuration, section):
    (path := tmp_path / "haproxy.cfg").write_text(configuration, encoding="utf-8")
    assert timing(read(TCP, format=f"{path}:{section}")) == (0.25, 0.052)
