"""The episodes of series whose figures can be worked out by hand."""

import math

import numpy as np
import pytest
from scipy import stats

from foundation_lab.investigation.search.episodes import Episode, find_episodes
from foundation_lab.investigation.search.signals import FAILURES, LATENCY, MIX, SILENCE
from tests.investigation.search.made import series


def levels(*rises, count=100, usual=0.0, noise=0.0):
    """Return values that alternate around a level; a rise is its first, its stop and its level."""
    values = usual + noise * (-1.0) ** np.arange(count)
    for first, stop, level in rises:
        values[first:stop] = level
    return values


def bounds(means, signal=LATENCY, **options):
    """Return the first window of each episode and the one after its last."""
    width = options.get("width", 1)
    found = find_episodes(series(means, signal, **options))
    return [(each.start / width, each.end / width + 0.5) for each in found]


def test_episode_has_the_figures_of_its_windows():
    (found,) = find_episodes(series(levels((40, 50, 3), usual=2, noise=0.01), name="/pay"))
    noise = 0.02 / 1.15 / math.sqrt(2)
    expected = Episode(LATENCY, "web", "/pay", 40, 49.5, 1000, 3, 2, 1, score=2 / noise)
    assert found[:3] == found.key == expected[:3]
    assert found[3:] == pytest.approx(expected[3:])
    assert (found.length, found.period) == (9.5, (40, 49.5, ()))


@pytest.mark.parametrize(("height", "expected"), [(0.42, []), (0.45, [(40, 42)])])
def test_two_windows_need_five_standard_errors(height, expected):
    # The noise is 0.2 / 1.15 / √2, so five standard errors of two windows are 0.435.
    assert bounds(levels((40, 42, height), noise=0.1)) == expected


@pytest.mark.parametrize(("factor", "expected"), [(1.24, []), (1.26, [(40, 50)])])
def test_latency_must_rise_by_a_quarter(factor, expected):
    assert bounds(levels((40, 50, math.log(factor)))) == expected


@pytest.mark.parametrize(("count", "expected"), [(9, []), (10, [(5, 7)])])
def test_series_needs_ten_windows(count, expected):
    values = levels((5, 7, 1), count=count)
    assert bounds(values, FAILURES) == expected


def test_single_window_is_no_episode():
    assert bounds(levels((40, 41, 9))) == []


def test_return_from_a_dip_is_no_episode():
    assert bounds(levels((40, 60, -1))) == []


def test_separate_rises_are_in_the_order_of_time():
    assert bounds(levels((0, 4, 1), (100, 104, 2), (150, 160, 1), count=200)) == [
        (0, 4),
        (100, 104),
        (150, 160),
    ]


@pytest.mark.parametrize(("pause", "expected"), [(2, [(8, 16)]), (3, [(8, 11), (14, 17)])])
@pytest.mark.parametrize("level", [0.3, 1, 3])
def test_episode_outlasts_two_usual_windows(pause, expected, level):
    values = levels((8, 11, level), (11 + pause, 14 + pause, level), count=300)
    assert bounds(values) == expected


def test_short_rise_during_a_long_and_faint_one_is_an_episode_of_its_own():
    values = levels(count=1000, noise=0.3)
    values[200:400] += 0.7
    values[300:306] += 3
    assert bounds(values) == [(200, 400), (300, 306)]


@pytest.mark.parametrize(
    ("state", "rise"), [((200, 600), (400, 406)), ((200, 600), (594, 600)), ((0, 400), (200, 206))]
)
def test_short_rise_during_a_clear_and_lasting_step_is_an_episode_of_its_own(state, rise):
    values = levels((*state, 0.35), (*rise, 2), count=600)
    assert bounds(values, width=100) == [state, rise]
    inner = find_episodes(series(values, width=100))[1]
    assert (inner.usual, inner.level) == pytest.approx((0.35, 2))
    assert (inner.is_at_start, inner.is_at_end) == (False, rise[1] == 600)


@pytest.mark.parametrize(
    ("first", "stop", "expected"),
    [
        (0, 20, (True, False)),
        (2, 22, (True, False)),
        (5, 25, (False, False)),
        (177, 197, (False, False)),
        (178, 198, (False, True)),
    ],
)
def test_episode_within_a_tenth_of_its_length_from_an_end_is_open(first, stop, expected):
    (found,) = find_episodes(series(levels((first, stop, 1), count=200)))
    assert (found.start, found.end, found.usual) == (first, stop - 0.5, 0)
    assert (found.is_at_start, found.is_at_end) == expected


@pytest.mark.parametrize("stop", [2, 3, 4])
def test_episode_that_is_too_early_to_have_a_baseline_is_found_from_its_end(stop):
    assert bounds(levels((0, stop, 1), count=19)) == [(0, stop)]


@pytest.mark.parametrize(("first", "stop"), [(403, 462), (407, 470), (400, 455)])
def test_rise_that_only_wide_blocks_show_has_edges_within_them(first, stop):
    values = levels(count=1000) + np.tile([0.3, 0.3, -0.3, -0.3], 250)
    values[first:stop] += 0.7
    assert bounds(values) == [(first, stop)]


def test_hill_has_no_edge_but_a_ramp_that_breaks_off_has():
    hill = np.sin(np.linspace(0, math.pi, 100)) ** 2
    for shape, has_edge in ((hill, False), (np.linspace(0, 1, 100), True)):
        (found,) = find_episodes(series(levels((200, 300, shape), count=600)))
        assert found.has_edge is has_edge


@pytest.mark.parametrize("is_rise", [True, False])
def test_lasting_slope_is_cut_at_a_step_within_it(is_rise):
    values = levels((400, 600, np.linspace(0, 2, 200)), count=600)
    values[530:] += 0.4
    (found,) = find_episodes(series(values if is_rise else values[::-1], width=100))
    assert (found.start, found.end) == ((53_000, 59_950) if is_rise else (0, 6_950))
    assert found.has_edge
    assert values[515] < found.usual < values[529]
    assert (found.rise, found.level - found.usual) == pytest.approx((0.4, 0.4))


def test_rise_of_a_share_is_that_of_its_odds_and_its_score_that_of_the_counts():
    (found,) = find_episodes(series(levels((40, 42, 1), usual=0.1), FAILURES, count=10))
    assert (found.level, found.usual, found.observations) == pytest.approx((1, 0.1, 20))
    assert found.rise == pytest.approx(math.log((21 / 1) / (3 / 19)))
    ratio = stats.chi2_contingency([[20, 0], [20, 180]], correction=False, lambda_=0).statistic
    assert found.score == pytest.approx(math.sqrt(ratio))


@pytest.mark.parametrize(
    ("usual", "level", "is_found"),
    [(0, 0.009, False), (0, 0.011, True), (0.2, 0.32, False), (0.2, 0.34, True)],
)
def test_failures_must_grow_by_one_percent_and_double_their_odds(usual, level, is_found):
    values = levels((40, 50, level), usual=usual)
    assert bounds(values, FAILURES, count=10_000) == [(40, 50)] * is_found


@pytest.mark.parametrize(("failed", "episodes"), [(4, 0), (5, 1)])
def test_fewer_than_five_failures_are_single_events(failed, episodes):
    made = series(levels(), FAILURES, count=10_000)
    made.counts[60:62] = made.totals[60:62] = 2, failed - 2
    assert len(find_episodes(made)) == episodes


@pytest.mark.parametrize(("usual", "expected"), [(0.15, [(40, 50)]), (0.17, [])])
def test_route_changes_the_mix_only_if_it_is_otherwise_rare(usual, expected):
    assert bounds(levels((40, 50, 0.8), usual=usual), MIX) == expected


def test_mix_has_no_episode_at_the_start():
    assert bounds(levels((0, 3, 0.8)), MIX) == []


def silences(gaps, count=1):
    times = np.cumsum([0.0, *gaps])
    made = series(np.ones(len(times)), SILENCE, count=count, service=None)
    return find_episodes(made._replace(first=times, last=times))


def test_gap_says_how_many_requests_are_missing():
    (found,) = silences([2] * 10 + [50] + [2] * 10, count=4)
    assert found[:3] == (SILENCE, None, "")
    assert found[3:10] == pytest.approx((20, 70, 44 / 20 * 50, 1, 0, math.log(25), 10))


@pytest.mark.parametrize(
    ("gaps", "count", "expected"),
    [
        ([1] * 5 + [25] + [1] * 5, 1, [(5, 30)]),
        ([1] * 5 + [24] + [1] * 5, 1, []),  # 28.8 requests are missing
        ([1] * 4 + [50] + [1] * 5, 1, [(4, 54)]),
        ([1] * 5 + [50] + [1] * 4, 1, [(5, 55)]),
        ([1] * 4 + [50] + [1] * 4, 1, []),
        ([1] * 3 + [50] + [1] * 9, 1, []),
        ([1] * 9 + [50] + [1] * 3, 1, []),
        ([1] * 9 + [5] + [1] * 9, 99, []),
        ([1] * 9 + [6] + [1] * 9, 99, [(9, 15)]),
        ([1] * 9 + [20, 30] + [1] * 9, 1, [(9, 59)]),
        ([1] * 9 + [50] + [1] * 9 + [10, 1], 1, [(9, 59)]),
        ([1] * 9 + [50] + [1] * 9 + [11, 1], 1, []),
        ([11] + [1] * 99 + [40] + [1] * 9, 1, []),
        ([11] + [1] * 100 + [40] + [1] * 9, 1, [(111, 151)]),
        ([30] + [1] * 190 + [100] + [1] * 9, 1, []),
        ([1] * 9 + [100] + [1] * 190 + [30], 1, []),
        ([1] * 9 + [100] + [1] * 210 + [30], 1, [(9, 109)]),
    ],
)
def test_gap_must_be_five_times_as_long_as_those_around_it(gaps, count, expected):
    assert [(each.start, each.end) for each in silences(gaps, count)] == expected


def test_seconds_with_one_window_each_are_no_silence():
    """In a log of whole seconds, the starts of a second fall into a few neighbouring windows."""
    second = [0.02, 0.02, 0.96]
    assert not silences(second * 20 + [0.02] + [1] * 6 + second * 20, count=10)


def test_silence_beside_seconds_with_one_window_each_is_kept():
    second = [0.02, 0.02, 0.96]
    (found,) = silences(second * 20 + [0.02] + [1, 30, 1] + second * 20, count=10)
    assert found.length == pytest.approx(30, abs=2)
