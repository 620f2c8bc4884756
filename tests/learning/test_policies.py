"""Retries, time limits, ignored errors and background calls, on requests written by hand."""

import pytest

from foundation_lab.learning.policies import Policy, group_attempts, infer_policies
from tests.learning.by_hand import request


def db(start, end, outcome="ok", **more):
    return request(start, end, "db.get", outcome=outcome, **more)


def caller(*calls, outcome="ok", end=1000):
    return request(0, end, "api.get", *calls, outcome=outcome)


def policy(*callers):
    return infer_policies(list(callers))["db.get"]


def retried(*pauses):
    """Return a request whose call of 10 ms fails, and is repeated after each pause."""
    calls, now = [], 0
    for pause in pauses:
        calls.append(db(now, now + 10, "error"))
        now += 10 + pause
    return caller(*calls, db(now, now + 10))


def test_plain_calls_have_no_policy():
    plain = Policy(None, None, ignore_errors=False, background=False)
    assert policy(caller(db(0, 10), db(10, 20))) == plain


def test_attempt_follows_a_failed_call_to_the_same_target():
    failed, beside, other = db(0, 10, "error"), db(9, 12), request(10, 11, "mail.get")
    again, later = db(10, 20), db(20, 30)
    calls = caller(failed, beside, other, again, later)
    assert group_attempts(calls) == [[failed, again], [beside], [other], [later]]
    without_retry = {"db.get": policy(caller(db(0, 1)))}
    assert len(group_attempts(calls, without_retry)) == 5


@pytest.mark.parametrize(
    ("pauses", "backoff"),
    [
        ([20], {"kind": "fixed", "seconds": 0.02}),
        ([0, 30], {"kind": "fixed", "seconds": 0.015}),
        ([100, 128], {"kind": "fixed", "seconds": 0.114}),
        ([100, 132, 500], {"kind": "exponential", "base": 0.1, "factor": 1.32}),
    ],
)
def test_retry_has_the_most_attempts_and_the_recorded_pauses(pauses, backoff):
    retry = policy(retried(*pauses), caller(db(0, 10))).retry
    assert retry == {"max_attempts": len(pauses) + 1, "backoff": pytest.approx(backoff)}


def test_attempts_are_the_most_that_any_call_made():
    assert policy(retried(1), retried(1, 1, 1)).retry["max_attempts"] == 4


@pytest.mark.parametrize(
    ("repeated", "answer", "has_retry"),
    [(1, "error", False), (2, "error", True), (1, "timeout", True)],
)
def test_retry_needs_more_repeated_errors_than_final_ones(repeated, answer, has_retry):
    final = caller(db(0, 10, answer), outcome="error")
    assert bool(policy(*(retried(1) for _ in range(repeated)), final).retry) == has_retry


@pytest.mark.parametrize(
    ("successes", "outcome", "has_retry"), [(2, "ok", False), (2, "error", True), (1, "ok", True)]
)
def test_loop_that_ignores_errors_is_not_a_retry(successes, outcome, has_retry):
    loop = [db(n, n + 1, "error" if n % 2 == 0 else "ok") for n in range(4)]
    others = [db(n, n + 1) for n in range(successes)]
    last_fails = caller(*others, db(9, 10, "error"), outcome=outcome)
    assert bool(policy(caller(*loop), last_fails).retry) == has_retry


@pytest.mark.parametrize(
    ("given_up", "succeeded", "limit"),
    [
        ([100, 100, 100], 50, 0.1),
        ([100, 100], 50, None),
        ([98.1, 100, 101.9], 50, 0.1),
        ([100, 100, 102.1], 50, None),
        ([100, 100, 100], 102, 0.1),
        ([100, 100, 100], 103, None),
        ([100, 100, 100, 20, 20, 20, 20], 50, 0.1),
        ([60, 70, 100, 100, 100, 150], 50, 0.1),
        ([60, 70, 100, 100, 100, 150, 160], 50, None),
        ([0, 0, 0], 0, None),
    ],
)
@pytest.mark.parametrize("answer", ["timeout", "cancelled"])
def test_time_limit_is_where_most_attempts_were_given_up(given_up, succeeded, limit, answer):
    calls = [db(6, 500, sent=5, received=5 + each, answer=answer) for each in given_up]
    found = policy(*map(caller, [*calls, db(0, succeeded), db(0, 0), db(0, 900, "error")])).timeout
    assert found == (limit and pytest.approx(limit))


@pytest.mark.parametrize(("outcomes", "ignores"), [("ok ok error", True), ("ok error", False)])
def test_errors_are_ignored_if_most_callers_succeed_all_the_same(outcomes, ignores):
    callers = [caller(db(0, 10, "error"), outcome=each) for each in outcomes.split()]
    assert policy(*callers, caller(db(0, 1))).ignore_errors == ignores


def test_error_that_a_retry_cures_is_not_ignored():
    assert not policy(retried(1)).ignore_errors


def calls_ending(*ends):
    """Return requests that end at 100 ms, whose calls start at 0 and end at `ends`."""
    return [caller(db(0, each), end=100) for each in ends]


@pytest.mark.parametrize(
    ("callers", "in_background"),
    [
        ([caller(db(0, 1, is_detached=each)) for each in (True, True, False)], True),
        ([caller(db(0, 1, is_detached=each)) for each in (True, False)], False),
        (calls_ending(101, 101, 100), True),
        (calls_ending(101, 100), False),
        ([caller(db(0, 200), end=100, outcome="timeout")], False),
        (calls_ending(*[110] * 3, *[10] * 20), True),
        (calls_ending(*[110] * 2, *[10] * 20), False),
        (calls_ending(*[110] * 3, *[10] * 10), True),  # 3.2 standard errors longer
        (calls_ending(*[110] * 3, *[10] * 8), False),  # 2.8
        (calls_ending(*[110] * 3, *[91] * 8, *[10] * 99), True),
        (calls_ending(*[110] * 3, *[91] * 9, *[10] * 99), False),  # callers wait for them
        (calls_ending(*[110] * 3, *[89] * 9, *[10] * 99), True),
    ],
)
def test_call_is_in_the_background_if_callers_do_not_wait(callers, in_background):
    assert policy(*callers).background == in_background


def test_nanosecond_is_a_rounding_error():
    assert policy(retried(-0.000001)).retry["backoff"] == {"kind": "fixed", "seconds": 0}
    assert not policy(*calls_ending(100.000001)).background
