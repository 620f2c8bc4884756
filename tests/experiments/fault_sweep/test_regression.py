"""The test that a fault sweep prints runs as it is pasted."""

from datetime import timedelta
from http import HTTPStatus
from pathlib import Path

import pytest
from scipy import stats

import foundation_lab as fl
from tests.experiments.fault_sweep.models import gate_of, raft, swept

SHORT = {"until": 12, "durations": [3], "at_most": {"p99": 1}}


def store(seed=1, client="web", service_time=0.05, extra=None):
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, f"{client} db", service_time=service_time)
    fl.Workload(sim, client, fl.constant_rate(4), db.request)
    return sim


def fails_by_its_assertion(found, **names):
    test = found.frame["test"][0]
    assert test in str(found)
    with pytest.raises(AssertionError):
        exec(test.replace("until=", "workers=0, progress=False, until="), names)


@pytest.mark.parametrize("client", ["GET /search?q=shoes", "token=refresh", "it's `web`\\"])
def test_with_any_name(client):
    def named(seed=1):
        return store(seed, client)

    fails_by_its_assertion(swept(named, fl.Pause(), **SHORT), named=named)


@pytest.mark.parametrize(
    ("delay", "code"),
    [
        (fl.exponential(3), "exponential(mean=3.0)"),
        (fl.shifted(2, fl.uniform(0, 1)), "uniform(low=0.0, high=1.0)"),
        (stats.gamma(2, scale=3), "stats.gamma(2, scale=3)"),
    ],
)
def test_with_a_distribution_in_a_fault(delay, code):
    found = swept(store, fl.Latency(delay=delay), **SHORT)
    assert code in found.frame["test"][0]
    fails_by_its_assertion(found)


def test_with_overrides_that_are_no_literals():
    extra = [{1, 2}, (float("inf"),), Path("a/b"), HTTPStatus.OK, fl.erlang(1, 2), raft]
    overrides = {"service_time": timedelta(milliseconds=50), "extra": extra}
    found = swept(store, fl.Pause(), overrides=overrides, **SHORT)
    fails_by_its_assertion(found)
    passed = {}
    gate_of(found, store=lambda seed, **given: passed.update(given) or store(seed))
    assert passed == overrides


@pytest.mark.parametrize("extra", [object(), {"api_key": "hunter2hunter2"}])
def test_overrides_without_code_or_with_a_secret_are_only_named(extra):
    found = swept(store, fl.Pause(), overrides={"extra": extra}, **SHORT)
    assert "# Define overrides as" in found.frame["test"][0]
    fails_by_its_assertion(found, overrides={"extra": extra})


def test_with_a_split():
    split = fl.Partition(groups=[["a"], ["b"], ["c"]])
    found = swept(raft, split, until=20, durations=[5], at_most={"leaderless.max": 3})
    assert found.frame["target"].to_list() == ["a | b | c"]
    assert found.recording(0).faults["service"].to_list() == ["a | b | c"]
    fails_by_its_assertion(found)
