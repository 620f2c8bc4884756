"""How well a model reproduces its traces, and which services decide a forecast."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.traces.requests import NANO
from foundation_lab.scenario.build import build
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import duration_text, share_text

if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

    from foundation_lab.learning.system import System
    from foundation_lab.scenario.model import Scenario

PERCENTILES: Final = {"p50": 0.5, "p95": 0.95, "p99": 0.99}

MORE_LOAD: Final = 1.5
"""The factor on the load for which services are judged."""

_MAX_SEEDS: Final = 20
"""Bounds the time for a tiny model, whose runs cost more to build than to simulate."""

_MAX_SERVED: Final = 2e6
"""The requests in one run. A model of sampled traces would serve all those of the real system."""

_PERIODS: Final = 10
"""Utilisation is that of the busiest of this many periods, since queues form at the peak."""

_HIGH_UTILISATION: Final = 0.8
"""Above this utilisation, waits grow steeply with the load."""

_LARGE_SHARE: Final = 0.2
"""A service with this share of all own work changes the latency even without a queue."""

_FEWEST_JUDGED: Final = 50
"""Of fewer requests, one or two decide the p95."""

_LEAST_MISS: Final = 0.001
"""Seconds. Some SDKs record no finer times."""


class Tolerance(NamedTuple):
    """By how much a run may differ from the traces: a share of latencies, and points of errors."""

    latency: float
    errors: float


REPEATING: Final = Tolerance(0.1, 0.02)
"""For a model that repeats the recorded arrivals and requests; sound ones are within 3 %."""

DRAWING: Final = Tolerance(0.25, 0.05)
"""For one that draws them. This is what counts as a right forecast in ``docs/evidence.md``."""


class Misfit(NamedTuple):
    """The worst miss of a model: the factor by which its ranges widen, and a caution."""

    factor: float
    text: str


def find_misfit(fit: pl.DataFrame, system: System, tolerance: Tolerance) -> Misfit | None:
    """Return the worst miss in a fit, among the entries and the endpoints that consume messages."""
    consumers = [name for name, own in system.endpoints.items() if own[0].is_detached]
    is_judged = pl.col("endpoint").is_in([*system.entries, *consumers])
    judged = fit.filter(is_judged, pl.col("requests") >= _FEWEST_JUDGED)
    misses = [miss for row in judged.iter_rows(named=True) for miss in _misses(row, tolerance)]
    return max(misses, default=None)


def _misses(row: dict[str, Any], tolerance: Tolerance) -> Iterator[Misfit]:
    def miss(factor: float, figure: str, texts: Iterator[str], *, is_too_good: bool) -> Misfit:
        recorded, modelled = texts
        text = (
            f"The model misses its own recording: the {figure} of {row['endpoint']} is {modelled} "
            f"in the model, but was {recorded} in the traces. Expect forecasts that are too "
            f"{'optimistic' if is_too_good else 'pessimistic'}; their ranges are widened to allow "
            "for this. Compare the model's workers and pools with the real ones, or learn from a "
            "period without an incident."
        )
        return Misfit(round(factor, 2), text)

    for name in ("p50", "p95"):
        times = recorded, modelled = row[name], row[f"{name}_model"]
        if None in times:  # nothing succeeded, which the error rate shows
            continue
        if abs(modelled - recorded) > max(tolerance.latency * recorded, _LEAST_MISS):
            factor = max(times) / max(min(times), _LEAST_MISS)
            yield miss(factor, name, map(duration_text, times), is_too_good=modelled < recorded)

    # A model in which no request ended has no error rate.
    rates = row["error_rate"], 1.0 if row["error_rate_model"] is None else row["error_rate_model"]
    if abs(rates[1] - rates[0]) > tolerance.errors:
        factor = 1 + DRAWING.latency
        yield miss(factor, "error rate", map(share_text, rates), is_too_good=rates[1] < rates[0])


def measure_fit(system: System, scenario: Scenario, least_requests: int = 0) -> pl.DataFrame:
    """Run the model, and return its results beside the recorded ones; see `Model.fit`.

    A small model runs with up to 20 seeds, until it has served about `least_requests`.
    """
    recorded = _select_recorded(system)
    seeds = min(least_requests // len(recorded) + 1, _MAX_SEEDS)
    share_of_horizon = min(1, _MAX_SERVED * system.quality.sample_rate / len(recorded))
    until = scenario.horizon * share_of_horizon
    runs = [_simulate(scenario, scenario.seed + number, until) for number in range(seeds)]

    both = _figures(recorded).join(
        _figures(pl.concat(runs)),
        on="endpoint",
        how="left",
        suffix="_model",
        maintain_order="left",
    )
    columns = ["endpoint", "requests"]
    for name in (*PERCENTILES, "error_rate"):
        columns += [name, f"{name}_model"]
    return both.select(columns)


def assess_services(system: System) -> pl.DataFrame:
    """Return the workers and the load of each service; see `Model.services`."""
    work = _own_work(system)
    total_work = max(sum(work.values()), 1)
    most_work = max(work.values())

    rows = []
    for name, workers in system.workers.items():
        pool = system.find_shared_slots(name)
        busy = _busy_workers(system, system.shared_slots[pool].models if pool else [name])
        at_least = workers.number or max(workers.least, math.ceil(busy))
        utilisation = busy / at_least
        work_share = work[name] / total_work
        decides = (
            utilisation * MORE_LOAD > _HIGH_UTILISATION
            or work_share >= _LARGE_SHARE
            or work[name] == most_work
        )
        rows.append(
            {
                "service": name,
                "workers": workers.number,
                "basis": workers.basis,
                "at_least": at_least,
                "utilisation": utilisation,
                "work_share": work_share,
                "decides": decides,
                "replicas": workers.replicas,
            }
        )
    services = pl.DataFrame(rows, schema_overrides={"workers": pl.Int64})
    return services.sort("decides", "utilisation", descending=True, maintain_order=True)


def _own_work(system: System) -> dict[str, int]:
    """Return the nanoseconds of each service between its stages."""
    work = dict.fromkeys(system.services, 0)
    for plans in system.plans.values():
        for plan in plans:
            work[plan.request.service] += sum(plan.works)
    return work


def _busy_workers(system: System, services: list[str]) -> float:
    """Return the mean number of busy workers in the busiest period, with the traces not sampled."""
    requests = pl.concat(system.traffic.services[name] for name in services)
    begins = requests["begin"].to_numpy() * NANO
    ends = requests["end"].to_numpy() * NANO
    # The periods follow the clock of the service, which may be off.
    edges = begins.min() + np.linspace(0, system.horizon, _PERIODS + 1)
    busy_until = [(np.clip(edge, begins, ends) - begins).sum() for edge in edges]
    busiest = np.diff(busy_until).max()
    period = system.horizon / _PERIODS
    return float(busiest / period / system.quality.sample_rate)


def _select_recorded(system: System) -> pl.DataFrame:
    duration = (pl.col("end") - pl.col("start")) * NANO
    return system.traffic.requests.select("outcome", endpoint="target", duration=duration)


def _simulate(scenario: Scenario, seed: int, until: float) -> pl.DataFrame:
    sim = build(scenario.model_copy(update={"seed": seed}))
    sim.run(until=until)
    sim.telemetry.seal()
    served = sim.recording.frame(StoredName("foundation.server.finished"))
    replica_sets = {
        f"{name}-{number}": name
        for name, spec in scenario.services.items()
        for number in range(1, getattr(spec, "replicas", 0) + 1)
    }
    service = pl.col("service_id").cast(pl.String).replace(replica_sets)
    target = pl.format("{}.{}", service, "endpoint")
    return served.select("duration", "outcome", endpoint=target)


def _figures(requests: pl.DataFrame) -> pl.DataFrame:
    is_ok = pl.col("outcome") == "ok"
    durations = pl.col("duration").filter(is_ok)
    percentiles = {name: durations.quantile(share, "linear") for name, share in PERCENTILES.items()}
    return requests.group_by("endpoint", maintain_order=True).agg(
        requests=pl.len().cast(pl.Int64),
        **percentiles,
        error_rate=1 - is_ok.mean(),
    )
