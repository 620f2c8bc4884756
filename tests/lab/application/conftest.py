import warnings
from types import SimpleNamespace

import pytest

from foundation_lab.errors import DoubtfulUserWarning
from foundation_lab.lab.application import bus


@pytest.fixture
def wall(monkeypatch):
    """The real clock of `lab.record`, which the test moves by assigning `now`."""
    clock = SimpleNamespace(now=500.0)
    monkeypatch.setattr(bus, "_real_time", lambda: clock.now)
    return clock


@pytest.fixture
def no_warnings(recwarn):
    """Fail on any warning, including those that a filter cannot turn into an error."""
    warnings.filterwarnings("ignore", ".*combines built-in and custom")  # tested on its own
    yield
    assert [
        str(each.message) for each in recwarn if each.category in (UserWarning, DoubtfulUserWarning)
    ] == []
