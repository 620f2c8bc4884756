import warnings

import pytest

from foundation_lab.simulation.parallel_runs import turns


@pytest.fixture(autouse=True)
def short_turns(monkeypatch):
    monkeypatch.setattr(turns, "POLL_INTERVAL", 0.001)
    monkeypatch.setattr(turns, "STANDSTILL", 20)
    monkeypatch.setattr(turns, "LONGEST_TURN", 20_000)


@pytest.fixture(autouse=True)
def no_unexpected_warnings():
    """An `error` filter would not do, because these warnings are never raised."""
    with warnings.catch_warnings(record=True, action="always", category=RuntimeWarning) as seen:
        yield
    assert [str(each.message) for each in seen] == []
