"""Whether the bottleneck that `resource_usage` names is the resource whose doubling helps most.

``python benchmarks/bottlenecks.py [FIRST_SEED [SYSTEMS]]``. Each system has two to five servers.
A request visits them one after the other, and some servers call others while they hold a worker.
The system then runs again for each server, with twice its workers, and with the same arrivals and
the same work. No request is rejected, and each run lasts until all requests have ended.
"""

import sys
from collections import Counter
from collections.abc import Generator
from functools import partial
from itertools import accumulate
from typing import Any, NamedTuple

import foundation_lab as fl
from foundation_lab import analytics

REQUESTS = 500
LEAST_GAIN = 0.05
"""If no doubling saves this share of the mean duration, the system has no bottleneck to find."""


class System(NamedTuple):
    """Servers by name, and the requests that they get, which arrive once a second on average.

    Attributes:
        workers: The number of workers of each server.
        callers: The server that calls each server, or ``None`` if the client does.
        arrivals: The time of each request.
        work: For each request, its seconds of work in each server.
    """

    workers: dict[str, int]
    callers: dict[str, str | None]
    arrivals: list[float]
    work: list[dict[str, float]]


def random_system(seed: int) -> System:
    draw = fl.Simulation(seed).stream("system")
    names = [f"server_{number}" for number in range(draw.randint(2, 5))]
    callers = {name: draw.choice([None, *names[:place]]) for place, name in enumerate(names)}
    workers = {name: draw.randint(1, 4) for name in names}
    mean_work = {name: draw.uniform(0.1, 0.95) * workers[name] for name in names}
    # A caller also needs workers for the time that it waits, or it would always be the bottleneck.
    for name in reversed(names):
        if caller := callers[name]:
            workers[caller] += workers[name] + draw.randint(0, 2)
    arrivals = list(accumulate(draw.expovariate(1) for _ in range(REQUESTS)))
    work = [{name: draw.expovariate(1 / mean_work[name]) for name in names} for _ in arrivals]
    return System(workers, callers, arrivals, work)


def run(system: System, doubled: str | None = None) -> fl.Recording:
    """Run a system, in which one server may have twice its workers."""
    sim = fl.Simulation()

    def call_servers(caller: str | None, work: dict[str, float]) -> Generator[Any, Any, None]:
        for name, endpoint in endpoints.items():
            if system.callers[name] == caller:
                yield from endpoint(baggage=work)

    def handle(name: str, call: Any) -> Generator[Any, Any, None]:
        yield from call.work(call.baggage[name])
        yield from call_servers(name, call.baggage)

    endpoints = {}
    for name, workers in system.workers.items():
        server = fl.Server(sim, name, workers=2 * workers if name == doubled else workers)
        endpoints[name] = server.endpoint(partial(handle, name), "get")
    coming = iter(system.work)
    fl.Workload(
        sim, "web", fl.timestamps(system.arrivals), lambda: call_servers(None, next(coming))
    )
    sim.run()
    return sim.recording


def judge(system: System) -> str:
    """Return in words how good the named bottleneck is."""
    recording = run(system)
    usual = recording.requests["duration"].mean()
    gains = {
        name: 1 - run(system, name).requests["duration"].mean() / usual for name in system.workers
    }
    best_gain = max(gains.values())
    if best_gain < LEAST_GAIN:
        return "no doubling helps"
    named = analytics.resource_usage(recording).filter("is_bottleneck")["resource"]
    if named.is_empty():
        return "none is named"
    gain = gains[named.item()]
    if gain == best_gain:
        return "the best is named"
    return "at least half of the best gain" if gain >= best_gain / 2 else "less than half"


def main(first: int = 0, systems: int = 100) -> None:
    verdicts = Counter(judge(random_system(seed)) for seed in range(first, first + systems))
    for verdict, number in verdicts.most_common():
        print(f"{verdict}: {number} of {systems} systems")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
