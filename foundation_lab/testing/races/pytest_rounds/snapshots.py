"""Snapshots: forks of this process, in which any number of calls start from the same state.

A snapshot only waits for calls, and forks once more for each. It shares no file, pipe or connection
with the process that took it, so that a call cannot leave one in a state which that process does
not expect. Real threads do not exist in it.
"""

from __future__ import annotations

import gc
import os
import pickle
import signal
import socket
import stat
import tempfile
import warnings
import weakref
from collections.abc import Callable
from contextlib import suppress
from multiprocessing.connection import Pipe, wait
from pathlib import Path
from traceback import format_exception_only
from typing import Any, Final, NoReturn

from foundation_lab.testing.races.pytest_rounds.stalls import (
    DUMP_STACKS,
    Stall,
    dump_stacks_on_request,
    explain_stall,
)
from foundation_lab.virtual_runtime.patching.originals import fcntl

POLL: Final = 0.1
"""Seconds between two checks whether the caller still waits for a call."""

LAST_REPLY: Final = 2.0
"""Seconds after which a snapshot counts as stuck if it has not ended a call when told to."""

_DESCRIPTORS: Final = Path("/dev/fd")
_os: Final[Any] = os  # Windows lacks some of its functions


class SnapshotError(Exception):
    """No snapshot could be taken, or a call in one has not returned; the message says why."""


class ProcessSnapshot:
    """The present state of this process. It ends with `close`, or when it is destroyed.

    Args:
        context: An object that each call receives as its first argument, without pickling.
        prepare: Runs once in the snapshot before its first call, to save the calls some work.

    Raises:
        SnapshotError: The system cannot fork, or the process has a file that it must not share.
    """

    def __init__(self, context: object, prepare: Callable[[], object]) -> None:
        if not (hasattr(os, "fork") and _DESCRIPTORS.is_dir()):
            raise SnapshotError("forking is not supported on this platform")
        try:
            _refuse_databases_and_servers()
            requests, self._requests = Pipe(duplex=False)
            self._replies, replies = Pipe(duplex=False)
            pid = _fork()
        except OSError as error:
            raise SnapshotError(f"the process could not be forked: {error}") from None
        if pid == 0:
            _exit_after(_serve, requests, replies, context, prepare)
        requests.close()
        replies.close()
        self.close = weakref.finalize(self, _end, os.getpid(), pid, self._requests, self._replies)

    def call(
        self,
        function: Callable[..., Any],
        *args: object,
        check: Callable[[], None],
        longest_stall: float,
    ) -> Any:
        """Return the result of a function in a fresh copy of the state.

        Args:
            function: The function; it, its arguments and its result are pickled.
            args: Its arguments after the context.
            check: Is called while the function runs, and ends it by raising an exception.
            longest_stall: The seconds for which all its threads may wait for each other.

        Raises:
            SnapshotError: The function has raised an exception or stalled, or its process has died.
        """
        try:
            self._requests.send_bytes(pickle.dumps(((function, args), longest_stall)))
            try:
                while not self._replies.poll(POLL):
                    check()
            finally:
                self._requests.send_bytes(b"")  # ends the call if it still runs
                if not self._replies.poll(LAST_REPLY):
                    self.close()
                reply = b"" if self._replies.closed else self._replies.recv_bytes()
            result = pickle.loads(reply)  # noqa: S301  (from our own fork)
        except (OSError, EOFError, pickle.UnpicklingError):
            raise SnapshotError("the forked process exited unexpectedly") from None
        if isinstance(result, SnapshotError):
            raise result
        return result


def _fork() -> int:
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about threads
        pid: int = _os.fork()
    if pid == 0:
        _os.setpgid(0, 0)  # Ctrl-C is for pytest to answer
    return pid


def _end(owner: int, pid: int, requests: Any, replies: Any) -> None:
    """End a snapshot, unless this is a fork of the process that took it."""
    if os.getpid() == owner:
        requests.close()
        replies.close()
        with suppress(OSError):  # a test may have waited for it already
            if os.waitpid(pid, _os.WNOHANG)[0] == 0:
                _kill(pid)


def _kill(pid: int) -> None:
    """End a child process, and the processes that it has started."""
    for send in (_os.kill, _os.killpg):
        with suppress(OSError):
            send(pid, getattr(signal, "SIGKILL", signal.SIGTERM))
    with suppress(ChildProcessError):  # the program may ignore SIGCHLD
        os.waitpid(pid, 0)


# -- Open files ------------------------------------------------------------------------------------


def _open_files() -> dict[int, os.stat_result]:
    files = {}
    for number in [int(entry.name) for entry in _DESCRIPTORS.iterdir()]:
        with suppress(OSError):  # the descriptor of the listing itself
            files[number] = os.fstat(number)
    return files


def _refuse_databases_and_servers() -> None:
    """Refuse the files that can be neither shared nor disconnected.

    SQLite deletes the journal of a database that seems empty. A server of this process would queue
    the connections of a call, and answer them in a later test.
    """
    files = _open_files()
    standard = [files[number] for number in (0, 1, 2) if number in files]
    for number, file in files.items():
        if any(os.path.samestat(file, one) for one in standard):
            continue
        has_a_name = stat.S_ISREG(file.st_mode) and file.st_nlink > 0
        if has_a_name and fcntl.fcntl(number, fcntl.F_GETFL) & os.O_RDWR:
            name = (_DESCRIPTORS / str(number)).resolve()
            message = (
                f"{name} is open for reading and writing, and cannot be shared with a forked "
                "process"
            )
            raise SnapshotError(message)
        if stat.S_ISSOCK(file.st_mode) and _is_listening(number):
            raise SnapshotError("a listening server socket cannot be shared with a forked process")


def _is_listening(number: int) -> bool:
    is_blocking = os.get_blocking(number)  # a default timeout of sockets would change that
    borrowed = socket.SocketType(fileno=number)
    try:
        return bool(borrowed.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))
    except OSError:  # macOS does not tell
        return False
    finally:
        borrowed.detach()
        os.set_blocking(number, is_blocking)


def _disconnect_files(kept: set[int]) -> None:
    """Put an empty file in the place of each temporary one, and the null device in all others."""
    files = _open_files()
    null = os.open(os.devnull, os.O_RDWR)
    for number, file in files.items():
        if stat.S_ISREG(file.st_mode) and file.st_nlink == 0:  # as those of pytest's capture
            with tempfile.TemporaryFile() as empty:
                os.dup2(empty.fileno(), number)
        elif number not in kept:
            os.dup2(null, number)


# -- In the forks ----------------------------------------------------------------------------------


def _exit_after(function: Callable[..., None], *args: object) -> NoReturn:
    """Call a function, and then end the process without the clean-up of the one that forked it."""
    try:
        function(*args)
    finally:
        os._exit(0)


def _serve(requests: Any, replies: Any, context: object, prepare: Callable[[], object]) -> None:
    """Answer each call, until the process that took the snapshot has gone."""
    gc.freeze()  # the finalizers of its garbage are for that process to run
    _disconnect_files(kept={requests.fileno(), replies.fileno()})
    wait([requests])
    prepare()
    while True:
        if request := requests.recv_bytes():
            call, longest_stall = pickle.loads(request)  # noqa: S301  (from the owner of this fork)
            replies.send_bytes(_call_in_a_fork(call, context, requests, longest_stall))


def _call_in_a_fork(
    call: tuple[Any, Any], context: object, requests: Any, longest_stall: float
) -> bytes:
    """Return the pickled result of a call, or what there is of it when it dies or is given up."""
    ended, end = Pipe(duplex=False)
    with ended, tempfile.TemporaryFile() as reply, tempfile.TemporaryFile() as stacks:
        with end:
            pid = _fork()
            if pid == 0:
                _exit_after(_answer, call, context, reply, stacks, end)
        try:
            stall = Stall(pid)
            while not wait([requests, ended], POLL):
                if stall.measure(POLL) > longest_stall:
                    return pickle.dumps(SnapshotError(explain_stall(_stacks_of(pid, stacks))))
        finally:
            _kill(pid)
        reply.seek(0)
        return reply.read()


def _stacks_of(pid: int, stacks: Any) -> str:
    """Return the stacks of a fork's threads, which it writes to a file when it is asked."""
    os.kill(pid, DUMP_STACKS)
    size = 0
    for _ in range(round(LAST_REPLY / POLL)):
        wait([], POLL)
        earlier, size = size, os.fstat(stacks.fileno()).st_size
        if 0 < size == earlier:
            break
    stacks.seek(0)
    return str(stacks.read(), errors="replace")


def _answer(call: tuple[Any, Any], context: object, reply: Any, stacks: Any, end: Any) -> None:
    function, args = call
    dump_stacks_on_request(stacks)
    try:
        result = pickle.dumps(function(context, *args))
    except BaseException as error:  # noqa: BLE001  (the caller reports it)
        words = format_exception_only(error)[-1].strip()
        result = pickle.dumps(SnapshotError(f"a forked run raised {words}"))
    reply.write(result)
    reply.flush()
    end.send_bytes(b"")  # a fork made by the call may keep the pipe open
