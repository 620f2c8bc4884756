"""Probability distributions for durations: standard, heavy-tailed, mixed and empirical.

Start with `distribution`. `compositions` combines distributions, and `percentiles` builds one from
measured percentiles. `from_scipy` adapts SciPy's distributions.
"""

from foundation_lab.distributions.compositions import (
    empirical,
    hyperexponential,
    mixture,
    shifted,
    triangular,
)
from foundation_lab.distributions.distribution import (
    Distribution,
    constant,
    erlang,
    exponential,
    gamma,
    lognormal,
    normal,
    pareto,
    uniform,
    weibull,
)
from foundation_lab.distributions.percentiles import quantiles

__all__ = [
    "Distribution",
    "constant",
    "empirical",
    "erlang",
    "exponential",
    "gamma",
    "hyperexponential",
    "lognormal",
    "mixture",
    "normal",
    "pareto",
    "quantiles",
    "shifted",
    "triangular",
    "uniform",
    "weibull",
]

__dir__ = __all__.copy  # completion offers only these
