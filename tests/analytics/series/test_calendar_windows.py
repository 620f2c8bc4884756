"""The windows of dated data, against those of pandas."""

import numpy as np
import pandas as pd
import pytest

from foundation_lab import Backend, Simulation, Workload, analytics, formats, lab, poisson


def calls(first="2026-03-02 14:37:05", zone=None):
    chance = np.random.default_rng(1)
    times = pd.date_range(first, periods=400, freq="23min", tz=zone)
    columns = {"duration": chance.exponential(size=400), "size": chance.exponential(size=400)}
    return pd.DataFrame({"time": times, **columns, "outcome": "ok", "service": ["a", "b"] * 200})


def counts(frame, window):
    cells = analytics.heat_map(frame, window=window, bins=2)
    return list(cells.groupby("time")["count"].sum().items())


def of_series(frame, window):
    series = analytics.time_series(frame[["time", "size"]], window)
    return list(zip(series["time"], series["count"], strict=True))


def of_percentiles(frame, window, **options):
    found = lab.percentiles(frame[["time", "size"]], window=window, **options).frame
    return found.select("start", "count").rows()


def log(first, zone=None):
    """Return a request every ten minutes, each of which takes 2 s and is logged at its end."""
    times = pd.date_range(first, periods=400, freq="10min", tz=zone)
    return pd.DataFrame({"end_time": times, "latency_ms": 2_000, "status": 200})


@pytest.mark.parametrize("zone", [None, "UTC", "Asia/Kolkata"])
@pytest.mark.parametrize("window", ["1D", "7D", "5h", "50min"])
def test_windows_are_those_of_pandas(window, zone):
    frame = calls(zone=zone)
    expected = list(frame.resample(window, on="time").size().items())
    assert counts(frame, window) == expected
    assert of_series(frame, window) == of_percentiles(frame, window) == expected


@pytest.mark.parametrize("first", ["2026-03-27 14:37", "2026-10-25 14:37"])
def test_days_are_those_of_pandas_when_the_clocks_change(first):
    frame = calls(first, "Europe/Berlin")
    expected = list(frame.resample("1D", on="time").size().items())
    assert counts(frame, "1d") == of_series(frame, "1d") == of_percentiles(frame, "1d") == expected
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


def test_start_replaces_midnight():
    first, _ = of_percentiles(calls(), "1d", start="2026-03-02 18:00")[0]
    assert first == pd.Timestamp("2026-03-02 18:00")


@pytest.mark.parametrize("zone", [None, "Europe/Berlin"])
def test_every_analysis_of_a_log_has_its_days_and_their_true_rates(zone):
    frame = log("2026-10-23 15:25", zone)[:300] if zone else log("2026-03-02 15:25")
    expected = frame.resample("1D", on="end_time").size().to_list()
    days = lab.percentiles(frame, window="1d").frame
    series = analytics.time_series(frame, "1d").filter(measure="rate")
    arrivals = lab.overview(frame, window="1d").series.filter(metric="arrivals")
    cells = analytics.heat_map(frame, window="1d", bins=1)
    assert days["count"].to_list() == series["count"].to_list() == expected
    assert cells["count"].to_list() == expected
    assert days["start"].to_list() == series["time"].to_list() == cells["time"].to_list()
    assert arrivals["end"].to_list() == days["end"].to_list()
    for rates in (days["throughput"], series["value"], arrivals["value"]):
        assert rates.to_list() == pytest.approx([1 / 600] * len(expected), rel=0.03)


@pytest.mark.parametrize(("first", "hours"), [("12:00:01", [7, 6]), ("11:59:59", [1, 6])])
def test_call_that_only_began_before_the_first_hour_counts_in_it(first, hours):
    frame = log(f"2026-03-02 {first}")[:20]
    found = lab.percentiles(frame, window="1h").frame
    series = analytics.time_series(frame, "1h").filter(measure="rate")
    cells = analytics.heat_map(frame, window="1h", bins=1)
    assert [each["count"][:2].to_list() for each in (found, series, cells)] == [hours] * 3
    assert found["start"][0] == series["time"][0] == cells["time"][0]


@pytest.mark.parametrize(("start", "edge"), [(None, 60), ("2026-03-02T12:00:45", 15)])
def test_simulation_counts_from_midnight_only_if_it_has_a_date(start, edge):
    sim = Simulation(start=start)
    Workload(sim, "web", poisson(1), Backend(sim, "db", service_time=0.1).request)
    sim.run(until=200)
    run = sim.recording
    assert lab.percentiles(run, window="1m").frame["start"][1] == edge
    assert analytics.time_series(run, "1m")["time"][1] == edge
    assert analytics.resource_usage(run, window="1m")["time"][1] == edge
