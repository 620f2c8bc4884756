"""Consistent hashing: equal keys go to the same host, and few keys move when the hosts change.

The ring is that of libketama (R. Jones, last.fm, 2007). Each host has many points on a ring of 2³²
positions; a key belongs to the host of the first point at or after the key's position. A new host
takes over about 1/n of the keys, some from every other host. If it is removed, they return to their
previous hosts.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from functools import lru_cache
from hashlib import md5
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.services.load_balancer.algorithm import Algorithm, Key
from foundation_lab.simulation.sums import sum_in_order
from foundation_lab.units.quantities import (
    MOST_OBJECTS,
    AboveOne,
    Many,
    as_whole_number,
    converts_arguments,
    many,
)

if TYPE_CHECKING:
    import random
    from collections.abc import Iterable, Sequence

    from foundation_lab.services.load_balancer.hosts import Host


PLACES: Final = 2**32
LARGEST_TABLE: Final = 10**7
POINTS_A_HASH: Final = 4


def digest_of(key: Key) -> bytes:
    """Return the 16-byte MD5 digest of a key, which is the same in every process and version.

    Raises:
        TypeError: The key is not a string, an integer or bytes.
    """
    if not isinstance(key, str | bytes) and as_whole_number(key) is None:
        message = f"key={key!r} cannot be hashed reproducibly. Use a string, an integer or bytes."
        raise TypeError(message)
    data = key if isinstance(key, bytes) else str(key).encode()
    return md5(data, usedforsecurity=False).digest()


def place_of(key: Key) -> int:
    """Return the position of a key on the ring: the first four bytes of its digest.

    Examples:
        >>> place_of("a")  # the MD5 of "a" begins with 0c c1 75 b9
        3111502092
    """
    return int.from_bytes(digest_of(key)[:4], "little")


@lru_cache(maxsize=4096)
def points_of(host: str, hashes: int) -> tuple[int, ...]:
    """Return the points of a host: four for each hash of its name with a consecutive number."""
    return tuple(
        int.from_bytes(digest[4 * part : 4 * part + 4], "little")
        for number in range(hashes)
        for digest in (digest_of(f"{host}-{number}"),)
        for part in range(POINTS_A_HASH)
    )


def bound_of(active: int, hosts: int, factor: float) -> int:
    """Return the maximum number of requests per host, if all hosts have the same weight.

    Args:
        active: Number of active requests, without the next one.
        hosts: Number of hosts.
        factor: Maximum load of a host relative to the mean.

    Source: Mirrokni, Thorup and Zadimoghaddam, "Consistent hashing with bounded loads", SODA 2018.

    Examples:
        >>> bound_of(active=9, hosts=4, factor=1.25)  # 1.25 * 10 / 4
        4
    """
    return math.ceil(factor * (active + 1) / hosts - 1e-9)


class Ring:
    """The points of all hosts on the ring, from pairs of a host and its number of hashes."""

    def __init__(self, hosts: Iterable[tuple[Host, int]]) -> None:
        points = sorted(
            (point, host.name, host)
            for host, hashes in hosts
            for point in points_of(host.name, hashes)
        )
        self._points = [point for point, _, _ in points]
        self._hosts = [host for _, _, host in points]

    def at(self, place: int) -> int:
        """Return the index of the first point at or after a position."""
        return bisect_left(self._points, place) % len(self._points)

    def host(self, index: int) -> Host:
        """Return the host of a point; indices past the last point wrap around."""
        return self._hosts[index % len(self._hosts)]


class ConsistentHash(Algorithm):
    """Consistent hashing: routes each key to the next host on a hash ring.

    Requests without a key get a random position. Hosts out of rotation are not on the ring, so only
    their keys move to other hosts.

    Positions are MD5 hashes, so they are the same in every process. An added host takes over about
    1/n of the keys. The `bound` limit is computed from all active requests, including the new one.

    Args:
        hashes: Number of hashes for a host of weight 1. Each hash produces four points on the ring,
            so 40 hashes, as in libketama, produce 160 points. A host's number of hashes is
            proportional to its weight, and at least 1.
        bound: Load bound, as a factor above 1 such as 1.25. Each host's active requests are capped
            at this factor times its weighted share of all active requests, rounded up. Excess
            requests go to the next host on the ring. Unbounded by default.

    Examples:
        >>> from foundation_lab import Backend, ConsistentHash, LoadBalancer, Simulation
        >>> sim = Simulation(seed=1)
        >>> hosts = [Backend(sim, name, service_time=0.1) for name in "abc"]
        >>> caches = LoadBalancer(sim, "caches", hosts, algorithm=ConsistentHash(hashes=40))
        >>> requests = [sim.process(caches.request(key)) for key in ("ann", "bob", "ann")]
        >>> sim.run()
        >>> sim.recording.frame(LoadBalancer.Picked)["host"].to_list()
        ['b', 'a', 'b']
    """

    name = "consistent_hash"
    warms = False

    @converts_arguments
    def __init__(self, hashes: Many = 40, bound: AboveOne | None = None) -> None:
        self.hashes = hashes
        self.bound = bound
        self._seen: tuple[Host, ...] = ()
        self._ring = Ring(())

    def checked_weight(self, host: str, weight: float) -> float:
        """Return the weight if it is above 0 and the points of the host can be created."""
        weight = super().checked_weight(host, weight)
        if self.hashes * weight > MOST_OBJECTS:
            raise ValueError(
                f"weight={weight!r} for host {host!r} would require more than {MOST_OBJECTS} "
                "hashes. Scale all weights down by the same factor."
            )
        return weight

    def pick(
        self,
        hosts: tuple[Host, ...],
        now: float,  # noqa: ARG002  (part of the interface)
        key: Key | None,
        stream: random.Random,
    ) -> Host:
        """Return the host for the next request."""
        if hosts is not self._seen:
            self._ring = Ring((host, max(1, round(self.hashes * host.weight))) for host in hosts)
            self._seen = hosts
        place = int(stream.random() * PLACES) if key is None else place_of(key)
        ring = self._ring
        index = ring.at(place)
        if self.bound is None:
            return ring.host(index)
        active = sum(host.active for host in hosts)
        weight = sum_in_order(host.weight for host in hosts)
        while True:
            host = ring.host(index)
            if host.active < bound_of(active, 1, self.bound * host.weight / weight):
                return host
            index += 1

    def forget_all(self) -> None:
        """Rebuild the ring at the next request."""
        self._seen = ()


# -- Maglev hashing --------------------------------------------------------------------------------
#
# Source: Eisenbud et al., "Maglev: A fast and reliable software network load balancer", NSDI 2016,
# section 3.4. Compared with the ring, the load is spread more evenly, but a few more keys move when
# the hosts change.


class Preference(NamedTuple):
    """The order in which a host claims table entries: ``offset``, ``offset + skip``, and so on."""

    offset: int
    skip: int


def preference_of(host: str, size: int) -> Preference:
    """Return the preference of a host for a table whose size is a prime."""
    digest = digest_of(host)
    offset = int.from_bytes(digest[:8], "little") % size
    return Preference(offset, int.from_bytes(digest[8:], "little") % (size - 1) + 1)


def table_of(
    preferences: Sequence[Preference], size: int, weights: Sequence[float] | None = None
) -> list[int]:
    """Return the lookup table: for each entry, the index of its host.

    The hosts take turns; each claims the first free entry in its order of preference. A host with
    less than the highest weight skips a proportional number of turns, as in Envoy.

    Examples:
        >>> paper = [Preference(3, 4), Preference(0, 2), Preference(3, 1)]
        >>> table_of(paper, 7)  # table 1 of the paper, with all hosts
        [1, 0, 1, 0, 2, 2, 0]
        >>> table_of([paper[0], paper[2]], 7)  # without B1
        [0, 0, 0, 0, 1, 1, 1]
    """
    table = [-1] * size
    turn = [0] * len(preferences)
    shares = [1.0] * len(preferences) if weights is None else [w / max(weights) for w in weights]
    earned = [0.0] * len(preferences)
    filled = 0
    while True:
        for index, (offset, skip) in enumerate(preferences):
            earned[index] += shares[index]
            if earned[index] < 1 - 1e-9:
                continue
            earned[index] -= 1
            place = (offset + turn[index] * skip) % size
            while table[place] >= 0:
                turn[index] += 1
                place = (offset + turn[index] * skip) % size
            table[place] = index
            turn[index] += 1
            filled += 1
            if filled == size:
                return table


class Maglev(Algorithm):
    """Maglev hashing: routes each key through a lookup table, and keyless requests at random.

    The table does not depend on the order of the hosts. Hosts take turns filling it, in proportion
    to their weights.

    Args:
        table_size: Number of entries in the lookup table, which must be a prime and should be much
            larger than the number of hosts. Envoy's default is 65537.

    Examples:
        >>> from foundation_lab import Backend, LoadBalancer, Maglev, Simulation
        >>> sim = Simulation(seed=1)
        >>> hosts = [Backend(sim, name, service_time=0.1) for name in "abc"]
        >>> caches = LoadBalancer(sim, "caches", hosts, algorithm=Maglev(table_size=101))
        >>> requests = [sim.process(caches.request(key)) for key in ("ann", "joe", "ann")]
        >>> sim.run()
        >>> sim.recording.frame(LoadBalancer.Picked)["host"].to_list()
        ['c', 'b', 'c']
    """

    name = "maglev"
    warms = False

    @converts_arguments
    def __init__(self, table_size: int = 65537) -> None:
        self.table_size = many("table_size", table_size, 2, LARGEST_TABLE)
        if any(table_size % n == 0 for n in range(2, int(table_size**0.5) + 1)):
            raise ValueError(
                f"table_size={table_size!r} is invalid. "
                "Expected a prime number, such as 251, 5003 or 65537."
            )
        self._seen: tuple[Host, ...] = ()
        self._table: list[Host] = []

    def pick(
        self,
        hosts: tuple[Host, ...],
        now: float,  # noqa: ARG002  (part of the interface)
        key: Key | None,
        stream: random.Random,
    ) -> Host:
        """Return the host for the next request."""
        size = self.table_size
        if hosts is not self._seen:
            by_name = sorted(hosts, key=lambda host: host.name)  # the order decides collisions
            wishes = [preference_of(host.name, size) for host in by_name]
            table = table_of(wishes, size, [host.weight for host in by_name])
            self._table = [by_name[index] for index in table]
            self._seen = hosts
        if key is None:
            place = int(stream.random() * size)
        else:
            place = int.from_bytes(digest_of(key)[:8], "little") % size
        return self._table[place]

    def forget_all(self) -> None:
        """Rebuild the table at the next request."""
        self._seen = ()
