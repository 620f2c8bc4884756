"""The result of `lab.compare`, and its sentences."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, Literal

import polars as pl

from foundation_lab.analytics.comparisons import display, wording
from foundation_lab.analytics.comparisons.context import context_of_sides
from foundation_lab.analytics.comparisons.objectives import Objectives
from foundation_lab.analytics.comparisons.redaction import for_pages
from foundation_lab.analytics.comparisons.search import least_change
from foundation_lab.analytics.comparisons.settings import Replay
from foundation_lab.analytics.comparisons.violations import ChangedRule, headline_on
from foundation_lab.analytics.overview.deferred import DeferredOverview
from foundation_lab.analytics.streams.marking import USUAL, Thresholds, is_marked
from foundation_lab.documents import html
from foundation_lab.documents.result import Result
from foundation_lab.prose import plain
from foundation_lab.recording.work.kinds import LATENCY, quantity_of
from foundation_lab.stream_metrics.open_figures import with_bounds
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import (
    SECOND,
    count_text,
    duration_text,
    period_of_rate,
    plural,
    share_text,
)
from foundation_lab.units.values import SHARE, Formatter, OpenFigure

if TYPE_CHECKING:
    from foundation_lab.analytics.comparisons.changed_metrics import ChangeTable
    from foundation_lab.analytics.comparisons.criteria import Measure
    from foundation_lab.analytics.overview.result import Overview as OverviewOfRuns
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block, Context, Section
    from foundation_lab.documents.card import Card

_FEW_FAILURES: Final = 0.01
"""A share of failures that is not worth a sentence while it may be chance."""

GROSS_MOVE: Final = 0.2
"""If the share of failures moves by more, that is stated, however much it varies over time."""

_TABLE: Final = {
    "measure": pl.String(),
    "slice": pl.String(),
    **dict.fromkeys(("before", "after", "ratio", "low", "high"), pl.Float64()),
    "requests": pl.Int64(),
    "same_as": pl.List(pl.String),
}
_OF_SETTINGS: Final = {"setting": pl.String(), "agreeing": pl.Int64(), "seeds": pl.Int64()}


@dataclass(frozen=True, kw_only=True)
class Change:
    """The change of one measure in one slice of the requests; it prints as a sentence.

    Attributes:
        measure: ``latency``, ``tail``, ``errors``, ``traffic`` (the share of all requests) or
            ``rate`` (requests per second); for simulations also ``unfinished``, ``wait`` or
            ``begun``, which `lab.compare` describes. For an ``objective`` or a ``rule``, `slice`
            is its name, and the values are those of the worst run, or the share of runs that
            violate the rule. These have no ratio.
        slice: The conditions in words, or ``all requests``, or ``the other requests``.
        conditions: The value that the slice has in each of its columns.
        before: The median in seconds, the share, or the rate. For a new value, such as a version,
            it is that of the earlier requests that meet the other conditions. If work of unknown
            outcome leaves it open, it is the lower bound, and `ratio` is the smallest change.
        after: The same for the later side.
        ratio: After over before. For latency, it compares geometric means within each route,
            or medians if it comes from the test over seeds or sections.
        low: The lower end of the interval of the ratio; the intervals of a result hold together.
        high: Its upper end, which may be infinite.
        requests: The number of later requests in the slice that the measure counts.
        same_as: Other conditions that select nearly the same requests.
        blocks: For a slice, the measure over time: `side`, `block`, `slice` and `others`. If the
            sides share a clock, `time` is the middle of each block in seconds since their start,
            and else null. It is empty for a whole stream of a simulation.
        noun: What is counted: a ``request``, or other work such as a ``message`` or a ``vote``.
        in_model_time: Whether the times are those of a SimPy model, and not seconds.
        period: For two simulations, when the work began that the figures describe; ``None`` if it
            is all work.
        setting: Among several settings or more than two runs, the name of the later one.
        seeds: For sweeps, the number of pairs of runs; the figures pool their work.
        agreeing: The number of those pairs in which the measure moved in this direction.
        is_tolerated: For two simulations, whether the change is significant but does not count as
            a regression, usually because it is below 20 %.
    """

    measure: Measure | Literal["rate", "unfinished", "wait", "begun", "objective", "rule"]
    slice: str
    conditions: Mapping[str, str]
    before: float
    after: float
    ratio: float
    low: float
    high: float
    requests: int
    same_as: tuple[str, ...] = ()
    blocks: pl.DataFrame = field(default_factory=pl.DataFrame, repr=False, compare=False)
    noun: str = "request"
    in_model_time: bool = field(default=False, repr=False)
    period: tuple[float, float] | None = field(default=None, repr=False)
    setting: str = field(default="", repr=False)
    seeds: int = field(default=0, repr=False)
    agreeing: int = field(default=0, repr=False)
    is_tolerated: bool = field(default=False, repr=False)
    _verdict: str = field(default="", repr=False)
    _unit: str = field(default=SHARE, repr=False)

    @classmethod
    def of_verdict(
        cls,
        measure: Literal["objective", "rule"],
        name: str,
        values: tuple[float, float],
        setting: str,
        sentence: str,
    ) -> Change:
        """Return the change of a verdict, which is a fact and needs no test."""
        return cls(
            measure=measure,
            slice=name,
            conditions={},
            before=values[0],
            after=values[1],
            ratio=math.nan,
            low=math.nan,
            high=math.nan,
            requests=0,
            setting=setting,
            _verdict=plain(sentence),
        )

    @property
    def is_regression(self) -> bool:
        """Whether a verdict got worse, or work became slower, fails, hangs or no longer begins."""
        if self._verdict:
            return not self.is_tolerated
        if self.measure == "begun":
            return self.ratio < 1
        return self.measure not in {"traffic", "rate"} and self.ratio > 1 and not self.is_tolerated

    @property
    def summary(self) -> str:
        """The change without its slice."""
        if self._verdict:
            return self._verdict.removesuffix(".")
        values = f"{self._text(self.after)} instead of {self._text(self.before)}"
        count = f"{self.requests:,} {plural(self.noun)}"
        of_mean = " in the geometric mean" * (self._hides_in_median or self._exceeds_factor)
        medians = f", median {values}" if self.before or self.after else ""
        return {
            "latency": f"{quantity_of(self.noun)} {self._factor()}{of_mean}{medians} in {count}",
            "tail": f"slow outliers {self._factor()}, {values} of {count}",
            "errors": f"failures {self._factor()}, {values} of {count}",
            "traffic": f"share of traffic {self._factor()}, {values}, {count}",
            "rate": f"rate {self._factor()}, {values}",
            "unfinished": f"{values} of {count} never ended",
            "wait": f"mean time in system {self._factor()}, {values} in {count}",
            "begun": f"work begun {self._factor()}, {values}",
        }[self.measure]

    def __str__(self) -> str:
        if self._verdict:
            return self._verdict
        same = (
            f" (the same {plural(self.noun)} as {' or '.join(self.same_as)})"
            if self.same_as
            else ""
        )
        seeds = (
            f"; in {self.agreeing:,} of {count_text(self.seeds, 'seed')}" if self.agreeing else ""
        )
        return f"{self._subject}{same}: {self.summary}{seeds}."

    @property
    def _subject(self) -> str:
        words = self.slice
        if self.period:
            start, end = (f"{time:,.12g}{' s' * (not self.in_model_time)}" for time in self.period)
            words += f" from {start} to {end}"
        return f"{words} with {self.setting}" if self.setting else words

    @property
    def _hides_in_median(self) -> bool:
        """Whether latency changed for so few requests that medians show less than half of it."""
        if self.measure != "latency":
            return False
        halfway = self.before * math.sqrt(self.ratio)
        return self.after <= halfway if self.ratio > 1 else self.after >= halfway

    @property
    def _exceeds_factor(self) -> bool:
        """Whether the medians differ so much more than `ratio` that it would seem to be wrong."""
        expected = self.before * self.ratio
        low, high = sorted([expected, self.after])
        return self.measure == "latency" and high > (1 + USUAL.harm) * low

    @property
    def _is_clear(self) -> bool:
        """Whether it is more than chance and rounding, although it may be too small to matter."""
        is_clear = not self.low <= 1 <= self.high
        return bool(is_marked("ratio", 1, self.ratio, USUAL.visible, is_clear=is_clear))

    @property
    def _is_gross(self) -> bool:
        return self.measure == "errors" and abs(self.after - self.before) > GROSS_MOVE

    def _text(self, value: float) -> str:
        """Return a value of the measure with its unit."""
        if isinstance(value, OpenFigure):
            low, high = value.bounds
            if math.isinf(high):
                return f"at least {self._text(low)}"
            return f"{self._text(low)} to {self._text(high)}"
        if self.measure in {"rate", "begun"}:
            if self.in_model_time:
                return f"{_number(value)} per unit of model time"
            period = period_of_rate(max(self.before, self.after))
            return f"{_number(value * period.seconds)}/{period.symbol}"
        if self.measure not in {"latency", "wait"}:
            return share_text(value)
        return f"{_number(value)} units" if self.in_model_time else duration_text(value)

    def _factor(self) -> str:
        low, high = _number(self.low), _number(self.high)
        if math.isinf(self.high):
            return f"×{low} or more" if self.low else "without a ratio"
        if low == high:
            return f"×{low}"
        return f"×{_number(self.ratio)} ({low} to {high})" if self.low else f"×{high} or less"


@dataclass(frozen=True, repr=False)
class Changes(Result):
    """The result of `lab.compare`.

    It displays as a `headline`, the main changes as figures and charts, and a table of all changes.
    If the runs have objectives, a table of their verdicts precedes that one.

    Attributes:
        findings: The changes, regressions first.
        undecided: Failures or slow outliers that rose far, but in too few bursts to exclude chance,
            and objectives that may be newly missed.
        overall: Latency and errors of all requests, whether they changed or not.
        requests: The number of requests before and after.
        measures: The measures that had enough requests to be compared.
        columns: The columns whose values were tried as slices.
        notes: What could not be compared.
        noun: As in `Change`.
        private_columns: The columns that are not known labels; displays hide their values.
        replay: For two simulations with the same seed: that seed, and what was changed.
        settings: For sweeps or more than two runs, the names of the later sides.
    """

    findings: tuple[Change, ...]
    undecided: tuple[Change, ...]
    overall: tuple[Change, ...]
    requests: tuple[int, int]
    measures: tuple[str, ...]
    columns: tuple[str, ...]
    notes: tuple[str, ...]
    noun: str = "request"
    private_columns: tuple[str, ...] = field(default=(), kw_only=True)
    replay: Replay | None = field(default=None, kw_only=True)
    settings: tuple[str, ...] = field(default=(), kw_only=True)
    _overview: ChangeTable | None = field(default=None, kw_only=True, compare=False)
    _error_rates: tuple[float | None, ...] = field(default=(), kw_only=True, compare=False)
    _objectives: Objectives | None = field(default=None, kw_only=True, compare=False)
    _advisories: tuple[str, ...] = field(default=(), kw_only=True, compare=False)
    _rules: tuple[ChangedRule, ...] = field(default=(), kw_only=True, compare=False)
    _on_leaders: tuple[str, ...] = field(default=(), kw_only=True, compare=False)
    _thresholds: Thresholds = field(default=USUAL, kw_only=True, compare=False)
    _context: Context | None = field(default=None, kw_only=True, compare=False)
    _of_runs: DeferredOverview | None = field(default=None, kw_only=True, compare=False)

    @property
    def headline(self) -> str:
        """The main result: a changed verdict on a rule or an objective, or else the main change."""
        if self._rules:
            return headline_on(self._rules)
        if self._objectives and (flips := self._objectives.flips):
            found = for_pages(self)._displayed
            harm = wording.harm_in(found, flips[0].step.setting) if found else ""
            return self._objectives.headline(harm)
        return self._card.headline

    def objective_table(self) -> pl.DataFrame:
        """Return the verdicts on both sides, with the columns of `Results.objective_table`.

        The first column, `run`, is ``before`` or ``after``, or the name of one of more runs.
        Two sweeps add `setting`. For a single sweep, this is its own table.
        Without objectives, there are no rows.

        Examples:
            >>> from foundation_lab import lab
            >>> run = lab.run("first_run", until=3).with_objectives(at_most={"shop.p99": "1ms"})
            >>> lab.compare(run, run).objective_table().select("run", "verdict").rows()
            [('before', 'missed'), ('after', 'missed')]
        """
        return (self._objectives or Objectives()).frame

    @property
    def cautions(self) -> tuple[str, ...]:
        """Why this result may mislead, including what could not be compared."""
        if (found := self._overview) is None:
            return self.notes
        return (*(wording.cautions(found) if self.measures else found.run_cautions), *self.notes)

    @property
    def frame(self) -> pl.DataFrame:
        """The displayed values, with `stream`, `metric`, `before`, `after` and `significant`.

        Each stream has the metrics `error_rate`, `p50`, `mean`, `p99` and `throughput`, and any
        other that changed. Latency is in seconds, and latency and throughput exclude failures. A
        period or slice that changed has its own rows, named as in ``web, 120–150 s``. Sweeps and
        more than two runs add a first column, `setting`.

        A figure that work of unknown outcome leaves open is null. Further columns, such as
        `after_at_least` and `after_at_most`, then have its bounds.

        Imports and dataframes have a row for each finding, and `p50` and `error_rate` for
        ``all requests``. The error rate of a log without statuses is null.
        """
        frame = display.metrics_frame(self._of_metrics)
        return frame if self.settings else frame.drop("setting")

    @property
    def _displayed(self) -> ChangeTable | None:
        return self._overview and self._overview.with_slices()

    @property
    def _write(self) -> Formatter:
        if self._overview is not None:
            return self._overview.write
        # With a unit on its clock, a formatter writes a low rate per hour or per day.
        return Formatter(
            WallClock(unit=SECOND), any(change.in_model_time for change in self.overall)
        )

    @cached_property
    def _card(self) -> Card:
        return display.card_of(for_pages(self._of_metrics))

    @property
    def _of_metrics(self) -> Changes:
        """The result without its changed verdicts, which have a table of their own."""
        findings, undecided = (
            tuple(change for change in changes if not change._verdict)
            for changes in (self.findings, self.undecided)
        )
        return replace(self, findings=findings, undecided=undecided)

    @property
    def _title(self) -> str:
        return (self._context and self._context.subject) or "What changed?"

    @property
    def regressions(self) -> tuple[Change, ...]:
        """New misses and violations, and work that is slower, fails, hangs or no longer begins."""
        return tuple(each for each in self.findings if each.is_regression)

    @property
    def _unstated(self) -> list[Change]:
        """The changes of all requests in the measures that no finding is about."""
        stated = {each.measure for each in (*self.findings, *self.undecided)}
        return [] if self._overview else [one for one in self.overall if one.measure not in stated]

    @property
    def _doubtful(self) -> list[Change]:
        """The change of all failures, if it is large, may be chance, and nothing else names it."""
        factor = 1 + least_change("errors", self._thresholds)
        return [
            each
            for each in self._unstated
            if each.measure == "errors" and not each._is_clear
            if each.after > factor * each.before + _FEW_FAILURES or each._is_gross
        ]

    @property
    def table(self) -> pl.DataFrame:
        """The findings: measure, slice, before, after, ratio, low, high, requests and same_as.

        With `settings`, setting, agreeing and seeds follow. Bounds are added as in `frame`.
        """
        schema = _TABLE | _OF_SETTINGS if self.settings else _TABLE
        columns = {name: [getattr(each, name) for each in self.findings] for name in schema}
        columns["same_as"] = [list(each) for each in columns["same_as"]]
        sides = {side: columns[side] for side in ("before", "after")}
        return with_bounds(pl.DataFrame(columns, schema=schema).fill_nan(None), sides)

    @property
    def sentences(self) -> list[str]:
        """The answer as plain text: the findings, the notes, and what was compared."""
        lines = [str(each) for each in self.findings]
        lines += [_undecided_text(each) for each in self.undecided]
        if not self.measures:
            return [*lines, *self.notes]
        if lines or any(each._is_gross for each in self._doubtful):
            lines += [
                f"{share_text(each.after)} of {each.slice} failed instead of "
                f"{share_text(each.before)}, but failures vary as much over time."
                for each in self._doubtful
            ]
        elif self._overview is None:
            lines = [f"No group of {plural(self.noun)} had a change that is large and significant."]
            lines += [
                f"For all {plural(self.noun)}: {each.summary}."
                for each in self.overall
                if each.after or each.before
            ]
        return [*lines, *self.notes, self._basis]

    @property
    def _basis(self) -> str:
        before, after = self.requests
        by = f", by {', '.join(self.columns)}" if self.columns else ""
        counts = f"{before:,} {plural(self.noun)} before and {after:,} after"
        measures = ", ".join(self.measures).replace(LATENCY, quantity_of(self.noun))
        return f"The comparison covers {counts}{by}. Its measures are: {measures}."

    def _naming(self, runs: Mapping[str, Any]) -> Changes:
        """Return the result with the line that says which runs it compares."""
        scope = self._overview.scope if self._overview else ""
        return replace(self, _context=context_of_sides(runs, scope))

    def _of(self, runs: Mapping[str, Any]) -> Changes:
        """Return the result with the names and the overview of the runs that it compares."""
        return replace(self._naming(runs), _of_runs=DeferredOverview(runs))

    @property
    def _measured(self) -> OverviewOfRuns | None:
        return None if self._of_runs is None else self._of_runs.measured()

    def _blocks(self) -> list[Block]:
        return display.answer(self)

    def _repr_html_(self) -> str:
        overview = None if self._of_runs is None else self._of_runs.for_notebook()
        return html.for_notebook(display.answer(self, *display.main_chart(self, overview)))

    def _as_section(self) -> Sequence[Block]:
        return self._report()[0].blocks

    def _report(self) -> list[Section]:
        return display.report(self, self._measured)

    def _chart(self) -> Chart:
        from foundation_lab.analytics.comparisons.plot import changes  # noqa: PLC0415  (slow)

        return changes(self)


def _undecided_text(change: Change) -> str:
    if change.seeds or change._verdict:
        return f"Undecided: {change}"
    verb = "failed" if change.measure == "errors" else "were slow outliers"
    return (
        f"Undecided: {share_text(change.after)} of {change.slice} {verb} instead of "
        f"{share_text(change.before)}, but in bursts, which may be chance."
    )


def _number(value: float) -> str:
    return f"{float(f'{value:.3g}'):,g}"
