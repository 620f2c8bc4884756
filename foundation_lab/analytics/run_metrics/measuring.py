"""Measures a run, or what a model function returned instead, and returns its `Outcome`.

Runs that keep aggregates need no dataframes here, so they also work in forked processes.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec
import numpy as np
import polars as pl

from foundation_lab.analytics.objectives import verdicts as objectives
from foundation_lab.analytics.objectives.indicators.subjects import outermost_spans, plain_work
from foundation_lab.analytics.run_metrics.ceilings import ceilings_in
from foundation_lab.analytics.run_metrics.consumers import consumer_name, consumers_of
from foundation_lab.analytics.run_metrics.downstream import OF_AGENTS, callers_of, trace
from foundation_lab.analytics.run_metrics.freezes import freezes_in, user_seconds_in
from foundation_lab.analytics.run_metrics.hidden_faults import on_hidden_faults
from foundation_lab.analytics.run_metrics.journeys import QUALIFIED, Wanted, uses_name
from foundation_lab.analytics.run_metrics.load import (
    MeanLoad,
    cannot_have_settled,
    has_only_batches,
    is_unsettled,
    load_of,
)
from foundation_lab.analytics.run_metrics.outcome import (
    LATENCY,
    WINDOWS,
    ClientWindow,
    Outcome,
)
from foundation_lab.analytics.run_metrics.own_values import add_values
from foundation_lab.analytics.run_metrics.requested import add_requested
from foundation_lab.analytics.run_metrics.resources import (
    resource_figures,
    service_figures,
    usage_of,
)
from foundation_lab.analytics.streams import backlog as backlogs, counted
from foundation_lab.analytics.streams.account import TOTAL, Account, Client, requests_in
from foundation_lab.analytics.streams.end_to_end import longer_journeys
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.recording import counts_over_time
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.declared_outcomes.cautions import (
    caution_on_totals,
    cautions_on_failures,
)
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.frames.dataframes import actions_of
from foundation_lab.recording.manifest.scenario_layout import ScenarioLayout
from foundation_lab.recording.missing_data.advisories import advisories_on
from foundation_lab.recording.objectives import names
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.simpy_processes.counts import process_counts
from foundation_lab.recording.work import from_aggregates
from foundation_lab.recording.work.custom_events import is_nested, own_work_of
from foundation_lab.recording.work.custom_services import doubtful_utilisations
from foundation_lab.recording.work.declared.entities import declared_work
from foundation_lab.recording.work.estimates import advice_on, estimates_in
from foundation_lab.recording.work.from_aggregates import (
    counted_work,
    sample_of,
    successful_requests,
)
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    JOURNEYS,
    MESSAGES,
    OF_SIMPY_MODELS,
    REQUESTS,
    SESSIONS,
    Kind,
    Work,
    are_messages_a_means,
    has_clients,
    has_entities,
    obstacle_to_derived_work,
    work_named,
    work_of,
)
from foundation_lab.recording.work.rows import unread_queues
from foundation_lab.stream_metrics.backlog import SMALLEST_BACKLOG
from foundation_lab.stream_metrics.measure import measure as measure_study
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.stream_metrics.study import Study
from foundation_lab.telemetry.events import fault, queue
from foundation_lab.telemetry.events.simpy import has_simpy_events, is_simpy_model
from foundation_lab.telemetry.masking import shown_text

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.events import Events

MOST_FAULTS: Final = WINDOWS
"""The number of faults that an outcome keeps; a chart could not show more."""


class NoJourneys(ValueError):
    """Journeys were requested of a run that cannot have any."""


class _KindOfWork(NamedTuple):
    """All work of one kind in a run, with its `account` if the run kept events."""

    kind: Kind
    total: Client
    sample: Sample
    account: Account | None = None


def outcome_of(
    result: Any,
    measure: Callable[[Any], Any] | None = None,
    journeys: Wanted = None,
    metrics: Sequence[str] = (),
) -> Outcome:
    """Return the usual figures of a result, with those of `measure` and the named `metrics`.

    Raises:
        NoJourneys: The result does not have the `journeys` that are wanted.
    """
    outcome = _usual_figures(result, measure)
    if isinstance(result, Aggregates | Recording):
        outcome.time_unit, outcome.since = result.facts.time_unit, result.facts.since
    if journeys == "always" or (journeys and _may_mean_journeys(outcome, result)):
        _add_journeys(outcome, result)
    add_requested(outcome, result, metrics)
    if isinstance(result, Recording):
        _add_findings(outcome, result, is_judged=bool(metrics))
        _add_publishers(outcome, result)
    elif isinstance(result, Aggregates):
        batched = _awaiting_batches(outcome, result)
        outcome.stream_backlogs = dict.fromkeys(batched, backlogs.Backlog.NONE)
        if (result.facts.scenario or {}).get("agents"):  # a scenario's requests start no sessions
            outcome.outermost = (SESSIONS.name,)
    return outcome


def objectives_of(run: Events | Aggregates) -> tuple[objectives.Verdict, ...]:
    """Return the verdict on each objective of a run, without measuring anything else."""
    if not isinstance(run, Aggregates):
        return objectives.objectives(run)
    total, clients = counted.requests_of(run)
    return objectives.objectives_of_totals(run.facts, clients, total)


def clients_in(run: Events | Aggregates) -> tuple[Client, ...]:
    """Return the totals of each client's requests."""
    if isinstance(run, Aggregates):
        return counted.requests_of(run)[1]
    return Account(Work(REQUESTS, run), run.facts.warm_up).groups if has_clients(run) else ()


def streams_in(run: Recording) -> list[Client]:
    """Return the totals of each stream of an outcome, in a fraction of the time that it takes."""
    consumers = consumers_of(run, ScenarioLayout.of(run.facts.scenario), clients=())
    kinds, _ = _kinds(run)
    return [*clients_in(run), *(jobs for jobs, _ in consumers), *(each.total for each in kinds)]


def figures_in(result: object) -> Outcome:
    """Return what a model's result measures, without the events that it is made of."""
    outcome = Outcome()
    _add(outcome, result)
    return msgspec.structs.replace(outcome, digest=None, events={})


def _usual_figures(result: Any, measure: Callable[[Any], Any] | None) -> Outcome:
    outcome = Outcome()
    kinds: list[_KindOfWork] = []
    choices: list[str] = []
    _add(outcome, result)
    if isinstance(result, Aggregates | Recording):
        outcome.defects, outcome.estimates = result.facts.defects, result.facts.estimates
        outcome.cautions, outcome.rules = result.facts._all_cautions, result.facts._rules
        kinds, choices = _kinds(result)
        if choices[1:]:  # plain names such as ``p99`` mean nothing then
            outcome.total = None
            outcome.samples.pop(LATENCY, None)
        elif kinds and not outcome.clients and (choices or not is_simpy_model(result.counts)):
            outcome.work, outcome.total, outcome.samples[LATENCY], _ = kinds[0]
        outcome.ceilings = ceilings_in(result, outcome.clients)
        usage = usage_of(result)
        outcome.figures |= resource_figures(usage)
        outcome.usage, outcome.unread_queues = service_figures(usage), _unread_queues(result)
        outcome.doubts |= {
            name: (doubt.statement, doubt.advice)
            for name, doubt in doubtful_utilisations(result.facts).items()
        }
        layout = ScenarioLayout.of(result.facts.scenario)
        _add_consumers(outcome, result, layout)
        _add_process_counts(outcome, result)
        _add_load(outcome, result, load_of(result, usage, layout), kinds)
    if measure is not None:
        _add(outcome, measure(result))
    for each in kinds:
        _add_kind(outcome, each)
    prefixes = {kind.name: work.name for kind, work in outcome.kinds}
    outcome.declared = tuple(prefixes[name] for name in choices if name in prefixes)
    _add_uncounted_failures(outcome, result)
    _add_reasons_for_bounds(outcome, result)
    if outcome.clients and REQUESTS.name not in outcome.measured:
        outcome.samples.setdefault(f"{REQUESTS.name}.{LATENCY}", outcome.samples[LATENCY])
    return outcome


def _add_reasons_for_bounds(outcome: Outcome, result: Any) -> None:
    """Add the causes of stuck and unknown work, also if the run does not store them."""
    has_any = any(work.unknown or work.stuck for work, _ in outcome.streams.values())
    if has_any and isinstance(result, Aggregates | Recording):
        outcome.estimates = tuple(each for each in estimates_in(result) if each.reason)
        notes = () if outcome.estimates else advice_on(result)
        outcome.on_open_work = tuple((note.statement, note.advice) for note in notes)


def _add(outcome: Outcome, result: Any) -> None:
    if isinstance(result, Aggregates | Recording):
        outcome.digest, outcome.events = result.digest, dict(result.counts)
        if isinstance(result, Aggregates):
            _add_aggregates(outcome, result)
        else:
            _add_recording(outcome, result)
    else:
        add_values(outcome, result)


def _add_aggregates(outcome: Outcome, aggregates: Aggregates) -> None:
    outcome.total, outcome.clients = counted.requests_of(aggregates)
    verdicts = objectives.objectives_of_totals(aggregates.facts, outcome.clients, outcome.total)
    _add_verdicts(outcome, verdicts)
    outcome.samples[LATENCY] = sample_of(successful_requests(aggregates))
    for name in (client.name for client in outcome.clients):
        outcome.samples[f"{name}.{LATENCY}"] = sample_of(successful_requests(aggregates, name))


def _add_recording(outcome: Outcome, recording: Recording) -> None:
    _add_verdicts(outcome, objectives.objectives(recording))
    if is_simpy_model(recording.counts):  # it has no requests
        return
    if (warm_up := recording.facts.warm_up) is not None:
        later = recording.lazy().filter(pl.col("time") >= warm_up).group_by("event").len()
        outcome.events = dict.fromkeys(outcome.events, 0) | dict(later.collect().iter_rows())

    edges = np.linspace(*recording.horizon, WINDOWS + 1)
    if fault.Injected.event_name in recording.counts:
        faults = counts_over_time.merge_spans(
            fault_spans(recording), ["kind"], edges.item(1) - edges.item(0)
        )
        outcome.faults = faults.select("start", "end", "kind").head(MOST_FAULTS).rows()
    outcome.actions = tuple((time, shown_text(label)) for time, label in actions_of(recording))

    if not has_clients(recording):
        outcome.total, _ = requests_in(recording)
        outcome.samples[LATENCY] = Sample.of(np.empty(0))
        return
    account = Account(Work(REQUESTS, recording), warm_up)
    outcome.total, outcome.clients = account.total, account.groups
    outcome.samples[LATENCY] = Sample.of(account.successful())
    outcome.windows = _windows(account, edges)
    for client in outcome.clients:
        outcome.samples[f"{client.name}.{LATENCY}"] = Sample.of(account.successful(client.name))
        if fault.Injected.event_name not in recording.counts:  # otherwise there is no steady state
            outcome.is_too_short |= is_unsettled(account, client.name)


def _kinds(run: Recording | Aggregates) -> tuple[list[_KindOfWork], list[str]]:
    """Return each kind of work except client requests, and the `outermost_spans` among them.

    Without clients, the work that plain names mean comes first.
    """
    if isinstance(run, Aggregates):
        return _counted_kinds(run)
    every = {each.kind.name: each for each in work_of(run)}
    main = None if has_clients(run) else plain_work(run)
    first = [] if main is None else [main]
    # Resources have figures of their own, and sessions tell what became of their messages.
    left_out = {kind.name for kind in (REQUESTS, *OF_SIMPY_MODELS, *(work.kind for work in first))}
    left_out |= {AGENT_MESSAGES.name} if are_messages_a_means(every) else set()
    others = (each for name, each in every.items() if name not in left_out)
    return [_measured(work) for work in (*first, *others)], outermost_spans(run)


def _add_process_counts(outcome: Outcome, run: Recording | Aggregates) -> None:
    every = process_counts(run) if isinstance(run, Recording) else {}
    outcome.is_observed = has_simpy_events(run.counts)
    for process, counts in every.items():
        known = {key: count for key, count in counts.items() if count is not None}
        outcome.usage |= {names.join(process, key): count for key, count in known.items()}


def _add_uncounted_failures(outcome: Outcome, run: object) -> None:
    """Add the caution on contradicted outcomes, under each prefix of the affected metrics."""
    if not isinstance(run, Aggregates | Recording):
        return
    streams = [*outcome.kinds, *((REQUESTS, client) for client in outcome.clients)]
    for kind, work in streams:
        if isinstance(run, Recording):
            doubt = next(iter(cautions_on_failures(run, [kind.name])), None)
        else:
            failed = 0 if work.success is None else work.finished - work.ok
            doubt = caution_on_totals(run, kind.name, failed) if kind.is_own else None
        if doubt is not None:
            prefixes = [work.name, kind.name, *[""] * (kind == (outcome.work or REQUESTS))]
            outcome.doubts |= dict.fromkeys(prefixes, (doubt.statement, doubt.advice))


def _measured(work: Work) -> _KindOfWork:
    account = Account(work, work.recording.facts.warm_up)
    return _KindOfWork(work.kind, account.total, Sample.of(account.successful()), account)


def _counted_kinds(run: Aggregates) -> tuple[list[_KindOfWork], list[str]]:
    """Return the same as `_kinds`. Aggregates do not show nesting, so any span may be outermost."""
    every = [] if is_simpy_model(run.counts) else counted_work(run)
    kinds = [_KindOfWork(work.kind, *counted.counted_stream(run, TOTAL, work)) for work in every]
    if from_aggregates.counted_requests(run) or not (kinds and kinds[0].kind.is_own):
        return kinds, []
    return kinds, [each.kind.name for each in kinds if each.kind.is_own]


def _add_kind(outcome: Outcome, work: _KindOfWork) -> None:
    """Add the figures of a kind of work; a client or a measure of its name keeps that name."""
    name = work.kind.name if _is_free(work.kind.name, outcome) else f"work.{work.kind.name}"
    outcome.kinds += ((work.kind, msgspec.structs.replace(work.total, name=name)),)
    outcome.samples[f"{name}.{LATENCY}"] = work.sample


def _may_mean_journeys(outcome: Outcome, result: Any) -> bool:
    """Return whether a run has journeys, and nothing else that metrics could call so."""
    return isinstance(result, Recording) and _prefix_of_journeys(outcome) != QUALIFIED


def _prefix_of_journeys(outcome: Outcome) -> str:
    # A single number or an event that is called just so does not collide with ``journeys.p99``.
    dotted = (name for name in (*outcome.columns, *outcome.events) if "." in name)
    return QUALIFIED if uses_name([*dotted, *outcome.samples]) else JOURNEYS.name


def _add_journeys(outcome: Outcome, result: Any) -> None:
    if not isinstance(result, Recording):
        raise NoJourneys(
            "Measuring journeys requires individual events. Return a simulation with "
            "keep='events', or its recording."
        )
    if has_entities(result):
        if declared_work(result):  # a SimPy model's entities take their place
            return
        raise NoJourneys(f"Cannot measure journeys: {obstacle_to_derived_work(result)}.")
    prefix = _prefix_of_journeys(outcome)
    account = Account(Work(JOURNEYS, result), result.facts.warm_up)
    of_clients = [(f"{prefix}.{each.name}", each.name, each) for each in account.groups]
    for name, client, work in [(prefix, None, account.total), *of_clients]:
        outcome.journeys += (msgspec.structs.replace(work, name=name),)
        outcome.samples[f"{name}.{LATENCY}"] = Sample.of(account.successful(client))


def _add_publishers(outcome: Outcome, run: Recording) -> None:
    """Add the journeys of each client whose fastest request took no time, and went on afterwards.

    Unlike `end_to_end.publishers`, that also holds while a queue is full, so all runs have them.
    """
    served = (each.name for each in outcome.clients if each.ok)
    instant = {name for name in served if not outcome.samples[f"{name}.{LATENCY}"].low}
    prefix = outcome.journeys[0].name if outcome.journeys else _prefix_of_journeys(outcome)
    if not instant or prefix != JOURNEYS.name:
        return
    if instant := instant.intersection(stream.group for stream in longer_journeys(run)):
        account = Account(Work(JOURNEYS, run), run.facts.warm_up)
        for work in (each for each in account.groups if each.name in instant):
            name = f"{prefix}.{work.name}"
            outcome.publishers += (msgspec.structs.replace(work, name=name),)
            outcome.samples[f"{name}.{LATENCY}"] = Sample.of(account.successful(work.name))


def _is_free(name: str, outcome: Outcome) -> bool:
    """Return whether no metric of a run begins with a name."""
    is_taken = name in outcome.samples or name in outcome.streams
    return not is_taken and not any(each.rpartition(".")[0] == name for each in outcome.figures)


def _add_consumers(outcome: Outcome, run: Recording | Aggregates, layout: ScenarioLayout) -> None:
    clients = [each.name for each in outcome.clients]
    for jobs, latencies in consumers_of(run, layout, clients):
        outcome.consumers += (jobs,)
        outcome.samples[f"{jobs.name}.{LATENCY}"] = latencies


def _add_load(
    outcome: Outcome, run: Recording | Aggregates, load: MeanLoad, kinds: list[_KindOfWork]
) -> None:
    """Add how busy the resources were, and whether the run was long enough for their queues."""
    outcome.load = load
    outcome.is_batch = has_only_batches(run)
    if outcome.is_batch or fault.Injected.event_name in run.counts:  # there is no steady state
        outcome.is_too_short = False
    elif isinstance(run, Recording):
        accounts = (work.account for work in kinds if work.kind != AGENT_MESSAGES)
        outcome.is_too_short |= any(map(is_unsettled, filter(None, accounts)))
    elif outcome.total is not None:
        outcome.is_too_short = cannot_have_settled(outcome.load, outcome.total.finished)


def _add_findings(outcome: Outcome, run: Recording, *, is_judged: bool) -> None:
    """Add what only events show. Only a run with limits or objectives needs all of it."""
    outcome.stream_backlogs = dict(_stream_backlogs(outcome, run))
    outcome.cautions += tuple(on_hidden_faults(run, outcome.verdicts))
    outcome.advisories = advisories_on(run)
    outcome.protocols = _protocols(outcome, run)
    outcome.outermost = _outermost(run)
    is_judged = bool(is_judged or outcome.verdicts or outcome.journeys)
    # `best` may bring limits later, and must not take an attempt that a request made good for lost.
    attempts = (work for kind, work in outcome.kinds if kind.is_own or kind.name == SESSIONS.name)
    if is_judged or (outcome.clients and any(work.failed for work in attempts)):
        _add_traces(outcome, run)
    if is_judged:
        outcome.freezes = tuple(freezes_in(run))
        outcome.user_seconds = user_seconds_in(run)


def _add_traces(outcome: Outcome, run: Recording) -> None:
    if not run.facts.is_simulated or is_simpy_model(run.counts):
        return
    if outcome.clients[1:]:
        outcome.callers = {name: callers_of(run, name) for name in outcome.crowded_services}
    has_backlog = backlogs.Backlog.GROWING in outcome.stream_backlogs.values()
    troubled = [
        kind
        for kind, work in outcome.kinds
        if work.ok < work.finished
        or work.stuck
        or work.unknown
        or (has_backlog and work.unfinished)
        if kind != outcome.work or kind.name not in OF_AGENTS  # nobody is there to handle it
    ]
    if troubled:
        outcome.traced = tuple(trace(run, troubled))


def _outermost(run: Recording) -> tuple[str, ...]:
    every = own_work_of(run)
    # A timed event does not name the span around it, so it may be an attempt inside any.
    has_spans = any(work.start is not None for work in every.values())
    return tuple(
        name
        for name, work in every.items()
        if not (has_spans if work.start is None else is_nested(run, work))
    )


def _protocols(outcome: Outcome, run: Recording) -> tuple[str, ...]:
    has_sessions = any(kind.name == SESSIONS.name for kind, _ in outcome.kinds)
    return tuple(work_named(run, SESSIONS.name).groups) if has_sessions else ()


def _unread_queues(run: Recording | Aggregates) -> tuple[str, ...]:
    if isinstance(run, Aggregates):
        return tuple(sorted(from_aggregates.unread_queues(run)))
    return unread_queues(run)


def _stream_backlogs(outcome: Outcome, run: Recording) -> Iterator[tuple[str, backlogs.Backlog]]:
    streams: list[tuple[Kind, str | None, Client]] = [
        *((REQUESTS, each.name, each) for each in outcome.clients),
        *((MESSAGES, each.name, each) for each in outcome.consumers),
        *((kind, None, each) for kind, each in outcome.kinds),
        *(
            (JOURNEYS, each.name.removeprefix(f"{outcome.journeys[0].name}."), each)
            for each in outcome.journeys[1:]
        ),
    ]
    for kind, group, figures in streams:
        if figures.unfinished >= SMALLEST_BACKLOG:  # most runs need no events for this
            items = items_of(Work(kind, run))
            own = items if group is None else items.of_group(group)
            if len(own):
                yield figures.name, backlogs.backlog_of(own, *run.horizon)


def _awaiting_batches(outcome: Outcome, run: Aggregates) -> Iterator[str]:
    """Yield the queues that ended between two batches, and all messages if no others are left."""
    clients, left = [each.name for each in outcome.clients], 0
    last_ends = {
        consumer_name(str(each.service), clients): each.last
        for each in run.groups(queue.Acknowledged.event_name)
    }
    for work in outcome.consumers:
        idle = run.facts.until - last_ends.get(work.name, run.facts.until)
        if work.unfinished >= SMALLEST_BACKLOG and backlogs.may_await_batch(work, idle):
            left += work.unfinished
            yield work.name
    for kind, work in outcome.kinds:
        if kind == MESSAGES and left and work.unfinished - left < SMALLEST_BACKLOG:
            yield work.name


def _windows(account: Account, edges: Floats) -> dict[str, list[ClientWindow]]:
    """Return each client's request counts in the windows between `edges`."""
    items, periods = items_of(account.work), windows_between(edges)
    clients = {each.name: items.of_group(each.name) for each in account.groups}
    study = Study.of(clients, account.work.recording.horizon)
    figures = measure_study(study, "stream", periods=periods, metrics=["failed"])
    tally = figures.tally
    counts = np.array([tally.finished, tally.completed, tally.count], int).tolist()
    failed = [None if math.isnan(count) else int(count) for count in figures["failed"].tolist()]
    rows = list(map(ClientWindow, *np.tile(periods.T, len(clients)).tolist(), *counts, failed))
    return {name: rows[at * WINDOWS : (at + 1) * WINDOWS] for at, name in enumerate(clients)}


def _add_verdicts(outcome: Outcome, verdicts: Sequence[objectives.Verdict]) -> None:
    if verdicts:
        outcome.verdicts = tuple(verdicts)
        outcome.figures["met"] = all(verdict.met for verdict in verdicts)
