"""Blocking sockets in virtual time, with and without TLS.

Each operation is tried without blocking. If the socket is not ready, the caller waits in the
simulation and tries again, so other virtual threads continue and timeouts are virtual.
"""

from __future__ import annotations

import _socket
import errno
import os
import socket
import ssl
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any, Final

from foundation_lab.virtual_runtime.patching.patches import Patch
from foundation_lab.virtual_runtime.real_io.peers import Socket
from foundation_lab.virtual_runtime.threads.locks import exit_stack_of_thread
from foundation_lab.virtual_runtime.threads.system_waits import Waits, cooperative, is_ready

_DONTWAIT: Final = int(getattr(socket, "MSG_DONTWAIT", 0))


def socket_patches() -> Iterator[Patch]:
    """Yield the replacements of the methods that may block."""
    for place, waits in _WAITS.items():
        for name, wait in waits.items():
            if hasattr(place, name):
                yield cooperative(place, name, wait)


def _attempt(
    waits: Waits, sock: Any, act: Callable[[], Any], *, writing: bool, words: str = "timed out"
) -> Any:
    """Return the result of an operation once the socket is ready; raise at its timeout."""
    timeout = sock.gettimeout()
    if timeout == 0:
        return act()
    began = waits.sim.now
    # On Linux a call without a timeout continues if another thread closes the socket.
    keeps_open = timeout is None and sys.platform == "linux"
    with exit_stack_of_thread() as stack:
        if keeps_open:
            sock._io_refs += 1
            stack.callback(sock._decref_socketios)
        while True:
            try:
                return _at_once(sock, act)
            except BlockingIOError:
                pass
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError) as error:
                writing = isinstance(error, ssl.SSLWantWriteError)
            left = None if timeout is None else timeout - (waits.sim.now - began)
            _wait(waits, sock, left, words, writing=writing)


def _at_once(sock: Any, act: Callable[[], Any]) -> Any:
    """Call a function while a socket does not block."""
    timeout = sock.gettimeout()
    if sock.fileno() >= 0:
        _socket.socket.settimeout(sock, 0)
    try:
        return act()
    finally:
        with suppress(OSError):  # it is closed
            _socket.socket.settimeout(sock, timeout)


def _wait(waits: Waits, sock: Any, timeout: float | None, words: str, *, writing: bool) -> None:
    def ask() -> bool:
        return is_ready(sock.fileno(), writing=writing)

    if not waits.for_files(ask, [sock.fileno()], timeout):
        raise TimeoutError(words)


def _operation(
    *, flags_at: int | None = None, writing: bool = False, words: str = "timed out"
) -> Callable[..., Any]:
    """Return the replacement of a method that has its flags at a position, if it has any."""

    def operate(waits: Waits, real: Any, sock: Any, *args: Any, **options: Any) -> Any:
        if writing:
            waits.poller.note_request(sock.fileno())
        act = partial(real, sock, *args, **options)
        has_flags = flags_at is not None and len(args) > flags_at
        if (args[flags_at or 0] if has_flags else options.get("flags", 0)) & _DONTWAIT:
            return act()
        return _attempt(waits, sock, act, writing=writing, words=words)

    return operate


_receive_some: Final = _operation(flags_at=1)
_receive_some_into: Final = _operation(flags_at=2)
_send_some: Final = _operation(flags_at=1, writing=True)


def _recv(waits: Waits, real: Any, sock: Any, size: int, flags: int = 0) -> Any:
    data = more = _receive_some(waits, real, sock, size, flags)
    while more and len(data) < size and _waits_for_all(sock, flags):
        more = _receive_some(waits, real, sock, size - len(data), flags)
        data += more
    return data


def _recv_into(  # noqa: PLR0917  (the arguments of the method)
    waits: Waits, real: Any, sock: Any, buffer: Any, nbytes: int = 0, flags: int = 0
) -> Any:
    count = more = _receive_some_into(waits, real, sock, buffer, nbytes, flags)
    if _waits_for_all(sock, flags):
        view = memoryview(buffer).cast("B")[: nbytes or None]
        while more and count < len(view):
            more = _receive_some_into(waits, real, sock, view[count:], 0, flags)
            count += more
    return count


def _waits_for_all(sock: Any, flags: int) -> bool:
    is_asked = flags == socket.MSG_WAITALL
    return is_asked and sock.type == socket.SOCK_STREAM and sock.gettimeout() is None


def _send(waits: Waits, real: Any, sock: Any, data: Any, flags: int = 0) -> Any:
    if sock.gettimeout() is not None or flags & _DONTWAIT:
        return _send_some(waits, real, sock, data, flags)
    _sendall(waits, None, sock, data, flags)  # as the operating system does without a timeout
    return memoryview(data).nbytes


def _sendall(waits: Waits, _real: Any, sock: Any, data: Any, flags: int = 0) -> None:
    sent = 0

    def send_rest() -> None:
        nonlocal sent
        if not sent:
            sent = _socket.socket.send(sock, data, flags)
        while sent < memoryview(data).nbytes:
            sent += _socket.socket.send(sock, memoryview(data).cast("B")[sent:], flags)

    waits.poller.note_request(sock.fileno())
    if flags & _DONTWAIT and sock.gettimeout() is None:
        send_rest()
    else:
        _attempt(waits, sock, send_rest, writing=True)


# -- Connections -----------------------------------------------------------------------------------


def _listen(waits: Waits, real: Any, sock: Any, backlog: int = socket.SOMAXCONN) -> None:
    # All virtual clients of an instant connect before the server runs. Tests that want a full
    # backlog choose 0 or 1.
    real(sock, backlog if backlog <= 1 else max(backlog, socket.SOMAXCONN))
    waits.poller.peers.note(sock.fileno())


def _accept(waits: Waits, real: Any, sock: Any) -> Any:
    file, address = _attempt(waits, sock, partial(real, sock), writing=False)
    if os.name == "posix":
        os.set_blocking(file, True)  # on BSD it inherits the mode of the attempt
    waits.poller.peers.note(file)
    return file, address


def _connect(waits: Waits, real: Any, sock: Any, address: Any) -> None:
    timeout = sock.gettimeout()
    try:
        if timeout == 0 or sock.family not in {socket.AF_INET, socket.AF_INET6}:
            real(sock, address)
            return
        with suppress(BlockingIOError):
            _at_once(sock, partial(real, sock, address))
        wait_until_connected(waits, sock)
    finally:
        waits.poller.peers.note(sock.fileno())


def wait_until_connected(waits: Waits, sock: Any) -> None:
    """Wait for the end of a socket's handshake; raise `OSError` if it fails or takes too long."""
    _wait(waits, sock, sock.gettimeout(), "timed out", writing=True)
    if code := sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
        raise OSError(code, os.strerror(code))


def _connect_ex(_waits: Waits, _real: Any, sock: Any, address: Any) -> int:
    try:
        Socket.connect(sock, address)
    except socket.gaierror:
        raise
    except OSError as error:
        return error.errno or errno.EAGAIN
    return 0


_WAITS: Final[dict[Any, dict[str, Callable[..., Any]]]] = {
    Socket: {
        "recv": _recv,
        "recv_into": _recv_into,
        "recvfrom": _receive_some,
        "recvfrom_into": _receive_some_into,
        "recvmsg": _receive_some_into,
        "recvmsg_into": _receive_some_into,
        "send": _send,
        "sendall": _sendall,
        "sendto": _operation(writing=True),
        "sendmsg": _operation(flags_at=2, writing=True),
        "sendfile": lambda _waits, _real, sock, *args, **options: sock._sendfile_use_send(
            *args, **options
        ),
        "listen": _listen,
        "_accept": _accept,
        "connect": _connect,
        "connect_ex": _connect_ex,
    },
    ssl.SSLSocket: {
        "read": _operation(words="The read operation timed out"),
        "write": _operation(writing=True, words="The write operation timed out"),
        "send": _operation(writing=True, words="The write operation timed out"),
        "do_handshake": _operation(words="The handshake operation timed out"),
        "unwrap": _operation(),
    },
}
