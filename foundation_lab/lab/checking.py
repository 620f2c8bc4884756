"""`lab.check`, which validates a learned model against traces from another period."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import InvalidRecording
from foundation_lab.experiments.harness.executors.kept_runs import keeping_no_runs
from foundation_lab.experiments.harness.forecasts.validation import FIGURES, Checked, PeriodFigures
from foundation_lab.experiments.harness.models.files import reference_in
from foundation_lab.experiments.harness.models.scenario import ScenarioSource
from foundation_lab.experiments.harness.settings import Overrides
from foundation_lab.experiments.sweep.api import sweep
from foundation_lab.experiments.sweep.results import Results
from foundation_lab.learning.model import Model
from foundation_lab.learning.system import USERS
from foundation_lab.recording.recording import Recording
from foundation_lab.scenario.model import Scenario
from foundation_lab.scenario.sections.arrivals import TimestampArrivals
from foundation_lab.units.quantities import many


@explains_keywords
def check(
    model: str | Path | Mapping[str, Any] | Scenario | Model,
    traces: Recording | str | Path,
    *,
    overrides: Overrides = (),
    sample_rate: float | None = None,
    users: int | None = None,
    seeds: int = 5,
    workers: int | None = None,
    progress: bool | Callable[[int, int], object] = True,
) -> Checked:
    """Validate a learned model by comparing its forecast with traces from another period.

    The model receives the arrivals from `traces` but is otherwise unchanged, and its requests and
    consumer jobs are compared with the recorded ones. Choose a busier period, because the check is
    only informative if latency differs from the period the model was learned from. A model learned
    with `users` stays closed-loop, and does not take its arrivals from the traces. Without `users`,
    a period that looks like a closed-loop test gets the verdict ``throttled`` instead of ``holds``,
    because its arrivals already reflect how the system slowed down.

    Args:
        model: The result of `learn`, its file, or its scenario.
        traces: Traces from the other period, in any form that `learn` accepts.
        overrides: Anything else that was different then, such as ``"services.api.replicas=6"``.
        sample_rate: Fraction of traces that were kept. Defaults to the rate they declare, or 1.
        users: Number of users in that period, for a model learned with `users`. Defaults to the
            model's number.
        seeds: Number of seeds. Defaults to 5.
        workers: Number of worker processes. See `sweep`.
        progress: Whether to show a progress bar, or a callback. See `sweep`.

    Raises:
        InvalidFile: If the model is invalid, or the file contains no telemetry.
        InvalidRecording: If the traces have no requests to an entry point of the model, or do not
            say which ones failed.
        ValueError: If the scenario was not learned from traces, or an argument is out of range.

    Examples:
        >>> from foundation_lab import Backend, Simulation, Workload, lab, poisson
        >>> def traces(rate):
        ...     sim = Simulation(seed=1)
        ...     db = Backend(sim, "db", service_time=0.1, concurrency=2)
        ...     Workload(sim, "web", poisson(rate), db.request)
        ...     sim.run(until=30)
        ...     return sim.recording
        >>> checked = lab.check(lab.learn(traces(8)), traces(16), seeds=1, workers=0)
        >>> checked.frame.filter(metric="p95")["verdict"].item()
        'holds'
    """
    if callable(model) or reference_in(model):
        raise ValueError(
            "Only a learned model can be checked, got a function. Pass the scenario file created "
            "by `learn`."
        )
    source = ScenarioSource(model, overrides)
    scenario = source.baseline
    if source.model({}).basis is None:
        message = (
            f"{scenario.name!r} was not learned from traces. Pass the scenario file created by "
            "`learn`."
        )
        raise ValueError(message)
    if users is not None:
        scenario = _with_users(scenario, users)
    # The same reading of both periods makes their arrivals and latencies comparable.
    users = _count_users(scenario)
    other = Model(traces, "exact", sample_rate, users=users).scenario()
    counterparts = _counterparts(scenario, other)
    if not counterparts:
        raise InvalidRecording(
            f"The traces contain requests to {', '.join(other.workloads)}, but the model's "
            f"workloads are {', '.join(scenario.workloads)}. Use traces from the same system."
        )

    @keeping_no_runs()
    def run(each: Scenario) -> Results:
        return sweep(each, [{}], seeds=seeds, workers=workers, progress=progress)

    results = run(_with_arrivals(scenario, other, counterparts))
    if scenario.learned is not None and counterparts.keys() <= scenario.learned.workloads.keys():
        before = _observed(scenario)
    else:  # the file does not say what was observed, but the unchanged model repeats it
        unchanged = ScenarioSource(model, ()).baseline
        before = _simulated(run(unchanged), unchanged.horizon)
    observed = _observed(other)
    truth = {name: observed[theirs] for name, theirs in counterparts.items()}
    truth |= {name: observed[name] for name in results.consumers if name in observed}
    unknown = {
        name: observed[name] for name in other.workloads if name not in counterparts.values()
    }
    is_throttled = users is None and any(
        each.learned is not None and each.learned.likely_users for each in (scenario, other)
    )
    return Checked(results, before, truth, unknown, is_throttled, users)


def _count_users(scenario: Scenario) -> int | None:
    """Return the users of a learned closed loop, after ``what_if.load``; ``None`` without one."""
    loop: Any = scenario.workloads.get(USERS)
    if loop is None or loop.kind != "closed_loop":
        return None
    steps: list[Any] = [each for each in scenario.faults if each.kind == "load_step"]
    factor = math.prod(each.factor for each in steps if each.workload == USERS)
    return max(round(loop.users * factor), 1)


def _with_users(scenario: Scenario, users: int) -> Scenario:
    if _count_users(scenario) is None:
        raise ValueError(
            f"Cannot apply users={users!r}, because {scenario.name!r} was learned without a user "
            "count. Learn it again, specifying the number of users in the original traces."
        )
    loop = scenario.workloads[USERS].model_copy(update={"users": many("users", users)})
    return scenario.model_copy(update={"workloads": scenario.workloads | {USERS: loop}})


def _counterparts(scenario: Scenario, other: Scenario) -> dict[str, str]:
    """Return the workload of the other period for each of the model, by its endpoint or name."""
    by_endpoint = {_endpoint(each): name for name, each in other.workloads.items()}
    found: dict[str, str] = {}
    for name, workload in scenario.workloads.items():
        theirs = name if name in other.workloads else by_endpoint.get(_endpoint(workload))
        is_comparable = hasattr(workload, "arrivals") or name == theirs == USERS
        if theirs is not None and theirs not in found.values() and is_comparable:
            found[name] = theirs
    return found


def _endpoint(workload: Any) -> str | None:
    return next((call[-1] for _, call in workload.calls()), None)


def _with_arrivals(scenario: Scenario, other: Scenario, counterparts: dict[str, str]) -> Scenario:
    """Return the model with the arrivals and length of the other period."""
    none = TimestampArrivals(kind="timestamps", seconds=[])
    workloads = dict(scenario.workloads)
    for name, workload in scenario.workloads.items():
        if hasattr(workload, "arrivals"):
            arrivals = (
                other.workloads[counterparts[name]].arrivals if name in counterparts else none
            )
            workloads[name] = workload.model_copy(update={"arrivals": arrivals})
    return scenario.model_copy(
        update={"workloads": workloads, "horizon": other.horizon, "sweep": None}
    )


def _observed(scenario: Scenario) -> dict[str, PeriodFigures]:
    learned = scenario.learned
    observed = {} if learned is None else learned.consumers | learned.workloads
    return {
        name: PeriodFigures(
            rate=each.rate,
            requests=each.rate * scenario.horizon,
            figures={key: getattr(each, key) for key in FIGURES},
        )
        for name, each in observed.items()
    }


def _simulated(results: Results, horizon: float) -> dict[str, PeriodFigures]:
    outcomes = results.runs[0].finished

    def estimate(name: str) -> float | None:
        return results.metrics(name)[0].estimate(outcomes).estimate

    return {
        client: PeriodFigures(
            rate=(estimate(f"{client}.finished") or 0.0) / horizon,
            requests=estimate(f"{client}.finished") or 0.0,
            figures={key: estimate(f"{client}.{key}") for key in FIGURES},
        )
        for client in (*results.clients, *results.consumers)
    }
