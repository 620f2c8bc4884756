"""When the requests that still wait for a SimPy resource are a backlog."""

from types import SimpleNamespace

import pytest

from foundation_lab.summary.bottleneck import _has_backlog


@pytest.mark.parametrize(
    ("waiting", "requests", "expected"),
    [(9, 20, False), (10, 20, True), (49, 1000, False), (50, 1000, True)],
)
def test_backlog_has_ten_requests_and_a_twentieth_of_all(waiting, requests, expected):
    assert _has_backlog(SimpleNamespace(still_waiting=waiting, requests=requests)) == expected
