"""A child process that calls functions for its parent, one at a time.

Unlike a process pool, an idle one leaves no thread in the parent, where it would disturb virtual
time, forks and checks for leaked threads. A daemon, such as a Dask worker, can start one too.
"""

from __future__ import annotations

import atexit
import gc
import os
import pickle
import subprocess
import sys
import threading
from concurrent.futures import Future
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

from foundation_lab._interface.garbage import GC_THRESHOLD
from foundation_lab.experiments.harness.executors.import_path import ImportPath
from foundation_lab.experiments.harness.run_cache.inputs import WORKER_DEFAULTS

if TYPE_CHECKING:
    from collections.abc import Callable

if sys.platform == "win32":
    import msvcrt

_T = TypeVar("_T")

_BOOTSTRAP: Final = (
    "import signal, sys; signal.signal(signal.SIGINT, signal.SIG_IGN); "  # the parent handles it
    "import pickle; sys.path[:], sys.argv[:], pipes = pickle.load(sys.stdin.buffer); "
    "pickle.load(sys.stdin.buffer).install(); "
    f"from {__name__} import serve; serve(*pipes)"
)


def chosen_hash_seed() -> str | None:
    """Return the user's ``PYTHONHASHSEED``. Without one, this process has a random hash seed."""
    given = os.environ.get("PYTHONHASHSEED", "")
    return given if given.isdigit() else None


def usual_hash_seed() -> str:
    """Return the hash seed of workers."""
    return chosen_hash_seed() or WORKER_DEFAULTS["PYTHONHASHSEED"]


class Interpreter:
    """A new interpreter with the caller's import path. It exits when the caller does."""

    def __init__(self, hash_seed: str | None = None) -> None:
        (their_requests, requests), (replies, their_replies) = os.pipe(), os.pipe()
        self._requests, self._replies = os.fdopen(requests, "wb"), os.fdopen(replies, "rb")
        try:
            self._child = _spawn([their_requests, their_replies], hash_seed or usual_hash_seed())
        finally:
            os.close(their_requests)
            os.close(their_replies)

    def call(
        self, function: Callable[..., _T], *arguments: object, keep_alive: float | None = None
    ) -> _T:
        """Call a function in the child, which then waits `keep_alive` seconds for the next call.

        Raises:
            ChildProcessError: The child has exited; an exception in the function also ends it.
        """
        try:
            self._send(pickle.dumps((function, arguments, keep_alive)))
            return cast("_T", pickle.load(self._replies))  # noqa: S301  (from our own child)
        except (EOFError, OSError, ValueError, pickle.UnpicklingError) as error:
            self.close(kill=True)
            raise ChildProcessError("the worker process died") from error
        except BaseException:
            self.close(kill=True)
            raise

    def submit(self, function: Callable[..., _T], *arguments: object) -> Future[_T]:
        """Start a `call` in the background."""
        future: Future[_T] = Future()

        def wait() -> None:
            try:
                future.set_result(self.call(function, *arguments))
            except Exception as error:  # noqa: BLE001  (the future passes it on)
                future.set_exception(error)

        threading.Thread(target=wait, daemon=True).start()
        return future

    def close(self, *, kill: bool = False) -> None:
        """End the child. Unless it is killed, it flushes its files and runs its exit handlers."""
        if kill:
            self._child.kill()
        with suppress(OSError, ValueError):  # it has exited already
            self._send(b"")
        self._child.wait()
        self._replies.close()
        with suppress(OSError):
            self._requests.close()

    def _send(self, request: bytes) -> None:
        pickle.dump(request, self._requests)
        self._requests.flush()


def _spawn(pipes: list[int], hash_seed: str) -> subprocess.Popen[bytes]:
    options: dict[str, Any] = {"pass_fds": pipes}
    if sys.platform == "win32":
        pipes = [msvcrt.get_osfhandle(pipe) for pipe in pipes]
        for handle in pipes:
            os.set_handle_inheritable(handle, True)  # noqa: FBT003  (it takes no keywords)
        options = {"startupinfo": subprocess.STARTUPINFO(lpAttributeList={"handle_list": pipes})}
    environment = WORKER_DEFAULTS | dict(os.environ) | {"PYTHONHASHSEED": hash_seed}
    command = [sys.executable, "-P", "-c", _BOOTSTRAP]
    child: Any = subprocess.Popen(command, stdin=subprocess.PIPE, env=environment, **options)  # noqa: S603  (this Python)
    with suppress(OSError), child.stdin:  # the first call reports a failed start
        pickle.dump((sys.path, sys.argv, pipes), child.stdin)  # to import this package
        pickle.dump(ImportPath.current(), child.stdin)
    return cast("subprocess.Popen[bytes]", child)


def serve(requests: int, replies: int) -> None:
    """Answer the parent's calls; this is the child's main function."""
    if sys.platform == "win32":
        requests, replies = (msvcrt.open_osfhandle(handle, 0) for handle in (requests, replies))
    os.set_inheritable(replies, False)  # noqa: FBT003  (it takes no keywords)
    gc.set_threshold(GC_THRESHOLD)
    atexit.register(gc.freeze)
    inbox: SimpleQueue[bytes] = SimpleQueue()
    threading.Thread(target=_receive, args=(requests, inbox), daemon=True).start()
    keep_alive = None
    with suppress(Empty, BrokenPipeError), os.fdopen(replies, "wb") as outbox:
        while request := inbox.get(timeout=keep_alive):
            function, arguments, keep_alive = pickle.loads(request)  # noqa: S301  (from the parent)
            reply = function(*arguments)
            with suppress(Exception):  # a model may have closed or replaced it
                sys.stdout.flush()
            pickle.dump(reply, outbox)
            outbox.flush()


def _receive(requests: int, inbox: SimpleQueue[bytes]) -> None:
    """Pass requests to the main thread, and exit as soon as the parent is gone."""
    with suppress(EOFError, OSError, pickle.UnpicklingError), os.fdopen(requests, "rb") as pipe:
        while True:
            inbox.put(pickle.load(pipe))  # noqa: S301  (from the parent)
    os._exit(1)
