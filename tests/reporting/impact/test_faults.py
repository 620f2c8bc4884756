"""The names of faults in a sentence."""

import pytest

from foundation_lab.clock import Clock
from foundation_lab.reporting.impact.faults import named_with_times
from tests.analytics.replays.by_hand import fault


@pytest.mark.parametrize(
    ("faults", "text"),
    [
        ([fault(1)], "the outage of db from 1 s on"),
        ([fault(1, 1, kind="cache_flush")], "the flush of db at 1 s"),
        ([fault(1, 2), fault(3, 4)], "the outage of db (2 times from 1 s to 4 s)"),
        (
            [fault(1, 2, target=each) for each in "abcde"],
            "the outage of a, b, c and 2 more from 1 s to 2 s",
        ),
        (
            [fault(1, 5), fault(2, kind="hang")],
            "the outage of db from 1 s to 5 s and the hang of db from 2 s on",
        ),
        (
            [fault(1), fault(2, kind="hang"), fault(3, kind="crash")],
            "the outage of db, the hang of db and the crash of db (the first at 1 s)",
        ),
        (
            [fault(1, 9), fault(2, 3, kind="hang"), fault(3, 4, kind="crash")],
            "the outage of db, the hang of db and the crash of db (between 1 s and 9 s)",
        ),
    ],
)
def test_faults_are_named_with_their_targets_and_times(faults, text):
    assert named_with_times(faults, Clock()) == text
