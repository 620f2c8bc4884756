"""`lab.percentiles`, and through it the inputs and the selection that all four analyses share."""

import pandas as pd
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Simulation,
    Workload,
    constant_rate,
    exponential,
    lab,
    poisson,
)
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.sweep import surveys


def shop(seed=1, error_rate=0.1):
    sim = Simulation(seed)
    db = Backend(sim, "db", service_time=exponential(0.02), concurrency=9, error_rate=error_rate)
    disk = Backend(sim, "disk", service_time=0.5, concurrency=9)
    Workload(sim, "web", poisson(20), db.request)
    Workload(sim, "zip", poisson(2), disk.request)
    return sim


@pytest.fixture(scope="module")
def run():
    return lab.run(shop, until=20)


def expected(requests, seconds):
    latencies = requests.filter(outcome="ok")["duration"]
    percentiles = (latencies.quantile(q, "linear") for q in (0.5, 0.95, 0.99))
    error_rate = 1 - len(latencies) / len(requests)
    return len(requests), error_rate, len(latencies) / seconds, *percentiles


def test_rows_match_the_requests_with_the_slowest_stream_first(run):
    result = lab.percentiles(run)
    assert result.frame["stream"].to_list() == ["zip", "web"]
    for name, *values in result.frame.rows():
        assert values == pytest.approx(expected(run.requests.filter(client=name), 20))
    assert (result.outcome, result.cautions) == (None, ())
    assert result.headline == "`zip` has the highest tail latency: p99 500 ms, p50 500 ms."
    assert result.footer == "Seed 1, 20 s simulated. Latency excludes failures."
    assert result.to_pandas()["p99"].tolist() == result.frame["p99"].to_list()


@pytest.mark.parametrize(
    "convert",
    [
        lambda run: run,
        lambda run: run.requests.reverse(),
        lambda run: run.requests.lazy(),
        lambda run: run.requests.to_pandas(),
        lambda run: run.to_pandas("requests"),
    ],
    ids=["run", "polars", "lazy", "pandas", "timedeltas"],
)
def test_selection_is_by_start_for_every_input(run, convert):
    (row,) = lab.percentiles(convert(run), stream="web", start=5, end="15s").frame.rows()
    chosen = run.requests.filter(pl.col("start").is_between(5, 15), client="web")
    assert row[1:] == pytest.approx(expected(chosen, 10), rel=1e-3)


def test_an_interval_ends_with_the_run(run):
    assert lab.percentiles(run, start=0, end="1h").frame.equals(lab.percentiles(run).frame)


def test_grouping(run):
    whole = lab.percentiles(run).frame
    assert lab.percentiles(run, by="stream").frame.equals(whole)
    assert lab.percentiles(run, by="client").frame.equals(whole.rename({"stream": "client"}))
    assert lab.percentiles(run, by="service", stream="db").frame["count"][0] == whole["count"][1]
    by_outcome = lab.percentiles(run, by="outcome").frame.select("stream", "outcome", "count")
    assert {*by_outcome.rows()} == {*run.requests.group_by("client", "outcome").len().rows()}


def test_a_dict_has_the_rows_of_each_run(run):
    result = lab.percentiles({"usual": run, "broken": lab.run(run, overrides={"error_rate": 1})})
    assert result.frame.filter(run="usual").drop("run").equals(lab.percentiles(run).frame)
    assert result.frame.row(0)[:2] == ("broken", "web")
    assert result.headline == "In run `broken`, no `web` request succeeded."


def test_a_sweep_pools_its_seeds_and_is_rerun_once(monkeypatch):
    sweep = lab.sweep(shop, {"error_rate": [0, 0.1]}, seeds=[1, 2, 3], until=20, workers=0)
    frame = lab.percentiles(sweep).frame
    row = frame.filter(stream="web", error_rate_=0.1).row(0)
    requests = pl.concat(lab.run(shop, seed=seed, until=20).requests for seed in (1, 2, 3))
    truth = expected(requests.filter(client="web"), 60)
    assert row[2:5] == pytest.approx(truth[:3])
    assert row[5:8] == pytest.approx(truth[3:])
    assert row[8] < row[7] < row[9]
    compared = lab.compare(sweep)._overview.rows[0].values  # noqa: PD011
    assert [compared[name][1] for name in ("error_rate", "p50", "p99")] == pytest.approx(
        row[3:8:2], rel=0.01
    )
    monkeypatch.delattr(surveys, "repeat")
    assert lab.percentiles(sweep).frame.equals(frame)


def test_stuck_work_counts_as_failed():
    def hanging(seed=1):
        sim = Simulation(seed)

        def call():
            yield sim.timeout(0.1) if sim.now < 29.9 else sim.event()

        Workload(sim, "web", constant_rate(1), call)
        return sim

    run = lab.run(hanging, until=60.5)
    result = lab.percentiles(run)
    assert result.frame["error_rate"].item() == pytest.approx(0.5, abs=0.02)
    assert any("Stuck work" in caution for caution in result.cautions)
    assert any("stuck" in caution for caution in lab.percentiles(run, by="outcome").cautions)
    grouped = lab.anomalies(run, by="outcome")
    assert (grouped.outcome, "stuck" in grouped.headline) == ("undecided", True)
    assert "not unfinished requests" in lab.percentiles(run.requests.sort("time")).footer


def test_slow_work_that_outlasts_the_run_has_the_same_latency_everywhere():
    def exports(seed=1):
        sim = Simulation(seed)
        Workload(
            sim, "web", constant_rate(1), lambda: sim.sleep(50 if 29.5 < sim.now < 32.5 else 0.1)
        )
        return sim

    run = lab.run(exports, until=60.5)
    result = lab.percentiles(run)
    assert result.frame.select("count", "error_rate", "p99").row(0) == (60, 0, 50)
    assert run.periods["p99"].item() == run.frame("clients")["p99"][0] == 50
    assert lab.percentiles(run.between(20, 40)).frame["p99"].item() == 50
    assert lab.percentiles(run, end=20).frame["p99"].item() == pytest.approx(0.1)
    assert "3 `web` requests" in result.footer
    assert not result.cautions


def test_a_tail_of_unknown_outcome_counts_for_latency():
    rows = {"duration": [1.0] * 100 + [5.0] * 5, "outcome": ["ok"] * 100 + [None] * 5}
    result = lab.percentiles(pl.DataFrame(rows))
    assert result.frame["count", "error_rate", "p99"].rows() == [(105, None, 5)]
    assert len(result.cautions) == 1


@pytest.mark.parametrize("seed", [0, 1, 2])
@pytest.mark.parametrize("load", [0.8, 1.5])
def test_the_backlog_of_an_overload_is_counted(seed, load):
    def queue(seed):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=exponential(8 * load / 10), concurrency=8)
        Workload(sim, "web", poisson(10), db.request)
        return sim

    run = lab.run(queue, seed=seed, until=60)
    result = lab.percentiles(run)
    counted = run.frame("request.started") if run.facts.is_drained else run.requests
    assert run.facts.is_drained or load < 1
    assert (result.frame["count"].item(), result.cautions) == (len(counted), ())


def test_a_backlog_that_is_cleared_regularly_gets_no_caution():
    sim = Simulation(1)
    Workload(sim, "web", constant_rate(10), lambda: sim.sleep(25 - sim.now % 25))
    assert not lab.percentiles(lab.run(sim, until=120)).cautions


@pytest.mark.filterwarnings("ignore:Some figures only have bounds")
def test_only_a_growing_backlog_gives_bounds():
    def model(seed=1, concurrency=100):
        sim = Simulation(seed)
        db = Backend(sim, "db", service_time=2, concurrency=concurrency)
        Workload(sim, "web", constant_rate(10), db.request)
        return sim

    steady = lab.run(model, until=120)
    overloaded = lab.run(model(concurrency=18), until=120)
    assert not lab.percentiles(steady, start=100).cautions
    assert "p99_at_least" in lab.percentiles(overloaded, start=20).frame.columns


def test_a_backlog_that_was_measured_in_the_drain_phase_gets_no_caution():
    def exports(seed=1):
        sim = Simulation(seed)
        Workload(sim, "web", constant_rate(1), lambda: sim.sleep(50 if 30 < sim.now < 50 else 0.1))
        return sim

    assert not lab.percentiles(lab.run(exports, until=60.5)).cautions


def test_rows_without_times_show_no_backlog():
    rows = {"duration": [10.0] * 100 + [None] * 40, "outcome": ["ok"] * 100 + [None] * 40}
    assert not lab.percentiles(pl.DataFrame(rows)).cautions


def test_work_of_which_none_has_finished_gets_a_caution():
    rows = pl.DataFrame({"duration": [1.0, 2.0], "outcome": ["error", None]})
    assert len(lab.percentiles(rows).cautions) == 1


def test_each_numeric_column_of_a_wide_frame_is_a_series():
    result = lab.percentiles(pd.DataFrame({"cpu": [1, 2, 3], "mib": [10, None, 30]}), q=[0.5, 1])
    assert result.frame.rows() == [("cpu", 3, 2, 3), ("mib", 2, 20, 30)]
    assert lab.plot(result).data


def test_fractional_percentile_is_displayed_with_its_decimal_point():
    result = lab.percentiles(pd.DataFrame({"cpu": [1, 2, 3]}), q=[0.5, 0.999])
    assert result.frame.columns[-1] == "p99_9"
    assert str(result).splitlines()[3].split()[-2:] == ["p50", "p99.9"]


def test_unknown_outcomes_and_times_give_no_rates():
    result = lab.percentiles(pl.DataFrame({"duration": [1.0, 3.0]}), q=0.5)
    assert result.frame.rows() == [("requests", 2, None, None, 2)]
    assert "`outcome`" in result.cautions[0]


def test_clock_times_select_dated_rows():
    times = pd.date_range("2026-03-02 12:00", periods=10, freq="min", tz="Europe/Berlin")
    frame = pd.DataFrame({"cpu": range(10)}, index=times)
    found = lab.percentiles(frame, start="12:02", end="12:05", q=[0, 1]).frame
    assert found.rows() == [("cpu", 3, 2, 4)]


def test_a_long_table_is_cut_only_for_display():
    result = lab.percentiles(pl.DataFrame({"duration": range(25), "host": range(25)}), by="host")
    assert result.frame["host"].to_list() == list(reversed(range(25)))
    assert result._repr_html_().count("<tr>") == 21
    assert "20 of 25" in str(result)


def test_the_plot_shows_the_frame(run):
    result = lab.percentiles(run)
    (p99,) = (trace for trace in lab.plot(result).data if trace.name == "p99")
    assert list(p99.x) == pytest.approx((result.frame["p99"] * 1000).to_list())
    assert list(p99.y) == ["zip", "web"]


def test_mistakes_are_rejected(run):
    with pytest.raises(UnknownName, match="web"):
        lab.percentiles(run, stream="wep")
    with pytest.raises(ValueError, match="start=20"):
        lab.percentiles(run, start=20)
    with pytest.raises(ValueError, match="colour"):
        lab.percentiles(run, by="colour")
    with pytest.raises(ValueError, match="'shipped'"):
        lab.percentiles(pl.DataFrame({"duration": [1, 2], "outcome": ["shipped", "error"]}))
    with pytest.raises(ValueError, match="time"):
        lab.percentiles(pl.DataFrame({"duration": [1, 2]}), start=1)
    with pytest.raises(ValueError, match="differ"):
        lab.percentiles({"a": run, "b": pl.DataFrame({"cpu": [1]})})


@pytest.mark.parametrize("name", ["502", "502.0"])
def test_a_whole_number_selects_its_group_in_either_spelling(name):
    rows = pl.DataFrame({"duration": [1.0, 2.0], "status": [200.0, 502.0]})
    assert lab.percentiles(rows, by="status", stream=name).frame["status"].to_list() == [502]
