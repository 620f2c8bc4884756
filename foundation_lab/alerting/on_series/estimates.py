"""Check estimates from the beginning of imported data against the first filled window.

A minute of errors at the very beginning makes ``errors[1h] / calls[1h]`` nearly 1, although
production saw the hour before it, too. The first filled window has that minute as well, and gives
it its true weight. So a condition counts earlier only for the series that meet it there. If the
data are shorter than the window, all of them take its place.

This needs the values of recording rules, so a backtest that has such alerts is evaluated twice.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.alerting.promql.evaluation import Evaluation
from foundation_lab.alerting.promql.vectors import Vector

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.alerting.promql.blocks import Integers
    from foundation_lab.alerting.promql.evaluation import Result
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.store import SampleStore
    from foundation_lab.telemetry.promql.expression import Expression


class Confirmed(NamedTuple):
    """The series that meet a condition at the time (ms) when its window is filled."""

    time: int
    series: frozenset[Labels]


Confirmations: TypeAlias = "Mapping[Expression, Confirmed]"
"""By condition."""


def confirmed(condition: Expression, time: int, store: SampleStore) -> Confirmed:
    """Return the series that meet a condition at a time."""
    with np.errstate(all="ignore"):
        keys, _, present = Evaluation(store, np.array([time])).vector(condition)
    return Confirmed(time, frozenset(keys[row] for row in np.flatnonzero(present[:, 0]).tolist()))


class ConfirmingEvaluation(Evaluation):
    """Evaluates an alert rule without the early results that a filled window does not confirm.

    Attributes:
        refuted_until: The latest time before which a result was left out, if one was.
    """

    def __init__(self, store: SampleStore, ticks: Integers, confirmations: Confirmations) -> None:
        super().__init__(store, ticks)
        self.now = ticks
        self.refuted_until: int | None = None
        self._confirmations = confirmations

    def result(self, expression: Expression) -> Result:
        """Return the result of an expression."""
        result = super().result(expression)
        known = self._confirmations.get(expression)
        if known is None or not isinstance(result, Vector):
            return result
        unconfirmed = np.array([labels not in known.series for labels in result.keys], bool)
        refuted = result.present & unconfirmed[:, None] & (self.ticks < known.time)
        if refuted.any():
            self.refuted_until = max(known.time, self.refuted_until or known.time)
        return result._replace(present=result.present & ~refuted)
