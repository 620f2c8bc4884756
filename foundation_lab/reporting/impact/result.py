"""The result of `impact`."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.display import Redirecting
from foundation_lab.analytics.replays.episodes import Occurrence
from foundation_lab.analytics.replays.fault_table import FaultRow, fault_rows
from foundation_lab.presentation.card import Card
from foundation_lab.presentation.prose import sentence
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.impact import wording
from foundation_lab.reporting.impact.effect import Effect
from foundation_lab.reporting.impact.table import (
    fault_card,
    fault_frame,
    formatter_of,
    reaction_lines,
)
from foundation_lab.summary.faults import Finding

_COLUMNS: Final = {
    "fault": pl.String,
    "kind": pl.String,
    "service": pl.String,
    "times": pl.Int64,
    "start": pl.Float64,
    "end": pl.Float64,
    "recovered": pl.Float64,
    "extra_failures": pl.Int64,
    "extra_wait": pl.Float64,
    "extra_unfinished": pl.Int64,
    "is_clear": pl.Boolean,
    "work": pl.String,
}


@dataclass(frozen=True, eq=False)
class Impact(Redirecting):
    """Result of `lab.impact`; it shows a headline and the fault table, and `lab.plot` draws it.

    Attributes:
        recording: The run.
        effects: What each fault added to the others.
        episodes: What the faults did together.
        caution: A sentence on why the figures may be wrong, if there is a reason.
    """

    recording: Recording
    effects: tuple[Effect, ...]
    episodes: tuple[Finding, ...] = ()
    caution: str = ""

    @property
    def headline(self) -> str:
        """One sentence that restates the first row of the `table`."""
        return self._card.headline

    @property
    def cautions(self) -> tuple[str, ...]:
        """The reasons why this particular result may mislead, a sentence each."""
        return tuple(map(sentence, self._card.cautions))

    @property
    def table(self) -> pl.DataFrame:
        """One row for each fault and affected stream, the worst first; times are in seconds.

        - `fault` and `stream`: faults that overlap, or strike before a recovery, share their rows.
          A harmless fault has one row, for the stream that changed most.
        - `start` and `end`: the metrics cover the work that started in this interval. It begins
          with the fault, or with the earliest work that the fault interrupted.
        - `count`, `failed`, `stuck`, `error_rate`, `p50`, `p99` and `throughput`: the metrics with
          the fault. Stuck work counts as failed. `baseline_count` and so on are those without it.
        - `recovered_at`: from when new work was served as in the baseline, if the run shows that.
        - `outcome`: ``recovered``, ``left stuck work``, ``not recovered``, ``unknown`` or
          ``no harm``.
        - `compared_with`: ``no faults``; or ``other faults`` in the last rows, which show what
          each of several overlapping faults added.
        """
        return fault_frame(self._rows)

    @property
    def frame(self) -> pl.DataFrame:
        """One row for each fault, in the order of their starts; times are in seconds.

        - `fault`, `kind` and `service`: its id, its kind and its targets.
        - `times`, `start` and `end`: how often it occurred, its first start and its last end. The
          end is that of the run if the fault was still on.
        - `recovered`: from when all work was served as without any fault, and stayed so until the
          next episode or the end. It is null unless the run shows that.
        - `extra_failures`, `extra_wait` and `extra_unfinished`: the failures, the sum of all
          durations and the work that had not ended, less those of the counterfactual. They cover
          the whole run, and work that had not ended has waited until its end.
        - `is_clear`: whether the difference is more than the noise between the runs. It may still
          be too small to count as harm, or be an improvement.
        - `work`: the kind of work that these figures are about, which is the most harmed one.
        """
        rows = [_row(each) for each in self.effects]
        return pl.DataFrame(rows, schema=_COLUMNS, orient="row")

    @property
    def sentences(self) -> list[str]:
        """A text for each fault: what it did or, if there are others, what it added to them."""
        write = formatter_of(self.recording)
        own = [[effect.finding] for effect in self.effects]
        texts = []
        for findings in [list(self.episodes)] if len(own) == 1 else own:
            rows = fault_rows([finding.episode for finding in findings], "other faults")
            is_alone = findings[0].episode.faults in self._joint_faults
            prefix = "" if is_alone else "on top of the other faults, "
            clauses = [prefix + wording.headline(row, findings, write) for row in rows]
            clauses += reaction_lines(findings, write)
            texts.append(" ".join(map(sentence, filter(None, [self.caution, *clauses]))))
        return texts

    @cached_property
    def _joint_faults(self) -> set[tuple[Occurrence, ...]]:
        return {finding.episode.faults for finding in self.episodes}

    @cached_property
    def _rows(self) -> list[FaultRow]:
        joint = [finding.episode for finding in self.episodes]
        rows = fault_rows(joint, "no faults")
        for effect in self.effects if len(self.effects) > 1 else ():
            if effect.finding.episode.faults not in self._joint_faults:
                rows += fault_rows([effect.finding.episode], "other faults")
        return rows

    @cached_property
    def _card(self) -> Card:
        card = fault_card(self.recording, self.episodes, self._rows)
        reactions = reaction_lines(self.episodes, formatter_of(self.recording))
        cautions = [*filter(None, [self.caution]), *card.cautions]
        return replace(card, findings=[*card.findings, *reactions], cautions=cautions)

    def __repr__(self) -> str:
        return self._card.text()

    def _repr_html_(self) -> str:
        return self._card.html()


def _row(effect: Effect) -> tuple[Any, ...]:
    fault, worst = effect.fault, effect.finding.episode.effects[0]
    counterfactual, run = worst.of_kind.before, worst.of_kind.after
    return (
        fault.plans[0],
        fault.kind,
        ", ".join(fault.targets),
        len(fault.spans),
        fault.start,
        fault.end,
        effect.recovered,
        int(run.is_failed.sum() - counterfactual.is_failed.sum()),
        float(run.wait.sum() - counterfactual.wait.sum()),
        int(run.is_open.sum() - counterfactual.is_open.sum()),
        worst.is_clear,
        worst.pair.kind.name,
    )
