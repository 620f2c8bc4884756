"""The name service of `socket` for hosts in memory; it never asks a real server about them.

For the program of a `Host`, every name is that of a host in memory.
"""

from __future__ import annotations

import socket
from collections.abc import Iterator
from typing import Any

from foundation_lab.virtual_runtime.network.memory import network_of
from foundation_lab.virtual_runtime.network.names import ANY
from foundation_lab.virtual_runtime.patching.patches import Patch
from foundation_lab.virtual_runtime.real_io.peers import is_loopback
from foundation_lab.virtual_runtime.threads.system_waits import Waits, cooperative


def lookup_patches() -> Iterator[Patch]:
    """Yield the replacements of the functions that look up names."""
    yield cooperative(socket, "getaddrinfo", _getaddrinfo)
    yield cooperative(socket, "gethostbyname", _gethostbyname)
    yield cooperative(socket, "gethostbyname_ex", _describe)
    yield cooperative(socket, "gethostbyaddr", _describe)
    yield cooperative(socket, "gethostname", _gethostname)


def _getaddrinfo(waits: Waits, real: Any, host: Any, port: Any, *args: Any, **options: Any) -> Any:
    name = _name_in_memory(waits, host)
    if name is None:
        return real(host, port, *args, **options)
    network = network_of(waits.sim)
    if network.names.has_fixed_address(name):
        return real(network.address_of(name), port, *args, **options)  # numeric: asks no server
    # The name of a mere server is its own address, so that no cache keeps a made-up one.
    return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (name, int(port or 0)))]


def _gethostbyname(waits: Waits, real: Any, host: Any) -> Any:
    name = _name_in_memory(waits, host)
    return real(host) if name is None else network_of(waits.sim).address_of(name)


def _describe(waits: Waits, real: Any, host: Any) -> Any:
    name = _name_in_memory(waits, host)
    return real(host) if name is None else (name, [], [network_of(waits.sim).address_of(name)])


def _gethostname(waits: Waits, real: Any) -> Any:
    program = network_of(waits.sim).running_program()
    return real() if program is None else program.name


def _name_in_memory(waits: Waits, host: Any) -> str | None:
    """Return the name of a host in memory; ``None`` if the real function must answer."""
    network = network_of(waits.sim)
    name = network.name_of(host)
    if name == ANY or is_loopback(name):
        return None
    if network.running_program() is None:
        return name if network.knows(name) else None
    network.names.fix_address(name)
    return name
