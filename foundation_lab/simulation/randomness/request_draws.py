"""Random numbers that belong to a request, for ``Simulation(draws="per_request")``.

An ordinary stream hands out its numbers in order, so one extra call to `db` gives every later
request its neighbour's service time, and a replay drifts away from its baseline. Here, a number is
instead a hash of where it is used: the second number that the seventh `web` request takes from
``backend.db.service_time`` is the same whatever other requests do.

The hash is SplitMix64 (Steele, Lea and Flood, 2014), which adds a constant to a counter and mixes
its bits. Each pair of a request and a stream starts the counter at an unrelated place, so nothing
needs to be seeded, which would cost more than the rest of a request.
"""

from __future__ import annotations

import random
from itertools import count
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.randomness.streams import Streams, stream_seed

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.telemetry.bus import Telemetry

_BITS: Final = 64
_MASK: Final = 2**_BITS - 1
_STEP: Final = 0x9E3779B97F4A7C15


class RequestId(str):
    """A correlation id that carries its request's counters.

    They thus follow the request into parallel calls, queues and agents, and are freed with it.

    Attributes:
        key: What sets the request apart from all others.
        counters: The counter of each stream that it has drawn from, by the stream's key.
    """

    __slots__ = ("counters", "key")

    key: int
    counters: dict[int, int]

    def renamed(self, text: str) -> RequestId:
        """Return another id for the same request, such as the number of its order."""
        other = RequestId(text)
        other.key, other.counters = self.key, self.counters
        return other

    def __reduce__(self) -> tuple[type[str], tuple[str]]:
        return str, (str(self),)


class RequestStreams(Streams):
    """The streams of one seed, which give each request its own numbers."""

    def __init__(self, plain: Streams, telemetry: Telemetry) -> None:
        super().__init__(plain.seed)
        self._streams, self._telemetry = plain._streams, telemetry

    def __call__(self, name: str) -> random.Random:
        """Return the stream called `name`, always the same object."""
        if name not in self._streams:
            self._streams[name] = _Stream(stream_seed(self.seed, name), self._telemetry)
        return self._streams[name]

    def request_ids(self, sender: str) -> Callable[[], str]:
        """Return a function that gives the next request of a client or a user its id."""
        places, new_id = count(stream_seed(self.seed, sender), _STEP), self._telemetry.new_id

        def next_id() -> str:
            request = RequestId(new_id())
            request.key, request.counters = _mixed(next(places) & _MASK), {}
            return request

        return next_id


class _Stream(random.Random):
    """Draws for the running request, and like an ordinary stream outside of any."""

    __slots__ = ("_clock", "_key", "_telemetry")

    def __init__(self, seed: int, telemetry: Telemetry) -> None:
        super().__init__(seed)
        self._key, self._telemetry = seed & _MASK, telemetry
        self._clock: Any = telemetry._clock

    def random(self) -> float:
        """Return the next number from 0 to 1."""
        try:  # the usual case of `running.context`, without its two calls
            request = self._clock.active_process._context.correlation_id
        except AttributeError:
            request = self._telemetry.running.context.correlation_id
        if request.__class__ is not RequestId:
            return super().random()
        counters, key = request.counters, self._key
        counter = counters[key] = (counters.get(key, request.key ^ key) + _STEP) & _MASK
        return (_mixed(counter) >> 11) * 2.0**-53

    def getrandbits(self, k: int, /) -> int:
        """Return `k` random bits, on which `choice`, `randrange` and `shuffle` rely."""
        if k < 0 or not isinstance(self._telemetry.running.context.correlation_id, RequestId):
            return super().getrandbits(k)
        words = [int(self.random() * 2**32) for _ in range(0, k, 32)]
        return sum(word << 32 * place for place, word in enumerate(words)) % 2**k  # type: ignore[no-any-return]

    def gauss(self, mu: float = 0.0, sigma: float = 1.0) -> float:
        """Return a normal variate. The base class would keep a second one for the next request."""
        self.gauss_next = None
        return super().gauss(mu, sigma)


def _mixed(bits: int) -> int:
    bits = (bits ^ bits >> 30) * 0xBF58476D1CE4E5B9 & _MASK
    bits = (bits ^ bits >> 27) * 0x94D049BB133111EB & _MASK
    return bits ^ bits >> 31
