"""Known failures always count, and the unknown outcomes beside them give bounds."""

import polars as pl
import pytest

from foundation_lab import lab

ROWS = 1000
ROW = pl.int_range(ROWS)
NONE, HALF, OUTAGE = ROW < 0, ROW % 2 == 1, ROW.is_between(400, 599)
ONE, MOST = ROW == 100, ROW % 20 > 1


def requests(failed, unknown=NONE):
    outcome = pl.when(failed).then(pl.lit("error")).otherwise(pl.lit("ok"))
    rows = pl.select(start=ROW / 10, duration=0.05, outcome=pl.when(~unknown).then(outcome))
    return rows.with_columns(time=pl.col("start") + pl.col("duration"))


@pytest.fixture(params=["polars", "pandas", "csv"])
def given(request, tmp_path):
    def convert(failed, unknown):
        rows = requests(failed, unknown)
        if request.param == "csv":
            rows.write_csv(tmp_path / "requests.csv")
            return tmp_path / "requests.csv"
        return rows.to_pandas() if request.param == "pandas" else rows

    return convert


@pytest.mark.parametrize(
    "limits",
    [
        {"at_most": {"p99": 1}},
        {"at_most": {"error_rate": "1%"}},
        {"at_least": {"success_within_1s": "99%"}},
        {"at_least": {"throughput": 9}},
    ],
    ids=str,
)
def test_gate_passes_only_what_no_unknown_outcome_could_break(given, limits):
    assert lab.gate(given(NONE, ONE), **limits)
    assert not lab.gate(given(HALF, ONE), **limits)
    assert not lab.gate(given(NONE, MOST), **limits)


@pytest.mark.parametrize(
    ("failed", "unknown", "bounds"),
    [(NONE, ONE, (0, 0.001)), (HALF, ONE, (0.5, 0.501)), (HALF, MOST, (0.05, 0.95))],
    ids=["healthy", "failing", "mostly unknown"],
)
def test_error_rate_has_bounds_and_latency_counts(given, failed, unknown, bounds):
    row = lab.percentiles(given(failed, unknown)).frame.row(0, named=True)
    assert (row["error_rate_at_least"], row["error_rate_at_most"]) == pytest.approx(bounds)
    assert (row["count"], row["error_rate"], row["p99"]) == (ROWS, None, pytest.approx(0.05))


def test_gate_counts_the_known_failures_of_a_tool_that_omits_others(tmp_path):
    headings = "response-time,DNS+dialup,DNS,Request-write,Response-delay,Response-read"
    for status, passes in (200, True), (500, False):
        rows = (f"0.05,0,0,0,0.04,0,{(200, status)[n % 2]},{n / 10}\n" for n in range(100))
        path = tmp_path / f"{status}.csv"
        path.write_text(f"{headings},status-code,offset\n" + "".join(rows), encoding="utf-8")
        assert bool(lab.gate(path, at_most={"p99": 1})) == passes


def test_bounds_stay_with_their_rows_in_any_order():
    rows = requests(NONE, OUTAGE).reverse()
    frame = lab.percentiles(rows, start=40, end=70).frame
    assert frame["error_rate_at_most"].item() == pytest.approx(2 / 3)


@pytest.mark.parametrize("unknown", [ONE, MOST], ids=["one", "most"])
def test_comparison_finds_known_failures(given, unknown):
    assert lab.compare(requests(NONE), given(HALF, unknown)).regressions
    assert not lab.compare(requests(NONE), given(NONE, unknown)).regressions


def test_comparison_claims_no_change_within_the_bounds(given):
    result = lab.compare(given(NONE, MOST), requests(HALF))
    assert not result.regressions
    assert result.frame.filter(metric="error_rate")["before", "after"].rows() == [(None, 0.5)]


@pytest.mark.parametrize("unknown", [ONE, ROW % 4 > 0], ids=["one", "most"])
def test_searches_find_an_outage(given, unknown):
    data = given(OUTAGE, unknown)
    assert "error_rate" in lab.anomalies(data).frame["metric"]
    assert "error rate" in lab.trends(data).headline
