"""What each service did in each window of time, and which other services it called."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.calls.groups import AGENTS, BALANCER, ServiceGroup, balancers
from foundation_lab.analytics.overview.levels import capacities
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.utilisation.reading import Usage, is_too_large
from foundation_lab.recording.calls.roles import kinds_with_role, resource_kinds
from foundation_lab.recording.calls.unfinished import with_unfinished_calls
from foundation_lab.recording.counts_over_time import breaker_spans
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.storage.row_numbers import codes_among
from foundation_lab.recording.work.kinds import REQUESTS, work_named
from foundation_lab.stream_metrics.items import Items, State
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.windows import ViewWindows


_MOST_COUNTED: Final = 500
"""The largest number of services that are examined; those with the most calls."""

_LEVELS: Final = ("mean_level", "mean_queue")

_ANSWERS: Final = [f"foundation.queue.{name}" for name in ("acknowledged", "rejected", "late")]
"""The events with which a consumer ends its work on a message."""


class WindowCalls(NamedTuple):
    """Some calls in each window.

    Attributes:
        rate: Those that ended, per second.
        started: Those that started, per second.
        failed: Those of them that failed, per second.
        held: The mean number in progress.
    """

    rate: Numbers
    started: Numbers
    failed: Numbers
    held: Numbers

    @property
    def errors(self) -> Numbers:
        """The error rate, or 0 without any call."""
        return np.asarray(self.failed / np.where(self.started, self.started, 1))


@dataclass
class ServiceActivity:
    """A service over time.

    Attributes:
        busy: The mean number of calls in progress in each window, without those `waiting`.
        waiting: The mean length of the queue.
        capacity: Its workers or connections in each window; 0 if unknown or unlimited.
        states: Faults and states of a breaker: the first window, the last one, text and style.
        group: The replicas or agents that it stands for.
        balancer: For a replica that is shown beside its balancer's sums, the balancer's index.
    """

    name: str
    kind: str
    calls: WindowCalls
    busy: Numbers
    waiting: Numbers
    capacity: Numbers
    states: list[tuple[int, int, str, str]] = field(default_factory=list)
    group: ServiceGroup | None = None
    balancer: int | None = None

    @property
    def names(self) -> list[str]:
        """Its name, and those of its replicas or agents."""
        return [self.name, *(self.group.members if self.group else ())]


class Activity(NamedTuple):
    """The services, the calls between them by their two indices, and the number of all services."""

    services: list[ServiceActivity]
    arrows: dict[tuple[int, int], WindowCalls]
    total: int

    def trouble(self) -> Numbers:
        """Return a score by service and window: failures, and more calls in progress than usual."""
        held = np.array([each.busy + each.waiting for each in self.services])
        started = np.array([each.calls.started for each in self.services])
        failed = np.array([each.calls.failed for each in self.services])
        usual = np.quantile(held, 0.25, axis=1, keepdims=True)
        excess = (held - usual).clip(0) / (held.max(1, keepdims=True) + 1)
        return np.asarray(excess + failed / started.max(1, keepdims=True).clip(1e-9))


def activity(
    recording: Recording, calls: pl.DataFrame, windows: ViewWindows, weight: int = 1
) -> Activity:
    """Return the activity of a recording; each of the `calls` stands for `weight` calls."""
    imported, requests = bool(recording.facts.files), work_named(recording, REQUESTS.name)
    if not imported and weight == 1 and len(requests.unfinished):
        calls = with_unfinished_calls(recording, calls, requests.unfinished["correlation_id"])
    names, own, total = _numbered(calls, by_kind=not imported)
    sequence = calls["sequence"].to_numpy()
    parent = calls["parent"].fill_null(-1).to_numpy()
    by_sequence = np.full(max(sequence.max(), parent.max()) + 2, len(names), dtype=np.int32)
    by_sequence[sequence] = own
    size = len(names) + 1  # the last number stands for no service
    pairs, pair = _compact(by_sequence[parent] * size + own)
    callers, callees = np.divmod(pairs, size)
    start, end = calls["start"].fill_null(calls["time"]).to_numpy(), calls["time"].to_numpy()
    held = _in_progress(start, end, pair, len(pairs), windows)
    rates = _rates(_by_pair(calls, start, pair), windows)
    sums = weight * np.stack([*rates, held])

    def traffic(chosen: Any) -> WindowCalls:
        return WindowCalls(*sums[:, chosen].sum(axis=1).clip(0))

    services, none = [], np.zeros(windows.count)
    for number, (name, kind) in enumerate(names):
        # Spans within an imported service are not calls of it.
        received = traffic((callees == number) & ((callers != number) | (not imported)))
        services.append(ServiceActivity(name, kind, received, received.held, none, none))
    arrows = {
        (caller, callee): traffic([row])
        for row, (caller, callee) in enumerate(zip(callers.tolist(), callees.tolist(), strict=True))
        if caller != callee and len(names) not in {caller, callee}
    }
    if not imported:
        _add_unfinished(items_of(requests), services, windows)
        if weight == 1 or not is_too_large(recording):
            _add_slots(recording, services, windows)
            _add_consumers(recording, services, windows)
    return Activity(services, arrows, total)


def with_groups(
    recording: Recording,
    found: Activity,
    calls: pl.DataFrame,
    teams: list[ServiceGroup],
    kept: set[str],
) -> Activity:
    """Return an activity in which each balancer has the sums of its replicas, and their arrows.

    A replica also remains on its own if it is among the `kept` names, or unlike the others.
    """
    team_named = {team.name: team for team in teams}
    servers = kinds_with_role(recording, "server")
    groups = balancers(recording, calls)
    group_of = {
        (name, kind): group for group in groups for name in group.members for kind in servers
    }
    group_of |= {(group.name, BALANCER): group for group in groups}  # the calls that it refused

    parts: dict[tuple[str, str], list[int]] = defaultdict(list)
    for number, service in enumerate(found.services):
        group = group_of.get((service.name, service.kind))
        parts[(group.name, BALANCER) if group else (service.name, service.kind)].append(number)
    services, replicas = [], []
    for place, (key, numbers) in enumerate(parts.items()):
        own = [found.services[number] for number in numbers]
        if (group := group_of.get(key)) is None:
            team = team_named.get(own[0].name) if own[0].kind == AGENTS else None
            services.append(replace(own[0], group=team))
            continue
        services.append(_sum_of(group, own))
        replicas += [
            replace(replica, balancer=place)
            for replica in own
            if replica.kind != BALANCER and replica.name in kept | group.unlike.keys()
        ]

    place_of = {number: place for place, numbers in enumerate(parts.values()) for number in numbers}
    merged = defaultdict(list)
    for (caller, callee), traffic in found.arrows.items():
        if place_of[caller] != place_of[callee]:
            merged[place_of[caller], place_of[callee]].append(traffic)
    arrows = {pair: _together(traffic) for pair, traffic in merged.items()}
    services += replicas
    return Activity(services, arrows, found.total - len(found.services) + len(services))


def add_states(recording: Recording, services: list[ServiceActivity], windows: ViewWindows) -> None:
    """Note the windows in which a fault was on, or a breaker was not closed, however briefly."""
    first, last = windows.edges[[0, -1]]
    faults = fault_spans(recording).filter(pl.col("start") <= last, pl.col("end") >= first)
    spans = [(each, each["kind"], "fault") for each in faults.to_dicts()]
    if "foundation.circuit_breaker.state_change" in recording.counts:
        states = breaker_spans(recording).filter(pl.col("state") != "closed")
        spans += [(each, each["state"], "open") for each in states.to_dicts()]
    by_service = defaultdict(list)
    for span, text, style in spans:
        by_service[span["service"]].append((span, text, style))
    for service in services:
        active: dict[tuple[str, str], Numbers] = {}
        for span, text, style in (span for name in service.names for span in by_service[name]):
            if style == "fault" or service.kind == "circuit_breaker":
                first, last = windows.of([span["start"], max(span["start"], span["end"] - 1e-9)])
                member = "" if span["service"] == service.name else f"{span['service']}: "
                state = member + text.replace("_", " "), style
                on = active.setdefault(state, np.zeros(windows.count, dtype=bool))
                on[first : last + 1] = True
        for state, on in active.items():
            runs = np.flatnonzero(np.diff(on, prepend=False, append=False)).reshape(-1, 2)
            service.states += [(first, end - 1, *state) for first, end in runs.tolist()]


def _sum_of(group: ServiceGroup, replicas: list[ServiceActivity]) -> ServiceActivity:
    busy = np.sum([replica.busy for replica in replicas], axis=0)
    waiting = np.sum([replica.waiting for replica in replicas], axis=0)
    sizes = np.array([replica.capacity for replica in replicas if replica.kind != BALANCER])
    capacity = sizes.sum(axis=0) * sizes.any(axis=-1).all()  # one unlimited replica lifts the limit
    calls = _together([replica.calls for replica in replicas])
    return ServiceActivity(group.name, BALANCER, calls, busy, waiting, capacity, group=group)


def _together(parts: list[WindowCalls]) -> WindowCalls:
    return WindowCalls(*np.sum(parts, axis=0))


def _by_pair(calls: pl.DataFrame, start: Numbers, pair: Numbers) -> dict[int, Items]:
    """Return the ended calls from each caller to each callee, given the number of each pair."""
    duration, is_failed = calls["time"].to_numpy() - start, have_failed(calls)
    columns = start, duration, is_failed.to_numpy()
    places = np.split(pair.argsort(kind="stable"), np.bincount(pair).cumsum()[:-1])
    return {
        number: Items.finished(*(column[own[duration[own] != np.inf]] for column in columns))
        for number, own in enumerate(places)
    }


def _rates(streams: Mapping[Any, Items], windows: ViewWindows) -> list[Numbers]:
    """Return the rates of `WindowCalls`, each with a row for each stream."""
    counts = windows.measure(streams, "finished", "count", "failed")
    return [np.nan_to_num(own) / np.diff(windows.edges) for own in counts.values()]


def _add_unfinished(requests: Items, services: list[ServiceActivity], windows: ViewWindows) -> None:
    """Give the clients all their requests, including those that were unfinished at the end."""
    clients = {service.name: service for service in services if service.kind == "client"}
    uncounted = requests[requests.is_open & ~requests.is_in(State.IN_FLIGHT)]
    names = {requests.groups[number] for number in np.unique(uncounted.group)}
    streams = {name: requests.of_group(name) for name in names & clients.keys()}
    for name, *rates in zip(streams, *_rates(streams, windows), strict=True):
        clients[name].calls = WindowCalls._make([*rates, clients[name].calls.held])
    held = _in_progress(requests.start, requests.end, requests.group, len(requests.groups), windows)
    for name, level in zip(requests.groups, held, strict=True):
        if name in clients:
            clients[name].busy = level


def _numbered(calls: pl.DataFrame, *, by_kind: bool) -> tuple[list[tuple[str, str]], Numbers, int]:
    """Return names and kinds of the busiest services, that of each call, and the number of all."""
    names, codes = _coded(calls["service"])
    kinds, kind = _coded(calls["kind"]) if by_kind else ([""], 0)
    keys, own = _compact(codes * len(kinds) + kind)
    kept = np.sort(np.argsort(-np.bincount(own), kind="stable")[:_MOST_COUNTED])
    numbers = np.full(len(keys), len(kept))
    numbers[kept] = np.arange(len(kept))
    found = [(names[key // len(kinds)], kinds[key % len(kinds)]) for key in keys[kept]]
    return found, numbers[own], len(keys)


def _coded(texts: pl.Series) -> tuple[list[str], Numbers]:
    texts = texts.fill_null("unknown")
    names = texts.unique().sort().to_list()
    return names, codes_among(texts, names)


def _compact(codes: Numbers) -> tuple[Numbers, Numbers]:
    """Return what `numpy.unique` returns with the inverse, without sorting."""
    occurs = np.bincount(codes) > 0
    return np.flatnonzero(occurs), (occurs.cumsum() - 1)[codes]


def _in_progress(
    starts: Numbers, ends: Numbers, group: Numbers, groups: int, windows: ViewWindows
) -> Numbers:
    """Return the mean number of calls in progress, by group and window."""
    shape = groups, windows.count

    def passed(times: Numbers) -> Numbers:
        """Return how many of the times have passed, on average over each window."""
        times = times.clip(windows.begin, windows.edges[-1])
        cell = group.astype(np.int64) * windows.count + windows.of(times)
        count = np.bincount(cell, minlength=groups * windows.count).reshape(shape)
        sums = np.bincount(cell, times, count.size).reshape(shape)
        late = (sums - count * windows.edges[:-1]) / np.diff(windows.edges)
        return np.asarray(count.cumsum(axis=1) - late)

    return np.asarray((passed(starts) - passed(ends)).clip(0))


def _add_slots(recording: Recording, services: list[ServiceActivity], windows: ViewWindows) -> None:
    """Divide the calls of each resource into busy and waiting ones, as `resource_usage` does."""
    slots = {kind.name: name for name, kind in resource_kinds("wrapper", "gate", "queue").items()}
    by_key = {(each.name, slots.get(each.kind, each.kind)): each for each in services}
    usage = Usage.of(recording)
    resources = usage.history.resources
    if not resources:
        return
    figures = usage.in_windows(windows.edges)
    levels, queues = (figures[name].reshape(-1, windows.count) for name in _LEVELS)
    for resource, capacity, busy, waiting in zip(
        resources, capacities(usage), levels, queues, strict=True
    ):
        if (service := by_key.get((resource.service, resource.kind))) and not resource.lost:
            service.busy, service.waiting = np.nan_to_num(busy), np.nan_to_num(waiting)
            service.capacity = np.nan_to_num(capacity.means(windows.edges))


def _add_consumers(
    recording: Recording, services: list[ServiceActivity], windows: ViewWindows
) -> None:
    """Count only the time in handlers. A consumer's calls also include the wait in its queue."""
    consumers = {service.name: service for service in services if service.kind == "consumer"}
    for consumer in consumers.values():
        consumer.busy = np.zeros(windows.count)
    for event in filter(recording.counts.__contains__, _ANSWERS):
        for batch in recording.batches(StoredName(event), ["consumer", "time", "duration"]):
            names, codes = _coded(batch["consumer"])
            end = batch["time"].to_numpy()
            held = _in_progress(end - batch["duration"].to_numpy(), end, codes, len(names), windows)
            for name, level in zip(names, held, strict=True):
                if name in consumers:
                    consumers[name].busy += level
