"""The service times that replayed requests bring with them to backends."""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final
from weakref import WeakKeyDictionary

if TYPE_CHECKING:
    import random
    from collections.abc import Iterator

    from foundation_lab.distributions.distribution import Distribution
    from foundation_lab.simulation.engine import Simulation

REMEMBERED: Final = 100_000
"""The number of latest requests whose service times are kept; work can outlast its request."""


class ServiceTimes:
    """The unused service times of the replayed requests of a simulation, by correlation id."""

    def __init__(self) -> None:
        self._left: OrderedDict[str | None, dict[str, Iterator[float | None]]] = OrderedDict()

    def begin(self, sim: Simulation, recorded: dict[str, list[float | None]]) -> None:
        """Give the running request its recorded service times."""
        times = {name: iter(own) for name, own in recorded.items()}
        self._left[sim.telemetry.running.context.correlation_id] = times
        if len(self._left) > REMEMBERED:
            self._left.popitem(last=False)

    def take(self, sim: Simulation, backend: str) -> float | None:
        """Return the next service time of the running request, if it has one left."""
        times = self._left.get(sim.telemetry.running.context.correlation_id, {})
        return next(times[backend], None) if backend in times else None


REPLAYING: Final[WeakKeyDictionary[Simulation, ServiceTimes]] = WeakKeyDictionary()
"""The simulations that have a replay; the backends of others are not slowed down by look-ups."""


@dataclass
class RecordedTimes:
    """The service times of a backend: recorded ones if the request has any, otherwise its own."""

    own: Distribution
    recorded: ServiceTimes
    sim: Simulation
    backend: str

    @property
    def mean(self) -> float:
        """The mean of its own times."""
        return self.own.mean

    def sample(self, stream: random.Random) -> float:
        """Return the service time of the running request."""
        drawn = self.own.sample(stream)  # in any case, so that other requests keep their numbers
        recorded = self.recorded.take(self.sim, self.backend)
        return drawn if recorded is None else recorded
