"""A figure meets a limit only if its run supports it."""

import pytest
from msgspec.structs import replace

from foundation_lab.recording.schema import Defect, Facts
from foundation_lab.recording.work.overdue import OpenWork
from foundation_lab.summary.judge import Reading, judge
from foundation_lab.summary.measures import Latency
from foundation_lab.summary.objectives import objectives_of_totals
from foundation_lab.summary.requests import client_of

NEVER_ENDED = "too many requests never ended"


def work(started=200, ok=200, failed=0, **still_open):
    ended = {"finished": ok + failed, "ok": ok, "error": failed}
    return client_of("web", started, ended, Latency(), 100, open_work=OpenWork(**still_open))


@pytest.mark.parametrize(
    ("requests", "quantile", "reason"),
    [
        (work(ok=198, overdue=2), 0.99, None),
        (work(ok=197, overdue=3), 0.99, NEVER_ENDED),
        (work(ok=199, overdue=1), 1, NEVER_ENDED),
        (work(ok=180, overdue=20), 0.5, None),
        (work(ok=179, overdue=21), 0, NEVER_ENDED),
        (work(ok=180, doubtful=20), 0.5, None),
        (work(ok=179, doubtful=21), 0.5, NEVER_ENDED),
        (work(ok=100), 0.5, None),
        (work(ok=99), 0.5, NEVER_ENDED),
        (work(started=12, ok=3), 0.5, None),
        (work(ok=20, failed=180), 0.5, None),
        (work(ok=10, failed=190), 0.5, "only 5 % succeeded"),
        (work(ok=199, overdue=1, standstill=60), None, "requests stood still from 60 s"),
        (work(ok=10, overdue=190), None, None),
    ],
)
def test_figure_within_its_limit_needs_the_support_of_the_run(requests, quantile, reason):
    judgement = judge(Reading(0.5, requests, quantile=quantile), None, at_most=1)
    assert (judgement.met, judgement.undecided) == (reason is None, reason)


def test_a_miss_keeps_its_value_in_a_run_that_stood_still():
    requests = work(ok=100, overdue=100, standstill=60)
    reading = Reading(requests.success, requests, is_success=True)
    assert judge(reading, at_least=0.9, at_most=None) == (False, 0.5, None)


@pytest.mark.parametrize(("kind", "word"), [("bug", "bug"), ("violation", "rule")])
def test_a_run_with_a_defect_meets_no_limit(kind, word):
    judgement = judge(Reading(1, defects=[Defect(kind, "It broke.")]), 0, None)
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
    assert reason in judge(Reading(None, requests, quantile=0.5), None, 1).undecided


def objective_on(requests, metric, **limit):
    scenario = {"objectives": [{"client": "web", "metric": metric, **limit}]}
    timed = replace(requests, latency=Latency(mean=1, p50=1, p95=1, p99=1, max=1))
    return objectives_of_totals(Facts(scenario=scenario), [timed])[0]


@pytest.mark.parametrize(
    ("metric", "tolerated"), [("mean", 20), ("p50", 20), ("p95", 10), ("p99", 2), ("max", 0)]
)
def test_an_objective_tolerates_the_overdue_work_that_lies_beyond_its_figure(metric, tolerated):
    runs = (work(ok=200 - count, overdue=count) for count in (tolerated, tolerated + 1))
    assert [objective_on(each, metric, at_most=2).met for each in runs] == [True, False]


def test_mostly_open_work_supports_a_throughput_but_no_success_rate():
    assert objective_on(work(ok=50), "throughput", at_least=0.4).met
    assert not objective_on(work(ok=50), "success", at_least=0.4).met
