"""Checks of the sentences on faults: which they were, what they did, and how that ended."""

from __future__ import annotations

import math

import numpy as np

from tests.verdicts.sentences.episodes import Episode, faults_named
from tests.verdicts.sentences.figures import equals_or_is_omitted, require
from tests.verdicts.sentences.reader import TYPES, Work, reads
from tests.verdicts.sentences.tally import Tally

FEW = 8
"""A recovery is judged by this many pieces of work before it, and after it."""

TYPES |= {"fate": "failed|never ended", "others": "others"}

# -- Which faults ----------------------------------------------------------------------------------


@reads("because of {faults}", "{faults}")
def episode(scene, faults):
    own = faults_named(faults, scene.run)
    later = [fault.start for fault in scene.run.faults if fault.start > max(f.start for f in own)]
    cutoff = min(later, default=math.inf)
    if scene.is_of_additions:
        # Another fault of the same kind may lie within its times, and has a sentence of its own.
        plans = {(fault.kind, fault.target): fault.plan for fault in reversed(own)}
        own = [fault for fault in own if fault.plan in plans.values()]
        scene.episodes.append(Episode(scene.run, scene.without(own), own, math.inf))
    else:
        scene.episodes.append(Episode(scene.run, scene.usual, own, cutoff))


@reads("<during|after> {faults}")
def observed_episode(scene, faults):
    """These words say that the run was not repeated, so it is compared with its own past."""
    scene.usual = None
    episode(scene, faults)


@reads("What each fault added to the others")
def additions_follow(scene):
    require(len({fault.plan for fault in scene.run.faults}) > 1, "there is only one fault")
    scene.is_of_additions = True


@reads("with {faults}")
def addition(scene, faults):
    require(scene.is_of_additions, "the heading is missing")
    episode(scene, faults)


@reads("{count} more: The report's findings list them")
def further_episodes(scene, count):
    named = {fault for episode in scene.episodes for fault in episode.faults}
    count.lies_between(1, len(set(scene.run.faults) - named))


@reads("No fault was injected[ in this run]")
def no_fault(scene):
    require(not scene.run.faults, "a fault was injected")


@reads(
    "The run was repeated once, with the same seed and without any fault. "
    'Figures after "instead of" are those of that repeat'
)
def basis(scene):
    require(scene.usual and not scene.usual.faults, "there is no such repeat")


# -- What they did ---------------------------------------------------------------------------------

_INSTEAD = "[ instead of {usual:count}]"
_WHEN = "<in that time|from {start:time} to {end:time}>"


@reads("{count} of {total:count} {work} {fate}[ ({share} instead of {earlier:share} before)]")
def losses_of_all(scene, *, count, total, fate, share, earlier):
    """Without a repeat, all work is that which met the faults; with one, that of the run."""
    if scene.usual:
        every, before = scene.tally, Tally.of(scene.episode.usual, *scene.work)
        require(not before.count("failed") + before.lost[0], "the repeat lost work, too")
    else:
        (_, _, every, before), *_ = scene.episode.periods(scene.work)
        require(fate != "failed" or bool(share) == before["failed"].any(), "was it so before?")
    _check_losses(every, fate, count, total)
    if scene.usual:  # the faults are blamed for all of them
        further_losses(scene, count, fate, usual=None)
    if share:
        share.equals(count.value / total.value)
        earlier.lies_between(*before.share("failed"))


@reads("{count} of the {total:count} {work} " + _WHEN + " {fate}" + _INSTEAD)
def losses_of_a_period(scene, *, count, total, start, end, fate, usual):
    episode = scene.episode
    if start:
        start.equals(episode.start)
        end.lies_between(episode.last_change, episode.until)
        episode.keep_ending(scene.work, end.low, end.high)
    else:  # a recovery within the rounding of the faults' end counts as that time
        faults_end = episode.until if episode.is_open else episode.last_change
        rounding = 0.5 if faults_end >= 100 else 0.05
        episode.keep_ending(scene.work, faults_end - rounding, faults_end + rounding)
    episode.keep(scene.work, lambda period: _check_losses(period.now, fate, count, total))
    further_losses(scene, count, fate, usual)


@reads("{count} {fate}" + _INSTEAD)
def further_losses(scene, count, fate, usual):
    def check(period):
        _check_losses(period.now, fate, count)
        if usual:
            _check_losses(period.usual, fate, usual)
        else:
            left_out = period.usual.count("failed" if fate == "failed" else "surely_lost")
            equals_or_is_omitted(usual, left_out)

    scene.episode.keep(scene.work, check)


@reads(
    "<{work}|{others}> took {mean:duration} on average instead of {usual:duration}[ before]",
)
def mean_wait(scene, others, mean, usual):
    def check(period):
        mean.equals(_waiting(period.now, others).mean_wait)
        usual.equals(period.usual.mean_wait)

    scene.episode.keep(scene.work, check)


@reads("<{work}|{others}> took up to {longest:duration}[ instead of {usual:duration}][ before]")
def longest_wait(scene, others, longest, usual):
    def check(period):
        longest.equals(_waiting(period.now, others).longest_wait)
        if usual:
            usual.equals(period.usual.longest_wait)
        else:
            require(not len(period.usual.waits), "the usual wait is left out")

    scene.episode.keep(scene.work, check)


@reads("{count} were still waiting at the end")
def still_waiting(scene, count):
    scene.episode.keep(scene.work, lambda period: count.equals(period.now.count("open")))


@reads("{count} fewer[ {work}] began")
def fewer_began(scene, count):
    scene.episode.keep(scene.work, lambda period: count.equals(len(period.usual) - len(period.now)))


@reads("some {work} were held up")
def held_up(scene):
    now, usual = scene.episode.tallies(scene.work)
    ends = [*(fault.end for fault in scene.episode.faults if fault.end), math.inf]
    # Other work may have fared better, since one fault can shield it from another.
    _, own, other = np.intersect1d(now["start"], usual["start"], return_indices=True)
    is_delayed = usual["ok"][other] & (now["wait"][own] > 2 * usual["wait"][other])
    is_worse = any(_is_worse(now.begun(0, end), usual.begun(0, end)) for end in ends)
    require(is_worse or is_delayed.sum() >= 3, "none was")


@reads("{work} failed at other times, but no more often")
def shifted_failures(scene):
    def check(period):
        now, usual = (set(tally["start"][tally["failed"]]) for tally in (period.now, period.usual))
        require(now - usual, "nothing failed that did not fail anyway")
        require(period.now.count("failed") <= period.usual.count("failed"), "more failed")

    scene.episode.keep(scene.work, check)


@reads("no {work} were under way")
def nothing_under_way(scene):
    scene.episode.keep(scene.work, lambda period: require(not len(period.now), "some were"))


@reads("{work} took about as long as before, and none failed")
def as_before(scene):
    (_, _, now, usual), *_ = scene.episode.periods(scene.work)
    require(not now.count("failed"), f"{now.count('failed')} failed")
    is_alike = abs(now.mean_wait - usual.mean_wait) <= 0.1 * usual.mean_wait + 1e-9
    require(is_alike, f"they took {now.mean_wait} s instead of {usual.mean_wait} s")


# -- No harm ---------------------------------------------------------------------------------------


@reads("<did|added> no clear harm", "there was no clear harm")
def no_clear_harm(scene):
    for work in scene.streams:
        now, usual = scene.episode.tallies(work)
        extra = _bad(now, usual).sum() - _bad(usual, usual).sum()
        noise = math.sqrt(2 * _bad(usual, usual).sum())
        require(extra < 2 * FEW + 6 * noise, f"{extra} more of {work} failed or were very slow")


@reads("<had|added|there was> a measurable effect, but none that counts as harm")
def effect_without_harm(scene):
    no_clear_harm(scene)
    tallies = [scene.episode.tallies(work) for work in scene.streams]
    require(any(not np.array_equal(now.rows, usual.rows) for now, usual in tallies), "it had none")


@reads("did not show, because", "a fallback hid the failures")
def hidden_by_a_fallback(scene):
    episode = scene.episode
    no_clear_harm(scene)
    episode.ends_with_faults = True
    uses = [row["time"] for row in scene.run.rows("fallback.used")]
    require(any(episode.start <= time <= episode.until for time in uses), "no fallback was used")


@reads("had no effect on {works}", "there was no effect", "added nothing")
def no_effect(scene, works=None):
    for work in works or scene.streams:
        now, usual = scene.episode.tallies(work)
        is_same = len(now) == len(usual) and all(
            np.allclose(now[column], usual[column], rtol=0, atol=1e-7)
            for column in ("start", "wait", "failed")
        )
        require(is_same, f"{work} differs from the repeat")


@reads("had next to no effect on {works}", "there was next to no effect", "added next to nothing")
def next_to_no_effect(scene, works=None):
    episode = scene.episode
    end = episode.until if episode.is_open else episode.last_change
    no_clear_harm(scene)
    for work in works or scene.streams:
        now, usual = (tally.begun(0, end) for tally in episode.tallies(Work(work.kind)))
        is_as_much = math.isclose(len(now), len(usual), rel_tol=0.05)
        is_alike = is_as_much and now.count("failed") == usual.count("failed")
        is_as_fast = not abs(now.mean_wait - usual.mean_wait) > 0.05 * usual.mean_wait
        require(is_alike and is_as_fast, f"{work} differs from the repeat")


@reads("struck nothing, and so had no effect", "nothing was struck")
def struck_nothing(scene):
    no_effect(scene)
    strikes = scene.run.rows("fault.struck")
    for fault in scene.episode.faults:
        own = [row["time"] for row in strikes if row["kind"] == fault.kind]
        require(not any(fault.start <= time <= (fault.end or math.inf) for time in own), "it did")


@reads("It slows an agent only in think()")
def hint_on_slow_agents(scene):
    require({fault.kind for fault in scene.episode.faults} == {"slow_down"}, "it is no slowdown")
    agents = {row["agent_id"] for row in scene.run.rows("mabeam.agent.registered")}
    require(agents & {fault.target for fault in scene.episode.faults}, "it is on no agent")


# -- How it ended ----------------------------------------------------------------------------------


@reads("{works} <recovered at|had recovered by|at|by> {time}")
def recovery(scene, works, time):
    episode = scene.episode
    time.lies_between(episode.last_change, episode.until)
    episode.recoveries.append(time)
    for work in works:
        episode.keep_ending(work, time.low, time.high)
        now, usual = episode.tallies(work)
        # Work that was only just under way when the next episode began may be a victim of that.
        is_young = (now["end"] > episode.cutoff) & (now["start"] > time.low)
        lost = now.where(~(is_young & (now["wait"] <= usual.longest_wait))).lost[0]
        require(not lost or usual.lost[1], f"{lost} of {work} never ended")
        _check_is_over(now, usual, time)
        if time.low > episode.last_change:
            has_lasted = _has_lasted(now, usual, episode.last_change, time)
            require(has_lasted, f"{work} was as usual well before {time}")


@reads("although a fault was still on")
def despite_a_fault(scene):
    require(scene.episode.is_open, "all faults had ended")


@reads("{works} did not recover")
def no_recovery(scene, works):
    episode = scene.episode
    for work in works:
        episode.keep_ending(work, episode.until, math.inf)
        now, usual = episode.tallies(work)
        halfway = (episode.last_change + episode.until) / 2
        rests = [
            (now.begun(since, math.inf), usual.begun(since, math.inf))
            for since in (episode.last_change, halfway)
        ]
        has_higher_median = all(own.quantile(0.5) > 1.05 * ref.quantile(0.5) for own, ref in rests)
        is_worse = has_higher_median or any(_is_worse(*rest) for rest in rests)
        require(is_worse or now.lost[1], f"{work} is as in the repeat after the faults")


@reads("some {works} were lost for good, but later ones were served as usual from {time} on")
def recovery_of_the_rest(scene, works, time):
    episode = scene.episode
    time.lies_between(episode.last_change, episode.until)
    for work in works:
        now, usual = episode.tallies(work)
        require(now.lost[1], f"all of {work} ended")
        require(not now.begun(time.high, math.inf).lost[0], "later work was lost, too")
        _check_is_over(now, usual, time)
    if time.low > episode.last_change:
        since = episode.last_change
        has_lasted = any(_has_lasted(*episode.tallies(work), since, time) for work in works)
        require(has_lasted, f"the work was as usual well before {time}")


@reads("some {works} were lost for good, but the others were served as usual")
def others_served(scene, works):
    for work in works:
        now, usual = scene.episode.tallies(work)
        require(now.lost[1], f"all of {work} ended")
        others = now.where(~now["open"])
        extra = _bad(others, usual).sum() - _bad(usual, usual).sum()
        require(len(others) and extra < 0.2 * len(others), f"{extra} more failed or were very slow")


@reads("this kept recurring until the run ended")
def recurring(scene):
    starts = sorted({fault.start for fault in scene.episode.faults})
    is_due = len(starts) > 2 and scene.run.until - starts[-1] < 2 * (starts[-1] - starts[-2])
    require(is_due, "the faults had stopped")


@reads("too little work follows to show whether {works} recover")
def recovery_in_doubt(scene, works):
    episode = scene.episode
    for work in works:
        episode.keep_ending(work, episode.until, math.inf)
    halfway = (episode.last_change + episode.until) / 2
    # A fault that is still on may harm a little at any time, which a part of the run can miss.
    starts = [halfway, *([(episode.last_change + halfway) / 2] if episode.is_open else [])]
    rests = [
        [tally.begun(start, math.inf) for tally in episode.tallies(work)]
        for work in works
        for start in starts
    ]
    is_open = any(len(now) < 4 * FEW or _is_worse(now, usual) for now, usual in rests)
    require(is_open, "much work follows, and it is served as usual")


def _check_losses(tally, fate, count, total=None):
    if fate == "failed":
        count.equals(tally.count("failed"))
    else:
        count.lies_between(*tally.lost)
    if total and fate == "failed":
        total.lies_between(*tally.judged)
    elif total:
        total.equals(tally.ended + count.value)


def _waiting(tally, others):
    """Return the work of a clause on waits; "others" are not those that may yet time out."""
    if not others:
        return tally
    slowest_failure = tally["wait"][tally["failed"]].max(initial=0)
    return tally.where(~tally["open"] | (tally["wait"] > slowest_failure))


def _bad(tally, usual):
    """Return whether each piece failed, or took far longer than any that is usual."""
    return tally["failed"] | (tally["wait"] > 1.5 * usual["wait"].max(initial=0) + 0.01)


def _is_worse(now, usual):
    is_slower = len(now.waits) and not now.mean_wait <= 1.05 * usual.mean_wait
    return now.count("failed") > usual.count("failed") or len(now) < len(usual) or is_slower


def _check_is_over(now, usual, time):
    """Reject a time of recovery that is too early: the work right after it is still bad."""
    bad, usually = (_bad(t.begun(time.high, math.inf), usual)[:FEW] for t in (now, usual))
    require(bad.sum() < usually.sum() + 0.75 * FEW, f"{bad.sum()} of the next {FEW} pieces are bad")
    is_seldom_bad = _bad(usual, usual).sum() < 0.03 * len(usual)
    require(not is_seldom_bad or bad[:3].sum() < 3, "the next 3 pieces are bad")


def _has_lasted(now, usual, since, time):
    """Return whether work was still worse in the second half of the wait for a recovery."""
    last_few = now.begun(0, time.low)["start"][-FEW:]
    start = min([(since + time.low) / 2, *last_few[:1]])
    return any(
        _is_worse(now.begun(first, end), usual.begun(first, end))
        for first in (start, max(start, since))  # work that began before may have fared better
        for end in (time.low, time.high)
    )
