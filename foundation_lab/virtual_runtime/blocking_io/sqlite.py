"""`sqlite3` connections that wait for locks in virtual time and check their virtual thread.

SQLite itself waits for a locked file in real time, while the virtual thread that holds the lock
cannot run, and it cannot tell virtual threads apart.
"""

from __future__ import annotations

import re
import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import wraps
from types import TracebackType
from typing import Any, Final, Literal

from foundation_lab.virtual_runtime.patching.patches import Patch
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.threads.locks import (
    VirtualLock,
    ident_of_running,
    note_acquired,
)

PAUSE: Final = 0.01
"""Virtual seconds between attempts to access a locked file."""

_OPTIONS: Final = ("timeout", "detect_types", "isolation_level", "check_same_thread")
"""The first options of `sqlite3.connect`; Python 3.15 takes them by keyword only."""


def sqlite_patches() -> list[Patch]:
    """Return the replacements with which connections opened in virtual time wait in it."""
    connect: Any = sqlite3.connect

    def connect_here(database: Any, *args: Any, **options: Any) -> sqlite3.Connection:
        if VirtualLock.scheduler is None or len(args) > len(_OPTIONS) or "factory" in options:
            return connect(database, *args, **options)  # type: ignore[no-any-return]
        options = dict(**dict(zip(_OPTIONS, args, strict=False)), **options)
        timeout = options.pop("timeout", 5.0)
        connection = connect(database, timeout=0, factory=Connection, **options)
        connection.patience = timeout
        if options.get("check_same_thread", True):
            connection.thread = ident_of_running()
        return connection  # type: ignore[no-any-return]

    return [in_place_of(module, "connect", connect_here) for module in (sqlite3, sqlite3.dbapi2)]


class Connection(sqlite3.Connection):
    """A connection that waits for locks in virtual time.

    Attributes:
        patience: Longest wait for a lock, in virtual seconds.
        thread: Identifier of the only thread that may use the connection; ``None`` for any.
    """

    patience = 0.0
    thread: int | None = None
    _writer: int | None = None

    def cursor(self, factory: Any = None) -> Any:
        """Return a cursor."""
        self.check_thread()
        return super().cursor(Cursor if factory is None else factory)

    def execute(self, *args: Any) -> Any:
        """Execute a statement with a new cursor."""
        return self.cursor().execute(*args)

    def executemany(self, *args: Any) -> Any:
        """Execute a statement for each row with a new cursor."""
        return self.cursor().executemany(*args)

    def executescript(self, *args: Any) -> Any:
        """Execute several statements with a new cursor."""
        return self.cursor().executescript(*args)

    def commit(self) -> None:
        """End the transaction."""
        self.check_thread()
        self.wait_for_others(super().commit)

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> Literal[False]:
        """Commit the transaction; roll it back after an exception, also one of the commit."""
        self.check_thread()
        if kind is not None:
            return super().__exit__(kind, error, traceback)
        try:
            self.commit()
        except BaseException:
            self.rollback()
            raise
        return False

    def check_thread(self) -> None:
        """Raise `sqlite3.ProgrammingError` for the wrong thread, as SQLite does."""
        here = ident_of_running()
        if self.thread not in {None, here}:
            raise sqlite3.ProgrammingError(
                "SQLite objects created in a thread can only be used in that same thread. The "
                f"object was created in thread id {self.thread} and this is thread id {here}."
            )

    def wait_for_others(self, act: Callable[..., Any], *args: Any) -> Any:
        """Call a function, and repeat the call while the file is locked, for up to `patience`."""
        left = self.patience
        if not self.in_transaction:  # this call may begin one
            self._writer = ident_of_running()
            note_acquired(self, Connection._roll_back_if_own)
        while True:
            try:
                return act(*args)
            except sqlite3.OperationalError as error:
                if left <= 0 or getattr(error, "sqlite_errorcode", None) not in _LOCKED:
                    raise
            time.sleep(min(PAUSE, left))  # noqa: TID251  (the virtual one)
            left -= PAUSE

    def _roll_back_if_own(self) -> None:
        with suppress(sqlite3.ProgrammingError):  # it is closed
            if self._writer == ident_of_running():
                self.rollback()


class Cursor(sqlite3.Cursor):
    """A cursor of a `Connection`."""

    connection: Connection

    def execute(self, *args: Any) -> Any:
        """Execute a statement."""
        self.connection.check_thread()
        found = _TIMEOUT.fullmatch(args[0]) if args and isinstance(args[0], str) else None
        if found is not None:  # SQLite's own timeout is 0
            if found[1] is not None:
                self.connection.patience = max(int(found[1]), 0) / 1000
            args = (f"SELECT {round(self.connection.patience * 1000)} AS timeout",)
        return self.connection.wait_for_others(super().execute, *args)

    def executemany(self, statement: str, rows: Any) -> Any:
        """Execute a statement for each row."""
        self.connection.check_thread()
        return self.connection.wait_for_others(super().executemany, statement, list(rows))

    def executescript(self, script: str) -> Any:
        """Execute statements one by one, so that a wait for a lock repeats only one of them."""
        connection, as_a_script = self.connection, super().executescript
        connection.check_thread()
        if not isinstance(script, str) or "\0" in script:
            return as_a_script(script)  # raises the usual error
        connection.wait_for_others(as_a_script, "")  # a script first commits an open transaction
        for statement in _statements(script):
            if connection.in_transaction or _TIMEOUT.fullmatch(statement):
                self.execute(statement).fetchall()
            else:  # `execute` would begin a transaction
                connection.wait_for_others(as_a_script, statement)
        return self


def _statements(script: str) -> Iterator[str]:
    """Yield the statements of a script, and then the text after the last semicolon."""
    start = 0
    for token in _SEMICOLON_OR_TEXT.finditer(script):
        if token[0] == ";" and sqlite3.complete_statement(statement := script[start : token.end()]):
            yield statement
            start = token.end()
    yield script[start:]


def _refuse_other_threads(cls: type[Any], names: tuple[str, ...]) -> None:
    """Let the named methods of a class check the thread first, as SQLite's own do."""

    def checked(method: Callable[..., Any]) -> Callable[..., Any]:
        # Without the docstring, since doctest of a late Python 3.11 would look for its source.
        @wraps(method, assigned=("__name__", "__qualname__"))
        def call(self: Any, *args: Any, **options: Any) -> Any:
            getattr(self, "connection", self).check_thread()
            return method(self, *args, **options)

        return call

    for name in names:
        setattr(cls, name, checked(getattr(cls, name)))


_refuse_other_threads(
    Connection, ("backup", "close", "create_aggregate", "create_function", "rollback")
)
_refuse_other_threads(Cursor, ("__next__", "close", "fetchall", "fetchmany", "fetchone"))

_TIMEOUT: Final = re.compile(r"(?i)\s*PRAGMA\s+busy_timeout\s*(?:[=(]\s*(-?\d+)\s*\)?)?\s*;?\s*")

_SEMICOLON_OR_TEXT: Final = re.compile(
    r""";|'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--.*|/\*(?s:.*?)\*/"""
)
"""A semicolon, or a string, quoted name or comment, in which a semicolon ends nothing."""

_LOCKED: Final = frozenset({sqlite3.SQLITE_BUSY})
