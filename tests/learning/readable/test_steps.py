"""The readable steps of plans that are written by hand."""

import json

import numpy as np
import pytest

from foundation_lab.learning.readable.steps import _differs, _first_cut, describe_plans
from tests.learning.by_hand import MS, plans, request, sequence

CALLS = {f"{name}.get": name for name in "abcdefg"}


def many(count, *steps, **more):
    return [sequence(*steps, **more) for _ in range(count)]


def steps(*requests, calls=CALLS, kinds=99):
    """Return the steps with rounded numbers."""
    text = json.dumps(describe_plans(plans(*requests), calls, kinds).steps)
    return json.loads(text, parse_float=lambda each: round(float(each), 8))


def work(milliseconds, **more):
    return {"work": milliseconds / 1000, **more}


def choose(*ways):
    return {"choose": [{"weight": weight, "steps": own} for weight, own in ways]}


def test_sequence_keeps_its_order_and_own_times():
    assert steps(sequence(1, "a", "b", 2, "c", 3)) == [work(1), "a", "b", work(2), "c", work(3)]


def test_loop_shares_the_work_between_its_calls_among_all_rounds():
    loop = {"steps": ["a", work(2)], "repeat": 3}
    assert steps(sequence(1, "a", 3, "a", 3, "a", 5)) == [work(1), loop, work(5)]
    assert steps(sequence("a", "a")) == [{"call": "a", "repeat": 2}]


def test_options_join_those_of_a_call():
    calls = {"a.get": {"call": ["a"], "ignore_errors": True, "background": True}}
    assert steps(sequence("a", "a"), calls=calls) == [calls["a.get"] | {"repeat": 2}]


def test_equal_branches_are_a_fan_out_beside_the_others():
    calls = [request(0, 50, "a.get"), request(0, 50, "a.get"), request(1, 10, "b.get", sent=0)]
    root = request(0, 50, "api.get", *calls, request(14, 20, "c.get"))
    branches = [{"call": "a", "fan_out": 2}, [{"delay": 0.001}, "b", work(4), "c"]]
    assert steps(root) == [{"parallel": branches}]


@pytest.mark.parametrize(
    ("requests", "expected"),
    [
        (many(1, 0.0001), [{"work": 1e-7}]),
        (many(1, 0.000099), []),
        (many(98, 5) + many(2, 0), [work(5, chance=0.98)]),
        (many(99, 5) + many(1, 0), [work(5)]),
    ],
)
def test_tiny_times_are_left_out_and_rare_ones_get_a_chance(requests, expected):
    assert steps(*requests) == expected


@pytest.mark.parametrize(("deviation", "is_constant"), [(0.49, True), (0.51, False)])
def test_time_is_constant_if_it_varies_by_half_a_percent_of_the_request(deviation, is_constant):
    requests = [sequence(1 + each * deviation, "a", 89) for each in (-1, 1)]
    for each in requests:
        each.start -= 500 * MS  # a wait, which does not count
    assert (steps(*requests)[0] == work(1)) == is_constant


def test_steps_with_quantiles_keep_the_times_and_traces_of_original_plans():
    requests = [sequence(5, "b"), sequence(0, "a"), sequence(20, "a"), sequence(40, "a")]
    found = describe_plans(plans(*requests, sequence(9, "a", "b")), CALLS, 1)
    (own,) = found.own
    assert own.step is found.steps[0]
    assert (own.traces.tolist(), (own.times / MS).tolist()) == ([2, 3], [20, 40])


def test_failures_like_the_successes_are_an_error_rate():
    requests = many(30, 5, "a") + many(10, 5, "a", outcome="error")
    assert steps(*requests) == [work(5), "a", {"error_rate": 0.25}]


@pytest.mark.parametrize(("failure", "own"), [((1, "a"), [work(1), "a"]), ((5,), [work(5)])])
def test_failures_with_other_work_or_calls_are_a_kind_of_their_own(failure, own):
    requests = many(10, 5, "a") + many(30, *failure, outcome="error")
    assert steps(*requests) == [choose((0.75, [*own, {"error_rate": 1}]), (0.25, [work(5), "a"]))]


def test_quantiles_of_both_successes_and_failures_are_known():
    good = [sequence(100 + n) for n in range(20)]
    bad = [sequence(1 + n / 4, outcome="error") for n in range(10)]
    assert [len(own.times) for own in describe_plans(plans(*good, *bad), CALLS, 9).own] == [20, 10]


def test_independent_calls_are_steps_with_chances_and_share_the_work_between_them():
    requests = [*many(10, 1, "a", 2, "b", 3), *many(30, 1, "a", 2), *many(10, 2, "b", 3)]
    requests += many(30, 2)
    assert steps(*requests) == [
        {"steps": [work(1), "a"], "chance": 0.5},
        work(2),
        {"steps": ["b", work(3)], "chance": 0.25},
    ]


def test_calls_that_exclude_each_other_are_a_choice_after_their_common_work():
    requests = many(10, 1, "a", 2) + many(30, 1, "b", 2)
    assert steps(*requests) == [work(1), choose((0.75, "b"), (0.25, "a")), work(2)]


def test_work_that_depends_on_the_choice_stays_within_it():
    requests = many(10, 1, "a", 2) + many(30, 5, "b", 7)
    ways = (0.75, [work(5), "b", work(7)]), (0.25, [work(1), "a", work(2)])
    assert steps(*requests) == [choose(*ways)]


@pytest.mark.parametrize(("last_calls", "is_joined"), [("bc", True), ("bcd", False)])
def test_time_that_depends_on_both_sides_joins_up_to_six_kinds(last_calls, is_joined):
    requests = many(40, "a", 10) + many(40, 1)
    for name in last_calls:
        requests += many(40, "a", 20, name) + many(40, 10, name)
    assert (len(steps(*requests)) == 1) == is_joined


def pair(correlation, rows):
    """Return two columns, each true in half of the rows, with a correlation."""
    same = round(rows * (1 + correlation) / 4)
    counts = [same, rows // 2 - same, rows // 2 - same, same]
    return np.repeat([[True, True], [True, False], [False, True], [False, False]], counts, axis=0)


@pytest.mark.parametrize(
    ("correlation", "rows", "cut"),
    [
        (0.17, 400, 1),
        (0.18, 400, 2),
        (-0.18, 400, 2),
        (0.076, 10_000, 1),
        (0.084, 10_000, 2),
        (0.5, 16, 1),
        (2 / 3, 24, 2),
    ],
)
def test_columns_are_independent_below_a_correlation_that_depends_on_the_sample(
    correlation, rows, cut
):
    assert _first_cut(pair(correlation, rows)) == cut


def test_weak_correlations_with_many_columns_add_up():
    random = np.random.default_rng(1)
    has = random.random((20_000, 12)) < 0.5 + random.choice([-0.11, 0.11], (20_000, 1))
    assert np.corrcoef(has.T)[0, 1:].max() < 0.08
    assert _first_cut(has) == 12


def test_correlations_that_cancel_out_are_a_dependence():
    first = np.arange(100) % 2 == 0
    assert _first_cut(np.c_[first, first, ~first]) == 3


@pytest.mark.parametrize(
    ("some", "others", "differs"),
    [
        ([100] * 50, [111] * 50, True),
        ([100] * 50, [110] * 50, False),  # less than a tenth of the mean
        ([100] * 5, [900] * 5, True),  # 2 standard deviations, and 3 standard errors are 1.9
        ([100] * 4, [900] * 4, False),
        ([1] * 5400 + [99] * 4600, [1] * 4600 + [99] * 5400, True),  # 0.16 standard deviations
        ([1] * 5350 + [99] * 4650, [1] * 4650 + [99] * 5350, False),
        ([100] * 5, [], False),
        ([], [100] * 5, False),
    ],
)
def test_times_differ_if_the_difference_is_sure_and_marked(some, others, differs):
    chosen = np.arange(len(some + others)) < len(some)
    assert _differs(np.array(some + others) * MS, chosen) == differs
