from datetime import UTC, datetime

import polars as pl
import pytest

from foundation_lab import analytics, lab
from foundation_lab.analytics.results.captions import about_of

START = datetime(2026, 3, 2, 12, tzinfo=UTC)


@pytest.mark.parametrize("ticks", [1, 10**3, 10**6, 10**9])
def test_unix_timestamps_are_dates(ticks):
    times = [(int(START.timestamp()) + second) * ticks for second in range(120)]
    frame = pl.DataFrame({"at": times, "mib": range(100, 340, 2)})
    row = lab.trends(frame, time="at").frame.row(0, named=True)
    assert (row["start"], row["slope"]) == (START, pytest.approx(2))
    means = analytics.time_series(frame, "1m", time="at")["value"]
    assert means.to_list() == pytest.approx([159, 279])
    stays = frame.with_columns(left=pl.col("at") + 2 * ticks)
    assert analytics.littles_law(stays, "at", "left").mean_time == pytest.approx(2)


def test_percentages_are_numbers_and_other_units_get_a_caution():
    frame = pl.DataFrame(
        {"cpu": ["4.5%", "-", "5.5 %"], "disk": ["1,5%", "2%", "3%"], "load": [1, 2, 3]}
    )
    result = lab.percentiles(frame.to_pandas(), q=0.5)
    assert result.frame.rows() == [("cpu", 2, 5), ("load", 3, 2)]
    (caution,) = result.cautions
    assert ("`disk`" in caution, "`cpu`" in caution) == (True, False)
    timed = frame.with_row_index("time")
    assert "`cpu`" in about_of(analytics.time_series(timed)).cautions[0]
    assert not about_of(analytics.heat_map(timed, "load")).cautions


def test_a_group_column_stays_text():
    frame = pl.DataFrame({"rollout": ["5%", "50%"], "duration": [2, 1], "outcome": "ok"})
    result = lab.percentiles(frame, by="rollout")
    assert (result.frame["rollout"].to_list(), result.cautions) == (["5%", "50%"], ())


@pytest.mark.parametrize(("known", "names"), [(2, ["load"]), (3, ["cpu", "load"])])
def test_most_values_of_a_column_must_be_percentages(known, names):
    frame = pl.DataFrame({"cpu": ["5%"] * known + ["off"] * (4 - known), "load": range(4)})
    assert lab.percentiles(frame).frame["series"].to_list() == names
