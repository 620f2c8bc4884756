"""How often `lab.anomalies` reports a silence in a healthy log, and how often it finds a real one.

``python benchmarks/silences.py [--trials 50] [--seed 1]``

Each trial draws a log of every kind, with random rates and lengths. Then it removes the requests of
a period in which at least 100 were due, and which is 20 times as long as the kind's own pauses.
"""

import argparse
from collections.abc import Callable

import numpy as np
import polars as pl
from numpy.random import Generator
from numpy.typing import NDArray

from foundation_lab import lab

Times = NDArray[np.float64]
HOUR, DAY = 3_600, 86_400


def between(rng: Generator, low: float, high: float) -> float:
    """Return a number whose logarithm is uniform."""
    return float(np.exp(rng.uniform(np.log(low), np.log(high))))


def steady(rng: Generator, length: float | None = None) -> Times:
    """Poisson arrivals."""
    seconds = length or between(rng, 600, 2 * DAY)
    return np.sort(rng.uniform(0, seconds, int(between(rng, 2_000, 20_000))))


def sparse(rng: Generator) -> Times:
    """A few requests per day or hour."""
    return np.sort(rng.uniform(0, between(rng, DAY, 60 * DAY), int(between(rng, 30, 600))))


def coarse(rng: Generator) -> Times:
    """Timestamps in whole seconds or minutes."""
    step = float(rng.choice([1, 10, 60]))
    return steady(rng, step * between(rng, 200, 3_000)) // step * step


def quiet_nights(rng: Generator) -> Times:
    """A daily wave whose nights have little or no traffic."""
    times = steady(rng, between(rng, 0.8, 10) * DAY)
    wave = np.sin(2 * np.pi * (times / DAY + rng.random())) + rng.uniform(0, 1)
    return times[rng.random(len(times)) < wave.clip(0) / 2 + between(rng, 1e-5, 0.05)]


def business_hours(rng: Generator) -> Times:
    """An office with closed nights and weekends, and at times a holiday or a few stray requests."""
    times = steady(rng, between(rng, 1.5, 21) * DAY)
    day, hour = times // DAY + rng.integers(7), times % DAY / HOUR
    is_open = (hour >= rng.uniform(5, 9)) & (hour < rng.uniform(16, 23)) & (day % 7 < 5)
    is_open &= day != rng.integers(40)
    return times[is_open | (rng.random(len(times)) < rng.choice([0, 0.001, 0.01]))]


def cron(rng: Generator) -> Times:
    """A job that runs for a part of each period."""
    period = float(rng.choice([60, 300, 900, HOUR, DAY]))
    times = steady(rng, period * between(rng, 3, 100))
    return times[(times / period + rng.random()) % 1 < rng.uniform(0.03, 0.9)]


def on_and_off(rng: Generator) -> Times:
    """Bursts and pauses of exponential, lognormal or Pareto lengths."""
    count = 2 * int(between(rng, 10, 300))
    shapes = rng.exponential(1, count), rng.lognormal(0, 1, count), rng.pareto(1.5, count) + 0.3
    edges = np.cumsum(shapes[rng.integers(3)] * np.resize([5, between(rng, 2, 100)], count))
    times = steady(rng, edges[-1])
    return times[edges.searchsorted(times) % 2 == 0]


def sessions(rng: Generator) -> Times:
    """Visitors who each send several requests in a short time."""
    size = between(rng, 2, 80)
    visits = steady(rng)[:: int(size) + 1]
    times = visits.repeat(rng.geometric(1 / size, len(visits)))
    return np.sort(times + rng.exponential(between(rng, 0.2, 20), len(times)))


def uneven(rng: Generator) -> Times:
    """Independent gaps with a heavy tail."""
    return np.cumsum(rng.lognormal(-2, rng.uniform(0.5, 2.5), int(between(rng, 1_000, 20_000))))


KINDS: tuple[Callable[[Generator], Times], ...] = (
    *(steady, sparse, coarse, quiet_nights, business_hours),
    *(cron, on_and_off, sessions, uneven),
)


def silences_in(times: Times) -> list[tuple[float, float]]:
    """Return the periods that `lab.anomalies` reports."""
    log = pl.DataFrame({"start": times, "time": times + 0.001, "duration": 0.001, "outcome": "ok"})
    return lab.anomalies(log).frame.filter(metric="throughput")["start", "end"].rows()


def outage(rng: Generator, times: Times) -> tuple[float, float] | None:
    """Return a period to remove, if the log has room for one before its traffic changes much."""
    for _ in range(20):
        first = int(rng.uniform(0.15, 0.7) * len(times))
        missing = int(between(rng, 100, max(len(times) / 5, 101)))
        around = times[max(first - missing, 0) : first + 2 * missing]
        if first + 2 * missing < len(times) and first >= missing:
            start, end = times[first], times[first + missing]
            if end - start >= 20 * np.diff(around).max() > 0:
                return start, end
    return None


def main() -> None:
    """Print the false alarms and the detections for each kind of log."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--trials", type=int, default=50)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    for number, kind in enumerate(KINDS):
        alarms, found = 0, []
        for trial in range(arguments.trials):
            rng = np.random.default_rng([arguments.seed, number, trial])
            times = kind(rng)
            alarms += bool(len(times) and silences_in(times))
            if period := outage(rng, times):
                rest = times[(times <= period[0]) | (times >= period[1])]
                found.append(any(a < sum(period) / 2 < b for a, b in silences_in(rest)))
        print(
            f"{kind.__name__:15} false alarms: {alarms} of {arguments.trials}; "
            f"outages found: {sum(found)} of {len(found)}"
        )


if __name__ == "__main__":
    main()
