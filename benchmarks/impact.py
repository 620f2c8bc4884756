"""The cost of `lab.impact` for each counterfactual, beside the simulation; the target is 1.3.

The figures are the lowest CPU times of several rounds, each on a new run.
"""

import time

from foundation_lab import lab

SCENARIOS, ROUNDS = ("library_outage", "retry_storm", "pool_exhaustion"), 3


def measure(name: str) -> None:
    simulations, impacts = [], []
    for _ in range(ROUNDS):
        began = time.process_time()
        run = lab.run(name, progress=False)
        simulated = time.process_time()
        faults = len(lab.impact(run).frame)
        counterfactuals = faults + (faults > 1)  # one more has no fault at all
        simulations.append(simulated - began)
        impacts.append((time.process_time() - simulated) / counterfactuals)
    print(f"{name}: {min(impacts) / min(simulations):.2f} simulations for each counterfactual")


if __name__ == "__main__":
    for each in SCENARIOS:
        measure(each)
