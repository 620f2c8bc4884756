"""The results of one expression on a server, for the evaluator; times are in milliseconds."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from foundation_lab.alerting.promql.labels import Keys, labels_of
from foundation_lab.alerting.promql.vectors import Vector
from foundation_lab.errors import TooLarge
from foundation_lab.formats.servers.prometheus import RangeAnswer
from foundation_lab.output.memory import free_bytes
from foundation_lab.telemetry.promql.expression import walk
from foundation_lab.telemetry.promql.selector import Selector, Subquery

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from numpy.typing import NDArray

    from foundation_lab.alerting.promql.blocks import Floats, Integers
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.alerting.promql.vectors import Fail
    from foundation_lab.formats.servers.prometheus import Prometheus
    from foundation_lab.telemetry.promql.expression import Expression

_PER_VALUE: Final = 100
"""The free bytes of memory that a value needs: its own, and copies during the evaluation."""

_EDGE_IN_SUBQUERY: Final = "@ start() and @ end() in a subquery are not supported on a server"


class _Run(NamedTuple):
    """The values of a series in one chunk, with the numbers of their steps."""

    steps: NDArray[np.int32]
    values: Floats


class Results:
    """Fetches an expression at every `step` of a period, when it is first needed.

    The ticks that are asked for give the phase of the steps. `period` returns the first and
    last time, and `progress` gets the share of it that each answer covers.

    Attributes:
        expression: What the server evaluates.
        has_gaps: Whether several steps were refused together, so that some may have had a result.
    """

    def __init__(
        self,
        server: Prometheus,
        expression: Expression,
        step: int,
        period: Callable[[], tuple[int, int]],
        progress: Callable[[float], object],
    ) -> None:
        self.expression, self.has_gaps = expression, False
        self._server, self._step, self._period, self._progress = server, step, period, progress
        self._by_phase: dict[int, _Fetched] = {}

    def __call__(self, ticks: Integers, fail: Fail) -> Vector:
        """Return the series at ascending ticks, which are whole steps apart."""
        since, until = self._period()
        phase = int(ticks[0]) % self._step
        if phase not in self._by_phase:
            first = since + (phase - since) % self._step
            self._by_phase[phase] = _Fetched(first, self._step, self._chunks(first, until))
        return self._by_phase[phase].at(ticks, fail)

    def _chunks(self, first: int, until: int) -> Iterable[RangeAnswer]:
        parts = walk(self.expression)
        if any(
            isinstance(each, Selector | Subquery) and isinstance(each.at, str) for each in parts
        ):
            yield RangeAnswer(first, until, [], _EDGE_IN_SUBQUERY)
            return
        room = free_bytes() // _PER_VALUE
        for chunk in self._server.steps(str(self.expression), first, until, self._step):
            room -= sum(len(each.times) for each in chunk.series)
            if room < 0:
                message = f"The results of {self.expression} would not fit in memory"
                raise TooLarge(f"{message}. Use a shorter time range.")
            self._progress((chunk.last - chunk.first + self._step) / (until - first + self._step))
            self.has_gaps |= bool(chunk.failure) and chunk.first != chunk.last
            reason = f"the server refused {self.expression}: {chunk.failure}"
            yield chunk._replace(failure=reason) if chunk.failure else chunk


class _Fetched:
    """The results in one phase."""

    def __init__(self, first: int, step: int, chunks: Iterable[RangeAnswer]) -> None:
        self._first, self._step = first, step
        self._runs: dict[Labels, list[_Run]] = defaultdict(list)
        self._failed: list[tuple[int, int]] = []
        self._reason = ""  # the first one, since the server's words may differ at each step
        for chunk in chunks:
            if chunk.failure:
                self._failed.append((chunk.first, chunk.last))
                self._reason = self._reason or chunk.failure
            for labels, times, values in chunk.series:
                if len(times):
                    steps = np.rint((times - first) / step).astype(np.int32)
                    self._runs[labels_of(labels)].append(_Run(steps, values))

    def at(self, ticks: Integers, fail: Fail) -> Vector:
        failed = np.zeros(len(ticks), bool)
        for first, last in self._failed:
            failed |= (ticks >= first) & (ticks <= last)
        fail(failed, self._reason)
        steps = (ticks - self._first) // self._step
        low, high = int(steps[0]), int(steps[-1])
        near = {
            labels: own
            for labels, runs in sorted(self._runs.items(), key=lambda item: item[0])
            if (own := [run for run in runs if run.steps[0] <= high and run.steps[-1] >= low])
        }
        values = np.zeros((len(near), high - low + 1))
        present = np.zeros(values.shape, bool)
        for row, runs in enumerate(near.values()):
            for run in runs:
                inside = slice(*np.searchsorted(run.steps, (low, high + 1)))
                values[row, run.steps[inside] - low] = run.values[inside]
                present[row, run.steps[inside] - low] = True
        wanted = steps - low
        return Vector(Keys(near), values[:, wanted], present[:, wanted])
