"""The card of a sweep. With one seed, a difference of a fifth counts."""

import pytest

from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.sweep.display.conclusion import listed
from foundation_lab.experiments.sweep.display.parameters import varied
from foundation_lab.experiments.sweep.display.trends import Trend
from foundation_lab.experiments.sweep.display.verdicts import findings
from foundation_lab.prose import sentences
from tests.experiments.sweep.display.by_hand import (
    costs,
    measured,
    over_n,
    results_of,
    served,
    settings_in,
)


def plans(*outcomes):
    """Return results for the plans a, b, …, which have no order."""
    settings = [{"plan": name} for name in "abcdefgh"[: len(outcomes)]]
    return results_of(settings, [[outcome] for outcome in outcomes])


def priced(settings, *values):
    return results_of(settings, [[measured(cost=cost)] for cost in values])


def legs(results):
    return Trend(results, findings(results)[0], varied(results.runs)[0]).legs()


GRID = [{"a": 1, "b": 1}, {"a": 2, "b": 2}, {"a": 1, "b": 2}]
VARIANTS = [{"variant": name, "a": a} for name, a in ((None, 1), ("x", 2), ("y", 3))]
HEADLINES = {
    "Success rate was 90 % and p99 latency was 500 ms.": over_n(served(0.9)),
    "`cost` was 3.": over_n(served(cost=3)),
    "Undecided: with `n=2`, `cost` went from 9 to 11.8, which may be chance.": costs(
        [9] * 4, [10, 11, 12, 14], [8, 10, 8, 10]
    ),
    "No setting differs clearly from `n=1`, where `cost` was 90.": costs(
        [90] * 4, [91, 92, 93, 95], [89, 91, 89, 91]
    ),
    "There are no values to compare.": costs(1, None),
    "`cost` ranged from 1 at `a=2, b=2` to 3 at `a=1, b=2`, against 2 at `a=1, b=1`.": priced(
        GRID, 2, 1, 3
    ),
    "With `a=2, b=2`, `cost` rose from 1 to 2.": priced(GRID[:2], 1, 2),
    "With `y, a=3`, `cost` fell from 10 to 1.": priced(VARIANTS, 10, 15, 1),
    "With `n=2`, `cost` rose from 10 to 13.": costs(10, 13, 12.5, 11.5),
    "`cost` rose from 5 at `n=1` to 9 at `n=2`, then fell to 1 at `n=3`.": costs(5, 9, 1),
    "With `plan=b`, p99 latency rose from 500 ms to 2 s.": plans(served(), served(p99=2)),
    "With `plan=b`, success rate rose from 91 % to 100 %, but p99 latency got worse.": plans(
        served(0.91), served(p99=2)
    ),
    "With `plan=b`, p99 latency fell from 500 ms to 100 ms, but many requests failed.": plans(
        served(0.5), served(0.5, p99=0.1)
    ),
    "The sweep is incomplete: 1 of 2 runs produced results.": over_n(served(), Outcome("Broken")),
}


@pytest.mark.parametrize("headline", HEADLINES)
def test_headline(headline):
    assert HEADLINES[headline].headline == headline


def test_print_has_a_row_for_each_setting_with_the_metrics_that_differ_first():
    assert str(plans(served(), served(p99=0.1), served(p99=2))).splitlines()[6:10] == [
        "setting      p99 latency  success rate  mean latency",
        "plan=a            500 ms         100 %        100 ms",
        "plan=b   100 ms (better)         100 %        100 ms",
        "plan=c       2 s (worse)         100 %        100 ms",
    ]


def test_differences_without_a_column_or_the_headline_are_still_named():
    first, second = (measured(**dict.fromkeys("abcde", value), f=1) for value in (1, 2))
    results = plans(first, second, Outcome("Broken"))
    assert settings_in(results).headings == ["setting", *"abcd"]
    assert results._card.details == ["With `plan=b`, `a` rose from 1 to 2."]
    assert "also different: `e`" in results._card.findings
    assert results.shortfall in results._card.cautions


@pytest.mark.parametrize(
    ("results", "words"),
    [
        (costs(1, 2), "One seed"),
        (costs([1, 1.01, 1], [2, 2, 2.01]), "significant differences"),
        (over_n([served()] * 2, [served()] * 2), "the same run"),
        (costs([1, None]), "no value for `cost`"),
        (costs(*range(25)), "has all settings"),
    ],
)
def test_text_says_only_what_applies(results, words):
    assert words in str(results)
    assert words not in str(costs([1, 2], [2, 1]))


def test_sweep_without_a_finished_run_does_not_speak_of_one_seed():
    results = costs(1, 2)
    for runs in results.runs:
        runs.outcomes.clear()
    assert "seed" not in str(results)


def test_a_list_never_ends_with_one_more():
    assert listed("abcde") == "a, b, c, d and e"


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ((0.3, 0.2, 0.1), [(0, 2)]),
        ((1, None, 3), [(0, 2)]),
        ((5, 9, 1, 5), [(0, 1), (1, 2), (2, 3)]),
        ((1, 3.1, 3), [(0, 2)]),
        ((10, 13, 12.5, 11.5), []),
    ],
)
def test_a_curve_has_its_ends_and_its_clear_turns(values, expected):
    assert legs(costs(*values)) == expected


def test_a_curve_follows_its_parameter_whatever_the_order_of_the_settings():
    assert legs(priced([{"n": 2}, {"n": 3}, {"n": 1}], 2, 3, 1)) == [(2, 1)]


@pytest.mark.parametrize(("drop", "count"), [(2.5, 2), (2.1, 1)])
def test_a_turn_must_be_clear_among_all_pairs_of_settings(drop, count):
    # The drops have the p-values 0.014 and 0.022, and each of three pairs is allowed 0.05 / 3.
    last = [100 - drop + noise for noise in (-1.17, 0, 0, 1.17)]
    assert len(legs(costs([0] * 4, [100] * 4, last))) == count


@pytest.mark.parametrize(
    ("sign", "cell"), [(1, "11.8 s (possibly worse)"), (-1, "7 s (possibly better)")]
)
def test_unconfirmed_difference_is_tentative_in_either_direction(sign, cell):
    before = [served(0.92, mean=1, p99=9) for _ in range(4)]
    after = [
        served(0.99 + extra / 1000, mean=1 + (extra - 3) / 100, p99=9 * (1 + extra / 9) ** sign)
        for extra in (1, 2, 3, 5)
    ]
    assert settings_in(over_n(before, after)).rows[1][-1] == cell


@pytest.mark.parametrize("shifts", [(0, 1, -3, 3), (0, 1, -3, 3, -30, 30)])
def test_marks_and_footer_follow_the_summary(shifts):
    results = costs([50] * 4, *([50 + by + noise for noise in (-2, 0, 0, 2)] for by in shifts))
    rows, card = results.summary()[1:].to_dicts(), results._card
    cells = [row[1] for row in settings_in(results).rows[1:]]
    assert ["(" in cell for cell in cells] == [row["p_value"] < 0.05 for row in rows]
    is_firm = ["(" in cell and "possibly" not in cell for cell in cells]
    assert is_firm == [row["significant"] for row in rows]
    assert "possibly" in sentences(card.footer)


@pytest.mark.parametrize(
    "settings",
    [
        [{"a": 1, "b": 1}, {"a": 2, "b": 1}, {"a": 1, "b": 2}],
        [{}, {"a": 2, "c": 2}, {"b": 2}],
    ],
)
def test_alternatives_are_compared_with_their_baseline(settings):
    headline = priced(settings, 70, 30, 90).headline
    assert [value in headline for value in ("70", "30", "90")] == [True, True, False]
