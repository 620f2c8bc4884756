"""A named program on the network of a simulation, which can crash and start again."""

from __future__ import annotations

import inspect
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any, ClassVar, Final

from foundation_lab.errors import TaskFailed
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry.context import DEFAULT_NODE
from foundation_lab.telemetry.masking import message_of
from foundation_lab.virtual_runtime.hosts.program import RunningProgram, running_program
from foundation_lab.virtual_runtime.hosts.resources import resource_patches
from foundation_lab.virtual_runtime.network.memory import network_of
from foundation_lab.virtual_runtime.network.names import canonical
from foundation_lab.virtual_runtime.patching.patches import replaced
from foundation_lab.virtual_runtime.real_io.peers import is_loopback
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from foundation_lab.virtual_runtime.threads.system_waits import Waits

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.network.memory import MemoryNetwork

DOWNTIME: Final = 0.1
"""Seconds until a host starts again after a search has crashed it; most retries outlast that."""


class Host:
    """Runs a program in virtual time as if on a separate machine, which can crash and restart.

    The program starts immediately in a new thread, and the constructor returns once it blocks. If
    it returns an awaitable, that runs on a new event loop. After the program returns, the host
    stays up with any servers, tasks and threads that it started. It is crashed when virtual time
    ends.

    - **Network.** The host's TCP connections, through asyncio or plain sockets, are made in memory
      and originate from its name. It has its own ports. Other hosts can reach a server bound to
      ``0.0.0.0`` or to its name, but not to ``localhost``. It cannot reach real servers, except on
      ``localhost``.
    - **A crash** is like ``kill -9``: no further code runs, not even ``finally`` blocks.
      Connections are reset, ports are freed, sqlite3 connections are closed and ``flock`` locks are
      released.
    - **State** that the program does not create itself survives a crash, and so models a disk or a
      database. That includes module-level variables. A lock that it shares with other code stays
      locked if the program holds it at the crash.
    - **An exception** that ends the program crashes the host. The constructor or `start` raises it
      as `TaskFailed`; a later one is raised when virtual time ends.

    Args:
        name: The host's name in the network, and the node of its events.
        program: A function or coroutine function that takes no arguments, called on every start.
        crashes: Whether ``pytest --lab-search`` may crash the host after any step of a task or
            thread. Its data in transit is then lost, and it restarts after 0.1 s.

    Attributes:
        name: The host's name.

    Raises:
        RuntimeError: If time is not virtual.
        TypeError: If `program` is not a function.
        ValueError: If the name is not available.

    Examples:
        >>> import time
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import Host, virtual_time
        >>> disk = []
        >>> def count():
        ...     for number in range(100):
        ...         disk.append(number)
        ...         time.sleep(1)
        >>> with virtual_time(Simulation()):
        ...     host = Host("counter.test", count)
        ...     time.sleep(2.5)
        ...     host.restart()
        ...     time.sleep(1.5)
        >>> disk
        [0, 1, 2, 0, 1]
    """

    def __init__(self, name: str, program: Callable[[], Any], *, crashes: bool = False) -> None:
        if inspect.iscoroutine(program):
            program.close()  # else it would warn that it was never awaited
        if not callable(program):
            raise TypeError(
                f"program must be callable, got {program!r}. Pass a function to call on every "
                "start, as in Host(name, serve) or Host(name, lambda: serve(port))."
            )
        _check_name(name)
        self.name = name
        self._function = program
        self._crashes = crashes
        self._sim = _Hosts.here().sim
        self._outlives_its_test = _scheduler().starts_lasting
        self._program: RunningProgram | None = None
        self._restart: Timer | None = None
        self.start()

    def __repr__(self) -> str:
        """Return the name and the state in one line."""
        return f"<Host {self.name!r} {'up' if self.is_up else 'down'}>"

    @property
    def network(self) -> MemoryNetwork:
        """The network of the simulation, for partitions and latencies."""
        return network_of(self._sim)

    @property
    def is_up(self) -> bool:
        """Whether the host is running, rather than crashed."""
        return self._program is not None and not self._program.has_ended

    @property
    def result(self) -> Any:
        """The program's return value, or ``None`` if it has not returned since the last start."""
        return None if self._program is None else self._program.result

    def start(self) -> None:
        """Start the program from the beginning, and return once it blocks.

        Raises:
            RuntimeError: If the host is already up, or its simulation is not in virtual time.
            ValueError: If another host with this name is up.
            TaskFailed: If the program raises an exception before it blocks.
        """
        hosts, waits = _Hosts.here(), Waits.active
        known_failures = len(hosts.failures)
        self._launch()
        if waits is not None and waits.can_block():
            self._wait_for_the_start(waits)
            hosts.raise_failures(since=known_failures)

    def crash(self) -> None:
        """Kill the program immediately. If the program itself calls this, the call never returns.

        Raises:
            RuntimeError: If the host is already down.
        """
        if not self._cancel_restart():
            if self._program is None or not self.is_up:
                message = (
                    f"Cannot crash host {self.name!r}, because it is already down. Call start() "
                    "first."
                )
                raise RuntimeError(message)
            self._program.end()

    def restart(self) -> None:
        """Crash the host if it is up, and start it again."""
        if self._program is not None and self._program is running_program():
            self._restart = Timer(self._sim, self._sim.now, self._launch)
            self._program.end()
        if self.is_up:
            self.crash()
        self.start()

    # -- private -------------------------------------------------------------------------------

    def _launch(self) -> None:
        hosts = _Hosts.here()
        if self.is_up:
            raise RuntimeError(f"Host {self.name!r} is already up. Use restart() to restart it.")
        if hosts.sim is not self._sim:
            message = f"Host {self.name!r} belongs to another simulation. Create a new Host."
            raise RuntimeError(message)
        hosts.add(self)
        self._cancel_restart()
        self._program = RunningProgram(
            self.name,
            _scheduler(),
            on_failure=lambda error: _Hosts.here().failures.append((self.name, error)),
            on_disturbance=self._crash_for_a_search if self._crashes else None,
        )
        with replaced([(_scheduler(), "starts_lasting", self._outlives_its_test)]):
            self._program.start(self._function)

    def _wait_for_the_start(self, waits: Waits) -> None:
        """Block until the program waits by itself, even if a search holds it up or crashes it."""
        while True:
            settled = self._sim.wait(f"the host {self.name} to start")
            Timer(self._sim, self._sim.now, settled.succeed, last=True)
            waits.block(settled)
            if self._restart is not None and self._restart.is_set:
                waits.block(DOWNTIME)
            elif self._program is not None and (turn := self._program.held_turn()) is not None:
                waits.block(turn)
            else:
                return

    def _crash_for_a_search(self, program: RunningProgram) -> None:
        sim: Any = self._sim

        def start_again() -> None:
            if sim.disturber is not None:
                sim.disturber.note(self.name, "starts again")
            self._launch()

        self._restart = Timer(sim, sim.now + DOWNTIME, start_again)
        program.end(loses_data=True)

    def _cancel_restart(self) -> bool:
        """Let the host stay down; return whether a restart was pending."""
        restart, self._restart = self._restart, None
        if restart is None or not restart.is_set:
            return False
        restart.cancel()
        return True


def _check_name(name: str) -> None:
    if not isinstance(name, str):
        raise TypeError(f"name must be a string, such as 'orders.test', got {name!r}")
    is_reserved = canonical(name) in {"", DEFAULT_NODE} or is_loopback(name)
    if is_reserved or not all(letter.isalnum() or letter in ".-_" for letter in name):
        raise ValueError(
            f"Invalid host name {name!r}. Use a name such as 'orders.test', without a port. "
            f"'localhost' and {DEFAULT_NODE!r} are reserved for the test itself."
        )


def _scheduler() -> Any:
    return VirtualLock.scheduler


@contextmanager
def hosts_of_a_block(sim: Simulation) -> Iterator[None]:
    """Let hosts run during the block, and crash them at its end.

    Raises:
        TaskFailed: At the end of the block: the program of a host has failed.
    """
    hosts = _Hosts(sim)
    with replaced([(_Hosts, "active", hosts)]):
        try:
            hosts.take_over()
            yield
        except BaseException as error:
            for line in hosts.explanations():
                error.add_note(line)
            raise
        finally:
            hosts.close()
    hosts.raise_failures()


class _Hosts:
    """The hosts of one block of virtual time.

    Attributes:
        active: Those of the present block.
        failures: The name and the exception of each program that has failed.
    """

    active: ClassVar[_Hosts | None] = None
    _lasting: ClassVar[list[Host]] = []

    def __init__(self, sim: Simulation) -> None:
        self.sim = sim
        self.failures: list[tuple[str, BaseException]] = []
        self._by_name: dict[str, Host] = {}
        self._patches = ExitStack()

    @classmethod
    def here(cls) -> _Hosts:
        """Return the hosts of the present block."""
        if cls.active is None or _scheduler() is None or not _scheduler().is_here():
            raise RuntimeError(
                "Host requires virtual time. Use the 'virtual_time' fixture or a 'with "
                "virtual_time(sim):' block."
            )
        return cls.active

    def take_over(self) -> None:
        """Add the hosts of fixtures that have outlived an earlier test."""
        for host in [host for host in self._lasting if host._sim is self.sim]:
            self._lasting.remove(host)
            self.add(host)

    def add(self, host: Host) -> None:
        """Add a host to the block and to the network."""
        other = self._by_name.get(host.name, host)
        if other is not host:
            if other.is_up:
                message = (
                    f"A host named {host.name!r} is already up. Crash it first, or use a "
                    "different name."
                )
                raise ValueError(message)
            other._cancel_restart()
        if not self._by_name:
            self._patches.enter_context(replaced(resource_patches()))
        self._by_name[host.name] = host
        host.network.add_host(host.name)
        host.network.running_program = running_program

    def explanations(self) -> list[str]:
        """Return one line for each failure."""
        return [_explain(name, error) for name, error in self.failures]

    def raise_failures(self, since: int = 0) -> None:
        """Raise the failures from an index on, once."""
        failures, self.failures = self.failures[since:], self.failures[:since]
        if failures:
            message = "\n".join(_explain(name, error) for name, error in failures)
            raise TaskFailed(message, [error for _, error in failures]) from failures[0][1]

    def close(self) -> None:
        """Crash the hosts, except those of fixtures with a wider scope."""
        with self._patches:
            for host in self._by_name.values():
                host._cancel_restart()
                if host._program is not None and host._program.is_lasting:
                    self._lasting.append(host)
                    continue
                if host.is_up:
                    host.crash()
                host.network.remove_host(host.name)


def _explain(name: str, error: BaseException) -> str:
    return f"The program on host {name!r} failed with {type(error).__name__}: {message_of(error)}"
