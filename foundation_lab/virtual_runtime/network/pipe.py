"""One direction of an in-memory connection: bytes in order, with latency and bandwidth."""

from __future__ import annotations

from collections import deque
from math import inf
from typing import TYPE_CHECKING, Final

import msgspec

from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import PositiveSeconds, Seconds, convert_fields
from foundation_lab.virtual_runtime.network.disturbed import DELAY, GAP, disturbs_data

if TYPE_CHECKING:
    from foundation_lab.virtual_runtime.network.memory import MemoryNetwork
    from foundation_lab.virtual_runtime.network.transport import MemoryTransport

PIECE: Final = 65536
"""Maximum number of bytes in a piece."""

END: Final = b""
"""Marks the end of the data."""


class Link(msgspec.Struct, frozen=True):
    """Properties of the network between two hosts, for each direction.

    Attributes:
        latency: Seconds from one host to the other.
        bandwidth: Bytes per second; ``None`` for no limit.
        loss: Probability that a piece is lost.
        on_loss: ``delay`` sends a lost piece again after `retransmit_after`, then after twice that,
            and so on. ``reset`` resets the connection.
        retransmit_after: Seconds; Linux waits at least 0.2 (RFC 6298 says 1).
        window: Maximum number of bytes in transit or unread; the sender keeps the rest.
        jitter: Each piece takes a random time longer, uniform from 0 to this many seconds. The
            data of one connection stays in order.
    """

    latency: Seconds = 0.0
    bandwidth: float | None = None
    loss: float = 0.0
    on_loss: str = "delay"
    retransmit_after: PositiveSeconds = 0.2
    window: int = 2**22
    jitter: Seconds = 0.0

    def __post_init__(self) -> None:
        """Check the values.

        Raises:
            ValueError: A number is out of range.
        """
        convert_fields(self)
        has_rate = self.bandwidth is None or self.bandwidth > 0
        for name, is_valid, expected in (
            ("latency", 0 <= self.latency < inf, "a number of seconds >= 0"),
            ("jitter", 0 <= self.jitter < inf, "a number of seconds >= 0"),
            ("bandwidth", has_rate, "a positive number of bytes per second, or None for no limit"),
            ("loss", 0 <= self.loss < 1, "a probability >= 0 and < 1"),
            ("on_loss", self.on_loss in {"delay", "reset"}, "'delay' or 'reset'"),
            ("retransmit_after", self.retransmit_after > 0, "a number of seconds > 0"),
            ("window", self.window >= 1, "a number of bytes >= 1"),
        ):
            if not is_valid:
                raise ValueError(f"{name}={getattr(self, name)!r} is invalid. Expected {expected}.")

    def transmission(self, size: int) -> float:
        """Return the seconds that it takes to send `size` bytes."""
        return 0.0 if self.bandwidth is None else size / self.bandwidth


class Pipe:
    """One direction of a connection, from `source` to `target`.

    Attributes:
        size: Number of bytes that have not been sent.
        is_cut: Whether the data in transit never arrives.
    """

    def __init__(
        self, network: MemoryNetwork, source: MemoryTransport, target: MemoryTransport
    ) -> None:
        self._network = network
        self._source = source
        self._target = target
        self._waiting: deque[bytes] = deque()
        self._free_at = 0.0  # when the next piece can be sent
        self._arrived_at = 0.0  # when the last piece sent arrives
        self._under_way = 0
        self._has_ended = False
        self.size = 0
        self.is_cut = False

    def put(self, data: bytes) -> None:
        """Send data; it goes before the end, if that still waits to be sent."""
        if self._waiting and self._waiting[-1] == END:
            self._waiting.pop()
            self._has_ended = False
            self.put(data)
            self.end()
            return
        if self._is_disturbed("delay", data):
            self._hold_back(DELAY)
        elif len(data) > 1 and self._is_disturbed("split", data):
            half = len(data) // 2
            self._put(data[:half])
            self._hold_back(GAP)
            data = data[half:]
        self._put(data)

    def end(self) -> None:
        """Send the end of the data, unless that is done."""
        if not self._has_ended:
            self._has_ended = True
            self._waiting.append(END)
            self.pump()

    def clear(self) -> None:
        """Discard the data, and its end, as far as they have not been sent."""
        self._has_ended &= END not in self._waiting
        self._waiting.clear()
        self.size = 0

    def is_backed_up(self) -> bool:
        """Return whether data waits for the link or for the reader."""
        return any(self._waiting)

    def pump(self) -> None:
        """Send the pieces that can be sent now."""
        network, source, target = self._network, self._source, self._target
        while self._waiting and not network.is_parted(source.host, target.host):
            now = network.sim.now
            link = network.link_between(source.host, target.host)
            if self._under_way >= link.window or not reached(self._free_at, now):
                return  # until data is read, or the previous piece is sent
            piece = self._waiting.popleft()
            sent = self._free_at = now + link.transmission(len(piece))
            lost = network.losses(link)
            if lost and link.on_loss == "reset":
                network.break_off(source, target)
                return
            late = link.retransmit_after * (2**lost - 1)
            latency = network.latency(source.host, target.host)
            self._arrived_at = max(self._arrived_at, sent + latency + late)
            self._under_way += len(piece)
            source.call_at(sent, self._sent, len(piece))
            target.call_at(self._arrived_at, self._arrive, piece)

    def taken(self, size: int) -> None:
        """Note that the receiver has read `size` bytes."""
        self._under_way -= size
        if self._waiting:
            self.pump()

    def resume_without_loop(self) -> None:
        """Continue to send, although the loop of the source drops its callbacks."""
        if self._waiting:
            self._source.call_at(self._free_at, self.pump)

    def _put(self, data: bytes) -> None:
        for start in range(0, len(data), PIECE):
            self._waiting.append(data[start : start + PIECE])
        self.size += len(data)
        self.pump()

    def _is_disturbed(self, kind: str, data: bytes) -> bool:
        return disturbs_data(self._network.sim, kind, (self._source.host, self._target.host), data)

    def _hold_back(self, seconds: float) -> None:
        """Let the next piece arrive later than it would."""
        network = self._network
        latency = network.link_between(self._source.host, self._target.host).latency
        self._arrived_at = max(self._arrived_at, network.sim.now + latency) + seconds

    def _sent(self, size: int) -> None:
        self.size = max(0, self.size - size)  # it may have been cleared
        self._source.has_sent()
        self.pump()

    def _arrive(self, piece: bytes) -> None:
        if self.is_cut:
            return
        if piece == END:
            self._target.receive_end()
        elif self._is_disturbed("reset", piece):
            self._network.break_off(self._source, self._target)
        else:
            self._target.receive(piece)
