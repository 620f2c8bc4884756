from datetime import datetime, timedelta

import numpy as np
import pandas as pd
import polars as pl
import pytest

from foundation_lab import analytics, lab
from tests.analytics.toolkit.frame_source.saved_files import (
    COUNT,
    DATES,
    MS,
    SECONDS,
    UNIX,
    both,
    loaded,
    pasted,
)

RAMP = {"mib": 100 + SECONDS}
TIMES = {
    "timeStamp": {"timeStamp": UNIX * 1000},
    "date": {"date": DATES},
    "any dates": {"seen": DATES},
    "sent_at": {"host": "a", "sent_at": UNIX, "received_at": UNIX + 1},
    "first column": {"moment": UNIX},
    "day numbers": {"timestamp": UNIX / 86_400 + 25_569},
    "decimal commas": {"time": [f"{each},0" for each in UNIX]},
    "digits": {"time": [f"{each:%Y%m%d%H%M%S}" for each in DATES]},
    "two columns": {"Date": "2026-03-05", "Time": [each.time() for each in DATES]},
    "month names": {"time": [f"{each:%b %d, %Y %I:%M:%S %p}" for each in DATES]},
    "no colons": {"time": [f"{each:%Y/%m/%d %H%M%S}" for each in DATES]},
    "saved index": {"": range(COUNT), "time": DATES},
}


def trend(frame, **arguments):
    result = lab.trends(frame, **arguments)
    ((start, slope),) = result.frame["start", "slope"].rows()
    start = start.replace(tzinfo=None) if isinstance(start, datetime) else start
    return start, round(slope, 4), len(result.cautions)


@both
@pytest.mark.parametrize("name", TIMES)
def test_times_are_recognised_and_not_analysed(library, name):
    assert trend(loaded(library, TIMES[name] | RAMP)) == (DATES[0], 1, 0)


@pytest.mark.parametrize(
    "times",
    [
        {"t": SECONDS},
        {"Time": SECONDS},
        {"time_ms": SECONDS * 1000},
        {"time": [f"{each}s" for each in SECONDS]},
        {"time": [f"0:{each:%M:%S}" for each in DATES]},
    ],
)
def test_elapsed_times_become_seconds(times):
    assert trend(pl.DataFrame(times | RAMP)) == (0, 1, 0)


@pytest.mark.parametrize("first", [2000, 36_000, 200_001, 6e8])
def test_large_seconds_stay_seconds(first):
    assert trend(pl.DataFrame({"time": first + SECONDS} | RAMP)) == (first, 1, 0)


def test_starts_are_parsed_even_if_the_ends_are_already_dates():
    ends = pd.to_datetime(UNIX + 1, unit="s", utc=True)
    assert (
        lab.trends(pd.DataFrame({"start": UNIX, "time": ends, "duration": 1}))
        .frame["start"][0]
        .timestamp()
        == UNIX[0]
    )


@pytest.mark.parametrize(("name", "ticks"), [("minute", 1 / 60), ("time_ms", 1000)])
def test_the_unit_in_the_name_of_a_named_column_is_applied(name, ticks):
    assert trend(pl.DataFrame({name: SECONDS * ticks} | RAMP), time=name) == (0, 1, 0)


@pytest.mark.parametrize(
    "column",
    [
        {"rss": UNIX},
        {"bytes_sent": UNIX},
        {"days": 3},
        {"0": UNIX + MS * 10**6},
        {"Time": MS},
        {"elapsed": MS},
        {"gc_time_ns": UNIX + MS},
    ],
)
def test_measurements_are_not_mistaken_for_times(column):
    assert lab.percentiles(pl.DataFrame(column | RAMP)).frame["series"].to_list() == [
        *column,
        "mib",
    ]


@pytest.mark.parametrize(
    "arguments", [{}, {"column": "time"}, {"column": "time", "kind": "requests"}]
)
def test_time_may_be_a_round_trip(arguments):
    pings = pl.DataFrame({"timestamp": UNIX, "time": MS})
    assert lab.percentiles(pings, **arguments).frame["p50"].to_list() == [np.median(MS)]


def test_recognising_times_neither_splits_nor_drops_the_rows_of_percentiles():
    frame = pd.DataFrame(
        {"Date": np.repeat(DATES[:20], 3).astype(str), "host": [*"abc"] * 20} | RAMP
    )
    for date in (frame["Date"][0], None, "week 1"):
        frame.loc[0, "Date"] = date
        assert lab.percentiles(frame).frame["series", "count"].rows() == [("mib", COUNT)]


@both
@pytest.mark.parametrize("form", ["%m/%d/%Y %H:%M:%S", "%m/%d/%y %I:%M:%S %p", "%y/%m/%d %H:%M:%S"])
@pytest.mark.parametrize("analysis", [lab.trends, lab.correlations, analytics.time_series])
def test_ambiguous_dates_are_refused(library, form, analysis):
    dates = [f"{DATES[0] + timedelta(hours=hour):{form}}" for hour in range(COUNT)]
    with pytest.raises(ValueError, match="date_order"):
        analysis(loaded(library, {"timestamp": dates, "cpu": MS} | RAMP))


@both
@pytest.mark.parametrize(("form", "order"), [("%m/%d/%Y", "mdy"), ("%y/%m/%d", "ymd")])
def test_ambiguous_dates_are_right_once_their_order_is_declared(library, form, order):
    frame = loaded(library, {"timestamp": [f"{each:{form} %H:%M:%S}" for each in DATES]} | RAMP)
    run = lab.read(frame, date_order=order)
    assert run.clock.start.replace(tzinfo=None) == DATES[0]
    assert trend(run)[1:] == (1, 0)


def test_percentiles_need_no_order_of_dates():
    frame = pl.DataFrame({"timestamp": [f"{each:%m/%d/%Y %H:%M:%S}" for each in DATES]} | RAMP)
    assert lab.percentiles(frame).frame["series", "count"].rows() == [("mib", COUNT)]
    requests = lab.percentiles(frame.rename({"mib": "duration"})).frame
    assert requests["count", "throughput"].rows() == [(COUNT, None)]


@pytest.mark.parametrize("day", ["3/25/2026", "25/3/2026", "25.03.2026"])
def test_unambiguous_dates_get_no_caution(day):
    frame = pl.DataFrame({"time": [f"{day} {each:%H:%M:%S}" for each in DATES]} | RAMP)
    assert trend(frame) == (DATES[0].replace(day=25), 1, 0)


@both
def test_possible_day_numbers_get_a_remedy(library):
    frame = loaded(library, {"time": 46_086 + SECONDS // 2} | RAMP)
    assert trend(frame) == (46_086, 2, 1)
    assert trend(pasted(lab.trends(frame).cautions[0], frame=frame))[0] == DATES[0].replace(hour=0)


def test_timestamps_rounded_by_a_spreadsheet_are_named():
    frame = pl.DataFrame({"timeStamp": [1.7727e12] * COUNT} | RAMP)
    assert "`timeStamp`" in lab.percentiles(frame).cautions[0]


def test_times_of_day_that_pass_midnight_are_refused():
    with pytest.raises(ValueError, match="00:01"):
        lab.trends(pl.DataFrame({"time": ["23:59", "00:01"], "mib": [1, 2]}))


def test_parsed_times_of_day_get_their_dates():
    dates = pl.Series([DATES[0] + timedelta(hours=hour) for hour in range(COUNT)])
    frame = pl.DataFrame({"Date": dates.dt.date(), "Time": dates.dt.time(), "mib": SECONDS * 1800})
    assert trend(frame) == (DATES[0], 1, 0)


@pytest.mark.parametrize(
    "columns", [{"T": SECONDS} | RAMP, {"hours": SECONDS} | RAMP, RAMP | {"Time": SECONDS}]
)
def test_a_sorted_column_that_may_be_a_parameter_is_data_unless_times_are_needed(columns):
    frame, (name,) = pl.DataFrame(columns), columns.keys() - RAMP.keys()
    result = lab.percentiles(frame)
    assert result.frame["series"].to_list() == list(columns)
    assert f'time="{name}"' in result.cautions[0]
    assert lab.correlations(frame).frame["r"].to_list() == [pytest.approx(1)]
    for timed in (lab.trends(frame), lab.percentiles(frame, start=0)):
        assert timed.frame["series"].to_list() == ["mib"]
        assert f"`{name}`" in timed.footer


@pytest.mark.parametrize("name", ["t", "Time", "time_ms", "sim_time"])
def test_a_first_column_that_is_named_as_a_time_is_never_data(name):
    result = lab.percentiles(pl.DataFrame({name: SECONDS} | RAMP))
    assert (result.frame["series"].to_list(), result.cautions) == (["mib"], ())


@pytest.mark.parametrize(("name", "step"), [("time", 1 / 3), ("day", 1)])
def test_elapsed_times_that_resemble_day_numbers_keep_their_scale(name, step):
    frame = pl.DataFrame({name: 36_000 + np.arange(COUNT) * step} | RAMP)
    assert trend(frame, time=name) == (36_000, pytest.approx(2 / step), 1)


@both
def test_day_numbers_named_time_are_right_after_the_remedy(library):
    frame = loaded(library, {"time": UNIX / 86_400 + 25_569} | RAMP)
    start, *rest = trend(pasted(lab.trends(frame).cautions[0], frame=frame))
    assert abs(start - DATES[0]) < timedelta(milliseconds=1)
    assert rest == [1, 0]
