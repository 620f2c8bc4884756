"""The settings × objectives table, which combines the verdicts of each setting's runs.

A sweep has its own table in `Results._objectives`. To compare recordings, label them::

    ObjectiveTable([Setting("before", [before._checks()]), Setting("after", [after._checks()])])
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Literal, NamedTuple, TypeAlias

from foundation_lab.units.formatting import duration_text, number_text, rate_text, share_text

Unit: TypeAlias = Literal["seconds", "share", "rate", "number"]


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
        sides = ("≥", self.at_least), ("≤", self.at_most)
        limits = (f"{sign} {self.limit_text(limit)}" for sign, limit in sides if limit is not None)
        return " and ".join(limits) + self.scope

    def text(self, value: float) -> str:
        """Return a rounded value with its unit."""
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


class Check(NamedTuple):
    """The verdict of one run on one objective.

    Attributes:
        target: The objective.
        met: Whether the run met it.
        observed: The value, unless there is no verdict or the run had nothing to measure.
        undecided: The reason why there is no value.
        budget_used: The share of the error budget that the run used, if the objective has one.
        bounds: The range of the metric as text, if unknown outcomes leave it without a value.
    """

    target: Target
    met: bool
    observed: float | None = None
    undecided: str | None = None
    budget_used: float | None = None
    bounds: str | None = None

    @property
    def is_miss(self) -> bool:
        """Whether the value breaks a limit."""
        return not self.met and (self.observed is not None or self.bounds is not None)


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


class Cell(NamedTuple):
    """One objective in the runs of one setting.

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
    def verdict(self) -> Literal["met", "missed", "no verdict"]:
        """Missed if any run missed the objective, and met if all met it."""
        if self.runs_missed:
            return "missed"
        return "met" if self.checks and self.runs_met == self.runs else "no verdict"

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
    def bounds(self) -> str | None:
        """The `Check.bounds` of a run that has the cell's verdict."""
        alike = (check for check in self.checks if check.is_miss == bool(self.runs_missed))
        return next((check.bounds for check in alike if check.bounds), None)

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
    def rows(self) -> list[dict[Target, Cell]]:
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

    def _row(self, setting: Setting) -> dict[Target, Cell]:
        complete = [_by_target(run) for run in setting.runs if run is not None]
        errors = len(setting.runs) - len(complete)
        cells = (
            Cell(target, [run[target] for run in complete if target in run], errors)
            for target in self.targets
        )
        # Only a complete run shows which objectives a setting has; without one, assume all.
        return {cell.target: cell for cell in cells if cell.checks or not complete}


def _by_target(checks: Sequence[Check]) -> dict[Target, Check]:
    """Merge repeats, such as a limit that the model also declares. An unmet one prevails."""
    return {check.target: check for check in sorted(checks, key=lambda check: not check.met)}
