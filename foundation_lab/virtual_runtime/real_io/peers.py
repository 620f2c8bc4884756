"""Who is at the other end of a socket or pipe: code of the simulation, or something outside."""

from __future__ import annotations

import _socket
import os
import socket
import ssl
import stat
import sys
from contextlib import contextmanager, suppress
from typing import Any, Final

if sys.platform == "linux":
    from fcntl import ioctl
    from termios import TIOCOUTQ

from collections.abc import Iterable, Iterator

Socket: Final[Any] = ssl.SSLSocket.__base__
"""The class `socket.socket`, even if a plugin has replaced that name."""

INTERNET: Final = frozenset({socket.AF_INET, socket.AF_INET6})

DELIVERY: Final = 0.002
"""Real seconds for loopback data to arrive, on systems that cannot be asked about it."""


class Peers:
    """The sockets that code of one simulation has used.

    Attributes:
        has_started_processes: Whether the code has started a process in this block of virtual time.
        in_memory: The inodes of the sockets whose connections are in memory.
    """

    def __init__(self) -> None:
        self.in_memory: set[int] = set()
        self.has_started_processes = False
        self._files: dict[tuple[int, int], int] = {}  # by own port and that of the peer, or 0
        self._relayed: set[tuple[int, int]] = set()
        self._pipes: dict[int, bool] = {}

    def note(self, file: int) -> None:
        """Record that the simulation uses a file."""
        with suppress(OSError, ValueError), borrowed(file) as sock:
            if sock.family in INTERNET:
                self._remember(sock)

    def listens(self, port: int) -> bool:
        """Return whether a real socket of the simulation listens on a port."""
        return self._open_file((port, 0)) is not None

    def has_local_connection(self) -> bool:
        """Return whether a real socket of the simulation is connected on the loopback interface.

        The two sockets of a relay are left out: what they carry travels through memory.
        """
        connected = (ports for ports in self._files if ports[1] and ports not in self._relayed)
        for file in filter(None, map(self._open_file, connected)):
            with suppress(OSError), borrowed(file) as sock:
                if is_loopback(sock.getpeername()[0]):
                    return True
        return False

    def note_relayed(self, sock: Any) -> None:
        """Record that the simulation uses a socket as one end of a relay."""
        self.note(sock.fileno())
        self._relayed.add(_ports(sock))

    def is_in_memory(self, file: int) -> bool:
        """Return whether a file is a socket in memory, for which no real time must be allowed."""
        return bool(self.in_memory) and inode_of(file) in self.in_memory

    def is_outside(self, file: int) -> bool:
        """Return whether another process, or a real thread, is at the other end of a file."""
        return not self.is_in_memory(file) and self._is_outside(file)

    def deliver(self, files: Iterable[int], waited: float) -> bool:
        """Hasten data from the simulation to its sockets; return whether some is still in transit.

        Nagle's algorithm holds back small segments until earlier ones are acknowledged, and a
        receiver delays its acknowledgements unless ``TCP_QUICKACK`` is set. `files` are the
        receiving sockets, and the data was sent `waited` real seconds ago.
        """
        if sys.platform != "linux":
            return bool(files) and waited < DELIVERY
        in_transit = False
        for file in files:
            with suppress(OSError, ValueError), borrowed(file) as sock:
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
                sender = self._open_file(_ports(sock)[::-1])
                in_transit |= sender is not None and any(ioctl(sender, TIOCOUTQ, bytes(4)))
        return in_transit

    def _is_outside(self, file: int) -> bool:
        with suppress(OSError, ValueError), borrowed(file) as sock:
            if sock.family in INTERNET:
                self._remember(sock)
                return self._leads_outside(sock)
            if not hasattr(socket, "SO_PEERCRED"):
                return bool(sock.getpeername())  # a pair of sockets has no names
            return sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED) not in {0, os.getpid()}
        with suppress(OSError):
            status = os.fstat(file)
            if not stat.S_ISFIFO(status.st_mode):
                return os.isatty(file)
            known = self._pipes.get(status.st_ino)
            # A parent may close its copy of the child's end only after it has begun to read.
            if known is None or (not known and self.has_started_processes):
                self._pipes[status.st_ino] = _open_ends(status) < 2
            return self._pipes[status.st_ino]
        return False

    def _remember(self, sock: Any) -> None:
        self._files[_ports(sock)] = sock.fileno()
        if sys.platform != "linux":  # `deliver` could not see what Nagle's algorithm holds back
            with suppress(OSError):  # a socket for datagrams
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def _leads_outside(self, sock: Any) -> bool:
        own, peer = _ports(sock)
        if not peer:  # a server, a socket for datagrams, or one that is still connecting
            listens = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN)
            host = sock.getsockname()[0]
            return not listens and (sock.type == socket.SOCK_STREAM or not is_loopback(host))
        host = sock.getpeername()[0]
        is_here = is_loopback(host) or host == sock.getsockname()[0]
        return not (is_here and ((peer, own) in self._files or self.listens(peer)))

    def _open_file(self, ports: tuple[int, int]) -> int | None:
        """Return the file with these ports, unless it was closed since."""
        file = self._files.get(ports)
        if file is not None:
            with suppress(OSError), borrowed(file) as sock:
                if sock.family in INTERNET and _ports(sock) == ports:
                    return file
        return None


def is_loopback(host: object) -> bool:
    """Return whether a name or address stands for the loopback interface."""
    text = str(host).removeprefix("::ffff:")
    is_address = text.replace(".", "").isdigit()
    return text in {"localhost", "::1"} or (is_address and text.startswith("127."))


def describe_file(file: int) -> str:
    """Return the kind and the number of a file, for a message."""
    with suppress(OSError, ValueError), borrowed(file) as sock:
        port = f", port {sock.getsockname()[1]}" if sock.family in INTERNET else ""
        return f"a socket (descriptor {file}{port})"
    with suppress(OSError):
        if stat.S_ISFIFO(os.fstat(file).st_mode):
            return f"a pipe (descriptor {file})"
    return f"a file (descriptor {file})"


def inode_of(file: int) -> int:
    """Return the number that a file shares with its copies; -1 if it is closed."""
    try:
        return os.fstat(file).st_ino
    except OSError:
        return -1


@contextmanager
def borrowed(file: int) -> Iterator[Any]:
    """Yield a socket for a descriptor, which stays open and keeps its mode."""
    blocks = socket.getdefaulttimeout() is not None and os.name == "posix" and os.get_blocking(file)
    sock = _socket.socket(fileno=file)
    try:
        yield sock
    finally:
        if blocks:  # a default timeout has changed the mode
            sock.setblocking(True)  # noqa: FBT003  (positional only)
        sock.detach()


def _ports(sock: Any) -> tuple[int, int]:
    with suppress(OSError):
        return sock.getsockname()[1], sock.getpeername()[1]
    return sock.getsockname()[1], 0


def _open_ends(pipe: os.stat_result) -> int:
    """Return how many files of this process belong to a pipe."""
    ends = 0
    for name in os.listdir("/dev/fd"):  # noqa: PTH208  (numbers, not paths)
        with suppress(OSError):
            ends += os.path.samestat(os.fstat(int(name)), pipe)
    return ends
