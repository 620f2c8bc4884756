"""Decides whether a check depends on a thread that was stopped at the end of an earlier test.

An application may start its worker on first use. Virtual time stops that worker with its test, so a
later refutation passes whatever the application does. But most stopped threads are harmless leaks,
so a warning needs one of two kinds of evidence:

- The test has put an item into the queue on which the thread waited, and no other thread serves it.
- The thread polled something else, it can emit the event in question, and nothing has replaced it.
"""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING

from foundation_lab.testing.clocks import thread_origins
from foundation_lab.testing.clocks.missed_events import Certainty, Doubt

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.virtual_runtime.threads.leftovers import Leftover


def doubt(wanted: Sequence[Wanted], *, is_simulated: bool) -> Doubt | None:
    """Return a doubt if a stopped thread might have emitted one of the `wanted` events.

    If the subject of the test `is_simulated`, a matching event name alone is no evidence.
    """
    for leftover in reversed(thread_origins.leftovers()) if wanted else ():
        if _has_unserved_jobs(leftover):
            loss = "take the items in its queue"
        elif not is_simulated and (event := _missing_event(leftover, wanted)):
            loss = f"emit {event!r}"
        else:
            continue
        return Doubt(
            f"the thread {leftover.name!r} was stopped at the end of an earlier test, so it cannot "
            f"{loss}. Start it in a fixture, or end it in the test that starts it.",
            Certainty.OTHER_WORK,
        )
    return None


def _has_unserved_jobs(leftover: Leftover) -> bool:
    return leftover.has_new_jobs() and not any(map(leftover.shares_its_queue, _own_threads()))


def _missing_event(leftover: Leftover, wanted: Sequence[Wanted]) -> str | None:
    if leftover.waits_for_jobs or leftover.is_restarted:
        return None
    names = [name for name in leftover.events if any(one.matches_name(name) for one in wanted)]
    if not names or any(map(leftover.resembles, _own_threads())) or leftover.is_discarded():
        return None
    return min(names)


def _own_threads() -> list[threading.Thread]:
    return list(filter(thread_origins.is_requested, threading.enumerate()))
