"""Whether the bottleneck that `resource_usage` names is the resource whose doubling helps most.

``python benchmarks/bottlenecks.py [FIRST_SEED [MODELS [SHAPE ...]]]``. Each random model runs again
for each of its capacities, with that one doubled, and with the same arrivals and the same work. A
doubling helps if it shortens the mean time in the system, or raises the output, by a twentieth.

In the shape ``servers``, a request visits two to five servers, some of which call others while they
hold a worker. The other shapes are in `bottleneck_models.py`.
"""

import sys
from collections import Counter
from collections.abc import Generator
from functools import partial
from itertools import accumulate
from typing import Any, NamedTuple

from bottleneck_models import OF_SERVICES, SHAPES, Model

import foundation_lab as fl
from foundation_lab import analytics, lab

REQUESTS = 500
LEAST_GAIN = 0.05
"""If no doubling gains this share, the model has no bottleneck to find."""

TIE = 0.9
"""A doubling with this share of the largest gain is as good as the best, but for chance."""

VERDICTS = BEST, NOT_BEST, MISSED, NONE = (
    "named and best",
    "named, but not best",
    "none named, but a doubling helps",
    "none named, and none helps",
)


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


def judge_servers(system: System) -> str:
    """Return the verdict on the bottleneck that is named in a system of servers."""
    recording = run(system)
    usual = recording.requests["duration"].mean()
    gains = {
        name: 1 - run(system, name).requests["duration"].mean() / usual for name in system.workers
    }
    return verdict(recording, gains)


def judge(shape: str, seed: int) -> str:
    """Return the verdict on the bottleneck that is named in a random model."""
    if shape == "servers":
        return judge_servers(random_system(seed))
    if shape in OF_SERVICES:
        model = Model(shape, seed)
        recording = model.env.recording
    else:
        with lab.record() as runs:
            model = Model(shape, seed)
        recording = runs[-1]
    doubled = {name: Model(shape, seed, name) for name in model.capacities}
    return verdict(
        recording,
        {name: 1 - other.mean_stay / model.mean_stay for name, other in doubled.items()},
        {name: other.output / model.output - 1 for name, other in doubled.items()},
    )


def verdict(recording: fl.Recording, *measures: dict[str, float]) -> str:
    """Return one of `VERDICTS`, given the gain of each doubling by one or more measures."""
    helpful = [gains for gains in measures if max(gains.values()) >= LEAST_GAIN]
    usage = analytics.resource_usage(recording, rate_limiter=True)
    named = usage.filter("is_bottleneck")["resource"]
    if named.is_empty():
        return MISSED if helpful else NONE
    is_best = any(gains.get(named.item(), 0) >= TIE * max(gains.values()) for gains in helpful)
    return BEST if is_best else NOT_BEST


def main(first: int = 0, models: int = 100, *shapes: str) -> None:
    print(f"| shape | {' | '.join(VERDICTS)} |")
    for shape in shapes or ("servers", *SHAPES):
        counts = Counter(judge(shape, seed) for seed in range(first, first + models))
        print(f"| {shape} | {' | '.join(str(counts[each]) for each in VERDICTS)} |", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:3]), *sys.argv[3:])
