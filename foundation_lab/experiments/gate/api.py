"""`lab.gate`, which checks that a model meets its objectives and limits with every seed."""

from __future__ import annotations

import sys
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from dis import get_instructions
from functools import cached_property
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

import polars as pl

from foundation_lab._interface.suggestions import explains_options
from foundation_lab.analytics.objectives.judge import (
    TOO_LONG,
    UNSURE,
    Judgement,
    RunFigure,
    objection,
)
from foundation_lab.analytics.objectives.many_values import ShownObjectives, excerpt_of
from foundation_lab.analytics.objectives.verdicts import Verdict, label_of, shown_stream
from foundation_lab.analytics.run_metrics.journeys import wanted_for
from foundation_lab.analytics.run_metrics.metrics import MET, needs_events
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.streams.account import ONLY_SUCCESSFUL
from foundation_lab.analytics.verdicts.each_client import for_each_of, is_general, limits_for_each
from foundation_lab.analytics.verdicts.judge import Ruling
from foundation_lab.analytics.verdicts.limits import limits_of, note_on_limits
from foundation_lab.analytics.verdicts.lost_work import (
    without_limited_resources,
)
from foundation_lab.analytics.verdicts.single_run import as_objective
from foundation_lab.documents.blocks import KeyFigure, Listing
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Code, OutOf, Strong, Worded
from foundation_lab.documents.result import Result
from foundation_lab.documents.table import Column, Table
from foundation_lab.documents.text import render
from foundation_lab.errors import (
    TEST_WATCHERS,
    DoubtfulResult,
    warn_without_failing,
)
from foundation_lab.experiments.gate import summaries
from foundation_lab.experiments.gate.recorded import (
    as_only_run,
    is_single_run,
    model_or_recording,
)
from foundation_lab.experiments.gate.weak_limits import on_weak_limits
from foundation_lab.experiments.harness.cells import formatter_of, unit_of, unit_of_name
from foundation_lab.experiments.harness.context import (
    context_of,
    figure_of,
    marked_if_partial,
    named,
    runs_done,
)
from foundation_lab.experiments.harness.executors.kept_runs import keeping_no_runs
from foundation_lab.experiments.harness.forecasts.ranges import SLOWER, meaning
from foundation_lab.experiments.harness.models.parameters import changes_in
from foundation_lab.experiments.harness.models.source import (
    Prepared,
    Runnable,
    source_of,
    with_faults,
)
from foundation_lab.experiments.harness.settings import SEEDS, VARIANT, Overrides, printable
from foundation_lab.experiments.sweep.api import sweep
from foundation_lab.experiments.sweep.cautions import run_length
from foundation_lab.experiments.sweep.cautions.failed_runs import (
    on_doubtful_metrics,
    on_implausible_runs,
    on_unserved_requests,
)
from foundation_lab.experiments.sweep.cautions.objective_terms import on_objective_terms
from foundation_lab.experiments.sweep.display.objectives import tightest_first
from foundation_lab.experiments.sweep.results import Results
from foundation_lab.faults.outside import Faults
from foundation_lab.prose import plain, sentence
from foundation_lab.recording.aggregates.intervals import wilson
from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout
from foundation_lab.recording.missing_data.cautions import IN_BRIEF, why_end_is_missing
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import Limits
from foundation_lab.recording.objectives.parts import selection_in
from foundation_lab.recording.work.checks import with_limits_on_checks
from foundation_lab.recording.work.kinds import JOURNEYS
from foundation_lab.telemetry.real_threads import module_of
from foundation_lab.units.formatting import count_text, first_few
from foundation_lab.units.values import COUNT, NUMBER, TEXT

if TYPE_CHECKING:
    from foundation_lab.analytics.verdicts.judge import JudgedSetting, Limited
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block, Context

_MOST_SEEDS: Final = 5
"""The seeds that are named in a cell or a sentence; one is enough to repeat a run."""

_MOST_ERRORS: Final = 3
"""The different errors that are named."""

_CONFIDENCE: Final = 0.95
"""The conventional level, for the bound on the share of other seeds that may miss an objective."""

_SCHEMA: Final = {"objective": pl.String, "seed": pl.Int64, "value": pl.Float64, "met": pl.Boolean}

_NOTHING_TO_CHECK: Final = (
    "The gate has nothing to check. Give the model objectives or a monitor, or pass a limit such "
    "as at_least={'success': 0.99} (--at-least success=0.99 on the command line)."
)

_VIOLATED: Final = "violated"

_SINGLE_RUN: Final = "Single run; the recording has no model to rerun with other seeds."
_UNKNOWN_FAILURES: Final = (
    "The recording does not say which work failed; declare that with `run.with_failures(...)`."
)


class IncompleteGate(DoubtfulResult, UserWarning):
    """A gate passed, although a fault went untested or its limits leave a gap."""


@explains_options(sweep)
def gate(
    model: Runnable,
    *,
    seeds: int | Iterable[int] = SEEDS,
    at_most: Limits | None = None,
    at_least: Limits | None = None,
    each: bool | str = False,
    variant: str | None = None,
    overrides: Overrides = (),
    until: float | str | timedelta | None = None,
    inject: Faults = (),
    faults: bool | None = None,
    **options: Any,
) -> Verdicts:
    """Check that a model meets its objectives (SLOs) and limits in every replication.

    Use it as a pass/fail check in a test or in CI. Each run gets the same verdicts as it would from
    `lab.run` with that seed. The scenario's `sweep` block adds no settings or seeds. No files are
    written, so a gate is safe to rerun.

    The gate also fails on lost work that its limits were meant to catch. A limit on errors or
    success that names no stream applies to each client and queue without such a limit of its own,
    and a stream with only a latency limit must not meet it by failing. The result names the limit
    that would allow the loss.

    Args:
        model: A scenario or model function, as for `sweep`. A recording without a model, such as an
            application's, is judged as a single run. So is a log, given as a path or a dataframe.
        seeds: Number of seeds, or the seeds themselves. Defaults to 20, counting up from the
            scenario's seed.
        at_most: Upper limits that each run must meet in addition to the objectives, such as
            ``{"p99": "200ms"}``, or ``{"journeys.p99": "5s"}`` for end-to-end latency.
        at_least: Lower limits, such as ``{"success": 0.99}``.
        each: Whether limits and objectives that name no stream, such as `success` and `p99`, apply
            to every client separately and end to end, including the queued and background work
            that its requests cause. By default they apply to all responses together. A client's
            own, looser limit takes precedence. The runs must keep events. With an attribute's name,
            such as ``"tenant"``, your limits apply to each of its values instead: ``jobs.p99``
            becomes ``jobs{tenant=*}.p99``, and ``p99`` becomes ``journeys{tenant=*}.p99``.
        variant: Name of the scenario variant to run. Defaults to the baseline.
        overrides: Scenario values or function arguments to change, such as
            ``"services.db.concurrency=8"``.
        until: Virtual time at which each run ends. Defaults to the scenario's horizon.
        inject: Faults to add to the model. See `lab.run`.
        faults: Pass ``False`` to leave out the model's own faults.
        **options: Passed to `sweep`, for example `workers` or `measure`.

    Returns:
        A `Verdicts` object, which is truthy if every run completed and met every objective.

    Warns:
        UserWarning: If the gate passes although a fault never acted, or work failed, stalled or
            piled up where no limit applies. Also if a limit seems to have the wrong unit or
            direction, or applies to outcomes that may be misread. The verdict stands, even
            if warnings are errors.

    Raises:
        ValueError: If there is nothing to check, a limit does not suit its metric, or `sweep`
            rejects an argument.
        TypeError: If `options` includes `vary` or `variants`.

    Examples:
        >>> from foundation_lab import lab
        >>> verdicts = lab.gate("first_run", seeds=3, until=2, at_least={"success": 0.9})
        >>> assert verdicts, str(verdicts)  # the message lists the failing seeds
        >>> verdicts.headline
        'first_run passed: 1 objective met in 3 runs.'

    Notes:
        With `each`, ``p99`` becomes ``journeys.CLIENT.p99`` for every client. If you pass both
        ``p99`` and ``journeys.p99``, the first limits response times instead. A named limit such as
        ``bulk.success`` applies as written, and ``journeys.bulk.success`` always replaces the
        general one. Objectives never loosen your limits, and those with a time window are not
        split by client. Declared SimPy entities count as clients, as do queues and protocols whose
        work starts without a request. A client is judged only on runs in which it sent something.

        The warning repeats `Verdicts.cautions`, and the filter ``ignore:The gate passed`` hides it.

        A violated monitor always fails the gate.
    """
    _require_valid_options(each, options)
    if isinstance(each, str):
        at_most, at_least = for_each_of(each, at_most, at_least)
        each = False
    setting = {} if variant is None else {VARIANT: variant}
    limits, model = limits_of(at_most, at_least), model_or_recording(model)
    recorded = None
    is_changed = setting or overrides or inject or (until, faults) != (None, None)
    if not is_changed and is_single_run(model, seeds):
        at_most, at_least = with_limits_on_checks(model, at_most, at_least)
        source, recorded, seeds = as_only_run(model, each=each), model.facts, 1
        options |= {"workers": 0, "executor": None, "precision": None, "progress": False}
        has_checks = bool(limits or model.facts.objectives or model.facts._rules)
    else:
        source = source_of(model, overrides, until, time_unit=options.get("time_unit"))
        source = with_faults(source, inject, faults)
        has_checks = bool(limits or source.objectives)
    as_written = at_most or {}, at_least or {}
    if each:
        options["journeys"] = True
        at_most, at_least = _before_clients_are_known(at_most), _before_clients_are_known(at_least)
    if scenario := source.declared_for(setting):
        if not (has_checks or scenario.objectives):
            raise ValueError(_NOTHING_TO_CHECK)
        # A sweep would keep aggregates, whose percentiles can be on the other side of a limit.
        layout = ScenarioLayout.of(scenario.model_dump(by_alias=True, include={"services"}))
        taken = {*scenario.workloads, *layout.consumers}
        limited = [limit.metric for limit in limits]
        journeys = wanted_for(limited, taken, is_asked=options.get("journeys", False))
        keeps_events = journeys or options.get("warm_up") or needs_events(limited)
        options = {"keep": "events" if keeps_events else scenario.keep} | options
    options |= {"at_most": at_most, "at_least": at_least, "overrides": overrides, "until": until}
    with keeping_no_runs():
        results = sweep(Prepared(source), [setting], seeds=seeds, **options)
    findings = (run.verdicts or run.rules or run.error for run in results._outcomes)
    if not (has_checks or results.interrupted or any(findings)):
        raise ValueError(_NOTHING_TO_CHECK)
    if each:
        limits = limits_of(*as_written, next(iter(results.runs[0].complete.values()), None))
        results = replace(results, limits=limits_for_each(limits, results._outcomes))
        if options.get("out") is not None and not results.interrupted:
            results.save(options["out"], force=True)  # the sweep saved them without these limits
    changes = changes_in(overrides) if scenario else ()
    verdicts = Verdicts(results, recorded is not None, changes)
    _add_warnings(verdicts, *as_written)
    return verdicts


def _add_warnings(verdicts: Verdicts, at_most: Limits, at_least: Limits) -> None:
    _warn_of_doubtful_metrics(verdicts.results)
    if verdicts:
        weak = on_weak_limits(at_most, at_least, verdicts.results._outcomes)
        verdicts._weak_limits = tuple(map(sentence, weak))
        _warn_of_gaps(verdicts)
    else:
        _warn_if_discarded(verdicts)


def _require_valid_options(each: object, options: Collection[str]) -> None:
    for name in ("vary", "variants"):
        if name in options:
            raise TypeError(
                f"A gate runs one setting, so it does not accept {name}=. Use overrides= or "
                "variant= instead."
            )
    if not isinstance(each, bool | str):
        raise TypeError(
            f"each={each!r} is invalid. Pass each=True to check every client, or the name of an "
            "attribute, such as each='tenant'."
        )


def _before_clients_are_known(limits: Limits | None) -> Limits:
    """Drop the general limits, except for deadlines, which runs measure only on request."""
    kept = {}
    for metric, value in (limits or {}).items():
        if not is_general(metric):
            kept[metric] = value
        elif names.deadline_of(key := names.split(metric)[1]):
            kept[names.join(JOURNEYS.name, key)] = value
    return kept


def _warn_if_discarded(failed: Verdicts) -> None:
    """Warn if a test calls the gate as a statement, without ``assert``."""
    if not TEST_WATCHERS:  # a script may only want the files that it saves
        return
    frames = (frame for frame, _ in walk_stack(sys._getframe()))
    caller = next(each for each in frames if not module_of(each).startswith("foundation_lab."))
    rest = (each for each in get_instructions(caller.f_code) if each.offset > caller.f_lasti)
    if next(rest).opname == "POP_TOP":
        warn_without_failing(
            f"The gate's result was never checked. Write `assert lab.gate(...)`. {failed.headline}",
            is_certain=True,
        )


def _warn_of_gaps(verdicts: Verdicts) -> None:
    """Warn once of all that a pass does not vouch for, since pytest shows no passing result."""
    runs, limits = verdicts.results._outcomes, [limit for limit, _ in verdicts.results._limited]
    gaps = [
        *(() if limits or any(run.verdicts for run in runs) else _on_untested_rules(runs)),
        *verdicts._weak_limits,
        *on_objective_terms({"": runs}, limits),
        *on_implausible_runs({"": runs}, only_gaps=True),  # the sweep has warned of the others
        *verdicts._judged.uncovered,
        *on_unserved_requests({"": without_limited_resources(runs, limits)}),
    ]
    if gaps:
        lines = "".join(f"\n  {gap}" for gap in gaps)
        message = f"The gate passed, but did not check everything in {verdicts.name}:{lines}"
        warn_without_failing(printable(message), IncompleteGate)


def _on_untested_rules(runs: Sequence[Outcome]) -> list[str]:
    rules = dict.fromkeys(rule for run in runs for rule in run.rules)
    untested = [rule for rule in rules if all(run.rules.get(rule, 0) == 0 for run in runs)]
    return [f"{rule} was tested by no event. Check the name of its event." for rule in untested]


def _warn_of_doubtful_metrics(results: Results) -> None:
    """Warn if a limit applies to outcomes or a custom service that may be misread."""
    runs = results._outcomes
    metrics = [limit.metric for limit in results.limits]
    metrics += [verdict.name for run in runs for verdict in run.verdicts]
    limited = {names.split(metric)[0] for metric in metrics}
    if "" in limited:  # as in ``p99``
        limited.update(name for run in runs for name in run.declared)
    doubts = [
        doubt
        for prefix, doubt in on_doubtful_metrics(runs).items()
        if any(f"{prefix}.".startswith(f"{whose}.") for whose in limited)
    ]
    for doubt in dict.fromkeys(doubts):
        warn_without_failing(f"The gate on {results.name} may be unreliable: {doubt}")


class ObjectiveValue(NamedTuple):
    """The value of an objective in one run.

    Attributes:
        value: The value; ``None`` if the run is undecided, or has only bounds.
        text: The value with its unit, or the reason why there is none.
        met: Whether the run met the objective.
        is_decided: Whether it has a verdict.
    """

    value: float | None
    text: str
    met: bool
    is_decided: bool = True


class Objective(NamedTuple):
    """An objective of the model or a limit, with its observations in complete runs by seed."""

    name: str
    observations: dict[int, ObjectiveValue]

    @property
    def misses(self) -> dict[int, ObjectiveValue]:
        """The observations of the runs that did not meet it."""
        return {seed: each for seed, each in self.observations.items() if not each.met}

    @property
    def verdict(self) -> Literal["met", "missed", "undecided"]:
        """Met if all runs met it; undecided if none of the other runs missed it."""
        if not self.misses:
            return "met"
        return "missed" if any(each.is_decided for each in self.misses.values()) else "undecided"

    @property
    def _values(self) -> list[float]:
        return [float(each.value) for each in self.observations.values() if each.value is not None]

    @property
    def observed(self) -> str:
        """The lowest and highest value, and the first reason why a run has none."""
        every = self.observations.values()
        texts = {each.value: each.text for each in every if each.value is not None}
        ends = dict.fromkeys([texts[min(texts)], texts[max(texts)]] if texts else [])
        if _VIOLATED in ends:
            return _VIOLATED
        reasons = [each.text for each in every if each.value is None]
        return "; ".join(filter(None, [" to ".join(ends), *reasons[:1]]))


def _without_passes(objective: Objective) -> Objective:
    """Withdraw a pass, because a run that an interrupted gate never made might have missed."""
    if objective.misses:
        return objective
    unknown = ObjectiveValue(None, "the gate was interrupted", met=False, is_decided=False)
    return objective._replace(observations=dict.fromkeys(objective.observations, unknown))


@dataclass(repr=False, eq=False)
class Verdicts(Result):
    """The result of `lab.gate`. It is truthy if every run completed and met every objective.

    Attributes:
        results: The `Results` of all runs. Call ``results.recording({"seed": 3})`` to rerun one
            with all its events.
    """

    results: Results
    _is_recorded: bool = False
    _overrides: tuple[str, ...] = ()
    _weak_limits: tuple[str, ...] = field(default=(), init=False)

    @property
    def name(self) -> str:
        """The name of the model, followed by its variant if there is one."""
        variant = self.results.runs[0].setting.get(VARIANT)
        return self.results.name if variant is None else f"{self.results.name} ({variant})"

    @cached_property
    def objectives(self) -> list[Objective]:
        """The model's objectives, the limits, and the error rates of streams that lost work.

        Its monitored rules come first if one was violated, or if there is nothing else. A violated
        rule leaves objectives and limits undecided. The list is empty if no run completed.
        """
        if not self._complete:
            return []
        others, rules = self._declared() + self._of_limits(), self._monitored()
        is_violated = any(rule.verdict == "missed" for rule in rules)
        found = rules + others if is_violated or not others else others
        return list(map(_without_passes, found)) if self.results.interrupted else found

    @cached_property  # unlike a property, it lets a program assign a `frame` of its own
    def frame(self) -> pl.DataFrame:
        """One row per seed and objective, with the columns `objective`, `seed`, `value` and `met`.

        A run that did not complete has no values and meets nothing. If no run completed, the
        objectives are unknown, and `objective` is null.
        """
        rows: list[tuple[str | None, int, float | None, bool]] = []
        for seed in self.results.runs[0].seeds:
            if not self.objectives:
                rows.append((None, seed, None, False))
            for name, observations in self.objectives:
                if seed in observations:
                    rows.append((name, seed, observations[seed].value, observations[seed].met))
                elif seed not in self._complete:
                    rows.append((name, seed, None, False))
        return pl.DataFrame(rows, _SCHEMA, orient="row")

    @cached_property
    def errors(self) -> list[str]:
        """The first few errors with their seeds, and a message if the gate was interrupted."""
        (runs,) = self.results.runs
        seeds_of = defaultdict(list)
        for seed in runs.seeds:
            if seed in runs.outcomes and (error := runs.outcomes[seed].error):
                seeds_of[error].append(seed)
        lines = [
            f"{'seeds' if seeds[1:] else 'seed'} {first_few(seeds, _MOST_SEEDS)}: {error}"
            for error, seeds in seeds_of.items()
        ]
        if others := lines[_MOST_ERRORS:]:
            lines = [*lines[:_MOST_ERRORS], f"and {count_text(len(others), 'other error')}"]
        ends = (why_end_is_missing(run.cautions) for run in self._complete.values())
        lines += dict.fromkeys(filter(None, ends))
        if self.results.interrupted:
            lines.append(f"interrupted after {count_text(len(runs.outcomes), 'run')}")
        return lines

    @property
    def conclusion(self) -> str:
        """Whether the gate passed and why. This is `headline` without the leading `name`."""
        planned, complete = len(self.results.runs[0].seeds), len(self._complete)
        objectives = count_text(len(self.objectives), "objective")
        if self:
            return f"passed: {objectives} met in {count_text(planned, 'run')}."
        losses = self._judged.deciding_losses
        if losses and not self.errors and all(run.meets_limits for run in self._judged.runs):
            loss = min(losses, key=lambda gap: gap.is_undecided)
            verdict = "is undecided" if loss.is_undecided else "failed"
            return f"{verdict}: {plain(loss.statement)}."
        misses = [miss.text for each in self.objectives for miss in each.misses.values()]
        open_questions = (TOO_LONG, UNSURE, *IN_BRIEF.values())
        reasons = [*misses, *self.errors]
        if reasons and all(text.endswith(open_questions) for text in reasons):
            return f"is undecided: {reasons[0]}."
        reasons = self._breakdowns()[:1]
        if self.errors:
            reasons.append(f"{planned - complete} of {count_text(planned, 'run')} did not complete")
        judged = self.objectives
        if any(rule.verdict == "missed" for rule in self._monitored()):
            judged = self._monitored()  # the objectives are undecided
            objectives = count_text(len(judged), "rule")
        if unmet := sum(each.verdict != "met" for each in judged):
            seeds = {seed for each in judged for seed in each.misses}
            where = f" in {len(seeds):,} of {count_text(planned, 'run')}"
            if planned == 1 or self.results.interrupted:
                where = ""
            reasons.append(f"{unmet} of {objectives} not met{where}")
        return f"failed: {'; '.join(reasons)}."

    @property
    def headline(self) -> str:
        """A one-sentence summary of the result."""
        return printable(f"{self.name} {self.conclusion}")

    @property
    def cautions(self) -> list[str]:
        """Caveats that apply to this result."""
        losses = self._judged.deciding_losses
        uncovered = [each for each in self._judged.uncovered if each not in losses]
        on_runs = self.results._cautions_on_runs
        if self._is_recorded:  # it is judged for what happened, not as a sample of a steady state
            on_length = set(run_length.cautions(self.results._by_label))
            on_runs = [each for each in on_runs if each not in on_length]
        return [*losses, *on_runs, *self._weak_limits, *uncovered]

    @property
    def notes(self) -> list[str]:
        """The caveats, followed by notes on what the result is based on."""
        facts = ", ".join(filter(None, self._context.facts))
        return [*self.cautions, sentence(facts), *self._footer()]

    def _footer(self) -> list[str]:
        notes = [_SINGLE_RUN] if self._is_recorded else [self._reach()] if self else []
        totals = (each.total for each in self._complete.values() if each.total)
        if self._is_recorded and any(each.finished and each.success is None for each in totals):
            notes.append(_UNKNOWN_FAILURES)
        elif any(each.clients for each in self._complete.values()):
            notes.append(ONLY_SUCCESSFUL)
        if note := note_on_limits(self.results.limits, list(self._complete.values())):
            notes.append(f"{note[0].upper()}{note[1:]}.")
        if self and (missed := self._misses_with_slower_work()):
            runs = count_text(missed, "run")
            of_range = meaning(self.results.runs[0].basis)
            notes.append(f"{of_range} With the slower services, {runs} would not pass.")
        return notes

    def objective_table(self) -> pl.DataFrame:
        """Return one row per objective and limit, as in `Results.objective_table`."""
        return self.results.objective_table()

    def markdown(self) -> str:
        """Return a summary in GitHub Flavored Markdown."""
        return summaries.markdown(self)

    def junit(self) -> str:
        """Return JUnit XML with one test case per objective, and one for run completion."""
        return summaries.junit(self)

    def __bool__(self) -> bool:
        return bool(self.objectives) and not self.errors and self._judged.passes

    def __str__(self) -> str:
        return super().__repr__()

    def __repr__(self) -> str:
        """Put the misses first, since pytest shows only 240 characters of a failed assertion."""
        if self:
            return str(self)
        lines = [self.headline]
        for each in (objective for objective in self._shown if objective.misses):
            noun = "seed" if len(each.misses) == 1 else "seeds"
            seeds = (
                "" if self._is_recorded else f" with {noun} {first_few(each.misses, _MOST_SEEDS)}"
            )
            lines.append(f"{self._label(each)}: {each.verdict}{seeds}, {each.observed}")
        rest = replace(self._card, headline="", figures=(), table=Table())
        return "\n".join([*map(printable, lines), render(self._blocks_of(rest))])

    # -- Private -------------------------------------------------------------------------------

    @property
    def _title(self) -> str:
        return named(self.results.name, "gate")

    def _blocks(self) -> list[Block]:
        return self._blocks_of(self._card)

    def _blocks_of(self, card: Card) -> list[Block]:
        errors = Listing("\n".join(self.errors))  # the model's own words stay as they are
        chart = figure_of(self._chart_of_seeds, self.results.name)
        return [*card.blocks(errors, chart), self._table_of_seeds()]

    @property
    def _card(self) -> Card:
        return Card(
            self.headline,
            self._table(),
            footer=self._footer(),
            cautions=self.cautions,
            advisories=self.results._advisories,
            context=self._context,
            figures=[self._passed(), *self._worst_values()],
        )

    @property
    def _context(self) -> Context:
        context = context_of(self.results, self._overrides)
        return replace(context, facts=["recorded run"]) if self._is_recorded else context

    def _passed(self) -> KeyFigure:
        """Return the number of seeds that passed, or for a recording that of its objectives."""
        label, total = "seeds passed", len(self.results.runs[0].seeds)
        count = sum(run.passes for run in self._judged.runs)
        missed = len(self._judged.runs) - count
        if self._is_recorded:
            label, total = "objectives met", len(self.objectives)
            count = sum(each.verdict == "met" for each in self.objectives)
            missed = total - count
        figure = KeyFigure(label, f"{count:,} of {total:,}")
        if self:
            return figure._replace(tone="good", mark="✓ passed")
        if missed:
            return figure._replace(tone="bad", mark=f"✗ {missed:,} failed")
        return runs_done(self.results)  # no run has failed, but they do not add up to a pass

    def _worst_values(self) -> Iterator[KeyFigure]:
        """Yield the worst run of each objective, the missed ones first."""
        cells = self.results._objectives.rows[0]
        for cell in tightest_first(cells[target] for target in self._excerpt.targets):
            if cell.shown is None:
                continue
            label = cell.target.subject if cell.runs == 1 else f"worst {cell.target.subject}"
            figure = KeyFigure(label, cell.figure, f"limit {cell.target.condition}")
            if cell.verdict == "missed":
                figure = figure._replace(tone="bad", mark="✗ missed")
            elif cell.verdict == "met":
                figure = figure._replace(tone="good", mark="✓ met")
            yield figure

    def _table(self) -> Table:
        """Return a row for each objective. A workbook has the observed range as numbers."""
        every, has_seeds = self.objectives, not self._is_recorded
        units = [self._units.get(each.name, NUMBER) for each in every]
        labels = [Worded(each.name, Code(self._label(each))) for each in every]
        verdicts = [Strong(each.verdict) if each.misses else each.verdict for each in every]
        runs = [len(each.observations) for each in every]
        met = [OutOf(n - len(each.misses), n) for each, n in zip(every, runs, strict=True)]
        missed = [first_few(each.misses, _MOST_SEEDS) for each in every]
        columns = [
            Column("objective", labels, TEXT),
            Column("verdict", verdicts, TEXT),
            Column("runs", runs, COUNT, is_displayed=False),
            Column("runs met", met, COUNT, is_displayed=has_seeds),
            Column("min", [min(o._values, default=None) for o in every], units, is_displayed=False),
            Column("max", [max(o._values, default=None) for o in every], units, is_displayed=False),
            Column("observed", [each.observed for each in every], TEXT),
            Column("seeds not met", missed, TEXT, is_displayed=has_seeds and any(missed)),
        ]
        write, notes = formatter_of(self._complete.values()), self._excerpt.notes
        table = Table(columns, write, name="gate", title="Objectives", notes=notes)
        return replace(table, excerpt=list(map(every.index, self._shown))) if notes else table

    @cached_property
    def _excerpt(self) -> ShownObjectives:
        return excerpt_of(self.results._objectives)

    @cached_property
    def _shown(self) -> list[Objective]:
        """The `objectives`, but of one with many values only the worst, which come first."""
        if not self._excerpt.notes:
            return self.objectives
        places = {target.metric: place for place, target in enumerate(self._excerpt.targets)}
        metrics = {name: verdict.name for name, verdict in self._as_verdicts.items()}
        others = [each for each in self.objectives if each.name not in metrics]
        shown = (each for each in self.objectives if metrics.get(each.name) in places)
        return others + sorted(shown, key=lambda each: places[metrics[each.name]])

    @cached_property
    def _as_verdicts(self) -> dict[str, Verdict]:
        """A verdict for each objective, and for each limit that a table words like one, by name."""
        found = {each.objective: each for run in self._complete.values() for each in run.verdicts}
        for limit, metric in self._limited:
            whose = names.split(limit.metric)[0]
            if metric.is_of_vocabulary and (
                selection_in(limit.metric) or whose != shown_stream(whose)
            ):
                unjudged = Ruling(limit, metric, Judgement(met=False))
                found[limit.text(metric)] = as_objective(unjudged, Outcome())
        return found

    def _table_of_seeds(self) -> Table:
        """Return a row for each objective and seed, for a workbook."""
        rows = [
            (objective.name, seed, None if each.value is None else float(each.value), each.met)
            for objective in self.objectives
            for seed, each in objective.observations.items()
        ]
        observed = [self._units.get(name, NUMBER) for name, *_ in rows]
        units = {"objective": TEXT, "seed": None, "observed": observed, "met": None}
        write = formatter_of(self._complete.values())
        return Table.of(units, rows, write=write, name="runs", is_displayed=False)

    @cached_property
    def _units(self) -> dict[str, str]:
        """The unit of each objective and limit, by its name."""
        declared = (each for run in self._complete.values() for each in run.verdicts)
        units = {each.objective: unit_of_name(each.name) for each in declared}
        return units | {limit.text(metric): unit_of(metric) for limit, metric in self._limited}

    @property
    def _judged(self) -> JudgedSetting:
        return self.results._judged[self.results.runs[0]]

    @property
    def _limited(self) -> list[Limited]:
        """The gate's limits, followed by those to which lost work is held."""
        complete = [run for run in self._judged.runs if not run.outcome.error]
        on_losses = [(each.limit, each.metric) for run in complete[:1] for each in run.losses]
        return [*self.results._limited, *on_losses]

    @cached_property
    def _complete(self) -> dict[int, Outcome]:
        return self.results.runs[0].complete

    def _chart(self, *metrics: str, **options: Any) -> Chart:
        """Return the chart of `plot`: the objectives by seed, or else as `Results.plot` has it."""
        if metrics or options or not (chart := self._chart_of_seeds()).marks:
            return self.results._chart(*metrics, **options)
        return chart

    def _chart_of_seeds(self) -> Chart:
        from foundation_lab.experiments.gate.plot import chart_of  # noqa: PLC0415  (slow)

        chart = replace(chart_of(self.results), finding=self.headline)
        return marked_if_partial(chart, is_interrupted=self.results.interrupted)

    def _label(self, objective: Objective) -> str:
        """Return an objective as reports word it. Its `name` is stable, because JUnit uses it."""
        if verdict := self._as_verdicts.get(objective.name):
            return self._implied_stream(verdict.name) + plain(label_of(verdict))
        metrics = {limit.text(metric): limit.metric for limit, metric in self._limited}
        metric = metrics.get(objective.name)
        if metric is None:  # it is a monitored rule
            return objective.name
        return self._implied_stream(metric) + objective.name

    def _implied_stream(self, metric: str) -> str:
        """Return as a prefix the span that a metric such as ``mean`` means."""
        runs = self._complete.values()
        entities = {name for run in runs for name in run.declared}
        is_bare = names.is_of_work(metric) and not any(metric in run.measured for run in runs)
        return f"{entities.pop()} " if is_bare and len(entities) == 1 else ""

    def _declared(self) -> list[Objective]:
        """Match objectives across runs by their text, since each seed may declare other ones."""
        found: dict[tuple[str, int], dict[int, ObjectiveValue]] = defaultdict(dict)
        for seed, outcome in self._complete.items():
            repeats: Counter[str] = Counter()
            for each in outcome.verdicts:
                repeats[each.objective] += 1
                is_decided = each.observed is not None or bool(each.bounds and not each.undecided)
                observation = ObjectiveValue(
                    each.observed, each.observed_text, each.met, is_decided
                )
                found[each.objective, repeats[each.objective]][seed] = observation
        return [Objective(name, observations) for (name, _), observations in found.items()]

    def _monitored(self) -> list[Objective]:
        found: dict[str, dict[int, ObjectiveValue]] = defaultdict(dict)
        for seed, outcome in self._complete.items():
            violated = {defect._rule for defect in outcome.defects}
            bugs = [defect for defect in outcome.defects if defect.kind != "violation"]
            other_defect = objection(RunFigure(None, defects=bugs))
            for rule in outcome.rules:
                if rule in violated:
                    observation = ObjectiveValue(1, _VIOLATED, met=False)
                elif other_defect:
                    observation = ObjectiveValue(None, other_defect, met=False, is_decided=False)
                else:
                    observation = ObjectiveValue(0, "holds", met=True)
                found[rule.removeprefix("The ")][seed] = observation
        return [Objective(name, observations) for name, observations in found.items()]

    def _of_limits(self) -> list[Objective]:
        found = [Objective(limit.text(metric), {}) for limit, metric in self._limited]
        complete = (run for run in self._judged.runs if not run.outcome.error)
        for seed, run in zip(self._complete, complete, strict=True):
            for objective, ruling in zip(found, (*run.limits, *run.losses), strict=True):
                met, value, undecided = ruling.judgement
                text = ruling.text(run.outcome)
                objective.observations[seed] = ObjectiveValue(value, text, met, not undecided)
        return found

    def _breakdowns(self) -> list[str]:
        """Return why runs could meet no limit at all, such as a bug or a standstill."""
        readings = (
            RunFigure(None, run.total, run.defects, "requests" if run.clients else "the work")
            for run in self._complete.values()
        )
        return list(filter(None, map(objection, readings)))

    def _reach(self) -> str:
        """Return how many other seeds may miss an objective, although these did not."""
        highest = wilson(0, len(self._complete), _CONFIDENCE).high or 0.0
        return (
            f"Up to {100 * highest:.2g} % of other seeds may miss an objective "
            f"({100 * _CONFIDENCE:g} % confidence); more seeds lower this bound."
        )

    def _misses_with_slower_work(self) -> int:
        """Return the runs of a learned model that do not pass at the slower end of its range."""
        slower = [each.ends[SLOWER] for each in self._complete.values() if each.ends]
        return sum(not self.results.metrics(MET)[0].value(each) for each in slower)
