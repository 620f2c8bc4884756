"""What a collection waits for: the end of its command or, without one, a signal."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from foundation_lab._shell_hints.shell import in_notebook

if sys.platform == "win32":
    from foundation_lab.collecting.windows_job import Job as _Process

    _PASSED_ON: Final = (signal.SIGINT, signal.SIGBREAK)
else:
    from subprocess import Popen as _Process

    _PASSED_ON: Final = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

_KILLED: Final = 128
"""As in a shell, the exit code after a signal is this plus the signal's number."""

_CONTROL_C_EXIT: Final = 0xC000013A
"""The exit code of a program that Ctrl-C has ended on Windows."""

_GRACE: Final = 10
"""The seconds that a command gets for its last telemetry after the signal to stop."""


class Command:
    """A running command; without arguments, nothing runs and the first signal ends the wait."""

    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None
        self._is_stopped = False
        self._is_terminated = False
        self._must_be_stopped = False

    @property
    def has_ended(self) -> bool:
        """Whether there is nothing more to wait for."""
        if self._process is None:
            return self._is_stopped
        return self._must_be_stopped or self._process.poll() is not None

    @property
    def exit_code(self) -> int | None:
        """The exit code as a shell gives it; ``None`` if no command has ended."""
        code = None if self._process is None else self._process.returncode
        if self._must_be_stopped or code == _CONTROL_C_EXIT:
            return _KILLED + signal.SIGINT
        if self._is_terminated and (code == -signal.SIGTERM or sys.platform == "win32"):
            return 0  # it ended because it was told to stop
        return _KILLED - code if code is not None and code < 0 else code

    @contextmanager
    def running(self, arguments: Sequence[str], environment: Mapping[str, str]) -> Iterator[None]:
        """Run the command within the block, and pass signals on to it; then stop it if it runs.

        Raises:
            OSError: The command cannot be started.
        """
        with self._signals_passed_on():
            if arguments:
                try:
                    self._process = _Process(arguments, env=environment)  # noqa: S603  (the user's)
                except OSError as error:
                    raise type(error)(f"{arguments[0]!r} cannot be run: {error.strerror}") from None
            try:
                yield
            finally:
                self._stop()

    @contextmanager
    def _signals_passed_on(self) -> Iterator[None]:
        is_main = threading.current_thread() is threading.main_thread()
        handled = [
            each for each in _PASSED_ON if signal.getsignal(each) not in (signal.SIG_IGN, None)
        ]
        earlier = {each: signal.signal(each, self._pass_on) for each in handled if is_main}
        try:
            yield
        finally:
            for number, handler in earlier.items():
                signal.signal(number, handler)

    def _pass_on(self, number: int, _frame: object) -> None:
        is_repeated, self._is_stopped = self._is_stopped, True
        if self._process is None:
            return
        if sys.platform == "win32":
            # The console gives Ctrl-C to the command too. Jupyter does not, and nor can we.
            self._must_be_stopped = is_repeated or in_notebook()
        # A second Ctrl-C would interrupt the command while it sends its last telemetry.
        elif not (number == signal.SIGINT and _group_is_interrupted()):
            self._process.send_signal(number)

    def _stop(self) -> None:
        if self._process is None:
            return
        self._is_terminated = self._process.poll() is None
        if sys.platform != "win32":  # Windows cannot ask a program to stop
            self._process.terminate()
            with suppress(subprocess.TimeoutExpired):
                self._process.wait(_GRACE)
        self._process.kill()
        self._process.wait()


def _group_is_interrupted() -> bool:
    """Return whether an interrupt reaches the command, too: from a terminal, or from Jupyter."""
    if sys.platform == "win32" or in_notebook():
        return True
    try:
        with open("/dev/tty", "rb", buffering=0) as terminal:  # noqa: PTH123  (not a file of a folder)
            return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    except OSError:
        return False
