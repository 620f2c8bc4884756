"""The quantiles that a user asks for."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, TypeAlias

import numpy as np

from foundation_lab.stream_metrics.metrics import percentile

NumberList: TypeAlias = Sequence[float] | np.ndarray[Any, Any]
"""Several numbers, such as quantiles or bin edges."""


def as_quantiles(q: float | NumberList) -> tuple[float, ...]:
    """Return one quantile, or several, as a tuple.

    Raises:
        ValueError: `q` is empty, or has text, a duplicate or a value outside 0 to 1.
    """
    several: Any = [q] if np.ndim(q) == 0 else q
    quantiles = tuple(several)
    if not quantiles:
        raise ValueError("q=() is empty. Pass at least one quantile, such as 0.5.")
    if any(isinstance(each, str) for each in quantiles):
        raise ValueError(f"q={q!r} is not a number. For the 99th percentile, pass 0.99.")
    for each in quantiles:
        if not 0 <= each <= 1:
            raise ValueError(
                f"q={each!r} is not between 0 and 1. For the 99th percentile, pass 0.99."
            )
    if len({percentile(each).name for each in quantiles}) < len(quantiles):
        raise ValueError(f"q={quantiles!r} contains duplicates. List each quantile only once.")
    return quantiles
