"""The result of `impact`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.display import Redirecting, as_sentence
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.impact.effect import Effect
from foundation_lab.reporting.impact.sentences import addition, reactions, statement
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
    """Result of `lab.impact`; it prints the joint effect first, and `lab.plot` draws it.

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
        if len(self.effects) == 1:
            return [" ".join(self._joint_effect())]
        return [addition(each.finding, self.recording.clock) for each in self.effects]

    def _joint_effect(self) -> list[str]:
        clock = self.recording.clock
        lines = [f"{statement(each, clock)} {reactions(each)}".strip() for each in self.episodes]
        return [self.caution, *lines] if self.caution else lines

    def __repr__(self) -> str:
        lines = self._joint_effect()
        alone = {each.episode.faults for each in self.episodes}
        shared = [
            text
            for text, each in zip(self.sentences, self.effects, strict=True)
            if each.finding.episode.faults not in alone
        ]
        if shared and len(self.effects) > 1:
            lines += ["What each fault added to the others:", *shared]
        return "\n".join(lines) or "No fault was injected in this run."

    def _repr_html_(self) -> str:
        return "".join(map(as_sentence, repr(self).split("\n")))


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
