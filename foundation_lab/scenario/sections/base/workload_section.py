"""The keys that all kinds of workloads in a scenario file have."""

from __future__ import annotations

from abc import abstractmethod
from bisect import bisect
from itertools import accumulate
from typing import TYPE_CHECKING, Annotated, Any, Literal

from pydantic import Field

from foundation_lab.scenario.sections.base.derived import Derived, register_type
from foundation_lab.scenario.sections.base.section import (
    Many,
    Name,
    NonEmpty,
    NotNegative,
    Positive,
    PositiveSeconds,
    Section,
)
from foundation_lab.telemetry.context import DEFAULT_NODE

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from typing import TypeAlias

    from foundation_lab.scenario.yaml.diagnostics import DataPath
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.workloads.request import Sender

    Properties: TypeAlias = Mapping[str, Callable[[], Any]]
    """Request attributes by name (key, priority, deadline): functions that return the value for a
    new request."""

    Through: TypeAlias = Callable[[Sequence[str], Properties], Callable[[], Any]]
    """Returns the function that calls the named services, with the given request attributes."""


_Weights = Annotated[dict[str, Positive], Field(min_length=1)]
register_type("Attributes", dict[str, str | _Weights], lambda value, _: value)

Call = NonEmpty[Name]
"""Services that a request passes through, outermost first; the last one responds."""


class UniformKeys(Section):
    """Uniformly distributed keys."""

    kind: Literal["uniform"]
    count: Many
    """Number of keys."""

    def build(self, stream: random.Random) -> Callable[[], str]:
        """Return a function that draws a key."""
        return lambda: f"key-{int(stream.random() * self.count) + 1}"


class ZipfKeys(Section):
    """Zipf-distributed keys: the k-th key has a frequency proportional to 1 / k ** exponent."""

    kind: Literal["zipf"]
    count: Many
    """Number of keys."""
    exponent: NotNegative = 1.0
    """Exponent of the distribution; 0 makes all keys equally frequent."""

    def build(self, stream: random.Random) -> Callable[[], str]:
        """Return a function that draws a key."""
        sums = list(accumulate(k**-self.exponent for k in range(1, self.count + 1)))

        def draw() -> str:
            return f"key-{bisect(sums, stream.random() * sums[-1], hi=self.count - 1) + 1}"

        return draw


AnyKeys = Annotated[UniformKeys | ZipfKeys, Field(discriminator="kind")]
"""Distribution of request keys, which are drawn from the workload's own random stream."""


class WorkloadSection(Derived):
    """Base class of the sections under `workloads`."""

    node: Name = DEFAULT_NODE
    """Simulated node that the requests run on."""
    keys: AnyKeys | None = None
    """Distribution of the request keys, for caches, rate limiters and load balancers: `{kind:
    uniform, count: 100}`, or `{kind: zipf, count: 100, exponent: 1}` for a few popular keys."""
    priority: Annotated[int, Field(ge=-(10**9), le=10**9)] | None = None
    """Priority for queues and load shedders that support it; smaller numbers are more urgent."""
    deadline: PositiveSeconds | None = None
    """Seconds after the start of a request at which its response is no longer useful. Used by
    deadline-aware queues."""

    @abstractmethod
    def calls(self) -> Iterator[tuple[DataPath, Call]]:
        """Yield the services of each call, with the path of the call in the workload."""

    def properties(self, sim: Simulation, client: str) -> Properties:
        """Return the functions for the attributes of the requests."""
        properties: dict[str, Callable[[], Any]] = {}
        priority, limit = self.priority, self.deadline
        if self.keys is not None:
            properties["key"] = self.keys.build(sim.stream(f"workload.{client}.keys"))
        if priority is not None:
            properties["priority"] = lambda: priority
        if limit is not None:
            properties["deadline"] = lambda: sim.now + limit
        return properties

    @abstractmethod
    def build(self, sim: Simulation, client: str, through: Through) -> Sender:
        """Return the workload named `client`."""


class CallingSection(WorkloadSection):
    """Base class of workloads whose requests all pass through the same services."""

    call: Call
    """Services that each request passes through, outermost first. The last one serves the
    request."""

    def calls(self) -> Iterator[tuple[DataPath, Call]]:
        """Yield the services of each call, with the path of the call in the workload."""
        yield ("call",), self.call

    def build(self, sim: Simulation, client: str, through: Through) -> Sender:
        """Return the workload."""
        call = through(self.call, self.properties(sim, client))
        arguments = {"call": call, "node": self.node, **self.arguments()}
        return self.origins[0](sim, client, **arguments)  # type: ignore[no-any-return]
