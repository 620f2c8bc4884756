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
"""The least think time in seconds. Without any, a request that fails at once would be repeated
forever at the same instant."""

_STANDARD_ERRORS: Final = 3
"""The standard errors by which arrivals must find fewer requests in progress than the mean over
time. Five real recordings of closed loops had 3.5 to 6.3. Those of open arrivals had at most 2.1,
unless their spans began after a queue."""

_FEWEST_REQUESTS: Final = 50
"""With fewer requests, the statistic of that test is too far from a normal distribution."""

_RAMP: Final = 0.1
"""The share of the first requests that a second test leaves out. Load tests often start their users
one by one, and such a ramp hides the closed loop."""

_PACED_VARIATION: Final = 0.7
"""Arrivals are paced if the coefficient of variation of their gaps is below this. Paced arrivals
avoid busy moments, too, without being a closed loop. Poisson arrivals have a coefficient of 1, and
real closed loops of 20 users had over 0.9."""

_MOST_REQUESTS_PER_USER: Final = 2
"""An estimate is rejected if more than this many requests per user were ever in progress. A user
has only one, so something else has delayed the arrivals; the factor allows for a rough estimate."""

_PERIODS: Final = 5
"""The equal parts of a recording whose rates are compared. A few long parts show a ramp or a step,
and each has enough arrivals to count."""

_LEAST_RATE_RATIO: Final = 1.5
"""The ratio of the highest to the lowest rate from which the load has changed. The value is a
convention; without it, a long recording would show even a change of a few percent."""

_STANDARD_ERRORS_OF_RATES: Final = 4
"""The standard errors by which those two rates must differ. This is one more than the usual 3,
because the extremes of several parts are compared."""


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
            "waits for one at a time; pass the number of users in the load test"
        )
    think_time = (number - waiting) * seconds / len(requests)
    counts = requests.group_by("target", maintain_order=True).len()
    shares = {target: count / len(requests) for target, count in counts.iter_rows()}
    return Users(number, max(think_time, _SHORTEST_THINK_TIME), shares)


def estimate_users(requests: pl.DataFrame) -> int | None:
    """Return about how many users sent some requests, if these look like a closed loop.

    Poisson arrivals find as many requests in progress as there are on average over time (the PASTA
    property). A user finds fewer, because users who wait send nothing: with n of N users waiting,
    the rate is proportional to N - n. An arrival then finds var(n) / (N - mean(n)) fewer than the
    mean, which is solved for N.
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
            peak = int(counts.max())
            return max(number, peak) if peak <= _MOST_REQUESTS_PER_USER * number else None
    return None


def find_changing_rate(starts: Numbers, horizon: float) -> tuple[float, float] | None:
    """Return the lowest and the highest rate of some arrivals, if chance cannot explain them."""
    counts, _ = np.histogram(starts * NANO, _PERIODS, (0, horizon))
    fewest, most = counts.min(), counts.max()
    standard_error = math.sqrt(most + fewest)  # the variance of a Poisson count equals its mean
    is_clear = most - fewest > _STANDARD_ERRORS_OF_RATES * standard_error
    if not is_clear or most < _LEAST_RATE_RATIO * fewest:
        return None
    period = horizon / _PERIODS
    return fewest / period, most / period


def _is_paced(starts: Numbers) -> bool:
    """Return whether arrivals are much more regular than random ones."""
    gaps = np.diff(starts)
    return len(gaps) > 1 and bool(gaps.std() < _PACED_VARIATION * gaps.mean())
