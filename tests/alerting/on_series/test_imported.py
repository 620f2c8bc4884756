"""Rules on imported data, whose past is missing and whose step may be long."""

import json
from difflib import SequenceMatcher

import polars as pl
import pytest

from foundation_lab import Simulation, formats
from foundation_lab.alerting import (
    AlertRule,
    RecordingRule,
    RuleGroup,
    backtest,
    backtest_series,
    query,
)
from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
from foundation_lab.alerting.promql.blocks import STALE
from foundation_lab.telemetry.metrics.series import Series, source_of

NOON = 1_772_452_800
HOUR = 3600


def shop(begin, end):
    """Return a steady system with two scraped jobs; from minute 40 on, it has no orders."""
    for job, phase in (("stock", 0), ("shop", 8)):
        times = range(begin + phase, end, 15)
        values = {
            "up": lambda _: 1,
            "orders_total": lambda time: 10**6 + 4 * min(time, 2400),
            "errors_total": lambda time: 10**5 + time,
            "idle_seconds_total": lambda time: 10**5 + 0.9 * time,
        }
        for name, value in values.items():
            yield Series(name, {"job": job}, times, [value(time) for time in times])


def saved(path, series):
    result = [
        {
            "metric": {"__name__": each.name, **each.labels},
            "values": [[NOON + t, str(+v)] for t, v in zip(each.times, each.values, strict=True)],
        }
        for each in series
    ]
    data = {"resultType": "matrix", "result": result}
    path.write_text(json.dumps({"status": "success", "data": data}))
    return path


def imported(folder, series):
    return formats.read(saved(folder / "answer.json", series))


@pytest.fixture(scope="module")
def download(tmp_path_factory):
    return imported(tmp_path_factory.mktemp("download"), shop(0, HOUR))


def fired(history):
    return history.episodes.drop_nulls("firing_at").select("firing_at", "resolved_at").rows()


def table(times, values):
    return formats.read_series(pl.DataFrame({"time": times, "cpu": values}))


@pytest.mark.parametrize(
    "expr",
    [
        'absent(up{job="shop"})',
        'absent_over_time(up{job="shop"}[10m])',
        "count(up) < 2",
        "2 > sum(up)",
        "sum(increase(orders_total[30m])) < 9000",
        "(sum(rate(orders_total[5m])) or vector(0)) == 0",
        "1 - avg(rate(idle_seconds_total[5m])) > 0.5",
        "-rate(orders_total[5m]) > -1",
        "up unless up offset 20m",
        "up unless rate(orders_total[5m]) > 2",
        "count_over_time(up[10m]) < 30",
        "rate(orders_total[1m]) > 2 * rate(orders_total[20m])",
        "rate(errors_total[5m]) / rate(errors_total[5m] offset 10m) > 2",
        "min_over_time(sum(rate(orders_total[5m]))[10m:1m]) < 4",
        "sum(rate(orders_total[5m]) < bool 2) > 0",
        "abs(rate(orders_total[5m]) - 4) > 1",
        "orders:rate < 4",
        "avg_over_time(orders:rate[10m]) < 4",
    ],
)
def test_alerts_equal_those_on_data_that_include_the_past(download, expr):
    recorded = RecordingRule("orders:rate", "sum(rate(orders_total[5m]))")
    rules = [RuleGroup("g", [recorded, AlertRule("A", expr)], interval=15)]
    until = download.facts.until
    whole = backtest_series(list(shop(-HOUR, HOUR)), rules, start=-1800, until=until)
    cut = backtest_series(list(shop(0, HOUR)), rules, until=until)
    assert fired(backtest(download, rules)) == fired(whole) != fired(cut)


def test_note_says_from_when_a_rule_can_raise_alerts(download):
    (note,) = backtest(download, [AlertRule("Few", "increase(orders_total[30m]) < 999")]).failures
    assert note.startswith("no alert is raised before 2026-03-02 12:30:00 UTC")
    assert note.endswith("(in 'Few')")


@pytest.mark.parametrize(
    ("expr", "first"),
    [
        ('increase(errors_total{job="stock"}[1h]) > 100', 105),
        ('increase(errors_total{job="stock"}[1h]) != 0', 15),
        ('absent(up{job="gone"} or up{job="lost"}) and on () up', 0),
        ('abs(delta(errors_total{job="stock"}[1h])) > 100', 105),
        ('up{job="stock"} == 1', 0),
    ],
)
def test_alert_that_the_past_cannot_undo_is_raised_at_once(download, expr, first):
    history = backtest(download, [AlertRule("A", expr)])
    assert fired(history)[0] == (first, None)
    assert not any("beginning" in note for note in history.failures)


@pytest.mark.parametrize("expr", ['absent(up{job="shop"})', "avg_over_time(up[2h]) < 1"])
def test_healthy_beginning_gives_no_note(download, expr):
    assert backtest(download, [AlertRule("A", expr)]).failures == ()


@pytest.mark.parametrize(
    "expr",
    [
        "sum(rate(errors_total[20m])) / sum(rate(orders_total[20m])) > 0.1",
        "sum(rate(errors_total[20m])) > 0.1 * sum(rate(orders_total[20m]))",
        "avg_over_time(up[20m]) > 0.5",
    ],
)
def test_estimate_from_a_shorter_window_fires_with_a_note(download, expr):
    history = backtest(download, [AlertRule("A", expr)])
    assert fired(history)[0][0] <= 60
    (note,) = history.failures
    assert note.startswith("an alert that began before 2026-03-02 12:20:")


def burst(begin):
    """Return two hosts that fail for the first minute; host b fails again from minute 8 on."""
    times = range(begin, 1201, 15)
    for host, again in (("a", 9999), ("b", 480)):
        errors = [min(max(time, 0), 60) + max(time - again, 0) for time in times]
        yield Series("errors_total", {"host": host}, times, errors)
        yield Series("calls_total", {"host": host}, times, [time + HOUR for time in times])
        down = [0 <= time < 60 or time >= again for time in times]
        yield Series("down", {"host": host}, times, down)


@pytest.mark.parametrize(
    "expr",
    [
        "rate(errors_total[5m]) / rate(calls_total[5m]) > 0.42",
        "rate(errors_total[5m]) > 0.42 * rate(calls_total[5m])",
        "1 - avg_over_time(down[5m]) < 0.58",
        "quantile_over_time(0.5, down[5m]) > 0.5",
        "errors:ratio > 0.42",
        "errors:ratio > 0.42 and down == 1",
        "down == 2 or (errors:ratio > 0.42 unless down == 3)",
    ],
)
def test_burst_at_the_beginning_does_not_count_for_a_whole_window(tmp_path, expr):
    ratio = RecordingRule("errors:ratio", "rate(errors_total[5m]) / rate(calls_total[5m])")
    rules = [RuleGroup("g", [ratio, AlertRule("A", expr)], interval=15)]
    recording = imported(tmp_path, burst(0))
    history = backtest(recording, rules)
    whole = backtest_series(list(burst(-HOUR)), rules, start=-600, until=1200)
    series = backtest_series(formats.ImportedSeries(recording), rules, until=1200)
    assert fired(history) == fired(series) == fired(whole) != []
    (note,) = history.failures
    assert "held only in a partly filled window, before 2026-03-02 12:05:" in note


@pytest.mark.parametrize(
    ("expr", "hosts"),
    [
        ("avg_over_time(down[10m]) > 0.25", {"host=b"}),
        ("avg_over_time(down[1h]) > 0.25", {"host=b"}),
        ("avg_over_time(down[10m]) > 0.05 and avg_over_time(down[30s]) < 1", {"host=a", "host=b"}),
        ("down < avg_over_time(down[10m]) - 0.5", {"host=a", "host=b"}),
    ],
    ids=["filled window", "shorter data", "two windows", "baseline"],
)
def test_early_alert_stays_unless_the_filled_window_refutes_it(tmp_path, expr, hosts):
    history = backtest(imported(tmp_path, burst(0)), [AlertRule("A", expr)])
    assert set(history.episodes.filter(pl.col("firing_at") < 120)["key"]) == hosts
    assert any("may be false" in note for note in history.failures)


def test_offset_beyond_the_data_gets_a_note(download):
    (note,) = backtest(download, [AlertRule("A", "up < up offset 1d")]).failures
    assert "offset 1d finds nothing" in note


def test_minimum_waits_for_its_whole_window():
    high = table(range(0, 900, 60), [95] * 15)
    assert fired(backtest(high, [AlertRule("A", "min_over_time(cpu[10m]) > 90")])) == [(600, None)]


def test_value_recorded_from_a_partial_window_raises_no_alert_later(download):
    slow = RuleGroup("g", [RecordingRule("rate", "sum(rate(orders_total[5m]))")], interval="4m")
    assert fired(backtest(download, [slow, AlertRule("A", "rate < 7")]))[0][0] > 2400


def test_fall_in_a_shorter_window_is_raised():
    falling = table(range(0, 600, 15), range(400, 0, -10))
    assert fired(backtest(falling, [AlertRule("A", "delta(cpu[1h]) < -100")]))[0][0] < 180


def test_beginning_of_a_simulation_is_real():
    sim = Simulation(seed=1)
    sim.call_at(100, lambda: sim.telemetry.emit("disk.failed"))
    sim.run(until=200)
    history = backtest(sim.recording, [AlertRule("A", "absent_over_time(disk_failed_total[1h])")])
    assert (fired(history), history.failures) == ([(0, 105)], ())


def test_value_with_a_long_step_holds_until_the_next_one():
    recording = table(range(0, 6000, 600), [5, 95, 95, 95, 5, 95, 5, 5, 5, 5])
    rules = [AlertRule("High", "cpu > 90", for_="15m")]
    history = backtest(recording, rules)
    assert fired(history) == [(1500, 2400)]
    assert "cpu has a sample only every 10m" in history.failures[0]
    series = formats.ImportedSeries(recording)
    assert fired(backtest_series(series, rules, until=5400)) == [(1500, 2400)]
    assert query("cpu", series, start=1150, until=1150)["value"].to_list() == [95]


@pytest.mark.parametrize(
    ("times", "values", "ends"),
    [
        ([0, 600, 1200, 1320, 3000, 3600], [95, 95, 95, STALE, 5, 5], 1320),
        ([0, 600, 1200, 3000, 3600], [95, 95, 95, 5, 5], 1800),
        ([0, 598, 1203, 1800, 2400], [95, 95, 95, 95, 5], 2400),
        ([0, 600, 2000, 2900], [95, 5, 5, 5], 300),
    ],
    ids=["stale marker", "missing samples", "jitter", "irregular"],
)
def test_series_with_a_long_step_ends(times, values, ends):
    source = source_of([Series("cpu", {}, times, values)])
    evaluator = SeriesEvaluator([AlertRule("High", "cpu > 90")], source, begins=0)
    assert [change.time for change in evaluator.evaluate(HOUR)] == [0, ends]


@pytest.mark.parametrize(
    ("times", "expr", "note"),
    [
        ([0, 600, 1200], "avg_over_time(cpu[5m]) > 99", "make the window at least 10m"),
        ([0, 600, 1200], "rate(cpu[15m]) > 99", "make the window at least 20m"),
        ([0, 600, 2000], "cpu > 99", "has samples more than 5m apart"),
        ([0, 600, 1200], "rate(cpu[20m]) > 99", None),
        ([0, 300, 600], "cpu > 99", None),
    ],
)
def test_step_that_is_too_long_for_a_rule_gets_a_note(times, expr, note):
    notes = backtest(table(times, [1, 2, 3]), [AlertRule("A", expr)]).failures
    assert [note in each for each in notes] == ([] if note is None else [True])


@pytest.mark.parametrize("prometheus", [2, 3])
def test_last_imported_sample_is_evaluated(prometheus):
    rules = [RuleGroup("g", [AlertRule("High", "cpu > 90")], interval=60)]
    history = backtest(table([0, 60, 120], [5, 5, 95]), rules, prometheus=prometheus)
    assert fired(history) == [(120, None)]


def test_suggestion_is_found_among_many_metrics_with_few_comparisons(monkeypatch):
    compared = []
    ratio = SequenceMatcher.ratio
    monkeypatch.setattr(SequenceMatcher, "ratio", lambda self: compared.append(1) or ratio(self))
    series = [Series(f"queue_{number}_depth", {}, [0], [1]) for number in range(100, 400)]
    (note,) = backtest_series(series, [AlertRule("A", "queue_234_dpeth")], until=0).failures
    assert "did you mean 'queue_234_depth'" in note
    assert len(compared) < 30


@pytest.mark.parametrize(("times", "notes"), [((1200, 1800), 1), ((0, 600), 1), ((0, 1800), 0)])
def test_alert_outside_the_period_of_the_metrics_gets_a_note(tmp_path, times, notes):
    calls = "".join(f"{NOON + time},200,5\n" for time in range(0, 1801, 30))
    samples = "".join(f"{NOON + time},1\n" for time in range(times[0], times[1] + 1, 60))
    (tmp_path / "calls.csv").write_text(f"time,status,duration_ms\n{calls}")
    (tmp_path / "up.csv").write_text(f"time,up\n{samples}")
    recording = formats.read(tmp_path / "calls.csv", tmp_path / "up.csv")
    rules = [AlertRule("Gone", "absent(up)"), AlertRule("Busy", "request_finished_total > 1")]
    found = backtest(recording, rules).failures
    assert ["metrics cover only" in each and "(in 'Gone')" in each for each in found] == [
        True
    ] * notes


def test_alert_outside_the_download_of_its_metric_gets_a_note(tmp_path):
    periods = {"first": range(0, 901, 15), "second": range(90, 991, 15)}
    series = [Series(name, {}, times, list(times)) for name, times in periods.items()]
    recording = formats.read(*(saved(tmp_path / f"{e.name}.json", [e]) for e in series))
    expressions = {"Gone": "absent(second)", "Slow": "rate(first[2m]) < 0.5", "Up": "second > 0"}
    *_, slow, gone = backtest(
        recording, [AlertRule(*each) for each in expressions.items()]
    ).failures
    assert gone.startswith("second has samples only")
    assert gone.endswith("(in 'Gone')")
    assert slow.startswith("first has samples only")
