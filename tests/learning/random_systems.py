"""Random systems whose truth is known, and how well the learned models predict them.

``python -m tests.learning.random_systems 1 21`` prints the figures for the seeds 1 to 20. Each
system takes minutes.
"""

import json
import math
import random
import sys
import tempfile
from pathlib import Path

import polars as pl

from foundation_lab import formats, lab
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.services.steps import own_seconds

DAY = [0.5, 0.7, 1.1, 1.3, 1.1, 0.7, 0.5]
"""The load over the length of a run, relative to that for which the workers are chosen."""


def scenario(data, **changes):
    head = {"name": "truth", "description": "A known system.", "seed": 7}
    return Scenario.model_validate_json(json.dumps(head | data | changes))


def random_system(seed, requests=100_000, most=30):
    """Return 5 to `most` services, each 25 to 60 % busy, that serve about `requests` requests."""
    draw = random.Random(seed)
    services, cost, uncalled = {}, {}, []

    def work():
        mean = 10 ** draw.uniform(-3.2, -1.7)
        kinds = [
            {"kind": "lognormal", "median": mean, "sigma": draw.uniform(0.3, 1)},
            {"kind": "exponential", "mean": mean},
            {"kind": "gamma", "mean": mean, "shape": draw.uniform(0.8, 5)},
        ]
        return {"work": draw.choice(kinds)}

    def step(known):
        a, b, c, p = *draw.choices(known, k=3), draw.uniform(0.1, 0.9)
        ways = [{"weight": p, "steps": a}, {"weight": 1 - p, "steps": [b, work()]}]
        made, called = draw.choice(
            [
                (a, [a]),
                ({"call": a, "chance": p}, [a]),
                ({"choose": ways}, [a, b]),
                ({"parallel": [a, b]}, [a, b]),
                ({"parallel": [a, [b, work(), c]]}, [a, b, c]),
            ]
        )
        uncalled[:] = [each for each in uncalled if each not in called]
        return [made, work()][: draw.randint(1, 2)], sum(map(cost.get, called))

    size = draw.randint(5, most)
    for number in range(size - 1):
        known, endpoints = [name for name in cost if cost[name] < 6], {}
        for endpoint in "abc"[: draw.choice([1, 1, 2, 3])]:
            steps = [step(known) for _ in range(draw.randint(1, 3) if number > size / 3 else 0)]
            endpoints[endpoint] = [work(), *(each for some, _ in steps for each in some)]
            cost[f"s{number}.{endpoint}"] = 1 + sum(calls for _, calls in steps)
            uncalled.append(f"s{number}.{endpoint}")
        errors = draw.choice([0, 0, 0, 0, 0.001, 0.005, 0.02])
        services[f"s{number}"] = {"endpoints": endpoints, "error_rate": errors}
    calls = [{"call": name, "chance": min(1, 3 / len(uncalled))} for name in uncalled]
    services["entry"] = {"endpoints": {"a": [work(), *calls]}}
    services = {name: {"kind": "server", "workers": 10**4, **s} for name, s in services.items()}
    web = {"call": ["entry"], "arrivals": {"kind": "poisson", "rate": 1}}
    data = {"services": services, "workloads": {"web": web}}
    pilot = lab.run(scenario(data, horizon=500)).frame("server.finished")
    busy = dict(pilot.group_by("service_id").agg(pl.col("busy").sum() / 500).iter_rows())
    rate = 12 / max(busy.values())
    for name, service in services.items():
        service["workers"] = math.ceil(busy.get(name, 1e-6) * rate / draw.uniform(0.25, 0.6))
    horizon = requests / (len(pilot) / 500 * rate * 0.9)
    table = [[horizon * k / 6, rate * load] for k, load in enumerate(DAY)]
    web["arrivals"] = {"kind": "piecewise", "table": table, "between": "linear"}
    return data | {"horizon": horizon}


def imported(calls):
    """Return calls as a recording that has only what a file of traces has."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "traces.parquet")
        calls.drop("duration", strict=False).write_parquet(path)
        return formats.read(path)


def one_in_ten(recording):
    return imported(recording.calls.filter(pl.col("correlation_id").str.head(4) < "199a"))


def figures(recording):
    served = recording.frame("server.finished").filter(outcome="ok")
    return served.group_by("service_id", "endpoint").agg(
        n=pl.len(),
        p50=pl.col("duration").median(),
        p99=pl.col("duration").quantile(0.99),
        work=pl.col("work").mean(),
    )


def trial(seed):
    """Yield the name of a check and whether it holds, for each endpoint or service of a system."""
    data = random_system(seed)
    recording = lab.run(scenario(data))
    models = {form: lab.learn(recording, form=form) for form in ("exact", "readable")}
    learned = models["exact"].services
    waited = recording.frame("server.finished").filter(pl.col("wait") > 0)["service_id"].to_list()
    for name, workers, basis in learned["service", "workers", "basis"].iter_rows():
        if basis != "unknown" or waited.count(name) >= 20:
            yield "workers", workers == data["services"][name]["workers"]
    frequent = figures(recording).filter(pl.col("n") >= 2000)
    keys = ["service_id", "endpoint"]
    sampled = lab.learn(one_in_ten(recording), sample_rate=0.1).scenario().services
    for name, endpoint, work in frequent[*keys, "work"].iter_rows():
        yield "one in ten", abs(own_seconds(sampled[name].endpoints[endpoint]) / work - 1) < 0.1
    leaves = [name for name, each in data["services"].items() if not each["endpoints"]["a"][1:]]
    leaf = learned.filter(pl.col("service").is_in(leaves)).sort("work_share")["service"][-1]
    changes = {
        "recorded": ([], 1),
        "load": ([{"kind": "load_step", "workload": "web", "factor": 1.5, "start": 0}], 1.5),
        "leaf": ([{"kind": "slow_down", "service": leaf, "factor": 2, "start": 0}], 1),
    }
    for case, (faults, speed) in changes.items():
        until = data["horizon"] / speed
        changed = scenario(data, faults=faults, horizon=until)
        truth = figures(lab.run(changed, seed=8) if faults else recording)
        overrides = [f"faults={json.dumps(faults).replace('web', 'entry_a')}"]
        runs = {
            form: lab.run(each, overrides=overrides, until=until) for form, each in models.items()
        }
        for form, run in (runs | {"another seed": lab.run(changed, seed=9)}).items():
            both = truth.join(frequent, on=keys, how="semi").join(figures(run), on=keys)
            errors = (abs(both[f"{each}_right"] / both[each] - 1) for each in ("p50", "p99"))
            for p50, p99 in zip(*errors, strict=True):
                yield f"{case}, {form}", p99 < 0.25 if faults else p50 < 0.1 and p99 < 0.15


if __name__ == "__main__":
    results = {}
    for each in range(*map(int, sys.argv[1:])):
        for check, holds in trial(each):
            results.setdefault(check, []).append(holds)
        shares = (f"{check}: {sum(own)}/{len(own)}" for check, own in results.items())
        sys.stdout.write(f"up to seed {each}: {'; '.join(shares)}\n")
