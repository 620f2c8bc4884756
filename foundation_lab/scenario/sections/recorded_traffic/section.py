"""The keys of a replay in a scenario file."""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING, Annotated, Any, Literal, Self

import msgspec
from pydantic import ConfigDict, Field, model_validator

from foundation_lab.scenario.sections.base.section import (
    Name,
    Seconds,
)
from foundation_lab.scenario.sections.base.table_section import Content, FileName
from foundation_lab.scenario.sections.base.workload_section import Call, WorkloadSection
from foundation_lab.scenario.sections.recorded_traffic.traffic import Replayed, Traffic, traffic_in
from foundation_lab.scenario.sections.services.recorded_times import REPLAYING
from foundation_lab.workloads.trace_replay import TraceReplay

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from pathlib import Path

    from foundation_lab.scenario.sections.base.table_section import Note
    from foundation_lab.scenario.sections.base.workload_section import Through
    from foundation_lab.scenario.sections.services.service import ServiceSection
    from foundation_lab.scenario.yaml.diagnostics import DataPath
    from foundation_lab.simulation.engine import Simulation

DATE = r"^\d{4}-\d\d-\d\d"
Instant = Seconds | Annotated[str, Field(pattern=DATE)]


class ReplaySpec(WorkloadSection, of=TraceReplay, without=("rows", "origin", "period")):
    """Replays requests from a recording or telemetry, with their times, keys and service times."""

    model_config = ConfigDict(populate_by_name=True)

    kind: Literal["replay"]
    recording: FileName | None = None
    """Path to a recording folder or a telemetry file, relative to the scenario file."""
    call: Call | None = None
    """Services that all requests pass through. By default, each request goes to its recorded
    target."""
    through: list[Name] | None = None
    """Services, such as a retry, that each request passes through before it reaches its recorded
    endpoint, outermost first. Set either this key or `call`."""
    client: str | None = None
    """The recorded client whose requests are replayed. Defaults to all clients."""
    from_: Instant | None = Field(default=None, alias="from")
    """Start of the replayed period: seconds since the start of the recording, or a date-time."""
    until: Instant | None = None
    """End of the replayed period."""
    key: str | None = None
    """Field or attribute of imported calls that holds the key, such as `operation` or `user.id`.

    A simulated recording supplies the keys that its caches, rate limiters and queues saw.
    """
    service_times: bool | dict[Name, str] = True
    """Whether each backend uses the service times that were recorded under its name. If the names
    differ, map each backend to its name in the recording, as in `{db: postgres}`."""
    skip_unknown: bool = False
    """Whether to skip requests to endpoints that the scenario does not define."""
    spread: bool = True
    """Whether to spread arrivals with coarse timestamps, such as whole seconds, across each clock
    tick to avoid artificial bursts."""
    requests: str | None = None
    """The requests as JSON. This replaces `recording` when the file is loaded."""

    @model_validator(mode="after")
    def _has_one_source(self) -> Self:
        if self.recording is None and self.requests is None:
            raise ValueError(
                "'recording' is missing. Set it to a recording directory or a telemetry file."
            )
        if self.call is not None and self.through is not None:
            raise ValueError("'call' already defines the full request path. Remove 'through'.")
        if self.recording is None:
            self.traffic()
            used = [n for n, default in _FOR_READING.items() if getattr(self, n) != default]
            if used:
                raise ValueError(
                    f"'{used[0].strip('_')}' only applies when reading a recording. Set "
                    "'recording', or remove the key."
                )
        return self

    def traffic(self) -> Traffic | None:
        """Return the requests; ``None`` if the recording has not been read."""
        return traffic_in(str(self.requests)) if self.recording is None else None

    def loaded_traffic(self) -> Traffic:
        """Return the requests; raise `TypeError` if the recording has not been read."""
        traffic = self.traffic()
        if traffic is None:
            raise TypeError(
                f"Recording {self.recording!r} has not been loaded. Load the scenario with "
                "load_scenario()."
            )
        return traffic

    def calls(self) -> Iterator[tuple[DataPath, Call]]:
        """Yield the services of each call, with the path of the call in the workload."""
        if traffic := self.traffic():
            yield from ((("through",), route) for route in traffic.routes)
        elif self.call is not None:
            yield ("call",), self.call

    def read(self, path: Path, note: Note, services: Mapping[str, ServiceSection]) -> ReplaySpec:
        """Return the replay with the requests of a recording; see `traffic_of`."""
        from foundation_lab.scenario.sections.recorded_traffic.matching import traffic_of  # noqa: PLC0415  (heavy)

        traffic, text = traffic_of(self, path, services)
        note(Content(text, self.repeat and self.repeat * traffic.length / self.speed))
        requests = msgspec.json.encode(traffic).decode()
        return self.model_copy(update={**_FOR_READING, "requests": requests})

    def build(self, sim: Simulation, client: str, through: Through) -> TraceReplay:
        """Return the workload; errors as in `loaded_traffic`."""
        traffic = self.loaded_traffic()
        properties, times = self.properties(sim, client), REPLAYING[sim]

        def call(request: Replayed) -> Any:
            route = traffic.routes[request.route]
            own: dict[str, Callable[[], Any]] = {}
            if request.key is not None:
                own["key"] = lambda: request.key
            if request.row is not None:
                own["baggage"] = lambda: {route[-1]: [request.row]}
            times.begin(sim, request.service_times)
            return through(route, {**own, **properties})()

        arguments = {"origin": 0.0, "period": traffic.length, "node": self.node, **self.arguments()}
        return TraceReplay(
            sim, client, traffic.requests, call, time=attrgetter("time"), **arguments
        )


_FOR_READING = {
    "spread": True,
    **dict.fromkeys(("recording", "call", "through", "client", "from_", "until", "key")),
    "service_times": True,
    "skip_unknown": False,
}
"""The keys of a replay that are used when its recording is read, with their defaults."""
