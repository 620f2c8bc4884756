"""Runs of queues whose true figures are known, for `calibration.py`.

The requests are computed without the engine, so that thousands of runs take seconds. Each kind of
queue is a function of a random generator and of a factor for each request's service time, by which
an effect is planted. A steady kind begins in its steady state, so the empty start misleads nothing.
"""

import heapq
from collections.abc import Callable
from functools import cache, partial
from typing import NamedTuple

import numpy as np
import polars as pl
from numpy.random import Generator

SERVICE = 0.01  # the mean service time in seconds
QUANTILES = {"p50": 0.5, "p95": 0.95, "p99": 0.99}

_BURN_IN = 2_000  # requests before a steady run
_AFTERMATH = 200  # requests after a run, which its last retries compete with
_LONG_RUN = 1_000_000  # requests whose figures count as true where theory gives none


class Requests(NamedTuple):
    starts: np.ndarray
    durations: np.ndarray
    has_failed: np.ndarray | bool = False


# -- Kinds of queues -------------------------------------------------------------------------------


def one_server(chance: Generator, factors: np.ndarray, load: float) -> Requests:
    starts = _arrivals(chance, np.full(len(factors), load))
    return Requests(starts, _in_one_queue(starts, _work(chance, factors)))


def eight_servers(chance: Generator, factors: np.ndarray) -> Requests:
    """A load of 90 %."""
    starts = _arrivals(chance, np.full(len(factors), 8 * 0.9))
    free_at, ends = [0.0] * 8, []
    for start, work in zip(starts.tolist(), _work(chance, factors).tolist(), strict=True):
        ends.append(max(start, free_at[0]) + work)
        heapq.heapreplace(free_at, ends[-1])
    return Requests(starts, np.array(ends) - starts)


def heavy_tail(chance: Generator, factors: np.ndarray) -> Requests:
    """A load of 60 %, with log-normal service times."""
    sigma = 1.5
    starts = _arrivals(chance, np.full(len(factors), 0.6))
    work = SERVICE * factors * chance.lognormal(-(sigma**2) / 2, sigma, len(factors))
    return Requests(starts, _in_one_queue(starts, work))


def bursts(chance: Generator, factors: np.ndarray) -> Requests:
    """A load of 40 %, with bursts of about 100 requests at 130 %."""
    is_burst = _phases(chance, len(factors), usual=300, unusual=100)
    starts = _arrivals(chance, np.where(is_burst, 1.3, 0.4))
    return Requests(starts, _in_one_queue(starts, _work(chance, factors)))


def closed_loop(chance: Generator, factors: np.ndarray) -> Requests:
    """Thirty users, who think for thirty service times; the server is 87 % busy."""
    users = 30
    ready_at = sorted(chance.exponential(users * SERVICE, users))
    pauses = chance.exponential(users * SERVICE, len(factors))
    free_at, starts, ends = 0.0, [], []
    for work, pause in zip(_work(chance, factors).tolist(), pauses.tolist(), strict=True):
        starts.append(ready_at[0])
        free_at = max(free_at, ready_at[0]) + work
        ends.append(free_at)
        heapq.heapreplace(ready_at, free_at + pause)
    return Requests(np.array(starts), np.array(ends) - starts)


def retries(chance: Generator, factors: np.ndarray) -> Requests:
    """A third of the attempts fail, and queue again after five service times."""
    starts = _arrivals(chance, np.full(len(factors), 0.5))
    attempts = chance.geometric(2 / 3, len(factors))
    work = iter(chance.exponential(SERVICE, attempts.sum()).tolist())
    left, slowness = attempts.tolist(), factors.tolist()
    due = [(start, number) for number, start in enumerate(starts.tolist())]  # sorted, so a heap
    free_at, ends = 0.0, np.zeros(len(factors))
    while due:
        time, number = heapq.heappop(due)
        ends[number] = free_at = max(free_at, time) + next(work) * slowness[number]
        left[number] -= 1
        if left[number]:
            heapq.heappush(due, (free_at + 5 * SERVICE, number))
    return Requests(starts, ends - starts)


def clumps(chance: Generator, factors: np.ndarray) -> Requests:
    """A load of 30 %; about 20 requests in every 1,000 time out together."""
    starts, durations, _ = one_server(chance, factors, load=0.3)
    has_failed = _phases(chance, len(factors), usual=980, unusual=20)
    return Requests(starts, durations + has_failed * 30 * SERVICE, has_failed)


def daily_cycle(chance: Generator, factors: np.ndarray) -> Requests:
    """The load swings from 30 to 90 %, and a day has 1,000 requests."""
    days = np.arange(len(factors)) / 1000 + chance.random()
    starts = _arrivals(chance, 0.6 + 0.3 * np.sin(2 * np.pi * days))
    return Requests(starts, _in_one_queue(starts, _work(chance, factors)))


def warm_up(chance: Generator, factors: np.ndarray) -> Requests:
    """A load of 70 %; a cold cache triples the first service times."""
    coldness = np.exp(-np.arange(len(factors)) / 100)
    return one_server(chance, factors * (1 + 2 * coldness), load=0.7)


def _arrivals(chance: Generator, loads: np.ndarray) -> np.ndarray:
    return np.cumsum(chance.exponential(SERVICE / loads))


def _work(chance: Generator, factors: np.ndarray) -> np.ndarray:
    return chance.exponential(SERVICE * factors)


def _in_one_queue(starts: np.ndarray, work: np.ndarray) -> np.ndarray:
    """Return the durations at a single server, by Lindley's recursion."""
    walk = np.append(0.0, np.cumsum(work[:-1] - np.diff(starts)))
    return walk - np.minimum.accumulate(walk) + work


def _phases(chance: Generator, count: int, usual: int, unusual: int) -> np.ndarray:
    """Return which requests are in an unusual phase, given the mean lengths of the phases."""
    rounds = 4 * count // (usual + unusual) + 20
    lengths = chance.geometric([1 / usual, 1 / unusual], (rounds, 2)).ravel()
    return np.repeat(np.arange(len(lengths)) % 2 == 1, lengths)[:count]


# -- Runs and their truth --------------------------------------------------------------------------


class Kind(NamedTuple):
    """A kind of queue.

    Attributes:
        generate: Returns its `Requests`.
        course: "steady", "cycle", "warm-up" or "overload".
        load: That of an M/M/1 queue, whose figures follow from theory.
        has_episodes: Whether it has periods that one may or may not call unusual.
    """

    generate: Callable[..., Requests]
    course: str = "steady"
    load: float | None = None
    has_episodes: bool = False

    @property
    def is_level(self) -> bool:
        """Whether its figures are the same in the long run, wherever a run begins."""
        return self.course in {"steady", "cycle"}


def _mm1(load: float) -> Kind:
    return Kind(partial(one_server, load=load), "steady" if load < 1 else "overload", load)


KINDS = {
    "mm1_50": _mm1(0.5),
    "mm1_80": _mm1(0.8),
    "mm1_90": _mm1(0.9),
    "mm8_90": Kind(eight_servers),
    "heavy_tail": Kind(heavy_tail),
    "bursts": Kind(bursts, has_episodes=True),
    "closed_loop": Kind(closed_loop),
    "retries": Kind(retries),
    "clumps": Kind(clumps, has_episodes=True),
    "daily_cycle": Kind(daily_cycle, "cycle"),
    "warm_up": Kind(warm_up, "warm-up", load=0.7),
    "overload_110": _mm1(1.1),
    "overload_150": _mm1(1.5),
}

EFFECTS = {  # the factor of the service time, by the share of the run that has passed
    None: np.ones_like,
    "slower": lambda passed: np.full_like(passed, 1.2),
    "ramp": lambda passed: 1 + 0.4 * passed,
    "step": lambda passed: np.where(passed < 0.5, 1, 1.5),
    "incident": lambda passed: np.where((passed >= 0.4) & (passed < 0.5), 3.0, 1),
}


def run(kind: Kind, chance: Generator, count: int, effect: str | None = None) -> pl.DataFrame:
    """Return the requests of one run, with the main columns of `recording.requests`."""
    before = _BURN_IN if kind.is_level else 0
    factors = np.pad(EFFECTS[effect](np.arange(count) / count), (before, _AFTERMATH), mode="edge")
    starts, durations, has_failed = kind.generate(chance, factors)
    starts = starts - starts[before]
    rows = pl.DataFrame(
        {
            "start": starts,
            "time": starts + durations,
            "duration": durations,
            "outcome": np.where(np.broadcast_to(has_failed, len(starts)), "error", "ok"),
        }
    )
    return rows.slice(before, count).sort("time").with_columns(sequence=pl.int_range(count))


@cache
def truth(kind: Kind) -> dict[str, float]:
    """Return the percentiles and the slope of the durations in the long run."""
    if kind.course == "overload":  # the slope is per second of the requests' ends
        return {"slope": 1 - 1 / kind.load}
    if kind.load is not None:  # the durations of M/M/1 are exponential
        mean = SERVICE / (1 - kind.load)
        percentiles = [-mean * np.log(1 - level) for level in QUANTILES.values()]
    else:
        chance = np.random.default_rng(0)
        runs = [kind.generate(chance, np.ones(_LONG_RUN)) for _ in range(3)]
        durations = np.concatenate([requests.durations[_BURN_IN:] for requests in runs])
        percentiles = np.quantile(durations, list(QUANTILES.values()))
    return {"slope": 0.0, **dict(zip(QUANTILES, percentiles, strict=True))}
