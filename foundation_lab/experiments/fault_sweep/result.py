"""The result of `lab.fault_sweep`."""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.documents.frames import with_units
from foundation_lab.experiments.fault_sweep import wording
from foundation_lab.experiments.fault_sweep.findings import Lead, WithFindings, row_of
from foundation_lab.experiments.fault_sweep.search import TOLERATED
from foundation_lab.experiments.harness.context import named
from foundation_lab.units.values import SECONDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Context
    from foundation_lab.documents.card import Card
    from foundation_lab.experiments.fault_sweep.cells import FaultCell
    from foundation_lab.experiments.fault_sweep.regression import GateCall
    from foundation_lab.experiments.fault_sweep.runner import Models
    from foundation_lab.experiments.fault_sweep.search import CellFinding
    from foundation_lab.recording.recording import Recording

_SCHEMA: Final = {
    **dict.fromkeys(("target", "fault", "verdict"), pl.String),
    "breaks_at": pl.Float64,
    "missed": pl.String,
    "stays_down_at": pl.Float64,
    "failed_seeds": pl.Int64,
    **dict.fromkeys(("defect_at", "start"), pl.Float64),
    **dict.fromkeys(("parameters", "test"), pl.String),
}


@dataclass(frozen=True, repr=False, eq=False)
class FaultSweep(WithFindings):
    """The result of `lab.fault_sweep`. It is truthy if every fault was tried and tolerated.

    Attributes:
        name: The name of the model.
        seeds: The seeds with which each fault was tried.
        runs: The number of runs that the search needed.
        interrupted: Whether Ctrl-C ended the search, so that some rows are missing.
    """

    name: str
    _findings: Sequence[CellFinding]
    _models: Models
    _call: GateCall
    _: KW_ONLY
    seeds: Sequence[int]
    runs: int
    interrupted: bool
    _undecided: Sequence[FaultCell]
    _context: Context
    _cautions: Sequence[str]

    @cached_property
    def frame(self) -> pl.DataFrame:
        """One row per target and fault, with the worst verdict and the shortest duration first.

        - `target`, `fault`, `start`, `parameters`: the component (a pair is joined by `` + ``),
          the kind of fault, when it starts, and its settings, such as ``factor=10``.
        - `verdict`: ``tolerated``, ``limit missed``, ``not recovered``, ``defect`` for a violated
          invariant or an exception, or ``undecided`` if only following the work, or a check
          with a larger budget, could have decided.
        - `breaks_at`, `stays_down_at`, `defect_at`: the shortest duration in seconds that breaks a
          limit or an invariant, that is permanent, and that causes a defect. Each is null if no
          duration does, and 0 for a fault without a duration.
        - `missed`, `failed_seeds`: the metrics or the defect behind the verdict, and how many seeds
          have it, at the shortest duration with that verdict.
        - `test`: imports and an assertion with `lab.gate`, which fails until the model is fixed.
        """
        rows = [
            (
                " + ".join(each.cell.targets),
                each.cell.fault.kind,
                each.verdict,
                each.breaks_at,
                wording.missed_text(each) or None,
                each.stays_down_at,
                len(each.failed_seeds),
                each.defect_at,
                each.cell.fault.start,
                wording.parameters_text(each.cell.fault),
                self._call.on_finding(each),
            )
            for each in self._findings
        ]
        units = dict.fromkeys(("breaks_at", "stays_down_at", "defect_at", "start"), SECONDS)
        return with_units(pl.DataFrame(rows, _SCHEMA, orient="row"), units)

    @property
    def cautions(self) -> list[str]:
        """Caveats that apply to this result."""
        return list(super().cautions)

    def recording(self, row: int) -> Recording:
        """Rerun the fault of a row, and return a recording that shows its verdict.

        The run has the shortest duration with that verdict, or the longest if the fault was
        tolerated. Its objectives include the limits that it missed. If the fault made the model
        raise an exception, the recording ends there.

        Args:
            row: The index of a row of `frame`.

        Raises:
            InvalidRecording: If the rerun differs, so the model depends on more than its seed.
        """
        finding = row_of(self._findings, row)
        added = [limit for limit in finding.missed if limit not in self._call.declared]
        trial = finding.trial
        return self._models.recording(
            finding.probe, added, trial.digest, may_raise=bool(trial.defect)
        )

    def __bool__(self) -> bool:
        return not self.interrupted and all(each.verdict == TOLERATED for each in self._findings)

    @cached_property
    def _card(self) -> Card:
        return wording.card_of(self)

    @property
    def _title(self) -> str:
        return named(self.name, "fault sweep")

    @property
    def _lead(self) -> Lead | None:
        if not self._findings or not (trial := self._findings[0].trial).defect:
            return None
        return Lead("explain", self._findings[0].probe, trial.digest, raises=trial.digest is None)

    def _chart(self) -> Chart:
        """Return a bar for each fault, which `lab.plot` draws."""
        from foundation_lab.experiments.fault_sweep.plot import bar_chart  # noqa: PLC0415  (slow)

        return bar_chart(self)
