"""Excludes the settings whose value for a metric is misleading, or that miss a limit.

Latency covers successful work only, so the easiest way to lower it is to reject, drop or never
finish the slow work. Likewise, a setting that crashes on the hardest seeds has a flattering mean.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.analytics.run_metrics.journeys import uses_name
from foundation_lab.analytics.run_metrics.outcome import BUILT_IN
from foundation_lab.analytics.verdicts.judge import judge_runs
from foundation_lab.analytics.verdicts.limits import why_no_limit_is_met
from foundation_lab.experiments.harness.bounds import figure_in
from foundation_lab.experiments.sweep.best.direction import is_cost, is_duration
from foundation_lab.experiments.sweep.cautions.listing import has_stalled
from foundation_lab.experiments.sweep.display.verdicts import MOST_SUCCEED
from foundation_lab.recording.objectives import names
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.units.formatting import count_text, share_text
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.analytics.verdicts.limits import Limit
    from foundation_lab.experiments.sweep.results import Results, SettingRuns


class Eligibility(NamedTuple):
    """Which settings may be ranked. Settings are identified by their position in the sweep.

    Attributes:
        excluded: The reason for each setting that may not.
        success: The success rate that a limit should name, if the model has one.
        success_rates: For each setting, the lowest success rate of the work behind the metric.
        failing: The settings that are ranked, although failures may flatter them.
        do_all_miss: Whether they are ranked although none meets the sweep's objectives.
        missing: The excluded settings whose runs are sound, but miss a limit.
    """

    excluded: dict[int, str]
    success: RunMetric | None
    success_rates: dict[int, float]
    failing: set[int]
    do_all_miss: bool = False
    missing: frozenset[int] = frozenset()


def eligibility_of(
    results: Results, metric: RunMetric, limits: Sequence[Limit], confidence: float
) -> Eligibility:
    """Return which settings may be ranked by a metric."""
    # A seed that gave no value for any setting favours none of them.
    usable_seeds = {
        seed for _, seed, outcome in results._rows if metric.figure(outcome) is not None
    }
    excluded = {
        place: reason
        for place, runs in enumerate(results.runs)
        if (reason := _flaw(runs, metric, usable_seeds))
    }
    misses = {
        place: reason
        for place, runs in enumerate(results.runs)
        if (reason := _miss(results, runs, limits))
    }
    # Which of several failing settings is the fastest is a fair question, but the cheapest of them
    # is just the smallest.
    sound = set(range(len(results.runs))) - excluded.keys()
    do_all_miss = bool(sound) and sound <= misses.keys() and not (limits or is_cost(metric))
    if not do_all_miss:
        excluded = misses | excluded

    eligibility = Eligibility(excluded, None, {}, set())
    for success in _successes_behind(metric, results):
        found = _given_success(
            results, metric, success, excluded, limits=limits, confidence=confidence
        )
        eligibility = _worse_of(eligibility, found)
    return eligibility._replace(do_all_miss=do_all_miss, missing=frozenset(sound & excluded.keys()))


def _given_success(
    results: Results,
    metric: RunMetric,
    success: RunMetric,
    excluded: dict[int, str],
    *,
    limits: Sequence[Limit],
    confidence: float,
) -> Eligibility:
    """Exclude or flag the settings that owe their value to the failures in one success rate."""
    estimates = (success.estimate(runs.finished).estimate for runs in results.runs)
    rates = {place: rate for place, rate in enumerate(estimates) if rate is not None}
    ranked = [place for place in rates if place not in excluded]
    whose, _ = names.split(success.name)
    aliases = ["", *results.clients] if len(results.clients) == 1 else []  # one client is the total
    on_failures = {
        names.join(stream, key)
        for stream in (aliases if whose in aliases else [whose])
        for key in ("success", "error_rate", "failed")
    }
    is_declared = not on_failures.isdisjoint([metric.name, *(limit.metric for limit in limits)])
    if is_declared or not ranked:
        return Eligibility(excluded, success, rates, set())

    # An outage that hits all settings alike excludes none, so compare with the most reliable one.
    most_reliable = results.runs[max(ranked, key=rates.__getitem__)]
    level = 1 - (1 - confidence) / max(len(ranked) - 1, 1)
    excluded, failing = dict(excluded), set()
    for place in ranked:
        change = success.difference(most_reliable.paired_with(results.runs[place]), level)
        fails_more = change.high is not None and change.high < 0
        fails_often = rates[place] < MOST_SUCCEED
        # If 2 % more of the work fails, that may be all the work beyond the true p99.
        may_hide_tail = -(change.estimate or 0) > 1 - metric.q
        if fails_more and fails_often and is_duration(metric):
            excluded[place] = f"{share_text(1 - rates[place])} of its work failed"
        elif fails_more or fails_often or may_hide_tail:
            failing.add(place)
    return Eligibility(excluded, success, rates, failing)


def _worse_of(first: Eligibility, second: Eligibility) -> Eligibility:
    rates = first.success_rates | {
        place: min(rate, first.success_rates.get(place, 1.0))
        for place, rate in second.success_rates.items()
    }
    success = second.success if first.success is None or second.failing else first.success
    excluded = second.excluded | first.excluded
    return Eligibility(excluded, success, rates, first.failing | second.failing)


def _flaw(runs: SettingRuns, metric: RunMetric, usable_seeds: set[int]) -> str | None:
    """Return why the runs of a setting do not give a sound estimate."""
    reasons = []
    for seed, outcome in sorted(runs.outcomes.items()):
        if usable_seeds and seed not in usable_seeds:
            continue
        if outcome.error:
            reasons.append("the model raised an error")
        elif objection := why_no_limit_is_met(metric, outcome):
            reasons.append(objection)
        elif not metric.whose and has_stalled(outcome):
            # Totals improve when the slowest stream drops out of them.
            reasons.append("some of its work stopped finishing")
        elif isinstance(figure := metric.figure(outcome), OpenFigure):
            reasons.append(f"unfinished work gives only a range, {metric.text(figure)}")
        elif figure is None:
            reasons.append("there was no value")
    if reasons:
        return f"{reasons[0]} ({len(reasons):,} of {count_text(len(runs.outcomes), 'run')})"
    estimate = metric.estimate(runs.finished).estimate
    return "it has no estimate" if estimate is None or math.isnan(estimate) else None


def _miss(results: Results, runs: SettingRuns, limits: Sequence[Limit]) -> str | None:
    """Return why a setting does not pass. Only the `limits` of `best` apply to its estimates."""
    complete = list(runs.complete.values())
    limited = [(limit, results._metric(limit.metric)) for limit in limits]
    judged = judge_runs(complete, [*limited, *results._limited])
    for limit, metric, _, objection, _ in judged.conditions[: len(limits)]:
        if limit not in limits:  # the setting lacks one of the values of a ``*``
            break
        estimate = figure_in(metric.estimate(complete))
        if not limit.allows(estimate):
            return f"it misses the limit {limit.text(metric)}, with {metric.text(estimate)}"
        if objection:
            return f"the limit {limit.text(metric)} is undecided: {objection}"
    of_sweep = (run for run in results._judged[runs].runs if not run.outcome.error)
    if misses := sum(not run.meets_limits for run in of_sweep):
        total = count_text(len(runs.finished), "run")
        return f"it misses the sweep's objectives or limits ({misses:,} of {total})"
    return next((gap.statement for gap in judged.losses), None)


def _successes_behind(metric: RunMetric, results: Results) -> list[RunMetric]:
    """Return the success rates of the metric's own stream, and of the requests that feed it.

    A queue sees only the messages that reach it, so shedding half of the load at the door makes it
    faster and cheaper without a single failure of its own.
    """
    if not metric.has_outcomes:
        return []
    whose, _ = names.split(metric.name.removeprefix(BUILT_IN))
    own = _success_of(whose, results)
    if metric.stream is not None:
        own = [results._metric(metric.success_name(results._outcomes))]
    is_of_requests = whose in {"", REQUESTS.name, *results.clients} or uses_name([whose])
    if own and (is_of_requests or not results.clients):
        return own
    return own + _success_of("", results)


def _success_of(whose: str, results: Results) -> list[RunMetric]:
    """Return the built-in success rate of a stream, if any run has it."""
    own = names.join(whose, "success")
    for name in (BUILT_IN + own, own):
        if any(name in run.columns and name not in run.measured for run in results._outcomes):
            return [results._metric(name)]
    return []
