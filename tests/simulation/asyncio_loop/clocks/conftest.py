import pytest

from foundation_lab.simulation.asyncio_loop.clocks import real_threads


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    """Give up on no thread merely because a loaded machine has paused it."""
    for limit in ("STANDSTILL", "LONGEST_COMPUTATION"):
        monkeypatch.setattr(real_threads, limit, 600)
