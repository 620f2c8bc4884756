"""Judges one run of a fault sweep, with the rules of a gate and no others.

Recovery is judged by the same limits. Each run carries an objective without bounds for every
limited metric and every one of `MeasuredTime.periods`, so its outcome has the value in each.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, TypeAlias

import msgspec

from foundation_lab.analytics.objectives.judge import TOO_LONG
from foundation_lab.analytics.run_metrics.outcome import LATENCY
from foundation_lab.analytics.verdicts.each_client import limits_for_each, same_limit_on
from foundation_lab.analytics.verdicts.judge import judge_runs, with_metrics
from foundation_lab.analytics.verdicts.limits import Limit, for_each_value
from foundation_lab.analytics.verdicts.lost_work import (
    Gap,
    declared_limits,
    limits_in,
)
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.fault_sweep.trial import Trial, defects_in, open_rules_in
from foundation_lab.experiments.sweep.cautions.failed_runs import on_estimates
from foundation_lab.prose import Note, code
from foundation_lab.recording.manifest.schema import UNAWAITED_TASK
from foundation_lab.recording.objectives import names
from foundation_lab.recording.objectives.declaring import Objective
from foundation_lab.recording.objectives.parts import is_for_each
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, MESSAGES, OPERATIONS, SESSIONS
from foundation_lab.telemetry.events import agent, fault, service, supervisor, workload
from foundation_lab.units.formatting import share_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.analytics.run_metrics.outcome import Outcome

_ByPeriod: TypeAlias = dict[str, list[float | None]]

_STEADY_WORK: Final = 10
"""A stream with this many items in a period has none in another run only once in 20,000 times."""

EVENTS_WHILE_IDLE: Final = frozenset(
    event.event_name
    for event in (
        fault.Injected,
        fault.Cleared,
        service.Stopped,
        service.Restarted,
        supervisor.ChildExited,
        supervisor.ChildRestarting,
        supervisor.ChildStarted,
        agent.StateChange,
        workload.LoadChanged,
    )
)
"""The events that a fault adds even if it meets no work."""


@dataclass(frozen=True)
class Criteria:
    """What each run must meet.

    Attributes:
        limits: The caller's limits, and the model's objectives as they apply to single streams.
        declared: The model's objectives, without their periods.
        streams: The names of the streams.
        kinds: The names of whole kinds of work, such as all sessions, which can be lost too.
        ignored: The metrics of the gaps that runs have even without a fault.
    """

    limits: tuple[Limit, ...]
    declared: tuple[Limit, ...]
    streams: tuple[str, ...]
    kinds: tuple[str, ...] = ()
    ignored: frozenset[str] = field(default_factory=frozenset)

    @classmethod
    def of(cls, limits: Sequence[Limit], run: Outcome, *, each: bool) -> Criteria:
        """Return the criteria for a model, given one of its runs; `each` is that of a gate."""
        general, streams = declared_limits([run], with_period=False), _streams_of(run)
        if each:
            expanded = limits_for_each(limits, [run])
        else:
            # As in a gate, the model's objectives never loosen a limit that the caller passed.
            expanded = [one for limit in limits for one in _on_each(limit, limits, run) or [limit]]
            expanded += [one for own in general for one in _on_each(own, [*limits, *general], run)]
        expanded += for_each_value(expanded, [run])  # a ``*`` stays for the values of other seeds
        declared = [*general, *declared_limits([run], with_period=True)]
        kinds = [*(work.name for _, work in run.kinds), *(work.name for work in run.journeys[1:])]
        distinct = tuple(dict.fromkeys(expanded)), tuple(dict.fromkeys(declared))
        return cls(*distinct, tuple(streams), tuple(kinds))

    def objectives(self, periods: Iterable[tuple[float, float]]) -> tuple[Objective, ...]:
        """Return the objectives that measure each period, in order."""
        limited = (each.metric for each in (*self.limits, *self.declared))
        metrics = [metric for metric in limited if names.unit_of(names.split(metric)[1])]
        metrics = [metric for metric in metrics if not is_for_each(metric)]
        metrics += [names.join(one, key) for one in self.streams for key in ("error_rate", "count")]
        metrics += [names.join(one, "error_rate") for one in self.kinds]
        return tuple(
            Objective.named(metric, start=start, until=until)
            for start, until in periods
            for metric in dict.fromkeys(metrics)
        )

    def judge(self, run: Outcome, usual: Outcome | None = None) -> Trial:
        """Return the verdict on a run with the `objectives`; `usual` is that without a fault."""
        if run.error:
            return Trial(run.digest, run.error)
        if defects := defects_in(run):
            return Trial(run.digest, defects[0].text, defects[0].kind == "violation")
        open_rules, run = open_rules_in(run), msgspec.structs.replace(run, defects=())
        own = [each for each in run.verdicts if _has_bounds(each)]
        # An objective with a period excuses the model's own faults, and not those of the sweep.
        general = tuple(each for each in own if (each.start, each.until) == (None, None))
        missed, cautions = self._misses(msgspec.structs.replace(run, verdicts=general))
        missed |= {
            one: each.observed_text for each in own if not each.met for one in limits_in(each)
        }
        gaps = [one for one in cautions if isinstance(one, Gap)]
        doubts: list[str] = [each.note for each in run.cautions if each.kind == UNAWAITED_TASK]
        doubts += [*on_estimates({"": [run]}), *(one for one in cautions if one not in gaps)]
        known = {gap.limit.metric for gap in gaps}
        of_whole_run = [*self.limits, *(one for each in general for one in limits_in(each))]
        met = [limit for limit in of_whole_run if limit not in missed]
        gaps += [gap for gap in _hidden_waits(run, met) if gap.limit.metric not in known]
        gaps = [gap for gap in gaps if gap.limit.metric not in self.ignored]
        missed |= {gap.limit: gap.statement for gap in gaps}
        undecided = _undecided(run, missed, gaps)

        by_period = _values_by_period(run)
        if usual is not None:
            before = _values_by_period(usual)
            doubts[:0] = self._on_stopped_streams(by_period, before)
            usable = (name for name in by_period if None not in before.get(name, [None]))
            by_period = {name: by_period[name] for name in usable}
        return Trial(
            run.digest,
            missed={limit: text for limit, text in missed.items() if limit not in undecided},
            undecided=tuple(undecided),
            gaps=tuple(gap for gap in gaps if gap.limit not in undecided),
            open_rules=tuple(each.rule for each in open_rules),
            doubts=(*(each.text for each in open_rules), *doubts),
            by_period=by_period,
            met_no_work=usual is not None and _has_same_work(run, usual),
        )

    def _on_stopped_streams(self, values: _ByPeriod, usual: _ByPeriod) -> Iterator[Note]:
        """Yield a caution on each stream that has ended, which a failover may have intended."""
        for stream in self.streams:
            metric = names.join(stream, "count")
            (count,), (expected,) = values[metric], usual[metric]
            if not count and (expected or 0) >= _STEADY_WORK:
                yield Note(
                    f"{code(stream)} has no work in the last quarter of the run, but "
                    f"{expected:,.0f} items without the fault",
                    f"to count that, set a limit on {code(names.join(stream, 'throughput'))}",
                )

    def _misses(self, run: Outcome) -> tuple[dict[Limit, str], list[str]]:
        """Return the observed value for each missed limit, and the cautions on uncovered work."""
        idle = set(self.streams).difference(_streams_of(run))
        limited, missed = [], {}
        for limit in for_each_value(self.limits, [run]):
            is_idle = names.split(limit.metric)[0] in idle and not _is_volume(limit)
            if is_idle or not limit.applies_to(run):
                continue
            try:
                limited += with_metrics([limit], [run])
            except UnknownName:  # the metric exists only in other runs
                missed[limit] = "no value"
        judged = judge_runs([run], limited)
        unmet = (each for each in judged.runs[0].limits if not each.judgement.met)
        return {each.limit: each.text(run) for each in unmet} | missed, judged.uncovered


def _undecided(run: Outcome, unmet: Mapping[Limit, str], gaps: Sequence[Gap]) -> list[Limit]:
    """Return the limits that are unmet only because the run's open work was not followed."""
    if not run.estimates:
        return []
    of_gaps = {gap.limit for gap in gaps if gap.is_undecided}
    return [limit for limit, text in unmet.items() if text.endswith(TOO_LONG) or limit in of_gaps]


def _hidden_waits(run: Outcome, limits: Sequence[Limit]) -> Iterator[Gap]:
    """Yield a gap for each closed loop that meets a latency limit only by sending nothing.

    A limit of 200 ms on p99 lets 1 % of the requests be slow. If two users each wait 3.2 s in a run
    of 120 s, only two are. But in 6 of their 240 s, or 2.5 %, a new request would have been slow.
    """
    for client, present in run.user_seconds.items():
        sample = run.samples.get(names.join(client, LATENCY))
        for limit in limits:
            whose, key = names.split(limit.metric)
            quantile = names.quantile_of(key)
            if sample is None or whose != client or not limit.is_upper or quantile is None:
                continue
            latencies = sample.batch()
            waited = float(latencies.weights @ (latencies.values - limit.value).clip(min=0))
            if waited > (1 - quantile) * present:
                statement = (
                    f"{code(client)} users spent {share_text(waited / present)} of their time "
                    f"waiting beyond the limit on {key}, and sent nothing meanwhile"
                )
                metric = names.join(client, "max")
                note = Note(statement, f"set a limit on {code(metric)}")
                yield Gap.of(note, metric, max(limit.value, float(f"{sample.high / 2:.2g}")))
                break


def _streams_of(run: Outcome) -> list[str]:
    """Return the streams that had work. Agent messages and operations count only as main work."""
    parts = {MESSAGES.name: run.consumers, SESSIONS.name: run.protocols}
    kinds = (
        work
        for kind, work in run.kinds
        if not parts.get(kind.name)
        and (kind not in {AGENT_MESSAGES, OPERATIONS} or kind == run.work)
    )
    active = (each.name for each in (*run.clients, *run.consumers, *kinds) if each.started)
    return [*active, *run.protocols]


def _on_each(limit: Limit, every: Sequence[Limit], run: Outcome) -> list[Limit]:
    """Return a limit without a stream's name for each stream that has no such limit of its own."""
    whose, key = names.split(limit.metric)
    if whose or not names.is_of_work(key) or _is_volume(limit) or key in run.measured:
        return []
    streams = _streams_of(run)
    if key in {"success", "error_rate", "failed"}:
        # Other spans and sessions may be attempts, which `uncovered_losses` tells from lost work.
        others = {work.name for kind, work in run.kinds if kind != run.work or work.success is None}
        others.update(run.protocols if SESSIONS.name in others else ())
        streams = [stream for stream in streams if stream not in others]
    elif names.unit_of(key) == "time":  # a publisher's requests meet any such limit
        streams += [work.name for work in run.publishers]
    return [
        limit._replace(metric=names.join(stream, key))
        for stream in streams
        if not same_limit_on(stream, limit, every)
    ]


def _is_volume(limit: Limit) -> bool:
    """Return whether a limit demands an amount of work, which the streams provide together."""
    return not limit.is_upper and not names.is_share(names.split(limit.metric)[1])


def _has_bounds(verdict: Verdict) -> bool:
    return (verdict.at_most, verdict.at_least) != (None, None)


def _values_by_period(run: Outcome) -> _ByPeriod:
    values: _ByPeriod = {}
    for verdict in run.verdicts:
        if not _has_bounds(verdict):
            values.setdefault(verdict.name, []).append(verdict.observed)
    return values


def _has_same_work(run: Outcome, usual: Outcome) -> bool:
    """Return whether a fault changed no metric, prevented no event and added only its own."""
    after, before = Counter(run.events), Counter(usual.events)
    has_same_events = after >= before and set(after - before) <= EVENTS_WHILE_IDLE
    return has_same_events and run.columns == usual.columns
