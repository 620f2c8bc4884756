"""Checks of the findings on where time went: the bottleneck, workers and the slowest request.

No event says how a call that is still open, or that was abandoned, divided its time between
waiting and being served. So these figures have a range, which is narrow unless much work hangs.
"""

from __future__ import annotations

import re
from collections import defaultdict

from tests.verdicts.sentences.figures import Figure, require
from tests.verdicts.sentences.reader import reads
from tests.verdicts.tally import EXACT, Tally

WAITS = {
    "adaptive_limit.permitted": "wait",
    "backend.served": "wait",
    "bulkhead.permitted": "wait",
    "connection.connection_acquired": "duration",
    "event_loop.served": "lag",
    "load_shed.admitted": "wait",
    "queue.delivered": "wait",
    "resource.acquired": "duration",
    "server.finished": "wait",
}
"""The events of calls that got a slot, and the field with the time that this took."""

HOLDS = {
    "adaptive_limit.finished": "duration",
    "backend.served": "service_time",
    "bulkhead.finished": "duration",
    "connection.connection_released": "duration",
    "event_loop.served": "cpu",
    "load_shed.finished": "duration",
    "queue.acknowledged": "duration",
    "queue.rejected": "duration",
    "resource.released": "duration",
    "server.finished": "busy",
}
"""The same for the time for which they kept it."""

GIVING_UP = {
    "adaptive_limit.rejected": "wait",
    "backend.abandoned": "duration",
    "bulkhead.rejected": "wait",
    "connection.timeout": "duration",
    "event_loop.abandoned": "duration",
    "load_shed.abandoned": "wait",
    "load_shed.expired": "wait",
}
"""The same for the calls that left early."""

REJECTIONS = (
    *("adaptive_limit.rejected", "backend.rejected", "bulkhead.rejected"),
    *("event_loop.rejected", "load_shed.rejected", "rate_limiter.denied"),
)

_DETOURS = {
    "backend.held_up": "duration",
    "hedge.cancelled": "duration",
    "hedge.failed": "duration",
}
"""The events of calls that were delayed on their way, or that may have run in parallel."""

CAPACITIES = ("concurrency", "max_concurrent", "size", "tokens", "workers")


@reads("the bottleneck is {name}")
def bottleneck(scene, name):
    scene.service = name
    require(name in scene.services or _rows(scene, name, *WAITS), f"there is no {name}")


@reads("the bottleneck is unknown, because the evidence points to both {one:name} and {other:name}")
def two_suspects(scene, one, other):
    for name in (one, other):
        has_waits = sum(_seconds(scene, name, WAITS)) + _unknown(scene, name) > 0
        require(has_waits, f"nothing waited for {name}")


@reads("queueing caused by {name} is {share} of total latency")
def share_of_the_time(scene, name, share):
    """No event says which waits it causes, but they are at most all waits."""
    bottleneck(scene, name)
    until, requests = scene.run.until, scene.run.pieces("requests")
    of_requests = sum((until if each.end is None else each.end) - each.start for each in requests)
    replicas = {row["service_id"] for row in scene.run.rows("server.finished")}
    names = {*scene.services, *replicas, scene.service}
    waited = sum(sum(_seconds(scene, name, WAITS)) + _unknown(scene, name) for name in names)
    share.lies_between(EXACT, min(waited / max(of_requests, EXACT), 1))


@reads("it rejected {rejected:count} of {total:count} request[s]")
def rejections(scene, rejected, total):
    refused = len(_rows(scene, scene.service, *REJECTIONS))
    rejected.equals(refused)
    seen = refused + len(_rows(scene, scene.service, *WAITS, "rate_limiter.allowed"))
    unseen = len(_seconds(scene, scene.service, GIVING_UP)) + len(_open(scene))
    total.lies_between(seen, seen + unseen)


def check_backlog_of_calls(scene, problem):
    name = problem.group
    waiting, total = (Figure("count", str(count)) for count in (problem.affected, problem.total))
    left = _rows(scene, name, *WAITS, *REJECTIONS, *GIVING_UP)
    # A server may still hold the calls that their clients have given up.
    waiting.lies_between(1, len(_open(scene)) + len(_rows(scene, name, *GIVING_UP)))
    served = len(_rows(scene, name, *WAITS))
    total.lies_between(served + waiting.value, len(left) + len(_open(scene)))


@reads("was down for {length:duration}")
def time_down(scene, length):
    own = [fault for fault in scene.run.faults if fault.target == scene.service]
    spans = [(f.start, f.end or scene.run.until) for f in own if f.kind in {"outage", "crash"}]
    length.equals(_covered(spans, by=1))


@reads(
    "while the consumers of {outer:name} are all busy, they spend {share} of their time in the "
    "queue of {name}[, which {cause:name} holds up]",
    "while {outer:name} is full, its holders spend {share} of their time in the queue of "
    "{name}[, which {cause:name} holds up]",
)
def holders_wait(scene, outer, share, name, cause=None):
    waited = sum(_seconds(scene, name, WAITS)) + _unknown(scene, name)
    require(waited > 0, f"nothing waited for {name}")
    # The share is of the times at which `outer` was full. No event states them.
    share.lies_between(0.01, 1)


@reads("its holders also need {name}, which is {busy:share} busy then")
def second_bottleneck(scene, name, busy):
    held = sum(_seconds(scene, name, HOLDS)) + _unknown(scene, name)
    require(held > 0, f"{name} was never busy")
    busy.lies_between(0.9, 1)


@reads("{name} was full for {length:duration}")
def all_workers_busy(scene, name, length):
    scene.service = name
    calls = _rows(scene, name, "server.finished")
    fewest, most = _capacities(scene, name)
    ended = [(call["time"] - call["busy"], call["time"]) for call in calls]
    still_open = [(start, scene.run.until) for start in _open(scene)]
    length.lies_between(_covered(ended, most), _covered(ended + still_open, fewest))


@reads("{share} of it blocked on {callee:name}")
def workers_wait(scene, share, callee):
    own_work = _shares_of_own_work(scene)
    require(callee.partition(".")[0] in scene.services, f"there is no {callee}")
    # A worker also spends time on another callee, and on calls that were cut short.
    share.lies_between((1 - max(own_work)) / 4, 1 - min(own_work))


@reads("{share} of it blocked on something unknown, such as a call that hung")
def workers_wait_in_vain(scene, share):
    """In these systems, only a call that was cut short can have waited without an event."""
    calls = _rows(scene, scene.service, "server.finished")
    workers = min(_capacities(scene, scene.service))
    all_busy = _covered([(call["time"] - call["busy"], call["time"]) for call in calls], workers)
    in_vain = sum(call["busy"] - call["work"] for call in calls if call["outcome"] != "ok")
    require(in_vain, "no call was cut short")
    most = 1 - min(_shares_of_own_work(scene))
    share.lies_between(0.5, min(most, in_vain / max(workers * all_busy, EXACT)))


@reads("{share} of it working")
def workers_work(scene, share):
    own_work = _shares_of_own_work(scene)
    share.lies_between(min(own_work), max(own_work))


@reads("Excludes {count} slower request[s] that finished after the run")
def late_requests(scene, count):
    pieces = scene.run.pieces("requests")
    longest = max(piece.age for piece in pieces if piece.end is not None)
    count.equals(int((Tally.of(scene.run, "requests")["late"] > longest).sum()))


@reads("{took:duration}, ended at {end:time}")
def slowest_request(scene, took, end):
    ended = [piece for piece in scene.run.pieces("requests") if piece.end is not None]
    longest = max(piece.age for piece in ended)
    took.equals(longest)
    alike = [piece for piece in ended if piece.age > longest - 1e-6]
    scene.requests = end.equals_that_of(alike, lambda piece: piece.end)


@reads(
    "{part:duration} in the queue of {name}",
    "{part:duration} waiting for a connection <of|to> {name}",
)
def time_in_queue(scene, part, name):
    _check_part(scene, part, name, WAITS)


@reads("{part:duration} in {name}")
def time_in_service(scene, part, name):
    _check_part(scene, part, name, HOLDS)


@reads("{part:duration} without an answer from {name}", "{part:duration} until {name} timed out")
def time_until_timeout(scene, part, name):
    timeouts = {"timeout.timed_out": "timeout", "retry.attempt_failure": "duration"}
    require(name in scene.services, f"there is no {name}")
    part.lies_between(0.001, max(sum(_of_request(scene, r, timeouts)) for r in scene.requests))


@reads("{part:duration} between retries")
def time_between_retries(scene, part):
    backoffs = {"retry.backoff": "delay"}
    part.equals_that_of(scene.requests, lambda request: sum(_of_request(scene, request, backoffs)))


def _check_part(scene, part, name, fields):
    """Check a part of the slowest request. It is exact if all its calls were served in turn."""
    request, is_backend = scene.requests[-1], scene.services.get(name, {}).get("kind") == "backend"
    is_plain = len(scene.requests) == 1 and not _of_request(scene, request, GIVING_UP | _DETOURS)
    served = _of_request(scene, request, fields, name)
    # An attempt that timed out may stay in its queue, and be served when the request is over.
    rows = scene.run.rows(*fields, correlation_id=request.first["correlation_id"])
    is_plain = is_plain and all(row["time"] <= request.end for row in rows)
    if is_plain and served and is_backend:
        part.equals(_awaited(scene, request, name, is_wait=fields is WAITS))
    elif is_plain and served and fields is WAITS:
        part.equals(sum(served))
    else:
        part.lies_between(0, request.age)


def _awaited(scene, request, name, *, is_wait):
    """Return the time in a backend's queue or slots, each call's only until its attempt failed."""
    own = {"correlation_id": request.first["correlation_id"]}
    failures = [row["time"] for row in scene.run.rows("retry.attempt_failure", **own)]
    total = 0
    for call in scene.run.rows("backend.served", service_id=name, **own):
        arrival = call["time"] - call["duration"]
        left = min((time for time in failures if time > arrival + EXACT), default=request.end)
        start = arrival if is_wait else arrival + call["wait"]
        total += max(min(call["wait" if is_wait else "service_time"], left - start), 0)
    return total


def _of_request(scene, request, fields, name=None):
    rows = scene.run.rows(*fields, correlation_id=request.first["correlation_id"])
    return [row[fields[row["event"]]] for row in rows if name is None or _is_of(row, name)]


def _shares_of_own_work(scene):
    calls = _rows(scene, scene.service, "server.finished")
    return [min(call["work"] / call["busy"], 1) for call in calls if call["busy"]]


def _service_of(name):
    """Return the service of a replica, or the consumer of a queue."""
    return {"jobs": "worker"}.get(name, re.split("[.-]", name)[0])


def _is_of(row, name):
    names = {row.get(key) for key in ("service_id", "pool_id", "consumer")}
    return name.partition(".")[0] in names


def _rows(scene, name, *events):
    return [row for row in scene.run.rows(*events) if _is_of(row, name)]


def _seconds(scene, name, fields):
    settings = scene.services.get(name, {})
    if settings.get("kind") == "processor_sharing" and fields is not GIVING_UP:
        # A call holds the core for its own work, and waits for the rest of its time.
        work, calls = settings["service_time"], _rows(scene, name, "backend.served")
        return [work if fields is HOLDS else call["duration"] - work for call in calls]
    return [row[fields[row["event"]]] for row in _rows(scene, name, *fields)]


def _open(scene):
    """Return the starts of the calls that may be open; a client may have given up on them."""
    every = scene.run.pieces("requests") + scene.run.pieces("messages")
    at_servers = defaultdict(list)
    for row in scene.run.rows("server.called", "server.finished"):
        starts = at_servers[row["correlation_id"]]
        if row["event"] == "server.called":
            starts.append(row["time"])
        else:
            starts.remove(min(starts, key=lambda start: abs(row["time"] - row["duration"] - start)))
    starts = [piece.start for piece in every if piece.end is None]
    starts += [start for starts in at_servers.values() for start in starts]
    # A request that is still open may have a second call under way.
    unended = {p.first["correlation_id"] for p in scene.run.pieces("requests") if p.end is None}
    hedged = [row for row in scene.run.rows("hedge.started") if row["attempt"] > 1]
    starts += [row["time"] for row in hedged if row["correlation_id"] in unended]
    # A backend that works on for a caller who has left emits its event only when it is done.
    for row in scene.run.rows("retry.attempt_failure", "timeout.timed_out", "hedge.cancelled"):
        ends = scene.run.rows(
            "backend.served", "backend.abandoned", correlation_id=row["correlation_id"]
        )
        if row["event"] == "hedge.cancelled":  # the call that won has just ended
            ends = [end for end in ends if end["sequence"] > row["sequence"] or "wait" not in end]
        start = row["time"] - row.get("duration", row.get("timeout"))
        has_left = row.get("error", "TimedOut") == "TimedOut"
        # An earlier attempt of the same request may have been at the backend then, too.
        if has_left and not any(
            end["time"] >= row["time"] >= end["time"] - end["duration"] >= start - EXACT
            for end in ends
        ):
            starts.append(start)
    # The same holds for a later attempt that the timeout of its whole request has cut short.
    for row in scene.run.rows("retry.ignored_error", error="DeadlinePassed"):
        own = {"correlation_id": row["correlation_id"]}
        start = scene.run.rows("retry.attempt_start", **own)[-1]["time"]
        ends = scene.run.rows("backend.served", "backend.abandoned", **own)
        if row["attempt"] > 1 and all(
            end["time"] - end["duration"] < start - EXACT for end in ends
        ):
            starts.append(start)
    return starts


def _unknown(scene, name):
    """Return the most seconds that calls may have spent at a resource without an event."""
    of_open = sum(scene.run.until - start for start in _open(scene))
    return sum(_seconds(scene, name, GIVING_UP)) + of_open + _interrupted(scene, name)


def _interrupted(scene, name):
    """Return the time for which consumers held the deliveries that were taken back from them."""
    total, delivered = 0, {}
    for row in _rows(scene, name, "queue.delivered", "queue.rejected", "queue.redelivered"):
        since = delivered.pop(row["message_id"], row["time"])
        if row["event"] == "queue.delivered":
            delivered[row["message_id"]] = row["time"]
        if row["event"] == "queue.redelivered":
            total += _release(scene, row) - since
    return total


def _release(scene, redelivery):
    """A consumer that is merely too slow works on after a redelivery, until it answers late."""
    if redelivery["reason"] != "visibility_timeout":
        return redelivery["time"]
    late = scene.run.rows("queue.late", message_id=redelivery["message_id"])
    return max((row["time"] for row in late), default=scene.run.until)


def _capacities(scene, name):
    """Return the least and the most slots that a resource had."""
    settings = scene.services.get(_service_of(name), {})
    if settings.get("kind") in {"event_loop", "processor_sharing"}:  # each has one core
        return 1, 1
    settings = settings.get("backend", settings) | settings.get("limits", {})
    limits = [row["limit"] for row in _rows(scene, name, "adaptive_limit.permitted")]
    limits += [settings[key] for key in CAPACITIES if key in settings]
    require(limits, f"the capacity of {name} is not known")
    return min(limits), max(limits)


def _covered(spans, by):
    """Return the time for which at least so many spans overlap."""
    steps = sorted([(start, 1) for start, _ in spans] + [(end, -1) for _, end in spans])
    level = total = previous = 0
    for time, step in steps:
        total += (time - previous) * (level >= by)
        level, previous = level + step, time
    return total
