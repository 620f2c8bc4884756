"""The effects of a run's faults, as its *counterfactual* shows them: a repeat without them."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

import polars as pl

from foundation_lab.analytics.fault_effects.comparison import Pair, compare
from foundation_lab.analytics.fault_effects.end_to_end import EndToEnd, pair_end_to_end
from foundation_lab.analytics.fault_effects.episodes import (
    FaultEpisode,
    Occurrence,
    episode_of,
    episodes_of,
)
from foundation_lab.analytics.fault_effects.periods import episodes_within
from foundation_lab.analytics.fault_effects.reactions import (
    Reaction,
    added_reactions,
    reactions_of,
    with_effect,
)
from foundation_lab.analytics.fault_effects.shifts import are_equal_until
from foundation_lab.analytics.streams.end_to_end import DerivedWork, derived_work
from foundation_lab.analytics.streams.ledger import Ledger, ledger_of
from foundation_lab.analytics.streams.marking import USUAL, Thresholds
from foundation_lab.recording.events import Events
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.telemetry.events import agent, fault

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.objectives.verdicts import Verdict
    from foundation_lab.recording.objectives.declaring import Objective


class Counterfactual(NamedTuple):
    """What is kept of a repeat: its work, its reactions, and the plans that it left out.

    `edits` names what had changed in the model between the run and this repeat. `derived` has its
    end-to-end streams, unless only one kind of work was asked for. `bad_shares` has its share of
    bad work for each objective for which the run used some of its error budget. `separate_faults`
    counts the faults of the run that can be left out one by one. `kept_rules` are violated in
    the run, but hold in this repeat. Likewise, only the run misses the `kept_objectives`.
    """

    ledger: Ledger
    reactions: dict[str, pl.DataFrame]
    left_out: tuple[str, ...]
    edits: tuple[str, ...] = ()
    derived: DerivedWork | None = None
    bad_shares: Mapping[Objective, float] = {}
    separate_faults: int = 1
    kept_rules: tuple[str, ...] = ()
    kept_objectives: tuple[Verdict, ...] = ()


class EpisodeFinding(NamedTuple):
    """An episode, how the system reacted to it, and whether its faults struck any call.

    `is_on_agent` says whether the target of a fault is an agent.
    """

    episode: FaultEpisode
    reactions: list[Reaction]
    has_struck: bool
    is_on_agent: bool = False


class FaultEffects:
    """Measures the faults of a run on all kinds of work, or on `only` one, `by` attributes."""

    def __init__(
        self,
        run: Events,
        only: str | None = None,
        thresholds: Thresholds = USUAL,
        by: Sequence[str] = (),
    ) -> None:
        spans = fault_spans(run).select("plan", "kind", "service", "start", "end", "open")
        self.faults = [Occurrence(*row) for row in spans.iter_rows()]
        self.ledger = ledger_of(run, only, by)
        self._run, self._thresholds, self._by = run, thresholds, by
        self._has_end_to_end = only is None and bool(self.faults)
        self._reactions = reactions_of(run)
        self._strikes = run.frame(fault.Struck, ["time"])["time"]
        self._agents = set(run.frame(agent.Registered, ["agent_id"])["agent_id"])

    def jointly(self, counterfactual: Counterfactual) -> list[EpisodeFinding]:
        """Return the episodes, given the counterfactual without any fault."""
        end_to_end = self._end_to_end(counterfactual.derived)
        episodes = episodes_of(self._pairs(counterfactual), self.faults, end_to_end)
        return [self._finding(each, counterfactual.reactions, each.end) for each in episodes]

    def added(self, counterfactual: Counterfactual) -> EpisodeFinding:
        """Return what the faults that a counterfactual left out added to the others."""
        episode = episode_of(
            self._pairs(counterfactual),
            self._left_out(counterfactual),
            end_to_end=self._end_to_end(counterfactual.derived),
        )
        return self._finding(episode, counterfactual.reactions, episode.end)

    def without_counterfactual(self) -> list[EpisodeFinding]:
        """Return the episodes as the run alone shows them."""
        findings = []
        own = derived_work(self._run, beside=self._run) if self._has_end_to_end else None
        for episode in episodes_within(self.ledger, self.faults, self._end_to_end(own)):
            end = max(each.end for each in episode.faults)
            # The equally long time just before the faults stands in for the counterfactual.
            shifted = pl.col("time") + (end - episode.period.start)
            earlier = {
                word: rows.with_columns(shifted).filter(pl.col("time") < end)
                for word, rows in self._reactions.items()
            }
            findings.append(self._finding(episode, earlier, end))
        return findings

    def begins_like(self, counterfactual: Counterfactual) -> bool:
        """Return whether a counterfactual equals the run until a fault begins, as it must."""
        first = min(each.start for each in self._left_out(counterfactual))
        return are_equal_until(self._pairs(counterfactual), first)

    def _pairs(self, counterfactual: Counterfactual) -> list[Pair]:
        return compare(counterfactual.ledger, self.ledger, self._thresholds)

    def _end_to_end(self, baseline: DerivedWork | None) -> list[EndToEnd]:
        if not (self._has_end_to_end and baseline and baseline.ledger.kinds):
            return []
        return pair_end_to_end(baseline, self._derived, self._thresholds)

    @cached_property
    def _derived(self) -> DerivedWork:
        return derived_work(self._run, by=self._by)

    def _left_out(self, counterfactual: Counterfactual) -> list[Occurrence]:
        plans = set(counterfactual.left_out)
        return [each for each in self.faults if each.plan in plans]

    def _finding(
        self, episode: FaultEpisode, usual: dict[str, pl.DataFrame], end: float
    ) -> EpisodeFinding:
        start = episode.period.start
        added = added_reactions(usual, self._reactions, start, end)
        reactions = [with_effect(self._run, reaction, start, end) for reaction in added]
        has_struck = self._strikes.is_between(start, end).any()
        is_on_agent = any(occurrence.target in self._agents for occurrence in episode.faults)
        return EpisodeFinding(episode, reactions, has_struck, is_on_agent)
