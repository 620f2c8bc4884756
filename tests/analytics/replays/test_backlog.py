"""When the work that is left at the end is a backlog."""

import pytest

from foundation_lab.analytics.replays.backlog import ends_with_backlog, is_backlog_in_queue
from tests.analytics.replays.by_hand import pieces_of


@pytest.mark.parametrize(
    ("waiting", "requests", "expected"),
    [(9, 20, False), (10, 20, True), (49, 1000, False), (50, 1000, True)],
)
def test_a_backlog_has_ten_requests_and_a_twentieth_of_all(waiting, requests, expected):
    assert is_backlog_in_queue(waiting, requests) == expected


@pytest.mark.parametrize(
    ("duration", "ages", "expected"),
    [
        pytest.param(1, range(30), True, id="built up"),
        pytest.param(1, [1] * 30, False, id="a burst"),
        pytest.param(30, range(30), False, id="in service"),
        pytest.param(1, [], False, id="none"),
    ],
)
def test_open_work_is_a_backlog_if_it_has_built_up(duration, ages, expected):
    pieces = pieces_of([duration] * 100 + list(ages), waiting=range(100, 130))
    assert ends_with_backlog(pieces, 130) == expected
