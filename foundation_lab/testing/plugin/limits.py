"""The section on virtual time in the report of a failed test."""

from __future__ import annotations

from typing import Final

from foundation_lab.units.formatting import first_few
from foundation_lab.virtual_runtime.threads.leftovers import LEFTOVERS
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from foundation_lab.virtual_runtime.threads.scheduler import _SCHEDULERS, ENDED

OF_THE_OPTION: Final = "This test ran in virtual time, because of --lab-virtual."
OF_THE_FIXTURE: Final = "This test ran in virtual time, because it uses the 'virtual_time' fixture."

IN_REAL_TIME: Final = "To run this test in real time, mark it with @pytest.mark.real_time"
EXACT: Final = "Each clock read takes one microsecond. For exact times, pass --lab-read-cost=0"
TOO_EXACT: Final = (
    "Virtual sleeps are exact. If the test expects a sleep to overshoot, as real ones do, pass "
    "--lab-read-cost=1e-6, or use --lab-virtual instead of the fixture."
)
MANUAL: Final = "For all limitations, see docs/virtual_time.md in the foundation-lab manual."

ENDED_THREADS: Final = (
    "These threads were stopped at the end of an earlier test: {}. If this test uses an object "
    "that depends on them, such as a shared client or database engine, create that object in a "
    "fixture."
)
PAUSED_LOOPS: Final = (
    "The event loops of these threads were paused at the end of an earlier test: {}. They resume "
    "when a test on the shared clock uses them. To keep one running, start it in a session fixture."
)


def describe_limits(*, is_unchanged: bool, is_near_miss: bool) -> str:
    """Return why a test ran in virtual time, and what to try if that made it fail.

    Args:
        is_unchanged: Whether it ran with ``--lab-virtual``, and not with the fixture.
        is_near_miss: Whether it failed by so little that the cost of reading a clock may matter.
    """
    lines = [OF_THE_OPTION, IN_REAL_TIME] if is_unchanged else [OF_THE_FIXTURE]
    if is_near_miss:
        lines.append(EXACT if is_unchanged else TOO_EXACT)
    return "\n".join([*lines, *describe_leftovers(), MANUAL])


def describe_leftovers() -> list[str]:
    """Return a line on the threads that earlier tests left behind, and one on their loops."""
    schedulers = filter(None, [VirtualLock.scheduler, *_SCHEDULERS.values()])
    paused = [body.process.name for each in schedulers for body in reversed(each.paused)]
    stopped = [*(each.name for each in LEFTOVERS if each.has_new_jobs()), *ENDED]
    lines = [ENDED_THREADS.format(", ".join(dict.fromkeys(stopped)))] if stopped else []
    return lines + ([PAUSED_LOOPS.format(first_few(dict.fromkeys(paused), 5))] if paused else [])
