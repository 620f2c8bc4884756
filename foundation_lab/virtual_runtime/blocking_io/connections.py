"""Connections of blocking code to the network in memory.

`socket.create_connection`, with which synchronous HTTP clients connect, returns a `BlockingSocket`
for scripted servers such as models. These run on an event loop of their own, which continues while
a coroutine blocks its loop. All other connections are made by `memory_sockets`.
"""

from __future__ import annotations

import asyncio
import io
import socket
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.blocking_io.endpoints import endpoints_of
from foundation_lab.virtual_runtime.blocking_io.lookups import lookup_patches
from foundation_lab.virtual_runtime.blocking_io.memory_sockets import memory_socket_patches
from foundation_lab.virtual_runtime.network.memory import network_of
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.threads.system_waits import Waits

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
    from foundation_lab.virtual_runtime.patching.patches import Patch

_DEFAULT_TIMEOUT: Final = vars(socket)["_GLOBAL_DEFAULT_TIMEOUT"]
"""The value of ``timeout`` that stands for `socket.getdefaulttimeout`."""


@contextmanager
def network_of_a_block(sim: Simulation) -> Iterator[None]:
    """Let blocking code use the network during the block, and check its faults at the end.

    Raises:
        TaskFailed: At the end of the block: a scripted server has failed.
        ValueError: At the end of the block: a fault of the network could not apply.
    """
    poller = poller_of(sim)
    network_of(sim).remote_loop = lambda: endpoints_of(sim).loop
    try:
        yield
    except BaseException as error:
        for line in network_of(sim).fault_check.explanations():
            error.add_note(line)
        raise
    finally:
        network_of(sim).remote_loop, endpoints = None, poller.endpoints
        if poller.is_of_a_suite:
            network_of(sim).restore_conditions()
        # In a suite, the sockets of fixtures outlive a test.
        if endpoints is not None and not (poller.is_of_a_suite and endpoints.members):
            endpoints.close()
    if endpoints is not None:
        endpoints.loop.raise_unhandled()
    network_of(sim).fault_check.raise_unapplied()


def connection_patches() -> Iterator[Patch]:
    """Yield the replacements that connect blocking code to the hosts of the simulation."""
    connect = socket.create_connection

    def create_connection(address: Any, *args: Any, **options: Any) -> Any:
        waits = Waits.active
        if waits is None or tuple(address) not in waits.sim.hosts:
            return connect(address, *args, **options)
        timeout = args[0] if args else options.get("timeout", _DEFAULT_TIMEOUT)
        if timeout is _DEFAULT_TIMEOUT:
            timeout = socket.getdefaulttimeout()
        client = BlockingSocket(waits.sim, waits.block)
        client.settimeout(timeout if isinstance(timeout, int | float) else None)
        client.connect(endpoints_of(waits.sim).loop, address)
        return client

    yield in_place_of(socket, "create_connection", create_connection)
    yield from lookup_patches()
    yield from memory_socket_patches()


class BlockingSocket(asyncio.Protocol):
    """The client's end of an in-memory connection, with the blocking methods of a socket.

    Its other methods are those of `MemorySocket`. `block` blocks the caller until an event.
    """

    def __init__(self, sim: Simulation, block: Callable[[Any], object]) -> None:
        self._sim = sim
        self._block = block
        self._timeout: float | None = None
        self._unread = bytearray()
        self._has_ended = self._is_closed = False
        self._files = 0
        self._error: Exception | None = None
        self._news: Any = None
        self._transport: Any = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._transport.get_extra_info("socket"), name)

    def connect(self, loop: VirtualLoop, address: tuple[str, int]) -> None:
        """Connect to a host.

        Raises:
            OSError: It cannot be reached, or not in time.
        """
        host, port = address
        local = (loop.network.source(), 0)
        task = loop.create_task(loop.create_connection(lambda: self, host, port, local_addr=local))
        task.add_done_callback(self._notify)
        try:
            self._wait_until(task.done, f"a connection to {host!r}")
        except BaseException:
            task.cancel()
            raise
        task.result()

    def settimeout(self, seconds: float | None) -> None:
        """Limit the duration of each of the next calls; ``None`` for no limit."""
        self._timeout = seconds

    def recv(self, size: int) -> bytes:
        """Return the next bytes, at most `size`; none at the end of the data.

        Raises:
            TimeoutError: No data arrived in time.
            ConnectionError: The connection was reset.
        """
        self._wait_until(lambda: self._unread or self._has_ended, "data")
        if self._error is not None and not self._unread:
            raise self._error
        data = bytes(self._unread[:size])
        del self._unread[:size]
        return data

    def send(self, data: bytes) -> int:
        """Send all bytes, and return their number.

        Raises:
            ConnectionError: The connection is closed.
        """
        if self._has_ended:
            raise self._error or BrokenPipeError(32, "Broken pipe")
        self._transport.write(bytes(data))
        self._transport.writer = self._sim.telemetry.running  # also the main program
        return len(data)

    def sendall(self, data: bytes) -> None:
        """Send all bytes."""
        self.send(data)

    def close(self) -> None:
        """Close the connection, once the files of `makefile` are closed."""
        self._is_closed = True
        if not self._files:
            self._transport.close()

    def recv_into(self, buffer: Any) -> int:
        """Read the next bytes into a buffer, and return their number."""
        data = self.recv(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def makefile(self, mode: Any = "rb") -> Any:
        """Return a file that reads the connection, as `http.client` needs."""
        self._files += 1
        return io.BufferedReader(socket.SocketIO(self, mode))  # type: ignore[arg-type]

    def _decref_socketios(self) -> None:
        self._files -= 1
        if self._is_closed:
            self.close()

    # -- asyncio.Protocol ----------------------------------------------------------------------

    def connection_made(self, transport: Any) -> None:
        """Keep the transport."""
        self._transport = transport

    def data_received(self, data: bytes) -> None:
        """Keep data for `recv`."""
        self._unread += data
        self._notify()

    def connection_lost(self, error: Exception | None) -> None:
        """Note the end of the connection."""
        self._has_ended = True
        self._error = error
        self._notify()

    # -- private -------------------------------------------------------------------------------

    def _notify(self, _task: object = None) -> None:
        news, self._news = self._news, None
        if news is not None:
            news.succeed()

    def _wait_until(self, is_ready: Callable[[], object], what: str) -> None:
        if is_ready():
            return
        sim = self._sim
        limit = None if self._timeout is None else sim.timeout(self._timeout)
        while not is_ready():
            self._news = sim.wait(what)
            self._block(self._news if limit is None else self._news | limit)
            if limit is not None and limit.processed:
                break
        if limit is not None and not limit.processed:
            sim.cancel(limit)
        if not is_ready():
            raise TimeoutError("timed out")
