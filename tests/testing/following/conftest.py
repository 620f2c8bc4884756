import pytest

from foundation_lab.testing.following import real_time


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
def wall(monkeypatch):
    wall = Wall()
    monkeypatch.setattr(
        real_time, "CLOCKS", {"perf_counter": lambda: wall.now, "sleep": wall.sleep}
    )
    return wall
