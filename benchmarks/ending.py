"""The share of a run that its ending takes, whose target is 3 %, and that of the check for edits.

Both do a fixed amount of work, which is far below the noise of a whole run, so they are timed by
themselves. The figures are the lowest CPU times of several rounds. The queue is the cheapest model
for each request. The last line shows what wrappers cost in a model that does lack a `yield from`.
"""

import time
import warnings
from collections.abc import Callable, Iterator
from functools import partial

from foundation_lab import Backend, CircuitBreaker, Simulation, Workload, exponential, lab, poisson
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.experiments.models.edits import Definition
from foundation_lab.simulation.ending.model_call import calling

RATE, ROUNDS = 100, 7


def queue() -> Simulation:
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=exponential(0.8 / RATE))
    Workload(sim, "web", poisson(RATE), db.request)
    return sim


def library() -> Simulation:
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=exponential(0.4 / RATE))
    breaker = CircuitBreaker(sim, "breaker")

    def page() -> Iterator[object]:
        yield from db.request()
        yield from breaker.call(db.request)

    Workload(sim, "web", poisson(RATE), page)
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02))
    team = [agents.register(f"agent{number}").name for number in range(5)]
    Coordinator(sim, agents).repeat(
        team, MajorityVote("Buy?", ["yes", "no"]), interval=5, timeout=2
    )
    return sim


def defective() -> Simulation:
    sim = Simulation(seed=1)
    db = Backend(sim, "db", service_time=exponential(0.8 / RATE))

    def page() -> Iterator[object]:
        yield from db.request()
        db.request()

    Workload(sim, "web", poisson(RATE), page)
    return sim


def spent(work: Callable[[], object]) -> float:
    times = []
    for _ in range(ROUNDS):
        began = time.process_time()
        work()
        times.append(time.process_time() - began)
    return min(times)


def measure(model: Callable[[], Simulation], requests: int) -> None:
    built, ended = model(), model()
    ended.run(until=requests / RATE)

    def ending() -> None:
        with calling(model, "run", None) as call:
            call.calls.look_at(built)
            ended._ending.conclude()

    run = spent(partial(lab.run, model, until=requests / RATE, progress=False))
    edits = spent(lambda: Definition(model, {}).settle())
    print(
        f"{model.__name__}, {requests:,} requests in {1000 * run:.0f} ms: "
        f"the ending takes {spent(ending) / run:.2%}, and the check for edits {edits / run:.2%}"
    )


if __name__ == "__main__":
    for each in (queue, library):
        for size in (1_000, 10_000):
            measure(each, size)
    warnings.simplefilter("ignore")
    watched = spent(lambda: lab.run(defective, until=100, progress=False))
    plain = spent(lambda: ((sim := defective()).run(until=100), sim.recording))
    print(f"a model with an unstarted call runs {watched / plain:.2f} times as long as unwatched")
