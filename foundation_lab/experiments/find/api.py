"""`lab.find`, a bisection search for the first parameter value that meets a set of limits.

Each round bisects with a few runs per value to locate the first value that a larger sample is
likely to confirm, and then runs that sample. Once a value is confirmed, sample sizes double so that
values closer to the limit can be resolved. The remaining runs go to the preceding value.

A value is tested again whenever it gets more runs. The error probability allowed for each test is
proportional to its number of runs, which keeps the total over all tests of a value within budget.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from statistics import NormalDist
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab._interface.suggestions import explains_options
from foundation_lab.analytics.inputs.arguments import require_confidence
from foundation_lab.analytics.objectives.indicators.waiters import too_few_granted
from foundation_lab.analytics.objectives.many_values import excerpt_of
from foundation_lab.analytics.run_metrics.metrics import RunMetric
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.verdicts.judge import (
    Criterion,
    JudgedSetting,
    judge_runs,
    with_metrics,
)
from foundation_lab.analytics.verdicts.limits import Limit, note_on_limits
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import OutOf, Phrase, Worded
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Column
from foundation_lab.experiments.harness.bounds import figure_in, rows_in
from foundation_lab.experiments.harness.cells import (
    IN_UNIT_OF_METRIC,
    Range,
    Value,
    formatter_of,
    metric_words,
    unit_of,
    with_frame,
)
from foundation_lab.experiments.harness.context import context_of, figure_of, named
from foundation_lab.experiments.harness.failures import shortfall
from foundation_lab.experiments.harness.forecasts.ranges import (
    FASTER,
    SLOWER,
    at_end,
    meaning,
    range_of,
)
from foundation_lab.experiments.harness.forecasts.reliability import Trust, caution_lines
from foundation_lab.experiments.harness.models.source import Runnable
from foundation_lab.experiments.harness.settings import (
    SEEDS,
    as_text,
    column,
    listed,
    printable,
)
from foundation_lab.experiments.sweep.cautions import cautions_of
from foundation_lab.experiments.sweep.cautions.failed_runs import bad_news
from foundation_lab.experiments.sweep.display.tables import runs_table
from foundation_lab.experiments.sweep.experiment import Experiment, next_seeds
from foundation_lab.experiments.sweep.results import Results, SettingRuns
from foundation_lab.prose import Note, code, plain, printable_note, sentence
from foundation_lab.recording.aggregates.intervals import IntervalEstimate
from foundation_lab.recording.objectives.declaring import Limits
from foundation_lab.recording.objectives.parts import family_of
from foundation_lab.units.formatting import count_text, truncated
from foundation_lab.units.quantities import whole
from foundation_lab.units.values import COUNT, TEXT

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.table import Table

FIRST_RUNS: Final = 5
"""The runs of a value during bisection. The answer needs at least `SEEDS`."""

RESOLUTION: Final = 16
"""A round of bisection ends at this fraction of the undecided values; few runs are not precise."""

CAUTION_GROWTH: Final = 1.5
"""After a round without an answer, the expected intervals are widened by this factor. The next
round then looks for a value that is further from the limit, and so easier to confirm."""

MOST_CAUTION: Final = 4.0
"""The bound of that widening, so that the search does not move ever further from the limit."""

LOOKS_PER_RUN: Final = 3
"""The runs of all looks at one value, as a multiple of `max_runs`. Samples that double add up to
twice the last one, and that may be followed by one that is cut short."""

SKEW_ALLOWANCE: Final = 2
"""The allowed error is divided by this, because on one side of skewed values, t intervals err more
often than they state."""

MOST_RUNS: Final = 1_000_000
"""A value that needs more runs than this is reported as impossible to decide."""

_LARGEST_Z: Final = 7
"""Beyond this many standard deviations, a confidence would be rounded to 1."""

_LONGEST_FIGURE: Final = 16
"""The characters of a value that fit in large type."""

_MOST_NAMED: Final = 2
"""The values of an attribute that the headline lists."""

MET: Final = "met"
UNDECIDED: Final = "undecided"
MISSED: Final = "missed"
NO_VALUE: Final = "no value"
FAILED: Final = "failed"
VERDICTS: Final = (MET, UNDECIDED, MISSED, NO_VALUE, FAILED)
"""From the best to the worst. A value has the worst verdict of its limits."""

_NOTHING_TO_MEET: Final = (
    "find() needs a limit, because the model has no objectives. Pass one such as "
    "at_most={'p99': '200ms'} (--at-most p99=200ms on the command line)."
)

_REJECTED: Final = frozenset({MISSED, NO_VALUE, FAILED})
_STEPS: Final = {
    "metric": pl.String,
    **dict.fromkeys(("limit", "estimate", "low", "high"), pl.Float64),
    **dict.fromkeys(("runs", "met"), pl.Int64),
    "verdict": pl.String,
}


@dataclass(repr=False, eq=False)
class Found(Result):
    """The result of `lab.find`. It is truthy if a value was found.

    Attributes:
        name: The scenario path or function argument that was varied.
        value: The first value that meets the limits, or ``None`` if there is none.
        too_close: Earlier values that might also meet the limits, but need more runs to tell.
        steps: One row per tested value and limit or objective, with `value`, `metric`, `limit`,
            `estimate`, `low`, `high`, `runs`, `met` (the runs within the limit) and `verdict`. The
            verdict is ``met``, ``missed``, ``undecided``, ``no value`` (a run returned ``None`` or
            NaN) or ``failed`` (a run failed). The intervals are adjusted for repeated testing.
        results: The `Results` of all runs.
        range: For a learned model, the first value that meets the limits at each end of the
            forecast range, faster end first. An entry is ``None`` if no value does.
    """

    name: str
    value: Any
    too_close: list[Any]
    steps: pl.DataFrame
    results: Results
    _has_answer: bool
    range: tuple[Any, Any] | None = None
    _judged: SettingRuns | None = None
    _skipped_first: str = ""
    _remedy: str = ""
    _conditions: Sequence[Criterion] = ()
    _checks: Sequence[_Check] = ()

    def __bool__(self) -> bool:
        return self._has_answer

    @cached_property  # unlike a property, it lets a program assign a `frame` of its own
    def frame(self) -> pl.DataFrame:
        """The same table as `steps`."""
        return self.steps

    @property
    def headline(self) -> str:
        """A one-sentence summary of the result, which also mentions any failed runs."""
        limits = " and ".join(_limits_in_words(self._conditions))
        limits = limits or "its objectives"  # only a complete run shows them
        if self:
            answer = f"{code(f'{self.name}={self._text(self.value)}')} is the first value"
        else:
            answer = f"No value of {code(self.name)} was"
        caveat = f", but {count_text(self._failed, 'run')} failed" if self._failed else ""
        return printable(f"{answer} shown to keep {limits}{caveat}.")

    @property
    def cautions(self) -> list[str]:
        """Caveats that apply to this result, as shown in a notebook and by `print`."""
        clauses = []
        if self._failed:
            consequence = "their values count as misses, although they might meet the limits"
            clauses.append(shortfall(self.results.runs, consequence))
        if self.results.interrupted:
            clauses.append(
                f"the search was interrupted after {count_text(len(self.results), 'run')}"
            )
        tried = [as_text(runs.setting[self.name]) for runs in self.results.runs]
        for words, was_run in ((UNDECIDED, True), ("not tried within `max_runs`", False)):
            if values := [
                each for each in self.too_close if (self._text(each) in tried) == was_run
            ]:
                remedy = f"; {self._remedy}" if was_run and self._remedy else ""
                clauses.append(f"{words}: {', '.join(map(self._text, values))}{remedy}")
        if NO_VALUE in self.steps["verdict"]:
            clauses.append("some runs produced no value, which counts as a miss")
        if self._has_overload:
            clauses.append("a value counts as a miss if most requests in a run were not granted")
        elif objection := self._objection:
            clauses.append(objection)
        return [*(printable(sentence(text)) for text in clauses), *self._cautions_on_answer()]

    @property
    def _title(self) -> str:
        return named(self.results.name, f"search for {self.name}")

    def _blocks(self) -> list[Block]:
        chart = figure_of(self._chart_of_steps, self.results.name)
        return [*self._card.blocks(chart), runs_table(self.results)]

    @property
    def _card(self) -> Card:
        return self._card_naming("max_runs")

    def _card_naming(self, option: str) -> Card:
        """Return the steps and the answer, with the caller's name for `max_runs`."""
        results, cautions = self.results, self.cautions
        lacks_remedy = bool(self.too_close) and not self._remedy
        footer = [
            "the search assumes that later values are never worse",
            "brackets show confidence intervals, widened for repeated testing",
            Note("", f"a larger `{option}` may resolve the close cases") if lacks_remedy else "",
            *results.notes,
            meaning(results.runs[0].basis) if results.trusts else "",
        ]
        remarks = [*map(printable, self._on_forecast())]
        remarks += filter(None, [note_on_limits(results.limits, results._outcomes)])
        return Card(
            self.headline,
            self._table(),
            footer,
            cautions,
            findings=remarks,
            advisories=results._advisories,
            context=context_of(replace(results, runs=self._tried or results.runs)),
            figures=list(self._figures()),
        )

    def _figures(self) -> Iterator[KeyFigure]:
        """Yield the answer, and its estimates or else those of the best value that was tried."""
        tried = f"of {count_text(self.steps['value'].n_unique(), 'value')} tried"
        label = f"first {code(self.name.rpartition('.')[2])} within the limits"
        if self:
            yield KeyFigure(label, truncated(self._text(self.value), _LONGEST_FIGURE), tried)
        else:
            yield KeyFigure(label, "none", tried)
        if self._judged is None:
            return
        where = code(self.results.labels[list(self.results.runs).index(self._judged)])
        for limit, metric, *_ in self._conditions:
            value = metric.text(figure_in(metric.estimate(self._judged.finished)))
            condition = f"limit {'≤' if limit.is_upper else '≥'} {metric.text(limit.value)}"
            yield KeyFigure(f"{metric_words(metric)} with {where}", value, condition)

    @property
    def _tried(self) -> list[SettingRuns]:
        return [runs for runs in self.results.runs if runs.outcomes]

    def _on_forecast(self) -> Iterator[str]:
        """Yield the range and the bottleneck of a learned model."""
        if self.range is not None:
            yield _range_text(self.name, *self.range)
        if (trust := self._trust()) is not None:
            yield f"{self._subject}, the busiest resource is: {trust.busiest_text}."
            if trust.collapsed:
                yield f"Collapsed: {trust.collapsed_text}."

    def _table(self) -> Table:
        rows = rows_in(self.steps)
        metrics = [check.metric for check in self._checks]
        verdicts = list(map(_verdict_cell, self.steps["verdict"], self._checks))
        units, values = list(map(unit_of, metrics)), self.steps["value"]
        ranges = list(map(self._forecast_range, values, metrics)) if self.results.trusts else []
        columns = [
            Column("value", [Worded(each, as_text(each)) for each in values], TEXT),
            Column("metric", self.steps["metric"], TEXT),
            Column("estimate", list(map(Value.of, metrics, rows)), units),
            Column("range_low", ranges, units, "range"),
            Column("met", [OutOf(r["met"], r["runs"]) for r in rows], COUNT, "runs within limit"),
            Column("verdict", verdicts, TEXT),
        ]
        by_column = dict.fromkeys(IN_UNIT_OF_METRIC, units)
        write = formatter_of(self.results._outcomes)
        options = {"write": write, "name": "search", "title": "Values tried"}
        table = with_frame(columns, self.steps, by_column, **options)
        targets, notes = excerpt_of(self.results._objectives)
        if not notes:
            return table
        hidden = {each.metric for each in self.results._objectives.targets}
        hidden -= {each.metric for each in targets}
        shown = [at for at, metric in enumerate(self.steps["metric"]) if metric not in hidden]
        return replace(table, excerpt=shown, notes=notes)

    def _forecast_range(self, value: Any, metric: RunMetric) -> Range | None:
        tried = (runs for runs in self.results.runs if runs.setting[self.name] == value)
        return next((Range(metric, *range_of(metric, runs.finished)) for runs in tried), None)

    def _chart(self, *metrics: str, **options: Any) -> Chart:
        """Return the chart of `plot`: the steps, or with arguments as `Results.plot` has it."""
        if metrics or options:
            return self.results._chart(*metrics, **options)
        return self._chart_of_steps()

    def _chart_of_steps(self) -> Chart:
        from foundation_lab.experiments.find.plot import chart_of  # noqa: PLC0415  (slow)

        return chart_of(self)

    def _cautions_on_answer(self) -> list[str]:
        cautions: list[str] = []
        trust = self._trust()
        if self._skipped_first and not self:
            advice = (
                "if earlier values perform better (lower loads, for example), reverse their order."
            )
            cautions.append(Note(f"{code(self._skipped_first)} was not tried", advice))
        if self._judged is not None:
            runs = self._judged.finished
            setting = {f"{self.name}={as_text(self._judged.setting[self.name])}": runs}
            cautions += cautions_of(setting) if trust is None else bad_news(setting)
            cautions += self.results._judged[self._judged].uncovered
        if trust is not None:
            cautions += caution_lines([trust], [self._subject])
        return list(map(printable_note, cautions))

    @property
    def _subject(self) -> str:
        return f"With {self._text(self.value)}" if self else "With the best value that was tried"

    @property
    def _failed(self) -> int:
        return sum(bool(outcome.error) for outcome in self.results._outcomes)

    @property
    def _has_overload(self) -> bool:
        outcomes = self.results._outcomes
        limited = [each.limit.metric for each in self._conditions]
        return any(too_few_granted(name, each.all_figures) for each in outcomes for name in limited)

    @property
    def _objection(self) -> str | None:
        """Why a value was rejected although its estimate is within a limit, if one was."""
        for label, runs in zip(self.results.labels, self.results.runs, strict=True):
            judged = self.results._judged[runs]
            loss = next((gap.statement for gap in judged.losses if not gap.may_be_chance), None)
            for limit, metric, _, objection, _ in judged.conditions:
                reason = objection or loss
                if reason and limit.allows(figure_in(metric.estimate(runs.finished))):
                    return f"{code(label)} counts as a miss, because {reason}"
        return None

    def _text(self, value: Any) -> str:
        return as_text(self.results._masked({self.name: value})[self.name])

    def _trust(self) -> Trust | None:
        """Return the trust in the answer, or else in the best value that was judged."""
        if not self.results.trusts or self._judged is None:
            return None
        return self.results.trusts[list(self.results.runs).index(self._judged)]


def _limits_in_words(conditions: Sequence[Criterion]) -> Iterator[str]:
    """Yield each limit, and only once the one that many values of an attribute have."""
    families: dict[Limit, list[Criterion]] = {}
    for each in conditions:
        family = each.limit._replace(metric=family_of(each.limit.metric))
        families.setdefault(family, []).append(each)
    for family, members in families.items():
        if len(members) > _MOST_NAMED:
            yield f"{family.text(members[0].metric)} for {len(members):,} values"
        else:
            yield from (each.limit.text(each.metric) for each in members)


def _verdict_cell(verdict: str, check: _Check) -> Worded:
    """Return a verdict, with its reason if the other cells of its row do not show one."""
    is_puzzling = check.met == check.runs or check.limit.allows(figure_in(check.interval))
    if verdict in {MISSED, UNDECIDED} and check.reason and is_puzzling:
        return Worded(verdict, Phrase(f"{verdict}: {plain(check.reason)}"))
    return Worded(verdict, verdict)


def _range_text(name: str, faster: Any, slower: Any) -> str:
    if faster is None:
        return "No value meets the limits, even at the optimistic end of the forecast range."
    if slower is None:
        values = f"{as_text(faster)} to beyond the last value"
    elif faster == slower:
        values = f"still {as_text(faster)}"
    else:
        values = f"{as_text(faster)} to {as_text(slower)}"
    return f"Allowing for model error, the answer for {name} is {values}."


@explains_options(Experiment)
def find(
    model: Runnable,
    name: str,
    values: Iterable[Any],
    metric: str | None = None,
    *,
    at_most: Limits | float | str | None = None,
    at_least: Limits | float | str | None = None,
    max_runs: int = 200,
    confidence: float = 0.95,
    **options: Any,
) -> Found:
    """Find the first value of a parameter that meets the model's objectives and your limits.

    Use it for capacity planning. The search assumes that `values` is ordered from worst to best, so
    list pool sizes in ascending order to find the smallest sufficient pool, or arrival rates in
    descending order to find the highest sustainable load. Objectives and limits apply to the
    estimates in `Results.summary`, not to individual runs.

    Args:
        model: A scenario or model function, as for `sweep`.
        name: Scenario path or function argument to vary.
        values: Candidate values, ordered from worst to best.
        metric: Metric to limit, if `at_most` or `at_least` is a single value.
        at_most: An upper limit for `metric`, or a dict of limits such as ``{"p99": "200ms"}``.
        at_least: A lower limit for `metric`, or a dict of limits such as ``{"success": 0.99}``.
        max_runs: Total budget of runs, at least 40. Defaults to 200. A learned model gets 5 extra
            runs for each additional value needed to determine its range.
        confidence: Confidence level at which the value must meet the limits, based on at least 20
            runs. Defaults to 0.95.
        **options: Passed to `sweep`. Accepts `overrides` and the arguments that follow it.

    Returns:
        A `Found` object with the value and the evidence for it. If it lists values in `too_close`,
        a caution says about how many runs would resolve them.

    Raises:
        ValueError: If there is neither a limit nor an objective, or an argument is out of range.
            See also `sweep`.

    Examples:
        >>> from foundation_lab import lab
        >>> def wait(seed, servers):
        ...     return 1 / servers + seed % 2 / 100
        >>> lab.find(wait, "servers", range(1, 17), "value", at_most=0.2, workers=0).headline
        '`servers=6` is the first value shown to keep value at most 0.2.'

    Notes:
        A value is rejected if any of its runs fails, has a bug, violates a rule, stalls, or
        produces no value for a limited metric. It is also rejected if it loses work that would fail
        a `gate`, if unfinished work leaves a limit undecided, or if a SimPy wait time is
        limited and most requests never got the resource.
    """
    experiment = Experiment(model, **options)
    experiment.set_limits(_by_metric(metric, at_most), _by_metric(metric, at_least))
    scenario = experiment.source.declared_for({})
    if scenario and not (experiment.limits or experiment.source.objectives or scenario.objectives):
        raise ValueError(_NOTHING_TO_MEET)
    search = _Search(
        experiment,
        name,
        listed(name, values),
        whole("max_runs", max_runs, 2 * SEEDS),
        require_confidence(confidence),
    )
    with experiment:
        search.run()
        search.find_range()
    return search.found()


def error_of_look(runs: int, max_runs: int, confidence: float) -> float:
    """Return the probability with which one side of an interval from `runs` runs may be wrong.

    >>> round(error_of_look(200, max_runs=200, confidence=0.94), 9)
    0.01
    """
    allowed = (1 - confidence) / SKEW_ALLOWANCE
    return allowed * runs / (LOOKS_PER_RUN * max_runs)


def _by_metric(metric: str | None, limit: Any) -> Any:
    return limit if metric is None or limit is None else {metric: limit}


class _Check(NamedTuple):
    """The verdict on one limit for one value, with any `reason` apart from its estimate."""

    limit: Limit
    metric: RunMetric
    interval: IntervalEstimate
    runs: int
    met: int
    verdict: str
    reason: str


@dataclass
class _Search:
    """The state of a search. Values are referred to by their position."""

    experiment: Experiment
    name: str
    values: list[Any]
    max_runs: int
    confidence: float

    def __post_init__(self) -> None:
        self._runs: dict[int, SettingRuns] = {}
        self._checks: dict[int, list[_Check]] = {}
        self._runs_left = self.max_runs
        self._range: tuple[Any, Any] | None = None
        for end in (0, len(self.values) - 1):  # invalid values are reported before any run
            self._runs_of(end)

    def run(self) -> None:
        """Search until all values are decided or no runs are left."""
        count, caution = SEEDS, 1.0
        while self._runs_left and self._undecided():
            self._round(count, caution)
            if self._has_answer():
                count, caution = min(2 * count, self.max_runs), 1.0
            else:
                caution = min(CAUTION_GROWTH * caution, MOST_CAUTION)

    def find_range(self) -> None:
        """Find the answers at the two ends of a learned model's range."""
        if self._runs_of(0).basis is None:
            return
        answer, count = self._undecided().stop, len(self.values)
        faster = self._first_at_end(FASTER, 0, answer)
        slower = self._first_at_end(SLOWER, answer, count)
        values = [*self.values, None]
        self._range = (values[faster], values[slower])

    def found(self) -> Found:
        """Return the result of the search so far."""
        undecided = self._undecided()
        # The value before the answer is named in any case, the others after a full sample.
        close = [at for at in undecided[:-1] if self._count(at) >= SEEDS]
        close += () if self.experiment.results.interrupted else undecided[-1:]
        tried_values, rows = [], []
        for at in sorted(self._checks):
            for limit, _, interval, runs, met, verdict, _ in self._checks[at]:
                is_unconfirmed = at in undecided and self._verdict(at) == MET
                estimate, low, high, _ = interval
                shown = UNDECIDED if is_unconfirmed else verdict
                tried_values.append(self._shown(at))
                rows.append((limit.metric, limit.value, estimate, low, high, runs, met, shown))
        steps = pl.DataFrame(rows, schema=_STEPS, orient="row")
        judged = undecided.stop if self._has_answer() else max(self._checks, default=-1)
        return Found(
            self.name,
            self.values[undecided.stop] if self._has_answer() else None,
            [self.values[at] for at in close],
            steps.insert_column(0, column("value", tried_values)),
            self.experiment.results,
            self._has_answer(),
            self._range,
            self._runs.get(judged),
            "" if 0 in self._checks else f"{self.name}={as_text(self._shown(0))}",
            next((self._remedy(at) for at in reversed(close) if at in self._checks), ""),
            self._judge(self._runs_of(max(judged, 0)).finished).conditions,
            [check for at in sorted(self._checks) for check in self._checks[at]],
        )

    def _remedy(self, at: int) -> str:
        """Return what would decide a value that is too close to call."""
        value = code(f"{self.name}={as_text(self._shown(at))}")
        checks = [check for check in self._checks[at] if check.verdict == UNDECIDED]
        outcomes = self._runs[at].finished
        count = max(2 * len(outcomes), SEEDS)
        while count <= MOST_RUNS:
            confidence = self._confidence_like(count, len(outcomes), max(2 * count, self.max_runs))
            expected = ((each.limit, each.metric.estimate(outcomes, confidence)) for each in checks)
            verdicts = {_verdict_on_interval(*each) for each in expected}
            if MISSED in verdicts or UNDECIDED not in verdicts:
                runs = f"about {count:,} runs would decide {value}"
                return f"{runs}, so raise `max_runs` or use longer runs"
            count *= 2
        if any(each.interval.low is None for each in checks):
            return f"{value} has too few values for an interval, so use longer runs"
        return f"{value} is at the limit, which no number of runs can decide, so loosen the limit"

    def _shown(self, at: int) -> Any:
        return self.experiment.masks.shown({self.name: self.values[at]})[self.name]

    # -- Choosing runs -------------------------------------------------------------------------

    def _round(self, count: int, caution: float) -> None:
        """Try to confirm a value with `count` runs, or else give the last undecided one more."""
        undecided, had_answer = self._undecided(), self._has_answer()
        candidate = self._first_promising(undecided, count, caution)
        if candidate in self._undecided():
            self._confirm(candidate, count)
            return
        last = undecided[-1]
        can_larger_samples_help = had_answer and count < self.max_runs
        if last in self._undecided() and not can_larger_samples_help:
            self._try(last, max(FIRST_RUNS, 2 * self._count(last)))

    def _first_promising(self, undecided: range, count: int, caution: float) -> int:
        """Return about the first position that `count` runs should confirm, or the range's end."""
        tried = [at for at in self._checks if at in undecided]
        doubtful = [at for at in tried if not self._is_promising(at, count, caution)]
        low = max(doubtful) + 1 if doubtful else undecided.start
        high = min((at for at in tried if at >= low), default=undecided.stop)
        tolerance = len(undecided) // RESOLUTION
        # Enough runs must remain to confirm an answer.
        while high - low > tolerance and self._runs_left >= FIRST_RUNS + SEEDS:
            middle = (low + high) // 2
            self._try(middle, FIRST_RUNS)
            if self._is_promising(middle, count, caution):
                high = middle
            else:
                low = middle + 1
        return high

    def _confirm(self, at: int, count: int) -> None:
        """Double the runs of a value up to `count`, while it is undecided and promising."""
        while at in self._undecided() and self._is_promising(at, count, caution=1.0):
            self._try(at, min(2 * self._count(at), count))

    def _is_promising(self, at: int, count: int, caution: float) -> bool:
        """Return whether the intervals would be within the limits, if `count` runs were alike."""
        outcomes = self._runs[at].finished
        count = min(count, len(outcomes) + self._runs_left)
        if len(outcomes) >= count or self._verdict(at) in _REJECTED:
            return False

        confidence = self._confidence_like(count, len(outcomes), self.max_runs, caution)
        for check in self._checks[at]:
            estimate, low, high, _ = check.metric.estimate(outcomes, confidence)
            known = [each for each in (estimate, low, high) if each is not None]
            if not all(map(check.limit.allows, known)):
                return False
        return True

    def _confidence_like(self, count: int, runs: int, max_runs: int, caution: float = 1) -> float:
        """Return the confidence at which `runs` runs give as wide an interval as `count` will."""
        normal = NormalDist()
        z_of_count = normal.inv_cdf(1 - error_of_look(count, max_runs, self.confidence))
        z = caution * z_of_count * math.sqrt(runs / count)
        return 2 * normal.cdf(min(z, _LARGEST_Z)) - 1

    def _try(self, at: int, count: int) -> None:
        """Bring a value to `count` runs, as far as runs are left, and judge it."""
        runs = self._runs_of(at)
        seeds = next_seeds(runs, count)[: self._runs_left]
        if seeds:
            self._runs_left -= len(seeds)
            self.experiment.run({runs: seeds})
            judged = self._judge(runs.finished)
            if runs.complete and not judged.conditions:  # only a run shows a function's objectives
                raise ValueError(_NOTHING_TO_MEET)
            self._checks[at] = [self._check(judged, each) for each in judged.conditions]

    def _first_at_end(self, end: int, low: int, high: int) -> int:
        """Return the first position from `low` whose estimates hold at an end; at most `high`."""
        while low < high:
            middle = (low + high) // 2
            runs = self._runs_of(middle)
            self.experiment.run({runs: next_seeds(runs, FIRST_RUNS)})
            judged = self._judge(at_end(runs.finished, end))
            if all(_holds(judged, each) for each in judged.conditions):
                high = middle
            else:
                low = middle + 1
        return high

    def _runs_of(self, at: int) -> SettingRuns:
        if at not in self._runs:
            setting = {self.name: self.values[at]}
            self._runs[at] = self.experiment.add(setting)
        return self._runs[at]

    # -- Judging values ------------------------------------------------------------------------

    def _judge(self, outcomes: list[Outcome]) -> JudgedSetting:
        every = self.experiment.so_far()._outcomes
        return judge_runs(outcomes, with_metrics(self.experiment.limits, every))

    def _check(self, judged: JudgedSetting, condition: Criterion) -> _Check:
        limit, metric, met, objection, _ = condition
        runs = len(judged.outcomes)
        error = error_of_look(runs, self.max_runs, self.confidence)
        interval = metric.estimate(judged.outcomes, confidence=1 - 2 * error)
        verdicts = _verdict_on_runs(judged, condition), _verdict_on_interval(limit, interval)
        reason = objection or ("work was lost" if judged.losses else "")
        return _Check(limit, metric, interval, runs, met, max(verdicts, key=VERDICTS.index), reason)

    def _count(self, at: int) -> int:
        return self._checks[at][0].runs if self._checks.get(at) else 0

    def _verdict(self, at: int) -> str:
        if at not in self._checks:
            return UNDECIDED
        # If all its runs failed, a value has no objectives to check.
        return max((each.verdict for each in self._checks[at]), key=VERDICTS.index, default=FAILED)

    def _undecided(self) -> range:
        """Return the positions after the last miss and before the best answer so far."""
        met = [at for at in self._checks if self._verdict(at) == MET]
        confirmed = [at for at in met if self._count(at) >= SEEDS]
        answer = min(confirmed, default=len(self.values))
        before_answer = [at for at in self._checks if at < answer]
        rejected = [at for at in before_answer if self._verdict(at) in _REJECTED]
        last_rejected = max(rejected, default=-1)
        return range(last_rejected + 1, answer)

    def _has_answer(self) -> bool:
        return self._undecided().stop < len(self.values)


def _holds(judged: JudgedSetting, condition: Criterion) -> bool:
    estimate = figure_in(condition.metric.estimate(judged.outcomes))
    return _verdict_on_runs(judged, condition) == MET and condition.limit.allows(estimate)


def _verdict_on_runs(judged: JudgedSetting, condition: Criterion) -> str:
    """Return the best verdict possible, given the runs or work that an estimate leaves out."""
    if any(each.error for each in judged.outcomes):
        return FAILED
    if condition.objection or not all(gap.may_be_chance for gap in judged.losses):
        return MISSED
    if condition.lacks_values:
        return NO_VALUE
    return UNDECIDED if judged.losses else MET


def _verdict_on_interval(limit: Limit, interval: IntervalEstimate) -> str:
    if (figure := figure_in(interval)) is None:
        return MISSED
    if interval.low is None and math.isfinite(figure):  # too few runs or values
        return UNDECIDED
    ends_within = [limit.allows(interval.low), limit.allows(interval.high)]
    if all(ends_within):
        return MET
    return UNDECIDED if any(ends_within) else MISSED
