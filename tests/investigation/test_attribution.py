"""What a service is blamed for, in which words, and when a callee takes the blame from it."""

import math

import polars as pl
import pytest

from foundation_lab.investigation.attribution import (
    Ranking,
    _join,
    _Suspect,
    _transit_owners,
)
from foundation_lab.investigation.result import NO_SLOWER_ON_AVERAGE


@pytest.mark.parametrize(
    ("of_caller", "of_callee", "is_the_callers"),
    [
        pytest.param(0.05, 0.0, True, id="all connections of the caller are slower"),
        pytest.param(0.0, 0.05, False, id="all connections of the callee are slower"),
        pytest.param(0.001, 0.0, False, id="another of the caller is hardly slower"),
        pytest.param(0.03, 0.05, False, id="another of the callee is slower still"),
    ],
)
def test_transit_is_the_callers_only_if_its_other_connections_suffer_most(
    of_caller, of_callee, is_the_callers
):
    added = {("web", "cart"): 0.05, ("web", "stock"): of_caller, ("cart", "db"): of_callee}
    rows = [(*pair, False, 0.002) for pair in added]
    rows += [(*pair, True, 0.002 + seconds) for pair, seconds in added.items()]
    calls = pl.DataFrame(rows, ["service", "callee", "is_during", "self_time"], orient="row")
    assert (("web", "cart", "web") in _transit_owners(calls).rows()) == is_the_callers


USUAL = {
    **dict.fromkeys(("len", "timed", "calls"), 100),
    **dict.fromkeys(("backlog", "checkout", "outbound", "closing", "transit"), 0.0),
    **dict.fromkeys(("factor", "impact", "factor_variance", "impact_variance"), 0.0),
    **dict.fromkeys(("failed", "failed_share", "unanswered", "autocorrelation"), 0.0),
    **dict.fromkeys(("self_time", "usual", "concurrency"), 1.0),
    **dict.fromkeys(("is_model", "is_gate"), False),
}
"""The figures of a service that works for a second on each request."""


def suspect(added=0.0, **changed):
    """Return a service whose requests take so many seconds longer, without any noise."""
    slower = {"self_time": 1 + added} | dict.fromkeys(("factor", "impact"), math.log1p(added))
    before = {f"{name}_before": value for name, value in USUAL.items()}
    return _Suspect(USUAL | before | slower | changed, services=1)


def test_cost_of_time_is_the_geometric_mean_of_what_lies_beyond_two_standard_errors():
    noisy = {"factor_variance": 1.0, "impact_variance_before": 4.0}  # The errors are 0.1 and 0.2.
    assert suspect(factor=4.2, impact=1.4, **noisy).cost == pytest.approx(2)
    unclear = suspect(factor=0.2, impact=1.4, **noisy)
    assert (unclear.cost, unclear.slower, unclear.is_certain) == (0, 0, False)


def test_time_counts_only_with_three_timed_requests_in_each_period():
    assert suspect(1, timed=3).cost == pytest.approx(math.log(2))
    for few in (suspect(1, timed=2), suspect(1, timed_before=2, autocorrelation=0.9)):
        assert (few.cost, few.added("self_time"), few.has_queue, few.is_certain) == (0, 0, 0, 0)


def test_unanswered_calls_have_their_part_of_the_cost_of_errors():
    failing = suspect(failed=0.4, unanswered=0.1)
    assert (failing.is_certain, failing.unanswered) == (True, pytest.approx(failing.cost / 4))
    by_chance = suspect(failed=0.01, unanswered=0.01)
    assert (by_chance.cost, by_chance.failing, by_chance.unanswered) == (0, 0, 0)


@pytest.mark.parametrize(
    ("made", "only_waited", "work"),
    [
        (suspect(4), False, 0),
        (suspect(4, transit=2, closing=1), False, 1),
        (suspect(4, transit=1, backlog=1, checkout=0.5), True, 1.5),
        (suspect(0.5, transit=0.375), True, 0.125),
        (suspect(4, autocorrelation=0.5), False, 0),
        (suspect(4, autocorrelation=0.51), True, 0),
    ],
)
def test_waiting_is_told_from_work(made, only_waited, work):
    assert (made.only_waited, made.added_work) == (only_waited, work)


QUEUE = {"autocorrelation": 0.9}


@pytest.mark.parametrize(
    ("callee", "caller", "expected"),
    [
        pytest.param(suspect(1), suspect(2), True, id="twice the callee's time"),
        pytest.param(suspect(1), suspect(2.1), False, id="far more without a queue"),
        pytest.param(suspect(1), suspect(9, **QUEUE), True, id="far more in a queue"),
        pytest.param(suspect(1), suspect(9, closing=1, **QUEUE), False, id="own work as well"),
        pytest.param(suspect(1), suspect(9, failed=0.5), True, id="far more and failing"),
        pytest.param(suspect(1), suspect(9, is_gate=True), True, id="a gate"),
        pytest.param(suspect(failed=0.5), suspect(9), True, id="errors"),
        pytest.param(suspect(0.3), suspect(is_gate=True), False, id="hardly slower"),
        pytest.param(suspect(0.31), suspect(0.5), True, id="noticeably slower"),
        pytest.param(suspect(3), suspect(3, usual=10), False, id="a small part of the caller"),
        pytest.param(suspect(3), suspect(usual=10, timed=2), True, id="an untimed caller"),
        pytest.param(suspect(0.25, factor=1), suspect(usual=None), True, id="no usual time"),
        pytest.param(suspect(1, concurrency=0.5), suspect(1), False, id="mostly idle"),
        pytest.param(suspect(1, concurrency=0.6), suspect(1), True, id="mostly busy"),
        pytest.param(suspect(1, concurrency=0.1), suspect(0.9), True, id="slower than the caller"),
        pytest.param(suspect(1), suspect(9, checkout=8.5), True, id="it filled the pool"),
        pytest.param(suspect(1), suspect(9, checkout=8, **QUEUE), False, id="the caller did"),
        pytest.param(suspect(1), suspect(2, checkout=1), True, id="half at the pool"),
        pytest.param(suspect(0.125), suspect(1, checkout=1), True, id="all at the pool"),
        pytest.param(suspect(0.125), suspect(checkout=1), False, id="no slower for the pool"),
        pytest.param(suspect(1, failed=0.5), suspect(9, checkout=5), True, id="errors at a pool"),
    ],
)
def test_callee_explains_its_caller_if_it_fails_or_holds_it_up(callee, caller, expected):
    assert callee.explains(caller) == expected


@pytest.mark.parametrize(
    ("changed", "reason"),
    [
        ({}, "it took 11 s per request instead of 1 s"),
        ({"backlog": 5, "checkout": 5, "transit": 5}, "it took 11 s per request instead of 1 s"),
        ({"calls": 101}, "it took 11 s per request instead of 1 s"),
        ({"calls": 300}, "its calls together took 11 s per request instead of 1 s"),
        ({"is_model": True}, "it took 11 s per request instead of 1 s"),
        ({"is_model": True, "calls": 101}, "its calls together took 11 s per request instead of"),
        ({"self_time": 0.9}, NO_SLOWER_ON_AVERAGE),
        ({"backlog": 6}, "it fell behind, so its messages waited 6 s instead of 0"),
        ({"checkout": 6}, "a request waited 6 s for a pooled connection instead of 0"),
        ({"transit": 10, "outbound": 9}, "a request spent 10 s instead of 0 s in transit"),
        ({"transit": 10, "outbound": 8} | QUEUE, "a request spent 10 s instead of 0 s in transit"),
        ({"transit": 10, "outbound": 9} | QUEUE, "requests waited 9 s longer before it began them"),
    ],
)
def test_reason_says_where_more_than_half_of_the_added_time_went(changed, reason):
    assert _join(suspect(10, **changed).reasons).startswith(reason)


@pytest.mark.parametrize(
    ("changed", "shares"),
    [
        ({"failed_share": 0.2}, "20 % of its requests instead of 0 %"),
        ({"failed_share": 0.2, "is_model": True}, "20 % of its calls instead of 0 %"),
        ({"failed_share": None}, "50 % of the requests that reached it instead of 0 %"),
        (
            {"failed_share": 0.2, "failed_share_before": 0.2},
            "50 % of the requests that reached it instead of 0 %",
        ),
    ],
)
def test_errors_are_stated_per_call_unless_it_is_only_called_more_often(changed, shares):
    assert _join(suspect(failed=0.5, **changed).reasons) == f"it failed in {shares}"


def test_second_reason_needs_more_than_a_tenth_of_the_first_ones_cost():
    assert _join([(1.1, "b"), (10, "a"), (1.05, "c")]) == "a, and b"
    assert [_join([(1, "b"), (10, "a")]), _join([(0, "a")]), _join([])] == ["a", None, None]


def ranking(*costs, ambiguous=0.0, is_certain=True):
    columns = {"service": [*"abc"][: len(costs)], "cost": map(float, costs)}
    return Ranking(pl.DataFrame(columns).with_columns(ambiguous=ambiguous, is_certain=is_certain))


@pytest.mark.parametrize(
    ("made", "expected"),
    [
        (ranking(0, 0), (None, False, False)),
        (ranking(math.log(1.15)), ("a", False, False)),
        (ranking(math.log(1.16)), ("a", True, True)),
        (ranking(2, 1), ("a", True, False)),
        (ranking(2.1, 1, 1), ("a", True, True)),
        (ranking(3, 1, ambiguous=1.0), ("a", True, False)),
        (ranking(3, 1, ambiguous=0.75), ("a", True, True)),
        (ranking(3, 1, is_certain=False), ("a", True, False)),
    ],
)
def test_cause_is_clear_if_its_measured_cost_is_large_and_twice_the_next(made, expected):
    assert (made.service, made.is_large, made.is_clear) == expected
