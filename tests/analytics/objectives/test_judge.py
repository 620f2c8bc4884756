"""A figure meets a limit only if its run supports it."""

import math

import pytest
from msgspec.structs import replace

from foundation_lab.analytics.objectives.judge import RunFigure, judge
from foundation_lab.analytics.objectives.verdicts import objectives_of_totals
from foundation_lab.analytics.streams.account import Client
from foundation_lab.analytics.streams.latency import Latency
from foundation_lab.recording.manifest.schema import Defect, Facts
from foundation_lab.units.values import Bounds

NEVER_ENDED = "too many requests never ended"


def work(started=200, ok=200, failed=0, **others):
    finished = ok + failed
    counts = (started, finished, started - finished, ok, failed, 0, 0, 0)
    return Client("web", *counts, 1, finished / 100, Latency(ok), **others)


@pytest.mark.parametrize(
    ("bounds", "at_least", "at_most", "verdict"),
    [
        ((5, 12), None, 12, "met"),
        ((5, 12), None, 11, "undecided"),
        ((5, 12), None, 5, "undecided"),
        ((5, 12), None, 4, "missed"),
        ((5, 12), 5, None, "met"),
        ((5, 12), 12, None, "undecided"),
        ((5, 12), 13, None, "missed"),
        ((5, 12), 7, 9, "undecided"),
        ((66, math.inf), None, 50, "missed"),
        ((66, math.inf), None, 1e9, "undecided"),
    ],
)
def test_a_limit_is_judged_at_both_bounds(bounds, at_least, at_most, verdict):
    met, _, undecided = judge(RunFigure(None, bounds=Bounds(*bounds)), at_least, at_most)
    assert (met, bool(undecided)) == (verdict == "met", verdict == "undecided")


def test_bounds_that_look_equal_still_deny_a_verdict_between_them():
    assert judge(RunFigure(0.9995, bounds=Bounds(0.9995, 1)), 0.9999, None).undecided


@pytest.mark.parametrize(
    ("requests", "quantile", "reason"),
    [
        (work(ok=198, stuck=2), 0.99, None),
        (work(ok=197, stuck=3), 0.99, NEVER_ENDED),
        (work(ok=199, stuck=1), 1, NEVER_ENDED),
        (work(ok=180, stuck=20), 0.5, None),
        (work(ok=179, stuck=21), 0, NEVER_ENDED),
        (work(ok=100), 0.5, None),
        (work(ok=99), 0.5, NEVER_ENDED),
        (work(started=12, ok=3), 0.5, None),
        (work(ok=20, failed=180), 0.5, None),
        (work(ok=10, failed=190), 0.5, "only 5 % succeeded"),
        (work(ok=199, stuck=1, standstill=60), None, "requests stopped finishing at 60 s"),
        (work(ok=10, stuck=190), None, None),
    ],
)
def test_figure_within_its_limit_needs_the_support_of_the_run(requests, quantile, reason):
    judgement = judge(RunFigure(0.5, requests, quantile=quantile), None, at_most=1)
    assert (judgement.met, judgement.undecided) == (reason is None, reason)


def test_a_miss_keeps_its_value_in_a_run_that_stood_still():
    requests = work(ok=100, stuck=100, standstill=60)
    reading = RunFigure(requests.success, requests, is_success=True)
    assert judge(reading, at_least=0.9, at_most=None) == (False, 0.5, None)


@pytest.mark.parametrize(("kind", "word"), [("bug", "defect"), ("violation", "rule")])
def test_a_run_with_a_defect_meets_no_limit(kind, word):
    judgement = judge(RunFigure(1, defects=[Defect(kind, "It broke.")]), 0, None)
    assert not judgement.met
    assert word in judgement.undecided


@pytest.mark.parametrize(
    ("requests", "reason"),
    [
        (work(started=13, ok=3), "never ended"),
        (work(ok=0), "no request finished"),
        (work(ok=0, failed=200), "none succeeded"),
    ],
)
def test_a_latency_that_is_missing_has_a_reason(requests, reason):
    assert reason in judge(RunFigure(None, requests, quantile=0.5), None, 1).undecided


def objective_on(requests, metric, **keys):
    scenario = {"objectives": [{"client": "web", "metric": metric, **keys}]}
    timed = replace(requests, latency=Latency(requests.ok, mean=1, p50=1, p95=1, p99=1, max=1))
    return objectives_of_totals(Facts(scenario=scenario), [timed])[0]


@pytest.mark.parametrize(
    ("metric", "tolerated"), [("mean", 20), ("p50", 20), ("p95", 10), ("p99", 2), ("max", 0)]
)
def test_an_objective_tolerates_the_stuck_work_that_lies_beyond_its_figure(metric, tolerated):
    runs = (work(ok=200 - count, stuck=count) for count in (tolerated, tolerated + 1))
    assert [objective_on(each, metric, at_most=2).met for each in runs] == [True, False]


def test_mostly_open_work_supports_a_throughput_but_no_success_rate():
    assert objective_on(work(ok=50), "throughput", at_least=0.4).met
    assert not objective_on(work(ok=50), "success", at_least=0.4).met


def test_a_missing_figure_and_a_period_have_their_own_reasons():
    facts = Facts(scenario={"objectives": [{"client": "web", "metric": "p50", "at_most": 1}]})
    assert "aggregates" in objectives_of_totals(facts, [work()])[0].undecided
    assert "keep: events" in objective_on(work(), "success", at_most=1, until=5).undecided
