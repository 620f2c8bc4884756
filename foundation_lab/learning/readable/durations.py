"""Recorded durations as a number, or as the fewest quantiles that describe them.

The search starts with a few quantiles, and adds the one that lowers the error most until the error
is small. A change must keep the mean: in a busy service, 1 % more work makes the waits up to 10 %
longer.
"""

from __future__ import annotations

from functools import cache
from statistics import NormalDist
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.distributions.percentiles import LEVELS, quantiles
from foundation_lab.recording.traces.requests import NANO

if TYPE_CHECKING:
    from foundation_lab.learning.limits.ceilings import Numbers

_TOLERANCE: Final = 0.025
"""The accepted distance between model and sample, as a share of the mean. It is a quarter of the
10 % within which a model should reproduce latencies."""

_LEAST_GAIN: Final = 0.95
"""A quantile is added only if it lowers the error to this share; otherwise it fits only noise."""

_SHOWS_P99: Final = 500
"""From this size on, a sample has five values above its p99."""

_DIGITS: Final = 8
"""Quantiles are rounded to 10 ns, so that times which differ only by rounding become equal."""

_MEAN_WEIGHT: Final = 2
"""The extra weight of errors that do not cancel out, since the mean decides the utilisation."""

_TAIL_START: Final = 0.98
"""The slowest 2 % decide how long a fan-out to dozens of callees takes."""

_TAIL_DISCOUNT: Final = 10
"""The worst error in the tail counts a tenth, because a sample shows its tail only roughly."""

_FEWEST_BEYOND: Final = 20
_LEAST_SHARE_BEYOND: Final = 0.001
"""A quantile of the tail is compared only with this many values, and this share, above it."""

# Model and sample are compared in 59 slices: equal ones up to p90, then ever thinner ones.
_BODY_EDGES: Final = np.linspace(0, 0.9, 31)[:-1]
_TAIL_EDGES: Final = 1 - np.geomspace(0.1, 1e-4, 30)
_EDGES: Final = np.concatenate([_BODY_EDGES, _TAIL_EDGES])
_WIDTHS: Final = np.diff(_EDGES)
_SHARES: Final = (_EDGES[1:] + _EDGES[:-1]) / 2
_SCORES: Final = [NormalDist().inv_cdf(share) for share in _SHARES]


def describe_durations(nanoseconds: Numbers, negligible: float = 0.0) -> float | dict[str, Any]:
    """Return the value in a scenario file that stands for a sample.

    It is the mean if the standard deviation is at most `negligible` nanoseconds.

    >>> describe_durations(np.full(9, 2e6))
    0.002
    """
    times = nanoseconds * NANO
    mean = float(times.mean())
    if times.std() <= max(_TOLERANCE * mean, negligible * NANO):
        return mean

    chosen = _choose_quantiles(_Sample(times))
    correction = mean / quantiles(**chosen).mean
    factor = float(np.clip(correction, 1 - _TOLERANCE, 1 + _TOLERANCE))
    scaled = {key: value * factor for key, value in chosen.items()}
    return {"kind": "quantiles", **scaled}


class _Sample:
    """Recorded times in seconds. `known` holds every quantile that a scenario file can state."""

    def __init__(self, times: Numbers) -> None:
        self.size = len(times)
        self._mean = float(times.mean())
        self._slices = np.quantile(times, _SHARES, method="hazen")

        values = np.quantile(times, list(LEVELS.values()), method="hazen")
        rounded = values.round(_DIGITS).tolist()
        self.known = dict(zip(LEVELS, rounded, strict=True))
        self.known["largest"] = float(times.max().round(_DIGITS))

        share_beyond = max(_FEWEST_BEYOND / self.size, _LEAST_SHARE_BEYOND)
        tail_end = 1 - share_beyond
        self._in_tail = (_SHARES > _TAIL_START) & (tail_end > _SHARES)

    def error(self, keys: frozenset[str]) -> float:
        """Return the relative distance of the sample from a model with some of its quantiles."""
        model = quantiles(**{key: self.known[key] for key in keys})
        modelled = np.array([model.at(score) for score in _SCORES])
        gaps = modelled - self._slices
        areas = gaps * _WIDTHS

        distance = np.abs(areas).sum()
        bias = abs(areas.sum())
        overall = (distance + _MEAN_WEIGHT * bias) / self._mean

        # A long tail raises the mean, and would hide an error in the body.
        typical = self.known["p75"] or self._mean
        body_scale = np.maximum(self._slices, typical)
        body = np.abs(areas / body_scale).sum()

        tail_scale = np.maximum(self._slices, self._mean)
        relative_gaps = np.abs(gaps / tail_scale)
        tail = relative_gaps[self._in_tail].max(initial=0)
        return float(max(overall, body) + tail / _TAIL_DISCOUNT)


def _choose_quantiles(sample: _Sample) -> dict[str, float]:
    error = cache(sample.error)
    keys = frozenset({"p50", "p90", "largest"})
    if sample.size >= _SHOWS_P99:
        keys |= {"p99"}

    while error(keys) > _TOLERANCE and len(keys) < len(sample.known):
        candidates = [keys | {key} for key in sample.known if key not in keys]
        best = min(candidates, key=error)
        if error(best) > _LEAST_GAIN * error(keys):
            break
        keys = best
    return {key: value for key, value in sample.known.items() if key in keys}
