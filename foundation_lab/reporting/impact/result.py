"""The result of `impact`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.display import Redirecting, as_sentence
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.impact.effect import Effect, Figures
from foundation_lab.reporting.impact.sentences import sentence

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
    """Result of `lab.impact`; it prints as its `sentences`, and `lab.plot` draws it."""

    recording: Recording
    effects: tuple[Effect, ...]

    @property
    def frame(self) -> pl.DataFrame:
        """One row for each fault, in the order of their starts; times are in seconds.

        - `fault`, `kind` and `service`: its id, its kind and its targets.
        - `times`, `start` and `end`: how often it occurred, its first start and its last end. The
          end is that of the run if the fault was still on.
        - `recovered`: from when new work was served as without the fault; null if it never was.
        - `extra_failures`, `extra_wait` and `extra_unfinished`: the failures, the sum of all
          durations and the work that had not ended, less those of the twin. They cover the whole
          run, and work that had not ended has waited until its end.
        - `is_clear`: whether the difference is more than the drift between the twins.
        - `work`: the kind of work that was measured.
        """
        return pl.DataFrame([_row(each) for each in self.effects], schema=_COLUMNS, orient="row")

    @property
    def sentences(self) -> list[str]:
        """One sentence for each fault; its figures are those from its start to the recovery."""
        return [sentence(each, self.effects, self.recording.clock) for each in self.effects]

    def __repr__(self) -> str:
        return "\n".join(self.sentences) or "No fault was injected in this run."

    def _repr_html_(self) -> str:
        return "".join(map(as_sentence, repr(self).split("\n")))


def _row(effect: Effect) -> tuple[Any, ...]:
    fault, main = effect.fault, effect.main
    run, twin = Figures.of(main.run), Figures.of(main.twin)
    return (
        fault.plans[0],
        fault.kind,
        ", ".join(fault.targets),
        len(fault.spans),
        fault.start,
        fault.end,
        main.excess.recovered,
        run.failed - twin.failed,
        main.extra_wait,
        run.unfinished - twin.unfinished,
        main.excess.is_clear,
        main.kind.name,
    )
