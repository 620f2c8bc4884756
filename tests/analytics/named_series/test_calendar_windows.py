"""Windows of whole days and hours in dated data, against those of pandas."""

import numpy as np
import pandas as pd
import polars as pl
import pytest

from foundation_lab import analytics, formats


def calls(first="2026-03-02 14:37:05", zone=None):
    chance = np.random.default_rng(1)
    times = pd.date_range(first, periods=400, freq="23min", tz=zone)
    columns = {"duration": chance.exponential(size=400), "size": chance.exponential(size=400)}
    return pd.DataFrame({"time": times, **columns, "outcome": "ok", "service": ["a", "b"] * 200})


@pytest.mark.parametrize("zone", [None, "UTC", "Asia/Kolkata"])
@pytest.mark.parametrize("window", ["1D", "2D", "1h", "5h"])
def test_windows_are_those_of_pandas(window, zone):
    frame = calls(zone=zone)
    expected = list(frame.resample(window, on="time").size().items())
    windows = analytics.tumbling(frame, window)
    assert list(zip(windows["start"], windows["count"], strict=True)) == expected
    rates = analytics.red_metrics(frame, window=window)
    assert list(zip(rates["time"], rates["count"], strict=True)) == expected
    cells = analytics.heat_map(frame, window=window, bins=2)
    assert list(cells.groupby("time")["count"].sum().items()) == expected
    assert list(analytics.align(frame, window).set_index("time").sum(axis=1).items()) == expected


@pytest.mark.parametrize("first", ["2026-03-27 14:37", "2026-10-25 14:37"])
def test_days_are_those_of_pandas_when_the_clocks_change(first):
    frame = calls(first, "Europe/Berlin")
    expected = list(frame.resample("1D", on="time").size().items())
    days = analytics.tumbling(frame, "1d")
    assert list(zip(days["start"], days["count"], strict=True)) == expected
    seconds = (days["end"] - days["start"]).dt.total_seconds()
    assert set(seconds / 3600) in ({23, 24}, {24, 25})
    assert list(days["rate"]) == pytest.approx(list(days["count"] / seconds))
    rates = analytics.red_metrics(frame, window="1d")
    assert rates[["time", "count", "rate"]].equals(
        days[["start", "count", "rate"]].rename(columns={"start": "time"})
    )
    cells = analytics.heat_map(frame, window="1d", bins=2)
    assert list(cells.groupby("time")["count"].sum().items()) == expected
    assert list(analytics.align(frame, "1d").set_index("time").sum(axis=1).items()) == expected
    until = analytics.tumbling(frame, "1d", end=expected[4][0])
    assert until.equals(days[:4])
    since = analytics.tumbling(frame, "1d", start=frame["time"][0])
    assert set(since["end"] - since["start"]) == {pd.Timedelta(hours=24)}


def test_day_without_a_midnight_begins_when_the_clocks_jump():
    days = analytics.tumbling(calls("2018-11-03 14:37", "America/Sao_Paulo"), "1d")
    assert [str(each)[8:] for each in days["start"][:3]] == [
        "03 00:00:00-03:00",
        "04 01:00:00-02:00",
        "05 00:00:00-02:00",
    ]


def test_first_day_begins_at_midnight_although_the_clocks_change_on_it():
    frame = calls("2026-03-29 14:37", "Europe/Berlin")
    assert str(analytics.tumbling(frame, "1d")["start"][0]) == "2026-03-29 00:00:00+01:00"


def test_correlations_are_those_of_calendar_windows():
    frame = calls()
    means = frame.resample("6h", on="time")[["duration", "size"]].mean()
    lags = analytics.lag_correlation(frame, "duration", "size", window="6h", max_lag=0)
    assert lags["pearson"][0] == pytest.approx(means["duration"].corr(means["size"]))
    in_seconds = frame.assign(time=(frame["time"] - means.index[0]).dt.total_seconds())
    for options in ({"column": ["duration", "size"]}, {"column": "duration", "by": "service"}):
        found, expected = (
            analytics.correlations(each, window="6h", **options) for each in (frame, in_seconds)
        )
        assert found["correlation"][0] == pytest.approx(expected["correlation"][0])


def test_days_of_an_imported_recording_begin_at_midnight():
    frame = calls(zone="UTC")
    recording = formats.read_calls(
        frame.drop(columns="size").rename(columns={"duration": "duration_ms"})
    )
    expected = frame.resample("1D", on="time").size()
    for source in (recording, recording.calls, recording.requests):
        days = recording.dated(analytics.red_metrics(source, window="1d"))
        assert days["count"].to_list() == expected.to_list()
        assert days["time"].to_list() == expected.index.to_list()
    assert analytics.red_metrics(recording.calls.clone(), window="1d")["time"][0] == 0


def test_shorter_windows_and_a_given_start_begin_where_they_did():
    frame = pl.from_pandas(calls()[["time"]])
    first = frame["time"][0]
    assert analytics.tumbling(frame, "30m")["start"][0] == first
    assert analytics.tumbling(frame, "1d", start=first)["start"][0] == first


def test_caption_says_that_the_first_day_is_incomplete():
    assert (
        "only 39 % of the first window"
        in analytics.conclusion(analytics.tumbling(calls(), "1d")).caption
    )
