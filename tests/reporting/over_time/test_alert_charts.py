import polars as pl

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
    rows = {trace.name: list(trace.y) for trace in figure.data}
    assert rows == {
        "incident": [0, 0],
        "alert during an incident": [1],
        "alert without an incident": [],
    }
    assert list(figure.layout.yaxis.ticktext) == ["incidents", "mine<br>50 % found, 100 % useful"]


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


def test_settings_are_points_whose_labels_do_not_cover_each_other() -> None:
    depth = Series("depth", {}, [0, 60, 120, 900, 960], [0, 9, 0, 6, 0])
    tried = vary([AlertRule("Deep", "depth > 1")], {"threshold": [5, 8, 10]})
    histories = {name: backtest_series([depth], own, until=999) for name, own in tried.items()}
    (points,) = charts.alert_settings(assess(histories, [(50, 120)])).data
    assert (list(points.x), list(points.y)) == ([1, 0], [10, 10])
    one, other = charts.alert_settings(
        assess(histories, [(50, 120), (890, 960)])
    ).layout.annotations
    assert (one.text, other.text) == ("threshold=5", "threshold=8 (finds 1 of 2)")
    assert one.y == other.y < other.ay
    assert not charts.alert_settings(assess(histories, [])).data
