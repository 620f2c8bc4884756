"""The `Impact` class, which `lab.impact` returns."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.fault_effects.counterfactual import EpisodeFinding
from foundation_lab.analytics.fault_effects.episodes import FaultEpisode, Occurrence
from foundation_lab.analytics.fault_effects.fault_table import (
    FaultRow,
    fault_rows,
    with_recovery_of,
)
from foundation_lab.analytics.objectives.error_budget import Split
from foundation_lab.analytics.objectives.verdicts import Verdict
from foundation_lab.analytics.summaries.frames import frame_of_table
from foundation_lab.analytics.verdicts.run_verdicts import budget_table
from foundation_lab.documents.blocks import Figure
from foundation_lab.documents.card import Card
from foundation_lab.documents.result import Result
from foundation_lab.experiments.impact.culprits import Culprits
from foundation_lab.experiments.impact.figures import miss_figure
from foundation_lab.experiments.impact.table import (
    fault_card,
    fault_frame,
    fault_sheet,
    reaction_lines,
)
from foundation_lab.experiments.impact.violations import (
    Violation,
    rules_violated_by,
    with_misses,
    with_violations,
)
from foundation_lab.experiments.impact.wording import on_new_miss
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.faults.names import fault_labels
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.missing_data.advisories import advisories_on
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.reprs import cautions_on_run
from foundation_lab.recording.work.estimates import advice_on

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block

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
    "violates": pl.String,
}


@dataclass(frozen=True, eq=False, repr=False)
class Impact(Result):
    """The result of `lab.impact`, with the measured effect of each fault.

    It displays as a headline and a table of the faults that harmed each stream, and `plot` draws
    it. Use `table` for the metrics of each affected stream, `frame` for one row per fault, and
    `error_budget` for each fault's share of the objectives' error budgets.

    Its `headline` is about the gravest row of `table`. A violated invariant comes first, then a
    missed objective, then lost work or a lasting backlog, then other harm.

    Attributes:
        recording: The run that was measured.
        episodes: The combined effects of the faults.
        caution: A caveat if the measurements may be unreliable, otherwise an empty string.
    """

    recording: Recording
    _effects: tuple[AddedEffect, ...]
    episodes: tuple[EpisodeFinding, ...] = ()
    caution: str = ""
    _splits: dict[Verdict, Split] = field(default_factory=dict, kw_only=True)
    _violations: tuple[Violation, ...] = field(default=(), kw_only=True)
    _new_misses: tuple[Verdict, ...] = field(default=(), kw_only=True)
    _causes_of_misses: tuple[Violation, ...] = field(default=(), kw_only=True)

    @property
    def table(self) -> pl.DataFrame:
        """One row per fault and affected stream, worst first, with times in seconds.

        - `fault`, `stream`: faults that overlap, or that start before the system has recovered,
          share their rows. A harmless fault has one row, for the stream that changed most. An
          end-to-end stream gets a row if it shows harm that the other streams do not.
        - `start`, `end`: the metrics cover work that started in this interval, which begins with
          the fault or with the earliest work that the fault interrupted.
        - `count`, `failed`, `stuck`, `error_rate`, `p50`, `p99`, `throughput`: metrics with the
          fault. Stuck work counts as failed. The same names prefixed with ``baseline_`` are the
          metrics without it. `throughput` counts the successes that ended in the interval. A figure
          that work of unknown outcome leaves open is null, and further columns such as
          `p99_at_least` and `p99_at_most` have its bounds.
        - `recovered_at`: when new work returned to the baseline, if the run shows a recovery. It
          does not wait for those of the faults that do no harm to this stream.
        - `outcome`: ``violation``, ``recovered``, ``left stuck work``, ``not recovered``,
          ``unknown`` or ``no harm``.
        - `compared_with`: ``no faults``, or ``other faults`` in the rows that isolate the
          contribution of each overlapping fault.
        - `violates`: the invariants that hold in a rerun without the fault, but not with it. A row
          without other harm also names such objectives.
        """
        return fault_frame(self._rows)

    @property
    def frame(self) -> pl.DataFrame:
        """One row per fault, ordered by start time, with times in seconds.

        - `fault`, `kind`, `service`: the fault's id, kind and targets.
        - `times`, `start`, `end`: number of occurrences, first start and last end. For a fault that
          was still active, `end` is the end of the run.
        - `recovered`: when all work returned to the fault-free baseline and stayed there until the
          next episode or the end of the run. Null if the run shows no recovery.
        - `extra_failures`, `extra_wait`, `extra_unfinished`: the increase over the counterfactual
          in failures, total duration and unfinished work, across the whole run. Unfinished work
          counts as waiting until the end of the run.
        - `is_clear`: whether the difference exceeds the noise between runs. A clear difference can
          still be too small to count as degradation, or can be an improvement.
        - `work`: the kind of work that these values describe, which is the worst affected kind.
        - `violates`: the invariants that hold in a rerun without the fault, but not with it.
        """
        rows = [_row(each, self._violations) for each in self._effects]
        return pl.DataFrame(rows, schema=_COLUMNS, orient="row")

    @property
    def error_budget(self) -> pl.DataFrame:
        """The error budget that each fault used, with the columns of ``run.frame("error_budget")``.

        That frame has only the totals, because it never reruns the model.

        - `objective`: an objective on `success`, `error_rate` or a ``within`` metric.
        - `cause`, `start`: ``total``, and then its parts, which add up to it. Each fault, with its
          first start, has what a rerun without it saves; that is negative if the rerun does worse.
          ``unattributed`` is what a rerun without any fault also loses. With several faults,
          ``joint`` is the remainder: positive if any of them would have spoilt the same work
          alone, and negative if they do more harm together than apart.
        - `allowed_share`, `bad_share`: the fraction of the work that may be bad, and that was.
        - `budget_used`: their ratio, which is above 1 if the objective was missed.
        """
        table = budget_table(self.recording, self._splits)
        table = replace(table, notes=list(filter(None, [self.caution, *table.notes])))
        title = "Error budget used by each fault" if self._splits else "Error budget"
        return frame_of_table(self.recording, "error_budget", title, table)

    @cached_property
    def _joint_faults(self) -> set[tuple[Occurrence, ...]]:
        return {finding.episode.faults for finding in self.episodes}

    @cached_property
    def _attributed(self) -> list[tuple[FaultRow, FaultRow]]:
        """Each row for the faults together, with its version for those that harm its stream."""
        joint = [finding.episode for finding in self.episodes]
        culprits = Culprits(joint, self._added)
        return [(row, culprits.row_for(row)) for row in fault_rows(joint, "no faults")]

    @property
    def _rows(self) -> list[FaultRow]:
        joint = [with_recovery_of(own, row) for row, own in self._attributed]
        return self._with_verdicts([*joint, *self._added_rows])

    @cached_property
    def _added(self) -> list[tuple[FaultEpisode, list[FaultRow]]]:
        """What each fault adds to the others, if there are any others."""
        added = [effect.finding.episode for effect in self._effects if len(self._effects) > 1]
        return [(each, fault_rows([each], "other faults")) for each in added]

    @property
    def _added_rows(self) -> list[FaultRow]:
        inseparable = (rows for each, rows in self._added if each.faults not in self._joint_faults)
        return [row for rows in inseparable for row in rows]

    @cached_property
    def _shown_rows(self) -> list[FaultRow]:
        """The rows by culprit, and what each fault adds unless such a row has said that."""
        rows = [own for _, own in self._attributed]
        order = {
            faults: place for place, faults in enumerate(dict.fromkeys(r.faults for r in rows))
        }
        rows.sort(key=lambda row: order[row.faults])
        known = {(row.faults, row.stream) for row in rows}
        rows += [row for row in self._added_rows if (row.faults, row.stream) not in known]
        return self._with_verdicts(rows)

    def _with_verdicts(self, rows: list[FaultRow]) -> list[FaultRow]:
        return with_misses(with_violations(rows, self._violations), self._causes_of_misses)

    @cached_property
    def _card(self) -> Card:
        card = fault_card(self.recording, self.episodes, self._shown_rows, self._violations)
        is_harmless = not (self._violations or any(row.is_harmed for row in self._shown_rows))
        if is_harmless and self._new_misses:  # a change can be small, and yet cross a limit
            miss, clock = self._new_misses[0], self.recording.clock
            figures = [miss_figure(miss, clock), *card.figures]
            card = replace(card, headline=on_new_miss(miss, clock), figures=figures)
        reactions = reaction_lines(self.episodes, formatter_of(self.recording))
        of_run = [*cautions_on_run(self.recording.facts), *cautions_on_failures(self.recording)]
        on_drain = advice_on(self.recording)
        cautions = list(filter(None, [self.caution, *of_run, *on_drain, *card.cautions]))
        findings, advisories = [*card.findings, *reactions], advisories_on(self.recording)
        return replace(card, findings=findings, cautions=cautions, advisories=advisories)

    @property
    def _title(self) -> str:
        return "Fault impact"

    def _blocks(self) -> list[Block]:
        charts = [Figure(self._chart)] if self._effects else []
        sheet = fault_sheet(self.recording, self._rows, "fault impact")
        return [*self._card.blocks(*charts), sheet]

    def _chart(self) -> Chart:
        from foundation_lab.experiments.impact.chart import impact_chart  # noqa: PLC0415  (slow to load)

        return impact_chart(self)


class AddedEffect(NamedTuple):
    """What one fault, with all its targets and times, added to the others.

    Attributes:
        finding: The comparison with the counterfactual that lacks this fault.
        recovered: The value in `Impact.frame`.
    """

    finding: EpisodeFinding
    recovered: float | None

    @property
    def faults(self) -> tuple[Occurrence, ...]:
        """Its occurrences on each target."""
        return self.finding.episode.faults

    @property
    def start(self) -> float:
        """When it first began."""
        return min(each.start for each in self.faults)

    @property
    def name(self) -> str:
        """Its name in a sentence, such as "the outage of db"."""
        (label,) = fault_labels(dict.fromkeys((each.kind, each.target) for each in self.faults))
        return f"the {label}"


def _row(effect: AddedEffect, violations: tuple[Violation, ...]) -> tuple[Any, ...]:
    faults, worst = effect.faults, effect.finding.episode.effects[0]
    counterfactual, run = worst.of_kind.before, worst.of_kind.after
    return (
        faults[0].plan,
        faults[0].kind,
        ", ".join(dict.fromkeys(each.target for each in faults)),
        len({(each.start, each.end) for each in faults}),
        effect.start,
        max(each.end for each in faults),
        effect.recovered,
        int(run.is_failed.sum() - counterfactual.is_failed.sum()),
        float(run.elapsed.sum() - counterfactual.elapsed.sum()),
        int(run.is_open.sum() - counterfactual.is_open.sum()),
        worst.is_clear,
        worst.pair.kind.name,
        ", ".join(rules_violated_by(faults, violations)) or None,
    )
