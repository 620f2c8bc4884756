"""Units, zones and the meaning of the time in W3C logs."""

import pytest

from foundation_lab import formats

FIELDS = "#Fields: date time cs-uri-stem sc-status time-taken"


def first_call(recording):
    return recording.facts.start[11:23].removesuffix("+00:"), recording.calls["duration"][0]


@pytest.mark.parametrize(("zone", "start"), [(None, "12:00:00"), ("Asia/Tokyo", "03:00:00")])
def test_times_are_in_utc_unless_a_zone_is_given(read_lines, zone, start):
    recording = read_lines([FIELDS, "2026-03-02 12:00:05 / 200 5000"], time_zone=zone)
    assert first_call(recording) == (start, 5)
    assert "read as UTC" not in recording.describe()


def test_date_of_a_line_comes_before_that_of_the_directive(read_lines):
    log = ["#Date: 2026-01-01 00:00:00", FIELDS, "2026-03-02 12:00:05 / 200 0"]
    assert read_lines(log).facts.start.startswith("2026-03-02")


def test_time_may_have_its_own_date(read_lines):
    log = ["#Date: 2026-01-01", "#Fields: time sc-status", "2026-03-02T12:00:05 200"]
    assert read_lines(log).facts.start.startswith("2026-03-02T12:00:05")


@pytest.mark.parametrize(
    ("software", "suffix", "value", "expected"),
    [
        ("Microsoft Internet Information Services 10.0", "", "5", ("12:00:04.995", 0.005)),
        ("Apache Tomcat/9.0.70", "", "5.000", ("12:00:00", 5)),
        ("Apache Tomcat/10.1.60", "", "5", ("12:00:05", 5)),
        ("Apache Tomcat", "", "5", ("12:00:05", 5)),
        ("Apache Tomcat/11.0.9", "-ms", "250", ("12:00:05", 0.25)),
        ("Apache Tomcat/11.0.9", "-us", "250000", ("12:00:05", 0.25)),
        ("Apache Tomcat/11.0.9", "-ns", "250000000", ("12:00:05", 0.25)),
        ("Apache Tomcat/11.0.9", "-fracsec", "0.250", ("12:00:05", 0.25)),
    ],
)
def test_unit_and_time_follow_the_software(read_lines, software, suffix, value, expected):
    log = [FIELDS + suffix, f"#Software: {software}", f"2026-03-02 12:00:05 / 200 {value}"]
    assert first_call(read_lines(log)) == expected


@pytest.mark.parametrize(
    ("version", "times", "start"),
    [("9.0.70", ("05", "00"), "12:00:00"), ("10.1.6", ("09", "09"), "12:00:00")],
)
def test_order_of_tomcats_lines_comes_before_its_version(read_lines, version, times, start):
    short, long = (f"2026-03-02 12:00:{each} / 200" for each in times)
    log = [FIELDS, f"#Software: Apache Tomcat/{version}", f"{short} 0", f"{long} 9"]
    recording = read_lines([*log, "2026-03-02 12:00:09 / 200 0"])
    assert first_call(recording)[0] == start
    assert "the order of the lines shows" in recording.describe()


def test_line_with_too_few_values_is_listed(read_lines):
    with pytest.warns(formats.NotAllRead, match="line 2: expected 5 values, as listed in #Fields"):
        recording = read_lines([FIELDS, "2026-03-02 12:00:05 /", "2026-03-02 12:00:05 / 200 5"])
    assert len(recording.calls) == 1
