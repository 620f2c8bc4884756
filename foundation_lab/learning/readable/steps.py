"""The readable form of an endpoint: steps with chances, alternatives and quantiles.

The stages of all plans are aligned as the columns of a table, with a row for each plan. The table
is read from left to right:

- A column that all rows have becomes a plain step.
- Where the columns on the left of a *cut* are independent of those on the right, the two parts
  become consecutive steps.
- Within such a part, the rows are divided by their first column. Each kind of row becomes an
  alternative, and is read in the same way.

A change must keep the expected number of calls to each target and the mean own time, because they
are the load of the model. So each recorded time goes into exactly one step.
"""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.learning.plans import list_targets
from foundation_lab.learning.readable.alignment import align
from foundation_lab.learning.readable.durations import describe_durations

if TYPE_CHECKING:
    from foundation_lab.learning.limits.ceilings import Numbers
    from foundation_lab.learning.plans import PlannedCall, RequestPlan, Stage

_NEGLIGIBLE: Final = 100
"""Nanoseconds of own time below which a step is left out: they come from rounding."""

_NEGLIGIBLE_PART: Final = 200
"""A time is constant if it varies by less than this part of a typical request, which is 0.5 %."""

_NEARLY_ALWAYS: Final = 0.99
"""A step that this share of the requests have is written without a chance."""

_FEW_KINDS: Final = 6
"""Up to this number of kinds, own times that differ are reason enough to keep them apart. More
alternatives would not be readable."""

_DEPENDENCE_ERRORS: Final = 3.5
"""The standard errors from which two columns are correlated; many pairs of them are tested."""

_LEAST_DEPENDENCE: Final = 0.08
"""A smaller correlation is not worth alternatives, even if a large sample shows it."""

_CLEAR_DEPENDENCE: Final = 0.6
"""A larger correlation counts even in a small sample, which could not show any otherwise."""

_DIFFERENCE_ERRORS: Final = 3
"""The standard errors from which the times of two groups differ surely."""

_LEAST_DIFFERENCE: Final = 0.15
"""The standard deviations from which a difference matters, however large the sample is."""

_MARKED_PART: Final = 10
"""Differences below this part of the mean, a tenth, change no forecast."""

_LEAST_DEVIATION: Final = 1e-9
"""The divisor for a column that does not vary."""


class Own(NamedTuple):
    """A step of own work or delay, with its recorded times and the trace of each."""

    step: dict[str, Any]
    traces: Numbers
    times: Numbers


class Readable(NamedTuple):
    """The steps of an endpoint as the data of a scenario file, and those with quantiles."""

    steps: list[Any]
    own: list[Own]


class _Way(NamedTuple):
    """An alternative: the number of requests that took it, and its steps."""

    requests: int
    steps: list[Any]


class _Cell(NamedTuple):
    """The repetitions of a stage in one plan, and the own times between them."""

    stages: list[Stage]
    between: list[int]


def describe_plans(plans: list[RequestPlan], calls: dict[str, Any], kinds: int) -> Readable:
    """Return the steps that describe the plans of an endpoint.

    Args:
        plans: The plans.
        calls: The step that calls each target.
        kinds: The maximum number of different sequences of calls; see `align`.
    """
    lengths = [plan.request.end - plan.request.begin for plan in plans]
    negligible = float(np.median(lengths)) / _NEGLIGIBLE_PART

    def describe(some: list[RequestPlan]) -> Readable:
        return _Table(some, calls, kinds, negligible).read()

    failed = np.array([plan.fails for plan in plans])
    works = np.array([sum(plan.works) for plan in plans])
    stages = np.array([len(plan.stages) for plan in plans])
    if not _differs(works, failed) and not _differs(stages, failed):
        steps, own = describe(plans)
        if failed.any():
            steps.append({"error_rate": float(failed.mean())})
        return Readable(steps, own)

    # Failures are a kind of their own, as when they end early.
    successes = [plan for plan in plans if not plan.fails]
    failures = [plan for plan in plans if plan.fails]
    good = describe(successes)
    bad = describe(failures)
    ways = [
        _Way(len(successes), good.steps),
        _Way(len(failures), [*bad.steps, {"error_rate": 1}]),
    ]
    return Readable(_describe_choice(ways), good.own + bad.own)


class _Table:
    """Aligned plans. Reading uses up their own times, so a table is read once.

    In all methods, `rows` and `columns` are the positions of a part of the table, and `lead` is the
    own time of each of these rows before that part.
    """

    def __init__(
        self,
        plans: list[RequestPlan],
        calls: dict[str, Any],
        kinds: int,
        negligible: float,
    ) -> None:
        self._calls = calls
        self._negligible = negligible
        self._own: list[Own] = []
        self._traces = np.array([plan.request.trace for plan in plans])

        table, width = align(plans, kinds)
        # The times of a substitute say nothing about the trace of the plan that it replaces.
        self._is_original = np.zeros(len(plans), dtype=bool)
        self._has = np.zeros((len(plans), width), dtype=bool)
        self._cells: list[dict[int, _Cell]] = [{} for _ in range(width)]
        # The own time before the first stage, and after each column.
        self._works = np.zeros((len(plans), width + 1))
        for row, (plan, places) in enumerate(table):
            self._is_original[row] = plan is plans[row]
            self._fill(row, plan, places)

    def read(self) -> Readable:
        """Return the steps of the whole table."""
        height, width = self._has.shape
        lead = self._works[:, 0].copy()
        steps = self._read_part(np.arange(height), np.arange(width), lead)
        return Readable(steps, self._own)

    def _fill(self, row: int, plan: RequestPlan, places: list[tuple[int, int]]) -> None:
        self._works[row, 0] = plan.works[0]
        first = 0
        for column, times in places:
            end = first + times
            between = plan.works[first + 1 : end]
            stages = plan.stages[first:end]
            self._cells[column][row] = _Cell(stages, between)
            self._has[row, column] = True
            self._works[row, column + 1] = plan.works[end]
            first = end

    def _select(self, rows: Numbers, columns: Numbers) -> Numbers:
        """Return which of the rows have which of the columns."""
        return np.asarray(self._has[np.ix_(rows, columns)])

    def _read_part(self, rows: Numbers, columns: Numbers, lead: Numbers) -> list[Any]:
        """Return the steps for a part of the table."""
        is_used = self._select(rows, columns).any(axis=0)
        columns = columns[is_used]
        steps: list[Any] = []
        while len(columns):
            first = columns[0]
            if self._has[rows, first].all():
                steps += self._describe_own_time("work", rows, lead)
                steps += self._read_column(rows, first)
                lead = self._works[rows, first + 1]
                columns = columns[1:]
            else:
                cut, before, after = self._divide(rows, columns, lead)
                steps += self._read_alternatives(rows, columns[:cut], before)
                lead = after
                columns = columns[cut:]
        return steps + self._describe_own_time("work", rows, lead)

    def _divide(
        self,
        rows: Numbers,
        columns: Numbers,
        lead: Numbers,
    ) -> tuple[int, Numbers, Numbers]:
        """Return the number of columns before the first cut, and the leads of both sides.

        The own time at the cut stays on the left if it depends on the columns there. Otherwise it
        is taken out of the table and leads the right side, so that alternatives need not repeat it.
        """
        has = self._select(rows, columns)
        cut = _first_cut(has)
        # The place in `_works` after each row's last column on the left; 0 if it has none there.
        places = np.where(has, columns + 1, 0)
        last = places[:, :cut].max(axis=1)
        has_left = last > 0
        at_cut = np.where(has_left, self._works[rows, last], lead)

        depends = [_differs(at_cut, column) for column in has.T]
        if not any(depends[:cut]):
            self._works[rows, last] = 0
            return cut, np.where(has_left, lead, 0), at_cut
        connects_both_sides = any(depends[cut:])
        if connects_both_sides and len(np.unique(has, axis=0)) <= _FEW_KINDS:
            cut = len(columns)
        return cut, lead, np.zeros_like(at_cut)

    def _read_alternatives(self, rows: Numbers, columns: Numbers, lead: Numbers) -> list[Any]:
        """Return a choice among the rows, by the first column that each of them has."""
        has = self._select(rows, columns)
        first_column = np.where(has.any(axis=1), has.argmax(axis=1), -1)
        kinds = [first_column == each for each in np.unique(first_column)]

        common = []
        if not any(_differs(lead, kind) for kind in kinds):
            common = self._describe_own_time("work", rows, lead)
            lead = np.zeros_like(lead)

        ways = []
        for kind in kinds:
            steps = self._read_part(rows[kind], columns, lead[kind])
            ways.append(_Way(int(kind.sum()), steps))
        return common + _describe_choice(ways)

    def _read_column(self, rows: Numbers, column: int) -> list[Any]:
        """Return the steps of a column that all rows have: a stage, or a loop over one."""
        cells = [self._cells[column][row] for row in rows.tolist()]
        times = len(cells[0].stages)
        stages = [stage for cell in cells for stage in cell.stages]
        steps = self._read_stage(rows.repeat(times), stages)
        if times == 1:
            return steps

        # The loop works after each of its calls, but the plans only between them.
        pauses = times - 1
        between = np.array([cell.between for cell in cells]).ravel()
        per_call = between * pauses / times
        steps += self._describe_own_time("work", rows.repeat(pauses), per_call)
        return [_add_options(steps, repeat=times)]

    def _read_stage(self, rows: Numbers, stages: list[Stage]) -> list[Any]:
        """Return the steps of stages of one shape. Equal branches become a fan-out."""
        parallel = []
        first = 0
        for _, equal in groupby(stages[0], key=list_targets):
            copies = len(list(equal))
            end = first + copies
            branches = [branch for stage in stages for branch in stage[first:end]]
            steps = self._read_branch(rows.repeat(copies), branches)
            if copies > 1:
                steps = [_add_options(steps, fan_out=copies)]
            parallel.append(steps)
            first = end
        if len(parallel) == 1:
            return parallel[0]
        return [{"parallel": [_single(steps) for steps in parallel]}]

    def _read_branch(self, rows: Numbers, branches: list[list[PlannedCall]]) -> list[Any]:
        """Return the steps of branches that call the same targets."""
        steps = []
        for calls in zip(*branches, strict=True):
            works = np.array([call.work for call in calls])
            delays = np.array([call.network for call in calls])
            steps += self._describe_own_time("work", rows, works)
            steps += self._describe_own_time("delay", rows, delays)
            steps.append(self._calls[calls[0].target])
        return steps

    def _describe_own_time(self, key: str, rows: Numbers, times: Numbers) -> list[Any]:
        """Return a step of ``work`` or ``delay`` that takes `times`; no step if they are tiny."""
        if times.mean() < _NEGLIGIBLE:
            return []
        takes_time = times >= _NEGLIGIBLE
        duration = describe_durations(times[takes_time], self._negligible)
        step: dict[str, Any] = {key: duration}
        chance = float(takes_time.mean())
        if chance < _NEARLY_ALWAYS:
            step["chance"] = chance

        has_quantiles = isinstance(duration, dict)
        if has_quantiles:
            recorded = takes_time & self._is_original[rows]
            traces = self._traces[rows[recorded]]
            self._own.append(Own(step, traces, times[recorded]))
        return [step]


def _add_options(steps: list[Any], **options: Any) -> dict[str, Any]:
    """Return one step that runs steps with options such as `chance`."""
    step = _single(steps)
    if isinstance(step, str):
        return {"call": step, **options}
    if isinstance(step, dict) and step.keys() <= {"call", "ignore_errors", "background"}:
        return step | options
    return {"steps": step, **options}


def _single(steps: list[Any]) -> Any:
    return steps[0] if len(steps) == 1 else steps


def _describe_choice(ways: list[_Way]) -> list[Any]:
    """Return a choice, the most frequent way first; or a chance, if only one way has steps."""
    total = sum(way.requests for way in ways)
    with_steps = [way for way in ways if way.steps]
    if len(with_steps) == 1:
        (only,) = with_steps
        return [_add_options(only.steps, chance=only.requests / total)]

    alternatives = [
        {"weight": way.requests / total, "steps": _single(way.steps)}
        for way in sorted(ways, key=lambda way: -way.requests)
    ]
    return [{"choose": alternatives}]


def _first_cut(has: Numbers) -> int:
    """Return the smallest number of columns that are independent of all later ones."""
    height, width = has.shape
    by_chance = _DEPENDENCE_ERRORS / np.sqrt(height)
    limit = np.clip(by_chance, _LEAST_DEPENDENCE, _CLEAR_DEPENDENCE)

    scores = _standardise(has)
    pair_correlations = np.abs(scores.T @ scores) / height

    # Many weak correlations add up, so the numbers of stages on both sides are compared, too.
    on_the_left = has.cumsum(axis=1)
    on_the_right = on_the_left[:, -1:] - on_the_left
    products = _standardise(on_the_left) * _standardise(on_the_right)
    side_correlations = np.abs(products.mean(axis=0))

    for cut in range(1, width):
        strongest_pair = pair_correlations[:cut, cut:].max()
        if max(strongest_pair, side_correlations[cut - 1]) < limit:
            return cut
    return int(width)


def _differs(times: Numbers, chosen: Numbers) -> bool:
    """Return whether the chosen times differ from the others, both surely and markedly."""
    some = chosen.sum()
    others = (~chosen).sum()
    if not some or not others:
        return False

    def distance(values: Numbers) -> float:
        difference = values[chosen].mean() - values[~chosen].mean()
        return float(abs(difference))

    marked = times.mean() / _MARKED_PART
    # Logarithms keep a few slow requests from deciding; the offset does so for times near 0.
    scores = _standardise(np.log(times + marked + 1))
    by_chance = _DIFFERENCE_ERRORS * np.sqrt(1 / some + 1 / others)
    is_sure = distance(scores) > max(_LEAST_DIFFERENCE, by_chance)
    return bool(is_sure and distance(times) > marked)


def _standardise(values: Numbers) -> Numbers:
    deviations = np.maximum(values.std(axis=0), _LEAST_DEVIATION)
    centred = values - values.mean(axis=0)
    return np.asarray(centred / deviations)
