"""Random queueing networks, with all arrivals, work and failures drawn in advance."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import lru_cache

import numpy as np

NAMES = ("saw", "drill", "lathe", "press", "oven", "paint")
CLIENTS = ("order", "sample")
JOBS = 300
"""Enough for an anomaly to be significant, and few enough that no breakdown is sampled."""

Stage = tuple[str, ...]
"""The stations that work on a job in parallel. The job continues when all of them are done."""


@dataclass(frozen=True, eq=False)
class Job:
    """One entity.

    Attributes:
        client: The kind of entity.
        due: Its arrival time; in a closed system, the idle time of its user before it.
        route: The stages that it visits. If it fails, it does so after the last of these.
        work: Its service time at each station.
        fails: Whether it is scrapped.
        user: In a closed system, the user who sends it after finishing their previous job.
        is_slowed: Whether it belongs to the slow period.
    """

    client: str
    due: float
    route: tuple[Stage, ...]
    work: dict[str, float]
    fails: bool
    user: int | None
    is_slowed: bool


@dataclass(frozen=True, eq=False)
class System:
    """First-come, first-served stations, and the jobs that pass through them until `until`."""

    servers: dict[str, int]
    routes: dict[str, tuple[Stage, ...]]
    users: int
    traits: frozenset[str]
    until: float
    jobs: tuple[Job, ...] = field(repr=False)

    @property
    def only_fans_out(self) -> bool:
        """Whether no job ever visits a station on its own."""
        return all(len(stage) > 1 for route in self.routes.values() for stage in route)


TRAITS = {
    "servers": "110",
    "overload": "0100",
    "fan-out": "01101",
    "clients": "0010110",
    "scrap": "01101001010",
    "closed": "0010000100010",
    "drained": "10001000010001000",
}
"""Whether seeds 0, 1, 2, ... have a trait. The patterns repeat, and their lengths are coprime, so
the first three seeds have every trait and later ones have every combination. A drained system gets
no arrivals in the last third of its run."""


@lru_cache(maxsize=2)
def draw_system(seed: int, *, slow: bool) -> System:
    """Return a seed's system. If `slow`, one station is overloaded by a tenth of the jobs."""
    draw = np.random.default_rng(seed)
    traits = frozenset(name for name, has in TRAITS.items() if has[seed % len(has)] == "1")
    stages = _stages(draw, has_fan_out="fan-out" in traits)
    stations = [name for stage in stages for name in stage]
    servers = {name: int(draw.integers(1, 5)) if "servers" in traits else 1 for name in stations}

    routes, shares = {"order": stages}, {"order": 1.0}
    if "clients" in traits:
        skipped = draw.integers(len(stages)) if len(stages) > 1 else None
        routes["sample"] = tuple(stage for at, stage in enumerate(stages) if at != skipped)
        shares = {"order": 0.6, "sample": 0.4}

    # Every station gets a load, which is the utilisation that it would have without scrap.
    gap = float(draw.choice([0.05, 1.0, 20.0]))
    loads = {name: draw.uniform(0.1, 0.55) for name in stations}
    busiest = draw.choice(stations)
    loads[busiest] = draw.uniform(1.3, 1.6) if "overload" in traits else draw.uniform(0.5, 0.8)
    means = {}
    for name in stations:
        visits = sum(shares[one] for one, route in routes.items() if name in sum(route, ()))
        means[name] = loads[name] * servers[name] * gap / visits

    times = np.sort(draw.uniform(0, JOBS * gap, JOBS))
    users = int(draw.integers(4, 9)) if "closed" in traits else 0
    slow_from, slow_station = draw.uniform(0.35, 0.55) * JOBS * gap, str(draw.choice(stations))
    slowdown = max(2, 3 / loads[slow_station])
    scrap_after = stages[draw.integers(len(stages))]
    scrap_share = draw.uniform(0.05, 0.2) if "scrap" in traits else 0

    jobs = []
    for number, time in enumerate(times.tolist()):
        client = str(draw.choice(list(shares), p=list(shares.values())))
        route = routes[client]
        fails = scrap_after in route and draw.random() < scrap_share
        work = {name: means[name] * draw.gamma(6, 1 / 6) for name in stations}
        is_slowed = slow_from <= time < slow_from + 0.1 * JOBS * gap
        if slow and is_slowed:
            work[slow_station] *= slowdown
        jobs.append(
            Job(
                client,
                due=draw.uniform(0.2, 1) * users * gap if users else time,
                route=route[: route.index(scrap_after) + 1] if fails else route,
                work=work,
                fails=fails,
                user=number % users if users else None,
                is_slowed=is_slowed,
            )
        )
    until = JOBS * gap * (1.5 if "drained" in traits else 1)
    return System(servers, routes, users, traits, until, tuple(jobs))


def _stages(draw: np.random.Generator, *, has_fan_out: bool) -> tuple[Stage, ...]:
    widths = [1] * draw.integers(1, 4)
    if has_fan_out:
        widths[draw.integers(len(widths))] = draw.integers(2, 4)
    names = iter(NAMES)
    return tuple(tuple(next(names) for _ in range(width)) for width in widths)
