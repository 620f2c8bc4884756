import subprocess
import sys

from tests.platforms import only_on_linux

PROGRAM = """
import os, threading

# This hook runs after ours, and counts the threads as Python 3.12 does for its warning.
counts = []
os.register_at_fork(before=lambda: counts.append(len(os.listdir("/proc/self/task"))))

from foundation_lab.testing.clocks.timer_thread import TimerThread
from foundation_lab.testing.clocks.wall_clock import RealTimeWatch
from foundation_lab.testing.watchdog import Watchdog

ticked = threading.Event()
timer, watchdog = TimerThread(lambda: ticked.set() or 0.001), Watchdog(60, AssertionError)
timer.start(0)
watchdog.start()
with RealTimeWatch(60):
    child = os.fork()
watchdog.stop()  # the child has no thread to wait for
if child:
    assert (counts, os.waitpid(child, 0)[1]) == ([1], 0)
    ticked.clear()
    ticked.wait()
"""


@only_on_linux("it lists the threads of a process")
def test_timers_have_no_thread_during_a_fork_and_continue_after_it():
    subprocess.run([sys.executable, "-W", "error", "-c", PROGRAM], check=True, timeout=60)
