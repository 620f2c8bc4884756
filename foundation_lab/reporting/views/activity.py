"""What each service did in each window of time, and which other services it called."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.calls.groups import AGENTS, BALANCER, Group, balancers
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.usage.reading import Usage, is_too_large, overview
from foundation_lab.measures.items import Items, State
from foundation_lab.recording.call_roles import kinds_with_role
from foundation_lab.recording.spans import breaker_spans, capacities
from foundation_lab.recording.work.kinds import REQUESTS, work_named
from foundation_lab.telemetry.pattern import StoredName, resolve
from foundation_lab.telemetry.resource_facts import CUSTOM_SERVICE

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.charts.drawing.chart import Fault
    from foundation_lab.charts.drawing.scales import Numbers
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.windows import Windows


_MOST_COUNTED: Final = 500
"""The largest number of services that are examined; those with the most calls."""

_ANSWERS: Final = [f"foundation.queue.{name}" for name in ("acknowledged", "rejected", "late")]
"""The events with which a consumer ends its work on a message."""


class Traffic(NamedTuple):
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
class Service:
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
    calls: Traffic
    busy: Numbers
    waiting: Numbers
    capacity: Numbers
    states: list[tuple[int, int, str, str]] = field(default_factory=list)
    group: Group | None = None
    balancer: int | None = None

    @property
    def names(self) -> list[str]:
        """Its name, and those of its replicas or agents."""
        return [self.name, *(self.group.members if self.group else ())]


class Activity(NamedTuple):
    """The services, the calls between them by their two indices, and the number of all services."""

    services: list[Service]
    arrows: dict[tuple[int, int], Traffic]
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
    recording: Recording, calls: pl.DataFrame, windows: Windows, weight: int = 1
) -> Activity:
    """Return the activity of a recording; each of the `calls` stands for `weight` calls."""
    imported = bool(recording.facts.files)
    names, own, total = _numbered(calls, by_kind=not imported)
    sequence = calls["sequence"].to_numpy()
    parent = calls["parent"].fill_null(-1).to_numpy()
    by_sequence = np.full(max(sequence.max(), parent.max()) + 2, len(names), dtype=np.int32)
    by_sequence[sequence] = own
    size = len(names) + 1  # the last number stands for no service
    pairs, pair = _compact(by_sequence[parent] * size + own)
    callers, callees = np.divmod(pairs, size)
    start, end = calls["start"].fill_null(calls["time"]).to_numpy(), calls["time"].to_numpy()
    held = _passed(start, pair, len(pairs), windows) - _passed(end, pair, len(pairs), windows)
    rates = _rates(_by_pair(calls, start, pair), windows)
    sums = weight * np.stack([*rates, held])

    def traffic(chosen: Any) -> Traffic:
        return Traffic(*sums[:, chosen].sum(axis=1).clip(0))

    services, none = [], np.zeros(windows.count)
    for number, (name, kind) in enumerate(names):
        # Spans within an imported service are not calls of it.
        received = traffic((callees == number) & ((callers != number) | (not imported)))
        services.append(Service(name, kind, received, received.held, none, none))
    arrows = {
        (caller, callee): traffic([row])
        for row, (caller, callee) in enumerate(zip(callers.tolist(), callees.tolist(), strict=True))
        if caller != callee and len(names) not in {caller, callee}
    }
    found = Activity(services, arrows, total)
    if not imported:
        _add_unfinished(recording, services, windows)
        _add_workers(recording, services, windows)
        _add_backlog(found, calls, kinds_with_role(recording, "client", "wrapper"), windows, weight)
        _add_queues(recording, found, windows)
        _add_jobs(recording, services, windows)
    return found


def with_groups(
    recording: Recording, found: Activity, calls: pl.DataFrame, teams: list[Group], kept: set[str]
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


def add_states(
    recording: Recording, services: list[Service], faults: list[Fault], windows: Windows
) -> None:
    """Note the windows in which a fault was on, or a breaker was not closed, however briefly."""
    spans = [(each._asdict(), each.kind, "fault") for each in faults]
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


def _sum_of(group: Group, replicas: list[Service]) -> Service:
    busy = np.sum([replica.busy for replica in replicas], axis=0)
    waiting = np.sum([replica.waiting for replica in replicas], axis=0)
    sizes = np.array([replica.capacity for replica in replicas if replica.kind != BALANCER])
    capacity = sizes.sum(axis=0) * sizes.all(
        axis=0
    )  # with one unlimited replica, there is no limit
    calls = _together([replica.calls for replica in replicas])
    return Service(group.name, BALANCER, calls, busy, waiting, capacity, group=group)


def _together(parts: list[Traffic]) -> Traffic:
    return Traffic(*np.sum(parts, axis=0))


def _by_pair(calls: pl.DataFrame, start: Numbers, pair: Numbers) -> dict[int, Items]:
    """Return the calls from each caller to each callee, given the number of each call's pair."""
    duration, is_failed = calls["time"].to_numpy() - start, calls["outcome"].ne_missing("ok")
    columns = start, duration, is_failed.to_numpy()
    places = np.split(pair.argsort(kind="stable"), np.bincount(pair).cumsum()[:-1])
    return {
        number: Items.finished(*(column[own] for column in columns))
        for number, own in enumerate(places)
    }


def _rates(streams: Mapping[Any, Items], windows: Windows) -> list[Numbers]:
    """Return the rates of `Traffic`, each with a row for each stream."""
    counts = windows.measure(streams, "finished", "count", "failed")
    return [np.nan_to_num(own) / np.diff(windows.edges) for own in counts.values()]


def _add_unfinished(recording: Recording, services: list[Service], windows: Windows) -> None:
    """Give the clients all their requests, including those that were unfinished at the end."""
    clients = {service.name: service for service in services if service.kind == "client"}
    requests = items_of(work_named(recording, REQUESTS.name))
    uncounted = requests[requests.is_open & ~requests.is_in(State.IN_FLIGHT)]
    names = {requests.groups[number] for number in np.unique(uncounted.group)}
    streams = {name: requests.of_group(name) for name in names & clients.keys()}
    for name, *rates in zip(streams, *_rates(streams, windows), strict=True):
        clients[name].calls = Traffic._make([*rates, clients[name].calls.held])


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
    return names, texts.cast(pl.Enum(names)).to_physical().to_numpy().astype(np.int64)


def _compact(codes: Numbers) -> tuple[Numbers, Numbers]:
    """Return what `numpy.unique` returns with the inverse, without sorting."""
    occurs = np.bincount(codes) > 0
    return np.flatnonzero(occurs), (occurs.cumsum() - 1)[codes]


def _sums(cell: Numbers, shape: tuple[int, int], values: Numbers | None = None) -> Numbers:
    return np.bincount(cell, values, minlength=shape[0] * shape[1]).reshape(shape)


def _passed(times: Numbers, group: Numbers, groups: int, windows: Windows) -> Numbers:
    """Return how many times of each group have passed, on average over each window.

    The result for starts minus that for ends is the mean number of calls in progress.
    """
    times = times.clip(windows.begin, windows.edges[-1])
    cell, shape = group * windows.count + windows.of(times), (groups, windows.count)
    count = _sums(cell, shape)
    late = (_sums(cell, shape, times) - count * windows.edges[:-1]) / np.diff(windows.edges)
    return np.asarray(count.cumsum(axis=1) - late)


def _add_workers(recording: Recording, services: list[Service], windows: Windows) -> None:
    """Divide calls into busy and waiting ones, and add those that have started but not ended."""
    time, none = pl.col("time"), np.zeros((3, windows.count))
    start = time - pl.col("duration")
    queue = (start, start + pl.col("wait"), time)

    def passed(event: str, subject: str, *times: pl.Expr) -> dict[str, Numbers]:
        found: dict[str, Numbers] = {}
        if f"foundation.{event}" in recording.counts:
            needed = sorted({subject, *(name for each in times for name in each.meta.root_names())})
            for batch in recording.batches(StoredName(resolve(event)), needed):
                names, codes = _coded(batch[subject])
                columns = (batch.select(each).to_series().to_numpy() for each in times)
                sums = np.stack([_passed(each, codes, len(names), windows) for each in columns], 1)
                found |= {name: found.get(name, 0) + sums[n] for n, name in enumerate(names)}
        return found

    sent, answered = (passed(f"request.{each}", "client", time) for each in ("started", "finished"))
    called = passed("server.called", "service_id", time)
    finished = passed("server.finished", "service_id", *queue, time - pl.col("busy"))
    served = passed("backend.served", "service_id", *queue)
    used = passed("connection.connection_released", "pool_id", start, time)
    sizes, workers = capacities(recording) if used else {}, _workers(recording, windows)
    limits = {
        row["service"]: row["capacity"]
        for row in overview(recording)[0]
        if row["kind"] == "backend"
    }
    for each in services:
        name, held = each.name, each.calls.held
        if each.kind == "client" and name in sent:
            each.busy = (sent[name][0] - answered.get(name, none)[0]).clip(0)
        elif each.kind == "connection":  # its calls are the waits for a connection
            each.busy, each.waiting = (used.get(name, none)[0] - used.get(name, none)[1]), held
            each.capacity = none[0] + sizes.get(name, 0)
        elif each.kind == "server" and name in finished:
            arrived, began, ended, working = finished[name]
            unfinished = called.get(name, [arrived])[0] - arrived
            _fill(each, working - ended + unfinished, arrived - began, workers[name])
        elif each.kind == "backend":
            arrived, began, ended = served.get(name, none)
            is_complete = "foundation.backend.abandoned" not in recording.counts
            abandoned = 0 if is_complete else (held - (arrived - ended)).clip(0)
            limit = limits.get(name) or 0
            slots = none[0] + (limit if (began - ended).max() < limit + 0.01 else 0)
            _fill(each, began - ended + abandoned, arrived - began, slots)


def _add_backlog(
    found: Activity, calls: pl.DataFrame, wrappers: list[str], windows: Windows, weight: int
) -> None:
    """Add the calls that were still in the queue of a backend at the end, and so left no event.

    They show as timeouts of a caller that calls nothing else, after the last call that was served.
    """
    for (caller, callee), traffic in found.arrows.items():
        wrapper, backend = found.services[caller], found.services[callee]
        is_queue = backend.kind == "backend" and backend.waiting[-1] > 0
        if is_queue and wrapper.kind in wrappers and sum(a == caller for a, _ in found.arrows) == 1:
            is_served = (calls["service"] == backend.name) & (calls["kind"] == "backend")
            is_later = pl.col("start") > calls["start"].filter(is_served).max()
            lost = calls.filter(
                is_later, service=wrapper.name, kind=wrapper.kind, outcome="timeout"
            )
            level = _passed(lost["start"].to_numpy(), np.zeros(len(lost), int), 1, windows)[0]
            backend.waiting += weight * level
            traffic.held[:] += weight * level


def _add_jobs(recording: Recording, services: list[Service], windows: Windows) -> None:
    """Show the busy workers and the waiting jobs of the custom services that declare their jobs."""
    own = {service.name: service for service in services if service.kind == CUSTOM_SERVICE}
    if not own or is_too_large(recording):
        return
    usage = Usage.of(recording)
    for number, resource in enumerate(usage.history.resources):
        if resource.kind == CUSTOM_SERVICE and (service := own.get(resource.service)):
            figures = usage.in_windows_by_role(windows.edges, np.array([number]))
            service.busy = np.nan_to_num(figures["mean_level"])
            service.waiting = np.nan_to_num(figures["mean_queue"])
            workers = np.nan_to_num(usage.figures["capacity"][number])
            service.capacity = np.full(windows.count, workers)


def _add_queues(recording: Recording, found: Activity, windows: Windows) -> None:
    """Move the messages that wait from the consumers to their queue.

    In the calls, a message's wait is part of its consumer's call, and is missing until that ends.
    """
    queues = {service.name: service for service in found.services if service.kind == "queue"}
    if not queues or is_too_large(recording):
        return
    usage = Usage.of(recording)
    for number, resource in enumerate(usage.history.resources):
        if resource.kind == "consumers" and (queue := queues.get(resource.service)):
            figures = usage.in_windows_by_role(windows.edges, np.array([number]))
            queue.busy = np.nan_to_num(figures["mean_level"])
            queue.waiting = np.nan_to_num(figures["mean_queue"])

    consumers = {service.name: service for service in found.services if service.kind == "consumer"}
    answers = [name for name in _ANSWERS if name in recording.counts]
    for consumer in consumers.values():
        consumer.busy = np.zeros(windows.count)
    for event in answers:
        for batch in recording.batches(StoredName(event), ["consumer", "time", "duration"]):
            names, codes = _coded(batch["consumer"])
            end = batch["time"].to_numpy()
            began = _passed(end - batch["duration"].to_numpy(), codes, len(names), windows)
            held = (began - _passed(end, codes, len(names), windows)).clip(0)
            for name, level in zip(names, held, strict=True):
                if name in consumers:
                    consumers[name].busy += level


def _fill(service: Service, busy: Numbers, waiting: Numbers, capacity: Numbers) -> None:
    """Set the levels; calls whose wait is unknown are busy as far as the capacity allows."""
    service.busy = np.where(capacity > 0, np.minimum(busy, capacity), busy).clip(0)
    service.waiting, service.capacity = (waiting + busy - service.busy).clip(0), capacity


def _workers(recording: Recording, windows: Windows) -> dict[str, Numbers]:
    """Return the workers of each server; a window without calls has those of its neighbours."""
    most: dict[str, Numbers] = {}
    for batch in recording.batches(
        StoredName("foundation.server.finished"), ["service_id", "time", "workers"]
    ):
        names, codes = _coded(batch["service_id"])
        found = np.full((len(names), windows.count), -1)
        np.maximum.at(found, (codes, windows.of(batch["time"])), batch["workers"].to_numpy())
        most |= {name: np.maximum(most.get(name, -1), found[n]) for n, name in enumerate(names)}
    workers = np.array(list(most.values())).reshape(len(most), windows.count)
    is_known = workers >= 0
    sources = np.where(is_known, np.arange(windows.count), is_known.argmax(1, keepdims=True))
    filled = np.take_along_axis(workers, np.maximum.accumulate(sources, axis=1), axis=1)
    return dict(zip(most, filled, strict=True))
