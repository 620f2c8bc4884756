"""What a collection waits for: the end of its command or, without one, a signal."""

from __future__ import annotations

import os
import signal
import subprocess
import threading
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Final

from foundation_lab.output.progress import in_notebook

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

_PASSED_ON: Final = tuple(
    getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGHUP") if hasattr(signal, name)
)

_KILLED: Final = 128
"""As in a shell, the exit code after a signal is this plus the signal's number."""

_GRACE: Final = 10
"""The seconds that a command gets for its last telemetry after the signal to stop."""


class Command:
    """A running command; without arguments, nothing runs and the first signal ends the wait."""

    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None
        self._is_stopped = False
        self._is_terminated = False

    @property
    def has_ended(self) -> bool:
        """Whether there is nothing more to wait for."""
        return self._is_stopped if self._process is None else self._process.poll() is not None

    @property
    def exit_code(self) -> int | None:
        """The exit code as a shell gives it; ``None`` if no command has ended."""
        code = None if self._process is None else self._process.returncode
        if self._is_terminated and code == -signal.SIGTERM:
            return 0  # it ended because of the signal to stop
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
                    self._process = subprocess.Popen(arguments, env=environment)  # noqa: S603  (the user's)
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
        self._is_stopped = True
        # A second Ctrl-C would interrupt the command while it sends its last telemetry.
        if self._process is not None and not (number == signal.SIGINT and _group_is_interrupted()):
            self._process.send_signal(number)

    def _stop(self) -> None:
        if self._process is None or self._process.poll() is not None:
            return
        self._is_terminated = True
        self._process.terminate()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(_GRACE)
        self._process.kill()
        self._process.wait()


def _group_is_interrupted() -> bool:
    """Return whether an interrupt reaches the command, too: from a terminal, or from Jupyter."""
    if os.name == "nt" or in_notebook():
        return True
    try:
        with open("/dev/tty", "rb", buffering=0) as terminal:  # noqa: PTH123  (not a file of a folder)
            return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    except OSError:
        return False
