"""The sentence on what a search would have found."""

import numpy as np
import pytest

from foundation_lab.investigation.search.detection_limit import describe_reach
from foundation_lab.investigation.search.signals import (
    FAILURES,
    LATENCY,
    LATENCY_METRIC,
    RESOURCE_METRIC,
)
from tests.investigation.search.made import series, table


def calm(signal, windows=100, width=10, **options):
    return series(np.zeros(windows), signal, width=width, **options)


def test_sentence_has_the_first_two_faults():
    # Twice the latency has the size 1.7, so it must last for 0.6 of the unit, which is 50 s.
    made = table(calm(LATENCY_METRIC), calm(LATENCY), calm(FAILURES), seconds=1_000)
    assert describe_reach(made) == (
        "The search would have found an outage for 20 s, or twice the latency for 40 s; it can "
        "miss shorter incidents."
    )
    assert not any(each.totals.any() for each in made.series)


def test_metrics_have_faults_of_their_own():
    made = table(calm(RESOURCE_METRIC, service="db"), calm(LATENCY_METRIC), seconds=1_000)
    assert "latency for 20 s, or twenty times the use of a resource for 20 s;" in describe_reach(
        made
    )


@pytest.mark.parametrize(
    ("width", "text"),
    [(0.0612, "130 ms"), (50.5, "110 s"), (60.5, "3 min"), (3_000, "100 min"), (3_601, "3 h")],
)
def test_length_of_two_windows_is_rounded_up(width, text):
    made = table(calm(FAILURES, width=width), seconds=100 * width)
    assert f"an outage for {text};" in describe_reach(made)


def test_fault_is_planted_in_the_busiest_series_and_of_equals_in_the_whole_service():
    route, quiet = calm(FAILURES, width=7, name="/pay"), calm(FAILURES, width=3, count=99)
    assert "for 20 s;" in describe_reach(table(route, calm(FAILURES), quiet))
    assert "for 14 s;" in describe_reach(table(quiet, route))


def test_series_with_fewer_than_ten_windows_promises_nothing():
    assert describe_reach(table(calm(FAILURES, windows=9))) is None
    assert "for 20 s;" in describe_reach(table(calm(FAILURES, windows=10)))
