"""Failures of runs: what distinguishes them, and which are only the injected error."""

from __future__ import annotations

import linecache
from traceback import walk_tb
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.errors import DeadlockError, LivelockError
from foundation_lab.testing.pytest_runs.hangs import has_timed_out
from foundation_lab.testing.pytest_runs.tested_code import is_under_test
from foundation_lab.virtual_runtime.tasks.locations import file_name

if TYPE_CHECKING:
    from foundation_lab.testing.pytest_runs.hangs import Hang

CONNECTION_FAULTS: Final = frozenset({"reset", "refuse", "crash"})
"""The kinds of disturbance that break a connection."""

_CONNECTION_WORDS: Final = ("connect", "closed", "broken", "network", "transport", "protocol")
"""Parts of the names of the classes with which libraries report a broken connection."""


class RunFailure(NamedTuple):
    """How a run failed. Runs with equal failures are one group.

    Attributes:
        error: The name of the exception's class.
        line: The innermost line of the code under test in its traceback.
        function: The function of this line.
        is_deliberate: Whether this line is a ``raise`` statement.
        is_hang: Whether the test waited forever, or until a time limit ran out.
        waits: The lines at which tasks waited then.
    """

    error: str
    line: str
    function: str
    is_deliberate: bool
    is_hang: bool = False
    waits: frozenset[str] = frozenset()

    @classmethod
    def of(cls, error: BaseException, hang: Hang | None) -> RunFailure:
        """Return the failure for an exception, given the waits at the last limit that ran out."""
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        line = function = source = ""
        for frame, number in walk_tb(error.__traceback__):
            code = frame.f_code
            if is_under_test(code.co_filename):
                line, function = f"{file_name(code.co_filename)}:{number}", code.co_qualname
                source = linecache.getline(code.co_filename, number or 0)
        failure = cls(type(error).__name__, line, function, source.lstrip().startswith("raise "))
        if hang is not None and has_timed_out(error):
            return failure._replace(is_hang=True, waits=frozenset(one.place for one in hang.waits))
        return failure._replace(is_hang=isinstance(error, DeadlockError | LivelockError))

    def is_like(self, other: RunFailure | None) -> bool:
        """Return whether another failure has the same error at the same line."""
        return other is not None and (self.error, self.line) == (other.error, other.line)

    def __str__(self) -> str:
        """Return error and line."""
        return f"{self.error} at {self.line}" if self.line else self.error


def reports_broken_connection(error: BaseException) -> bool:
    """Return whether an exception says that a connection broke.

    Libraries often raise such an error later, without a link to the one that the socket raised.
    """
    names = " ".join(cls.__name__.lower() for cls in type(error).__mro__)
    return isinstance(error, EOFError) or any(word in names for word in _CONNECTION_WORDS)
