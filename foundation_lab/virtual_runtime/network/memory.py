"""The in-memory network of a simulation, which all its event loops and threads share.

Connecting takes the latency in both directions, like a TCP handshake. Each piece of data then takes
the latency, plus its size divided by the bandwidth. Acknowledgements take no time.
"""

from __future__ import annotations

import asyncio
import errno
from contextvars import Context
from functools import partial
from itertools import cycle
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, cast

import msgspec

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.telemetry.context import DEFAULT_NODE
from foundation_lab.virtual_runtime.network.disturbed import disturbs_connection
from foundation_lab.virtual_runtime.network.fault_check import FaultCheck, HostFault
from foundation_lab.virtual_runtime.network.names import ANY, LOCAL, NameServer, canonical
from foundation_lab.virtual_runtime.network.pipe import Link
from foundation_lab.virtual_runtime.network.server import SERVED_NAME, MemoryServer
from foundation_lab.virtual_runtime.network.transport import (
    Address,
    MemoryTransport,
    reset_error,
)
from foundation_lab.virtual_runtime.real_io.peers import is_loopback
from foundation_lab.virtual_runtime.real_io.poller import poller_of

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop

CONNECT_TIMEOUT: Final = 127.0
"""Seconds after which Linux stops connecting: 1 + 2 + 4 + … + 64, with tcp_syn_retries = 6."""

NO_SERVER: Final = (
    "no server listens there. asyncio connections in virtual time are made in memory. Another "
    "process on localhost needs the fixture virtual_time or --lab-virtual; other machines are not "
    "reached"
)
"""Reason for refusing a connection."""


_WITHIN_A_HOST: Final = Link()

_IPV6: Final = " (IPv6)"
"""Marks the place of a socket for IPv6 only, which may share its port with one for IPv4."""


def network_of(sim: Simulation) -> MemoryNetwork:
    """Return the network of a simulation."""
    poller = poller_of(sim)
    if poller.network is None:
        poller.network = MemoryNetwork(sim)
    return poller.network


class Program(Protocol):
    """One run of the program of a `foundation_lab.testing.Host`, from its start to its crash.

    Attributes:
        name: The name of the host.
    """

    name: str

    def add_loop(self, loop: VirtualLoop) -> None:
        """Take note of an event loop that the program has created."""

    def offer_crash(self, task: object) -> None:
        """Let a search crash the host after a callback, which may have been a step of a task."""


class Conditions(NamedTuple):
    """The default link, the other links and the partitions of a network."""

    link: Link
    links: dict[tuple[str, str], Link]
    parted: dict[tuple[str, str], HostFault]


class MemoryNetwork:
    """Hosts, the links between them, and their servers. A simulation has one network.

    A connection to a host without a server is refused. A lost chunk of data delays the data after
    it; losses are drawn from the random stream ``memory_network.loss``. A writer is paused while it
    writes faster than the link's bandwidth allows, or while the link's flow-control window is full.
    Acknowledgements take no time.

    A connection comes from the first of these that exists: the `foundation_lab.testing.Host` whose
    program opens it, the name in ``local_addr``, a node set with ``sim.telemetry.context``, the
    named server whose handler opens it, and ``lab``.

    Faults apply only to connections in memory. `part` and `reset` raise `ValueError` if they would
    miss real sockets on the loopback interface. If `part` names a host that never appears, the end
    of `Simulation.run_async` or of `virtual_time` raises it; `reset` and `set_link` warn there.

    Args:
        sim: The simulation.
    """

    def __init__(self, sim: Simulation) -> None:
        self.sim = sim
        self.link = Link()
        self.names = NameServer()
        self.fault_check = FaultCheck()
        self.running_program: Callable[[], Program | None] = lambda: None
        self.remote_loop: Callable[[], VirtualLoop] | None = None
        self._hosts: set[str] = set()
        self._links: dict[tuple[str, str], Link] = {}
        self._parted: dict[tuple[str, str], HostFault] = {}  # by source and target
        self._held_resets: list[MemoryTransport] = []
        self._held_handshakes: dict[asyncio.Event, VirtualLoop] = {}
        self._servers: dict[Address, MemoryServer] = {}
        self._scripted: dict[tuple[VirtualLoop, str, int], MemoryServer] = {}
        self._ends: dict[MemoryTransport, None] = {}
        self._ports = cycle(range(49152, 2**16))
        self._lasting = [self._conditions()]

    # -- how it behaves ------------------------------------------------------------------------

    def set_link(self, a: str | None = None, b: str | None = None, **changes: Any) -> Link:
        """Change the link between two hosts; without hosts, change the default link.

        Data in transit is not affected.

        Args:
            a: The name of a host; the test itself is ``lab``.
            b: The other host.
            changes: Fields of `Link`.

        Raises:
            ValueError: A number is out of range, or only one host is given.
        """
        _require_both_or_none(a, b)
        if a is None or b is None:
            self.link = _changed(self.link, changes)
            self.fault_check.has_set_all_links = self.link != Link()
            return self.link
        a, b = self.name_of(a), self.name_of(b)
        link = self._links[_pair(a, b)] = _changed(self.link_between(a, b), changes)
        self.fault_check.add(HostFault("set_link", a, b))
        return link

    def link_between(self, a: str, b: str) -> Link:
        """Return the link between two hosts."""
        is_within_a_host = a == b and a in self._hosts
        return self._links.get(_pair(a, b), _WITHIN_A_HOST if is_within_a_host else self.link)

    def part(self, a: str, b: str, *, one_way: bool = False) -> None:
        """Disconnect two hosts from each other until `heal`.

        Data in transit arrives. Data sent meanwhile waits, and so does the news that a connection
        was closed or reset. Connecting fails after 127 s, which is the limit of Linux with
        ``tcp_syn_retries = 6``.

        Args:
            a: The name of a host; the test itself is ``lab``.
            b: The other host.
            one_way: Whether data from `b` to `a` still arrives. Neither host can connect to the
                other, because a handshake needs both directions.

        Raises:
            ValueError: The names are those of one host, or real sockets would not be affected.
        """
        a, b = self.name_of(a), self.name_of(b)
        if a == b:
            message = (
                f"part({a!r}, {b!r}) cannot partition a host from itself. Pass two different hosts."
            )
            raise ValueError(message)
        self._parted[a, b] = fault = self._accepted(HostFault("part", a, b))
        if not one_way:
            self._parted[b, a] = fault

    def heal(self, a: str | None = None, b: str | None = None) -> None:
        """Connect two hosts again in both directions, or all hosts, and send the waiting data.

        Raises:
            ValueError: Only one host is given.
        """
        _require_both_or_none(a, b)
        if a is None or b is None:
            self._parted.clear()
        else:
            a, b = self.name_of(a), self.name_of(b)
            self._parted.pop((a, b), None)
            self._parted.pop((b, a), None)
        self._release_held()

    def is_parted(self, a: str, b: str) -> bool:
        """Return whether data from `a` to `b` is held up by a partition."""
        return bool(self._parted) and (self.name_of(a), self.name_of(b)) in self._parted

    def reset(self, a: str, b: str) -> int:
        """Reset all connections between two hosts, and return their number.

        Raises:
            ValueError: Real sockets would not be affected.
        """
        fault = self._accepted(HostFault("reset", self.name_of(a), self.name_of(b)))
        pair = _pair(fault.a, fault.b)
        ends = [end for end in self._ends if _pair(end.host, end.other.host) == pair]
        for end in ends:
            end.break_off(reset_error())
        return len(ends) // 2

    # -- tests that share a simulation ---------------------------------------------------------

    def keep_conditions(self) -> Callable[[], None]:
        """Let the present links and partitions outlive a test, until the result is called."""
        conditions = self._conditions()
        self._lasting.append(conditions)
        return partial(self._lasting.remove, conditions)

    def restore_conditions(self) -> None:
        """Undo the changes of links and partitions that do not outlive a test."""
        lasting = self._lasting[-1]
        if self._conditions() != lasting:
            self.link, self._links = lasting.link, dict(lasting.links)
            self._parted = dict(lasting.parted)
            self._release_held()

    # -- the end of a loop or host -------------------------------------------------------------

    def close(self, loop: VirtualLoop) -> int:
        """Drop a loop's servers and connections; return the number of its ends of connections.

        The other end of a connection is notified only if it belongs to another loop.
        """
        ends = [end for end in self._ends if end.loop is loop]
        for end in ends:
            self._forget(end)
            if end.other.loop is loop:
                end.break_off(None)
            else:
                end.leave()
        self._servers = {key: one for key, one in self._servers.items() if one._loop is not loop}
        self._scripted = {key: one for key, one in self._scripted.items() if key[0] is not loop}
        return len(ends)

    def add_host(self, name: str) -> None:
        """Register a host that runs a program: it has its own ports and its own loopback."""
        self._hosts.add(name)
        self.names.fix_address(name)
        self.fault_check.clients.add(name)

    def remove_host(self, name: str) -> None:
        """Forget a host that will not start again."""
        self._hosts.discard(name)

    def drop_host(self, name: str, *, loses_data: bool) -> list[object]:
        """Free the ports of a host that has crashed, and reset its connections.

        Args:
            name: The host.
            loses_data: Whether the data that is in transit on its open connections is lost.

        Returns:
            The servers and transports that the network does not refer to any more.
        """
        servers = [server for server in self._servers.values() if server.owner == name]
        ends = [end for end in self._ends if end.host == name]
        for server in servers:
            self.unlisten(server)
        for end in ends:
            self._forget(end)
            end.out.is_cut = loses_data and not end._closed
            end.reset()
        return [*servers, *ends]

    # -- connections ---------------------------------------------------------------------------

    async def connect(
        self,
        loop: VirtualLoop,
        protocol_factory: Callable[[], Any],
        host: str,
        port: int,
        local: Address | None = None,
    ) -> tuple[MemoryTransport, Any]:
        """Connect to a server.

        Returns:
            The client's transport and protocol.

        Raises:
            ConnectionRefusedError: No server listens at the address.
            TimeoutError: The host cannot be reached.
        """
        end = await self.open(loop, host, port, local)
        return end, end.start(protocol_factory)

    async def open(
        self, loop: VirtualLoop, host: str, port: int, local: Address | None = None
    ) -> MemoryTransport:
        """Connect to a server as `connect` does; return a transport without a protocol."""
        here, name = self.source(local), self.name_of(host)
        is_own = self._own_server(here, name, port) is not None
        there = here if is_own else name
        address = (self.address_of(here), (local and local[1]) or self.free_port())
        self.fault_check.clients.add(here)
        self.fault_check.servers.add(there)
        began = self.sim.now
        await self._trip(here, there, began)
        server = self._own_server(here, name, port) or self._started_server(loop, name, port)
        if server is None or self._is_refused(here, there):
            await self._trip(there, here, began)
            reason = NO_SERVER if server is None else "refused by --lab-search"
            words = f"Connect call failed {(host, port)!r}: {reason}"
            raise ConnectionRefusedError(errno.ECONNREFUSED, words)
        end = MemoryTransport(loop, self, here, address, (self.address_of(name), port))
        server.accept(end, there, (self.address_of(name), port), address)
        self._ends[end] = None
        end.on_close = self._forget
        try:
            await self._trip(there, here, began)
        except BaseException:
            end.reset()
            raise
        return end

    def source(self, local: Address | None = None) -> str:
        """Return the host from which the running code connects; see the class."""
        program = self.running_program()
        if program is not None:
            return program.name
        if local:
            return self.name_of(local[0])
        node = self.sim.telemetry.running.context.node
        return SERVED_NAME.get(node) if node == DEFAULT_NODE else node

    def free_port(self) -> int:
        """Return the next port of the dynamic range."""
        return next(self._ports)

    def serves(self, host: str, port: int) -> bool:
        """Return whether the running code finds a server in memory at an address."""
        name = self.name_of(host)
        server = self._own_server(self.source(), name, port) or self.server_at(name, port)
        return server is not None or (name, port) in self.sim.hosts

    def knows(self, host: str) -> bool:
        """Return whether a name or address is that of a host in memory, other than localhost."""
        name = self.name_of(host)
        if name == ANY or is_loopback(name):
            return False
        servers = (*self._servers, *self.sim.hosts)
        is_served = any(name == served for served, _ in servers)
        return name in self._hosts or is_served or self.fault_check.names(name)

    def before_real_connection(self, host: str) -> None:
        """Raise `ValueError` if a real socket connects to the loopback interface in a partition."""
        name, here = self.name_of(host), self.source()
        if name != ANY and not is_loopback(name):
            return
        self.fault_check.has_real_connections = True
        for fault in self._parted.values():
            if fault.names_loopback and here in {fault.a, fault.b}:
                raise self.fault_check.refuse_real_connection(fault)

    def server_at(self, host: str, port: int) -> MemoryServer | None:
        """Return the server that listens at an address, if any."""
        server = self._listening(host, port)
        return server if server or host in self._hosts else self._servers.get((ANY, port))

    def serve(
        self, loop: VirtualLoop, protocol_factory: Callable[[], Any], hosts: list[Any], port: int
    ) -> MemoryServer:
        """Return a new server, which does not accept connections yet.

        Args:
            loop: The event loop.
            protocol_factory: Makes the protocol of a connection.
            hosts: Names of the server; ``None`` and ``0.0.0.0`` stand for any name.
            port: The port; 0 for any free one.
        """
        names = list(dict.fromkeys(map(canonical, hosts)))
        server = MemoryServer(loop, self, protocol_factory, names, port or self.free_port())
        program = self.running_program()
        server.owner = None if program is None else program.name
        return server

    def listen(
        self, server: MemoryServer, host: str, port: int, *, ipv6_only: bool = False
    ) -> None:
        """Make a server reachable at an address.

        Raises:
            OSError: The address is in use, or is not one of the server's host.
        """
        for place in self.free_places(server.owner, host, port, ipv6_only=ipv6_only):
            self._servers[place] = server
            self.fault_check.servers.add(server.owner or place[0] or LOCAL)

    def free_places(
        self, owner: str | None, host: str, port: int, *, ipv6_only: bool
    ) -> list[Address]:
        """Return where a server of a host, or of none, is found if it binds to an address.

        Raises:
            OSError: The address is in use, or is not one of that host.
        """
        name = self.name_of(host)
        failure = f"error while attempting to bind on address {(host, port)!r}"
        if owner is None or name == owner:
            names = [name]
        elif name == ANY:
            names = [owner, _loopback_of(owner)]
        elif is_loopback(name):
            names = [_loopback_of(owner)]
        else:
            raise OSError(errno.EADDRNOTAVAIL, f"{failure}: this host is {owner!r}")
        places = [(each + _IPV6 if ipv6_only else each, port) for each in names]
        if any(place in self._servers for place in places):
            raise OSError(errno.EADDRINUSE, f"{failure}: in use")
        return places

    def unlisten(self, server: MemoryServer) -> None:
        """Make a server unreachable."""
        self._servers = {key: one for key, one in self._servers.items() if one is not server}

    # -- names ---------------------------------------------------------------------------------

    def address_of(self, host: str) -> str:
        """Return the address of a host; an address is returned unchanged."""
        return self.names.address_of(host)

    def name_of(self, host: str) -> str:
        """Return the name of the host with an address."""
        return self.names.name_of(host)

    # -- for pipes and transports --------------------------------------------------------------

    def losses(self, link: Link) -> int:
        """Return a random number of successive losses of a piece."""
        lost = 0
        if link.loss:
            stream = self.sim.stream("memory_network.loss")
            while stream.random() < link.loss:
                lost += 1
        return lost

    def latency(self, source: str, target: str) -> float:
        """Return the seconds that the next piece takes from one host to another."""
        link = self.link_between(source, target)
        if not link.jitter:
            return link.latency
        stream = self.sim.stream(f"memory_network.jitter {source} {target}")
        return link.latency + link.jitter * stream.random()

    def break_off(self, source: MemoryTransport, target: MemoryTransport) -> None:
        """Reset a connection at both ends at once."""
        source.break_off(reset_error())
        target.break_off(reset_error())

    def reset_end(self, end: MemoryTransport) -> None:
        """Reset an end after a latency, because the other one is closed."""
        if self.is_parted(end.other.host, end.host):
            self._held_resets.append(end)
        else:
            arrival = self.sim.now + self.latency(end.other.host, end.host)
            end.call_at(arrival, end.receive_reset)

    def accepted(self, end: MemoryTransport, on_close: Callable[[MemoryTransport], None]) -> None:
        """Register a server's end of a connection."""
        self._ends[end] = None

        def forget(end: MemoryTransport) -> None:
            self._forget(end)
            on_close(end)

        end.on_close = forget

    # -- private -------------------------------------------------------------------------------

    def _conditions(self) -> Conditions:
        return Conditions(self.link, dict(self._links), dict(self._parted))

    def _release_held(self) -> None:
        """Let handshakes, data and resets continue, unless a partition still holds them up."""
        for healed, loop in self._held_handshakes.items():
            if not loop.is_closed():
                loop.call_soon_threadsafe(healed.set)
        for end in list(self._ends):
            end.out.pump()
            end.other.out.pump()  # the other end may be closed, and its last data still waiting
        held, self._held_resets = self._held_resets, []
        for end in held:
            self.reset_end(end)

    def _accepted(self, fault: HostFault) -> HostFault:
        """Return a fault after noting it; raise `ValueError` if it would miss real sockets."""
        if fault.names_loopback and poller_of(self.sim).peers.has_local_connection():
            raise fault.misses_real_sockets()
        self.fault_check.add(fault)
        return fault

    def _own_server(self, here: str, name: str, port: int) -> MemoryServer | None:
        """Return the server that a host reaches on its own loopback interface."""
        is_local = name == ANY or is_loopback(name)
        return self._listening(_loopback_of(here), port) if is_local else None

    def _listening(self, name: str, port: int) -> MemoryServer | None:
        return self._servers.get((name, port)) or self._servers.get((name + _IPV6, port))

    def _started_server(self, loop: VirtualLoop, host: str, port: int) -> MemoryServer | None:
        """Return the server at an address; start it if it belongs to the simulation's `hosts`.

        Such a server runs on the loop of its clients, unless that loop may crash.
        """
        factory = self.sim.hosts.get((host, port))
        if factory is None or (host, port) in self._servers:
            return self.server_at(host, port)
        if loop.program is not None and self.remote_loop is not None:
            loop = self.remote_loop()
        if (loop, host, port) not in self._scripted:
            caller = lowlevel.switch_to(self.sim, None)  # it does not own the server
            try:
                server = Context().run(MemoryServer, loop, self, factory, [host], port)
            finally:
                lowlevel.switch_to(self.sim, caller)
            self._scripted[loop, host, port] = server
        return self._scripted[loop, host, port]

    def _is_refused(self, here: str, there: str) -> bool:
        """Offer a search to refuse a connection; return whether it does."""
        story = f"{here} -> {there}: the connection is refused"
        return disturbs_connection(self.sim, "refuse", ((here, there),), story)

    def _forget(self, end: MemoryTransport) -> None:
        self._ends.pop(end, None)

    async def _trip(self, here: str, there: str, began: float) -> None:
        """Wait for the latency between two hosts, and before that until they are connected."""
        while self.is_parted(here, there):
            healed = asyncio.Event()
            self._held_handshakes[healed] = cast("VirtualLoop", asyncio.get_running_loop())
            try:
                async with asyncio.timeout(began + CONNECT_TIMEOUT - self.sim.now):
                    await healed.wait()
            except TimeoutError:
                words = f"Connection to {there!r} timed out"
                raise TimeoutError(errno.ETIMEDOUT, words) from None
            finally:
                del self._held_handshakes[healed]
        link = self.link_between(here, there)
        late = link.retransmit_after * (2 ** self.losses(link) - 1)
        await asyncio.sleep(self.latency(here, there) + late)


def _require_both_or_none(a: str | None, b: str | None) -> None:
    if (a is None) != (b is None):
        raise ValueError(f"Expected two hosts or none, got a={a!r}, b={b!r}.")


def _loopback_of(host: str) -> str:
    """Return the name under which a host's servers on its loopback interface are kept."""
    return f"{LOCAL} of {host}"


def _pair(a: str, b: str) -> tuple[str, str]:
    first, second = sorted((canonical(a), canonical(b)))
    return first, second


def _changed(link: Link, changes: dict[str, Any]) -> Link:
    return Link(**{**msgspec.structs.asdict(link), **changes})
