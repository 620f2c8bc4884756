"""A server on an in-memory network."""

from __future__ import annotations

import asyncio
import sys
from contextvars import ContextVar, copy_context
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.network.names import LOCAL
from foundation_lab.virtual_runtime.network.transport import (
    Address,
    MemorySocket,
    MemoryTransport,
)
from foundation_lab.virtual_runtime.tasks.tasks import EMITTER, TaskEmitter

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
    from foundation_lab.virtual_runtime.network.memory import MemoryNetwork

SERVED_NAME: Final[ContextVar[str]] = ContextVar("foundation_lab_served_name")
"""The name of the server whose handler is running; its own connections come from that name."""


class MemoryServer(asyncio.AbstractServer):
    """The `asyncio.Server` of a `MemoryNetwork`.

    Its connections have the node and correlation id of the process or task that made the server.

    Attributes:
        owner: The host whose program made it, if any.
    """

    owner: str | None = None

    def __init__(
        self,
        loop: VirtualLoop,
        network: MemoryNetwork,
        protocol_factory: Callable[[], Any],
        hosts: list[str],
        port: int,
    ) -> None:
        self._loop = loop
        self._network = network
        self._factory = protocol_factory
        emitter = TaskEmitter.of(self, loop, f"server {port}")
        self._variables = copy_context()
        self._variables.run(EMITTER.set, emitter)
        self._addresses = [(host, port) for host in hosts]
        self._ends: dict[MemoryTransport, None] = {}
        self._serving = False
        self._closed: asyncio.Future[None] = loop.create_future()
        self._gone: asyncio.Future[None] | None = None

    @property
    def sockets(self) -> tuple[MemorySocket, ...]:
        """Addresses on which the server listens."""
        if self._closed.done():
            return ()
        places = [(host or "0.0.0.0", port) for host, port in self._addresses]  # noqa: S104
        return tuple(MemorySocket(None, place, None) for place in places)

    def get_loop(self) -> Any:
        """Return the event loop."""
        return self._loop

    def is_serving(self) -> bool:
        """Return whether the server accepts connections."""
        return self._serving

    async def start_serving(self) -> None:
        """Start accepting connections."""
        if not self._serving and not self._closed.done():
            for host, port in self._addresses:
                self._network.listen(self, host, port)
            self._serving = True

    async def serve_forever(self) -> None:
        """Accept connections until the server is closed or the task is cancelled."""
        await self.start_serving()
        try:
            await asyncio.shield(self._closed)
        finally:
            self.close()

    def accept(self, client: MemoryTransport, host: str, address: Address, peer: Address) -> None:
        """Accept a connection."""
        variables = self._variables.copy()
        if host != LOCAL and (host, address[1]) in self._addresses:
            variables.run(SERVED_NAME.set, host)
        end = variables.run(MemoryTransport, self._loop, self._network, host, address, peer)
        client.connect_to(end)
        self._ends[end] = None
        self._network.accepted(end, self._lost)
        self._loop.call_soon_threadsafe(self._start, end, context=end.variables)

    def close(self) -> None:
        """Stop accepting connections; existing ones stay open."""
        self._network.unlisten(self)
        self._serving = False
        if not self._closed.done():
            self._closed.set_result(None)

    def close_clients(self) -> None:
        """Close all connections."""
        for end in list(self._ends):
            end.close()

    def abort_clients(self) -> None:
        """Abort all connections."""
        for end in list(self._ends):
            end.abort()

    async def wait_closed(self) -> None:
        """Wait until the server is closed; from Python 3.12 on, also for its connections."""
        if sys.version_info >= (3, 12):
            await asyncio.shield(self._closed)
            while self._ends:
                self._gone = self._loop.create_future()
                await self._gone

    def _start(self, end: MemoryTransport) -> None:
        try:
            end.start(self._factory)
        except Exception as error:  # noqa: BLE001  (the user's factory must not end the server)
            if self._loop.get_debug():  # as asyncio does
                message = "Error on transport creation for incoming connection"
                self._loop.call_exception_handler({"message": message, "exception": error})

    def _lost(self, end: MemoryTransport) -> None:
        self._ends.pop(end, None)
        if self._gone is not None and not self._gone.done():
            self._gone.set_result(None)
