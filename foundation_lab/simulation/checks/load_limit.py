"""Refuses a run that an absurd arrival rate would keep from ever ending.

Neither a rate nor a length is absurd by itself. A network model may send 1e9 packets a second for a
millisecond, and a model that calls `stop` may run ``until=1e12``. So a run is refused only if a
rate is beyond that of any service, and lasts long enough for too many requests.
"""

from __future__ import annotations

import math
from contextlib import contextmanager
from numbers import Real
from typing import TYPE_CHECKING, Final

from foundation_lab.units.quantities import MOST_REQUESTS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

HIGH_RATE: Final = 1e6
"""Arrivals per second above which the length of the run is taken at its word."""


class LoadLimit:
    """The limit of one simulation.

    Attributes:
        most_requests: How many requests a workload with a high rate may send in one run.
    """

    def __init__(self) -> None:
        self.most_requests = MOST_REQUESTS
        self._end = -math.inf  # of the run in progress
        self._suspects: dict[str, Callable[[float], tuple[float, float]]] = {}

    def declare(self, workload: str, load_until: Callable[[float], tuple[float, float]]) -> None:
        """Check a workload's new load, now and at the start of each later run.

        Args:
            workload: Its name.
            load_until: Takes the end of a run. Returns the arrivals per second, and for how many
                of the remaining seconds they last.

        Raises:
            ValueError: The run in progress would need too many requests.
        """
        rate, _ = load_until(self._end)
        if rate > HIGH_RATE:
            self._suspects[workload] = load_until
            self._check(workload)

    @contextmanager
    def running_until(self, until: object) -> Iterator[None]:
        """Apply the limit to the run in the block; one that ends at an event may last for ever."""
        outer, self._end = self._end, float(until) if isinstance(until, Real) else math.inf
        try:
            for workload in self._suspects:
                self._check(workload)
            yield
        finally:
            self._end = outer

    def _check(self, workload: str) -> None:
        rate, seconds = self._suspects[workload](self._end)
        if rate > HIGH_RATE and rate * seconds > self.most_requests:
            period = "without an end time" if seconds == math.inf else f"for {seconds:g} s"
            raise ValueError(
                f"Workload {workload!r} would draw up to {rate:.3g} arrivals per second {period}, "
                f"but the limit is {self.most_requests:g} per run. Lower the peak rate or the load "
                "factor, or pass an earlier until=."
            )
