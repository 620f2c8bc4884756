"""The options of a comparison that decide what it reports."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple, TypeAlias, get_args

from foundation_lab.analytics.inputs.arguments import require_confidence
from foundation_lab.analytics.streams.marking import USUAL, Thresholds

if TYPE_CHECKING:
    from collections.abc import Sequence

Measure: TypeAlias = Literal["latency", "tail", "errors", "traffic"]

MEASURES: Final[tuple[Measure, ...]] = get_args(Measure)


class Criteria(NamedTuple):
    """What is compared, and how certain and how large a change must be."""

    measures: Sequence[Measure] = MEASURES
    confidence: float = 0.95
    thresholds: Thresholds = USUAL

    @classmethod
    def of(
        cls, measures: str | Sequence[str], confidence: float, min_change: float | str | None
    ) -> Criteria:
        """Return the arguments of `lab.compare`, or raise `ValueError`."""
        names = [measures] if isinstance(measures, str) else list(measures)
        if not names or not set(names) <= set(MEASURES):
            raise ValueError(
                f"measures={measures!r} is invalid. Expected one or more of: {', '.join(MEASURES)}."
            )
        wanted = [measure for measure in MEASURES if measure in names]
        return cls(wanted, require_confidence(confidence), Thresholds.of(min_change))

    def shared_among(self, pairs: int) -> Criteria:
        """Return the criteria for each of some pairs, so that the confidence holds for all."""
        return self._replace(confidence=1 - (1 - self.confidence) / pairs)
