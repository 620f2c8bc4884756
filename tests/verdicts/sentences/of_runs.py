"""Checks of the sentences on a run as a whole: its figures, its errors and its other trouble."""

from __future__ import annotations

import math
import re
from collections import Counter, defaultdict
from itertools import product

import numpy as np

from tests.verdicts.oracle import EVENTS, LIMIT
from tests.verdicts.sentences.episodes import names_in
from tests.verdicts.sentences.figures import UntrueError, require
from tests.verdicts.sentences.reader import TYPES, Work, items, list_of, reads
from tests.verdicts.sentences.tally import EXACT, Tally

_ERROR = "{error:name}[ at {service:name}]"
_COUNTED_ERROR = _ERROR + " ({count})"
OBJECTIVE = "success of {client:name} at least {limit:share}[ from {start:time} until {end:time}]"
TYPES |= {"errors": list_of(_COUNTED_ERROR), "objectives": list_of(OBJECTIVE)}

_LATENCIES = "[, with p50 {p50:duration} and p99 {p99:duration}]"

# -- Figures ---------------------------------------------------------------------------------------


@reads("{share} of {total:count} {work} succeeded" + _LATENCIES)
def successes(scene, share, total, p50, p99):
    tally = scene.tally
    total.equals(tally.ended)
    share.equals(tally.count("ok") / tally.ended)
    _check_latencies(tally, p50, p99)


@reads(
    "of {total:count} {work}, {waiting:count} had not ended and {ok:count} succeeded" + _LATENCIES
)
def successes_and_open_work(scene, *, total, waiting, ok, p50, p99):
    tally = scene.tally
    total.equals(len(tally))
    waiting.equals(tally.count("open"))
    ok.equals(tally.count("ok"))
    _check_latencies(tally, p50, p99)


@reads("no {work} ended in this recording")
def nothing_ended(scene):
    require(not scene.tally.ended, "some did")


@reads(
    "the slowest period was {start:time} to {end:time}, when <a|an> {work} took {mean:duration} "
    "on average instead of {usual:duration}[ (one of {peaks:count} such peaks)]"
)
def slowest_period(scene, *, start, end, mean, usual, peaks):
    until, ok = scene.run.until, scene.tally.where(scene.tally["ok"])
    start.lies_between(0, end.value)
    end.lies_between(start.value, until)
    is_inside = (ok["end"] >= start.value) & ((ok["end"] < end.value) | (end.value == until))
    mean.equals(ok.where(is_inside).mean_wait)
    usual.equals(ok.where(~is_inside).mean_wait)
    # The text does not state the width of the windows, but the period consists of whole ones.
    widths = [
        width
        for width in range(1, 61)
        if not start.value % width and width <= end.value - start.value
    ]
    counts = {_peaks(ok, width, until) for width in [*widths, 2.5]}
    require((peaks.value if peaks else 1) in counts, f"there are {counts} peaks")
    if peaks:
        peaks.lies_between(min(counts), max(counts))


_RISE = " rose[ steadily] from about {first:duration} to {last:duration}"


@reads("the <latency|duration> of {work}" + _RISE, last=True)
def rise(scene, first, last):
    """Each figure is a typical duration of the first or the last sixth of the successes."""
    tally = Tally.of(scene.usual if scene.is_of_repeat else scene.run, *scene.work)
    ok = tally.where(tally["ok"])

    def check(meets):
        rest = ok.where(~meets)
        durations = rest["wait"][np.argsort(rest["end"])]
        sixth = len(durations) // 6
        require(sixth, "there is too little work")
        first.lies_between(*np.quantile(durations[:sixth], [0.25, 0.8]))
        last.lies_between(*np.quantile(durations[-sixth:], [0.25, 0.8]))

    _any_fits(check, _ways_to_meet_episodes(scene, ok, by="end"))
    require(last.value > first.value, "that is no rise")


@reads("latency[ of {client:name}]" + _RISE, last=True)
def rise_for_requests(scene, client, first, last):
    scene.work = Work("requests", client)
    rise(scene, first, last)


# -- Failures --------------------------------------------------------------------------------------

_FAILURES = (
    "{share} of {total:count} {work} failed, <from {first:time} to {last:time}|at {moment:time}>"
    "[ ({burst:count} of the {failed:count} <from {since:time} to {till:time}|at {instant:time}>)]"
    "[, most often with " + _ERROR + "]"
)


@reads(_FAILURES)
def failures(scene, **figures):
    _check_failures(scene, scene.tally, **figures)


@reads("right after {named}, " + _FAILURES, last=True)
def failures_right_after(scene, named, **figures):
    def check(episode):
        tally = episode.work_right_after(scene.work)
        _check_failures(scene, tally, **figures)
        episode.aftermath[scene.work] = tally["start"]

    names = names_in(named)
    _any_fits(check, (e for e in scene.episodes if {(f.kind, f.target) for f in e.faults} == names))


@reads("at other times, " + _FAILURES, last=True)
def failures_at_other_times(scene, **figures):
    """Some choice of the episodes must fit, each up to an end that is rounded as it was stated."""
    tally = scene.tally
    for episode in scene.episodes:
        for work, starts in episode.aftermath.items():
            if work == scene.work or None in {work.group, scene.work.group}:
                tally = tally.where(~np.isin(tally["start"], starts))
    _any_fits(
        lambda rest: _check_failures(scene, rest, **figures),
        (tally.where(~meets) for meets in _ways_to_meet_episodes(scene, tally, by="start")),
    )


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


@reads("even without faults")
def repeat_follows(scene):
    require(scene.usual, "the run was not repeated")
    scene.is_of_repeat = True


@reads("{share} of the {work} failed")
def failures_of_the_repeat(scene, share):
    require(scene.is_of_repeat, "the clause does not say of which run it speaks")
    share.lies_between(*Tally.of(scene.usual, *scene.work).share("failed"))


@reads("{count} {work} never ended")
def losses_of_the_repeat(scene, count):
    require(scene.is_of_repeat, "the clause does not say of which run it speaks")
    count.lies_between(*Tally.of(scene.usual, *scene.work).lost)


# -- Work that is left at the end ------------------------------------------------------------------


@reads("[the ]{work} stood still from {since:time}")
def standstill(scene, since):
    tally = scene.tally
    last_end = tally["end"][~tally["open"]].max(initial=0)
    waiting = tally["start"][tally["open"]]
    require(len(waiting), "no work was open")
    # It begins with the last end, or else with the first piece that found the system idle.
    later = waiting[waiting >= last_end]
    since.equals_that_of([last_end, *later[:1], waiting[0]], lambda time: max(time, last_end))


@reads("the {work}, {others:names} stood still from {since:time}")
def standstill_of_several_streams(scene, others, since):
    groups = [scene.work.group, *others.split(", ")]
    tallies = [Tally.of(scene.run, scene.work.kind, group) for group in groups]
    require(all(tally.count("open") for tally in tallies), "not all of them had open work")
    last_end = max(tally["end"][~tally["open"]].max(initial=0) for tally in tallies)
    starts = np.concatenate([tally["start"][tally["open"]] for tally in tallies])
    since.equals_that_of([*starts], lambda time: max(time, last_end))


@reads("{count} of {total:count} {work} never ended (the oldest waited {age:duration})")
def never_ended(scene, count, total, age):
    tally = scene.tally
    count.lies_between(*tally.lost)
    total.equals(tally.ended + count.value)
    age.equals(tally["wait"][tally["open"]].max(initial=0))


@reads(
    "{count} of {total:count} {work} were held up beyond the end of the run "
    "(the slowest took {longest:duration})"
)
def held_up_beyond_the_end(scene, count, total, longest):
    tally = scene.tally
    count.lies_between(1, tally.count("open"))
    total.equals(tally.ended + count.value)
    ages = np.sort(tally["wait"][tally["open"]])
    longest.lies_between(ages[int(count.value) - 1], ages[-1] + 1.2 * scene.run.until)


@reads("{count} {work} take too long for this run to judge")
def longer_than_the_run(scene, count):
    count.lies_between(1, scene.tally.count("open"))


@reads("the run ended with a backlog: {waiting:count} of {total:count} {work} still waited")
def backlog_of_a_queue(scene, waiting, total):
    queue, run = scene.work.group, scene.run
    handled = run.rows("queue.delivered", "queue.acknowledged", "queue.rejected", service_id=queue)
    last_events = {row["message_id"]: row["event"] for row in handled}
    in_hand = sum(event == "queue.delivered" for event in last_events.values())
    left = scene.tally.count("open")
    again = len(run.rows("queue.redelivered", service_id=queue))
    waiting.lies_between(left - in_hand - again, left)
    total.lies_between(len(scene.tally), len(scene.tally) + again)


# -- What components state -------------------------------------------------------------------------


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
    if period:  # it has the work that ended in it, and the open work that began in it
        times = np.where(tally["open"], tally["start"], tally["end"])
        tally = tally.where((times >= period[0] - EXACT) & (times < period[1] - EXACT))
    return tally.share("ok")


def with_error(scene, failed, error, service):
    """Return the failed work in whose events an error occurs, and a service if one is named."""
    if "client" not in failed[0].first:  # only a request has calls within it
        return [piece for piece in failed if error in {*map(piece.last.get, ("error", "reason"))}]
    words = defaultdict(set)
    for row in scene.run.rows(*scene.run.counts):
        fields = ("error", "final_error", "service_id", "pool_id", "session_id")
        words[row["correlation_id"]].update(map(row.get, fields))
    ends = (name for name in scene.run.counts if re.search(r"coordination\.(peer_)?failed", name))
    ends_of_sessions = {(row["time"], row["error"]) for row in scene.run.rows(*ends)}
    return [
        piece
        for piece in failed
        if {error, service or error} <= words[piece.first["correlation_id"]]
        or (piece.last["time"], error) in ends_of_sessions
    ]


def _check_latencies(tally, p50, p99):
    require(bool(p50) == bool(tally.count("ok")), "the latencies are left out")
    if p50:
        p50.equals(tally.quantile(0.5))
        p99.equals(tally.quantile(0.99))


def _check_failures(scene, tally, *, share, total, first, last, moment, error, service, **burst):
    times = np.sort(tally["end"][tally["failed"]])
    require(len(times), "nothing failed")
    total.equals(tally.ended)
    share.equals(len(times) / tally.ended)
    (first or moment).equals(times[0])
    (last or moment).equals(times[-1])
    _check_burst(times, **burst)
    if error:
        ends = set(times)
        failed = [piece for piece in scene.run.pieces(*scene.work) if piece.end in ends]
        failed = [piece for piece in failed if piece.failed]
        kinds = len(Counter(piece.last.get("error") for piece in failed))
        count = len(with_error(scene, failed, error, service))
        require(count >= len(failed) / (kinds + 2), f"only {count} failures had that error")


def _check_burst(times, *, burst, failed, since, till, instant):
    if burst:
        failed.equals(len(times))
        start, end = since or instant, till or instant
        start.equals_that_of([*times], float)
        end.equals_that_of([*times], float)
        surely = ((times > start.high) & (times < end.low)).sum()
        burst.lies_between(surely, ((times >= start.low) & (times <= end.high)).sum())


def _ways_to_meet_episodes(scene, tally, by):
    """Yield which work was in a harmful episode, for each reading that the text allows."""
    choices = []
    for episode in {episode.start: episode for episode in scene.episodes}.values():
        ways = [[], [(episode.start, episode.until)]]
        ways += [[(fault.start, fault.end or scene.run.until) for fault in episode.faults]]
        for time in episode.recoveries[-1:]:
            starts = np.concatenate([t["start"] for t in _all_work(scene)])
            ends = {episode.last_change, *starts[(starts >= time.low) & (starts <= time.high)]}
            ways += [[(episode.start, end)] for end in ends]
        choices.append(ways)
    for choice in product(*choices):
        spans = [span for way in choice for span in way]
        meets = [(tally["end"] >= start) & (tally[by] < end - EXACT) for start, end in spans]
        yield np.any([np.zeros(len(tally), bool), *meets], axis=0)


def _all_work(scene):
    return [Tally.of(run, kind) for run in (scene.run, scene.usual) for kind in EVENTS]


def _any_fits(check, candidates):
    errors = []
    for candidate in candidates:
        try:
            return check(candidate)
        except UntrueError as error:
            errors.append(str(error))
    raise UntrueError(f"nothing fits: {errors[-3:]}")


def _peaks(ok, width, until):
    """Count the separate periods in which the mean duration is above half of its maximum."""
    windows = np.minimum(ok["end"], until - width / 2) // width
    means = {window: ok["wait"][windows == window] for window in np.unique(windows)}
    highest = max((waits.mean() for waits in means.values() if len(waits) >= 5), default=math.inf)
    half = (highest + np.median([waits.mean() for waits in means.values()])) / 2
    above = {window for window, waits in means.items() if waits.mean() > half}
    return sum(window - 1 not in above for window in above)
