"""Adapts SciPy's distributions to the `Distribution` interface, without importing SciPy.

A draw takes one number from the component's stream and returns the quantile at that probability
(inverse transform sampling), so SciPy's own generators are never used.

One call to SciPy takes longer than several simulated requests. The probabilities are therefore
divided into cells, and the first draw in a cell fits a polynomial to its quantiles. Cells in which
it does not fit, such as the tails or a step, keep calling SciPy. Unlike a buffer of samples, this
makes each draw a pure function of its random number, so runs can share a distribution.
"""

from __future__ import annotations

import math
import sys
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Any, Final, TypeAlias, TypeGuard

if TYPE_CHECKING:
    import random
    from collections.abc import Sequence

_Polynomial: TypeAlias = "Sequence[tuple[float, float]]"
"""The nodes and coefficients of Newton's form, from the highest degree to the lowest."""

_CELLS: Final = 256
"""With this many cells, about 2% of a smooth distribution's draws call SciPy."""

_NODES: Final = tuple(round((1 - math.cos(math.pi * k / 7)) / 2, 6) for k in range(8))
"""Chebyshev points within a cell. They include both ends, so that no step is overlooked."""

_CHECKS: Final = (0.11, 0.5, 0.89)
"""The points within a cell at which a polynomial is tested, each midway between two nodes."""

_TOLERANCE: Final = 1e-9
"""The relative error allowed at those points: a nanosecond per second."""

_MOST_NEGATIVE: Final = 0.5
"""A distribution with a larger share of negative values is a mistake rather than a duration."""

_INTEGRATION_STEPS: Final = 2000
"""Enough for the mean of a truncated normal distribution to have six correct digits."""

_ALMOST_ONE: Final = math.nextafter(1.0, 0.0)


class FromScipy:
    """A SciPy distribution of seconds, truncated at zero as if negative values were redrawn."""

    def __init__(self, original: Any) -> None:
        self._scipy = original
        self._negative = _negative_share(self._scipy)
        self._polynomials: dict[int, _Polynomial] = {}

    @cached_property
    def mean(self) -> float:
        """The expected value in seconds, which is infinite for a very heavy tail."""
        mean = float(self._scipy.mean())
        if not math.isfinite(mean):
            return math.inf
        if 1 - self._negative == 1:
            return mean
        # The mean is the integral of the quantile function, so subtract the negative part.
        # Substituting t**4 for the probability flattens the pole at 0 for the midpoint rule.
        points = [(step + 0.5) / _INTEGRATION_STEPS for step in range(_INTEGRATION_STEPS)]
        values = self._scipy.ppf([self._negative * t**4 for t in points]).tolist()
        total = math.fsum(4 * t**3 * value for t, value in zip(points, values, strict=True))
        return (mean - self._negative * total / _INTEGRATION_STEPS) / (1 - self._negative)

    def sample(self, stream: random.Random) -> float:
        """Return one duration in seconds."""
        place = stream.random() * _CELLS
        cell = int(place)
        polynomial = self._polynomials.get(cell)
        if polynomial is None:
            polynomial = self._polynomials[cell] = self._fitted(cell)
        if polynomial:
            return _value_at(place - cell, polynomial)
        return self._quantiles([place])[0]

    def __repr__(self) -> str:
        return scipy_text(self._scipy)

    def __reduce__(self) -> tuple[Any, ...]:
        """Leave out the polynomials, so that drawing does not change a model's fingerprint."""
        return FromScipy, (self._scipy,)

    def _fitted(self, cell: int) -> _Polynomial:
        """Return the polynomial for a cell, or an empty one if it would be inaccurate."""
        if cell in {0, _CELLS - 1}:  # SciPy's numerical methods may fail at the very ends
            return ()
        values = self._quantiles([cell + point for point in (*_NODES, *_CHECKS)])
        polynomial = _through(values[: len(_NODES)])
        is_accurate = all(
            math.isclose(_value_at(point, polynomial), exact, rel_tol=_TOLERANCE)
            for point, exact in zip(_CHECKS, values[len(_NODES) :], strict=True)
        )
        return polynomial if is_accurate else ()

    def _quantiles(self, places: Sequence[float]) -> list[float]:
        """Return the exact quantiles at positions from 0 to `_CELLS`."""
        width = (1 - self._negative) / _CELLS
        chances = [min(self._negative + place * width, _ALMOST_ONE) for place in places]
        return [max(float(value), 0.0) for value in self._scipy.ppf(chances)]


def is_scipy(value: object) -> TypeGuard[Any]:
    """Return whether a value is a univariate SciPy distribution that needs `from_scipy`."""
    kind: type = type(value)
    if not _is_scipy_class(kind):
        return False
    sample = getattr(value, "sample", None)  # a user's subclass may implement our interface
    return sample is None or str(getattr(sample, "__module__", "")).startswith("scipy.")


@lru_cache(maxsize=256)  # `ServerCall.work` converts its argument on every request
def from_scipy(distribution: Any, name: str) -> FromScipy:
    """Return the adapter for a SciPy distribution that was passed as the argument `name`.

    Raises:
        TypeError: The distribution is not frozen.
        ValueError: Its parameters are invalid, or most of its values are negative.
    """
    # Copying or pickling a `stats.Normal` silently resets it to the standard normal (SciPy 1.17),
    # so these newer classes would give wrong results as overrides and on workers.
    if not hasattr(distribution, "ppf"):
        raise TypeError(
            f"{name} is a SciPy random variable, which is not supported. Use a frozen "
            "distribution, such as stats.norm(0.1, 0.02)."
        )
    family = str(getattr(distribution, "name", ""))
    is_family = getattr(sys.modules["scipy.stats"], family, None) is distribution
    if is_family or getattr(distribution, "numargs", None):
        raise TypeError(
            f"{name}={family} is not a frozen distribution. Call it with its parameters, as in "
            "stats.gamma(4, scale=0.02)."
        )
    try:
        return FromScipy(distribution)
    except ValueError as error:
        raise ValueError(f"{name}={scipy_text(distribution)} is invalid. {error}") from None


def scipy_text(distribution: Any) -> str:
    """Return a label such as ``gamma(4, scale=0.02)``, which is the same in every process."""
    author = getattr(type(distribution).__repr__, "__module__", "scipy.")  # `object` names none
    if not author.startswith("scipy.") or not hasattr(distribution, "ppf"):
        return repr(distribution)
    family = getattr(distribution, "dist", distribution)
    name = type(family).__name__ if family.name == "Distribution" else family.name  # the default
    if name in {"rv_histogram", "rv_sample"}:  # they have no parameters to tell them apart
        return f"{name}(mean={distribution.mean():g}, std={distribution.std():g})"
    if family is distribution:
        return str(name)
    keywords = (f"{key}={value}" for key, value in distribution.kwds.items())
    return f"{name}({', '.join([*map(str, distribution.args), *keywords])})"


@lru_cache(maxsize=256)
def _is_scipy_class(kind: type) -> bool:
    has_quantiles = hasattr(kind, "ppf") or hasattr(kind, "icdf")
    return has_quantiles and any(base.__module__.startswith("scipy.stats") for base in kind.__mro__)


def _negative_share(distribution: Any) -> float:
    """Return the probability of a negative value; raise `ValueError` if it is no duration."""
    lowest = distribution.support()[0]
    if getattr(lowest, "ndim", 0) or math.isnan(lowest):
        raise ValueError("Each parameter must be a single number within its valid range.")
    if lowest >= 0:
        return 0.0
    at_zero = distribution.pmf(0) if hasattr(distribution, "pmf") else 0.0
    share = float(distribution.cdf(0) - at_zero)
    if share > _MOST_NEGATIVE:
        raise ValueError(f"{share:.0%} of its values are negative. Use a distribution of seconds.")
    return share


def _through(values: Sequence[float]) -> _Polynomial:
    """Return the polynomial that has these values at `_NODES`, by divided differences."""
    terms = list(values)
    for degree in range(1, len(terms)):
        for at in reversed(range(degree, len(terms))):
            terms[at] = (terms[at] - terms[at - 1]) / (_NODES[at] - _NODES[at - degree])
    return tuple(zip(_NODES, terms, strict=True))[::-1]


def _value_at(point: float, polynomial: _Polynomial) -> float:
    value = 0.0
    for node, coefficient in polynomial:
        value = value * (point - node) + coefficient
    return value
