"""The choice of the time column of a table of metrics."""

from datetime import UTC, datetime, timedelta

import numpy as np
import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile

HOURS = np.arange(40) * 3600
DATES = [str(datetime(2026, 3, 2, tzinfo=UTC) + timedelta(hours=n)) for n in range(40)]
MEASURED = np.random.default_rng(1).uniform(1, 2, 40).round(3)


def written(folder, columns):
    pl.DataFrame(columns).write_csv(path := folder / "results.csv")
    return path


@pytest.mark.parametrize(
    "columns",
    [
        {"value": MEASURED, "starttime": DATES},
        {"time": MEASURED, "measured_on": DATES},
        {"row": range(40), "cpu": MEASURED, "created": DATES},
        {"host": "web-1", "released": DATES[0], "seen": DATES, "cpu": MEASURED},
        {"cpu": MEASURED, "at": 1_772_409_600 + HOURS},
        {"elapsed_s": HOURS, "cpu": MEASURED},
        {"t": np.random.default_rng(1).permutation(HOURS), "cpu": MEASURED},
        {"time": HOURS, "cpu": MEASURED, "expires": DATES[:20] * 2},
    ],
    ids=",".join,
)
def test_times_come_from_the_column_that_holds_times(tmp_path, columns):
    samples = formats.read_series(written(tmp_path, columns)).frame("metric.sample")
    assert samples["time"].max() - samples["time"].min() == 39 * 3600
    assert set(MEASURED) <= set(samples["value"])


def test_measured_values_are_not_taken_for_times(tmp_path):
    path = written(tmp_path, {"latency": MEASURED, "cpu": MEASURED})
    with pytest.raises(InvalidFile, match=r"'latency', is not monotonic.*time= to read_series"):
        formats.read_series(path)
    assert len(formats.read_series(path, time="latency"))


def test_read_recognises_values_beside_dates_as_metrics(tmp_path):
    path = written(tmp_path, {"value": MEASURED, "runtime": MEASURED, "starttime": DATES})
    assert formats.read(path).counts["metric.sample"] == 80


@pytest.mark.parametrize(
    ("text", "times"),
    [
        ("t,host,value\n0.1,a,1\n5.2,a,2\n0.3,b,1\n5.4,b,2\n", [0.1, 0.3, 5.2, 5.4]),
        ("elapsed,cpu\n0,1\n2.2,2\n1.4,3\n7,1\n", [0, 1.4, 2.2, 7]),
        ("minute,rss_bytes\n0,1500000000\n1,1510000000\n2,1520000000\n", [0, 60, 120]),
        ("minute,cpu,built\n0,1,2026-01-01\n1,2,2026-01-01\n2,3,2026-01-02\n", [0, 60, 120]),
    ],
)
def test_a_first_column_that_is_named_as_elapsed_time_holds_the_times(tmp_path, text, times):
    (tmp_path / "load.csv").write_text(text, encoding="utf-8")
    samples = formats.read_series(tmp_path / "load.csv").frame("metric.sample")
    assert samples["time"].to_list() == pytest.approx(times)
