"""Outcomes and results with chosen values, for which nothing is simulated."""

from types import SimpleNamespace

import numpy as np
from scipy import stats

from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.account import Client
from foundation_lab.analytics.streams.latency import Latency
from foundation_lab.experiments.sweep.results import Results, SettingRuns


def shifted(p_value, seed):
    """Return one of four values whose t-test against 0 has this p-value."""
    noise = np.array([-1, 1, -1, 1])
    return noise[seed] + stats.t.isf(p_value / 2, 3) * stats.sem(noise)


def results_of(*settings, chosen=()):
    """Return results from a list of outcomes for each setting."""
    runs = [
        SettingRuns(
            {"n": n},
            SimpleNamespace(takes_seed=True),
            list(range(len(outcomes))),
            dict(enumerate(outcomes)),
        )
        for n, outcomes in enumerate(settings)
    ]
    return Results("shop", runs, chosen=chosen)


def simulated(**figures):
    return Outcome(digest="d", figures={"success": 1.0, "in_flight": 0} | figures)


def client(name="web", *, ok=1000, error=0, in_flight=0, mean=0.1, **others):
    """Return the work of 100 seconds."""
    finished = ok + error
    counts = (finished + in_flight, finished, in_flight, ok, error, 0, 0, 0)
    latency = Latency(ok, mean, p99=mean)
    return Client(name, *counts, ok / finished, finished / 100, latency, **others)
