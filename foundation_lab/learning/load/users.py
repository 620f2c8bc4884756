"""The users of a load test, each of whom waits for a response, thinks, and sends the next request.

Such a *closed loop* slows down with the system, so its queues stay short. The user of `learn` gives
the number of users. The traces only hint at it, which is enough for a caution.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.errors import InvalidRecording
from foundation_lab.recording.traces.requests import NANO

if TYPE_CHECKING:
    import polars as pl

    from foundation_lab.learning.limits.ceilings import Numbers

_SHORTEST_THINK_TIME: Final = 1e-4
"""Seconds. Without any, a request that fails at once would be repeated forever."""

_STANDARD_ERRORS: Final = 3
"""How clearly arrivals must avoid busy moments. Five real recordings of closed loops had 3.5 to
6.3; those of open arrivals had at most 2.1, unless their spans began after a queue."""

_FEWEST_REQUESTS: Final = 50
"""Fewer requests do not make that statistic nearly normal."""

_RAMP: Final = 0.1
"""The share of the requests at the start that may belong to a ramp, which hides a closed loop."""

_PACED: Final = 0.7
"""Arrivals are paced if their gaps vary by less than this share of the mean. They then avoid busy
moments, too. Random arrivals have 1, and real closed loops of 20 users had over 0.9."""

_PERIODS: Final = 5
_OTHER_RATE: Final = 1.5
"""The load has changed if its rate differs by this factor between two of so many periods."""


class Users(NamedTuple):
    """A closed loop.

    Attributes:
        number: The number of users.
        think_time: The mean seconds from a response to the user's next request.
        shares: The share of the requests that go to each target.
    """

    number: int
    think_time: float
    shares: dict[str, float]

    def describe_workload(self, target: str) -> dict[str, Any]:
        """Return the keys of the workload, which calls a target."""
        return {
            "kind": "closed_loop",
            "users": self.number,
            "think_time": {"kind": "exponential", "mean": self.think_time},
            "think_first": True,
            "call": [target],
        }

    def describe_choice(self) -> dict[str, Any]:
        """Return the keys of a server whose endpoint `visit` chooses among the targets."""
        choices = [{"weight": share, "steps": target} for target, share in self.shares.items()]
        return {"kind": "server", "workers": None, "endpoints": {"visit": [{"choose": choices}]}}


def fit_users(number: int, requests: pl.DataFrame, seconds: float) -> Users:
    """Return the loop in which a number of users send some requests within some seconds.

    The think time follows from Little's law: those who do not wait for a response are thinking.

    Raises:
        InvalidRecording: So few users cannot have sent the requests.
    """
    if requests.is_empty():
        message = "the traces have only messages, and no requests of users; leave out users"
        raise InvalidRecording(message)
    lengths = (requests["end"] - requests["start"]).to_numpy()
    waiting = float(lengths.sum(dtype=float)) * NANO / seconds
    if round(waiting) > number:
        raise InvalidRecording(
            f"users={number}, but {waiting:.1f} requests were in progress on average, and a user "
            "waits for one at a time; give the number of users of the load test"
        )
    think_time = (number - waiting) * seconds / len(requests)
    counts = requests.group_by("target", maintain_order=True).len()
    shares = {target: count / len(requests) for target, count in counts.iter_rows()}
    return Users(number, max(think_time, _SHORTEST_THINK_TIME), shares)


def estimate_users(requests: pl.DataFrame) -> int | None:
    """Return about how many users sent some requests, if these look like a closed loop.

    Independent arrivals find as many requests in progress as there are on average over time. A
    user finds fewer, because users who wait send nothing: with n of N users waiting, the rate is
    proportional to N - n. An arrival then finds var(n) / (N - mean(n)) fewer than the mean.
    """
    if len(requests) < _FEWEST_REQUESTS:
        return None
    starts, ends = (np.sort(requests[name].to_numpy()) for name in ("start", "end"))
    busiest = requests["target"].mode().min()
    if _is_paced(starts) or _is_paced(np.sort(requests.filter(target=busiest)["start"].to_numpy())):
        return None

    def in_progress(times: Numbers, side: Any) -> Numbers:
        return np.asarray(np.searchsorted(starts, times, side) - np.searchsorted(ends, times, side))

    for first in (0, int(_RAMP * len(starts))):
        arrivals = starts[first:]
        changes = np.sort(np.append(arrivals, ends.clip(arrivals[0], arrivals[-1])))
        counts, lengths = in_progress(changes[:-1], "right"), np.diff(changes)
        if not lengths.any():
            return None
        mean = np.average(counts, weights=lengths)
        variance = np.average((counts - mean) ** 2, weights=lengths)
        fewer = mean - in_progress(arrivals, "left").mean()
        if variance and fewer > _STANDARD_ERRORS * math.sqrt(variance / len(arrivals)):
            number = round(mean + variance / fewer)
            # Far more requests at once than users show that something else delayed the arrivals.
            return max(number, int(counts.max())) if counts.max() <= 2 * number else None
    return None


def find_changing_rate(starts: Numbers, horizon: float) -> tuple[float, float] | None:
    """Return the lowest and the highest rate of some arrivals, if chance cannot explain them."""
    counts, _ = np.histogram(starts * NANO, _PERIODS, (0, horizon))
    fewest, most = counts.min(), counts.max()
    is_clear = most - fewest > (_STANDARD_ERRORS + 1) * math.sqrt(most + fewest)
    if not is_clear or most < _OTHER_RATE * fewest:
        return None
    period = horizon / _PERIODS
    return fewest / period, most / period


def _is_paced(starts: Numbers) -> bool:
    gaps = np.diff(starts)
    return len(gaps) > 1 and bool(gaps.std() < _PACED * gaps.mean())
