"""The part of an answer that is about injected faults."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.series.latency_drift import drift_of
from foundation_lab.formatting import joined, share_text
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, OF_SIMPY_MODELS
from foundation_lab.reporting.answer.streams import Subject
from foundation_lab.reporting.answer.wording import LISTED, Line, drift_text
from foundation_lab.reporting.answer.work import has_failures
from foundation_lab.reporting.impact import sentences
from foundation_lab.reporting.impact.faults import capitalised, named_with_times

if TYPE_CHECKING:
    from foundation_lab.analytics.replays.ledger import Ledger
    from foundation_lab.clock import Clock
    from foundation_lab.reporting.impact.account import Faults
    from foundation_lab.summary.faults import Finding

_MOST_EPISODES: Final = 4
"""The answer lists at most this many episodes, to leave room for the picture on the first
screen."""


def worst_episode(faults: Faults, clock: Clock) -> str:
    """Return the sentences on the episode that did most harm."""
    return _sentences(faults, faults.worst_first[0], clock)


def other_episodes(faults: Faults, clock: Clock) -> tuple[tuple[str, ...], ...]:
    """Return a table of the next worst episodes in order of time, beginning with its headings."""
    others = sorted(faults.worst_first[1:_MOST_EPISODES], key=lambda each: each.episode.period)
    if not others:
        return ()
    rows = []
    for finding in others:
        episode = finding.episode
        if faults.counterfactual is None:
            effect = sentences.observed(episode)
        elif episode.harms:
            ending = capitalised(sentences.ending(episode, clock))
            effect = f"{sentences.harm(episode, clock)}. {ending}"
        else:
            effect = sentences.lack_of_harm(finding)
        name = named_with_times(episode.faults, clock)
        rows.append((capitalised(name), f"{capitalised(effect)}."))
    if further := faults.findings[_MOST_EPISODES:]:
        rows.append((f"{len(further):,} more", "The report's findings list them."))
    return ("Other faults", "Effect" if faults.counterfactual else "Meanwhile"), *rows


def trouble_without_faults(counterfactual: Ledger) -> tuple[list[str], bool]:
    """Return a sentence on what went badly even without faults, and whether work was lost."""
    losses, rises = [], []
    is_only_kind = len(counterfactual.pieces) == 1
    for name, pieces in counterfactual.pieces.items():
        kind, ended = counterfactual.kinds[name], pieces.ended_rows()
        if kind in {AGENT_MESSAGES, *OF_SIMPY_MODELS}:  # models lose or withdraw these by design
            continue
        is_named = len(pieces.groups) == 1 and not is_only_kind
        whole = Subject(kind, pieces.groups[0] if is_named else None)
        streams = {whole: pieces}
        if 1 < len(pieces.groups) <= LISTED:
            streams = {Subject(kind, group): pieces.of_group(group) for group in pieces.groups}
        for subject, own in streams.items():
            if has_failures(ended) and has_failures(own.ended_rows()):
                share = share_text(own.is_failed.sum() / own.judged)
                losses.append(f"{share} of the {subject.words} failed")
            if overdue := int(own.is_overdue.sum()):
                losses.append(f"{subject.counted(overdue)} never ended")
        is_timed = len(ended) and not pieces.is_overdue.any()
        if is_timed and (drift := drift_of(ended)) and drift.rises:
            rises.append(f"the latency of {whole.words} {drift_text(drift)}")
    clauses = joined([*losses, *rises], ", and ")
    return [f"Even without faults, {clauses}."] if clauses else [], bool(losses)


def reasons(faults: Faults, clock: Clock) -> list[Line]:
    """Return the episodes that the answer has no room for, the reactions, and the method."""
    lines = []
    if further := faults.worst_first[_MOST_EPISODES:]:
        lines.append(
            ("Other faults", "\n".join(_sentences(faults, each, clock) for each in further))
        )
    reactions = [
        f"From {clock.text(each.episode.period.start)}: " * (len(faults.findings) > 1) + text
        for each in faults.worst_first[:_MOST_EPISODES]
        if (text := sentences.reactions(each))
    ]
    if reactions:
        lines.append(("Reactions", "\n".join(reactions)))
    if faults.counterfactual is not None:
        method = "The run was repeated once, with the same seed and without any fault."
        lines.append(("Basis", f'{method} Figures after "instead of" are those of that repeat.'))
    return lines


def _sentences(faults: Faults, finding: Finding, clock: Clock) -> str:
    return (sentences.statement if faults.counterfactual else sentences.observation)(finding, clock)
