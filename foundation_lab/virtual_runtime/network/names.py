"""Names of hosts in memory, and their made-up addresses."""

from __future__ import annotations

from typing import Any, Final
from zlib import crc32

ANY: Final = ""
LOCAL: Final = "localhost"
_SAME: Final = {"0.0.0.0": ANY, "::": ANY, "127.0.0.1": LOCAL, "::1": LOCAL}  # noqa: S104

_FIXED_ADDRESSES: Final = 2**17
"""Size of 198.18.0.0/15, which RFC 2544 reserves for tests of networks."""


def canonical(host: Any) -> str:
    """Return the one spelling of a name or address that the network uses."""
    text = host.decode() if isinstance(host, bytes) else ANY if host is None else str(host)
    name = text.removeprefix("::ffff:")
    return _SAME.get(name, name)


def is_address(name: str) -> bool:
    """Return whether a name is a numeric address."""
    return name.replace(".", "").isdigit() or ":" in name


class NameServer:
    """The name server of a network."""

    def __init__(self) -> None:
        self._addresses: dict[str, str] = {}
        self._names: dict[str, str] = {}
        self._fixed: set[str] = set()

    def address_of(self, host: str) -> str:
        """Return the address of a host; an address is returned unchanged."""
        name = canonical(host)
        if name == LOCAL:
            return "127.0.0.1"
        if host.replace(".", "").isdigit():
            return host
        if name not in self._addresses:
            number = len(self._addresses) + 1
            self._assign(name, f"10.0.{number // 256}.{number % 256}")
        return self._addresses[name]

    def name_of(self, host: Any) -> str:
        """Return the name of the host with an address; a name is returned unchanged."""
        name = canonical(host)
        return self._names.get(name, name)

    def fix_address(self, name: str) -> None:
        """Give a new name an address that depends on the name alone.

        Libraries cache addresses for the whole process, and so from one simulation to the next.
        """
        self._fixed.add(name)
        number = crc32(name.encode())
        while name not in self._addresses and not is_address(name):
            block, rest = divmod(number % _FIXED_ADDRESSES, 2**16)
            address = f"198.{18 + block}.{rest // 256}.{rest % 256}"
            if address not in self._names:
                self._assign(name, address)
            number += 1

    def has_fixed_address(self, name: str) -> bool:
        """Return whether a name is an address, or was passed to `fix_address`."""
        return name in self._fixed or is_address(name)

    def _assign(self, name: str, address: str) -> None:
        self._addresses[name] = address
        self._names[address] = name
