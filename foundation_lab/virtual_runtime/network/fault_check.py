"""Refuses faults of the network that cannot apply, so that no test passes for lack of them.

A fault may precede its hosts, so most mistakes are known only at the end of a run.
"""

from __future__ import annotations

import warnings
from typing import Final, NamedTuple

from foundation_lab.errors import DoubtfulRuntimeWarning
from foundation_lab.telemetry.context import DEFAULT_NODE
from foundation_lab.virtual_runtime.real_io.peers import is_loopback

REMEDY: Final = "Run each program as a foundation_lab.testing.Host, and connect to it by name."


class HostFault(NamedTuple):
    """A call of `MemoryNetwork.part`, `reset` or `set_link` for two hosts."""

    method: str
    a: str
    b: str

    def __str__(self) -> str:
        """Return the call."""
        return f"network.{self.method}({self.a!r}, {self.b!r})"

    @property
    def names_loopback(self) -> bool:
        """Whether one of the hosts is the loopback interface, where real sockets may be."""
        return is_loopback(self.a) or is_loopback(self.b)

    def misses_real_sockets(self) -> ValueError:
        """Return the error for a connection of real sockets that the fault should affect."""
        return ValueError(
            f"{self} cannot be applied: faults affect only in-memory connections, but real "
            f"sockets are connected on the loopback interface. {REMEDY}"
        )


class FaultCheck:
    """Compares the faults of a network with the hosts that it has seen.

    Attributes:
        clients: Hosts that have tried to connect, or that run a program of their own.
        servers: Hosts that have listened, or to which a connection was tried.
        has_set_all_links: Whether `MemoryNetwork.set_link` was called without hosts.
        has_real_connections: Whether a real socket has connected to the loopback interface.
    """

    def __init__(self) -> None:
        self.clients: set[str] = set()
        self.servers: set[str] = set()
        self.has_set_all_links = self.has_real_connections = False
        self._faults: dict[HostFault, None] = {}
        self._refusal: ValueError | None = None

    def add(self, fault: HostFault) -> None:
        """Keep a fault for `raise_unapplied`."""
        self._faults[fault] = None

    def names(self, host: str) -> bool:
        """Return whether a fault names a host."""
        return any(host in {fault.a, fault.b} for fault in self._faults)

    def refuse_real_connection(self, fault: HostFault) -> ValueError:
        """Return the error for a real connection during a fault, and keep it for the end.

        The code that connects may catch every exception, or run in a thread.
        """
        self._refusal = fault.misses_real_sockets()
        return self._refusal

    def raise_unapplied(self) -> None:
        """Report the faults that cannot have had an effect, once.

        Raises:
            ValueError: A partition names an unknown host, or has missed real sockets.

        Warns:
            RuntimeWarning: Another fault has met no connection in memory.
        """
        for report in self._take_reports():
            if not isinstance(report, Warning):
                raise report
            warnings.warn(report, stacklevel=2)

    def explanations(self) -> list[str]:
        """Return the same reports as text, for a run that has failed already."""
        return [str(report) for report in self._take_reports()]

    def _take_reports(self) -> list[Exception]:
        reports = [self._refusal, *map(self._report_of, self._faults)]
        if self.has_set_all_links and self.has_real_connections and not self.clients:
            words = "network.set_link() had no effect: all connections used real sockets"
            reports.append(DoubtfulRuntimeWarning(f"{words}. {REMEDY}"))
        self._faults, self._refusal = {}, None
        self.has_set_all_links = self.has_real_connections = False
        return [report for report in reports if report is not None]

    def _report_of(self, fault: HostFault) -> Exception | None:
        pair, known = {fault.a, fault.b}, {DEFAULT_NODE, *self.clients, *self.servers}
        if unknown := sorted(pair - known):
            kind = ValueError if fault.method == "part" else DoubtfulRuntimeWarning
            return kind(
                f"{fault} had no effect: the in-memory network has no host {unknown[0]!r}, only "
                f"{', '.join(sorted(known))}. {REMEDY}"
            )
        if pair.isdisjoint({DEFAULT_NODE, *self.clients}):
            return DoubtfulRuntimeWarning(
                f"{fault} had no effect: neither host opened a connection. {REMEDY}"
            )
        return None
