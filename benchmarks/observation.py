"""Ten metrics of an hour of traffic, sampled every 15 s while the simulation runs.

The traffic is that of `hour.py`. Beside it stands the same run without metrics. Both must have the
same recording, and the samples must equal those that are calculated from it afterwards.

    python benchmarks/observation.py [ROUNDS] [VIRTUAL_SECONDS]
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import program
from hour import simulate
from row import Row
from timing import Candidate, compare_times, same

from foundation_lab.telemetry.metrics import Counter, Gauge, Histogram, Metric

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation

EVERY = 15.0
COST_BAR = 1.6
"""How many times as long as the run alone it may take with metrics."""

FINISHED, SERVED, POOL = "request.finished", "backend.served", "connection.connection_acquired"
METRICS: tuple[Metric, ...] = (
    Counter("requests_total", FINISHED, by=["client", "outcome"]),
    Counter("failed_total", FINISHED, where={"outcome": ["error", "timeout", "rejected"]}),
    Counter("attempts_total", "retry.attempt_start", by=["service_id"]),
    Counter("exhausted_total", "retry.exhausted", by=["service_id"]),
    Counter("opened_total", "circuit_breaker.state_change", by=["service_id", "to"]),
    Counter("served_total", SERVED, by=["service_id", "outcome"]),
    Counter("busy_seconds_total", SERVED, value="service_time", by=["service_id"]),
    Gauge("last_wait_seconds", POOL, value="duration", by=["pool_id"]),
    Histogram("latency_seconds", FINISHED, value="duration", by=["client"]),
    Histogram("checkout_seconds", POOL, value="duration", by=["pool_id"]),
)


def observed(until: float) -> Simulation:
    """Run the traffic with all metrics, and return the simulation."""
    return simulate(until, prepare=lambda sim: sim.observe(*METRICS, every=EVERY))


def measure(rounds: int, size: int) -> list[Row]:
    """Return the time with the metrics beside that without them."""
    events = 0

    def agree(facts: dict[str, Simulation]) -> None:
        nonlocal events
        recordings = [sim.recording for sim in facts.values()]
        same("digest", *([each.digest] for each in recordings))
        service = facts["with metrics"].observe()
        for metric in METRICS:
            live, recorded = service.series(metric), recordings[0].series(metric, EVERY)
            same(metric.name, live.rows(), recorded.rows())
        events = len(recordings[0])

    candidates = {"without": Candidate(simulate), "with metrics": Candidate(observed)}
    seconds = compare_times(candidates, rounds=rounds, size=size, agree=agree)
    return [
        Row(
            what="a run with ten metrics",
            unit="s",
            ours=seconds["with metrics"],
            theirs=seconds["without"],
            spread=seconds.spread("with metrics", "without"),
            beside="the run alone",
            at_least=1 / COST_BAR,
            note=f"{events:,} events",
        )
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=3, size=1200)
