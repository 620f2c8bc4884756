"""The verdict on a sweep, word for word. With one seed, a difference of a fifth counts."""

import pytest

from foundation_lab.experiments.comparison.conclusion import conclusion, listed
from foundation_lab.experiments.comparison.verdicts import judge
from foundation_lab.experiments.outcome import Outcome
from tests.experiments.comparison.by_hand import costs, measured, over_n, results_of, served

CHANCE = " With one seed, this may be chance."


def verdict(results):
    return conclusion(results, judge(results, (), None))


def text(results):
    return verdict(results).text.removesuffix(CHANCE)


def plans(*outcomes):
    """Return results for the plans a, b, …, which have no order."""
    settings = [{"plan": name} for name in "abcdefgh"[: len(outcomes)]]
    return results_of(settings, [[each] for each in outcomes])


def test_one_setting_has_its_first_figures():
    assert verdict(over_n(served(0.9))) == (
        "The success rate is 90 %; the mean latency is 100 ms; the p99 latency is 500 ms.",
        False,
    )
    assert (
        text(over_n(measured(a=1, b=None, c=3, d=4, e=5, f=6))) == "a is 1; c is 3; d is 4; e is 5."
    )
    assert text(over_n(measured(a=None))) == ""


def test_a_list_never_ends_with_one_more():
    assert listed("abcde") == "a, b, c, d and e"
    assert listed("a") == "a"


def test_settings_without_values_are_not_compared():
    assert text(costs(None, None)) == "The settings have no values to compare."
    failed = verdict(over_n(Outcome("Broken"), Outcome("Broken")))
    assert failed == (
        (
            "2 of 2 runs failed, so there are no figures. The first error, with n=1 and seed "
            "0: Broken."
        ),
        True,
    )


def test_settings_that_differ_in_several_respects_get_their_extremes_unless_they_are_two():
    settings = [{"a": 1, "b": 1}, {"a": 2, "b": 2}, {"a": 1, "b": 2}]
    outcomes = [[measured(cost=cost)] for cost in (1, 2, 3)]
    extremes = "cost ranges from 1 with (a=1, b=1) to 3 with (a=1, b=2)."
    assert verdict(results_of(settings, outcomes)) == (
        f"{extremes} With one seed, this may be chance.",
        False,
    )
    assert (
        text(results_of(settings[:2], outcomes[:2]))
        == "cost is 1 with (a=1, b=1), and higher with (a=2, b=2) (2)."
    )


def test_variants_are_compared_although_other_values_differ_too():
    settings = [{"variant": name, "a": a} for name, a in ((None, 1), ("x", 2), ("y", 3))]
    assert (
        text(results_of(settings, [[measured(cost=cost)] for cost in (1, 2, 1)]))
        == "cost is 1 with (baseline, a=1), and higher with (x, a=2) (2)."
    )


def test_own_measure_names_the_farthest_settings_first():
    assert text(plans(*(measured(cost=cost) for cost in (1, 1.5, 3, 1.1, 0.5)))) == (
        "cost is 1 with plan=a, and higher with plan=c (3) and plan=b (1.5), but lower with "
        "plan=e (0.5)."
    )
    assert text(plans(measured(cost=10), measured(cost=11))) == (
        "cost is 10 with plan=a, and not clearly different with plan=b. More than 1 seed may "
        "show a smaller difference."
    )
    assert text(plans(*[measured(cost=10)] * 3)) == (
        "cost is 10 with plan=a, and not clearly different with the others. More than 1 seed may "
        "show a smaller difference."
    )


def test_three_measures_get_a_sentence():
    steps = [measured(a=value, b=value, c=value, d=value) for value in (1, 2, 3)]
    for results in (plans(*steps), over_n(*steps)):
        assert [each[0] for each in text(results).split(". ")] == ["a", "b", "c"]


def test_settings_are_rated_with_the_clearest_example_of_each_kind():
    better = served(0.8, p99=0.5), served(0.99, p99=0.5), served(0.9, p99=0.5)
    assert verdict(plans(served(0.5), *better)) == (
        (
            "plan=c is better than plan=a: the success rate is 99 % instead of 50 %. So are "
            "plan=b and plan=d. With one seed, this may be chance."
        ),
        False,
    )
    assert verdict(plans(served(), served(p99=1), served(p99=2))) == (
        (
            "plan=c is worse than plan=a: the p99 latency is 2 s instead of 500 ms. So is "
            "plan=b. With one seed, this may be chance."
        ),
        True,
    )
    assert verdict(plans(served(), served(p99=0.1), served(p99=2))) == (
        (
            "plan=b is better than plan=a: the p99 latency is 100 ms instead of 500 ms. plan=c "
            "is worse than plan=a: the p99 latency is 2 s instead of 500 ms. With one seed, "
            "this may be chance."
        ),
        False,
    )
    assert verdict(plans(served(0.91), served(1.0, p99=2))) == (
        (
            "plan=b is partly better and partly worse than plan=a: the success rate is 100 % "
            "instead of 91 %; the p99 latency is 2 s instead of 500 ms. With one seed, this "
            "may be chance."
        ),
        False,
    )


def test_a_rating_gives_two_figures_in_each_direction():
    results = plans(served(), served(0.9, mean=1, p99=2))
    assert conclusion(results, judge(results, ["success", "mean", "p99"], None)).text == (
        "plan=b is worse than plan=a: the success rate is 90 % instead of 100 %; the mean "
        "latency is 1 s instead of 100 ms. With one seed, this may be chance."
    )


def test_latency_of_a_setting_that_fails_often_is_not_rated():
    assert verdict(plans(served(0.5), served(0.5, p99=0.1))) == (
        (
            "The p99 latency is 500 ms with plan=a, and lower with plan=b (100 ms). With one "
            "seed, this may be chance."
        ),
        False,
    )
    assert text(over_n(*(served(0.5, p99=each) for each in (1, 2, 3)))) == (
        "The p99 latency rises from 1 s at n=1 to 3 s at n=3. Many requests failed, and the "
        "latencies leave them out."
    )


def test_equal_settings_suggest_more_seeds():
    assert text(plans(served(), served())) == (
        "plan=b does not differ clearly from plan=a. More than 1 seed may show a smaller "
        "difference."
    )
    assert text(plans(served(), served(), served())) == (
        "No setting differs clearly from plan=a. More than 1 seed may show a smaller difference."
    )
    assert (
        text(over_n(*[[served()] * 2] * 3))
        == "No metric changes clearly with n. All seeds gave the same run, so there is no test "
        "of significance."
    )
    assert text(costs(10, 11, 9.5)) == (
        "cost does not change clearly with n (9.5 to 11). More than 1 seed may show a smaller "
        "difference."
    )


def test_only_one_seed_leaves_room_for_chance():
    assert verdict(costs(1, 2)).text.endswith(CHANCE)
    assert verdict(costs([1, 1.01, 1], [2, 2, 2.01])) == (
        "cost is 1 with n=1, and higher with n=2 (2).",
        False,
    )


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ((1, 2, 3), "rises from 1 at n=1 to 3 at n=3"),
        ((0.3, 0.2, 0.1), "falls from 0.3 at n=1 to 0.1 at n=3"),
        ((1, None, 3), "rises from 1 at n=1 to 3 at n=3"),
        (
            (5, 9, 1, 5),
            "rises from 5 at n=1 to 9 at n=2, then falls to 1 at n=3, then rises to 5 at n=4",
        ),
        ((1, 3.1, 3), "rises from 1 at n=1 to 3 at n=3, most of it by n=2 (3.1)"),
        ((110, 50, 19, 11, 10), "falls from 110 at n=1 to 10 at n=5, most of it by n=3 (19)"),
        ((110, 50, 21, 11, 10), "falls from 110 at n=1 to 10 at n=5"),
        ((10, 13, 12.5, 11.5), "is 10 at n=1, but 13 at n=2"),
        ((1, 1.2, 1.5), "rises from 1 at n=1 to 1.5 at n=3"),
    ],
)
def test_a_curve_names_its_ends_its_turns_and_where_it_flattens(values, expected):
    assert text(costs(*values)) == f"cost {expected}."


def test_a_curve_follows_its_parameter_whatever_the_order_of_the_settings():
    outcomes = [[measured(cost=cost)] for cost in (2, 3, 1)]
    assert (
        text(results_of([{"n": 2}, {"n": 3}, {"n": 1}], outcomes))
        == "cost rises from 1 at n=1 to 3 at n=3."
    )


@pytest.mark.parametrize(("drop", "turns"), [(2.5, True), (2.1, False)])
def test_a_turn_must_be_clear_among_all_pairs_of_settings(drop, turns):
    # The drops have the p-values 0.014 and 0.022, and each of three pairs is allowed 0.05 / 3.
    noise = [-1.17, 0, 0, 1.17]
    results = costs([0] * 4, [100] * 4, [100 - drop + each for each in noise])
    assert ("then falls" in text(results)) == turns


def test_change_far_below_one_has_its_direction():
    assert text(costs(0.1, 0.2, 0.4)).startswith("cost rises from 0.1 at n=1 to 0.4 at n=3")


def test_curve_with_like_ends_names_the_setting_that_is_farthest_from_the_first():
    assert text(costs(10, 12.5, 12.1, 11.5)) == "cost is 10 at n=1, but 12.5 at n=2."


def test_latency_that_is_not_rated_is_no_reason_for_a_rating():
    assert text(plans(served(0.5), served(0.99, p99=2), served(0.9))) == (
        "plan=b is better than plan=a: the success rate is 99 % instead of 50 % (among the "
        "successes, the p99 latency is 2 s instead of 500 ms). So is plan=c."
    )


@pytest.mark.parametrize(("count", "subject"), [(1, "plan=c is"), (2, "plan=c and plan=d are")])
def test_settings_that_are_worse_in_another_metric_are_named_apart(count, subject):
    results = plans(served(), served(0.1), *[served(p99=0.7)] * count)
    assert f"{subject} worse only in other respects" in text(results)


@pytest.mark.parametrize("sign", [1, -1])
def test_better_setting_names_a_latency_that_may_be_worse(sign):
    before = [served(0.92, mean=1, p99=9) for _ in range(4)]
    after = [
        served(0.99 + extra / 1000, mean=1 + (extra - 3) / 100, p99=9 + sign * extra)
        for extra in (1, 2, 3, 5)
    ]
    found = text(results_of([{"plan": "a"}, {"plan": "b"}], [before, after]))
    assert found.startswith("plan=b is better than plan=a: the success rate is")
    doubt = (
        "But the p99 latency is 11.8 s instead of 9 s, which may be chance; more seeds can tell."
    )
    assert ("But" in found, doubt in found) == (sign > 0, sign > 0)
