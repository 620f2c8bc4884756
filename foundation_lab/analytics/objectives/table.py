"""The settings × objectives table, which combines the verdicts of each setting's runs.

A single run is a table with one setting. A sweep has its own table in `Results._objectives`. To
compare recordings, label them::

    ObjectiveTable([Setting("before", [checks_of(before)]), Setting("after", [checks_of(after)])])
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, Literal, NamedTuple, TypeAlias

from foundation_lab.documents import cells
from foundation_lab.documents.cells import Phrase, Strong
from foundation_lab.units.formatting import duration_text, number_text, rate_text, share_text
from foundation_lab.units.values import (
    MISSING,
    NUMBER,
    PER_SECOND,
    SECONDS,
    SHARE,
    Bounds,
    Formatter,
    OpenFigure,
    range_text,
)

Unit: TypeAlias = Literal["seconds", "share", "rate", "number"]

MISSED: Final = "✗"
INCONCLUSIVE: Final = "?"

UNITS: Final[dict[Unit, str]] = {
    "seconds": SECONDS,
    "share": SHARE,
    "rate": PER_SECOND,
    "number": NUMBER,
}
"""The unit of a table's column, for each unit of a target."""


class Target(NamedTuple):
    """An objective or a limit. Those that differ in any field are separate columns.

    Attributes:
        name: Its name in frames, such as ``p95 of app at most 250 ms``.
        metric: The metric as a limit names it, such as ``app.p95``.
        at_least: The lower limit.
        at_most: The upper limit.
        start: The start of the period that counts.
        until: The end of that period.
        subject: The metric in a sentence, such as "`app` p95 latency".
        scope: The words that follow the limits, with a leading space, such as `` from 30 s``.
        unit: The unit of the limits and the values.
        is_per_second: Whether a rate is always written per second, and never per minute or hour.
    """

    name: str
    metric: str
    at_least: float | None
    at_most: float | None
    start: float | None
    until: float | None
    subject: str
    scope: str
    unit: Unit
    is_per_second: bool = False

    @property
    def limits(self) -> list[float]:
        """Its one or two limits, in ascending order."""
        return [limit for limit in (self.at_least, self.at_most) if limit is not None]

    @property
    def label(self) -> str:
        """The objective as a heading, such as "`app` p95 latency ≤ 250 ms"."""
        return f"{self.subject} {self.condition}"

    @property
    def condition(self) -> str:
        """The limits and their period, such as ``≤ 250 ms from 30 s``."""
        return self.condition_with("≥", "≤")

    def condition_with(self, at_least: str, at_most: str) -> str:
        """Return the `condition` with these signs or words before its limits."""
        sides = (at_least, self.at_least), (at_most, self.at_most)
        limits = (f"{sign} {self.limit_text(limit)}" for sign, limit in sides if limit is not None)
        return " and ".join(limits) + self.scope

    def text(self, value: float | None) -> str:
        """Return a rounded value with its unit."""
        if self.unit == "rate" and self.is_per_second:
            return Formatter().value(value, PER_SECOND)
        if self.unit == "rate":
            return rate_text(value, like=self.at_least or self.at_most or 0)
        formats = {"seconds": duration_text, "share": share_text, "number": number_text}
        return formats[self.unit](value)

    def limit_text(self, limit: float) -> str:
        """Return a limit. A share is not rounded, because 99.999 % must not read as 99.99 %."""
        return f"{100 * limit:.10g} %" if self.unit == "share" else self.text(limit)

    def margin(self, value: float) -> float:
        """Return the distance to the nearest limit, which is negative beyond it."""
        above = math.inf if self.at_least is None else value - self.at_least
        below = math.inf if self.at_most is None else self.at_most - value
        return min(above, below)


@dataclass(frozen=True)
class Check(cells.Cell):
    """The verdict of one run on one objective. A table shows it as the observed value.

    Attributes:
        target: The objective.
        met: Whether the run met it.
        observed: The value, unless there is no verdict or the run had nothing to measure.
        undecided: The reason why there is no value.
        budget_used: The share of the error budget that the run used, if the objective has one.
        bounds: The range of the metric, if unknown outcomes leave it without a value.
    """

    target: Target
    met: bool
    observed: float | None = None
    undecided: str | None = None
    budget_used: float | None = None
    bounds: Bounds | None = None

    @property
    def is_miss(self) -> bool:
        """Whether the value breaks a limit."""
        return not self.met and (self.observed is not None or self.bounds is not None)

    @property
    def figure(self) -> str:
        """The value or its bounds, in words that never hide a miss by rounding."""
        target, value = self.target, self.observed
        if self.bounds is not None:
            return range_text(*self.bounds, target.text)
        if value is not None and not self.met and target.margin(value) < 0:
            is_under = target.at_least is not None and value < target.at_least
            limit = target.limits[0 if is_under else -1]
            if target.text(value) == target.text(limit):
                return f"just {'under' if is_under else 'over'} {target.limit_text(limit)}"
        return target.text(value)

    def text(self, write: Formatter, unit: str) -> str:  # noqa: ARG002  (it has its limit's unit)
        """Return the `figure`."""
        return self.figure

    def parts(self) -> dict[str, Any]:
        """Return the value, or else its bounds."""
        return {"": self.observed if self.bounds is None else OpenFigure.between(*self.bounds)}


class Setting(NamedTuple):
    """A row of the table.

    Attributes:
        label: Its name.
        runs: The checks of each run, or ``None`` for a run that raised an error.
        values: The varied parameters as text, which a table may show in place of the label.
    """

    label: str
    runs: Sequence[Sequence[Check] | None]
    values: Mapping[str, str] = {}


@dataclass(frozen=True)
class ObjectiveCell(cells.Cell):
    """One objective in the runs of one setting. A table shows the worst run, and marks a miss.

    Attributes:
        target: The objective.
        checks: Its verdicts in the runs that completed.
        errors: The number of runs that raised an error, and so have no verdict.
    """

    target: Target
    checks: Sequence[Check]
    errors: int

    @property
    def runs(self) -> int:
        """The number of runs, including those that raised an error."""
        return len(self.checks) + self.errors

    @property
    def runs_met(self) -> int:
        """The number of runs that met the objective."""
        return sum(check.met for check in self.checks)

    @property
    def runs_missed(self) -> int:
        """The number of runs whose value breaks a limit."""
        return sum(check.is_miss for check in self.checks)

    @property
    def runs_inconclusive(self) -> int:
        """The number of runs without a verdict."""
        return self.runs - self.runs_met - self.runs_missed

    @property
    def verdict(self) -> Literal["met", "missed", "undecided"]:
        """Missed if any run missed the objective, and met if all met it."""
        if self.runs_missed:
            return "missed"
        return "met" if self.checks and self.runs_met == self.runs else "undecided"

    @property
    def values(self) -> list[float]:
        """The values of the runs that have one."""
        return [check.observed for check in self.checks if check.observed is not None]

    @property
    def decisive(self) -> Check | None:
        """The run that decides the verdict: the furthest beyond a limit, or else the nearest."""
        margins = [
            (check.met, self.target.margin(check.observed), place)
            for place, check in enumerate(self.checks)
            if check.observed is not None
        ]
        return self.checks[min(margins)[-1]] if margins else None

    @property
    def shown(self) -> Check | None:
        """A run with the cell's verdict whose value is open, or else the `decisive` one."""
        alike = (check for check in self.checks if check.is_miss == bool(self.runs_missed))
        return next((check for check in alike if check.bounds), self.decisive)

    @property
    def worst(self) -> float | None:
        """The value of the `decisive` run."""
        decisive = self.decisive
        return None if decisive is None else decisive.observed

    @property
    def budget_used(self) -> float | None:
        """The largest share of the error budget that a run used."""
        used = (check.budget_used for check in self.checks)
        return max((share for share in used if share is not None), default=None)

    @property
    def figure(self) -> str:
        """The `Check.figure` that decides the verdict."""
        return MISSING if self.shown is None else self.shown.figure

    def text(self, write: Formatter, unit: str) -> str:  # noqa: ARG002  (it has its limit's unit)
        """Return the worst value, with a mark unless all runs met the objective."""
        if self.verdict == "met":
            return Phrase("no requests" if self.shown is None else self.figure)
        if self.verdict == "missed":
            return Strong(f"{MISSED} {self.figure}{self._share(self.runs_missed)}")
        return Phrase(INCONCLUSIVE + self._share(self.runs_inconclusive))

    def parts(self) -> dict[str, Any]:
        """Return the worst value and the verdict."""
        worst = {"": None} if self.shown is None else self.shown.parts()
        return worst | {"verdict": self.verdict}

    def _share(self, count: int) -> str:
        return f" ({count} of {self.runs} runs)" if count < self.runs else ""


@dataclass(frozen=True, eq=False)
class ObjectiveTable:
    """The objectives of some settings, of which the first is the baseline.

    Attributes:
        settings: The settings, with the checks of their runs.
        limits: The objectives that apply to every setting, and are known even if no run completed.
    """

    settings: Sequence[Setting]
    limits: Sequence[Target] = ()

    @cached_property
    def targets(self) -> list[Target]:
        """The objectives of all settings, in order of declaration."""
        runs = (run for setting in self.settings for run in setting.runs if run)
        checked = (check.target for run in runs for check in run)
        return list(dict.fromkeys([*checked, *self.limits]))

    @cached_property
    def rows(self) -> list[dict[Target, ObjectiveCell]]:
        """The cells of each setting. An objective that the setting lacks has none."""
        return list(map(self._row, self.settings))

    @cached_property
    def contested(self) -> list[Target]:
        """The objectives that some settings meet and others do not."""
        return [
            target
            for target in self.targets
            if len({row[target].verdict == "met" for row in self.rows if target in row}) > 1
        ]

    def met(self, place: int) -> int:
        """Return the number of objectives that a setting meets in every run."""
        return sum(cell.verdict == "met" for cell in self.rows[place].values())

    def meets_all(self, place: int) -> bool:
        """Return whether a setting has objectives, and meets them all in every run."""
        return 0 < len(self.rows[place]) == self.met(place)

    def _row(self, setting: Setting) -> dict[Target, ObjectiveCell]:
        complete = [_by_target(run) for run in setting.runs if run is not None]
        errors = len(setting.runs) - len(complete)
        found = (
            ObjectiveCell(target, [run[target] for run in complete if target in run], errors)
            for target in self.targets
        )
        # Only a complete run shows which objectives a setting has; without one, assume all.
        return {cell.target: cell for cell in found if cell.checks or not complete}


def _by_target(checks: Sequence[Check]) -> dict[Target, Check]:
    """Merge repeats, such as a limit that the model also declares. An unmet one prevails."""
    return {check.target: check for check in sorted(checks, key=lambda check: not check.met)}
