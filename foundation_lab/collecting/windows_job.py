"""A command on Windows, together with the processes that it starts.

Windows cannot replace a process by another. A launcher such as ``opentelemetry-instrument`` starts
the application and exits, and ``npm.cmd`` runs it below cmd.exe. So the command runs in a job
object, which its descendants join. It has ended when the job is empty, and is stopped as a whole.
"""

from __future__ import annotations

import sys

if sys.platform == "win32":  # pragma: no cover
    import ctypes
    import shutil
    import subprocess
    from ctypes.wintypes import DWORD, HANDLE, LARGE_INTEGER
    from typing import TYPE_CHECKING, Final

    from foundation_lab._shell_hints.shell import command_line

    if TYPE_CHECKING:
        from collections.abc import Mapping, Sequence

    _KERNEL: Final = ctypes.WinDLL("kernel32")
    _KERNEL.CreateJobObjectW.restype = HANDLE
    _CREATE_SUSPENDED: Final = 0x4
    _BASIC_ACCOUNTING: Final = 1

    class _Accounting(ctypes.Structure):
        """``JOBOBJECT_BASIC_ACCOUNTING_INFORMATION``."""

        _fields_ = (
            ("times", LARGE_INTEGER * 4),
            *((name, DWORD) for name in ("page_faults", "started", "active", "terminated")),
        )

    class Job(subprocess.Popen[bytes]):
        """A process whose `poll` and `kill` include its descendants."""

        def __init__(self, arguments: Sequence[str], env: Mapping[str, str]) -> None:
            # Windows itself would look beside the running Python first, and only for .exe files.
            program = shutil.which(arguments[0], path=env.get("PATH")) or arguments[0]
            is_batch = program.lower().endswith((".bat", ".cmd"))
            words = [program.replace("/", "\\"), *arguments[1:]]
            command = command_line(*words) if is_batch else words  # cmd.exe would interpret a&b
            super().__init__(command, env=env, shell=is_batch, creationflags=_CREATE_SUSPENDED)
            process = HANDLE(vars(self)["_handle"])
            self._job = HANDLE(_KERNEL.CreateJobObjectW(None, None))
            # If Windows refuses, the job stays empty, and only the process itself counts.
            _KERNEL.AssignProcessToJobObject(self._job, process)
            ctypes.WinDLL("ntdll").NtResumeProcess(process)

        def poll(self) -> int | None:
            """Return the exit code of the first process, once all processes have ended."""
            counts = _Accounting()
            if self._job:  # a null handle would mean the job of this process
                size = ctypes.sizeof(counts)
                _KERNEL.QueryInformationJobObject(
                    self._job, _BASIC_ACCOUNTING, ctypes.byref(counts), size, None
                )
            return None if counts.active else super().poll()

        def kill(self) -> None:
            """End all processes at once, and release the job."""
            if self._job:
                _KERNEL.TerminateJobObject(self._job, 1)
                _KERNEL.CloseHandle(self._job)
                self._job = HANDLE()
            super().kill()
