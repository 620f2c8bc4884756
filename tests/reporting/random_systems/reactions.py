"""Checks the counts of how retries, hedges, queues, breakers and fallbacks reacted."""

from __future__ import annotations

from collections import defaultdict

from tests.verdicts.sentences.figures import require
from tests.verdicts.tally import EXACT

ATTEMPTS = {
    "retries": ("retry.attempt_start", "retry.attempt_success", "retry.attempt_failure"),
    "hedged calls": ("hedge.started", "hedge.won", "hedge.failed", "hedge.cancelled"),
}
"""The event by which an attempt begins, and those by which it ends."""

AT_SERVERS = ("backend.served", "backend.rejected", "backend.abandoned", "server.called")


def check_reaction(reaction, period, run, usual) -> None:
    """Check how often some services reacted in a period of both runs, and to what effect."""
    now, before = (
        [
            row
            for row in _rows(events, reaction.word)
            if period[0] <= row["time"] <= period[1] and row["service_id"] in reaction.services
        ]
        for events in (run, usual)
    )
    counts = len(now), len(before)
    require((reaction.times, reaction.usual) == counts, f"the counts are {counts}")
    if reaction.effective is None:
        return
    least = most = len(now)  # the fallbacks of these systems return a value, which cannot fail
    if reaction.word in ATTEMPTS:
        fates = _fates(run, now, ATTEMPTS[reaction.word][1:])
        least, most = sum(fates["reached"]), len(now) - sum(fates["refused"])
    require(least <= reaction.effective <= most, f"{least} to {most} were effective")


def _rows(run, word):
    if word in ATTEMPTS:
        return [row for row in run.rows(ATTEMPTS[word][0]) if row["attempt"] > 1]
    return {
        "redeliveries": [row for row in run.rows("queue.redelivered") if row["deliveries"]],
        "openings": run.rows("circuit_breaker.state_change", to="open"),
        "fallbacks": run.rows("fallback.used"),
    }[word]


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
