"""The size of a series table follows the number of samples, not the period that they span."""

import os
import subprocess
import sys

import numpy as np
import polars as pl
import pytest

from foundation_lab import analytics, formats, lab
from tests.platforms import only_on_linux

MARCH, JUNE, STEP = 1_772_323_200, 1_780_272_000, 15
HOUR = STEP * np.arange(240)
TIMES = {"gap": np.append(MARCH + HOUR, JUNE + HOUR), "1970": np.append(0, JUNE + HOUR)}


def samples(times_by_host):
    """Return a long frame of noise around 50."""
    rng = np.random.default_rng(1)
    return pl.concat(
        pl.DataFrame({"time": times, "host": f"h{host}", "value": rng.normal(50, 1, len(times))})
        for host, times in enumerate(times_by_host)
    )


def short_lived(hosts, count):
    return samples(MARCH + STEP * np.arange(hosts * count).reshape(hosts, count))


@pytest.mark.parametrize("window", [None, STEP])
@pytest.mark.parametrize("shape", [*TIMES, "short-lived"])
def test_sparse_table_has_one_row_per_sample(shape, window):
    frame = samples([TIMES[shape]] * 2) if shape in TIMES else short_lived(300, 5)
    table = analytics.time_series(frame, window)
    assert table.height == frame.height
    assert table.select("time", "series", "value").rows() == frame.rows()
    assert analytics.time_series(table).equals(table)


def test_overnight_gap_keeps_its_empty_windows():
    table = analytics.time_series(samples([MARCH + np.append(HOUR, HOUR + 86_400)]))
    assert (table.height, table["value"].count()) == (25 * 240, 480)


@pytest.mark.parametrize("shape", TIMES)
def test_incident_beside_a_gap_is_found_at_full_resolution(shape):
    start, end = JUNE + 1800, JUNE + 2100
    is_hit = pl.col("time").is_between(start, end, "left") & (pl.col("host") == "h1")
    frame = samples([TIMES[shape]] * 2).with_columns(pl.col("value") + 200 * is_hit)
    ((name, first, last),) = lab.anomalies(frame).frame["series", "start", "end"].rows()
    assert name == "h1"
    assert [first.timestamp(), last.timestamp()] == pytest.approx([start, end], abs=STEP)


def test_sparse_series_are_correlated_by_time():
    early = samples([TIMES["gap"]])
    late = early.tail(100).with_columns(host=pl.lit("late"))
    found = lab.correlations(pl.concat([late, early])).frame
    assert found["r"][0] == pytest.approx(1)


def test_short_windows_over_a_gap_in_requests_need_a_period():
    rows = samples([TIMES["gap"]] * 12).rename({"host": "service", "value": "duration_ms"})
    run = formats.read_calls(rows)
    assert 0 < analytics.time_series(run).height < 2 * rows.height
    with pytest.raises(ValueError, match="between"):
        analytics.time_series(run, window=STEP)
    assert (
        0 < analytics.time_series(run.between(JUNE - MARCH), window=STEP).height < 4 * rows.height
    )


ANALYSE_WITHIN_2_GB = """
import resource
resource.setrlimit(resource.RLIMIT_DATA, (2**31, 2**31))
from foundation_lab import analytics, formats, lab
run = formats.read("metrics.csv")
lab.report(run, "report.html")
lab.plot(run)
for name in ["correlations", "anomalies", "trends"]:
    getattr(lab, name)(run)
print(analytics.time_series(run).height)
"""


@only_on_linux("a limit on the memory of a process")
@pytest.mark.parametrize("shape", ["gap", pytest.param("short-lived", marks=pytest.mark.trials)])
def test_large_sparse_file_is_analysed_under_a_memory_cap(tmp_path, shape):
    hours = STEP * np.arange(2600)
    times = np.append(MARCH + hours, JUNE + hours)
    frame = samples([times] * 40) if shape == "gap" else short_lived(400, 500)
    frame.write_csv(tmp_path / "metrics.csv")
    assert (tmp_path / "metrics.csv").stat().st_size > 6_600_000
    # Each thread reserves memory, so the cap must not depend on the number of cores.
    env = os.environ | {"POLARS_MAX_THREADS": "1", "OPENBLAS_NUM_THREADS": "1"}
    command = [sys.executable, "-c", ANALYSE_WITHIN_2_GB]
    assert int(subprocess.check_output(command, cwd=tmp_path, env=env)) == frame.height


@pytest.mark.parametrize("lag", [2, 40])
def test_lag_is_found_beside_a_gap(lag):
    web = np.random.default_rng(1).normal(size=480)
    frame = pl.DataFrame({"time": TIMES["gap"], "web": web, "db": np.roll(web, lag)})
    found = lab.correlations(frame, max_lag=lag * STEP).frame.row(0, named=True)
    assert (abs(found["lag"]), found["r"]) == pytest.approx((lag * STEP, 1))
