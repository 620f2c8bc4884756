"""The memory that this process uses, and the memory that is left for it."""

from __future__ import annotations

import math
import re
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Final

ROOT = Path("/")
"""The folder with ``proc`` and ``sys``. Only Linux has them; macOS shows no limit."""


_ADDRESSES_PER_BYTE: Final = 2
"""The limits of a process count addresses, of which allocators reserve twice what they use."""


def used_bytes() -> float:
    """Return the resident memory of the process, or 0 if the system does not state it."""
    return _bytes("proc/self/status", "VmRSS:") or 0.0


def free_bytes() -> float:
    """Return the memory left by the system, the container and the limits of the process."""
    group = "sys/fs/cgroup/memory"
    of_system = (
        (_available_on_windows(), 0.0),
        (_bytes("proc/meminfo", "MemAvailable:"), 0.0),
        (_bytes(f"{group}.max"), _bytes(f"{group}.stat", "anon")),
        (_bytes(f"{group}/memory.limit_in_bytes"), _bytes(f"{group}/memory.stat", "total_rss")),
    )
    of_addresses = (
        (_bytes("proc/self/limits", "Max address space"), _bytes("proc/self/status", "VmSize:")),
        (_bytes("proc/self/limits", "Max data size"), _bytes("proc/self/status", "VmData:")),
    )
    return min(_left(of_system), _left(of_addresses) / _ADDRESSES_PER_BYTE)


def _available_on_windows() -> float | None:
    """Return the memory that Windows can give without paging; ``None`` on other systems."""
    if sys.platform != "win32":
        return None
    import ctypes  # noqa: PLC0415  (only Windows needs it)

    # MEMORYSTATUSEX has 64 bytes and begins with that size; the available memory is at byte 16.
    status = (ctypes.c_uint64 * 8)(64)
    return float(status[2]) if ctypes.windll.kernel32.GlobalMemoryStatusEx(status) else None


def _left(limits_and_uses: Iterable[tuple[float | None, float | None]]) -> float:
    left = (limit - (used or 0.0) for limit, used in limits_and_uses if limit is not None)
    return min(left, default=math.inf)


def _bytes(file: str, name: str = "") -> float | None:
    """Return the size after a name in a file of the kernel; ``None`` if it states none."""
    try:
        text = (ROOT / file).read_text(encoding="ascii", errors="replace")
    except OSError:
        return None
    found = re.search(rf"^{name}\s*(\d+)( kB)?", text, re.MULTILINE)
    return None if found is None else float(found[1]) * (1024 if found[2] else 1)
