"""What an analysis was asked for, and a description of the data that it examined."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final, TypeAlias

import polars as pl
from numpy.typing import ArrayLike

from foundation_lab.analytics.inputs.calendar_windows import Calendar
from foundation_lab.analytics.inputs.frames import Rows
from foundation_lab.analytics.inputs.runs import Sweep
from foundation_lab.analytics.streams.unfinished import Unfinished
from foundation_lab.analytics.toolkit.subjects import Label
from foundation_lab.analytics.toolkit.user_call import UserCall
from foundation_lab.analytics.toolkit.windows import Windows
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.inputs.opening import DataPath
from foundation_lab.stream_metrics.metrics import QUANTILES
from foundation_lab.units.clock import Moment
from foundation_lab.units.values import Formatter

_Run: TypeAlias = Rows[Any] | DataPath
Data: TypeAlias = _Run | Mapping[Any, _Run] | Sweep
Names: TypeAlias = str | Sequence[str] | None
Failed: TypeAlias = str | pl.Expr | ArrayLike | Callable[[Any], Any] | None

STREAM: Final = "stream"
SERIES: Final = "series"
"""The name of the first key column in results about work, and about other measurements."""


@dataclass(frozen=True)
class Query:
    """The arguments of an analysis, as documented in `lab.percentiles`.

    `series` are event fields to analyse, whereas `offered` ones are possible explanations.
    `optional` streams join the default ones, if the run has them.
    `has_intervals` asks a sweep for its caveats on the confidence intervals of percentiles.
    `failed` and `call` apply only to dataframes, so they are not part of a sweep's cache key.
    """

    streams: tuple[str, ...] = ()
    by: tuple[str, ...] = ()
    start: Moment | None = None
    end: Moment | None = None
    column: str | None = None
    time: str = "time"
    quantiles: tuple[float, ...] = tuple(QUANTILES.values())
    series: tuple[str, ...] = ()
    offered: tuple[str, ...] = ()
    kind: str | None = None
    windows: Windows | None = None
    bins: int = 50
    has_intervals: bool = False
    failed: Any = field(default=None, compare=False, repr=False)
    call: UserCall = field(default=UserCall(), compare=False, repr=False)
    optional: tuple[str, ...] = field(default=(), repr=False)

    @property
    def is_request_log(self) -> bool:
        """Whether the user has declared that each row is a request. Only requests can fail."""
        return self.kind == "requests" or self.failed is not None

    @property
    def groups(self) -> list[str]:
        """The columns that subdivide a stream."""
        return [name for name in self.by if name not in {STREAM, SERIES}]

    def origin_in(self, scope: Scope) -> float:
        """Return the start of the first window."""
        if self.start is not None:
            return scope.write.clock.seconds(self.start, "start")
        if scope.calendar is None:
            return scope.period[0]
        return scope.calendar.first_edge(scope.period[0], scope.first_end)

    def windows_in(self, scope: Scope, cutoff: float) -> dict[int, tuple[float, float]]:
        """Return the windows by number; see `Windows.over`."""
        if self.windows is None:
            return {}
        return self.windows.over(scope.period, self.origin_in(scope), cutoff, scope.calendar)


@dataclass(frozen=True)
class Scope:
    """A description of the examined data that is small enough to send back from a worker.

    Attributes:
        keys: The names of the values in each `Label.key`.
        period: The selected interval, in seconds.
        write: The formatter for values and times.
        seed: The seed of a simulated run, or ``None`` for an import or a dataframe.
        rows: The number of selected rows, if the input is a plain dataframe.
        has_times: Whether the rows have timestamps rather than just an order.
        origin: The date and time of second 0, if a dataframe has dates.
        calendar: The edges of the query's windows, if it has any and the data has dates.
        first_end: When the first work of a log ended, if there is a `calendar`.
        backdrop: The faults to show in a plot.
        cautions: Caveats that apply to every analysis of this data.
        omits_stuck_work: Whether the run has stuck work that cannot be assigned to a subject.
        leading: The streams that a SimPy model declares as its entities.
        doubts: Pairs of a SimPy entity that may be misread, and the caveat on it.
        notes: Footer clauses that say how a dataframe was read.
        peers: The series that are groups of a dataframe's main column, and hence comparable.
        unfinished: Pairs of a stream and its unfinished work. A sweep has a pair for each seed.
        has_followed_work: Whether the rows of a dataframe include work that outlasted its run.
        omits_late_work: Whether the analysis needs events, which the drain phase does not record.
        advisories: Advice that every analysis of this data displays.
        log_groups: The groups into which a log's requests are divided, if there are several.
        copies: The queues that only repeat the journeys of a client, and are not displayed.
    """

    keys: tuple[str, ...]
    period: tuple[float, float]
    write: Formatter
    seed: int | None = None
    rows: int | None = None
    has_times: bool = True
    origin: datetime | None = None
    calendar: Calendar | None = None
    first_end: float = -math.inf
    backdrop: dataframes.Backdrop | None = None
    cautions: tuple[str, ...] = ()
    omits_stuck_work: bool = False
    leading: tuple[str, ...] = ()
    doubts: tuple[tuple[str, str], ...] = ()
    notes: tuple[str, ...] = ()
    peers: tuple[str, ...] = ()
    unfinished: tuple[tuple[Label, Unfinished], ...] = ()
    has_followed_work: bool = False
    omits_late_work: bool = False
    advisories: tuple[str, ...] = ()
    log_groups: tuple[Label, ...] = ()
    copies: frozenset[Label] = frozenset()

    def leads(self, label: Label) -> bool:
        """Return whether a subject ranks before others with the same outcome."""
        return bool(self.leading) and label.key[0] in self.leading


def as_names(names: Names) -> tuple[str, ...]:
    """Convert an argument that accepts one name, several or ``None`` to a tuple."""
    return (names,) if isinstance(names, str) else tuple(() if names is None else names)
