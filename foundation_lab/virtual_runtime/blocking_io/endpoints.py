"""TCP sockets whose connections are in memory.

The file of such a socket is replaced by the *near* end of a pair of Unix sockets. An `Endpoint`
holds the *far* end, and copies data between that and a transport of the network. So `select`,
`poll`, `epoll` and TLS work on a real file, whose data arrives without any real delay.

The endpoint gives the near end the states of a TCP socket on Linux:

- While it is not connected, its send buffer is filled, so that it is not writable.
- A listening socket has one byte to read for each connection that it can accept.
- A reset closes the far end with unread data, which is an error of the near end.
"""

from __future__ import annotations

import _socket
import asyncio
import errno
import os
import select
import socket
from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
from foundation_lab.virtual_runtime.network.memory import network_of
from foundation_lab.virtual_runtime.network.pipe import PIECE
from foundation_lab.virtual_runtime.real_io.peers import borrowed, inode_of
from foundation_lab.virtual_runtime.real_io.poller import RealWait, poller_of

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.network.server import MemoryServer
    from foundation_lab.virtual_runtime.network.transport import Address

_new_poll: Final[Any] = getattr(select, "poll", None)
_FILLER: Final = bytes(2**18)
IPV6_ONLY: Final = (socket.IPPROTO_IPV6, socket.IPV6_V6ONLY)
_LINGER: Final = (socket.SOL_SOCKET, socket.SO_LINGER)

_ENDPOINTS: Final[dict[int, Endpoint]] = {}
"""The endpoints by the inode of their near end, which is the same for copies and TLS wrappers."""


def endpoint_of(sock: Any) -> Endpoint | None:
    """Return the endpoint of a socket; ``None`` for a real socket."""
    return _ENDPOINTS.get(inode_of(sock.fileno())) if _ENDPOINTS else None


def endpoints_of(sim: Simulation) -> Endpoints:
    """Return the endpoints of a simulation."""
    poller = poller_of(sim)
    if poller.endpoints is None:
        poller.endpoints = Endpoints(sim)
    return poller.endpoints  # type: ignore[no-any-return]


class Endpoints:
    """The endpoints of one simulation, which its poller checks.

    Attributes:
        loop: Runs their transports, and the scripted servers of blocking code. It stands for other
            machines, and so continues while a coroutine blocks its own loop.
        members: The endpoints whose socket is open.
    """

    def __init__(self, sim: Simulation) -> None:
        self.sim = sim
        self.loop = VirtualLoop(sim)
        self.loop.is_remote = True
        self.members: dict[Endpoint, None] = {}
        self._watched: dict[int, Endpoint] = {}
        self._poll: Any = _new_poll and _new_poll()
        self._watch = RealWait(self.check)

    def watch(self, endpoint: Endpoint, file: int, events: int) -> None:
        """Call an endpoint when its far end has one of some events, or the near end is closed."""
        self._watched[file] = endpoint
        self._poll.register(file, events)
        poller_of(self.sim).add(self._watch)

    def unwatch(self, file: int) -> None:
        """Stop watching a far end."""
        if self._watched.pop(file, None) is not None:
            self._poll.unregister(file)
        if not self._watched:
            poller_of(self.sim).remove(self._watch)

    def check(self) -> None:
        """Serve the endpoints that are ready, in an order that does not depend on file numbers."""
        ready = dict(self._poll.poll(0)) if self._watched else {}
        for file, endpoint in list(self._watched.items()) if ready else ():
            if file in ready:
                endpoint.exchange()

    def close(self) -> None:
        """Drop all endpoints, and close the loop."""
        for endpoint in list(self.members):
            endpoint.discard()
        poller_of(self.sim).endpoints = None
        self.loop.close()


class Endpoint(asyncio.Protocol):
    """The state of one TCP socket in memory, and the protocol of its connection.

    Attributes:
        address: The socket's own address.
        peer: The address of the other end, once the connection is made.
        options: The values of ``setsockopt``, by level and name.
        server: The server, if the socket listens.
        error: The code of the error that the next operation reports, or 0.
        is_connecting: Whether the handshake is in progress.
        is_broken: Whether the connection was reset, or could not be made.
        has_received_end: Whether the other end has closed its direction.
    """

    is_a_socket = True

    def __init__(self, endpoints: Endpoints, address: Address = ("", 0)) -> None:
        self.address = address
        self.peer: Address | None = None
        self.options: dict[tuple[int, int], Any] = {}
        self.server: MemoryServer | None = None
        self.error = 0
        self.is_connecting = self.is_broken = self.has_received_end = False
        self._endpoints = endpoints
        self._near, self._far = _socket.socketpair()
        self._far.setblocking(False)  # noqa: FBT003  (positional only)
        self._near.setblocking(False)  # noqa: FBT003  (positional only)
        self._file = self._near.fileno()
        self._inode = inode_of(self._file)
        self._listener: Endpoint | None = None
        self._backlog: deque[Endpoint] = deque()
        self._handshake: asyncio.Task[None] | None = None
        self._transport: Any = None
        self._user: object = None
        self._undelivered = bytearray()
        self._is_paused = self._has_sent_end = self._is_shut_down = False
        _ENDPOINTS[self._inode] = self
        endpoints.members[self] = None
        poller_of(endpoints.sim).peers.in_memory.add(self._inode)

    @property
    def is_connected(self) -> bool:
        """Whether the connection is made, and neither reset nor closed in both directions."""
        is_finished = self._has_sent_end and self.has_received_end
        return self.peer is not None and not (self.is_broken or is_finished)

    @property
    def has_backlog(self) -> bool:
        """Whether a connection can be accepted."""
        return bool(self._backlog)

    # -- operations of the socket --------------------------------------------------------------

    def take_place_of(self, file: int) -> None:
        """Put the near end in the place of a socket's file."""
        with suppress(BlockingIOError):
            while True:
                self._near.send(_FILLER)
        os.set_blocking(self._file, os.get_blocking(file))
        os.dup2(self._file, file, inheritable=False)
        self._near.close()
        self._file = file
        self._watch()

    def listen(self) -> None:
        """Accept connections at the socket's address.

        Raises:
            OSError: The address is in use.
        """
        network, (host, port) = network_of(self._endpoints.sim), self.address
        server = network.serve(self._endpoints.loop, self._new_connection, [host], port)
        network.listen(server, host, port, ipv6_only=bool(self.options.get(IPV6_ONLY)))
        self.server = server

    def accept(self) -> tuple[int, Address]:
        """Return the file and the peer of the oldest connection, whose byte has been read."""
        accepted = self._backlog.popleft()
        os.set_blocking(accepted._file, True)
        return accepted._near.detach(), accepted.peer or ("", 0)

    def connect(self, source: str, host: str, port: int) -> None:
        """Begin the handshake; the socket becomes writable at its end."""
        loop, local = self._endpoints.loop, (source, self.address[1])

        async def shake_hands() -> None:
            try:
                await network_of(loop.sim).connect(loop, lambda: self, host, port, local)
            except OSError as error:
                self._break(error.errno or errno.ECONNREFUSED)

        self.is_connecting = True
        self._user = loop.sim.telemetry.running
        self._handshake = loop.create_task(shake_hands(), name=f"connection to {host}")

    def has_written(self) -> None:
        """Send what the running code has written, before a later fault can hold it up."""
        self._user = self._endpoints.sim.telemetry.running
        self.exchange()

    def has_shut_down(self, how: int) -> None:
        """Pass on a shutdown of the near end."""
        self._is_shut_down |= how == socket.SHUT_RDWR and self.server is None
        self.exchange()

    def has_closed(self) -> None:
        """Pass on that a file of the near end was closed, unless a copy of it is still open."""
        self._is_shut_down = False
        self.exchange()
        if self._far.fileno() < 0:
            self.discard()

    def discard(self) -> None:
        """Close both ends as far as they belong to the endpoint, and forget it."""
        _ENDPOINTS.pop(self._inode, None)
        self._endpoints.members.pop(self, None)
        poller_of(self._endpoints.sim).peers.in_memory.discard(self._inode)
        self._near.close()
        self._close(resets=True)

    # -- copying -------------------------------------------------------------------------------

    def exchange(self) -> None:
        """Copy data in both directions, and notice if the near end is closed."""
        if self._far.fileno() < 0:
            return
        is_closed, has_left_data = self._has_hung_up(), False
        if self._transport is not None:
            self._deliver()
            has_left_data = self._collect(everything=is_closed)
        if is_closed and not self._is_shut_down:
            is_abortive = self._transport is not None and self._is_abortive()
            self._close(resets=has_left_data or is_abortive)
        elif is_closed:
            self._endpoints.unwatch(self._far.fileno())
        else:
            self._watch()

    def _collect(self, *, everything: bool) -> bool:
        """Send what the socket has written; return whether it was closed with unread data."""
        while everything or not (self._is_paused or self._has_sent_end):
            try:
                data = self._far.recv(PIECE)
            except BlockingIOError:
                break
            except ConnectionResetError:
                return not (self._has_sent_end and self.has_received_end)
            if not data:
                if not (everything and self._is_abortive()):
                    self._has_sent_end = True
                    self._transport.write_eof()
                break
            self._transport.write(data)
            self._transport.writer = self._user
        return False

    def _deliver(self) -> None:
        """Pass received data to the socket, as far as its buffer has room."""
        try:
            while self._undelivered:
                del self._undelivered[: self._far.send(self._undelivered, socket.MSG_NOSIGNAL)]
        except BlockingIOError:
            self._transport.pause_reading()
            return
        except ConnectionError:  # the socket does not read any more
            self._undelivered.clear()
        self._transport.resume_reading()
        if self.has_received_end:
            self._far.shutdown(socket.SHUT_WR)

    def _watch(self) -> None:
        reads = self._transport is not None and not (self._is_paused or self._has_sent_end)
        events = (select.POLLIN if reads else 0) | (select.POLLOUT if self._undelivered else 0)
        self._endpoints.watch(self, self._far.fileno(), events)

    def _has_hung_up(self) -> bool:
        """Return whether the near end is closed, or shut down in both directions."""
        poll = _new_poll()
        poll.register(self._far, 0)
        return bool(poll.poll(0))

    # -- asyncio.Protocol ----------------------------------------------------------------------

    def connection_made(self, transport: Any) -> None:
        """Make the socket writable, or offer it to the listening one."""
        self.address = transport.get_extra_info("sockname")
        self.peer = transport.get_extra_info("peername")
        self._transport, self.is_connecting = transport, False
        with suppress(BlockingIOError):
            while self._far.recv(len(_FILLER)):
                pass
        self._watch()
        if self._listener is not None:
            self._listener._offer(self)

    def data_received(self, data: bytes) -> None:
        """Pass data to the socket."""
        if self._is_shut_down or self._far.fileno() < 0:
            self._transport.reset(ConnectionResetError())
        else:
            self._undelivered += data
            self.exchange()

    def eof_received(self) -> bool:
        """Pass the end of the data to the socket, which may still write."""
        self.has_received_end = True
        self.exchange()
        return True

    def connection_lost(self, _error: Exception | None) -> None:
        """Report a reset to the socket; as on Linux, one after the end of the data is EPIPE."""
        if self.is_connected:
            self._break(errno.EPIPE if self.has_received_end else errno.ECONNRESET)

    def pause_writing(self) -> None:
        """Leave data in the socket's buffer, so that the socket blocks when that is full."""
        self._is_paused = True

    def resume_writing(self) -> None:
        """Take data from the socket's buffer again."""
        self._is_paused = False
        self.exchange()

    # -- private -------------------------------------------------------------------------------

    def _new_connection(self) -> Endpoint:
        accepted = Endpoint(self._endpoints)
        accepted._listener, accepted.options = self, dict(self.options)
        return accepted

    def _offer(self, accepted: Endpoint) -> None:
        """Let `accept` return a connection; reset it if the socket cannot take it."""
        try:
            self._far.send(b"c", socket.MSG_NOSIGNAL)
        except OSError:
            accepted.discard()
        else:
            self._backlog.append(accepted)

    def _is_abortive(self) -> bool:
        """Return whether the socket lingers for 0 s, so that closing it resets the connection."""
        is_on, seconds = memoryview(self.options.get(_LINGER, bytes(8))).cast("i")
        return bool(is_on) and not seconds and not self._is_shut_down

    def _break(self, code: int) -> None:
        """Give the socket an error, and let `poll` report it."""
        self.error, self.is_broken, self.is_connecting = code, True, False
        if inode_of(self._file) == self._inode:
            with suppress(OSError), borrowed(self._file) as near:
                near.send(b"r", socket.MSG_DONTWAIT | socket.MSG_NOSIGNAL)
        self._close_far_end()

    def _close(self, *, resets: bool) -> None:
        """End the connection, the handshake or the listening."""
        if self._far.fileno() < 0:
            return
        self._close_far_end()
        if self._transport is not None:
            self._transport.reset() if resets else self._transport.close()
        elif self._handshake is not None:
            self._handshake.cancel()
        elif self.server is not None:
            self.server.close()
            while self._backlog:
                self._backlog.popleft().discard()

    def _close_far_end(self) -> None:
        self._endpoints.unwatch(self._far.fileno())
        self._far.close()
