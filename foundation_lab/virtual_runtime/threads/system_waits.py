"""Waits for the operating system that block only the calling virtual thread.

`select`, selectors and pipes are asked without waiting. If they are not ready, the
caller blocks in the simulation until the `Poller` finds that they are.
"""

from __future__ import annotations

import asyncio
import multiprocessing.process
import os
import select
import selectors
import socketserver
import sys
from contextlib import contextmanager, suppress
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, ClassVar, Final
from weakref import ref

from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.virtual_runtime.patching import dispatch as clock_dispatch
from foundation_lab.virtual_runtime.patching.originals import fcntl, running_thread
from foundation_lab.virtual_runtime.patching.patches import replaced
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.real_io.peers import borrowed, inode_of
from foundation_lab.virtual_runtime.real_io.poller import (
    PATIENCE,
    Grace,
    Poller,
    RealWait,
    poller_of,
)
from foundation_lab.virtual_runtime.threads.held_locks import Holder, note_holder
from foundation_lab.virtual_runtime.threads.locks import (
    EndlessWait,
    VirtualLock,
    cancel_timer,
    running_body,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.patching.patches import Patch


_real_now: Final = partial(clock_dispatch.real, "monotonic")
_real_select: Final = select.select
_real_poll: Final[Any] = getattr(select, "poll", None)
_SERVE_FOREVER: Final = socketserver.BaseServer.serve_forever.__code__

IDLE_POLLS: Final = 1000
"""Number of polls of an idle server of `socketserver` that are combined into one wait."""


@contextmanager
def system_waits(sim: Simulation, block: Callable[[Any], object]) -> Iterator[Waits]:
    """Let the `cooperative` functions run the simulation while they wait, during the block.

    `block` blocks the caller until an event.
    """
    waits = Waits(sim, block)
    with replaced([(Waits, "active", waits)]):
        try:
            yield waits
        finally:
            waits.poller.peers.has_started_processes = False
            for watch in waits.children:
                waits.poller.remove(watch)


class Waits:
    """Blocks callers until files are ready; see `system_waits`.

    Attributes:
        active: The instance of the present block.
        children: A watch for each process that the block has started.
    """

    active: ClassVar[Waits | None] = None

    def __init__(self, sim: Simulation, block: Callable[[Any], object]) -> None:
        self._sim = ref(sim)
        self.block = block
        self.children: list[RealWait] = []
        self._thread = running_thread()
        self._unanswered: dict[tuple[int, ...], Grace] = {}

    @property
    def sim(self) -> Simulation:
        """The simulation of the present block, even for a call that began in an earlier one.

        The reference is weak, since a frozen thread keeps this object alive.
        """
        return (Waits.active or self)._sim()  # type: ignore[return-value]

    @property
    def poller(self) -> Poller:
        """The poller of the simulation."""
        return poller_of(self.sim)

    def can_block(self) -> bool:
        """Return whether the caller is the main program, a virtual thread or a coroutine."""
        sim = self.sim
        if running_thread() != self._thread or self.poller.is_polling:
            return False
        if _is_in_a_thread():
            return True
        if getattr(asyncio._get_running_loop(), "sim", None) is sim:
            return not isinstance(sim.active_process, Process)
        return sim.active_process is None and not sim.running

    def for_files(
        self,
        ask: Callable[[], Any],
        files: Iterable[int],
        timeout: float | None,
        *,
        is_outside: bool = False,
    ) -> Any:
        """Block until `ask` returns something true; return its last result.

        Args:
            ask: Checks the files without waiting.
            files: Their descriptors.
            timeout: Seconds, or ``None`` for no limit.
            is_outside: Whether another process is known to answer; the timeout is real then.
        """
        key = tuple(files)
        # A thread that polls in vain continues its hold, so that the hold ends at some time.
        hold = self._unanswered.pop(key, None) or Grace(PATIENCE if _is_in_a_thread() else inf)
        hold.limit_to(None if is_outside else timeout)

        def hold_if_outside() -> Grace | None:
            return hold if is_outside or any(map(self.poller.peers.is_outside, key)) else None

        wait = partial(self.until, files=lambda: key, hold=hold_if_outside)
        if is_outside:
            end = inf if timeout is None else _real_now() + timeout
            limit = None if timeout is None else inf
            wait(lambda: ask() or _real_now() > end, limit, "another process")
            result = ask()
        else:
            result = wait(ask, timeout, "a socket or pipe")
        if not result:
            self._unanswered[key] = hold
        return result

    def until(self, ask: Callable[[], Any], timeout: float | None, what: str, **parts: Any) -> Any:
        """Block until `ask` returns something true, and return it; `parts` are those of `RealWait`.

        An infinite `timeout` stands for one that `ask` checks itself.
        """
        result = ask()
        if result or (timeout is not None and timeout <= 0):
            return result

        def wake() -> None:
            if not woken.triggered:
                self.poller.remove(watch)
                woken.succeed()

        def check() -> None:
            nonlocal result
            try:
                result = ask()
            except (OSError, ValueError):  # a closed file: the caller gets the error below
                wake()
            if result:
                wake()

        watch = RealWait(check, **parts)

        def stop_waiting() -> None:
            self.poller.remove(watch)
            cancel_timer(woken)

        is_idle = timeout is None and (body := running_body()) is not None and body.process.daemon
        woken = EndlessWatch(self.sim, what, watch) if is_idle else self.sim.wait(what)
        woken.on_abandon = stop_waiting
        if timeout is not None and timeout < inf:
            woken.timer = Timer(self.sim, self.sim.now + timeout, wake, last=True)
        self.poller.add(watch)
        try:
            self.block(woken)
        finally:
            stop_waiting()
        return result or ask()


class EndlessWatch(EndlessWait):
    """A daemon's wait without a timeout for something that has to be polled.

    Attributes:
        watch: Polls it.
        files: The identity of each file by its descriptor; none for a lock or a process.
    """

    def __init__(self, sim: Simulation, description: str, watch: RealWait) -> None:
        super().__init__(sim, description)
        self.watch = watch
        self.files = {file: _identity_of(file) for file in watch.files()}

    def poll(self) -> bool:
        """Check what it waits for, and return whether the wait is over."""
        if not self.triggered:
            self.watch.check()
        return self.triggered

    def has_lost_a_file(self) -> bool:
        """Return whether one of its files was closed; the number may be another file's by now."""
        return any(_identity_of(file) != known for file, known in self.files.items())


def _identity_of(file: int) -> object:
    if sys.platform != "linux":  # sockets have no inode
        with suppress(OSError, ValueError), borrowed(file) as sock:
            return sock.getsockname()
    return inode_of(file)


def cooperative(place: Any, name: str, wait: Callable[..., Any]) -> Patch:
    """Return the patch that replaces a function by ``wait(waits, function, *arguments)``.

    Callers that cannot block get the function itself, and so does everyone after the block.
    """
    function = getattr(place, name)
    known = _COOPERATIVE.get((place, name, wait))
    if known is not None and known.__wrapped__ is function:
        return place, name, known

    def call(*args: Any, **options: Any) -> Any:
        waits = Waits.active
        if waits is None or not waits.can_block():
            return function(*args, **options)
        return wait(waits, function, *args, **options)

    _, _, patched = in_place_of(place, name, call)
    if getattr(wait, "__closure__", True) is None:  # it refers to no simulation
        _COOPERATIVE[place, name, wait] = patched
    return place, name, patched


_COOPERATIVE: Final[dict[Patch, Any]] = {}


def is_ready(file: int, *, writing: bool = False) -> bool:
    """Return whether an operation on a file would return or fail at once."""
    if file < 0:
        return True
    if _real_poll is None:
        return any(_real_select([] if writing else [file], [file] if writing else [], [file], 0))
    poll = _real_poll()
    poll.register(file, select.POLLOUT if writing else select.POLLIN)
    return bool(poll.poll(0))


def has_workers() -> bool:
    """Return whether `multiprocessing` has started processes that may still run."""
    children = vars(multiprocessing.process)["_children"]
    return any(child._popen.returncode is None for child in tuple(children))


def _is_in_a_thread() -> bool:
    return VirtualLock.scheduler is not None and VirtualLock.scheduler.running_body is not None


def file_patches() -> Iterator[Patch]:
    """Yield the replacements of the functions that wait for files or for their locks."""
    yield cooperative(select, "select", _select)
    for name in ("SelectSelector", "PollSelector", "EpollSelector", "KqueueSelector"):
        if hasattr(selectors, name):
            yield cooperative(getattr(selectors, name), "select", _select_of_selector)
    if _real_poll is not None:
        yield select, "poll", _Poll
        yield cooperative(os, "read", _read)
    if fcntl is not None:
        yield cooperative(fcntl, "flock", _lock)
        yield cooperative(fcntl, "lockf", _lock)


# -- Files -----------------------------------------------------------------------------------------


def _select(waits: Waits, real: Any, *args: Any) -> Any:
    timeout = args[3] if len(args) == 4 else None
    if len(args) not in {3, 4} or (timeout is not None and timeout <= 0):
        return real(*args)
    groups = [list(group) for group in args[:3]]

    def ask() -> Any:
        ready = real(*groups, 0)
        return ready if any(ready) else None

    files = (descriptor_of(file) for group in groups for file in group)
    return ask() or waits.for_files(ask, files, timeout) or ([], [], [])


def _select_of_selector(waits: Waits, real: Any, selector: Any, timeout: Any = None) -> Any:
    if timeout is not None and timeout <= 0:
        return real(selector, timeout)
    frame, ask = sys._getframe(2), partial(real, selector, 0)
    if _is_in_a_thread() and (timeout is not None or ask()):
        waits.block(0.0)  # it may spin on a file that another thread is to read, as a `Pool` does
    if frame.f_code is _SERVE_FOREVER and timeout is not None:
        return _wait_for_a_client(waits, ask, frame.f_locals["self"], timeout)
    caller = frame.f_globals.get("__name__")
    is_outside = caller == "subprocess" or (
        caller == "multiprocessing.connection" and (timeout is not None or has_workers())
    )
    return waits.for_files(ask, selector.get_map() or (), timeout, is_outside=is_outside)


def _wait_for_a_client(waits: Waits, ask: Callable[[], Any], server: Any, interval: float) -> Any:
    """Wait for a server of `socketserver`, without those of its polls that have no effect.

    It wakes twice a second to check whether it must stop, which would make a long sleep slow.
    """
    files, began = [server.fileno()], waits.sim.now
    if type(server).service_actions is not socketserver.BaseServer.service_actions:
        return waits.for_files(ask, files, interval)
    ready = waits.for_files(
        lambda: ask() or server._BaseServer__shutdown_request, files, IDLE_POLLS * interval
    )
    if ready is not True:
        return ready or []
    return waits.for_files(ask, files, interval - (waits.sim.now - began) % interval)


class _Poll:
    """Replacement of the objects of `select.poll`."""

    def __init__(self) -> None:
        self._real = _real_poll()
        self._files: set[int] = set()
        self.modify = self._real.modify

    def register(self, file: Any, *events: int) -> None:
        self._real.register(file, *events)
        self._files.add(descriptor_of(file))

    def unregister(self, file: Any) -> None:
        self._real.unregister(file)
        self._files.discard(descriptor_of(file))

    def poll(self, timeout: float | None = None) -> Any:
        waits = Waits.active
        if timeout == 0 or waits is None or not waits.can_block():
            return self._real.poll(timeout)
        seconds = None if timeout is None or timeout < 0 else timeout / 1000
        return waits.for_files(partial(self._real.poll, 0), self._files, seconds)


def _read(waits: Waits, real: Any, file: int, size: int) -> Any:
    # While `subprocess` starts a child, nothing else may run: the loop is not ready for it.
    if size and sys._getframe(2).f_globals.get("__name__") != "subprocess":
        while not is_ready(file) and os.get_blocking(file):
            waits.for_files(partial(is_ready, file), [file], None)
    return real(file, size)


def descriptor_of(file: Any) -> int:
    """Return the number of a file, which may be that number already."""
    return file if isinstance(file, int) else int(file.fileno())


# -- Locks of files --------------------------------------------------------------------------------

_HELD: Final[dict[int, os.stat_result]] = {}
"""The files that were locked in virtual time, by descriptor. Some may have been closed since."""


def _lock(waits: Waits, real: Any, file: Any, operation: int, *region: int) -> None:
    def try_to_lock() -> bool:
        with suppress(BlockingIOError):
            real(file, operation | fcntl.LOCK_NB, *region)
            return True
        return False

    if operation not in {fcntl.LOCK_SH, fcntl.LOCK_EX}:
        real(file, operation, *region)
    elif not try_to_lock():
        number, hold = descriptor_of(file), Grace()
        _HELD.pop(number, None)
        what = "a file lock"
        waits.until(try_to_lock, None, what, hold=lambda: None if _is_held_here(number) else hold)
    if operation & fcntl.LOCK_UN:
        _HELD.pop(descriptor_of(file), None)
    elif real.__name__ == "flock":  # a lock of `lockf` excludes only other processes
        _note_flock(descriptor_of(file), real)


def _note_flock(file: int, flock: Any) -> None:
    status = _HELD[file] = os.fstat(file)

    def is_held() -> bool:
        return _HELD.get(file) is status and inode_of(file) == status.st_ino

    def release() -> None:
        del _HELD[file]
        flock(file, fcntl.LOCK_UN)

    note_holder(file, Holder(running_body(), is_held, release))


def _is_held_here(file: int) -> bool:
    """Return whether a virtual thread holds the lock of a file, so that the clock may advance."""
    for other, status in _HELD.items():
        with suppress(OSError):
            if all(os.path.samestat(os.fstat(each), status) for each in (file, other)):
                return True
    return False
