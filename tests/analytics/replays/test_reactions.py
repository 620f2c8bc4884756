"""The retries, openings and fallbacks that faults added."""

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab.analytics.replays.reactions import (
    FALLBACKS,
    OPENINGS,
    added_reactions,
    reactions_of,
)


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


def test_each_attempt_after_the_first_and_each_opening_is_a_reaction():
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=1, error_rate=1)
    retry = fl.Retry(sim, "again", max_attempts=3, backoff=fl.fixed_backoff(1))
    breaker = fl.CircuitBreaker(sim, "guard", failure_threshold=1)
    fl.Workload(
        sim, "web", fl.timestamps([0]), lambda: breaker.call(lambda: retry.call(db.request))
    )
    sim.run(until=6)
    found = {word: rows["time"].to_list() for word, rows in reactions_of(sim.recording).items()}
    assert found == {"retries": [2, 4], OPENINGS: [5]}
