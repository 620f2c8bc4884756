"""Windows of whole days and hours in dated data, against those of pandas."""

import numpy as np
import pandas as pd
import pytest

from foundation_lab import analytics, formats


def calls(first="2026-03-02 14:37:05", zone=None):
    chance = np.random.default_rng(1)
    times = pd.date_range(first, periods=400, freq="23min", tz=zone)
    columns = {"duration": chance.exponential(size=400), "size": chance.exponential(size=400)}
    return pd.DataFrame({"time": times, **columns, "outcome": "ok", "service": ["a", "b"] * 200})


def counts(frame, window):
    cells = analytics.heat_map(frame, window=window, bins=2)
    return list(cells.groupby("time")["count"].sum().items())


@pytest.mark.parametrize("zone", [None, "UTC", "Asia/Kolkata"])
@pytest.mark.parametrize("window", ["1D", "2D", "1h", "5h"])
def test_windows_are_those_of_pandas(window, zone):
    frame = calls(zone=zone)
    expected = list(frame.resample(window, on="time").size().items())
    assert counts(frame, window) == expected
    series = analytics.time_series(frame[["time", "size"]], window)
    assert list(zip(series["time"], series["count"], strict=True)) == expected


@pytest.mark.parametrize("first", ["2026-03-27 14:37", "2026-10-25 14:37"])
def test_days_are_those_of_pandas_when_the_clocks_change(first):
    frame = calls(first, "Europe/Berlin")
    expected = list(frame.resample("1D", on="time").size().items())
    assert counts(frame, "1d") == expected
    until = analytics.heat_map(frame, window="1d", bins=1, end=expected[4][0])
    assert list(zip(until["time"], until["count"], strict=True)) == expected[:4]


def test_day_without_a_midnight_begins_when_the_clocks_jump():
    days = counts(calls("2018-11-03 14:37", "America/Sao_Paulo"), "1d")
    assert [str(each)[8:] for each, _ in days[:3]] == [
        "03 00:00:00-03:00",
        "04 01:00:00-02:00",
        "05 00:00:00-02:00",
    ]


def test_first_day_begins_at_midnight_although_the_clocks_change_on_it():
    frame = calls("2026-03-29 14:37", "Europe/Berlin")
    assert str(counts(frame, "1d")[0][0]) == "2026-03-29 00:00:00+01:00"


def test_days_of_an_imported_recording_begin_at_midnight():
    frame = calls(zone="UTC")
    recording = formats.read_calls(
        frame.drop(columns="size").rename(columns={"duration": "duration_ms"})
    )
    expected = frame.resample("1D", on="time").size()
    for source in (recording, recording.calls, recording.requests):
        days = recording.dated(analytics.heat_map(source, window="1d", bins=1))
        assert days["count"].to_list() == expected.to_list()
        assert days["time"].to_list() == expected.index.to_list()
    assert analytics.heat_map(recording.calls.clone(), window="1d")["time"][0] == 0


def test_windows_of_less_than_an_hour_begin_with_the_first_row():
    assert counts(calls(), "30m")[0][0] == calls()["time"][0]
