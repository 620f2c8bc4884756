"""The methods of TCP sockets in virtual time, for those that belong to the network in memory.

A socket moves into memory when it binds or connects; see `endpoints`. That happens to the sockets
of a `Host`, and to any socket that connects to a host or server in memory. All others stay real.
"""

from __future__ import annotations

import _socket
import errno
import os
import socket
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from foundation_lab.virtual_runtime.blocking_io.endpoints import (
    IPV6_ONLY,
    Endpoint,
    endpoint_of,
    endpoints_of,
)
from foundation_lab.virtual_runtime.blocking_io.sockets import wait_until_connected
from foundation_lab.virtual_runtime.network.memory import MemoryNetwork, network_of
from foundation_lab.virtual_runtime.network.names import ANY
from foundation_lab.virtual_runtime.network.relay import relay_to
from foundation_lab.virtual_runtime.network.transport import Address
from foundation_lab.virtual_runtime.patching.patches import Patch
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.real_io.peers import INTERNET, Socket, is_loopback
from foundation_lab.virtual_runtime.threads.system_waits import Waits, cooperative

IS_SUPPORTED: Final = sys.platform == "linux"
"""Whether sockets can move into memory. Elsewhere a client is relayed, and a host cannot listen."""

NO_DATAGRAMS: Final = (
    "Cannot send a datagram to host {!r}: the in-memory network supports only TCP."
)

_KEPT_OPTIONS: Final = (
    (socket.SOL_SOCKET, socket.SO_LINGER, 8),
    (socket.SOL_SOCKET, socket.SO_REUSEADDR),
    (socket.SOL_SOCKET, socket.SO_KEEPALIVE),
    (socket.IPPROTO_TCP, socket.TCP_NODELAY),
)
"""Arguments of ``getsockopt`` for the options that a socket takes along into memory."""


def memory_socket_patches() -> Iterator[Patch]:
    """Yield the replacements, which wrap those of `sockets`."""
    yield cooperative(Socket, "bind", _bind)
    yield cooperative(Socket, "connect", _connect)
    yield cooperative(Socket, "sendto", _sendto)
    for name, method in _METHODS.items() if IS_SUPPORTED else ():
        yield in_place_of(Socket, name, _in_memory(getattr(Socket, name), method))


def _in_memory(real: Any, method: Callable[..., Any]) -> Callable[..., Any]:
    """Return a method that is ``method(endpoint, real, sock, ...)`` for a socket in memory."""

    def call(sock: Any, *args: Any, **options: Any) -> Any:
        endpoint = endpoint_of(sock)
        if endpoint is None:
            return real(sock, *args, **options)
        return method(endpoint, real, sock, *args, **options)

    return call


# -- Moving into memory ----------------------------------------------------------------------------


def _bind(waits: Waits, real: Any, sock: Any, address: Any) -> None:
    network = network_of(waits.sim)
    program = network.running_program()
    if endpoint_of(sock) is not None:
        raise _error(errno.EINVAL)
    if program is None or not _is_tcp(sock, address):
        real(sock, address)
        return
    if not IS_SUPPORTED:
        message = (
            "Binding a socket in a Host is supported only on Linux. Use an asyncio server on "
            "other platforms."
        )
        raise NotImplementedError(message)
    host, port = network.name_of(address[0]), address[1] or next(waits.poller.ports)
    ipv6_only = sock.family == socket.AF_INET6 and bool(sock.getsockopt(*IPV6_ONLY))
    network.free_places(program.name, host, port, ipv6_only=ipv6_only)
    endpoint = _move_into_memory(waits, sock, (host and network.address_of(host), port))
    endpoint.options[IPV6_ONLY] = int(ipv6_only)


def _connect(waits: Waits, real: Any, sock: Any, address: Any) -> None:
    network, endpoint = network_of(waits.sim), endpoint_of(sock)
    if not _is_tcp(sock, address):
        _refuse_datagram(network, sock, address)
        real(sock, address)
        return
    host, port = network.name_of(address[0]), address[1]
    if endpoint is None and not is_in_memory(network, host, port):
        network.before_real_connection(host)
        real(sock, address)
    elif IS_SUPPORTED:
        _connect_in_memory(waits, sock, host, port)
    else:
        relay_to(endpoints_of(waits.sim).loop, sock, host, port)


def is_in_memory(network: MemoryNetwork, host: str, port: int) -> bool:
    """Return whether a connection of the running code leads into memory.

    A host reaches no other machine. Other code may mean one by a name that the network lacks.
    """
    if host == ANY or is_loopback(host):
        return network.serves(host, port)
    return network.running_program() is not None or network.knows(host)


def _connect_in_memory(waits: Waits, sock: Any, host: str, port: int) -> None:
    network, endpoint = network_of(waits.sim), endpoint_of(sock)
    if endpoint is not None:
        _raise_pending_error(endpoint, sock)
        if endpoint.peer is not None or endpoint.server is not None:
            raise _error(errno.EISCONN)
    if endpoint is None or endpoint.is_broken:  # as on Linux, a socket may try again
        source = network.address_of(network.source())
        endpoint = _move_into_memory(waits, sock, (source, network.free_port()))
    is_repeated = endpoint.is_connecting
    if not is_repeated:
        endpoint.connect(network.source(), host, port)
    if sock.gettimeout() == 0:
        raise _error(errno.EALREADY if is_repeated else errno.EINPROGRESS)
    wait_until_connected(waits, sock)


def _move_into_memory(waits: Waits, sock: Any, address: Address) -> Endpoint:
    options = {option[:2]: sock.getsockopt(*option) for option in _KEPT_OPTIONS}
    earlier = endpoint_of(sock)
    if earlier is not None:
        earlier.discard()
    endpoint = Endpoint(endpoints_of(waits.sim), address)
    endpoint.options = options
    endpoint.take_place_of(sock.fileno())
    return endpoint


def _sendto(waits: Waits, real: Any, sock: Any, *args: Any) -> Any:
    if args:
        _refuse_datagram(network_of(waits.sim), sock, args[-1])
    return real(sock, *args)


def _refuse_datagram(network: MemoryNetwork, sock: Any, address: Any) -> None:
    """Keep datagrams for a made-up name or address away from the real network."""
    is_datagram = sock.family in INTERNET and sock.type == socket.SOCK_DGRAM
    if is_datagram and isinstance(address, tuple) and address and network.knows(address[0]):
        raise OSError(errno.ENETUNREACH, NO_DATAGRAMS.format(network.name_of(address[0])))


def _is_tcp(sock: Any, address: Any) -> bool:
    """Return whether a socket and an address are valid for TCP; real methods reject the rest."""
    if sock.family not in INTERNET or sock.type != socket.SOCK_STREAM or sock.fileno() < 0:
        return False
    is_pair = isinstance(address, tuple) and len(address) >= 2
    return is_pair and isinstance(address[1], int) and 0 <= address[1] < 2**16


# -- Methods of a socket in memory -----------------------------------------------------------------


def _listen(endpoint: Endpoint, _real: Any, _sock: Any, _backlog: int = 0) -> None:
    if endpoint.peer is not None or endpoint.is_connecting:
        raise _error(errno.EINVAL)
    if endpoint.server is None:
        endpoint.listen()


def _accept(endpoint: Endpoint, _real: Any, sock: Any) -> tuple[int, Any]:
    receive = Socket.recv.__wrapped__  # it waits like `accept`
    if endpoint.server is None or not receive(sock, 1) or not endpoint.has_backlog:
        raise _error(errno.EINVAL)
    file, peer = endpoint.accept()
    return file, _address_for(sock, peer)


def _receive(endpoint: Endpoint, real: Any, sock: Any, *args: Any, **options: Any) -> Any:
    if endpoint.peer is None and not (endpoint.is_connecting or endpoint.is_broken):
        raise _error(errno.ENOTCONN)
    try:
        received = real(sock, *args, **options)
    except ConnectionResetError:  # the endpoint knows the real error
        received = real(sock, *args, **options)
    if not received and not endpoint.has_received_end:
        _raise_pending_error(endpoint, sock)
    return received


def _send(endpoint: Endpoint, real: Any, sock: Any, *args: Any) -> Any:
    if endpoint.peer is None and not (endpoint.is_connecting or endpoint.is_broken):
        raise _error(errno.EPIPE)
    try:
        return real(sock, *args)
    except ConnectionError:
        raise _error(_take_error(endpoint, sock) or errno.EPIPE) from None
    finally:
        endpoint.has_written()


def _shutdown(endpoint: Endpoint, real: Any, sock: Any, how: int) -> None:
    if not (endpoint.is_connected or endpoint.server is not None):
        raise _error(errno.ENOTCONN)
    real(sock, how)
    endpoint.has_shut_down(how)


def _close(endpoint: Endpoint, real: Any, sock: Any) -> None:
    real(sock)
    endpoint.has_closed()


def _getsockname(endpoint: Endpoint, _real: Any, sock: Any) -> Any:
    return _address_for(sock, endpoint.address)


def _getpeername(endpoint: Endpoint, _real: Any, sock: Any) -> Any:
    if endpoint.peer is None or not endpoint.is_connected:
        raise _error(errno.ENOTCONN)
    return _address_for(sock, endpoint.peer)


def _setsockopt(endpoint: Endpoint, _real: Any, _sock: Any, *args: Any) -> None:
    level, name, value = args[:3]
    endpoint.options[level, name] = int(value) if isinstance(value, int) else bytes(value or b"")


def _getsockopt(endpoint: Endpoint, real: Any, sock: Any, *args: Any) -> Any:
    level, name, *size = args
    if (level, name) == (socket.SOL_SOCKET, socket.SO_ERROR):
        value = _take_error(endpoint, sock)
    elif (level, name) == (socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
        value = int(endpoint.server is not None)
    elif level == socket.SOL_SOCKET and (level, name) not in endpoint.options:
        return real(sock, *args)
    else:
        value = endpoint.options.get((level, name), 0)
    data = value.to_bytes(4, sys.byteorder, signed=True) if isinstance(value, int) else value
    return data[: size[0]] if size else int.from_bytes(data[:4], sys.byteorder, signed=True)


def _take_error(endpoint: Endpoint, sock: Any) -> int:
    """Return the code of a socket's pending error, or 0; each error is reported once."""
    code, endpoint.error = endpoint.error, 0
    if code and sock.fileno() >= 0:
        _socket.socket.getsockopt(sock, socket.SOL_SOCKET, socket.SO_ERROR)  # resets it for `poll`
    return code


def _raise_pending_error(endpoint: Endpoint, sock: Any) -> None:
    if code := _take_error(endpoint, sock):
        raise _error(code)


def _address_for(sock: Any, address: Address) -> tuple[Any, ...]:
    """Return an address as a socket of that family shows it."""
    host, port = address
    if sock.family == socket.AF_INET:
        return host or "0.0.0.0", port  # noqa: S104
    return f"::ffff:{host}" if host else "::", port, 0, 0


def _error(code: int) -> OSError:
    return OSError(code, os.strerror(code))


_METHODS: Final[dict[str, Callable[..., Any]]] = {
    "listen": _listen,
    "_accept": _accept,
    "recv": _receive,
    "recv_into": _receive,
    "send": _send,
    "sendall": _send,
    "sendmsg": _send,
    "shutdown": _shutdown,
    "_real_close": _close,
    "getsockname": _getsockname,
    "getpeername": _getpeername,
    "setsockopt": _setsockopt,
    "getsockopt": _getsockopt,
}
