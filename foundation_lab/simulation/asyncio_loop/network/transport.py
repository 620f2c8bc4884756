"""One end of an in-memory connection, with the interface of `asyncio.Transport`."""

from __future__ import annotations

import asyncio
import os
import socket
from asyncio.constants import _SendfileMode
from asyncio.transports import _FlowControlMixin
from collections import deque
from contextlib import contextmanager
from contextvars import copy_context
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.asyncio_loop.network.pipe import END, Pipe
from foundation_lab.simulation.kernel.timer import Timer

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.asyncio_loop.loop import VirtualLoop
    from foundation_lab.simulation.asyncio_loop.network.memory import MemoryNetwork

Address = tuple[str, int]


class MemoryTransport(_FlowControlMixin):
    """One end of a connection; `connect_to` joins it to the other one.

    Its protocol runs with the context variables of the code that opened this end. `host` and
    `address` belong to this end; `peer` is the address of the other one.

    Attributes:
        writer: The process or task that wrote last; ``None`` if it was neither.
        writer_variables: The context variables at the last write.
    """

    _sendfile_compatible = _SendfileMode.FALLBACK
    _start_tls_compatible = True

    out: Pipe
    other: MemoryTransport
    _maybe_pause_protocol: Callable[[], None]
    _maybe_resume_protocol: Callable[[], None]

    def __init__(
        self, loop: VirtualLoop, network: MemoryNetwork, host: str, address: Address, peer: Address
    ) -> None:
        self.loop = loop
        self.host = host
        self.variables = self.writer_variables = copy_context()
        self.on_close: Any = None
        self.writer: Any = None
        self._network = network
        self._protocol: Any = None
        self._unread: deque[bytes] = deque()
        self._paused = False
        self._end_sent = False
        self._end_received = False
        self._closing = False
        self._closed = False
        self._has_left = False
        self._unreported: list[OSError | None] = []  # the end, if it precedes the protocol
        extra = {"peername": peer, "sockname": address, "socket": MemorySocket(self, address, peer)}
        super().__init__(extra, loop)

    def connect_to(self, other: MemoryTransport) -> None:
        """Join this end to the other one."""
        self.other, other.other = other, self
        self.out, other.out = Pipe(self._network, self, other), Pipe(self._network, other, self)

    def start(self, protocol: Any) -> None:
        """Notify the protocol of the connection, and pass it data that has already arrived."""
        self._protocol = protocol
        protocol.connection_made(self)
        if self._unreported:
            self.loop.call_soon(protocol.connection_lost, *self._unreported, context=self.variables)
        elif self._unread or self._end_received:
            self.loop.call_soon(self._read_on, context=self.variables)

    def call_at(self, time: float, callback: Callable[..., object], *args: object) -> None:
        """Call a function at a time of the simulation: on this end's loop, while it has one."""
        if self._has_left or self.loop.is_closed():
            sim = self.loop.sim
            Timer(sim, max(time, sim.now), partial(callback, *args))
        else:
            self.loop.call_at_instant(time, callback, *args, context=self.variables)

    # -- what comes in -------------------------------------------------------------------------

    def receive(self, piece: bytes) -> None:
        """Receive data."""
        if self._closed:  # no protocol reads it: reset the sender
            self._network.reset_end(self.other)
            return
        if self._paused or self._unread or self._protocol is None:
            self._unread.append(piece)
            return
        self._read(piece)

    def receive_end(self) -> None:
        """Receive the end of the data."""
        self._end_received = True
        if not self._unread and not self._paused and self._protocol is not None:
            self._read_end()

    def is_reading(self) -> bool:
        """Return whether the protocol receives data as it arrives."""
        return not self._paused and not self._closing

    def pause_reading(self) -> None:
        """Buffer incoming data, up to the window of the link; the sender keeps the rest."""
        if not self._closing:
            self._paused = True

    def resume_reading(self) -> None:
        """Pass buffered data to the protocol, and then data as it arrives."""
        if self._paused and not self._closing:
            self._paused = False
            self.loop.call_soon(self._read_on, context=self.variables)

    # -- what goes out -------------------------------------------------------------------------

    def write(self, data: Any) -> None:
        """Send bytes.

        Raises:
            TypeError: `data` is not bytes-like.
            RuntimeError: `write_eof` was called before.
        """
        if not isinstance(data, bytes | bytearray | memoryview):
            message = f"data argument must be a bytes-like object, not {type(data).__name__!r}"
            raise TypeError(message)
        if self._closing:
            return
        if self._end_sent:
            message = "Cannot call write() after write_eof()"
            raise RuntimeError(message)
        if data:
            self.writer = self.loop.sim._active_proc
            self.writer_variables = copy_context()
            self.out.put(bytes(data))
            self._maybe_pause_protocol()

    def can_write_eof(self) -> bool:
        """Return True: one direction can be closed."""
        return True

    def write_eof(self) -> None:
        """Close the outgoing direction; incoming data is still read."""
        if not self._end_sent and not self._closing:
            self._end_sent = True
            self.out.put(END)

    def get_write_buffer_size(self) -> int:
        """Return the number of bytes that have not been sent."""
        return self.out.size

    def has_sent(self) -> None:
        """Continue after a piece was sent."""
        if not self._closed:
            self._maybe_resume_protocol()
            if self._closing and not self.out.size:
                self._finish(None)

    # -- the end -------------------------------------------------------------------------------

    def is_closing(self) -> bool:
        """Return whether the transport is closed or closing."""
        return self._closing

    def close(self) -> None:
        """Send the remaining data and its end, then close."""
        if self._closing:
            return
        self.write_eof()
        self._closing = True
        if not self.out.size:
            self._finish(None)

    def abort(self) -> None:
        """Close immediately; the other end is reset if data is lost, else it reads the end."""
        if self._unread or self.out.size:
            self._force_close(None)
        else:
            self.close()
            self._finish(None)

    def leave(self) -> None:
        """Close because the loop ends; the other end still receives all data, and then its end."""
        self._has_left = True
        self.close()
        self._finish(None)
        self.out.resume_without_loop()

    def break_off(self, error: OSError | None) -> None:
        """Lose the connection, with all buffered data."""
        if not self._closed:
            self.out.clear()
            self._unread.clear()
            self._closing = True
            self._finish(error)

    def get_protocol(self) -> Any:
        """Return the protocol."""
        return self._protocol

    def set_protocol(self, protocol: Any) -> None:
        """Replace the protocol."""
        self._protocol = protocol

    # -- private -------------------------------------------------------------------------------

    def _force_close(self, error: OSError | None) -> None:
        """Close immediately, and reset the other end; asyncio's TLS calls this, too."""
        if not self._closed:
            self.break_off(error)
            self._network.reset_end(self.other)

    def _read_on(self) -> None:
        while self._unread and not self._paused and not self._closed:
            self._read(self._unread.popleft())
        if self._end_received and not self._unread and not self._paused:
            self._read_end()

    def _read(self, piece: bytes) -> None:
        protocol = self._protocol
        if isinstance(protocol, asyncio.BufferedProtocol):
            with self._failing_in("buffer_updated"):
                asyncio.protocols._feed_data_to_buffered_proto(protocol, piece)  # type: ignore[attr-defined]
        else:
            with self._failing_in("data_received"):
                protocol.data_received(piece)
        self.other.out.taken(len(piece))

    def _read_end(self) -> None:
        with self._failing_in("eof_received"):
            if not self._closing and not self._protocol.eof_received():
                self.close()

    @contextmanager
    def _failing_in(self, callback: str) -> Iterator[None]:
        """Lose the connection if the protocol raises an exception in the block."""
        try:
            yield
        except (SystemExit, KeyboardInterrupt):
            raise
        except (Exception, asyncio.CancelledError) as error:
            if not isinstance(error, OSError):
                message = f"Fatal error: protocol.{callback}() call failed."
                place = {"transport": self, "protocol": self._protocol}
                self.loop.call_exception_handler({"message": message, "exception": error, **place})
            self._force_close(error)  # type: ignore[arg-type]

    def _finish(self, error: OSError | None) -> None:
        if not self._closed:
            self._closed = True
            if not self.loop.is_closed():  # the caller may be another thread
                self.loop.call_soon_threadsafe(self._report_end, error, context=self.variables)

    def _report_end(self, error: OSError | None) -> None:
        if self._protocol is None:
            self._unreported = [error]
        else:
            self._protocol.connection_lost(error)
        if self.on_close is not None:
            self.on_close(self)


class MemorySocket:
    """Stands for the socket of a transport: it has addresses and options, but no file."""

    family = socket.AF_INET
    type = socket.SOCK_STREAM
    proto = socket.IPPROTO_TCP

    def __init__(self, end: MemoryTransport | None, address: Address, peer: Address | None) -> None:
        self._end = end
        self._address = address
        self._peer = peer

    def getsockname(self) -> Address:
        """Return the address of this end."""
        return self._address

    def getpeername(self) -> Address:
        """Return the address of the other end; raise `OSError` if there is none."""
        if self._peer is None:
            raise OSError(107, "Transport endpoint is not connected")
        return self._peer

    def fileno(self) -> int:
        """Return a file that is never readable, for code that polls; -1 if there is data."""
        end = self._end
        quiet = end is not None and not (end._unread or end._end_received or end._closing)
        return _quiet_file() if quiet else -1

    def setsockopt(self, *_option: Any) -> None:
        """Ignore an option."""

    def getsockopt(self, *_option: Any) -> int:
        """Return 0."""
        return 0


@cache
def _quiet_file() -> int:
    """Return the read end of a pipe to which nothing is ever written."""
    return os.pipe()[0]
