"""The readable form of an endpoint: steps with chances, alternatives and quantiles.

The stages of all plans are aligned as the columns of a table. Where the columns on the left are
independent of those on the right, the two parts become consecutive steps. Otherwise there are
kinds of requests: the plans are divided by one column, and each kind becomes an alternative.
"""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.learning.alignment import aligned
from foundation_lab.learning.durations import duration_of

if TYPE_CHECKING:
    from foundation_lab.learning.plans import Plan, Stage
    from foundation_lab.learning.workers import Numbers

_NEGLIGIBLE: Final = 100
"""Nanoseconds of mean own time below which a step is left out."""

_FEW: Final = 6
"""Up to this number of kinds, own times that differ are reason enough to keep them apart."""


class Own(NamedTuple):
    """A step of own work or delay, with its recorded times and the trace of each."""

    step: dict[str, Any]
    traces: Numbers
    times: Numbers


class _Cell(NamedTuple):
    """The repetitions of a stage in one plan, and the own times between them."""

    stages: list[Stage]
    between: list[int]


class Readable:
    """The steps that describe the plans of an endpoint.

    Args:
        plans: The plans.
        calls: The step that calls each target.
        kinds: The maximum number of different sequences of calls; see `aligned`.

    Attributes:
        steps: The steps, as the data of a scenario file.
        own: The steps with quantiles among them.
    """

    def __init__(self, plans: list[Plan], calls: dict[str, Any], kinds: int) -> None:
        self.own: list[Own] = []
        self._calls = calls
        lengths = [plan.request.end - plan.request.begin for plan in plans]
        self._negligible = float(np.median(lengths)) / 200
        failed = np.array([plan.fails for plan in plans])
        effort = np.array([(sum(plan.works), len(plan.stages)) for plan in plans])
        if any(_differs(each, failed) for each in effort.T):
            good, bad = ([p for p in plans if p.fails == fails] for fails in (False, True))
            ways = self._of(good, kinds), [*self._of(bad, kinds), {"error_rate": 1}]
            self.steps = _choice([(len(good), ways[0]), (len(bad), ways[1])])
        else:
            errors = [{"error_rate": float(failed.mean())}] if failed.any() else []
            self.steps = [*self._of(plans, kinds), *errors]

    def _of(self, plans: list[Plan], kinds: int) -> list[Any]:
        table, width = aligned(plans, kinds)
        self._traces = np.array([plan.request.trace for plan in plans])
        # The times of a substitute say nothing about the trace of the plan that it replaces.
        self._is_original = np.array([a.plan is b for a, b in zip(table, plans, strict=True)])
        self._cells: list[dict[int, _Cell]] = [{} for _ in range(width)]
        self._has = np.zeros((len(plans), width), dtype=bool)
        # The own time before the first stage, and after each column.
        self._works = np.zeros((len(plans), width + 1))
        for row, (plan, places) in enumerate(table):
            self._works[row, 0], at = plan.works[0], 0
            for column, times in places:
                end = at + times
                self._cells[column][row] = _Cell(plan.stages[at:end], plan.works[at + 1 : end])
                self._has[row, column], self._works[row, column + 1] = True, plan.works[end]
                at = end
        return self._part(np.arange(len(plans)), np.arange(width), self._works[:, 0].copy())

    def _part(self, rows: Numbers, columns: Numbers, lead: Numbers) -> list[Any]:
        """Return the steps for a part of the table; `lead` is the own time before it."""
        steps: list[Any] = []
        columns = columns[self._has[np.ix_(rows, columns)].any(axis=0)]
        while len(columns):
            has = self._has[np.ix_(rows, columns)]
            if has[:, 0].all():
                steps += [*self._own("work", rows, lead), *self._column(rows, columns[0])]
                lead, columns = self._works[rows, columns[0] + 1], columns[1:]
                continue
            cut = _first_cut(has)
            # The own time at the cut stays on the left, unless only the right side depends on it.
            last = np.where(has[:, :cut], columns[:cut] + 1, 0).max(axis=1)
            gap = np.where(last > 0, self._works[rows, last], lead)
            depends = [_differs(gap, each) for each in has.T]
            if any(depends[:cut]):
                if any(depends[cut:]) and len(np.unique(has, axis=0)) <= _FEW:
                    cut = len(columns)
                gap = 0 * gap
            else:
                self._works[rows, last] = 0
                lead = np.where(last > 0, lead, 0)
            steps += self._kinds(rows, columns[:cut], lead)
            lead, columns = gap, columns[cut:]
        return [*steps, *self._own("work", rows, lead)]

    def _kinds(self, rows: Numbers, columns: Numbers, lead: Numbers) -> list[Any]:
        """Return a choice among the plans, by the first column that each of them has."""
        has = self._has[np.ix_(rows, columns)]
        first = np.where(has.any(axis=1), has.argmax(axis=1), -1)
        kinds = [first == each for each in np.unique(first)]
        steps = []
        if not any(_differs(lead, kind) for kind in kinds):
            steps, lead = self._own("work", rows, lead), 0 * lead
        ways = [(int(kind.sum()), self._part(rows[kind], columns, lead[kind])) for kind in kinds]
        return [*steps, *_choice(ways)]

    def _column(self, rows: Numbers, column: int) -> list[Any]:
        cells = [self._cells[column][row] for row in rows.tolist()]
        times = len(cells[0].stages)
        steps = self._stage(rows.repeat(times), [each for cell in cells for each in cell.stages])
        if times == 1:
            return steps
        between = np.array([cell.between for cell in cells]).ravel() * (times - 1) / times
        return [
            with_options(
                [*steps, *self._own("work", rows.repeat(times - 1), between)], repeat=times
            )
        ]

    def _stage(self, rows: Numbers, stages: list[Stage]) -> list[Any]:
        branches, at = [], 0
        for targets, same in groupby([call.target for call in each] for each in stages[0]):
            copies, steps = len(list(same)), []
            for place, target in enumerate(targets):
                calls = [each[place] for stage in stages for each in stage[at : at + copies]]
                steps += self._own("work", rows.repeat(copies), np.array([c.work for c in calls]))
                steps += self._own(
                    "delay", rows.repeat(copies), np.array([c.network for c in calls])
                )
                steps.append(self._calls[target])
            branches.append(steps if copies == 1 else [with_options(steps, fan_out=copies)])
            at += copies
        return branches[0] if len(branches) == 1 else [{"parallel": [*map(_single, branches)]}]

    def _own(self, key: str, rows: Numbers, times: Numbers) -> list[Any]:
        if times.mean() < _NEGLIGIBLE:
            return []
        some = times >= _NEGLIGIBLE
        step: dict[str, Any] = {key: duration_of(times[some], self._negligible)}
        if some.mean() < 0.99:
            step["chance"] = float(some.mean())
        if isinstance(step[key], dict):
            recorded = some & self._is_original[rows]
            self.own.append(Own(step, self._traces[rows[recorded]], times[recorded]))
        return [step]


def with_options(steps: list[Any], **options: Any) -> dict[str, Any]:
    """Return one step that runs steps with options such as `chance`."""
    step = _single(steps)
    if isinstance(step, dict) and step.keys() <= {"call", "ignore_errors", "background"}:
        return step | options
    return {"call" if isinstance(step, str) else "steps": step, **options}


def _single(steps: list[Any]) -> Any:
    return steps[0] if len(steps) == 1 else steps


def _choice(ways: list[tuple[int, list[Any]]]) -> list[Any]:
    total = sum(number for number, _ in ways)
    some = [(number, steps) for number, steps in ways if steps]
    if len(some) == 1:
        return [with_options(some[0][1], chance=some[0][0] / total)]
    ways = sorted(ways, key=lambda way: -way[0])
    return [{"choose": [{"weight": n / total, "steps": _single(steps)} for n, steps in ways]}]


def _first_cut(has: Numbers) -> int:
    """Return the smallest number of columns that are independent of all later ones."""
    limit = np.clip(3.5 / np.sqrt(len(has)), 0.08, 0.6)
    single, before = _standard(has), has.cumsum(axis=1)
    pairs = np.abs(single.T @ single) / len(has)
    sums = np.abs((_standard(before) * _standard(before[:, -1:] - before)).mean(axis=0))
    cuts = range(1, has.shape[1])
    return next((c for c in cuts if max(pairs[:c, c:].max(), sums[c - 1]) < limit), has.shape[1])


def _differs(times: Numbers, chosen: Numbers) -> bool:
    """Return whether some of the times differ from the others, both surely and markedly."""
    some, others = chosen.sum(), (~chosen).sum()
    if not some or not others:
        return False
    scores = _standard(np.log(times + times.mean() / 10 + 1))
    distance = abs(scores[chosen].mean() - scores[~chosen].mean())
    is_marked = abs(times[chosen].mean() - times[~chosen].mean()) > times.mean() / 10
    return bool(is_marked and distance > max(0.15, 3 * np.sqrt(1 / some + 1 / others)))


def _standard(values: Numbers) -> Numbers:
    return (values - values.mean(axis=0)) / np.maximum(values.std(axis=0), 1e-9)  # type: ignore[no-any-return]
