"""The one rule that marks a change, for `lab.compare`, `lab.impact` and the table of a sweep.

A change is marked if it is both *clear*, meaning beyond chance, and *large*. What makes it clear
depends on the evidence: the noise within a run, the time blocks of a log, or a test over seeds.
What makes it large is the same everywhere. With a threshold of 20 %:

- A latency must go from 100 ms to more than 120 ms. Swapping the two sides gives the same answer.
- An error rate must go from 10 % to more than 12 %.
- An error rate of 90 % must reach more than 92 %, because that loses a fifth of the successes.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.recording.aggregates.intervals import holm
from foundation_lab.units.quantities import as_number, from_percentage

if TYPE_CHECKING:
    from collections.abc import Sequence

    from numpy.typing import ArrayLike

_ERROR_RATES: Final = frozenset({"errors", "error_rate"})

_ROUNDING: Final = 1e-6
"""The threshold for ``min_change=0``. Figures that are equal can still differ by rounding."""


class Thresholds(NamedTuple):
    """The smallest relative changes that count. The argument `min_change` replaces all of them.

    Attributes:
        visible: For a mark. Paired runs can detect far less, which three digits would not show.
        harm: For the harm of a fault, and for a regression between two single runs or logs.
        errors_of_slices: For the error rate of a log or a slice, which drifts more than latency.
        other: For a mark on any other figure of a sweep, such as a cost, whose scale is unknown.
    """

    visible: float = 0.01
    harm: float = 0.2
    errors_of_slices: float = 0.5
    other: float = 0.0

    @classmethod
    def of(cls, min_change: float | str | None) -> Thresholds:
        """Return the thresholds for the argument `min_change`, or raise `ValueError`.

        >>> Thresholds.of("10%").harm
        0.1
        """
        if min_change is None:
            return cls()
        size = as_number(from_percentage(min_change))
        if size is None or not 0 <= size < math.inf:
            raise ValueError(
                f"min_change={min_change!r} is invalid. Expected a fraction or a percentage, such "
                "as 0.1 or '10%'."
            )
        if size >= 1 and not str(min_change).strip().endswith("%"):
            raise ValueError(
                f"min_change={min_change!r} is ambiguous. Write '{size:g}%' or '{100 * size:g}%'."
            )
        return cls(*[max(size, _ROUNDING)] * len(cls._fields))

    @property
    def scope(self) -> str:
        """A clause for the footer of a result, unless these are the usual thresholds."""
        if self == USUAL:
            return ""
        return f"a change counts from {round(100 * self.harm, 3):g} %"


USUAL: Final = Thresholds()


class PairedTest(NamedTuple):
    """A change that was tested over seeds or sections, with the arguments of `is_marked`."""

    metric: str
    before: float
    after: float
    least: float
    p_value: float | None


class Marking(NamedTuple):
    """Whether a `PairedTest` is marked, and its confidence level after the correction."""

    is_marked: bool
    level: float


def is_marked(
    metric: str, before: ArrayLike, after: ArrayLike, least: float, *, is_clear: ArrayLike = True
) -> Any:
    """Return whether a clear change exceeds a threshold, for two numbers or two arrays.

    >>> is_marked("errors", [0.1, 0.1, 0.9], [0.11, 0.13, 0.93], 0.2).tolist()
    [False, True, True]
    """
    low, high = np.minimum(before, after), np.maximum(before, after)
    if metric in _ERROR_RATES:
        base = np.minimum(low, 1 - low)
    elif metric == "success":
        base = np.minimum(high, 1 - high)
    elif metric == "rate":  # the work that is lost is a share of all that should have arrived
        base = high
    else:
        base = np.minimum(np.abs(low), np.abs(high))
    with np.errstate(invalid="ignore"):  # two infinite values do not differ
        return np.logical_and(is_clear, high - low > least * base)


def marks_of(
    tests: Sequence[PairedTest], confidence: float, *, are_sections: bool = False
) -> list[Marking]:
    """Apply `is_marked` to some tests that are made together, with Holm's correction.

    The sections of single runs have little statistical power. Once the runs are known to differ,
    the remaining tests need no correction (Fisher's protected test), which also reveals the other
    side of a trade-off.
    """
    p_values = [test.p_value for test in tests]
    verdicts, known = holm(p_values, confidence), np.array(p_values, np.float64)
    is_protected = are_sections and any(verdicts)
    marks = []
    for test, p_value, verdict in zip(tests, known, verdicts, strict=True):
        if is_protected:
            is_clear, rivals = p_value < 1 - confidence, 1
        else:
            is_clear, rivals = bool(verdict), int(np.sum(known >= (p_value if verdict else 0)))
        found = is_marked(test.metric, test.before, test.after, test.least, is_clear=is_clear)
        marks.append(Marking(bool(found), 1 - (1 - confidence) / max(rivals, 1)))
    return marks
