"""Checks of the sentences on a run as a whole: its errors, and what components report."""

from __future__ import annotations

import re
from collections import Counter, defaultdict

from tests.verdicts.oracle import LIMIT
from tests.verdicts.sentences.figures import require
from tests.verdicts.sentences.reader import TYPES, items, list_of, reads
from tests.verdicts.tally import Tally

_ERROR = "{error:name}[ at {service:name}]"
_COUNTED_ERROR = _ERROR + " ({count})"
OBJECTIVE = "success of {client:name} at least {limit:share}[ from {start:time} until {end:time}]"
TYPES |= {"errors": list_of(_COUNTED_ERROR), "objectives": list_of(OBJECTIVE)}
TYPES |= {"loss": "dead-lettered|dropped", "reasons": r"[^()]+"}


@reads("{errors}[ and {more:count} more]")
def errors(scene, errors, more):
    failed = [piece for piece in scene.run.pieces("requests") if piece.failed]
    require(failed, "no request failed")
    listed = items(_COUNTED_ERROR, errors)
    for item in listed:
        item["count"].lies_between(
            1, len(with_error(scene, failed, item["error"], item["service"]))
        )
    rest = len(failed) - sum(item["count"].value for item in listed)
    if more:
        more.lies_between(rest / listed[-1]["count"].value, rest)
    require(bool(rest) == bool(more), f"{len(failed)} requests failed")


@reads("clients saw {errors}[ and {more:count} more]")
def errors_seen(scene, errors, more):
    seen = Counter(piece.last["error"] for piece in scene.run.pieces("requests") if piece.failed)
    listed = items(_COUNTED_ERROR, errors)
    for item in listed:
        item["count"].equals(seen[item["error"]])
    if more:
        more.equals(len(seen) - len(listed))


@reads(
    "of the {work} in flight at the end, [{late:count} failed after the run][ and ]"
    "[{stuck:count} never finished], which makes {total:count} failed {noun:work}"
)
def unfinished_failures(scene, late, stuck, total, noun):
    tally = scene.tally
    if late:
        late.equals(tally.count("fails_late"))
    if stuck:
        stuck.lies_between(*tally.lost)
    total.equals(tally.failures + (stuck.value if stuck else 0))


@reads("[the ]{work} stopped finishing at {since:time}")
def standstill(scene, since):
    tally = scene.tally
    last_end = tally["end"][~tally["open"]].max(initial=0)
    waiting = tally["start"][tally["open"]]
    require(len(waiting), "no work was open")
    # It begins with the last end, or else with the first piece that found the system idle.
    later = waiting[waiting >= last_end]
    since.equals_that_of([last_end, *later[:1], waiting[0]], lambda time: max(time, last_end))


@reads("the run ended with an open breaker ({name})")
def open_breaker(scene, name):
    changes = scene.run.rows("circuit_breaker.state_change", service_id=name)
    require(changes and changes[-1]["to"] == "open", "it was not open")


@reads("the run ended with {names} down")
def services_down(scene, names):
    for name in names.split(", "):
        rows = scene.run.rows(
            "service.started", "service.restarted", "service.stopped", service=name
        )
        require(rows[-1]["event"] == "service.stopped", f"{name} was up")


@reads("the queue {name} gave up on {count} message[s]")
def given_up(scene, name, count):
    count.equals(len(scene.run.rows("queue.dead_lettered", "queue.dropped", service_id=name)))


@reads(
    "{name} {loss} {count} message[s] <at|from> {first:time}[ to {last:time}] ({reasons})",
)
def lost_messages(scene, name, loss, count, **fields):
    rows = scene.run.rows(f"queue.{loss.replace('-', '_')}", service_id=name)
    count.equals(len(rows))
    fields["first"].equals(rows[0]["time"])
    (fields["last"] or fields["first"]).equals(rows[-1]["time"])
    for row in rows:
        require(row["reason"].replace("_", " ") in fields["reasons"], "a reason is missing")


@reads("{count} went back in a redrive")
def redriven(scene, count):
    count.equals(len(scene.run.rows("queue.redriven")))


@reads("the run missed {count} objective[s] ({objectives}[ and {more:count} more])")
def missed_objectives(scene, count, objectives, more):
    listed = items(OBJECTIVE, objectives)
    count.lies_between(len(listed), len(scene.objectives) if more else len(listed))
    if more:
        more.equals(count.value - len(listed))
    for objective in listed:
        require(success_for(scene, **objective)[0] < LIMIT, f"{objective} was met")


def success_for(scene, client, limit, start, end):
    """Return the range of the success by which an objective is judged."""
    limit.equals(LIMIT)
    period = start and (start.value, end.value)
    require(period in scene.objectives, "there is no such objective")
    tally = Tally.of(scene.run, "requests", client)
    return (tally.begun(*period) if period else tally).success


def shared_loads(run):
    """Yield the ids of two requests if the first joined a load that failed for both at once."""
    misses = {(row["service_id"], row["correlation_id"]): row for row in run.rows("cache.miss")}
    loads = defaultdict(list)
    for end in run.rows("cache.loaded"):
        request = end["correlation_id"]
        if end["error"] and (miss := misses.get((end["service_id"], request))):
            load = end["service_id"], miss["key"], end["time"], end["error"]
            loads[load].append((request, miss["joined"]))
    for calls in loads.values():
        yield from ((one, other) for one, has_joined in calls if has_joined for other, _ in calls)


def with_error(scene, failed, error, service):
    """Return the failed work in whose events an error occurs, and a service if one is named."""
    if "client" not in failed[0].first:  # only a request has calls within it
        return [piece for piece in failed if error in {*map(piece.last.get, ("error", "reason"))}]
    words = defaultdict(set)
    for row in scene.run.rows(*scene.run.counts):
        fields = ("error", "final_error", "service", "service_id", "pool_id", "session_id")
        words[row["correlation_id"]].update(map(row.get, fields))
    for joiner, loader in shared_loads(scene.run):
        words[joiner] |= words[loader]
    if error == "TimedOut" and scene.services.get(service, {}).get("abandoned") == "served":
        service = None  # no event shows an abandoned call that is still in its queue
    ends = (name for name in scene.run.counts if re.search(r"coordination\.(peer_)?failed", name))
    ends_of_sessions = {(row["time"], row["error"]) for row in scene.run.rows(*ends)}
    return [
        piece
        for piece in failed
        if {error, service or error} <= words[piece.first["correlation_id"]]
        or (piece.last["time"], error) in ends_of_sessions
    ]
