"""Own times and the order of calls, on requests written by hand."""

import pytest

from foundation_lab.learning.plans import build_plans
from foundation_lab.learning.policies import Policy
from tests.learning.by_hand import MS, plans, request, sequence, snapshot


def call(name, start, end, **more):
    return request(start, end, f"{name}.get", **more)


def caller(*calls, end=100, **more):
    return request(0, end, "api.get", *calls, **more)


def outline(plan):
    """Return own milliseconds and stages in turn; a stage as ``a|bc`` for a beside b and c."""
    found = [plan.works[0] / MS]
    for shape, work in zip(plan.shapes, plan.works[1:], strict=True):
        found += ["|".join("".join(target[0] for target in each) for each in shape), work / MS]
    return found


def only_call(each, **policy):
    options = {"retry": None, "timeout": None, "ignore_errors": False, "background": False}
    (plan,) = build_plans([each], {"a.get": Policy(**options | policy)})
    ((found,),) = plan.stages[0]
    return plan, found


def test_own_times_lie_between_the_calls_and_begin_after_the_wait():
    each = caller(call("a", 10, 20), call("b", 23, 60), begin=4)
    before = snapshot([each, *each.calls])
    assert outline(plans(each)[0]) == [6, "a", 3, "b", 40]
    assert snapshot([each, *each.calls]) == before


def test_branches_have_their_own_work_and_are_sorted_by_target():
    calls = call("z", 10, 80), call("b", 12, 20), call("c", 13, 30), call("d", 35, 50)
    (plan,) = plans(caller(*calls, call("e", 81, 90)))
    assert outline(plan) == [10, "b|cd|z", 1, "e", 10]
    assert [[c.work / MS for c in each] for each in plan.stages[0]] == [[2], [3, 5], [0]]


@pytest.mark.parametrize(
    ("overlaps", "others", "is_parallel"),
    [(3, 1, True), (2, 1, False), (4, 75, True), (4, 76, False)],
)
def test_quick_call_is_parallel_if_it_overlaps_in_more_than_5_percent(
    overlaps, others, is_parallel
):
    slow = [caller(call("a", 0, 9), call("b", 5, 20)) for _ in range(overlaps)]
    quick = [caller(call("b", 0, 1), call("a", 5, 20)) for _ in range(others)]
    quick_first = [caller(call("a", 0, 1), call("b", 5, 20)) for _ in range(others)]
    assert len(plans(*slow, *quick_first)[-1].stages) == (1 if is_parallel else 2)
    assert len(plans(*slow, *quick)[-1].stages) == (1 if overlaps > 2 else 2)


@pytest.mark.parametrize(("first", "stages"), [((0, 5), 2), ((5, 5), 1), ((0, 4), 1)])
def test_call_at_the_very_end_of_a_stage_has_waited_for_it(first, stages):
    slow = [caller(call("a", 0, 9), call("b", 5, 20)) for _ in range(3)]
    assert len(plans(*slow, caller(call("a", *first), call("b", 5, 20)))[-1].stages) == stages


def test_calls_that_touch_do_not_overlap():
    touching = [caller(call("a", 0, 5), call("b", 5, 20)) for _ in range(3)]
    assert len(plans(*touching, sequence("a", 1, "b"))[-1].stages) == 2


def test_calls_to_one_target_are_told_apart_by_position_and_number():
    (plan,) = plans(sequence("a", "b", "a"))
    labels = [stage[0][0].label for stage in plan.stages]
    assert labels == [("a.get", 1, 2), ("b.get", 1, 1), ("a.get", 2, 2)]


@pytest.mark.parametrize(
    ("times", "policy", "expected"),
    [
        ({"sent": 17, "received": 35}, {}, (17, 35, 8)),
        ({"sent": 17, "received": 35}, {"background": True}, (17, 17, 0)),
        ({"sent": 2, "received": 130}, {}, (5, 100, 85)),
        ({"sent": 22, "received": 25}, {}, (22, 25, 0)),
    ],
)
def test_network_is_the_wait_of_the_caller_without_the_time_of_the_callee(times, policy, expected):
    _, found = only_call(caller(call("a", 20, 30, **times), begin=5), **policy)
    assert (found.sent / MS, found.received / MS, found.network / MS) == expected


def test_retried_call_lasts_from_its_first_attempt_to_its_last():
    attempts = [call("a", 10, 20, outcome="error"), call("a", 31, 40, sent=30)]
    plan, found = only_call(caller(*attempts), retry={"max_attempts": 2})
    assert (outline(plan), found.network / MS, found.attempts) == ([10, "a", 60], 1, attempts)


@pytest.mark.parametrize(
    ("of_call", "of_request", "policy", "fails"),
    [
        ("ok", {}, {}, False),
        ("ok", {"outcome": "error"}, {}, True),
        ("ok", {"outcome": "error", "answer": "ok"}, {}, True),
        ("ok", {"outcome": "cancelled"}, {}, False),
        ("ok", {"answer": "error"}, {}, True),
        ("ok", {"answer": "timeout"}, {}, False),
        ("error", {"answer": "error"}, {}, True),
        ("error", {"outcome": "error"}, {}, False),
        ("error", {"outcome": "error"}, {"ignore_errors": True}, True),
    ],
)
def test_request_fails_by_itself_if_no_call_explains_it(of_call, of_request, policy, fails):
    plan, _ = only_call(caller(call("a", 1, 2, outcome=of_call), **of_request), **policy)
    assert plan.fails == fails


def test_plans_that_a_failed_call_ended_continue_like_complete_ones_in_turn():
    short = [caller(call("a", 1, 11, outcome="error"), end=50, outcome="error") for _ in range(3)]
    complete = (
        sequence(7, "b", 7),
        sequence(2, "a", 3, "b", 4),
        sequence(5, "a", 6, outcome="error"),
    )
    found = [outline(each) for each in plans(*short, *complete)]
    assert found[:3] == [[1, "a", 3, "b", 4], [1, "a", 6], [1, "a", 3, "b", 4]]
    assert found[3:] == [[7, "b", 7], [2, "a", 3, "b", 4], [5, "a", 6]]


@pytest.mark.parametrize(
    ("worked", "expected"), [(4, [4, "a", 1]), (5, [8, "b", 2]), (12, [15, "a", 1])]
)
def test_cancelled_work_would_have_taken_at_least_as_long(worked, expected):
    cancelled = sequence(worked, outcome="cancelled")
    assert outline(plans(cancelled, sequence(4, "a", 1), sequence(8, "b", 2))[0]) == expected


def test_short_plan_without_a_complete_one_keeps_its_times():
    failed = caller(call("a", 1, 11, outcome="error"), end=19, outcome="error")
    assert outline(plans(failed)[0]) == [1, "a", 8]
    assert outline(plans(sequence(8, outcome="cancelled"))[0]) == [10]


def test_only_50_complete_plans_are_tried_as_a_continuation():
    quick = [sequence(1, "a") for _ in range(51)]
    cancelled, slow = sequence(8, outcome="cancelled"), sequence(20, "b")
    assert outline(plans(cancelled, *quick[:49], slow)[0]) == [20, "b", 0]
    assert outline(plans(cancelled, *quick, slow)[0]) == [10, "a", 0]


@pytest.mark.parametrize(("most_pairs", "stages"), [(13, 1), (12, 2)])
def test_of_too_many_pairs_those_of_every_second_request_are_compared(
    most_pairs, stages, monkeypatch
):
    monkeypatch.setattr("foundation_lab.learning.plans._MAX_PAIRS", most_pairs)
    requests = []
    for _ in range(3):
        requests += [sequence("a", 1, "b"), caller(call("a", 0, 9), call("b", 5, 20))]
    assert len(plans(*requests)[0].stages) == stages


def test_overlap_of_a_nanosecond_is_a_rounding_error():
    rounded = [caller(call("a", 0, 5.000001), call("b", 5, 20)) for _ in range(3)]
    assert outline(plans(*rounded, sequence("a", 1, "b"))[-1]) == [0, "a", 1, "b", 0]
    beside_a_third = caller(call("c", 0, 50), *rounded[0].calls)
    assert outline(plans(beside_a_third)[0]) == [0, "ab|c", 50]
