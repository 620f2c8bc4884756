"""The ways in which virtual time differs from real time, and those that the running test has met.

Code that meets a limit adds it to `MET`, so that the report of a failure can name it.
"""

from __future__ import annotations

from enum import Enum
from typing import Final


class Limit(Enum):
    """A limit of virtual time; the value is its line in a report."""

    THREADS = "threads switch only when one waits, and never during a wait in C code"
    ONE_THREAD = "all threads share one operating system thread"
    COMPUTING = "computing takes no virtual time"
    POLLING = (
        "polling code is put to sleep for 10 ms after many polls, so it may overshoot its deadline"
    )
    TIME_SLICES = (
        "a long computation was interrupted to let other threads run, at a point that depends on "
        "the machine's speed"
    )
    PROCESSES = "other processes run in real time, and the first 2 s of a wait take no virtual time"
    WINDOWS_PROCESSES = "on Windows, asyncio cannot start subprocesses; subprocess.run can"
    REAL_CLOCKS = "file timestamps, C code and other processes use the real clock"
    TWO_CLOCKS = "on this Python, stored clock functions such as default arguments stay real"
    MEMORY_SERVERS = (
        "asyncio servers that listen on all addresses, or on a host other than localhost, run in "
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
