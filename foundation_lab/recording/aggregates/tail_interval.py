"""The interval of a percentile, for display and for decisions. It also covers near saturation.

Take five runs of 4,000 requests through an M/M/1 queue, at 100 requests per second and 90 %
utilisation. Theory gives a p99 of 414 ms. One unlucky set of seeds estimates 296 ms, with a 95 %
interval of 233 to 347 ms, and its slowest request takes only 400 ms.

A busy queue produces its slow requests in rare, long bursts. Five runs that all missed the worst
bursts agree with each other, so `intervals.percentile` is narrow and too low, and it can never
exceed the largest value seen.

Here, the upper end is raised in two steps, to 440 ms in the example:

1. Count what the *tail*, the 200 requests beyond p99, is worth as independent observations. The
   *clustering*, or design effect, is how many times as much the runs' shares of a tail vary as they
   would with independent values. The exact binomial interval of the reduced count then gives the
   smallest plausible share of the tail (Korn and Graubard, 1998).
2. Convert that share back to a latency. The data may not reach so far, so the tail is continued as
   an exponential one. That is exact for this queue, and approximates many others near saturation. A
   heavier tail can still exceed it.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.aggregates import intervals

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.recording.aggregates.sketch import Sample

_LEAST_QUANTILE: Final = 0.9

_CHANCE: Final = 0.05
"""The significance level of the test for bursts. Without bursts, the usual interval stays."""

_ENOUGH: Final = 10
"""A tail with this many independent observations keeps its usual interval."""

_LEAST_OBSERVATIONS: Final = 0.3
"""Below this count, the lower bound of the share falls so steeply that any width would result."""


def reported_percentile(
    samples: Sequence[Sample], q: float, confidence: float
) -> intervals.IntervalEstimate:
    """Return `intervals.percentile`, with a higher upper end if its tail is mostly a few bursts."""
    from scipy.special import betaincinv, chdtri, stdtrit  # noqa: PLC0415  (heavy)

    usual = intervals.percentile(samples, q, confidence)
    if usual.estimate is None or usual.high is None or q < _LEAST_QUANTILE:
        return usual
    # Runs that all missed the tail hide its clustering, so also ask a tail that they all reach.
    # The example's runs have 25, 21, 117, 1 and 34 requests beyond the estimate, a clustering of
    # 49. Beyond p90 it is 70, and the larger value counts.
    merged, tail = intervals.Merged(samples), 1 - q
    wider = min(10 * tail, 0.5)
    count, clustering = merged.total.sum(), max(map(merged.design_effect, (tail, wider)))
    # Independent values reach a clustering of 2.4 in five runs by chance, by the chi-squared law.
    freedom = len(samples) - 1
    is_bursty = clustering > chdtri(freedom, _CHANCE) / freedom
    # The tail is worth 200 / 70, or about 3 observations: too few to trust the usual interval.
    if not is_bursty or count * tail / clustering >= _ENOUGH or math.isinf(usual.high):
        return usual

    level = (1 + confidence) / 2
    # The clustering is itself estimated from only five runs. The squared ratio of the t quantiles,
    # (1.96 / 2.78) ** 2, pays for that by halving the count. So 20,000 requests are worth 143, of
    # which 1.43 are in the tail.
    effective = count / clustering * (stdtrit(count - 1, level) / stdtrit(freedom, level)) ** 2
    observations = max(effective * tail, _LEAST_OBSERVATIONS)
    # This is the Clopper-Pearson lower bound, in its beta form, which accepts fractional counts.
    # With 1.43 of 143, it is 0.065 %. So what is really the p99 may lie as far out as the p99.935
    # of these runs.
    least_share = float(betaincinv(observations, max(effective - observations, 0) + 1, 1 - level))
    # In an exponential tail, each further `scale` of latency divides the share by e. The share
    # falls tenfold from p90 (174 ms) to p99 (296 ms), so `scale` is 122 ms / ln(10) = 53 ms. Going
    # on from 1 % to 0.065 % takes 2.73 such steps, which leads to 440 ms.
    scale = (usual.estimate - merged.quantile(1 - wider)) / math.log(wider / tail)
    continued = usual.estimate + scale * math.log(tail / least_share)
    # The observed p99.935, here 361 ms, takes over if the data have a heavier tail than the fit.
    # The lower end stays, because missing the bursts only makes an estimate too low.
    return usual._replace(high=max(usual.high, merged.quantile(1 - least_share), continued))
