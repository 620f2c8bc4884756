"""The ways of writing a system, and the questions that each of them must answer.

To add a way, write a function that builds it, and list it in `WAYS`. If it is no model function,
such as an application or a log, use `Application`, and put the questions that make no sense for it
in `skips`.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import polars as pl

from foundation_lab import lab
from tests.twins import with_applications, with_services, with_simpy
from tests.twins.systems import Job, System, draw_system

ON_ENTITIES = frozenset({"counts", "latency", "backlog", "anomaly", "change", "gate"})
ON_STAGES = frozenset({"stages", "waits"})
ON_STATIONS = frozenset({"utilisation", "bottleneck"})
EVERYTHING = ON_ENTITIES | ON_STAGES | ON_STATIONS

CLOSED = frozenset({"closed"})


@dataclass(frozen=True)
class Way:
    """One way of writing a system.

    Attributes:
        build: Takes a system and a dict for the time at which each job ends; returns the model.
        answers: The questions that it must not decline.
        is_declared: Whether the model declares its entities, so that it needs no journeys.
        needs: The traits without which a system cannot be written in this way.
        skips: The questions that are not asked.
        options: The keyword arguments that tell the analyses how to read the data.
    """

    build: Callable[[System, dict[Job, float]], Any]
    answers: frozenset[str]
    is_declared: bool = False
    needs: frozenset[str] = frozenset()
    skips: frozenset[str] = frozenset()
    options: dict[str, Any] = field(default_factory=dict)

    def model(self) -> Callable[..., Any]:
        """Return a model function. It draws its system, because a large closure slows runs."""
        build = self.build

        def twin(seed=0, *, slow=True):
            return build(draw_system(seed, slow=slow), {})

        return twin

    def record(self, seed: int, *, slow: bool) -> Any:
        """Return the data that the analyses get."""
        until = draw_system(seed, slow=slow).until
        return lab.run(self.model(), seed=seed, overrides={"slow": slow}, until=until)

    def stopwatch(self, system: System) -> dict[Job, float]:
        """Return the time at which each job ends, as measured by the model itself."""
        ends: dict[Job, float] = {}
        self.build(system, ends).run(until=system.until)
        return ends


class Application(Way):
    """Not a model: `build` runs the system, and returns its recording or its log."""

    def record(self, seed: int, *, slow: bool) -> Any:
        return self.build(draw_system(seed, slow=slow), {})

    def stopwatch(self, system: System) -> dict[Job, float]:
        ends: dict[Job, float] = {}
        self.build(system, ends)
        return ends


_NOT_IN_A_LOG = ON_STAGES | ON_STATIONS | {"backlog", "change", "gate"}
"""A log has only the finished jobs, and is not a recording."""

WAYS = {
    "backends": Way(with_services.backends, EVERYTHING),
    "queues": Way(with_services.queues, EVERYTHING),
    "custom_with_jobs": Way(partial(with_services.custom_services, declares_jobs=True), EVERYTHING),
    "custom_without_jobs": Way(
        partial(with_services.custom_services, declares_jobs=False), ON_ENTITIES | {"stages"}
    ),
    "agents": Way(partial(with_services.agents, in_sessions=False), ON_ENTITIES | ON_STAGES),
    "agents_in_sessions": Way(
        partial(with_services.agents, in_sessions=True),
        ON_ENTITIES | {"waits"},
        skips=frozenset({"stages"}),  # all service time is listed under the session's name
    ),
    "resources": Way(partial(with_simpy.resources, declared=False), ON_STATIONS),
    "resources_with_spans": Way(
        partial(with_simpy.resources, declared=True), EVERYTHING, is_declared=True
    ),
    "stores": Way(partial(with_simpy.stores, declared=False), frozenset()),
    "stores_with_events": Way(
        partial(with_simpy.stores, declared=True), ON_ENTITIES | {"bottleneck"}, is_declared=True
    ),
    "variables_with_spans": Way(with_simpy.variables, ON_ENTITIES | ON_STAGES, is_declared=True),
    "lists": Way(partial(with_simpy.lists, declared=False), frozenset()),
    "lists_with_spans": Way(
        partial(with_simpy.lists, declared=True), ON_ENTITIES | ON_STAGES, is_declared=True
    ),
    "loops": Way(
        partial(with_simpy.loops, declared=False),
        ON_STATIONS,
        needs=CLOSED,
    ),
    "loops_with_spans": Way(
        partial(with_simpy.loops, declared=True), EVERYTHING, is_declared=True, needs=CLOSED
    ),
    "application": Application(
        with_applications.coroutines,
        ON_ENTITIES | ON_STAGES,
        is_declared=True,
        skips=frozenset({"gate"}),
    ),
    "log": Application(with_applications.log, ON_ENTITIES, skips=_NOT_IN_A_LOG),
    "access_log": Application(
        with_applications.access_log,
        ON_ENTITIES,
        skips=_NOT_IN_A_LOG,
        options={"kind": "requests", "column": "latency_ms", "failed": pl.col("status") >= 500},
    ),
}
