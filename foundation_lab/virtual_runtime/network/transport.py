"""One end of an in-memory connection, with the interface of `asyncio.Transport`."""

from __future__ import annotations

import asyncio
import errno
import os
import socket
from asyncio.constants import LOG_THRESHOLD_FOR_CONNLOST_WRITES, _SendfileMode
from asyncio.log import logger
from asyncio.transports import _FlowControlMixin
from contextvars import copy_context
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.virtual_runtime.network.pipe import Pipe

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
    from foundation_lab.virtual_runtime.network.memory import MemoryNetwork

Address = tuple[str, int]

READ_SIZE: Final = 256 * 1024
"""Most bytes that one call passes to a protocol, as in asyncio."""


def reset_error() -> ConnectionResetError:
    """Return the error of a connection that the other end has reset."""
    return ConnectionResetError(errno.ECONNRESET, "Connection reset by peer")


class MemoryTransport(_FlowControlMixin):
    """One end of a connection; `connect_to` joins it to the other one.

    Its protocol runs with the context variables of the code that opened this end. `host` and
    `address` belong to this end; `peer` is the address of the other one.

    It behaves like asyncio's transport of a socket on Linux. In particular:

    - An exception of a callback that reads closes the connection, and is passed to
      ``connection_lost``. Unless it is an `OSError`, the loop's exception handler gets it, too.
    - However this end is closed, the other one reads the end of the data. It is reset instead if
      this end has left data unread.
    - An end that is paused, or has read the end of the data, notices a reset only when it next
      reads or writes. A protocol whose ``is_a_socket`` is true notices it at once.

    Unlike a socket it has no buffer for sending, so data counts as buffered until the loop runs.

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
        self._unread = bytearray()
        self._paused = False
        self._end_sent = False  # by `write_eof`
        self._end_received = False
        self._end_read = False
        self._is_reset = False  # but the protocol may not know yet
        self._closing = False
        self._closed = False
        self._has_left = False
        self._lost_writes = 0
        self._unreported: list[BaseException | None] = []  # the end, if it precedes the protocol
        extra = {"peername": peer, "sockname": address, "socket": MemorySocket(self, address, peer)}
        super().__init__(extra, loop)

    def connect_to(self, other: MemoryTransport) -> None:
        """Join this end to the other one."""
        self.other, other.other = other, self
        self.out, other.out = Pipe(self._network, self, other), Pipe(self._network, other, self)

    def start(self, make_protocol: Callable[[], Any]) -> Any:
        """Create and return the protocol, notify it, and pass it data that has already arrived."""
        try:
            protocol = self._protocol = make_protocol()
        except BaseException:
            self.abort()
            raise
        try:
            protocol.connection_made(self)
        except (SystemExit, KeyboardInterrupt):
            raise
        except BaseException as error:  # noqa: BLE001  (passed to the exception handler)
            handle = asyncio.Handle(protocol.connection_made, (self,), self.loop)
            self.loop._callback_failed(handle, error)
        if self._unreported:
            self.loop.call_soon(protocol.connection_lost, *self._unreported, context=self.variables)
        elif self._unread or self._end_received or self._is_reset:
            self.loop.call_soon(self._read_on, context=self.variables)
        return protocol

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
        is_next = not self._unread
        self._unread += piece
        if is_next:
            self._read_on()

    def receive_end(self) -> None:
        """Receive the end of the data."""
        self._end_received = True
        if not self._unread:
            self._read_on()

    def receive_reset(self) -> None:
        """Receive the news that the other end is gone."""
        self._is_reset = True
        if self.out.is_backed_up() or getattr(self._protocol, "is_a_socket", False):
            self.break_off(self._error_of_the_reset())
        else:
            self._read_on()

    def has_news(self) -> bool:
        """Return whether a read of a real socket would return or fail at once."""
        return bool(self._unread) or self._end_received or self._is_reset or self._closing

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
            self._paused = self._end_read = False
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
        if self._end_sent:
            raise RuntimeError("Cannot call write() after write_eof()")
        if not data:
            return
        if self._closed or (self._closing and not self.out.is_backed_up()):
            self._lost_writes += 1
            if self._lost_writes >= LOG_THRESHOLD_FOR_CONNLOST_WRITES:
                logger.warning("socket.send() raised exception.")
        elif self._is_reset:
            self.break_off(self._error_of_the_reset())
        else:
            self.writer = self.loop.sim.active_process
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
            self.out.end()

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
        self._closing = True
        if not self._unread:
            self.out.end()
        if not self.out.size:
            self._finish(None)

    def abort(self) -> None:
        """Close immediately, without the data that has not been sent."""
        self._force_close(None)

    def reset(self, error: OSError | None = None) -> None:
        """Close immediately, and reset the other end."""
        if not self._closed:
            self.break_off(error)
            self._network.reset_end(self.other)

    def leave(self) -> None:
        """Close because the loop ends; the other end still receives all data, and then its end."""
        self._has_left = True
        self._closing = True
        self._unread.clear()
        self.out.end()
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
        """Return the protocol; ``None`` after the connection was lost."""
        return self._protocol

    def set_protocol(self, protocol: Any) -> None:
        """Replace the protocol."""
        self._protocol = protocol

    # -- private -------------------------------------------------------------------------------

    def _force_close(self, error: BaseException | None) -> None:
        """Close immediately; asyncio's TLS calls this, too."""
        if self._closed:
            return
        self._closing = True
        self.out.clear()
        if not self._unread:
            self.out.end()
        self._finish(error)

    def _read_on(self) -> None:
        """Pass data, its end or a reset to the protocol, as long as it reads."""
        while self.is_reading() and self._protocol is not None and not self._end_read:
            if not (self._unread or self._end_received or self._is_reset):
                return
            if isinstance(self._protocol, asyncio.BufferedProtocol):
                self._read_into_buffer()
            elif self._unread:
                piece = self._take(READ_SIZE)
                self._call("data_received", piece)
                self.other.out.taken(len(piece))
            else:
                self._read_end()

    def _read_into_buffer(self) -> None:
        buffer = self._call("get_buffer", -1)
        if self._closed:
            return
        if buffer is None or not len(buffer):
            self._fail("get_buffer", RuntimeError("get_buffer() returned an empty buffer"))
        elif self._unread:
            with memoryview(buffer) as view, view.cast("B") as room:
                piece = self._take(len(room))
                room[: len(piece)] = piece
            self._call("buffer_updated", len(piece))
            self.other.out.taken(len(piece))
        else:
            self._read_end()

    def _take(self, most: int) -> bytes:
        piece = bytes(self._unread[:most])
        del self._unread[:most]
        return piece

    def _read_end(self) -> None:
        if not self._end_received:
            self.break_off(reset_error())
            return
        self._end_read = True
        if not self._call("eof_received"):
            self.close()

    def _call(self, callback: str, *args: object) -> Any:
        """Return the result of a callback that reads; ``None`` if it fails."""
        try:
            return getattr(self._protocol, callback)(*args)
        except (SystemExit, KeyboardInterrupt):
            raise
        except BaseException as error:  # noqa: BLE001  (passed to the protocol and the handler)
            self._fail(callback, error)
        return None

    def _fail(self, callback: str, error: BaseException) -> None:
        if not isinstance(error, OSError):
            message = f"Fatal error: protocol.{callback}() call failed."
            place = {"transport": self, "protocol": self._protocol}
            self.loop.call_exception_handler({"message": message, "exception": error, **place})
        self._force_close(error)

    def _error_of_the_reset(self) -> OSError:
        return BrokenPipeError(errno.EPIPE, "Broken pipe") if self._end_received else reset_error()

    def _finish(self, error: BaseException | None) -> None:
        if self._closed:
            return
        self._closed = True
        if self._unread:
            self._network.reset_end(self.other)
        if not self.loop.is_closed():  # the caller may be another thread
            self.loop.call_soon_threadsafe(self._report_end, error, context=self.variables)

    def _report_end(self, error: BaseException | None) -> None:
        try:
            if self._protocol is None:
                self._unreported = [error]
            else:
                self._protocol.connection_lost(error)
        finally:
            self._protocol = None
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
        quiet = end is not None and not end.has_news()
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
