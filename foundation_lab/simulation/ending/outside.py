"""Stops a model before it changes a file, uses the network or starts a program."""

from __future__ import annotations

import io
import os
import sys
import threading
from contextlib import contextmanager
from functools import cache
from types import BuiltinMethodType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.bytecode import names_in
from foundation_lab._user_code.own_code import PRODUCT, is_own_module

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from types import FrameType, FunctionType

_OUTSIDE_EVENTS: Final = frozenset(
    {
        "_winapi.CreateProcess", "os.exec", "os.fork", "os.kill", "os.link", "os.mkdir",
        "os.posix_spawn", "os.remove", "os.rename", "os.rmdir", "os.symlink", "os.system",
        "os.truncate", "os.chdir", "os.chmod", "os.putenv", "os.unsetenv", "os.utime",
        "socket.connect", "socket.getaddrinfo", "socket.sendmsg", "socket.sendto",
        "sqlite3.connect", "subprocess.Popen",
    }
)  # fmt: skip
"""The audit events by which Python announces an effect on the world, beside ``open``."""

_WRITING: Final = os.O_WRONLY | os.O_RDWR

_OWN_WRITERS: Final = ("importlib._bootstrap", f"{PRODUCT}.recording.recorder")
"""The modules that may write: Python stores bytecode, and a recorder spills to its own folder."""

_MODULES_OF_OUTLETS: Final = frozenset({"_csv", "socket", "sqlite3", "ssl", "tempfile"})

_UNANNOUNCED_WRITERS: Final = frozenset(
    f"{verb}_{kind}" for verb in ("sink", "write") for kind in ("csv", "ipc", "ndjson", "parquet")
) | {"write_avro", "write_json", "write_table"}
"""The methods of polars and pyarrow that write files; their compiled code is not audited."""


class OutsideEffect(BaseException):
    """Stops a confined model. It is no `Exception`, so that the model does not handle it."""


@contextmanager
def without_outside_effects(on_attempt: Callable[[], object]) -> Iterator[None]:
    """Raise `OutsideEffect` in place of each effect of this thread, after calling a function.

    The function is needed because a task or a bare ``except`` may keep the exception to itself.
    """
    _add_audit_hook()
    outer, _THREAD.on_attempt = _THREAD.on_attempt, on_attempt
    try:
        yield
    finally:
        _THREAD.on_attempt = outer


def has_unannounced_effects(objects: Iterable[object], functions: Iterable[FunctionType]) -> bool:
    """Return whether a model can write in a way that `without_outside_effects` would not notice."""
    return any(map(_is_outlet, objects)) or any(
        _UNANNOUNCED_WRITERS & names_in(function) for function in functions
    )


def _is_outlet(value: object) -> bool:
    if type(value) in (dict, list, set, tuple):  # a table of input may consist of a million of them
        return False
    if type(value) is BuiltinMethodType:  # such as the method `write` of a file
        value = value.__self__
    kind = type(value)
    if issubclass(kind, io.IOBase):
        file: Any = value
        return not file.closed and file.writable()
    return kind.__module__ in _MODULES_OF_OUTLETS


class _Thread(threading.local):
    on_attempt: Callable[[], object] | None = None


_THREAD: Final = _Thread()


@cache
def _add_audit_hook() -> None:
    """Add the hook once; Python cannot remove it."""
    # The hook is still called at exit, after the variables of this module have been cleared.
    outside_events, thread = _OUTSIDE_EVENTS, _THREAD

    def hook(event: str, arguments: tuple[Any, ...]) -> None:
        if event not in outside_events and event != "open":
            return
        if thread.on_attempt is None or (event == "open" and not arguments[2] & _WRITING):
            return
        if not _is_own_writing(sys._getframe(1)):
            thread.on_attempt()
            raise OutsideEffect

    sys.addaudithook(hook)


def _is_own_writing(frame: FrameType | None) -> bool:
    """Return whether one of the `_OWN_WRITERS` is nearer to an effect than the model is."""
    while frame is not None:
        module = str(frame.f_globals.get("__name__"))
        if module.startswith(_OWN_WRITERS):
            return True
        if module == f"{PRODUCT}.simulation.engine" or is_own_module(module):
            break
        frame = frame.f_back
    return False
