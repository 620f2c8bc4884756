"""Which of two overlapping rises of one series is kept."""

import pytest

from foundation_lab.investigation.search.episodes import _keep_better, _Span


def span(first, stop, usual=0.0, gain=1.0, score=5.0):
    return _Span(first, stop, usual + 2, usual, 2, score, gain, has_edge=True)


@pytest.mark.parametrize(
    ("length", "usual", "stays"), [(19, 1.1, True), (20, 1.1, False), (19, 1, False)]
)
def test_far_shorter_rise_stays_if_it_begins_from_the_level_of_the_long_one(length, usual, stays):
    short, long = span(50, 50 + length, usual), span(0, 100, gain=9)
    assert _keep_better(long, [short]) == [*[short] * stays, long]


def test_rise_replaces_those_that_it_overlaps_if_it_explains_more_and_keeps_their_best_score():
    before, first, second, after = span(0, 10), span(10, 20, score=7), span(20, 30), span(30, 40)
    kept = [before, first, second, after]
    assert _keep_better(span(10, 30, gain=2), kept) == kept
    assert _keep_better(span(10, 30, gain=3), kept) == [before, after, span(10, 30, 0, 3, 7)]
