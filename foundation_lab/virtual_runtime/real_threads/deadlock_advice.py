"""Advice for a deadlock that may really be a wait for a real thread, such as a pool worker."""

from __future__ import annotations

import threading
from typing import Any, Final

from foundation_lab.units.formatting import first_few
from foundation_lab.virtual_runtime.patching.originals import TOOLS
from foundation_lab.virtual_runtime.real_threads.real_threads import waits_for_its_turn

_UNINVOLVED: Final = TOOLS | {"anyio", "foundation_lab", "IPython", "rich", "tqdm"}
"""Packages whose threads do no work for a simulation; see `anyio_workers`."""


def advice() -> str | None:
    """Return the cause and the remedy, if the program has threads that are not on any clock."""
    names = sorted({repr(each.name) for each in threading.enumerate() if _is_in_real_time(each)})
    if not names:
        return None
    return (
        "A simulation does not wait for real threads that were started before virtual time "
        f"began, such as {first_few(names, 3)}. If the model depends on one, start the thread or "
        "its pool inside the simulation, or call the function with asyncio.to_thread."
    )


def _is_in_real_time(thread: Any) -> bool:
    if thread.native_id is None or thread is threading.main_thread():  # virtual ones have no id
        return False
    if thread is threading.current_thread() or waits_for_its_turn(thread):
        return False
    # A `Timer` has a function instead of a target.
    code = getattr(thread, "_target", None) or getattr(thread, "function", thread)
    return str(getattr(code, "__module__", None)).partition(".")[0] not in _UNINVOLVED
