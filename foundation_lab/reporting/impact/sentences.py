"""The sentences on an episode: what its faults did, and whether the work recovered.

Each clause is about one stream. Its figures are those of the work that was under way between the
first fault and the recovery which is stated for that stream.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.replays.reactions import FALLBACKS, OPENINGS, is_clearly_more
from foundation_lab.analytics.replays.rule import DEVIATIONS, TOLERANCE, is_much_slower
from foundation_lab.formatting import count_text, duration_text, joined, share_text
from foundation_lab.reporting.impact.faults import capitalised, named_with_times

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.replays.episodes import Effect, Episode
    from foundation_lab.analytics.replays.reactions import Reaction
    from foundation_lab.analytics.replays.recovery import Period
    from foundation_lab.clock import Clock
    from foundation_lab.summary.faults import Finding

_FAR_LONGER: Final = 3
"""The longest wait is stated if it grew by this factor. Less may be one unlucky draw."""

_LEAST_CHANGE: Final = 0.05
"""Durations that differ by less than this share are alike: nobody acts on 334 ms instead of 333."""

_STRIKING: Final = {"error_rate", "hang", "lost_request", "lost_response", "outage", "slow_down"}
"""The kinds of fault that can act only by striking a call; a crash or a load step need not."""


def statement(finding: Finding, clock: Clock) -> str:
    """Return what the faults of an episode caused, and how that ended."""
    episode = finding.episode
    faults = named_with_times(episode.faults, clock)
    if not episode.harms:
        return _harmless(finding, faults, clock)
    effects = harm(episode, clock)
    return f"Because of {faults}, {effects}. {capitalised(ending(episode, clock))}."


def observation(finding: Finding, clock: Clock) -> str:
    """Return what happened during the faults of an episode, for a run without a counterfactual."""
    episode = finding.episode
    faults = named_with_times(episode.faults, clock)
    if not episode.effects:
        return f"The run has no work on which {faults} could show."
    is_moment = all(each.start == each.end for each in episode.faults)
    return f"{'After' if is_moment else 'During'} {faults}, {observed(episode)}."


def addition(finding: Finding, clock: Clock) -> str:
    """Return what one of several faults added to the others."""
    episode = finding.episode
    fault = named_with_times(episode.faults, clock)
    if episode.harms:
        return f"With {fault}, {harm(episode, clock)}."
    added = _short_of_harm(episode) if _has_effect(episode) else f"{_nearly(episode)}nothing"
    return f"{capitalised(fault)} added {added}."


def harm(episode: Episode, clock: Clock) -> str:
    """Return a clause with the figures of each stream that was harmed, the worst first."""
    clauses = [_facts(stream, episode.period, clock) for stream in episode.harmed_streams]
    if len(clauses) == 1:  # there is room for a second figure
        return joined(clauses[0][:2], ", and ")
    return joined([each[0] for each in clauses], ", and ")


def lack_of_harm(finding: Finding) -> str:
    """Return a short clause on an episode that harmed no work."""
    if _hiding_fallback(finding):
        return "a fallback hid the failures"
    if _has_effect(finding.episode):
        return f"there was {_short_of_harm(finding.episode)}"
    if _struck_nothing(finding):
        return "nothing was struck"
    return f"there was {_nearly(finding.episode)}no effect"


def observed(episode: Episode) -> str:
    """Return a clause with the figures during some faults, beside those before the first one."""
    streams = episode.harmed_streams or episode.effects[:1]
    return joined([_observed(stream) for stream in streams], ", and ")


def ending(episode: Episode, clock: Clock) -> str:
    """Return a clause on which work did not recover, or else on when each stream had."""
    streams = episode.harmed_streams
    if episode.recovered is not None:
        return _recoveries(episode, clock)
    if collapsed := [stream for stream in streams if stream.is_collapse]:
        return f"{_subjects(collapsed)} did not recover"
    if served := [stream for stream in streams if stream.served_from is not None]:
        since = clock.text(max(stream.served_from or 0 for stream in served))
        later = f"later ones were served as usual from {since} on"
        if episode.period.is_open:
            later = "the others were served as usual"
        return f"some {_subjects(served)} were lost for good, but {later}"
    if episode.period.is_recurring:
        return "this kept recurring until the run ended"
    doubtful = [stream for stream in streams if stream.recovery.time is None]
    return f"too little work follows to show whether {_subjects(doubtful)} recover"


def reactions(finding: Finding) -> str:
    """Return a sentence on the retries, breakers and fallbacks of a harmful episode, if any."""
    clauses = reaction_clauses(finding)
    return f"{capitalised(joined(clauses, ', and '))}." if clauses else ""


def reaction_clauses(finding: Finding) -> list[str]:
    """Return a clause for each reaction to a harmful episode."""
    return [_reaction(each) for each in finding.reactions] if finding.episode.harms else []


def _recoveries(episode: Episode, clock: Clock) -> str:
    """Return a clause with the time at which each harmed stream recovered, the earliest first."""
    at_time: dict[str, list[Effect]] = {}
    for stream in sorted(episode.harmed_streams, key=lambda each: each.recovery.time or 0):
        at_time.setdefault(clock.text(stream.recovery.time or 0), []).append(stream)
    # Of several faults, a harmless one may have been the last to end.
    has_several_ends = len({*{each.plan: each.end for each in episode.faults}.values()}) > 1
    is_bound = has_several_ends and clock.text(episode.period.last_change) in at_time
    verb, preposition = ("had recovered", "by") if is_bound else ("recovered", "at")
    (first_time, first), *later = at_time.items()
    clauses = [f"{_subjects(first)} {verb} {preposition} {first_time}"]
    clauses += [f"{_subjects(streams)} {preposition} {time}" for time, streams in later]
    return joined(clauses, ", and ") + ", although a fault was still on" * episode.period.is_open


def _reaction(reaction: Reaction) -> str:
    times, effective = reaction.times, reaction.effective
    instead = f" instead of {reaction.usual:,}" if reaction.usual else ""
    if reaction.word == OPENINGS:
        how_often = "once" if times == 1 else f"{times:,} times"
        return f"{_actors(reaction, 'circuit breaker')} opened {how_often}{instead}"
    if reaction.word == FALLBACKS:
        actors, calls = _actors(reaction, "fallback"), count_text(times, "failed call")
        if effective == times:
            return f"{actors} stood in for {calls}{instead}"
        if effective is None:
            return f"{actors} got {calls}{instead}, and some of their requests failed all the same"
        return f"{actors} got {calls}{instead}, of which {times - effective:,} failed again"
    services = reaction.services
    actors = repr(services[0]) if len(services) == 1 else count_text(len(services), "service")
    made = f"{actors} made {times:,} {reaction.word}{instead}"
    if effective is None:
        return made
    share = {times: "all of which", 0: "none of which"}.get(effective, f"of which {effective:,}")
    return f"{made}, {share} reached a server"


def _actors(reaction: Reaction, noun: str) -> str:
    services = reaction.services
    return f"the {noun} {services[0]!r}" if len(services) == 1 else count_text(len(services), noun)


def _hiding_fallback(finding: Finding) -> Reaction | None:
    """Return the reaction of fallbacks, if they stood in and no more work failed than usual."""
    effects = finding.episode.effects
    fails_more = any(each.affected.is_failed.sum() > each.usual.is_failed.sum() for each in effects)
    fallbacks = (each for each in finding.reactions if each.word == FALLBACKS and each.effective)
    return None if fails_more else next(fallbacks, None)


def _harmless(finding: Finding, faults: str, clock: Clock) -> str:
    episode = finding.episode
    if fallback := _hiding_fallback(finding):
        return f"{capitalised(faults)} did not show, because {_reaction(fallback)}."
    if _has_effect(episode):
        change = _small_change(episode.effects[0], episode.period, clock)
        verb = "had" if episode.effects[0].is_clear else "did"
        return f"{capitalised(faults)} {verb} {_short_of_harm(episode)}{change}."
    if not _struck_nothing(finding):
        work = _subjects(episode.effects, " or ")
        return f"{capitalised(faults)} had {_nearly(episode)}no effect on {work}."
    slows_agent = {fault.kind for fault in episode.faults} == {"slow_down"} and finding.is_on_agent
    hint = " It slows an agent only in think()." * slows_agent
    return f"{capitalised(faults)} struck nothing, and so had no effect.{hint}"


def _short_of_harm(episode: Episode) -> str:
    """Return the words for an effect that is no harm; they agree with the column `is_clear`."""
    if episode.effects[0].is_clear:
        return "a measurable effect, but none that counts as harm"
    return "no clear harm"


def _has_effect(episode: Episode) -> bool:
    return not all(effect.is_negligible for effect in (*episode.effects, *episode.of_pairs))


def _nearly(episode: Episode) -> str:
    """Return the words before "no effect" for work that differs, but by too little to matter."""
    return "next to " * any(effect.pair.differs for effect in episode.effects)


def _struck_nothing(finding: Finding) -> bool:
    return not finding.has_struck and all(each.kind in _STRIKING for each in finding.episode.faults)


def _small_change(effect: Effect, period: Period, clock: Clock) -> str:
    """Return the end of a sentence, with a figure that differs by too little to count as harm."""
    figure = _waits(effect, effect.words)
    if effect.affected.is_failed.sum() > effect.usual.is_failed.sum():
        whole = _of_run(effect) if _has_all_losses(effect) else _of_period(effect, period, clock)
        figure = _losses(effect, "errors", whole)
    is_within_noise = not effect.is_clear or is_much_slower(effect.affected, effect.usual)
    return f": {figure}{', which may be chance' * is_within_noise}" if figure else ""


def _facts(effect: Effect, period: Period, clock: Clock) -> list[str]:
    """Return a clause for each way in which work was harmed; only the first names the work."""
    affected, usual = effect.affected, effect.usual
    overdue, failed = affected.is_overdue.sum(), affected.is_failed.sum()
    order = ["errors", "unfinished"] if failed > overdue else ["unfinished", "errors"]
    # A few early failures may stand out, although the whole period has no more than usual.
    has_more = {"errors": failed > usual.is_failed.sum(), "unfinished": True}
    losses = [measure for measure in order if measure in effect.harmed and has_more[measure]]

    further: list[str] = []
    if "wait" in effect.harmed and "unfinished" not in effect.harmed:
        further += filter(None, [_other_waits(effect) if losses else _waits(effect, effect.words)])
        left, usually_left = (int(each.is_open.sum()) for each in (affected, usual))
        has_subject = bool(losses or further)
        if has_subject and effect.recovery.is_lasting and is_clearly_more(left, usually_left):
            further.append(f"{left:,} were still waiting at the end")
    if "rate" in effect.harmed and len(affected) < len(usual):
        subject = "" if losses or further else f" {effect.words}"
        further.append(f"{len(usual) - len(affected):,} fewer{subject} began")

    # The total of the run is that of the key figures. But it may stand only beside figures that
    # are those of the whole run, too.
    is_of_run = _has_all_losses(effect) and not further
    whole = _of_run(effect) if is_of_run else _of_period(effect, period, clock)
    counts = [_losses(effect, each, "" if place else whole) for place, each in enumerate(losses)]
    if counts or further:
        return [*counts, *further]
    # The harm to a part of the work does not show in the figures of the whole period.
    if {*effect.harmed} == {"errors"}:
        return [f"{effect.words} failed at other times, but no more often"]
    return [f"some {effect.words} were held up"]


def _has_all_losses(effect: Effect) -> bool:
    """Return whether the run lost no work at other times, and its repeat none at all."""
    whole = effect.pair.whole
    in_period, in_run, in_repeat = (
        np.sum(each.is_failed | each.is_overdue)
        for each in (effect.affected, whole.after, whole.before)
    )
    return bool(in_period == in_run and not in_repeat)


def _of_run(effect: Effect) -> str:
    return f" of {effect.pair.whole.after.judged:,} {effect.words}"


def _of_period(effect: Effect, period: Period, clock: Clock) -> str:
    """Return words such as " of the 90 requests from 20 s to 33 s"."""
    recovered = effect.recovery.time
    end = period.until if recovered is None or recovered == period.start else recovered
    fault_end = period.until if period.is_open else period.last_change
    is_time_of_faults = clock.text(end) == clock.text(fault_end)
    when = "in that time" if is_time_of_faults else f"from {clock.period(period.start, end)}"
    return f" of the {effect.affected.judged:,} {effect.words} {when}"


def _losses(effect: Effect, measure: str, whole: str) -> str:
    """Return a clause on the work that failed or never ended; `whole` says what it is part of."""
    count, usual = (
        int((each.is_failed if measure == "errors" else each.is_overdue).sum())
        for each in (effect.affected, effect.usual)
    )
    verb = "failed" if measure == "errors" else "never ended"
    return f"{count:,}{whole} {verb}{f' instead of {usual:,}' if usual else ''}"


def _waits(effect: Effect, subject: str, least: float = _LEAST_CHANGE) -> str:
    """Return a clause on the mean wait or on the longest; nothing if they hardly changed."""
    waits, usual = (each.wait[~each.is_failed] for each in (effect.affected, effect.usual))
    if not (len(waits) and len(usual)):
        return f"{subject} took up to {duration_text(waits.max())}" if len(waits) else ""
    has_higher_mean = waits.mean() > (1 + least) * usual.mean()
    # The mean understates the harm to a few victims, and that of a backlog which grows or shrinks.
    factor = _FAR_LONGER if has_higher_mean else 1 + least
    if effect.harmed and waits.max() > factor * usual.max():
        longest, usual_longest = duration_text(waits.max()), duration_text(usual.max())
        return f"{subject} took up to {longest} instead of {usual_longest}"
    has_lower_mean = waits.mean() < (1 - least) * usual.mean()
    if not has_higher_mean and (effect.harmed or not has_lower_mean):  # less waiting is no harm
        return ""
    mean, usual_mean = duration_text(waits.mean()), duration_text(usual.mean())
    return f"{subject} took {mean} on average instead of {usual_mean}"


def _other_waits(effect: Effect) -> str:
    """Return a clause on the work that did not fail, without open work that may yet time out."""
    affected = effect.affected
    slowest_failure = affected.wait[affected.is_failed].max(initial=0)
    others = affected[~affected.is_open | (affected.wait > slowest_failure)]
    if len(others) < len(affected) and not is_much_slower(others, effect.usual):
        return ""
    return _waits(effect.changed(affected=others), "others", TOLERANCE)


def _observed(effect: Effect) -> str:
    """Return a clause on one stream; two periods of a run always differ a little by chance."""
    clause = _observed_figures(effect)
    periods = replace(effect.pair, before=effect.usual, after=effect.affected)
    is_clear = effect.harmed or any(
        periods.overall(measure).is_clear(DEVIATIONS).item() for measure in ("errors", "wait")
    )
    may_be_chance = "instead of" in clause and not is_clear
    return clause + ", which may be chance" * may_be_chance


def _observed_figures(effect: Effect) -> str:
    affected, usual, words = effect.affected, effect.usual, effect.words
    failed, overdue = int(affected.is_failed.sum()), int(affected.is_overdue.sum())
    if overdue > failed:
        return f"{overdue:,} of {affected.judged:,} {words} never ended"
    if failed and effect.harmed != ("wait",):
        clause = f"{failed:,} of {affected.judged:,} {words} failed"
        if not usual.is_failed.any():
            return clause
        share, earlier = (
            share_text(each.is_failed.sum() / each.judged) for each in (affected, usual)
        )
        return f"{clause} ({share} instead of {earlier} before)"
    if not len(affected):
        return f"no {words} were under way"
    if waits := _waits(effect, words):
        return waits + " before" * bool(usual.is_ok.any())
    return f"{words} took about as long as before, and none failed"


def _subjects(effects: Sequence[Effect], last: str = " and ") -> str:
    return joined([effect.words for effect in effects], last)
