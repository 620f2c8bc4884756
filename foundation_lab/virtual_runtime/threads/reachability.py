"""Tells the objects that a program can still use from those that only frozen threads keep alive.

The garbage collector cannot, since a frozen thread never lets go of anything. So this searches
from the living code, and enters no greenlet: from Python 3.15 on, one refers to its variables.
"""

from __future__ import annotations

import gc
import sys
from collections.abc import Iterable
from itertools import chain
from traceback import walk_stack
from types import FrameType

from greenlet import greenlet


def ids_in_use(suspended: Iterable[FrameType] = ()) -> set[int]:
    """Return the `id` of each container that a module or a running function leads to.

    This takes about as long as three garbage collections.

    Args:
        suspended: The frames of the virtual threads that may continue.
    """
    stacks = [walk_stack(innermost) for innermost in sys._current_frames().values()]
    running = [frame for frame, _ in chain(*stacks) if frame.f_globals is not globals()]
    level: list[object] = [sys.modules, *(dict(each.f_locals) for each in (*running, *suspended))]
    seen: dict[int, object] = {}
    while level:
        unseen = {id(each): each for each in level if id(each) not in seen}
        seen.update(unseen)
        entered = [each for each in unseen.values() if type(each) is not greenlet]
        level = list(filter(gc.is_tracked, gc.get_referents(*entered)))
    return set(seen)
