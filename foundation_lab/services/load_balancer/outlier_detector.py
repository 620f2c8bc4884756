"""Outlier detection: ejects hosts that fail more often than the others from rotation for a time.

Rules and defaults are those of Envoy:
https://www.envoyproxy.io/docs/envoy/latest/intro/arch_overview/upstream/outlier
"""

from __future__ import annotations

import math
from itertools import count
from typing import TYPE_CHECKING, Any, ClassVar, Protocol

from foundation_lab.errors import UnknownName
from foundation_lab.services.policy import Classifier, classifier
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.telemetry import events
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import (
    Positive,
    PositiveSeconds,
    Share,
    Whole,
    converts_arguments,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable, Mapping

    from foundation_lab.simulation.engine import Simulation


class Watcher(Protocol):
    """A callback for every change of the rotation."""

    def __call__(self, host: str, *, in_rotation: bool) -> object:
        """Handle the ejection of a host or its return to rotation."""


class OutlierDetector(Service):
    """An outlier detector, which ejects failing hosts from rotation and readmits them later.

    Its periodic sweeps repeat forever, so the run needs an end time.

    It draws no random numbers.

    - The count of consecutive failures is reset after a success, and whenever the host is ejected
      or readmitted. Calls to an ejected host are counted, but do not eject it again.
    - A success rate is too low if it is below the mean minus `stdev_factor` times the population
      standard deviation. `max_ejected` is rounded down to whole hosts.
    - An ejection lasts the base time multiplied by the host's ejection count, up to the maximum
      time. Each sweep lowers the count by 1 if the host was in rotation for the whole interval. The
      count stops growing once the product is one base time above the maximum (at 11 by default). A
      host at this cap is still ejected for the maximum time after one or two full intervals in
      rotation.
    - Each sweep readmits the ejected hosts that are due, compares the success rates of all hosts in
      rotation, clears the call counts, ejects outliers in the order of `hosts`, and finally lowers
      the ejection counts.
    - While the detector is down, it counts nothing and readmits no hosts, but `call` still passes
      calls through.

    Differences from Envoy's ``outlier_detection_impl.cc``:

    - Outliers are always ejected, up to `max_ejected`, rather than with a configurable probability.
    - If `base_ejection_time` is above 300 s, `max_ejection_time` must be raised, too. Envoy raises
      it automatically.

    Args:
        sim: The simulation.
        name: Name of the detector, recorded as `service_id` in its events.
        hosts: Names of the hosts. Use `add` and `remove` to change them later. A `LoadBalancer`
            that uses this detector does so automatically.
        consecutive_failures: Number of consecutive failures that eject a host.
        interval: Seconds between detection sweeps. Each sweep compares the hosts' success rates and
            readmits hosts whose ejection has expired.
        base_ejection_time: Minimum duration of the first ejection in seconds.
        max_ejection_time: Maximum duration of an ejection in seconds, plus the wait for the next
            sweep.
        max_ejected: Maximum fraction of hosts that can be ejected, from 0 to 1. At the default,
            none of fewer than ten hosts is ever ejected.
        always_eject_one_host: Whether one host can be ejected even if that exceeds `max_ejected`.
        stdev_factor: A host is an outlier if its success rate is more than this many standard
            deviations below the mean.
        minimum_hosts: Success rates are compared only if at least this many hosts had
            `request_volume` calls or more.
        request_volume: Minimum number of calls per interval for a host to be compared.
        failure_on: Errors that count as failures, as exception types or a predicate that takes the
            exception. Defaults to `Simulation.failures`. Calls that raise other errors are not
            counted.

    Examples:
        >>> from foundation_lab import OutlierDetector, Simulation
        >>> sim = Simulation(seed=1)
        >>> detector = OutlierDetector(sim, "web", ["a", "b", "c"], max_ejected=0.5)
        >>> for _ in range(5):
        ...     detector.observe("b", failed=True)
        >>> detector.in_rotation()
        ['a', 'c']
        >>> sim.run(until=31)
        >>> detector.in_rotation()
        ['a', 'b', 'c']
    """

    kind: ClassVar[str] = "outlier_detector"
    Ejected = events.outlier_detector.Ejected
    Spared = events.outlier_detector.Spared
    Returned = events.outlier_detector.Returned

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        hosts: Iterable[str] = (),
        *,
        consecutive_failures: Whole = 5,
        interval: PositiveSeconds = 10.0,
        base_ejection_time: PositiveSeconds = 30.0,
        max_ejection_time: PositiveSeconds = 300.0,
        max_ejected: Share = 0.1,
        always_eject_one_host: bool = False,
        stdev_factor: Positive = 1.9,
        minimum_hosts: Whole = 5,
        request_volume: Whole = 100,
        failure_on: Classifier | None = None,
    ) -> None:
        names = tuple(hosts)
        if len(set(names)) < len(names):
            raise ValueError(f"hosts={names!r} contains duplicates. List each host only once.")
        self.consecutive_failures = consecutive_failures
        self.interval = interval
        self.base_ejection_time = base_ejection_time
        self.max_ejection_time = max_ejection_time
        if max_ejection_time < base_ejection_time:
            raise ValueError(
                f"max_ejection_time={max_ejection_time!r} must be at least "
                f"base_ejection_time={base_ejection_time!r}."
            )
        self.max_ejected = max_ejected
        self.always_eject_one_host = always_eject_one_host
        self._stdev_factor = stdev_factor
        self._minimum_hosts = minimum_hosts
        self._request_volume = request_volume
        self._is_failure = classifier("failure_on", failure_on, default=sim.failures)
        self._records = {host: HostRecord() for host in names}
        self._watchers: list[Watcher] = []
        self._allowed = 0
        super().__init__(sim, name)
        sim.process(self._sweeps(), name=f"{name}.sweeps", daemon=True)

    def call(self, host: str, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn` and count the outcome for a host (``yield from``).

        Calls to ejected hosts are allowed, because a balancer may have no other host.

        Returns:
            The result of `fn`.

        Raises:
            UnknownName: There is no such host.
        """
        record = self._record_of(host)
        try:
            result = yield from invoke(fn)
        except BaseException as error:
            if self._is_failure(error) and self._knows(host, record):
                self.observe(host, failed=True)
            raise
        if self._knows(host, record):  # the host may have been removed during the call
            self.observe(host, failed=False)
        return result

    @property
    def hosts(self) -> tuple[str, ...]:
        """The names of the hosts, in the order in which they were added."""
        return tuple(self._records)

    @property
    def most_ejected(self) -> int:
        """Maximum number of hosts out of rotation at the same time."""
        within_share = math.floor(self.max_ejected * len(self._records) + 1e-9)
        return max(within_share, 1) if self.always_eject_one_host else within_share

    def add(self, host: str) -> None:
        """Add a host, with no calls counted yet.

        Raises:
            ValueError: The detector has a host of this name.
        """
        if host in self._records:
            raise ValueError(f"Host {host!r} is already being monitored. Add each host only once.")
        self._records[host] = HostRecord()

    def remove(self, host: str) -> None:
        """Remove a host and its counts.

        Raises:
            UnknownName: There is no such host.
        """
        self._record_of(host)
        del self._records[host]

    def watch(self, call: Watcher) -> None:
        """Register a callback for ejections and returns of hosts."""
        self._watchers.append(call)

    def observe(self, host: str, *, failed: bool) -> None:
        """Count a completed call; eject the host after `consecutive_failures` failures in a row.

        Raises:
            UnknownName: There is no such host.
        """
        record = self._record_of(host)
        if not self.up:
            return
        record.count(failed=failed)
        if record.failures_in_a_row == self.consecutive_failures:
            record.failures_in_a_row = 0
            self._eject(host, f"{self.consecutive_failures} failures in a row")

    def in_rotation(self) -> list[str]:
        """Return the names of the hosts in rotation, in the order in which they were added."""
        return [host for host, record in self._records.items() if record.ejected_at is None]

    def ejected(self) -> list[str]:
        """Return the names of the ejected hosts, in the order in which they were added."""
        return [host for host, record in self._records.items() if record.ejected_at is not None]

    def sweep(self) -> None:
        """Readmit hosts whose ejection has expired, compare success rates, start a new interval."""
        now = self.sim.now
        for host, record in list(self._records.items()):
            since = record.ejected_at
            over = since is not None and reached(since + self._time(record), now)
            if since is not None and over and self._knows(host, record):
                self._return(host, record, now - since)
        rotating = {host: self._records[host] for host in self.in_rotation()}
        counts = {host: (record.calls, record.successes) for host, record in rotating.items()}
        low, limit = low_success_rates(
            counts,
            factor=self._stdev_factor,
            minimum_hosts=self._minimum_hosts,
            request_volume=self._request_volume,
        )
        for record in self._records.values():
            record.forget_interval()
        for host in low:
            if not self._knows(host, rotating[host]):
                continue
            calls, successes = counts[host]
            self._eject(host, f"success rate {successes / calls:.3g} below {limit:.3g}")
        for record in self._records.values():
            since = record.returned_at
            if (
                record.ejected_at is None
                and since is not None
                and reached(since + self.interval, now)
            ):
                record.multiplier = max(0, record.multiplier - 1)

    def health(self) -> Health:
        """Return unhealthy if the detector is down, degraded if a host is ejected."""
        if not self.up:
            return Health.UNHEALTHY
        return Health.DEGRADED if self.ejected() else Health.HEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {"hosts": len(self.hosts), "ejected": len(self.ejected())}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        out = len(self.ejected())
        allowed = max(self.most_ejected, self._allowed)  # hosts may have been removed since
        return [f"{out} hosts ejected, {allowed} may be"] * (out > allowed)

    def on_restart(self) -> None:
        """Reset all counts and return all hosts to rotation."""
        returned = self.ejected()
        self._records = {host: HostRecord() for host in self._records}
        for host in returned:
            self._tell(host, in_rotation=True)

    # -- private -------------------------------------------------------------------------------

    def _record_of(self, host: str) -> HostRecord:
        record = self._records.get(host)
        if record is None:
            raise UnknownName.among("host", host, self.hosts)
        return record

    def _knows(self, host: str, record: HostRecord) -> bool:
        """Return whether the record is still that of the host; event handlers may replace it."""
        return self._records.get(host) is record

    def _time(self, record: HostRecord) -> float:
        return min(self.max_ejection_time, self.base_ejection_time * record.multiplier)

    def _eject(self, host: str, reason: str) -> None:
        record, out = self._records[host], len(self.ejected())
        if record.ejected_at is not None:
            return
        if out >= self.most_ejected:
            self._emit(events.outlier_detector.Spared(self.name, host, reason, out))
            return
        record.ejected_at = self.sim.now
        if record.multiplier * self.base_ejection_time < (
            self.max_ejection_time + self.base_ejection_time
        ):
            record.multiplier += 1
        time = self._time(record)
        self._allowed = self.most_ejected
        self._emit(events.outlier_detector.Ejected(self.name, host, reason, time, out + 1))
        if self._knows(host, record) and record.ejected_at is not None:
            self._tell(host, in_rotation=False)

    def _return(self, host: str, record: HostRecord, out_for: float) -> None:
        record.ejected_at, record.returned_at = None, self.sim.now
        record.failures_in_a_row = 0
        out = len(self.ejected())
        self._emit(events.outlier_detector.Returned(self.name, host, out_for, out))
        if host not in self.ejected():  # an event handler may have ejected the host again
            self._tell(host, in_rotation=True)

    def _tell(self, host: str, *, in_rotation: bool) -> None:
        for call in list(self._watchers):
            call(host, in_rotation=in_rotation)

    def _sweeps(self) -> Generator[Any, Any, None]:
        began = self.sim.now
        for number in count(1):
            yield self.sim.at(began + number * self.interval)  # adding up intervals would drift
            if self.up:
                self.sweep()


# -- Ejection rules --------------------------------------------------------------------------------


class HostRecord:
    """Call counts and ejection state of one host."""

    def __init__(self) -> None:
        self.failures_in_a_row = 0
        self.calls = 0
        self.successes = 0
        self.ejected_at: float | None = None
        self.returned_at: float | None = None
        self.multiplier = 0

    def count(self, *, failed: bool) -> None:
        """Count a completed call."""
        self.failures_in_a_row = self.failures_in_a_row + 1 if failed else 0
        self.calls += 1
        self.successes += not failed

    def forget_interval(self) -> None:
        """Reset the counts of the interval."""
        self.calls = self.successes = 0


def low_success_rates(
    counts: Mapping[str, tuple[int, int]],
    *,
    factor: float = 1.9,
    minimum_hosts: int = 5,
    request_volume: int = 100,
) -> tuple[list[str], float]:
    """Return the hosts whose success rate is too low, and the limit.

    The limit is the mean of the success rates minus `factor` times their population standard
    deviation.

    `counts` has the numbers of completed and of successful calls of each host. Only hosts with at
    least `request_volume` calls count; if they are fewer than `minimum_hosts`, the limit is -1.

    Examples:
        >>> counts = {"a": (100, 50), "b": (100, 100), "c": (100, 100)}
        >>> counts |= {"d": (100, 100), "e": (100, 100)}
        >>> hosts, limit = low_success_rates(counts)
        >>> hosts, round(limit, 6)  # 0.9 - 1.9 * 0.2
        (['a'], 0.52)
    """
    rates = {
        host: good / calls
        for host, (calls, good) in counts.items()
        if calls and calls >= request_volume
    }
    if not rates or len(rates) < minimum_hosts:
        return [], -1.0
    mean = math.fsum(rates.values()) / len(rates)
    variance = math.fsum((rate - mean) ** 2 for rate in rates.values()) / len(rates)
    limit = mean - factor * math.sqrt(variance)
    return [host for host, rate in rates.items() if rate < limit], limit
