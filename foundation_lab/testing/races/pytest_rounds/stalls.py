"""Notice that a forked process waits for a thread of its parent, and find the line that waits.

A fork has only the thread that made it. Libraries such as polars, Arrow and OpenMP hand their work
to the threads that they started earlier, and then wait for ever. Only Linux shows this from
outside; elsewhere, no fork counts as stalled.
"""

from __future__ import annotations

import faulthandler
import re
import signal
import sys
import sysconfig
from pathlib import Path
from typing import IO, Final

DUMP_STACKS: Final[int] = getattr(signal, "SIGURG", 0)
"""The signal on which a fork writes the stacks of its threads; programs ignore it by default."""

BLOCKED: Final = "a forked pytest process is blocked"
"""The beginning of the explanation of a stall."""

_PROCESSES: Final = Path("/proc")
_PACKAGE: Final = Path(__file__).parents[3]

_CPU_TIMES: Final = slice(11, 13)
"""The positions of ``utime`` and ``stime`` in the result of `_status`."""


class Stall:
    """Measures for how long a process has used no CPU, while all its threads waited for locks."""

    def __init__(self, pid: int) -> None:
        self._folder = _PROCESSES / str(pid)
        self._cpu_time = 0
        self._seconds = 0.0

    def measure(self, elapsed: float) -> float:
        """Return for how many seconds the process has stalled; `elapsed` is since the last call."""
        try:
            user, system = _status(self._folder)[_CPU_TIMES]
            is_blocked = all(map(_waits_for_a_lock, (self._folder / "task").iterdir()))
        except OSError:  # a thread has just ended, or this is not Linux
            return self._seconds
        cpu_time = int(user) + int(system)
        if cpu_time != self._cpu_time:
            self._cpu_time, self._seconds = cpu_time, 0.0
        elif is_blocked:  # the watchdog wakes now and then, which does not end a stall
            self._seconds += elapsed
        return self._seconds


def dump_stacks_on_request(file: IO[bytes]) -> None:
    """Let this process answer `DUMP_STACKS`, even while native code holds the interpreter."""
    if sys.platform != "win32":
        faulthandler.register(DUMP_STACKS, file, all_threads=True)


def explain_stall(stacks: str) -> str:
    """Return why a stalled run was given up, from the stacks that `faulthandler` has written."""
    innermost = re.findall(r'most recent call first\):\n +File "(.*)", line (\d+)', stacks)
    places = {f"{_short(Path(file))}:{line}" for file, line in innermost if _is_foreign(Path(file))}
    where = f" in {' and '.join(sorted(places))}" if places else ""
    return (
        f"{BLOCKED}{where}. Threads started before a fork, such as a library's thread pool, do "
        "not exist in the child process. Move the code that starts them from imports and "
        "higher-scoped fixtures into the test, and run the search on this test alone."
    )


def _status(folder: Path) -> list[bytes]:
    """Return the fields of a process or thread from its state on; see ``man proc_pid_stat``."""
    return (folder / "stat").read_bytes().rpartition(b")")[2].split()


def _waits_for_a_lock(thread: Path) -> bool:
    """Return whether a thread waits for another one, and not for a file, a process or a time."""
    return b"futex" in (thread / "wchan").read_bytes()


def _is_foreign(file: Path) -> bool:
    """Return whether a file belongs to the user or a library; idle threads wait in other files."""
    is_standard = file.is_relative_to(sysconfig.get_path("stdlib"))
    return not file.is_relative_to(_PACKAGE) and (not is_standard or "site-packages" in file.parts)


def _short(file: Path) -> Path:
    """Return a path from the folder in which Python looks for modules."""
    relative = (file.relative_to(folder) for folder in sys.path if file.is_relative_to(folder))
    return min(relative, key=lambda path: len(path.parts), default=file)
