"""Detect forked processes in which polars would hang, because its threads are missing there."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Final

THREADS: Final = Path("/proc/self/task")
"""The folder in which Linux lists a process's threads. Other systems do not fork by default."""


class _Fork:
    """The state of polars' threads in this process.

    Attributes:
        had_threads: Whether they existed when this process last forked.
        lost_threads: Whether this process or an ancestor was forked while they existed.
    """

    had_threads = False
    lost_threads = False

    def check_threads(self) -> None:
        self.had_threads = False
        with suppress(OSError):
            names = [(thread / "comm").read_text() for thread in THREADS.iterdir()]
            self.had_threads = any(re.match(r"polars-\d", name) for name in names)

    def mark_lost_threads(self) -> None:
        self.lost_threads |= self.had_threads


_FORK: Final = _Fork()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_FORK.check_threads, after_in_child=_FORK.mark_lost_threads)


def require_threads() -> None:
    """Raise `RuntimeError` if this process was forked after polars had started its threads."""
    if _FORK.lost_threads:
        raise RuntimeError(
            "Cannot use polars in this process, because it was forked after polars had started "
            "its threads. Spawn worker processes instead, with "
            "ProcessPoolExecutor(mp_context=multiprocessing.get_context('spawn')) or with loky."
        )
