import polars as pl
import pytest

from foundation_lab.alerting import AlertRule, assess, backtest_series, error_budget, selector, vary
from foundation_lab.reporting import charts
from foundation_lab.telemetry.metrics.series import Series

TIMES = [60.0 * minute for minute in range(200)]
FAILED = Series("failed_total", {}, TIMES, [float(max(0, time - 3000)) for time in TIMES])


def test_assessment_shows_incidents_above_the_alerts_of_each_set() -> None:
    rule = AlertRule("Failing", selector("failed_total").rate("5m") > 0)
    history = backtest_series([FAILED], [rule], until=11_940)
    incidents = [(3000, 4000, "leak"), (100, 200, "unnoticed")]
    figure = charts.assessment(assess({"mine": history}, incidents))
    names = figure.layout.yaxis.ticktext
    assert {trace.name: [names[row] for row in trace.y] for trace in figure.data} == {
        "incident": ["incidents", "incidents"],
        "alert during an incident": ["mine<br>50 % found, 100 % useful"],
    }
    assert sorted(3600 * figure.data[0].base) == pytest.approx([100, 3000])


def test_error_budget_falls_below_0_when_the_objective_is_missed() -> None:
    ok = [100 * time - failed for time, failed in zip(TIMES, FAILED.values, strict=True)]
    good = Series("requests_total", {"ok": "1"}, TIMES, ok)
    bad = Series("requests_total", {"ok": "0"}, TIMES, FAILED.values)
    budget = error_budget(
        [good, bad],
        good=selector("requests_total", {"ok": "1"}),
        total=selector("requests_total"),
        objective=0.995,
        until=11_940,
        period="1h",
        every=600,
    )
    (line,) = charts.error_budget(budget).data
    assert line.y[2] == 100
    assert line.y[-1] < -90
    assert charts.error_budget(pl.DataFrame()).layout.annotations[0].text == "There were no events."


def test_settings_are_ranked_by_missed_incidents_and_false_alarms() -> None:
    depth = Series("depth", {}, [0, 60, 120, 900, 960], [0, 9, 0, 6, 0])
    tried = vary([AlertRule("Deep", "depth > 1")], {"threshold": [5, 8, 10]})
    histories = {name: backtest_series([depth], own, until=999) for name, own in tried.items()}
    times, alarms = charts.alert_settings(assess(histories, [(50, 120)])).data
    assert list(times.y) == ["threshold=8", "threshold=5"]
    assert (list(times.x), list(alarms.x)) == ([10, 10], [0, 1])
    figure = charts.alert_settings(assess(histories, [(50, 120), (890, 960)]))
    assert figure.layout.yaxis.ticktext == ("threshold=5", "threshold=8")
    assert (list(figure.data[1].y), figure.data[1].text) == ([1], ("finds 1 of 2",))
    assert not charts.alert_settings(assess(histories, [])).data
