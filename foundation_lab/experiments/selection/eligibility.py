"""Excludes the settings whose value for a metric is misleading, or that miss a limit.

Latency covers successful work only, so the easiest way to lower it is to reject, drop or never
finish the slow work. Likewise, a setting that crashes on the hardest seeds has a flattering mean.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab.analytics.run_figures.metrics import why_no_limit_is_met
from foundation_lab.analytics.run_figures.outcome import BUILT_IN
from foundation_lab.experiments.bounds import figure_in
from foundation_lab.experiments.cautions.listing import has_stalled
from foundation_lab.experiments.comparison.verdicts import MOST_SUCCEED
from foundation_lab.experiments.selection.direction import is_cost, is_duration
from foundation_lab.recording.objectives import names
from foundation_lab.units.formatting import count_text, share_text
from foundation_lab.units.values import OpenFigure

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_figures.metrics import Limit, Metric
    from foundation_lab.experiments.results import Results, Runs


class Eligibility(NamedTuple):
    """Which settings may be ranked. Settings are identified by their position in the sweep.

    Attributes:
        excluded: The reason for each setting that may not.
        success: The success rate of the work behind the metric, if the model has one.
        success_rates: Its estimate for each setting.
        failing: The settings that are ranked, although failures may flatter them.
    """

    excluded: dict[int, str]
    success: Metric | None
    success_rates: dict[int, float]
    failing: set[int]


def eligibility_of(
    results: Results, metric: Metric, limits: Sequence[Limit], confidence: float
) -> Eligibility:
    """Return which settings may be ranked by a metric."""
    limited = [(limit, results._metric(limit.metric)) for limit in limits]
    # A seed that gave no value for any setting favours none of them.
    usable_seeds = {
        seed for _, seed, outcome in results._rows if metric.figure(outcome) is not None
    }
    excluded = {
        place: reason
        for place, runs in enumerate(results.runs)
        if (reason := _flaw(runs, metric, usable_seeds) or _missed_limit(runs, limited))
    }
    if is_cost(metric):  # without the objectives, the smallest setting would always win
        excluded = _missed_objectives(results) | excluded

    success = _success_behind(metric, results)
    if success is None:
        return Eligibility(excluded, None, {}, set())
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
    failing = set()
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


def _flaw(runs: Runs, metric: Metric, usable_seeds: set[int]) -> str | None:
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
            reasons.append("some of its work stalled")
        elif isinstance(figure := metric.figure(outcome), OpenFigure):
            reasons.append(f"unfinished work gives only a range, {metric.text(figure)}")
        elif figure is None:
            reasons.append("there was no value")
    if reasons:
        return f"{reasons[0]} ({len(reasons):,} of {count_text(len(runs.outcomes), 'run')})"
    estimate = metric.estimate(runs.finished).estimate
    return "it has no estimate" if estimate is None or math.isnan(estimate) else None


def _missed_limit(runs: Runs, limited: Sequence[tuple[Limit, Metric]]) -> str | None:
    complete = list(runs.complete.values())
    for limit, metric in limited:
        estimate = figure_in(metric.estimate(complete))
        if not limit.allows(estimate):
            return f"it misses the limit {limit.text(metric)}, with {metric.text(estimate)}"
        for outcome in complete:
            if objection := why_no_limit_is_met(metric, outcome, limit):
                return f"the limit {limit.text(metric)} is inconclusive: {objection}"
    return None


def _missed_objectives(results: Results) -> dict[int, str]:
    """Return a reason for each setting that missed the sweep's objectives or limits in any run."""
    reasons = {}
    for place, runs in enumerate(results.runs):
        if misses := sum(not results._met(each) for each in runs.complete.values()):
            total = count_text(len(runs.finished), "run")
            reasons[place] = f"it misses the sweep's objectives or limits ({misses:,} of {total})"
    return reasons


def _success_behind(metric: Metric, results: Results) -> Metric | None:
    """Return the success rate of the metric's own stream, or else that of the main work."""
    whose, _ = names.split(metric.name.removeprefix(BUILT_IN))
    own = names.join(whose, "success")
    if not metric.has_outcomes:
        return None
    if metric.stream is not None:
        return results._metric(metric.success_name(results._outcomes))
    for name in (BUILT_IN + own, own, f"{BUILT_IN}success", "success"):
        if any(name in run.columns and name not in run.measured for run in results._outcomes):
            return results._metric(name)
    return None
