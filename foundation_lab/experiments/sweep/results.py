"""The `Results` class, with one row per run and estimates for each setting."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

import msgspec
import polars as pl

from foundation_lab._interface.suggestions import explains_keywords, refuse_unknown_keywords
from foundation_lab.analytics.comparisons.changed_metrics import TESTED_COLUMNS, marked_cells
from foundation_lab.analytics.inputs.arguments import require_confidence
from foundation_lab.analytics.objectives import frame as objective_frame
from foundation_lab.analytics.objectives.many_values import MOST_VALUES
from foundation_lab.analytics.run_metrics.journeys import OPTION, wanted_for
from foundation_lab.analytics.run_metrics.metrics import (
    MET,
    RunMetric,
    each_value_of,
    extra_columns,
    metric_named,
    metrics_of_journeys,
    metrics_of_other_kinds,
    names_in,
    names_of_journeys,
    names_of_kinds,
    note_on_work,
    percentile_of_sample,
    require_one_meaning,
    usual_metrics,
)
from foundation_lab.analytics.run_metrics.outcome import LATENCY, RESULT, RUN_COLUMNS
from foundation_lab.analytics.run_metrics.publishers import waiting_clients
from foundation_lab.analytics.streams.marking import USUAL, Thresholds, marks_of
from foundation_lab.analytics.verdicts.judge import (
    JudgedRun,
    JudgedSetting,
    Limited,
    judge_runs,
    with_metrics,
)
from foundation_lab.analytics.verdicts.limits import (
    for_each_value,
    limits_of,
    require_values,
    warn_of_units,
)
from foundation_lab.documents.frames import with_units
from foundation_lab.documents.result import Result
from foundation_lab.errors import EventsNotKept, InvalidRecording, UnknownName
from foundation_lab.experiments.harness.cells import FRAME_UNITS, IN_UNIT_OF_METRIC
from foundation_lab.experiments.harness.context import figure_of as figure_in_document
from foundation_lab.experiments.harness.executors.pool import Workers
from foundation_lab.experiments.harness.failures import seeds_text, shortfall
from foundation_lab.experiments.harness.forecasts.ranges import range_of
from foundation_lab.experiments.harness.forecasts.reliability import Trust, caution_lines, trust_of
from foundation_lab.experiments.harness.models.source import ModelFunction, as_measured, function_of
from foundation_lab.experiments.harness.run_cache import store
from foundation_lab.experiments.harness.settings import as_text, column, labels
from foundation_lab.experiments.harness.single_run import has_digest
from foundation_lab.experiments.sweep import by_attribute, saved
from foundation_lab.experiments.sweep.best.best import Best
from foundation_lab.experiments.sweep.best.direction import direction_of
from foundation_lab.experiments.sweep.best.ranking import Ranking
from foundation_lab.experiments.sweep.cautions import cautions_of, sample_size
from foundation_lab.experiments.sweep.cautions.failed_runs import bad_news
from foundation_lab.experiments.sweep.cautions.objective_terms import on_objective_terms
from foundation_lab.experiments.sweep.display import objectives
from foundation_lab.experiments.sweep.display.conclusion import card_of
from foundation_lab.experiments.sweep.display.grid import grid_of
from foundation_lab.experiments.sweep.display.stored_streams import contrasts_of, family_of
from foundation_lab.experiments.sweep.display.verdicts import (
    FINAL_SUCCESS,
    Judged,
    findings,
    title_of_final_success,
    with_final_success,
)
from foundation_lab.experiments.sweep.display.view import SweepView, blocks_of
from foundation_lab.output.reservation import expanded
from foundation_lab.prose import code, prefixed, printable_note
from foundation_lab.recording.aggregates.intervals import IntervalEstimate, wilson
from foundation_lab.recording.manifest.schema import FunctionCall, StoredFaults
from foundation_lab.recording.objectives import parts
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import JOURNEYS
from foundation_lab.simulation.checks.finished_runs import free_finished_runs
from foundation_lab.stream_metrics.open_figures import bounds_of
from foundation_lab.units.formatting import natural_order

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    import plotly.graph_objects as go

    from foundation_lab.analytics.objectives.table import ObjectiveTable
    from foundation_lab.analytics.run_metrics.outcome import Figure, Outcome
    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block, Section
    from foundation_lab.documents.card import Card
    from foundation_lab.experiments.harness.forecasts.basis import Basis
    from foundation_lab.experiments.harness.settings import Setting
    from foundation_lab.experiments.harness.single_run import BoundModel
    from foundation_lab.recording.objectives.declaring import Limits

_MOST_LOSSES: Final = 5
"""The cautions on lost work; the table of objectives has every setting."""

_MOST_DRAWN: Final = 200
"""The most settings whose chart is in a notebook's cell. More would make it slow and large."""

_TESTED_AS: Final = {"success": "error_rate", "goodput": "throughput"}
"""The column of `lab.compare` that shows a metric, if it has another name."""

_SUMMARY: Final = {
    "metric": pl.String,
    **dict.fromkeys(("estimate", "low", "high"), pl.Float64),
    **dict.fromkeys(("runs", "failed", "met"), pl.Int64),
    **dict.fromkeys(("met_low", "met_high", "lowest", "highest"), pl.Float64),
    **dict.fromkeys(("difference", "difference_low", "difference_high", "p_value"), pl.Float64),
    "significant": pl.Boolean,
    "missing": pl.Int64,
}
_RANGE: Final = dict.fromkeys(("range_low", "range_high"), pl.Float64)
_TRUST: Final = {
    "busiest": pl.String,
    **dict.fromkeys(("utilisation", "collapsed"), pl.Float64),
    "cautions": pl.List(pl.String),
}
_RUNS: Final = dict.fromkeys(RUN_COLUMNS, pl.String) | {"seed": pl.Int64}
_WINDOWS: Final = {
    "seed": pl.Int64,
    "client": pl.String,
    **dict.fromkeys(("start", "end"), pl.Float64),
    **dict.fromkeys(("finished", "ok", "count", "failed"), pl.Int64),
}


@dataclass(eq=False)
class SettingRuns:
    """The runs of one setting.

    Attributes:
        setting: Its values, without secrets.
        model: The model with these values.
        seeds: The seeds of the planned runs, in order.
        outcomes: The finished runs by seed.
        basis: What the model rests on, if it was learned from traces.
        is_unchanged: Whether the model is a scenario that has these values already.
        secrets: The true values of those that `setting` hides.
        warm_up: The time from which figures count.
    """

    setting: Setting
    model: BoundModel = field(repr=False)
    seeds: list[int] = field(default_factory=list)
    outcomes: dict[int, Outcome] = field(default_factory=dict)
    basis: Basis | None = None
    is_unchanged: bool = False
    secrets: Setting = field(default_factory=dict, repr=False)
    warm_up: float | None = None

    @property
    def call(self) -> FunctionCall | None:
        """The name and the arguments of the model, if it is a function."""
        return getattr(self.model, "call", None)

    @property
    def _fault_changes(self) -> StoredFaults | None:
        """What `inject=` and `faults=` changed, if anything."""
        if isinstance(self.model, saved.SavedModel):
            return self.model.fault_changes
        faults = getattr(self.model, "faults", None)
        return None if faults is None else faults.stored()

    @property
    def finished(self) -> list[Outcome]:
        """The outcomes in the order of the seeds, whichever run ended first."""
        return [self.outcomes[seed] for seed in self.seeds if seed in self.outcomes]

    @property
    def complete(self) -> dict[int, Outcome]:
        """Those of them that did not fail, by seed."""
        ended = (seed for seed in self.seeds if seed in self.outcomes)
        return {seed: self.outcomes[seed] for seed in ended if not self.outcomes[seed].error}

    @property
    def are_all_the_same(self) -> bool:
        """Whether several outcomes are equal in a way that different runs are not by chance.

        Flags, counts and shares of 0 or 1 may well be the same in all of them.
        """
        if len(self.finished) <= 1:
            return False
        first, *others = (msgspec.structs.replace(each, chance=None) for each in self.finished)
        if first.error or any(each != first for each in others):
            return False
        figures = first.figures.values()
        has_fraction = any(isinstance(each, float) and each % 1 > 0 for each in figures)
        return has_fraction or first.digest is not None or not self.model.takes_seed

    def paired_with(self, other: SettingRuns) -> list[tuple[Outcome, Outcome]]:
        """Return pairs of a run of this setting and the corresponding run of another."""
        return [
            (self.outcomes[own], other.outcomes[theirs])
            for own, theirs in zip(self.seeds, other.seeds, strict=False)
            if own in self.outcomes and theirs in other.outcomes
        ]


class _Run(NamedTuple):
    """A finished run, with the position of its setting."""

    place: int
    seed: int
    outcome: Outcome


@dataclass(repr=False, eq=False)
class Results(Result):
    """The results of a sweep, with metrics for every run and estimates for every setting.

    Use `frame` for the individual runs, `summary` for estimates with confidence intervals, and
    `plot` or `view` to compare settings. `best` finds the settings that could be the best. Analyses
    such as `lab.trends` also accept the results, and work across seeds.

    In the printed table of objectives, a cell is the worst run. ``?`` stands for an undecided or
    failed run and is not met, and a dash for an objective that the setting lacks. Beyond 24
    settings, only the baseline and those that meet the most objectives are listed. A setting that
    loses work also gets the limit on errors to which `lab.gate` would hold it.

    In the table of metrics, ``higher`` and ``lower`` replace ``better`` and ``worse`` if a metric
    has no preferred direction, or is a latency of work that often failed. ``possibly`` marks a
    p-value below 0.05 that does not survive the correction for multiple comparisons.

    Attributes:
        name: Name of the scenario or model function.
        runs: The runs for each setting. The first setting is the baseline.
        limits: Limits that each run must meet in addition to the scenario's objectives.
        chosen: The metrics that were requested.
        interrupted: Whether the experiment was stopped early with Ctrl-C.
        resumed: Number of runs that were loaded from the `out` directory.
        precise: Whether the requested precision was reached, or ``None`` if none was requested.
        notes: Remarks on reuse of the runs in `out`.
        workers: Where the runs were executed. Analyses examine them in the same place.
    """

    name: str
    runs: Sequence[SettingRuns]
    limits: Sequence[Limit] = ()
    chosen: Sequence[str] = ()
    interrupted: bool = False
    resumed: int = 0
    precise: bool | None = None
    notes: Sequence[str] = ()
    workers: Workers = field(default_factory=Workers)
    _thresholds: Thresholds = field(default=USUAL, kw_only=True)

    @cached_property
    def frame(self) -> pl.DataFrame:
        """One row per setting and seed, ordered by setting and then by seed.

        The columns are the varied parameters, `seed`, `status` (``complete`` or ``failed``),
        `error`, `digest`, `met` (if there are objectives or limits) and the metrics. A parameter
        whose name clashes with another column is prefixed with ``setting.``.

        Consumer metrics, and component metrics such as ``db.utilisation``, are included only if
        they were requested or have a limit. Other kinds of work have a success rate and p99, such
        as ``sessions.success``. If journeys were measured, all their metrics are included.

        A figure is null if work of unknown outcome leaves only bounds, which `summary` has.
        """
        rows = []
        for _, seed, outcome in self._rows:
            status = "failed" if outcome.error else "complete"
            rows.append((seed, status, outcome.error, outcome.digest))
        columns = []
        if self._has_objectives:
            columns.append(column("met", [self._met(each) for each in self._outcomes]))
        shown = self._shown_figures()
        for name in shown:
            runs = zip(self._columns, self._outcomes, strict=True)
            columns.append(column(name, [own.get(name, run.usage.get(name)) for own, run in runs]))
        declared = dict.fromkeys(each.name for run in self._outcomes for each in run.verdicts)
        named = [*self.chosen, *(limit.metric for limit in self.limits)]
        named += filter(parts.selection_in, declared)
        wanted = [one for name in named for one in each_value_of(name, self._outcomes)]
        columns += [
            column(metric.name, list(map(metric.value, self._outcomes)))
            for metric in extra_columns(wanted, self._outcomes)
            if metric.name not in shown
        ]
        places = [run.place for run in self._rows]
        return self._table(places, rows, _RUNS).hstack(columns)

    @property
    def digest(self) -> str:
        """A SHA-256 hash of `frame`, independent of where and in what order the runs finished."""
        text = json.dumps([self.frame.columns, self.frame.rows()])
        return hashlib.sha256(text.encode()).hexdigest()

    @cached_property
    def labels(self) -> list[str]:
        """A short name for each setting."""
        return labels([each.setting for each in self.runs])

    @property
    def parameters(self) -> dict[str, Any]:
        """The list of values for each varied parameter, plus a model function's other arguments."""
        call = self.runs[0].call if self.runs else None
        by_text: dict[str, dict[str, Any]] = {}
        for runs in self.runs:
            for name, value in runs.setting.items():
                by_text.setdefault(name, {})[as_text(value)] = value
        varied = {name: list(values.values()) for name, values in by_text.items()}
        return varied if call is None else call.parameters | varied

    @property
    def clients(self) -> list[str]:
        """The names of the clients that sent requests."""
        names = dict.fromkeys(one.name for each in self._outcomes for one in each.clients)
        return sorted(names, key=natural_order)

    @property
    def consumers(self) -> list[str]:
        """The names of the queues and background servers.

        They have the same metrics as clients, such as ``mailer.p95``, measured from the time of
        publication.
        """
        names = dict.fromkeys(one.name for each in self._outcomes for one in each.consumers)
        return sorted(names, key=natural_order)

    @cached_property
    def trusts(self) -> list[Trust]:
        """The data behind `trust` for each setting. Empty unless the model was learned."""
        settings = [(basis, runs.finished) for runs in self.runs if (basis := runs.basis)]
        return trust_of(settings) if len(settings) == len(self.runs) else []

    @property
    def shortfall(self) -> str:
        """A message about failed or unfinished runs with the first error, or an empty string."""
        return shortfall(self.runs)

    @property
    def cautions(self) -> list[str]:
        """Caveats about broken runs, and about metrics that the runs cannot estimate reliably."""
        requested = [metric for metric in self.metrics() if metric.name in self.chosen]
        on_intervals = [
            *sample_size.on_missing_intervals(self._by_label, requested),
            *sample_size.on_clustered_tails(self._by_label, self._metrics_in_question()),
        ]
        verdicts = ", so no objective counts as met" if self._has_objectives else ""
        on_end = [f"{clause}{verdicts}." for clause in self._on_interruption]
        on_losses = [
            printable_note(prefixed(f"{code(label)}: ", gap) if self.runs[1:] else gap)
            for label, runs in zip(self.labels, self.runs, strict=True)
            for gap in self._judged[runs].deciding_losses
        ][:_MOST_LOSSES]
        return [*on_end, *on_losses, *self._cautions_on_runs, *map(printable_note, on_intervals)]

    def trust(self) -> pl.DataFrame:
        """Return reliability indicators for the forecasts of a learned model.

        A run counts as collapsed if a tenth more of its requests or jobs failed or were left
        waiting than in the traces.

        Returns:
            One row per setting, with the varied parameters, the `busiest` resource and its mean
            `utilisation`, the fraction of runs that `collapsed` (including those at the ends of the
            forecast range), and any `cautions`. The frame is empty if the model was not learned.
        """
        rows = [
            (busiest, utilisation, collapsed / runs if runs else None, cautions)
            for busiest, utilisation, collapsed, runs, cautions in self.trusts
        ]
        return self._table(list(range(len(rows))), rows, _TRUST)

    def metrics(
        self, *names: str, of_consumers: bool = True, most_values: int | None = MOST_VALUES
    ) -> list[RunMetric]:
        """Return the named metrics, or the defaults, with or without those of other work.

        A name with a ``*`` gives a metric for each value, or for the worst `most_values`.
        """
        wanted = names_in(names or self.chosen)
        by_attribute.measure_afterwards(self, wanted)
        limited = [limit.metric for limit in self.limits]
        of_journeys = [] if names else metrics_of_journeys(self._outcomes)
        if not wanted:
            of_jobs = [f"{name}.p99" for name in self.consumers if of_consumers]
            of_kinds = metrics_of_other_kinds(self._outcomes) if of_consumers else []
            wanted = usual_metrics(self._outcomes) + of_journeys + of_jobs + of_kinds + limited
        elif not wanted_for([*wanted, *limited], is_asked=False):  # only the option asked for them
            wanted += of_journeys
        each = (by_attribute.worst_values(self, name, most_values) for name in wanted)
        return [self._metric(name) for name in dict.fromkeys(chain.from_iterable(each))]

    def summary(
        self,
        *metrics: str | Iterable[str],
        baseline: int | Setting = 0,
        confidence: float = 0.95,
        min_change: float | str | None = None,
    ) -> pl.DataFrame:
        """Return estimates, confidence intervals and baseline comparisons for each setting.

        Args:
            *metrics: Metrics to include, singly or as a list. Defaults to success, mean and p99 for
                requests and any measured journeys, p99 for consumers, success and p99 for other
                kinds of work, and everything that a function returned. ``jobs{tenant=gold}.p99``
                selects by attribute, and ``jobs{tenant=*}.p99`` has rows for each value. If the
                sweep did not name it, it is measured now, as for `lab.percentiles`.
            baseline: The setting to compare the others with, by position or by its values. Defaults
                to the first.
            confidence: Confidence level for each interval, and for each group of `significant`
                flags. Defaults to 0.95.
            min_change: The smallest relative change that is `significant`, as in `lab.compare`.
                Defaults to 1% for a time or a stream's metric, and to any change for the others.

        Returns:
            One row per metric and setting. After the varied parameters and the metric, the columns
            are:

            - The estimate and its confidence interval (`low`, `high`). Intervals are null for a
              single run. If work of unknown outcome leaves only bounds, the estimate is null, and
              the interval spans them.
            - The number of runs in total, that failed and that met all objectives, with an interval
              for the fraction that met them (`met_low`, `met_high`).
            - The lowest and highest value in any run.
            - The difference from the baseline, with `difference_low`, `difference_high`, `p_value`
              and `significant`. The last two are null if every seed produced the same run.
              Between bounds, it is the least difference that they allow.
            - `missing`, the number of completed runs with no value, or with NaN in their list.
            - For a learned model, `range_low` and `range_high`. These allow for model error, by
              spanning the interval and the estimates with self time 5% faster and 10% slower.

        Raises:
            UnknownName: If a metric does not exist.
            ValueError: If `baseline` does not match exactly one setting, or a number is invalid.

        Notes:
            A stream's rates and latencies describe the work of all runs together, as in
            `lab.percentiles`. Counts, maxima and all other metrics are averaged over the runs.

            Means use a Student's t interval across runs. Fractions (metrics whose names end in
            ``success`` or ``share``) use a t interval on the log odds, which for success and error
            rates includes the binomial interval of the pooled counts.
            Boolean metrics use a Wilson interval, as does the fraction of runs that met all
            objectives, where a failed run meets none. ``None`` and NaN are treated as missing.

            Percentiles are interpolated in the merged quantile sketches of all runs, accurate to
            1%, and use a Woodruff interval widened for skewness and for bursts. For a single run,
            the value from `frame` is used. With fewer than five samples beyond the percentile,
            there is no interval. `best`, `lab.find` and `precision` decide by these intervals.

            Differences are paired by seed. Latencies and percentiles get the t-test of log ratios
            that `lab.compare` uses, Boolean metrics McNemar's test, and others a t-test.

            For a stream's error or success rate, throughput, p50, mean and p99, `significant` is
            the mark of `lab.compare`, which corrects for all streams and settings. It is null for
            a latency whose change may only be due to failures. A total of several streams is
            tested as one more comparison. Other metrics get Holm's correction across their rows.
            Intervals and p-values are not corrected.

            The marks come from stored totals. So they can still differ from `lab.compare` with one
            seed, for a percentile that changes by about 1%, or for a borderline change beside
            several protocols or a SimPy model's resources.
        """
        results = self._counting_from(min_change)
        chosen = self.metrics(*names_in(metrics), most_values=None)
        return results._summary(chosen, baseline, confidence)

    def objective_table(self) -> pl.DataFrame:
        """Return which settings meet which objectives and limits. Nothing is rerun.

        Pass the frame to `lab.plot` for a panel per objective, or to `lab.report` in `sections`.

        Returns:
            One row per setting and objective, with durations in seconds and shares from 0 to 1. A
            setting has no row for an objective that it lacks. After the varied parameters, the
            columns are:

            - The `objective`, its `metric`, its limits (`at_least`, `at_most`) and its period
              (`start`, `until`).
            - The `worst` value of any run, which decides the verdict, and the `lowest` and
              `highest`.
            - The number of `runs`, with `runs_met` and `runs_inconclusive`. A run that raised an
              error is undecided.
            - The `verdict`: ``missed`` if any run broke the limit, ``met`` if every run met it,
              and otherwise ``undecided``.
            - `budget_used`, the share of the error budget that the worst run used. It is null
              unless the objective limits a success or error rate.

        Examples:
            >>> from foundation_lab import lab
            >>> def shop(seed, tills):
            ...     return {"wait": 12 / tills + seed % 2}
            >>> limit = {"wait": 5}
            >>> results = lab.sweep(shop, {"tills": [2, 4]}, seeds=2, at_most=limit, workers=0)
            >>> results.objective_table().select("tills", "worst", "verdict").rows()
            [(2, 7.0, 'missed'), (4, 4.0, 'met')]
        """
        parameters = self._varied_columns(list(range(len(self.runs))), objective_frame.SCHEMA)
        return objective_frame.frame_of(self._objectives, parameters)

    @explains_keywords
    def best(
        self,
        metric: str,
        *,
        direction: Literal["min", "max"] | None = None,
        at_most: Limits | None = None,
        at_least: Limits | None = None,
        confidence: float = 0.95,
    ) -> Best:
        """Find the settings that could be the best for a metric. Nothing is rerun.

        A setting is ruled out only if another one is significantly better, by the paired intervals
        of `summary` with a Bonferroni correction.

        Args:
            metric: The metric to rank by, such as ``"p99"`` or ``"web.success"``.
            direction: Whether the lowest (``"min"``) or highest (``"max"``) value is best. It is
                known for built-in latencies, waits, success and error rates, throughput and
                ``slot_seconds``, and required for anything else, including your own metrics.
            at_most: Upper limits that a setting's estimates must meet for it to be ranked, such as
                ``{"p99": "200ms"}``.
            at_least: Lower limits, such as ``{"success": 0.99}``.
            confidence: The probability that the result contains the true best setting.

        Returns:
            A `Best` result with the remaining `settings`, the `more_seeds` needed to separate them,
            a `frame` and a `plot`.

        Raises:
            UnknownName: If a metric does not exist.
            ValueError: If a required `direction` is missing, or an argument is out of range.

        Examples:
            >>> from foundation_lab import lab
            >>> def shop(seed, tills):
            ...     return {"cost": tills + 9 / tills + seed % 3}
            >>> results = lab.sweep(shop, {"tills": [1, 3, 9]}, seeds=5, workers=0)
            >>> results.best("cost", direction="min").settings
            [{'tills': 3}]

        Notes:
            A setting is excluded if a run misses the model's objectives or the sweep's limits, or
            if it loses work that would fail a `lab.gate`. If all settings miss them, they are still
            ranked, unless you pass a limit or rank by a resource's ``slot_seconds``, which finds
            the cheapest setting that meets them.

            It is also excluded if any of its runs stalled or had a defect, or failed or gave no
            value with a seed that worked for another setting. So it is for latencies and waits, if
            its success rate is below 90% and significantly below another setting's. A limit on the
            success rate or error rate replaces that rule.

            Two further rules apply to percentiles, whose paired intervals suffer from bursts. A
            setting is also ruled out if its own interval does not overlap a better setting's. If
            its tail comes from only a few seeds, it is kept unless the better setting is at least
            as good with every seed.
        """
        if not isinstance(metric, str):
            raise TypeError(f"Expected one metric name, such as 'p99', but got {metric!r}.")
        (metric,), limits = names_in([metric]), limits_of(at_most, at_least)
        if parts.is_for_each(metric):
            raise ValueError(
                f"Cannot rank by {metric!r}, which is a metric for each value. Name one value, or "
                "pass it as a limit and rank by a cost."
            )
        by_attribute.measure_afterwards(self, [metric, *(limit.metric for limit in limits)])
        chosen = self._metric(metric)
        for outcome in [each for each in self._outcomes if not each.error][:1]:
            require_values(at_most, at_least, outcome)
            warn_of_units(at_most, at_least, outcome)
            limits = for_each_value(limits_of(at_most, at_least, outcome), self._outcomes)
        confidence = require_confidence(confidence)
        return Best(Ranking.of(self, chosen, direction_of(chosen, direction), limits, confidence))

    def percentile(
        self,
        q: float = 0.99,
        of: str | None = None,
        *,
        baseline: int | Setting = 0,
        confidence: float = 0.95,
    ) -> pl.DataFrame:
        """Return any percentile of the successful requests in all runs, formatted like `summary`.

        Args:
            q: Quantile, from 0 to 1. Defaults to 0.99.
            of: Name of a client, or of a list of numbers that the function returned. Defaults to
                all requests, or to the only list.
            baseline: The setting to compare with. See `summary`.
            confidence: Confidence level. See `summary`.

        Raises:
            UnknownName: If the client or list does not exist.
            ValueError: If `q` is out of range, or the runs returned only scalars.
        """
        if not 0 <= q <= 1:
            raise ValueError(
                f"q must be between 0 and 1, got {q!r}. For the 99th percentile, use 0.99."
            )
        samples = {
            sample.removesuffix(f".{LATENCY}"): sample
            for outcome in self._outcomes
            for sample in outcome.samples
        }
        if not samples:
            raise ValueError(
                "No run has samples to compute a percentile from. Return a simulation or a list of "
                "numbers from the model function."
            )
        default = next(iter(samples)) if len(samples) == 1 else LATENCY
        chosen = of or default
        if of is not None and RESULT + of in samples.values():
            samples[of] = RESULT + of
        if chosen not in samples and chosen == JOURNEYS.name:
            raise UnknownName(f"These runs did not measure journeys. Pass {OPTION}.")
        if chosen not in samples:
            raise UnknownName.among("client or list", chosen, samples)
        prefix = "" if chosen == LATENCY else f"{chosen}."
        name = f"{prefix}p{100 * q:g}"
        metric = percentile_of_sample(name, samples[chosen], q, self._outcomes)
        return self._summary([metric], baseline, confidence)

    def over_time(self) -> pl.DataFrame:
        """Return request counts for each run and client, in 60 time windows.

        Returns:
            A dataframe with the varied parameters, `seed`, `client`, `start` and `end` (in virtual
            seconds), the requests that `finished` in the window and were `ok`, and the `count` of
            those that started in it, with the number that `failed`.

        Raises:
            EventsNotKept: If the runs kept only aggregates.
        """
        if any(each.clients and not each.windows for each in self._outcomes):
            raise EventsNotKept(
                "over_time() needs individual events. Pass keep='events' to the sweep."
            )
        places, rows = [], []
        for place, seed, outcome in self._rows:
            for client, windows in outcome.windows.items():
                places += [place] * len(windows)
                rows += [(seed, client, *window) for window in windows]
        return self._table(places, rows, _WINDOWS)

    def plot(  # type: ignore[override]
        self,
        *metrics: str | Iterable[str],
        x: str | None = None,
        confidence: float = 0.95,
        title: str | None = None,
        labels: Mapping[str, str] | None = None,
        log_x: bool | None = None,
        log_y: bool | None = None,
        limits: bool = False,
    ) -> go.Figure:
        """Plot estimates, confidence intervals and individual runs, with one panel per metric.

        The result is a line chart if a numeric parameter has three or more settings, or if you pass
        `x`, `log_x` or `log_y`. Otherwise, up to 16 settings are drawn as a forest plot, with
        differences from the first marked as in `view`. If individual runs would obscure the
        estimates, their range is stated instead. Failed or unfinished runs are noted at the start
        of the title.

        Args:
            *metrics: Metrics to plot. Defaults to your own metrics and those that changed most,
                with the rest listed in the subtitle. Clients that differ are shown separately.
            x: Parameter for the x-axis. Defaults to the first numeric one. Each combination of the
                other parameters is drawn as a separate line.
            confidence: Confidence level. See `summary`.
            title: Chart title. The default describes the largest change, and moves to the
                subtitle if you set your own.
            labels: Axis titles by parameter or metric, such as ``{"n": "members"}``. Units are
                added automatically for fractions, latencies, times and names such as ``pause_ms``.
            log_x: Whether to use a logarithmic x-axis. By default, it is used if the values span a
                factor of at least 15 and are spaced more evenly on a log scale.
            log_y: The same for the y-axes.
            limits: Whether to draw a line at each objective or limit on a plotted metric. A limit
                applies to every run, so an estimate may lie within a limit that was missed.

        Raises:
            UnknownName: If a metric or parameter does not exist.
        """
        from foundation_lab.charts.plotly.figure import figure_of  # noqa: PLC0415  (plotly is heavy)

        options: dict[str, Any] = {"x": x, "labels": labels, "log_x": log_x, "log_y": log_y}
        options |= {"confidence": confidence, "limits": limits}
        return figure_of(self._plotted(*metrics, title=title, **options))

    def view(
        self, *metrics: str | Iterable[str], baseline: int | Setting | None = None
    ) -> SweepView:
        """Return an interactive comparison of the settings that works without a running kernel.

        It has the sweep's verdict, `plot` and tables. Call its `save` method to write an HTML page.

        For a full grid of up to 400 settings, each varied parameter gets a slider. The charts mark
        the selected setting, and its metrics are shown next to the baseline's. If the runs kept
        events, the view also shows successful requests over time.

        Marks are the differences that `summary` finds significant for the same metrics and
        baseline. Latency is "lower" or "higher", and not "better" or "worse", if the faster setting
        failed more than 10% of its requests, which makes its latency misleading. Latency changes
        below 1% are never marked.

        Args:
            *metrics: Metrics to show. Defaults to those of `summary`, minus the mean if there are
                no sliders.
            baseline: The setting to compare with, as in `summary`. By default, sliders start at the
                scenario's own values if they are among the settings. Otherwise, the first setting
                is used.

        Raises:
            UnknownName: If a metric does not exist.
            ValueError: If `baseline` does not match exactly one setting.
        """
        settings = [runs.setting for runs in self.runs]
        if baseline is None:
            unchanged = [place for place, runs in enumerate(self.runs) if runs.is_unchanged]
            baseline = unchanged[0] if unchanged and grid_of(settings) else 0
        place = _position("baseline", self._as_shown(baseline), settings)
        return SweepView(self, names_in(metrics), baseline=place)

    def recording(self, row: int | Mapping[str, Any] | pl.DataFrame) -> Recording:
        """Rerun a single run in the current process, verify its digest, and return its recording.

        It has the sweep's warm-up, so analyses give the figures of its row.

        Args:
            row: A row of `frame`, its index, or some of its values, such as ``{"seed": 3}``.

        Raises:
            ValueError: If `row` does not match exactly one run.
            EventsNotKept: If the function does not return a recording.
            InvalidRecording: If the digest differs, which means that the run depends on more than
                its seed.
            Exception: The exception from a failed run. `SimulationFailed` carries the recording.
        """
        if isinstance(row, pl.DataFrame):
            if row.height != 1:
                raise ValueError(
                    f"Expected a dataframe with one row, got {row.height} rows. Filter it to a "
                    "single run."
                )
            row = row.row(0, named=True)
        position = _position("row", self._as_shown(row), self.frame.to_dicts())
        place, seed, outcome = self._rows[position]
        again = self.runs[place].model.run(seed, events=True)
        free_finished_runs()
        if not isinstance(again, Recording):
            message = f"{self.name} returns no recording. Return a simulation with keep='events'."
            raise EventsNotKept(message)
        if outcome.digest is not None and not has_digest(again, outcome.digest):
            raise InvalidRecording(
                f"Cannot reproduce the run with {self.labels[place]} and seed {seed}: the rerun "
                "has a different digest. Either it was interrupted, or the model has changed or is "
                "not deterministic."
            )
        return as_measured(again, self.runs[place].warm_up)

    def save(self, folder: str | Path, *, force: bool = False) -> Path:
        """Save the results to a directory for `load`, and return its path.

        A sweep with `out` saves its results automatically, and only such a sweep can be resumed.

        Raises:
            FileExistsError: If the directory is in use, or contains results and `force` is false.
        """
        target = expanded(folder)
        if (target / store.TABLE).exists() and not force:
            raise FileExistsError(
                f"{target} already contains results. Pass force=True to overwrite them."
            )
        with store.opened(target) as opened:
            opened.write_table(self.frame)
            opened.write_results(saved.encoded(self))
        return target

    @staticmethod
    def load(folder: str | Path, model: ModelFunction | None = None) -> Results:
        """Load the results of the last experiment that finished in a directory. No code is run.

        Args:
            folder: The `out` directory of an experiment, or a directory written by `save`.
            model: The model function, or a reference such as ``"model.py:shop"``. It is needed only
                for `recording` and for analyses.

        Raises:
            InvalidFile: If the results are missing, corrupt or in a newer format.
        """
        found = saved.read(expanded(folder))
        function = None if model is None else function_of(model)
        runs = []
        for each in found.settings:
            known = saved.SavedModel(each.takes_seed, each.call, each.scenario, function)
            known.fault_changes = each.fault_changes
            described = each.setting, known, each.seeds, each.finished, each.basis
            runs.append(SettingRuns(*described, each.is_unchanged, warm_up=each.warm_up))
        return Results(
            found.name,
            runs,
            found.limits,
            found.chosen,
            found.interrupted,
            precise=found.precise,
            notes=found.notes,
        )

    def __len__(self) -> int:
        return len(self._rows)

    # -- Private -------------------------------------------------------------------------------

    def _counting_from(self, min_change: float | str | None) -> Results:
        """Return the results with another threshold for their marks, if one is given."""
        if min_change is None:
            return self
        return replace(self, _thresholds=Thresholds.of(min_change))

    def _blocks(self) -> list[Block]:
        is_drawn = 1 < len(self.runs) <= _MOST_DRAWN
        charts = [figure_in_document(self._chart, self.name)] if is_drawn else []
        return blocks_of(self, self._card, self._findings, charts)

    def _report(self) -> list[Section]:
        return self._usual_view._report()

    @property
    def _title(self) -> str:
        return self._usual_view._title

    @cached_property
    def _usual_view(self) -> SweepView:
        return self.view()

    @cached_property
    def _card(self) -> Card:
        return card_of(self, self._findings)

    @cached_property
    def _findings(self) -> list[Judged]:
        return findings(self)

    def _metrics_in_question(self) -> Iterator[RunMetric]:
        """Yield the metrics that were requested, have a limit, or are in the headline."""
        metrics, table = self.metrics(), self._objectives
        yield from (
            metric
            for metric in metrics
            if metric.name in self.chosen or objectives.targets_on(metric, self)
        )
        if table.contested:  # the verdicts lead
            return
        columns = self._findings if len(self.runs) > 1 else []
        leading = [column.metric for column in columns if column.differs][:1]
        # Without a difference or a verdict to report, the headline speaks of all metrics.
        yield from leading or ([] if table.targets else metrics)

    @cached_property
    def _objectives(self) -> ObjectiveTable:
        return objectives.table_of(self)

    @property
    def _cautions_on_runs(self) -> list[str]:
        """The `cautions` that apply whichever metrics and intervals are shown."""
        on_terms = list(map(printable_note, on_objective_terms(self._by_label, self.limits)))
        if self.trusts:
            broken = map(printable_note, bad_news(self._by_label))
            return [*broken, *caution_lines(self.trusts, self.labels), *on_terms]
        return [*map(printable_note, cautions_of(self._by_label)), *on_terms]

    @property
    def _advisories(self) -> list[str]:
        return [each for outcome in self._outcomes for each in outcome.advisories]

    @property
    def _remarks(self) -> list[str]:
        """Clauses on how the runs were made and measured."""
        renamed = (
            f"the parameter {code(name)} is called {code(heading)} in tables"
            for name, heading in self._headings().items()
            if heading != name
        )
        on_values = by_attribute.on_further_values(self, self.chosen)
        return list(filter(None, [*self.notes, *renamed, *on_values, note_on_work(self._outcomes)]))

    @property
    def _on_interruption(self) -> list[str]:
        """A clause on the seeds that really ran, if the sweep was interrupted."""
        if not self.interrupted:
            return []
        ran = seeds_text(len(runs.outcomes) for runs in self.runs)
        planned = max(len(runs.seeds) for runs in self.runs)
        return [f"The sweep was interrupted after {ran} per setting, of {planned:,} planned"]

    def _repeat(self, examine: Callable[[Any], Any]) -> Any:
        """Return what a function finds in each run; see `analytics.inputs.runs.Sweep`."""
        from foundation_lab.experiments.sweep.reruns import repeat  # noqa: PLC0415  (slow)

        return repeat(self, examine)

    def _warm_up(self, batch: int) -> pl.DataFrame:
        """Return the warm-up of each setting and stream; see `analytics.inputs.runs.Sweep`."""
        from foundation_lab.experiments.sweep.transients.api import warm_up  # noqa: PLC0415  (slow)

        return warm_up(self, batch)

    def _waiting_clients(self) -> tuple[str, ...]:
        """Return the clients that are no publishers in some run; see `inputs.runs.Sweep`."""
        return waiting_clients(self._outcomes)

    def _survey(self, query: Any, examine: Callable[..., object]) -> Any:
        """Return a summary of each run; see `analytics.inputs.runs.Sweep`."""
        from foundation_lab.experiments.sweep import surveys  # noqa: PLC0415  (slow)

        return surveys.survey_of_sweep(self, query, examine)

    def _as_shown(self, wanted: int | Setting) -> int | Setting:
        return self._masked(wanted) if isinstance(wanted, Mapping) else wanted

    def _masked(self, wanted: Setting) -> Setting:
        """Return some values of a setting, with its secrets as the tables show them."""
        masks = {
            name: runs.setting[name]
            for runs in self.runs
            for name, secret in runs.secrets.items()
            if name in wanted and wanted[name] == secret
        }
        return {**wanted, **masks}

    def _chart(self, *metrics: str | Iterable[str], **options: Any) -> Chart:
        """Return the chart of `plot`, which `lab.plot` draws, too."""
        from foundation_lab.experiments.sweep.display import chart_selection, plot  # noqa: PLC0415  (slow)

        refuse_unknown_keywords(self.plot, options)
        return chart_selection.chart_of(self, names_in(metrics), plot.Options(**options))

    @cached_property
    def _rows(self) -> list[_Run]:
        return [
            _Run(place, seed, runs.outcomes[seed])
            for place, runs in enumerate(self.runs)
            for seed in runs.seeds
            if seed in runs.outcomes
        ]

    @cached_property
    def _outcomes(self) -> list[Outcome]:
        return [run.outcome for run in self._rows]

    @property
    def _by_label(self) -> dict[str, list[Outcome]]:
        return {label: runs.finished for label, runs in zip(self.labels, self.runs, strict=True)}

    @cached_property
    def _columns(self) -> list[dict[str, Figure]]:
        return [each.columns for each in self._outcomes]

    @cached_property
    def _figure_names(self) -> list[str]:
        return list(dict.fromkeys(name for columns in self._columns for name in columns))

    def _shown_figures(self) -> list[str]:
        """Return the figures that get a column in `frame`."""
        hidden = {"met"} if self._has_objectives else set()
        if len(self.clients) == 1:  # its figures repeat the totals
            (client,) = self.clients
            hidden |= {f"{client}.{name}" for name in self._figure_names}
        wanted = {*self.chosen, *(limit.metric for limit in self.limits)}
        wanted.update(metrics_of_other_kinds(self._outcomes))
        journeys = names_of_journeys(self._outcomes)
        of_journeys = journeys if len(journeys[1:]) > 1 else journeys[:1]  # one client is the total
        for whose in (*self.consumers, *names_of_kinds(self._outcomes).difference(of_journeys)):
            hidden |= {f"{whose}.{name}" for name in self._figure_names} - wanted
        shown = [name for name in self._figure_names if name not in hidden]
        of_services = {name for each in self._outcomes for name in wanted & each.usage.keys()}
        return shown + sorted(of_services.difference(shown))

    @cached_property
    def _has_objectives(self) -> bool:
        verdicts = (each.figures.get("met") for each in self._outcomes)
        return bool(self.limits) or any(isinstance(each, bool) for each in verdicts)

    @cached_property
    def _limited(self) -> list[Limited]:
        return with_metrics(self.limits, self._outcomes)

    @cached_property
    def _judged(self) -> dict[SettingRuns, JudgedSetting]:
        return {runs: judge_runs(runs.finished, self._limited) for runs in self.runs}

    def _metric(self, name: str) -> RunMetric:
        limited = [limit.metric for limit in self.limits]
        if name == MET and self._has_objectives and MET not in limited:
            return RunMetric(MET, "flag", MET, derived=self._met)
        if name not in {*self.chosen, *limited}:  # those were checked as the runs came in
            require_one_meaning(name, self._outcomes)
        metric = metric_named(name, self._outcomes)
        if name == FINAL_SUCCESS:
            return metric._replace(wording=title_of_final_success(self._outcomes))
        return metric

    def _met(self, outcome: Outcome) -> bool:
        """Return whether a run passes. A function may also return a `met` of its own."""
        run = self._judged_by_id.get(id(outcome))
        if run is None or run.outcome is not outcome:  # it is at an end of a forecast's range
            (run,) = judge_runs([outcome], self._limited).runs
        return run.passes and bool(outcome.figures.get(MET, True))

    @cached_property
    def _judged_by_id(self) -> dict[int, JudgedRun]:
        return {id(run.outcome): run for setting in self._judged.values() for run in setting.runs}

    def _summary(
        self, metrics: Sequence[RunMetric], baseline: int | Setting, confidence: float
    ) -> pl.DataFrame:
        confidence = require_confidence(confidence)
        settings = [runs.setting for runs in self.runs]
        base = self.runs[_position("baseline", self._as_shown(baseline), settings)]
        cells = [(metric, runs) for metric in metrics for runs in self.runs]
        rows = [
            self._row_of(*cell, base, confidence) | {"significant": mark}
            for cell, mark in zip(cells, self._marks(metrics, base, confidence), strict=True)
        ]
        places = list(range(len(self.runs))) * len(metrics)
        table = self._table(places, rows, _SUMMARY | _RANGE if self.trusts else _SUMMARY)
        by_row = [FRAME_UNITS[metric.unit] for metric in metrics for _ in self.runs]
        units = dict.fromkeys(IN_UNIT_OF_METRIC, by_row) | {"met_low": "share", "met_high": "share"}
        return with_units(table, units, key="metric")

    def _marks(
        self, metrics: Sequence[RunMetric], base: SettingRuns, confidence: float
    ) -> list[bool | None]:
        """Return whether each row of a summary is significant; ``None`` if it has no test."""
        marks: dict[tuple[RunMetric, SettingRuns], bool | None] = {}
        tests = {}
        for metric in metrics:
            compared = self._compared(metric, base, confidence)
            usual = self._row_of(metric, base, base, confidence)
            for runs in self.runs:
                row = self._row_of(metric, runs, base, confidence)
                if row["p_value"] is None:
                    continue
                marks[metric, runs] = compared.get(runs, False)
                # Runs that agree in every seed need no test, and must not weaken the others.
                if runs not in compared and (row["difference_low"] or row["difference_high"]):
                    level = usual["lowest"] if usual["estimate"] is None else usual["estimate"]
                    change = level, row["difference"], row["p_value"]
                    tests[metric, runs] = metric.test_of(*change, self._thresholds)
        for cell, mark in zip(tests, marks_of(list(tests.values()), confidence), strict=True):
            marks[cell] = mark.is_marked
        return [marks.get((metric, runs)) for metric in metrics for runs in self.runs]

    def _compared(
        self, metric: RunMetric, base: SettingRuns, confidence: float
    ) -> dict[SettingRuns, bool | None]:
        """Return the mark of each setting in `lab.compare`, if that has a column for the metric."""
        definition = metric._definition
        key = definition and _TESTED_AS.get(definition.name, definition.name)
        if key is None or key not in TESTED_COLUMNS:
            return {}
        name, family = family_of(metric.stream or "", self._outcomes)
        tested = family, self.runs.index(base), confidence
        if tested not in self._comparisons:
            places = contrasts_of(family, self.runs, base, self._thresholds)
            self._comparisons[tested] = {
                (places[stream], stream.name, shown): mark
                for (stream, shown), mark in marked_cells(list(places), confidence).items()
            }
        marks = self._comparisons[tested]
        cells = {runs: (place, name, key) for place, runs in enumerate(self.runs)}
        return {runs: marks[cell] for runs, cell in cells.items() if cell in marks}

    @cached_property
    def _with_final_success(self) -> Results:
        extended = with_final_success(self)
        vars(extended)["_comparisons"] = self._comparisons  # its streams are the same
        return extended

    @cached_property
    def _comparisons(self) -> dict[tuple[Any, ...], dict[tuple[int, str, str], bool | None]]:
        return {}

    def _row_of(
        self, metric: RunMetric, runs: SettingRuns, base: SettingRuns, confidence: float
    ) -> dict[str, Any]:
        key = metric, runs, base, confidence
        if key not in self._summary_rows:
            self._summary_rows[key] = self._summary_row(*key)
        return self._summary_rows[key]

    @cached_property
    def _runs_met(self) -> dict[SettingRuns, int]:
        return {runs: sum(map(self._met, runs.finished)) for runs in self.runs}

    @cached_property
    def _summary_rows(
        self,
    ) -> dict[tuple[RunMetric, SettingRuns, SettingRuns, float], dict[str, Any]]:
        """The rows so far, because a headline, its table and its plot all ask for them."""
        return {}

    def _summary_row(
        self, metric: RunMetric, runs: SettingRuns, base: SettingRuns, confidence: float
    ) -> dict[str, Any]:
        outcomes = runs.finished
        values = [each for each in map(metric.figure, outcomes) if each is not None]
        estimate = metric.estimate(outcomes, confidence)
        pairs = [] if runs is base else base.paired_with(runs)
        estimates = []
        if pairs and len(pairs) == len(outcomes) == len(base.finished):
            usual = self._row_of(metric, base, base, confidence)["estimate"]
            estimates = [usual, estimate.estimate]
        difference = metric.difference(pairs, confidence, estimates)
        if runs.are_all_the_same and base.are_all_the_same:
            difference = difference._replace(p_value=None)
        met, share_met = None, IntervalEstimate()
        if self._has_objectives and not self.interrupted:
            met = self._runs_met[runs]
            share_met = wilson(met, len(outcomes), confidence)
        row = {
            "metric": metric.name,
            "estimate": estimate.estimate,
            "low": estimate.low,
            "high": estimate.high,
            "runs": len(outcomes),
            "failed": sum(each.error is not None for each in outcomes),
            "met": met,
            "met_low": share_met.low,
            "met_high": share_met.high,
            "lowest": min(map(float, values), default=None),
            "highest": max((float(bounds_of(each).high) for each in values), default=None),
            "difference": difference.estimate,
            "difference_low": difference.low,
            "difference_high": difference.high,
            "p_value": difference.p_value,
            "missing": metric.missing(outcomes),
        }
        if self.trusts:
            row["range_low"], row["range_high"] = range_of(metric, outcomes, confidence)
        return row

    def _table(
        self, places: list[int], rows: Sequence[Any], schema: Mapping[str, Any]
    ) -> pl.DataFrame:
        """Return rows with the values of their settings in front."""
        own = pl.DataFrame(rows, schema=schema, orient="row")
        return pl.DataFrame([*self._varied_columns(places, schema), *own])

    def _varied_columns(self, places: list[int], taken: Iterable[str] = ()) -> list[pl.Series]:
        """Return a column for each varied parameter, named unlike the `taken` ones."""
        settings = [runs.setting for runs in self.runs]
        positions = pl.Series(places, dtype=pl.UInt32)
        varied = []
        for name, heading in self._headings(taken).items():
            values = column(heading, [setting.get(name) for setting in settings])
            varied.append(values[positions])
        return varied

    def _headings(self, columns: Iterable[str] = ()) -> dict[str, str]:
        """Return the heading of each varied parameter, in a table with these further columns."""
        # A setting named "missing" keeps its name in `frame`, which has no such column.
        reserved = _SUMMARY.keys() - {"missing"}
        taken = {*RUN_COLUMNS, *reserved, *columns, *self._figure_names}
        names = (name for runs in self.runs for name in runs.setting)
        return {name: f"setting.{name}" if name in taken else name for name in names}


def _position(argument: str, wanted: int | Setting, rows: Sequence[Setting]) -> int:
    """Return the position of the one row that a position or some of its values select."""
    count = len(rows)
    if isinstance(wanted, Mapping):
        found = [at for at, row in enumerate(rows) if wanted.items() <= row.items()]
    else:
        found = [at for at in range(count) if wanted in (at, at - count)]
    if len(found) != 1:
        raise ValueError(
            f"{argument}={wanted!r} matches {len(found)} of {count} entries, but must match "
            "exactly one. Pass a zero-based index, or a dict of values that identifies one entry."
        )
    return found[0]
