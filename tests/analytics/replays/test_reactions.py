"""The retries, openings and fallbacks that faults added."""

import polars as pl
import pytest

from foundation_lab.analytics.replays.reactions import FALLBACKS, OPENINGS, added_reactions


@pytest.mark.parametrize(
    ("word", "usual", "times", "is_added"),
    [
        ("retries", 0, 9, False),
        ("retries", 0, 10, True),
        (OPENINGS, 0, 1, True),
        (OPENINGS, 1, 2, False),
        (FALLBACKS, 0, 0, False),
    ],
)
def test_a_reaction_counts_if_it_is_clearly_more_frequent_or_a_first_defence(
    word, usual, times, is_added
):
    services = tuple("qwertyuiop"[:times])
    before = pl.DataFrame({"time": [5] * usual + [99], "service_id": "late"})
    after = pl.DataFrame({"time": [5] * times + [99], "service_id": [*services, "late"]})
    found = added_reactions({word: before}, {word: after}, 0, 10)
    assert found == [(word, services, times, usual)] * is_added
