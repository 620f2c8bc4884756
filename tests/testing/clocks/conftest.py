import pytest

from foundation_lab.testing.clocks import real_time, real_work


class Wall:
    """Stands in for real time, which then passes only in `sleep`."""

    def __init__(self):
        self.now = 0.0
        self.alarms = []

    def sleep(self, seconds):
        self.now += seconds
        while self.alarms and self.alarms[0][0] <= self.now:
            self.alarms.pop(0)[1]()

    def at(self, when, action):
        self.alarms.append((when, action))


@pytest.fixture
def wall(wall_with_children, earlier_threads_are_hidden):
    """For tests without child processes. Listing those in each of thousands of polls is slow."""
    earlier_threads_are_hidden.setattr(real_work, "child_processes", set)
    return wall_with_children


@pytest.fixture
def wall_with_children(monkeypatch):
    wall = Wall()
    monkeypatch.setattr(
        real_time, "CLOCKS", {"perf_counter": lambda: wall.now, "sleep": wall.sleep}
    )
    return wall
