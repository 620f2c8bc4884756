"""The interval that results report for a percentile, which also covers near saturation.

A busy queue produces its slow requests in rare, long bursts. Five runs that all missed the worst
bursts agree with each other, so `intervals.percentile` is narrow and too low, and it can never
exceed the largest value seen. Decisions that were tuned with that interval keep using it.

Here, the upper end is raised in two steps. Take 20,000 requests, with 200 beyond p99:

1. If the runs' shares of that tail vary 50 times as much as independent values would, the tail is
   worth 4 observations, and 2 after allowing for the few degrees of freedom of five runs. The exact
   binomial interval of such a count says that as little as 0.12 % may lie beyond the estimate, or
   far more (Korn and Graubard, 1998).
2. The true p99 could be as far above the estimate as that share is below 1 %, on a logarithmic
   scale. The data may not reach so far, so the tail is continued as an exponential one.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.aggregates import intervals

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.aggregates.sketch import Sample

_LEAST_QUANTILE: Final = 0.9

_ENOUGH: Final = 10
"""A tail with this many independent observations keeps its usual interval."""

_LEAST_OBSERVATIONS: Final = 0.3
"""Below this count, the lower bound of the share falls so steeply that any width would result."""


def reported_percentile(
    samples: Sequence[Sample], q: float, confidence: float
) -> intervals.Interval:
    """Return `intervals.percentile`, with a higher upper end if its tail is mostly a few bursts."""
    from scipy.special import betaincinv, stdtrit  # noqa: PLC0415  (heavy)

    usual = intervals.percentile(samples, q, confidence)
    if usual.estimate is None or usual.high is None or q < _LEAST_QUANTILE:
        return usual
    # Runs that all missed the tail hide its clustering, so also ask a tail that they all reach.
    merged, tail = intervals.Merged(samples), 1 - q
    wider = min(10 * tail, 0.5)
    count, clustering = merged.total.sum(), max(map(merged.design_effect, (tail, wider)))
    if clustering <= 1 or count * tail / clustering >= _ENOUGH or math.isinf(usual.high):
        return usual

    level = (1 + confidence) / 2
    effective = (
        count / clustering * (stdtrit(count - 1, level) / stdtrit(len(samples) - 1, level)) ** 2
    )
    observations = max(effective * tail, _LEAST_OBSERVATIONS)
    least_share = float(betaincinv(observations, max(effective - observations, 0) + 1, 1 - level))
    scale = (usual.estimate - merged.quantile(1 - wider)) / math.log(wider / tail)
    continued = usual.estimate + scale * math.log(tail / least_share)
    return usual._replace(high=max(usual.high, merged.quantile(1 - least_share), continued))
