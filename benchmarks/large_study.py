"""A large study: what a notebook user waits for at production size, and how much memory it takes.

The model has an API, a retry, a circuit breaker, a connection pool, a database that fails for a
tenth of the run, a queue with consumers, and five voting agents. It emits 12 events per request.

One process studies a single run in the order of a notebook: the analyses, the impact of the fault,
a replay, a comparison, a report, and saving and loading. Another sweeps two settings with three
seeds, each run a fifteenth of that size, and applies the four analyses and a comparison. Both first
do the same with a few requests, so that no time includes imports.

    python benchmarks/large_study.py [ROUNDS] [REQUESTS]
"""

from __future__ import annotations

import statistics
import time
import warnings
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

import program
from footprint import in_a_fresh_process, peak, resident
from row import Row
from timing import Times

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network

if TYPE_CHECKING:
    from collections.abc import Callable

RATE = 1000
SWEEP_RATE = 500
SWEEP_SHARE = 15
SEEDS = 3
FEWEST_REQUESTS = 1000
ANALYSES = ("percentiles", "trends", "correlations", "anomalies")

BYTES_BAR = 6800

SIMULATED: list[int] = []
"""The seed of each simulation that this process has built."""


def shop(
    seed: int = 1, rate: float = RATE, seconds: float = 60, connections: int | None = None
) -> fl.Simulation:
    """Return the model, whose fault begins after 40 % of `seconds`."""
    SIMULATED.append(seed)
    sim, slots = fl.Simulation(seed=seed, name="shop"), _slots_for(rate)
    db = fl.Backend(sim, "db", concurrency=slots, service_time=fl.exponential(0.008))
    size = 2 * slots if connections is None else connections
    pool = fl.ConnectionManager(sim, "pool", size=size, checkout_timeout=0.2)
    breaker = fl.CircuitBreaker(sim, "breaker", failure_threshold=20, reset_timeout=1)
    guarded = fl.pipeline(fl.Retry(sim, "retry", max_attempts=2), breaker, pool)
    receipts = fl.Queue(sim, "receipts")
    mail = fl.Backend(sim, "mail", concurrency=slots, service_time=fl.exponential(0.02))
    fl.Consumer(sim, "mailers", receipts, lambda _: mail.request(), concurrency=slots)
    api = fl.Server(sim, "api", workers=10 * slots)

    @api.endpoint
    def read(call: Any) -> Any:
        yield from call.work(0.002)
        yield from guarded.call(db.request)

    @api.endpoint
    def buy(call: Any) -> Any:
        yield from call.work(0.002)
        yield from guarded.call(db.request)
        yield from receipts.publish("receipt")

    fl.Workload(sim, "browsers", fl.poisson(0.8 * rate), read)
    fl.Workload(sim, "buyers", fl.poisson(0.2 * rate), buy)
    window = fl.Window(start=0.4 * seconds, duration=0.1 * seconds)
    fl.inject(sim, db, fl.ErrorRate(rate=0.5), when=window)
    agents = AgentRegistry(sim, network=Network(sim, latency=fl.exponential(0.01), loss=0.02))
    team = [agents.register(f"node{number}").name for number in range(5)]
    vote = MajorityVote("Go?", ["yes", "no"])
    Coordinator(sim, agents).repeat(team, vote, interval=1, timeout=0.5)
    return sim


class Steps(dict[str, float]):
    """The CPU seconds of each step of a study."""

    def take(self, name: str, step: Callable[[], Any]) -> Any:
        """Return the result of a step."""
        began = time.process_time()
        result = step()
        self[name] = time.process_time() - began
        return result

    def show(self, name: str, *data: Any) -> None:
        """Apply a function of `lab`, and render its result as a notebook would."""
        self.take(name, lambda: getattr(lab, name)(*data)._repr_html_())


def study_of_run(requests: int) -> Steps:
    """Study one run."""
    steps, seconds = Steps(), requests / RATE
    run = steps.take("run", partial(lab.run, shop, overrides={"seconds": seconds}, until=seconds))
    steps.take("display", run._repr_html_)
    for name in (*ANALYSES, "breakdown", "impact"):
        steps.show(name, run)
    fewer = {"connections": _slots_for(RATE) - 1}
    replay = steps.take("replay", partial(lab.replay, run, overrides=fewer))
    steps.show("compare", run, replay)
    del replay
    with TemporaryDirectory() as folder:
        steps.take("report", partial(lab.report, run, Path(folder, "report.html")))
        saved = steps.take("save", partial(run.save, Path(folder, "run")))
        del run
        steps.take("percentiles of the saved run", lambda: lab.percentiles(lab.load(saved)))
    return steps


def study_of_sweep(requests: int) -> Steps:
    """Study a sweep in this process; each run has so many requests."""
    steps, seconds, slots = Steps(), requests / SWEEP_RATE, _slots_for(SWEEP_RATE)
    options = {"overrides": {"rate": SWEEP_RATE, "seconds": seconds}, "until": seconds}
    sweep = partial(lab.sweep, shop, {"connections": [slots, slots + 1]}, **options)
    results = steps.take("sweep", partial(sweep, seeds=SEEDS, workers=0))
    for name in (*ANALYSES, "compare"):
        steps.show(name, results)
    return steps


def when_warm(study: Callable[[int], Steps], requests: int) -> tuple[Steps, int, int]:
    """Return the steps of a study, its peak memory in bytes, and its number of simulations."""
    warnings.simplefilter("ignore")
    study(FEWEST_REQUESTS)
    before = resident()
    SIMULATED.clear()
    return study(requests), peak() - before, len(SIMULATED)


def measure(rounds: int, size: int) -> list[Row]:
    """Return the rows of both studies."""
    sizes = (max(each, FEWEST_REQUESTS) for each in (size, size // SWEEP_SHARE))
    return [*_of_run(rounds, next(sizes)), *_of_sweep(rounds, next(sizes))]


def _of_run(rounds: int, requests: int) -> list[Row]:
    taken = [in_a_fresh_process(when_warm, study_of_run, requests) for _ in range(rounds)]
    cpu = Times({name: [steps[name] for steps, _, _ in taken] for name in taken[0][0]})
    note = f"{requests:,} requests"
    comparison = Row(
        what="a comparison of two runs",
        unit="s",
        ours=cpu["compare"],
        theirs=cpu["run"],
        spread=cpu.spread("compare", "run"),
        beside="one simulation",
        note=note,
    )
    memory = Row(
        what="peak memory per request",
        unit="bytes",
        ours=statistics.median(most for _, most, _ in taken) / requests,
        at_most=BYTES_BAR,
        note=note,
    )
    others = (Row(what=name, unit="s", ours=cpu[name]) for name in cpu if name != "compare")
    return [*others, comparison, memory]


def _of_sweep(rounds: int, requests: int) -> list[Row]:
    taken = [in_a_fresh_process(when_warm, study_of_sweep, requests) for _ in range(rounds)]
    cpu = Times(
        {
            "sweep": [steps["sweep"] for steps, _, _ in taken],
            "analyses": [sum(steps.values()) - steps["sweep"] for steps, _, _ in taken],
        }
    )
    simulations = max(count for _, _, count in taken) / (2 * SEEDS)
    analyses = Row(
        what="five analyses of a sweep",
        unit="s",
        ours=cpu["analyses"],
        theirs=cpu["sweep"],
        spread=cpu.spread("analyses", "sweep"),
        beside="the sweep",
        note=f"{2 * SEEDS} runs of {requests:,} requests",
    )
    return [analyses, Row(what="simulations per run", unit="", ours=simulations, at_most=1)]


def _slots_for(rate: float) -> int:
    """Return the concurrency at which the database is 60 % busy."""
    return max(2, round(rate * 0.008 / 0.6))


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=3, size=300_000)
