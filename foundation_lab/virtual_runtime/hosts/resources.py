"""What the operating system takes from a process that dies, and so a crash takes from a host.

The objects of a crashed program are never collected. Without this, its sockets would use up the
file descriptors, and its locks on files would keep the next start waiting forever.
"""

from __future__ import annotations

import _socket
import os
import selectors
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

from foundation_lab.virtual_runtime.blocking_io.endpoints import endpoint_of
from foundation_lab.virtual_runtime.hosts.program import RunningProgram, running_program
from foundation_lab.virtual_runtime.patching.originals import fcntl
from foundation_lab.virtual_runtime.patching.patches import Patch
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.real_io.peers import INTERNET, Socket
from foundation_lab.virtual_runtime.threads.freezing import files_of, keep_forever
from foundation_lab.virtual_runtime.threads.system_waits import descriptor_of


def resource_patches() -> Iterator[Patch]:
    """Yield the replacements that note what the programs of hosts open."""
    yield _followed_by(Socket, "__init__", _note_socket)
    yield _followed_by(Socket, "_accept", _refuse_real_listener)
    yield _followed_by(selectors.DefaultSelector, "__init__", _note_selector)
    if fcntl is not None:
        yield _followed_by(fcntl, "flock", _note_lock)
    if database := sys.modules.get("foundation_lab.virtual_runtime.blocking_io.sqlite"):
        yield _followed_by(database.Connection, "__init__", _note_database)


def _followed_by(place: Any, name: str, note: Callable[[RunningProgram, Any], None]) -> Patch:
    """Return the patch after which a call by a host is passed to `note`, by its first argument."""
    function = getattr(place, name)

    def call(first: Any, *args: Any, **options: Any) -> Any:
        result = function(first, *args, **options)
        program = running_program()
        if program is not None:
            note(program, first)
        return result

    return in_place_of(place, name, call)


def _note_socket(program: RunningProgram, sock: Any) -> None:
    program.release_at_crash(sock, _close_socket)


def _close_socket(sock: Any) -> None:
    endpoint = endpoint_of(sock)
    with suppress(OSError):
        _socket.socket.close(sock)  # not a method of the program's own subclass
    if endpoint is not None:
        endpoint.discard()


def _refuse_real_listener(program: RunningProgram, sock: Any) -> None:
    if sock.family in INTERNET and endpoint_of(sock) is None:
        program.fail(
            ValueError(
                "The server is listening on a real socket, so simulated network faults would not "
                "affect it. Create the server inside the Host's program."
            )
        )


def _note_selector(program: RunningProgram, selector: Any) -> None:
    program.release_at_crash(selector, _close_selector)


def _close_selector(selector: Any) -> None:
    keep_forever(files_of(selector))
    selector.close()


def _note_database(program: RunningProgram, connection: Any) -> None:
    program.release_at_crash(connection, _close_database)


def _close_database(connection: Any) -> None:
    """Close a connection, which rolls its open transaction back."""
    connection.thread = None
    connection.close()


def _note_lock(program: RunningProgram, file: Any) -> None:
    number = descriptor_of(file)
    status = os.fstat(number)

    def unlock() -> None:
        with suppress(OSError):
            if os.path.samestat(os.fstat(number), status):  # else it was closed since
                fcntl.flock(number, fcntl.LOCK_UN)

    program.file_locks[number] = unlock
