"""The watchdog's timer stays in real time while a test is in virtual time."""

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from foundation_lab.testing.clocks.timer_thread import TimerThread


def test_timer_does_not_read_the_virtual_clock():
    with virtual_time(Simulation()) as sim:
        timer = TimerThread(lambda: 60)
        timer.start(60)
        timer.stop()
        assert sim.coroutine_runner.clock.all_reads == 0
