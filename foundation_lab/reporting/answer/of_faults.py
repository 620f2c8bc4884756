"""The part of an answer that is about injected faults."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.metrics.ledger import ROUNDING
from foundation_lab.analytics.replays.periods import failing_spans
from foundation_lab.analytics.series.latency_drift import drift_of
from foundation_lab.formatting import joined, share_text
from foundation_lab.recording.work.kinds import AGENT_MESSAGES, OF_SIMPY_MODELS, work_named
from foundation_lab.reporting.answer.streams import Subject
from foundation_lab.reporting.answer.wording import LISTED, Line, drift_text
from foundation_lab.reporting.answer.work import failures, has_failures
from foundation_lab.reporting.impact import sentences
from foundation_lab.reporting.impact.faults import capitalised, named, named_with_times

if TYPE_CHECKING:
    from foundation_lab.analytics.metrics.ledger import Ledger
    from foundation_lab.clock import Clock
    from foundation_lab.recording.work.kinds import Kind
    from foundation_lab.reporting.impact.account import Faults
    from foundation_lab.reporting.views.evidence import Evidence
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


class Anyway(NamedTuple):
    """What went badly even without faults.

    Attributes:
        sentences: A sentence on it, if there is any.
        has_losses: Whether work failed or never ended.
        reach: The largest share of a stream that it concerns; a rising latency concerns all work.
    """

    sentences: tuple[str, ...] = ()
    has_losses: bool = False
    reach: float = 0


def trouble_without_faults(counterfactual: Ledger) -> Anyway:
    """Return what went badly in the repeat of a run."""
    losses, rises, shares = [], [], []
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
                shares.append(own.is_failed.sum() / own.judged)
                losses.append(f"{share_text(shares[-1])} of the {subject.words} failed")
            if overdue := int(own.is_overdue.sum()):
                shares.append(overdue / own.judged)
                losses.append(f"{subject.counted(overdue)} never ended")
        is_timed = len(ended) and not pieces.is_overdue.any()
        if is_timed and (drift := drift_of(ended)) and drift.rises:
            rises.append(f"the latency of {whole.words} {drift_text(drift)}")
    if not (clauses := joined([*losses, *rises], ", and ")):
        return Anyway()
    return Anyway((f"Even without faults, {clauses}.",), bool(losses), 1 if rises else max(shares))


def aftermath(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> tuple[list[str], pl.DataFrame]:
    """Return clauses on the failures that outlasted a fault, and the rows without that work.

    The rows are those of the work that met no fault, in a run that was not repeated.
    """
    clauses = []
    start = pl.col("time") - pl.col("duration").fill_null(0)
    for finding in evidence.faults.worst_first[:_MOST_EPISODES]:
        episode = finding.episode
        for effect in episode.harmed_streams:
            if effect.pair.kind != kind or not (spans := failing_spans(effect, episode)):
                continue
            is_within = pl.any_horizontal(
                (start >= first - ROUNDING) & (pl.col("time") <= last + ROUNDING)
                for first, last in spans
            )
            if effect.pair.group is not None:
                groups = work_named(evidence.recording, kind.name).groups_of(rows)
                is_within &= pl.lit(groups == effect.pair.group)
            if has_failures(own := rows.filter(is_within)):
                clause = failures(evidence, Subject(kind, effect.group), own)
                clauses.append(f"right after {named(episode.faults)}, {clause}")
                rows = rows.remove(is_within)
    return clauses, rows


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
