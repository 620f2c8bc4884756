"""The sentences on trends and on sessions, for drifts and events that are written by hand."""

import re

import numpy as np
import polars as pl
import pytest

from foundation_lab import (
    Backend,
    Simulation,
    Workload,
    poisson,
)
from foundation_lab.analytics.series.latency_drift import Drift
from foundation_lab.reporting.documents.patterns import patterns
from foundation_lab.reporting.views.evidence import Evidence
from foundation_lab.telemetry import events
from tests.reporting.worlds import play


def test_trend_says_what_it_leaves_out():
    sim = Simulation(seed=1)
    Workload(sim, "web", poisson(5), Backend(sim, "db", service_time=0.1).request)
    sim.run(until=2)
    evidence = Evidence(sim.recording)
    evidence.drift, evidence.hidden_drifts = Drift(pl.DataFrame(), 0.1, 0.05, object()), {}
    evidence.passing_periods = [(0, 1)]
    expected = "Apart from the faults, latency fell from about 100 ms to 50 ms, but not evenly."
    assert dict(patterns(evidence))["Trend"] == expected


@pytest.mark.parametrize("do_losses_delay", [True, False])
def test_sessions_are_compared_with_their_lost_messages(do_losses_delay):
    dice, script, c = np.random.default_rng(1), [], events.coordination
    for number, lost in enumerate(dice.integers(0, 3, 60).tolist()):
        name, start, took = f"s{number}", 5 * number, 1 + dice.random() + lost * do_losses_delay
        script += [(start, c.PeerStarted(name, "probe", "ada", ()))]
        for route in ((name, f"{name}-{each}", "ada", "bela", "ping") for each in range(lost)):
            script += [(start, c.MessageSent(*route)), (start, c.MessageDropped(*route, "loss"))]
        answer = (name, f"{name}-answer", "bela", "ada", "pong")
        script += [(start, c.MessageSent(*answer)), (start, c.MessageHandled(*answer, 0.0, 0))]
        script += [(start + took, c.PeerCompleted(name, "up", took))]
    found = dict(patterns(Evidence(play(script, until=300))))["Correlations"]
    linked = "The latency of probe goes with the losses of agent messages (0."
    assert found.startswith(linked if do_losses_delay else "No series goes with")


def patterns_of(durations, outcome="ok"):
    """Return the sentences on requests that end one second apart."""
    ends = [events.request.Finished("web", outcome, None, each) for each in durations]
    return dict(patterns(Evidence(play(enumerate(ends, 1), until=len(ends) + 1))))


def test_percentiles_are_interpolated_and_two_requests_show_no_anomaly():
    found = patterns_of([0.1, 0.2])
    assert re.findall(r"(\d+) ms", found["Percentiles"]) == ["150", "190", "195", "199", "200"]
    assert "too few" in found["Anomalies"]
    assert patterns_of([0.1], "error")["Percentiles"].startswith("No successful")


def test_the_largest_anomaly_is_named_first():
    durations = np.random.default_rng(1).uniform(0.01, 0.012, 400)
    durations[100:120] = durations[250:300] = 0.9
    starts = re.findall(r"from (\d+)", patterns_of(durations.tolist())["Anomalies"])
    assert starts == ["250", "100"]


def test_a_steady_rise_by_a_tenth_is_a_trend():
    assert " rose " in patterns_of(np.linspace(0.1, 0.11, 200).tolist())["Trend"]
