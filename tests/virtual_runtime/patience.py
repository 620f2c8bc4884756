"""A fixture for the tests in which a virtual clock waits for real threads."""

import pytest

from foundation_lab.virtual_runtime.real_threads import real_threads


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    """Give up on no thread merely because a loaded machine has paused it."""
    for limit in ("STANDSTILL", "LONGEST_COMPUTATION"):
        monkeypatch.setattr(real_threads, limit, 600)
