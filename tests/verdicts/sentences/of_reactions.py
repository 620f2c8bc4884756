"""Checks of the sentences on how retries, hedges, queues, breakers and fallbacks reacted."""

from __future__ import annotations

from collections import defaultdict

from tests.verdicts.sentences.figures import require
from tests.verdicts.sentences.reader import TYPES, reads
from tests.verdicts.sentences.tally import EXACT

ATTEMPTS = {
    "retries": ("retry.attempt_start", "retry.attempt_success", "retry.attempt_failure"),
    "hedged calls": ("hedge.started", "hedge.won", "hedge.failed", "hedge.cancelled"),
}
"""The event by which an attempt begins, and those by which it ends."""

AT_SERVERS = ("backend.served", "backend.rejected", "backend.abandoned", "server.called")

TYPES |= {"attempts": "|".join(ATTEMPTS), "all_or_none": "all|none"}

_INSTEAD = "[ instead of {usual:count}]"


@reads("From {start:time}")
def earlier_episode(scene, start):
    scene.episodes += start.equals_that_of(scene.episodes, lambda episode: episode.start)[:1]


@reads(
    "'{name}' made {count} {attempts}"
    + _INSTEAD
    + "[, <{all_or_none} of which|of which {reached:count}> reached a server]"
)
def further_attempts(scene, *, name, count, attempts, usual, all_or_none, reached):
    begins, *ends = ATTEMPTS[attempts]

    def further(run):
        return [row for row in run.rows(begins, service_id=name) if row["attempt"] > 1]

    fewest, most = _check_counts(scene, further, count, usual)
    least = sum(_fates(scene.run, fewest, ends)["reached"])
    at_most = len(most) - sum(_fates(scene.run, most, ends)["refused"])
    if reached:
        reached.lies_between(least, at_most)
    elif all_or_none:
        said = count.value if all_or_none == "all" else 0
        require(least <= said <= at_most, f"{least} to {at_most} reached a server")


@reads("'{name}' made {count} redeliveries" + _INSTEAD)
def redeliveries(scene, name, count, usual):
    def again(run):
        return [row for row in run.rows("queue.redelivered", service_id=name) if row["deliveries"]]

    _check_counts(scene, again, count, usual)


@reads("the circuit breaker '{name}' opened <once|{count} times>" + _INSTEAD)
def openings(scene, name, count, usual):
    def opened(run):
        return run.rows("circuit_breaker.state_change", service_id=name, to="open")

    fewest, most = _check_counts(scene, opened, count, usual)
    require(count or len(fewest) <= 1 <= len(most), f"it opened {len(most)} times")


@reads("the fallback '{name}' stood in for {count} failed call[s]" + _INSTEAD)
def fallbacks(scene, name, count, usual):
    """The fallbacks of these systems return a value, which cannot fail."""
    _check_counts(scene, lambda run: run.rows("fallback.used", service_id=name), count, usual)


@reads(
    "the fallback '{name}' got {count} failed call[s]"
    + _INSTEAD
    + ", and some of their requests failed all the same"
)
def doubtful_fallbacks(scene, name, count, usual):
    _, uses = _check_counts(
        scene, lambda run: run.rows("fallback.used", service_id=name), count, usual
    )
    ends = scene.run.rows("request.finished")
    failed = {row["correlation_id"] for row in ends if row["outcome"] != "ok"}
    require(any(row["correlation_id"] in failed for row in uses), "none of their requests failed")


def _check_counts(scene, rows_of, count, usual):
    """Check the counts of both runs; return the rows up to the earliest and the latest end."""
    episode = scene.episode
    ends = [episode.until] * 2
    if episode.recoveries and not episode.is_open:
        ends = [episode.recoveries[-1].low, episode.recoveries[-1].high]
        ends[0] = max(ends[0], episode.last_change)
    elif episode.ends_with_faults and not episode.is_open:
        ends = [episode.last_change] * 2
    now, before = (
        [[row for row in rows_of(run) if episode.start <= row["time"] <= end] for end in ends]
        for run in (scene.run, episode.usual)
    )
    if count:
        count.lies_between(*map(len, now))
    if usual:
        usual.lies_between(*map(len, before))
    require(usual or not before[0], f"the repeat has {len(before[0])}")
    return now


def _fates(run, attempts, ends):
    """Return for each attempt whether it surely reached a server, and whether it surely did not."""
    arrivals = defaultdict(list)
    for row in run.rows(*AT_SERVERS):
        arrivals[row["correlation_id"]].append(row["time"] - row.get("duration", 0))
    last_rows = defaultdict(list)
    for row in run.rows(*ends):
        last_rows[row["correlation_id"], row["attempt"]].append(row)

    fates = {"reached": [], "refused": []}
    for attempt in attempts:
        request, start = attempt["correlation_id"], attempt["time"]
        later = last_rows[request, attempt["attempt"]]
        end = next((row for row in later if row["sequence"] > attempt["sequence"]), None)
        times = [time - start for time in arrivals[request] if time > start - EXACT]
        # A server may keep a call without an event, but not one that is answered at once.
        is_instant = end is not None and end["time"] == start
        fates["reached"].append(any(delay < EXACT for delay in times))
        fates["refused"].append(is_instant and not fates["reached"][-1])
    return fates
