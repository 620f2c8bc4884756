"""Wall-clock times in arguments, texts, frames, charts and schedules."""

from datetime import UTC, datetime, time

import polars as pl
import pytest

from foundation_lab import Backend, Once, Outage, Periodic, Simulation, analytics, inject
from foundation_lab.errors import UnknownName
from foundation_lab.reporting import charts
from foundation_lab.units.clock import WallClock

NIGHT = WallClock.of("2026-03-02T23:00:00+01:00", 7200)


@pytest.mark.parametrize(
    ("moment", "seconds"),
    [
        ("5m", 300),
        ("23:05:30", 330),
        ("0:30", 5400),
        ("22:59", -60),
        ("22:05 UTC", 300),
        ("23:05:00 UTC+01:00", 300),
        (time(23, 5), 300),
        ("2026-03-03 00:00", 3600),
        (datetime(2026, 3, 2, 22, 1, tzinfo=UTC), 60),
    ],
)
def test_times_become_seconds(moment, seconds):
    assert NIGHT.seconds(moment) == seconds


@pytest.mark.parametrize(
    ("clock", "moment", "text"),
    [
        (NIGHT, "25:00", "is not a valid time"),
        (WallClock(), "12:05", "requires a wall-clock start"),
        (WallClock.of("2026-03-02", 200_000), "12:05", "Add the date, as in '2026-03-02 12:05:00'"),
    ],
)
def test_unclear_times_are_refused(clock, moment, text):
    with pytest.raises(ValueError, match=text):
        clock.seconds(moment)


def test_dates_are_selected_by_clock_times():
    times = [f"2026-03-02T12:{minute:02}:30Z" for minute in range(10)]
    frame = pl.DataFrame({"time": times, "duration": 1.0})
    cells = analytics.heat_map(frame, bins=1, start="12:05", end="2026-03-02 12:08")
    assert cells["time"].dt.minute().to_list() == [5, 6, 7]
    with pytest.raises(ValueError, match="dataframe with dates"):
        analytics.heat_map(pl.DataFrame({"time": [1.0], "duration": 1.0}), start="12:05")


def test_text_is_as_exact_as_the_length_of_the_run_needs():
    assert NIGHT.text(3599.7) == "2026-03-03 00:00:00"
    assert WallClock.of("2026-03-02", 2).text(1.25) == "00:00:01.250"
    assert WallClock().period(1.5, 1200.2) == "1.5 s to 1,200 s"


@pytest.mark.parametrize(
    ("offset", "title"),
    [("Z", "time (UTC)"), ("-05:00", "time (UTC-05:00)"), ("+05:30", "time"), ("", "time")],
)
def test_frames_and_plots_have_the_local_time_of_the_start(offset, title):
    recording = Simulation(start=datetime.fromisoformat(f"2026-03-02T12:00{offset}")).recording
    frame = recording.dated(pl.DataFrame({"time": [300.0, 360.0], "value": [1.0, 2.0]}))
    figure = charts.plot(frame)
    assert str(figure.data[0].x[0])[11:16] == "12:05"
    assert figure.layout.xaxis.title.text == title
    with pytest.raises(UnknownName):
        recording.dated(frame, "when")


@pytest.mark.parametrize(
    ("when", "hours"),
    [
        (Once(at="02:00", duration="1m"), [14]),
        (Once(at="2026-03-04 00:00", duration="1m"), [36]),
        (Periodic(every="1d", first="02:00", duration="1m"), [14, 38]),
        (Periodic(every="1h", first="11:00", until="13:00", duration="1m"), [23, 24]),
    ],
)
def test_schedules_take_times_of_day(when, hours):
    sim = Simulation(start=datetime(2026, 3, 2, 12, tzinfo=UTC))
    inject(sim, Backend(sim, "db", service_time=1), Outage(), when=when)
    sim.run(until=48 * 3600)
    assert (sim.recording.frame("fault.injected")["time"] / 3600).to_list() == hours
