"""The ways in which virtual time differs from real time, and those that the running test has met.

Code that meets a limit adds it to `MET`, so that the report of a failure can name it.
"""

from __future__ import annotations

from enum import Enum
from typing import Final


class Limit(Enum):
    """A limit of virtual time; the value is its line in a report."""

    THREADS = "threads switch only where one waits, and not while it waits in C code"
    ONE_THREAD = "all threads share one thread of the operating system"
    COMPUTING = "computing takes no virtual time"
    POLLING = "code that polls sleeps 10 ms after many polls, so it may overshoot its deadline"
    TIME_SLICES = (
        "code that computed for long was interrupted to let other threads run; the place depends "
        "on the speed of the machine"
    )
    PROCESSES = "other processes run in real time, and the first 2 s of a wait take no virtual time"
    WINDOWS_PROCESSES = "on Windows, asyncio cannot start subprocesses; subprocess.run can"
    REAL_CLOCKS = "file times, and clocks of C code and of other processes, are real"
    MEMORY_SERVERS = (
        "servers of asyncio that listen on all addresses or on another host than localhost are in "
        "memory: their sockets have no file descriptors, and other processes cannot reach them"
    )
    LOOP_TIME = "loop.time was replaced: timers follow that clock, but other waits do not"
    LOOP_INTERNALS = "the event loop lacks some private attributes of asyncio, or leaves them empty"
    SENT_EXCEPTION = (
        "PyThreadState_SetAsyncExc raises in the main program only after a blocking call, and not "
        "while it runs an event loop"
    )


MET: Final[set[Limit]] = set()
"""The limits that were met since the present block of virtual time began."""
