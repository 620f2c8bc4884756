"""A misspelt value in the filter of a metric or a rule is reported, and a plausible one is not."""

import warnings

import pytest

import foundation_lab as fl
from foundation_lab import alerting


def warnings_of(way, where):
    sim = fl.Simulation(seed=1)
    fl.Workload(sim, "buyers", fl.constant_rate(1), lambda: None)
    metric = fl.Counter("requests", "request.finished", where=where)
    rule = alerting.ThresholdRule(
        name="Busy", event="request.finished", where=where, window=10, threshold=99
    )
    with warnings.catch_warnings(record=True, action="always") as caught:
        if way == "live metric":
            sim.observe(metric, every=1)
        elif way == "live rule":
            alerting.watch(sim, [rule])
        sim.run(until=3)
        sim.run(until=5)
        if way == "metric":
            sim.recording.series(metric, every=1)
        elif way == "rule":
            alerting.backtest(sim.recording, [rule])
    return [str(each.message) for each in caught]


@pytest.mark.parametrize("way", ["metric", "rule", "live metric", "live rule"])
@pytest.mark.parametrize(
    ("where", "meant"),
    [
        ({"outcome": "eror"}, "error"),
        ({"outcome": ["timeout", "failed"]}, "rejected"),
        ({"client": "byuers"}, "buyers"),
        ({"client": "Buyers"}, "buyers"),
        ({"outcome": "error", "client": "buyers"}, None),
        ({"client": "sellers"}, None),
    ],
)
def test_only_a_wrong_value_is_reported(way, where, meant):
    found = warnings_of(way, where)
    assert [repr(meant) in each for each in found] == [True] * (meant is not None)
