"""Where requests wait, in sentences; `analytics.utilisation.bottleneck` finds the bottleneck.

A resource is not called so without reserve if processes wait longer for plain events, of which a
model may have built a resource of its own.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.streams.backlog import is_backlog_in_queue
from foundation_lab.analytics.summaries.fields import summaries
from foundation_lab.analytics.summaries.incidents import services
from foundation_lab.analytics.summaries.services.limits import Queue
from foundation_lab.analytics.summaries.simpy_models import (
    OWN_UNIT,
    ModelResource,
    model_processes,
    model_resources,
)
from foundation_lab.analytics.summaries.usage import service_usage
from foundation_lab.analytics.utilisation.reading import bottleneck_of
from foundation_lab.prose import code
from foundation_lab.recording.reprs import understood
from foundation_lab.telemetry.events.simpy import UNKNOWN_FIGURES, ResourceChanged, is_simpy_model
from foundation_lab.telemetry.store_facts import POOL, QUEUE
from foundation_lab.units.formatting import (
    count_text,
    duration_text,
    model_time_text,
    number_text,
    share_text,
)

if TYPE_CHECKING:
    from collections.abc import Container

    from foundation_lab.recording.events import Events


def finding(run: Events, batched: Container[str] = ()) -> tuple[list[str], bool]:
    """Return the opening clauses for a SimPy model, and whether they report trouble.

    The work that is left at the `batched` resources only waits for the next batch.
    """
    resources, end, warm_up = model_resources(run), run.horizon[1], run.facts.warm_up
    if warm_up is not None and warm_up >= end:
        ended_at, length = _time(end, run), _time(warm_up, run)
        return [f"the run ended at {ended_at}, within its warm-up of {length}"], True
    if unknown := [note for note in understood(run.facts) if note.startswith(UNKNOWN_FIGURES)]:
        return unknown[:1], True  # any of these resources may be the bottleneck
    if not resources and ResourceChanged.event_name in run.counts:
        remedy = "give the whole recording to analytics.resource_usage, with start and end"
        return ["a part of a run lacks the first states of its resources", remedy], False
    if not resources:
        running = sum(each.running for each in model_processes(run))
        ended = sum(each.ended for each in model_processes(run))
        counts = f"{ended:,} of its processes ended, and {running:,} did not"
        return [
            f"the model has no resource, store or container; {counts}",
            *_reservation(run),
        ], False

    longest, served = resources[0], _served(run)
    parts, reservation = [], _reservation(run)
    if bottleneck_of(run).resource is None and bottleneck_of(run).clauses:
        parts += among_services(run)
    if longest not in served and longest.mean_queue:
        parts.append(f"the longest queue is at the {_kind(longest)}: {_waits(longest, run)}")
    if served:
        among = "among SimPy's resources, " if reservation else "among the resources, "
        first, *others = _of_slots(run)
        parts += [(among if parts or reservation else "") + first, *others]
    parts = parts or ["no get or put had to wait"]
    is_trouble = any(_has_backlog(each, batched) for each in served)
    return parts + _other_backlogs(run, batched) + reservation, is_trouble


def evidence(run: Events, batched: Container[str] = ()) -> list[tuple[str, str]]:
    """Return what the opening sentence rests on, as headings and sentences."""
    lines = []
    served = _served(run)
    if queued := [each for each in served if each.waiters.mean_queue]:
        first, total = queued[0], sum(each.waiters.mean_queue for each in queued)
        length = first.waiters.mean_queue
        text = f"{code(first.resource)} has the longest queue: {number_text(length)} on average"
        if first.role != QUEUE:
            text += f" and {first.max_queue:,} at most"
        if queued[1:]:
            text += f", or {share_text(length / total)} of all waiting for slots"
        lines.append(("Evidence", f"{text}."))
        others = [each for each in queued[1:] if each.resource != bottleneck_of(run).resource]
        lines += [("Runner-up", f"{_use(each)}: {_waits(each, run)}.") for each in others[:1]]
        busiest = max(served, key=lambda each: each.utilisation or 0)
        if busiest is not first and first.utilisation is not None:  # otherwise it may be busier
            lines.append(("Busiest", f"{_use(busiest)}."))
    if backlogs := [code(each.resource) for each in served if _has_backlog(each, batched)]:
        text = (
            f"Wait times at {', '.join(backlogs[:3])} exclude many requests that are still waiting"
        )
        lines.append(("Backlog", f"{text}."))
    lines += _on_stores(run)
    lines.append(("Basis", basis(run)))
    return lines + [("Note", f"{note}.") for note in understood(run.facts)]


def among_services(run: Events, *, with_chain: bool = True) -> list[str]:
    """Return clauses on the bottleneck of a run in seconds, or on why it is unknown."""
    found = bottleneck_of(run)
    if found.resource is None:
        return [f"the bottleneck is unknown, because {each}" for each in found.clauses[:1]]
    clauses = [each for each in _reasons(run) if with_chain or each != found.chain]
    if not found.share:
        clauses.insert(0, f"the bottleneck is {code(found.resource)}")
    usage = next((each for each in service_usage(run) if each.resource == found.resource), None)
    if usage is not None and usage.rejected:
        # A service also rejects requests while it is down, and no capacity would prevent that.
        own = (each for each in services(run) if each.name == found.resource)
        down = max((each.down_seconds for each in own), default=0)
        outage = f" and was down for {duration_text(down)}" if down else ""
        is_queue = any(queue.name == found.resource for queue in summaries(run, Queue))
        total = count_text(usage.requests, "message" if is_queue else "request")
        clauses.insert(1, f"it rejected {usage.rejected:,} of {total}{outage}")
    return clauses


def basis(run: Events) -> str:
    """Return the period and the unit of the figures."""
    warm_up = (
        ""
        if run.facts.warm_up is None
        else f", after a warm-up until {_time(run.facts.warm_up, run)}"
    )
    return (
        f"These results come from one run{warm_up}; use `lab.sweep` for confidence intervals."
    ) + f" {OWN_UNIT}" * (not run.facts.time_unit)


def _served(run: Events) -> list[ModelResource]:
    """Return those at which work waits to be served; a container only if it is the bottleneck."""
    return [
        each
        for each in model_resources(run)
        if each.has_slots or each.role == QUEUE or each.resource == bottleneck_of(run).resource
    ]


def _reasons(run: Events) -> list[str]:
    """Return the clauses that follow the figures of the bottleneck."""
    found = bottleneck_of(run)
    whole = "total latency"
    if is_simpy_model(run.counts):
        whole = "the time observed in processes and at resources"
    share = f"queueing caused by {code(found.resource)} is {share_text(found.share)} of {whole}"
    return [share, *found.clauses] if found.share else list(found.clauses)


def _of_slots(run: Events) -> list[str]:
    served, found = _served(run), bottleneck_of(run)
    if found.resource not in {None, *(each.resource for each in served)}:
        return among_services(run)
    if not served[0].waiters.mean_queue:
        if not served[0].has_slots:
            return ["no item had to wait in a queue"]
        return [f"no request had to wait; the busiest resource is {_use(served[0])}"]
    for each in served:
        if each.resource == found.resource:
            opening = f"the bottleneck is {_use(each)}: {_waits(each, run)}"
            return [opening, *_reasons(run), *_unseen_blocking(run)]
    longest = served[0]
    text = f"the longest queue is at {_use(longest)}: {_waits(longest, run)}"
    parts = [text if found.clauses else f"there is no bottleneck; {text}"]  # or else it is unknown
    if cause := found.waits_for.get(longest.resource):
        parts.append(f"{code(longest.resource)} is held up by {code(cause)}")
    return parts


def _unseen_blocking(run: Events) -> list[str]:
    """Return a clause on other queues that are mostly full, and take items without SimPy's puts.

    Nothing shows who waits for room in them, so the blame cannot be passed on to them.
    """
    crowded = [
        code(queue.resource)
        for queue in model_resources(run)
        if queue.role == QUEUE and queue.mean_put_wait is None
        if queue.capacity and (queue.mean_level or 0) > queue.capacity / 2
        if queue.resource != bottleneck_of(run).resource
    ]
    clause = (
        f"but waits for room in {', '.join(crowded[:3])} are not recorded, "
        "so a full queue further down the line may be the real bottleneck"
    )
    return [clause] if crowded else []


def _other_backlogs(run: Events, batched: Container[str]) -> list[str]:
    """Return a clause on the first store with many items left, unless it is the bottleneck."""
    return [
        f"{count_text(queue.items_left or 0, 'item')} are left in {code(queue.resource)}"
        for queue in model_resources(run)
        if queue.role == QUEUE or (queue.role is None and queue.taken_share)
        if is_backlog_in_queue(queue.items_left or 0, queue.items or 0)
        if queue.resource not in batched
        if queue.resource != bottleneck_of(run).resource
    ][:1]


def _on_stores(run: Events) -> list[tuple[str, str]]:
    """Return a line on stores whose items a recording of an earlier version has not followed."""
    if all(each.items is not None for each in model_resources(run) if each.kind == "store"):
        return []
    return [("Stores", "Wait times refer to get() calls; record the model again for its items.")]


def _reservation(run: Events) -> list[str]:
    """Return a clause on the waits for plain events, if they exceed those at any resource."""
    waiting = [each for each in model_processes(run) if each.mean_event_queue]
    longest = max((each.waiters.mean_queue for each in _served(run)), default=0)
    if sum(each.mean_event_queue or 0 for each in waiting) <= longest:
        return []
    most = max(waiting, key=lambda each: each.mean_event_queue or 0)
    clause = (
        f"but processes wait longer for plain events ({code(most.process)}: "
        f"{_time(most.mean_event_wait, run, 'time units')} on average); "
        "unless they are idle then, a resource of the model's own may be the real bottleneck"
    )
    return [clause]


def _kind(store: ModelResource) -> str:
    kind = store.kind.replace("other", "resource")
    return kind if store.resource == kind else f"{kind} {code(store.resource)}"


def _use(resource: ModelResource) -> str:
    name, role = code(resource.resource), resource.role
    if role == QUEUE:
        return f"{name} (a queue)"
    if not resource.has_slots:
        return f"{name} (a {resource.kind})"
    if role == POOL:
        size = f"a pool of {number_text(resource.pool_size)}"
    elif resource.capacity is None:
        size = "no limit"
    else:
        size = f"capacity {number_text(resource.capacity)}"
    return f"{name} ({size}, {share_text(resource.utilisation)} busy)"


def _waits(resource: ModelResource, run: Events) -> str:
    waiters = resource.waiters
    noun = waiters.noun
    parts = [f"no {noun} was {waiters.served}" if resource.requests else f"no new {noun} arrived"]
    if waiters.mean_wait is not None:
        mean, p95 = (
            _time(waiters.mean_wait, run, "time units"),
            _time(waiters.p95_wait, run),
        )
        served = f"{waiters.served} " if waiters.withdrawn or waiters.still_waiting else ""
        parts = [f"{served}{noun}s waited {mean} on average (p95 {p95})"]
    if resource.mean_put_wait:
        parts.append(f"puts waited {_time(resource.mean_put_wait, run)}")
    if waiters.withdrawn and noun == "get":
        parts.append(f"gets or puts gave up {count_text(waiters.withdrawn, 'time')}")
    elif waiters.withdrawn:
        parts.append(f"{waiters.withdrawn:,} of {count_text(waiters.total, noun)} gave up")
    if waiters.still_waiting:
        parts.append(f"{waiters.still_waiting:,} still waiting at the end")
    return ", ".join(parts)


def _time(length: float | None, run: Events, unit: str = "") -> str:
    is_unknown = not run.facts.time_unit
    return model_time_text(length, in_model_time=is_unknown, unit=unit)


def _has_backlog(resource: ModelResource, batched: Container[str]) -> bool:
    is_long = is_backlog_in_queue(resource.waiters.still_waiting, resource.waiters.total)
    return is_long and resource.resource not in batched
