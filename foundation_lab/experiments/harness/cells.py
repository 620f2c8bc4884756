"""Table cells for the values of a metric, and the columns that a workbook adds to them.

Each cell gives a workbook only its main value, because its frame has columns for the others.
"""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.documents.cells import Cell, Changed
from foundation_lab.documents.table import Column, Table
from foundation_lab.prose import code
from foundation_lab.recording.objectives import names
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE, Formatter, OpenFigure

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    import polars as pl

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.documents.cells import Tone
    from foundation_lab.documents.table import Units

MOST_SETTINGS: Final = 24
"""The rows of a table that fit on about one screen."""

IN_UNIT_OF_METRIC: Final = (
    *("limit", "estimate", "low", "high", "lowest", "highest", "range_low", "range_high"),
    *("difference", "difference_low", "difference_high"),
)
"""The columns of a frame whose unit is that of their row's metric."""

FRAME_UNITS: Final = {"s": SECONDS, "1/s": PER_SECOND, "%": SHARE, "": NUMBER}
"""The unit of a frame's values, by `RunMetric.unit`."""

_UNITS: Final[dict[str | None, str]] = {"time": SECONDS, "rate": PER_SECOND, "share": SHARE}


@dataclass(frozen=True)
class Value(Cell):
    """A value of a metric, with its confidence interval if it has one: ``95 ms [90, 99]``."""

    metric: RunMetric
    value: float | None
    low: float | None = None
    high: float | None = None

    @classmethod
    def of(cls, metric: RunMetric, row: Mapping[str, Any]) -> Value:
        """Return the estimate in a row of `Results.summary`."""
        return cls(metric, row["estimate"], row["low"], row["high"])

    def text(self, write: Formatter, unit: str) -> str:  # noqa: ARG002
        """Return the value and its interval."""
        return _with_interval(self.metric, self.value, self.low, self.high)

    def parts(self) -> dict[str, Any]:
        """Return the value."""
        return {"": self.value}


@dataclass(frozen=True)
class Rated(Cell):
    """A value that differs from the baseline's, with a `verdict` such as ``better``.

    A page shows its `movement` in the colour of its `tone`. Text has no colour, so it has the word.
    """

    value: Value
    verdict: str
    movement: str
    tone: Tone | None

    def text(self, write: Formatter, unit: str) -> str:
        """Return the value and the verdict."""
        value, words = self.value.text(write, unit), f" ({self.verdict})"
        text = Changed("", value, "", self.tone, is_strong=True, remark=words)
        text.mark, text.remark = self.movement, ""
        return text

    def parts(self) -> dict[str, Any]:
        """Return the value and the verdict."""
        return self.value.parts() | {"remark": f"({self.verdict})"}


@dataclass(frozen=True)
class DifferenceCell(Cell):
    """The difference from the baseline in a row of `Results.summary`: ``+5 ms [2, 8] ▲``.

    Only a significant one has a `movement`.
    """

    metric: RunMetric
    row: Mapping[str, Any]
    movement: str = ""
    tone: Tone | None = None

    def text(self, write: Formatter, unit: str) -> str:  # noqa: ARG002
        """Return the difference and its interval. One that nobody would notice is "about 0"."""
        metric, row = self.metric, self.row
        difference, ends = row["difference"], (row["difference_low"], row["difference_high"])
        if difference is None:
            return ""
        if None not in ends and math.isclose(*ends):  # every seed had the same difference
            ends = None, None
        if difference == 0 or not metric.is_negligible(difference, row["estimate"]):
            text = _with_interval(metric, difference, *ends, signed=True)
            return Changed("", text, self.movement, self.tone, is_strong=bool(self.movement))
        if all(end is None or metric.is_negligible(end, row["estimate"]) for end in ends):
            return "about 0"
        return f"about 0 [{', '.join(metric.text(end, signed=True) for end in ends)}]"

    def parts(self) -> dict[str, Any]:
        """Return the difference."""
        return {"": self.row["difference"]}


@dataclass(frozen=True)
class Range(Cell):
    """Two values of a metric: ``210 to 250 ms``."""

    metric: RunMetric
    low: float | None
    high: float | None

    def text(self, write: Formatter, unit: str) -> str:  # noqa: ARG002
        """Return both ends, or one if they look the same."""
        return self.metric.range_text(self.low, self.high)

    def parts(self) -> dict[str, Any]:
        """Return the lower end."""
        return {"": self.low}


def metric_words(metric: RunMetric) -> str:
    """Return a metric as the subject of a sentence, such as "`web` p99 latency"."""
    if whose := metric.stream_name if metric.is_of_vocabulary else metric.whose:
        return f"{code(whose)} {metric.title.removesuffix(f' of {whose}')}"
    return code(metric.title) if metric.title == metric.name else metric.title


def unit_of(metric: RunMetric) -> str:
    """Return the unit of a metric in a table."""
    if metric.unit:
        return FRAME_UNITS[metric.unit]
    if metric.is_measured or metric.kind == "events":  # a user's name says nothing about the unit
        return NUMBER
    return unit_of_name(metric.name)


def unit_of_name(metric: str) -> str:
    """Return the unit of a built-in metric, such as ``web.p99``."""
    return _UNITS.get(names.unit_of(names.split(metric)[1]), NUMBER)


def formatter_of(outcomes: Iterable[Outcome]) -> Formatter:
    """Return the formatter that tells a workbook whether the times of some runs are seconds."""
    return Formatter(in_model_time=any(run.has_unknown_unit for run in outcomes))


def with_frame(
    displayed: Sequence[Column], frame: pl.DataFrame, units: Mapping[str, Units], **options: Any
) -> Table:
    """Return a table that displays some columns, and has the rest of a frame for a workbook.

    A column without any value is not displayed. Each of the frame's other columns follows the
    displayed one that precedes it in the frame, so ``low`` and ``high`` stay beside ``estimate``.
    """
    shown = {each.name: each for each in displayed if any(one != "" for one in each.values)}
    following: dict[str | None, list[Column]] = defaultdict(list)
    leader = None
    for series in frame:
        if series.name in shown:
            leader = series.name
        else:
            hidden = Column(series.name, series, units.get(series.name), is_displayed=False)
            following[leader].append(hidden)
    columns = following[None]
    for name, column in shown.items():
        columns += [column, *following[name]]
    return Table(columns, **options)


def _with_interval(metric: RunMetric, *values: float | None, signed: bool = False) -> str:
    """Return an estimate with its interval, in which the same unit is not repeated."""
    estimate, *ends = (metric.text(value, signed=signed) for value in values)
    if None in values or isinstance(values[0], OpenFigure):  # its bounds are the interval
        return estimate
    unit = " " + estimate.rpartition(" ")[2]
    if all(end.endswith(unit) for end in ends):
        ends = [end.removesuffix(unit).lstrip("+") for end in ends]
    return f"{estimate} [{', '.join(ends)}]"
