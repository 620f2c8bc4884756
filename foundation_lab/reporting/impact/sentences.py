"""The sentences on an episode: what its faults did, and whether the work recovered."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.replays.episodes import is_much_slower
from foundation_lab.analytics.replays.reactions import FALLBACKS, OPENINGS, is_clearly_more
from foundation_lab.formatting import count_text, duration_text, share_text
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, SESSIONS
from foundation_lab.reporting.impact.faults import capitalised, joined, named_with_times

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.replays.episodes import Effect, Episode
    from foundation_lab.clock import Clock
    from foundation_lab.summary.faults import Finding

_FAR_LONGER: Final = 3
"""The longest wait is stated if it grew by this factor. Less may be one unlucky draw."""

_STRIKING: Final = {"error_rate", "hang", "lost_request", "lost_response", "outage", "slow_down"}
"""The kinds of fault that can act only by striking a call; a crash or a load step need not."""


def statement(finding: Finding, clock: Clock) -> str:
    """Return what the faults of an episode caused, and how that ended."""
    episode = finding.episode
    faults = named_with_times(episode.faults, clock)
    if not episode.harms:
        return _harmless(finding, faults)
    return f"Because of {faults}, {harm(episode)}. {capitalised(ending(episode, clock))}."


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
        return f"With {fault}, {harm(episode)}."
    differs = any(each.pair.differs for each in episode.effects)
    return f"{capitalised(fault)} added {'no clear harm' if differs else 'nothing'}."


def harm(episode: Episode) -> str:
    """Return a clause with the figures of each kind of work that was harmed, the worst first."""
    clauses = [_facts(each) for each in episode.harms]
    if len(clauses) == 1:  # there is room for a second figure
        return joined(clauses[0][:2], ", and ")
    return joined([each[0] for each in clauses], ", and ")


def lack_of_harm(finding: Finding) -> str:
    """Return a short clause on an episode that harmed no work."""
    if any(each.word == FALLBACKS for each in finding.reactions):
        return "a fallback hid the failures"
    if any(each.pair.differs for each in finding.episode.effects):
        return "there was no clear harm"
    return "nothing was struck" if _struck_nothing(finding) else "there was no effect"


def observed(episode: Episode) -> str:
    """Return a clause with the figures during some faults, beside those before the first one."""
    return joined([_observed(each) for each in episode.harms or episode.effects[:1]], ", and ")


def ending(episode: Episode, clock: Clock) -> str:
    """Return a clause on which work did not recover, or else on when all of it had."""
    harms, recovered = episode.harms, episode.recovered
    if recovered is not None:
        # Of several faults, a harmless one may have been the last to end.
        has_several_ends = len({*{each.plan: each.end for each in episode.faults}.values()}) > 1
        is_bound = has_several_ends and recovered == episode.period.last_change
        verb = "had recovered by" if is_bound or len(harms) > 1 else "recovered at"
        despite = ", although a fault was still on" * episode.period.is_open
        return f"{_kinds(harms)} {verb} {clock.text(recovered)}{despite}"
    if lasting := [each for each in harms if each.recovery.is_lasting]:
        return f"{_kinds(lasting)} did not recover"
    if episode.period.is_recurring:
        return "this kept recurring until the run ended"
    doubtful = [each for each in harms if each.recovery.time is None]
    return f"too little work follows to show whether {_kinds(doubtful)} recover"


def reactions(finding: Finding) -> str:
    """Return a sentence on the retries, breakers and fallbacks of a harmful episode, if any."""
    clauses = reaction_clauses(finding)
    return f"{capitalised(joined(clauses, ', and '))}." if clauses else ""


def reaction_clauses(finding: Finding) -> list[str]:
    """Return a clause for each reaction to a harmful episode."""
    clauses = []
    for word, services, times, usual in finding.reactions if finding.episode.harms else ():
        source = f" by {services[0]!r}" if len(services) == 1 else ""
        if word == OPENINGS:
            clauses.append(f"the circuit breaker {services[0]!r} opened and refused calls")
        elif word == FALLBACKS:
            clauses.append(f"a fallback stood in for {count_text(times, 'call')}")
        else:
            otherwise = f" (usually {usual:,})" if usual else ""
            clauses.append(f"{times:,} {word}{source} added to the load{otherwise}")
    return clauses


def _harmless(finding: Finding, faults: str) -> str:
    episode, work = finding.episode, _kinds(finding.episode.effects, " or ")
    for word, services, times, _ in finding.reactions:
        if word == FALLBACKS:
            calls = count_text(times, "failed call")
            return f"The fallback {services[0]!r} hid {faults}: it stood in for {calls}."
    if any(each.pair.differs for each in episode.effects):
        return f"{capitalised(faults)} did no clear harm{_small_change(episode.effects[0])}."
    kinds = {each.kind for each in episode.faults}
    if not _struck_nothing(finding):
        return f"{capitalised(faults)} had no effect on {work}."
    has_agents = {SESSIONS.name, AGENT_MESSAGES.name} & {
        each.pair.kind.name for each in episode.effects
    }
    hint = " It slows an agent only in think()." if has_agents and kinds == {"slow_down"} else ""
    return f"{capitalised(faults)} struck nothing, and so had no effect.{hint}"


def _struck_nothing(finding: Finding) -> bool:
    return not finding.has_struck and all(each.kind in _STRIKING for each in finding.episode.faults)


def _small_change(effect: Effect) -> str:
    """Return the end of a sentence, with a figure that differs by too little to count as harm."""
    figure = _waits(effect, effect.pair.kind.plural)
    if effect.affected.is_failed.sum() > effect.usual.is_failed.sum():
        figure = _failures(effect, _words(effect))
    is_within_noise = not effect.is_clear or is_much_slower(effect.affected, effect.usual)
    return f": {figure}{', which may be chance' * is_within_noise}" if figure else ""


def _facts(effect: Effect) -> list[str]:
    """Return a clause for each way in which work was harmed; only the first names the work."""
    affected, usual, facts = effect.affected, effect.usual, list[str]()
    overdue, failed = affected.is_overdue.sum(), affected.is_failed.sum()
    counts = ["errors", "unfinished"] if failed > overdue else ["unfinished", "errors"]
    for measure in (each for each in counts if each in effect.harmed):
        clause = _failures if measure == "errors" else _overdue
        facts.append(clause(effect, None if facts else _words(effect)))
    if "wait" in effect.harmed and "unfinished" not in effect.harmed:
        facts += filter(None, [_other_waits(effect) if facts else _waits(effect, _words(effect))])
        left, usually_left = (int(each.is_open.sum()) for each in (affected, usual))
        if facts and effect.recovery.is_lasting and is_clearly_more(left, usually_left):
            facts.append(f"{left:,} were still waiting at the end")
    if "rate" in effect.harmed and len(affected) < len(usual):
        missing = len(usual) - len(affected)
        facts.append(f"{missing:,} fewer{'' if facts else f' {_words(effect)}'} began")
    return facts or [f"{_words(effect)} were held up"]


def _failures(effect: Effect, words: str | None) -> str:
    count, usual = (int(each.is_failed.sum()) for each in (effect.affected, effect.usual))
    return f"{_part(effect, count, words)} failed{f' instead of {usual:,}' if usual else ''}"


def _overdue(effect: Effect, words: str | None) -> str:
    count, usual = (int(each.is_overdue.sum()) for each in (effect.affected, effect.usual))
    return f"{_part(effect, count, words)} never ended{f' instead of {usual:,}' if usual else ''}"


def _part(effect: Effect, count: int, words: str | None) -> str:
    """Return a count with the total of the whole run, which the key figures show, too."""
    return f"{count:,} of {effect.pair.whole.after.judged:,} {words}" if words else f"{count:,}"


def _waits(effect: Effect, subject: str) -> str:
    """Return a clause on the mean wait, or on the longest if that grew far."""
    waits, usual = (each.wait[~each.is_failed] for each in (effect.affected, effect.usual))
    if not (len(waits) and len(usual)):
        return f"{subject} took up to {duration_text(waits.max())}" if len(waits) else ""
    # The mean understates the harm to a few victims, and that of a backlog which grows or shrinks.
    shows_longest = effect.harmed and waits.max() > _FAR_LONGER * usual.max()
    figures = (each.max() if shows_longest else each.mean() for each in (waits, usual))
    text, usual_text = (duration_text(float(each)) for each in figures)
    if text == usual_text:
        return ""
    took = f"up to {text}" if shows_longest else f"{text} on average"
    return f"{subject} took {took} instead of {usual_text}"


def _other_waits(effect: Effect) -> str:
    """Return a clause on the work that did not fail, without open work that may yet time out."""
    affected = effect.affected
    slowest_failure = affected.wait[affected.is_failed].max(initial=0)
    others = affected[~affected.is_open | (affected.wait > slowest_failure)]
    if len(others) < len(affected) and not is_much_slower(others, effect.usual):
        return ""
    return _waits(effect._replace(affected=others), "others")


def _observed(effect: Effect) -> str:
    affected, usual, words = effect.affected, effect.usual, _words(effect)
    failed, overdue = int(affected.is_failed.sum()), int(affected.is_overdue.sum())
    if overdue > failed:
        return f"{effect.pair.kind.counted(overdue)} got stuck and never ended"
    if failed and effect.harmed != ("wait",):
        if not usual.is_failed.any():
            return f"{effect.pair.kind.counted(failed)} failed"
        share, earlier = (share_text(float(each.is_failed.mean())) for each in (affected, usual))
        return f"{share} of the {words} failed instead of {earlier} before"
    if not len(affected):
        return f"no {effect.pair.kind.noun} was under way"
    if waits := _waits(effect, words):
        return waits + " before" * bool(usual.is_ok.any())
    return f"{words} took as long as before, and none failed"


def _words(effect: Effect) -> str:
    group, plural = effect.pair.group, effect.pair.kind.plural
    return plural if group is None else f"{plural} of {group}"


def _kinds(effects: Sequence[Effect], last: str = " and ") -> str:
    return joined([_words(each) for each in effects], last)
