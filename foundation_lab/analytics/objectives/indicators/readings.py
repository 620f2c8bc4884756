"""Measures a named metric in one run. `objectives.judge` then compares it with a limit."""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.objectives.indicators import particular
from foundation_lab.analytics.objectives.indicators.each_value import for_each_value
from foundation_lab.analytics.objectives.indicators.in_stores import waits_in_stores
from foundation_lab.analytics.objectives.indicators.items import (
    deadline_of,
    graded_work,
    period_of,
    waits_so_far,
)
from foundation_lab.analytics.objectives.indicators.subjects import (
    Unmeasurable,
    is_workload,
    replica_set_of,
    resource_of,
    stream_of,
)
from foundation_lab.analytics.objectives.indicators.waiters import NOT_GRANTED, too_few_granted
from foundation_lab.analytics.objectives.judge import RunFigure, is_within
from foundation_lab.analytics.streams.account import Account, Client, idle
from foundation_lab.analytics.streams.latency import Latency, known_figures
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.utilisation.statistics import OF_POOLS
from foundation_lab.errors import UnknownName
from foundation_lab.recording.cache.remembered import remembered
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.recording.missing_data.cautions import (
    UNTIMED,
    gaps_in,
    most_missing,
    why_end_is_missing,
    why_work_is_missing,
)
from foundation_lab.recording.objectives import names, parts
from foundation_lab.recording.objectives.declaring import OF_JOURNEYS, Objective
from foundation_lab.recording.simpy_processes.counts import process_counts
from foundation_lab.recording.work.declared.entities import HOW_TO_DECLARE
from foundation_lab.recording.work.kinds import (
    JOURNEYS,
    LEADERLESS,
    MESSAGES,
    REQUESTS,
    Work,
    has_clients,
)
from foundation_lab.recording.work.leaderless import ELECTED, NEVER_ELECTED, is_long
from foundation_lab.stream_metrics.items import State
from foundation_lab.stream_metrics.measure import measure_tally
from foundation_lab.stream_metrics.metrics import METRICS, percentile, success_within
from foundation_lab.stream_metrics.periods import is_inside
from foundation_lab.stream_metrics.tally import Tally
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.telemetry.store_facts import QUEUE
from foundation_lab.units.model_time import HOW_TO_DECLARE_A_UNIT
from foundation_lab.units.values import Bounds

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.stream_metrics.metrics import Metric
    from foundation_lab.stream_metrics.periods import Period

UNKNOWN_UNIT: Final = (
    f"the SimPy model's unit of time is unknown; write a plain number, or {HOW_TO_DECLARE_A_UNIT}"
)

_NEED_OUTCOMES: Final = ("success", "error_rate", "failed")

_STILL_WAITING: Final = "work that is still waiting has exceeded the limit"

_UNKNOWN_WINS: Final = (
    "the process races timeouts against each other, or was recorded by an earlier version; "
    + HOW_TO_DECLARE
)


class Meter:
    """Reads metrics from a recording. Those of the same work and period share one `Account`."""

    def __init__(self, run: Events) -> None:
        self._run = run
        self._accounts: dict[tuple[Work, Period], Account] = {}

    def read(self, objective: Objective) -> RunFigure:
        """Return the value of an objective's metric in its period. One with a ``*`` has none.

        Raises:
            UnknownName: The run has no such stream or resource.
            Unmeasurable: The run does not record what the metric needs.
        """
        deadline = names.deadline_of(objective.key)
        has_units = objective.has_units or (deadline is not None and deadline.has_unit)
        if has_units and has_unknown_unit(self._run):
            raise Unmeasurable(UNKNOWN_UNIT)
        # A verdict and an outcome both read each value of a ``*``.
        terms = objective.name, objective.start, objective.until
        read = partial(self._of_what_was_recorded, objective)
        is_part = parts.selection_in(objective.name)
        reading = remembered(self._run, (Meter, *terms), read) if is_part else read()
        reason = why_end_is_missing(self._run.facts._all_cautions)
        return reading._replace(obstacle=reason or reading.obstacle)

    def _of_what_was_recorded(self, objective: Objective) -> RunFigure:
        begin = self._run.horizon[0]
        edges = (time for time in (objective.start, objective.until) if time is not None)
        if self._run.facts.whole_run is not None and any(time < begin for time in edges):
            raise Unmeasurable(f"this part of the run starts at {begin:g}")
        if parts.selection_in(objective.name) and not names.is_of_work(objective.key):
            raise Unmeasurable(parts.ONLY_OF_WORK)
        if parts.is_for_each(objective.name):
            for_each_value(self._run, objective)  # raises if there are none
            return RunFigure(None)
        if names.is_of_resources(objective.key):
            return self._of_resource(objective)
        if objective.key in names.OF_PROCESSES:
            return self._of_processes(objective)
        if objective.key == names.TIME_TO_FIRST_LEADER:
            return particular.time_to_first_leader(self._run, objective)
        if objective.key in names.PARTICULAR:
            return RunFigure(
                particular.value_of(self._run, objective), defects=self._run.facts.defects
            )
        return self._of_stream(objective)

    def latencies(self, objective: Objective) -> Numbers:
        """Return the durations of the successful work that an objective counts."""
        work, group = stream_of(self._run, objective)
        known = self._account(work, objective).successful(group)
        if work.kind != LEADERLESS:
            return known
        ages = self._ongoing(objective)
        return np.append(known, ages[is_long(ages, known)])

    def _of_stream(self, objective: Objective) -> RunFigure:
        run, key = self._run, objective.key
        work, group = stream_of(run, objective)
        is_of_successes = names.is_of_outcomes(key) or key in {"throughput", "goodput"}
        unknown = f"the recording does not say which {work.kind.plural} failed"
        if is_of_successes and (doubts := cautions_on_failures(run, [work.kind.name])):
            return RunFigure(
                None, plural=work.kind.plural, obstacle=f"{unknown}; {doubts[0].advice}"
            )
        # An event that has only a duration cannot fail. A log without statuses hides its failures.
        needs_outcomes = key in _NEED_OUTCOMES or (names.deadline_of(key) and run.facts.files)
        if needs_outcomes and not work.has_outcomes:
            if run.facts.files:  # the limit is no mistake, and the next log may have statuses
                return RunFigure(None, plural=work.kind.plural, obstacle=unknown)
            raise Unmeasurable(unknown)
        account = self._account(work, objective)
        totals, tally = account.client(group), account.tally(group)
        untimed = totals.count - (totals.failed or 0) - totals.unknown - totals.latency.count
        if untimed and names.deadline_of(key) and work.has_outcomes:
            raise Unmeasurable(f"the duration is missing for {untimed:,} of the successes")
        if key == "in_flight" and totals.in_flight is None:
            raise Unmeasurable("the recording does not list all unfinished work")
        items = items_of(work)
        missing = most_missing(run.facts, len(items if group is None else items.of_group(group)))
        if names.quantile_of(key) is not None and UNTIMED in gaps_in(run.facts):
            missing += untimed  # any of them may have been slow
        measured = measure_tally(tally, [self._metric(objective)], missing=missing)
        (value,) = known_figures(measured).values()
        reading = reading_of_totals(key, totals)._replace(
            value=value,
            bounds=next(iter(measured.ranges.values()), None),
            why_bounded=why_work_is_missing(run.facts),
            defects=run.facts.defects,
            plural=work.kind.plural,
        )
        if reading.bounds is None and (reading.quantile is not None or names.deadline_of(key)):
            reading = self._with_open_work(objective, reading, work, group)
        if work.kind == JOURNEYS or is_simpy_model(run.counts):
            return reading._replace(journeys=account.groups if group is None else [totals])
        if work.kind == LEADERLESS:
            return self._of_leaderless(objective, reading)
        return reading

    def _with_open_work(
        self, objective: Objective, reading: RunFigure, work: Work, group: str | None
    ) -> RunFigure:
        """Give a latency bounds, if work that was not followed has already made it worse.

        Three messages that have waited for 40 s are nothing to a queue whose flooding tenant waits
        for minutes. But they may be a tenth of a small tenant's work. Likewise, the entities that
        have left a SimPy model say nothing of those that pile up in its stores.
        """
        run, account = self._run, self._account(work, objective)
        if work.where and reading.quantile is not None:
            items = account.started(group)
            ages = run.horizon[1] - items.start[items.is_in(State.IN_FLIGHT)]
        else:
            ages = waits_in_stores(work, period_of(run, objective))
        if reading.value is None or not len(ages):
            return reading
        if reading.quantile is None:  # the share that met a deadline
            count, late = account.client(group).count, (ages > deadline_of(run, objective)).sum()
            bounds = Bounds(reading.value * float(count / (count + late)), reading.value)
        else:
            so_far = Tally.of_durations(np.append(account.started(group).latencies, ages))
            (value,) = measure_tally(so_far, [self._metric(objective)]).values.values()
            bounds = Bounds(reading.value, value)
        if bounds.high <= bounds.low:
            return reading
        return reading._replace(bounds=bounds, why_bounded=_STILL_WAITING)

    def _metric(self, objective: Objective) -> Metric:
        if names.deadline_of(objective.key):
            return success_within(objective.key, deadline_of(self._run, objective))
        quantile = names.percentile_of(objective.key)
        return METRICS[objective.key] if quantile is None else percentile(quantile)

    def _of_processes(self, objective: Objective) -> RunFigure:
        counts = process_counts(self._run, objective.start, objective.until)
        if objective.client not in counts:
            raise UnknownName.among("process", objective.client, list(counts))
        if (count := counts[objective.client][objective.key]) is None:
            raise Unmeasurable(_UNKNOWN_WINS)
        return RunFigure(count, defects=self._run.facts.defects)

    def _of_leaderless(self, objective: Objective, reading: RunFigure) -> RunFigure:
        """Judge a cluster that never lost its leader, or that ends without one."""
        run, key = self._run, objective.key
        if ELECTED not in whole_run(run).counts:
            return reading._replace(obstacle=NEVER_ELECTED)
        is_ongoing = len(self._ongoing(objective)) > 0
        if not (is_ongoing or (reading.work and reading.work.started)):
            is_good_share = names.is_share(key) and names.higher_is_better(key)
            return RunFigure(float(bool(is_good_share)), defects=run.facts.defects)
        if not is_ongoing or reading.quantile is None:
            return reading
        lengths = Tally.of_durations(self.latencies(objective))
        (value,) = measure_tally(lengths, [self._metric(objective)]).values.values()
        if not is_within(value, None, objective.at_most):  # however the open period ends
            return RunFigure(value, defects=run.facts.defects)
        return reading._replace(value=value)

    def _ongoing(self, objective: Objective) -> Numbers:
        """Return the age of each leaderless period that is cut off by the objective's end."""
        items, horizon = items_of(Work(LEADERLESS, self._run)), self._run.horizon
        start, until = period_of(self._run, objective)
        end = min(until, horizon[1])
        is_counted = items.has_latency & is_inside(items.start, horizon, start, until)
        is_cut_off = (items.start < end) & (items.is_open | (items.end >= end))
        return np.asarray(end - items.start[is_cut_off & ~is_counted])

    def _of_resource(self, objective: Objective) -> RunFigure:
        run, work = self._run, self._callers(objective)
        if names.deadline_of(objective.key):
            return RunFigure(graded_work(run, objective).good_share, work, run.facts.defects)
        if total := replica_set_of(run, objective):
            return RunFigure(total[objective.key], work, run.facts.defects)
        usage, index = resource_of(run, objective)
        row = usage.rows[index]
        if objective.key in OF_POOLS and row["kind"] == "store" and row["role"] is None:
            remedy = f'if its items are borrowed and returned, set {row["resource"]}.role = "pool"'
            return RunFigure(None, obstacle=f"a store has this only as a pool; {remedy}")
        known = ((key, value) for key, value in row.items() if value is not None)
        figures = {names.join(objective.client, key): value for key, value in known}
        obstacle = NOT_GRANTED if too_few_granted(objective.name, figures) else None
        value = figures.get(objective.name)
        is_of_idle_workers = row["role"] == QUEUE and "item" not in objective.key
        bounds = None if is_of_idle_workers else self._with_open_waits(objective, value)
        reading = RunFigure(value, work, run.facts.defects, obstacle=obstacle)
        return reading._replace(bounds=bounds, why_bounded=_STILL_WAITING)

    def _callers(self, objective: Objective) -> Client | None:
        """Return the work whose stall would leave a resource idle, and thus without waits."""
        if objective.has_period:
            return None
        queues = self._account(Work(MESSAGES, self._run), objective).groups
        own = next((queue for queue in queues if queue.name == objective.client), None)
        if own is None and has_clients(self._run):
            return self._account(Work(REQUESTS, self._run), objective).total
        return own

    def _with_open_waits(self, objective: Objective, value: float | None) -> Bounds | None:
        """Return a wait without and with the work that is still waiting, if that raises it."""
        statistic = re.fullmatch(r"(mean|p95|max)_(item_)?wait", objective.key)
        if statistic is None or value is None:
            return None
        try:
            waits = Latency.of(pl.Series(waits_so_far(self._run, objective)))
        except Unmeasurable:
            return None
        so_far = getattr(waits, statistic[1]) or 0
        return Bounds(value, so_far) if so_far > value else None

    def _account(self, work: Work, objective: Objective) -> Account:
        period = period_of(self._run, objective)
        key = work, period
        if key not in self._accounts:
            self._accounts[key] = Account(work, *period)
        return self._accounts[key]


def reading_of_aggregates(
    objective: Objective, facts: Facts, clients: Sequence[Client], total: Client | None
) -> RunFigure:
    """Return the same as `Meter.read` for a run that kept only the totals of its clients."""
    name, key = objective.client, objective.key
    if parts.selection_in(objective.name):
        raise Unmeasurable(parts.ONLY_IN_EVENTS)
    if objective.has_period:
        raise Unmeasurable("a period needs keep: events")
    if objective.metric.startswith(OF_JOURNEYS):
        raise Unmeasurable("journeys need keep: events")
    if not names.is_in_totals(key):
        raise Unmeasurable(f"{key} needs keep: events")
    known = {client.name: client for client in clients}
    totals = known.get(name) if name else total
    if totals is None and is_workload(facts, name):
        totals = idle(name, facts.until - facts.since)
    if totals is None or not (name or clients):
        raise UnknownName("only the requests of clients are judged without keep: events")
    reading = reading_of_totals(key, totals)._replace(defects=facts.defects)
    if reading.value is None and reading.bounds is None and totals.ok:
        raise Unmeasurable("not in these aggregates")
    reason = why_end_is_missing(facts._all_cautions) or why_work_is_missing(facts)
    return reading._replace(obstacle=reason)


def reading_of_totals(key: str, totals: Client) -> RunFigure:
    """Return a metric of a stream. It has no value unless it `names.is_in_totals`."""
    return RunFigure(
        totals.figure(key),
        totals,
        is_success=names.is_share(key) or key in {"failed", "stuck"},
        quantile=names.quantile_of(key),
        bounds=totals.bounds.get(key),
    )
