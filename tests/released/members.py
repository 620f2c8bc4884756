"""All that a program can reach from results: attributes, items, columns and places of tuples.

`interface.py` knows only exported classes. This module follows real results instead, so it also
sees the items of `Impact.effects`, and attributes that are set in ``__init__``. A path such as
``sweep.runs.0.finished.0.backlog`` names a member; ``0`` is the first item of a collection.
"""

import inspect
import warnings
from collections.abc import Mapping

import polars as pl

from foundation_lab import (
    Backend,
    Outage,
    Pause,
    Simulation,
    Workload,
    alerting,
    analytics,
    exponential,
    inject,
    lab,
    poisson,
)
from foundation_lab.telemetry.metrics import Series

DEPTH = 5
"""The number of attributes that are followed from a result."""

FIRST = "0"
CALLED = ("summary", "work")
"""The methods of a result that need no arguments, and whose results are followed, too."""

PROTOCOLS = ("__len__", "__iter__", "__getitem__", "_asdict", "_replace")


def shop(seed=1, slots=1):
    sim = Simulation(seed, name="shop")
    db = Backend(sim, "db", concurrency=slots, service_time=exponential(mean=0.07))
    Workload(sim, "web", poisson(rate=8), db.request)
    inject(sim, db, Outage(start=8, duration=4))
    return sim


def results():
    """Return a result of each kind by name."""
    with warnings.catch_warnings(action="ignore"):
        here = {"workers": 0, "progress": False}
        run = lab.run(shop, until=25, progress=False)
        calm = lab.run(shop, until=25, overrides={"slots": 4}, progress=False)
        depth = Series("depth", {"queue": "mail"}, [0, 60, 120, 180], [5, 200, 200, 5])
        rules = [alerting.AlertRule("Full", "depth > 100")]
        history = alerting.backtest_series([depth], rules, until=180)
        one_seed = {"at_most": {"p99": 1}, "overrides": {"slots": 4}, "seeds": 1, **here}
        slots = {"services.db.concurrency": [2, 4]}
        seeds = lab.sweep(shop, seeds=3, until=25, **here)
        sweep = lab.sweep(shop, {"slots": [1, 2]}, seeds=2, until=4, **here)
        return {
            "run": run,
            "impact": lab.impact(run),
            "aggregate": lab.aggregate("first_run", until=1),
            "reproduce": lab.reproduce(calm),
            "sweep": sweep,
            "sweep of a scenario": lab.sweep("first_run", slots, seeds=2, until=1, **here),
            "sweep of sessions": lab.sweep("agents_vote", seeds=1, until=20, **here),
            "find": lab.find(shop, "slots", [1, 4], at_most={"mean": 1}, until=2, **here),
            "investigate": lab.investigate(run),
            "learn": lab.learn(calm),
            "what_changed": analytics.what_changed(calm, run),
            "compare_samples": analytics.compare_samples(calm.requests, run.requests, "duration"),
            "trend": analytics.trend(run.requests, "duration"),
            "time_series": analytics.time_series(run),
            "conclusion": analytics.conclusion(analytics.anomalies(run)),
            "percentiles across seeds": analytics.percentiles(seeds),
            "trends across seeds": analytics.trends(seeds),
            "correlations across seeds": analytics.correlations(seeds),
            "anomalies across seeds": analytics.anomalies(seeds),
            "lab percentiles": lab.percentiles(run),
            "lab trends": lab.trends(run),
            "lab correlations": lab.correlations(run),
            "lab anomalies": lab.anomalies(run),
            "lab breakdown": lab.breakdown(run),
            "lab overview": lab.overview(run),
            "lab fault_sweep": lab.fault_sweep(shop, until=6, faults=[Pause()], **one_seed),
            "objectives": run.with_objectives(at_most={"web.error_rate": "1%"}),
            "best": sweep.best("p99"),
            "warm_up across seeds": analytics.warm_up(seeds),
            "mmck": analytics.mmck(1, 2, 1, 1),
            "backtest": history,
            "assess": alerting.assess(history, [(40, 150, "stalled consumer")]),
        }


def described():
    """Return the `traits` of each member of each result, by its path."""
    found = {}
    for name, result in results().items():
        seen = set()
        pending = [(name, result, 0)]
        for path, value, depth in pending:  # the list grows during the loop
            found[path] = traits(value)
            is_known = type(value) in seen or (depth and is_followed_elsewhere(value))
            if is_ours(value) and depth < DEPTH and not (is_known or isinstance(value, str)):
                seen.add(type(value))
                steps = [*public_names(value), *(f"{each}()" for each in CALLED if not depth)]
                pending += reachable(path, value, steps, depth + 1)
            elif isinstance(value, Mapping | list | tuple) and not is_ours(value):
                pending += reachable(path, value, [FIRST], depth)
    return found


def traits(value):
    """Return what a program may rely on in a value, as a list of texts."""
    if isinstance(value, pl.DataFrame):
        return [f"column {name}" for name in value.columns]
    if inspect.isroutine(value):
        return ["method", *(f"parameter {name}" for name in inspect.signature(value).parameters)]
    if not is_ours(value):
        return []
    places = [f"places {' '.join(value._fields)}"] if hasattr(value, "_fields") else []
    return [name for name in PROTOCOLS if hasattr(type(value), name)] + places


def member(value, step):
    if step == FIRST:
        return next(iter(value.values() if isinstance(value, Mapping) else value))
    return getattr(value, step[:-2])() if step.endswith("()") else getattr(value, step)


def reachable(path, value, steps, depth):
    found = []
    for step in steps:
        try:
            found.append((f"{path}.{step}", member(value, step), depth))
        except Exception:  # noqa: BLE001  (no program relies on a member that raises)
            continue
    return found


def public_names(value):
    of_libraries = {"count", "index"} - set(getattr(value, "_fields", ()))
    return [
        name
        for name in dir(value)
        if not name.startswith(("_", "model_"))
        and not (isinstance(value, tuple) and name in of_libraries)
    ]


def is_ours(value):
    return type(value).__module__.startswith("foundation_lab")


def is_followed_elsewhere(value):
    """Return whether it is a recording, which is a result itself, or a scenario, which has keys."""
    return type(value).__name__ in {"Recording", "Scenario"}
