"""What the series of a recording measure, and how much of a rise matters in each.

The figures are from the labelled files that the module `incidents` names. A threshold without one
is a judgement: a lower one would find slighter incidents, and announce more noise.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from foundation_lab.analytics.analyses.anomalies import silences
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.investigation.clues import Source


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


FAILURES: Final = Signal("failures", "traces", factor=2, least_share=0.01)
"""The share of the requests that failed. Objectives commonly allow up to 1 %."""

LATENCY: Final = Signal("latency", "traces", factor=1.25)
"""The duration of successful requests, each relative to the median of its route. With the factor
1.1 or 1.5, one incident was lost."""

SILENCE: Final = Signal("silence", "traces", silences.FACTOR)
"""The gaps between the starts of requests, each relative to the longest gap around it."""

MIX: Final = Signal("mix", "traces", factor=5, least_share=0.1)
"""The share of one route in the requests. A rise is no incident, but explains other figures."""

OWN_FAILURES: Final = Signal("own failures", "traces", factor=5, least_share=0.05)
"""The share of the requests in which a failure began in a service, even if a retry hid it. Users
may not see these failures, so the thresholds are higher than those of `FAILURES`."""

OWN_TIME: Final = Signal("own time", "traces", factor=1.5)
"""The self time of a service, or the transit time to it, relative to that of the same operation.
With the factor 1.25, seven more incidents were false, and with 2, three were lost."""

SHAPE: Final = Signal("shape", "traces", factor=20, least_share=0.5)
"""The share of an endpoint's visits that lack a step, or that have it. Shapes vary with the kind of
work, so most visits must change."""

LOGGED_ERROR: Final = Signal("logged error", "logs", factor=5, least_share=0.0)
"""How often one error message is logged."""

LOG_SILENCE: Final = Signal("log silence", "logs", SILENCE.factor)
"""The gaps between the records of a log, in a recording without requests."""

ERROR_METRIC: Final = Signal("error metric", "metrics", factor=3)
"""Errors, restarts, and what a rate of success lacks."""

LATENCY_METRIC: Final = Signal("latency metric", "metrics", factor=3)
"""Durations, and the lengths of queues. The factor 2 found three more incidents, but two more were
false; 5 lost six."""

OUTSIDE_METRIC: Final = Signal("metric of no service", "metrics", factor=3)
"""The latency that a client sees in its callees, and what a node measures for all its services. The
factor 2 found one more incident, and 5 lost three."""

RESOURCE_METRIC: Final = Signal("resource metric", "metrics", factor=3)
"""The use of CPU or memory, and what is left of them. The factor 2 found three more incidents, but
seven more were false; 5 lost two."""

SEEN_BY_USERS: Final = (FAILURES, LATENCY, SILENCE)
GAPS: Final = (SILENCE, LOG_SILENCE)
NEUTRAL: Final = (SHAPE, MIX)
"""These have no worse direction: when one series falls, another rises. So only what is rare at all
other times is an episode."""


class SignalSeries(NamedTuple):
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
