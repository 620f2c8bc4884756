"""Alerts held against incidents."""

import pytest

from foundation_lab.alerting import (
    AlertRule,
    Incident,
    assess,
    backtest_series,
    known_faults,
    selector,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from foundation_lab.telemetry.metrics.series import Series

TIMES = [float(time) for time in range(0, 3001, 15)]


def depth(*full: tuple[float, float]) -> Series:
    """Return the depth of a queue, which is 200 in some periods and else 0."""
    high = [any(start <= time < end for start, end in full) for time in TIMES]
    return Series("queue_depth", {}, TIMES, [200.0 * each for each in high])


QUEUE = [depth((120, 300), (360, 420), (1500, 1530))]
INCIDENTS = [(100, 330, "stall"), (2400, 2500, "leak")]
HIGH = AlertRule("High", selector("queue_depth") > 100)


def test_assessment_tells_useful_alerts_from_others() -> None:
    found = assess(backtest_series(QUEUE, [HIGH], until=3000), INCIDENTS)
    (row,) = found.summary.rows(named=True)
    assert row == {
        "rules": "rules",
        "incidents": 2,
        "found": 1,
        "recall": 0.5,
        "alerts": 3,
        "useful": 2,
        "precision": pytest.approx(2 / 3),
        "time_to_detect": 20,
        "time_to_resolve": 90,
        "flapping": 1,
        "pages_a_week": None,
        "false_alarms": 1,
    }
    assert found.incidents["time_to_detect"].to_list() == [20, None]
    assert found.alerts["useful"].to_list() == [True, True, False]


def test_sets_of_rules_stand_beside_each_other() -> None:
    slow = AlertRule("High", selector("queue_depth") > 100, for_="1m")
    sets = {"at once": HIGH, "after 1m": slow}
    found = assess(
        {name: backtest_series(QUEUE, [rule], until=3000) for name, rule in sets.items()}, INCIDENTS
    )
    columns = ("rules", "alerts", "precision", "time_to_detect", "flapping")
    assert found.summary.select(columns).rows() == [
        ("at once", 3, pytest.approx(2 / 3), 20, 1),
        ("after 1m", 1, 1, 80, 0),
    ]


def test_alert_that_began_before_an_incident_does_not_find_it() -> None:
    always = AlertRule("Always", selector("queue_depth") >= 0)
    found = assess(backtest_series(QUEUE, [always], until=3000), INCIDENTS)
    assert found.summary.select("found", "useful", "precision").row(0) == (0, 0, 0)


def test_notification_to_two_notifiers_is_one_page() -> None:
    history = backtest_series(QUEUE, [HIGH], until=604800, notifiers=["mail", "chat"])
    assert history.deliveries.height == 12
    assert assess(history, INCIDENTS).summary["pages_a_week"].item() == 3


def test_shares_of_nothing_are_null() -> None:
    never = AlertRule("Never", selector("queue_depth") > 1000)
    found = assess(backtest_series(QUEUE, [never], until=3000), [])
    assert found.summary.select("recall", "precision", "time_to_detect").row(0) == (None,) * 3


def test_incident_that_ends_before_it_starts_is_refused() -> None:
    history = backtest_series(QUEUE, [HIGH], until=30)
    with pytest.raises(ValueError, match="Incident 'stall' ends at 3, before it starts at 5"):
        assess(history, [(5, 3, "stall")])


def test_known_faults_that_overlap_or_follow_soon_are_one_incident() -> None:
    sim = Simulation()

    def fault(name: str, start: float, end: float) -> None:
        injected = events.fault.Injected("db", name, name, {})
        sim.call_at(start, lambda: sim.telemetry.emit(injected))
        cleared = events.fault.Cleared("db", name, name, end - start)
        sim.call_at(end, lambda: sim.telemetry.emit(cleared))

    fault("error", 10, 50)
    fault("latency", 40, 60)
    fault("stall", 1000, 5000)
    sim.run(until=2000)
    assert known_faults(sim.recording) == [
        Incident(10, 60, "error db, latency db"),
        Incident(1000, 2000, "stall db"),
    ]
