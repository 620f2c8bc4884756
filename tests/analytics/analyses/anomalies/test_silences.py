"""A gap in a log's arrivals is an anomaly, unless its usual traffic explains it."""

import numpy as np
import pandas as pd
import polars as pl
import pytest

from foundation_lab import Backend, LoadStep, Simulation, Workload, lab, poisson

HOUR, DAY = 3_600, 86_400


def arrivals(seconds, count=6_000):
    return np.sort(np.random.default_rng(1).uniform(0, seconds, count))


def without(times, *periods):
    for start, end in periods:
        times = times[(times < start) | (times >= end)]
    return times


def kept(times, is_kept):
    return times[is_kept(times)]


def log_of(times, **columns):
    stamps = pd.Timestamp("2026-03-02") + pd.to_timedelta(times, "s")
    return pd.DataFrame({"timestamp": stamps, "latency_ms": 20, "status": 200, **columns})


def silences(result):
    """Return the length of each one, in order of time."""
    rows = result.frame.filter(metric="throughput").sort("start")
    lengths = (end - start for start, end in rows["start", "end"].rows())
    return [each if isinstance(each, float) else each.total_seconds() for each in lengths]


STEADY = arrivals(1_800)
SILENT = without(STEADY, (600, 900))
OFFICE = kept(arrivals(4 * DAY, 20_000), lambda t: np.abs(t % DAY - 13 * HOUR) < 5 * HOUR)
WAVE = arrivals(DAY, 20_000)
BURSTS = np.cumsum(np.random.default_rng(2).pareto(1.5, 60) * 30 + 5)

HEALTHY = {
    "steady": STEADY,
    "sparse": arrivals(30 * DAY, 60),
    "whole minutes": arrivals(2 * HOUR) // 60 * 60,
    "office": OFFICE,
    "its only night": OFFICE[OFFICE < 2 * DAY],
    "weekend": without(arrivals(10 * DAY), (5 * DAY, 7 * DAY)),
    "short night that fades": kept(
        WAVE, lambda t: np.arange(len(t)) * 0.618 % 1 < (abs(t - DAY / 2) - HOUR) / (4 * HOUR)
    ),
    "daily maintenance": kept(arrivals(2 * DAY), lambda t: t % DAY // HOUR != 3),
    "cron with short pauses": kept(STEADY, lambda t: t % 300 < 260),
    "two bursts": without(STEADY, (100, 1_700)),
    "bursts": kept(arrivals(BURSTS[-1]), lambda t: BURSTS.searchsorted(t) % 2 == 0),
    "drop": np.append(arrivals(600), 900 + arrivals(3_000, 200)),
}

OUTAGES = {
    "steady": (STEADY, [(600, 900)]),
    "several": (STEADY, [(200, 260), (500, 560), (1_100, 1_160), (1_550, 1_610)]),
    "whole minutes": (HEALTHY["whole minutes"], [(1_860, 2_400)]),
    "office": (OFFICE, [(DAY + 12 * HOUR, DAY + 12.5 * HOUR)]),
    "long, on one of several days": (arrivals(4 * DAY), [(1.25 * DAY, 1.5 * DAY)]),
}


@pytest.mark.parametrize("name", HEALTHY)
def test_usual_pauses_are_healthy(name):
    assert lab.anomalies(log_of(HEALTHY[name])).outcome == "not found"


@pytest.mark.parametrize("name", OUTAGES)
def test_outage_is_found(name):
    times, periods = OUTAGES[name]
    result = lab.anomalies(log_of(without(times, *periods)))
    assert result.outcome == "found"
    assert silences(result) == pytest.approx([end - start for start, end in periods], rel=0.12)


@pytest.mark.parametrize(("times", "count"), [(SILENT, 1), (HEALTHY["its only night"], 0)])
def test_investigation_agrees(times, count):
    assert len(lab.investigate(log_of(times)).incidents) == count


def test_every_form_of_a_log_has_its_silence(tmp_path):
    log_of(SILENT).to_csv(tmp_path / "log.csv", index=False)
    run = lab.read(tmp_path / "log.csv")
    filtered = run.requests.filter(pl.col("time") > 60)
    plain = filtered.select("start", "time", "duration")
    for data in tmp_path / "log.csv", run, filtered, plain, run.to_pandas("requests"):
        assert silences(lab.anomalies(data)) == pytest.approx([300], abs=2)
    assert silences(lab.anomalies(run, start=800)) == pytest.approx([100], abs=2)
    assert silences(lab.anomalies(run, start=950)) == []
    row = lab.anomalies(run).frame.row(0, named=True)
    assert (row["baseline"], row["count"]) == (pytest.approx(6_000 / 1_800, rel=0.05), 0)


@pytest.mark.parametrize("end", [900, 1_800], ids=["for a time", "for good"])
@pytest.mark.parametrize(("column", "by"), [("service", None), ("region", "region")])
def test_one_group_falls_silent(column, by, end):
    log = log_of(STEADY, **{column: np.resize(["east", "west"], len(STEADY))})
    result = lab.anomalies(log[(log[column] == "east") | (STEADY < 600) | (end <= STEADY)], by=by)
    assert result.frame[by or "stream"].to_list() == ["west"]
    assert silences(result) == pytest.approx([end - 600], abs=3)


def test_version_that_is_replaced_is_not_silent():
    log = log_of(STEADY, version=np.where(STEADY < 900, "old", "new"))
    assert lab.anomalies(log, by="version").outcome == "not found"


def test_simulated_load_may_stop():
    def shop(seed=1):
        sim = Simulation(seed)
        Workload(sim, "web", poisson(5), Backend(sim, "db", service_time=0.01).request)
        return sim

    run = lab.run(shop, until=150, inject=LoadStep(service="web", start=50, duration=40, factor=0))
    filtered = run.requests.filter(outcome="ok")
    for data in run, run.requests, filtered, run.to_pandas("requests"):
        assert silences(lab.anomalies(data)) == []
    assert len(silences(lab.anomalies(filtered.select("start", "time", "duration")))) == 1


def test_a_silence_is_shown_in_words_and_not_under_the_name_of_the_input():
    times = np.append(without(np.arange(0, 3_600, 0.5), (1_500, 1_800)), 1_650)
    moments = pd.Timestamp("2026-03-02 12:00") + pd.to_timedelta(np.sort(times), unit="s")
    result = lab.anomalies(pd.DataFrame({"timestamp": moments, "latency_ms": 50, "status": 200}))
    (row,) = result._card.table.layout().rows
    assert (row[0], row[5]) == ("all requests", "silent")
    assert "dataframe" not in result.headline
    assert 0 < result.frame["value"].item() < 0.01
