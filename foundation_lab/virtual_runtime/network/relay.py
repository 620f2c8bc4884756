"""Connections of real sockets to servers in memory.

The socket is connected on the loopback interface to a second one. A relay copies data between that
one and a connection in memory, so latencies, losses and partitions apply.
"""

from __future__ import annotations

import _socket
import asyncio
import socket
from contextlib import closing
from typing import TYPE_CHECKING, Any

from foundation_lab.virtual_runtime.real_io.peers import Socket
from foundation_lab.virtual_runtime.real_io.poller import poller_of

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


def other_end(sim: Simulation, sock: Any) -> Any:
    """Connect a socket to a new one, and return that."""
    timeout = sock.gettimeout()
    with closing(_socket.socket(sock.family)) as listener:  # real, also in the program of a host
        loopback = "127.0.0.1" if sock.family == socket.AF_INET else "::1"
        listener.bind((loopback, 0))
        listener.listen()
        sock.settimeout(None)
        try:
            _socket.socket.connect(sock, listener.getsockname())
        finally:
            sock.settimeout(timeout)
        other = Socket(fileno=listener._accept()[0])  # type: ignore[attr-defined]
    for end in (sock, other):
        poller_of(sim).peers.note_relayed(end)
    return other


def relay_to(loop: Any, sock: Any, host: str, port: int) -> None:
    """Connect a socket to a server in memory, through a loop that runs later."""
    other, client = other_end(loop.sim, sock), loop.sim.telemetry.running
    local = (loop.network.source(), 0)

    async def connect() -> None:
        try:
            _, relay = await loop.network.connect(loop, Relay, host, port, local)
        except OSError:
            other.close()  # the client sees the end of the connection
        else:
            relay.join(other, client)

    def start() -> None:
        task = loop.create_task(connect(), name=f"connection to {host}")
        task.add_done_callback(lambda _: task.cancelled() and other.close())

    loop.call_soon_threadsafe(start)


class Relay(asyncio.Protocol):
    """One side of a relay: it writes what it receives to the transport of the other side.

    Attributes:
        is_used: Whether this side has received anything.
    """

    is_a_socket = True

    def __init__(self) -> None:
        self.transport: Any = None
        self.is_used = False
        self._other = self
        self._client: Any = None
        self._has_ended = False

    def join(self, sock: Any, client: object) -> None:
        """Join this side, which is in memory, to a socket that a thread or task writes to."""
        other = self._other = Relay()
        other._other, other._client = self, client
        sock.setblocking(False)  # noqa: FBT003  (positional only)
        other.transport = self.transport.loop._make_socket_transport(sock, other)

    def hand_over(self) -> Any:
        """End the relay and return its transport in memory; ``None`` if it has been used."""
        other = self._other
        if self.is_used or other.is_used:
            return None
        try:
            other.transport._sock.recv(1, socket.MSG_PEEK)
        except BlockingIOError:
            other._other = other
            other.transport.abort()
            return self.transport
        return None

    def connection_made(self, transport: Any) -> None:
        """Keep the transport."""
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        """Pass data on."""
        self.is_used = True
        self._other.transport.write(data)
        if self._client is not None:
            self._other.transport.writer = self._client

    def eof_received(self) -> bool:
        """Pass the end of the data on; return whether the other direction is still open."""
        self.is_used = self._has_ended = True
        try:
            self._other.transport.write_eof()
        except OSError:  # the client has closed its socket
            return False
        return not self._other._has_ended

    def connection_lost(self, _error: Exception | None) -> None:
        """Close the other side."""
        self.is_used = True
        self._other.transport.close()

    def pause_writing(self) -> None:
        """Stop the other side's reading while this side cannot write."""
        self._other.transport.pause_reading()

    def resume_writing(self) -> None:
        """Let the other side read again."""
        self._other.transport.resume_reading()
