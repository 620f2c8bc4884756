from types import SimpleNamespace

import pytest

from foundation_lab.lab import application


@pytest.fixture
def wall(monkeypatch):
    """The real clock of `lab.record`, which the test moves by assigning `now`."""
    clock = SimpleNamespace(now=500.0)
    monkeypatch.setattr(application, "_real_time", lambda: clock.now)
    return clock
