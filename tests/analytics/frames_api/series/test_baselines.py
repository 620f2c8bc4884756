"""Weekly and daily baselines: what they expect, and how many usual values their bands hold."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics import baseline
from foundation_lab.analytics.display import about_of

HOUR, DAY = 3600, 86400


def test_the_expected_value_is_that_of_the_same_hour_of_the_other_days():
    chance = np.random.default_rng(1)
    time = np.arange(0, 6 * DAY, 900.0)
    values = chance.normal(100, 5, len(time)) + 30 * np.sin(time / DAY * 2 * np.pi)
    found = baseline(pl.DataFrame({"time": time, "value": values}), period="1d", coverage=0.8)
    for row in (0, 250, 500):
        is_same_hour = time % DAY // HOUR == time[row] % DAY // HOUR
        others = values[is_same_hour & (time // DAY != time[row] // DAY)]
        assert found["expected"][row] == pytest.approx(np.median(others))


NOISES = {
    "added": lambda chance, level: level - 100 + chance.normal(0, 5, len(level)),
    "skewed": lambda chance, level: level * chance.lognormal(0, 0.6, len(level)),
    "counted": lambda chance, level: chance.poisson(level),
    "heavy tails": lambda chance, level: level + chance.standard_t(2, len(level)),
}


def office_load(weeks, noise="added"):
    hours = np.arange(weeks * 168)
    level = np.where((hours % 24 >= 8) & (hours % 24 < 18), 200.0, 20.0)
    values = NOISES[noise](np.random.default_rng(weeks), level)
    return pl.DataFrame({"time": hours * HOUR, "level": level, "value": values})


@pytest.mark.parametrize("noise", NOISES)
@pytest.mark.parametrize(("weeks", "coverage"), [(3, 0.9), (4, 0.9), (10, 0.9), (6, 0.7)])
def test_the_band_holds_its_share_of_usual_values_at_each_level(weeks, coverage, noise):
    bands = baseline(office_load(weeks, noise), coverage=coverage)
    held = bands.group_by("level").agg(pl.col("value").is_between("low", "high").mean())
    assert held["value"].to_list() == pytest.approx([coverage] * 2, abs=0.06)


def test_each_group_has_a_band_of_its_own_width():
    calm = office_load(4).with_columns(host=pl.lit("calm"))
    wild = calm.with_columns(pl.col("value") * 10, host=pl.lit("wild"))
    bands = baseline(pl.concat([calm, wild]), by="host")
    widths = (bands["high"] - bands["low"]).to_numpy().reshape(2, -1)
    assert widths[1] == pytest.approx(10 * widths[0])


@pytest.mark.parametrize("weeks", [3, 4])
def test_an_unusual_day_lies_outside_its_band(weeks):
    is_unusual = pl.col("time") // DAY == 9
    load = office_load(weeks).with_columns(pl.col("value") + 40 * is_unusual)
    day = baseline(load).filter(is_unusual)
    assert (day["value"] > day["high"]).all()


@pytest.mark.parametrize(("weeks", "coverage"), [(2, 0.9), (3, 0.999)])
def test_a_short_history_has_no_band_and_says_why(weeks, coverage):
    bands = baseline(office_load(weeks), coverage=coverage)
    assert (bands["expected"].count(), bands["low"].count()) == (len(bands), 0)
    assert "There is no range, since the history is too short" in bands._repr_html_()


def test_an_unusual_monday_stands_out_and_an_ordinary_weekend_does_not():
    days = pl.datetime_range(
        pl.datetime(2026, 3, 2), pl.datetime(2026, 3, 29, 23), "1h", eager=True
    )
    load = pl.DataFrame({"timestamp": days}).with_columns(
        value=pl.when(pl.col("timestamp").dt.weekday() > 5).then(10).otherwise(100)
        + pl.col("timestamp").dt.day() % 3
    )
    load[24 * 14 + 9, "value"] = 10  # Monday, 16 March, 9:00
    found = baseline(load, "value", time="timestamp", coverage=0.99)
    unusual = found.filter(pl.col("value") < pl.col("low") - 5)
    assert unusual["timestamp"].dt.strftime("%a %H:%M").to_list() == ["Mon 09:00"]
    assert unusual["expected"].to_list() == pytest.approx([100], abs=2)


def test_one_week_alone_has_no_band():
    found = baseline(pl.DataFrame({"time": range(100), "value": range(100)}))
    assert found["low"].null_count() == 100


@pytest.mark.parametrize("coverage", [0, 1, 90])
def test_an_impossible_share_is_refused(coverage):
    with pytest.raises(ValueError, match="> 0 and < 1"):
        baseline(pl.DataFrame({"time": [1], "value": [1]}), coverage=coverage)


@pytest.mark.parametrize("as_text", [False, True])
@pytest.mark.parametrize("month", [2, 9])
def test_office_hours_stay_usual_after_a_clock_change(month, as_text):
    ends = pl.datetime(2026, month, 16), pl.datetime(2026, month + 2, 1)
    hours = pl.datetime_range(*ends, "1h", time_zone="Europe/Berlin", eager=True)
    times = hours.dt.to_string("%Y-%m-%dT%H:%M:%S%:z") if as_text else hours
    bands = baseline(pl.DataFrame({"time": times, "value": hours.dt.hour()}))
    assert bands["expected"].to_list() == bands["value"].to_list()


def days(*values):
    """Return rows for some days, each with the values of its first hours."""
    rows = [
        (day * DAY + hour * HOUR, each)
        for day, own in enumerate(values)
        for hour, each in enumerate(own)
    ]
    return pl.DataFrame(rows, schema={"time": float, "value": float}, orient="row")


def test_band_has_the_errors_of_the_other_days_as_factors_or_else_as_differences():
    def first_band(lowest):
        frame = days([0.4, 0.8], [lowest, 0.5], [0.3, 0.7], [0.5, 0.9])
        return baseline(frame, period="1d", coverage=0.6).select("low", "expected", "high").row(0)

    # The other days are expected at 0.4, 0.4 and 0.3 in this hour, and at 0.8, 0.8 and 0.7 later.
    assert first_band(0.1) == pytest.approx((0.3 * 0.1 / 0.4, 0.3, 0.3 * 0.5 / 0.3))
    assert first_band(0.0) == pytest.approx((0.3 - 0.4, 0.3, 0.3 + 0.2))


def test_note_counts_the_rows_without_a_range_and_says_what_they_need():
    frame = days([1, 2, 3], [2, 3, 4], [3, 4])
    assert about_of(baseline(frame, period="1d", coverage=0.6)).notes == (
        (
            "2 rows have no range, since the history is too short: a window needs values in 3 "
            "periods of 1 d, and a coverage of 0.6 needs 4 such windows in the other periods; "
            "use more data, or a shorter period or window"
        ),
    )
    assert baseline(frame.clear(), period="1d").is_empty()


def test_values_below_one_vary_by_factors_and_a_group_may_lack_a_name():
    frame = days([0.004, 0.008], [0.001, 0.005], [0.003, 0.007], [0.005, 0.009])
    frame = frame.with_columns(host=pl.lit(None, pl.String))
    first = baseline(frame, by="host", period="1d", coverage=0.6).row(0, named=True)
    assert (first["low"], first["high"]) == pytest.approx((0.00075, 0.005))


@pytest.mark.parametrize(("coverage", "windows"), [(0.5, 3), (0.8, 9), (0.95, 39)])
def test_a_higher_coverage_needs_more_windows(coverage, windows):
    (note,) = about_of(baseline(days([1], [2]), period="1d", coverage=coverage)).notes
    assert f"needs {windows} such windows" in note
