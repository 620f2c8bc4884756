"""A figure meets a limit only if its run supports it."""

import pytest

from foundation_lab.recording.schema import Defect
from foundation_lab.recording.work.overdue import OpenWork
from foundation_lab.summary.judge import Reading, judge
from foundation_lab.summary.measures import Latency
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
