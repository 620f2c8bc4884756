"""The users with which `check` runs a model. The traces are ten requests at a steady rate."""

import pytest

from foundation_lab import lab
from tests.scenario.small import small

LOOP = "workloads={users: {kind: closed_loop, users: 4, think_time: 1, call: [db]}}"
OPEN = "workloads={users: {arrivals: {kind: constant, rate: 5}, call: [db.get]}}"
SERVER = "services.db={kind: server, endpoints: {get: 0.02}}"


@pytest.fixture(scope="module")
def traces():
    return lab.run(small(SERVER, OPEN), until=2)


def check(traces, *changes, **options):
    learned = "learned={format: 1, workloads: {users: {rate: 5, success: 1, p50: 1, p95: 1}}}"
    return lab.check(small(SERVER, learned, *changes), traces, seeds=1, workers=0, **options)


@pytest.mark.parametrize(
    ("options", "users"),
    [
        ({"users": 9}, 9),
        ({"overrides": "what_if.load=0.1"}, 1),
    ],
)
def test_closed_loop_runs_with_the_given_users_or_with_a_multiple_of_its_own(
    traces, options, users
):
    checked = check(traces, LOOP, "learned.likely_users=3", **options)
    assert (checked.users, checked.is_throttled) == (users, False)
    assert (list(checked.truth), checked.unknown) == (["users"], {})


@pytest.mark.parametrize(("likely_users", "is_throttled"), [("null", False), (3, True)])
def test_arrivals_are_throttled_if_they_looked_like_those_of_users(
    traces, likely_users, is_throttled
):
    checked = check(traces, OPEN, f"learned.likely_users={likely_users}")
    assert (checked.users, checked.is_throttled) == (None, is_throttled)


def test_open_workload_is_no_closed_loop_whatever_its_name(traces):
    with pytest.raises(ValueError, match="users=2, because 'small' was learned without"):
        check(traces, OPEN, users=2)
