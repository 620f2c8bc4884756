"""Whether `lab.impact` notices a slight fault, and whether it is right about the recovery.

``python benchmarks/recovery.py [FIRST_SEED [RUNS]]``. A database always fails 2 % of its calls. A
fault makes it 1.5 or 2.5 times as slow, or makes it fail about 3 or 6 times as often. The fault
either ends after 100 s, or lasts until the run ends. RUNS is the number of runs for each such case.
In half of the runs requests arrive at random, and in the others a fixed number of users send them.
"""

import sys
from collections import Counter
from itertools import product

import foundation_lab as fl
from foundation_lab import lab

RATE, UNTIL = 4, 300
START, DURATION = 60, 100
FAULTS = {
    "1.5 times as slow": fl.SlowDown(factor=1.5),
    "2.5 times as slow": fl.SlowDown(factor=2.5),
    "3 times the failures": fl.ErrorRate(rate=0.04),
    "6 times the failures": fl.ErrorRate(rate=0.1),
}


def system(seed: int, fault: str, *, ends: bool) -> fl.Simulation:
    sim = fl.Simulation(seed)
    draw = sim.stream("system")
    # The load is so low that even the slowest database keeps up, and leaves no long backlog.
    slots, load = draw.choice([1, 2, 8]), draw.uniform(0.1, 0.35)
    service_time = fl.exponential(load * slots / RATE)
    db = fl.Backend(sim, "db", concurrency=slots, service_time=service_time, error_rate=0.02)
    if seed % 2:
        fl.ClosedLoop(sim, "web", users=2 * RATE, call=db.request, think_time=fl.exponential(2))
    else:
        fl.Workload(sim, "web", fl.poisson(RATE), db.request)
    when = fl.Window(start=START, duration=DURATION if ends else UNTIL)
    fl.inject(sim, db, FAULTS[fault], when=when)
    return sim


def judge(seed: int, fault: str, *, ends: bool) -> str:
    """Return in words what `impact` says of a run."""
    overrides = {"fault": fault, "ends": ends}
    found = lab.impact(lab.run(system, seed=seed, until=UNTIL, overrides=overrides, progress=False))
    if set(found.table["outcome"]) == {"no harm"}:
        return "no harm noticed"
    return "not recovered" if found.frame["recovered"].item() is None else "recovered"


def main(first: int = 0, runs: int = 30) -> None:
    for ends, fault in product((True, False), FAULTS):
        verdicts = Counter(judge(seed, fault, ends=ends) for seed in range(first, first + runs))
        print(f"{fault}, {'for 100 s' if ends else 'until the end'}:", dict(verdicts))


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
