"""Services: models of the common services, beside the same models written by hand in SimPy.

Our side is `lab.run` with all its checks; the other side logs a tuple for each call. Both draw the
same random numbers, and each request or message must succeed at the same time. Further rows compare
`lab.record` with the unrecorded SimPy model, and coroutines in virtual time with a bare event loop
whose clock jumps. Another one shows what it costs a custom service to declare its jobs.

    python benchmarks/services.py [ROUNDS] [REQUESTS]
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Any

import program
import service_models as ours
import services_by_hand as theirs
from row import Row
from timing import Candidate, compare_times, same

from foundation_lab import Queue, Simulation, lab

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording

MODELS = {
    "three tiers": (ours.tiers, theirs.Tiers, 1 / 0.6),
    "queue and cache": (ours.queue_and_cache, theirs.QueueAndCache, 1 / 1.7),
    "queue with redelivery": (ours.redelivery, theirs.Redelivery, 1 / 1.7),
    "custom service": (ours.own_service, theirs.OwnService, 1.0),
    "custom service with a main loop": (ours.main_loop, theirs.MainLoop, 0.9),
    "SimPy resource in a workload": (ours.resource, theirs.Resource, 1.0),
}
"""Our model, its twin, and the bar."""

REASONS = {
    "custom service with a main loop": (
        "The SimPy model needs only one event and one tuple for a request. In a profile of ours, "
        "tracking each request and its call takes about half of the time, the main loop a fifth, "
        "the workload 15 % and packing the recorded events 7 %."
    ),
    "custom service with jobs=": (
        "This loop serves one job at a time and does nothing else, which is the worst case. Noting "
        "each turn and storing each job's wait and hold are then a large part of its work."
    ),
}

RECORDED = {
    "recorded SimPy resources": (theirs.clinic, 0.5),
    "recorded SimPy stores": (theirs.workshop, None),
}
"""A SimPy model, and its bar, if any. These models do nothing but wait, which is the worst case."""


def measure(rounds: int, size: int) -> list[Row]:
    """Return a row for each model."""
    compare, rows = partial(_compare, rounds=rounds, size=size), []
    for what, (model, twin, bar) in MODELS.items():
        run = Candidate(partial(_run, model), _successes)
        rows.append(compare(what, run, partial(_run_by_hand, twin), "hand-written SimPy", bar))
    for what, (plain, bar) in RECORDED.items():
        rows.append(compare(what, Candidate(partial(recorded, plain)), plain, "unrecorded", bar))
    declared, undeclared = (
        partial(ours.one_job_at_a_time, declares=each) for each in (True, False)
    )
    with_jobs, without = (
        Candidate(partial(_run, each), _successes) for each in (declared, undeclared)
    )
    rows.append(compare("custom service with jobs=", with_jobs, without, "without jobs=", 1 / 1.4))
    in_virtual_time = Candidate(in_a_simulation)
    return [*rows, compare("coroutines", in_virtual_time, _on_a_bare_loop, "a bare loop", 0.9)]


def recorded(model: Callable[[int], list[float]], size: int) -> list[float]:
    """Run a SimPy model within `lab.record`."""
    with lab.record() as runs:
        ends = model(size)
    assert runs[0].counts
    return ends


def in_a_simulation(requests: int) -> list[float]:
    """Run the application with coroutines in a simulation."""
    sim = Simulation(seed=ours.SEED)
    return sim.run_async(theirs.application(requests, sim.stream("application")))


def _on_a_bare_loop(requests: int) -> list[float]:
    stream = Simulation(seed=ours.SEED).stream("application")
    with asyncio.Runner(loop_factory=theirs.JumpingLoop) as runner:
        return runner.run(theirs.application(requests, stream))


def _run(model: Callable[[int], Simulation], requests: int) -> Recording:
    return lab.run(model, seed=ours.SEED, until=requests / ours.RATE, progress=False)


def _run_by_hand(twin: type[theirs.ByHand], requests: int) -> list[float]:
    return twin().run(requests / ours.RATE)


def _successes(run: Recording) -> list[float]:
    if Queue.Published.event_name in run.counts:
        return run.frame(Queue.Acknowledged)["time"].to_list()
    return run.frame("request.finished").filter(outcome="ok")["time"].to_list()


def _compare(
    what: str,
    own: Candidate,
    other: Candidate | Callable[[int], list[float]],
    beside: str,
    bar: float | None,
    *,
    rounds: int,
    size: int,
) -> Row:
    def agree(ends: dict[str, Any]) -> None:
        here, there = ([round(end, 6) for end in ends[side]] for side in ("ours", "theirs"))
        same(f"{what}: end", here, there)

    candidates = {
        "ours": own,
        "theirs": other if isinstance(other, Candidate) else Candidate(other),
    }
    seconds = compare_times(candidates, rounds=rounds, size=size, agree=agree)
    return Row(
        what=what,
        unit="s",
        ours=seconds["ours"],
        theirs=seconds["theirs"],
        spread=seconds.spread("ours", "theirs"),
        beside=beside,
        at_least=bar,
        note=f"{size:,} requests",
        reason=REASONS.get(what, ""),
    )


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=5, size=10_000)
