"""Dispatch of each call of `time` and `datetime` to the virtual or to the real clock.

The functions of `time` are redirected (see `c_functions`); where that is not possible, their names
are replaced. Dates come from time-machine, which changes the C code of `datetime.now` to ask the
last traveller of a stack. The virtual clock is the first traveller, so those of a test come after
it and take precedence.

The calling module decides which clock answers: test runners and debuggers get the real one. A
block applies to the whole process (`dispatched`), or to one thread (`dispatched_in_thread`).
"""

from __future__ import annotations

import _datetime  # type: ignore[import-not-found]
import datetime as dt
import sys
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager
from types import FrameType
from typing import Any, ClassVar, Final

from foundation_lab._shell_hints.installation import how_to_install
from foundation_lab.virtual_runtime.patching.c_functions import obstacle
from foundation_lab.virtual_runtime.patching.clock_function import (
    SLEEP,
    ClockFunction,
    package_of,
    sleep_patch,
)
from foundation_lab.virtual_runtime.patching.originals import (
    CLOCKS,
    TOOLS,
    Aliases,
    running_thread,
)
from foundation_lab.virtual_runtime.patching.patches import SharedBlock, replaced, undone_by

# At its import, time-machine takes whatever has these names for C functions, and later writes into
# them. A mock or one of freezegun's classes must not be there.
with replaced(
    [
        *((time, name, function) for name, function in CLOCKS.items()),
        *((dt, name, getattr(_datetime, name)) for name in ("date", "datetime")),
    ]
):
    import time_machine

# These names of time-machine are private. If one is missing, `_require_private_names` says so when
# virtual time begins; the import must succeed, because pytest's hooks make it for every test.
_HOOKS: Final[Any] = getattr(time_machine, "_time_machine", None)
_TRAVELLERS: Final[Any] = getattr(time_machine, "traveller_stack", None)
_original_time_ns: Final[Any] = getattr(_HOOKS, "original_time_ns", None)

_TESTED_VERSION: Final = "3.6"

WAITING: Final = frozenset({"threading", "queue", "concurrent", "asyncio"})
"""Packages that get the real clock in real threads, where their waits are real."""

_BESIDE_COROUTINES: Final = WAITING - {"asyncio"} | {
    *("foundation_lab", "multiprocessing", "selectors", "socket", "ssl", "tqdm"),
}
"""Packages that `dispatched_in_thread` leaves alone: they wait or measure in real time."""

BESIDE_REAL_LOOPS: Final = _BESIDE_COROUTINES | {"asyncio"}
"""The same for threads whose event loops are real."""

FOLLOWERS: Final[dict[int, Mapping[str, Callable[..., Any]]]] = {}
"""The replacements for real threads that follow the clock of another thread, by identifier."""

LOGGERS: Final = frozenset({"logging", "structlog", "loguru"})


@contextmanager
def dispatched(
    functions: Mapping[str, Callable[..., Any]],
    *,
    owner: object = None,
    spared: frozenset[str] = frozenset(),
) -> Iterator[None]:
    """Let the clocks call other functions during the block; blocks may be nested.

    Args:
        functions: Replacements of the functions of `time`, by name. Dates use ``now``, which
            returns nanoseconds since 1970. Clocks without a replacement stay real.
        owner: The simulation whose time they show.
        spared: Packages that keep the real clocks.
    """
    target = _Target(functions, owner, spared)
    with clock_patches(), replaced([(_Target, "active", target)]):
        yield


@contextmanager
def dispatched_in_thread(
    functions: Mapping[str, Callable[..., Any]], spared: frozenset[str] = _BESIDE_COROUTINES
) -> Iterator[None]:
    """Like `dispatched`, but only for the calling thread; each thread may have such blocks."""
    target = _Target(functions, None, spared)
    targets = _OF_THREADS.setdefault(target.thread, [])

    def leave() -> None:
        targets.remove(target)
        if not targets:
            del _OF_THREADS[target.thread]

    targets.append(target)
    with undone_by(leave), clock_patches():
        yield


def is_dispatched_to(owner: object) -> bool:
    """Return whether the innermost block of `dispatched` shows the time of a simulation."""
    return _Target.active is not None and _Target.active.owner is owner


def is_in_virtual_time() -> bool:
    """Return whether a block of `dispatched` shows the time of any simulation."""
    return _Target.active is not None and _Target.active.owner is not None


@SharedBlock
@contextmanager
def clock_patches() -> Iterator[None]:
    """Replace the clocks during the block; outside of `dispatched`, they show real time."""
    with _dates(), _functions():
        yield


@contextmanager
def keeping_dates(block: AbstractContextManager[None]) -> Iterator[None]:
    """Enter a block of other clocks without a jump of a date that the test has set.

    Unless they are frozen, time-machine and freezegun add the time that the clock below them has
    advanced. The change to another clock and back must not count.
    """
    entered = ExitStack()
    with _same_dates():
        entered.enter_context(block)
    try:
        yield
    finally:
        with _same_dates():
            entered.close()


def reading_frame() -> FrameType:
    """Return the frame of the code that is reading a virtual clock."""
    frame = sys._getframe(1)
    while frame.f_back and package_of(frame.f_globals.get("__name__")) in {None, "foundation_lab"}:
        frame = frame.f_back
    return frame


def is_read_by_a_logger() -> bool:
    """Return whether a clock is being read for the timestamp of a log record."""
    return package_of(reading_frame().f_globals.get("__name__")) in LOGGERS


def reaches_every_reference() -> bool:
    """Return whether the patches also reach a clock in a default argument or in an attribute."""
    return "monotonic" not in _BY_NAME


def require_one_clock() -> None:
    """Refuse virtual time for a whole program if some of its clocks would stay real.

    Raises:
        RuntimeError: The patches do not reach every reference.
    """
    cause = obstacle()
    if cause is None and not reaches_every_reference():
        cause = "the functions of `time` are not the usual ones"
    if cause is not None:
        raise RuntimeError(
            f"Virtual time cannot redirect stored clock functions, because {cause}. Code such as "
            "TTLCache(timer=time.monotonic) would stay in real time, and wrong tests could pass. "
            "To accept that, pass --lab-two-clocks to pytest, or two_clocks=True to the block."
        )


def real(name: str, *args: Any) -> Any:
    """Call a function of `time` on the real clock."""
    return _FUNCTIONS[name].real(*args)


def travelled_time() -> int | None:
    """Return the nanoseconds since 1970 that a test has set with time-machine, if it has."""
    others = _TRAVELLERS[1:]
    return others[-1].time_ns() if others else None


def is_date_set() -> bool:
    """Return whether a test has set the date with time-machine or freezegun."""
    return bool(_freezers()) or any(each is not _Traveller for each in _TRAVELLERS or ())


def _freezers() -> Any:
    return getattr(sys.modules.get("freezegun.api"), "freeze_factories", ())


class _Target:
    """The replacements of a block.

    Attributes:
        active: The innermost block of `dispatched`.
        outer: The one that was active when this block began.
    """

    active: ClassVar[_Target | None] = None

    def __init__(
        self, functions: Mapping[str, Callable[..., Any]], owner: object, spared: frozenset[str]
    ) -> None:
        self.functions = functions
        self.owner = owner
        self.spared = spared
        self.thread = running_thread()
        self.outer = _Target.active


_OF_THREADS: Final[dict[int, list[_Target]]] = {}
"""The blocks of `dispatched_in_thread` of each thread; the innermost is the last."""


def _replacement(name: str, caller: FrameType | None) -> Callable[..., Any] | None:
    """Return the virtual function for a caller, or ``None`` if it gets the real one."""
    target, thread = _Target.active, running_thread()
    own = _OF_THREADS.get(thread)
    if target is None and not own and thread not in FOLLOWERS:
        return None
    package = package_of(caller and caller.f_globals.get("__name__"))
    if package is None and not (caller and caller.f_code is call_for_the_application.__code__):
        return None
    if own and own[-1].outer is target and package not in own[-1].spared:
        function = own[-1].functions.get(name)
        if function is not None:
            return function
    if not own and (followed := FOLLOWERS.get(thread)):
        is_a_job = caller is not None and caller.f_code.co_name == "run"  # ``submit(time.time)``
        return followed.get(name) if is_a_job or package not in BESIDE_REAL_LOOPS else None
    if target is None or package in target.spared:
        return None
    return None if thread != target.thread and package in WAITING else target.functions.get(name)


def call_for_the_application(function: Callable[..., Any], *args: Any) -> Any:
    """Call a function such as `time.sleep`, which must not take this package for its caller."""
    return function(*args)


# -- Functions of `time` ---------------------------------------------------------------------------


def _replace_functions() -> dict[str, ClockFunction]:
    """Return the replacements. During a travel, they must not take its functions for real ones."""
    with ExitStack() as interruption:
        if _TRAVELLERS:
            _HOOKS.unpatch()
            interruption.callback(_HOOKS.patch)
        return {name: SLEEP if name == "sleep" else ClockFunction(name) for name in CLOCKS}


ClockFunction.replacement = staticmethod(_replacement)
_FUNCTIONS: Final = _replace_functions()
_REDIRECTIONS: Final = [
    each.redirection for each in _FUNCTIONS.values() if each.redirection and each is not SLEEP
]
_BY_NAME: Final = [name for name, each in _FUNCTIONS.items() if each.redirection is None]
_ALIASES: Final = Aliases({(time, name): CLOCKS[name] for name in _BY_NAME}, TOOLS)


@contextmanager
def _functions() -> Iterator[None]:
    def stop() -> None:
        for redirection in _REDIRECTIONS:
            redirection.stop()

    with (
        sleep_patch(),
        undone_by(stop),
        replaced((time, name, _FUNCTIONS[name]) for name in _BY_NAME),
        replaced(_ALIASES.patches() if _BY_NAME else ()),
    ):
        for redirection in _REDIRECTIONS:
            redirection.start()
        yield


# -- Dates -----------------------------------------------------------------------------------------


class _Traveller:
    """The virtual clock as time-machine sees it."""

    @staticmethod
    def time_ns() -> Any:
        caller = sys._getframe().f_back
        if caller is not None and caller.f_code.co_qualname.startswith("_EscapeHatch"):
            return _real_time_ns()  # time-machine's way to read the real clock
        return (_replacement("now", caller) or _real_time_ns)()


def _real_time_ns() -> Any:
    try:
        return _original_time_ns()
    except ValueError:  # the block has ended while another thread was reading the date
        return real("time_ns")


@contextmanager
def _dates() -> Iterator[None]:
    """Put the virtual clock on time-machine's stack.

    time-machine writes into the functions of `time` only when its stack becomes empty or ceases to
    be, and so never while they are redirected.

    Raises:
        RuntimeError: The installed time-machine lacks a name that this needs.
    """
    _require_private_names()

    def leave() -> None:
        _TRAVELLERS.remove(_Traveller)
        if not _TRAVELLERS:
            _HOOKS.unpatch()
        _hand_over_uuid_functions()

    for module in (time_machine, _HOOKS):  # its C code looks them up; pytester unloads modules
        sys.modules.setdefault(module.__name__, module)
    _HOOKS.patch()
    _TRAVELLERS.insert(0, _Traveller)
    with undone_by(leave), replaced([(_HOOKS, "original_time_ns", _Traveller.time_ns)]):
        yield


@contextmanager
def _same_dates() -> Iterator[None]:
    """Undo what the block does to the ticking dates of time-machine and freezegun."""
    ticking = [(each, each()) for each in _freezers() if hasattr(each, "start")]
    travels = [(each, each.time_ns()) for each in _TRAVELLERS or () if each is not _Traveller]
    yield
    for traveller, before in travels:
        traveller.shift((before - traveller.time_ns()) / 1e9)
    for freezer, before in ticking:
        freezer.start += freezer() - before


def _require_private_names() -> None:
    found = {
        "traveller_stack": isinstance(_TRAVELLERS, list),
        **{
            f"_time_machine.{name}": hasattr(_HOOKS, name)
            for name in ("patch", "unpatch", "original_time_ns")
        },
    }
    if missing := [name for name, exists in found.items() if not exists]:
        raise RuntimeError(
            f"Virtual dates require {', '.join(missing)}, which the installed version of "
            "time-machine does not provide. To install a supported version, "
            f"{how_to_install(f'time-machine=={_TESTED_VERSION}.*')}"
        )


_SAVED_UUID_FUNCTIONS: Final = {
    "_generate_time_safe": "original_uuid_generate_time_safe",
    "_UuidCreate": "original_uuid_uuid_create",
}
"""The functions of `uuid` that a travel switches off, and the names under which it saves them."""


def _hand_over_uuid_functions() -> None:
    """Save or restore the functions of `uuid` for a travel that overlaps the end of virtual time.

    time-machine does so only when its stack is empty, which it is not during virtual time.
    """
    saved = vars(time_machine)
    for name, saved_name in _SAVED_UUID_FUNCTIONS.items():
        if _TRAVELLERS and saved.get(saved_name) is None:
            saved[saved_name] = getattr(uuid, name, None)
        elif not _TRAVELLERS and saved.get(saved_name) is not None:
            setattr(uuid, name, saved[saved_name])
            saved[saved_name] = None
