"""Waits for child processes and their pipes on Windows, where `select` takes only sockets.

`subprocess` and `multiprocessing` serve these pipes in threads. Those threads are virtual, so one
that blocked in the operating system would stop all others.
"""

from __future__ import annotations

import sys

if sys.platform == "win32":  # pragma: no cover
    import _winapi
    import msvcrt
    from contextlib import suppress
    from multiprocessing import connection, popen_spawn_win32
    from subprocess import Popen
    from typing import TYPE_CHECKING, Any

    from foundation_lab.telemetry.real_threads import start_thread
    from foundation_lab.virtual_runtime.threads.system_waits import Waits, cooperative, has_workers

    if TYPE_CHECKING:
        from collections.abc import Iterator

        from foundation_lab.virtual_runtime.patching.patches import Patch

    def patches() -> Iterator[Patch]:
        """Yield the replacements of the functions that block only on Windows."""
        yield cooperative(Popen, "_stdin_write", _write_input)
        yield cooperative(connection, "_exhaustive_wait", _wait_for_handles)
        yield cooperative(connection.PipeConnection, "_recv_bytes", _receive)
        yield cooperative(popen_spawn_win32.Popen, "wait", _wait_for_worker)

    def has_output(file: int) -> bool:
        """Return whether reading a pipe would return or fail at once."""
        with suppress(OSError):
            return bool(_winapi.PeekNamedPipe(msvcrt.get_osfhandle(file))[0])
        return True

    def _write_input(waits: Waits, real: Any, *args: Any) -> None:
        """Write the input of a process in a real thread, while virtual ones read its output."""
        errors: list[Exception | None] = []

        def write() -> None:
            try:
                real(*args)
            except Exception as error:  # noqa: BLE001  (it is raised in the caller)
                errors.append(error)
            else:
                errors.append(None)

        start_thread(write, ())
        waits.for_files(lambda: errors, (), None, is_outside=True)
        if errors[0] is not None:
            raise errors[0]

    def _wait_for_handles(waits: Waits, real: Any, handles: Any, milliseconds: int) -> Any:
        # Let others run: one thread of a pool repeats this until another has read the result.
        if milliseconds != _winapi.INFINITE or real(handles, 0):
            waits.block(waits.sim.timeout(0))
        if not milliseconds:
            return real(handles, 0)
        timeout = None if milliseconds == _winapi.INFINITE else milliseconds / 1000
        is_outside = timeout is not None or has_workers()
        return waits.for_files(lambda: real(handles, 0), (), timeout, is_outside=is_outside)

    def _receive(_waits: Waits, real: Any, pipe: Any, *args: Any) -> Any:
        with suppress(OSError):  # reading raises the error that callers expect
            pipe.poll(None)
        return real(pipe, *args)

    def _wait_for_worker(waits: Waits, real: Any, worker: Any, timeout: float | None = None) -> Any:
        if timeout != 0:
            waits.for_files(lambda: real(worker, 0) is not None, (), timeout, is_outside=True)
        return real(worker, 0)
