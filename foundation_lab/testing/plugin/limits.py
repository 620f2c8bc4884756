"""The limits of virtual time that may explain the failure of a test.

A limit is named if the runtime has met it during the test, or if the test, a helper or a
function in its traceback uses a name that belongs to it.
"""

from __future__ import annotations

from collections.abc import Iterator
from dis import get_instructions
from inspect import unwrap
from traceback import walk_tb
from types import CodeType, FunctionType
from typing import Final

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab.units.formatting import first_few
from foundation_lab.virtual_runtime.limits import MET, Limit
from foundation_lab.virtual_runtime.patching.dispatch import reaches_every_reference
from foundation_lab.virtual_runtime.patching.originals import TOOLS
from foundation_lab.virtual_runtime.tasks.tasks import ASYNCIO, OURS
from foundation_lab.virtual_runtime.threads.leftovers import LEFTOVERS
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from foundation_lab.virtual_runtime.threads.scheduler import _SCHEDULERS, ENDED

NAMES: Final = {
    Limit.COMPUTING: {"time", "monotonic", "perf_counter", "time_ns", "monotonic_ns", "now"},
    Limit.ONE_THREAD: {"get_native_id", "native_id", "thread_time", "_current_frames"},
    Limit.REAL_CLOCKS: {
        *("getmtime", "getctime", "getatime", "st_mtime", "st_mtime_ns", "st_ctime", "st_atime"),
        *("process_time", "getrusage", "datetime64"),
    },
    Limit.LOOP_INTERNALS: {"_scheduled", "_ssock", "_csock", "_signal_handlers"},
}
"""The functions and attributes whose use points to a limit."""

SOME: Final = "This test ran in virtual time and may be affected by these limitations:"
NONE: Final = "This test ran in virtual time. No known limitations were detected."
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


def describe_limits(
    test: object, failure: BaseException | None, *, is_unchanged: bool, is_far_off: bool
) -> str:
    """Return the section of a report on the limits.

    Args:
        test: The test function.
        failure: Its exception.
        is_unchanged: Whether it ran with ``--lab-virtual``, and not with the fixture.
        is_far_off: Whether it failed by more than the cost of reading a clock could explain.
    """
    used = {name for code in _functions(test, failure) for name in _names(code)}
    met = [limit for limit in Limit if limit in MET or used & NAMES.get(limit, set())]
    if not reaches_every_reference():
        met.append(Limit.TWO_CLOCKS)
    may_be_the_cost = Limit.COMPUTING in met and not is_far_off
    if is_unchanged:
        lines = [SOME if met else NONE, *(f"  - {limit.value}" for limit in met), IN_REAL_TIME]
        lines += [EXACT] if may_be_the_cost else []
    else:
        lines = [OF_THE_FIXTURE, *([TOO_EXACT] if may_be_the_cost else [])]
    return "\n".join([*lines, *describe_leftovers(), MANUAL])


def describe_leftovers() -> list[str]:
    """Return a line on the threads that earlier tests left behind, and one on their loops."""
    schedulers = filter(None, [VirtualLock.scheduler, *_SCHEDULERS.values()])
    paused = [body.process.name for each in schedulers for body in reversed(each.paused)]
    stopped = [*(each.name for each in LEFTOVERS if each.has_new_jobs()), *ENDED]
    lines = [ENDED_THREADS.format(", ".join(dict.fromkeys(stopped)))] if stopped else []
    return lines + ([PAUSED_LOOPS.format(first_few(dict.fromkeys(paused), 5))] if paused else [])


def _functions(test: object, failure: BaseException | None) -> Iterator[CodeType]:
    """Yield the code of the test, of the helpers that it names, and of its traceback."""
    if isinstance(test := unwrap(getattr(test, "__func__", test)), FunctionType):  # type: ignore[arg-type]
        yield test.__code__
        for name in _names(test.__code__):
            if isinstance(helper := test.__globals__.get(name), FunctionType):
                yield helper.__code__
    for frame, _ in walk_tb(None if failure is None else failure.__traceback__):
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        is_of_a_runner = package in TOOLS | {"pytest_asyncio", "unittest"}
        if not (is_of_a_runner or frame.f_code.co_filename.startswith((ASYNCIO, OURS))):
            yield frame.f_code


def _names(code: CodeType) -> Iterator[str]:
    """Yield the names that a function and its inner functions use."""
    for step in (step for inner in with_inner_code(code) for step in get_instructions(inner)):
        is_global = step.opname == "LOAD_GLOBAL" and step.argval != "time"  # as in `time.sleep`
        if is_global or step.opname in {"LOAD_ATTR", "LOAD_METHOD"}:
            yield step.argval
