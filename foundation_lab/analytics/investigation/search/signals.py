"""What the series of a recording measure, and how much of a rise matters in each.

The thresholds of the search were chosen on labelled files; see "Incidents" in docs/evidence.md.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from foundation_lab.analytics.floats import Numbers
from foundation_lab.analytics.investigation.clues import Source


class Signal(NamedTuple):
    """A kind of series. In each, higher is worse.

    Attributes:
        name: What it measures.
        source: Where it comes from.
        factor: The smallest rise that matters, as a factor of a time or of the odds of a share.
        least_share: By how much a share must grow as well; ``None`` if the values are logarithms.
    """

    name: str
    source: Source
    factor: float
    least_share: float | None = None

    @property
    def is_noisy(self) -> bool:
        """Whether its series vary in a healthy system; most shares stay at 0 or 1."""
        return self.least_share is None and self not in GAPS

    @property
    def floor(self) -> float:
        """The logarithm of `factor`."""
        return math.log(self.factor)


FAILURES: Final = Signal("failures", "traces", 2, least_share=0.01)
"""The share of the requests that failed. Objectives commonly allow up to 1 %."""

LATENCY: Final = Signal("latency", "traces", 1.25)
"""The duration of successful requests, each relative to the median of its route."""

SILENCE: Final = Signal("silence", "traces", 5)
"""The gaps between the starts of requests, each relative to the longest gap around it. The weekend
of an office is less than five times as long as its nights."""

MIX: Final = Signal("mix", "traces", 5, least_share=0.1)
"""The share of one route in the requests. A rise is no incident, but explains other figures."""

OWN_FAILURES: Final = Signal("own failures", "traces", 5, least_share=0.05)
"""The share of the requests in which a failure began in a service, even if a retry hid it."""

OWN_TIME: Final = Signal("own time", "traces", 1.5)
"""The self time of a service, or the transit time to it, relative to that of the same operation."""

SHAPE: Final = Signal("shape", "traces", 20, least_share=0.5)
"""The share of an endpoint's visits that lack a step, or that have it."""

LOGGED_ERROR: Final = Signal("logged error", "logs", 5, least_share=0.0)
"""How often one error message is logged."""

LOG_SILENCE: Final = Signal("log silence", "logs", SILENCE.factor)
"""The gaps between the records of a log, in a recording without requests."""

ERROR_METRIC: Final = Signal("error metric", "metrics", 3)
"""Errors, restarts, and what a rate of success lacks."""

LATENCY_METRIC: Final = Signal("latency metric", "metrics", 3)
"""Durations, and the lengths of queues."""

OUTSIDE_METRIC: Final = Signal("metric of no service", "metrics", 3)
"""The latency that a client sees in its callees, and what a node measures for all its services."""

RESOURCE_METRIC: Final = Signal("resource metric", "metrics", 3)
"""The use of CPU or memory, and what is left of them."""

SEEN_BY_USERS: Final = (FAILURES, LATENCY, SILENCE)
GAPS: Final = (SILENCE, LOG_SILENCE)
NEUTRAL: Final = (SHAPE, MIX)
"""These have no worse direction: when one series falls, another rises. So only what is rare at all
other times is an episode."""


class Series(NamedTuple):
    """One signal over time. The arrays have an entry for each window that has observations.

    Attributes:
        signal: What it measures.
        service: The service that it belongs to.
        name: Its route, caller, step, message or metric; empty for a service as a whole.
        first: When the first observation began, in seconds.
        last: When the last one ended.
        counts: The number of observations.
        totals: The sum of their values.
    """

    signal: Signal
    service: str | None
    name: str
    first: Numbers
    last: Numbers
    counts: Numbers
    totals: Numbers
