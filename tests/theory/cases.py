"""The comparison with a formula, and the choice of the cases that run by default."""

from collections.abc import Mapping, Sequence
from typing import Any

import polars as pl
import pytest

from foundation_lab.analytics import batch_means, confidence_interval


def agrees(
    values: Sequence[float] | pl.Series, theory: float, width: float = 0.4, batches: int = 30
) -> bool:
    """Return whether the theoretical value is in the 99.9 % confidence interval of the mean."""
    interval = confidence_interval(batch_means(values, batches), confidence=0.999)
    assert interval.high - interval.low < width * theory, "too wide to tell anything"
    return interval.low <= theory <= interval.high


def slow_but_first(names: str, cases: Mapping[str, Any] | Sequence[Any]) -> pytest.MarkDecorator:
    """Parametrize a test, and mark all cases but the first as slow."""
    named = cases if isinstance(cases, Mapping) else {str(case): case for case in cases}
    marked = [
        pytest.param(
            *(case if "," in names else [case]),
            id=name,
            marks=[pytest.mark.trials] if number else [],
        )
        for number, (name, case) in enumerate(named.items())
    ]
    return pytest.mark.parametrize(names, marked)


WARM_UP = 2_000.0
